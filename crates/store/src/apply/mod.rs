//! Applies committed entries: a batch becomes one SQLite transaction, and each entry gets a reply.
//!
//! Synchronous and single-threaded. The caller runs it, on a thread or in the simulator.
//!
//! ```text
//!  batch ──► begin ──► entry, entry, entry … ──► commit ──► replies
//!                        │ must be undone
//!                        ▼
//!                     rollback ──► each entry in a transaction of its own, carefully
//! ```
//!
//! Invariants:
//! * The applied index, the keys and the data commit together: each entry takes effect once (D2).
//! * Replies, effect hash and content do not depend on the boundaries of batches (D3).
//! * Statements behave as the settings in the database say, never as this node's flags do (D3).
//! * An [`Error`] is this node's failure: nothing is applied after it. The failure of a statement is in its reply (D4).
//! * A shortage is neither, since other replicas may have had room: the batch is undone, and applied again when there
//!   is room.
//! * The entries of a transaction are recorded before it begins ([`crash_guard`]).

pub mod changes;
mod checkpoint;
pub(crate) mod idempotency;
pub(crate) mod load;
pub(crate) mod recovery_hints;
pub(crate) mod skip;
pub mod state_hash;
pub(crate) mod thread;
pub(crate) mod transaction;

use std::path::Path;
use std::slice;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use command::entry::{Action, Command, Settings, SettingsChange};
use command::fault;
use command::request::{Key, WriteReply, WriteRequest};
use parking_lot::Mutex;
use prost::Message;
use sqlite::{Conclusion, ForkPool, Options, Readers, RetryState, SavepointPolicy, Writer, reply_bytes};
use tokio::time::Instant;

use crate::apply::changes::ChangeWriter;
use crate::apply::checkpoint::{Checkpoints, START_FRAMES};
use crate::apply::idempotency::{KeyClaim, Keys, KnownKeys};
use crate::apply::load::{Loads, load_of};
use crate::apply::recovery_hints::RecoveryHints;
use crate::apply::skip::{Skips, is_skippable};
use crate::apply::state_hash::{StateHash, StateHashes};
use crate::apply::thread::InlineApplyPolicy;
use crate::environment::Clocks;
use crate::environment::crash_guard::CrashGuard;

pub use crate::apply::load::{Generations, ONLY_THE_BOOTED, Switched};
#[cfg(debug_assertions)]
pub use crate::apply::thread::listen;
pub use command::Position;
pub use sqlite::Error;

#[cfg(test)]
mod tests;

const SKIPPED: &str = "this entry was skipped, since it held up all others: it has had no effect";
const SETTINGS_FIXED: &str = "the cluster has settings already";

/// Bytes of replies after which they are sent before further entries are applied. Each entry may have a long one.
const REPLIES_BYTES_MAX: usize = 16 << 20;

/// The apply core: the database that this node writes to, and the state that belongs to it.
pub struct Applier {
    /// `None` only while [`Self::replace`] exchanges the database, or after that failed.
    open: Option<Open>,
    /// The applied state before the database was last replaced or reopened, in case that failed.
    before: Applied,
    options: Options,
    /// Entries to skip that the log names only later.
    skips: Arc<Skips>,
    /// Records which entries are applied, and holds those that end the process.
    guard: Arc<CrashGuard>,
    backfill_beside: bool,
    /// `None` while loads are not served.
    loads: Option<Loads>,
    /// Committed hashes, which nodes compare.
    state_hashes: Arc<StateHashes>,
    /// Number of entries between two effect hashes.
    hash_entries: u64,
    /// Effect hashes of the running transaction.
    pending_hashes: Vec<StateHash>,
    /// Facts that are needed if the database cannot be opened.
    recovery_hints: Option<RecoveryHints>,
    /// Selects the batches that need no thread of their own.
    inline_policy: InlineApplyPolicy,
    /// Set after a shortage that left too little room to undo the batch.
    is_unfinished: bool,
    /// State that is published to the rest of the node.
    shown: Option<Shown>,
    /// The file for captured row changes.
    changes: Option<ChangeWriter>,
}

/// A committed entry.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The entry's position in the log.
    pub position: Position,
    /// The entry's payload.
    pub body: Body,
}

