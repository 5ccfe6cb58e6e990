//! Tests the exact layout of dumps, and that plain SQLite restores them correctly.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proptest::prelude::*;
use rusqlite::Connection;
use rusqlite::config::DbConfig::SQLITE_DBCONFIG_DEFENSIVE;
use rusqlite::types::Value;

use crate::connection::extensions::{BuiltIn, Extensions, FillRandom, LocalExtension};
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::integrity::content_hash::ContentSnapshot;
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::SnapshotLimits;
use crate::storage::generations::GenerationStore;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::transfer::dump::Dump;
use crate::write::script::ScriptOutcome;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

struct Fixture {
    dir: tempfile::TempDir,
    generations: GenerationStore,
    writer: Connection,
}

impl Fixture {
    fn new(setup: &str) -> Self {
        Self::with_encoding("UTF-8", setup)
    }

    fn with_encoding(encoding: &str, setup: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let writer = Connection::open(generations.current().database()).unwrap();
        writer.pragma_update(None, "encoding", encoding).unwrap();
        writer.execute_batch("PRAGMA journal_mode=WAL").unwrap();
        system_tables::create(&writer, &ReplicaState::default()).unwrap();
        writer.execute_batch(setup).unwrap();
        Self {
            dir,
            generations,
            writer,
        }
    }

    fn pin_dump(&self, tables: &[&str], cancel: &QueryCancelToken) -> Dump {
        let limits = SnapshotLimits {
            age_max: Duration::from_secs(60),
            cancel: cancel.clone(),
        };
        let tables: Vec<String> = tables.iter().map(|name| (*name).to_owned()).collect();
        let clock = Arc::new(Instant::now);
        Dump::pin(
            self.generations.current(),
            &DatabaseOptions::default(),
            clock,
            limits,
            &tables,
        )
        .unwrap()
    }

    fn dump(&self, tables: &[&str]) -> String {
        let mut bytes = Vec::new();
        self.pin_dump(tables, &QueryCancelToken::new())
            .write(&mut |chunk| {
                bytes.extend_from_slice(chunk);
                ControlFlow::Continue(())
            })
            .unwrap();
        String::from_utf8(bytes).unwrap()
    }

    /// Restores the dump into an empty database with plain SQLite, then reopens that database.
    fn dump_and_restore(&self) -> Connection {
        let path = self.dir.path().join("restored.sqlite");
        let connection = Connection::open(&path).unwrap();
        connection.execute_batch(&self.dump(&[])).unwrap();
        drop(connection);
        Connection::open(&path).unwrap()
    }
}

/// Returns the rows of a query, with typed values.
fn query_rows(connection: &Connection, sql: &str) -> Vec<Vec<Value>> {
    let mut statement = connection.prepare(sql).unwrap();
    let width = statement.column_count();
    let rows = statement.query_map([], |row| (0..width).map(|column| row.get(column)).collect());
    rows.unwrap().collect::<Result<_, _>>().unwrap()
}

fn assert_same_rows(fixture: &Fixture, restored: &Connection, sql: &str) {
    assert_eq!(query_rows(&fixture.writer, sql), query_rows(restored, sql), "{sql}");
}

#[test]
fn dump_has_the_documented_layout() {
    let fixture = Fixture::new(
        "CREATE TABLE pet (id INTEGER PRIMARY KEY, nick TEXT);
         INSERT INTO pet VALUES(1, 'Momo');
         CREATE INDEX pet_nick ON pet(nick);",
    );
    let expected = "PRAGMA foreign_keys=OFF;\n\
                    BEGIN TRANSACTION;\n\
                    CREATE TABLE pet (id INTEGER PRIMARY KEY, nick TEXT);\n\
                    INSERT INTO \"pet\" VALUES(1,'Momo');\n\
                    CREATE INDEX pet_nick ON pet(nick);\n\
                    COMMIT;\n";
    assert_eq!(fixture.dump(&[]), expected);
}

#[test]
fn trailing_comment_does_not_hide_the_semicolon() {
    let fixture = Fixture::new("CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID -- note");
    for sql in [
        "INSERT INTO t VALUES(1)",
        "CREATE INDEX i ON t(a) /* note",
        "CREATE VIEW v AS SELECT a FROM t -- note",
        "CREATE VIEW w AS SELECT '--' /* note */",
    ] {
        fixture.writer.execute_batch(sql).unwrap();
    }
    assert!(fixture.dump(&[]).ends_with("SELECT '--' /* note */;\nCOMMIT;\n"));
    let restored = fixture.dump_and_restore();
    assert_same_rows(&fixture, &restored, "SELECT * FROM v, w, t INDEXED BY i WHERE t.a=1");
}

