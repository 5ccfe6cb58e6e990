//! The health report, which is everything that a node knows about its peers apart from Raft's own messages.
//!
//! Every few seconds, each node requests a [`HealthReport`] from the other members, and publishes the responses as
//! [`PeerReports`]. The reports are not replicated, and may be out of date. A decision that affects data therefore
//! still goes through the log. For example, a follower reports that it needs change capture, and the leader proposes
//! the setting.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use protocol::Position;
use protocol::capture::CapturedTables;
use protocol::entry::ExtensionSet;
use protocol::version::ClusterVersion;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::environment::crash_guard::RequestCrash;
use crate::health::blocked::BlockedEntry;
use crate::health::condition::{Condition, CopyFailure, IntegrityState, Progress, Voters};
use crate::health::state_hash::{HashKind, StateHash};
use crate::health::verification::{CompletedPass, PassReport};
use crate::member::{ClusterMember, NodeId};

/// A node's report on its own state. The private fields encode its [condition](Self::condition).
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct HealthReport {
    /// See [`Self::hashes`].
    #[prost(message, repeated, tag = "1")]
    pub state_hashes: Vec<StateHashMessage>,
    /// True if `state_hashes` was left empty, because the requester already has the same hashes.
    #[prost(bool, tag = "70")]
    pub omits_hashes: bool,
    /// Identifies the leadership that wrote the last entry in the node's log. See [`PeerReports::filter_by_history`].
    #[prost(fixed64, optional, tag = "15")]
    pub log_leadership: Option<u64>,
    /// Why the node is in quarantine, or `None` if it is not. A quarantined node's hashes are meaningless.
    #[prost(string, optional, tag = "2")]
    quarantine: Option<String>,
    /// True if the node requests that all nodes verify their databases, e.g. because it has read corrupt pages.
    #[prost(bool, tag = "3")]
    pub wants_verification: bool,
    /// True if the node has a corrupt page, or its latest verification has found corruption.
    #[prost(bool, tag = "91")]
    is_corrupt: bool,
    /// See [`sqlite::PageChecksums::is_unconfirmed`].
    #[prost(bool, tag = "92")]
    is_unconfirmed: bool,
    /// The last entry that has blocked the node's process, or that the node has overridden, or 0. A replay of the log
    /// may be unable to get past that entry.
    #[prost(uint64, tag = "94")]
    pub unreproduced_index: u64,
    /// True if the node needs a resync, and its last attempt has failed.
    #[prost(bool, tag = "95")]
    is_resync_failing: bool,
    /// True if that attempt has failed because the leader's database does not fit on the node's disk.
    #[prost(bool, tag = "96")]
    lacks_space_for_resync: bool,
    /// True if the node is the leader, and has applied the entries of all earlier terms.
    #[prost(bool, tag = "99")]
    is_current_leader: bool,
    /// True if the node is executing a committed entry. That counts as progress, because an entry can take minutes.
    #[prost(bool, tag = "100")]
    pub is_executing_entry: bool,
    /// The last entry in the node's log, if the node is blocked.
    #[prost(message, optional, tag = "101")]
    last_log: Option<Position>,
    /// The last verification that the node has completed on its current database, even before a restart.
    #[prost(message, optional, tag = "97")]
    pub last_pass: Option<CompletedPass>,
    #[prost(message, required, tag = "13")]
    pub pass: PassReport,
    /// Index of the last entry that the node has applied.
    #[prost(uint64, tag = "7")]
    pub applied: u64,
    /// The entry that the node cannot apply, if there is one.
    #[prost(message, optional, tag = "93")]
    blocked: Option<BlockedEntry>,
    /// The longest time that the node's process has spent on one batch of entries, in milliseconds.
    #[prost(uint64, tag = "23")]
    pub apply_time_max_ms: u64,
    /// The node's applied index when it opened its current database. `apply_time_max_ms` covers only the entries after
    /// this index. The earlier entries were applied by a previous process, or were part of a received database.
    #[prost(uint64, tag = "24")]
    pub opened_at_index: u64,
    /// The node's current time, in microseconds since the Unix epoch.
    #[prost(sint64, tag = "8")]
    pub clock_us: i64,
    /// The SQLite extensions that are available on the node.
    #[prost(message, required, tag = "9")]
    pub extensions: ExtensionSet,
    /// Index of the last entry whose row changes have been delivered by change data capture (CDC), as far as the node
    /// knows.
    #[prost(uint64, tag = "11")]
    pub delivered: u64,
    /// The index through which the log archive has stored the log, as far as the node knows.
    #[prost(uint64, tag = "50")]
    pub archived: u64,
    /// See [`crate::running_upload::RunningUpload::attempt`].
    #[prost(uint64, optional, tag = "51")]
    pub upload_attempt: Option<u64>,
    /// A keyed digest of the users that the node has loaded. Clients must never see it.
    #[prost(fixed64, optional, tag = "45")]
    pub users_digest: Option<u64>,
    /// True if the node requests that the cluster enable change capture.
    #[prost(bool, tag = "12")]
    pub wants_changes: bool,
    /// The tables of that request. A node of 0.3.0 names none, and needs all.
    #[prost(message, optional, tag = "111")]
    pub wanted_tables: Option<CapturedTables>,
    /// True if the node delivers row changes to a webhook while it is the leader.
    #[prost(bool, tag = "110")]
    pub delivers_changes: bool,
    /// The memory that the node allows for applying one entry, in bytes.
    #[prost(int64, tag = "20")]
    pub entry_memory_max: i64,
    /// The requests that have recently crashed a leader, as far as the node knows.
    #[prost(message, repeated, tag = "21")]
    pub request_crashes: Vec<RequestCrash>,
    /// The version of SQLite that the node runs, e.g. `3.51.3`.
    #[prost(string, tag = "22")]
    pub sqlite_version: String,
    /// The version of Quorlite that the node runs.
    #[prost(string, tag = "30")]
    pub release: String,
    /// The number of the newest [`ClusterVersion`] that the node supports.
    #[prost(uint32, tag = "80")]
    pub cluster_version_max: u32,
    #[prost(message, required, tag = "25")]
    pub fitness: Fitness,
    /// The other voters that did not respond to the node's latest round of requests.
    #[prost(fixed64, repeated, tag = "26")]
    pub unreachable_voters: Vec<u64>,
    #[prost(message, required, tag = "40")]
    pub backup: BackupReport,
}

