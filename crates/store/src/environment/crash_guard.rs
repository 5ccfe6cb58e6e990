//! Prevents crash loops by identifying the request or log entry that crashes the process.
//!
//! The [`CrashGuard`] writes what is about to run to the `applying` file, and inspects that file at the next startup.
//!
//! **A request** that crashes the leader is not in the log, but its client may resend it to each new leader. Nodes
//! therefore exchange `RequestCrash` records, and reject a request that has recently caused two crashes anywhere in
//! the cluster. A process can also end for an unrelated reason, such as `kill -9`. An end without a fatal signal or a
//! panic therefore counts only against retries with the same idempotency key.
//!
//! **A committed entry** has already run on the leader, but can still crash a follower, e.g. one with less memory:
//!
//! ```text
//!  batch ──► write first and last index ──► transaction ──► commit
//!                                                │ crash
//!                                                ▼
//!  next startup ──┬─ several entries ──► apply and record them one at a time
//!                 └─ one entry ──► count the crash; block the entry after two crashes
//! ```
//!
//! A blocked entry pauses apply, just like a full disk does (see `state::ApplyWait`), until this node has
//! resynced from a node that applied the entry. The next restart tries the entry once more.
//!
//! Invariants:
//!
//! * Requested shutdowns and reboots do not count as crashes. A failure that stops the node, such as a disk error,
//!   counts only against a request during which it occurs, and never against a committed entry.
//! * The `applying` file is never fsynced, because it only has to survive a process crash.
//! * Blocking is local to this node, and is never recorded as the entry's result (invariant D4).

use std::fs::File;
use std::io;
use std::path::Path;

use apply::BatchGuard;
use common::state_file;
use common::state_file::StateFileFormat;
use parking_lot::Mutex;
use prost::Message;
use protocol::entry::{Command, CommandAction};
use raft_log::{LogDisk, LogFile};
use sqlite::Error;
use tracing::{error, warn};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::config::LOG_DIR;
use crate::error;
use crate::error::DiscardedWrite;

#[cfg(test)]
mod tests;

/// The file that records what is being executed. It is stored next to the log segments.
const APPLYING_FILE: &str = "applying";

/// The first eight bytes of the `applying` file.
const MAGIC: u64 = u64::from_le_bytes(*b"QUORLAPL");

/// Size of the `applying` file: [`MAGIC`] and the seven fields of [`ApplyingRecord`].
const APPLYING_BYTES: usize = 64;

/// Byte offset of the crash flag ([`ApplyingRecord::has_crash_sign`]) in the `applying` file.
const CRASH_FLAG_OFFSET: u64 = 24;

/// Byte offset of the last four fields in the `applying` file, which are rewritten for each batch or request.
const ACTIVITY_OFFSET: u64 = 32;

/// The file in the data directory that counts crashes.
const CRASH_FILE: &str = "crash";
pub(crate) const CRASH_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLCRS",
    version: 1,
};

/// Number of crashes after which an entry is blocked or a request is rejected.
const CRASHES_MAX: u32 = 2;

/// How long a crash counts against a request, in microseconds. Keep this in sync with the message of
/// [`DiscardedWrite::Crashes`].
const REQUEST_CRASH_AGE_MAX_US: u64 = 10 * 60 * 1_000_000;

/// Maximum number of [`RequestCrash`] records. The oldest are dropped first.
const REQUEST_CRASHES_MAX: usize = 64;

/// Records what the apply thread is executing, and blocks entries and requests that crash the process. The apply thread
/// and the shutdown code share one guard.
#[derive(Default)]
pub struct CrashGuard {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// `None` if recording is disabled, e.g. before the node is open or in tools that run without a node.
    file: Option<Box<dyn LogFile>>,
    /// Entries through this index are applied one at a time, so that another crash can be attributed to a single entry.
    isolate_through: u64,
    /// The index of the blocked entry, and the number of crashes that it has caused.
    blocked: Option<(u64, u32)>,
    request_crashes: Vec<RequestCrash>,
    /// Set once the process has started to exit, after which the `applying` file no longer changes.
    is_exiting: bool,
}

