//! Tests for which crashes are attributed to an entry, and when the entry is blocked.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use log::testing::MemDisk;
use net::{BoxFuture, Channel, Duplex};

use super::{CrashGuard, Environment, Error, HostMachine};
use crate::environment::{Clock, Random, Runner, Transport};
use crate::member::Peer;

const HOUR_US: i64 = 3_600_000_000;

struct NoTransport;

impl Transport for NoTransport {
    fn connect(&self, _peer: &Peer, _channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }
}

#[derive(Default)]
struct ManualClock(AtomicI64);

impl Clock for ManualClock {
    fn now_us(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }
}

#[derive(Default)]
struct SequentialRandom(AtomicU64);

impl Random for SequentialRandom {
    fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

/// A node's files, shared by a sequence of simulated processes.
struct Fixture {
    dir: tempfile::TempDir,
    clock: Arc<ManualClock>,
    environment: Environment,
}

impl Fixture {
    fn new() -> Self {
        let clock = Arc::<ManualClock>::default();
        Self {
            dir: tempfile::tempdir().expect("a temporary directory"),
            clock: clock.clone(),
            environment: Environment {
                transport: Arc::new(NoTransport),
                disk: Arc::new(MemDisk::new()),
                clock,
                random: Arc::new(SequentialRandom::default()),
                runner: Runner::Inline,
                machine: HostMachine {
                    boot_id: "first".to_owned(),
                    memory_bytes: 1 << 30,
                },
                crash_guard: Arc::default(),
            },
        }
    }

    /// Starts a process whose database has applied all entries through `applied`.
    fn start_process(&self, applied: u64) -> CrashGuard {
        let guard = CrashGuard::default();
        guard
            .attach(self.dir.path(), &self.environment, applied)
            .expect("readable files");
        guard
    }

    /// Crashes two processes while they apply only entry 7, then starts a third.
    fn crash_twice_and_restart(&self) -> CrashGuard {
        for _ in 0..2 {
            let guard = self.start_process(6);
            assert!(guard.allowed_batch_len(7, 1).is_ok());
            guard.begin_batch(7, 7);
        }
        self.start_process(6)
    }
}

fn is_blocked(guard: &CrashGuard, index: u64) -> bool {
    matches!(guard.allowed_batch_len(index, 1), Err(Error::EntryBlocked { .. }))
}

#[test]
fn entry_is_blocked_after_two_crashes_in_isolation() {
    let fixture = Fixture::new();
    fixture.start_process(4).begin_batch(5, 9);
    let guard = fixture.start_process(4);
    assert!(
        guard.allowed_batch_len(5, 4).is_ok_and(|count| count == 1),
        "entries are applied one at a time"
    );
    assert!(guard.allowed_batch_len(10, 4).is_ok_and(|count| count == 4));
    guard.begin_batch(7, 7);
    let guard = fixture.start_process(6);
    assert!(!is_blocked(&guard, 7), "one crash does not block the entry");
    guard.begin_batch(7, 7);
    let guard = fixture.start_process(6);
    assert!(is_blocked(&guard, 7));
    assert!(
        is_blocked(&fixture.start_process(6), 7),
        "a restart without an attempt keeps the entry blocked"
    );
    assert!(
        !is_blocked(&fixture.start_process(7), 8),
        "the entry was eventually applied"
    );
    assert!(!fixture.dir.path().join("crash").exists());
}

#[test]
fn exits_unrelated_to_the_entry_are_not_counted_as_crashes() {
    let mut fixture = Fixture::new();
    for _ in 0..3 {
        // The entry was already applied, so it cannot have caused the crash.
        fixture.start_process(6).begin_batch(6, 6);
        let failed = fixture.start_process(6);
        failed.begin_batch(7, 7);
        failed.abort_batch();
        let stopped = fixture.start_process(6);
        stopped.begin_batch(7, 7);
        stopped.expect_exit();
        stopped.begin_batch(7, 7);
        fixture.start_process(6).begin_batch(7, 7);
        fixture.environment.machine.boot_id.push('x');
    }
    assert!(!is_blocked(&fixture.start_process(6), 7));
}

#[test]
fn apply_panic_counts_as_a_crash_despite_a_clean_shutdown() {
    let fixture = Fixture::new();
    for _ in 0..2 {
        let guard = fixture.start_process(6);
        guard.begin_batch(7, 7);
        guard.record_panic();
        guard.expect_exit();
    }
    assert!(is_blocked(&fixture.start_process(6), 7));
}

#[test]
fn blocked_entry_is_retried_on_request_or_with_more_memory() {
    let mut fixture = Fixture::new();
    let guard = fixture.crash_twice_and_restart();
    guard.allow_retry(8);
    assert!(is_blocked(&guard, 7));
    guard.allow_retry(7);
    assert!(guard.allowed_batch_len(7, 5).is_ok_and(|count| count == 1));
    fixture.environment.machine.memory_bytes *= 2;
    assert!(!is_blocked(&fixture.start_process(6), 7));
}

#[test]
fn blocked_entry_is_retried_after_an_hour_and_then_daily() {
    let fixture = Fixture::new();
    assert!(is_blocked(&fixture.crash_twice_and_restart(), 7));
    fixture.clock.0.fetch_add(HOUR_US, Ordering::Relaxed);
    let guard = fixture.start_process(6);
    assert!(!is_blocked(&guard, 7));
    guard.begin_batch(7, 7);
    assert!(is_blocked(&fixture.start_process(6), 7));
    fixture.clock.0.fetch_add(23 * HOUR_US, Ordering::Relaxed);
    assert!(is_blocked(&fixture.start_process(6), 7));
    fixture.clock.0.fetch_add(HOUR_US, Ordering::Relaxed);
    assert!(!is_blocked(&fixture.start_process(6), 7));
}
