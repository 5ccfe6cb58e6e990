//! Builds answers before they are HTTP: [`ApiResponse`] is a head, and a body that is complete or streams.
//!
//! The functions below it turn failures into answers, and are the only place that decides about status, text and code. The
//! rule (D9): 503, on which clients resend, only for requests that were certainly not appended to the log. A request that
//! may have happened is answered with status 200, as the specification has it, and the code `outcome_unknown`.

use std::borrow::Cow;
use std::fmt::Display;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use command::request::Failure;
use hyper::StatusCode;
use hyper::body::{Body, Frame, SizeHint};
use hyper::header::{HeaderMap, HeaderValue};
use service::{Broken, Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN, held};

use crate::json::results::{Form, Results, Style, Tail};
use crate::json::writer::{Pretty, Writer};
use crate::request::{ApiRequest, BodyError};

#[cfg(test)]
mod tests;

/// The content type of JSON.
pub const JSON: &str = "application/json; charset=utf-8";

/// The content type of text.
pub const TEXT: &str = "text/plain; charset=utf-8";

/// An answer.
#[derive(Debug)]
pub struct ApiResponse {
    /// The status.
    pub status: StatusCode,
    /// The content type; empty for none.
    pub content_type: &'static str,
    /// The body.
    pub payload: Payload,
    /// The log index of a write, for session reads; 0 = none.
    pub index: u64,
    /// Seconds for `Retry-After`; 0 = none. Set only when the request was certainly not appended.
    pub retry_after_s: u32,
    /// The address of the node that did the work, where the answer has it.
    pub served_by: Option<HeaderValue>,
    /// The target of a redirect.
    pub location: Option<Cow<'static, str>>,
    /// Set if the acknowledged write is in this node's memory alone, which is the exception to D1.
    pub is_volatile: bool,
    /// Headers that only a few answers have.
    pub headers: Option<Box<HeaderMap>>,
}

/// A body.
#[derive(Debug)]
pub struct Payload(pub service::Body);

impl ApiResponse {
    /// Creates an answer of a status and nothing else.
    pub fn empty(status: StatusCode) -> Self {
        Self {
            status,
            content_type: "",
            payload: Bytes::new().into(),
            index: 0,
            retry_after_s: 0,
            served_by: None,
            location: None,
            is_volatile: false,
            headers: None,
        }
    }

    /// Creates a successful answer of JSON.
    pub fn json(payload: impl Into<Payload>) -> Self {
        Self {
            content_type: JSON,
            payload: payload.into(),
            ..Self::empty(StatusCode::OK)
        }
    }

    /// Creates an answer from a tree of JSON.
    pub fn tree(tree: &serde_json::Value, pretty: bool) -> Self {
        let mut json = Writer::new(Pretty::from(pretty));
        json.tree(tree);
        Self::json(json.out)
    }

    /// Creates an answer of plain text.
    pub fn text(status: StatusCode, text: impl Into<String>) -> Self {
        Self {
            content_type: TEXT,
            payload: text.into().into_bytes().into(),
            ..Self::empty(status)
        }
    }

    /// Creates the answer to a protocol-level failure: one line of text.
    pub fn failure(status: StatusCode, text: impl Display) -> Self {
        Self::text(status, format!("{text}\n"))
    }

    /// Creates a redirect.
    pub fn redirect(status: StatusCode, location: impl Into<Cow<'static, str>>) -> Self {
        Self {
            location: Some(location.into()),
            ..Self::empty(status)
        }
    }

    /// Sets the content type to JSON. Endpoints for JSON do so even for the [`Self::empty`] answer that they give before
    /// they have begun.
    pub fn announce_json(mut self) -> Self {
        self.content_type = JSON;
        self
    }

    /// Adds headers.
    pub fn with_headers(mut self, headers: HeaderMap) -> Self {
        self.headers = Some(Box::new(headers));
        self
    }

    /// Adds the address of the node that did the work.
    pub fn served_by(mut self, address: &str) -> Self {
        // An address that HTTP cannot carry is left out.
        self.served_by = HeaderValue::from_str(address).ok();
        self
    }
}

impl From<service::Body> for Payload {
    fn from(body: service::Body) -> Self {
        Self(body)
    }
}

impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Self {
        Self(service::Body::Whole(bytes))
    }
}

impl From<Vec<u8>> for Payload {
    fn from(bytes: Vec<u8>) -> Self {
        held(bytes).into()
    }
}

