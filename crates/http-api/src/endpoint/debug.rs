//! Diagnostic endpoints: the node's metrics for Prometheus (`/metrics`), its current readings (`/debug/vars`) and their
//! history (`/metrics/samples`, `/metrics/metadata`), the licenses and the OpenAPI document.

use std::time::SystemTime;

use common::duration::format_duration;
use hyper::StatusCode;
use hyper::header::{CACHE_CONTROL, HeaderMap, HeaderValue};
use serde_json::json;
use service::Permission;
use service::read::run_cpu_bound;
use telemetry::history::{SAMPLE_INTERVAL, Sample};
use telemetry::readings;
use telemetry::snapshot::Snapshot;

use crate::endpoint::PathMatch::{Exactly, Prefix};
use crate::endpoint::RouteHandler::Always;
use crate::endpoint::{ANY_METHOD, ApiRoute, GET, HandlerResult, json_route, plain_route};
use crate::json::writer::{JsonWriter, Pretty, format_time};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    plain_route("/metrics", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_metrics(request)))),
    json_route("/metrics/samples", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_samples(request)))),
    json_route("/metrics/metadata", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_metadata(request)))),
    json_route("/debug/vars", Exactly, ANY_METHOD, Permission::Status, Always(|request| Box::pin(handle_vars(request)))),
    plain_route("/debug/pprof", Prefix, ANY_METHOD, Permission::Status, Always(|request| Box::pin(handle_pprof(request)))),
    plain_route("/licenses", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_licenses(request)))),
    plain_route("/openapi.yaml", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_openapi(request)))),
];

/// The approximate size of one sample in a response.
const SAMPLE_JSON_BYTES: u64 = 2500;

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
    let metrics = request.state.ingress.metrics.clone();
    let snapshot = tokio::task::spawn_blocking(move || Snapshot::take(&metrics)).await;
    let snapshot = snapshot.map_err(|error| ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error))?;
    let mut vars = readings::group_values(&readings::read_all(&snapshot));
    if let Some(key) = request.params.text("key") {
        vars.retain(|name, _| *name == key);
    }
    let mut text = String::from("{\n");
    for (position, (name, value)) in vars.iter().enumerate() {
        if position > 0 {
            text.push_str(",\n");
        }
        let mut json = JsonWriter::new(Pretty::from(false));
        json.tree(&json!(value));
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

async fn handle_metadata(request: &mut ApiRequest) -> HandlerResult {
    Ok(ApiResponse::serialize(
        &readings::describe_all(),
        request.params.has_flag("pretty"),
    ))
}

async fn handle_samples(request: &mut ApiRequest) -> HandlerResult {
    let samples = select_samples(request)?;
    let state = &request.state;
    let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
    json.begin_object();
    json.key("cdc_enabled").tree(&json!(state.options.is_cdc_enabled));
    json.key("collection_interval").string(format_duration(SAMPLE_INTERVAL));
    json.key("id").string(&state.options.store.name);
    json.key("start_time").string(format_time(state.started));
    json.key("time").string(format_time(SystemTime::now()));
    json.key("values").begin_array();
    // A whole day takes megabytes, so the response counts toward the memory limit.
    json.out.begin_attempt();
    run_cpu_bound(samples.len() as u64 * SAMPLE_JSON_BYTES, || {
        for sample in &samples {
            json.tree(&sample.to_json());
        }
    });
    json.out.end_attempt().map_err(ApiResponse::from)?;
    json.end_array();
    json.end_object();
    let headers = HeaderMap::from_iter([(CACHE_CONTROL, HeaderValue::from_static("no-store"))]);
    Ok(ApiResponse::json(json.out).with_headers(headers))
}

/// Returns the samples that the parameters `at` and `since` select.
fn select_samples(request: &ApiRequest) -> Result<Vec<Sample>, Box<ApiResponse>> {
    let parse_time_us = |name: &str, text: &str| match text.parse::<jiff::Timestamp>() {
        Ok(time) => Ok(time.as_microsecond()),
        Err(_) => Err(Box::new(ApiResponse::failure(
            StatusCode::BAD_REQUEST,
            format!("{name} must be an RFC3339 timestamp"),
        ))),
    };
    let mut samples = request.state.history.list_samples();
    match (request.params.text("at"), request.params.text("since")) {
        (None, None) => {}
        (None, Some(since)) => {
            let since_us = parse_time_us("since", &since)?;
            samples.retain(|sample| sample.time_us > since_us);
        }
        (Some(at), None) => {
            let at_us = parse_time_us("at", &at)?;
            let Some(sample) = samples.into_iter().rfind(|sample| sample.time_us <= at_us) else {
                let text = "no retained sample at or before the requested time";
                return Err(ApiResponse::failure(StatusCode::NOT_FOUND, text).into());
            };
            samples = vec![sample];
        }
        (Some(_), Some(_)) => {
            return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, "at and since are mutually exclusive").into());
        }
    }
    Ok(samples)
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
