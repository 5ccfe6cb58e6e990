//! Generates requests that are hard to execute deterministically. Some depend on the clock, on random numbers, on
//! earlier statements on the same connection, or on how a node groups log entries into batches. Others contain a
//! statement whose failure also rolls back earlier statements.
//!
//! The recorded history does not track the effects of these requests. The only requirement is that they have the same
//! effect on every node (invariant D3).

use protocol::request::Statement;

use crate::rng::SeededRng;

/// The statements of a request, and whether the request is atomic.
pub type EdgeCaseRequest = (Vec<Statement>, bool);

/// Schema for the statements in `SINGLE_STATEMENTS` and `STATEMENT_GROUPS`.
const EDGE_CASE_SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS odd(id INTEGER PRIMARY KEY, a, b UNIQUE, c AS (a || '-' || b) STORED, at DEFAULT (datetime('now')));
CREATE TABLE IF NOT EXISTS child(id INTEGER PRIMARY KEY, odd INTEGER REFERENCES odd(id) DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE IF NOT EXISTS seen(id INTEGER PRIMARY KEY AUTOINCREMENT, rowid_before, changes_before, total_before, x);
CREATE TABLE IF NOT EXISTS exhausted(id INTEGER PRIMARY KEY AUTOINCREMENT, x);
CREATE VIRTUAL TABLE IF NOT EXISTS docs USING fts5(body);
CREATE VIRTUAL TABLE IF NOT EXISTS box USING rtree(id, x0, x1);
CREATE TRIGGER IF NOT EXISTS odd_rejects BEFORE INSERT ON odd WHEN NEW.a = 13 BEGIN
  SELECT RAISE(ROLLBACK, 'thirteen');
END;
CREATE TRIGGER IF NOT EXISTS odd_ignores BEFORE INSERT ON odd WHEN NEW.a = 17 BEGIN
  SELECT RAISE(IGNORE);
END";

/// Statements that can be sent on their own.
const SINGLE_STATEMENTS: &[&str] = &[
    "INSERT OR ROLLBACK INTO odd(a, b) VALUES(abs(random()) % 20, abs(random()) % 50)",
    "INSERT OR REPLACE INTO odd(a, b) VALUES(abs(random()) % 20, abs(random()) % 50) RETURNING *",
    "INSERT OR FAIL INTO odd(a, b) SELECT abs(random()) % 20, abs(random()) % 50 FROM (SELECT 1 UNION ALL SELECT 2)",
    "INSERT INTO odd(a, b) VALUES(1, abs(random()) % 50) ON CONFLICT(b) DO UPDATE SET a = excluded.a + 1",
    "DELETE FROM odd WHERE id IN (SELECT id FROM odd ORDER BY random() LIMIT 3)",
    "UPDATE OR IGNORE odd SET b = abs(random()) % 50 WHERE id % 3 = 0",
    "INSERT INTO seen(rowid_before, changes_before, total_before, x)
     VALUES(last_insert_rowid(), changes(), total_changes(), sqrt(abs(random()) % 1000) * sin(julianday('now')))",
    "INSERT INTO docs(body) VALUES(hex(randomblob(6)) || ' ' || strftime('%s %f', 'now') || ' word' || abs(random()) % 9)",
    "INSERT INTO docs(docs) VALUES('optimize')",
    "INSERT INTO docs(docs) VALUES('no such command')",
    "INSERT INTO docs(docs, rank) VALUES('merge', 16)",
    "DELETE FROM docs WHERE docs MATCH 'word' || abs(random()) % 9",
    "INSERT OR REPLACE INTO box VALUES(abs(random()) % 40, abs(random()) % 100, 200)",
    "INSERT INTO child(odd) VALUES(abs(random()) % 9)",
    "PRAGMA user_version = 7",
    "ANALYZE",
    "REINDEX",
    "PRAGMA optimize",
    "CREATE TABLE IF NOT EXISTS extra(x, y)",
    "INSERT INTO extra SELECT value, random() FROM json_each('[1,2,3]')",
    "CREATE INDEX IF NOT EXISTS extra_x ON extra(x, lower(y))",
    "ALTER TABLE extra RENAME COLUMN x TO z",
    "DROP TABLE IF EXISTS extra",
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 60)
     INSERT INTO seen(x) SELECT hex(randomblob(i)) FROM n",
    "DELETE FROM seen WHERE id < (SELECT max(id) FROM seen) - 100",
    "INSERT INTO seen(x) SELECT localtime FROM (SELECT datetime('now', 'localtime') AS localtime)",
    // The next four statements require the `uuid` and vector search extensions.
    "INSERT INTO seen(x) SELECT uuid() FROM odd WHERE b REGEXP '[1-4]$'",
    "CREATE VIRTUAL TABLE IF NOT EXISTS near USING vec0(at float[2])",
    "INSERT INTO near(at) VALUES(json_array(abs(random()) % 9, abs(random()) % 9))",
    "DELETE FROM near WHERE rowid IN (SELECT rowid FROM near WHERE at MATCH '[1, 2]' AND k = 2)",
    // After the first of these statements, the second fails with `SQLITE_FULL`, which rolls back SQLite's transaction.
    "INSERT OR REPLACE INTO exhausted VALUES(9223372036854775807, random())",
    "INSERT INTO exhausted(x) VALUES(random())",
    "INSERT INTO nowhere VALUES(1)",
    "this is no statement",
];

