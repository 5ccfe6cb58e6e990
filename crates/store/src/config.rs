//! Defines the configuration of a node, and compares its flags with the settings of its cluster.

use std::path::PathBuf;
use std::time::Duration;

use command::entry::Settings;
use sqlite::Extensions;
use tracing::warn;

use crate::member::NamedMember;

/// The folder below the data directory that holds the shared libraries.
pub const EXTENSIONS_FOLDER: &str = "extensions";

/// The configuration of a node. [`Config::new`] sets all defaults.
#[derive(Clone, Debug)]
pub struct Config {
    /// The data directory; created if absent.
    pub dir: PathBuf,
    /// The user's node id.
    pub name: String,
    /// The advertised inter-node address.
    pub address: String,
    /// True for a node that votes once it has caught up; false for a read replica.
    pub voter: bool,
    /// Interval at which the leader sends heartbeats.
    pub heartbeat_interval: Duration,
    /// Silence of the leader after which a follower prepares for an election. The election starts after 1.5 to 2 times
    /// this, drawn at random.
    pub election_timeout: Duration,
    /// Enforces foreign keys (`-fk`).
    pub foreign_keys: bool,
    /// SQLite extensions that this node offers.
    pub extensions: Vec<sqlite::Extension>,
    /// Limits that no statement may exceed; the same on every node.
    pub limits: sqlite::Limits,
    /// Maximum `db_timeout` of a write that this node proposes; a longer one is cut to this.
    pub write_timeout_max: Duration,
    /// Time for which idempotency keys are remembered after a write that this node proposed; 0 = a day.
    pub key_age_max: Duration,
    /// Bytes that idempotency keys and their replies may take in the database; 0 = 256 MiB.
    pub key_bytes_max: u64,
    /// Maximum number of concurrent read-only connections; 0 = unlimited.
    pub readers_max: usize,
    /// Limits on transactions over several requests.
    pub transactions: TransactionLimits,
    /// Number of entries after a snapshot that trigger the next one.
    pub snapshot_entries: u64,
    /// Approximate number of log bytes that stay on the disk after a snapshot, for an archive that is behind; 0 = only
    /// as many as spare slow followers a transfer of the whole database.
    pub log_bytes_kept: u64,
    /// WAL bytes that trigger a checkpoint; 0 = twice the default.
    pub snapshot_wal_bytes: u64,
    /// Maximum time that a proposal may wait until it is appended to the log.
    pub apply_timeout: Duration,
    /// Number of free bytes on the disk below which writes are refused.
    pub disk_watermark: u64,
    /// Maximum age of a read transaction; an older one is cut (D10).
    pub read_age_max: Duration,
    /// Number of entries between two effect hashes that are kept for comparison.
    pub mark_entries: u64,
    /// Interval at which nodes ask each other for their state hashes.
    pub compare_interval: Duration,
    /// Interval at which the leader has all nodes verify their content; zero = only on request.
    pub verify_interval: Duration,
    /// Interval at which the leader has all nodes run VACUUM; zero = never.
    pub vacuum_interval: Duration,
    /// Interval at which the leader has all nodes run ANALYZE; zero = never.
    pub analyze_interval: Duration,
    /// Captures row changes, in a cluster that this node forms.
    pub captures_changes: bool,
    /// Time for which captured changes are kept.
    pub changes_age_max: Duration,
    /// Bytes that captured changes may take on the disk; 0 = unlimited.
    pub changes_bytes_max: u64,
    /// Compresses the databases that this node sends to others.
    pub compresses_databases: bool,
    /// Stops consensus on this node if it is removed while it leads.
    pub stops_when_removed: bool,
    /// Limits after which members that do not answer are removed.
    pub reaping: SilenceLimits,
    /// The members with which a cluster goes on that has lost its majority for good.
    pub recovery: Option<Vec<NamedMember>>,
    /// The options of the log.
    pub log: log::Options,
}

