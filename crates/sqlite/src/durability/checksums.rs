//! Decides which [page checksums](crate::storage::checksums) can be trusted when a database is opened, and computes the
//! others.
//!
//! Only this process keeps the sums up to date. Quorlite always leaves its WAL behind, so even a `SELECT` in the
//! `sqlite3` shell changes a stopped node's file: the shell checkpoints the WAL when it closes. That must not look like
//! corruption.
//!
//! ```text
//!  the WAL is gone, or its last commit is not ours ──► rebuild all sums
//!  the file of sums is missing or incomplete ────────► rebuild what is missing
//!  another program has copied frames ────────────────► record those pages' sums
//!  otherwise ────────────────────────────────────────► read only the WAL
//! ```
//!
//! In a cluster with several voters, a rebuild accepts whatever the file contains, including corruption that is still
//! undetected. It therefore marks the database as *unconfirmed*, until the node has compared its content with the other
//! nodes. A sole voter has nothing to compare with, so it replaces a valid sum only for a page that
//! [comes from the WAL](super::wal_link).
//!
//! Invariant: the flush mark is durably removed before any sum changes here. The rewind takes an unchanged sum as proof
//! that no other program has copied a frame.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::File;
use std::path::Path;
use std::time::{Duration, Instant};

use common::sqlite_header;
use rusqlite::{Connection, OptionalExtension};
use tracing::{info, warn};

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::durability::database_file::{DatabaseFile, WalContent};
use crate::durability::flush_mark::FlushMark;
use crate::durability::wal_link::CopiedPages;
use crate::error::Error;
use crate::ffi::shared_index::SharedIndex;
use crate::storage::checksums::file::{
    Coverage, Header, PageCheck, PageSum, SumAccess, SumFile, read_or_zero, sums_path,
};
use crate::storage::checksums::{PageChecksums, Sums};
use crate::storage::disk;
use crate::system_tables;
use crate::system_tables::SystemTableStatus;

const PROGRESS_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Why the sums of a database must be computed from its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RebuildReason {
    /// The file of sums is missing, its header is corrupt, or an earlier rebuild was interrupted.
    SumsUnusable,
    /// The WAL is missing or has no bytes, so another program may have checkpointed it.
    WalRemoved,
    /// The last commit in the WAL does not include the applied index, so another program has written it.
    OutsideWrite,
    /// Some sums are missing or invalid. The others are kept.
    SumsIncomplete,
}

impl fmt::Display for RebuildReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::SumsUnusable => "the file of checksums is missing or corrupt",
            Self::WalRemoved => "the WAL is gone, so another program may have changed the database file",
            Self::OutsideWrite => "another program has written to the database",
            Self::SumsIncomplete => "some checksums are missing or invalid",
        })
    }
}

impl RebuildReason {
    /// Returns why the sums cannot be used as they are. `state_page` is the page that stores the applied index, if
    /// known.
    pub(crate) fn find(sums: Option<&SumFile>, wal: &WalContent, state_page: Option<u32>) -> Option<Self> {
        let coverage = sums.map_or(Coverage::Stale, |sums| sums.header().coverage);
        if state_page.is_some_and(|page| wal.has_last_commit_without(page)) {
            Some(Self::OutsideWrite)
        } else if coverage == Coverage::Stale {
            Some(Self::SumsUnusable)
        } else if wal.is_removed {
            Some(Self::WalRemoved)
        } else {
            (coverage == Coverage::HasGaps).then_some(Self::SumsIncomplete)
        }
    }
}

/// Returns the page that stores the applied index, or `None` if the database has no system tables. Every commit of a
/// node changes that page.
pub(crate) fn find_state_page(connection: &Connection) -> Result<Option<u32>, Error> {
    let sql = "SELECT rootpage FROM sqlite_schema WHERE name='sqlite_quorlite'";
    let page = connection.query_row(sql, [], |row| row.get(0)).optional();
    page.map_err(Error::sqlite("read the schema"))
}

