//! Tests which differences between databases affect the content hash.

use std::sync::Arc;
use std::time::{Duration, Instant};

use prost::Message as _;
use protocol::Position;
use protocol::rows::CellRef;
use rusqlite::Connection;

use super::range::IntegrityStatus;
use super::{ContentSnapshot, SnapshotHash};
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::read::monitor::QueryCancelToken;
use crate::read::pool::{ReaderPool, ReaderPoolOptions};
use crate::read::snapshot::SnapshotLimits;
use crate::storage::generations::GenerationStore;
use crate::storage::read_ahead::ScanProgress;
use crate::system_tables;
use crate::system_tables::ReplicaState;

mod fts5;

pub(super) struct Fixture {
    _dir: tempfile::TempDir,
    generations: GenerationStore,
    writer: Connection,
}

impl Fixture {
    pub(super) fn new(setup: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let writer = Connection::open(generations.current().database()).unwrap();
        writer
            .execute_batch(&format!("PRAGMA journal_mode=WAL;{setup}"))
            .unwrap();
        system_tables::create(&writer, &ReplicaState::default()).unwrap();
        Self {
            _dir: dir,
            generations,
            writer,
        }
    }

    pub(super) fn execute_sql(&self, sql: &str) {
        self.writer.execute_batch(sql).unwrap();
    }

    fn set_applied(&self, index: u64) {
        self.execute_sql(&format!("UPDATE sqlite_quorlite SET term=1, idx={index}"));
    }

    pub(super) fn pin_snapshot(&self, cancel: &QueryCancelToken) -> ContentSnapshot {
        ContentSnapshot::pin(
            self.generations.current(),
            &DatabaseOptions::default(),
            Arc::new(Instant::now),
            make_limits(cancel),
        )
        .unwrap()
    }

    fn hash(&self) -> u64 {
        self.pin_snapshot(&QueryCancelToken::new())
            .hash(&Arc::default())
            .unwrap()
            .hash
    }

    /// Verifies the database as a single range.
    fn verify(&self) -> VerificationResult {
        let snapshot = self.pin_snapshot(&QueryCancelToken::new());
        let progress = Arc::default();
        let range = snapshot.hash_range(None, u64::MAX, &progress).unwrap();
        VerificationResult {
            content_hash: range.hash,
            postings: snapshot.hash_postings(&range, &progress).unwrap(),
            system_tables_hash: snapshot.hash_system_tables(&progress).unwrap(),
            integrity: snapshot.check_range(&range, &progress).unwrap(),
        }
    }
}

#[derive(Debug, PartialEq)]
struct VerificationResult {
    content_hash: u64,
    postings: Option<crate::HashedPostings>,
    system_tables_hash: u64,
    integrity: IntegrityStatus,
}

fn make_limits(cancel: &QueryCancelToken) -> SnapshotLimits {
    SnapshotLimits {
        age_max: Duration::from_secs(600),
        cancel: cancel.clone(),
    }
}

/// Returns the hash of a database created by the SQL in `setup`.
fn hash_database_created_by(setup: &str) -> u64 {
    Fixture::new(setup).hash()
}

