//! Runs one log entry: its statements, the checks after them, and the savepoints that undo them.
//!
//! ```text
//!  entry ─┬─ atomic: one savepoint around all of its texts; the first failure undoes all
//!         └─ otherwise each text is a unit of its own; a failure undoes that text alone
//!  an entry with a condition on the number of changed rows is atomic; where it is not met, all is undone
//!  text  ─── its statements in order; the result is that of the last one
//! ```
//!
//! A setting that is changed by PRAGMA holds until the entry ends. BEGIN and COMMIT enclose statements of it.
//!
//! A quick run opens no savepoint where SQLite's own statement rollback is enough. If it was not ([`Conclusion::NeedsCare`]), the
//! batch is undone and the entry runs again with savepoints. If SQLite has rolled back the whole transaction
//! ([`Conclusion::RolledBack`]), the entry runs again in one of its own, without the unit that caused it: its result is known.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use command::fault;
use command::request::{
    Changes, Kind, OutcomeKind, Row, Statement as Text, StatementResult, Value, WriteReply, WriteRequest,
};
use rusqlite::ffi::{SQLITE_CONSTRAINT, SQLITE_CONSTRAINT_FOREIGNKEY, SQLITE_INTERRUPT, SQLITE_NOMEM};
use xxhash_rust::xxh3::Xxh3;

use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{Statement, StatementError, Step};
use crate::open::Limits;
use crate::system_tables::State;
use crate::write::authorizer::Settings;
use crate::write::engine::{Engine, Spent, StatementFlags};
use crate::write::script::UNFINISHED;
use crate::write::script::is_blank;
use crate::write::values::{Bindings, CollectedRows, Got, shorten_for_reply};

/// Units of one entry that may roll back the transaction, each costing a run of the entry from its start.
const ROLLBACKS_MAX: usize = 64;

const TOO_MANY_ROLLBACKS: &str = "too many statements of this request rolled back the transaction";
pub(super) const FOREIGN_KEY: &str = "FOREIGN KEY constraint failed";
pub(super) const OWN_REFERENCE: &str = "foreign key refers to sqlite_quorlite or quorlite_run_…, Quorlite's own tables";
const LAST_ROWID: &str = "rowid 9223372036854775807 is refused: after it SQLite picks rowids at random";
const RANKS: &str =
    "a write cannot use FTS5 ranks: the C library computes them, and its last digit differs between CPUs";
const OTHERS_ROWS: &str = "DROP TABLE would delete or change rows of other tables by their foreign keys: to keep them, send \
                           PRAGMA foreign_keys=OFF before it in the same request; if they may go, delete this table's rows first";
/// Code of a request that was undone because a statement changed another number of rows than its client allows.
const CONDITION_FAILED: &str = "condition_failed";
/// Message for a write with more changes of the schema than it may have.
const TOO_MANY_SCHEMA_CHANGES: &str = "too many changes of a large schema in one request: send them in several, or load them from a \
                                       file (/db/load)";

/// Result of an entry that has run.
pub struct Ran {
    /// Reply to the entry, without its index.
    pub reply: WriteReply,
    /// The effect hash after it.
    pub effect: u64,
}

/// Outcome of a run.
pub enum Conclusion {
    /// The entry is part of the transaction.
    Done(Ran),
    /// The transaction must be undone, and the entry run again with [`SavepointPolicy::Careful`].
    NeedsCare,
    /// The transaction must be undone, if SQLite has not done so, and the entry run again in one of its own, with this
    /// state.
    RolledBack(RetryState),
}

/// Policy for the savepoints of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SavepointPolicy {
    /// Savepoints where they are known to be needed.
    Quick,
    /// A savepoint around every unit.
    Careful,
}

/// Results of an entry's earlier runs, which were undone.
#[derive(Default)]
pub struct RetryState {
    /// Results of the units that have rolled back the transaction, by their place in the entry.
    pub(super) rolled_back: BTreeMap<usize, UnitResult>,
    /// The result of the whole entry, if it is known already: then nothing runs again.
    pub(super) finished: Option<Box<Finished>>,
}

/// Result of a unit that had no effect on the database, with the state after it.
pub(crate) struct UnitResult {
    pub(crate) outcome: StatementResult,
    /// SQLite's primary code.
    pub(crate) code: i32,
    counters: Counters,
    spent: Spent,
    settings: Settings,
}

