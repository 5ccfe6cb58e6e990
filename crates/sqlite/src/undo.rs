//! Plans the undo of selected log entries, which keeps all other writes.
//!
//! Comparing the states before and after an entry is not enough. Suppose that the entry deleted the comments of ticket
//! 7, and that the application later deleted that ticket and reused its ID. Every state has a ticket 7, but the comments
//! do not belong to the present one. An [`Undo`] therefore observes a private copy while all later entries are replayed:
//!
//! ```text
//!  the entry ──► later entries ──► plan ──► entries since planning ──► check ──► the undo's own entry
//!  its rows      their changes      └──► script ──► the cluster's log            the new IDs
//! ```
//!
//! The changes of several selected entries are merged for each row. A write in between is "later" for the rows that
//! already have a selected change, and is part of the state to restore for the other rows. If a selected entry changes a
//! row again after such a later write, the two changes cannot be separated from that write, so the whole row conflicts.
//!
//! `row` and `script` contain the rules, and are pure. `history` collects their input in the `journal`, and `rehearsal`
//! runs the script on the copy. Whatever cannot be reverted with certainty is a conflict, or [`Error::UndoRefused`].

mod history;
mod journal;
pub(crate) mod recording;
mod rehearsal;
mod row;
mod schema;
mod script;
mod staging;
mod triggers;
mod unmatched;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use common::responses::undo::{ConflictGroup, ConflictKind, ConflictRow, SelectedEntry, UndoDetail, UndoReport};

use crate::error::Error;
use crate::schema::maintenance::advise_of_excepted_table;
use crate::schema::objects::{MIGRATIONS_TABLE, ObjectKind};
use crate::storage::disk::TemporaryFile;
use crate::undo::history::{History, read_schema, refuse};
use crate::undo::recording::{record_changes, take_recorded_changes, take_recorded_writes};
use crate::undo::rehearsal::Rehearsal;
use crate::undo::row::RaceOutcome;
use crate::undo::schema::{KeyKind, Schema};
use crate::undo::script::Script;
use crate::undo::staging::{Purpose, write_script};
use crate::undo::triggers::TriggerRules;
use crate::write::writer::DatabaseWriter;

pub use crate::undo::history::EntryEffect;
pub use crate::undo::rehearsal::UndoOptions;

#[cfg(test)]
mod tests;

/// Maximum number of keys that a [`ConflictGroup`] lists.
const EXAMPLES_MAX: usize = 5;

/// Receives the rows that an undo reports individually.
pub type DetailSink<'s> = &'s mut dyn FnMut(UndoDetail) -> Result<(), Error>;

/// The undo of a set of entries. Every `writer` argument is the private copy. All methods block, and return
/// [`Error::UndoRefused`] if the entries cannot be undone. After any error, the undo must be dropped.
pub struct Undo {
    options: UndoOptions,
    history: History,
    /// The selected entries that have been added.
    entries: Vec<SelectedEntry>,
    /// The last entry that was added.
    last_index: u64,
    phase: Phase,
    /// Whether triggers maintain any of the reverted rows, or would run for them.
    has_triggers: bool,
    /// The warnings and notes as of the undo's own entry.
    late_advice: UndoReport,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Collecting,
    /// The conflicts with the entries through this index are known.
    Planned(u64),
    /// The copy has applied the undo's own entry.
    Applied,
}

impl Undo {
    /// Starts the undo of the entries `selected`. The first of them must be the next entry that the copy applies.
    pub fn new(writer: &DatabaseWriter, selected: BTreeSet<u64>, options: UndoOptions) -> Result<Self, Error> {
        Ok(Self {
            options,
            history: History::new(writer, selected)?,
            entries: Vec::new(),
            last_index: 0,
            phase: Phase::Collecting,
            has_triggers: false,
            late_advice: UndoReport::default(),
        })
    }

    /// Must be called before the copy applies the entry `index`.
    pub fn prepare_entry(&mut self, writer: &mut DatabaseWriter, index: u64) -> Result<(), Error> {
        if self.history.selected.contains(&index) {
            return self.history.prepare_selected_entry(writer);
        }
        record_changes(writer);
        Ok(())
    }

    /// Returns whether this is the undo of exactly the entries `indexes`, not counting entries that changed nothing.
    pub fn reverts(&self, indexes: &[u64]) -> bool {
        self.history.undone.iter().map(|entry| &entry.index).eq(indexes)
    }

