//! Tests that the writer recovers from `sqlite3_interrupt`, whose flag can outlast the interrupted statement.

use std::sync::Arc;

use protocol::request::RequestKind;
use rusqlite::functions::{Context, FunctionFlags};

use super::{Fixture, make_write_request};
use crate::connection::open;
use crate::error::Error;
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;

const ENDLESS_QUERY: &str =
    "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT sum(soundex(x)) FROM c";

/// Writes more than the page cache holds, so that the transaction has frames in the WAL.
const LARGE_WRITE: &str = "INSERT INTO filler VALUES(zeroblob(900000))";

fn run(transaction: &mut WriteTransaction<'_>, statements: &[&str]) -> Result<AttemptOutcome, Error> {
    let write = make_write_request(RequestKind::Request, true, statements);
    transaction.run(&write, SavepointPolicy::AsNeeded, RetryState::default())
}

/// Makes `soundex()` call `sqlite3_interrupt` while its statement is running, as a timer would.
fn install_interrupting_function(db: &Fixture) {
    let interrupt = db.writer.interrupt_handle();
    let function = move |_: &mut Context<'_>| {
        interrupt.request();
        Ok(0)
    };
    let connection = db.writer.cached_connection.connection();
    connection
        .create_scalar_function("soundex", 1, FunctionFlags::SQLITE_UTF8, function)
        .unwrap();
}

#[test]
fn rollback_after_an_interrupt_keeps_pending_commits() {
    for (module, values) in [
        ("rtree(id, x0, x1)", "(x0, x1) VALUES(0, 1)"),
        ("geopoly()", "(_shape) VALUES('[[0,0],[1,0],[0,1],[0,0]]')"),
    ] {
        let mut db = Fixture::new();
        db.execute(&format!(
            "CREATE VIRTUAL TABLE place USING {module}; CREATE TABLE filler(x)"
        ));
        install_interrupting_function(&db);
        let insert = format!("INSERT INTO place{values}");

        let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
        run(&mut transaction, &[&insert]).unwrap();
        let pending = transaction.commit().unwrap().unwrap();
        let head_users = Arc::strong_count(db.writer.wal().head());

        let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
        while !transaction.writer().has_written_frames() {
            run(&mut transaction, &[LARGE_WRITE]).unwrap();
        }
        // Both statements are in one atomic request, because a savepoint between them would close any BLOB handle.
        assert!(run(&mut transaction, &[&insert, ENDLESS_QUERY]).is_err());
        db.writer.interrupt_handle().clear();
        db.writer.rollback().unwrap();
        assert_eq!(
            Arc::strong_count(db.writer.wal().head()),
            head_users,
            "a connection leaked"
        );

        pending.publish().unwrap();
        assert_eq!(db.execute(&insert), "2/1", "{module}");
        let db = db.reopen();
        let reader = open::open_reader(&db.path(), &db.options).unwrap();
        let summary = "SELECT (SELECT count(*) FROM place) || ' ' || (SELECT count(*) FROM filler) || ' ' || \
                       (SELECT * FROM pragma_integrity_check)";
        let summary: String = reader.query_row(summary, [], |row| row.get(0)).unwrap();
        assert_eq!(summary, "2 0 ok", "{module}");
    }
}

#[test]
fn connection_that_replaces_an_interrupted_one_has_the_same_configuration() {
    let mut db = Fixture::new();
    db.execute("CREATE VIRTUAL TABLE place USING rtree(id, x0, x1); CREATE TABLE t(a)");
    db.writer.set_wal_size_limit(100).unwrap();
    db.writer.set_foreign_key_enforcement(true).unwrap();
    db.writer.set_change_capture(true);
    let read_configuration = |db: &mut Fixture| {
        let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
        run(&mut transaction, &["INSERT INTO t VALUES(1)"]).unwrap();
        let mut groups = 0;
        let taken = transaction.take_changes(1, |_| {
            groups += 1;
            Ok(())
        });
        taken.unwrap();
        transaction.commit_and_publish().unwrap().unwrap();
        let pragmas = "cache_size foreign_keys journal_size_limit recursive_triggers synchronous wal_autocheckpoint";
        let values = db.writer.without_authorizer(|connection| {
            let read = |pragma| connection.pragma_query_value(None, pragma, |row| row.get::<_, i64>(0));
            pragmas.split(' ').map(read).collect::<Result<Vec<_>, _>>()
        });
        (groups, values.unwrap())
    };
    let before = read_configuration(&mut db);
    assert_eq!(before.0, 1);

    install_interrupting_function(&db);
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    let statements = [
        "PRAGMA recursive_triggers=ON",
        "INSERT INTO place VALUES(1, 0, 1)",
        ENDLESS_QUERY,
    ];
    assert!(matches!(run(&mut transaction, &statements), Err(Error::Interrupted)));
    db.writer.interrupt_handle().clear();
    db.writer.replace_connection().unwrap();
    assert_eq!(
        db.request("SELECT soundex('a') AS a"),
        "[a: A000]",
        "the connection was replaced"
    );
    assert_eq!(read_configuration(&mut db), before);
}

#[test]
fn statement_is_interrupted_while_it_is_prepared() {
    let mut db = Fixture::new();
    // Running this statement would take only a few steps.
    let sql = format!("SELECT CASE 1{} END", " WHEN 1 THEN 1".repeat(2000));
    db.writer.interrupt_handle().request_after(1);
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    assert!(matches!(run(&mut transaction, &[&sql]), Err(Error::Interrupted)));
    db.writer.interrupt_handle().clear();
    db.writer.rollback().unwrap();
    assert!(db.request(&sql).ends_with(": 1]"));
}
