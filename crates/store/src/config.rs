//! Node configuration, and the cluster settings that a node's flags request.

use std::path::PathBuf;
use std::time::Duration;

use protocol::capture::CapturedTables;
use protocol::entry::ClusterSettings;
use protocol::time_zone::TimeZone;
use protocol::version::ClusterVersion;
use sqlite::Extensions;

use crate::member::RecoveryMember;

/// The subdirectory of the data directory that contains the log.
pub(crate) const LOG_DIR: &str = "log";

/// The subdirectory of the data directory that contains the shared libraries of SQLite extensions.
pub const EXTENSIONS_DIR: &str = "extensions";

/// The configuration of a node. [`Config::new`] provides the defaults.
#[derive(Clone, Debug)]
pub struct Config {
    /// The data directory. It is created if it does not exist.
    pub dir: PathBuf,
    /// The user-assigned node ID (`-node-id`).
    pub name: String,
    /// The advertised inter-node address.
    pub address: String,
    /// Whether this node joins as a voter or as a read replica. Once it is a member, the membership decides its role.
    pub voter: bool,
    /// Interval at which the leader sends heartbeats.
    pub heartbeat_interval: Duration,
    /// Base duration of the election timeout. A follower starts an election after 1.5 to 2 times this duration without
    /// contact with the leader, plus the measured round-trip time. The other timeouts between nodes scale with it.
    pub election_timeout: Duration,
    /// A healthy voter takes over leadership from a voter with a lower priority (`-raft-leader-priority`).
    pub leader_priority: i64,
    /// Whether to enforce foreign keys (`-fk`).
    pub foreign_keys: bool,
    /// The SQLite extensions that are available on this node.
    pub extensions: Vec<sqlite::LocalExtension>,
    /// Resource limits for statements. They must be the same on every node.
    pub limits: sqlite::SqlLimits,
    /// Maximum execution time of a write that does not set its own timeout. Zero means unlimited.
    pub write_timeout: Duration,
    /// Upper bound for the execution time of every write, including schema changes. Zero means unlimited.
    pub write_timeout_max: Duration,
    /// Retention time for idempotency keys, applied to writes that this node proposes. Zero means one day.
    pub key_age_max: Duration,
    /// Maximum total size of the idempotency keys and their replies in the database. Zero means 256 MiB.
    pub key_bytes_max: u64,
    /// Maximum number of concurrent read-only connections. Zero means unlimited.
    pub readers_max: usize,
    /// Limits on interactive transactions.
    pub transactions: TransactionLimits,
    /// Number of log entries between snapshots.
    pub snapshot_entries: u64,
    /// Upper limit on the log bytes that a voter retains for a member that is behind or offline. It retains no more than
    /// the size of the database. With zero, only `snapshot_entries` determines the number of trailing entries.
    pub catch_up_bytes_max: u64,
    /// A sole voter restarts its WAL early if more log bytes than this cannot be purged until that restart.
    pub wal_held_log_bytes_max: u64,
    /// Approximate number of log bytes to retain after a snapshot, in case the log archive falls behind.
    pub retained_log_bytes: u64,
    /// WAL size in bytes that triggers a checkpoint. The default is 4 MiB. Zero selects the applier's built-in
    /// threshold, which is 8 MiB with 4 KiB pages.
    pub snapshot_wal_bytes: u64,
    /// Maximum time that a proposal may wait to be appended to the log.
    pub apply_timeout: Duration,
    /// Lower bound on the timeout for applying one committed entry. If an entry runs longer than this, and far longer
    /// than on the other voters, this node enters quarantine and resyncs.
    pub slow_apply_time_min: Duration,
    /// Minimum free disk space, in bytes. With less free space, writes that grow the database are rejected.
    pub disk_watermark: u64,
    /// Upper limit on the disk space that transfers, backups and reads may use, in bytes. Zero means that they are
    /// limited only by the free space.
    pub disk_budget: u64,
    /// Maximum age of a read transaction. Older reads are canceled, so that they cannot prevent WAL checkpoints
    /// indefinitely (invariant D10).
    pub read_age_max: Duration,
    /// Interval at which nodes fetch each other's health reports, e.g. to detect divergence.
    pub compare_interval: Duration,
    /// Interval at which the leader makes every node hash its whole database and run SQLite's integrity check. Zero
    /// means only on request.
    pub verify_interval: Duration,
    /// The size of one range of a verification, in bytes. The leader proposes at most one range per `compare_interval`.
    pub verify_range_bytes: u64,
    /// Interval at which the leader makes all nodes run VACUUM. Zero means never.
    pub vacuum_interval: Duration,
    /// Interval at which the leader refreshes outdated planner statistics. Zero means never.
    pub optimize_interval: Duration,
    /// The tables that this node's webhook needs. A cluster that this node bootstraps captures them from the start.
    pub captured_tables: Option<CapturedTables>,
    /// Retention time for captured changes.
    pub changes_age_max: Duration,
    /// Maximum disk space for captured changes. Zero means unlimited.
    pub changes_bytes_max: u64,
    /// Whether `changes_bytes_max` also deletes changes that CDC has not delivered. If not, the node reports a problem.
    pub discards_undelivered_changes: bool,
    /// Whether this node runs CDC, and therefore retains changes until they have been delivered.
    pub delivers_changes: bool,
    /// Whether to compress the databases that this node sends to other nodes.
    pub compresses_databases: bool,
    /// Whether to shut down Raft on this node if it is removed from the cluster while it is the leader.
    pub stops_when_removed: bool,
    /// Whether a node that is the only voter in its log waits for
    /// [`Membership::allow_leading_alone`](crate::node::membership::Membership::allow_leading_alone) before it elects
    /// itself. The log may be a copy from before the other voters joined.
    pub waits_to_lead_alone: bool,
    /// Timeouts for automatically removing unreachable members.
    pub reap_timeouts: ReapTimeouts,
    /// The new membership with which to recover a cluster that has permanently lost its quorum.
    pub recovery: Option<Vec<RecoveryMember>>,
    /// Options for the Raft log.
    pub log: raft_log::LogOptions,
    /// The SQLite version that this node reports to its peers. Tests override it to simulate an upgrade.
    pub sqlite_version: String,
    /// The newest cluster version that this node reports to support. Tests raise it to simulate the next release.
    pub cluster_version_max: ClusterVersion,
    /// This node's own time zone, which it proposes if the cluster has none.
    pub time_zone: TimeZone,
}

