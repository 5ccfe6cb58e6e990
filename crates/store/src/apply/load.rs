//! Loads whole databases that arrive through the log (docs/internals/design-decisions.md#load-databases-through-the-log-in-chunks), and replaces the current database.
//!
//! ```text
//!  chunk ──► the file of the load, and the number of its valid bytes ──► committed with the transaction of the batch
//!  load  ──► text: runs in a transaction of its own
//!            file: gets the state after this entry, then replaces the current database
//! ```
//!
//! Invariants:
//! * The valid bytes of a file depend on the log alone (D3). The node that proposes a load has checked that the file is
//!   sound.
//! * A file is removed only once the entry that made it useless is durable.
//! * A file replaces the database only if its entry is not to be skipped by then, like any commit.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use command::entry::{Action, Chunk, Form, Load};
use command::fault;
use command::request::WriteReply;
use sqlite::transfer::load::{self, LoadFiles, StoredLoad};
use sqlite::{Building, Error, Generation, RetryState, SavepointPolicy, ScriptEnd, clock};

use crate::apply::checkpoint::{Checkpoints, START_FRAMES};
use crate::apply::idempotency::KeyClaim;
use crate::apply::{Applier, Entry, Open, indexed};

/// Maximum number of loads under way. A new load replaces the one that was used least recently.
const LOADS_MAX: usize = 2;

const GAP: &str =
    "this piece does not follow on what was gathered of its load: the load was given up, or a piece is missing";
const UNKNOWN: &str = "nothing was gathered under this load, or not all of it: begin it anew";
const NOT_ALONE: &str = "not single-node";
const NOT_BLANK: &str = "something was written to the database: it stays";

/// Text for error messages: the reason why the file of a load may be missing.
pub const ONLY_THE_BOOTED: &str = "only the node that was asked for /boot has it";

/// The code of a reply that refuses a load.
const REFUSED: &str = "load_refused";

/// Storage for the databases of a node, each in a folder of its own.
pub trait Generations: Send + Sync {
    /// Returns the folder of all databases.
    fn home(&self) -> PathBuf;
    /// Creates an empty folder for the next database.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    fn begin(&self) -> Result<Building, Error>;
    /// Makes `building` the current database, durably.
    ///
    /// # Errors
    ///
    /// [`Error::Io`]: after a shortage nothing has changed; anything else is fatal.
    fn switch(&self, building: Building) -> Result<Switched, Error>;
    /// Returns whether `membership`, in the encoding of consensus, has one node.
    fn is_lone(&self, membership: &[u8]) -> bool;
}

/// A database that has replaced another.
pub struct Switched {
    /// The current database.
    pub current: Generation,
    /// The previous one. Its folder stays while this is held.
    pub previous: Generation,
}

/// The outcome of an attempt to replace the database with the file of a load.
enum ExchangeOutcome {
    Done(WriteReply),
    /// The file cannot replace the database; a new transaction is open.
    Refused(WriteReply),
    /// The entry of the load is to be skipped.
    Undone,
}

/// The files of loads, and the storage for databases that are made from them.
pub(super) struct Loads {
    staging: LoadFiles,
    generations: Arc<dyn Generations>,
    /// Loads whose files are no longer needed, and the indexes of the entries that made them useless.
    useless: Vec<(u64, u64)>,
}

impl Applier {
    /// Applies chunks and loads from now on, with the databases of `generations`.
    pub fn serve_loads(&mut self, generations: Arc<dyn Generations>) {
        self.loads = Some(Loads {
            staging: LoadFiles::new(&generations.home()),
            generations,
            useless: Vec::new(),
        });
    }

    /// Returns whether the log must be read after a restart, because there are files or loads under way.
    ///
    /// # Errors
    ///
    /// Errors of the disk and of the database.
    pub fn has_loads(&self) -> Result<bool, Error> {
        let files = self.loads.as_ref().map(|loads| loads.staging.is_empty()).transpose()?;
        Ok(files == Some(false) || !self.as_open().writer.loads()?.is_empty())
    }

