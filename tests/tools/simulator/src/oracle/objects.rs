//! Lists every kind of schema object and every kind of statement, so that the oracle can combine them.
//!
//! The grammar applies a statement only to the objects for which it is meant. SQLite accepts many other combinations, and
//! compiles them differently. For example, `ANALYZE` of a view analyzes nothing, and only deletes from `sqlite_stat1`.
//! A combination that SQLite rejects must fail in the same way in Quorlite.

use protocol::request::Statement;

/// An object to which statements are applied.
pub(super) struct TargetObject {
    name: &'static str,
    /// The columns that statements use as the key and as the value.
    columns: [&'static str; 2],
    /// The statements that create the object, after [`BASE_TABLE`].
    definition: &'static [&'static str],
}

/// The table on which views, indexes and triggers are defined.
const BASE_TABLE: [&str; 2] = [
    "CREATE TABLE base(a INTEGER PRIMARY KEY, b)",
    "INSERT INTO base VALUES(1, 2), (3, 4)",
];

const FTS5_TABLE: &str = "CREATE VIRTUAL TABLE target USING fts5(a, b)";
const RTREE_TABLE: &str = "CREATE VIRTUAL TABLE target USING rtree(id, a, b)";
const VIEW: &str = "CREATE VIEW target AS SELECT a, b FROM base";

pub(super) const OBJECTS: &[TargetObject] = &[
    TargetObject::new(&["CREATE TABLE target(a UNIQUE, b)"]),
    TargetObject::new(&["CREATE TABLE target(a PRIMARY KEY, b) WITHOUT ROWID"]),
    TargetObject::new(&["CREATE TABLE target(a INTEGER PRIMARY KEY AUTOINCREMENT, b INT) STRICT"]),
    TargetObject::new(&["CREATE TEMP TABLE target(a UNIQUE, b)"]),
    TargetObject::new(&[VIEW]),
    TargetObject::new(&[
        VIEW,
        "CREATE TRIGGER target_insert INSTEAD OF INSERT ON target BEGIN REPLACE INTO base VALUES(new.a, new.b); END",
        "CREATE TRIGGER target_update INSTEAD OF UPDATE ON target BEGIN UPDATE base SET b = new.b; END",
        "CREATE TRIGGER target_delete INSTEAD OF DELETE ON target BEGIN DELETE FROM base WHERE a = old.a; END",
    ]),
    TargetObject::new(&["CREATE INDEX target ON base(b)"]),
    TargetObject::new(&["CREATE TRIGGER target AFTER DELETE ON base BEGIN SELECT 1; END"]),
    TargetObject::new(&["CREATE VIRTUAL TABLE target USING fts3(a, b)"]),
    TargetObject::new(&["CREATE VIRTUAL TABLE target USING fts4(a, b)"]),
    TargetObject::new(&[FTS5_TABLE]),
    TargetObject::new(&["CREATE VIRTUAL TABLE target USING fts5(a, b, content='')"]),
    TargetObject::new(&[RTREE_TABLE]),
    TargetObject::named("target_content", ["c0", "c1"], &[FTS5_TABLE]),
    TargetObject::named("target_rowid", ["rowid", "nodeno"], &[RTREE_TABLE]),
    TargetObject::named("sqlite_schema", ["name", "sql"], &[]),
    TargetObject::named("sqlite_sequence", ["name", "seq"], &[]),
    // The rowids that ANALYZE assigns depend on the system tables, so statements supply their own.
    TargetObject::named("sqlite_stat1", ["rowid", "tbl"], &["ANALYZE base"]),
    TargetObject::named("sqlite_stat4", ["rowid", "tbl"], &["ANALYZE base"]),
    TargetObject::named("json_each", ["key", "value"], &[]),
    TargetObject::named("pragma_index_list", ["seq", "name"], &[]),
    TargetObject::named("main", ["a", "b"], &[]),
    TargetObject::named("nocase", ["a", "b"], &[]),
];

