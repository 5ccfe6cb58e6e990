//! Decides when a node hands over, copies, enters quarantine or rejects writes to repair a database (invariant D16).
//!
//! The rules are pure functions of the voters' [conditions](Condition). A task gathers the conditions, calls a rule, and
//! acts on its result. A node is in one of these states:
//!
//! | State | Begins when | As the leader, the node | Ends when |
//! | --- | --- | --- | --- |
//! | Applying | | accepts writes, unless the quorum [needs a blocked voter](needs_blocked_voter) | |
//! | Applying, but in doubt | a page fails its checksum, or the page checksums are rebuilt | [hands over](may_take_over) to a better voter, and [holds writes](must_await_successor) until then | a verification clears the node, or [quarantines](may_enter_quarantine) it |
//! | Applying, but corrupt | an integrity check fails | accepts writes, and [hands over](find_defect) only once a verification has found an intact voter | a verification clears the node, or [quarantines](may_enter_quarantine) it |
//! | Blocked | an entry has another result than the logged one, or keeps crashing the node | rejects writes, and [hands over](may_take_over) to a voter that has got further | the node [copies](needs_copy) the leader, or [overrides](may_override) as the sole voter |
//! | Quarantined | a verification fails, an operator requests a resync, an entry [runs too long](is_too_slow), or an entry needs a corrupt page | rejects writes, and [hands over](may_take_over) to any voter outside quarantine | the node [copies](needs_copy) the leader |
//!
//! For example, the leader a acknowledges entry 10, but a nondeterministic extension gives it another result on b and c:
//!
//! 1. Both followers block. Node a is now the only *holder* of the result ([`find_only_copy`]), so it rejects further
//!    writes ([`needs_blocked_voter`]). It can be neither removed nor resynced ([`may_give_up_database`]).
//! 2. Both followers copy a ([`needs_copy`]). Writes resume as soon as one of them has finished.
//! 3. If a loses its disk first, b and c stay blocked, because only a sole voter replaces a logged result
//!    ([`may_override`]). `quorlite doctor` then names the command that gives the result up ([`choose_next_step`]).
//!
//! Reports about who has a result are always out of date, so no rule relies on them to discard one.
//!
//! A database is *unconfirmed* from a rebuild of its page checksums until its content has matched another voter's. A
//! *joining* voter is still catching up, and does not count toward the quorum yet.
//!
//! These decisions are made elsewhere:
//!
//! * Whether an unusable database leads to quarantine or an exit: `ReplicaHealth::quarantine_if_corrupt`, and `recovery`
//!   at startup.
//! * Which node is wrong in a comparison: `compare_hashes` and `judge_content` in `node::tasks::divergence`.
//! * A missing data directory: `node::tasks::maintenance::disk` detects it, and `node::admission` rejects writes.
//! * The other causes of a handover, such as disks, the network and priorities: `node::tasks::leadership`.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use protocol::fault;

use crate::health::blocked::BlockedEntry;
use crate::health::condition::{Condition, CopyFailure, IntegrityState, Progress, Voters};
use crate::member::{MemberKind, NodeId};

#[cfg(test)]
mod tests;

/// A node enters quarantine once it has spent this many times as long on one entry as the slowest holder.
const SLOW_APPLY_FACTOR: u32 = 10;

/// Returns whether a node has the result of the entry at `index`, so that other nodes can copy it.
pub(crate) fn is_holder(node: &Condition, index: u64) -> bool {
    node.applied >= index && !node.is_quarantined()
}

/// Returns whether a node's database has no known defect, so that it can decide whether another database is wrong.
pub(crate) fn is_trusted(node: &Condition) -> bool {
    node.is_applying() && node.is_confirmed && !node.is_corrupt()
}

// Handover

/// Why a node's database makes it a bad leader, most serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Defect {
    Quarantined,
    Blocked,
    /// A verification has shown that the node must resync, which a leader cannot do.
    FailedVerification,
    CorruptPage,
    Unconfirmed,
}

/// What only a node itself knows about its database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LocalFindings {
    pub has_corrupt_page: bool,
    /// Whether a verification has shown that the node must resync, but it [may not do so](may_enter_quarantine) yet.
    pub has_failed_verification: bool,
}

