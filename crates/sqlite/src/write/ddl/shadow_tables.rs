//! Checks that a dump contains the shadow tables in which its virtual tables store their data.
//!
//! A dump inserts the definition of a virtual table directly into `sqlite_schema`, and creates the shadow tables itself.
//! If it lacks `notes_config`, for example, the FTS5 table `notes` could be neither read nor dropped. Which shadow tables
//! are needed depends on the module and its arguments, so the virtual table is created in an empty database to find out.
//!
//! Only the leader runs this check, and a rejected dump never gets a log entry.

use rusqlite::Connection;

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::schema::fts5_layout::find_module_name;
use crate::schema::identifier::quote_identifier;
use crate::write::ddl::catalog::read_table_definitions;
use crate::write::ddl::update::is_lazy_module;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;

const SELECT_STORED_TABLES: &str =
    "SELECT name FROM sqlite_schema WHERE type='table' AND rootpage>0 AND name<>'sqlite_sequence'";

/// Checks the virtual tables called `names`, unless the dump has dropped them again.
///
/// # Errors
///
/// Returns [`Error::Unrepeatable`] if one of them is unusable.
pub(crate) fn check_shadow_tables<'n>(
    engine: Engine<'_>,
    names: impl Iterator<Item = &'n String>,
    options: &DatabaseOptions,
) -> Result<(), Error> {
    let tables = read_table_definitions(engine, StatementFlags::default())?;
    for name in names.filter(|name| engine.context.schema.is_virtual_table(name)) {
        let Some((name, definition)) = tables.iter().find(|(table, _)| table.eq_ignore_ascii_case(name)) else {
            continue;
        };
        let Some(required) = list_required_tables(name, definition, options)? else {
            continue;
        };
        let is_missing = |shadow: &&String| !tables.keys().any(|table| table.eq_ignore_ascii_case(shadow));
        if let Some(missing) = required.iter().find(is_missing) {
            return Err(unusable_table_error(
                name,
                &format!("its shadow table {missing} is missing"),
            ));
        }
        let sql = format!("PRAGMA main.table_info({})", quote_identifier(name));
        // The PRAGMA connects the table, which fails e.g. if the rows with its configuration are missing.
        if let Err(error) = engine.without_authorizer(|connection| connection.run_statement(&sql, &[])) {
            engine.check_node_failure(&error)?;
            return Err(unusable_table_error(name, &error.message));
        }
    }
    Ok(())
}

/// Returns the shadow tables of the virtual table `name`, or `None` if they are unknown, e.g. because the table needs an
/// extension that has not been enabled yet.
fn list_required_tables(name: &str, definition: &str, options: &DatabaseOptions) -> Result<Option<Vec<String>>, Error> {
    let module = find_module_name(definition).to_ascii_lowercase();
    // Such a table would work only on a connection that has already used the function.
    if is_lazy_module(&module) {
        return Err(unusable_table_error(
            name,
            &format!("{module} is a table-valued function"),
        ));
    }
    let scratch = open::open_in_memory(options)?;
    if scratch.execute_batch(definition).is_ok() {
        return list_stored_tables(&scratch)
            .map(Some)
            .map_err(Error::sqlite("list the shadow tables"));
    }
    // FTS4 can take its columns from a content table, which the empty database lacks.
    let reads_content_table = module == "fts4" && sql_syntax::contains_word(definition, "content");
    Ok(reads_content_table.then(|| {
        ["segments", "segdir", "stat"]
            .map(|suffix| format!("{name}_{suffix}"))
            .into()
    }))
}

fn list_stored_tables(connection: &Connection) -> rusqlite::Result<Vec<String>> {
    connection
        .prepare(SELECT_STORED_TABLES)?
        .query_map([], |row| row.get(0))?
        .collect()
}

fn unusable_table_error(name: &str, reason: &str) -> Error {
    Error::Unrepeatable(SqlError::new(format!(
        "could not load virtual table {name}: {reason}; include its shadow tables and their rows in the dump, or \
         define it with CREATE VIRTUAL TABLE"
    )))
}
