//! Checks the data directory of a stopped node: whether each file is sound, and whether they agree.
//!
//! ```text
//!  lock ─► identity ─► log: segments, records, vote ─► pointer ─► quarantine ─► WAL ─► database ─► leftovers ─► agreement
//! ```
//!
//! Only [`rebuild_indexes`] changes anything.
//!
//! The check reads the files with the code of a start, up to the point where a start would change them. It reports damage where
//! a start would refuse the files, and a remark where a start would cut, discard or fetch data again.

use std::io;
use std::path::Path;
use std::sync::Arc;

use command::Position;
use log::recovery::{Checked, CheckedSegment, Shown};
use log::{FsDisk, Record};
use sqlite::check::LoadFile;
use sqlite::system_tables::{Found, State};
use sqlite::transfer::load::StoredLoad;
use sqlite::{Options, Writer, check};

use crate::error::Error;
use crate::health::Quarantine;
use crate::member::NodeId;
use crate::raft::codec;
use crate::recovery::identity::{self, Identity};
use crate::recovery::{self, Pair, foreign};

/// The name of the log's folder in a data directory.
const LOG_FOLDER: &str = "log";

/// Number of entries with unreadable bytes that are reported one by one.
const UNREADABLE_MAX: usize = 10;

const REJOIN: &str = "check the disk, then move the data directory away, keep it, and let the node join again with an empty one; \
                      a node that is alone starts with an empty one, and a backup is loaded into it";
const REBUILD: &str = "nothing, if other nodes are sound: this one gets their database once a write meets the damage; a node that \
                       is alone: `quorlited check --reindex` makes damaged indexes anew, see docs/operations/disaster-recovery.md";
const REPLACE_FILE: &str = "check the disk, then restore this file from a copy of it, or move the data directory away, keep it, \
                            and let the node join again with an empty one";
const OWN_LOG: &str = "put back this node's own log, or move the data directory away, keep it, and let the node join again with \
                       an empty one";
const RESTORE_IDENTITY: &str =
    "restore the file from a copy of it, or move the data directory away and let the node join anew";
const RESTORE_BOTH: &str = "restore log and database from one moment, or move the data directory away, keep it, and let the node \
                            join again with an empty one";

/// A part of the data directory that is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The lock, which shows whether a process uses the directory.
    Lock,
    /// The identity of the node.
    Identity,
    /// The promise that binds the node while a cluster is formed.
    Promise,
    /// The segments of the log, its records and its vote.
    Log,
    /// The file that names the current database.
    Pointer,
    /// The file that marks the current database as wrong.
    Quarantine,
    /// SQLite's WAL: the changes that are not yet copied to the database.
    Wal,
    /// The database itself.
    Database,
    /// The agreement of log and database: they must be of one node and one moment.
    Agreement,
    /// Files that the next start removes, or completes from the log.
    Leftovers,
}

impl Part {
    /// Returns the name of the part, as it is printed.
    pub fn name(self) -> &'static str {
        match self {
            Self::Lock => "lock",
            Self::Identity => "identity",
            Self::Promise => "promise",
            Self::Log => "log",
            Self::Pointer => "pointer",
            Self::Quarantine => "quarantine",
            Self::Wal => "wal",
            Self::Database => "database",
            Self::Agreement => "agreement",
            Self::Leftovers => "leftovers",
        }
    }
}

/// The state of a part that was checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The part is as it should be.
    Sound,
    /// The part is in a state that a crash may leave behind. The next start deals with it.
    Remark,
    /// The node must not start on it.
    Damaged,
}

/// The result of one step of the check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The part that was checked.
    pub part: Part,
    /// The state of the part.
    pub verdict: Verdict,
    /// A description of what was found.
    pub text: String,
    /// The path of the file.
    pub file: Option<String>,
    /// Offset in the file at which the damage begins.
    pub offset: Option<u64>,
    /// The way out of damage.
    pub remedy: Option<String>,
}

impl Finding {
    /// Creates a finding without a file or a remedy. Public for parts that are checked outside this crate.
    pub fn new(part: Part, verdict: Verdict, text: impl Into<String>) -> Self {
        Self {
            part,
            verdict,
            text: text.into(),
            file: None,
            offset: None,
            remedy: None,
        }
    }

    /// Sets the file to the one at `path`.
    #[must_use]
    pub fn of(self, path: &Path) -> Self {
        Self {
            file: Some(path.display().to_string()),
            ..self
        }
    }

