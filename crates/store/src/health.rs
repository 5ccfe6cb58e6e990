//! Finds replicas that differ: nodes compare hashes, a majority decides which database is wrong, and its node gets
//! another.
//!
//! ```text
//!  apply ──► effect hash at each 256th index ──┐
//!  Verify entry ──► content hash, memory hash, ├─► state hashes ──► compared by all nodes ──► alarm, on every node
//!                   SQLite's own check ────────┘                              │ the minority
//!                                                                             ▼
//!    goes on ◄── another database in its place ◄── the leader's ◄── quarantine: nothing served, led or applied
//! ```
//!
//! Invariants:
//! * Only hashes of one kind and one index are compared. A majority of all voters decides; without one there is only an
//!   alarm.
//! * A node in quarantine votes and acknowledges entries, since its log is not affected. It serves no reads, sends its
//!   database to no other node and applies nothing. If it leads, it hands leadership over.
//! * A quarantine ends with the durable switch to another database, whenever a crash happens.
//! * A database that another node sent has one vote together with its original, until a verification confirms it.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use command::entry::Extension;
use parking_lot::Mutex;
use prost::Message;
use sqlite::limits::STACK_BYTES;
use sqlite::read::scheduler::{Work, step_back};
use sqlite::{Cancel, Content, Generation, SnapshotLimits, Verdict, Verified};
use statefile::Format;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tracing::{debug, error, info, warn};

use crate::apply::state_hash::{Kind, SOUND, StateHash, StateHashes, UNSOUND};
use crate::database::{Databases, blocking};
use crate::environment::Runner;
use crate::error::{Error, chain};
use crate::member::NodeId;

#[cfg(test)]
mod tests {
    mod health;
    mod quarantine;
    mod verify;
}

/// The result of comparing a node's database with those of other nodes, as far as it is known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatabaseHealth {
    /// The reason why this node is in quarantine; `None` if it is not.
    pub quarantine: Option<String>,
    /// Number of times that this process found the node in quarantine or put it there.
    pub quarantines: u64,
    /// The reason for the last of these quarantines; empty if there was none.
    pub last_quarantine: String,
    /// Number of alarms that this process has raised since replicas differ.
    pub alarms: u64,
    /// The text of the last alarm.
    pub last_alarm: Option<String>,
    /// Earlier alarms, oldest first; as many as `ALARMS_KEPT` in `health` allows.
    pub earlier_alarms: Vec<String>,
    /// Number of databases that replaced this node's while it was in quarantine.
    pub reseeds: u64,
    /// The latest effect hash that is compared.
    pub effect: Option<StateHash>,
    /// The latest content hash that is compared.
    pub content: Option<StateHash>,
    /// The latest hash of the stored keys and loads, taken at the same time.
    pub memory: Option<StateHash>,
    /// The result of SQLite's own check, taken at the same time.
    pub check: Option<StateHash>,
}

/// Number of alarms whose text is kept: more than a cluster raises before somebody looks. Older ones are only in the
/// log of the node.
const ALARMS_KEPT: usize = 16;

/// The health of this node's database, and the last reports of the other nodes. Shared by all tasks that compare or
/// report them.
#[derive(Debug, Default)]
pub(crate) struct ReplicaHealth {
    /// The quarantine of this node.
    pub quarantine: Quarantine,
    /// The state hashes of this node's database.
    pub state_hashes: Arc<StateHashes>,
    /// Number of alarms raised by this process.
    pub alarms: AtomicU64,
    /// Number of databases that replaced this node's database in quarantine.
    pub reseeds: AtomicU64,
    state: Mutex<State>,
    is_suspect: AtomicBool,
    is_verifying: AtomicBool,
    /// Set after spare processor time was not enough for a verification.
    is_busy: AtomicBool,
}

