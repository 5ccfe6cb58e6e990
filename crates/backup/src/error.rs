//! The errors of this crate.

use std::io;
use std::path::PathBuf;

/// An error from a backup, a restore or the log archive.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A local file system operation failed.
    #[error("could not {what}: {cause}")]
    File {
        /// The operation that failed, e.g. "read /etc/backup.json".
        what: String,
        /// The underlying I/O error.
        cause: io::Error,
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
    #[error("could not {what}: {cause}")]
    Bucket {
        /// The operation that failed.
        what: String,
        /// A one-line description of the cause.
        cause: io::Error,
    },
    /// An automatic restore could not read the node's own backup location.
    #[error("could not check the -auto-backup location for a newer state: {0}")]
    OwnLocation(Box<Self>),
    /// The requested state cannot be restored, or not without a decision.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// An object of the repository is missing, cannot be decrypted, or does not have the content that was stored.
    #[error("{object} {fault}")]
    Corrupt {
        /// The object's path in the storage location.
        object: String,
        /// What is wrong with it.
        fault: ObjectFault,
    },
    /// The stored data is not a valid backup, or the operation failed for another reason given in the message.
    #[error("{0}")]
    Invalid(String),
}

/// What is wrong with an object of the repository. The message completes a sentence that begins with the object.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ObjectFault {
    /// The object does not exist.
    #[error("is missing")]
    Missing,
    /// The object cannot be used for this reason, e.g. "fails the integrity check".
    #[error("{0}")]
    Unusable(String),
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
    /// The time or the index occurs more than once.
    Ambiguous,
    MissingKey,
    /// Only a suspect backup leads to the state.
    Suspect,
    /// The repository cannot provide the state, e.g. because of a gap or an unknown format.
    Unrestorable,
}

impl RejectionReason {
    pub fn reject(self, message: impl Into<String>) -> Rejection {
        Rejection {
            reason: self,
            message: message.into(),
        }
    }
}

impl Error {
    /// Returns a `map_err` callback that adds the name of the failed file operation.
    pub(crate) fn file(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |cause| Self::File { what, cause }
    }

    pub(crate) fn corrupt(object: impl Into<String>, reason: impl Into<String>) -> Self {
        let (object, fault) = (object.into(), ObjectFault::Unusable(reason.into()));
        Self::Corrupt { object, fault }
    }

    pub(crate) fn missing(object: impl Into<String>) -> Self {
        let (object, fault) = (object.into(), ObjectFault::Missing);
        Self::Corrupt { object, fault }
    }

    /// Returns the error for a failure to read this node's database.
    pub(crate) fn copy(error: impl Into<service::Error>) -> Self {
        Self::Invalid(format!("could not copy the database: {}", error.into()))
    }

    /// Returns the kind of a failed request to a bucket.
    pub(crate) fn bucket_kind(&self) -> Option<io::ErrorKind> {
        match self {
            Self::Bucket { cause, .. } => Some(cause.kind()),
            Self::OwnLocation(error) => error.bucket_kind(),
            _ => None,
        }
    }

    /// Returns whether a bucket has rejected a request because of its permissions or its retention policy.
    pub(crate) fn is_rejected_by_bucket(&self) -> bool {
        matches!(
            self.bucket_kind(),
            Some(io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidInput)
        )
    }

    /// Returns whether this error means that the object or file does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Bucket { cause, .. } | Self::File { cause, .. } if cause.kind() == io::ErrorKind::NotFound)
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
            Error::Rejected(_) | Error::Invalid(_) | Error::Corrupt { .. } => service::FailureKind::Rejected,
            _ => service::FailureKind::Failed,
        };
        Self::new(kind, error.to_string())
    }
}

impl From<Rejection> for service::Error {
    fn from(rejection: Rejection) -> Self {
        Self::new(service::FailureKind::Rejected, rejection.message)
    }
}
