//! Runs short queries on the calling thread, and learns from earlier runs which queries are short.
//!
//! Handing a query to another thread costs several times as much as a point read. So a statement that is known to be
//! brief runs on the thread that received it, within a quantum of steps and time. If it exceeds the quantum, it is
//! broken off, and the caller runs it again on another thread, from the start. The readers of one database share their
//! verdicts on texts:
//!
//! ```text
//!  new ──run──► seen ──run, program read──► brief ◄──few steps── long
//!                        │                    └──quantum used up──▲
//!                        └── one step may take any time ──► unbounded
//! ```
//!
//! Invariants:
//! * A text whose program SQLite has compiled again loses its verdict.
//! * A statement is brief only if each of its steps takes time that is linear in the values it reads: the quantum is
//!   checked between steps.
//! * A query on the calling thread never waits, neither for a lock nor for a connection.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use command::request;
use command::rows::RowSink;
use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::error::Error;
use crate::limits::{self, Accounting};
use crate::read::reader::{Bounds, QueryOptions, Reader, Ready, STEPS_BETWEEN_QUESTIONS, StepQuantum};

#[cfg(test)]
mod tests;

/// Calls of SQLite's progress handler in one quantum: 1,500 to 2,000 steps, some tens of microseconds when pages are in
/// memory.
const QUANTUM_QUESTIONS: u32 = 4;

/// Time of one quantum. Pages that are not in memory use it up before the steps.
const QUANTUM_TIME: Duration = Duration::from_millis(1);

/// A run of at most this many steps is brief. It is half a quantum, so that the next run fits as well.
const BRIEF_STEPS_MAX: u32 = QUANTUM_QUESTIONS * STEPS_BETWEEN_QUESTIONS as u32 / 2;

/// Queries with more statements never run at once: each is looked up before the first runs.
const STATEMENTS_MAX: usize = 16;

/// Number of texts with a verdict. The text whose verdict is oldest is dropped first.
const VERDICTS_MAX: usize = 512;

/// Longer texts get no verdict, so that all verdicts take at most a megabyte.
const VERDICT_TEXT_BYTES_MAX: usize = 2048;

/// Longer programs, in opcodes, are taken for unbounded.
const PROGRAM_MAX: usize = 1000;

/// Opcodes that may do any amount of work in one step. Those of virtual tables begin with `V` and are refused as such.
const UNBOUNDED: [&str; 4] = ["Count", "IntegrityCk", "LoadAnalysis", "ParseSchema"];

/// Result of a query that was to run at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AtOnce {
    /// The query ran; its sink has all of the answer.
    Done,
    /// The query must run elsewhere, from the start; what its sink has received does not count.
    Declined,
}

/// Verdict on a text, from its earlier runs and its program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The text ran once.
    Seen,
    /// The last run of the text was brief.
    Brief,
    /// The last run of the text was not brief.
    Long,
    /// The text may run for any time between two steps.
    Unbounded,
}

/// Verdicts on texts, shared by the readers of one database.
pub(crate) struct StatementProfiles {
    verdicts: Mutex<LruCache<Verdict>>,
    /// SQLite found damaged pages.
    is_suspect: AtomicBool,
}

impl Default for StatementProfiles {
    fn default() -> Self {
        Self {
            verdicts: Mutex::new(LruCache::new(VERDICTS_MAX)),
            is_suspect: AtomicBool::new(false),
        }
    }
}

impl StatementProfiles {
    /// Checks whether all of `statements` are known to be brief, and so to be reads, and whether `options` let them run
    /// at once.
    pub(crate) fn all_brief(&self, statements: &[request::Statement], options: &QueryOptions) -> bool {
        // One statement sees one snapshot in any case.
        let is_one_snapshot = statements.len() <= 1 || !options.transaction;
        let is_restricted = options.tables.is_some() || options.application_tables;
        if !is_one_snapshot || statements.len() > STATEMENTS_MAX || is_restricted {
            return false;
        }
        let verdicts = self.verdicts.lock();
        statements
            .iter()
            .all(|statement| statement.sql.is_empty() || verdicts.get(&statement.sql) == Some(&Verdict::Brief))
    }

    /// Records that SQLite has reported damaged pages to one of the readers.
    pub(crate) fn suspect(&self) {
        self.is_suspect.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`Self::suspect`] was called since the last call of this.
    pub(crate) fn take_suspicion(&self) -> bool {
        self.is_suspect.swap(false, Ordering::Relaxed)
    }

    fn verdict(&self, sql: &str) -> Option<Verdict> {
        self.verdicts.lock().get(sql).copied()
    }

    fn set_verdict(&self, sql: &str, verdict: Verdict) {
        if sql.len() > VERDICT_TEXT_BYTES_MAX {
            return;
        }
        let mut verdicts = self.verdicts.lock();
        let key = verdicts.take(sql).map_or_else(|| Arc::from(sql), |(key, _)| key);
        verdicts.put(key, verdict);
    }

    fn forget(&self, sql: &str) {
        self.verdicts.lock().take(sql);
    }
}

