//! Runs statements: `/db/execute`, `/db/query`, and `/db/request` for both together. `/db/sql` only checks their syntax.

use std::borrow::Cow;
use std::time::{Duration, Instant};

use bytes::Bytes;
use command::request::{Kind, Statement, WriteReply};
use command::rows::{CellRef, End, RowSink};
use command::sql;
use hyper::{Method, StatusCode};
use service::counters::{add, count};
use service::queue::{BODY_BYTES_MAX, QueueResult, Queued};
use service::read::run_long;
use service::{Answer, Error, FailureKind, HeldMemory, OUTCOME_UNKNOWN, Permission, Read, ReadLevel, Sql, Syntax};
use xxhash_rust::xxh3::xxh3_64;

use crate::endpoint::{GET_POST, POST, transaction};
use crate::json::reader::{self, Malformed};
use crate::json::results::{Form, JsonRows, Results, SHOWN_INDEX, Style, Tail};
use crate::json::writer::{self, Pretty, Writer};
use crate::request::{ApiRequest, client_key};
use crate::response::{self, ApiResponse};
use crate::route::Match::Prefix;
use crate::route::{Route, json_route};

/// The endpoints of this file.
#[rustfmt::skip]
pub const ROUTES: &[Route] = &[
    json_route("/db/execute", Prefix, POST, Permission::Execute, |request| Box::pin(execute(request))),
    json_route(QUERY, Prefix, GET_POST, Permission::Query, |request| Box::pin(query(request))),
    json_route("/db/request", Prefix, POST, Permission::Request, |request| Box::pin(mixed(request))),
    json_route("/db/sql", Prefix, GET_POST, Permission::Query, |request| Box::pin(analyze(request))),
];

/// The path of queries, which some answers depend on.
const QUERY: &str = "/db/query";

/// The error for a text that is not valid UTF-8.
pub const INVALID_TEXT: &str = "string field contains invalid UTF-8";

/// The error for a JSON body that is declared as text, as JavaScript's `fetch` does. It begins with SQLite's own text.
const JSON_AS_TEXT: &str = "near \"[\": syntax error; this is JSON, and Content-Type: text/plain says that the body is one SQL \
                            text: send Content-Type: application/json";

/// Settings of a connection that end with their request. All are off unless a request or the cluster's settings say otherwise.
const SETTINGS: [&str; 5] = [
    FOREIGN_KEYS,
    "recursive_triggers",
    "ignore_check_constraints",
    "legacy_alter_table",
    "case_sensitive_like",
];

/// The one of [`SETTINGS`] that the cluster has a setting for.
const FOREIGN_KEYS: &str = "foreign_keys";

/// The source of a request's statements.
enum Source {
    /// A JSON body.
    Json(Bytes),
    /// A single SQL text; empty means no statement at all.
    Text(Bytes),
}

async fn execute(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.executions);
    let transaction = match transaction::of(request) {
        Ok(transaction) => transaction,
        Err(response) => return *response,
    };
    if request.params.flag("queue") && transaction.is_none() {
        return Box::pin(execute_queued(request)).await;
    }
    let source = match request.read_body().await {
        Ok(body) if request.is_plain_text() => Source::Text(body),
        Ok(body) => Source::Json(body),
        Err(response) => return response,
    };
    let sql = match write(request, &source) {
        Ok(sql) => sql,
        Err(response) => return *response,
    };
    add(
        &request.service().counters().requests.execute_stmts_rx,
        sql.statements.len(),
    );
    if let Some(token) = transaction {
        return Box::pin(transaction::run(request, token, sql, Kind::Execute)).await;
    }
    let warnings = warnings(request, &sql.statements);
    match request.service().execute(&request.caller, sql).await {
        Ok(served) => {
            let response = results(request.params.style(), &served.answer, request.caller.began, warnings);
            served_by(request, response, served.by.as_deref())
        }
        Err(error) => failed(request, &error),
    }
}

