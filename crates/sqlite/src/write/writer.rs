//! Runs log entries on the only connection that writes, in transactions that also store the index of the last entry.
//!
//! ```text
//!  begin ──► run, run, run … ──► commit        one batch
//!               │
//!               └─ undone ──► rollback ──► begin, run carefully, commit      entry by entry
//! ```
//!
//! Invariants:
//! * Data and the row of `sqlite_quorlite` commit together (D2).
//! * An error of this module stops the node. The failure of a statement is part of the reply (D4).
//! * The durable position is read before the flush that makes it durable, never after.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::time::Duration;

use command::request::{Changes, OutcomeKind, StatementResult, WriteReply, WriteRequest};
use command::rows::CellRef;
use command::{Position, entry, fault, sql};
use parking_lot::Mutex;
use rusqlite::{Connection, InterruptHandle};

use crate::disk;
use crate::error::Error;
use crate::extensions::FillRandom;
use crate::ffi::connection::{self, Backfill};
use crate::ffi::statement::{CachedConnection, StatementError, Step};
use crate::ffi::{functions, vfs};
use crate::open::{self, Limits, Options};
use crate::system_tables::{self, Found, State};
use crate::wal::{self, LastClosed, Wal};
use crate::write::authorizer::{self, Setting, Settings};
use crate::write::budget::STEPS_PER_TICK;
use crate::write::changes::EncodedGroup;
use crate::write::engine::{Context, Engine, StatementFlags};
use crate::write::execute::{Conclusion, EffectHash, Entry, Ran, RetryState, SavepointPolicy};
use crate::write::script::{ScriptEnd, ScriptRun};

#[cfg(test)]
mod tests;

/// Prepared statements in the cache; each takes a few KiB.
const CACHED_STATEMENTS_MAX: usize = 256;
const VACUUM_IN_TRANSACTION: &str = "cannot VACUUM from within a transaction";

/// The connection that applies log entries. Each database has one.
pub struct Writer {
    // Before the context, so that it is closed first: its callbacks refer to the context.
    cached_connection: CachedConnection,
    context: Arc<Context>,
    limits: Limits,
    path: PathBuf,
    wal: Wal,
    page_bytes: u64,
    /// The row of `sqlite_quorlite`, with the changes of the running transaction.
    state: State,
    committed: State,
    /// SQLite's settings between two entries, with the changes of the running transaction.
    settings: Settings,
    committed_settings: Settings,
    durable: Option<Position>,
    last_closed: LastClosed,
    /// Frames that were committed to the WAL when it was opened.
    frames_at_start: u32,
}

impl Writer {
    /// Opens the database at `path`; creates it, with our tables, if there is none.
    ///
    /// # Errors
    ///
    /// [`Error::Foreign`] for a database that is not ours or was written by a newer release, [`Error::Damaged`] for one
    /// whose WAL has lost frames that were copied to it, [`Error::Sqlite`] when it cannot be opened.
    pub fn open(path: &Path, options: &Options) -> Result<Self, Error> {
        disk::forget();
        // Lets a node start on a disk that is nearly full.
        disk::begin_transaction();
        let last_closed = wal::check(path)?;
        if last_closed == LastClosed::Elsewhere {
            wal::forget(path)?;
        }
        let mut connection = open::open_writer(path, options)?;
        let state = find_or_create(path, &connection)?;
        if let Some(entry::Settings { extensions, .. }) = entry::Settings::stored(&state.settings) {
            fault!(OwnExtensions, let extensions = options.extensions.offered());
            options.extensions.follow(&extensions);
        }
        let page_bytes = connection
            .pragma_query_value(None, "page_size", |row| row.get::<_, i64>(0))
            .map_err(Error::sqlite("read the page size"))?;
        let context = Arc::new(Context::new(options));
        context
            .budget
            .bound_values(page_bytes as u64, options.limits.held_bytes_max);
        context.budget.bound_time(options.limits.entry_time_max);
        let random = Arc::clone(&context);
        let random: FillRandom = Arc::new(move |bytes| random.fill_random(bytes));
        options.extensions.install_for_writes(&connection, &random)?;
        options.extensions.log_loaded();
        install_callbacks(&mut connection, &context)?;
        let settings = context.settings();
        let mut writer = Self {
            settings,
            committed_settings: settings,
            cached_connection: CachedConnection::new(connection, CACHED_STATEMENTS_MAX),
            context,
            limits: options.limits,
            path: path.to_owned(),
            wal: Wal::beside(path),
            page_bytes: page_bytes as u64,
            committed: state.clone(),
            state,
            durable: None,
            last_closed,
            frames_at_start: 0,
        };
        writer.engine().survey()?;
        let opened = connection::wal_state(writer.cached_connection.connection());
        writer.frames_at_start = opened.map_or(u32::MAX, |wal| wal.frames());
        Ok(writer)
    }

