//! Tests which files are accepted or rejected by a load, and that a loaded database accepts writes.

use std::fs;
use std::path::PathBuf;

use protocol::Position;
use protocol::request::{RequestKind, Statement, WriteRequest};
use rusqlite::Connection;
use rusqlite::config::DbConfig;

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::storage::disk;
use crate::storage::generations::{GenerationStore, PendingGeneration};
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::transfer::load::{DatabaseUpload, adopt, create_system_tables, is_database, link_or_copy, validate};
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::maintenance;
use crate::write::statement::unit::SavepointPolicy;
use crate::write::system_rows::{StoredKey, StoredLoad, StoredReply};
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

struct Fixture {
    dir: tempfile::TempDir,
    generations: GenerationStore,
    options: DatabaseOptions,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        Self {
            dir,
            generations,
            options: DatabaseOptions::default(),
        }
    }

    /// Returns the bytes of a database created by plain SQLite.
    fn make_file(&self, setup: &str) -> Vec<u8> {
        self.make_file_with_connection(|connection| connection.execute_batch(setup).unwrap())
    }

    fn make_file_with_connection(&self, make: impl FnOnce(&Connection)) -> Vec<u8> {
        let path = self.dir.path().join("brought.sqlite");
        let _ = fs::remove_file(&path);
        let connection = Connection::open(&path).unwrap();
        make(&connection);
        drop(connection);
        fs::read(path).unwrap()
    }

    fn upload_file(&mut self, bytes: &[u8]) -> Result<PendingGeneration, Error> {
        let pending = self.generations.begin_generation().unwrap();
        let mut upload = DatabaseUpload::new(pending.database()).unwrap();
        for chunk in bytes.chunks(1000) {
            upload.write(chunk).unwrap();
        }
        assert_eq!(upload.bytes(), bytes.len() as u64);
        upload.finish(&self.options, || true).map(|_| pending)
    }

    /// Loads a file as if the load were the log entry at index 9, and makes the file the current database.
    fn load_and_switch(&mut self, bytes: &[u8]) -> Result<PathBuf, Error> {
        let pending = self.upload_file(bytes)?;
        create_system_tables(&pending.database(), &state_at_index_9(), None, &self.options)?;
        Ok(self.generations.switch(pending).unwrap().database())
    }

    fn expect_rejection(&mut self, bytes: &[u8]) -> String {
        match self.load_and_switch(bytes) {
            Err(Error::InvalidDatabase(reason)) => reason,
            other => panic!("{other:?}"),
        }
    }
}

fn state_at_index_9() -> ReplicaState {
    ReplicaState {
        applied: Some(Position { term: 3, index: 9 }),
        membership_at: Some(Position { term: 1, index: 1 }),
        membership: "members".into(),
        effect: 7,
        ..ReplicaState::default()
    }
}

/// Applies `sql` as if it were the log entry at index 10, and commits it.
fn apply_write(writer: &mut DatabaseWriter, sql: &str) {
    let write = WriteRequest {
        statements: vec![Statement::new(sql)],
        atomic: true,
        kind: RequestKind::Execute as i32,
        ..WriteRequest::default()
    };
    let mut transaction = WriteTransaction::begin(writer).unwrap();
    let AttemptOutcome::Done(ran) = transaction
        .run(&write, SavepointPolicy::AsNeeded, RetryState::default())
        .unwrap()
    else {
        panic!("not done");
    };
    assert!(!format!("{:?}", ran.reply).contains("Error"), "{:?}", ran.reply);
    transaction.state_mut().applied = Some(Position { term: 3, index: 10 });
    transaction.commit_and_publish().unwrap().unwrap();
}

fn query_text(connection: &Connection, sql: &str) -> String {
    connection.query_row(sql, [], |row| row.get(0)).unwrap()
}

const SETUP_SQL: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT); INSERT INTO t VALUES(1, 'Zoë'), (2, 'b');
                     CREATE INDEX t_a ON t(a); CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('some words')";

