//! Statement statistics (`/quorlite/statements`), recent cluster events (`/quorlite/events`) and current problems
//! (`/quorlite/problems`). Each combines the data of all members.

use std::cmp::Reverse;
use std::time::{Duration, UNIX_EPOCH};

use hyper::{Method, StatusCode};
use service::activity::{ActivityRequest, ClusterActivity, ReportedEvent, StatementCounters, StatementSummary};
use service::problems::ReportedProblem;
use service::{FailureKind, Permission};

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::{ApiRoute, GET, HandlerResult, json_route};
use crate::json::writer::{self, JsonWriter, Pretty};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/quorlite/statements", Exactly, &[Method::GET, Method::DELETE], Permission::LeaderOps, |request| Box::pin(handle_statements(request))),
    json_route("/quorlite/events", Exactly, GET, Permission::Status, |request| Box::pin(handle_events(request))),
    json_route("/quorlite/problems", Exactly, GET, Permission::Status, |request| Box::pin(handle_problems(request))),
];

/// The number of statements or events in a response, unless the request sets `limit`.
const LIMIT_DEFAULT: usize = 100;

/// How long `/quorlite/problems` waits for each member, unless the request sets `timeout`. A new TLS connection takes
/// 5 s at a round-trip time of 1 s.
const PROBLEMS_TIMEOUT_DEFAULT: Duration = Duration::from_secs(7);

/// Returns the value by which statements are sorted.
type SortKey = fn(&StatementCounters) -> u64;

/// The values of the `sort` parameter. The first is the default.
const SORT_KEYS: [(&str, SortKey); 7] = [
    ("total_time", |counters| counters.total_ns),
    ("mean_time", mean_ns),
    ("max_time", |counters| counters.max_ns),
    ("calls", |counters| counters.calls),
    ("rows", |counters| counters.rows),
    ("errors", |counters| counters.errors),
    ("full_scans", |counters| counters.full_scans),
];

/// The first keywords of the statements that have a query plan.
const PLANNED_VERBS: [&str; 7] = ["SELECT", "VALUES", "WITH", "INSERT", "REPLACE", "UPDATE", "DELETE"];

async fn handle_statements(request: &mut ApiRequest) -> HandlerResult {
    let sort = request.params.text("sort");
    let Some((_, sort_key)) = SORT_KEYS
        .iter()
        .find(|(name, _)| sort.as_deref().is_none_or(|sort| sort == *name))
    else {
        let names = SORT_KEYS.map(|(name, _)| name).join(", ");
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, format!("sort must be one of {names}")).into());
    };
    let resets_statistics = request.method == Method::DELETE;
    let selection = ActivityRequest {
        wants_statistics: !resets_statistics,
        resets_statistics,
        ..ActivityRequest::default()
    };
    respond(request, selection, |json, activity, limit| {
        if resets_statistics {
            return;
        }
        let statements = &mut activity.statistics.statements;
        statements.sort_by_key(|statement| Reverse((sort_key(&statement.counters), statement.counters.total_ns)));
        json.key("statements").begin_array();
        statements
            .iter()
            .take(limit)
            .for_each(|statement| write_statement(json, statement));
        json.end_array();
        json.key("count").integer(statements.len());
        json.key("evictions").integer(activity.statistics.evictions);
    })
    .await
}

async fn handle_events(request: &mut ApiRequest) -> HandlerResult {
    let selection = ActivityRequest {
        wants_events: true,
        ..ActivityRequest::default()
    };
    respond(request, selection, |json, activity, limit| {
        json.key("events").begin_array();
        activity
            .events
            .iter()
            .rev()
            .take(limit)
            .for_each(|event| write_event(json, event));
        json.end_array();
    })
    .await
}

