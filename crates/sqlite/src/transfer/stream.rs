//! Streams a whole database as bytes, for another node or a backup.
//!
//! [`DatabaseStream`] reads the pages of one snapshot, either in order or at any offset. The open snapshot prevents the
//! WAL from restarting, so the caller must limit how much the WAL grows in the meantime.
//!
//! Invariant: the bytes come from a single snapshot. They represent the database at the log position
//! [`DatabaseStream::position`], which is read in the same transaction.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::Path;

use protocol::Position;

use crate::clock::MonotonicClock;
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::limits::accounting;
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::{SnapshotGuard, SnapshotLimits, read_page};
use crate::storage::disk;
use crate::storage::disk::{IncrementalSync, ScratchDir, TemporaryFile};
use crate::storage::generations::Generation;
use crate::system_tables::ReplicaState;
use crate::transfer::staging::LoadFileGuard;
use crate::transfer::strip::StrippedPages;
use crate::transfer::{staging, strip};
use crate::write::system_rows::StoredLoad;

#[cfg(test)]
mod tests;

/// Offset of the [`JournalMode::versions`] bytes in the database header.
pub(crate) const FORMAT_VERSIONS_OFFSET: usize = 18;

/// Offset of SQLite's lock byte. SQLite never stores data in the page that contains this byte, and `sqlite_dbpage`
/// returns zeros for that page regardless of the file's content.
const LOCK_BYTE_OFFSET: u64 = 1 << 30;

/// VM steps between cancellation checks during a VACUUM.
const STEPS_PER_CANCEL_CHECK: i32 = 10_000;

/// Size of the buffer used to copy a snapshot to a temporary file for VACUUM.
const COPY_BUFFER_BYTES: usize = 1 << 20;

/// A database snapshot that is read as a byte stream.
///
/// The database is never copied into memory. Its file is never opened outside SQLite either, because closing that
/// descriptor would release SQLite's locks. Most pages are read from the database file in large runs through SQLite's
/// own file handle (`SnapshotGuard` explains why this is safe). Pages that may be in the WAL are read individually
/// through `sqlite_dbpage`.
pub struct DatabaseStream {
    source: StreamSource,
    state: ReplicaState,
    page_size: usize,
    page_count: u64,
    /// Number of bytes read so far.
    offset: u64,
    pending_loads: Vec<PendingLoad>,
}

/// Where the next bytes of a stream come from.
enum StreamSource {
    /// The open snapshot.
    Pinned(Box<PageReader>),
    /// An unlinked temporary file that contains the vacuumed database.
    Vacuumed(TemporaryFile),
    /// The whole stream has been read.
    Drained,
}

/// The journal mode to set in the header of a streamed file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JournalMode {
    /// WAL mode, for use by a node.
    Wal,
    /// Rollback journal mode, for backups. Any tool can open such a file, even in a read-only directory.
    Rollback,
}

impl JournalMode {
    /// Returns the write and read format versions that select this mode in the database header.
    pub(crate) fn versions(self) -> [u8; 2] {
        match self {
            Self::Rollback => [1, 1],
            Self::Wal => [2, 2],
        }
    }
}

impl DatabaseStream {
    /// Takes a snapshot of the database for streaming.
    pub fn pin(
        generation: &Generation,
        options: &DatabaseOptions,
        clock: MonotonicClock,
        limits: SnapshotLimits,
        journal: JournalMode,
    ) -> Result<Self, Error> {
        let snapshot_guard = SnapshotGuard::take(generation, options, clock, limits)?;
        let page_count = strip::query_number(snapshot_guard.connection(), "PRAGMA page_count")?;
        let mut pending_loads = Vec::new();
        for load in staging::read_loads(snapshot_guard.connection())? {
            let path = staging::staging_path(generation.db_dir(), load.id);
            let _guard = LoadFileGuard::acquire(&path);
            let file = File::open(&path).map_err(Error::io(format!("open {}", path.display())))?;
            pending_loads.push(PendingLoad { load, file, _guard });
        }
        let mut stream = Self::from_snapshot(snapshot_guard, None, page_count, journal)?;
        stream.pending_loads = pending_loads;
        Ok(stream)
    }

