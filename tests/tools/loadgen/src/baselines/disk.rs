//! The log file of the baselines. It is zero-filled in advance, so that an fsync writes only data and no metadata.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use anyhow::Context;

/// Write size for zero-filling a file: one page. Larger writes make Linux cache the file in larger units (folios), and
/// a whole folio becomes dirty when any byte of it is modified.
const ZERO_FILL_CHUNK_BYTES: usize = 4096;

/// Creates a zero-filled file that is `bytes` bytes long, rounded down to a whole page, and fsyncs the file.
pub fn create_zero_filled(path: &Path, bytes: u64) -> anyhow::Result<File> {
    let file = File::create(path).with_context(|| format!("could not create {}", path.display()))?;
    let zeros = vec![0; ZERO_FILL_CHUNK_BYTES];
    for chunk in 0..bytes / ZERO_FILL_CHUNK_BYTES as u64 {
        file.write_all_at(&zeros, chunk * ZERO_FILL_CHUNK_BYTES as u64)?;
    }
    file.sync_all()?;
    Ok(file)
}
