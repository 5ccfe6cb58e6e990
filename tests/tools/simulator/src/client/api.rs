//! Sends requests over HTTP to a random node, which forwards them to the leader if necessary.
//!
//! Responses are interpreted as documented in `docs/reference/http-api.md`. Because any node may end up executing a
//! request, no response is trusted while any database may be corrupt.

use std::time::Duration;

use checkers::json::{self, Envelope, ResultRows, integer_column, unsigned_column, values_by_id};
use protocol::request::ReadLevel;
use protocol::request::{
    Cell, ClientKey, IdempotencyKey, KeyOrigin, OutcomeKind, RequestKind, ResultSet as Returned, Row, Statement,
    StatementResult, Value, WriteCounters, WriteReply,
};
use serde_json::Value as Json;
use tokio::time::timeout;
use xxhash_rust::xxh3::xxh3_64;

use super::{AttemptResult, REQUEST_TIMEOUT, SimClient, is_any_database_corrupt};
use crate::front::http::{self, HttpKey, HttpRequest, HttpResponse};
use crate::history::RecordedRead;
use crate::linearizability::{RegisterAction, RegisterOperation};
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::workload::{self, make_statement};
use crate::world::World;

/// The query parameter that sets the server-side timeout, which is slightly shorter than the client's own timeout.
const TIMEOUT_PARAMETER: &str = "timeout=3s";

/// The outcome of an HTTP request.
pub enum HttpOutcome {
    /// A complete response arrived.
    Response(HttpResponse),
    /// No process was running, so the request was definitely not received.
    NotSent,
    /// The response was missing or incomplete.
    NoResponse,
}

impl SimClient {
    /// Makes one attempt to send a write over HTTP.
    pub(super) async fn attempt_write_over_http(
        &mut self,
        statements: &[Statement],
        (kind, is_atomic): (RequestKind, bool),
        key: Option<IdempotencyKey>,
    ) -> AttemptResult {
        let endpoint = match kind {
            RequestKind::Execute => "execute",
            RequestKind::Request => "request",
            RequestKind::Query => "query",
        };
        let path = format!("/db/{endpoint}?{TIMEOUT_PARAMETER}&atomic={is_atomic}");
        let was_untrusted = is_any_database_corrupt(&self.world);
        let key = match key.and_then(|key| key.origin) {
            Some(KeyOrigin::Client(ClientKey { key, .. })) => Some(key),
            Some(KeyOrigin::Forward(_)) | None => None,
        };
        let is_resend = self.is_resending;
        let key = key.as_deref().map(|text| HttpKey { text, is_resend });
        let response = match self.post_to_any_node(&path, statements, key).await {
            HttpOutcome::Response(response) => response,
            HttpOutcome::NotSent => return AttemptResult::Rejected,
            HttpOutcome::NoResponse => return AttemptResult::Unknown,
        };
        match (response.status, response.envelope()) {
            // A resend must not receive status 503, which would deny that the earlier attempt had an effect.
            (503, _) if !is_resend => AttemptResult::Rejected,
            (504, _) if is_resend => AttemptResult::Unknown,
            (200, Some(envelope)) => {
                let is_untrusted = was_untrusted || is_any_database_corrupt(&self.world);
                self.interpret_response(&envelope, response.index.unwrap_or(0), is_untrusted)
            }
            (status, _) => {
                let body = String::from_utf8_lossy(&response.body);
                self.world
                    .fail(format!("unexpected response to {path}: {status} {body}"));
                AttemptResult::Unknown
            }
        }
    }

    /// Interprets a response with status 200.
    fn interpret_response(&self, envelope: &Envelope, index: u64, is_untrusted: bool) -> AttemptResult {
        let Some(error) = &envelope.error else {
            let reply = reply_from_envelope(envelope, index);
            if is_untrusted {
                self.world.counts.add("responses from suspect nodes");
                return AttemptResult::Untrusted(reply);
            }
            return AttemptResult::Done(reply);
        };
        match envelope.code.as_deref() {
            Some("not_appended" | "write_discarded") => AttemptResult::Rejected,
            Some("outcome_unknown" | "key_expired") => AttemptResult::Unknown,
            // The write was applied, but its reply was not stored with the idempotency key, so its results are unknown.
            Some("reply_not_kept") => {
                self.world.counts.add("replies not stored");
                AttemptResult::Untrusted(WriteReply::default())
            }
            code => AttemptResult::Done(WriteReply::failed(error, code.unwrap_or_default())),
        }
    }