#[derive(Debug, Default)]
struct State {
    peers: BTreeMap<NodeId, HealthReport>,
    /// The latest alarms, oldest first.
    alarms: VecDeque<String>,
    /// The time at which this node last began to verify.
    verified: Option<Instant>,
    origin: Option<DatabaseOrigin>,
}

/// The state of a node's database, as the node last reported it.
#[derive(Clone, Debug, Default)]
pub(crate) struct HealthReport {
    /// The state hashes of the node's database.
    pub state_hashes: Vec<StateHash>,
    /// The reason why the node is in quarantine; `None` if it is not.
    pub quarantine: Option<String>,
    /// Number of times that the node's process has been in quarantine, and the reason for the last time. A quarantine
    /// may be over before another node asks.
    pub quarantines: (u64, String),
    /// True if the node requests a verification of all databases, because it has read damaged pages or has a database
    /// that another node sent.
    pub is_suspect: bool,
    /// The node that sent this node its database, until a verification has confirmed that.
    pub source: Option<NodeId>,
    /// Microseconds by which the node's clock is ahead of the clock of the node that asked; `None` if the answer does
    /// not tell.
    pub ahead_us: Option<i64>,
    /// The SQLite extensions that the node was started with; `None` if the answer does not tell.
    pub extensions: Option<Vec<Extension>>,
    /// Index of the last entry that the node has applied.
    pub applied: u64,
    /// Index of the entry that the node holds because it has ended the node's process.
    pub held: Option<u64>,
    /// Index of the last entry whose row changes were delivered, as far as the node knows.
    pub delivered: u64,
    /// True if the node asks for row changes to be captured.
    pub wants_changes: bool,
    /// The last term in which the node may have led before its process started; `u64::MAX` while clients wait there for writes.
    /// The node may have acknowledged entries through this term that it lacks now, or may be about to.
    pub led_term: u64,
}

impl ReplicaHealth {
    /// Reads from the data directory whether the `current` generation is in quarantine, and which node sent it.
    ///
    /// # Errors
    ///
    /// See [`Quarantine::open`] and [`DatabaseOrigin::read`].
    pub(crate) fn open(dir: &Path, current: &Generation) -> Result<Self, Error> {
        let quarantine = Quarantine::open(dir, current.number())?;
        let origin = match DatabaseOrigin::read(current.folder())? {
            KnownOrigin::Own => None,
            KnownOrigin::Sent(origin) => Some(origin),
            KnownOrigin::Useless(reason) => {
                quarantine.enter(current.number(), &reason);
                None
            }
        };
        Ok(Self {
            quarantine,
            is_suspect: AtomicBool::new(origin.is_some()),
            state: Mutex::new(State {
                origin,
                ..State::default()
            }),
            ..Self::default()
        })
    }

    /// Returns this node's report on its own database.
    pub(crate) fn report(&self) -> HealthReport {
        HealthReport {
            state_hashes: self.state_hashes.all(),
            quarantine: self.quarantine.reason(),
            quarantines: self.quarantine.entered(),
            is_suspect: self.is_suspect.load(Ordering::Relaxed),
            source: self.state.lock().origin.as_ref().map(|origin| origin.source),
            ahead_us: None,
            extensions: None,
            applied: 0,
            held: None,
            delivered: 0,
            wants_changes: false,
            led_term: 0,
        }
    }

    /// Stores the reports of the peers. Earlier reports of peers that did not answer are dropped.
    pub(crate) fn hear(&self, reports: BTreeMap<NodeId, HealthReport>) {
        self.state.lock().peers = reports;
    }

    /// Returns whether `peer` reported that it is in quarantine. Such a node must not become the leader.
    pub(crate) fn is_in_quarantine(&self, peer: NodeId) -> bool {
        let state = self.state.lock();
        state.peers.get(&peer).is_some_and(|report| report.quarantine.is_some())
    }

    /// Returns whether `peer` reported that it holds an entry that it cannot apply.
    pub(crate) fn holds_entry(&self, peer: NodeId) -> bool {
        let state = self.state.lock();
        state.peers.get(&peer).is_some_and(|report| report.held.is_some())
    }

