//! Implements `.queries`, `.cancel`, `.statements` and `.events`: the cluster's running statements, its statement
//! statistics and its recent events. The connected node collects them from all members.

use std::io::Write as _;

use common::responses::activity::{
    Collected, EventList, NodeQuery, QueriedNode, QueryList, StatementList, StatementStatistics,
};
use serde::de::DeserializeOwned;

use crate::client::{ClientError, Method, OutgoingRequest, StatusCode};
use crate::output::OutputMode;
use crate::output::text::replace_control_chars;
use crate::results::CellValue;
use crate::shell::command_arguments::require_argument;
use crate::shell::session::Session;

/// The number of statements that `.statements` shows.
const STATEMENT_COUNT: usize = 20;

/// The number of events that `.events` shows by default.
const EVENT_COUNT_DEFAULT: usize = 30;

/// The number of hexadecimal digits of a statement's ID that `.statements` shows.
const SHORT_ID_LENGTH: usize = 8;

/// How long the server waits for each member. A member that is down must not delay the rest of the list for long.
const MEMBER_TIMEOUT: &str = "5s";

/// The arguments of `.statements`, each with the value of the API's `sort` parameter.
const SORT_ORDERS: [(&str, &str); 7] = [
    ("total", "total_time"),
    ("mean", "mean_time"),
    ("max", "max_time"),
    ("calls", "calls"),
    ("rows", "rows"),
    ("errors", "errors"),
    ("scans", "full_scans"),
];

/// Shows the statements that are in progress on any member. Running writes come first, because they block other writes.
pub fn show_queries(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let activity: Collected<QueryList> = fetch_activity(session, Method::GET, "queries?cluster&")?;
    let queries = &activity.data.queries;
    let ages: Vec<String> = queries
        .iter()
        .map(|listed| format!("{:.1}", listed.query.age))
        .collect();
    let rows = queries.iter().zip(&ages).map(|(NodeQuery { node, query }, age)| {
        vec![
            // Each node numbers its own queries.
            CellValue::Text(format!("{node}/{}", query.id).into()),
            CellValue::Text(query.kind.as_str().into()),
            CellValue::Number(age),
            CellValue::Text(query.client.as_deref().unwrap_or("another node").into()),
            CellValue::Text(query.sql.as_str().into()),
        ]
    });
    let is_terminal = session.terminal_size().is_some();
    if is_terminal && queries.is_empty() {
        session.print("No statements are running.")?;
    } else {
        session.print_cells(&["id", "kind", "seconds", "client", "sql"], rows)?;
    }
    if activity.data.count > queries.len() as u64 {
        let notice = format!(
            "Only {} of {} statements are listed.",
            queries.len(),
            activity.data.count
        );
        session.print_error(&notice)?;
    }
    if is_terminal && !queries.is_empty() {
        session.print("Enter .cancel ID to cancel a statement.")?;
    }
    report_missing_members(session, &activity.nodes)
}

/// Cancels the statement whose ID in the output of `.queries` is `argument`.
pub fn cancel_query(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let argument = require_argument(argument, "the ID of a statement, as listed by .queries")?;
    let parts = argument.rsplit_once('/');
    let Some((node, id)) = parts.filter(|(node, id)| !node.is_empty() && id.parse::<u64>().is_ok()) else {
        return Err(ClientError::Usage(format!(
            "invalid ID '{argument}': expected NODE/NUMBER, as listed by .queries"
        )));
    };
    let node: String = form_urlencoded::byte_serialize(node.as_bytes()).collect();
    let path = format!("quorlite/queries?node={node}&id={id}&timeout={MEMBER_TIMEOUT}");
    let request = OutgoingRequest {
        method: Method::DELETE,
        ..OutgoingRequest::get(&path)
    };
    match session.client.fetch(&request).map(drop) {
        Ok(()) => session.print(&format!("Canceled statement {argument}.")),
        Err(ClientError::Status { status, .. }) if status == StatusCode::NOT_FOUND => Err(ClientError::Request(
            format!("could not cancel statement {argument}: it is not running, or its commit has already begun"),
        )),
        Err(error) => Err(error),
    }
}