/// Why a leader hands over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandoverCause {
    /// The leader is shutting down or is no longer a member, or an operator has requested another leader.
    Leaving,
    /// The leader could continue: e.g. it is about to be removed or resynced, its disk is full, or it has a lower
    /// priority.
    Preference,
    Defect(Defect),
}

/// Compares the databases of two successors. The greater one is better, and the fields are compared in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SuccessorRank {
    /// Set only if the leader is going to copy its successor, which may have the same corruption.
    is_verified_source: bool,
    is_applying: bool,
    blocked_standing: Option<Standing>,
    is_intact: bool,
}

/// Orders all nodes in the same way, so that blocked leaders cannot hand over in a circle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Standing {
    /// The index of the first entry that the node is blocked on or has not applied.
    next_index: u64,
    is_intact: bool,
    is_confirmed: bool,
}

impl Standing {
    fn of(node: &Condition) -> Self {
        Self {
            next_index: node.blocked_index().unwrap_or(node.applied + 1),
            is_intact: !node.is_corrupt(),
            is_confirmed: node.is_confirmed,
        }
    }
}

/// Returns the defect because of which a leader hands over, as soon as another voter [may take over](may_take_over).
///
/// A failed integrity check alone is no such defect, because SQL can corrupt an index on every node.
pub(crate) fn find_defect(node: &Condition, findings: LocalFindings) -> Option<Defect> {
    match node.progress {
        Progress::Quarantined { .. } => Some(Defect::Quarantined),
        Progress::Blocked(_) => Some(Defect::Blocked),
        Progress::Applying if findings.has_failed_verification => Some(Defect::FailedVerification),
        Progress::Applying if findings.has_corrupt_page => Some(Defect::CorruptPage),
        Progress::Applying if !node.is_confirmed => Some(Defect::Unconfirmed),
        Progress::Applying => None,
    }
}

/// Returns whether the database of `successor` is good enough to take over from `leader`. `successor` is `None` if that
/// voter has not responded. `raft::election::successor` also considers its disk and its network. A leader that is about to
/// give up its database keeps serving until the successor is up to date.
pub(crate) fn may_take_over(cause: HandoverCause, leader: &Condition, successor: Option<&Condition>) -> bool {
    let Some(successor) = successor else {
        return !matches!(
            cause,
            HandoverCause::Defect(Defect::Blocked | Defect::CorruptPage | Defect::Unconfirmed)
        );
    };
    if successor.is_quarantined() {
        return false;
    }
    match cause {
        // Such a leader cannot serve any write, so even a voter with a lesser defect is an improvement.
        HandoverCause::Leaving | HandoverCause::Defect(Defect::Quarantined) => true,
        HandoverCause::Preference => {
            let is_as_intact = !successor.is_corrupt() || leader.is_corrupt();
            let is_as_confirmed = successor.is_confirmed || !leader.is_confirmed;
            successor.is_applying() && is_as_intact && is_as_confirmed
        }
        // Even a voter that is blocked on a later entry has results that the leader is missing.
        HandoverCause::Defect(Defect::Blocked) => Standing::of(successor) > Standing::of(leader),
        // The only intact copies may be unconfirmed.
        HandoverCause::Defect(Defect::FailedVerification) if leader.is_corrupt() => {
            successor.is_applying() && !successor.is_corrupt()
        }
        HandoverCause::Defect(Defect::FailedVerification | Defect::CorruptPage | Defect::Unconfirmed) => {
            is_trusted(successor)
        }
    }
}

/// Ranks a voter that [may take over](may_take_over).
pub(crate) fn rank_successor(cause: HandoverCause, successor: Option<&Condition>) -> SuccessorRank {
    let is_source = matches!(
        cause,
        HandoverCause::Defect(Defect::Quarantined | Defect::FailedVerification)
    );
    let blocked = successor.filter(|successor| !successor.is_applying());
    SuccessorRank {
        is_verified_source: is_source && successor.is_some_and(|node| node.integrity == IntegrityState::Verified),
        is_applying: blocked.is_none(),
        blocked_standing: blocked.map(Standing::of),
        is_intact: !successor.is_some_and(Condition::is_corrupt),
    }
}

