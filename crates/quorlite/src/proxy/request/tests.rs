//! Tests retry policies and header forwarding.

use hyper::Request;

use super::*;

fn make_request_head(line: &str, headers: &[(&str, &str)]) -> Parts {
    let (method, uri) = line.split_once(' ').unwrap();
    let mut request = Request::builder().method(method).uri(uri);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(()).unwrap().into_parts().0
}

#[test]
fn retry_policy_depends_on_method_and_url() {
    for (line, expected) in [
        ("GET /db/query?q=SELECT", RetryPolicy::Always),
        ("POST /db/query", RetryPolicy::Always),
        ("GET /nodes", RetryPolicy::Always),
        ("POST /db/execute?timings", RetryPolicy::WithIdempotencyKey),
        ("POST /db/request?queue", RetryPolicy::WithIdempotencyKey),
        ("POST /db/execute?queue", RetryPolicy::IfNoEffect),
        ("POST /db/execute?wait&%71ueue=1", RetryPolicy::IfNoEffect),
        ("POST /db/execute?dry_run", RetryPolicy::Always),
        (
            "POST /db/execute?dry_run=false&dry_run",
            RetryPolicy::WithIdempotencyKey,
        ),
        ("POST /v2/pipeline", RetryPolicy::WithIdempotencyKey),
        ("POST /", RetryPolicy::WithIdempotencyKey),
        ("POST /db/subscribe", RetryPolicy::Always),
        ("POST /db/transaction/commit", RetryPolicy::Always),
        ("POST /db/load", RetryPolicy::IfNoEffect),
        ("DELETE /remove", RetryPolicy::IfNoEffect),
    ] {
        assert_eq!(choose_retry_policy(&make_request_head(line, &[])), expected, "{line}");
    }
}

#[test]
fn dumps_fail_over_like_backups() {
    for (line, expected) in [
        ("GET /db/backup", true),
        ("GET /dump?tables=t", true),
        ("GET /status", false),
    ] {
        let request = PendingRequest {
            head: make_request_head(line, &[]),
            policy: RetryPolicy::Always,
            buffered: Bytes::new(),
            rest: None,
            is_buffered: true,
            _permit: None,
        };
        assert_eq!(request.accesses_database(), expected, "{line}");
    }
}

#[test]
fn only_sql_that_needs_the_leader_is_sent_to_it() {
    for (line, expected) in [
        ("POST /db/execute", true),
        ("GET /db/query?q=SELECT&level=linearizable", true),
        ("POST /db/transaction", true),
        ("POST /v3/cursor?level=weak", true),
        ("POST /v3/cursor?level=none", false),
        ("GET /db/query?level=AUTO&q=SELECT", false),
        ("POST /db/execute?queue", false),
        ("GET /db/changes", false),
        ("GET /status", false),
        ("GET /", false),
    ] {
        assert_eq!(prefers_leader(&make_request_head(line, &[])), expected, "{line}");
    }
}

#[test]
fn a_statement_in_a_transaction_is_resent_only_in_a_session() {
    let headers = [(TRANSACTION_HEADER, "token"), (SESSION_HEADER, "state")];
    for line in ["POST /db/execute", "GET /db/query?q=SELECT"] {
        let policies = [1, 2].map(|count| choose_retry_policy(&make_request_head(line, &headers[..count])));
        assert_eq!(policies, [RetryPolicy::IfNoEffect, RetryPolicy::WithIdempotencyKey]);
    }
}

#[test]
fn a_client_that_marks_its_attempts_resends_its_own_requests() {
    let headers = [
        ("idempotency-key", "order-17"),
        ("x-quorlite-attempt", "resend"),
        ("x-quorlite-attempt-number", "2"),
    ];
    let head = make_request_head("POST /v3/pipeline", &headers);
    assert_eq!(choose_retry_policy(&head), RetryPolicy::IfNoEffect);
    assert_eq!(upstream_headers(&head.headers), head.headers);
}

#[test]
fn hop_by_hop_headers_are_not_forwarded() {
    let head = make_request_head(
        "POST /db/execute",
        &[
            ("host", "localhost:4000"),
            ("connection", "close, x-mine"),
            ("x-mine", "1"),
            ("x-quorlite-attempt-number", "1"),
            ("expect", "100-continue"),
            ("authorization", "Basic YTpi"),
            ("idempotency-key", "order-17"),
        ],
    );
    let forwarded = upstream_headers(&head.headers);
    let mut names: Vec<&str> = forwarded.keys().map(HeaderName::as_str).collect();
    names.sort_unstable();
    assert_eq!(names, ["authorization", "idempotency-key"]);
}