#[test]
fn database_is_detected_by_its_magic_prefix() {
    assert!(is_database(b"SQLite format 3\0"));
    assert!(is_database(b"SQLite format "));
    assert!(!is_database(b"SQLite format"));
    assert!(!is_database(b"CREATE TABLE t(a)"));
    assert!(!is_database(b""));
}

#[test]
fn loaded_file_has_the_log_position_of_the_load_and_accepts_writes() {
    for pragmas in [
        "",
        "PRAGMA journal_mode=WAL",
        "PRAGMA page_size=512",
        "PRAGMA page_size=65536",
        "PRAGMA encoding='UTF-16be'",
        "PRAGMA auto_vacuum=FULL",
    ] {
        let mut fixture = Fixture::new();
        let file = fixture.make_file(&format!("{pragmas}; {SETUP_SQL}"));
        let path = fixture.load_and_switch(&file).unwrap();
        assert_eq!(fs::read(&path).unwrap()[18..20], [2, 2]);
        let mut writer = DatabaseWriter::open(&path, &fixture.options).unwrap();
        assert_eq!(*writer.committed(), state_at_index_9(), "{pragmas}");
        apply_write(&mut writer, "INSERT INTO t(a) VALUES('new'), (upper('x'))");
        apply_write(&mut writer, "INSERT INTO f SELECT a || ' words' FROM t");
        drop(writer);
        let reader = open::open_reader(&path, &fixture.options).unwrap();
        assert_eq!(
            query_text(&reader, "SELECT group_concat(a) FROM (SELECT a FROM t ORDER BY id)"),
            "Zoë,b,new,X"
        );
        assert_eq!(query_text(&reader, "SELECT count(*) || '' FROM f('words')"), "5");
        assert_eq!(query_text(&reader, "PRAGMA integrity_check"), "ok", "{pragmas}");
    }
}

#[test]
fn internal_tables_from_another_cluster_are_replaced() {
    let mut fixture = Fixture::new();
    let file = fixture.make_file_with_connection(|connection| {
        let other = ReplicaState {
            applied: Some(Position {
                term: 99,
                index: 99_999,
            }),
            membership: "members of another cluster".into(),
            ..ReplicaState::default()
        };
        system_tables::create(connection, &other).unwrap();
        connection
            .execute_batch(&format!(
                "INSERT INTO sqlite_quorlite_replies VALUES(5, 1, x'00'); {SETUP_SQL}"
            ))
            .unwrap();
    });
    let path = fixture.load_and_switch(&file).unwrap();
    let writer = DatabaseWriter::open(&path, &fixture.options).unwrap();
    assert_eq!(*writer.committed(), state_at_index_9());
    assert_eq!(writer.system_tables().find_reply(5).unwrap(), None);
    let reader = open::open_reader(&path, &fixture.options).unwrap();
    assert_eq!(query_text(&reader, "PRAGMA integrity_check"), "ok");
}

#[test]
fn objects_attached_to_internal_tables_are_removed() {
    let mut fixture = Fixture::new();
    let file = fixture.make_file_with_connection(|connection| {
        connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
            .unwrap();
        let plant = "CREATE TABLE x(a, b UNIQUE); CREATE INDEX i ON x(a); INSERT INTO x VALUES(1, 2);
                     CREATE VIEW v AS SELECT 1;
                     UPDATE sqlite_schema SET tbl_name='sqlite_quorlite', sql=replace(sql, ' x', ' sqlite_quorlite'),
                       name=iif(name='x', 'sqlite_quorlite', replace(name, '_x_', '_sqlite_quorlite_'))
                       WHERE tbl_name='x';
                     UPDATE sqlite_schema SET name='sqlite_quorlite_v', tbl_name='sqlite_quorlite_v',
                       sql='CREATE VIEW sqlite_quorlite_v AS SELECT 1' WHERE name='v'";
        connection.execute_batch(plant).unwrap();
        connection.execute_batch(SETUP_SQL).unwrap();
    });
    let path = fixture.load_and_switch(&file).unwrap();
    let reader = open::open_reader(&path, &fixture.options).unwrap();
    assert_eq!(query_text(&reader, "PRAGMA integrity_check"), "ok");
    let names = "SELECT group_concat(name) FROM (SELECT name FROM sqlite_schema WHERE type IN ('trigger', 'view') \
                 OR name='i' OR name LIKE 'sqlite_parameters%')";
    let found: Option<String> = reader.query_row(names, [], |row| row.get(0)).unwrap();
    assert_eq!(found, None);
    assert_eq!(system_tables::read_state(&reader).unwrap(), state_at_index_9());
}

