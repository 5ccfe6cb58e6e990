//! Diagnostic endpoints: the node's metrics for Prometheus (`/metrics`), for rqlite's tools (`/debug/vars`) and for the
//! console's charts (`/quorlite/metrics`), the licenses and the OpenAPI document.

use std::collections::BTreeMap;

use hyper::StatusCode;
use serde_json::{Value, json};
use service::Permission;

use crate::ApiState;
use crate::endpoint::PathMatch::{Exactly, Prefix};
use crate::endpoint::RouteHandler::Always;
use crate::endpoint::{ANY_METHOD, ApiRoute, GET, HandlerResult, json_route, plain_route};
use crate::json::writer::{JsonWriter, Pretty};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    plain_route("/metrics", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_metrics(request)))),
    json_route("/debug/vars", Exactly, ANY_METHOD, Permission::Status, Always(|request| Box::pin(handle_vars(request)))),
    plain_route("/debug/pprof", Prefix, ANY_METHOD, Permission::Status, Always(|request| Box::pin(handle_pprof(request)))),
    json_route("/quorlite/metrics", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_metric_samples(request)))),
    plain_route("/licenses", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_licenses(request)))),
    plain_route("/openapi.yaml", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_openapi(request)))),
];

/// The group and the key of a counter in `/debug/vars`, and the name and the label of the metric that it shows.
pub type ExpvarAlias = (
    &'static str,
    &'static str,
    &'static str,
    Option<(&'static str, &'static str)>,
);

/// The counters that tools for rqlite read from `/debug/vars`. New metrics do not need an alias.
#[rustfmt::skip]
pub const EXPVAR_ALIASES: &[ExpvarAlias] = &[
    ("cluster", "num_client_force_new_conn", "quorlite_peer_reconnects_total", None),
    ("cluster", "num_join_req", "quorlite_peer_requests_received_total", Some(("type", "join"))),
    ("http", "auth_fail", "quorlite_http_authorizations_total", Some(("outcome", "denied"))),
    ("http", "auth_ok", "quorlite_http_authorizations_total", Some(("outcome", "allowed"))),
    ("http", "backups", "quorlite_http_requests_total", Some(("path", "/db/backup"))),
    ("http", "executions", "quorlite_http_requests_total", Some(("path", "/db/execute"))),
    ("http", "loads", "quorlite_http_requests_total", Some(("path", "/db/load"))),
    ("http", "queries", "quorlite_http_requests_total", Some(("path", "/db/query"))),
    ("http", "requests", "quorlite_http_requests_total", Some(("path", "/db/request"))),
    ("http", "user_reaps", "quorlite_http_requests_total", Some(("path", "/reap"))),
    ("http", "user_snapshots", "quorlite_http_requests_total", Some(("path", "/snapshot"))),
    ("http", "queued_executions", "quorlite_http_queued_writes_total", None),
    ("http", "queued_executions_failed", "quorlite_queue_batches_total", Some(("outcome", "failed"))),
    ("store", "num_ignored_joins", "quorlite_joins_total", Some(("outcome", "unchanged"))),
    ("store", "num_removed_before_joins", "quorlite_joins_total", Some(("outcome", "replaced"))),
    ("store", "num_restores", "quorlite_snapshots_installed_total", None),
    ("store", "num_restores_start_skipped", "quorlite_started_with_database", None),
    ("store", "num_snapshots", "quorlite_snapshots_total", None),
    ("uploader", "num_uploads_fail", "quorlite_auto_backup_uploads_total", Some(("outcome", "failed"))),
    ("uploader", "num_uploads_ok", "quorlite_auto_backup_uploads_total", Some(("outcome", "ok"))),
    ("uploader", "num_uploads_skipped", "quorlite_auto_backup_skipped_total", Some(("reason", "unchanged"))),
    ("uploader", "num_uploads_skipped_id", "quorlite_auto_backup_skipped_total", Some(("reason", "already_stored"))),
];

async fn handle_metrics(request: &mut ApiRequest) -> HandlerResult {
    let metrics = request.state.ingress.metrics.clone();
    match tokio::task::spawn_blocking(move || metrics.encode()).await {
        Ok(text) => Ok(ApiResponse {
            content_type: metrics::CONTENT_TYPE,
            ..ApiResponse::text(StatusCode::OK, text)
        }),
        Err(error) => Err(ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error).into()),
    }
}

/// Responds in the format of Go's expvar package, with one variable per line.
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
fn collect_vars(state: &ApiState) -> BTreeMap<&'static str, Value> {
    let mut vars = BTreeMap::from([
        ("cmdline", json!(state.options.command_line)),
        // rqlite may rebuild its database from a snapshot at startup. Quorlite never does.
        ("store", json!({"num_restores_start": 0})),
    ]);
    for (group, key, name, label) in EXPVAR_ALIASES {
        // A metric does not exist until its component has started, e.g. without automatic backups.
        let value = state.ingress.metrics.value(name, label.as_slice()).unwrap_or(0);
        vars.entry(group).or_default()[key] = value.into();
    }
    vars
}

/// Returns this node's metric samples from the last 15 minutes, for the console's charts.
async fn handle_metric_samples(request: &mut ApiRequest) -> HandlerResult {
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
