//! Tests the status, message and error code of each error response.

use std::time::Duration;

use hyper::{HeaderMap, Method, Uri};
use memory::{Reservation, Share};
use service::{Caller, Error, FailureKind};

use super::{operation_error, sql_error};
use crate::next_step::NextStep;
use crate::request::{ATTEMPT_HEADER, ApiRequest, Params};
use crate::response::{ApiResponse, for_resend};
use crate::tests::TestServer;

fn make_request(target: &'static str) -> ApiRequest {
    let uri = Uri::from_static(target);
    let params = Params::parse(uri.query().unwrap_or_default()).unwrap();
    let caller = Caller::internal(Duration::ZERO);
    ApiRequest {
        state: TestServer::with_unopened_store().api,
        method: Method::POST,
        uri,
        headers: HeaderMap::new(),
        params,
        caller,
        permission: service::Permission::Public,
        body: None,
        memory: Reservation::new(Share::Requests),
    }
}

fn make_resend() -> ApiRequest {
    let mut resend = make_request("/db/execute");
    resend.headers.insert(&ATTEMPT_HEADER, "resend".parse().unwrap());
    resend
}

fn status_body_and_retry_after(response: &ApiResponse) -> (u16, String, u32) {
    let service::ResponseBody::Complete(body) = &response.payload.0 else {
        panic!("expected a buffered body")
    };
    let body = String::from_utf8(body.to_vec()).unwrap();
    (response.status.as_u16(), body, response.retry_after_s)
}

#[tokio::test]
async fn errors_with_status_200_state_the_next_step() {
    let first = make_request("/db/execute");
    let resend = make_resend();
    let query = make_request("/db/query");
    for (request, kind, expected) in [
        (&first, FailureKind::Unknown, NextStep::ResendHere),
        (&first, FailureKind::Unreachable, NextStep::Retry),
        (&first, FailureKind::NotAppended, NextStep::Retry),
        (&first, FailureKind::WriteDiscarded, NextStep::Done),
        (&resend, FailureKind::WriteDiscarded, NextStep::Done),
        (&query, FailureKind::DiskFull, NextStep::Retry),
    ] {
        let response = sql_error(request, &Error::new(kind, "failed"));
        assert_eq!(
            (response.status.as_u16(), response.effective_next_step()),
            (200, expected),
            "{kind:?}"
        );
    }
}

#[tokio::test]
async fn write_without_disk_space_or_memory_has_status_507_and_a_known_outcome() {
    for (kind, code, first_step) in [
        (FailureKind::DiskFull, "not_appended", NextStep::Retry),
        (FailureKind::WriteOutOfResources, "write_discarded", NextStep::Done),
        (FailureKind::WriteExceedsMemoryLimit, "write_discarded", NextStep::Done),
    ] {
        let error = Error::new(kind, "no room");
        let first = sql_error(&make_request("/db/request"), &error);
        let resent = for_resend(sql_error(&make_resend(), &error));
        let body = format!(r#"{{"results":[],"error":"no room","code":"{code}"}}"#);
        for (response, step) in [(first, first_step), (resent, NextStep::Done)] {
            assert_eq!(status_body_and_retry_after(&response), (507, body.clone(), 0));
            assert_eq!(response.effective_next_step(), step, "{kind:?}");
        }
    }
}

#[tokio::test]
async fn failure_kind_determines_status_body_and_retry_after() {
    let request = make_request("/db/execute");
    for (error, status, body, retry_after_s) in [
        (
            Error::new(FailureKind::Unknown, "lost".to_owned()),
            200,
            r#"{"results":[{"error":"lost","error_v2":{"message":"lost"}}],"error":"lost","code":"outcome_unknown"}"#,
            0,
        ),
        (
            Error::new(FailureKind::NotAppended, "late".to_owned()),
            200,
            r#"{"results":[{"error":"late","error_v2":{"message":"late"}}],"error":"late","code":"not_appended"}"#,
            0,
        ),
        (
            Error {
                address: "there:4002".to_owned(),
                ..Error::new(FailureKind::Unreachable, "Connection refused (os error 111)")
            },
            200,
            r#"{"results":[{"error":"dial tcp there:4002: connect: connection refused","error_v2":{"message":"dial tcp there:4002: connect: connection refused"}}],"error":"dial tcp there:4002: connect: connection refused","code":"not_appended"}"#,
            0,
        ),
        (
            store::Error::StaleRead.into(),
            200,
            r#"{"results":[],"error":"stale read"}"#,
            0,
        ),
        (FailureKind::NotReady.into(), 503, "store not ready\n", 1),
        (FailureKind::NoLeader.into(), 503, "leader not found\n", 1),
        (FailureKind::NoRedirect.into(), 500, "leader not found\n", 0),
        (
            Error::new(FailureKind::Busy, "too many writes".to_owned()),
            503,
            "too many writes\n",
            1,
        ),
        (
            Error::new(FailureKind::TooLarge, "too long".to_owned()),
            413,
            "too long\n",
            0,
        ),
        (
            Error::new(FailureKind::Failed, "broke off".to_owned()),
            500,
            "broke off\n",
            0,
        ),
    ] {
        assert_eq!(
            status_body_and_retry_after(&sql_error(&request, &error)),
            (status, body.to_owned(), retry_after_s)
        );
    }
}

#[tokio::test]
async fn operation_errors_are_one_line_of_text() {
    let request = make_request("/quorlite/verify?timeout=4s&redirect");
    let conflict = Error::new(FailureKind::Conflict, "already running".to_owned());
    assert_eq!(
        status_body_and_retry_after(&operation_error(&request, "verify: ", &conflict)),
        (409, "already running\n".to_owned(), 0)
    );
    let rejected = Error::new(FailureKind::Rejected, "no".to_owned());
    assert_eq!(
        status_body_and_retry_after(&operation_error(&request, "verify: ", &rejected)),
        (500, "verify: no\n".to_owned(), 0)
    );
    let redirected = operation_error(
        &request,
        "",
        &Error {
            address: "http://there:4001".to_owned(),
            ..FailureKind::Redirect.into()
        },
    );
    assert_eq!(redirected.status.as_u16(), 301);
    assert_eq!(
        redirected.location.as_deref(),
        Some("http://there:4001/quorlite/verify?timeout=4s&redirect")
    );
}