#[test]
fn corruption_is_detected_before_anything_is_replaced() {
    let mut fixture = Fixture::new();
    let mut file = fixture.make_file(
        "CREATE TABLE t(a); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 5000)
         INSERT INTO t SELECT hex(i) || 'padding' FROM n",
    );
    let before = fixture.generations.current().number();
    file[4096 * 3..4096 * 4].fill(0xa5);
    assert!(
        fixture.expect_rejection(&file).contains("page"),
        "{}",
        fixture.expect_rejection(&file)
    );
    file.truncate(4096 * 5);
    assert!(fixture.expect_rejection(&file).contains("truncated"));
    assert_eq!(fixture.generations.current().number(), before);
}

/// An unknown tokenizer makes SQLite's check of the whole file fail, so the tables are checked one at a time.
#[test]
fn unknown_tokenizer_does_not_hide_a_corrupt_freelist() {
    let mut fixture = Fixture::new();
    let intact = fixture.make_file(
        "PRAGMA page_size=4096; CREATE TABLE t(a); CREATE VIRTUAL TABLE f USING fts4(x, tokenize=porter);
         CREATE TABLE dropped(a UNIQUE); DROP TABLE dropped;
         PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql=replace(sql, 'porter', 'custom')",
    );
    let trunk_offset = (usize::from(intact[35]) - 1) * 4096;
    // Point the freelist's first trunk page beyond the file, or its first leaf page at the root of table t.
    for (offset, page, expected) in [
        (35, 200, "invalid page number 200"),
        (trunk_offset + 11, 2, "page 2 is used twice"),
    ] {
        let mut file = intact.clone();
        file[offset] = page;
        let reason = fixture.expect_rejection(&file);
        assert!(reason.contains(expected), "{reason}");
    }
    fixture.load_and_switch(&intact).unwrap();
}

#[test]
fn invalid_header_is_rejected_with_a_reason() {
    let mut fixture = Fixture::new();
    assert_eq!(
        fixture.expect_rejection(b"SQLite format 3\0 and then"),
        "not a SQLite database"
    );
    assert_eq!(fixture.expect_rejection(&[0; 4096]), "not a SQLite database");
    let mut newer = fixture.make_file(SETUP_SQL);
    newer[18] = 3;
    assert_eq!(
        fixture.expect_rejection(&newer),
        "its file format is newer than this SQLite version supports"
    );
    let mut no_page_size = fixture.make_file(SETUP_SQL);
    no_page_size[16..18].fill(7);
    assert_eq!(fixture.expect_rejection(&no_page_size), "file is not a database");
    let mut unknown_encoding = fixture.make_file(SETUP_SQL);
    unknown_encoding[59] = 4;
    assert_eq!(
        fixture.expect_rejection(&unknown_encoding),
        "its text encoding is neither UTF-8 nor UTF-16"
    );
}

