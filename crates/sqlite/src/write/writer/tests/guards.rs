//! Tests what a write is refused, and the limits that stop it.

use command::request::Kind;

use super::{Fixture, show, write};
use crate::error::Error;
use crate::extensions::{Extension, Extensions, Library};
use crate::open::{Limits, Options};
use crate::write::writer::Writer;

#[test]
fn our_tables_are_out_of_reach() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    for sql in [
        "UPDATE sqlite_quorlite SET idx=7",
        "DELETE FROM sqlite_quorlite_keys",
        "INSERT INTO SQLITE_QUORLITE_KEYS VALUES(1,2,3,4)",
        "INSERT INTO t SELECT idx FROM sqlite_quorlite",
        "CREATE VIEW v AS SELECT 1; INSERT INTO t SELECT count(*) FROM main.sqlite_quorlite",
        "ALTER TABLE sqlite_quorlite RENAME TO x",
        "CREATE INDEX i ON sqlite_quorlite(idx)",
        "CREATE TRIGGER g AFTER UPDATE ON sqlite_quorlite BEGIN SELECT 1; END",
        "CREATE TABLE sqlite_quorlite_2(a)",
        "PRAGMA writable_schema=ON",
        "DELETE FROM sqlite_schema WHERE name='sqlite_quorlite'",
        // One of our own texts, whose statement is in the cache.
        "SELECT reply FROM sqlite_quorlite_replies WHERE idx=?1",
    ] {
        it.writer.find_reply(1).unwrap();
        assert!(it.execute(sql).starts_with('!'), "{sql}");
    }
    assert_eq!(it.execute("INSERT INTO t VALUES(1)"), "1/1");
}

/// The mark is in the request, so that all replicas decide alike.
#[test]
fn files_of_applications_are_open_to_marked_requests_only() {
    let mut it = Fixture::new();
    let marked = |it: &mut Fixture, sql: &str| {
        let mut write = write(Kind::Execute, false, &[sql]);
        write.application_tables = true;
        show(&it.apply(&write))
    };
    marked(&mut it, "CREATE TABLE quorlite_run_log(k INTEGER PRIMARY KEY, body)");
    assert_eq!(marked(&mut it, "INSERT INTO quorlite_run_log VALUES(1, 'a')"), "1/1");
    it.execute("CREATE TABLE t(a)");
    it.execute("CREATE TABLE trap(a)");
    // Neither refers to them before somebody uses it.
    it.execute("CREATE VIEW v AS SELECT body FROM quorlite_run_log");
    it.execute("CREATE TRIGGER g AFTER INSERT ON trap BEGIN DELETE FROM quorlite_run_log; END");
    for sql in [
        // The text of a marked request, whose statement might be in the cache.
        "INSERT INTO quorlite_run_log VALUES(1, 'a')",
        "DELETE FROM \"QUORLITE_run_log\"",
        "INSERT INTO t SELECT count(*) FROM quorlite_run_log",
        "INSERT INTO t SELECT body FROM v",
        "INSERT INTO trap VALUES(1)",
        "DROP TABLE quorlite_run_log",
        "ALTER TABLE quorlite_run_log RENAME TO x",
        "CREATE INDEX i ON quorlite_run_log(body)",
        "CREATE TRIGGER h AFTER INSERT ON quorlite_run_log BEGIN SELECT 1; END",
        "CREATE TABLE quorlite_run_mine(a)",
    ] {
        let answer = it.execute(sql);
        assert!(answer.starts_with("!tables quorlite_run_… hold"), "{sql}: {answer}");
    }
    let refers = it.execute("CREATE TABLE x(a REFERENCES quorlite_run_log)");
    assert!(refers.starts_with("!foreign key refers to"), "{refers}");
    // Only their names are protected, not texts that contain them.
    assert_eq!(it.execute("INSERT INTO t VALUES('quorlite_run_log')"), "1/1");
    assert_eq!(it.execute("ANALYZE"), "1/1");
    it.execute("VACUUM");
    assert_eq!(marked(&mut it, "DELETE FROM quorlite_run_log"), "1/1");
}