impl Config {
    /// Returns the default configuration for a voter.
    ///
    /// The leader sends a heartbeat every 100 ms. A follower starts an election after 750 to 1,000 ms without contact,
    /// so on a LAN a failed leader is usually replaced within a second. See docs/operations/multi-region.md.
    pub fn new(dir: PathBuf, name: String, address: String) -> Self {
        Self {
            dir,
            name,
            address,
            voter: true,
            heartbeat_interval: Duration::from_millis(100),
            election_timeout: Duration::from_millis(500),
            leader_priority: 0,
            foreign_keys: false,
            extensions: Vec::new(),
            limits: sqlite::SqlLimits::default(),
            write_timeout: Duration::from_secs(60),
            write_timeout_max: Duration::ZERO,
            key_age_max: Duration::ZERO,
            key_bytes_max: 0,
            readers_max: 256,
            transactions: TransactionLimits::default(),
            snapshot_entries: 8192,
            catch_up_bytes_max: 256 * 1024 * 1024,
            wal_held_log_bytes_max: 64 * 1024 * 1024,
            retained_log_bytes: 0,
            snapshot_wal_bytes: 4 * 1024 * 1024,
            apply_timeout: Duration::from_secs(10),
            slow_apply_time_min: Duration::from_secs(5 * 60),
            disk_watermark: 64 * 1024 * 1024,
            disk_budget: 0,
            read_age_max: Duration::from_secs(60),
            compare_interval: Duration::from_secs(2),
            verify_interval: Duration::from_secs(24 * 3600),
            verify_range_bytes: 64 * 1024 * 1024,
            vacuum_interval: Duration::ZERO,
            optimize_interval: Duration::ZERO,
            captured_tables: None,
            changes_age_max: Duration::from_secs(24 * 3600),
            changes_bytes_max: 1 << 30,
            discards_undelivered_changes: false,
            delivers_changes: false,
            compresses_databases: false,
            stops_when_removed: false,
            waits_to_lead_alone: false,
            reap_timeouts: ReapTimeouts::default(),
            recovery: None,
            log: raft_log::LogOptions::default(),
            sqlite_version: sqlite::version().to_owned(),
            cluster_version_max: ClusterVersion::NEWEST,
            time_zone: TimeZone::utc(),
        }
    }

    /// Returns how long work that involves other nodes or the disk may make no progress before it is abandoned. See
    /// [`net::progress_timeout`].
    pub fn progress_timeout(&self) -> Duration {
        net::progress_timeout(self.election_timeout)
    }
}

/// Limits on interactive transactions, which span several requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionLimits {
    /// Maximum number of concurrent transactions on this node. Each one keeps a snapshot of the database open.
    pub open_max: usize,
    /// Whether interactive transactions take the write lock, which lets only one transaction write at a time. Disabling
    /// the lock makes conflicts at COMMIT more frequent, but does not affect correctness.
    pub uses_write_lock: bool,
    /// How long the holder of the write lock may be idle while another writer is waiting for the lock.
    pub write_lock_idle_max: Duration,
    /// How long a transaction may hold the write lock while another writer is waiting for it.
    pub write_lock_hold_max: Duration,
}

impl Default for TransactionLimits {
    fn default() -> Self {
        Self {
            open_max: 256,
            uses_write_lock: true,
            write_lock_idle_max: Duration::from_secs(5),
            write_lock_hold_max: Duration::from_secs(30),
        }
    }
}

/// How long a member may be unreachable before the leader removes (reaps) it. Zero means never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReapTimeouts {
    /// Timeout for a voter, or for a node that is still catching up before it becomes a voter.
    pub voter: Duration,
    /// Timeout for a read replica.
    pub replica: Duration,
}

/// The cluster settings that this node's flags request.
///
/// A cluster's first command initializes its settings from the flags of the leader at that time. From then on the
/// settings are replicated state. A node with different flags uses the cluster settings.
#[derive(Clone, Debug)]
pub(crate) struct FlagSettings {
    settings: ClusterSettings,
}

impl FlagSettings {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            settings: ClusterSettings {
                foreign_keys: config.foreign_keys,
                extensions: Extensions::new(config.extensions.clone()).available(),
                auto_backups_off: false,
                captures_changes: config.captured_tables.is_some(),
                captured_tables: config.captured_tables.clone(),
                lineage: None,
                last_load_index: 0,
                pauses_writes: false,
                time_zone: Some(config.time_zone.clone()),
            },
        }
    }

    /// Returns the settings that this node proposes if its cluster has no settings yet.
    pub(crate) fn settings(&self) -> &ClusterSettings {
        &self.settings
    }
}
