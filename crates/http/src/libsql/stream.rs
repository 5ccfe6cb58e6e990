//! Runs requests on a stream: the connection to a database as the protocol has it.
//!
//! A stream is no object on the server. Its state is in the baton, which the client gets with each answer and sends with the next
//! request: settings, stored texts, and the token of an open transaction. So a stream never expires, goes on after a restart,
//! and any node can continue it.
//!
//! ```text
//!  no transaction open ─┬─ a statement ────────────────► Service: a write of its own, or a read
//!                       ├─ BEGIN … COMMIT in one batch ─► Service: one atomic write
//!                       └─ BEGIN alone, SAVEPOINT ──────► Service: a transaction, by its token
//! ```
//!
//! A transaction that was lost stays open for its client: each statement fails until ROLLBACK or COMMIT, as in PostgreSQL.
//! Otherwise the rest of its statements would be committed one by one.
//!
//! The baton is not signed: it allows nothing that its client could not send anyway.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use command::request::{Kind, OutcomeKind, Parameter, ReadLevel, SessionCounters, Statement, StatementResult};
use command::rows::{CellRef, RowEncoder};
use command::sql;
use serde::{Deserialize, Serialize};
use service::session::{BeginTransaction, TransactionMode, TransactionReply, TransactionToken};
use service::{Answer, Caller, Error, FailureKind, HeldMemory, Read, Service, Sql, StatementDescription};

use crate::json::writer::push_string;
use crate::libsql::message::{self, Condition, Invalid, Step, StreamRequest, Text};
use crate::libsql::results::{
    Counters, Form, Results, StatementError, add, holds, integer, show, write_batch, write_columns,
};
use crate::libsql::statement::{
    BeginMode, Counts, FOREIGN_KEYS, SETTINGS, StatementClass, asks_counters, classify, is_returning_insert,
    parameters, split,
};

/// Bytes of the texts that a stream stores. They travel with each of its requests.
pub const TEXTS_BYTES_MAX: usize = 4 * 1024 * 1024;

const NESTED: &str = "cannot start a transaction within a transaction";

/// Returns the rowid of the INSERT before it, whose own result has rows in place of counters.
const LAST_ROWID: &str = "SELECT last_insert_rowid()";

/// A stream, while one HTTP request uses it.
pub struct Stream<'r> {
    service: &'r Service,
    caller: &'r Caller,
    state: State,
    is_closed: bool,
}

/// The state that a baton carries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The settings that are on: a bit for each of [`SETTINGS`].
    #[serde(rename = "s")]
    settings: u8,
    /// Stored texts by their numbers.
    #[serde(rename = "q", default, skip_serializing_if = "BTreeMap::is_empty")]
    texts: BTreeMap<i32, String>,
    /// The token of the open transaction.
    #[serde(rename = "t", default, skip_serializing_if = "Option::is_none")]
    transaction: Option<String>,
    /// The open savepoints of a transaction that SAVEPOINT has begun, the outermost first: to release that one is to commit.
    #[serde(rename = "p", default, skip_serializing_if = "Vec::is_empty")]
    savepoints: Vec<String>,
    /// Whether a COMMIT has failed and ended its transaction. Clients then send a ROLLBACK, which must succeed.
    #[serde(rename = "f", default, skip_serializing_if = "std::ops::Not::not")]
    has_failed: bool,
    /// `last_insert_rowid()`, `changes()` and `total_changes()`.
    #[serde(rename = "c", default, skip_serializing_if = "Option::is_none")]
    counters: Option<(i64, i64, i64)>,
}

impl Default for State {
    fn default() -> Self {
        Self {
            settings: setting_bit(FOREIGN_KEYS),
            texts: BTreeMap::new(),
            transaction: None,
            savepoints: Vec::new(),
            has_failed: false,
            counters: None,
        }
    }
}

impl State {
    /// Records that no transaction is open any more.
    fn end_transaction(&mut self) {
        self.transaction = None;
        self.savepoints.clear();
    }

    /// Checks whether `name` is the savepoint that has begun the transaction, and none within it.
    fn is_outermost(&self, name: &str) -> bool {
        self.savepoints.iter().rposition(|open| open == name) == Some(0)
    }

