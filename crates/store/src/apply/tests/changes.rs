//! Tests that the kept row changes are those of the applied entries, whatever happens in between.

use std::path::{Path, PathBuf};
use std::time::Duration;

use command::changes::{Change, ChangeGroup, ChangeKind};
use command::entry::{Action, SettingsChange};
use command::request::{Cell, Value};
use sqlite::limits::HeldMemory;

use super::{Entry, Fixture, action, entry, execute};
use crate::apply::changes::reader::{ChangeSelection, Kept};
use crate::apply::changes::{ChangeLimits, ChangeLog};

const LIMITS: ChangeLimits = ChangeLimits {
    age_max: Duration::from_secs(3600),
    bytes_max: 0,
};

fn capture(is_on: bool) -> Action {
    Action::Change(SettingsChange {
        captures_changes: Some(is_on),
        ..SettingsChange::default()
    })
}

/// A selection of all changes with their values.
struct WithValues;

impl ChangeSelection for WithValues {
    fn has_values(&self, _: &str) -> bool {
        true
    }

    fn output_bytes(&self, _: &ChangeGroup) -> usize {
        0
    }
}

/// An apply core that keeps its changes in `folder`.
struct Capturing {
    it: Fixture,
    folder: PathBuf,
    log: ChangeLog,
    _dir: tempfile::TempDir,
}

impl Capturing {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("cdc");
        let mut it = Fixture::new();
        let log = open(&mut it, &folder);
        let mut capturing = Self {
            it,
            folder,
            log,
            _dir: dir,
        };
        capturing.apply(&[action(1, capture(true)), entry(2, execute(&["CREATE TABLE t(a)"]))]);
        capturing
    }

    fn apply(&mut self, batch: &[Entry]) {
        self.it.applier().apply(batch).unwrap();
    }

    fn reopen(&mut self) {
        self.it.reopen();
        self.log = open(&mut self.it, &self.folder);
    }

    /// Returns what is kept after an entry, as text.
    fn kept(&self, after: u64) -> Vec<String> {
        let mut reader = self.log.read_after(after);
        let mut texts = Vec::new();
        while let Some(kept) = reader.read_next(&WithValues, &mut HeldMemory::default()).unwrap() {
            texts.push(match kept {
                Kept::Gap { from, to } => format!("gap {from}-{to}"),
                Kept::Group(group) if group.is_reset => format!("{} reset", group.index),
                Kept::Group(group) => format!("{}:{}", group.index, group.changes.len()),
            });
        }
        texts
    }
}

fn open(it: &mut Fixture, folder: &Path) -> ChangeLog {
    let applied = it.applier().applied().position.map_or(0, |at| at.index);
    let (log, writer) = ChangeLog::open(folder.to_owned(), LIMITS, applied, std::sync::Arc::default());
    it.applier().keep_changes(writer);
    log
}

fn insert(index: u64, count: u32) -> Entry {
    let rows = vec!["(1)"; count as usize].join(",");
    entry(index, execute(&[&format!("INSERT INTO t VALUES{rows}")]))
}

#[test]
fn each_entry_has_its_own_group() {
    let mut it = Capturing::new();
    it.apply(&[
        insert(3, 1),
        insert(4, 2),
        entry(5, execute(&["SELECT 1"])),
        // Undone, which runs the batch again entry by entry.
        entry(
            6,
            execute(&["INSERT INTO t VALUES(9)", "INSERT OR ROLLBACK INTO nowhere VALUES(1)"]),
        ),
        insert(7, 3),
    ]);
    assert_eq!(it.kept(0), ["gap 1-1", "2:1", "3:1", "4:2", "7:3"]);
    assert_eq!(it.kept(3), ["4:2", "7:3"]);
    assert_eq!(it.kept(7), [""; 0]);
    assert_eq!(it.log.count_after(3).unwrap(), 2);
}

