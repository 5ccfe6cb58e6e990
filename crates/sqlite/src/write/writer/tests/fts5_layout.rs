//! Tests that the layout of an FTS5 index does not reach the result of a write.

use super::{Fixture, query_with_plain_sqlite};

fn create_database() -> Fixture {
    let mut db = Fixture::new();
    db.execute(
        "CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('one two');
         CREATE VIRTUAL TABLE terms USING fts5vocab(f, row); CREATE TABLE t(id INTEGER PRIMARY KEY, block BLOB)",
    );
    db
}

#[test]
fn counters_and_statistics_do_not_depend_on_the_layout() {
    let [small_pages, large_pages] = [32, 4000].map(|page_bytes| {
        let mut db = create_database();
        db.execute(&format!("INSERT INTO f(f, rank) VALUES('pgsz', {page_bytes})"));
        [
            "INSERT INTO f VALUES(hex(randomblob(40))), (hex(randomblob(40)))",
            "UPDATE f SET a = a || ' three'",
            "INSERT INTO f(f, rank) VALUES('merge', -1)",
            "INSERT INTO f(f) VALUES('optimize')",
            "DELETE FROM f WHERE rowid = 1",
            "ANALYZE; SELECT * FROM sqlite_stat1",
            "INSERT INTO f(f) VALUES('rebuild')",
            "VACUUM",
        ]
        .map(|sql| {
            let result = db.request(sql);
            assert!(!result.starts_with('!'), "{sql}: {result}");
            result + &db.request("SELECT last_insert_rowid(), total_changes()")
        })
    });
    assert_eq!(small_pages, large_pages);
    assert_eq!(Fixture::new().execute("CREATE VIRTUAL TABLE f USING fts5(a)"), "0/0");
}

#[test]
fn rows_without_tokens_are_not_counted_later() {
    let [running, restarted] = [false, true].map(|restarts| {
        let mut db = Fixture::new();
        db.execute("CREATE VIRTUAL TABLE f USING fts5(a, content='', contentless_delete=1); INSERT INTO f VALUES('')");
        if restarts {
            db = db.reopen();
        }
        assert_eq!(db.execute("INSERT INTO f VALUES('one')"), "2/1");
        query_with_plain_sqlite(&db.path(), "SELECT hex(block) FROM f_data WHERE id = 10")
    });
    assert_eq!(running, restarted);
}

#[test]
fn write_cannot_read_or_constrain_the_layout() {
    let mut db = create_database();
    let schema = db.request("SELECT sql FROM sqlite_schema");
    for sql in [
        "INSERT INTO t SELECT * FROM f_data",
        "INSERT INTO t(id) SELECT count(*) FROM main.F_IDX",
        "DELETE FROM t WHERE (id, block) IN f_data",
        "INSERT INTO t(id) SELECT x.id FROM (SELECT 10 AS id) AS x JOIN f_data USING(id)",
        "UPDATE t SET block = d.block FROM f_data AS d",
        "CREATE TABLE c AS SELECT * FROM f_idx",
        "CREATE TEMP TABLE f(a); INSERT INTO t SELECT * FROM f_data",
        "CREATE VIEW v AS SELECT * FROM f_data; INSERT INTO t SELECT * FROM v",
        "CREATE TRIGGER r AFTER DELETE ON t BEGIN SELECT 1 FROM f_data; END; DELETE FROM t",
        "CREATE VIRTUAL TABLE g USING fts5(block, content=f_data); INSERT INTO g(g) VALUES('rebuild')",
        "CREATE VIRTUAL TABLE g USING fts4(block, content=f_data); INSERT INTO t(block) SELECT * FROM g",
        "CREATE UNIQUE INDEX i ON f_data(id > 1)",
        "CREATE TABLE c(a REFERENCES F_Data)",
        "CREATE TABLE c(a REFERENCES f_data); DROP TABLE c",
        "ALTER TABLE t ADD c REFERENCES f_data",
        "ALTER TABLE t ALTER COLUMN block TO block REFERENCES f_data",
        "CREATE TABLE c(a REFERENCES g_data); CREATE VIRTUAL TABLE g USING fts5(a)",
        "CREATE TABLE c(a REFERENCES g_data); ALTER TABLE f RENAME TO g",
        "CREATE TEMP TABLE f(a); CREATE TRIGGER r AFTER INSERT ON f_data BEGIN SELECT 1; END",
    ] {
        let result = db.request(sql);
        let reasons = ["layout of an FTS5 index", "shadow table", "may not be indexed"];
        assert!(reasons.iter().any(|reason| result.contains(reason)), "{sql}: {result}");
        assert_eq!(db.request("SELECT sql FROM sqlite_schema"), schema, "{sql}");
    }
}

/// Before SQLite 3.55, `fts5vocab` had a row ID, which depended on the layout.
#[test]
fn vocabulary_has_no_row_id() {
    let result = create_database().request("INSERT INTO t(id) SELECT oid FROM terms");
    assert!(result.contains("no such column"), "{result}");
}

#[test]
fn other_tables_are_not_restricted() {
    let mut db = create_database();
    for sql in [
        "INSERT INTO t(block) SELECT term FROM terms",
        "INSERT INTO t(block) SELECT c0 FROM f_content JOIN f_docsize USING(id)",
        "CREATE VIEW size AS SELECT count(*) FROM f_data; ALTER TABLE t ADD c; ALTER TABLE t RENAME c TO d",
        "CREATE VIRTUAL TABLE x USING fts4(a); CREATE TABLE x_data(id PRIMARY KEY, parent REFERENCES x_data)",
        "CREATE INDEX i ON x_data(parent)",
    ] {
        let result = db.execute(sql);
        assert!(!result.starts_with('!'), "{sql}: {result}");
    }
    assert_eq!(db.execute("INSERT INTO x_data(id) SELECT count(*) FROM x_data"), "1/1");
}