/// The payload of an entry.
#[derive(Clone, Debug)]
pub enum Body {
    /// No payload: the first entry of a new leader.
    Blank,
    /// A membership, in the encoding of consensus.
    Membership(Bytes),
    /// A command.
    Command(Arc<Command>),
}

/// The state that has been applied and committed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Applied {
    /// The position of the last entry; `None` before the first.
    pub position: Option<Position>,
    /// The latest membership, in the encoding of consensus.
    pub membership: Option<Bytes>,
    /// The position of the entry with that membership.
    pub membership_at: Option<Position>,
    /// The settings of the cluster, once they are fixed.
    pub settings: Option<Settings>,
    /// A rolling hash over the effects of all entries.
    pub effect: u64,
    /// The time of the latest entry, in microseconds since 1970 UTC.
    pub clock_us: i64,
}

/// State of the applied database, shared with the rest of the node.
#[derive(Clone)]
pub(crate) struct Shown {
    /// The range of clients' idempotency keys that are known.
    pub known_keys: Arc<Mutex<KnownKeys>>,
    /// True while foreign keys are enforced.
    pub enforces_foreign_keys: Arc<AtomicBool>,
    /// Clocks of the nodes; they report when the time of writes goes back.
    pub clocks: Arc<Clocks>,
    /// The reason why the SQLite extensions that members were started with are not all in force; `None` if they are.
    pub extensions_waiting: Arc<Mutex<Option<String>>>,
    /// The times of the last VACUUM and the last ANALYZE.
    pub last_upkeep: Arc<Mutex<LastUpkeep>>,
    /// The last entry whose row changes were delivered to the endpoint of change data capture.
    pub delivered: Arc<AtomicU64>,
    /// True while row changes are captured.
    pub captures_changes: Arc<AtomicBool>,
    /// True once a client of this node, or its configuration, has asked for row changes.
    pub wants_changes: Arc<AtomicBool>,
}

/// The times at which this process last applied a VACUUM, and an ANALYZE of the whole database.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LastUpkeep {
    pub vacuum: Option<Instant>,
    pub analyze: Option<Instant>,
}

/// An open database, and the state that is kept with it.
struct Open {
    writer: Writer,
    keys: Keys,
    checkpoints: Checkpoints,
}

/// The outcome of an entry within a transaction.
enum EntryOutcome {
    /// The entry is part of the transaction.
    In(WriteReply),
    /// The transaction must be undone, and the entry run again in this way.
    Undo(SavepointPolicy, RetryState),
}

/// The outcome of a commit. The transaction still has to be rolled back unless this is `Yes`.
enum CommitOutcome {
    Yes,
    /// The transaction cannot commit, for a reason that is no failure of the node.
    Failed(String),
    /// An entry of the transaction is to be skipped.
    HasSkipped,
}

impl Applier {
    /// Opens the database at `path`, and creates it if there is none.
    ///
    /// # Errors
    ///
    /// See [`Writer::open`].
    pub fn open(path: &Path, options: &Options) -> Result<Self, Error> {
        let skips = Arc::<Skips>::default();
        Ok(Self {
            open: Some(Open::new(path, options, Checkpoints::new(START_FRAMES), &skips)?),
            before: Applied::default(),
            options: options.clone(),
            skips,
            guard: Arc::default(),
            backfill_beside: false,
            loads: None,
            state_hashes: Arc::default(),
            hash_entries: state_hash::HASH_ENTRIES,
            pending_hashes: Vec::new(),
            recovery_hints: None,
            inline_policy: InlineApplyPolicy::learned(),
            shown: None,
            changes: None,
            is_unfinished: false,
        })
    }

    /// Sets the guard that records the applied entries.
    pub(crate) fn guard_by(&mut self, guard: Arc<CrashGuard>) {
        self.guard = guard;
    }

    /// Sets the size of the WAL, in frames, at which a checkpoint begins.
    pub fn checkpoint_at(&mut self, frames: u32) {
        self.as_open_mut().checkpoints.start_at(frames);
    }