async fn query(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.queries);
    let mut sql = match read_statements(request).await {
        Ok(sql) => sql,
        Err(response) => return *response,
    };
    sql.atomic = request.params.flag("transaction");
    sql.key = None;
    add(
        &request.service().counters().requests.query_stmts_rx,
        sql.statements.len(),
    );
    match transaction::of(request) {
        Ok(None) => {}
        Ok(Some(_)) if sql.statements.iter().any(writes) => {
            return ApiResponse::failure(StatusCode::BAD_REQUEST, WRITE_THROUGH_READ);
        }
        Ok(Some(token)) => return Box::pin(transaction::run(request, token, sql, Kind::Request)).await,
        Err(response) => return *response,
    }
    let (style, began) = (request.params.style(), request.caller.began);
    let warnings = warnings(request, &sql.statements);
    let has_index = request.params.flag("shown_index");
    if has_index && request.caller.identity.tables().is_some() {
        let text = "shown_index is not for a user who may only query some tables: take raft_index of a strong read";
        return ApiResponse::failure(StatusCode::BAD_REQUEST, text);
    }
    if has_index {
        sql.statements.insert(0, Statement::new(SHOWN_INDEX));
        sql.atomic = true;
    }
    let rows = || {
        let rows = JsonRows::new(style, Form::Query, began).with_warnings(warnings.clone());
        if has_index { rows.with_shown_index() } else { rows }
    };
    match request.service().query(&request.caller, sql, rows).await {
        Ok(served) => served_by(request, ApiResponse::json(served.answer), served.by.as_deref()),
        Err(error) => failed(request, &error),
    }
}

const WRITE_THROUGH_READ: &str = "attempt to change database via query operation: send the writes of a transaction to /db/execute or \
                                  /db/request";

/// Checks whether a statement begins as writes do.
fn writes(statement: &Statement) -> bool {
    const VERBS: [&str; 7] = ["insert", "replace", "update", "delete", "create", "drop", "alter"];
    sql::begins_with(&statement.sql, &VERBS)
}

/// Reads the queries of a request: from `q`, or from the body.
///
/// # Errors
///
/// The answer, also when there is nothing to do.
pub async fn read_statements(request: &mut ApiRequest) -> Result<Sql, Box<ApiResponse>> {
    let source = if request.method == Method::GET {
        Source::Text(request.params.bytes("q").unwrap_or_default().to_vec().into())
    } else {
        match request.read_body().await {
            Ok(body) if request.is_plain_text() => Source::Text(body),
            Ok(body) => Source::Json(body),
            Err(response) => return Err(Box::new(response)),
        }
    };
    statements(request, &source)
}

/// Runs reads and writes together. Like rqlite, it reads text bodies as JSON, and ignores `queue`.
async fn mixed(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.requests);
    let source = match request.read_body().await {
        Ok(body) => Source::Json(body),
        Err(response) => return response,
    };
    let sql = match write(request, &source) {
        Ok(sql) => sql,
        Err(response) => return *response,
    };
    add(
        &request.service().counters().requests.request_stmts_rx,
        sql.statements.len(),
    );
    match transaction::of(request) {
        Ok(None) => {}
        Ok(Some(token)) => return Box::pin(transaction::run(request, token, sql, Kind::Request)).await,
        Err(response) => return *response,
    }
    let warnings = warnings(request, &sql.statements);
    let (style, began) = (request.params.style(), request.caller.began);
    let rows = || JsonRows::new(style, Form::Mixed, began).with_warnings(warnings.clone());
    match request.service().request(&request.caller, sql, rows).await {
        Ok(served) => {
            let response = match served.answer {
                Answer::Reply(reply) => results(style, &reply, began, warnings.clone()),
                Answer::Body(rows) => ApiResponse::json(rows),
                Answer::Transaction(_) => unreachable!("this request begins no transaction"),
            };
            served_by(request, response, served.by.as_deref())
        }
        Err(error) => failed(request, &error),
    }
}

/// Builds the answer to a write.
pub fn results(style: Style, reply: &WriteReply, began: Instant, warnings: Vec<Option<String>>) -> ApiResponse {
    if let Some(failure) = &reply.error {
        return response::reply_failed(style, failure);
    }
    let mut results = Results::new(style, Form::Mixed).with_warnings(warnings);
    run_long(service::reply_bytes(reply) as u64, || results.reply(reply));
    if results.lacks_memory {
        return self::results(style, &service::sql::without_results(reply.index), began, Vec::new());
    }
    let tail = Tail {
        elapsed: began.elapsed(),
        index: reply.index,
        ..Tail::default()
    };
    let mut response = response::finish(results, &tail);
    response.index = reply.index;
    response
}

/// Adds the address of the node that did the work to a successful answer.
pub fn served_by(request: &ApiRequest, response: ApiResponse, leader: Option<&str>) -> ApiResponse {
    if response.status != StatusCode::OK {
        return response;
    }
    response.served_by(leader.unwrap_or(&request.state.options.advertised))
}

