//! Runs the statements of a transaction that lasts over several requests: in a fork, and again in apply.
//!
//! ```text
//!  fork    statement ──► TransactionRun ──► result, digest ──► client, log entry
//!  apply   log entry ──► TransactionRun ──► digests ─┬─ all equal ──► part of the writer's transaction
//!                                                    └─ one differs ─► conflict: all is undone
//! ```
//!
//! Statements behave as in SQLite: one that fails undoes itself alone, and the transaction goes on. So the statements of a text do
//! not succeed or fail together, as those of an ordinary write do.
//!
//! Invariants:
//! * Whether a transaction commits depends on the entry and the database alone (D3). A result that may differ between nodes has the
//!   same digest everywhere, and lets the transaction commit only if no content has changed.
//! * Whatever the client was shown is in its digest, or the statement is marked so that unchanged content is asked for.

use std::cell::OnceCell;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use command::entry::Transaction;
use command::request::{Changes, Kind, SessionCounters, Statement as Text, StatementResult, WriteReply, WriteRequest};
use command::{fault, sql};
use prost::Message;
use rusqlite::Connection;
use rusqlite::ffi::{SQLITE_BUSY, SQLITE_CONSTRAINT, SQLITE_CONSTRAINT_FOREIGNKEY, SQLITE_READONLY};
use xxhash_rust::xxh3::Xxh3;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{Statement, StatementError};
use crate::ffi::vfs::BoundClock;
use crate::fork::ShownResult;
use crate::open::Limits;
use crate::system_tables::State;
use crate::write::alter_column::AlterColumn;
use crate::write::authorizer::Setting;
use crate::write::budget::{EXECUTE_TIMEOUT, STEPS_PER_TICK};
use crate::write::engine::{Engine, StatementFlags};
use crate::write::execute::{
    Answer, Counters, DEFER_OFF, ENTRY, EffectHash, Entry, FLUSH, FOREIGN_KEY, Failed, Finished, Guard, Ran,
    RetryState, SavepointPolicy, UNIT,
};
use crate::write::script::NESTED;
use crate::write::values::{Bindings, Got};
use crate::write::writer::Writer;

/// Steps that the reads of a transaction may take together to run again in apply, which delays all writes.
const READ_STEPS_MAX: u64 = 5_000_000;

/// Code of the reply to a transaction that ended in a conflict.
pub const CONFLICT_CODE: &str = "transaction_conflict";

const END_ALONE: &str =
    "COMMIT and ROLLBACK cannot stand in one text with other statements of a transaction: send them alone";
const READ_ONLY: &str = "attempt to write a readonly database";
const CONFLICT: &str =
    "database is locked: other writes have changed what this transaction has read; nothing was done, run it again";

/// A statement of a transaction, with what its result depends on.
pub(crate) struct TimedStatement<'a> {
    pub(crate) text: &'a Text,
    pub(crate) kind: Kind,
    pub(crate) clock_us: i64,
    pub(crate) seed: u64,
    /// Virtual-machine steps that the statement may take; 0 means the usual number for a query, and for a write what is left.
    pub(crate) steps_max: u64,
}

/// The end of a statement of a transaction.
pub(crate) struct StatementEnd {
    pub(crate) shown: ShownResult,
    /// The limit that the statement has exceeded. The transaction must be undone then.
    pub(crate) exceeded: Option<&'static str>,
}

/// State of a transaction between its statements.
pub(crate) struct TransactionRun {
    /// The counters of the session; the other fields are not used.
    state: State,
    /// Flags of all statements so far.
    flags: StatementFlags,
    steps_max: u64,
    /// Ticks of the budget that are left; `None` before the first statement.
    ticks_left: Option<u64>,
    read_steps: u64,
    is_read_only: bool,
}

/// Facts about the statements of a text.
#[derive(Default)]
struct Facts {
    is_read_only: bool,
    /// Ticks that are left for queries. They do not use up the budget of the writes: mostly they are not run again.
    query_ticks: u64,
    /// Set when a statement must run again, though it may only read.
    must_run: bool,
    has_written: bool,
    /// Set when the result of the last statement may differ between nodes.
    is_local: bool,
    is_once: bool,
    steps: u64,
    read_steps: u64,
}

impl TransactionRun {
    /// Creates the state at BEGIN. `steps_max` is for all statements together; 0 means the usual number.
    pub(crate) fn new(counters: SessionCounters, steps_max: u64, is_read_only: bool) -> Self {
        Self {
            state: State {
                last_rowid: counters.last_insert_rowid,
                changes: counters.changes,
                total_changes: counters.total_changes,
                ..State::default()
            },
            flags: StatementFlags::default(),
            steps_max,
            ticks_left: None,
            read_steps: 0,
            is_read_only,
        }
    }

