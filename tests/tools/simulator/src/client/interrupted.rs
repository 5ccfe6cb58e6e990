//! Sends writes that time out or are canceled. A write that is reported as discarded must leave no trace, not even of
//! the statements that had finished (invariant D13).

use std::pin::pin;
use std::time::Duration;

use protocol::request::{RequestKind, Statement};
use store::Error;
use store::error::DiscardedWrite;
use tokio::time::timeout;

use super::api::{HttpOutcome, make_request, send_request};
use super::{REQUEST_TIMEOUT, SimClient, first_error, is_definite_rejection};
use crate::history::{Effect, Outcome, WriteId};
use crate::workload;

/// A statement that takes several hundred simulated milliseconds. The simulator counts 4,096 steps of SQLite's virtual
/// machine as one millisecond.
const SLOW_SQL: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<100000) \
                        INSERT INTO bulk(data) SELECT zeroblob(1) FROM n WHERE i%500=0";

impl SimClient {
    /// Sends an insert that times out or is canceled, and records it in the history.
    pub(super) async fn run_interrupted_write(&mut self) {
        let id = self.workload.next_write_id();
        let statements = workload::write_statements(id, Effect::Row);
        let begin = self.world.trace.next_logical_time();
        let outcome = if self.rng.one_in(2) {
            self.send_write_that_times_out(statements).await
        } else {
            self.cancel_write(id, statements).await
        };
        self.workload
            .record_write("interrupted write", id, Effect::Row, begin, outcome);
    }

    /// Sends `statements`, followed by [`SLOW_SQL`], to any node with a timeout that is too short for the slow
    /// statement. The request must time out and have no effect, so the outcome is recorded as rejected regardless of
    /// the response.
    async fn send_write_that_times_out(&mut self, mut statements: Vec<Statement>) -> Outcome {
        statements.push(Statement::new(SLOW_SQL));
        let timeout_ms = self.rng.between(1, 20);
        let is_atomic = self.rng.one_in(2);
        let path = format!("/db/execute?timeout=3s&db_timeout={timeout_ms}ms&atomic={is_atomic}");
        let machine = if self.rng.one_in(2) {
            self.workload.transport.leader_hint
        } else {
            self.rng.index(self.world.machines.len())
        };
        let request = make_request(&path, &statements);
        if let HttpOutcome::Response(response) = send_request(&self.world, machine, &request, REQUEST_TIMEOUT).await {
            let body = response.text();
            if body.contains("rows_affected") {
                self.world
                    .fail(format!("a write exceeded its timeout but was applied: {body}"));
            } else if body.contains("execute timeout") {
                self.world.counts.add("writes timed out");
            }
        }
        Outcome::Rejected
    }

    /// Submits `statements` to the leader, and then either cancels the write or disconnects.
    async fn cancel_write(&mut self, id: WriteId, mut statements: Vec<Statement>) -> Outcome {
        let Some(running) = self.world.machines[self.workload.transport.leader_hint].running() else {
            return Outcome::Rejected;
        };
        let node = &running.node;
        let marker = format!(" -- cancel {}-{}", id.client, id.sequence);
        statements[0].sql.push_str(&marker);
        let mut write = pin!(node.writer().write(
            node.writer().stamp(statements, RequestKind::Execute, true),
            REQUEST_TIMEOUT
        ));
        let result = if let Ok(result) = timeout(Duration::from_millis(self.rng.below(3)), &mut write).await {
            result
        } else if self.rng.one_in(3) {
            return Outcome::Unknown;
        } else {
            let own = node
                .proposal_queue()
                .active_writes()
                .into_iter()
                .find(|write| write.sql.contains(&marker));
            let is_canceled = own.is_some_and(|write| node.proposal_queue().cancel_write(write.id));
            let result = tokio::select! {
                biased;
                _ = running.process.crashed() => return Outcome::Unknown,
                result = write => result,
            };
            if is_canceled != matches!(result, Err(Error::Discarded(DiscardedWrite::Canceled))) {
                self.world.fail(format!(
                    "canceling a write returned {is_canceled}, but its result is {result:?}"
                ));
            }
            self.world.counts.add_amount("writes canceled", is_canceled.into());
            result
        };
        match result {
            _ if !running.process.is_alive() => Outcome::Unknown,
            // The leader's database may be corrupt, so an error does not prove that the write failed on the other nodes.
            Ok(reply) if first_error(&reply).is_some() => Outcome::Unknown,
            Ok(reply) => Outcome::Acknowledged {
                index: reply.index,
                value: None,
            },
            Err(error) if is_definite_rejection(&error) => Outcome::Rejected,
            Err(_) => Outcome::Unknown,
        }
    }
}
