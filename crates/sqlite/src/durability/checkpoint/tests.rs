//! Tests early writeback of the WAL.

use crate::durability::checkpoint::{WRITEBACK_THRESHOLD_BYTES, WalFile};

#[test]
fn writeback_advances_in_chunks_and_resets_when_wal_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let database = dir.path().join("db");
    let mut wal = WalFile::for_database(&database);
    wal.start_writeback(0, 10 * WRITEBACK_THRESHOLD_BYTES).unwrap();
    assert_eq!(wal.writeback_offset, 0, "the file does not exist yet");
    std::fs::write(dir.path().join("db-wal"), vec![1; 1 << 20]).unwrap();
    let mut offset_after = |bytes| {
        wal.start_writeback(0, bytes).unwrap();
        wal.writeback_offset
    };
    assert_eq!(offset_after(WRITEBACK_THRESHOLD_BYTES - 1), 0);
    assert_eq!(
        offset_after(WRITEBACK_THRESHOLD_BYTES + 5),
        WRITEBACK_THRESHOLD_BYTES + 5
    );
    assert_eq!(
        offset_after(2 * WRITEBACK_THRESHOLD_BYTES),
        WRITEBACK_THRESHOLD_BYTES + 5
    );
    assert_eq!(
        offset_after(3 * WRITEBACK_THRESHOLD_BYTES),
        3 * WRITEBACK_THRESHOLD_BYTES
    );
    assert_eq!(offset_after(100), 100, "commits were discarded");
    wal.start_writeback(1, 200).unwrap();
    assert_eq!(wal.writeback_offset, 0, "the WAL has restarted");
}
