//! Runs live queries: a query runs again when its tables change, once for all clients that watch it.
//!
//! ```text
//!  row changes ──► tables of the query? ──► run ──► compare with the last result ──► clients
//! ```
//!
//! Invariant: a result names the entry that it shows. A client that goes on with the change feed after that entry misses
//! nothing.

use std::collections::{BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use command::changes::Change;
use command::request::Statement;
use command::rows::{CellRef, Columns, End, ReadEnd, RowSink};
use futures_util::StreamExt;
use service::changes::{ChangeReader, Kept, WithoutValues};
use service::read::run_long;
use service::{
    Body, Caller, Encoder, Error, FailureKind, HeldMemory, Identity, Read, ReadLevel, Service, Sql, Unencodable,
};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::ApiState;
use crate::endpoint::changes::Source;
use crate::json::changes::{FeedMessage, write_cell};
use crate::json::results::SHOWN_INDEX;
use crate::json::writer::{Pretty, Writer, value_bytes_max};

#[cfg(test)]
mod tests;

/// Minimum time between two runs of a query. Writes meanwhile are in the result of the next run.
const RUN_INTERVAL: Duration = Duration::from_millis(20);

/// Time that one message to one subscriber stands for: a node sends 10,000 a second at most. With many subscribers the queries run
/// less often, each message has more changes, and the processors stay free for writes.
const MESSAGE_TIME: Duration = Duration::from_micros(100);

/// Interval at which a query without changes looks whether anybody still watches it.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// Pause before a query runs again that this node could not run.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Maximum time for one run.
const RUN_TIME_MAX: Duration = Duration::from_secs(10);

/// Bytes of a result that can be watched: it is in memory, since each is compared with the one before.
const RESULT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Bytes that a row takes in memory beyond its text, with its part of a comparison.
const ROW_BYTES: usize = 128;

/// Bytes of changes that a query reads at most to find out whether it must run again. After more it runs in any case: each of many
/// queries would read all of a bulk write otherwise.
const BACKLOG_BYTES_MAX: u64 = 256 * 1024;

/// Tables by the page where they and their indexes begin.
const ROOTS: &str = "SELECT rootpage, tbl_name FROM sqlite_schema WHERE rootpage>0";

/// The live queries of a node, by what makes their results equal.
#[derive(Default)]
pub struct LiveQueries {
    by_name: Mutex<HashMap<String, Weak<LiveQuery>>>,
    pace: Arc<MessagePace>,
}

/// The time until which the messages of all live queries so far have used up their [`MESSAGE_TIME`].
#[derive(Default)]
struct MessagePace(Mutex<Option<Instant>>);

impl MessagePace {
    /// Counts `count` messages that are sent at `now`. Returns the time before which their query must not run again.
    fn spend(&self, count: usize, now: Instant) -> Instant {
        let mut until = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let from = until.map_or(now, |until| until.max(now));
        *until.insert(from + MESSAGE_TIME * u32::try_from(count).unwrap_or(u32::MAX))
    }
}

/// A query that clients watch.
struct LiveQuery {
    versions: watch::Receiver<Arc<Version>>,
    /// The last entry through which the latest version is known to be right.
    checked: watch::Receiver<u64>,
}

/// A result of a query, and its difference to the one before.
struct Version {
    number: u64,
    /// The result, or SQLite's error.
    result: Result<ResultSet, String>,
    /// The message for clients that have the version before.
    change: Vec<u8>,
}

#[derive(Default)]
struct ResultSet {
    /// The last entry that the result shows.
    index: u64,
    /// Names of the columns, as a JSON array.
    columns: Vec<u8>,
    rows: Vec<Row>,
    /// The length of the rows as JSON, roughly.
    bytes: u64,
    memory: HeldMemory,
}

fn bytes_of(result: &Result<ResultSet, String>) -> u64 {
    result.as_ref().map_or(0, |result| result.bytes)
}

/// A row as JSON.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Row {
    /// The values of the columns that identify the row; empty if the client names none.
    key: Vec<u8>,
    json: Vec<u8>,
}

