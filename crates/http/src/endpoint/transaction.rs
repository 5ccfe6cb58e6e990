//! Interactive transactions, which span several requests.
//!
//! `/db/transaction` begins a transaction and returns a token. Later requests send the token in a header.
//!
//! ```text
//!  POST /db/transaction {"mode": "write"} ──► {"transaction": TOKEN}
//!  POST /db/execute, /db/query, /db/request   with X-Quorlite-Transaction: TOKEN
//!  POST /db/transaction/commit, /rollback     with X-Quorlite-Transaction: TOKEN
//! ```

use bytes::Bytes;
use command::request::{OutcomeKind, RequestKind, StatementResult, WriteCounters, WriteReply};
use hyper::StatusCode;
use hyper::header::HeaderName;
use serde::Deserialize;
use service::transaction::{BeginTransaction, SessionMode, TransactionReply, TransactionToken};
use service::{Error, FailureKind, Permission, Served, SqlRequest};

use crate::endpoint::{POST, sql};
use crate::json::writer::{JsonWriter, Pretty};
use crate::request::ApiRequest;
use crate::response::{self, ApiResponse};
use crate::route::PathMatch::Exactly;
use crate::route::{ApiRoute, json_route};

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/db/transaction", Exactly, POST, Permission::Query, |request| Box::pin(handle_begin(request))),
    json_route("/db/transaction/commit", Exactly, POST, Permission::Query, |request| Box::pin(handle_commit(request))),
    json_route("/db/transaction/rollback", Exactly, POST, Permission::Query, |request| Box::pin(handle_rollback(request))),
];

/// The header that carries the transaction token.
static TRANSACTION_HEADER: HeaderName = HeaderName::from_static("x-quorlite-transaction");

/// The error message for an invalid `/db/transaction` body.
const INVALID_BEGIN_BODY_MESSAGE: &str = "expected {\"mode\": MODE}, where MODE is deferred (the default), write, concurrent or read, and optionally \
     \"foreign_keys\": true or false";

const KEY_IN_TRANSACTION_MESSAGE: &str = "an idempotency key has no effect inside a transaction; if you do not receive a response, roll back and retry \
     the transaction";

/// The body of a `/db/transaction` request.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct BeginBody {
    mode: Option<String>,
    /// Whether foreign keys are enforced. Defaults to the cluster setting.
    foreign_keys: Option<bool>,
}

async fn handle_begin(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_short_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let options = match body.trim_ascii() {
        b"" => Some(BeginBody::default()),
        body => serde_json::from_slice(body).ok(),
    };
    let begin = options.and_then(|options| {
        let mode = SessionMode::from_name(options.mode.as_deref().unwrap_or("deferred"))?;
        Some(BeginTransaction {
            foreign_keys: options.foreign_keys,
            ..BeginTransaction::new(mode)
        })
    });
    let Some(begin) = begin else {
        return ApiResponse::failure(StatusCode::BAD_REQUEST, INVALID_BEGIN_BODY_MESSAGE);
    };
    let begun = request.service().begin(&request.caller, begin);
    match begun.await {
        Ok(served) => {
            let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
            json.begin_object();
            json.key("transaction");
            json.string(served.response.token.unwrap_or_default().to_string());
            json.end_object();
            sql::with_served_by(request, ApiResponse::json(json.out), served.served_by.as_deref())
        }
        Err(error) => response::sql_error(request, &error),
    }
}

async fn handle_commit(request: &mut ApiRequest) -> ApiResponse {
    let token = match parse_required_token(request) {
        Ok(token) => token,
        Err(response) => return *response,
    };
    match request.service().commit(&request.caller, token).await {
        Ok(served) => {
            let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
            json.begin_object();
            json.key("raft_index");
            json.integer(served.response.index);
            json.end_object();
            let mut response = ApiResponse::json(json.out);
            response.index = served.response.index;
            sql::with_served_by(request, response, served.served_by.as_deref())
        }
        Err(error) => response::sql_error(request, &error),
    }
}

async fn handle_rollback(request: &mut ApiRequest) -> ApiResponse {
    let token = match parse_required_token(request) {
        Ok(token) => token,
        Err(response) => return *response,
    };
    match request.service().rollback(&request.caller, token).await {
        Ok(_) => ApiResponse::json(Bytes::from_static(b"{}")),
        Err(error) => response::sql_error(request, &error),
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

/// Returns the request's transaction token if it has one, or an error response if the token is malformed.
pub fn parse_optional_token(request: &ApiRequest) -> Result<Option<TransactionToken>, Box<ApiResponse>> {
    if !request.headers.contains_key(&TRANSACTION_HEADER) {
        return Ok(None);
    }
    parse_required_token(request).map(Some)
}

/// Runs statements in the interactive transaction identified by `token`, and returns results in the format of
/// `/db/execute` or `/db/request`. A request that consists of a single COMMIT or ROLLBACK ends the transaction.
pub async fn run_in_transaction(
    request: &ApiRequest,
    token: TransactionToken,
    sql: SqlRequest,
    kind: RequestKind,
) -> ApiResponse {
    if sql.key.is_some() {
        return ApiResponse::failure(StatusCode::BAD_REQUEST, KEY_IN_TRANSACTION_MESSAGE);
    }
    let statements = sql.statements;
    let (service, caller) = (request.service(), &request.caller);
    let only = match statements.as_slice() {
        [only] => parse_transaction_end(&only.sql),
        _ => None,
    };
    let result = match only {
        Some(TransactionEnd::Commit) => service.commit(caller, token).await.map(with_empty_result),
        Some(TransactionEnd::Rollback) => {
            let rolled_back = service.rollback(caller, token).await;
            rolled_back.map(|outcome| {
                with_empty_result(Served {
                    response: outcome,
                    served_by: None,
                })
            })
        }
        None => service.transact(caller, token, statements, kind).await,
    };
    match result {
        Ok(Served {
            response: outcome,
            served_by: leader,
        }) => {
            let reply = WriteReply {
                outcomes: outcome.results,
                index: outcome.index,
                error: None,
            };
            let response =
                sql::make_write_response(request.params.style(), &reply, request.caller.started_at, Vec::new());
            sql::with_served_by(request, response, leader.as_deref())
        }
        Err(error) => response::sql_error(request, &error),
    }
}

/// A statement that ends a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TransactionEnd {
    Commit,
    Rollback,
}

/// Parses `text` as a single COMMIT or ROLLBACK statement. Returns `None` for anything else.
fn parse_transaction_end(text: &str) -> Option<TransactionEnd> {
    let mut words = ::sql::tokenize(text);
    let ending = match words.next()?.to_ascii_uppercase().as_str() {
        "COMMIT" | "END" => TransactionEnd::Commit,
        "ROLLBACK" => TransactionEnd::Rollback,
        _ => return None,
    };
    words.accept("transaction");
    while words.accept(";") {}
    words.next().is_none().then_some(ending)
}

/// Replaces the results in `served` with one empty result, which represents the COMMIT or ROLLBACK statement that ended
/// the transaction.
fn with_empty_result(mut served: Served<TransactionReply>) -> Served<TransactionReply> {
    let nothing = OutcomeKind::Changes(WriteCounters::default());
    served.response.results = vec![StatementResult::new(nothing)];
    served
}
