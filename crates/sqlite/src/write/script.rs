//! Runs the text of a dump as one unit, and BEGIN, COMMIT and ROLLBACK within a log entry.
//!
//! ```text
//!  ENTRY ┬─ statement, statement, …                     each as a unit of the entry, with steps of its own
//!        └─ PRAGMA writable_schema=ON, rows, …=OFF      puts the virtual tables of those rows into the schema
//! ```
//!
//! Invariants:
//! * A dump takes effect as a whole or not at all, whatever transactions it has. If it ends inside a transaction, it
//!   was cut off, and has no effect.
//! * Only a dump can write into `sqlite_schema`, and only virtual tables whose shadow tables are in the dump as well.
//!   If SQLite cannot read the schema afterwards, the dump is undone.

use std::io::Read;

use command::request::{Changes, Kind, OutcomeKind, Statement as Text, StatementResult, WriteReply, WriteRequest};
use command::rows::CellRef;
use command::sql;
use rusqlite::config::DbConfig;
use rusqlite::ffi::{SQLITE_ERROR, SQLITE_TOOBIG};

use crate::error::Error;
use crate::ffi::statement::{StatementError, Step};
use crate::open::{BYTES_MAX, Limits};
use crate::system_tables::{self, State};
use crate::transfer::dump::{Script, Special, Unreadable};
use crate::write::engine::{Engine, StatementFlags};
use crate::write::execute::{
    DEFER_OFF, ENTRY, EffectHash, Entry, FLUSH, Ran, Savepoint, SavepointPolicy, Unit, UnitResult,
};

#[cfg(test)]
mod tests;

const CUT_OFF: &str = "the text ends inside a transaction: it was cut off, or lacks its COMMIT";
const ENCODING: &str = "string field contains invalid UTF-8";
const NUL: &str = "the text has a NUL character, which SQL cannot have";
const TOO_LONG: &str = "string or blob too big";
/// Last line of the dump that SQLite's shell makes of a damaged database, after `ROLLBACK;`.
const DUMPED_WITH_ERRORS: &str = "-- due to errors";
const DAMAGED_DUMP: &str = "this dump was made of a damaged database, and ends by undoing everything: to load what it has, put \
                            COMMIT in the place of its last line";
const SCHEMA_CLOSED: &str = "table sqlite_master may not be modified";
const SCHEMA_ROW: &str = "only the rows of virtual tables can be written to sqlite_schema";

// SQLite's own messages.
pub(super) const NESTED: &str = "cannot start a transaction within a transaction";
const NOTHING_TO_COMMIT: &str = "cannot commit - no transaction is active";
const NOTHING_TO_ROLL_BACK: &str = "cannot rollback - no transaction is active";
/// Message for a unit that ends before its transaction.
pub(super) const UNFINISHED: &str = "BEGIN without COMMIT: nothing of it has taken effect; send the whole transaction as one request, or use /db/transaction";

const INSERT_SCHEMA_ROW: &str = "INSERT INTO sqlite_schema(type, name, tbl_name, rootpage, sql) \
                                 SELECT 'table', ?1, ?1, 0, ?2 \
                                 WHERE NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name=?1 COLLATE NOCASE)";
/// Finds the tables of `quorlite run`. A dump may bring them, and may not change those that are there.
const APPLICATIONS: &str = "SELECT 1 FROM sqlite_schema WHERE name='quorlite_run_app'";
const READ_SCHEMA: &str = "SELECT 1 FROM sqlite_schema LIMIT 1";

/// Result of a dump.
pub enum ScriptEnd {
    /// The dump is part of the transaction, with or without an effect.
    Done(Ran),
    /// The dump has had no effect, and SQLite has rolled back the whole transaction.
    RolledBack(Ran),
}

/// A run of a dump.
pub(crate) struct ScriptRun<'a> {
    engine: Engine<'a>,
    state: &'a mut State,
    limits: &'a Limits,
    seed: u64,
    /// The effect hash before the dump.
    effect: u64,
    is_in_transaction: bool,
    is_schema_open: bool,
    /// Names and statements of the virtual tables that are still to be put into the schema.
    virtual_tables: Vec<(Vec<u8>, Vec<u8>)>,
    /// Flags of all statements so far.
    flags: StatementFlags,
    /// Result of the last statement, which is that of the dump.
    last: Option<StatementResult>,
    /// Whether the dump may use the tables of `quorlite run`.
    application_tables: bool,
}

/// The reason why a dump stops.
enum Halt {
    /// A statement failed.
    Failed(StatementError),
    /// A statement failed, and SQLite has rolled back the whole transaction.
    RolledBack(Box<UnitResult>),
}

/// Outcome of a step: the dump goes on or stops; an error stops the node.
type Progress = Result<Result<(), Halt>, Error>;

