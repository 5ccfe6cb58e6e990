//! The consistency check, which detects replicas that have diverged and resyncs them.
//!
//! Every few seconds, each node fetches recent state hashes from all other nodes and compares them index by index. For
//! example, if nodes a and b report one hash at index 512 and node c reports another, they report a problem. Node c
//! also enters quarantine, [gives up leadership](super::leadership) if it is the leader, and downloads the leader's
//! database.
//!
//! ```text
//!  health reports ──► compare_hashes ──► problems
//!                            └─ this node diverged ──► quarantine ──► step down ──► resync
//! ```
//!
//! A read replica fetches only the voters' hashes, because only voters decide which hash is correct.
//!
//! A node that is blocked on an entry steps down and resyncs in the same way, but keeps serving reads. A node that
//! takes far longer than the other voters to apply an entry has probably diverged, and also enters quarantine.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use apply::state_hash::{CORRUPT, HashKind, INTACT, StateHash};
use common::Backoff;
use common::state_file::StateFileFormat;
use prost::Message;
use protocol::entry::{Command, CommandAction, VerifyEntry};
use protocol::fault;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::warn;

use crate::error::error_chain;
use crate::health::report::{HealthReport, PeerReports};
use crate::health::{RELEASE, describe_hash_kind};
use crate::member::{ClusterMember, Leadership, NodeId};
use crate::node::tasks::divergence::coordinator::{Participant, PassAction, PassCoordinator};
use crate::node::tasks::divergence::corruption::CorruptionMonitor;
use crate::node::tasks::sqlite_versions::UpgradeMonitor;
use crate::node::{Inner, changes, extensions};
use crate::problems::{Finding, ProblemKind, Reporter};
use crate::raft::{RaftNode, control, snapshot};

mod coordinator;
mod corruption;
#[cfg(test)]
mod tests {
    mod coordinator;
    mod hashes;
    mod schedule;
}

/// Minimum time between verifications that are triggered by suspected corruption.
const REQUESTED_VERIFICATION_INTERVAL_MIN: Duration = Duration::from_secs(60);

/// Initial delay after a failed resync. It doubles with each further failure.
const RESYNC_BACKOFF_MIN: Duration = Duration::from_secs(1);

const RESYNC_BACKOFF_MAX: Duration = Duration::from_secs(30);

/// A node enters quarantine once it has spent this many times as long on one entry as the slowest voter that has
/// applied the entry.
const SLOW_APPLY_FACTOR: u32 = 10;

/// Runs consistency checks until the node stops or is dropped.
pub(crate) async fn run(inner: Weak<Inner>) {
    let Some((interval, mut health_monitor)) = inner
        .upgrade()
        .map(|inner| (inner.config.compare_interval, HealthMonitor::new(&inner)))
    else {
        return;
    };
    loop {
        // The first check runs without a delay, because its requests also notify the leader that this node is up.
        let delay = {
            let Some(inner) = inner.upgrade() else { return };
            if inner.state.stopped.borrow().is_some() || *inner.closing.borrow() {
                return;
            }
            health_monitor.run_once(&inner).await;
            inner
                .changes
                .delivery_poll_interval()
                .map_or(interval, |delivery_interval| delivery_interval.min(interval))
        };
        tokio::time::sleep(delay).await;
    }
}

/// State carried from one consistency check to the next.
struct HealthMonitor {
    schedule: PersistentSchedule,
    coordinator: PassCoordinator,
    upgrade: UpgradeMonitor,
    corruption: CorruptionMonitor,
    /// Reports differences between the nodes' data and versions.
    reporter: Reporter,
    resync_task: Option<JoinHandle<()>>,
    /// When this node last requested a verification because of suspected corruption.
    verification_requested_at: Option<Instant>,
}

impl HealthMonitor {
    fn new(inner: &Inner) -> Self {
        let now_us = inner.environment.clock.now_us();
        Self {
            schedule: PersistentSchedule::open(
                &inner.config.dir,
                "verified",
                inner.config.verify_interval,
                Instant::now(),
                now_us,
            ),
            coordinator: PassCoordinator::default(),
            upgrade: UpgradeMonitor::default(),
            corruption: CorruptionMonitor::default(),
            reporter: inner.problems.add_reporter(),
            resync_task: None,
            verification_requested_at: None,
        }
    }

