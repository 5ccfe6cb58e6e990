//! One client's connections to the nodes, and how it sends writes through them.

use std::sync::Arc;
use std::time::Duration;

use checkers::json;
use checkers::rng::SeededRng;
use checkers::transport::{AttemptResult, NodeChoice, StatementResults, Transport as _, WriteAttempt};
use http_wire::Request;

use crate::http::{HttpConnection, SendError};
use crate::round::Round;
use crate::topology::NodeIndex;

/// The server-side timeout of each request.
pub(super) const SERVER_TIMEOUT: &str = "1s";

/// The client-side timeout, which is slightly longer than the server-side timeout.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1300);

/// One client's connections. The asynchronous methods block the client's thread, so they need no runtime.
pub(super) struct HttpTransport {
    pub round: Arc<Round>,
    pub rng: SeededRng,
    pub id: u64,
    pub connections: Vec<HttpConnection>,
    /// The node that most recently completed a write from this client.
    pub preferred_node: NodeIndex,
}

impl HttpTransport {
    pub fn new(round: Arc<Round>, id: u64) -> HttpTransport {
        let mut rng = SeededRng::new(round.seed, &format!("transport of client {id}"));
        let nodes = round.suite.nodes.len();
        HttpTransport {
            connections: (0..nodes).map(|node| round.suite.create_connection(node)).collect(),
            preferred_node: rng.index(nodes),
            round,
            rng,
            id,
        }
    }

    pub fn random_node(&mut self) -> NodeIndex {
        self.rng.index(self.connections.len())
    }

    pub fn send_write(&mut self, attempt: WriteAttempt<'_>) -> AttemptResult {
        let node = match attempt.node {
            NodeChoice::Preferred => self.preferred_node,
            NodeChoice::Random => self.random_node(),
        };
        let target = attempt.http_target(SERVER_TIMEOUT);
        let request = Request::post(&target, json::encode_request_body(attempt.statements));
        let response = match self.connections[node].send(request.with_headers(attempt.http_headers()), RESPONSE_TIMEOUT)
        {
            Ok(response) => response,
            Err(SendError::NotSent) => return AttemptResult::Rejected,
            Err(SendError::NoResponse) => return AttemptResult::Unknown,
        };
        let header = |name: &str| response.headers.get(name);
        let Some(result) = attempt.interpret_http_response(response.status, header, &response.body) else {
            self.fail(format!("n{} responded to {target} with {response}", node + 1));
            return AttemptResult::Unknown;
        };
        if matches!(result, AttemptResult::Completed { .. }) {
            self.preferred_node = node;
        }
        result
    }

    /// Sends one statement at a time, so that a list transaction is not atomic. Used for `--weaken batches`.
    pub fn send_statements_separately(&mut self, attempt: WriteAttempt<'_>) -> AttemptResult {
        let mut last_index = 0;
        let mut all = StatementResults::default();
        for (position, statements) in attempt.statements.chunks(1).enumerate() {
            // Each statement has its own key, so that the missing atomicity is the only bug for the checkers to find.
            let key = attempt.key.map(|key| format!("{key}-{position}"));
            let key = key.as_deref();
            match self.send_write(WriteAttempt {
                statements,
                key,
                ..attempt
            }) {
                AttemptResult::Completed { index, results } if results.error.is_none() => {
                    last_index = last_index.max(index);
                    all.rows.extend(results.rows);
                }
                AttemptResult::Rejected if position == 0 => return AttemptResult::Rejected,
                _ => return AttemptResult::Unknown,
            }
        }
        AttemptResult::Completed {
            index: last_index,
            results: all,
        }
    }
}
