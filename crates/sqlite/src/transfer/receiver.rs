//! Stores a database that arrives from another node, and keeps the received part if the transfer is interrupted.
//!
//! The sender identifies each copy of its database by a random ID. The bytes are appended to a file in a directory that
//! is named after this ID, so the length of that file is the offset at which the transfer resumes:
//!
//! ```text
//!  write ──► db/incoming-ID/partial.sqlite ──finish──► fsynced, checked ──rename──► db/8/db.sqlite
//! ```
//!
//! Invariants:
//!
//! * A transfer resumes only from the same copy. The part of any other copy is deleted first.
//! * A received database is used only if its length and XXH3 hash match the sender's and it passes `PRAGMA quick_check`
//!   (invariant D7). The bytes of earlier attempts are hashed as they are on disk, so the hash also detects data that a
//!   power failure has lost.
//! * A file that could not be written or fsynced, or that has failed a check, is deleted (invariant D5).

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::{fs, io};

use protocol::Position;
use xxhash_rust::xxh3::Xxh3;

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::durability::checksums::build_checksums;
use crate::error::Error;
use crate::ffi::connection;
use crate::integrity::pages;
use crate::integrity::pages::{CheckDepth, STEPS_PER_PROGRESS_CALLBACK};
use crate::limits::accounting;
use crate::storage::disk;
use crate::storage::disk::{FileRemover, IncrementalSync};
use crate::storage::generations::PendingGeneration;
use crate::system_tables;
use crate::transfer::strip;

/// Name prefix of the directory of a partially received database. It is followed by the copy's ID in hexadecimal.
const INCOMING_PREFIX: &str = "incoming-";

const PARTIAL_FILE: &str = "partial.sqlite";

/// Size of the buffer used to hash the bytes of earlier attempts.
const HASH_BUFFER_BYTES: usize = 1 << 20;

/// Each page is read for its checksum. `PRAGMA quick_check` then reads most pages twice: once for the structure of the
/// b-trees, and once for the rows.
const CHECK_PASSES: u64 = 3;

/// A callback that receives the completed and the total number of bytes of a long step, and returns whether to
/// continue.
type ProgressCallback<'p> = &'p mut dyn FnMut(u64, u64) -> bool;

/// The length and hash of a complete stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamDigest {
    /// Length in bytes.
    pub bytes: u64,
    /// XXH3-64 of the stream.
    pub hash: u64,
}

/// The digest and log position that the sender reports for a stream. The receiver verifies the received database
/// against them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamSummary {
    /// The length and hash of the whole database.
    pub digest: StreamDigest,
    /// The sender's [`crate::DatabaseStream::position`].
    pub position: Option<Position>,
}

/// A database that is being received. Dropping it keeps the received bytes for the next [`Self::open`]. A data
/// directory must not have two receivers at a time.
pub struct DatabaseReceiver {
    file: File,
    path: PathBuf,
    incremental_sync: IncrementalSync,
    bytes: u64,
    hasher: Xxh3,
    pending: PendingGeneration,
}

impl DatabaseReceiver {
    /// Starts or resumes receiving the copy `copy_id`, which has `total_bytes` bytes and will become the generation
    /// `pending`. Blocks while it reads the [`Self::bytes`] that earlier attempts have received.
    ///
    /// # Errors
    ///
    /// Returns [`Error::ResourceExhausted`] if the disk has no space for the rest of the database, and
    /// [`Error::Interrupted`] if `progress` returns false.
    pub fn open(
        pending: PendingGeneration,
        copy_id: u64,
        total_bytes: u64,
        progress: ProgressCallback<'_>,
    ) -> Result<Self, Error> {
        let dir = pending.db_dir().join(format!("{INCOMING_PREFIX}{copy_id:016x}"));
        remove_partial_databases(pending.db_dir(), Some(&dir), pending.remover())?;
        let path = dir.join(PARTIAL_FILE);
        let file =
            fs::create_dir_all(&dir).and_then(|()| File::options().read(true).append(true).create(true).open(&path));
        let mut receiver = Self {
            file: file.map_err(Error::io(format!("open {}", path.display())))?,
            path,
            incremental_sync: IncrementalSync::default(),
            bytes: 0,
            hasher: Xxh3::new(),
            pending,
        };
        let hashed = receiver.hash_earlier_attempts(total_bytes, progress);
        receiver.discard_on_failure(hashed)?;
        Ok(receiver)
    }

    /// Deletes the partially received database in `db_dir`, if there is one. No receiver may be open.
    pub fn remove_partial(db_dir: &Path, remover: FileRemover) -> Result<(), Error> {
        remove_partial_databases(db_dir, None, remover)
    }

    fn hash_earlier_attempts(&mut self, total_bytes: u64, progress: ProgressCallback<'_>) -> Result<(), Error> {
        let what = "read a partially received database";
        let earlier_bytes = self.file.metadata().map_err(Error::io(what))?.len();
        self.check_free_space(total_bytes.saturating_sub(earlier_bytes))?;
        let mut buffer = vec![0; HASH_BUFFER_BYTES];
        while self.bytes < earlier_bytes {
            if !progress(self.bytes, earlier_bytes) {
                return Err(Error::Interrupted);
            }
            let length = (earlier_bytes - self.bytes).min(HASH_BUFFER_BYTES as u64);
            let chunk = &mut buffer[..length as usize];
            self.file.read_exact(chunk).map_err(Error::io(what))?;
            self.hasher.update(chunk);
            self.bytes += length;
        }
        Ok(())
    }