    /// Sets the file to the one at `path`, and the offset in it.
    #[must_use]
    pub fn at(self, path: &Path, offset: u64) -> Self {
        Self {
            offset: Some(offset),
            ..self.of(path)
        }
    }
}

/// A receiver for the findings and the progress of a check. Called only from the thread that runs the check.
pub trait Listener: Send + Sync + 'static {
    /// Receives the result of one step.
    fn found(&self, finding: Finding);
    /// Reports that the check still reads `what`. Called often.
    fn goes_on(&self, what: &str);
}

/// Checks the data directory `dir`, whose node is stopped, and keeps a node from starting there meanwhile.
///
/// Blocks for as long as it takes to read everything.
///
/// # Errors
///
/// [`Error::Locked`] while a node runs there; [`Error::Foreign`] for the directory of another system, an empty one, and one of a
/// newer release; [`Error::Io`], [`Error::Log`] and [`Error::Sqlite`] when the disk cannot be read.
pub fn check(dir: &Path, listener: Arc<dyn Listener>) -> Result<(), Error> {
    if !dir.is_dir() {
        return Err(foreign(dir, "is not there, or no directory"));
    }
    identity::refuse_foreign(dir)?;
    let lock = identity::lock_unchanged(dir)?;
    let identity = match identity::read(dir) {
        Ok(None) => return Err(foreign(dir, "holds nothing of a node")),
        Ok(identity) => identity,
        Err(Error::Foreign { path, what }) => {
            let damage = damaged(Part::Identity, what, RESTORE_IDENTITY);
            listener.found(damage.at(&path, 0));
            None
        }
        Err(error) => return Err(error),
    };
    let used = match lock {
        Some(_) => "no process uses the directory",
        None => "no node ever started here: there is no lock to hold",
    };
    listener.found(sound(Part::Lock, used));
    let id = identity.as_ref().map(Identity::id);
    if let Some(id) = id {
        listener.found(sound(Part::Identity, format!("node {id}")));
    }
    let salt = identity.map(|identity| identity.salt);
    let log = check_log(dir, salt, listener.as_ref())?;
    let state = check_database(dir, &listener)?;
    check_agreement(dir, id, &log, state.as_ref(), listener.as_ref())
}

/// Rebuilds the indexes of the database in `dir` from their tables, if the database is sound afterwards. Its node must be stopped.
///
/// Blocks for as long as it takes to sort and to check all indexes.
///
/// # Errors
///
/// [`Error::Sqlite`] when anything else is damaged, or the database cannot be opened. Nothing was changed then. Otherwise as
/// [`check`].
pub fn rebuild_indexes(dir: &Path) -> Result<(), Error> {
    identity::refuse_foreign(dir)?;
    let _lock = identity::lock_unchanged(dir)?;
    let Some((_, path)) = check::folder(dir)?.current else {
        return Err(foreign(dir, "holds no database"));
    };
    let mut writer = Writer::open(&path, &Options::default())?;
    Ok(writer.rebuild_indexes()?)
}

/// The facts about the log with which the database must agree.
struct CheckedLog {
    purged: Option<Position>,
    last: Option<Position>,
    /// The term of the vote; `None` when it does not decode.
    voted: Option<u64>,
    /// The first position of each term.
    terms: Vec<Position>,
    is_sound: bool,
}

impl CheckedLog {
    /// Returns the term of the record at `index`.
    fn term_at(&self, index: u64) -> Option<u64> {
        if let Some(purged) = self.purged.filter(|purged| purged.index == index) {
            return Some(purged.term);
        }
        self.last.filter(|last| index <= last.index)?;
        let mut runs = self.terms.iter().rev();
        runs.find(|run| run.index <= index).map(|run| run.term)
    }
}

