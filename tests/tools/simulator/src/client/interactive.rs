//! Runs interactive transactions in every transaction mode. Concurrent transactions run on any node, and the other
//! modes run on the leader.
//!
//! A transfer reads two account balances and writes back values that the client computed, so a lost update changes the
//! total balance. List-append transactions send one step per request. If the outcome of a COMMIT is unknown, the client
//! sends an abort request, whose response reports whether the transaction had already committed.

use std::time::Duration;

use protocol::request::{
    ClientKey, IdempotencyKey, KeyOrigin, OutcomeKind, RequestKind, SessionCounters, Statement, StatementResult, Value,
    WriteReply,
};
use store::Error;
use store::node::transaction::{CommitOutcome, InteractiveTransaction, TransactionMode};

use super::lists::fill_in_read_results;
use super::{ATTEMPTS_MAX, REQUEST_TIMEOUT, SimClient, is_any_database_corrupt, is_definite_rejection};
use crate::history::{Effect, Outcome, RecordedWrite, WriteId};
use crate::lists::{self, ListStep, ObservedOutcome};
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::workload::{self, IdBase};

/// About one client operation in this many is an interactive transaction.
const INTERACTIVE_ONE_IN: u64 = 6;

/// Maximum number of attempts for a transfer. A transfer is retried whenever it definitely had no effect, e.g. after a
/// conflict.
const TRANSFER_ATTEMPTS_MAX: u64 = 5;

const TRANSACTION_MODES: [TransactionMode; 3] = [
    TransactionMode::Write,
    TransactionMode::Deferred,
    TransactionMode::Concurrent,
];

/// An open transaction and the process that runs it.
struct OpenTransaction {
    machine: MachineId,
    running: RunningNode,
    transaction: InteractiveTransaction,
    /// The idempotency key that identifies the transaction, e.g. in a later request to abort it.
    key: IdempotencyKey,
}

/// The outcome of a transaction.
#[derive(Clone, Copy)]
enum TransactionOutcome {
    /// The transaction committed at this log index.
    Committed(u64),
    Rejected,
    Unknown,
}

impl SimClient {
    /// Decides at random whether the next operation is an interactive transaction.
    pub(super) fn should_run_interactive_transaction(&mut self) -> bool {
        // In a mutation run, interactive transactions run only if the mutation targets them, because the extra
        // operations would change which seeds detect the other mutations.
        let is_enabled =
            self.world.plan.has_all_safeguards || mutation::is_active(mutation::Mutation::NoResultComparison);
        runs_only_lock_holders() || is_enabled && self.interactive_rng.one_in(INTERACTIVE_ONE_IN)
    }

    /// Runs one interactive transaction. A transfer is retried after a conflict.
    pub(super) async fn run_interactive_transaction(&mut self) {
        if runs_only_lock_holders() || self.interactive_rng.one_in(3) {
            self.run_interactive_list_transaction().await;
        } else {
            self.run_transfer().await;
        }
    }

    async fn run_transfer(&mut self) {
        self.sequence += 1;
        let id = self.last_write_id();
        let from = self.interactive_rng.between(1, IdBase::default().accounts().end);
        let to = from % (IdBase::default().accounts().end - 1) + 1;
        let begin = self.world.trace.next_logical_time();
        let mut transaction_outcome = TransactionOutcome::Rejected;
        for _ in 0..TRANSFER_ATTEMPTS_MAX {
            transaction_outcome = self.try_transfer(id, from, to).await;
            if !matches!(transaction_outcome, TransactionOutcome::Rejected) {
                break;
            }
        }
        let outcome = match transaction_outcome {
            TransactionOutcome::Committed(index) => {
                self.seen_index = self.seen_index.max(index);
                Outcome::Acknowledged { index, value: None }
            }
            TransactionOutcome::Rejected => Outcome::Rejected,
            TransactionOutcome::Unknown => Outcome::Unknown,
        };
        let line = format!(
            "transfer {}-{} from {from} to {to}: {outcome:?}",
            id.client, id.sequence
        );
        self.world.trace.record_line(&format!("c{}", self.id), line);
        self.world.history.record_write(RecordedWrite {
            id,
            effect: Effect::Transfer { from, to },
            begin,
            end: self.world.trace.next_logical_time(),
            outcome,
        });
    }

    async fn try_transfer(&mut self, id: WriteId, from: u64, to: u64) -> TransactionOutcome {
        let Some(mut open) = self.begin_transaction().await else {
            return TransactionOutcome::Rejected;
        };
        let mut balances = [0; 2];
        for (account, balance) in [from, to].into_iter().zip(&mut balances) {
            let read = workload::make_statement("SELECT balance FROM account WHERE id = ?", &[account]);
            let read = self
                .run_in_transaction(&mut open, vec![read], RequestKind::Request)
                .await;
            let Some(found) = read.as_deref().and_then(first_integer) else {
                return TransactionOutcome::Rejected;
            };
            *balance = found;
        }
        let writes = workload::transfer_statements(id, from, to, balances);
        match self.run_in_transaction(&mut open, writes, RequestKind::Execute).await {
            Some(_) => self.commit_transaction(open).await,
            None => TransactionOutcome::Rejected,
        }
    }

