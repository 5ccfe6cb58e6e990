//! Tests parsing of the load generator's report.

use super::*;

fn make_report(is_valid: bool) -> Value {
    serde_json::json!({
        "valid": is_valid, "rows_per_s": 20.0, "acknowledged": 40,
        "latency_us": {"p50": 1500.0, "p99": 2500.0, "max": 3500.0},
        "failures": if is_valid { serde_json::json!({}) } else { serde_json::json!({"x": {"count": 1, "first": "why"}}) },
    })
}

#[test]
fn parses_throughput_and_latency() {
    let load = parse_report(&make_report(true)).unwrap();
    assert_eq!((load.rows_per_s, load.acknowledged), (20.0, 40.0));
    assert_eq!((load.p50_ms, load.p99_ms, load.max_ms), (1.5, 2.5, 3.5));
}

#[test]
fn queued_write_throughput_is_the_applied_rate() {
    let mut report = make_report(true);
    report["queue"] = serde_json::json!({"applied_per_s": 15.0, "drain_ms": 1.0});
    assert_eq!(parse_report(&report).unwrap().rows_per_s, 15.0);
}

#[test]
fn invalid_run_returns_its_failure_message() {
    assert_eq!(parse_report(&make_report(false)).unwrap_err().to_string(), "why");
    assert!(parse_report(&serde_json::json!({"valid": true})).is_err());
}