fn failed(request: &ApiRequest, error: &Error) -> ApiResponse {
    if matches!(error.kind(), FailureKind::NoLeader | FailureKind::NoRedirect) {
        count(&request.service().counters().requests.leader_not_found);
    }
    response::sql(request, error)
}

/// Returns warnings for a request that only changes settings of its connection, one for each statement: the settings
/// ended with the request. Object-relational mappers send such requests when they connect.
fn warnings(request: &ApiRequest, statements: &[Statement]) -> Vec<Option<String>> {
    // Most requests end here.
    if !statements
        .iter()
        .all(|statement| sql::begins_with(&statement.sql, &["pragma"]))
    {
        return Vec::new();
    }
    let settings: Option<Vec<_>> = statements.iter().map(|statement| setting(&statement.sql)).collect();
    let has_foreign_keys = || {
        request
            .service()
            .status()
            .is_ok_and(|status| status.enforces_foreign_keys)
    };
    let warning = |(name, is_on): (&str, bool)| match name {
        FOREIGN_KEYS if is_on == has_foreign_keys() => None,
        FOREIGN_KEYS => {
            let value = if is_on { "on" } else { "off" };
            Some(format!(
                "this has ended with the request; to switch foreign keys {value} for good, run: \
                 quorlite settings set foreign_keys={value}"
            ))
        }
        name => {
            is_on.then(|| format!("this has ended with the request: send PRAGMA {name} together with what needs it"))
        }
    };
    settings.unwrap_or_default().into_iter().map(warning).collect()
}

/// Returns the setting in [`SETTINGS`] that a text changes, and whether it is switched on; `None` if the text does
/// anything else.
fn setting(text: &str) -> Option<(&'static str, bool)> {
    let mut words = sql::words(text);
    words.next().filter(|word| word.eq_ignore_ascii_case("pragma"))?;
    let mut name = words.next()?;
    if words.accept(".") {
        name = words.next()?;
    }
    let name = SETTINGS
        .iter()
        .find(|known| known.eq_ignore_ascii_case(sql::unquoted(name)))?;
    let is_call = words.accept("(");
    if !is_call && !words.accept("=") {
        return None;
    }
    let value = sql::unquoted(words.next()?).to_ascii_lowercase();
    if is_call {
        words.accept(")");
    }
    while words.accept(";") {}
    let is_on = matches!(value.as_str(), "on" | "yes" | "true") || value.parse::<i64>().is_ok_and(|number| number != 0);
    words.next().is_none().then_some((name, is_on))
}

/// Reads the statements of a write.
fn write(request: &ApiRequest, source: &Source) -> Result<Sql, Box<ApiResponse>> {
    let mut sql = statements(request, source)?;
    let by_default = request.state.options.atomic_requests;
    sql.atomic = request.params.flag("transaction") || request.params.atomic().unwrap_or(by_default);
    Ok(sql)
}

/// Reads the statements of a request, its read options, and the client's key.
///
/// # Errors
///
/// The answer, also when there is nothing to do.
fn statements(request: &ApiRequest, source: &Source) -> Result<Sql, Box<ApiResponse>> {
    let statements = match source {
        Source::Json(bytes) => reader::statements(bytes).map_err(|malformed| refused(&malformed))?,
        Source::Text(bytes) if bytes.is_empty() => Vec::new(),
        // No statement begins with a bracket.
        Source::Text(bytes) if bytes.trim_ascii_start().starts_with(b"[") => {
            return Err(Box::new(statement_failed(request, JSON_AS_TEXT)));
        }
        Source::Text(bytes) => match String::from_utf8_lossy(bytes) {
            Cow::Borrowed(text) => vec![Statement::new(text)],
            Cow::Owned(_) => {
                let style = request.params.style();
                return Err(Box::new(response::request_failed(style, INVALID_TEXT, None)));
            }
        },
    };
    let (Source::Json(bytes) | Source::Text(bytes)) = source;
    let key = client_key(&request.headers, || xxh3_64(bytes))?;
    if statements.is_empty() {
        return Err(Box::new(nothing_to_do(request)));
    }
    request
        .service()
        .metrics()
        .parse
        .observe(request.caller.began.elapsed());
    Ok(Sql {
        statements,
        atomic: false,
        key,
        read: Some(read(request)),
        db_timeout_us: request.params.db_timeout().map_or(0, micros),
        qualify_columns: request.params.flag("qualify_columns"),
        timings: request.params.flag("timings"),
        application_tables: request.params.flag("run"),
    })
}

