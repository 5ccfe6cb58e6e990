//! Determines how triggers maintain a virtual table, and whether a recovery can rebuild that table instead.
//!
//! A full-text index with external content can be rebuilt from its content table. That is only right if the index is
//! meant to have every row. For example, a rebuild would return the rows that this trigger has removed to the results:
//!
//! ```text
//! CREATE TRIGGER hide AFTER UPDATE ON page WHEN new.is_deleted BEGIN DELETE FROM search WHERE rowid = old.id; END
//! ```
//!
//! Source: <https://sqlite.org/fts5.html#the_rebuild_command>

use std::collections::{BTreeMap, BTreeSet};

use sql_syntax::{is_one_of, unescape_name};

use crate::schema::identifier::quote_identifier;
use crate::schema::objects::{ObjectKind, SchemaObject, contains_name, find_content_table};
use crate::schema::trigger_steps::{StepEffect, TriggerStep, list_steps};

/// What one trigger does to a virtual table.
pub(crate) struct Maintenance<'s> {
    pub trigger: &'s SchemaObject,
    /// The tokens from the trigger's event to its body, in upper case, e.g. `UPDATE ON PAGE WHEN …`.
    heading: Vec<String>,
    steps: Vec<TriggerStep>,
}

impl<'s> Maintenance<'s> {
    /// Returns an item for each trigger in `objects` that writes to `table`.
    pub fn list(objects: impl IntoIterator<Item = &'s SchemaObject>, table: &str) -> Vec<Self> {
        let mut found = Vec::new();
        for trigger in objects.into_iter().filter(|object| object.kind == ObjectKind::Trigger) {
            let mut steps = list_steps(trigger);
            steps.retain(|step| step.table.eq_ignore_ascii_case(table));
            let tokens = sql_syntax::tokenize(&trigger.sql).map(str::to_ascii_uppercase);
            let from_event = tokens.skip_while(|token| !is_one_of(token, &["INSERT", "UPDATE", "DELETE"]));
            let heading = from_event.take_while(|token| token != "BEGIN").collect();
            if !steps.is_empty() {
                found.push(Self {
                    trigger,
                    heading,
                    steps,
                });
            }
        }
        found
    }

    /// Returns whether the trigger's event is `keyword`, e.g. `INSERT`.
    pub fn has_event(&self, keyword: &str) -> bool {
        self.heading.first().is_some_and(|event| event == keyword)
    }

    /// Returns the columns of the old and the new row that decide whether the trigger writes, in upper case.
    pub fn list_filter_columns(&self) -> BTreeSet<String> {
        let filters = self.steps.iter().flat_map(|step| &step.filter);
        let tokens = Vec::from_iter(self.heading.iter().chain(filters).map(|token| unescape_name(token)));
        let references = tokens
            .windows(3)
            .filter(|name| is_one_of(&name[0], &["OLD", "NEW"]) && name[1] == ".");
        references.map(|name| name[2].clone()).collect()
    }

    fn adds_every_row(&self) -> bool {
        let is_addition = |step: &TriggerStep| matches!(step.effect, StepEffect::Insert | StepEffect::Upsert);
        self.steps
            .iter()
            .any(|step| is_addition(step) && step.filter.is_empty())
    }
}

/// Returns the `triggers` of a virtual table that can remove the entry of a row that still exists.
pub(crate) fn list_hiding_triggers<'m, 's>(triggers: &'m [Maintenance<'s>]) -> Vec<&'m Maintenance<'s>> {
    // A BEFORE trigger often removes the entry that an AFTER trigger adds again.
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for trigger in triggers.iter().filter(|trigger| !trigger.has_event("DELETE")) {
        groups.entry(&trigger.heading).or_default().push(trigger);
    }
    groups.retain(|_, group| {
        let mut steps = group.iter().flat_map(|trigger| &trigger.steps);
        steps.any(|step| step.effect == StepEffect::Delete) && !group.iter().any(|trigger| trigger.adds_every_row())
    });
    groups.into_values().flatten().collect()
}

/// Returns whether the `rebuild` command gives the virtual table `index` the rows that it should have.
pub(crate) fn can_rebuild(objects: &[&SchemaObject], index: &SchemaObject) -> bool {
    let content = find_content_table(&index.sql).unwrap_or_default();
    let is_content =
        |object: &&&SchemaObject| object.kind != ObjectKind::Trigger && object.name.eq_ignore_ascii_case(&content);
    let Some(content) = objects.iter().find(is_content) else {
        return false;
    };
    let triggers = Maintenance::list(objects.iter().copied(), &index.name);
    let skips_rows = |trigger: &Maintenance<'_>| {
        let is_conditional = contains_name(&trigger.heading, "WHEN") || !trigger.adds_every_row();
        trigger.has_event("INSERT")
            && trigger.steps.iter().any(|step| step.effect != StepEffect::Delete)
            && is_conditional
    };
    // A view selects the rows itself.
    content.kind == ObjectKind::View || list_hiding_triggers(&triggers).is_empty() && !triggers.iter().any(skips_rows)
}

/// Returns the statement that rebuilds the full-text index `name` from its content.
pub(crate) fn format_rebuild(name: &str) -> String {
    let quoted = quote_identifier(name);
    format!("INSERT INTO {quoted}({quoted}) VALUES('rebuild')")
}

/// Returns `tables`, and the views that mention them directly or through other views.
pub(crate) fn list_dependent_views(schema: &[SchemaObject], tables: &[String]) -> Vec<String> {
    let mut sources = tables.to_vec();
    let mut views: Vec<&SchemaObject> = schema.iter().filter(|it| it.kind == ObjectKind::View).collect();
    let mentions_any = |sql: &str, names: &[String]| {
        sql_syntax::tokenize(sql).any(|token| contains_name(names, &unescape_name(token)))
    };
    while let Some(position) = views.iter().position(|view| mentions_any(&view.sql, &sources)) {
        sources.push(views.swap_remove(position).name.clone());
    }
    sources
}

/// Returns the message for a virtual table that a recovery leaves alone.
pub(crate) fn advise_of_excepted_table(objects: &[&SchemaObject], table: &SchemaObject) -> String {
    let remedy = if can_rebuild(objects, table) {
        format!("rebuild it with {}", format_rebuild(&table.name))
    } else {
        "if it is an index, update its rows; see docs/operations/undo.md#repair-a-full-text-index".to_owned()
    };
    format!("the virtual table {} is left alone; {remedy}", table.name)
}
