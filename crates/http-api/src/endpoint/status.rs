//! Reports the state of this node as a JSON tree (`GET /status`). Each section is built by its own function.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use apply::KnownKeys;
use backup::status::AutoBackupState;
use cluster::search_status::{DiscoverySource, DiscoveryStatus};
use common::duration;
use common::responses::status::{ArchiveSection, AutoBackupSection};
use memory::{ProcessMemory, Share};
use protocol::Position;
use protocol::request::Statement;
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use serde_json::{Map, Value, json};
use service::{Permission, VERSION, query_local, sqlite_version};
use store::Node;
use store::config::Config;
use store::environment::free_disk_bytes;
use store::health::DatabaseHealth;
use store::health::state_hash::{INTACT, StateHash};
use store::health::verification::ProgressEstimate;
use store::jobs::JobStatus;
use store::member::{ClusterMember, Leadership, Role};
use store::node::status::NodeStatus;
use store::supervisor::panic_counts;

use crate::endpoint::PathMatch::Prefix;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::{ApiRoute, GET, HandlerResult, json_route};
use crate::json::writer;
use crate::request::ApiRequest;
use crate::response::ApiResponse;
use crate::{ALPN_PROTOCOLS, ApiState, Backend};

#[cfg(test)]
mod tests;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/status", Prefix, GET, Permission::Status, Open(|request, backend| Box::pin(handle_status(request, Some(backend))))),
];

/// Reports the status. `backend` is `None` while the node is starting.
pub async fn handle_status(request: &mut ApiRequest, backend: Option<&Backend>) -> HandlerResult {
    let state = Arc::clone(&request.state);
    let backend = backend.cloned();
    // Reading file sizes and SQLite pragmas can block on disk I/O.
    let gathered = tokio::task::spawn_blocking(move || collect_status(&state, backend.as_ref())).await;
    let tree = gathered.unwrap_or_else(|error| json!({"error": error.to_string()}));
    match request.params.text("key") {
        Some(key) => Ok(ApiResponse::json_value(&select_subtree(tree, &key), false)),
        None => Ok(ApiResponse::json_value(&tree, request.params.has_flag("pretty"))),
    }
}

/// Returns the subtree at a dotted path such as `store.raft.state`. If the path continues past a value that is not an
/// object, returns that value. If a key is missing, returns `{}`.
fn select_subtree(mut tree: Value, key: &str) -> Value {
    for name in key.split('.') {
        tree = match tree {
            Value::Object(mut members) => match members.remove(name) {
                Some(member) => member,
                None => return json!({}),
            },
            scalar => return scalar,
        };
    }
    tree
}

fn collect_status(state: &ApiState, backend: Option<&Backend>) -> Value {
    let mut tree = Map::new();
    tree.insert("build".to_owned(), build_section());
    tree.insert("http".to_owned(), http_section(state, backend));
    tree.insert("memory".to_owned(), memory_section());
    tree.insert("node".to_owned(), node_section(state));
    tree.insert("os".to_owned(), os_section());
    tree.insert("runtime".to_owned(), runtime_section(state));
    if let Some(exporter) = state.otlp.get() {
        tree.insert("otlp_metrics".to_owned(), exporter.status());
    }
    let Some(backend) = backend else {
        tree.insert("store".to_owned(), json!({"open": false}));
        return Value::Object(tree);
    };
    let status = backend.service.node().status();
    tree.insert("store".to_owned(), store_section(state, backend, &status));
    tree.insert("cluster".to_owned(), cluster_section(state, backend));
    tree.insert("mux".to_owned(), mux_section(state));
    tree.insert("network".to_owned(), network_section());
    tree.insert("extensions".to_owned(), extensions_section(&status));
    if let Some(backups) = backend.backups.status().current_state() {
        tree.insert("auto_backups".to_owned(), json!(auto_backups_section(backups)));
    }
    if let Some(section) = cdc_section(state, backend) {
        tree.insert("cdc".to_owned(), section);
    }
    if let Some(discovery) = backend.search_status.discovery() {
        tree.insert("disco".to_owned(), discovery_section(&discovery));
    }
    if let Some(time) = state.last_backup_time() {
        tree.insert("last_backup_time".to_owned(), json!(writer::format_time(time)));
    }
    Value::Object(tree)
}

