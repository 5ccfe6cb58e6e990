//! Tests the system tables against `fixtures/v8.sqlite`.

use std::fs;
use std::path::Path;

use protocol::Position;
use protocol::version::ClusterVersion;

use super::ReplicaState;
use crate::connection::open::DatabaseOptions;
use crate::write::system_rows::{StoredKey, StoredLoad, StoredReply, StoredWindow};
use crate::write::transaction::WriteTransaction;
use crate::write::writer::DatabaseWriter;

/// Returns the state stored in the fixture.
fn fixture_state() -> ReplicaState {
    ReplicaState {
        version: ClusterVersion::V8,
        applied: Some(Position { term: 3, index: 7 }),
        effect: 0xfedc_ba98_7654_3210,
        clock_us: 1_700_000_000_000_001,
        last_rowid: -5,
        changes: 2,
        total_changes: 9,
        membership_at: Some(Position { term: 2, index: 4 }),
        membership: b"members".as_slice().into(),
        settings: b"\x08\x01".as_slice().into(),
    }
}

fn fixture_window() -> StoredWindow {
    StoredWindow {
        incarnation: u64::MAX,
        boot: 2,
        last_used_index: 6,
        highest: 9,
        bits: vec![0xa5; 512],
    }
}

const FIXTURE_REPLY: StoredReply = StoredReply {
    index: 5,
    cumulative_bytes: 20,
};

const FIXTURE_LOAD: StoredLoad = StoredLoad {
    id: 0x8000_0000_0000_0002,
    bytes: 11,
    last_index: 4,
};

fn fixture_key() -> StoredKey {
    StoredKey {
        index: 5,
        body_hash: 0x8000_0000_0000_0001,
        number: 3,
        age_us: 1 << 40,
        clock_us: -1,
    }
}

#[test]
fn frozen_format_of_system_tables() {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/v8.sqlite");
    if fixtures::should_write(&fixture) {
        write_fixture(&fixture);
    }
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    fs::copy(fixture, &path).unwrap();
    let writer = DatabaseWriter::open(&path, &DatabaseOptions::default()).unwrap();
    assert_eq!(writer.committed(), &fixture_state());
    assert_eq!(writer.system_tables().windows().unwrap(), [fixture_window()]);
    assert_eq!(writer.system_tables().find_key("a key").unwrap(), Some(fixture_key()));
    assert_eq!(writer.system_tables().find_key("another").unwrap(), None);
    assert_eq!(writer.system_tables().first_reply().unwrap(), Some(FIXTURE_REPLY));
    assert_eq!(writer.system_tables().find_reply(5).unwrap(), Some(vec![1, 2, 3]));
    assert_eq!(writer.system_tables().loads().unwrap(), [FIXTURE_LOAD]);
}

#[test]
fn other_formats_are_refused_but_not_corrupt() {
    let older = common::OLDER_RELEASE_HINT;
    for (format, hint) in [(1, older), (6, older), (7, older), (10, "upgrade this node")] {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("db.sqlite");
        drop(DatabaseWriter::open(&path, &DatabaseOptions::default()).unwrap());
        let connection = rusqlite::Connection::open(&path).unwrap();
        connection
            .execute("UPDATE sqlite_quorlite SET format=?1", [format])
            .unwrap();
        assert!(super::read_state(&connection).is_err());
        drop(connection);
        let error = DatabaseWriter::open(&path, &DatabaseOptions::default()).err().unwrap();
        assert!(error.to_string().ends_with(hint), "{error}");
        assert!(!error.is_unreadable(), "{error}");
    }
}

fn write_fixture(fixture: &Path) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db.sqlite");
    let mut writer = DatabaseWriter::open(&path, &DatabaseOptions::default()).unwrap();
    let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
    *transaction.state_mut() = fixture_state();
    transaction
        .system_tables_mut()
        .store_key("a key", &fixture_key())
        .unwrap();
    transaction
        .system_tables_mut()
        .store_reply(FIXTURE_REPLY, &[1, 2, 3])
        .unwrap();
    transaction.system_tables_mut().store_window(&fixture_window()).unwrap();
    transaction.system_tables_mut().save_load(&FIXTURE_LOAD).unwrap();
    transaction.commit_and_publish().unwrap().unwrap();
    let done = writer.checkpoint().unwrap().unwrap();
    assert_eq!(done.log_frames, done.backfilled);
    fs::create_dir_all(fixture.parent().unwrap()).unwrap();
    fs::copy(&path, fixture).unwrap();
}
