//! Tests the log as it runs in production, with a real directory, background threads and concurrent callers.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;

use super::{SEGMENT_BYTES, at, expect_ok, ignore_result, make_record, test_options};
use crate::disk::FsDisk;
use crate::error::Error;
use crate::options::LogOptions;
use crate::testing::MemDisk;
use crate::{Log, open};

/// Appends one record and waits until it is durable.
fn append_and_wait(log: &Log, index: u64, length: usize) {
    let (tx, rx) = mpsc::channel();
    let done = Box::new(move |result| tx.send(result).expect("the receiver should be alive"));
    log.append(vec![make_record(1, index, length)], done).expect("appended");
    rx.recv()
        .expect("the callback should run")
        .expect("the record should be durable");
}

fn create_temp_disk() -> (tempfile::TempDir, Arc<FsDisk>) {
    let directory = tempfile::tempdir().expect("could not create a temporary directory");
    let disk = FsDisk::new(directory.path().join("log")).expect("a directory below");
    (directory, Arc::new(disk))
}

#[test]
fn records_written_by_flusher_thread_survive_restarts() {
    let (_directory, disk) = create_temp_disk();
    for round in 0..3 {
        let (log, flusher) = open(disk.clone(), test_options()).expect("opens");
        let thread = flusher.spawn();
        for index in round * 100..(round + 1) * 100 {
            append_and_wait(&log, index, 300);
        }
        log.save_vote(Bytes::from(format!("vote {round}")), expect_ok())
            .expect("saved");
        let found = log.read(0..u64::MAX, usize::MAX).expect("read");
        assert_eq!(found.len() as u64, (round + 1) * 100);
        drop(log);
        thread.join().expect("no panic").expect("no failure");
    }
    let (log, _flusher) = open(disk, test_options()).expect("opens");
    assert_eq!(log.status().vote.as_deref(), Some(&b"vote 2"[..]));
    assert!(log.status().segments > 5);
}

#[test]
fn operations_queued_during_an_fsync_are_batched() {
    let (_directory, disk) = create_temp_disk();
    let (log, flusher) = open(disk, LogOptions::default()).expect("opens");
    let thread = flusher.spawn();
    // Block the flusher at the end of its first flush until all other records are queued. With a fast disk, it could
    // otherwise keep up with this thread and flush each record separately.
    let (resume_tx, resume) = mpsc::channel::<()>();
    let block_flusher = Box::new(move |_: Result<(), Error>| assert!(resume.recv().is_err()));
    log.append(vec![make_record(1, 0, 50)], block_flusher)
        .expect("appended");
    let (tx, rx) = mpsc::channel();
    for index in 1..10_000u64 {
        let tx = tx.clone();
        let done = Box::new(move |result: Result<(), Error>| {
            tx.send((index, result.is_ok())).expect("the receiver should be alive")
        });
        log.append(vec![make_record(1, index, 50)], done).expect("appended");
    }
    drop(resume_tx);
    for index in 1..10_000 {
        assert_eq!(rx.recv().expect("the callback should run"), (index, true));
    }
    let flushes = log.status().flushes;
    assert!(flushes < 5_000, "{flushes} flushes for 10,000 records");
    drop(log);
    thread.join().expect("no panic").expect("no failure");
}

