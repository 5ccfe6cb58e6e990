//! A test client that can use each of the server's client APIs, which these tests call front ends.

use hyper::Method;
use launcher::TestServer;
use serde_json::{Value, json};

use super::generate::{Action, Effect, Statement};
use super::{ObservedResult, Response};
use crate::support::streams::{Socket, open_authenticated_stream, send_and_receive};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrontEnd {
    /// libSQL's `/v2/pipeline`.
    Pipeline,
    /// `/db/request` with `X-Quorlite-Session`, which the shell and the console use.
    Session,
    /// libSQL's `/v3/cursor`.
    Cursor,
    /// `/db/request` with a transaction token from `/db/transaction`, without a session.
    Token,
    /// libSQL over WebSocket.
    WebSocket,
}

pub const FRONT_ENDS: [FrontEnd; 5] = [
    FrontEnd::Pipeline,
    FrontEnd::Session,
    FrontEnd::Cursor,
    FrontEnd::Token,
    FrontEnd::WebSocket,
];

impl FrontEnd {
    pub fn is_libsql(self) -> bool {
        !matches!(self, Self::Session | Self::Token)
    }

    /// Clears the fields of the oracle's `response` that this front end does not report, e.g. the last rowid, so that
    /// the two responses can be compared.
    pub fn clear_unreported_fields(self, response: &mut Response) {
        let Response::Results(results) = response else { return };
        if self.is_libsql() {
            return;
        }
        for result in results {
            if result.changes.is_some() && !result.columns.is_empty() {
                result.changes = None;
                result.rowid = None;
            }
            if self != Self::Session {
                result.rowid = None;
            }
            // rqlite's API does not repeat the rowid of an earlier statement.
            if result.changes == Some(0) {
                result.rowid = result.rowid.and(Some(0));
            }
        }
    }
}

pub struct Client {
    pub front_end: FrontEnd,
    /// The session state to send with the next request: the Hrana baton, or the value of the `X-Quorlite-Session`
    /// header.
    state: Option<String>,
    token: Option<String>,
    socket: Option<Socket>,
}

impl Client {
    pub async fn connect(front_end: FrontEnd, node: &TestServer) -> Self {
        let socket = match front_end {
            FrontEnd::WebSocket => Some(open_authenticated_stream(node, None).await),
            _ => None,
        };
        Self {
            front_end,
            state: (front_end == FrontEnd::Session).then(|| "new".to_owned()),
            token: None,
            socket,
        }
    }

    /// Returns whether no transaction is open, or `None` if the front end does not report it.
    pub async fn is_autocommit(&mut self, node: &TestServer) -> Option<bool> {
        match self.front_end {
            FrontEnd::Token => None,
            FrontEnd::Session => Some(self.token.is_none()),
            _ => {
                let response = self.send_libsql(node, json!({"type": "get_autocommit"})).await;
                Some(response["response"]["is_autocommit"].as_bool().unwrap())
            }
        }
    }

    /// Sends ROLLBACK if `response`, which has ended a transaction, is an error, and the front end rejects writes
    /// until then.
    pub async fn acknowledge_rollback(&mut self, node: &TestServer, response: &Response) {
        let has_failed = matches!(response, Response::Results(all) if all.iter().any(|each| each.error.is_some()));
        if has_failed && matches!(self.front_end, FrontEnd::Pipeline | FrontEnd::WebSocket) {
            let rollback = json!({"type": "execute", "stmt": {"sql": "ROLLBACK"}});
            assert_eq!(self.send_libsql(node, rollback).await.get("error"), None);
        }
    }

    pub fn forget_transaction(&mut self) {
        self.token = None;
    }

    pub async fn run(&mut self, node: &TestServer, action: &Action) -> Response {
        let begin = |mode: &str| Statement::plain(&format!("BEGIN {mode}"));
        let statements = match action {
            Action::Describe(sql) => return self.describe(node, sql).await,
            Action::Begin(mode) if self.front_end == FrontEnd::Token => return self.begin_with_token(node, mode).await,
            Action::Begin(mode) => vec![begin(mode)],
            Action::Execute(statement) => vec![statement.clone()],
            Action::Batch(mode, body) => [&[begin(mode)], &body[..], &[Statement::plain("COMMIT")]].concat(),
        };
        Response::Results(if self.front_end.is_libsql() {
            self.run_libsql(node, &statements).await
        } else {
            self.run_native(node, &statements).await
        })
    }