/// What a node reports about its automatic backups.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct BackupReport {
    /// The location of the backups. Empty if the node has no `-auto-backup` flag.
    #[prost(string, tag = "1")]
    pub destination: String,
    /// On the leader, the backup status as JSON. Otherwise empty.
    #[prost(string, tag = "2")]
    pub status: String,
    /// On the leader, the number that it has written to its backup directory, so that the other voters can check that
    /// they share the directory.
    #[prost(fixed64, optional, tag = "7")]
    pub directory_probe: Option<u64>,
}

impl HealthReport {
    /// Returns a report that contains only a node's `condition` and its recent `hashes`. `quarantine_reason` is ignored
    /// unless the node is in quarantine.
    pub(crate) fn new(condition: &Condition, hashes: Vec<StateHash>, quarantine_reason: String) -> Self {
        Self {
            state_hashes: hashes.into_iter().map(Into::into).collect(),
            quarantine: condition.is_quarantined().then_some(quarantine_reason),
            blocked: condition.blocked_entry(),
            is_corrupt: condition.is_corrupt(),
            is_unconfirmed: !condition.is_confirmed,
            applied: condition.applied,
            last_log: condition.last_log,
            is_current_leader: condition.is_current_leader,
            is_resync_failing: condition.copy_failure.is_some(),
            lacks_space_for_resync: condition.copy_failure == Some(CopyFailure::NoSpace),
            ..Self::default()
        }
    }

    /// Returns the condition of the node's database.
    pub(crate) fn condition(&self) -> Condition {
        let copy_failure = if self.lacks_space_for_resync {
            Some(CopyFailure::NoSpace)
        } else {
            self.is_resync_failing.then_some(CopyFailure::Other)
        };
        Condition {
            progress: Progress::new(self.quarantine.is_some(), self.blocked),
            integrity: IntegrityState::new(self.is_corrupt, &self.hashes()),
            is_confirmed: !self.is_unconfirmed,
            applied: self.applied,
            last_log: self.last_log,
            is_current_leader: self.is_current_leader,
            copy_failure,
        }
    }

    /// Returns the recent hashes of the node's database, except for kinds that this version does not know.
    pub(crate) fn hashes(&self) -> Vec<StateHash> {
        self.state_hashes
            .iter()
            .filter_map(|hash| hash.to_state_hash())
            .collect()
    }

