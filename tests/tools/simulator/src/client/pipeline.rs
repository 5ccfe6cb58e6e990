//! Sends writes as libSQL pipelines, and resends them as `docs/internals/retries.md` specifies.
//!
//! Besides the injected faults, the client itself loses responses and abandons attempts that are still running, so that
//! many resends race with an earlier attempt. The checkers then verify that the reported outcome is true, and that no
//! write is applied twice.

use std::time::Duration;

use checkers::client::WRITE_ATTEMPTS_MAX;
use checkers::json::encode_value;
use http_wire::Request;
use protocol::request::Statement;
use serde_json::{Value, json};

use super::api::{HttpOutcome, send_request};
use super::{REQUEST_TIMEOUT, SimClient};
use crate::corruption::Trust;
use crate::history::{Effect, Outcome};
use crate::workload;
use crate::workload::IdBase;

/// About one client operation in this many is a pipeline.
const PIPELINE_ONE_IN: u64 = 10;

/// A request is only resolved, and no longer executed, after this many node failures.
const NODE_FAILURES_MAX: u32 = 2;

const BEGIN_STATEMENTS: [&str; 3] = ["BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT"];

/// The forms of a write that the retry contract distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PipelineShape {
    /// A batch that the server runs as one atomic request.
    AtomicBatch,
    /// An interactive transaction, from BEGIN to COMMIT in one request.
    WholeTransaction,
    /// A transaction whose COMMIT is a second request.
    SeparateCommit,
    /// Two writes outside a transaction, which cannot be resent.
    SeveralEntries,
}

const SHAPES: [PipelineShape; 4] = [
    PipelineShape::AtomicBatch,
    PipelineShape::WholeTransaction,
    PipelineShape::SeparateCommit,
    PipelineShape::SeveralEntries,
];

impl SimClient {
    /// Decides at random whether the next operation is a pipeline. A mutation run has none, because the extra operations
    /// would change which seeds detect the mutation.
    pub(super) fn should_send_pipeline(&mut self) -> bool {
        self.world.plan.has_all_safeguards && self.pipeline_rng.one_in(PIPELINE_ONE_IN)
    }

    /// Runs one write as libSQL pipelines, and records it in the history.
    pub(super) async fn run_pipeline_write(&mut self) {
        let id = self.workload.next_write_id();
        let shape = *self.pipeline_rng.pick(&SHAPES);
        let effect = if shape == PipelineShape::SeveralEntries {
            Effect::Row
        } else {
            let (from, to) = IdBase::default().random_account_pair(&mut self.pipeline_rng);
            Effect::Transfer { from, to }
        };
        let key = format!("pipeline-{}-{}", id.client, id.sequence);
        let begin = self.world.trace.next_logical_time();
        let trust = Trust::of_cluster(&self.world);
        let mut outcome = self
            .send_write(shape, &key, workload::write_statements(id, effect))
            .await;
        let has_error = matches!(outcome, Outcome::Rejected);
        if !trust.min(Trust::of_cluster(&self.world)).covers(has_error) {
            outcome = Outcome::Unknown;
        }
        if matches!(outcome, Outcome::Acknowledged { .. }) {
            self.world.counts.add("libSQL pipelines acknowledged");
        }
        self.workload.record_write("pipeline", id, effect, begin, outcome);
    }

    async fn send_write(&mut self, shape: PipelineShape, key: &str, mut statements: Vec<Statement>) -> Outcome {
        let mut baton = Value::Null;
        if shape == PipelineShape::SeveralEntries {
            statements.push(Statement::new("DELETE FROM log WHERE 0"));
            return self.send_final_batch(key, &baton, &chain_steps(&statements), 0).await;
        }
        statements.insert(0, Statement::new(*self.pipeline_rng.pick(&BEGIN_STATEMENTS)));
        if shape == PipelineShape::SeparateCommit {
            let body = json!({ "requests": [make_batch(&chain_steps(&statements))] });
            let Ok(response) = self.send_with_resends(&format!("{key}-begin"), &body).await else {
                return Outcome::Rejected;
            };
            baton = response["baton"].clone();
            if batch_result(&response)["step_results"][statements.len() - 1].is_null() {
                self.send_final_batch(key, &baton, &[], 0).await;
                return Outcome::Rejected;
            }
            statements.clear();
        }
        let commit = statements.len();
        statements.push(Statement::new("COMMIT"));
        let mut steps = chain_steps(&statements);
        if shape == PipelineShape::AtomicBatch {
            let has_failed = json!({ "type": "not", "cond": { "type": "ok", "step": commit } });
            steps.push(json!({ "stmt": { "sql": "ROLLBACK" }, "condition": has_failed }));
        }
        self.send_final_batch(key, &baton, &steps, commit).await
    }