#[test]
fn empty_database_dumps_as_empty_transaction() {
    let expected = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n";
    assert_eq!(Fixture::new("").dump(&[]), expected);
}

#[test]
fn tables_are_sorted_by_name_and_other_objects_by_creation() {
    let fixture = Fixture::new(
        "CREATE TABLE b(x); CREATE VIEW v AS SELECT * FROM b; CREATE TABLE a(y INTEGER PRIMARY KEY AUTOINCREMENT);
         CREATE TRIGGER t AFTER INSERT ON b BEGIN DELETE FROM a; END; CREATE INDEX i ON a(y);
         INSERT INTO a VALUES(7); ANALYZE;",
    );
    let expected = "PRAGMA foreign_keys=OFF;\n\
                    BEGIN TRANSACTION;\n\
                    CREATE TABLE a(y INTEGER PRIMARY KEY AUTOINCREMENT);\n\
                    INSERT INTO \"a\" VALUES(7);\n\
                    CREATE TABLE b(x);\n\
                    DELETE FROM \"sqlite_sequence\";;\n\
                    INSERT INTO \"sqlite_sequence\" VALUES('a',7);\n\
                    ANALYZE \"sqlite_master\";;\n\
                    INSERT INTO \"sqlite_stat1\" VALUES('a','i','1 1');\n\
                    CREATE VIEW v AS SELECT * FROM b;\n\
                    CREATE TRIGGER t AFTER INSERT ON b BEGIN DELETE FROM a; END;\n\
                    CREATE INDEX i ON a(y);\n\
                    COMMIT;\n";
    assert_eq!(fixture.dump(&[]), expected);
}

#[test]
fn table_filter_applies_to_indexes_triggers_and_views() {
    let fixture = Fixture::new(
        "CREATE TABLE a(x); CREATE TABLE b(x); INSERT INTO b VALUES(NULL); CREATE INDEX ia ON a(x); CREATE INDEX ib ON b(x);
         CREATE VIEW v AS SELECT * FROM a; CREATE VIEW w AS SELECT * FROM b;
         CREATE TRIGGER ta AFTER INSERT ON a BEGIN SELECT 1; END; CREATE TRIGGER tb AFTER INSERT ON b BEGIN SELECT 1; END",
    );
    let expected = "PRAGMA foreign_keys=OFF;\n\
                    BEGIN TRANSACTION;\n\
                    CREATE TABLE b(x);\n\
                    INSERT INTO \"b\" VALUES(NULL);\n\
                    CREATE INDEX ib ON b(x);\n\
                    CREATE VIEW w AS SELECT * FROM b;\n\
                    CREATE TRIGGER tb AFTER INSERT ON b BEGIN SELECT 1; END;\n\
                    COMMIT;\n";
    assert_eq!(fixture.dump(&["B", "w"]), expected);
}

#[test]
fn missing_table_is_rejected_before_any_output() {
    let fixture = Fixture::new("CREATE TABLE pet(x INTEGER PRIMARY KEY AUTOINCREMENT); CREATE VIEW old AS SELECT 1;");
    for missing in ["pets", "sqlite_quorlite", "sqlite_stat1"] {
        let written = fixture
            .pin_dump(&["PET", missing], &QueryCancelToken::new())
            .write(&mut |_| panic!("written"));
        let expected = format!("no such table: {missing}; available tables: old, pet");
        assert_eq!(written.unwrap_err().to_string(), expected);
    }
    let none = Fixture::new("")
        .pin_dump(&["a"], &QueryCancelToken::new())
        .write(&mut |_| panic!("written"));
    assert_eq!(
        none.unwrap_err().to_string(),
        "no such table: a; the database has no tables"
    );
}

#[test]
fn sqlite_sequence_is_dumped_after_autoincrement_tables() {
    let fixture =
        Fixture::new("CREATE TABLE users(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO users VALUES(41);");
    let restored = fixture.dump_and_restore();
    restored.execute_batch("INSERT INTO users DEFAULT VALUES").unwrap();
    assert_eq!(restored.last_insert_rowid(), 42);
}

