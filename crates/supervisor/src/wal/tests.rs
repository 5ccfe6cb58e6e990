//! Replays real WAL files frame by frame, in each write order that SQLite versions use, and checks which commits are
//! detected.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use rusqlite::Connection;
use tempfile::TempDir;

use super::{FRAME_HEADER_BYTES, HEADER_BYTES, OverwriteKind, PendingWrite, WalTracker};

/// Creates a WAL with `commits` transactions. Returns its bytes and the frame count after each commit.
fn create_sqlite_wal(dir: &TempDir, commits: usize) -> (Vec<u8>, Vec<u32>) {
    let path = dir.path().join("real.db");
    let connection = Connection::open(&path).unwrap();
    let sql = "PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=0; PRAGMA cache_size=5; CREATE TABLE t(a, b)";
    connection.execute_batch(sql).unwrap();
    let log = dir.path().join("real.db-wal");
    let frames = || ((log.metadata().unwrap().len() - HEADER_BYTES) / (FRAME_HEADER_BYTES as u64 + 4096)) as u32;
    let mut ends = vec![frames()];
    for number in 1..commits {
        // Every third transaction exceeds the cache, so that pages spill to the WAL before the commit.
        let rows = if number % 3 == 0 { 300 } else { 1 };
        let sql = format!(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<{rows}) INSERT INTO t SELECT {number}, randomblob(200) FROM n"
        );
        connection.execute_batch(&sql).unwrap();
        ends.push(frames());
    }
    (std::fs::read(&log).unwrap(), ends)
}

/// The order in which the parts of a frame are written.
#[derive(Debug, Clone, Copy)]
enum WriteOrder {
    HeaderFirst,
    PageFirst,
    Together,
}

fn replay_and_detect_commits(bytes: &[u8], order: WriteOrder) -> Vec<u32> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("copy-wal");
    let file = File::options()
        .create_new(true)
        .read(true)
        .write(true)
        .open(path)
        .unwrap();
    let mut wal = WalTracker::default();
    let mut found = Vec::new();
    let mut write = |offset: usize, part: &[u8]| {
        let next = PendingWrite {
            file: &file,
            bytes: part,
            offset: offset as u64,
        };
        assert_eq!(wal.classify_overwrite(&next).unwrap(), OverwriteKind::Nothing);
        let mut is_commit = wal.observe_write(&next).unwrap();
        while is_commit {
            let changed = wal.changed_pages();
            assert!(!changed.is_empty() && changed.iter().all(|(page, _)| *page <= wal.database_pages()));
            wal.accept_commit();
            found.push(wal.committed_frames());
            is_commit = wal.find_next_commit(&next).unwrap();
        }
        file.write_all_at(part, offset as u64).unwrap();
    };
    let (header, frames) = bytes.split_at(HEADER_BYTES as usize);
    write(0, header);
    let frame_bytes = FRAME_HEADER_BYTES + 4096;
    for (number, frame) in frames.chunks_exact(frame_bytes).enumerate() {
        let at = HEADER_BYTES as usize + number * frame_bytes;
        let (header, page) = frame.split_at(FRAME_HEADER_BYTES);
        match order {
            WriteOrder::HeaderFirst => {
                write(at, header);
                write(at + FRAME_HEADER_BYTES, page);
            }
            WriteOrder::PageFirst => {
                write(at + FRAME_HEADER_BYTES, page);
                write(at, header);
            }
            WriteOrder::Together => write(at, frame),
        }
    }
    found
}

#[test]
fn commits_are_detected_in_every_write_order() {
    let dir = tempfile::tempdir().unwrap();
    let (bytes, ends) = create_sqlite_wal(&dir, 10);
    for order in [WriteOrder::HeaderFirst, WriteOrder::PageFirst, WriteOrder::Together] {
        assert_eq!(replay_and_detect_commits(&bytes, order), ends, "{order:?}");
    }
}

#[test]
fn overwriting_a_scanned_commit_is_classified_as_unknown() {
    let dir = tempfile::tempdir().unwrap();
    let (bytes, ends) = create_sqlite_wal(&dir, 3);
    let path = dir.path().join("copy-wal");
    std::fs::write(&path, &bytes).unwrap();
    let file = File::open(&path).unwrap();
    let mut wal = WalTracker::scan(&file).unwrap();
    assert_eq!(Some(&wal.committed_frames()), ends.last());
    // A scan does not record where the last commit starts. Overwriting that commit is therefore classified as
    // `Unknown`, and the commit cannot be reverted.
    let frame_bytes = FRAME_HEADER_BYTES + 4096;
    let at = HEADER_BYTES as usize + frame_bytes * (wal.committed_frames() as usize - 1);
    let mut other = bytes[at..at + FRAME_HEADER_BYTES].to_vec();
    other[3] ^= 1;
    let next = |bytes| PendingWrite {
        file: &file,
        bytes,
        offset: at as u64,
    };
    assert_eq!(wal.classify_overwrite(&next(&other)).unwrap(), OverwriteKind::Unknown);
    assert_eq!(
        wal.classify_overwrite(&next(&bytes[at..at + FRAME_HEADER_BYTES]))
            .unwrap(),
        OverwriteKind::Nothing
    );
    wal.revert_last_commit();
    assert_eq!(Some(&wal.committed_frames()), ends.last());
}
