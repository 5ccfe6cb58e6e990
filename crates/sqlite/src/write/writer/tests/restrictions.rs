//! Tests the restrictions and resource limits on writes.

use protocol::request::RequestKind;

use super::{Fixture, make_write_request};
use crate::connection::extensions::{BuiltIn, Extensions, Library, LocalExtension};
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::limits::sizes::SqlLimits;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

#[test]
fn system_tables_are_inaccessible() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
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
        // Identical to an internal statement that is already in the cache.
        "SELECT reply FROM sqlite_quorlite_replies WHERE idx=?1",
    ] {
        db.writer.system_tables().find_reply(1).unwrap();
        assert!(db.execute(sql).starts_with('!'), "{sql}");
    }
    assert_eq!(db.execute("INSERT INTO t VALUES(1)"), "1/1");
}

#[test]
fn foreign_key_to_a_system_table_is_rejected() {
    for foreign_keys in [false, true] {
        let mut db = Fixture::with_options(DatabaseOptions {
            foreign_keys,
            ..DatabaseOptions::default()
        });
        let rejected = "!foreign key refers to sqlite_quorlite, which is reserved for Quorlite";
        assert_eq!(db.execute("CREATE TABLE x(a REFERENCES sqlite_quorlite)"), rejected);
        assert_eq!(
            db.execute("CREATE TABLE x(a, FOREIGN KEY(a) REFERENCES \"SQLITE_Quorlite\"(idx))"),
            rejected
        );
        db.execute("CREATE TABLE y(a)");
        assert_eq!(
            db.execute("ALTER TABLE y ADD COLUMN b REFERENCES sqlite_quorlite_keys(idx)"),
            rejected
        );
        assert_eq!(
            db.request("SELECT count(*) FROM sqlite_schema WHERE name='x'"),
            "[count(*): 0]"
        );
        assert_eq!(db.execute("INSERT INTO y VALUES(1)"), "1/1");
    }
}

#[test]
fn connection_local_and_external_operations_are_rejected() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    for sql in [
        "ATTACH '/tmp/x' AS x",
        "ATTACH '' AS x",
        "DETACH main",
        "ATTACH 'a'||'b' AS x",
    ] {
        assert!(db.execute(sql).starts_with("!ATTACH"), "{sql}");
    }
    for sql in [
        "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END",
        "CREATE VIRTUAL TABLE temp.x USING fts5(a)",
        "CREATE VIEW temp.v AS SELECT 1",
        "CREATE TRIGGER temp.x AFTER INSERT ON t BEGIN SELECT 1; END",
        "CREATE TEMP VIEW v AS SELECT 1",
    ] {
        let reply = db.execute(sql);
        assert!(reply.starts_with("!TEMP views"), "{sql}: {reply}");
    }
    for sql in ["SELECT load_extension('x')", "SELECT fts3_tokenizer('x')"] {
        assert!(db.execute(sql).starts_with("!not authorized"), "{sql}");
    }
    for sql in [
        "PRAGMA journal_mode=DELETE",
        "PRAGMA main.wal_checkpoint(TRUNCATE)",
        "PRAGMA synchronous(0)",
    ] {
        assert_eq!(db.execute(sql), "!disallowed pragma", "{sql}");
    }
    assert!(db.execute("INSERT INTO t SELECT count(*) FROM dbstat").starts_with('!'));
    assert!(
        db.execute("INSERT INTO t SELECT page_count FROM pragma_page_count")
            .starts_with('!')
    );
    assert_eq!(
        db.execute("INSERT INTO t SELECT name FROM pragma_table_info('t')"),
        "1/1"
    );
}

const INFINITE_CTE: &str = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c)";

#[test]
fn infinite_statement_can_be_interrupted() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a); CREATE VIRTUAL TABLE f USING fts5(a)");
    let interrupt = db.writer.interrupt_handle();
    for endless in [
        format!("INSERT INTO t {INFINITE_CTE} SELECT x FROM c"),
        format!("INSERT INTO f {INFINITE_CTE} SELECT x FROM c"),
        format!("CREATE TABLE u AS {INFINITE_CTE} SELECT x FROM c"),
        format!("INSERT INTO t VALUES(1); {INFINITE_CTE} SELECT count(*) FROM c"),
    ] {
        interrupt.request_after(20);
        let result = db.try_apply(&make_write_request(RequestKind::Request, false, &[&endless]));
        assert!(matches!(result, Err(Error::Interrupted)), "{endless}: {result:?}");
        interrupt.clear();
        db.writer.rollback().unwrap();
    }
    assert_eq!(db.request("SELECT count(*) FROM t"), "[count(*): 0]");
    assert_eq!(db.execute("INSERT INTO t VALUES(1)"), "1/1");
    assert_eq!(db.execute("CREATE TABLE u(a)"), "1/1");
}

