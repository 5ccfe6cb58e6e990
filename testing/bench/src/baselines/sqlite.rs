//! The SQLite baselines: inserts at different transaction sizes, point selects, and full table scans.
//!
//! All of these baselines use WAL mode with `synchronous=NORMAL`, automatic checkpoints and prepared statements. The
//! results show the throughput that a server could achieve if SQLite were its only cost.

use std::path::Path;
use std::time::Duration;

use rusqlite::{Connection, params};

use super::measure_rate;
use crate::values;

/// Number of rows in the table for point selects. Matches the load generator's default.
pub const READ_TABLE_ROWS: u64 = 10_000;
/// Number of rows in the table for scans. Matches the load generator's default.
pub const SCAN_TABLE_ROWS: u64 = 10_000;
const INSERTS_PER_BATCH: u64 = 64;

/// Throughput of each SQLite baseline, in operations per second.
#[derive(Debug, Clone, Copy)]
pub struct SqliteThroughput {
    /// Inserts, one per transaction.
    pub inserts: f64,
    /// Inserts, 64 per transaction.
    pub inserts_batched: f64,
    /// Inserts, one per transaction, each in a savepoint.
    pub inserts_savepoint: f64,
    /// Inserts, 64 per transaction, each in a savepoint.
    pub inserts_batched_savepoint: f64,
    /// Point selects with a cached statement.
    pub selects: f64,
    /// Full scans of a table with 10,000 rows and 5 columns.
    pub scans: f64,
}

/// Runs each SQLite baseline for `duration`, using new databases in `dir`.
pub fn measure_throughput(dir: &Path, duration: Duration) -> anyhow::Result<SqliteThroughput> {
    let insert = |name: &str, inserts_per_transaction, uses_savepoints| {
        measure_inserts(&dir.join(name), duration, inserts_per_transaction, uses_savepoints)
    };
    Ok(SqliteThroughput {
        inserts: insert("one", 1, false)?,
        inserts_batched: insert("batched", INSERTS_PER_BATCH, false)?,
        inserts_savepoint: insert("one-savepoint", 1, true)?,
        inserts_batched_savepoint: insert("batched-savepoint", INSERTS_PER_BATCH, true)?,
        selects: measure_selects(&dir.join("selects"), duration)?,
        scans: measure_scans(&dir.join("scans"), duration)?,
    })
}

/// Opens a database with the settings that all baselines use.
pub fn open(path: &Path) -> anyhow::Result<Connection> {
    let db = Connection::open(path)?;
    db.pragma_update(None, "journal_mode", "wal")?;
    db.pragma_update(None, "synchronous", "normal")?;
    Ok(db)
}

/// Creates and fills the table for point selects.
pub fn fill_read_table(db: &Connection) -> anyhow::Result<()> {
    db.execute_batch("CREATE TABLE bench_read (k INTEGER PRIMARY KEY, v TEXT NOT NULL); BEGIN")?;
    let mut insert = db.prepare("INSERT INTO bench_read(k,v) VALUES(?,?)")?;
    for key in 1..=READ_TABLE_ROWS {
        insert.execute(params![key as i64, values::value_for_key(key)])?;
    }
    Ok(db.execute_batch("COMMIT")?)
}

fn measure_inserts(
    path: &Path,
    duration: Duration,
    inserts_per_transaction: u64,
    uses_savepoints: bool,
) -> anyhow::Result<f64> {
    let db = open(path)?;
    db.execute_batch("CREATE TABLE bench_write (k INTEGER PRIMARY KEY, v TEXT NOT NULL)")?;
    let mut insert = db.prepare("INSERT INTO bench_write(k,v) VALUES(?,?)")?;
    let (mut begin, mut commit) = (db.prepare("BEGIN IMMEDIATE")?, db.prepare("COMMIT")?);
    let (mut begin_savepoint, mut release) = (db.prepare("SAVEPOINT one")?, db.prepare("RELEASE one")?);
    let mut key = 0;
    let batches = measure_rate(duration, || {
        begin.execute([])?;
        for _ in 0..inserts_per_transaction {
            key += 1;
            if uses_savepoints {
                begin_savepoint.execute([])?;
            }
            insert.execute(params![key as i64, values::value_for_key(key)])?;
            if uses_savepoints {
                release.execute([])?;
            }
        }
        commit.execute([])?;
        Ok(())
    })?;
    Ok(batches * inserts_per_transaction as f64)
}

fn measure_selects(path: &Path, duration: Duration) -> anyhow::Result<f64> {
    let db = open(path)?;
    fill_read_table(&db)?;
    let mut key = 0;
    measure_rate(duration, || {
        // Visit the keys in shuffled order. 7,919 is coprime to 10,000, so every key is visited.
        key = (key + 7_919) % READ_TABLE_ROWS;
        let mut select = db.prepare_cached("SELECT v FROM bench_read WHERE k=?")?;
        select.query_row([(key + 1) as i64], |row| Ok(row.get_ref(0)?.as_bytes()?.len()))?;
        Ok(())
    })
}

fn measure_scans(path: &Path, duration: Duration) -> anyhow::Result<f64> {
    let db = open(path)?;
    db.execute_batch("CREATE TABLE bench_big (id INTEGER PRIMARY KEY, name, weight, born, note); BEGIN")?;
    let mut insert = db.prepare("INSERT INTO bench_big VALUES(?,?,?,?,?)")?;
    for id in 1..=SCAN_TABLE_ROWS as i64 {
        let text = values::value_for_key(id as u64);
        insert.execute(params![
            id,
            &text[..16],
            (id % 1000) as f64 + 0.25,
            1_700_000_000 + id,
            &text[20..32]
        ])?;
    }
    db.execute_batch("COMMIT")?;
    let mut select = db.prepare("SELECT id,name,weight,born,note FROM bench_big ORDER BY id")?;
    measure_rate(duration, || {
        let (mut rows, mut count) = (select.query([])?, 0);
        while let Some(row) = rows.next()? {
            for column in 0..5 {
                std::hint::black_box(row.get_ref(column)?);
            }
            count += 1;
        }
        anyhow::ensure!(
            count == SCAN_TABLE_ROWS,
            "scan returned an unexpected number of rows: {count}"
        );
        Ok(())
    })
}