/// A client's subscription to a query.
pub struct Subscription {
    /// The query runs as long as one of its clients holds it.
    _live_query: Arc<LiveQuery>,
    versions: watch::Receiver<Arc<Version>>,
    /// The version that the client has.
    last: Option<Arc<Version>>,
    tables: Option<Arc<[String]>>,
}

impl Subscription {
    /// Watches a query for `caller`, from a result on that is as fresh as `read` demands. `key` names the columns that
    /// identify a row, separated by commas.
    ///
    /// # Errors
    ///
    /// Those of a read, and SQLite's error about the query.
    pub async fn begin(state: &Arc<ApiState>, caller: &Caller, read: Sql, key: &str) -> Result<Self, Error> {
        let statement = match read.statements.as_slice() {
            [statement] if !has_several(&statement.sql) => statement,
            _ => return Err(refused("a subscription has one query: send it as q")),
        };
        let service = &state.service;
        service.capture_changes(caller.timeout).await?;
        let needed = confirmed_index(service, caller, &read).await?;
        let tables = caller.identity.tables().cloned();
        // Debug texts of equal statements are equal.
        let name = format!("{statement:?} {key} {tables:?}");
        let live_query = {
            let mut live_queries = state
                .live_queries
                .by_name
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            live_queries.retain(|_, live_query| live_query.strong_count() > 0);
            match live_queries.get(&name).and_then(Weak::upgrade) {
                Some(live_query) => live_query,
                None => {
                    let live_query = start(state, caller, statement.clone(), key)?;
                    live_queries.insert(name, Arc::downgrade(&live_query));
                    live_query
                }
            }
        };
        let mut checked = live_query.checked.clone();
        let is_fresh = tokio::time::timeout(caller.timeout, checked.wait_for(|through| *through >= needed.max(1)));
        if !matches!(is_fresh.await, Ok(Ok(_))) {
            return Err(Error::new(FailureKind::Busy, "the query has not run in time"));
        }
        let versions = live_query.versions.clone();
        if let Err(error) = &versions.borrow().result {
            return Err(refused(error));
        }
        Ok(Self {
            versions,
            _live_query: live_query,
            last: None,
            tables,
        })
    }
}

impl Source for Subscription {
    async fn next(&mut self) -> Result<Vec<FeedMessage>, String> {
        if self.last.is_some() && self.versions.changed().await.is_err() {
            return Err("the query is no longer run".to_owned());
        }
        let version = Arc::clone(&self.versions.borrow_and_update());
        let json = match &self.last {
            Some(last) if last.number + 1 == version.number => version.change.clone(),
            // The client was slow: it gets the difference to what it has.
            Some(last) => run_long(bytes_of(&last.result) + bytes_of(&version.result), || {
                change_message(&last.result, &version.result)
            }),
            None => whole_message(&version.result),
        };
        self.last = Some(version);
        Ok(vec![FeedMessage {
            json,
            resumes_after: None,
        }])
    }

    fn position(&self) -> Option<u64> {
        None
    }

    fn restrict(&mut self, identity: &Identity) -> bool {
        identity.tables() == self.tables.as_ref()
    }
}

/// Checks whether another statement follows the first one of `text`.
fn has_several(text: &str) -> bool {
    let mut behind_first = command::sql::words(text).skip_while(|word| *word != ";");
    behind_first.any(|word| word != ";")
}

fn refused(why: &str) -> Error {
    Error::new(FailureKind::Refused, why)
}

/// Waits until this node is as fresh as `read` demands, and returns the last entry that it has applied then.
async fn confirmed_index(service: &Service, caller: &Caller, read: &Sql) -> Result<u64, Error> {
    let wanted = read.read.unwrap_or_default();
    // The query runs on this node, also where a weak read would run on the leader.
    let level = match wanted.level() {
        ReadLevel::None => ReadLevel::None,
        ReadLevel::Weak | ReadLevel::Linearizable | ReadLevel::Strong | ReadLevel::Auto => ReadLevel::Linearizable,
    };
    let confirmation = Sql {
        statements: vec![Statement::new("SELECT 1")],
        read: Some(Read {
            level: level.into(),
            ..wanted
        }),
        ..Sql::default()
    };
    service
        .query(&Caller::node(caller.timeout), confirmation, || ResultLines::new(""))
        .await?;
    Ok(service.status()?.applied.0)
}

