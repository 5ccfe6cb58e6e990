//! A node's status report: plain data that is collected without blocking.
//!
//! [`Monitor`] reads each value from the component that owns it. Counters and histograms do not pass
//! through the report.

use std::cmp;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use apply::KnownKeys;
use metrics::Registry;
use protocol::Position;
use protocol::version::ClusterVersion;
use raft_log::Log;
use tokio::sync::watch;

use crate::config::Config;
use crate::database::Databases;
use crate::health::blocked::BlockedEntry;
use crate::health::{DatabaseHealth, ReplicaHealth};
use crate::jobs::{Job, JobKind, JobStatus};
use crate::member::{ClusterMember, Peer, Role};
use crate::node::components::Components;
use crate::node::extensions;
use crate::node::load::{LoadCheck, LoadChecks};
use crate::node::readiness::Readiness;
use crate::problems::{Problem, ProblemKind, ProblemList};
use crate::raft::RaftNode;
use crate::state::NodeState;

pub use crate::database::budget::DiskBudgetStatus;
pub use crate::node::extensions::ExtensionStatus;

/// A point-in-time view of a node's state.
#[derive(Clone, Debug)]
pub struct NodeStatus {
    /// This node.
    pub peer: Peer,
    /// The leader, if known.
    pub leader: Option<Peer>,
    /// This node's role.
    pub role: Role,
    /// Whether this node is a voter.
    pub voter: bool,
    /// Whether this node is ready to serve requests; see `Node::is_ready`.
    pub ready: bool,
    /// The current term.
    pub term: u64,
    /// Position of the last entry in the log.
    pub last_log: Position,
    /// The last index that is durable on this node.
    pub flushed: u64,
    /// The last committed index.
    pub committed: u64,
    /// Position of the last applied entry.
    pub applied: Position,
    /// Position of the last snapshot, i.e. the last applied entry that Raft knows to be durable in the database.
    pub snapshot: Position,
    /// The index of the last entry that log compaction has deleted (purged). The log starts after it.
    pub purged: u64,
    /// All members, including learners, sorted by name.
    pub members: Vec<ClusterMember>,
    /// Log index of the latest membership entry.
    pub membership_index: u64,
    /// Whether the latest membership entry is not known to be committed yet.
    pub is_changing_membership: bool,
    /// Time since the last contact with the leader. Zero on the leader, and `None` if there has been no contact.
    pub last_contact: Option<Duration>,
    /// The current database file.
    pub database: PathBuf,
    /// Size of the log on disk, in bytes.
    pub log_bytes: u64,
    /// Number of log fsyncs since startup.
    pub log_flushes: u64,
    /// The index of the entry that is being applied, and how long it has been running.
    pub applying: Option<(u64, Duration)>,
    /// Why this node has paused applying entries (e.g. it is out of disk space), or `None` if it has not.
    pub apply_wait_reason: Option<String>,
    /// The entry that this node cannot apply, e.g. because it has another result than on the leader.
    pub blocked_entry: Option<BlockedEntry>,
    /// On the leader, each follower's name and match index, i.e. the last log index known to be replicated to that
    /// follower. The index is `None` until the follower has acknowledged an entry to this leader.
    pub matched: Vec<(String, Option<u64>)>,
    /// The cluster ID, or 0 if this node is not in a cluster.
    pub cluster_id: u64,
    /// The cluster version as of this node's applied index.
    pub cluster_version: ClusterVersion,
    /// If this node supports a newer cluster version, the names of the members that are unreachable or do not support it.
    pub upgrade_waits_for: Option<Vec<String>>,
    /// The results of consistency checks against the other replicas.
    pub health: DatabaseHealth,
    /// The names of the nodes whose clocks are skewed by more than a second. Each name is paired with how far that
    /// node's clock is ahead, in microseconds. A negative value means that the clock is behind.
    pub clock_skews_us: Vec<(String, i64)>,
    /// The range of idempotency keys that are still stored.
    pub known_keys: KnownKeys,
    /// The transfers, backups and restores that are running on this node, oldest first.
    pub jobs: Vec<JobStatus>,
    /// The file validation for a load or boot that is running on this node, if any.
    pub load_check: Option<LoadCheck>,
    /// The cluster's enabled extensions and this node's available extensions.
    pub extensions: ExtensionStatus,
    /// Whether the cluster enforces foreign keys as of this node's applied index.
    pub enforces_foreign_keys: bool,
    /// The name of each member that has responded to this node, and the smoothed round-trip time to it.
    pub round_trips: Vec<(String, Duration)>,
}

impl NodeStatus {
    /// Reads the size of the database file, or of the file whose name has an additional `suffix` such as `-wal`. Returns
    /// 0 if the file does not exist. May block.
    pub fn database_file_bytes(&self, suffix: &str) -> u64 {
        let mut path = self.database.clone().into_os_string();
        path.push(suffix);
        std::fs::metadata(path).map_or(0, |metadata| metadata.len())
    }
}

/// Collects a node's status, its problems and its running jobs.
pub struct Monitor {
    pub(super) peer: Peer,
    pub(super) readiness: Readiness,
    pub(super) registry: Registry,
    config: Arc<Config>,
    raft_node: Arc<RaftNode>,
    log: Log,
    databases: Arc<Databases>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    problems: ProblemList,
    load_checks: Arc<LoadChecks>,
    /// See [`ExtensionStatus::waiting`].
    pending_extensions: watch::Receiver<Option<String>>,
    /// Position of the last applied entry at startup. Reported as the latest snapshot until a newer one is taken.
    snapshot_at_start: Position,
}