    /// Returns whether one of `members` applies entries, according to its last report.
    pub(crate) fn any_applies(&self, members: impl IntoIterator<Item = NodeId>) -> bool {
        let state = self.state.lock();
        let applies = |report: &HealthReport| report.held.is_none() && report.quarantine.is_none();
        members.into_iter().any(|id| state.peers.get(&id).is_some_and(applies))
    }

    /// Returns whether `peer` has applied the entry at `index`, according to its last report.
    pub(crate) fn has_applied(&self, peer: NodeId, index: u64) -> bool {
        let state = self.state.lock();
        let has = |report: &HealthReport| report.applied >= index && report.quarantine.is_none();
        state.peers.get(&peer).is_some_and(has)
    }

    /// Raises an alarm: logs, counts and stores `text`.
    pub(crate) fn alarm(&self, text: String) {
        error!("replicas differ: {text}");
        self.alarms.fetch_add(1, Ordering::Relaxed);
        let alarms = &mut self.state.lock().alarms;
        if alarms.len() == ALARMS_KEPT {
            alarms.pop_front();
        }
        alarms.push_back(text);
    }

    /// Returns the health of this node's database, for the status.
    pub(crate) fn soundness(&self) -> DatabaseHealth {
        let (quarantines, last_quarantine) = self.quarantine.entered();
        let mut alarms = self.state.lock().alarms.clone();
        let last_alarm = alarms.pop_back();
        DatabaseHealth {
            quarantine: self.quarantine.reason(),
            quarantines,
            last_quarantine,
            alarms: self.alarms.load(Ordering::Relaxed),
            last_alarm,
            earlier_alarms: alarms.into(),
            reseeds: self.reseeds.load(Ordering::Relaxed),
            effect: self.state_hashes.last(Kind::Effect),
            content: self.state_hashes.last(Kind::Content),
            memory: self.state_hashes.last(Kind::Memory),
            check: self.state_hashes.last(Kind::Check),
        }
    }

    /// Requests a verification of all databases: SQLite read damaged pages here, or a peer found a fault in the
    /// database that this node sent.
    pub(crate) fn suspect(&self) {
        if !self.is_suspect.swap(true, Ordering::Relaxed) {
            warn!("pages of this node's database may be damaged: a verification is asked for");
        }
    }

    /// Returns the priority at which a verification runs on this node.
    fn verifies_as(&self) -> Work {
        match self.is_busy.load(Ordering::Relaxed) {
            true => Work::Transfer,
            false => Work::Spare,
        }
    }

    /// Gives verifications a share of the processors from now on, and requests one.
    fn verify_in_earnest(&self) {
        self.is_busy.store(true, Ordering::Relaxed);
        self.is_suspect.store(true, Ordering::Relaxed);
    }

    /// Stores the time at which a verification began.
    fn note_verification(&self) {
        self.state.lock().verified = Some(Instant::now());
    }

    /// Returns the time at which the last verification began here.
    pub(crate) fn last_verification(&self) -> Option<Instant> {
        self.state.lock().verified
    }

    /// Resets the state after the database `current` has durably replaced this node's.
    ///
    /// # Errors
    ///
    /// See [`DatabaseOrigin::read`].
    pub(crate) fn replaced(&self, current: &Generation) -> Result<(), Error> {
        {
            let mut state = self.state.lock();
            self.state_hashes.clear();
            state.origin = match DatabaseOrigin::read(current.folder())? {
                KnownOrigin::Sent(origin) => Some(origin),
                // Written a moment ago. The next start reads it again.
                KnownOrigin::Own | KnownOrigin::Useless(_) => None,
            };
            // A verification is to confirm it soon: until then the cluster has one independent copy less.
            self.is_suspect.store(state.origin.is_some(), Ordering::Relaxed);
        }
        if let Err(error) = self.quarantine.lift() {
            // The file names the previous generation, and so has no effect.
            warn!(%error, "a file of a quarantine that is over stays");
        }
        Ok(())
    }