    /// Follows the savepoints of a transaction that one has begun.
    fn follow(&mut self, class: &StatementClass) {
        let (StatementClass::Savepoint(name) | StatementClass::Release(name) | StatementClass::RollbackTo(name)) =
            class
        else {
            return;
        };
        let place = self.savepoints.iter().rposition(|open| open == name);
        match (class, place) {
            (StatementClass::Savepoint(_), _) if !self.savepoints.is_empty() => self.savepoints.push(name.clone()),
            (StatementClass::Release(_), Some(place)) => self.savepoints.truncate(place),
            (StatementClass::RollbackTo(_), Some(place)) => self.savepoints.truncate(place + 1),
            _ => {}
        }
    }
}

/// A statement that is ready to run.
#[derive(Clone, Debug)]
struct Ready {
    statement: Statement,
    class: StatementClass,
}

impl Ready {
    /// Checks whether the statement can run outside of a transaction, or in one request with others.
    fn fits_unit(&self) -> bool {
        self.class.is_for_database() && !asks_counters(&self.statement.sql)
    }
}

impl<'r> Stream<'r> {
    /// Begins a stream.
    pub fn new(service: &'r Service, caller: &'r Caller) -> Self {
        Self::resume(service, caller, State::default())
    }

    /// Continues a stream from its state.
    pub fn resume(service: &'r Service, caller: &'r Caller, state: State) -> Self {
        Self {
            service,
            caller,
            state,
            is_closed: false,
        }
    }

    /// Continues the stream of `baton`, or begins one.
    ///
    /// # Errors
    ///
    /// [`Invalid`], for a text that is no baton.
    pub fn open(service: &'r Service, caller: &'r Caller, baton: Option<&str>) -> Result<Self, Invalid> {
        let mut stream = Self::new(service, caller);
        if let Some(baton) = baton {
            let state = URL_SAFE_NO_PAD.decode(baton).ok();
            let state = state.and_then(|state| message::parse(&state).ok());
            stream.state =
                state.ok_or_else(|| Invalid("this baton is not from this server: begin without one".to_owned()))?;
        }
        Ok(stream)
    }

    /// Returns the baton for the next request; `None` once the stream is closed.
    pub fn baton(&self) -> Option<String> {
        // A map with numbers as keys is valid JSON.
        let state = serde_json::to_vec(&self.state).unwrap_or_default();
        (!self.is_closed).then(|| URL_SAFE_NO_PAD.encode(state))
    }

    /// Checks whether `steps` leave the state as it is, so that the baton is known before they have run.
    pub fn is_kept_by(&self, steps: &[Step]) -> bool {
        let keeps = |step: &Step| {
            let text = self.text(step.statement.text.clone()).unwrap_or_default();
            let is_read = matches!(
                classify(&text),
                StatementClass::Get(_) | StatementClass::Read | StatementClass::Ignored(_)
            );
            is_read && !asks_counters(&text)
        };
        self.state.transaction.is_none() && !self.state.has_failed && steps.iter().all(keeps)
    }

    /// Returns the state, for the next request.
    pub fn into_state(self) -> State {
        self.state
    }

    /// Runs a request, and appends its response.
    ///
    /// # Errors
    ///
    /// The request's; then `out` is as it was.
    pub async fn answer(&mut self, request: StreamRequest, out: &mut Vec<u8>) -> Result<(), StatementError> {
        let start = out.len();
        out.extend_from_slice(format!("{{\"type\":\"{}\"", request.name()).as_bytes());
        let answered = self.respond(request, out).await;
        match answered {
            Ok(()) => out.push(b'}'),
            Err(_) => out.truncate(start),
        }
        answered
    }