#[test]
fn truncated_file_is_rejected() {
    let mut fixture = Fixture::new();
    for page_bytes in [512, 65_536] {
        let file = fixture.make_file(&format!(
            "PRAGMA page_size={page_bytes}; CREATE TABLE account(balance); INSERT INTO account VALUES(1000000)"
        ));
        // Before version 3.7.0, SQLite did not store the size in the header.
        let mut legacy = file.clone();
        legacy[28..32].fill(0);
        for truncated in [&file[..file.len() - 3], &file[..page_bytes], &legacy[..file.len() - 3]] {
            let reason = fixture.expect_rejection(truncated);
            assert!(reason.starts_with("the file is truncated"), "{reason}");
        }
        fixture.load_and_switch(&legacy).unwrap();
    }
}

#[test]
fn foreign_key_to_internal_table_is_rejected() {
    let mut fixture = Fixture::new();
    let file = fixture.make_file("CREATE TABLE child(a REFERENCES SQLite_Quorlite(id))");
    assert_eq!(
        fixture.expect_rejection(&file),
        "a foreign key of table child refers to sqlite_quorlite"
    );
}

/// Each of these rows would hide the table from the check for foreign keys to internal tables, or from a dump.
#[test]
fn malformed_schema_row_is_rejected() {
    let mut fixture = Fixture::new();
    for change in [
        "type='TABLE'",
        "type=CAST(type AS BLOB)",
        "type=type||char(0)",
        "name=CAST(name AS BLOB)",
        "name=name||char(0)",
        "tbl_name=CAST(tbl_name AS BLOB)",
        "sql=CAST(sql AS BLOB)",
    ] {
        let file = fixture.make_file(&format!(
            "CREATE TABLE t(a REFERENCES sqlite_quorlite_keys(x)); PRAGMA writable_schema=ON; \
             UPDATE sqlite_schema SET {change}"
        ));
        let reason = fixture.expect_rejection(&file);
        assert!(reason.contains("row for t is malformed"), "{change}: {reason}");
    }
    // An empty name is valid, and so is an automatic index, which has no SQL.
    let file = fixture.make_file("CREATE TABLE \"\"(a UNIQUE)");
    fixture.load_and_switch(&file).unwrap();
}

/// Each of these files passes SQLite's integrity check, but would stop every node during the load or at a later write.
#[test]
fn inconsistent_schema_row_is_rejected() {
    let mut fixture = Fixture::new();
    for change in [
        "CREATE INDEX sqlite_autoindex_sqlite_quorlite_keys_1 ON t(a)",
        "UPDATE sqlite_schema SET tbl_name='sqlite_quorlite' WHERE type='index'",
        "INSERT INTO sqlite_schema VALUES('trigger', 'sqlite_quorlite_g', 't', 2,
           'CREATE TRIGGER sqlite_quorlite_g BEFORE INSERT ON t BEGIN SELECT 1; END')",
        "INSERT INTO sqlite_schema VALUES('table', 'sqlite_quorlite_v', 'sqlite_quorlite_v', 2,
           'CREATE VIRTUAL TABLE sqlite_quorlite_v USING missing')",
        "CREATE TABLE sqlite_quorlite(a); INSERT INTO sqlite_schema VALUES('table', 'sqlite_quorlite',
           'sqlite_quorlite', 2, 'CREATE TABLE IF NOT EXISTS sqlite_quorlite(a)')",
        "UPDATE sqlite_schema SET rowid=9223372036854775807 WHERE type='index'",
    ] {
        let file = fixture.make_file(&format!(
            "CREATE TABLE t(a UNIQUE); PRAGMA writable_schema=ON; {change}"
        ));
        let reason = fixture.expect_rejection(&file);
        assert!(reason.contains("is malformed; correct the row"), "{change}: {reason}");
    }
    // A renamed table's automatic index is valid, and so is a trigger with the same name as a table.
    let file = fixture.make_file(
        "CREATE TABLE t(a UNIQUE); ALTER TABLE t RENAME TO Zoë_1;
         CREATE TRIGGER Zoë_1 AFTER INSERT ON Zoë_1 BEGIN SELECT 1; END",
    );
    fixture.load_and_switch(&file).unwrap();
}