/// Checks the log in `dir`. `salt` is that of its node, if it is known.
fn check_log(dir: &Path, salt: Option<u64>, listener: &dyn Listener) -> Result<CheckedLog, Error> {
    let folder = dir.join(LOG_FOLDER);
    if !folder.is_dir() {
        listener.found(remark(Part::Log, "there is no log yet").of(&folder));
        return Ok(CheckedLog {
            purged: None,
            last: None,
            voted: Some(0),
            terms: Vec::new(),
            is_sound: true,
        });
    }
    let disk = FsDisk::read_only(&folder);
    let mut findings = Vec::new();
    let checked = log::recovery::check(&disk, &mut |shown| match shown {
        Shown::Segment(read) => {
            listener.found(segment(read));
            findings.extend(salt.filter(|salt| *salt != read.salt).map(|salt| stranger(read, salt)));
        }
        Shown::Record(file, offset, record) => {
            listener.goes_on("the log's entries are read");
            if findings.len() < UNREADABLE_MAX {
                findings.extend(unreadable(file, offset, record));
            }
        }
    })?;
    findings.extend(checked.damage.iter().map(of_log));
    findings.extend(backwards(&checked.terms));
    let voted = vote(&checked, &mut findings);
    for torn in &checked.torn {
        let text = format!(
            "torn tail of {} records, none of which was acknowledged: the next start cuts it",
            torn.frames
        );
        listener.found(remark(Part::Log, text).at(Path::new(&torn.file), torn.offset));
    }
    for name in &checked.recycled_segments {
        listener.found(sound(Part::Log, "kept to be written again").of(&folder.join(name)));
    }
    let at = |position: Option<Position>| position.map_or("nothing".to_owned(), |at| at.to_string());
    let text = format!(
        "{} segments, purged through {}, last {}, committed {}, vote of term {}",
        checked.segments.len(),
        at(checked.purged),
        at(checked.last),
        at(checked.committed),
        voted.map_or("unknown".to_owned(), |term| term.to_string())
    );
    let is_sound = findings.is_empty();
    if is_sound {
        listener.found(sound(Part::Log, text).of(&folder));
    }
    findings.into_iter().for_each(|finding| listener.found(finding));
    Ok(CheckedLog {
        purged: checked.purged,
        last: checked.last,
        voted,
        terms: checked.terms,
        is_sound,
    })
}

fn segment(read: &CheckedSegment) -> Finding {
    let records = match read.records {
        Some((first, last)) => format!("records {first} to {last}"),
        None => "no records".to_owned(),
    };
    sound(Part::Log, format!("{} bytes, {records}", read.bytes)).of(Path::new(&read.file))
}

fn stranger(read: &CheckedSegment, salt: u64) -> Finding {
    let (writer, own) = (NodeId(read.salt), NodeId(salt));
    let text = format!("it was written by node {writer}, and this is {own}");
    damaged(Part::Log, text, OWN_LOG).at(Path::new(&read.file), 0)
}

fn unreadable(file: &str, offset: u64, record: &Record) -> Option<Finding> {
    let error = codec::entry(record.position, record.bytes.clone()).err()?;
    Some(damaged(Part::Log, error.to_string(), REPLACE_FILE).at(Path::new(file), offset))
}

fn of_log(error: &log::Error) -> Finding {
    match error {
        log::Error::Damaged { file, offset, found } => {
            damaged(Part::Log, found.clone(), REPLACE_FILE).at(Path::new(file), *offset)
        }
        log::Error::Unknown { file, what, remedy, .. } => {
            damaged(Part::Log, format!("it has {what}"), remedy).of(Path::new(file))
        }
        log::Error::Io { .. }
        | log::Error::Closed
        | log::Error::Failed { .. }
        | log::Error::OutOfOrder { .. }
        | log::Error::TooLarge { .. } => Finding::new(Part::Log, Verdict::Damaged, error.to_string()),
    }
}

/// Returns a finding if the term falls from one record to the next.
fn backwards(terms: &[Position]) -> Option<Finding> {
    let pair = terms.windows(2).find(|pair| pair[1].term < pair[0].term)?;
    let text = format!("record {} follows one of the later term {}", pair[1], pair[0].term);
    Some(damaged(Part::Log, text, OWN_LOG))
}

/// Returns the term of the vote. Adds a finding if it is lower than that of the last record: the vote of a term is flushed before
/// the first record of that term is written.
fn vote(checked: &Checked, findings: &mut Vec<Finding>) -> Option<u64> {
    let voted = match checked.vote.as_deref().map(codec::vote).transpose() {
        Ok(vote) => vote.map_or(0, |vote| vote.leader_id.term),
        Err(error) => {
            findings.push(damaged(Part::Log, error.to_string(), OWN_LOG));
            return None;
        }
    };
    if let Some(last) = checked.last.filter(|last| last.term > voted) {
        let text = format!("its last record, {last}, is of a later term than its vote, {voted}");
        findings.push(damaged(Part::Log, text, OWN_LOG));
    }
    Some(voted)
}

