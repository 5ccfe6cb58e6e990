//! Loads whole databases: piece by piece through the log, or around it into a lone node (docs/internals/design-decisions.md#load-databases-through-the-log-in-chunks).

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use command::entry::{Action, Chunk, Command, Form, Load};
use command::request::{Key, WriteReply};
use log::Log;
use net::BoxFuture;
use parking_lot::Mutex;
use sqlite::Building;
use sqlite::transfer::load::{self, Upload, Use};
use tokio::time::Instant;
use tracing::info;

use crate::apply::load::Generations;
use crate::apply::{Applier, Switched};
use crate::database::{Databases, behind};
use crate::error::Error;
use crate::node::{Node, maintenance};
use crate::raft::codec;
use crate::raft::proposal::EntryPayload;

/// Bytes of the log that are read at a time after a restart.
const READ_BYTES: usize = 4 * 1024 * 1024;

/// Maximum time to wait until the log is purged after a boot. The boot is answered after that in any case.
const PURGE_WAIT_MAX: Duration = Duration::from_secs(10);

/// Length of a load's pause after each piece, as a multiple of the time that the piece took, if others write meanwhile.
/// So two of three flushes belong to the others, without 128 KiB of the load before them.
const YIELD_FACTOR: u32 = 2;

/// Maximum pause between two pieces, so that a load also makes progress on a busy node.
const YIELD_MAX: Duration = Duration::from_millis(100);

/// The reason why a node needs the database of another node after a power loss in the middle of a load.
pub const TORN: &str = "a power loss may have taken a part of what was gathered of a load, and has taken the end of the log, which \
                    would have it";

/// The error of a boot in a cluster of several nodes.
const NOT_ALONE: &str = "not single-node";

/// The code of a reply to the load of a file that no node can load.
pub const UNFIT: &str = "load_unfit";

/// Interval at which the log reports that a check still runs.
const CHECK_LOG_INTERVAL: Duration = Duration::from_secs(10);

impl Node {
    /// Returns a random number for a new load.
    pub fn draw_load(&self) -> u64 {
        self.inner.environment.random.next()
    }

