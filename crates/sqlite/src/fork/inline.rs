//! Identifies the work of a fork that is short enough to run inline, on the thread that handles the request.
//!
//! Handing `UPDATE account SET balance = ? WHERE id = ?` to another thread and back takes longer than running it, and a
//! transaction holds the write lock all that time. A read that runs inline is interrupted and restarted if it turns out
//! to be long (see `read::inline`). That is impossible here, because interrupting a write rolls back its transaction.
//! A statement in a fork is therefore short only if its bytecode contains no loop, which is true of lookups and changes
//! by a unique key, and of single-row inserts. A statement that encounters a large value is rerun on another thread.

use std::time::Duration;

use protocol::error::SqlError;
use protocol::request::{RequestKind, Statement};
use rusqlite::ffi;

use crate::connection::open;
use crate::connection::open::LengthLimits;
use crate::error::Error;
use crate::fork::{Fork, ForkConnection, ForkError, ForkOptions, ForkPool};
use crate::limits::sizes::INLINE_VALUE_BYTES_MAX;
use crate::read::inline::{INLINE_TIME_LIMIT, has_only_bounded_steps};
use crate::read::profiles::CostProfile;
use crate::statistics::recorder::StatementRecorder;
use crate::write::interactive::run::ForkStatementResult;

/// Opcodes that repeat instructions, run a trigger or a foreign key action, or delete all rows of a table.
const LOOP_OPCODES: [&str; 6] = ["Next", "Prev", "SorterNext", "Yield", "Program", "Clear"];

/// The address at which every program continues after its final `Goto` instruction, which is not a loop.
const PROGRAM_BODY_ADDRESS: i64 = 1;

/// A transaction runs no more statements inline once it has executed for this long in total. A larger transaction may
/// have to write its changed pages to disk in any statement.
const TRANSACTION_TIME_MAX: Duration = Duration::from_millis(10);

impl ForkPool {
    /// Like [`Self::open`], but returns `None` if that would be slow, because the pool has no idle connection that has
    /// already parsed the current schema.
    pub fn open_inline(&self, options: &ForkOptions) -> Option<Result<Fork, Error>> {
        let idle = self.take_idle(options.mode())?;
        let current = idle.reader.as_ref().and_then(|reader| reader.schema_version().ok());
        if current.is_some_and(|version| idle.schema_version == Some(version.to_be_bytes())) {
            return Some(self.open_with(options, Some(idle)));
        }
        self.state.lock().idle.push(idle);
        None
    }
}

impl Fork {
    /// Like [`Self::run`], but returns `None` and has no effect unless `statement` is short.
    pub fn run_inline(
        &mut self,
        statement: &Statement,
        kind: RequestKind,
        clock_us: i64,
        seed: u64,
    ) -> Option<Result<ForkStatementResult, ForkError>> {
        let connection = self.connection.as_ref()?;
        connection.discard_stale_profiles();
        // After a schema change, any statement that fails makes the connection parse the schema again.
        let has_changed_schema = connection.context.history.has_changed_schema();
        if has_changed_schema
            || self.execution_time > TRANSACTION_TIME_MAX
            || !connection.profiles.is_short(&statement.sql)
        {
            return None;
        }
        let limits = open::length_limits(connection.cached_connection.connection()).ok()?;
        let inline_limits = LengthLimits {
            value_bytes_max: INLINE_VALUE_BYTES_MAX,
            ..limits
        };
        open::set_length_limits(connection.cached_connection.connection(), inline_limits).ok()?;
        let before = self.run.session.duplicate();
        let outcome = self.execute(statement, kind, clock_us, seed);
        if let Err(error) = open::set_length_limits(self.connection.as_ref()?.cached_connection.connection(), limits) {
            self.has_ended = true;
            return Some(Err(ForkError::Node(error)));
        }
        // SQLite discards an error message that exceeds the length limit, and the message of a function or a CHECK
        // constraint can be long. The result would then differ when the transaction is replayed.
        let needs_rerun = |error: &SqlError| {
            matches!(error.primary_code(), ffi::SQLITE_TOOBIG | ffi::SQLITE_ERROR)
                || error.code == ffi::SQLITE_CONSTRAINT_CHECK
        };
        match outcome {
            // The statement has been rolled back to its savepoint, like any statement that fails.
            Ok(output) if !output.ended_transaction && output.result.error().is_some_and(needs_rerun) => {
                self.run.session = before;
                self.with_recorder(StatementRecorder::discard);
                None
            }
            outcome => {
                self.with_recorder(StatementRecorder::publish);
                Some(outcome)
            }
        }
    }
}

impl ForkConnection {
    /// Records that `sql` has run for `elapsed`.
    pub(super) fn record_run(&self, sql: &str, elapsed: Duration) {
        // This excludes several statements in one string, and PRAGMAs, which EXPLAIN would carry out.
        if !self.cached_connection.has_cached_user_statement(sql) {
            return;
        }
        let measured = if elapsed <= INLINE_TIME_LIMIT {
            CostProfile::Short
        } else {
            CostProfile::Long
        };
        let is_not_loop = |address, opcode: &str, target| match opcode {
            "Goto" => target > address || target == PROGRAM_BODY_ADDRESS,
            _ => !LOOP_OPCODES.contains(&opcode),
        };
        let engine = self.engine();
        let inspect = || engine.without_authorizer(|_| has_only_bounded_steps(engine.connection(), sql, is_not_loop));
        self.discard_stale_profiles();
        self.profiles.record_run(sql, measured, inspect);
    }

    /// The statement cache is cleared whenever the schema or a setting changes, either of which can change bytecode.
    fn discard_stale_profiles(&self) {
        self.profiles.discard_if_stale(self.cached_connection.cache_version());
    }
}
