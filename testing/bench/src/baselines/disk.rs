//! The disk baseline: appends 256-byte records and fsyncs after each one.
//!
//! The file is preallocated and zero-filled, so an fsync writes only data and no metadata. Writes wrap around at the
//! end of the file, like recycled log segments.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;

const RECORD: [u8; 256] = [0x5a; 256];
/// Write size for zero-filling a file: one page. Larger writes make Linux cache the file in larger units (folios), and
/// `write_bytes` in `/proc/PID/io` counts a whole folio when any byte of it is modified. If the file were filled in 1
/// MB chunks, each row that a baseline server later appended to it would appear to write 1 MB.
const ZERO_FILL_CHUNK_BYTES: usize = 4096;

/// Throughput and latency of repeated fsyncs.
#[derive(Debug, Clone, Copy)]
pub struct FsyncResults {
    /// Records fsynced per second.
    pub fsyncs_per_s: f64,
    /// Median latency of a write and its fsync, in microseconds.
    pub p50_us: f64,
    /// 99th percentile latency, in microseconds.
    pub p99_us: f64,
}

/// Writes and fsyncs records until `duration` has elapsed, using a new file in `dir`.
pub fn measure_fsyncs(dir: &Path, duration: Duration) -> anyhow::Result<FsyncResults> {
    let file_bytes = 16 * 1024 * 1024;
    let file = create_zero_filled(&dir.join("flushes"), file_bytes)?;
    let (mut latencies_us, mut offset, start) = (Vec::new(), 0, Instant::now());
    while start.elapsed() < duration {
        let before = Instant::now();
        file.write_all_at(&RECORD, offset)?;
        file.sync_data()?;
        latencies_us.push(before.elapsed().as_secs_f64() * 1e6);
        offset = (offset + RECORD.len() as u64) % file_bytes;
    }
    let fsyncs_per_s = latencies_us.len() as f64 / start.elapsed().as_secs_f64();
    latencies_us.sort_by(f64::total_cmp);
    let percentile = |quantile: f64| latencies_us[((latencies_us.len() - 1) as f64 * quantile) as usize];
    Ok(FsyncResults {
        fsyncs_per_s,
        p50_us: percentile(0.5),
        p99_us: percentile(0.99),
    })
}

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