    /// Adds the entry `index`, which the copy has just applied.
    pub fn add_entry(&mut self, writer: &DatabaseWriter, index: u64, effect: &EntryEffect) -> Result<(), Error> {
        self.last_index = index;
        match self.phase {
            Phase::Collecting => self.collect_entry(writer, index, effect),
            Phase::Planned(_) if self.reverts(effect.undone_indexes()) => {
                self.phase = Phase::Applied;
                let renumbered = self.history.add_own_entry(writer)?;
                advise_of_new_ids(&self.history.schema, &renumbered, &mut self.late_advice);
                Ok(())
            }
            Phase::Planned(_) => self.history.add_later_entry(writer, index, effect),
            Phase::Applied => take_recorded_changes(writer, |_, _| Ok(())),
        }
    }

    fn collect_entry(&mut self, writer: &DatabaseWriter, index: u64, effect: &EntryEffect) -> Result<(), Error> {
        let selected = &self.history.selected;
        if let Some(undone) = effect.undone_indexes().iter().find(|undone| selected.contains(undone)) {
            return refuse(format!("entry {undone} was already undone by entry {index}"));
        }
        let added = if selected.contains(&index) {
            self.add_selected_entry(writer, index, effect)
        } else {
            self.history.add_later_entry(writer, index, effect)
        };
        added.map_err(|error| self.add_repair_hint(error))?;
        if self.history.selected.last() == Some(&index) {
            self.check_selection()?;
        }
        Ok(())
    }

    fn add_selected_entry(&mut self, writer: &DatabaseWriter, index: u64, effect: &EntryEffect) -> Result<(), Error> {
        let excepted = &self.options.excepted;
        let writes = take_recorded_writes(writer);
        let rules = TriggerRules {
            schema: &self.history.schema,
            excepted,
            undone: &self.history.undone,
        };
        let direct_writes = rules.check_direct_writes(index, &writes);
        let entry = self
            .history
            .add_selected_entry(writer, index, effect, writes, excepted)?;
        self.entries.push(entry);
        // DDL is reported first, because dropping a virtual table also counts as a write, for which --except does not help.
        self.history.directly_written.extend(direct_writes?);
        Ok(())
    }

    fn check_selection(&self) -> Result<(), Error> {
        let History {
            schema,
            changed,
            has_migration,
            ..
        } = &self.history;
        for name in &self.options.excepted {
            if schema.find_table(name).is_none() && !schema.is_virtual(name) {
                return refuse(format!("--except names {name}, which was not a table at that entry"));
            }
        }
        if !changed.is_empty() {
            return Ok(());
        }
        let subject = if self.entries.len() == 1 {
            "it"
        } else {
            "together, they"
        };
        let scope = if !self.options.excepted.is_empty() {
            " in the other tables".to_owned()
        } else if *has_migration {
            format!(" outside {MIGRATIONS_TABLE}")
        } else {
            String::new()
        };
        refuse(format!("{subject} changed no rows{scope}"))
    }

    fn add_repair_hint(&self, error: Error) -> Error {
        let has_seen_all = self.history.selected.last() <= Some(&self.last_index);
        if has_seen_all && !self.history.may_have_lost_data {
            return error;
        }
        match (error, self.history.selected.first()) {
            (Error::UndoRefused(reason), Some(first)) => Error::UndoRefused(advise_manual_repair(&reason, first)),
            (error, _) => error,
        }
    }

    /// Finds the conflicts. Returns the preview without the entries' times and SQL, and unless conflicts prevent the undo, a
    /// script for [`WriteTransaction::run_restore_script`](crate::WriteTransaction::run_restore_script).
    pub fn plan(&mut self, writer: &mut DatabaseWriter) -> Result<(UndoReport, Option<TemporaryFile>), Error> {
        if self.entries.len() < self.history.selected.len() {
            return refuse("the log has no such entry");
        }
        self.build_plan(writer).map_err(|error| self.add_repair_hint(error))
    }