    async fn begin_with_token(&mut self, node: &TestServer, mode: &str) -> Response {
        let mode = match mode {
            "IMMEDIATE" | "EXCLUSIVE" => "write",
            "CONCURRENT" => "concurrent",
            "READONLY" => "read",
            _ => "deferred",
        };
        let response = node.post("/db/transaction", &json!({"mode": mode}).to_string()).await;
        self.token = Some(response.json()["transaction"].as_str().unwrap().to_owned());
        Response::Results(vec![ObservedResult::default()])
    }

    async fn run_native(&mut self, node: &TestServer, statements: &[Statement]) -> Vec<ObservedResult> {
        let encode = |statement: &Statement| {
            let arguments = statement.arguments.iter();
            let values = arguments.map(|(name, value)| name.map_or(value.clone(), |name| json!({name: value})));
            [json!(statement.sql)].into_iter().chain(values).collect::<Value>()
        };
        let body = statements.iter().map(encode).collect::<Value>().to_string();
        let header = match self.front_end {
            FrontEnd::Session => self.state.as_deref().map(|state| ("x-quorlite-session", state)),
            _ => self.token.as_deref().map(|token| ("x-quorlite-transaction", token)),
        };
        let target = if statements.len() > 1 {
            "/db/request?sqlite_code&transaction"
        } else {
            "/db/request?sqlite_code"
        };
        let response = node.send(Method::POST, target, header.as_slice(), &body).await;
        assert_eq!(response.status, 200, "{}", response.body);
        if self.front_end == FrontEnd::Session {
            self.state = response.header("x-quorlite-session").map(str::to_owned);
            self.token = response.header("x-quorlite-transaction").map(str::to_owned);
        }
        let json = response.json();
        if json["error"].is_string() {
            return vec![parse_native_result(&json)];
        }
        let observe = |(result, statement): (&Value, &Statement)| {
            let observed = parse_native_result(result);
            // The server omits the row count and the last rowid from a result if they are zero.
            let has_counters = observed.error.is_none() && !statement.sql.to_lowercase().contains("returning");
            let counter = |name: &str| has_counters.then(|| result[name].as_i64().unwrap_or(0));
            let has_rowid = statement.effect == Effect::Insert && self.front_end == FrontEnd::Session;
            ObservedResult {
                changes: if reports_changes(statement) {
                    counter("rows_affected")
                } else {
                    None
                },
                rowid: if has_rowid { counter("last_insert_id") } else { None },
                ..observed
            }
        };
        json["results"]
            .as_array()
            .unwrap()
            .iter()
            .zip(statements)
            .map(observe)
            .collect()
    }

    /// Runs one statement, or a batch in the form that `@libsql/client` uses.
    async fn run_libsql(&mut self, node: &TestServer, statements: &[Statement]) -> Vec<ObservedResult> {
        let ok = |step: usize| json!({"type": "ok", "step": step});
        let to_step = |(at, each)| json!({"stmt": encode_libsql(each), "condition": usize::checked_sub(at, 1).map(ok)});
        let mut steps: Vec<Value> = statements.iter().enumerate().map(to_step).collect();
        if statements.len() > 1 {
            let failed = json!({"type": "not", "cond": ok(steps.len() - 1)});
            steps.push(json!({"stmt": {"sql": "ROLLBACK"}, "condition": failed}));
        }
        // One result or error for each step, or null if the step was skipped.
        let mut outcomes: Vec<Value> = if self.front_end == FrontEnd::Cursor {
            self.run_cursor(node, &steps).await
        } else if let [only] = steps.as_slice() {
            let response = self
                .send_libsql(node, json!({"type": "execute", "stmt": only["stmt"]}))
                .await;
            vec![response.get("error").unwrap_or(&response["response"]["result"]).clone()]
        } else {
            let response = self
                .send_libsql(node, json!({"type": "batch", "batch": {"steps": steps}}))
                .await;
            let result = &response["response"]["result"];
            let outcome = |at| match &result["step_errors"][at] {
                Value::Null => result["step_results"][at].clone(),
                error => error.clone(),
            };
            (0..steps.len()).map(outcome).collect()
        };
        if statements.len() > 1 {
            let rollback = outcomes.pop().unwrap();
            let is_committed = outcomes.last().unwrap()["cols"].is_array();
            assert_eq!(rollback.is_null(), is_committed, "{outcomes:?}");
        }
        let ran = outcomes
            .iter()
            .zip(statements)
            .filter(|(outcome, _)| !outcome.is_null());
        ran.map(|(outcome, statement)| parse_libsql_result(outcome, statement))
            .collect()
    }

