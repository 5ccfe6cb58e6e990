//! The credentials that a caller presents.

use std::fmt;

/// A username and password, or a token, as presented by a caller. Credentials are forwarded to the leader with the
/// request.
///
/// The `Debug` output contains only the username.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[prost(skip_debug)]
pub struct Credentials {
    /// The username, or an empty string for token authentication.
    #[prost(string, tag = "1")]
    pub username: String,
    /// The user's password.
    #[prost(string, tag = "2")]
    pub password: String,
    /// An API token, or empty for password authentication.
    #[prost(string, tag = "3")]
    pub token: String,
}

impl Credentials {
    /// Creates credentials from a username and password.
    pub fn user(username: impl Into<String>, password: impl Into<String>) -> Self {
        Self {
            username: username.into(),
            password: password.into(),
            token: String::new(),
        }
    }

    /// Creates credentials from a token.
    pub fn token(token: impl Into<String>) -> Self {
        Self {
            token: token.into(),
            ..Self::default()
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.token.is_empty() {
            write!(f, "credentials of user {:?}", self.username)
        } else {
            f.write_str("a token")
        }
    }
}
