//! Collects what the selected entries and all other entries since have changed, and refuses if the tables were redefined.

use std::collections::{BTreeMap, BTreeSet};

use common::responses::undo::SelectedEntry;
use protocol::changes::{Change, ChangeKind};

use crate::callbacks::row_changes::TableWrite;
use crate::error::Error;
use crate::schema::objects::{MIGRATIONS_TABLE, SchemaObject, contains_name, list_objects};
use crate::undo::journal::{Event, Journal, Period};
use crate::undo::recording::{restart_recording, take_recorded_changes, take_recording};
use crate::undo::row::{Operation, RaceOutcome, RowChange, read_rowid};
use crate::undo::schema::{KeyKind, Schema, Table, list_definitions};
use crate::undo::unmatched::UnmatchedStatements;
use crate::write::writer::DatabaseWriter;

/// What an applied entry did, apart from its row changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryEffect {
    /// Nothing else.
    Ordinary,
    /// It ran VACUUM, which can change hidden rowids.
    Vacuum,
    /// It replaced the whole database.
    Replacement,
    /// It combined several queued requests.
    QueuedBatch,
    /// It undid the entries with these indexes.
    Undo(Vec<u64>),
}

impl EntryEffect {
    pub(super) fn undone_indexes(&self) -> &[u64] {
        match self {
            Self::Undo(indexes) => indexes,
            _ => &[],
        }
    }
}

/// A selected entry that has changed rows.
pub(super) struct UndoneEntry {
    pub index: u64,
    /// The writes in its statements and their triggers.
    pub writes: BTreeSet<TableWrite>,
    /// The operations that would revert its changes, by table.
    pub inverses: BTreeMap<String, BTreeSet<Operation>>,
}

pub(super) struct History {
    /// The indexes of all selected entries, including future entries.
    pub selected: BTreeSet<u64>,
    pub undone: Vec<UndoneEntry>,
    pub journal: Journal,
    /// The schema at the undone entries.
    pub schema: Schema,
    /// The result of [`read_schema_version`] before the current selected entry.
    schema_version: i64,
    /// The index of a schema change or a VACUUM, after which no selected entry may change a row.
    obstacle_index: Option<u64>,
    /// Whether a selected entry has added a row to [`MIGRATIONS_TABLE`], which is left alone from then on.
    pub has_migration: bool,
    /// Whether a selected entry may have removed or overwritten data, which an earlier copy of a table still has.
    pub may_have_lost_data: bool,
    /// The tables with rows to revert.
    pub changed: BTreeSet<String>,
    /// Those tables and their parents, whose definitions must not change.
    pub guarded: BTreeSet<String>,
    /// The tables whose later changes are all in the journal. After the last selected entry, these are only the guarded
    /// tables, and children that were not redefined.
    pub tracked: BTreeSet<String>,
    /// The full-text indexes to rebuild, because the selected entries have written them directly.
    pub directly_written: BTreeSet<String>,
    pub unmatched: UnmatchedStatements,
    /// The index of the last VACUUM.
    pub vacuum_index: Option<u64>,
    /// The last entry that can affect the undo.
    pub last_relevant_index: u64,
}

impl History {
    /// Starts before `writer` applies the first of the entries `selected`.
    pub fn new(writer: &DatabaseWriter, selected: BTreeSet<u64>) -> Result<Self, Error> {
        Ok(Self {
            selected,
            undone: Vec::new(),
            journal: Journal::create(writer)?,
            schema: read_schema(writer)?,
            schema_version: 0,
            obstacle_index: None,
            has_migration: false,
            may_have_lost_data: false,
            changed: BTreeSet::new(),
            guarded: BTreeSet::new(),
            tracked: BTreeSet::new(),
            directly_written: BTreeSet::new(),
            unmatched: UnmatchedStatements::default(),
            vacuum_index: None,
            last_relevant_index: 0,
        })
    }

    /// Returns the index of the last selected entry that has changed rows, or 0.
    pub fn last_undone_index(&self) -> u64 {
        self.undone.last().map_or(0, |entry| entry.index)
    }

    /// Must be called before `writer` applies a selected entry.
    pub fn prepare_selected_entry(&mut self, writer: &mut DatabaseWriter) -> Result<(), Error> {
        // Nothing matters before the first selected change.
        if self.undone.is_empty() && self.obstacle_index.is_some() {
            *self = Self::new(writer, self.selected.clone())?;
        }
        self.schema_version = read_schema_version(writer)?;
        restart_recording(writer);
        Ok(())
    }

