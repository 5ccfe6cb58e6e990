//! Tests the table and JSON formats, and when a run counts as valid.

use super::super::*;

fn parse_options(line: &str) -> BenchOptions {
    let words = ["bench"].into_iter().chain(line.split_whitespace());
    <BenchOptions as clap::Parser>::parse_from(words)
}

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Records 100 writes, 10 ms apart and with 2 ms latency, with a 500 ms pause after the 50th.
fn sample_recorder() -> Recorder {
    let mut recorder = Recorder::new(Duration::ZERO, Some(ms(1500)));
    for step in 0..100 {
        let sent = ms(step * 10 + if step < 50 { 0 } else { 500 });
        recorder.record_success(CompletedRequest {
            sent,
            completed: sent + ms(2),
            rows: 1,
            bytes: 50,
            is_write: true,
            node: 0,
        });
    }
    recorder
}

#[test]
fn table_shows_rate_latency_and_write_gap() {
    let options = parse_options("write -c 8 --failover-trace --timeline");
    let recorder = sample_recorder();
    let text = Report {
        options: &options,
        addresses: &["127.0.0.1:4001".to_owned()],
        recorder: &recorder,
        started: SystemTime::UNIX_EPOCH,
        acknowledged: 100,
        drain: None,
        verified: None,
    }
    .to_table();
    assert!(text.contains("write, 8 clients, closed loop, 1.50 s"), "{text}");
    assert!(text.contains("requests   100, 67 per s"), "{text}");
    assert!(text.contains("max 2.000 ms"), "{text}");
    assert!(
        text.contains("510.000 ms without an acknowledgment, starting at 0.492 s (127.0.0.1:4001),"),
        "{text}"
    );
    assert_eq!(
        text.lines().filter(|line| line.ends_with("2.000")).count(),
        10,
        "{text}"
    );
}

#[test]
fn json_contains_latency_gap_queue_verification_and_timeline() {
    let options = parse_options("write --failover-trace --timeline --json");
    let recorder = sample_recorder();
    let verified = Some(RowVerification {
        acknowledged: 100,
        found: 100,
        unacknowledged_found: 1,
    });
    let json = Report {
        options: &options,
        addresses: &["127.0.0.1:4001".to_owned()],
        recorder: &recorder,
        started: SystemTime::UNIX_EPOCH,
        acknowledged: 100,
        drain: Some(ms(500)),
        verified,
    }
    .to_json();
    assert_eq!(json["requests"], 100);
    assert_eq!(json["valid"], true);
    assert_eq!(json["latency_us"]["max"], 2000.0);
    assert_eq!(json["gap"]["ms"], 510.0);
    assert_eq!(json["queue"]["applied_per_s"], 50.0);
    assert_eq!(json["verified"]["unacknowledged_found"], 1);
    assert_eq!(json["windows"].as_array().map(Vec::len), Some(15));
    assert_eq!(
        json["windows"][0],
        serde_json::json!({"at_ms": 0, "requests": 10, "failures": 0, "max_us": 2000.0})
    );
}

#[test]
fn failures_and_missing_rows_invalidate_a_run() {
    let is_valid = |line: &str, recorder: &Recorder, verified: Option<RowVerification>| {
        Report {
            options: &parse_options(line),
            addresses: &["127.0.0.1:4001".to_owned()],
            recorder,
            started: SystemTime::UNIX_EPOCH,
            acknowledged: 100,
            drain: None,
            verified,
        }
        .is_valid()
    };
    let complete = Some(RowVerification {
        acknowledged: 100,
        found: 100,
        unacknowledged_found: 0,
    });
    let missing = Some(RowVerification {
        acknowledged: 100,
        found: 99,
        unacknowledged_found: 0,
    });
    assert!(is_valid("write", &sample_recorder(), complete));
    assert!(!is_valid("write", &sample_recorder(), missing), "a missing row");
    assert!(
        !is_valid("write", &Recorder::new(Duration::ZERO, None), None),
        "no successful request"
    );
    let mut lost = sample_recorder();
    lost.record_failure(ms(1), &BenchFailure::ConnectionLost("reset".to_owned()));
    assert!(!is_valid("write", &lost, complete) && is_valid("write --keep-going", &lost, complete));
    let mut incorrect = sample_recorder();
    incorrect.record_failure(ms(1), &BenchFailure::Incorrect("stale".to_owned()));
    assert!(
        !is_valid("write --keep-going", &incorrect, complete),
        "an incorrect response is never tolerated"
    );
}