const SCHEMA: &str = "
    CREATE TABLE t(id INTEGER PRIMARY KEY, a, b TEXT DEFAULT 'x');
    CREATE TABLE w(k TEXT, n INT, v, PRIMARY KEY(k DESC, n)) WITHOUT ROWID;
    CREATE INDEX w_v ON w(v, n);
    CREATE TABLE plain(a, g AS (a || '!') VIRTUAL, s AS (a || '?') STORED);
    CREATE TABLE shadowed(rowid, _rowid_);
    CREATE VIEW v AS SELECT a FROM t;
    CREATE TRIGGER r AFTER INSERT ON plain BEGIN UPDATE t SET a=a WHERE 0; END;
    CREATE VIRTUAL TABLE f USING fts5(x);
    CREATE TABLE seq(id INTEGER PRIMARY KEY AUTOINCREMENT, \"we\"\"ird name\");
";

const INSERT_STATEMENTS: [&str; 7] = [
    "INSERT INTO t(id,a) VALUES(1,'one'),(2,2),(5,5.5),(-9,x'00ff'),(10,NULL)",
    "INSERT INTO w VALUES('b',2,'z'),('b',1,'y'),('a',7,'x')",
    "INSERT INTO plain(rowid,a) VALUES(1,'p'),(2,'q')",
    "INSERT INTO shadowed(oid,rowid,_rowid_) VALUES(2,1,2),(1,5,6)",
    "INSERT INTO f(rowid,x) VALUES(1,'some words')",
    "INSERT INTO seq(id) VALUES(41)",
    "PRAGMA user_version=3",
];

fn baseline_sql() -> String {
    format!("{SCHEMA}{}", INSERT_STATEMENTS.join(";"))
}

#[test]
fn same_content_has_same_hash_regardless_of_history_and_layout() {
    let expected = hash_database_created_by(&baseline_sql());
    let reversed: Vec<&str> = INSERT_STATEMENTS.iter().rev().copied().collect();
    assert_eq!(
        hash_database_created_by(&format!("{SCHEMA}{}", reversed.join(";"))),
        expected,
        "different insert order"
    );
    assert_eq!(
        hash_database_created_by(&format!("PRAGMA page_size=512;{}", baseline_sql())),
        expected,
        "different page size"
    );

    let fixture = Fixture::new(&baseline_sql());
    fixture.execute_sql("INSERT INTO t(a) SELECT hex(zeroblob(500)) FROM w,w; DELETE FROM t WHERE id>10");
    assert_eq!(fixture.hash(), expected, "rows inserted and deleted");
    fixture.execute_sql("DELETE FROM t WHERE id=2; INSERT INTO t(id,a) VALUES(2,2)");
    fixture.execute_sql("UPDATE w SET v='q' WHERE k='a'; UPDATE w SET v='x' WHERE k='a'");
    assert_eq!(fixture.hash(), expected, "rows rewritten");
    fixture.execute_sql("VACUUM");
    assert_eq!(fixture.hash(), expected, "vacuum");
    fixture.execute_sql("PRAGMA wal_checkpoint(TRUNCATE); REINDEX");
    assert_eq!(fixture.hash(), expected, "checkpoint");
    fixture.execute_sql("UPDATE sqlite_quorlite SET term=1, idx=9, effect=9, membership=x'09'");
    fixture.execute_sql("INSERT INTO sqlite_quorlite_replies VALUES(3,1,x'00')");
    assert_eq!(fixture.hash(), expected, "system tables changed");
}

#[test]
fn every_content_change_changes_the_hash() {
    let base = hash_database_created_by(&baseline_sql());
    let differences = [
        "UPDATE t SET a='One' WHERE id=1",
        "UPDATE t SET a=2.0 WHERE id=2",
        "UPDATE t SET a='2' WHERE id=2",
        "UPDATE t SET a=x'32' WHERE id=2",
        "UPDATE t SET a=5 WHERE id=5",
        "UPDATE t SET a='' WHERE id=10",
        "UPDATE t SET a=x'' WHERE id=10",
        "UPDATE t SET id=3 WHERE id=2",
        "UPDATE plain SET rowid=7 WHERE rowid=2",
        "UPDATE shadowed SET oid=9 WHERE oid=2",
        "DELETE FROM w WHERE n=1",
        "UPDATE w SET v='yy' WHERE n=1",
        "INSERT INTO f(rowid,x) VALUES(2,'more')",
        "INSERT INTO f(f,rank) VALUES('automerge',3)",
        "UPDATE sqlite_sequence SET seq=42",
        "ANALYZE",
        "PRAGMA user_version=4",
        "PRAGMA application_id=4",
        "CREATE INDEX t_a ON t(a)",
        "CREATE TABLE extra(a)",
        "DROP VIEW v",
        "DROP VIEW v; CREATE VIEW v AS SELECT a  FROM t",
        "ALTER TABLE t RENAME COLUMN b TO c",
        "DROP TRIGGER r",
    ];
    let mut seen = vec![base];
    for sql in differences {
        let fixture = Fixture::new(&baseline_sql());
        fixture.execute_sql(sql);
        let hash = fixture.hash();
        assert!(!seen.contains(&hash), "{sql}");
        seen.push(hash);
    }
}

#[test]
fn value_boundaries_affect_the_hash() {
    let hash = |rows: &str| hash_database_created_by(&format!("CREATE TABLE t(a, b); INSERT INTO t VALUES {rows}"));
    assert_ne!(hash("('ab','c')"), hash("('a','bc')"));
    assert_ne!(hash("('a','b')"), hash("('b','a')"));
    assert_ne!(hash("(NULL,'')"), hash("('',NULL)"));
    assert_ne!(hash("(1,NULL),(NULL,2)"), hash("(1,NULL),(2,NULL)"));
}

#[test]
fn without_rowid_table_is_read_in_key_order_despite_other_indexes() {
    let fixture = Fixture::new(
        "CREATE TABLE w(n INT, k TEXT COLLATE NOCASE, v, PRIMARY KEY(k DESC, n)) WITHOUT ROWID;
         INSERT INTO w VALUES(2,'a',1),(1,'A',4),(3,'B',2),(1,'b',3);
         CREATE INDEX i ON w(v,n,k);
         ANALYZE",
    );
    let mut order = Vec::new();
    let content = fixture.pin_snapshot(&QueryCancelToken::new());
    for table in content.list_tables().unwrap().iter().filter(|table| table.name == "w") {
        content
            .for_each_row(&table.select_sql(""), None, |cells| {
                let [_, _, CellRef::Integer(v)] = cells else {
                    panic!("{cells:?}")
                };
                order.push(*v);
            })
            .unwrap();
    }
    assert_eq!(order, [3, 2, 4, 1]);
}

#[test]
fn pinned_snapshot_ignores_later_writes() {
    let fixture = Fixture::new(&baseline_sql());
    fixture.set_applied(7);
    let expected = fixture.hash();
    let pinned = fixture.pin_snapshot(&QueryCancelToken::new());
    fixture.execute_sql("DELETE FROM t");
    fixture.set_applied(8);
    assert_eq!(pinned.position(), Some(Position { term: 1, index: 7 }));
    let hash = pinned.hash(&Arc::default()).unwrap();
    assert_eq!(
        hash,
        SnapshotHash {
            index: 7,
            hash: expected
        }
    );
    assert_ne!(fixture.hash(), expected);
}

#[test]
fn content_hash_reports_the_applied_index() {
    let fixture = Fixture::new(&baseline_sql());
    let readers = ReaderPool::new(
        fixture.generations.current().clone(),
        DatabaseOptions::default(),
        ReaderPoolOptions::default(),
        Arc::new(Instant::now),
    );
    let hash = fixture.hash();
    let hash_current = || {
        readers
            .pin_content(make_limits(&QueryCancelToken::new()))?
            .hash(&Arc::default())
    };
    assert_eq!(hash_current().unwrap(), SnapshotHash { index: 0, hash });
    fixture.set_applied(3);
    assert_eq!(hash_current().unwrap(), SnapshotHash { index: 3, hash });
}

#[test]
fn hashing_tolerates_broken_views_and_missing_modules() {
    let fixture = Fixture::new(
        "CREATE TABLE t(a); CREATE VIEW broken AS SELECT gone FROM t;
         PRAGMA writable_schema=ON;
         INSERT INTO sqlite_schema VALUES('table','z','z',0,'CREATE VIRTUAL TABLE z USING nosuch(x)');
         PRAGMA writable_schema=OFF",
    );
    let before = fixture.hash();
    fixture.execute_sql("INSERT INTO t VALUES(1)");
    assert_ne!(fixture.hash(), before);
}

#[test]
fn hashing_reports_progress_and_can_be_canceled() {
    let fixture = Fixture::new(
        "CREATE TABLE t(a);
         WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 50000) INSERT INTO t SELECT i FROM n",
    );
    fixture.execute_sql("PRAGMA wal_checkpoint(TRUNCATE)");
    let snapshot = fixture.pin_snapshot(&QueryCancelToken::new());
    let progress = Arc::<ScanProgress>::default();
    let used_bytes = snapshot.used_bytes().unwrap();
    snapshot.hash(&progress).unwrap();
    assert!(
        (used_bytes * 8 / 10..=used_bytes).contains(&progress.bytes()),
        "{progress:?} of {used_bytes}"
    );

    let cancel = QueryCancelToken::new();
    let snapshot = fixture.pin_snapshot(&cancel);
    cancel.cancel();
    let result = snapshot.hash(&progress);
    assert!(matches!(result, Err(Error::Interrupted)));
}