    /// Adds the selected entry `index`, which `writer` has just applied, and returns its row counts.
    pub fn add_selected_entry(
        &mut self,
        writer: &DatabaseWriter,
        index: u64,
        effect: &EntryEffect,
        writes: BTreeSet<TableWrite>,
        excepted: &[String],
    ) -> Result<SelectedEntry, Error> {
        self.may_have_lost_data |= matches!(effect, EntryEffect::QueuedBatch | EntryEffect::Replacement);
        if *effect == EntryEffect::QueuedBatch {
            return refuse(format!(
                "entry {index} contains several queued requests, which can belong to other clients"
            ));
        }
        self.add_effect(index, effect)?;
        let has_same_schema = read_schema_version(writer)? == self.schema_version;
        let mut counts = SelectedEntry {
            index,
            ..SelectedEntry::default()
        };
        let mut entry = UndoneEntry {
            index,
            writes,
            inverses: BTreeMap::new(),
        };
        let mut has_ddl = false;
        take_recorded_changes(writer, |name, change| {
            self.may_have_lost_data |= self.may_lose_data(name, &change);
            if has_ddl {
                return Ok(());
            }
            if !change.kind().is_row() {
                // CREATE … IF NOT EXISTS can be without an effect, and an undo only suspends triggers.
                let has_no_effect = has_same_schema && sql_syntax::begins_with(&change.sql, &["CREATE", "DROP"]);
                has_ddl = !has_no_effect && !matches!(effect, EntryEffect::Undo(_));
                return Ok(());
            }
            // Without its row, the next `quorlite migrate` would repeat the accident.
            if name == MIGRATIONS_TABLE && (self.has_migration || change.kind() == ChangeKind::Insert) {
                self.has_migration = true;
                return Ok(());
            }
            match self.add_selected_change(&mut entry, name, change, excepted)? {
                Some(Operation::Delete) => counts.rows_inserted += 1,
                Some(Operation::Update) => counts.rows_updated += 1,
                Some(Operation::Insert) => counts.rows_deleted += 1,
                None => {}
            }
            Ok(())
        })?;
        if has_ddl {
            return refuse_ddl(index);
        }
        self.last_relevant_index = index;
        if counts.has_changes() {
            self.finish_undone_entry(entry)?;
        }
        self.select_tables(index);
        Ok(counts)
    }

    fn may_lose_data(&self, name: &str, change: &Change) -> bool {
        match change.kind() {
            ChangeKind::Update | ChangeKind::Delete => true,
            ChangeKind::Schema => sql_syntax::begins_with(&change.sql, &["ALTER", "DROP"]),
            ChangeKind::Redefined => self.schema.find_table(name).is_some(),
            ChangeKind::Insert | ChangeKind::Renamed | ChangeKind::Omitted => false,
        }
    }

    /// Adds a row change to the table `name`. Returns the operation that reverts it, or `None` if it is ignored.
    fn add_selected_change(
        &self,
        entry: &mut UndoneEntry,
        name: &str,
        change: Change,
        excepted: &[String],
    ) -> Result<Option<Operation>, Error> {
        let index = entry.index;
        if let Some(obstacle) = self.obstacle_index {
            if change.before == change.after && change.old_row_id == change.new_row_id {
                return Ok(None);
            }
            return refuse(format!(
                "entry {obstacle} changed the schema or ran VACUUM between the selected entries"
            ));
        }
        // The shadow tables of virtual tables are left to the triggers.
        let Some(table) = self.schema.find_table(name) else {
            return Ok(None);
        };
        let Some(change) = RowChange::from_captured(table, change) else {
            return refuse_ddl(index);
        };
        if !change.has_effect() {
            return Ok(None);
        }
        if contains_name(excepted, name) {
            // This change remains, so it can conflict like a later change.
            self.journal.add_later_change(index, table, change)?;
            return Ok(None);
        }
        let inverse = change.inverse();
        if inverse == Operation::Update && change.changes_any(&table.identity) {
            return refuse(format!("entry {index} changed a primary or referenced key in {name}"));
        }
        if entry.inverses.is_empty() {
            // The writes since the previous undone entry are later only for the rows that the journal has so far.
            for table in self.list_changed_tables() {
                self.journal
                    .compare_later_changes(table, self.last_undone_index(), Period::InBetween)?;
            }
        }
        entry.inverses.entry(table.name.clone()).or_default().insert(inverse);
        if self.selected.len() > 1 && inverse != Operation::Update && self.schema.list_keys_to(table).next().is_some() {
            self.journal.add_event(
                table,
                Event {
                    index,
                    is_selected: true,
                    change: change.clone(),
                },
            )?;
        }
        self.journal.add_undone_change(index, table, change)?;
        Ok(Some(inverse))
    }

