//! Baselines that involve no server: the disk and SQLite, each in a tight loop.

pub mod disk;
pub mod sqlite;

use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

const LOG_BYTES: u64 = 16 * 1024 * 1024;
const LOG_RECORD: [u8; 256] = [0x5a; 256];

/// Runs each baseline for `duration` with new files in `dir`, and returns their rates per second as a JSON object.
pub fn measure_all(dir: &Path, duration: Duration) -> anyhow::Result<Value> {
    Ok(json!({
        "fsyncs": measure_fsyncs(&dir.join("log"), duration)?,
        "inserts": measure_inserts(&dir.join("inserts.db"), duration, 1)?,
        "bulk_inserts": measure_inserts(&dir.join("bulk.db"), duration, sqlite::BULK_ROWS)?,
        "selects": measure_selects(&dir.join("selects.db"), duration)?,
    }))
}

/// Appends records to a log and fsyncs after each one. Writes wrap around at the end of the file, like recycled log
/// segments.
fn measure_fsyncs(path: &Path, duration: Duration) -> anyhow::Result<f64> {
    let log = disk::create_zero_filled(path, LOG_BYTES)?;
    measure_rate(duration, |step| {
        log.write_all_at(&LOG_RECORD, step * LOG_RECORD.len() as u64 % LOG_BYTES)?;
        Ok(log.sync_data()?)
    })
}

/// Returns the number of rows inserted per second.
fn measure_inserts(path: &Path, duration: Duration, rows_per_transaction: usize) -> anyhow::Result<f64> {
    let db = sqlite::create_write_database(path)?;
    let values = || std::iter::repeat_n(sqlite::INSERTED_VALUE.as_bytes(), rows_per_transaction);
    Ok(measure_rate(duration, |_| sqlite::insert_values(&db, values()))? * rows_per_transaction as f64)
}

fn measure_selects(path: &Path, duration: Duration) -> anyhow::Result<f64> {
    let db = sqlite::create_read_database(path)?;
    let mut select = db.prepare("SELECT v FROM bench_read WHERE k=?")?;
    measure_rate(duration, |step| {
        // Visit the keys in shuffled order. 7,919 is coprime to 10,000, so every key is visited.
        let key = step * 7_919 % sqlite::READ_TABLE_ROWS + 1;
        select.query_row([key as i64], |row| Ok(row.get_ref(0)?.as_bytes()?.len()))?;
        Ok(())
    })
}

/// Calls `step` with 0, 1, 2 and so on until `duration` has elapsed, and returns the number of calls per second.
fn measure_rate(duration: Duration, mut step: impl FnMut(u64) -> anyhow::Result<()>) -> anyhow::Result<f64> {
    let start = Instant::now();
    let mut count = 0;
    while count == 0 || start.elapsed() < duration {
        step(count)?;
        count += 1;
    }
    Ok(count as f64 / start.elapsed().as_secs_f64())
}
