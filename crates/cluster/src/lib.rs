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
pub mod join;
pub mod message;
pub mod registry;
pub mod search;
pub mod secret;
pub mod server;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use service::Service;
use service::route::PeerError;
use store::Node;
use store::environment::Random;
use store::member::Peer;
use tracing::warn;

use crate::join::{JoinOptions, TargetProbe};
use crate::registry::{Registry, RegistrySearch};
use crate::search::{ClusterSearch, TargetSource};

pub use crate::bootstrap::Bootstrap;
pub use crate::client::PeerClient;
pub use crate::secret::SecretFile;
pub use crate::server::{PeerServer, RpcCounters};

#[cfg(test)]
mod tests;

/// Brings a node into its cluster at startup. The same command line works for the first start, for restarts, and for
/// nodes that are added later. The flags select a [`FormationPlan`]:
///
/// ```text
///  -join and -bootstrap-expect, or DNS ──► Bootstrap
///  Consul or etcd                      ──► DiscoverLeader
///  -join only                          ──► Join
///  none of these, existing state       ──► Resume: continue with that state
///  none of these, no state             ──► Resume: a voter forms a single-node cluster, a read replica fails
/// ```
pub struct Formation {
    /// The local node.
    pub node: Node,
    /// The node's bootstrap state, including any bootstrap attempt for which the node is reserved as an initial voter.
    pub bootstrap: Arc<Bootstrap>,
    /// Sends requests to the other nodes.
    pub client: PeerClient,
    /// The node's service layer. While the node is waiting for a cluster, the reason is reported to this service.
    pub service: Service,
    /// Provides jitter, so that nodes that started together do not retry in lockstep.
    pub random: Arc<dyn Random>,
    /// True for a voter, false for a read replica (`-raft-non-voter`).
    pub is_voter: bool,
}

/// How a node finds or creates its cluster; see [`Formation`].
pub enum FormationPlan {
    /// Continue with the existing state. A voter without state forms a single-node cluster.
    Resume,
    /// Join an existing cluster through the given addresses (`-join`).
    Join(JoinOptions),
    /// Join an existing cluster, or form one with other nodes (`-bootstrap-expect`, DNS discovery).
    Bootstrap {
        /// Provides the other nodes' addresses.
        targets: Arc<dyn TargetSource>,
        /// Time limit for joining or forming a cluster (`-bootstrap-expect-timeout`).
        timeout: Duration,
    },
    /// Find the leader through a key in Consul or etcd.
    DiscoverLeader(Arc<dyn Registry>),
}

impl Formation {
    /// Executes the plan. Returns once the node belongs to a cluster, which may be before it is ready to serve
    /// requests.
    ///
    /// # Errors
    ///
    /// All errors are fatal to the process: [`Error::HttpAddress`], [`Error::SingleNodeCluster`],
    /// [`Error::ReplicaWithoutCluster`], [`Error::JoinFailed`], [`Error::FormationTimeout`], [`Error::Reserved`],
    /// [`Error::JoinOutcomeUnknown`] and [`Error::AddressChanged`].
    pub async fn run(self, plan: FormationPlan) -> Result<(), Error> {
        self.bootstrap.ensure_secret(&self.node)?;
        if let Some(former) = self.node.former_member() {
            warn!(
                reason = join::address_change_reason(former),
                "node address changed; waiting for a leader to admit this node"
            );
        }
        let service = self.service.clone();
        let result = self.execute_plan(plan).await;
        service.cluster_search().clear_waiting_reason();
        result
    }

    async fn execute_plan(self, plan: FormationPlan) -> Result<(), Error> {
        match plan {
            FormationPlan::Resume if self.node.is_initialized() => match self.node.former_member() {
                Some(former) => Err(Error::AddressChanged(former.clone())),
                None => Ok(()),
            },
            FormationPlan::Resume if self.is_voter => self.bootstrap.initialize_single_node(&self.node).await,
            FormationPlan::Resume => Err(Error::ReplicaWithoutCluster),
            FormationPlan::Join(options) => {
                let targets = options.targets.join(", ");
                self.service
                    .cluster_search()
                    .set_waiting_reason(format!("joining through {targets}"));
                join::reject_http_addresses(&options.targets).await?;
                join::join(&self.node, &self.bootstrap, &self.client, self.is_voter, &options).await
            }
            FormationPlan::Bootstrap { targets, timeout } => {
                let addresses = targets.resolve_addresses().await.unwrap_or_default();
                join::reject_http_addresses(&addresses).await?;
                let search = ClusterSearch {
                    formation: &self,
                    targets,
                    timeout,
                };
                search.run().await
            }
            FormationPlan::DiscoverLeader(registry) => {
                let formation = &self;
                RegistrySearch { formation, registry }.run().await
            }
        }
    }
}

impl FormationPlan {
    /// Selects a plan from the command-line flags. `-bootstrap-expect` has no effect without addresses.
    ///
    /// The `expect` argument of [`Bootstrap::open`] must be 0 unless this returns [`FormationPlan::Bootstrap`].
    pub fn from_flags(options: JoinOptions, expect: usize, timeout: Duration) -> Self {
        if options.targets.is_empty() {
            Self::Resume
        } else if expect == 0 {
            Self::Join(options)
        } else {
            Self::Bootstrap {
                targets: Arc::new(options.targets),
                timeout,
            }
        }
    }

