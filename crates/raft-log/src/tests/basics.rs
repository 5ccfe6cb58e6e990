//! Tests the guarantees of each log operation in isolation.

use bytes::Bytes;

use super::{Completions, SEGMENT_BYTES, TestLog, at, expect_ok, ignore_result, make_record};
use crate::FlushStep;
use crate::error::Error;

#[test]
fn empty_log_has_no_state() {
    let rig = TestLog::new();
    let state = rig.log.status();
    assert_eq!(
        (state.purged, state.last, state.committed, state.vote),
        (None, None, None, None)
    );
    assert_eq!(rig.read_indexes(), [0_u64; 0]);
    assert_eq!(rig.log.position_at(0), None);
}

#[test]
fn records_are_readable_immediately_and_durable_on_completion() {
    let mut rig = TestLog::new();
    let completions = Completions::default();
    rig.log
        .append(
            vec![make_record(1, 0, 10), make_record(1, 1, 20)],
            completions.callback(1),
        )
        .expect("appended");
    assert_eq!(rig.read_indexes(), [0, 1]);
    assert_eq!(rig.log.status().flushed, None);
    assert_eq!(completions.succeeded(), [0_u64; 0]);
    assert_eq!(rig.flusher.step(), FlushStep::Progress);
    assert_eq!(completions.succeeded(), [1]);
    assert_eq!(rig.log.status().flushed, Some(at(1, 1)));
    assert_eq!(rig.log.status().pending_bytes, 0);
    assert_eq!(rig.log.read(1..2, 100).expect("read"), [make_record(1, 1, 20)]);
    assert_eq!(rig.flusher.step(), FlushStep::Idle);
}

#[test]
fn queued_operations_share_one_fsync() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 1, 10);
    let completions = Completions::default();
    let before = rig.log.status().flushes;
    for index in 1..100 {
        rig.log
            .append(vec![make_record(1, index, 30)], completions.callback(index))
            .expect("appended");
    }
    rig.log
        .save_vote(Bytes::from_static(b"vote"), completions.callback(100))
        .expect("saved");
    assert_eq!(rig.flusher.step(), FlushStep::Progress);
    assert_eq!(completions.succeeded(), (1..=100).collect::<Vec<u64>>());
    assert_eq!(rig.log.status().flushes, before + 1);
}

#[test]
fn committed_position_is_written_with_next_batch() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 3, 10);
    let syncs = rig.disk.sync_count();
    rig.log.save_committed(Some(at(1, 2)));
    assert_eq!(rig.flusher.step(), FlushStep::Idle);
    assert_eq!(rig.disk.sync_count(), syncs);
    let mut rig = rig.restart().expect("opens");
    assert_eq!(
        rig.log.status().committed,
        None,
        "no batch was written after the position was saved"
    );
    rig.log.save_committed(Some(at(1, 2)));
    rig.append_and_flush(3, 1, 10);
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.log.status().committed, Some(at(1, 2)));
}

#[test]
fn committed_position_is_not_written_before_its_record() {
    let mut rig = TestLog::new();
    rig.log
        .append(vec![make_record(1, 0, 10)], ignore_result())
        .expect("appended");
    // These records need several batches, so the first batch does not include the committed record.
    rig.log
        .append(
            (1..=200).map(|index| make_record(1, index, 10_000)).collect(),
            ignore_result(),
        )
        .expect("appended");
    rig.log.save_committed(Some(at(1, 200)));
    assert_eq!(rig.flusher.step(), FlushStep::Progress);
    let rig = rig.restart().expect("opens");
    let state = rig.log.status();
    assert!(
        state.committed <= state.last,
        "{:?} is committed, and the log ends at {:?}",
        state.committed,
        state.last
    );
}

#[test]
fn committed_position_is_not_written_before_pending_truncation() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 5, 10);
    // The votes fill the segment, so the first batch ends before the truncation that removes the record at term 1,
    // index 5.
    rig.log
        .append(vec![make_record(1, 5, 10)], ignore_result())
        .expect("appended");
    for _ in 0..13 {
        rig.log
            .save_vote(Bytes::from(vec![0; 1000]), ignore_result())
            .expect("saved");
    }
    rig.log.truncate_after(Some(at(1, 4)), ignore_result());
    rig.log
        .append(vec![make_record(2, 5, 10)], ignore_result())
        .expect("appended");
    rig.log.save_committed(Some(at(2, 5)));
    assert_eq!(rig.flusher.step(), FlushStep::Progress);
    assert_eq!(
        rig.log.status().flushed,
        Some(at(1, 5)),
        "the first batch should end before the truncation"
    );
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.log.status().committed, None);
}

