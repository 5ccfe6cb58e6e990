//! Tests which gaps are reported for the range of a search. In these tests, the time of a write equals its index.

use store::node::archive::RecoveryTarget;

use crate::archive::gaps::{GapFinder, LogPoint};
use crate::reports::SearchGapKind::{self, BeforeArchive, Missing, NotArchivedYet};

fn point(index: u64) -> LogPoint {
    LogPoint {
        index,
        time_us: index as i64,
    }
}

fn find_gaps(since_us: i64, until: RecoveryTarget) -> Vec<(SearchGapKind, u64, u64)> {
    let mut finder = GapFinder::new(&[point(10), point(40), point(70)], since_us, until);
    for (first, last) in [(13, 20), (18, 25), (26, 30), (41, 60)] {
        finder.add_segment(first, point(last));
    }
    let gaps = finder.finish(Some(point(75))).into_iter();
    gaps.map(|gap| (gap.kind, gap.first_index, gap.last_index)).collect()
}

#[test]
fn only_gaps_in_the_searched_range_are_reported() {
    let all = [
        (BeforeArchive, 1, 10),
        (Missing, 11, 12),
        (Missing, 31, 40),
        (Missing, 61, 70),
        (NotArchivedYet, 71, 75),
    ];
    assert_eq!(find_gaps(0, RecoveryTarget::End), all);
    assert_eq!(find_gaps(22, RecoveryTarget::Index(31)), all[2..3]);
    assert_eq!(find_gaps(22, RecoveryTarget::Index(30)), []);
    assert_eq!(find_gaps(45, RecoveryTarget::Time(55)), []);
    assert_eq!(find_gaps(45, RecoveryTarget::Time(65)), all[3..4]);
}

#[test]
fn unarchived_entries_without_a_write_are_no_gap() {
    let mut finder = GapFinder::new(&[point(0)], -5, RecoveryTarget::End);
    finder.add_segment(1, point(5));
    assert_eq!(finder.finish(Some(LogPoint { index: 9, time_us: 5 })), []);
}
