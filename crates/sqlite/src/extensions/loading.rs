//! Loads shared libraries into a connection, and disables what they must not do.
//!
//! A library's entry point can run SQL. For example, sqlean creates the table `sqlean_define`, and registers a function
//! for each of its rows. Every node opens its connections at other times, so such a write would bypass the log, and such
//! a read would make the functions depend on the connection's age (invariant D3).
//!
//! A library therefore always finds an empty database, in which its writes succeed without an effect. That is also what
//! it finds in the test at startup, so the content of the database cannot make a library fail that has passed this test.

use std::collections::BTreeSet;
use std::path::PathBuf;

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, ffi};

use crate::allowlist;
use crate::error::Error;
use crate::ffi::connection::{self, Hideable};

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

/// A row of `PRAGMA function_list`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Function {
    name: String,
    /// -1 if the function takes any number of arguments.
    argument_count: i32,
    is_scalar: bool,
    is_deterministic: bool,
}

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
    disable_unsafe_functions(connection)?;
    remove_file_modules(connection)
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

/// Disables the known functions that change the connection or access files. The authorizers reject file functions too, but
/// they do not see the calls in a DEFAULT or CHECK clause, and a connection that checks a loaded file has no authorizer.
fn disable_unsafe_functions(connection: &Connection) -> Result<(), Error> {
    for function in list_functions(connection)? {
        let is_define = function.name == DEFINE_FUNCTION && !function.is_deterministic;
        let changes_connection = is_define || sql_syntax::is_one_of(&function.name, SETTING_FUNCTIONS);
        if changes_connection || allowlist::is_file_function(&function.name) {
            disable_function(
                connection,
                &function,
                format!("not authorized to use function: {}", function.name),
            )?;
        }
    }
    Ok(())
}

fn remove_file_modules(connection: &Connection) -> Result<(), Error> {
    let mut modules = Vec::new();
    let listed = connection.pragma_query(None, "module_list", |row| {
        modules.push(row.get::<_, String>("name")?);
        Ok(())
    });
    listed.map_err(Error::sqlite("list extension modules"))?;
    for module in modules {
        if allowlist::is_file_module(&module) {
            connection::remove_module(connection, &module);
        }
    }
    Ok(())
}

/// Runs `load`, and replaces each nondeterministic scalar function that `load` added to `connection` with a stub that
/// returns an error. In a write, such a function could return different results on different nodes (invariant D3).
pub(super) fn disable_nondeterministic_functions(
    connection: &mut Connection,
    load: impl FnOnce(&mut Connection) -> Result<(), Error>,
) -> Result<(), Error> {
    let before = list_functions(connection)?;
    load(connection)?;
    for function in list_functions(connection)?.difference(&before) {
        let name = &function.name;
        if function.is_scalar && !function.is_deterministic && !allowlist::is_file_function(name) {
            let message = format!(
                "{name}() is not deterministic and cannot be used in a write; compute its value in a query and write \
                 the result"
            );
            disable_function(connection, function, message)?;
        }
    }
    Ok(())
}

/// Replaces `function` with a stub that fails with `message`.
fn disable_function(connection: &Connection, function: &Function, message: String) -> Result<(), Error> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_INNOCUOUS;
    let reject = move |_: &mut Context<'_>| Err::<bool, _>(rusqlite::Error::UserFunctionError(message.clone().into()));
    connection
        .create_scalar_function(function.name.as_str(), function.argument_count, flags, reject)
        .map_err(Error::sqlite("disable an extension function"))
}

/// Lists the functions with the PRAGMA, because a client's table could hide `pragma_function_list`.
fn list_functions(connection: &Connection) -> Result<BTreeSet<Function>, Error> {
    let mut functions = BTreeSet::new();
    let listed = connection.pragma_query(None, "function_list", |row| {
        functions.insert(Function {
            name: row.get("name")?,
            argument_count: row.get("narg")?,
            is_scalar: row.get::<_, String>("type")? == "s",
            is_deterministic: row.get::<_, i32>("flags")? & ffi::SQLITE_DETERMINISTIC != 0,
        });
        Ok(())
    });
    listed.map_err(Error::sqlite("list extension functions"))?;
    Ok(functions)
}
