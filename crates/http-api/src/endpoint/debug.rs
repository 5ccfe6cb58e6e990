//! Diagnostic endpoints: counters in Go's expvar format (`/debug/vars`), the last 15 minutes of samples for charts
//! (`/quorlite/history`), the licenses and the OpenAPI document.
//!
//! `/debug/vars` includes every map and key that rqlite tools expect. Counters that have no equivalent in Quorlite are
//! always zero.

use std::sync::atomic::{AtomicU64, Ordering};

use hyper::StatusCode;
use memory::ProcessMemory;
use serde_json::{Map, Value, json};
use service::{Permission, Service};

use crate::ApiState;
use crate::endpoint::PathMatch::{Exactly, Prefix};
use crate::endpoint::{ANY_METHOD, ApiRoute, GET, HandlerResult, json_route, plain_route};
use crate::json::writer::{JsonWriter, Pretty};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/debug/vars", Exactly, ANY_METHOD, Permission::Status, |request| Box::pin(handle_vars(request))),
    plain_route("/debug/pprof", Prefix, ANY_METHOD, Permission::Status, |request| Box::pin(handle_pprof(request))),
    json_route("/quorlite/history", Exactly, GET, Permission::Status, |request| Box::pin(handle_history(request))),
    plain_route("/licenses", Exactly, GET, Permission::Status, |request| Box::pin(handle_licenses(request))),
    plain_route("/openapi.yaml", Exactly, GET, Permission::Status, |request| Box::pin(handle_openapi(request))),
];

/// Keys of the `db` map in `/debug/vars` that exist only for compatibility with rqlite and are always zero. SQLite's
/// own counters are reported by `/metrics`.
#[rustfmt::skip]
const DB_COUNTER_KEYS: [&str; 27] = [
    "open_duration_ms", "checkpoint_errors", "checkpointed_moves", "checkpoint_duration_ms",
    "create_compacted_wal_duration_ms", "precompact_wal_size", "compacted_wal_size", "checkpoint_total",
    "checkpoint_busy_errors", "checkpoint_invariant_errors", "checkpoint_partial", "checkpoint_wal_truncated",
    "checkpoints", "executions_force_queries", "backup_step_errors", "backup_step_dones", "backup_sleeps", "preupdates",
    "preupdates_errors", "preupdates_callback_errors", "update_hooks", "update_hooks_callback_errors",
    "update_hooks_errors", "commit_hooks", "dropped_cdc_events", "execution_errors",
    "query_errors",
];

/// Keys of the `store` map in `/debug/vars` that default to zero. Once the store is open, [`collect_vars`] fills in the
/// counters that have an equivalent in Quorlite.
#[rustfmt::skip]
const STORE_COUNTER_KEYS: [&str; 38] = [
    "num_snapshots_failed", "num_user_snapshots_failed", "num_wal_snapshots", "num_wal_snapshots_failed",
    "num_snapshots_full", "num_snapshots_incremental", "num_auto_vacuums", "num_auto_vacuums_failed",
    "auto_vacuum_duration", "num_auto_optimizes", "num_auto_optimizes_failed", "auto_optimize_duration",
    "num_restores_failed", "num_restores_start", "num_restores_start_skipped", "num_recoveries",
    "num_uncompressed_commands", "num_compressed_commands", "num_db_stats_errors", "num_verify_leader",
    "num_verify_leader_failed", "verify_leader_duration", "fsm_apply_duration_us", "snapshot_create_duration",
    "snapshot_sync_duration", "num_snapshot_persists", "num_snapshot_persists_failed", "snapshot_persist_duration",
    "snapshot_crc32_create_duration", "leader_changes_observed", "leader_changes_dropped",
    "failed_heartbeat_observed", "nodes_reaped_ok", "nodes_reaped_failed", "num_joins", "num_ignored_joins",
    "num_removed_before_joins", "num_user_snapshots",
];

/// Keys of the `proto` map in `/debug/vars`, which are always zero.
#[rustfmt::skip]
const PROTO_KEYS: [&str; 7] = [
    "num_requests", "num_compressed_requests", "num_uncompressed_requests", "num_compressed_bytes",
    "num_precompressed_bytes", "num_uncompressed_bytes", "num_compression_misses",
];

