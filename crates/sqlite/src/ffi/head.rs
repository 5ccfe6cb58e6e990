//! Separates committing a transaction from *publishing* it, which makes the commit visible and recoverable.
//!
//! The leader must execute a write before Raft has committed the previous one, but no reader and no crash recovery may
//! see a write that Raft can still lose. The write connection therefore commits to the *head*, a state of the database
//! that no other connection can see:
//!
//! ```text
//!                 published commits                  pending commits
//!  WAL          │ frame frame commit │ frame commit │ frame commit │ commit │
//!  shared index ────────────────────────────────────┘                       │    readers, checkpoints, recovery
//!  private index ───────────────────────────────────────────────────────────┘    the write connection
//! ```
//!
//! * The write connection has a private wal-index. All other connections use the ordinary `-shm` file.
//! * The VFS withholds the checksum of each commit frame, by writing a wrong value. SQLite's own recovery therefore
//!   stops before the first pending commit, and the file formats are unchanged.
//! * [`Head::publish`] writes the correct checksum, and adds the commit to the shared index. Any thread can call it,
//!   even while the write connection is in another transaction.
//! * [`Head::discard`] resets the private index to the published state. Later commits overwrite the discarded frames.
//!
//! Invariants:
//!
//! * The correct checksum of a commit frame never reaches the file before the commit is published. Withholding the salt
//!   instead would not be enough, because a torn sector could combine a valid salt with the checksum.
//! * Withholding fails closed: a write to the WAL whose shape is not known fails before it reaches the file.
//! * The head holds SQLite's write lock until it is closed. Otherwise a reader that sees a half-written index header
//!   would take that lock and run recovery.
//! * The WAL restarts only when no commit is pending.
//! * The head holds read mark 0, so a checkpoint by another program copies nothing. Such a checkpoint would not raise the
//!   WAL floor. The head gives up the mark only while a checkpoint of this node holds the checkpoint lock.
//!
//! The file formats are documented, but the order of SQLite's VFS calls is not. The tests in
//! `write/writer/tests/pending_commits.rs` verify this module against the bundled SQLite.
//!
//! Source: dqlite publishes its commits in the same way; <https://sqlite.org/walformat.html>.
#![allow(unsafe_code)]

use std::collections::{BTreeMap, VecDeque};
use std::ffi::c_int;
use std::fs::{File, OpenOptions};
use std::ops::RangeInclusive;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::ptr::NonNull;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::{io, ptr};

use parking_lot::{Mutex, MutexGuard};
use protocol::fault;
use rusqlite::{Connection, ffi};

use crate::error::Error;
use crate::ffi::shared_index::{CHECKPOINT_LOCK_OFFSET, LockRange, RESTART_LOCK, SharedIndex, index_error};
use crate::storage::checksums::PageChecksums;
use crate::storage::checksums::file::{SUM_BYTES, read_or_zero};
use crate::storage::disk;
use crate::storage::disk::{FailureCause, FileFaults, LocalFailure};
use crate::storage::wal::index::{IndexHeader, IndexRegion, region_number};
use crate::storage::wal::write::{CHECKSUM_OFFSET, FrameHeader, WalWrite};
use crate::storage::wal::{FRAME_HEADER_BYTES, WAL_HEADER_BYTES, floor_path, read_floor};

/// Number of private index regions that keep their memory when the WAL restarts. They cover 64 MiB of 4 KiB pages.
const RETAINED_REGIONS: usize = 4;

/// Maximum number of pending frames that a fork can read. Indexing them must be fast, because it delays publishing.
const FORK_FRAMES_MAX: u32 = 8192;

/// The state of a database as its write connection sees it: the published state plus the pending commits.
pub(crate) struct Head {
    database_path: PathBuf,
    wal_path: PathBuf,
    /// Closing this descriptor cannot release SQLite's POSIX locks, because SQLite does not lock the WAL file.
    wal: File,
    injector: Option<Arc<dyn FileFaults>>,
    /// `None` for a scratch database.
    checksums: Option<Arc<PageChecksums>>,
    page_bytes: u64,
    state: Mutex<State>,
}

