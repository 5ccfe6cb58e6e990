//! Tests that settings and transactions are scoped to one request and do not leak into the next.

use protocol::request::RequestKind;

use super::{Fixture, format_reply, make_write_request};
use crate::connection::open::DatabaseOptions;
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

/// Returns a database that enforces foreign keys, with one row in `parent` and one referencing row in `child`.
fn database_with_foreign_keys() -> Fixture {
    let mut db = Fixture::with_options(DatabaseOptions {
        foreign_keys: true,
        ..DatabaseOptions::default()
    });
    db.execute("CREATE TABLE parent(id INTEGER PRIMARY KEY)");
    db.execute("CREATE TABLE child(p REFERENCES parent(id) ON DELETE CASCADE)");
    db.execute("INSERT INTO parent VALUES(1)");
    db.execute("INSERT INTO child VALUES(1)");
    db
}

const FOREIGN_KEY_ERROR: &str = "!FOREIGN KEY constraint failed";

#[test]
fn foreign_keys_can_be_disabled_for_one_request() {
    let mut db = database_with_foreign_keys();
    let orphan = "INSERT INTO child VALUES(7)";
    let mut orphans = 0;
    let mut assert_orphans_stored = |db: &mut Fixture, texts: &[&str], atomic: bool, stored: usize| {
        let result = format_reply(&db.apply(&make_write_request(RequestKind::Execute, atomic, texts)));
        orphans += stored;
        assert_eq!(result.contains(FOREIGN_KEY_ERROR), stored == 0, "{texts:?}: {result}");
        let count = db.request("SELECT count(*) AS n FROM child WHERE p=7");
        assert_eq!(count, format!("[n: {orphans}]"), "{texts:?}: {result}");
        // The setting has been restored.
        assert_eq!(db.execute(orphan), FOREIGN_KEY_ERROR, "after {texts:?}");
    };
    assert_orphans_stored(&mut db, &[orphan], true, 0);
    let around = format!("PRAGMA foreign_keys=OFF; {orphan}; PRAGMA foreign_keys=ON");
    assert_orphans_stored(&mut db, &[&around], true, 1);
    assert_orphans_stored(&mut db, &["PRAGMA foreign_keys=OFF", orphan], true, 1);
    assert_orphans_stored(
        &mut db,
        &["PRAGMA foreign_keys=OFF", "PRAGMA foreign_keys=ON", orphan],
        true,
        0,
    );
    // A setting lasts for the whole request, even if the request is not atomic and the SQL string with the PRAGMA fails
    // afterward.
    assert_orphans_stored(&mut db, &["PRAGMA foreign_keys=OFF; nonsense", orphan], false, 1);
    let rolled_back = "PRAGMA foreign_keys=OFF; INSERT OR ROLLBACK INTO parent VALUES(1)";
    assert_orphans_stored(&mut db, &[rolled_back, orphan], false, 1);
    assert_eq!(db.request("PRAGMA foreign_keys"), "[foreign_keys: 1]");
}

#[test]
fn foreign_keys_can_be_enforced_for_one_request() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE parent(id INTEGER PRIMARY KEY)");
    db.execute("CREATE TABLE child(p REFERENCES parent(id))");
    assert_eq!(
        db.execute("PRAGMA foreign_keys=ON; INSERT INTO child VALUES(7)"),
        FOREIGN_KEY_ERROR
    );
    assert_eq!(db.execute("INSERT INTO child VALUES(7)"), "1/1");
}

#[test]
fn settings_last_until_the_end_of_the_request() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a PRIMARY KEY CHECK(a<10))");
    db.execute("CREATE TABLE gone(a)");
    db.execute("CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO gone VALUES(old.a); END");
    db.execute("INSERT INTO t VALUES(1)");
    let query = "SELECT 'A' LIKE 'a'";
    assert_eq!(
        db.request(&format!("PRAGMA case_sensitive_like=ON; {query}")),
        "['A' LIKE 'a': 0]"
    );
    assert_eq!(db.request(query), "['A' LIKE 'a': 1]");
    assert_eq!(
        db.execute("PRAGMA ignore_check_constraints=1; INSERT INTO t VALUES(11)"),
        "2/1"
    );
    assert_eq!(db.execute("INSERT INTO t VALUES(12)"), "!CHECK constraint failed: a<10");
    let replace = "REPLACE INTO t VALUES(1)";
    db.execute(&format!("PRAGMA recursive_triggers=ON; {replace}"));
    db.execute(replace);
    assert_eq!(db.request("SELECT count(*) AS n FROM gone"), "[n: 1]");
    db.execute("CREATE VIEW v AS SELECT a FROM nowhere");
    let rename = "ALTER TABLE t RENAME TO u";
    assert!(db.execute(rename).contains("no such table: main.nowhere"));
    assert!(
        !db.execute(&format!("PRAGMA legacy_alter_table=ON; {rename}"))
            .starts_with('!')
    );
    assert!(
        db.execute("ALTER TABLE u RENAME TO t")
            .contains("no such table: main.nowhere")
    );
    for pragma in [
        "PRAGMA optimize",
        "PRAGMA optimize(0x10002)",
        "PRAGMA analysis_limit=400",
    ] {
        assert!(!db.execute(pragma).starts_with('!'), "{pragma}");
    }
    assert_eq!(
        db.request("EXPLAIN PRAGMA ignore_check_constraints=1; INSERT INTO u VALUES(12)"),
        "!CHECK constraint failed: a<10"
    );
}