#[test]
fn restoring_one_table_keeps_its_autoincrement_counter() {
    let fixture = Fixture::new(
        "CREATE TABLE users(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO users VALUES(1), (41);
         DELETE FROM users WHERE id = 41;
         CREATE TABLE others(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO others VALUES(99);",
    );
    let restored = Connection::open_in_memory().unwrap();
    let setup = "CREATE TABLE others(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO others VALUES(7);";
    restored.execute_batch(setup).unwrap();
    restored.execute_batch(&fixture.dump(&["USERS"])).unwrap();
    assert_eq!(
        query_rows(&restored, "SELECT seq FROM sqlite_sequence ORDER BY name"),
        [[Value::Integer(7)], [Value::Integer(41)]]
    );
}

#[test]
fn line_breaks_are_escaped() {
    let fixture = Fixture::new("CREATE TABLE t(a)");
    let texts = [
        "a\r\nb",
        "\n",
        "it's\r",
        "\\\n",
        "\\\rn",
        "\\n\n",
        "\\r\n",
        "\\r\\n\r\n",
        "\\n",
    ];
    for text in texts {
        fixture.writer.execute("INSERT INTO t VALUES(?)", [text]).unwrap();
    }
    let dump = fixture.dump(&[]);
    assert!(dump.contains(r"VALUES(replace(replace('a\r\nb','\r',char(13)),'\n',char(10)));"));
    assert!(
        !dump.contains('\r') && dump.lines().count() == texts.len() + 4,
        "{dump}"
    );
    assert_same_rows(&fixture, &fixture.dump_and_restore(), "SELECT * FROM t");
}

#[test]
fn escaped_text_is_restored_in_every_encoding() {
    let fixture = Fixture::new("CREATE TABLE t(a)");
    // Every string of four characters that are escaped or appear in an escape sequence.
    let alphabet = ['\0', '\n', '\r', '\\', '0', 'n', 'b', 'é'];
    fixture.writer.execute_batch("BEGIN").unwrap();
    for number in 0..alphabet.len().pow(4) {
        let text = String::from_iter([0, 3, 6, 9].map(|shift| alphabet[(number >> shift) % 8]));
        fixture.writer.execute("INSERT INTO t VALUES(?)", [text]).unwrap();
    }
    fixture.writer.execute_batch("COMMIT").unwrap();
    let dump = fixture.dump(&[]);
    for encoding in ["UTF-8", "UTF-16le", "UTF-16be"] {
        let restored = Connection::open_in_memory().unwrap();
        restored.pragma_update(None, "encoding", encoding).unwrap();
        restored.execute_batch(&dump).unwrap();
        assert_same_rows(&fixture, &restored, "SELECT * FROM t");
    }
}

#[test]
fn invalid_utf8_is_restored_only_in_a_utf8_database() {
    let fixture = Fixture::new("CREATE TABLE t(a); INSERT INTO t VALUES(CAST(x'61ff6263' AS TEXT))");
    assert_same_rows(&fixture, &fixture.dump_and_restore(), "SELECT hex(a), typeof(a) FROM t");
    let dump = fixture.dump(&[]);
    for encoding in ["UTF-16le", "UTF-16be"] {
        let restored = Connection::open_in_memory().unwrap();
        restored.pragma_update(None, "encoding", encoding).unwrap();
        let error = restored.execute_batch(&dump).unwrap_err().to_string();
        assert!(error.contains("a UTF-16 database cannot store"), "{encoding}: {error}");
        assert!(!restored.is_autocommit(), "{encoding}: the dump was committed");
    }
}

#[test]
fn unusual_schemas_and_values_round_trip() {
    let fixture = Fixture::new(
        "CREATE TABLE \"odd \"\"name\"(\"a \"\"b\", 'c''d', e AS (1) VIRTUAL, f AS (2) STORED);
         INSERT INTO \"odd \"\"name\" VALUES('it''s', x'00ff');
         CREATE TABLE w(k TEXT, n INT, PRIMARY KEY(k DESC, n)) WITHOUT ROWID;
         INSERT INTO w VALUES('b', 1), ('a', 2), ('b', 0);
         CREATE TABLE covered(a, b); CREATE INDEX covering ON covered(a, b);
         INSERT INTO covered VALUES(3, 0), (1, 0), (2, 0);
         CREATE TABLE strict(i INT, r REAL, t TEXT, b BLOB, a ANY) STRICT;
         INSERT INTO strict VALUES(-9223372036854775808, 0.1, 'x' || char(0) || 'y', x'', 1e300);
         INSERT INTO strict VALUES(9223372036854775807, 9e999, CAST(x'ff' AS TEXT), NULL, -9e999);
         INSERT INTO strict VALUES(0, -0.0, '', x'27', 123456789.0);",
    );
    let restored = fixture.dump_and_restore();
    for sql in [
        "SELECT * FROM \"odd \"\"name\"",
        "SELECT * FROM w",
        "SELECT rowid, a FROM covered NOT INDEXED",
        "SELECT i, r, hex(t), typeof(t), b, a, typeof(a) FROM strict",
        "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE tbl_name NOT LIKE 'sqlite_%' ORDER BY type, name",
    ] {
        assert_same_rows(&fixture, &restored, sql);
    }
}

#[test]
fn negative_zero_round_trips() {
    let fixture =
        Fixture::new("CREATE TABLE t(i INTEGER, r REAL, a); INSERT INTO t VALUES(-0.0, -0.0, -0.0), (0, 0, 0.0)");
    // `atan2` distinguishes -0.0 from 0.0.
    let sql = "SELECT typeof(i), atan2(i, -1), atan2(r, -1), atan2(a, -1) FROM t";
    assert_same_rows(&fixture, &fixture.dump_and_restore(), sql);
}

#[test]
fn virtual_tables_round_trip() {
    let fixture = Fixture::new(
        "CREATE VIRTUAL TABLE f5 USING fts5(a, b); INSERT INTO f5 VALUES('the ''cat''', 'sat'), ('on', 'the mat');
         CREATE VIRTUAL TABLE f4 USING fts4(a); INSERT INTO f4 VALUES('some words');
         CREATE VIRTUAL TABLE r USING rtree(id, x0, x1); INSERT INTO r VALUES(1, 2, 3), (4, 5, 6);
         CREATE TABLE posts(id INTEGER PRIMARY KEY, text);
         CREATE TRIGGER index_post AFTER INSERT ON posts BEGIN INSERT INTO f5 VALUES(new.text, ''); END;
         INSERT INTO posts VALUES(1, 'a dog');",
    );
    let restored = fixture.dump_and_restore();
    for sql in [
        "SELECT rowid, * FROM f5('the')",
        "SELECT * FROM f5('dog')",
        "SELECT * FROM f4 WHERE f4 MATCH 'words'",
        "SELECT * FROM r WHERE x0 > 3",
        "SELECT * FROM posts",
        "PRAGMA integrity_check",
    ] {
        assert_same_rows(&fixture, &restored, sql);
    }
    restored.execute_batch("INSERT INTO posts VALUES(2, 'a bird')").unwrap();
    assert_eq!(query_rows(&restored, "SELECT * FROM f5('bird')").len(), 1);
}

#[test]
fn indexes_that_refer_to_hidden_rowids_find_the_same_rows() {
    let fixture = Fixture::new(
        "CREATE TABLE note(id TEXT PRIMARY KEY, body); CREATE TABLE place(ROWID, _rowid_ AS (0), name);
         INSERT INTO note VALUES('a', 'ash'), ('b', 'birch'), ('c', 'cedar'); DELETE FROM note WHERE id='a';
         INSERT INTO place(oid, rowid, name) VALUES(7, 1, 'pond');
         CREATE VIRTUAL TABLE search USING fts5(body, content=note); INSERT INTO search(search) VALUES('rebuild');
         CREATE VIRTUAL TABLE area USING rtree(id, x0, x1); INSERT INTO area VALUES(7, 0, 1);",
    );
    let restored = fixture.dump_and_restore();
    for (sql, expected) in [
        (
            "SELECT id FROM search('birch') JOIN note ON note.rowid=search.rowid",
            "b",
        ),
        ("SELECT name FROM area JOIN place ON place.oid=area.id", "pond"),
    ] {
        assert_eq!(
            query_rows(&restored, sql),
            [[Value::Text(expected.to_owned())]],
            "{sql}"
        );
    }
}

#[test]
fn only_hidden_rowids_with_a_free_name_and_column_are_dumped() {
    let list_columns = |count| Vec::from_iter((0..count).map(|number| format!("c{number}"))).join(",");
    for (definition, is_dumped) in [
        ("(c0)".to_owned(), true),
        ("(c0 INTEGER PRIMARY KEY DESC)".to_owned(), true),
        (format!("({})", list_columns(1999)), true),
        (format!("({})", list_columns(2000)), false),
        ("(c0 INTEGER PRIMARY KEY AUTOINCREMENT)".to_owned(), false),
        ("(c0 PRIMARY KEY) WITHOUT ROWID".to_owned(), false),
        ("(c0, rowid, _rowid_, oid)".to_owned(), false),
    ] {
        let fixture = Fixture::new(&format!(
            "CREATE TABLE t{definition}; INSERT INTO t(c0) VALUES(1), (2); DELETE FROM t WHERE c0 = 1; ANALYZE"
        ));
        assert_eq!(
            fixture.dump(&["t"]).contains(",rowid) VALUES("),
            is_dumped,
            "{definition}"
        );
        assert!(fixture.dump(&[]).contains("INSERT INTO \"sqlite_stat1\" VALUES("));
        assert_same_rows(&fixture, &fixture.dump_and_restore(), "SELECT c0 FROM t");
    }
}

#[test]
fn selected_virtual_table_is_dumped_with_its_shadow_tables() {
    let fixture = Fixture::new(
        "CREATE VIRTUAL TABLE notes USING fts5(a); INSERT INTO notes VALUES('the cat');
         CREATE VIRTUAL TABLE area USING rtree(id, x0, x1); INSERT INTO area VALUES(1, 2, 3);
         CREATE TABLE pet(a); CREATE TABLE pet_owner(a); CREATE TABLE notes2(a);",
    );
    let dump = fixture.dump(&["NOTES", "area", "pet"]);
    assert!(!dump.contains("pet_owner") && !dump.contains("notes2"), "{dump}");
    let path = fixture.dir.path().join("restored.sqlite");
    Connection::open(&path).unwrap().execute_batch(&dump).unwrap();
    let restored = Connection::open(&path).unwrap();
    assert_same_rows(&fixture, &restored, "SELECT rowid, * FROM notes('cat')");
    assert_same_rows(&fixture, &restored, "SELECT * FROM area");
}

#[test]
fn selected_virtual_table_brings_no_other_tables_with_its_prefix() {
    let fixture = Fixture::new(
        "CREATE VIRTUAL TABLE notes USING fts5(a); CREATE TABLE notes_private(a);
         CREATE VIRTUAL TABLE notes_old USING fts5(a);
         CREATE VIRTUAL TABLE terms USING fts5vocab(notes, row); CREATE TABLE terms_private(a)",
    );
    let dump = fixture.dump(&["notes", "terms"]);
    assert!(dump.contains("notes_data"), "{dump}");
    assert!(!dump.contains("private") && !dump.contains("notes_old"), "{dump}");
}

#[test]
fn hidden_rowids_and_header_fields_round_trip() {
    let fixture = Fixture::new(
        "PRAGMA user_version=7; PRAGMA application_id=-8; CREATE TABLE t(a);
         INSERT INTO t(rowid, a) VALUES(-9223372036854775808, 'a'), (-2, 'b'), (-1, 'c'), (0, 'd'), (1, 'e'), (3, 'f'),
           (4, 'g'), (9223372036854775807, 'h')",
    );
    let dump = fixture.dump(&[]);
    assert_eq!(dump.matches("rowid").count(), 4, "{dump}");
    let restored = Connection::open_in_memory().unwrap();
    restored.execute_batch(&dump).unwrap();
    for sql in ["SELECT rowid, a FROM t", "PRAGMA user_version", "PRAGMA application_id"] {
        assert_same_rows(&fixture, &restored, sql);
    }
    assert!(!fixture.dump(&["t"]).contains("user_version"));
}

#[test]
fn shadow_tables_are_found_regardless_of_case_in_a_utf16_database() {
    let fixture = Fixture::with_encoding("UTF-16le", "CREATE VIRTUAL TABLE Notes USING fts5(a)");
    assert_eq!(fixture.dump(&["notes"]), fixture.dump(&[]));
}

#[test]
fn table_is_dumped_if_its_definition_spells_its_name_in_another_case() {
    // ALTER TABLE cannot change only the case of a name, so some people edit the schema instead.
    let fixture = Fixture::new("CREATE TABLE pet(a); INSERT INTO pet VALUES(1)");
    let edit = "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE TABLE Pet(a)' WHERE name='pet'";
    fixture.writer.set_db_config(SQLITE_DBCONFIG_DEFENSIVE, false).unwrap();
    fixture.writer.execute_batch(edit).unwrap();
    assert_same_rows(&fixture, &fixture.dump_and_restore(), "SELECT * FROM pet");
}

#[test]
fn large_values_are_written_in_chunks() {
    let fixture = Fixture::new("CREATE TABLE t(a, b); INSERT INTO t VALUES(zeroblob(3000000), hex(zeroblob(1000000)))");
    let mut longest = 0;
    let mut count = 0;
    let dump = fixture.pin_dump(&[], &QueryCancelToken::new());
    dump.write(&mut |chunk| {
        longest = longest.max(chunk.len());
        count += 1;
        ControlFlow::Continue(())
    })
    .unwrap();
    assert!(
        longest <= 2 * crate::transfer::dump::CHUNK_BYTES && count > 80,
        "{count} chunks, the largest of {longest} bytes"
    );
    let restored = fixture.dump_and_restore();
    assert_same_rows(&fixture, &restored, "SELECT length(a), typeof(a), b FROM t");
}

#[test]
fn sink_can_abort_the_dump() {
    let fixture = Fixture::new("CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob(1000000))");
    let mut calls = 0;
    let dump = fixture.pin_dump(&[], &QueryCancelToken::new());
    let result = dump.write(&mut |_| {
        calls += 1;
        ControlFlow::Break(())
    });
    assert!(
        matches!(result, Err(Error::Interrupted)) && calls == 1,
        "{result:?} after {calls}"
    );
}

#[test]
fn canceled_dump_has_no_commit() {
    let fixture = Fixture::new("CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob(1000000))");
    let cancel = QueryCancelToken::new();
    let mut text = Vec::new();
    let result = fixture.pin_dump(&[], &cancel).write(&mut |chunk| {
        text.extend_from_slice(chunk);
        cancel.cancel();
        ControlFlow::Continue(())
    });
    assert!(matches!(result, Err(Error::Interrupted)), "{result:?}");
    assert!(!text.ends_with(b"COMMIT;\n"));
}

#[test]
fn loading_a_dump_reproduces_the_content() {
    let setup = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a REFERENCES u, b AS (a || '!'));
                 CREATE TABLE u(k TEXT PRIMARY KEY) WITHOUT ROWID; CREATE INDEX t_a ON t(a);
                 INSERT INTO u VALUES('x;y'), ('it''s'); INSERT INTO t(id, a) VALUES(5, 'x;y'), (9, 'it''s'); DELETE FROM t WHERE id=9;
                 CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('some words');
                 CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO f VALUES(new.a); DELETE FROM u; END;
                 CREATE VIEW v AS SELECT ';';";
    let fixture = Fixture::new(setup);
    let generations = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(generations.path()).unwrap();
    let mut writer = DatabaseWriter::open(&generations.current().database(), &DatabaseOptions::default()).unwrap();
    let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
    let text = fixture.dump(&[]);
    let result = transaction
        .run_script(&mut text.as_bytes(), 0, 0, Default::default())
        .unwrap();
    assert!(matches!(result, ScriptOutcome::Done(_)));
    transaction.commit_and_publish().unwrap().unwrap();
    assert_eq!(hash_content(&generations), hash_content(&fixture.generations));
}

