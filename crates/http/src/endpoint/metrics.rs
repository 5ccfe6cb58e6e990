//! Shows the counters and measurements of this node in Prometheus' text form (`GET /metrics`). Every name is in
//! docs/operations/monitoring.md.

use std::fmt::{self, Display, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use hyper::StatusCode;
use service::counters::{Archive, OPERATIONS, Upload};
use service::node::{
    BOUNDS_US, Config, DatabaseHealth, Histogram, LEVELS, Metrics, Role, StateHash, Status, level_name, panics,
    sqlite_version,
};
use service::{Error, Permission, Service, VERSION};

use crate::ApiState;
use crate::endpoint::GET;
use crate::request::ApiRequest;
use crate::response::ApiResponse;
use crate::route::Match::Exactly;
use crate::route::{Route, plain_route};

#[cfg(test)]
mod tests;

/// The endpoints of this file.
#[rustfmt::skip]
pub const ROUTES: &[Route] = &[
    plain_route("/metrics", Exactly, GET, Permission::Status, |request| Box::pin(metrics(request))),
];

async fn metrics(request: &mut ApiRequest) -> ApiResponse {
    let state = Arc::clone(&request.state);
    // Sizes of files are read from the disk.
    match tokio::task::spawn_blocking(move || page(&state)).await {
        Ok(text) => ApiResponse {
            content_type: CONTENT_TYPE,
            ..ApiResponse::text(StatusCode::OK, text)
        },
        Err(error) => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error),
    }
}

fn page(state: &ApiState) -> String {
    let mut page = Page::default();
    page.family("quorlite_info", Kind::Gauge, "Always 1; the release and SQLite's.");
    page.sample(
        "quorlite_info",
        &[("version", VERSION), ("sqlite", sqlite_version())],
        1,
    );
    of_process(&mut page);
    of_disk(&mut page, &state.options.store);
    of_requests(&mut page, state);
    page.one(
        "quorlite_users_file_refused",
        Kind::Gauge,
        "1 while the file of -auth has an error, so that the users of an older one are in force.",
        u8::from(state.service.access().refused_file().is_some()),
    );
    of_backups(&mut page, &state.service);
    // Without a store the rest is left out.
    of_store(&mut page, &state.service).ok();
    page.into_text()
}

fn of_store(page: &mut Page, service: &Service) -> Result<(), Error> {
    let status = service.status()?;
    of_raft(page, &status);
    of_stages(page, service, &*service.store_metrics()?);
    of_database(page, service.readers_open()?, &status);
    of_peers(page, service)
}

fn of_process(page: &mut Page) {
    let memory = memory();
    page.one(
        "process_resident_memory_bytes",
        Kind::Gauge,
        "Memory in RAM.",
        memory.resident,
    );
    page.one(
        "process_virtual_memory_bytes",
        Kind::Gauge,
        "Address space.",
        memory.virtual_size,
    );
    page.one("process_open_fds", Kind::Gauge, "Open file descriptors.", open_files());
    let panics = panics();
    page.one(
        "quorlite_panics_total",
        Kind::Counter,
        "Panics of requests and tasks: faults of this program.",
        panics.count,
    );
    let name = "quorlite_task_panics_total";
    page.family(name, Kind::Counter, "Those of tasks that run as long as the server.");
    for (task, count) in panics.tasks {
        page.sample(name, &[("task", task)], count);
    }
}

/// Writes the free space on the data directory's disk; left out where it is unknown.
fn of_disk(page: &mut Page, store: &Config) {
    let Some(free) = free_bytes(&store.dir) else {
        return;
    };
    page.one(
        "quorlite_disk_free_bytes",
        Kind::Gauge,
        "Room on the disk of the data directory.",
        free,
    );
    page.one(
        "quorlite_disk_watermark_bytes",
        Kind::Gauge,
        "With less room than this, writes are refused.",
        store.disk_watermark,
    );
}