    /// Writes a chunk to its file again after a restart. The log still holds it, and its entry is applied.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn gather_again(&mut self, chunk: &Chunk) -> Result<(), Error> {
        let known = self.gathered(chunk.load)?;
        match &mut self.loads {
            Some(loads) if known.is_some_and(|bytes| end(chunk) <= bytes) => {
                loads.staging.write(chunk.load, chunk.offset, &chunk.bytes)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Schedules the removal of files after a restart: those of loads that are neither under way nor `awaited`.
    ///
    /// They stay until the entries that are applied by now are durable. After a power loss the database may be at an
    /// earlier entry, which still needs them.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn sweep_loads(&mut self, awaited: &[u64]) -> Result<(), Error> {
        let known = self.as_open().writer.loads()?;
        let applied = self.applied().position.map_or(0, |at| at.index);
        let is_needed = |load: &u64| awaited.contains(load) || known.iter().any(|under_way| under_way.id == *load);
        if let Some(loads) = &mut self.loads {
            let files = loads.staging.list()?.into_iter();
            loads
                .useless
                .extend(files.filter(|load| !is_needed(load)).map(|load| (load, applied)));
        }
        Ok(())
    }

    /// Returns the number of bytes gathered of a load; `None` if it is not under way.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn gathered(&self, load: u64) -> Result<Option<u64>, Error> {
        let loads = self.as_open().writer.loads()?;
        Ok(loads.iter().find(|known| known.id == load).map(|known| known.bytes))
    }