struct State {
    /// `None` after [`Head::close`].
    shared: Option<SharedIndex>,
    /// The private index. SQLite keeps pointers to the regions, so they are never removed.
    private: Vec<PrivateRegion>,
    published: IndexHeader,
    /// The index of the last log entry in `published`.
    published_index: u64,
    /// See [`crate::Wal::index_before_restart`].
    index_before_restart: u64,
    /// See [`WalPosition::restarts`].
    restarts: u64,
    /// The number of frames before the last restart, or 0 once a transaction has committed after that restart.
    frames_before_restart: u32,
    /// Oldest first.
    pending: VecDeque<Arc<Commit>>,
    /// The frame whose header SQLite wrote last, if that frame is a commit frame.
    last_commit_frame: Option<u32>,
    /// The highest page that the latest transaction has written to the WAL.
    written_page_max: u32,
    /// The size of the database when the WAL last restarted, or of its file when it was opened.
    checkpointed_bytes: u64,
    /// Whether a checkpoint of this node holds the backfill lock.
    is_backfilling: bool,
}

/// The end of a commit in the WAL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalPosition {
    /// How often SQLite has restarted the WAL from its beginning since the database was opened.
    pub restarts: u64,
    /// The number of frames since the last restart. It also decreases when pending commits are discarded.
    pub frames: u32,
}

/// Lets any thread inspect the WAL of a database, without keeping that database open.
#[derive(Clone, Default)]
pub struct WalGauge(pub(crate) Weak<Head>);

impl WalGauge {
    /// Returns by how many bytes the database file must grow to hold all commits, or 0 if the database has been closed.
    /// Blocks if the file system hangs.
    pub fn measure_checkpoint_bytes(&self) -> u64 {
        self.0.upgrade().map_or(0, |head| head.measure_checkpoint_bytes(0))
    }

    /// Returns the metadata of the open file, if this is the WAL of `database`. Blocks if the file system hangs.
    pub fn read_metadata(&self, database: &Path) -> Option<std::fs::Metadata> {
        let head = self.0.upgrade().filter(|head| head.database_path == database)?;
        head.wal.metadata().ok()
    }
}

/// A commit of the write connection.
pub(crate) struct Commit {
    header: IndexHeader,
    /// The index of the last log entry in the commit.
    pub(crate) index: u64,
    /// See [`crate::ReplicaState::content_id`].
    pub(crate) content_id: u64,
    /// Unset while the commit is pending.
    outcome: OnceLock<Outcome>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Published,
    Discarded,
}

impl Commit {
    pub(crate) fn is_published(&self) -> bool {
        self.outcome.get() == Some(&Outcome::Published)
    }

    pub(crate) fn is_discarded(&self) -> bool {
        self.outcome.get() == Some(&Outcome::Discarded)
    }

    /// Returns the size of the database after the commit, in pages.
    pub(crate) fn page_count(&self) -> u32 {
        self.header.page_count()
    }
}

/// The pages in which the head differed from the published state at one moment, and a record of which of them have been
/// read. A read transaction on that published state must stay open, so that the WAL does not restart.
pub(crate) struct PendingPages {
    head: Arc<Head>,
    /// The commits that were pending, oldest first. Never empty.
    commits: Vec<Arc<Commit>>,
    /// For each page, its latest frame and the position of that frame's commit in `commits`.
    frames: BTreeMap<u32, (u32, usize)>,
    /// The number of `commits` that must be published before the pages that were read can be revealed.
    required_count: AtomicUsize,
}

impl PendingPages {
    pub(crate) fn last_commit(&self) -> &Commit {
        &self.commits[self.commits.len() - 1]
    }

    /// Returns whether a pending commit has written `page`.
    pub(crate) fn contains(&self, page: u32) -> bool {
        self.frames.contains_key(&page)
    }

