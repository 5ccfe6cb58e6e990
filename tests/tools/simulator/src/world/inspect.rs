//! Checks each node's health reports against the faults that were injected.
//!
//! Every quarantine and every report of divergence or corruption must be explained by an injected fault, so a false
//! positive fails the run. This module also tracks
//! how corruption spreads when a corrupt leader sends its database to a follower.

use std::ffi::OsString;
use std::slice;
use std::sync::atomic::Ordering;
use std::time::Duration;

use store::Node;
use store::health::DatabaseHealth;
use store::health::state_hash::INTACT;
use store::member::{Leadership, NodeId};
use store::node::status::NodeStatus;
use store::problems::{Problem, ProblemKind};

use super::World;
use crate::corruption;
use crate::corruption::Trust;
use crate::differences::monitor;
use crate::machine::Machine;
use crate::network::MachineId;
use crate::plan::SimWorkload;

/// The number of polls for which a former leader still counts as a possible sender of a follower's new database.
const RECENT_LEADER_POLLS: u64 = 10;

/// Maximum time after the last corruption was repaired during which a report of it is still legitimate. A report can be
/// late because its node may have been paused or partitioned.
const REPORT_DELAY_MAX: Duration = Duration::from_secs(10);

/// The state of a machine at the last poll.
#[derive(Default)]
pub(super) struct ObservedState {
    /// The name of the machine's process.
    process: String,
    /// The ID of the machine's node, and the generation of that node's database.
    generation: Option<(NodeId, OsString)>,
    /// The divergence and corruption that the node was reporting.
    data_problems: Vec<Problem>,
    quarantines: u64,
    resyncs: u64,
    /// The number of reads that have failed a page checksum.
    mismatch_count: u64,
    /// The index of the last verification.
    verified_index: u64,
    /// The index at which the last unfinished verification began, and the process in which it was first seen.
    unfinished_pass: Option<(u64, String)>,
    /// Remaining polls for which the machine counts as a recent leader.
    leader_polls_left: u64,
}

impl World {
    /// Polls the health of all nodes, updates the corruption tracking, and fails on unexplained problems and quarantines.
    pub(super) fn inspect_nodes(&self) {
        monitor::observe_cluster(self);
        let running = self.machines.iter().filter_map(|it| Some((it, it.running()?)));
        let statuses: Vec<_> = running
            .map(|(machine, running)| {
                (
                    machine,
                    running.node.status(),
                    running.node.is_leader(Leadership::Elected),
                    running.process.name.clone(),
                )
            })
            .collect();
        // Also count a machine as the leader if any node reports it as the leader. This detects a node that became the
        // leader and crashed between two polls.
        let is_leader = |machine: &Machine| {
            statuses.iter().any(|(other, status, is_leader, _)| {
                let follows = status.leader.as_ref().is_some_and(|leader| leader.name == machine.name);
                follows || *is_leader && other.id == machine.id
            })
        };
        let sources: Vec<MachineId> = self
            .machines
            .iter()
            .filter(|machine| self.track_recent_leader(machine.id, is_leader(machine)))
            .map(|machine| machine.id)
            .collect();
        for (machine, status, ..) in &statuses {
            self.track_inherited_corruption(machine, status, &sources);
        }
        for (machine, status, ..) in &statuses {
            let has_alarm = status.health.quarantine.is_some() || status.health.checksums.has_corrupt_page;
            if has_alarm && !machine.is_suspect() && machine.recheck_page_corruption() {
                self.counts.add("corruption rediscovered");
            }
        }
        if self.machines.iter().any(Machine::may_become_suspect) {
            self.record_corruption();
        }
        for (machine, status, _, process) in &statuses {
            self.check_health(machine, status, process);
        }
        for (machine, status, ..) in &statuses {
            let mut healthy = statuses
                .iter()
                .filter(|(other, ..)| other.id != machine.id && !other.is_suspect());
            machine.clear_if_repaired(status, healthy.next().map(|(_, status, ..)| status));
        }
    }

    /// Updates the machine's recent-leader countdown, and returns whether the machine is the leader (`is_leader`) or
    /// recently was. Only a leader sends its database to other nodes.
    fn track_recent_leader(&self, machine: MachineId, is_leader: bool) -> bool {
        let mut observed = self.observed.lock();
        let observed = observed.entry(machine).or_default();
        observed.leader_polls_left = if is_leader {
            RECENT_LEADER_POLLS
        } else {
            observed.leader_polls_left.saturating_sub(1)
        };
        observed.leader_polls_left > 0
    }