pub(super) struct Finished {
    pub(super) ran: Ran,
    pub(super) counters: Counters,
}

/// The replicated counters. Like in rqlite, a statement that is no INSERT, UPDATE or DELETE returns those of the last
/// one that was.
#[derive(Clone, Copy)]
pub(super) struct Counters {
    pub(super) last_rowid: i64,
    pub(super) changes: i64,
    pub(super) total_changes: i64,
}

/// A run of one entry within the writer's transaction.
pub(crate) struct Entry<'a> {
    pub(crate) engine: Engine<'a>,
    state: &'a mut State,
    request: &'a WriteRequest,
    kind: Kind,
    savepoint_policy: SavepointPolicy,
    pub(crate) outcomes: Vec<StatementResult>,
    pub(crate) effect_hash: EffectHash,
    /// `changes()` as users see it: stale where a statement does not set it.
    changes: i64,
    /// Rows that the last INSERT, UPDATE or DELETE of the running text has changed; 0 if it had none.
    changed_rows: i64,
    reply_bytes_left: u64,
    /// Set once a result was cut because the reply grew too large.
    pub(super) reply_cut: bool,
    /// Flags of all statements so far.
    pub(crate) flags: StatementFlags,
    /// Set between a BEGIN and its COMMIT.
    pub(crate) is_in_transaction: bool,
    /// Bounds the bytes that the entry's statements store, and its time. Not for a text that is loaded.
    pub(crate) is_bounded: bool,
    /// Set once a statement wrote so much that the entry must run again, with its bytes counted.
    is_uncounted: bool,
    /// See [`Limits::schema_bytes_max`].
    schema_bytes_left: u64,
}

/// The savepoint around a unit.
#[derive(Default)]
pub(super) struct Guard {
    pub(super) is_open: bool,
    /// Set when the text has several statements: a failure undoes all of them.
    pub(super) has_several: bool,
}

/// Result of running a unit.
pub(super) enum Unit {
    Done,
    Failed,
    NeedsCare,
    RolledBack(Box<UnitResult>),
}

/// Result of one statement that succeeded.
pub(super) struct Answer {
    pub(super) outcome: OutcomeKind,
    /// Set when the rows are those of RETURNING.
    returning: bool,
    pub(super) is_explain: bool,
    pub(super) flags: StatementFlags,
}

/// A failure of one statement, with the rows that it had returned before.
pub(super) struct Failed {
    pub(super) error: StatementError,
    shown: Option<CollectedRows>,
}

/// The statements that open a savepoint, undo it, and release it.
pub(super) struct Savepoint {
    pub(super) open: &'static str,
    pub(super) back: &'static str,
    pub(super) release: &'static str,
}

/// The savepoint around an atomic entry, or around a dump.
pub(super) const ENTRY: Savepoint = Savepoint {
    open: "SAVEPOINT quorlite_entry",
    back: "ROLLBACK TO quorlite_entry",
    release: "RELEASE quorlite_entry",
};
/// The savepoint around a unit.
pub(super) const UNIT: Savepoint = Savepoint {
    open: "SAVEPOINT quorlite_unit",
    back: "ROLLBACK TO quorlite_unit",
    release: "RELEASE quorlite_unit",
};
/// A savepoint whose opening makes virtual tables write what they have in memory.
pub(super) const FLUSH: Savepoint = Savepoint {
    open: "SAVEPOINT quorlite_flush",
    back: "ROLLBACK TO quorlite_flush",
    release: "RELEASE quorlite_flush",
};

/// Ends the deferral of foreign keys, and resets SQLite's count of deferred violations.
pub(super) const DEFER_OFF: &str = "PRAGMA defer_foreign_keys=OFF";

