//! Finds what a table restore breaks in the rest of the schema, and which other tables it leaves out of date.
//!
//! SQLite checks a trigger or a view only when a statement uses it. For example, a restored trigger may write to a table
//! that has been renamed since. The restore then succeeds, but every later INSERT fails.
//!
//! This module creates the schemas before and after the restore in two empty in-memory databases. In each, it compiles
//! an INSERT, an UPDATE and a DELETE for every table and view, and a query for every view. Compiling a write also
//! compiles its triggers, and SQLite's authorizer reports the tables that they write to.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use rusqlite::Connection;
use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::statement::{CachedConnection, SqlError, to_sql_error};
use crate::schema::identifier::quote_identifier;
use crate::schema::maintenance::{Maintenance, advise_of_excepted_table, can_rebuild, list_dependent_views};
use crate::schema::objects::{
    ObjectKind, SELECT_STORED_COLUMNS, SchemaObject, contains_name, find_content_table, query_names,
};

/// Messages about a table restore; see the fields of the same names in its plan.
pub(super) struct SchemaReport {
    pub warnings: Vec<String>,
    pub notes: Vec<String>,
    /// The full-text indexes that the restore must rebuild.
    pub rebuilt: Vec<String>,
}

/// Checks the restore of the tables `restored` from the schema `past` into the schema `current`. `has_all_past_rows`
/// returns whether a table is an ordinary table in which no row has been updated or deleted since the past state.
///
/// # Errors
///
/// Returns [`Error::RestoreRefused`] if a virtual table that is not `excepted` would become stale.
pub(super) fn check_schema(
    options: &DatabaseOptions,
    current: &[SchemaObject],
    past: &[SchemaObject],
    restored: &[String],
    excepted: &[String],
    has_all_past_rows: impl Fn(&str) -> Result<bool, Error>,
) -> Result<SchemaReport, Error> {
    let is_restored = |object: &SchemaObject| contains_name(restored, &object.table);
    let before = CompiledSchema::build(options, current.iter().collect(), restored)?;
    let kept = current.iter().filter(|object| !is_restored(object));
    let recreated = past.iter().filter(|object| is_restored(object));
    let objects_after = Vec::from_iter(kept.chain(recreated));
    let after = CompiledSchema::build(options, objects_after.clone(), restored)?;
    let is_virtual = |name: &str| {
        let mut tables = current.iter().filter(|object| object.kind == ObjectKind::VirtualTable);
        tables.any(|table| table.name.eq_ignore_ascii_case(name))
    };
    if let Some(name) = excepted.iter().find(|name| !is_virtual(name)) {
        return Err(Error::RestoreRefused(format!(
            "--except names {name}, which is not a virtual table"
        )));
    }

    let mut warnings = Vec::new();
    for (object, error) in &after.invalid_objects {
        // An object that only this check cannot create, e.g. one with an unknown collation, is not affected.
        let was_invalid = before.invalid_objects.iter().any(|(other, _)| other == object);
        if is_restored(object) || !was_invalid && object.kind != ObjectKind::VirtualTable {
            warnings.push(format!(
                "the restore will fail because of {}: {error}; rename or drop any conflicting object first",
                object.name
            ));
        }
    }
    warnings.extend(describe_new_failures(&before, &after));
    // The triggers that the restore drops have maintained their tables until now.
    let maintained = BTreeMap::from_iter(before.maintained_tables.iter().chain(&after.maintained_tables));
    let all_objects = Vec::from_iter(objects_after.iter().copied().chain(current));
    let sources = list_dependent_views(current, restored);
    let mut report = SchemaReport {
        warnings,
        notes: Vec::new(),
        rebuilt: Vec::new(),
    };
    for table in current.iter().filter(|object| !is_restored(object)) {
        let name = &table.name;
        let trigger = maintained.get(name).copied();
        match (table.kind, trigger) {
            (ObjectKind::Table, Some(trigger)) => {
                let message = describe_stale_table(name, trigger, past);
                // A table that only grows is typically an audit log, which should keep its later rows.
                if has_all_past_rows(name)? {
                    report.notes.push(message);
                } else {
                    report.warnings.push(message);
                }
            }
            (ObjectKind::VirtualTable, _) if trigger.is_some() || depends_on(&all_objects, table, &sources) => {
                let is_readable = after
                    .results
                    .get(&name.to_ascii_lowercase())
                    .is_some_and(|it| it.errors.is_empty());
                if contains_name(excepted, name) {
                    report.warnings.push(advise_of_excepted_table(&all_objects, table));
                } else if is_readable && can_rebuild(&all_objects, table) {
                    report
                        .notes
                        .push(format!("the restore rebuilds the full-text index {name}"));
                    report.rebuilt.push(name.clone());
                } else {
                    return Err(Error::RestoreRefused(format!(
                        "the restore would leave the virtual table {name} out of date, and cannot rebuild it; to update \
                         that table yourself afterward, add --except {name}"
                    )));
                }
            }
            _ => {}
        }
    }
    Ok(report)
}