    /// Runs a request, and appends the fields of its response.
    async fn respond(&mut self, request: StreamRequest, out: &mut Vec<u8>) -> Result<(), StatementError> {
        match request {
            StreamRequest::Execute(statement) => {
                let result = self.execute(statement).await?;
                out.extend_from_slice(b",\"result\":");
                out.extend_from_slice(&result);
            }
            StreamRequest::Batch(steps) => {
                let mut results = Results::new(Form::Pipeline);
                self.batch(steps, &mut results).await;
                out.extend_from_slice(b",\"result\":");
                write_batch(&results, out);
            }
            StreamRequest::Sequence(text) => {
                let text = self.text(text)?;
                for statement in split(&text) {
                    let mut results = Results::new(Form::Pipeline);
                    self.run(ready(Statement::new(statement)), &mut results).await;
                    if let Some(Some(Err(error))) = results.ends.pop() {
                        return Err(error);
                    }
                }
            }
            StreamRequest::Describe(text) => {
                let text = self.text(text)?;
                self.describe(&text, out).await?;
            }
            StreamRequest::StoreSql(id, text) => {
                let bytes: usize = self.state.texts.values().map(String::len).sum();
                if bytes + text.len() > TEXTS_BYTES_MAX {
                    return Err(StatementError::new(
                        "SQL_STORE_TOO_LARGE",
                        format!(
                            "a stream stores {TEXTS_BYTES_MAX} bytes of SQL at most: send this text with its statement"
                        ),
                    ));
                }
                self.state.texts.insert(id, text);
            }
            StreamRequest::CloseSql(id) => drop(self.state.texts.remove(&id)),
            StreamRequest::GetAutocommit => {
                let is_autocommit = self.state.transaction.is_none();
                out.extend_from_slice(format!(",\"is_autocommit\":{is_autocommit}").as_bytes());
            }
            StreamRequest::Close | StreamRequest::CloseStream => self.close().await,
        }
        Ok(())
    }

    /// Ends the stream, and undoes its transaction if one is open.
    pub async fn close(&mut self) {
        self.is_closed = true;
        if let Ok(Some(token)) = self.token() {
            // One that cannot be reached ends when its time is over.
            self.service.rollback(self.caller, token).await.ok();
            self.state.end_transaction();
        }
    }

    /// Runs one statement, and returns its result as JSON.
    ///
    /// # Errors
    ///
    /// The statement's.
    pub async fn execute(&mut self, statement: message::Statement) -> Result<Vec<u8>, StatementError> {
        let mut results = Results::new(Form::Pipeline);
        let ready = self.prepare(statement)?;
        self.run(ready, &mut results).await;
        match results.ends.pop().flatten() {
            Some(Err(error)) => Err(error),
            Some(Ok(())) | None => Ok(results.json),
        }
    }

    /// Runs statements that succeed or fail together, and returns their results as JSON, separated by commas. [`Self::close`] must
    /// follow.
    ///
    /// # Errors
    ///
    /// That of the first statement that fails, or of their COMMIT.
    pub async fn together(&mut self, statements: Vec<message::Statement>) -> Result<Vec<u8>, StatementError> {
        let unit = statements.into_iter().map(|statement| self.prepare(statement));
        let unit = unit.collect::<Result<Vec<_>, _>>()?;
        let mut results = Results::new(Form::Pipeline);
        if unit.iter().all(Ready::fits_unit) {
            self.send(unit, true, &mut results).await?;
            return results.into_whole();
        }
        let begins = |ready: &Ready| matches!(ready.class, StatementClass::Begin(_) | StatementClass::Savepoint(_));
        // Who begins a transaction also says whether it is committed.
        let has_begin = unit.iter().any(begins);
        for ready in unit {
            if !has_begin && ready.class.is_for_database() && self.state.transaction.is_none() {
                self.begin(BeginMode::Deferred).await?;
            }
            self.run(ready, &mut results).await;
            if !results.is_ok(results.ends.len() - 1) {
                break;
            }
        }
        let json = results.into_whole()?;
        match self.token()? {
            Some(token) if !has_begin => self.commit(token).await.map(|()| json),
            _ => Ok(json),
        }
    }

