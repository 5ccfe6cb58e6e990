//! Tests incremental file deletion.

use std::fs;
use std::fs::File;

use test_wait::poll_until;

use crate::storage::disk::temporary::{FileRemover, REMOVAL_CHUNK_BYTES, TemporaryFile};

#[test]
fn incremental_removal_does_not_truncate_hard_links() {
    let dir = tempfile::tempdir().unwrap();
    let dir_path = dir.path().join("7");
    let kept = dir.path().join("kept");
    fs::create_dir(&dir_path).unwrap();
    fs::write(
        dir_path.join("db.sqlite"),
        vec![1; 2 * REMOVAL_CHUNK_BYTES as usize + 1],
    )
    .unwrap();
    fs::write(&kept, vec![2; REMOVAL_CHUNK_BYTES as usize + 1]).unwrap();
    fs::hard_link(&kept, dir_path.join("load")).unwrap();
    FileRemover::Incremental.remove(&dir_path).unwrap();
    assert!(!dir_path.exists(), "the directory is renamed immediately");
    let renamed = dir.path().join("scratch-deleting-7");
    poll_until("the deletion", || (!renamed.exists()).then_some(())).unwrap();
    assert_eq!(fs::metadata(&kept).unwrap().len(), REMOVAL_CHUNK_BYTES + 1);
}

#[test]
fn removal_is_immediate_if_scratch_name_is_taken() {
    let dir = tempfile::tempdir().unwrap();
    let dir_path = dir.path().join("7");
    let gone = dir.path().join("scratch-deleting-7");
    for dir_path in [&dir_path, &gone] {
        fs::create_dir(dir_path).unwrap();
        fs::write(dir_path.join("db.sqlite"), "old").unwrap();
    }
    FileRemover::Incremental.remove(&dir_path).unwrap();
    assert!(!dir_path.exists() && gone.join("db.sqlite").exists());
}

#[test]
fn large_temporary_file_is_truncated_on_drop() {
    let dir = tempfile::tempdir().unwrap();
    // The file is not unlinked here, so that the test can observe its size.
    let path = dir.path().join("long");
    let file = File::create_new(&path).unwrap();
    file.set_len(2 * REMOVAL_CHUNK_BYTES + 1).unwrap();

    drop(TemporaryFile::new(file));

    poll_until("the truncation", || {
        (fs::metadata(&path).unwrap().len() == 1).then_some(())
    })
    .unwrap();
}
