//! Runs list-append transactions, which append unique values to lists and read the lists back. A transaction is either
//! one write request with several steps, or a read of several lists from one snapshot.

use protocol::request::ReadLevel;
use protocol::request::{OutcomeKind, RequestKind, WriteReply};

use super::{RetryResult, SimClient, first_error, make_idempotency_key};
use crate::history::WriteId;
use crate::lists::{ListStep, ListTransaction, ObservedOutcome};
use crate::sql;
use crate::workload::{self, IdBase};

impl SimClient {
    /// Runs one list-append transaction.
    pub(super) async fn run_list_transaction(&mut self) {
        let (_, steps) = self.generate_list_transaction();
        if steps.iter().all(|step| matches!(step, ListStep::Read { .. })) {
            self.read_lists(steps).await;
        } else {
            self.write_lists(steps).await;
        }
    }

    /// Generates the ID and the steps of the next transaction.
    pub(super) fn generate_list_transaction(&mut self) -> (WriteId, Vec<ListStep>) {
        self.list_transaction_count += 1;
        let mut values = self.sequence;
        let mut value = || {
            values += 1;
            (self.id * 1_000_000 + values).cast_signed()
        };
        let steps = IdBase::default().random_transaction(&mut self.rng, self.list_transaction_count, &mut value);
        self.sequence = values + 1;
        (self.last_write_id(), steps)
    }

    async fn write_lists(&mut self, steps: Vec<ListStep>) {
        let id = self.last_write_id();
        let key = self.rng.one_in(3).then(|| make_idempotency_key(id));
        let begin = self.world.trace.next_logical_time();
        let result = self
            .send_with_retries(workload::list_statements(&steps), RequestKind::Request, key)
            .await;
        let end = self.world.trace.next_logical_time();
        let (outcome, steps) = match result {
            RetryResult::Done { reply, is_certain } => match first_error(&reply) {
                None => {
                    self.seen_index = self.seen_index.max(reply.index);
                    (ObservedOutcome::Committed, fill_in_read_results(steps, &reply))
                }
                Some(_) if is_certain => (ObservedOutcome::Rejected, steps),
                Some(_) => (ObservedOutcome::Unknown, steps),
            },
            // The entry is committed, but the leader's database may be corrupt, so its reply does not prove that the
            // transaction succeeded.
            RetryResult::Untrusted(_) => (ObservedOutcome::Unknown, steps),
            RetryResult::Rejected => (ObservedOutcome::Rejected, steps),
            RetryResult::Unknown => (ObservedOutcome::Unknown, steps),
        };
        self.record_transaction(ListTransaction {
            id,
            steps,
            begin,
            end,
            outcome,
        });
    }

    /// Reads lists from one linearizable snapshot.
    async fn read_lists(&mut self, steps: Vec<ListStep>) {
        let machine = self.rng.index(self.world.machines.len());
        let begin = self.world.trace.next_logical_time();
        let Some(running) = self.wait_until_readable(machine, ReadLevel::Linearizable, 0).await else {
            return;
        };
        match sql::read_lists(&running.node, &steps) {
            Ok(_) if self.may_be_corrupt(&running) => self.world.counts.add("responses from suspect nodes"),
            Ok(steps) => self.record_transaction(ListTransaction {
                id: self.last_write_id(),
                steps,
                begin,
                end: self.world.trace.next_logical_time(),
                outcome: ObservedOutcome::Committed,
            }),
            Err(error) => self.report_read_error(&running, error),
        }
    }

    pub(super) fn last_write_id(&self) -> WriteId {
        WriteId {
            client: self.id,
            sequence: self.sequence,
        }
    }

    pub(super) fn record_transaction(&self, transaction: ListTransaction) {
        let ListTransaction { id, steps, outcome, .. } = &transaction;
        self.world.counts.add("list-append transactions");
        self.world.trace.record_line(
            &format!("c{}", self.id),
            format_args!("transaction {}-{} {steps:?}: {outcome:?}", id.client, id.sequence),
        );
        self.world.history.record_transaction(transaction);
    }
}

/// Fills in the read steps with the list contents from `reply`.
pub(super) fn fill_in_read_results(steps: Vec<ListStep>, reply: &WriteReply) -> Vec<ListStep> {
    let fill = |(step, outcome): (ListStep, Option<&protocol::request::StatementResult>)| match (
        step,
        outcome.and_then(|it| it.kind.as_ref()),
    ) {
        (ListStep::Read { list, .. }, Some(OutcomeKind::Rows(rows))) => {
            let cell = rows.rows.first().and_then(|row| row.cells.first());
            ListStep::Read {
                list,
                seen: Some(sql::parse_list_items(cell.and_then(|cell| cell.value.as_ref()))),
            }
        }
        (step, _) => step,
    };
    let outcomes = reply.outcomes.iter().map(Some).chain(std::iter::repeat(None));
    steps.into_iter().zip(outcomes).map(fill).collect()
}