    /// Runs `steps` and closes the stream. Returns the outcome of the step at index `write`.
    async fn send_final_batch(&mut self, key: &str, baton: &Value, steps: &[Value], write: usize) -> Outcome {
        let body = json!({ "baton": baton, "requests": [make_batch(steps), { "type": "close" }] });
        let response = match self.send_with_resends(key, &body).await {
            Ok(response) => response,
            Err(outcome) => return outcome,
        };
        let result = batch_result(&response);
        if !result["step_results"][write].is_null() {
            return Outcome::Acknowledged { index: 0, value: None };
        }
        match result["step_errors"][write]["code"].as_str() {
            Some("TRANSACTION_UNKNOWN" | "RESPONSE_TOO_LARGE") => Outcome::Unknown,
            Some(_) | None => Outcome::Rejected,
        }
    }

    /// Sends a pipeline to random nodes until its results arrive. An error is the outcome of a request without results.
    async fn send_with_resends(&mut self, key: &str, body: &Value) -> Result<Value, Outcome> {
        let key_header = *self.pipeline_rng.pick(&["Idempotency-Key", "X-Quorlite-Proxy-Key"]);
        let mut outcome = Outcome::Rejected;
        let mut node_failures = 0;
        for number in 0..WRITE_ATTEMPTS_MAX {
            let mark = match outcome {
                Outcome::Rejected => "first",
                _ if node_failures >= NODE_FAILURES_MAX => "resolve",
                _ => "resend",
            };
            let request = Request::post("/v3/pipeline?timeout=3s", body.to_string()).with_headers([
                (key_header, key),
                ("X-Quorlite-Attempt", mark),
                ("X-Quorlite-Attempt-Number", &number.to_string()),
            ]);
            self.world
                .counts
                .add_amount("libSQL pipelines resent", (mark != "first").into());
            match self.send_attempt(&request).await {
                HttpOutcome::NotSent => {}
                HttpOutcome::NoResponse => {
                    outcome = Outcome::Unknown;
                    // A lost connection counts as a node failure, but a timeout does not.
                    node_failures += u32::from(self.pipeline_rng.one_in(2));
                }
                HttpOutcome::Response(response) => match (response.status, serde_json::from_slice(&response.body)) {
                    (200, Ok(results)) => return Ok(results),
                    (422, _) => return Err(Outcome::Unknown),
                    (503, _) if mark == "first" => {}
                    (502 | 504, _) => {
                        outcome = Outcome::Unknown;
                        node_failures += u32::from(response.status == 502);
                    }
                    _ => {
                        self.world
                            .fail(format!("unexpected response to {key} as {mark}: {response}"));
                        return Err(Outcome::Unknown);
                    }
                },
            }
            tokio::time::sleep(self.pipeline_rng.millis(0, 100)).await;
        }
        Err(outcome)
    }

    /// Sends one attempt to a random node. Sometimes disconnects early, or discards the response.
    async fn send_attempt(&mut self, request: &Request) -> HttpOutcome {
        let machine = self.pipeline_rng.index(self.world.machines.len());
        let timeout = if self.pipeline_rng.one_in(5) {
            Duration::from_millis(self.pipeline_rng.below(30))
        } else {
            REQUEST_TIMEOUT
        };
        match send_request(&self.world, machine, request, timeout).await {
            HttpOutcome::Response(_) if self.pipeline_rng.one_in(5) => HttpOutcome::NoResponse,
            outcome => outcome,
        }
    }
}

/// Returns batch steps in which each statement runs only if the previous one has succeeded.
fn chain_steps(statements: &[Statement]) -> Vec<Value> {
    let make_step = |(index, statement): (usize, &Statement)| {
        // All parameters of these statements are integers.
        let values = statement.parameters.iter().map(|it| encode_value(it.value.as_ref()));
        let args: Vec<Value> = values
            .map(|value| json!({ "type": "integer", "value": value.to_string() }))
            .collect();
        let condition = index.checked_sub(1).map(|step| json!({ "type": "ok", "step": step }));
        json!({ "stmt": { "sql": statement.sql, "args": args }, "condition": condition })
    };
    statements.iter().enumerate().map(make_step).collect()
}

fn make_batch(steps: &[Value]) -> Value {
    json!({ "type": "batch", "batch": { "steps": steps } })
}

/// Returns the result of the batch that is the first request of a pipeline.
fn batch_result(response: &Value) -> &Value {
    &response["results"][0]["response"]["result"]
}