    /// Returns the path of the database file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Checks whether another program has closed the database before this writer opened it, and may have written to it.
    ///
    /// Also true for a database that was just received, since it never had a WAL.
    pub fn was_closed_elsewhere(&self) -> bool {
        self.last_closed == LastClosed::Elsewhere
    }

    /// Returns a handle that stops the running statement from any thread.
    pub fn interrupt(&self) -> Interrupt {
        self.context.budget.interrupt.clone()
    }

    /// Returns the row of `sqlite_quorlite`, with the changes of the running transaction.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Returns the row for changes within a transaction; [`Self::commit`] writes it.
    pub fn state_mut(&mut self) -> &mut State {
        &mut self.state
    }

    /// Returns the row as it was last committed.
    pub fn committed(&self) -> &State {
        &self.committed
    }

    /// Checks whether foreign keys are enforced between two entries.
    pub fn enforces_foreign_keys(&self) -> bool {
        self.settings.has(Setting::ForeignKeys)
    }

    /// Turns the enforcement of foreign keys on or off. Within a transaction, the change is part of it.
    ///
    /// # Errors
    ///
    /// [`Error::Sqlite`]
    pub fn enforce_foreign_keys(&mut self, on: bool) -> Result<(), Error> {
        fault!(OwnForeignKeys, return Ok(()));
        self.settings = self.settings.with(Setting::ForeignKeys, on);
        if self.engine().is_rolled_back() {
            self.committed_settings = self.settings;
        }
        self.engine().set(self.settings)
    }

    /// Captures the row changes of later entries, or no longer does. Must be called between two transactions.
    ///
    /// All statements are prepared again, since SQLite prepares some of them differently.
    pub fn capture_changes(&mut self, is_on: bool) {
        let row_changes = &self.context.row_changes;
        if row_changes.is_on() == is_on {
            return;
        }
        row_changes.switch(is_on, self.path.parent().unwrap_or(Path::new("")));
        self.cached_connection.forget();
        connection::install_preupdate_hook(self.cached_connection.connection(), &self.context);
    }

    /// Returns whether row changes are captured.
    pub fn captures_changes(&self) -> bool {
        self.context.row_changes.is_on()
    }

    /// Removes the row changes since the last call, which belong to the entry at `index`, and passes them to `take` as
    /// encoded [`command::changes::ChangeGroup`]s.
    ///
    /// # Errors
    ///
    /// The reason why changes were lost, or an error of `take`. The entry itself is not affected.
    pub fn take_changes(&self, index: u64, take: impl FnMut(EncodedGroup<'_>) -> io::Result<()>) -> io::Result<()> {
        match self.context.row_changes.is_on() {
            true => self.context.row_changes.take(index, self.state.clock_us, take),
            false => Ok(()),
        }
    }

    /// Begins a transaction.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn begin(&mut self) -> Result<(), Error> {
        disk::forget();
        disk::begin_transaction();
        self.context.schema_changed.store(false, Relaxed);
        self.context.has_enforced_keys.store(false, Relaxed);
        let engine = self.engine();
        // The disk may have been too full to restore them after the last entry.
        engine.set(self.settings)?;
        engine.own("BEGIN IMMEDIATE")
    }

    /// Runs one write within the transaction, and moves the clock and the counters of [`Self::state`].
    ///
    /// # Errors
    ///
    /// [`Error::Node`]: this node must stop applying.
    pub fn run(
        &mut self,
        request: &WriteRequest,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<Conclusion, Error> {
        self.state.advance_clock(request.clock_us);
        let clock_us = self.state.clock_us;
        fault!(LocalClock, let clock_us = clock_us + i64::from(crate::write::execute::local_random() as u32));
        let _clock = vfs::BoundClock::bind(clock_us);
        fault!(is_astray(&self.path), let request = &WriteRequest { seed: crate::write::execute::local_random(), ..request.clone() });
        let engine = Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        };
        let conclusion = self.cached_connection.write_within(self.limits.entry_memory_max, || {
            Entry::new(engine, &mut self.state, request, savepoint_policy, &self.limits).run(retry_state)
        });
        // Also after a shortage, when the same batch runs again on this connection.
        engine.set(self.settings)?;
        conclusion
    }

