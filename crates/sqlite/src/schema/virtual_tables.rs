//! Connects the virtual tables of a database in the same order as the writer does after a schema change.
//!
//! An FTS4 table connects the table that it takes its content from, so the order determines how deep the nesting gets.
//! In name order, every chain of tables that writes can build stays within the stack limit. `PRAGMA table_list` and the
//! integrity check use an arbitrary order for the tables that are not connected yet.

use std::collections::BTreeSet;

use rusqlite::Connection;

use crate::limits::accounting;
use crate::schema::identifier::quote_identifier;

/// Connects all virtual tables in the database `schema`.
///
/// Ignores errors, because a table whose module is missing is allowed. Any other error recurs when the caller reads the
/// schema, or fails the [scan](accounting::run_scan) that this function runs in.
pub(crate) fn connect_in_name_order(connection: &Connection, schema: &str) {
    for name in list_names(connection, schema).unwrap_or_default() {
        drop(connection.prepare(&format!("SELECT 1 FROM {schema}.{}", quote_identifier(&name))));
        if accounting::is_scan_denied() {
            break;
        }
    }
}

fn list_names(connection: &Connection, schema: &str) -> rusqlite::Result<BTreeSet<String>> {
    let mut statement = connection.prepare(&format!(
        "SELECT lower(name) FROM {schema}.sqlite_schema \
         WHERE type='table' AND lower(substr(sql, 1, 20))='create virtual table'"
    ))?;
    statement.query_map([], |row| row.get(0))?.collect()
}