    /// Takes a snapshot for streaming as a plain SQLite database, without the internal tables.
    ///
    /// This creates temporary files in the `db` directory. They are as large as the internal tables and the schema, or
    /// as large as the whole database if it uses `auto_vacuum`. The temporary files are unlinked before this returns.
    pub fn pin_stripped(
        generation: &Generation,
        options: &DatabaseOptions,
        clock: MonotonicClock,
        limits: SnapshotLimits,
        journal: JournalMode,
    ) -> Result<Self, Error> {
        let snapshot_guard = SnapshotGuard::take(generation, options, clock, limits)?;
        let stripped = StrippedPages::build(&snapshot_guard, generation.db_dir(), options)?;
        let page_count = stripped.page_count();
        Self::from_snapshot(snapshot_guard, Some(stripped), page_count, journal)
    }

    fn from_snapshot(
        snapshot_guard: SnapshotGuard,
        stripped: Option<StrippedPages>,
        page_count: u64,
        journal: JournalMode,
    ) -> Result<Self, Error> {
        let page_size = strip::query_number(snapshot_guard.connection(), "PRAGMA page_size")?;
        let indirect_pages = snapshot_guard.pages_in_wal().map(|mut indirect_pages| {
            // Always read these two pages through SQLite. The journal mode must be patched in page 1, and the page at
            // `LOCK_BYTE_OFFSET` must be sent as zeros.
            indirect_pages.extend([1, (LOCK_BYTE_OFFSET / page_size) as u32 + 1]);
            indirect_pages.extend(stripped.iter().flat_map(StrippedPages::changed_pages));
            indirect_pages.sort_unstable();
            indirect_pages.dedup();
            indirect_pages
        });
        Ok(Self {
            state: snapshot_guard.state().clone(),
            source: StreamSource::Pinned(Box::new(PageReader {
                snapshot_guard,
                stripped,
                indirect_pages,
                journal,
                page_size: page_size as usize,
                page_number: 0,
                page: Vec::new(),
            })),
            page_size: page_size as usize,
            page_count,
            offset: 0,
            pending_loads: Vec::new(),
        })
    }

    /// Returns the staging files of the loads that are in progress in this snapshot.
    pub fn pending_loads(&self) -> &[PendingLoad] {
        &self.pending_loads
    }

    /// Removes the [`Self::pending_loads`] from the stream and returns them. They remain readable after the stream is
    /// dropped.
    pub fn take_pending_loads(&mut self) -> Vec<PendingLoad> {
        std::mem::take(&mut self.pending_loads)
    }

    /// Returns the position of the last applied entry in this snapshot.
    pub fn position(&self) -> Option<Position> {
        self.state.applied
    }

    /// Returns the replica state stored in this snapshot.
    pub fn state(&self) -> &ReplicaState {
        &self.state
    }

    /// Returns the page size in bytes.
    pub fn page_size(&self) -> usize {
        self.page_size
    }

    /// Returns the number of pages in the database.
    pub fn page_count(&self) -> u64 {
        self.page_count
    }

    /// Returns the total length of the stream in bytes.
    pub fn bytes(&self) -> u64 {
        self.page_count * self.page_size as u64
    }

    /// Returns whether the snapshot is still open, which prevents the WAL from restarting.
    pub fn is_pinned(&self) -> bool {
        matches!(self.source, StreamSource::Pinned(_))
    }

    /// Fills `buffer` with the next bytes of the stream and returns their count, which is 0 only at the end. Blocks on
    /// the disk.
    ///
    /// # Errors
    ///
    /// After [`Error::SnapshotExpired`] or [`Error::Interrupted`], the stream cannot be continued.
    pub fn read_chunk(&mut self, buffer: &mut [u8]) -> Result<usize, Error> {
        let filled = self.fill_buffer(buffer)?;
        if self.offset == self.bytes() {
            self.source = StreamSource::Drained;
        }
        Ok(filled)
    }