/// Keys of the `snapshot` map in `/debug/vars`, which are always zero.
#[rustfmt::skip]
const SNAPSHOT_KEYS: [&str; 15] = [
    "persist_size", "persist_duration_ms", "sink_full_total", "sink_incremental_total", "sink_errors",
    "auto_reap_duration_ms", "reap_execute_duration_ms", "reap_total", "reap_errors", "reap_snapshots", "reap_wals",
    "reap_plan_recovered", "read_timeout_total", "upgrade_ok", "upgrade_fail",
];

/// Keys of the `sql.processor` map in `/debug/vars`. They are always zero, because Quorlite does not rewrite SQL.
const SQL_REWRITER_KEYS: [&str; 2] = ["num_rewritten_stmts", "num_parser_panics"];

async fn handle_vars(request: &mut ApiRequest) -> HandlerResult {
    let mut vars = collect_vars(&request.state);
    if let Some(key) = request.params.text("key") {
        vars.retain(|name, _| *name == key);
    }
    let mut text = String::from("{\n");
    for (position, (name, value)) in vars.iter().enumerate() {
        if position > 0 {
            text.push_str(",\n");
        }
        let mut json = JsonWriter::new(Pretty::from(false));
        json.tree(value);
        text.push_str(&format!("\"{name}\": {}", String::from_utf8_lossy(&json.out)));
    }
    text.push_str("\n}\n");
    Ok(ApiResponse::json(text.into_bytes()))
}

/// Responds with status 404 and a message that Go's `/debug/pprof` profiles are not available.
async fn handle_pprof(_: &mut ApiRequest) -> HandlerResult {
    Err(ApiResponse::failure(
        StatusCode::NOT_FOUND,
        "Go profiles are not available because Quorlite has no Go runtime; use perf to profile this process, and \
         /metrics for its counters",
    )
    .into())
}

/// Builds the top-level variables of `/debug/vars`, keyed by name.
fn collect_vars(state: &ApiState) -> Map<String, Value> {
    let service = &state.service;
    let counters = service.counters();
    let mut vars = Map::new();
    vars.insert("cmdline".to_owned(), json!(state.options.command_line));
    vars.insert("memstats".to_owned(), collect_memstats());
    let mut set = |name: &str, map: Map<String, Value>| vars.insert(name.to_owned(), Value::Object(map));
    set("http", to_expvar_map(counters.requests.all()));
    set("queue", to_expvar_map(counters.queue.all()));
    set(
        "db",
        to_expvar_map(zero_counters(&DB_COUNTER_KEYS).chain(counters.db.all())),
    );
    set("proto", to_expvar_map(zero_counters(&PROTO_KEYS)));
    set("snapshot", to_expvar_map(zero_counters(&SNAPSHOT_KEYS)));
    set("uploader", to_expvar_map(counters.uploader.all()));
    set("downloader", to_expvar_map(counters.downloader.all()));
    set("sql.processor", to_expvar_map(zero_counters(&SQL_REWRITER_KEYS)));
    set("cdc.service", to_expvar_map(cdc_counters(service)));
    for name in ["db.wal", "snapshot.plan"] {
        set(name, Map::new());
    }
    let (Ok(peers), Ok(metrics)) = (service.peer_counters(), service.store_metrics()) else {
        set(
            "store",
            to_expvar_map(zero_counters(&STORE_COUNTER_KEYS).chain(counters.copies.all())),
        );
        return vars;
    };
    let http = counters.requests.all();
    let count = |name: &str| {
        http.iter()
            .find(|(known, _)| *known == name)
            .map_or(0, |(_, value)| *value)
    };
    let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let local = [
        ("num_snapshots", read(&metrics.snapshots_taken)),
        ("num_restores", read(&metrics.snapshots_installed)),
        (
            "num_restores_start_skipped",
            read(&metrics.started_with_existing_database),
        ),
        ("num_recoveries", read(&metrics.recoveries)),
        ("num_user_snapshots", count("user_snapshots")),
        ("num_backups", count("backups")),
        ("num_loads", count("loads")),
        ("num_boots", count("boot")),
        ("leader_changes_observed", read(&metrics.leader_changes)),
        ("nodes_reaped_ok", read(&metrics.nodes_reaped)),
        ("nodes_reaped_failed", read(&metrics.reaps_failed)),
    ];
    set(
        "store",
        to_expvar_map(
            zero_counters(&STORE_COUNTER_KEYS)
                .chain(counters.copies.all())
                .chain(local)
                .chain(peers.store),
        ),
    );
    set("cluster", to_expvar_map(peers.cluster));
    set("mux", to_expvar_map(peers.mux));
    set("proxy", to_expvar_map(counters.proxy.all()));
    vars
}

