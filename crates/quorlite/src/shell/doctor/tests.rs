//! Tests for the findings of `.doctor`.

use super::*;

fn healthy_node(id: &str) -> NodeStatus {
    NodeStatus {
        id: id.to_owned(),
        version: "v1".to_owned(),
        is_voter: true,
        is_leader: id == "1",
        is_ready: true,
        applied_index: 100_000,
        clock_offset_ms: Some(0.0),
        verification: make_verification(100_000, "aa"),
        ..NodeStatus::default()
    }
}

fn make_verification(index: u64, hash: &str) -> Verification {
    let hash = hash.to_owned();
    Verification {
        last: Some(CompletedVerification { index, hash }),
        age_seconds: 90,
        ..Verification::default()
    }
}

#[test]
fn last_comparison_is_described_with_its_age() {
    let mut nodes = [healthy_node("1"), healthy_node("2"), healthy_node("3")];
    nodes[2].verification = make_verification(5, "bb");
    nodes[2].verification.running = Some(VerificationProgress {
        percent: 40,
        seconds_left: Some(30),
    });
    assert_eq!(
        describe_verification(&nodes),
        [
            "Last comparison of the data: 1m30s ago, at log index 100000. 2 of 3 nodes completed it.",
            "A comparison is running: 40% done, about 30s left."
        ]
    );
    assert_eq!(diagnose_cluster(&nodes), Vec::<String>::new());
    assert!(describe_verification(&[NodeStatus::default()])[0].contains("has not been compared"));
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(
        diagnose_cluster(&[healthy_node("1"), healthy_node("2"), healthy_node("3")]),
        Vec::<String>::new()
    );
}

#[test]
fn each_problem_is_reported_with_a_fix() {
    let change = |change: fn(&mut NodeStatus)| {
        let mut unhealthy = healthy_node("3");
        change(&mut unhealthy);
        diagnose_cluster(&[healthy_node("1"), healthy_node("2"), unhealthy]).join("\n")
    };
    for (text, expected) in [
        (
            change(|node| node.is_backup_overdue = true),
            "without an automatic backup",
        ),
        (
            change(|node| node.error = Some("refused".to_owned())),
            "Node 3 is unreachable: refused.",
        ),
        (
            change(|node| node.error = Some("refused".to_owned())),
            "Only 2 of 3 voters are running",
        ),
        (
            change(|node| node.quarantine_reason = "it differs".to_owned()),
            "Node 3 is quarantined: it differs",
        ),
        (
            change(|node| node.corruption = "row 2 missing from index i".to_owned()),
            "Node 3 has a corrupt database: row 2 missing from index i",
        ),
        (change(|node| node.is_ready = false), "Node 3 is not ready"),
        (change(|node| node.applied_index = 0), "100000 entries behind"),
        (
            change(|node| node.disk = Some((200_000_000, 64_000_000))),
            "Node 3 has 200 MB of disk space left; it will reject writes below 64 MB",
        ),
        (
            change(|node| node.disk = Some((3_000_000, 64_000_000))),
            "Node 3 has 3 MB of disk space left; it is rejecting writes",
        ),
        (change(|node| node.version = "v2".to_owned()), "v2 on 3"),
        (change(|node| node.clock_offset_ms = Some(-2500.0)), "differ by 2.5 s"),
        (
            change(|node| node.verification.age_seconds = 400_000),
            "Node 3 has not completed a verification for 4 days",
        ),
        (
            change(|node| node.verification.error = "out of memory".to_owned()),
            "Node 3 did not complete its last verification: out of memory",
        ),
        (
            change(|node| node.verification = make_verification(100_000, "bb")),
            "different data at log index 100000",
        ),
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    let mut single = healthy_node("2");
    single.is_leader = false;
    assert!(diagnose_cluster(&[single])[0].contains("no leader"));
}

#[test]
fn stall_is_reported_once_with_its_reporters() {
    let mut nodes = [healthy_node("1"), healthy_node("2"), healthy_node("3")];
    for node in &mut nodes[..2] {
        node.stalls = vec![Stall {
            node_id: "3".to_owned(),
            cause: "unreachable".to_owned(),
            description: "node cannot be reached".to_owned(),
            hint: "repair the network".to_owned(),
        }];
    }
    let expected = "Node 3 is stalled: node cannot be reached (reported by 1, 2). Hint: repair the network.";
    assert_eq!(diagnose_cluster(&nodes), [expected]);
    nodes[2].error = Some("refused".to_owned());
    assert!(!diagnose_cluster(&nodes).join("\n").contains("stalled"));
}