/// Starts to run a query whenever its tables change, until nobody watches it.
fn start(state: &ApiState, caller: &Caller, statement: Statement, key: &str) -> Result<Arc<LiveQuery>, Error> {
    let service = &state.service;
    let (version_sender, versions) = watch::channel(Arc::new(Version {
        number: 0,
        result: Ok(ResultSet::default()),
        change: Vec::new(),
    }));
    let (checked_sender, checked) = watch::channel(0);
    let live_query = Arc::new(LiveQuery { versions, checked });
    let runner = Runner {
        reader: service.change_log()?.read_after(service.status()?.applied.0),
        service: service.clone(),
        caller: Caller {
            identity: caller.identity.clone(),
            ..Caller::node(RUN_TIME_MAX)
        },
        statement,
        key: key.to_owned(),
        tables: None,
        versions: version_sender,
        checked: checked_sender,
        ran_after: 0,
        pace: Arc::clone(&state.live_queries.pace),
        next_run: Instant::now(),
    };
    tokio::spawn(runner.run(Arc::downgrade(&live_query)));
    Ok(live_query)
}

/// Runs one live query.
struct Runner {
    service: Service,
    caller: Caller,
    statement: Statement,
    key: String,
    reader: ChangeReader,
    /// Names of the tables that the query reads, in lower case; `None` if they are not known, and any change may matter.
    tables: Option<BTreeSet<String>>,
    versions: watch::Sender<Arc<Version>>,
    checked: watch::Sender<u64>,
    /// The last entry that was applied before the last run.
    ran_after: u64,
    pace: Arc<MessagePace>,
    /// The earliest time of the next run.
    next_run: Instant,
}

