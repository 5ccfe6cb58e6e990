//! Tickets authenticate a browser's `EventSource`, which cannot send an `Authorization` header.
//!
//! A ticket is part of a URL, and URLs end up in access logs. A ticket therefore contains no password or token, expires
//! soon, and is valid for only one *scope*, e.g. one live query. Like a presigned S3 URL, it needs no state on the
//! server, so every node accepts it:
//!
//! ```text
//!  expiry . hex(username) . hex(HMAC-SHA256(key, expiry, username, scope, hash of the user's password or token))
//! ```
//!
//! The key is derived from the cluster secret. Permissions are looked up in the users file whenever the ticket is
//! checked, and changing the password or removing the token revokes the ticket.

use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

use ring::hmac::{self, Key};

use crate::credentials::Credentials;
use crate::users::{Grant, Users};

/// A ticket as presented by a client. Its `Debug` output omits the text, which is a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Ticket {
    /// The text that [`crate::AccessControl::issue_ticket`] returned.
    pub text: String,
    /// The resource that the client is requesting, e.g. one live query. It must match the scope for which the ticket
    /// was issued.
    pub scope: String,
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a ticket")
    }
}

/// Returns a ticket for the user of `credentials`, which must have been verified, or `None` if there is no such user.
pub(crate) fn sign(
    users: &Users,
    key: &Key,
    credentials: &Credentials,
    scope: &str,
    expires: SystemTime,
) -> Option<String> {
    let (name, secret_hash) = users.find_secret_hash(credentials)?;
    let expires_s = unix_seconds(expires);
    let tag = hmac::sign(key, &signed_message(expires_s, name, scope, secret_hash));
    Some(format!(
        "{expires_s}.{}.{}",
        hex::encode(name.as_bytes()),
        hex::encode(tag.as_ref())
    ))
}

/// Returns the current access rights of the ticket's user, or `None` if the ticket is invalid or has expired.
pub(crate) fn verify(users: &Users, key: &Key, ticket: &Ticket, now: SystemTime) -> Option<Grant> {
    let (expires_s, rest) = ticket.text.split_once('.')?;
    let (name, tag) = rest.split_once('.')?;
    let expires_s = expires_s
        .parse()
        .ok()
        .filter(|expires_s| unix_seconds(now) < *expires_s)?;
    let name = String::from_utf8(hex::decode(name).ok()?).ok()?;
    let tag = hex::decode(tag).ok()?;
    let is_signed =
        |secret_hash| hmac::verify(key, &signed_message(expires_s, &name, &ticket.scope, secret_hash), &tag).is_ok();
    let signer = users
        .find_entries_by_name(&name)
        .find(|(secret_hash, _)| is_signed(secret_hash));
    signer.map(|(_, grant)| grant.clone())
}

/// Encodes the signed fields as a JSON array, so that the boundaries between the fields are unambiguous.
fn signed_message(expires_s: u64, name: &str, scope: &str, secret_hash: &str) -> Vec<u8> {
    serde_json::json!([expires_s, name, scope, secret_hash])
        .to_string()
        .into_bytes()
}

fn unix_seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}