    /// Marks a machine's database as suspect (possibly corrupt) if it was just replaced and may have come
    /// from a leader with a suspect database. `sources` lists the current and recent leaders.
    fn track_inherited_corruption(&self, machine: &Machine, status: &NodeStatus, sources: &[MachineId]) {
        let generation = corruption::active_generation(status).map(|generation| (status.peer.id, generation));
        let mut all = self.observed.lock();
        let observed = all.entry(machine.id).or_default();
        let is_same_node = observed
            .generation
            .as_ref()
            .is_some_and(|(id, _)| *id == status.peer.id);
        let is_new = is_same_node && observed.generation != generation;
        observed.generation = generation;
        drop(all);
        let mut others = self.machines.iter().filter(|other| other.id != machine.id);
        let has_inherited = |other: &&Machine| sources.contains(&other.id) && machine.inherit_corruption(other, status);
        if is_new && let Some(source) = others.find(has_inherited) {
            self.counts.add("corruption propagated");
            self.trace.record_line(
                &machine.name,
                format_args!("may have inherited corruption from {}", source.name),
            );
            if self.machines.iter().all(Machine::is_suspect) {
                self.counts.add("corruption propagated to all nodes");
                self.is_all_corrupt.store(true, Ordering::Relaxed);
            }
        }
    }

    /// Resolves `replica_diverged` by resyncing the nodes that may be affected by injected corruption. A real operator
    /// would identify those nodes by comparing them with a backup.
    pub(super) async fn resolve_divergence(&self) {
        let running = self.machines.iter().filter_map(|it| Some((it, it.running()?.node)));
        let running: Vec<_> = running.collect();
        let reports_divergence =
            |(_, node): &(&Machine, Node)| node.monitor().list_problems().iter().any(is_divergence);
        if !running.iter().any(reports_divergence) {
            return;
        }
        // If no node has correct data, keep the leader's data and resync all other nodes.
        let has_healthy = running.iter().any(|(machine, _)| !machine.is_suspect());
        for (machine, node) in &running {
            let needs_resync = if has_healthy {
                machine.is_suspect()
            } else {
                !node.is_leader(Leadership::Elected)
            };
            if needs_resync
                && node.integrity().check_quarantine().is_ok()
                && node.integrity().request_resync().await.is_ok()
            {
                self.counts.add("resynced by an operator");
            }
        }
    }

    /// Returns whether a report of divergence or corruption is currently legitimate, because an injected fault makes the
    /// replicas differ or recently did.
    fn is_data_problem_expected(&self) -> bool {
        let corrupted_at = self.last_corruption_us.load(Ordering::Relaxed);
        let since = Duration::from_micros(self.trace.now_us() - corrupted_at);
        self.is_all_corrupt.load(Ordering::Relaxed) || corrupted_at > 0 && since < REPORT_DELAY_MAX
    }

    /// Returns whether `problem` reports an index that the oracle's SQL has left stale on every node.
    fn is_stale_index(&self, problem: &Problem) -> bool {
        self.plan.workload == SimWorkload::Oracle
            && self.oracle.grammar.lock().can_make_index_stale()
            && problem.name == ProblemKind::DatabaseCorrupt.name()
            && problem.description.contains(" index i")
    }

    /// Fails the run unless each new report of divergence or corruption is explained by an injected fault or by the
    /// workload.
    fn check_data_problems(&self, node: &Node, health: &DatabaseHealth, observed: &mut ObservedState) {
        // A node also reports the corruption that an earlier process has found, until it has verified the repair.
        let has_failed_check = health.integrity_check.is_some_and(|check| check.hash != INTACT);
        let mut problems = node.monitor().list_problems();
        problems.retain(|it| {
            is_divergence(it)
                || it.name == ProblemKind::CommitNotReproduced.name()
                || has_failed_check && it.name == ProblemKind::DatabaseCorrupt.name()
        });
        let previous = std::mem::replace(&mut observed.data_problems, problems.clone());
        for problem in problems
            .iter()
            .filter(|new| !previous.iter().any(|old| old.is_same(new)))
        {
            let description = &problem.description;
            // These problems are reported again after every restart.
            let is_remembered = if problem.name == ProblemKind::CommitNotReproduced.name() {
                self.was_corrupted() || !self.probes.is_empty()
            } else {
                is_divergence(problem) && self.was_corrupted()
            };
            let is_explained = self.is_data_problem_expected()
                || is_remembered
                || self.is_stale_index(problem)
                || self
                    .maintenance
                    .explain_quarantine(&self.machines, description)
                    .is_some();
            if self.plan.has_all_safeguards && !is_explained {
                self.fail(format!(
                    "{} reported an unexplained problem: {description}",
                    observed.process
                ));
            }
        }
    }

