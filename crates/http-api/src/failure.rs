//! Maps service errors to status codes, messages and error codes.
//!
//! Clients retry on status 503, so that status is used only for requests that definitely were not appended to the log
//! (invariant D9). For example, a write that arrives while there is no leader receives 503. If the leader fails after a
//! write was proposed, the write may have been committed. The client then receives status 200, as in rqlite, with the
//! error code `outcome_unknown`.
//!
//! A write that lacks disk space or memory receives status 507 instead of 200, because some rqlite clients check only the
//! status, e.g. pyrqlite's `executemany`. The body and the next step are those of any other request-level error.

use std::borrow::Cow;

use hyper::StatusCode;
use protocol::error::SQLITE_FULL;
use serde_json::json;
use service::{AccessDenied, Error, FailureKind, NOT_APPENDED, NonLeaderPolicy, OUTCOME_UNKNOWN};

use crate::json::results::ResponseTail;
use crate::next_step::NextStep;
use crate::request::{ApiRequest, is_resend};
use crate::response::{ApiResponse, failed_with_status, request_failed, retry_later};

#[cfg(test)]
mod tests;

/// The error code for a write that had no effect, and that would probably fail again if it were retried unchanged.
pub const WRITE_DISCARDED_CODE: &str = "write_discarded";

/// The endpoints that run no writes. They keep status 200 if the node lacks disk space or memory.
const READ_PATHS: [&str; 4] = ["/db/query", "/db/sql", "/db/changes", "/db/subscribe"];

/// Builds the error response for a failed SQL request.
pub fn sql_error(request: &ApiRequest, error: &Error) -> ApiResponse {
    let style = request.params.style();
    let code = match error.kind() {
        FailureKind::NoLeader
        | FailureKind::NoRedirect
        | FailureKind::Redirect
        | FailureKind::NotOpen
        | FailureKind::NotReady
        | FailureKind::Busy
        | FailureKind::Stopping
        | FailureKind::WritesPaused
        | FailureKind::Failed
        | FailureKind::Unauthorized => return operation_error(request, "", error),
        FailureKind::TooLarge => return ApiResponse::failure(StatusCode::PAYLOAD_TOO_LARGE, error),
        FailureKind::Unreachable => {
            let message = format!(
                "dial tcp {}: connect: {}",
                error.address,
                go_style_os_error(&error.message)
            );
            return request_failed(style, message, Some(NOT_APPENDED));
        }
        // Use status 409, so that a client that checks only the status does not assume that its COMMIT succeeded.
        FailureKind::TransactionConflict
        | FailureKind::TransactionAborted
        | FailureKind::TransactionLost
        | FailureKind::TransactionCommitted => {
            let code = match error.kind() {
                FailureKind::TransactionConflict => "transaction_conflict",
                FailureKind::TransactionCommitted => "transaction_committed",
                // Clients run an aborted transaction again, which would not help here.
                _ if error.is_transaction_over_limit() => WRITE_DISCARDED_CODE,
                _ => "transaction_aborted",
            };
            return request_error(StatusCode::CONFLICT, request, error, Some(code));
        }
        // The resend has made sure that no attempt takes effect, which has used up the key.
        FailureKind::DiskFull if is_resend(&request.headers) => {
            return ApiResponse {
                next_step: NextStep::Done,
                ..request_error(choose_status(request, error), request, error, Some(NOT_APPENDED))
            };
        }
        FailureKind::DiskFull | FailureKind::NotAppended => Some(NOT_APPENDED),
        FailureKind::WriteTimeout
        | FailureKind::WriteOutOfResources
        | FailureKind::WriteExceedsMemoryLimit
        | FailureKind::WriteDiscarded => Some(WRITE_DISCARDED_CODE),
        // This status makes a client that follows the retry contract resend the request to another node.
        FailureKind::Unknown
            if error.is_leadership_lost
                && request.caller.non_leader_policy == NonLeaderPolicy::ForwardWithoutResend =>
        {
            return request_error(StatusCode::GATEWAY_TIMEOUT, request, error, Some(OUTCOME_UNKNOWN));
        }
        FailureKind::Unknown => Some(OUTCOME_UNKNOWN),
        FailureKind::Rejected
        | FailureKind::Conflict
        | FailureKind::NoSuchTable
        | FailureKind::NoSuchNode
        | FailureKind::InvalidDatabase => None,
    };
    request_error(choose_status(request, error), request, error, code)
}