    /// Sets the readers whose idle snapshots a checkpoint may close, and the forks that it gives up when the WAL is long.
    pub fn read_by(&mut self, readers: Arc<Readers>, forks: Arc<ForkPool>) {
        self.as_open_mut().checkpoints.read_by(readers, forks);
    }

    /// Copies the WAL to the database on another thread from now on, instead of in [`Self::apply`].
    pub fn backfill_beside(&mut self) {
        self.backfill_beside = true;
    }

    /// Returns the state that has been applied and committed, which is not necessarily durable. After [`Self::replace`]
    /// has failed, returns the state from before that call.
    pub fn applied(&self) -> Applied {
        let Some(open) = &self.open else {
            return self.before.clone();
        };
        let state = open.writer.committed();
        Applied {
            position: state.applied,
            membership: (!state.membership.is_empty()).then(|| state.membership.clone()),
            membership_at: state.membership_at,
            settings: Settings::stored(&state.settings),
            effect: state.effect,
            clock_us: state.clock_us,
        }
    }

    /// Returns whether there is a database: [`Self::replace`] has not failed.
    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Returns whether another program may have written to the database: see [`Writer::was_closed_elsewhere`].
    pub(crate) fn was_closed_elsewhere(&self) -> bool {
        self.as_open().writer.was_closed_elsewhere()
    }

    /// Returns the range of clients' idempotency keys that are known.
    pub fn known_keys(&self) -> KnownKeys {
        self.as_open().keys.known()
    }

    /// Sets the state that is published after each commit.
    pub(crate) fn show_to(&mut self, shown: Shown) {
        self.shown = Some(shown);
        self.publish();
    }

    fn publish(&self) {
        if let Some(shown) = &self.shown {
            *shown.known_keys.lock() = self.known_keys();
            let enforces = self.as_open().writer.enforces_foreign_keys();
            shown.enforces_foreign_keys.store(enforces, Ordering::Relaxed);
            let captures = self.as_open().writer.captures_changes();
            shown.captures_changes.store(captures, Ordering::Relaxed);
        }
    }

    /// Returns the entries to skip. Others may add to them.
    pub(crate) fn skips(&self) -> Arc<Skips> {
        self.skips.clone()
    }

    /// Applies `batch`, which follows on the last applied entry, and returns a reply for each of its entries.
    ///
    /// The entries are committed on return, but not durable: the log is. Blocks on the disk only when the page cache
    /// overflows.
    ///
    /// # Errors
    ///
    /// A failure of this node, which must stop applying then. Entries before the failing one may have been applied.
    /// After a shortage, only [`Self::apply_some`] returns the replies to those.
    ///
    /// # Panics
    ///
    /// If `batch` does not follow: an entry would be lost or take effect twice, or the log contradict the database.
    pub fn apply(&mut self, batch: &[Entry]) -> Result<Vec<WriteReply>, Error> {
        let mut replies = Vec::with_capacity(batch.len());
        while replies.len() < batch.len() {
            let mut some = Vec::new();
            self.apply_some(&batch[replies.len()..], &mut some)?;
            replies.append(&mut some);
        }
        Ok(replies)
    }

    /// Applies `batch` like [`Self::apply`], and adds the replies to `replies`, which must be empty. Stops before the end
    /// of the batch once the replies have [`REPLIES_BYTES_MAX`].
    ///
    /// # Errors
    ///
    /// See [`Self::apply`]. After an error that [`Error::may_succeed_later`], the first entries have a reply. The others have
    /// had no effect, and can be applied once there is room.
    ///
    /// # Panics
    ///
    /// See [`Self::apply`].
    pub(crate) fn apply_some(&mut self, batch: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
        #[cfg(debug_assertions)]
        thread::show_to_listener(batch);
        self.undo_unfinished()?;
        let applied = self.apply_all(batch, replies);
        if applied.is_err() {
            self.guard.end();
        }
        if applied.as_ref().is_err_and(Error::may_succeed_later) {
            self.undo_short()?;
            let through = self.applied().position;
            let done = batch.iter().take_while(|entry| Some(entry.position) <= through);
            replies.truncate(done.count());
        }
        applied
    }

