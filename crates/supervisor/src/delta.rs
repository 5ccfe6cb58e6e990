//! Delta encoding for the body of a `quorlite_run_log` row: the changed byte ranges of one file.
//!
//! A commit usually changes a small part of each page. For example, incrementing a counter may change 2 bytes of a
//! 4096-byte page, so only those bytes and their offset are stored.
//!
//! ```text
//!  body:    0 │ content    or    1 │ content, compressed with deflate
//!  content: file length (u64; all bits set if the file is deleted) │ page │ page │ …
//!  page:    number from 0 (u32) │ range count (u16) │ offset (u16), length (u16), bytes │ …
//!           number from 0 (u32) │ 0xffff            │ the whole page
//! ```
//!
//! All numbers are little-endian.

use std::io::{self, Read as _, Write as _};

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;

#[cfg(test)]
mod tests;

/// The value of a page's range count that means that the whole page follows, instead of a list of ranges.
const FULL_PAGE_MARKER: u16 = u16::MAX;
/// Two changed ranges are merged if fewer than this many unchanged bytes separate them, which saves the header of the
/// second range.
const MERGE_GAP_BYTES: usize = 8;
/// A body's content is compressed if it is at least this many bytes long.
const COMPRESSION_THRESHOLD_BYTES: usize = 300;
/// The value of the file length field that indicates that the file is deleted.
const DELETED_FILE_LENGTH: u64 = u64::MAX;

/// Encodes the page changes of one file as the body of a log row.
#[derive(Debug)]
pub struct DeltaEncoder {
    content: Vec<u8>,
}

impl DeltaEncoder {
    /// Starts a body. `length` is the file's size after the commit, or `None` if the file is deleted.
    pub fn new(length: Option<u64>) -> DeltaEncoder {
        DeltaEncoder {
            content: length.unwrap_or(DELETED_FILE_LENGTH).to_le_bytes().to_vec(),
        }
    }

    /// Returns the number of bytes encoded so far, before compression.
    pub fn len(&self) -> usize {
        self.content.len()
    }

    /// Adds the difference between two versions of a page, and returns whether they differ. `old` is `None` if the page
    /// is beyond the old end of the file.
    pub fn add_page(&mut self, page: u32, old: Option<&[u8]>, new: &[u8]) -> bool {
        let start = self.content.len();
        let Some(old) = old else {
            self.add_full_page(page, new);
            return true;
        };
        if old == new {
            return false;
        }
        self.content.extend(page.to_le_bytes());
        self.content.extend([0, 0]);
        let mut ranges = 0_u16;
        let mut at = 0;
        while let Some(from) = first_difference(old, new, at) {
            let mut to = from + 1;
            let mut next = to;
            while next < new.len() && next - to < MERGE_GAP_BYTES {
                next += 1;
                if old[next - 1] != new[next - 1] {
                    to = next;
                }
            }
            at = to;
            if self.content.len() - start + to - from >= new.len() {
                self.content.truncate(start);
                self.add_full_page(page, new);
                return true;
            }
            // Both values fit in a `u16`, because a longer range would have been stored as a full page.
            self.content.extend((from as u16).to_le_bytes());
            self.content.extend(((to - from) as u16).to_le_bytes());
            self.content.extend(&new[from..to]);
            ranges += 1;
        }
        self.content[start + 4..start + 6].copy_from_slice(&ranges.to_le_bytes());
        true
    }

    fn add_full_page(&mut self, page: u32, new: &[u8]) {
        self.content.extend(page.to_le_bytes());
        self.content.extend(FULL_PAGE_MARKER.to_le_bytes());
        self.content.extend(new);
    }

    /// Returns the encoded body. Does not fail in practice, because it only writes to memory.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        if self.content.len() < COMPRESSION_THRESHOLD_BYTES {
            let mut body = vec![0];
            body.extend(self.content);
            return Ok(body);
        }
        let mut encoder = DeflateEncoder::new(vec![1], Compression::fast());
        encoder.write_all(&self.content)?;
        encoder.finish()
    }
}

/// Returns the first offset at or after `at` where the pages differ.
fn first_difference(old: &[u8], new: &[u8], mut at: usize) -> Option<usize> {
    const COMPARE_CHUNK_BYTES: usize = 64;
    while at + COMPARE_CHUNK_BYTES <= new.len()
        && old[at..at + COMPARE_CHUNK_BYTES] == new[at..at + COMPARE_CHUNK_BYTES]
    {
        at += COMPARE_CHUNK_BYTES;
    }
    (at..new.len()).find(|&at| old[at] != new[at])
}

/// A changed byte range within a page.
#[derive(Debug, PartialEq, Eq)]
pub struct PageChange<'a> {
    /// Page number, starting at 0.
    pub page: u32,
    /// Offset within the page.
    pub offset: u16,
    /// The new content.
    pub bytes: &'a [u8],
}

/// Strips a body's format byte, and decompresses the content if that byte marks it as compressed. Fails if the body is
/// corrupt.
pub fn decompress(body: &[u8]) -> io::Result<Vec<u8>> {
    match body.split_first() {
        Some((0, content)) => Ok(content.to_vec()),
        Some((1, compressed)) => {
            let mut content = Vec::new();
            DeflateDecoder::new(compressed).read_to_end(&mut content)?;
            Ok(content)
        }
        _ => Err(corrupt_delta_error()),
    }
}

/// Decodes a decompressed body into the file's new length (`None` if the file is deleted) and its page changes. Fails
/// if the body is corrupt.
pub fn decode_delta(content: &[u8], page_size: usize) -> io::Result<(Option<u64>, Vec<PageChange<'_>>)> {
    let mut rest = content;
    let length = u64::from_le_bytes(take_bytes(&mut rest, 8)?.try_into().map_err(io::Error::other)?);
    let mut changes = Vec::new();
    while !rest.is_empty() {
        let page = u32::from_le_bytes(take_bytes(&mut rest, 4)?.try_into().map_err(io::Error::other)?);
        let ranges = take_u16(&mut rest)?;
        if ranges == FULL_PAGE_MARKER {
            let bytes = take_bytes(&mut rest, page_size)?;
            changes.push(PageChange { page, offset: 0, bytes });
            continue;
        }
        for _ in 0..ranges {
            let (offset, length) = (take_u16(&mut rest)?, take_u16(&mut rest)?);
            let bytes = take_bytes(&mut rest, length.into())?;
            if usize::from(offset) + bytes.len() > page_size {
                return Err(corrupt_delta_error());
            }
            changes.push(PageChange { page, offset, bytes });
        }
    }
    Ok(((length != DELETED_FILE_LENGTH).then_some(length), changes))
}

fn take_bytes<'a>(rest: &mut &'a [u8], count: usize) -> io::Result<&'a [u8]> {
    rest.split_off(..count).ok_or_else(corrupt_delta_error)
}

fn take_u16(rest: &mut &[u8]) -> io::Result<u16> {
    let two = take_bytes(rest, 2)?;
    Ok(u16::from_le_bytes([two[0], two[1]]))
}

fn corrupt_delta_error() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "replicated file data in the cluster is corrupt: could not decode the page changes of a commit",
    )
}