    /// Gives this node's database its own vote, after other nodes have confirmed its hashes of `epoch`.
    pub(crate) fn confirm(&self, epoch: u64) {
        let mut state = self.state.lock();
        if self.state_hashes.epoch() == epoch
            && let Some(origin) = state.origin.take()
        {
            origin.forget();
        }
    }
}

/// Returns the name of a kind of hash for messages.
pub(crate) fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Effect => "the effect of the log",
        Kind::Content => "the content",
        Kind::Memory => "what is remembered of keys and loads",
        Kind::Check => "SQLite's check of the pages",
    }
}

const QUARANTINE_FILE: &str = "quarantine";
const QUARANTINE_FORMAT: Format = Format {
    magic: *b"QUORLQTN",
    version: 1,
};

/// The contents of the file `quarantine`.
#[derive(Clone, PartialEq, Eq, Message)]
struct QuarantineRecord {
    /// The generation of the database that is wrong.
    #[prost(uint64, tag = "1")]
    generation: u64,
    /// The reason for the quarantine, as text for a person.
    #[prost(string, tag = "2")]
    reason: String,
}

/// Keeps a node whose database is wrong from serving anything until another database has replaced it.
///
/// Stored in the file `quarantine` of the data directory, which names the wrong generation. The switch to another
/// generation ends the quarantine, so a crash leaves either state. The format is described in docs/internals/formats.md.
///
/// ```text
///  found wrong ──► file written, flushed ──► no reads, no lead, nothing applied ──► another generation ──► file removed
///                                                     a crash anywhere in between: found again at the start
/// ```
#[derive(Debug, Default)]
pub(crate) struct Quarantine {
    /// `None` where nothing is stored: in tests.
    path: Option<PathBuf>,
    /// True while `reason` is set. Read with every request.
    is_on: AtomicBool,
    reason: Mutex<Option<String>>,
    /// Number of times that this process found the node in quarantine or put it there, and the reason for the last
    /// time.
    entered: Mutex<(u64, String)>,
    /// The generation that the file names; `None` if there is no file, or an unreadable one.
    written: Mutex<Option<u64>>,
}

impl Quarantine {
    /// Reads from the data directory whether the current `generation` is in quarantine. Removes a file about another
    /// one.
    ///
    /// A damaged file was written by a node in quarantine, and keeps the node there.
    ///
    /// # Errors
    ///
    /// [`Error::Foreign`] for the file of a newer release; [`Error::Io`].
    pub(crate) fn open(dir: &Path, generation: u64) -> Result<Self, Error> {
        let path = dir.join(QUARANTINE_FILE);
        let (reason, written) = match QUARANTINE_FORMAT.read::<QuarantineRecord>(&path) {
            Ok(Some(record)) if record.generation == generation => (Some(record.reason), Some(generation)),
            Ok(Some(_)) => {
                statefile::remove(&path)?;
                (None, None)
            }
            Ok(None) => (None, None),
            Err(damage @ statefile::Error::Damaged { .. }) => (Some(unknown_reason(&damage)), None),
            Err(error) => return Err(error.into()),
        };
        if let Some(reason) = &reason {
            error!(%reason, "this node is in quarantine: it serves nothing until it is re-seeded");
        }
        let entered = reason.clone().map_or((0, String::new()), |reason| (1, reason));
        Ok(Self {
            path: Some(path),
            is_on: AtomicBool::new(reason.is_some()),
            reason: Mutex::new(reason),
            entered: Mutex::new(entered),
            written: Mutex::new(written),
        })
    }