#[test]
fn value_size_is_limited() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    let result = db.execute("INSERT INTO t VALUES(zeroblob(100000000))");
    assert_eq!(result, "!string or blob too big");
}

#[test]
fn schema_size_is_limited() {
    let mut db = Fixture::with_limits(SqlLimits::default());
    db.execute("CREATE TABLE t(a)");
    let wide = |name: &str| format!("CREATE VIEW {name} AS SELECT a IN (1{}) FROM t", ",a".repeat(260_000));
    let long = format!("CREATE TABLE long(a DEFAULT '{}')", "x".repeat(32 << 20));
    assert!(!db.execute(&wide("first")).starts_with('!'));
    for rejected in [wide("second"), long] {
        let result = db.execute(&rejected);
        assert!(result.contains("schema is too large"), "{result}");
    }
    let names = "SELECT count(*) FROM sqlite_schema WHERE name IN ('second', 'long')";
    assert_eq!(db.request(names), "[count(*): 0]");
    db.execute("DROP VIEW first");
    assert!(!db.execute(&wide("second")).starts_with('!'));
}

#[test]
fn schema_exceeding_node_memory_is_a_retryable_failure() {
    let mut db = Fixture::with_limits(SqlLimits {
        entry_memory_max: 60 << 20,
        ..SqlLimits::default()
    });
    // Each index includes every primary key column, for a total of 13 MB.
    let columns: Vec<String> = (0..1000).map(|number| format!("c{number}")).collect();
    let unique = columns.join(" UNIQUE,");
    let key = columns.join(",");
    let table = |name: &str| format!("CREATE TABLE {name}({unique} UNIQUE, PRIMARY KEY({key})) WITHOUT ROWID");
    assert!(!db.execute(&table("first")).starts_with('!'));
    let second = make_write_request(RequestKind::Execute, false, &[&table("second")]);
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    let Err(error) = transaction.run(&second, crate::SavepointPolicy::Always, crate::RetryState::default()) else {
        panic!("the second table was created");
    };
    assert!(
        error.is_retryable() && error.to_string().contains("the schema needs"),
        "{error}"
    );
    db.writer.rollback().unwrap();
    assert!(!db.execute("CREATE TABLE small(a)").starts_with('!'));
}

#[test]
fn fts_ranks_can_be_read_but_not_stored() {
    let mut db = Fixture::new();
    db.execute("CREATE VIRTUAL TABLE f USING fts5(a)");
    db.execute("CREATE TABLE t(a, b)");
    db.execute("INSERT INTO f VALUES('x y'),('x')");
    for sql in [
        "INSERT INTO t SELECT rank, 1 FROM f WHERE f MATCH 'x'",
        "INSERT INTO t SELECT a, 1 FROM f WHERE f MATCH 'x' ORDER BY bm25(f) LIMIT 1",
        "CREATE TABLE u AS SELECT rank FROM f WHERE f MATCH 'x'",
    ] {
        assert!(db.execute(sql).starts_with("!a write cannot use FTS5 ranks"), "{sql}");
    }
    assert_eq!(
        db.request("SELECT a FROM f WHERE f MATCH 'x' ORDER BY rank"),
        "[a: x;x y]"
    );
    assert!(!db.execute("INSERT INTO f(f, rank) VALUES('merge', 4)").starts_with('!'));
}