    /// Runs the steps of a batch whose conditions hold.
    pub async fn batch(&mut self, steps: Vec<Step>, results: &mut Results) {
        // Each step gets its own copy of a stored text.
        let stored = steps
            .iter()
            .map(|step| step.statement.text.stored_bytes(&self.state.texts));
        let mut memory = HeldMemory::default();
        if let Err(message) = memory.try_set(stored.sum()) {
            let error = StatementError::new("SQLITE_TOOBIG", message);
            return steps.iter().for_each(|_| results.fail(error.clone()));
        }
        let (conditions, statements): (Vec<_>, Vec<_>) =
            steps.into_iter().map(|step| (step.condition, step.statement)).unzip();
        let mut ready: Vec<_> = statements
            .into_iter()
            .map(|statement| Some(self.prepare(statement)))
            .collect();
        let mut place = 0;
        while place < ready.len() {
            let is_autocommit = self.state.transaction.is_none();
            let condition = conditions[place].as_ref();
            if !condition.is_none_or(|condition| holds(condition, results, is_autocommit)) {
                results.skip();
            } else if is_autocommit
                && let Some(commit) = unit_end(&conditions, &ready, place)
                && ready[place + 1..commit]
                    .iter()
                    .flatten()
                    .flatten()
                    .all(Ready::fits_unit)
            {
                let unit = ready[place + 1..commit]
                    .iter_mut()
                    .filter_map(|ready| ready.take()?.ok());
                self.unit(unit.collect(), results).await;
                place = commit + 1;
            } else {
                match ready[place].take() {
                    Some(Ok(ready)) => self.run(ready, results).await,
                    Some(Err(error)) => results.fail(error),
                    None => unreachable!("each step runs once"),
                }
            }
            place += 1;
        }
    }

    /// Runs the statements between a BEGIN and its COMMIT as one atomic write. Adds the results of BEGIN, the statements,
    /// COMMIT, and the ROLLBACK that follows for the case of a failure.
    async fn unit(&mut self, unit: Vec<Ready>, results: &mut Results) {
        results.done(Counters::default());
        let statements = results.ends.len()..results.ends.len() + unit.len();
        let commit = statements.end;
        let committed = self.send(unit, true, results).await;
        match committed {
            Err(error) => results.fail(error),
            Ok(()) if statements.into_iter().all(|place| results.is_ok(place)) => results.done(Counters::default()),
            Ok(()) => results.skip(),
        }
        if results.is_ok(commit) {
            results.skip();
        } else {
            results.done(Counters::default());
        }
    }

    /// Runs one statement, and adds its result.
    async fn run(&mut self, ready: Ready, results: &mut Results) {
        let has_failed = std::mem::take(&mut self.state.has_failed);
        let token = match self.token() {
            Ok(token) => token,
            Err(error) => return results.fail(error.into()),
        };
        let done = match (&ready.class, token) {
            (StatementClass::Get(name), _) => {
                let is_on = self.state.settings & setting_bit(name) != 0;
                return results.value(name, CellRef::Integer(is_on.into()));
            }
            // As in SQLite, it has no effect within a transaction.
            (StatementClass::Set(FOREIGN_KEYS, _), Some(_)) => Ok(()),
            (StatementClass::Set(name, is_on), token) => {
                let bit = setting_bit(name);
                self.state.settings = if *is_on {
                    self.state.settings | bit
                } else {
                    self.state.settings & !bit
                };
                match token {
                    Some(token) => return self.transact(token, ready, results).await,
                    None => Ok(()),
                }
            }
            (StatementClass::Begin(_), Some(_)) => Err(StatementError::of_sqlite(NESTED)),
            (StatementClass::Begin(mode), None) => self.begin(*mode).await,
            (StatementClass::Commit, Some(token)) => self.commit(token).await,
            (StatementClass::Release(name), Some(token)) if self.state.is_outermost(name) => self.commit(token).await,
            (StatementClass::Rollback, Some(token)) => self.rollback(token).await,
            (_, Some(token)) => return self.transact(token, ready, results).await,
            (StatementClass::Savepoint(_), None) => return self.begin_savepoint(ready, results).await,
            (StatementClass::Rollback | StatementClass::RollbackTo(_), None) if has_failed => Ok(()),
            (StatementClass::Rollback, None) => {
                Err(StatementError::of_sqlite("cannot rollback - no transaction is active"))
            }
            (StatementClass::Commit, None) => {
                Err(StatementError::of_sqlite("cannot commit - no transaction is active"))
            }
            (StatementClass::Release(name) | StatementClass::RollbackTo(name), None) => {
                Err(StatementError::of_sqlite(&format!("no such savepoint: {name}")))
            }
            (StatementClass::Read | StatementClass::Write(_) | StatementClass::Ignored(_), None) => {
                let sent = match ready.fits_unit() {
                    true => self.send(vec![ready], false, results).await,
                    false => self.send_alone(ready, results).await,
                };
                return sent.unwrap_or_else(|error| results.fail(error));
            }
        };
        match done {
            Ok(()) => results.done(Counters::default()),
            Err(error) => results.fail(error),
        }
    }