#[test]
fn verification_hashes_system_tables_separately() {
    let fixture = Fixture::new(SCHEMA);
    let verify = || fixture.verify();
    let before = verify();
    assert_eq!(before.integrity, IntegrityStatus::Intact);
    fixture.execute_sql("INSERT INTO sqlite_quorlite_keys VALUES(5, x'02', 3, 4, 5, 6)");
    let with_key = verify();
    assert_eq!(with_key.content_hash, before.content_hash);
    assert_ne!(with_key.system_tables_hash, before.system_tables_hash);
    fixture.execute_sql("UPDATE sqlite_quorlite_keys SET hash=x'03'");
    assert_ne!(verify().system_tables_hash, with_key.system_tables_hash);
    fixture.execute_sql("DELETE FROM sqlite_quorlite_keys");
    assert_eq!(verify(), before);
}

#[test]
fn verification_omits_replies() {
    let fixture = Fixture::new(SCHEMA);
    let before = fixture.verify();
    fixture.execute_sql("INSERT INTO sqlite_quorlite_replies VALUES(5, 1, x'00ff')");
    assert_eq!(fixture.verify(), before);
    fixture.execute_sql("INSERT INTO sqlite_quorlite_keys VALUES(5, x'02', 3, 4, 5, 6)");
    assert_ne!(fixture.verify().system_tables_hash, before.system_tables_hash);
}

