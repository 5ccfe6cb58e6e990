//! The fast path for reads: runs short queries inline on the calling thread, and learns which queries are short.
//!
//! Handing a query to another thread costs several times as much as a point read such as `SELECT name FROM users WHERE
//! id = ?`. A statement that is known to be short therefore runs on the thread that received it, limited to a *quantum*
//! of VM steps and time. If the statement exceeds the quantum, it is interrupted, and the caller reruns it from the
//! start on another thread.
//!
//! All readers of a database share a cost profile for each SQL string:
//!
//! ```text
//!  new ──run──► seen ──run, inspect bytecode──► short ◄──few steps── long
//!                        │                        └──quantum exceeded──▲
//!                        └── a step may take unbounded time ──► unbounded
//! ```
//!
//! Invariants:
//! * A statement's profile is discarded when the schema changes or SQLite recompiles the statement.
//! * A statement is short only if each of its steps takes time linear in the size of the values that the step reads,
//!   because the quantum can be checked only between steps. A query that encounters a large value is interrupted too.
//! * An inline query never waits for a lock or a connection, and never opens a connection or loads a schema.

use std::time::Duration;

use protocol::request;
use protocol::rows::RowSink;
use rusqlite::Connection;

use crate::connection::allowlist;
use crate::error::Error;
use crate::limits::accounting::MemoryScope;
use crate::read::monitor::{QueryLimits, STEPS_PER_PROGRESS_CALL, StepQuantum};
use crate::read::profiles::{CostProfile, StatementProfiles};
use crate::read::reader::{QueryOptions, Reader, ReadyStatement};

#[cfg(test)]
mod tests;

/// Number of progress handler calls after which an inline query is interrupted. This allows 1,500 to 2,000 VM steps,
/// which take tens of microseconds if the pages are cached.
const INLINE_PROGRESS_CALLS_MAX: u32 = 4;

/// Time limit for an inline query. A query that has to read pages from disk can reach this limit before the step limit.
pub(crate) const INLINE_TIME_LIMIT: Duration = Duration::from_millis(1);

/// Maximum number of VM steps that a statement may take and still be profiled as short. This is half of the step limit
/// for an inline query, so that the next run is likely to stay within that limit.
const SHORT_STEPS_MAX: u32 = INLINE_PROGRESS_CALLS_MAX * STEPS_PER_PROGRESS_CALL as u32 / 2;

/// Maximum number of statements in an inline query. The limit bounds the time spent looking up their profiles, which
/// happens before the first statement runs.
const INLINE_STATEMENTS_MAX: usize = 16;

/// Maximum number of opcodes in the bytecode of a statement that may run inline. A longer program is profiled as
/// [`CostProfile::Unbounded`].
const PROGRAM_OPCODES_MAX: usize = 1000;

/// Opcodes that can do unlimited work in a single step. Virtual table opcodes can too, and are detected by their `V`
/// prefix.
const UNBOUNDED_OPCODES: [&str; 4] = ["Count", "IntegrityCk", "LoadAnalysis", "ParseSchema"];

/// The outcome of trying to run a query inline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InlineOutcome {
    /// The query completed, and the sink has received all of its results.
    Done,
    /// The query must be rerun on another thread. Anything that the sink has received must be discarded.
    Declined,
}

impl StatementProfiles {
    /// Returns whether all `statements` are known to be short reads and `options` allow running them inline.
    pub(crate) fn can_run_inline(&self, statements: &[request::Statement], options: &QueryOptions) -> bool {
        // A single statement always sees one snapshot, so it needs no explicit transaction.
        let is_one_snapshot = statements.len() <= 1 || !options.transaction;
        if !is_one_snapshot || statements.len() > INLINE_STATEMENTS_MAX || options.tables.is_some() {
            return false;
        }
        let profiles = self.profiles.lock();
        statements
            .iter()
            .all(|statement| statement.sql.is_empty() || profiles.peek(&*statement.sql) == Some(&CostProfile::Short))
    }
}