    /// Returns the token of the open transaction.
    fn token(&self) -> Result<Option<TransactionToken>, Error> {
        self.state.transaction.as_deref().map(str::parse).transpose()
    }

    /// Begins a transaction with the settings of this stream.
    async fn begin(&mut self, mode: BeginMode) -> Result<(), StatementError> {
        let mode = match mode {
            BeginMode::Deferred => TransactionMode::Deferred,
            BeginMode::Write => TransactionMode::Write,
            BeginMode::Concurrent => TransactionMode::Concurrent,
            BeginMode::Read => TransactionMode::Read,
        };
        let counters = self
            .state
            .counters
            .map(|(last_insert_rowid, changes, total_changes)| SessionCounters {
                last_insert_rowid,
                changes,
                total_changes,
            });
        let begin = BeginTransaction {
            counters,
            foreign_keys: Some(self.state.settings & setting_bit(FOREIGN_KEYS) != 0),
            ..BeginTransaction::new(mode)
        };
        let reply = self.service.begin(self.caller, begin).await?.answer;
        self.keep(&reply);
        let settings: Vec<Statement> = self.settings().into_iter().skip(1).collect();
        if let (Some(token), false) = (reply.token, settings.is_empty()) {
            let served = self.service.transact(self.caller, token, settings, Kind::Request);
            self.keep(&served.await?.answer);
        }
        Ok(())
    }

    /// Begins a transaction with a savepoint, which SQLite does where none is open.
    async fn begin_savepoint(&mut self, ready: Ready, results: &mut Results) {
        let StatementClass::Savepoint(name) = &ready.class else {
            return;
        };
        let name = name.clone();
        if let Err(error) = self.begin(BeginMode::Deferred).await {
            return results.fail(error);
        }
        if let Ok(Some(token)) = self.token() {
            self.transact(token, ready, results).await;
        }
        if results.is_ok(results.ends.len() - 1) {
            self.state.savepoints = vec![name];
        } else if let Ok(Some(token)) = self.token() {
            // One that is left over ends when its time is over.
            self.rollback(token).await.ok();
        }
    }

    /// Commits the transaction. It stays open only if a foreign key is violated.
    async fn commit(&mut self, token: TransactionToken) -> Result<(), StatementError> {
        match self.service.commit(self.caller, token).await {
            Ok(served) => {
                self.state.end_transaction();
                self.keep(&served.answer);
                Ok(())
            }
            Err(error) => {
                if error.kind() != FailureKind::Refused {
                    self.state.end_transaction();
                    self.state.has_failed = true;
                }
                Err(error.into())
            }
        }
    }

    /// Undoes the transaction, also one that was lost.
    async fn rollback(&mut self, token: TransactionToken) -> Result<(), StatementError> {
        self.state.end_transaction();
        let reply = self.service.rollback(self.caller, token).await?;
        self.keep(&reply);
        Ok(())
    }

    /// Runs a statement in the open transaction.
    async fn transact(&mut self, token: TransactionToken, ready: Ready, results: &mut Results) {
        let statements = vec![ready.statement];
        let served = self.service.transact(self.caller, token, statements, Kind::Request);
        match served.await {
            Ok(served) => {
                let reply = served.answer;
                self.keep(&reply);
                let rowid = reply.counters.map(|counters| counters.last_insert_rowid);
                match reply.results.first() {
                    Some(result) => add(result, &ready.class, rowid, results),
                    None => results.done(Counters::default()),
                }
                if results.is_ok(results.ends.len() - 1) {
                    self.state.follow(&ready.class);
                }
            }
            Err(error) => results.fail(error.into()),
        }
    }

