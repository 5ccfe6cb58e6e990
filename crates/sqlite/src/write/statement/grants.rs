//! Checks the statements of a user who is restricted to specific actions on specific tables.
//!
//! SQLite records in each prepared statement what the statement's own text does; see `table-access.patch`. The check
//! therefore also covers a statement that another user has left in the cache. Triggers and foreign keys are not checked,
//! because an administrator has defined them.
//!
//! Only the leader checks, before it proposes the entry. A replica applies every entry that is in the log (invariant D3).

use common::grants::{TableAction, TableGrants};

use crate::error::Error;
use crate::ffi::statement::CachedStatement;

/// The first keywords of the statements that a restricted user may send.
const ALLOWED_KEYWORDS: [&str; 11] = [
    "BEGIN", "COMMIT", "DELETE", "END", "INSERT", "REPLACE", "ROLLBACK", "SELECT", "UPDATE", "VALUES", "WITH",
];

/// The action that `table-access.patch` reports for any write to a virtual table. A module can run SQL of its own.
const VIRTUAL_TABLE_WRITE: u32 = 0x10;

/// Fails unless the first statement in `sql` only reads or writes rows. Must be called before the statement is prepared,
/// because that already runs a PRAGMA.
pub(super) fn check_statement_kind(sql: &str) -> Result<(), Error> {
    match sql_syntax::tokenize(sql).find(|token| ![";", "\0"].contains(token)) {
        Some(keyword) if !sql_syntax::is_one_of(keyword, &ALLOWED_KEYWORDS) => Err(Error::TableAccessDenied(
            "this user can only send SELECT, INSERT, UPDATE and DELETE statements".to_owned(),
        )),
        Some(_) | None => Ok(()),
    }
}

/// Fails unless `grants` allow everything that `statement` does. Must be called again with `has_run` afterward, because
/// only then is it known whether `ON CONFLICT REPLACE` in the schema has deleted a row.
pub(super) fn check_tables(
    grants: &TableGrants,
    statement: &mut CachedStatement<'_>,
    has_run: bool,
) -> Result<(), Error> {
    let mut denial = None;
    statement.visit_tables(has_run, &mut |table, actions| {
        let is_missing = |action: &TableAction| actions & *action as u32 != 0 && !grants.allows(table, *action);
        if let Some(action) = TableAction::ALL.into_iter().find(is_missing) {
            denial = Some(format!("this user does not have the grant {table}:{}", action.name()));
        } else if actions & VIRTUAL_TABLE_WRITE != 0 {
            denial = Some(format!("this user cannot write to the virtual table {table}"));
        }
    });
    denial.map_or(Ok(()), |reason| Err(Error::TableAccessDenied(reason)))
}