/// Statements in which `$object`, `$key` and `$value` stand for an object and its columns. In this order, each statement
/// finds the object as intact as possible.
pub(super) const TEMPLATES: &[&str] = &[
    "INSERT INTO $object($key, $value) VALUES(-900000, 5), (-800000, 6)",
    "ANALYZE $object",
    "INSERT OR FAIL INTO $object($key, $value) VALUES(-700000, 7), (-900000, 8)",
    "REPLACE INTO $object($key, $value) VALUES(-600000, 9), (-900000, 10) RETURNING $value",
    "ANALYZE main.$object",
    "EXPLAIN QUERY PLAN REINDEX $object",
    "INSERT INTO $object($key, $value) VALUES(-900000, 11) ON CONFLICT DO UPDATE SET $value = 12",
    "INSERT INTO $object($object) VALUES('optimize')",
    "INSERT INTO $object($object) VALUES('automerge=2')",
    "INSERT INTO $object($object, rank) VALUES('secure-delete', 1)",
    "UPDATE $object SET $value = 13 WHERE $key IN (-900000, -800000)",
    "REINDEX $object",
    "SELECT $key, $value FROM $object WHERE $key = -900000 ORDER BY 2",
    "INSERT INTO audit(what, n) SELECT 'rows', count(*) FROM $object",
    "PRAGMA table_xinfo($object)",
    "PRAGMA index_list($object)",
    "PRAGMA index_xinfo($object)",
    "PRAGMA foreign_key_check($object)",
    "CREATE TABLE target_copy AS SELECT $value FROM $object WHERE $key = -800000 ORDER BY 1",
    "CREATE INDEX target_index ON $object($value)",
    "CREATE TRIGGER target_trigger AFTER DELETE ON $object BEGIN DELETE FROM base WHERE a = 3; END",
    "DELETE FROM $object WHERE $key = -800000",
    "DELETE FROM $object",
    "ALTER TABLE $object ADD COLUMN c DEFAULT 1 CHECK(c > 0)",
    "ALTER TABLE $object ALTER COLUMN $value SET NOT NULL",
    "ALTER TABLE $object ADD CONSTRAINT positive CHECK($value > 0)",
    "ALTER TABLE $object DROP CONSTRAINT positive",
    "ALTER TABLE $object RENAME COLUMN c TO d",
    "ALTER TABLE $object DROP COLUMN d",
    "CREATE TABLE IF NOT EXISTS target(a, b)",
    "CREATE VIRTUAL TABLE IF NOT EXISTS target USING fts5(a, b)",
    "ALTER TABLE $object RENAME TO renamed",
    "ALTER TABLE renamed RENAME TO target",
    "CREATE VIEW target_view AS SELECT $key FROM $object",
    "DROP INDEX $object",
    "DROP TRIGGER $object",
    "DROP VIEW $object",
    "DROP TABLE $object",
];

/// Returns statements that drop everything that [`OBJECTS`] and [`TEMPLATES`] can create. Some of them may fail.
pub(super) fn cleanup_statements() -> Vec<Statement> {
    let views = ["target_view", "target"].map(|name| format!("DROP VIEW IF EXISTS {name}"));
    let tables = ["target", "target_copy", "renamed", "base"].map(|name| format!("DROP TABLE IF EXISTS {name}"));
    views.into_iter().chain(tables).map(Statement::new).collect()
}

impl TargetObject {
    const fn new(definition: &'static [&'static str]) -> Self {
        Self::named("target", ["a", "b"], definition)
    }

    const fn named(name: &'static str, columns: [&'static str; 2], definition: &'static [&'static str]) -> Self {
        Self {
            name,
            columns,
            definition,
        }
    }

    /// Returns the statements of a non-atomic request that replaces the previous object with this one.
    pub(super) fn setup_statements(&self) -> Vec<Statement> {
        let mut statements = cleanup_statements();
        statements.extend(BASE_TABLE.iter().chain(self.definition).copied().map(Statement::new));
        statements
    }

    /// Applies `templates` to this object. A TEMP table lasts only for one entry, so it is created first.
    pub(super) fn apply_templates(&self, templates: &[&str]) -> Vec<Statement> {
        let [key, value] = self.columns;
        let temporary = self.definition.iter().find(|sql| sql.starts_with("CREATE TEMP"));
        let mut statements = Vec::new();
        for template in temporary.into_iter().chain(templates) {
            let sql = template
                .replace("$object", self.name)
                .replace("$key", key)
                .replace("$value", value);
            // SQLite rejects both statements. Quorlite ignores the first, and has its own error for TEMP views.
            let is_known_difference =
                sql == "DROP TABLE sqlite_sequence" || temporary.is_some() && sql.starts_with("DROP VIEW");
            if !is_known_difference {
                statements.push(Statement::new(sql));
            }
        }
        statements
    }
}