    /// Runs a statement that asks for the counters of its connection, outside of a transaction: in one of its own, which begins with
    /// the counters of this stream.
    ///
    /// # Errors
    ///
    /// That of the transaction; `results` has nothing of the statement then.
    async fn send_alone(&mut self, ready: Ready, results: &mut Results) -> Result<(), StatementError> {
        let mode = match ready.class {
            StatementClass::Read => BeginMode::Read,
            _ => BeginMode::Deferred,
        };
        self.begin(mode).await?;
        let Some(token) = self.token()? else { return Ok(()) };
        let statements = vec![ready.statement];
        let served = self.service.transact(self.caller, token, statements, Kind::Request);
        let reply = match served.await {
            Ok(served) => served.answer,
            Err(error) => {
                self.rollback(token).await.ok();
                return Err(error.into());
            }
        };
        self.keep(&reply);
        let result = reply.results.into_iter().next().unwrap_or_default();
        let has_failed = matches!(result.kind, Some(OutcomeKind::Error(_)));
        // Also after a failure, which may leave rows: as it would by itself.
        let committed = self.commit(token).await;
        self.state.has_failed = false;
        if let (Err(error), false) = (committed, has_failed) {
            // A violated foreign key leaves it open.
            self.rollback(token).await.ok();
            return Err(error);
        }
        let rowid = reply.counters.map(|counters| counters.last_insert_rowid);
        add(&result, &ready.class, rowid, results);
        Ok(())
    }

    /// Counts the rows of a statement that ran outside of a transaction, for [`Self::send_alone`].
    fn count(&mut self, outcome: &StatementResult, class: &StatementClass, rowid: Option<i64>) {
        let StatementClass::Write(counts @ (Counts::Rows | Counts::RowsAndRowid)) = class else {
            return;
        };
        let (changes, rowid) = match &outcome.kind {
            Some(OutcomeKind::Changes(changes)) => (changes.rows_affected, Some(changes.last_insert_id)),
            Some(OutcomeKind::Rows(rows)) => (i64::try_from(rows.rows.len()).unwrap_or(i64::MAX), rowid),
            Some(OutcomeKind::Error(_)) | None => return,
        };
        let (last, _, total) = self.state.counters.unwrap_or_default();
        let has_rowid = *counts == Counts::RowsAndRowid && changes > 0;
        let last = rowid.filter(|_| has_rowid).unwrap_or(last);
        self.state.counters = Some((last, changes, total.saturating_add(changes)));
    }

    /// Stores what a reply says of the transaction.
    fn keep(&mut self, reply: &TransactionReply) {
        if let Some(token) = reply.token {
            self.state.transaction = Some(token.to_string());
        }
        if let Some(counters) = reply.counters {
            self.state.counters = Some((counters.last_insert_rowid, counters.changes, counters.total_changes));
        }
    }

    /// Runs statements outside of a transaction. `is_atomic` says that they succeed or fail together. Adds a result for each.
    ///
    /// # Errors
    ///
    /// All statements succeeded, but not their COMMIT.
    async fn send(&mut self, unit: Vec<Ready>, is_atomic: bool, results: &mut Results) -> Result<(), StatementError> {
        if unit.is_empty() {
            return Ok(());
        }
        let end = results.ends.len() + unit.len();
        let only_reads = unit.iter().all(|ready| ready.class == StatementClass::Read);
        let sent = if only_reads {
            self.read(unit, results).await.map(|()| Ok(()))
        } else {
            self.write(unit, is_atomic, results).await
        };
        let committed = sent.unwrap_or_else(|error| {
            if results.ends.len() < end {
                results.fail(error.into());
            }
            Ok(())
        });
        while results.ends.len() < end {
            results.skip();
        }
        committed
    }

    /// Runs reads, which see one snapshot.
    async fn read(&self, unit: Vec<Ready>, results: &mut Results) -> Result<(), Error> {
        let statements: Vec<Statement> = unit.into_iter().map(|ready| ready.statement).collect();
        let sql = sql(statements);
        let served = self.service.query(self.caller, sql, RowEncoder::default).await?;
        show(served.answer, results).await
    }

