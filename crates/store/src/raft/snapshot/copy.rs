//! One copy of the database, which any number of transfers can read at their own pace.
//!
//! The copy begins as an open snapshot, which costs nothing while there are few writes. Once the WAL has grown too
//! much, the copy is spilled to a file if the disk budget allows it, and the snapshot is closed. The transfers continue
//! while the file is written.
//!
//! Invariant: the bytes at an offset never change, so a transfer can resume anywhere. The hash is computed from the
//! first read of each byte. If a later read returned anything else, the receiver's hash would not match.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use protocol::Position;
use sqlite::{DatabaseStream, JournalMode, PendingLoad, QueryCancelToken, SnapshotLimits, StreamDigest};
use tokio::sync::Mutex;
use tracing::{debug, warn};
use xxhash_rust::xxh3::Xxh3;

use crate::database::Databases;
use crate::database::budget::DiskClaim;
use crate::database::spill::SpillFile;
use crate::environment::{Runner, run_transfer_step};
use crate::error::error_chain;

/// Size of the steps in which a copy is spilled. Transfers cannot read during a step.
const SPILL_STEP_BYTES: usize = 1 << 20;

/// The description of a copy. Its bytes are in [`CopyPages`].
pub(super) struct CopyHeader {
    pub id: u64,
    /// The last applied entry in the copy.
    pub position: Position,
    /// The encoded membership at `position`.
    pub membership: Bytes,
    pub bytes: u64,
    /// The number of the generation from which the copy was taken.
    pub generation: u64,
    /// See [`sqlite::PageChecksums::is_unconfirmed`].
    pub is_unconfirmed: bool,
    pub loads: Vec<PendingLoad>,
    pub claim: DiskClaim,
}

/// The bytes of a copy.
pub(super) struct CopyPages {
    source: PageSource,
    hasher: Xxh3,
    hashed_bytes: u64,
}

enum PageSource {
    Pinned(Box<DatabaseStream>),
    Spilled(SpillFile),
    /// No transfer needs the bytes anymore.
    Released,
}

/// Opens a snapshot of the current database as the copy `id`. This call blocks.
pub(super) fn pin(databases: &Databases, id: u64) -> Result<(CopyHeader, CopyPages), sqlite::Error> {
    let generation = databases.current();
    let cancel = QueryCancelToken::new();
    let claim = databases.budget.claim(cancel.clone());
    claim.pin_wal(&generation, "a database transfer");
    let limits = SnapshotLimits {
        age_max: Duration::MAX,
        cancel,
    };
    let mut stream = DatabaseStream::pin(
        &generation,
        databases.options(),
        databases.clock(),
        limits,
        JournalMode::Wal,
    )?;
    let is_empty = || sqlite::Error::io("copy the database")(io::Error::other("no entry has been applied"));
    let header = CopyHeader {
        id,
        position: stream.position().ok_or_else(is_empty)?,
        membership: stream.state().membership.clone(),
        bytes: stream.bytes(),
        generation: generation.number(),
        is_unconfirmed: generation.checksums().is_unconfirmed(),
        loads: stream.take_pending_loads(),
        claim,
    };
    let pages = CopyPages {
        source: PageSource::Pinned(Box::new(stream)),
        hasher: Xxh3::new(),
        hashed_bytes: 0,
    };
    Ok((header, pages))
}

impl CopyPages {
    /// Reads `bytes_max` bytes at `offset`, or fewer at the end of the copy. This call blocks. All bytes before
    /// `offset` must have been read before.
    pub(super) fn read(&mut self, offset: u64, bytes_max: usize) -> Result<Vec<u8>, sqlite::Error> {
        let failed = sqlite::Error::io("read the copy of the database");
        let Some(known_bytes) = self.hashed_bytes.checked_sub(offset) else {
            return Err(failed(io::Error::other("the requested offset has never been sent")));
        };
        let data = match &mut self.source {
            PageSource::Pinned(stream) => {
                let mut data = vec![0; bytes_max];
                let filled = stream.read_at(offset, &mut data)?;
                data.truncate(filled);
                data
            }
            PageSource::Spilled(file) => file.read(offset, bytes_max).map_err(failed)?,
            PageSource::Released => return Err(failed(io::Error::other("the copy has been released"))),
        };
        if let Some(new) = usize::try_from(known_bytes).ok().and_then(|known| data.get(known..)) {
            self.hasher.update(new);
            self.hashed_bytes += new.len() as u64;
        }
        Ok(data)
    }

    /// Returns the length and the hash of the bytes that have been read.
    pub(super) fn digest(&self) -> StreamDigest {
        StreamDigest {
            bytes: self.hashed_bytes,
            hash: self.hasher.digest(),
        }
    }
}

/// A copy that transfers share.
pub(super) struct SharedCopy {
    pub header: CopyHeader,
    pages: Arc<Mutex<CopyPages>>,
    runner: Runner,
}

impl SharedCopy {
    pub(super) fn new(header: CopyHeader, pages: CopyPages, runner: Runner) -> Self {
        let pages = Arc::new(Mutex::new(pages));
        Self { header, pages, runner }
    }

    /// Runs [`CopyPages::read`] in the background.
    pub(super) async fn read(&self, offset: u64, bytes_max: usize) -> io::Result<Bytes> {
        let mut pages = self.pages.clone().lock_owned().await;
        let read = run_transfer_step(self.runner, move || pages.read(offset, bytes_max)).await;
        let explain = |error| io::Error::other(self.header.claim.explain_error(error));
        Ok(read.map_err(io::Error::other)?.map_err(explain)?.into())
    }

    /// Returns the hash of the whole copy. Fails unless all of it has been read.
    pub(super) async fn hash(&self) -> io::Result<u64> {
        let digest = self.pages.lock().await.digest();
        debug_assert!(digest.bytes <= self.header.bytes, "a byte was hashed twice (D7)");
        if digest.bytes == self.header.bytes {
            Ok(digest.hash)
        } else {
            Err(io::Error::other(
                "the receiver claims to have bytes that were never sent",
            ))
        }
    }

    /// Frees the snapshot or the spill file. The hash remains available.
    pub(super) async fn release_pages(&self) {
        self.pages.lock().await.source = PageSource::Released;
        self.header.claim.release_wal();
    }

    /// Moves the copy from its snapshot to a spill file. If that fails, the snapshot remains open.
    pub(super) async fn spill(&self) {
        let file = match self.write_spill_file().await {
            Ok(file) => file,
            Err(error) => {
                return warn!(
                    error = error_chain(&error),
                    "could not copy the database to a temporary file; the WAL will keep growing during the transfer"
                );
            }
        };
        debug_assert_eq!(
            file.bytes(),
            self.header.bytes,
            "the spill file must contain exactly the copy"
        );
        let mut pages = self.pages.lock().await;
        if matches!(pages.source, PageSource::Pinned(_)) {
            pages.source = PageSource::Spilled(file);
            self.header.claim.release_wal();
            debug!(
                bytes = self.header.bytes,
                "copied the database to a temporary file for slow receivers"
            );
        }
    }

    async fn write_spill_file(&self) -> io::Result<SpillFile> {
        let mut file = SpillFile::create(self.header.claim.clone())?;
        while file.bytes() < self.header.bytes {
            let data = self.read(file.bytes(), SPILL_STEP_BYTES).await?;
            let appended = run_transfer_step(self.runner, move || file.append(&data).map(|()| file)).await;
            file = appended.map_err(io::Error::other)??;
        }
        Ok(file)
    }
}