#[test]
fn a_foreign_key_to_our_table_is_refused() {
    for foreign_keys in [false, true] {
        let mut it = Fixture::with(Options {
            foreign_keys,
            ..Options::default()
        });
        let refused = "!foreign key refers to sqlite_quorlite or quorlite_run_…, Quorlite's own tables";
        assert_eq!(it.execute("CREATE TABLE x(a REFERENCES sqlite_quorlite)"), refused);
        assert_eq!(
            it.execute("CREATE TABLE x(a, FOREIGN KEY(a) REFERENCES \"SQLITE_Quorlite\"(idx))"),
            refused
        );
        it.execute("CREATE TABLE y(a)");
        assert_eq!(
            it.execute("ALTER TABLE y ADD COLUMN b REFERENCES sqlite_quorlite_keys(idx)"),
            refused
        );
        assert_eq!(
            it.request("SELECT count(*) FROM sqlite_schema WHERE name='x'"),
            "[count(*): 0]"
        );
        assert_eq!(it.execute("INSERT INTO y VALUES(1)"), "1/1");
    }
}

#[test]
fn what_depends_on_a_connection_or_leaves_the_database_is_refused() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    for sql in [
        "ATTACH '/tmp/x' AS x",
        "ATTACH '' AS x",
        "DETACH main",
        "ATTACH 'a'||'b' AS x",
    ] {
        assert!(it.execute(sql).starts_with("!ATTACH"), "{sql}");
    }
    for sql in [
        "CREATE TEMP TABLE x(a)",
        "CREATE TABLE temp.x(a)",
        "CREATE TEMP VIEW v AS SELECT 1",
    ] {
        let reply = it.execute(sql);
        assert!(reply.starts_with("!TEMP objects"), "{sql}: {reply}");
    }
    for sql in ["SELECT load_extension('x')", "SELECT fts3_tokenizer('x')"] {
        assert!(it.execute(sql).starts_with("!not authorized"), "{sql}");
    }
    for sql in [
        "PRAGMA journal_mode=DELETE",
        "PRAGMA main.wal_checkpoint(TRUNCATE)",
        "PRAGMA synchronous(0)",
    ] {
        assert_eq!(it.execute(sql), "!disallowed pragma", "{sql}");
    }
    assert!(it.execute("INSERT INTO t SELECT count(*) FROM dbstat").starts_with('!'));
    assert!(
        it.execute("INSERT INTO t SELECT page_count FROM pragma_page_count")
            .starts_with('!')
    );
    assert_eq!(
        it.execute("INSERT INTO t SELECT name FROM pragma_table_info('t')"),
        "1/1"
    );
}

#[test]
fn the_last_rowid_is_refused() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, b)");
    it.execute("INSERT INTO t VALUES(1, 1)");
    let refused = "!rowid 9223372036854775807 is refused: after it SQLite picks rowids at random";
    assert_eq!(it.execute("INSERT INTO t VALUES(9223372036854775807, 2)"), refused);
    assert_eq!(it.execute("UPDATE t SET a=9223372036854775807"), refused);
    assert_eq!(it.request("SELECT a FROM t"), "[a: 1]");
}

const MANY: &str = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c)";
const STOPPED: &str =
    "!statement stopped: it took more virtual-machine steps than a write may; a longer db_timeout allows more";

fn with_steps(steps_max: u64) -> Fixture {
    Fixture::limited(Limits {
        steps_max,
        ..Limits::default()
    })
}

#[test]
fn a_statement_without_end_is_stopped() {
    let mut it = with_steps(1_000_000);
    it.execute("CREATE TABLE t(a)");
    for endless in [
        format!("INSERT INTO t {MANY} SELECT x FROM c"),
        format!("CREATE TABLE u AS {MANY} SELECT x FROM c"),
    ] {
        assert_eq!(it.execute(&endless), STOPPED);
    }
    assert_eq!(it.request(&format!("{MANY} SELECT count(*) FROM c")), STOPPED);
    assert_eq!(it.request("SELECT count(*) FROM t"), "[count(*): 0]");
    assert_eq!(it.execute("INSERT INTO t VALUES(1)"), "1/1");
    assert_eq!(it.execute("CREATE TABLE u(a)"), "1/1");
}

