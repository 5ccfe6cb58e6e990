//! Makes commits durable, copies them from the WAL into the database file, and checks the files at startup.

use std::path::Path;
use std::sync::Arc;

use protocol::{Position, fault};

use crate::durability::checkpoint::WalFile;
use crate::durability::device_reader::DeviceReader;
use crate::durability::flush_mark::FlushMark;
use crate::error::Error;
use crate::ffi::head::{Head, WalGauge, WalPosition};
use crate::storage::checksums::PageChecksums;
use crate::storage::wal;
use crate::storage::wal::{WalFloor, WalFrameReader};

pub(crate) mod checkpoint;
pub(crate) mod checksums;
pub(crate) mod database_file;
mod device_reader;
pub(crate) mod flush_mark;
pub(crate) mod wal_link;
pub(crate) mod wal_validation;

/// The write-ahead log (WAL) of the write connection: where its commits end, and how many of them are durable.
///
/// Invariant: the caller reads the position that it passes to a sync before that sync starts, so the fsync always
/// covers the position that is reported as durable.
pub struct Wal {
    head: Arc<Head>,
    file: WalFile,
    flush_mark: FlushMark,
    page_bytes: u64,
    /// The size to which SQLite truncates the file when the WAL restarts.
    bytes_max: Option<u64>,
    /// The position of the last applied entry whose effects are known to be fsynced.
    durable_position: Option<Position>,
}

impl Wal {
    /// Creates the state for the database at `path`, whose write connection commits to `head`.
    pub(crate) fn new(path: &Path, head: Arc<Head>, page_bytes: u64) -> Self {
        if head.checksums().is_some() {
            wal_link::link_wal(path);
        }
        Self {
            head,
            file: WalFile::for_database(path),
            flush_mark: FlushMark::for_database(path),
            page_bytes,
            bytes_max: None,
            durable_position: None,
        }
    }

    pub(crate) fn head(&self) -> &Arc<Head> {
        &self.head
    }

    /// Returns where the last commit, which may be pending, ends.
    pub fn position(&self) -> WalPosition {
        self.head.position()
    }

    /// Returns the index of the last log entry before the WAL last restarted, or a lower index if that is unknown. The
    /// database file durably contains that entry, and a startup reads no frame of it.
    pub fn index_before_restart(&self) -> u64 {
        self.head.index_before_restart()
    }

    /// See [`PageChecksums::has_corrupt_frame`].
    pub fn has_corrupt_frame(&self) -> bool {
        self.head.checksums().is_some_and(PageChecksums::has_corrupt_frame)
    }

    /// Returns whether a frame is corrupt, but later frames have replaced all corrupt pages. The next startup would
    /// fail at that frame, unless a checkpoint and a restart of the WAL come first.
    pub fn has_replaced_corrupt_frame(&self) -> bool {
        let checksums = self.head.checksums();
        checksums.is_some_and(|checksums| checksums.has_corrupt_frame() && !checksums.has_corrupt_page())
    }

    /// Reads the whole WAL from its device, as a startup after a reboot would, and returns whether that would lose a
    /// published commit. If so, the page checksums report a corrupt frame from now on. A missing file is not corrupt.
    pub fn detect_corruption(&self) -> bool {
        let published_frames = self.head.published_header().frames();
        let valid_frames = DeviceReader::open(&self.file.path)
            .and_then(WalFrameReader::new)
            .and_then(|reader| reader.map_or(Ok(0), |mut reader| reader.read_valid_frames(published_frames)));
        let is_corrupt = match valid_frames {
            Ok(frames) => frames < published_frames,
            Err(error) => error.raw_os_error() == Some(libc::EIO),
        };
        if is_corrupt && let Some(checksums) = self.head.checksums() {
            checksums.record_corrupt_frame();
        }
        is_corrupt
    }

    /// Returns whether the file has no bytes, although the database has page checksums. The next startup would take
    /// that as a sign of another program, and would accept any corruption.
    pub fn looks_removed(&self) -> bool {
        self.head.checksums().is_some() && self.head.is_wal_file_empty()
    }

    /// Returns the number of bytes in use after the last commit.
    pub fn bytes(&self) -> u64 {
        self.length_bytes(self.position().frames)
    }

