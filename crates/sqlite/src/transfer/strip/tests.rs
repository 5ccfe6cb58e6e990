//! Tests database streams that omit Quorlite's internal tables, by opening the streamed files with plain SQLite.

use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rusqlite::Connection;

use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::SnapshotLimits;
use crate::storage::generations::GenerationStore;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::transfer::stream::{DatabaseStream, JournalMode};

struct Fixture {
    dir: tempfile::TempDir,
    generations: GenerationStore,
    writer: Connection,
}

/// SQL that creates a rowid table, a WITHOUT ROWID table, a virtual table, planner statistics and free pages.
const SETUP_SQL: &str = "
    CREATE TABLE t(id INTEGER PRIMARY KEY, a, b TEXT); CREATE INDEX t_a ON t(a, b);
    CREATE TABLE w(k TEXT PRIMARY KEY, v) WITHOUT ROWID; CREATE VIRTUAL TABLE f USING fts5(x);
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 3000)
      INSERT INTO t SELECT i, i % 17, hex(zeroblob(100)) FROM n;
    INSERT INTO w SELECT 'k' || id, a FROM t; INSERT INTO f SELECT 'word' || a FROM t;
    CREATE TABLE gone AS SELECT * FROM t; DROP TABLE gone;
    ANALYZE";

impl Fixture {
    /// Creates a populated database. `pragmas` is run first, while the database is still empty.
    fn new(pragmas: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let writer = Connection::open(generations.current().database()).unwrap();
        writer
            .execute_batch(&format!("{pragmas}; PRAGMA journal_mode=WAL"))
            .unwrap();
        system_tables::create(&writer, &ReplicaState::default()).unwrap();
        writer.execute_batch(SETUP_SQL).unwrap();
        let fixture = Self {
            dir,
            generations,
            writer,
        };
        fixture.store_replies("a secret reply", 200);
        fixture
    }

    fn execute_sql(&self, sql: &str) {
        self.writer.execute_batch(sql).unwrap();
    }

    /// Fills the internal table of stored replies.
    fn store_replies(&self, reply: &str, count: usize) {
        self.execute_sql(&format!(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT {count})
             INSERT INTO sqlite_quorlite_replies SELECT i, i, '{reply}' || hex(zeroblob(i * 10)) FROM n"
        ));
    }

    fn create_many_tables(&self) {
        let many: String = (0..300)
            .map(|number| format!("CREATE TABLE many{number}(a, b, c);"))
            .collect();
        self.execute_sql(&many);
    }

    fn pin_stripped_stream(&self, journal: JournalMode) -> DatabaseStream {
        let limits = SnapshotLimits {
            age_max: Duration::from_secs(60),
            cancel: QueryCancelToken::new(),
        };
        let clock = Arc::new(Instant::now);
        DatabaseStream::pin_stripped(
            self.generations.current(),
            &DatabaseOptions::default(),
            clock,
            limits,
            journal,
        )
        .unwrap()
    }

    /// Lists the directory that contains the generations.
    fn list_db_dir(&self) -> Vec<String> {
        let mut names: Vec<String> = fs::read_dir(self.generations.current().db_dir())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    /// Runs an integrity check on `copy`, and compares its content with the writer's database.
    fn assert_intact(&self, copy: &Connection) {
        assert_eq!(query_text(copy, "PRAGMA integrity_check"), "ok");
        assert_eq!(
            query_text(copy, "SELECT count(*) FROM sqlite_schema WHERE name LIKE '%quorlite%'"),
            "0"
        );
        let schema = "SELECT group_concat(sql, ';') FROM (SELECT sql FROM sqlite_schema \
                      WHERE tbl_name NOT LIKE 'sqlite_quorlite%' ORDER BY name)";
        for sql in [
            schema,
            "SELECT count(*) || sum(id) || sum(a) || sum(length(b)) FROM t",
            "SELECT count(*) || sum(v) || max(k) FROM w",
            "SELECT count(*) FROM f('word3')",
            "SELECT group_concat(tbl || idx || stat) FROM sqlite_stat1",
        ] {
            assert_eq!(query_text(copy, sql), query_text(&self.writer, sql), "{sql}");
        }
    }
}

fn query_text(connection: &Connection, sql: &str) -> String {
    connection
        .query_row(sql, [], |row| row.get::<_, rusqlite::types::Value>(0))
        .map(|value| match value {
            rusqlite::types::Value::Text(text) => text,
            other => format!("{other:?}")
                .trim_matches(|c: char| !c.is_ascii_digit())
                .to_owned(),
        })
        .unwrap()
}

fn read_all(database: &mut DatabaseStream) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut buffer = [0; 10_000];
    loop {
        match database.read_chunk(&mut buffer).unwrap() {
            0 => return bytes,
            filled => bytes.extend_from_slice(&buffer[..filled]),
        }
    }
}

fn open_copy(bytes: &[u8]) -> (tempfile::TempDir, Connection) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("copy.sqlite");
    fs::write(&path, bytes).unwrap();
    let copy = Connection::open(path).unwrap();
    (dir, copy)
}

fn contains_bytes(bytes: &[u8], needle: &[u8]) -> bool {
    bytes.windows(needle.len()).any(|window| window == needle)
}

