//! Brings a node into its cluster at startup. The same command line works for the first start, for restarts, and for
//! nodes that are added later.

use std::sync::Arc;
use std::time::Duration;

use store::Node;
use tracing::warn;

use crate::client::PeerClient;
use crate::error::Error;
use crate::formation::Formation;
use crate::join::{self, JoinOptions, TargetProbe};
use crate::registry::{Registry, RegistrySearch};
use crate::search::{ClusterSearch, TargetSource, add_discovery_watchdog, look_up_once};

/// How a node finds or creates its cluster. The flags select the plan:
///
/// ```text
///  -join and -bootstrap-expect, or DNS ──► Bootstrap
///  Consul or etcd                      ──► DiscoverLeader
///  -join only                          ──► Join
///  none of these, existing state       ──► Resume: continue with that state
///  none of these, no state             ──► Resume: a voter forms a single-node cluster, a read replica fails
/// ```
#[derive(Clone)]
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
    /// All errors are fatal to the process: [`Error::HttpAddress`],
    /// [`Error::ReplicaWithoutCluster`], [`Error::JoinFailed`], [`Error::FormationTimeout`], [`Error::Reserved`],
    /// [`Error::JoinOutcomeUnknown`] and [`Error::AddressChanged`].
    pub async fn run(self, plan: FormationPlan) -> Result<(), Error> {
        self.bootstrap.ensure_secret(&self.node)?;
        if let Some(former) = self.node.membership().former_member() {
            warn!(
                reason = join::address_change_reason(former),
                "node address changed; waiting for a leader to admit this node"
            );
        }
        let search_status = self.search_status.clone();
        let result = self.execute_plan(plan).await;
        search_status.clear_waiting_reason();
        result
    }

    async fn execute_plan(self, plan: FormationPlan) -> Result<(), Error> {
        match plan {
            FormationPlan::Resume if self.node.membership().is_initialized() => {
                match self.node.membership().former_member() {
                    Some(former) => Err(Error::AddressChanged(former.clone())),
                    None => Ok(()),
                }
            }
            FormationPlan::Resume if self.is_voter => self.bootstrap.initialize_single_node(&self.node).await,
            FormationPlan::Resume => Err(Error::ReplicaWithoutCluster),
            FormationPlan::Join(options) => {
                let targets = options.targets.join(", ");
                self.search_status
                    .set_waiting_reason(format!("joining through {targets}"));
                join::reject_http_addresses(&options.targets).await?;
                join::join(&self.node, &self.bootstrap, &self.client, self.is_voter, &options).await
            }
            FormationPlan::Bootstrap { targets, timeout } => {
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
    /// The `expect` argument of [`crate::Bootstrap::open`] must be 0 unless this returns
    /// [`FormationPlan::Bootstrap`].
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

    /// Names the addresses or the discovery service through which the node finds its cluster.
    pub fn location(&self) -> String {
        match self {
            Self::Resume => "its data directory".to_owned(),
            Self::Join(options) => options.targets.location(),
            Self::Bootstrap { targets, .. } => targets.location(),
            Self::DiscoverLeader(registry) => registry.location(),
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
            Self::Bootstrap { targets, timeout } => look_up_once(node, targets.as_ref(), *timeout).await,
            // Do not probe this address: until the next leader rewrites the key, it may be this node's own.
            Self::DiscoverLeader(registry) => {
                let watchdog = add_discovery_watchdog(node, &registry.location());
                return watchdog
                    .watch(registry.read())
                    .await
                    .ok()
                    .flatten()
                    .map(|record| record.addr);
            }
        };
        addresses.retain(|address| *address != node.peer().address);
        let probes = join::probe_targets(client, &addresses).await;
        let is_member =
            |probe: &TargetProbe<'_>| matches!(&probe.result, Some(Ok(description)) if description.initialized);
        probes.into_iter().find(is_member).map(|probe| probe.target.clone())
    }
}