    /// Like [`Self::read_chunk`], but reads at `offset`, and keeps the snapshot open after the last byte. Do not use
    /// both methods on one stream.
    pub fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> Result<usize, Error> {
        self.offset = offset.min(self.bytes());
        self.fill_buffer(buffer)
    }

    /// Vacuums the snapshot into an unlinked file in `dir`, and streams that file instead. The result has no free pages
    /// and uses [`JournalMode::Rollback`]. The snapshot is first copied at disk speed and then released.
    ///
    /// Must be called before the first read. Needs disk space in `dir` for two copies of the database. Blocks until the
    /// VACUUM finishes or `cancel` is triggered.
    ///
    /// # Errors
    ///
    /// After any error, the stream is unusable.
    pub fn vacuum(&mut self, dir: &Path, options: &DatabaseOptions, cancel: QueryCancelToken) -> Result<(), Error> {
        assert!(
            self.offset == 0,
            "vacuum() must be called before any data is read from the snapshot stream"
        );
        let scratch = ScratchDir::new(dir)?;
        let original = scratch.file_path("whole.sqlite");
        let vacuumed = scratch.file_path("compact.sqlite");
        let what = "copy the database for VACUUM";
        // `copy` is declared before the connection that reads the file, so that it is dropped after the connection.
        let mut copy = TemporaryFile::new(File::create_new(&original).map_err(Error::io(what))?);
        self.copy_remaining_bytes(&mut copy, what)?;
        self.source = StreamSource::Drained;
        let mut connection = open::open_private(&original, options)?;
        let token = cancel.clone();
        connection
            .progress_handler(STEPS_PER_CANCEL_CHECK, Some(move || token.is_cancelled()))
            .map_err(Error::sqlite("install the progress handler"))?;
        let vacuum_result = accounting::run_scan("vacuuming the database", || {
            let executed = connection.execute("VACUUM INTO ?1", [vacuumed.to_string_lossy()]);
            executed.map_err(Error::sqlite("vacuum the database"))
        });
        // Wrap the output in a `TemporaryFile` before any early return. A `TemporaryFile` frees its disk space
        // gradually, which should also apply to the partial output of a canceled VACUUM.
        let rebuilt = File::options()
            .read(true)
            .write(true)
            .open(&vacuumed)
            .map(TemporaryFile::new);
        if cancel.is_cancelled() {
            return Err(Error::Interrupted);
        }
        vacuum_result?;
        let file = rebuilt.map_err(Error::io("open the vacuumed database"))?;
        let bytes = file
            .metadata()
            .map_err(Error::io("read the size of the vacuumed database"))?
            .len();
        self.offset = 0;
        self.page_count = bytes / self.page_size as u64;
        self.source = StreamSource::Vacuumed(file);
        Ok(())
    }

    fn copy_remaining_bytes(&mut self, file: &mut File, what: &str) -> Result<(), Error> {
        let mut buffer = vec![0; COPY_BUFFER_BYTES];
        let mut incremental_sync = IncrementalSync::default();
        loop {
            let filled = self.fill_buffer(&mut buffer)?;
            if filled == 0 {
                return Ok(());
            }
            file.write_all(&buffer[..filled])
                .and_then(|()| incremental_sync.record_write(file, filled))
                .map_err(Error::io(what))?;
        }
    }

    fn fill_buffer(&mut self, buffer: &mut [u8]) -> Result<usize, Error> {
        let left = usize::try_from(self.bytes() - self.offset).unwrap_or(usize::MAX);
        let wanted = buffer.len().min(left);
        let mut filled = 0;
        while filled < wanted {
            let read = match &mut self.source {
                StreamSource::Pinned(pages) => pages.read(self.offset, &mut buffer[filled..wanted])?,
                StreamSource::Vacuumed(file) => file
                    .read_at(&mut buffer[filled..wanted], self.offset)
                    .map_err(Error::io("read the temporary copy of a database snapshot"))?,
                StreamSource::Drained => 0,
            };
            assert!(
                read > 0,
                "the snapshot should contain data up to the stream's total length"
            );
            self.offset += read as u64;
            filled += read;
        }
        Ok(filled)
    }
}