#[test]
fn rank_is_an_ordinary_column_in_other_virtual_tables() {
    let mut db = Fixture::with_options(DatabaseOptions {
        extensions: Extensions::new(vec![LocalExtension::BuiltIn(BuiltIn::Vec)]),
        ..DatabaseOptions::default()
    });
    db.execute("CREATE VIRTUAL TABLE fts5_notes USING fts5(a)");
    for (table, module, row) in [
        (
            "vectors",
            "vec0(embedding float[1], rank integer)",
            "(embedding, rank) VALUES('[1]', 3)",
        ),
        ("boxes", "rtree(id, low, high, +rank)", " VALUES(1, 0, 1, 3)"),
        ("pages", "fts4(body, rank)", " VALUES('fts5', 3)"),
    ] {
        db.execute(&format!("CREATE VIRTUAL TABLE {table} USING {module}"));
        db.execute(&format!("INSERT INTO {table}{row}"));
        let deleted = db.execute(&format!("DELETE FROM {table} WHERE rank = 3"));
        assert!(deleted.ends_with("/1"), "{table}: {deleted}");
    }
}

#[test]
fn extension_load_error_names_the_extension() {
    let dir = tempfile::tempdir().unwrap();
    let library = Library {
        name: "nothing.so".to_owned(),
        path: dir.path().join("nothing.so"),
        hash: String::new(),
    };
    let options = DatabaseOptions {
        extensions: Extensions::new(vec![LocalExtension::Library(library)]),
        ..DatabaseOptions::default()
    };
    let Err(error) = DatabaseWriter::open(&dir.path().join("db.sqlite"), &options) else {
        panic!("opened without its extension");
    };
    assert!(
        error.to_string().contains("nothing.so: could not load extension"),
        "{error}"
    );
}

#[test]
fn oversized_reply_fails_and_rolls_back() {
    let mut db = Fixture::with_limits(SqlLimits {
        reply_bytes_max: 10_000,
        ..SqlLimits::default()
    });
    db.execute("CREATE TABLE t(a)");
    let many = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 1000)";
    let rejected = "!the rows returned by this request exceed the reply size limit; read them with a query instead";
    assert_eq!(
        db.execute(&format!("INSERT INTO t {many} SELECT x FROM c RETURNING a")),
        rejected
    );
    assert_eq!(db.request("SELECT count(*) FROM t"), "[count(*): 0]");
    assert_eq!(db.request(&format!("{many} SELECT x FROM c")), rejected);
    assert_eq!(
        db.execute(&format!("INSERT INTO t {many} SELECT x FROM c")),
        "1000/1000"
    );
}

#[test]
fn invalid_fts_command_is_a_statement_error() {
    let mut db = Fixture::new();
    db.execute("CREATE VIRTUAL TABLE f USING fts5(a, content='')");
    assert!(
        db.execute("INSERT INTO f(f, rank) VALUES('nonsense', 1)")
            .starts_with('!')
    );
    db.execute("CREATE VIRTUAL TABLE g USING fts4(a)");
    assert!(db.execute("INSERT INTO g(g) VALUES('nonsense')").starts_with('!'));
    assert_eq!(db.execute("INSERT INTO f(rowid, a) VALUES(1, 'x')"), "1/1");
}

#[test]
fn invalid_statistics_do_not_stop_the_node() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a, b)");
    db.execute("CREATE INDEX i ON t(a)");
    db.execute("INSERT INTO t VALUES(1,1),(2,2)");
    db.execute("ANALYZE");
    db.execute("UPDATE sqlite_stat1 SET stat='x y z'");
    db.execute("UPDATE sqlite_stat4 SET sample=x'ffffffff'");
    db.request("SELECT * FROM t WHERE a=1");
    let mut db = db.reopen();
    db.request("SELECT * FROM t WHERE a=1");
    assert!(db.execute("INSERT INTO t VALUES(3,3)").ends_with("/1"));
}

#[test]
fn corrupt_page_in_a_committed_entry_is_a_node_failure() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    db.execute("INSERT INTO t SELECT randomblob(1000) FROM json_each('[1,2,3,4,5,6,7,8,9]')");
    db.writer.checkpoint().unwrap();
    let path = db.path();
    let Fixture { writer, dir, options } = db;
    drop(writer);
    let mut bytes = std::fs::read(&path).unwrap();
    let last = bytes.len() - 4096 * 2;
    bytes[last..].fill(0xee);
    std::fs::write(&path, bytes).unwrap();
    for name in ["db.sqlite-wal", "db.floor", "db.sums"] {
        std::fs::remove_file(dir.path().join(name)).unwrap();
    }
    let writer = DatabaseWriter::open(&path, &options).unwrap();
    let mut db = Fixture { writer, dir, options };
    let result = db.try_apply(&make_write_request(RequestKind::Execute, false, &["UPDATE t SET a=1"]));
    assert!(matches!(result, Err(Error::CorruptDatabase { .. })), "{result:?}");
}

