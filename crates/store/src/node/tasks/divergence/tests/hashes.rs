//! Tests hash comparison with majorities, ties, read replicas and unreachable nodes.

use std::collections::{BTreeMap, BTreeSet};

use apply::state_hash::{CORRUPT, HashKind, INTACT, StateHash};
use protocol::Position;

use crate::health::report::MismatchReport;
use crate::member::NodeId;
use crate::node::tasks::divergence::hashes::{self, HashComparison, QuorumView};

/// Compares the hashes in `reports`, assuming that no node's database is a copy of another node's database.
fn compare_independent_nodes(voters: &BTreeSet<NodeId>, reports: &BTreeMap<NodeId, Vec<StateHash>>) -> HashComparison {
    hashes::compare_hashes(&QuorumView::new(voters.clone(), &BTreeMap::new()), reports)
}

fn node_ids(ids: &[u64]) -> BTreeSet<NodeId> {
    ids.iter().map(|id| NodeId(*id)).collect()
}

/// Builds reports from `(node, content hash)` pairs at index 100.
fn content_reports(hashes: &[(u64, u64)]) -> BTreeMap<NodeId, Vec<StateHash>> {
    let report = |(node, hash): &(u64, u64)| (NodeId(*node), vec![state_hash(HashKind::Content, 100, *hash)]);
    hashes.iter().map(report).collect()
}

fn state_hash(kind: HashKind, index: u64, hash: u64) -> StateHash {
    StateHash { kind, index, hash }
}

/// Returns the ids of the nodes in the minority.
fn minority_ids(comparison: &HashComparison) -> Vec<u64> {
    comparison.minority.keys().map(|node| node.0).collect()
}

#[test]
fn equal_hashes_show_no_divergence() {
    let comparison = compare_independent_nodes(&node_ids(&[1, 2, 3]), &content_reports(&[(1, 7), (2, 7), (3, 7)]));
    assert_eq!(comparison, HashComparison::default());
}

#[test]
fn node_that_differs_from_two_others_has_diverged() {
    let comparison = compare_independent_nodes(&node_ids(&[1, 2, 3]), &content_reports(&[(1, 7), (2, 8), (3, 7)]));
    assert_eq!(minority_ids(&comparison), [2]);
    assert_eq!(
        comparison.minority[&NodeId(2)],
        ((HashKind::Content, 100), node_ids(&[1, 3]))
    );
    assert_eq!(comparison.tie, None);
}

#[test]
fn two_differing_nodes_tie() {
    let comparison = compare_independent_nodes(&node_ids(&[1, 2]), &content_reports(&[(1, 7), (2, 8)]));
    assert!(minority_ids(&comparison).is_empty());
    assert_eq!(comparison.tie, Some((HashKind::Content, 100)));
}

#[test]
fn unreachable_voters_count_against_a_majority() {
    let voters = node_ids(&[1, 2, 3, 4, 5]);
    let comparison = compare_independent_nodes(&voters, &content_reports(&[(1, 7), (2, 7), (3, 8)]));
    assert_eq!(
        (minority_ids(&comparison), comparison.tie),
        (vec![], Some((HashKind::Content, 100)))
    );
    let comparison = compare_independent_nodes(&voters, &content_reports(&[(1, 7), (2, 7), (3, 8), (4, 7)]));
    assert_eq!((minority_ids(&comparison), comparison.tie), (vec![3], None));
}

#[test]
fn two_independently_diverged_nodes_are_both_in_the_minority() {
    let comparison = compare_independent_nodes(
        &node_ids(&[1, 2, 3, 4, 5]),
        &content_reports(&[(1, 7), (2, 8), (3, 9), (4, 7), (5, 7)]),
    );
    assert_eq!(minority_ids(&comparison), [2, 3]);
}

#[test]
fn read_replica_is_checked_but_has_no_vote() {
    let voters = node_ids(&[1, 2, 3]);
    let comparison = compare_independent_nodes(&voters, &content_reports(&[(1, 7), (2, 7), (9, 8)]));
    assert_eq!(minority_ids(&comparison), [9]);
    let comparison = compare_independent_nodes(&voters, &content_reports(&[(1, 7), (8, 7), (9, 7), (2, 8)]));
    assert_eq!(
        (minority_ids(&comparison), comparison.tie),
        (vec![], Some((HashKind::Content, 100)))
    );
}