/// Reads concurrently with appends and purges, so that segments are recycled while they are being read.
#[test]
fn readers_never_see_a_recycled_segment() {
    let (_directory, disk) = create_temp_disk();
    let (log, flusher) = open(
        disk.clone(),
        LogOptions {
            segment_bytes: SEGMENT_BYTES,
            ..test_options()
        },
    )
    .expect("opens");
    let thread = flusher.spawn();
    let last = AtomicU64::new(0);
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                // Read at least once after the last append, in case this thread starts late.
                let mut seen = 0;
                let mut newest = 0;
                while newest < 3000 {
                    newest = last.load(Ordering::Relaxed);
                    let from = newest.saturating_sub(150);
                    for found in log.read(from..u64::MAX, 20_000).expect("whole") {
                        assert_eq!(found, make_record(1, found.position.index, 400));
                        seen += 1;
                    }
                }
                assert!(seen > 0);
            });
        }
        for index in 0..=3000 {
            append_and_wait(&log, index, 400);
            last.store(index, Ordering::Relaxed);
            if index % 50 == 49 && index > 200 {
                log.purge(at(1, index - 100), ignore_result());
            }
        }
    });
    let state = log.status();
    assert!(state.disk_bytes < 20 * SEGMENT_BYTES, "{state:?}");
    drop(log);
    thread.join().expect("no panic").expect("no failure");
    let (log, _flusher) = open(disk, test_options()).expect("opens");
    assert_eq!(log.status().last, Some(at(1, 3000)));
}

#[test]
fn oversized_records_can_be_mixed_with_small_ones() {
    let (_directory, disk) = create_temp_disk();
    let (log, flusher) = open(disk.clone(), test_options()).expect("opens");
    let thread = flusher.spawn();
    for index in 0..60 {
        append_and_wait(&log, index, if index % 7 == 3 { 100_000 } else { 3_000 });
    }
    log.purge(at(1, 30), expect_ok());
    append_and_wait(&log, 60, 10);
    drop(log);
    thread.join().expect("no panic").expect("no failure");
    let (log, _flusher) = open(disk, test_options()).expect("opens");
    let found = log.read(0..100, usize::MAX).expect("read");
    assert_eq!(
        found.iter().map(|record| record.position.index).collect::<Vec<u64>>(),
        (31..=60).collect::<Vec<u64>>()
    );
}

#[test]
fn failed_fsync_of_the_directory_stops_an_idle_log() {
    let disk = MemDisk::new();
    let (log, flusher) = open(Arc::new(disk.clone()), test_options()).expect("opens");
    let (tx, rx) = mpsc::channel();
    std::thread::spawn(move || tx.send(flusher.run()));
    for index in 0..60 {
        append_and_wait(&log, index, 3_000);
    }
    // The purge itself takes one fsync. The allocator then recycles its segments, and fsyncs the directory.
    disk.fail_syncs_after(1);
    log.purge(at(1, 59), ignore_result());
    let result = rx.recv_timeout(Duration::from_secs(60)).expect("the log should stop");
    assert!(matches!(result, Err(Error::Failed { .. })), "{result:?}");
}

#[test]
fn corruption_error_includes_file_path() {
    let (directory, disk) = create_temp_disk();
    let (log, flusher) = open(disk.clone(), test_options()).expect("opens");
    let thread = flusher.spawn();
    for index in 0..10 {
        append_and_wait(&log, index, 100);
    }
    drop(log);
    thread.join().expect("no panic").expect("no failure");
    let path = directory.path().join("log/0000000000000001.seg");
    let mut bytes = std::fs::read(&path).expect("read");
    bytes[4300] ^= 1;
    std::fs::write(&path, bytes).expect("written");
    let error = open(disk, test_options()).err().expect("the log should not open");
    assert!(
        error
            .to_string()
            .starts_with(&format!("{} is corrupt at offset", path.display())),
        "{error}"
    );
}

#[test]
fn dropping_the_flusher_closes_the_log() {
    let (_directory, disk) = create_temp_disk();
    let (log, flusher) = open(disk, test_options()).expect("opens");
    let (tx, rx) = mpsc::channel();
    log.append(
        vec![make_record(1, 0, 1)],
        Box::new(move |result| tx.send(result).expect("the receiver should be alive")),
    )
    .expect("appended");
    drop(flusher);
    assert!(matches!(
        rx.recv().expect("the callback should run"),
        Err(Error::Closed)
    ));
    assert!(matches!(
        log.append(vec![make_record(1, 1, 1)], ignore_result()),
        Err(Error::Closed)
    ));
}