async fn handle_problems(request: &mut ApiRequest) -> HandlerResult {
    if request.params.text("timeout").is_none() {
        request.caller.timeout = PROBLEMS_TIMEOUT_DEFAULT;
    }
    let selection = ActivityRequest {
        wants_problems: true,
        ..ActivityRequest::default()
    };
    respond(request, selection, |json, activity, _| {
        let most_urgent = activity.problems.first();
        json.key("status")
            .string(most_urgent.map_or("healthy", |it| &it.problem.severity));
        json.key("problems").begin_array();
        activity
            .problems
            .iter()
            .for_each(|problem| write_problem(json, problem));
        json.end_array();
    })
    .await
}

/// Collects `selection` from the members, and responds with the fields that `write_fields` adds and the list of members.
/// The last argument of `write_fields` is the `limit` parameter.
async fn respond(
    request: &mut ApiRequest,
    selection: ActivityRequest,
    write_fields: impl FnOnce(&mut JsonWriter, &mut ClusterActivity, usize),
) -> HandlerResult {
    let Ok(limit) = request
        .params
        .text("limit")
        .map_or(Ok(LIMIT_DEFAULT), |limit| limit.parse())
    else {
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, "limit is not a valid integer").into());
    };
    let node = request.params.text("node");
    let collected = request
        .service()
        .collect_activity(&request.caller, selection, node.as_deref());
    let mut activity = match collected.await {
        Ok(activity) => activity,
        Err(error) if error.kind() == FailureKind::Rejected => {
            return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, error).into());
        }
        Err(error) => return Err(ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, error).into()),
    };
    let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
    json.begin_object();
    write_fields(&mut json, &mut activity, limit);
    json.key("nodes").begin_array();
    for member in &activity.members {
        json.begin_object();
        json.key("id").string(&member.name);
        if let Some(error) = &member.error {
            json.key("error").string(error);
        }
        json.end_object();
    }
    json.end_array();
    json.end_object();
    Ok(ApiResponse::json(json.out))
}

fn write_statement(json: &mut JsonWriter, StatementSummary { id, sql, counters }: &StatementSummary) {
    json.begin_object();
    json.key("id").string(format!("{id:016x}"));
    json.key("sql").string(sql);
    json.key("calls").integer(counters.calls);
    json.key("total_time").seconds(Duration::from_nanos(counters.total_ns));
    json.key("mean_time").seconds(Duration::from_nanos(mean_ns(counters)));
    json.key("max_time").seconds(Duration::from_nanos(counters.max_ns));
    json.key("rows").integer(counters.rows);
    json.key("errors").integer(counters.errors);
    json.key("full_scans").integer(counters.full_scans);
    let has_plan = sql_syntax::begins_with(sql, &PLANNED_VERBS) && !sql.ends_with(sql_syntax::TRUNCATION_MARK);
    json.key("has_plan").boolean(has_plan);
    json.end_object();
}

fn write_event(json: &mut JsonWriter, ReportedEvent { event, nodes }: &ReportedEvent) {
    json.begin_object();
    json.key("time").string(format_time_us(event.time_us));
    json.key("kind").string(&event.kind);
    json.key("level")
        .string(if event.is_warning { "warning" } else { "info" });
    json.key("summary").string(&event.summary);
    json.key("detail").string(&event.detail);
    json.key("reported_by").begin_array();
    nodes.iter().for_each(|node| json.string(node));
    json.end_array();
    json.end_object();
}

fn write_problem(json: &mut JsonWriter, ReportedProblem { problem, nodes }: &ReportedProblem) {
    json.begin_object();
    json.key("name").string(&problem.name);
    json.key("severity").string(&problem.severity);
    json.key("node").string(&problem.node);
    json.key("since").string(format_time_us(problem.since_us));
    json.key("summary").string(&problem.summary);
    json.key("description").string(&problem.description);
    json.key("remedy").string(&problem.remedy);
    json.key("reported_by").begin_array();
    nodes.iter().for_each(|node| json.string(node));
    json.end_array();
    json.end_object();
}

fn format_time_us(time_us: i64) -> String {
    writer::format_time(UNIX_EPOCH + Duration::from_micros(u64::try_from(time_us).unwrap_or(0)))
}

fn mean_ns(counters: &StatementCounters) -> u64 {
    counters.total_ns / counters.calls.max(1)
}