    /// Runs one consistency check and acts on the result.
    async fn run_once(&mut self, inner: &Arc<Inner>) {
        let health = &inner.health;
        if self.corruption.request_verification(inner) {
            self.verification_requested_at = None;
        }
        let round = Arc::new(control::fetch_peer_reports(&inner.raft_node).await);
        health.peer_reports.send_replace(round.clone());
        let (members, reports) = (round.members.clone(), round.reports.clone());
        let clock_offsets = round.clock_offsets_us.clone().into_iter();
        inner
            .state
            .clocks
            .update_offsets(inner.peer.id, &members, clock_offsets);
        update_write_restrictions(inner, &members, &reports);
        let mut findings = compare_reports(inner, &round);
        findings.extend(find_version_mismatch(inner, &round));
        self.reporter.report(findings);
        quarantine_if_too_slow(inner, &members, &reports);
        health.interrupt_if_quarantined(&inner.state.applier);
        self.compare_sqlite_versions(inner, &members, &reports);
        changes::handle_capture_reports(inner, &reports).await;
        extensions::enable_if_agreed(inner, &members, &reports).await;
        self.resync_if_needed(inner);
        reset_feed_if_pending(&inner.raft_node).await;
        self.advance_verification(inner, &members, &reports).await;
    }

    /// Requests a verification once the members run the same SQLite version again.
    fn compare_sqlite_versions(
        &mut self,
        inner: &Inner,
        members: &[ClusterMember],
        reports: &BTreeMap<NodeId, HealthReport>,
    ) {
        let health = &inner.health;
        let version_of = |id: NodeId| {
            if id == inner.peer.id {
                Some(inner.config.sqlite_version.as_str())
            } else {
                reports.get(&id).map(|report| report.sqlite_version.as_str())
            }
        };
        let versions: Vec<_> = members.iter().map(|member| version_of(member.peer.id)).collect();
        if self
            .upgrade
            .observe(&versions, health.verifier.pass_started_at(), Instant::now())
        {
            health
                .verifier
                .request_pass("all nodes are running the same SQLite version again");
        }
    }

    /// Starts a resync if this node is quarantined, or is blocked on an entry that the leader has applied.
    fn resync_if_needed(&mut self, inner: &Arc<Inner>) {
        let raft_node = &inner.raft_node;
        let quarantine = &raft_node.health.quarantine;
        if !quarantine.is_active() && !inner.admission.should_step_down() {
            return;
        }
        quarantine.persist(inner.databases.current().number());
        if needs_resync(raft_node) && self.resync_task.as_ref().is_none_or(JoinHandle::is_finished) {
            self.resync_task = Some(tokio::spawn(resync(Arc::downgrade(inner))));
        }
    }

    /// If this node is the leader, proposes the next range of the running pass, or begins a pass that is due.
    async fn advance_verification(
        &mut self,
        inner: &Arc<Inner>,
        members: &[ClusterMember],
        reports: &BTreeMap<NodeId, HealthReport>,
    ) {
        let health = &inner.health;
        let now_us = inner.environment.clock.now_us();
        health.verifier.set_generation(inner.databases.current().number());
        health.verifier.observe(now_us);
        self.schedule.record_run(health.verifier.pass_started_at(), now_us);
        if health.is_quarantined() || !inner.raft_node.is_leader(Leadership::Active) {
            return;
        }
        let own_report = HealthReport {
            opened_at_index: inner.state.applier.opened_at_index(),
            ..health.report()
        };
        let all = [(&inner.peer.id, &own_report)].into_iter().chain(reports);
        let is_requested = all.clone().any(|(_, report)| report.is_suspect);
        let nodes: Vec<Participant<'_>> = all
            .filter(|(_, report)| report.quarantine.is_none())
            .map(|(id, report)| Participant {
                id: *id,
                is_voter: members
                    .iter()
                    .any(|member| member.peer.id == *id && member.is_active_voter()),
                opened_at_index: report.opened_at_index,
                report: &report.pass,
            })
            .collect();
        let bytes_max = inner.config.verify_range_bytes;
        let entry = match self.coordinator.decide(&nodes, bytes_max, Instant::now()) {
            PassAction::Propose(entry) => entry,
            PassAction::Idle if self.take_request(is_requested) || self.is_pass_due(inner) => VerifyEntry {
                bytes_max,
                ..VerifyEntry::default()
            },
            PassAction::Idle | PassAction::Wait => return,
        };
        let command = Command::new(Some(CommandAction::Verify(entry)));
        match inner.writer.propose(command, inner.config.progress_timeout()).await {
            Ok(reply) => self.coordinator.record_entry(reply.index),
            Err(error) => warn!(%error, "could not propose the next range of a verification; will retry"),
        }
    }