    async fn run_interactive_list_transaction(&mut self) {
        let (id, mut steps) = self.generate_list_transaction();
        // Nothing else lets time pass in a run that consists only of transactions, e.g. while there is no leader.
        if runs_only_lock_holders() {
            tokio::time::sleep(self.interactive_rng.millis(20, 100)).await;
        }
        // A write on an isolated leader would keep the write lock until it times out, and lock out the readers.
        if targets_stale_reads() && !self.writes_on_new_leader() {
            steps.retain(|step| matches!(step, ListStep::Read { .. }));
        }
        let begin = self.world.trace.next_logical_time();
        let outcome = match self.begin_transaction().await {
            Some(open) => self.run_list_steps(open, &mut steps).await,
            None => ObservedOutcome::Rejected,
        };
        let end = self.world.trace.next_logical_time();
        self.record_transaction(lists::ListTransaction {
            id,
            steps,
            begin,
            end,
            outcome,
        });
    }

    async fn run_list_steps(&mut self, mut open: OpenTransaction, steps: &mut [ListStep]) -> ObservedOutcome {
        for step in steps {
            let statement = workload::list_statements(std::slice::from_ref(step));
            let Some(outcomes) = self
                .run_in_transaction(&mut open, statement, RequestKind::Request)
                .await
            else {
                return ObservedOutcome::Rejected;
            };
            let reply = WriteReply {
                outcomes,
                ..WriteReply::default()
            };
            if let Some(seen) = fill_in_read_results(vec![step.clone()], &reply).pop() {
                *step = seen;
            }
        }
        match self.commit_transaction(open).await {
            TransactionOutcome::Committed(index) => {
                self.seen_index = self.seen_index.max(index);
                ObservedOutcome::Committed
            }
            TransactionOutcome::Rejected => ObservedOutcome::Rejected,
            TransactionOutcome::Unknown => ObservedOutcome::Unknown,
        }
    }

    /// Returns the nodes that consider themselves the leader, including a deposed leader that does not know better yet.
    fn possible_leaders(&self) -> Vec<MachineId> {
        let is_leader = |id: &MachineId| {
            self.world.machines[*id]
                .running()
                .is_some_and(|it| it.node.is_elected())
        };
        (0..self.world.machines.len()).filter(is_leader).collect()
    }

    /// Returns whether this client should now write on the new leader, while the other clients read from the old one.
    fn writes_on_new_leader(&self) -> bool {
        self.id.is_multiple_of(2) && self.possible_leaders().len() > 1
    }

    /// Begins a transaction in a random mode. Returns `None` on failure.
    async fn begin_transaction(&mut self) -> Option<OpenTransaction> {
        self.interactive_transactions_started += 1;
        let mode = match runs_only_lock_holders() {
            true => TransactionMode::Write,
            false => *self.interactive_rng.pick(&TRANSACTION_MODES),
        };
        let machine = match mode {
            TransactionMode::Concurrent => self.interactive_rng.index(self.world.machines.len()),
            _ if targets_stale_reads() && self.writes_on_new_leader() => self.world.leader()?.0,
            _ => {
                let leaders = self.possible_leaders();
                *leaders.get(self.interactive_rng.index(leaders.len().max(1)))?
            }
        };
        let running = self.world.machines[machine].running()?;
        self.world.machines[machine].wait_unpaused().await;
        let begun = tokio::select! {
            biased;
            _ = running.process.crashed() => return None,
            begun = running.node.begin_transaction(mode, SessionCounters::default(), REQUEST_TIMEOUT) => begun,
        };
        let key = ClientKey {
            key: format!("transaction {}-{}", self.id, self.interactive_transactions_started),
            since_index: self.seen_index,
            ..ClientKey::default()
        };
        Some(OpenTransaction {
            machine,
            transaction: begun.ok()?,
            running,
            key: IdempotencyKey {
                origin: Some(KeyOrigin::Client(key)),
            },
        })
    }