    /// Looks for an existing cluster. Returns the address in the discovery key, or else one of the plan's
    /// addresses, other than this node's own, whose node belongs to a cluster.
    ///
    /// The cluster need not have a leader. If this node was the leader before it lost its data, it is likely to restart
    /// during the election of its successor.
    pub async fn find_cluster(&self, node: &Node, client: &PeerClient) -> Option<String> {
        let mut addresses = match self {
            Self::Resume => Vec::new(),
            Self::Join(options) => options.targets.clone(),
            Self::Bootstrap { targets, .. } => targets.resolve_addresses().await.unwrap_or_default(),
            // Do not probe this address: until the next leader rewrites the key, it may be this node's own.
            Self::DiscoverLeader(registry) => return registry.read().await.ok().flatten().map(|record| record.addr),
        };
        addresses.retain(|address| *address != node.peer().address);
        let probes = join::probe_targets(client, &addresses).await;
        let is_member =
            |probe: &TargetProbe<'_>| matches!(&probe.result, Some(Ok(description)) if description.initialized);
        probes.into_iter().find(is_member).map(|probe| probe.target.clone())
    }
}

/// An error while forming, joining or leaving a cluster.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No leader is known.
    #[error("leader not found")]
    NoLeader,
    /// A peer was unreachable or rejected the request.
    #[error(transparent)]
    Peer(#[from] PeerError),
    /// A `-join` address belongs to an HTTP API.
    #[error("{0} is an HTTP address: -join takes the inter-node addresses (-raft-addr) of other nodes")]
    HttpAddress(String),
    /// This node is a single-node cluster, which cannot be merged into another cluster.
    #[error(
        "this node already has its own data, and the node at {target} belongs to another cluster ({cluster:016x}); \
         start without -join to use the existing data, or move this data directory aside and start with an empty \
         one to join that cluster"
    )]
    SingleNodeCluster {
        /// The address of the node that belongs to another cluster.
        target: String,
        /// The other cluster's ID.
        cluster: u64,
    },
    /// A read replica was started without `-join` or discovery, so it has no cluster to join.
    #[error("a read replica cannot form a cluster; use -join or -disco-mode to join an existing cluster")]
    ReplicaWithoutCluster,
    /// This node's address has changed since its data directory was last used. Contains the member as it was recorded,
    /// with the old address.
    #[error(
        "this data directory belongs to node {} at {}; start the node at that address, or use -join if the node has \
         moved permanently",
        .0.name, .0.address
    )]
    AddressChanged(Peer),
    /// All attempts to join failed.
    #[error("could not join cluster through {targets}: {last_error}")]
    JoinFailed {
        /// The addresses that were tried.
        targets: String,
        /// The last failure.
        last_error: Box<Error>,
    },
    /// This node could not be removed from its cluster.
    #[error("could not leave cluster: {0}")]
    LeaveFailed(String),
    /// No cluster was formed or joined before the timeout.
    #[error("could not form or join a cluster within {seconds} s: {reason}")]
    FormationTimeout {
        /// The timeout, in seconds.
        seconds: u64,
        /// Why the node was still waiting.
        reason: String,
    },
    /// This node is reserved as an initial voter of another node's bootstrap attempt. That node, the coordinator, did
    /// not release the reservation, so this node must not form or join a different cluster.
    #[error(
        "this node is reserved for a bootstrap attempt by {coordinator}: {reason}; start the node at {coordinator}, \
         or delete {path} if that node is permanently gone"
    )]
    Reserved {
        /// The coordinator's address.
        coordinator: String,
        /// Why the reservation is still in effect.
        reason: String,
        /// The path of the reservation file.
        path: PathBuf,
    },
    /// An earlier join request may have succeeded, so this node must not form a new cluster. Contains the path of the
    /// reservation file, which records the request.
    #[error(
        "the outcome of an earlier join request is unknown; retry joining the same cluster, or delete {0} if that \
         cluster is permanently gone"
    )]
    JoinOutcomeUnknown(PathBuf),
    /// A peer did not provide the cluster secret.
    #[error(
        "peer did not provide a cluster secret: the peer runs a different release, or the file \"secret\" is \
         missing from its data directory"
    )]
    NoSecret,
    /// A state file, such as the bootstrap reservation file, is corrupt or was written by a newer release.
    #[error("{path} {what}; if no cluster was ever formed with this data directory, delete the file")]
    Corrupt {
        /// The path of the state file.
        path: PathBuf,
        /// What is wrong with the file.
        what: String,
    },
    /// A file operation failed.
    #[error("{what}")]
    Io {
        /// A description of the failed operation, including the file's path.
        what: String,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The store returned an error.
    #[error(transparent)]
    Store(#[from] store::Error),
}

impl Error {
    /// Returns whether a join failed only because the cluster is unreachable or has no leader, as opposed to having
    /// rejected this node.
    fn is_cluster_unavailable(&self) -> bool {
        match self {
            Self::NoLeader | Self::Peer(PeerError::NoResponse { .. }) => true,
            Self::Peer(error @ PeerError::Unreachable { .. }) => error.incompatibility_reason().is_none(),
            _ => false,
        }
    }
}

impl From<common::state_file::Error> for Error {
    fn from(error: common::state_file::Error) -> Self {
        match error {
            common::state_file::Error::Corrupt { path, what }
            | common::state_file::Error::NewerVersion { path, what } => Self::Corrupt { path, what },
            common::state_file::Error::Io { what, source } => Self::Io {
                what: format!("could not {what}"),
                source,
            },
        }
    }
}
