//! Parses the statements and options of an SQL request.

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, StatusCode};
use protocol::error::SqlError;
use protocol::request::Statement;
use protocol::rows::{ResultEnd, RowSink};
use service::SqlRequest;
use service::read::run_cpu_bound;
use xxhash_rust::xxh3::xxh3_64;

use crate::json::reader::{self, ParseError};
use crate::json::results::{ElementShape, ResponseTail, ResultsWriter};
use crate::request::{ApiRequest, parse_idempotency_key, to_nonzero_micros};
use crate::response::{self, ApiResponse};

/// The path of the query endpoint, which is the only endpoint that encodes its results as [`ElementShape::Query`].
pub const QUERY_PATH: &str = "/db/query";

/// The error message for SQL text that is not valid UTF-8.
pub const INVALID_UTF8_MESSAGE: &str = "string field contains invalid UTF-8";

/// The error message for a JSON body that was sent as `text/plain`, which is the default content type of JavaScript's
/// `fetch`. The message starts with the error that SQLite would report.
const JSON_AS_TEXT_MESSAGE: &str = "near \"[\": syntax error; the body looks like JSON, but Content-Type: text/plain means plain SQL; send \
     Content-Type: application/json";

/// The unparsed statements of a request.
pub enum RawStatements {
    /// A JSON body.
    Json(Bytes),
    /// Plain SQL text. An empty string contains no statements.
    Text(Bytes),
}

/// Parses the queries of a read request. They come from the `q` parameter of a GET request, and from the body
/// otherwise.
///
/// # Errors
///
/// Returns the response to send if the request is invalid or has no statements.
pub async fn parse_read_request(request: &mut ApiRequest) -> Result<SqlRequest, Box<ApiResponse>> {
    let source = if request.method == Method::GET {
        RawStatements::Text(request.params.bytes("q").unwrap_or_default().to_vec().into())
    } else {
        let body = request.read_body().await?;
        if request.is_plain_text() {
            RawStatements::Text(body)
        } else {
            RawStatements::Json(body)
        }
    };
    parse_request(request, &source)
}

/// Like [`parse_read_request`], for `/db/request`.
pub async fn parse_mixed_request(request: &mut ApiRequest) -> Result<SqlRequest, Box<ApiResponse>> {
    let source = RawStatements::Json(request.read_body().await?);
    parse_write_request(request, &source)
}

/// Parses the statements of a write request, and determines whether they run in a single transaction.
pub fn parse_write_request(request: &ApiRequest, source: &RawStatements) -> Result<SqlRequest, Box<ApiResponse>> {
    let mut sql = parse_request(request, source)?;
    // By default, a single statement runs in autocommit mode, as in SQLite.
    let by_default = request.state.options.atomic_requests && sql.statements.len() > 1;
    sql.atomic = request.params.has_flag("transaction") || request.params.atomic().unwrap_or(by_default);
    Ok(sql)
}

/// Parses a request's statements, read options and idempotency key.
///
/// # Errors
///
/// Returns the response to send if the request is invalid or has no statements.
fn parse_request(request: &ApiRequest, source: &RawStatements) -> Result<SqlRequest, Box<ApiResponse>> {
    let mut statements = match source {
        RawStatements::Json(bytes) => parse_json_statements(bytes).map_err(|error| invalid_body_response(&error))?,
        RawStatements::Text(bytes) if bytes.is_empty() => Vec::new(),
        // No SQL statement starts with `[`, so the client has probably sent JSON with the wrong content type.
        RawStatements::Text(bytes) if bytes.trim_ascii_start().starts_with(b"[") => {
            return Err(Box::new(statements_failed_response(request, [JSON_AS_TEXT_MESSAGE])));
        }
        RawStatements::Text(bytes) => match String::from_utf8_lossy(bytes) {
            Cow::Borrowed(text) => vec![Statement::new(text)],
            Cow::Owned(_) => {
                let style = request.params.style();
                return Err(Box::new(response::request_failed(style, INVALID_UTF8_MESSAGE, None)));
            }
        },
    };
    let (RawStatements::Json(bytes) | RawStatements::Text(bytes)) = source;
    let key = parse_idempotency_key(&request.headers, request.caller.identity.name(), || xxh3_64(bytes))?;
    if statements.is_empty() {
        return Err(Box::new(empty_request_response(request)));
    }
    let qualifies_columns = request.params.has_flag("qualify_columns");
    for statement in &mut statements {
        statement.qualifies_columns = qualifies_columns;
    }
    let metrics = &request.state.sql_metrics;
    metrics.parse.observe(request.caller.started_at.elapsed());
    metrics.count_statements(request.uri.path(), statements.len());
    Ok(SqlRequest {
        statements,
        atomic: false,
        key,
        read: Some(request.params.query_consistency()),
        db_timeout_us: request.params.db_timeout().map_or(0, to_nonzero_micros),
        skips_statistics: request.params.has_flag("skip_statistics"),
        timings: request.params.has_flag("timings"),
        ..SqlRequest::default()
    })
}

/// Parses a JSON body without stalling other tasks. The size passed to `run_cpu_bound` is divided by 8, because parsing
/// is about eight times as fast as encoding rows.
pub fn parse_json_statements(body: &[u8]) -> Result<Vec<Statement>, ParseError> {
    run_cpu_bound(body.len() as u64 / 8, || reader::parse_statements(body))
}

/// Returns the number of results of `statements`. An empty string has none.
pub fn count_results(statements: &[Statement]) -> usize {
    statements.iter().filter(|statement| !statement.sql.is_empty()).count()
}

/// Builds the response to a request whose statements have failed with `errors` before they ran.
pub fn statements_failed_response(
    request: &ApiRequest,
    errors: impl IntoIterator<Item = impl Into<String>>,
) -> ApiResponse {
    let shape = if request.uri.path().starts_with(QUERY_PATH) {
        ElementShape::Query
    } else {
        ElementShape::Mixed
    };
    let mut results = ResultsWriter::new(request.params.style(), shape);
    for error in errors {
        let _ = results.end(ResultEnd::Failed(SqlError::with_code(0, error)), Duration::ZERO);
    }
    let tail = ResponseTail {
        elapsed: request.caller.started_at.elapsed(),
        ..ResponseTail::default()
    };
    ApiResponse::json(results.finish(&tail))
}

/// Builds the response to a request without statements.
fn empty_request_response(request: &ApiRequest) -> ApiResponse {
    let tail = ResponseTail {
        elapsed: request.caller.started_at.elapsed(),
        ..ResponseTail::default()
    };
    response::without_results(request.params.style(), &tail)
}

/// Builds the error response for a body that is not a valid statement list.
pub fn invalid_body_response(error: &ParseError) -> Box<ApiResponse> {
    Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, error.message_with_hint()))
}
