//! Starts Raft on a node whose log and database are open.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use apply::changes::ChangeLog;
use openraft::{SnapshotPolicy, StepDownPolicy};
use parking_lot::Mutex;
use raft_log::Log;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::Environment;
use crate::error::{Error, MembershipError, error_chain};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::last_copy::LastCopyWriter;
use crate::member::NodeId;
use crate::raft::contact::LeaderContact;
use crate::raft::dialer::PeerDialer;
use crate::raft::election::Elections;
use crate::raft::election::transfer::LeadershipTransfers;
use crate::raft::link::PeerLinks;
use crate::raft::log::check::LogConsistencyCheck;
use crate::raft::log::evidence::Evidence;
use crate::raft::log::storage::LogStorage;
use crate::raft::membership_changes::MembershipChanges;
use crate::raft::node::{Raft, RaftNode};
use crate::raft::read::index::ReadIndexes;
use crate::raft::replication::compaction::LogCompaction;
use crate::raft::replication::database_transfers::DatabaseTransfers;
use crate::raft::replication::network::NetworkFactory;
use crate::raft::server::PeerServer;
use crate::raft::snapshot::incoming::IncomingTransfers;
use crate::raft::snapshot::outgoing::OutgoingTransfers;
use crate::raft::snapshot::send::DatabaseSender;
use crate::raft::state_machine::{EntrySource, StateMachine};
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
}

/// The parts of Raft on one node. Each user clones only the parts that it needs.
#[derive(Clone)]
pub(crate) struct Consensus {
    pub node: Arc<RaftNode>,
    pub reads: Arc<ReadIndexes>,
    pub membership: Arc<MembershipChanges>,
    pub elections: Arc<Elections>,
    pub transfers: Arc<LeadershipTransfers>,
    pub compaction: Arc<LogCompaction>,
    pub database_transfers: Arc<DatabaseTransfers>,
    pub server: Arc<PeerServer>,
}

impl Consensus {
    /// Applies the committed part of the log and starts Raft.
    pub(crate) async fn start(parts: RaftParts<'_>) -> Result<Self, Error> {
        let RaftParts {
            config,
            environment,
            id,
            log,
            executor,
            state,
            health,
            ..
        } = parts;
        let raft_config = make_openraft_config().validate().map_err(|error| {
            Error::Membership(MembershipError::Rejected(format!(
                "invalid Raft configuration: {error}"
            )))
        })?;
        let network = build_network(&parts)?;
        let log_check =
            LogConsistencyCheck::new(log.clone()).map_err(Error::io("could not read the persisted vote"))?;
        let storage = LogStorage::new(log.clone(), Arc::new(executor.clone()), &environment.metrics);
        let mut state_machine = build_state_machine(&parts, storage.clone(), network.sender.outgoing.clone());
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
        let node = Arc::new(RaftNode {
            id,
            metrics: raft.metrics(),
            raft,
            contact: LeaderContact::default(),
            leadership: tokio::sync::watch::Sender::default(),
            log_check,
            evidence: network.evidence.clone(),
            last_copy: Mutex::new(LastCopyWriter::new(config)),
            storage,
            execution_lock: tokio::sync::Mutex::default(),
            links: network.links.clone(),
            timeouts: network.links.dialer.timeouts,
            state: state.clone(),
            health: health.clone(),
        });
        // Raft's metrics are empty until its core task has run once. Without this wait, a node that is already a cluster
        // member would briefly appear to be uninitialized.
        let last = log.status().last.map(|at| at.index);
        let started = node.wait_for_metrics(|metrics| (metrics.last_log_index >= last).then_some(()));
        started
            .await
            .ok_or_else(|| Error::Stopped("Raft stopped during startup".to_owned()))?;
        Ok(Self::assemble(node, network, &parts))
    }

    /// Builds the other parts on top of `node`, which must have been started with a clone of `network`.
    fn assemble(node: Arc<RaftNode>, network: NetworkFactory, parts: &RaftParts<'_>) -> Self {
        let environment = parts.environment;
        let sender = network.sender;
        let reads = Arc::new(ReadIndexes::new(node.clone()));
        let transfers = Arc::new(LeadershipTransfers::new(node.clone(), network.last_transfer));
        let elections = Arc::new(Elections::new(
            node.clone(),
            transfers.clone(),
            environment.random.clone(),
            parts.config,
        ));
        let database_transfers = Arc::new(DatabaseTransfers {
            node: node.clone(),
            incoming: IncomingTransfers::new(
                sender.databases.clone(),
                node.health.clone(),
                parts.changes.clone(),
                environment.runner,
                &environment.metrics,
            ),
            sender: sender.clone(),
            databases: sender.databases.clone(),
        });
        let server = Arc::new(PeerServer {
            node: node.clone(),
            elections: elections.clone(),
            transfers: transfers.clone(),
            reads: reads.clone(),
            database_transfers: database_transfers.clone(),
            databases: sender.databases.clone(),
            changes: parts.changes.clone(),
            crash_guard: environment.crash_guard.clone(),
        });
        Self {
            membership: Arc::new(MembershipChanges::new(
                node.clone(),
                reads.clone(),
                transfers.clone(),
                parts.executor.clone(),
                &environment.metrics,
            )),
            compaction: Arc::new(LogCompaction {
                node: node.clone(),
                outgoing: sender.outgoing.clone(),
                forced_through: AtomicU64::new(0),
                verified_through: AtomicU64::new(0),
            }),
            node,
            reads,
            elections,
            transfers,
            database_transfers,
            server,
        }
    }
}

fn build_network(parts: &RaftParts<'_>) -> Result<NetworkFactory, Error> {
    let environment = parts.environment;
    let dialer = PeerDialer::new(parts.id, parts.config, environment);
    let applied = *parts.state.applied.borrow();
    let log = parts.log.clone();
    let evidence = Evidence::open(&parts.config.dir, log, applied, dialer.process_id, environment.runner)?;
    let evidence = Arc::new(evidence);
    Ok(NetworkFactory {
        links: Arc::new(PeerLinks::new(dialer)),
        sender: Arc::new(DatabaseSender {
            runner: environment.runner,
            random: environment.random.clone(),
            state: parts.state.clone(),
            health: parts.health.clone(),
            outgoing: Arc::new(OutgoingTransfers::new(&environment.metrics)),
            databases: parts.databases.clone(),
            evidence: evidence.clone(),
        }),
        evidence,
        last_transfer: Arc::default(),
    })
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
        // automatic purge.
        max_in_snapshot_log_to_keep: u64::MAX,
        // A read replica that has started from an old copy catches up. A voter that has lost entries stops before it
        // responds; see `log::check`.
        allow_log_reversion: Some(true),
        max_payload_entries: 512,
        replication_lag_threshold: u64::MAX,
        ..openraft::Config::default()
    }
}
