//! Decides what a user statement may do on the write connection, and collects the statement's [`StatementFlags`].
//!
//! While SQLite prepares a statement, it calls the authorizer for each action in the statement. The authorizer denies
//! anything that could make replicas diverge, reach outside the database, or access a system table. For
//! example, `INSERT INTO t SELECT page_count FROM pragma_page_count` would store a different value on each node. SQLite
//! enforces its own restrictions as well, e.g. against dropping or indexing a `sqlite_` table.
//!
//! A PRAGMA that would change results on one connection only is either denied, or takes effect only until the end of
//! its log entry; see [`Setting`].

use rusqlite::ffi;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization, TransactionOperation};
use sql_syntax::{PragmaClass, Setting};

use crate::connection::allowlist;
use crate::connection::allowlist::AllowedOn;
use crate::connection::opened_tables::OpenedTables;
use crate::schema::fts5_layout;
use crate::system_tables;
use crate::write::engine::authorizer_state::{StatementPhase, WriterMode};
use crate::write::engine::context::{WriterContext, is_reserved_name};
use crate::write::engine::properties::StatementFlags;

#[cfg(test)]
mod tests;

pub(crate) const ATTACH_UNSUPPORTED_MESSAGE: &str = "ATTACH, DETACH and VACUUM INTO are not supported";
const TEMP_UNSUPPORTED_MESSAGE: &str = "TEMP views, TEMP virtual tables and TEMP triggers on permanent tables are not supported; use a TEMP table, or \
     omit TEMP";
pub(crate) const RESERVED_NAME_MESSAGE: &str =
    "this name is reserved for Quorlite's internal tables; choose another name";
const SYSTEM_TABLE_MESSAGE: &str = "table sqlite_quorlite is reserved for Quorlite and cannot be used in a write";
const SAVEPOINT_NEEDS_TRANSACTION_MESSAGE: &str = "SAVEPOINT, RELEASE and ROLLBACK TO require an interactive transaction; a single request is rolled back as a \
     whole if it fails";
const RESERVED_SAVEPOINT_MESSAGE: &str = "savepoint names that begin with quorlite_ are reserved; choose another name";
const NODE_LOCAL_TABLE_MESSAGE: &str = "this table describes one node's physical storage and cannot be used in a write";
const ROOT_PAGE_MESSAGE: &str = "sqlite_schema.rootpage differs between nodes, so it cannot be used in a write request or a transaction; select \
     only the other columns, or send the query on its own";
const LAYOUT_READ_MESSAGE: &str = "the layout of an FTS5 index differs between nodes, so its _data and _idx tables cannot \
     be used in a write; send the query on its own, or in a read-only transaction";
const LAYOUT_INDEX_MESSAGE: &str =
    "the layout of an FTS5 index differs between nodes, so its _data and _idx tables cannot be indexed";
const UNSUPPORTED_MODULE_MESSAGE: &str = "this virtual table module cannot be used in a replicated schema";

/// The names of SQLite's schema tables. An authorizer call for a write to such a table indicates a schema change.
const SCHEMA_TABLE_NAMES: &[&str] = &[
    "sqlite_master",
    "sqlite_schema",
    "sqlite_temp_master",
    "sqlite_temp_schema",
];
/// The pragma that ALTER TABLE ADD COLUMN uses internally to validate existing rows against a constraint. SQLite calls
/// the authorizer for this pragma both while ALTER TABLE is prepared and while it runs.
const ALTER_TABLE_PRAGMA: &str = "quick_check";
/// Pragmas that virtual table modules read during execution: `data_version` for FTS5, and `page_size` for R-Tree and
/// Geopoly. Allowing these pragmas during execution is safe, because a user statement that could store their values was
/// already denied at prepare time.
const VIRTUAL_TABLE_PRAGMAS: &[&str] = &["data_version", "page_size"];

/// The pragma with which a function, e.g. of SpatiaLite, looks up the database. While a statement is running, its result is
/// the same on every node; see `hide-database-paths.patch`.
const DATABASE_LIST_PRAGMA: &str = "database_list";

/// Pragmas whose results depend on the build of SQLite.
const BUILD_PRAGMAS: &[&str] = &["collation_list", "function_list", "pragma_list"];

