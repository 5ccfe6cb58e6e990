//! Exposes this node's metrics in the Prometheus text format (`GET /metrics`). Every metric is listed in
//! docs/reference/metrics.md, and docs/operations/monitoring.md explains how to use them. CONTRIBUTING.md explains how to
//! add one.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::SystemTime;

use hyper::StatusCode;
use memory::{ProcessMemory, Share};
use service::counters::OPERATION_NAMES;
use service::node::{
    BUCKET_BOUNDS_US, Config, DatabaseHealth, LatencyHistogram, NodeStatus, Role, StateHash, StoreMetrics,
    panic_counts, sqlite_version,
};
use service::status::{CompletedBackup, LogArchiveStatus};
use service::{Error, Permission, Service, VERSION};

use crate::ApiState;
use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::{ApiRoute, GET, HandlerResult, plain_route};
use crate::history::database_file_bytes;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

#[cfg(test)]
mod tests;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    plain_route("/metrics", Exactly, GET, Permission::Status, |request| Box::pin(handle_metrics(request))),
];

async fn handle_metrics(request: &mut ApiRequest) -> HandlerResult {
    let state = Arc::clone(&request.state);
    // Reading file sizes can block on disk I/O.
    match tokio::task::spawn_blocking(move || render_metrics(&state)).await {
        Ok(text) => Ok(ApiResponse {
            content_type: PROMETHEUS_CONTENT_TYPE,
            ..ApiResponse::text(StatusCode::OK, text)
        }),
        Err(error) => Err(ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error).into()),
    }
}

fn render_metrics(state: &ApiState) -> String {
    let mut page = MetricsPage::default();
    page.begin_family(
        "quorlite_info",
        MetricType::Gauge,
        "Always 1; the labels contain the Quorlite and SQLite versions.",
    );
    page.write_sample(
        "quorlite_info",
        &[("version", VERSION), ("sqlite", sqlite_version())],
        1,
    );
    write_problem_metric(&mut page, &state.service);
    write_process_metrics(&mut page);
    write_disk_metrics(&mut page, &state.options.store);
    write_request_metrics(&mut page, state);
    page.write_gauge(
        "quorlite_users_file_invalid",
        "1 if the -auth file is invalid and the previously loaded users are still active.",
        u8::from(state.service.access().reload_error().is_some()),
    );
    write_certificate_metrics(&mut page, state);
    write_backup_metrics(&mut page, &state.service);
    // The remaining metrics are omitted until the store is open.
    write_open_store_metrics(&mut page, &state.service).ok();
    page.into_text()
}

fn write_open_store_metrics(page: &mut MetricsPage, service: &Service) -> Result<(), Error> {
    let status = service.status()?;
    write_raft_metrics(page, &status);
    write_store_metrics(page, service, &*service.store_metrics()?);
    let (open, open_max) = service.read_connection_counts()?;
    write_database_metrics(page, open, open_max, &status);
    write_peer_metrics(page, service)
}

fn write_problem_metric(page: &mut MetricsPage, service: &Service) {
    let family = "quorlite_problem";
    let help = "1 for each current problem that this node observes; member is the affected node.";
    page.begin_family(family, MetricType::Gauge, help);
    // A member can have several problems with one name, but a series must not be repeated.
    let problems = service.list_problems().into_iter();
    for [name, severity, member] in BTreeSet::from_iter(problems.map(|it| [it.name, it.severity, it.node])) {
        page.write_sample(
            family,
            &[("name", &name), ("severity", &severity), ("member", &member)],
            1,
        );
    }
}

fn write_memory_metrics(page: &mut MetricsPage) {
    page.write_gauge(
        "quorlite_memory_limit_bytes",
        "Memory limit of the node in bytes.",
        memory::limit(),
    );
    page.write_gauge(
        "quorlite_memory_pressure",
        "1 if the node is rejecting work because its memory use is near the limit.",
        u8::from(memory::is_under_pressure()),
    );
    let name = "quorlite_memory_share_limit_bytes";
    page.begin_family(
        name,
        MetricType::Gauge,
        "Memory budget in bytes for each category of memory use (share), such as requests or caches.",
    );
    for share in Share::ALL {
        page.write_sample(name, &[("share", share.name())], share.limit());
    }
    let name = "quorlite_memory_share_used_bytes";
    page.begin_family(
        name,
        MetricType::Gauge,
        "Memory in bytes currently reserved in each category of memory use (share), such as requests or caches.",
    );
    for share in Share::ALL {
        page.write_sample(name, &[("share", share.name())], share.used());
    }
}