#[test]
fn hashes_of_different_index_or_kind_are_not_compared() {
    let reports = BTreeMap::from([
        (
            NodeId(1),
            vec![
                state_hash(HashKind::Content, 100, 1),
                state_hash(HashKind::Effect, 256, 5),
            ],
        ),
        (
            NodeId(2),
            vec![
                state_hash(HashKind::Content, 101, 2),
                state_hash(HashKind::InternalState, 100, 3),
            ],
        ),
        (NodeId(3), vec![state_hash(HashKind::Effect, 512, 6)]),
    ]);
    assert_eq!(
        compare_independent_nodes(&node_ids(&[1, 2, 3]), &reports),
        HashComparison::default()
    );
}

#[test]
fn first_mismatch_is_reported() {
    let reports: BTreeMap<NodeId, Vec<StateHash>> = (1..=3)
        .map(|node| {
            let diverged = u64::from(node == 3);
            let state_hashes = vec![
                state_hash(HashKind::Effect, 256, 1),
                state_hash(HashKind::Effect, 512, 2 + diverged),
                state_hash(HashKind::Effect, 768, 4 + diverged),
            ];
            (NodeId(node), state_hashes)
        })
        .collect();
    let comparison = compare_independent_nodes(&node_ids(&[1, 2, 3]), &reports);
    assert_eq!(comparison.minority[&NodeId(3)].0, (HashKind::Effect, 512));
}

/// Builds the reports of one verification from `(node, content hash, integrity check result)` tuples.
fn make_verification_reports(nodes: &[(u64, u64, u64)]) -> BTreeMap<NodeId, Vec<StateHash>> {
    let report = |(node, content, check): &(u64, u64, u64)| {
        let state_hashes = vec![
            state_hash(HashKind::Content, 100, *content),
            state_hash(HashKind::IntegrityCheck, 100, *check),
        ];
        (NodeId(*node), state_hashes)
    };
    nodes.iter().map(report).collect()
}

#[test]
fn two_corrupt_nodes_do_not_outvote_an_intact_node() {
    let voters = node_ids(&[1, 2, 3]);
    for content in [7, 8] {
        let comparison = compare_independent_nodes(
            &voters,
            &make_verification_reports(&[(1, 7, CORRUPT), (2, 7, CORRUPT), (3, content, INTACT)]),
        );
        assert_eq!(minority_ids(&comparison), [1, 2], "content {content}");
        assert_eq!(
            comparison.minority[&NodeId(1)],
            ((HashKind::IntegrityCheck, 100), node_ids(&[3]))
        );
        assert_eq!(comparison.tie, None);
    }
}

#[test]
fn content_hash_of_corrupt_node_is_ignored() {
    let comparison = compare_independent_nodes(
        &node_ids(&[1, 2, 3]),
        &make_verification_reports(&[(1, 7, CORRUPT), (2, 7, INTACT), (3, 8, INTACT)]),
    );
    assert_eq!(minority_ids(&comparison), [1]);
    assert_eq!(comparison.tie, Some((HashKind::Content, 100)));
}

#[test]
fn corruption_on_all_nodes_is_not_divergence() {
    let comparison = compare_independent_nodes(
        &node_ids(&[1, 2, 3]),
        &make_verification_reports(&[(1, 7, CORRUPT), (2, 7, CORRUPT), (3, 7, CORRUPT)]),
    );
    assert_eq!(comparison, HashComparison::default());
}

#[test]
fn intact_read_replica_does_not_outvote_corrupt_voters() {
    let comparison = compare_independent_nodes(
        &node_ids(&[1, 2, 3]),
        &make_verification_reports(&[(1, 7, CORRUPT), (2, 7, CORRUPT), (3, 7, CORRUPT), (4, 7, INTACT)]),
    );
    assert_eq!(
        (minority_ids(&comparison), comparison.tie),
        (vec![], Some((HashKind::IntegrityCheck, 100)))
    );
}

#[test]
fn lagging_voter_can_still_break_a_tie() {
    let find_tie = |third: Option<Vec<StateHash>>| {
        let mut reports = BTreeMap::from([
            (NodeId(1), vec![state_hash(HashKind::Effect, 256, 7)]),
            (NodeId(2), vec![state_hash(HashKind::Effect, 256, 8)]),
        ]);
        reports.extend(third.map(|state_hashes| (NodeId(3), state_hashes)));
        compare_independent_nodes(&node_ids(&[1, 2, 3]), &reports).tie
    };
    let point = Some((HashKind::Effect, 256));
    assert_eq!(
        find_tie(Some(vec![])),
        None,
        "the third voter has not reached the index yet"
    );
    assert_eq!(
        find_tie(Some(vec![state_hash(HashKind::Effect, 512, 9)])),
        point,
        "the third voter has passed the index and no longer has the hash"
    );
    assert_eq!(find_tie(None), point, "the third voter is unreachable");
}

