//! Tests that exactly the committed changes are captured.

use prost::Message;
use protocol::changes::{ChangeGroup, ChangeKind};
use protocol::request::{Cell, RequestKind, Statement, Value, WriteRequest};

use crate::connection::open::DatabaseOptions;
use crate::write::attempt::{AttemptOutcome, RetryState};
use crate::write::statement::unit::SavepointPolicy;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

struct Fixture {
    writer: DatabaseWriter,
    _dir: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = DatabaseWriter::open(&dir.path().join("db.sqlite"), &DatabaseOptions::default()).unwrap();
        writer.set_change_capture(true);
        Self { writer, _dir: dir }
    }

    /// Runs one request in its own transaction and returns its change groups.
    fn capture_groups(&mut self, atomic: bool, sql: &[&str]) -> Vec<ChangeGroup> {
        let write = WriteRequest {
            statements: sql.iter().map(|sql| Statement::new(*sql)).collect(),
            atomic,
            kind: RequestKind::Execute as i32,
            clock_us: 1_700_000_000_000_000,
            ..WriteRequest::default()
        };
        let mut policy = SavepointPolicy::AsNeeded;
        let mut state = RetryState::default();
        let transaction = loop {
            let mut transaction = WriteTransaction::begin(&mut self.writer).unwrap();
            match transaction.run(&write, policy, std::mem::take(&mut state)).unwrap() {
                AttemptOutcome::Done(_) => break transaction,
                AttemptOutcome::NeedsSavepoints => {}
                AttemptOutcome::RolledBack(retry_state) => state = retry_state,
            }
            policy = SavepointPolicy::Always;
            transaction.rollback().unwrap();
        };
        let mut groups = Vec::new();
        let taken = transaction.take_changes(7, |mut group| {
            let length = group.limit();
            let mut bytes = Vec::new();
            assert_eq!(std::io::Read::read_to_end(&mut group, &mut bytes)? as u64, length);
            groups.push(ChangeGroup::decode(bytes.as_slice())?);
            Ok(())
        });
        taken.unwrap();
        transaction.commit_and_publish().unwrap().unwrap();
        groups
    }

    /// Runs one request and returns its changes, formatted by [`format_changes`].
    fn capture_changes(&mut self, atomic: bool, sql: &[&str]) -> Vec<String> {
        self.capture_groups(atomic, sql)
            .iter()
            .flat_map(format_changes)
            .collect()
    }
}

/// Formats each change on one line: `+` for an insert, `-` for a delete, `~` for an update, or a schema change's SQL.
fn format_changes(group: &ChangeGroup) -> Vec<String> {
    assert_eq!(group.index, 7);
    let change = |change: &protocol::changes::Change| {
        if change.kind() == ChangeKind::Schema {
            return change.sql.clone();
        }
        let table = &group.tables[change.table as usize];
        let row = |cells: &[Cell]| {
            let cells = table.columns.iter().zip(cells);
            let cells: Vec<String> = cells
                .map(|(name, cell)| format!("{name}={}", format_cell(cell)))
                .collect();
            format!("({})", cells.join(" "))
        };
        let before = row(&change.before);
        let after = row(&change.after);
        match change.kind() {
            ChangeKind::Insert => format!("+{} {} {after}", table.name, change.new_row_id),
            ChangeKind::Delete => format!("-{} {} {before}", table.name, change.old_row_id),
            ChangeKind::Redefined | ChangeKind::Renamed => format!("{:?} {}", change.kind(), table.name),
            _ => format!(
                "~{} {}>{} {before} {after}",
                table.name, change.old_row_id, change.new_row_id
            ),
        }
    };
    group.changes.iter().map(change).collect()
}

fn format_cell(cell: &Cell) -> String {
    match &cell.value {
        None => "NULL".to_owned(),
        Some(Value::Integer(value)) => value.to_string(),
        Some(Value::Real(value)) => format!("{value:?}"),
        Some(Value::Text(text)) => format!("'{text}'"),
        Some(Value::Blob(bytes) | Value::InvalidText(bytes)) => format!("x'{}'", bytes.len()),
    }
}

