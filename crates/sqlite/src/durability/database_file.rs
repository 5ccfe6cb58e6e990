//! Reads a database file and its WAL directly, in order to compare them with their checksums.

use std::fs;
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use rusqlite::Connection;

use crate::error::Error;
use crate::ffi::connection;
use crate::storage::checksums::file::read_or_zero;
use crate::storage::checksums::frames::{FrameSum, FrameSums};
use crate::storage::disk;
use crate::storage::wal::WalFrameReader;

/// Size of the runs in which a whole file is read. This is a multiple of every page size.
const RUN_BYTES: usize = 1 << 20;

/// The pages of a database file, without its WAL. The database's checksums must not have been started.
pub(crate) struct DatabaseFile<'a> {
    handle: Handle<'a>,
    path: &'a Path,
    page_bytes: usize,
    page_count: u32,
}

enum Handle<'a> {
    File(&'a File),
    /// Closing another descriptor of the file would release the locks of this process.
    Connection(&'a Connection),
}

impl<'a> DatabaseFile<'a> {
    /// Reads `file`, which is at `path`. No connection of this process may have it open.
    pub(crate) fn through_file(file: &'a File, path: &'a Path, page_bytes: usize) -> Result<Self, Error> {
        Self::new(Handle::File(file), path, page_bytes)
    }

    /// Reads the file that `connection` has open at `path`.
    pub(crate) fn through_connection(
        connection: &'a Connection,
        path: &'a Path,
        page_bytes: usize,
    ) -> Result<Self, Error> {
        Self::new(Handle::Connection(connection), path, page_bytes)
    }

    fn new(handle: Handle<'a>, path: &'a Path, page_bytes: usize) -> Result<Self, Error> {
        let metadata = fs::metadata(path).map_err(Error::io(format!("read {}", path.display())))?;
        Ok(Self {
            handle,
            path,
            page_bytes,
            page_count: (metadata.len() / page_bytes as u64) as u32,
        })
    }

    pub(crate) fn page_bytes(&self) -> usize {
        self.page_bytes
    }

    /// Returns the number of whole pages in the file.
    pub(crate) fn page_count(&self) -> u32 {
        self.page_count
    }

    /// Fills `pages` from `first_page` on. Pages beyond the end of the file are zero, as they are for SQLite.
    pub(crate) fn read(&self, first_page: u32, pages: &mut [u8]) -> Result<(), Error> {
        let offset = u64::from(first_page - 1) * self.page_bytes as u64;
        match self.handle {
            Handle::File(file) => read_or_zero(file, offset, pages)
                .map_err(|error| Error::io(format!("read {}", self.path.display()))(error)),
            Handle::Connection(connection) => {
                pages.fill(0);
                disk::clear_failure();
                // The result is also false for a short read, which is not a failure here.
                connection::read_database_file(connection, offset, pages);
                disk::check_failure("read the database file")
            }
        }
    }

    /// Passes all pages to `visit` in order, in runs, each with the number of its first page.
    pub(crate) fn for_each_run(&self, mut visit: impl FnMut(u32, &[u8]) -> Result<(), Error>) -> Result<(), Error> {
        let run_pages = (RUN_BYTES / self.page_bytes).min(self.page_count.max(1) as usize);
        let mut buffer = vec![0; run_pages * self.page_bytes];
        for first_page in (1..=self.page_count).step_by(run_pages) {
            let count = run_pages.min((self.page_count - first_page + 1) as usize);
            let run = &mut buffer[..count * self.page_bytes];
            self.read(first_page, run)?;
            visit(first_page, run)?;
        }
        Ok(())
    }
}

/// The commits that SQLite's recovery would find in a WAL.
#[derive(Default)]
pub(crate) struct WalContent {
    /// Whether the file is missing or has no bytes.
    pub is_removed: bool,
    pub frames: FrameSums,
    pub committed_frames: u32,
    /// The size of the database after the last commit in pages, or `None` if there is no commit.
    pub page_count: Option<u32>,
    /// The number of frames that precede the last commit's own frames.
    frames_before_last_commit: u32,
}

impl WalContent {
    /// Reads the WAL of `database`, to which no connection may be writing.
    pub(crate) fn read(database: &Path) -> Result<Self, Error> {
        Self::read_through(database, u32::MAX)
    }

    /// Like [`Self::read`], but ignores the frames after `last_frame`.
    pub(crate) fn read_through(database: &Path, last_frame: u32) -> Result<Self, Error> {
        let path = disk::sidecar_path(database, "-wal");
        let read_error = |error| Error::io(format!("read {}", path.display()))(error);
        let mut content = Self {
            is_removed: match fs::metadata(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => true,
                metadata => metadata.map_err(read_error)?.len() == 0,
            },
            ..Self::default()
        };
        let Some(mut reader) = WalFrameReader::open(&path).map_err(read_error)? else {
            return Ok(content);
        };
        while let Some(frame) = reader.read_valid_frame().map_err(read_error)?
            && frame.number <= last_frame
        {
            content
                .frames
                .set(frame.number, FrameSum::compute(frame.page, frame.content));
            if frame.committed_page_count.is_some() {
                content.page_count = frame.committed_page_count;
                content.frames_before_last_commit = std::mem::replace(&mut content.committed_frames, frame.number);
            }
        }
        Ok(content)
    }

    /// Returns whether there is a commit, and the last one has not changed `page`.
    pub(crate) fn has_last_commit_without(&self, page: u32) -> bool {
        let mut last_commit = self.frames_before_last_commit + 1..=self.committed_frames;
        !last_commit.is_empty() && last_commit.all(|frame| self.frames.get(frame).page != page)
    }
}
