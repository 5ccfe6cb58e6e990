//! Runs VACUUM on a schedule (`-auto-vacuum-int`).
//!
//! The leader proposes it like a client's write. Every node records in its data directory when it last applied a VACUUM,
//! regardless of who requested it. The schedule therefore survives leader changes and restarts.

use std::sync::Arc;

use apply::ApplyStatus;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::environment::Clock;
use crate::member::Leadership;
use crate::node::components::Components;
use crate::node::tasks::schedule::{PersistentSchedule, SCHEDULE_CHECK_INTERVAL, SCHEDULED_STATEMENT_TIMEOUT};
use crate::node::tasks::spawner::Task;
use crate::node::writer::Writer;
use crate::raft::RaftNode;

pub(super) struct ScheduledVacuum {
    raft_node: Arc<RaftNode>,
    clock: Arc<dyn Clock>,
    writer: Writer,
    applier: Arc<ApplyStatus>,
    schedule: PersistentSchedule,
}

impl Task for ScheduledVacuum {
    async fn run(&mut self) {
        loop {
            tokio::time::sleep(SCHEDULE_CHECK_INTERVAL).await;
            self.schedule
                .record_run(self.applier.last_vacuum(), self.clock.now_us());
            let can_write = self.raft_node.is_leader(Leadership::Current) && !self.applier.pauses_writes();
            if !can_write || !self.schedule.is_due(Instant::now()) {
                continue;
            }
            info!("running scheduled VACUUM");
            if let Err(error) = self.writer.execute_sql("VACUUM", SCHEDULED_STATEMENT_TIMEOUT).await {
                warn!(%error, "scheduled VACUUM failed; retrying at the next interval");
                self.schedule.record_run(Some(Instant::now()), self.clock.now_us());
            }
        }
    }
}

impl ScheduledVacuum {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        let now_us = components.environment.clock.now_us();
        let config = &components.config;
        Self {
            raft_node: components.consensus.node.clone(),
            clock: components.environment.clock.clone(),
            writer,
            applier: components.state.applier.clone(),
            schedule: PersistentSchedule::open(&config.dir, "vacuumed", config.vacuum_interval, Instant::now(), now_us),
        }
    }
}