/// The authorizer callback. Allows, ignores or denies one action. If a denial has a specific error message, stores that
/// message in `context`.
pub(crate) fn authorize(context: &WriterContext, action: &AuthContext<'_>) -> Authorization {
    if context.authorizer.phase() == StatementPhase::Internal {
        return Authorization::Allow;
    }
    if system_tables::is_visibility_check(&action.action) {
        return Authorization::Ignore;
    }
    if action.accessor.is_some() {
        context.authorizer.add_flags(StatementFlags::TRIGGER_OR_VIEW);
    }
    match authorize_action(context, action) {
        Ok(authorization) => authorization,
        Err(reason) => {
            context.authorizer.set_denial_reason(reason);
            Authorization::Deny
        }
    }
}

/// Authorizes reading the tables that a statement's bytecode opens, including tables that SQLite does not report to the
/// authorizer callback. Returns the error message if access to a table is denied.
pub(crate) fn authorize_opened_tables(
    context: &WriterContext,
    opened: &OpenedTables,
    sql: &str,
) -> Result<(), &'static str> {
    // `authorize_read` may have replaced the column with NULL. That is safe, but would silently change the result of a
    // condition such as `rootpage > 0`. SQLite does not report whether the column was named or came from `*`.
    let is_root_page = |token: &str| {
        token
            .trim_matches(['"', '`', '[', ']'])
            .eq_ignore_ascii_case("rootpage")
    };
    let names_root_pages =
        context.authorizer.has_flags(StatementFlags::NODE_LOCAL) && sql_syntax::tokenize(sql).any(is_root_page);
    // DROP TABLE can run a user's triggers through foreign key actions.
    if opened.trigger_reads_root_pages || (opened.reads_root_pages || names_root_pages) && !may_read_root_pages(context)
    {
        return Err(ROOT_PAGE_MESSAGE);
    }
    for table_name in &opened.names {
        let column_name = "";
        let read = AuthAction::Read {
            table_name,
            column_name,
        };
        check_system_tables(context, &read, None)?;
        authorize_read(context, table_name, column_name)?;
    }
    Ok(())
}

/// Returns whether the statement may read `sqlite_schema.rootpage`. SQLite does so internally for VACUUM and for schema
/// statements such as DROP, and a read-only transaction is never replayed.
fn may_read_root_pages(context: &WriterContext) -> bool {
    context.authorizer.has_flags(StatementFlags::MAY_REWRITE_ROWS)
        || matches!(
            context.authorizer.mode(),
            WriterMode::Vacuum | WriterMode::ReadOnlyTransaction
        )
}

/// Returns whether the connection may use a function or table that is `allowed_on` some connections.
fn is_allowed_here(context: &WriterContext, allowed_on: AllowedOn) -> bool {
    allowed_on == AllowedOn::Both || allowed_on == context.authorizer.mode().role()
}

