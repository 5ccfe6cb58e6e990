//! Prevents crash loops by identifying and blocking a log entry that crashes the process.
//!
//! A committed entry that has not finished applying is attempted again after every restart. If it triggers a segfault
//! or the OOM killer, the node would never stay up. The [`CrashGuard`] therefore writes the index range of each batch
//! to a file before the batch is applied, and inspects that file at startup:
//!
//! ```text
//!  batch ──► write first and last index ──► transaction ──► commit
//!                                                │ crash
//!                                                ▼
//!  next startup ──┬─ several entries ──► apply and record them one at a time
//!                 └─ one entry ──► count the crash; block the entry after two crashes
//! ```
//!
//! A blocked entry pauses apply, just like a full disk does (see `raft::progress::ApplyWait`). Blocking is local to
//! this node and is never recorded as the entry's result (invariant D4), because other nodes may have applied the
//! entry.
//!
//! Invariants:
//!
//! * A crash counts only if exactly one entry was being applied. Requested shutdowns, disk failures and reboots do not
//!   count.
//! * The file is written once per batch and never fsynced, because it only has to survive a process crash. It needs no
//!   second write after the commit, because a range that the database has already applied is ignored.
//! * The guard never skips an entry. A blocked entry is retried after a delay, at an operator's request, or when the
//!   node restarts with more memory or a different version.

use std::io;
use std::path::Path;
use std::time::Duration;

use log::{LogDisk, LogFile};
use parking_lot::Mutex;
use prost::Message;
use sqlite::Error;
use statefile::StateFileFormat;
use tokio::time::Instant;
use tracing::{error, info, warn};
use xxhash_rust::xxh3::xxh3_64;

use crate::environment::{Environment, HostMachine};
use crate::error;

#[cfg(test)]
mod tests;

/// The file that records which entries are being applied. It is stored next to the log segments.
const APPLYING_FILE: &str = "applying";

/// The first eight bytes of the `applying` file.
const MAGIC: u64 = u64::from_le_bytes(*b"QUORLAPL");

/// Number of `u64` fields in the `applying` file.
const APPLYING_FIELDS: usize = 7;

/// Byte offset in the `applying` file of the last two fields (the first and last index of the batch), which are
/// rewritten for each batch.
const RANGE_OFFSET: u64 = 40;

/// The file in the data directory that counts crashes.
const CRASH_FILE: &str = "crash";
const CRASH_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLCRS",
    version: 1,
};

/// Number of crashes that cause an entry to be blocked.
const CRASHES_MAX: u32 = 2;

/// Delays before a blocked entry is retried: one hour before the first retry, and one day before each later retry.
const FIRST_RETRY_DELAY: Duration = Duration::from_secs(3600);
const LATER_RETRY_DELAY: Duration = Duration::from_secs(24 * 3600);

/// A blocked entry is retried at startup if the available memory has grown by more than the fraction `1 /
/// MEMORY_GROWTH_DIVISOR` since the crash.
const MEMORY_GROWTH_DIVISOR: u64 = 8;

/// Records which entries are being applied, and blocks entries that crash the process. The apply thread and the
/// shutdown code share one guard.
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
    blocked: Option<BlockedEntry>,
    /// Set once the process has started to exit for a reason other than the entry being applied, e.g. a signal.
    is_exiting: bool,
    /// Set once apply has panicked, in which case the running entry is the reason for the exit.
    has_panicked: bool,
}

#[derive(Clone, Copy)]
struct BlockedEntry {
    index: u64,
    crashes: u32,
    retry_at: Instant,
}

/// The contents of the `applying` file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ApplyingRecord {
    process_id: u64,
    boot_id_hash: u64,
    version_hash: u64,
    memory_bytes: u64,
    /// The first and last index of the batch, or 0 if no batch is running.
    first: u64,
    last: u64,
}

/// The contents of the `crash` file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct CrashRecord {
    /// Index of the entry that was being applied.
    #[prost(uint64, tag = "1")]
    index: u64,
    /// Number of processes that crashed while applying the entry.
    #[prost(uint32, tag = "2")]
    crashes: u32,
    /// The random ID of the last process that crashed, which prevents counting a crash twice.
    #[prost(fixed64, tag = "3")]
    process_id: u64,
    /// When the crash was detected, i.e. the time of the following startup, in microseconds since the Unix epoch.
    #[prost(int64, tag = "4")]
    detected_us: i64,
    /// A hash of the Quorlite and SQLite versions that the crashed process was running.
    #[prost(fixed64, tag = "5")]
    version_hash: u64,
    /// Memory available to the process that crashed, in bytes.
    #[prost(uint64, tag = "6")]
    memory_bytes: u64,
}

impl CrashGuard {
    /// Records that the process is about to exit because of a signal or a failure, so that the exit is not attributed
    /// to the entry being applied.
    pub fn expect_exit(&self) {
        let mut state = self.state.lock();
        if !state.has_panicked {
            state.write_range(0, 0);
            state.is_exiting = true;
        }
    }