/// Describes the process that is starting.
pub(crate) struct ProcessStart<'a> {
    /// A random number that identifies the process.
    pub id: u64,
    /// An identifier that changes with every reboot of the machine.
    pub boot_id: &'a str,
    /// The current time in microseconds since the Unix epoch.
    pub now_us: i64,
}

/// Identifies a request across retries. A hash of 0 matches nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RequestFingerprint {
    /// A hash of the SQL and the parameters.
    content: u64,
    /// A hash of `content` and the idempotency key, or 0 if the request has no key.
    keyed: u64,
}

/// A record that a leader's process terminated while it was executing a request.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct RequestCrash {
    /// The hash that identifies the request: the `content` hash of its [`RequestFingerprint`] if the process panicked
    /// or received a fatal signal, and the `keyed` hash otherwise.
    #[prost(fixed64, tag = "1")]
    hash: u64,
    /// The random ID of the process, which prevents counting a crash twice.
    #[prost(fixed64, tag = "2")]
    process_id: u64,
    /// When the crash was detected, i.e. at the next startup, in microseconds since the Unix epoch.
    #[prost(int64, tag = "3")]
    detected_us: i64,
}

/// The contents of the `applying` file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ApplyingRecord {
    process_id: u64,
    boot_id_hash: u64,
    /// Whether the process panicked or received a fatal signal such as SIGSEGV.
    has_crash_sign: bool,
    /// `first` and `last` are the index range of the latest batch of committed entries. Both are 0 if no batch is
    /// recorded.
    first: u64,
    last: u64,
    request: RequestFingerprint,
}

/// The contents of the `crash` file.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct CrashHistory {
    /// Index of the last entry that was being applied during a crash.
    #[prost(uint64, tag = "1")]
    index: u64,
    /// Number of processes that crashed while applying the entry.
    #[prost(uint32, tag = "2")]
    crashes: u32,
    /// The random ID of the last such process, which prevents counting a crash twice.
    #[prost(fixed64, tag = "3")]
    process_id: u64,
    #[prost(message, repeated, tag = "7")]
    requests: Vec<RequestCrash>,
}

impl RequestFingerprint {
    pub(crate) fn new(command: &Command) -> Self {
        let mut content = match &command.action {
            Some(CommandAction::Load(load)) => load.load_id,
            _ => 0,
        };
        for statement in command.statements() {
            content = xxh3_64_with_seed(&statement.encode_to_vec(), content);
        }
        let key = if content == 0 { None } else { command.key() };
        Self {
            content,
            keyed: key.map_or(0, |key| xxh3_64_with_seed(&key.encode_to_vec(), content)),
        }
    }
}

impl RequestCrash {
    fn is_recent(&self, now_us: i64) -> bool {
        now_us.abs_diff(self.detected_us) < REQUEST_CRASH_AGE_MAX_US
    }
}

impl CrashGuard {
    /// Records that the process is about to exit deliberately, e.g. on a shutdown signal or after a disk failure, so
    /// that the exit is not attributed to the entry or request that is running.
    pub fn expect_exit(&self) {
        let mut state = self.state.lock();
        state.write_activity([0; 4]);
        state.is_exiting = true;
    }

    /// Records that the running entry or request is about to crash the process, e.g. because it has panicked or has
    /// caused a node failure. The exit counts as a crash even if the process then shuts down cleanly.
    pub fn record_crash(&self) {
        let mut state = self.state.lock();
        state.write(&[1], CRASH_FLAG_OFFSET);
        state.is_exiting = true;
    }

    /// Installs handlers for fatal signals such as SIGSEGV, which set the same flag in the `applying` file as
    /// [`Self::record_crash`]. Call this once per process, after opening the node whose data directory is `dir`.
    ///
    /// # Errors
    ///
    /// If the `applying` file cannot be opened or a signal handler cannot be installed.
    pub fn record_fatal_signals(dir: &Path) -> io::Result<()> {
        let file = File::options()
            .write(true)
            .open(dir.join(LOG_DIR).join(APPLYING_FILE))?;
        sqlite::mark_file_on_fatal_signal(file, CRASH_FLAG_OFFSET)
    }