    /// Runs the text of a dump within the transaction, as one unit, and moves the clock and the counters of
    /// [`Self::state`]. Reads one statement of `text` at a time, so that memory is bounded by the longest.
    ///
    /// # Errors
    ///
    /// [`Error::Node`], and [`Error::Io`] when `text` cannot be read: this node must stop applying.
    pub fn run_script(&mut self, text: &mut dyn Read, clock_us: i64, seed: u64) -> Result<ScriptEnd, Error> {
        self.state.advance_clock(clock_us);
        let _clock = vfs::BoundClock::bind(self.state.clock_us);
        let engine = Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        };
        let end = ScriptRun::new(engine, &mut self.state, &self.limits, seed).run(text);
        engine.set(self.settings)?;
        end
    }

    /// Checks whether `request` cannot run in a transaction.
    pub fn runs_outside_transaction(request: &WriteRequest) -> bool {
        let mut texts = request.statements.iter().filter(|text| !text.sql.is_empty());
        match (texts.next(), texts.next()) {
            (Some(text), None) => sql::begins_with(&text.sql, &["VACUUM"]),
            (_, _) => false,
        }
    }

    /// Runs a write that [`Self::runs_outside_transaction`], outside of a transaction, and moves the clock of [`Self::state`].
    ///
    /// The write is committed when this returns. Running it again does no harm.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn run_outside_transaction(&mut self, request: &WriteRequest) -> Result<Ran, Error> {
        disk::forget();
        self.state.advance_clock(request.clock_us);
        let mut effect_hash = EffectHash::new(self.state.effect);
        let mut outcomes = Vec::new();
        for text in request.statements.iter().filter(|text| !text.sql.is_empty()) {
            let kind = match self.vacuum(&text.sql)? {
                Ok(()) => {
                    let changes = Changes {
                        last_insert_id: self.state.last_rowid,
                        rows_affected: self.state.changes,
                    };
                    effect_hash.changes(&changes);
                    OutcomeKind::Changes(changes)
                }
                Err(error) => {
                    effect_hash.error(error.primary());
                    OutcomeKind::Error(error.message)
                }
            };
            outcomes.push(StatementResult::new(kind));
        }
        Ok(Ran {
            reply: WriteReply {
                outcomes,
                error: None,
                index: 0,
            },
            effect: effect_hash.finish(),
        })
    }

    /// Commits the transaction with the current row. It is not durable yet: see [`Self::make_durable`].
    ///
    /// The inner result is a failure that SQLite finds only at the commit, such as a virtual table's. The caller must
    /// roll back then.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn commit(&mut self) -> Result<Result<(), StatementError>, Error> {
        let engine = self.engine();
        engine.ours("write sqlite_quorlite", |cached_connection| {
            system_tables::write(cached_connection, &self.state)
        })?;
        if let Err(error) = engine.try_own("COMMIT")? {
            return Ok(Err(error));
        }
        // The commit has succeeded: SQLite can do without some memory and some files that it asks for.
        disk::take_shortage();
        disk::check("commit")?;
        self.committed = self.state.clone();
        self.committed_settings = self.settings;
        self.wal.write_on(self.wal_bytes())?;
        Ok(Ok(()))
    }

    /// Undoes the transaction, if SQLite has not already done so, with its changes of the row and of the settings.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn rollback(&mut self) -> Result<(), Error> {
        self.context.row_changes.clear();
        let engine = self.engine();
        if !engine.is_rolled_back() {
            engine.own("ROLLBACK")?;
        }
        engine.reload_schema(StatementFlags::SCHEMA.and(StatementFlags::STATISTICS))?;
        self.state = self.committed.clone();
        self.settings = self.committed_settings;
        Ok(())
    }

    /// Flushes the WAL, and cuts off the frames after the last committed one. A power loss may have left them there, or
    /// an undone transaction, which may have filled the disk.
    ///
    /// Frames from before the WAL last started over stay: a power loss may bring the old header back.
    ///
    /// # Errors
    ///
    /// Those of [`Self::make_durable`].
    pub fn cut_wal(&mut self) -> Result<(), Error> {
        // The flush comes first: otherwise a power loss may bring back the header of an older WAL, with more frames.
        self.make_durable()?;
        let Some(committed) = connection::wal_state(self.cached_connection.connection()) else {
            return Ok(());
        };
        let frames = committed.frames().max(self.wal_frames()).max(self.frames_at_start);
        let bytes = wal::HEADER_BYTES + u64::from(frames) * (self.page_bytes + wal::FRAME_HEADER_BYTES);
        disk::forget();
        if connection::cut_wal(self.cached_connection.connection(), bytes) {
            return Ok(());
        }
        disk::check("cut the WAL")
    }

    /// Checks whether the entry that has run must be the last of its transaction.
    pub fn needs_own_transaction(&self) -> bool {
        self.context.needs_own_transaction()
    }

    /// Flushes the WAL, and returns the durable position: the last one that was committed before.
    ///
    /// # Errors
    ///
    /// [`Error::Node`] and [`Error::Poisoned`]; never retried (D5).
    pub fn make_durable(&mut self) -> Result<Option<Position>, Error> {
        let applied = self.committed.applied;
        fault!(PurgeBeforeDurable, return Ok(applied));
        if applied.is_none() || applied > self.durable {
            self.wal.sync()?;
            self.durable = applied;
        }
        Ok(self.durable)
    }

    /// Returns the number of bytes of the WAL that are in use after the last commit.
    pub fn wal_bytes(&self) -> u64 {
        let count = u64::from(self.context.wal_frames.load(Relaxed));
        wal::HEADER_BYTES + count * (self.page_bytes + wal::FRAME_HEADER_BYTES)
    }

    /// Returns the number of frames in the WAL after the last commit.
    pub fn wal_frames(&self) -> u32 {
        self.context.wal_frames.load(Relaxed)
    }

    /// Copies the frames that the checkpointer has left to the database, between two batches. When none is left and no
    /// reader is in the way, the next transaction starts the WAL over.
    ///
    /// # Errors
    ///
    /// [`Error::Node`]; never retried (D5).
    pub fn finish_checkpoint(&mut self) -> Result<Option<Backfill>, Error> {
        let applied = self.committed.applied;
        let done = wal::passive(self.cached_connection.connection())?;
        if done.is_some_and(|done| done.log_frames > 0 && !done.is_held()) {
            self.durable = self.durable.max(applied);
        }
        Ok(done)
    }

    /// Runs a statement of our own, which must not fail.
    pub(crate) fn run_own(&self, sql: &'static str, values: &[CellRef<'_>]) -> Result<(), Error> {
        self.engine().own_with(sql, values)
    }

    /// Runs a query of our own, which must not fail, and passes each row to `show`.
    pub(crate) fn visit_own(
        &self,
        sql: &'static str,
        values: &[CellRef<'_>],
        show: impl FnMut(&[CellRef<'_>]),
    ) -> Result<(), Error> {
        self.engine().ours(sql, |cached_connection| {
            system_tables::visit(cached_connection, sql, values, show)
        })
    }

    /// Reads the database past the authorizer, with the changes of the running transaction.
    pub(crate) fn past_authorizer<T>(&self, read: impl FnOnce(&Connection) -> T) -> T {
        self.engine()
            .unwatched(|cached_connection| read(cached_connection.connection()))
    }

    /// Returns SQLite's settings between two entries.
    pub(super) fn settings(&self) -> Settings {
        self.settings
    }

    /// Returns the limits on statements.
    pub(super) fn limits(&self) -> &Limits {
        &self.limits
    }

    pub(super) fn engine(&self) -> Engine<'_> {
        Engine {
            cached_connection: &self.cached_connection,
            context: &self.context,
        }
    }

    /// Runs VACUUM. The inner result is the statement's.
    fn vacuum(&self, sql: &str) -> Result<Result<(), StatementError>, Error> {
        let engine = self.engine();
        self.context.vacuuming.store(true, Relaxed);
        let long = engine.allow_long_values()?;
        let result = step_through(engine, sql);
        drop(long);
        self.context.vacuuming.store(false, Relaxed);
        if let Err(error) = &result {
            engine.judge(error)?;
        }
        engine.reload_schema(StatementFlags::SCHEMA.and(StatementFlags::STATISTICS))?;
        Ok(result.map_err(|mut error| {
            if let Some(why) = self.context.take_refusal() {
                error.message = why.to_owned();
            }
            error
        }))
    }
}

/// Runs the only statement of `sql`, and discards its rows.
fn step_through(engine: Engine<'_>, sql: &str) -> Result<(), StatementError> {
    let (statement, _, tail) = engine.prepare(sql)?;
    if !tail.trim().is_empty() {
        return Err(StatementError::new(VACUUM_IN_TRANSACTION));
    }
    if let Some(mut statement) = statement {
        let mut execution = statement.begin();
        while execution.step()? == Step::Row {}
    }
    Ok(())
}

/// Reads our tables, or creates them in a new database.
fn find_or_create(path: &Path, connection: &Connection) -> Result<State, Error> {
    let foreign = |reason: String| Error::Foreign {
        path: path.to_owned(),
        reason,
    };
    match system_tables::find(connection)? {
        Found::Ours(state) => {
            system_tables::complete(connection)?;
            Ok(state)
        }
        Found::Nothing => {
            system_tables::create(connection, &State::default())?;
            Ok(State::default())
        }
        Found::Foreign => Err(foreign(
            "this database was not made by Quorlite: move it out of the data directory, keep it, and load it through /db/load or /boot"
                .to_owned(),
        )),
        Found::Newer(format) => Err(foreign(format!(
            "sqlite_quorlite has format {format}, which a newer release wrote: upgrade this node"
        ))),
    }
}

/// Installs the callbacks by which the connection uses `context` and reports to it.
pub(crate) fn install_callbacks(connection: &mut Connection, context: &Arc<Context>) -> Result<(), Error> {
    functions::install_functions(connection, context)?;
    connection::install_hooks(connection, context);
    let shared = Arc::clone(context);
    connection
        .authorizer(Some(move |action: rusqlite::hooks::AuthContext<'_>| {
            authorizer::judge(&shared, &action)
        }))
        .map_err(Error::sqlite("set the authorizer"))?;
    let shared = Arc::clone(context);
    connection
        .progress_handler(STEPS_PER_TICK, Some(move || shared.budget.tick()))
        .map_err(Error::sqlite("set the progress handler"))
}

