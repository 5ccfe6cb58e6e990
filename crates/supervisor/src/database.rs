//! Recognizes SQLite's files, and reads a database without SQLite.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use crate::manifest::{CHUNK_BYTES, hash_chunk, split_into_chunks};
use crate::wal::{PendingWrite, WalTracker, read_at};

/// First bytes of every SQLite database.
pub const DATABASE_MAGIC: &[u8] = b"SQLite format 3\0";
/// First bytes of a rollback journal.
const JOURNAL_MAGIC: [u8; 8] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];
/// Suffixes of a database's auxiliary files: its WAL, WAL index and rollback journal.
pub const AUXILIARY_SUFFIXES: [&str; 3] = ["-wal", "-shm", "-journal"];

/// The role of a file according to SQLite's naming conventions, with the path of the database that it belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileRole<'p> {
    /// Any file without one of SQLite's suffixes.
    Database(&'p str),
    /// A write-ahead log.
    Wal(&'p str),
    /// A rollback journal.
    Journal(&'p str),
    /// The list of journals in a multi-database transaction.
    SuperJournal,
    /// A WAL index.
    SharedMemory,
}

impl FileRole<'_> {
    /// Derives the role from the suffix of `path`.
    pub fn from_path(path: &str) -> FileRole<'_> {
        if let Some(database) = path.strip_suffix("-wal") {
            FileRole::Wal(database)
        } else if let Some(database) = path.strip_suffix("-journal") {
            FileRole::Journal(database)
        } else if path.ends_with("-shm") {
            FileRole::SharedMemory
        } else if is_super_journal(path) {
            FileRole::SuperJournal
        } else {
            FileRole::Database(path)
        }
    }
}

/// Returns whether `path` is named like a SQLite super-journal: `NAME-mj` followed by nine hexadecimal digits.
fn is_super_journal(path: &str) -> bool {
    let end = path.rsplit_once("-mj").map(|(_, end)| end);
    end.is_some_and(|end| end.len() == 9 && end.chars().all(|digit| digit.is_ascii_hexdigit()))
}

/// Returns the database that `path` belongs to if `path` is named like a journal, WAL or WAL index.
pub fn strip_auxiliary_suffix(path: &Path) -> Option<&Path> {
    let database = AUXILIARY_SUFFIXES
        .iter()
        .find_map(|end| path.to_str()?.strip_suffix(end));
    database.map(Path::new)
}

/// Returns whether `path` is a journal, WAL, WAL index or super-journal of a database that `is_database` accepts.
pub fn is_auxiliary_file(path: &Path, is_database: &dyn Fn(&Path) -> bool) -> bool {
    let super_journal = path.to_str().filter(|path| is_super_journal(path));
    let database = super_journal.and_then(|path| Some(Path::new(path.rsplit_once("-mj")?.0)));
    !is_database(path) && database.or(strip_auxiliary_suffix(path)).is_some_and(is_database)
}

/// Appends `suffix` to the file name of `path`.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// Returns whether `location` is a regular file that starts with SQLite's header string.
pub fn has_database_header(location: &Path) -> bool {
    starts_with(location, DATABASE_MAGIC)
}

/// Returns whether a database has a rollback journal with a valid header. Either a transaction is in progress, or a
/// crash has left a hot journal that SQLite will roll back.
pub fn has_hot_journal(database: &Path) -> bool {
    starts_with(&with_suffix(database, "-journal"), &JOURNAL_MAGIC)
}

/// Returns whether a database has a WAL that is not empty.
pub fn has_wal(database: &Path) -> bool {
    with_suffix(database, "-wal").metadata().is_ok_and(|wal| wal.len() > 0)
}

fn starts_with(location: &Path, magic: &[u8]) -> bool {
    let mut start = vec![0; magic.len()];
    location.is_file()
        && File::open(location).is_ok_and(|mut file| file.read_exact(&mut start).is_ok())
        && start == magic
}

