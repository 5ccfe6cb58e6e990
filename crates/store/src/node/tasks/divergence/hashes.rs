//! Compares the hashes of verifications. See [`compare_hashes`] for the rules.

use std::collections::{BTreeMap, BTreeSet};

use crate::health::state_hash::{CORRUPT, HashKind, INTACT, NO_CORRUPT_INDEX, StateHash};
use crate::member::NodeId;

/// The result of comparing the replicas' hashes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct HashComparison {
    /// The nodes that have failed an integrity check that a voter has passed. Each maps to the index of that check, and
    /// to the nodes that have passed it.
    pub corrupt: BTreeMap<NodeId, (u64, BTreeSet<NodeId>)>,
    /// The read replicas that differ from all voters, each with its first such hash.
    pub diverged_replicas: BTreeMap<NodeId, HashPoint>,
    /// The first hash that differs between nodes, other than because of the `corrupt` nodes.
    pub difference: Option<HashPoint>,
}

/// Identifies a hash by its kind and log index.
pub(super) type HashPoint = (HashKind, u64);

/// The hashes reported for one [`HashPoint`], each with the nodes that reported it.
type NodesByHash = BTreeMap<u64, BTreeSet<NodeId>>;

/// Compares the hashes in `reports`. The `abstaining` voters are [unconfirmed](super::confirmation), and do not count
/// as intact.
///
/// Invariants:
///
/// * No intact voter is ever found to be wrong, no matter how many nodes differ from it.
/// * If SQLite's integrity check passes on a voter and fails on other nodes at the same index, those nodes are corrupt
///   regardless of their number, and their content hashes at that index are ignored.
/// * The same applies to a corrupt FTS5 index, unless it is corrupt on all nodes.
/// * A read replica has diverged if every voter in `reports` has another hash.
/// * A difference is ignored if a later verification no longer finds it, e.g. because the rows were overwritten.
pub(super) fn compare_hashes(
    voters: &BTreeSet<NodeId>,
    abstaining: &BTreeSet<NodeId>,
    reports: &BTreeMap<NodeId, Vec<StateHash>>,
) -> HashComparison {
    let mut points: BTreeMap<HashPoint, NodesByHash> = BTreeMap::new();
    for (node, state_hashes) in reports {
        for state_hash in state_hashes {
            let hashes = points.entry((state_hash.kind, state_hash.index)).or_default();
            hashes.entry(state_hash.hash).or_default().insert(*node);
        }
    }
    let mut result = HashComparison::default();
    fail_nodes_with_corrupt_indexes(&mut points);
    exclude_corrupt_nodes(&(voters - abstaining), &mut points, &mut result);
    let reporting_voters: BTreeSet<NodeId> = voters.iter().copied().filter(|id| reports.contains_key(id)).collect();
    for (point, hashes) in points.iter().filter(|(_, hashes)| hashes.len() > 1) {
        let nodes: BTreeSet<NodeId> = hashes.values().flatten().copied().collect();
        if have_agreed_after(&points, point.1, &nodes) {
            continue;
        }
        result.difference.get_or_insert(*point);
        if reporting_voters.is_empty() || !nodes.is_superset(&reporting_voters) {
            continue;
        }
        for replica in hashes.values().filter(|group| group.is_disjoint(voters)).flatten() {
            result.diverged_replicas.entry(*replica).or_insert(*point);
        }
    }
    result
}

/// Returns whether all of `nodes` have had the same result in a complete pass that ended after `index`.
fn have_agreed_after(points: &BTreeMap<HashPoint, NodesByHash>, index: u64, nodes: &BTreeSet<NodeId>) -> bool {
    let have_same_hash = |point| {
        let mut groups = points.get(&point).into_iter().flat_map(BTreeMap::values);
        groups.any(|group| group.is_superset(nodes))
    };
    let later_passes = points
        .keys()
        .filter(|(kind, end)| *kind == HashKind::Content && *end > index);
    let mut ends = later_passes.map(|(_, end)| *end);
    ends.any(|end| have_same_hash((HashKind::Content, end)) && have_same_hash((HashKind::InternalState, end)))
}

/// Removes the full-text checks from `points`. Wherever their results differ, the nodes with a corrupt FTS5 index count
/// as having failed the integrity check. Their content is not compared even if no voter is intact, because each
/// node may have the last intact copy of another index.
fn fail_nodes_with_corrupt_indexes(points: &mut BTreeMap<HashPoint, NodesByHash>) {
    let checks: Vec<_> = points
        .extract_if(.., |(kind, _), _| *kind == HashKind::FullTextCheck)
        .collect();
    for ((_, index), mut results) in checks {
        if results.len() == 1 {
            continue;
        }
        results.remove(&NO_CORRUPT_INDEX);
        let failed: BTreeSet<NodeId> = results.into_values().flatten().collect();
        for kind in [HashKind::IntegrityCheck, HashKind::Content] {
            remove_hashes_of_nodes(points, (kind, index), &failed);
        }
        let integrity_checks = points.entry((HashKind::IntegrityCheck, index)).or_default();
        integrity_checks.entry(CORRUPT).or_default().extend(failed);
    }
}

/// Finds the nodes that failed SQLite's integrity check at an index where one of `voters` passed the check. Removes
/// those nodes' hashes at that index from `points`, and also removes the integrity check results of all nodes.
///
/// The range hashes of a corrupt node are always removed, because no node passes the check before the last range.
fn exclude_corrupt_nodes(
    voters: &BTreeSet<NodeId>,
    points: &mut BTreeMap<HashPoint, NodesByHash>,
    result: &mut HashComparison,
) {
    let checks: Vec<_> = points
        .extract_if(.., |(kind, _), _| *kind == HashKind::IntegrityCheck)
        .collect();
    for (point, mut hashes) in checks {
        let (_, index) = point;
        let intact = hashes.remove(&INTACT).unwrap_or_default();
        let failed = hashes.remove(&CORRUPT).unwrap_or_default();
        remove_hashes_of_nodes(points, (HashKind::Range, index), &failed);
        if intact.is_disjoint(voters) {
            // A node can resync only from a voter, so an operator must decide what to do with the intact copy.
            if !intact.is_empty() && !failed.is_empty() {
                result.difference.get_or_insert(point);
            }
            continue;
        }
        for kind in [HashKind::Content, HashKind::InternalState] {
            remove_hashes_of_nodes(points, (kind, index), &failed);
        }
        for node in failed {
            result.corrupt.entry(node).or_insert_with(|| (index, intact.clone()));
        }
    }
}

fn remove_hashes_of_nodes(points: &mut BTreeMap<HashPoint, NodesByHash>, point: HashPoint, nodes: &BTreeSet<NodeId>) {
    if let Some(hashes) = points.get_mut(&point) {
        hashes
            .values_mut()
            .for_each(|reporters| reporters.retain(|node| !nodes.contains(node)));
        hashes.retain(|_, reporters| !reporters.is_empty());
    }
}