impl Reader {
    /// Runs `statements` on this thread, with the results of [`Self::query`]. [`StatementProfiles::all_brief`] must be
    /// true of them.
    ///
    /// Takes some tens of microseconds, and at most about a millisecond; never waits for a lock.
    ///
    /// # Errors
    ///
    /// Those of [`Self::query`], which will return the same.
    pub(crate) fn query_at_once(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<AtOnce, Error> {
        let accounting = Accounting::read();
        self.set_busy_timeout(Duration::ZERO)?;
        self.reuse_snapshot()?;
        self.watch.begin(Bounds {
            cancel: None,
            deadline: options.deadline,
            age_limit: None,
            quantum: Some(StepQuantum {
                questions: QUANTUM_QUESTIONS,
                time: QUANTUM_TIME,
                until: None,
            }),
        });
        let result = self.elements(statements, options, sink);
        self.watch.end();
        self.cached_connection.count_retained(&accounting);
        match result {
            Ok(AtOnce::Done) => Ok(AtOnce::Done),
            broken_off => self.release_snapshot().and(broken_off),
        }
    }

    fn elements(
        &mut self,
        statements: &[request::Statement],
        options: &QueryOptions,
        sink: &mut dyn RowSink,
    ) -> Result<AtOnce, Error> {
        for statement in statements.iter().filter(|statement| !statement.sql.is_empty()) {
            match self.element(statement, options, sink) {
                Ok(flow) if flow.is_continue() => {}
                // The sink is full, or the quantum is used up.
                Ok(_) | Err(Error::Interrupted) => {
                    self.statement_profiles.set_verdict(&statement.sql, Verdict::Long);
                    return Ok(AtOnce::Declined);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(AtOnce::Done)
    }

    /// Updates the verdict on a statement that ran to its end in `steps`. `is_new` says that SQLite has compiled it
    /// again.
    pub(super) fn learn(&self, ready: &Ready<'_, '_>, steps: u32, is_new: bool) {
        if !ready.statement.is_cached() {
            return;
        }
        if is_new {
            self.statement_profiles.forget(ready.text);
            return;
        }
        if self.watch.is_hasty() {
            return;
        }
        let by_steps = if steps <= BRIEF_STEPS_MAX {
            Verdict::Brief
        } else {
            Verdict::Long
        };
        let known = self.statement_profiles.verdict(ready.text);
        let verdict = match known {
            None => Verdict::Seen,
            // The program is read at the second run: a text that runs once is not worth it.
            Some(Verdict::Seen) if self.is_bounded(ready.text) => by_steps,
            Some(Verdict::Seen | Verdict::Unbounded) => Verdict::Unbounded,
            Some(Verdict::Brief | Verdict::Long) => by_steps,
        };
        if known != Some(verdict) {
            self.statement_profiles.set_verdict(ready.text, verdict);
        }
    }

    /// Reads the program of `sql`, and checks whether each step takes time that is linear in the values that it reads.
    fn is_bounded(&self, sql: &str) -> bool {
        let judged = self.guard.own(|| -> rusqlite::Result<bool> {
            let mut program = self.connection().prepare(&format!("EXPLAIN {sql}"))?;
            // EXPLAIN lists the program and does not run it, so no values are bound.
            let mut rows = program.raw_query();
            let mut length = 0;
            while let Some(row) = rows.next()? {
                length += 1;
                let opcode = row.get_ref(1)?.as_str()?;
                let operand = row.get_ref(5)?.as_str_or_null()?.unwrap_or_default();
                if length > PROGRAM_MAX || !is_step_bounded(opcode, operand) {
                    return Ok(false);
                }
            }
            Ok(true)
        });
        // A statement that EXPLAIN refuses is not brief.
        judged.unwrap_or(false)
    }
}

/// Checks whether a step with `opcode` takes bounded time; `operand` names the function that the step calls, if any.
fn is_step_bounded(opcode: &str, operand: &str) -> bool {
    let calls = [
        "Function",
        "PureFunc",
        "AggStep",
        "AggStep1",
        "AggInverse",
        "AggValue",
        "AggFinal",
    ];
    if calls.contains(&opcode) {
        let name = operand.split_once('(').map_or(operand, |(name, _)| name);
        return limits::is_linear(name);
    }
    let is_virtual = opcode.starts_with('V') && opcode != "Variable";
    !is_virtual && !UNBOUNDED.contains(&opcode)
}

/// A cache of values by text, which drops the value that was put in least recently. Prepared statements are cached in
/// it, too.
pub(crate) struct LruCache<T> {
    /// Each value with the number of its [`put`](Self::put).
    by_text: HashMap<Arc<str>, (u64, T), BuildHasherDefault<TextHasher>>,
    puts: u64,
    max: usize,
}

/// A fast hash without a seed. The cache is so small that texts which collide on purpose gain nothing.
#[derive(Default)]
struct TextHasher(u64);

impl<T> LruCache<T> {
    /// Creates a cache for at most `max` values.
    pub(crate) fn new(max: usize) -> Self {
        Self {
            by_text: HashMap::default(),
            puts: 0,
            max,
        }
    }

    fn get(&self, text: &str) -> Option<&T> {
        self.by_text.get(text).map(|(_, value)| value)
    }

    /// Removes a value, and returns it with its key for the next [`Self::put`].
    pub(crate) fn take(&mut self, text: &str) -> Option<(Arc<str>, T)> {
        let (key, (_, value)) = self.by_text.remove_entry(text)?;
        Some((key, value))
    }

    /// Inserts a value; drops the oldest one if the cache is full.
    pub(crate) fn put(&mut self, key: Arc<str>, value: T) {
        if self.max == 0 {
            return;
        }
        if self.by_text.len() >= self.max {
            // The numbers are unique, so the choice does not depend on the order of the map.
            let oldest = self.by_text.iter().min_by_key(|(_, (number, _))| *number);
            if let Some(key) = oldest.map(|(key, _)| Arc::clone(key)) {
                self.by_text.remove(&key);
            }
        }
        self.puts += 1;
        self.by_text.insert(key, (self.puts, value));
    }

    /// Drops all values.
    pub(crate) fn clear(&mut self) {
        self.by_text.clear();
    }
}

impl Hasher for TextHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    /// Ignores the byte that ends a text: each text is hashed by itself.
    fn write_u8(&mut self, _: u8) {}

    fn finish(&self) -> u64 {
        self.0
    }
}
