//! Tests the load generator against a fake node, directly and through the delaying proxy.

use std::process::{Command, Output};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::servers::{DelayingProxy, FakeNode, acknowledge_insert, select_row};

/// Runs `loadgen load` with `arguments`, which are separated by spaces.
fn run_load(address: &str, arguments: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_loadgen"));
    command.args(["load", address]).args(arguments.split(' '));
    command.output().unwrap()
}

fn measure(address: &str, arguments: &str) -> Value {
    let output = run_load(address, arguments);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice::<Value>(&output.stdout).unwrap()[0].take()
}

#[test]
fn completed_writes_equal_the_acknowledged_writes() {
    let server = FakeNode::start(acknowledge_insert);
    let report = measure(&server.address, "write:4 --seconds 0.05 --warmup 0.01");
    assert_eq!(report["completed"], server.request_count());
    assert!(report["per_s"].as_f64().unwrap() > 0.0, "{report}");
}

#[test]
fn operation_count_is_exact_across_clients() {
    let server = FakeNode::start(acknowledge_insert);
    let report = measure(&server.address, "write:7 --operations 100");
    // Each client also runs one operation before the measurement.
    assert_eq!(server.request_count(), 107);
    assert_eq!(report["completed"], 107);
}

#[test]
fn open_loop_does_not_exceed_its_rate() {
    let server = FakeNode::start(select_row);
    let began = Instant::now();
    let report = measure(&server.address, "read:4 --rate 100 --seconds 0.3 --warmup 0");
    assert!(began.elapsed() >= Duration::from_millis(290));
    assert_eq!(report["completed"], 4 + 30);
}

#[test]
fn open_loop_measures_latency_from_the_due_time() {
    let server = FakeNode::start(select_row);
    let proxy = DelayingProxy::start(&server.address, "0.025");
    // Each of the 10 reads takes at least 50 ms, so the last read is due after 90 ms but completes after 500 ms.
    let report = measure(&proxy.address, "read:1 --rate 100 --seconds 0.1 --warmup 0");
    assert!(report["max_ms"].as_f64().unwrap() >= 410.0, "{report}");
}

#[test]
fn incorrect_response_fails_the_run() {
    let server = FakeNode::start(|_| r#"{"results":[{"values":[["wrong"]]}]}"#.to_owned());
    for (group, message) in [
        ("read:1", "incorrect result for key"),
        ("write:1", "could not insert"),
        ("queued-write:1", "could not queue a write"),
        ("local-read:1", "incorrect result for key"),
        ("libsql-read:1", "incorrect result for key"),
        ("scan:1", "the scan returned"),
        ("transfer:1", "statement failed"),
        ("atomic-transfer:1", "could not transfer"),
    ] {
        let output = run_load(&server.address, group);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && stderr.contains(message),
            "{group}: {stderr}"
        );
    }
}

#[test]
fn proxy_delays_both_directions() {
    let server = FakeNode::start(select_row);
    let proxy = DelayingProxy::start(&server.address, "0.05");
    let report = measure(&proxy.address, "read:2 --seconds 0.05 --warmup 0.01");
    assert!(report["p50_ms"].as_f64().unwrap() >= 100.0, "{report}");
}