    /// Reads a register over HTTP at `level`, which must be a consistency level that guarantees the latest value.
    pub(super) async fn read_register_over_http(&mut self, register: u64, level: ReadLevel) {
        let begin = self.world.trace.next_logical_time();
        let statements = workload::register_statements(register, RegisterAction::Read(0));
        let Some((_, results)) = self.read_over_http(level, 0, &statements).await else {
            return;
        };
        let row = results.first().and_then(|rows| rows.first());
        let value = row.map_or(i64::MIN, |row| integer_column(row, 0));
        self.register_values.insert(register, value);
        self.record_operation(RegisterOperation {
            register,
            action: RegisterAction::Read(value),
            begin,
            end: Some(self.world.trace.next_logical_time()),
        });
    }

    /// Reads the rows of `client`, the counters and the total balance from one snapshot. At [`ReadLevel::None`], the
    /// snapshot must include every write that has been acknowledged to this client.
    pub(super) async fn read_rows_and_totals_over_http(&mut self, client: u64, level: ReadLevel) {
        let is_linearizable = level != ReadLevel::None;
        let min_index = if is_linearizable { 0 } else { self.seen_index };
        let statements = [
            make_statement("SELECT sequence FROM log WHERE client = ? ORDER BY rowid", &[client]),
            Statement::new("SELECT id, n FROM counter"),
            Statement::new("SELECT sum(balance) FROM account"),
        ];
        let begin = self.world.trace.next_logical_time();
        let Some((node, results)) = self.read_over_http(level, min_index, &statements).await else {
            return;
        };
        let [rows, counters, sum] = results.as_slice() else {
            self.world
                .fail(format!("{node} returned {} results for 3 reads", results.len()));
            return;
        };
        self.world.history.record_read(RecordedRead {
            node,
            is_linearizable,
            client,
            begin,
            end: self.world.trace.next_logical_time(),
            rows: rows.iter().map(|row| unsigned_column(row, 0)).collect(),
            counters: values_by_id(counters),
            balance_sum: sum.first().map_or(0, |row| integer_column(row, 0)),
        });
    }

    /// Sends a read request over HTTP. Returns the node that served the read, and the rows of each statement. Returns
    /// `None` if there is no response, the read fails, or any node's database may be corrupt.
    async fn read_over_http(
        &mut self,
        level: ReadLevel,
        min_index: u64,
        statements: &[Statement],
    ) -> Option<(String, Vec<ResultRows>)> {
        let name = match level {
            ReadLevel::None => "none",
            ReadLevel::Weak => "weak",
            ReadLevel::Linearizable => "linearizable",
            ReadLevel::Strong => "strong",
            ReadLevel::Auto => "auto",
        };
        let path = format!(
            "/db/query?{TIMEOUT_PARAMETER}&linearizable_{TIMEOUT_PARAMETER}&transaction&level={name}&min_index={min_index}"
        );
        let was_untrusted = is_any_database_corrupt(&self.world);
        let HttpOutcome::Response(response) = self.post_to_any_node(&path, statements, None).await else {
            return None;
        };
        if was_untrusted || is_any_database_corrupt(&self.world) {
            self.world.counts.add("responses from suspect nodes");
            return None;
        }
        let envelope = response.envelope().filter(|it| it.error.is_none())?;
        if let Some(error) = envelope.statement_error() {
            // An injected disk fault can make reads fail before the node stops, so the error is tolerated in that case.
            let mut running = self.world.machines.iter().filter_map(|machine| machine.running());
            if !running.any(|running| running.process.may_stop()) {
                self.world.fail(format!("a read over HTTP failed: {error}"));
            }
            return None;
        }
        self.world.counts.add("reads over HTTP");
        Some((response.served_by.clone(), envelope.rows()))
    }