    /// Stores a piece of a load on every node (leader only). Sending it again changes nothing. Waits after each piece
    /// while others write.
    ///
    /// # Errors
    ///
    /// See [`Node::write`].
    pub fn append_chunk(&self, chunk: Chunk, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            self.inner.check_room()?;
            let (began, taken) = (Instant::now(), self.inner.budget.taken());
            let reply = self.propose(Command::new(Some(Action::Chunk(chunk))), timeout).await?;
            if self.inner.budget.taken() > taken + 1 {
                tokio::time::sleep((began.elapsed() * YIELD_FACTOR).min(YIELD_MAX)).await;
            }
            Ok(reply)
        })
    }

    /// Loads the pieces that were stored, or discards them (leader only). A file is checked first, as thoroughly as
    /// writes rely on it, while others write; see [`Status::load_check`](crate::node::status::Status::load_check).
    ///
    /// # Errors
    ///
    /// See [`Node::write`]. The reply says if the file cannot be loaded.
    pub fn load(&self, loading: Loading, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            self.inner.raft_node.ensure_elected()?;
            if let Form::File | Form::Restore = loading.form {
                // Pieces that were stored while another node led are applied here before this entry.
                self.propose(Command::new(None), timeout).await?;
                if let Some(why) = self.unfit(&loading).await? {
                    // Without the key, since a repeated request would be answered that the file is loaded.
                    let given_up = Loading {
                        form: Form::Nothing,
                        key: None,
                        ..loading
                    };
                    self.propose_load(given_up, timeout).await?;
                    return Ok(WriteReply::failed(why, UNFIT));
                }
            }
            self.propose_load(loading, timeout).await
        })
    }

    /// Returns the reason why the stored pieces cannot be loaded. Returns `None` if they can be loaded, or if the reply
    /// to the load's entry will give the reason.
    async fn unfit(&self, loading: &Loading) -> Result<Option<String>, Error> {
        let turn = self.inner.load_checks.begin(loading.bytes).await;
        if !self.has_gathered(loading).await? {
            return Ok(None);
        }
        let (databases, load, ticker) = (self.inner.databases.clone(), loading.load, turn.ticker());
        let checked = behind(self.inner.environment.runner, move || {
            let path = load::path(&databases.home_folder(), load);
            let _use = Use::begin(&path);
            load::validate(&path, databases.options(), ticker)
        });
        match checked.await? {
            Ok(()) => Ok(None),
            // Another request to end this load came first, and removed the file.
            Err(_) if !self.has_gathered(loading).await? => Ok(None),
            Err(unfit @ sqlite::Error::Unfit(_)) => Ok(Some(unfit.to_string())),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns whether all pieces of a load are stored here.
    async fn has_gathered(&self, loading: &Loading) -> Result<bool, Error> {
        let load = loading.load;
        let gathered = self.inner.executor.run(move |applier| applier.gathered(load)).await;
        Ok(gathered.map_err(|error| Error::Stopped(error.to_string()))?? == Some(loading.bytes))
    }

    async fn propose_load(&self, mut loading: Loading, timeout: Duration) -> Result<WriteReply, Error> {
        self.limit(loading.key.as_mut());
        let load = Load {
            load: loading.load,
            bytes: loading.bytes,
            form: loading.form.into(),
            clock_us: self.inner.environment.clock.now_us(),
            seed: self.inner.environment.random.next(),
            key: loading.key,
        };
        self.propose(Command::new(Some(Action::Load(load))), timeout).await
    }

    /// Discards the loads of which no piece came after the entry at `index` (leader only): their clients have gone.
    ///
    /// # Errors
    ///
    /// See [`Node::write`].
    pub fn give_up_silent(&self, index: u64, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let silent = self
                .inner
                .executor
                .run(move |applier| applier.silent_since(index))
                .await;
            for load in silent.map_err(|error| Error::Stopped(error.to_string()))?? {
                let given_up = Loading {
                    load,
                    bytes: 0,
                    form: Form::Nothing,
                    key: None,
                };
                self.propose_load(given_up, timeout).await?;
                info!(load, "a load was given up that its client had left");
            }
            Ok(())
        })
    }

    /// Begins to receive a file for [`Node::boot`].
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`]; [`Error::Membership`] in a cluster of several nodes; [`sqlite::Error::Io`].
    pub fn begin_boot(&self) -> Result<Boot, Error> {
        self.ensure_lone_leader()?;
        let load = self.draw_load();
        let upload = Upload::new(load::path(&self.inner.databases.home_folder(), load))?;
        Ok(Boot { upload, load })
    }

    /// Replaces the database of this lone node with a file, around the log. Then purges the log, so that nodes that
    /// join later are sent the new database.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`]; [`Error::Membership`] in a cluster of several nodes; [`sqlite::Error::Unfit`]; see
    /// [`Node::write`].
    pub fn boot(&self, boot: Boot, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            self.ensure_lone_leader()?;
            let databases = self.inner.databases.clone();
            let bytes = boot.upload.bytes();
            let turn = self.inner.load_checks.begin(bytes).await;
            let ticker = turn.ticker();
            let checked = behind(self.inner.environment.runner, move || {
                boot.upload.finish(databases.options(), ticker)
            });
            checked.await??;
            drop(turn);
            let loading = Loading {
                load: boot.load,
                bytes,
                form: Form::Boot,
                key: None,
            };
            let reply = self.propose_load(loading, timeout).await?;
            if let Some(failure) = reply.error {
                return Err(Error::Membership(failure.message));
            }
            info!(bytes, index = reply.index, "booted");
            maintenance::purge_through(&self.inner, reply.index).await?;
            let purged = self.inner.raft_node.until(|metrics| {
                let at = metrics.purged.as_ref().map_or(0, |at| at.index);
                (at >= reply.index).then_some(())
            });
            // No error if it is not purged in time: a joiner that is sent the log stops at this entry, and is sent the
            // database.
            let _ = tokio::time::timeout(PURGE_WAIT_MAX, purged).await;
            Ok(())
        })
    }

    fn ensure_lone_leader(&self) -> Result<(), Error> {
        self.inner.raft_node.ensure_leads()?;
        if self.members().len() > 1 {
            return Err(Error::Membership(NOT_ALONE.to_owned()));
        }
        Ok(())
    }
}

/// A request to end a load.
#[derive(Clone, Debug)]
pub struct Loading {
    /// The load's number.
    pub load: u64,
    /// Bytes of all pieces together.
    pub bytes: u64,
    /// The form of the load: what the data is, and what happens to it.
    pub form: Form,
    /// Makes a retry harmless.
    pub key: Option<Key>,
}

/// A file that arrives for `/boot`.
pub struct Boot {
    /// The upload that holds the file's bytes.
    pub upload: Upload,
    load: u64,
}

/// The checks of files to load. One runs at a time, while others write.
#[derive(Default)]
pub(crate) struct LoadChecks {
    turn: tokio::sync::Mutex<()>,
    running: Mutex<Option<LoadCheck>>,
}

/// A check that runs, as `/status` shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadCheck {
    /// Bytes of the file.
    pub bytes: u64,
    /// When the check began.
    pub began: Instant,
}

