//! Decides which triggers an undo suspends.
//!
//! What a trigger wrote to an ordinary table, e.g. a counter, is among the captured rows, so running the opposite trigger
//! would revert it twice. A virtual table, e.g. a full-text index, cannot be reverted as data, so its triggers must run.
//! If they would not restore it, the undo rebuilds it from its external content, or is rejected.

use std::collections::BTreeSet;
use std::slice;

use sql_syntax::{is_one_of, unescape_name};

use crate::callbacks::row_changes::TableWrite;
use crate::error::Error;
use crate::schema::maintenance::{Maintenance, can_rebuild, list_dependent_views, list_hiding_triggers};
use crate::schema::objects::{ObjectKind, SchemaObject, contains_name, find_content_table};
use crate::schema::trigger_steps::{StepEffect, list_steps};
use crate::undo::history::{UndoneEntry, refuse};
use crate::undo::recording::list_writes;
use crate::undo::row::Operation;
use crate::undo::schema::{Schema, Table};
use crate::undo::script::Target;
use crate::write::writer::DatabaseWriter;

/// Why the triggers cannot be classified.
pub(super) enum Obstacle {
    /// The triggers would not restore the virtual `table`. `problem` is the start of a sentence about that table.
    StaleTable {
        problem: String,
        table: String,
    },
    Failure(Error),
}

impl From<Error> for Obstacle {
    fn from(error: Error) -> Self {
        Self::Failure(error)
    }
}

impl Obstacle {
    /// Returns the virtual table whose rebuild removes this obstacle. Rejects the undo if there is none.
    pub fn into_rebuild(self, schema: &Schema) -> Result<String, Error> {
        match self {
            Self::StaleTable { table, .. } if is_rebuildable(schema, &table) => Ok(table),
            Self::StaleTable { problem, table } => refuse(format!(
                "{problem} the virtual table {table}; to leave that table alone, add --except {table}"
            )),
            Self::Failure(error) => Err(error),
        }
    }
}

pub(super) struct TriggerRules<'s, 'a> {
    pub schema: &'s Schema,
    /// The tables that no trigger must maintain, because they are left alone or rebuilt.
    pub excepted: &'a [String],
    pub undone: &'a [UndoneEntry],
}

impl TriggerRules<'_, '_> {
    /// Returns the virtual tables to rebuild, because the entry wrote them other than through the trigger of an ordinary
    /// table. Fails if one of them cannot be rebuilt.
    pub fn check_direct_writes(&self, index: u64, writes: &BTreeSet<TableWrite>) -> Result<Vec<String>, Error> {
        let mut rebuilt = Vec::new();
        for TableWrite { table, trigger } in writes {
            let trigger = trigger
                .as_ref()
                .and_then(|name| self.schema.find_object(ObjectKind::Trigger, name));
            let owner = trigger.and_then(|trigger| self.schema.find_table(&trigger.table));
            if self.needs_triggers(table) && owner.is_none() {
                let obstacle = report_stale_table(format!("entry {index} wrote directly to"), table);
                rebuilt.push(obstacle.into_rebuild(self.schema)?);
            }
        }
        Ok(rebuilt)
    }

    /// Returns the full-text indexes to rebuild, because no trigger reports the reverted rows of `target` to them.
    pub fn list_unmaintained_indexes(&self, target: &Target<'_>) -> Vec<String> {
        let table = target.table;
        let sources = list_dependent_views(&self.schema.objects, slice::from_ref(&table.name));
        let mut unmaintained = Vec::new();
        for index in self
            .schema
            .objects
            .iter()
            .filter(|object| self.needs_triggers(&object.name))
        {
            let Some(content) = find_content_table(&index.sql).filter(|content| contains_name(&sources, content))
            else {
                continue;
            };
            let mut updated = target.updated_columns.iter().map(|column| &table.columns[*column].name);
            let is_update_visible = !content.eq_ignore_ascii_case(&table.name)
                || updated.any(|name| {
                    sql_syntax::tokenize(&index.sql).any(|token| unescape_name(token).eq_ignore_ascii_case(name))
                });
            let triggers = Maintenance::list(self.schema.list_triggers(table), &index.name);
            let is_missed = |operation: &Operation| {
                (*operation != Operation::Update || is_update_visible)
                    && !triggers
                        .iter()
                        .any(|writer| find_event(writer.trigger) == Some(*operation))
            };
            if target.operations.iter().any(is_missed) && is_rebuildable(self.schema, &index.name) {
                unmaintained.push(index.name.clone());
            }
        }
        unmaintained
    }