    /// Returns whether a node's request for a verification is granted now, and if so, starts the delay for the next one.
    fn take_request(&mut self, is_requested: bool) -> bool {
        let is_recent = |at: Instant| at.elapsed() < REQUESTED_VERIFICATION_INTERVAL_MIN;
        let is_granted = is_requested && !self.verification_requested_at.is_some_and(is_recent);
        if is_granted {
            self.verification_requested_at = Some(Instant::now());
        }
        is_granted
    }

    fn is_pass_due(&self, inner: &Inner) -> bool {
        self.schedule.is_due(Instant::now()) || inner.health.verifier.is_pass_queued()
    }
}

/// Compares the reports of all nodes, and quarantines this node if it has diverged. Returns the
/// differences.
fn compare_reports(inner: &Arc<Inner>, round: &PeerReports) -> Vec<Finding> {
    fault!(NoComparison, return Vec::new());
    let reports = &round.reports;
    let health = &inner.health;
    let mut state_hashes: BTreeMap<_, _> = reports
        .iter()
        .filter(|(_, report)| report.quarantine.is_none())
        .map(|(id, report)| (*id, report.hashes()))
        .collect();
    let epoch = health.state_hashes.epoch();
    let own_report = health.report();
    let all = reports.iter().chain([(&inner.peer.id, &own_report)]);
    let roots: BTreeMap<NodeId, NodeId> = all
        .clone()
        .filter_map(|(id, report)| Some((*id, NodeId(report.root?))))
        .collect();
    let copies = all
        .filter_map(|(id, report)| Some((*id, NodeId(report.source?))))
        .collect();
    if own_report.quarantine.is_none() {
        state_hashes.insert(inner.peer.id, own_report.hashes());
    }
    let voters = round.voters().collect();
    let result = compare_hashes(&QuorumView::new(voters, &copies).merge_groups(&roots), &state_hashes);
    let mut findings = Vec::new();
    for (node, (point, majority)) in &result.minority {
        let name = round.format_name(*node);
        let description = format!(
            "{} on node {name} differs from the majority ({})",
            format_hash_point(*point),
            round.format_names(majority)
        );
        findings.push(Finding::new(ProblemKind::ReplicaDiverged, description).with_node(&name));
    }
    if let Some(point) = result.tie {
        let description = describe_tie(round, point, &state_hashes, &copies);
        findings.push(Finding::new(ProblemKind::ReplicaDiverged, description).with_subject("tie"));
    }
    if result.confirmed.contains_key(&inner.peer.id) {
        health.mark_confirmed(epoch);
    }
    if let Some((point, majority)) = result.minority.get(&inner.peer.id) {
        let reason = format!(
            "{} differs from the majority ({})",
            format_hash_point(*point),
            round.format_names(majority)
        );
        health.quarantine.enter(inner.databases.current().number(), &reason);
    }
    findings
}

/// Returns a finding if this node and the members that responded run different versions of Quorlite or SQLite.
fn find_version_mismatch(inner: &Inner, round: &PeerReports) -> Option<Finding> {
    let mut versions = BTreeMap::from([(
        (RELEASE, inner.config.sqlite_version.as_str()),
        BTreeSet::from([inner.peer.id]),
    )]);
    for (id, report) in &round.reports {
        versions
            .entry((report.release.as_str(), report.sqlite_version.as_str()))
            .or_default()
            .insert(*id);
    }
    let groups = versions
        .iter()
        .map(|((release, sqlite), nodes)| format!("v{release} with SQLite {sqlite} on {}", round.format_names(nodes)));
    (versions.len() > 1).then(|| Finding::new(ProblemKind::VersionMismatch, Vec::from_iter(groups).join("; ")))
}

