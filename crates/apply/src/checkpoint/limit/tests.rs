//! Tests the sizes at which reads are canceled, and how soon a pause is repeated.

use std::time::Duration;

use sqlite::CheckpointProgress;

use super::CancelScope::{self, AllReads, Transactions};
use super::ForcedPauses;
use crate::read_pause::{PAUSE_MAX, ReadPause};

#[test]
fn one_large_write_counts_only_toward_the_disk_budget() {
    for (wal_mib, largest_write_mib, budget_mib, expected) in [
        (127, 0, 9000, None),
        (128, 0, 9000, Some(Transactions)),
        (1023, 0, 9000, Some(Transactions)),
        (1024, 0, 9000, Some(AllReads)),
        (50, 0, 50, Some(AllReads)),
        (2100, 2000, 9000, None),
        (2128, 2000, 9000, Some(Transactions)),
        (2000, 2000, 1500, Some(AllReads)),
    ] {
        let scope = CancelScope::for_wal(wal_mib << 20, largest_write_mib << 20, budget_mib << 20);
        assert_eq!(scope, expected, "{wal_mib} {largest_write_mib} {budget_mib}");
    }
}

#[tokio::test(start_paused = true)]
async fn useless_pauses_back_off_until_the_next_limit() {
    let mut pauses = ForcedPauses::default();
    let pause = ReadPause::default();
    let mut seconds = Vec::new();
    for second in 0..11 {
        let scope = if second < 10 { Transactions } else { AllReads };
        pauses.begin_if_useful(
            &pause,
            scope,
            CheckpointProgress {
                log_frames: 9,
                backfilled: 0,
            },
        );
        seconds.extend(pause.is_active().then_some(second));
        tokio::time::advance(PAUSE_MAX).await;
    }
    assert_eq!(seconds, [0, 2, 6, 10]);
}

#[tokio::test(start_paused = true)]
async fn slow_checkpoints_receive_more_of_the_pause() {
    let mut pauses = ForcedPauses::default();
    let pause = ReadPause::default();
    for checkpoint_ms in [200, 200, 600, 900, 900] {
        pauses.begin_if_useful(
            &pause,
            AllReads,
            CheckpointProgress {
                log_frames: 9,
                backfilled: 8,
            },
        );
        pauses.record_drained(8);
        tokio::time::advance(PAUSE_MAX).await;
        assert!(!pause.is_active());
        assert_eq!(
            pause.take_due_cancellation().unwrap().elapsed(),
            Duration::from_millis(checkpoint_ms)
        );
    }
}