    /// Returns the counters of the session after the last statement.
    pub(crate) fn counters(&self) -> SessionCounters {
        SessionCounters {
            last_insert_rowid: self.state.last_rowid,
            changes: self.state.changes,
            total_changes: self.state.total_changes,
        }
    }

    /// Runs one text of the transaction that is open on `engine`.
    ///
    /// # Errors
    ///
    /// [`Error::Node`]: a failure of this node, which is no result.
    pub(crate) fn run(
        &mut self,
        engine: Engine<'_>,
        limits: &Limits,
        statement: &TimedStatement<'_>,
    ) -> Result<StatementEnd, Error> {
        let _clock = BoundClock::bind(statement.clock_us);
        let began = Instant::now();
        let request = WriteRequest {
            kind: statement.kind.into(),
            seed: statement.seed,
            steps_max: self.steps_max,
            ..WriteRequest::default()
        };
        let mut entry = Entry::new(engine, &mut self.state, &request, SavepointPolicy::Careful, limits);
        entry.flags = self.flags;
        let budget = &engine.context.budget;
        let left = self.ticks_left.unwrap_or_else(|| budget.left());
        let granted = match statement.steps_max {
            0 => left,
            steps => left.min(steps.div_ceil(STEPS_PER_TICK as u64)),
        };
        budget.set_left(granted);
        let query_steps = match statement.steps_max {
            0 => limits.steps_max,
            steps => steps,
        };
        let mut facts = Facts {
            is_read_only: self.is_read_only,
            query_ticks: query_steps.div_ceil(STEPS_PER_TICK as u64),
            ..Facts::default()
        };
        let ended = entry.text(statement.text, &mut facts)?;
        let exceeded = entry.exhausted();
        entry.store_counters();
        self.flags = entry.flags;
        self.ticks_left = Some(left - granted.saturating_sub(budget.left()));
        self.read_steps += facts.read_steps;
        let (kind, error_code) = match ended {
            Ok(answer) => (answer.outcome, None),
            Err(failed) => {
                let code = failed.error.code;
                (failed.into_outcome(), Some(code))
            }
        };
        let mut result = StatementResult::new(kind);
        let is_local = facts.is_local && error_code.is_none();
        let digest = digest(&result, error_code, &self.state, is_local);
        result.elapsed_ns = u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let has_timed_out = statement.steps_max > 0 && budget.is_exhausted();
        Ok(StatementEnd {
            shown: ShownResult {
                result,
                error_code,
                digest,
                can_skip: !facts.must_run,
                is_once: facts.is_once || self.read_steps > READ_STEPS_MAX,
                has_written: facts.has_written,
                ended_transaction: engine.is_rolled_back(),
                steps: facts.steps,
            },
            exceeded: exceeded.map(|limit| if has_timed_out { EXECUTE_TIMEOUT } else { limit }),
        })
    }
}

/// Hashes what the client is shown of a statement: columns and rows in order, or the code and text of the error; and the counters of
/// its session.
///
/// The hash is part of log entries: nodes of neighbouring releases must compute the same (D11). A result that is local to a node
/// counts as a constant.
fn digest(result: &StatementResult, error_code: Option<i32>, state: &State, is_local: bool) -> [u8; 16] {
    let mut hash = Xxh3::new();
    if !is_local {
        hash.update(&result.encode_to_vec());
    }
    hash.update(&error_code.unwrap_or_default().to_le_bytes());
    // Not `total_changes`: it counts rows of triggers and cascades, which the client was not shown.
    for counter in [state.last_rowid, state.changes] {
        hash.update(&counter.to_le_bytes());
    }
    hash.digest128().to_le_bytes()
}

/// Returns the error with which a COMMIT fails now, if foreign keys are violated.
pub(crate) fn deferred_violation(connection: &Connection) -> Option<StatementError> {
    connection::has_deferred_violations(connection).then(|| StatementError {
        code: SQLITE_CONSTRAINT_FOREIGNKEY,
        message: FOREIGN_KEY.to_owned(),
    })
}