/// Each of these files passes SQLite's integrity check, but would make DROP TABLE and backups fail.
#[test]
fn malformed_statistics_table_is_rejected() {
    let mut fixture = Fixture::new();
    for sql in [
        "CREATE TABLE sqlite_stat1(x)",
        "CREATE TABLE Sqlite_Stat3(x)",
        "CREATE TABLE sqlite_stat4(idx, sample)",
        "CREATE VIEW sqlite_stat1(tbl, idx, stat) AS SELECT 1, 2, 3",
        "ANALYZE; INSERT INTO sqlite_schema VALUES('trigger', 'g', 'sqlite_stat1', 0,
           'CREATE TRIGGER g BEFORE DELETE ON sqlite_stat1 BEGIN SELECT * FROM missing; END')",
    ] {
        let file = fixture.make_file(&format!("CREATE TABLE t(a); PRAGMA writable_schema=ON; {sql}"));
        let reason = fixture.expect_rejection(&file);
        assert!(reason.contains("malformed"), "{sql}: {reason}");
    }
    // Older versions of SQLite created `sqlite_stat2` and `sqlite_stat3`.
    let file = fixture.make_file(
        "CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES(1); ANALYZE; PRAGMA writable_schema=ON;
         CREATE TABLE sqlite_stat2(tbl,idx,sampleno,sample); CREATE TABLE sqlite_stat3(tbl,idx,neq,nlt,ndlt,sample)",
    );
    fixture.load_and_switch(&file).unwrap();
}

#[test]
fn table_that_hides_a_table_valued_function_is_rejected() {
    let mut fixture = Fixture::new();
    for sql in [
        "CREATE VIRTUAL TABLE Pragma_Foreign_Key_List USING fts5(\"table\")",
        "PRAGMA writable_schema=ON; CREATE TABLE sqlite_dbpage(pgno, data)",
    ] {
        let file = fixture.make_file(sql);
        let reason = fixture.expect_rejection(&file);
        assert!(reason.contains("is reserved"), "{sql}: {reason}");
    }
}

#[test]
fn table_that_needs_random_rowids_is_reported() {
    for (sql, expected) in [
        (
            "CREATE TABLE \"a b\"(rowid, x); INSERT INTO \"a b\"(_rowid_) VALUES(9223372036854775807)",
            Some("a b"),
        ),
        (
            "CREATE TABLE t(x); INSERT INTO t(rowid) VALUES(9223372036854775806)",
            None,
        ),
        (
            "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES(9223372036854775807)",
            None,
        ),
    ] {
        let mut fixture = Fixture::new();
        let file = fixture.make_file(sql);
        let pending = fixture.upload_file(&file).unwrap();
        let validated = super::validate(&pending.database(), &fixture.options, || true).unwrap();
        assert_eq!(validated.table_with_largest_rowid.as_deref(), expected, "{sql}");
    }
}

#[test]
fn rows_that_violate_a_check_constraint_are_accepted() {
    let mut fixture = Fixture::new();
    let file = fixture
        .make_file("CREATE TABLE t(a CHECK(a > 0)); PRAGMA ignore_check_constraints=ON; INSERT INTO t VALUES(-1)");
    fixture.load_and_switch(&file).unwrap();
}