impl<'a> Entry<'a> {
    /// Prepares the run of `request`: its random numbers, its budget, and the counters that the entry before has left.
    pub(crate) fn new(
        engine: Engine<'a>,
        state: &'a mut State,
        request: &'a WriteRequest,
        savepoint_policy: SavepointPolicy,
        limits: &Limits,
    ) -> Self {
        let seed = request.seed;
        fault!(LocalRandom, let seed = seed ^ local_random());
        engine.context.seed(seed);
        engine.context.last_rowid_used.store(false, Relaxed);
        let application_tables = &engine.context.application_tables;
        application_tables.store(request.application_tables, Relaxed);
        let steps = match request.steps_max {
            0 => limits.steps_max,
            steps => steps,
        };
        engine.context.budget.grant(steps, limits.stored_bytes_max);
        let counters = Counters {
            last_rowid: state.last_rowid,
            changes: state.changes,
            total_changes: state.total_changes,
        };
        let mut entry = Self {
            engine,
            request,
            kind: request.kind(),
            savepoint_policy,
            outcomes: Vec::with_capacity(request.statements.len()),
            effect_hash: EffectHash::new(state.effect),
            changes: 0,
            changed_rows: 0,
            reply_bytes_left: limits.reply_bytes_max,
            reply_cut: false,
            flags: StatementFlags::default(),
            is_in_transaction: false,
            is_bounded: true,
            is_uncounted: false,
            schema_bytes_left: limits.schema_bytes_max,
            state,
        };
        entry.set_counters(counters);
        entry
    }

    /// Runs the entry, except for what `retry_state` knows already.
    pub(crate) fn run(mut self, mut retry_state: RetryState) -> Result<Conclusion, Error> {
        if let Some(finished) = retry_state.finished.take() {
            self.set_counters(finished.counters);
            self.store_counters();
            return Ok(Conclusion::Done(finished.ran));
        }
        let texts = &self.request.statements;
        let atomic = self.request.atomic && texts.len() > 1 || texts.iter().any(|text| text.condition.is_some());
        fault!(NoSavepoint, let atomic = false);
        if atomic {
            self.engine.own(ENTRY.open)?;
        }
        let mut failed = false;
        let mut unmet = None;
        for (place, text) in texts.iter().enumerate().filter(|(_, text)| !text.sql.is_empty()) {
            if let Some(unit_result) = retry_state.rolled_back.get(&place) {
                self.take_over(unit_result)?;
                continue;
            }
            match self.unit(text, atomic)? {
                Unit::Done => unmet = self.unmet_condition(place, text),
                Unit::Failed => failed = atomic,
                Unit::NeedsCare => return Ok(Conclusion::NeedsCare),
                Unit::RolledBack(unit_result) => return self.rolled_back(place, *unit_result, retry_state, atomic),
            }
            if failed || unmet.is_some() {
                break;
            }
        }
        let request_error = match (atomic, failed || unmet.is_some()) {
            (false, _) => None,
            (true, true) => {
                self.undo(&ENTRY, self.flags)?;
                unmet
            }
            (true, false) if self.is_in_transaction => {
                self.undo(&ENTRY, self.flags)?;
                Some(WriteReply::failed(UNFINISHED, ""))
            }
            (true, false) => {
                let objection = self.close(&ENTRY, self.flags)?;
                objection.map(|error| WriteReply::failed(error.message, ""))
            }
        };
        if atomic && self.flags.has(StatementFlags::DEFERS) {
            self.engine.own(DEFER_OFF)?;
        }
        self.store_counters();
        Ok(Conclusion::Done(self.ran(request_error)))
    }

    /// Returns the reply to the request if `text`, which has just run, changed another number of rows than it may.
    fn unmet_condition(&self, place: usize, text: &Text) -> Option<WriteReply> {
        let rows = u64::try_from(self.changed_rows).unwrap_or_default();
        let message = text.condition?.objection(place + 1, rows)?;
        Some(WriteReply::failed(message, CONDITION_FAILED))
    }

    fn ran(mut self, request_error: Option<WriteReply>) -> Ran {
        let reply = match request_error {
            None => WriteReply {
                outcomes: self.outcomes,
                error: None,
                index: 0,
            },
            Some(reply) => {
                self.effect_hash.request_failed();
                reply
            }
        };
        Ran {
            reply,
            effect: self.effect_hash.finish(),
        }
    }

    /// Ends a run in which SQLite has rolled back the transaction in the unit at `place`.
    fn rolled_back(
        mut self,
        place: usize,
        unit_result: UnitResult,
        mut retry_state: RetryState,
        atomic: bool,
    ) -> Result<Conclusion, Error> {
        let counters = unit_result.counters;
        let alone = self.request.statements.len() == 1;
        let hopeless = retry_state.rolled_back.len() >= ROLLBACKS_MAX;
        if atomic || alone || hopeless {
            self.take_over(&unit_result)?;
            let error = hopeless.then(|| WriteReply::failed(TOO_MANY_ROLLBACKS, ""));
            let ran = self.ran(error);
            retry_state.finished = Some(Box::new(Finished { ran, counters }));
        } else {
            retry_state.rolled_back.insert(place, unit_result);
        }
        Ok(Conclusion::RolledBack(retry_state))
    }

