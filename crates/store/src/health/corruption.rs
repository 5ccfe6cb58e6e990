//! Remembers that this node's database has corrupt pages, or has failed SQLite's integrity check.
//!
//! A corrupt node normally enters quarantine and resyncs from an intact copy. There may be no such copy, e.g. in a
//! single-node cluster, or after SQL has left a stale index on every replica. The node then keeps serving, so that an
//! operator can repair the database, and its automatic backups must not replace the backups from before the corruption.
//!
//! Hashes are lost in a restart, so the finding is also stored in the `corruption` file in the data directory. That
//! file also keeps a rebuild of the page checksums from accepting a page that is known to be corrupt. See
//! docs/internals/formats.md for the file format.

use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use parking_lot::Mutex;
use prost::Message;
use sqlite::{Generation, PageChecksums};
use tracing::{info, warn};

use crate::error::Error;

const CORRUPTION_FILE: &str = "corruption";
pub(crate) const CORRUPTION_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLCOR",
    version: 1,
};

/// Maximum number of pages that a description lists.
const LISTED_PAGES_MAX: usize = 10;

/// What to do about a corrupt page if there is no intact copy.
pub(crate) const CORRUPT_PAGE_HINT: &str = "check the disk and copy the data directory to a safe place; then restore \
     a backup, or run `quorlited check --accept DATA_DIR` to accept the file with whatever the corrupt pages contain \
     (see docs/operations/disaster-recovery.md)";

const CORRUPT_WAL_WARNING: &str = "the WAL is corrupt: without an intact peer, export the readable tables before you \
     stop this node, because a restart repairs it only if the Raft log still has the affected writes";

/// The contents of the `corruption` file.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct CorruptionRecord {
    /// What the latest verification has found, other than corrupt pages. Empty if it has found nothing.
    #[prost(string, tag = "1")]
    problem: String,
    /// The generation to which `corrupt_pages` belong, or 0 if there are none.
    #[prost(uint64, tag = "2")]
    generation: u64,
    #[prost(uint32, repeated, tag = "3")]
    corrupt_pages: Vec<u32>,
}

/// The corruption that is known in this node's database, if any.
#[derive(Debug, Default)]
pub(crate) struct KnownCorruption {
    /// `None` in tests, which do not persist the state. The lock is held while the file is written.
    path: Mutex<Option<PathBuf>>,
    record: Mutex<CorruptionRecord>,
}

impl KnownCorruption {
    /// Reads the file in the data directory `dir`, and passes the corrupt pages of the `current` generation to its
    /// checksums. That database must not have been opened yet.
    pub(crate) fn open(dir: &Path, current: &Generation) -> Result<Self, Error> {
        let path = dir.join(CORRUPTION_FILE);
        let record = match CORRUPTION_FORMAT.read::<CorruptionRecord>(&path) {
            Err(unreadable @ state_file::Error::Corrupt { .. }) => CorruptionRecord {
                problem: unreadable.to_string(),
                ..CorruptionRecord::default()
            },
            read => read?.unwrap_or_default(),
        };
        if record.generation == current.number() {
            current
                .checksums()
                .restore_corrupt_pages(record.corrupt_pages.iter().copied());
        }
        Ok(Self {
            path: Mutex::new(Some(path)),
            record: Mutex::new(record),
        })
    }

    /// Durably forgets the corrupt pages in the data directory `dir` of a stopped node.
    pub(crate) fn forget_corrupt_pages(dir: &Path) -> Result<(), Error> {
        let path = dir.join(CORRUPTION_FILE);
        let problem = match CORRUPTION_FORMAT.read::<CorruptionRecord>(&path) {
            Ok(None) | Err(state_file::Error::Corrupt { .. }) => return Ok(()),
            read => read?.unwrap_or_default().problem,
        };
        let record = CorruptionRecord {
            problem,
            ..CorruptionRecord::default()
        };
        Ok(save(&path, &record)?)
    }

    /// Returns SQLite's description of the corruption, or `None` if the latest verification has found none.
    pub(crate) fn problem(&self) -> Option<String> {
        Some(self.record.lock().problem.clone()).filter(|problem| !problem.is_empty())
    }

    /// Durably records `problem`. Blocks for two fsyncs.
    pub(super) fn record(&self, problem: String) {
        self.update(|record| record.problem = problem);
    }

    /// Records that the problem has been repaired, or that the database has been replaced.
    pub(super) fn clear(&self) {
        self.update(|record| record.problem.clear());
    }

    /// Durably records the corrupt pages of the `current` generation, and returns whether they have changed. Blocks
    /// for two fsyncs if they have changed.
    pub(crate) fn store_corrupt_pages(&self, current: &Generation) -> bool {
        let pages = Vec::from_iter(current.checksums().corrupt_pages());
        let generation = if pages.is_empty() { 0 } else { current.number() };
        let mut has_changed = false;
        self.update(|record| {
            has_changed = record.corrupt_pages != pages;
            record.generation = generation;
            record.corrupt_pages = pages;
        });
        has_changed
    }

    fn update(&self, change: impl FnOnce(&mut CorruptionRecord)) {
        let path = self.path.lock();
        let before = self.record.lock().clone();
        let mut record = before.clone();
        change(&mut record);
        if record == before {
            return;
        }
        if record == CorruptionRecord::default() {
            info!("database is no longer corrupt");
        }
        *self.record.lock() = record.clone();
        if let Some(Err(error)) = path.as_deref().map(|path| save(path, &record)) {
            warn!(%error, "could not update the corruption file; after a restart, it would be out of date");
        }
    }
}

/// Durably writes `record`, or removes the file if no corruption is known.
fn save(path: &Path, record: &CorruptionRecord) -> Result<(), state_file::Error> {
    if *record == CorruptionRecord::default() {
        state_file::remove(path)
    } else {
        CORRUPTION_FORMAT.write(path, record)
    }
}

/// Describes the corrupt pages and frames that `checksums` have found, or returns `None` if there are none.
pub(crate) fn describe_checksum_failure(checksums: &PageChecksums) -> Option<String> {
    match (list_corrupt_pages(checksums), checksums.has_corrupt_frame()) {
        (Some(pages), true) => Some(format!("{pages}; {CORRUPT_WAL_WARNING}")),
        (None, true) => Some(CORRUPT_WAL_WARNING.to_owned()),
        (pages, false) => pages,
    }
}

/// Names the corrupt pages that `checksums` have found, or returns `None` if there are none.
pub(crate) fn list_corrupt_pages(checksums: &PageChecksums) -> Option<String> {
    let pages = checksums.corrupt_pages();
    let listed = Vec::from_iter(pages.iter().take(LISTED_PAGES_MAX).map(u32::to_string)).join(", ");
    match pages.len() {
        0 => None,
        1 => Some(format!("page {listed} failed its checksum")),
        2..=LISTED_PAGES_MAX => Some(format!("pages {listed} failed their checksums")),
        count => Some(format!(
            "pages {listed} and {} more failed their checksums",
            count - LISTED_PAGES_MAX
        )),
    }
}