#[test]
fn load_preserves_committed_and_uncommitted_idempotency_state() {
    let mut fixture = Fixture::new();
    let current = fixture.generations.current().database();
    let mut writer = DatabaseWriter::open(&current, &fixture.options).unwrap();
    apply_write(&mut writer, "CREATE TABLE old(a)");
    let key = |index| StoredKey {
        index,
        body_hash: 5,
        number: index,
        ..StoredKey::default()
    };
    let reply = StoredReply {
        index: 4,
        cumulative_bytes: 5,
    };
    let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
    transaction.system_tables_mut().store_key("before", &key(4)).unwrap();
    transaction.system_tables_mut().store_reply(reply, b"reply").unwrap();
    transaction.commit_and_publish().unwrap().unwrap();
    let file = fixture.make_file(SETUP_SQL);
    let pending = fixture.upload_file(&file).unwrap();
    let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
    transaction.system_tables_mut().store_key("this one", &key(11)).unwrap();
    let load = StoredLoad {
        id: u64::MAX,
        bytes: 7,
        last_index: 10,
    };
    transaction.system_tables_mut().save_load(&load).unwrap();
    transaction.state_mut().applied = Some(Position { term: 3, index: 11 });
    adopt(&pending.database(), transaction.state(), transaction.writer()).unwrap();
    drop(writer);
    let path = fixture.generations.switch(pending).unwrap().database();
    let writer = DatabaseWriter::open(&path, &fixture.options).unwrap();
    assert_eq!(writer.committed().applied, Some(Position { term: 3, index: 11 }));
    assert_eq!(writer.system_tables().find_key("before").unwrap(), Some(key(4)));
    assert_eq!(writer.system_tables().find_reply(4).unwrap().unwrap(), b"reply");
    assert_eq!(writer.system_tables().find_key("this one").unwrap().unwrap().index, 11);
    assert_eq!(writer.system_tables().loads().unwrap(), [load]);
    // A restart right after the load must trust the page checksums.
    drop(writer);
    DatabaseWriter::open(&path, &fixture.options).unwrap();
    assert!(!fixture.generations.current().checksums().is_unconfirmed());
}

/// A load reads every row of the current database's system tables. Only [`Error::CorruptDatabase`] makes the node
/// resync. After any other error, it would stop at the load's entry after every restart.
#[test]
fn corrupt_system_table_is_reported_as_corruption_by_a_load() {
    const PAGE_BYTES: usize = 4096;
    let mut fixture = Fixture::new();
    let intact = fixture.make_file_with_connection(|connection| {
        connection.pragma_update(None, "page_size", 4096).unwrap();
        system_tables::create(connection, &ReplicaState::default()).unwrap();
    });
    let file = fixture.make_file(SETUP_SQL);
    // Page 2 belongs to `sqlite_quorlite`, and page 3 to `sqlite_quorlite_keys`.
    for page in [&[0xff; PAGE_BYTES][..], &intact[PAGE_BYTES..2 * PAGE_BYTES]] {
        let mut corrupt = intact.clone();
        corrupt[2 * PAGE_BYTES..3 * PAGE_BYTES].copy_from_slice(page);
        let path = fixture.dir.path().join("corrupt.sqlite");
        fs::write(&path, corrupt).unwrap();
        let current = Connection::open(&path).unwrap();
        let pending = fixture.upload_file(&file).unwrap();
        let result = create_system_tables(
            &pending.database(),
            &state_at_index_9(),
            Some(&current),
            &fixture.options,
        );
        assert!(matches!(result, Err(Error::CorruptDatabase { .. })), "{result:?}");
    }
}

#[test]
fn adoption_leaves_file_unchanged_and_is_repeatable() {
    let mut fixture = Fixture::new();
    let foreign = fixture.make_file_with_connection(|connection| {
        system_tables::create(connection, &ReplicaState::default()).unwrap();
        connection
            .execute_batch(&format!("PRAGMA auto_vacuum=FULL; {SETUP_SQL}"))
            .unwrap();
    });
    let staged = fixture.dir.path().join("staged");
    fs::write(&staged, &foreign).unwrap();
    validate(&staged, &fixture.options, || true).unwrap();
    for is_used in [false, false, true] {
        let pending = fixture.generations.begin_generation().unwrap();
        link_or_copy(&staged, &pending, is_used).unwrap();
        create_system_tables(&pending.database(), &state_at_index_9(), None, &fixture.options).unwrap();
        let mut now = fs::read(&staged).unwrap();
        now[18..20].copy_from_slice(&foreign[18..20]);
        assert!(now == foreign, "only the journal mode bytes may change");
        let copy = Connection::open(pending.database()).unwrap();
        assert_eq!(system_tables::read_state(&copy).unwrap(), state_at_index_9());
        assert_eq!(query_text(&copy, "PRAGMA integrity_check"), "ok");
        // A checkpoint on close would copy the WAL into the database file, which may be a hard link to `staged`.
        // Disable that checkpoint, so that this attempt is discarded as it would be after a crash.
        copy.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
            .unwrap();
    }
}

