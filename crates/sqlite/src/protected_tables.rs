//! The tables that clients cannot use freely, and the rules that protect them.
//!
//! | Name | Content | Accessible to |
//! | --- | --- | --- |
//! | `sqlite_quorlite…` | the [system tables](crate::system_tables) | no client, except that queries may read `sqlite_quorlite` |
//! | `quorlite_run_…` | the files of the applications that `quorlite run` supervises | privileged requests |
//!
//! A request is *privileged* if it has the `run` parameter and its user has the `run` permission. The flag is part of the
//! log entry, so all replicas make the same decision (invariant D3). The tables of `quorlite run` are otherwise ordinary
//! tables, so that backups and the content hash include them.
//!
//! No protected table appears in the change feed or in the planner statistics, and none can be the parent of a foreign
//! key or be restored on its own. The rest of this crate enforces these rules without knowing what the tables contain.

use rusqlite::hooks::AuthAction;

const SYSTEM_TABLE_PREFIX: &str = "sqlite_quorlite";
const PRIVILEGED_TABLE_PREFIX: &str = "quorlite_run_";

/// A query that SQLite can prepare only if the database stores files of `quorlite run`.
pub const APPLICATION_FILES_PROBE: &str = "SELECT id FROM quorlite_run_app";

/// Query that returns a row unless a SQL dump is privileged. A dump may create the tables of `quorlite run`, but may not
/// modify them if they already exist.
pub(crate) const SELECT_DUMP_RESTRICTION: &str = "SELECT 1 FROM sqlite_schema WHERE name='quorlite_run_app'";

pub(crate) const FOREIGN_KEY_MESSAGE: &str =
    "foreign key refers to sqlite_quorlite or quorlite_run_…, which are reserved for Quorlite";
const SYSTEM_TABLE_MESSAGE: &str = "table sqlite_quorlite is reserved for Quorlite and cannot be used in a write";
const PRIVILEGED_TABLE_MESSAGE: &str =
    "tables named quorlite_run_… store application files and can only be accessed by `quorlite run`";

/// Which protected tables a statement on the write connection may access.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TableAccess {
    /// None of them.
    Ordinary,
    /// The tables for which [`needs_privilege`] is true.
    Privileged,
    /// All of them, because VACUUM copies every table.
    Vacuum,
}

/// Returns whether a user statement may be denied access to `table`.
pub(crate) fn is_protected(table: &(impl AsRef<[u8]> + ?Sized)) -> bool {
    has_prefix(table.as_ref(), SYSTEM_TABLE_PREFIX) || has_prefix(table.as_ref(), PRIVILEGED_TABLE_PREFIX)
}

/// Returns whether `table` is one of Quorlite's system tables.
pub(crate) fn is_system_table(table: &str) -> bool {
    has_prefix(table.as_bytes(), SYSTEM_TABLE_PREFIX)
}

/// Returns whether only a privileged request may access `table`, or create an object with this name.
pub(crate) fn needs_privilege(table: &str) -> bool {
    has_prefix(table.as_bytes(), PRIVILEGED_TABLE_PREFIX)
}

/// Returns whether the lowercase `sql` may name a protected table. No form of quoting can split the part of the name
/// that all protected tables share.
pub(crate) fn may_be_named_in(sql: &str) -> bool {
    sql.contains("quorlite")
}

/// Authorizes an `action` in `database` on the write connection. Returns whether the action needs a privileged request,
/// or the error message if `access` is not sufficient.
pub(crate) fn authorize_on_writer(
    action: &AuthAction<'_>,
    database: Option<&str>,
    access: TableAccess,
) -> Result<bool, &'static str> {
    let Some(table) = affected_table(action).filter(is_protected) else {
        return Ok(false);
    };
    if needs_privilege(table) {
        return (access != TableAccess::Ordinary)
            .then_some(true)
            .ok_or(PRIVILEGED_TABLE_MESSAGE);
    }
    let is_allowed = match action {
        AuthAction::Read { .. } => access == TableAccess::Vacuum,
        AuthAction::Insert { .. } | AuthAction::Delete { .. } | AuthAction::Update { .. } => {
            access == TableAccess::Vacuum && database.is_some_and(|name| name.starts_with("vacuum_"))
        }
        // SQLite itself rejects schema changes to a table whose name begins with `sqlite_`.
        _ => true,
    };
    is_allowed.then_some(false).ok_or(SYSTEM_TABLE_MESSAGE)
}

/// Returns the table that an action reads, modifies, creates or drops, or `None` for any other action. ANALYZE and
/// REINDEX deliberately return `None`: they may visit every table, including protected tables, but expose no rows.
fn affected_table<'t>(action: &AuthAction<'t>) -> Option<&'t str> {
    match *action {
        AuthAction::Insert { table_name }
        | AuthAction::Delete { table_name }
        | AuthAction::Update { table_name, .. }
        | AuthAction::Read { table_name, .. }
        | AuthAction::CreateTable { table_name }
        | AuthAction::DropTable { table_name }
        | AuthAction::AlterTable { table_name, .. }
        | AuthAction::CreateIndex { table_name, .. }
        | AuthAction::DropIndex { table_name, .. }
        | AuthAction::CreateTrigger { table_name, .. }
        | AuthAction::DropTrigger { table_name, .. } => Some(table_name),
        _ => None,
    }
}

fn has_prefix(table: &[u8], prefix: &str) -> bool {
    table
        .get(..prefix.len())
        .is_some_and(|head| head.eq_ignore_ascii_case(prefix.as_bytes()))
}