    /// Fills `buffer` from `offset` in `page`, which must be pending. The data is invalid if [`Self::last_commit`] has
    /// been discarded by the time that this call returns.
    ///
    /// Reading page 1 does not count toward [`Self::required_commit`], because that page changes whenever the database
    /// grows. The caller must check that it has not changed in any other way.
    pub(crate) fn read(&self, page: u32, offset: usize, buffer: &mut [u8]) -> io::Result<()> {
        let &(frame, position) = self.frames.get(&page).ok_or(io::ErrorKind::NotFound)?;
        if page != 1 {
            self.required_count.fetch_max(position + 1, Ordering::Relaxed);
        }
        let mut content = vec![0; self.head.page_bytes as usize];
        let content_offset = self.head.read_frame(frame, &mut content)?;
        // The frames of a discarded commit are overwritten, which is not corruption.
        if let Some(checksums) = &self.head.checksums
            && checksums.find_corrupt_frame(content_offset, &content).is_some()
            && (self.last_commit().is_discarded() || checksums.verify_wal_read(content_offset, &content).is_err())
        {
            return Err(io::ErrorKind::InvalidData.into());
        }
        buffer.copy_from_slice(&content[offset..][..buffer.len()]);
        Ok(())
    }

    /// Records that a result depends on the head as a whole, e.g. on the size of the database.
    pub(crate) fn require_all(&self) {
        self.required_count.store(self.commits.len(), Ordering::Relaxed);
    }

    /// Returns the newest commit on which anything that has been read depends.
    pub(crate) fn required_commit(&self) -> Option<&Commit> {
        let position = self.required_count.load(Ordering::Relaxed).checked_sub(1)?;
        Some(&self.commits[position])
    }
}

impl Head {
    /// Creates the head of the database at `path`. `anchor` is an ordinary read-write connection that has already read
    /// the database, and has therefore run WAL recovery. The head accesses the shared index through that connection.
    /// `applied_index` is the last log entry in the database.
    ///
    /// # Errors
    ///
    /// Fails if another connection is writing to the database, or if the WAL or its index cannot be opened.
    pub(crate) fn open(path: &Path, anchor: Connection, page_bytes: u64, applied_index: u64) -> Result<Self, Error> {
        let wal_path = disk::sidecar_path(path, "-wal");
        let wal = OpenOptions::new().read(true).write(true).open(&wal_path);
        let wal = wal.map_err(Error::io(format!("open {}", wal_path.display())))?;
        let mut shared = SharedIndex::lock(anchor)?;
        let map_error = |code| index_error(ffi::code_to_str(code));
        let published = shared.map(0).map_err(map_error)?.header();
        shared.block_checkpoints();
        let mut private = Vec::new();
        for number in 0..=region_number(published.frames()) {
            let region = PrivateRegion::allocate().map_err(Error::io("allocate the private WAL index"))?;
            region.get().copy_from(shared.map(number).map_err(map_error)?);
            private.push(region);
        }
        // The floor's index precedes a restart only if the floor belongs to an earlier WAL.
        let index_before_restart = match read_floor(&floor_path(path))? {
            Some(floor) if published.frames() > 0 && floor.salts != published.salts() => floor.applied_index,
            Some(_) | None => 0,
        };
        Ok(Self {
            injector: disk::injector_for(&wal_path),
            checksums: PageChecksums::find(path),
            database_path: path.to_owned(),
            wal_path,
            wal,
            page_bytes,
            state: Mutex::new(State {
                shared: Some(shared),
                private,
                published,
                published_index: applied_index,
                index_before_restart,
                restarts: 0,
                frames_before_restart: 0,
                pending: VecDeque::new(),
                last_commit_frame: None,
                written_page_max: 0,
                checkpointed_bytes: path.metadata().map_or(0, |file| file.len()),
                is_backfilling: false,
            }),
        })
    }

    /// Discards the pending commits, and returns the locks, which the caller releases by dropping them. The write
    /// connection must not be used afterward.
    pub(crate) fn close(&self) -> Option<SharedIndex> {
        self.discard();
        self.state.lock().shared.take()
    }

