//! Reads the HTTP requests and builds the HTTP responses that all versions of the libSQL protocol share.

use bytes::Bytes;
use hyper::StatusCode;
use protocol::request::KeyOrigin;
use service::session::KeyedRequest;
use service::{Error, FailureKind, WriteOutcome};
use xxhash_rust::xxh3::xxh3_64;

use crate::libsql::message::HranaProtocolError;
use crate::libsql::results::HranaError;
use crate::request::{ApiRequest, parse_idempotency_key, start_keyed_request};
use crate::response::{ApiResponse, Payload};

/// The JSON content type. `@libsql/client` parses an error response only if it has exactly this content type.
pub(super) const JSON_CONTENT_TYPE: &str = "application/json";

/// Reads the body of a request. If the request has an idempotency key, also returns a [`KeyedRequest`] that tracks the
/// progress of this attempt.
pub(super) async fn read_keyed_body(
    request: &mut ApiRequest,
) -> Result<(Bytes, Option<Box<KeyedRequest>>), Box<ApiResponse>> {
    let body = request.read_body().await.map_err(Box::new)?;
    let key = parse_idempotency_key(&request.headers, || xxh3_64(&body))?;
    let keyed = match key.and_then(|key| key.origin) {
        Some(KeyOrigin::Client(key)) => Some(start_keyed_request(&request.headers, key)),
        _ => None,
    };
    Ok((body, keyed))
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

/// Returns the error response for a request with an idempotency key that failed before all of its statements had run.
/// After status 502, 503 or 504, the client can resend the request to continue it. Status 503 also means that this
/// attempt had no effect.
pub(super) fn incomplete_request_response(error: Error) -> ApiResponse {
    match error.outcome() {
        // The cluster became unavailable between two statements. Use 504, because 502 would suggest that a statement
        // was in progress and may have crashed a node.
        WriteOutcome::Rejected if error.kind() == FailureKind::Failed => {
            let error = HranaError::new("TRANSACTION_UNKNOWN", error.message);
            error_response(StatusCode::GATEWAY_TIMEOUT, &error)
        }
        WriteOutcome::NotAppended => error_response(StatusCode::SERVICE_UNAVAILABLE, &error.into()),
        WriteOutcome::Unknown => error_response(StatusCode::BAD_GATEWAY, &error.into()),
        WriteOutcome::Rejected => error_response(StatusCode::UNPROCESSABLE_ENTITY, &error.into()),
    }
}

/// Returns the response for a request that failed as a whole. The message appears in both `error` and `message`,
/// because different clients read different fields.
pub(super) fn error_response(status: StatusCode, error: &HranaError) -> ApiResponse {
    let mut body = serde_json::json!({ "error": error.message, "message": error.message, "code": error.code });
    if let Some(code) = error.extended_code {
        body["extended_code"] = code.into();
    }
    ApiResponse {
        status,
        ..ok_response(JSON_CONTENT_TYPE, body.to_string().into_bytes())
    }
}