/// Checks the database and the files that belong to it. Returns its row in `sqlite_quorlite`, if that can be read.
fn check_database(dir: &Path, listener: &Arc<dyn Listener>) -> Result<Option<State>, Error> {
    let Some(folder) = unless_damaged(check::folder(dir), Part::Pointer, listener.as_ref())? else {
        return Ok(None);
    };
    for path in &folder.leftovers {
        let text = "is of no use any more: the next start removes it";
        listener.found(remark(Part::Leftovers, text).of(path));
    }
    let Some((number, path)) = folder.current else {
        listener.found(remark(Part::Pointer, "there is no database yet"));
        return Ok(None);
    };
    listener.found(sound(Part::Pointer, format!("database {number} counts")));
    check_quarantine(dir, number, listener.as_ref())?;
    check_wal(&path, listener.as_ref())?;
    let ticker = Arc::clone(listener);
    let tick = move || ticker.goes_on("SQLite checks the database");
    let Some(checked) = unless_damaged(check::database(&path, tick), Part::Database, listener.as_ref())? else {
        return Ok(None);
    };
    for fault in &checked.faults {
        let damage = damaged(Part::Database, fault.text.clone(), REBUILD).of(&path);
        listener.found(Finding {
            offset: fault.offset,
            ..damage
        });
    }
    let size = format!("{} pages of {} bytes", checked.pages, checked.page_bytes);
    if checked.faults.is_empty() {
        listener.found(sound(Part::Database, format!("{size}, integrity_check ok")).of(&path));
    }
    report_loads(&checked.loads, &folder.loads, listener.as_ref());
    report_state(&path, checked.found, checked.faults.is_empty(), listener.as_ref())
}

/// Reports what the next start will do with the quarantine file, if the current database is `number`.
fn check_quarantine(dir: &Path, number: u64, listener: &dyn Listener) -> Result<(), Error> {
    let finding = match Quarantine::look(dir) {
        Ok(None) => sound(Part::Quarantine, "none: nobody has found the database wrong"),
        Ok(Some((wrong, reason))) if wrong == number => {
            let text = format!("database {number} is wrong, and serves nothing until the leader re-seeds it: {reason}");
            remark(Part::Quarantine, text)
        }
        Ok(Some((wrong, _))) => {
            let text = format!("it is about database {wrong}, which was replaced: the next start removes it");
            remark(Part::Leftovers, text)
        }
        Err(Error::Foreign { path, what }) => damaged(Part::Quarantine, what, REJOIN).of(&path),
        Err(error) => return Err(error),
    };
    listener.found(finding);
    Ok(())
}

fn check_wal(database: &Path, listener: &dyn Listener) -> Result<(), Error> {
    let Some(wal) = unless_damaged(check::wal(database), Part::Wal, listener)? else {
        return Ok(());
    };
    let Some(wal) = wal else {
        listener.found(sound(Part::Wal, "none, and none is needed"));
        return Ok(());
    };
    let text = format!(
        "{} bytes: frames 1 to {} are good, {} of them committed; the first {} must be",
        wal.bytes, wal.frames, wal.committed, wal.high_water
    );
    listener.found(sound(Part::Wal, text).of(&wal.path));
    let uncommitted = wal.frames - wal.committed;
    if uncommitted > 0 || wal.behind > 0 {
        let text = format!(
            "{uncommitted} frames of a transaction that did not end, and {} from one that is bad: torn by a crash, or \
             damaged; the log has what they held, unless it disagrees below",
            wal.behind
        );
        let torn = remark(Part::Wal, text);
        listener.found(torn.at(&wal.path, wal.end));
    }
    Ok(())
}

/// Reports what `sqlite_quorlite` contains, and returns it if it can be read.
fn report_state(path: &Path, found: Found, is_whole: bool, listener: &dyn Listener) -> Result<Option<State>, Error> {
    match found {
        Found::Ours(state) => {
            let applied = state
                .applied
                .map_or("nothing".to_owned(), |at| format!("entry {}.{}", at.term, at.index));
            listener.found(sound(Part::Database, format!("it has applied {applied}")));
            Ok(Some(state))
        }
        Found::Newer(version) => {
            let what = format!("was written by a newer release (version {version}): check it with that one");
            Err(foreign(path, what))
        }
        Found::Nothing if is_whole => {
            listener.found(remark(Part::Database, "it is empty").of(path));
            Ok(Some(State::default()))
        }
        Found::Nothing => Ok(None),
        Found::Foreign => {
            let text = "sqlite_quorlite is missing or has no row: it is not a database of a node";
            listener.found(damaged(Part::Database, text, REJOIN).of(path));
            Ok(None)
        }
    }
}