    /// Returns the loads under way that received no chunk after the entry at `index`.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn silent_since(&self, index: u64) -> Result<Vec<u64>, Error> {
        let loads = self.as_open().writer.loads()?.into_iter();
        Ok(loads.filter(|load| load.used <= index).map(|load| load.id).collect())
    }

    /// Returns whether a load is under way that received a chunk after the entry at `index`.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn has_gathered_after(&self, index: u64) -> Result<bool, Error> {
        Ok(self.as_open().writer.loads()?.iter().any(|load| load.used > index))
    }

    /// Flushes the files of loads. Must be called before the database is made durable, since the log is purged after
    /// that.
    pub(super) fn flush_loads(&mut self) -> Result<(), Error> {
        self.loads.as_mut().map_or(Ok(()), |loads| loads.staging.flush())
    }

    /// Removes useless files after the database was made durable through `index`.
    pub(super) fn remove_useless(&mut self, index: u64) -> Result<(), Error> {
        if self.loads.as_ref().is_none_or(|loads| loads.useless.is_empty()) {
            return Ok(());
        }
        let known = self.as_open().writer.loads()?;
        let Some(loads) = &mut self.loads else { return Ok(()) };
        let (gone, left) = loads.useless.drain(..).partition(|(_, since)| *since <= index);
        loads.useless = left;
        let gone: Vec<(u64, u64)> = gone;
        for (load, _) in gone {
            // A late first chunk may have begun the load again.
            if !known.iter().any(|under_way| under_way.id == load) {
                loads.staging.remove(load)?;
            }
        }
        Ok(())
    }

    /// Applies a chunk within the running transaction.
    pub(super) fn apply_chunk(&mut self, entry: &Entry, chunk: &Chunk) -> Result<WriteReply, Error> {
        let index = entry.position.index;
        let mut known = self.as_open().writer.loads()?;
        let gathered = known.iter().find(|load| load.id == chunk.load).map(|load| load.bytes);
        if chunk.offset > gathered.unwrap_or(0) {
            return Ok(WriteReply::failed(GAP, REFUSED));
        }
        if gathered.is_none() {
            known.sort_by_key(|load| load.used);
            let too_many = (known.len() + 1).saturating_sub(LOADS_MAX);
            for load in &known[..too_many] {
                self.give_up(index, load.id)?;
            }
        }
        let gathered = gathered.unwrap_or(0);
        if end(chunk) > gathered
            && let Some(loads) = &mut self.loads
        {
            loads.staging.write(chunk.load, chunk.offset, &chunk.bytes)?;
        }
        self.as_open().writer.keep_load(&StoredLoad {
            id: chunk.load,
            bytes: end(chunk).max(gathered),
            used: index,
        })?;
        Ok(WriteReply::default())
    }

    /// Applies the entry that ends a load, in transactions of its own.
    pub(super) fn apply_load(&mut self, entry: &Entry, load: &Load) -> Result<WriteReply, Error> {
        if self.is_skipped(entry) {
            return self.apply_in_own_transaction(entry, SavepointPolicy::Quick, RetryState::default());
        }
        self.begin()?;
        if let KeyClaim::Answered(reply) = self.claim(entry, load.key.as_ref())? {
            self.give_up(entry.position.index, load.load)?;
            self.set_applied(entry);
            return self.commit_entry(entry, reply);
        }
        let reply = match load.form() {
            Form::Nothing => WriteReply::default(),
            Form::Restore if self.as_open().writer.committed().clock_us != 0 => WriteReply::failed(NOT_BLANK, REFUSED),
            Form::File | Form::Restore | Form::Text if self.gathered(load.load)? != Some(load.bytes) => {
                WriteReply::failed(UNKNOWN, REFUSED)
            }
            Form::Boot if !self.is_lone() => WriteReply::failed(NOT_ALONE, REFUSED),
            Form::Text => self.run_text(load)?,
            Form::File | Form::Restore | Form::Boot => match self.exchange(entry, load)? {
                ExchangeOutcome::Done(reply) => return Ok(reply),
                ExchangeOutcome::Refused(reply) => reply,
                ExchangeOutcome::Undone => return self.apply_again(entry),
            },
        };
        if self.skips.has_stopped() {
            return self.apply_again(entry);
        }
        let reply = indexed(reply, entry);
        // A load that was given up or refused has written nothing: a blank database stays blank.
        if load.form() != Form::Nothing && reply.error.is_none() {
            self.advance_clock(load.clock_us);
        }
        self.give_up(entry.position.index, load.load)?;
        self.keep(entry, load.key.as_ref(), &reply)?;
        self.set_applied(entry);
        self.commit_entry(entry, reply)
    }

    fn run_text(&mut self, load: &Load) -> Result<WriteReply, Error> {
        let path = self.path_of(load);
        let file = File::open(&path).map_err(Error::io(format!("open {}", path.display())))?;
        let writer = &mut self.as_open_mut().writer;
        let ran = match writer.run_script(&mut file.take(load.bytes), load.clock_us, load.seed)? {
            ScriptEnd::Done(ran) => ran,
            ScriptEnd::RolledBack(ran) => {
                self.rollback()?;
                self.begin()?;
                ran
            }
        };
        self.as_open_mut().writer.state_mut().effect = ran.effect;
        Ok(ran.reply)
    }

    /// Replaces the database with the gathered file, in the state after this entry.
    fn exchange(&mut self, entry: &Entry, load: &Load) -> Result<ExchangeOutcome, Error> {
        let Some(loads) = &mut self.loads else {
            return Ok(ExchangeOutcome::Refused(WriteReply::failed(UNKNOWN, REFUSED)));
        };
        // The file becomes the database: closing it later would drop the locks of every connection to that.
        loads.staging.close(load.load);
        let (path, generations) = (loads.staging.path(load.load), Arc::clone(&loads.generations));
        if !path.is_file() {
            return Err(missing(entry, &path));
        }
        let reply = indexed(WriteReply::default(), entry);
        self.advance_clock(load.clock_us);
        self.as_open().writer.forget_load(load.load)?;
        self.keep(entry, load.key.as_ref(), &reply)?;
        self.set_applied(entry);
        load::exclusively(&path, |is_used| {
            let building = generations.begin()?;
            load::bring(&path, &building, is_used)?;
            let open = self.as_open();
            open.keys.write(&open.writer)?;
            let adopted = open.writer.adopt(&building.database(), &self.options);
            self.rollback()?;
            match adopted {
                Ok(()) => {}
                Err(Error::Unfit(why)) => {
                    self.begin()?;
                    let text = Error::Unfit(why).to_string();
                    return Ok(ExchangeOutcome::Refused(WriteReply::failed(text, REFUSED)));
                }
                Err(error) => return Err(error),
            }
            if !self.seal(entry.position.index) {
                return Ok(ExchangeOutcome::Undone);
            }
            self.replace(|| generations.switch(building))?;
            self.reset_changes(entry.position.index);
            self.record_hash();
            self.publish_hashes();
            if let Some(loads) = &mut self.loads {
                loads.staging.remove(load.load).map_err(Error::lasting)?;
            }
            Ok(ExchangeOutcome::Done(reply))
        })
    }

    /// Forgets a load within the running transaction. Its file is removed later.
    fn give_up(&mut self, index: u64, load: u64) -> Result<(), Error> {
        self.as_open().writer.forget_load(load)?;
        if let Some(loads) = &mut self.loads {
            loads.useless.push((load, index));
        }
        Ok(())
    }

    fn path_of(&self, load: &Load) -> PathBuf {
        let staging = self.loads.as_ref().map(|loads| loads.staging.path(load.load));
        staging.unwrap_or_default()
    }

    fn is_lone(&self) -> bool {
        let membership = &self.as_open().writer.state().membership;
        self.loads
            .as_ref()
            .is_some_and(|loads| loads.generations.is_lone(membership))
    }

    /// Sets the time of the entry, which is alone in its transaction, whether its text has set it or not.
    fn advance_clock(&mut self, clock_us: i64) {
        let writer = &mut self.as_open_mut().writer;
        writer.state_mut().clock_us = clock::following(writer.committed().clock_us, clock_us);
    }

    /// Replaces the database with the one that `exchange` puts in its place.
    ///
    /// # Errors
    ///
    /// Errors of `exchange` and of [`sqlite::Writer::open`]. After a shortage in `exchange` nothing has changed. After
    /// any other error the applier is useless, and the node must stop.
    pub fn replace(&mut self, exchange: impl FnOnce() -> Result<Switched, Error>) -> Result<(), Error> {
        self.before = self.applied();
        let Switched { current, previous } = exchange()?;
        let checkpoints = self.close()?;
        // The folder is removed now, unless it is still read.
        drop(previous);
        self.open_next(&current.database(), checkpoints)?;
        fault!(ForgetKey, self.forget_keys()?);
        Ok(())
    }

    /// Closes the database and opens it again.
    pub(super) fn reopen(&mut self) -> Result<(), Error> {
        self.before = self.applied();
        let writer = &mut self.as_open_mut().writer;
        // A power loss may have taken one frame of the WAL and left those after it. Entries that were applied again
        // since have written that frame anew: SQLite would take those after it for committed.
        writer.cut_wal().map_err(Error::lasting)?;
        let path = writer.path().to_owned();
        let checkpoints = self.close()?;
        self.open_next(&path, checkpoints)
    }

    fn close(&mut self) -> Result<Checkpoints, Error> {
        match self.open.take() {
            Some(open) => open.checkpoints.join(),
            None => Ok(Checkpoints::new(START_FRAMES)),
        }
    }

    fn open_next(&mut self, path: &Path, checkpoints: Checkpoints) -> Result<(), Error> {
        let opened = Open::new(path, &self.options, checkpoints, &self.skips);
        self.open = Some(opened.map_err(Error::lasting)?);
        self.publish();
        Ok(())
    }

    /// Forgets all clients' keys. A fault for the simulator.
    #[cfg(debug_assertions)]
    fn forget_keys(&mut self) -> Result<(), Error> {
        self.begin()?;
        let open = self.as_open_mut();
        while let Some(first) = open.writer.first_key()? {
            open.writer.forget_key(first.index)?;
        }
        self.commit().map(drop)
    }
}

/// Returns the load that an entry ends.
pub(super) fn load_of(entry: &Entry) -> Option<&Load> {
    let Some(Action::Load(load)) = entry.action() else {
        return None;
    };
    Some(load)
}

/// Returns the error for an entry whose file was removed, or has never been on this node.
fn missing(entry: &Entry, path: &Path) -> Error {
    Error::Unsound {
        what: format!("load entry {}", entry.position.index),
        message: format!(
            "{} is not there: {ONLY_THE_BOOTED}, or it was removed; this node must have the database of another one",
            path.display()
        ),
    }
}

fn end(chunk: &Chunk) -> u64 {
    chunk.offset.saturating_add(chunk.bytes.len() as u64)
}
