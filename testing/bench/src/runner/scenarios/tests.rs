//! Tests the scenario list.

use super::*;

#[test]
fn scenario_titles_are_unique() {
    let mut titles: Vec<String> = SCENARIOS.iter().map(BenchScenario::title).collect();
    titles.sort();
    titles.dedup();
    assert_eq!(titles.len(), SCENARIOS.len());
}

#[test]
fn single_node_scenarios_precede_cluster_scenarios() {
    let first_cluster = SCENARIOS
        .iter()
        .position(|scenario| scenario.target != TargetNode::Single)
        .unwrap();
    assert!(
        SCENARIOS[first_cluster..]
            .iter()
            .all(|scenario| scenario.target != TargetNode::Single)
    );
    assert_eq!(SCENARIOS.iter().filter(|scenario| scenario.tracks_io()).count(), 4);
}