fn authorize_action(context: &WriterContext, request: &AuthContext<'_>) -> Result<Authorization, &'static str> {
    let is_vacuuming = context.authorizer.mode() == WriterMode::Vacuum;
    check_system_tables(context, &request.action, request.database_name)?;
    check_fts5_layout(context, &request.action)?;
    if let Some(flags) = authorize_schema_change(request)? {
        if !is_vacuuming && created_object_name(&request.action).is_some_and(is_reserved_name) {
            return Err(RESERVED_NAME_MESSAGE);
        }
        context.authorizer.add_flags(flags);
        return Ok(Authorization::Allow);
    }
    match request.action {
        AuthAction::Insert { table_name }
        | AuthAction::Delete { table_name }
        | AuthAction::Update { table_name, .. } => authorize_write(context, request, table_name)?,
        AuthAction::Read {
            table_name,
            column_name,
        } => return authorize_read(context, table_name, column_name),
        AuthAction::Select => context.authorizer.add_flags(StatementFlags::SELECT),
        AuthAction::Recursive => {}
        AuthAction::Function { function_name } => return Ok(authorize_function(context, function_name)),
        AuthAction::Pragma {
            pragma_name,
            pragma_value,
        } => return authorize_pragma(context, pragma_name, pragma_value),
        AuthAction::DropTable { table_name } => return Ok(authorize_drop_table(context, table_name)),
        // Allow the actions that VACUUM performs internally: it attaches an unnamed database and begins its own
        // transaction.
        AuthAction::Attach { filename: "" } | AuthAction::Transaction { .. } if is_vacuuming => {}
        AuthAction::Transaction { operation } => return Ok(authorize_transaction(context, operation)),
        AuthAction::Savepoint { .. } => authorize_savepoint(context, &request.action)?,
        AuthAction::Attach { .. } | AuthAction::Detach { .. } => return Err(ATTACH_UNSUPPORTED_MESSAGE),
        AuthAction::Unknown { code, .. } if code == ffi::SQLITE_ATTACH => return Err(ATTACH_UNSUPPORTED_MESSAGE),
        AuthAction::Unknown { .. } => {}
        // rusqlite may add variants to this enum. Deny them by default.
        _ => return Ok(Authorization::Deny),
    }
    Ok(Authorization::Allow)
}

/// Authorizes an action that changes the schema, and returns its flags. Returns `None` for DROP TABLE, which
/// [`authorize_drop_table`] handles, and for actions that do not change the schema.
fn authorize_schema_change(request: &AuthContext<'_>) -> Result<Option<StatementFlags>, &'static str> {
    let unsplittable_ddl = StatementFlags::SCHEMA | StatementFlags::MAY_REWRITE_ROWS;
    let is_temp = match request.action {
        // For DROP COLUMN, SQLite puts the column name in `request.database_name`, so take the database name from the
        // action instead.
        AuthAction::AlterTable { database_name, .. } => database_name == "temp",
        _ => request.database_name == Some("temp"),
    };
    let flags = match request.action {
        AuthAction::CreateTempView { .. } => return Err(TEMP_UNSUPPORTED_MESSAGE),
        AuthAction::CreateTrigger { .. } | AuthAction::CreateView { .. } | AuthAction::CreateVtable { .. }
            if is_temp =>
        {
            return Err(TEMP_UNSUPPORTED_MESSAGE);
        }
        AuthAction::CreateVtable { module_name, .. } if allowlist::table_allowed_on(module_name) != AllowedOn::Both => {
            return Err(UNSUPPORTED_MODULE_MESSAGE);
        }
        AuthAction::CreateTable { .. } | AuthAction::CreateTempTable { .. } => {
            StatementFlags::SCHEMA | StatementFlags::ADDS_FOREIGN_KEY
        }
        AuthAction::AlterTable { .. } => {
            unsplittable_ddl | StatementFlags::ADDS_FOREIGN_KEY | StatementFlags::ALTER_TABLE
        }
        AuthAction::Analyze { .. } => unsplittable_ddl | StatementFlags::STATISTICS,
        AuthAction::CreateView { .. } => unsplittable_ddl | StatementFlags::CREATE_VIEW,
        AuthAction::CreateTrigger { .. } | AuthAction::CreateTempTrigger { .. } => {
            unsplittable_ddl | StatementFlags::CREATE_TRIGGER
        }
        AuthAction::CreateIndex { .. }
        | AuthAction::CreateTempIndex { .. }
        | AuthAction::CreateVtable { .. }
        | AuthAction::DropIndex { .. }
        | AuthAction::DropTempIndex { .. }
        | AuthAction::DropTempTable { .. }
        | AuthAction::DropTempTrigger { .. }
        | AuthAction::DropTrigger { .. }
        | AuthAction::DropView { .. }
        | AuthAction::DropVtable { .. }
        | AuthAction::Reindex { .. } => unsplittable_ddl,
        _ => return Ok(None),
    };
    let flags = flags
        | match request.action {
            AuthAction::CreateTable { .. }
            | AuthAction::CreateTempTable { .. }
            | AuthAction::CreateIndex { .. }
            | AuthAction::CreateTempIndex { .. }
            | AuthAction::CreateView { .. }
            | AuthAction::CreateTrigger { .. } => StatementFlags::CREATES_OBJECT,
            AuthAction::DropIndex { .. } | AuthAction::DropView { .. } | AuthAction::DropTrigger { .. } => {
                StatementFlags::DROPS_OBJECT
            }
            _ => StatementFlags::default(),
        };
    Ok(Some(if is_temp { flags | StatementFlags::TEMP } else { flags }))
}

/// Returns the name of the table, view or index that an action creates. These objects share one namespace.
fn created_object_name<'t>(action: &AuthAction<'t>) -> Option<&'t str> {
    match *action {
        AuthAction::CreateTable { table_name: name }
        | AuthAction::CreateTempTable { table_name: name }
        | AuthAction::CreateVtable { table_name: name, .. }
        | AuthAction::CreateView { view_name: name }
        | AuthAction::CreateIndex { index_name: name, .. }
        | AuthAction::CreateTempIndex { index_name: name, .. } => Some(name),
        _ => None,
    }
}