#[test]
fn adopted_file_does_not_open_with_corrupt_wal() {
    let mut fixture = Fixture::new();
    let foreign = fixture.make_file_with_connection(|connection| {
        let elsewhere = ReplicaState {
            applied: Some(Position { term: 9, index: 900 }),
            ..ReplicaState::default()
        };
        system_tables::create(connection, &elsewhere).unwrap();
        connection.execute_batch(SETUP_SQL).unwrap();
    });
    let path = fixture.load_and_switch(&foreign).unwrap();
    let wal = disk::sidecar_path(&path, "-wal");
    let intact = fs::read(&wal).unwrap();
    for at in (0..intact.len()).step_by(97) {
        let mut bytes = intact.clone();
        bytes[at] ^= 1;
        fs::write(&wal, &bytes).unwrap();
        match DatabaseWriter::open(&path, &fixture.options) {
            Err(Error::CorruptFile { path, .. }) => assert_eq!(path, wal),
            Err(other) => panic!("byte {at}: {other}"),
            Ok(_) => panic!("opened with a flipped bit in byte {at}"),
        }
    }
    fs::write(&wal, &intact).unwrap();
    assert_eq!(
        DatabaseWriter::open(&path, &fixture.options).unwrap().committed(),
        &state_at_index_9()
    );
}

#[test]
fn rejected_upload_leaves_no_directory() {
    let mut fixture = Fixture::new();
    fixture.expect_rejection(b"SQLite format 3\0");
    let entries = fs::read_dir(fixture.generations.current().db_dir()).unwrap().count();
    assert_eq!(entries, 2, "only the generation and its pointer file should remain");
}

/// Corrupts the index record that contains `text`, by overwriting the record's header size with a value that is too
/// large.
fn corrupt_index(file: &mut [u8], text: &str) {
    const INDEX_LEAF_PAGE_TYPE: u8 = 10;
    for page in file.chunks_mut(4096).filter(|page| page[0] == INDEX_LEAF_PAGE_TYPE) {
        let found = page.windows(text.len()).position(|window| window == text.as_bytes());
        if let Some(at) = found {
            // The text is preceded by the record's header size, the text's serial type and the rowid's serial type.
            page[at - 3] = 0x7f;
            return;
        }
    }
    panic!("no index contains {text}");
}

const INDEXED_TABLE_SQL: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT UNIQUE); CREATE INDEX t_id ON t(id);
                       WITH RECURSIVE n(i) AS (SELECT 2 UNION ALL SELECT i+1 FROM n LIMIT 100) INSERT INTO t SELECT i, 'row ' || i FROM n";