#[test]
fn case_sensitive_like_does_not_affect_internal_queries() {
    let mut db = Fixture::new();
    let sensitive = "PRAGMA case_sensitive_like=ON";
    let result = db.execute(&format!("{sensitive}; CREATE TABLE x(a REFERENCES SQLITE_QUORLITE)"));
    assert!(result.starts_with("!foreign key refers to sqlite_quorlite"), "{result}");
}

#[test]
fn case_sensitive_like_leaves_no_trace_on_the_connection() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    let write = make_write_request(RequestKind::Execute, false, &["PRAGMA case_sensitive_like=ON"]);
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    transaction
        .run(&write, SavepointPolicy::AsNeeded, RetryState::default())
        .unwrap();
    assert!(transaction.must_commit());
    transaction.commit_and_publish().unwrap().unwrap();
    let result = db.execute("CREATE INDEX i ON t(a) WHERE a LIKE 'x%'");
    assert!(!result.starts_with('!'), "{result}");
    // Enabling `case_sensitive_like` must now fail, because SQLite could not reload a schema whose index uses LIKE.
    let result = db.execute("PRAGMA case_sensitive_like=ON; CREATE TABLE u(a)");
    assert!(
        result.starts_with("!PRAGMA case_sensitive_like cannot be enabled"),
        "{result}"
    );
}

#[test]
fn case_sensitive_like_is_rejected_while_a_rollback_can_restore_an_index_with_like() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a UNIQUE); CREATE INDEX i ON t(a) WHERE a LIKE 'x%'");
    for sql in [
        "DROP INDEX i; PRAGMA case_sensitive_like=ON; INSERT INTO missing VALUES(1)",
        "BEGIN; DROP TABLE t; PRAGMA case_sensitive_like=ON; ROLLBACK",
        "DROP INDEX i; PRAGMA case_sensitive_like=ON; INSERT OR ROLLBACK INTO t VALUES(1), (1)",
    ] {
        let result = db.execute(sql);
        assert!(
            result.starts_with("!PRAGMA case_sensitive_like cannot"),
            "{sql}: {result}"
        );
    }
    assert!(!db.execute("DROP INDEX i").starts_with('!'));
    let temp_index = "CREATE TEMP TABLE u(a); CREATE INDEX j ON u(a) WHERE a LIKE 'x%'";
    let result = db.execute(&format!(
        "{temp_index}; PRAGMA case_sensitive_like=ON; CREATE TABLE v(a)"
    ));
    assert!(result.starts_with("!PRAGMA case_sensitive_like cannot"), "{result}");
    let result = db.execute("CREATE TABLE v(a); PRAGMA case_sensitive_like=ON; CREATE TABLE w(a)");
    assert!(!result.starts_with('!'), "{result}");
}

#[test]
fn drop_table_does_not_cascade_to_other_tables() {
    let mut db = database_with_foreign_keys();
    db.execute("CREATE TABLE keyed(k INTEGER PRIMARY KEY, p REFERENCES parent(id) ON DELETE SET NULL) WITHOUT ROWID");
    db.execute("CREATE TABLE tree(id INTEGER PRIMARY KEY, up REFERENCES tree(id) ON DELETE CASCADE)");
    db.execute("INSERT INTO tree VALUES(1, NULL), (2, 1), (3, 2)");
    let error = db.execute("DROP TABLE parent");
    assert!(
        error.contains("send PRAGMA foreign_keys=OFF before the transaction begins"),
        "{error}"
    );
    assert_eq!(
        db.request("SELECT (SELECT count(*) FROM parent) + (SELECT count(*) FROM child) AS n"),
        "[n: 2]"
    );
    db.execute("DELETE FROM child");
    db.execute("INSERT INTO keyed VALUES(1, 1)");
    assert_eq!(db.execute("DROP TABLE parent"), error);
    assert_eq!(db.request("SELECT p FROM keyed"), "[p: 1]");
    assert!(
        !db.execute("DROP TABLE tree").starts_with('!'),
        "its rows only reference each other"
    );
    db.execute("DELETE FROM keyed");
    assert!(
        !db.execute("DROP TABLE parent").starts_with('!'),
        "no rows reference it"
    );

    let mut db = database_with_foreign_keys();
    assert!(
        !db.execute("PRAGMA foreign_keys=OFF; DROP TABLE parent; CREATE TABLE parent(id INTEGER PRIMARY KEY, n)")
            .starts_with('!')
    );
    assert_eq!(db.request("SELECT count(*) AS n FROM child"), "[n: 1]");
}

