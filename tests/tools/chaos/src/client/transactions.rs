//! Runs interactive transactions in the `write`, `deferred` and `concurrent` modes, on random nodes.
//!
//! A transfer reads two account balances and writes back values that the client computed, so a lost update changes the
//! sum of all balances. List-append transactions send one step per request. A COMMIT with an unknown outcome is retried
//! on random nodes until the outcome is known or the attempts are exhausted.

use checkers::history::{Effect, Outcome, RecordedWrite, WriteId};
use checkers::json::{self, Envelope, integer_column};
use checkers::lists::{ListStep, ObservedOutcome};
use checkers::workload;
use protocol::request::Statement;
use serde_json::Value;

use super::lists::with_read_results;
use super::{RESPONSE_TIMEOUT, TIMEOUT_PARAMETER, WRITE_ATTEMPTS_MAX, WorkloadClient};
use crate::http::{ClientRequest, ClientResponse, SendError};
use crate::topology::NodeIndex;

#[cfg(test)]
mod tests;

const TRANSACTION_MODES: [&str; 3] = ["write", "deferred", "concurrent"];

/// Maximum number of attempts per transfer, regardless of why the earlier attempts were aborted.
const TRANSFER_ATTEMPTS_MAX: u64 = 5;

/// The statement that inserts a transfer's `log` row with an explicit rowid. Without an explicit rowid, `concurrent`
/// transactions, which do not take the write lock, would pick the same next rowid and always conflict.
const INSERT_WITH_ROWID_SQL: &str =
    "INSERT INTO log(rowid, client, sequence, kind, a, b) VALUES(-1000000 * ?1 - ?2, ?1, ?2, 'move', ?3, ?4)";

/// An open transaction.
struct OpenTransaction {
    mode: &'static str,
    token: String,
    /// The node on which the transaction began. It receives most of the transaction's requests.
    node: NodeIndex,
}

/// Whether a transaction has executed a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    ReadOnly,
    ReadWrite,
}

/// The response to one COMMIT request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CommitResponse {
    Committed { index: u64 },
    Conflict,
    Aborted,
    Unknown,
}

impl CommitResponse {
    /// Returns whether a repeated COMMIT may return `repeat` after the first COMMIT returned `self`.
    fn allows_repeat(self, repeat: Self, access: Access) -> bool {
        match (self, repeat) {
            (Self::Unknown, _) | (_, Self::Unknown) => true,
            // The log indexes may differ, because a repeated COMMIT can report the index of a later entry that resolved
            // the outcome.
            (Self::Committed { .. }, Self::Committed { .. }) => true,
            // The COMMIT of a transaction that wrote nothing is not logged, so only the transaction's node knows of it.
            (Self::Committed { .. }, Self::Aborted) => access == Access::ReadOnly,
            (Self::Committed { .. }, Self::Conflict) | (_, Self::Committed { .. }) => false,
            (Self::Conflict | Self::Aborted, Self::Conflict | Self::Aborted) => true,
        }
    }

    fn outcome(self) -> Outcome {
        match self {
            Self::Committed { index } => Outcome::Acknowledged { index, value: None },
            Self::Conflict | Self::Aborted => Outcome::Rejected,
            Self::Unknown => Outcome::Unknown,
        }
    }
}

impl WorkloadClient {
    /// Runs a transfer or a list transaction in a random mode.
    pub(super) fn run_interactive_transaction(&mut self) {
        let mode = *self.rng.pick(&TRANSACTION_MODES);
        if self.rng.one_in(4) {
            self.run_interactive_list_transaction(mode);
        } else {
            self.run_transfer(mode);
        }
    }

