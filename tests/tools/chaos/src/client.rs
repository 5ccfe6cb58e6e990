//! The workload clients. Each client sends one request at a time to a random node, and records the outcomes in the
//! history.
//!
//! A write that was definitely rejected is retried. If the server applied the write despite reporting a rejection, the
//! retry creates a duplicate row, which the checkers detect.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::{Effect, Outcome, RecordedRead, RecordedWrite, WriteId};
use checkers::json::{self, Envelope, integer_column, unsigned_column, values_by_id};
use checkers::rng::SeededRng;
use checkers::{edge_cases, workload};
use protocol::request::Statement;

use crate::arguments::WeakenedGuarantee;
use crate::http::{ClientRequest, HttpConnection, SendError};
use crate::round::Round;
use crate::topology::NodeIndex;

mod lists;
mod registers;
mod transactions;

/// Marks a request whose earlier attempt may have taken effect.
const RESEND_HEADER: (&str, &str) = ("X-Quorlite-Attempt", "resend");

/// The query parameter that sets the server-side timeout of each request.
const TIMEOUT_PARAMETER: &str = "timeout=1s";

/// The client-side timeout, which is slightly longer than the server-side timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1300);

/// Maximum number of attempts per write.
const WRITE_ATTEMPTS_MAX: u64 = 12;

/// The error message of a node that is still starting. A request that receives this error was not executed.
const STORE_NOT_OPEN_ERROR: &str = "store not open";

/// A client that runs the workload over HTTP.
pub struct WorkloadClient {
    round: Arc<Round>,
    rng: SeededRng,
    id: u64,
    sequence: u64,
    connections: Vec<HttpConnection>,
    /// The node that most recently completed a write from this client. The first attempt of most writes is sent to this
    /// node.
    preferred_node: NodeIndex,
    /// The highest log index that the client has received.
    highest_index: u64,
    /// This client's acknowledged writes that were sent with an idempotency key. `replay_keyed_write` resends them.
    keyed_writes: Vec<RecordedWrite>,
    /// The last value that the client saw in each register.
    register_values: BTreeMap<u64, i64>,
    /// Number of list-append transactions that this client has generated.
    transactions: u64,
}

/// The outcome of one attempt.
enum AttemptResult {
    /// The node returned the results of the statements.
    Completed(WriteResponse),
    /// The request definitely had no effect.
    Rejected,
    /// The request may or may not have taken effect.
    Unknown,
}

/// The response to a completed write.
struct WriteResponse {
    index: u64,
    envelope: Envelope,
    /// Whether this response determines the outcome of the write. `false` if an earlier attempt had an unknown outcome,
    /// because that attempt may also have been applied.
    is_certain: bool,
}

impl WorkloadClient {
    /// Creates a client. `index` is a log index at which the round's initial rows have already been inserted.
    pub fn new(round: Arc<Round>, id: u64, index: u64) -> WorkloadClient {
        let mut rng = SeededRng::new(round.seed, &format!("client {id}"));
        let nodes = round.suite.nodes.len();
        let connection = |node| round.suite.create_connection(node);
        WorkloadClient {
            connections: (0..nodes).map(connection).collect(),
            preferred_node: rng.index(nodes),
            round,
            rng,
            id,
            sequence: 0,
            highest_index: index,
            keyed_writes: Vec::new(),
            register_values: BTreeMap::new(),
            transactions: 0,
        }
    }

    /// Sends random operations until the fault phase ends.
    pub fn run(mut self) {
        while self.round.is_injecting_faults() {
            let kinds = [
                (50, 0),
                (20, 1),
                (12, 2),
                (3, 3),
                (1, 4),
                (10, 5),
                (6, 6),
                (40, 7),
                (30, 8),
                (25, 9),
            ];
            match self.rng.weighted(&kinds) {
                0 => self.run_write(),
                1 => self.run_read(true),
                2 => self.run_read(false),
                3 => self.insert_large_blob(),
                4 => self.send_untracked_write(&[Statement::new("VACUUM")]),
                5 => self.send_edge_case_request(),
                6 => self.replay_keyed_write(),
                7 => self.run_register_operation(),
                8 => self.run_list_transaction(),
                _ => self.run_interactive_transaction(),
            }
            std::thread::sleep(self.rng.millis(1, self.round.plan.think_time_ms_max));
        }
    }