    /// Returns the wrong generation and the reason from the file of a stopped node. Changes nothing.
    ///
    /// # Errors
    ///
    /// See [`Self::open`]; [`Error::Foreign`] for a damaged file as well.
    pub(crate) fn look(dir: &Path) -> Result<Option<(u64, String)>, Error> {
        let path = dir.join(QUARANTINE_FILE);
        match QUARANTINE_FORMAT.read::<QuarantineRecord>(&path) {
            Err(statefile::Error::Damaged { path, what }) => Err(Error::Foreign {
                what: format!("{what}: the node starts in quarantine"),
                path,
            }),
            read => Ok(read?.map(|record| (record.generation, record.reason))),
        }
    }

    /// Returns whether the node is in quarantine: it serves nothing, does not lead and applies nothing.
    pub(crate) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Acquire)
    }

    /// Returns the reason for the quarantine; `None` if the node is not in quarantine.
    pub(crate) fn reason(&self) -> Option<String> {
        self.reason.lock().clone()
    }

    /// Returns the number of times that this process found the node in quarantine or put it there, and the reason for
    /// the last time.
    fn entered(&self) -> (u64, String) {
        self.entered.lock().clone()
    }

    /// Puts this node into quarantine because of the database of `generation`. Durable on return, unless the disk
    /// refuses the file, which is logged. Blocks for two flushes.
    pub(crate) fn enter(&self, generation: u64, reason: &str) {
        if self.is_on() {
            return;
        }
        // In memory first: nothing is served from now on.
        *self.reason.lock() = Some(reason.to_owned());
        self.is_on.store(true, Ordering::Release);
        {
            let mut entered = self.entered.lock();
            *entered = (entered.0 + 1, reason.to_owned());
        }
        error!(%reason, "this node goes into quarantine, and serves nothing until it is re-seeded");
        self.keep(generation);
    }

    /// Makes the file name `generation`, the current one. The disk may have refused the file before, and a load that
    /// was being applied may have replaced the database that was found wrong. Blocks if there is something to write.
    pub(crate) fn keep(&self, generation: u64) {
        let mut written = self.written.lock();
        let Some(reason) = self.reason() else { return };
        let Some(path) = self.path.as_deref().filter(|_| *written != Some(generation)) else {
            return;
        };
        match QUARANTINE_FORMAT.write(path, &QuarantineRecord { generation, reason }) {
            Ok(()) => *written = Some(generation),
            Err(error) => {
                error!(%error, path = %path.display(), "quarantine not written, trying again: a restart would forget it");
            }
        }
    }

    /// Ends the quarantine after another generation has durably replaced the database.
    ///
    /// # Errors
    ///
    /// [`Error::Io`]: harmless, since the file names the previous generation.
    fn lift(&self) -> Result<(), Error> {
        // Locked to the end, so that the file is not written again meanwhile.
        let mut written = self.written.lock();
        if !self.is_on() {
            return Ok(());
        }
        *self.reason.lock() = None;
        self.is_on.store(false, Ordering::Release);
        *written = None;
        info!("quarantine is over");
        Ok(self.path.as_deref().map_or(Ok(()), statefile::remove)?)
    }
}

/// Returns the reason to report for a quarantine whose file is damaged.
fn unknown_reason(damage: &statefile::Error) -> String {
    format!(
        "{damage}, so that nobody knows any more why this node was in quarantine; where no other node could re-seed it, \
         remove that file"
    )
}

const ORIGIN_FILE: &str = "origin";
const ORIGIN_FORMAT: Format = Format {
    magic: *b"QUORLORG",
    version: 1,
};

/// The contents of the file `origin`.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct OriginRecord {
    /// The node that sent the database; 0 for an empty database that stands in for a lost one.
    #[prost(fixed64, tag = "1")]
    source: u64,
    /// Index of the last entry in the database.
    #[prost(uint64, tag = "2")]
    index: u64,
}

/// The origin of the current database, as far as it is known.
#[derive(Clone, Debug, PartialEq, Eq)]
enum KnownOrigin {
    /// This node applied all entries itself, or a verification has confirmed the database.
    Own,
    /// Another node sent it.
    Sent(DatabaseOrigin),
    /// The database must not be served, for this reason.
    Useless(String),
}