/// One test case per line. The columns are: each node's content hash (`-` if unreachable), copies (`2<1` means that
/// node 2 received its database from node 1), the diverged nodes or `tie`, the confirmed nodes, and a description.
const COPY_CASES: &str = "
# three voters
778            3    12   no copies
778   2<1      tie  -    a copy and its source disagree with the third node
787   2<1      2    13   the copy has diverged
877   2<1      1    23   the source has diverged
877   2<1,3<1  tie  -    two copies disagree with their source
877   2<9,3<9  tie  -    two copies of a removed node
778   2<1,1<2  tie  -    two nodes are copies of each other
777   2<1      -    123  all nodes agree
777   2<1,3<2  -    123  all nodes agree and are copies
77-   2<1      -    -    the third node is unreachable
# two voters: there is no independent node to compare with
77    2<1      -    12   the nodes agree
78    2<1      tie  -    the nodes disagree
# five voters
77888 2<1      12   345  a diverged node and its copy are outvoted
77788 2<1,3<1  tie  -    a diverged node and two copies cannot outvote the others
77778 2<1      5    1234 the majority does not depend on the copy
77788 2<1      tie  -    the majority depends on the copy
";

/// Runs one line of [`COPY_CASES`], and returns the line with the actual results.
fn run_copy_case(line: &str) -> String {
    let contents = line[..6].trim();
    let copies = &line[6..15];
    let copies = copies.split(',').filter_map(|copy| {
        let (copy, source) = copy.trim().split_once('<')?;
        Some((NodeId(copy.parse().ok()?), NodeId(source.parse().ok()?)))
    });
    let hashes = (1..)
        .map(NodeId)
        .zip(contents.chars().map(|content| content.to_digit(10)));
    let voters = hashes.clone().map(|(node, _)| node).take(contents.len()).collect();
    let reports = hashes.filter_map(|(node, content)| {
        let content = state_hash(HashKind::Content, 100, content?.into());
        Some((node, vec![content, state_hash(HashKind::InternalState, 100, 5)]))
    });
    let comparison = hashes::compare_hashes(&QuorumView::new(voters, &copies.collect()), &reports.collect());
    let format_nodes = |nodes: Vec<u64>| match nodes.iter().map(u64::to_string).collect::<String>() {
        none if none.is_empty() => "-".to_owned(),
        some => some,
    };
    let diverged = match comparison.tie {
        Some(_) => "tie".to_owned(),
        None => format_nodes(minority_ids(&comparison)),
    };
    let confirmed = format_nodes(comparison.confirmed.keys().map(|node| node.0).collect());
    format!("{}{diverged:<5}{confirmed:<5}{}", &line[..15], &line[25..])
}

#[test]
fn copy_and_its_source_count_as_one_vote() {
    let lines = COPY_CASES
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    for line in lines {
        assert_eq!(run_copy_case(line), line);
    }
}

#[test]
fn confirmation_requires_matching_internal_state_hash() {
    let make_report = |internal_state: u64| {
        vec![
            state_hash(HashKind::Content, 100, 7),
            state_hash(HashKind::InternalState, 100, internal_state),
        ]
    };
    let reports = BTreeMap::from([
        (NodeId(1), make_report(1)),
        (NodeId(2), make_report(1)),
        (NodeId(3), make_report(2)),
    ]);
    let copies = BTreeMap::from([(NodeId(2), NodeId(1))]);
    let comparison = hashes::compare_hashes(&QuorumView::new(node_ids(&[1, 2, 3]), &copies), &reports);
    assert_eq!(
        (comparison.confirmed, comparison.tie),
        (BTreeMap::new(), Some((HashKind::InternalState, 100)))
    );
}

#[test]
fn mismatch_resolved_by_later_verification_is_ignored() {
    let make_report = |node, before, after| {
        let state_hashes = [(100, before), (200, after)].map(|(index, content)| {
            let internal_state = state_hash(HashKind::InternalState, index, 5);
            [state_hash(HashKind::Content, index, content), internal_state]
        });
        (NodeId(node), state_hashes.concat())
    };
    // Node 2 differed from nodes 1 and 3 at index 100, but all three agree at index 200. The earlier mismatch is
    // ignored, because nodes 1 and 3 may have been copies of each other at the time.
    let reports = BTreeMap::from([make_report(1, 7, 9), make_report(2, 8, 9), make_report(3, 7, 9)]);
    let comparison = compare_independent_nodes(&node_ids(&[1, 2, 3]), &reports);
    assert_eq!((minority_ids(&comparison), comparison.tie), (vec![], None));
    // With two nodes, a later match also resolves the tie.
    let reports = BTreeMap::from([make_report(1, 7, 9), make_report(2, 8, 9)]);
    assert_eq!(compare_independent_nodes(&node_ids(&[1, 2]), &reports).tie, None);
    // Node 2 still differs, so its first mismatch is reported.
    let reports = BTreeMap::from([make_report(1, 7, 9), make_report(2, 8, 8), make_report(3, 7, 9)]);
    let comparison = compare_independent_nodes(&node_ids(&[1, 2, 3]), &reports);
    assert_eq!(comparison.minority[&NodeId(2)].0, (HashKind::Content, 100));
}