    fn next_write_id(&mut self) -> WriteId {
        self.sequence += 1;
        WriteId {
            client: self.id,
            sequence: self.sequence,
        }
    }

    fn run_write(&mut self) {
        let id = self.next_write_id();
        let effect = self.round.id_base().random_effect(&mut self.rng);
        let key = self.rng.one_in(3).then(|| idempotency_key(id));
        let begin = self.round.suite.next_timestamp();
        let attempt = self.send_with_retry("/db/execute", &workload::write_statements(id, effect), key.as_deref());
        let end = self.round.suite.next_timestamp();
        let outcome = match attempt {
            AttemptResult::Completed(done) => write_outcome(&done, effect),
            AttemptResult::Rejected => Outcome::Rejected,
            AttemptResult::Unknown => Outcome::Unknown,
        };
        if let Outcome::Acknowledged { index, .. } = outcome {
            self.highest_index = self.highest_index.max(index);
        }
        self.count_outcome(outcome);
        self.log_event(&format!(
            "write {}-{} {effect:?} key {}: {outcome:?}",
            id.client,
            id.sequence,
            key.is_some()
        ));
        let write = RecordedWrite {
            id,
            effect,
            begin,
            end,
            outcome,
        };
        if key.is_some() && matches!(outcome, Outcome::Acknowledged { .. }) {
            self.keyed_writes.push(write.clone());
        }
        self.round.history.record_write(write);
    }

    fn count_outcome(&self, outcome: Outcome) {
        self.round.suite.counts.add(match outcome {
            Outcome::Acknowledged { .. } => "acknowledged",
            Outcome::Rejected => "rejected",
            Outcome::Unknown => "unknown",
        });
    }

    fn log_event(&self, message: &str) {
        self.round.suite.log_event(&format!("c{}", self.id), message);
    }

    /// Resends an acknowledged write with its idempotency key. The cluster must return the original result without
    /// applying the write again.
    fn replay_keyed_write(&mut self) {
        if self.keyed_writes.is_empty() {
            return;
        }
        let RecordedWrite {
            id, effect, outcome, ..
        } = self.rng.pick(&self.keyed_writes).clone();
        let node = self.pick_node();
        let again = self.send_once(
            node,
            "/db/execute",
            &workload::write_statements(id, effect),
            &[("Idempotency-Key", &idempotency_key(id)), RESEND_HEADER],
        );
        let AttemptResult::Completed(done) = again else { return };
        self.round.suite.counts.add("idempotency keys replayed");
        let value = |outcome| match outcome {
            Outcome::Acknowledged { value, .. } => Some(value),
            Outcome::Rejected | Outcome::Unknown => None,
        };
        let replayed = self::write_outcome(&done, effect);
        if value(replayed) != value(outcome) {
            self.round.suite.fail(format!(
                "write {}-{} returned {outcome:?}, but {replayed:?} when replayed with the same key",
                id.client, id.sequence
            ));
        }
    }

    /// Retries a write until its outcome is known or the attempts are exhausted. Without an idempotency key, stops
    /// after an attempt with an unknown outcome, because a retry could apply the write twice.
    fn send_with_retry(&mut self, path: &str, statements: &[Statement], key: Option<&str>) -> AttemptResult {
        let sent_key = key.filter(|_| self.round.suite.weakness != Some(WeakenedGuarantee::Keys));
        let mut is_certain = true;
        for attempt in 0..WRITE_ATTEMPTS_MAX {
            let node = if attempt == 0 && !self.rng.one_in(10) {
                self.preferred_node
            } else {
                self.pick_node()
            };
            let mut headers = Vec::from_iter(sent_key.map(|key| ("Idempotency-Key", key)));
            headers.extend((!is_certain).then_some(RESEND_HEADER));
            match self.send_once(node, path, statements, &headers) {
                AttemptResult::Completed(done) => {
                    return AttemptResult::Completed(WriteResponse { is_certain, ..done });
                }
                AttemptResult::Rejected => std::thread::sleep(self.rng.millis(5, 150)),
                AttemptResult::Unknown if key.is_none() => return AttemptResult::Unknown,
                // The idempotency key makes a retry safe, whatever happened to this attempt.
                AttemptResult::Unknown => is_certain = false,
            }
        }
        if is_certain {
            AttemptResult::Rejected
        } else {
            AttemptResult::Unknown
        }
    }