    /// Runs statements, then waits for a random think time. Returns `None` if the transaction ended without effect.
    async fn run_in_transaction(
        &mut self,
        open: &mut OpenTransaction,
        statements: Vec<Statement>,
        kind: RequestKind,
    ) -> Option<Vec<StatementResult>> {
        let machine = &self.world.machines[open.machine];
        machine.wait_unpaused().await;
        let ran = tokio::select! {
            biased;
            _ = open.running.process.crashed() => return None,
            ran = open.transaction.run(statements, kind, REQUEST_TIMEOUT) => ran,
        };
        match ran {
            // This machine's database may be corrupt, or its process has crashed. Do not compute new values from
            // results that may be wrong.
            Ok(_) if machine.may_be_corrupt() || !open.running.process.is_alive() => None,
            Ok(results) => {
                let pause = self.interactive_rng.millis(0, 40);
                tokio::time::sleep(pause).await;
                Some(results)
            }
            Err(error) => {
                if matches!(error, Error::TransactionConflict) {
                    self.world.counts.add("conflicts before COMMIT");
                }
                None
            }
        }
    }

    async fn commit_transaction(&mut self, mut open: OpenTransaction) -> TransactionOutcome {
        let machine = &self.world.machines[open.machine];
        let committed = tokio::select! {
            biased;
            _ = open.running.process.crashed() => None,
            committed = open.transaction.commit(open.key.clone(), REQUEST_TIMEOUT) => Some(committed),
        };
        machine.wait_unpaused().await;
        let is_delivered = open.running.process.is_alive();
        match committed.filter(|_| is_delivered) {
            Some(Ok(outcome)) => return self.record_outcome(outcome),
            Some(Err(error)) if is_definite_rejection(&error) => {
                if let Some(entry) = open.transaction.take_entry()
                    && let Some((_, leader)) = self.world.leader()
                {
                    let sent = tokio::select! {
                        biased;
                        _ = leader.process.crashed() => None,
                        sent = leader.node.commit_transaction(entry, REQUEST_TIMEOUT) => Some(sent),
                    };
                    if let Some(Ok(outcome)) = sent.filter(|_| leader.process.is_alive()) {
                        return self.record_outcome(outcome);
                    }
                }
            }
            Some(Err(_)) | None => {}
        }
        drop(open.transaction);
        self.abort_transaction(open.key).await
    }

    /// Aborts the transaction that `key` identifies, whose COMMIT may have been sent. Returns the actual outcome, which
    /// is `Committed` if the COMMIT took effect first.
    async fn abort_transaction(&self, key: IdempotencyKey) -> TransactionOutcome {
        for _ in 0..ATTEMPTS_MAX {
            if let Some((machine, leader)) = self.world.leader() {
                let aborted = tokio::select! {
                    biased;
                    _ = leader.process.crashed() => None,
                    aborted = leader.node.abort_transaction(key.clone(), REQUEST_TIMEOUT) => Some(aborted),
                };
                self.world.machines[machine].wait_unpaused().await;
                if let Some(Ok(outcome)) = aborted.filter(|_| leader.process.is_alive()) {
                    self.world.counts.add("unknown COMMIT outcomes resolved");
                    return self.record_outcome(outcome);
                }
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        TransactionOutcome::Unknown
    }

    fn record_outcome(&self, outcome: CommitOutcome) -> TransactionOutcome {
        let (name, transaction_outcome) = match outcome {
            CommitOutcome::Committed(index) => ("interactive transactions", TransactionOutcome::Committed(index)),
            CommitOutcome::Conflict => ("conflicts at COMMIT", TransactionOutcome::Rejected),
            CommitOutcome::Aborted => ("aborted transactions", TransactionOutcome::Rejected),
            CommitOutcome::Unknown => ("transactions with unknown outcome", TransactionOutcome::Unknown),
            CommitOutcome::CommittedByOtherAttempt | CommitOutcome::KeyReused => {
                self.world.fail("two transactions used the same key".to_owned());
                return TransactionOutcome::Unknown;
            }
            CommitOutcome::ForeignKeyViolation(text) => {
                self.world.fail(format!("a COMMIT was rejected: {text}"));
                return TransactionOutcome::Unknown;
            }
        };
        self.world.counts.add(name);
        // A leader whose database is corrupt may report a different outcome than the other nodes reach.
        if is_any_database_corrupt(&self.world) {
            TransactionOutcome::Unknown
        } else {
            transaction_outcome
        }
    }
}

/// Returns whether this is a mutation run that needs many read-only transactions to expose its bug.
fn targets_stale_reads() -> bool {
    mutation::is_active(mutation::Mutation::NoFinalConfirmation)
}

/// Returns whether this is a mutation run whose bug affects only the holder of the write lock.
fn runs_only_lock_holders() -> bool {
    targets_stale_reads() || mutation::is_active(mutation::Mutation::NoPageGate)
}

/// Returns the integer in the first cell of the first result, or `None` if there is no such integer.
fn first_integer(results: &[StatementResult]) -> Option<i64> {
    let Some(OutcomeKind::Rows(rows)) = &results.first()?.kind else {
        return None;
    };
    match rows.rows.first()?.cells.first()?.value {
        Some(Value::Integer(value)) => Some(value),
        _ => None,
    }
}
