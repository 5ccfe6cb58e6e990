//! Tests for the restart order and the safety checks.

use super::*;

fn make_member(id: &str, voter: bool, leader: bool) -> Member {
    Member {
        id: id.to_owned(),
        voter,
        leader,
        reachable: true,
        ..Member::default()
    }
}

#[test]
fn the_current_leader_is_restarted_last() {
    let mut members = vec![
        make_member("a", true, true),
        make_member("b", true, false),
        make_member("r", false, false),
    ];
    let mut remaining: BTreeSet<String> = ["a", "b", "r"].map(str::to_owned).into();
    let mut order = Vec::new();
    while let Some(chosen) = next_to_restart(&members, &remaining) {
        let id = chosen.id.clone();
        remaining.remove(&id);
        if id == "r" {
            // Leadership changes during the rolling restart.
            members[0].leader = false;
            members[1].leader = true;
        }
        order.push(id);
    }
    assert_eq!(order, ["r", "a", "b"]);
}

#[test]
fn an_unhealthy_member_blocks_the_restart() {
    assert_eq!(member_restart_blocker(&make_member("a", true, false)), None);
    let unreachable = Member {
        reachable: false,
        ..make_member("a", true, false)
    };
    assert!(member_restart_blocker(&unreachable).unwrap().contains("is unreachable"));
    let new = Member {
        catching_up: true,
        ..make_member("a", false, false)
    };
    assert!(member_restart_blocker(&new).unwrap().contains("is not a voter yet"));
}

#[test]
fn extracts_the_host_from_a_url() {
    for (url, expected) in [
        ("http://db1:4001", "db1"),
        ("https://[::1]:4001", "::1"),
        ("http://db1", "db1"),
    ] {
        assert_eq!(url_host(url), expected);
    }
}