    /// Decides about the triggers that reverting the rows of `target` fires.
    pub fn classify(&self, writer: &mut DatabaseWriter, target: &mut Target<'_>) -> Result<(), Obstacle> {
        let triggers = self.schema.list_triggers(target.table);
        if triggers.is_empty() {
            return Ok(());
        }
        for operation in target.operations.clone() {
            let writes = list_writes(writer, &format_probe(target, operation))?;
            let writes = writes.or_else(|error| refuse(format!("a trigger does not compile: {}", error.message)))?;
            let written_by_entries = self.list_written_by_entries(target.table, operation)?;
            let mut written_by_undo = BTreeSet::new();
            for trigger in &triggers {
                if find_event(trigger) != Some(operation) || list_tables(trigger, &writes).is_empty() {
                    continue;
                }
                let virtual_tables = self.list_virtual_tables(trigger, &writes)?;
                if virtual_tables.is_empty() {
                    target.suspended_triggers.push(trigger.name.clone());
                    let is_excepted = list_tables(trigger, &writes)
                        .iter()
                        .all(|table| contains_name(self.excepted, table));
                    target.suspends_update_trigger |= operation == Operation::Update && !is_excepted;
                } else if has_words(&trigger.sql, ["REPLACE", "INTO"]) || has_words(&trigger.sql, ["OR", "REPLACE"]) {
                    self.keep_conflict_clauses(target)?;
                }
                written_by_undo.extend(virtual_tables);
            }
            target
                .virtual_tables
                .extend(written_by_undo.iter().copied().map(str::to_owned));
            let unrestored = if operation == Operation::Update {
                written_by_undo
                    .iter()
                    .find(|table| is_one_way(&triggers, &writes, table))
            } else {
                written_by_entries
                    .iter()
                    .find_map(|written| written.symmetric_difference(&written_by_undo).next())
                    .or_else(|| written_by_undo.iter().find(|table| !are_inverses(&triggers, table)))
            };
            if let Some(table) = unrestored {
                let problem = format!("the triggers of {} would not restore", target.table.name);
                return Err(report_stale_table(problem, table));
            }
            if operation == Operation::Insert {
                written_by_undo
                    .iter()
                    .try_for_each(|table| self.check_hidden_rows(&triggers, table))?;
            }
        }
        Ok(())
    }

    /// Fails if the INSERT `triggers` would add rows to the virtual `table` that another trigger had removed from it, e.g.
    /// after a soft delete. They do not if they check a column that the other trigger also checks.
    fn check_hidden_rows(&self, triggers: &[&SchemaObject], table: &str) -> Result<(), Obstacle> {
        let writers = Maintenance::list(&self.schema.objects, table);
        let inserting = writers
            .iter()
            .filter(|writer| writer.has_event("INSERT") && triggers.contains(&writer.trigger));
        let checked = BTreeSet::from_iter(inserting.flat_map(Maintenance::list_filter_columns));
        for hiding in list_hiding_triggers(&writers) {
            if hiding.list_filter_columns().is_disjoint(&checked) {
                let problem = format!(
                    "the undo can bring back rows that trigger {} had removed from",
                    hiding.trigger.name
                );
                return Err(report_stale_table(problem, table));
            }
        }
        Ok(())
    }

    /// Returns the virtual tables that the triggers of `table` wrote in each entry whose changes `operation` reverts. The
    /// entries can differ, e.g. because REPLACE deletes a row without running the triggers.
    fn list_written_by_entries(&self, table: &Table, operation: Operation) -> Result<Vec<BTreeSet<&str>>, Obstacle> {
        let mut triggers = self.schema.list_triggers(table);
        triggers.retain(|trigger| find_event(trigger) == Some(find_opposite(operation)));
        let mut written_by_entries = Vec::new();
        for UndoneEntry { writes, inverses, .. } in self.undone {
            if inverses
                .get(&table.name)
                .is_some_and(|operations| operations.contains(&operation))
            {
                let mut written = BTreeSet::new();
                for trigger in &triggers {
                    written.extend(self.list_virtual_tables(trigger, writes)?);
                }
                written_by_entries.push(written);
            }
        }
        Ok(written_by_entries)
    }

