//! Raft consensus, implemented with openraft.
//!
//! This is the only module that depends on openraft. The rest of the node uses the parts of [`Consensus`], which
//! expose only Quorlite's own types. The compiler enforces that: openraft's types are instantiated with
//! [`proposal::TypeConfig`], which is private to this module.
//!
//! [`RaftNode`] wraps the openraft instance. Each of the other parts, such as the elections or the membership changes,
//! owns its state and uses the node. Further submodules implement openraft's storage, network and state machine traits:
//!
//! ```text
//!  parts ──► RaftNode ──► openraft ──► log::storage ──► Raft log
//!                            ├───────► replication::network ──► server (on the other nodes)
//!                            └───────► state_machine ──► apply
//! ```
//!
//! All timing is handled outside openraft, by [`election`] and [`election::heartbeats`].
//!
//! See "openraft pitfalls" in docs/internals/consensus.md for the behaviors that this module works around.

#![deny(private_interfaces, private_bounds)]

mod cluster_membership;
pub(crate) mod codec;
mod contact;
pub(crate) mod control;
mod data_loss;
pub(crate) mod dialer;
pub(crate) mod election;
mod entry_body;
mod errors;
mod floors;
mod leadership;
pub(crate) mod link;
pub(crate) mod log;
mod membership;
pub(crate) mod membership_changes;
mod messages;
mod node;
pub(crate) mod proposal;
pub(crate) mod read;
pub(crate) mod replication;
mod runtime;
pub(crate) mod server;
pub(crate) mod snapshot;
mod start;
mod startup;
pub(crate) mod state_machine;
mod status;
mod terms;
pub(crate) mod testing;
pub(crate) mod timeouts;

pub(crate) use cluster_membership::ClusterMembership;
pub use leadership::LeaderTerm;
pub(crate) use messages::TransferKind;
pub(crate) use node::{ProposalResults, RaftNode};
pub(crate) use start::{Consensus, RaftParts};
pub(crate) use status::RaftStatus;

#[cfg(test)]
mod tests;