/// A kind of statement that is compiled for a table or a view.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Probe {
    Select,
    /// A query for which a missing column in double quotes is an error. SQLite normally reads such a name as a string.
    StrictSelect,
    Insert,
    Update,
    Delete,
}

impl Probe {
    fn list_for(object: &SchemaObject) -> &'static [Self] {
        match object.kind {
            ObjectKind::Table => &[Self::Insert, Self::Update, Self::Delete],
            ObjectKind::View => &[
                Self::Select,
                Self::StrictSelect,
                Self::Insert,
                Self::Update,
                Self::Delete,
            ],
            ObjectKind::VirtualTable if find_content_table(&object.sql).is_some() => &[Self::Select],
            ObjectKind::VirtualTable | ObjectKind::Index | ObjectKind::Trigger => &[],
        }
    }

    fn keyword(self) -> &'static str {
        match self {
            Self::Select | Self::StrictSelect => "SELECT",
            Self::Insert => "INSERT",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
        }
    }

    fn run(self, database: &CachedConnection, object: &SchemaObject) -> Result<(), SqlError> {
        let connection = database.connection();
        let name = quote_identifier(&object.name);
        let sql = match self {
            Self::Select | Self::StrictSelect => format!("SELECT * FROM {name}"),
            Self::Insert => format!("INSERT INTO {name} DEFAULT VALUES"),
            Self::Update => {
                // Assign every column, so that the statement includes each UPDATE OF trigger.
                let columns = query_names(connection, SELECT_STORED_COLUMNS, [&object.name, "main"]);
                let assign = |column: &String| format!("{}=NULL", quote_identifier(column));
                let assignments: Vec<String> = columns.map_err(to_sql_error)?.iter().map(assign).collect();
                format!("UPDATE {name} SET {}", assignments.join(","))
            }
            Self::Delete => format!("DELETE FROM {name}"),
        };
        let allowed = connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, self != Self::StrictSelect);
        allowed.map_err(to_sql_error)?;
        if object.kind == ObjectKind::VirtualTable {
            // A full-text table compiles the query for its external content only when it is read.
            return database.run_statement(&sql, &[]);
        }
        connection.prepare(&sql).map(drop).map_err(to_sql_error)
    }
}

/// The results of compiling statements against one schema.
#[derive(Default)]
struct CompiledSchema<'s> {
    /// The objects that could not be created, with their errors.
    invalid_objects: Vec<(&'s SchemaObject, String)>,
    /// The results for each table and view, by its name in lower case.
    results: BTreeMap<String, ProbeResults<'s>>,
    /// The tables that a write to a restored table changes through triggers, each with the name of one such trigger.
    maintained_tables: BTreeMap<String, String>,
}

struct ProbeResults<'s> {
    object: &'s SchemaObject,
    errors: BTreeMap<Probe, String>,
}

impl<'s> CompiledSchema<'s> {
    fn build(
        options: &DatabaseOptions,
        mut objects: Vec<&'s SchemaObject>,
        restored: &[String],
    ) -> Result<Self, Error> {
        let mut connection = open::open_in_memory(options)?;
        let trigger_writes = record_trigger_writes(&mut connection)?;
        let database = CachedConnection::new(connection, 1);
        let mut schema = Self::default();
        objects.sort_by_key(|object| object.kind);
        for object in &objects {
            if let Err(error) = database.run_statement(&object.sql, &[]) {
                schema.invalid_objects.push((object, error.message));
            }
        }
        for object in objects {
            let probes = Probe::list_for(object);
            if probes.is_empty() {
                continue;
            }
            let find_error = |probe: &Probe| Some((*probe, probe.run(&database, object).err()?.message));
            let errors = probes.iter().filter_map(find_error).collect();
            let results = ProbeResults { object, errors };
            schema.results.insert(object.name.to_ascii_lowercase(), results);
            let written = std::mem::take(&mut *trigger_writes.lock());
            if contains_name(restored, &object.name) {
                schema.maintained_tables.extend(written);
            }
        }
        Ok(schema)
    }
}