/// A handle that stops the running statement of a writer, from another thread or after some steps; cheap to clone.
///
/// The caller must undo the entry of the statement: where a statement was stopped differs between replicas.
///
/// Invariant: only a user's statement is stopped, never one of ours, which must not fail.
#[derive(Clone, Default)]
pub struct Interrupt {
    state: Arc<InterruptState>,
}

#[derive(Default)]
struct InterruptState {
    is_asked: AtomicBool,
    /// Calls of [`Interrupt::look`] until one sets `is_asked`; 0 for none.
    looks_left: AtomicU32,
    /// See [`Interrupt::entry_time_max`]; in microseconds, 0 for none.
    entry_us_max: AtomicU64,
    /// The connection, while a user's statement runs on it.
    running: Mutex<Option<InterruptHandle>>,
}

impl Interrupt {
    /// Stops the running statement, and those that begin before [`Self::withdraw`].
    pub fn ask(&self) {
        self.state.is_asked.store(true, Relaxed);
        if let Some(handle) = &*self.state.running.lock() {
            handle.interrupt();
        }
    }

    /// Lets statements run again.
    pub fn withdraw(&self) {
        self.state.is_asked.store(false, Relaxed);
    }

    /// Checks whether an interrupt was asked for, and not withdrawn.
    pub fn is_asked(&self) -> bool {
        self.state.is_asked.load(Relaxed)
    }