    fn check_health(&self, machine: &Machine, status: &NodeStatus, process: &str) {
        let health = &status.health;
        let mut all = self.observed.lock();
        let observed = all.entry(machine.id).or_default();
        if observed.process != process {
            observed.data_problems.clear();
            observed.quarantines = 0;
            observed.resyncs = 0;
            observed.mismatch_count = 0;
            process.clone_into(&mut observed.process);
        }
        // The difference monitor checks the entries that are blocked by their result.
        let is_blocked = status.blocked_entry.is_some() && monitor::find_differing_index(status).is_none();
        if is_blocked && !self.poison.explains_blocked_entry(machine.io_crashes()) {
            self.fail(format!(
                "{process} is blocked on an entry without an injected cause: {:?}",
                status.apply_wait_reason
            ));
        }
        if let Some(running) = machine.running() {
            self.check_data_problems(&running.node, health, observed);
        }
        check_checksums(self, machine, health, observed);
        if health.quarantines > observed.quarantines {
            let reason = &health.last_quarantine;
            self.counts.add("quarantines");
            self.trace
                .record_line(&machine.name, format_args!("is in quarantine: {reason}"));
            if let Some(cause) = self.maintenance.explain_quarantine(slice::from_ref(machine), reason) {
                self.counts.add(cause);
            } else if reason.contains("an operator requested") && self.plan.has_differences() {
                self.counts.add("requested quarantines");
            } else if !status.voter
                && reason.contains("differs from all voters")
                && self.difference_monitor.override_count() > 0
            {
                // The read replica was verified after an override, and before the entry that would have blocked it.
                self.counts.add("overridden results found by a verification");
            } else if health.checksums.mismatch_count > 0 && reason.contains("found an intact database") {
                // A write can replace the corrupt page before the peers report the verification that has found it.
                // `check_checksums` requires an injected cause for that page.
                self.counts.add("quarantines after a corrupt page");
            } else if !machine.is_suspect() && !self.is_all_corrupt.load(Ordering::Relaxed) {
                self.fail(format!(
                    "{process} is in quarantine without an injected cause: {reason}"
                ));
            }
        }
        let resyncs = health.resyncs.saturating_sub(observed.resyncs);
        self.counts.add_amount("resyncs", resyncs);
        if resyncs > 0 && machine.clear_wal_corruption() {
            // Record the time, because other nodes may still report this corruption for a while.
            self.record_corruption();
        }
        let verified = health.content.map_or(0, |mark| mark.index);
        self.count_verifications(health, observed, process);
        observed.quarantines = health.quarantines;
        observed.resyncs = health.resyncs;
        observed.verified_index = verified;
    }

    fn count_verifications(&self, health: &DatabaseHealth, observed: &mut ObservedState, process: &str) {
        let pass_index = health.verification.pass_index;
        if let Some(content) = health.content.filter(|mark| mark.index > observed.verified_index) {
            self.counts.add("verifications");
            if content.index > pass_index {
                self.counts.add("verifications in several ranges");
            }
            let earlier = observed.unfinished_pass.take();
            if earlier.is_some_and(|(index, first)| index == pass_index && first != process && content.index > index) {
                self.counts.add("verifications continued after a restart");
            }
        }
        let is_known = observed
            .unfinished_pass
            .as_ref()
            .is_some_and(|(index, _)| *index == pass_index);
        if health.verification.running.is_some() && !is_known {
            observed.unfinished_pass = Some((pass_index, process.to_owned()));
        }
    }
}

fn is_divergence(problem: &Problem) -> bool {
    problem.name == ProblemKind::ReplicaDiverged.name()
}

/// Fails the run if a node doubts a page or its page checksums without an injected cause.
fn check_checksums(world: &World, machine: &Machine, health: &DatabaseHealth, observed: &mut ObservedState) {
    let checksums = &health.checksums;
    let process = &observed.process;
    if checksums.mismatch_count > std::mem::replace(&mut observed.mismatch_count, checksums.mismatch_count) {
        world.counts.add("corrupt pages found");
        if machine.trust() == Trust::Full && !world.is_data_problem_expected() {
            world.fail(format!(
                "a page of {process} failed its checksum without an injected cause"
            ));
        }
    }
    let may_be_accepted = world.difference_monitor.loss_count() > 0;
    if checksums.is_unconfirmed && !world.was_corrupted() && !machine.has_any_corruption() && !may_be_accepted {
        world.fail(format!(
            "the database of {process} is unconfirmed without an injected cause"
        ));
    }
}