#[test]
fn a_write_may_ask_for_fewer_steps_and_for_more() {
    let mut it = with_steps(100_000);
    it.execute("CREATE TABLE t(a)");
    let mut some = write(
        Kind::Execute,
        false,
        &[&format!("INSERT INTO t {MANY} SELECT x FROM c LIMIT 20000")],
    );
    assert_eq!(show(&it.apply(&some)), STOPPED);
    some.steps_max = 1_000_000;
    assert_eq!(show(&it.apply(&some)), "20000/20000");
    some.steps_max = 50_000;
    assert_eq!(show(&it.apply(&some)), "!execute timeout");
    assert_eq!(it.request("SELECT count(*) FROM t"), "[count(*): 20000]");
}

#[test]
fn a_statement_stores_no_more_than_its_budget() {
    let mut it = Fixture::limited(Limits {
        steps_max: 1_000_000,
        stored_bytes_max: 20_000_000,
        ..Limits::default()
    });
    let too_much = "!statement stopped: it stored more bytes than a write may at once; do it in parts, or allow more by a longer \
                    db_timeout";
    it.execute("CREATE TABLE t(a INTEGER PRIMARY KEY, b)");
    it.execute("CREATE TABLE w(a PRIMARY KEY, b) WITHOUT ROWID");
    for table in ["t", "w"] {
        let insert =
            |rows: u32| format!("INSERT INTO {table} {MANY} SELECT x, randomblob(1000000) FROM c LIMIT {rows}");
        assert_eq!(it.execute(&insert(1_000_000)), too_much);
        assert_eq!(it.execute(&insert(21)), too_much);
        assert_eq!(it.request(&format!("SELECT count(*) FROM {table}")), "[count(*): 0]");
        assert!(it.execute(&insert(19)).ends_with("/19"));
        // What takes the place of other bytes is no more than there was.
        for _ in 0..2 {
            assert!(
                it.execute(&format!("UPDATE {table} SET b=randomblob(1000000)"))
                    .ends_with("/19")
            );
        }
        assert_eq!(
            it.execute(&format!("UPDATE {table} SET b=randomblob(3000000)")),
            too_much
        );
    }
    let mut more = write(
        Kind::Execute,
        false,
        &[&format!(
            "INSERT INTO t {MANY} SELECT x+100, randomblob(1000000) FROM c LIMIT 25"
        )],
    );
    more.steps_max = 3_000_000;
    assert!(show(&it.apply(&more)).ends_with("/25"));
}

#[test]
fn a_full_text_table_takes_less_at_once() {
    let mut it = Fixture::limited(Limits {
        steps_max: 1_000_000,
        stored_bytes_max: 64_000_000,
        ..Limits::default()
    });
    for (table, module) in [("f4", "fts4(x)"), ("f5", "fts5(x)"), ("bare", "fts5(x, content='')")] {
        it.execute(&format!("CREATE VIRTUAL TABLE {table} USING {module}"));
        // Words of their own, since an index holds each only once.
        let insert = |rows: u32| {
            format!(
                "INSERT INTO {table}(x) {MANY} SELECT replace(hex(randomblob(50000)), '0', ' ') FROM c LIMIT {rows}"
            )
        };
        let endless = it.execute(&insert(1_000_000));
        assert!(
            endless.starts_with("!statement stopped: it stored more bytes"),
            "{table}: {endless}"
        );
        assert!(it.execute(&insert(10)).ends_with("/10"), "{table}");
        assert_eq!(
            it.request(&format!("SELECT count(*) FROM {table}_docsize")),
            "[count(*): 10]"
        );
    }
}

#[test]
fn long_values_leave_a_write_its_steps() {
    let mut it = with_steps(1_000_000);
    it.execute("CREATE TABLE t(a, n)");
    let first = format!("INSERT INTO t {MANY} SELECT zeroblob(1 + 2000000 * (x=1)), random() FROM c LIMIT 20000");
    assert_eq!(it.execute(&first), "20000/20000");
    assert_eq!(it.execute("UPDATE t SET n=n || 'x'"), "20000/20000");
    assert_eq!(
        it.execute("INSERT INTO t VALUES(zeroblob(100000000), 1)"),
        "!string or blob too big"
    );
}

