//! The errors of this crate, and the conversion of a storage service's error response into a message with a hint.

use std::io;
use std::path::PathBuf;

use common::root_cause;
use serde_json::Value;

/// An error from a backup, a restore or the log archive.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A local file system operation failed.
    #[error("could not {what}: {source}")]
    File {
        /// The operation that failed, e.g. "read /etc/backup.json".
        what: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A configuration file is invalid.
    #[error("{}: {reason}", path.display())]
    Config {
        /// The path of the configuration file.
        path: PathBuf,
        /// What is wrong, and how to fix it.
        reason: String,
    },
    /// The bucket returned an error or could not be reached.
    #[error("could not {what}: {reason}")]
    Bucket {
        /// The operation that failed.
        what: String,
        /// A one-line description of the cause.
        reason: String,
        /// True if the operation failed because the bucket or object does not exist.
        is_not_found: bool,
    },
    /// An object cannot be decrypted with the configured keys, or is unexpectedly unencrypted.
    #[error("could not {what}: {reason}")]
    Encryption {
        /// The operation that failed.
        what: String,
        /// What is wrong, and how to fix it.
        reason: &'static str,
        /// Whether the object is unencrypted even though a key is configured.
        is_plaintext: bool,
    },
    /// This node could not produce a copy of its database.
    #[error("could not copy the database: {0}")]
    Copy(String),
    /// The stored data is not a valid backup, or the operation failed for another reason given in the message.
    #[error("{0}")]
    Invalid(String),
    /// The server is shutting down.
    #[error("node is shutting down")]
    Stopped,
}

/// The cause of a failed storage operation. [`Error::bucket`] adds the name of the operation, which turns the cause
/// into an [`Error`].
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StorageError {
    /// The bucket returned an error or could not be reached.
    Bucket { reason: String, is_not_found: bool },
    /// The object cannot be decrypted with the configured keys, or is unencrypted even though a key is configured.
    Encryption { reason: &'static str, is_plaintext: bool },
    /// The data source failed during an upload, e.g. because the database could not be read.
    Copy(String),
}

impl Error {
    /// Returns a `map_err` callback that adds the name of the failed file operation.
    pub(crate) fn file(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |source| Self::File { what, source }
    }

    /// Returns a `map_err` callback that adds the name of the failed bucket operation.
    pub(crate) fn bucket(what: String) -> impl FnOnce(StorageError) -> Self {
        move |error| match error {
            StorageError::Bucket { reason, is_not_found } => Self::Bucket {
                what,
                reason,
                is_not_found,
            },
            StorageError::Encryption { reason, is_plaintext } => Self::Encryption {
                what,
                reason,
                is_plaintext,
            },
            StorageError::Copy(why) => Self::Copy(why),
        }
    }

    /// Returns the error for a failure to read this node's database.
    pub(crate) fn copy(error: impl Into<service::Error>) -> Self {
        Self::Copy(error.into().to_string())
    }

    /// Returns whether this error means that the object or file does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        match self {
            Self::Bucket { is_not_found, .. } => *is_not_found,
            Self::File { source, .. } => source.kind() == io::ErrorKind::NotFound,
            _ => false,
        }
    }
}

impl From<store::Error> for Error {
    fn from(error: store::Error) -> Self {
        Self::Invalid(common::error_chain(&error))
    }
}

/// Distinguishes a problem with the stored data from a failure to access it.
impl From<Error> for service::Error {
    fn from(error: Error) -> Self {
        let kind = match error {
            Error::Invalid(_) | Error::Encryption { .. } | Error::Bucket { is_not_found: true, .. } => {
                service::FailureKind::InvalidDatabase
            }
            _ => service::FailureKind::Failed,
        };
        Self::new(kind, error.to_string())
    }
}

impl StorageError {
    /// Creates a bucket error that has no HTTP status.
    pub fn from_message(reason: impl Into<String>) -> Self {
        Self::Bucket {
            reason: reason.into(),
            is_not_found: false,
        }
    }

    /// Creates an error from an HTTP response with a JSON (Google) or XML (S3) body.
    pub fn from_response(status: u16, body: &str) -> Self {
        let message = match serde_json::from_str::<Value>(body) {
            Ok(json) => json["error"]["message"].as_str().map(str::to_owned),
            Err(_) => xml_element(body, "Message").map(str::to_owned),
        };
        let message = message.unwrap_or_else(|| format!("status {status}"));
        Self::Bucket {
            reason: match status_hint(status) {
                "" => message,
                hint => format!("{hint} ({message})"),
            },
            is_not_found: status == 404,
        }
    }
}

impl From<object_store::Error> for StorageError {
    fn from(error: object_store::Error) -> Self {
        let status = match &error {
            object_store::Error::Unauthenticated { .. } => 401,
            object_store::Error::PermissionDenied { .. } => 403,
            object_store::Error::NotFound { .. } => 404,
            _ => 0,
        };
        let full_text = error.to_string();
        let message = [xml_element(&full_text, "Code"), xml_element(&full_text, "Message")];
        let message = message.into_iter().flatten().collect::<Vec<_>>().join(": ");
        let reason = match (status_hint(status), message.as_str()) {
            ("", "") => root_cause(&error),
            ("", message) if message.to_lowercase().contains("content-md5") => {
                format!(
                    "bucket has object lock enabled, which requires checksums; add \"checksum\": true to the `sub` \
                     object of the configuration file ({message})"
                )
            }
            ("", message) => message.to_owned(),
            (hint, "") => hint.to_owned(),
            (hint, message) => format!("{hint} ({message})"),
        };
        Self::Bucket {
            reason,
            is_not_found: status == 404,
        }
    }
}

impl From<object_store::path::Error> for StorageError {
    fn from(error: object_store::path::Error) -> Self {
        Self::from_message(error.to_string())
    }
}

/// Returns a hint for an HTTP status, or an empty string if there is none.
fn status_hint(status: u16) -> &'static str {
    match status {
        401 | 403 => "access denied; check the credentials and their permissions on this bucket",
        404 => "not found; check the bucket and object names",
        _ => "",
    }
}

/// Returns the text of the first element called `name` in an S3 XML response.
fn xml_element<'x>(xml: &'x str, name: &str) -> Option<&'x str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0.trim()).filter(|text| !text.is_empty())
}