    /// Takes over the result of a unit from an earlier run.
    fn take_over(&mut self, unit_result: &UnitResult) -> Result<(), Error> {
        self.effect_hash.error(unit_result.code);
        self.outcomes.push(unit_result.outcome.clone());
        self.set_counters(unit_result.counters);
        self.engine.context.restore_spent(&unit_result.spent);
        self.engine.set(unit_result.settings)
    }

    /// Appends the result of a text to the reply, and adds its effect to the hash.
    fn append_result(&mut self, result: Result<Answer, Failed>, began: Instant) {
        let kind = match result {
            Ok(answer) => {
                match &answer.outcome {
                    OutcomeKind::Changes(changes) => self.effect_hash.changes(changes),
                    OutcomeKind::Rows(rows) if answer.returning => self.effect_hash.rows(&rows.rows),
                    OutcomeKind::Rows(_) | OutcomeKind::Error(_) => {}
                }
                answer.outcome
            }
            Err(mut failed) => {
                self.effect_hash.error(failed.error.primary());
                failed.error = shorten_for_reply(failed.error, self.request.statements.len());
                failed.into_outcome()
            }
        };
        self.outcomes.push(timed(kind, began));
    }

    fn unit_result(&self, result: Result<Answer, Failed>, began: Instant) -> UnitResult {
        let (code, kind) = match result {
            Ok(answer) => (0, answer.outcome),
            Err(failed) => (failed.error.primary(), failed.into_outcome()),
        };
        UnitResult {
            outcome: timed(kind, began),
            code,
            counters: self.counters(),
            spent: self.engine.context.spent(),
            settings: self.engine.context.settings(),
        }
    }

    fn counters(&self) -> Counters {
        let offset = self.engine.context.total_changes_offset.load(Relaxed);
        Counters {
            last_rowid: self.engine.last_rowid(),
            changes: self.changes,
            total_changes: self.engine.total_changes().wrapping_add(offset),
        }
    }

    fn set_counters(&mut self, counters: Counters) {
        connection::set_last_insert_rowid(self.engine.connection(), counters.last_rowid);
        self.changes = counters.changes;
        let offset = counters.total_changes.wrapping_sub(self.engine.total_changes());
        self.engine.context.total_changes_offset.store(offset, Relaxed);
    }

    /// Writes the counters to the state, for the next entry.
    pub(crate) fn store_counters(&mut self) {
        let counters = self.counters();
        self.state.last_rowid = counters.last_rowid;
        self.state.changes = counters.changes;
        self.state.total_changes = counters.total_changes;
    }

    /// Runs one text. `inside` says that the caller has opened a savepoint around it, and undoes a failure.
    pub(super) fn unit(&mut self, text: &'a Text, inside: bool) -> Result<Unit, Error> {
        let began = Instant::now();
        // SQLite ends a text at its first NUL.
        let sql = text.sql.split('\0').next().unwrap_or_default();
        let mut guard = Guard::default();
        self.reply_cut = false;
        self.changed_rows = 0;
        let mut result = self.statements(sql, text, inside, &mut guard)?;
        if self.is_uncounted {
            return Ok(Unit::NeedsCare);
        }
        if result.is_err() && self.engine.is_rolled_back() {
            return Ok(Unit::RolledBack(Box::new(self.unit_result(result, began))));
        }
        let objection = match &result {
            Ok(answer) => self.objection(answer.flags, inside)?,
            Err(_) => self.objection_to_rest(inside),
        };
        let bare = self.savepoint_policy == SavepointPolicy::Quick && !inside && !guard.is_open;
        if bare && (objection.is_some() || self.reply_cut) {
            return Ok(Unit::NeedsCare);
        }
        if guard.is_open {
            let keeps = match &result {
                Ok(_) => true,
                // `OR FAIL` keeps the rows before the one that failed. Other errors leave nothing, except for changes
                // that a virtual table did not undo.
                Err(failed) => !guard.has_several && failed.error.primary() == SQLITE_CONSTRAINT,
            };
            if !keeps || objection.is_some() || self.reply_cut {
                self.undo(&UNIT, self.flags)?;
            } else if let Some(error) = self.close(&UNIT, self.flags)?
                && result.is_ok()
            {
                result = Err(error.into());
            }
        }
        if let Some(error) = objection {
            // In SQLite, a single statement that violates foreign keys fails when it commits, with this error and no
            // other.
            let is_own = error.code == SQLITE_CONSTRAINT_FOREIGNKEY && !guard.has_several;
            if is_own {
                self.uncount();
            }
            if result.is_ok() || is_own {
                result = Err(error.into());
            }
        }
        if !inside {
            self.is_in_transaction = false;
            if self.flags.has(StatementFlags::DEFERS) {
                self.engine.own(DEFER_OFF)?;
            }
        }
        let ended = if result.is_ok() { Unit::Done } else { Unit::Failed };
        self.append_result(result, began);
        Ok(ended)
    }