fn hash_content(generations: &GenerationStore) -> u64 {
    let limits = SnapshotLimits {
        age_max: Duration::from_secs(60),
        cancel: QueryCancelToken::new(),
    };
    let content = ContentSnapshot::pin(
        generations.current(),
        &DatabaseOptions::default(),
        Arc::new(Instant::now),
        limits,
    );
    content.unwrap().hash(&Arc::default()).unwrap().hash
}

fn arbitrary_value() -> impl Strategy<Value = Value> {
    prop_oneof![
        Just(Value::Null),
        any::<i64>().prop_map(Value::Integer),
        any::<f64>()
            .prop_filter("a NaN is NULL", |real| !real.is_nan())
            .prop_map(Value::Real),
        any::<String>().prop_map(Value::Text),
        prop::collection::vec(any::<u8>(), 0..40).prop_map(Value::Blob),
    ]
}

/// A generated table: its declared column types, whether it has rowids, and its rows.
#[derive(Clone, Debug)]
struct GeneratedTable {
    types: Vec<&'static str>,
    without_rowid: bool,
    rows: Vec<Vec<Value>>,
}

fn arbitrary_table() -> impl Strategy<Value = GeneratedTable> {
    let types = prop::sample::select(vec!["", "INT", "TEXT", "REAL", "NUMERIC", "BLOB"]);
    (prop::collection::vec(types, 1..5), any::<bool>()).prop_flat_map(|(types, without_rowid)| {
        let row = prop::collection::vec(arbitrary_value(), types.len());
        prop::collection::vec(row, 0..12).prop_map(move |rows| GeneratedTable {
            types: types.clone(),
            without_rowid,
            rows,
        })
    })
}

