//! Tests that neither a small disk nor an unsteady link lets row changes prevent a transfer.

use std::time::Duration;

use apply::changes::transfer::{OfferedSegment, fit_in_budget, select_segments};
use apply::changes::{ChangeLimits, ChangeLog};

use super::ChangesBudget;

fn open_log(bytes_max: u64) -> ChangeLog {
    let limits = ChangeLimits {
        age_max: Duration::MAX,
        bytes_max,
        discards_undelivered: false,
    };
    ChangeLog::open(tempfile::tempdir().unwrap().path().join("cdc"), limits, 0).0
}

#[test]
fn budget_follows_the_size_limit_and_the_disk() {
    let log = open_log(100);
    let budget = ChangesBudget::new(log.clone());
    assert_eq!(budget.compute_bytes_max(1000), 100);
    assert_eq!(budget.compute_bytes_max(60), 30);
    log.retain_until_delivered(Duration::MAX);
    assert_eq!(budget.compute_bytes_max(1000), 500, "a webhook needs its backlog");
}

#[test]
fn budget_shrinks_until_the_link_carries_the_changes() {
    let budget = ChangesBudget::new(open_log(0));
    for (expected_bytes_max, chunks) in [(500, 4), (500, 4), (20, 1), (5, 0)] {
        assert_eq!(budget.compute_bytes_max(1000), expected_bytes_max);
        (0..chunks).for_each(|chunk| budget.record_chunk(chunk * 10, 10));
    }
    budget.record_completion();
    assert_eq!(budget.compute_bytes_max(1000), 500);
}

#[test]
fn newest_segments_that_fit_are_requested() {
    let offered = [10, 20, 30].map(|after| OfferedSegment { after, bytes: 100 });
    let request = |from, bytes_max| -> Vec<u64> {
        let selected = select_segments(&offered, fit_in_budget(&offered, from, bytes_max));
        selected.iter().map(|segment| segment.after).collect()
    };
    assert_eq!(request(0, 300), [10, 20, 30]);
    assert_eq!(request(0, 299), [20, 30]);
    assert_eq!(request(25, 300), [20, 30]);
    assert_eq!(request(25, 100), [30]);
    assert!(request(0, 99).is_empty());
}