    /// Copies the progress of checkpoints to the private index. If they have copied the whole WAL, the next transaction
    /// then restarts it. Must be called between transactions.
    pub(crate) fn observe_checkpoints(&self) {
        let mut state = self.state.lock();
        state.written_page_max = 0;
        // An earlier attempt fails if another program is running a checkpoint at that moment.
        state.block_outside_checkpoints();
        if let Some(shared) = &state.shared {
            state.private[0].get().set_backfilled(shared.region(0).backfilled());
        }
    }

    /// Tries to keep other programs from copying frames from now on, and returns whether that has succeeded. It fails
    /// while one of them is copying frames, and otherwise holds until the head is closed.
    pub(crate) fn block_outside_checkpoints(&self) -> bool {
        self.state.lock().block_outside_checkpoints()
    }

    /// Runs `change_lock`, with which a checkpoint of this node locks or unlocks the backfill lock. That checkpoint
    /// holds the checkpoint lock before and after, so no other program can use the moment in which the head has no
    /// lock.
    pub(super) fn hand_over_backfill_lock(&self, flags: c_int, change_lock: impl FnOnce() -> c_int) -> c_int {
        let mut state = self.state.lock();
        if let Some(shared) = &mut state.shared {
            shared.unblock_checkpoints();
        }
        let code = change_lock();
        state.is_backfilling = flags & ffi::SQLITE_SHM_LOCK != 0 && code == ffi::SQLITE_OK;
        state.block_outside_checkpoints();
        code
    }

    /// Returns the end of the last published commit.
    pub(crate) fn published_header(&self) -> IndexHeader {
        self.state.lock().published
    }

    /// Adds the transaction that the write connection has just committed to the pending commits. `index` and
    /// `content_id` describe the state after that transaction.
    ///
    /// # Errors
    ///
    /// Fails if SQLite has committed more than once since the last call, because only the last commit could then be
    /// published.
    pub(crate) fn record_commit(&self, index: u64, content_id: u64) -> Result<Arc<Commit>, Error> {
        let mut state = self.state.lock();
        let header = state.private[0].get().header();
        // The count is unchanged if the transaction modified no page.
        if header.commit_count().wrapping_sub(state.last_recorded().commit_count()) > 1 {
            return Err(index_error("a commit was not recorded"));
        }
        let commit = Arc::new(Commit {
            header,
            index,
            content_id,
            outcome: OnceLock::new(),
        });
        state.pending.push_back(Arc::clone(&commit));
        if header.frames() > 0 {
            state.frames_before_restart = 0;
        }
        Ok(commit)
    }

    /// Makes `commit`, which must be the oldest pending commit, visible to readers and to crash recovery. Does not
    /// fsync. Must not run concurrently with [`Self::discard`] or [`Self::close`].
    ///
    /// # Errors
    ///
    /// Fails if the WAL cannot be written. The commit then remains pending.
    pub(crate) fn publish(&self, commit: &Arc<Commit>) -> Result<(), Error> {
        let is_next = |state: &State| state.pending.front().is_some_and(|next| Arc::ptr_eq(next, commit));
        let order_error = || index_error("the commit to publish is not the oldest pending commit");
        let mut state = self.state.lock();
        if !is_next(&state) {
            return Err(order_error());
        }
        if commit.header != state.published {
            // Write the checksum first, because a checkpoint fsyncs the WAL and relies on all frames in the shared index.
            // Release the lock meanwhile, so that a stalled disk does not block the threads that open forks.
            MutexGuard::unlocked(&mut state, || self.write_checksum(&commit.header))?;
            if !is_next(&state) {
                return Err(order_error());
            }
            let shared = state.shared.as_ref().ok_or_else(order_error)?;
            for frame in state.published.frames() + 1..=commit.header.frames() {
                shared.region(region_number(frame)).append(frame, state.page_in(frame));
            }
            shared.region(0).set_header(&commit.header);
            // A restart reaches the file only with the next commit, for which SQLite writes and fsyncs the new header.
            if state.published.frames() == 0 {
                state.index_before_restart = state.published_index;
            }
        }
        state.published = commit.header;
        state.published_index = commit.index;
        state.pending.pop_front();
        commit.outcome.get_or_init(|| Outcome::Published);
        Ok(())
    }