/// Reports the data that was gathered for loads, as recorded in our tables and as found in files.
fn report_loads(stored: &[StoredLoad], files: &[LoadFile], listener: &dyn Listener) {
    for file in files {
        let text = match stored.iter().find(|load| load.id == file.id) {
            Some(load) if file.bytes < load.bytes => format!(
                "{} bytes of {} that are gathered: the next start takes the rest from the log",
                file.bytes, load.bytes
            ),
            Some(load) => format!("{} bytes are gathered, last by entry {}", load.bytes, load.used),
            None => "is of no load under way: the next start removes it".to_owned(),
        };
        listener.found(remark(Part::Leftovers, text).of(&file.path));
    }
    for load in stored.iter().filter(|load| files.iter().all(|file| file.id != load.id)) {
        let text = format!(
            "load {:016x} has gathered {} bytes and no file: the next start takes them from the log",
            load.id, load.bytes
        );
        listener.found(remark(Part::Leftovers, text));
    }
}

/// Checks whether a start would accept this log with this database.
fn check_agreement(
    dir: &Path,
    id: Option<NodeId>,
    log: &CheckedLog,
    state: Option<&State>,
    listener: &dyn Listener,
) -> Result<(), Error> {
    let (Some(id), Some(voted), true) = (id, log.voted, log.is_sound) else {
        listener.found(remark(
            Part::Agreement,
            "not looked at, since what is damaged above decides it",
        ));
        return Ok(());
    };
    let state = match state {
        Some(state) => state,
        None if log.purged.is_none() => return Ok(()),
        None => {
            listener.found(remark(Part::Agreement, "not looked at: there is no readable database"));
            return Ok(());
        }
    };
    let membership = Some(&state.membership[..]).filter(|bytes| !bytes.is_empty());
    let pair = Pair {
        id,
        purged: log.purged,
        voted,
        held: state.applied.and_then(|at| log.term_at(at.index)),
        applied: state.applied,
        membership,
    };
    let found = match recovery::contradictions(&pair) {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::InvalidData => vec![error.to_string()],
        Err(source) => {
            let what = "read the membership".to_owned();
            return Err(Error::Io { what, source });
        }
    };
    if found.is_empty() {
        listener.found(sound(Part::Agreement, ahead(state.applied, log)));
    }
    for text in found {
        listener.found(damaged(Part::Agreement, text, RESTORE_BOTH).of(dir));
    }
    Ok(())
}

/// Returns a description of what the next start will do with the log.
fn ahead(applied: Option<Position>, log: &CheckedLog) -> String {
    let (applied, last) = (applied.map_or(0, |at| at.index), log.last.map_or(0, |at| at.index));
    if last >= applied {
        format!(
            "the log goes on after the database, {} entries to {last}",
            last - applied
        )
    } else {
        format!("the log ends at entry {last}, and will go on after {applied}, which the database has")
    }
}

/// Returns the value of a check. Reports damage to `listener`, and returns `None` for it.
fn unless_damaged<T>(
    result: Result<T, sqlite::Error>,
    part: Part,
    listener: &dyn Listener,
) -> Result<Option<T>, Error> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(sqlite::Error::Damaged { path, offset, found }) => {
            listener.found(damaged(part, found, REJOIN).at(&path, offset));
            Ok(None)
        }
        Err(sqlite::Error::Foreign { path, reason }) => {
            listener.found(damaged(part, reason, REJOIN).of(&path));
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

fn sound(part: Part, text: impl Into<String>) -> Finding {
    Finding::new(part, Verdict::Sound, text)
}

fn remark(part: Part, text: impl Into<String>) -> Finding {
    Finding::new(part, Verdict::Remark, text)
}

fn damaged(part: Part, text: impl Into<String>, remedy: &str) -> Finding {
    Finding {
        remedy: Some(remedy.to_owned()),
        ..Finding::new(part, Verdict::Damaged, text)
    }
}
