//! Tests when base backups and the archives of earlier clusters expire.

use crate::archive::expiry::ArchiveRetention;
use crate::retention::{Retention, days_to_us};
use crate::storage::clock::ClockSource;

fn make_policy(last: Option<u64>, days: Option<u64>) -> ArchiveRetention {
    ArchiveRetention {
        retention: Retention { last, days },
        clock: ClockSource::Machine,
    }
}

/// Returns timestamps that are the given numbers of days in the past, if today is day 100 after the Unix epoch.
fn times_days_ago_us(days: &[u64]) -> Vec<i64> {
    days.iter().map(|days| days_to_us(100 - days)).collect()
}

#[test]
fn last_base_backup_before_the_retention_window_is_kept() {
    let bases = times_days_ago_us(&[9, 6, 3, 0]);
    for (last, days, expired) in [
        (None, None, 0),
        (None, Some(30), 0),
        (None, Some(7), 0),
        (None, Some(6), 1),
        (None, Some(5), 1),
        (None, Some(3), 2),
        (Some(2), None, 2),
        (Some(9), None, 0),
        (Some(2), Some(5), 1),
        (Some(1), Some(7), 0),
    ] {
        assert_eq!(
            make_policy(last, days).count_expired_backups(&bases),
            expired,
            "{last:?} {days:?}"
        );
    }
    assert_eq!(make_policy(None, Some(1)).count_expired_backups(&[]), 0);
    // The newest base backup was written to a local directory by a machine whose clock was a year ahead. This must not
    // expire the older backups.
    let ahead = [times_days_ago_us(&[6, 3]), vec![days_to_us(465)]].concat();
    assert_eq!(make_policy(None, Some(5)).count_expired_backups(&ahead), 0);
}

#[test]
fn inactive_cluster_archive_expires_once_current_cluster_satisfies_retention() {
    for (last, days, own, seen, is_obsolete) in [
        (None, Some(14), &[20, 14, 3, 0][..], 21, true),
        // Part of the last 14 days is covered only by the other cluster.
        (None, Some(14), &[13, 3, 0], 15, false),
        (None, Some(14), &[20, 13, 3, 0], 13, false),
        // The other cluster has been inactive for less than a week, so it may still resume archiving.
        (None, Some(1), &[20, 14, 7, 5, 0], 6, false),
        (None, Some(1), &[20, 14, 7, 1, 0], 8, true),
        (Some(5), None, &[20, 14, 7, 0], 30, false),
        (Some(2), None, &[20, 14, 7, 0], 30, true),
        (Some(2), None, &[], 30, false),
    ] {
        let found = make_policy(last, days).is_obsolete(&times_days_ago_us(own), times_days_ago_us(&[seen])[0]);
        assert_eq!(found, is_obsolete, "{last:?} {days:?} {own:?} {seen}");
    }
}