impl<'a> Entry<'a> {
    /// Runs the statements of `text` until one fails. Returns the result of the last one that ran.
    fn text(&mut self, text: &'a Text, facts: &mut Facts) -> Result<Result<Answer, Failed>, Error> {
        // SQLite ends a text at its first NUL.
        let sql = text.sql.split('\0').next().unwrap_or_default();
        if AlterColumn::of(sql).is_some() {
            facts.add(StatementFlags::SCHEMA, false, false);
            if facts.is_read_only {
                return Ok(Err(StatementError::new(READ_ONLY).into()));
            }
            let mut guard = Guard::default();
            if let Some(answer) = self.alter_column(sql, false, &mut guard)? {
                return self.close_unit(answer, StatementFlags::SCHEMA);
            }
        }
        let mut bindings = match Bindings::new(&text.parameters, Got::Supplied) {
            Ok(bindings) => bindings,
            Err(error) => return Ok(Err(error.into())),
        };
        let terminated = OnceCell::new();
        let mut rest = sql;
        loop {
            let (statement, flags, tail) = match self.engine.prepare(rest) {
                Ok(prepared) => prepared,
                Err(error) => {
                    facts.must_run = true;
                    return self.judged(error.into());
                }
            };
            self.engine.expect_statement(flags, rest)?;
            let answer = match statement {
                None => Ok(Answer::nothing()),
                Some(statement) => self.guarded(statement, flags, &mut bindings, facts)?,
            };
            if answer.as_ref().is_ok_and(|answer| !answer.is_explain) {
                self.engine.record_statement(flags, &rest[..rest.len() - tail.len()])?;
            }
            // A comment at the end must not take the place of the result.
            let is_over = self.engine.is_rolled_back() || sql::words(tail).all(|word| [";", "\0"].contains(&word));
            match answer {
                Err(failed) => return self.judged(failed),
                Ok(answer) if is_over => return Ok(Ok(answer)),
                // For each statement, SQLite would copy the rest of a text that does not end with NUL.
                Ok(_) if terminated.get().is_none() => rest = terminated.get_or_init(|| format!("{tail}\0")),
                Ok(_) => rest = tail,
            }
        }
    }

    /// Runs one statement. If it writes, a savepoint undoes what a failure leaves.
    fn guarded(
        &mut self,
        mut statement: Statement<'_>,
        flags: StatementFlags,
        bindings: &mut Bindings<'a>,
        facts: &mut Facts,
    ) -> Result<Result<Answer, Failed>, Error> {
        let is_explain = statement.is_explain();
        let is_read = is_explain || statement.is_readonly();
        let is_query = facts.add(flags, is_explain, is_read);
        if let Some(error) = refusal(flags, is_explain, !is_read && facts.is_read_only) {
            return Ok(Err(error.into()));
        }
        self.flags = self.flags.and(flags);
        self.reply_cut = false;
        if !is_read {
            self.engine.own(UNIT.open)?;
        }
        // A change of the schema may have to rewrite rows with long values.
        let long = flags
            .has(StatementFlags::INDIVISIBLE)
            .then(|| self.engine.allow_long_values());
        let long = long.transpose()?;
        let before = self.engine.total_changes();
        let budget = &self.engine.context.budget;
        let ticks_left = budget.left();
        if is_query {
            budget.set_left(facts.query_ticks);
        }
        let answer = if flags.has(StatementFlags::DROPS) {
            self.drop_table(&mut statement, flags, bindings)
        } else {
            self.statement(&mut statement, flags, bindings)
        };
        drop(long);
        if is_query {
            facts.query_ticks = budget.left();
            budget.set_left(ticks_left);
        }
        facts.count(u64::from(statement.steps()), is_read);
        drop(statement);
        // A function or a virtual table may write within a SELECT.
        let has_changed = self.engine.total_changes() != before;
        facts.must_run |= has_changed;
        facts.has_written |= has_changed;
        self.engine.settle_changes(answer.is_err())?;
        if self.engine.is_rolled_back() || self.exhausted().is_some() {
            return Ok(answer);
        }
        if answer.is_ok() && !is_explain {
            self.take_effect(flags)?;
        }
        self.flag_deferred_violations();
        self.engine.reload_schema(flags)?;
        let objection = match &answer {
            Ok(_) => self.objection(flags, true)?,
            Err(_) => self.objection_to_rest(true),
        };
        let answer = objection.map_or(answer, |error| Err(error.into()));
        if is_read {
            Ok(answer)
        } else {
            self.close_unit(answer, flags)
        }
    }