impl Runner {
    async fn run(mut self, live_query: Weak<LiveQuery>) {
        let mut is_changed = true;
        while live_query.strong_count() > 0 {
            if is_changed && !self.run_once().await {
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            self.checked.send_if_modified(|checked| {
                let before = std::mem::replace(checked, self.reader.position().max(*checked));
                before != *checked
            });
            if is_changed {
                tokio::time::sleep_until(self.next_run).await;
            }
            // Some writes change no row: those of a vector in place, and `PRAGMA user_version`.
            let may_be_silent = tokio::select! {
                () = self.reader.wait() => false,
                () = tokio::time::sleep(IDLE_INTERVAL) => self.tables.is_none(),
            };
            is_changed = self.has_changed().await || may_be_silent && self.applied() > self.ran_after;
        }
    }

    fn applied(&self) -> u64 {
        self.service.status().map_or(0, |status| status.applied.0)
    }

    /// Reads the changes since the last call, and returns whether one of them may change the result.
    async fn has_changed(&mut self) -> bool {
        let shown = self.versions.borrow().result.as_ref().map_or(0, |result| result.index);
        let (mut is_changed, mut has_other_schema) = (false, false);
        loop {
            has_other_schema |= self.reader.skip_backlog(BACKLOG_BYTES_MAX);
            match self.reader.read_next(&WithoutValues, &mut HeldMemory::default()) {
                Ok(Some(Kept::Group(group))) => {
                    let is_schema = |change: &Change| !change.sql.is_empty();
                    // The tables may have been looked up before this entry, though the result shows it.
                    has_other_schema |=
                        group.index > self.ran_after && (group.is_reset || group.changes.iter().any(is_schema));
                    is_changed |= group.index > shown
                        && self.tables.as_ref().is_none_or(|tables| {
                            let mut changed = group.tables.iter().map(|table| table.name.to_lowercase());
                            changed.any(|table| tables.contains(&table))
                        });
                }
                Ok(Some(Kept::Gap { .. })) => has_other_schema = true,
                Ok(None) => break,
                Err(_) => {
                    has_other_schema = true;
                    break;
                }
            }
        }
        if has_other_schema {
            self.tables = None;
        }
        is_changed || has_other_schema
    }

    /// Runs the query. Returns false if this node cannot now: it has too much to do, say.
    async fn run_once(&mut self) -> bool {
        let applied = self.applied();
        self.ran_after = applied;
        self.next_run = Instant::now() + RUN_INTERVAL;
        if self.tables.is_none() {
            self.tables = self.find_tables().await;
        }
        let statements = vec![self.statement.clone(), Statement::new(SHOWN_INDEX)];
        let result = match self.query(&self.caller, statements).await {
            Err(None) => return false,
            Err(Some(error)) => Err(error),
            Ok(results) => Ok(results),
        };
        let result = result.and_then(|mut results| {
            let index = results.pop().filter(|_| !results.is_empty());
            let index = index.and_then(|index| parse_numbers(index.ok()?.rows.first()?).first().copied());
            let mut result = results.pop().unwrap_or_else(|| Ok(ResultSet::default()))?;
            result.check_key(&self.key)?;
            // A user who may not read our table gets the entry through which the result is complete at least.
            result.index = index.unwrap_or(applied);
            Ok(result)
        });
        let last = Arc::clone(&self.versions.borrow());
        let shown = result.as_ref().map_or(applied, |result| result.index);
        let change = run_long(bytes_of(&last.result) + bytes_of(&result), || {
            change_message(&last.result, &result)
        });
        if last.number == 0 || !change.is_empty() {
            self.versions.send_replace(Arc::new(Version {
                number: last.number + 1,
                result,
                change,
            }));
            let paced = self.pace.spend(self.versions.receiver_count(), Instant::now());
            self.next_run = self.next_run.max(paced);
        }
        self.checked.send_if_modified(|checked| {
            let before = std::mem::replace(checked, shown.max(*checked).max(1));
            before != *checked
        });
        true
    }

    /// Finds the tables that the query reads, by the pages that its program opens.
    async fn find_tables(&self) -> Option<BTreeSet<String>> {
        let explained = Statement {
            sql: format!("EXPLAIN {}", self.statement.sql),
            parameters: self.statement.parameters.clone(),
            ..Statement::default()
        };
        let statements = vec![explained, Statement::new(ROOTS)];
        let mut results = self
            .query(&Caller::node(RUN_TIME_MAX), statements)
            .await
            .ok()?
            .into_iter();
        let (program, roots) = (results.next()?.ok()?, results.next()?.ok()?);
        let mut pages = BTreeSet::new();
        for row in &program.rows {
            let cells: Vec<serde_json::Value> = serde_json::from_slice(&row.json).ok()?;
            match cells.get(1)?.as_str()? {
                "OpenRead" | "ReopenIdx" => drop(pages.insert(cells.get(3)?.as_i64()?)),
                // The tables behind a virtual one are not known.
                "VOpen" => return None,
                _ => {}
            }
        }
        let mut tables = BTreeSet::new();
        for row in &roots.rows {
            let (page, table): (i64, String) = serde_json::from_slice(&row.json).ok()?;
            if pages.contains(&page) {
                // SQLite writes them itself, which is not captured.
                if table.starts_with("sqlite_") {
                    return None;
                }
                tables.insert(table.to_lowercase());
            }
        }
        Some(tables)
    }

    /// Runs statements on one snapshot of this node's database.
    ///
    /// # Errors
    ///
    /// The message for the clients; `None` if this node cannot run them now.
    async fn query(
        &self,
        caller: &Caller,
        statements: Vec<Statement>,
    ) -> Result<Vec<Result<ResultSet, String>>, Option<String>> {
        let sql = Sql {
            statements,
            atomic: true,
            read: Some(Read {
                level: ReadLevel::None.into(),
                ..Read::default()
            }),
            ..Sql::default()
        };
        let served = self.service.query(caller, sql, || ResultLines::new(&self.key)).await;
        use FailureKind::{Busy, NoLeader, NotOpen, NotReady};
        let served = served.map_err(|error| match error.kind() {
            Busy | NoLeader | NotOpen | NotReady => None,
            _ => Some(error.to_string()),
        });
        let mut memory = HeldMemory::default();
        let lines = match served?.answer {
            Body::Whole(bytes) => bytes.to_vec(),
            Body::Stream(mut chunks) => {
                let (mut lines, mut rows) = (Vec::new(), 0);
                while let Some(chunk) = chunks.next().await {
                    let chunk = chunk.map_err(|broken| Some(broken.0))?;
                    let bytes = lines.len() + chunk.len();
                    if bytes > RESULT_BYTES_MAX {
                        return Err(Some(format!(
                            "the result has more than {} MiB, and is too long to be watched: select less",
                            RESULT_BYTES_MAX >> 20
                        )));
                    }
                    rows += chunk.split(|byte| *byte == b'\n').count();
                    // The message about a change may hold each row once more.
                    memory.try_set(2 * bytes + rows * ROW_BYTES).map_err(Some)?;
                    lines.extend_from_slice(&chunk);
                }
                lines
            }
        };
        let mut results = run_long(lines.len() as u64, || parse(&lines));
        if let Some(Ok(first)) = results.first_mut() {
            first.memory = memory;
        }
        Ok(results)
    }
}

impl ResultSet {
    /// Checks that each name in `key` is that of a column.
    fn check_key(&self, key: &str) -> Result<(), String> {
        let columns: Vec<String> = serde_json::from_slice(&self.columns).unwrap_or_default();
        let is_missing = |name: &String| !columns.iter().any(|column| column.eq_ignore_ascii_case(name));
        match key_names(key).into_iter().find(is_missing) {
            Some(name) => Err(format!("key names {name}, which is no column of the result")),
            None => Ok(()),
        }
    }
}

/// Splits the names of a key at their commas.
fn key_names(key: &str) -> Vec<String> {
    let names = key.split(',').map(|name| name.trim().to_owned());
    names.filter(|name| !name.is_empty()).collect()
}

fn parse_numbers(row: &Row) -> Vec<u64> {
    serde_json::from_slice(&row.json).unwrap_or_default()
}

/// Renders results as lines, which [`parse`] reads: JSON has no tab and no line break outside of white space.
struct ResultLines {
    key: Vec<String>,
    /// Places of the key's columns.
    places: Vec<usize>,
    out: Vec<u8>,
}

const COLUMNS: u8 = b'C';
const ROW: u8 = b'R';
const FAILED: u8 = b'F';
const END: u8 = b'E';

impl ResultLines {
    fn new(key: &str) -> Self {
        Self {
            key: key_names(key),
            places: Vec::new(),
            out: Vec::new(),
        }
    }