    /// Fails if `bytes` more bytes would use the disk space that is reserved for the Raft log.
    fn check_free_space(&self, bytes: u64) -> Result<(), Error> {
        if disk::try_claim_space(self.pending.db_dir(), bytes) {
            return Ok(());
        }
        Err(Error::ResourceExhausted {
            what: "receive a database".to_owned(),
            message: format!("the disk of the receiving node has no space for {bytes} more bytes"),
            is_disk_full: true,
        })
    }

    /// Returns the number of bytes received so far, including earlier attempts.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Appends the next bytes of the stream. Blocks on the disk. After an error, the receiver must be dropped.
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), Error> {
        let written = self.check_free_space(chunk.len() as u64).and_then(|()| {
            self.file
                .write_all(chunk)
                .and_then(|()| self.incremental_sync.record_write(&self.file, chunk.len()))
                .map_err(Error::io("write a received database"))
        });
        self.discard_on_failure(written)?;
        self.hasher.update(chunk);
        self.bytes += chunk.len() as u64;
        Ok(())
    }

    /// Verifies that the received database is intact and matches what was sent, and fsyncs it. The node can then switch
    /// to it. Blocks while it reads the whole database.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Transfer`] if the database is corrupt or differs from `sent`, and [`Error::Interrupted`] if
    /// `progress` returns false. After any error other than an interruption, the received database is deleted.
    pub fn finish(
        self,
        sent: StreamSummary,
        options: &DatabaseOptions,
        progress: ProgressCallback<'_>,
    ) -> Result<PendingGeneration, Error> {
        let moved = self.check(sent, options, progress).and_then(|()| {
            fs::rename(&self.path, self.pending.database()).map_err(Error::io("move a received database"))
        });
        self.discard_on_failure(moved)?;
        Self::remove_partial(self.pending.db_dir(), FileRemover::Immediate)?;
        Ok(self.pending)
    }

    fn check(
        &self,
        sent: StreamSummary,
        options: &DatabaseOptions,
        progress: ProgressCallback<'_>,
    ) -> Result<(), Error> {
        let digest = StreamDigest {
            bytes: self.bytes,
            hash: self.hasher.digest(),
        };
        if digest != sent.digest {
            let StreamDigest { bytes, hash } = sent.digest;
            return Err(Error::Transfer(format!(
                "received {} bytes with hash {:016x}, but {bytes} bytes with hash {hash:016x} were sent",
                digest.bytes, digest.hash
            )));
        }
        self.file.sync_all().map_err(Error::io("fsync a received database"))?;
        self.build_checksums(progress)?;
        let mut is_interrupted = false;
        let verified = verify_database(&self.path, sent.position, options, &mut |read_bytes| {
            is_interrupted |= !progress(((self.bytes + read_bytes) / CHECK_PASSES).min(self.bytes), self.bytes);
            !is_interrupted
        });
        if is_interrupted {
            Err(Error::Interrupted)
        } else {
            verified
        }
    }

    /// Computes the page checksums from the stored file, and checks that it still has the bytes that were received.
    fn build_checksums(&self, progress: ProgressCallback<'_>) -> Result<(), Error> {
        let mut hasher = Xxh3::new();
        let mut read_bytes = 0;
        build_checksums(&self.pending.database(), &self.path, |run| {
            hasher.update(run);
            read_bytes += run.len() as u64;
            if read_bytes == self.bytes && hasher.digest() != self.hasher.digest() {
                return Err(Error::Transfer("the disk has changed the stored copy".to_owned()));
            }
            progress(read_bytes / CHECK_PASSES, self.bytes)
                .then_some(())
                .ok_or(Error::Interrupted)
        })
    }

    fn discard_on_failure(&self, result: Result<(), Error>) -> Result<(), Error> {
        if !matches!(result, Ok(()) | Err(Error::Interrupted)) {
            Self::remove_partial(self.pending.db_dir(), self.pending.remover())?;
        }
        result
    }
}

/// Deletes the directories of partially received databases, except for `kept`.
fn remove_partial_databases(db_dir: &Path, kept: Option<&Path>, remover: FileRemover) -> Result<(), Error> {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(db_dir)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(INCOMING_PREFIX) && kept != Some(&entry.path()) {
                remover.remove(&entry.path())?;
            }
        }
        Ok(())
    };
    remove().map_err(Error::io(format!(
        "remove a partially received database in {}",
        db_dir.display()
    )))
}

/// Runs `PRAGMA quick_check` on the whole file, and verifies that its applied position is `position`. `should_continue`
/// receives the number of bytes that SQLite has read.
fn verify_database(
    database: &Path,
    position: Option<Position>,
    options: &DatabaseOptions,
    should_continue: &mut dyn FnMut(u64) -> bool,
) -> Result<(), Error> {
    let (connection, checked) = accounting::run_scan("checking the received database", || {
        let connection = open::open_reader(database, options)?;
        connection::use_placeholder_collations(&connection);
        open::set_pragma(&connection, "ignore_check_constraints", "ON")?;
        let page_size = strip::query_number(&connection, "PRAGMA page_size")?;
        let on_progress = &mut |pages: u64| should_continue(pages.saturating_mul(page_size));
        let checked = connection::with_page_progress(&connection, STEPS_PER_PROGRESS_CALLBACK, on_progress, || {
            pages::check_integrity(&connection, CheckDepth::Pages, 1)
        });
        Ok((connection, checked.map_err(Error::sqlite("check a received database"))?))
    })?;
    if let Some(problem) = checked.corruption.into_iter().next() {
        return Err(Error::Transfer(problem));
    }
    let found = system_tables::read_state(&connection)?.applied;
    if found != position {
        let text =
            |at: Option<Position>| at.map_or_else(|| "no entries".to_owned(), |at| format!("entries through {at}"));
        let found = text(found);
        let sent = text(position);
        return Err(Error::Transfer(format!(
            "the received database contains {found}, but the sender reported {sent}"
        )));
    }
    Ok(())
}