#[test]
fn verification_detects_inconsistent_index() {
    let fixture = Fixture::new("CREATE TABLE t(id INTEGER PRIMARY KEY, a); CREATE INDEX i ON t(a)");
    fixture.execute_sql("INSERT INTO t(a) VALUES('first'),('second'),('third')");
    let intact = fixture.verify();
    let defensive = rusqlite::config::DbConfig::SQLITE_DBCONFIG_DEFENSIVE;
    fixture.writer.set_db_config(defensive, false).unwrap();
    // Remove the index from the schema while the table is updated, then restore it, so that the index no longer matches
    // the table.
    let hidden = "PRAGMA writable_schema=ON; DELETE FROM sqlite_schema WHERE name='i'; PRAGMA writable_schema=RESET";
    let root: i64 = fixture
        .writer
        .query_row("SELECT rootpage FROM sqlite_schema WHERE name='i'", [], |row| {
            row.get(0)
        })
        .unwrap();
    fixture.execute_sql(hidden);
    fixture.execute_sql("UPDATE t SET a='other' WHERE id=2");
    fixture.execute_sql(&format!(
        "PRAGMA writable_schema=ON;
         INSERT INTO sqlite_schema VALUES('index','i','t',{root},'CREATE INDEX i ON t(a)');
         PRAGMA writable_schema=RESET"
    ));
    let verified = fixture.verify();
    assert_eq!(intact.integrity, IntegrityStatus::Intact);
    assert!(
        matches!(verified.integrity, IntegrityStatus::Corrupt(_)),
        "{:?}",
        verified.integrity
    );
}

/// Creates a database with virtual tables, and returns its verification results from before and after running
/// `corrupt_sql`. That SQL modifies a shadow table directly, to simulate a page that was written to the wrong location.
fn verify_before_and_after_corruption(corrupt_sql: &str) -> (VerificationResult, VerificationResult) {
    let fixture = Fixture::new(
        "CREATE VIRTUAL TABLE box USING rtree(id, low, high); INSERT INTO box VALUES(1, 2, 3);
         CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('some words')",
    );
    let intact = fixture.verify();
    let defensive = rusqlite::config::DbConfig::SQLITE_DBCONFIG_DEFENSIVE;
    fixture.writer.set_db_config(defensive, false).unwrap();
    fixture.execute_sql(corrupt_sql);
    (intact, fixture.verify())
}

#[test]
fn malformed_shadow_table_is_corruption() {
    let (intact, corrupt) = verify_before_and_after_corruption("UPDATE box_node SET data=x'00'");
    assert_eq!(intact.integrity, IntegrityStatus::Intact);
    assert!(
        matches!(corrupt.integrity, IntegrityStatus::Corrupt(_)),
        "{:?}",
        corrupt.integrity
    );
    assert_ne!(intact.content_hash, corrupt.content_hash);
}