#[test]
fn corrupt_nodes_have_no_vote_before_any_node_is_known_to_be_intact() {
    let corrupt = vec![
        state_hash(HashKind::Range, 100, 7),
        state_hash(HashKind::IntegrityCheck, 100, CORRUPT),
    ];
    let reports = BTreeMap::from([
        (NodeId(1), corrupt.clone()),
        (NodeId(2), corrupt),
        (NodeId(3), vec![state_hash(HashKind::Range, 100, 8)]),
    ]);
    let comparison = compare_independent_nodes(&node_ids(&[1, 2, 3]), &reports);
    assert_eq!(comparison, HashComparison::default());
}

#[test]
fn copy_of_a_removed_copy_shares_its_vote_with_the_root() {
    // Node 1 sent its database to node 9, which sent it to node 2 and was then removed.
    let copies = BTreeMap::from([(NodeId(2), NodeId(9))]);
    let roots = BTreeMap::from([(NodeId(2), NodeId(1))]);
    let quorum_view = QuorumView::new(node_ids(&[1, 2, 3]), &copies).merge_groups(&roots);
    let reports = content_reports(&[(1, 7), (2, 7), (3, 8)]);
    let comparison = hashes::compare_hashes(&quorum_view, &reports);
    assert!(minority_ids(&comparison).is_empty());
    assert_eq!(comparison.tie, Some((HashKind::Content, 100)));
}

/// Builds the reports at the end of a pass from `(node, hash of its corrupt FTS5 tables)` pairs. Corruption also changes
/// the other hashes.
fn make_full_text_reports(nodes: &[(u64, u64)]) -> BTreeMap<NodeId, Vec<StateHash>> {
    let make_report = |&(node, corrupt_tables): &(u64, u64)| {
        let kinds = [HashKind::FullTextCheck, HashKind::Content];
        let mut hashes = kinds.map(|kind| state_hash(kind, 100, corrupt_tables)).to_vec();
        hashes.push(state_hash(HashKind::IntegrityCheck, 100, INTACT));
        (NodeId(node), hashes)
    };
    nodes.iter().map(make_report).collect()
}

#[test]
fn corrupt_full_text_index_is_replaced_only_by_an_intact_database() {
    for (nodes, expected) in [
        ([(1, 0), (2, 7), (3, 7)], vec![2, 3]),
        ([(1, 0), (2, 0), (3, 7)], vec![3]),
        ([(1, 7), (2, 7), (3, 7)], vec![]),
        ([(1, 8), (2, 7), (3, 7)], vec![]),
    ] {
        let comparison = compare_independent_nodes(&node_ids(&[1, 2, 3]), &make_full_text_reports(&nodes));
        assert_eq!(
            (minority_ids(&comparison), comparison.tie),
            (expected, None),
            "{nodes:?}"
        );
    }
}

#[test]
fn only_a_majority_of_members_with_the_same_result_outvotes_the_leader() {
    let agreed = MismatchReport {
        position: Position { term: 3, index: 40 },
        effect_hash: Some(1),
        row_hash: Some(2),
        predates_join: false,
    };
    let find = |one, other| hashes::find_agreed_mismatch(&[None, Some(one), other], 3);
    assert_eq!(find(agreed, Some(agreed)), Some(40));
    assert_eq!(find(agreed, None), None);
    let other_rows = MismatchReport {
        row_hash: Some(9),
        ..agreed
    };
    assert_eq!(find(agreed, Some(other_rows)), None);
    let replayed = MismatchReport {
        predates_join: true,
        ..agreed
    };
    assert_eq!(find(replayed, Some(replayed)), None);
    assert_eq!(
        hashes::find_agreed_mismatch(&[None, Some(agreed), Some(agreed)], 4),
        None
    );
    assert_eq!(
        hashes::find_agreed_mismatch(&[None, None, Some(agreed), Some(agreed)], 3),
        None
    );
}