    fn build_plan(&mut self, writer: &mut DatabaseWriter) -> Result<(UndoReport, Option<TemporaryFile>), Error> {
        debug_assert_eq!(self.phase, Phase::Collecting, "an undo is planned only once");
        self.phase = Phase::Planned(self.last_index);
        self.history.journal.interrupt = writer.interrupt_handle();
        let rehearsal = Rehearsal {
            history: &self.history,
            options: &self.options,
            planned_index: None,
        };
        let schema = read_schema(writer)?;
        let script = rehearsal.build_script(writer, &schema)?;
        let mut report = UndoReport {
            entries: self.entries.clone(),
            tables: rehearsal.run(writer, &script)?,
            conflicts: self.group_conflicts(&[None], |_| Ok(()))?,
            warnings: rehearsal.warn_of_stale_counters(&script)?,
            ..UndoReport::default()
        };
        let mut renumbered = BTreeSet::new();
        for (target, table) in script.targets.iter().zip(&mut report.tables) {
            table.samples = self.history.journal.list_samples(target.table, &schema.encoding)?;
            if table.rows_renumbered > 0 {
                renumbered.insert(table.name.clone());
            }
            if target.table.key_kind == KeyKind::HiddenRowid {
                table.rows_renumbered = 0;
            }
        }
        self.history.unmatched.report_to(&mut report);
        self.add_advice(&script, &mut report);
        advise_of_new_ids(&self.history.schema, &renumbered, &mut report);
        if report.required_flag.is_some() {
            return Ok((report, None));
        }
        // An empty undo would prevent another attempt with other flags.
        if report
            .tables
            .iter()
            .all(|table| table.rows_inserted + table.rows_updated + table.rows_deleted == 0)
        {
            let conflicts = Vec::from_iter(report.conflicts.iter().map(ToString::to_string));
            return refuse(format!("every row would be skipped: {}", conflicts.join("; ")));
        }
        let purpose = if self.options.skips_conflicts {
            Purpose::CommitSkippingEdits
        } else {
            Purpose::Commit
        };
        Ok((
            report,
            Some(write_script(&script, &self.history, purpose, writer.path())?),
        ))
    }

    /// Passes the rows that the planned script skips to `sink`.
    pub fn list_skipped_rows(&self, sink: DetailSink<'_>) -> Result<(), Error> {
        self.group_conflicts(&[None], |row| sink(UndoDetail::Skipped(row)))
            .map(drop)
    }

    /// Finds conflicts with the entries since planning. Must be called right before the copy applies the undo's own entry.
    /// The script detects only those that show in the state, and not e.g. a parent that was replaced.
    pub fn check_races(&mut self, writer: &mut DatabaseWriter) -> Result<(), Error> {
        let Phase::Planned(index) = self.phase else {
            return Ok(());
        };
        if self.history.last_relevant_index <= index {
            return Ok(());
        }
        self.phase = Phase::Planned(self.last_index);
        let rehearsal = Rehearsal {
            history: &self.history,
            options: &self.options,
            planned_index: Some(index),
        };
        let schema = read_schema(writer)?;
        let script = rehearsal.build_script(writer, &schema)?;
        rehearsal.run(writer, &script)?;
        self.late_advice.warnings = rehearsal.warn_of_stale_counters(&script)?;
        Ok(())
    }

    /// Completes `report` after the undo's own entry, and passes the rows that it has skipped, renumbered or reverted
    /// despite a race to `sink`.
    pub fn finish(&self, report: &mut UndoReport, sink: DetailSink<'_>) -> Result<(), Error> {
        if self.phase != Phase::Applied {
            return refuse("the undo had no effect on the private copy");
        }
        self.history.unmatched.report_to(report);
        append_missing(&mut report.warnings, &self.late_advice.warnings);
        append_missing(&mut report.notes, &self.late_advice.notes);
        let skipped = self.group_conflicts(&[Some(RaceOutcome::Skipped)], |row| sink(UndoDetail::Skipped(row)))?;
        if !skipped.is_empty() {
            report.conflicts = self.group_conflicts(&[None, Some(RaceOutcome::Skipped)], |_| Ok(()))?;
            append_missing(&mut report.warnings, &[self.warn_of_skipped_rows()]);
        }
        let mut counts = BTreeMap::<String, u64>::new();
        self.history.journal.for_each_new_id(|new_id| {
            *counts.entry(new_id.table.clone()).or_default() += 1;
            sink(UndoDetail::NewId(new_id))
        })?;
        for table in &mut report.tables {
            table.rows_renumbered = counts.remove(&table.name).unwrap_or(0);
            for group in skipped.iter().filter(|group| group.table == table.name) {
                table.rows_updated -= group.rows;
            }
        }
        for group in self.group_conflicts(&[Some(RaceOutcome::Reverted)], |row| sink(UndoDetail::Raced(row)))? {
            report.warnings.push(format!(
                "the undo conflicts with writes that arrived after planning; check {group}"
            ));
        }
        Ok(())
    }

    /// Visits and counts the rows with conflicts that have one of the outcomes `races`. `None` selects the planned conflicts.
    fn group_conflicts(
        &self,
        races: &[Option<RaceOutcome>],
        mut visit: impl FnMut(ConflictRow) -> Result<(), Error>,
    ) -> Result<Vec<ConflictGroup>, Error> {
        let History {
            schema,
            journal,
            changed,
            ..
        } = &self.history;
        let mut all_groups = Vec::new();
        for table in schema.sort_parents_first(changed) {
            let mut groups = BTreeMap::new();
            journal.for_each_conflict(table, |row| {
                if !races.contains(&row.race) {
                    return Ok(());
                }
                let Some(row) = row.describe_conflict(table, &schema.encoding) else {
                    return Ok(());
                };
                let group = groups.entry(row.kind).or_insert_with(|| ConflictGroup {
                    table: table.name.clone(),
                    kind: row.kind,
                    rows: 0,
                    examples: Vec::new(),
                });
                group.rows += 1;
                if group.examples.len() < EXAMPLES_MAX {
                    group.examples.push(row.key.clone());
                }
                visit(row)
            })?;
            all_groups.extend(groups.into_values());
        }
        Ok(all_groups)
    }

