//! Builds API responses.
//!
//! An [`ApiResponse`] has a status, headers and a body that is either buffered or streamed. The `server` module
//! converts it to HTTP.

use std::borrow::Cow;
use std::fmt::Display;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_guard::connection::Rejection;
use hyper::StatusCode;
use hyper::body::{Body, Frame, SizeHint};
use hyper::header::{HeaderMap, HeaderValue};
use memory::{Exhausted, OutputBuffer, Share};
use protocol::error::SqlError;
use protocol::request::{KEY_REUSED, REPLY_NOT_KEPT, RequestFailure};
use serde::Serialize;
use serde_json::ser::{PrettyFormatter, Serializer};
use service::TruncatedBody;

use crate::json::results::{ElementShape, ResponseStyle, ResponseTail, ResultsWriter};
use crate::json::writer::{JsonWriter, Pretty};
use crate::next_step::NextStep;

/// The content type of JSON.
pub const JSON_CONTENT_TYPE: &str = "application/json; charset=utf-8";

/// The content type of plain text.
pub const TEXT_CONTENT_TYPE: &str = "text/plain; charset=utf-8";

/// The request errors that rqlite's clients recognize at the top level of a response without results.
const ERRORS_WITHOUT_RESULT: [&str; 2] = ["stale read", "disallowed pragma"];

/// An endpoint's response, before it is converted to HTTP.
#[derive(Debug)]
pub struct ApiResponse {
    /// The HTTP status code.
    pub status: StatusCode,
    /// The content type, or an empty string for none.
    pub content_type: &'static str,
    /// The response body.
    pub payload: Payload,
    /// The client's next step, unless the status is a server error; see [`Self::effective_next_step`].
    pub next_step: NextStep,
    /// The log index of a read, write or backup, or 0 if there is none. It is sent as `X-Quorlite-Index`, and a client
    /// can pass it as `min_index`, so that a later read does not return older data.
    pub index: u64,
    /// The log index that the client should send with its next idempotency key, or 0 for none. It is sent as
    /// `X-Quorlite-Key-Since`.
    pub key_since: u64,
    /// The value of `Retry-After` in seconds, or 0 for none. Set only if the request definitely was not appended to the
    /// log.
    pub retry_after_s: u32,
    /// The address of the node that executed the request, if the response reports it.
    pub served_by: Option<HeaderValue>,
    /// The target of a redirect.
    pub location: Option<Cow<'static, str>>,
    /// Whether the response acknowledges a queued write that so far exists only in this node's memory. Such a response
    /// has the header `X-Quorlite-Durable: false`. It is the only exception to invariant D1, which requires a write to
    /// be durable before it is acknowledged.
    pub is_volatile: bool,
    /// Additional headers. Boxed because few responses have any.
    pub headers: Option<Box<HeaderMap>>,
}

/// A buffered or streamed response body.
#[derive(Debug)]
pub struct Payload(pub service::ResponseBody);

impl ApiResponse {
    /// Creates a response without a body.
    pub fn empty(status: StatusCode) -> Self {
        Self {
            status,
            content_type: "",
            payload: Bytes::new().into(),
            next_step: NextStep::Done,
            index: 0,
            key_since: 0,
            retry_after_s: 0,
            served_by: None,
            location: None,
            is_volatile: false,
            headers: None,
        }
    }

    /// Creates a JSON response with status 200.
    pub fn json(payload: impl Into<Payload>) -> Self {
        Self {
            content_type: JSON_CONTENT_TYPE,
            payload: payload.into(),
            ..Self::empty(StatusCode::OK)
        }
    }

    /// Creates a JSON response with status 200 by serializing `value`.
    pub fn json_value(value: &serde_json::Value, pretty: bool) -> Self {
        let mut json = JsonWriter::new(Pretty::from(pretty));
        json.tree(value);
        Self::json(json.out)
    }