impl Monitor {
    pub(super) fn new(
        components: &Components,
        load_checks: Arc<LoadChecks>,
        pending_extensions: watch::Receiver<Option<String>>,
        snapshot_at_start: Position,
    ) -> Self {
        Self {
            peer: components.peer.clone(),
            readiness: Readiness::new(components),
            registry: components.environment.metrics.clone(),
            config: components.config.clone(),
            raft_node: components.consensus.node.clone(),
            log: components.log.clone(),
            databases: components.databases.clone(),
            state: components.state.clone(),
            health: components.health.clone(),
            problems: components.problems.clone(),
            load_checks,
            pending_extensions,
            snapshot_at_start,
        }
    }

    /// Returns this node's current status without blocking.
    pub(super) fn status(&self) -> NodeStatus {
        let raft = self.raft_node.status();
        let log = self.log.status();
        let voter = self.raft_node.membership().is_voter(self.peer.id.0);
        let snapshot = *self.state.last_snapshot.borrow();
        let applied_term = raft.applied.map_or(0, |at| at.term);
        let members = raft.membership.members();
        let round_trip = |member: &ClusterMember| {
            let link = self.raft_node.links.find(member.peer.id.0)?;
            Some((member.peer.name.clone(), link.status.round_trip()?))
        };
        let named_match_index = |(id, index): (&u64, &Option<u64>)| Some((raft.membership.peer(*id)?.name, *index));
        let cluster_version = self.state.applier.cluster_version();
        NodeStatus {
            peer: self.peer.clone(),
            leader: self.raft_node.leader(),
            role: self.raft_node.role(),
            voter,
            ready: self.readiness.is_ready(),
            term: raft.term,
            last_log: log.last.or(log.purged).unwrap_or_default(),
            flushed: log.flushed.map_or(0, |at| at.index),
            committed: raft.committed.unwrap_or(0),
            applied: Position {
                term: applied_term,
                index: *self.state.applied.borrow(),
            },
            snapshot: cmp::max_by_key(snapshot, self.snapshot_at_start, |at| at.index),
            purged: log.purged.map_or(0, |at| at.index),
            round_trips: members.iter().filter_map(round_trip).collect(),
            members,
            cluster_id: raft.membership.cluster_id(),
            cluster_version,
            upgrade_waits_for: self.list_members_to_upgrade(cluster_version),
            is_changing_membership: raft.membership != raft.committed_membership,
            membership_index: raft.membership.position().map_or(0, |at| at.index),
            last_contact: if raft.is_elected {
                Some(Duration::ZERO)
            } else {
                self.raft_node.last_leader_contact().at.map(|at| at.elapsed())
            },
            database: self.databases.path(),
            log_bytes: log.disk_bytes,
            log_flushes: log.flushes,
            applying: self
                .state
                .applier
                .applying()
                .map(|(index, since)| (index, since.elapsed())),
            apply_wait_reason: self.state.apply_wait.reason(),
            blocked_entry: self.state.apply_wait.blocked_entry(),
            matched: raft.match_indexes.iter().filter_map(named_match_index).collect(),
            health: self.health.summary(self.state.clocks.now_us()),
            clock_skews_us: self.state.clocks.skews_us(),
            known_keys: self.state.applier.known_keys(),
            jobs: self.databases.jobs.list(),
            load_check: self.load_checks.running(),
            extensions: extensions::status(&self.config, &self.databases, self.pending_extensions.borrow().clone()),
            enforces_foreign_keys: self.state.applier.enforces_foreign_keys(),
        }
    }

    /// Computes [`NodeStatus::upgrade_waits_for`].
    fn list_members_to_upgrade(&self, current: ClusterVersion) -> Option<Vec<String>> {
        let target = self.config.cluster_version_max;
        (current < target).then(|| self.health.peers().list_members_below(target, self.peer.id))
    }

    /// Returns the list to which components report their problems.
    pub fn problems(&self) -> &ProblemList {
        &self.problems
    }

    /// Sets the digest of this node's users, which the voters compare. `None` excludes this node from the comparison.
    pub fn publish_users_digest(&self, digest: Option<u64>) {
        *self.health.users_digest.lock() = digest;
    }

    /// Returns the problems to display. Never waits for the writer or the disk.
    ///
    /// A missing leader is included without the delay that keeps ordinary elections out of the log, because a node
    /// without a leader must never be shown as healthy.
    pub fn list_problems(&self) -> Vec<Problem> {
        let has_leader = self.raft_node.leader_id().is_some();
        self.problems.select(|kind, is_due| match kind {
            ProblemKind::NoLeader => !has_leader,
            ProblemKind::NotJoined => is_due || !has_leader,
            _ => is_due,
        })
    }

    /// Lists long-running work in [`NodeStatus::jobs`] until the returned handle is dropped.
    pub fn begin_job(&self, kind: JobKind) -> Job {
        self.databases.jobs.begin(kind, None)
    }

    /// Returns whether this node is receiving another node's database, and the transfer makes progress.
    pub fn is_receiving_database(&self) -> bool {
        self.databases.jobs.is_receiving_database()
    }

    /// Like [`Self::is_receiving_database`], but includes a transfer that has just begun, or is in a step that reports
    /// no progress, such as an fsync.
    pub fn has_incoming_transfer(&self) -> bool {
        self.databases.jobs.has_incoming_transfer()
    }

    /// See [`NodeStatus::blocked_entry`].
    pub fn blocked_entry(&self) -> Option<BlockedEntry> {
        self.state.apply_wait.blocked_entry()
    }
}
