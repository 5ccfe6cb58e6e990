//! Tests commits and aborts of interactive transactions, on the leader and on a follower.

use std::sync::Arc;
use std::time::Instant;

use protocol::entry::{
    AbortTransaction, ClusterSettings, Command, CommandAction, TransactionCommit, TransactionStatement,
};
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, ReplyOutcome, RequestKind, Statement, WriteReply};
use sqlite::{Error, Fork, ForkOptions, ForkPool, ReaderPool, ReaderPoolOptions};

use super::{Entry, EntryBody, Fixture, Position, command_entry, make_execute_request, publish_or_apply};
use crate::result_check::DifferencePolicy;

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
            revealed_rowid: result.revealed_rowid,
        });
        self
    }

    fn commit(&self) -> CommandAction {
        CommandAction::Transaction(self.transaction.clone())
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

fn abort(name: &str) -> CommandAction {
    CommandAction::Abort(AbortTransaction {
        key: Some(client_key(name)),
    })
}

fn error_code(reply: &WriteReply) -> &str {
    reply.error.as_ref().map_or("", |failure| failure.code.as_str())
}

const ACCOUNTS: &str =
    "CREATE TABLE account(id INTEGER PRIMARY KEY, balance); INSERT INTO account VALUES(1, 100), (2, 100)";
const BALANCES: &str = "SELECT group_concat(balance) FROM account";

/// A leader and a follower that apply the same log.
struct Replicas {
    leader: Fixture,
    follower: Fixture,
}

impl Replicas {
    fn new() -> Self {
        let mut replicas = Self {
            leader: Fixture::new(),
            follower: Fixture::new(),
        };
        replicas.execute(ACCOUNTS);
        replicas
    }

    /// Executes and commits `action` on the leader. Returns the entry as the follower receives it, and the reply.
    fn propose(&mut self, action: CommandAction) -> (Entry, WriteReply) {
        let mut entry = command_entry(self.leader.next_index(), action);
        let applier = self.leader.applier();
        let mut transaction = applier.execute_ahead(entry.clone(), i64::MAX).unwrap();
        let command = transaction.complete_last_command().unwrap();
        assert!(transaction.commit().unwrap());
        entry.body = EntryBody::Command(Arc::new(Command::from_bytes(command.to_bytes()).unwrap()));
        let reply = publish_or_apply(applier, std::slice::from_ref(&entry)).remove(0);
        (entry, reply)
    }

    /// Proposes the `actions` one by one, applies them on the follower in one batch, and asserts that both replicas
    /// agree. Returns the leader's replies.
    fn replicate(&mut self, actions: impl IntoIterator<Item = CommandAction>) -> Vec<WriteReply> {
        let (entries, replies): (Vec<_>, Vec<_>) = actions.into_iter().map(|action| self.propose(action)).unzip();
        self.follow(&entries, &replies);
        replies
    }

    fn follow(&mut self, entries: &[Entry], replies: &[WriteReply]) {
        let follower = self.follower.applier();
        assert_eq!(error_codes(&follower.apply(entries).unwrap()), error_codes(replies));
        assert_eq!(follower.retried_entries.get(), 0);
        assert_eq!(
            follower.database.writer.committed(),
            self.leader.applier().database.writer.committed()
        );
        assert_eq!(self.follower.content_hash(), self.leader.content_hash());
    }

    /// Asserts that the follower applies the `entries` before `index`, and nothing else.
    fn assert_refuses(&mut self, entries: &[Entry], index: u64) {
        let mut replies = Vec::new();
        let error = self.follower.applier().apply_prefix(entries, &mut replies).unwrap_err();
        assert!(
            matches!(error, Error::DifferentResult { index: at } if at == index),
            "{error}"
        );
        assert_eq!(replies.len() as u64, index - entries[0].position.index);
        assert_eq!(self.follower.next_index(), index);
    }

    /// Lets the follower keep its own results for the entries through `last`.
    fn override_through(&mut self, last: Position) {
        let policy = DifferencePolicy::OverrideThrough(last);
        self.follower.applier().set_difference_policy(policy);
    }

    /// Proposes a write that copies the balance of the account `id` to a new account.
    fn propose_copy(&mut self, id: u32) -> Entry {
        let sql = format!("INSERT INTO account(balance) SELECT balance FROM account WHERE id = {id}");
        self.propose(CommandAction::Write(make_execute_request(&[&sql]))).0
    }

    fn execute(&mut self, sql: &str) {
        let replies = self.replicate([CommandAction::Write(make_execute_request(&[sql]))]);
        assert_eq!(super::first_statement_error(&replies[0]), None);
    }

    fn begin(&self, name: &str, statements: &[&str]) -> Client {
        statements
            .iter()
            .fold(Client::begin(&self.leader, name), |client, sql| client.run(sql))
    }

    fn begin_withdrawal(&self, name: &str) -> Client {
        self.begin(
            name,
            &[
                "SELECT balance FROM account WHERE id = 1",
                "UPDATE account SET balance = 90 WHERE id = 1",
            ],
        )
    }
}

fn error_codes(replies: &[WriteReply]) -> Vec<&str> {
    replies.iter().map(error_code).collect()
}

#[test]
fn resent_transaction_commits_once() {
    let mut replicas = Replicas::new();
    let client = replicas.begin_withdrawal("a");
    let mut replies = replicas.replicate([client.commit(), client.commit()]);
    replicas.execute("UPDATE account SET balance = 50 WHERE id = 1");
    replicas.leader.reopen();
    replies.extend(replicas.replicate([client.commit(), abort("a")]));
    assert!(replies.iter().all(|reply| reply.error.is_none() && reply.index == 2));
    assert_eq!(replicas.follower.query_value(BALANCES), "50,100");
}

#[test]
fn transaction_conflicts_if_data_it_read_has_changed() {
    let mut replicas = Replicas::new();
    let first = replicas.begin_withdrawal("a");
    let second = replicas.begin_withdrawal("b");
    let replies = replicas.replicate([first.commit(), second.commit(), abort("b")]);
    assert_eq!(
        error_codes(&replies),
        ["", "transaction_conflict", "transaction_conflict"]
    );
}

#[test]
fn unrelated_change_does_not_conflict() {
    let mut replicas = Replicas::new();
    let client = replicas.begin_withdrawal("a");
    replicas.execute("UPDATE account SET balance = 1 WHERE id = 2");
    assert_eq!(error_codes(&replicas.replicate([client.commit()])), [""]);
    assert_eq!(replicas.follower.query_value(BALANCES), "90,1");
}

#[test]
fn transaction_with_node_local_result_conflicts_after_any_write() {
    let mut replicas = Replicas::new();
    let statements = ["EXPLAIN SELECT balance FROM account", "UPDATE account SET balance = 0"];
    let first = replicas.begin("a", &statements);
    let second = replicas.begin("b", &statements);
    let replies = replicas.replicate([first.commit(), second.commit()]);
    assert_eq!(error_codes(&replies), ["", "transaction_conflict"]);
}

#[test]
fn abort_before_commit_aborts_the_transaction() {
    let mut replicas = Replicas::new();
    let client = replicas.begin_withdrawal("a");
    let replies = replicas.replicate([abort("a"), client.commit()]);
    assert_eq!(error_codes(&replies), ["transaction_aborted"; 2]);
    assert_eq!(replicas.follower.query_value(BALANCES), "100,100");
}

#[test]
fn follower_skips_what_had_no_effect_on_the_leader() {
    let without_effect = [
        "SELECT absent",
        "SELECT json('{')",
        "SELECT 1",
        "INSERT INTO account VALUES(7, 0), (1, 0)",
    ];
    for sql in without_effect {
        let mut replicas = Replicas::new();
        let script = format!("UPDATE account SET balance = 5; {sql}");
        let store_counters = "INSERT INTO account(balance) VALUES(changes() || last_insert_rowid() || total_changes())";
        let client = replicas.begin("a", &[&script, store_counters, sql, store_counters]);
        replicas.execute("CREATE TABLE unrelated(a)");
        let (mut entry, reply) = replicas.propose(client.commit());
        assert_eq!(reply.error, None);
        // Simulate another build, in which the statement means something else, and every digest differs.
        if let EntryBody::Command(command) = &mut entry.body
            && let Some(CommandAction::Transaction(transaction)) = &mut Arc::make_mut(command).action
        {
            transaction.requires_unchanged_base = true;
            for statement in &mut transaction.statements {
                statement.digest.clear();
                let text = statement.statement.as_mut().unwrap();
                text.sql = text.sql.replace(sql, "DELETE FROM account");
            }
        }
        replicas.follow(&[entry], &[reply]);
    }
}

#[test]
fn follower_repeats_failed_statements_that_had_an_effect() {
    let mut replicas = Replicas::new();
    replicas.execute(
        "CREATE VIEW opening AS SELECT 0 AS id;
         CREATE TRIGGER open INSTEAD OF INSERT ON opening BEGIN
           INSERT OR FAIL INTO account VALUES(new.id, 4), (1, 0);
         END",
    );
    let statements = [
        "INSERT OR FAIL INTO account VALUES(3, 3), (1, 0)",
        "INSERT INTO opening VALUES(4)",
        "SAVEPOINT s",
        "DELETE FROM account",
        "ROLLBACK TO s; SELECT absent",
    ];
    let client = replicas.begin("a", &statements);
    replicas.replicate([client.commit()]);
    assert_eq!(replicas.follower.query_value(BALANCES), "100,100,3,4");
}

#[test]
fn rolled_back_full_text_writes_leave_no_trace_on_the_leader() {
    let insert = "INSERT INTO search WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) \
                  SELECT hex(randomblob(8)) FROM n";
    let mut replicas = Replicas::new();
    replicas.execute("CREATE VIRTUAL TABLE search USING fts4(a)");
    for _ in 0..20 {
        replicas.execute("INSERT INTO search VALUES('one segment')");
    }
    replicas.execute("INSERT INTO search(search) VALUES('automerge=2')");
    let client = replicas.begin("a", &[insert, BALANCES]);
    replicas.execute("DELETE FROM account");
    assert_eq!(
        error_codes(&replicas.replicate([client.commit()])),
        ["transaction_conflict"]
    );
}

#[test]
fn follower_repeats_statements_that_reload_the_schema() {
    let insert = |words| {
        format!(
            "INSERT INTO search WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {words}) \
             SELECT group_concat(hex(randomblob(20)), ' ') FROM n"
        )
    };
    for reload in [
        "SELECT 'a' < 'b' COLLATE absent",
        "EXPLAIN DROP TABLE account",
        "INSERT INTO account VALUES(3, json('x'))",
    ] {
        let mut replicas = Replicas::new();
        replicas.execute("CREATE VIRTUAL TABLE search USING fts4(a); CREATE VIRTUAL TABLE other USING fts5(a)");
        for _ in 0..18 {
            replicas.execute(&insert(600));
        }
        replicas.execute("INSERT INTO search(search) VALUES('automerge=2')");
        let mut client = replicas.begin("a", &["INSERT INTO other(other, rank) VALUES('automerge', 4)"]);
        for _ in 0..6 {
            client = client.run(&format!("{}; {reload}", insert(1000)));
        }
        assert_eq!(error_codes(&replicas.replicate([client.commit()])), [""], "{reload}");
    }
}

#[test]
fn commit_with_other_effects_is_rejected_and_dropped_by_an_override() {
    for write in [
        "UPDATE account SET balance = 0 WHERE id = 3; UPDATE account SET balance = 0 WHERE id = 2",
        "INSERT INTO account VALUES(9, 0)",
        "INSERT OR ROLLBACK INTO account VALUES(9, 0)",
    ] {
        let mut replicas = Replicas::new();
        replicas
            .leader
            .execute("INSERT INTO account VALUES(3, 7); REPLACE INTO account VALUES(2, 100)");
        replicas
            .follower
            .execute("INSERT INTO account VALUES(9, 7); REPLACE INTO account VALUES(2, 100)");
        assert_eq!(
            replicas.follower.applier().applied(),
            replicas.leader.applier().applied()
        );
        let client = replicas.begin_withdrawal("a").run(write);
        let (commit, reply) = replicas.propose(client.commit());
        assert_eq!(reply.error, None);
        let (retry, _) = replicas.propose(client.commit());

        let entries = [commit, retry];
        replicas.assert_refuses(&entries, 3);
        replicas.override_through(entries[1].position);
        let follower = replicas.follower.applier();
        for reply in follower.apply(&entries).unwrap() {
            assert_eq!(reply.outcome(), ReplyOutcome::Evicted, "{write}");
        }
        assert_ne!(follower.applied().effect, replicas.leader.applier().applied().effect);
        assert_eq!(replicas.follower.query_value(BALANCES), "100,100,7");
    }
}

#[test]
fn commit_that_assigns_another_rowid_is_rejected() {
    let mut replicas = Replicas::new();
    replicas.leader.execute("INSERT INTO account VALUES(3, 7)");
    replicas.follower.execute("INSERT INTO account VALUES(9, 7)");
    let client = replicas.begin("a", &["INSERT INTO account(balance) VALUES(0)"]);
    let (commit, _) = replicas.propose(client.commit());

    replicas.assert_refuses(&[commit], 3);
    assert_eq!(replicas.follower.query_value(BALANCES), "100,100,7");
}

#[test]
fn rows_of_a_failed_statement_that_only_the_leader_runs_are_not_compared() {
    let mut replicas = Replicas::new();
    let client = replicas
        .begin_withdrawal("a")
        .run("INSERT INTO account VALUES(3, 0), (1, 0)");
    replicas.replicate([client.commit()]);
}

/// Returns replicas with different balances in account 2, and with the same effect hash.
fn create_diverged_replicas() -> Replicas {
    let mut replicas = Replicas::new();
    replicas.leader.execute("UPDATE account SET balance = 7 WHERE id = 2");
    replicas.follower.execute("UPDATE account SET balance = 8 WHERE id = 2");
    replicas
}

#[test]
fn write_that_stores_other_values_is_rejected_after_the_earlier_entries_commit() {
    let mut replicas = create_diverged_replicas();
    let entries = [1, 2, 1].map(|id| replicas.propose_copy(id));
    replicas.assert_refuses(&entries, 4);
    assert_eq!(replicas.follower.applier().last_matched_index(), 3);
    assert_eq!(replicas.follower.count_retries(), 0);
    assert_eq!(replicas.follower.query_value(BALANCES), "100,8,100");
}

#[test]
fn difference_that_depends_on_the_connection_ends_with_the_second_try() {
    let mut replicas = Replicas::new();
    replicas.execute("CREATE TABLE payment(account REFERENCES account)");
    for fixture in [&mut replicas.leader, &mut replicas.follower] {
        let entry = command_entry(3, CommandAction::Settings(ClusterSettings::default()));
        fixture.applier().apply(&[entry]).unwrap();
    }
    // A new connection takes this setting from the cluster settings again.
    let writer = &mut replicas.follower.applier().database.writer;
    writer.set_foreign_key_enforcement(true).unwrap();
    let entries = [1, 9, 2].map(|account| {
        let sql = format!("INSERT INTO payment VALUES({account})");
        replicas.propose(CommandAction::Write(make_execute_request(&[&sql]))).0
    });

    replicas.follower.applier().apply(&entries).unwrap();
    assert_eq!(replicas.follower.count_retries(), 1);
    let accounts = replicas
        .follower
        .query_value("SELECT group_concat(account) FROM payment");
    assert_eq!(accounts, "1,9,2");
}

/// The node then enters quarantine. A stopped applier could not install the database from a resync.
#[test]
fn second_try_that_reads_a_corrupt_page_does_not_stop_the_applier() {
    let mut replicas = create_diverged_replicas();
    let entry = replicas.propose_copy(2);
    replicas.follower.flip_text_in_wal("CREATE TABLE account");

    let follower = replicas.follower.applier();
    let error = follower.apply(&[entry]).unwrap_err();
    assert!(error.is_corrupt_page(), "{error}");
    // Only the second try opens a connection.
    assert!(error.to_string().contains("open the write connection"), "{error}");
    assert!(!follower.is_stopped());
    assert_eq!(replicas.follower.next_index(), 3);
}

#[test]
fn override_of_other_rows_changes_the_running_hash_and_ends_at_its_last_entry() {
    let mut replicas = create_diverged_replicas();
    let entries = [2, 1, 1].map(|id| replicas.propose_copy(id));
    replicas.override_through(entries[1].position);
    // The last entry stores the same row on both replicas.
    replicas.assert_refuses(&entries, 5);
    assert_eq!(replicas.follower.query_value(BALANCES), "100,8,8,100");
}

#[test]
fn override_does_not_cover_the_entry_of_a_later_leader() {
    let mut replicas = create_diverged_replicas();
    let mut entry = replicas.propose_copy(2);
    replicas.override_through(entry.position);
    entry.position.term += 1;
    replicas.assert_refuses(&[entry], 3);
}