/// Starts the `checksums` of the database at `path`, which is created if necessary. Its WAL must have been validated.
/// Blocks while it reads the WAL and, for a rebuild, the whole file.
///
/// Returns a lock that keeps other programs from running a checkpoint. The caller must hold it until the head is open.
pub(crate) fn start_verifying(
    checksums: &PageChecksums,
    path: &Path,
    options: &DatabaseOptions,
) -> Result<Option<SharedIndex>, Error> {
    let file = SumFile::open(path, SumAccess::ReadWrite)?;
    let UnverifiedDatabase {
        mut index,
        page_bytes,
        state_page,
        has_several_voters,
    } = match inspect_unverified(checksums, path, options) {
        Ok(inspected) => inspected,
        Err(error) => {
            let wal = WalContent::read(path)?;
            let is_trusted = error.is_unreadable() && RebuildReason::find(file.as_ref(), &wal, None).is_none();
            let file = file.filter(|_| is_trusted).ok_or(error)?;
            // Opening the database is going to fail again, with an error that names the corrupt page.
            checksums.start(Sums {
                page_bytes: file.header().page_bytes,
                file: Some(file),
                frames: wal.frames,
            });
            return Ok(None);
        }
    };
    let wal = WalContent::read(path)?;
    let backfilled = index.count_backfilled()?;
    let reason = RebuildReason::find(file.as_ref(), &wal, state_page);
    // Trust the sums rather than the database's header, which may be corrupt.
    let page_bytes = match (&file, reason) {
        (Some(file), None | Some(RebuildReason::SumsIncomplete)) => file.header().page_bytes,
        (_, _) => page_bytes,
    };
    let update = SumUpdate {
        path,
        database: DatabaseFile::through_connection(index.anchor(), path, page_bytes)?,
        wal: &wal,
        has_several_voters,
    };
    let file = match update.run(file, reason, &checksums.corrupt_pages(), backfilled) {
        Ok(file) => Some(file),
        Err(error) if error.is_disk_full() => {
            warn!(%error, "no disk space for page checksums; pages are not verified until the next startup");
            remove_checksums(path)?;
            None
        }
        Err(error) => return Err(error),
    };
    checksums.start(Sums {
        page_bytes,
        file,
        frames: wal.frames,
    });
    index.unlock();
    Ok(Some(index))
}

/// What startup reads from a database before it can verify any page.
struct UnverifiedDatabase {
    /// Locks the database against other programs.
    index: SharedIndex,
    page_bytes: usize,
    /// See [`find_state_page`].
    state_page: Option<u32>,
    has_several_voters: bool,
}

fn inspect_unverified(
    checksums: &PageChecksums,
    path: &Path,
    options: &DatabaseOptions,
) -> Result<UnverifiedDatabase, Error> {
    let connection = open::open_writer(path, options)?;
    let state_page = find_state_page(&connection)?;
    let page_bytes = connection.pragma_query_value(None, "page_size", |row| row.get::<_, u32>(0));
    let page_bytes = page_bytes.map_err(Error::sqlite("read the page size"))?;
    let has_several_voters = match (
        checksums.has_several_voters.get(),
        system_tables::read_status(&connection),
    ) {
        (Some(has_several_voters), Ok(SystemTableStatus::Present(state))) => has_several_voters(&state.membership),
        (_, _) => false,
    };
    let mut index = SharedIndex::lock(connection)?;
    index.wait_for_checkpoints()?;
    Ok(UnverifiedDatabase {
        index,
        page_bytes: page_bytes as usize,
        state_page,
        has_several_voters,
    })
}

/// Durably removes the checksums of the closed database at `path`, so that the next open computes them from the file.
pub fn remove_checksums(path: &Path) -> Result<(), Error> {
    let sums = sums_path(path);
    let removed = disk::remove_file(&sums).and_then(|()| disk::sync_dir_entry(&sums));
    removed.map_err(|error| Error::io(format!("remove {}", sums.display()))(error).into_fatal())
}