    /// Makes the script omit OR IGNORE, which would also override the REPLACE in a running trigger.
    fn keep_conflict_clauses(&self, target: &mut Target<'_>) -> Result<(), Error> {
        let name = &target.table.name;
        let definition = self.schema.find_object(ObjectKind::Table, name);
        if definition.is_some_and(|definition| has_words(&definition.sql, ["ON", "CONFLICT"])) {
            return refuse(format!(
                "{name} has both an ON CONFLICT clause and a trigger that uses REPLACE"
            ));
        }
        target.conflict_clause = "";
        Ok(())
    }

    /// Returns the virtual tables that `trigger` must maintain, and refuses if it also writes another table.
    fn list_virtual_tables<'w>(
        &self,
        trigger: &SchemaObject,
        writes: &'w BTreeSet<TableWrite>,
    ) -> Result<Vec<&'w str>, Obstacle> {
        let (maintained, others): (Vec<_>, Vec<_>) = list_tables(trigger, writes)
            .into_iter()
            .partition(|table| self.needs_triggers(table));
        if let (Some(table), Some(other)) = (maintained.first(), others.first()) {
            return Err(report_stale_table(
                format!("trigger {} writes both {other} and", trigger.name),
                table,
            ));
        }
        Ok(maintained)
    }

    fn needs_triggers(&self, table: &str) -> bool {
        self.schema.is_virtual(table) && !contains_name(self.excepted, table)
    }
}

fn list_tables<'w>(trigger: &SchemaObject, writes: &'w BTreeSet<TableWrite>) -> Vec<&'w str> {
    let own_writes = writes
        .iter()
        .filter(|write| write.trigger.as_ref() == Some(&trigger.name));
    own_writes.map(|write| write.table.as_str()).collect()
}

/// Returns whether the INSERT and DELETE triggers each remove rows from the virtual `table` if the others add rows.
fn are_inverses(triggers: &[&SchemaObject], table: &str) -> bool {
    let [on_insert, on_delete] = [Operation::Insert, Operation::Delete].map(|event| {
        let fired = triggers.iter().filter(|trigger| find_event(trigger) == Some(event));
        Vec::from_iter(fired.flat_map(|trigger| list_effects(trigger, table)))
    });
    can_revert(&on_insert, &on_delete) && can_revert(&on_delete, &on_insert)
}

/// Returns whether an UPDATE trigger removes rows from the virtual `table` that no trigger adds again, or vice versa. For
/// example, a trigger with `WHEN old.body <> new.body` does not revert a soft delete with `WHEN new.deleted`.
fn is_one_way(triggers: &[&SchemaObject], writes: &BTreeSet<TableWrite>, table: &str) -> bool {
    let mut fired = triggers.to_vec();
    fired.retain(|trigger| {
        find_event(trigger) == Some(Operation::Update) && list_tables(trigger, writes).contains(&table)
    });
    fired.iter().any(|trigger| {
        let columns = list_condition_columns(trigger);
        let mut related_effects = Vec::new();
        for other in &fired {
            // A condition on any further column can keep the other trigger from firing.
            if columns.is_empty() || list_condition_columns(other).is_subset(&columns) {
                related_effects.extend(list_effects(other, table));
            }
        }
        !can_revert(&related_effects, &list_effects(trigger, table))
    })
}

fn can_revert(inverses: &[StepEffect], effects: &[StepEffect]) -> bool {
    let can_remove = inverses.contains(&StepEffect::Delete);
    let can_add = inverses.contains(&StepEffect::Insert) || inverses.contains(&StepEffect::Upsert);
    effects.iter().all(|effect| match effect {
        StepEffect::Insert => can_remove,
        // An idempotent trigger deletes a row only to add it again.
        StepEffect::Delete if effects.contains(&StepEffect::Upsert) => can_remove || can_add,
        StepEffect::Delete => can_add,
        StepEffect::Upsert | StepEffect::Update => true,
    })
}

