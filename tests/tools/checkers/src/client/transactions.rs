//! Runs interactive transactions, which consist of several requests.
//!
//! A transfer reads two account balances and writes back values that the client computed, so a lost update changes the
//! total balance. A list-append transaction sends one step per request.

use protocol::request::{RequestKind, Statement};

use super::WorkloadClient;
use super::lists::{fill_in_reads, is_read_only};
use crate::history::{Effect, Outcome};
use crate::identifiers::WriteId;
use crate::json::ResultRows;
use crate::lists::ListStep;
use crate::transport::{TransactionKind, Transport};
use crate::workload;

/// Maximum number of attempts per transfer. A transfer is retried whenever it definitely had no effect, e.g. after a
/// conflict.
const TRANSFER_ATTEMPTS_MAX: u64 = 5;

/// Inserts a transfer's `log` row with an explicit rowid. Transactions without the write lock otherwise pick the same
/// next rowid and always conflict, which would hide a missed conflict on the accounts.
const INSERT_WITH_ROWID_SQL: &str =
    "INSERT INTO log(rowid, client, sequence, kind, a, b) VALUES(-1000000 * ?1 - ?2, ?1, ?2, 'move', ?3, ?4)";

impl<T: Transport> WorkloadClient<T> {
    /// Runs a transfer or a list-append transaction.
    pub(super) async fn run_interactive_transaction(&mut self) {
        if self.rng.one_in(3) {
            let steps = self.generate_list_steps();
            self.run_interactive_list_transaction(steps).await;
        } else {
            self.run_transfer().await;
        }
    }

    async fn run_transfer(&mut self) {
        let id = self.next_write_id();
        let (from, to) = self.id_base.random_account_pair(&mut self.rng);
        let begin = self.transport.next_logical_time();
        let mut outcome = Outcome::Rejected;
        for _ in 0..TRANSFER_ATTEMPTS_MAX {
            if let Some(mut open) = self.transport.begin(TransactionKind::Transfer, self.seen_index).await {
                let executed = self.execute_transfer(&mut open, id, from, to).await;
                outcome = self.finish_transaction(open, executed).await;
            }
            if outcome != Outcome::Rejected {
                break;
            }
        }
        self.record_write("transfer", id, Effect::Transfer { from, to }, begin, outcome);
    }

    /// Moves one unit between two accounts. Returns `None` if the transaction cannot continue.
    async fn execute_transfer(&mut self, open: &mut T::Transaction, id: WriteId, from: u64, to: u64) -> Option<()> {
        let mut balances = [0; 2];
        for (account, balance) in [from, to].into_iter().zip(&mut balances) {
            let read = workload::make_statement("SELECT balance FROM account WHERE id = ?", &[account]);
            let rows = self.execute(open, vec![read], RequestKind::Request).await?;
            let Some(found) = rows.first().and_then(|rows| rows.first()?.first()?.as_i64()) else {
                self.transport.fail(format!(
                    "a transaction read {rows:?} as the balance of account {account}"
                ));
                return None;
            };
            *balance = found;
        }
        let mut writes = workload::transfer_statements(id, from, to, balances);
        if self.rng.one_in(2) {
            INSERT_WITH_ROWID_SQL.clone_into(&mut writes[1].sql);
        }
        let kind = *self.rng.pick(&[RequestKind::Execute, RequestKind::Request]);
        self.execute(open, writes, kind).await.map(drop)
    }

    /// Runs a list-append transaction with one request per step.
    pub async fn run_interactive_list_transaction(&mut self, mut steps: Vec<ListStep>) {
        let id = self.next_write_id();
        let kind = if is_read_only(&steps) {
            TransactionKind::ListRead
        } else {
            TransactionKind::ListAppend
        };
        let begin = self.transport.next_logical_time();
        let mut outcome = Outcome::Rejected;
        if let Some(mut open) = self.transport.begin(kind, self.seen_index).await {
            let executed = self.execute_list_steps(&mut open, &mut steps).await;
            outcome = self.finish_transaction(open, executed).await;
        }
        self.record_transaction(id, steps, begin, outcome);
    }

    async fn execute_list_steps(&mut self, open: &mut T::Transaction, steps: &mut [ListStep]) -> Option<()> {
        for step in steps.chunks_mut(1) {
            let rows = self
                .execute(open, workload::list_statements(step), RequestKind::Request)
                .await?;
            fill_in_reads(step, &rows);
        }
        Some(())
    }

    /// Runs statements that must not produce an error. Returns `None` if the transaction cannot continue.
    async fn execute(
        &mut self,
        open: &mut T::Transaction,
        statements: Vec<Statement>,
        kind: RequestKind,
    ) -> Option<Vec<ResultRows>> {
        let sql = statements[0].sql.clone();
        let results = self.transport.execute(open, statements, kind).await?;
        if let Some(error) = results.error {
            self.transport.fail(format!("{sql:?} failed in a transaction: {error}"));
            return None;
        }
        Some(results.rows)
    }

    /// Commits a transaction if all of its statements were executed, and abandons it otherwise.
    async fn finish_transaction(&mut self, open: T::Transaction, executed: Option<()>) -> Outcome {
        if executed.is_some() {
            return self.transport.commit(open).await;
        }
        self.transport.abandon(open).await;
        Outcome::Rejected
    }
}