    fn apply_all(&mut self, batch: &[Entry], replies: &mut Vec<WriteReply>) -> Result<(), Error> {
        let (began, mut rest) = (Instant::now(), batch);
        let mut bytes = 0;
        while let Some(first) = rest.first().filter(|_| bytes < REPLIES_BYTES_MAX) {
            let lack = self.options.extensions.check().err();
            // The first entry must be examined alone if an extension is missing.
            let most = if lack.is_some() { 1 } else { rest.len() };
            if let Some(lack) = lack.filter(|_| is_skippable(first) && !self.is_skipped(first)) {
                return Err(lack);
            }
            let together_max = match self.guard.admit(first.position.index, most) {
                Err(_) if is_skippable(first) && self.is_skipped(first) => 1,
                admitted => admitted?,
            };
            if runs_outside_transaction(first) {
                replies.push(self.apply_outside_transaction(first)?);
                rest = &rest[1..];
                continue;
            }
            let shared = rest[..together_max]
                .iter()
                .take_while(|entry| !runs_outside_transaction(entry));
            let together = shared.count();
            let taken = self.apply_in_shared_transaction(&rest[..together], replies)?;
            bytes += replies[replies.len() - taken..].iter().map(reply_bytes).sum::<usize>();
            rest = &rest[taken..];
        }
        self.inline_policy.learn(batch, began.elapsed());
        self.maintain()
    }

    /// Continues checkpoints while no batch comes. [`Self::apply`] does so after each batch.
    ///
    /// # Errors
    ///
    /// A failed checkpoint is fatal and never retried (D5).
    pub fn maintain(&mut self) -> Result<(), Error> {
        let Some(open) = self.open.as_mut().filter(|_| !self.is_unfinished) else {
            return Ok(());
        };
        let copies_next = open.checkpoints.copies_next(&open.writer);
        let changes = self.changes.as_mut().filter(|_| copies_next);
        changes.into_iter().for_each(ChangeWriter::flush);
        open.checkpoints
            .advance(&mut open.writer, &self.options, self.backfill_beside)
    }

    /// Returns the number of bytes of the WAL in use.
    pub fn wal_bytes(&self) -> u64 {
        self.as_open().writer.wal_bytes()
    }

    /// Makes the last entry count as not applied; `before` is the position of the one before it. A fault for the
    /// simulator.
    #[cfg(debug_assertions)]
    pub(crate) fn forget_last(&mut self, before: Position) -> Result<(), Error> {
        self.begin()?;
        self.as_open_mut().writer.state_mut().applied = Some(before);
        self.commit().map(drop)
    }

    /// Applies entries in one transaction, and returns how many of them it contains.
    fn apply_in_shared_transaction(
        &mut self,
        entries: &[Entry],
        replies: &mut Vec<WriteReply>,
    ) -> Result<usize, Error> {
        let (before, mut bytes) = (replies.len(), 0);
        self.note_running(entries);
        self.begin()?;
        for (taken, entry) in entries.iter().enumerate() {
            match self.apply_entry(entry, SavepointPolicy::Quick, RetryState::default())? {
                EntryOutcome::In(reply) => {
                    self.record_hash();
                    bytes += reply_bytes(&reply);
                    replies.push(reply);
                }
                EntryOutcome::Undo(savepoint_policy, retry_state) => {
                    self.rollback()?;
                    replies.truncate(before);
                    for earlier in &entries[..taken] {
                        replies.push(self.apply_in_own_transaction(
                            earlier,
                            SavepointPolicy::Careful,
                            RetryState::default(),
                        )?);
                    }
                    replies.push(self.apply_in_own_transaction(entry, savepoint_policy, retry_state)?);
                    return Ok(taken + 1);
                }
            }
            if bytes >= REPLIES_BYTES_MAX || self.as_open().writer.needs_own_transaction() {
                return self.commit_shared_transaction(&entries[..=taken], before, replies);
            }
        }
        self.commit_shared_transaction(entries, before, replies)
    }

