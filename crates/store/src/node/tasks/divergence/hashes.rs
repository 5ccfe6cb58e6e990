//! Decides from the replicas' hashes which replicas have diverged. See [`compare_hashes`] for the rules.

use std::collections::{BTreeMap, BTreeSet};

use apply::state_hash::{CORRUPT, HashKind, INTACT, NO_CORRUPT_INDEX, StateHash};

use crate::health::report::MismatchReport;
use crate::member::NodeId;

/// The result of comparing the replicas' hashes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct HashComparison {
    /// The diverged nodes. Each maps to its first mismatching hash and to the nodes that form the majority for that
    /// hash.
    pub minority: BTreeMap<NodeId, (HashPoint, BTreeSet<NodeId>)>,
    /// The first mismatch that no majority resolves.
    pub tie: Option<HashPoint>,
    /// Nodes that matched the majority in a verification, each with the index of the latest such verification.
    pub confirmed: BTreeMap<NodeId, u64>,
}

/// Identifies a hash by its kind and log index.
pub(super) type HashPoint = (HashKind, u64);

/// Compares the hashes in `reports` and determines which nodes have diverged. A node has diverged if a majority of
/// voters agree on a different hash.
///
/// Invariants:
///
/// * A decision requires a majority of all voters, not just of the voters that responded.
/// * An unconfirmed voter normally [abstains](super::confirmation), like a voter that has not responded.
/// * A read replica can be found to have diverged, but has no vote.
/// * A node and the peer that it received its database from count as one independent vote until a verification confirms
///   the received database. A decision also requires a majority of independent votes. In a three-node cluster, a
///   diverged node and its copy therefore tie with the third node. In a five-node cluster, the other three nodes
///   outvote them.
/// * A mismatch is ignored if a later verification no longer finds it, e.g. because the affected rows were overwritten.
///   The earlier majority is not reliable, because the nodes that agreed at the time may have been copies of each
///   other.
/// * If SQLite's integrity check passes on a voter and fails on other nodes at the same index, the corrupt nodes count
///   as diverged regardless of their number, and their content hashes at that index are ignored. Otherwise nodes that
///   received a corrupt database could outvote the intact nodes and spread the corruption to them.
/// * The same applies to a corrupt FTS5 index, unless it is corrupt on all nodes.
pub(super) fn compare_hashes(quorum_view: &QuorumView, reports: &BTreeMap<NodeId, Vec<StateHash>>) -> HashComparison {
    let mut points: BTreeMap<HashPoint, NodesByHash> = BTreeMap::new();
    for (node, state_hashes) in reports {
        for state_hash in state_hashes {
            let hashes = points.entry((state_hash.kind, state_hash.index)).or_default();
            hashes.entry(state_hash.hash).or_default().insert(*node);
        }
    }
    let mut result = HashComparison::default();
    fail_nodes_with_corrupt_indexes(&mut points);
    let corrupt = exclude_corrupt_nodes(&quorum_view.voters, &mut points, &mut result.tie);
    let confirmed = confirmed_nodes(quorum_view, &points);
    let is_superseded = |node: &NodeId, (_, index): HashPoint| confirmed.get(node).is_some_and(|last| *last > index);
    for (point, hashes) in points.into_iter().filter(|(_, hashes)| hashes.len() > 1) {
        let Some(majority) = quorum_view.majority(&hashes) else {
            // No hash has a majority. Report a tie, unless a later verification has resolved the mismatch or lagging
            // voters can still break the tie.
            let is_resolved = hashes.values().flatten().all(|node| is_superseded(node, point));
            if !is_resolved && !quorum_view.can_still_reach_majority(reports, point, &hashes) {
                result.tie.get_or_insert(point);
            }
            continue;
        };
        let minority = hashes.values().flatten().filter(|node| !majority.contains(node));
        for node in minority.filter(|node| !is_superseded(node, point)) {
            result
                .minority
                .entry(*node)
                .or_insert_with(|| (point, majority.clone()));
        }
    }
    for (node, found) in corrupt {
        result.minority.entry(node).or_insert(found);
    }
    result.confirmed = confirmed;
    result
}

