//! Tests the recorder.

use super::super::*;

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn completed_write(sent: u64, completed: u64, node: usize) -> CompletedRequest {
    CompletedRequest {
        sent: ms(sent),
        completed: ms(completed),
        rows: 2,
        bytes: 10,
        is_write: true,
        node,
    }
}

#[test]
fn throughput_excludes_warmup_and_late_responses() {
    let mut recorder = Recorder::new(ms(100), Some(ms(1100)));
    recorder.record_success(completed_write(10, 90, 0));
    recorder.record_success(completed_write(90, 110, 0));
    recorder.record_success(completed_write(1000, 1100, 0));
    recorder.record_success(completed_write(1050, 1500, 0));
    assert_eq!((recorder.requests, recorder.rows, recorder.bytes), (2, 4, 20));
    assert_eq!((recorder.latencies.count(), recorder.latencies.max()), (3, ms(450)));
    assert_eq!(recorder.elapsed(), ms(1000));
}

#[test]
fn measurement_without_fixed_end_stops_at_the_last_response() {
    let mut recorder = Recorder::new(Duration::ZERO, None);
    recorder.record_success(completed_write(0, 700, 0));
    recorder.record_success(completed_write(0, 300, 0));
    assert_eq!((recorder.elapsed(), recorder.requests), (ms(700), 2));
}

#[test]
fn timeline_counts_requests_in_the_window_in_which_they_were_sent() {
    let mut recorder = Recorder::new(ms(100), Some(ms(1100)));
    recorder.record_success(completed_write(120, 121, 0));
    recorder.record_success(completed_write(340, 840, 0));
    recorder.record_failure(ms(399), &BenchFailure::ConnectionLost("x".to_owned()));
    recorder.record_failure(ms(50), &BenchFailure::ConnectionLost("y".to_owned()));
    let shown: Vec<_> = recorder
        .windows
        .iter()
        .map(|w| (w.requests, w.failures, w.latency_max))
        .collect();
    assert_eq!(shown, [(1, 0, ms(1)), (0, 0, ms(0)), (1, 1, ms(500))]);
    assert_eq!(recorder.failures_total(), 2);
}

#[test]
fn failures_are_counted_by_kind_and_keep_the_first_message() {
    let mut recorder = Recorder::new(Duration::ZERO, None);
    for text in ["leader not found", "other"] {
        recorder.record_failure(
            ms(1),
            &BenchFailure::Status {
                status: 503,
                text: text.to_owned(),
            },
        );
    }
    recorder.record_failure(ms(1), &BenchFailure::Connect("refused".to_owned()));
    assert_eq!(
        recorder.failures["status 503"],
        FailureCount {
            count: 2,
            first: "status 503: leader not found".to_owned()
        }
    );
    assert_eq!(recorder.failures["connect"].count, 1);
}

#[test]
fn longest_gap_considers_acknowledged_writes_from_all_clients() {
    let mut recorder = Recorder::new(Duration::ZERO, None);
    for (completed, node) in [(10, 0), (20, 0), (1520, 2), (1530, 1), (1900, 1)] {
        recorder.record_success(completed_write(5, completed, node));
        recorder.record_failure(ms(completed), &BenchFailure::Connect(String::new()));
    }
    recorder.record_success(CompletedRequest {
        is_write: false,
        ..completed_write(0, 9000, 0)
    });
    let gap = recorder.gap.unwrap();
    assert_eq!(
        gap,
        WriteGap {
            from: (ms(20), 0),
            until: (ms(1520), 2)
        }
    );
    assert_eq!(gap.length(), ms(1500));
}

#[test]
fn aborted_run_ends_at_the_last_response() {
    let mut recorder = Recorder::new(Duration::ZERO, Some(ms(5000)));
    recorder.record_success(completed_write(0, 400, 0));
    recorder.end_measurement_early();
    assert_eq!(recorder.elapsed(), ms(400));
}