    /// Runs statements of which at least one writes.
    async fn write(
        &mut self,
        unit: Vec<Ready>,
        is_atomic: bool,
        results: &mut Results,
    ) -> Result<Result<(), StatementError>, Error> {
        // VACUUM must stand alone.
        let is_alone = matches!(unit.as_slice(), [ready] if sql::begins_with(&ready.statement.sql, &["vacuum"]));
        let mut statements = if is_alone { Vec::new() } else { self.settings() };
        let own = statements.len();
        let mut needs_rows = false;
        let mut classes = Vec::with_capacity(unit.len());
        for Ready { statement, class } in unit {
            let is_returning = is_returning_insert(&statement.sql);
            needs_rows |= is_returning || class == StatementClass::Read;
            statements.push(statement);
            statements.extend(is_returning.then(|| Statement::new(LAST_ROWID)));
            classes.push((class, is_returning));
        }
        let sql = Sql {
            atomic: is_atomic,
            ..sql(statements)
        };
        let reply = if needs_rows {
            match self
                .service
                .request(self.caller, sql, RowEncoder::default)
                .await?
                .answer
            {
                Answer::Reply(reply) => reply,
                Answer::Body(body) => {
                    results.ignore(own);
                    return show(body, results).await.map(Ok);
                }
                Answer::Transaction(_) => unreachable!("this request begins no transaction"),
            }
        } else {
            self.service.execute(self.caller, sql).await?.answer
        };
        if let Some(failure) = reply.error {
            classes.iter().for_each(|_| results.done(Counters::default()));
            return Ok(Err(StatementError::of_sqlite(&failure.message)));
        }
        let mut outcomes = reply.outcomes.iter().skip(own);
        for (class, is_returning) in &classes {
            let Some(outcome) = outcomes.next() else { break };
            let rowid = if *is_returning {
                outcomes.next().and_then(integer)
            } else {
                None
            };
            add(outcome, class, rowid, results);
            self.count(outcome, class, rowid);
        }
        Ok(Ok(()))
    }

    /// Returns the statements that give a write the settings of this stream.
    fn settings(&self) -> Vec<Statement> {
        let is_on = |name: &str| self.state.settings & setting_bit(name) != 0;
        let changed = SETTINGS.iter().filter(|name| is_on(name) || **name == FOREIGN_KEYS);
        changed
            .map(|name| Statement::new(format!("PRAGMA {name}={}", if is_on(name) { "ON" } else { "OFF" })))
            .collect()
    }

    /// Describes the first statement of `text`.
    async fn describe(&mut self, text: &str, out: &mut Vec<u8>) -> Result<(), StatementError> {
        if self.caller.identity.tables().is_some() {
            let text = "a user who may only query some tables cannot have statements described";
            return Err(Error::new(FailureKind::Unauthorized, text).into());
        }
        let first = split(text).next().unwrap_or_default();
        let description = match classify(first) {
            class if class.is_for_database() => {
                let described = self.service.describe_statement(self.caller, first).await;
                match (described, self.token()?) {
                    // It may name a table that only this transaction has.
                    (Err(_), Some(token)) => self.describe_within(token, first, &class).await?,
                    (described, _) => described?,
                }
            }
            // They run here, or in a transaction, and have no parameters.
            _ => StatementDescription {
                is_readonly: true,
                ..StatementDescription::default()
            },
        };
        out.extend_from_slice(b",\"result\":{\"params\":[");
        for (place, name) in description.parameters.iter().enumerate() {
            out.extend_from_slice(if place > 0 { b",{\"name\":" } else { b"{\"name\":" });
            match name.as_str() {
                "" => out.extend_from_slice(b"null"),
                name => push_string(out, name.as_bytes()),
            }
            out.push(b'}');
        }
        out.extend_from_slice(b"],\"cols\":[");
        write_columns(out, &description.columns);
        let flags = format!(
            "],\"is_explain\":{},\"is_readonly\":{}}}",
            description.is_explain, description.is_readonly
        );
        out.extend_from_slice(flags.as_bytes());
        Ok(())
    }

    /// Describes a statement as the open transaction sees the schema. Of a write only the parameters are known.
    async fn describe_within(
        &mut self,
        token: TransactionToken,
        text: &str,
        class: &StatementClass,
    ) -> Result<StatementDescription, StatementError> {
        let mut description = StatementDescription {
            parameters: parameters(text).ok_or_else(|| StatementError::of_sqlite("too many SQL variables"))?,
            is_readonly: *class == StatementClass::Read,
            ..StatementDescription::default()
        };
        if description.is_readonly {
            let values = description.parameters.iter().map(|_| Parameter::default());
            let statement = Statement {
                parameters: values.collect(),
                ..Statement::new(format!("SELECT * FROM ({text}) LIMIT 0"))
            };
            let served = self
                .service
                .transact(self.caller, token, vec![statement], Kind::Request);
            let reply = served.await?.answer;
            self.keep(&reply);
            match reply.results.into_iter().next().and_then(|result| result.kind) {
                Some(OutcomeKind::Rows(rows)) => {
                    description.columns.names = rows.names;
                    description.columns.types = rows.types;
                }
                Some(OutcomeKind::Error(error)) => return Err(StatementError::of_sqlite(&error)),
                Some(OutcomeKind::Changes(_)) | None => {}
            }
        }
        Ok(description)
    }