    /// Posts statements to a random node.
    async fn post_to_any_node(
        &mut self,
        path: &str,
        statements: &[Statement],
        key: Option<HttpKey<'_>>,
    ) -> HttpOutcome {
        let machine = self.http_rng.index(self.world.machines.len());
        let result = post_statements(&self.world, machine, (path, statements, key), REQUEST_TIMEOUT).await;
        if let HttpOutcome::Response(response) = &result {
            let trace = &self.world.trace;
            let hash = trace.hash_message(&response.body);
            trace.hash_event("http", &[machine as u64, u64::from(response.status), hash], &[]);
        }
        result
    }
}

/// Posts statements to the node on `machine`, with an optional idempotency key.
pub async fn post_statements(
    world: &World,
    machine: MachineId,
    (path, statements, key): (&str, &[Statement], Option<HttpKey<'_>>),
    request_timeout: Duration,
) -> HttpOutcome {
    let machine = &world.machines[machine];
    let Some(RunningNode { process, front, .. }) = machine.running() else {
        return HttpOutcome::NotSent;
    };
    machine.wait_unpaused().await;
    let body = json::encode_request_body(statements);
    let request = HttpRequest { path, key, body: &body };
    let result = tokio::select! {
        biased;
        _ = process.crashed() => None,
        result = timeout(request_timeout, http::post(&front, request)) => result.ok().flatten(),
    };
    machine.wait_unpaused().await;
    match result.filter(|_| process.is_alive()) {
        None => HttpOutcome::NoResponse,
        Some(response) => {
            world.counts.add("requests over HTTP");
            if response.served_by.ends_with(":4002") {
                world.counts.add("requests forwarded");
            }
            HttpOutcome::Response(response)
        }
    }
}

/// Returns `key` with its body hash set to the hash of the JSON request body for `statements`, as the HTTP API would
/// compute it. A write can then be retried with the same idempotency key, whether it is sent directly to the store or
/// over HTTP.
pub fn with_body_hash(key: IdempotencyKey, statements: &[Statement]) -> IdempotencyKey {
    let origin = key.origin.map(|origin| match origin {
        KeyOrigin::Client(key) => KeyOrigin::Client(ClientKey {
            body_hash: xxh3_64(json::encode_request_body(statements).as_bytes()),
            ..key
        }),
        KeyOrigin::Forward(key) => KeyOrigin::Forward(key),
    });
    IdempotencyKey { origin }
}

/// Converts a JSON response to the store's reply type. Only errors and row values are converted. Column names, column
/// types and write counters keep their default values.
fn reply_from_envelope(envelope: &Envelope, index: u64) -> WriteReply {
    WriteReply {
        outcomes: envelope.results.iter().map(statement_result_from_json).collect(),
        index,
        ..WriteReply::default()
    }
}

fn statement_result_from_json(result: &Json) -> StatementResult {
    let kind = if let Some(error) = result.get("error") {
        OutcomeKind::Error(sqlite::SqlError::new(error.as_str().unwrap_or_default()))
    } else if result.get("columns").is_some() {
        let row = |row: &Vec<Json>| Row {
            cells: row
                .iter()
                .map(|cell| Cell {
                    value: value_from_json(cell),
                })
                .collect(),
        };
        OutcomeKind::Rows(Returned {
            rows: json::parse_result_rows(result).iter().map(row).collect(),
            ..Returned::default()
        })
    } else {
        OutcomeKind::Changes(WriteCounters::default())
    };
    StatementResult::new(kind)
}

fn value_from_json(cell: &Json) -> Option<Value> {
    match cell {
        Json::Number(number) => Some(match number.as_i64() {
            Some(integer) => Value::Integer(integer),
            None => Value::Real(number.as_f64().unwrap_or(f64::NAN)),
        }),
        Json::String(text) => Some(Value::Text(text.clone())),
        Json::Null | Json::Bool(_) | Json::Array(_) | Json::Object(_) => None,
    }
}