/// Describes the memory budget. All sizes are in bytes.
fn memory_section() -> Value {
    let describe = |share: Share| {
        (
            share.name().to_owned(),
            json!({"limit": share.limit(), "used": share.used()}),
        )
    };
    json!({
        "limit": memory::limit(),
        "used": ProcessMemory::read().anonymous,
        "under_pressure": memory::is_under_pressure(),
        "shares": Map::from_iter(Share::ALL.map(describe)),
    })
}

/// Describes change data capture, or returns `None` if `-cdc-config` is not set.
fn cdc_section(state: &ApiState, backend: &Backend) -> Option<Value> {
    let sink = backend.cdc_status.sink()?;
    let node = backend.service.node();
    let changes = node.change_capture().log();
    let delivered = changes.delivered();
    let waiting = changes.count_after(changes.delivered()).ok()?;
    let mut section = json!({
        "node_id": state.options.store.name,
        "dir": changes.dir().display().to_string(),
        "highwater_mark": delivered,
        "is_leader": node.is_leader(Leadership::Active),
        "sink": sink.endpoint,
        "fifo": {"has_next": waiting > 0, "length": waiting},
    });
    if !sink.service_id.is_empty() {
        section["service_id"] = json!(sink.service_id);
    }
    if let Some(error) = sink.last_error {
        section["last_error"] = json!(error);
    }
    Some(section)
}

/// Describes the extensions available on this node. The enabled extensions are in `store.sqlite3.extensions`.
fn extensions_section(status: &NodeStatus) -> Value {
    let reported = &status.extensions;
    let mut section = json!({
        "dir": reported.dir.display().to_string(),
        "names": reported.available,
    });
    if let Some(reason) = &reported.waiting {
        section["waiting"] = json!(reason);
    }
    section
}

fn auto_backups_section(backups: AutoBackupState) -> AutoBackupSection {
    let last = backups.last;
    AutoBackupSection {
        overdue: backups.is_overdue(SystemTime::now()),
        upload_destination: backups.status_destination,
        upload_interval: duration::format_duration(backups.interval),
        last_upload_time: last.map_or(writer::ZERO_TIME.to_owned(), |last| writer::format_time(last.time)),
        last_upload_duration: duration::format_duration(last.map_or(Duration::ZERO, |last| last.duration)),
        last_index: last.map_or(0, |last| last.index).to_string(),
        uploaded_bytes: backups.uploaded_bytes,
        last_error: backups.error,
        archive: backups.archive.map(|archive| ArchiveSection {
            recoverable_until: archive.restorable_until.map(writer::format_time),
            history: archive.history.map(|id| format!("{id:016x}")),
            last_index: archive.index.to_string(),
            last_error: archive.error,
        }),
    }
}

fn build_section() -> Value {
    json!({
        "version": VERSION,
        "commit": option_env!("QUORLITE_COMMIT").unwrap_or("unknown"),
        "build_time": option_env!("QUORLITE_BUILD_TIME").unwrap_or("unknown"),
        "compiler_toolchain": "rustc",
        "compiler_command": "cargo",
        "development": cfg!(debug_assertions),
    })
}

fn http_section(state: &ApiState, backend: Option<&Backend>) -> Value {
    let options = &state.options;
    let queue = &state.ingress.queue;
    let mut section = json!({
        "bind_addr": options.bind,
        "auth": if state.ingress.access.is_enabled() { "enabled" } else { "disabled" },
        "tls": tls_section(options.tls.as_ref()),
        "queue": {"_default": {
            "max_size": queue.options.capacity,
            "batch_size": queue.options.batch_size,
            "timeout": duration::format_duration(queue.options.timeout),
            "sequence_number": queue.flushed_sequence(),
        }},
        "cluster": {
            "local_node_addr": options.store.address,
            "timeout": duration::format_duration(options.connect_timeout),
        },
    });
    let connections = backend.map(|backend| backend.service.directory().connections());
    if let Some(connections) = connections.filter(|connections| !connections.is_empty()) {
        section["cluster"]["conn_pool_stats"] = connections
            .into_iter()
            .map(|(address, requests)| describe_peer_connection(address, requests))
            .collect();
    }
    if let Some(origin) = &options.allow_origin {
        section["allow_origin"] = json!(origin);
    }
    if let Some(error) = state.ingress.access.reload_error() {
        section["auth_error"] = json!(error.to_string());
    }
    section
}