/// Computes all sums of the new generation whose database is, or is going to be, at `path`. `source` is the current
/// location of that file, which no connection may have open. `on_read` receives the file's content in order, and can
/// stop the work by returning an error.
pub(crate) fn build_checksums(
    path: &Path,
    source: &Path,
    mut on_read: impl FnMut(&[u8]) -> Result<(), Error>,
) -> Result<(), Error> {
    let Some(checksums) = PageChecksums::find(path) else {
        return Ok(());
    };
    let read_error = || Error::io(format!("read {}", source.display()));
    let content = File::open(source).map_err(read_error())?;
    let mut header = [0; sqlite_header::HEADER_BYTES];
    read_or_zero(&content, 0, &mut header).map_err(read_error())?;
    let page_bytes = sqlite_header::page_bytes(&header)
        .ok_or_else(|| Error::corrupt_content("compute the page checksums", "the database has an invalid page size"))?
        as usize;
    // The generation becomes current only after this function has succeeded, so the header can already be final.
    let header = Header {
        page_bytes,
        coverage: Coverage::Complete,
        is_unconfirmed: false,
    };
    let file = SumFile::create(path, header)?;
    let mut progress = ProgressLog::start();
    let database = DatabaseFile::through_file(&content, source, page_bytes)?;
    database.for_each_run(|first_page, run| {
        progress.report(first_page, &database);
        let pages = (first_page..).zip(run.chunks(page_bytes));
        let sums: Vec<PageSum> = pages.map(|(page, content)| PageSum::compute(page, content)).collect();
        file.write(first_page, &sums)?;
        on_read(run)
    })?;
    file.sync()?;
    checksums.start_newly_built(Sums {
        page_bytes,
        file: Some(file),
        frames: WalContent::read(path)?.frames,
    });
    Ok(())
}

/// Brings the sums up to date with what other programs may have done to a database.
struct SumUpdate<'a> {
    path: &'a Path,
    database: DatabaseFile<'a>,
    wal: &'a WalContent,
    has_several_voters: bool,
}