/// Builds the answer to a request whose only statement failed before it ran.
fn statement_failed(request: &ApiRequest, error: &str) -> ApiResponse {
    let form = if request.uri.path().starts_with(QUERY) {
        Form::Query
    } else {
        Form::Mixed
    };
    let mut results = Results::new(request.params.style(), form);
    let _ = results.end(End::Failed(error.to_owned()), Duration::ZERO);
    let tail = Tail {
        elapsed: request.caller.began.elapsed(),
        ..Tail::default()
    };
    response::finish(results, &tail)
}

/// Answers a request without statements.
fn nothing_to_do(request: &ApiRequest) -> ApiResponse {
    if let Err(error) = request.service().check_open() {
        return response::sql(request, &error);
    }
    let tail = Tail {
        elapsed: request.caller.began.elapsed(),
        ..Tail::default()
    };
    response::without_results(request.params.style(), &tail)
}

fn read(request: &ApiRequest) -> Read {
    let params = &request.params;
    let level = params.level();
    Read {
        level: level.into(),
        min_index: params.min_index(),
        wait_us: match level {
            ReadLevel::Linearizable => micros(params.linearizable_timeout()),
            ReadLevel::None | ReadLevel::Weak | ReadLevel::Strong | ReadLevel::Auto => 0,
        },
        freshness_us: params.freshness().map_or(0, micros),
        freshness_strict: params.flag("freshness_strict"),
    }
}

fn micros(duration: Duration) -> u64 {
    // 0 stands for an absent value.
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX).max(1)
}

/// The error for a request whose batch takes too long.
const WAIT_TIMEOUT: &str = "queue wait timeout";

/// The error for a request for which the queue has no room.
const FULL: &str = "too many queued writes; try again later";

/// Queues a write (`POST /db/execute?queue`), which is answered before it is done unless the client sends `wait`.
async fn execute_queued(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.queued_executions);
    if !request.params.flag("noleader") && request.service().leader().is_none() {
        request.count(|requests| &requests.leader_not_found);
        return response::retry_later(Error::from(FailureKind::NoLeader));
    }
    let body = match request.read_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let too_long = || {
        let text = format!("a queued write is longer than {BODY_BYTES_MAX} bytes: split it into several");
        ApiResponse::failure(StatusCode::PAYLOAD_TOO_LARGE, text)
    };
    if body.len() > BODY_BYTES_MAX {
        return too_long();
    }
    let statements = match queued_statements(request, &body) {
        Ok(statements) => statements,
        Err(response) => return *response,
    };
    // Counted as the log will count it, which must not refuse a write that was answered.
    let bytes = body.len() + statements.iter().map(Statement::overhead_bytes).sum::<usize>();
    if bytes > BODY_BYTES_MAX {
        return too_long();
    }
    let Some(room) = request.service().queue().room(bytes) else {
        return response::retry_later(FULL);
    };
    drop(body);
    let deadline = tokio::time::Instant::now() + request.params.timeout();
    let queue = request.service().queue();
    let push = queue.push(request.caller.identity.clone(), statements, room);
    match tokio::time::timeout_at(deadline, push).await {
        Ok(Some(queued)) if request.params.flag("wait") => wait(request, queued, deadline).await,
        Ok(Some(queued)) => {
            let mut response = envelope(request, queued.sequence, None);
            response.is_volatile = true;
            response
        }
        Ok(None) => response::retry_later(Error::from(FailureKind::NoLeader)),
        Err(_) => response::retry_later(FULL),
    }
}

/// Reads the statements of a queued write. With `wait`, a body without statements marks a place in the queue.
fn queued_statements(request: &ApiRequest, body: &Bytes) -> Result<Vec<Statement>, Box<ApiResponse>> {
    let statements = match reader::statements(body) {
        Ok(statements) => statements,
        Err(Malformed::Empty) if request.params.flag("wait") => Vec::new(),
        Err(Malformed::Shape) if request.params.flag("wait") && body.trim_ascii() == b"null" => Vec::new(),
        Err(malformed) => return Err(refused(&malformed)),
    };
    service::sql::check(&statements)
        .and_then(|()| service::sql::check_unconditional(&statements, "queued writes share a transaction"))
        .map_err(|error| Box::new(response::sql(request, &error)))?;
    Ok(statements)
}