#[test]
fn stripped_stream_omits_only_internal_tables() {
    for pragmas in [
        "",
        "PRAGMA page_size=512",
        "PRAGMA page_size=65536",
        "PRAGMA auto_vacuum=FULL",
        "PRAGMA encoding='UTF-16'",
    ] {
        let fixture = Fixture::new(pragmas);
        for (journal, version) in [(JournalMode::Wal, 2), (JournalMode::Rollback, 1)] {
            let bytes = read_all(&mut fixture.pin_stripped_stream(journal));
            assert_eq!(bytes[18..20], [version, version], "{pragmas}");
            let (_dir, copy) = open_copy(&bytes);
            fixture.assert_intact(&copy);
        }
    }
}

#[test]
fn strips_database_with_large_schema_and_empty_freelist() {
    for pragmas in ["PRAGMA page_size=512", "", "PRAGMA auto_vacuum=INCREMENTAL"] {
        let fixture = Fixture::new(pragmas);
        fixture.create_many_tables();
        fixture.execute_sql("VACUUM");
        let (_dir, copy) = open_copy(&read_all(&mut fixture.pin_stripped_stream(JournalMode::Wal)));
        fixture.assert_intact(&copy);
        copy.execute_batch("INSERT INTO many299 VALUES(1, 2, 3); DROP TABLE many7; CREATE TABLE more(a)")
            .unwrap();
        assert_eq!(query_text(&copy, "PRAGMA integrity_check"), "ok");
    }
}

#[test]
fn stream_does_not_leak_internal_rows() {
    let fixture = Fixture::new("");
    let plain = fs::read(fixture.generations.current().database()).unwrap();
    let wal = fs::read(format!("{}-wal", fixture.generations.current().database().display())).unwrap();
    assert!(
        contains_bytes(&plain, b"secret") || contains_bytes(&wal, b"secret"),
        "the source database should contain the reply"
    );
    assert!(!contains_bytes(
        &read_all(&mut fixture.pin_stripped_stream(JournalMode::Wal)),
        b"secret"
    ));
}

#[test]
fn strips_database_that_has_a_table_named_dbstat() {
    let fixture = Fixture::new("");
    fixture.execute_sql("CREATE TABLE dbstat(x); INSERT INTO dbstat VALUES('kept')");
    let (_dir, copy) = open_copy(&read_all(&mut fixture.pin_stripped_stream(JournalMode::Wal)));
    assert_eq!(query_text(&copy, "PRAGMA integrity_check"), "ok");
    assert_eq!(query_text(&copy, "SELECT x FROM dbstat"), "kept");
}

#[test]
fn stripped_stream_ignores_later_writes() {
    let fixture = Fixture::new("");
    let mut database = fixture.pin_stripped_stream(JournalMode::Wal);
    let before = query_text(&fixture.writer, "SELECT sum(a) FROM t");
    fixture.execute_sql("UPDATE t SET a=a+1; DELETE FROM sqlite_quorlite_replies; DROP TABLE w; CREATE TABLE other(x)");
    let (_dir, copy) = open_copy(&read_all(&mut database));
    assert_eq!(query_text(&copy, "PRAGMA integrity_check"), "ok");
    assert_eq!(query_text(&copy, "SELECT sum(a) FROM t"), before);
    assert_eq!(query_text(&copy, "SELECT count(*) FROM w"), "3000");
}

#[test]
fn stripping_leaves_no_files_behind() {
    let fixture = Fixture::new("");
    let before = fixture.list_db_dir();
    let database = fixture.pin_stripped_stream(JournalMode::Wal);
    assert_eq!(fixture.list_db_dir(), before);
    drop(database);
    assert_eq!(fixture.list_db_dir(), before);
}

#[test]
fn startup_removes_leftover_scratch_files() {
    let fixture = Fixture::new("");
    let leftover = fixture.generations.current().db_dir().join("scratch-3");
    fs::create_dir(&leftover).unwrap();
    fs::write(leftover.join("stripped.sqlite"), "half").unwrap();
    drop(fixture.writer);
    GenerationStore::open(fixture.dir.path()).unwrap();
    assert!(!leftover.exists());
}

#[test]
fn vacuumed_stream_is_intact_and_has_no_free_pages() {
    let fixture = Fixture::new("");
    let mut database = fixture.pin_stripped_stream(JournalMode::Rollback);
    let before = database.bytes();
    database
        .vacuum(
            fixture.generations.current().db_dir(),
            &DatabaseOptions::default(),
            QueryCancelToken::new(),
        )
        .unwrap();
    assert!(!database.is_pinned());
    let bytes = read_all(&mut database);
    assert!(bytes.len() as u64 == database.bytes() && database.bytes() < before);
    assert_eq!(bytes[18..20], [1, 1]);
    let (_dir, copy) = open_copy(&bytes);
    fixture.assert_intact(&copy);
    assert_eq!(query_text(&copy, "PRAGMA freelist_count"), "0");
    assert_eq!(fixture.list_db_dir(), ["1", "current"]);
}

#[test]
fn canceled_vacuum_fails_with_interrupted() {
    let fixture = Fixture::new("");
    let mut database = fixture.pin_stripped_stream(JournalMode::Rollback);
    let cancel = QueryCancelToken::new();
    cancel.cancel();
    let result = database.vacuum(
        fixture.generations.current().db_dir(),
        &DatabaseOptions::default(),
        cancel,
    );
    assert!(matches!(result, Err(Error::Interrupted)), "{result:?}");
}