impl Halt {
    /// Appends `place` to the message.
    fn at(mut self, place: &str) -> Self {
        match &mut self {
            Self::Failed(error) => error.message.push_str(place),
            Self::RolledBack(unit_result) => {
                if let Some(OutcomeKind::Error(message)) = &mut unit_result.outcome.kind {
                    message.push_str(place);
                }
            }
        }
        self
    }
}

fn halt(message: &str) -> Progress {
    Ok(Err(Halt::Failed(StatementError::new(message))))
}

impl<'a> ScriptRun<'a> {
    /// Prepares the run. Statement `n` takes its random numbers from the seed `seed + n`.
    pub(crate) fn new(engine: Engine<'a>, state: &'a mut State, limits: &'a Limits, seed: u64) -> Self {
        Self {
            engine,
            effect: state.effect,
            state,
            limits,
            seed,
            is_in_transaction: false,
            is_schema_open: false,
            virtual_tables: Vec::new(),
            flags: StatementFlags::default(),
            last: None,
            application_tables: false,
        }
    }

    /// Runs all of `text` within the writer's transaction.
    pub(crate) fn run(mut self, text: &mut dyn Read) -> Result<ScriptEnd, Error> {
        self.engine.own(ENTRY.open)?;
        let mut has_applications = false;
        self.engine.ours("look for applications", |cached_connection| {
            system_tables::visit(cached_connection, APPLICATIONS, &[], |_| has_applications = true)
        })?;
        self.application_tables = !has_applications;
        let long = self.engine.allow_long_values()?;
        let ended = self.statements(text)?;
        drop(long);
        let ended = match ended {
            Ok(()) => self.finish()?,
            Err(halt) => Err(halt),
        };
        let error = match ended {
            Ok(()) => None,
            Err(Halt::RolledBack(unit_result)) => {
                let error = StatementError {
                    code: unit_result.code,
                    message: message(unit_result.outcome),
                };
                return Ok(ScriptEnd::RolledBack(self.ran(Some(error))));
            }
            Err(Halt::Failed(error)) => {
                self.engine.own(ENTRY.back)?;
                self.engine.own(ENTRY.release)?;
                self.engine
                    .reload_schema(StatementFlags::SCHEMA.and(StatementFlags::STATISTICS))?;
                Some(error)
            }
        };
        if self.flags.has(StatementFlags::DEFERS) {
            self.engine.own(DEFER_OFF)?;
        }
        Ok(ScriptEnd::Done(self.ran(error)))
    }

    fn statements(&mut self, text: &mut dyn Read) -> Progress {
        let longest = usize::try_from(BYTES_MAX).unwrap_or(usize::MAX);
        let mut script = Script::new(text, longest);
        loop {
            let sql = match script.next() {
                Ok(Some(sql)) if sql.trim() == DUMPED_WITH_ERRORS => return halt(DAMAGED_DUMP),
                Ok(Some(sql)) => sql,
                Ok(None) => break,
                Err(unreadable) => {
                    let (code, message) = match unreadable {
                        Unreadable::Encoding => (SQLITE_ERROR, ENCODING),
                        Unreadable::Nul => (SQLITE_ERROR, NUL),
                        Unreadable::TooLong => (SQLITE_TOOBIG, TOO_LONG),
                        Unreadable::Io(source) => return Err(Error::io("read a text to load")(source)),
                    };
                    let message = format!("{message}{}", script.place());
                    return Ok(Err(Halt::Failed(StatementError { code, message })));
                }
            };
            self.seed = self.seed.wrapping_add(1);
            let ended = match Special::of(sql) {
                None => self.statement(sql)?,
                Some(special) => {
                    self.last = Some(StatementResult::new(self.counters()));
                    self.special(special)?
                }
            };
            if let Err(halt) = ended {
                return Ok(Err(halt.at(&script.place())));
            }
        }
        if self.is_in_transaction {
            return halt(CUT_OFF);
        }
        self.restore_virtual_tables()
    }

    /// Runs a statement like one of a write.
    fn statement(&mut self, sql: &str) -> Progress {
        let request = WriteRequest {
            statements: vec![Text::new(sql)],
            kind: Kind::Execute.into(),
            seed: self.seed,
            application_tables: self.application_tables,
            ..WriteRequest::default()
        };
        if sql::begins_with(sql, &["ROLLBACK"]) {
            self.virtual_tables.clear();
        }
        let mut entry = Entry::new(self.engine, self.state, &request, SavepointPolicy::Quick, self.limits);
        (entry.flags, entry.is_in_transaction) = (self.flags, self.is_in_transaction);
        // A dump may store any number of bytes: all of them were sent by the client.
        entry.is_bounded = false;
        let unit = entry.unit(&request.statements[0], true)?;
        entry.store_counters();
        (self.flags, self.is_in_transaction) = (entry.flags, entry.is_in_transaction);
        let effect = entry.effect_hash.finish();
        let outcome = entry.outcomes.pop();
        match unit {
            Unit::RolledBack(unit_result) => return Ok(Err(Halt::RolledBack(unit_result))),
            Unit::Failed | Unit::NeedsCare => {
                return halt(&outcome.map(message).unwrap_or_default());
            }
            Unit::Done => {}
        }
        self.state.effect = effect;
        self.last = outcome;
        Ok(Ok(()))
    }

