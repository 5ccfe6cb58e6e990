//! Checks that the simulator detects each mutation, which disables one safeguard. These tests take several minutes, so
//! `cargo test` omits them. Run them with `pytest -m mutations`, which also runs the mutations of linearizable reads in
//! the tests of `store`.

use std::process::{Command, Output};

#[expect(clippy::unwrap_used, reason = "the test should fail if the simulator cannot start")]
fn run_simulator(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorlite-sim"))
        .args(args)
        .output()
        .unwrap()
}

fn stdout_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Asserts that one of `seeds` fails under `mutation`, with a message that contains one of `fragments`.
fn assert_detected(mutation: &str, seeds: &str, fragments: &[&str]) {
    let output = run_simulator(&["--seeds", seeds, "--mutate", mutation, "--first", "--jobs", "2"]);
    let text = stdout_text(&output);
    assert_eq!(output.status.code(), Some(1), "{text}");
    let failure = text.lines().find(|line| line.contains(" FAILED: ")).unwrap_or_default();
    // A seed can reach the wall-clock timeout on a busy machine without any checker having detected the mutation.
    assert!(!failure.contains("the simulation did not finish within"), "{failure}");
    assert!(fragments.iter().any(|word| failure.contains(word)), "{failure}");
}

#[test]
fn detects_a_missing_log_fsync() {
    assert_detected("no-log-flush", "1..30", &["does not start", "lost"]);
}

#[test]
fn detects_an_acknowledgment_before_quorum() {
    // In seed 2, the final hashes differ before the history is checked.
    assert_detected(
        "ack-before-majority",
        "3..30",
        &[
            "lost",
            "missed",
            "but a retry with the same key returned",
            "is not linearizable",
        ],
    );
}

#[test]
fn detects_a_commit_that_is_published_before_quorum() {
    assert_detected(
        "publish-before-quorum",
        "1..30",
        &[
            "stopped by itself",
            "panic",
            "does not start",
            "differ at index",
            "saw write",
        ],
    );
}

#[test]
fn detects_a_leader_that_keeps_changes_of_uncommitted_entries() {
    // In seed 4, an assertion of the applier stops the node before a checker can see the kept changes.
    assert_detected(
        "keep-pending-commits",
        "5..30",
        &["differ at index", "times", "saw write", "quarantine"],
    );
}

#[test]
fn detects_the_recovery_of_a_pending_commit() {
    assert_detected(
        "no-withheld-checksum",
        "1..30",
        &[
            "stopped by itself",
            "panic",
            "does not start",
            "differ at index",
            "saw write",
        ],
    );
}

#[test]
fn detects_a_transaction_that_read_a_lost_write() {
    assert_detected("no-page-gate", "1..30", &["did not commit, but saw", "was rejected"]);
}

#[test]
fn detects_a_proposal_that_was_not_executed() {
    assert_detected("propose-without-executing", "1..30", &["exceeded its timeout"]);
}

#[test]
fn detects_a_stale_read_in_a_transaction_on_a_deposed_leader() {
    assert_detected("no-final-confirmation", "1..30", &["not strictly serializable"]);
}

#[test]
fn detects_a_weak_read_on_a_leader_that_is_not_current() {
    // Seed 1 needs a resync after an interrupted `/boot`, but mutation runs disable the task that starts resyncs.
    assert_detected("read-before-current", "2..30", &["a weak read on"]);
}

#[test]
fn detects_a_backup_that_omits_acknowledged_writes() {
    // Seed 36 is the first in which the check after a leadership transfer detects the mutation.
    assert_detected("backup-without-confirmation", "36..60", &["a backup on"]);
}

#[test]
fn detects_a_quorum_that_includes_an_old_copy() {
    assert_detected("no-floor-check", "1..30", &["although a voter had the evidence"]);
}

#[test]
fn detects_a_snapshot_that_replaces_the_last_copy_of_a_write() {
    assert_detected("no-snapshot-check", "3..30", &["no node has the acknowledged rows"]);
}

#[test]
fn detects_a_leader_that_stays_although_it_accepts_no_connections() {
    assert_detected(
        "keep-unreachable-leader",
        "1..30",
        &["could not replace the unreachable leader"],
    );
}

#[test]
fn detects_a_clone_that_stops_the_read_replicas() {
    assert_detected("elect-before-identity-check", "1..30", &["stopped by itself"]);
}

#[test]
fn detects_an_old_copy_that_admits_an_intact_voter() {
    assert_detected(
        "ignore-join-position",
        "1..30",
        &["an old copy admitted", "stopped by itself"],
    );
}

#[test]
fn detects_a_purge_before_sqlite_is_durable() {
    assert_detected("purge-before-durable", "1..30", &["a log that starts after entry"]);
}

#[test]
fn detects_an_entry_applied_twice() {
    assert_detected("apply-twice", "1..30", &["2 times", "differ"]);
}

#[test]
fn detects_a_lost_vote() {
    assert_detected(
        "lose-vote",
        "1..150",
        &["lost", "differ", "stopped by itself", "does not start"],
    );
}

#[test]
fn detects_stale_pages_from_a_truncated_wal() {
    assert_detected(
        "no-wal-floor",
        "1..40",
        &[
            "differ",
            "missed",
            "lost",
            "malformed",
            "rows imply",
            // A retried write is applied twice if its idempotency key was on a page that reverted to an old version.
            "2 times",
            "not created by Quorlite",
        ],
    );
}

#[test]
fn detects_rolled_back_changes_in_the_feed() {
    assert_detected(
        "keep-rolled-back-changes",
        "1..30",
        &["the row changes of", "the mirror built from the change feed"],
    );
}

#[test]
fn detects_the_remaining_mutations() {
    let others = [
        "no-sqlite-sync",
        "read-without-index",
        "old-transaction",
        "no-savepoint",
        "ignore-failed-flush",
        "local-random",
        "local-clock",
        "forget-key",
        "no-comparison",
        "reuse-node-id",
        "keep-identity",
        "age-by-clock",
        "no-result-comparison",
        "ignore-verdict",
    ];
    for mutation in others {
        assert_detected(mutation, "1..60", &[""]);
    }
    // These ranges start later, because the earlier seeds do not detect these mutations.
    assert_detected("ignore-forward-key", "7..60", &[""]);
    assert_detected("no-load-flush", "107..150", &[""]);
}

#[test]
fn oracle_detects_mutations() {
    for mutation in ["local-random", "local-clock", "no-savepoint", "deferred-foreign-key"] {
        let output = run_simulator(&["--oracle", "--seeds", "2..20", "--mutate", mutation, "--first"]);
        let text = stdout_text(&output);
        assert_eq!(output.status.code(), Some(1), "{mutation}: {text}");
        assert!(text.contains("differs from plain SQLite"), "{mutation}: {text}");
    }
}

#[test]
fn oracle_detects_schema_changes_that_corrupt_or_quarantine_every_node() {
    for (mutation, seeds, fragment) in [
        // In seed 3, a table's content differs before a page is malformed.
        ("no-structure-check", "4..20", "malformed"),
        ("quarantine-on-statement-corruption", "16..40", "is in quarantine"),
    ] {
        let output = run_simulator(&["--oracle", "--seeds", seeds, "--mutate", mutation, "--first"]);
        let text = stdout_text(&output);
        let failure = text.lines().find(|line| line.contains(" FAILED: ")).unwrap_or_default();
        assert!(failure.contains(fragment), "{mutation}: {text}");
    }
}