    fn commit_shared_transaction(
        &mut self,
        entries: &[Entry],
        before: usize,
        replies: &mut Vec<WriteReply>,
    ) -> Result<usize, Error> {
        let committed = self.commit()?;
        fault!(DeferredForeignKey, let committed = self.settle(committed, entries, replies)?);
        if matches!(committed, CommitOutcome::Yes) {
            return Ok(entries.len());
        }
        // An entry is to be skipped, or something failed only at the commit, such as a virtual table. Separate commits
        // show whose it was.
        self.rollback()?;
        replies.truncate(before);
        for entry in entries {
            replies.push(self.apply_in_own_transaction(entry, SavepointPolicy::Careful, RetryState::default())?);
        }
        Ok(entries.len())
    }

    /// Makes a failed commit count as successful, and answers each of `entries`, whose replies are the last, that it
    /// failed. A fault for the simulator.
    #[cfg(debug_assertions)]
    fn settle(
        &mut self,
        done: CommitOutcome,
        entries: &[Entry],
        replies: &mut Vec<WriteReply>,
    ) -> Result<CommitOutcome, Error> {
        let CommitOutcome::Failed(why) = done else {
            return Ok(done);
        };
        replies.truncate(replies.len() - entries.len());
        for entry in entries {
            replies.push(self.apply_failed(entry, why.clone())?);
        }
        Ok(CommitOutcome::Yes)
    }

    /// Applies one entry in a transaction of its own, with as many attempts as that takes.
    fn apply_in_own_transaction(
        &mut self,
        entry: &Entry,
        mut savepoint_policy: SavepointPolicy,
        mut retry_state: RetryState,
    ) -> Result<WriteReply, Error> {
        self.note_running(slice::from_ref(entry));
        loop {
            self.begin()?;
            match self.apply_entry(entry, savepoint_policy, retry_state)? {
                EntryOutcome::In(reply) => match self.commit()? {
                    CommitOutcome::Yes => return Ok(reply),
                    CommitOutcome::Failed(message) => return self.apply_failed(entry, message),
                    CommitOutcome::HasSkipped => retry_state = RetryState::default(),
                },
                EntryOutcome::Undo(next, with) => {
                    savepoint_policy = next;
                    retry_state = with;
                }
            }
            self.rollback()?;
        }
    }

    /// Applies an entry whose transaction cannot commit: it has no effect, and the failure is its result.
    fn apply_failed(&mut self, entry: &Entry, message: String) -> Result<WriteReply, Error> {
        self.rollback()?;
        self.begin()?;
        self.set_applied(entry);
        let reply = indexed(WriteReply::failed(message, ""), entry);
        match self.commit()? {
            CommitOutcome::Yes => Ok(reply),
            CommitOutcome::HasSkipped => self.apply_again(entry),
            CommitOutcome::Failed(message) => Err(Error::Node {
                what: format!("commit entry {}", entry.position.index),
                message,
            }),
        }
    }

    /// Applies an entry that cannot run in a transaction, such as a VACUUM. It may run again after a crash, which is
    /// harmless.
    fn apply_outside_transaction(&mut self, entry: &Entry) -> Result<WriteReply, Error> {
        self.note_running(slice::from_ref(entry));
        if let Some(load) = load_of(entry) {
            return self.apply_load(entry, load);
        }
        let Some(write) = write_of(entry) else {
            let reply = self.apply_in_own_transaction(entry, SavepointPolicy::Quick, RetryState::default())?;
            self.follow_extensions()?;
            self.follow_capture();
            return Ok(reply);
        };
        if self.is_skipped(entry) {
            return self.apply_in_own_transaction(entry, SavepointPolicy::Quick, RetryState::default());
        }
        self.begin()?;
        let claim = self.claim(entry, write.key.as_ref())?;
        self.rollback()?;
        let reply = match claim {
            KeyClaim::Answered(_) => {
                return self.apply_in_own_transaction(entry, SavepointPolicy::Quick, RetryState::default());
            }
            KeyClaim::Run => {
                let ran = self.as_open_mut().writer.run_outside_transaction(write)?;
                self.note_upkeep(write);
                self.begin()?;
                self.as_open_mut().writer.state_mut().effect = ran.effect;
                indexed(ran.reply, entry)
            }
        };
        self.keep(entry, write.key.as_ref(), &reply)?;
        self.set_applied(entry);
        self.commit_entry(entry, reply)
    }

