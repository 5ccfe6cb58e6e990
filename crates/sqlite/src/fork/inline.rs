//! Identifies the work of a fork that is short enough to run inline, on the thread that handles the request.
//!
//! Handing `UPDATE account SET balance = ? WHERE id = ?` to another thread and back takes longer than running it, and a
//! transaction holds the write lock all that time. A read that runs inline is interrupted and restarted if it turns out
//! to be long (see `read::inline`). That is impossible here, because interrupting a write rolls back its transaction.
//! A statement in a fork is therefore short only if its bytecode contains no loop, which is true of lookups and changes
//! by a unique key, and of single-row inserts.

use std::sync::atomic::Ordering;
use std::time::Duration;

use command::request::Statement;

use crate::error::Error;
use crate::fork::{Fork, ForkConnection, ForkOptions, ForkPool};
use crate::read::inline::{INLINE_STATEMENTS_MAX, QUANTUM_TIME, has_only_bounded_steps};
use crate::read::profiles::CostProfile;

/// Opcodes that repeat instructions, run a trigger or a foreign key action, or delete all rows of a table.
const LOOP_OPCODES: [&str; 6] = ["Next", "Prev", "SorterNext", "Yield", "Program", "Clear"];

/// The address at which every program continues after its final `Goto` instruction, which is not a loop.
const PROGRAM_BODY_ADDRESS: i64 = 1;

/// Maximum total size of the parameters of a statement that runs inline.
const PARAMETER_BYTES_MAX: usize = 16 * 1024;

/// A transaction runs no more statements inline once it has executed for this long in total. A larger transaction may
/// have to write its changed pages to disk in any statement.
const TRANSACTION_TIME_MAX: Duration = Duration::from_millis(10);

impl ForkPool {
    /// Like [`Self::open`], but returns `None` if that would be slow, because the pool has no idle connection that has
    /// already parsed the current schema.
    pub fn open_inline(&self, options: &ForkOptions) -> Option<Result<Fork, Error>> {
        let idle = self.take_idle()?;
        let current = idle.reader.as_ref().and_then(|reader| reader.schema_version().ok());
        if current.is_some_and(|version| idle.schema_version == Some(version.to_be_bytes())) {
            return Some(self.open_with(options, Some(idle)));
        }
        self.state.lock().idle.push(idle);
        None
    }
}

impl Fork {
    /// Returns whether all `statements` are known to be short, so that [`Self::run`] need not run on another thread.
    pub fn can_run_inline(&self, statements: &[Statement]) -> bool {
        let Some(connection) = &self.connection else {
            return false;
        };
        connection.discard_stale_profiles();
        let is_short = |statement: &Statement| {
            prost::Message::encoded_len(statement) <= statement.sql.len() + PARAMETER_BYTES_MAX
                && connection.profiles.is_short(&statement.sql)
        };
        // After a schema change, any statement that fails makes the connection parse the schema again.
        !connection.context.schema_changed.load(Ordering::Relaxed)
            && self.execution_time < TRANSACTION_TIME_MAX
            && statements.len() <= INLINE_STATEMENTS_MAX
            && statements.iter().all(is_short)
    }
}

impl ForkConnection {
    /// Records that `sql` has run for `elapsed`.
    pub(super) fn record_run(&self, sql: &str, elapsed: Duration) {
        // This excludes several statements in one string, and PRAGMAs, which EXPLAIN would carry out.
        if !self.cached_connection.has_cached_user_statement(sql) {
            return;
        }
        let measured = match elapsed <= QUANTUM_TIME {
            true => CostProfile::Short,
            false => CostProfile::Long,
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
        self.profiles.set_schema_version(self.cached_connection.cache_version());
    }
}