fn write_process_metrics(page: &mut MetricsPage) {
    write_memory_metrics(page);
    let memory = ProcessMemory::read();
    page.write_gauge(
        "process_resident_memory_bytes",
        "Resident memory size in bytes.",
        memory.resident,
    );
    page.write_gauge(
        "process_virtual_memory_bytes",
        "Virtual memory size in bytes.",
        memory.virtual_size,
    );
    page.write_gauge(
        "process_open_fds",
        "Number of open file descriptors.",
        count_open_files(),
    );
    let panics = panic_counts();
    page.write_counter(
        "quorlite_panics_total",
        "Total number of panics in requests and background tasks; each indicates a bug.",
        panics.count,
    );
    let name = "quorlite_task_panics_total";
    page.begin_family(
        name,
        MetricType::Counter,
        "Total number of panics in long-running background tasks.",
    );
    for (task, count) in panics.tasks {
        page.write_sample(name, &[("task", task)], count);
    }
}

/// Writes the disk space metrics for the data directory, unless the free space is unknown.
fn write_disk_metrics(page: &mut MetricsPage, store: &Config) {
    let Some(free) = free_disk_bytes(&store.dir) else {
        return;
    };
    page.write_gauge(
        "quorlite_disk_free_bytes",
        "Free disk space for the data directory in bytes.",
        free,
    );
    page.write_gauge(
        "quorlite_disk_watermark_bytes",
        "Minimum free disk space in bytes required to accept writes.",
        store.disk_watermark,
    );
}

fn write_request_metrics(page: &mut MetricsPage, state: &ApiState) {
    let service = &state.service;
    let counters = service.counters();
    let queue = service.queue();
    page.write_events("quorlite_http_events_total", "http", counters.requests.all());
    let name = "quorlite_request_duration_seconds";
    page.begin_family(
        name,
        MetricType::Histogram,
        "Time in seconds until the response starts, for requests executed on this node.",
    );
    for (operation, durations) in OPERATION_NAMES.iter().zip(&service.metrics().durations) {
        write_histogram(page, name, &[("operation", operation)], durations);
    }
    page.write_gauge(
        "quorlite_reads_running",
        "Number of running or waiting reads.",
        service.reads().queries.count(),
    );
    page.write_counter(
        "quorlite_reads_spilled_total",
        "Total number of reads whose results were spilled to disk for a slow client.",
        service.reads().spilled.load(Ordering::Relaxed),
    );
    write_transaction_metrics(page, service);
    page.write_gauge(
        "quorlite_queue_requests",
        "Number of writes waiting in the write queue.",
        queue.pending_count(),
    );
    page.write_counter(
        "quorlite_queue_dropped_writes_total",
        "Total number of queued write requests that were accepted and then dropped.",
        queue.dropped_count(),
    );
    page.write_events("quorlite_queue_events_total", "queue", counters.queue.all());
}

fn write_certificate_metrics(page: &mut MetricsPage, state: &ApiState) {
    let name = "quorlite_certificate_expiry_timestamp_seconds";
    let help = "Unix time at which the TLS certificate of the http or raft port expires.";
    page.begin_family(name, MetricType::Gauge, help);
    for (port, acceptor) in &state.tls_ports {
        if let Some(expires_at_s) = acceptor.certificate_expires_at_s() {
            page.write_sample(name, &[("port", port)], expires_at_s);
        }
    }
}

fn write_transaction_metrics(page: &mut MetricsPage, service: &Service) {
    let transactions = service.transactions().counts();
    page.write_gauge(
        "quorlite_transactions_open",
        "Number of open interactive transactions on this node.",
        transactions.open,
    );
    let name = "quorlite_transactions_total";
    page.begin_family(
        name,
        MetricType::Counter,
        "Total number of finished interactive transactions, by outcome.",
    );
    for (outcome, count) in [
        ("committed", transactions.committed),
        ("rolled_back", transactions.rolled_back),
        ("conflict", transactions.conflicts),
        ("aborted", transactions.aborted),
    ] {
        page.write_sample(name, &[("outcome", outcome)], count);
    }
}