    /// Checks whether the previous process in `dir` crashed during apply, and starts recording for this process.
    /// `applied` is the index of the last entry in the database.
    ///
    /// # Errors
    ///
    /// Returns [`error::Error::InvalidDataDir`] if a newer version wrote the `crash` file.
    pub(crate) fn attach(&self, dir: &Path, environment: &Environment, applied: u64) -> Result<(), error::Error> {
        let (file, previous) = open_applying_file(environment.disk.as_ref()).map_err(|source| error::Error::Io {
            what: format!("could not open {}", environment.disk.describe(APPLYING_FILE)),
            source,
        })?;
        let current = ApplyingRecord::new(&environment.machine, environment.random.next());
        let path = dir.join(CRASH_FILE);
        let mut crash = match CRASH_FORMAT.read::<CrashRecord>(&path) {
            Err(statefile::Error::Corrupt { .. }) => None,
            read => read?,
        };
        let mut isolate_through = 0;
        // The `applying` file is never fsynced, so it is only meaningful if the machine has not rebooted since it was
        // written.
        if let Some(previous) =
            previous.filter(|previous| previous.boot_id_hash == current.boot_id_hash && previous.last > applied)
        {
            isolate_through = previous.last;
            if previous.first == previous.last {
                let counted = previous.count_crash(crash, environment.clock.now_us());
                // A full disk must not prevent the node from starting.
                if let Err(error) = CRASH_FORMAT.write(&path, &counted) {
                    warn!(%error, "could not record crash; it will not count toward the crash limit at which a log entry is \
                         blocked");
                }
                let (index, crashes) = (counted.index, counted.crashes);
                warn!(index, crashes, "previous process crashed while applying this entry");
                crash = Some(counted);
            }
        }
        if crash.is_some_and(|crash| crash.index <= applied) {
            if let Err(error) = statefile::remove(&path) {
                // The leftover `crash` file is harmless, because it refers to an entry that has already been applied.
                warn!(%error, "could not remove obsolete crash file");
            }
            crash = None;
        }
        let blocked = crash.and_then(|crash| crash.decide_whether_to_block(&current, environment.clock.now_us()));
        if let Some(blocked) = &blocked {
            error!(
                index = blocked.index,
                crashes = blocked.crashes,
                again_in = ?blocked.retry_at.saturating_duration_since(Instant::now()),
                "entry is blocked because applying it crashes the process; see /readyz for how to resolve this"
            );
        }
        file.write_at(&current.encode(), 0).map_err(|source| error::Error::Io {
            what: format!("could not write {}", environment.disk.describe(APPLYING_FILE)),
            source,
        })?;
        let mut state = self.state.lock();
        state.file = Some(file);
        state.isolate_through = isolate_through.max(crash.map_or(0, |crash| crash.index));
        state.blocked = blocked;
        Ok(())
    }

    /// Returns how many of the `count` entries starting at `first` may be applied in one batch: all of them, or just
    /// one while the guard is isolating the cause of a crash.
    ///
    /// # Errors
    ///
    /// Returns [`Error::EntryBlocked`] if the entry at `first` is blocked.
    pub(crate) fn allowed_batch_len(&self, first: u64, count: usize) -> Result<usize, Error> {
        let mut state = self.state.lock();
        if first <= state.isolate_through {
            if let Some(blocked) = state.blocked.filter(|blocked| blocked.index == first) {
                if blocked.retry_at > Instant::now() {
                    return Err(Error::EntryBlocked {
                        crashes: blocked.crashes,
                    });
                }
                warn!(index = first, "retrying entry that crashed the process");
                state.blocked = None;
            }
            return Ok(1);
        }
        Ok(count)
    }

    /// Records that the entries from `first` through `last` are about to be applied.
    pub(crate) fn begin_batch(&self, first: u64, last: u64) {
        let mut state = self.state.lock();
        if !state.is_exiting {
            state.write_range(first, last);
        }
    }

    /// Records that the batch ended without a commit, so that a later crash is not attributed to the batch's entries.
    pub(crate) fn abort_batch(&self) {
        self.begin_batch(0, 0);
    }

    /// Allows an immediate retry of the entry at `index`, if it is blocked.
    pub(crate) fn allow_retry(&self, index: u64) {
        let mut state = self.state.lock();
        if let Some(blocked) = state.blocked.as_mut().filter(|blocked| blocked.index == index) {
            blocked.retry_at = Instant::now();
        }
    }

    /// Records that apply has panicked, so that the following shutdown still counts as a crash of the current entry.
    pub(crate) fn record_panic(&self) {
        self.state.lock().has_panicked = true;
    }
}