fn of_requests(page: &mut Page, state: &ApiState) {
    let service = &state.service;
    let (counters, queue) = (service.counters(), service.queue());
    let name = "quorlite_http_events_total";
    page.family(name, Kind::Counter, "The http map of /debug/vars, by its keys.");
    for (event, count) in counters.requests.all() {
        page.sample(name, &[("event", event)], count);
    }
    let name = "quorlite_request_duration_seconds";
    page.family(
        name,
        Kind::Histogram,
        "Requests that ran here, until their answer began.",
    );
    for (operation, durations) in OPERATIONS.iter().zip(&service.metrics().durations) {
        histogram(page, name, &[("operation", operation)], durations);
    }
    page.one(
        "quorlite_reads_running",
        Kind::Gauge,
        "Reads that run or wait.",
        service.reads().queries.count(),
    );
    page.one(
        "quorlite_reads_spilled_total",
        Kind::Counter,
        "Reads whose clients were slow and got the rest from a file.",
        service.reads().spilled.load(Ordering::Relaxed),
    );
    let transactions = service.sessions().counts();
    page.one(
        "quorlite_transactions_open",
        Kind::Gauge,
        "Transactions over several requests that this node holds.",
        transactions.open,
    );
    let name = "quorlite_transactions_total";
    page.family(name, Kind::Counter, "Those that have ended, by how they did.");
    for (end, count) in [
        ("committed", transactions.committed),
        ("rolled_back", transactions.rolled_back),
        ("conflict", transactions.conflicts),
        ("aborted", transactions.aborted),
    ] {
        page.sample(name, &[("end", end)], count);
    }
    page.one(
        "quorlite_body_bytes",
        Kind::Gauge,
        "Bytes of request bodies in memory.",
        state.body_bytes(),
    );
    page.one(
        "quorlite_queue_requests",
        Kind::Gauge,
        "Queued writes that wait.",
        queue.waiting(),
    );
    page.one(
        "quorlite_queue_bytes",
        Kind::Gauge,
        "What they take of the queue's room.",
        queue.bytes(),
    );
    let name = "quorlite_queue_events_total";
    page.family(name, Kind::Counter, "The queue map of /debug/vars, by its keys.");
    for (event, count) in counters.queue.all() {
        page.sample(name, &[("event", event)], count);
    }
}

/// Writes the state of automatic backups, on nodes that make them.
fn of_backups(page: &mut Page, service: &Service) {
    let Some(told) = service.auto_backup().read() else {
        return;
    };
    let name = "quorlite_auto_backup_events_total";
    page.family(name, Kind::Counter, "The uploader map of /debug/vars, by its keys.");
    for (event, count) in service.counters().uploader.all() {
        page.sample(name, &[("event", event)], count);
    }
    let since_1970 = |last: Upload| last.time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    page.one(
        "quorlite_auto_backup_last_time_seconds",
        Kind::Gauge,
        "When this process last completed one, since 1970; 0 = never.",
        told.last.map_or(0.0, |last| since_1970(last).as_secs_f64()),
    );
    page.one(
        "quorlite_auto_backup_sending_bytes",
        Kind::Gauge,
        "Bytes sent of the one that is under way.",
        told.sending.unwrap_or(0),
    );
    page.one(
        "quorlite_auto_backup_failing",
        Kind::Gauge,
        "1 while the last try has failed.",
        u8::from(told.error.is_some()),
    );
    if let Some(archive) = &told.archive {
        of_archive(page, archive);
    }
}

/// Writes the state of the archive, on the leader.
fn of_archive(page: &mut Page, archive: &Archive) {
    let age = |until: SystemTime| until.elapsed().unwrap_or_default().as_secs_f64();
    page.one(
        "quorlite_archive_age_seconds",
        Kind::Gauge,
        "Age of the newest state that can be restored; infinite = there is none yet.",
        archive.whole_until.map_or(f64::INFINITY, age),
    );
    page.one(
        "quorlite_archive_failing",
        Kind::Gauge,
        "1 while the archive is behind because something fails.",
        u8::from(archive.error.is_some()),
    );
}

fn of_raft(page: &mut Page, status: &Status) {
    use Kind::Counter;
    use Kind::Gauge;
    #[rustfmt::skip]
    let singles: [(&str, Kind, &str, u64); 16] = [
        ("quorlite_raft_is_leader", Gauge, "1 on the leader.", (status.role == Role::Leader).into()),
        ("quorlite_raft_has_leader", Gauge, "1 while a leader is known.", status.leader.is_some().into()),
        ("quorlite_ready", Gauge, "1 once the node is caught up.", status.ready.into()),
        ("quorlite_raft_term", Gauge, "The current term.", status.term),
        ("quorlite_raft_members", Gauge, "Nodes in the cluster.", status.members.len() as u64),
        ("quorlite_raft_last_log_index", Gauge, "The last entry of the log.", status.last_log.0),
        ("quorlite_raft_flushed_index", Gauge, "The last entry that is flushed here.", status.flushed),
        ("quorlite_raft_committed_index", Gauge, "The last entry known to be committed.", status.committed),
        ("quorlite_raft_applied_index", Gauge, "The last entry applied here.", status.applied.0),
        ("quorlite_held_entry_index", Gauge, "The entry that this node holds, since it has ended the process; 0 = none.", status.held.unwrap_or(0)),
        ("quorlite_raft_snapshot_index", Gauge, "The index of the last snapshot.", status.snapshot.0),
        ("quorlite_raft_purged_index", Gauge, "The log starts after this index.", status.purged),
        ("quorlite_log_bytes", Gauge, "Bytes of the log on disk.", status.log_bytes),
        ("quorlite_log_flushes_total", Counter, "Flushes of the log.", status.log_flushes),
        ("quorlite_snapshots_total", Counter, "Snapshots made.", status.snapshots),
        ("quorlite_snapshots_installed_total", Counter, "Snapshots installed.", status.restores),
    ];
    for (name, kind, help, value) in singles {
        page.one(name, kind, help, value);
    }
    of_soundness(page, &status.soundness);
    let contact = status.last_contact.map_or(f64::NAN, |since| since.as_secs_f64());
    let help = "Since the leader was heard.";
    page.one("quorlite_raft_last_contact_seconds", Gauge, help, contact);
    let name = "quorlite_raft_follower_lag_entries";
    page.family(name, Gauge, "On the leader: entries that a follower does not have yet.");
    for (follower, matched) in &status.matched {
        let lag = status.last_log.0.saturating_sub(*matched);
        page.sample(name, &[("follower", follower)], lag);
    }
}