    /// Commits the transaction of one entry.
    fn commit_entry(&mut self, entry: &Entry, reply: WriteReply) -> Result<WriteReply, Error> {
        match self.commit()? {
            CommitOutcome::Yes => Ok(reply),
            CommitOutcome::HasSkipped => self.apply_again(entry),
            CommitOutcome::Failed(message) => self.apply_failed(entry, message),
        }
    }

    /// Undoes the transaction of one entry, and applies the entry once more: it may have to be skipped now.
    fn apply_again(&mut self, entry: &Entry) -> Result<WriteReply, Error> {
        self.rollback()?;
        if runs_outside_transaction(entry) {
            return self.apply_outside_transaction(entry);
        }
        self.apply_in_own_transaction(entry, SavepointPolicy::Careful, RetryState::default())
    }

    /// Applies one entry within the running transaction.
    fn apply_entry(
        &mut self,
        entry: &Entry,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        let skipped = self.is_skipped(entry);
        self.set_applied(entry);
        if skipped {
            self.mark_skipped(entry.position.index);
        }
        if skipped && is_skippable(entry) {
            return Ok(EntryOutcome::In(indexed(WriteReply::failed(SKIPPED, "skipped"), entry)));
        }
        let reply = match &entry.body {
            Body::Blank => WriteReply::default(),
            Body::Membership(bytes) => {
                let state = self.as_open_mut().writer.state_mut();
                state.membership = bytes.clone();
                state.membership_at = Some(entry.position);
                WriteReply::default()
            }
            Body::Command(command) => match &command.action {
                None | Some(Action::Verify(_)) => WriteReply::default(),
                Some(Action::Write(write)) => return self.apply_write(entry, write, savepoint_policy, retry_state),
                Some(Action::Skip(skip)) => self.apply_skip(entry, skip.index)?,
                Some(Action::Settings(settings)) => self.apply_settings(settings)?,
                Some(Action::Change(change)) => self.apply_change(change)?,
                Some(Action::Chunk(chunk)) => self.apply_chunk(entry, chunk)?,
                // Only reached if it is skipped: a load is applied alone otherwise.
                Some(Action::Load(_)) => WriteReply::default(),
                Some(Action::Transaction(transaction)) => {
                    return self.apply_transaction(entry, transaction, retry_state);
                }
                Some(Action::Abort(abort)) => return self.apply_abort(entry, abort),
            },
        };
        Ok(EntryOutcome::In(indexed(reply, entry)))
    }

    fn apply_write(
        &mut self,
        entry: &Entry,
        write: &WriteRequest,
        savepoint_policy: SavepointPolicy,
        retry_state: RetryState,
    ) -> Result<EntryOutcome, Error> {
        if let KeyClaim::Answered(reply) = self.claim(entry, write.key.as_ref())? {
            return Ok(EntryOutcome::In(reply));
        }
        let writer = &mut self.as_open_mut().writer;
        let conclusion = writer.run(write, savepoint_policy, retry_state)?;
        if self.skips.has_stopped() {
            return Ok(EntryOutcome::Undo(SavepointPolicy::Careful, RetryState::default()));
        }
        let writer = &mut self.as_open_mut().writer;
        let ran = match conclusion {
            Conclusion::Done(ran) => ran,
            Conclusion::NeedsCare => return Ok(EntryOutcome::Undo(SavepointPolicy::Careful, RetryState::default())),
            Conclusion::RolledBack(retry_state) => {
                return Ok(EntryOutcome::Undo(SavepointPolicy::Careful, retry_state));
            }
        };
        writer.state_mut().effect = ran.effect;
        self.note_upkeep(write);
        let reply = indexed(ran.reply, entry);
        self.keep(entry, write.key.as_ref(), &reply)?;
        Ok(EntryOutcome::In(reply))
    }

    /// Fixes the settings of the cluster. Later ones only change the version of SQLite, which the cluster switches as
    /// one (D11).
    fn apply_settings(&mut self, settings: &Settings) -> Result<WriteReply, Error> {
        let fixed = Settings::stored(&self.as_open().writer.state().settings);
        let same =
            |fixed: &Settings| fixed.foreign_keys == settings.foreign_keys && fixed.extensions == settings.extensions;
        if fixed.as_ref().is_some_and(|fixed| !same(fixed)) {
            return Ok(WriteReply::failed(SETTINGS_FIXED, "settings_fixed"));
        }
        self.store_settings(&Settings {
            auto_backups_off: fixed.as_ref().is_some_and(|fixed| fixed.auto_backups_off),
            captures_changes: fixed.map_or(settings.captures_changes, |fixed| fixed.captures_changes),
            ..settings.clone()
        })
    }