    /// Returns a text, which may be a stored one.
    fn text(&self, text: Text) -> Result<String, StatementError> {
        match text {
            Text::Sql(sql) => Ok(sql),
            Text::Stored(id) => self.state.texts.get(&id).cloned().ok_or_else(|| {
                let message = format!("this stream has stored no SQL under the number {id}");
                StatementError::new("SQL_NOT_STORED", message)
            }),
        }
    }

    /// Checks a statement, as far as that needs no database.
    fn prepare(&self, statement: message::Statement) -> Result<Ready, StatementError> {
        let text = self.text(statement.text)?;
        if statement.has_mixed_arguments {
            return Err(StatementError::new(
                "ARGS_BOTH_POSITIONAL_AND_NAMED",
                "a statement takes positional or named arguments, not both",
            ));
        }
        match split(&text).take(2).collect::<Vec<_>>().as_slice() {
            [] => Err(StatementError::new("SQL_NO_STATEMENT", "the SQL text has no statement")),
            [only] => Ok(ready(Statement {
                parameters: statement.parameters,
                ..Statement::new(*only)
            })),
            _ => Err(StatementError::new(
                "SQL_MANY_STATEMENTS",
                "the SQL text has several statements: send each by itself, or all as a sequence",
            )),
        }
    }
}

/// Returns the bit of a setting in [`State::settings`].
fn setting_bit(name: &str) -> u8 {
    let place = SETTINGS.iter().position(|known| *known == name);
    place.map_or(0, |place| 1 << place)
}

/// Classifies a statement. A PRAGMA without effect becomes the question for its value.
fn ready(mut statement: Statement) -> Ready {
    let mut class = classify(&statement.sql);
    if let StatementClass::Ignored(name) = class {
        statement = Statement::new(format!("PRAGMA {name}"));
        class = StatementClass::Read;
    }
    Ready { statement, class }
}

/// Returns the options for `statements`. Reads see every write that was acknowledged before, on any node.
fn sql(statements: Vec<Statement>) -> Sql {
    Sql {
        atomic: statements.len() > 1,
        statements,
        read: Some(Read {
            level: ReadLevel::Linearizable.into(),
            ..Read::default()
        }),
        ..Sql::default()
    }
}

/// Returns the place of the COMMIT if the steps from `begin` on are one atomic write:
///
/// ```text
///  BEGIN │ … if the last was ok │ COMMIT if the last was ok │ ROLLBACK if COMMIT was not ok
/// ```
fn unit_end(
    conditions: &[Option<Condition>],
    ready: &[Option<Result<Ready, StatementError>>],
    begin: usize,
) -> Option<usize> {
    let class = |place: usize| match ready.get(place) {
        Some(Some(Ok(ready))) => Some(&ready.class),
        _ => None,
    };
    if !matches!(class(begin), Some(StatementClass::Begin(_))) {
        return None;
    }
    let mut place = begin + 1;
    while is_given(conditions.get(place)?.as_ref(), &Condition::Ok(place - 1)) {
        match class(place)? {
            class if class.is_for_database() => place += 1,
            StatementClass::Commit => {
                let failed = [Condition::Not(Box::new(Condition::Ok(place))), Condition::Error(place)];
                let rollback = conditions.get(place + 1)?.as_ref();
                let undoes = failed.iter().any(|failed| is_given(rollback, failed));
                return (undoes && class(place + 1) == Some(&StatementClass::Rollback)).then_some(place);
            }
            _ => return None,
        }
    }
    None
}

/// Checks whether a condition is `expected`, perhaps together with the one that a transaction is open.
fn is_given(condition: Option<&Condition>, expected: &Condition) -> bool {
    let is_open = Condition::Not(Box::new(Condition::IsAutocommit));
    match condition {
        Some(Condition::And(all)) => all.contains(expected) && all.iter().all(|one| one == expected || *one == is_open),
        Some(one) => one == expected,
        None => false,
    }
}
