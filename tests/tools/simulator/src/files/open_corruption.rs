//! Corrupts a database file or its WAL while the node has it open.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::image::FileImage;
use super::{ProcessFiles, WAL_FRAME_BYTES, WAL_HEADER_BYTES, checkpointed_bytes};
use crate::bit_rot::BLOCK_BYTES;
use crate::rng::SeededRng;

const FRAME_HEADER_BYTES: usize = WAL_FRAME_BYTES - BLOCK_BYTES;

/// What happens to a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageCorruption {
    /// One bit flips.
    FlippedBit,
    /// The disk loses the latest write, so the previous content returns.
    Stale,
    /// The page is overwritten with another page of the same file.
    Misplaced,
}

/// A file that stores pages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageFile {
    /// The database file.
    Database,
    /// The frames of the current WAL.
    Wal,
}

/// A page that has been corrupt.
pub struct CorruptPage {
    offset: usize,
    content: Vec<u8>,
    /// The salts of the WAL at that time. After a restart of the WAL, an intact frame can have the same offset and
    /// content, e.g. if both are empty pages.
    wal_salts: Vec<u8>,
}

impl PageFile {
    /// Returns the offset of each page in `content`.
    fn list_pages(self, content: &[u8]) -> Vec<usize> {
        match self {
            PageFile::Database => (0..content.len() / BLOCK_BYTES)
                .map(|page| page * BLOCK_BYTES)
                .collect(),
            PageFile::Wal => {
                let body = content.get(WAL_HEADER_BYTES..).unwrap_or_default();
                let frames = body.as_chunks::<WAL_FRAME_BYTES>().0.iter();
                // The frames after the current ones are from before the WAL restarted, and have other salts.
                let count = frames.take_while(|frame| frame[8..16] == content[16..24]).count();
                (0..count)
                    .map(|frame| WAL_HEADER_BYTES + frame * WAL_FRAME_BYTES + FRAME_HEADER_BYTES)
                    .collect()
            }
        }
    }
}

impl PageCorruption {
    /// Returns the corrupt content of the page at `offset`, or `None` if this corruption would not change it.
    fn apply(self, image: &FileImage, offset: usize, pages: &[usize], rng: &mut SeededRng) -> Option<Vec<u8>> {
        let read = |offset: usize| &image.current()[offset..offset + BLOCK_BYTES];
        let content = match self {
            PageCorruption::FlippedBit => {
                let mut content = read(offset).to_vec();
                // Choose a byte that is in use. Most pages are nearly empty.
                let used = Vec::from_iter((0..BLOCK_BYTES).filter(|at| content[*at] != 0 || *at == 0));
                content[*rng.pick(&used)] ^= 1 << rng.below(8);
                content
            }
            PageCorruption::Stale => image.stale_block(offset)?.to_vec(),
            PageCorruption::Misplaced => read(*rng.pick(pages)).to_vec(),
        };
        (content != read(offset)).then_some(content)
    }
}

impl ProcessFiles {
    /// Corrupts a random page in `file` of the open `database`. Returns `None` if no page is suitable.
    pub fn corrupt_page(
        &self,
        database: &Path,
        file: PageFile,
        corruption: PageCorruption,
        rng: &mut SeededRng,
    ) -> io::Result<Option<CorruptPage>> {
        let path = match file {
            PageFile::Database => database.to_owned(),
            PageFile::Wal => database.with_extension("sqlite-wal"),
        };
        let mut images = self.files.0.lock();
        let Ok(relative) = path.strip_prefix(&self.dir) else {
            return Ok(None);
        };
        let wal = images.get(&relative.with_extension("sqlite-wal"));
        let wal = wal.map_or(&[][..], FileImage::current);
        let latest_frames = list_latest_frames(wal);
        let wal_salts = wal.get(16..24).unwrap_or_default().to_vec();
        let Some(image) = images.get_mut(relative) else {
            return Ok(None);
        };
        let pages = file.list_pages(image.current());
        // Nothing reads a page that a later frame has replaced.
        let is_current = |offset: &usize| match file {
            PageFile::Database => !latest_frames.contains_key(&(offset / BLOCK_BYTES + 1)),
            PageFile::Wal => latest_frames.values().any(|latest| latest == offset),
        };
        let candidates = Vec::from_iter(pages.iter().copied().filter(is_current));
        let corrupt = candidates.iter().find_map(|_| {
            let offset = *rng.pick(&candidates);
            let content = corruption.apply(image, offset, &pages, rng)?;
            Some(CorruptPage {
                offset,
                content,
                wal_salts: wal_salts.clone(),
            })
        });
        if let Some(CorruptPage { offset, content, .. }) = &corrupt {
            image.overwrite(*offset, content);
            // Closing the file releases SQLite's POSIX locks, which only matter to other processes.
            File::options()
                .write(true)
                .open(&path)?
                .write_all_at(content, *offset as u64)?;
        }
        Ok(corrupt)
    }

    /// Returns whether the WAL floor of `database` covers the corrupt `frame`, but no later frame of the same page. The
    /// database can then never be opened again.
    pub fn is_needed_below_floor(&self, database: &Path, frame: &CorruptPage) -> bool {
        let images = self.files.0.lock();
        let read = |extension| {
            let path = database.with_extension(extension);
            Some(images.get(path.strip_prefix(&self.dir).ok()?)?.current())
        };
        let (Some(wal), Some(floor)) = (read("sqlite-wal"), read("floor")) else {
            return false;
        };
        let has_same_salts = [wal, floor]
            .iter()
            .all(|file| file.get(16..24) == Some(&frame.wal_salts));
        let is_present = wal.get(frame.offset..frame.offset + BLOCK_BYTES) == Some(&frame.content);
        let covered = list_latest_frames(&wal[..checkpointed_bytes(floor).min(wal.len())]);
        has_same_salts && is_present && covered.values().any(|offset| *offset == frame.offset)
    }
}

/// Returns the offset of the latest version of each page in `wal`, by page number.
fn list_latest_frames(wal: &[u8]) -> BTreeMap<usize, usize> {
    let page_number = |offset: usize| {
        let bytes = &wal[offset - FRAME_HEADER_BYTES..][..4];
        bytes.iter().fold(0, |number, byte| number << 8 | usize::from(*byte))
    };
    let frames = PageFile::Wal.list_pages(wal).into_iter();
    frames.map(|offset| (page_number(offset), offset)).collect()
}
