//! Tests how a node's pass advances, and what survives a restart.

use std::time::Duration;

use protocol::entry::{RangeStart, VerifyEntry};
use sqlite::IntegrityStatus;

use super::{ChainLink, ProgressEstimate, RANGE_ATTEMPTS_MAX, RangeResult, Verifier};

/// Returns an entry of the pass that began at index 10.
fn make_entry(previous_index: u64) -> VerifyEntry {
    VerifyEntry {
        pass_index: 10,
        previous_index,
        start: (previous_index != 0).then(RangeStart::default),
        ..VerifyEntry::default()
    }
}

fn make_result(hash: u64, next: Option<RangeStart>) -> RangeResult {
    RangeResult {
        postings: None,
        hash,
        next,
        integrity: Some(IntegrityStatus::Intact),
        system_tables_hash: None,
    }
}

/// Runs a range that is not the last one.
fn run_range(verifier: &Verifier, index: u64, previous_index: u64, hash: u64) -> Option<ChainLink> {
    let job = verifier.begin_range(&make_entry(previous_index), index, 0)?;
    let link = verifier.extend_chain(&job, &make_result(hash, Some(RangeStart::default())), 0);
    verifier.end_range(&job);
    link
}

#[test]
fn chain_covers_exactly_the_ranges_that_lead_to_an_entry() {
    let [ahead, behind, diverged, joined] = [(); 4].map(|()| Verifier::default());
    for (verifier, hash) in [(&ahead, 1), (&behind, 1), (&diverged, 2)] {
        run_range(verifier, 10, 0, hash).unwrap();
    }
    run_range(&ahead, 20, 10, 5).unwrap();
    run_range(&ahead, 30, 20, 6).unwrap();
    assert_eq!(run_range(&behind, 30, 20, 6), None, "a range is missing");
    // The leader goes back to the missed range.
    let expected = run_range(&ahead, 40, 10, 7).unwrap();
    assert_eq!(run_range(&behind, 40, 10, 7), Some(expected));
    assert_ne!(run_range(&diverged, 40, 10, 7).unwrap().hash, expected.hash);
    assert_eq!(run_range(&joined, 40, 10, 7), None);
    assert!(!joined.report().wants_range);
}

#[test]
fn new_entry_or_new_database_cancels_the_running_range() {
    let verifier = Verifier::default();
    let first = verifier.begin_range(&make_entry(0), 10, 0).unwrap();
    let second = verifier.begin_range(&make_entry(0), 11, 0).unwrap();
    verifier.end_range(&first);
    assert!(verifier.is_running(&second));
    verifier.set_generation(2);
    for job in [first, second] {
        assert!(job.cancel.is_cancelled());
        assert_eq!(verifier.extend_chain(&job, &make_result(1, None), 0), None);
    }
}

#[test]
fn range_that_keeps_crashing_the_process_is_given_up() {
    let dir = tempfile::tempdir().unwrap();
    for attempt in 0..RANGE_ATTEMPTS_MAX {
        let verifier = Verifier::open(dir.path(), 1);
        assert_eq!(verifier.report().wants_range, attempt > 0);
        verifier
            .begin_range(&make_entry(0), 10 + u64::from(attempt), 0)
            .unwrap();
        verifier.save();
    }
    let verifier = Verifier::open(dir.path(), 1);
    assert!(!verifier.report().wants_range);
    assert!(verifier.status(0).error.is_some());
}

#[test]
fn result_survives_a_restart_but_not_a_new_database() {
    let dir = tempfile::tempdir().unwrap();
    Verifier::open(dir.path(), 1).observe(1_000_000);
    let verifier = Verifier::open(dir.path(), 1);
    assert_eq!(verifier.status(5_000_000).age, Duration::from_secs(4));
    let job = verifier.begin_range(&make_entry(0), 10, 0).unwrap();
    verifier.extend_chain(&job, &make_result(1, None), 6_000_000).unwrap();
    verifier.save();
    assert!(
        Verifier::open(dir.path(), 1)
            .begin_range(&make_entry(0), 10, 0)
            .is_none()
    );
    for (generation, index) in [(1, Some(10)), (2, None)] {
        let status = Verifier::open(dir.path(), generation).status(9_000_000);
        assert_eq!((status.last.map(|last| last.index), status.age.as_secs()), (index, 3));
    }
}

#[test]
fn time_left_is_extrapolated() {
    let estimate = |done_bytes| {
        let estimate = ProgressEstimate::new(done_bytes, 100, Duration::from_secs(10));
        (estimate.percent, estimate.time_left.map(|time| time.as_secs()))
    };
    assert_eq!([0, 25, 200].map(estimate), [(0, None), (25, Some(30)), (99, Some(1))]);
}

#[test]
fn range_that_starts_elsewhere_does_not_extend_the_chain() {
    let verifier = Verifier::default();
    run_range(&verifier, 10, 0, 1).unwrap();
    let entry = VerifyEntry {
        start: Some(RangeStart {
            table: "z".to_owned(),
            ..RangeStart::default()
        }),
        ..make_entry(10)
    };
    let job = verifier.begin_range(&entry, 20, 0).unwrap();
    assert_eq!(verifier.extend_chain(&job, &make_result(2, None), 0), None);
    let report = verifier.report();
    assert_eq!((report.finished_index, report.wants_range), (10, true));
    // The leader goes back to the end of this node's range.
    assert!(run_range(&verifier, 30, 10, 2).is_some());
}