impl Config {
    /// Returns the defaults, for a voter.
    ///
    /// Timings: a heartbeat every 100 ms; an election after a silence of 400 ms and a random wait of 200 to 400 ms, so
    /// that a dead leader is replaced within a second. Chosen by measurement, see docs/operations/troubleshooting.md.
    pub fn new(dir: PathBuf, name: String, address: String) -> Self {
        Self {
            dir,
            name,
            address,
            voter: true,
            heartbeat_interval: Duration::from_millis(100),
            election_timeout: Duration::from_millis(400),
            foreign_keys: false,
            extensions: Vec::new(),
            limits: sqlite::Limits::default(),
            write_timeout_max: Duration::from_secs(60),
            key_age_max: Duration::ZERO,
            key_bytes_max: 0,
            readers_max: 256,
            transactions: TransactionLimits::default(),
            snapshot_entries: 8192,
            log_bytes_kept: 0,
            snapshot_wal_bytes: 4 * 1024 * 1024,
            apply_timeout: Duration::from_secs(10),
            disk_watermark: 64 * 1024 * 1024,
            read_age_max: Duration::from_secs(60),
            mark_entries: 256,
            compare_interval: Duration::from_secs(2),
            verify_interval: Duration::from_secs(24 * 3600),
            vacuum_interval: Duration::ZERO,
            analyze_interval: Duration::ZERO,
            captures_changes: false,
            changes_age_max: Duration::from_secs(24 * 3600),
            changes_bytes_max: 0,
            compresses_databases: false,
            stops_when_removed: false,
            reaping: SilenceLimits::default(),
            recovery: None,
            log: log::Options::default(),
        }
    }
}

/// Limits on transactions over several requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionLimits {
    /// Maximum number of transactions with a snapshot of this node's database.
    pub open_max: usize,
    /// Whether transactions take turns to write. Without turns they end in a conflict more often, and nothing else changes.
    pub has_turns: bool,
    /// Time after which a turn ends in which no request came, if another transaction waits.
    pub turn_idle_max: Duration,
    /// Time after which any turn ends, if another transaction waits.
    pub turn_max: Duration,
    /// Maximum time that other writes wait for the end of a turn.
    pub write_wait_max: Duration,
}

impl Default for TransactionLimits {
    fn default() -> Self {
        Self {
            open_max: 256,
            has_turns: true,
            turn_idle_max: Duration::from_secs(5),
            turn_max: Duration::from_secs(30),
            write_wait_max: Duration::from_secs(1),
        }
    }
}

/// Durations of silence after which members are removed; zero = never.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SilenceLimits {
    /// Limit for a member that votes, or is to vote.
    pub voter: Duration,
    /// Limit for a read replica.
    pub replica: Duration,
}

/// The settings that follow from this node's flags.
///
/// The first command of a cluster fixes its settings, from the flags of the node that leads then. From then on they are
/// state of the cluster: a node with other flags follows them, and logs which of its flags have no effect.
#[derive(Clone, Debug)]
pub(crate) struct Flags {
    own: Settings,
}

impl Flags {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            own: Settings {
                foreign_keys: config.foreign_keys,
                extensions: Extensions::new(config.extensions.clone()).offered(),
                sqlite: sqlite::version().to_owned(),
                auto_backups_off: false,
                captures_changes: config.captures_changes,
            },
        }
    }

    /// Returns the settings that this node proposes if its cluster has none yet.
    pub(crate) fn own(&self) -> &Settings {
        &self.own
    }

    /// Logs which flags have no effect, since the cluster has `fixed` other settings. [`crate::node::extensions`] does
    /// the same for extensions.
    pub(crate) fn compare(&self, fixed: &Settings) {
        if fixed.foreign_keys != self.own.foreign_keys {
            let (cluster, word) = (fixed.foreign_keys, if self.own.foreign_keys { "on" } else { "off" });
            warn!(
                cluster,
                flag = self.own.foreign_keys,
                "-fk has no effect on a cluster that exists: this node follows the cluster's setting; to change that, run \
                 quorlite settings set foreign_keys={word}"
            );
        }
    }
}
