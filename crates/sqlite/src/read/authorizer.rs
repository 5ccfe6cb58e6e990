//! Restricts what statements on a reader may do, and classifies SQL as a read or a write.
//!
//! This module does not parse SQL. Instead, SQLite calls the authorizer for each action in a statement, regardless of
//! quoting, comments or EXPLAIN. For example, `PRAGMA main . 'query_only' (0)` arrives as the PRAGMA `query_only` with
//! a value. The calls happen while the statement is being prepared, which is also when a PRAGMA takes effect. Actions
//! that SQLite already rejects on a read-only connection are not checked again.
//!
//! Invariants:
//! * No statement can leave a reader in a transaction, attach another file, or change process-wide state.
//! * A setting that affects results is applied, but the connection is then not reused ([`ReadAuthorizer::is_tainted`]).

use std::fmt;
use std::sync::{Arc, OnceLock};

use common::grants::{TableAction, TableGrants};
use parking_lot::Mutex;
use protocol::request::StatementDescription;
use rusqlite::config::DbConfig;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, ffi};
use sql_syntax::PragmaClass;

use crate::connection::allowlist;
use crate::connection::allowlist::AllowedOn;
use crate::connection::opened_tables::TableNames;
use crate::error::Error;
use crate::ffi::statement::{CachedConnection, CachedStatement, SqlError, to_sql_error};
use crate::statistics::normalized;
use crate::system_tables;

#[cfg(test)]
mod tests;

/// The PRAGMAs that report the columns or keys of one table, each as the name of its table-valued function.
const TABLE_PRAGMA_FUNCTIONS: [&str; 4] = [
    "pragma_foreign_key_list",
    "pragma_index_list",
    "pragma_table_info",
    "pragma_table_xinfo",
];

/// The class of a SQL string, which determines where it can run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SqlClass {
    /// Contains only whitespace, comments and semicolons.
    Empty,
    /// Contains only reads, so it can run on a reader.
    Read,
    /// May modify the database, or contains a statement that only the writer can handle, such as BEGIN. It must go
    /// through the Raft log.
    Write,
    /// Cannot be prepared against the current schema. The SQL may depend on an earlier statement in the same request,
    /// such as a CREATE TABLE, so it goes through the log like a write.
    Unprepared(SqlError),
    /// Not allowed as either a read or a write.
    Forbidden(ForbiddenStatement),
}

/// A kind of statement that a query may never contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForbiddenStatement {
    /// BEGIN, COMMIT, END, ROLLBACK, SAVEPOINT, RELEASE.
    Transaction,
    /// ATTACH, DETACH.
    Attach,
}

/// Why the authorizer denied a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DenyReason {
    /// A query may never contain this kind of statement.
    Forbidden(ForbiddenStatement),
    /// The statement modifies the database.
    Write,
    /// The statement is a PRAGMA that readers do not allow.
    Pragma,
    /// The statement reads the named table, and is not permitted to do so.
    Table(String),
}

/// The SQLite authorizer for one read-only connection.
pub(crate) struct ReadAuthorizer {
    state: Mutex<AuthorizerState>,
    /// The tables and views that may be read. If this has not been set, reads are not restricted to a list of tables.
    tables: OnceLock<Arc<TableGrants>>,
    /// Identifies tables in a statement's bytecode. Covers the ordinary tables to which access may be denied, and the
    /// virtual tables that are listed in `tables`.
    table_names: Mutex<TableNames>,
}

/// A prepared statement and what the authorizer observed about it.
pub(crate) struct AuthorizedStatement<'s, 'q> {
    /// `None` if the SQL contains no statement.
    pub(crate) statement: Option<CachedStatement<'s>>,
    /// The remaining SQL after the statement.
    pub(crate) tail: &'q str,
    /// Whether the statement is a PRAGMA for which SQLite reported no other action to the authorizer.
    pub(crate) is_pragma: bool,
    /// Whether the statement runs `integrity_check` or `quick_check`.
    pub(crate) checks_integrity: bool,
    /// Whether the statement reads or changes a [`sql_syntax::Setting`], or its result depends on one.
    pub(crate) uses_settings: bool,
}

/// Why a statement could not be prepared.
#[derive(Debug)]
pub(crate) enum PrepareError {
    /// The authorizer denied it.
    Denied(DenyReason),
    /// SQLite reported an error.
    Statement(SqlError),
}