fn create_table(connection: &Connection, number: usize, case: &GeneratedTable) -> String {
    let name = format!("\"t {number}'s \"\"table\"");
    let columns: String = case
        .types
        .iter()
        .enumerate()
        .map(|(at, kind)| format!(", \"c'{at}\" {kind}"))
        .collect();
    let (key, end) = if case.without_rowid {
        ("k INTEGER PRIMARY KEY", "WITHOUT ROWID")
    } else {
        ("k", "")
    };
    connection
        .execute_batch(&format!("CREATE TABLE {name}({key}{columns}) {end}"))
        .unwrap();
    let placeholders = ",?".repeat(case.types.len());
    for (key, row) in case.rows.iter().enumerate() {
        let key = Value::Integer(key as i64);
        let values = [&key].into_iter().chain(row);
        connection
            .execute(
                &format!("INSERT INTO {name} VALUES(?{placeholders})"),
                rusqlite::params_from_iter(values),
            )
            .unwrap();
    }
    name
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: test_size::choose(12, 48),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn arbitrary_tables_round_trip(cases in prop::collection::vec(arbitrary_table(), 1..4)) {
        let fixture = Fixture::new("");
        let names: Vec<String> =
            cases.iter().enumerate().map(|(number, case)| create_table(&fixture.writer, number, case)).collect();
        let restored = fixture.dump_and_restore();
        for name in names {
            let sql = format!("SELECT * FROM {name} ORDER BY k");
            prop_assert_eq!(query_rows(&fixture.writer, &sql), query_rows(&restored, &sql));
        }
    }
}