    /// Runs `steps` with `/v3/cursor`, and converts the events to the results that a pipeline would return.
    async fn run_cursor(&mut self, node: &TestServer, steps: &[Value]) -> Vec<Value> {
        let body = json!({"baton": self.state, "batch": {"steps": steps}});
        let text = node.post_text("/v3/cursor", &body.to_string()).await;
        let mut outcomes = vec![Value::Null; steps.len()];
        let mut step = 0;
        for event in text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
            step = event["step"].as_u64().map_or(step, |step| step.try_into().unwrap());
            let outcome = &mut outcomes[step];
            match event["type"].as_str() {
                None => self.state = event["baton"].as_str().map(str::to_owned),
                Some("step_begin") => *outcome = json!({"cols": event["cols"], "rows": []}),
                Some("row") => outcome["rows"].as_array_mut().unwrap().push(event["row"].clone()),
                Some("step_end") => {
                    outcome["affected_row_count"] = event["affected_row_count"].clone();
                    outcome["last_insert_rowid"] = json!(event["last_insert_rowid"].as_i64().map(|id| id.to_string()));
                }
                Some("step_error") => *outcome = event["error"].clone(),
                Some(_) => {}
            }
        }
        outcomes
    }

    async fn describe(&mut self, node: &TestServer, sql: &str) -> Response {
        let response = self.send_libsql(node, json!({"type": "describe", "sql": sql})).await;
        if let Some(error) = response.get("error") {
            return Response::Results(vec![parse_libsql_result(error, &Statement::plain(sql))]);
        }
        let result = &response["response"]["result"];
        let columns = names(&result["cols"]).into_iter().flatten().collect();
        Response::Description(names(&result["params"]), columns, result["is_readonly"] == true)
    }

    /// Sends one libSQL request. Returns an object with either a `response` or an `error`.
    async fn send_libsql(&mut self, node: &TestServer, mut request: Value) -> Value {
        if let Some(socket) = &mut self.socket {
            request["stream_id"] = json!(1);
            let message = json!({"type": "request", "request_id": 1, "request": request});
            return send_and_receive(socket, &message).await.unwrap();
        }
        let body = json!({"baton": self.state, "requests": [request]});
        let response = node.post("/v2/pipeline", &body.to_string()).await.json();
        self.state = response["baton"].as_str().map(str::to_owned);
        response["results"][0].clone()
    }
}

fn reports_changes(statement: &Statement) -> bool {
    matches!(statement.effect, Effect::Insert | Effect::UpdateOrDelete)
}

fn names(objects: &Value) -> Vec<Option<String>> {
    let objects = objects.as_array().unwrap().iter();
    objects
        .map(|object| object["name"].as_str().map(str::to_owned))
        .collect()
}

fn encode_libsql(statement: &Statement) -> Value {
    let mut positional = Vec::new();
    let mut named = Vec::new();
    for (name, value) in &statement.arguments {
        let value = match value {
            Value::String(text) => json!({"type": "text", "value": text}),
            integer => json!({"type": "integer", "value": integer.to_string()}),
        };
        match name {
            Some(name) => named.push(json!({"name": name, "value": value})),
            None => positional.push(value),
        }
    }
    json!({"sql": statement.sql, "args": positional, "named_args": named})
}

fn parse_libsql_result(result: &Value, statement: &Statement) -> ObservedResult {
    if let Some(message) = result["message"].as_str() {
        let code = result["extended_code"].as_str().unwrap_or_default();
        let message = message
            .trim_start_matches("SQLite error: ")
            .trim_start_matches("SQL input error: ");
        return ObservedResult {
            error: Some((code.to_owned(), message.to_owned())),
            ..ObservedResult::default()
        };
    }
    let parse_cell = |cell: &Value| match cell["type"].as_str() {
        Some("integer") => serde_json::from_str(cell["value"].as_str().unwrap()).unwrap(),
        _ => cell["value"].clone(),
    };
    let rows = result["rows"].as_array().unwrap().iter();
    let changes = result["affected_row_count"].as_i64();
    ObservedResult {
        columns: names(&result["cols"]).into_iter().flatten().collect(),
        rows: rows
            .map(|row| row.as_array().unwrap().iter().map(parse_cell).collect())
            .collect(),
        changes: changes.filter(|changes| *changes != 0 || reports_changes(statement)),
        rowid: result["last_insert_rowid"].as_str().map(|rowid| rowid.parse().unwrap()),
        error: None,
    }
}

pub fn parse_native_result(result: &Value) -> ObservedResult {
    if let Some(message) = result["error"].as_str() {
        let code = result["sqlite_code"].as_str().unwrap_or_default();
        return ObservedResult {
            error: Some((code.to_owned(), message.to_owned())),
            ..ObservedResult::default()
        };
    }
    ObservedResult {
        columns: serde_json::from_value(result["columns"].clone()).unwrap_or_default(),
        rows: serde_json::from_value(result["values"].clone()).unwrap_or_default(),
        ..ObservedResult::default()
    }
}
