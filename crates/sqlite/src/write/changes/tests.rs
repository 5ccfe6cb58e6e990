//! Tests that the captured changes are those that the transaction keeps.

use command::changes::{ChangeGroup, ChangeKind};
use command::request::{Cell, Kind, Statement, Value, WriteRequest};
use prost::Message;

use crate::open::Options;
use crate::write::execute::{Conclusion, RetryState, SavepointPolicy};
use crate::write::writer::Writer;

struct Fixture {
    writer: Writer,
    _dir: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = Writer::open(&dir.path().join("db.sqlite"), &Options::default()).unwrap();
        writer.capture_changes(true);
        Self { writer, _dir: dir }
    }

    /// Runs one request in a transaction of its own, and returns its groups.
    fn groups(&mut self, atomic: bool, sql: &[&str]) -> Vec<ChangeGroup> {
        let write = WriteRequest {
            statements: sql.iter().map(|sql| Statement::new(*sql)).collect(),
            atomic,
            kind: Kind::Execute as i32,
            clock_us: 1_700_000_000_000_000,
            application_tables: true,
            ..WriteRequest::default()
        };
        let (mut policy, mut state) = (SavepointPolicy::Quick, RetryState::default());
        loop {
            self.writer.begin().unwrap();
            match self.writer.run(&write, policy, std::mem::take(&mut state)).unwrap() {
                Conclusion::Done(_) => break,
                Conclusion::NeedsCare => {}
                Conclusion::RolledBack(left) => state = left,
            }
            policy = SavepointPolicy::Careful;
            self.writer.rollback().unwrap();
        }
        let mut groups = Vec::new();
        let taken = self.writer.take_changes(7, |mut group| {
            let (length, mut bytes) = (group.limit(), Vec::new());
            assert_eq!(std::io::Read::read_to_end(&mut group, &mut bytes)? as u64, length);
            groups.push(ChangeGroup::decode(bytes.as_slice())?);
            Ok(())
        });
        taken.unwrap();
        self.writer.commit().unwrap().unwrap();
        groups
    }

    /// Returns the changes of a request, as text.
    fn changes(&mut self, atomic: bool, sql: &[&str]) -> Vec<String> {
        self.groups(atomic, sql).iter().flat_map(show).collect()
    }
}

fn show(group: &ChangeGroup) -> Vec<String> {
    assert_eq!(group.index, 7);
    let change = |change: &command::changes::Change| {
        if change.kind() == ChangeKind::Schema {
            return change.sql.clone();
        }
        let table = &group.tables[change.table as usize];
        let row = |cells: &[Cell]| {
            let cells = table.columns.iter().zip(cells);
            let cells: Vec<String> = cells
                .map(|(name, cell)| format!("{name}={}", cell_text(cell)))
                .collect();
            format!("({})", cells.join(" "))
        };
        let (before, after) = (row(&change.before), row(&change.after));
        match change.kind() {
            ChangeKind::Insert => format!("+{} {} {after}", table.name, change.new_row_id),
            ChangeKind::Delete => format!("-{} {} {before}", table.name, change.old_row_id),
            _ => format!(
                "~{} {}>{} {before} {after}",
                table.name, change.old_row_id, change.new_row_id
            ),
        }
    };
    group.changes.iter().map(change).collect()
}

fn cell_text(cell: &Cell) -> String {
    match &cell.value {
        None => "NULL".to_owned(),
        Some(Value::Integer(value)) => value.to_string(),
        Some(Value::Real(value)) => format!("{value:?}"),
        Some(Value::Text(text)) => format!("'{text}'"),
        Some(Value::Blob(bytes)) => format!("x'{}'", bytes.len()),
    }
}

#[test]
fn new_tables_and_new_columns_come_with_data() {
    let mut it = Fixture::new();
    assert_eq!(
        it.changes(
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
            "~t 1>1 (id=1 a=1.0 b='x' d=3.0 e=9) (id=1 a=1.0 b=NULL d=3.0 e=9)",
        ]
    );
}

#[test]
fn tables_of_applications_are_left_out() {
    let mut it = Fixture::new();
    let sql = [
        "CREATE TABLE quorlite_run_log(k INTEGER PRIMARY KEY, body)",
        "INSERT INTO quorlite_run_log(body) VALUES(x'00')",
        "CREATE TABLE quorlite_runs(a)",
        "INSERT INTO quorlite_runs VALUES(1)",
    ];
    assert_eq!(it.changes(true, &sql), [sql[2], "+quorlite_runs 1 (a=1)"]);
}

#[test]
fn rows_are_deleted_one_by_one() {
    let mut it = Fixture::new();
    it.changes(false, &["CREATE TABLE t(a)", "INSERT INTO t VALUES(1),(2)"]);
    assert_eq!(it.changes(false, &["DELETE FROM t"]), ["-t 1 (a=1)", "-t 2 (a=2)"]);
    it.changes(false, &["INSERT INTO t VALUES(1),(2)"]);
    it.writer.capture_changes(false);
    assert_eq!(it.changes(false, &["DELETE FROM t"]), [""; 0]);
    it.writer.capture_changes(true);
    it.changes(false, &["INSERT INTO t VALUES(3)"]);
    assert_eq!(it.changes(false, &["DELETE FROM t"]), ["-t 1 (a=3)"]);
}