/// The origin of a database that came from another node, and that no verification has confirmed yet. Until then the two
/// databases count as one vote.
///
/// Stored in the file `origin` beside the database, in the folder of its generation, so that the switch to the
/// generation puts both into force at once. The format is described in docs/internals/formats.md.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DatabaseOrigin {
    /// The node that sent the database.
    pub source: NodeId,
    path: PathBuf,
}

impl DatabaseOrigin {
    /// Records in `folder`, whose database is about to become the current one, that `source` sent it, with all entries
    /// through `index`.
    ///
    /// # Errors
    ///
    /// Errors of the disk.
    pub(crate) fn note(folder: &Path, source: NodeId, index: u64) -> Result<(), Error> {
        let source = source.0;
        Ok(ORIGIN_FORMAT.write(&folder.join(ORIGIN_FILE), &OriginRecord { source, index })?)
    }

    /// Records in `folder`, whose empty database is about to become the current one, that it only stands in for a lost
    /// one.
    ///
    /// # Errors
    ///
    /// Errors of the disk.
    pub(crate) fn stand_in(folder: &Path) -> Result<(), Error> {
        Self::note(folder, NodeId(0), 0)
    }

    /// Reads the origin of the current database from its `folder`.
    ///
    /// # Errors
    ///
    /// [`Error::Foreign`] for the file of a newer release; [`Error::Io`].
    fn read(folder: &Path) -> Result<KnownOrigin, Error> {
        let path = folder.join(ORIGIN_FILE);
        Ok(match ORIGIN_FORMAT.read::<OriginRecord>(&path) {
            Ok(None) => KnownOrigin::Own,
            Ok(Some(OriginRecord { source: 0, .. })) => {
                KnownOrigin::Useless("its database could not be read, and an empty one stands in for it".to_owned())
            }
            Ok(Some(record)) => KnownOrigin::Sent(Self {
                source: NodeId(record.source),
                path,
            }),
            Err(damage @ statefile::Error::Damaged { .. }) => KnownOrigin::Useless(format!(
                "{damage}, so that nobody knows whether this database is more than an empty one that stands in for \
                 another; where no other node could re-seed it, look into it, and remove that file if it is"
            )),
            Err(error) => return Err(error.into()),
        })
    }

    /// Removes the record, after a verification has confirmed the database.
    fn forget(self) {
        info!("the database that another node sent is confirmed");
        if let Err(error) = statefile::remove(&self.path) {
            // After a restart the database is confirmed once more.
            warn!(%error, "the note on where the database came from stays");
        }
    }
}

/// Maximum time that a snapshot may be pinned. The WAL grows during that time.
const PINNED_MAX: Duration = Duration::from_secs(600);

/// Maximum time that a snapshot may be pinned by a verification that runs only in spare processor time. On a busy node
/// such a verification may not get far.
const PINNED_IN_SPARE_TIME_MAX: Duration = Duration::from_secs(60);

