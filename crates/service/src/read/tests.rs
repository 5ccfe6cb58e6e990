//! Tests read admission, result size limits, cancellation and slow clients.

use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::{AccessControl, Credentials, Permission};
use futures_util::{FutureExt, StreamExt, stream};
use metrics::Registry;
use protocol::request::Statement;
use protocol::rows::{RowEncoder, replay};
use test_wait::wait_until;

use super::admission::{AdmissionError, AdmittedRead};
use super::{QueryLogOptions, Reads, render};
use crate::error::{Error, FailureKind};
use crate::testing::{SingleNode, TEST_TIMEOUT, test_options};
use crate::{Caller, ReadResults, ResponseBody, ServiceOptions, SqlRequest, TruncatedBody};

#[tokio::test]
async fn read_waiting_for_a_connection_fails_at_its_deadline() {
    let mut limits = test_options().reads;
    limits.readers_max = 1;
    let reads = Reads::new(limits, QueryLogOptions::default(), Arc::default(), &Registry::default());
    let permit = reads.admit(None).await.unwrap();
    let deadline = Instant::now().checked_add(Duration::from_millis(1));
    assert_eq!(
        reads.admit(deadline).await.map(drop),
        Err(AdmissionError::DeadlineExceeded)
    );
    assert_eq!(
        Error::from(AdmissionError::DeadlineExceeded),
        Error::new(FailureKind::Rejected, "context deadline exceeded".to_owned())
    );
    assert_eq!(
        Error::from(AdmissionError::Busy),
        Error::new(FailureKind::Busy, "too many reads in progress".to_owned())
    );
    drop(permit);
    assert!(reads.admit(deadline).await.is_ok());
}

/// Returns reads with 8 connections and 16 places, and callers for two restricted users and an unrestricted user.
async fn create_reads_and_users() -> (Reads, [Caller; 3]) {
    let users = tempfile::NamedTempFile::new().unwrap();
    let json = r#"[{"username": "thief", "password": "p", "perms": ["query"], "tables": ["t"]},
        {"username": "device", "password": "p", "perms": ["query"], "tables": ["t"]},
        {"username": "app", "password": "p", "perms": ["query"]}]"#;
    std::fs::write(users.path(), json).unwrap();
    let access = AccessControl::from_file(users.path(), "").unwrap();
    let log_in = async |name| {
        let identity = access.authorize(Some(Credentials::user(name, "p")), Permission::Query, None);
        Caller {
            identity: identity.await.unwrap(),
            ..client_caller()
        }
    };
    let mut limits = test_options().reads;
    limits.readers_max = 8;
    let callers = [log_in("thief").await, log_in("device").await, log_in("app").await];
    (
        Reads::new(limits, QueryLogOptions::default(), Arc::default(), &Registry::default()),
        callers,
    )
}

async fn admit(reads: &Reads, id: u64, caller: &Caller) -> Result<AdmittedRead, Error> {
    reads.admit_read(id, Vec::new(), caller, None).await
}

#[tokio::test(start_paused = true)]
async fn restricted_user_gets_a_quarter_of_the_connections_and_of_the_queue() {
    let (reads, [thief, device, app]) = create_reads_and_users().await;
    let first = admit(&reads, 1, &thief).await.unwrap();
    let _second = admit(&reads, 2, &thief).await.unwrap();
    let [mut third, mut fourth] = [3, 4].map(|id| Box::pin(admit(&reads, id, &thief)));
    assert!((&mut third).now_or_never().is_none() && (&mut fourth).now_or_never().is_none());
    let rejected = admit(&reads, 5, &thief).now_or_never().unwrap();
    assert_eq!(rejected.err(), Some(AdmissionError::UserBusy.into()));

    let mut others = Vec::new();
    for (id, caller) in (6..).zip([&device, &device, &app, &app, &app, &app]) {
        others.push(admit(&reads, id, caller).now_or_never().unwrap().unwrap());
    }
    drop(others);

    // A canceled read counts until its thread has finished.
    drop((first.cancel, first.registration));
    assert!((&mut third).now_or_never().is_none());
    drop(first.permit);
    let _third = third.await.unwrap();
    assert!(reads.queries.cancel(4));
    assert_eq!(
        fourth.await.err().map(|error| error.kind()),
        Some(FailureKind::Rejected)
    );
}

#[tokio::test(start_paused = true)]
async fn read_that_outlives_its_cancellation_is_a_problem_that_names_its_user() {
    let (reads, [thief, _, app]) = create_reads_and_users().await;
    let _running = admit(&reads, 1, &app).await.unwrap();
    let stuck = admit(&reads, 2, &thief).await.unwrap();
    drop(stuck.cancel);
    for seconds in [59, 1] {
        assert!(reads.queries.find_stuck_reads().is_empty());
        tokio::time::advance(Duration::from_secs(seconds)).await;
    }
    let findings = reads.queries.find_stuck_reads();
    assert!(
        findings.len() == 1 && format!("{findings:?}").contains("user thief"),
        "{findings:?}"
    );
    drop(stuck.registration);
    assert!(reads.queries.find_stuck_reads().is_empty());
}

#[tokio::test]
async fn forwarded_read_that_fails_before_its_first_chunk_can_be_retried() {
    let rows = stream::iter([Err(TruncatedBody("out of memory".to_owned()))]);
    let body = ResponseBody::Stream(Box::pin(rows));
    let result = render(ReadResults { body, index: 0 }, RowEncoder::default(), 0).await;
    let result = result.map(|rows| rows.body);
    assert_eq!(result.unwrap_err().kind(), FailureKind::Busy);
}

