//! Verifies every page that is read from a node's database file or its WAL (invariant D7).
//!
//! SQLite trusts its disk. If a bit flips in a stored price, queries return the wrong price without an error, and the
//! next backup contains it. The VFS therefore records a checksum, or *sum*, of each page that it writes, and compares
//! each page that it reads.
//!
//! ```text
//!  commit ──► WAL frame ──checkpoint──► page of db.sqlite
//!                 │                            │
//!          sum in memory (`frames`)     sum in db.sums (`file`)
//! ```
//!
//! The sums are stored apart from the pages, and differ from node to node. A sum inside the page would accept an older
//! version of that page after the disk has lost a write, and would change the format of databases and backups.
//!
//! A page that does not match is *corrupt*. Reading it fails with `SQLITE_CORRUPT`, and [`PageChecksums`] remembers the
//! page, regardless of who has read it. `durability::checksums` prepares the sums when a database is opened.
//!
//! Invariants:
//!
//! * A page's sum is written right after the page, because readers use the pages of a partial checkpoint immediately.
//! * The sums are fsynced whenever the database file is. Until then, the WAL replaces every page whose sum is
//!   uncertain.
//! * The sums shrink durably before the file does. A page that is allocated again may never be written, and must not
//!   inherit an old sum.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::{Mutex, RwLock};
use protocol::fault;
use tracing::{error, warn};

use crate::error::Error;
use crate::storage::checksums::file::{Coverage, PageCheck, SumFile};
use crate::storage::checksums::frames::FrameSums;
use crate::storage::disk;
use crate::storage::disk::{FailureCause, LocalFailure};
use crate::storage::wal::read_u32_be;
use crate::storage::wal::write::{DATABASE_SIZE_OFFSET, WalWrite};

mod cache;
pub(crate) mod file;
pub(crate) mod frames;

/// Maximum number of corrupt pages that are remembered. Further pages still cannot be read.
const CORRUPT_PAGES_MAX: usize = 1000;

/// The checksums of each database that has them, by path. The VFS looks up every database that SQLite opens.
static REGISTRY: Mutex<BTreeMap<PathBuf, Weak<PageChecksums>>> = Mutex::new(BTreeMap::new());

/// Tests a membership, as encoded by the Raft module.
type MembershipPredicate = fn(&[u8]) -> bool;

/// The checksums of one generation of a node's database. All connections to that database share them.
#[derive(Debug, Default)]
pub struct PageChecksums {
    database: PathBuf,
    /// `None` until startup has decided which sums can be trusted. Nothing is verified or recorded until then.
    sums: RwLock<Option<Sums>>,
    /// Whether this process has computed the sums of a new generation, whose writer has not been opened yet.
    is_newly_built: AtomicBool,
    is_unconfirmed: AtomicBool,
    /// See [`Self::allow_changes_if`].
    pub(crate) has_several_voters: OnceLock<MembershipPredicate>,
    corrupt_pages: Mutex<BTreeSet<u32>>,
    has_corrupt_frame: AtomicBool,
    /// Counts the mismatches of all generations of the node.
    mismatch_count: Arc<AtomicU64>,
}

/// The sums of an open database.
#[derive(Debug)]
pub(crate) struct Sums {
    pub page_bytes: usize,
    /// `None` if the disk had no space for the sums of the database file.
    pub file: Option<SumFile>,
    pub frames: FrameSums,
}

/// A read must fail. The reason has been recorded with [`disk::record_failure`].
#[derive(Debug)]
pub(crate) enum VerifyFailure {
    Corrupt,
    SumsUnreadable,
}

/// What a node does with the checksums.
impl PageChecksums {
    /// Returns the numbers of the pages that have failed their checksums, and have been neither overwritten nor read
    /// successfully since.
    pub fn corrupt_pages(&self) -> BTreeSet<u32> {
        self.corrupt_pages.lock().clone()
    }

    /// Returns whether [`Self::corrupt_pages`] is not empty.
    pub fn has_corrupt_page(&self) -> bool {
        !self.corrupt_pages.lock().is_empty()
    }