impl State {
    fn write_range(&mut self, first: u64, last: u64) {
        let Some(file) = &self.file else { return };
        let mut range = [0; 16];
        range[..8].copy_from_slice(&first.to_le_bytes());
        range[8..].copy_from_slice(&last.to_le_bytes());
        if let Err(error) = file.write_at(&range, RANGE_OFFSET) {
            warn!(%error, "could not record the entries being applied; until the next restart, a log entry that crashes the \
                 process cannot be identified");
            self.file = None;
        }
    }
}

impl ApplyingRecord {
    /// Returns the record for a process that has not applied anything yet.
    fn new(machine: &HostMachine, process_id: u64) -> Self {
        let version = concat!(env!("CARGO_PKG_VERSION"), " ").to_owned() + sqlite::version();
        Self {
            process_id,
            boot_id_hash: xxh3_64(machine.boot_id.as_bytes()),
            version_hash: xxh3_64(version.as_bytes()),
            memory_bytes: machine.memory_bytes,
            first: 0,
            last: 0,
        }
    }

    fn encode(&self) -> [u8; 8 * APPLYING_FIELDS] {
        let fields = [
            MAGIC,
            self.process_id,
            self.boot_id_hash,
            self.version_hash,
            self.memory_bytes,
            self.first,
            self.last,
        ];
        let mut bytes = [0; 8 * APPLYING_FIELDS];
        for (slot, field) in bytes.chunks_exact_mut(8).zip(fields) {
            slot.copy_from_slice(&field.to_le_bytes());
        }
        bytes
    }

    /// Decodes the file, or returns `None` if the magic number does not match. No checksum is needed, because a process
    /// crash cannot leave a write incomplete and the file is ignored after a reboot.
    fn decode(bytes: &[u8; 8 * APPLYING_FIELDS]) -> Option<Self> {
        let (fields, _) = bytes.as_chunks::<8>();
        let &[magic, process_id, boot, version_hash, memory, first, last] = fields else {
            return None;
        };
        let field = u64::from_le_bytes;
        (field(magic) == MAGIC).then(|| Self {
            process_id: field(process_id),
            boot_id_hash: field(boot),
            version_hash: field(version_hash),
            memory_bytes: field(memory),
            first: field(first),
            last: field(last),
        })
    }

    /// Adds the crash of the process that wrote this record to the `previous` crash record, unless that crash has
    /// already been counted.
    fn count_crash(&self, previous: Option<CrashRecord>, detected_us: i64) -> CrashRecord {
        let previous = previous.filter(|previous| previous.index == self.last);
        if let Some(previous) = previous.filter(|previous| previous.process_id == self.process_id) {
            return previous;
        }
        CrashRecord {
            index: self.last,
            crashes: previous.map_or(0, |previous| previous.crashes) + 1,
            process_id: self.process_id,
            detected_us,
            version_hash: self.version_hash,
            memory_bytes: self.memory_bytes,
        }
    }
}

impl CrashRecord {
    /// Decides whether the process described by `current` must block the entry that caused these crashes. Returns
    /// `None` if the entry may be applied.
    fn decide_whether_to_block(self, current: &ApplyingRecord, now_us: i64) -> Option<BlockedEntry> {
        if self.crashes < CRASHES_MAX {
            return None;
        }
        if self.version_hash != current.version_hash
            || current.memory_bytes > self.memory_bytes + self.memory_bytes / MEMORY_GROWTH_DIVISOR
        {
            let index = self.index;
            info!(
                index,
                "retrying entry that crashed the process, because the Quorlite version changed or more memory is \
                 available"
            );
            return None;
        }
        let delay = if self.crashes == CRASHES_MAX {
            FIRST_RETRY_DELAY
        } else {
            LATER_RETRY_DELAY
        };
        // If the clock was set back to before the crash, wait for the full delay.
        let elapsed_us = u64::try_from(now_us.saturating_sub(self.detected_us)).unwrap_or(0);
        let remaining = delay.saturating_sub(Duration::from_micros(elapsed_us));
        (!remaining.is_zero()).then(|| BlockedEntry {
            index: self.index,
            crashes: self.crashes,
            retry_at: Instant::now() + remaining,
        })
    }
}

/// Opens or creates the `applying` file, and returns its previous contents, if any.
fn open_applying_file(disk: &dyn LogDisk) -> io::Result<(Box<dyn LogFile>, Option<ApplyingRecord>)> {
    if !disk.list()?.iter().any(|name| name == APPLYING_FILE) {
        return Ok((disk.create(APPLYING_FILE, 8 * APPLYING_FIELDS as u64)?, None));
    }
    let file = disk.open(APPLYING_FILE)?;
    let mut bytes = [0; 8 * APPLYING_FIELDS];
    // The file is too short if the previous process crashed while creating it.
    let previous = file
        .read_at(&mut bytes, 0)
        .ok()
        .and_then(|()| ApplyingRecord::decode(&bytes));
    Ok((file, previous))
}
