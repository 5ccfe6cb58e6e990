//! Collects what the entry to undo and all later entries have changed, and refuses if the tables were redefined.

use std::collections::BTreeSet;

use protocol::changes::ChangeKind;

use crate::error::Error;
use crate::row_changes::TableWrite;
use crate::transfer::table_restore::schema::{contains_name, list_objects};
use crate::transfer::undo::journal::Journal;
use crate::transfer::undo::row::{Operation, RowChange, read_rowid};
use crate::transfer::undo::schema::{KeyKind, Schema, Table, list_definitions};
use crate::write::writer::DatabaseWriter;

const DDL_REASON: &str = "it contains DDL, which changes the schema";

/// What an applied entry did, apart from its row changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryEffect {
    /// Nothing else.
    Ordinary,
    /// It ran VACUUM, which can change hidden rowids.
    Vacuum,
    /// It replaced the whole database.
    Replacement,
    /// It undid the entry with this index.
    Undo(u64),
}

pub(super) struct History {
    /// The index of the entry to undo.
    pub index: u64,
    pub journal: Journal,
    /// The schema at that entry.
    pub schema: Schema,
    /// The writes in its statements and their triggers.
    pub writes: BTreeSet<TableWrite>,
    /// The tables with rows to revert.
    pub changed: BTreeSet<String>,
    /// Those tables and their parents, whose definitions must not change.
    pub guarded: BTreeSet<String>,
    /// The tables whose later changes are all in the journal: the guarded tables, and children that were not redefined.
    tracked: BTreeSet<String>,
    /// The index of the last VACUUM.
    pub vacuum_index: Option<u64>,
    /// The last entry that can affect the undo.
    pub last_relevant_index: u64,
}

impl History {
    /// Starts with the entry to undo, which `writer` has just applied.
    pub fn begin(writer: &DatabaseWriter, index: u64, effect: EntryEffect, excepted: &[String]) -> Result<Self, Error> {
        if effect == EntryEffect::Replacement {
            return refuse("it replaced the whole database");
        }
        let mut history = Self {
            index,
            writes: writer.take_recorded_writes(),
            journal: Journal::create(writer)?,
            schema: read_schema(writer)?,
            changed: BTreeSet::new(),
            guarded: BTreeSet::new(),
            tracked: BTreeSet::new(),
            vacuum_index: None,
            last_relevant_index: index,
        };
        history.add_undone_entry(writer, effect, excepted)?;
        for name in excepted {
            if history.schema.find_table(name).is_none() && !history.schema.is_virtual(name) {
                return refuse(format!("--except names {name}, which was not a table at that entry"));
            }
        }
        history.select_tables()?;
        Ok(history)
    }

    fn add_undone_entry(&self, writer: &DatabaseWriter, effect: EntryEffect, excepted: &[String]) -> Result<(), Error> {
        writer.take_recorded_changes(|name, change| {
            if !change.kind().is_row() {
                // An undo only suspends triggers.
                return if matches!(effect, EntryEffect::Undo(_)) {
                    Ok(())
                } else {
                    refuse(DDL_REASON)
                };
            }
            // The shadow tables of virtual tables are left to the triggers.
            let Some(table) = self.schema.find_table(name) else {
                return Ok(());
            };
            let Some(change) = RowChange::from_captured(table, change) else {
                return refuse(DDL_REASON);
            };
            if contains_name(excepted, name) {
                // This change remains, so it can conflict like a later change.
                return self.journal.add_later_change(self.index, table, change);
            }
            if change.inverse() == Operation::Update && change.changes_any(&table.identity) {
                return refuse(format!("it changed a primary or referenced key in {name}"));
            }
            self.journal.add_undone_change(table, change)
        })?;
        self.journal.finish_undone_entry()
    }