    fn write_checksum(&self, header: &IndexHeader) -> Result<(), Error> {
        let offset = self.checksum_offset(header.frames());
        let checksum = header.frame_checksum();
        let written = disk::with_faults(
            self.injector.as_deref(),
            |faults| faults.on_write(&self.wal_path, offset, &checksum),
            || self.wal.write_all_at(&checksum, offset),
        );
        written.map_err(|error| Error::io(format!("write {}", self.wal_path.display()))(error))
    }

    /// Discards all pending commits. The write connection must not write again, because its virtual tables may have
    /// cached discarded data.
    pub(crate) fn discard(&self) {
        let mut state = self.state.lock();
        for commit in state.pending.drain(..) {
            commit.outcome.get_or_init(|| Outcome::Discarded);
        }
        state.private[0].get().set_header(&state.published);
    }

    /// Like [`Self::discard`], but discards only a commit for which [`Self::record_commit`] was not called, e.g. because
    /// SQLite reported an error after it had committed. Returns whether there was such a commit.
    pub(crate) fn discard_unrecorded(&self) -> bool {
        let state = self.state.lock();
        let index = state.private[0].get();
        let recorded = state.last_recorded();
        let has_unrecorded = index.header() != recorded;
        if has_unrecorded {
            index.set_header(&recorded);
        }
        has_unrecorded
    }

    /// Calls `begin_read`, which must begin a read transaction, and returns the pages in which the head differs from that
    /// transaction's snapshot. Returns `None` instead if no commit is pending or the commits are too large.
    pub(crate) fn pin_pending_pages<E>(
        self: &Arc<Self>,
        begin_read: impl FnOnce() -> Result<(), E>,
    ) -> Result<Option<PendingPages>, E> {
        let state = self.state.lock();
        let published_frames = state.published.frames();
        if state.pending.is_empty() || state.last_recorded().frames() - published_frames > FORK_FRAMES_MAX {
            drop(state);
            return begin_read().map(|()| None);
        }
        // The lock prevents a commit from being published before the snapshot is taken.
        begin_read()?;
        let mut frames = BTreeMap::new();
        let mut first = published_frames + 1;
        for (position, commit) in state.pending.iter().enumerate() {
            frames.extend((first..=commit.header.frames()).map(|frame| (state.page_in(frame), (frame, position))));
            first = commit.header.frames() + 1;
        }
        Ok(Some(PendingPages {
            head: Arc::clone(self),
            commits: state.pending.iter().cloned().collect(),
            frames,
            required_count: AtomicUsize::new(0),
        }))
    }

    /// Returns whether this is the head of the database at `path`.
    pub(crate) fn belongs_to(&self, path: &Path) -> bool {
        self.wal_path.parent() == path.parent()
    }

    /// Returns the end of the last commit, which may be pending.
    pub(crate) fn position(&self) -> WalPosition {
        let state = self.state.lock();
        WalPosition {
            restarts: state.restarts,
            frames: state.last_recorded().frames(),
        }
    }

    /// See [`crate::Wal::index_before_restart`].
    pub(crate) fn index_before_restart(&self) -> u64 {
        self.state.lock().index_before_restart
    }

    /// Returns whether a read transaction of any process uses the WAL, so that SQLite cannot restart it.
    ///
    /// Like SQLite's `walRestartLog`, this function tries to lock read marks 1 to 4. A reader that began after a complete
    /// checkpoint uses mark 0, and does not prevent a restart.
    pub(crate) fn has_readers(&self) -> bool {
        let state = self.state.lock();
        let Some(shared) = &state.shared else { return false };
        if shared.change_lock(RESTART_LOCK, ffi::SQLITE_SHM_LOCK) != ffi::SQLITE_OK {
            return true;
        }
        shared.change_lock(RESTART_LOCK, ffi::SQLITE_SHM_UNLOCK);
        false
    }

