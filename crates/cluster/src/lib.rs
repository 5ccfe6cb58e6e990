//! Bootstraps, joins and leaves a cluster, and carries requests between nodes.
//!
//! This crate implements the RPC protocol on two kinds of connection: the service channel, which only cluster members
//! may use, and the admission channel, which is open to nodes that are not members yet. Membership changes are
//! performed by `store`, and forwarded operations are executed by `service`. There is no SQL here, and no HTTP except
//! for a probe that detects an HTTP address in `-join`.
//!
//! ```text
//!  Formation ─┬─► bootstrap ──► single-node cluster
//!             ├─► join ───────► leader's server ──► join::handle_join_request ──► store
//!             ├─► search ─────► other nodes' servers: join, or notify and reserve
//!             └─► registry ───► key in Consul or etcd ──► single-node cluster, or join
//!  service ─────► client ═════► leader's server ──► service
//! ```
//!
//! A module imports only modules that are on the same line or below it:
//!
//! ```text
//!  split                   detects nodes that should be in this cluster, but have formed another one
//!  founding                detects that another cluster has a member at this node's address
//!  rejoin                  brings back a read replica that was removed while it was offline
//!  plan, server            selects and runs one way to find the cluster; handles the requests of other nodes
//!  diagnosis               reports why a node has no cluster or no leader
//!  search, registry        finds the cluster through a list of addresses, or through Consul or etcd
//!  join                    joins, admits and leaves
//!  formation               the components that a node needs to form or join a cluster
//!  bootstrap               forms a new cluster
//!  client                  sends requests to other nodes
//!  message, secret         the RPC messages and the cluster secret
//!  join_policy             which new members a node accepts
//!  search_status           the progress of the search, for `/status` and `/readyz`
//!  membership, error       this node's own membership, and errors
//! ```
//!
//! A node has a *name*, which the operator sets with `-node-id`, and an *incarnation*, a random ID that is generated
//! when its data directory is created. For example, if the disk of `n2` is replaced, the node restarts as a new
//! incarnation of `n2`.
//!
//! Invariants:
//! * A live node is never replaced by another node with the same name.
//! * A node stores the cluster secret before it becomes a member.
//! * An incarnation is an initial voter of at most one cluster, and only one node initializes that cluster.

pub mod bootstrap;
pub mod client;
pub mod diagnosis;
mod error;
mod formation;
pub mod founding;
pub mod join;
mod join_policy;
mod membership;
pub mod message;
mod plan;
pub mod registry;
pub mod rejoin;
pub mod search;
pub mod search_status;
pub mod secret;
pub mod server;
pub mod split;

pub use crate::bootstrap::Bootstrap;
pub use crate::client::PeerClient;
pub use crate::error::{Error, OtherCluster};
pub use crate::formation::Formation;
pub use crate::join_policy::JoinPolicy;
pub use crate::plan::FormationPlan;
pub use crate::secret::SecretFile;
pub use crate::server::PeerServer;

#[cfg(test)]
mod tests;
