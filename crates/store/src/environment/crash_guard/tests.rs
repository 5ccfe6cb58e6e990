//! Tests which crashes are attributed to an entry or a request, and when that entry or request is blocked.

use std::cell::Cell;

use apply::BatchGuard;
use protocol::entry::{Command, CommandAction};
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, Statement, WriteRequest};
use raft_log::testing::MemDisk;

use super::{CrashGuard, Error, ProcessStart, RequestFingerprint};

const MINUTE_US: i64 = 60_000_000;

/// A node's files, shared by a sequence of simulated processes.
struct Fixture {
    dir: tempfile::TempDir,
    disk: MemDisk,
    boot_id: String,
    now_us: Cell<i64>,
    next_process_id: Cell<u64>,
}

impl Fixture {
    fn new() -> Self {
        Self {
            dir: tempfile::tempdir().expect("a temporary directory"),
            disk: MemDisk::new(),
            boot_id: "first".to_owned(),
            now_us: Cell::new(0),
            next_process_id: Cell::new(0),
        }
    }

    /// Starts a process whose database has applied all entries through `applied`.
    fn start_process(&self, applied: u64) -> CrashGuard {
        let process = ProcessStart {
            id: self.next_process_id.replace(self.next_process_id.get() + 1),
            boot_id: &self.boot_id,
            now_us: self.now_us.get(),
        };
        let guard = CrashGuard::default();
        guard
            .attach(self.dir.path(), &self.disk, &process, applied)
            .expect("readable files");
        guard
    }

    /// Returns whether `guard` lets `request` run.
    fn begin_request(&self, guard: &CrashGuard, request: RequestFingerprint) -> bool {
        guard.begin_request(request, || self.now_us.get()).is_ok()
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
    let guard = fixture.start_process(6);
    assert!(!is_blocked(&guard, 7), "a restart tries the entry once more");
    guard.begin_batch(7, 7);
    assert!(is_blocked(&fixture.start_process(6), 7));
    assert!(
        !is_blocked(&fixture.start_process(7), 8),
        "the entry was eventually applied"
    );
}

#[test]
fn exits_unrelated_to_the_entry_are_not_counted_as_crashes() {
    let mut fixture = Fixture::new();
    for _ in 0..3 {
        // The entry was already applied, so it cannot have caused the crash.
        fixture.start_process(6).begin_batch(6, 6);
        let failed = fixture.start_process(6);
        failed.begin_batch(7, 7);
        failed.clear();
        let stopped = fixture.start_process(6);
        stopped.begin_batch(7, 7);
        stopped.expect_exit();
        stopped.begin_batch(7, 7);
        fixture.start_process(6).begin_batch(7, 7);
        fixture.boot_id.push('x');
    }
    assert!(!is_blocked(&fixture.start_process(6), 7));
}

#[test]
fn apply_panic_counts_as_a_crash_despite_a_clean_shutdown() {
    let fixture = Fixture::new();
    for _ in 0..2 {
        let guard = fixture.start_process(6);
        guard.begin_batch(7, 7);
        guard.record_crash();
        guard.expect_exit();
    }
    assert!(is_blocked(&fixture.start_process(6), 7));
}

fn make_request(sql: &str, key: &str) -> RequestFingerprint {
    let write = WriteRequest {
        statements: vec![Statement::new(sql)],
        key: Some(IdempotencyKey {
            origin: Some(KeyOrigin::Client(ClientKey {
                key: key.to_owned(),
                ..ClientKey::default()
            })),
        }),
        ..WriteRequest::default()
    };
    RequestFingerprint::new(&Command::new(Some(CommandAction::Write(write))))
}

#[test]
fn request_is_rejected_for_ten_minutes_after_crashing_any_two_nodes() {
    let fixture = Fixture::new();
    let peer = Fixture::new();
    // The peer's process IDs must differ from this node's.
    peer.next_process_id.set(1);
    for (node, key) in [(&fixture, "first"), (&peer, "second")] {
        let guard = node.start_process(6);
        assert!(node.begin_request(&guard, make_request("crash", key)));
        guard.record_crash();
    }
    let guard = fixture.start_process(6);
    let retry = make_request("crash", "third");
    assert!(fixture.begin_request(&guard, retry), "one crash is tolerated");
    guard.merge_request_crashes(peer.start_process(6).request_crashes().iter(), 0);
    assert!(!fixture.begin_request(&guard, retry));
    assert!(fixture.begin_request(&guard, make_request("other", "third")));
    fixture.now_us.set(10 * MINUTE_US);
    assert!(fixture.begin_request(&guard, retry));
}

#[test]
fn kill_counts_only_against_requests_with_the_same_key() {
    let fixture = Fixture::new();
    for _ in 0..2 {
        assert!(fixture.begin_request(&fixture.start_process(6), make_request("common", "first")));
    }
    let guard = fixture.start_process(6);
    assert!(!fixture.begin_request(&guard, make_request("common", "first")));
    assert!(fixture.begin_request(&guard, make_request("common", "second")));
}