    /// If another process has a read transaction open, returns the position up to which the WAL has been checkpointed.
    pub(crate) fn find_outside_reader(&self) -> Option<WalPosition> {
        let state = self.state.lock();
        let shared = state.shared.as_ref()?;
        shared.has_outside_reader().then(|| WalPosition {
            restarts: state.restarts,
            frames: shared.region(0).backfilled(),
        })
    }

    /// Returns the number of frames that a truncation of the WAL must keep. Until the first commit after a restart, this
    /// includes the old frames, because the file may still have the old header, e.g. if the disk was full.
    pub(crate) fn frames_to_keep(&self) -> u32 {
        let state = self.state.lock();
        state.last_recorded().frames().max(state.frames_before_restart)
    }

    /// Returns the number of WAL frames that belong to pending commits, or `None` if no commit is pending.
    pub(crate) fn pending_frames(&self) -> Option<u32> {
        let state = self.state.lock();
        Some(state.pending.back()?.header.frames() - state.published.frames())
    }

    /// Returns the disk space that a checkpoint needs for all commits, and for the pages up to `uncommitted_page_max`.
    fn measure_checkpoint_bytes(&self, uncommitted_page_max: u32) -> u64 {
        let (pages, checkpointed_bytes) = {
            let state = self.state.lock();
            (state.last_recorded().page_count(), state.checkpointed_bytes)
        };
        // A partial checkpoint leaves holes in the file, so its length is not enough. The allocated blocks alone are not
        // enough either, because the file system may compress them.
        let stored_bytes = self.database_path.metadata().map_or(checkpointed_bytes, |file| {
            file.len().min(checkpointed_bytes.max(file.blocks() * 512))
        });
        self.add_sum_bytes((u64::from(pages.max(uncommitted_page_max)) * self.page_bytes).saturating_sub(stored_bytes))
    }

    /// Returns the page checksums, or `None` for a scratch database.
    pub(crate) fn checksums(&self) -> Option<&PageChecksums> {
        self.checksums.as_deref()
    }

    pub(crate) fn is_wal_file_empty(&self) -> bool {
        self.wal.metadata().is_ok_and(|file| file.len() == 0)
    }

    /// Returns the disk space that `bytes` of new pages need together with their checksums.
    pub(super) fn add_sum_bytes(&self, bytes: u64) -> u64 {
        match self.checksums {
            Some(_) => bytes + bytes / self.page_bytes * SUM_BYTES as u64,
            None => bytes,
        }
    }

    /// Returns whether a checkpoint may pass `frames`. Records the failure otherwise.
    ///
    /// A checkpoint copies only the last frame of each page, but the next startup reads all of them. Once a frame is known
    /// to be corrupt, only the copied frames are verified, so that a checkpoint and a restart of the WAL can remove it.
    pub(super) fn verify_frames(&self, frames: RangeInclusive<u32>) -> bool {
        let Some(checksums) = &self.checksums else { return true };
        let frames = if checksums.has_corrupt_frame() {
            checksums.list_latest_frames(frames)
        } else {
            frames.collect()
        };
        let mut content = vec![0; self.page_bytes as usize];
        for frame in frames {
            match self.read_frame(frame, &mut content) {
                Ok(offset) if checksums.verify_wal_read(offset, &content).is_ok() => {}
                Ok(_) => return false,
                Err(error) => {
                    disk::record_failure(LocalFailure {
                        operation: "read",
                        path: Some(self.wal_path.clone()),
                        message: error.to_string(),
                        cause: FailureCause::Permanent,
                    });
                    return false;
                }
            }
        }
        true
    }

    /// Reads the page in `frame` without verifying it, and returns its offset in the WAL. Beyond the end of the file,
    /// the content is zero.
    fn read_frame(&self, frame: u32, content: &mut [u8]) -> io::Result<u64> {
        let offset = self.frame_offset(frame) + FRAME_HEADER_BYTES;
        disk::with_faults(
            self.injector.as_deref(),
            |faults| faults.on_read(&self.wal_path, offset, content.len()),
            || Ok(()),
        )?;
        read_or_zero(&self.wal, offset, content).map(|()| offset)
    }

