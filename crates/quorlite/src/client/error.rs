//! The error type of the shell and the administration commands.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use client::{CREDENTIALS_HINT, SettingsError, TransportError, add_connection_hint};
use reqwest::StatusCode;

/// An error from a request or a shell command. The messages are shown to users.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The shell rejected the user's input, e.g. an invalid argument or an unknown command.
    #[error("{0}")]
    Usage(String),
    /// All hosts are unreachable.
    #[error("no host available to perform the request")]
    NoHostAvailable,
    /// A connection could not be established, and there was no other host to fail over to. The request was not sent.
    #[error("{0}")]
    Connect(String),
    /// The connection was lost. A write may have taken effect.
    #[error("{0}")]
    ConnectionLost(String),
    /// The timeout expired while the client was waiting for the response headers or for the next part of the body.
    #[error("no response from the server within {0:?}")]
    Timeout(Duration),
    /// The user pressed Ctrl-C.
    #[error("cancelled")]
    Interrupted,
    /// The credentials are wrong, or the user does not have the required permission. Contains the server's explanation,
    /// which is empty for wrong credentials.
    #[error("unauthorized: {}", if .0.is_empty() { CREDENTIALS_HINT } else { .0 })]
    Unauthorized(String),
    /// The response has a status other than 200.
    #[error("server responded with {status}: {body}")]
    Status {
        /// The HTTP status.
        status: StatusCode,
        /// The server's error message.
        body: String,
    },
    /// The request was not sent, because no node accepts a write of its size.
    #[error("the request exceeds the limit of 64 MiB for one write")]
    WriteTooLarge,
    /// The response comes from a gateway, such as a load balancer, so it does not reveal the outcome of a write.
    #[error("a gateway responded with {0} instead of the server")]
    Gateway(StatusCode),
    /// The server reported an error in the response body, or a multi-step operation such as an import failed. Contains
    /// the complete error message.
    #[error("{0}")]
    Request(String),
    /// The server reported that it could not determine whether a write has taken effect. Contains its message.
    #[error("{0}")]
    OutcomeUnknown(String),
    /// A response ended normally, but the backup in it is not provably complete. Contains the reason.
    #[error("the downloaded backup is incomplete: {0}; check the node and any proxy in front of it, and try again")]
    IncompleteBackup(String),
    /// The response is not the expected JSON.
    #[error("invalid response from the server: {0}")]
    Json(serde_json::Error),
    /// The `Location` header of a redirect is not a valid URL.
    #[error("invalid redirect location {0:?}")]
    InvalidRedirect(String),
    /// A node's address or a redirect uses plain HTTP, although the user requested TLS.
    #[error(
        "{0}: request not sent because this URL is not https, although the connection options require TLS; \
         configure the node to advertise its https address"
    )]
    Plaintext(String),
    /// The redirect limit was exceeded.
    #[error("too many redirects; check the HTTP addresses that the nodes advertise")]
    TooManyRedirects,
    /// A local file could not be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// Path of the file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The input is the output of `pg_dump`.
    #[error("{}: {}", .0.display(), common::pg_dump::REJECTION_MESSAGE)]
    PgDump(PathBuf),
    /// The connection settings are unusable.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The output could not be written.
    #[error("{0}")]
    Output(io::Error),
    /// The async runtime could not be started.
    #[error("could not start the HTTP client's I/O thread: {0}")]
    Runtime(io::Error),
}

impl ClientError {
    /// Returns the error for a response whose status is not 200.
    pub fn from_response(status: StatusCode, body: &[u8]) -> ClientError {
        // The endpoints for the membership report a failure as JSON, and the others as text.
        let json: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
        let text = String::from_utf8_lossy(body);
        let body = json["error"].as_str().unwrap_or(text.trim()).to_owned();
        match status {
            StatusCode::UNAUTHORIZED => ClientError::Unauthorized(body),
            StatusCode::BAD_REQUEST => ClientError::Status {
                status,
                body: add_connection_hint(&body),
            },
            _ => ClientError::Status { status, body },
        }
    }

    /// Returns the error for a response whose body has the top-level fields `error` and `code`.
    pub fn from_failed_request(message: String, code: Option<&str>) -> ClientError {
        match code {
            Some("outcome_unknown" | "key_expired") => ClientError::OutcomeUnknown(message),
            Some(_) | None => ClientError::Request(message),
        }
    }

    /// Returns whether a write whose request has failed with this error may still have taken effect.
    pub fn is_outcome_unknown(&self) -> bool {
        if let ClientError::Status { status, .. } = self {
            // A gateway's status 503 is reported as a lost connection instead.
            return status.is_server_error() && *status != StatusCode::SERVICE_UNAVAILABLE;
        }
        matches!(
            self,
            ClientError::ConnectionLost(_)
                | ClientError::Timeout(_)
                | ClientError::Interrupted
                | ClientError::Json(_)
                | ClientError::OutcomeUnknown(_)
        )
    }

    /// Returns whether the request was rejected because of its size, and therefore had no effect.
    pub fn is_too_large(&self) -> bool {
        matches!(
            self,
            ClientError::WriteTooLarge
                | ClientError::Status {
                    status: StatusCode::PAYLOAD_TOO_LARGE,
                    ..
                }
        )
    }

    /// Returns a function for `map_err` that attaches `path` to an I/O error.
    pub fn file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> ClientError {
        let path = path.into();
        move |source| ClientError::File { path, source }
    }
}

impl From<reqwest::Error> for ClientError {
    fn from(error: reqwest::Error) -> ClientError {
        match error.into() {
            TransportError::Connect(reason) => ClientError::Connect(reason),
            TransportError::ConnectionLost(reason) => ClientError::ConnectionLost(reason),
        }
    }
}

/// Extracts the `ClientError` from an `io::Error` that was returned by the `Read` implementation of
/// `StreamedResponse`. Any other I/O error is assumed to come from writing the output.
impl From<io::Error> for ClientError {
    fn from(error: io::Error) -> ClientError {
        match error.downcast::<ClientError>() {
            Ok(failure) => failure,
            Err(error) => ClientError::Output(error),
        }
    }
}