    pub(crate) fn page_bytes(&self) -> u64 {
        self.page_bytes
    }

    /// Returns the size of one frame, in bytes.
    pub fn frame_bytes(&self) -> u64 {
        self.page_bytes + wal::FRAME_HEADER_BYTES
    }

    /// Returns the length in bytes of a WAL that has `frames` frames.
    pub(crate) fn length_bytes(&self, frames: u32) -> u64 {
        wal::WAL_HEADER_BYTES + u64::from(frames) * self.frame_bytes()
    }

    /// Returns the number of frames that belong to pending commits, or `None` if no commit is pending.
    pub fn pending_frames(&self) -> Option<u32> {
        self.head.pending_frames()
    }

    /// Returns whether a query, a transaction, a backup or another program keeps the WAL from restarting. No checkpoint
    /// may be running.
    pub fn has_readers(&self) -> bool {
        self.head.has_readers()
    }

    /// If another process has a read transaction open, returns the position up to which the WAL has been checkpointed.
    pub fn find_outside_reader(&self) -> Option<WalPosition> {
        self.head.find_outside_reader()
    }

    /// Returns a gauge with which other threads can inspect this WAL.
    pub fn gauge(&self) -> WalGauge {
        WalGauge(Arc::downgrade(&self.head))
    }

    /// Returns the `journal_size_limit` that every write connection must have.
    pub(crate) fn bytes_max(&self) -> Option<u64> {
        self.bytes_max
    }

    /// Sets [`Self::bytes_max`] to the size of `frames` frames, and returns it.
    pub(crate) fn set_size_limit(&mut self, frames: u32) -> u64 {
        *self.bytes_max.insert(self.length_bytes(frames))
    }

    /// Starts writing the last commit to disk, without making it durable; see [`WalFile::start_writeback`].
    pub(crate) fn start_writeback(&mut self) -> Result<(), Error> {
        self.file.start_writeback(self.position().restarts, self.bytes())
    }

    /// Fsyncs the file, unless the entry at `published` is already durable. Returns the last durable position.
    pub(crate) fn make_durable(&mut self, published: Option<Position>) -> Result<Option<Position>, Error> {
        fault!(PurgeBeforeDurable, return Ok(published));
        if published.is_none() || published > self.durable_position {
            self.sync(published)?;
        }
        Ok(self.durable_position)
    }

    /// Fsyncs the file, in which the entry at `published` has been published.
    fn sync(&mut self, published: Option<Position>) -> Result<(), Error> {
        let end = self.head.published_header();
        self.file.sync()?;
        self.flush_mark.update(WalFloor {
            salts: end.salts(),
            frames: end.frames(),
            applied_index: published.map_or(0, |at| at.index),
        })?;
        self.durable_position = published;
        Ok(())
    }

    /// Returns whether the position of each fsync is recorded for [`crate::rewind_wal`].
    pub fn has_flush_mark(&self) -> bool {
        self.flush_mark.is_enabled()
    }

    /// Implements [`DatabaseWriter::enable_flush_mark`](crate::DatabaseWriter::enable_flush_mark).
    pub(crate) fn enable_flush_mark(&mut self, published: Option<Position>) -> Result<(), Error> {
        if !self.head.block_outside_checkpoints() {
            return self.flush_mark.disable();
        }
        self.flush_mark.enable();
        self.sync(published)
    }

    /// Removes the recorded position, so that [`crate::rewind_wal`] drops nothing. Does no I/O if there is none.
    ///
    /// # Errors
    ///
    /// Any error is fatal, because a failed fsync is never retried (invariant D5).
    pub fn disable_flush_mark(&mut self) -> Result<(), Error> {
        self.flush_mark.disable()
    }

    /// Releases the write lock, which a pending commit could otherwise keep. `read_published` returns the position of
    /// the last published entry, which cannot advance anymore when it is called.
    pub(crate) fn close(&mut self, read_published: impl FnOnce() -> Option<Position>) {
        drop(self.head.close());
        // After an orderly stop, there is nothing to rewind.
        if self.flush_mark.is_enabled() && self.durable_position == read_published() {
            self.flush_mark.disable().ok();
        }
    }
}