fn tls_section(options: Option<&net::tls::TlsOptions>) -> Value {
    let Some(options) = options else {
        return json!({"enabled": "false"});
    };
    json!({
        "enabled": "true",
        "client_auth": if options.verifies_clients { "RequireAndVerifyClientCert" } else { "NoClientCert" },
        "cert_file": options.cert,
        "key_file": options.key,
        "ca_file": options.ca.as_deref().unwrap_or(Path::new("")),
        "next_protos": ALPN_PROTOCOLS,
    })
}

/// Returns a peer's address and the statistics of the connection to that peer. The connection count is always 1,
/// because all requests to a peer share one connection.
fn describe_peer_connection(address: String, requests: usize) -> (String, Value) {
    let stats = json!({
        "idle": usize::from(requests == 0),
        "open_connections": 1,
        "max_open_connections": 1,
    });
    (address, stats)
}

fn node_section(state: &ApiState) -> Value {
    json!({
        "start_time": writer::format_time(state.started),
        "current_time": writer::format_time(SystemTime::now()),
        "uptime": duration::format_duration(state.started_at.elapsed()),
    })
}

fn os_section() -> Value {
    let path = std::env::current_exe().map(|path| path.display().to_string());
    json!({
        "pid": std::process::id(),
        "ppid": rustix::process::getppid().map_or(0, |pid| pid.as_raw_nonzero().get()),
        "page_size": rustix::param::page_size(),
        "executable": path.unwrap_or_default(),
        "hostname": rustix::system::uname().nodename().to_string_lossy(),
    })
}

fn runtime_section(state: &ApiState) -> Value {
    let panics = panic_counts();
    let cpus = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    json!({
        "GOARCH": match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        },
        "GOOS": match std::env::consts::OS {
            "macos" => "darwin",
            other => other,
        },
        "GOMAXPROCS": cpus,
        "num_cpu": cpus,
        "num_goroutine": tokio::runtime::Handle::try_current().map_or(0, |runtime| runtime.metrics().num_alive_tasks()),
        "version": "rust",
        "panics": panics.count,
        "task_panics": panics.tasks,
        "kubernetes_hint": state.options.is_in_kubernetes,
    })
}

fn cluster_section(state: &ApiState, backend: &Backend) -> Value {
    let mut section = json!({
        "addr": state.options.store.address,
        "api_addr": state.options.advertised,
        "https": state.options.tls.is_some().to_string(),
    });
    if let Some(reason) = backend.search_status.waiting_reason() {
        section["waiting"] = json!(reason);
    }
    section
}

/// Describes how this node discovers the other nodes, and the result of the last lookup.
fn discovery_section(discovery: &DiscoveryStatus) -> Value {
    let mut section = match &discovery.source {
        DiscoverySource::Dns { name, port } => json!({"mode": "dns", "name": name, "port": port}),
        DiscoverySource::DnsSrv { name, service } => json!({"mode": "dns-srv", "name": name, "service": service}),
        DiscoverySource::Registry {
            mode,
            register_interval,
            report_interval,
        } => json!({
            "mode": mode,
            "register_interval": register_interval.as_nanos() as u64,
            "report_interval": report_interval.as_nanos() as u64,
        }),
    };
    if let Some(time) = discovery.last_contact {
        section["last_contact"] = json!(writer::format_time(time));
    }
    if !discovery.last_addresses.is_empty() {
        section["last_addresses"] = json!(discovery.last_addresses);
    }
    if let Some(error) = &discovery.last_error {
        section["last_error"] = json!(error);
    }
    section
}

fn mux_section(state: &ApiState) -> Value {
    json!({
        "addr": state.options.inter_node_bind,
        "timeout": duration::format_duration(state.options.connect_timeout),
        "tls": if state.options.is_inter_node_tls { "enabled" } else { "disabled" },
        "handlers": "control append bulk service",
    })
}

/// The pragmas whose values on a read connection are reported under `store.sqlite3.pragmas`.
const CONNECTION_PRAGMAS: [&str; 4] = ["busy_timeout", "foreign_keys", "journal_mode", "synchronous"];

/// The pragmas that are reported under `store.sqlite3.mem_stats`: page counts, the page size and the cache size.
const SIZE_PRAGMAS: [&str; 5] = [
    "max_page_count",
    "page_count",
    "page_size",
    "cache_size",
    "freelist_count",
];

