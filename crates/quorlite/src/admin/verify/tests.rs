//! Tests for the states that a real cluster passes through too quickly to observe.

use super::*;

fn make_health(index: u64) -> NodeHealth {
    let hash = "a".to_owned();
    NodeHealth {
        content: Some(ContentHash { index, hash }),
        intact: Some(true),
        ..NodeHealth::default()
    }
}

#[test]
fn results_of_an_earlier_pass_are_ignored() {
    let mut before = make_health(5);
    assert!(matches!(
        determine_outcome(&before, &before, 9),
        NodeOutcome::Waiting(_)
    ));
    before.corruption = "bad page".to_owned();
    before.verification.error = "bad page".to_owned();
    assert!(matches!(
        determine_outcome(&before, &before, 9),
        NodeOutcome::Waiting(_)
    ));
    assert_eq!(
        determine_outcome(&before, &make_health(9), 9),
        NodeOutcome::Hashed("a".to_owned())
    );
}

#[test]
fn corruption_that_a_new_pass_finds_again_is_reported() {
    let mut before = make_health(5);
    before.corruption = "bad page".to_owned();
    before.verification.error = "bad page".to_owned();
    let mut current = before.clone();
    current.verification.index = 9;
    assert_eq!(
        determine_outcome(&before, &current, 9),
        NodeOutcome::Corrupt("bad page".to_owned())
    );
}

#[test]
fn a_hash_hides_neither_corruption_nor_a_repair() {
    let before = make_health(5);
    let mut current = make_health(9);
    current.corruption = "bad index".to_owned();
    assert!(matches!(
        determine_outcome(&before, &current, 9),
        NodeOutcome::Corrupt(_)
    ));
    let repaired = NodeHealth {
        quarantines: 1,
        ..make_health(9)
    };
    assert!(matches!(
        determine_outcome(&before, &repaired, 9),
        NodeOutcome::Quarantined(_)
    ));
}

#[test]
fn a_hash_without_an_integrity_check_is_incomplete() {
    let current = NodeHealth {
        intact: None,
        ..make_health(9)
    };
    assert!(matches!(
        determine_outcome(&make_health(5), &current, 9),
        NodeOutcome::NotChecked(_)
    ));
}

#[test]
fn a_majority_does_not_settle_a_difference_between_voters() {
    let outcomes = ["a", "a", "b"].map(|hash| NodeOutcome::Hashed(hash.to_owned()));
    for (voters, expected) in [
        ([true, true, true], ["differs", "differs", "differs"]),
        ([true, true, false], ["ok", "ok", "differs"]),
        ([false, true, true], ["differs", "differs", "differs"]),
        ([false, false, true], ["differs", "differs", "ok"]),
    ] {
        let members = voters.map(|voter| Member {
            voter,
            ..Member::default()
        });
        let report = build_report(&members, &outcomes);
        assert!(report.needs_attention);
        let summary = report.lines.last().unwrap();
        assert_eq!(summary.contains("quorlite node resync"), !expected.contains(&"ok"));
        assert_eq!(
            [0, 1, 2].map(|node| report.json["nodes"][node]["result"].clone()),
            expected
        );
    }
}
