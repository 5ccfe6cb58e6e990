//! Keeps a hard link to the WAL, which shows what another program has copied into the database file.
//!
//! For example, a node crashes with page 7 in its WAL, and an operator runs a `SELECT` in `sqlite3`. That program copies
//! page 7 into the file, and deletes the WAL. Page 7 then differs from its checksum, exactly as a corrupt page does. The
//! link still has the frame, which proves that page 7 is intact.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use tracing::debug;

use crate::error::Error;
use crate::storage::checksums::frames::FrameSum;
use crate::storage::disk;
use crate::storage::wal::WalFrameReader;

/// Like the WAL floor, the link must survive `rm db.sqlite-*`.
fn link_path(database: &Path) -> PathBuf {
    database.with_extension("frames")
}

/// Links the current WAL of `database`. The page checksums must already cover what was copied from an earlier WAL.
pub(super) fn link_wal(database: &Path) {
    let (wal, link) = (disk::sidecar_path(database, "-wal"), link_path(database));
    let find_inode = |path: &Path| fs::metadata(path).map(|metadata| metadata.ino()).ok();
    if find_inode(&link) == find_inode(&wal) {
        return;
    }
    fs::remove_file(&link).ok();
    // Without the link, e.g. on FAT, a copied page counts as corrupt until an operator accepts it.
    if let Err(error) = fs::hard_link(&wal, &link) {
        debug!(%error, "could not link the WAL");
    }
}

/// The pages that another program's checkpoint may have copied into a database file.
pub(crate) struct CopiedPages(BTreeSet<FrameSum>);

impl CopiedPages {
    /// Reads the linked WAL of `database`, and the current WAL, which another program may have created since.
    pub(crate) fn read(database: &Path) -> Result<Self, Error> {
        let mut sums = BTreeSet::new();
        for path in [link_path(database), disk::sidecar_path(database, "-wal")] {
            let read_error = |error| Error::io(format!("read {}", path.display()))(error);
            let Some(mut reader) = WalFrameReader::open(&path).map_err(read_error)? else {
                continue;
            };
            while let Some(frame) = reader.read_valid_frame().map_err(read_error)? {
                sums.insert(FrameSum::compute(frame.page, frame.content));
            }
        }
        Ok(Self(sums))
    }

    /// Returns whether a frame has stored `content` for `page`.
    pub(crate) fn contains(&self, page: u32, content: &[u8]) -> bool {
        self.0.contains(&FrameSum::compute(page, content))
    }
}