    /// Changes some of the settings, for the entries after this one.
    fn apply_change(&mut self, change: &SettingsChange) -> Result<WriteReply, Error> {
        // A change is only proposed once there are settings.
        let mut settings = Settings::stored(&self.as_open().writer.state().settings).unwrap_or_default();
        settings.foreign_keys = change.foreign_keys.unwrap_or(settings.foreign_keys);
        if let Some(set) = &change.extensions {
            settings.extensions = set.extensions.clone();
        }
        settings.auto_backups_off = change.auto_backups.map_or(settings.auto_backups_off, |on| !on);
        settings.captures_changes = change.captures_changes.unwrap_or(settings.captures_changes);
        self.store_settings(&settings)
    }

    fn store_settings(&mut self, settings: &Settings) -> Result<WriteReply, Error> {
        let writer = &mut self.as_open_mut().writer;
        writer.state_mut().settings = settings.encode_to_vec().into();
        writer.enforce_foreign_keys(settings.foreign_keys)?;
        Ok(WriteReply::default())
    }

    /// Reopens the database if the last entry has changed the extensions. The next one runs on a connection with
    /// exactly those in force.
    fn follow_extensions(&mut self) -> Result<(), Error> {
        let fixed = Settings::stored(&self.as_open().writer.committed().settings);
        if fixed.is_none_or(|fixed| fixed.extensions == self.options.extensions.in_force()) {
            return Ok(());
        }
        self.reopen()
    }

    /// Records that `entries` are about to be applied.
    fn note_running(&self, entries: &[Entry]) {
        if let [first, ..] = entries
            && let [.., last] = entries
        {
            self.guard.begin(first.position.index, last.position.index);
        }
    }

    /// Records the time if `write` is a VACUUM or ANALYZE.
    fn note_upkeep(&self, write: &WriteRequest) {
        let ([only], Some(shown)) = (&write.statements[..], &self.shown) else {
            return;
        };
        match only.sql.as_str() {
            "VACUUM" => shown.last_upkeep.lock().vacuum = Some(Instant::now()),
            "ANALYZE" => {
                shown.last_upkeep.lock().analyze = Some(Instant::now());
                self.as_open().checkpoints.renew_forks();
            }
            _ => {}
        }
    }

    /// Makes `entry` the last applied one.
    fn set_applied(&mut self, entry: &Entry) {
        let index = entry.position.index;
        self.collect_changes(index);
        let state = self.as_open_mut().writer.state_mut();
        if let Some(applied) = state.applied {
            assert!(
                index == applied.index + 1 && entry.position.term >= applied.term,
                "entry {index} of term {} does not follow {} of term {}, the last one applied",
                entry.position.term,
                applied.index,
                applied.term
            );
        }
        state.applied = Some(entry.position);
    }

    fn claim(&mut self, entry: &Entry, key: Option<&Key>) -> Result<KeyClaim, Error> {
        let open = self.as_open_mut();
        open.keys.claim(&open.writer, entry.position.index, key)
    }

    fn keep(&mut self, entry: &Entry, key: Option<&Key>, reply: &WriteReply) -> Result<(), Error> {
        let open = self.as_open_mut();
        open.keys.keep(&open.writer, entry.position.index, key, reply)
    }

    fn begin(&mut self) -> Result<(), Error> {
        self.as_open_mut().writer.begin()
    }