#[test]
fn captured_rows_reflect_schema_changes_in_the_same_request() {
    let mut db = Fixture::new();
    assert_eq!(
        db.capture_changes(
            true,
            &[
                "CREATE TABLE t(id INTEGER PRIMARY KEY, a REAL, b, c AS (a+1), d AS (a+2) STORED)",
                "INSERT INTO t(a, b) VALUES(1, 'x'), (2.5, x'00ff')",
                "ALTER TABLE t ADD COLUMN e DEFAULT 9",
                "UPDATE t SET b=NULL WHERE id=1",
            ]
        ),
        [
            "CREATE TABLE t(id INTEGER PRIMARY KEY, a REAL, b, c AS (a+1), d AS (a+2) STORED)",
            "+t 1 (id=1 a=1.0 b='x' d=3.0)",
            "+t 2 (id=2 a=2.5 b=x'2' d=4.5)",
            "ALTER TABLE t ADD COLUMN e DEFAULT 9",
            "Redefined t",
            "~t 1>1 (id=1 a=1.0 b='x' d=3.0 e=9) (id=1 a=1.0 b=NULL d=3.0 e=9)",
        ]
    );
}

#[test]
fn every_row_of_a_delete_without_where_is_captured() {
    let mut db = Fixture::new();
    db.capture_changes(false, &["CREATE TABLE t(a)", "INSERT INTO t VALUES(1),(2)"]);
    assert_eq!(
        db.capture_changes(false, &["DELETE FROM t"]),
        ["-t 1 (a=1)", "-t 2 (a=2)"]
    );
    db.capture_changes(false, &["INSERT INTO t VALUES(1),(2)"]);
    db.writer.set_change_capture(false);
    assert_eq!(db.capture_changes(false, &["DELETE FROM t"]), [""; 0]);
    db.writer.set_change_capture(true);
    db.capture_changes(false, &["INSERT INTO t VALUES(3)"]);
    assert_eq!(db.capture_changes(false, &["DELETE FROM t"]), ["-t 1 (a=3)"]);
}

#[test]
fn changes_from_triggers_replace_and_without_rowid_tables_are_captured() {
    let mut db = Fixture::new();
    db.capture_changes(
        false,
        &[
            "CREATE TABLE t(k TEXT PRIMARY KEY, v) WITHOUT ROWID",
            "CREATE TABLE log(x)",
            "CREATE TRIGGER g AFTER UPDATE ON t BEGIN INSERT INTO log VALUES(new.k); END",
            "INSERT INTO t VALUES('a', 1)",
        ],
    );
    assert_eq!(
        db.capture_changes(
            false,
            &[
                "INSERT INTO t VALUES('a', 2) ON CONFLICT DO UPDATE SET v=excluded.v",
                "REPLACE INTO t VALUES('a', 3)"
            ]
        ),
        [
            "~t 0>0 (k='a' v=1) (k='a' v=2)",
            "+log 1 (x='a')",
            "-t 0 (k='a' v=2)",
            "+t 0 (k='a' v=3)",
        ]
    );
}

#[test]
fn rolled_back_changes_are_discarded() {
    let mut db = Fixture::new();
    db.capture_changes(false, &["CREATE TABLE t(a UNIQUE)", "CREATE TABLE u(a)"]);
    // The request includes a failed statement, and an `OR FAIL` statement that keeps the rows before the failure.
    assert_eq!(
        db.capture_changes(
            false,
            &[
                "INSERT INTO t VALUES(1)",
                "INSERT INTO t VALUES(2),(3),(1)",
                "INSERT OR FAIL INTO t VALUES(4),(1)",
                "INSERT OR IGNORE INTO t VALUES(5),(1)",
                // This statement never runs, because its parameter has no value.
                "INSERT INTO u VALUES(?)",
            ]
        ),
        ["+t 1 (a=1)", "+t 2 (a=4)", "+t 3 (a=5)"]
    );
    // A failed atomic request, then a request that rolls back the whole transaction.
    assert_eq!(
        db.capture_changes(true, &["INSERT INTO t VALUES(6)", "INSERT INTO t VALUES(1)"]),
        [""; 0]
    );
    assert_eq!(
        db.capture_changes(
            false,
            &["INSERT INTO t VALUES(6)", "INSERT OR ROLLBACK INTO t VALUES(1)"]
        ),
        ["+t 4 (a=6)"]
    );
    assert_eq!(
        db.capture_changes(false, &["DROP TABLE t"]),
        ["DROP TABLE t", "Redefined t"]
    );
}

