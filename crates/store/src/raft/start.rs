//! Starts Raft on a node whose log and database are open.

use std::sync::Arc;
use std::time::Duration;

use apply::changes::ChangeLog;
use openraft::{SnapshotPolicy, StepDownPolicy};
use raft_log::Log;
use tracing::warn;

use crate::config::{Config, FlagSettings};
use crate::database::Databases;
use crate::environment::Environment;
use crate::error::{Error, error_chain};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::member::NodeId;
use crate::raft::dialer::PeerDialer;
use crate::raft::link::PeerLinks;
use crate::raft::log_check::LogConsistencyCheck;
use crate::raft::log_storage::LogStorage;
use crate::raft::network::NetworkFactory;
use crate::raft::snapshot::outgoing::OutgoingTransfers;
use crate::raft::state_machine::{EntrySource, StateMachine};
use crate::raft::{Raft, RaftNode};
use crate::state::NodeState;

/// The value of all of openraft's timeouts, in milliseconds: about a century. See [`super::election`].
const OPENRAFT_TIMEOUT_MS: u64 = 100 * 365 * 24 * 3600 * 1000;

/// The components needed to start Raft.
#[derive(Clone, Copy)]
pub(crate) struct RaftParts<'a> {
    pub config: &'a Config,
    pub environment: &'a Environment,
    pub id: NodeId,
    pub log: &'a Log,
    pub executor: &'a Executor,
    pub databases: &'a Arc<Databases>,
    pub state: &'a Arc<NodeState>,
    pub health: &'a Arc<ReplicaHealth>,
    pub changes: &'a ChangeLog,
    pub flags: &'a FlagSettings,
}

impl RaftNode {
    /// Applies the committed part of the log and starts Raft.
    pub(crate) async fn start(parts: RaftParts<'_>) -> Result<Arc<Self>, Error> {
        let RaftParts {
            config,
            environment,
            id,
            log,
            executor,
            databases,
            state,
            health,
            changes,
            flags: _,
        } = parts;
        let raft_config = make_openraft_config()
            .validate()
            .map_err(|error| Error::Membership(format!("invalid Raft configuration: {error}")))?;
        let network = NetworkFactory {
            links: Arc::new(PeerLinks::new(PeerDialer::new(id, config, environment))),
            runner: environment.runner,
            random: environment.random.clone(),
            state: state.clone(),
            health: health.clone(),
            outgoing: Arc::new(OutgoingTransfers::new(&environment.metrics)),
            databases: databases.clone(),
        };
        let log_check =
            LogConsistencyCheck::new(log.clone()).map_err(Error::io("could not read the persisted vote"))?;
        let storage = LogStorage::new(log.clone(), Arc::new(executor.clone()), &environment.metrics);
        let mut state_machine = build_state_machine(&parts, storage.clone(), network.outgoing.clone());
        state_machine
            .replay_committed()
            .await
            .map_err(Error::io("could not apply the committed entries"))?;
        let raft = Raft::new(
            id.0,
            Arc::new(raft_config),
            network.clone(),
            storage.clone(),
            state_machine,
        )
        .await
        .map_err(|error| Error::Stopped(format!("could not start Raft: {}", error_chain(&error))))?;
        let raft_node = Self::new(raft, network, storage, changes.clone(), log_check, &environment.metrics);
        // Raft's metrics are empty until its core task has run once. Without this wait, a node that is already a cluster
        // member would briefly appear to be uninitialized.
        let last = log.status().last.map(|at| at.index);
        let started = raft_node.wait_for_metrics(|metrics| (metrics.last_log_index >= last).then_some(()));
        started
            .await
            .ok_or_else(|| Error::Stopped("Raft stopped during startup".to_owned()))?;
        Ok(Arc::new(raft_node))
    }

    /// Starts an election immediately if this node is the only voter, instead of waiting for the election timeout.
    pub(crate) async fn elect_if_only_voter(&self) {
        if !self.membership().voter_ids().eq([self.id.0]) {
            return;
        }
        if let Err(error) = self.raft.trigger().elect(false).await {
            warn!(%error, "could not start an election");
        }
        let elected = self.wait_for_metrics(|metrics| metrics.current_leader);
        // A timeout is harmless, because the election timer keeps running.
        let _ = tokio::time::timeout(Duration::from_secs(1), elected).await;
    }
}

fn build_state_machine(parts: &RaftParts<'_>, log: LogStorage, outgoing: Arc<OutgoingTransfers>) -> StateMachine {
    let source = EntrySource {
        id: parts.id,
        log,
        runner: parts.environment.runner,
        metrics: parts.environment.metrics.clone(),
    };
    StateMachine::new(
        parts.executor.clone(),
        parts.databases.clone(),
        parts.state.clone(),
        parts.health.clone(),
        outgoing,
        parts.flags.clone(),
        source,
    )
}

/// Returns openraft's configuration, in which nothing ever times out. See [`super::election`].
pub(super) fn make_openraft_config() -> openraft::Config {
    openraft::Config {
        cluster_name: "quorlite".to_owned(),
        enable_tick: false,
        enable_elect: false,
        heartbeat_interval: OPENRAFT_TIMEOUT_MS,
        election_timeout_min: OPENRAFT_TIMEOUT_MS + 1,
        election_timeout_max: OPENRAFT_TIMEOUT_MS + 2,
        removed_leader_step_down: StepDownPolicy::Never,
        // By default, a restarted leader starts an election without a pre-vote, which would depose its successor.
        enable_leader_restore: Some(false),
        snapshot_policy: SnapshotPolicy::Never,
        // Disables openraft's automatic purges, because `node::tasks::maintenance` requests all purges. The automatic
        // policy ignores a pending purge request, and then fails an assertion if that request extends further than the
        // automatic purge (simulator seed 49, at the commit that added this line).
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: 512,
        replication_lag_threshold: u64::MAX,
        ..openraft::Config::default()
    }
}
