//! Finds the conflicts of an undo by running its script on the private copy, so that SQLite itself decides about
//! constraints, affinities and collations.

use std::collections::BTreeSet;

use common::responses::undo::{ConflictKind, UndoneTable};
use protocol::request::StatementResult;
use rusqlite::Connection;

use crate::error::Error;
use crate::schema::objects::COLUMNS_MAX;
use crate::undo::history::{History, refuse};
use crate::undo::journal::{Event, Period};
use crate::undo::row::{Operation, RaceOutcome, decode_conflict, read_rowid};
use crate::undo::schema::{ColumnSet, KeyKind, Schema, Table};
use crate::undo::script::{Script, Target, name_stage};
use crate::undo::staging::{Purpose, write_script};
use crate::undo::triggers::{Obstacle, TriggerRules, list_recomputed_tables};
use crate::write::script::ScriptOutcome;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

/// Skipping a row can cause further conflicts, and each round runs the whole script. Two or three rounds are normal.
const ROUNDS_MAX: usize = 50;

/// How an undo treats conflicts.
#[derive(Clone, Debug, Default)]
pub struct UndoOptions {
    /// Whether a row whose INTEGER PRIMARY KEY was reused gets a new ID.
    pub assigns_new_ids: bool,
    /// Whether rows and cells with conflicts are skipped, instead of preventing the undo.
    pub skips_conflicts: bool,
    /// The tables to leave alone.
    pub excepted: Vec<String>,
}

pub(super) struct Rehearsal<'a> {
    pub history: &'a History,
    pub options: &'a UndoOptions,
    /// The index that planning reached, if this is the check after the commit.
    pub planned_index: Option<u64>,
}