impl Body for Payload {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Broken>>> {
        match &mut self.get_mut().0 {
            service::Body::Whole(bytes) if bytes.is_empty() => Poll::Ready(None),
            service::Body::Whole(bytes) => Poll::Ready(Some(Ok(Frame::data(std::mem::take(bytes))))),
            service::Body::Stream(chunks) => {
                let chunk = chunks.as_mut().poll_next(context);
                chunk.map(|chunk| chunk.map(|chunk| chunk.map(Frame::data)))
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        matches!(&self.0, service::Body::Whole(bytes) if bytes.is_empty())
    }

    fn size_hint(&self) -> SizeHint {
        match &self.0 {
            service::Body::Whole(bytes) => SizeHint::with_exact(bytes.len() as u64),
            service::Body::Stream(_) => SizeHint::default(),
        }
    }
}

/// The code of a failure whose status is not 200: an idempotency key that was used again with another body.
const KEY_REUSED: &str = "key_reused";

/// Seconds after which to try again, where that makes sense.
const RETRY_AFTER_S: u32 = 1;

/// Answers a data operation that failed.
pub fn sql(request: &ApiRequest, error: &Error) -> ApiResponse {
    let style = request.params.style();
    let code = match error.kind() {
        FailureKind::NoLeader
        | FailureKind::NoRedirect
        | FailureKind::Redirect
        | FailureKind::NotOpen
        | FailureKind::NotReady
        | FailureKind::Busy
        | FailureKind::Failed
        | FailureKind::Unauthorized => return operation(request, "", error),
        FailureKind::TooLarge => return ApiResponse::failure(StatusCode::PAYLOAD_TOO_LARGE, error),
        FailureKind::Unreachable => {
            let message = format!("dial tcp {}: connect: {}", error.address, plain(&error.message));
            return request_failed(style, message, Some(NOT_APPENDED));
        }
        // A client that looks at nothing but the status must not take its COMMIT for done.
        FailureKind::TransactionConflict | FailureKind::TransactionAborted | FailureKind::TransactionCommitted => {
            let code = match error.kind() {
                FailureKind::TransactionConflict => "transaction_conflict",
                FailureKind::TransactionCommitted => "transaction_committed",
                _ => "transaction_aborted",
            };
            return ApiResponse {
                status: StatusCode::CONFLICT,
                ..request_failed(style, &error.message, Some(code))
            };
        }
        FailureKind::DiskFull | FailureKind::NotAppended => Some(NOT_APPENDED),
        FailureKind::Unknown => Some(OUTCOME_UNKNOWN),
        FailureKind::Refused | FailureKind::Conflict | FailureKind::NoTable | FailureKind::Unfit => None,
    };
    request_failed(style, error.to_string(), code)
}

/// Answers any other operation that failed, with one line of text behind `prefix`.
pub fn operation(request: &ApiRequest, prefix: &str, error: &Error) -> ApiResponse {
    match error.kind() {
        FailureKind::NoLeader | FailureKind::NotOpen | FailureKind::NotReady | FailureKind::Busy => retry_later(error),
        FailureKind::Redirect => {
            let url = format!("{}{}", error.address, request.target());
            ApiResponse::redirect(StatusCode::MOVED_PERMANENTLY, url)
        }
        FailureKind::NoRedirect => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error),
        FailureKind::Conflict => ApiResponse::failure(StatusCode::CONFLICT, error),
        FailureKind::Unauthorized => ApiResponse::failure(StatusCode::UNAUTHORIZED, error),
        FailureKind::NoTable => ApiResponse::failure(StatusCode::BAD_REQUEST, error),
        _ => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, format!("{prefix}{error}")),
    }
}

/// Answers a request whose body broke off. Nothing of it was done.
pub fn body(error: BodyError) -> ApiResponse {
    let status = match error {
        BodyError::Broken(_) => StatusCode::BAD_REQUEST,
        BodyError::Stalled(_) => StatusCode::REQUEST_TIMEOUT,
    };
    ApiResponse::failure(status, error)
}

/// Answers a request that was certainly not done: the node is busy, still starting, or knows no leader.
pub fn retry_later(message: impl Display) -> ApiResponse {
    let mut response = ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, message);
    response.retry_after_s = RETRY_AFTER_S;
    response
}

/// Answers a request-level failure: status 200, an empty list of results, and the error.
pub fn request_failed(style: Style, message: impl Into<String>, code: Option<&'static str>) -> ApiResponse {
    without_results(
        style,
        &Tail {
            error: Some(message.into()),
            code: code.map(Cow::Borrowed),
            ..Tail::default()
        },
    )
}

/// Answers a write request that the state machine has refused as a whole.
pub fn reply_failed(style: Style, failure: &Failure) -> ApiResponse {
    let tail = Tail {
        error: Some(failure.message.clone()),
        code: Some(failure.code.clone().into()).filter(|code: &Cow<'_, str>| !code.is_empty()),
        ..Tail::default()
    };
    let mut response = without_results(style, &tail);
    if failure.code == KEY_REUSED {
        response.status = StatusCode::UNPROCESSABLE_ENTITY;
    }
    response
}

/// Answers without results.
pub fn without_results(style: Style, tail: &Tail) -> ApiResponse {
    finish(Results::new(style, Form::Mixed), tail)
}

/// Ends `results`, and answers with them.
pub fn finish(results: Results, tail: &Tail) -> ApiResponse {
    match results.finish(tail) {
        Ok(bytes) => ApiResponse::json(bytes),
        Err(unencodable) => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, unencodable),
    }
}

/// Rewrites an error of the operating system as libraries of other languages print it: with a lower-case first letter
/// and without the number.
fn plain(error: &str) -> String {
    let text = error.split(" (os error").next().unwrap_or_default();
    let mut letters = text.chars();
    letters
        .next()
        .map_or(String::new(), |first| first.to_lowercase().chain(letters).collect())
}
