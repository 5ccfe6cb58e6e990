//! Connects a workload client to the simulated cluster. A third of its writes and reads use the HTTP API, and the rest
//! call the store directly.
//!
//! A client never receives a response from a crashed process, so a request that was in flight during a crash has an
//! unknown outcome. See [`Trust`] for the results from a database that may be corrupt.

use std::sync::Arc;
use std::time::Duration;

use checkers::json;
use checkers::transport::{
    AttemptResult, NodeChoice, ReadConsistency, ReadResults, StatementResults, TransactionKind, Transport, WriteAttempt,
};
use protocol::request::{
    ClientKey, IdempotencyKey, KeyOrigin, OutcomeKind, ReadLevel, ReplyOutcome, RequestKind, Row, Statement,
    StatementResult,
};
use store::Error;
use store::node::ReadRequest;
use xxhash_rust::xxh3::xxh3_64;

use super::interactive::OpenTransaction;
use super::{REQUEST_TIMEOUT, first_error, is_definite_rejection};
use crate::corruption::Trust;
use crate::counts::EventCounts;
use crate::history::{HistoryRecorder, LogicalTime, Outcome};
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::rng::SeededRng;
use crate::sql;
use crate::world::World;

/// One client's access to the simulated cluster.
pub struct SimTransport {
    pub(super) world: Arc<World>,
    pub(super) rng: SeededRng,
    pub(super) id: u64,
    /// The machine where the client last found the leader.
    pub(super) leader_hint: MachineId,
    /// Number of interactive transactions started.
    pub(super) transaction_count: u64,
}

impl SimTransport {
    /// Creates the transport of the client `id`.
    pub fn new(world: Arc<World>, id: u64) -> SimTransport {
        SimTransport {
            rng: SeededRng::new(world.plan.seed, &format!("transport of client {id}")),
            world,
            id,
            leader_hint: 0,
            transaction_count: 0,
        }
    }

    pub(super) fn random_machine(&mut self) -> MachineId {
        self.rng.index(self.world.machines.len())
    }

    async fn write_to_store(&mut self, attempt: WriteAttempt<'_>) -> AttemptResult {
        let machine_id = match attempt.node {
            NodeChoice::Preferred => self.leader_hint,
            NodeChoice::Random => self.random_machine(),
        };
        let machine = &self.world.machines[machine_id];
        let Some(RunningNode { process, node, .. }) = machine.running() else {
            return AttemptResult::Rejected;
        };
        machine.wait_unpaused().await;
        let trust = machine.trust();
        // As in the HTTP API, a single statement runs in autocommit mode by default.
        let is_atomic = attempt.is_atomic && attempt.statements.len() > 1;
        let mut write = node
            .writer()
            .stamp(attempt.statements.to_vec(), attempt.kind, is_atomic);
        write.key = attempt.key.map(|key| make_idempotency_key(key, attempt.statements));
        let result = tokio::select! {
            biased;
            _ = process.crashed() => return AttemptResult::Unknown,
            result = node.writer().write(write, REQUEST_TIMEOUT) => result,
        };
        machine.wait_unpaused().await;
        match result {
            _ if !process.is_alive() => AttemptResult::Unknown,
            // A resend over HTTP has failed, and has made sure that no attempt takes effect.
            Ok(reply) if reply.outcome() == ReplyOutcome::Aborted => AttemptResult::Rejected,
            // The leader's clock is far ahead. Over HTTP, this is an unknown outcome too.
            Ok(reply) if reply.outcome() == ReplyOutcome::KeyExpired => AttemptResult::Unknown,
            Ok(reply) => {
                self.leader_hint = machine_id;
                let results = StatementResults {
                    error: first_error(&reply),
                    ..convert_results(&reply.outcomes)
                };
                if !trust.min(machine.trust()).covers(results.error.is_some()) {
                    self.distrust_results(reply.index, &results)
                } else {
                    AttemptResult::Completed {
                        index: reply.index,
                        results,
                    }
                }
            }
            Err(Error::NotLeader { leader }) => {
                if let Some(leader) = leader {
                    self.leader_hint = self.world.machine_at(&leader.address).unwrap_or(self.leader_hint);
                }
                AttemptResult::Rejected
            }
            Err(error) if is_definite_rejection(&error) => AttemptResult::Rejected,
            Err(_) => AttemptResult::Unknown,
        }
    }

    /// Returns the result of a write that was executed on a database that may be corrupt.
    pub(super) fn distrust_results(&self, index: u64, results: &StatementResults) -> AttemptResult {
        self.world.counts.add("responses from suspect nodes");
        let has_error = results.error.is_some();
        AttemptResult::Untrusted { index, has_error }
    }