/// What the authorizer has observed about the statement being prepared.
#[derive(Default)]
struct AuthorizerState {
    /// Set for internal statements, which bypass all checks.
    is_internal: bool,
    denied: Option<DenyReason>,
    has_pragma: bool,
    /// Set if a restricted user's statement reports the columns or keys of one of the user's tables.
    describes_own_table: bool,
    /// Set if the statement contains a query, and can therefore contain a join.
    has_select: bool,
    checks_integrity: bool,
    uses_settings: bool,
    /// The value that the statement assigns to `foreign_keys`.
    foreign_keys: Option<bool>,
    /// Set if the statement has any action other than a PRAGMA.
    has_non_pragma_action: bool,
    /// See [`ReadAuthorizer::is_tainted`]. Only this field persists across statements.
    is_tainted: bool,
}

impl fmt::Display for ForbiddenStatement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Transaction => {
                "a query cannot open a transaction; send BEGIN, the statements and COMMIT as a single write"
            }
            Self::Attach => "ATTACH and DETACH are not supported",
        })
    }
}

/// Classifies `sql` against the schema that `cached_connection` sees. The SQL string is a read only if all of its
/// statements are reads.
///
/// `sqlite3_stmt_readonly` alone is not sufficient. It returns true for BEGIN, ATTACH and `PRAGMA optimize`, and false
/// for `EXPLAIN INSERT` and for reading `PRAGMA journal_mode`. The classification therefore also uses
/// `sqlite3_stmt_isexplain` and the authorizer's observations.
///
/// `should_stop` is called before each statement.
pub(crate) fn classify(
    cached_connection: &CachedConnection,
    authorizer: &ReadAuthorizer,
    sql: &str,
    should_stop: impl Fn() -> bool,
) -> SqlClass {
    let mut class = SqlClass::Empty;
    let mut rest = sql;
    loop {
        if should_stop() {
            return SqlClass::Unprepared(SqlError::with_code(ffi::SQLITE_INTERRUPT, "interrupted"));
        }
        let prepared = match authorizer.prepare(cached_connection, rest) {
            Ok(prepared) => prepared,
            Err(PrepareError::Denied(DenyReason::Forbidden(ForbiddenStatement::Attach))) => {
                return SqlClass::Forbidden(ForbiddenStatement::Attach);
            }
            // The read authorizer denied the statement. Classify it as a write, so that the writer decides whether to
            // allow it under its own rules. For example, the writer accepts a BEGIN with a matching COMMIT.
            Err(PrepareError::Denied(
                DenyReason::Write
                | DenyReason::Pragma
                | DenyReason::Table(_)
                | DenyReason::Forbidden(ForbiddenStatement::Transaction),
            )) => {
                return SqlClass::Write;
            }
            Err(PrepareError::Statement(_)) if class == SqlClass::Write => return class,
            Err(PrepareError::Statement(error)) => return SqlClass::Unprepared(error),
        };
        let Some(statement) = prepared.statement else {
            return class;
        };
        if is_write(&statement, prepared.is_pragma) {
            class = SqlClass::Write;
        } else if class == SqlClass::Empty {
            class = SqlClass::Read;
        }
        rest = prepared.tail;
    }
}

/// Describes the first statement of `sql`. Fails if SQLite cannot prepare it against the current schema.
pub(crate) fn describe(
    cached_connection: &CachedConnection,
    authorizer: &ReadAuthorizer,
    sql: &str,
) -> Result<StatementDescription, SqlError> {
    let prepared = match authorizer.prepare(cached_connection, sql) {
        Ok(prepared) => prepared,
        Err(PrepareError::Statement(error)) => return Err(error),
        // The read authorizer denied the statement, as it does for `PRAGMA user_version=1`. Describe it as having no
        // parameters or columns.
        Err(PrepareError::Denied(_)) => return Ok(StatementDescription::default()),
    };
    let Some(mut statement) = prepared.statement else {
        return Ok(StatementDescription::default());
    };
    Ok(StatementDescription {
        is_readonly: !is_write(&statement, prepared.is_pragma),
        ..describe_prepared(&mut statement)
    })
}