#[test]
fn triggers_replacements_and_tables_without_rowids_are_captured() {
    let mut it = Fixture::new();
    it.changes(
        false,
        &[
            "CREATE TABLE t(k TEXT PRIMARY KEY, v) WITHOUT ROWID",
            "CREATE TABLE log(x)",
            "CREATE TRIGGER g AFTER UPDATE ON t BEGIN INSERT INTO log VALUES(new.k); END",
            "INSERT INTO t VALUES('a', 1)",
        ],
    );
    assert_eq!(
        it.changes(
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
fn undone_changes_are_taken_back() {
    let mut it = Fixture::new();
    it.changes(false, &["CREATE TABLE t(a UNIQUE)", "CREATE TABLE u(a)"]);
    // A failed statement, and one that keeps the rows before the failure.
    assert_eq!(
        it.changes(
            false,
            &[
                "INSERT INTO t VALUES(1)",
                "INSERT INTO t VALUES(2),(3),(1)",
                "INSERT OR FAIL INTO t VALUES(4),(1)",
                "INSERT OR IGNORE INTO t VALUES(5),(1)",
                // It lacks its parameter, and never runs.
                "INSERT INTO u VALUES(?)",
            ]
        ),
        ["+t 1 (a=1)", "+t 2 (a=4)", "+t 3 (a=5)"]
    );
    // A failed request, and one that rolls the whole transaction back.
    assert_eq!(
        it.changes(true, &["INSERT INTO t VALUES(6)", "INSERT INTO t VALUES(1)"]),
        [""; 0]
    );
    assert_eq!(
        it.changes(
            false,
            &["INSERT INTO t VALUES(6)", "INSERT OR ROLLBACK INTO t VALUES(1)"]
        ),
        ["+t 4 (a=6)"]
    );
    assert_eq!(it.changes(false, &["DROP TABLE t"]), ["DROP TABLE t"]);
}

#[test]
fn a_large_entry_comes_in_parts() {
    let mut it = Fixture::new();
    it.changes(false, &["CREATE TABLE t(a, b)"]);
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<90) \
                INSERT INTO t SELECT i, zeroblob(100000) FROM n";
    let groups = it.groups(false, &[rows, "INSERT INTO t VALUES(0, 0)", "INSERT INTO x VALUES(1)"]);
    let more: Vec<bool> = groups.iter().map(|group| group.has_more).collect();
    assert_eq!(more, [true, true, false]);
    let rows: Vec<String> = groups.iter().flat_map(show).collect();
    assert_eq!(rows.len(), 91);
    assert_eq!(rows[89], "+t 90 (a=90 b=x'100000')");
    // Undone, also where it is in a file already.
    assert_eq!(it.changes(true, &[&rows_of(60), "INSERT INTO x VALUES(1)"]), [""; 0]);
}

#[test]
fn a_row_that_is_longer_than_a_part_comes_whole() {
    let mut it = Fixture::new();
    it.changes(false, &["CREATE TABLE t(a UNIQUE, b)"]);
    let undone = "INSERT INTO t VALUES(3, zeroblob(9000000)), (1, 0)";
    let statements = [
        "INSERT INTO t VALUES(1, 1)",
        undone,
        "INSERT INTO t VALUES(zeroblob(5000000), 2), (4, 4)",
        undone,
    ];
    let groups: Vec<Vec<String>> = it.groups(false, &statements).iter().map(show).collect();
    assert_eq!(
        groups,
        [&["+t 1 (a=1 b=1)", "+t 2 (a=x'5000000' b=2)"][..], &["+t 3 (a=4 b=4)"]]
    );
}

#[test]
fn many_short_rows_come_in_parts() {
    let mut it = Fixture::new();
    it.changes(false, &["CREATE TABLE t(a)"]);
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<90000) INSERT INTO t SELECT NULL FROM n";
    let counts: Vec<usize> = it
        .groups(false, &[rows])
        .iter()
        .map(|group| group.changes.len())
        .collect();
    assert_eq!(counts, [40_000, 40_000, 10_000]);
}

fn rows_of(count: u32) -> String {
    format!(
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<{count}) INSERT INTO t SELECT i, zeroblob(100000) FROM n"
    )
}

#[test]
fn a_table_that_a_query_fills_comes_with_its_rows() {
    let mut it = Fixture::new();
    let copy = "CREATE TABLE IF NOT EXISTS \"a\"\"b\" AS SELECT 7 AS rowid, 'x' AS name UNION ALL SELECT 3, NULL";
    assert_eq!(
        it.changes(true, &[copy]),
        [
            "CREATE TABLE \"a\"\"b\"(rowid,name)",
            "+a\"b 1 (rowid=7 name='x')",
            "+a\"b 2 (rowid=3 name=NULL)"
        ]
    );
    assert_eq!(it.changes(true, &[copy]), [""; 0]);
    let undone = ["CREATE TABLE c AS SELECT 1", "INSERT INTO missing VALUES(1)"];
    assert_eq!(it.changes(true, &undone), [""; 0]);
}
