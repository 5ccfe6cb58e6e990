//! Plans the undo of one log entry, which keeps all later writes.
//!
//! Comparing the states before and after the entry is not enough. Suppose that the entry deleted the comments of ticket
//! 7, and that the application later deleted that ticket and reused its ID. Every state has a ticket 7, but the comments
//! do not belong to the present one. An [`Undo`] therefore observes a private copy while all later entries are replayed:
//!
//! ```text
//!  the entry ──► later entries ──► plan ──► entries since planning ──► check ──► the undo's own entry
//!  its rows      their changes      └──► script ──► the cluster's log            the new IDs
//! ```
//!
//! `row` and `script` contain the rules, and are pure. `history` collects their input in the `journal`, and `rehearsal`
//! runs the script on the copy. Whatever cannot be reverted with certainty is a conflict, or [`Error::UndoRefused`].

mod history;
mod journal;
mod rehearsal;
mod row;
mod schema;
mod script;
mod staging;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};

use common::responses::undo::{ConflictGroup, ConflictKind, ConflictRow, UndoDetail, UndoReport};

use crate::disk::TemporaryFile;
use crate::error::Error;
pub use crate::transfer::undo::history::EntryEffect;
use crate::transfer::undo::history::{History, read_schema, refuse};
use crate::transfer::undo::rehearsal::Rehearsal;
pub use crate::transfer::undo::rehearsal::UndoOptions;
use crate::transfer::undo::schema::KeyKind;
use crate::transfer::undo::script::Script;
use crate::transfer::undo::staging::{Purpose, write_script};
use crate::transfer::undo::triggers::TriggerRules;
use crate::write::writer::DatabaseWriter;

#[cfg(test)]
mod tests;

/// Maximum number of keys that a [`ConflictGroup`] lists.
const EXAMPLES_MAX: usize = 5;

/// Receives the rows that an undo reports individually.
pub type DetailSink<'s> = &'s mut dyn FnMut(UndoDetail) -> Result<(), Error>;

/// The undo of one entry. Every `writer` argument is the private copy. All methods block, and return
/// [`Error::UndoRefused`] if the entry cannot be undone. After any error, the undo must be dropped.
pub struct Undo {
    options: UndoOptions,
    history: History,
    /// The last entry that was added.
    last_index: u64,
    phase: Phase,
    /// The warnings as of the undo's own entry.
    late_warnings: Vec<String>,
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
    /// Must be called before the copy applies the entry to undo, and before each later entry.
    pub fn prepare_entry(writer: &mut DatabaseWriter) {
        writer.record_changes();
    }

    /// Starts the undo of the entry `index`, which the copy has just applied.
    pub fn begin(
        writer: &DatabaseWriter,
        index: u64,
        effect: EntryEffect,
        options: UndoOptions,
    ) -> Result<Self, Error> {
        let history = History::begin(writer, index, effect, &options.excepted)?;
        let rules = TriggerRules {
            schema: &history.schema,
            excepted: &options.excepted,
            entry_writes: &history.writes,
        };
        rules.check_direct_writes()?;
        if history.changed.is_empty() {
            let scope = if options.excepted.is_empty() {
                ""
            } else {
                " in the other tables"
            };
            return refuse(format!("it changed no rows{scope}"));
        }
        Ok(Self {
            options,
            history,
            last_index: index,
            phase: Phase::Collecting,
            late_warnings: Vec::new(),
        })
    }

    /// Adds the later entry `index`, which the copy has just applied.
    pub fn add_entry(&mut self, writer: &DatabaseWriter, index: u64, effect: EntryEffect) -> Result<(), Error> {
        self.last_index = index;
        match self.phase {
            Phase::Planned(_) if effect == EntryEffect::Undo(self.history.index) => {
                self.phase = Phase::Applied;
                self.history.add_own_entry(writer)
            }
            Phase::Collecting | Phase::Planned(_) => self.history.add_later_entry(writer, index, effect),
            Phase::Applied => writer.take_recorded_changes(|_, _| Ok(())),
        }
    }

    /// Finds the conflicts. Returns the preview without the entry's SQL, and unless conflicts prevent the undo, a script for
    /// [`DatabaseWriter::run_restore_script`].
    pub fn plan(&mut self, writer: &mut DatabaseWriter) -> Result<(UndoReport, Option<TemporaryFile>), Error> {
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
            entry: self.history.index,
            tables: rehearsal.run(writer, &script)?,
            conflicts: self.group_conflicts(|_| Ok(()))?,
            warnings: rehearsal.warn_of_stale_counters(&script)?,
            ..UndoReport::default()
        };
        self.add_advice(&script, &mut report);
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
        Ok((
            report,
            Some(write_script(&script, &self.history, Purpose::Commit, writer.path())?),
        ))
    }

    /// Passes the rows that the planned script skips to `sink`.
    pub fn list_skipped_rows(&self, sink: DetailSink<'_>) -> Result<(), Error> {
        self.group_conflicts(|row| sink(UndoDetail::Skipped(row))).map(drop)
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
        self.late_warnings = rehearsal.warn_of_stale_counters(&script)?;
        Ok(())
    }

    /// Completes `report` after the undo's own entry, and passes the new IDs and the raced rows to `sink`.
    pub fn finish(&self, report: &mut UndoReport, sink: DetailSink<'_>) -> Result<(), Error> {
        if self.phase != Phase::Applied {
            return refuse("the undo had no effect on the private copy");
        }
        for warning in &self.late_warnings {
            if !report.warnings.contains(warning) {
                report.warnings.push(warning.clone());
            }
        }
        let mut counts = BTreeMap::<String, u64>::new();
        self.history.journal.for_each_new_id(|new_id| {
            *counts.entry(new_id.table.clone()).or_default() += 1;
            sink(UndoDetail::NewId(new_id))
        })?;
        for table in &mut report.tables {
            table.rows_renumbered = counts.remove(&table.name).unwrap_or(0);
        }
        for group in self.group_conflicts(|row| sink(UndoDetail::Raced(row)))? {
            report.warnings.push(format!(
                "the undo conflicts with writes that arrived after planning; check {group}"
            ));
        }
        Ok(())
    }

    /// Visits and counts the rows with conflicts, or after the commit, those whose conflicts are new.
    fn group_conflicts(
        &self,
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
                if self.phase == Phase::Applied && !row.has_raced {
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

    fn add_advice(&self, script: &Script<'_>, report: &mut UndoReport) {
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
        let mut has_triggers = !suspended.is_empty();
        for name in &self.history.changed {
            if self
                .history
                .writes
                .iter()
                .any(|write| write.trigger.is_some() && write.table == *name)
            {
                has_triggers = true;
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
        for name in self.options.excepted.iter().filter(|name| schema.is_virtual(name)) {
            report.notes.push(format!(
                "the virtual table {name} is left alone; if it is an index, rebuild it"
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
            let counters = if has_triggers {
                ", so counters that triggers maintain can be stale"
            } else {
                ""
            };
            report.warnings.push(format!("the conflicts are skipped{counters}"));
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
