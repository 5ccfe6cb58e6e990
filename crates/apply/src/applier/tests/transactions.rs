//! Tests commits and aborts of interactive transactions.

use std::sync::Arc;
use std::time::Instant;

use protocol::entry::{AbortTransaction, CommandAction, TransactionCommit, TransactionStatement};
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, RequestKind, Statement, WriteReply};
use sqlite::{Fork, ForkOptions, ForkPool, ReaderPool, ReaderPoolOptions};

use super::{Entry, Fixture, command_entry, make_execute_request, make_write_entry, without_timings};

const CLOCK_US: i64 = 1_700_000_000_000_000;

/// A client that runs a transaction in a fork of the fixture's database.
struct Client {
    fork: Fork,
    transaction: TransactionCommit,
}

impl Client {
    fn begin(fixture: &Fixture, name: &str) -> Self {
        let generation = fixture.generations.current().clone();
        let readers = ReaderPool::new(
            generation,
            fixture.options.clone(),
            ReaderPoolOptions::default(),
            Arc::new(Instant::now),
        );
        let pool = ForkPool::new(Arc::new(readers), fixture.options.clone(), 8, Arc::new(Instant::now));
        let fork = pool.open(&ForkOptions::default()).unwrap();
        let transaction = TransactionCommit {
            base: fork.content_id(),
            clock_us: CLOCK_US,
            key: Some(client_key(name)),
            ..TransactionCommit::default()
        };
        Self { fork, transaction }
    }

    fn run(mut self, sql: &str) -> Self {
        let statement = Statement::new(sql);
        let kind = RequestKind::Request;
        let seed = 7;
        let result = self.fork.run(&statement, kind, CLOCK_US, seed).unwrap();
        self.transaction.requires_unchanged_base |= result.requires_unchanged;
        self.transaction.statements.push(TransactionStatement {
            statement: Some(statement),
            kind: kind.into(),
            clock_us: CLOCK_US,
            seed,
            can_skip: result.can_skip,
            digest: result.digest.to_vec().into(),
        });
        self
    }

    fn make_commit_entry(&self, index: u64) -> Entry {
        command_entry(index, CommandAction::Transaction(self.transaction.clone()))
    }
}

fn client_key(name: &str) -> IdempotencyKey {
    let key = ClientKey {
        key: name.to_owned(),
        ..ClientKey::default()
    };
    IdempotencyKey {
        origin: Some(KeyOrigin::Client(key)),
    }
}

fn make_abort_entry(index: u64, name: &str) -> Entry {
    command_entry(
        index,
        CommandAction::Abort(AbortTransaction {
            key: Some(client_key(name)),
        }),
    )
}

fn error_code(reply: &WriteReply) -> &str {
    reply.error.as_ref().map_or("", |failure| failure.code.as_str())
}

fn fixture_with_accounts() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, balance)");
    fixture.execute("INSERT INTO account VALUES(1, 100), (2, 100)");
    fixture
}

fn begin_withdrawal(fixture: &Fixture, name: &str) -> Client {
    Client::begin(fixture, name)
        .run("SELECT balance FROM account WHERE id = 1")
        .run("UPDATE account SET balance = 90 WHERE id = 1")
}

#[test]
fn resent_transaction_commits_once() {
    let mut fixture = fixture_with_accounts();
    let client = begin_withdrawal(&fixture, "a");
    let replies = fixture
        .applier()
        .apply(&[client.make_commit_entry(3), client.make_commit_entry(4)])
        .unwrap();
    assert_eq!((error_code(&replies[0]), replies[0].index), ("", 3));
    assert_eq!(without_timings(replies[1].clone()), without_timings(replies[0].clone()));
    fixture.execute("UPDATE account SET balance = 50 WHERE id = 1");
    fixture.reopen();
    let again = fixture
        .applier()
        .apply(&[client.make_commit_entry(6), make_abort_entry(7, "a")])
        .unwrap();
    assert!(again.iter().all(|reply| reply.error.is_none() && reply.index == 3));
    assert_eq!(
        fixture.query_value("SELECT balance FROM account WHERE id = 1"),
        "Integer(50)"
    );
}

#[test]
fn transaction_conflicts_if_data_it_read_has_changed() {
    let mut fixture = fixture_with_accounts();
    let first = begin_withdrawal(&fixture, "a");
    let second = begin_withdrawal(&fixture, "b");
    let replies = fixture
        .applier()
        .apply(&[first.make_commit_entry(3), second.make_commit_entry(4)])
        .unwrap();
    assert_eq!(
        (error_code(&replies[0]), error_code(&replies[1])),
        ("", "transaction_conflict")
    );
    // Different batch boundaries give the same result.
    let mut unbatched = fixture_with_accounts();
    for entry in [first.make_commit_entry(3), second.make_commit_entry(4)] {
        unbatched.applier().apply(&[entry]).unwrap();
    }
    assert_eq!(unbatched.content_hash(), fixture.content_hash());
    assert_eq!(unbatched.applier().applied(), fixture.applier().applied());
}

#[test]
fn unrelated_change_does_not_conflict() {
    let mut fixture = fixture_with_accounts();
    let client = begin_withdrawal(&fixture, "a");
    fixture.execute("UPDATE account SET balance = 1 WHERE id = 2");
    assert_eq!(
        error_code(&fixture.applier().apply(&[client.make_commit_entry(4)]).unwrap()[0]),
        ""
    );
    assert_eq!(fixture.query_value("SELECT sum(balance) FROM account"), "Integer(91)");
}

#[test]
fn transaction_with_node_local_result_conflicts_after_any_write() {
    let mut fixture = fixture_with_accounts();
    let explained =
        |fixture: &Fixture, name| begin_withdrawal(fixture, name).run("EXPLAIN SELECT balance FROM account");
    let first = explained(&fixture, "a");
    let second = explained(&fixture, "b");
    let write = make_write_entry(4, make_execute_request(&["INSERT INTO account VALUES(3, 0)"]));
    let replies = fixture
        .applier()
        .apply(&[first.make_commit_entry(3), write, second.make_commit_entry(5)])
        .unwrap();
    assert_eq!(
        (error_code(&replies[0]), error_code(&replies[2])),
        ("", "transaction_conflict")
    );
}

#[test]
fn abort_before_commit_aborts_the_transaction() {
    let mut fixture = fixture_with_accounts();
    let client = begin_withdrawal(&fixture, "a");
    let replies = fixture
        .applier()
        .apply(&[make_abort_entry(3, "a"), client.make_commit_entry(4)])
        .unwrap();
    assert!(replies.iter().all(|reply| error_code(reply) == "transaction_aborted"));
    assert_eq!(
        fixture.query_value("SELECT balance FROM account WHERE id = 1"),
        "Integer(100)"
    );
}