/// Denies access to the rows of the system tables, except to VACUUM, which copies every table. SQLite itself rejects
/// schema changes to a table whose name begins with `sqlite_`, and ANALYZE skips such a table.
fn check_system_tables(
    context: &WriterContext,
    action: &AuthAction<'_>,
    database: Option<&str>,
) -> Result<(), &'static str> {
    let is_vacuuming = context.authorizer.mode() == WriterMode::Vacuum;
    let is_allowed = match *action {
        AuthAction::Read { table_name, .. } if system_tables::is_system_table(table_name) => is_vacuuming,
        AuthAction::Insert { table_name }
        | AuthAction::Delete { table_name }
        | AuthAction::Update { table_name, .. }
            if system_tables::is_system_table(table_name) =>
        {
            is_vacuuming && database.is_some_and(|name| name.starts_with("vacuum_"))
        }
        _ => true,
    };
    if is_allowed { Ok(()) } else { Err(SYSTEM_TABLE_MESSAGE) }
}

/// Denies reading the layout of an FTS5 index in any statement that replicas may execute, except for VACUUM.
fn check_fts5_layout(context: &WriterContext, action: &AuthAction<'_>) -> Result<(), &'static str> {
    if fts5_layout::is_layout_read(action)
        && !matches!(
            context.authorizer.mode(),
            WriterMode::Vacuum | WriterMode::ReadOnlyTransaction
        )
    {
        return Err(LAYOUT_READ_MESSAGE);
    }
    // Checking the schema afterward would be too late, because the rows determine whether CREATE INDEX fails.
    if let AuthAction::CreateIndex { table_name, .. } = action
        && context.authorizer.phase() == StatementPhase::Preparing
        && context.schema.is_layout_table(table_name)
    {
        return Err(LAYOUT_INDEX_MESSAGE);
    }
    Ok(())
}

fn authorize_write(context: &WriterContext, request: &AuthContext<'_>, table: &str) -> Result<(), &'static str> {
    // FTS5 is changing its configuration; see `reload_after_hidden_change`. The reload also makes it prepare this statement
    // again for the next change.
    if context.authorizer.phase() == StatementPhase::Running
        && table.ends_with("_config")
        && context.schema.is_shadow_table(table)
    {
        context.authorizer.add_flags(StatementFlags::SCHEMA);
    }
    context.callbacks.row_changes.record_write(table, request.accessor);
    // Do not collect flags from the statements that a virtual table module prepares internally.
    let is_temp = request.database_name == Some("temp");
    if context.authorizer.phase() != StatementPhase::Preparing || !is_temp && context.schema.is_shadow_table(table) {
        return Ok(());
    }
    // A trigger must be in the same database as its table, so that a TEMP trigger ends with its table. SQLite reveals
    // both databases only as writes to their schema tables, e.g. for `CREATE TRIGGER temp.name … ON main.t`.
    if context.authorizer.has_flags(StatementFlags::CREATE_TRIGGER)
        && is_temp != context.authorizer.has_flags(StatementFlags::TEMP)
    {
        return Err(TEMP_UNSUPPORTED_MESSAGE);
    }
    if SCHEMA_TABLE_NAMES.iter().any(|name| table.eq_ignore_ascii_case(name)) {
        // A write to the schema table is the only action that SQLite reports for CREATE VIRTUAL TABLE IF NOT EXISTS
        // when the table exists. That statement must not be treated as DML.
        context.authorizer.add_flags(StatementFlags::SCHEMA);
        return Ok(());
    }
    if context.schema.is_virtual_table(table) {
        context.authorizer.add_flags(StatementFlags::VIRTUAL);
    }
    if strip_prefix_ignore_case(table, "sqlite_stat").is_some() {
        context.authorizer.add_flags(StatementFlags::STATISTICS);
    }
    // `accessor` names the trigger that performs the action, if any. Rows modified by a trigger do not count toward
    // `changes()`, so only the statement's own writes set the `DML` flag.
    if request.accessor.is_none() {
        context.authorizer.add_flags(StatementFlags::DML);
    }
    Ok(())
}

/// Authorizes DROP TABLE. Some tools drop every table they find, so dropping a system table or `sqlite_sequence` is a
/// no-op instead of an error.
fn authorize_drop_table(context: &WriterContext, table: &str) -> Authorization {
    context
        .authorizer
        .add_flags(StatementFlags::SCHEMA | StatementFlags::MAY_REWRITE_ROWS);
    if system_tables::is_system_table(table) || table.eq_ignore_ascii_case("sqlite_sequence") {
        return Authorization::Ignore;
    }
    if context.authorizer.phase() == StatementPhase::Preparing {
        context
            .authorizer
            .add_flags(StatementFlags::DROP_TABLE | StatementFlags::DROPS_OBJECT);
        context.callbacks.dropped_table.set_table(table);
    }
    Authorization::Allow
}

/// Turns BEGIN, COMMIT and ROLLBACK into no-ops. The log entry already runs in a transaction, so the runner emulates
/// these statements with savepoints.
fn authorize_transaction(context: &WriterContext, operation: TransactionOperation) -> Authorization {
    context.authorizer.add_flags(match operation {
        TransactionOperation::Begin => StatementFlags::BEGIN,
        TransactionOperation::Rollback => StatementFlags::ROLLBACK,
        _ => StatementFlags::COMMIT,
    });
    Authorization::Ignore
}

/// Authorizes SAVEPOINT, RELEASE and ROLLBACK TO, which are allowed only in interactive transactions. Names that begin
/// with `quorlite_` are reserved, so that users cannot release or roll back to Quorlite's internal savepoints.
fn authorize_savepoint(context: &WriterContext, action: &AuthAction<'_>) -> Result<(), &'static str> {
    let AuthAction::Savepoint {
        operation,
        savepoint_name,
    } = action
    else {
        return Ok(());
    };
    if !context.authorizer.mode().is_interactive() {
        return Err(SAVEPOINT_NEEDS_TRANSACTION_MESSAGE);
    }
    if strip_prefix_ignore_case(savepoint_name, "quorlite_").is_some() {
        return Err(RESERVED_SAVEPOINT_MESSAGE);
    }
    context.authorizer.add_flags(StatementFlags::SAVEPOINT);
    if *operation == TransactionOperation::Rollback {
        context.authorizer.add_flags(StatementFlags::ROLLBACK_TO);
    }
    Ok(())
}

fn authorize_read(context: &WriterContext, table: &str, column: &str) -> Result<Authorization, &'static str> {
    // A user's table can have a name such as `pragma_notes`.
    if let Some(name) = strip_prefix_ignore_case(table, "pragma_")
        && PragmaClass::of(name).is_some()
    {
        if name.eq_ignore_ascii_case(ALTER_TABLE_PRAGMA) && context.authorizer.has_flags(StatementFlags::ALTER_TABLE)
            || name.eq_ignore_ascii_case(DATABASE_LIST_PRAGMA) && context.authorizer.phase() == StatementPhase::Running
        {
            return Ok(Authorization::Allow);
        }
        if let PragmaDecision::Deny(reason) = decide_pragma_in_mode(context, name, None, PragmaForm::Table) {
            return Err(reason);
        }
    }
    if !system_tables::is_system_table(table) && !is_allowed_here(context, allowlist::table_allowed_on(table)) {
        return Err(NODE_LOCAL_TABLE_MESSAGE);
    }
    if column.eq_ignore_ascii_case("rootpage") && SCHEMA_TABLE_NAMES.iter().any(|name| table.eq_ignore_ascii_case(name))
    {
        context.authorizer.add_flags(StatementFlags::NODE_LOCAL);
        // Even a query must not see the value, which could determine whether the query fails, its error message, or how
        // many random numbers it consumes. Return NULL, so that `SELECT * FROM sqlite_schema` still works. A write that
        // is being prepared keeps the column, so that `authorize_opened_tables` rejects the write if it uses the value.
        let is_write =
            context.authorizer.has_flags(StatementFlags::DML) || context.authorizer.has_flags(StatementFlags::SCHEMA);
        let keeps_column =
            may_read_root_pages(context) || is_write && context.authorizer.phase() == StatementPhase::Preparing;
        if !keeps_column {
            return Ok(Authorization::Ignore);
        }
    }
    if context.authorizer.phase() == StatementPhase::Preparing && context.schema.is_virtual_table(table) {
        context.authorizer.add_flags(StatementFlags::VIRTUAL);
        if column.eq_ignore_ascii_case("rank") && context.schema.virtual_tables().fts5_tables.contains(table) {
            context.authorizer.add_flags(StatementFlags::FTS_RANK);
        }
    }
    Ok(Authorization::Allow)
}

fn authorize_function(context: &WriterContext, name: &str) -> Authorization {
    if !is_allowed_here(context, allowlist::function_allowed_on(name)) {
        return Authorization::Deny;
    }
    if name.eq_ignore_ascii_case("bm25") {
        context.authorizer.add_flags(StatementFlags::FTS_RANK);
    }
    if name.eq_ignore_ascii_case("changes") || name.eq_ignore_ascii_case("total_changes") {
        context.authorizer.add_flags(StatementFlags::READS_CHANGE_COUNT);
    }
    Authorization::Allow
}

fn authorize_pragma(context: &WriterContext, name: &str, value: Option<&str>) -> Result<Authorization, &'static str> {
    let form = if context.authorizer.phase() == StatementPhase::Preparing {
        PragmaForm::Statement
    } else {
        let is_module_read = VIRTUAL_TABLE_PRAGMAS
            .iter()
            .any(|known| name.eq_ignore_ascii_case(known))
            && value.is_none();
        if is_module_read || sql_syntax::is_one_of(name, &[ALTER_TABLE_PRAGMA, DATABASE_LIST_PRAGMA]) {
            return Ok(Authorization::Allow);
        }
        if context.callbacks.is_writing() && sql_syntax::is_one_of(name, BUILD_PRAGMAS) {
            return Err(NODE_LOCAL_PRAGMA_MESSAGE);
        }
        PragmaForm::Table
    };
    context.authorizer.add_flags(StatementFlags::PRAGMA);
    context.authorizer.add_flags(match (PragmaClass::of(name), value) {
        (Some(PragmaClass::DeferForeignKeys), _) => StatementFlags::DEFERS_FOREIGN_KEYS,
        (Some(PragmaClass::WriteLock), _) => StatementFlags::WRITE_LOCK,
        (Some(PragmaClass::QueryOnly), Some(_)) => StatementFlags::SETS_QUERY_ONLY,
        (Some(class), None) if has_node_local_value(class) => StatementFlags::NODE_LOCAL,
        _ => StatementFlags::default(),
    });
    match decide_pragma_in_mode(context, name, value, form) {
        PragmaDecision::Allow => Ok(Authorization::Allow),
        PragmaDecision::Ignore => Ok(Authorization::Ignore),
        PragmaDecision::Set(setting, on) => {
            context.authorizer.add_flags(StatementFlags::CHANGES_SETTING);
            if setting == Setting::ForeignKeys {
                // While foreign keys are off, SQLite does not decrement its count of deferred violations when a
                // statement fixes one. This flag makes the statement runner reset the count afterward.
                context.authorizer.add_flags(StatementFlags::DEFERS_FOREIGN_KEYS);
            }
            context
                .authorizer
                .request_settings(context.settings().with(setting, on));
            Ok(Authorization::Ignore)
        }
        PragmaDecision::Deny(reason) => Err(reason),
    }
}

/// A case-insensitive version of `str::strip_prefix`.
fn strip_prefix_ignore_case<'n>(name: &'n str, prefix: &str) -> Option<&'n str> {
    let (head, tail) = name.split_at_checked(prefix.len())?;
    head.eq_ignore_ascii_case(prefix).then_some(tail)
}

