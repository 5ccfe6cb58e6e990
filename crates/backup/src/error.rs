//! The errors of this crate, and the conversion of a storage service's error response into a message with a hint.

use std::io;
use std::path::PathBuf;

use common::root_cause;
use serde_json::Value;

/// Parts of the URLs at which `object_store` requests the machine's credentials if it finds no others.
const METADATA_SERVICES: [&str; 4] = [
    "169.254.169.254",
    "/latest/api/token",
    "/latest/meta-data/",
    "/computeMetadata/",
];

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
        /// The HTTP status, or 0 if it is unknown.
        status: u16,
    },
    /// An object cannot be decrypted with the configured keys, or is unexpectedly unencrypted.
    #[error("could not {what}: {reason}")]
    Encryption {
        /// The operation that failed.
        what: String,
        /// What is wrong, and how to fix it.
        reason: &'static str,
    },
    /// The requested state cannot be restored, or not without a decision.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// An object of the repository is missing, or does not have the content that was stored.
    #[error("{object} {reason}")]
    Corrupt {
        /// The object's path in the storage location.
        object: String,
        /// What is wrong with it, e.g. "is missing".
        reason: String,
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

/// The planner's explanation of why it returns no plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Rejection {
    pub(crate) reason: RejectionReason,
    /// The reason, followed by what can be restored instead.
    pub(crate) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RejectionReason {
    /// The history has stored nothing.
    Empty,
    /// Several histories match.
    SeveralHeads,
    /// No history, or no backup, has the requested name.
    NoMatch,
    /// An object has an unknown format or no timeline, and may contain the newest state.
    UnknownObject,
    /// The target is in a gap, or outside the stored history.
    Unreachable,
    /// The time or the index occurs more than once.
    Ambiguous,
    MissingKey,
    Suspect,
}

impl RejectionReason {
    pub fn reject(self, message: impl Into<String>) -> Rejection {
        Rejection {
            reason: self,
            message: message.into(),
        }
    }
}

/// The cause of a failed storage operation. [`Error::bucket`] adds the name of the operation, which turns the cause
/// into an [`Error`].
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StorageError {
    /// The bucket returned an error or could not be reached.
    Bucket { reason: String, status: u16 },
    /// The object cannot be decrypted with the configured keys, or is unencrypted even though a key is configured.
    Encryption(&'static str),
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
            StorageError::Bucket { reason, status } => Self::Bucket { what, reason, status },
            StorageError::Encryption(reason) => Self::Encryption { what, reason },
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
            Self::Bucket { status, .. } => *status == 404,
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
            Error::Rejected(_) | Error::Invalid(_) | Error::Corrupt { .. } | Error::Encryption { .. } => {
                service::FailureKind::Rejected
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
            status: 0,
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
            status,
        }
    }
}

impl From<object_store::Error> for StorageError {
    fn from(error: object_store::Error) -> Self {
        let full_text = error.to_string();
        let status = match &error {
            object_store::Error::Unauthenticated { .. } => 401,
            object_store::Error::PermissionDenied { .. } => 403,
            object_store::Error::NotFound { .. } => 404,
            // The error of a denied S3 listing has its status only in the text.
            _ if full_text.contains("status code: 401") => 401,
            _ if full_text.contains("status code: 403") => 403,
            _ => 0,
        };
        if METADATA_SERVICES.iter().any(|host| full_text.contains(host)) {
            let reason = "no credentials were found; set them in the `sub` object of the configuration file, in the \
                 environment, or with an instance role";
            return Self::from_message(reason.to_owned());
        }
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
        Self::Bucket { reason, status }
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
