//! Running queries (`/quorlite/queries`), statement statistics (`/quorlite/statements`), recent cluster events
//! (`/quorlite/events`), current problems (`/quorlite/problems`) and the history of reads (`/quorlite/reads`). Each can
//! combine the data of all members.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use common::responses::activity::{
    Collected, Event, EventList, Health, HealthReport, LocalQueryList, NodeQuery, Problem, QueriedNode, Query,
    QueryList, StatementList, StatementStatistics,
};
use hyper::{Method, StatusCode};
use serde::Serialize;
use serde_json::json;
use service::activity::{
    ActivityRequest, ClusterActivity, QueryKind, QuerySummary, ReadCount, ReportedEvent, StatementCounters,
    StatementSummary,
};
use service::problems::ReportedProblem;
use service::{FailureKind, Permission};

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Always;
use crate::endpoint::{ApiRoute, GET, HandlerResult, json_route};
use crate::json::writer;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/quorlite/queries", Exactly, &[Method::GET, Method::DELETE], Permission::LeaderOps, Always(|request| Box::pin(handle_queries(request)))),
    json_route("/quorlite/statements", Exactly, &[Method::GET, Method::DELETE], Permission::LeaderOps, Always(|request| Box::pin(handle_statements(request)))),
    json_route("/quorlite/events", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_events(request)))),
    json_route("/quorlite/problems", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_problems(request)))),
    json_route("/quorlite/reads", Exactly, GET, Permission::Status, Always(|request| Box::pin(handle_reads(request)))),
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
        let backend = request.state.startup.backend();
        let running = backend.map_or_else(Vec::new, |backend| backend.service.activity().list_queries());
        let list = LocalQueryList {
            queries: running.into_iter().map(describe_query).collect(),
        };
        return Ok(ApiResponse::serialize(&list, request.params.has_flag("pretty")));
    }
    let selection = ActivityRequest {
        wants_queries: true,
        ..ActivityRequest::default()
    };
    respond(request, selection, |activity, limit| {
        let listed = activity.queries.into_iter().take(limit);
        let queries = listed.map(|(node, query)| NodeQuery {
            node,
            query: describe_query(query),
        });
        QueryList {
            queries: queries.collect(),
            count: activity.query_count,
        }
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
    if resets_statistics {
        return respond(request, selection, |_, _| ()).await;
    }
    respond(request, selection, |activity, limit| {
        let mut statements = activity.statistics.statements;
        statements.sort_by_key(|statement| Reverse((sort_key(&statement.counters), statement.counters.total_ns)));
        StatementList {
            count: statements.len() as u64,
            statements: statements.into_iter().take(limit).map(describe_statement).collect(),
            evictions: activity.statistics.evictions,
        }
    })
    .await
}

async fn handle_events(request: &mut ApiRequest) -> HandlerResult {
    let selection = ActivityRequest {
        wants_events: true,
        ..ActivityRequest::default()
    };
    respond(request, selection, |activity, limit| {
        let latest = activity.events.into_iter().rev().take(limit);
        EventList {
            events: latest.map(describe_event).collect(),
        }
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
    respond(request, selection, |activity, _| {
        HealthReport::from_problems(activity.problems.into_iter().map(describe_problem).collect())
    })
    .await
}

async fn handle_reads(request: &mut ApiRequest) -> HandlerResult {
    let selection = ActivityRequest {
        wants_read_counts: true,
        ..ActivityRequest::default()
    };
    respond(request, selection, |activity, _| {
        let mut reads = BTreeMap::new();
        for (node, counts) in activity.read_counts {
            let to_pair = |count: ReadCount| (count.time_us / 1000, count.total);
            reads.insert(node, Vec::from_iter(counts.into_iter().map(to_pair)));
        }
        json!({ "reads": reads })
    })
    .await
}

/// Collects `selection` from the members, and responds with the data that `select_data` returns and the list of members.
/// The last argument of `select_data` is the `limit` parameter.
async fn respond<T: Serialize>(
    request: &mut ApiRequest,
    selection: ActivityRequest,
    select_data: impl FnOnce(ClusterActivity, usize) -> T,
) -> HandlerResult {
    let Ok(limit) = request
        .params
        .text("limit")
        .map_or(Ok(LIMIT_DEFAULT), |limit| limit.parse())
    else {
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, "limit is not a valid integer").into());
    };
    let activity = collect_activity(request, selection).await?;
    let nodes = activity.members.iter().map(|member| QueriedNode {
        id: member.name.clone(),
        error: member.error.clone(),
    });
    let collected = Collected {
        nodes: nodes.collect(),
        data: select_data(activity, limit),
    };
    Ok(ApiResponse::serialize(&collected, request.params.has_flag("pretty")))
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

fn describe_query(query: QuerySummary) -> Query {
    let kind = match query.kind() {
        QueryKind::Read => "read",
        QueryKind::Write => "write",
        QueryKind::WaitingWrite => "waiting_write",
    };
    Query {
        id: query.id,
        kind: kind.to_owned(),
        sql: query.sql,
        age: to_seconds(query.age_ns),
        client: query.client,
    }
}

fn describe_statement(StatementSummary { id, sql, counters }: StatementSummary) -> StatementStatistics {
    let has_plan = sql_syntax::begins_with(&sql, &PLANNED_VERBS) && !sql.ends_with(sql_syntax::TRUNCATION_MARK);
    StatementStatistics {
        id: format!("{id:016x}"),
        sql,
        calls: counters.calls,
        total_time: to_seconds(counters.total_ns),
        mean_time: to_seconds(mean_ns(&counters)),
        max_time: to_seconds(counters.max_ns),
        max_time_at: (counters.max_at_us > 0).then(|| format_time_us(counters.max_at_us)),
        rows: counters.rows,
        errors: counters.errors,
        full_scans: counters.full_scans,
        has_plan,
    }
}

fn describe_event(ReportedEvent { event, nodes }: ReportedEvent) -> Event {
    let level = if event.is_warning { "warning" } else { "info" };
    Event {
        time: format_time_us(event.time_us),
        kind: event.kind,
        level: level.to_owned(),
        summary: event.summary,
        detail: event.detail,
        reported_by: nodes,
    }
}

fn describe_problem(ReportedProblem { problem, nodes }: ReportedProblem) -> Problem {
    let severity = if problem.is_critical() {
        Health::Critical
    } else {
        Health::Warning
    };
    Problem {
        name: problem.name,
        severity,
        node: problem.node,
        since: Some(format_time_us(problem.since_us)),
        summary: problem.summary,
        description: problem.description,
        remedy: problem.remedy,
        reported_by: nodes,
    }
}

fn to_seconds(duration_ns: u64) -> f64 {
    Duration::from_nanos(duration_ns).as_secs_f64()
}

fn format_time_us(time_us: i64) -> String {
    writer::format_time(UNIX_EPOCH + Duration::from_micros(u64::try_from(time_us).unwrap_or(0)))
}

fn mean_ns(counters: &StatementCounters) -> u64 {
    counters.total_ns / counters.calls.max(1)
}