    /// Adds the corrupt pages that an earlier process has found. A rebuild keeps their sums, so this must be called
    /// before the database is opened.
    pub fn restore_corrupt_pages(&self, pages: impl IntoIterator<Item = u32>) {
        self.corrupt_pages.lock().extend(pages);
    }

    /// Lets a rebuild accept any page that has changed, if the database's membership `has_several_voters` whose content
    /// can be compared. Otherwise a rebuild accepts only the pages from the WAL. Call this before the database is opened.
    pub fn allow_changes_if(&self, has_several_voters: MembershipPredicate) {
        self.has_several_voters.get_or_init(|| has_several_voters);
    }

    /// Returns whether a frame of the current WAL is corrupt. A restart would drop that frame and all later commits, so
    /// their log entries are still needed.
    pub fn has_corrupt_frame(&self) -> bool {
        self.has_corrupt_frame.load(Ordering::Relaxed)
    }

    /// Returns how many reads have failed a checksum, in this and in earlier generations of the open data directory.
    pub fn mismatch_count(&self) -> u64 {
        self.mismatch_count.load(Ordering::Relaxed)
    }

    /// Returns whether the database file is read without verification, because there was no disk space for its sums.
    pub fn is_unchecked(&self) -> bool {
        self.sums.read().as_ref().is_some_and(|sums| sums.file.is_none())
    }

    /// Returns whether the sums were computed from content of unknown origin, e.g. after another program had changed
    /// the file. They then prove only that nothing has changed since.
    pub fn is_unconfirmed(&self) -> bool {
        self.is_unconfirmed.load(Ordering::Relaxed)
    }

    /// Durably sets [`Self::is_unconfirmed`]. Blocks for an fsync.
    ///
    /// # Errors
    ///
    /// Fails if the file of sums cannot be written. The state is then unchanged.
    pub fn set_unconfirmed(&self, is_unconfirmed: bool) -> Result<(), Error> {
        if let Some(Sums { file: Some(file), .. }) = &*self.sums.read() {
            file.update_header(|header| header.is_unconfirmed = is_unconfirmed)?;
            file.sync()?;
        }
        self.is_unconfirmed.store(is_unconfirmed, Ordering::Relaxed);
        Ok(())
    }
}

/// Opening a database.
impl PageChecksums {
    /// Creates the checksums of `database`. Connections that are opened from now on use them, once they are started.
    pub(crate) fn register(database: &Path, mismatch_count: Arc<AtomicU64>) -> Arc<Self> {
        let checksums = Arc::new(Self {
            database: database.to_owned(),
            mismatch_count,
            ..Self::default()
        });
        let mut registry = REGISTRY.lock();
        registry.retain(|_, checksums| checksums.strong_count() > 0);
        registry.insert(database.to_owned(), Arc::downgrade(&checksums));
        checksums
    }

    /// Returns the checksums of `database`, or `None` if it is a scratch database.
    pub(crate) fn find(database: &Path) -> Option<Arc<Self>> {
        REGISTRY.lock().get(database)?.upgrade()
    }

    /// Begins to verify reads against `sums`, and to record writes in them.
    pub(crate) fn start(&self, sums: Sums) {
        let is_unconfirmed = sums.file.as_ref().is_none_or(|file| file.header().is_unconfirmed);
        self.is_unconfirmed.store(is_unconfirmed, Ordering::Relaxed);
        *self.sums.write() = Some(sums);
    }

    /// Like [`Self::start`], for a generation that no other program can have touched yet.
    pub(crate) fn start_newly_built(&self, sums: Sums) {
        self.start(sums);
        self.is_newly_built.store(true, Ordering::Relaxed);
    }

    /// Calls [`Self::stop`] and returns true, except for the first call after [`Self::start_newly_built`].
    pub(crate) fn stop_unless_newly_built(&self) -> bool {
        let is_newly_built = self.is_newly_built.swap(false, Ordering::Relaxed);
        if !is_newly_built {
            self.stop();
        }
        !is_newly_built
    }

    /// Reverts [`Self::start`]. No connection may write to the database until the next start.
    pub(crate) fn stop(&self) {
        *self.sums.write() = None;
    }