#[test]
fn transaction_can_span_one_sql_string_or_one_atomic_request() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a PRIMARY KEY)");
    assert_eq!(
        db.execute("BEGIN; INSERT INTO t VALUES(1); INSERT INTO t VALUES(2); COMMIT;"),
        "2/1"
    );
    assert_eq!(
        db.execute_atomic(&["BEGIN IMMEDIATE", "INSERT INTO t VALUES(3)", "END TRANSACTION"]),
        "2/1 | 3/1 | 3/1"
    );
    assert_eq!(
        db.execute(
            "INSERT INTO t VALUES(4); BEGIN; DELETE FROM t; CREATE TABLE u(a); ROLLBACK; INSERT INTO t VALUES(5)"
        ),
        "5/1"
    );
    assert_eq!(
        db.execute("BEGIN; INSERT INTO t VALUES(6); INSERT INTO t VALUES(1); COMMIT"),
        "!UNIQUE constraint failed: t.a"
    );
    let unfinished = "BEGIN without COMMIT: the transaction was rolled back; send the whole transaction in one request, or use /db/transaction";
    assert_eq!(db.execute("BEGIN; INSERT INTO t VALUES(7)"), format!("!{unfinished}"));
    assert_eq!(db.execute("BEGIN"), format!("!{unfinished}"));
    assert_eq!(
        db.execute_atomic(&["INSERT INTO t VALUES(8)", "BEGIN", "INSERT INTO t VALUES(9)"]),
        format!("!!{unfinished}")
    );
    assert_eq!(db.execute("COMMIT"), "!cannot commit - no transaction is active");
    assert_eq!(db.execute("ROLLBACK"), "!cannot rollback - no transaction is active");
    assert_eq!(
        db.execute("BEGIN; BEGIN; COMMIT"),
        "!cannot start a transaction within a transaction"
    );
    assert!(db.execute("SAVEPOINT s").starts_with("!SAVEPOINT"));
    // The internal COMMIT must not reuse the user's no-op COMMIT from the cache.
    let mut db = db.reopen();
    assert_eq!(db.request("SELECT group_concat(a) AS a FROM t"), "[a: 1,2,3,4,5]");
    assert_eq!(db.request("SELECT name FROM sqlite_schema WHERE name='u'"), "[name: ]");
}

#[test]
fn failed_fts_command_is_fully_rolled_back() {
    let mut db = Fixture::new();
    db.execute("CREATE VIRTUAL TABLE f USING fts5(t, content='')");
    db.execute("INSERT INTO f(rowid, t) VALUES(1, 'a b'), (2, 'c d')");
    assert!(
        db.execute("INSERT INTO f(f, rowid, t) VALUES('delete', 2, 'x y z u v')")
            .starts_with('!')
    );
    let valid_delete = db.execute("INSERT INTO f(f, rowid, t) VALUES('delete', 2, 'c d')");
    assert!(!valid_delete.starts_with('!'), "{valid_delete}");
    assert_eq!(db.request("SELECT rowid FROM f WHERE f MATCH 'a OR c'"), "[rowid: 1]");
}

#[test]
fn dropping_every_table_in_sqlite_master_succeeds() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)");
    db.execute("INSERT INTO t VALUES(1)");
    db.execute("CREATE TABLE u(a)");
    db.execute("ANALYZE");
    let names = db.request("SELECT group_concat(name) AS n FROM sqlite_master WHERE type='table'");
    let names = names.trim_start_matches("[n: ").trim_end_matches(']').to_owned();
    assert!(names.contains("sqlite_sequence"), "{names}");
    let drops: Vec<String> = names.split(',').map(|name| format!("DROP TABLE {name}")).collect();
    let drops: Vec<&str> = drops.iter().map(String::as_str).collect();
    let dropped = db.execute_atomic(&drops);
    assert!(!dropped.contains('!'), "{names}: {dropped}");
    assert_eq!(db.execute("VACUUM"), "0/0");
    assert_eq!(db.execute("CREATE TABLE t(a)"), "1/1");
}