#[test]
fn index_corruption_missed_by_quick_check_is_rejected() {
    let mut fixture = Fixture::new();
    let mut file = fixture.make_file(INDEXED_TABLE_SQL);
    corrupt_index(&mut file, "row 50");
    let path = fixture.dir.path().join("corrupt.sqlite");
    fs::write(&path, &file).unwrap();
    let quick = query_text(&Connection::open(&path).unwrap(), "PRAGMA quick_check");
    assert_eq!(quick, "ok");
    let reason = fixture.expect_rejection(&file);
    assert!(reason.contains("malformed") && reason.contains("REINDEX"), "{reason}");

    // An index with a missing row.
    let file = fixture.make_file_with_connection(|connection| {
        connection.execute_batch(INDEXED_TABLE_SQL).unwrap();
        let set = |on| connection.set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, on);
        set(true).unwrap();
        let hide = "UPDATE sqlite_schema SET sql='CREATE INDEX t_id ON t(id) WHERE id<>50' WHERE name='t_id'; PRAGMA writable_schema=RESET";
        connection.execute_batch(hide).unwrap();
        connection.execute_batch("REINDEX t_id").unwrap();
        set(true).unwrap();
        let show = "UPDATE sqlite_schema SET sql='CREATE INDEX t_id ON t(id)' WHERE name='t_id'; PRAGMA writable_schema=RESET";
        connection.execute_batch(show).unwrap();
    });
    let reason = fixture.expect_rejection(&file);
    assert!(reason.contains("index t_id") && reason.contains("REINDEX"), "{reason}");
}

#[test]
fn rebuild_indexes_repairs_the_active_database() {
    let mut fixture = Fixture::new();
    let file = fixture.make_file(INDEXED_TABLE_SQL);
    let path = fixture.load_and_switch(&file).unwrap();
    let writer = DatabaseWriter::open(&path, &fixture.options).unwrap();
    writer.checkpoint().unwrap();
    drop(writer);
    let mut bytes = fs::read(&path).unwrap();
    corrupt_index(&mut bytes, "row 50");
    fs::write(&path, &bytes).unwrap();

    // The operator accepts the corrupt page first.
    crate::remove_checksums(&path).unwrap();
    let mut writer = DatabaseWriter::open(&path, &fixture.options).unwrap();
    maintenance::rebuild_indexes(&mut writer).unwrap();
    apply_write(&mut writer, "INSERT OR REPLACE INTO t(a) VALUES('row 50')");
    drop(writer);
    let reader = open::open_reader(&path, &fixture.options).unwrap();
    assert_eq!(query_text(&reader, "PRAGMA integrity_check"), "ok");
}

#[test]
fn inconsistent_full_text_index_is_accepted() {
    let mut fixture = Fixture::new();
    let file = fixture.make_file_with_connection(|connection| {
        connection.execute_batch(SETUP_SQL).unwrap();
        connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)
            .unwrap();
        connection
            .execute_batch("UPDATE f_data SET block=substr(block, 1, 9) WHERE id > 10")
            .unwrap();
    });
    let path = fixture.load_and_switch(&file).unwrap();
    let mut writer = DatabaseWriter::open(&path, &fixture.options).unwrap();
    apply_write(&mut writer, "INSERT INTO t(a) VALUES('new')");
    apply_write(&mut writer, "INSERT INTO f(f) VALUES('rebuild')");
    apply_write(&mut writer, "INSERT INTO f VALUES('other words')");
    drop(writer);
    let reader = open::open_reader(&path, &fixture.options).unwrap();
    assert_eq!(query_text(&reader, "SELECT count(*) || '' FROM f('words')"), "2");
}

#[test]
fn file_cannot_depend_on_the_layout_of_a_full_text_index() {
    for sql in [
        "CREATE INDEX by_page ON f_idx(pgno)",
        "CREATE TRIGGER on_page AFTER INSERT ON f_data BEGIN SELECT 1; END",
        "CREATE TABLE page(id REFERENCES f_data)",
    ] {
        let mut fixture = Fixture::new();
        let file = fixture.make_file_with_connection(|connection| {
            connection
                .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)
                .unwrap();
            connection.execute_batch(&format!("{SETUP_SQL}; {sql}")).unwrap();
        });
        let error = fixture.load_and_switch(&file).unwrap_err().to_string();
        assert!(
            error.contains("layout of an FTS5 index") || error.contains("triggers on shadow tables"),
            "{error}"
        );
    }
}