/// Describes the database file and SQLite's settings and sizes.
fn sqlite_section(node: &Node, status: &NodeStatus) -> Value {
    let path = &status.database;
    let bytes = status.database_file_bytes("");
    let results = query_pragmas(node);
    let first_value = |name: &str| {
        results
            .get(name)
            .and_then(|rows| rows.first())
            .cloned()
            .unwrap_or_default()
    };
    let sizes: Map<String, Value> = SIZE_PRAGMAS
        .iter()
        .map(|name| ((*name).to_owned(), json!(first_value(name).parse::<i64>().unwrap_or(0))))
        .collect();
    let mut pragmas: Map<String, Value> = CONNECTION_PRAGMAS
        .iter()
        .map(|name| ((*name).to_owned(), json!(first_value(name))))
        .collect();
    // The store runs checkpoints itself, so automatic checkpoints are always disabled.
    pragmas.insert("wal_autocheckpoint".to_owned(), json!("0"));
    let options = results.get("compile_options").cloned().unwrap_or_default();
    let readers = node.reader().pool();
    let read_pool = describe_pool(readers.open_count(), readers.options().connections_max);
    json!({
        "version": sqlite_version(),
        "path": path.display().to_string(),
        "size": bytes,
        "db_size": bytes,
        "db_size_friendly": format_size(bytes),
        "wal_size": status.database_file_bytes("-wal"),
        "last_modified": path.metadata().and_then(|metadata| metadata.modified()).map_or_else(
            |_| String::new(),
            writer::format_time,
        ),
        "compile_options": options,
        "extensions": status.extensions.enabled,
        "mem_stats": sizes,
        "conn_pool_stats": {"ro": read_pool, "rw": describe_pool(1, 1)},
        "transaction": {"ro": false, "rw": false},
        "pragmas": {"ro": pragmas, "rw": pragmas},
    })
}

/// Describes a connection pool in the format of Go's `sql.DBStats`, as rqlite does. Quorlite reports only the open and
/// maximum connection counts; every connection is shown as idle, and the other counters are always zero.
fn describe_pool(open: usize, open_max: usize) -> Value {
    json!({
        "max_open_connections": open_max,
        "open_connections": open,
        "in_use": 0,
        "idle": open,
        "wait_count": 0,
        "wait_duration": 0,
        "max_idle_closed": 0,
        "max_idle_time_closed": 0,
        "max_lifetime_closed": 0,
    })
}

/// Queries [`CONNECTION_PRAGMAS`], [`SIZE_PRAGMAS`] and `compile_options`, and returns the first column of each result,
/// keyed by pragma name. The map is empty if the database cannot be read.
fn query_pragmas(node: &Node) -> HashMap<&'static str, Vec<String>> {
    let names: Vec<&'static str> = CONNECTION_PRAGMAS
        .iter()
        .chain(&SIZE_PRAGMAS)
        .copied()
        .chain(["compile_options"])
        .collect();
    let statements: Vec<Statement> = names
        .iter()
        .map(|name| Statement::new(format!("PRAGMA {name}")))
        .collect();
    let mut results = FirstColumnSink::default();
    if let Err(error) = query_local(node, &statements, None, &mut results) {
        tracing::debug!(%error, "could not query pragmas for /status");
    }
    names.into_iter().zip(results.done).collect()
}

/// A row sink that collects the first column of every row.
#[derive(Default)]
struct FirstColumnSink {
    current: Vec<String>,
    done: Vec<Vec<String>>,
}

impl RowSink for FirstColumnSink {
    fn columns(&mut self, _columns: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.current.push(match cells.first() {
            Some(CellRef::Integer(value)) => value.to_string(),
            Some(CellRef::Text(text)) => String::from_utf8_lossy(text).into_owned(),
            Some(CellRef::Null | CellRef::Real(_) | CellRef::Blob(_)) | None => String::new(),
        });
        ControlFlow::Continue(())
    }

    fn end(&mut self, _end: ResultEnd, _elapsed: Duration) -> ControlFlow<()> {
        self.done.push(std::mem::take(&mut self.current));
        ControlFlow::Continue(())
    }
}

/// Network interface flags and their bits in `/sys/class/net/NAME/flags`.
const INTERFACE_FLAGS: [(u32, &str); 6] = [
    (0x1, "up"),
    (0x2, "broadcast"),
    (0x8, "loopback"),
    (0x10, "pointtopoint"),
    (0x1000, "multicast"),
    (0x40, "running"),
];

