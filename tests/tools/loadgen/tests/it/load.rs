//! Tests the load generator against the bare servers, directly and through the delaying proxy.

use std::process::{Command, Output};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::bare::BenchServer;

/// Runs `loadgen load` with `arguments`, which are separated by spaces.
fn run_load(server: &BenchServer, arguments: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_loadgen"));
    command.args(["load", &server.address]).args(arguments.split(' '));
    command.output().unwrap()
}

fn measure(server: &BenchServer, arguments: &str) -> Value {
    let output = run_load(server, arguments);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice::<Value>(&output.stdout).unwrap()[0].take()
}

#[test]
fn completed_writes_equal_the_stored_rows() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["write", dir.path().to_str().unwrap()]);
    let report = measure(&server, "write:4 --seconds 0.05 --warmup 0.01");
    let counters: Value = serde_json::from_str(&server.post("/status", "").1).unwrap();
    assert_eq!(report["completed"], counters["rows"]);
    assert!(report["per_s"].as_f64().unwrap() > 0.0, "{report}");
}

#[test]
fn operation_count_is_exact_across_clients() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["write", dir.path().to_str().unwrap()]);
    let report = measure(&server, "write:7 --operations 100");
    let counters: Value = serde_json::from_str(&server.post("/status", "").1).unwrap();
    // Each client also runs one operation before the measurement.
    assert_eq!(counters["rows"], 107);
    assert_eq!(report["completed"], 107);
}

#[test]
fn open_loop_does_not_exceed_its_rate() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["read", dir.path().to_str().unwrap()]);
    let began = Instant::now();
    let report = measure(&server, "read:4 --rate 100 --seconds 0.3 --warmup 0");
    assert!(began.elapsed() >= Duration::from_millis(290));
    assert_eq!(report["completed"], 4 + 30);
}

#[test]
fn open_loop_measures_latency_from_the_due_time() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["read", dir.path().to_str().unwrap()]);
    let proxy = BenchServer::start(&["delay", &server.address, "0.025"]);
    // Each of the 10 reads takes at least 50 ms, so the last read is due after 90 ms but completes after 500 ms.
    let report = measure(&proxy, "read:1 --rate 100 --seconds 0.1 --warmup 0");
    assert!(report["max_ms"].as_f64().unwrap() >= 410.0, "{report}");
}

#[test]
fn incorrect_response_fails_the_run() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["read", dir.path().to_str().unwrap()]);
    let db = rusqlite::Connection::open(dir.path().join("read.db")).unwrap();
    db.execute_batch("UPDATE bench_read SET v = printf('%040d', k + 1)")
        .unwrap();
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
        let output = run_load(&server, group);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && stderr.contains(message),
            "{group}: {stderr}"
        );
    }
}

#[test]
fn proxy_delays_both_directions() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["read", dir.path().to_str().unwrap()]);
    let proxy = BenchServer::start(&["delay", &server.address, "0.05"]);
    let report = measure(&proxy, "read:2 --seconds 0.05 --warmup 0.01");
    assert!(report["p50_ms"].as_f64().unwrap() >= 100.0, "{report}");
}

/// To the load generator, SIGSTOP looks like a pause of the whole machine.
#[cfg(target_os = "linux")]
#[test]
fn pauses_are_detected() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["read", dir.path().to_str().unwrap()]);
    let mut command = Command::new(env!("CARGO_BIN_EXE_loadgen"));
    command.args(["load", &server.address, "read:1", "--detect-pauses"]);
    command.args(["--seconds", "2", "--warmup", "0.01"]);
    let load = command.stdout(std::process::Stdio::piped()).spawn().unwrap();
    let script = "while kill -STOP $0 2>&-; do sleep 0.02; kill -CONT $0 2>&-; sleep 0.02; done";
    let mut pauser = Command::new("sh");
    let mut pauser = pauser.args(["-c", script, &load.id().to_string()]).spawn().unwrap();
    let output = load.wait_with_output().unwrap();
    pauser.wait().unwrap();
    let report = serde_json::from_slice::<Value>(&output.stdout).unwrap()[0].take();
    assert!(report["pauses_per_s"].as_f64().unwrap() > 0.0, "{report}");
}
