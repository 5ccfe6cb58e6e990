//! Runs interactive transactions in every transaction mode. Concurrent transactions run on any node, and the other
//! modes run on the leader.
//!
//! If the outcome of a COMMIT is unknown, the client sends an abort request, whose response reports whether the
//! transaction had already committed.

use std::time::Duration;

use checkers::client::{ClientOperation, WRITE_ATTEMPTS_MAX};
use checkers::transport::StatementResults;
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, RequestKind, Statement};
use store::Error;
use store::error::TransactionError;
use store::member::Leadership;
use store::node::transaction::{BeginOptions, CommitOutcome, InteractiveTransaction, RequestOptions, TransactionMode};

use super::transport::{SimTransport, convert_results};
use super::{REQUEST_TIMEOUT, SimClient, is_definite_rejection};
use crate::corruption::Trust;
use crate::history::Outcome;
use crate::lists::ListStep;
use crate::machine::RunningNode;
use crate::network::MachineId;

/// About one client operation in this many is an interactive transaction.
const INTERACTIVE_ONE_IN: u64 = 6;

/// About one request of a transaction in this many starts with a statement that fails. The client ignores that error.
const FAILING_STATEMENT_ONE_IN: u64 = 4;

/// Statements that fail without any effect, when they are prepared or while they run.
const FAILING_STATEMENTS: [&str; 3] = ["SELECT absent", "DELETE FROM absent", "SELECT json('{')"];

const TRANSACTION_MODES: [TransactionMode; 3] = [
    TransactionMode::Write,
    TransactionMode::Deferred,
    TransactionMode::Concurrent,
];

/// An open transaction and the process that runs it.
pub struct OpenTransaction {
    machine: MachineId,
    running: RunningNode,
    transaction: InteractiveTransaction,
    /// The idempotency key that identifies the transaction, e.g. in a later request to abort it.
    key: IdempotencyKey,
}

impl SimClient {
    /// Decides at random whether the next operation is an interactive transaction.
    pub(super) fn should_run_interactive_transaction(&mut self) -> bool {
        // In a mutation run, interactive transactions run only if the mutation targets them, because the extra
        // operations would change which seeds detect the other mutations.
        let is_enabled = self.world.plan.has_all_safeguards
            || mutation::is_active(mutation::Mutation::NoResultComparison)
            || mutation::is_active(mutation::Mutation::IgnoreVerdict);
        runs_only_lock_holders() || is_enabled && self.interactive_rng.one_in(INTERACTIVE_ONE_IN)
    }

    /// Runs one interactive transaction.
    pub(super) async fn run_interactive_transaction(&mut self) {
        if !runs_only_lock_holders() {
            return self.workload.run(ClientOperation::InteractiveTransaction).await;
        }
        let mut steps = self.workload.generate_list_steps();
        // Nothing else lets time pass in a run that consists only of transactions, e.g. while there is no leader.
        tokio::time::sleep(self.interactive_rng.millis(20, 100)).await;
        // A write on an isolated leader would keep the write lock until it times out, and lock out the readers.
        if targets_stale_reads() && !self.workload.transport.writes_on_new_leader() {
            steps.retain(|step| matches!(step, ListStep::Read { .. }));
        }
        self.workload.run_interactive_list_transaction(steps).await;
    }
}

impl SimTransport {
    /// Returns the nodes that consider themselves the leader, including a deposed leader that does not know better yet.
    fn possible_leaders(&self) -> Vec<MachineId> {
        let is_leader = |id: &MachineId| {
            self.world.machines[*id]
                .running()
                .is_some_and(|it| it.node.is_leader(Leadership::Elected))
        };
        (0..self.world.machines.len()).filter(is_leader).collect()
    }

    /// Returns whether this client should now write on the new leader, while the other clients read from the old one.
    fn writes_on_new_leader(&self) -> bool {
        self.id.is_multiple_of(2) && self.possible_leaders().len() > 1
    }

