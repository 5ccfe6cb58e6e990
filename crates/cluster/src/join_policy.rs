//! Decides whether a node that has not proven its membership may become a member.
//!
//! A member receives all data, so an open Raft port would undo the client certificates of the HTTP port. Refusing to start
//! could cost a cluster its quorum during an upgrade. Such a node therefore runs, and rejects only new members.

/// Which new members a node accepts, as its flags determine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinPolicy {
    /// All that the connection and the users file accept.
    Open,
    /// Only those that need a user's credentials to join, because the Raft port authenticates nobody.
    RequireUser,
    /// None, because the Raft port accepts a certificate from any public CA.
    Closed,
}

impl JoinPolicy {
    /// Returns why a new member is rejected, if it is. `allows_anonymous` is whether joining needs no credentials.
    pub(crate) fn find_refusal(self, allows_anonymous: bool) -> Option<&'static str> {
        match self {
            Self::RequireUser if allows_anonymous => Some(
                "new members are rejected, because the cluster requires client certificates, but does not authenticate its \
                 nodes; start all nodes with -cluster-secret-file, with -node-verify-client and -node-ca-cert, or with \
                 an -auth file in which joining needs a password",
            ),
            Self::Closed => Some(
                "new members are rejected, because -node-verify-client without -node-ca-cert trusts every public CA; \
                 start all nodes with -node-ca-cert",
            ),
            Self::Open | Self::RequireUser => None,
        }
    }
}
