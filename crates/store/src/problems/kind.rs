//! The table of all kinds of problems.
//!
//! To add a kind, add a row here and in docs/operations/troubleshooting.md, and a scenario that causes the problem
//! to the tests (see `crates/store/tests/store/problems.rs`). The names that docs/reference/stability.md lists are
//! stable, because our tools match them.
//!
//! Each kind has one action, and one section of the documentation. Advice for a special case belongs in that section,
//! or in the description of the finding, which can name the command and the node.

use std::time::Duration;

/// How urgent a problem is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The cluster works, but is degraded or will fail unless an operator acts.
    Warning,
    /// The cluster or a node cannot serve requests, or data is at risk.
    Critical,
}

impl Severity {
    /// Returns the identifier that is used in JSON and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

/// Defines [`ProblemKind`] from rows of the form
/// `Variant(name, severity, delay in seconds) { summary, action, section, }`.
macro_rules! problem_kinds {
    ($(
        $variant:ident($name:literal, $severity:ident, $delay_s:literal) {
            $summary:literal, $action:literal, $section:literal,
        }
    )*) => {
        /// A kind of problem.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ProblemKind {
            $(#[doc = $summary] $variant,)*
        }

        impl ProblemKind {
            /// All kinds, in the order in which problems are displayed: critical kinds first, and causes before their
            /// symptoms.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Returns the identifier, e.g. `slow_fsync`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// Returns how urgent a problem of this kind is.
            pub fn severity(self) -> Severity {
                match self {
                    $(Self::$variant => Severity::$severity,)*
                }
            }

            /// Returns how long a finding must last before it is listed. Together with the interval of the check, the
            /// delay must stay below 30 seconds.
            pub fn delay(self) -> Duration {
                match self {
                    $(Self::$variant => Duration::from_secs($delay_s),)*
                }
            }

            /// Returns a headline for the problem.
            pub fn summary(self) -> &'static str {
                match self {
                    $(Self::$variant => $summary,)*
                }
            }

            /// Returns the one action that an operator should take, and the section of the documentation for the rest.
            pub fn remedy(self) -> &'static str {
                match self {
                    $(Self::$variant => concat!($action, "; see ", $section),)*
                }
            }
        }
    };
}

