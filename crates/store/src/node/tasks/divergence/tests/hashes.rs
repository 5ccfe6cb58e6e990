//! Tests the comparison of hashes with different content, corruption, read replicas and unreachable nodes.

use std::collections::{BTreeMap, BTreeSet};

use crate::health::state_hash::{CORRUPT, HashKind, INTACT, StateHash};
use crate::member::NodeId;
use crate::node::tasks::divergence::hashes::{HashComparison, compare_hashes};

const CONTENT: Option<(HashKind, u64)> = Some((HashKind::Content, 100));

/// Compares the hashes of the nodes 1, 2 and so on. Nodes 1 to 3 are voters, and further nodes are read replicas.
fn compare(reports: impl IntoIterator<Item = Vec<StateHash>>) -> HashComparison {
    let reports = (1..).map(NodeId).zip(reports).collect();
    compare_hashes(&node_ids(&[1, 2, 3]), &BTreeSet::new(), &reports)
}

fn node_ids(ids: &[u64]) -> BTreeSet<NodeId> {
    ids.iter().map(|id| NodeId(*id)).collect()
}

fn state_hash(kind: HashKind, index: u64, hash: u64) -> StateHash {
    StateHash { kind, index, hash }
}

/// Returns the hashes of a pass that has ended at `index`.
fn pass(index: u64, content: u64, check: u64) -> Vec<StateHash> {
    vec![
        state_hash(HashKind::Content, index, content),
        state_hash(HashKind::InternalState, index, 5),
        state_hash(HashKind::IntegrityCheck, index, check),
    ]
}

fn intact(content: u64) -> Vec<StateHash> {
    pass(100, content, INTACT)
}

fn corrupt(content: u64) -> Vec<StateHash> {
    pass(100, content, CORRUPT)
}

/// Returns the nodes that must resync.
fn list_resyncs(comparison: &HashComparison) -> Vec<u64> {
    let nodes = comparison.corrupt.keys().chain(comparison.diverged_replicas.keys());
    nodes.map(|node| node.0).collect()
}

#[test]
fn equal_hashes_show_no_divergence() {
    assert_eq!(compare([7, 7, 7].map(intact)), HashComparison::default());
}

#[test]
fn no_number_of_nodes_outvotes_an_intact_voter() {
    let comparison = compare([7, 8, 7, 7, 7].map(intact));
    assert_eq!((list_resyncs(&comparison), comparison.difference), (vec![], CONTENT));
}

#[test]
fn read_replica_resyncs_only_if_it_differs_from_all_voters() {
    assert_eq!(list_resyncs(&compare([7, 7, 7, 8].map(intact))), [4]);
    assert_eq!(list_resyncs(&compare([7, 7, 8, 8, 9].map(intact))), [5]);
    let lagging = compare([intact(7), intact(7), Vec::new(), intact(8)]);
    assert_eq!((list_resyncs(&lagging), lagging.difference), (vec![], CONTENT));
}

#[test]
fn unreachable_voter_does_not_keep_a_read_replica_from_resyncing() {
    let reports = BTreeMap::from([(NodeId(1), intact(7)), (NodeId(4), intact(8))]);
    let comparison = compare_hashes(&node_ids(&[1, 2, 3]), &BTreeSet::new(), &reports);
    assert_eq!(list_resyncs(&comparison), [4]);
}

#[test]
fn hashes_of_different_index_or_kind_are_not_compared() {
    let hashes = [
        state_hash(HashKind::Content, 100, 1),
        state_hash(HashKind::Content, 101, 2),
        state_hash(HashKind::InternalState, 100, 3),
    ];
    assert_eq!(compare(hashes.map(|hash| vec![hash])), HashComparison::default());
}

#[test]
fn corrupt_nodes_resync_from_one_intact_voter() {
    for content in [7, 8] {
        let comparison = compare([corrupt(7), corrupt(7), intact(content)]);
        assert_eq!((list_resyncs(&comparison), comparison.difference), (vec![1, 2], None));
        assert_eq!(comparison.corrupt[&NodeId(1)], (100, node_ids(&[3])));
    }
}

#[test]
fn corrupt_node_does_not_hide_a_difference_between_the_others() {
    let comparison = compare([corrupt(7), intact(7), intact(8)]);
    assert_eq!((list_resyncs(&comparison), comparison.difference), (vec![1], CONTENT));
}

#[test]
fn corruption_on_all_nodes_is_not_divergence() {
    assert_eq!(compare([7, 7, 7].map(corrupt)), HashComparison::default());
}

#[test]
fn intact_read_replica_or_abstaining_voter_is_only_reported() {
    let expected = (vec![], Some((HashKind::IntegrityCheck, 100)));
    let comparison = compare([corrupt(7), corrupt(7), corrupt(7), intact(7)]);
    assert_eq!((list_resyncs(&comparison), comparison.difference), expected);
    let reports = BTreeMap::from([(NodeId(1), corrupt(7)), (NodeId(2), intact(7))]);
    let comparison = compare_hashes(&node_ids(&[1, 2, 3]), &node_ids(&[2]), &reports);
    assert_eq!((list_resyncs(&comparison), comparison.difference), expected);
}

#[test]
fn difference_is_ignored_once_a_later_pass_has_matched() {
    let compare_passes = |contents: [(u64, u64); 3]| {
        compare(contents.map(|(first, second)| [intact(first), pass(200, second, INTACT)].concat()))
    };
    assert_eq!(compare_passes([(7, 9), (8, 9), (7, 9)]).difference, None);
    assert_eq!(compare_passes([(7, 9), (8, 8), (7, 9)]).difference, CONTENT);
}

#[test]
fn range_of_a_corrupt_node_is_not_compared() {
    let corrupt = vec![
        state_hash(HashKind::Range, 100, 7),
        state_hash(HashKind::IntegrityCheck, 100, CORRUPT),
    ];
    let comparison = compare([corrupt.clone(), corrupt, vec![state_hash(HashKind::Range, 100, 8)]]);
    assert_eq!(comparison, HashComparison::default());
}

#[test]
fn corrupt_full_text_index_is_replaced_only_by_an_intact_database() {
    // Corruption also changes the content hash.
    let make_report = |corrupt_tables| {
        let mut hashes = intact(corrupt_tables);
        hashes.push(state_hash(HashKind::FullTextCheck, 100, corrupt_tables));
        hashes
    };
    for (corrupt_tables, expected) in [
        ([0, 7, 7], vec![2, 3]),
        ([0, 0, 7], vec![3]),
        ([7, 7, 7], vec![]),
        ([8, 7, 7], vec![]),
    ] {
        let comparison = compare(corrupt_tables.map(make_report));
        let actual = (list_resyncs(&comparison), comparison.difference);
        assert_eq!(actual, (expected, None), "{corrupt_tables:?}");
    }
}
