//! Tests that a failed write has the same effect in a fork, on the leader and on a follower.

use super::TestDatabase;

#[test]
fn failed_cascade_is_rolled_back() {
    for child in [
        "CREATE TABLE item(cart REFERENCES cart ON DELETE SET NULL);
         CREATE TRIGGER keep BEFORE UPDATE ON item BEGIN SELECT RAISE(IGNORE); END",
        "CREATE TABLE item(cart INT REFERENCES cart ON DELETE CASCADE);
         CREATE TRIGGER keep BEFORE DELETE ON item BEGIN SELECT RAISE(IGNORE); END",
    ] {
        let mut database = TestDatabase::with_follower();
        database.apply_write("CREATE TABLE cart(id INT PRIMARY KEY); INSERT INTO cart VALUES(1), (2)");
        database.apply_write(child);
        database.apply_write("INSERT INTO item VALUES(1), ('2')");
        let before = database.dump_content();
        for sql in ["DELETE FROM cart WHERE id = 2", "DELETE FROM cart"] {
            let mut client = database.begin_transaction();
            assert_eq!(client.run(sql), "!787 FOREIGN KEY constraint failed");
            let inserted = client.run("INSERT OR IGNORE INTO cart VALUES(2)");
            assert!(database.apply_commit(&client.entry, true));
            assert_eq!(inserted, "0/0");
            assert_eq!(database.dump_content(), before);
        }
    }
}

#[test]
fn or_fail_and_raise_fail_keep_earlier_rows() {
    let mut database = TestDatabase::with_follower();
    database.apply_write(
        "CREATE TABLE t(a UNIQUE); CREATE TABLE guarded(a);
         CREATE TRIGGER stop AFTER INSERT ON guarded BEGIN SELECT RAISE(FAIL, 'stop'); END",
    );
    let mut client = database.begin_transaction();
    assert!(client.run("INSERT OR FAIL INTO t VALUES(1), (1)").starts_with('!'));
    assert!(client.run("INSERT INTO guarded VALUES(2), (3)").starts_with('!'));
    assert_eq!(client.run("SELECT * FROM t, guarded"), "[1,2]");
    assert!(database.apply_commit(&client.entry, false));
}

#[test]
fn failed_write_is_replayed_if_it_can_affect_a_full_text_index() {
    let mut database = TestDatabase::with_follower();
    database.apply_write(
        "CREATE TABLE t(a NOT NULL); CREATE VIRTUAL TABLE old USING fts4(a); CREATE VIRTUAL TABLE new USING fts5(a);
         INSERT INTO new VALUES('one')",
    );
    let mut client = database.begin_transaction();
    assert_eq!(client.try_run("INSERT INTO t VALUES(NULL)").unwrap().effect, None);
    client.run("INSERT INTO old VALUES('one')");
    for sql in ["INSERT INTO t VALUES(NULL)", "INSERT INTO new(rowid) VALUES(1)"] {
        let failed = client.try_run(sql).unwrap();
        assert!(failed.result.error().is_some() && failed.effect.is_some(), "{sql}");
    }
    assert!(database.apply_commit(&client.entry, true));
}