/// Shows the top statements in the order that `argument` names, or resets the statistics.
pub fn show_statements(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    if argument == "reset" {
        let activity: Collected<()> = fetch_activity(session, Method::DELETE, "statements?")?;
        return match activity
            .nodes
            .iter()
            .find_map(|node| Some((&node.id, node.error.as_ref()?)))
        {
            Some((id, error)) => Err(ClientError::Request(format!(
                "could not reset the statistics of node {id}: {error}"
            ))),
            None => session.print("The statement statistics were reset."),
        };
    }
    let Some((_, sort)) = SORT_ORDERS
        .iter()
        .find(|(name, _)| argument.is_empty() || *name == argument)
    else {
        let names = SORT_ORDERS.map(|(name, _)| name).join(", ");
        return Err(ClientError::Usage(format!(
            "invalid argument '{argument}'. Use one of {names}, reset"
        )));
    };
    let target = format!("statements?sort={sort}&limit={STATEMENT_COUNT}&");
    let activity: Collected<StatementList> = fetch_activity(session, Method::GET, &target)?;
    let numbers: Vec<[String; 6]> = activity.data.statements.iter().map(format_counters).collect();
    let rows = activity
        .data
        .statements
        .iter()
        .zip(&numbers)
        .map(|(statement, numbers)| {
            let id = statement.id.get(..SHORT_ID_LENGTH).unwrap_or(&statement.id);
            let mut cells = vec![CellValue::Text(id.into())];
            cells.extend(numbers.iter().map(|number| CellValue::Number(number)));
            cells.push(CellValue::Text(statement.sql.as_str().into()));
            cells
        });
    let columns = ["id", "calls", "total_ms", "max_ms", "rows", "errors", "scans", "sql"];
    session.print_cells(&columns, rows)?;
    if session.terminal_size().is_some() && !activity.data.statements.is_empty() {
        session.print("Enter .plan ID to see a statement in full, with its query plan.")?;
    }
    report_missing_members(session, &activity.nodes)
}

fn format_counters(statement: &StatementStatistics) -> [String; 6] {
    [
        statement.calls.to_string(),
        format!("{:.2}", statement.total_time * 1e3),
        format!("{:.2}", statement.max_time * 1e3),
        statement.rows.to_string(),
        statement.errors.to_string(),
        statement.full_scans.to_string(),
    ]
}

/// If `argument` has the form of an ID in the output of `.statements`, returns the SQL of that statement. No SQL has that
/// form.
pub fn find_statement(session: &Session, argument: &str) -> Result<Option<String>, ClientError> {
    if argument.len() < SHORT_ID_LENGTH || !argument.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(None);
    }
    let activity: Collected<StatementList> =
        fetch_activity(session, Method::GET, &format!("statements?limit={}&", u32::MAX))?;
    match activity
        .data
        .statements
        .into_iter()
        .find(|statement| statement.id.starts_with(argument))
    {
        Some(statement) if statement.has_plan => Ok(Some(statement.sql)),
        Some(statement) => Err(ClientError::Usage(format!(
            "no query plan is available for this statement: {}",
            statement.sql
        ))),
        None => Err(ClientError::Usage(format!(
            "no statement has the ID {argument}: enter .statements to list the statements"
        ))),
    }
}

/// Shows the latest events, oldest first, so that the newest is next to the prompt.
pub fn show_events(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let invalid = |_| ClientError::Usage(format!("invalid number of events '{argument}'"));
    let count: usize = match argument {
        "" => EVENT_COUNT_DEFAULT,
        count => count.parse().map_err(invalid)?,
    };
    let activity: Collected<EventList> = fetch_activity(session, Method::GET, &format!("events?limit={count}&"))?;
    let rows = activity.data.events.iter().rev().map(|event| {
        // Fractions of a second would only make the table wider.
        let seconds = event.time.split(['.', 'Z']).next().unwrap_or_default();
        [&format!("{seconds}Z"), &event.kind, &event.summary, &event.detail].map(String::clone)
    });
    let rows: Vec<[String; 4]> = rows.collect();
    if session.terminal_size().is_some() && session.settings.mode == OutputMode::Auto {
        // A table would truncate the reasons.
        let mut out = session.result_writer();
        for [time, kind, summary, detail] in &rows {
            let summary = replace_control_chars(summary);
            let detail = replace_control_chars(detail);
            writeln!(out, "{time}  {kind:10}  {summary}").map_err(ClientError::Output)?;
            if !detail.is_empty() {
                writeln!(out, "{:34}{detail}", "").map_err(ClientError::Output)?;
            }
        }
        out.flush().map_err(ClientError::Output)?;
    } else {
        let rows: Vec<Vec<String>> = rows.into_iter().map(Vec::from).collect();
        session.print_table(&["time", "kind", "summary", "detail"], &rows)?;
    }
    report_missing_members(session, &activity.nodes)
}

/// Sends a request for `target`, a path below `/quorlite` whose query string is ready for another parameter.
fn fetch_activity<T: DeserializeOwned>(
    session: &Session,
    method: Method,
    target: &str,
) -> Result<Collected<T>, ClientError> {
    let path = format!("quorlite/{target}timeout={MEMBER_TIMEOUT}");
    let request = OutgoingRequest {
        method,
        ..OutgoingRequest::get(&path)
    };
    session.client.fetch(&request)?.parse()
}

fn report_missing_members(session: &Session, nodes: &[QueriedNode]) -> Result<(), ClientError> {
    for QueriedNode { id, error } in nodes {
        if let Some(error) = error {
            session.print_error(&format!("Node {id} is not included: {error}"))?;
        }
    }
    Ok(())
}