    /// Checks whether the previous process in `dir` crashed while it was executing SQL, and starts recording for this
    /// process. `disk` stores the log, and `applied` is the index of the last entry in the database.
    ///
    /// # Errors
    ///
    /// Returns [`DataDirError::Invalid`](crate::error::DataDirError::Invalid) if a newer version wrote the `crash`
    /// file.
    pub(crate) fn attach(
        &self,
        dir: &Path,
        disk: &dyn LogDisk,
        process: &ProcessStart<'_>,
        applied: u64,
    ) -> Result<(), error::Error> {
        let io_error = |verb: &str| {
            let what = format!("could not {verb} {}", disk.describe(APPLYING_FILE));
            |source| error::Error::Io { what, source }
        };
        let (file, previous) = open_applying_file(disk).map_err(io_error("open"))?;
        let boot_id_hash = xxh3_64(process.boot_id.as_bytes());
        let path = dir.join(CRASH_FILE);
        let stored = match CRASH_FORMAT.read::<CrashHistory>(&path) {
            Err(state_file::Error::Corrupt { .. }) => CrashHistory::default(),
            read => read?.unwrap_or_default(),
        };
        let mut state = self.state.lock();
        let mut history = stored.clone();
        // The `applying` file is never fsynced, so it is only meaningful if the machine has not rebooted since it was
        // written.
        if let Some(previous) = previous.filter(|previous| previous.boot_id_hash == boot_id_hash) {
            state.isolate_through = previous.last;
            if previous.first == previous.last && previous.last > applied {
                state.blocked = history.count_entry_crash(&previous);
            }
            history.count_request_crash(&previous, process.now_us);
        }
        // A full disk must not prevent the node from starting.
        if history != stored
            && let Err(error) = CRASH_FORMAT.write(&path, &history)
        {
            warn!(%error, "could not write the crash history file; the previous crash will be forgotten after the next restart");
        }
        let header = encode_fields([MAGIC, process.id, boot_id_hash, 0]);
        file.write_at(&[header, [0; 32]].concat(), 0)
            .map_err(io_error("write"))?;
        state.file = Some(file);
        state.isolate_through = state.isolate_through.max(history.index);
        state.request_crashes = history.requests;
        Ok(())
    }

    /// Allows another attempt at the blocked entry, if there is one.
    pub(crate) fn unblock_entry(&self) {
        self.state.lock().blocked = None;
    }

    /// Records that the leader is about to execute a request that is not in the log.
    ///
    /// # Errors
    ///
    /// Returns [`DiscardedWrite::Crashes`] if the request must not be executed.
    pub(crate) fn begin_request(
        &self,
        request: RequestFingerprint,
        now_us: impl Fn() -> i64,
    ) -> Result<(), error::Error> {
        let mut state = self.state.lock();
        let is_match =
            |crash: &&RequestCrash| [request.content, request.keyed].contains(&crash.hash) && crash.is_recent(now_us());
        if state.request_crashes.iter().filter(is_match).count() >= CRASHES_MAX as usize {
            return Err(error::Error::Discarded(DiscardedWrite::Crashes));
        }
        state.write_activity([0, 0, request.content, request.keyed]);
        Ok(())
    }

    /// Records that nothing is running, so that a later crash is not attributed to the last batch or request.
    pub(crate) fn clear(&self) {
        self.begin_batch(0, 0);
    }

    /// Returns the known crashes that requests have caused, whether on this node or on a peer.
    pub(crate) fn request_crashes(&self) -> Vec<RequestCrash> {
        self.state.lock().request_crashes.clone()
    }

    /// Adds the request crashes that peers have reported, and removes expired records.
    pub(crate) fn merge_request_crashes<'c>(&self, reported: impl Iterator<Item = &'c RequestCrash>, now_us: i64) {
        merge_crashes(&mut self.state.lock().request_crashes, reported, now_us);
    }
}

impl BatchGuard for CrashGuard {
    fn allowed_batch_len(&self, first: u64, count: usize) -> Result<usize, Error> {
        let state = self.state.lock();
        match state.blocked {
            Some((index, crashes)) if index == first => Err(Error::EntryBlocked { crashes }),
            _ if first <= state.isolate_through => Ok(1),
            _ => Ok(count),
        }
    }

    fn begin_batch(&self, first: u64, last: u64) {
        self.state.lock().write_activity([first, last, 0, 0]);
    }

    fn on_batch_failed(&self) {
        self.clear();
    }