#[test]
fn records_and_metadata_survive_restart_and_power_failure() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 300, 200);
    rig.log
        .save_vote(Bytes::from_static(b"me, term 7"), expect_ok())
        .expect("saved");
    rig.log.save_committed(Some(at(1, 250)));
    rig.log.truncate_after(Some(at(1, 280)), expect_ok());
    rig.log.purge(at(1, 100), expect_ok());
    rig.flush_all();
    for power_loss in [false, true] {
        rig = (if power_loss { rig.crash(7) } else { rig.restart() }).expect("opens");
        let state = rig.log.status();
        assert_eq!((state.purged, state.last), (Some(at(1, 100)), Some(at(1, 280))));
        assert_eq!(state.flushed, state.last);
        assert_eq!(state.committed, Some(at(1, 250)));
        assert_eq!(state.vote.as_deref(), Some(&b"me, term 7"[..]));
        assert_eq!(rig.read_indexes(), (101..=280).collect::<Vec<u64>>());
        assert_eq!(rig.log.read(150..151, 0).expect("read"), [make_record(1, 150, 200)]);
    }
    rig.append_and_flush(281, 10, 200);
    assert_eq!(rig.read_indexes(), (101..=290).collect::<Vec<u64>>());
}

#[test]
fn read_respects_size_limit_but_returns_at_least_one_record() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 10, 100);
    rig.log
        .append(
            (10..20).map(|index| make_record(2, index, 100)).collect(),
            ignore_result(),
        )
        .expect("appended");
    let read = |range, bytes_max| {
        let records = rig.log.read(range, bytes_max).expect("read");
        records.iter().map(|record| record.position.index).collect::<Vec<u64>>()
    };
    assert_eq!(read(8..13, 1000), [8, 9, 10, 11, 12]);
    assert_eq!(read(8..13, 399), [8, 9, 10]);
    assert_eq!(read(8..13, 0), [8]);
    assert_eq!(read(12..13, 0), [12]);
    assert_eq!(read(20..30, 100), [0_u64; 0]);
    assert_eq!(read(5..5, 100), [0_u64; 0]);
}

#[test]
fn append_rejects_noncontiguous_records() {
    let mut rig = TestLog::new();
    let completions = Completions::default();
    rig.append_and_flush(5, 1, 10);
    for wrong in [
        vec![make_record(1, 5, 1)],
        vec![make_record(1, 7, 1)],
        vec![make_record(1, 6, 1), make_record(1, 8, 1)],
    ] {
        let error = rig
            .log
            .append(wrong, completions.callback(0))
            .expect_err("the append should be rejected");
        assert!(matches!(error, Error::OutOfOrder { .. }), "{error}");
    }
    assert_eq!(rig.log.status().last, Some(at(1, 5)));
    rig.log
        .append(vec![], completions.callback(1))
        .expect("an empty append is always valid");
    rig.flush_all();
    assert_eq!(completions.succeeded(), [1]);
}

#[test]
fn truncated_records_disappear_immediately_and_can_be_replaced() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 10, 10);
    rig.log
        .append(vec![make_record(1, 10, 10)], ignore_result())
        .expect("appended");
    rig.log.truncate_after(Some(at(1, 4)), expect_ok());
    assert_eq!(rig.read_indexes(), [0, 1, 2, 3, 4]);
    assert_eq!(rig.log.position_at(5), None);
    rig.log
        .append(vec![make_record(2, 5, 10)], expect_ok())
        .expect("appended");
    assert_eq!(rig.log.position_at(5), Some(at(2, 5)));
    assert_eq!(rig.log.read(5..6, 0).expect("read"), [make_record(2, 5, 10)]);
    rig.flush_all();
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.read_indexes(), [0, 1, 2, 3, 4, 5]);
    assert_eq!(rig.log.read(5..6, 0).expect("read"), [make_record(2, 5, 10)]);
}

#[test]
fn log_can_start_at_any_index_after_truncating_all_records() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 10, 10);
    rig.log.truncate_after(None, expect_ok());
    rig.log
        .append(vec![make_record(3, 5, 10)], expect_ok())
        .expect("appended");
    assert_eq!(rig.read_indexes(), [5]);
    assert_eq!(rig.log.position_at(4), None);
    rig.flush_all();
    assert_eq!(rig.read_indexes(), [5]);
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.read_indexes(), [5]);
}

#[test]
fn truncation_ignores_position_past_end_and_rejects_wrong_term() {
    let mut rig = TestLog::new();
    let completions = Completions::default();
    rig.append_and_flush(0, 5, 10);
    rig.log.truncate_after(Some(at(1, 9)), completions.callback(1));
    rig.log.truncate_after(Some(at(9, 2)), completions.callback(2));
    rig.flush_all();
    assert_eq!(rig.read_indexes(), [0, 1, 2, 3, 4]);
    assert_eq!(completions.succeeded(), [1]);
    assert_eq!(completions.all().len(), 2);
}