/// Verifies this node's database after the entry at `index`, which must be the last one applied. Takes a snapshot, then
/// hashes and checks it while writes go on.
///
/// ```text
///  …, entry, Verify ──► batch ends, commit ──► snapshot pinned ──► next batch, …
///                                                   └──► hashed and checked on a thread of its own ──► hashes stored
/// ```
///
/// Invariants:
/// * The hash is that of the state after the entry, whatever the batch boundaries.
/// * One verification runs at a time, for at most [`PINNED_MAX`], since the WAL cannot start over while a snapshot is
///   pinned (D10).
/// * The first verification uses spare processor time only. If that is not enough, all later ones get a share of the
///   processors.
/// * The thread only reads, and holds nothing that others wait for: it may be suspended at any moment.
pub(crate) async fn begin(databases: &Arc<Databases>, health: &Arc<ReplicaHealth>, runner: Runner, index: u64) {
    health.note_verification();
    if health.is_verifying.swap(true, Ordering::AcqRel) {
        // The damage may be newer than the snapshot of the other verification, so the node stays suspect.
        info!(index, "not verified here: another verification still runs");
        return;
    }
    health.is_suspect.store(false, Ordering::Relaxed);
    let epoch = health.state_hashes.epoch();
    let readers = databases.readers();
    let work = health.verifies_as();
    let bounds = SnapshotLimits {
        age_max: match work {
            Work::Spare => PINNED_IN_SPARE_TIME_MAX,
            Work::Query | Work::Transfer => PINNED_MAX,
        },
        cancel: Cancel::new(),
    };
    let pinned = blocking(runner, move || readers.pin_content(bounds)).await;
    let verification = Verification {
        health: health.clone(),
        epoch,
        index,
        work,
    };
    match pinned {
        Ok(Ok(content)) => verify(content, verification, runner),
        Ok(Err(error)) => verification.finish(Err(error)),
        Err(error) => debug!(%error, "not verified"),
    }
}

fn verify(content: Content, verification: Verification, runner: Runner) {
    if runner == Runner::Inline {
        let verified = content.verify();
        drop(content);
        return verification.finish(verified);
    }
    let work = verification.work;
    let (done, verified) = oneshot::channel();
    let thread = thread::Builder::new().name("verify".to_owned());
    let thread = thread.stack_size(STACK_BYTES);
    let started = thread.spawn(move || {
        step_back(work);
        let verified = content.verify();
        // The receiver is gone once the node stops.
        let _ = done.send((content, verified));
    });
    if let Err(error) = started {
        warn!(%error, "not verified: no thread could be started");
    }
    tokio::spawn(async move {
        let Ok((content, verified)) = verified.await else {
            return;
        };
        let noted = blocking(runner, move || {
            drop(content);
            verification.finish(verified);
        });
        if let Err(error) = noted.await {
            debug!(%error, "a verification not noted");
        }
    });
}

/// A verification under way. The next one may begin once this is dropped.
struct Verification {
    health: Arc<ReplicaHealth>,
    epoch: u64,
    index: u64,
    work: Work,
}

impl Verification {
    fn finish(self, verified: Result<Verified, sqlite::Error>) {
        let index = self.index;
        match verified {
            Ok(verified) => {
                // Before the content: hashes of damaged pages say nothing about other nodes.
                match &verified.verdict {
                    Verdict::Sound => self.record(Kind::Check, SOUND),
                    Verdict::Unsound(fault) => {
                        self.record(Kind::Check, UNSOUND);
                        warn!(index, fault, "SQLite finds fault with the database");
                    }
                    Verdict::Unknown(reason) => warn!(
                        index,
                        reason, "SQLite cannot check the database: its content alone is compared"
                    ),
                }
                self.record(Kind::Content, verified.content);
                self.record(Kind::Memory, verified.memory);
                info!(
                    index,
                    content = format!("{:016x}", verified.content),
                    sound = verified.verdict == Verdict::Sound,
                    "database verified"
                );
            }
            Err(error) if error.is_damage() => {
                self.record(Kind::Check, UNSOUND);
                warn!(index, error = chain(&error), "database verified: its pages are damaged");
            }
            Err(sqlite::Error::Expired { .. }) if self.work == Work::Spare => {
                info!(
                    index,
                    "the time that others left was not enough to verify the database: it is tried again, beside them"
                );
                self.health.verify_in_earnest();
            }
            // A snapshot that was cut, or a disk that failed: the next verification will tell.
            Err(error) => warn!(index, error = chain(&error), "database not verified this time"),
        }
    }

    fn record(&self, kind: Kind, hash: u64) {
        let index = self.index;
        self.health
            .state_hashes
            .note_since(self.epoch, StateHash { kind, index, hash });
    }
}

impl Drop for Verification {
    fn drop(&mut self) {
        self.health.is_verifying.store(false, Ordering::Release);
    }
}
