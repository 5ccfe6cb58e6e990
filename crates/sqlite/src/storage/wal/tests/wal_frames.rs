//! Tests that the frame reader accepts exactly the frames that SQLite accepts.

use std::path::PathBuf;

use rusqlite::Connection;

use crate::storage::wal::WalFrameReader;

/// Creates a closed database whose WAL contains several transactions.
fn create_database_with_wal() -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let open = Connection::open(dir.path().join("open")).unwrap();
    open.execute_batch(
        "PRAGMA journal_mode=WAL; CREATE TABLE t(x);
         INSERT INTO t VALUES(1); INSERT INTO t VALUES(2); INSERT INTO t VALUES(3)",
    )
    .unwrap();
    for suffix in ["", "-wal"] {
        let name = |base| dir.path().join(format!("{base}{suffix}"));
        std::fs::copy(name("open"), name("db")).unwrap();
    }
    let wal = dir.path().join("db-wal");
    (dir, wal)
}

fn count_valid_frames(wal: &std::path::Path) -> Option<u32> {
    WalFrameReader::open(wal)
        .unwrap()
        .map(|mut frames| frames.read_valid_frames(u32::MAX).unwrap())
}

/// Returns the number of frames that SQLite accepts.
fn sqlite_frame_count(dir: &tempfile::TempDir) -> u32 {
    let db = Connection::open(dir.path().join("db")).unwrap();
    db.set_db_config(rusqlite::config::DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .unwrap();
    db.query_row("PRAGMA wal_checkpoint(NOOP)", [], |row| row.get::<_, i64>(1))
        .unwrap() as u32
}

#[test]
fn frame_count_matches_sqlite() {
    let (dir, wal) = create_database_with_wal();
    let frames = count_valid_frames(&wal).unwrap();
    assert_eq!(frames, sqlite_frame_count(&dir));
    assert_eq!(frames, 5);
}

#[test]
fn flipped_bit_invalidates_its_frame_and_all_later_frames() {
    let (dir, wal) = create_database_with_wal();
    let intact = std::fs::read(&wal).unwrap();
    for frame in 0..5 {
        for at in [0, 5, 9, 17, 23, 24, 2000, 4119] {
            let mut bytes = intact.clone();
            bytes[32 + frame * 4120 + at] ^= 4;
            std::fs::write(&wal, &bytes).unwrap();
            let mut frames = WalFrameReader::open(&wal).unwrap().unwrap();
            assert_eq!(frames.read_valid_frames(u32::MAX).unwrap(), frame as u32, "byte {at}");
            assert_eq!(frames.offset(), 32 + frame as u64 * 4120);
            // SQLite accepts only complete transactions, and the first transaction has two frames.
            assert_eq!(
                sqlite_frame_count(&dir),
                if frame == 1 { 0 } else { frame as u32 },
                "byte {at}"
            );
        }
    }
}

#[test]
fn wal_with_invalid_header_is_ignored() {
    let (dir, wal) = create_database_with_wal();
    let intact = std::fs::read(&wal).unwrap();
    for at in 0..32 {
        let mut bytes = intact.clone();
        bytes[at] ^= 1;
        std::fs::write(&wal, &bytes).unwrap();
        assert_eq!(count_valid_frames(&wal), None, "byte {at}");
        assert_eq!(sqlite_frame_count(&dir), 0, "byte {at}");
    }
    for bytes in [&intact[..0], &intact[..31]] {
        std::fs::write(&wal, bytes).unwrap();
        assert_eq!(count_valid_frames(&wal), None);
    }
    std::fs::remove_file(&wal).unwrap();
    assert_eq!(count_valid_frames(&wal), None);
}
