//! Running queries (`/quorlite/queries`), statement statistics (`/quorlite/statements`), recent cluster events
//! (`/quorlite/events`) and current problems (`/quorlite/problems`). Each can combine the data of all members.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::time::{Duration, UNIX_EPOCH};

use hyper::{Method, StatusCode};
use service::activity::{
    ActivityRequest, ClusterActivity, QueryKind, QuerySummary, ReportedEvent, StatementCounters, StatementSummary,
};
use service::problems::ReportedProblem;
use service::{FailureKind, Permission};

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Always;
use crate::endpoint::{ApiRoute, GET, HandlerResult, json_route};
use crate::json::writer::{self, JsonWriter, Pretty};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/quorlite/queries", Exactly, &[Method::GET, Method::DELETE], Permission::LeaderOps, Always(|request| Box::pin(handle_queries(request)))),
    json_route("/quorlite/statements", Exactly, &[Method::GET, Method::DELETE], Permission::LeaderOps, Always(|request| Box::pin(handle_statements(request)))),
    json_route("/quorlite/events", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_events(request)))),
    json_route("/quorlite/problems", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_problems(request)))),
];

/// The number of queries, statements or events in a response, unless the request sets `limit`.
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

async fn handle_queries(request: &mut ApiRequest) -> HandlerResult {
    if request.method == Method::DELETE {
        return cancel_query(request).await;
    }
    if !request.params.has_flag("cluster") && !request.params.has_flag("node") {
        let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
        json.begin_object();
        json.key("queries").begin_array();
        let queries = request
            .state
            .startup
            .backend()
            .map(|backend| backend.service.activity().list_queries());
        for query in queries.unwrap_or_default() {
            write_query(&mut json, None, &query);
        }
        json.end_array();
        json.end_object();
        return Ok(ApiResponse::json(json.out));
    }
    let selection = ActivityRequest {
        wants_queries: true,
        ..ActivityRequest::default()
    };
    respond(request, selection, |json, activity, limit| {
        json.key("queries").begin_array();
        for (node, query) in activity.queries.iter().take(limit) {
            write_query(json, Some(node), query);
        }
        json.end_array();
        json.key("count").integer(activity.query_count);
    })
    .await
}

/// Cancels a query on the member that the `node` parameter names, or on this node.
async fn cancel_query(request: &mut ApiRequest) -> HandlerResult {
    let Some(id) = request.params.text("id").and_then(|id| id.parse().ok()) else {
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, "id is not a valid integer").into());
    };
    let selection = ActivityRequest {
        cancels_query: Some(id),
        ..ActivityRequest::default()
    };
    let (place, is_canceled) = match request.params.text("node").map(Cow::into_owned) {
        None => (
            "this node".to_owned(),
            request
                .state
                .startup
                .report_activity(selection)
                .is_ok_and(|activity| activity.has_canceled_query),
        ),
        Some(node) => {
            let activity = collect_activity(request, selection).await?;
            if let Some(error) = activity.members.iter().find_map(|member| member.error.as_ref()) {
                let text = format!("node {node} did not confirm that it canceled query {id}: {error}");
                return Err(ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, text).into());
            }
            (format!("node {node}"), activity.has_canceled_query)
        }
    };
    if !is_canceled {
        let text = format!("query {id} is not running on {place}");
        return Err(ApiResponse::failure(StatusCode::NOT_FOUND, text).into());
    }
    Ok(ApiResponse::empty(StatusCode::OK))
}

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
    let mut activity = collect_activity(request, selection).await?;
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

/// Carries out `selection` on the member that the `node` parameter names, or on all members.
async fn collect_activity(
    request: &mut ApiRequest,
    selection: ActivityRequest,
) -> Result<ClusterActivity, Box<ApiResponse>> {
    let Some(backend) = request.state.startup.backend() else {
        // A node that is starting does not contact the other members.
        let activity = request.state.startup.report_activity(selection);
        return activity.map_err(|error| Box::new(ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, error)));
    };
    let node = request.params.text("node");
    let collected = backend
        .service
        .activity()
        .collect(&request.caller, selection, node.as_deref());
    collected.await.map_err(|error| {
        let status = match error.kind() {
            FailureKind::Rejected => StatusCode::BAD_REQUEST,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Box::new(ApiResponse::failure(status, error))
    })
}

fn write_query(json: &mut JsonWriter, node: Option<&str>, query: &QuerySummary) {
    json.begin_object();
    if let Some(node) = node {
        json.key("node").string(node);
    }
    json.key("id").integer(query.id);
    json.key("kind").string(match query.kind() {
        QueryKind::Read => "read",
        QueryKind::Write => "write",
        QueryKind::WaitingWrite => "waiting_write",
    });
    json.key("sql").string(&query.sql);
    json.key("age").seconds(Duration::from_nanos(query.age_ns));
    json.key("client");
    match &query.client {
        Some(client) => json.string(client),
        None => json.null(),
    }
    json.end_object();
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
