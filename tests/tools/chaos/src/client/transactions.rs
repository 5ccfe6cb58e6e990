//! Runs interactive transactions in the `write`, `deferred` and `concurrent` modes, on random nodes.
//!
//! A COMMIT with an unknown outcome is retried on random nodes until the outcome is known or the attempts are
//! exhausted.

use checkers::client::WRITE_ATTEMPTS_MAX;
use checkers::history::Outcome;
use checkers::json::{self, Envelope};
use checkers::transport::{StatementResults, TransactionKind, Transport as _};
use http_wire::{Request, Response};
use protocol::request::{RequestKind, Statement};
use serde_json::Value;

use super::connections::{HttpTransport, RESPONSE_TIMEOUT, SERVER_TIMEOUT};
use crate::http::SendError;
use crate::topology::NodeIndex;

#[cfg(test)]
mod tests;

const TRANSACTION_MODES: [&str; 3] = ["write", "deferred", "concurrent"];

/// An open transaction.
pub struct OpenTransaction {
    kind: TransactionKind,
    mode: &'static str,
    token: String,
    /// The node on which the transaction began. It receives most of the transaction's requests.
    node: NodeIndex,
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
    fn allows_repeat(self, repeat: Self, kind: TransactionKind) -> bool {
        match (self, repeat) {
            (Self::Unknown, _) | (_, Self::Unknown) => true,
            // The log indexes may differ, because a repeated COMMIT can report the index of a later entry that resolved
            // the outcome.
            (Self::Committed { .. }, Self::Committed { .. }) => true,
            // The COMMIT of a transaction that wrote nothing is not logged, so only the transaction's node knows of it.
            (Self::Committed { .. }, Self::Aborted) => kind == TransactionKind::ListRead,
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

impl HttpTransport {
    /// Begins a transaction in a random mode on a random node. Returns `None` if that fails or the fault phase has ended.
    pub(super) fn begin_transaction(&mut self, kind: TransactionKind) -> Option<OpenTransaction> {
        if !self.round.is_injecting_faults() {
            return None;
        }
        let mode = *self.rng.pick(&TRANSACTION_MODES);
        let node = self.random_node();
        let body = format!(r#"{{"mode":"{mode}"}}"#);
        let response = self
            .send_transaction_request(node, "/db/transaction", &body, None)
            .ok()?;
        let response: Value = serde_json::from_slice(&response.body).ok()?;
        Some(OpenTransaction {
            kind,
            mode,
            token: response.get("transaction")?.as_str()?.to_owned(),
            node,
        })
    }

    /// Executes statements in a transaction, then pauses for a random time, as an application would between requests.
    /// Returns `None` if the transaction has ended or the outcome of the statements is unknown.
    pub(super) fn execute_in_transaction(
        &mut self,
        open: &OpenTransaction,
        statements: &[Statement],
        kind: RequestKind,
    ) -> Option<StatementResults> {
        let node = if self.rng.one_in(5) {
            self.random_node()
        } else {
            open.node
        };
        let path = if kind == RequestKind::Execute {
            "/db/execute"
        } else {
            "/db/request"
        };
        let response = self.send_transaction_request(node, path, &json::encode_request_body(statements), Some(open));
        std::thread::sleep(self.rng.millis(0, self.round.plan.think_time_ms_max));
        let envelope = Envelope::parse(&response.ok()?.body)?;
        if envelope.code.as_deref() == Some("transaction_conflict") {
            self.counts().add("transaction conflicts");
        }
        // A statement error is a violation even if the transaction has ended, so the workload must receive it.
        let rows = envelope.rows();
        let error = envelope.statement_error();
        (envelope.error.is_none() || error.is_some()).then_some(StatementResults { rows, error })
    }

    /// Rolls a transaction back, or occasionally leaves it open as a crashed client would.
    pub(super) fn abandon_transaction(&mut self, open: &OpenTransaction) {
        if !self.rng.one_in(8) {
            // A failure of this request is ignored, because the server then ends the transaction after a timeout.
            _ = self.send_transaction_request(open.node, "/db/transaction/rollback", "", Some(open));
        }
    }

    /// Commits, retrying on random nodes until the outcome is known or the attempts are exhausted. Sometimes repeats
    /// the COMMIT to check that it reports the same outcome.
    pub(super) fn commit_with_retry(&mut self, open: &OpenTransaction) -> Outcome {
        let mut node = open.node;
        for _ in 0..WRITE_ATTEMPTS_MAX {
            let first = self.try_commit(node, open);
            node = self.random_node();
            if first == CommitResponse::Unknown {
                std::thread::sleep(self.rng.millis(5, 150));
                continue;
            }
            if self.rng.one_in(5) {
                let repeat = self.try_commit(node, open);
                if !first.allows_repeat(repeat, open.kind) {
                    self.fail(format!(
                        "a COMMIT returned {first:?}, but {repeat:?} when repeated on n{}",
                        node + 1
                    ));
                }
            }
            if open.kind == TransactionKind::Transfer && matches!(first, CommitResponse::Committed { .. }) {
                self.counts().add(match open.mode {
                    "concurrent" => "transfers without the write lock",
                    _ => "transfers with the write lock",
                });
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
                self.counts().add("transaction conflicts");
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
    ) -> Result<Response, SendError> {
        let target = format!("{path}?timeout={SERVER_TIMEOUT}");
        let header = open.map(|open| ("X-Quorlite-Transaction", open.token.as_str()));
        let request = Request::post(&target, body).with_headers(header);
        let response = self.connections[node].send(request, RESPONSE_TIMEOUT)?;
        if !matches!(response.status, 200 | 409 | 503 | 507) {
            self.fail(format!("n{} responded to {target} with {response}", node + 1));
        }
        Ok(response)
    }
}