/// Returns what `trigger` does to `table`. An INSERT is an upsert if another statement handles the existing row.
fn list_effects(trigger: &SchemaObject, table: &str) -> Vec<StepEffect> {
    let mut steps = list_steps(trigger);
    steps.retain(|step| step.table.eq_ignore_ascii_case(table));
    let handles_existing_row = steps.iter().any(|step| step.effect != StepEffect::Insert);
    Vec::from_iter(steps.iter().map(|step| match step.effect {
        StepEffect::Insert if handles_existing_row => StepEffect::Upsert,
        effect => effect,
    }))
}

/// Returns the columns of the old and the new row that the WHEN clause of `trigger` reads, in upper case.
fn list_condition_columns(trigger: &SchemaObject) -> BTreeSet<String> {
    let tokens = Vec::from_iter(sql_syntax::tokenize(&trigger.sql).map(str::to_ascii_uppercase));
    let mut columns = BTreeSet::new();
    for window in tokens.windows(3) {
        if window[1] == "." && is_one_of(&unescape_name(&window[0]), &["OLD", "NEW"]) {
            columns.insert(unescape_name(&window[2]));
        } else if window[2] == "BEGIN" {
            break;
        }
    }
    columns
}

/// Returns the ordinary tables that the triggers of `table` update from a query, e.g. with the time of a thread's last
/// message. Appending a query's result, e.g. to an audit log, is not an update, unless it replaces deleted rows.
pub(super) fn list_recomputed_tables<'s>(schema: &'s Schema, table: &Table) -> BTreeSet<&'s str> {
    let mut recomputed = BTreeSet::new();
    for trigger in schema.list_triggers(table) {
        let mut cleared = Vec::new();
        for step in list_steps(trigger) {
            if step.effect == StepEffect::Delete {
                if step.has_range {
                    continue;
                }
                cleared.push(step.table.clone());
            }
            if step.has_query && (step.effect != StepEffect::Insert || contains_name(&cleared, &step.table)) {
                recomputed.extend(schema.find_table(&step.table).map(|written| written.name.as_str()));
            }
        }
    }
    recomputed
}

/// Returns a statement that has the same triggers as the script's statement for `operation`.
fn format_probe(target: &Target<'_>, operation: Operation) -> String {
    let table = target.table;
    match operation {
        Operation::Insert => format!("INSERT INTO {} DEFAULT VALUES", table.sql),
        Operation::Delete => format!("DELETE FROM {}", table.sql),
        Operation::Update => {
            let columns = target.updated_columns.iter();
            let assignments = Vec::from_iter(columns.map(|column| format!("{}=NULL", table.columns[*column].sql)));
            format!("UPDATE {} SET {}", table.sql, assignments.join(","))
        }
    }
}

/// Returns what fires `trigger`, which SQLite does not report. None of these keywords can be an unquoted name.
fn find_event(trigger: &SchemaObject) -> Option<Operation> {
    sql_syntax::tokenize(&trigger.sql).find_map(|token| match token.to_ascii_uppercase().as_str() {
        "INSERT" => Some(Operation::Insert),
        "UPDATE" => Some(Operation::Update),
        "DELETE" => Some(Operation::Delete),
        _ => None,
    })
}

fn find_opposite(operation: Operation) -> Operation {
    match operation {
        Operation::Insert => Operation::Delete,
        Operation::Update => Operation::Update,
        Operation::Delete => Operation::Insert,
    }
}

fn has_words(sql: &str, [first, second]: [&str; 2]) -> bool {
    let mut pairs = sql_syntax::tokenize(sql).zip(sql_syntax::tokenize(sql).skip(1));
    pairs.any(|(token, next)| token.eq_ignore_ascii_case(first) && next.eq_ignore_ascii_case(second))
}

fn report_stale_table(problem: String, table: &str) -> Obstacle {
    let table = table.to_owned();
    Obstacle::StaleTable { problem, table }
}

fn is_rebuildable(schema: &Schema, table: &str) -> bool {
    let index = schema.find_object(ObjectKind::VirtualTable, table);
    index.is_some_and(|index| can_rebuild(&Vec::from_iter(&schema.objects), index))
}
