//! Sends requests over HTTP to a random node, which forwards them to the leader if necessary.
//!
//! Because any node may end up executing a request, a response has the [`Trust`] of the most corrupt database.

use std::time::Duration;

use checkers::json;
use checkers::json::Envelope;
use checkers::transport::{AttemptResult, ReadConsistency, ReadResults, StatementResults, WriteAttempt};
use http_wire::{Request, Response};
use protocol::request::Statement;
use tokio::time::timeout;

use super::REQUEST_TIMEOUT;
use super::transport::SimTransport;
use crate::corruption::Trust;
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::world::World;

/// The server-side timeout, which is slightly shorter than the client's own timeout.
const SERVER_TIMEOUT: &str = "3s";

/// The response header that contains the log index of a write.
pub const INDEX_HEADER: &str = "X-Quorlite-Index";

/// The outcome of an HTTP request.
pub enum HttpOutcome {
    /// A complete response arrived.
    Response(Response),
    /// No process was running, so the request was definitely not received.
    NotSent,
    /// The response was missing or incomplete.
    NoResponse,
}

impl SimTransport {
    /// Makes one attempt to send a write over HTTP.
    pub(super) async fn write_over_http(&mut self, attempt: WriteAttempt<'_>) -> AttemptResult {
        let request = make_request(&attempt.http_target(SERVER_TIMEOUT), attempt.statements);
        let request = request.with_headers(attempt.http_headers());
        let trust = Trust::of_cluster(&self.world);
        let response = match self.send_to_any_node(&request).await {
            HttpOutcome::Response(response) => response,
            HttpOutcome::NotSent => return AttemptResult::Rejected,
            HttpOutcome::NoResponse => return AttemptResult::Unknown,
        };
        // A request error comes without results, and does not depend on the contents of a database.
        let trust = trust.min(Trust::of_cluster(&self.world));
        let is_untrusted =
            |results: &StatementResults| !results.rows.is_empty() && !trust.covers(results.error.is_some());
        match attempt.interpret_http_response(response.status, |name| response.headers.get(name), &response.body) {
            Some(AttemptResult::Completed { index, results }) if is_untrusted(&results) => {
                self.distrust_results(index, &results)
            }
            Some(result) => result,
            None => {
                self.world
                    .fail(format!("unexpected response to {}: {response}", request.target));
                AttemptResult::Unknown
            }
        }
    }

    /// Sends a read request over HTTP. Returns `None` if there is no response, the read fails, or its result cannot
    /// be trusted.
    pub(super) async fn read_over_http(
        &mut self,
        statements: &[Statement],
        consistency: ReadConsistency,
    ) -> Option<ReadResults> {
        let request = make_request(&consistency.http_target(SERVER_TIMEOUT), statements);
        let trust = Trust::of_cluster(&self.world);
        let HttpOutcome::Response(response) = self.send_to_any_node(&request).await else {
            return None;
        };
        let envelope = Envelope::parse(&response.body).filter(|it| it.error.is_none())?;
        if !trust
            .min(Trust::of_cluster(&self.world))
            .covers(envelope.statement_error().is_some())
        {
            self.world.counts.add("responses from suspect nodes");
            return None;
        }
        if let Some(error) = envelope.statement_error() {
            // An injected disk fault can make reads fail before the node stops, so the error is tolerated in that case.
            let mut running = self.world.machines.iter().filter_map(|machine| machine.running());
            if !running.any(|running| running.process.may_stop()) {
                self.world.fail(format!("a read over HTTP failed: {error}"));
            }
            return None;
        }
        self.world.counts.add("reads over HTTP");
        Some(ReadResults {
            node: served_by(&response).to_owned(),
            rows: envelope.rows(),
        })
    }

    async fn send_to_any_node(&mut self, request: &Request) -> HttpOutcome {
        let machine = self.random_machine();
        let result = send_request(&self.world, machine, request, REQUEST_TIMEOUT).await;
        if let HttpOutcome::Response(response) = &result {
            let trace = &self.world.trace;
            let hash = trace.hash_message(&response.body);
            trace.hash_event("http", &[machine as u64, u64::from(response.status), hash], &[]);
        }
        result
    }
}

/// Creates a request that posts `statements` to `target`.
pub fn make_request(target: &str, statements: &[Statement]) -> Request {
    Request::post(target, json::encode_request_body(statements))
}

/// Sends a request to the node on `machine`, on a new in-memory connection.
pub async fn send_request(
    world: &World,
    machine: MachineId,
    request: &Request,
    request_timeout: Duration,
) -> HttpOutcome {
    let machine = &world.machines[machine];
    let Some(RunningNode { process, front, .. }) = machine.running() else {
        return HttpOutcome::NotSent;
    };
    machine.wait_unpaused().await;
    let send = async { request.send_on_async(front.connect()).await.ok() };
    let result = tokio::select! {
        biased;
        _ = process.crashed() => None,
        result = timeout(request_timeout, send) => result.ok().flatten(),
    };
    machine.wait_unpaused().await;
    match result {
        Some(response) if process.is_alive() => {
            world.counts.add("requests over HTTP");
            if served_by(&response).ends_with(":4002") {
                world.counts.add("requests forwarded");
            }
            HttpOutcome::Response(response)
        }
        _ => HttpOutcome::NoResponse,
    }
}

/// Returns the address of the node that executed a request.
fn served_by(response: &Response) -> &str {
    response.headers.get("X-Rqlite-Served-By").unwrap_or_default()
}