/// The staging file of a load that is in progress in a snapshot. It is sent along with the database.
pub struct PendingLoad {
    /// The load, including how many bytes of its file are valid.
    pub load: StoredLoad,
    // Declared before `_guard`, so that it is closed first.
    file: File,
    _guard: LoadFileGuard,
}

impl PendingLoad {
    /// Reads the load's valid data at `offset` into `buffer`, and returns the number of bytes read. Blocks on the disk.
    pub fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, Error> {
        let left = self.load.bytes.saturating_sub(offset);
        let length = usize::try_from(left).unwrap_or(usize::MAX).min(buffer.len());
        self.file
            .read_exact_at(&mut buffer[..length], offset)
            .map_err(Error::io("read a load staging file"))?;
        Ok(length)
    }
}

/// Reads the pages of an open snapshot.
struct PageReader {
    snapshot_guard: SnapshotGuard,
    /// The pages that replace the snapshot's pages when the internal tables are omitted, or `None` if the stream
    /// includes those tables.
    stripped: Option<StrippedPages>,
    /// The sorted numbers of the pages that must be read through SQLite. All others are read directly from the database
    /// file. `None` means that every page is read through SQLite.
    indirect_pages: Option<Vec<u32>>,
    journal: JournalMode,
    page_size: usize,
    /// The number of the page buffered in `page`, or 0 for none.
    page_number: u64,
    page: Vec<u8>,
}

impl PageReader {
    /// Reads at `offset` into `buffer`, and returns the number of bytes read. Reads either consecutive whole pages
    /// directly from the database file, or the rest of a single page through SQLite.
    fn read(&mut self, offset: u64, buffer: &mut [u8]) -> Result<usize, Error> {
        let direct_bytes = self.direct_read_bytes(offset, buffer.len());
        if direct_bytes > 0 {
            self.snapshot_guard.check_limits()?;
            if self.snapshot_guard.read_file(offset, &mut buffer[..direct_bytes]) {
                return Ok(direct_bytes);
            }
            // The direct read failed. Read all further pages through SQLite, which returns the data or a proper error.
            self.indirect_pages = None;
        }
        let number = offset / self.page_size as u64 + 1;
        if self.page_number != number {
            self.read_page(number)?;
        }
        let rest = &self.page[(offset % self.page_size as u64) as usize..];
        let taken = rest.len().min(buffer.len());
        buffer[..taken].copy_from_slice(&rest[..taken]);
        Ok(taken)
    }

    /// Returns how many bytes at `offset` can be read directly from the database file, in whole pages and up to
    /// `bytes_max`.
    fn direct_read_bytes(&self, offset: u64, bytes_max: usize) -> usize {
        let page_size = self.page_size as u64;
        if !offset.is_multiple_of(page_size) {
            return 0;
        }
        let Some(indirect_pages) = self.indirect_pages.as_ref() else {
            return 0;
        };
        let number = offset / page_size + 1;
        let next = indirect_pages.partition_point(|page| u64::from(*page) < number);
        let direct_pages = indirect_pages
            .get(next)
            .map_or(u64::MAX, |page| u64::from(*page) - number);
        direct_pages.min(bytes_max as u64 / page_size) as usize * self.page_size
    }

    /// Reads page `number` through SQLite.
    fn read_page(&mut self, number: u64) -> Result<(), Error> {
        self.snapshot_guard.check_limits()?;
        self.page_number = 0;
        let connection = self
            .stripped
            .as_ref()
            .and_then(|stripped| stripped.connection_for(number));
        let connection = connection.unwrap_or(self.snapshot_guard.cached_connection());
        disk::fail_on_corrupt_page("read a page", || {
            read_page(connection, number, &mut self.page).map_err(|error| self.snapshot_guard.convert_error(error))
        })?;
        assert_eq!(
            self.page.len(),
            self.page_size,
            "a page read from the snapshot should be exactly one page size long"
        );
        if number == 1 {
            self.page[FORMAT_VERSIONS_OFFSET..FORMAT_VERSIONS_OFFSET + 2].copy_from_slice(&self.journal.versions());
        }
        self.page_number = number;
        Ok(())
    }
}