    /// Runs a statement that has a meaning of its own in a dump.
    fn special(&mut self, special: Special<'_>) -> Progress {
        match special {
            Special::WritableSchema(true) => self.is_schema_open = true,
            Special::WritableSchema(false) => {
                self.is_schema_open = false;
                return self.restore_virtual_tables();
            }
            Special::Local => {}
            Special::SchemaRow(_) if !self.is_schema_open => return halt(SCHEMA_CLOSED),
            Special::SchemaRow(values) => return self.schema_row(values),
        }
        Ok(Ok(()))
    }

    /// Checks a row that the dump writes into the schema, and stores it for [`Self::restore_virtual_tables`].
    fn schema_row(&mut self, values: &str) -> Progress {
        let row = match self.read_schema_row(values) {
            Ok(row) => row,
            Err(error) => return self.judged(error),
        };
        // SQLite checks that it is one statement, and the authorizer that the module is allowed.
        let sql = String::from_utf8_lossy(&row.1).into_owned();
        match self.engine.prepare(&sql) {
            Ok((Some(mut statement), _, tail)) if tail.trim().is_empty() => statement.release(),
            Ok(_) => return halt(SCHEMA_ROW),
            Err(error) => return self.judged(error),
        }
        self.virtual_tables.push(row);
        Ok(Ok(()))
    }

    fn read_schema_row(&self, values: &str) -> Result<(Vec<u8>, Vec<u8>), StatementError> {
        let refused = || StatementError::new(SCHEMA_ROW);
        let (statement, _, tail) = self.engine.prepare(values)?;
        let mut statement = statement.filter(|_| tail.trim().is_empty()).ok_or_else(refused)?;
        statement.release();
        if !statement.is_readonly() {
            return Err(refused());
        }
        let mut execution = statement.begin();
        if execution.step()? != Step::Row {
            return Err(refused());
        }
        match execution.row()? {
            [
                CellRef::Text(b"table"),
                CellRef::Text(name),
                CellRef::Text(table),
                CellRef::Integer(0),
                CellRef::Text(sql),
            ] if name == table && is_virtual(sql) && !is_reserved(name) => Ok((name.to_vec(), sql.to_vec())),
            _ => Err(refused()),
        }
    }

    /// Puts the virtual tables into the schema without running their modules: the shadow tables exist already.
    fn restore_virtual_tables(&mut self) -> Progress {
        if self.virtual_tables.is_empty() {
            return Ok(Ok(()));
        }
        let tables = std::mem::take(&mut self.virtual_tables);
        self.open_schema(true)?;
        for (name, sql) in &tables {
            let before = self.engine.total_changes();
            let values = [CellRef::Text(name), CellRef::Text(sql)];
            self.engine.own_with(INSERT_SCHEMA_ROW, &values)?;
            if self.engine.total_changes() == before {
                self.open_schema(false)?;
                return halt(&format!("table {} already exists", String::from_utf8_lossy(name)));
            }
        }
        self.open_schema(false)?;
        self.engine.own("PRAGMA writable_schema=RESET")?;
        // SQLite now reads the schema again. An error is the fault of the dump.
        let read = self.engine.unwatched(|cached_connection| {
            cached_connection.forget();
            system_tables::run(cached_connection, READ_SCHEMA, &[])
        });
        if let Err(error) = read {
            return Ok(Err(Halt::Failed(error)));
        }
        self.engine.reload_schema(StatementFlags::SCHEMA)?;
        self.flags = self.flags.and(StatementFlags::SCHEMA);
        Ok(Ok(()))
    }

    /// Checks the dump as a whole after its last statement, and releases its savepoint if there is no objection.
    fn finish(&mut self) -> Progress {
        let request = WriteRequest::default();
        let entry = Entry::new(self.engine, self.state, &request, SavepointPolicy::Quick, self.limits);
        if let Some(error) = entry.objection(self.flags, false)? {
            return Ok(Err(Halt::Failed(error)));
        }
        if self.flags.has(StatementFlags::VIRTUAL)
            && let Err(error) = self.engine.try_own(FLUSH.open)?
        {
            return Ok(Err(Halt::Failed(error)));
        }
        self.engine.own(ENTRY.release)?;
        Ok(Ok(()))
    }

