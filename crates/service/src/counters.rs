//! Request counters and metrics, and the status of automatic backups, CDC and cluster discovery. Front ends such as the
//! HTTP API report these values.
//!
//! Counters start at zero when the process starts. They are atomics, so incrementing them never blocks.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::{Mutex, MutexGuard};
use protocol::request::RequestKind;
use store::metrics::LatencyHistogram;
use tracing::info;

use crate::message::OperationMessage;

/// The counters of one node.
#[derive(Debug, Default)]
pub struct ServiceCounters {
    /// Requests by endpoint, queued writes and authorization results.
    pub requests: HttpRequestCounters,
    /// Operations forwarded to the leader.
    pub proxy: ProxyCounters,
    /// Requests for a node's description (such as its API address) that this node served without contacting another
    /// node.
    pub cluster: LocalClusterCounters,
    /// Write queue activity.
    pub queue: QueueCounters,
    /// SQL requests that ran on this node.
    pub db: DbCounters,
    /// Automatic backup uploads.
    pub uploader: UploaderCounters,
    /// Automatic restore downloads.
    pub downloader: DownloaderCounters,
    /// Copies of the database made for automatic backups, and the outcomes of automatic restores.
    pub copies: BackupRestoreCounters,
}

/// Defines a group of counters. The field names are the counter names in `/debug/vars`, so they must not be renamed.
macro_rules! counters {
    ($(#[$doc:meta])* $map:ident { $($(#[$field_doc:meta])* $field:ident,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Default)]
        pub struct $map {
            $($(#[$field_doc])* pub $field: AtomicU64,)*
        }

        impl $map {
            /// Returns the name and current value of each counter.
            pub fn all(&self) -> Vec<(&'static str, u64)> {
                vec![$((stringify!($field), self.$field.load(Ordering::Relaxed)),)*]
            }
        }
    };
}

counters! {
    /// The `http` map of `/debug/vars`. Front ends also increment these counters.
    HttpRequestCounters {
        /// Requests that found no leader.
        leader_not_found,
        /// Requests for the web console.
        ui,
        /// Requests to `/db/execute`, including queued writes.
        executions,
        /// Statements received by `/db/execute`.
        execute_stmts_rx,
        /// Queued write requests.
        queued_executions,
        /// Queued batches that were applied.
        queued_executions_ok,
        /// Statements added to the queue.
        queued_executions_num_stmts_rx,
        /// Statements in applied batches.
        queued_executions_num_stmts_tx,
        /// Attempts to submit a queued batch that found no leader.
        queued_executions_no_leader,
        /// Attempts to submit a queued batch that were made while another node was the leader.
        queued_executions_not_leader,
        /// Attempts to submit a queued batch whose outcome is unknown. The batch is then retried with the same
        /// idempotency key.
        queued_executions_leadership_lost,
        /// Never incremented. Reported for compatibility with rqlite.
        queued_executions_unknown_error,
        /// Batches that failed permanently.
        queued_executions_failed,
        /// Queued write requests that waited for their batch to be applied.
        queued_executions_wait,
        /// Requests that timed out waiting for their batch.
        queued_executions_wait_timeout,
        /// Requests to `/db/query`.
        queries,
        /// Statements received by `/db/query`.
        query_stmts_rx,
        /// Requests to `/db/request`.
        requests,
        /// Statements received by `/db/request`.
        request_stmts_rx,
        /// Requests to `/readyz`.
        num_readyz,
        /// Requests to `/status`.
        num_status,
        /// Requests to `/db/backup`.
        backups,
        /// Requests to `/db/load`.
        loads,
        /// Requests to `/boot`.
        boot,
        /// Requests to `/snapshot`.
        user_snapshots,
        /// Requests to `/reap`.
        user_reaps,
        /// Requests to `/db/sql`.
        sql_analyze,
        /// Requests that passed authorization.
        auth_ok,
        /// Requests that failed authorization.
        auth_fail,
        /// Number of times that the TLS certificate was read.
        tls_cert_fetched,
    }
}

counters! {
    /// The `queue` map of `/debug/vars`.
    QueueCounters {
        /// Requests added to the queue.
        objects_rx,
        /// Queued requests whose batch has finished executing.
        objects_tx,
        /// Batches flushed because the queue timeout expired.
        num_timeout,
        /// Batches flushed.
        num_flush,
    }
}

counters! {
    /// This crate's part of the `db` map of `/debug/vars`: requests that ran on this node.
    DbCounters {
        /// Writes.
        executions,
        /// Reads.
        queries,
        /// Mixed read and write requests.
        requests,
        /// Atomic write requests.
        execute_transactions,
        /// Read requests whose statements all run in one read transaction.
        query_transactions,
        /// Atomic mixed requests.
        request_transactions,
    }
}

counters! {
    /// The `proxy` map of `/debug/vars`: operations that were forwarded to the leader.
    ProxyCounters {
        /// Node removals.
        remote_remove_node,
        /// Backups.
        remote_backups,
        /// Loads.
        remote_loads,
        /// Leadership transfers.
        remote_stepdowns,
        /// Writes.
        remote_executions,
        /// Forwarded writes that failed. They are also counted in `remote_executions`.
        remote_executions_failed,
        /// Reads.
        remote_queries,
        /// Forwarded reads that failed. They are also counted in `remote_queries`.
        remote_queries_failed,
        /// Mixed read and write requests.
        remote_requests,
        /// Forwarded mixed requests that failed. They are also counted in `remote_requests`.
        remote_requests_failed,
    }
}

impl ProxyCounters {
    /// Returns the counters for forwarding `message`, or `None` if its operation has none.
    pub(crate) fn select(&self, message: &OperationMessage) -> Option<ForwardCounters<'_>> {
        let (all, failed) = match message {
            OperationMessage::Execute(_) => (&self.remote_executions, Some(&self.remote_executions_failed)),
            OperationMessage::Query(_) => (&self.remote_queries, Some(&self.remote_queries_failed)),
            OperationMessage::Request(_) => (&self.remote_requests, Some(&self.remote_requests_failed)),
            OperationMessage::Remove(_) => (&self.remote_remove_node, None),
            OperationMessage::StepDown(_) => (&self.remote_stepdowns, None),
            OperationMessage::Backup(_) => (&self.remote_backups, None),
            OperationMessage::Load(_) => (&self.remote_loads, None),
            _ => return None,
        };
        Some(ForwardCounters { all, failed })
    }
}

/// The [`ProxyCounters`] of one type of operation.
pub(crate) struct ForwardCounters<'c> {
    all: &'c AtomicU64,
    failed: Option<&'c AtomicU64>,
}

impl ForwardCounters<'_> {
    /// Counts a forwarded operation that has ended with `result`.
    pub fn count<T, E>(&self, result: &Result<T, E>) {
        increment(self.all);
        if let Some(failed) = self.failed
            && result.is_err()
        {
            increment(failed);
        }
    }
}