    fn array(&mut self, write: impl FnOnce(&mut Writer)) {
        let mut json = Writer::appending_to(std::mem::take(&mut self.out));
        json.begin_array();
        write(&mut json);
        json.end_array();
        self.out = json.out;
    }
}

impl RowSink for ResultLines {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let place = |name: &String| {
            columns
                .names
                .iter()
                .position(|column| column.eq_ignore_ascii_case(name))
        };
        self.places = self.key.iter().filter_map(place).collect();
        self.out.push(COLUMNS);
        self.array(|json| columns.names.iter().for_each(|name| json.string(name)));
        self.out.push(b'\n');
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.out.push(ROW);
        if !self.places.is_empty() {
            let places = self.places.clone();
            self.array(|json| places.iter().for_each(|place| write_cell(json, cells[*place])));
        }
        self.out.push(b'\t');
        self.array(|json| cells.iter().for_each(|cell| write_cell(json, *cell)));
        self.out.push(b'\n');
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: End, _: Duration) -> ControlFlow<()> {
        match end {
            End::Complete => self.out.push(END),
            End::Failed(error) => {
                self.out.push(FAILED);
                self.out.extend_from_slice(error.replace('\n', " ").as_bytes());
            }
        }
        self.out.push(b'\n');
        ControlFlow::Continue(())
    }
}

impl Encoder for ResultLines {
    fn pending(&self) -> usize {
        self.out.len()
    }