#[test]
fn a_change_of_the_schema_has_no_budget() {
    let mut it = with_steps(30_000);
    it.execute("CREATE TABLE t(a, b, c)");
    for _ in 0..5 {
        let some = format!("INSERT INTO t {MANY} SELECT x, random(), 'some text' FROM c LIMIT 1500");
        assert!(it.execute(&some).ends_with("/1500"));
    }
    it.execute("INSERT INTO t VALUES(1, 2, zeroblob(2000000))");
    assert_eq!(it.execute("UPDATE t SET a=a+1"), STOPPED);
    for change in [
        "ALTER TABLE t DROP COLUMN a",
        "CREATE INDEX i ON t(b)",
        "REINDEX",
        "ANALYZE",
        "ALTER TABLE t ADD COLUMN d CHECK(d IS NULL)",
        "DROP TABLE t",
    ] {
        let answer = it.execute(change);
        assert!(!answer.starts_with('!'), "{change}: {answer}");
    }
}

#[test]
fn changes_of_a_large_schema_are_limited_in_one_request() {
    let mut it = Fixture::limited(Limits {
        schema_bytes_max: 20_000,
        ..Limits::default()
    });
    let columns: Vec<String> = (0..1000).map(|number| format!("c{number}")).collect();
    it.execute(&format!("CREATE TABLE large({})", columns.join(",")));
    let changes: Vec<String> = (0..9).map(|number| format!("CREATE TABLE t{number}(a)")).collect();
    let changes: Vec<&str> = changes.iter().map(String::as_str).collect();
    let refused = show(&it.apply(&write(Kind::Execute, true, &changes)));
    assert!(refused.contains("too many changes of a large schema"), "{refused}");
    assert_eq!(
        it.request("SELECT count(*) FROM sqlite_schema WHERE name LIKE 't_'"),
        "[count(*): 0]"
    );
    for change in changes {
        assert!(!it.execute(change).starts_with('!'), "{change}");
    }
}

#[test]
fn the_size_of_the_schema_is_limited() {
    let mut it = Fixture::limited(Limits::default());
    it.execute("CREATE TABLE t(a)");
    let wide = |name: &str| format!("CREATE VIEW {name} AS SELECT a IN (1{}) FROM t", ",a".repeat(260_000));
    let long = format!("CREATE TABLE long(a DEFAULT '{}')", "x".repeat(32 << 20));
    assert!(!it.execute(&wide("first")).starts_with('!'));
    for refused in [wide("second"), long] {
        let answer = it.execute(&refused);
        assert!(answer.contains("the schema is too large"), "{answer}");
    }
    let names = "SELECT count(*) FROM sqlite_schema WHERE name IN ('second', 'long')";
    assert_eq!(it.request(names), "[count(*): 0]");
    it.execute("DROP VIEW first");
    assert!(!it.execute(&wide("second")).starts_with('!'));
}

#[test]
fn a_schema_of_few_words_that_takes_too_much_memory_waits() {
    let mut it = Fixture::limited(Limits {
        entry_memory_max: 60 << 20,
        ..Limits::default()
    });
    // Each index holds all columns of the primary key: 13 MB.
    let columns: Vec<String> = (0..1000).map(|number| format!("c{number}")).collect();
    let (unique, key) = (columns.join(" UNIQUE,"), columns.join(","));
    let table = |name: &str| format!("CREATE TABLE {name}({unique} UNIQUE, PRIMARY KEY({key})) WITHOUT ROWID");
    assert!(!it.execute(&table("first")).starts_with('!'));
    let second = write(Kind::Execute, false, &[&table("second")]);
    it.writer.begin().unwrap();
    let Err(error) = it
        .writer
        .run(&second, crate::SavepointPolicy::Careful, crate::RetryState::default())
    else {
        panic!("the second table was created");
    };
    assert!(
        error.may_succeed_later() && error.to_string().contains("its schema takes"),
        "{error}"
    );
    it.writer.rollback().unwrap();
    assert!(!it.execute("CREATE TABLE small(a)").starts_with('!'));
}

#[test]
fn a_write_on_virtual_tables_has_no_budget() {
    let mut it = with_steps(30_000);
    it.execute("CREATE VIRTUAL TABLE f USING fts5(a)");
    it.execute("CREATE VIRTUAL TABLE r USING rtree(id, x0, x1)");
    it.execute("CREATE TABLE t(a)");
    it.execute("CREATE TABLE plain(a)");
    it.execute("CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO f VALUES(new.a); END");
    let some = format!("{MANY} SELECT x FROM c LIMIT 5000");
    for sql in [
        format!("INSERT INTO f {some}"),
        format!("INSERT INTO t {some}"),
        format!("INSERT INTO r SELECT x, 1, 2 FROM ({some})"),
        "INSERT INTO plain SELECT a FROM f LIMIT 5000".to_owned(),
    ] {
        let answer = it.execute(&sql);
        assert!(answer.ends_with("/5000"), "{sql}: {answer}");
    }
    assert_eq!(it.execute(&format!("INSERT INTO plain {some}")), STOPPED);
}

