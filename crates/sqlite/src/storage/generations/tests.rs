//! Tests switching between database generations, including recovery from a simulated crash at each step of the switch.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use common::state_file::StateFileFormat;
use rusqlite::Connection;

use super::{GenerationStore, POINTER_FORMAT, Pointer, write_pointer};
use crate::error::Error;

/// Copies a directory tree. Opening the copy simulates a restart after a crash at this point.
fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_dir(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

fn reopen_after_crash(dir: &Path) -> (tempfile::TempDir, GenerationStore) {
    let copied = tempfile::tempdir().unwrap();
    copy_dir(dir, copied.path());
    let generations = GenerationStore::open(copied.path()).unwrap();
    (copied, generations)
}

fn read_current_database(generations: &GenerationStore) -> String {
    fs::read_to_string(generations.current().database()).unwrap()
}

fn list_subdirs(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir.join("db")).unwrap().map(|entry| entry.unwrap().path());
    let mut subdirs: Vec<PathBuf> = entries.filter(|path| path.is_dir()).collect();
    subdirs.sort();
    subdirs
}

#[test]
fn new_store_creates_and_keeps_generation_1() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    assert_eq!(generations.current().number(), 1);
    assert!(generations.current().dir().is_dir());
    fs::write(generations.current().database(), "one").unwrap();
    drop(generations);
    assert_eq!(
        read_current_database(&GenerationStore::open(dir.path()).unwrap()),
        "one"
    );
}

#[test]
fn old_generation_is_deleted_when_its_last_handle_is_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    fs::write(generations.current().database(), "one").unwrap();
    let reader = generations.current().clone();
    let pending = generations.begin_generation().unwrap();
    fs::write(pending.database(), "two").unwrap();
    let next = generations.switch(pending).unwrap();
    assert_eq!(next.number(), 2);
    assert_eq!(read_current_database(&generations), "two");
    assert_eq!(fs::read_to_string(reader.database()).unwrap(), "one");
    let old = reader.dir().to_owned();
    drop(reader);
    assert!(!old.exists());
    drop((generations, next));
    assert_eq!(
        read_current_database(&GenerationStore::open(dir.path()).unwrap()),
        "two"
    );
}

#[test]
fn abandoned_generation_is_deleted_and_its_number_not_reused() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    let pending = generations.begin_generation().unwrap();
    let pending_dir = pending.dir().to_owned();
    fs::write(pending.database(), "two").unwrap();
    drop(pending);
    assert!(!pending_dir.exists());
    assert_ne!(generations.begin_generation().unwrap().dir(), pending_dir);
}

#[test]
fn crash_at_any_step_leaves_one_complete_generation() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    fs::write(generations.current().database(), "one").unwrap();
    let reader = generations.current().clone();

    let pending = generations.begin_generation().unwrap();
    fs::write(pending.database(), "tw").unwrap();
    let (copied, crashed) = reopen_after_crash(dir.path());
    assert_eq!(read_current_database(&crashed), "one");
    assert_eq!(
        list_subdirs(copied.path()).len(),
        1,
        "the unfinished generation was removed"
    );

    fs::write(pending.database(), "two").unwrap();
    // Crash after the new pointer file was written, but before it was renamed.
    let torn = tempfile::tempdir().unwrap();
    copy_dir(dir.path(), torn.path());
    let bytes = fs::read(dir.path().join("db/current")).unwrap();
    for length in [0, 5, bytes.len()] {
        fs::write(torn.path().join("db/current.new"), &bytes[..length]).unwrap();
        assert_eq!(read_current_database(&reopen_after_crash(torn.path()).1), "one");
    }

    generations.switch(pending).unwrap();
    assert_eq!(
        list_subdirs(dir.path()).len(),
        2,
        "the old generation still has a reader"
    );
    let (copied, crashed) = reopen_after_crash(dir.path());
    assert_eq!(read_current_database(&crashed), "two");
    assert_eq!(list_subdirs(copied.path()).len(), 1, "the old generation was removed");
    // Crash while the old generation is partially deleted.
    fs::remove_file(reader.database()).unwrap();
    assert_eq!(read_current_database(&reopen_after_crash(dir.path()).1), "two");
}

