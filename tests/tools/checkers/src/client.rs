//! The workload client of the simulator and the chaos tests. It runs one operation at a time through a [`Transport`],
//! and records the outcomes in the history.
//!
//! This module has the workload of rows, counters and accounts. Its submodules add registers, lists and interactive
//! transactions.
//!
//! A write that was reported as definitely rejected is sent again. If the write had actually been applied, its row is
//! inserted twice and the checkers report the duplicate (invariant D9).

use std::collections::BTreeMap;

use protocol::request::{RequestKind, Statement};

use crate::edge_cases;
use crate::history::{Effect, Outcome, RecordedRead, RecordedWrite};
use crate::identifiers::{LogicalTime, WriteId};
use crate::json::{integer_column, unsigned_column, values_by_id};
use crate::rng::SeededRng;
use crate::transport::{AttemptResult, NodeChoice, ReadConsistency, ReadResults, Transport, WriteAttempt};
use crate::workload::{self, IdBase};

mod lists;
mod registers;
mod transactions;

#[cfg(test)]
mod tests;

/// Maximum number of attempts per write.
pub const WRITE_ATTEMPTS_MAX: u64 = 12;

/// A kind of client operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientOperation {
    /// Inserts a row with a random [`Effect`].
    Write,
    /// Resends an acknowledged write with its idempotency key. The cluster must return the original result without
    /// applying the write again.
    Replay,
    /// Reads the rows of a random client, the counters and the total balance, and must see every acknowledged write.
    LinearizableRead,
    /// Reads the same for this client, and must see this client's acknowledged writes.
    SessionRead,
    /// Writes, compares and sets, or reads a register.
    Register,
    /// Runs a list-append transaction as a single request.
    ListTransaction,
    /// Runs a transfer or a list-append transaction with one request per step.
    InteractiveTransaction,
    /// Grows the database, so that snapshot transfers and backups last long enough to be hit by faults.
    InsertBlob {
        /// The maximum size of the blob.
        bytes_max: u64,
    },
    /// Runs `VACUUM`.
    Vacuum,
    /// Sends SQL that is hard to replicate deterministically. The request may succeed or fail, as long as all replicas
    /// agree.
    EdgeCase,
}

/// A client that runs operations through the transport `T`.
pub struct WorkloadClient<T> {
    /// The client's access to the cluster.
    pub transport: T,
    rng: SeededRng,
    id: u64,
    id_base: IdBase,
    client_count: u64,
    sequence: u64,
    /// The highest log index that this client has observed.
    seen_index: u64,
    /// The acknowledged writes that had an idempotency key, with the value that each returned.
    keyed_writes: Vec<(WriteId, Effect, Option<i64>)>,
    /// The value that the client last saw in each register.
    register_values: BTreeMap<u64, i64>,
    list_transaction_count: u64,
}

impl<T: Transport> WorkloadClient<T> {
    /// Creates one of `client_count` clients, whose IDs are numbered from `id_base` plus one. The initial rows of
    /// `id_base` must exist at the log index `initial_index`.
    pub fn new(transport: T, seed: u64, id: u64, id_base: IdBase, client_count: u64, initial_index: u64) -> Self {
        Self {
            transport,
            rng: SeededRng::new(seed, &format!("workload of client {id}")),
            id,
            id_base,
            client_count,
            sequence: 0,
            seen_index: initial_index,
            keyed_writes: Vec::new(),
            register_values: BTreeMap::new(),
            list_transaction_count: 0,
        }
    }

    /// Runs one operation.
    pub async fn run(&mut self, operation: ClientOperation) {
        match operation {
            ClientOperation::Write => self.run_write().await,
            ClientOperation::Replay => self.replay_keyed_write().await,
            ClientOperation::LinearizableRead => {
                let client = self.id_base.0 + self.rng.between(1, self.client_count + 1);
                let consistency = self.pick_linearizable_level();
                self.run_read(client, consistency).await;
            }
            ClientOperation::SessionRead => {
                let min_index = self.seen_index;
                self.run_read(self.id, ReadConsistency::Session { min_index }).await;
            }
            ClientOperation::Register => self.run_register_operation().await,
            ClientOperation::ListTransaction => self.run_list_transaction().await,
            ClientOperation::InteractiveTransaction => self.run_interactive_transaction().await,
            ClientOperation::InsertBlob { bytes_max } => {
                let bytes = self.rng.between(1_000, bytes_max);
                let is_trimming = self.rng.one_in(2);
                self.send_unrecorded_write(&workload::random_blob_statements(bytes, is_trimming))
                    .await;
            }
            ClientOperation::Vacuum => self.send_unrecorded_write(&[Statement::new("VACUUM")]).await,
            ClientOperation::EdgeCase => self.send_edge_case_request().await,
        }
    }

