//! Tests what a request may set and begin for itself, and that nothing of it is left for the next one.

use command::request::Kind;

use super::{Fixture, show, write};
use crate::open::Options;

fn enforcing() -> Fixture {
    let mut it = Fixture::with(Options {
        foreign_keys: true,
        ..Options::default()
    });
    it.execute("CREATE TABLE parent(id INTEGER PRIMARY KEY)");
    it.execute("CREATE TABLE child(p REFERENCES parent(id) ON DELETE CASCADE)");
    it.execute("INSERT INTO parent VALUES(1)");
    it.execute("INSERT INTO child VALUES(1)");
    it
}

const VIOLATED: &str = "!FOREIGN KEY constraint failed";

#[test]
fn foreign_keys_are_off_for_one_request_alone() {
    let mut it = enforcing();
    let orphan = "INSERT INTO child VALUES(7)";
    let mut orphans = 0;
    let mut requests = |it: &mut Fixture, texts: &[&str], atomic: bool, stored: usize| {
        let answer = show(&it.apply(&write(Kind::Execute, atomic, texts)));
        orphans += stored;
        assert_eq!(answer.contains(VIOLATED), stored == 0, "{texts:?}: {answer}");
        let count = it.request("SELECT count(*) AS n FROM child WHERE p=7");
        assert_eq!(count, format!("[n: {orphans}]"), "{texts:?}: {answer}");
        // What was set is over.
        assert_eq!(it.execute(orphan), VIOLATED, "after {texts:?}");
    };
    requests(&mut it, &[orphan], true, 0);
    let around = format!("PRAGMA foreign_keys=OFF; {orphan}; PRAGMA foreign_keys=ON");
    requests(&mut it, &[&around], true, 1);
    requests(&mut it, &["PRAGMA foreign_keys=OFF", orphan], true, 1);
    requests(
        &mut it,
        &["PRAGMA foreign_keys=OFF", "PRAGMA foreign_keys=ON", orphan],
        true,
        0,
    );
    // Where each text is by itself, the request still is one; and what failed has set what it set before.
    requests(&mut it, &["PRAGMA foreign_keys=OFF; nonsense", orphan], false, 1);
    let undone = "PRAGMA foreign_keys=OFF; INSERT OR ROLLBACK INTO parent VALUES(1)";
    requests(&mut it, &[undone, orphan], false, 1);
    assert_eq!(it.request("PRAGMA foreign_keys"), "[foreign_keys: 1]");
}

#[test]
fn foreign_keys_can_be_enforced_for_one_request() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE parent(id INTEGER PRIMARY KEY)");
    it.execute("CREATE TABLE child(p REFERENCES parent(id))");
    assert_eq!(
        it.execute("PRAGMA foreign_keys=ON; INSERT INTO child VALUES(7)"),
        VIOLATED
    );
    assert_eq!(it.execute("INSERT INTO child VALUES(7)"), "1/1");
}

#[test]
fn every_setting_holds_to_the_end_of_its_request() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a PRIMARY KEY CHECK(a<10))");
    it.execute("CREATE TABLE gone(a)");
    it.execute("CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO gone VALUES(old.a); END");
    it.execute("INSERT INTO t VALUES(1)");
    let ask = "SELECT 'A' LIKE 'a'";
    assert_eq!(
        it.request(&format!("PRAGMA case_sensitive_like=ON; {ask}")),
        "['A' LIKE 'a': 0]"
    );
    assert_eq!(it.request(ask), "['A' LIKE 'a': 1]");
    assert_eq!(
        it.execute("PRAGMA ignore_check_constraints=1; INSERT INTO t VALUES(11)"),
        "2/1"
    );
    assert_eq!(it.execute("INSERT INTO t VALUES(12)"), "!CHECK constraint failed: a<10");
    let replace = "REPLACE INTO t VALUES(1)";
    it.execute(&format!("PRAGMA recursive_triggers=ON; {replace}"));
    it.execute(replace);
    assert_eq!(it.request("SELECT count(*) AS n FROM gone"), "[n: 1]");
    it.execute("CREATE VIEW v AS SELECT a FROM nowhere");
    let rename = "ALTER TABLE t RENAME TO u";
    assert!(it.execute(rename).contains("no such table: main.nowhere"));
    assert!(
        !it.execute(&format!("PRAGMA legacy_alter_table=ON; {rename}"))
            .starts_with('!')
    );
    assert!(
        it.execute("ALTER TABLE u RENAME TO t")
            .contains("no such table: main.nowhere")
    );
    for asked in [
        "PRAGMA optimize",
        "PRAGMA optimize(0x10002)",
        "PRAGMA analysis_limit=400",
    ] {
        assert!(!it.execute(asked).starts_with('!'), "{asked}");
    }
    assert_eq!(
        it.request("EXPLAIN PRAGMA ignore_check_constraints=1; INSERT INTO u VALUES(12)"),
        "!CHECK constraint failed: a<10"
    );
}

#[test]
fn what_like_means_is_nothing_to_the_writer_itself() {
    let mut it = Fixture::new();
    let sensitive = "PRAGMA case_sensitive_like=ON";
    let refers = it.execute(&format!("{sensitive}; CREATE TABLE x(a REFERENCES SQLITE_QUORLITE)"));
    assert!(refers.starts_with("!foreign key refers to sqlite_quorlite"), "{refers}");
    it.execute("CREATE TABLE t(a)");
    it.execute(&format!("{sensitive}; CREATE VIRTUAL TABLE f USING fts5(a)"));
    // A write on a virtual table has no budget, wherever it was made.
    let mut many = write(
        Kind::Execute,
        false,
        &[
            "INSERT INTO f WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) \
                                                  SELECT x FROM c LIMIT 5000",
        ],
    );
    many.steps_max = 10_000;
    assert_eq!(show(&it.apply(&many)), "5000/5000");
}