/// Writes the automatic backup metrics, if backups are configured on this node.
fn write_backup_metrics(page: &mut MetricsPage, service: &Service) {
    let Some(backups) = service.auto_backup().current_state() else {
        return;
    };
    page.write_events(
        "quorlite_auto_backup_events_total",
        "uploader",
        service.counters().uploader.all(),
    );
    let unix_time = |last: CompletedBackup| last.time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    page.write_gauge(
        "quorlite_auto_backup_last_time_seconds",
        "Unix time of the cluster's latest automatic backup, or 0 if none.",
        backups.last.map_or(0.0, |last| unix_time(last).as_secs_f64()),
    );
    page.write_gauge(
        "quorlite_auto_backup_uploaded_bytes",
        "Bytes uploaded so far for the backup in progress.",
        backups.uploaded_bytes.unwrap_or(0),
    );
    page.write_gauge(
        "quorlite_auto_backup_failing",
        "1 if the last automatic backup attempt failed.",
        u8::from(backups.error.is_some()),
    );
    page.write_gauge(
        "quorlite_auto_backup_overdue",
        "1 if a change has gone without an automatic backup for two intervals.",
        u8::from(backups.is_overdue(SystemTime::now())),
    );
    if let Some(archive) = &backups.archive {
        write_archive_metrics(page, archive);
    }
}

/// Writes the log archive metrics, which exist only on the leader.
fn write_archive_metrics(page: &mut MetricsPage, archive: &LogArchiveStatus) {
    let age = |until: SystemTime| until.elapsed().unwrap_or_default().as_secs_f64().to_string();
    page.write_gauge(
        "quorlite_archive_age_seconds",
        "Age in seconds of the latest recoverable state in the log archive, or infinity if there is none.",
        archive.restorable_until.map_or("+Inf".to_owned(), age),
    );
    page.write_gauge(
        "quorlite_archive_failing",
        "1 if the log archive is behind because of an error.",
        u8::from(archive.error.is_some()),
    );
}

fn write_raft_metrics(page: &mut MetricsPage, status: &NodeStatus) {
    use MetricType::Counter;
    use MetricType::Gauge;
    #[rustfmt::skip]
    let unlabeled: [(&str, MetricType, &str, u64); _] = [
        ("quorlite_raft_is_leader", Gauge, "1 if this node is the leader.", (status.role == Role::Leader).into()),
        ("quorlite_raft_has_leader", Gauge, "1 if this node knows which node is the leader.", status.leader.is_some().into()),
        ("quorlite_ready", Gauge, "1 if this node has applied all entries committed before its startup and can serve requests.", status.ready.into()),
        ("quorlite_raft_term", Gauge, "Current Raft term.", status.term),
        ("quorlite_raft_members", Gauge, "Number of cluster members.", status.members.len() as u64),
        ("quorlite_raft_last_log_index", Gauge, "Index of the last log entry.", status.last_log.index),
        ("quorlite_raft_flushed_index", Gauge, "Index of the last entry synced to disk.", status.flushed),
        ("quorlite_raft_committed_index", Gauge, "Index of the last known committed entry.", status.committed),
        ("quorlite_raft_applied_index", Gauge, "Index of the last applied entry.", status.applied.index),
        ("quorlite_blocked_entry_index", Gauge, "Index of the entry that is blocked because applying it crashed this node, or 0 if none.", status.blocked_entry.unwrap_or(0)),
        ("quorlite_raft_snapshot_index", Gauge, "Index of the last snapshot.", status.snapshot.index),
        ("quorlite_raft_purged_index", Gauge, "Index of the last Raft log entry that was deleted by log compaction.", status.purged),
        ("quorlite_log_bytes", Gauge, "Size of the Raft log on disk in bytes.", status.log_bytes),
        ("quorlite_log_flushes_total", Counter, "Total number of log fsyncs.", status.log_flushes),
    ];
    for (name, kind, help, value) in unlabeled {
        page.write_unlabeled(name, kind, help, value);
    }
    write_health_metrics(page, &status.health);
    let contact = status.last_contact.map_or(f64::NAN, |since| since.as_secs_f64());
    let help = "Time in seconds since this node's last contact with the leader.";
    page.write_gauge("quorlite_raft_last_contact_seconds", help, contact);
    let name = "quorlite_raft_follower_lag_entries";
    page.begin_family(
        name,
        Gauge,
        "Number of log entries by which each follower lags behind the leader, or NaN if unknown; reported by the leader.",
    );
    for (follower, matched) in &status.matched {
        let lag = matched.map_or(f64::NAN, |matched| status.last_log.index.saturating_sub(matched) as f64);
        page.write_sample(name, &[("follower", follower)], lag);
    }
    let name = "quorlite_raft_round_trip_seconds";
    page.begin_family(
        name,
        Gauge,
        "Smoothed round-trip time in seconds to each member that has responded to this node.",
    );
    for (member, round_trip) in &status.round_trips {
        page.write_sample(name, &[("member", member)], round_trip.as_secs_f64());
    }
}