counters! {
    /// This crate's part of the `cluster` map of `/debug/vars`.
    LocalClusterCounters {
        /// Requests for a node's description (such as its API address) that this node served without contacting another
        /// node.
        num_get_node_api_req_local,
    }
}

counters! {
    /// The `uploader` map of `/debug/vars`: automatic backups.
    UploaderCounters {
        /// Successful backups.
        num_uploads_ok,
        /// Failed backup attempts.
        num_uploads_fail,
        /// Backups skipped because the database has not changed since this process's last backup.
        num_uploads_skipped,
        /// Backups skipped because the destination already has an up-to-date backup, which any node may have taken.
        num_uploads_skipped_id,
        /// Failures to determine which database revision the backup at the destination contains.
        num_sum_get_fail,
        /// Total bytes uploaded.
        total_upload_bytes,
        /// Bytes uploaded for the last backup.
        last_upload_bytes,
        /// Old backups removed.
        num_removed,
        /// Failures to remove old backups.
        num_remove_fail,
    }
}

counters! {
    /// The `downloader` map of `/debug/vars`: downloads for automatic restore.
    DownloaderCounters {
        /// Successful downloads.
        num_downloads_ok,
        /// Failed downloads.
        num_downloads_fail,
        /// Bytes received.
        download_bytes,
    }
}

counters! {
    /// The part of the `store` map of `/debug/vars` that counts automatic backups and restores.
    BackupRestoreCounters {
        /// Checks for changes since the last backup.
        num_provider_checks,
        /// Database copies made for a backup.
        num_provider_provides,
        /// Failed database copies.
        num_provider_provides_fail,
        /// Restores started.
        num_auto_restores,
        /// Restores skipped because another node is the leader.
        num_auto_restores_skipped,
        /// Restores that failed.
        num_auto_restores_failed,
    }
}

/// Adds one to a counter.
pub fn increment(counter: &AtomicU64) {
    add(counter, 1);
}

/// Adds `amount` to a counter.
pub fn add(counter: &AtomicU64, amount: usize) {
    counter.fetch_add(amount as u64, Ordering::Relaxed);
}

/// The names of the operations whose latency is measured, in the same order as [`RequestMetrics::durations`].
pub const OPERATION_NAMES: [&str; 3] = ["execute", "query", "request"];

/// A node's request latency metrics.
#[derive(Debug, Default)]
pub struct RequestMetrics {
    /// Time from a request's first byte until its statements are parsed.
    pub parse: LatencyHistogram,
    /// Total latency of requests that ran on this node, with one histogram for each operation in [`OPERATION_NAMES`].
    pub durations: [LatencyHistogram; OPERATION_NAMES.len()],
}

impl RequestMetrics {
    /// Records the latency of a SQL request that has just finished or started to stream its response.
    pub(crate) fn record_latency(&self, kind: RequestKind, started_at: Instant) {
        let [execute, query, request] = &self.durations;
        let durations = match kind {
            RequestKind::Execute => execute,
            RequestKind::Query => query,
            RequestKind::Request => request,
        };
        durations.observe(started_at.elapsed());
    }
}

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
#[derive(Debug, Default)]
pub struct BackupStatus(Mutex<Option<AutoBackupState>>);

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
    /// Number of JSON documents delivered to the CDC endpoint.
    pub num_events_tx_ok: AtomicU64,
    /// Number of JSON documents dropped because every delivery attempt failed.
    pub num_events_tx_failed: AtomicU64,
    /// Total number of delivery retries.
    pub retries: AtomicU64,
    /// The same count as `num_events_tx_failed`. It is also reported under this name for compatibility with existing
    /// dashboards.
    pub dropped_failed_to_send: AtomicU64,
    /// Number of bytes delivered.
    pub num_bytes_tx: AtomicU64,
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