/// Asks the leader to reset the change feed if this node's quarantine has ended without a reset. After a failure, the
/// next consistency check tries again.
async fn reset_feed_if_pending(raft_node: &RaftNode) {
    let health = &raft_node.health;
    let count = health.pending_feed_reset.count();
    if count == 0 || health.is_quarantined() {
        return;
    }
    let Some(leader) = raft_node.leader() else { return };
    match control::request_feed_reset(raft_node, &leader).await {
        Ok(()) => health.pending_feed_reset.clear(count),
        Err(error) => warn!(%error, "could not reset the change feed after this node's quarantine; will retry"),
    }
}

/// Passes on what the peers' reports imply for the writes that this node may propose.
fn update_write_restrictions(inner: &Inner, members: &[ClusterMember], reports: &BTreeMap<NodeId, HealthReport>) {
    let voters = members.iter().filter(|member| member.is_active_voter());
    let own_limit = inner.config.limits.entry_memory_max;
    let memory_limit = |member: &ClusterMember| {
        reports
            .get(&member.peer.id)
            .map_or(own_limit, |report| report.entry_memory_max)
    };
    inner
        .proposal_queue
        .set_voter_memory_limits(voters.map(memory_limit).collect());
    let crashes = reports.values().flat_map(|report| &report.request_crashes);
    let environment = &inner.environment;
    environment
        .crash_guard
        .merge_request_crashes(crashes, environment.clock.now_us());
}

/// Quarantines this node if it is still applying an entry that other voters have finished in a fraction of the time.
///
/// The leader's execution of a write proves only that the write terminates on the leader's database. For example, a
/// recursive query can loop forever on a replica with one corrupt row, and that replica would never reach the next hash
/// comparison.
fn quarantine_if_too_slow(inner: &Inner, members: &[ClusterMember], reports: &BTreeMap<NodeId, HealthReport>) {
    let applying = inner.state.applier.applying();
    // An entry that is paused, e.g. until disk space is available, is not treated as too slow. A resync would not help,
    // because it needs even more disk space.
    if inner.state.apply_wait.reason().is_some() {
        return;
    }
    let Some((index, since)) = applying else {
        return;
    };
    let voters = members.iter().filter(|member| member.is_active_voter());
    // A voter that has restarted or resynced since the entry does not know how long the entry took.
    let slowest_peer = voters
        .filter_map(|member| reports.get(&member.peer.id))
        .filter(|report| report.opened_at_index < index && index <= report.applied && report.quarantine.is_none())
        .map(|report| Duration::from_millis(report.apply_time_max_ms))
        .max();
    let time_max = slowest_peer.map(|time| (time * SLOW_APPLY_FACTOR).max(inner.config.slow_apply_time_min));
    if time_max.is_some_and(|time_max| since.elapsed() > time_max) {
        let reason = format!(
            "entry {index} has been running for {} s, far longer than on the other voters",
            since.elapsed().as_secs()
        );
        let generation = inner.databases.current().number();
        // A resync may have replaced the database in the meantime.
        inner.state.applier.run_if_still_applying((index, since), || {
            inner.health.quarantine.enter(generation, &reason);
        });
    }
}

/// Returns whether this node should replace its database: either the node is quarantined, or it is blocked on an entry
/// that the leader has applied.
fn needs_resync(raft_node: &RaftNode) -> bool {
    let health = &raft_node.health;
    let has_applied = |index| {
        raft_node.leader().is_some_and(|leader| {
            health
                .peers()
                .get(leader.id)
                .is_some_and(|report| report.has_applied(index))
        })
    };
    health.is_quarantined() || raft_node.state.apply_wait.blocked_index().is_some_and(has_applied)
}