    fn frame_offset(&self, frame: u32) -> u64 {
        WAL_HEADER_BYTES + u64::from(frame - 1) * (FRAME_HEADER_BYTES + self.page_bytes)
    }

    fn checksum_offset(&self, frame: u32) -> u64 {
        self.frame_offset(frame) + CHECKSUM_OFFSET as u64
    }
}

/// The hooks that the VFS calls for the files of the write connection.
impl Head {
    /// Checks a write of `data` at `offset` in the WAL. For the header of a commit frame, returns the bytes to write
    /// instead, in which the checksum is withheld.
    ///
    /// # Errors
    ///
    /// Returns the reason why the write must not reach the file.
    pub(crate) fn check_wal_write(&self, offset: u64, data: &[u8]) -> Result<Option<FrameHeader>, &'static str> {
        let write = WalWrite::recognize(offset, data, self.page_bytes).ok_or("it is not one header or one page")?;
        let mut state = self.state.lock();
        // This includes a commit that has not been recorded yet.
        let committed_frames = state.private[0].get().header().frames();
        let frame = match write {
            WalWrite::WalHeader => 1,
            WalWrite::FrameHeader { frame } | WalWrite::CommitHeader { frame, .. } | WalWrite::Page { frame } => frame,
        };
        if frame <= committed_frames {
            return Err("it would invalidate a commit");
        }
        // With other settings than Quorlite's, SQLite pads a transaction with copies of its commit frame. Only the last
        // copy would be published, and recovery would stop at the first.
        if state.last_commit_frame == Some(frame - 1) && frame - 1 > committed_frames {
            return Err("it continues a transaction after its commit frame");
        }
        if let (WalWrite::FrameHeader { .. } | WalWrite::CommitHeader { .. }, Some(page)) = (&write, data.first_chunk())
        {
            state.written_page_max = state.written_page_max.max(u32::from_be_bytes(*page));
        }
        match write {
            WalWrite::WalHeader | WalWrite::Page { .. } => Ok(None),
            WalWrite::FrameHeader { .. } => {
                state.last_commit_frame = None;
                Ok(None)
            }
            WalWrite::CommitHeader { mut header, .. } => {
                state.last_commit_frame = Some(frame);
                fault!(NoWithheldChecksum, return Ok(None));
                header[CHECKSUM_OFFSET..].iter_mut().for_each(|byte| *byte = !*byte);
                Ok(Some(header))
            }
        }
    }

    /// Returns by how many bytes the WAL file in `dir`, which has `wal_bytes` bytes, may grow before the next call.
    pub(super) fn measure_wal_allowance(&self, dir: &Path, wal_bytes: u64) -> u64 {
        let written_page_max = self.state.lock().written_page_max;
        disk::measure_wal_allowance(dir, wal_bytes, self.measure_checkpoint_bytes(written_page_max))
    }

    /// If SQLite is reading the checksum of the last commit frame, returns the correct value.
    ///
    /// After a cache spill, SQLite recomputes the checksums of its transaction from that value (`walRewriteChecksums`).
    /// With the withheld value, everything would work until a crash, and recovery would then lose durable commits.
    pub(super) fn read_withheld_checksum(&self, offset: u64, length: usize) -> Option<[u8; 8]> {
        let header = (length == 8).then(|| self.state.lock().last_recorded())?;
        (header.frames() > 0 && offset == self.checksum_offset(header.frames())).then(|| header.frame_checksum())
    }

    /// Implements `xShmMap`. Returns null if the region does not exist and `extend` is false.
    pub(super) fn map_private_region(&self, number: usize, extend: bool) -> Result<*const IndexRegion, c_int> {
        let mut state = self.state.lock();
        while extend && state.private.len() <= number {
            // Extend the shared index now, so that publishing needs no disk space.
            let next = state.private.len();
            state.shared.as_mut().ok_or(ffi::SQLITE_IOERR_SHMMAP)?.map(next)?;
            let region = PrivateRegion::allocate().map_err(|_| ffi::SQLITE_NOMEM)?;
            state.private.push(region);
        }
        let region = state.private.get(number);
        Ok(region.map_or(ptr::null(), |region| region.get()))
    }

    /// Implements `xShmLock`. The private index needs no locks, but a restart of the WAL concerns all readers.
    pub(super) fn lock_private_index(&self, range: LockRange, flags: c_int) -> c_int {
        if range.offset == CHECKPOINT_LOCK_OFFSET {
            // A checkpoint on the write connection would copy pending frames.
            return ffi::SQLITE_BUSY;
        }
        if range != RESTART_LOCK {
            return ffi::SQLITE_OK;
        }
        let mut state = self.state.lock();
        if !state.pending.is_empty() {
            return ffi::SQLITE_BUSY;
        }
        let Some(shared) = state.shared.as_ref() else {
            return ffi::SQLITE_BUSY;
        };
        if flags & ffi::SQLITE_SHM_LOCK != 0 {
            return shared.change_lock(range, ffi::SQLITE_SHM_LOCK);
        }
        // SQLite has reset the private index. Reset the shared index before a reader can lock a read mark again.
        let header = state.private[0].get().header();
        shared.region(0).restart(&header);
        let code = shared.change_lock(range, ffi::SQLITE_SHM_UNLOCK);
        state.checkpointed_bytes = u64::from(state.published.page_count()) * self.page_bytes;
        state.restarts += 1;
        state.frames_before_restart = state.published.frames();
        state.published = header;
        state
            .private
            .iter()
            .skip(RETAINED_REGIONS)
            .for_each(PrivateRegion::release_memory);
        code
    }
}

