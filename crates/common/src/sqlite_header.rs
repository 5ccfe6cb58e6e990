//! Checks the length of a SQLite file against its header.
//!
//! SQLite reads the missing part of a file's last page as zeros, and its integrity check often passes on such a file.
//! For example, without the last 3 bytes of a file, a balance of 1,000,000 can become 0.
//!
//! Source: <https://sqlite.org/fileformat.html#the_database_header>

/// The first bytes of every SQLite database file.
pub const MAGIC: &[u8] = b"SQLite format 3\0";

/// Size of the database header.
pub const HEADER_BYTES: usize = 100;

const PAGE_SIZE_OFFSET: usize = 16;
const CHANGE_COUNTER_OFFSET: usize = 24;
const PAGE_COUNT_OFFSET: usize = 28;
const VERSION_VALID_FOR_OFFSET: usize = 92;

/// Returns the size of the database in bytes according to `header`. Returns `None` if the header has no valid size,
/// e.g. because the file was last written by a SQLite version before 3.7.0.
pub fn declared_bytes(header: &[u8; HEADER_BYTES]) -> Option<u64> {
    let read_u32 = |at: usize| u32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let page_count = read_u32(PAGE_COUNT_OFFSET);
    if page_count == 0 || read_u32(CHANGE_COUNTER_OFFSET) != read_u32(VERSION_VALID_FOR_OFFSET) {
        return None;
    }
    Some(u64::from(page_count) * page_bytes(header)?)
}

/// Returns the page size in bytes, or `None` if `header` has no valid page size.
pub fn page_bytes(header: &[u8; HEADER_BYTES]) -> Option<u64> {
    match u16::from_be_bytes([header[PAGE_SIZE_OFFSET], header[PAGE_SIZE_OFFSET + 1]]) {
        1 => Some(65_536),
        bytes if bytes >= 512 && bytes.is_power_of_two() => Some(bytes.into()),
        _ => None,
    }
}