#[test]
#[should_panic(expected = "committed")]
fn truncating_a_committed_record_panics() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 5, 10);
    rig.log.save_committed(Some(at(1, 3)));
    rig.log.truncate_after(Some(at(1, 2)), ignore_result());
}

#[test]
fn truncation_before_the_committed_position_is_allowed_if_it_removes_nothing() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 5, 10);
    rig.log.purge(at(4, 100), expect_ok());
    rig.log.save_committed(Some(at(4, 100)));
    rig.log.truncate_after(None, expect_ok());
    rig.log.truncate_after(Some(at(1, 3)), expect_ok());
    rig.flush_all();
    assert_eq!(rig.log.status().last, Some(at(4, 100)));
}

#[test]
fn purge_past_the_last_record_empties_the_log() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 5, 10);
    rig.log
        .append(vec![make_record(1, 5, 10)], ignore_result())
        .expect("appended");
    rig.log.purge(at(4, 100), expect_ok());
    assert_eq!(rig.read_indexes(), [0_u64; 0]);
    assert_eq!(rig.log.status().last, Some(at(4, 100)));
    assert!(
        rig.log.append(vec![make_record(4, 6, 1)], ignore_result()).is_err(),
        "the next record must follow the purged position"
    );
    rig.log
        .append(vec![make_record(4, 101, 1)], expect_ok())
        .expect("appended");
    rig.flush_all();
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.read_indexes(), [101]);
    assert_eq!(rig.log.position_at(100), Some(at(4, 100)));
}

#[test]
fn purge_with_a_different_term_drops_the_conflicting_records() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 10, 10);
    rig.log.purge(at(2, 5), expect_ok());
    assert_eq!(rig.read_indexes(), [0_u64; 0]);
    rig.flush_all();
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.log.status().last, Some(at(2, 5)));
    assert_eq!(rig.read_indexes(), [0_u64; 0]);
}

#[test]
fn purged_segments_are_recycled() {
    let mut rig = TestLog::new();
    let mut files_max = 0;
    for round in 0..40 {
        rig.append_and_flush(round * 50, 50, 500);
        rig.log.purge(at(1, round * 50 + 40), expect_ok());
        rig.flush_all();
        files_max = files_max.max(rig.disk.files().len());
    }
    assert!(files_max <= 8, "the directory grew to {files_max} files");
    let written = rig.log.status().written_bytes;
    assert!(
        written > 40 * SEGMENT_BYTES,
        "too little was written to recycle segments: {written} bytes"
    );
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.read_indexes(), (1991..2000).collect::<Vec<u64>>());
}

#[test]
fn record_larger_than_a_segment_gets_its_own_segment() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 3, 100);
    rig.append_and_flush(3, 1, 100_000);
    rig.append_and_flush(4, 100, 300);
    rig.append_and_flush(104, 1, 50_000);
    rig.append_and_flush(105, 100, 300);
    let mut rig = rig.crash(7).expect("opens");
    assert_eq!(rig.read_indexes(), (0..205).collect::<Vec<u64>>());
    assert_eq!(rig.log.read(3..4, 0).expect("read"), [make_record(1, 3, 100_000)]);
    rig.log.purge(at(1, 204), expect_ok());
    rig.flush_all();
    assert!(
        rig.disk.files().iter().all(|(_, bytes)| *bytes == 16 * 1024),
        "{:?}",
        rig.disk.files()
    );
}

#[test]
fn large_record_round_trips_and_oversized_record_is_rejected() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 1, 64 * 1024 * 1024);
    rig.append_and_flush(1, 1, 10);
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.log.read(0..2, 0).expect("read")[0].bytes.len(), 64 * 1024 * 1024);
    let huge = crate::codec::LogRecord {
        position: at(1, 2),
        bytes: Bytes::from(vec![0; crate::RECORD_BYTES_MAX + 1]),
    };
    assert!(matches!(
        rig.log.append(vec![huge], ignore_result()),
        Err(Error::TooLarge { .. })
    ));
}

#[test]
fn purged_segment_is_not_overwritten_while_being_read() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 100, 500);
    let plan = rig.log.plan_read(10..11);
    rig.log.purge(at(1, 99), expect_ok());
    rig.flush_all();
    rig.append_and_flush(100, 500, 500);
    assert_eq!(
        crate::log::execute_read_plan(plan).expect("the old bytes are still there"),
        [make_record(1, 10, 500)]
    );
}

