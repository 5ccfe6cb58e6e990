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
//!  parts ──► RaftNode ──► openraft ──► log_storage ──► log
//!                            ├───────► network ──► server (on the other nodes)
//!                            └───────► state_machine ──► apply
//! ```
//!
//! All timing is handled outside openraft, by [`election`] and [`heartbeats`].
//!
//! See "openraft pitfalls" in docs/internals/consensus.md for the behaviors that this module works around.

#![deny(private_interfaces, private_bounds)]

mod cluster_membership;
pub(crate) mod codec;
pub(crate) mod compaction;
mod contact;
pub(crate) mod control;
mod data_loss;
pub(crate) mod database_transfers;
pub(crate) mod dialer;
pub(crate) mod election;
mod entry_body;
mod errors;
pub(crate) mod evidence;
mod floors;
mod heartbeats;
pub(crate) mod large_entries;
pub(crate) mod latency;
mod leadership;
pub(crate) mod link;
mod log_check;
pub(crate) mod log_storage;
mod membership;
pub(crate) mod membership_changes;
mod messages;
mod network;
mod node;
mod peer_client;
mod pre_vote;
pub(crate) mod proposal;
mod read_confirmation;
pub(crate) mod read_index;
mod read_quorum;
mod read_rounds;
mod runtime;
pub(crate) mod server;
pub(crate) mod snapshot;
mod start;
mod startup;
pub(crate) mod state_machine;
mod status;
pub(crate) mod successor;
mod terms;
pub(crate) mod testing;
pub(crate) mod timeouts;
pub(crate) mod transfer;

pub(crate) use cluster_membership::ClusterMembership;
pub use leadership::LeaderTerm;
pub(crate) use messages::TransferKind;
pub(crate) use node::{ProposalResults, RaftNode};
pub(crate) use start::{Consensus, RaftParts};
pub(crate) use status::RaftStatus;

#[cfg(test)]
mod tests;