/// Multi-statement requests, many of which contain a statement that fails. They are sent both atomically and
/// non-atomically.
const STATEMENT_GROUPS: &[&[&str]] = &[
    &[
        "PRAGMA defer_foreign_keys = 1",
        "INSERT INTO child(odd) VALUES(-1)",
        "DELETE FROM child WHERE odd = -1",
    ],
    &[
        "INSERT INTO child(odd) VALUES(-1)",
        "INSERT INTO seen(x) VALUES('after a dangling child')",
    ],
    &[
        "INSERT INTO seen(x) VALUES('before thirteen')",
        "INSERT INTO odd(a, b) VALUES(13, random())",
    ],
    &[
        "INSERT INTO docs(body) VALUES('one'), ('two')",
        "INSERT OR ROLLBACK INTO odd(id, b) VALUES(1, 1), (1, 2)",
    ],
    &[
        "INSERT INTO seen(x) VALUES(last_insert_rowid())",
        "INSERT INTO seen(x) VALUES(changes())",
    ],
    &[
        "UPDATE odd SET a = a + 1",
        "INSERT INTO odd(a, b) VALUES(17, 1)",
        "INSERT INTO seen(x) VALUES(changes())",
    ],
    // SQLite normally uses its own random number generator for the next three groups.
    &[
        "CREATE TABLE wide AS SELECT id, id, id, id, id, id, id FROM child",
        "INSERT INTO seen(x) SELECT name FROM pragma_table_info('wide')",
        "DROP TABLE wide",
    ],
    &[
        "INSERT INTO child(id) VALUES(9223372036854775807), (NULL)",
        "INSERT INTO seen(x) VALUES(last_insert_rowid())",
    ],
    &["INSERT INTO seen(x) VALUES(fts5_locale('en', 'word'))"],
    &[
        "CREATE TABLE t(x); INSERT INTO t VALUES(1)",
        "INSERT INTO t VALUES(random())",
        "DROP TABLE t",
    ],
];

/// Generates a request. The cluster must have executed [`schema_statement`] first.
pub fn random_request(rng: &mut SeededRng) -> EdgeCaseRequest {
    if rng.one_in(2) {
        let single = *rng.pick(SINGLE_STATEMENTS);
        return (vec![Statement::new(single)], true);
    }
    let group = *rng.pick(STATEMENT_GROUPS);
    let mut statements: Vec<Statement> = group.iter().map(|sql| Statement::new(*sql)).collect();
    if rng.one_in(3) {
        statements.push(Statement::new(*rng.pick(SINGLE_STATEMENTS)));
    }
    (statements, rng.one_in(2))
}

/// Returns the statement that creates the schema that [`random_request`] requires.
pub fn schema_statement() -> Statement {
    Statement::new(EDGE_CASE_SCHEMA)
}
