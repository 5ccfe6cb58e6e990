//! Checks that the simulator detects each mutation, which disables one safeguard. These tests take several minutes, so
//! `cargo test` omits them. Run them with `pytest -m mutations`, which also runs the mutations of linearizable reads in
//! the tests of `store`.

use std::ops::Range;
use std::process::{Command, Output};

/// The failure of a run in which a replica has computed another result than the leader, even in a second try.
const BLOCKED: &str = "could not reproduce entry";

fn run_simulator(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_quorlite-sim"))
        .args(args)
        .output()
        .unwrap()
}

fn stdout_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Asserts that one of `seeds` fails under `mutation`, with a message that contains one of `fragments`, and that the same
/// seed and plan pass without the mutation.
fn assert_detected(mutation: &str, seeds: Range<u64>, fragments: &[&str]) {
    assert_detected_with(&["--mutate", mutation], seeds, fragments);
}

/// Like [`assert_detected`], with the oracle's workload.
fn assert_detected_by_oracle(mutation: &str, seeds: Range<u64>, fragments: &[&str]) {
    assert_detected_with(&["--oracle", "--mutate", mutation], seeds, fragments);
}

fn assert_detected_with(flags: &[&str], seeds: Range<u64>, fragments: &[&str]) {
    let mut other_failures = Vec::new();
    for seed in seeds {
        let seed = seed.to_string();
        let args = [flags, &["--seed", &seed]].concat();
        let text = stdout_text(&run_simulator(&args));
        // A seed that exceeds its CPU time prints no such line, because no checker has detected the mutation.
        let Some(failure) = text.lines().find(|line| line.contains(" FAILED: ")) else {
            continue;
        };
        let has_expected_message = fragments.iter().any(|word| failure.contains(word));
        if has_expected_message && run_simulator(&[&args[..], &["--control"]].concat()).status.success() {
            return;
        }
        other_failures.push(failure.to_owned());
    }
    panic!("no seed fails only with {flags:?}, and as expected; other failures: {other_failures:#?}");
}

#[test]
fn detects_a_missing_log_fsync() {
    assert_detected("no-log-flush", 1..30, &["does not start", "lost"]);
}