#[test]
fn corrupt_system_table_page_is_detected() {
    let db = Fixture::new();
    db.writer.checkpoint().unwrap();
    let path = db.path();
    let Fixture { writer, dir, options } = db;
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
    for name in ["db.sqlite-wal", "db.floor", "db.sums"] {
        std::fs::remove_file(dir.path().join(name)).ok();
    }
    let writer = DatabaseWriter::open(&path, &options).unwrap();
    let found = writer.system_tables().find_key("k");
    assert!(matches!(found, Err(Error::CorruptDatabase { .. })), "{found:?}");
}

#[test]
fn database_not_created_by_quorlite_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let plain = rusqlite::Connection::open(&path).unwrap();
    plain.execute_batch("CREATE TABLE t(a)").unwrap();
    let Err(error) = DatabaseWriter::open(&path, &DatabaseOptions::default()) else {
        panic!("opened a foreign database");
    };
    assert!(matches!(error, Error::UnrecognizedFile { .. }), "{error}");
}

#[test]
fn corruption_missed_by_integrity_check_is_detected() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a UNIQUE)");
    db.writer.checkpoint().unwrap();
    let path = db.path();
    let Fixture { writer, dir, options } = db;
    drop(writer);
    // The index is stored in the last page of the file. Corrupt the index by overwriting that page with a copy of the
    // preceding page, an empty table page.
    let mut bytes = std::fs::read(&path).unwrap();
    let index = bytes.len() - 4096;
    bytes.copy_within(index - 4096..index, index);
    std::fs::write(&path, bytes).unwrap();
    for name in ["db.sqlite-wal", "db.floor", "db.sums"] {
        std::fs::remove_file(dir.path().join(name)).unwrap();
    }
    let writer = DatabaseWriter::open(&path, &options).unwrap();
    let mut db = Fixture { writer, dir, options };
    let check = |connection: &rusqlite::Connection| {
        connection.query_row("PRAGMA integrity_check", [], |row| row.get::<_, String>(0))
    };
    assert_eq!(db.writer.without_authorizer(check).unwrap(), "ok");
    let result = db.try_apply(&make_write_request(
        RequestKind::Execute,
        false,
        &["INSERT INTO t VALUES(1)"],
    ));
    assert!(matches!(result, Err(Error::CorruptDatabase { .. })), "{result:?}");
}

#[test]
fn deeply_nested_views_are_rejected() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    db.execute("CREATE VIEW z0 AS SELECT a FROM t");
    let view = |number: u32| {
        let open = "SELECT max(a) a FROM (".repeat(80);
        let close = ")".repeat(80);
        format!("CREATE VIEW z{number} AS {open}SELECT a FROM z{}{close}", number - 1)
    };
    let rejected = (1..=60)
        .find(|number| db.execute(&view(*number)).starts_with('!'))
        .unwrap();
    assert!(rejected > 10, "{rejected}");
    assert_eq!(
        db.execute(&view(rejected)),
        format!("!view z{rejected} is nested too deeply: reduce the number of nested views")
    );
    assert_eq!(
        db.execute(&format!("INSERT INTO t SELECT a FROM z{}", rejected - 1)),
        "!VIEWs and/or subqueries nested too deep"
    );
    assert_eq!(db.execute("INSERT INTO t SELECT a FROM z12"), "1/1");
}

#[test]
fn internal_table_names_are_reserved() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a); CREATE VIRTUAL TABLE ft USING fts5(a)");
    let schema = db.request("SELECT name FROM sqlite_schema");
    for name in ["sqlite_quorlite_x", "pragma_foreign_key_list", "pragma_table_list"] {
        for sql in [
            "CREATE TABLE #(a)",
            "CREATE TEMP TABLE #(a)",
            "CREATE VIEW # AS SELECT 1",
            "CREATE INDEX # ON t(a)",
            "CREATE VIRTUAL TABLE # USING fts5(a)",
            "ALTER TABLE t RENAME TO #",
            "ALTER TABLE ft RENAME TO #",
            "CREATE TEMP TABLE u(a); ALTER TABLE u RENAME TO #",
        ] {
            let sql = sql.replace('#', name);
            assert!(db.execute(&sql).starts_with('!'), "{sql}");
        }
    }
    assert_eq!(db.request("SELECT name FROM sqlite_schema"), schema);
}