#[test]
fn ranks_are_read_but_not_stored() {
    let mut it = Fixture::new();
    it.execute("CREATE VIRTUAL TABLE f USING fts5(a)");
    it.execute("CREATE TABLE t(a, b)");
    it.execute("INSERT INTO f VALUES('x y'),('x')");
    for sql in [
        "INSERT INTO t SELECT rank, 1 FROM f WHERE f MATCH 'x'",
        "INSERT INTO t SELECT a, 1 FROM f WHERE f MATCH 'x' ORDER BY bm25(f) LIMIT 1",
        "CREATE TABLE u AS SELECT rank FROM f WHERE f MATCH 'x'",
    ] {
        assert!(it.execute(sql).starts_with("!a write cannot use FTS5 ranks"), "{sql}");
    }
    assert_eq!(
        it.request("SELECT a FROM f WHERE f MATCH 'x' ORDER BY rank"),
        "[a: x;x y]"
    );
    assert!(!it.execute("INSERT INTO f(f, rank) VALUES('merge', 4)").starts_with('!'));
}

#[test]
fn an_extension_that_cannot_be_loaded_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let library = Library {
        name: "nothing.so".to_owned(),
        path: dir.path().join("nothing.so"),
        hash: String::new(),
    };
    let options = Options {
        extensions: Extensions::new(vec![Extension::Library(library)]),
        ..Options::default()
    };
    let Err(error) = Writer::open(&dir.path().join("db.sqlite"), &options) else {
        panic!("opened without its extension");
    };
    assert!(error.to_string().contains("nothing.so: load extension"), "{error}");
}

#[test]
fn a_reply_that_grows_too_large_fails_and_undoes() {
    let mut it = Fixture::limited(Limits {
        reply_bytes_max: 10_000,
        ..Limits::default()
    });
    it.execute("CREATE TABLE t(a)");
    let many = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 1000)";
    let refused = "!the rows of this request are more than a reply may hold: read them by a query instead";
    assert_eq!(
        it.execute(&format!("INSERT INTO t {many} SELECT x FROM c RETURNING a")),
        refused
    );
    assert_eq!(it.request("SELECT count(*) FROM t"), "[count(*): 0]");
    assert_eq!(it.request(&format!("{many} SELECT x FROM c")), refused);
    assert_eq!(
        it.execute(&format!("INSERT INTO t {many} SELECT x FROM c")),
        "1000/1000"
    );
}

#[test]
fn a_wrong_fts_command_is_a_result() {
    let mut it = Fixture::new();
    it.execute("CREATE VIRTUAL TABLE f USING fts5(a, content='')");
    assert!(
        it.execute("INSERT INTO f(f, rank) VALUES('nonsense', 1)")
            .starts_with('!')
    );
    it.execute("CREATE VIRTUAL TABLE g USING fts4(a)");
    assert!(it.execute("INSERT INTO g(g) VALUES('nonsense')").starts_with('!'));
    assert_eq!(it.execute("INSERT INTO f(rowid, a) VALUES(1, 'x')"), "1/1");
}

#[test]
fn nonsense_in_the_statistics_does_not_stop_the_node() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a, b)");
    it.execute("CREATE INDEX i ON t(a)");
    it.execute("INSERT INTO t VALUES(1,1),(2,2)");
    it.execute("ANALYZE");
    it.execute("UPDATE sqlite_stat1 SET stat='x y z'");
    it.execute("UPDATE sqlite_stat4 SET sample=x'ffffffff'");
    it.request("SELECT * FROM t WHERE a=1");
    let mut it = it.reopen();
    it.request("SELECT * FROM t WHERE a=1");
    assert!(it.execute("INSERT INTO t VALUES(3,3)").ends_with("/1"));
}

