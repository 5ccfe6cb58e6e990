//! Runs statements: writes through the log, reads on this node once their level is confirmed.
//!
//! ```text
//!  execute ─────────────► write ──► reply
//!  request ─ needs log? ─► write
//!              │ no
//!  query ──────┴────────► confirm ──► read ──► rows, as they are produced
//! ```

use std::mem;
use std::time::{Duration, Instant};

use auth::Permission;
use command::request::{Kind, Statement, WriteReply, WriteRequest, steps_in};
use command::rows::RowEncoder;
use command::sql;
use sqlite::QueryOptions;
use store::node::ReadRequest;

use crate::counters::count;
use crate::error::{Error, FailureKind};
use crate::operation::{Answer, Operation, Sql};
use crate::read::{self, Body, Encoder, Need, Query};
use crate::route::RouteError;
use crate::{Backend, Caller, Served, Service, authorize};

#[cfg(test)]
mod tests;

/// Returns the reply to the write at `index` whose results this node has no memory to send.
pub fn without_results(index: u64) -> WriteReply {
    let text = "the request has run, and its changes are not undone, but its results take more memory than this node has \
                left for reads: do not send it again, read the rows with a query";
    WriteReply {
        index,
        ..WriteReply::failed(text, crate::queue::REPLY_NOT_KEPT)
    }
}

impl Service {
    /// Runs writes.
    ///
    /// # Errors
    ///
    /// [`Error::outcome`] says whether they may have taken effect.
    pub async fn execute(&self, caller: &Caller, sql: Sql) -> Result<Served<WriteReply>, Error> {
        authorize(caller, Permission::Execute)?;
        check_request(caller, &sql)?;
        let mut forwarded = Operation::Execute(sql).into();
        self.run(caller, &mut forwarded, RowEncoder::default)
            .await?
            .try_map(reply)
    }

    /// Runs reads, and renders their results.
    ///
    /// # Errors
    ///
    /// Nothing was sent to the client then.
    pub async fn query<E: Encoder>(
        &self,
        caller: &Caller,
        sql: Sql,
        encoder: impl Fn() -> E,
    ) -> Result<Served<Body>, Error> {
        authorize(caller, Permission::Query)?;
        check_request(caller, &sql)?;
        check_unconditional(&sql.statements, "a read changes no rows")?;
        let mut forwarded = Operation::Query(sql).into();
        self.run(caller, &mut forwarded, encoder).await?.try_map(body)
    }

    /// Runs reads and writes together; through the log only if a statement needs it. Returns rows if all of them only
    /// read.
    ///
    /// # Errors
    ///
    /// See [`Self::execute`].
    pub async fn request<E: Encoder>(
        &self,
        caller: &Caller,
        sql: Sql,
        encoder: impl Fn() -> E,
    ) -> Result<Served<Answer>, Error> {
        authorize(caller, Permission::Request)?;
        check_request(caller, &sql)?;
        let mut forwarded = Operation::Request(sql).into();
        let served = self.run(caller, &mut forwarded, encoder).await?;
        served.try_map(|answer| match answer {
            Answer::Reply(_) | Answer::Body(_) => Ok(answer),
            Answer::Transaction(_) => Err(Error::new(FailureKind::Unknown, "the leader answered another question")),
        })
    }

    /// Runs the statements of `operation` on this node.
    pub(crate) async fn run_sql<E: Encoder>(
        &self,
        backend: &Backend,
        caller: &Caller,
        operation: &mut Operation,
        encoder: impl Fn() -> E,
    ) -> Result<Answer, RouteError> {
        match operation {
            Operation::Execute(sql) => self.write(backend, caller, sql, Kind::Execute).await,
            Operation::Query(sql) => self.read(backend, caller, sql, encoder).await,
            Operation::Request(sql) => match self.need(backend, sql).await? {
                Need::Readers => self.read(backend, caller, sql, encoder).await,
                Need::Log => self.write(backend, caller, sql, Kind::Request).await,
            },
            _ => unreachable!("it has no statements"),
        }
    }