#[test]
fn a_dropped_table_takes_no_rows_of_others_with_it() {
    let mut it = enforcing();
    it.execute("CREATE TABLE keyed(k INTEGER PRIMARY KEY, p REFERENCES parent(id) ON DELETE SET NULL) WITHOUT ROWID");
    it.execute("CREATE TABLE tree(id INTEGER PRIMARY KEY, up REFERENCES tree(id) ON DELETE CASCADE)");
    it.execute("INSERT INTO tree VALUES(1, NULL), (2, 1), (3, 2)");
    let refused = it.execute("DROP TABLE parent");
    assert!(
        refused.contains("send PRAGMA foreign_keys=OFF before it in the same request"),
        "{refused}"
    );
    assert_eq!(
        it.request("SELECT (SELECT count(*) FROM parent) + (SELECT count(*) FROM child) AS n"),
        "[n: 2]"
    );
    it.execute("DELETE FROM child");
    it.execute("INSERT INTO keyed VALUES(1, 1)");
    assert_eq!(it.execute("DROP TABLE parent"), refused);
    assert_eq!(it.request("SELECT p FROM keyed"), "[p: 1]");
    assert!(
        !it.execute("DROP TABLE tree").starts_with('!'),
        "its rows refer to each other alone"
    );
    it.execute("DELETE FROM keyed");
    assert!(!it.execute("DROP TABLE parent").starts_with('!'), "nobody refers to it");

    let mut it = enforcing();
    assert!(
        !it.execute("PRAGMA foreign_keys=OFF; DROP TABLE parent; CREATE TABLE parent(id INTEGER PRIMARY KEY, n)")
            .starts_with('!')
    );
    assert_eq!(it.request("SELECT count(*) AS n FROM child"), "[n: 1]");
}

#[test]
fn a_transaction_may_stand_in_one_text_or_in_one_request() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a PRIMARY KEY)");
    assert_eq!(
        it.execute("BEGIN; INSERT INTO t VALUES(1); INSERT INTO t VALUES(2); COMMIT;"),
        "2/1"
    );
    assert_eq!(
        it.atomic(&["BEGIN IMMEDIATE", "INSERT INTO t VALUES(3)", "END TRANSACTION"]),
        "2/1 | 3/1 | 3/1"
    );
    assert_eq!(
        it.execute(
            "INSERT INTO t VALUES(4); BEGIN; DELETE FROM t; CREATE TABLE u(a); ROLLBACK; INSERT INTO t VALUES(5)"
        ),
        "5/1"
    );
    assert_eq!(
        it.execute("BEGIN; INSERT INTO t VALUES(6); INSERT INTO t VALUES(1); COMMIT"),
        "!UNIQUE constraint failed: t.a"
    );
    let unfinished = "BEGIN without COMMIT: nothing of it has taken effect; send the whole transaction as one request, or use /db/transaction";
    assert_eq!(it.execute("BEGIN; INSERT INTO t VALUES(7)"), format!("!{unfinished}"));
    assert_eq!(it.execute("BEGIN"), format!("!{unfinished}"));
    assert_eq!(
        it.atomic(&["INSERT INTO t VALUES(8)", "BEGIN", "INSERT INTO t VALUES(9)"]),
        format!("!!{unfinished}")
    );
    assert_eq!(it.execute("COMMIT"), "!cannot commit - no transaction is active");
    assert_eq!(it.execute("ROLLBACK"), "!cannot rollback - no transaction is active");
    assert_eq!(
        it.execute("BEGIN; BEGIN; COMMIT"),
        "!cannot start a transaction within a transaction"
    );
    assert!(it.execute("SAVEPOINT s").starts_with("!SAVEPOINT"));
    // Our own COMMIT is not the one that was passed over.
    let mut it = it.reopen();
    assert_eq!(it.request("SELECT group_concat(a) AS a FROM t"), "[a: 1,2,3,4,5]");
    assert_eq!(it.request("SELECT name FROM sqlite_schema WHERE name='u'"), "[name: ]");
}

#[test]
fn a_wrong_command_leaves_no_trace_in_a_virtual_table() {
    let mut it = Fixture::new();
    it.execute("CREATE VIRTUAL TABLE f USING fts5(t, content='')");
    it.execute("INSERT INTO f(rowid, t) VALUES(1, 'a b'), (2, 'c d')");
    assert!(
        it.execute("INSERT INTO f(f, rowid, t) VALUES('delete', 2, 'x y z u v')")
            .starts_with('!')
    );
    let right = it.execute("INSERT INTO f(f, rowid, t) VALUES('delete', 2, 'c d')");
    assert!(!right.starts_with('!'), "{right}");
    assert_eq!(it.request("SELECT rowid FROM f WHERE f MATCH 'a OR c'"), "[rowid: 1]");
}

#[test]
fn tools_drop_every_table_that_they_find() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)");
    it.execute("INSERT INTO t VALUES(1)");
    it.execute("CREATE TABLE u(a)");
    it.execute("ANALYZE");
    let names = it.request("SELECT group_concat(name) AS n FROM sqlite_master WHERE type='table'");
    let names = names.trim_start_matches("[n: ").trim_end_matches(']').to_owned();
    assert!(names.contains("sqlite_sequence"), "{names}");
    let drops: Vec<String> = names.split(',').map(|name| format!("DROP TABLE {name}")).collect();
    let drops: Vec<&str> = drops.iter().map(String::as_str).collect();
    let dropped = it.atomic(&drops);
    assert!(!dropped.contains('!'), "{names}: {dropped}");
    assert_eq!(it.execute("VACUUM"), "1/1");
    assert_eq!(it.execute("CREATE TABLE t(a)"), "1/1");
}
