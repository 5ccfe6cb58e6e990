//! Reports the metrics that describe the whole process: its version, its resources and its security files. They exist
//! before the store is open.

use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::AccessControl;
use memory::{ProcessMemory, Share};
use metrics::{Registry, Scrape};
use net::tls;
use rustix::time::{ClockId, clock_gettime};
use service::{VERSION, sqlite_version};
use store::config::Config;
use store::environment::{free_disk_bytes, measure_directory_bytes};
use store::supervisor::panic_counts;

use crate::logging;

/// Registers the collector. `tls_ports` contains the acceptors of the ports that use TLS, by port name.
pub fn register(
    registry: &Registry,
    store: &Config,
    access: &Arc<AccessControl>,
    tls_ports: &[(&'static str, tls::Acceptor)],
) {
    let (store, access, tls_ports) = (store.clone(), Arc::clone(access), tls_ports.to_vec());
    let started_at = Instant::now();
    registry.collect(move |scrape| {
        scrape.gauge_family(
            "quorlite_info",
            "Always 1; the labels contain the Quorlite and SQLite versions.",
            [([("version", VERSION), ("sqlite", sqlite_version())], 1)],
        );
        scrape.gauge(
            "quorlite_uptime_seconds",
            "Time in seconds since this process started.",
            started_at.elapsed().as_secs_f64(),
        );
        report_process(scrape);
        report_memory_budget(scrape);
        report_disk(&store, scrape);
        report_certificates(&tls_ports, scrape);
        scrape.flag(
            "quorlite_users_file_invalid",
            "1 if the -auth file is invalid and the previously loaded users are still active.",
            access.reload_error().is_some(),
        );
    });
}

fn report_process(scrape: &mut Scrape<'_>) {
    let memory = ProcessMemory::read();
    scrape.gauge(
        "process_resident_memory_bytes",
        "Resident memory size in bytes.",
        memory.resident,
    );
    scrape.gauge(
        "process_virtual_memory_bytes",
        "Virtual memory size in bytes.",
        memory.virtual_size,
    );
    scrape.gauge(
        "quorlite_memory_used_bytes",
        "Resident memory in bytes that is not backed by files, and therefore counts toward the memory limit.",
        memory.anonymous,
    );
    let cpu_time = Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
    scrape.counter(
        "process_cpu_seconds_total",
        "Total user and system CPU time in seconds.",
        cpu_time.as_secs_f64(),
    );
    let open_files = std::fs::read_dir("/dev/fd").map_or(0, Iterator::count);
    scrape.gauge("process_open_fds", "Number of open file descriptors.", open_files);
    scrape.counter(
        "quorlite_dropped_log_lines_total",
        "Total number of log lines that were dropped because standard error was blocked.",
        logging::count_dropped_lines(),
    );
    let panics = panic_counts();
    scrape.counter(
        "quorlite_panics_total",
        "Total number of panics in requests and background tasks; each indicates a bug.",
        panics.count,
    );
    scrape.counter_family(
        "quorlite_task_panics_total",
        "Total number of panics in long-running background tasks.",
        panics.tasks.into_iter().map(|(task, count)| ([("task", task)], count)),
    );
}

fn report_memory_budget(scrape: &mut Scrape<'_>) {
    scrape.gauge(
        "quorlite_memory_limit_bytes",
        "Memory limit of the node in bytes.",
        memory::limit(),
    );
    scrape.flag(
        "quorlite_memory_pressure",
        "1 if the node is rejecting work because its memory use is near the limit.",
        memory::is_under_pressure(),
    );
    scrape.gauge_family(
        "quorlite_memory_share_limit_bytes",
        "Memory budget in bytes for each category of memory use (share), such as requests or caches.",
        Share::ALL.map(|share| ([("share", share.name())], share.limit())),
    );
    scrape.gauge_family(
        "quorlite_memory_share_used_bytes",
        "Memory in bytes currently reserved in each category of memory use (share), such as requests or caches.",
        Share::ALL.map(|share| ([("share", share.name())], share.used())),
    );
}

/// Reports the size of the data directory, and its free disk space unless that is unknown.
fn report_disk(store: &Config, scrape: &mut Scrape<'_>) {
    scrape.gauge(
        "quorlite_data_directory_bytes",
        "Size of all files in the data directory in bytes.",
        measure_directory_bytes(&store.dir),
    );
    let Some(free) = free_disk_bytes(&store.dir) else {
        return;
    };
    scrape.gauge(
        "quorlite_disk_free_bytes",
        "Free disk space for the data directory in bytes.",
        free,
    );
    scrape.gauge(
        "quorlite_disk_watermark_bytes",
        "Minimum free disk space in bytes required to accept writes.",
        store.disk_watermark,
    );
}

fn report_certificates(tls_ports: &[(&'static str, tls::Acceptor)], scrape: &mut Scrape<'_>) {
    let ports = || tls_ports.iter().map(|(port, acceptor)| ([("port", *port)], acceptor));
    scrape.gauge_family(
        "quorlite_certificate_expiry_timestamp_seconds",
        "Unix time at which the TLS certificate of the http or raft port expires.",
        ports().filter_map(|(labels, acceptor)| Some((labels, acceptor.certificate_expires_at_s()?))),
    );
    scrape.counter_family(
        "quorlite_certificate_loads_total",
        "Total number of times that the TLS certificate of the http or raft port was loaded.",
        ports().map(|(labels, acceptor)| (labels, acceptor.load_count())),
    );
}
