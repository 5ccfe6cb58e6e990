//! Runs the load generator against correct and faulty servers, and compares its report with the server's data.

use std::process::Command;

use serde_json::Value;

use crate::server::{Server, ServerBehavior};

/// Runs `quorlite bench LINE --json -a ADDRESSES` and returns the report and the exit code.
fn run_bench(line: &str, addresses: &[&Server]) -> (Value, i32) {
    let addresses: Vec<String> = addresses.iter().map(|server| server.address.to_string()).collect();
    run_bench_at(line, &addresses.join(","))
}

fn run_bench_at(line: &str, addresses: &str) -> (Value, i32) {
    let output = Command::new(env!("CARGO_BIN_EXE_quorlite"))
        .arg("bench")
        .args(line.split_whitespace())
        .args(["--json", "-a", addresses])
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let report = serde_json::from_str(&text)
        .unwrap_or_else(|error| panic!("{error}: {text}{}", String::from_utf8_lossy(&output.stderr)));
    (report, output.status.code().unwrap())
}

#[test]
fn every_write_reaches_the_server_once_and_is_counted() {
    let server = Server::start(ServerBehavior::Correct);
    for (line, requests, rows) in [
        ("write -n 300 -c 8 --verify", 300, 300),
        ("bulk -n 5 -c 2 -b 100 --verify", 5, 500),
        ("queued -n 50 -c 4 --verify", 50, 50),
    ] {
        let before = server.row_count("bench_write") as u64;
        let (report, code) = run_bench(line, &[&server]);
        assert_eq!(code, 0, "{line}: {report}");
        assert_eq!(
            (report["requests"].as_u64(), report["rows"].as_u64()),
            (Some(requests), Some(rows)),
            "{line}"
        );
        assert_eq!(report["verified"]["acknowledged"], rows, "{line}");
        assert_eq!(report["verified"]["found"], rows, "{line}");
        assert_eq!(server.row_count("bench_write") as u64, before + rows, "{line}");
    }
}

#[test]
fn reads_are_checked_against_the_populated_values() {
    let server = Server::start(ServerBehavior::Correct);
    let (report, code) = run_bench("read -n 500 -c 8 --keys 1500 -l strong", &[&server]);
    assert_eq!((code, server.row_count("bench_read")), (0, 1500), "{report}");
    assert_eq!(
        (
            report["requests"].as_u64(),
            report["failures"].as_object().map(|f| f.len())
        ),
        (Some(500), Some(0))
    );
    let (report, code) = run_bench("big -n 3 --rows 2500", &[&server]);
    assert_eq!((code, report["rows"].as_u64()), (0, Some(7500)), "{report}");
    // The benchmark must not populate existing tables again. If it did, it would write the same keys twice, which makes
    // the fake server panic.
    let (report, code) = run_bench("mixed -n 200 -c 4 --keys 1500 --reads 50 --verify", &[&server]);
    assert_eq!(code, 0, "{report}");
    assert_eq!(
        report["verified"]["found"].as_u64(),
        Some(server.row_count("bench_write") as u64)
    );
}

#[test]
fn an_open_loop_sends_at_the_configured_rate() {
    let server = Server::start(ServerBehavior::Correct);
    let (report, code) = run_bench("write -r 2000 -n 400 -c 16 --verify --timeline", &[&server]);
    assert_eq!((code, report["requests"].as_u64()), (0, Some(400)), "{report}");
    // 400 requests at 2,000 per second take at least 0.2 s.
    assert!(report["seconds"].as_f64().unwrap() >= 0.199, "{report}");
    let windows = report["windows"].as_array().unwrap();
    assert_eq!(
        windows
            .iter()
            .map(|window| window["requests"].as_u64().unwrap())
            .sum::<u64>(),
        400
    );
}

#[test]
fn incorrect_responses_fail_the_benchmark() {
    for (behavior, line, kind) in [
        (
            ServerBehavior::StaleReads,
            "read -n 200 --keys 100",
            "incorrect response",
        ),
        (
            ServerBehavior::StaleReads,
            "read -n 200 --keys 100 --keep-going",
            "incorrect response",
        ),
        (ServerBehavior::ShortResults, "big -n 2 --rows 50", "incorrect response"),
    ] {
        let (report, code) = run_bench(line, &[&Server::start(behavior)]);
        assert_eq!(code, 1, "{line}: {report}");
        assert!(report["failures"][kind]["count"].as_u64() > Some(0), "{line}: {report}");
    }
}

#[test]
fn verify_detects_lost_writes() {
    let server = Server::start(ServerBehavior::LosesWrites);
    let (report, code) = run_bench("write -n 100 -c 4 --verify", &[&server]);
    assert_eq!((code, report["valid"].as_bool()), (1, Some(false)), "{report}");
    assert_eq!(report["verified"]["acknowledged"], 100);
    assert_eq!(report["verified"]["found"], 90);
    // The same run passes without `--verify`, which shows that only the final row count detects the lost writes.
    assert_eq!(
        run_bench("write -n 100", &[&Server::start(ServerBehavior::LosesWrites)]).1,
        0
    );
}

#[test]
fn failures_are_counted_by_kind_and_acknowledged_writes_are_verified() {
    for (behavior, kind) in [
        (ServerBehavior::DropsConnections, "connection lost"),
        (ServerBehavior::Leaderless, "status 503"),
        (ServerBehavior::ConstraintErrors, "statement error"),
    ] {
        let server = Server::start(behavior);
        let (report, code) = run_bench("write -n 100 --keep-going --verify", &[&server]);
        assert_eq!(code, 0, "{behavior:?}: {report}");
        assert_eq!(report["failures"][kind]["count"], 10, "{behavior:?}: {report}");
        assert_eq!(report["verified"]["acknowledged"], 90, "{behavior:?}: {report}");
        assert_eq!(report["verified"]["found"], 90, "{behavior:?}: {report}");
        let (report, code) = run_bench("write -n 100", &[&server]);
        assert_eq!(
            (code, report["failures"][kind]["count"].as_u64()),
            (1, Some(1)),
            "{behavior:?}: {report}"
        );
    }
}

#[test]
fn a_failover_trace_reports_the_gap_and_continues_on_the_other_node() {
    let stopped = Server::start(ServerBehavior::Correct);
    let survivor = Server::start(ServerBehavior::Correct);
    // Create the table on both servers, then stop one.
    for server in [&stopped, &survivor] {
        assert_eq!(run_bench("write -n 1", &[server]).1, 0);
    }
    let stopped_address = stopped.address.to_string();
    let survivor_address = survivor.address.to_string();
    drop(stopped);
    let addresses = format!("{stopped_address},{survivor_address}");
    let line = "write -n 50 -c 2 --failover-trace --verify";
    let (report, code) = run_bench_at(line, &addresses);
    assert_eq!(code, 0, "{report}");
    assert_eq!(report["verified"]["found"], report["requests"], "{report}");
    assert_eq!(report["gap"]["until_node"], survivor_address, "{report}");
    assert!(report["gap"]["ms"].as_f64() > Some(0.0), "{report}");
}