    async fn read_from_store(&mut self, statements: &[Statement], consistency: ReadConsistency) -> Option<ReadResults> {
        let (level, min_index) = match consistency {
            ReadConsistency::Linearizable => (ReadLevel::Linearizable, 0),
            ReadConsistency::Strong => (ReadLevel::Strong, 0),
            ReadConsistency::Session { min_index } => (ReadLevel::None, min_index),
        };
        let machine = self.random_machine();
        let running = self.wait_until_readable(machine, level, min_index).await?;
        let node = running.process.name.clone();
        let trust = self.world.machines[machine].trust();
        match sql::run_queries(&running.node, statements) {
            Ok(_) if trust == Trust::Nothing => self.world.counts.add("responses from suspect nodes"),
            Ok(results) => {
                let rows = results.iter().map(sql::to_json_rows).collect();
                return Some(ReadResults { node, rows });
            }
            Err(_) if !running.process.is_alive() => {}
            Err(error) if trust != Trust::Full || running.process.may_stop() => {
                self.world.trace.record_line("read", error)
            }
            Err(error) => self.world.fail(format!("a read on {node} failed: {error}")),
        }
        None
    }

    /// Waits until the node on `machine` can serve a read at `level`, and returns that node. Returns `None` if the node
    /// is down, crashes or rejects the read.
    async fn wait_until_readable(&self, machine: MachineId, level: ReadLevel, min_index: u64) -> Option<RunningNode> {
        let running = self.world.machines[machine].running()?;
        let request = ReadRequest {
            level,
            freshness: None,
            freshness_strict: false,
            min_index,
            timeout: REQUEST_TIMEOUT,
        };
        let confirmation = tokio::select! {
            biased;
            _ = running.process.crashed() => return None,
            confirmation = running.node.reader().confirm_read(request) => confirmation,
        };
        // A process may be paused between confirming the consistency level and executing the read. The read must still
        // be correct afterward.
        self.world.machines[machine].wait_unpaused().await;
        let is_confirmed = confirmation.is_ok() && running.process.is_alive();
        if is_confirmed && level == ReadLevel::Linearizable && !running.node.status().voter {
            self.world.counts.add("linearizable reads on learners");
        }
        is_confirmed.then_some(running)
    }
}

impl Transport for SimTransport {
    type Transaction = OpenTransaction;

    fn history(&self) -> &HistoryRecorder {
        &self.world.history
    }

    fn counts(&self) -> &EventCounts {
        &self.world.counts
    }

    fn next_logical_time(&self) -> LogicalTime {
        self.world.trace.next_logical_time()
    }

    fn log_event(&self, message: &str) {
        self.world.trace.record_line(&format!("c{}", self.id), message);
    }

    fn fail(&self, message: String) {
        self.world.fail(message);
    }

    async fn sleep(&mut self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }

    async fn write(&mut self, attempt: WriteAttempt<'_>) -> AttemptResult {
        if self.rng.one_in(3) {
            self.write_over_http(attempt).await
        } else {
            self.write_to_store(attempt).await
        }
    }

    async fn read(&mut self, statements: &[Statement], consistency: ReadConsistency) -> Option<ReadResults> {
        if self.rng.one_in(3) {
            self.read_over_http(statements, consistency).await
        } else {
            self.read_from_store(statements, consistency).await
        }
    }

    async fn begin(&mut self, _: TransactionKind, seen_index: u64) -> Option<OpenTransaction> {
        self.begin_transaction(seen_index).await
    }

    async fn execute(
        &mut self,
        open: &mut OpenTransaction,
        statements: Vec<Statement>,
        kind: RequestKind,
    ) -> Option<StatementResults> {
        self.run_in_transaction(open, statements, kind).await
    }

    async fn commit(&mut self, open: OpenTransaction) -> Outcome {
        self.commit_transaction(open).await
    }

    async fn abandon(&mut self, open: OpenTransaction) {
        drop(open);
    }
}

/// Creates the key that the HTTP API would create for `statements`. A write can then be retried with the same key,
/// whether it is sent directly to the store or over HTTP.
fn make_idempotency_key(key: &str, statements: &[Statement]) -> IdempotencyKey {
    let key = ClientKey {
        key: key.to_owned(),
        body_hash: xxh3_64(json::encode_request_body(statements).as_bytes()),
        ..ClientKey::default()
    };
    IdempotencyKey {
        origin: Some(KeyOrigin::Client(key)),
    }
}

/// Converts the store's results to the form in which the workload examines them.
pub(super) fn convert_results(results: &[StatementResult]) -> StatementResults {
    let convert_row = |row: &Row| {
        row.cells
            .iter()
            .map(|cell| json::encode_value(cell.value.as_ref()))
            .collect()
    };
    let rows = results.iter().map(|result| match &result.kind {
        Some(OutcomeKind::Rows(returned)) => {
            let returned = returned.to_rows().expect("a node returns only well-formed rows");
            returned.iter().map(convert_row).collect()
        }
        Some(OutcomeKind::Changes(_) | OutcomeKind::Error(_)) | None => Vec::new(),
    });
    StatementResults {
        rows: rows.collect(),
        error: results.iter().find_map(|result| Some(result.error()?.message.clone())),
    }
}
