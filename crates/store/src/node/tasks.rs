//! The node's background tasks.
//!
//! Each task is a struct that owns its state, and holds only the parts of the node that it uses. One task collects the
//! peers' health reports, and the tasks that depend on other nodes subscribe to them:
//!
//! ```text
//!                       ┌─► divergence        quarantine, resync and verification
//!                       ├─► only_copy         flushes a result that another voter could not reproduce
//!                       ├─► clocks            clock skew
//!  peers ──► reports ───┼─► extensions        enables the set that all members have
//!                       ├─► change_capture    enables capture on request, and shares the delivery index
//!                       ├─► sqlite_versions   verifies the replicas after a rolling upgrade
//!                       ├─► users             reports nodes with different users
//!                       └─► write_limits      the voters' memory limits, and requests that crashed a leader
//! ```
//!
//! `maintenance` observes this node several times per second. `scheduled_vacuum` runs VACUUM, and `scheduled_optimize`
//! runs ANALYZE. `evidence` stores the voters' floors and the leaders' histories. `cluster_version` finishes a rolling
//! upgrade.

use std::sync::Arc;

use tokio::sync::watch;

use crate::events::{Event, EventKind};
use crate::member::Leadership;
use crate::node::changes::ChangeCapture;
use crate::node::components::Components;
use crate::node::handover::Handover;
use crate::node::log_space::LogSpace;
use crate::node::optimizer::Optimizer;
use crate::node::readiness::Readiness;
use crate::node::tasks::change_capture::CaptureMonitor;
use crate::node::tasks::clocks::SkewMonitor;
use crate::node::tasks::cluster_version::VersionUpgrade;
use crate::node::tasks::divergence::DivergenceMonitor;
use crate::node::tasks::evidence::EvidenceWriter;
use crate::node::tasks::extensions::ExtensionMonitor;
use crate::node::tasks::maintenance::Maintenance;
use crate::node::tasks::only_copy::OnlyCopyGuard;
use crate::node::tasks::reports::ReportCollector;
use crate::node::tasks::scheduled_optimize::ScheduledOptimize;
use crate::node::tasks::scheduled_vacuum::ScheduledVacuum;
use crate::node::tasks::spawner::Spawner;
use crate::node::tasks::sqlite_versions::VersionMonitor;
use crate::node::tasks::users::UsersMonitor;
use crate::node::tasks::write_limits::WriteLimits;
use crate::node::write_lock::WriteLock;
use crate::node::writer::Writer;
use crate::raft::{Consensus, RaftNode};
use crate::supervisor::restart_on_panic;

mod change_capture;
mod clocks;
mod cluster_version;
mod divergence;
mod downtime;
mod evidence;
mod extensions;
mod leader_monitor;
mod leadership;
mod maintenance;
mod observer;
mod only_copy;
mod problem_checks;
mod progress;
mod reports;
mod retention;
pub(crate) mod schedule;
mod scheduled_optimize;
mod scheduled_vacuum;
mod spawner;
mod sqlite_versions;
mod users;
mod write_limits;

/// What the tasks share with the node's handles.
pub(super) struct TaskHandles {
    pub writer: Writer,
    pub handover: Handover,
    pub optimizer: Optimizer,
    pub readiness: Readiness,
    pub change_capture: ChangeCapture,
    pub log_space: Arc<LogSpace>,
    /// Receives the reason why a change of the enabled extensions is pending, if one is.
    pub pending_extensions: watch::Sender<Option<String>>,
}

/// Starts the background tasks. The proposer must be running already.
pub(super) async fn start(components: &Components, handles: TaskHandles) {
    let started = Event::info(EventKind::Startup, format!("{} started", components.peer.name));
    components.state.events.record(started);
    start_raft_tasks(&components.consensus, components.write_lock.clone());

    let writer = handles.writer;
    let spawner = Spawner::new(components);
    let upgrade = VersionUpgrade::new(components, writer.clone(), handles.readiness.clone());
    spawner.spawn("cluster-version", upgrade);
    let maintenance = Maintenance::new(
        components,
        writer.clone(),
        handles.handover,
        handles.readiness,
        handles.log_space,
    );
    spawner.spawn("maintenance", maintenance);
    spawner.spawn("evidence", EvidenceWriter::new(components));
    if !components.config.vacuum_interval.is_zero() {
        spawner.spawn("scheduled-vacuum", ScheduledVacuum::new(components, writer.clone()));
    }
    if !components.config.optimize_interval.is_zero() {
        spawner.spawn(
            "scheduled-optimize",
            ScheduledOptimize::new(components, handles.optimizer),
        );
    }

    let collector = ReportCollector::new(components);
    let mut extensions = ExtensionMonitor::new(components, writer.clone(), handles.pending_extensions);
    let capture = CaptureMonitor::new(components, handles.change_capture);
    spawner.spawn(
        "divergence",
        collector.subscribe(DivergenceMonitor::new(components, writer)),
    );
    spawner.spawn("only-copy", collector.subscribe(OnlyCopyGuard::new(components)));
    spawner.spawn("clocks", collector.subscribe(SkewMonitor::new(components)));
    spawner.spawn("users", collector.subscribe(UsersMonitor::new(components)));
    spawner.spawn("change-capture", collector.subscribe(capture));
    spawner.spawn("sqlite-versions", collector.subscribe(VersionMonitor::new(components)));
    spawner.spawn("write-limits", collector.subscribe(WriteLimits::new(components)));
    extensions.enable_if_single_node().await;
    spawner.spawn("extensions", collector.subscribe(extensions));
    spawner.spawn("peer-reports", collector);
}

/// Starts the tasks that end when Raft stops.
fn start_raft_tasks(consensus: &Consensus, write_lock: Arc<WriteLock>) {
    let monitored = consensus.node.clone();
    tokio::spawn(restart_on_panic("raft-monitor", move || {
        stop_on_raft_exit(monitored.clone())
    }));
    let elections = consensus.elections.clone();
    tokio::spawn(restart_on_panic("heartbeats", move || elections.clone().run_timer()));
    tokio::spawn(revoke_lock_after_each_term(consensus.node.clone(), write_lock));
}

/// A former leader's lock excludes no writer, and would only delay the writers of a later term.
async fn revoke_lock_after_each_term(raft_node: Arc<RaftNode>, write_lock: Arc<WriteLock>) {
    let is_elected_or_stopped = |_: &_| raft_node.is_leader(Leadership::Elected) || raft_node.check_running().is_err();
    while raft_node.check_running().is_ok() {
        raft_node.wait_for_leader_state(is_elected_or_stopped).await;
        if let Ok(term) = raft_node.require_leadership(Leadership::Elected) {
            term.wait_for_end().await;
        }
        write_lock.revoke();
    }
}

/// Stops the node if Raft exits unexpectedly.
async fn stop_on_raft_exit(raft_node: Arc<RaftNode>) {
    if let Some(reason) = raft_node.wait_stopped().await {
        // Shut openraft down first, because `NodeState::stop` makes other tasks abandon their pending calls to
        // openraft.
        raft_node.shutdown().await;
        raft_node.state.stop(reason);
    }
}