    /// Lets our own statements write into the schema, or forbids it again.
    fn open_schema(&self, open: bool) -> Result<(), Error> {
        self.set(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, !open)?;
        self.set(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, open)
    }

    fn set(&self, setting: DbConfig, on: bool) -> Result<(), Error> {
        let set = self.engine.connection().set_db_config(setting, on);
        set.map(drop).map_err(Error::sqlite("configure the writer"))
    }

    /// Decides whether a failure is the statement's or the node's (D4), and sets its message.
    fn judged(&self, mut error: StatementError) -> Progress {
        self.engine.judge(&error)?;
        if let Some(why) = self.engine.context.take_refusal() {
            error.message = why.to_owned();
        }
        Ok(Err(Halt::Failed(error)))
    }

    fn counters(&self) -> OutcomeKind {
        OutcomeKind::Changes(Changes {
            last_insert_id: self.state.last_rowid,
            rows_affected: self.state.changes,
        })
    }

    fn ran(&mut self, error: Option<StatementError>) -> Ran {
        let Some(error) = error else {
            return Ran {
                reply: reply(self.last.take()),
                effect: self.state.effect,
            };
        };
        let mut effect_hash = EffectHash::new(self.effect);
        effect_hash.error(error.primary());
        self.state.effect = self.effect;
        Ran {
            reply: reply(Some(StatementResult::new(OutcomeKind::Error(error.message)))),
            effect: effect_hash.finish(),
        }
    }
}

fn reply(outcome: Option<StatementResult>) -> WriteReply {
    WriteReply {
        outcomes: outcome.into_iter().collect(),
        error: None,
        index: 0,
    }
}

/// Returns the message of a failed statement.
fn message(outcome: StatementResult) -> String {
    match outcome.kind {
        Some(OutcomeKind::Error(message)) => message,
        Some(OutcomeKind::Rows(rows)) => rows.error.unwrap_or_default(),
        Some(OutcomeKind::Changes(_)) | None => String::new(),
    }
}

/// Checks whether `sql` is the statement of a virtual table, in the form in which SQLite stores it.
pub(crate) fn is_virtual(sql: &[u8]) -> bool {
    let head = b"CREATE VIRTUAL TABLE";
    sql.get(..head.len())
        .is_some_and(|start| start.eq_ignore_ascii_case(head))
}

/// Checks whether SQLite reserves `name` for itself.
fn is_reserved(name: &[u8]) -> bool {
    let head = b"sqlite_";
    name.get(..head.len())
        .is_some_and(|start| start.eq_ignore_ascii_case(head))
}

/// The savepoint of a transaction within an entry.
const TRANSACTION: Savepoint = Savepoint {
    open: "SAVEPOINT quorlite_transaction",
    back: "ROLLBACK TO quorlite_transaction",
    release: "RELEASE quorlite_transaction",
};

impl Entry<'_> {
    /// Runs BEGIN, COMMIT or ROLLBACK, by `flags`, as a savepoint and its end. Returns the error that SQLite would
    /// return.
    ///
    /// The entry itself is part of a transaction already.
    ///
    /// ```text
    ///  BEGIN; statement; statement; COMMIT       in one text, or over the texts of an atomic request
    ///    └── a failure of any undoes its whole unit: the text, or the request
    /// ```
    ///
    /// Invariant: a transaction that begins in a unit ends in it. No transaction of a client outlives its entry.
    pub(super) fn control_transaction(&mut self, flags: StatementFlags) -> Result<Option<StatementError>, Error> {
        let refused = |why: &str| Ok(Some(StatementError::new(why)));
        match (flags.has(StatementFlags::BEGINS), self.is_in_transaction) {
            (true, true) => return refused(NESTED),
            (true, false) => {
                self.engine.own(TRANSACTION.open)?;
                self.is_in_transaction = true;
                return Ok(None);
            }
            (false, false) if flags.has(StatementFlags::COMMITS) => return refused(NOTHING_TO_COMMIT),
            (false, false) => return refused(NOTHING_TO_ROLL_BACK),
            (false, true) => self.is_in_transaction = false,
        }
        if flags.has(StatementFlags::COMMITS) {
            return self.close(&TRANSACTION, self.flags);
        }
        // `last_rowid_used` stays set: the row may have been stored before the transaction.
        self.engine.own(TRANSACTION.back)?;
        self.engine.own(TRANSACTION.release)?;
        self.engine.reload_undone_schema(self.flags)?;
        Ok(None)
    }
}

/// Returns whether SQLite ignores `character` between two statements.
pub(super) fn is_blank(character: char) -> bool {
    character.is_whitespace() || character == '\0'
}
