//! Tests the format of a health report, and the report for an rqlite cluster.

use common::responses::activity::Health;
use serde_json::json;

use super::{diagnose_members, format_health_report};
use crate::client::Member;

#[test]
fn problem_is_printed_with_its_remedy() {
    let report = json!({"status": "warning", "nodes": [], "problems": [{
        "name": "clock_skew", "severity": "warning", "node": "n2", "since": "2026-03-01T12:00:05.25Z",
        "summary": "clock is skewed", "description": "the clock is off by +30s", "remedy": "run NTP",
        "reported_by": ["n1", "n2"],
    }]});
    let expected = "WARNING n2: clock is skewed (clock_skew)
  Detail: the clock is off by +30s
  Since:  2026-03-01 12:00:05 UTC, reported by n1, n2
  Remedy: run NTP";
    assert_eq!(format_health_report(&serde_json::from_value(report).unwrap()), expected);
}

#[test]
fn health_of_an_rqlite_cluster_is_derived_from_its_members() {
    let follower = Member {
        reachable: true,
        ..Member::default()
    };
    let leader = Member {
        leader: true,
        ..follower.clone()
    };
    for (members, expected) in [
        ([leader.clone(), follower.clone()], Health::Healthy),
        ([leader, Member::default()], Health::Warning),
        ([follower, Member::default()], Health::Critical),
    ] {
        assert_eq!(diagnose_members(&members).status, expected);
    }
}
