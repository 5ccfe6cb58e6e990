//! The status of automatic backups, CDC and cluster discovery. Front ends such as the HTTP API report these values.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::{Mutex, MutexGuard};
use tracing::info;

/// This node's progress in finding a cluster to join. The search itself is implemented in the `cluster` crate.
#[derive(Debug, Default)]
pub struct ClusterSearchStatus(Mutex<SearchState>);

#[derive(Debug, Default)]
struct SearchState {
    waiting_reason: Option<String>,
    discovery: Option<DiscoveryStatus>,
}

impl ClusterSearchStatus {
    /// Returns why this node is still waiting to join a cluster, or `None` if it is not waiting.
    pub fn waiting_reason(&self) -> Option<String> {
        self.lock_state().waiting_reason.clone()
    }

    /// Records why this node is not yet in a cluster, and logs the reason if it changed.
    pub fn set_waiting_reason(&self, reason: String) {
        let mut state = self.lock_state();
        if state.waiting_reason.as_ref() != Some(&reason) {
            info!(%reason, "waiting for a cluster");
            state.waiting_reason = Some(reason);
        }
    }

    /// Clears the waiting state, because this node has joined a cluster or given up.
    pub fn clear_waiting_reason(&self) {
        self.lock_state().waiting_reason = None;
    }

    /// Returns the node discovery status; `None` if discovery is disabled.
    pub fn discovery(&self) -> Option<DiscoveryStatus> {
        self.lock_state().discovery.clone()
    }

    /// Initializes the discovery status for `source`. Until this is called, discovery is reported as disabled.
    pub fn set_discovery_source(&self, source: DiscoverySource) {
        self.lock_state().discovery = Some(DiscoveryStatus {
            source,
            last_contact: None,
            last_addresses: Vec::new(),
            last_error: None,
        });
    }

    /// Records the addresses that the discovery source returned at `time`. `time` is `None` if the addresses came from
    /// a static list instead of a lookup.
    pub fn record_addresses(&self, time: Option<SystemTime>, addresses: &[String]) {
        if let Some(discovery) = &mut self.lock_state().discovery {
            discovery.last_contact = time;
            discovery.last_addresses = addresses.to_vec();
            discovery.last_error = None;
        }
    }

    /// Records a failed lookup or an invalid response.
    pub fn record_error(&self, error: String) {
        if let Some(discovery) = &mut self.lock_state().discovery {
            discovery.last_error = Some(error);
        }
    }

    fn lock_state(&self) -> MutexGuard<'_, SearchState> {
        self.0.lock()
    }
}

/// The status of node discovery (`-disco-mode`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoveryStatus {
    /// The source that is queried.
    pub source: DiscoverySource,
    /// When the source last responded.
    pub last_contact: Option<SystemTime>,
    /// The inter-node addresses in the last response.
    pub last_addresses: Vec<String>,
    /// The error from the last lookup, if it failed or its response was invalid.
    pub last_error: Option<String>,
}

/// A source of the addresses of other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiscoverySource {
    /// DNS address records.
    Dns {
        /// The host name.
        name: String,
        /// The inter-node port of all nodes.
        port: u16,
    },
    /// DNS SRV records.
    DnsSrv {
        /// The domain name.
        name: String,
        /// The service name in the SRV query, e.g. `raft` for `_raft._tcp.NAME`.
        service: String,
    },
    /// A key in Consul or etcd that identifies the leader.
    Registry {
        /// `consul-kv` or `etcd-kv`.
        mode: &'static str,
        /// Maximum delay between reads of the key by a node that is not yet in a cluster.
        register_interval: Duration,
        /// Interval at which the leader rewrites the key.
        report_interval: Duration,
    },
}

/// The shared status of automatic backups, which is empty if they are not configured. The backups are taken by the
/// `backup` crate.
#[derive(Clone, Debug, Default)]
pub struct BackupStatus(Arc<Mutex<Option<AutoBackupState>>>);

impl BackupStatus {
    /// Sets the initial status when automatic backups start.
    pub fn set_initial_state(&self, auto_backup: AutoBackupState) {
        *self.0.lock() = Some(auto_backup);
    }

    /// Updates the status, if automatic backups have started.
    pub fn update(&self, change: impl FnOnce(&mut AutoBackupState)) {
        if let Some(auto_backup) = &mut *self.0.lock() {
            change(auto_backup);
        }
    }

    /// Returns the current status; `None` if automatic backups are not configured on this node.
    pub fn current_state(&self) -> Option<AutoBackupState> {
        self.0.lock().clone()
    }
}

/// The current state of automatic backups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutoBackupState {
    /// The destination of the backups, as a path or a URL.
    pub destination: String,
    /// The destination in the notation of `/status`, e.g. `dir:/backups, file:main.sqlite`.
    pub status_destination: String,
    /// Interval between checks for new changes.
    pub interval: Duration,
    /// The cluster's latest backup.
    pub last: Option<CompletedBackup>,
    /// The earliest time at which a change that is not in the latest backup can have been made. `None` if this node
    /// knows of no such change.
    pub changed_since: Option<SystemTime>,
    /// Bytes uploaded so far for the backup in progress, or `None` if no upload is in progress.
    pub uploaded_bytes: Option<u64>,
    /// The error from the last attempt, if it failed.
    pub error: Option<String>,
    /// The log archive's status, while this node is the leader and archiving is enabled.
    pub archive: Option<LogArchiveStatus>,
}

impl AutoBackupState {
    /// Returns whether a change has gone without a backup for two intervals.
    pub fn is_overdue(&self, now: SystemTime) -> bool {
        let age = self.changed_since.and_then(|since| now.duration_since(since).ok());
        age.is_some_and(|age| age / 2 > self.interval)
    }
}

/// The status of the leader's log archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogArchiveStatus {
    /// The latest time to which point-in-time recovery can restore the database; `None` until a base backup exists,
    /// and after a repair until the next base backup is complete.
    pub restorable_until: Option<SystemTime>,
    /// The ID of the timeline to which the leader archives, which names its history; `None` before the first write.
    pub timeline: Option<u64>,
    /// Index of the last archived entry.
    pub index: u64,
    /// The error from the last attempt to archive log entries, if that attempt failed.
    pub error: Option<String>,
}

/// A completed backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedBackup {
    /// When the backup completed.
    pub time: SystemTime,
    /// How long the backup took, or zero if another process took it.
    pub duration: Duration,
    /// Index of the last entry included in the backup.
    pub index: u64,
}

/// The status of change data capture on this node.
#[derive(Debug, Default)]
pub struct CdcStatus {
    sink: Mutex<Option<CdcSink>>,
}

/// The destination of captured changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CdcSink {
    /// The webhook's URL with any password removed, or `stdout` if changes are written to standard output.
    pub endpoint: String,
    /// The configured `service_id`; may be empty.
    pub service_id: String,
    /// The error from the last delivery attempt; `None` after a success.
    pub last_error: Option<String>,
}

impl CdcStatus {
    /// Returns the destination, or `None` if the node was started without `-cdc-config`.
    pub fn sink(&self) -> Option<CdcSink> {
        self.sink.lock().clone()
    }

    /// Sets the destination.
    pub fn set_sink(&self, sink: CdcSink) {
        *self.sink.lock() = Some(sink);
    }

    /// Records the error from the last delivery attempt, or clears it.
    pub fn set_error(&self, error: Option<String>) {
        if let Some(sink) = &mut *self.sink.lock() {
            sink.last_error = error;
        }
    }
}