    /// Returns an ID that no other write has.
    pub fn next_write_id(&mut self) -> WriteId {
        self.sequence += 1;
        WriteId {
            client: self.id,
            sequence: self.sequence,
        }
    }

    /// Records a write that has just ended. `label` describes the write in the event log.
    pub fn record_write(&mut self, label: &str, id: WriteId, effect: Effect, begin: LogicalTime, outcome: Outcome) {
        let end = self.transport.next_logical_time();
        self.observe_outcome(outcome);
        let WriteId { client, sequence } = id;
        let line = format!("{label} {client}-{sequence} {effect:?} {begin}..{end}: {outcome:?}");
        self.transport.log_event(&line);
        self.transport.history().record_write(RecordedWrite {
            id,
            effect,
            begin,
            end,
            outcome,
        });
    }

    /// Makes later session reads include an acknowledged write.
    fn observe_outcome(&mut self, outcome: Outcome) {
        if let Outcome::Acknowledged { index, .. } = outcome {
            self.seen_index = self.seen_index.max(index);
        }
    }

    fn count_outcome(&self, outcome: Outcome) {
        self.transport.counts().add(match outcome {
            Outcome::Acknowledged { .. } => "acknowledged",
            Outcome::Rejected => "rejected",
            Outcome::Unknown => "unknown",
        });
    }

    async fn run_write(&mut self) {
        let id = self.next_write_id();
        let effect = self.id_base.random_effect(&mut self.rng);
        let statements = workload::write_statements(id, effect);
        let key = self.pick_key(id);
        let begin = self.transport.next_logical_time();
        let sent = self
            .send_with_retries(&statements, RequestKind::Execute, key.as_deref())
            .await;
        let outcome = sent.outcome(effect);
        if key.is_some()
            && sent.is_trusted()
            && let Outcome::Acknowledged { value, .. } = outcome
        {
            self.keyed_writes.push((id, effect, value));
        }
        self.count_outcome(outcome);
        let label = if key.is_some() { "write with key" } else { "write" };
        self.record_write(label, id, effect, begin, outcome);
    }

    async fn replay_keyed_write(&mut self) {
        if self.keyed_writes.is_empty() {
            return;
        }
        let (id, effect, original) = *self.rng.pick(&self.keyed_writes);
        let statements = workload::write_statements(id, effect);
        let key = idempotency_key(id);
        let attempt = WriteAttempt {
            node: self.pick_node(),
            key: Some(&key),
            // The key alone must be enough, because a client does not have to mark its resends.
            is_resend: self.rng.one_in(2),
            ..WriteAttempt::new(&statements)
        };
        let last @ AttemptResult::Completed { .. } = self.transport.write(attempt).await else {
            return;
        };
        self.transport.counts().add("idempotency keys replayed");
        let retried = RetryResult { last, is_certain: true };
        let replayed = retried.outcome(effect);
        if !matches!(replayed, Outcome::Acknowledged { value, .. } if value == original) {
            self.transport.fail(format!(
                "write {key} was acknowledged with {original:?}, but a retry with the same key returned {:?}",
                retried.last
            ));
        }
    }

    /// Returns an idempotency key for a third of the writes.
    fn pick_key(&mut self, id: WriteId) -> Option<String> {
        self.rng.one_in(3).then(|| idempotency_key(id))
    }

    fn pick_node(&mut self) -> NodeChoice {
        *self.rng.pick(&[NodeChoice::Preferred, NodeChoice::Random])
    }

    /// Retries an atomic write until it completes or the attempts are exhausted. Without an idempotency key, stops
    /// after an attempt with an unknown outcome, because a retry could apply the write twice.
    async fn send_with_retries(
        &mut self,
        statements: &[Statement],
        kind: RequestKind,
        key: Option<&str>,
    ) -> RetryResult {
        let mut is_certain = true;
        for number in 0..WRITE_ATTEMPTS_MAX {
            let node = if number == 0 && !self.rng.one_in(10) {
                NodeChoice::Preferred
            } else {
                self.pick_node()
            };
            let attempt = WriteAttempt {
                node,
                kind,
                key,
                is_resend: !is_certain,
                ..WriteAttempt::new(statements)
            };
            match self.transport.write(attempt).await {
                AttemptResult::Rejected => self.transport.sleep(self.rng.millis(5, 150)).await,
                AttemptResult::Unknown if key.is_some() => is_certain = false,
                last => return RetryResult { last, is_certain },
            }
        }
        RetryResult {
            last: AttemptResult::Rejected,
            is_certain,
        }
    }

    /// Picks one of the consistency levels that guarantee the latest data.
    fn pick_linearizable_level(&mut self) -> ReadConsistency {
        self.rng
            .weighted(&[(4, ReadConsistency::Linearizable), (1, ReadConsistency::Strong)])
    }