fn write_health_metrics(page: &mut MetricsPage, health: &DatabaseHealth) {
    use MetricType::Counter;
    use MetricType::Gauge;
    let index = |hash: Option<StateHash>| hash.map_or(0, |hash| hash.index);
    #[rustfmt::skip]
    let unlabeled: [(&str, MetricType, &str, u64); _] = [
        ("quorlite_database_corrupt", Gauge, "1 if this node's database failed the integrity check of the latest verification.", health.corruption.is_some().into()),
        ("quorlite_quarantined", Gauge, "1 if this node is quarantined.", health.quarantine.is_some().into()),
        ("quorlite_quarantines_total", Counter, "Total number of times that this node was quarantined because its data was corrupt or had diverged.", health.quarantines),
        ("quorlite_resyncs_total", Counter, "Total number of resyncs that ended a quarantine.", health.resyncs),
        ("quorlite_effect_hash_index", Gauge, "Log index of the latest rolling hash of write effects, which is used to detect divergence.", index(health.effect)),
        ("quorlite_content_hash_index", Gauge, "Log index at which this process last completed a verification of the whole database.", index(health.content)),
        ("quorlite_verification_age_seconds", Gauge, "Time in seconds since this node last completed a verification, or since its first start if it has completed none.", health.verification.age.as_secs()),
    ];
    for (name, kind, help, value) in unlabeled {
        page.write_unlabeled(name, kind, help, value);
    }
}

fn write_store_metrics(page: &mut MetricsPage, service: &Service, metrics: &StoreMetrics) {
    for family in metrics.counters() {
        page.begin_family(family.name, MetricType::Counter, family.help);
        for (label, counter) in family.series {
            page.write_sample(family.name, label.as_slice(), counter.load(Ordering::Relaxed));
        }
    }
    for family in metrics.histograms(&service.metrics().parse) {
        page.begin_family(family.name, MetricType::Histogram, family.help);
        for (label, histogram) in family.series {
            write_histogram(page, family.name, label.as_slice(), histogram);
        }
    }
}

fn write_database_metrics(page: &mut MetricsPage, open: usize, open_max: usize, status: &NodeStatus) {
    page.write_gauge(
        "quorlite_database_bytes",
        "Size of the database file in bytes.",
        database_file_bytes(status, ""),
    );
    page.write_gauge(
        "quorlite_wal_bytes",
        "Size of SQLite's write-ahead log in bytes.",
        database_file_bytes(status, "-wal"),
    );
    page.write_gauge("quorlite_readers_open", "Number of open read connections.", open);
    page.write_gauge(
        "quorlite_readers_max",
        "Maximum number of read connections, or 0 if unlimited.",
        open_max,
    );
}

fn write_peer_metrics(page: &mut MetricsPage, service: &Service) -> Result<(), Error> {
    let peers = service.peer_counters()?;
    page.write_events("quorlite_cluster_events_total", "cluster", peers.cluster);
    page.write_events("quorlite_proxy_events_total", "proxy", service.counters().proxy.all());
    page.write_events("quorlite_mux_events_total", "mux", peers.mux);
    Ok(())
}

fn write_histogram(page: &mut MetricsPage, name: &str, labels: &[(&str, &str)], histogram: &LatencyHistogram) {
    let observed = histogram.snapshot();
    page.write_histogram(name, labels, &BUCKET_BOUNDS_US, &observed.counts, observed.sum_us);
}

