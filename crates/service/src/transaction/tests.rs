//! Tests interactive transactions on a single-node cluster.

use std::time::Duration;

use auth::{AccessControl, Credentials, Permission};
use protocol::request::{OutcomeKind, RequestKind, Statement, StatementResult, Value};
use protocol::rows::RowEncoder;
use test_wait::wait_until;

use super::{BeginTransaction, TransactionMode, TransactionToken};
use crate::open_transactions::capacity::EVICTION_IDLE_MIN;
use crate::session::{Session, SessionState};
use crate::testing::{SingleNode, TEST_TIMEOUT, test_options};
use crate::{Caller, Error, FailureKind, Service, ServiceOptions, SqlRequest};

const INSERT_SQL: &str = "INSERT INTO t VALUES(1)";
const COUNT_SQL: &str = "SELECT count(*) FROM t";

/// A single-node cluster with one empty table, and the caller that sends requests to it.
struct Client {
    node: SingleNode,
    caller: Caller,
}

impl Client {
    async fn start(options: ServiceOptions) -> Self {
        let client = Self {
            node: SingleNode::start(options).await,
            caller: Caller::internal(TEST_TIMEOUT),
        };
        client.execute_autocommit("CREATE TABLE t(a)").await;
        client
    }

    fn count_ended(&self, outcome: &'static str) -> u64 {
        self.service()
            .node()
            .metrics()
            .value("quorlite_transactions_total", &[("outcome", outcome)])
            .unwrap()
    }

    fn service(&self) -> &Service {
        &self.node.service
    }

    async fn execute_autocommit(&self, sql: &str) {
        let sql = SqlRequest {
            statements: vec![Statement::new(sql)],
            ..SqlRequest::default()
        };
        let served = self.service().execute(&self.caller, sql).await.unwrap();
        assert_eq!(served.response.error, None);
    }

    async fn begin(&self, mode: TransactionMode) -> TransactionToken {
        let begun = self.service().begin(&self.caller, BeginTransaction::new(mode)).await;
        begun.unwrap().response.token.unwrap()
    }

    /// Runs one statement in a transaction, and returns its result.
    async fn run_statement(&self, token: TransactionToken, sql: &str) -> Result<StatementResult, Error> {
        let request = super::TransactionStatements {
            token,
            statements: vec![Statement::new(sql)],
            kind: RequestKind::Request.into(),
            ..super::TransactionStatements::default()
        };
        let ran = self.service().transact(&self.caller, request);
        ran.await.map(|served| match served.response {
            super::StatementsResponse::Reply(reply) => reply.results[0].clone(),
            super::StatementsResponse::Rows(_) => panic!("a small result was streamed"),
        })
    }

    async fn commit(&self, token: TransactionToken) -> Result<u64, FailureKind> {
        let committed = self.service().commit(&self.caller, token).await;
        committed
            .map(|served| served.response.index)
            .map_err(|error| error.kind())
    }

    /// Returns the number of rows visible to other clients.
    async fn count_committed_rows(&self) -> i64 {
        let token = self.begin(TransactionMode::Read).await;
        let result = self.run_statement(token, COUNT_SQL).await.unwrap();
        self.service().rollback(&self.caller, token).await.unwrap();
        first_integer(&result)
    }
}

fn first_integer(result: &StatementResult) -> i64 {
    let Some(OutcomeKind::Rows(rows)) = &result.kind else {
        panic!("{result:?}")
    };
    match rows.to_rows().unwrap()[0].cells[0].value {
        Some(Value::Integer(value)) => value,
        _ => panic!("{rows:?}"),
    }
}

#[test]
fn token_round_trips_through_text() {
    let token = TransactionToken {
        node: 7,
        high: u64::MAX,
        low: 1,
        since_index: 300,
    };
    assert_eq!(token.to_string().parse(), Ok(token));
    for text in ["", "x", &token.to_string()[..48], "é".repeat(40).as_str()] {
        assert!(text.parse::<TransactionToken>().is_err(), "{text}");
    }
}

#[tokio::test]
async fn changes_are_visible_only_after_commit() {
    let client = Client::start(test_options()).await;
    let token = client.begin(TransactionMode::Write).await;
    client.run_statement(token, INSERT_SQL).await.unwrap();
    assert_eq!(first_integer(&client.run_statement(token, COUNT_SQL).await.unwrap()), 1);
    assert_eq!(client.count_committed_rows().await, 0);
    let index = client.commit(token).await.unwrap();
    assert_eq!(client.count_committed_rows().await, 1);
    // Retry the COMMIT, as a client would after losing the response.
    assert_eq!(client.commit(token).await, Ok(index));
    let error = client.run_statement(token, INSERT_SQL).await.unwrap_err();
    assert_eq!(error.kind(), FailureKind::TransactionCommitted);
    assert_eq!(client.count_committed_rows().await, 1);
}

