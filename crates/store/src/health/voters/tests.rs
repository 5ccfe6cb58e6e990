//! Tests who has the result of a blocked entry, and when a leader may override it.

use super::*;
use crate::health::blocked::{BlockCause, BlockedEntry};

fn applied(index: u64) -> HealthReport {
    HealthReport {
        applied: index,
        ..HealthReport::default()
    }
}

fn blocked(index: u64, cause: BlockCause) -> HealthReport {
    let cause = cause.into();
    HealthReport {
        blocked: Some(BlockedEntry { index, cause }),
        ..applied(index - 1)
    }
}

fn differing(index: u64) -> HealthReport {
    blocked(index, BlockCause::DifferentResult)
}

fn quarantined(index: u64) -> HealthReport {
    HealthReport {
        quarantine: Some(String::new()),
        ..applied(index)
    }
}

#[test]
fn override_needs_a_report_from_every_voter_that_rules_out_the_result() {
    let may_override_with =
        |third: Option<HealthReport>| may_override(&differing(10), &[Some(&differing(10)), third.as_ref()]);
    assert!(may_override_with(Some(differing(10))));
    assert!(may_override_with(Some(differing(7))));
    assert!(may_override_with(Some(blocked(10, BlockCause::Crash))));
    assert!(may_override_with(Some(quarantined(20))));
    assert!(!may_override_with(None));
    assert!(!may_override_with(Some(applied(9))));
    assert!(!may_override_with(Some(applied(10))));
    assert!(!may_override_with(Some(blocked(11, BlockCause::Crash))));
}

#[test]
fn override_waits_for_a_copy_that_has_arrived() {
    let installing = HealthReport {
        is_installing_database: true,
        ..differing(10)
    };
    assert!(!may_override(&differing(10), &[Some(&installing)]));
    assert!(!may_override(&installing, &[Some(&differing(10))]));
}

#[test]
fn only_the_best_voter_with_a_different_result_overrides() {
    let corrupt = HealthReport {
        is_corrupt: true,
        ..differing(10)
    };
    let unconfirmed = HealthReport {
        is_unconfirmed: true,
        ..differing(10)
    };
    let crashed = blocked(10, BlockCause::Crash);
    assert!(may_override(&differing(10), &[]));
    assert!(!may_override(&crashed, &[]));
    assert!(may_override(&corrupt, &[Some(&crashed)]));
    assert!(!may_override(&corrupt, &[Some(&unconfirmed)]));
    assert!(may_override(&unconfirmed, &[Some(&corrupt)]));
    assert!(!may_override(&unconfirmed, &[Some(&differing(10))]));
}

#[test]
fn only_copy_is_the_first_blocked_entry_with_one_holder() {
    let find = |reports: [HealthReport; 3]| {
        let voters = (1..).map(NodeId).zip(reports.iter().map(Some)).collect();
        find_only_copy(&voters).map(|copy| (copy.index, copy.holder.0, copy.blocked.len()))
    };
    assert_eq!(find([applied(20), differing(10), differing(10)]), Some((10, 1, 2)));
    assert_eq!(find([differing(10), differing(15), applied(20)]), Some((15, 3, 2)));
    assert_eq!(find([applied(20), differing(10), quarantined(20)]), Some((10, 1, 1)));
    assert_eq!(find([applied(20), differing(10), applied(10)]), None);
    assert_eq!(find([differing(10), differing(10), differing(10)]), None);
}