#[test]
fn detects_an_acknowledgment_before_quorum() {
    assert_detected(
        "ack-before-majority",
        1..30,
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
        1..30,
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
    assert_detected(
        "keep-pending-commits",
        1..30,
        &[BLOCKED, "differ at index", "times", "saw write", "quarantine"],
    );
}

#[test]
fn detects_the_recovery_of_a_pending_commit() {
    assert_detected(
        "no-withheld-checksum",
        1..30,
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
    assert_detected("no-page-gate", 1..30, &["did not commit, but saw", "was rejected"]);
}

#[test]
fn detects_a_proposal_that_was_not_executed() {
    assert_detected("propose-without-executing", 1..30, &["exceeded its timeout"]);
}

#[test]
fn detects_a_stale_read_in_a_transaction_on_a_deposed_leader() {
    assert_detected("no-final-confirmation", 1..30, &["not strictly serializable"]);
}

#[test]
fn detects_a_weak_read_on_a_stalled_leader() {
    assert_detected("read-after-stall", 1..30, &["on the stalled leader"]);
}

#[test]
fn detects_a_weak_read_on_a_leader_that_is_not_current() {
    assert_detected("read-before-current", 1..30, &["a weak read on"]);
}

#[test]
fn detects_a_backup_that_omits_acknowledged_writes() {
    assert_detected("backup-without-confirmation", 1..60, &["a backup on"]);
}

#[test]
fn detects_a_quorum_that_includes_an_old_copy() {
    assert_detected("no-floor-check", 1..30, &["although a voter had the evidence"]);
}

#[test]
fn detects_a_promoted_replica_that_votes_without_its_floors() {
    assert_detected("unstored-floors", 1..30, &["although a voter had the evidence"]);
}

#[test]
fn detects_a_snapshot_that_replaces_the_last_copy_of_a_write() {
    assert_detected("no-snapshot-check", 1..30, &["no node has the acknowledged rows"]);
}

#[test]
fn detects_a_leader_that_stays_although_it_accepts_no_connections() {
    assert_detected(
        "keep-unreachable-leader",
        1..30,
        &["could not replace the unreachable leader"],
    );
}

#[test]
fn detects_a_clone_that_stops_the_read_replicas() {
    assert_detected("elect-before-identity-check", 1..30, &["stopped by itself"]);
}

#[test]
fn detects_an_old_copy_that_admits_an_intact_voter() {
    assert_detected(
        "ignore-join-position",
        1..30,
        &["an old copy admitted", "stopped by itself"],
    );
}

#[test]
fn detects_a_purge_before_sqlite_is_durable() {
    assert_detected("purge-before-durable", 1..30, &["a log that starts after entry"]);
}

#[test]
fn detects_an_entry_applied_twice() {
    assert_detected("apply-twice", 1..30, &[BLOCKED, "2 times", "differ"]);
}

#[test]
fn detects_a_lost_vote() {
    assert_detected(
        "lose-vote",
        1..150,
        &["lost", "differ", "stopped by itself", "does not start"],
    );
}

#[test]
fn detects_stale_pages_from_a_truncated_wal() {
    assert_detected(
        "no-wal-floor",
        1..40,
        &[
            BLOCKED,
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
        1..30,
        &["the row changes of", "the mirror built from the change feed"],
    );
}

#[test]
fn detects_change_events_that_a_power_loss_has_destroyed() {
    assert_detected("no-rewind", 1..30, &["lost the change events"]);
}

#[test]
fn detects_a_corrupt_page_that_is_used() {
    for mutation in ["no-page-checksums", "no-frame-checksums"] {
        assert_detected(mutation, 1..60, &[""]);
    }
}

#[test]
fn detects_a_checkpoint_that_relies_on_a_corrupt_frame() {
    assert_detected("no-checkpoint-verification", 1..60, &["above a corrupt frame"]);
}

#[test]
fn detects_page_checksums_that_a_power_loss_has_destroyed() {
    assert_detected("no-checksum-sync", 1..30, &["checksum", "unconfirmed"]);
}

#[test]
fn detects_a_write_that_was_queued_behind_a_pause() {
    assert_detected("ignore-pending-pause", 1..30, &["writes during the pause"]);
}

#[test]
fn detects_a_result_that_is_published_without_a_comparison() {
    for mutation in ["no-comparison", "publish-before-comparing"] {
        assert_detected(mutation, 1..10, &["published another result"]);
    }
}

#[test]
fn detects_an_override_with_two_voters() {
    assert_detected("override-with-two-voters", 1..10, &["not the sole voter"]);
}

#[test]
fn detects_a_holder_that_gives_up_the_only_copy() {
    for mutation in ["removal-by-lagging-leader", "leader-quarantines-itself"] {
        assert_detected(mutation, 1..10, &["needed an operator"]);
    }
}

#[test]
fn detects_a_copy_that_keeps_an_overridden_result() {
    for mutation in ["unchanged-running-hash", "no-final-entry"] {
        assert_detected(mutation, 1..10, &["did not converge"]);
    }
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
        "own-time-zone",
        "forget-key",
        "reuse-node-id",
        "keep-identity",
        "age-by-clock",
        "no-result-comparison",
        "ignore-verdict",
        "ignore-forward-key",
    ];
    for mutation in others {
        assert_detected(mutation, 1..60, &[""]);
    }
    assert_detected("no-load-flush", 1..150, &[""]);
}

#[test]
fn oracle_detects_mutations() {
    for mutation in ["no-savepoint", "deferred-foreign-key"] {
        assert_detected_by_oracle(mutation, 1..20, &["differs from plain SQLite"]);
    }
    // These block the followers, so the run fails before the comparison with plain SQLite.
    assert_detected_by_oracle("local-random", 1..20, &[BLOCKED]);
    assert_detected_by_oracle("local-clock", 1..20, &[BLOCKED]);
}

#[test]
fn oracle_detects_rolled_back_changes_in_the_row_hash() {
    assert_detected_by_oracle("keep-rolled-back-row-hash", 1..60, &[BLOCKED]);
}

#[test]
fn oracle_detects_schema_changes_that_corrupt_or_quarantine_every_node() {
    assert_detected_by_oracle("no-structure-check", 1..20, &["malformed"]);
    assert_detected_by_oracle("quarantine-on-statement-corruption", 1..40, &["is in quarantine"]);
}