/// Returns status 507 for a write that lacked disk space or memory, and otherwise 200.
fn choose_status(request: &ApiRequest, error: &Error) -> StatusCode {
    let lacks_space = matches!(
        error.kind(),
        FailureKind::DiskFull | FailureKind::WriteOutOfResources | FailureKind::WriteExceedsMemoryLimit
    );
    if lacks_space && !READ_PATHS.iter().any(|path| request.uri.path().starts_with(path)) {
        StatusCode::INSUFFICIENT_STORAGE
    } else {
        StatusCode::OK
    }
}

/// Builds the JSON response for a request that has failed as a whole.
fn request_error(status: StatusCode, request: &ApiRequest, error: &Error, code: Option<&'static str>) -> ApiResponse {
    let mut style = request.params.style();
    // Only this field distinguishes a full disk from the other causes of the same `code`.
    style.sqlite_code |= error.sqlite_code == SQLITE_FULL;
    let tail = ResponseTail {
        error: Some(error.to_string()),
        code: code.map(Cow::Borrowed),
        sqlite_code: error.sqlite_code,
        ..ResponseTail::default()
    };
    failed_with_status(status, style, &tail)
}

/// Builds the error response for a failed non-SQL operation, such as a backup. The body is one
/// line of text. If the error has no specific status and is therefore reported as 500, the line starts with `prefix`.
pub fn operation_error(request: &ApiRequest, prefix: &str, error: &Error) -> ApiResponse {
    match error.kind() {
        FailureKind::NoLeader
        | FailureKind::NotOpen
        | FailureKind::NotReady
        | FailureKind::Busy
        | FailureKind::Stopping
        | FailureKind::WritesPaused => retry_later(error),
        FailureKind::Redirect => {
            let url = format!("{}{}", error.address, request.target());
            ApiResponse::redirect(StatusCode::MOVED_PERMANENTLY, url)
        }
        FailureKind::NoRedirect => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error),
        FailureKind::Conflict => ApiResponse::failure(StatusCode::CONFLICT, error),
        FailureKind::Unauthorized => ApiResponse::failure(StatusCode::UNAUTHORIZED, error),
        FailureKind::NoSuchNode => ApiResponse::failure(StatusCode::NOT_FOUND, error),
        FailureKind::NoSuchTable => ApiResponse::failure(StatusCode::BAD_REQUEST, error),
        _ => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, format!("{prefix}{error}")),
    }
}

/// Builds the error response for a request about the leader or the membership, whose body is JSON.
pub fn membership_error(request: &ApiRequest, error: &Error) -> ApiResponse {
    let response = operation_error(request, "", error);
    let message = match error.kind() {
        FailureKind::Redirect => return response,
        FailureKind::Unauthorized => "unauthorized".to_owned(),
        _ => error.to_string(),
    };
    ApiResponse {
        payload: json!({ "error": message }).to_string().into_bytes().into(),
        ..response.with_json_content_type()
    }
}

/// Formats an OS error as Go does: with a lowercase first letter and without the error number. For example,
/// `Connection refused (os error 111)` becomes `connection refused`.
fn go_style_os_error(error: &str) -> String {
    let text = error.split(" (os error").next().unwrap_or_default();
    let mut letters = text.chars();
    letters
        .next()
        .map_or(String::new(), |first| first.to_lowercase().chain(letters).collect())
}

/// Builds the response to a request that access control has denied.
pub fn access_denied(denied: AccessDenied) -> ApiResponse {
    match denied {
        AccessDenied::Throttled | AccessDenied::NoTicketKey => retry_later(denied),
        AccessDenied::Unauthorized
        | AccessDenied::MissingPermission(_)
        | AccessDenied::Restricted(_)
        | AccessDenied::InvalidTicket => ApiResponse::failure(StatusCode::UNAUTHORIZED, denied),
    }
}