    /// Begins a transaction in a random mode. Returns `None` on failure.
    pub(super) async fn begin_transaction(&mut self, seen_index: u64) -> Option<OpenTransaction> {
        self.transaction_count += 1;
        let mode = if runs_only_lock_holders() {
            TransactionMode::Write
        } else {
            *self.rng.pick(&TRANSACTION_MODES)
        };
        let machine = match mode {
            TransactionMode::Concurrent => self.random_machine(),
            _ if targets_stale_reads() && self.writes_on_new_leader() => self.world.leader()?.0,
            _ => {
                let leaders = self.possible_leaders();
                *leaders.get(self.rng.index(leaders.len().max(1)))?
            }
        };
        let running = self.world.machines[machine].running()?;
        self.world.machines[machine].wait_unpaused().await;
        let begun = tokio::select! {
            biased;
            _ = running.process.crashed() => return None,
            begun = running.node.transactions().begin(mode, BeginOptions::default(), REQUEST_TIMEOUT) => begun,
        };
        let key = ClientKey {
            key: format!("transaction {}-{}", self.id, self.transaction_count),
            since_index: seen_index,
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
    pub(super) async fn run_in_transaction(
        &mut self,
        open: &mut OpenTransaction,
        mut statements: Vec<Statement>,
        kind: RequestKind,
    ) -> Option<StatementResults> {
        let has_failing_statement = !runs_only_lock_holders() && self.rng.one_in(FAILING_STATEMENT_ONE_IN);
        if has_failing_statement {
            statements.insert(0, Statement::new(*self.rng.pick(&FAILING_STATEMENTS)));
        }
        let machine = &self.world.machines[open.machine];
        machine.wait_unpaused().await;
        let ran = tokio::select! {
            biased;
            _ = open.running.process.crashed() => return None,
            ran = open.transaction.run(statements, RequestOptions::new(kind, REQUEST_TIMEOUT)) => ran,
        };
        match ran.map(|results| convert_results(&results[usize::from(has_failing_statement)..])) {
            // This machine's database may be corrupt, or its process has crashed. Do not compute new values from
            // results that may be wrong.
            Ok(results) if !machine.trust().covers(results.error.is_some()) || !open.running.process.is_alive() => None,
            // An injected disk fault can make statements fail before the node stops.
            Ok(results) if results.error.is_some() && open.running.process.may_stop() => None,
            Ok(results) => {
                let pause = self.rng.millis(0, 40);
                // Only a transaction without think time can join the proposal of the previous lock holder.
                if !self.world.plan.has_all_safeguards || self.transaction_count.is_multiple_of(2) {
                    tokio::time::sleep(pause).await;
                }
                Some(results)
            }
            Err(error) => {
                if matches!(error, Error::Transaction(TransactionError::Conflict)) {
                    self.world.counts.add("conflicts before COMMIT");
                }
                None
            }
        }
    }

    pub(super) async fn commit_transaction(&mut self, mut open: OpenTransaction) -> Outcome {
        let machine = &self.world.machines[open.machine];
        let committed = tokio::select! {
            biased;
            _ = open.running.process.crashed() => None,
            committed = open.transaction.commit(open.key.clone(), REQUEST_TIMEOUT) => Some(committed),
        };
        machine.wait_unpaused().await;
        let is_delivered = open.running.process.is_alive();
        let delivered = if is_delivered { committed } else { None };
        match delivered {
            Some(Ok(outcome)) => return self.record_outcome(outcome),
            Some(Err(error)) if is_definite_rejection(&error) => {
                if let Some(entry) = open.transaction.take_entry()
                    && let Some((_, leader)) = self.world.leader()
                {
                    let sent = tokio::select! {
                        biased;
                        _ = leader.process.crashed() => None,
                        sent = leader.node.transactions().commit(entry, None, REQUEST_TIMEOUT) => Some(sent),
                    };
                    if let Some(Ok(outcome)) = sent
                        && leader.process.is_alive()
                    {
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
    /// is `Acknowledged` if the COMMIT took effect first.
    async fn abort_transaction(&self, key: IdempotencyKey) -> Outcome {
        for _ in 0..WRITE_ATTEMPTS_MAX {
            if let Some((machine, leader)) = self.world.leader() {
                let aborted = tokio::select! {
                    biased;
                    _ = leader.process.crashed() => None,
                    aborted = leader.node.transactions().abort(key.clone(), REQUEST_TIMEOUT) => Some(aborted),
                };
                self.world.machines[machine].wait_unpaused().await;
                if let Some(Ok(outcome)) = aborted
                    && leader.process.is_alive()
                {
                    self.world.counts.add("unknown COMMIT outcomes resolved");
                    return self.record_outcome(outcome);
                }
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Outcome::Unknown
    }

    fn record_outcome(&self, outcome: CommitOutcome) -> Outcome {
        let (name, transaction_outcome) = match outcome {
            CommitOutcome::Committed(index) => {
                ("interactive transactions", Outcome::Acknowledged { index, value: None })
            }
            CommitOutcome::Conflict(_) => ("conflicts at COMMIT", Outcome::Rejected),
            CommitOutcome::Aborted => ("aborted transactions", Outcome::Rejected),
            CommitOutcome::Unknown => ("transactions with unknown outcome", Outcome::Unknown),
            CommitOutcome::CommittedByOtherAttempt | CommitOutcome::KeyReused => {
                self.world.fail("two transactions used the same key".to_owned());
                return Outcome::Unknown;
            }
            CommitOutcome::ForeignKeyViolation(text) => {
                self.world.fail(format!("a COMMIT was rejected: {text}"));
                return Outcome::Unknown;
            }
        };
        self.world.counts.add(name);
        // A leader whose database is corrupt may report a different outcome than the other nodes reach.
        if Trust::of_cluster(&self.world).covers(matches!(transaction_outcome, Outcome::Rejected)) {
            transaction_outcome
        } else {
            Outcome::Unknown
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
