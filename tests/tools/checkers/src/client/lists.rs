//! Runs list-append transactions (see [`crate::lists`]). A transaction is either one write request with several steps,
//! or a read of several lists from one snapshot.

use protocol::request::RequestKind;

use super::{WorkloadClient, unique_value};
use crate::history::{Effect, Outcome};
use crate::identifiers::{LogicalTime, WriteId};
use crate::json::{ResultRows, parse_list_items};
use crate::lists::{ListStep, ListTransaction, ObservedOutcome};
use crate::transport::{AttemptResult, Transport};
use crate::workload;

impl<T: Transport> WorkloadClient<T> {
    /// Generates the steps of the next transaction.
    pub fn generate_list_steps(&mut self) -> Vec<ListStep> {
        self.list_transaction_count += 1;
        let next_value = || {
            self.sequence += 1;
            unique_value(WriteId {
                client: self.id,
                sequence: self.sequence,
            })
        };
        self.id_base
            .random_transaction(&mut self.rng, self.list_transaction_count, next_value)
    }

    /// Runs a random transaction as a single request.
    pub(super) async fn run_list_transaction(&mut self) {
        let steps = self.generate_list_steps();
        if is_read_only(&steps) {
            self.read_lists(steps).await;
        } else {
            self.write_lists(steps).await;
        }
    }

    pub(super) async fn write_lists(&mut self, mut steps: Vec<ListStep>) {
        let id = self.next_write_id();
        let statements = workload::list_statements(&steps);
        let key = self.pick_key(id);
        let begin = self.transport.next_logical_time();
        let sent = self
            .send_with_retries(&statements, RequestKind::Request, key.as_deref())
            .await;
        let outcome = if sent.is_trusted() {
            sent.outcome(Effect::Row)
        } else {
            Outcome::Unknown
        };
        if let (Outcome::Acknowledged { .. }, AttemptResult::Completed { results, .. }) = (outcome, &sent.last) {
            fill_in_reads(&mut steps, &results.rows);
        }
        self.record_transaction(id, steps, begin, outcome);
    }

    async fn read_lists(&mut self, mut steps: Vec<ListStep>) {
        let id = self.next_write_id();
        let consistency = self.pick_linearizable_level();
        let begin = self.transport.next_logical_time();
        if let Some(results) = self.read(&workload::list_statements(&steps), consistency).await {
            fill_in_reads(&mut steps, &results.rows);
            self.record_transaction(id, steps, begin, Outcome::Acknowledged { index: 0, value: None });
        }
    }

    /// Records a transaction that has just ended.
    pub(super) fn record_transaction(
        &mut self,
        id: WriteId,
        steps: Vec<ListStep>,
        begin: LogicalTime,
        outcome: Outcome,
    ) {
        let end = self.transport.next_logical_time();
        self.observe_outcome(outcome);
        let outcome = match outcome {
            Outcome::Acknowledged { .. } => ObservedOutcome::Committed,
            Outcome::Rejected => ObservedOutcome::Rejected,
            Outcome::Unknown => ObservedOutcome::Unknown,
        };
        self.transport.counts().add("list transactions");
        let WriteId { client, sequence } = id;
        let line = format!("transaction {client}-{sequence} {steps:?} {begin}..{end}: {outcome:?}");
        self.transport.log_event(&line);
        self.transport.history().record_transaction(ListTransaction {
            id,
            steps,
            begin,
            end,
            outcome,
        });
    }
}

pub(super) fn is_read_only(steps: &[ListStep]) -> bool {
    steps.iter().all(|step| matches!(step, ListStep::Read { .. }))
}

/// Stores in each read step the list that its statement returned. A missing result counts as a malformed list, which
/// the checker reports.
pub(super) fn fill_in_reads(steps: &mut [ListStep], results: &[ResultRows]) {
    for (position, step) in steps.iter_mut().enumerate() {
        if let ListStep::Read { seen, .. } = step {
            let items = results.get(position).and_then(|rows| rows.first()?.first());
            *seen = Some(parse_list_items(items));
        }
    }
}