/// Resyncs from the leader, retrying with exponential backoff until it succeeds or is no longer needed.
async fn resync(inner: Weak<Inner>) {
    let mut backoff = Backoff::new(RESYNC_BACKOFF_MIN, RESYNC_BACKOFF_MAX);
    loop {
        let delay = backoff.next_delay();
        {
            let Some(inner) = inner.upgrade() else { return };
            let raft_node = &inner.raft_node;
            let is_finished = !needs_resync(raft_node) || *inner.closing.borrow();
            if is_finished || raft_node.state.stopped.borrow().is_some() {
                return;
            }
            if let Some(leader) = raft_node.leader().filter(|leader| leader.id != raft_node.id()) {
                let mut closing = inner.closing.subscribe();
                let fetched = tokio::select! {
                    fetched = snapshot::resync(raft_node, &leader) => fetched,
                    // Abort promptly, because `Node::shutdown` waits for the partial database to be removed.
                    _ = closing.wait_for(|closing| *closing) => return,
                };
                match fetched {
                    Ok(()) => return,
                    Err(error) => warn!(
                        leader = %leader.name,
                        error = error_chain(&error),
                        again_in = ?delay,
                        "could not resync from leader"
                    ),
                }
            }
        }
        tokio::time::sleep(delay).await;
    }
}

/// Describes a hash mismatch that no majority resolves, and lists the groups of nodes that agree.
fn describe_tie(
    round: &PeerReports,
    point: HashPoint,
    state_hashes: &BTreeMap<NodeId, Vec<StateHash>>,
    copies: &BTreeMap<NodeId, NodeId>,
) -> String {
    let mut groups: BTreeMap<u64, BTreeSet<NodeId>> = BTreeMap::new();
    for (node, state_hashes) in state_hashes {
        for state_hash in state_hashes
            .iter()
            .filter(|state_hash| (state_hash.kind, state_hash.index) == point)
        {
            groups.entry(state_hash.hash).or_default().insert(*node);
        }
    }
    let groups: Vec<String> = groups.values().map(|nodes| round.format_names(nodes)).collect();
    let name = |node: &NodeId| round.format_name(*node);
    let copies = copies.iter().map(|(copy, source)| {
        let copy = name(copy);
        let source = name(source);
        format!("; {copy} received its database from {source}, so they count as one vote")
    });
    format!(
        "{} differs between nodes and there is no majority: ({}){}",
        format_hash_point(point),
        groups.join(") versus ("),
        copies.collect::<String>()
    )
}

fn format_hash_point(point: HashPoint) -> String {
    let (kind, index) = point;
    format!("{} at index {index}", describe_hash_kind(kind))
}

/// The result of comparing the replicas' hashes.
#[derive(Debug, Default, PartialEq, Eq)]
struct HashComparison {
    /// The diverged nodes. Each maps to its first mismatching hash and to the nodes that form the majority for that
    /// hash.
    minority: BTreeMap<NodeId, (HashPoint, BTreeSet<NodeId>)>,
    /// The first mismatch that no majority resolves.
    tie: Option<HashPoint>,
    /// Nodes that matched the majority in a verification, each with the index of the latest such verification.
    confirmed: BTreeMap<NodeId, u64>,
}

/// Identifies a hash by its kind and log index.
type HashPoint = (HashKind, u64);