    /// Proposes a write. If it fails, its statements are back in `sql`, since they may have to be sent to another node.
    async fn write(&self, backend: &Backend, caller: &Caller, sql: &mut Sql, kind: Kind) -> Result<Answer, RouteError> {
        self.check_restoring()?;
        let prepared = backend.node.prepare(WriteRequest {
            steps_max: match sql.db_timeout_us {
                0 => 0,
                us => steps_in(Duration::from_micros(us)),
            },
            key: sql.key.take(),
            application_tables: sql.application_tables,
            ..backend.node.stamp(mem::take(&mut sql.statements), kind, sql.atomic)
        });
        match backend.node.write_prepared(&prepared, caller.timeout).await {
            Ok(reply) => {
                let ns = reply.outcomes.iter().map(|outcome| outcome.elapsed_ns).sum();
                let time = Duration::from_nanos(ns);
                if self.is_slow(time) {
                    self.log_slow(backend, prepared.into_write().statements, time, caller);
                }
                Ok(Answer::Reply(reply))
            }
            Err(error) => {
                let write = prepared.into_write();
                (sql.statements, sql.key) = (write.statements, write.key);
                Err(error.into())
            }
        }
    }

    /// Runs reads on this node once their level is confirmed.
    async fn read<E: Encoder>(
        &self,
        backend: &Backend,
        caller: &Caller,
        sql: &mut Sql,
        encoder: impl Fn() -> E,
    ) -> Result<Answer, RouteError> {
        let confirmed = backend.node.confirm(read_request(caller, sql)).await?;
        let query = Query {
            options: QueryOptions {
                first_only: false,
                transaction: sql.atomic,
                qualify_columns: sql.qualify_columns,
                deadline: deadline(sql),
                tables: caller.identity.tables().cloned(),
                application_tables: sql.application_tables,
            },
            statements: mem::take(&mut sql.statements),
            index: confirmed.index,
            caller,
        };
        Ok(Answer::Body(read::run(self, backend, query, encoder).await?))
    }

    /// Returns whether the statements of a request can run on readers, or need the log.
    async fn need(&self, backend: &Backend, sql: &mut Sql) -> Result<Need, Error> {
        if is_plainly_a_write(&sql.statements) {
            return Ok(Need::Log);
        }
        if read::are_brief(&backend.node, self.reads().limits.runner, &sql.statements) {
            return Ok(Need::Readers);
        }
        let _permit = self.reads().admit(deadline(sql)).await?;
        let (node, statements) = (backend.node.clone(), mem::take(&mut sql.statements));
        let classified = tokio::task::spawn_blocking(move || (read::need(&node, &statements), statements));
        let (need, statements) = classified.await.map_err(|_| read::lost())?;
        sql.statements = statements;
        need.map_err(read::failed)
    }

    /// Counts an operation that runs on this node.
    pub(crate) fn count_run(&self, operation: &Operation) {
        let db = &self.counters().db;
        let (requests, units, sql) = match operation {
            Operation::Execute(sql) => (&db.executions, &db.execute_transactions, sql),
            Operation::Query(sql) => (&db.queries, &db.query_transactions, sql),
            Operation::Request(sql) => (&db.requests, &db.request_transactions, sql),
            _ => return,
        };
        count(requests);
        if sql.atomic {
            count(units);
        }
    }
}

/// Returns the reply from the answer to an operation without rows. Another node may send any answer.
pub(crate) fn reply(answer: Answer) -> Result<WriteReply, Error> {
    match answer {
        Answer::Reply(reply) => Ok(reply),
        Answer::Body(_) | Answer::Transaction(_) => {
            Err(Error::new(FailureKind::Unknown, "the leader answered another question"))
        }
    }
}

