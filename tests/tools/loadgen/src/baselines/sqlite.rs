//! The databases of the baselines. They use WAL mode with `synchronous=NORMAL`, automatic checkpoints and prepared
//! statements.

use std::path::Path;

use rusqlite::Connection;

/// Number of rows in `bench_read`. Keys start at 1, and a row's value is its key, padded with zeros to 40 digits.
pub const READ_TABLE_ROWS: u64 = 10_000;
/// Number of rows in one bulk write.
pub const BULK_ROWS: usize = 1_000;
/// The value of each row that is inserted into `bench_write`.
pub const INSERTED_VALUE: &str = "1cc52098ced2a0192cea8ea9b59e7faf75c82a73";

fn open(path: &Path) -> anyhow::Result<Connection> {
    let db = Connection::open(path)?;
    db.pragma_update(None, "journal_mode", "wal")?;
    db.pragma_update(None, "synchronous", "normal")?;
    Ok(db)
}

/// Creates a database with a filled `bench_read` table.
pub fn create_read_database(path: &Path) -> anyhow::Result<Connection> {
    let db = open(path)?;
    db.execute_batch(&format!(
        "CREATE TABLE bench_read (k INTEGER PRIMARY KEY, v TEXT NOT NULL);
         WITH RECURSIVE number(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM number WHERE k < {READ_TABLE_ROWS})
         INSERT INTO bench_read SELECT k, printf('%040d', k) FROM number"
    ))?;
    Ok(db)
}

/// Creates a database with an empty `bench_write` table.
pub fn create_write_database(path: &Path) -> anyhow::Result<Connection> {
    let db = open(path)?;
    db.execute_batch("CREATE TABLE bench_write (k INTEGER PRIMARY KEY, v TEXT NOT NULL)")?;
    Ok(db)
}

/// Inserts values into `bench_write` in one transaction.
pub fn insert_values<'a>(db: &Connection, values: impl Iterator<Item = &'a [u8]>) -> anyhow::Result<()> {
    db.prepare_cached("BEGIN IMMEDIATE")?.execute([])?;
    let mut insert = db.prepare_cached("INSERT INTO bench_write(v) VALUES(?)")?;
    for value in values {
        insert.execute([std::str::from_utf8(value)?])?;
    }
    db.prepare_cached("COMMIT")?.execute([])?;
    Ok(())
}