#[test]
fn content_is_hashed_even_if_integrity_check_fails() {
    let (intact, corrupt) = verify_before_and_after_corruption("UPDATE f_config SET v=99 WHERE k='version'");
    assert!(
        matches!(corrupt.integrity, IntegrityStatus::Unknown(_)),
        "{:?}",
        corrupt.integrity
    );
    assert_ne!(intact.content_hash, corrupt.content_hash);
}

/// During an upgrade, two releases compare these hashes, and each continues at the range start that the other has found.
#[test]
fn frozen_format_of_hashes_and_ranges() {
    let fixture = Fixture::new(
        "PRAGMA user_version=7; PRAGMA application_id=8;
         CREATE TABLE a(v); CREATE INDEX a_v ON a(v); INSERT INTO a VALUES(NULL), (-7), (1.5), ('é'), (x'00ff');
         CREATE TABLE b(k PRIMARY KEY) WITHOUT ROWID; INSERT INTO b SELECT v FROM a WHERE v NOTNULL;
         CREATE TABLE c(v); INSERT INTO c VALUES(1);",
    );
    fixture.execute_sql(
        "UPDATE sqlite_quorlite SET format=8;
         UPDATE sqlite_quorlite SET term=1, idx=2, effect=3, clock_us=4, last_rowid=5, changes=6, total_changes=7;
         INSERT INTO sqlite_quorlite_keys VALUES(1, x'02', 3, 4, 5, 6);
         INSERT INTO sqlite_quorlite_replies VALUES(7, 8, x'09');
         INSERT INTO sqlite_quorlite_windows VALUES(10, 11, 12, 13, x'14');
         INSERT INTO sqlite_quorlite_loads VALUES(15, 16, 17);",
    );
    let to_bytes = |hash: u64| hash.to_be_bytes().to_vec();
    let mut encodings = vec![
        ("content".to_owned(), to_bytes(fixture.hash())),
        (
            "system tables".to_owned(),
            to_bytes(fixture.verify().system_tables_hash),
        ),
    ];
    let snapshot = fixture.pin_snapshot(&QueryCancelToken::new());
    let mut start = None;
    for number in 1.. {
        let range = snapshot.hash_range(start.as_ref(), 1, &Arc::default()).unwrap();
        encodings.push((format!("range {number}"), to_bytes(range.hash)));
        let Some(next) = range.next else { break };
        encodings.push((format!("start after range {number}"), next.encode_to_vec()));
        start = Some(next);
    }
    fixtures::check_encodings("content-hashes", encodings);
}

#[test]
fn single_range_has_the_hash_of_a_database_without_full_text_indexes() {
    let fixture = Fixture::new(&format!("{SCHEMA}; DROP TABLE f"));
    assert_eq!(fixture.verify().content_hash, fixture.hash());
}

#[test]
fn table_with_the_maximum_number_of_columns_is_hashed_and_verified() {
    let others = Vec::from_iter((1..2000).map(|number| format!("c{number}"))).join(", ");
    for (key, options) in [("", ""), ("INTEGER PRIMARY KEY", ""), ("PRIMARY KEY", "WITHOUT ROWID")] {
        let fixture = Fixture::new(&format!(
            "CREATE TABLE t(id {key}, {others}) {options}; INSERT INTO t(id) VALUES(1), (2)"
        ));
        let (hash, verified) = (fixture.hash(), fixture.verify());
        assert_eq!(verified.integrity, IntegrityStatus::Intact);
        fixture.execute_sql("UPDATE t SET c1999=1 WHERE id=2");
        assert_ne!(fixture.hash(), hash);
        assert_ne!(fixture.verify().content_hash, verified.content_hash);
    }
}

#[test]
fn rowid_is_hashed_if_it_fits_into_the_result() {
    let columns = Vec::from_iter((0..1999).map(|number| format!("c{number}"))).join(", ");
    let fixture = Fixture::new(&format!(
        "CREATE TABLE t({columns}, computed AS (1)); INSERT INTO t(c0) VALUES(1)"
    ));
    let hash = fixture.hash();
    fixture.execute_sql("UPDATE t SET rowid=2");
    assert_ne!(fixture.hash(), hash);
}