    /// Carries out what a statement has asked for, and SQLite has ignored; and what must follow a ROLLBACK TO.
    fn take_effect(&self, flags: StatementFlags) -> Result<(), Error> {
        if flags.has(StatementFlags::SETS) {
            // SQLite ignores a change of this one within a transaction.
            let enforces = self.engine.context.settings().has(Setting::ForeignKeys);
            let wanted = self.engine.context.wanted_settings();
            self.engine.set(wanted.with(Setting::ForeignKeys, enforces))?;
        }
        if flags.has(StatementFlags::ROLLS_BACK_TO) {
            self.engine.reload_undone_schema(self.flags)?;
        }
        Ok(())
    }

    /// Releases the savepoint around a statement, or undoes it.
    fn close_unit(
        &mut self,
        answer: Result<Answer, Failed>,
        flags: StatementFlags,
    ) -> Result<Result<Answer, Failed>, Error> {
        let keeps = match &answer {
            Ok(_) => true,
            // `OR FAIL` keeps the rows before the one that failed.
            Err(failed) => failed.error.primary() == SQLITE_CONSTRAINT && !self.reply_cut,
        };
        if !keeps {
            self.undo(&UNIT, self.flags)?;
            return Ok(answer);
        }
        // Virtual tables write now what they have in memory.
        if flags.has(StatementFlags::VIRTUAL)
            && let Err(error) = self.engine.try_own(FLUSH.open)?
        {
            self.undo(&UNIT, self.flags)?;
            return Ok(Err(error.into()));
        }
        self.engine.own(UNIT.release)?;
        Ok(answer)
    }
}

/// Returns the error of a statement that cannot run in a transaction.
fn refusal(flags: StatementFlags, is_explain: bool, is_forbidden: bool) -> Option<StatementError> {
    if is_forbidden {
        return Some(StatementError {
            code: SQLITE_READONLY,
            message: READ_ONLY.to_owned(),
        });
    }
    let is_control = flags.is_transaction() && !is_explain;
    is_control.then(|| {
        StatementError::new(if flags.has(StatementFlags::BEGINS) {
            NESTED
        } else {
            END_ALONE
        })
    })
}

impl Facts {
    /// Adds a statement that is about to run. Returns whether it only reads, and may be left out in apply.
    fn add(&mut self, flags: StatementFlags, is_explain: bool, is_read: bool) -> bool {
        let acts = StatementFlags::PRAGMA.and(StatementFlags::SAVEPOINT);
        let is_query = is_explain || is_read && !flags.has_any(acts) && !flags.is_transaction();
        self.must_run |= !is_query;
        self.has_written |= !is_read;
        // DROP TABLE reads where tables are stored, and shows nothing of it.
        let is_local = flags.has_any(StatementFlags::LOCAL.and(StatementFlags::RANKS));
        self.is_local = is_explain || is_local && !flags.has(StatementFlags::SCHEMA);
        self.is_once |= self.is_local;
        is_query
    }

    fn count(&mut self, steps: u64, is_read: bool) {
        self.steps += steps;
        self.read_steps += if is_read { steps } else { 0 };
    }
}

/// Outcome of the COMMIT of a transaction.
pub enum TransactionEnd {
    /// All results were as shown: the changes are part of the writer's transaction.
    Committed(Ran),
    /// A result was not as shown, or might not have been. Nothing of the transaction is left.
    Conflict(Ran),
    /// The same as `Conflict`, but SQLite has rolled back the writer's whole transaction. The entries before must be applied
    /// again, and then this one with the state, in a transaction of its own.
    RolledBack(RetryState),
}