/// Returns the defect because of which an operator cannot make `target` the successor of `leader`.
pub(crate) fn find_target_defect(leader: &Condition, target: &Condition) -> Option<Defect> {
    match target.progress {
        Progress::Quarantined { .. } => Some(Defect::Quarantined),
        Progress::Blocked(_) if leader.blocked_entry().is_none() => Some(Defect::Blocked),
        Progress::Blocked(_) | Progress::Applying => None,
    }
}

// Write admission

/// Whether a leader that is in doubt has a successor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SuccessorSearch {
    Found,
    /// The reports are too old to rule one out, e.g. because all nodes have only just started.
    Pending,
    Failed,
}

/// Returns whether a leader that is applying entries must hold all writes until it has handed over.
///
/// The leader's result of a write is what the client receives. For example, if someone has edited a stopped node's file,
/// that node must not compute results from the edited rows while another voter has the original ones. Without such a
/// voter, the node keeps serving, because nothing better is available.
pub(crate) fn must_await_successor(leader: &Condition, findings: LocalFindings, search: SuccessorSearch) -> bool {
    let is_in_doubt = leader.is_applying() && (findings.has_corrupt_page || !leader.is_confirmed);
    match search {
        SuccessorSearch::Found => is_in_doubt,
        // A corrupt page fails the write that reads it, but an edited page does not.
        SuccessorSearch::Pending => is_in_doubt && !leader.is_confirmed,
        SuccessorSearch::Failed => false,
    }
}

/// Returns whether the leader must reject client writes, because a voter is blocked, and the voters that respond and
/// apply entries are not a quorum. The results of further writes could otherwise end up on a single disk.
///
/// `voters` must not include the joining voters.
pub(crate) fn needs_blocked_voter(voters: &Voters) -> bool {
    let is_any_blocked = voters.values().flatten().any(|voter| voter.blocked_entry().is_some());
    is_any_blocked && select_voters(voters, Condition::is_applying).len() <= voters.len() / 2
}

// Quarantine and removal

/// Returns whether `voter` may be removed or resynced. All conditions in `voters` must be from the latest leadership that
/// the caller knows.
///
/// A current leader has applied the entries of earlier terms and has executed all later ones, so it has every result. A
/// leader itself therefore hands over first. A leader that is in doubt may have lost a result since, e.g. because someone
/// has edited its file, so it does not replace a voter that is known to be [trusted](is_trusted).
pub(crate) fn may_give_up_database(voter: NodeId, voters: &Voters) -> bool {
    let is_voter_trusted = select_voters(voters, is_trusted).contains(&voter);
    let has_every_result = |node: &Condition| node.is_applying() && (is_trusted(node) || !is_voter_trusted);
    let leaders = select_voters(voters, |node| node.is_current_leader && has_every_result(node));
    leaders.iter().any(|leader| *leader != voter)
}

/// Returns whether `node` may enter quarantine after a failed verification. A node that cannot continue at all, because
/// an entry needs a corrupt page or [runs too long](is_too_slow), does not wait for this rule.
pub(crate) fn may_enter_quarantine(node: NodeId, kind: MemberKind, voters: &Voters) -> bool {
    kind == MemberKind::ReadReplica || may_give_up_database(node, voters)
}

/// Returns whether a node that has spent `elapsed` on one entry has probably diverged. `holder_time` is the longest time
/// that a holder may have needed for that entry, and no entry is too slow before `time_min`.
///
/// The leader's execution of a write proves only that the write terminates on the leader's database. For example, a
/// recursive query can loop forever on a replica with one corrupt row, which would never get to compare its result.
pub(crate) fn is_too_slow(elapsed: Duration, holder_time: Duration, time_min: Duration) -> bool {
    elapsed > (holder_time * SLOW_APPLY_FACTOR).max(time_min)
}

/// Returns the voters whose integrity checks do not quarantine other nodes: the unconfirmed ones, while a voter is
/// [trusted](is_trusted) or has not responded.
pub(crate) fn list_abstaining_voters(voters: &Voters) -> BTreeSet<NodeId> {
    let may_have_trusted_voter = voters.values().any(|voter| voter.as_ref().is_none_or(is_trusted));
    select_voters(voters, |voter| may_have_trusted_voter && !voter.is_confirmed)
}

