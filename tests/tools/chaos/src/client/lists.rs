//! Sends list-append transactions (see `checkers::lists`), each as a single request.

use checkers::history::{LogicalTime, WriteId};
use checkers::lists::{ListStep, ListTransaction, ObservedOutcome};
use checkers::workload;

use super::{AttemptResult, WorkloadClient, idempotency_key};
use crate::arguments::WeakenedGuarantee;
use checkers::json::{self, parse_list_items};

impl WorkloadClient {
    /// Generates the ID and the steps of the next transaction.
    pub(super) fn generate_list_transaction(&mut self) -> (WriteId, Vec<ListStep>) {
        self.transactions += 1;
        let (mut sequence, client) = (self.sequence, self.id);
        let mut value = || {
            sequence += 1;
            (client * 1_000_000 + sequence).cast_signed()
        };
        let base = self.round.id_base();
        let steps = base.random_transaction(&mut self.rng, self.transactions, &mut value);
        self.sequence = sequence;
        (self.next_write_id(), steps)
    }

    /// Runs a random list-append transaction and records it in the history. The transaction is sent as one request,
    /// unless `--weaken batches` is set.
    pub(super) fn run_list_transaction(&mut self) {
        let (id, steps) = self.generate_list_transaction();
        let begin = self.round.suite.next_timestamp();
        let is_read_only = steps.iter().all(|step| matches!(step, ListStep::Read { .. }));
        let (outcome, steps) = if is_read_only {
            let Some((_, results)) = self.query(true, &workload::list_statements(&steps)) else {
                return;
            };
            (ObservedOutcome::Committed, with_read_results(steps, results))
        } else if self.round.suite.weakness == Some(WeakenedGuarantee::Batches) {
            self.send_steps_separately(steps)
        } else {
            self.send_steps_atomically(id, steps)
        };
        self.record_transaction(id, steps, begin, outcome);
    }

    /// Records a transaction that has just ended.
    pub(super) fn record_transaction(
        &self,
        id: WriteId,
        steps: Vec<ListStep>,
        begin: LogicalTime,
        outcome: ObservedOutcome,
    ) {
        let end = self.round.suite.next_timestamp();
        self.round.suite.counts.add("list transactions");
        self.log_event(&format!(
            "transaction {}-{} {begin}..{end} {steps:?}: {outcome:?}",
            id.client, id.sequence
        ));
        self.round.history.record_transaction(ListTransaction {
            id,
            steps,
            begin,
            end,
            outcome,
        });
    }

    fn send_steps_atomically(&mut self, id: WriteId, steps: Vec<ListStep>) -> (ObservedOutcome, Vec<ListStep>) {
        let key = self.rng.one_in(3).then(|| idempotency_key(id));
        match self.send_with_retry("/db/request", &workload::list_statements(&steps), key.as_deref()) {
            AttemptResult::Completed(done) if done.envelope.statement_error().is_none() => {
                self.highest_index = self.highest_index.max(done.index);
                (
                    ObservedOutcome::Committed,
                    with_read_results(steps, done.envelope.rows()),
                )
            }
            AttemptResult::Completed(done) if done.is_certain => (ObservedOutcome::Rejected, steps),
            AttemptResult::Rejected => (ObservedOutcome::Rejected, steps),
            AttemptResult::Completed(_) | AttemptResult::Unknown => (ObservedOutcome::Unknown, steps),
        }
    }

    /// Sends one statement at a time, so the steps are not atomic, although the caller records them as one transaction.
    /// Used for `--weaken batches`.
    fn send_steps_separately(&mut self, steps: Vec<ListStep>) -> (ObservedOutcome, Vec<ListStep>) {
        let mut results = Vec::new();
        for statement in workload::list_statements(&steps) {
            let attempt = self.send_with_retry("/db/request", &[statement], None);
            let AttemptResult::Completed(done) = attempt else {
                return (ObservedOutcome::Unknown, steps);
            };
            results.extend(done.envelope.rows());
        }
        (ObservedOutcome::Committed, with_read_results(steps, results))
    }
}

/// Returns `steps` with each read step's values filled in from `results`.
pub(super) fn with_read_results(steps: Vec<ListStep>, results: Vec<json::ResultRows>) -> Vec<ListStep> {
    let fill = |(step, rows): (ListStep, json::ResultRows)| match step {
        ListStep::Read { list, .. } => ListStep::Read {
            list,
            seen: Some(parse_list_items(rows.first().and_then(|row| row.first()))),
        },
        ListStep::Append { .. } => step,
    };
    steps.into_iter().zip(results).map(fill).collect()
}