    /// Runs the statements of a text. Returns the result of the last one, with the flags of all.
    fn statements(
        &mut self,
        sql: &str,
        text: &'a Text,
        inside: bool,
        guard: &mut Guard,
    ) -> Result<Result<Answer, Failed>, Error> {
        if let Some(answer) = self.alter_column(sql, inside, guard)? {
            return Ok(answer);
        }
        let mut bindings = match Bindings::new(&text.parameters, Got::Supplied) {
            Ok(bindings) => bindings,
            Err(error) => return Ok(Err(error.into())),
        };
        let terminated = OnceCell::new();
        let mut rest = sql;
        let mut all = StatementFlags::default();
        loop {
            let (statement, flags, tail) = match self.engine.prepare(rest) {
                Ok(prepared) => prepared,
                Err(error) => return self.judged(error.into()),
            };
            let more = !tail.trim_matches(is_blank).is_empty();
            if flags.has(StatementFlags::SCHEMA) && self.schema_bytes_left == 0 {
                return Ok(Err(StatementError::new(TOO_MANY_SCHEMA_CHANGES).into()));
            }
            all = all.and(flags);
            self.flags = self.flags.and(flags);
            if (self.savepoint_policy == SavepointPolicy::Careful || flags.needs_savepoint() || more)
                && !inside
                && !guard.is_open
            {
                self.engine.own(UNIT.open)?;
                guard.is_open = true;
            }
            guard.has_several |= more;
            // A change of the schema may have to rewrite rows with long values.
            let long = flags
                .has(StatementFlags::INDIVISIBLE)
                .then(|| self.engine.allow_long_values());
            let long = long.transpose()?;
            self.engine.expect_statement(flags, rest)?;
            let answer = match statement {
                None => Ok(Answer::nothing()),
                Some(mut statement) if flags.has(StatementFlags::DROPS) => {
                    self.drop_table(&mut statement, flags, &mut bindings)
                }
                Some(mut statement) => self.statement(&mut statement, flags, &mut bindings),
            };
            drop(long);
            self.settle_changes(&answer, flags, &rest[..rest.len() - tail.len()])?;
            let answer = self.control_entry(answer, flags)?;
            self.flag_deferred_violations();
            self.engine.reload_schema(flags)?;
            if flags.has(StatementFlags::SCHEMA) {
                self.schema_bytes_left = self.schema_bytes_left.saturating_sub(self.engine.schema_bytes()?);
            }
            match answer {
                Err(failed) => return self.judged(failed),
                Ok(answer) if !more => return Ok(Ok(Answer { flags: all, ..answer })),
                // For each statement, SQLite would copy the rest of a text that does not end with NUL.
                Ok(_) if terminated.get().is_none() => rest = terminated.get_or_init(|| format!("{tail}\0")),
                Ok(_) => rest = tail,
            }
        }
    }

    /// Carries out statements that SQLite has ignored because they concern the entry: settings, and BEGIN, COMMIT and
    /// ROLLBACK.
    fn control_entry(
        &mut self,
        answer: Result<Answer, Failed>,
        flags: StatementFlags,
    ) -> Result<Result<Answer, Failed>, Error> {
        if !answer.as_ref().is_ok_and(|answer| !answer.is_explain) {
            return Ok(answer);
        }
        if flags.has(StatementFlags::SETS) {
            self.engine.set(self.engine.context.wanted_settings())?;
        }
        match flags.is_transaction() {
            true => Ok(self
                .control_transaction(flags)?
                .map_or(answer, |error| Err(error.into()))),
            false => Ok(answer),
        }
    }