/// Describes the machine's network interfaces. The list is empty if they cannot be determined.
fn network_section() -> Value {
    let mut interfaces = Map::new();
    for found in if_addrs::get_if_addrs().unwrap_or_default() {
        let address = format!("{}/{}", found.ip(), prefix_length(&found.addr));
        let interface = interfaces
            .entry(found.name.clone())
            .or_insert_with(|| describe_interface(&found.name));
        if let Some(addresses) = interface["addresses"].as_array_mut() {
            addresses.push(json!({"address": address}));
        }
    }
    json!({"interfaces": interfaces})
}

fn describe_interface(name: &str) -> Value {
    let read = |file: &str| {
        let path = Path::new("/sys/class/net").join(name).join(file);
        std::fs::read_to_string(path).unwrap_or_default().trim().to_owned()
    };
    let bits = u32::from_str_radix(read("flags").trim_start_matches("0x"), 16).unwrap_or(0);
    let flags: Vec<&str> = INTERFACE_FLAGS
        .iter()
        .filter(|(bit, _)| bits & bit != 0)
        .map(|(_, flag)| *flag)
        .collect();
    let hardware = read("address");
    let is_all_zeros = hardware.bytes().all(|byte| byte == b'0' || byte == b':');
    json!({
        "flags": flags.join("|"),
        "hardware_address": if is_all_zeros { "" } else { &hardware },
        "addresses": [],
    })
}

fn prefix_length(address: &if_addrs::IfAddr) -> u8 {
    match address {
        if_addrs::IfAddr::V4(v4) => v4.prefixlen,
        if_addrs::IfAddr::V6(v6) => v6.prefixlen,
    }
}

/// Describes the store's consensus state, membership and files.
fn store_section(state: &ApiState, backend: &Backend, status: &NodeStatus) -> Value {
    let node = backend.service.node();
    let config = &state.options.store;
    // Report the leader only once this node is ready, because deployment tools assume that a node with a leader can
    // serve requests.
    let leader = if status.ready { status.leader.as_ref() } else { None };
    let nodes: Vec<Value> = status.members.iter().map(describe_member).collect();
    let bytes = store::environment::measure_directory_bytes(&config.dir);
    let disk_budget = node.storage().measure_disk_budget();
    json!({
        "open": true,
        "ready": status.ready,
        "node_id": status.peer.name,
        "addr": status.peer.address,
        "cluster_id": format!("{:016x}", status.cluster_id),
        "cluster_version": status.cluster_version.number(),
        "upgrade_waits_for": status.upgrade_waits_for,
        "leader": {
            "node_id": leader.map_or("", |leader| &leader.name),
            "addr": leader.map_or("", |leader| &leader.address),
        },
        "nodes": nodes,
        "raft": raft_section(state, status),
        "divergence": divergence_section(&status.health),
        "clock_skew": clock_skew_section(status),
        "idempotency_keys": idempotency_keys_section(&status.known_keys),
        "jobs": status.jobs.iter().map(describe_job).collect::<Value>(),
        "disk_budget": {"used": disk_budget.used_bytes, "limit": disk_budget.limit_bytes},
        "load_check": load_check_section(status),
        "fsm_index": status.applied.index,
        "fsm_term": status.applied.term,
        "db_applied_index": status.applied.index,
        "apply_timeout": duration::format_duration(config.apply_timeout),
        "heartbeat_timeout": duration::format_duration(config.election_timeout),
        "election_timeout": duration::format_duration(config.election_timeout),
        "commit_timeout": duration::format_duration(config.heartbeat_interval),
        "reap_timeout": duration::format_duration(config.reap_timeouts.voter),
        "reap_read_only_timeout": duration::format_duration(config.reap_timeouts.replica),
        "snapshot_interval": "0s",
        "snapshot_cas": {"owner": null},
        "no_freelist_sync": true,
        "request_marshaler": {"compression_size": 0, "compression_batch": 0, "force_compression": false},
        "observer": {"observed": 0, "dropped": 0},
        "snapshot_threshold": config.snapshot_entries,
        "trailing_logs": config.snapshot_entries + config.snapshot_entries / 4,
        "snapshot_store": snapshot_store_section(&config.dir, status),
        "dir": config.dir.display().to_string(),
        "dir_size": bytes,
        "dir_size_friendly": format_size(bytes),
        "disk": disk_section(config),
        "cdc": {"enabled": backend.cdc_status.sink().is_some(), "registered": node.change_capture().is_enabled()},
        "db_conf": db_conf_section(status),
        "sqlite3": sqlite_section(node, status),
    })
}