#[test]
fn changes_survive_a_restart_and_end_with_the_applied_entry() {
    let mut it = Capturing::new();
    it.apply(&[insert(3, 1), insert(4, 1)]);
    it.reopen();
    assert_eq!(it.kept(2), ["3:1", "4:1"]);
    // A crash after the changes were written, and before their transaction was.
    let file = std::fs::read_dir(&it.folder).unwrap().next().unwrap().unwrap().path();
    let whole = std::fs::read(&file).unwrap();
    it.apply(&[insert(5, 2)]);
    let longer = std::fs::read(&file).unwrap();
    assert!(longer.len() > whole.len());
    let (log, _writer) = ChangeLog::open(it.folder.clone(), LIMITS, 4, std::sync::Arc::default());
    assert_eq!(log.through(), 4);
    assert_eq!(std::fs::read(&file).unwrap(), whole);
    // A crash that took the last changes, but not the transaction.
    std::fs::write(&file, &whole).unwrap();
    it.reopen();
    it.apply(&[insert(6, 1)]);
    assert_eq!(it.kept(2), ["3:1", "4:1", "gap 5-5", "6:1"]);
}

#[test]
fn what_was_not_captured_is_a_gap() {
    let mut it = Capturing::new();
    it.apply(&[
        insert(3, 1),
        action(4, capture(false)),
        insert(5, 1),
        action(6, capture(true)),
        insert(7, 1),
    ]);
    assert_eq!(it.kept(2), ["3:1", "gap 5-6", "7:1"]);
    it.reopen();
    assert_eq!(it.kept(2), ["3:1", "gap 5-6", "7:1"]);
    // The oldest file makes room for writes.
    assert!(it.log.make_room());
    assert_eq!(it.kept(2), ["gap 3-6", "7:1"]);
    assert!(!it.log.make_room());
}

#[test]
fn a_file_that_cannot_be_read_stays_and_is_a_gap() {
    let mut it = Capturing::new();
    it.apply(&[insert(3, 1)]);
    let path = std::fs::read_dir(&it.folder).unwrap().next().unwrap().unwrap().path();
    let mut newer = std::fs::read(&path).unwrap();
    newer[..8].copy_from_slice(b"QLCHANG9");
    std::fs::write(&path, &newer).unwrap();
    it.reopen();
    it.apply(&[insert(4, 1)]);
    assert_eq!(it.kept(0), ["gap 1-3", "4:1"]);
    assert_eq!(std::fs::read(&path).unwrap(), newer);
}

#[test]
fn a_delete_near_its_budget_ends_alike_on_all_replicas() {
    let rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<20000) INSERT INTO t SELECT i FROM n";
    let delete = |index| {
        let mut write = execute(&["DELETE FROM t"]);
        // More than it takes to empty the table at once, and less than row by row.
        write.steps_max = 20_000;
        entry(index, write)
    };
    let mut entries = vec![entry(1, execute(&["CREATE TABLE t(a)"]))];
    for round in 0..4 {
        let first = 2 + round * 3;
        entries.push(action(first, capture(round % 2 == 0)));
        entries.push(entry(first + 1, execute(&[rows])));
        entries.push(delete(first + 2));
    }
    let failures = |it: &mut Fixture, batch: &[Entry]| {
        let replies = it.applier().apply(batch).unwrap();
        let errors = replies.iter().map(|reply| super::error_of(reply).map(str::to_owned));
        errors.collect::<Vec<_>>()
    };
    let mut together = Fixture::new();
    let expected = failures(&mut together, &entries);
    let stopped = Some("execute timeout".to_owned());
    assert_eq!((&expected[3], &expected[6]), (&stopped, &None));
    let mut restarted = Fixture::new();
    for (entry, expected) in entries.iter().zip(&expected) {
        assert_eq!(&failures(&mut restarted, std::slice::from_ref(entry))[0], expected);
        restarted.reopen();
    }
    assert_eq!(restarted.content(), together.content());
}