    /// Runs a DROP TABLE. It fails if it changes rows of other tables by their foreign keys: users who have sent
    /// `PRAGMA foreign_keys=OFF` in an earlier request do not expect that.
    pub(super) fn drop_table(
        &mut self,
        statement: &mut Statement<'_>,
        flags: StatementFlags,
        bindings: &mut Bindings<'a>,
    ) -> Result<Answer, Failed> {
        let dropped = &self.engine.context.dropped;
        let before = self.engine.total_changes();
        dropped.watch();
        let answer = self.statement(statement, flags, bindings);
        // The hook does not report tables without rowids. `changes()` does, except for rows that refer to their own
        // table.
        let own = dropped.end().max(self.engine.changes());
        if answer.is_ok() && self.engine.total_changes() - before > own {
            return Err(StatementError::new(OTHERS_ROWS).into());
        }
        answer
    }

    /// Begins to count the steps of a statement. One of a text that is loaded may take as long as it needs.
    fn arm(&self, flags: StatementFlags) {
        self.engine.arm(flags);
        if !self.is_bounded {
            self.engine.context.budget.interrupt.set_entry_us_max(0);
        }
    }

    /// Runs one statement to its end.
    pub(super) fn statement(
        &mut self,
        statement: &mut Statement<'_>,
        flags: StatementFlags,
        bindings: &mut Bindings<'a>,
    ) -> Result<Answer, Failed> {
        if flags.has(StatementFlags::RANKS.and(StatementFlags::COUNTS))
            || flags.has(StatementFlags::RANKS.and(StatementFlags::SCHEMA))
        {
            return Err(StatementError::new(RANKS).into());
        }
        if flags.has(StatementFlags::ASKS_CHANGES) {
            self.engine.zero_changes()?;
        }
        let context = self.engine.context;
        context.changes.store(self.changes, Relaxed);
        let explain = statement.is_explain();
        let counts = flags.has(StatementFlags::COUNTS) && !flags.has(StatementFlags::SCHEMA) && !explain;
        let has_columns = statement.column_count() > 0;
        let wanted = match self.kind {
            Kind::Execute => counts && has_columns,
            Kind::Request => has_columns,
        };
        let readonly = statement.is_readonly() || explain;
        let mut execution = statement.begin();
        bindings.bind(&mut execution)?;
        execution.forget_steps();
        let budget = &self.engine.context.budget;
        let is_bounded = self.is_bounded && flags.has_byte_budget();
        self.arm(flags);
        match self.savepoint_policy {
            _ if !is_bounded => {}
            SavepointPolicy::Quick => budget.watch_wal(),
            SavepointPolicy::Careful => connection::count_bytes(self.engine.connection(), context, true),
        }
        let mut rows = wanted.then(CollectedRows::default);
        let ended = loop {
            match execution.step() {
                Ok(Step::Done) => break Ok(()),
                Ok(Step::Row) => {
                    if let Some(rows) = &mut rows
                        && let Err(error) = rows.append(&mut execution, &mut self.reply_bytes_left)
                    {
                        self.reply_cut = true;
                        break Err(error);
                    }
                }
                Err(error) => break Err(error),
            }
        };
        self.engine.disarm();
        self.is_uncounted |= budget.unwatch_wal();
        if is_bounded && self.savepoint_policy == SavepointPolicy::Careful {
            connection::count_bytes(self.engine.connection(), context, false);
        }
        let set_columns = |rows: &mut CollectedRows| rows.set_columns(&mut execution, &mut self.reply_bytes_left);
        let named = rows.as_mut().map_or(Ok(()), set_columns);
        self.reply_cut |= named.is_err();
        drop(execution);
        if counts {
            self.changes = self.engine.changes();
            self.changed_rows = self.changes;
        }
        match ended.and(named) {
            Ok(()) => Ok(Answer {
                outcome: self.outcome(rows, readonly),
                returning: counts && has_columns,
                is_explain: explain,
                flags,
            }),
            Err(error) => Err(Failed {
                error,
                shown: rows.filter(|rows| readonly && rows.has_rows() && !self.reply_cut),
            }),
        }
    }

