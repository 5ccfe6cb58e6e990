//! Tests that a transaction commits the rows that it has read back, even if the database is unchanged.

use super::TestDatabase;

const COPY_CUSTOMERS: &str = "INSERT INTO invoice(customer) SELECT name FROM customer";

impl TestDatabase {
    /// Makes the write connection return unordered rows in reverse, as a different query plan could.
    fn reverse_scans(&self) {
        let reverse = "PRAGMA reverse_unordered_selects=ON";
        let reversed = self
            .writer
            .without_authorizer(|connection| connection.execute_batch(reverse));
        reversed.unwrap();
    }
}

fn create_customers(mut database: TestDatabase) -> TestDatabase {
    database.apply_write(
        "CREATE TABLE customer(id INTEGER PRIMARY KEY, name); INSERT INTO customer(name) VALUES('ann'), ('bob');
         CREATE TABLE invoice(id INTEGER PRIMARY KEY, customer)",
    );
    database
}

#[test]
fn commit_conflicts_if_the_replay_stores_other_rows_than_the_client_has_read() {
    let mut database = create_customers(TestDatabase::new());
    database.reverse_scans();
    let mut client = database.begin_transaction();
    client.run(COPY_CUSTOMERS);
    assert_eq!(client.run("SELECT customer FROM invoice WHERE id = 1"), "['ann']");
    let before = database.dump_content();
    assert!(!database.apply_commit(&client.entry, true));
    assert_eq!(database.dump_content(), before);
}

#[test]
fn query_before_the_first_write_is_skipped_if_the_database_is_unchanged() {
    let mut database = create_customers(TestDatabase::new());
    database.reverse_scans();
    let mut client = database.begin_transaction();
    client.run("SAVEPOINT nested");
    assert_eq!(client.run("SELECT name FROM customer"), "['ann';'bob']");
    client.run("INSERT INTO invoice(customer) VALUES('ann')");
    assert!(!database.apply_commit(&client.entry, false));
    assert!(database.apply_commit(&client.entry, true));
}

#[test]
fn every_kind_of_query_after_a_write_commits() {
    let mut database = TestDatabase::with_follower();
    database.apply_write(
        "CREATE TABLE t(a); CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES('red'), ('red fox');
         CREATE VIRTUAL TABLE terms USING fts5vocab(notes, row); CREATE VIRTUAL TABLE old USING fts4(body);
         INSERT INTO old VALUES('red'); CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)",
    );
    for query in [
        "SELECT random(), randomblob(4), datetime('now', 'subsec'), changes(), total_changes(), last_insert_rowid()",
        "SELECT rank, highlight(notes, 0, '[', ']') FROM notes('red') ORDER BY rank",
        "SELECT notes FROM notes",
        "SELECT a.notes, b.notes FROM notes AS a, notes AS b",
        "SELECT notes FROM notes('*id')",
        "SELECT notes FROM notes('*reads')",
        "SELECT * FROM terms",
        "SELECT old, matchinfo(old), snippet(old) FROM old WHERE old MATCH 'red'",
        "SELECT * FROM boxes",
        "SELECT * FROM sqlite_schema",
        "SELECT * FROM pragma_table_list",
        "PRAGMA page_count",
        "EXPLAIN SELECT * FROM notes",
        "SELECT json('not json')",
        "SELECT zeroblob(1000000) FROM (WITH c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c LIMIT 300) SELECT * FROM c)",
    ] {
        // Only the leader's write connection has run this query before.
        database.writer.without_authorizer(|connection| {
            let count = connection.query_row("SELECT count(*) FROM notes('fox')", [], |row| row.get::<_, i64>(0));
            assert_eq!(count.unwrap(), 1);
        });
        let mut client = database.begin_transaction();
        client.run("INSERT INTO t VALUES(1)");
        client.try_run(query).unwrap();
        assert!(database.apply_commit(&client.entry, true), "{query}");
    }
}

#[test]
fn follower_commits_the_same_rows_even_if_it_inserts_them_in_another_order() {
    let mut database = create_customers(TestDatabase::with_follower());
    database.follower.as_ref().unwrap().reverse_scans();
    let mut client = database.begin_transaction();
    assert_eq!(client.run("INSERT INTO invoice SELECT id, name FROM customer"), "2/2");
    assert!(database.apply_commit(&client.entry, true));
}