/// Returns the parameters and columns of `statement`. The caller determines whether the statement is read-only.
pub(crate) fn describe_prepared(statement: &mut CachedStatement<'_>) -> StatementDescription {
    let is_explain = statement.is_explain();
    let mut execution = statement.begin();
    let parameter_indexes = 1..=execution.parameter_count();
    let columns = execution.columns();
    StatementDescription {
        parameters: parameter_indexes.map(|index| execution.parameter_name(index)).collect(),
        names: columns.names.clone(),
        types: columns.types.clone(),
        is_explain,
        is_readonly: false,
    }
}

/// Returns whether an authorized statement is a write. A PRAGMA that passed the authorizer is never a write, regardless
/// of `sqlite3_stmt_readonly`.
pub(crate) fn is_write(statement: &CachedStatement<'_>, is_pragma: bool) -> bool {
    !statement.is_readonly() && !statement.is_explain() && !is_pragma
}

impl ReadAuthorizer {
    /// Installs an authorizer on `connection`.
    pub(crate) fn install(connection: &mut Connection) -> Result<Arc<Self>, Error> {
        let authorizer = Arc::new(Self {
            state: Mutex::default(),
            tables: OnceLock::new(),
            table_names: Mutex::default(),
        });
        allowlist::remove_forbidden_modules(connection, AllowedOn::Readers);
        let shared = Arc::clone(&authorizer);
        connection
            .authorizer(Some(move |context: AuthContext<'_>| {
                normalized::observe_action(&context.action);
                shared.authorize(&context.action)
            }))
            .map_err(Error::sqlite("install the read authorizer"))?;
        Ok(authorizer)
    }

    /// Permanently restricts the connection to reading `tables`. Statements that are already prepared are not checked
    /// again.
    pub(crate) fn restrict_to_tables(&self, tables: &Arc<TableGrants>) {
        self.tables.get_or_init(|| Arc::clone(tables));
    }

    /// Returns the tables to which the connection has been restricted, if any.
    pub(crate) fn restriction(&self) -> Option<&TableGrants> {
        self.tables.get().map(Arc::as_ref)
    }

    /// Prepares the first statement of `sql`.
    pub(crate) fn prepare<'s, 'q>(
        &self,
        cached_connection: &'s CachedConnection,
        sql: &'q str,
    ) -> Result<AuthorizedStatement<'s, 'q>, PrepareError> {
        {
            let mut state = self.state.lock();
            *state = AuthorizerState {
                is_tainted: state.is_tainted,
                ..AuthorizerState::default()
            };
        }
        let prepared = cached_connection.prepare(sql).and_then(|(mut statement, tail)| {
            let has_select = self.state.lock().has_select;
            if has_select && let Some(statement) = statement.as_mut() {
                self.authorize_opened_tables(statement, &sql[..sql.len() - tail.len()])?;
            }
            Ok((statement, tail))
        });
        let state = self.state.lock();
        let is_pragma = state.has_pragma && !state.has_non_pragma_action;
        match prepared {
            Ok((Some(mut statement), _)) if self.tables.get().is_some() && is_pragma && !state.describes_own_table => {
                statement.exclude_from_cache();
                Err(PrepareError::Denied(DenyReason::Pragma))
            }
            // SQLite reports few of the tables that a write uses as reads. Its bytecode, which EXPLAIN would show,
            // contains their defaults, constraints and triggers.
            Ok((Some(mut statement), _)) if self.tables.get().is_some() && !statement.is_readonly() => {
                statement.exclude_from_cache();
                Err(PrepareError::Denied(DenyReason::Write))
            }
            Ok((mut statement, tail)) => {
                if state.has_pragma || state.uses_settings {
                    // Do not cache these statements, because a cached statement is not prepared or authorized again. A
                    // PRAGMA takes effect when it is prepared, so a cached PRAGMA would do nothing.
                    statement.iter_mut().for_each(CachedStatement::exclude_from_cache);
                }
                // SQLite ignores `PRAGMA foreign_keys` inside a transaction, and every read runs in a transaction, so
                // apply the setting through the C API instead.
                if let Some(is_on) = state.foreign_keys {
                    let set = cached_connection
                        .connection()
                        .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, is_on);
                    set.map_err(|error| PrepareError::Statement(to_sql_error(error)))?;
                }
                // The plan of a write includes the scans for its foreign keys only if they are enforced.
                let explains_write = statement
                    .as_ref()
                    .is_some_and(|statement| statement.is_explain() && !statement.is_readonly());
                Ok(AuthorizedStatement {
                    statement,
                    tail,
                    is_pragma,
                    checks_integrity: state.checks_integrity,
                    uses_settings: state.uses_settings || explains_write,
                })
            }
            Err(error) => Err(match &state.denied {
                Some(denied) if error.primary_code() == ffi::SQLITE_AUTH => PrepareError::Denied(denied.clone()),
                Some(_) | None => PrepareError::Statement(error),
            }),
        }
    }

    /// Checks access to the tables that the bytecode of a newly prepared statement opens. This catches reads that
    /// SQLite does not report to the authorizer, such as the columns compared by `JOIN ... USING`.
    fn authorize_opened_tables(&self, statement: &mut CachedStatement<'_>, sql: &str) -> Result<(), SqlError> {
        let table_names = self.table_names.lock();
        if self.tables.get().is_none() && !table_names.may_hide_tables(sql) {
            return Ok(());
        }
        let opened = table_names.opened_by(statement)?;
        let unlisted = (opened.has_other_virtual_table && self.tables.get().is_some()).then_some("(virtual)");
        for table_name in opened.names.iter().map(String::as_str).chain(unlisted) {
            let read = AuthAction::Read {
                table_name,
                column_name: "",
            };
            if self.authorize(&read) != Authorization::Allow {
                statement.exclude_from_cache();
                return Err(SqlError::with_code(ffi::SQLITE_AUTH, "not authorized"));
            }
        }
        Ok(())
    }

    fn authorize(&self, action: &AuthAction<'_>) -> Authorization {
        let mut state = self.state.lock();
        match self.tables.get() {
            Some(tables) if !state.is_internal => state.authorize_restricted(tables, action),
            Some(_) | None => state.authorize(action),
        }
    }

    /// Looks up the tables to authorize in the current schema, and makes SQLite reload that schema if it is stale. Must
    /// be called before [`Self::prepare`] whenever the schema or the table restriction has changed.
    pub(crate) fn load_schema(&self, cached_connection: &CachedConnection) -> Result<(), SqlError> {
        let listed = self.tables.get();
        let may_be_denied = |name: &str| listed.is_some() || system_tables::is_system_table(name);
        let mut virtual_tables = Vec::new();
        if let Some(tables) = listed {
            virtual_tables.extend(tables.tables(TableAction::Select).chain(TABLE_PRAGMA_FUNCTIONS));
        }
        *self.table_names.lock() =
            self.bypass(|| TableNames::load(cached_connection, may_be_denied, &virtual_tables))?;
        Ok(())
    }

    /// Calls `run` with authorization disabled, for internal statements.
    pub(crate) fn bypass<T>(&self, run: impl FnOnce() -> T) -> T {
        self.state.lock().is_internal = true;
        let result = run();
        self.state.lock().is_internal = false;
        result
    }

    /// Marks the connection as not reusable.
    pub(crate) fn taint(&self) {
        self.state.lock().is_tainted = true;
    }

    /// Returns whether a changed setting would affect the next query, so that the connection must not be reused.
    pub(crate) fn is_tainted(&self) -> bool {
        self.state.lock().is_tainted
    }
}