    fn row_bytes_max(&self, cells: &[CellRef<'_>]) -> usize {
        let key = self.places.iter().map(|place| &cells[*place]);
        key.chain(cells).copied().map(value_bytes_max).sum()
    }

    fn reserve(&mut self, bytes: usize) {
        self.out.reserve(bytes);
    }

    fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.out)
    }

    fn finish(self, end: ReadEnd) -> Result<Vec<u8>, Unencodable> {
        match end.error {
            Some(error) => Err(Unencodable(error)),
            None => Ok(self.out),
        }
    }
}

/// Reads the results of all statements.
fn parse(lines: &[u8]) -> Vec<Result<ResultSet, String>> {
    let mut results = Vec::new();
    let mut result = ResultSet::default();
    for line in lines.split(|byte| *byte == b'\n') {
        match line.split_first() {
            Some((&COLUMNS, columns)) => result.columns = columns.to_vec(),
            Some((&ROW, row)) => {
                let tab = row.iter().position(|byte| *byte == b'\t').unwrap_or(0);
                result.bytes += row.len() as u64;
                result.rows.push(Row {
                    key: row[..tab].to_vec(),
                    json: row[tab + 1..].to_vec(),
                });
            }
            Some((&END, _)) => results.push(Ok(std::mem::take(&mut result))),
            Some((&FAILED, error)) => {
                result = ResultSet::default();
                results.push(Err(String::from_utf8_lossy(error).into_owned()));
            }
            Some(_) | None => {}
        }
    }
    results
}

/// Returns the message with a whole result.
fn whole_message(result: &Result<ResultSet, String>) -> Vec<u8> {
    let mut json = Writer::new(Pretty::No);
    json.begin_object();
    match result {
        Ok(result) => {
            json.key("index");
            json.integer(result.index);
            json.key("columns");
            json.raw(&result.columns);
            write_rows(&mut json, "rows", &result.rows.iter().collect::<Vec<_>>());
        }
        Err(error) => {
            json.key("error");
            json.string(error);
        }
    }
    json.end_object();
    json.out
}

/// Returns the message with the difference of two results; empty if there is none.
fn change_message(before: &Result<ResultSet, String>, after: &Result<ResultSet, String>) -> Vec<u8> {
    let (Ok(old), Ok(new)) = (before, after) else {
        return match (before, after) {
            (Err(before), Err(after)) if before == after => Vec::new(),
            (_, _) => whole_message(after),
        };
    };
    if old.columns != new.columns {
        return whole_message(after);
    }
    let mut counts = HashMap::<&Row, usize>::with_capacity(old.rows.len());
    old.rows.iter().for_each(|row| *counts.entry(row).or_default() += 1);
    let mut added = Vec::new();
    for row in &new.rows {
        match counts.get_mut(row) {
            Some(count) if *count > 0 => *count -= 1,
            _ => added.push(row),
        }
    }
    let mut removed = Vec::new();
    for row in &old.rows {
        if let Some(count) = counts.get_mut(row).filter(|count| **count > 0) {
            *count -= 1;
            removed.push(row);
        }
    }
    if added.is_empty() && removed.is_empty() {
        return Vec::new();
    }
    // A row that goes and comes under the same key has changed.
    let gone: BTreeSet<&[u8]> = removed
        .iter()
        .map(|row| row.key.as_slice())
        .filter(|key| !key.is_empty())
        .collect();
    let (changed, added): (Vec<&Row>, Vec<&Row>) = added.into_iter().partition(|row| gone.contains(row.key.as_slice()));
    let came: BTreeSet<&[u8]> = changed.iter().map(|row| row.key.as_slice()).collect();
    removed.retain(|row| !came.contains(row.key.as_slice()));
    let mut json = Writer::new(Pretty::No);
    json.begin_object();
    json.key("index");
    json.integer(new.index);
    for (name, rows) in [("added", &added), ("changed", &changed), ("removed", &removed)] {
        if !rows.is_empty() {
            write_rows(&mut json, name, rows);
        }
    }
    json.end_object();
    json.out
}

fn write_rows(json: &mut Writer, name: &str, rows: &[&Row]) {
    json.key(name);
    json.begin_array();
    rows.iter().for_each(|row| json.raw(&row.json));
    json.end_array();
}