    fn finish_undone_entry(&mut self, entry: UndoneEntry) -> Result<(), Error> {
        for table in &self.schema.tables {
            // The next selected entry can change any table.
            self.tracked.insert(table.name.clone());
            if !entry.inverses.contains_key(&table.name) {
                continue;
            }
            if self.journal.has_rows(table)? {
                self.changed.insert(table.name.clone());
            } else {
                self.changed.remove(&table.name);
            }
        }
        self.undone.push(entry);
        self.journal.finish_undone_entry()
    }

    /// Determines the guarded and tracked tables after the selected entry `index`.
    fn select_tables(&mut self, index: u64) {
        self.guarded.clone_from(&self.changed);
        let mut children = BTreeSet::new();
        for key in &self.schema.foreign_keys {
            let [child, parent] = [key.child, key.parent].map(|id| &self.schema.tables[id].name);
            if self.changed.contains(child) {
                self.guarded.insert(parent.clone());
            }
            if self.changed.contains(parent) {
                children.insert(child);
            }
        }
        if self.selected.last() == Some(&index) {
            self.tracked
                .retain(|name| self.guarded.contains(name) || children.contains(name));
        }
    }

    fn list_changed_tables(&self) -> impl Iterator<Item = &Table> {
        self.changed.iter().filter_map(|name| self.schema.find_table(name))
    }

    fn add_effect(&mut self, index: u64, effect: &EntryEffect) -> Result<(), Error> {
        match effect {
            EntryEffect::Vacuum => {
                self.vacuum_index = Some(index);
                self.obstacle_index.get_or_insert(index);
                self.last_relevant_index = index;
                Ok(())
            }
            EntryEffect::Replacement => refuse(format!("entry {index} replaced the whole database")),
            EntryEffect::Ordinary | EntryEffect::QueuedBatch | EntryEffect::Undo(_) => Ok(()),
        }
    }

    /// Adds the entry `index`, which is not selected, and which `writer` has just applied.
    pub fn add_later_entry(&mut self, writer: &DatabaseWriter, index: u64, effect: &EntryEffect) -> Result<(), Error> {
        self.add_effect(index, effect)?;
        let mut checksum = None::<u128>;
        let mut has_ddl = false;
        let add_unmatched = |name: &str, sql: &str| {
            let is_affected = self.changed.iter().any(|changed| changed.eq_ignore_ascii_case(name));
            // The script of another undo has statements for rows that it skips.
            if is_affected && !matches!(effect, EntryEffect::Undo(_)) {
                self.unmatched.add(index, sql);
            }
        };
        take_recording(writer, add_unmatched, |name, change| {
            match change.kind() {
                ChangeKind::Schema => has_ddl = true,
                ChangeKind::Omitted => unreachable!("a recording must have the changes of all tables"),
                // A table that was dropped and created again can have the same definition, but has other rows.
                ChangeKind::Redefined | ChangeKind::Renamed if self.guarded.contains(name) => {
                    return refuse_redefinition(index, name);
                }
                ChangeKind::Redefined | ChangeKind::Renamed => {
                    self.tracked.remove(name);
                    self.obstacle_index.get_or_insert(index);
                }
                ChangeKind::Insert | ChangeKind::Update | ChangeKind::Delete => {
                    let Some(table) = self.tracked.get(name).and_then(|name| self.schema.find_table(name)) else {
                        return Ok(());
                    };
                    let Some(change) = RowChange::from_captured(table, change) else {
                        return refuse_redefinition(index, name);
                    };
                    if !change.has_effect() {
                        return Ok(());
                    }
                    checksum = Some(checksum.unwrap_or(0).wrapping_add(change.checksum(table)));
                    self.journal.add_later_change(index, table, change)?;
                }
            }
            Ok(())
        })?;
        if has_ddl {
            self.last_relevant_index = index;
            self.check_definitions(writer, index)?;
        }
        if let Some(checksum) = checksum {
            self.last_relevant_index = index;
            self.journal
                .finish_later_entry(index, checksum, effect.undone_indexes())?;
        }
        Ok(())
    }

    fn check_definitions(&mut self, writer: &DatabaseWriter, index: u64) -> Result<(), Error> {
        let objects = writer.without_authorizer(|connection| list_objects(connection, "main"));
        let objects = objects.map_err(Error::sqlite("read the schema"))?;
        if sort_objects(&objects) != sort_objects(&self.schema.objects) {
            self.obstacle_index.get_or_insert(index);
        }
        for name in &self.guarded {
            if list_definitions(&objects, name) != list_definitions(&self.schema.objects, name) {
                return refuse_redefinition(index, name);
            }
        }
        Ok(())
    }