/// The content type of the Prometheus text format.
const PROMETHEUS_CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Writes metric families in the Prometheus text format, version 0.0.4.
///
/// Source: <https://prometheus.io/docs/instrumenting/exposition_formats/>.
#[derive(Debug, Default)]
struct MetricsPage(String);

/// The type of a metric family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MetricType {
    /// A value that only increases while the process runs.
    Counter,
    /// A value that goes up and down.
    Gauge,
    /// Counts of observations in buckets.
    Histogram,
}

impl MetricsPage {
    /// Starts a metric family.
    fn begin_family(&mut self, name: &str, kind: MetricType, help: &str) {
        let kind = match kind {
            MetricType::Counter => "counter",
            MetricType::Gauge => "gauge",
            MetricType::Histogram => "histogram",
        };
        self.write_line(format_args!("# HELP {name} {help}"));
        self.write_line(format_args!("# TYPE {name} {kind}"));
    }

    /// Writes a sample of the current family.
    fn write_sample(&mut self, name: &str, labels: &[(&str, &str)], value: impl Display) {
        self.write_line(format_args!("{name}{} {value}", Labels(labels)));
    }

    /// Writes a family that has a single sample without labels.
    fn write_unlabeled(&mut self, name: &str, kind: MetricType, help: &str, value: impl Display) {
        self.begin_family(name, kind, help);
        self.write_sample(name, &[], value);
    }

    fn write_gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.write_unlabeled(name, MetricType::Gauge, help, value);
    }

    fn write_counter(&mut self, name: &str, help: &str, value: impl Display) {
        self.write_unlabeled(name, MetricType::Counter, help, value);
    }

    /// Writes the counters of one map of `/debug/vars` as a family with the label `event`.
    fn write_events(&mut self, name: &str, map: &str, counters: Vec<(&'static str, u64)>) {
        let help = format!("Counters from the {map} map of /debug/vars.");
        self.begin_family(name, MetricType::Counter, &help);
        for (event, count) in counters {
            self.write_sample(name, &[("event", event)], count);
        }
    }

    /// Writes one histogram of the current metric family, converting microseconds to seconds. `bounds_us` contains the
    /// upper bound of each bucket. `counts` contains the non-cumulative count of each bucket, plus a final element for
    /// the `+Inf` bucket.
    fn write_histogram(&mut self, name: &str, labels: &[(&str, &str)], bounds_us: &[u64], counts: &[u64], sum_us: u64) {
        let mut total = 0;
        for (position, count) in counts.iter().enumerate() {
            total += count;
            let bound = bounds_us
                .get(position)
                .map_or("+Inf".to_owned(), |us| micros_to_seconds(*us).to_string());
            let mut labels = labels.to_vec();
            labels.push(("le", &bound));
            self.write_line(format_args!("{name}_bucket{} {total}", Labels(&labels)));
        }
        self.write_line(format_args!(
            "{name}_sum{} {}",
            Labels(labels),
            micros_to_seconds(sum_us)
        ));
        self.write_line(format_args!("{name}_count{} {total}", Labels(labels)));
    }

    fn into_text(self) -> String {
        self.0
    }

    fn write_line(&mut self, line: fmt::Arguments<'_>) {
        // Writing to a `String` cannot fail.
        let _ = writeln!(self.0, "{line}");
    }
}

fn micros_to_seconds(us: u64) -> f64 {
    us as f64 / 1e6
}

/// Formats labels as `{name="value",…}`, or as an empty string if there are none.
struct Labels<'a>(&'a [(&'a str, &'a str)]);

impl Display for Labels<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (name, value)) in self.0.iter().enumerate() {
            let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            write!(f, "{}{name}=\"{value}\"", if position == 0 { '{' } else { ',' })?;
        }
        f.write_str(if self.0.is_empty() { "" } else { "}" })
    }
}

/// Returns the number of open file descriptors, or 0 if it is unavailable.
fn count_open_files() -> usize {
    std::fs::read_dir("/dev/fd").map_or(0, Iterator::count)
}

/// Returns the free space on the file system that contains `dir`, or `None` if it is unavailable.
pub fn free_disk_bytes(dir: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}