#[test]
fn large_entry_is_split_into_groups() {
    let mut db = Fixture::new();
    db.capture_changes(false, &["CREATE TABLE t(a, b)"]);
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<90) \
                INSERT INTO t SELECT i, zeroblob(100000) FROM n";
    let groups = db.capture_groups(false, &[rows, "INSERT INTO t VALUES(0, 0)", "INSERT INTO x VALUES(1)"]);
    let more: Vec<bool> = groups.iter().map(|group| group.has_more).collect();
    assert_eq!(more, [true, true, false]);
    let rows: Vec<String> = groups.iter().flat_map(format_changes).collect();
    assert_eq!(rows.len(), 91);
    assert_eq!(rows[89], "+t 90 (a=90 b=x'100000')");
    // Changes are discarded even after they have spilled to a file.
    assert_eq!(
        db.capture_changes(true, &[&large_insert_sql(60), "INSERT INTO x VALUES(1)"]),
        [""; 0]
    );
}

#[test]
fn oversized_row_is_not_split() {
    let mut db = Fixture::new();
    db.capture_changes(false, &["CREATE TABLE t(a UNIQUE, b)"]);
    let failing = "INSERT INTO t VALUES(3, zeroblob(9000000)), (1, 0)";
    let statements = [
        "INSERT INTO t VALUES(1, 1)",
        failing,
        "INSERT INTO t VALUES(zeroblob(5000000), 2), (4, 4)",
        failing,
    ];
    let groups: Vec<Vec<String>> = db
        .capture_groups(false, &statements)
        .iter()
        .map(format_changes)
        .collect();
    assert_eq!(
        groups,
        [&["+t 1 (a=1 b=1)", "+t 2 (a=x'5000000' b=2)"][..], &["+t 3 (a=4 b=4)"]]
    );
}

#[test]
fn many_small_rows_are_split_into_groups() {
    let mut db = Fixture::new();
    db.capture_changes(false, &["CREATE TABLE t(a)"]);
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<90000) INSERT INTO t SELECT NULL FROM n";
    let counts: Vec<usize> = db
        .capture_groups(false, &[rows])
        .iter()
        .map(|group| group.changes.len())
        .collect();
    assert_eq!(counts, [40_000, 40_000, 10_000]);
}

fn large_insert_sql(count: u32) -> String {
    format!(
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<{count}) INSERT INTO t SELECT i, zeroblob(100000) FROM n"
    )
}

#[test]
fn rows_inserted_by_create_table_as_are_captured() {
    let mut db = Fixture::new();
    let copy = "CREATE TABLE IF NOT EXISTS \"a\"\"b\" AS SELECT 7 AS rowid, 'x' AS name UNION ALL SELECT 3, NULL";
    assert_eq!(
        db.capture_changes(true, &[copy]),
        [
            "CREATE TABLE \"a\"\"b\"(rowid,name)",
            "+a\"b 1 (rowid=7 name='x')",
            "+a\"b 2 (rowid=3 name=NULL)"
        ]
    );
    assert_eq!(db.capture_changes(true, &[copy]), [""; 0]);
    let failing = ["CREATE TABLE c AS SELECT 1", "INSERT INTO missing VALUES(1)"];
    assert_eq!(db.capture_changes(true, &failing), [""; 0]);
}

#[test]
fn rows_that_a_failed_statement_keeps_are_captured() {
    let mut db = Fixture::new();
    let schema = "CREATE TABLE t(id INTEGER PRIMARY KEY); CREATE TABLE audit(note); INSERT INTO t VALUES(1); \
                  CREATE TRIGGER u BEFORE UPDATE ON t BEGIN INSERT INTO audit VALUES('u'); SELECT RAISE(FAIL, 'no'); END; \
                  CREATE TRIGGER d BEFORE DELETE ON t BEGIN INSERT INTO audit VALUES('d'); SELECT RAISE(ABORT, 'no'); END";
    db.capture_changes(false, &[schema]);
    let statements = ["UPDATE t SET id=2", "DELETE FROM t", "UPDATE t SET id=2; SELECT 1"];
    assert_eq!(db.capture_changes(false, &statements), ["+audit 1 (note='u')"]);
}

#[test]
fn temp_tables_are_not_captured() {
    let mut db = Fixture::new();
    db.capture_changes(false, &["CREATE TABLE t(a)", "INSERT INTO t VALUES(1)"]);
    let statements = [
        "CREATE TEMP TABLE t AS SELECT a + 1 AS b FROM t",
        "CREATE INDEX i ON t(b)",
        "ALTER TABLE t ADD COLUMN c",
        "INSERT INTO main.t SELECT b FROM t",
        "ALTER TABLE t RENAME TO u",
        "DELETE FROM u",
        "DROP TABLE u",
    ];
    assert_eq!(db.capture_changes(true, &statements), ["+t 2 (a=2)"]);
}