/// Returns a map to which `connection` adds the table and the trigger whenever it compiles a write in a trigger.
fn record_trigger_writes(connection: &mut Connection) -> Result<Arc<Mutex<BTreeMap<String, String>>>, Error> {
    let writes = Arc::new(Mutex::new(BTreeMap::new()));
    let recorded = Arc::clone(&writes);
    let record = move |context: AuthContext<'_>| {
        if let AuthAction::Insert { table_name }
        | AuthAction::Update { table_name, .. }
        | AuthAction::Delete { table_name } = context.action
            && let Some(trigger) = context.accessor
        {
            let mut recorded = recorded.lock();
            recorded
                .entry(table_name.to_owned())
                .or_insert_with(|| trigger.to_owned());
        }
        Authorization::Allow
    };
    let installed = connection.authorizer(Some(record));
    installed.map_err(Error::sqlite("set the authorizer"))?;
    Ok(writes)
}

/// Returns one warning for each table or view and each error that the restore causes.
fn describe_new_failures(before: &CompiledSchema<'_>, after: &CompiledSchema<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for (key, ProbeResults { object, errors }) in &after.results {
        let name = &object.name;
        let is_new = |(probe, error): &(&Probe, &String)| {
            let old_error = before.results.get(key).and_then(|old| old.errors.get(probe));
            // A write to a view normally fails, with an error that depends on whether the view can be read.
            old_error.is_none_or(|old_error| object.kind == ObjectKind::Table && old_error != *error)
        };
        let mut keywords_by_error = BTreeMap::<&String, Vec<&str>>::new();
        for (probe, error) in errors.iter().filter(is_new) {
            match probe {
                Probe::StrictSelect if errors.contains_key(&Probe::Select) => {}
                Probe::StrictSelect => warnings.push(format!(
                    "after the restore, view {name} treats the name of a missing column as a string ({error}); drop \
                     the view and create it again"
                )),
                _ => keywords_by_error.entry(error).or_default().push(probe.keyword()),
            }
        }
        let remedy = match object.kind {
            ObjectKind::View => "drop the view and create it again",
            ObjectKind::VirtualTable => "drop the full-text index and create it again",
            ObjectKind::Table | ObjectKind::Index | ObjectKind::Trigger => {
                "drop the trigger that causes the error and create it again"
            }
        };
        for (error, keywords) in keywords_by_error {
            warnings.push(format!(
                "after the restore, {} statements on {name} fail with \"{error}\"; {remedy}, with a definition that \
                 matches the schema",
                keywords.join(", ")
            ));
        }
    }
    warnings
}

/// Returns whether one of `sources` is the external content of the virtual `table`, or has a trigger that writes to it.
/// Compiling does not find every such trigger, because the in-memory databases lack the extensions, such as `vec0`.
fn depends_on(objects: &[&SchemaObject], table: &SchemaObject, sources: &[String]) -> bool {
    let triggers = Maintenance::list(objects.iter().copied(), &table.name);
    triggers
        .iter()
        .any(|writer| contains_name(sources, &writer.trigger.table))
        || find_content_table(&table.sql).is_some_and(|content| contains_name(sources, &content))
}

/// Returns the message for the ordinary table `name`, which the restore does not update, because it runs no trigger.
fn describe_stale_table(name: &str, trigger: &str, past: &[SchemaObject]) -> String {
    let is_past_table = |it: &SchemaObject| it.kind == ObjectKind::Table && it.name.eq_ignore_ascii_case(name);
    let alternative = if past.iter().any(is_past_table) {
        "restore that table too, or "
    } else {
        ""
    };
    format!(
        "the restore does not update {name}, which trigger {trigger} maintains; {alternative}update its rows to match \
         the restored rows"
    )
}
