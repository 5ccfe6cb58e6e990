//! Request counters and metrics. Front ends such as the HTTP API report these values.
//!
//! Counters start at zero when the process starts. They are atomics, so incrementing them never blocks.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use protocol::request::RequestKind;
use store::metrics::LatencyHistogram;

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