    fn send_once(
        &mut self,
        node: NodeIndex,
        path: &str,
        statements: &[Statement],
        headers: &[(&str, &str)],
    ) -> AttemptResult {
        let separator = if path.contains('?') { '&' } else { '?' };
        let path = format!("{path}{separator}{TIMEOUT_PARAMETER}");
        let request = ClientRequest {
            method: "POST",
            path: &path,
            body: &json::encode_request_body(statements),
            headers,
        };
        let response = match self.connections[node].send(request, RESPONSE_TIMEOUT) {
            Ok(response) => response,
            Err(SendError::NotSent) => return AttemptResult::Rejected,
            Err(SendError::NoResponse) => return AttemptResult::Unknown,
        };
        let envelope = Envelope::parse(&response.body);
        match (response.status, envelope, response.index) {
            (503, ..) if !headers.contains(&RESEND_HEADER) => AttemptResult::Rejected,
            (504, ..) if headers.contains(&RESEND_HEADER) => AttemptResult::Unknown,
            (
                200,
                Some(Envelope {
                    error: Some(error),
                    code,
                    ..
                }),
                _,
            ) => match code.as_deref() {
                Some("not_appended") => AttemptResult::Rejected,
                Some("outcome_unknown") => AttemptResult::Unknown,
                None if error == STORE_NOT_OPEN_ERROR => AttemptResult::Rejected,
                Some(_) | None => {
                    self.log_event(&format!("unexpected error: {error} {code:?}"));
                    self.round.suite.counts.add("unexpected errors");
                    AttemptResult::Unknown
                }
            },
            (200, Some(envelope), index) => {
                self.preferred_node = node;
                AttemptResult::Completed(WriteResponse {
                    // The response to a read-only request has no log index.
                    index: index.unwrap_or(0),
                    envelope,
                    is_certain: true,
                })
            }
            (status, ..) => {
                let body = String::from_utf8_lossy(&response.body);
                self.round
                    .suite
                    .fail(format!("n{} responded to {path} with {status} {body}", node + 1));
                AttemptResult::Unknown
            }
        }
    }

    fn pick_node(&mut self) -> NodeIndex {
        if self.rng.one_in(2) {
            self.preferred_node
        } else {
            self.rng.index(self.connections.len())
        }
    }

    /// Reads the `log` rows of one client, the counters and the sum of all account balances. If `is_linearizable` is
    /// true, the read is linearizable and fetches the rows of a random client. Otherwise, it is a session read
    /// (read-your-writes) and fetches this client's own rows.
    fn run_read(&mut self, is_linearizable: bool) {
        let client = if is_linearizable {
            self.round.client_id(self.rng.between(1, self.round.plan.clients + 1))
        } else {
            self.id
        };
        let base = self.round.id_base();
        let (counters, accounts) = (base.counters(), base.accounts());
        let statements = [
            workload::make_statement("SELECT sequence FROM log WHERE client = ? ORDER BY rowid", &[client]),
            workload::make_statement(
                "SELECT id, n FROM counter WHERE id >= ? AND id < ?",
                &[counters.start, counters.end],
            ),
            workload::make_statement(
                "SELECT sum(balance) FROM account WHERE id >= ? AND id < ?",
                &[accounts.start, accounts.end],
            ),
        ];
        let begin = self.round.suite.next_timestamp();
        let Some((node, results)) = self.query(is_linearizable, &statements) else {
            return;
        };
        let end = self.round.suite.next_timestamp();
        let [rows, counters, sum] = results.as_slice() else {
            return;
        };
        self.round.suite.counts.add(if is_linearizable {
            "linearizable reads"
        } else {
            "session reads"
        });
        self.round.history.record_read(RecordedRead {
            node: self.round.suite.nodes[node].name.clone(),
            is_linearizable,
            client,
            begin,
            end,
            rows: rows.iter().map(|row| unsigned_column(row, 0)).collect(),
            counters: values_by_id(counters),
            balance_sum: sum.first().map_or(0, |row| integer_column(row, 0)),
        });
    }