    fn outcome(&self, rows: Option<CollectedRows>, readonly: bool) -> OutcomeKind {
        match (rows, self.kind) {
            (Some(rows), _) => OutcomeKind::Rows(rows.into_rows(None)),
            (None, Kind::Request) if readonly => OutcomeKind::Rows(CollectedRows::default().into_rows(None)),
            (None, Kind::Request | Kind::Execute) => OutcomeKind::Changes(Changes {
                last_insert_id: self.engine.last_rowid(),
                rows_affected: self.changes,
            }),
        }
    }

    /// Decides whether a failure is the statement's or the node's (D4), and sets its message.
    pub(super) fn judged(&mut self, mut failed: Failed) -> Result<Result<Answer, Failed>, Error> {
        self.engine.judge(&failed.error)?;
        let context = self.engine.context;
        if let Some(why) = context.take_refusal() {
            failed.error.message = why.to_owned();
        } else if matches!(failed.error.primary(), SQLITE_INTERRUPT | SQLITE_NOMEM)
            && let Some(why) = self.exhausted()
        {
            failed.error.message = why.to_owned();
        }
        Ok(Err(failed))
    }

    /// Returns the message for the last statement if it exceeded its steps, its bytes or its memory for long values.
    pub(super) fn exhausted(&self) -> Option<&'static str> {
        self.engine.context.budget.objection(self.request.steps_max)
    }

    /// Corrects the counters after a statement that SQLite would have undone at its own commit: it counts only the rows
    /// of its triggers then.
    fn uncount(&mut self) {
        let offset = &self.engine.context.total_changes_offset;
        offset.fetch_sub(self.engine.changes(), Relaxed);
        // DROP TABLE counts the rows that it deletes because of foreign keys, but returns the counters of the statement
        // before.
        if !self.flags.has(StatementFlags::SCHEMA) {
            self.changes = 0;
        }
    }

    /// Returns the error that fails a text although its statements ran without one, if there is any.
    pub(super) fn objection(&self, flags: StatementFlags, inside: bool) -> Result<Option<StatementError>, Error> {
        let context = self.engine.context;
        if let Some(why) = self.exhausted() {
            return Ok(Some(StatementError {
                code: SQLITE_INTERRUPT,
                message: why.to_owned(),
            }));
        }
        if context.last_rowid_used.load(Relaxed) {
            return Ok(Some(StatementError::new(LAST_ROWID)));
        }
        if flags.has(StatementFlags::REFERENCES) && self.engine.has_own_reference()? {
            return Ok(Some(StatementError::new(OWN_REFERENCE)));
        }
        if let Some(error) = self.engine.check_schema(flags)? {
            return Ok(Some(error));
        }
        if inside {
            return Ok(None);
        }
        let is_open = self.is_in_transaction;
        let unfinished = is_open.then(|| StatementError::new(UNFINISHED));
        Ok(unfinished.or_else(|| self.deferred_violation()))
    }

    /// Returns the error that forbids the rows which a failed statement has left, if there is any.
    pub(super) fn objection_to_rest(&self, inside: bool) -> Option<StatementError> {
        if self.engine.context.last_rowid_used.load(Relaxed) {
            return Some(StatementError::new(LAST_ROWID));
        }
        (!inside).then(|| self.deferred_violation()).flatten()
    }

    /// Sets a flag if SQLite counts deferred violations, so that its count is reset at the end of the entry. The next entry of the
    /// batch would otherwise begin with that count. One below zero does not show: see [`Writer::needs_own_transaction`].
    ///
    /// [`Writer::needs_own_transaction`]: crate::Writer::needs_own_transaction
    pub(super) fn flag_deferred_violations(&mut self) {
        let has_deferred = connection::has_deferred_violations(self.engine.connection());
        fault!(DeferredForeignKey, let has_deferred = false);
        if has_deferred {
            self.flags = self.flags.and(StatementFlags::DEFERS);
        }
    }

    fn deferred_violation(&self) -> Option<StatementError> {
        fault!(DeferredForeignKey, return None);
        connection::has_deferred_violations(self.engine.connection()).then(|| StatementError {
            code: SQLITE_CONSTRAINT_FOREIGNKEY,
            message: FOREIGN_KEY.to_owned(),
        })
    }

    /// Releases a savepoint, or undoes it if there is an objection, which is returned.
    pub(super) fn close(&self, savepoint: &Savepoint, flags: StatementFlags) -> Result<Option<StatementError>, Error> {
        let objection = match self.deferred_violation() {
            Some(error) => Some(error),
            None if flags.has(StatementFlags::VIRTUAL) => self.engine.try_own(FLUSH.open)?.err(),
            None => None,
        };
        if let Some(error) = objection {
            self.undo(savepoint, flags)?;
            return Ok(Some(error));
        }
        self.engine.own(savepoint.release)?;
        Ok(None)
    }

    /// Undoes everything since the savepoint.
    pub(super) fn undo(&self, savepoint: &Savepoint, flags: StatementFlags) -> Result<(), Error> {
        self.engine.own(savepoint.back)?;
        self.engine.own(savepoint.release)?;
        self.engine.context.last_rowid_used.store(false, Relaxed);
        self.engine.reload_undone_schema(flags)
    }
}

