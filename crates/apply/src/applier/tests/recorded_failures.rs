//! Tests that a write has the same effect on every replica, even if a statement fails only on the leader or its result
//! differs between nodes.

use std::sync::Arc;

use protocol::entry::CommandAction;
use protocol::request::{RequestKind, WriteReply, WriteRequest};
use sqlite::{DatabaseOptions, Error, SqlLimits};

use super::{EntryBody, Fixture, make_write_entry, make_write_request};

/// Executes `write` on `leader`, and applies the entry that it proposes on both replicas. Returns the leader's reply.
fn replicate(leader: &mut Fixture, follower: &mut Fixture, write: WriteRequest) -> WriteReply {
    let mut entry = make_write_entry(leader.next_index(), write);
    let mut transaction = leader.applier().execute_ahead(entry.clone(), i64::MAX).unwrap();
    let command = transaction.complete_last_command().unwrap();
    transaction.commit().unwrap();
    let decoded = protocol::entry::Command::from_bytes(command.to_bytes()).unwrap();
    assert!(matches!(decoded.action, Some(CommandAction::Write(_))));
    entry.body = EntryBody::Command(Arc::new(decoded));
    let apply = |replica: &mut Fixture| {
        let reply = super::publish_or_apply(replica.applier(), std::slice::from_ref(&entry)).remove(0);
        let state = (
            error_codes(&reply),
            replica.applier().applied().effect,
            replica.content_hash(),
        );
        (reply, state)
    };
    let (reply, state) = apply(leader);
    assert_eq!(apply(follower).1, state);
    reply
}

fn error_codes(reply: &WriteReply) -> Vec<i32> {
    let codes = reply
        .outcomes
        .iter()
        .map(|outcome| outcome.error().map_or(0, |error| error.code));
    codes.collect()
}

/// Returns two replicas with the same rows, of which only the first has a stale index.
fn make_corrupt_and_intact_replica() -> (Fixture, Fixture) {
    let [mut corrupt, intact] = [(); 2].map(|()| {
        let mut replica = Fixture::new();
        replica.execute("CREATE TABLE log(a); CREATE TABLE job(id INTEGER PRIMARY KEY, status)");
        replica.execute("CREATE INDEX open_job ON job(status) WHERE status <> 'done'");
        replica.execute("INSERT INTO job VALUES(1, 'new'), (2, 'done')");
        replica
    });
    corrupt.applier = None;
    let connection = rusqlite::Connection::open(corrupt.generations.current().database()).unwrap();
    let replace = |from: &str, to: &str| {
        format!("UPDATE sqlite_schema SET sql = replace(sql, '{from}', '{to}'); PRAGMA writable_schema=RESET;")
    };
    let hide = replace("<>", "= /* x */");
    let restore = replace("= /* x */", "<>");
    let sql = format!("PRAGMA writable_schema=ON; {hide} REINDEX open_job; PRAGMA writable_schema=ON; {restore}");
    connection.execute_batch(&sql).unwrap();
    drop(connection);
    corrupt.reopen();
    (corrupt, intact)
}

const SQLITE_CORRUPT_INDEX: i32 = 779;
const SQLITE_TOOBIG: i32 = 18;
const LOG_STATE: &str = "INSERT INTO log VALUES(random() || changes() || total_changes() || last_insert_rowid())";

#[test]
fn statement_that_finds_corruption_on_the_leader_fails_on_every_replica() {
    let (mut leader, mut follower) = make_corrupt_and_intact_replica();
    let delete = format!("{LOG_STATE}; DELETE FROM job WHERE id = 1");
    let rollback = "INSERT OR ROLLBACK INTO job VALUES(2, 'done')";
    let statements = [LOG_STATE, &delete, rollback, &delete, LOG_STATE];
    for (atomic, codes) in [
        (true, &[0, SQLITE_CORRUPT_INDEX][..]),
        (false, &[0, SQLITE_CORRUPT_INDEX, 1555, SQLITE_CORRUPT_INDEX, 0]),
    ] {
        let write = WriteRequest {
            atomic,
            ..make_write_request(RequestKind::Execute, &statements)
        };
        assert_eq!(error_codes(&replicate(&mut leader, &mut follower, write)), codes);
    }
    let counts = "SELECT (SELECT count(*) FROM log) || ' ' || (SELECT count(*) FROM job)";
    assert_eq!(follower.query_value(counts), "2 2");
}

#[test]
fn corruption_that_the_leader_did_not_find_is_a_failure_of_the_follower() {
    let (mut follower, _) = make_corrupt_and_intact_replica();
    let write = make_write_request(RequestKind::Execute, &["DELETE FROM job WHERE id = 1"]);
    let entry = make_write_entry(follower.next_index(), write);
    let result = follower.applier().apply(&[entry]);
    assert!(matches!(result, Err(Error::CorruptDatabase { .. })), "{result:?}");
}

#[test]
fn size_of_node_local_rows_does_not_change_the_effect_of_a_write() {
    let options = DatabaseOptions {
        limits: SqlLimits {
            reply_bytes_max: 2000,
            ..SqlLimits::default()
        },
        ..DatabaseOptions::default()
    };
    let dir = tempfile::tempdir().unwrap();
    // `PRAGMA database_list` returns the path of the database.
    for names in [[1, 200], [200, 1]] {
        let [mut leader, mut follower] = names.map(|length| {
            let path = dir.path().join(format!("{}-{}", names[0], "x".repeat(length)));
            std::fs::create_dir(&path).unwrap();
            let mut replica = Fixture::in_dir(&path, options.clone());
            replica.execute("CREATE TABLE t(a)");
            replica
        });
        let mut seen = Vec::new();
        for size in (1000..2000).step_by(100) {
            let select = format!("SELECT zeroblob({size})");
            let list = "PRAGMA database_list";
            let insert = "INSERT INTO t VALUES(1) RETURNING a";
            for statements in [[&select, list, insert], [list, &select, insert]] {
                let write = WriteRequest {
                    atomic: true,
                    ..make_write_request(RequestKind::Request, &statements)
                };
                seen.extend(error_codes(&replicate(&mut leader, &mut follower, write)).pop());
            }
        }
        assert!(seen.contains(&0) && seen.contains(&SQLITE_TOOBIG), "{seen:?}");
    }
}