/// The right to check a file. The check ends early once this is dropped, since nothing waits for its result any more.
struct CheckTurn<'c> {
    checks: &'c LoadChecks,
    check: LoadCheck,
    is_wanted: Arc<AtomicBool>,
    _turn: tokio::sync::MutexGuard<'c, ()>,
}

impl LoadChecks {
    /// Returns the check that runs now.
    pub fn running(&self) -> Option<LoadCheck> {
        *self.running.lock()
    }

    /// Waits until no other check runs, and begins one of a file of `bytes`.
    async fn begin(&self, bytes: u64) -> CheckTurn<'_> {
        let turn = self.turn.lock().await;
        let check = LoadCheck {
            bytes,
            began: Instant::now(),
        };
        *self.running.lock() = Some(check);
        CheckTurn {
            checks: self,
            check,
            is_wanted: Arc::new(AtomicBool::new(true)),
            _turn: turn,
        }
    }
}

impl CheckTurn<'_> {
    /// Returns a function that the check calls from time to time. It logs the progress, and returns whether to
    /// continue.
    fn ticker(&self) -> impl FnMut() -> bool + Send + 'static {
        let (is_wanted, LoadCheck { bytes, began }) = (Arc::clone(&self.is_wanted), self.check);
        let mut logged = began;
        move || {
            if logged.elapsed() >= CHECK_LOG_INTERVAL {
                logged = Instant::now();
                info!(
                    bytes,
                    seconds = began.elapsed().as_secs(),
                    "still checking a file to load"
                );
            }
            is_wanted.load(Ordering::Relaxed)
        }
    }
}

impl Drop for CheckTurn<'_> {
    fn drop(&mut self) {
        self.is_wanted.store(false, Ordering::Relaxed);
        *self.checks.running.lock() = None;
        let LoadCheck { bytes, began } = self.check;
        info!(bytes, ms = began.elapsed().as_millis() as u64, "checked a file to load");
    }
}

/// Lets `applier` apply loads, and stores again the pieces that the log still holds of unfinished ones.
///
/// Returns the reason why this node needs the database of another one, if it does. Stored pieces are flushed when the
/// log is purged, and the log still holds those that came later. But after a power loss the log may end before the last
/// entry that SQLite has applied. Then it lacks pieces that count as stored, and they may be lost.
///
/// # Errors
///
/// Errors of the log and of the disk.
pub(crate) fn resume(
    applier: &mut Applier,
    databases: &Arc<Databases>,
    log: &Log,
) -> Result<Option<&'static str>, Error> {
    applier.serve_loads(databases.clone());
    if !applier.has_loads()? {
        return Ok(None);
    }
    let position = applier.applied().position;
    let applied = position.map_or(0, |at| at.index);
    let state = log.state();
    let flushed = state.purged.map_or(0, |at| at.index);
    let is_held = position.is_none_or(|at| log.position_at(at.index).is_some_and(|held| held.term == at.term));
    let is_torn = !is_held && applier.has_gathered_after(flushed)?;
    let (mut next, last) = (
        state.purged.map_or(0, |at| at.index) + 1,
        state.last.map_or(0, |at| at.index),
    );
    let mut awaited = Vec::new();
    while next <= last {
        let records = log.read(next..last + 1, READ_BYTES)?;
        let Some(record) = records.last() else { break };
        next = record.position.index + 1;
        for record in records {
            let at = record.position;
            let entry = codec::entry(at, record.bytes).map_err(|source| Error::Io {
                what: format!("read entry {} of the log", at.index),
                source,
            })?;
            let EntryPayload::Normal(proposal) = &entry.payload else {
                continue;
            };
            match &proposal.command().action {
                Some(Action::Chunk(chunk)) if at.index <= applied => applier.gather_again(chunk)?,
                Some(Action::Load(load)) if at.index > applied => awaited.push(load.load),
                _ => {}
            }
        }
    }
    applier.sweep_loads(&awaited)?;
    Ok(is_torn.then_some(TORN))
}

impl Generations for Databases {
    fn home(&self) -> PathBuf {
        self.home_folder()
    }

    fn begin(&self) -> Result<Building, sqlite::Error> {
        Self::begin(self)
    }

    fn switch(&self, building: Building) -> Result<Switched, sqlite::Error> {
        Self::switch(self, building)
    }

    fn is_lone(&self, membership: &[u8]) -> bool {
        // Written by this program. Unreadable bytes would have been found at start.
        codec::stored_membership(membership).is_ok_and(|stored| stored.membership().nodes().count() == 1)
    }
}
