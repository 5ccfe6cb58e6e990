//! Reads the HTTP requests and builds the HTTP responses that all versions of the libSQL protocol share.

use std::borrow::Cow;

use hyper::StatusCode;
use net::BoxFuture;
use service::session::{AttemptError, KeyedRequest};
use service::{ResponseBody, Service};
use xxhash_rust::xxh3::xxh3_64;

use crate::endpoint::HandlerResult;
use crate::libsql::message::HranaProtocolError;
use crate::libsql::results::HranaError;
use crate::libsql::surrogates::replace_unpaired_surrogates;
use crate::next_step::NextStep;
use crate::request::{ApiRequest, parse_idempotency_key, start_keyed_request};
use crate::response::{ApiResponse, Payload};

/// The JSON content type. `@libsql/client` parses an error response only if it has exactly this content type.
pub(super) const JSON_CONTENT_TYPE: &str = "application/json";

/// The state of an attempt, if the request has an idempotency key.
pub(super) type Keyed = Option<Box<KeyedRequest>>;

/// Runs the statements in the body of a request.
pub(super) type BodyHandler =
    for<'r> fn(&'r ApiRequest, &'r Service, &'r [u8], Keyed) -> BoxFuture<'r, Result<ApiResponse, AttemptError>>;

/// Reads the body of a request, and passes it to `handler`.
pub(super) async fn serve_request(request: &mut ApiRequest, service: &Service, handler: BodyHandler) -> HandlerResult {
    let mut body = request.read_libsql_body().await.map_err(convert_rejection)?;
    if let Cow::Owned(replaced) = replace_unpaired_surrogates(&body) {
        body = replaced.into();
    }
    let key = parse_idempotency_key(&request.headers, request.caller.identity.name(), || xxh3_64(&body))?;
    let keyed = start_keyed_request(request, service.node(), key)?;
    let handled = match (handler(request, service, &body, keyed.clone()).await, keyed) {
        // The results so far belong to a transaction that did not commit, so build the response again without them.
        (Err(AttemptError::CommittedEarlier), Some(mut keyed)) => {
            keyed.skip_committed_transaction();
            handler(request, service, &body, Some(keyed)).await
        }
        (handled, _) => handled,
    };
    Ok(handled.unwrap_or_else(failed_attempt_response))
}

/// Converts the plain-text `rejection` of a body that is too large, or does not fit at the moment, to a libSQL error.
/// Clients would discard the text because of its content type.
fn convert_rejection(rejection: ApiResponse) -> ApiResponse {
    let code = match rejection.status {
        StatusCode::PAYLOAD_TOO_LARGE => "SQLITE_TOOBIG",
        StatusCode::SERVICE_UNAVAILABLE => "SQLITE_BUSY",
        _ => return rejection,
    };
    let Payload(ResponseBody::Complete(text)) = &rejection.payload else {
        return rejection;
    };
    let error = HranaError::new(code, String::from_utf8_lossy(text).trim_end());
    ApiResponse {
        retry_after_s: rejection.retry_after_s,
        ..error_response(rejection.status, &error)
    }
}

pub(super) fn ok_response(content_type: &'static str, body: impl Into<Payload>) -> ApiResponse {
    ApiResponse {
        content_type,
        payload: body.into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
}

/// Returns the response for a protocol violation.
pub(super) fn protocol_error_response(error: &HranaProtocolError) -> ApiResponse {
    error_response(
        StatusCode::BAD_REQUEST,
        &HranaError::new("HRANA_PROTO_ERROR", error.to_string()),
    )
}

/// Returns the response for an attempt that failed as a whole.
fn failed_attempt_response(error: AttemptError) -> ApiResponse {
    let (status, next_step) = match error {
        AttemptError::NoEffect(_) => (StatusCode::SERVICE_UNAVAILABLE, NextStep::Retry),
        AttemptError::Unavailable(_) => (StatusCode::GATEWAY_TIMEOUT, NextStep::Resend),
        AttemptError::NodeFailed(_) => (StatusCode::BAD_GATEWAY, NextStep::ResendHere),
        AttemptError::Undeterminable(_) | AttemptError::CommittedEarlier => {
            (StatusCode::UNPROCESSABLE_ENTITY, NextStep::Unknown)
        }
    };
    ApiResponse {
        next_step,
        ..error_response(status, &error.into_error().into())
    }
}

/// Returns the response for a request that failed as a whole. The message appears in both `error` and `message`,
/// because different clients read different fields.
pub(super) fn error_response(status: StatusCode, error: &HranaError) -> ApiResponse {
    let mut body = serde_json::json!({ "error": error.message, "message": error.message, "code": error.code });
    if let Some(code) = error.extended_code {
        body["extended_code"] = code.into();
    }
    if let Some(code) = error.reason_code {
        body["reason_code"] = code.into();
    }
    ApiResponse {
        status,
        ..ok_response(JSON_CONTENT_TYPE, body.to_string().into_bytes())
    }
}
