//! Measures a table or an index from the headers of its pages, one level of the b-tree at a time.
//!
//! For example, if the root has 80 children and a sample of them has 200 children on average, the third level has about
//! 16,000 pages. Unlike `max(rowid)`, this works for any key, and after rows have been deleted.
//!
//! It also counts the NULLs in the first column of an index. A query could not do that without the SQL of the index's
//! expression and WHERE clause.
//!
//! Source: <https://sqlite.org/fileformat2.html#b_tree_pages>

use std::collections::BTreeSet;

use crate::error::Error;
use crate::read::snapshot::{SnapshotGuard, read_page};

/// The number of pages that an estimate reads on each level.
const SAMPLED_PAGES_MAX: usize = 16;

/// SQLite treats a deeper tree as corrupt.
const DEPTH_MAX: usize = 20;

const INTERIOR_INDEX_PAGE: u8 = 2;
const INTERIOR_TABLE_PAGE: u8 = 5;
const LEAF_INDEX_PAGE: u8 = 10;
const LEAF_TABLE_PAGE: u8 = 13;

const CELL_COUNT_OFFSET: usize = 3;
const RIGHT_CHILD_OFFSET: usize = 8;
const INTERIOR_HEADER_BYTES: usize = 12;
const LEAF_HEADER_BYTES: usize = 8;
const CHILD_POINTER_BYTES: usize = 4;

/// The serial type of NULL in the header of a record.
const NULL_TYPE: u8 = 0;

#[derive(Default)]
pub(super) struct TreeSize {
    pub entries: u64,
    /// Excludes overflow pages.
    pub bytes: u64,
    /// Whether some pages were skipped, so that the numbers are estimates.
    pub is_sampled: bool,
    /// The number of index entries whose first column is NULL, on the pages that were read.
    pub leading_nulls: u64,
}

pub(super) fn estimate_tree(snapshot: &SnapshotGuard, root_page: u32) -> Result<TreeSize, Error> {
    measure_tree(snapshot, root_page, SAMPLED_PAGES_MAX)
}

pub(super) fn count_tree(snapshot: &SnapshotGuard, root_page: u32) -> Result<TreeSize, Error> {
    measure_tree(snapshot, root_page, usize::MAX)
}

fn measure_tree(snapshot: &SnapshotGuard, root_page: u32, sampled_max: usize) -> Result<TreeSize, Error> {
    let corrupt = || Error::CorruptDatabase {
        what: "measure a table or index".to_owned(),
        message: format!("the b-tree at page {root_page} is malformed"),
    };
    let mut size = TreeSize::default();
    let mut page = Vec::new();
    // A set reads the pages in the order of the file, and stays bounded if a corrupt tree has a cycle.
    let mut known_pages = BTreeSet::from([root_page]);
    let mut level_pages: u64 = 1;
    for _ in 0..DEPTH_MAX {
        let step = known_pages.len().div_ceil(sampled_max);
        size.is_sampled |= step > 1;
        let sample = std::mem::take(&mut known_pages)
            .into_iter()
            .skip(step / 2)
            .step_by(step);
        let sampled = sample.len() as u64;
        let mut entries = 0;
        for number in sample {
            let read = read_page(snapshot.cached_connection(), number.into(), &mut page);
            read.map_err(|error| snapshot.convert_error(error))?;
            entries += parse_page(&page, &mut known_pages).ok_or_else(corrupt)?;
            size.leading_nulls += count_leading_nulls(&page).ok_or_else(corrupt)?;
        }
        size.entries += level_pages * entries / sampled;
        size.bytes += level_pages * page.len() as u64;
        if known_pages.is_empty() {
            return Ok(size);
        }
        level_pages = (level_pages * known_pages.len() as u64 / sampled).min(u32::MAX.into());
    }
    Err(corrupt())
}

/// Adds the children of `page` to `children`, and returns its number of entries. Returns `None` if it is malformed.
fn parse_page(page: &[u8], children: &mut BTreeSet<u32>) -> Option<u64> {
    let read_u32 = |offset: usize| Some(u32::from_be_bytes(*page.get(offset..)?.first_chunk()?));
    let cells = read_u16(page, CELL_COUNT_OFFSET)?;
    let entries = match page[0] {
        LEAF_INDEX_PAGE | LEAF_TABLE_PAGE => return Some(cells.into()),
        INTERIOR_INDEX_PAGE => cells.into(),
        INTERIOR_TABLE_PAGE => 0,
        _ => return None,
    };
    for cell in 0..usize::from(cells) {
        let offset = read_u16(page, INTERIOR_HEADER_BYTES + 2 * cell)?;
        children.insert(read_u32(offset.into())?);
    }
    children.insert(read_u32(RIGHT_CHILD_OFFSET)?);
    Some(entries)
}

/// Returns the number of index entries on `page` whose first column is NULL. Returns `None` if the page is malformed.
fn count_leading_nulls(page: &[u8]) -> Option<u64> {
    let (header_bytes, pointer_bytes) = match page[0] {
        LEAF_INDEX_PAGE => (LEAF_HEADER_BYTES, 0),
        INTERIOR_INDEX_PAGE => (INTERIOR_HEADER_BYTES, CHILD_POINTER_BYTES),
        _ => return Some(0),
    };
    let begins_with_null = |cell: usize| {
        let offset = usize::from(read_u16(page, header_bytes + 2 * cell)?) + pointer_bytes;
        // The sizes of the record and of its header precede the type of the first column.
        let record = skip_varint(page.get(offset..)?)?;
        Some(*skip_varint(record)?.first()? == NULL_TYPE)
    };
    let cells = usize::from(read_u16(page, CELL_COUNT_OFFSET)?);
    // NULLs sort first, or last in a descending index, so most pages need no further look.
    if cells == 0 || !begins_with_null(0)? && !begins_with_null(cells - 1)? {
        return Some(0);
    }
    (0..cells).map(|cell| begins_with_null(cell).map(u64::from)).sum()
}

fn skip_varint(bytes: &[u8]) -> Option<&[u8]> {
    let last = bytes.iter().position(|byte| byte & 0x80 == 0)?;
    bytes.get(last + 1..)
}

fn read_u16(page: &[u8], offset: usize) -> Option<u16> {
    Some(u16::from_be_bytes(*page.get(offset..)?.first_chunk()?))
}