    /// Creates a JSON response whose fields are in the order of their declaration.
    pub fn serialize(value: &impl Serialize, pretty: bool) -> Self {
        let mut body = Vec::new();
        let written = if pretty {
            let formatter = PrettyFormatter::with_indent(b"    ");
            value.serialize(&mut Serializer::with_formatter(&mut body, formatter))
        } else {
            value.serialize(&mut Serializer::new(&mut body))
        };
        match written {
            Ok(()) => Self::json(body),
            Err(error) => Self::failure(StatusCode::INTERNAL_SERVER_ERROR, error),
        }
    }

    /// Creates a plain text response.
    pub fn text(status: StatusCode, text: impl Into<String>) -> Self {
        Self {
            content_type: TEXT_CONTENT_TYPE,
            payload: text.into().into_bytes().into(),
            ..Self::empty(status)
        }
    }

    /// Creates an error response whose body is one line of plain text.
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

    /// Returns the step to send in `X-Quorlite-Next`.
    pub fn effective_next_step(&self) -> NextStep {
        match self.status {
            StatusCode::SERVICE_UNAVAILABLE => NextStep::Retry,
            StatusCode::GATEWAY_TIMEOUT => NextStep::Resend,
            StatusCode::BAD_GATEWAY => NextStep::ResendHere,
            _ if self.is_rejected_for_space() => self.next_step,
            status if status.is_server_error() => NextStep::Unknown,
            _ => self.next_step,
        }
    }

    /// Returns whether the body has the error code of a write that lacked disk space or memory.
    fn is_rejected_for_space(&self) -> bool {
        self.status == StatusCode::INSUFFICIENT_STORAGE && self.content_type == JSON_CONTENT_TYPE
    }

    /// Sets the content type to JSON. JSON endpoints use this content type even for a 401 response, which has no body.
    pub fn with_json_content_type(mut self) -> Self {
        self.content_type = JSON_CONTENT_TYPE;
        self
    }

    /// Sets the additional headers, replacing any that were set before.
    pub fn with_headers(mut self, headers: HeaderMap) -> Self {
        self.headers = Some(Box::new(headers));
        self
    }

    /// Adds the address of the node that executed the request.
    pub fn with_served_by(mut self, address: &str) -> Self {
        // An address that is not a valid header value is omitted.
        self.served_by = HeaderValue::from_str(address).ok();
        self
    }
}

impl From<service::ResponseBody> for Payload {
    fn from(body: service::ResponseBody) -> Self {
        Self(body)
    }
}

impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Self {
        Self(service::ResponseBody::Complete(bytes))
    }
}

impl From<Vec<u8>> for Payload {
    fn from(bytes: Vec<u8>) -> Self {
        Share::Results.track(bytes).into()
    }
}

impl From<OutputBuffer> for Payload {
    fn from(mut buffer: OutputBuffer) -> Self {
        buffer.take().into()
    }
}

/// Converts a failed memory reservation to the response for a request that has not been executed. The status is 503 if
/// a retry can succeed, or 413 if the request is too large to ever fit.
impl From<Exhausted> for ApiResponse {
    fn from(denial: Exhausted) -> Self {
        if denial.is_too_large {
            Self::failure(StatusCode::PAYLOAD_TOO_LARGE, denial)
        } else {
            retry_later(denial)
        }
    }
}

impl From<Rejection> for ApiResponse {
    fn from(rejection: Rejection) -> Self {
        match rejection.status() {
            StatusCode::SERVICE_UNAVAILABLE => retry_later(rejection),
            status => Self::failure(status, rejection),
        }
    }
}