    /// Returns a value that changes whenever the hashes do. If two releases computed it differently, they would only
    /// send each other all hashes.
    pub(crate) fn digest_hashes(&self) -> u64 {
        let hashes = self.state_hashes.iter();
        hashes.fold(0, |digest, hash| xxh3_64_with_seed(&hash.encode_to_vec(), digest))
    }

    /// Returns whether the node has applied exactly the entries through `index`, and is neither working on anything nor
    /// waiting for its peers.
    pub(crate) fn is_idle_at(&self, index: u64) -> bool {
        let is_waiting = !self.condition().is_applying() || self.wants_verification || self.wants_changes;
        self.applied == index && !is_waiting && self.pass.reads.is_none() && self.upload_attempt.is_none()
    }

    /// Returns whether the node's log is known to end with an entry of `log_leadership`.
    pub(crate) fn has_history(&self, log_leadership: Option<u64>) -> bool {
        self.log_leadership.is_some() && self.log_leadership == log_leadership
    }
}

/// How well a node could serve as the leader, in its own assessment. See `node::tasks::leadership`.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Fitness {
    /// The node's `-raft-leader-priority`.
    #[prost(sint64, tag = "1")]
    pub priority: i64,
    /// False if the node has any problem that makes it a bad leader, including those below, or is shutting down.
    #[prost(bool, tag = "2")]
    pub is_healthy: bool,
    /// How long the node has been healthy and in contact with a leader and a quorum, in milliseconds.
    #[prost(uint64, tag = "3")]
    pub healthy_for_ms: u64,
    #[prost(bool, tag = "4")]
    pub is_fsync_slow: bool,
    /// True if the node has the problem `disk_full`.
    #[prost(bool, tag = "5")]
    pub is_disk_full: bool,
    /// True if the node's free disk space is far enough above the watermark to take over from a leader with a full
    /// disk.
    #[prost(bool, tag = "6")]
    pub has_disk_headroom: bool,
    /// True if the node is the leader, and its replication to a quorum makes no progress.
    #[prost(bool, tag = "7")]
    pub is_replication_stalled: bool,
    /// True if a quorum of voters responds on the connections that the node opens. Otherwise the node cannot request
    /// votes, even if it replicates normally.
    #[prost(bool, tag = "8")]
    pub reaches_quorum: bool,
}

/// A hash of the database's state at one index, to be compared between nodes.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct StateHashMessage {
    #[prost(enumeration = "StateHashKind", tag = "1")]
    pub kind: i32,
    /// The log index at which the hash was computed.
    #[prost(uint64, tag = "2")]
    pub index: u64,
    #[prost(fixed64, tag = "3")]
    pub hash: u64,
}

/// The wire form of [`HashKind`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum StateHashKind {
    /// A kind that was added in a newer version. It is ignored.
    Unknown = 0,
    Content = 2,
    InternalState = 3,
    Check = 4,
    Range = 5,
    FullTextCheck = 6,
}

impl From<StateHash> for StateHashMessage {
    fn from(StateHash { kind, index, hash }: StateHash) -> Self {
        let kind = match kind {
            HashKind::Range => StateHashKind::Range,
            HashKind::Content => StateHashKind::Content,
            HashKind::InternalState => StateHashKind::InternalState,
            HashKind::IntegrityCheck => StateHashKind::Check,
            HashKind::FullTextCheck => StateHashKind::FullTextCheck,
        };
        let kind = kind.into();
        Self { kind, index, hash }
    }
}

impl StateHashMessage {
    fn to_state_hash(self) -> Option<StateHash> {
        let kind = match self.kind() {
            StateHashKind::Unknown => return None,
            StateHashKind::Range => HashKind::Range,
            StateHashKind::Content => HashKind::Content,
            StateHashKind::InternalState => HashKind::InternalState,
            StateHashKind::Check => HashKind::IntegrityCheck,
            StateHashKind::FullTextCheck => HashKind::FullTextCheck,
        };
        let Self { index, hash, .. } = self;
        Some(StateHash { kind, index, hash })
    }
}

/// The result of one round of requests for the peers' reports.
#[derive(Debug, Default)]
pub(crate) struct PeerReports {
    /// When the requests were sent, or `None` before the first round.
    pub requested_at: Option<Instant>,
    /// This node, and the members from which it requested a report.
    pub members: Vec<ClusterMember>,
    /// The reports of the peers that responded.
    pub reports: BTreeMap<NodeId, HealthReport>,
    /// How far each peer's clock is ahead of this node's clock, in microseconds. Omits peers that responded too slowly.
    pub clock_offsets_us: BTreeMap<NodeId, i64>,
    /// When each report was requested. Between an idle read replica and a voter, that may have been in an earlier round.
    pub report_times: BTreeMap<NodeId, Instant>,
    /// The read replicas that have been unreachable for longer than a restart takes. Nothing waits for them.
    pub offline_replicas: BTreeSet<NodeId>,
}