/// How the writer handles a pragma.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PragmaDecision {
    /// The pragma runs.
    Allow,
    /// The pragma is accepted and does nothing.
    Ignore,
    /// The pragma enables or disables a setting until the end of the entry.
    Set(Setting, bool),
    /// The statement fails with this message.
    Deny(&'static str),
}

/// How a pragma is invoked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PragmaForm {
    /// `PRAGMA name`, as a statement.
    Statement,
    /// The table-valued function `pragma_name(…)`, whose result the enclosing statement could store.
    Table,
}

pub(crate) const DISALLOWED_PRAGMA_MESSAGE: &str = "disallowed pragma";
const TIMEOUT_PRAGMA_MESSAGE: &str = "PRAGMA db_timeout takes a number of milliseconds, and must be sent on its own through a driver or the shell; in \
     the HTTP API, use the db_timeout parameter";
const NODE_LOCAL_PRAGMA_MESSAGE: &str =
    "the result of this pragma differs between nodes, so it cannot be used in a write";
const CHECK_PRAGMA_MESSAGE: &str = "the result of this pragma differs between nodes, so it cannot be used in a write; send PRAGMA integrity_check, \
     quick_check or module_list on its own, or in a read-only transaction";

/// Returns whether a pragma can be read as a statement, although its value can differ between nodes.
fn has_node_local_value(class: PragmaClass) -> bool {
    matches!(
        class,
        PragmaClass::Status
            | PragmaClass::BusyTimeout
            | PragmaClass::Tuning
            | PragmaClass::TrustedSchema
            | PragmaClass::Managed
            | PragmaClass::ResultFormat(_)
            | PragmaClass::AlwaysOff(_)
            | PragmaClass::ReadOnly(_)
    )
}