#[test]
fn alter_column_and_rename_are_captured() {
    let mut db = Fixture::new();
    db.capture_changes(false, &["CREATE TABLE t(a TEXT)", "INSERT INTO t VALUES('7')"]);
    assert_eq!(
        db.capture_changes(
            false,
            &["ALTER TABLE t ALTER COLUMN a TO a INT; ALTER TABLE t RENAME TO u"]
        ),
        [
            "ALTER TABLE t ALTER COLUMN a TO a INT",
            "~t 1>1 (a='7') (a=7)",
            "Redefined t",
            "ALTER TABLE t RENAME TO u",
            "Redefined t",
            "Renamed u"
        ]
    );
    let failing = [
        "ALTER TABLE u ALTER COLUMN a TO a TEXT CHECK(a = 'x')",
        "CREATE UNIQUE INDEX i ON u(abs(-1 << 63))",
    ];
    assert_eq!(db.capture_changes(false, &failing), [""; 0]);
}

/// Replays the changes of a full-text table's shadow tables, and compares the result with the real tables.
#[test]
fn virtual_table_is_captured_as_its_shadow_tables() {
    let mut db = Fixture::new();
    let mut rows = std::collections::BTreeSet::new();
    for sql in [
        "CREATE VIRTUAL TABLE ft USING fts5(body)",
        "INSERT INTO ft VALUES('one')",
        "INSERT INTO ft VALUES('two'); BEGIN; INSERT INTO ft VALUES('three'); ROLLBACK",
        "INSERT INTO ft VALUES('four'); CREATE TABLE other(a)",
        "INSERT INTO ft(rowid, body) VALUES(9, 'five'), (1, 'duplicate')",
        "DELETE FROM ft WHERE rowid = 1",
        "INSERT INTO ft(ft) VALUES('optimize')",
    ] {
        let changes = db.capture_changes(false, &[sql]);
        if sql.starts_with("CREATE") {
            assert_eq!(changes[0], sql);
        }
        for change in changes {
            assert!(!change.contains("()"), "{change}");
            let change: Vec<&str> = change.split(' ').collect();
            match change[0] {
                "+ft_docsize" => assert!(rows.insert(change[1].parse::<i64>().unwrap()), "{sql}"),
                "-ft_docsize" => assert!(rows.remove(&change[1].parse().unwrap()), "{sql}"),
                _ => {}
            }
        }
        let stored = db.writer.without_authorizer(|connection| {
            let mut statement = connection.prepare("SELECT id FROM ft_docsize").unwrap();
            statement
                .query_map([], |row| row.get(0))
                .unwrap()
                .map(Result::unwrap)
                .collect()
        });
        assert_eq!(rows, stored, "{sql}");
    }
}

#[test]
fn layout_of_a_full_text_index_is_not_captured() {
    let mut db = Fixture::new();
    let dump = "PRAGMA writable_schema=ON;
        INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)
        VALUES('table','d','d',0,'CREATE VIRTUAL TABLE d USING fts5(a)');
        CREATE TABLE d_data(id INTEGER PRIMARY KEY, block BLOB); INSERT INTO d_data VALUES(1, x'');";
    let mut transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    transaction
        .run_script(&mut dump.as_bytes(), 1, 7, Default::default())
        .unwrap();
    transaction.commit_and_publish().unwrap().unwrap();
    let statements = [
        "CREATE VIRTUAL TABLE f USING fts5(a, content='', columnsize=0); INSERT INTO f(rowid, a) VALUES(1, 'one')",
        "ALTER TABLE f RENAME TO g; DROP TABLE g",
        "CREATE TABLE f_data(a); INSERT INTO f_data VALUES(1)",
    ];
    let groups = db.capture_groups(false, &statements);
    assert!(groups[0].changes[0].sql.starts_with("CREATE TABLE d_data"));
    let mut tables: Vec<&str> = groups[0].tables.iter().map(|table| table.name.as_str()).collect();
    tables.retain(|name| name.ends_with("_data") || name.ends_with("_idx"));
    assert_eq!(tables, ["f_data"]);
}