async fn wait(request: &ApiRequest, queued: Queued, deadline: tokio::time::Instant) -> ApiResponse {
    let requests = &request.service().counters().requests;
    count(&requests.queued_executions_wait);
    match tokio::time::timeout_at(deadline, queued.done).await {
        Ok(Ok(QueueResult::Applied(index))) => {
            let mut response = envelope(request, queued.sequence, None);
            response.index = index;
            response
        }
        Ok(Ok(QueueResult::GivenUp { message, code })) => envelope(request, queued.sequence, Some((message, code))),
        // The flusher ends with the process, and drops writes that it cannot complete.
        Ok(Err(_)) => response::request_failed(request.params.style(), "node is stopping", Some(OUTCOME_UNKNOWN)),
        Err(_) => {
            count(&requests.queued_executions_wait_timeout);
            ApiResponse::failure(StatusCode::REQUEST_TIMEOUT, WAIT_TIMEOUT)
        }
    }
}

fn envelope(request: &ApiRequest, sequence: u64, failed: Option<(String, String)>) -> ApiResponse {
    let (error, code) = failed.unzip();
    let tail = Tail {
        error,
        code: code.filter(|code| !code.is_empty()).map(Cow::Owned),
        elapsed: request.caller.began.elapsed(),
        sequence,
        ..Tail::default()
    };
    response::without_results(request.params.style(), &tail)
}

/// The error for a text without a statement.
const NOTHING: &str = "EOF";

/// Answers whether each text is valid SQL (`/db/sql`). The texts are prepared against the database as it is, and never
/// run. The answer has them as they were sent: nothing rewrites them.
async fn analyze(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.sql_analyze);
    let statements = match analyzed_statements(request).await {
        Ok(statements) => statements,
        Err(response) => return *response,
    };
    match request.service().syntax(statements).await {
        Ok((statements, syntaxes)) => tell(request, &statements, &syntaxes),
        Err(error) => response::sql(request, &error),
    }
}

async fn analyzed_statements(request: &mut ApiRequest) -> Result<Vec<Statement>, Box<ApiResponse>> {
    if request.method == Method::GET {
        return match request.params.text("q") {
            Some(text) => Ok(vec![Statement::new(text)]),
            None => Err(Box::new(ApiResponse::failure(
                StatusCode::BAD_REQUEST,
                "query not specified",
            ))),
        };
    }
    let body = request.read_body().await.map_err(Box::new)?;
    reader::statements(&body).map_err(|malformed| refused(&malformed))
}

/// Answers a request whose body is no list of statements.
fn refused(malformed: &Malformed) -> Box<ApiResponse> {
    let status = match malformed {
        Malformed::TooMany => StatusCode::PAYLOAD_TOO_LARGE,
        _ => StatusCode::BAD_REQUEST,
    };
    Box::new(ApiResponse::failure(status, malformed.explained()))
}

fn tell(request: &ApiRequest, statements: &[Statement], syntaxes: &[Syntax]) -> ApiResponse {
    let mut memory = HeldMemory::default();
    // Each text stands in the answer twice, or with an error that may quote it.
    let bytes = |statement: &Statement| 2 * writer::value_bytes_max(CellRef::Text(statement.sql.as_bytes()));
    if let Err(refusal) = memory.try_set(statements.iter().map(bytes).sum()) {
        return response::retry_later(refusal);
    }
    let style = request.params.style();
    let mut json = Writer::new(Pretty::from(style.pretty));
    json.begin_object();
    json.key("results");
    json.begin_array();
    for (statement, syntax) in statements.iter().zip(syntaxes) {
        json.begin_object();
        json.key("original");
        json.string(&statement.sql);
        match syntax {
            Syntax::Sound => {
                json.key("rewritten");
                json.string(&statement.sql);
            }
            Syntax::Nothing => {
                json.key("error");
                json.string(NOTHING);
            }
            Syntax::Wrong(error) => {
                json.key("error");
                json.string(error);
            }
        }
        json.end_object();
    }
    json.end_array();
    if style.timings {
        json.key("time");
        json.value(|out| writer::push(out, writer::seconds(request.caller.began.elapsed())));
    }
    json.end_object();
    ApiResponse::json(json.out)
}

#[cfg(test)]
mod tests {
    mod data;
    mod queued;
}
