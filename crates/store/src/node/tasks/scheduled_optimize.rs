//! Refreshes outdated planner statistics on a schedule (`-auto-optimize-int`).
//!
//! The schedule survives restarts. A run that is due on a follower happens when that node becomes the leader, so frequent
//! leader changes cannot postpone it forever.

use std::sync::Arc;

use apply::ApplyStatus;
use metrics::{Counter, Gauge};
use tokio::time::Instant;
use tracing::warn;

use crate::environment::Clock;
use crate::member::Leadership;
use crate::node::components::Components;
use crate::node::optimizer::Optimizer;
use crate::node::tasks::schedule::{PersistentSchedule, SCHEDULE_CHECK_INTERVAL, SCHEDULED_STATEMENT_TIMEOUT};
use crate::node::tasks::spawner::Task;
use crate::raft::RaftNode;

pub(super) struct ScheduledOptimize {
    raft_node: Arc<RaftNode>,
    clock: Arc<dyn Clock>,
    optimizer: Optimizer,
    applier: Arc<ApplyStatus>,
    schedule: PersistentSchedule,
    successes: Counter,
    failures: Counter,
    last_duration_ms: Gauge,
}

impl Task for ScheduledOptimize {
    async fn run(&mut self) {
        loop {
            tokio::time::sleep(SCHEDULE_CHECK_INTERVAL).await;
            let started_at = Instant::now();
            let can_write = self.raft_node.is_leader(Leadership::Current) && !self.applier.pauses_writes();
            if !can_write || !self.schedule.is_due(started_at) {
                continue;
            }
            self.schedule.record_run(Some(started_at), self.clock.now_us());
            if let Err(error) = self.optimizer.optimize(SCHEDULED_STATEMENT_TIMEOUT).await {
                warn!(%error, "scheduled optimization failed; retrying at the next interval");
                self.failures.inc();
            } else {
                self.successes.inc();
            }
            self.last_duration_ms.set(started_at.elapsed().as_millis() as u64);
        }
    }
}

impl ScheduledOptimize {
    pub(super) fn new(components: &Components, optimizer: Optimizer) -> Self {
        let clock = components.environment.clock.clone();
        let registry = &components.environment.metrics;
        let (dir, interval) = (&components.config.dir, components.config.optimize_interval);
        let runs = registry.counter_family(
            "quorlite_auto_optimizes_total",
            "Total number of scheduled checks of the planner statistics, by outcome.",
        );
        Self {
            raft_node: components.consensus.node.clone(),
            optimizer,
            applier: components.state.applier.clone(),
            schedule: PersistentSchedule::open(dir, "optimized", interval, Instant::now(), clock.now_us()),
            clock,
            successes: runs.with_labels(&[("outcome", "ok")]),
            failures: runs.with_labels(&[("outcome", "failed")]),
            last_duration_ms: registry.gauge(
                "quorlite_auto_optimize_last_duration_milliseconds",
                "Duration of the last scheduled check of the planner statistics, including its ANALYZE statements.",
            ),
        }
    }
}