/// Returns the index of an entry of `term` for which a majority of the voters have the same result, which is not the
/// leader's. `mismatches` has one element for each voter. A voter that has merely replayed old entries does not count.
pub(super) fn find_agreed_mismatch(mismatches: &[Option<MismatchReport>], term: u64) -> Option<u64> {
    let reported = mismatches.iter().flatten();
    let has_majority =
        |one: &MismatchReport| 2 * reported.clone().filter(|other| *other == one).count() > mismatches.len();
    let mut candidates = reported
        .clone()
        .filter(|mismatch| mismatch.position.term == term && !mismatch.predates_join);
    candidates
        .find(|mismatch| has_majority(mismatch))
        .map(|mismatch| mismatch.position.index)
}

/// Returns the last index before `mismatch` at which `node` had the same hash as a node of the `majority`, or 0 if none is
/// known. Matching effect hashes do not count if a verification has found the mismatch, because they have missed it.
pub(super) fn find_last_match(
    reports: &BTreeMap<NodeId, Vec<StateHash>>,
    node: NodeId,
    majority: &BTreeSet<NodeId>,
    mismatch: HashPoint,
) -> u64 {
    let (mismatch_kind, mismatch_index) = mismatch;
    let kind = match mismatch_kind {
        HashKind::Effect | HashKind::InternalState => mismatch_kind,
        HashKind::Range | HashKind::Content | HashKind::IntegrityCheck | HashKind::FullTextCheck => HashKind::Content,
    };
    let is_shared = |own: &&StateHash| {
        majority
            .iter()
            .filter_map(|peer| reports.get(peer))
            .any(|hashes| hashes.contains(own))
    };
    let own_hashes = reports.get(&node).into_iter().flatten();
    let earlier = own_hashes.filter(|own| own.kind == kind && own.index < mismatch_index);
    earlier.filter(is_shared).map(|own| own.index).max().unwrap_or(0)
}

/// Returns the nodes whose content hash and internal state hash both matched the majority in a complete pass, each
/// with the index at which the latest such pass ended.
fn confirmed_nodes(quorum_view: &QuorumView, points: &BTreeMap<HashPoint, NodesByHash>) -> BTreeMap<NodeId, u64> {
    let majority = |point| points.get(&point).and_then(|hashes| quorum_view.majority(hashes));
    let verified = points.keys().filter(|(kind, _)| *kind == HashKind::Content);
    let per_verification = verified.filter_map(|(_, index)| {
        let content = majority((HashKind::Content, *index))?;
        let internal_state = majority((HashKind::InternalState, *index))?;
        Some(content.intersection(internal_state).map(|node| (*node, *index)))
    });
    per_verification.flatten().collect()
}

/// Removes the full-text checks from `points`. Wherever their results differ, the nodes with a corrupt FTS5 index count
/// as having failed the integrity check. They lose their vote on the content even if no voter is intact, because each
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

/// Returns the nodes that failed SQLite's integrity check at an index where a voter passed the check. Removes those
/// nodes' hashes at that index from `points`, and also removes the integrity check results of all nodes. Sets `tie` if
/// only read replicas passed a check that other nodes failed.
///
/// The range hashes of a corrupt node are always removed, because no node passes the check before the last range.
fn exclude_corrupt_nodes(
    voters: &BTreeSet<NodeId>,
    points: &mut BTreeMap<HashPoint, NodesByHash>,
    tie: &mut Option<HashPoint>,
) -> BTreeMap<NodeId, (HashPoint, BTreeSet<NodeId>)> {
    let mut corrupt = BTreeMap::new();
    let checks: Vec<HashPoint> = points
        .keys()
        .copied()
        .filter(|(kind, _)| *kind == HashKind::IntegrityCheck)
        .collect();
    for point in checks {
        let Some(mut hashes) = points.remove(&point) else {
            continue;
        };
        let mut reporters = |hash| hashes.remove(&hash).unwrap_or_default();
        let intact = reporters(INTACT);
        let failed = reporters(CORRUPT);
        remove_hashes_of_nodes(points, (HashKind::Range, point.1), &failed);
        if intact.is_disjoint(voters) {
            // No voter passed the check. A read replica has no vote, so if a read replica passed while other nodes
            // failed, report a tie instead of declaring those nodes diverged.
            if !intact.is_empty() && !failed.is_empty() {
                tie.get_or_insert(point);
            }
            continue;
        }
        for kind in [HashKind::Content, HashKind::InternalState] {
            remove_hashes_of_nodes(points, (kind, point.1), &failed);
        }
        for node in failed {
            corrupt.entry(node).or_insert_with(|| (point, intact.clone()));
        }
    }
    corrupt
}

