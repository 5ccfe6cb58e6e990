//! Runs the shell's own queries, e.g. to list the columns of a table. Their results are not printed.

use std::io;

use serde_json::Value;

use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, SessionHeaders, Upload};
use crate::results::{self, CellValue, ResultSink, ResultSummary};
use crate::syntax::parse_error_subject;

/// Runs one of the shell's internal queries, and returns its rows as strings. If `transaction` contains a token, the
/// query runs inside that transaction. If `timeout` is [`RequestTimeout::Short`], the node reads its local database
/// without contacting the leader.
pub fn query_rows(
    client: &ApiClient,
    query: &str,
    timeout: RequestTimeout,
    transaction: Option<&str>,
) -> Result<Vec<Vec<String>>, ClientError> {
    let level = if timeout == RequestTimeout::Short {
        "none"
    } else {
        "weak"
    };
    fetch_rows(client, make_json_body(&[query]), level, timeout, transaction)
}

/// Like [`query_rows`], with the read consistency `level`.
pub fn query_rows_at_level(
    client: &ApiClient,
    query: &str,
    level: &str,
    transaction: Option<&str>,
) -> Result<Vec<Vec<String>>, ClientError> {
    let body = make_json_body(&[query]);
    fetch_rows(client, body, level, RequestTimeout::Default, transaction)
}

/// Runs `queries` on the node's local database with a short timeout, and returns the rows of those that succeed.
pub fn query_rows_ignoring_errors(client: &ApiClient, queries: &[&str]) -> Result<Vec<Vec<String>>, ClientError> {
    let path = make_query_path("none");
    let request = OutgoingRequest::post(&path, make_json_body(queries)).with_timeout(RequestTimeout::Short);
    let mut rows = RowCollector::default();
    results::parse_response(client.fetch(&request)?, &mut rows)?;
    Ok(rows.rows)
}

/// Returns the rows of `EXPLAIN QUERY PLAN` for `statement`, with NULL as the value of each parameter. The plan of a
/// write depends on the `session`'s foreign key setting.
pub fn query_plan(
    client: &ApiClient,
    statement: &str,
    level: &str,
    session: &SessionHeaders,
) -> Result<Vec<Vec<String>>, ClientError> {
    let parameter_count = sql_syntax::parameter_names(statement).map_or(0, |names| names.len());
    let mut explain = vec![Value::Null; 1 + parameter_count];
    explain[0] = format!("EXPLAIN QUERY PLAN {statement}").into();
    let body = Upload::json(Value::from([explain]).to_string());
    let path = make_query_path(level);
    let request = OutgoingRequest::post(&path, body);
    let request = match &session.transaction {
        // The transaction already has the setting, and its session would expect the shell to keep the next state.
        Some(token) => request.in_transaction(Some(token)),
        None => request.in_session(session),
    };
    collect_rows(client, &request)
}

fn make_query_path(level: &str) -> String {
    format!("db/query?skip_statistics&level={level}")
}

fn fetch_rows(
    client: &ApiClient,
    body: Upload,
    level: &str,
    timeout: RequestTimeout,
    transaction: Option<&str>,
) -> Result<Vec<Vec<String>>, ClientError> {
    let path = make_query_path(level);
    let request = OutgoingRequest::post(&path, body)
        .with_timeout(timeout)
        .in_transaction(transaction);
    collect_rows(client, &request)
}

fn collect_rows(client: &ApiClient, request: &OutgoingRequest<'_>) -> Result<Vec<Vec<String>>, ClientError> {
    let mut rows = RowCollector::default();
    results::parse_response(client.fetch(request)?, &mut rows)?;
    match rows.error {
        Some(error) => Err(ClientError::Request(error)),
        None => Ok(rows.rows),
    }
}

/// Makes the connected node parse `texts` without executing them. Returns SQLite's syntax error for each text, or `None`
/// if it has none.
pub fn check_syntax(client: &ApiClient, texts: &[&str]) -> Result<Vec<Option<String>>, ClientError> {
    if texts.is_empty() {
        return Ok(Vec::new());
    }
    let request = OutgoingRequest::post("db/sql", make_json_body(texts)).with_timeout(RequestTimeout::Short);
    let response = client.fetch(&request)?.json()?;
    let results = response["results"].as_array().map_or(&[][..], Vec::as_slice);
    // Accept only SQLite's own messages. An rqlite server uses another parser here, which rejects some valid SQL.
    let is_from_sqlite = |message: &&str| parse_error_subject(message).is_some();
    let errors = results
        .iter()
        .map(|result| result["error"].as_str().filter(is_from_sqlite));
    Ok(errors.map(|error| error.map(str::to_owned)).collect())
}

/// Encodes statements as a JSON request body.
pub fn make_json_body(texts: &[&str]) -> Upload {
    Upload::json(Value::from(texts).to_string())
}

/// Collects rows as text.
#[derive(Default)]
struct RowCollector {
    rows: Vec<Vec<String>>,
    error: Option<String>,
}

impl ResultSink for RowCollector {
    fn push_row(&mut self, cells: &[CellValue<'_>]) -> io::Result<()> {
        self.rows
            .push(cells.iter().map(|cell| cell.to_text("").into_owned()).collect());
        Ok(())
    }

    fn end_result(&mut self, summary: ResultSummary) -> io::Result<()> {
        self.error = self.error.take().or(summary.error);
        Ok(())
    }
}
