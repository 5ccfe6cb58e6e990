//! Sends writes that time out or are canceled. A write that is reported as discarded must leave no trace, not even of
//! the statements that had finished (invariant D13).

use std::pin::pin;
use std::time::Duration;

use protocol::request::{RequestKind, Statement};
use store::Error;
use tokio::time::timeout;

use super::api::{HttpOutcome, post_statements};
use super::{REQUEST_TIMEOUT, SimClient, is_definite_rejection, untrusted_outcome};
use crate::history::{Effect, Outcome, RecordedWrite, WriteId};
use crate::workload;

/// A statement that takes several hundred simulated milliseconds. The simulator counts 4,096 steps of SQLite's virtual
/// machine as one millisecond.
const SLOW_SQL: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<100000) \
                        INSERT INTO bulk(data) SELECT zeroblob(1) FROM n WHERE i%500=0";

impl SimClient {
    /// Sends an insert that times out or is canceled, and records it in the history.
    pub(super) async fn run_interrupted_write(&mut self) {
        self.sequence += 1;
        let id = WriteId {
            client: self.id,
            sequence: self.sequence,
        };
        let statements = workload::write_statements(id, Effect::Row);
        let begin = self.world.trace.next_logical_time();
        let outcome = match self.rng.one_in(2) {
            true => self.send_write_that_times_out(statements).await,
            false => self.cancel_write(statements).await,
        };
        // The write may finish before it can be canceled. Record its index, so that this client's later session
        // (read-your-writes) reads include it.
        if let Outcome::Acknowledged { index, .. } = outcome {
            self.seen_index = self.seen_index.max(index);
        }
        let line = format!("interrupted write {}-{}: {outcome:?}", id.client, id.sequence);
        self.world.trace.record_line(&format!("c{}", self.id), line);
        self.world.history.record_write(RecordedWrite {
            id,
            effect: Effect::Row,
            begin,
            end: self.world.trace.next_logical_time(),
            outcome,
        });
    }

    /// Sends `statements`, followed by [`SLOW_SQL`], to any node with a timeout that is too short for the slow
    /// statement. The request must time out and have no effect, so the outcome is recorded as rejected regardless of
    /// the response.
    async fn send_write_that_times_out(&mut self, mut statements: Vec<Statement>) -> Outcome {
        statements.push(Statement::new(SLOW_SQL));
        let (timeout_ms, is_atomic) = (self.rng.between(1, 20), self.rng.one_in(2));
        let path = format!("/db/execute?timeout=3s&db_timeout={timeout_ms}ms&atomic={is_atomic}");
        let machine = self.pick_machine();
        let sent = post_statements(&self.world, machine, (&path, &statements, None), REQUEST_TIMEOUT);
        if let HttpOutcome::Response(response) = sent.await {
            let body = String::from_utf8_lossy(&response.body);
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
    async fn cancel_write(&mut self, mut statements: Vec<Statement>) -> Outcome {
        let Some(running) = self.world.machines[self.leader_hint].running() else {
            return Outcome::Rejected;
        };
        let (node, marker) = (&running.node, format!(" -- cancel {}-{}", self.id, self.sequence));
        statements[0].sql.push_str(&marker);
        let mut write = pin!(node.write(node.stamp(statements, RequestKind::Execute, true), REQUEST_TIMEOUT));
        let result = if let Ok(result) = timeout(Duration::from_millis(self.rng.below(3)), &mut write).await {
            result
        } else if self.rng.one_in(3) {
            return Outcome::Unknown;
        } else {
            let own = node
                .active_writes()
                .into_iter()
                .find(|write| write.sql.contains(&marker));
            let is_canceled = own.is_some_and(|write| node.cancel_write(write.id));
            let result = tokio::select! {
                biased;
                _ = running.process.crashed() => return Outcome::Unknown,
                result = write => result,
            };
            if is_canceled != matches!(result, Err(Error::WriteCanceled)) {
                self.world.fail(format!(
                    "canceling a write returned {is_canceled}, but its result is {result:?}"
                ));
            }
            self.world.counts.add_amount("writes canceled", is_canceled.into());
            result
        };
        match result {
            _ if !running.process.is_alive() => Outcome::Unknown,
            Ok(reply) => untrusted_outcome(&reply, Effect::Row),
            Err(error) if is_definite_rejection(&error) => Outcome::Rejected,
            Err(_) => Outcome::Unknown,
        }
    }
}