/// Returns whether a backup of a node's database must be marked as suspect. `has_diverged` is true while a verification
/// shows different content on some nodes.
pub(crate) fn is_backup_suspect(node: &Condition, has_diverged: bool) -> bool {
    node.is_corrupt() || has_diverged
}

// Copying

/// Returns whether `node` should replace its database with a copy of the leader's. `leader` is `None` unless another
/// node is the leader and has responded. `voters` are the other voters that can reach the leader.
///
/// A quarantined node keeps trying, but accepts only a copy that includes all entries that it has applied.
pub(crate) fn needs_copy(node: &Condition, kind: MemberKind, leader: Option<&Condition>, voters: &[Condition]) -> bool {
    let can_copy = |node: &Condition| match (node.blocked_index(), leader) {
        (Some(index), Some(leader)) => is_holder(leader, index),
        _ => false,
    };
    // Only a voter's copy protects the result, so a read replica leaves the leader's bandwidth to the voters.
    let is_voter_copying = voters
        .iter()
        .any(|voter| voter.copy_failure.is_none() && can_copy(voter));
    node.is_quarantined() || can_copy(node) && !(kind == MemberKind::ReadReplica && is_voter_copying)
}

/// Returns the entry that `node` can get past only by joining with an empty data directory, because a copy does not fit
/// next to its database. The leader purges its log through that entry, so that the node then receives a copy.
pub(crate) fn find_entry_needing_rejoin(node: &Condition) -> Option<u64> {
    let lacks_space = node.copy_failure == Some(CopyFailure::NoSpace);
    node.blocked_index().filter(|_| lacks_space)
}

// The only copy

/// An entry that blocks a voter, and whose result only one voter is known to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OnlyCopy {
    pub index: u64,
    pub holder: NodeId,
    /// The voters that are blocked on this entry or an earlier one.
    pub blocked: BTreeSet<NodeId>,
}

/// What a blocked leader knows about itself when it considers an override.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OverrideFacts {
    /// Includes the voters that are still joining, because they may compute the logged result.
    pub voter_count: usize,
    /// If this is false, a voter that is being removed may become a voter again.
    pub is_membership_committed: bool,
    /// A copy that has arrived may have the logged result.
    pub is_installing_database: bool,
}

/// Returns the first entry that blocks a voter, and that has exactly one known holder.
pub(crate) fn find_only_copy(voters: &Voters) -> Option<OnlyCopy> {
    let blocked_indexes: BTreeSet<u64> = voters.values().flatten().filter_map(Condition::blocked_index).collect();
    blocked_indexes.into_iter().find_map(|index| {
        let [holder] = Vec::from_iter(select_voters(voters, |voter| is_holder(voter, index)))[..] else {
            return None;
        };
        let blocked = select_voters(voters, |voter| voter.blocked_index().is_some_and(|at| at <= index));
        Some(OnlyCopy { index, holder, blocked })
    })
}

/// Returns whether `leader` may replace the logged result of its blocked entry with its own. Only a sole voter may.
pub(crate) fn may_override(leader: &Condition, facts: OverrideFacts) -> bool {
    let is_sole_voter = facts.voter_count == 1;
    fault!(OverrideWithTwoVoters, let is_sole_voter = facts.voter_count <= 2);
    is_sole_voter
        && facts.is_membership_committed
        && !facts.is_installing_database
        && matches!(leader.progress, Progress::Blocked(entry) if entry.has_different_result())
}

// The operator's next step

/// What gets the voters past an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NextStep {
    /// These voters have the result, and the other nodes copy it automatically.
    Copy(BTreeSet<NodeId>),
    /// These voters have not tried the entry yet, and may compute the logged result.
    Wait(BTreeSet<NodeId>),
    /// These voters do not respond, and may have the result. If they are lost, an operator decides.
    Start(BTreeSet<NodeId>, OperatorChoice),
    /// No node can copy the result, so an operator decides.
    Decide(OperatorChoice),
}

