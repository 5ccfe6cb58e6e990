//! Tests the handling of databases created by other applications. Such a database can be intact even though it needs
//! unavailable collations or tokenizers, or contains rows that violate its current schema.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rusqlite::Connection;
use rusqlite::config::DbConfig;

use crate::connection::open::DatabaseOptions;
use crate::ffi::connection;
use crate::integrity::content_hash::ContentSnapshot;
use crate::integrity::content_hash::range::IntegrityStatus;
use crate::integrity::pages::{CheckDepth, check_integrity};
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::SnapshotLimits;
use crate::storage::generations::{Generation, GenerationStore};
use crate::system_tables::ReplicaState;
use crate::transfer::dump::Dump;
use crate::transfer::load::{create_system_tables, validate};
use crate::transfer::receiver::{DatabaseReceiver, StreamDigest, StreamSummary};
use crate::transfer::stream::{DatabaseStream, JournalMode};

/// Number of rows that violate NOT NULL. This exceeds SQLite's default limit on reported problems.
const NULL_ROW_COUNT: usize = 150;

/// Creates a database like those from Android, Anki or Thunderbird, with custom collations and tokenizers, and a column
/// that became NOT NULL after rows were inserted.
fn create_foreign_database(connection: &Connection) {
    connection::use_placeholder_collations(connection);
    let schema = format!(
        "CREATE TABLE people(id INTEGER PRIMARY KEY, name TEXT COLLATE localized);
         CREATE INDEX by_name ON people(name);
         INSERT INTO people(name) VALUES('Zoë'), ('Ana'), ('Émile');
         CREATE TABLE words(word TEXT COLLATE nocase PRIMARY KEY, n) WITHOUT ROWID;
         INSERT INTO words VALUES('B', 1), ('a', 2);
         CREATE VIRTUAL TABLE mails USING fts4(body, tokenize=simple);
         INSERT INTO mails VALUES('some words');
         CREATE TABLE late(id INTEGER PRIMARY KEY, a);
         WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT {NULL_ROW_COUNT}) INSERT INTO late(a) SELECT NULL FROM n;
         CREATE TABLE plain(a UNIQUE)"
    );
    connection.execute_batch(&schema).unwrap();
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
        .unwrap();
    let change = "UPDATE sqlite_schema SET sql=replace(sql, 'tokenize=simple', 'tokenize=icu') WHERE name='mails';
                  UPDATE sqlite_schema SET sql=replace(sql, 'nocase', 'unicase') WHERE name='words';
                  UPDATE sqlite_schema SET sql=replace(sql, 'a)', 'a NOT NULL)') WHERE name='late'";
    connection.execute_batch(change).unwrap();
}

fn snapshot_limits() -> SnapshotLimits {
    SnapshotLimits {
        age_max: Duration::from_secs(60),
        cancel: QueryCancelToken::new(),
    }
}

/// Returns a temporary data directory and its generation store, after loading the database from
/// [`create_foreign_database`] into it.
fn load_foreign_database() -> (tempfile::TempDir, GenerationStore) {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    let pending = generations.begin_generation().unwrap();
    create_foreign_database(&Connection::open(pending.database()).unwrap());
    validate(&pending.database(), &DatabaseOptions::default(), || true).unwrap();
    create_system_tables(
        &pending.database(),
        &ReplicaState::default(),
        None,
        &DatabaseOptions::default(),
    )
    .unwrap();
    generations.switch(pending).unwrap();
    (dir, generations)
}

fn verify_generation(generation: &Generation) -> (u64, IntegrityStatus) {
    let clock = Arc::new(Instant::now);
    let content = ContentSnapshot::pin(generation, &DatabaseOptions::default(), clock, snapshot_limits()).unwrap();
    let range = content.hash_range(None, u64::MAX, &Arc::default()).unwrap();
    (range.hash, content.check_range(&range, &Arc::default()).unwrap())
}

#[test]
fn foreign_database_can_be_loaded_hashed_and_dumped() {
    let (_dir, generations) = load_foreign_database();
    let generation = generations.current();
    let found = verify_generation(generation);
    assert!(
        matches!(&found.1, IntegrityStatus::Unknown(reason) if reason.contains("icu")),
        "{found:?}"
    );
    assert_eq!(found, verify_generation(generation));

    let mut text = Vec::new();
    let clock = Arc::new(Instant::now);
    let dump = Dump::pin(generation, &DatabaseOptions::default(), clock, snapshot_limits(), &[]).unwrap();
    let written = dump.write(&mut |chunk| {
        text.extend_from_slice(chunk);
        ControlFlow::Continue(())
    });
    written.unwrap();
    let text = String::from_utf8(text).unwrap();
    for line in ["INSERT INTO \"words\" VALUES('a',2)", "VALUES(2,'Ana')", "tokenize=icu"] {
        assert!(text.contains(line), "{line}: {text}");
    }
    let offline = crate::check::inspect_database(&generation.database(), || ()).unwrap();
    assert_eq!(offline.problems, []);
}

