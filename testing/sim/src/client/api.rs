//! Sends requests over HTTP, to any node, which forwards them if it must.
//!
//! It believes the API's answers as `docs/reference/http-api.md` has them. Who did the work is another node's leader as a rule, so that
//! an answer is doubtful while any database may be damaged.

use std::time::Duration;

use checkers::json::{self, Envelope, Rows, integer, pairs, unsigned};
use command::request::ReadLevel;
use command::request::{
    Cell, Changes, ClientKey, Key, KeyOrigin, Kind, OutcomeKind, Row, Rows as Returned, Statement, StatementResult,
    Value, WriteReply,
};
use serde_json::Value as Json;
use tokio::time::timeout;
use xxhash_rust::xxh3::xxh3_64;

use super::{Attempt, Client, PATIENCE, is_doubted};
use crate::front::http::{self, Request, Response};
use crate::history::Read;
use crate::linearizability::{Action, Operation};
use crate::machine::Running;
use crate::network::MachineId;
use crate::workload::{self, statement};
use crate::world::World;

/// The time that a node may try, as a request parameter: a little less than its client waits.
const TIMEOUT: &str = "timeout=3s";

/// The result of a request.
pub(super) enum LeaderContact {
    /// An answer.
    Answer(Response),
    /// No process was there: it certainly did not arrive.
    Nobody,
    /// No answer came, or not all of it.
    Nothing,
}

impl Client {
    /// Makes one attempt to send a write over HTTP.
    pub(super) async fn attempt_over_http(
        &mut self,
        statements: &[Statement],
        (kind, is_atomic): (Kind, bool),
        key: Option<Key>,
    ) -> Attempt {
        let endpoint = match kind {
            Kind::Execute => "execute",
            Kind::Request => "request",
        };
        let path = format!("/db/{endpoint}?{TIMEOUT}&atomic={is_atomic}");
        let was_doubtful = is_doubted(&self.world);
        let key = match key.and_then(|key| key.origin) {
            Some(KeyOrigin::Client(ClientKey { key, .. })) => Some(key),
            Some(KeyOrigin::Forward(_)) | None => None,
        };
        let response = match self.ask(&path, statements, key.as_deref()).await {
            LeaderContact::Answer(response) => response,
            LeaderContact::Nobody => return Attempt::Refused,
            LeaderContact::Nothing => return Attempt::Unknown,
        };
        match (response.status, response.envelope()) {
            (503, _) => Attempt::Refused,
            (200, Some(envelope)) => {
                let is_doubtful = was_doubtful || is_doubted(&self.world);
                self.judged(&envelope, response.index.unwrap_or(0), is_doubtful)
            }
            (status, _) => {
                let body = String::from_utf8_lossy(&response.body);
                self.world.fail(format!("{path} was answered with {status} {body}"));
                Attempt::Unknown
            }
        }
    }

    /// Returns the result of an attempt that was answered with status 200.
    fn judged(&self, envelope: &Envelope, index: u64, is_doubtful: bool) -> Attempt {
        let Some(error) = &envelope.error else {
            let reply = reply(envelope, index);
            if is_doubtful {
                self.world.counts.add("doubtful answers");
                return Attempt::Doubtful(reply);
            }
            return Attempt::Done(reply);
        };
        match envelope.code.as_deref() {
            Some("not_appended") => Attempt::Refused,
            Some("outcome_unknown" | "unknown") => Attempt::Unknown,
            // It is done; how, is forgotten.
            Some("reply_not_kept") => {
                self.world.counts.add("replies not kept");
                Attempt::Doubtful(WriteReply::default())
            }
            code => Attempt::Done(WriteReply::failed(error, code.unwrap_or_default())),
        }
    }

    /// Reads a register, at a level that promises the latest value.
    pub(super) async fn look_over_http(&mut self, register: u64, level: ReadLevel) {
        let begin = self.world.trace.tick();
        let statements = workload::action(register, Action::Read(0));
        let Some((_, results)) = self.read_over_http(level, 0, &statements).await else {
            return;
        };
        let row = results.first().and_then(|rows| rows.first());
        let value = row.map_or(i64::MIN, |row| integer(row, 0));
        self.known.insert(register, value);
        self.note(Operation {
            register,
            action: Action::Read(value),
            begin,
            end: Some(self.world.trace.tick()),
        });
    }

    /// Reads what `client` has written, as one snapshot; at [`Level::None`] not before what this client has seen.
    pub(super) async fn view_over_http(&mut self, client: u64, level: ReadLevel) {
        let is_linearizable = level != ReadLevel::None;
        let min_index = if is_linearizable { 0 } else { self.seen };
        let statements = [
            statement("SELECT sequence FROM log WHERE client = ? ORDER BY rowid", &[client]),
            Statement::new("SELECT id, n FROM counter"),
            Statement::new("SELECT sum(balance) FROM account"),
        ];
        let begin = self.world.trace.tick();
        let Some((node, results)) = self.read_over_http(level, min_index, &statements).await else {
            return;
        };
        let [rows, counters, sum] = results.as_slice() else {
            self.world.fail(format!("{node} answered {} of 3 reads", results.len()));
            return;
        };
        self.world.history.read(Read {
            node,
            is_linearizable,
            client,
            begin,
            end: self.world.trace.tick(),
            rows: rows.iter().map(|row| unsigned(row, 0)).collect(),
            counters: pairs(counters),
            sum: sum.first().map_or(0, |row| integer(row, 0)),
        });
    }

