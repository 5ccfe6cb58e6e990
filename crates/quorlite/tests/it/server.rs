//! A fake server that supports only the load generator's statements, and can inject faults.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::{Value, json};

/// The fault that the server injects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerBehavior {
    /// No faults.
    Correct,
    /// Acknowledges every tenth write without storing it.
    LosesWrites,
    /// For every tenth point read, returns the value of a key from 1 to 5 instead of the requested key's value.
    StaleReads,
    /// Omits the last row from the result of a table scan.
    ShortResults,
    /// Closes the connection instead of responding to every tenth write.
    DropsConnections,
    /// Fails every tenth write with "leader not found".
    Leaderless,
    /// Fails every tenth write with a constraint violation.
    ConstraintErrors,
}

/// A running server. Dropping it stops its runtime.
pub struct Server {
    /// Address of the server.
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
    _runtime: tokio::runtime::Runtime,
}

#[derive(Default)]
struct State {
    tables: BTreeMap<String, BTreeMap<u64, Vec<Value>>>,
    writes: u64,
    reads: u64,
}

impl Server {
    /// Starts a server on a free port.
    pub fn start(behavior: ServerBehavior) -> Server {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let state = Arc::new(Mutex::new(State::default()));
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let shared = Arc::clone(&state);
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let state = Arc::clone(&shared);
                let serve = service_fn(move |request| handle_request(behavior, Arc::clone(&state), request));
                tokio::spawn(hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), serve));
            }
        });
        Server {
            address,
            state,
            _runtime: runtime,
        }
    }

    /// Returns the number of rows in a table.
    pub fn row_count(&self, table: &str) -> usize {
        self.state.lock().tables.get(table).map_or(0, BTreeMap::len)
    }
}

async fn handle_request(
    behavior: ServerBehavior,
    state: Arc<Mutex<State>>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, &'static str> {
    let path = request.uri().to_string();
    let body = request
        .into_body()
        .collect()
        .await
        .map_err(|_| "the client went away")?
        .to_bytes();
    let statements: Vec<Value> = serde_json::from_slice(&body).unwrap();
    let mut state = state.lock();
    if statements
        .iter()
        .any(|statement| statement_sql(statement).starts_with("INSERT INTO bench_write"))
    {
        state.writes += 1;
        match behavior {
            ServerBehavior::DropsConnections if state.writes.is_multiple_of(10) => return Err("hung up"),
            ServerBehavior::Leaderless if state.writes.is_multiple_of(10) => {
                return Ok(make_response(503, "leader not found\n".to_owned()));
            }
            ServerBehavior::ConstraintErrors if state.writes.is_multiple_of(10) => {
                return Ok(make_response(
                    200,
                    r#"{"results":[{"error":"UNIQUE constraint failed"}]}"#.to_owned(),
                ));
            }
            _ => {}
        }
    }
    let results: Vec<Value> = statements
        .iter()
        .map(|statement| state.execute_statement(behavior, statement))
        .collect();
    let body = match path.as_str() {
        "/db/execute?queue" => json!({"results": [], "sequence_number": 1}),
        _ => json!({"results": results}),
    };
    Ok(make_response(200, body.to_string()))
}

fn make_response(status: u16, body: String) -> Response<Full<Bytes>> {
    let head = Response::builder().status(status).header("x-rqlite-version", "unknown");
    head.body(Full::from(body)).unwrap()
}

fn statement_sql(statement: &Value) -> &str {
    statement.as_str().or_else(|| statement[0].as_str()).unwrap()
}

impl State {
    fn execute_statement(&mut self, behavior: ServerBehavior, statement: &Value) -> Value {
        let words: Vec<&str> = statement_sql(statement).split([' ', '(']).collect();
        let number = |at: usize| statement[at].as_u64().unwrap();
        match words.as_slice() {
            ["CREATE", "TABLE", "IF", "NOT", "EXISTS", table, ..] => {
                self.tables.entry((*table).to_owned()).or_default();
                json!({})
            }
            ["INSERT", "INTO", table, ..] => {
                let loses = behavior == ServerBehavior::LosesWrites
                    && *table == "bench_write"
                    && self.writes.is_multiple_of(10);
                if !loses {
                    let row = statement.as_array().unwrap()[1..].to_vec();
                    let before = self.tables.get_mut(*table).unwrap().insert(number(1), row);
                    assert!(before.is_none(), "a key was written twice");
                }
                json!({"last_insert_id": number(1), "rows_affected": 1})
            }
            ["SELECT", "count", .., "FROM", table] => integer_result(self.tables[*table].len() as u64),
            [
                "SELECT",
                "count",
                ..,
                "FROM",
                table,
                "WHERE",
                "k",
                "BETWEEN",
                "?",
                "AND",
                "?",
            ] => integer_result(self.tables[*table].range(number(1)..=number(2)).count() as u64),
            ["SELECT", "coalesce", .., "FROM", table] => {
                integer_result(self.tables[*table].last_key_value().map_or(0, |(key, _)| *key))
            }
            ["SELECT", "v", "FROM", table, ..] => {
                self.reads += 1;
                let stale = behavior == ServerBehavior::StaleReads && self.reads.is_multiple_of(10);
                let key = if stale { number(1) % 5 + 1 } else { number(1) };
                json!({"columns": ["v"], "types": ["text"], "values": [[self.tables[*table][&key][1]]]})
            }
            ["SELECT", "id,name,weight,born,note", "FROM", table, ..] => {
                let rows = &self.tables[*table];
                let shown = rows.len() - usize::from(behavior == ServerBehavior::ShortResults);
                json!({"columns": ["id"], "values": rows.values().take(shown).collect::<Vec<_>>()})
            }
            ["SELECT", "1"] => integer_result(1),
            other => panic!("unexpected statement from the load generator: {other:?}"),
        }
    }
}

fn integer_result(number: u64) -> Value {
    json!({"columns": ["n"], "types": ["integer"], "values": [[number]]})
}