#[test]
fn analyze_skips_system_tables() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a TEXT PRIMARY KEY); INSERT INTO t VALUES('a')");
    for sql in ["ANALYZE", "ANALYZE sqlite_quorlite"] {
        assert!(!db.execute(sql).starts_with('!'), "{sql}");
        assert_eq!(db.request("SELECT DISTINCT tbl FROM sqlite_stat1"), "[tbl: t]", "{sql}");
    }
}

#[test]
fn join_using_in_a_write_cannot_read_system_tables() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(n); CREATE TABLE fires(n)");
    for (table, column, error) in [
        ("dbstat", "payload", "no such table"),
        ("sqlite_dbpage", "pgno", "no such table"),
        ("sqlite_quorlite", "idx", "reserved"),
        ("sqlite_quorlite_replies", "reply", "reserved"),
        ("pragma_data_version", "data_version", "differs between nodes"),
        ("pragma_page_count", "page_count", "differs between nodes"),
        ("pragma_quick_check", "quick_check", "differs between nodes"),
    ] {
        let query = format!("SELECT 1 FROM (SELECT 1 AS {column}) JOIN {table} USING({column})");
        for sql in [
            format!("INSERT INTO t {query}"),
            format!("CREATE TABLE copy AS {query}"),
            format!("CREATE VIEW v AS {query}; INSERT INTO t SELECT * FROM v"),
            format!(
                "CREATE TRIGGER g AFTER INSERT ON fires BEGIN INSERT INTO t {query}; END; INSERT INTO fires VALUES(1)"
            ),
        ] {
            // Run the statement twice, to verify that a rejected statement is not cached and then reused without
            // authorization.
            for _ in 0..2 {
                let reply = db.execute(&sql);
                assert!(reply.starts_with('!') && reply.contains(error), "{sql}: {reply}");
            }
        }
    }
}

#[test]
fn writes_cannot_use_root_pages() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a); CREATE TABLE u(a); CREATE VIEW pages AS SELECT rootpage FROM sqlite_schema");
    db.execute("CREATE TRIGGER copy AFTER INSERT ON u BEGIN INSERT INTO t SELECT rootpage FROM sqlite_master; END");
    for sql in [
        "INSERT INTO t SELECT rootpage FROM sqlite_schema",
        "INSERT INTO t SELECT name FROM sqlite_schema ORDER BY rootpage",
        "INSERT INTO t SELECT name FROM sqlite_schema JOIN (SELECT 7 AS rootpage) USING(rootpage)",
        "INSERT INTO t SELECT * FROM pages",
        "INSERT INTO u VALUES(1)",
        "UPDATE t SET a=rootpage FROM sqlite_schema",
        "CREATE TABLE v AS SELECT * FROM sqlite_schema",
    ] {
        let result = db.execute(sql);
        assert!(result.starts_with("!sqlite_schema.rootpage differs"), "{sql}: {result}");
    }
    for sql in [
        "INSERT INTO t SELECT 1 WHERE EXISTS (SELECT * FROM sqlite_schema WHERE name='u')",
        "CREATE TABLE v AS SELECT name, sql FROM sqlite_schema",
        "SELECT * FROM sqlite_schema",
        "DROP TABLE u",
        "VACUUM",
    ] {
        let result = db.execute(sql);
        assert!(!result.starts_with('!'), "{sql}: {result}");
    }
}