    /// Runs queries in one snapshot. If the read succeeds, it has exactly one result per statement.
    async fn read(&mut self, statements: &[Statement], consistency: ReadConsistency) -> Option<ReadResults> {
        let results = self.transport.read(statements, consistency).await?;
        let node = &results.node;
        let expected = statements.len();
        let found = results.rows.len();
        if found != expected {
            self.transport
                .fail(format!("{node} returned {found} results for {expected} reads"));
            return None;
        }
        Some(results)
    }

    /// Reads the rows of `client`, the counters and the total balance.
    async fn run_read(&mut self, client: u64, consistency: ReadConsistency) {
        let statements = [
            workload::make_statement("SELECT sequence FROM log WHERE client = ? ORDER BY rowid", &[client]),
            workload::make_statement("SELECT id, n FROM counter WHERE id > ?", &[self.id_base.0]),
            workload::make_statement("SELECT sum(balance) FROM account WHERE id > ?", &[self.id_base.0]),
        ];
        let begin = self.transport.next_logical_time();
        let Some(ReadResults { node, rows }) = self.read(&statements, consistency).await else {
            return;
        };
        let is_linearizable = !matches!(consistency, ReadConsistency::Session { .. });
        let event = if is_linearizable {
            "linearizable reads"
        } else {
            "session reads"
        };
        self.transport.counts().add(event);
        self.transport.history().record_read(RecordedRead {
            node,
            is_linearizable,
            client,
            begin,
            end: self.transport.next_logical_time(),
            rows: rows[0].iter().map(|row| unsigned_column(row, 0)).collect(),
            counters: values_by_id(&rows[1]),
            balance_sum: rows[2].first().map_or(0, |row| integer_column(row, 0)),
        });
    }

    async fn send_edge_case_request(&mut self) {
        let (statements, is_atomic) = edge_cases::random_request(&mut self.rng);
        let attempt = WriteAttempt {
            is_atomic,
            ..WriteAttempt::new(&statements)
        };
        if let AttemptResult::Completed { index, results } = self.transport.write(attempt).await {
            self.transport.counts().add("edge case requests");
            let sql = Vec::from_iter(statements.iter().map(|statement| &statement.sql));
            let summary = results.error.as_deref().unwrap_or("done");
            self.transport
                .log_event(&format!("edge case {sql:?} at {index}: {summary}"));
        }
    }

    /// Sends a write that must not produce an error, without recording it in the history.
    async fn send_unrecorded_write(&mut self, statements: &[Statement]) {
        if let AttemptResult::Completed { results, .. } = self.transport.write(WriteAttempt::new(statements)).await
            && let Some(error) = results.error
        {
            self.transport.fail(format!("{:?} failed: {error}", statements[0].sql));
        }
    }
}

/// The result of all attempts to send one write.
struct RetryResult {
    last: AttemptResult,
    /// Whether all earlier attempts definitely had no effect.
    is_certain: bool,
}

impl RetryResult {
    /// Returns whether the outcome comes with results that can be checked.
    fn is_trusted(&self) -> bool {
        !matches!(self.last, AttemptResult::Untrusted { .. })
    }

    /// Returns the outcome of a write that has `effect`.
    fn outcome(&self, effect: Effect) -> Outcome {
        let always_fails = effect == Effect::Failing;
        match &self.last {
            AttemptResult::Completed { index, results } if results.error.is_none() => Outcome::Acknowledged {
                index: *index,
                value: results
                    .rows
                    .iter()
                    .flatten()
                    .next()
                    .and_then(|row| row.first()?.as_i64()),
            },
            // An error proves that this attempt had no effect. However, an earlier attempt with an unknown outcome may
            // have taken effect, unless the write is designed to always fail.
            AttemptResult::Completed { .. } if self.is_certain || always_fails => Outcome::Rejected,
            AttemptResult::Rejected if self.is_certain => Outcome::Rejected,
            // The entry is committed, so a write that cannot fail has taken effect on the intact nodes.
            AttemptResult::Untrusted { index, has_error } if !has_error && !always_fails => Outcome::Acknowledged {
                index: *index,
                value: None,
            },
            AttemptResult::Completed { .. }
            | AttemptResult::Untrusted { .. }
            | AttemptResult::Rejected
            | AttemptResult::Unknown => Outcome::Unknown,
        }
    }
}

fn idempotency_key(id: WriteId) -> String {
    format!("{}-{}", id.client, id.sequence)
}

/// Returns a value for a register or a list that identifies the write `id`.
fn unique_value(id: WriteId) -> i64 {
    (id.client * 1_000_000 + id.sequence).cast_signed()
}