impl Writer {
    /// Runs a transaction again within the writer's, and compares each result with what the client was shown. `is_unchanged` says
    /// that no content has changed since [`Transaction::base`]: statements that only read are left out then.
    ///
    /// Moves the clock and the counters of [`Self::state`].
    ///
    /// # Errors
    ///
    /// [`Error::Node`]: this node must stop applying.
    pub fn run_transaction(
        &mut self,
        transaction: &Transaction,
        is_unchanged: bool,
        mut retry_state: RetryState,
    ) -> Result<TransactionEnd, Error> {
        self.state_mut().advance_clock(transaction.clock_us);
        if let Some(finished) = retry_state.finished.take() {
            return Ok(TransactionEnd::Conflict(finished.ran));
        }
        if transaction.is_once && !is_unchanged {
            return Ok(TransactionEnd::Conflict(conflict(self.state().effect)));
        }
        let before = SessionCounters {
            last_insert_rowid: transaction.last_insert_rowid,
            changes: transaction.changes,
            total_changes: transaction.total_changes,
        };
        let mut run = TransactionRun::new(before, transaction.steps_max, false);
        let settings = self.settings();
        let engine = self.engine();
        engine.set(settings.with(Setting::ForeignKeys, transaction.foreign_keys))?;
        engine.context.has_savepoints.store(true, Relaxed);
        let repeat = || run.repeat(engine, self.limits(), transaction, is_unchanged);
        let is_committed = (engine.cached_connection).write_within(self.limits().entry_memory_max, repeat);
        engine.context.has_savepoints.store(false, Relaxed);
        // Also after a shortage, when the same batch runs again on this connection.
        engine.set(settings)?;
        let is_committed = is_committed?;
        let is_rolled_back = engine.is_rolled_back();
        let effect = self.state().effect;
        if is_rolled_back {
            let finished = Finished {
                ran: conflict(effect),
                counters: Counters {
                    last_rowid: self.state().last_rowid,
                    changes: self.state().changes,
                    total_changes: self.state().total_changes,
                },
            };
            return Ok(TransactionEnd::RolledBack(RetryState {
                finished: Some(Box::new(finished)),
                ..RetryState::default()
            }));
        }
        if !is_committed {
            return Ok(TransactionEnd::Conflict(conflict(effect)));
        }
        let after = run.counters();
        let state = self.state_mut();
        if run.flags.has(StatementFlags::COUNTS) {
            state.last_rowid = after.last_insert_rowid;
            state.changes = after.changes;
        }
        state.total_changes += after.total_changes - before.total_changes;
        let mut effect_hash = EffectHash::new(effect);
        effect_hash.changes(&Changes {
            last_insert_id: after.last_insert_rowid,
            rows_affected: after.changes,
        });
        Ok(TransactionEnd::Committed(Ran {
            reply: WriteReply::default(),
            effect: effect_hash.finish(),
        }))
    }
}

/// Returns the result of a transaction that ends in a conflict, where `effect` is the hash of the entries before.
fn conflict(effect: u64) -> Ran {
    let mut effect_hash = EffectHash::new(effect);
    effect_hash.error(SQLITE_BUSY);
    Ran {
        reply: WriteReply::failed(CONFLICT, CONFLICT_CODE),
        effect: effect_hash.finish(),
    }
}

impl TransactionRun {
    /// Runs the statements of an entry again. Returns whether they may commit, and undoes them otherwise, unless SQLite has rolled
    /// back the writer's transaction.
    fn repeat(
        &mut self,
        engine: Engine<'_>,
        limits: &Limits,
        transaction: &Transaction,
        is_unchanged: bool,
    ) -> Result<bool, Error> {
        engine.own(ENTRY.open)?;
        let is_equal = self.compare(engine, limits, transaction, is_unchanged)?;
        if engine.is_rolled_back() {
            return Ok(false);
        }
        let is_committed = is_equal && deferred_violation(engine.connection()).is_none() && self.flush(engine)?;
        if is_committed {
            engine.own(ENTRY.release)?;
        } else {
            engine.own(ENTRY.back)?;
            engine.own(ENTRY.release)?;
            engine.context.last_rowid_used.store(false, Relaxed);
            engine.reload_undone_schema(self.flags)?;
        }
        if self.flags.has(StatementFlags::DEFERS) {
            engine.own(DEFER_OFF)?;
        }
        Ok(is_committed)
    }

    /// Runs the statements until a result is not as shown. Returns whether all are.
    fn compare(
        &mut self,
        engine: Engine<'_>,
        limits: &Limits,
        transaction: &Transaction,
        is_unchanged: bool,
    ) -> Result<bool, Error> {
        for statement in &transaction.statements {
            let Some(text) = statement
                .statement
                .as_ref()
                .filter(|_| !is_unchanged || !statement.can_skip)
            else {
                continue;
            };
            let timed = TimedStatement {
                text,
                kind: statement.kind(),
                clock_us: statement.clock_us,
                seed: statement.seed,
                // A query that takes far longer than for the client has read other content.
                steps_max: if statement.can_skip { 2 * READ_STEPS_MAX } else { 0 },
            };
            let ended = self.run(engine, limits, &timed)?;
            let is_as_shown = statement.digest == ended.shown.digest[..];
            fault!(NoResultComparison, let is_as_shown = true);
            if ended.shown.ended_transaction || ended.exceeded.is_some() || !is_as_shown {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Makes virtual tables write what they have in memory. Returns whether they could.
    fn flush(&self, engine: Engine<'_>) -> Result<bool, Error> {
        Ok(!self.flags.has(StatementFlags::VIRTUAL) || engine.try_own(FLUSH.open)?.is_ok())
    }
}