impl PeerReports {
    /// Returns the report of `peer`, or `None` if the peer did not respond.
    pub(crate) fn get(&self, peer: NodeId) -> Option<&HealthReport> {
        self.reports.get(&peer)
    }

    /// Returns the reports of the peers that are known to have the same history as a node with the given
    /// [`HealthReport::log_leadership`].
    ///
    /// After a start from an old copy of a data directory, two nodes can have different entries at the same index. Their
    /// hashes then differ although both databases are intact, and either may have the last copy of a write.
    pub(crate) fn filter_by_history(&self, log_leadership: Option<u64>) -> BTreeMap<NodeId, &HealthReport> {
        let reports = self.reports.iter().map(|(id, report)| (*id, report));
        reports
            .filter(|(_, report)| report.has_history(log_leadership))
            .collect()
    }

    /// Returns the fitness of `peer`, or `None` if the peer did not respond.
    pub(crate) fn fitness(&self, peer: NodeId) -> Option<Fitness> {
        self.get(peer).map(|report| report.fitness)
    }

    /// Returns the condition of `peer`, or `None` if the peer did not respond.
    pub(crate) fn condition(&self, peer: NodeId) -> Option<Condition> {
        self.get(peer).map(HealthReport::condition)
    }

    /// Returns the conditions of `voters`. `own` belongs to `me`, which is this node.
    pub(crate) fn list_conditions(&self, voters: impl Iterator<Item = NodeId>, me: NodeId, own: Condition) -> Voters {
        let find_condition = |id| if id == me { Some(own) } else { self.condition(id) };
        voters.map(|id| (id, find_condition(id))).collect()
    }

    /// Returns the members other than the [offline replicas](Self::offline_replicas).
    pub(crate) fn required_members(&self) -> impl Iterator<Item = &ClusterMember> {
        self.members
            .iter()
            .filter(|member| !self.offline_replicas.contains(&member.peer.id))
    }

    /// Returns the names of the [required members](Self::required_members) that are unreachable or do not support
    /// `version`, other than `me`, which is this node.
    pub(crate) fn list_members_below(&self, version: ClusterVersion, me: NodeId) -> Vec<String> {
        let supports_version = |report: &HealthReport| report.cluster_version_max >= version.number();
        self.required_members()
            .filter(|member| member.peer.id != me && !self.get(member.peer.id).is_some_and(supports_version))
            .map(|member| member.peer.name.clone())
            .collect()
    }

    /// Returns the members that count toward the quorum.
    pub(crate) fn voters(&self) -> impl Iterator<Item = NodeId> {
        let voters = self.members.iter().filter(|member| member.is_active_voter());
        voters.map(|member| member.peer.id)
    }

    /// Returns the members that become voters once they have caught up.
    pub(crate) fn joining_voters(&self) -> impl Iterator<Item = NodeId> {
        let joining = self.members.iter().filter(|member| member.voter && member.catching_up);
        joining.map(|member| member.peer.id)
    }

    /// Returns the voters that did not respond to `me`, which is this node.
    pub(crate) fn list_unreachable_voters(&self, me: NodeId) -> Vec<u64> {
        let silent = self.voters().filter(|id| *id != me && self.get(*id).is_none());
        silent.map(|id| id.0).collect()
    }

    /// Returns whether `peer` reported that it can connect to a quorum, but not to the voter `target`.
    pub(crate) fn is_cut_off_from(&self, peer: NodeId, target: NodeId) -> bool {
        self.get(peer)
            .is_some_and(|report| report.fitness.reaches_quorum && report.unreachable_voters.contains(&target.0))
    }

    /// Returns the name of `node`, or its identity if it is not a member.
    pub(crate) fn format_name(&self, node: NodeId) -> String {
        let member = self.members.iter().find(|member| member.peer.id == node);
        member.map_or_else(|| node.to_string(), |member| member.peer.name.clone())
    }

    /// Lists the names of `nodes` for a message, e.g. `a, c`.
    pub(crate) fn format_names(&self, nodes: &BTreeSet<NodeId>) -> String {
        let mut names: Vec<_> = nodes.iter().map(|node| self.format_name(*node)).collect();
        names.sort();
        names.join(", ")
    }
}