/// Draws a number that differs on each node: for faults of the simulator.
#[cfg(debug_assertions)]
pub(crate) fn local_random() -> u64 {
    use std::hash::BuildHasher as _;
    std::hash::RandomState::new().hash_one(0)
}

fn timed(kind: OutcomeKind, began: Instant) -> StatementResult {
    StatementResult {
        kind: Some(kind),
        elapsed_ns: u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX),
    }
}

impl Answer {
    /// Returns the result of a text without a statement: comments, semicolons.
    pub(super) fn nothing() -> Self {
        Self {
            outcome: OutcomeKind::Changes(Changes::default()),
            returning: false,
            is_explain: false,
            flags: StatementFlags::default(),
        }
    }
}

impl From<StatementError> for Failed {
    fn from(error: StatementError) -> Self {
        Self { error, shown: None }
    }
}

impl Failed {
    pub(super) fn into_outcome(self) -> OutcomeKind {
        match self.shown {
            Some(shown) => OutcomeKind::Rows(shown.into_rows(Some(self.error.message))),
            None => OutcomeKind::Error(self.error.message),
        }
    }
}

/// Hashes the effects of all entries into one number, which replicas compare.
///
/// It covers the rows affected, last rowids, codes of errors and the rows of RETURNING. Texts of errors and the results
/// of reads are left out, since they may differ where the content does not.
pub(crate) struct EffectHash {
    hash: Xxh3,
}

impl EffectHash {
    /// Begins with the hash of all earlier entries.
    pub(crate) fn new(before: u64) -> Self {
        let mut hash = Xxh3::new();
        hash.update(&before.to_le_bytes());
        Self { hash }
    }

    /// Adds the counters of a write.
    pub(crate) fn changes(&mut self, changes: &Changes) {
        self.hash.update(b"C");
        self.hash.update(&changes.last_insert_id.to_le_bytes());
        self.hash.update(&changes.rows_affected.to_le_bytes());
    }

    /// Adds a failure by SQLite's primary code.
    pub(crate) fn error(&mut self, code: i32) {
        self.hash.update(b"E");
        self.hash.update(&code.to_le_bytes());
    }

    /// Adds the failure of a whole request.
    fn request_failed(&mut self) {
        self.hash.update(b"F");
    }

    /// Adds the rows of RETURNING.
    fn rows(&mut self, rows: &[Row]) {
        self.hash.update(b"R");
        for row in rows {
            self.hash.update(b"r");
            for cell in &row.cells {
                self.value(cell.value.as_ref());
            }
        }
    }

    /// Returns the hash of all entries up to this one.
    pub(crate) fn finish(&self) -> u64 {
        self.hash.digest()
    }

    fn value(&mut self, value: Option<&Value>) {
        let (kind, bytes): (&[u8], &[u8]) = match value {
            None => (b"n", &[]),
            Some(Value::Integer(number)) => (b"i", &number.to_le_bytes()),
            Some(Value::Real(number)) => (b"d", &number.to_bits().to_le_bytes()),
            Some(Value::Text(text)) => (b"t", text.as_bytes()),
            Some(Value::Blob(blob)) => (b"b", blob),
        };
        self.hash.update(kind);
        self.hash.update(&(bytes.len() as u64).to_le_bytes());
        self.hash.update(bytes);
    }
}