    /// Returns whether the journal has all later changes to `table`, with keys that still locate the rows.
    pub fn can_locate_later_rows(&self, table: &Table) -> bool {
        self.tracked.contains(&table.name) && (table.key_kind != KeyKind::HiddenRowid || self.vacuum_index.is_none())
    }

    /// Reads the new IDs and the skipped rows from the undo's own entry, which `writer` has just applied. Returns the
    /// tables with new IDs, including hidden rowids.
    pub fn add_own_entry(&self, writer: &DatabaseWriter) -> Result<BTreeSet<String>, Error> {
        // A raced update was skipped unless it is among the entry's changes.
        let mut has_raced_updates = false;
        for table in self.list_changed_tables() {
            self.journal.for_each_conflict(table, |mut row| {
                if row.race.is_some() && row.change.inverse() == Operation::Update {
                    has_raced_updates = true;
                    row.race = Some(RaceOutcome::Skipped);
                    self.journal.update_row(&row)?;
                }
                Ok(())
            })?;
        }
        let mut renumbered = BTreeSet::new();
        let mut last_numbers = vec![0; self.schema.tables.len()];
        take_recorded_changes(writer, |name, change| {
            let Some(table) = self.schema.find_table(name) else {
                return Ok(());
            };
            if change.kind() == ChangeKind::Update && has_raced_updates {
                return self.add_own_update(table, change);
            }
            if change.kind() != ChangeKind::Insert || table.key_kind == KeyKind::WithoutRowid {
                return Ok(());
            }
            // The script inserts the rows of each table in the order of the journal.
            let Some(row) = self.journal.find_next_inserted(table, last_numbers[table.id])? else {
                return refuse(format!("the undo inserted an unexpected row into {name}"));
            };
            last_numbers[table.id] = row.number;
            if let Some(old) = read_rowid(table, &row.change.before).filter(|old| *old != change.new_row_id) {
                renumbered.insert(table.name.clone());
                if table.key_kind == KeyKind::RowidAlias {
                    self.journal.add_new_id(table, old, change.new_row_id)?;
                }
            }
            Ok(())
        })?;
        Ok(renumbered)
    }

    fn add_own_update(&self, table: &Table, change: Change) -> Result<(), Error> {
        let change = RowChange::from_captured(table, change).unwrap_or_default();
        let Some(mut row) = self.journal.find_by_key(table, &change.before)? else {
            return refuse(format!("the undo updated an unexpected row in {}", table.name));
        };
        if row.race.is_some() {
            row.race = Some(RaceOutcome::Reverted);
            self.journal.update_row(&row)?;
        }
        Ok(())
    }
}

/// Returns the `objects` other than [`MIGRATIONS_TABLE`], in an order that suspending triggers preserves.
fn sort_objects(objects: &[SchemaObject]) -> Vec<&SchemaObject> {
    let mut sorted = Vec::from_iter(objects.iter().filter(|object| object.name != MIGRATIONS_TABLE));
    sorted.sort_by_key(|object| (&object.table, object.kind));
    sorted
}

/// Returns SQLite's count of schema changes, not counting the creation of [`MIGRATIONS_TABLE`] by the first migration.
fn read_schema_version(writer: &DatabaseWriter) -> Result<i64, Error> {
    let sql =
        "SELECT schema_version - EXISTS(SELECT 1 FROM main.sqlite_schema WHERE name=?1) FROM pragma_schema_version";
    writer
        .without_authorizer(|connection| connection.query_row(sql, [MIGRATIONS_TABLE], |row| row.get(0)))
        .map_err(Error::sqlite("read the schema"))
}

pub(super) fn read_schema(writer: &DatabaseWriter) -> Result<Schema, Error> {
    writer
        .without_authorizer(Schema::read)
        .map_err(Error::sqlite("read the schema"))
}

pub(super) fn refuse<T>(reason: impl Into<String>) -> Result<T, Error> {
    Err(Error::UndoRefused(reason.into()))
}

fn refuse_ddl<T>(index: u64) -> Result<T, Error> {
    refuse(format!("entry {index} contains DDL, which changes the schema"))
}

fn refuse_redefinition(index: u64, table: &str) -> Result<(), Error> {
    refuse(format!(
        "entry {index} replaced table {table}, or changed its definition, unique indexes or triggers"
    ))
}