/// The voters on which an operator can keep a result, or give it up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OperatorChoice {
    /// A corrupt or quarantined voter that has the result. `quorlited check --accept` makes it a source of copies.
    pub accept_on: Option<NodeId>,
    /// The blocked voter with the longest log. `quorlited recover` makes it the sole voter, which overrides.
    pub recover_on: Option<NodeId>,
}

/// Returns what gets `voters`, which include the joining voters, past the entry at `index`.
pub(crate) fn choose_next_step(index: u64, voters: &Voters) -> NextStep {
    let holders = select_voters(voters, |voter| is_holder(voter, index));
    let corrupt = select_voters(voters, Condition::is_corrupt);
    let is_copy_failing = voters.values().flatten().any(|voter| voter.copy_failure.is_some());
    let can_copy_holder = !is_copy_failing || !holders.is_subset(&corrupt);
    if !holders.is_empty() && can_copy_holder {
        return NextStep::Copy(holders);
    }
    // A quarantined voter first copies the leader, and then tries the entry.
    let may_reach_entry = |voter: &Condition| {
        let can_advance = voter.is_applying() || voter.is_quarantined() && voter.copy_failure.is_none();
        can_advance && voter.applied < index
    };
    let applying = select_voters(voters, may_reach_entry);
    // A voter that is far behind needs a copy too, which a corrupt holder cannot supply. Without the voters that do not
    // respond, there may be no leader to send the entry.
    if applying.is_empty() || !holders.is_empty() || voters.values().any(Option::is_none) {
        choose_operator_step(index, voters)
    } else {
        NextStep::Wait(applying)
    }
}

/// Returns the next step if a quorum of `voters` has responded, and all of them are quarantined.
pub(crate) fn choose_step_if_all_quarantined(voters: &Voters) -> Option<NextStep> {
    let responding = Vec::from_iter(voters.values().flatten());
    if responding.len() <= voters.len() / 2 || !responding.iter().all(|voter| voter.is_quarantined()) {
        return None;
    }
    // The empty replacement for a lost database has applied nothing, and cannot be accepted.
    let index = responding.iter().map(|voter| voter.applied).max()?.max(1);
    Some(choose_operator_step(index, voters))
}

/// Returns the step for an entry that no responding voter can supply or compute.
fn choose_operator_step(index: u64, voters: &Voters) -> NextStep {
    let choice = OperatorChoice {
        accept_on: find_furthest_voter(voters, index),
        recover_on: find_longest_blocked_log(voters),
    };
    let silent = voters.iter().filter(|(_, voter)| voter.is_none());
    let silent: BTreeSet<NodeId> = silent.map(|(id, _)| *id).collect();
    if silent.is_empty() {
        NextStep::Decide(choice)
    } else {
        NextStep::Start(silent, choice)
    }
}

/// Returns the voter that has applied the most entries, if they include the entry at `index`.
fn find_furthest_voter(voters: &Voters, index: u64) -> Option<NodeId> {
    let with_result = list_responding(voters).filter(|(_, voter)| voter.applied >= index);
    let furthest = with_result.max_by_key(|(id, voter)| (voter.applied, !voter.is_corrupt(), Reverse(*id)));
    furthest.map(|(id, _)| id)
}

/// Returns the blocked voter with the longest log. If the logs are equal, prefers the best database.
fn find_longest_blocked_log(voters: &Voters) -> Option<NodeId> {
    let blocked = list_responding(voters).filter(|(_, voter)| matches!(voter.progress, Progress::Blocked(_)));
    let longest = blocked.max_by_key(|(id, voter)| {
        let can_override = voter.blocked_entry().is_some_and(BlockedEntry::has_different_result);
        (voter.last_log, can_override, Standing::of(voter), Reverse(*id))
    });
    longest.map(|(id, _)| id)
}

fn list_responding(voters: &Voters) -> impl Iterator<Item = (NodeId, &Condition)> {
    voters.iter().filter_map(|(id, voter)| Some((*id, voter.as_ref()?)))
}

/// Returns the voters that have responded, and whose conditions satisfy `is_selected`.
fn select_voters(voters: &Voters, is_selected: impl Fn(&Condition) -> bool) -> BTreeSet<NodeId> {
    let selected = list_responding(voters).filter(|(_, voter)| is_selected(voter));
    selected.map(|(id, _)| id).collect()
}