#[test]
fn close_drains_queue_and_rejects_new_operations() {
    let mut rig = TestLog::new();
    let completions = Completions::default();
    rig.log
        .append(vec![make_record(1, 0, 10)], completions.callback(1))
        .expect("appended");
    rig.log.close();
    assert!(matches!(
        rig.log.append(vec![make_record(1, 1, 10)], ignore_result()),
        Err(Error::Closed)
    ));
    rig.log.purge(at(1, 0), completions.callback(2));
    assert_eq!(rig.flusher.step(), FlushStep::Progress);
    assert_eq!(rig.flusher.step(), FlushStep::Closed);
    assert_eq!(completions.succeeded(), [1]);
    assert_eq!(completions.all()[0], (2, Err("the log is closed".to_owned())));
}

#[test]
fn failed_write_or_fsync_stops_the_log_permanently() {
    for write in [true, false] {
        let mut rig = TestLog::new();
        let completions = Completions::default();
        rig.append_and_flush(0, 3, 10);
        if write {
            rig.disk.fail_writes_after(0);
        } else {
            rig.disk.fail_syncs_after(0);
        }
        rig.log
            .append(
                vec![make_record(1, 3, 10), make_record(1, 4, 10)],
                completions.callback(1),
            )
            .expect("appended");
        rig.log
            .save_vote(Bytes::from_static(b"v"), completions.callback(2))
            .expect("saved");
        let syncs = rig.disk.sync_count();
        assert_eq!(rig.flusher.step(), FlushStep::Closed);
        assert_eq!(
            completions.all().iter().map(|(id, _)| *id).collect::<Vec<u64>>(),
            [1, 2]
        );
        assert_eq!(completions.succeeded(), [0_u64; 0]);
        assert!(matches!(
            rig.log.append(vec![make_record(1, 5, 1)], ignore_result()),
            Err(Error::Failed { .. })
        ));
        rig.log.truncate_after(Some(at(1, 1)), completions.callback(3));
        assert_eq!(rig.flusher.step(), FlushStep::Closed);
        assert_eq!(completions.succeeded(), [0_u64; 0]);
        assert!(rig.disk.sync_count() <= syncs + 1, "a failed fsync must not be retried");
        assert!(rig.log.status().failure.is_some());
    }
}

#[test]
fn full_disk_stops_the_log_only_when_a_new_segment_is_needed() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 1, 100);
    rig.disk.fail_creates_after(0);
    let completions = Completions::default();
    let mut index = 1;
    // Failing to preallocate is harmless as long as the active segment has space left.
    while rig
        .log
        .append(vec![make_record(1, index, 500)], completions.callback(index))
        .is_ok()
    {
        rig.flush_all();
        index += 1;
    }
    assert!(completions.succeeded().len() >= 20, "{:?}", completions.succeeded());
    assert!(rig.log.status().failure.is_some());
    let rig = rig.crash(7).expect("opens");
    assert_eq!(rig.read_indexes().len(), completions.succeeded().len() + 1);
}

#[test]
fn usage_lists_the_segments_that_a_purge_releases() {
    let mut rig = TestLog::new();
    rig.append_and_flush(1, 100, 1000);
    let before = rig.log.usage().full_segments;
    rig.log.purge(at(1, before[2].last_index - 1), ignore_result());
    rig.flush_all();
    assert_eq!(rig.log.usage().full_segments, before[2..]);
    rig.log.purge(at(1, before[2].last_index), ignore_result());
    rig.flush_all();
    assert_eq!(rig.log.usage().full_segments, before[3..]);

    let disk_bytes = |rig: &TestLog| rig.disk.files().iter().map(|(_, bytes)| *bytes as u64).sum::<u64>();
    let bytes_before = disk_bytes(&rig);
    assert_eq!(rig.log.usage().spare_bytes, 2 * SEGMENT_BYTES);
    rig.log.delete_spare_segments();
    rig.flush_all();
    assert_eq!(rig.log.usage().spare_bytes, 0);
    assert_eq!(disk_bytes(&rig), bytes_before - 2 * SEGMENT_BYTES);
    let indexes = rig.crash(1).unwrap().read_indexes();
    assert_eq!(indexes, Vec::from_iter(before[2].last_index + 1..=100));
}

#[test]
fn index_memory_follows_the_number_of_records() {
    let mut rig = TestLog::new();
    let records = (1..=10_000).map(|index| make_record(1, index, 8)).collect();
    rig.log.append(records, ignore_result()).unwrap();
    rig.flush_all();
    assert!((80_000..90_000).contains(&rig.log.usage().index_bytes));
    rig.log.purge(at(1, 9_900), ignore_result());
    rig.flush_all();
    assert!(rig.log.usage().index_bytes < 15_000);
}

#[test]
fn last_records_are_counted_by_their_size_across_segments() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 10, 5000);
    rig.append_and_flush(10, 20, 10);
    let counts = [0, 4000, 29_000, u64::MAX].map(|bytes| rig.log.count_last_records(bytes));
    assert_eq!(counts, [0, 20, 25, 30]);
}
