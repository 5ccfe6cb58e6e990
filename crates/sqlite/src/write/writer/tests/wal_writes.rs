//! Tests that the VFS rejects a write to the WAL unless it can withhold every commit checksum in that write.
//!
//! `pending_commits.rs` covers the writes that must be accepted, including those after a cache spill.

use std::fs;

use rusqlite::{Connection, OpenFlags};

use super::{DatabaseDir, Fixture, query_with_plain_sqlite};
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::vfs::VfsClock;
use crate::ffi::{connection, vfs};
use crate::storage::disk;
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

/// Returns an empty database with pages of `page_bytes` bytes.
fn create_database(page_bytes: usize) -> Fixture {
    let dir = DatabaseDir::new();
    let path = dir.path().join("db.sqlite");
    let settings = format!("PRAGMA page_size={page_bytes}; PRAGMA journal_mode=WAL");
    Connection::open(&path).unwrap().execute_batch(&settings).unwrap();
    let options = DatabaseOptions::default();
    let writer = DatabaseWriter::open(&path, &options).unwrap();
    Fixture { writer, dir, options }
}

#[test]
fn only_whole_parts_of_uncommitted_frames_can_be_written() {
    for page_bytes in [512, 4096, 65536] {
        let db = create_database(page_bytes);
        let head = db.writer.wal().head();
        let frame_bytes = 24 + page_bytes;
        let next = 32 + head.position().frames as usize * frame_bytes;
        let check = |offset: usize, length| head.check_wal_write(offset as u64, &vec![1; length]);
        for (shape, offset, length) in [
            ("a whole frame", next, frame_bytes),
            ("two frames", next, 2 * frame_bytes),
            ("a page and the next frame header", next + 24, frame_bytes),
            ("the start of a frame header", next, 16),
            ("a checksum", next + 16, 8),
            ("a longer frame header", next, 32),
            ("a frame header at another offset", next + 8, 24),
            ("the start of a page", next + 24, 24),
            ("the end of a page", next + frame_bytes - 24, 24),
            ("a page at another offset", next, page_bytes),
            ("a committed frame header", next - frame_bytes, 24),
            ("a committed page", next - page_bytes, page_bytes),
            ("the WAL header and a frame header", 0, 56),
        ] {
            assert!(check(offset, length).is_err(), "{shape}, {page_bytes}");
        }
        assert_eq!(check(next + 24, page_bytes), Ok(None));
        let withheld = check(next, 24).unwrap().unwrap();
        assert_eq!(withheld[..16], [1; 16]);
        assert_eq!(withheld[16..], [!1; 8]);
        assert!(check(next + frame_bytes, 24).is_err(), "a padding frame");
    }
}

#[test]
fn wal_header_can_be_written_only_in_a_known_format_after_a_restart() {
    let mut db = Fixture::new();
    let header = fs::read(disk::sidecar_path(&db.path(), "-wal")).unwrap()[..32].to_vec();
    assert!(db.writer.wal().head().check_wal_write(0, &header).is_err());

    // A transaction that spills the cache restarts the WAL, even if it is rolled back.
    db.execute("CREATE TABLE t(a)");
    db.writer.checkpoint().unwrap();
    let transaction = WriteTransaction::begin(&mut db.writer).unwrap();
    let spill = "PRAGMA cache_size=10; INSERT INTO t VALUES(zeroblob(200000))";
    let spilled = transaction
        .writer()
        .without_authorizer(|connection| connection.execute_batch(spill));
    spilled.unwrap();
    db.writer.rollback().unwrap();

    let head = db.writer.wal().head();
    assert_eq!(head.check_wal_write(0, &header), Ok(None));
    for (field, position) in [("magic", 0), ("version", 7), ("page size", 10)] {
        let mut other = header.clone();
        other[position] ^= 0x30;
        assert!(head.check_wal_write(0, &other).is_err(), "{field}");
    }
}

/// Without powersafe overwrite, `synchronous=FULL` makes SQLite repeat the commit frame up to the end of the sector,
/// and split a write there. Quorlite never uses these settings, so they stand in for a change in SQLite.
#[test]
fn commit_with_padding_frames_fails_and_cannot_be_recovered() {
    for page_bytes in [512, 4096] {
        let mut db = create_database(page_bytes);
        db.execute("CREATE TABLE t(a)");
        let uri = format!("file:{}?psow=0", db.path().display());
        let vfs = vfs::ensure_registered(&db.path(), VfsClock::Entry).unwrap();
        let padding = Connection::open_with_flags_and_vfs(uri, OpenFlags::default(), vfs.as_c_str()).unwrap();
        connection::attach_head(&padding, db.writer.wal().head()).unwrap();

        let inserted = padding.execute_batch("PRAGMA synchronous=FULL; INSERT INTO t VALUES(1)");
        assert!(inserted.is_err(), "{page_bytes}");
        let failure = disk::check_failure("commit").unwrap_err();
        assert!(matches!(failure, Error::NodeFailure { .. }), "{failure}");
        assert!(failure.to_string().contains("unexpected write"), "{failure}");

        let copy = db.dir.path().join("copy");
        fs::copy(db.path(), &copy).unwrap();
        fs::copy(
            disk::sidecar_path(&db.path(), "-wal"),
            disk::sidecar_path(&copy, "-wal"),
        )
        .unwrap();
        assert_eq!(query_with_plain_sqlite(&copy, "SELECT count(*) FROM t"), "Integer(0)");
    }
}
