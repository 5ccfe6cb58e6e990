//! Tests addresses and drop rules without creating a network.

use std::collections::BTreeSet;

use checkers::rng::SeededRng;

use super::Topology;
use crate::sandbox::Sandbox;

const NODE_COUNT: usize = 5;

/// Creates a topology that uses namespace addresses, without creating the namespaces.
fn make_namespaced_topology() -> Topology {
    let mut rng = SeededRng::new(1, "corner");
    let topology = Topology::new(NODE_COUNT, Sandbox::Unavailable, &mut rng).unwrap();
    Topology {
        has_network: true,
        ..topology
    }
}

#[test]
fn each_direction_has_distinct_drop_rules() {
    let topology = make_namespaced_topology();
    let pairs = || {
        (0..NODE_COUNT)
            .flat_map(|from| (0..NODE_COUNT).map(move |to| (from, to)))
            .filter(|(from, to)| from != to)
    };
    let rules: Vec<String> = pairs()
        .flat_map(|(from, to)| topology.packet_drop_rules(from, to))
        .collect();
    let distinct: BTreeSet<&String> = rules.iter().collect();
    assert_eq!(distinct.len(), rules.len());
    assert_eq!(rules.len(), NODE_COUNT * (NODE_COUNT - 1) * 3);
}

#[test]
fn drop_rules_match_only_packets_from_the_source_node() {
    let rules = make_namespaced_topology().packet_drop_rules(0, 2);
    assert!(
        rules.contains(&"prio 10 from 10.66.1.1 to 10.77.0.3 blackhole".to_owned()),
        "{rules:?}"
    );
    assert!(
        rules
            .iter()
            .all(|rule| rule.contains("from 10.66.1.1 ") || rule.contains("from 10.77.0.1 ")),
        "{rules:?}"
    );
}

#[test]
fn callers_are_identified_by_source_address() {
    let topology = make_namespaced_topology();
    for node in 0..NODE_COUNT {
        assert_eq!(topology.identify_caller(topology.node_ip(node)), node);
    }
    assert_eq!(topology.identify_caller(topology.advertised_ip(1)), NODE_COUNT);
}

#[test]
fn nodes_have_distinct_addresses_without_namespaces() {
    let topology = Topology::new(NODE_COUNT, Sandbox::Unavailable, &mut SeededRng::new(1, "corner")).unwrap();
    let addresses: BTreeSet<_> = (0..NODE_COUNT)
        .flat_map(|node| [topology.raft_listen_address(node), topology.advertised_address(node)])
        .collect();
    assert_eq!(addresses.len(), 2 * NODE_COUNT);
    assert!(addresses.iter().all(|address| address.ip().is_loopback()));
    assert_eq!(topology.proxy_source_ip(0, 1), None);
}