#[test]
fn a_damaged_page_stops_the_node() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    it.execute("INSERT INTO t SELECT randomblob(1000) FROM json_each('[1,2,3,4,5,6,7,8,9]')");
    it.writer.finish_checkpoint().unwrap();
    let path = it.path();
    let Fixture { writer, dir, options } = it;
    drop(writer);
    let mut bytes = std::fs::read(&path).unwrap();
    let last = bytes.len() - 4096 * 2;
    bytes[last..].fill(0xee);
    std::fs::write(&path, bytes).unwrap();
    for suffix in ["-wal", "-floor"] {
        std::fs::remove_file(dir.path().join(format!("db.sqlite{suffix}"))).unwrap();
    }
    let writer = Writer::open(&path, &options).unwrap();
    let mut it = Fixture { writer, dir, options };
    let result = it.try_apply(&write(Kind::Execute, false, &["UPDATE t SET a=1"]));
    assert!(matches!(result, Err(Error::Unsound { .. })), "{result:?}");
}

#[test]
fn a_damaged_page_of_our_own_tables_is_damage_too() {
    let mut it = Fixture::new();
    it.writer.finish_checkpoint().unwrap();
    let path = it.path();
    let Fixture { writer, dir, options } = it;
    drop(writer);
    let roots: Vec<u32> = {
        let plain = rusqlite::Connection::open(&path).unwrap();
        let sql = "SELECT rootpage FROM sqlite_schema WHERE tbl_name='sqlite_quorlite_keys'";
        let mut statement = plain.prepare(sql).unwrap();
        let roots = statement.query_map([], |row| row.get(0)).unwrap();
        roots.map(Result::unwrap).collect()
    };
    let mut bytes = std::fs::read(&path).unwrap();
    for root in roots {
        bytes[(root as usize - 1) * 4096..][..4096].fill(0xee);
    }
    std::fs::write(&path, bytes).unwrap();
    for suffix in ["-wal", "-floor"] {
        std::fs::remove_file(dir.path().join(format!("db.sqlite{suffix}"))).ok();
    }
    let writer = Writer::open(&path, &options).unwrap();
    let found = writer.find_key("k");
    assert!(matches!(found, Err(Error::Unsound { .. })), "{found:?}");
}

#[test]
fn a_foreign_database_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let plain = rusqlite::Connection::open(&path).unwrap();
    plain.execute_batch("CREATE TABLE t(a)").unwrap();
    let Err(error) = Writer::open(&path, &Options::default()) else {
        panic!("opened a foreign database");
    };
    assert!(matches!(error, Error::Foreign { .. }), "{error}");
}

#[test]
fn damage_that_sqlites_check_does_not_see_is_damage_too() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a UNIQUE)");
    it.writer.finish_checkpoint().unwrap();
    let path = it.path();
    let Fixture { writer, dir, options } = it;
    drop(writer);
    // The index is the last page: an empty page of a table takes its place.
    let mut bytes = std::fs::read(&path).unwrap();
    let index = bytes.len() - 4096;
    bytes.copy_within(index - 4096..index, index);
    std::fs::write(&path, bytes).unwrap();
    for suffix in ["-wal", "-floor"] {
        std::fs::remove_file(dir.path().join(format!("db.sqlite{suffix}"))).unwrap();
    }
    let writer = Writer::open(&path, &options).unwrap();
    let mut it = Fixture { writer, dir, options };
    let check = |connection: &rusqlite::Connection| {
        connection.query_row("PRAGMA integrity_check", [], |row| row.get::<_, String>(0))
    };
    assert_eq!(it.writer.past_authorizer(check).unwrap(), "ok");
    let result = it.try_apply(&write(Kind::Execute, false, &["INSERT INTO t VALUES(1)"]));
    assert!(matches!(result, Err(Error::Unsound { .. })), "{result:?}");
}

#[test]
fn views_that_nest_too_deeply_are_refused() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    it.execute("CREATE VIEW z0 AS SELECT a FROM t");
    let view = |number: u32| {
        let (open, close) = ("SELECT max(a) a FROM (".repeat(80), ")".repeat(80));
        format!("CREATE VIEW z{number} AS {open}SELECT a FROM z{}{close}", number - 1)
    };
    let refused = (1..=60)
        .find(|number| it.execute(&view(*number)).starts_with('!'))
        .unwrap();
    assert!(refused > 10, "{refused}");
    assert_eq!(
        it.execute(&view(refused)),
        format!("!view z{refused} nests too deeply: it reads too many views, one through the other")
    );
    assert_eq!(
        it.execute(&format!("INSERT INTO t SELECT a FROM z{}", refused - 1)),
        "1/1"
    );
}
