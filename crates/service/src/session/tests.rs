//! Tests transactions through the service of a lone node.

use std::time::Duration;

use command::request::{Kind, OutcomeKind, Statement, StatementResult, Value};

use super::{BeginTransaction, TransactionMode, TransactionToken};
use crate::testing::{LoneNode, PATIENCE, options};
use crate::{Caller, Error, FailureKind, Options, Service, Sql};

const INSERT: &str = "INSERT INTO t VALUES(1)";
const COUNT: &str = "SELECT count(*) FROM t";

/// A node with an empty table, and a client of it.
struct Client {
    lone: LoneNode,
    caller: Caller,
}

impl Client {
    async fn start(options: Options) -> Self {
        let client = Self {
            lone: LoneNode::start(Service::new(options)).await,
            caller: Caller::node(PATIENCE),
        };
        client.write("CREATE TABLE t(a)").await;
        client
    }

    fn service(&self) -> &Service {
        &self.lone.service
    }

    async fn write(&self, sql: &str) {
        let sql = Sql {
            statements: vec![Statement::new(sql)],
            ..Sql::default()
        };
        let served = self.service().execute(&self.caller, sql).await.unwrap();
        assert_eq!(served.answer.error, None);
    }

    async fn begin(&self, mode: TransactionMode) -> TransactionToken {
        let begun = self.service().begin(&self.caller, BeginTransaction::new(mode)).await;
        begun.unwrap().answer.token.unwrap()
    }

    /// Runs one statement in a transaction, and returns its result.
    async fn transact(&self, token: TransactionToken, sql: &str) -> Result<StatementResult, Error> {
        let statements = vec![Statement::new(sql)];
        let ran = self.service().transact(&self.caller, token, statements, Kind::Request);
        ran.await.map(|served| served.answer.results[0].clone())
    }

    async fn commit(&self, token: TransactionToken) -> Result<u64, FailureKind> {
        let committed = self.service().commit(&self.caller, token).await;
        committed
            .map(|served| served.answer.index)
            .map_err(|error| error.kind())
    }

    /// Number of rows that other clients see.
    async fn count(&self) -> i64 {
        let token = self.begin(TransactionMode::Read).await;
        let result = self.transact(token, COUNT).await.unwrap();
        self.service().rollback(&self.caller, token).await.unwrap();
        integer(&result)
    }
}

fn integer(result: &StatementResult) -> i64 {
    let Some(OutcomeKind::Rows(rows)) = &result.kind else {
        panic!("{result:?}")
    };
    match rows.rows[0].cells[0].value {
        Some(Value::Integer(value)) => value,
        _ => panic!("{rows:?}"),
    }
}

#[test]
fn tokens_are_read_as_they_were_written() {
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
async fn a_transaction_is_seen_by_others_once_it_is_committed() {
    let client = Client::start(options()).await;
    let token = client.begin(TransactionMode::Write).await;
    client.transact(token, INSERT).await.unwrap();
    assert_eq!(integer(&client.transact(token, COUNT).await.unwrap()), 1);
    assert_eq!(client.count().await, 0);
    let index = client.commit(token).await.unwrap();
    assert_eq!(client.count().await, 1);
    // The client asks again, since it had no answer.
    assert_eq!(client.commit(token).await, Ok(index));
    let late = client.transact(token, INSERT).await.unwrap_err();
    assert_eq!(late.kind(), FailureKind::TransactionCommitted);
    assert_eq!(client.count().await, 1);
}

#[tokio::test]
async fn a_transaction_that_read_what_others_changed_ends_in_a_conflict() {
    let client = Client::start(options()).await;
    let token = client.begin(TransactionMode::Concurrent).await;
    client
        .transact(token, "INSERT INTO t SELECT count(*) FROM t")
        .await
        .unwrap();
    client.write(INSERT).await;
    assert_eq!(client.commit(token).await, Err(FailureKind::TransactionConflict));
    assert_eq!(client.commit(token).await, Err(FailureKind::TransactionConflict));
    client.service().rollback(&client.caller, token).await.unwrap();
    assert_eq!(client.count().await, 1);
    let counts = client.service().sessions().counts();
    assert_eq!((counts.open, counts.conflicts, counts.committed), (0, 1, 0));
}

#[tokio::test]
async fn a_lost_transaction_is_aborted() {
    let client = Client::start(options()).await;
    let token = client.begin(TransactionMode::Deferred).await;
    client.transact(token, INSERT).await.unwrap();
    // As after a restart: only the log can tell what became of it.
    client.service().sessions().table().open.clear();
    let error = client.transact(token, INSERT).await.unwrap_err();
    assert_eq!(error.kind(), FailureKind::TransactionAborted);
    assert_eq!(client.commit(token).await, Err(FailureKind::TransactionAborted));
    client.service().rollback(&client.caller, token).await.unwrap();
    assert_eq!(client.count().await, 0);
}

#[tokio::test]
async fn a_rollback_says_if_it_comes_too_late() {
    let client = Client::start(options()).await;
    let token = client.begin(TransactionMode::Write).await;
    client.transact(token, INSERT).await.unwrap();
    client.commit(token).await.unwrap();
    let late = client.service().rollback(&client.caller, token).await.unwrap_err();
    assert!(late.to_string().contains("committed already"), "{late}");
    // As after a restart: only the log can tell.
    client.service().sessions().table().ended.clear();
    let late = client.service().rollback(&client.caller, token).await.unwrap_err();
    assert!(late.to_string().contains("committed already"), "{late}");
    assert_eq!(client.count().await, 1);
}

#[tokio::test]
async fn a_transaction_without_requests_is_aborted() {
    let client = Client::start(Options {
        transaction_idle_max: Duration::from_millis(1),
        ..options()
    })
    .await;
    let token = client.begin(TransactionMode::Deferred).await;
    let over = async {
        while client.service().sessions().counts().aborted == 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(PATIENCE, over).await.unwrap();
    let error = client.transact(token, COUNT).await.unwrap_err();
    assert!(error.to_string().contains("no request for 1ms"), "{error}");
}

#[tokio::test]
async fn a_comment_behind_a_query_hides_no_rows() {
    let client = Client::start(options()).await;
    let token = client.begin(TransactionMode::Write).await;
    let result = client.transact(token, "SELECT 1; SELECT 7; -- seven").await.unwrap();
    assert_eq!(integer(&result), 7);
}