/// Returns the chunk hashes that the database at `location` would have after a checkpoint. If another program only
/// opens and closes the database, SQLite may checkpoint the WAL. That changes the hashes of the raw file, but not the
/// hashes that this function returns.
pub fn hash_database(location: &Path) -> io::Result<Vec<String>> {
    let view = DatabaseView::open(location)?;
    if view.newer.is_none() {
        return split_into_chunks(view.file, |_, _| Ok(()));
    }
    // Every page size divides the chunk size.
    let pages_per_chunk = CHUNK_BYTES as usize / view.page_size as usize;
    let hash = |first: u32| {
        let pages = (first..=view.pages)
            .take(pages_per_chunk)
            .map(|page| view.read_page(page));
        Ok(hash_chunk(&pages.collect::<io::Result<Vec<_>>>()?.concat()))
    };
    (1..=view.pages).step_by(pages_per_chunk).map(hash).collect()
}

/// A database as SQLite would read it: the main file, overlaid with the newer pages in its WAL.
pub struct DatabaseView {
    file: File,
    /// Page size in bytes.
    pub page_size: u32,
    /// Number of pages.
    pub pages: u32,
    newer: Option<WalPages>,
}

/// The location of each page in a WAL file. `bytes` and `offset` describe a write to the WAL that has been intercepted
/// but not yet executed, and whose effect is included.
struct WalPages {
    wal: File,
    bytes: Vec<u8>,
    offset: u64,
    positions: BTreeMap<u32, u64>,
}

impl DatabaseView {
    /// Creates a view of the database at `location`, including all commits in its WAL.
    pub fn open(location: &Path) -> io::Result<DatabaseView> {
        let file = File::open(location)?;
        let log = match File::open(with_suffix(location, "-wal")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return DatabaseView::without_wal(file),
            log => log?,
        };
        let wal = WalTracker::scan(&log)?;
        DatabaseView::with_wal(file, &wal, &PendingWrite::empty(&log), wal.committed_frames())
    }

    /// Creates a view of the database file alone. The page size is 0 if the file is empty or is not a database.
    pub fn without_wal(file: File) -> io::Result<DatabaseView> {
        let mut header = [0; 18];
        let is_database = read_at(&file, &mut header, 0)? == header.len() && header.starts_with(DATABASE_MAGIC);
        let page_size = match u32::from(u16::from_be_bytes([header[16], header[17]])) {
            _ if !is_database => 0,
            1 => 65536,
            size => size,
        };
        let length = file.metadata()?.len();
        Ok(DatabaseView {
            file,
            page_size,
            pages: length.checked_div(page_size.into()).unwrap_or_default() as u32,
            newer: None,
        })
    }

    /// Creates a view of the database file overlaid with the first `frames` frames of its WAL.
    pub fn with_wal(
        file: File,
        wal: &WalTracker,
        pending_write: &PendingWrite<'_>,
        frames: u32,
    ) -> io::Result<DatabaseView> {
        let content = DatabaseView::without_wal(file)?;
        if frames == 0 {
            return Ok(content);
        }
        let newest = wal.pages_in_frames(pending_write, 0..frames)?.into_iter();
        Ok(DatabaseView {
            page_size: wal.page_size(),
            pages: wal.database_pages(),
            newer: Some(WalPages {
                wal: pending_write.file.try_clone()?,
                bytes: pending_write.bytes.to_vec(),
                offset: pending_write.offset,
                positions: newest.map(|(page, frame)| (page, wal.page_offset(frame))).collect(),
            }),
            ..content
        })
    }

    /// Returns the size of the database in bytes.
    pub fn length(&self) -> u64 {
        u64::from(self.pages) * u64::from(self.page_size)
    }

    /// Reads a page, numbered from 1. A page that was never written reads as zeros.
    pub fn read_page(&self, number: u32) -> io::Result<Vec<u8>> {
        let mut page = vec![0; self.page_size as usize];
        let newer = self
            .newer
            .as_ref()
            .and_then(|newer| Some((newer, *newer.positions.get(&number)?)));
        if let Some((newer, position)) = newer {
            let wal = PendingWrite {
                file: &newer.wal,
                bytes: &newer.bytes,
                offset: newer.offset,
            };
            if !wal.read(&mut page, position)? {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        } else {
            read_at(&self.file, &mut page, u64::from(number - 1) * u64::from(self.page_size))?;
        }
        Ok(page)
    }
}