#[test]
fn repeated_schema_change_fails_in_the_same_way_as_after_a_restart() {
    let mut db = Fixture::new();
    db.execute("CREATE VIEW v AS SELECT 1");
    let drop_view = make_write_request(RequestKind::Execute, false, &["DROP VIEW v"]);
    db.apply(&drop_view);
    let before_restart = db.apply(&drop_view).outcomes[0].error().cloned();
    assert!(before_restart.as_ref().is_some_and(|error| error.is_prepare_error));
    assert_eq!(
        db.reopen().apply(&drop_view).outcomes[0].error().cloned(),
        before_restart
    );
}

#[test]
fn deferring_foreign_keys_in_an_invalid_pragma_does_not_affect_the_next_entry() {
    let mut db = database_with_foreign_keys();
    // Both entries share a transaction, as they would in a batch.
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    let replies = ["PRAGMA defer_foreign_keys=ON x", "PRAGMA defer_foreign_keys"].map(|sql| {
        let write = make_write_request(RequestKind::Request, true, &[sql]);
        match transaction.run(&write, SavepointPolicy::Always, RetryState::default()) {
            Ok(AttemptOutcome::Done(executed)) => format_reply(&executed.reply),
            _ => panic!("{sql}"),
        }
    });
    assert_eq!(replies[1], "[defer_foreign_keys: 0]", "{replies:?}");
}

#[test]
fn deferring_foreign_keys_under_explain_also_affects_cached_statements() {
    let mut db = database_with_foreign_keys();
    db.execute("CREATE TABLE restricted(p REFERENCES parent(id) ON DELETE RESTRICT); INSERT INTO restricted VALUES(1)");
    let delete = "DELETE FROM parent WHERE id=1";
    assert_eq!(db.execute(delete), FOREIGN_KEY_ERROR);
    // A replica that has restarted compiles the DELETE with deferred foreign keys, so the request succeeds there.
    let result = db.execute_atomic(&["EXPLAIN PRAGMA defer_foreign_keys=ON", delete, "DELETE FROM restricted"]);
    assert!(!result.contains(FOREIGN_KEY_ERROR), "{result}");
}

#[test]
fn foreign_keys_enabled_by_a_request_do_not_apply_to_system_tables() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    let path = db.path();
    let Fixture { writer, dir, options } = db;
    drop(writer);
    // Every commit replaces the row of `sqlite_quorlite`, which would delete the child row if the key were enforced.
    let sql = "PRAGMA foreign_keys=OFF; CREATE TABLE child(p REFERENCES sqlite_quorlite(id) ON DELETE CASCADE);
               INSERT INTO child VALUES(1)";
    rusqlite::Connection::open(&path).unwrap().execute_batch(sql).unwrap();
    let writer = DatabaseWriter::open(&path, &options).unwrap();
    let mut db = Fixture { writer, dir, options };
    assert_eq!(db.execute("PRAGMA foreign_keys=ON; INSERT INTO t VALUES(1)"), "1/1");
    assert_eq!(db.request("SELECT count(*) AS n FROM child"), "[n: 1]");
}

#[test]
fn foreign_key_error_leaves_no_changes() {
    for child in [
        "CREATE TABLE item(cart REFERENCES cart ON DELETE SET NULL);
         CREATE TRIGGER keep BEFORE UPDATE ON item BEGIN SELECT RAISE(IGNORE); END",
        "CREATE TABLE item(cart INT REFERENCES cart ON DELETE CASCADE);
         CREATE TRIGGER keep BEFORE DELETE ON item BEGIN SELECT RAISE(IGNORE); END",
    ] {
        let mut db = Fixture::new();
        db.writer.set_foreign_key_enforcement(true).unwrap();
        db.execute("CREATE TABLE cart(id INT PRIMARY KEY); INSERT INTO cart VALUES(1), (2), (3)");
        db.execute(child);
        db.execute("INSERT INTO item VALUES('2')");
        assert_eq!(db.execute("DELETE FROM cart"), "!FOREIGN KEY constraint failed");
        assert_eq!(db.request("SELECT id FROM cart"), "[id: 1;2;3]");
    }
}

#[test]
fn deferred_violation_resets_the_change_count_after_an_earlier_schema_change() {
    let mut db = Fixture::new();
    db.writer.set_foreign_key_enforcement(true).unwrap();
    let statements = [
        "CREATE TABLE t(id PRIMARY KEY, parent REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
        "INSERT INTO t VALUES(1, 2)",
    ];
    db.apply(&make_write_request(RequestKind::Execute, false, &statements));
    assert_eq!(db.request("SELECT changes() AS n"), "[n: 0]");
}