impl Reader {
    /// Runs `statements` inline, with the same results as [`Self::query`]. The caller must have checked them with
    /// [`StatementProfiles::can_run_inline`].
    ///
    /// Typically takes tens of microseconds, and at most about a millisecond. Never waits for a lock.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Self::query`].
    pub(crate) fn query_inline(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<InlineOutcome, Error> {
        let memory_scope = MemoryScope::for_read();
        self.set_busy_timeout(Duration::ZERO)?;
        self.reuse_or_release_snapshot()?;
        self.monitor.set_limits(QueryLimits {
            cancel: None,
            deadline: options.deadline,
            age_limit: None,
            quantum: Some(StepQuantum {
                progress_calls: INLINE_PROGRESS_CALLS_MAX,
                time_budget: INLINE_TIME_LIMIT,
                expires_at: None,
            }),
        });
        let result = self.run_inline_statements(statements, options, sink);
        self.monitor.clear_limits();
        self.cached_connection.reserve_retained_memory(&memory_scope);
        match result {
            Ok(InlineOutcome::Done) => {
                self.finish_recording(options);
                Ok(InlineOutcome::Done)
            }
            aborted => {
                self.recorder.get_mut().discard();
                self.release_snapshot().and(aborted)
            }
        }
    }

    fn run_inline_statements(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<InlineOutcome, Error> {
        for statement in statements.iter().filter(|statement| !statement.sql.is_empty()) {
            match self.run_and_report_result(statement, options, sink) {
                Ok(flow) if flow.is_continue() => {}
                // The sink is full, the query has exceeded its step or time budget, it has failed or encountered a large
                // value, or it would have had to wait for a lock.
                Ok(_) | Err(Error::Interrupted) => {
                    if self.shared.statement_profiles.is_short(&statement.sql) {
                        self.shared
                            .statement_profiles
                            .set_profile(&statement.sql, CostProfile::Long);
                    }
                    return Ok(InlineOutcome::Declined);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(InlineOutcome::Done)
    }

    /// Updates the profile of a statement that ran to completion in `steps` VM steps. `was_recompiled` is set if SQLite
    /// recompiled the statement during this run.
    pub(super) fn update_profile(&self, ready: &ReadyStatement<'_, '_>, steps: u32, was_recompiled: bool) {
        if !ready.statement.is_cached() {
            return;
        }
        if was_recompiled {
            self.shared.statement_profiles.remove_profile(ready.text);
            return;
        }
        // A statement that completed inline is still short, so its profile needs no update.
        if self.monitor.is_inline() {
            return;
        }
        let profile_from_steps = if steps <= SHORT_STEPS_MAX {
            CostProfile::Short
        } else {
            CostProfile::Long
        };
        let inspect = || has_only_bounded_steps(self.connection(), ready.text, |_, _, _| true);
        self.shared
            .statement_profiles
            .record_run(ready.text, profile_from_steps, || self.authorizer.bypass(inspect));
    }
}

/// Inspects the bytecode of `sql`, and returns whether each step takes time linear in the size of the values that the
/// step reads, and `accepts` each instruction's address, opcode and operand P2. The caller must bypass the authorizer.
pub(crate) fn has_only_bounded_steps(
    connection: &Connection,
    sql: &str,
    accepts: impl Fn(i64, &str, i64) -> bool,
) -> bool {
    let inspect = || -> rusqlite::Result<bool> {
        let mut program = connection.prepare(&format!("EXPLAIN {sql}"))?;
        // EXPLAIN lists the program without running it, so parameters do not need to be bound.
        let mut rows = program.raw_query();
        let mut length = 0;
        while let Some(row) = rows.next()? {
            length += 1;
            let opcode = row.get_ref(1)?.as_str()?;
            let operand = row.get_ref(5)?.as_str_or_null()?.unwrap_or_default();
            let is_bounded = length <= PROGRAM_OPCODES_MAX && is_step_bounded(opcode, operand);
            if !is_bounded || !accepts(row.get(0)?, opcode, row.get(3)?) {
                return Ok(false);
            }
        }
        Ok(true)
    };
    // If EXPLAIN fails, treat the statement as unbounded.
    inspect().unwrap_or(false)
}

/// Returns whether a VM step with `opcode` takes time at most linear in the size of the values that it reads. For a
/// function call, `operand` contains the function name.
fn is_step_bounded(opcode: &str, operand: &str) -> bool {
    let function_opcodes = [
        "Function",
        "PureFunc",
        "AggStep",
        "AggStep1",
        "AggInverse",
        "AggValue",
        "AggFinal",
    ];
    if function_opcodes.contains(&opcode) {
        let name = operand.split_once('(').map_or(operand, |(name, _)| name);
        return allowlist::is_linear_function(name);
    }
    let is_virtual = opcode.starts_with('V') && opcode != "Variable";
    !is_virtual && !UNBOUNDED_OPCODES.contains(&opcode)
}
