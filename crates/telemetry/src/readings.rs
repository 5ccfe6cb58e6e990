//! The table of readings, which `/debug/vars`, `/metrics/samples`, `/metrics/metadata` and the OTLP export share.
//!
//! To add a reading, register a metric in the component that measures it, add a row to [`READINGS`], and regenerate
//! docs/reference/metrics.md. The order of the rows does not matter.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::readings::Source::{Max, Role, Seconds, Sum};
use crate::readings::Unit::{Bytes, Count, Milliseconds};
use crate::snapshot::Snapshot;

/// All readings.
#[rustfmt::skip]
pub const READINGS: &[Reading] = &[
    // The readings that rqlite's dashboards and tools use.
    gauge("cdc.service", "fifo_size", Count, Sum(&["quorlite_cdc_backlog_entries"]), "Log entries whose row changes have not been delivered."),
    counter("cdc.service", "dropped_failed_to_send", Count, Sum(&[r#"quorlite_cdc_documents_total{outcome="dropped"}"#]), "Documents dropped after their last attempt."),
    counter("cdc.service", "num_bytes_tx", Bytes, Sum(&["quorlite_cdc_sent_bytes_total"]), "Bytes sent, including retries."),
    counter("cdc.service", "num_events_tx_failed", Count, Sum(&["quorlite_cdc_failed_attempts_total"]), "Failed delivery attempts."),
    counter("cdc.service", "num_events_tx_ok", Count, Sum(&[r#"quorlite_cdc_documents_total{outcome="delivered"}"#]), "Documents delivered."),
    counter("cdc.service", "retries", Count, Sum(&["quorlite_cdc_retries_total"]), "Delivery retries."),
    counter("cluster", "num_client_force_new_conn", Count, Sum(&["quorlite_peer_reconnects_total"]), "Requests to other nodes that needed a new connection."),
    counter("cluster", "num_join_req", Count, Sum(&[r#"quorlite_peer_requests_received_total{type="join"}"#]), "Join requests received."),
    counter("db", "execution_errors", Count, Sum(&[r#"quorlite_statement_errors_total{kind="write"}"#]), "Failed statements of writes and transactions."),
    counter("db", "query_errors", Count, Sum(&[r#"quorlite_statement_errors_total{kind="read"}"#]), "Failed statements of reads."),
    counter("http", "auth_fail", Count, Sum(&[r#"quorlite_http_authorizations_total{outcome="denied"}"#]), "Failed permission checks."),
    counter("http", "auth_ok", Count, Sum(&[r#"quorlite_http_authorizations_total{outcome="allowed"}"#]), "Successful permission checks."),
    counter("http", "backups", Count, Sum(&[r#"quorlite_http_requests_total{path="/db/backup"}"#]), "Requests to /db/backup."),
    counter("http", "executions", Count, Sum(&[r#"quorlite_http_requests_total{path="/db/execute"}"#]), "Requests to /db/execute."),
    counter("http", "loads", Count, Sum(&[r#"quorlite_http_requests_total{path="/db/load"}"#]), "Requests to /db/load."),
    counter("http", "num_metrics_metadata", Count, Sum(&[r#"quorlite_http_requests_total{path="/metrics/metadata"}"#]), "Requests to /metrics/metadata."),
    counter("http", "num_metrics_samples", Count, Sum(&[r#"quorlite_http_requests_total{path="/metrics/samples"}"#]), "Requests to /metrics/samples."),
    counter("http", "queries", Count, Sum(&[r#"quorlite_http_requests_total{path="/db/query"}"#]), "Requests to /db/query."),
    counter("http", "requests", Count, Sum(&[r#"quorlite_http_requests_total{path="/db/request"}"#]), "Requests to /db/request."),
    counter("http", "user_optimizes", Count, Sum(&[r#"quorlite_http_requests_total{path="/db/optimize"}"#]), "Requests to /db/optimize."),
    counter("http", "user_reaps", Count, Sum(&[r#"quorlite_http_requests_total{path="/reap"}"#]), "Requests to /reap."),
    counter("http", "user_snapshots", Count, Sum(&[r#"quorlite_http_requests_total{path="/snapshot"}"#]), "Requests to /snapshot."),
    counter("http", "execute_stmts_rx", Count, Sum(&[r#"quorlite_http_statements_total{path="/db/execute"}"#]), "Statements received by /db/execute, except queued writes."),
    counter("http", "query_stmts_rx", Count, Sum(&[r#"quorlite_http_statements_total{path="/db/query"}"#]), "Statements received by /db/query."),
    counter("http", "request_stmts_rx", Count, Sum(&[r#"quorlite_http_statements_total{path="/db/request"}"#]), "Statements received by /db/request."),
    counter("http", "leader_not_found", Count, Sum(&["quorlite_http_leader_not_found_total"]), "SQL requests that found no leader."),
    counter("http", "queued_executions", Count, Sum(&["quorlite_http_queued_writes_total"]), "Requests for queued writes."),
    counter("http", "queued_executions_failed", Count, Sum(&["quorlite_queue_retries_total"]), "Failed attempts to submit queued writes that were retried."),
    counter("http", "queued_executions_num_stmts_rx", Count, Sum(&["quorlite_queue_statements_total"]), "Statements that have left the write queue."),
    counter("http", "queued_executions_retry_limited", Count, Sum(&[r#"quorlite_queue_batches_total{outcome="failed"}"#]), "Batches of queued writes that were dropped."),
    gauge("memstats", "Alloc", Bytes, Sum(&["quorlite_memory_used_bytes"]), "Resident memory that is not backed by files."),
    gauge("memstats", "HeapAlloc", Bytes, Sum(&["quorlite_memory_used_bytes"]), "Resident memory that is not backed by files."),
    gauge("memstats", "HeapInuse", Bytes, Sum(&["quorlite_memory_used_bytes"]), "Resident memory that is not backed by files."),
    gauge("memstats", "Sys", Bytes, Sum(&["process_resident_memory_bytes"]), "Resident memory."),
    counter("otlp", "export_errors", Count, Sum(&[r#"quorlite_otlp_exports_total{outcome="failed"}"#]), "Failed OTLP exports."),
    counter("otlp", "exports", Count, Sum(&[r#"quorlite_otlp_exports_total{outcome="ok"}"#]), "Successful OTLP exports."),
    Reading { kind: Kind::Info, ..gauge("raft", "role", Count, Role, "Leader, Follower, Candidate or Shutdown.") },
    gauge("raft", "applied_index", Count, Sum(&["quorlite_raft_applied_index"]), "Index of the last applied entry."),
    gauge("raft", "commit_index", Count, Sum(&["quorlite_raft_committed_index"]), "Index of the last known committed entry."),
    gauge("raft", "term", Count, Sum(&["quorlite_raft_term"]), "Current Raft term."),
    gauge("store", "auto_optimize_duration", Milliseconds, Sum(&["quorlite_auto_optimize_last_duration_milliseconds"]), "Duration of the last scheduled optimization."),
    counter("store", "leader_changes_observed", Count, Sum(&["quorlite_raft_leader_changes_total"]), "Observed leader changes."),
    counter("store", "nodes_reaped_failed", Count, Sum(&[r#"quorlite_member_reaps_total{outcome="failed"}"#]), "Failed attempts to remove an unreachable member."),
    counter("store", "nodes_reaped_ok", Count, Sum(&[r#"quorlite_member_reaps_total{outcome="ok"}"#]), "Unreachable members that were removed."),
    counter("store", "num_auto_optimizes", Count, Sum(&[r#"quorlite_auto_optimizes_total{outcome="ok"}"#]), "Successful scheduled optimizations."),
    counter("store", "num_auto_optimizes_failed", Count, Sum(&[r#"quorlite_auto_optimizes_total{outcome="failed"}"#]), "Failed scheduled optimizations."),
    counter("store", "num_demotes", Count, Sum(&[r#"quorlite_demotions_total{outcome="changed"}"#]), "Voters that were demoted."),
    counter("store", "num_ignored_demotes", Count, Sum(&[r#"quorlite_demotions_total{outcome="unchanged"}"#]), "Demotions of read replicas."),
    counter("store", "num_promotes", Count, Sum(&[r#"quorlite_promotions_total{outcome="changed"}"#]), "Read replicas that were promoted."),
    counter("store", "num_ignored_promotes", Count, Sum(&[r#"quorlite_promotions_total{outcome="unchanged"}"#]), "Promotions of voters."),
    counter("store", "num_rejected_joins", Count, Sum(&[r#"quorlite_joins_total{outcome="rejected"}"#]), "Joins that conflicted with a member."),
    counter("store", "num_ignored_joins", Count, Sum(&[r#"quorlite_joins_total{outcome="unchanged"}"#]), "Joins of nodes that were already members."),
    counter("store", "num_joins", Count, Sum(&[r#"quorlite_joins_total{outcome="added"}"#, r#"quorlite_joins_total{outcome="replaced"}"#]), "Joins that added a member."),
    counter("store", "num_removed_before_joins", Count, Sum(&[r#"quorlite_joins_total{outcome="replaced"}"#]), "Joins that replaced a member."),
    counter("store", "num_restores", Count, Sum(&["quorlite_snapshots_installed_total"]), "Snapshots installed."),
    counter("store", "num_restores_start", Count, Sum(&[]), "Always 0, because a node never rebuilds its database at startup."),
    counter("store", "num_restores_start_skipped", Count, Sum(&["quorlite_started_with_database"]), "1 if this process started with an existing database."),
    counter("store", "num_snapshots", Count, Sum(&["quorlite_snapshots_total"]), "Raft snapshots taken."),
    gauge("store.files", "database_size", Bytes, Sum(&["quorlite_database_bytes"]), "Size of the database file."),
    gauge("store.files", "dir_size", Bytes, Sum(&["quorlite_data_directory_bytes"]), "Size of the data directory."),
    gauge("store.files", "raft_log_size", Bytes, Sum(&["quorlite_log_bytes"]), "Size of the Raft log."),
    gauge("store.files", "wal_size", Bytes, Sum(&["quorlite_wal_bytes"]), "Size of SQLite's write-ahead log."),
    counter("uploader", "num_uploads_fail", Count, Sum(&[r#"quorlite_auto_backup_uploads_total{outcome="failed"}"#]), "Failed uploads of automatic backups."),
    counter("uploader", "num_uploads_ok", Count, Sum(&[r#"quorlite_auto_backup_uploads_total{outcome="ok"}"#]), "Automatic backups uploaded."),
    counter("uploader", "num_uploads_skipped", Count, Sum(&[r#"quorlite_auto_backup_skipped_total{reason="unchanged"}"#]), "Backups skipped because nothing has changed."),
    counter("uploader", "num_uploads_skipped_id", Count, Sum(&[r#"quorlite_auto_backup_skipped_total{reason="already_stored"}"#]), "Backups skipped because they are already stored."),
    // Our own readings, for the console's charts.
    gauge("problems", "critical", Count, Sum(&[r#"quorlite_problem{severity="critical"}"#]), "Critical problems that this node observes."),
    gauge("problems", "warning", Count, Sum(&[r#"quorlite_problem{severity="warning"}"#]), "Other problems that this node observes."),
    counter("process", "cpu_time", Milliseconds, Seconds("process_cpu_seconds_total"), "User and system CPU time."),
    gauge("process", "resident_memory", Bytes, Sum(&["process_resident_memory_bytes"]), "Resident memory."),
    gauge("process", "uptime", Milliseconds, Seconds("quorlite_uptime_seconds"), "Time since this process started."),
    gauge("raft", "follower_lag_max", Count, Max("quorlite_raft_follower_lag_entries"), "Entries by which the slowest follower lags behind; reported by the leader."),
    counter("store", "applied_entries", Count, Sum(&["quorlite_applied_entries_total"]), "Applied log entries."),
    counter("store", "reads", Count, Sum(&["quorlite_reads_total"]), "Reads whose consistency level this node has checked."),
    counter("transactions", "committed", Count, Sum(&[r#"quorlite_transactions_total{outcome="committed"}"#]), "Committed interactive transactions."),
    counter("transactions", "conflicts", Count, Sum(&[r#"quorlite_transactions_total{outcome="conflict"}"#]), "Interactive transactions that failed with a conflict."),
    counter("write_lock", "held_time", Milliseconds, Seconds("quorlite_write_lock_held_seconds_total"), "Time for which transactions have held the write lock."),
    counter("write_lock", "wait_time", Milliseconds, Seconds("quorlite_write_lock_wait_seconds_total"), "Time for which writers have waited for the write lock."),
    counter("write_stages", "queue_count", Count, Sum(&[r#"quorlite_write_stage_duration_seconds_count{stage="queue"}"#]), "Measurements in queue_time."),
    counter("write_stages", "queue_time", Milliseconds, Seconds(r#"quorlite_write_stage_duration_seconds_sum{stage="queue"}"#), "Time that writes have spent on waiting in the queue."),
    counter("write_stages", "flush_count", Count, Sum(&[r#"quorlite_write_stage_duration_seconds_count{stage="flush"}"#]), "Measurements in flush_time."),
    counter("write_stages", "flush_time", Milliseconds, Seconds(r#"quorlite_write_stage_duration_seconds_sum{stage="flush"}"#), "Time that writes have spent on the local fsync."),
    counter("write_stages", "replicate_count", Count, Sum(&[r#"quorlite_write_stage_duration_seconds_count{stage="replicate"}"#]), "Measurements in replicate_time."),
    counter("write_stages", "replicate_time", Milliseconds, Seconds(r#"quorlite_write_stage_duration_seconds_sum{stage="replicate"}"#), "Time that writes have spent on replication to a quorum."),
    counter("write_stages", "apply_count", Count, Sum(&[r#"quorlite_write_stage_duration_seconds_count{stage="apply"}"#]), "Measurements in apply_time."),
    counter("write_stages", "apply_time", Milliseconds, Seconds(r#"quorlite_write_stage_duration_seconds_sum{stage="apply"}"#), "Time that writes have spent on SQL execution."),
    counter("write_stages", "reply_count", Count, Sum(&[r#"quorlite_write_stage_duration_seconds_count{stage="reply"}"#]), "Measurements in reply_time."),
    counter("write_stages", "reply_time", Milliseconds, Seconds(r#"quorlite_write_stage_duration_seconds_sum{stage="reply"}"#), "Time that writes have spent on the response."),
    counter("write_latency", "le_200us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.0002"}"#]), "Writes that took at most 0.2 ms."),
    counter("write_latency", "le_500us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.0005"}"#]), "Writes that took at most 0.5 ms."),
    counter("write_latency", "le_1000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.001"}"#]), "Writes that took at most 1 ms."),
    counter("write_latency", "le_2000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.002"}"#]), "Writes that took at most 2 ms."),
    counter("write_latency", "le_5000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.005"}"#]), "Writes that took at most 5 ms."),
    counter("write_latency", "le_10000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.01"}"#]), "Writes that took at most 10 ms."),
    counter("write_latency", "le_20000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.02"}"#]), "Writes that took at most 20 ms."),
    counter("write_latency", "le_50000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.05"}"#]), "Writes that took at most 50 ms."),
    counter("write_latency", "le_100000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.1"}"#]), "Writes that took at most 100 ms."),
    counter("write_latency", "le_200000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.2"}"#]), "Writes that took at most 200 ms."),
    counter("write_latency", "le_500000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="0.5"}"#]), "Writes that took at most 500 ms."),
    counter("write_latency", "le_1000000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="1"}"#]), "Writes that took at most 1000 ms."),
    counter("write_latency", "le_5000000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="5"}"#]), "Writes that took at most 5000 ms."),
    counter("write_latency", "le_30000000us", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="30"}"#]), "Writes that took at most 30000 ms."),
    counter("write_latency", "all", Count, Sum(&[r#"quorlite_write_duration_seconds_bucket{le="+Inf"}"#]), "Writes that this node has timed as the leader."),
];

/// The values of the label of `quorlite_raft_role`. A saved history contains positions in this list.
const ROLES: [&str; 4] = ["Leader", "Follower", "Candidate", "Shutdown"];

/// The definition of a reading. Its values are non-negative integers.
pub struct Reading {
    /// The name of the group, in which dots have no special meaning.
    pub group: &'static str,
    /// The name within the group.
    pub name: &'static str,
    /// How the value changes.
    pub kind: Kind,
    /// The unit of the value.
    pub unit: Unit,
    /// The metrics that provide the value.
    pub source: Source,
    /// One sentence for the metadata and the reference.
    pub description: &'static str,
}

/// The type of a reading.
#[derive(Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A total since the process started. It is 0 until its component has started.
    Counter,
    /// A current value. It is missing until its component has started.
    Gauge,
    /// Like a gauge, but shown as text.
    Info,
}

/// The unit of a reading.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the names say it all")]
pub enum Unit {
    Count,
    Bytes,
    Milliseconds,
}

/// How a reading is derived from metrics. Each string is a selector for [`Snapshot::select`].
#[derive(Clone, Copy)]
pub enum Source {
    /// The sum of all selected series.
    Sum(&'static [&'static str]),
    /// The largest value among the selected series.
    Max(&'static str),
    /// A metric in seconds, which is converted to milliseconds.
    Seconds(&'static str),
    /// The node's role in Raft.
    Role,
}

const fn counter(group: &'static str, name: &'static str, unit: Unit, source: Source, text: &'static str) -> Reading {
    Reading {
        group,
        name,
        kind: Kind::Counter,
        unit,
        source,
        description: text,
    }
}

const fn gauge(group: &'static str, name: &'static str, unit: Unit, source: Source, text: &'static str) -> Reading {
    Reading {
        kind: Kind::Gauge,
        ..counter(group, name, unit, source, text)
    }
}

impl Unit {
    /// Returns the unit's symbol in UCUM, which OpenTelemetry uses.
    pub fn symbol(self) -> &'static str {
        match self {
            Count => "",
            Bytes => "By",
            Milliseconds => "ms",
        }
    }
}

impl Reading {
    /// Returns the name with its group, e.g. `store.files.wal_size`.
    pub fn full_name(&self) -> String {
        format!("{}.{}", self.group, self.name)
    }

    /// Returns the value, or `None` if it is unavailable.
    pub fn read(&self, snapshot: &Snapshot) -> Option<u64> {
        let sum = |selector: &str| snapshot.select(selector).map(|values| values.iter().sum::<f64>());
        let value = match self.source {
            Sum(selectors) => selectors.iter().map(|selector| sum(selector)).sum(),
            Max(selector) => snapshot.select(selector)?.into_iter().reduce(f64::max),
            Seconds(selector) => sum(selector).map(|seconds| seconds * 1000.0),
            Role => {
                let is_current = |role: &&str| sum(&format!("quorlite_raft_role{{role=\"{role}\"}}")) == Some(1.0);
                ROLES.iter().position(is_current).map(|position| position as f64)
            }
        };
        let value = value.filter(|value| value.is_finite()).map(|value| value as u64);
        value.or((self.kind == Kind::Counter).then_some(0))
    }
}

/// JSON values by the group and the name of their readings.
pub type Groups = BTreeMap<&'static str, BTreeMap<&'static str, Value>>;

/// Returns the value of each of the [`READINGS`].
pub fn read_all(snapshot: &Snapshot) -> Vec<Option<u64>> {
    READINGS.iter().map(|reading| reading.read(snapshot)).collect()
}

/// Groups the available values in a result of [`read_all`].
pub fn group_values(values: &[Option<u64>]) -> Groups {
    let mut groups = Groups::new();
    for (reading, value) in READINGS.iter().zip(values) {
        let Some(value) = *value else { continue };
        let value = match reading.source {
            Role => json!(ROLES.get(value as usize)),
            Sum(_) | Max(_) | Seconds(_) => json!(value),
        };
        groups.entry(reading.group).or_default().insert(reading.name, value);
    }
    groups
}

/// Returns the type, the unit and the description of each reading.
pub fn describe_all() -> Groups {
    let mut groups = Groups::new();
    for reading in READINGS {
        let metadata = json!({"type": reading.kind, "unit": reading.unit.symbol(), "description": reading.description});
        groups.entry(reading.group).or_default().insert(reading.name, metadata);
    }
    groups
}