problem_kinds! {
    VoterDataLost("voter_data_lost", Critical, 0) {
        "most voters have lost their data",
        "recover the cluster from a node that still has its data",
        "docs/operations/disaster-recovery.md#recover-from-quorum-loss",
    }
    DataDirectoryOutdated("data_directory_outdated", Critical, 2) {
        "node has started from an old copy of its data directory",
        "start the other voters",
        "docs/operations/rare-failures.md#start-from-volume-snapshots",
    }
    DataDirectoryReplaced("data_directory_replaced", Critical, 0) {
        "data directory was replaced while the node was running",
        "keep the original directory, and look in it for missing writes",
        "docs/operations/troubleshooting.md#data_directory_replaced",
    }
    CalledByOtherCluster("called_by_other_cluster", Critical, 0) {
        "another cluster has a member at this node's address",
        "mount the node's data disk, or remove the node from the other cluster",
        "docs/operations/troubleshooting.md#called_by_other_cluster",
    }
    CertificateExpired("certificate_expired", Critical, 0) {
        "TLS certificate has expired",
        "replace the certificate; no restart is needed",
        "docs/operations/tls.md#certificate-rotation",
    }
    NodeCaMissing("node_ca_missing", Critical, 0) {
        "Raft port trusts every public CA",
        "restart the node with -node-ca-cert",
        "docs/operations/tls.md#tls-between-nodes",
    }
    NoLeader("no_leader", Critical, 10) {
        "no leader, so writes are unavailable",
        "start the unreachable voters",
        "docs/operations/troubleshooting.md#no-leader",
    }
    NotJoined("not_joined", Critical, 15) {
        "node has not joined a cluster",
        "check that the join addresses are reachable in both directions",
        "docs/operations/clustering.md#a-node-is-waiting-for-a-cluster",
    }
    NodeRemoved("node_removed", Critical, 0) {
        "node is no longer a member",
        "stop the node",
        "docs/operations/clustering.md#remove-a-node",
    }
    WritesPaused("writes_paused", Critical, 29) {
        "writes are paused",
        "when your upgrade or undo is finished, run `quorlite settings set writes=on`",
        "docs/operations/upgrades.md#pause-writes",
    }
    ApplyPaused("apply_paused", Critical, 0) {
        "node has stopped applying the log",
        "give the node what the detail says that it lacks",
        "docs/operations/troubleshooting.md#out-of-disk-space-or-memory-during-a-write",
    }
    DiskFull("disk_full", Critical, 0) {
        "disk is nearly full",
        "free some disk space or enlarge the volume",
        "docs/operations/disaster-recovery.md#recover-from-a-full-disk",
    }
    DiskUnresponsive("disk_unresponsive", Critical, 10) {
        "data directory is unavailable",
        "keep the node running, and check the volume of its data directory",
        "docs/operations/troubleshooting.md#disk_unresponsive",
    }
    ResyncNeedsSpace("resync_needs_space", Critical, 0) {
        "disk is too small for a resync",
        "enlarge the volume",
        "docs/operations/rare-failures.md#a-copy-does-not-fit-on-the-disk",
    }
    ResultDiffers("result_differs", Critical, 0) {
        "node cannot reproduce the result of a write",
        "wait for the automatic repair, unless the detail names a step",
        "docs/operations/rare-failures.md#a-write-has-different-results",
    }
    OnlyCopy("only_copy", Critical, 0) {
        "only one voter has the result of a write",
        "keep this node running",
        "docs/operations/rare-failures.md#a-write-has-different-results",
    }
    CommitNotReproduced("commit_not_reproduced", Critical, 0) {
        "acknowledged writes were replaced by other results",
        "compare these writes with your application's records",
        "docs/operations/rare-failures.md#give-up-a-result",
    }
    ReplicaDiverged("replica_diverged", Critical, 0) {
        "replicas have diverged",
        "find the node with the correct data before you resync any voter",
        "docs/operations/rare-failures.md#replica-divergence",
    }
    Quarantined("quarantined", Critical, 0) {
        "node is quarantined",
        "wait while the node copies the leader's database",
        "docs/operations/rare-failures.md#replica-divergence",
    }
    DatabaseCorrupt("database_corrupt", Critical, 0) {
        "database is corrupt",
        "keep the node running, and follow the runbook",
        "docs/operations/disaster-recovery.md#recover-from-data-corruption",
    }
    BackupFailing("backup_failing", Critical, 20) {
        "automatic backups are failing",
        "run `quorlited backup check FILE DATA_DIR` on this node's machine",
        "docs/operations/backup-and-restore.md#automatic-backups",
    }
    BackupOverdue("backup_overdue", Critical, 0) {
        "automatic backup is overdue",
        "read last_error in `quorlite status auto_backups`",
        "docs/operations/backup-and-restore.md#automatic-backups",
    }
    ArchiveFailing("archive_failing", Critical, 20) {
        "log archiving is failing",
        "run `quorlited backup check FILE DATA_DIR` on this node's machine",
        "docs/reference/backups.md#the-log-archive",
    }
    ArchiveWaiting("archive_waiting", Critical, 10) {
        "log archiving is waiting for a backup",
        "read last_error in `quorlite status auto_backups`",
        "docs/reference/backups.md#the-log-archive",
    }
    BackupConflict("backup_conflict", Critical, 0) {
        "backup location contains another database",
        "find the database that you want with `quorlite backup list`",
        "docs/operations/backup-and-restore.md#histories",
    }
    BackupUnrestorable("backup_unrestorable", Critical, 0) {
        "backups cannot be restored",
        "run `quorlite backup verify` for the cause",
        "docs/reference/backups.md#rejected-restores",
    }
    BackupDestinationsDiffer("backup_destinations_differ", Critical, 20) {
        "voters have different backup destinations",
        "start every voter with the same -auto-backup file",
        "docs/reference/backups.md#storage-providers",
    }
    RestoreStalled("restore_stalled", Critical, 20) {
        "automatic restore makes no progress",
        "fix the error in the detail",
        "docs/reference/backups.md#automatic-restore",
    }
    NodeUnreachable("node_unreachable", Warning, 10) {
        "node is unreachable",
        "start the node, or replace it if it is lost",
        "docs/operations/disaster-recovery.md#replace-a-node",
    }
    NotReady("not_ready", Warning, 20) {
        "node is not ready",
        "run `quorlite node wait ID` for the reason",
        "docs/operations/troubleshooting.md#node-is-not-ready",
    }
    ReplicationStalled("replication_stalled", Warning, 10) {
        "replication makes no progress",
        "check the network between the node and the leader",
        "docs/operations/troubleshooting.md#replication_stalled",
    }
    ReplicationLag("replication_lag", Warning, 25) {
        "node lags behind the leader",
        "compare the node's disk, CPU and network with the leader's",
        "docs/operations/troubleshooting.md#replication-lag",
    }
    FrequentElections("frequent_elections", Warning, 0) {
        "leader fails frequently",
        "look for nodes that restart or stall",
        "docs/operations/troubleshooting.md#frequent-leader-elections",
    }
    SlowFsync("slow_fsync", Warning, 0) {
        "fsync is slow",
        "check the node's disk",
        "docs/operations/troubleshooting.md#slow-writes",
    }
    WalPinned("wal_pinned", Warning, 10) {
        "a reader is pinning the WAL",
        "end the reader that the detail names",
        "docs/operations/clustering.md#disk-budget",
    }
    DiskLow("disk_low", Warning, 0) {
        "disk space is running low",
        "free some disk space or enlarge the volume",
        "docs/operations/capacity-planning.md#disk-space",
    }
    DiskBudgetExceeded("disk_budget_exceeded", Warning, 0) {
        "disk budget is too small for a transfer or backup",
        "free some disk space, or raise -disk-budget if it is set",
        "docs/operations/clustering.md#disk-budget",
    }
    BackupDeletionFailing("backup_deletion_failing", Warning, 0) {
        "expired backups cannot be deleted",
        "allow the backup credentials to delete objects",
        "docs/reference/backups.md#retention",
    }
    BackupSettingIgnored("backup_setting_ignored", Warning, 0) {
        "backup configuration has a field without effect",
        "correct or remove the field in the -auto-backup file, and restart the node",
        "docs/reference/backups.md#configuration",
    }
    UnarchivedLogDiscarded("unarchived_log_discarded", Warning, 0) {
        "log entries were discarded before they were archived",
        "give the node more disk space or memory",
        "docs/operations/capacity-planning.md#the-raft-log",
    }
    ReadStuck("read_stuck", Warning, 0) {
        "a canceled read is still running",
        "find the statement with `quorlite -e .queries`",
        "docs/operations/troubleshooting.md#read_stuck",
    }
    LongWrite("long_write", Warning, 10) {
        "a long write is blocking all other writes",
        "find the write with `quorlite -e .queries`, and cancel it if it cannot wait",
        "docs/operations/troubleshooting.md#writes-hang",
    }
    WriteLockHeld("write_lock_held", Warning, 10) {
        "a transaction is blocking other writes",
        "end the transaction",
        "docs/guides/transactions.md#write-lock-timeouts",
    }
    WriteLockSaturated("write_lock_saturated", Warning, 18) {
        "the write lock is limiting throughput",
        "shorten your transactions",
        "docs/guides/transactions.md#concurrent-transactions",
    }
    QueuedWritesStalled("queued_writes_stalled", Warning, 20) {
        "queued writes are not being applied",
        "keep this node running while you resolve the other problems",
        "docs/operations/troubleshooting.md#lost-queued-writes",
    }
    QueuedWritesDropped("queued_writes_dropped", Warning, 0) {
        "queued writes were dropped",
        "send the data again",
        "docs/operations/troubleshooting.md#lost-queued-writes",
    }
    ReplicaRepaired("replica_repaired", Warning, 0) {
        "node has replaced a corrupt or diverged database",
        "check this machine's disk and memory",
        "docs/operations/rare-failures.md#replica-divergence",
    }
    VerificationOverdue("verification_overdue", Warning, 25) {
        "verification is overdue",
        "run `quorlite verify`",
        "docs/operations/troubleshooting.md#verification-is-overdue",
    }
    PagesUnchecked("pages_unchecked", Warning, 0) {
        "database pages are not verified",
        "restart the node with more free disk space",
        "docs/operations/troubleshooting.md#pages_unchecked",
    }
    CdcDeliveryFailing("cdc_delivery_failing", Warning, 15) {
        "CDC delivery is failing",
        "repair the CDC endpoint",
        "docs/guides/change-data-capture.md#delivery-guarantees",
    }
    CdcChangesDropped("cdc_changes_dropped", Warning, 0) {
        "CDC changes were dropped",
        "reload the consumer's data",
        "docs/guides/change-data-capture.md#webhook-configuration",
    }
    ChangesLost("changes_lost", Warning, 0) {
        "row changes were lost",
        "reload the data of each consumer that receives a gap",
        "docs/guides/change-data-capture.md#delivery-guarantees",
    }
    CdcBacklog("cdc_backlog", Warning, 0) {
        "undelivered CDC changes exceed the size limit",
        "repair the CDC endpoint",
        "docs/guides/change-data-capture.md#retention",
    }
    DiscoveryFailing("discovery_failing", Warning, 15) {
        "node discovery is failing",
        "check that the server in -disco-config is reachable",
        "docs/operations/discovery.md#discovery",
    }
    NameResolutionFailing("name_resolution_failing", Warning, 10) {
        "a host name cannot be resolved",
        "check the name in DNS",
        "docs/operations/clustering.md#ports-and-addresses",
    }
    ClockSkew("clock_skew", Warning, 0) {
        "clock is skewed",
        "run NTP on all machines",
        "docs/operations/troubleshooting.md#clock_skew",
    }
    VersionMismatch("version_mismatch", Warning, 0) {
        "nodes run different versions",
        "finish the upgrade",
        "docs/operations/upgrades.md#rolling-upgrade",
    }
    ForeignKeysFlagIgnored("foreign_keys_flag_ignored", Warning, 0) {
        "-fk differs from the cluster setting",
        "change the setting or the flag",
        "docs/operations/troubleshooting.md#foreign_keys_flag_ignored",
    }
    RoleFlagIgnored("role_flag_ignored", Warning, 10) {
        "-raft-non-voter differs from the node's role",
        "change the role or the flag",
        "docs/operations/troubleshooting.md#role_flag_ignored",
    }
    UsersFileInvalid("users_file_invalid", Warning, 0) {
        "users file is invalid",
        "correct the error that `quorlite status -H HOST http.auth_error` shows",
        "docs/operations/access-control.md#update-the-users-file",
    }
    UsersDiffer("users_differ", Warning, 20) {
        "nodes have different users",
        "copy the correct users file to every node",
        "docs/operations/access-control.md#update-the-users-file",
    }
    CertificateExpiring("certificate_expiring", Warning, 0) {
        "TLS certificate is expiring",
        "replace the certificate; no restart is needed",
        "docs/operations/tls.md#certificate-rotation",
    }
    Panic("panic", Warning, 0) {
        "node has panicked",
        "please report the \"panicked at\" lines from the node's log",
        "docs/operations/troubleshooting.md#panic",
    }
}