#[test]
fn foreign_database_can_be_transferred() {
    let (_dir, mut generations) = load_foreign_database();
    for journal in [JournalMode::Wal, JournalMode::Rollback] {
        let clock = Arc::new(Instant::now);
        let mut stream = DatabaseStream::pin(
            generations.current(),
            &DatabaseOptions::default(),
            clock,
            snapshot_limits(),
            journal,
        )
        .unwrap();
        let mut bytes = vec![0; stream.bytes() as usize];
        assert_eq!(stream.read_chunk(&mut bytes).unwrap(), bytes.len());
        let pending = generations.begin_generation().unwrap();
        let mut incoming = DatabaseReceiver::open(pending, 1, stream.bytes(), &mut |_, _| true).unwrap();
        incoming.write(&bytes).unwrap();
        let sent = StreamSummary {
            digest: StreamDigest {
                bytes: stream.bytes(),
                hash: xxhash_rust::xxh3::xxh3_64(&bytes),
            },
            position: stream.position(),
        };
        incoming
            .finish(sent, &DatabaseOptions::default(), &mut |_, _| true)
            .unwrap();
    }
    let clock = Arc::new(Instant::now);
    let generation = generations.current().clone();
    let backup = DatabaseStream::pin_stripped(
        &generation,
        &DatabaseOptions::default(),
        clock,
        snapshot_limits(),
        JournalMode::Rollback,
    );
    assert!(backup.unwrap().page_count() > 0);
}

#[test]
fn not_null_violations_do_not_hide_corruption() {
    let connection = Connection::open_in_memory().unwrap();
    connection
        .execute_batch("CREATE TABLE z(a); CREATE INDEX za ON z(a); INSERT INTO z VALUES(1), (2)")
        .unwrap();
    connection
        .execute_batch(&format!(
            "CREATE TABLE late(id INTEGER PRIMARY KEY, a);
             WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT {NULL_ROW_COUNT}) INSERT INTO late(a) SELECT NULL FROM n"
        ))
        .unwrap();
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
        .unwrap();
    let change = "UPDATE sqlite_schema SET sql=replace(sql, 'a)', 'a NOT NULL)') WHERE name='late'; PRAGMA writable_schema=RESET";
    connection.execute_batch(change).unwrap();
    let intact = check_integrity(&connection, CheckDepth::Indexes, 1).unwrap();
    assert_eq!((intact.corruption, intact.skip_reason), (Vec::new(), None));

    // Change the index definition so that it no longer matches its entries.
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
        .unwrap();
    let change =
        "UPDATE sqlite_schema SET sql='CREATE INDEX za ON z(a+1)' WHERE name='za'; PRAGMA writable_schema=RESET";
    connection.execute_batch(change).unwrap();
    let found = check_integrity(&connection, CheckDepth::Indexes, 1).unwrap();
    assert_eq!(found.corruption.len(), 1);
    assert!(found.corruption[0].contains("missing from index za"), "{found:?}");
}

#[test]
fn unknown_collation_does_not_hide_corruption_in_other_indexes() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file.sqlite");
    let connection = Connection::open(&path).unwrap();
    // The indexes are built with NOCASE, which is then renamed to an unknown collation.
    let rows = "WITH RECURSIVE n(i) AS (SELECT 100 UNION ALL SELECT i+1 FROM n LIMIT 300) \
                SELECT i, iif(i%2, 'x', 'X') || i FROM n";
    let setup = format!(
        "CREATE TABLE z(a, b TEXT); INSERT INTO z {rows}; CREATE INDEX zb ON z(b COLLATE nocase); CREATE INDEX za ON z(a);
         CREATE TABLE w(b TEXT COLLATE nocase PRIMARY KEY, a) WITHOUT ROWID; INSERT INTO w(a, b) {rows}"
    );
    connection.execute_batch(&setup).unwrap();
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
        .unwrap();
    connection
        .execute_batch("UPDATE sqlite_schema SET sql=replace(sql, 'nocase', 'localized')")
        .unwrap();
    drop(connection);
    let find_corruption = || {
        let connection = Connection::open(&path).unwrap();
        connection::use_placeholder_collations(&connection);
        check_integrity(&connection, CheckDepth::Indexes, 1).unwrap().corruption
    };
    assert_eq!(find_corruption(), [""; 0]);
    let connection = Connection::open(&path).unwrap();
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
        .unwrap();
    let change =
        "UPDATE sqlite_schema SET sql='CREATE INDEX za ON z(a+1)' WHERE name='za'; PRAGMA writable_schema=RESET";
    connection.execute_batch(change).unwrap();
    drop(connection);
    assert!(
        find_corruption()[0].contains("missing from index za"),
        "{:?}",
        find_corruption()
    );
}

#[test]
fn unknown_function_does_not_make_an_unknown_collation_look_like_corruption() {
    let page = "CREATE TABLE page(title); CREATE INDEX by_slug ON page(lower(title));";
    let contact = "CREATE TABLE contact(name COLLATE nocase); CREATE INDEX by_name ON contact(name);
                   INSERT INTO contact VALUES('a'), ('B'), ('c'), ('D');";
    for tables in [[page, contact], [contact, page]] {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("app.sqlite");
        let connection = Connection::open(&path).unwrap();
        connection.execute_batch(&tables.concat()).unwrap();
        connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
            .unwrap();
        let change = "UPDATE sqlite_schema SET sql=replace(replace(sql, 'nocase', 'anycase'), 'lower', 'slug')";
        connection.execute_batch(change).unwrap();
        drop(connection);
        validate(&path, &DatabaseOptions::default(), || true).unwrap();
    }
}