/// Returns the settings that the database is opened with.
fn db_conf_section(status: &NodeStatus) -> Value {
    let mut section = json!({"fk_constraints": status.enforces_foreign_keys});
    if !status.extensions.paths.is_empty() {
        section["extensions"] = json!(status.extensions.paths);
    }
    section
}

/// Describes the validation of an uploaded database file, which this node checks before loading it. Returns `null` if
/// no validation is in progress.
fn load_check_section(status: &NodeStatus) -> Value {
    let Some(check) = status.load_check else {
        return Value::Null;
    };
    json!({
        "size": check.bytes,
        "size_friendly": format_size(check.bytes),
        "check_duration": duration::format_duration(check.started.elapsed()),
    })
}

/// Describes the free disk space for the data directory, and the threshold below which writes are rejected. Returns
/// `null` if the free space is unknown.
fn disk_section(config: &Config) -> Value {
    let Some(free) = free_disk_bytes(&config.dir) else {
        return Value::Null;
    };
    json!({
        "free": free,
        "free_friendly": format_size(free),
        "write_threshold": config.disk_watermark,
        "write_threshold_friendly": format_size(config.disk_watermark),
    })
}

/// Describes a transfer, backup or restore. The sizes and the time left refer to its current phase.
fn describe_job(job: &JobStatus) -> Value {
    json!({
        "kind": job.kind.name(),
        "peer": job.peer,
        "phase": job.phase.name(),
        "done_bytes": job.done_bytes,
        "total_bytes": (job.total_bytes > 0).then_some(job.total_bytes),
        "seconds": job.elapsed.as_secs(),
        "seconds_left": job.time_left.map(|time| time.as_secs()),
    })
}

fn describe_member(member: &ClusterMember) -> Value {
    let mut node = json!({
        "id": member.peer.name,
        "addr": member.peer.address,
        "suffrage": if member.is_active_voter() { "voter" } else { "nonvoter" },
    });
    if member.catching_up {
        node["catching_up"] = json!(true);
    }
    node
}

fn raft_section(state: &ApiState, status: &NodeStatus) -> Value {
    let config = &state.options.store;
    let voters = status.members.iter().filter(|member| member.is_active_voter());
    let is_other = |member: &&ClusterMember| member.peer.id != status.peer.id;
    json!({
        "state": match status.role {
            Role::Leader => "Leader",
            Role::Follower => "Follower",
            Role::Candidate => "Candidate",
            Role::Shutdown => "Shutdown",
        },
        "voter": status.voter,
        "term": status.term,
        "last_log_index": status.last_log.index,
        "last_log_term": status.last_log.term,
        "flushed_index": status.flushed,
        "commit_index": status.committed,
        "applied_index": status.applied.index,
        "applying_index": status.applying.map_or(0, |(index, _)| index),
        "apply_duration": duration::format_duration(status.applying.map_or(Duration::ZERO, |(_, since)| since)),
        "apply_wait_reason": status.apply_wait_reason.as_deref().unwrap_or_default(),
        "blocked_index": status.blocked_entry.as_ref().map_or(0, |entry| entry.index),
        "fsm_pending": status.committed.saturating_sub(status.applied.index),
        "last_snapshot_index": status.snapshot.index,
        "last_snapshot_term": status.snapshot.term,
        "purged_index": status.purged,
        "num_peers": voters.filter(is_other).count(),
        "last_contact": last_contact(status),
        "latest_configuration": format_membership(status),
        "latest_configuration_index": status.membership_index,
        "log_size": status.log_bytes,
        "log_size_friendly": format_size(status.log_bytes),
        "protocol_version": 1,
        "protocol_version_min": 1,
        "protocol_version_max": 1,
        "snapshot_version_min": 1,
        "snapshot_version_max": 1,
        "log_flushes": status.log_flushes,
        "config": {
            "LocalID": status.peer.name,
            "HeartbeatTimeout": to_nanos(config.election_timeout),
            "ElectionTimeout": to_nanos(config.election_timeout),
            "CommitTimeout": to_nanos(config.heartbeat_interval),
            "SnapshotThreshold": config.snapshot_entries,
            "LogLevel": state.options.log_level,
        },
    })
}