#[test]
fn crash_during_initialization_is_recoverable() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("db")).unwrap();
    assert_eq!(reopen_after_crash(dir.path()).1.current().number(), 1);
    fs::create_dir_all(dir.path().join("db/1")).unwrap();
    assert_eq!(reopen_after_crash(dir.path()).1.current().number(), 1);
    fs::write(dir.path().join("db/current.new"), "QUOR").unwrap();
    assert_eq!(reopen_after_crash(dir.path()).1.current().number(), 1);
}

fn expect_open_error(dir: &Path) -> String {
    match GenerationStore::open(dir) {
        Err(error @ Error::UnrecognizedFile { .. }) => error.to_string(),
        other => panic!("expected an unrecognized file error: {other:?}"),
    }
}

#[test]
fn unrecognized_files_are_rejected_and_never_deleted() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("raft.db"), "x").unwrap();
    assert!(expect_open_error(dir.path()).contains("rqlite"));
    fs::remove_file(dir.path().join("raft.db")).unwrap();

    let generations = GenerationStore::open(dir.path()).unwrap();
    let database = generations.current().database();
    fs::write(&database, "one").unwrap();
    let pointer = dir.path().join("db/current");
    let good = fs::read(&pointer).unwrap();

    fs::write(&pointer, "hello").unwrap();
    assert!(expect_open_error(dir.path()).contains("unknown magic"));
    let mut bad = good.clone();
    bad[0] = b'X';
    fs::write(&pointer, &bad).unwrap();
    assert!(expect_open_error(dir.path()).contains("unknown magic"));
    for byte in 8..good.len() {
        let mut bad = good.clone();
        bad[byte] ^= 1;
        fs::write(&pointer, &bad).unwrap();
        assert!(expect_open_error(dir.path()).contains("checksum"), "byte {byte}");
    }
    fs::remove_file(&pointer).unwrap();
    assert!(expect_open_error(dir.path()).contains("missing"));
    assert_eq!(fs::read_to_string(&database).unwrap(), "one");

    fs::write(&pointer, &good).unwrap();
    fs::write(dir.path().join("db/notes.txt"), "mine").unwrap();
    fs::create_dir(dir.path().join("db/mine")).unwrap();
    assert_eq!(
        read_current_database(&GenerationStore::open(dir.path()).unwrap()),
        "one"
    );
    assert!(dir.path().join("db/notes.txt").exists() && dir.path().join("db/mine").exists());
}

#[test]
fn pointer_with_newer_version_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    drop(GenerationStore::open(dir.path()).unwrap());
    let next = StateFileFormat {
        version: 2,
        ..POINTER_FORMAT
    };
    next.write(&dir.path().join("db/current"), &Pointer { generation: 1 })
        .unwrap();
    assert!(expect_open_error(dir.path()).contains("has version 2"));
}

fn assert_link_target(dir: &Path, expected: &str) {
    assert_eq!(fs::read_link(dir.join("db.sqlite")).unwrap(), Path::new(expected));
}

#[test]
fn link_is_repaired_after_a_crash_during_its_update() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    generations.current().update_link();
    assert_link_target(dir.path(), "db/1/db.sqlite");
    let pending = generations.begin_generation().unwrap();
    generations.switch(pending).unwrap();
    symlink("db/2/db.sqlite", dir.path().join(".db.sqlite.new")).unwrap();
    drop(generations);
    GenerationStore::open(dir.path()).unwrap().current().update_link();
    assert_link_target(dir.path(), "db/2/db.sqlite");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2, "only db and the link");
}

#[test]
fn link_never_overwrites_a_foreign_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    let generations = GenerationStore::open(dir.path()).unwrap();
    for name in [
        "db.sqlite",
        "db.sqlite-wal",
        "db.sqlite.saved-1",
        "db.sqlite.saved-2-wal",
    ] {
        fs::write(path(name), name).unwrap();
    }
    generations.current().update_link();
    assert_link_target(dir.path(), "db/1/db.sqlite");
    for (name, content) in [
        ("db.sqlite.saved-1", "db.sqlite.saved-1"),
        ("db.sqlite.saved-2-wal", "db.sqlite.saved-2-wal"),
        ("db.sqlite.saved-3", "db.sqlite"),
        ("db.sqlite.saved-3-wal", "db.sqlite-wal"),
    ] {
        assert_eq!(fs::read_to_string(path(name)).unwrap(), content);
    }

    fs::remove_file(path("db.sqlite")).unwrap();
    symlink("elsewhere", path("db.sqlite")).unwrap();
    generations.current().update_link();
    assert_link_target(dir.path(), "db/1/db.sqlite");
    assert_eq!(
        fs::read_link(path("db.sqlite.saved-4")).unwrap(),
        Path::new("elsewhere")
    );
}