async fn start_node(result_bytes_max: u64) -> SingleNode {
    let mut options: ServiceOptions = test_options();
    options.reads.result_bytes_max = result_bytes_max;
    SingleNode::start(options).await
}

fn client_caller() -> Caller {
    Caller {
        client: Some("127.0.0.1:1".parse().unwrap()),
        ..Caller::internal(TEST_TIMEOUT)
    }
}

fn make_query_with_row_count(row_count: u32) -> SqlRequest {
    let sql =
        format!("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM c WHERE n<{row_count}) SELECT n FROM c");
    SqlRequest {
        statements: vec![Statement::new(sql)],
        ..SqlRequest::default()
    }
}

#[tokio::test]
async fn oversized_result_ends_with_error_unless_read_was_forwarded() {
    let single_node = start_node(50_000).await;
    let service = &single_node.service;
    let short = service
        .query(&client_caller(), make_query_with_row_count(10), RowEncoder::default)
        .await
        .unwrap();
    assert!(matches!(short.response.body, ResponseBody::Complete(_)));
    let long = service
        .query(
            &client_caller(),
            make_query_with_row_count(100_000),
            RowEncoder::default,
        )
        .await
        .unwrap();
    let ResponseBody::Stream(mut chunks) = long.response.body else {
        panic!("the first chunk should be within the limit");
    };
    let mut last = chunks.next().await;
    while let Some(Ok(_)) = last {
        last = chunks.next().await;
    }
    assert_eq!(last.unwrap().unwrap_err().0, "result exceeds the limit of 50000 bytes");
    // The size limit does not apply to a read that another node forwarded, because the forwarding node enforces its own
    // limit.
    let forwarding_caller = Caller::internal(TEST_TIMEOUT);
    let forwarded_query = service.query(
        &forwarding_caller,
        make_query_with_row_count(100_000),
        RowEncoder::default,
    );
    let ResponseBody::Stream(chunks) = forwarded_query.await.unwrap().response.body else {
        panic!("expected a streaming body");
    };
    assert!(chunks.all(async |chunk| chunk.is_ok()).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn read_is_unregistered_before_its_response_ends() {
    let mut options = test_options();
    // The reader thread logs a slow query after it has responded, which must not keep the read registered.
    options.query_log.slow_threshold = Duration::from_nanos(1);
    let single_node = SingleNode::start(options).await;
    let service = &single_node.service;
    let caller = client_caller();
    for row_count in (1..20).chain([20_000]) {
        let result = service.query(&caller, make_query_with_row_count(row_count), RowEncoder::default);
        if let ResponseBody::Stream(chunks) = result.await.unwrap().response.body {
            assert!(chunks.all(async |chunk| chunk.is_ok()).await);
        }
        assert_eq!(service.reads().queries.count(), 0);
    }
}

#[tokio::test]
async fn read_can_be_canceled_by_id() {
    let single_node = start_node(0).await;
    let mut endless = make_query_with_row_count(1);
    endless.statements[0].sql =
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM c) SELECT max(n) FROM c".to_owned();
    let queries = &single_node.service.reads().queries;
    let cancel_query = async {
        while queries.count() == 0 {
            tokio::task::yield_now().await;
        }
        assert!(queries.cancel(queries.all()[0].id));
    };
    let caller = client_caller();
    let result = single_node.service.query(&caller, endless, RowEncoder::default);
    let (result, ()) = tokio::join!(result, cancel_query);
    assert_eq!(
        result.map(drop),
        Err(Error::new(
            FailureKind::Rejected,
            "query was canceled by an operator".to_owned()
        ))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_client_receives_full_result_from_spill_file() {
    let mut options: ServiceOptions = test_options();
    // The read spills to a file after waiting for a sixth of this timeout.
    options.reads.stall_timeout = Duration::from_secs(30);
    let single_node = SingleNode::start(options).await;
    let reads = single_node.service.reads();
    let caller = client_caller();
    let result = single_node
        .service
        .query(&caller, make_query_with_row_count(300_000), RowEncoder::default);
    let ResponseBody::Stream(mut chunks) = result.await.unwrap().response.body else {
        panic!("expected a streaming body");
    };
    let mut slow_body = chunks.next().await.unwrap().unwrap().to_vec();
    // Consume nothing more until the read has finished.
    wait_until("the spilled result", || reads.spilled.get() > 0).await;
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.unwrap();
        // Each chunk must be decodable on its own, because other nodes and the libSQL front end decode chunks
        // independently.
        replay(&chunk, &mut RowEncoder::default()).unwrap();
        slow_body.extend(chunk);
    }
    // Use a node with a longer stall timeout for the fast client, so that a busy machine does not cause a second spill.
    let fast_node = start_node(0).await;
    let result = fast_node
        .service
        .query(&caller, make_query_with_row_count(300_000), RowEncoder::default);
    let ResponseBody::Stream(chunks) = result.await.unwrap().response.body else {
        panic!("expected a streaming body");
    };
    let fast_body = chunks.map(|chunk| chunk.unwrap().to_vec()).concat().await;
    // Ignore the last bytes, which contain the execution time.
    let compared_bytes = fast_body.len() - 64;
    assert!(slow_body.len() > compared_bytes && slow_body[..compared_bytes] == fast_body[..compared_bytes]);
    assert_eq!(reads.spilled.get(), 1);
    assert_eq!(fast_node.service.reads().spilled.get(), 0);
}