    fn warn_of_skipped_rows(&self) -> String {
        let counters = if self.has_triggers {
            ", so counters that triggers maintain can be stale"
        } else {
            ""
        };
        format!("the conflicts are skipped{counters}")
    }

    fn add_advice(&mut self, script: &Script<'_>, report: &mut UndoReport) {
        let schema = script.schema;
        let suspended = Vec::from_iter(
            script
                .targets
                .iter()
                .flat_map(|target| target.suspended_triggers.clone()),
        );
        if !suspended.is_empty() {
            report.notes.push(format!(
                "these triggers do not run during the undo: {}",
                suspended.join(", ")
            ));
        }
        self.has_triggers = !suspended.is_empty();
        for name in &self.history.changed {
            let mut writes = self.history.undone.iter().flat_map(|entry| &entry.writes);
            if writes.any(|write| write.trigger.is_some() && write.table == *name) {
                self.has_triggers = true;
                report.notes.push(format!(
                    "what triggers wrote to {name}, e.g. audit rows or counters, is reverted too, unless you add --except {name}"
                ));
            }
        }
        for name in BTreeSet::from_iter(script.targets.iter().flat_map(|target| &target.virtual_tables)) {
            report.notes.push(format!(
                "triggers update the virtual table {name}; values that they do not write are not restored"
            ));
        }
        for name in &script.rebuilt {
            report
                .notes
                .push(format!("the undo rebuilds the full-text index {name}"));
        }
        let objects = Vec::from_iter(&schema.objects);
        for name in &self.options.excepted {
            let table = schema.find_object(ObjectKind::VirtualTable, name);
            report
                .notes
                .extend(table.map(|table| advise_of_excepted_table(&objects, table)));
        }
        if self.history.has_migration {
            report.notes.push(format!(
                "{MIGRATIONS_TABLE} is left alone, so that quorlite migrate does not repeat the migration"
            ));
        }
        if self.options.assigns_new_ids {
            report
                .notes
                .push("only declared foreign keys follow new IDs".to_owned());
        }
        if report.conflicts.is_empty() {
            return;
        }
        if self.options.skips_conflicts {
            report.warnings.push(self.warn_of_skipped_rows());
            return;
        }
        let needs_new_ids = |group: &ConflictGroup| {
            let table = schema.find_table(&group.table);
            // New IDs do not help if the entry has replaced a parent, whose children prevent the removal.
            let has_children = report
                .conflicts
                .iter()
                .any(|other| other.table == group.table && other.kind == ConflictKind::NewChildren);
            group.kind == ConflictKind::ReusedId
                && !has_children
                && table.is_some_and(|table| table.key_kind == KeyKind::RowidAlias)
        };
        let flag = if !self.options.assigns_new_ids && report.conflicts.iter().any(needs_new_ids) {
            "--new-ids"
        } else {
            "--skip-conflicts FILE"
        };
        report.required_flag = Some(flag.to_owned());
    }
}

/// Appends to the `reason` for rejecting an undo how to copy the rows from before `first_entry` instead.
pub fn advise_manual_repair(reason: &str, first_entry: impl Display) -> String {
    format!(
        "{reason}; to repair rows by hand, copy them with quorlite restore tables TABLE --before {first_entry} \
         --suffix _old"
    )
}

/// Reports the tables among `renumbered` whose new IDs no foreign key follows.
fn advise_of_new_ids(schema: &Schema, renumbered: &BTreeSet<String>, report: &mut UndoReport) {
    for table in renumbered.iter().filter_map(|name| schema.find_table(name)) {
        let name = &table.name;
        let mut referenced = schema.list_keys_to(table).flat_map(|key| &key.parent_columns);
        if table.key_kind == KeyKind::HiddenRowid {
            report.notes.push(format!(
                "some rows in {name} get new hidden row IDs, because theirs were reused"
            ));
        } else if !referenced.any(|column| table.primary_key.contains(column)) {
            report.warnings.push(format!(
                "no foreign key references the IDs of {name}, so columns that store a renumbered ID point to the wrong row \
                 until you update them"
            ));
        }
    }
}

fn append_missing(messages: &mut Vec<String>, additions: &[String]) {
    for message in additions {
        if !messages.contains(message) {
            messages.push(message.clone());
        }
    }
}