    fn run_transfer(&mut self, mode: &'static str) {
        let id = self.next_write_id();
        let accounts = self.round.id_base().accounts();
        let from = self.rng.between(accounts.start, accounts.end);
        let to = if from + 1 == accounts.end {
            accounts.start
        } else {
            from + 1
        };
        let begin = self.round.suite.next_timestamp();
        let mut outcome = Outcome::Rejected;
        for _ in 0..TRANSFER_ATTEMPTS_MAX {
            outcome = self.try_transfer(mode, id, from, to);
            if outcome != Outcome::Rejected || !self.round.is_injecting_faults() {
                break;
            }
        }
        let end = self.round.suite.next_timestamp();
        if let Outcome::Acknowledged { index, .. } = outcome {
            self.highest_index = self.highest_index.max(index);
            self.round.suite.counts.add(match mode {
                "concurrent" => "transfers without the write lock",
                _ => "transfers with the write lock",
            });
        }
        self.log_event(&format!(
            "transfer {}-{} {mode} from {from} to {to}: {outcome:?}",
            id.client, id.sequence
        ));
        self.round.history.record_write(RecordedWrite {
            id,
            effect: Effect::Transfer { from, to },
            begin,
            end,
            outcome,
        });
    }

    fn try_transfer(&mut self, mode: &'static str, id: WriteId, from: u64, to: u64) -> Outcome {
        let Some(open) = self.begin_transaction(mode) else {
            return Outcome::Rejected;
        };
        match self.execute_transfer(&open, id, from, to) {
            Some(()) => self.commit_with_retry(&open, Access::ReadWrite),
            None => self.abandon_transaction(&open),
        }
    }

    /// Moves one unit between two accounts by reading both balances and writing the new values. Returns `None` if the
    /// transaction cannot continue.
    fn execute_transfer(&mut self, open: &OpenTransaction, id: WriteId, from: u64, to: u64) -> Option<()> {
        let mut balances = [0; 2];
        for (account, balance) in [from, to].into_iter().zip(&mut balances) {
            let read = workload::make_statement("SELECT balance FROM account WHERE id = ?", &[account]);
            let results = self.execute_in_transaction(open, &[read])?;
            *balance = integer_column(results.first()?.first()?, 0);
        }
        let mut writes = workload::transfer_statements(id, from, to, balances);
        if open.mode == "concurrent" {
            INSERT_WITH_ROWID_SQL.clone_into(&mut writes[1].sql);
        }
        self.execute_in_transaction(open, &writes)?;
        Some(())
    }

    fn run_interactive_list_transaction(&mut self, mode: &'static str) {
        let (id, mut steps) = self.generate_list_transaction();
        let access = match steps.iter().any(|step| matches!(step, ListStep::Append { .. })) {
            true => Access::ReadWrite,
            false => Access::ReadOnly,
        };
        let begin = self.round.suite.next_timestamp();
        let outcome = match self.begin_transaction(mode) {
            Some(open) => match self.execute_list_steps(&open, &mut steps) {
                Some(()) => self.commit_with_retry(&open, access),
                None => self.abandon_transaction(&open),
            },
            None => Outcome::Rejected,
        };
        let commit_outcome = match outcome {
            Outcome::Acknowledged { index, .. } => {
                self.highest_index = self.highest_index.max(index);
                ObservedOutcome::Committed
            }
            Outcome::Rejected => ObservedOutcome::Rejected,
            Outcome::Unknown => ObservedOutcome::Unknown,
        };
        self.record_transaction(id, steps, begin, commit_outcome);
    }

    fn execute_list_steps(&mut self, open: &OpenTransaction, steps: &mut [ListStep]) -> Option<()> {
        for step in steps {
            let results = self.execute_in_transaction(open, &workload::list_statements(std::slice::from_ref(step)))?;
            *step = with_read_results(vec![step.clone()], results).pop()?;
        }
        Some(())
    }