fn divergence_section(health: &DatabaseHealth) -> Value {
    let hash =
        |hash: Option<StateHash>| hash.map(|hash| json!({"index": hash.index, "hash": format!("{:016x}", hash.hash)}));
    let verification = &health.verification;
    // If the latest pass could not check every table, the result of an earlier pass no longer applies.
    let hashed_index = health.content.map_or(0, |content| content.index);
    let integrity_check = health.integrity_check.filter(|check| check.index >= hashed_index);
    json!({
        "quarantined": health.quarantine.is_some(),
        "reason": health.quarantine.as_deref().unwrap_or_default(),
        "corruption": health.corruption.as_deref().unwrap_or_default(),
        "quarantines": health.quarantines,
        "last_quarantine": health.last_quarantine,
        "resyncs": health.resyncs,
        "sqlite_versions": health.sqlite_versions,
        "content": hash(health.content),
        "intact": integrity_check.map(|check| check.hash == INTACT && health.corruption.is_none()),
        "verification": {
            "index": verification.pass_index,
            "running": verification.running.map(describe_progress),
            "error": verification.error.as_deref().unwrap_or_default(),
            "last": verification.last.map(|last| json!({"index": last.index, "hash": format!("{:016x}", last.hash)})),
            "age_seconds": verification.age.as_secs(),
        },
        "hashing": health.hashing.map(describe_progress),
    })
}

fn describe_progress(progress: ProgressEstimate) -> Value {
    json!({"percent": progress.percent, "seconds_left": progress.time_left.map(|time| time.as_secs())})
}

/// Returns each node's clock skew in seconds, keyed by node ID. A positive value means that the node's clock is ahead.
/// Nodes without significant skew are omitted.
fn clock_skew_section(status: &NodeStatus) -> Value {
    let seconds = |(node, us): &(String, i64)| (node.clone(), json!(*us as f64 / 1e6));
    Value::Object(status.clock_skews_us.iter().map(seconds).collect())
}

/// Describes the idempotency keys that this node still stores. They include every key that was used after the log index
/// `known_since_index`.
fn idempotency_keys_section(known: &KnownKeys) -> Value {
    let since = u64::try_from(known.since_us).ok().filter(|us| *us > 0);
    let since = since.map(|us| writer::format_time(SystemTime::UNIX_EPOCH + Duration::from_micros(us)));
    json!({
        "count": known.count,
        "known_since_index": known.since_index,
        "known_since": since,
    })
}

/// Returns the time since the last contact with the leader: 0 on the leader itself, or `never` if there has been none.
fn last_contact(status: &NodeStatus) -> Value {
    match (status.role, status.last_contact) {
        (Role::Leader, _) => json!(0),
        (Role::Follower | Role::Candidate | Role::Shutdown, None) => json!("never"),
        (Role::Follower | Role::Candidate | Role::Shutdown, Some(since)) => json!(duration::format_duration(since)),
    }
}

fn format_membership(status: &NodeStatus) -> String {
    let members: Vec<String> = status
        .members
        .iter()
        .map(|member| {
            let suffrage = if member.is_active_voter() { "Voter" } else { "Nonvoter" };
            format!(
                "{{Suffrage:{suffrage} ID:{} Address:{}}}",
                member.peer.name, member.peer.address
            )
        })
        .collect();
    format!("[{}]", members.join(" "))
}

/// Describes the Raft snapshots in rqlite's format. There is at most one, because the database file itself serves as
/// the snapshot. The snapshot's ID has the form `TERM-INDEX`.
fn snapshot_store_section(dir: &Path, status: &NodeStatus) -> Value {
    let Position { term, index } = status.snapshot;
    let ids: Vec<String> = (index > 0).then(|| format!("{term}-{index}")).into_iter().collect();
    json!({
        "dir": dir.display().to_string(),
        "dir_size": status.database_file_bytes(""),
        "snapshots": ids,
    })
}

fn to_nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Formats a byte count in human-readable units, e.g. `0 B`, `25 kB` or `4.2 MB`.
fn format_size(bytes: u64) -> String {
    const UNITS: [&str; 6] = ["B", "kB", "MB", "GB", "TB", "PB"];
    let mut value = bytes as f64;
    let mut unit = 0;
    while value >= 1000.0 && unit + 1 < UNITS.len() {
        value /= 1000.0;
        unit += 1;
    }
    if unit == 0 || value >= 10.0 {
        format!("{value:.0} {}", UNITS[unit])
    } else {
        format!("{value:.1} {}", UNITS[unit])
    }
}
