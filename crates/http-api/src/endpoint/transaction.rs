//! Sessions and interactive transactions, which span several requests.
//!
//! `/db/transaction` begins a transaction and returns a token. Later requests send the token in a header.
//!
//! ```text
//!  POST /db/transaction {"mode": "write"} ──► {"transaction": TOKEN}
//!  POST /db/execute, /db/query, /db/request   with X-Quorlite-Transaction: TOKEN
//!  POST /db/transaction/commit, /rollback     with X-Quorlite-Transaction: TOKEN
//! ```
//!
//! A client that needs all of a SQLite connection's state, such as the shell, sends `X-Quorlite-Session: new` instead.
//! It can then send BEGIN, SAVEPOINT and PRAGMAs as ordinary statements, and copies that header from each response to
//! its next request. A response also has the transaction header if a transaction is open.

use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{HeaderName, HeaderValue};
use serde::Deserialize;
use service::session::SessionState;
use service::transaction::{BeginTransaction, TransactionMode, TransactionToken};
use service::{Error, FailureKind, Permission, Service};
use xxhash_rust::xxh3::xxh3_64;

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::{self, ApiRoute, HandlerResult, POST, json_route};
use crate::failure;
use crate::json::writer::{JsonWriter, Pretty};
use crate::request::{ApiRequest, parse_idempotency_key, start_keyed_request};
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/db/transaction", Exactly, POST, Permission::Query, Open(|request, backend| Box::pin(handle_begin(request, &backend.service)))),
    json_route("/db/transaction/commit", Exactly, POST, Permission::Query, Open(|request, backend| Box::pin(handle_commit(request, &backend.service)))),
    json_route("/db/transaction/rollback", Exactly, POST, Permission::Query, Open(|request, backend| Box::pin(handle_rollback(request, &backend.service)))),
];

/// The header that carries the transaction token.
static TRANSACTION_HEADER: HeaderName = HeaderName::from_static("x-quorlite-transaction");

/// The header that carries the state of a session.
static SESSION_HEADER: HeaderName = HeaderName::from_static("x-quorlite-session");

/// The error message for an invalid `/db/transaction` body.
const INVALID_BEGIN_BODY_MESSAGE: &str = "invalid request body: expected {\"mode\": MODE}, where MODE is deferred (the default), write, concurrent or \
     read; the object may also contain \"foreign_keys\": true or false";

/// The body of a `/db/transaction` request.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct BeginBody {
    mode: Option<String>,
    /// Whether foreign keys are enforced. Defaults to the cluster setting.
    foreign_keys: Option<bool>,
}

async fn handle_begin(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let body = request.read_short_body().await?;
    let key = parse_idempotency_key(&request.headers, request.caller.identity.name(), || xxh3_64(&body))?;
    let attempt = start_keyed_request(request, service.node(), key)?.map(|keyed| keyed.begin_attempt());
    let options = match body.trim_ascii() {
        b"" => Some(BeginBody::default()),
        body => serde_json::from_slice(body).ok(),
    };
    let begin = options.and_then(|options| {
        let mode = match options.mode.as_deref() {
            None | Some("deferred") => TransactionMode::Deferred,
            Some("write") => TransactionMode::Write,
            Some("concurrent") => TransactionMode::Concurrent,
            Some("read") => TransactionMode::Read,
            Some(_) => return None,
        };
        Some(BeginTransaction {
            foreign_keys: options.foreign_keys,
            attempt,
            read: Some(request.params.session_consistency()),
            ..BeginTransaction::new(mode)
        })
    });
    let Some(begin) = begin else {
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, INVALID_BEGIN_BODY_MESSAGE).into());
    };
    let begun = service.begin(&request.caller, begin);
    match begun.await {
        Ok(served) => {
            let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
            json.begin_object();
            json.key("transaction")
                .string(served.response.token.unwrap_or_default().to_string());
            json.end_object();
            Ok(endpoint::with_served_by(
                request,
                ApiResponse::json(json.out),
                served.served_by.as_deref(),
            ))
        }
        Err(error) => Err(failure::sql_error(request, &error).into()),
    }
}

async fn handle_commit(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let token = parse_required_token(request)?;
    match service.commit(&request.caller, token).await {
        Ok(served) => {
            let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
            json.begin_object();
            json.key("raft_index").integer(served.response.index);
            json.end_object();
            let mut response = ApiResponse::json(json.out);
            response.index = served.response.index;
            Ok(endpoint::with_served_by(request, response, served.served_by.as_deref()))
        }
        Err(error) => Err(failure::sql_error(request, &error).into()),
    }
}

async fn handle_rollback(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let token = parse_required_token(request)?;
    match service.rollback(&request.caller, token).await {
        Ok(_) => Ok(ApiResponse::json(Bytes::from_static(b"{}"))),
        Err(error) => Err(failure::sql_error(request, &error).into()),
    }
}

/// Returns the transaction token from the `X-Quorlite-Transaction` header, or an error response if the header is
/// missing or malformed.
fn parse_required_token(request: &ApiRequest) -> Result<TransactionToken, Box<ApiResponse>> {
    let token = request.header(&TRANSACTION_HEADER).ok_or_else(|| {
        let text = "missing X-Quorlite-Transaction header; set it to the token returned by /db/transaction";
        Error::new(FailureKind::Rejected, text)
    });
    let token = token.and_then(str::parse);
    token.map_err(|error| Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, error)))
}

/// Returns the session that `request` continues. Without the `X-Quorlite-Session` header, the session ends with the
/// request. Returns an error response if a header is malformed.
pub fn parse_session(request: &ApiRequest) -> Result<SessionState, Box<ApiResponse>> {
    let mut state = match request.headers.get(&SESSION_HEADER).map(HeaderValue::to_str) {
        None => SessionState::default(),
        Some(Ok("new")) => SessionState::new_connection(),
        Some(text) => {
            let state = text.unwrap_or_default().parse::<SessionState>();
            state.map_err(|error| Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, error)))?
        }
    };
    if request.headers.contains_key(&TRANSACTION_HEADER) {
        state.set_transaction(Some(parse_required_token(request)?));
    }
    Ok(state)
}

/// Adds the headers that the client must send with the next request of its session.
pub fn with_session_headers(mut response: ApiResponse, state: &SessionState) -> ApiResponse {
    let token = state
        .transaction()
        .map(|token| (&TRANSACTION_HEADER, token.to_string()));
    for (name, text) in [(&SESSION_HEADER, state.to_string())].into_iter().chain(token) {
        // Both values are Base64 or hexadecimal, so they are valid header values.
        let header = HeaderValue::try_from(text).ok().map(|value| (name.clone(), value));
        response.headers.get_or_insert_default().extend(header);
    }
    response
}

/// Returns whether `request` is part of a session that continues across requests.
pub fn has_session(request: &ApiRequest) -> bool {
    request.headers.contains_key(&SESSION_HEADER)
}