    /// Runs queries in one snapshot on a random node. If `is_linearizable` is `false`, the node only has to have
    /// applied the highest log index that this client has seen. Returns the node and the results, or `None` if the
    /// request failed.
    fn query(&mut self, is_linearizable: bool, statements: &[Statement]) -> Option<(NodeIndex, Vec<json::ResultRows>)> {
        let node = self.rng.index(self.connections.len());
        let is_strong = self.rng.one_in(5);
        let level = match (is_linearizable, self.round.suite.weakness) {
            (false, _) => format!("none&min_index={}", self.highest_index),
            (true, Some(WeakenedGuarantee::Reads)) => "none".to_owned(),
            (true, _) if is_strong => "strong".to_owned(),
            (true, _) => "linearizable".to_owned(),
        };
        let path = format!("/db/query?level={level}&transaction&linearizable_timeout=1s&{TIMEOUT_PARAMETER}");
        let request = ClientRequest {
            method: "POST",
            path: &path,
            body: &json::encode_request_body(statements),
            headers: &[],
        };
        let response = self.connections[node].send(request, RESPONSE_TIMEOUT).ok()?;
        let envelope = Envelope::parse(&response.body).filter(|_| response.status == 200)?;
        if envelope.error.is_some() {
            return None;
        }
        if let Some(error) = envelope.statement_error() {
            // A statement error is not a violation, because the last result contains an error if the node crashes
            // during a read.
            self.log_event(&format!("a read on n{} failed: {error}", node + 1));
            self.round.suite.counts.add("failed reads");
            return None;
        }
        (envelope.results.len() == statements.len()).then(|| (node, envelope.rows()))
    }

    /// Inserts a large blob to grow the database, so that snapshot transfers last long enough to be hit by faults.
    fn insert_large_blob(&mut self) {
        let statements = workload::random_blob_statements(self.rng.between(1_000, 200_000), self.rng.one_in(2));
        self.send_untracked_write(&statements);
    }

    /// Sends a request that is hard to execute deterministically (see `checkers::edge_cases`). The request may succeed
    /// or fail, as long as it has the same effect on every node.
    fn send_edge_case_request(&mut self) {
        let (statements, is_atomic) = edge_cases::random_request(&mut self.rng);
        let path = if is_atomic {
            "/db/execute"
        } else {
            "/db/execute?atomic=false"
        };
        if let AttemptResult::Completed(_) = self.send_once(self.preferred_node, path, &statements, &[]) {
            self.round.suite.counts.add("edge case requests");
        }
    }

    /// Sends a write that is not recorded in the history. A statement error is reported as a violation.
    fn send_untracked_write(&mut self, statements: &[Statement]) {
        if let AttemptResult::Completed(done) = self.send_once(self.preferred_node, "/db/execute", statements, &[])
            && let Some(error) = done.envelope.statement_error()
        {
            self.round
                .suite
                .fail(format!("{:?} failed: {error}", statements[0].sql));
        }
    }
}

fn idempotency_key(id: WriteId) -> String {
    format!("{}-{}", id.client, id.sequence)
}

/// Derives the outcome of a write from its response.
fn write_outcome(done: &WriteResponse, effect: Effect) -> Outcome {
    if done.envelope.statement_error().is_some() {
        // A statement error describes only this attempt. The write as a whole is known to have failed only if no
        // earlier attempt had an unknown outcome, or if the write is designed to always fail.
        return if done.is_certain || effect == Effect::Failing {
            Outcome::Rejected
        } else {
            Outcome::Unknown
        };
    }
    let returned = done.envelope.rows().into_iter().flatten().next();
    Outcome::Acknowledged {
        index: done.index,
        value: returned.and_then(|row| row.first().and_then(serde_json::Value::as_i64)),
    }
}