#[tokio::test]
async fn commit_conflicts_if_another_client_changed_rows_it_read() {
    let client = Client::start(test_options()).await;
    let token = client.begin(TransactionMode::Concurrent).await;
    client
        .run_statement(token, "INSERT INTO t SELECT count(*) FROM t RETURNING a")
        .await
        .unwrap();
    client.execute_autocommit(INSERT_SQL).await;
    assert_eq!(client.commit(token).await, Err(FailureKind::TransactionConflict));
    assert_eq!(client.commit(token).await, Err(FailureKind::TransactionConflict));
    client.service().rollback(&client.caller, token).await.unwrap();
    assert_eq!(client.count_committed_rows().await, 1);
    assert_eq!(client.service().transactions().open_count(), 0);
    assert_eq!(
        (client.count_ended("conflict"), client.count_ended("committed")),
        (1, 0)
    );
}

#[tokio::test]
async fn transaction_is_aborted_after_owner_restarts() {
    let client = Client::start(test_options()).await;
    let token = client.begin(TransactionMode::Deferred).await;
    client.run_statement(token, INSERT_SQL).await.unwrap();
    // Simulate a restart by removing the node's open transactions. The outcome can then be determined only through the
    // log.
    client.service().transactions().remove(token.id());
    let error = client.run_statement(token, INSERT_SQL).await.unwrap_err();
    assert_eq!(error.kind(), FailureKind::TransactionLost);
    assert_eq!(client.commit(token).await, Err(FailureKind::TransactionLost));
    client.service().rollback(&client.caller, token).await.unwrap();
    assert_eq!(client.count_committed_rows().await, 0);
}

#[tokio::test]
async fn rollback_after_commit_fails() {
    let client = Client::start(test_options()).await;
    let token = client.begin(TransactionMode::Write).await;
    client.run_statement(token, INSERT_SQL).await.unwrap();
    client.commit(token).await.unwrap();
    let error = client.service().rollback(&client.caller, token).await.unwrap_err();
    assert!(error.to_string().contains("already committed"), "{error}");
    // Simulate a restart by clearing the node's cached outcomes. The outcome can then be determined only through the
    // log.
    client.service().transactions().clear_outcomes();
    let error = client.service().rollback(&client.caller, token).await.unwrap_err();
    assert!(error.to_string().contains("already committed"), "{error}");
    assert_eq!(client.count_committed_rows().await, 1);
}

#[tokio::test]
async fn idle_transaction_is_aborted() {
    let client = Client::start(ServiceOptions {
        transaction_idle_timeout: Duration::from_millis(1),
        ..test_options()
    })
    .await;
    let token = client.begin(TransactionMode::Deferred).await;
    wait_until("the abort", || client.count_ended("aborted") > 0).await;
    let error = client.run_statement(token, COUNT_SQL).await.unwrap_err();
    assert!(error.to_string().contains("idle for 1ms"), "{error}");
}

#[tokio::test]
async fn last_select_returns_rows_despite_trailing_comment() {
    let client = Client::start(test_options()).await;
    let token = client.begin(TransactionMode::Write).await;
    let result = client
        .run_statement(token, "SELECT 1; SELECT 7; -- seven")
        .await
        .unwrap();
    assert_eq!(first_integer(&result), 7);
}

/// Makes a transaction look as if it had been idle for `idle_time`.
fn set_idle_time(client: &Client, token: TransactionToken, idle_time: Duration) {
    let open = client.service().transactions().find(token.id()).unwrap();
    *open.last_used.lock() = tokio::time::Instant::now() - idle_time;
}

fn is_open(client: &Client, token: TransactionToken) -> bool {
    client.service().transactions().find(token.id()).is_ok()
}

async fn try_begin(client: &Client, caller: &Caller, mode: TransactionMode) -> Result<TransactionToken, FailureKind> {
    let begun = client.service().begin(caller, BeginTransaction::new(mode)).await;
    begun
        .map(|served| served.response.token.unwrap())
        .map_err(|error| error.kind())
}

