//! Tests the staging files for loads.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use crate::storage::disk::{FaultAction, FileFaults, install_faults, remove_faults};
use crate::transfer::staging::{LoadFileGuard, LoadFiles, LoadFilesLock};

#[test]
fn writing_chunks_is_idempotent() {
    let dir = tempfile::tempdir().unwrap();
    let mut staging = LoadFiles::new(dir.path());
    for (offset, chunk) in [(0, "abc"), (3, "def"), (0, "abc"), (6, "ghi"), (3, "def")] {
        staging.write(7, offset, chunk.as_bytes()).unwrap();
        staging.sync().unwrap();
    }
    assert_eq!(fs::read(staging.path(7)).unwrap(), b"abcdefghi");
    let mut again = LoadFiles::new(dir.path());
    again.write(7, 3, b"DEF").unwrap();
    assert_eq!(fs::read(again.path(7)).unwrap(), b"abcDEFghi");
}

#[test]
fn fsync_that_fails_on_a_full_disk_is_never_retried() {
    struct NoSpaceForFsync;

    impl FileFaults for NoSpaceForFsync {
        fn on_sync(&self, _path: &Path) -> FaultAction {
            FaultAction::Full
        }
    }

    let dir = tempfile::tempdir().unwrap();
    install_faults(dir.path(), Arc::new(NoSpaceForFsync));
    let mut staging = LoadFiles::new(dir.path());
    staging.write(7, 0, b"abc").unwrap();
    let error = staging.sync().unwrap_err();
    remove_faults(dir.path());
    assert!(!error.is_retryable(), "{error}");
    // A second fsync would succeed, although the kernel may have dropped the chunk.
    let error = staging.sync().unwrap_err();
    assert!(!error.is_retryable(), "{error}");
}

#[test]
fn staging_files_are_identified_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let mut staging = LoadFiles::new(dir.path());
    staging.write(1, 0, b"one").unwrap();
    staging.write(u64::MAX, 0, b"two").unwrap();
    fs::write(dir.path().join("load-mine"), "somebody else's").unwrap();
    let mut loads = staging.list().unwrap();
    loads.sort_unstable();
    assert_eq!(loads, [1, u64::MAX]);
    staging.remove(u64::MAX).unwrap();
    staging.remove(u64::MAX).unwrap();
    assert!(!staging.path(u64::MAX).exists());
}

#[test]
fn file_is_in_use_while_any_guard_exists() {
    let dir = tempfile::tempdir().unwrap();
    let mut staging = LoadFiles::new(dir.path());
    staging.write(1, 0, b"owned").unwrap();
    let path = staging.path(1);
    let is_used = || LoadFilesLock::acquire().is_in_use(&path);
    assert!(!is_used());
    let one = LoadFileGuard::acquire(&path);
    let other = LoadFileGuard::acquire(&path);
    drop(one);
    assert!(is_used());
    drop(other);
    assert!(!is_used());
    let mut guarded = LoadFiles::with_guards(dir.path());
    guarded.write(1, 0, b"owned").unwrap();
    assert!(is_used());
    drop(guarded);
    assert!(!is_used());
}