    /// Calls `read`, whose reads may differ from the sums without being corrupt. No connection may use the database in
    /// the meantime.
    pub(crate) fn read_unverified<T>(&self, read: impl FnOnce() -> T) -> T {
        let sums = self.sums.write().take();
        let result = read();
        *self.sums.write() = sums;
        result
    }

    /// Calls `read` for each corrupt page, and forgets the pages that it reads successfully. Returns the first error.
    pub(crate) fn recheck_corrupt_pages(&self, mut read: impl FnMut(u32) -> Result<(), Error>) -> Result<(), Error> {
        let mut result = Ok(());
        for page in self.corrupt_pages() {
            match read(page) {
                Ok(()) => drop(self.corrupt_pages.lock().remove(&page)),
                Err(error) => result = result.and(Err(error)),
            }
        }
        result
    }
}

/// The hooks that the VFS calls.
impl PageChecksums {
    /// Verifies `data`, which has been read at `offset` in the database file.
    pub(crate) fn verify_file_read(&self, offset: u64, data: &[u8]) -> Result<(), VerifyFailure> {
        fault!(NoPageChecksums, return Ok(()));
        let sums = self.sums.read();
        let Some(Sums {
            page_bytes,
            file: Some(file),
            ..
        }) = &*sums
        else {
            return Ok(());
        };
        // SQLite reads the header on its own only to choose a page size, and then reads all of page 1.
        if offset + data.len() as u64 <= common::sqlite_header::HEADER_BYTES as u64 {
            return Ok(());
        }
        if !offset.is_multiple_of(*page_bytes as u64) || !data.len().is_multiple_of(*page_bytes) {
            // The page size in the header must have changed.
            return Err(self.report_corruption(1, &self.database));
        }
        let first_page = (offset / *page_bytes as u64) as u32 + 1;
        for (page, content) in (first_page..).zip(data.chunks(*page_bytes)) {
            let sum = file.read_cached(page).map_err(|error| {
                disk::record_failure(LocalFailure {
                    operation: "verify",
                    path: Some(self.database.clone()),
                    message: error.to_string(),
                    cause: FailureCause::Permanent,
                });
                VerifyFailure::SumsUnreadable
            })?;
            match sum.check(page, content) {
                PageCheck::Matches => {}
                PageCheck::Differs => return Err(self.report_corruption(page, &self.database)),
                PageCheck::HasNoSum => report_gap(file, page),
            }
        }
        Ok(())
    }

    /// Records the sum of `data`, which has been written at `offset` in the database file.
    pub(crate) fn record_file_write(&self, offset: u64, data: &[u8]) -> Result<(), Error> {
        self.with_file(|file, page_bytes| {
            debug_assert!(
                data.len() == page_bytes && offset.is_multiple_of(page_bytes as u64),
                "a checkpoint writes whole pages"
            );
            file.record_page((offset / page_bytes as u64) as u32 + 1, data)
        })
    }

    /// Durably removes the sums of the pages beyond `bytes`, before the database file is truncated to that size.
    pub(crate) fn prepare_truncation(&self, bytes: u64) -> Result<(), Error> {
        self.with_file(|file, page_bytes| file.truncate((bytes / page_bytes as u64) as u32))
    }

    /// Makes the sums of all written pages durable.
    pub(crate) fn sync(&self) -> Result<(), Error> {
        fault!(NoChecksumSync, return Ok(()));
        self.with_file(|file, _| file.sync())
    }

    fn with_file(&self, change: impl FnOnce(&SumFile, usize) -> Result<(), Error>) -> Result<(), Error> {
        match &*self.sums.read() {
            Some(Sums {
                page_bytes,
                file: Some(file),
                ..
            }) => change(file, *page_bytes),
            Some(Sums { file: None, .. }) | None => Ok(()),
        }
    }

