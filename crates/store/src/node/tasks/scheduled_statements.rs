//! Runs VACUUM and ANALYZE on a schedule (`-auto-vacuum-int`, `-auto-optimize-int`).
//!
//! The leader proposes them like client writes. Every node records in its data directory when it last applied each
//! statement, regardless of who requested it. The schedule therefore survives leader changes and restarts.

use std::sync::Arc;
use std::time::Duration;

use apply::{ApplyStatus, MaintenanceTimes};
use protocol::request::{OutcomeKind, RequestKind, Statement};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::environment::Clock;
use crate::member::Leadership;
use crate::node::components::Components;
use crate::node::tasks::schedule::PersistentSchedule;
use crate::node::tasks::spawner::Task;
use crate::node::writer::Writer;
use crate::raft::RaftNode;

/// How often to check whether a scheduled VACUUM or ANALYZE is due.
const SCHEDULE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a scheduled statement may wait for other writes and for a quorum.
const SCHEDULED_STATEMENT_TIMEOUT: Duration = Duration::from_secs(3600);

pub(super) struct ScheduledStatements {
    raft_node: Arc<RaftNode>,
    clock: Arc<dyn Clock>,
    writer: Writer,
    applier: Arc<ApplyStatus>,
    jobs: Vec<ScheduledStatement>,
}

/// A statement that runs periodically on all nodes.
struct ScheduledStatement {
    statement: &'static str,
    schedule: PersistentSchedule,
    /// Selects this statement's field of [`MaintenanceTimes`], i.e. when this process last applied the statement.
    last_applied_at: fn(&MaintenanceTimes) -> Option<Instant>,
}

impl Task for ScheduledStatements {
    /// Returns immediately if nothing is scheduled.
    async fn run(&mut self) {
        while !self.jobs.is_empty() {
            tokio::time::sleep(SCHEDULE_CHECK_INTERVAL).await;
            for job in &mut self.jobs {
                let last = (job.last_applied_at)(&self.applier.last_maintenance());
                job.schedule.record_run(last, self.clock.now_us());
                if !self.raft_node.is_leader(Leadership::Current) || !job.schedule.is_due(Instant::now()) {
                    continue;
                }
                let statement = job.statement;
                info!(statement, "running scheduled statement");
                if let Err(error) = execute(&self.writer, statement).await {
                    warn!(
                        statement,
                        error, "scheduled statement failed; retrying at the next interval"
                    );
                    job.schedule.record_run(Some(Instant::now()), self.clock.now_us());
                }
            }
        }
    }
}

impl ScheduledStatements {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        let now = Instant::now();
        let now_us = components.environment.clock.now_us();
        let config = &components.config;
        let job = |statement, file, interval, last| ScheduledStatement {
            statement,
            schedule: PersistentSchedule::open(&config.dir, file, interval, now, now_us),
            last_applied_at: last,
        };
        let mut jobs = Vec::new();
        if !config.vacuum_interval.is_zero() {
            jobs.push(job("VACUUM", "vacuumed", config.vacuum_interval, |last| last.vacuum));
        }
        if !config.analyze_interval.is_zero() {
            jobs.push(job("ANALYZE", "analyzed", config.analyze_interval, |last| last.analyze));
        }
        Self {
            raft_node: components.consensus.node.clone(),
            clock: components.environment.clock.clone(),
            writer,
            applier: components.state.applier.clone(),
            jobs,
        }
    }
}

/// Proposes `statement` as a write, and returns the error message if it fails.
async fn execute(writer: &Writer, statement: &str) -> Result<(), String> {
    let write = writer.stamp(vec![Statement::new(statement)], RequestKind::Execute, true);
    let reply = writer.write(write, SCHEDULED_STATEMENT_TIMEOUT).await;
    let reply = reply.map_err(|error| error.to_string())?;
    let outcome = reply.outcomes.into_iter().next().and_then(|outcome| outcome.kind);
    match (reply.error, outcome) {
        (Some(failure), _) => Err(failure.message),
        (None, Some(OutcomeKind::Error(error))) => Err(error.message),
        (None, _) => Ok(()),
    }
}
