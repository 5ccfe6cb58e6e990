//! Decides what an *unconfirmed* database is worth, i.e. one whose page checksums were rebuilt from its file.
//!
//! Most such databases are intact: someone has only run a `SELECT` in `sqlite3` while the node was stopped. But the
//! file may also have been edited, or corrupt before the rebuild. It is therefore replaced if it differs from a
//! node whose checksums have covered its database without interruption.

use std::collections::BTreeMap;

use crate::health::report::HealthReport;
use crate::health::rules;
use crate::health::state_hash::{HashKind, INTACT, StateHash};
use crate::member::NodeId;
use crate::node::tasks::divergence::hashes::HashPoint;

/// The latest report of each voter, or `None` if it has not responded.
pub(super) type VoterReports<'r> = BTreeMap<NodeId, Option<&'r HealthReport>>;

/// The result of comparing an unconfirmed database's hash with the voters' hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Undecided,
    /// The content matches a confirmed and intact voter, or all voters.
    Confirmed,
    /// The content differs from a confirmed and intact voter, so the node counts as corrupt.
    Differs {
        point: HashPoint,
        voter: NodeId,
    },
}

/// Compares the unconfirmed database of the node `me`, whose report is `own_report`, with the `voters`.
pub(super) fn judge_content(me: NodeId, own_report: &HealthReport, voters: &VoterReports<'_>) -> Verdict {
    if voters.keys().eq([&me]) {
        return Verdict::Confirmed;
    }
    let own = own_report.hashes();
    let trusted: Vec<(NodeId, Vec<StateHash>)> = voters
        .iter()
        .filter_map(|(id, report)| Some((*id, (*report)?)))
        .filter(|(_, report)| rules::is_trusted(&report.condition()))
        .map(|(id, report)| (id, report.hashes()))
        .collect();
    for pass in own.iter().filter(|hash| hash.kind == HashKind::Content) {
        let is_same = |other: &[StateHash]| has_same_content(&own, other, pass.index);
        let is_intact = |other: &[StateHash]| list_intact_indexes(other).any(|index| index == pass.index);
        let has_same_report = |report: &Option<&HealthReport>| report.is_some_and(|report| is_same(&report.hashes()));
        let matches_all_voters = !voters.is_empty() && voters.values().all(has_same_report);
        if matches_all_voters || trusted.iter().any(|(_, other)| is_same(other) && is_intact(other)) {
            return Verdict::Confirmed;
        }
    }
    for (voter, other) in &trusted {
        if let Some(point) = find_difference(&own, other) {
            return Verdict::Differs { point, voter: *voter };
        }
    }
    Verdict::Undecided
}

/// Returns whether both nodes have completed the pass that ended at `index`, with the same result.
fn has_same_content(own: &[StateHash], other: &[StateHash], index: u64) -> bool {
    [HashKind::Content, HashKind::InternalState].into_iter().all(|kind| {
        let own_hash = own.iter().find(|hash| (hash.kind, hash.index) == (kind, index));
        own_hash.is_some_and(|hash| other.contains(hash))
    })
}

/// Returns the indexes at which a node has passed SQLite's integrity check.
fn list_intact_indexes(hashes: &[StateHash]) -> impl Iterator<Item = u64> {
    let checks = hashes
        .iter()
        .filter(|hash| (hash.kind, hash.hash) == (HashKind::IntegrityCheck, INTACT));
    checks.map(|check| check.index)
}

/// Returns a result of a verification in which the two nodes differ, if `other` has since proved to be intact.
fn find_difference(own: &[StateHash], other: &[StateHash]) -> Option<HashPoint> {
    let intact_index = list_intact_indexes(other).max()?;
    let is_content =
        |hash: &&StateHash| matches!(hash.kind, HashKind::Range | HashKind::Content | HashKind::InternalState);
    let differs = |hash: &&StateHash| {
        let is_other_value =
            |theirs: &StateHash| (theirs.kind, theirs.index) == (hash.kind, hash.index) && theirs != *hash;
        hash.index <= intact_index && other.iter().any(is_other_value)
    };
    own.iter()
        .filter(is_content)
        .find(differs)
        .map(|hash| (hash.kind, hash.index))
}
