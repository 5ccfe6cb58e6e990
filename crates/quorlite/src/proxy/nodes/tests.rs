//! Tests node selection and failover.

use super::*;

fn make_state(names: &[&str]) -> PoolState {
    PoolState::new(&names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>())
}

#[test]
fn failover_selects_the_next_ready_node_and_stays_there() {
    let mut state = make_state(&["a", "b", "c"]);
    state.set_health("b", Health::Unready);
    state.set_health("a", Health::Unready);
    state.fail_over_from("a");
    assert_eq!(state.current().url, "c");
    // A late failure on the previous node does not cause another failover.
    state.fail_over_from("a");
    assert_eq!(state.current().url, "c");
    state.set_health("a", Health::Ready);
    assert!(!state.switch_to_ready_node());
    state.set_health("c", Health::Unresponsive);
    assert!(state.switch_to_ready_node());
    assert_eq!(state.current().url, "a");
}

#[test]
fn nodes_are_tried_round_robin_if_none_is_ready() {
    let mut state = make_state(&["a", "b", "c"]);
    let mut tried = Vec::new();
    for _ in 0..4 {
        let url = state.current().url.clone();
        state.set_health(&url, Health::Unready);
        state.fail_over_from(&url);
        tried.push(url);
    }
    assert_eq!(tried, ["a", "b", "c", "a"]);
}

#[test]
fn removed_member_leaves_the_pool() {
    let mut state = make_state(&["a", "b", "c"]);
    state.set_health("a", Health::Unready);
    state.fail_over_from("a");
    state.replace_nodes(vec!["a".into(), "c".into(), "c".into(), "d".into()]);
    let names: Vec<&str> = state.nodes.iter().map(|node| node.url.as_str()).collect();
    assert_eq!((names, state.current().url.as_str()), (vec!["a", "c", "d"], "a"));
    assert_eq!(state.nodes[0].health, Health::Unready);
}

#[test]
fn unreachable_member_keeps_its_url() {
    let member = |id: &str, api_addr: &str| Member {
        id: id.to_owned(),
        api_addr: api_addr.to_owned(),
        voter: true,
        ..Member::default()
    };
    let mut state = make_state(&["a"]);
    assert_eq!(
        state.update_members(vec![member("1", "a"), member("2", "b")]),
        ["a", "b"]
    );
    assert_eq!(
        state.update_members(vec![member("1", "a"), member("2", "")]),
        ["a", "b"]
    );
    assert_eq!(state.update_members(vec![member("1", "a")]), ["a"]);
    assert_eq!(
        state.update_members(vec![member("1", "a"), member("2", "")]),
        ["a"],
        "after leaving, the ID may belong to a different node"
    );
}