impl SumUpdate<'_> {
    /// Returns the updated sums. Checkpoints have copied the first `backfilled` frames of the WAL.
    fn run(
        &self,
        file: Option<SumFile>,
        reason: Option<RebuildReason>,
        corrupt_pages: &BTreeSet<u32>,
        backfilled: u32,
    ) -> Result<SumFile, Error> {
        let file = match (file, reason) {
            (Some(file), None) => file,
            (file, reason) => self.rebuild(file, reason.unwrap_or(RebuildReason::SumsUnusable), corrupt_pages)?,
        };
        self.record_copied_pages(&file, backfilled)?;
        self.remove_truncated_pages(&file)?;
        Ok(file)
    }

    /// Computes the sums from the database file, but keeps the existing sums of the `corrupt_pages`, and of the pages
    /// whose change nothing can confirm.
    fn rebuild(
        &self,
        file: Option<SumFile>,
        reason: RebuildReason,
        corrupt_pages: &BTreeSet<u32>,
    ) -> Result<SumFile, Error> {
        self.remove_flush_mark()?;
        let page_bytes = self.database.page_bytes();
        let is_new_database = self.database.page_count() <= 1 && self.wal.committed_frames == 0;
        if !is_new_database {
            info!(%reason, "computing page checksums");
        }
        let stale = Header {
            page_bytes,
            coverage: Coverage::Stale,
            is_unconfirmed: !is_new_database,
        };
        let file = file.map_or_else(|| SumFile::create(self.path, stale), Ok)?;
        // Called before each change, so that an interrupted rebuild starts again.
        let begin_change = || {
            let coverage = match reason {
                RebuildReason::SumsIncomplete => Coverage::HasGaps,
                _ => Coverage::Stale,
            };
            let header = Header { coverage, ..stale };
            if file.header() == header {
                return Ok(());
            }
            file.update_header(|stored| *stored = header).and_then(|()| file.sync())
        };
        if reason == RebuildReason::OutsideWrite {
            begin_change()?;
        }
        let accepts_any_change = self.has_several_voters || is_new_database;
        let copied = (!accepts_any_change)
            .then(|| CopiedPages::read(self.path))
            .transpose()?;
        let mut progress = ProgressLog::start();
        self.database.for_each_run(|first_page, run| {
            progress.report(first_page, &self.database);
            let stored = file.read(first_page, run.len() / page_bytes)?;
            let mut sums = stored.clone();
            for ((page, content), sum) in (first_page..).zip(run.chunks(page_bytes)).zip(&mut sums) {
                let is_kept = match sum.check(page, content) {
                    PageCheck::Matches => true,
                    PageCheck::Differs => {
                        reason == RebuildReason::SumsIncomplete
                            || corrupt_pages.contains(&page)
                            || copied.as_ref().is_some_and(|copied| !copied.contains(page, content))
                    }
                    PageCheck::HasNoSum => false,
                };
                if !is_kept {
                    *sum = PageSum::compute(page, content);
                }
            }
            if sums == stored {
                return Ok(());
            }
            begin_change()?;
            file.write(first_page, &sums)
        })?;
        if reason != RebuildReason::SumsIncomplete && file.count_pages()? > self.database.page_count() {
            begin_change()?;
            file.truncate(self.database.page_count())?;
        }
        if file.header().coverage != Coverage::Complete {
            file.sync()?;
            file.update_header(|header| header.coverage = Coverage::Complete)?;
            file.sync()?;
        }
        Ok(file)
    }

    /// Records the sums of the pages that another program's checkpoint has copied. If that program still has the WAL
    /// index open, SQLite reads those pages from the file, and no checkpoint of this node copies them again.
    fn record_copied_pages(&self, file: &SumFile, backfilled: u32) -> Result<(), Error> {
        let mut content = vec![0; self.database.page_bytes()];
        let mut has_changed = false;
        for frame in self.wal.frames.list_latest(1..=self.wal.committed_frames) {
            if frame > backfilled {
                break;
            }
            let frame_sum = self.wal.frames.get(frame);
            let page = frame_sum.page;
            self.database.read(page, &mut content)?;
            if frame_sum.matches(&content) && file.read(page, 1)? != [PageSum::compute(page, &content)] {
                if !std::mem::replace(&mut has_changed, true) {
                    self.remove_flush_mark()?;
                }
                file.record_page(page, &content)?;
            }
        }
        // An earlier process may have written sums without fsyncing them.
        if backfilled > 0 { file.sync() } else { Ok(()) }
    }

    /// Removes the sums of the pages that another program's checkpoint has cut off the end of the file.
    fn remove_truncated_pages(&self, file: &SumFile) -> Result<(), Error> {
        // Without a commit, nothing shows that the database has shrunk. The file may have lost its end instead.
        let Some(committed_page_count) = self.wal.page_count else {
            return Ok(());
        };
        // After a power loss during a checkpoint, the sums can also include pages that are only in the WAL.
        let pages_in_wal = self.wal.frames.collect_pages(1..=self.wal.committed_frames);
        let page_count = self.database.page_count().max(committed_page_count);
        for page in page_count + 1..=file.count_pages()? {
            if !pages_in_wal.contains(page) && file.read(page, 1)? != [PageSum::default()] {
                self.remove_flush_mark()?;
                return file.truncate(page_count);
            }
        }
        Ok(())
    }

    fn remove_flush_mark(&self) -> Result<(), Error> {
        FlushMark::for_database(self.path).disable()
    }
}

/// Logs how far a long computation of sums has got.
struct ProgressLog {
    logged_at: Instant,
}

impl ProgressLog {
    fn start() -> Self {
        Self {
            logged_at: Instant::now(),
        }
    }

    fn report(&mut self, page: u32, database: &DatabaseFile<'_>) {
        if self.logged_at.elapsed() >= PROGRESS_LOG_INTERVAL {
            self.logged_at = Instant::now();
            let percent = u64::from(page) * 100 / u64::from(database.page_count());
            info!(percent, "computing page checksums");
        }
    }
}