    /// Lets the `looks`th [`Self::look`] from now on ask for the interrupt; 0 cancels that.
    pub fn after(&self, looks: u32) {
        self.state.looks_left.store(looks, Relaxed);
    }

    /// Checks [`Self::is_asked`] on the thread that runs the statements, every so many steps.
    ///
    /// Called by the progress handler, because SQLite ignores an interrupt just before the first step of a statement.
    pub fn look(&self) -> bool {
        match self.state.looks_left.load(Relaxed) {
            0 => {}
            1 => self.state.is_asked.store(true, Relaxed),
            left => self.state.looks_left.store(left - 1, Relaxed),
        }
        self.is_asked()
    }

    /// Returns the time that the entry may take on the leader while the running statement may be stopped; `None` for a change of
    /// the schema.
    pub fn entry_time_max(&self) -> Option<Duration> {
        let us = self.state.entry_us_max.load(Relaxed);
        (us > 0).then(|| Duration::from_micros(us))
    }

    /// Sets what [`Self::entry_time_max`] returns; 0 for `None`.
    pub(crate) fn set_entry_us_max(&self, us: u64) {
        self.state.entry_us_max.store(us, Relaxed);
    }

    /// Lets [`Self::ask`] interrupt `connection`, on which a user's statement begins.
    pub(crate) fn begin(&self, connection: &Connection) {
        *self.state.running.lock() = Some(connection.get_interrupt_handle());
    }

    /// Ends what [`Self::begin`] began. When this returns, `connection` is not interrupted any more.
    pub(crate) fn end(&self) {
        *self.state.running.lock() = None;
    }
}