/// Compares the hashes in `reports` and determines which nodes have diverged. A node has diverged if a majority of
/// voters agree on a different hash.
///
/// Invariants:
///
/// * A decision requires a majority of all voters, not just of the voters that responded.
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
fn compare_hashes(quorum_view: &QuorumView, reports: &BTreeMap<NodeId, Vec<StateHash>>) -> HashComparison {
    let mut points: BTreeMap<HashPoint, NodesByHash> = BTreeMap::new();
    for (node, state_hashes) in reports {
        for state_hash in state_hashes {
            let hashes = points.entry((state_hash.kind, state_hash.index)).or_default();
            hashes.entry(state_hash.hash).or_default().insert(*node);
        }
    }
    let mut result = HashComparison::default();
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
struct QuorumView {
    voters: BTreeSet<NodeId>,
    /// Maps each node to a node that represents its group. Nodes are in the same group if their databases are
    /// unverified copies of each other.
    origins: BTreeMap<NodeId, NodeId>,
}

impl QuorumView {
    /// Groups `voters` by the origin of their databases. `copies` maps a node to the peer that sent it its database,
    /// for as long as no verification has confirmed that database.
    fn new(voters: BTreeSet<NodeId>, copies: &BTreeMap<NodeId, NodeId>) -> Self {
        let origins = voters.iter().map(|node| (*node, *node)).collect();
        Self { voters, origins }.merge_groups(copies)
    }

    /// Merges the group of each node in `copies` with the group of the node that it maps to.
    fn merge_groups(mut self, copies: &BTreeMap<NodeId, NodeId>) -> Self {
        for (copy, source) in copies {
            let from = *self.origins.entry(*copy).or_insert(*copy);
            let into = *self.origins.entry(*source).or_insert(*source);
            let moved = self.origins.values_mut().filter(|origin| **origin == from);
            moved.for_each(|origin| *origin = into);
        }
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
        let missing = self.voters.len() - reported;
        let origins = hashes
            .values()
            .map(|nodes| self.count_independent_votes(nodes))
            .sum::<usize>()
            + missing;
        2 * (self.count_votes(nodes) + more) > self.voters.len()
            && 2 * (self.count_independent_votes(nodes) + more) > origins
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

/// A persistent schedule for recurring work such as verification. The next run is due one interval after the last run,
/// even across restarts.
///
/// The wall-clock time of the last run is stored in a file in the data directory. A clock jump can make the next run
/// early, or delay it once by up to an interval. A power failure can have the same effect, because the file is not
/// fsynced. This is deliberate: a failed fsync would have to stop the node (invariant D5), and the file is not
/// important enough for that.
#[derive(Debug)]
pub(crate) struct PersistentSchedule {
    path: PathBuf,
    /// Time between runs. Zero disables the schedule.
    interval: Duration,
    /// When this process last started a run, or when the schedule was opened if there has been no run since.
    last: Instant,
    /// How much of the interval had already elapsed at `last`.
    elapsed: Duration,
}

impl PersistentSchedule {
    /// Loads the schedule from `file` in the data directory `dir`. `now_us` is the wall-clock time that corresponds to
    /// `now`.
    pub(crate) fn open(dir: &Path, file: &str, interval: Duration, now: Instant, now_us: i64) -> Self {
        let path = dir.join(file);
        let found: Option<LastRun> = SCHEDULE_FORMAT.read(&path).unwrap_or_else(|error| {
            warn!(%error, file, "could not read the time when a scheduled task last ran");
            None
        });
        let mut schedule = Self {
            path,
            interval,
            last: now,
            elapsed: Duration::ZERO,
        };
        match found {
            Some(last_run) if last_run.at_us <= now_us => {
                schedule.elapsed = Duration::from_micros(now_us.abs_diff(last_run.at_us)).min(interval);
            }
            // Overwrite a timestamp in the future, which would otherwise postpone the next run at every startup.
            Some(_) | None => schedule.save_last_run(now_us),
        }
        schedule
    }

    /// Returns whether the next run is due at `now`.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        !self.interval.is_zero() && self.elapsed + now.duration_since(self.last) >= self.interval
    }

    /// Records that a run started at `last`. Does nothing if `last` is `None` or is not later than the recorded run.
    /// `now_us` is the current wall-clock time.
    pub(crate) fn record_run(&mut self, last: Option<Instant>, now_us: i64) {
        if let Some(last) = last.filter(|last| *last > self.last) {
            self.last = last;
            self.elapsed = Duration::ZERO;
            self.save_last_run(now_us);
        }
    }

    fn save_last_run(&self, at_us: i64) {
        if let Err(error) = SCHEDULE_FORMAT.write_unsynced(&self.path, &LastRun { at_us }) {
            warn!(%error, "could not save the time when a scheduled task last ran; a restart will delay the task's next run");
        }
    }
}

pub(crate) const SCHEDULE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLVRF",
    version: 1,
};

/// The contents of a schedule file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct LastRun {
    /// When the last run started, or when the schedule was created, in microseconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    at_us: i64,
}