    /// Begins a transaction on a random node. Returns `None` if that fails.
    fn begin_transaction(&mut self, mode: &'static str) -> Option<OpenTransaction> {
        let node = self.rng.index(self.connections.len());
        let body = format!(r#"{{"mode":"{mode}"}}"#);
        let response = self
            .send_transaction_request(node, "/db/transaction", &body, None)
            .ok()?;
        let response: Value = serde_json::from_slice(&response.body).ok()?;
        Some(OpenTransaction {
            mode,
            token: response.get("transaction")?.as_str()?.to_owned(),
            node,
        })
    }

    /// Executes statements in a transaction, then pauses for a random time, as an application would between requests.
    /// Returns `None` if the transaction has ended or the outcome of the statements is unknown.
    fn execute_in_transaction(
        &mut self,
        open: &OpenTransaction,
        statements: &[Statement],
    ) -> Option<Vec<json::ResultRows>> {
        let node = if self.rng.one_in(5) {
            self.rng.index(self.connections.len())
        } else {
            open.node
        };
        let response =
            self.send_transaction_request(node, "/db/request", &json::encode_request_body(statements), Some(open));
        std::thread::sleep(self.rng.millis(0, self.round.plan.think_time_ms_max));
        let envelope = Envelope::parse(&response.ok()?.body)?;
        if let Some(error) = envelope.statement_error() {
            let sql = &statements[0].sql;
            self.round
                .suite
                .fail(format!("{sql:?} failed in a transaction on n{}: {error}", node + 1));
        }
        if envelope.code.as_deref() == Some("transaction_conflict") {
            self.round.suite.counts.add("transaction conflicts");
        }
        envelope.error.is_none().then(|| envelope.rows())
    }

    /// Rolls a transaction back, or occasionally leaves it open as a crashed client would.
    fn abandon_transaction(&mut self, open: &OpenTransaction) -> Outcome {
        if !self.rng.one_in(8) {
            // A failure of this request is ignored, because the server then ends the transaction after a timeout.
            _ = self.send_transaction_request(open.node, "/db/transaction/rollback", "", Some(open));
        }
        Outcome::Rejected
    }

    /// Commits, retrying on random nodes until the outcome is known or the attempts are exhausted. Sometimes repeats
    /// the COMMIT to check that it reports the same outcome.
    fn commit_with_retry(&mut self, open: &OpenTransaction, access: Access) -> Outcome {
        let mut node = open.node;
        for _ in 0..WRITE_ATTEMPTS_MAX {
            let first = self.try_commit(node, open);
            node = self.rng.index(self.connections.len());
            if first == CommitResponse::Unknown {
                std::thread::sleep(self.rng.millis(5, 150));
                continue;
            }
            if self.rng.one_in(5) {
                let repeat = self.try_commit(node, open);
                if !first.allows_repeat(repeat, access) {
                    self.round.suite.fail(format!(
                        "a COMMIT returned {first:?}, but {repeat:?} when repeated on n{}",
                        node + 1
                    ));
                }
            }
            return first.outcome();
        }
        Outcome::Unknown
    }

    fn try_commit(&mut self, node: NodeIndex, open: &OpenTransaction) -> CommitResponse {
        let Ok(response) = self.send_transaction_request(node, "/db/transaction/commit", "", Some(open)) else {
            return CommitResponse::Unknown;
        };
        let tree: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        if let Some(index) = tree.get("raft_index").and_then(Value::as_u64) {
            return CommitResponse::Committed { index };
        }
        match tree.get("code").and_then(Value::as_str) {
            Some("transaction_conflict") => {
                self.round.suite.counts.add("transaction conflicts");
                CommitResponse::Conflict
            }
            Some("transaction_aborted") => CommitResponse::Aborted,
            Some(_) | None => CommitResponse::Unknown,
        }
    }

    /// Sends a request to `node`. If `open` is given, the request is part of that transaction.
    fn send_transaction_request(
        &mut self,
        node: NodeIndex,
        path: &str,
        body: &str,
        open: Option<&OpenTransaction>,
    ) -> Result<ClientResponse, SendError> {
        let path = format!("{path}?{TIMEOUT_PARAMETER}");
        let header = open.map(|open| ("X-Quorlite-Transaction", open.token.as_str()));
        let request = ClientRequest {
            method: "POST",
            path: &path,
            body,
            headers: header.as_slice(),
        };
        let response = self.connections[node].send(request, RESPONSE_TIMEOUT)?;
        if !matches!(response.status, 200 | 409 | 503) {
            let (status, body) = (response.status, String::from_utf8_lossy(&response.body));
            self.round
                .suite
                .fail(format!("n{} responded to {path} with {status} {body}", node + 1));
        }
        Ok(response)
    }
}