/// Returns the change data capture counters, or an empty list if `-cdc-config` is not set.
fn cdc_counters(service: &Service) -> Vec<(&'static str, u64)> {
    let cdc = service.cdc();
    if cdc.sink().is_none() {
        return Vec::new();
    }
    let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    let waiting = service
        .change_log()
        .map(|changes| changes.count_after(changes.delivered()));
    vec![
        ("num_events_tx_ok", read(&cdc.num_events_tx_ok)),
        ("num_events_tx_failed", read(&cdc.num_events_tx_failed)),
        ("retries", read(&cdc.retries)),
        ("dropped_failed_to_send", read(&cdc.dropped_failed_to_send)),
        ("num_bytes_tx", read(&cdc.num_bytes_tx)),
        ("fifo_size", waiting.map_or(0, |waiting| waiting.unwrap_or(0))),
    ]
}

fn zero_counters<'a>(names: &'a [&'static str]) -> impl Iterator<Item = (&'static str, u64)> + 'a {
    names.iter().map(|name| (*name, 0))
}

/// Builds one expvar map. For duplicate names, the last counter wins.
fn to_expvar_map(counters: impl IntoIterator<Item = (&'static str, u64)>) -> Map<String, Value> {
    counters
        .into_iter()
        .map(|(name, value)| (name.to_owned(), json!(value)))
        .collect()
}

/// Approximates Go's `memstats` variable from this process's resident and virtual memory sizes, in bytes. `NumGC` is
/// always 0.
fn collect_memstats() -> Value {
    let memory = ProcessMemory::read();
    json!({
        "Alloc": memory.resident,
        "HeapAlloc": memory.resident,
        "HeapInuse": memory.resident,
        "HeapSys": memory.virtual_size,
        "Sys": memory.virtual_size,
        "NumGC": 0,
    })
}

/// Returns this node's metric samples from the last 15 minutes, for the console's charts.
async fn handle_history(request: &mut ApiRequest) -> HandlerResult {
    Ok(ApiResponse::json_value(
        &request.state.history.to_json(),
        request.params.has_flag("pretty"),
    ))
}

const MIT_LICENSE: &str = include_str!("../../../../LICENSE-MIT");
const APACHE_LICENSE: &str = include_str!("../../../../LICENSE-APACHE");
const LICENSES_PREAMBLE: &str =
    "Quorlite is licensed under either the MIT License or the Apache License 2.0, at your option.
It includes SQLite, which is in the public domain. Its dependencies are listed in Cargo.lock, and each
uses one of the licenses listed in deny.toml.

";

/// The OpenAPI description of this API.
const OPENAPI_DOCUMENT: &str = include_str!("../openapi.yaml");

/// The content type of YAML (RFC 9512).
const YAML_CONTENT_TYPE: &str = "application/yaml";

async fn handle_licenses(_: &mut ApiRequest) -> HandlerResult {
    Ok(ApiResponse::text(
        StatusCode::OK,
        format!("{LICENSES_PREAMBLE}{MIT_LICENSE}\n\n{APACHE_LICENSE}"),
    ))
}

async fn handle_openapi(_: &mut ApiRequest) -> HandlerResult {
    let mut response = ApiResponse::text(StatusCode::OK, OPENAPI_DOCUMENT);
    response.content_type = YAML_CONTENT_TYPE;
    Ok(response)
}
