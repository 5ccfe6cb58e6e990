//! Lets tests check that the write connection would run the same query plans as a new connection (invariant D3).
//!
//! Replicas restart at different times, and only the leader sees rejected writes, so each replica has other statements
//! in its cache. A plan determines the order in which `INSERT … SELECT` assigns rowids. It must therefore not depend on
//! when, or after which other statements, it was compiled.

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::request::Statement;

use crate::connection::values::{Bindings, ReportedCount};
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::SqlError;
use crate::ffi::vfs::ClockGuard;
use crate::write::ddl::reload::scan_schema;
use crate::write::engine::Engine;
use crate::write::engine::context::WriterContext;
use crate::write::rules::apply_rules;
use crate::write::writer;
use crate::write::writer::DatabaseWriter;

/// The bytecode of one statement on two connections. Each line has an opcode and the operands P1, P2, P3, P5 and P4.
pub struct BytecodePair {
    /// The bytecode in the write connection's cache.
    pub cached: String,
    /// The bytecode that a new connection compiles.
    pub new: String,
}

/// Returns the [estimates](connection::describe_estimates) of the write connection.
pub fn describe_estimates(writer: &DatabaseWriter) -> BTreeSet<String> {
    connection::describe_estimates(writer.engine().connection())
}

/// Returns the bytecode that `statement` would have at the time `clock_us`, in microseconds since the Unix epoch.
/// Returns `None` if the writer's next transaction would compile the statement anyway, or its values cannot be bound.
///
/// # Errors
///
/// Fails if a connection cannot be opened, or cannot compile the statement.
pub fn describe_bytecode(
    writer: &DatabaseWriter,
    statement: &Statement,
    clock_us: i64,
) -> Result<Option<BytecodePair>, Error> {
    let engine = writer.engine();
    let will_clear_cache = engine.has_temp_database()
        || engine.context.history.has_replaced_like()
        || engine.context.history.has_rolled_back_fts3();
    if will_clear_cache || !engine.cached_connection.has_cached_user_statement(&statement.sql) {
        return Ok(None);
    }

    let options = writer.options();
    let context = Arc::new(WriterContext::new(options, engine.context.authorizer.mode()));
    let cached_connection = writer::open_write_connection(writer.path(), options, writer.wal().head(), &context, None)?;
    let new_engine = Engine {
        cached_connection: &cached_connection,
        context: &context,
    };
    let callbacks = &engine.context.callbacks;
    apply_rules(new_engine, callbacks.version(), callbacks.time_zone.get().as_ref())?;
    new_engine.apply_settings(engine.context.settings())?;
    scan_schema(new_engine)?;

    let _clock = ClockGuard::bind(clock_us);
    let Ok(cached) = bind_and_describe(engine, statement) else {
        return Ok(None);
    };
    let new = bind_and_describe(new_engine, statement).map_err(|error| Error::NodeFailure {
        what: "compile a cached statement on a new connection".to_owned(),
        message: error.message,
    })?;
    Ok(Some(BytecodePair { cached, new }))
}

fn bind_and_describe(engine: Engine<'_>, statement: &Statement) -> Result<String, SqlError> {
    let (Some(mut prepared), ..) = engine.prepare(&statement.sql)? else {
        return Ok(String::new());
    };
    let mut execution = prepared.begin();
    Bindings::new(&statement.parameters, ReportedCount::Supplied)?.bind(&mut execution)?;
    Ok(execution.describe_bytecode())
}
