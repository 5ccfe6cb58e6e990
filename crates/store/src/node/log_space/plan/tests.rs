//! Tests the rules for purging the log.

use raft_log::{FullSegment, LogUsage};

use super::CompactionGoal::{Minimal, Routine};
use super::LogResources;

/// Returns a log with ten full segments, each of which has 10 bytes and 100 entries. The watermark is 200 bytes.
fn make_resources(free_bytes: u64, archived: Option<u64>) -> LogResources {
    let segment = |nth: u64| FullSegment {
        last_index: 100 * nth,
        bytes: 10,
    };
    LogResources {
        usage: LogUsage {
            full_segments: (1..=10).map(segment).collect(),
            ..LogUsage::default()
        },
        free_bytes,
        watermark_bytes: 200,
        entries_max: 1_000_000,
        purged: 0,
        applied: 1050,
        archived,
    }
}

fn plan_routine_purge(free_bytes: u64, archived: Option<u64>) -> u64 {
    make_resources(free_bytes, archived).plan(Routine).purge_through
}

#[test]
fn log_shrinks_from_half_to_a_quarter_of_the_available_space() {
    assert_eq!(plan_routine_purge(300, None), 0);
    assert_eq!(plan_routine_purge(260, None), 600);
    assert_eq!(plan_routine_purge(0, None), 1000);
    assert_eq!(make_resources(300, None).plan(Minimal).purge_through, 1000);
}

#[test]
fn unapplied_entries_are_never_purged() {
    let resources = LogResources {
        applied: 399,
        ..make_resources(0, None)
    };
    assert_eq!(resources.plan(Minimal).purge_through, 300);
}

#[test]
fn unarchived_entries_are_purged_only_if_nothing_else_lets_writes_continue() {
    assert_eq!(plan_routine_purge(200, Some(250)), 200, "the disk is not full");
    assert_eq!(
        plan_routine_purge(180, Some(250)),
        200,
        "the archived entries are enough"
    );
    assert_eq!(plan_routine_purge(179, Some(250)), 900);
    assert_eq!(plan_routine_purge(99, Some(250)), 200, "the whole log is not enough");
    assert_eq!(make_resources(300, Some(250)).plan(Minimal).purge_through, 200);
}

#[test]
fn only_archived_segments_count_as_headroom() {
    assert_eq!(make_resources(190, None).headroom_after_compaction(), 90);
    assert_eq!(make_resources(190, Some(250)).headroom_after_compaction(), 10);
}

#[test]
fn upload_is_needed_once_unarchived_entries_use_a_quarter_of_the_available_space() {
    let needs_upload = |archived| make_resources(300, archived).needs_upload();
    assert_eq!([None, Some(500), Some(400)].map(needs_upload), [false, false, true]);
}

#[test]
fn spare_segments_are_deleted_only_if_that_helps() {
    let deletes_spares = |free_bytes| {
        let mut resources = make_resources(free_bytes, None);
        resources.usage.spare_bytes = 20;
        resources.plan(Routine).deletes_spares
    };
    assert_eq!([200, 199, 80, 79].map(deletes_spares), [false, true, true, false]);
}

#[test]
fn index_is_limited_and_archived_entries_go_first() {
    let plan_purge = |entries_max, archived| {
        let resources = LogResources {
            entries_max,
            ..make_resources(u64::MAX, archived)
        };
        resources.plan(Routine).purge_through
    };
    assert_eq!(plan_purge(2400, None), 0);
    assert_eq!(plan_purge(1600, None), 600);
    assert_eq!(plan_purge(1600, Some(300)), 200);
    assert_eq!(plan_purge(1600, Some(10)), 0);
    assert_eq!(plan_purge(800, Some(10)), 300);
}

#[test]
fn delayed_purge_for_memory_does_not_advance_with_every_entry() {
    for archived in [None, Some(10)] {
        let plan_purge = |applied| {
            let resources = LogResources {
                entries_max: 800,
                applied,
                ..make_resources(u64::MAX, archived)
            };
            resources.plan(Routine).purge_through
        };
        let mut plans: Vec<u64> = (1000..1300).map(plan_purge).collect();
        plans.dedup();
        assert_eq!(plans.len(), 3, "{plans:?}");
    }
}
