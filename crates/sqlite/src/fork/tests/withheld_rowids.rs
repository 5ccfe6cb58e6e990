//! Tests when `BEGIN CONCURRENT` withholds a rowid, and what a session with an unknown rowid can do.

use protocol::request::{RowidState, SessionCounters};

use super::{TestClient, TestDatabase};
use crate::fork::ForkOptions;

const SCHEMA: &str = "
    CREATE TABLE hidden(k TEXT PRIMARY KEY, v);
    CREATE TABLE pair(a, b, PRIMARY KEY(a, b));
    CREATE TABLE keyless(v);
    CREATE TABLE source(v);
    CREATE TABLE keyed(id INTEGER PRIMARY KEY, v);
    CREATE TABLE clustered(v PRIMARY KEY) WITHOUT ROWID;
    CREATE VIRTUAL TABLE search USING fts5(k);
    CREATE VIRTUAL TABLE phrases USING fts4(k);
    CREATE TRIGGER index_key AFTER INSERT ON hidden BEGIN
        INSERT INTO search(rowid, k) VALUES(new.rowid, new.k);
        INSERT INTO phrases(rowid, k) VALUES(last_insert_rowid(), new.k);
    END;
    CREATE VIEW indirect AS SELECT 1 AS v;
    CREATE TRIGGER redirect INSTEAD OF INSERT ON indirect BEGIN
        INSERT INTO keyed VALUES(NULL, 0);
        INSERT INTO keyless VALUES(last_insert_rowid());
        SELECT RAISE(FAIL, 'failed') WHERE new.v;
    END;
    INSERT INTO source VALUES(1);
    INSERT INTO hidden VALUES('old', 0);
    INSERT INTO keyed VALUES(77, 0)";
const INSERT: &str = "INSERT INTO hidden VALUES('mine', 0)";
const OTHER_INSERTS: &str =
    "INSERT INTO hidden VALUES('other', 0); INSERT INTO pair VALUES(0, 0); INSERT INTO keyless VALUES(0)";
const READ_ROWID: &str = "SELECT last_insert_rowid()";
const UPDATE: &str = "UPDATE keyed SET v = 1 WHERE id = 77";

/// Statements that insert no rowid, except in a trigger or in a shadow table.
const WITHOUT_NEW_ROWID: &[&str] = &[
    "INSERT OR IGNORE INTO keyed VALUES(77, 0)",
    "INSERT INTO keyed VALUES(77, 0) ON CONFLICT DO UPDATE SET v = 2",
    "INSERT INTO keyed VALUES(77, 0)",
    "INSERT INTO clustered VALUES('a')",
    "INSERT INTO indirect VALUES(0)",
    "INSERT INTO indirect VALUES(1)",
    "UPDATE search SET k = 'new' WHERE rowid = 1",
    "UPDATE phrases SET k = 'new' WHERE rowid = 1",
    "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)",
];

fn create_database() -> TestDatabase {
    let mut database = TestDatabase::with_follower();
    database.apply_write(SCHEMA);
    database
}

fn begin_concurrent(database: &TestDatabase) -> TestClient {
    database.begin_transaction_with_options(ForkOptions {
        withholds_hidden_rowids: true,
        ..ForkOptions::default()
    })
}

fn begin_with_unknown_rowid(database: &TestDatabase) -> TestClient {
    database.begin_transaction_with_counters(SessionCounters {
        rowid_state: RowidState::Unknown.into(),
        ..SessionCounters::default()
    })
}

#[test]
fn hidden_rowid_changes_at_commit_together_with_its_copies() {
    let mut database = create_database();
    let mut client = begin_concurrent(&database);
    for sql in [
        "INSERT INTO pair VALUES(1, 2)",
        "INSERT INTO keyless SELECT * FROM source",
        INSERT,
        "INSERT INTO clustered VALUES(last_insert_rowid())",
    ] {
        assert_eq!(client.run(sql), "withheld/1", "{sql}");
    }
    let counters = client.fork.counters();
    assert_eq!(
        (counters.last_insert_rowid, counters.rowid_state()),
        (0, RowidState::Unknown)
    );
    database.apply_write(OTHER_INSERTS);
    assert!(database.apply_commit(&client.entry, false));
    assert_eq!(database.writer.committed().last_rowid, 3);
    let copies = "SELECT h.rowid, s.rowid, c.v FROM hidden h, search('mine') s, clustered c WHERE h.k = 'mine'";
    assert_eq!(database.begin_transaction().run(copies), "[3,3,3]");
}

#[test]
fn rowid_is_withheld_until_an_insert_sets_a_visible_rowid() {
    let mut database = create_database();
    let mut client = begin_concurrent(&database);
    // The first row sets the rowid, although the statement fails.
    assert!(client.run("INSERT INTO pair VALUES(1, 1), (1, 1)").contains("UNIQUE"));
    for sql in WITHOUT_NEW_ROWID {
        client.run(sql);
        assert_eq!(client.run(UPDATE), "withheld/1", "{sql}");
    }
    assert_eq!(client.run("INSERT INTO keyed VALUES(90, 0)"), "90/1");
    assert_eq!(client.run(INSERT), "withheld/1");
    assert_eq!(client.run("INSERT INTO search(rowid, k) VALUES(91, 'a')"), "91/1");
    database.apply_write(OTHER_INSERTS);
    assert!(database.apply_commit(&client.entry, false));
}

#[test]
fn reading_a_hidden_rowid_conflicts() {
    for read in [
        " RETURNING rowid",
        "; SELECT last_insert_rowid()",
        "; SELECT rowid FROM search('mine')",
    ] {
        let mut database = create_database();
        let mut client = begin_concurrent(&database);
        assert_eq!(client.run(&format!("{INSERT}{read}")), "[2]");
        database.apply_write(OTHER_INSERTS);
        assert!(!database.apply_commit(&client.entry, false), "{read}");
    }
}

#[test]
fn unknown_rowid_cannot_be_read_or_stored() {
    let mut database = create_database();
    let mut client = begin_with_unknown_rowid(&database);
    for sql in WITHOUT_NEW_ROWID {
        assert!(!client.run(sql).contains("unknown"), "{sql}");
        assert_eq!(client.run(UPDATE), "withheld/1", "{sql}");
        for read in [READ_ROWID, "INSERT INTO keyless VALUES(last_insert_rowid())"] {
            assert!(client.run(read).contains("RETURNING rowid"), "{sql}");
        }
    }
    assert!(database.apply_commit(&client.entry, false));
    // Requests without a session continue with the previous rowid.
    database.apply_write("INSERT INTO keyed VALUES(last_insert_rowid() + 100, 0)");
    assert_eq!(database.writer.committed().last_rowid, 177);
}

#[test]
fn insert_makes_the_rowid_known_within_its_statement() {
    let mut database = create_database();
    let mut client = begin_with_unknown_rowid(&database);
    assert_eq!(
        client.run("INSERT INTO keyless VALUES(0), (last_insert_rowid())"),
        "2/2"
    );
    assert_eq!(client.run("SELECT v, last_insert_rowid() FROM keyless"), "[0,2;1,2]");
    assert!(database.apply_commit(&client.entry, false));
}
