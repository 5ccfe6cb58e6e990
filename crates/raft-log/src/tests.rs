//! Tests the log through its public API, both on a simulated disk with a manually driven flusher and on a real disk
//! with background threads.

mod basics;
mod check;
mod corruption;
mod crashes;
mod format;
mod threads;

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use protocol::Position;

use crate::codec::LogRecord;
use crate::error::Error;
use crate::options::LogOptions;
use crate::testing::MemDisk;
use crate::{CompletionCallback, FlushStep, Flusher, Log, open};

/// The segment size for tests. It is small enough that tests span many segments.
pub(crate) const SEGMENT_BYTES: u64 = 16 * 1024;

/// A log on an in-memory disk, with a flusher that the test drives manually.
pub(crate) struct TestLog {
    pub disk: MemDisk,
    pub log: Log,
    pub flusher: Flusher,
}

/// Records the results passed to completion callbacks, in call order.
#[derive(Clone, Default)]
pub(crate) struct Completions(Arc<Mutex<Vec<Completion>>>);

/// An operation ID and its result.
pub(crate) type Completion = (u64, Result<(), String>);

impl TestLog {
    pub fn new() -> TestLog {
        TestLog::open(MemDisk::new()).expect("opening an empty disk should succeed")
    }

    pub fn open(disk: MemDisk) -> Result<TestLog, Error> {
        let checked = check::run_check(&disk);
        let opened = open(Arc::new(disk.clone()), test_options());
        checked.assert_matches_open(opened.as_ref().map(|(log, _)| log));
        let (log, flusher) = opened?;
        Ok(TestLog { disk, log, flusher })
    }

    /// Runs the flusher until the queue is empty.
    pub fn flush_all(&mut self) {
        while self.flusher.step() == FlushStep::Progress {}
    }

    /// Appends `count` records of `length` bytes, starting at index `from`. Each record is flushed in its own batch.
    pub fn append_and_flush(&mut self, from: u64, count: u64, length: usize) {
        for index in from..from + count {
            self.log
                .append(vec![make_record(1, index, length)], ignore_result())
                .expect("the record should be contiguous with the log");
            self.flush_all();
        }
    }

    /// Simulates a process restart and reopens the log.
    pub fn restart(self) -> Result<TestLog, Error> {
        let TestLog { disk, log, flusher } = self;
        disk.restart();
        drop((log, flusher));
        TestLog::open(disk)
    }

    /// Simulates a power failure and reopens the log. `seed` determines which unsynced data persists.
    pub fn crash(self, seed: u64) -> Result<TestLog, Error> {
        let TestLog { disk, log, flusher } = self;
        disk.crash(&mut seeded_random(seed));
        drop((log, flusher));
        TestLog::open(disk)
    }

    pub fn read_indexes(&self) -> Vec<u64> {
        let records = self
            .log
            .read(0..u64::MAX, usize::MAX)
            .expect("records should be intact");
        records.iter().map(|record| record.position.index).collect()
    }
}

impl Completions {
    /// Returns a callback that records its result under `id`.
    pub fn callback(&self, id: u64) -> CompletionCallback {
        let completions = Arc::clone(&self.0);
        Box::new(move |result| {
            completions.lock().push((id, result.map_err(|error| error.to_string())));
        })
    }

    pub fn all(&self) -> Vec<Completion> {
        self.0.lock().clone()
    }

    /// Returns the IDs of the operations that succeeded.
    pub fn succeeded(&self) -> Vec<u64> {
        self.all()
            .into_iter()
            .filter(|(_, result)| result.is_ok())
            .map(|(id, _)| id)
            .collect()
    }
}

pub(crate) fn test_options() -> LogOptions {
    LogOptions {
        segment_bytes: SEGMENT_BYTES,
        salt: 0x5eed,
        ..LogOptions::default()
    }
}

pub(crate) fn at(term: u64, index: u64) -> Position {
    Position { term, index }
}

/// Returns a record whose payload is derived from its position.
pub(crate) fn make_record(term: u64, index: u64, length: usize) -> LogRecord {
    let text = format!("{term}.{index};");
    let bytes: Vec<u8> = text.bytes().cycle().take(length).collect();
    LogRecord {
        position: at(term, index),
        bytes: Bytes::from(bytes),
    }
}

pub(crate) fn ignore_result() -> CompletionCallback {
    Box::new(|_| {})
}

/// Returns a callback that panics if the operation failed.
pub(crate) fn expect_ok() -> CompletionCallback {
    Box::new(|result| result.expect("the operation should succeed"))
}

/// Returns a seeded random number generator (splitmix64). Calling it with `n` returns a number below `n`.
pub(crate) fn seeded_random(mut seed: u64) -> impl FnMut(u64) -> u64 {
    move |below| {
        seed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = seed;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % below.max(1)
    }
}