impl State {
    fn block_outside_checkpoints(&mut self) -> bool {
        if self.is_backfilling {
            return true;
        }
        self.shared.as_mut().is_some_and(SharedIndex::block_checkpoints)
    }

    fn last_recorded(&self) -> IndexHeader {
        self.pending.back().map_or(self.published, |commit| commit.header)
    }

    fn page_in(&self, frame: u32) -> u32 {
        self.private[region_number(frame)].get().page_in(frame)
    }
}

/// A region of the private index. It is an anonymous mapping, so that its memory can be released after a large write
/// while SQLite still has a pointer to it.
struct PrivateRegion(NonNull<IndexRegion>);

// SAFETY: the mapping is owned by this value, and consists only of atomics.
unsafe impl Send for PrivateRegion {}

impl PrivateRegion {
    fn allocate() -> io::Result<Self> {
        let access = libc::PROT_READ | libc::PROT_WRITE;
        let flags = libc::MAP_PRIVATE | libc::MAP_ANON;
        // SAFETY: a new anonymous mapping affects no existing memory.
        let mapped = unsafe { libc::mmap(ptr::null_mut(), size_of::<IndexRegion>(), access, flags, -1, 0) };
        if mapped == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        let region = NonNull::new(mapped.cast());
        region.map(Self).ok_or_else(io::Error::last_os_error)
    }

    fn get(&self) -> &IndexRegion {
        // SAFETY: the mapping is page-aligned and lives as long as `self`. All zeros is a valid region.
        unsafe { self.0.as_ref() }
    }

    /// Returns the memory to the kernel. The content is then unspecified, which is harmless, because SQLite clears a
    /// region before it adds the first frame.
    fn release_memory(&self) {
        // SAFETY: the range is exactly this mapping, which stays valid. A failure only keeps the memory in use.
        unsafe { libc::madvise(self.0.as_ptr().cast(), size_of::<IndexRegion>(), libc::MADV_DONTNEED) };
    }
}

impl Drop for PrivateRegion {
    fn drop(&mut self) {
        // SAFETY: the range is exactly this mapping. Each file that maps the region keeps the head alive.
        unsafe { libc::munmap(self.0.as_ptr().cast(), size_of::<IndexRegion>()) };
    }
}
