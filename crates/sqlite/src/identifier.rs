//! Recognizes the table names that Quorlite reserves, and quotes identifiers.

/// Name prefix of the tables in which `quorlite run` stores an application's files. Clients other than `quorlite run`
/// cannot access these tables.
const APPLICATION_TABLE_PREFIX: &str = "quorlite_run_";

/// Name prefix of the system tables.
const SYSTEM_TABLE_PREFIX: &str = "sqlite_quorlite";

/// Returns whether `table` is one of Quorlite's system tables.
pub(crate) fn is_system_table(table: &str) -> bool {
    has_prefix(table, SYSTEM_TABLE_PREFIX)
}

/// Returns whether `quorlite run` stores application files in `table`.
pub(crate) fn is_application_table(table: &str) -> bool {
    has_prefix(table, APPLICATION_TABLE_PREFIX)
}

/// Returns whether a user statement may be denied access to `table`.
pub(crate) fn is_protected_table(table: &str) -> bool {
    is_system_table(table) || is_application_table(table)
}

fn has_prefix(table: &str, prefix: &str) -> bool {
    table
        .get(..prefix.len())
        .is_some_and(|head| head.eq_ignore_ascii_case(prefix))
}

/// Quotes `name` as a SQL identifier.
pub(crate) fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