    /// The rows of each statement, and the process that was asked; `None` when there is no answer, or a doubtful one.
    async fn read_over_http(
        &mut self,
        level: ReadLevel,
        min_index: u64,
        statements: &[Statement],
    ) -> Option<(String, Vec<Rows>)> {
        let name = match level {
            ReadLevel::None => "none",
            ReadLevel::Weak => "weak",
            ReadLevel::Linearizable => "linearizable",
            ReadLevel::Strong => "strong",
            ReadLevel::Auto => "auto",
        };
        let path = format!("/db/query?{TIMEOUT}&linearizable_{TIMEOUT}&transaction&level={name}&min_index={min_index}");
        let was_doubtful = is_doubted(&self.world);
        let LeaderContact::Answer(response) = self.ask(&path, statements, None).await else {
            return None;
        };
        if was_doubtful || is_doubted(&self.world) {
            self.world.counts.add("doubtful answers");
            return None;
        }
        let envelope = response.envelope().filter(|it| it.error.is_none())?;
        if let Some(problem) = envelope.problem() {
            // A disk that is about to stop its node fails its reads as well.
            let mut running = self.world.machines.iter().filter_map(|machine| machine.running());
            if !running.any(|running| running.life.may_stop()) {
                self.world.fail(format!("a read over HTTP failed: {problem}"));
            }
            return None;
        }
        self.world.counts.add("reads over HTTP");
        Some((response.served_by.clone(), envelope.rows()))
    }

    /// Posts statements to some node.
    async fn ask(&mut self, path: &str, statements: &[Statement], key: Option<&str>) -> LeaderContact {
        let machine = self.api.index(self.world.machines.len());
        let answer = post(&self.world, machine, (path, statements, key), PATIENCE).await;
        if let LeaderContact::Answer(response) = &answer {
            let trace = &self.world.trace;
            let hash = trace.hash_of(&response.body);
            trace.fold("http", &[machine as u64, u64::from(response.status), hash], &[]);
        }
        answer
    }
}

/// Posts statements, under a key if there is one, to the node on `machine`.
pub(super) async fn post(
    world: &World,
    machine: MachineId,
    (path, statements, key): (&str, &[Statement], Option<&str>),
    patience: Duration,
) -> LeaderContact {
    let machine = &world.machines[machine];
    let Some(Running { life, front, .. }) = machine.running() else {
        return LeaderContact::Nobody;
    };
    machine.moving().await;
    let body = json::body(statements);
    let request = Request { path, key, body: &body };
    let answer = tokio::select! {
        biased;
        _ = life.died() => None,
        answer = timeout(patience, http::post(&front, request)) => answer.ok().flatten(),
    };
    machine.moving().await;
    match answer.filter(|_| life.is_alive()) {
        None => LeaderContact::Nothing,
        Some(response) => {
            world.counts.add("requests over HTTP");
            if response.served_by.ends_with(":4002") {
                world.counts.add("requests forwarded");
            }
            LeaderContact::Answer(response)
        }
    }
}

/// The key, for a request whose body is that of `statements`: over HTTP it is the body that must be the same again.
pub fn for_body(key: Key, statements: &[Statement]) -> Key {
    let origin = key.origin.map(|origin| match origin {
        KeyOrigin::Client(key) => KeyOrigin::Client(ClientKey {
            body_hash: xxh3_64(json::body(statements).as_bytes()),
            ..key
        }),
        KeyOrigin::Forward(key) => KeyOrigin::Forward(key),
    });
    Key { origin }
}

/// An answer as the store gives it, without what JSON does not tell.
fn reply(envelope: &Envelope, index: u64) -> WriteReply {
    WriteReply {
        outcomes: envelope.results.iter().map(outcome).collect(),
        error: None,
        index,
    }
}

fn outcome(result: &Json) -> StatementResult {
    let kind = if let Some(error) = result.get("error") {
        OutcomeKind::Error(error.as_str().unwrap_or_default().to_owned())
    } else if result.get("columns").is_some() {
        let row = |row: &Vec<Json>| Row {
            cells: row.iter().map(|cell| Cell { value: value(cell) }).collect(),
        };
        OutcomeKind::Rows(Returned {
            rows: json::rows(result).iter().map(row).collect(),
            ..Returned::default()
        })
    } else {
        OutcomeKind::Changes(Changes::default())
    };
    StatementResult::new(kind)
}

fn value(cell: &Json) -> Option<Value> {
    match cell {
        Json::Number(number) => Some(match number.as_i64() {
            Some(integer) => Value::Integer(integer),
            None => Value::Real(number.as_f64().unwrap_or(f64::NAN)),
        }),
        Json::String(text) => Some(Value::Text(text.clone())),
        Json::Null | Json::Bool(_) | Json::Array(_) | Json::Object(_) => None,
    }
}