#[test]
fn a_copy_that_is_built_from_the_changes_equals_the_database() {
    let mut it = Capturing::new();
    let rounds = [
        "INSERT INTO t VALUES(1),(2),(3)",
        "CREATE TABLE u(id INTEGER PRIMARY KEY, a TEXT UNIQUE, r REAL, t REFERENCES t(a))",
        "CREATE TABLE k(a TEXT, b, PRIMARY KEY(a, b)) WITHOUT ROWID",
        "CREATE TRIGGER g AFTER INSERT ON u BEGIN INSERT INTO k VALUES(new.a, new.id); DELETE FROM t WHERE a=new.id; END",
        "INSERT INTO u(a, r) VALUES('x', 1), ('y', 2.5), ('z', NULL)",
        "INSERT OR FAIL INTO u(a) VALUES('w'), ('x')",
        "INSERT INTO u(a) VALUES('v'), ('x')",
        "REPLACE INTO u(id, a) VALUES(9, 'y')",
        "INSERT INTO u(a) VALUES('x') ON CONFLICT(a) DO UPDATE SET r=7",
        "ALTER TABLE u ADD COLUMN n DEFAULT 5",
        "UPDATE u SET id=id+100, n=NULL WHERE a<'y'",
        "UPDATE k SET b=b+1",
        "ALTER TABLE u RENAME COLUMN r TO real",
        "INSERT INTO u(a, real) VALUES('q', x'00')",
        "DELETE FROM t",
        "DROP TABLE t",
        "CREATE TABLE t(b, a)",
        "INSERT INTO t VALUES(1, 2)",
    ];
    for (place, sql) in rounds.iter().enumerate() {
        let mut write = execute(&[sql]);
        write.atomic = false;
        it.apply(&[entry(3 + place as u64, write)]);
        if place % 5 == 0 {
            it.reopen();
        }
    }
    let copy = rusqlite::Connection::open_in_memory().unwrap();
    let mut reader = it.log.read_after(1);
    while let Some(kept) = reader.read_next(&WithValues, &mut HeldMemory::default()).unwrap() {
        let Kept::Group(group) = kept else { panic!("{kept:?}") };
        group.changes.iter().for_each(|change| replay(&copy, &group, change));
    }
    for table in ["t", "u", "k"] {
        let sql =
            format!("SELECT group_concat(quote(x), ';') FROM (SELECT json_array({{}}) AS x FROM {table} ORDER BY 1)");
        let columns = match table {
            "t" => "a, b",
            "u" => "id, a, hex(real), n",
            _ => "a, b",
        };
        let sql = sql.replace("{}", columns);
        let copied: Option<String> = copy.query_row(&sql, [], |row| row.get(0)).unwrap();
        assert_eq!(copied.unwrap_or("NULL".to_owned()), it.it.ask(&sql), "{table}");
    }
}

/// Makes a change in a copy, as a consumer of the change feed does. Triggers have run already.
fn replay(copy: &rusqlite::Connection, group: &ChangeGroup, change: &Change) {
    if change.kind() == ChangeKind::Schema {
        if !change.sql.starts_with("CREATE TRIGGER") {
            copy.execute_batch(&change.sql).unwrap();
        }
        return;
    }
    let table = &group.tables[change.table as usize];
    let values = |cells: &[Cell]| -> Vec<rusqlite::types::Value> {
        use rusqlite::types::Value as Sql;
        let value = |cell: &Cell| match cell.value.clone() {
            None => Sql::Null,
            Some(Value::Integer(value)) => Sql::Integer(value),
            Some(Value::Real(value)) => Sql::Real(value),
            Some(Value::Text(text)) => Sql::Text(text),
            Some(Value::Blob(bytes)) => Sql::Blob(bytes.to_vec()),
        };
        cells.iter().map(value).collect()
    };
    if change.kind() != ChangeKind::Insert {
        let row = match change.old_row_id {
            0 => table
                .columns
                .iter()
                .map(|name| format!("{name} IS ?"))
                .collect::<Vec<_>>()
                .join(" AND "),
            row_id => format!("rowid={row_id}"),
        };
        let before = if change.old_row_id == 0 {
            values(&change.before)
        } else {
            Vec::new()
        };
        let sql = format!("DELETE FROM {} WHERE {row}", table.name);
        assert_eq!(
            copy.execute(&sql, rusqlite::params_from_iter(before)).unwrap(),
            1,
            "{change:?}"
        );
    }
    if change.kind() != ChangeKind::Delete {
        let (names, mut after) = (table.columns.join(","), values(&change.after));
        let marks = vec!["?"; after.len()].join(",");
        let sql = match change.new_row_id {
            0 => format!("INSERT INTO {}({names}) VALUES({marks})", table.name),
            row_id => {
                after.push(rusqlite::types::Value::Integer(row_id));
                format!("INSERT INTO {}({names},rowid) VALUES({marks},?)", table.name)
            }
        };
        copy.execute(&sql, rusqlite::params_from_iter(after)).unwrap();
    }
}