impl Body for Payload {
    type Data = Bytes;
    type Error = TruncatedBody;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, TruncatedBody>>> {
        match &mut self.get_mut().0 {
            service::ResponseBody::Complete(bytes) if bytes.is_empty() => Poll::Ready(None),
            service::ResponseBody::Complete(bytes) => Poll::Ready(Some(Ok(Frame::data(std::mem::take(bytes))))),
            service::ResponseBody::Stream(chunks) => {
                let chunk = chunks.as_mut().poll_next(context);
                chunk.map(|chunk| chunk.map(|chunk| chunk.map(Frame::data)))
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        matches!(&self.0, service::ResponseBody::Complete(bytes) if bytes.is_empty())
    }

    fn size_hint(&self) -> SizeHint {
        match &self.0 {
            service::ResponseBody::Complete(bytes) => SizeHint::with_exact(bytes.len() as u64),
            service::ResponseBody::Stream(_) => SizeHint::default(),
        }
    }
}

/// The `Retry-After` value, in seconds, for a failed request that is safe to retry.
const RETRY_AFTER_S: u32 = 1;

/// Builds a 503 response for a request that definitely was not executed, e.g. because the node is overloaded, is still
/// starting or has no leader.
pub fn retry_later(message: impl Display) -> ApiResponse {
    let mut response = ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, message);
    response.retry_after_s = RETRY_AFTER_S;
    response
}

/// Builds the response to a request that a [`service::PermissionWatch`] has ended with `error`.
pub fn revoked_response(error: service::Error) -> ApiResponse {
    ApiResponse::failure(StatusCode::UNAUTHORIZED, error)
}

/// Builds the response with status 200 for a request-level error; see [`failed_with_status`].
pub fn request_failed(style: ResponseStyle, message: impl Into<String>, code: Option<&'static str>) -> ApiResponse {
    failed_with_status(
        StatusCode::OK,
        style,
        &ResponseTail {
            error: Some(message.into()),
            code: code.map(Cow::Borrowed),
            ..ResponseTail::default()
        },
    )
}

/// Adjusts the response to a resent request, whose earlier attempt may have had an effect.
pub fn for_resend(mut response: ApiResponse) -> ApiResponse {
    let status = response.status;
    // Statuses 409, 422 and 507 report the outcome of a transaction or of an idempotency key, which all attempts share.
    // Any other rejection, such as status 401, describes only this attempt.
    let covers_all_attempts = status.is_success()
        || matches!(status, StatusCode::CONFLICT | StatusCode::UNPROCESSABLE_ENTITY)
        || response.is_rejected_for_space();
    if status == StatusCode::SERVICE_UNAVAILABLE {
        // This status would promise that the request had no effect.
        response.status = StatusCode::GATEWAY_TIMEOUT;
    } else if !covers_all_attempts {
        response.next_step = NextStep::Unknown;
    }
    response
}

/// Builds the response for a write that the state machine rejected as a whole.
pub fn rejected_write_response(style: ResponseStyle, failure: &RequestFailure) -> ApiResponse {
    let tail = ResponseTail {
        error: Some(failure.message.clone()),
        code: Some(failure.code.clone().into()).filter(|code: &Cow<'_, str>| !code.is_empty()),
        sqlite_code: failure.sqlite_code,
        ..ResponseTail::default()
    };
    match failure.code.as_str() {
        KEY_REUSED => failed_with_status(StatusCode::UNPROCESSABLE_ENTITY, style, &tail),
        // The write has been applied, so a client must not mistake it for a failed statement.
        REPLY_NOT_KEPT => without_results(style, &tail),
        _ => failed_with_status(StatusCode::OK, style, &tail),
    }
}

/// Builds the response for the request-level error in `tail`. With status 200, the error is also the only element of the
/// result list, because many rqlite clients would otherwise report success.
pub fn failed_with_status(status: StatusCode, style: ResponseStyle, tail: &ResponseTail) -> ApiResponse {
    let mut results = ResultsWriter::new(style, ElementShape::Mixed);
    if status == StatusCode::OK
        && let Some(error) = tail.error.as_deref()
        && !ERRORS_WITHOUT_RESULT.contains(&error)
    {
        results.repeat_request_error(SqlError::with_code(tail.sqlite_code, error));
    }
    ApiResponse {
        status,
        next_step: NextStep::for_error_code(tail.code.as_deref()),
        ..ApiResponse::json(results.finish(tail))
    }
}

/// Builds a response with an empty result list.
pub fn without_results(style: ResponseStyle, tail: &ResponseTail) -> ApiResponse {
    ApiResponse {
        next_step: NextStep::for_error_code(tail.code.as_deref()),
        ..ApiResponse::json(ResultsWriter::new(style, ElementShape::Mixed).finish(tail))
    }
}