fn of_soundness(page: &mut Page, soundness: &DatabaseHealth) {
    use Kind::Counter;
    use Kind::Gauge;
    let index = |mark: Option<StateHash>| mark.map_or(0, |mark| mark.index);
    #[rustfmt::skip]
    let singles: [(&str, Kind, &str, u64); 6] = [
        ("quorlite_quarantined", Gauge, "1 while this node is in quarantine.", soundness.quarantine.is_some().into()),
        ("quorlite_quarantines_total", Counter, "Times that it was.", soundness.quarantines),
        ("quorlite_divergence_alarms_total", Counter, "Alarms: replicas differ.", soundness.alarms),
        ("quorlite_reseeds_total", Counter, "Databases that ended a quarantine.", soundness.reseeds),
        ("quorlite_effect_hash_index", Gauge, "The latest index at which effects are compared.", index(soundness.effect)),
        ("quorlite_content_hash_index", Gauge, "The latest index at which contents are compared.", index(soundness.content)),
    ];
    for (name, kind, help, value) in singles {
        page.one(name, kind, help, value);
    }
}

fn of_stages(page: &mut Page, service: &Service, metrics: &Metrics) {
    let name = "quorlite_write_stage_duration_seconds";
    page.family(
        name,
        Kind::Histogram,
        "The stages of a write (docs/operations/monitoring.md).",
    );
    for (stage, histogram_of) in [
        ("parse", &service.metrics().parse),
        ("queue", &metrics.queue),
        ("flush", &metrics.flush),
        ("replicate", &metrics.replicate),
        ("apply", &metrics.apply),
        ("reply", &metrics.reply),
    ] {
        histogram(page, name, &[("stage", stage)], histogram_of);
    }
    let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let entries = count(&metrics.applied_entries);
    page.one(
        "quorlite_applied_entries_total",
        Kind::Counter,
        "Entries applied.",
        entries,
    );
    let batches = count(&metrics.applied_batches);
    page.one(
        "quorlite_applied_batches_total",
        Kind::Counter,
        "SQLite transactions of apply.",
        batches,
    );
    let changes = count(&metrics.leader_changes);
    page.one(
        "quorlite_raft_leader_changes_total",
        Kind::Counter,
        "Changes of leader seen.",
        changes,
    );
    let won = count(&metrics.elections_won);
    page.one(
        "quorlite_raft_elections_won_total",
        Kind::Counter,
        "Times that this node began to lead.",
        won,
    );
    let name = "quorlite_reads_total";
    page.family(
        name,
        Kind::Counter,
        "Reads that were confirmed or refused here, by level.",
    );
    for (level, reads) in LEVELS.iter().zip(&metrics.reads) {
        page.sample(name, &[("level", level_name(*level))], count(reads));
    }
    let name = "quorlite_read_confirm_duration_seconds";
    page.family(name, Kind::Histogram, "Until a read may begin, by level.");
    for (level, confirm) in LEVELS.iter().zip(&metrics.confirm) {
        histogram(page, name, &[("level", level_name(*level))], confirm);
    }
}

fn of_database(page: &mut Page, (open, most): (usize, usize), status: &Status) {
    let bytes = |suffix: &str| {
        let mut path = status.database.clone().into_os_string();
        path.push(suffix);
        std::fs::metadata(path).map_or(0, |metadata| metadata.len())
    };
    page.one(
        "quorlite_database_bytes",
        Kind::Gauge,
        "Bytes of the database file.",
        bytes(""),
    );
    page.one(
        "quorlite_wal_bytes",
        Kind::Gauge,
        "Bytes of its write-ahead log.",
        bytes("-wal"),
    );
    page.one(
        "quorlite_readers_open",
        Kind::Gauge,
        "Reading connections that are open.",
        open,
    );
    page.one(
        "quorlite_readers_max",
        Kind::Gauge,
        "Reading connections at most; 0 = no limit.",
        most,
    );
}

