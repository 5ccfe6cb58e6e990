//! Loads shared libraries into a connection, and disables what they must not do.
//!
//! A library's entry point can run SQL. For example, sqlean creates the table `sqlean_define`, and registers a function
//! for each of its rows. Every node opens its connections at other times, so such a write would bypass the log, and such
//! a read would make the functions depend on the connection's age (invariant D3).
//!
//! A library therefore always finds an empty database, in which its writes succeed without an effect. That is also what
//! it finds in the test at startup, so the content of the database cannot make a library fail that has passed this test.

use std::path::PathBuf;

use rusqlite::Connection;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};

use crate::connection::allowlist;
use crate::error::Error;
use crate::ffi::connection::Hideable;
use crate::ffi::library_functions::{DisableReason, LibraryFunction};
use crate::ffi::{connection, knn_module, library_functions};

/// With this function of sqlean, a query could register a function on a pooled connection, and so change the results of
/// other clients. It does so even if it then fails to store the definition.
const DEFINE_FUNCTION: &str = "define";

/// These functions of SpatiaLite are declared as deterministic, but change a setting of the connection. Later results would
/// then depend on the connection, and so on the node (invariant D3). After `EnablePause`, a query could stop the process.
#[rustfmt::skip]
const SETTING_FUNCTIONS: &[&str] = &[
    "BufferOptions_SetEndCapStyle", "BufferOptions_SetJoinStyle", "BufferOptions_SetMitreLimit",
    "BufferOptions_SetQuadrantSegments", "EnableGpkgAmphibiousMode", "EnableGpkgMode", "EnablePause", "EnableTinyPoint",
    "PostgreSQL_SetLastError", "SetDecimalPrecision",
];

/// SpatiaLite's `CreateMbrCache` creates an index in the connection's memory, so later writes would depend on the
/// connection's age (invariant D3). Its module remains, because an imported table with such an index needs it.
/// `GetSpatialIndexExtent` crashes in the same way as the [KNN module](knn_module). The other functions also crash plain
/// SQLite, e.g. `MD5TotalChecksum` if there are no rows.
const UNSUPPORTED_FUNCTIONS: &[&str] = &[
    "CreateMbrCache",
    "GeomFromTWKB",
    "GetSpatialIndexExtent",
    "MD5TotalChecksum",
    "ST_Subdivide",
];

/// These functions of SQLite's `eval` extension, sqlean and SpatiaLite run their argument as SQL, which would bypass
/// the checks of a statement's text and bytecode. SpatiaLite's functions also call `sqlite3_enable_load_extension` in the
/// system's SQLite library.
const EVAL_FUNCTION: &str = "eval";
const EVAL_PREFIXES: &[&str] = &["sqlproc_execute", "storedproc_execute"];

/// Loads the libraries at `paths` into `connection`, which must not have an authorizer or `query_only` yet. After an
/// error, the connection must be closed.
pub(super) fn load_libraries(connection: &mut Connection, paths: &[PathBuf]) -> Result<(), Error> {
    if paths.is_empty() {
        return Ok(());
    }
    isolate_database(connection).map_err(Error::sqlite("prepare to load extensions"))?;
    for path in paths {
        connection::load_extension(connection, path)?;
    }
    end_isolation(connection).map_err(Error::sqlite("finish loading extensions"))?;
    library_functions::disable(connection, |function| {
        is_unsafe(function).then_some(DisableReason::Unsafe)
    });
    disable_unsafe_modules(connection)
}

fn isolate_database(connection: &mut Connection) -> rusqlite::Result<()> {
    // The authorizer cannot turn every write into a no-op, e.g. ANALYZE. Such a write fails instead.
    connection.execute_batch("PRAGMA query_only=ON")?;
    connection::hide(connection, Hideable::Tables)?;
    connection.authorizer(Some(authorize_loading))
}

fn end_isolation(connection: &mut Connection) -> rusqlite::Result<()> {
    connection.authorizer(None::<fn(AuthContext<'_>) -> Authorization>)?;
    connection::reveal(connection, Hideable::Tables);
    // This also expires any statement that a library has kept, so that the connection's own authorizer checks it.
    connection.execute_batch("PRAGMA query_only=OFF")
}

/// Lets a library compute values, as in `SELECT sqlite_version()`, and ignores everything else.
fn authorize_loading(request: AuthContext<'_>) -> Authorization {
    match request.action {
        AuthAction::Select | AuthAction::Recursive | AuthAction::Function { .. } => Authorization::Allow,
        // VACUUM attaches a database, and cannot continue without it.
        AuthAction::Attach { filename: "" } => Authorization::Deny,
        _ => Authorization::Ignore,
    }
}

/// Returns whether `function` is known to crash, to change the connection, to run arbitrary SQL or to access files.
/// The authorizers reject file functions too, but they do not see the calls in a DEFAULT or CHECK clause, and a
/// connection that checks a loaded file has no authorizer.
fn is_unsafe(function: &LibraryFunction<'_>) -> bool {
    let name = function.name;
    let is_define = name == DEFINE_FUNCTION && !function.is_deterministic;
    let runs_sql = name == EVAL_FUNCTION || EVAL_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    let is_listed =
        sql_syntax::is_one_of(name, SETTING_FUNCTIONS) || sql_syntax::is_one_of(name, UNSUPPORTED_FUNCTIONS);
    is_define || runs_sql || is_listed || allowlist::is_file_function(name)
}

fn disable_unsafe_modules(connection: &Connection) -> Result<(), Error> {
    let mut modules = Vec::new();
    let listed = connection.pragma_query(None, "module_list", |row| {
        modules.push(row.get::<_, String>("name")?);
        Ok(())
    });
    listed.map_err(Error::sqlite("list extension modules"))?;
    for module in modules {
        if allowlist::is_file_module(&module) {
            connection::remove_module(connection, &module);
        } else if module.as_bytes().eq_ignore_ascii_case(knn_module::NAME.to_bytes()) {
            knn_module::replace(connection).map_err(Error::sqlite("replace the KNN module"))?;
        }
    }
    Ok(())
}

/// Returns whether `function` could return different results on different nodes (invariant D3). Few libraries declare
/// their aggregate functions as deterministic, so those functions are trusted.
fn is_nondeterministic(function: &LibraryFunction<'_>) -> bool {
    function.is_scalar && !function.is_deterministic
}

/// Disables the libraries' functions that a write must not call. An unsafe function keeps its own error, because a
/// query cannot call it either.
pub(super) fn disable_nondeterministic_functions(connection: &Connection) {
    library_functions::disable(connection, |function| {
        let is_selected = is_nondeterministic(function) && !is_unsafe(function);
        is_selected.then_some(DisableReason::Nondeterministic)
    });
}

/// Disables the libraries' functions that a user with a table restriction must not call. A function that is not
/// deterministic may read anything, e.g. through SQLite's BLOB API, which no authorizer sees. The exceptions are the
/// functions that a search with sqlite-vector needs.
pub(crate) fn disable_functions_for_restricted_user(connection: &Connection) {
    library_functions::disable(connection, |function| {
        let is_for_search = function.name == "vector_init" || function.name.starts_with("vector_as_");
        let is_selected = is_nondeterministic(function) && !is_for_search && !is_unsafe(function);
        is_selected.then_some(DisableReason::RestrictedUser)
    });
}