impl Rehearsal<'_> {
    /// Builds the script for the present `schema`, which can have more child tables than the schema at the entry.
    pub fn build_script<'s>(&self, writer: &mut DatabaseWriter, schema: &'s Schema) -> Result<Script<'s>, Error> {
        let mut rebuilt = self.history.directly_written.clone();
        rebuilt.retain(|name| schema.is_virtual(name));
        // A rebuild suspends the triggers of its table, so the others are classified again.
        let targets = loop {
            let excepted = Vec::from_iter(self.options.excepted.iter().chain(&rebuilt).cloned());
            let rules = TriggerRules {
                schema,
                excepted: &excepted,
                undone: &self.history.undone,
            };
            match self.describe_targets(writer, &rules) {
                Ok(targets) => {
                    rebuilt.extend(
                        targets
                            .iter()
                            .flat_map(|target| rules.list_unmaintained_indexes(target)),
                    );
                    break targets;
                }
                Err(obstacle) => rebuilt.insert(obstacle.into_rebuild(schema)?),
            };
        };
        let script = Script::new(schema, targets, rebuilt);
        for Target { table, .. } in &script.targets {
            if script.define_stage_columns(table).len() > COLUMNS_MAX {
                let name = &table.name;
                return refuse(format!(
                    "table {name} has too many columns for an undo; to leave that table alone, add --except {name}"
                ));
            }
        }
        Ok(script)
    }

    fn describe_targets<'s>(
        &self,
        writer: &mut DatabaseWriter,
        rules: &TriggerRules<'s, '_>,
    ) -> Result<Vec<Target<'s>>, Obstacle> {
        let schema = rules.schema;
        let mut targets = Vec::new();
        for table in schema.sort_parents_first(&self.history.changed) {
            let mut target = self.describe_target(table)?;
            self.check_target(schema, &target)?;
            if self.options.skips_conflicts
                && table.key_kind == KeyKind::HiddenRowid
                && target.operations.contains(&Operation::Update)
            {
                let gap = writer.without_authorizer(|connection| find_unused_rowid(connection, table));
                target.unused_rowid = gap.map_err(to_error)?;
            }
            rules.classify(writer, &mut target)?;
            targets.push(target);
        }
        Ok(targets)
    }

    fn describe_target<'s>(&self, table: &'s Table) -> Result<Target<'s>, Error> {
        let mut target = Target {
            table,
            operations: BTreeSet::new(),
            updated_columns: ColumnSet::new(),
            rowid_max: 0,
            unused_rowid: None,
            may_repeat_keys: self.history.undone.len() > 1,
            renumbered_column: None,
            suspended_triggers: Vec::new(),
            suspends_update_trigger: false,
            virtual_tables: BTreeSet::new(),
            conflict_clause: "OR IGNORE",
        };
        let journal = &self.history.journal;
        journal.for_each_row(table, |row| {
            if row.change.inverse() != Operation::Update {
                target.operations.insert(row.change.inverse());
            } else if row.conflict != Some(ConflictKind::ChangedInBetween) {
                target.operations.insert(Operation::Update);
                target.updated_columns.extend(row.change.changed_columns());
            }
            target.rowid_max = target
                .rowid_max
                .max(read_rowid(table, row.change.latest()).unwrap_or(0));
            Ok(())
        })?;
        journal.for_each_event(table, self.history.last_relevant_index, |Event { change, .. }| {
            target.rowid_max = target.rowid_max.max(read_rowid(table, change.latest()).unwrap_or(0));
            Ok(())
        })?;
        let may_renumber = self.options.assigns_new_ids || table.key_kind == KeyKind::HiddenRowid;
        if may_renumber && target.operations.contains(&Operation::Insert) {
            // An ID that is also a reference can only follow its parent.
            let is_reference = |column: &usize| table.references.iter().any(|columns| columns.contains(column));
            target.renumbered_column = table.rowid_position().filter(|column| !is_reference(column));
        }
        Ok(target)
    }

    fn check_target(&self, schema: &Schema, target: &Target<'_>) -> Result<(), Error> {
        let table = target.table;
        let name = &table.name;
        if let Some(limitation) = table.limitation {
            return refuse(format!("table {name} {limitation}"));
        }
        if !target.updated_columns.is_disjoint(&table.identity) {
            return refuse(format!(
                "a selected entry changed a key in {name} that a newer foreign key references"
            ));
        }
        for key in schema.foreign_keys.iter().filter(|key| key.child == table.id) {
            let parent = &schema.tables[key.parent].name;
            if !self.history.guarded.contains(parent) {
                return refuse(format!("the parent table {parent} was created later"));
            }
        }
        if let Some(index) = self.history.vacuum_index
            && table.key_kind == KeyKind::HiddenRowid
            && target
                .operations
                .iter()
                .any(|operation| *operation != Operation::Insert)
        {
            return refuse(format!(
                "the VACUUM in entry {index} may have changed the hidden row IDs of {name}; to leave that table alone, \
                 add --except {name}"
            ));
        }
        Ok(())
    }

    /// Notes all conflicts in the journal, and returns what the rest of the undo changes. Hidden rowids count as IDs
    /// here. The copy remains unchanged.
    pub fn run(&self, writer: &mut DatabaseWriter, script: &Script<'_>) -> Result<Vec<UndoneTable>, Error> {
        let (compared_index, period) = match self.planned_index {
            Some(index) => (index, Period::AfterPlanning),
            None => (self.history.last_undone_index(), Period::BeforePlanning),
        };
        for target in &script.targets {
            self.history
                .journal
                .compare_later_changes(target.table, compared_index, period)?;
        }
        writer.set_change_capture(false);
        for _ in 0..ROUNDS_MAX {
            let mut transaction = WriteTransaction::begin(writer)?;
            let tables = self.run_round(&mut transaction, script);
            transaction.rollback()?;
            if let Some(tables) = tables? {
                return Ok(tables);
            }
        }
        refuse("too many conflicts depend on each other")
    }

    /// Returns a warning for each table whose triggers have seen a reverted cell in a later update. For example, moving a
    /// ticket that was closed by accident to another project has not moved it between the counters of open tickets.
    /// A trigger that runs a query can have seen the reverted rows in any later write to its table.
    pub fn warn_of_stale_counters(&self, script: &Script<'_>) -> Result<Vec<String>, Error> {
        let journal = &self.history.journal;
        let mut warnings = Vec::new();
        for target in &script.targets {
            if target.suspends_update_trigger && journal.has_edited_rows(target.table)? {
                warnings.push(format!(
                    "later writes changed other cells of the reverted rows in {}, so counters that its triggers maintain \
                     can be stale",
                    target.table.name
                ));
            }
            for recomputed in list_recomputed_tables(script.schema, target.table) {
                if journal.has_later_changes(target.table)? {
                    warnings.push(format!(
                        "{} had later writes, so the values in {recomputed} that its triggers compute with a SELECT \
                         can be stale; recompute them",
                        target.table.name
                    ));
                }
            }
        }
        Ok(warnings)
    }

    /// Runs the script. Returns `None` if it found new conflicts.
    fn run_round(
        &self,
        transaction: &mut WriteTransaction<'_>,
        script: &Script<'_>,
    ) -> Result<Option<Vec<UndoneTable>>, Error> {
        let mut file = write_script(script, self.history, Purpose::Rehearsal, transaction.writer().path())?;
        let outcome = transaction.run_restore_script(&mut *file, transaction.state().clock_us, 0)?;
        let (ScriptOutcome::Done(executed) | ScriptOutcome::RolledBack(executed)) = outcome;
        if let Some(error) = executed.reply.outcomes.iter().find_map(StatementResult::error) {
            return refuse(format!(
                "reverting the rows fails with \"{}\"; if a trigger protects a table, add --except TABLE",
                error.message
            ));
        }
        transaction.writer().without_authorizer(|connection| {
            let mut has_new_conflicts = false;
            let mut tables = Vec::new();
            for target in &script.targets {
                has_new_conflicts |= self.collect_findings(connection, target.table)?;
                tables.push(count_rows(connection, script, target.table).map_err(to_error)?);
            }
            Ok((!has_new_conflicts).then_some(tables))
        })
    }

    /// Copies the conflicts, pins and orphans from a staging table to the journal. Returns whether any conflict is new.
    fn collect_findings(&self, connection: &Connection, table: &Table) -> Result<bool, Error> {
        let journal = &self.history.journal;
        let sql = format!(
            "SELECT n, conflict, is_pinned, orphan_bits FROM {} WHERE conflict NOT NULL OR is_pinned OR orphan_bits",
            name_stage(table)
        );
        let mut statement = connection.prepare(&sql).map_err(to_error)?;
        let mut has_new_conflicts = false;
        for finding in statement.query_map((), |row| row.try_into()).map_err(to_error)? {
            let (number, conflict, is_pinned, orphan_bits): (i64, Option<i64>, bool, i64) =
                finding.map_err(to_error)?;
            let Some(mut row) = journal.find_by_number(number)?.filter(|row| row.conflict.is_none()) else {
                continue;
            };
            row.is_pinned = is_pinned;
            row.orphan_bits = orphan_bits;
            if let Some(code) = conflict {
                row.conflict = Some(decode_conflict(code).map_err(to_error)?);
                row.race = self.planned_index.map(|_| RaceOutcome::Reverted);
                has_new_conflicts = true;
            }
            journal.update_row(&row)?;
        }
        Ok(has_new_conflicts)
    }
}

/// Returns the lowest positive rowid that is unused, unless no row follows it.
fn find_unused_rowid(connection: &Connection, table: &Table) -> rusqlite::Result<Option<i64>> {
    let rowid = &table.key[0].sql;
    let sql = format!(
        "SELECT min(n) FROM (SELECT {rowid} AS id, row_number() OVER (ORDER BY {rowid}) AS n FROM {} WHERE {rowid}>0) \
         WHERE id>n",
        table.sql
    );
    connection.query_row(&sql, (), |row| row.get(0))
}

fn count_rows(connection: &Connection, script: &Script<'_>, table: &Table) -> rusqlite::Result<UndoneTable> {
    connection.query_row(&script.count_rows(table), (), |row| {
        let count = |column: usize| row.get(column).map(i64::unsigned_abs);
        Ok(UndoneTable {
            name: table.name.clone(),
            rows_inserted: count(0)?,
            rows_updated: count(1)?,
            rows_deleted: count(2)?,
            rows_renumbered: count(3)?,
            samples: Vec::new(),
        })
    })
}

fn to_error(error: rusqlite::Error) -> Error {
    Error::sqlite("read the result of the undo's preview")(error)
}