#[tokio::test]
async fn longest_idle_transaction_is_evicted_at_the_limit() {
    let client = Client::start(test_options()).await;
    let mut tokens = Vec::new();
    for _ in 0..client.node.node.transactions().open_max() {
        let token = client.begin(TransactionMode::Concurrent).await;
        client.run_statement(token, INSERT_SQL).await.unwrap();
        tokens.push(token);
    }
    for token in &tokens {
        set_idle_time(&client, *token, EVICTION_IDLE_MIN / 2);
    }
    let rejected = try_begin(&client, &client.caller, TransactionMode::Deferred).await;
    assert_eq!(rejected, Err(FailureKind::Busy));

    let idle = tokens[0];
    let longest_idle = tokens[1];
    let running = tokens[2];
    for (token, factor) in [(idle, 1), (longest_idle, 2), (running, 3)] {
        set_idle_time(&client, token, EVICTION_IDLE_MIN * factor);
    }
    let running_request = client.service().transactions().find(running.id()).unwrap();
    let _running_request = running_request.transaction.lock().await;
    let admitted = client.begin(TransactionMode::Deferred).await;
    assert!(is_open(&client, idle) && is_open(&client, running));
    let error = client.run_statement(longest_idle, INSERT_SQL).await.unwrap_err();
    assert_eq!(error.kind(), FailureKind::TransactionAborted);
    assert_eq!(client.commit(longest_idle).await, Err(FailureKind::TransactionAborted));

    // The new transaction can write, although every slot is still in use.
    client.run_statement(admitted, INSERT_SQL).await.unwrap();
    client.commit(admitted).await.unwrap();
    assert_eq!(client.count_committed_rows().await, 1);
}

#[tokio::test]
async fn eviction_prefers_own_transactions_and_requires_execute_for_others() {
    let client = Client::start(test_options()).await;
    let users = tempfile::NamedTempFile::new().unwrap();
    let json = r#"[{"username": "ada", "password": "p", "perms": ["query", "execute"]},
        {"username": "bob", "password": "p", "perms": ["query", "execute"]},
        {"username": "reader", "password": "p", "perms": ["query"]}]"#;
    std::fs::write(users.path(), json).unwrap();
    let access = AccessControl::from_file(users.path(), "").unwrap();
    let log_in = async |name| {
        let identity = access.authorize(Some(Credentials::user(name, "p")), Permission::Query, None);
        Caller {
            identity: identity.await.unwrap(),
            ..client.caller.clone()
        }
    };
    let ada = log_in("ada").await;
    let bob = log_in("bob").await;
    let reader = log_in("reader").await;
    let of_reader = try_begin(&client, &reader, TransactionMode::Read).await.unwrap();
    let of_bob = try_begin(&client, &bob, TransactionMode::Deferred).await.unwrap();
    let of_ada = try_begin(&client, &ada, TransactionMode::Deferred).await.unwrap();
    while try_begin(&client, &ada, TransactionMode::Deferred).await.is_ok() {}
    for (token, factor) in [(of_ada, 3), (of_bob, 2), (of_reader, 1)] {
        set_idle_time(&client, token, EVICTION_IDLE_MIN * factor);
    }
    let list_open = || [of_ada, of_bob, of_reader].map(|token| is_open(&client, token));

    try_begin(&client, &reader, TransactionMode::Read).await.unwrap();
    assert_eq!(list_open(), [true, true, false]);
    assert_eq!(
        try_begin(&client, &reader, TransactionMode::Read).await,
        Err(FailureKind::Busy)
    );
    try_begin(&client, &bob, TransactionMode::Deferred).await.unwrap();
    assert_eq!(list_open(), [true, false, false]);
    try_begin(&client, &bob, TransactionMode::Deferred).await.unwrap();
    assert_eq!(list_open(), [false, false, false]);
}

/// Runs `begin`, an INSERT and ROLLBACK in one session, and returns the kinds of the errors of the first two.
async fn run_pipeline(client: &Client, begin: &str) -> [Option<FailureKind>; 2] {
    let mut session = Session::resume(client.service(), &client.caller, SessionState::new_connection());
    let mut run = async |text: &str| {
        let sql = SqlRequest {
            statements: vec![Statement::new(text)],
            ..SqlRequest::default()
        };
        let served = session.run(RequestKind::Request, sql, RowEncoder::default).await;
        served.err().map(|error| error.kind())
    };
    let failures = [run(begin).await, run(INSERT_SQL).await];
    assert_eq!(run("ROLLBACK").await, None);
    failures
}

#[tokio::test]
async fn statements_after_a_failed_begin_are_not_committed() {
    let client = Client::start(test_options()).await;
    let mut tokens = Vec::new();
    for _ in 0..client.node.node.transactions().open_max() {
        tokens.push(client.begin(TransactionMode::Concurrent).await);
    }
    for token in &tokens {
        set_idle_time(&client, *token, Duration::ZERO);
    }
    let failures = run_pipeline(&client, "BEGIN").await;
    assert_eq!(failures, [Some(FailureKind::Busy), Some(FailureKind::Rejected)]);
    client.service().rollback(&client.caller, tokens[0]).await.unwrap();
    assert_eq!(client.count_committed_rows().await, 0);
}