fn of_peers(page: &mut Page, service: &Service) -> Result<(), Error> {
    let counted = service.peer_counters()?;
    for (name, help, counters) in [
        (
            "quorlite_cluster_events_total",
            "The cluster map of /debug/vars, by its keys.",
            counted.cluster,
        ),
        (
            "quorlite_proxy_events_total",
            "The proxy map of /debug/vars, by its keys.",
            service.counters().proxy.all(),
        ),
        (
            "quorlite_mux_events_total",
            "The mux map of /debug/vars, by its keys.",
            counted.mux,
        ),
    ] {
        page.family(name, Kind::Counter, help);
        for (event, count) in counters {
            page.sample(name, &[("event", event)], count);
        }
    }
    Ok(())
}

fn histogram(page: &mut Page, name: &str, labels: &[(&str, &str)], histogram: &Histogram) {
    let observed = histogram.read();
    page.histogram(name, labels, &BOUNDS_US, &observed.counts, observed.sum_us);
}

/// The content type of Prometheus' text form.
const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// A page of metrics, family by family, in Prometheus' text form, version 0.0.4.
///
/// Source: <https://prometheus.io/docs/instrumenting/exposition_formats/>.
#[derive(Debug, Default)]
struct Page(String);

/// The type of a metric family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// A value that only grows, from the start of the process.
    Counter,
    /// A value that goes up and down.
    Gauge,
    /// Counts by size.
    Histogram,
}

impl Page {
    /// Begins a family.
    fn family(&mut self, name: &str, kind: Kind, help: &str) {
        let kind = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Histogram => "histogram",
        };
        self.line(format_args!("# HELP {name} {help}"));
        self.line(format_args!("# TYPE {name} {kind}"));
    }

    /// Writes a sample of the family that was begun last.
    fn sample(&mut self, name: &str, labels: &[(&str, &str)], value: impl Display) {
        self.line(format_args!("{name}{} {value}", Labels(labels)));
    }

    /// Writes a family of one sample without labels.
    fn one(&mut self, name: &str, kind: Kind, help: &str, value: impl Display) {
        self.family(name, kind, help);
        self.sample(name, &[], value);
    }

    /// Writes a histogram of the family that was begun last. `counts` has one more than `bounds_us`; times become
    /// seconds.
    fn histogram(&mut self, name: &str, labels: &[(&str, &str)], bounds_us: &[u64], counts: &[u64], sum_us: u64) {
        let mut total = 0;
        for (place, count) in counts.iter().enumerate() {
            total += count;
            let bound = bounds_us
                .get(place)
                .map_or("+Inf".to_owned(), |us| seconds(*us).to_string());
            let mut labels = labels.to_vec();
            labels.push(("le", &bound));
            self.line(format_args!("{name}_bucket{} {total}", Labels(&labels)));
        }
        self.line(format_args!("{name}_sum{} {}", Labels(labels), seconds(sum_us)));
        self.line(format_args!("{name}_count{} {total}", Labels(labels)));
    }

    /// Returns the text.
    fn into_text(self) -> String {
        self.0
    }

    fn line(&mut self, line: fmt::Arguments<'_>) {
        // A string takes whatever is written to it.
        let _ = writeln!(self.0, "{line}");
    }
}

fn seconds(us: u64) -> f64 {
    us as f64 / 1e6
}

/// `{name="value",…}`, or nothing.
struct Labels<'a>(&'a [(&'a str, &'a str)]);

impl Display for Labels<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, (name, value)) in self.0.iter().enumerate() {
            let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            write!(f, "{}{name}=\"{value}\"", if place == 0 { '{' } else { ',' })?;
        }
        f.write_str(if self.0.is_empty() { "" } else { "}" })
    }
}

/// The memory that the process uses, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// In RAM.
    pub resident: u64,
    /// In the address space.
    pub virtual_size: u64,
}

/// Reads the memory of this process from the system; 0 where it is unknown.
pub fn memory() -> Memory {
    let told = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    // Such as `VmRSS:	   11876 kB`.
    let bytes = |name: &str| {
        let value = told.lines().find_map(|line| line.strip_prefix(name))?;
        let kilobytes: u64 = value.split_whitespace().next()?.parse().ok()?;
        Some(kilobytes * 1024)
    };
    Memory {
        resident: bytes("VmRSS:").unwrap_or(0),
        virtual_size: bytes("VmSize:").unwrap_or(0),
    }
}

/// Returns the number of open file descriptors; 0 where it is unknown.
fn open_files() -> usize {
    std::fs::read_dir("/proc/self/fd").map_or(0, Iterator::count)
}

/// Returns the free space on the disk of `dir`; `None` where it is unknown.
pub fn free_bytes(dir: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}