#[test]
fn root_pages_cannot_affect_the_outcome_of_a_request() {
    let mut db = Fixture::new();
    db.execute(
        "CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(p REFERENCES parent ON DELETE CASCADE);
         CREATE VIEW pages AS SELECT rootpage AS page FROM sqlite_schema;
         CREATE TRIGGER leak BEFORE DELETE ON child BEGIN SELECT json_extract(1, 'x' || page) FROM pages; END",
    );
    for sql in [
        "SELECT json_extract(1, 'x' || rootpage) FROM sqlite_schema",
        "SELECT CASE WHEN \"rootpage\">5 THEN abs(-9223372036854775808) END FROM sqlite_schema",
        "WITH guess('rootpage') AS (VALUES(7)) SELECT name FROM sqlite_schema NATURAL JOIN guess",
        "UPDATE child SET p=(SELECT max(rootpage) FROM sqlite_schema)",
        "PRAGMA foreign_keys=ON; DROP TABLE parent",
    ] {
        let result = db.request(sql);
        assert!(result.starts_with("!sqlite_schema.rootpage differs"), "{sql}: {result}");
    }
    assert_eq!(db.request("SELECT count(page) AS n FROM pages"), "[n: 0]");
    let renamed = "WITH s(a, b, c, page, e) AS (SELECT * FROM sqlite_master) SELECT count(page) AS n FROM s";
    assert_eq!(db.request(renamed), "[n: 0]");
    let row = db.request("SELECT * FROM sqlite_master WHERE name='parent'");
    assert!(row.contains("rootpage,sql: table,parent,parent,NULL,CREATE"), "{row}");
}

#[test]
fn vacuum_into_is_rejected_before_its_file_name_is_evaluated() {
    let endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c";
    let result = Fixture::new().execute(&format!("VACUUM INTO ({endless})"));
    assert_eq!(result, "!ATTACH, DETACH and VACUUM INTO are not supported");
}

#[test]
fn virtual_table_cannot_read_a_system_table_through_a_view() {
    for (table, column, error) in [
        ("sqlite_quorlite_replies", "reply", "reserved"),
        ("pragma_data_version", "data_version", "differs between nodes"),
        ("t", "n", ""),
    ] {
        let mut db = Fixture::new();
        db.execute(&format!(
            "CREATE TABLE t(n); CREATE TABLE guess({column});
             CREATE VIEW \"it's\" AS SELECT 1 AS rowid, 1 AS a FROM guess JOIN {table} USING({column});
             CREATE VIRTUAL TABLE ft USING fts5(a, content='IT''S')"
        ));
        for sql in [
            "INSERT INTO t SELECT a FROM ft",
            "INSERT INTO ft(ft) VALUES('rebuild')",
            "DELETE FROM ft",
        ] {
            let reply = db.execute(sql);
            let is_denied = reply.starts_with('!');
            assert!(is_denied != error.is_empty() && reply.contains(error), "{sql}: {reply}");
        }
    }
}

#[test]
fn virtual_table_cannot_expose_root_pages_to_a_write() {
    for content in ["sqlite_schema", "pages"] {
        let mut db = Fixture::new();
        db.execute(&format!(
            "CREATE TABLE t(n); CREATE VIEW pages AS SELECT rowid AS rowid, rootpage FROM sqlite_master;
             CREATE VIRTUAL TABLE ft USING fts5(rootpage, content={content})"
        ));
        let reply = db.execute("INSERT INTO t SELECT * FROM ft");
        assert!(
            reply.starts_with("!sqlite_schema.rootpage differs"),
            "{content}: {reply}"
        );
    }
}

/// SQLite rejects all writes in a transaction after `SQLITE_CORRUPT`, even if nothing reported that error.
#[test]
fn unreported_corruption_is_detected_before_the_commit() {
    let mut db = Fixture::new();
    db.execute("CREATE TABLE t(a)");
    db.writer.checkpoint().unwrap();
    let path = db.path();
    let Fixture { writer, dir, options } = db;
    drop(writer);
    let mut bytes = std::fs::read(&path).unwrap();
    let last = bytes.len() - 4096;
    bytes[last..].fill(0xee);
    std::fs::write(&path, bytes).unwrap();
    for name in ["db.sqlite-wal", "db.floor", "db.sums"] {
        std::fs::remove_file(dir.path().join(name)).unwrap();
    }
    let mut writer = DatabaseWriter::open(&path, &options).unwrap();
    let transaction = WriteTransaction::begin(&mut writer).unwrap();
    transaction.check_writable().unwrap();
    transaction
        .writer()
        .without_authorizer(|connection| connection.execute_batch("SELECT * FROM t"))
        .unwrap_err();
    assert!(matches!(
        transaction.check_writable(),
        Err(Error::CorruptDatabase { .. })
    ));
    assert!(transaction.writer().take_corruption_flag());
    transaction.rollback().unwrap();
    let transaction = WriteTransaction::begin(&mut writer).unwrap();
    transaction.check_writable().unwrap();
}