/// Returns the name of the PRAGMA that `action` runs, as a statement or as a table-valued function.
fn pragma_name<'a>(action: &AuthAction<'a>) -> Option<&'a str> {
    match *action {
        AuthAction::Pragma { pragma_name, .. } => Some(pragma_name),
        AuthAction::Read { table_name, .. } => {
            let (prefix, name) = table_name.split_once('_')?;
            prefix.eq_ignore_ascii_case("pragma").then_some(name)
        }
        _ => None,
    }
}

impl AuthorizerState {
    fn authorize(&mut self, action: &AuthAction<'_>) -> Authorization {
        if self.is_internal {
            return Authorization::Allow;
        }
        if system_tables::is_visibility_check(action) {
            return Authorization::Ignore;
        }
        if let Some(name) = pragma_name(action) {
            self.checks_integrity |= sql_syntax::is_one_of(name, &["integrity_check", "quick_check"]);
            // An integrity check counts as using settings, because its result depends on `PRAGMA
            // ignore_check_constraints`.
            self.uses_settings |= self.checks_integrity || sql_syntax::Setting::from_name(name).is_some();
        }
        match action {
            AuthAction::Select => self.has_select = true,
            AuthAction::Pragma {
                pragma_name,
                pragma_value,
            } => {
                self.has_pragma = true;
                self.foreign_keys = if pragma_name.eq_ignore_ascii_case("foreign_keys") {
                    pragma_value.map(sql_syntax::parse_bool)
                } else {
                    None
                };
                return self.authorize_pragma(pragma_name, *pragma_value);
            }
            AuthAction::Transaction { .. } | AuthAction::Savepoint { .. } => {
                return self.deny(DenyReason::Forbidden(ForbiddenStatement::Transaction));
            }
            AuthAction::Attach { .. } | AuthAction::Detach { .. } => {
                return self.deny(DenyReason::Forbidden(ForbiddenStatement::Attach));
            }
            // If the file name in an ATTACH is an expression, rusqlite reports the action as `Unknown` instead of
            // `Attach`.
            AuthAction::Unknown { code, .. } if [ffi::SQLITE_ATTACH, ffi::SQLITE_DETACH].contains(code) => {
                return self.deny(DenyReason::Forbidden(ForbiddenStatement::Attach));
            }
            AuthAction::Read { table_name, .. } if allowlist::table_allowed_on(table_name) == AllowedOn::Neither => {
                return self.deny(DenyReason::Table((*table_name).to_owned()));
            }
            AuthAction::Function { function_name }
                if allowlist::function_allowed_on(function_name) == AllowedOn::Neither =>
            {
                return Authorization::Deny;
            }
            _ => {}
        }
        self.has_non_pragma_action = true;
        Authorization::Allow
    }