#[test]
fn foreign_file_stays_in_place_if_no_link_can_be_created() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("db.sqlite"), "mine").unwrap();
    fs::create_dir(dir.path().join(".db.sqlite.new")).unwrap();
    GenerationStore::open(dir.path()).unwrap().current().update_link();
    assert_eq!(fs::read_to_string(dir.path().join("db.sqlite")).unwrap(), "mine");
}

#[test]
fn frozen_format_of_the_pointer() {
    fixtures::check_message::<Pointer>("file-current");
}

/// Creates the current database, and returns a connection that has read it, like that of another program.
fn open_outside_reader(generations: &GenerationStore) -> Connection {
    let reader = Connection::open(generations.current().database()).unwrap();
    let setup = "PRAGMA journal_mode=WAL; CREATE TABLE t(v); PRAGMA wal_checkpoint; INSERT INTO t VALUES(7)";
    reader.execute_batch(setup).unwrap();
    assert_eq!(count_rows(&reader), Ok(1));
    reader
}

fn count_rows(reader: &Connection) -> rusqlite::Result<i64> {
    reader.query_row("SELECT count(*) FROM t", [], |row| row.get(0))
}

#[test]
fn replaced_database_is_invalidated_without_writing_to_a_hard_link() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    let reader = open_outside_reader(&generations);
    let pending = generations.begin_generation().unwrap();
    fs::hard_link(generations.current().database(), pending.database()).unwrap();
    let content = fs::read(pending.database()).unwrap();
    let current = generations.switch(pending).unwrap();
    assert!(count_rows(&reader).is_err());
    drop(reader);
    assert_eq!(fs::read(current.database()).unwrap(), content);
}

#[test]
fn startup_invalidates_a_database_that_was_replaced_before_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let reader = open_outside_reader(&GenerationStore::open(dir.path()).unwrap());
    fs::create_dir(dir.path().join("db/2")).unwrap();
    write_pointer(&dir.path().join("db"), 2).unwrap();
    GenerationStore::open(dir.path()).unwrap();
    assert!(count_rows(&reader).is_err());
}

#[test]
fn database_that_is_kept_for_inspection_is_not_invalidated() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    let reader = open_outside_reader(&generations);
    let pending = generations.begin_generation().unwrap();
    generations.replace_corrupt(pending).unwrap();
    drop(generations);
    GenerationStore::open(dir.path()).unwrap();
    assert_eq!(count_rows(&reader), Ok(1));
}

#[test]
fn kept_copy_is_readable_although_open_connections_are_invalidated() {
    let dir = tempfile::tempdir().unwrap();
    let mut generations = GenerationStore::open(dir.path()).unwrap();
    let mut older: Option<std::path::PathBuf> = None;
    for _ in 0..2 {
        let reader = open_outside_reader(&generations);
        let kept = generations.current().keep_copy().unwrap();
        let pending = generations.begin_generation().unwrap();
        generations.switch(pending).unwrap();
        assert!(count_rows(&reader).is_err());
        drop(reader);
        generations = GenerationStore::open(dir.path()).unwrap();
        assert_eq!(count_rows(&rusqlite::Connection::open(&kept).unwrap()), Ok(1));
        assert!(older.replace(kept).is_none_or(|path| !path.exists()));
    }
}

#[test]
fn crash_before_the_switch_leaves_no_link_to_the_current_database() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let reader = open_outside_reader(&generations);
    let kept = generations.current().keep_copy().unwrap();
    GenerationStore::open(dir.path()).unwrap();
    assert!(!kept.exists());
    assert_eq!(count_rows(&reader), Ok(1));
}