/// Returns the body from the answer to a read or a backup.
pub(crate) fn body(answer: Answer) -> Result<Body, Error> {
    match answer {
        Answer::Body(body) => Ok(body),
        Answer::Reply(_) | Answer::Transaction(_) => {
            Err(Error::new(FailureKind::Failed, "the leader answered another question"))
        }
    }
}

/// Returns whether a statement is certainly a write. Saves the common case from asking SQLite.
fn is_plainly_a_write(statements: &[Statement]) -> bool {
    const VERBS: [&str; 7] = ["INSERT", "REPLACE", "UPDATE", "DELETE", "CREATE", "DROP", "ALTER"];
    let is_write = |statement: &Statement| statement.condition.is_some() || sql::begins_with(&statement.sql, &VERBS);
    statements.iter().any(is_write)
}

fn read_request(caller: &Caller, sql: &Sql) -> ReadRequest {
    let read = sql.read.unwrap_or_default();
    ReadRequest {
        level: read.level(),
        freshness: (read.freshness_us > 0).then(|| Duration::from_micros(read.freshness_us)),
        freshness_strict: read.freshness_strict,
        min_index: read.min_index,
        timeout: match read.wait_us {
            0 => caller.timeout,
            wait_us => Duration::from_micros(wait_us),
        },
    }
}

fn deadline(sql: &Sql) -> Option<Instant> {
    match sql.db_timeout_us {
        0 => None,
        us => Instant::now().checked_add(Duration::from_micros(us)),
    }
}

/// The error message for a blocked PRAGMA.
const BLOCKED_PRAGMA: &str = "disallowed pragma";

/// PRAGMAs that may be read, but not set.
const READ_ONLY_PRAGMAS: [&str; 4] = ["journal_mode", "wal_autocheckpoint", "synchronous", "query_only"];

/// The prefix of PRAGMAs that may not be used at all.
const FORBIDDEN_PRAGMAS: &str = "wal_checkpoint";

/// Refuses a request if one of its texts begins with a PRAGMA that clients may not set.
///
/// Looks only at the first statement of a text, after comments and semicolons. SQLite's authorizer refuses the same
/// PRAGMAs in later statements when they are prepared.
///
/// # Errors
///
/// [`FailureKind::Refused`]
pub fn check(statements: &[Statement]) -> Result<(), Error> {
    if statements.iter().any(|statement| is_blocked(&statement.sql)) {
        return Err(Error::new(FailureKind::Refused, BLOCKED_PRAGMA));
    }
    Ok(())
}

/// Refuses statements with a condition on the rows that they change, `because` they cannot have one here.
///
/// # Errors
///
/// [`FailureKind::Refused`]
pub fn check_unconditional(statements: &[Statement], because: &str) -> Result<(), Error> {
    if statements.iter().all(|statement| statement.condition.is_none()) {
        return Ok(());
    }
    let text = format!("{because}: send a statement with a condition on its rows as a write of its own");
    Err(Error::new(FailureKind::Refused, text))
}

/// Refuses what [`check`] refuses, and the mark that opens the tables of applications, from a caller who may not use them.
fn check_request(caller: &Caller, sql: &Sql) -> Result<(), Error> {
    check(&sql.statements)?;
    match sql.application_tables {
        true => authorize(caller, Permission::Run),
        false => Ok(()),
    }
}

fn is_blocked(sql: &str) -> bool {
    let mut words = sql::words(sql);
    if !words.accept("pragma") {
        return false;
    }
    let Some(mut name) = words.next() else {
        return false;
    };
    let mut follows = words.next();
    if follows == Some(".") {
        name = words.next().unwrap_or_default();
        follows = words.next();
    }
    let name = sql::unquoted(name).to_ascii_lowercase();
    let is_set = matches!(follows, Some("=" | "("));
    name.starts_with(FORBIDDEN_PRAGMAS) || is_set && READ_ONLY_PRAGMAS.contains(&name.as_str())
}