#[test]
fn vector_table_is_restored_after_one_of_its_chunks_was_deleted() {
    let extensions = Extensions::new(BuiltIn::ALL.iter().copied().map(LocalExtension::BuiltIn).collect());
    let fill: FillRandom = Arc::new(|_| {});
    let mut fixture = Fixture::new("");
    extensions.install_for_writes(&mut fixture.writer, &fill).unwrap();
    let sql = "CREATE VIRTUAL TABLE v USING vec0(shard integer partition key, e float[1], tag text, chunk_size=8);
        INSERT INTO v(shard, e, tag) VALUES(1, '[1]', 'a'), (2, '[2]', 'b'), (3, '[3]', 'c');
        DELETE FROM v WHERE shard = 1";
    fixture.writer.execute_batch(sql).unwrap();
    let mut restored = fixture.dump_and_restore();
    extensions.install_for_writes(&mut restored, &fill).unwrap();
    assert_same_rows(&fixture, &restored, "SELECT * FROM v WHERE e MATCH '[0]' AND k = 3");
}

#[test]
fn broken_view_is_dumped_and_does_not_multiply_the_time() {
    let names = Vec::from_iter((0..600).map(|number| format!("t{number}")));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let tables = Vec::from_iter(names.iter().map(|name| format!("CREATE TABLE {name}(a);")));
    let fixture = Fixture::new(&format!(
        "BEGIN; {} CREATE VIRTUAL TABLE f USING fts5(a); COMMIT",
        tables.concat()
    ));
    let measure = |tables: &[&str]| {
        let durations = (0..3).map(|_| {
            let started = Instant::now();
            fixture.dump(tables);
            started.elapsed()
        });
        durations.min().unwrap()
    };
    let before = [measure(&[]), measure(&names)];
    let view = "CREATE VIEW report AS SELECT * FROM dropped";
    fixture.writer.execute_batch(view).unwrap();
    assert!(fixture.dump(&[]).contains(view));
    for (before, after) in before.into_iter().zip([measure(&[]), measure(&names)]) {
        assert!(after < 10 * before, "{before:?} without the view, {after:?} with it");
    }
}