    fn select_tables(&mut self) -> Result<(), Error> {
        for table in &self.schema.tables {
            if self.journal.has_rows(table)? {
                self.changed.insert(table.name.clone());
            }
        }
        self.guarded.clone_from(&self.changed);
        for key in &self.schema.foreign_keys {
            let [child, parent] = [key.child, key.parent].map(|id| &self.schema.tables[id].name);
            if self.changed.contains(child) {
                self.guarded.insert(parent.clone());
            }
            if self.changed.contains(parent) {
                self.tracked.insert(child.clone());
            }
        }
        self.tracked.extend(self.guarded.iter().cloned());
        Ok(())
    }

    /// Adds the entry `index`, which `writer` has just applied.
    pub fn add_later_entry(&mut self, writer: &DatabaseWriter, index: u64, effect: EntryEffect) -> Result<(), Error> {
        let undone = match effect {
            EntryEffect::Ordinary => None,
            EntryEffect::Vacuum => {
                self.vacuum_index = Some(index);
                self.last_relevant_index = index;
                None
            }
            EntryEffect::Replacement => return refuse(format!("entry {index} replaced the whole database")),
            EntryEffect::Undo(undone) if undone == self.index => {
                return refuse(format!("it was already undone by entry {index}"));
            }
            EntryEffect::Undo(undone) => Some(undone),
        };
        let mut checksum = None::<u128>;
        let mut has_ddl = false;
        writer.take_recorded_changes(|name, change| {
            match change.kind() {
                ChangeKind::Schema => has_ddl = true,
                // A table that was dropped and created again can have the same definition, but has other rows.
                ChangeKind::Redefined | ChangeKind::Renamed if self.guarded.contains(name) => {
                    return refuse_redefinition(index, name);
                }
                ChangeKind::Redefined | ChangeKind::Renamed => {
                    self.tracked.remove(name);
                }
                ChangeKind::Insert | ChangeKind::Update | ChangeKind::Delete => {
                    let Some(table) = self.tracked.get(name).and_then(|name| self.schema.find_table(name)) else {
                        return Ok(());
                    };
                    let Some(change) = RowChange::from_captured(table, change) else {
                        return refuse_redefinition(index, name);
                    };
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
            self.journal.finish_later_entry(index, checksum, undone)?;
        }
        Ok(())
    }

    fn check_definitions(&self, writer: &DatabaseWriter, index: u64) -> Result<(), Error> {
        let objects = writer.without_authorizer(|connection| list_objects(connection, "main"));
        let objects = objects.map_err(Error::sqlite("read the schema"))?;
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

    /// Reads the new IDs from the undo's own entry, which `writer` has just applied. The script inserts the rows of each
    /// table in the order of the journal.
    pub fn add_own_entry(&self, writer: &DatabaseWriter) -> Result<(), Error> {
        let mut last_numbers = vec![0; self.schema.tables.len()];
        writer.take_recorded_changes(|name, change| {
            let table = self
                .schema
                .find_table(name)
                .filter(|table| table.key_kind == KeyKind::RowidAlias);
            let (Some(table), ChangeKind::Insert) = (table, change.kind()) else {
                return Ok(());
            };
            let Some(row) = self.journal.find_next_inserted(table, last_numbers[table.id])? else {
                return refuse(format!("the undo inserted an unexpected row into {name}"));
            };
            last_numbers[table.id] = row.number;
            match read_rowid(table, &row.change.before) {
                Some(old) if old != change.new_row_id => self.journal.add_new_id(table, old, change.new_row_id),
                _ => Ok(()),
            }
        })
    }
}

pub(super) fn read_schema(writer: &DatabaseWriter) -> Result<Schema, Error> {
    writer
        .without_authorizer(Schema::read)
        .map_err(Error::sqlite("read the schema"))
}

pub(super) fn refuse<T>(reason: impl Into<String>) -> Result<T, Error> {
    Err(Error::UndoRefused(reason.into()))
}

fn refuse_redefinition(index: u64, table: &str) -> Result<(), Error> {
    refuse(format!(
        "entry {index} replaced table {table}, or changed its definition, indexes or triggers"
    ))
}
