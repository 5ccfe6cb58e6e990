//! Recognizes the writes that SQLite makes to a WAL, so that the VFS can withhold the checksum of a commit frame.
//!
//! ```text
//!  │ WAL header │ frame header │ page │ frame header │ page │ …
//!     32 bytes      24 bytes
//! ```
//!
//! SQLite writes each of these parts with one call, also when it overwrites a page after a cache spill and then
//! rewrites the checksums. That is not documented. If a new version of SQLite wrote a whole frame with one call, for
//! example, the write would contain a valid checksum. `ffi::head` therefore rejects every other write.
//!
//! Source: <https://sqlite.org/fileformat2.html#the_write_ahead_log>

use crate::storage::wal::{FRAME_HEADER_BYTES, WAL_HEADER_BYTES, WAL_MAGIC, WAL_VERSION};

/// Position of the checksum in a frame header.
pub(crate) const CHECKSUM_OFFSET: usize = 16;
/// Position in a frame header of the database size, which is nonzero only in a commit frame.
pub(crate) const DATABASE_SIZE_OFFSET: usize = 4;

/// The bytes of a frame header.
pub(crate) type FrameHeader = [u8; FRAME_HEADER_BYTES as usize];

/// One write to a WAL. Frames are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WalWrite {
    /// The WAL header, which precedes the first frame after a restart.
    WalHeader,
    /// The header of a frame that does not end a transaction.
    FrameHeader { frame: u32 },
    /// The header of a commit frame.
    CommitHeader { frame: u32, header: FrameHeader },
    /// The page in a frame.
    Page { frame: u32 },
}

impl WalWrite {
    /// Returns what writing `data` at `offset` does to a WAL whose pages have `page_bytes` bytes. Returns `None` unless
    /// `data` is exactly one part of the WAL.
    pub(crate) fn recognize(offset: u64, data: &[u8], page_bytes: u64) -> Option<Self> {
        let Some(offset) = offset.checked_sub(WAL_HEADER_BYTES) else {
            return (offset == 0 && is_known_wal_header(data, page_bytes)).then_some(Self::WalHeader);
        };
        let frame_bytes = FRAME_HEADER_BYTES + page_bytes;
        let frame = u32::try_from(offset / frame_bytes + 1).ok()?;
        match offset % frame_bytes {
            0 => {
                let header = FrameHeader::try_from(data).ok()?;
                Some(match read_u32(&header, DATABASE_SIZE_OFFSET) {
                    0 => Self::FrameHeader { frame },
                    _ => Self::CommitHeader { frame, header },
                })
            }
            FRAME_HEADER_BYTES if data.len() as u64 == page_bytes => Some(Self::Page { frame }),
            _ => None,
        }
    }
}

/// Returns whether `data` is a WAL header with the format and the page size that determine the frame offsets here.
fn is_known_wal_header(data: &[u8], page_bytes: u64) -> bool {
    data.len() as u64 == WAL_HEADER_BYTES
        && read_u32(data, 0) & !1 == WAL_MAGIC
        && read_u32(data, 4) == WAL_VERSION
        && u64::from(read_u32(data, 8)) == page_bytes
}

fn read_u32(data: &[u8], offset: usize) -> u32 {
    u32::from_be_bytes(std::array::from_fn(|i| data[offset + i]))
}
