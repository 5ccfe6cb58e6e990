//! Transactions over several requests: `/db/transaction` begins one, and answers the token that the others send in a header.
//!
//! ```text
//!  POST /db/transaction {"mode": "write"} ──► {"transaction": TOKEN}
//!  POST /db/execute, /db/query, /db/request   with X-Quorlite-Transaction: TOKEN
//!  POST /db/transaction/commit, /rollback     with X-Quorlite-Transaction: TOKEN
//! ```

use bytes::Bytes;
use command::request::{Changes, Kind, OutcomeKind, StatementResult, WriteReply};
use command::sql::words;
use hyper::StatusCode;
use hyper::header::HeaderName;
use serde::Deserialize;
use service::session::{BeginTransaction, TransactionMode, TransactionReply, TransactionToken};
use service::{Error, FailureKind, Permission, Served, Sql};

use crate::endpoint::{POST, sql};
use crate::json::writer::{Pretty, Writer};
use crate::request::ApiRequest;
use crate::response::{self, ApiResponse};
use crate::route::Match::Exactly;
use crate::route::{Route, json_route};

/// The endpoints of this file.
#[rustfmt::skip]
pub const ROUTES: &[Route] = &[
    json_route("/db/transaction", Exactly, POST, Permission::Query, |request| Box::pin(begin(request))),
    json_route("/db/transaction/commit", Exactly, POST, Permission::Query, |request| Box::pin(commit(request))),
    json_route("/db/transaction/rollback", Exactly, POST, Permission::Query, |request| Box::pin(rollback(request))),
];

/// The header with the token of a transaction.
static TRANSACTION: HeaderName = HeaderName::from_static("x-quorlite-transaction");

/// The error for a body that is no begin of a transaction.
const MODES: &str = "expected {\"mode\": MODE}, where MODE is one of deferred (the default), write, concurrent and read; \"foreign_keys\": true or \
     false may be added";

const KEYED: &str =
    "an idempotency key has no effect on a statement of a transaction: without an answer, roll back and run it again";

/// The body of a begin.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Begin {
    mode: Option<String>,
    /// Whether foreign keys are enforced; the cluster's setting if absent.
    foreign_keys: Option<bool>,
}

async fn begin(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_short_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let wanted = match body.trim_ascii() {
        b"" => Some(Begin::default()),
        body => serde_json::from_slice(body).ok(),
    };
    let begin = wanted.and_then(|wanted| {
        let mode = TransactionMode::named(wanted.mode.as_deref().unwrap_or("deferred"))?;
        Some(BeginTransaction {
            foreign_keys: wanted.foreign_keys,
            ..BeginTransaction::new(mode)
        })
    });
    let Some(begin) = begin else {
        return ApiResponse::failure(StatusCode::BAD_REQUEST, MODES);
    };
    let begun = request.service().begin(&request.caller, begin);
    match begun.await {
        Ok(served) => {
            let mut json = Writer::new(Pretty::from(request.params.flag("pretty")));
            json.begin_object();
            json.key("transaction");
            json.string(served.answer.token.unwrap_or_default().to_string());
            json.end_object();
            sql::served_by(request, ApiResponse::json(json.out), served.by.as_deref())
        }
        Err(error) => response::sql(request, &error),
    }
}

async fn commit(request: &mut ApiRequest) -> ApiResponse {
    let token = match token(request) {
        Ok(token) => token,
        Err(response) => return *response,
    };
    match request.service().commit(&request.caller, token).await {
        Ok(served) => {
            let mut json = Writer::new(Pretty::from(request.params.flag("pretty")));
            json.begin_object();
            json.key("raft_index");
            json.integer(served.answer.index);
            json.end_object();
            let mut response = ApiResponse::json(json.out);
            response.index = served.answer.index;
            sql::served_by(request, response, served.by.as_deref())
        }
        Err(error) => response::sql(request, &error),
    }
}

async fn rollback(request: &mut ApiRequest) -> ApiResponse {
    let token = match token(request) {
        Ok(token) => token,
        Err(response) => return *response,
    };
    match request.service().rollback(&request.caller, token).await {
        Ok(_) => ApiResponse::json(Bytes::from_static(b"{}")),
        Err(error) => response::sql(request, &error),
    }
}

/// Returns the token in the request's header.
///
/// # Errors
///
/// The answer, if there is none or it is malformed.
fn token(request: &ApiRequest) -> Result<TransactionToken, Box<ApiResponse>> {
    let token = request.header(&TRANSACTION).ok_or_else(|| {
        let text = "the header X-Quorlite-Transaction is missing: it has the token that /db/transaction has answered";
        Error::new(FailureKind::Refused, text)
    });
    let token = token.and_then(str::parse);
    token.map_err(|error| Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, error)))
}

/// Returns the token of the transaction in which the request runs, if it has one.
///
/// # Errors
///
/// The answer, if it is malformed.
pub fn of(request: &ApiRequest) -> Result<Option<TransactionToken>, Box<ApiResponse>> {
    if !request.headers.contains_key(&TRANSACTION) {
        return Ok(None);
    }
    token(request).map(Some)
}

/// Runs statements in a transaction, with the results of `/db/execute` or `/db/request`. COMMIT and ROLLBACK end it if they
/// come alone.
pub async fn run(request: &ApiRequest, token: TransactionToken, sql: Sql, kind: Kind) -> ApiResponse {
    if sql.key.is_some() {
        return ApiResponse::failure(StatusCode::BAD_REQUEST, KEYED);
    }
    let statements = sql.statements;
    let (service, caller) = (request.service(), &request.caller);
    let only = match statements.as_slice() {
        [only] => ending(&only.sql),
        _ => None,
    };
    let ran = match only {
        Some(Ending::Commit) => service.commit(caller, token).await.map(done),
        Some(Ending::Rollback) => {
            let rolled_back = service.rollback(caller, token).await;
            rolled_back.map(|answer| done(Served { answer, by: None }))
        }
        None => service.transact(caller, token, statements, kind).await,
    };
    match ran {
        Ok(Served { answer, by }) => {
            let reply = WriteReply {
                outcomes: answer.results,
                index: answer.index,
                error: None,
            };
            let response = sql::results(request.params.style(), &reply, request.caller.began, Vec::new());
            sql::served_by(request, response, by.as_deref())
        }
        Err(error) => response::sql(request, &error),
    }
}

/// A statement that ends a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Commit,
    Rollback,
}

/// Returns how a text ends the transaction, if it does nothing else.
fn ending(text: &str) -> Option<Ending> {
    let mut words = words(text);
    let ending = match words.next()?.to_ascii_uppercase().as_str() {
        "COMMIT" | "END" => Ending::Commit,
        "ROLLBACK" => Ending::Rollback,
        _ => return None,
    };
    words.accept("transaction");
    while words.accept(";") {}
    words.next().is_none().then_some(ending)
}

/// Adds the result of the statement that has ended the transaction.
fn done(mut served: Served<TransactionReply>) -> Served<TransactionReply> {
    let nothing = OutcomeKind::Changes(Changes::default());
    served.answer.results = vec![StatementResult::new(nothing)];
    served
}