    /// Authorizes an action on a connection that may read only `tables`.
    ///
    /// To read a view, its underlying tables must be listed too. The authorizer cannot safely exempt reads through a
    /// view: SQLite identifies the view only by name, and a query could give a subquery the same name. Most PRAGMAs are
    /// denied because they can report on any table. So is `sqlite_stat4`, which contains keys from every index.
    fn authorize_restricted(&mut self, tables: &TableGrants, action: &AuthAction<'_>) -> Authorization {
        // A function's PRAGMA is authorized when the statement runs.
        let is_table_pragma = |function: &str| sql_syntax::is_one_of(function, &TABLE_PRAGMA_FUNCTIONS);
        let is_readable = |name: &str| tables.allows(name, TableAction::Select) || is_table_pragma(name);
        match action {
            AuthAction::Read { table_name, .. }
                if table_name.eq_ignore_ascii_case("sqlite_stat4") || !is_readable(table_name) =>
            {
                self.deny(DenyReason::Table((*table_name).to_owned()))
            }
            AuthAction::Pragma {
                pragma_name,
                pragma_value: Some(table),
            } if is_table_pragma(&format!("pragma_{pragma_name}"))
                && tables.names().any(|name| name.eq_ignore_ascii_case(table)) =>
            {
                self.describes_own_table = true;
                self.authorize(action)
            }
            // FTS5 runs `PRAGMA data_version` during a search. `ReadAuthorizer::prepare` denies it as a client's statement.
            AuthAction::Pragma { pragma_name, .. } if *pragma_name != "data_version" => self.deny(DenyReason::Pragma),
            action => self.authorize(action),
        }
    }

    fn authorize_pragma(&mut self, name: &str, value: Option<&str>) -> Authorization {
        match (PragmaClass::of(name), value) {
            (Some(PragmaClass::IncrementalVacuum | PragmaClass::Optimize | PragmaClass::Checkpoint), _)
            | (Some(PragmaClass::Stored), Some(_)) => self.deny(DenyReason::Write),
            (Some(PragmaClass::NoOp), _)
            | (Some(PragmaClass::Tuning | PragmaClass::TrustedSchema | PragmaClass::BusyTimeout), Some(_)) => {
                Authorization::Ignore
            }
            (Some(PragmaClass::AlwaysOff(_)), Some(value)) if sql_syntax::is_off(value) => Authorization::Ignore,
            (Some(PragmaClass::Setting | PragmaClass::DeferForeignKeys | PragmaClass::ResultFormat(_)), Some(_)) => {
                self.is_tainted = true;
                Authorization::Allow
            }
            (Some(PragmaClass::Report), Some(object)) if system_tables::is_system_object(object) => {
                Authorization::Ignore
            }
            (Some(PragmaClass::Report | PragmaClass::Check), _) | (_, None) => Authorization::Allow,
            (_, Some(_)) => self.deny(DenyReason::Pragma),
        }
    }

    fn deny(&mut self, reason: DenyReason) -> Authorization {
        self.denied = Some(reason);
        Authorization::Deny
    }
}