    /// Commits, unless an entry of the transaction is to be skipped.
    fn commit(&mut self) -> Result<CommitOutcome, Error> {
        let through = self.as_open().writer.state().applied.map_or(0, |at| at.index);
        if !self.seal(through) {
            return Ok(CommitOutcome::HasSkipped);
        }
        self.record_hash();
        self.write_changes(through);
        let open = self.as_open_mut();
        open.keys.write(&open.writer)?;
        let before_us = open.writer.committed().clock_us;
        match open.writer.commit()? {
            Ok(()) => {
                open.keys.committed();
                let now_us = open.writer.committed().clock_us;
                if let Some(shown) = self.shown.as_ref().filter(|_| now_us < before_us) {
                    shown.clocks.note_step_back(through, before_us, now_us);
                }
                self.publish();
                self.publish_hashes();
                self.publish_changes(through);
                Ok(CommitOutcome::Yes)
            }
            Err(error) => Ok(CommitOutcome::Failed(error.message)),
        }
    }

    /// Seals the entries through `through`, which are about to be committed. Returns false if one of them is to be
    /// skipped instead.
    fn seal(&self, through: u64) -> bool {
        let passed_over = &self.as_open().writer.state().skips;
        self.skips.seal(through, |index| passed_over.contains(&index))
    }

    fn rollback(&mut self) -> Result<(), Error> {
        self.pending_hashes.clear();
        self.undo_changes();
        let open = self.as_open_mut();
        open.keys.rolled_back();
        open.writer.rollback()
    }

    /// Undoes a batch that ran into a shortage. If there is too little room even for that, it is undone before the next
    /// batch.
    ///
    /// # Errors
    ///
    /// A failure of this node.
    fn undo_short(&mut self) -> Result<(), Error> {
        self.is_unfinished = true;
        match self.undo_unfinished() {
            Err(error) if error.may_succeed_later() => Ok(()),
            undone => undone,
        }
    }

    fn undo_unfinished(&mut self) -> Result<(), Error> {
        if !self.is_unfinished {
            return Ok(());
        }
        self.rollback()?;
        self.as_open_mut().writer.cut_wal()?;
        self.skips.unseal(self.applied().position.map_or(0, |at| at.index));
        self.is_unfinished = false;
        Ok(())
    }

    #[expect(clippy::expect_used, reason = "a failed replace stops the node")]
    fn as_open(&self) -> &Open {
        self.open.as_ref().expect("nothing is applied after a failed replace")
    }

    #[expect(clippy::expect_used, reason = "a failed replace stops the node")]
    fn as_open_mut(&mut self) -> &mut Open {
        self.open.as_mut().expect("nothing is applied after a failed replace")
    }
}

impl Drop for Applier {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.guard.note_panic();
        }
    }
}

impl Open {
    fn new(path: &Path, options: &Options, checkpoints: Checkpoints, skips: &Skips) -> Result<Self, Error> {
        let mut writer = Writer::open(path, options)?;
        if let Some(fixed) = Settings::stored(&writer.committed().settings) {
            writer.enforce_foreign_keys(fixed.foreign_keys)?;
            writer.capture_changes(fixed.captures_changes);
        }
        let applied = writer.committed().applied.map_or(0, |at| at.index);
        skips.attach(applied, writer.interrupt());
        Ok(Self {
            keys: Keys::load(&writer)?,
            checkpoints,
            writer,
        })
    }
}

impl Entry {
    /// Returns the action on the database; `None` if the entry is no command, or a command without an action.
    pub(crate) fn action(&self) -> Option<&Action> {
        match &self.body {
            Body::Blank | Body::Membership(_) => None,
            Body::Command(command) => command.action.as_ref(),
        }
    }
}

fn runs_outside_transaction(entry: &Entry) -> bool {
    load_of(entry).is_some()
        || may_change_connection(entry)
        || write_of(entry).is_some_and(Writer::runs_outside_transaction)
}

fn write_of(entry: &Entry) -> Option<&WriteRequest> {
    let Some(Action::Write(write)) = entry.action() else {
        return None;
    };
    Some(write)
}

fn indexed(mut reply: WriteReply, entry: &Entry) -> WriteReply {
    reply.index = entry.position.index;
    reply
}

/// Returns whether `entry` may put other extensions in force, or change whether row changes are captured.
fn may_change_connection(entry: &Entry) -> bool {
    match entry.action() {
        Some(Action::Settings(_)) => true,
        Some(Action::Change(change)) => change.extensions.is_some() || change.captures_changes.is_some(),
        _ => false,
    }
}