    /// Records that `data` has been written at `offset` in the WAL.
    pub(crate) fn record_wal_write(&self, offset: u64, data: &[u8]) {
        let Some(sums) = &*self.sums.read() else { return };
        match WalWrite::recognize(offset, data, sums.page_bytes as u64) {
            Some(WalWrite::WalHeader) => {
                sums.frames.restart();
                self.has_corrupt_frame.store(false, Ordering::Relaxed);
            }
            Some(WalWrite::FrameHeader { frame } | WalWrite::CommitHeader { frame, .. }) => {
                let page = read_u32_be(data, 0);
                sums.frames.record_page_number(frame, page);
                self.forget_replaced_pages(page, read_u32_be(data, DATABASE_SIZE_OFFSET));
            }
            Some(WalWrite::Page { frame }) => sums.frames.record_content(frame, data),
            // The head rejects such a write. Otherwise the frame would have no sum, and could never be read.
            None => {}
        }
    }

    /// Forgets the corruption that a new frame of `page` repairs. `page_count` is the size of the database if that
    /// frame is a commit, and otherwise 0. If the transaction is rolled back, the next read finds the corruption again.
    fn forget_replaced_pages(&self, page: u32, page_count: u32) {
        let mut corrupt_pages = self.corrupt_pages.lock();
        if !corrupt_pages.is_empty() {
            corrupt_pages.retain(|corrupt| *corrupt != page && (page_count == 0 || *corrupt <= page_count));
        }
    }

    /// Verifies `data`, which has been read at `offset` in the WAL, if it is the page of a frame. Returns the number of
    /// that page if it is corrupt, without reporting it.
    pub(crate) fn find_corrupt_frame(&self, offset: u64, data: &[u8]) -> Option<u32> {
        fault!(NoFrameChecksums, return None);
        let sums = self.sums.read();
        let sums = sums.as_ref()?;
        let WalWrite::Page { frame } = WalWrite::recognize(offset, data, sums.page_bytes as u64)? else {
            return None;
        };
        let sum = sums.frames.get(frame);
        (!sum.matches(data)).then_some(sum.page)
    }

    /// Like [`Self::find_corrupt_frame`], but reports the corruption.
    pub(crate) fn verify_wal_read(&self, offset: u64, data: &[u8]) -> Result<(), VerifyFailure> {
        let Some(page) = self.find_corrupt_frame(offset, data) else {
            return Ok(());
        };
        self.record_corrupt_frame();
        Err(self.report_corruption(page, &disk::sidecar_path(&self.database, "-wal")))
    }

    /// Sets [`Self::has_corrupt_frame`] until the WAL restarts.
    pub(crate) fn record_corrupt_frame(&self) {
        self.has_corrupt_frame.store(true, Ordering::Relaxed);
    }

    /// Returns the last frame of each page among `frames`, in ascending order.
    pub(crate) fn list_latest_frames(&self, frames: RangeInclusive<u32>) -> Vec<u32> {
        let sums = self.sums.read();
        sums.as_ref()
            .map_or_else(Vec::new, |sums| sums.frames.list_latest(frames))
    }

    fn report_corruption(&self, page: u32, path: &Path) -> VerifyFailure {
        self.mismatch_count.fetch_add(1, Ordering::Relaxed);
        let is_new = {
            let mut pages = self.corrupt_pages.lock();
            pages.len() < CORRUPT_PAGES_MAX && pages.insert(page)
        };
        if is_new {
            error!(page, file = %path.display(), "database page failed its checksum");
        }
        disk::record_failure(LocalFailure {
            operation: "verify",
            path: Some(path.to_owned()),
            message: describe_corrupt_page(page),
            cause: FailureCause::CorruptPage,
        });
        VerifyFailure::Corrupt
    }
}

/// Describes a corrupt page for an error message. It names no file, because clients receive it too.
pub(crate) fn describe_corrupt_page(page: u32) -> String {
    format!("database disk image is malformed: page {page} failed its checksum")
}

/// Makes the next startup compute the sums that are missing from `file`, such as the sum of `page`.
fn report_gap(file: &SumFile, page: u32) {
    if file.header().coverage != Coverage::Complete {
        return;
    }
    warn!(
        page,
        "page checksum is missing or invalid; it will be rebuilt at the next startup"
    );
    // This needs no fsync, because the next read of the page finds the gap again.
    if let Err(error) = file.update_header(|header| header.coverage = Coverage::HasGaps) {
        warn!(%error, "could not record that the page checksums are incomplete");
    }
}