fn remove_hashes_of_nodes(points: &mut BTreeMap<HashPoint, NodesByHash>, point: HashPoint, nodes: &BTreeSet<NodeId>) {
    if let Some(hashes) = points.get_mut(&point) {
        hashes
            .values_mut()
            .for_each(|reporters| reporters.retain(|node| !nodes.contains(node)));
        hashes.retain(|_, reporters| !reporters.is_empty());
    }
}

/// The hashes reported for one [`HashPoint`], each with the nodes that reported it.
type NodesByHash = BTreeMap<u64, BTreeSet<NodeId>>;

/// The voters, grouped so that nodes whose databases are copies of each other count as one independent vote.
pub(super) struct QuorumView {
    /// The voters whose hashes count.
    voters: BTreeSet<NodeId>,
    /// The number of other voters.
    abstention_count: usize,
    /// Maps each node to a node that represents its group. Nodes are in the same group if their databases are
    /// unverified copies of each other.
    origins: BTreeMap<NodeId, NodeId>,
}

impl QuorumView {
    /// Groups `voters` by the origin of their databases. `copies` maps a node to the peer that sent it its database,
    /// for as long as no verification has confirmed that database.
    pub(super) fn new(voters: BTreeSet<NodeId>, copies: &BTreeMap<NodeId, NodeId>) -> Self {
        let origins = voters.iter().map(|node| (*node, *node)).collect();
        Self {
            voters,
            abstention_count: 0,
            origins,
        }
        .merge_groups(copies)
    }

    /// Merges the group of each node in `copies` with the group of the node that it maps to.
    pub(super) fn merge_groups(mut self, copies: &BTreeMap<NodeId, NodeId>) -> Self {
        for (copy, source) in copies {
            let from = *self.origins.entry(*copy).or_insert(*copy);
            let into = *self.origins.entry(*source).or_insert(*source);
            let moved = self.origins.values_mut().filter(|origin| **origin == from);
            moved.for_each(|origin| *origin = into);
        }
        self
    }

    /// Ignores the votes of the `abstaining` voters. A majority still needs as many votes as before.
    pub(super) fn without_votes_of(mut self, abstaining: &BTreeSet<NodeId>) -> Self {
        self.abstention_count += self.voters.extract_if(.., |voter| abstaining.contains(voter)).count();
        self
    }

    fn count_votes(&self, nodes: &BTreeSet<NodeId>) -> usize {
        nodes.intersection(&self.voters).count()
    }

    fn count_independent_votes(&self, nodes: &BTreeSet<NodeId>) -> usize {
        let origins: BTreeSet<_> = nodes
            .intersection(&self.voters)
            .map(|node| self.origins[node])
            .collect();
        origins.len()
    }

    /// Returns whether `nodes`, plus `more` additional voters, are a majority both of all voters and of all independent
    /// votes. Each voter that is missing from `hashes` counts as one independent vote.
    fn is_majority(&self, hashes: &NodesByHash, nodes: &BTreeSet<NodeId>, more: usize) -> bool {
        let reported: usize = hashes.values().map(|nodes| self.count_votes(nodes)).sum();
        let voter_count = self.voters.len() + self.abstention_count;
        let missing = voter_count - reported;
        let origins = hashes
            .values()
            .map(|nodes| self.count_independent_votes(nodes))
            .sum::<usize>()
            + missing;
        2 * (self.count_votes(nodes) + more) > voter_count && 2 * (self.count_independent_votes(nodes) + more) > origins
    }

    /// Returns the nodes that agree on the majority hash, if there is one.
    fn majority<'a>(&self, hashes: &'a NodesByHash) -> Option<&'a BTreeSet<NodeId>> {
        hashes.values().find(|nodes| self.is_majority(hashes, nodes, 0))
    }

    /// Returns whether a majority is still possible once the voters that are reachable but lagging have applied entry
    /// `index`.
    fn can_still_reach_majority(
        &self,
        reports: &BTreeMap<NodeId, Vec<StateHash>>,
        point: HashPoint,
        hashes: &NodesByHash,
    ) -> bool {
        let (kind, index) = point;
        let has_reached = |state_hash: &StateHash| state_hash.kind == kind && state_hash.index >= index;
        let is_behind = |node: &&NodeId| {
            reports
                .get(node)
                .is_some_and(|state_hashes| !state_hashes.iter().any(has_reached))
        };
        let behind = self.voters.iter().filter(is_behind).count();
        hashes.values().any(|nodes| self.is_majority(hashes, nodes, behind))
    }
}
