//! The client on whose behalf an operation runs, and the node that served it.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use auth::{AccessControl, AccessDenied, CallerIdentity, Permission};
use protocol::entry::{Author, SchemaPolicy};

use crate::error::{Error, FailureKind};

/// The context of a request: its client, start time, timeout and permissions. The permissions are resolved when the
/// request arrives, and [`crate::PermissionWatch`] notices if they are revoked later.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The client's address; `None` for internal operations and for requests forwarded by another node.
    pub client: Option<SocketAddr>,
    /// When the request arrived.
    pub started_at: Instant,
    /// Timeout for the operation. The time that a write spends executing on the leader does not count.
    pub timeout: Duration,
    /// What to do if the operation needs the leader and this node is not the leader.
    pub non_leader_policy: NonLeaderPolicy,
    /// The caller's permissions, and the credentials that are forwarded so that the leader can verify them.
    pub identity: CallerIdentity,
    /// What happens to the operation if the caller loses the permission for it.
    pub on_revocation: OnRevocation,
}

/// What happens to an operation whose credentials are revoked after they were accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnRevocation {
    /// The operation fails, unless it is a write that has been proposed.
    End,
    /// The operation continues, e.g. because it only cleans up or because several users share it.
    Continue,
    /// The operation is a queued write. It has been acknowledged, so it must complete on the leader too.
    CompleteQueued {
        /// How long the write had been in the queue at [`Caller::started_at`].
        waited_s: u16,
    },
}

/// How a node that is not the leader handles an operation that must run on the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NonLeaderPolicy {
    /// Forwards the operation to the leader.
    Forward,
    /// Like [`Self::Forward`], but does not resend SQL that got no response. The caller does that itself, and must be
    /// able to count the attempts, because the SQL may be what crashed the leader.
    ForwardWithoutResend,
    /// Returns the leader's URL to the caller in a [`FailureKind::Redirect`] error.
    Redirect,
}

impl Caller {
    /// Returns a number that identifies the client by its user name and IP address. The leader uses this number to
    /// schedule the writes of different clients round-robin.
    pub(crate) fn client_id(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.identity.name(), self.client.map(|client| client.ip())).hash(&mut hasher);
        hasher.finish()
    }

    /// Returns the user to record in the caller's log entries, or `None` if no credentials were verified.
    pub(crate) fn to_author(&self) -> Option<Author> {
        let schema_policy = if self.identity.can_change_schema() {
            SchemaPolicy::AllowChanges
        } else {
            SchemaPolicy::RejectChanges
        };
        Some(Author {
            grants: self.identity.write_grants().map(|grants| grants.as_ref().clone()),
            ..Author::new(self.identity.name()?, schema_policy)
        })
    }

    /// Returns a caller for a step that only finishes what this caller has begun, and therefore survives a revocation.
    pub(crate) fn for_cleanup(&self) -> Self {
        let mut caller = self.clone();
        if caller.on_revocation == OnRevocation::End {
            caller.on_revocation = OnRevocation::Continue;
        }
        caller
    }

    /// Creates a caller with all permissions and no client address. Used for operations that the node starts itself,
    /// and as the template for requests forwarded by another node.
    pub fn internal(timeout: Duration) -> Self {
        Self {
            client: None,
            started_at: Instant::now(),
            timeout,
            non_leader_policy: NonLeaderPolicy::Forward,
            identity: CallerIdentity::TRUSTED,
            on_revocation: OnRevocation::Continue,
        }
    }
}

/// Fails with [`FailureKind::Unauthorized`] unless `caller` has `permission`.
pub fn authorize(caller: &Caller, permission: Permission) -> Result<(), Error> {
    Ok(caller.identity.require(permission)?)
}

impl From<AccessDenied> for Error {
    fn from(denied: AccessDenied) -> Self {
        Self::new(FailureKind::Unauthorized, denied.to_string())
    }
}

/// Writes an operation of `caller` and its result to the audit log, if audit logging is enabled.
pub fn audit<T>(access: &AccessControl, caller: &Caller, action: &str, result: &Result<T, Error>) {
    if let Some(log) = access.audit_log() {
        let outcome = result.as_ref().map(drop).map_err(ToString::to_string);
        log.log_action(caller.identity.name(), caller.client, action, outcome);
    }
}

/// A result, and the node that produced it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Served<T> {
    /// The operation's result.
    pub response: T,
    /// The inter-node address of the node that served the request; `None` for this node.
    pub served_by: Option<String>,
}

impl<T> Served<T> {
    /// Wraps a result that this node has produced.
    pub(crate) fn locally(response: T) -> Self {
        Self {
            response,
            served_by: None,
        }
    }

    pub(crate) fn map<U>(self, map: impl FnOnce(T) -> U) -> Served<U> {
        Served {
            response: map(self.response),
            served_by: self.served_by,
        }
    }

    pub(crate) fn try_map<U>(self, map: impl FnOnce(T) -> Result<U, Error>) -> Result<Served<U>, Error> {
        Ok(Served {
            response: map(self.response)?,
            served_by: self.served_by,
        })
    }
}