    fn on_panic(&self) {
        self.record_crash();
    }
}

impl State {
    fn write_activity(&mut self, fields: [u64; 4]) {
        self.write(&encode_fields(fields), ACTIVITY_OFFSET);
    }

    fn write(&mut self, bytes: &[u8], offset: u64) {
        if self.is_exiting {
            return;
        }
        let Some(file) = self.file.as_ref() else {
            return;
        };
        if let Err(error) = file.write_at(bytes, offset) {
            warn!(%error, "could not record which write is running; until the next restart, a write that crashes the process \
                 cannot be identified");
            self.file = None;
        }
    }
}

impl ApplyingRecord {
    /// Decodes the file, or returns `None` if the magic number does not match. No checksum is needed, because a process
    /// crash cannot leave a write incomplete and the file is ignored after a reboot.
    fn decode(bytes: &[u8; APPLYING_BYTES]) -> Option<Self> {
        let fields: &[[u8; 8]; 8] = bytes.as_chunks().0.try_into().ok()?;
        let [magic, process_id, boot_id_hash, sign, first, last, content, keyed] = fields.map(u64::from_le_bytes);
        (magic == MAGIC).then_some(Self {
            process_id,
            boot_id_hash,
            has_crash_sign: sign != 0,
            first,
            last,
            request: RequestFingerprint { content, keyed },
        })
    }
}

impl CrashHistory {
    /// Counts a crash against the single entry that the `previous` process was applying. Returns the entry's index and
    /// its number of crashes if the entry must be blocked.
    fn count_entry_crash(&mut self, previous: &ApplyingRecord) -> Option<(u64, u32)> {
        if self.index != previous.last {
            self.index = previous.last;
            self.crashes = 1;
            self.process_id = previous.process_id;
        } else if self.process_id != previous.process_id {
            self.crashes += 1;
            self.process_id = previous.process_id;
        }
        let index = self.index;
        let crashes = self.crashes;
        warn!(index, crashes, "previous process crashed while applying this entry");
        if crashes < CRASHES_MAX {
            return None;
        }
        error!(
            index,
            crashes, "entry is blocked because applying it crashes the process; see /readyz for how to resolve this"
        );
        Some((index, crashes))
    }

    /// Counts a crash against the request that the `previous` process was executing, if any.
    fn count_request_crash(&mut self, previous: &ApplyingRecord, now_us: i64) {
        let RequestFingerprint { content, keyed } = previous.request;
        let crash = RequestCrash {
            hash: if previous.has_crash_sign { content } else { keyed },
            process_id: previous.process_id,
            detected_us: now_us,
        };
        if crash.hash != 0 {
            warn!(
                request = format!("{content:016x}"),
                "previous process ended while executing a write"
            );
            merge_crashes(&mut self.requests, [&crash].into_iter(), now_us);
        }
    }
}

fn merge_crashes<'c>(known: &mut Vec<RequestCrash>, new: impl Iterator<Item = &'c RequestCrash>, now_us: i64) {
    for crash in new {
        if crash.hash != 0 && known.iter().all(|known| known.process_id != crash.process_id) {
            known.push(*crash);
        }
    }
    known.retain(|crash| crash.is_recent(now_us));
    known.sort_by_key(|crash| std::cmp::Reverse(crash.detected_us));
    known.truncate(REQUEST_CRASHES_MAX);
}

fn encode_fields(fields: [u64; 4]) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(fields.map(u64::to_le_bytes).as_flattened());
    bytes
}

/// Opens or creates the `applying` file, and returns its previous contents, if any.
fn open_applying_file(disk: &dyn LogDisk) -> io::Result<(Box<dyn LogFile>, Option<ApplyingRecord>)> {
    if !disk.list()?.iter().any(|name| name == APPLYING_FILE) {
        return Ok((disk.create(APPLYING_FILE, APPLYING_BYTES as u64)?, None));
    }
    let file = disk.open(APPLYING_FILE)?;
    let mut bytes = [0; APPLYING_BYTES];
    // The file is too short if the previous process crashed while creating it.
    let previous = file
        .read_at(&mut bytes, 0)
        .ok()
        .and_then(|()| ApplyingRecord::decode(&bytes));
    Ok((file, previous))
}