/// Like [`decide_pragma`], but also lets a read-only transaction read what differs between nodes.
fn decide_pragma_in_mode(context: &WriterContext, name: &str, value: Option<&str>, form: PragmaForm) -> PragmaDecision {
    if context.authorizer.mode() != WriterMode::ReadOnlyTransaction {
        return decide_pragma(name, value, form);
    }
    if sql_syntax::is_one_of(name, &["integrity_check", "quick_check"]) {
        context.authorizer.add_flags(StatementFlags::CHECKS_INTEGRITY);
    }
    match (PragmaClass::of(name), value) {
        (Some(PragmaClass::Check), _) | (Some(PragmaClass::Setting | PragmaClass::QueryOnly), None) => {
            PragmaDecision::Allow
        }
        (Some(class), None) if has_node_local_value(class) => PragmaDecision::Allow,
        _ => decide_pragma(name, value, form),
    }
}

/// Decides how a write handles `PRAGMA name` or `PRAGMA name=value`. Unknown pragmas are denied.
fn decide_pragma(name: &str, value: Option<&str>, form: PragmaForm) -> PragmaDecision {
    match (PragmaClass::of(name), value) {
        (Some(PragmaClass::Report), Some(object)) if system_tables::is_system_object(object) => PragmaDecision::Ignore,
        (Some(PragmaClass::Report), _) => PragmaDecision::Allow,
        (Some(PragmaClass::Stored | PragmaClass::DeferForeignKeys | PragmaClass::IncrementalVacuum), _)
            if form == PragmaForm::Statement || value.is_none() =>
        {
            PragmaDecision::Allow
        }
        (Some(PragmaClass::Check), _) => PragmaDecision::Deny(CHECK_PRAGMA_MESSAGE),
        (Some(PragmaClass::DbTimeout), _) => PragmaDecision::Deny(TIMEOUT_PRAGMA_MESSAGE),
        _ if form == PragmaForm::Table => PragmaDecision::Deny(NODE_LOCAL_PRAGMA_MESSAGE),
        (Some(PragmaClass::Optimize | PragmaClass::NoOp), _)
        | (Some(PragmaClass::WriteLock), None)
        | (Some(PragmaClass::Tuning | PragmaClass::TrustedSchema | PragmaClass::BusyTimeout), Some(_)) => {
            PragmaDecision::Ignore
        }
        (Some(PragmaClass::AlwaysOff(_)), Some(value)) if sql_syntax::is_off(value) => PragmaDecision::Ignore,
        (Some(class), None) if has_node_local_value(class) => PragmaDecision::Allow,
        _ => match (Setting::from_name(name), value) {
            (Some(_), None) => PragmaDecision::Allow,
            (Some(setting), Some(value)) => PragmaDecision::Set(setting, sql_syntax::parse_bool(value)),
            (None, _) => PragmaDecision::Deny(DISALLOWED_PRAGMA_MESSAGE),
        },
    }
}
