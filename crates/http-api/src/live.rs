//! Live queries, which rerun when their tables change and send the difference to their subscribers.
//!
//! ```text
//!  row changes ──► affect the query's tables? ──► rerun ──► diff with the previous result ──► subscribers
//! ```
//!
//! For example, a subscriber to `SELECT id, name FROM pet` first receives the full result. After an insert into `pet`,
//! it receives `{"index":812,"added":[[3,"Rex"]]}`. Subscribers to an identical query share one task, so the query runs
//! once for all of them. A query that has read the clock, e.g. in `WHERE starts_at <= unixepoch()`, also reruns on a
//! timer. Subscribers in the format [`CellFormat::Plain`] receive whole results instead of differences.
//!
//! Invariant: each result carries the log index that it reflects. A client that continues with the change feed after
//! that index misses no changes.

use std::collections::{BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use memory::{Exhausted, OutputBuffer, Reservation, Share};
use parking_lot::Mutex;
use prost::Message;
use protocol::changes::Change;
use protocol::request::Statement;
use protocol::rows::{CellRef, Columns, ReadEnd, ResultEnd, RowSink};
use service::changes::{CapturedTables, require_change_capture};
use service::changes::{ChangeItem, ChangeReader, EventId, WithoutValues};
use service::read::{CHUNK_BYTES, Reads, WAL_LIMIT_MESSAGE, run_cpu_bound, take_wall_clock_use};
use service::{
    Caller, CallerIdentity, EncodeError, Error, FailureKind, ReadConsistency, ReadLevel, ResponseBody, ResultEncoder,
    Service, SqlRequest,
};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::json::changes::{CellFormat, FeedMessage, Framing};
use crate::json::writer::JsonWriter;

#[cfg(test)]
mod tests;

/// Minimum interval between runs of a query. Writes during the interval appear in the next result.
const RUN_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// The pause after a run that has read the clock. The pause after a slow run is [`CLOCK_PAUSE_FACTOR`] times its duration,
/// so that an expensive query does not occupy a core.
const CLOCK_PAUSE_MIN: Duration = Duration::from_secs(1);
const CLOCK_PAUSE_FACTOR: u32 = 10;

/// The time that the node's rate limiter charges for each message to a subscriber. At 100 µs per message, a node sends
/// an average of at most 10,000 messages per second. With many subscribers, queries therefore run less often and each
/// message contains more changes, which leaves CPU time for writes.
const RATE_LIMIT_TIME_PER_MESSAGE: Duration = Duration::from_micros(100);

/// Delay before retrying a query that this node was temporarily unable to run.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Timeout for one run of a query.
const RUN_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum size of a live query's result. The result is kept in memory so that it can be compared with the next one.
const RESULT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum number of key columns, which is SQLite's limit on the columns of a result.
const KEY_COLUMNS_MAX: usize = 2000;

/// Maximum size of the unread row changes that a live query scans to decide whether to rerun. If there are more, the
/// query reruns without scanning them, because otherwise every live query would scan an entire bulk write.
const BACKLOG_BYTES_MAX: u64 = 256 * 1024;

/// The error message for a value that [`CellFormat::can_represent`] rejects.
const INVALID_TEXT_MESSAGE: &str =
    "a row contains text that is not valid UTF-8; add the lossy_text parameter to replace the invalid bytes";

/// The error message for a result that leaves no room for the next result, which is compared with it.
const NO_ROOM_FOR_UPDATE_MESSAGE: &str = "the result is too large for a live query, because an update needs more memory than this \
     node has left for subscriptions; select fewer rows or columns, close other live queries, or give the node more memory";

/// A query that lists the root page of each table and index, along with the name of its table. Like any client's query, it
/// does not see the system tables.
const ROOT_PAGES_QUERY: &str = "SELECT rootpage, tbl_name FROM sqlite_schema WHERE rootpage>0";

/// The root page of `sqlite_schema`, which does not list itself.
const SCHEMA_ROOT_PAGE: i64 = 1;

/// A source of messages for one client: a live query or the change feed.
pub(crate) trait MessageSource: Send + 'static {
    /// Waits for the next messages, and renders them. This method is cancel safe.
    ///
    /// # Errors
    ///
    /// Returns an error message, which is sent to the client before the stream ends.
    fn next(&mut self, framing: Framing) -> impl Future<Output = Result<Bytes, String>> + Send;

    /// Returns the position that the next heartbeat sends to the client, or `None` if the client cannot resume.
    fn heartbeat_id(&mut self) -> Option<EventId>;

    /// Restricts future messages to what `identity` may read.
    ///
    /// Returns false if the source cannot apply the restriction, in which case the stream must end.
    fn restrict_to(&mut self, identity: &CallerIdentity) -> bool;
}

/// A node's live queries. Subscriptions share one query if they have the same statement, key columns and format, and if
/// their users are allowed to read the same tables.
#[derive(Default)]
pub struct LiveQueries {
    by_query_key: Arc<QueriesByKey>,
    rate_limiter: Arc<MessageRateLimiter>,
}

type QueriesByKey = Mutex<HashMap<Arc<QueryKey>, Weak<LiveQuery>>>;

/// What subscriptions must have in common to share a query.
#[derive(PartialEq, Eq, Hash)]
struct QueryKey {
    encoded_statement: Vec<u8>,
    key_columns: String,
    format: CellFormat,
    tables: Option<Arc<common::grants::TableGrants>>,
}

/// Limits the combined message rate of all live queries on a node. Each message advances the stored instant by
/// [`RATE_LIMIT_TIME_PER_MESSAGE`], and the query that sent the message may not run again before that instant.
#[derive(Default)]
struct MessageRateLimiter(Mutex<Option<Instant>>);

impl MessageRateLimiter {
    /// Records that a query sent `count` messages at `now`. Returns the earliest time when that query may run again.
    fn charge(&self, count: usize, now: Instant) -> Instant {
        let mut until = self.0.lock();
        let from = until.map_or(now, |until| until.max(now));
        *until.insert(from + RATE_LIMIT_TIME_PER_MESSAGE * u32::try_from(count).unwrap_or(u32::MAX))
    }
}

/// A running query, shared by its subscribers.
struct LiveQuery {
    versions: watch::Receiver<Arc<ResultVersion>>,
    /// The log index up to which the latest result is known to be current, or 0 before the query has run.
    current_through: watch::Receiver<u64>,
    subscribers: Arc<Subscribers>,
    key: Arc<QueryKey>,
    registry: Arc<QueriesByKey>,
}

/// The table-restricted users who subscribe to a query. Each run counts toward the read connections of one of them.
#[derive(Default)]
struct Subscribers(Mutex<Vec<Weak<CallerIdentity>>>);

impl Subscribers {
    /// Lists `identity` until the result is dropped.
    fn add(&self, identity: &CallerIdentity) -> Arc<CallerIdentity> {
        let identity = Arc::new(identity.clone());
        if identity.restricted_user().is_some() {
            let mut subscribers = self.0.lock();
            subscribers.retain(|subscriber| subscriber.strong_count() > 0);
            subscribers.push(Arc::downgrade(&identity));
        }
        identity
    }

    /// Prefers a user who has a free connection, so that one user's slow reads do not delay the other subscribers.
    fn choose(&self, reads: &Reads) -> Option<Arc<CallerIdentity>> {
        let subscribers = self.0.lock();
        let identities = || subscribers.iter().filter_map(Weak::upgrade);
        let unblocked = identities().find(|identity| !reads.is_user_at_limit(identity));
        unblocked.or_else(|| identities().next())
    }
}

impl Drop for LiveQuery {
    fn drop(&mut self) {
        let mut queries = self.registry.lock();
        // A new subscription may already have replaced this query.
        if queries.get(&self.key).is_some_and(|query| query.strong_count() == 0) {
            queries.remove(&self.key);
        }
    }
}

/// One result of a query, and its difference from the previous result.
struct ResultVersion {
    number: u64,
    /// The result, or SQLite's error.
    result: Result<ResultSet, String>,
    /// The encoded message that describes the difference from the previous version. It is sent to the subscribers that
    /// last received that version.
    diff: Bytes,
}

#[derive(Default)]
struct ResultSet {
    /// The last log index that the result reflects.
    index: u64,
    /// The cluster whose log `index` refers to.
    cluster_id: u64,
    /// The column names as a JSON array.
    columns: Vec<u8>,
    /// The declared types as a JSON array, or empty unless the format is [`CellFormat::Plain`].
    types: Vec<u8>,
    rows: Vec<Row>,
    /// The approximate JSON size of the rows.
    bytes: u64,
    /// The memory reserved for the rows.
    memory: Option<Reservation>,
}

fn result_bytes(result: &Result<ResultSet, String>) -> u64 {
    result.as_ref().map_or(0, |result| result.bytes)
}

/// A row as JSON.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Row {
    /// The values of the row's key columns, or empty if the client specified no key.
    key: Bytes,
    json: Bytes,
}

/// A client's subscription to a query.
pub struct Subscription {
    /// Keeps the query running while this subscription exists.
    live_query: Arc<LiveQuery>,
    /// The applied index at the time of subscribing. A shared result that is still current can have a lower index.
    start_index: u64,
    versions: watch::Receiver<Arc<ResultVersion>>,
    /// The version that was last sent to the client.
    last: Option<Arc<ResultVersion>>,
    identity: Arc<CallerIdentity>,
}

impl Subscription {
    /// Subscribes `caller` to the query in `read`. The first result satisfies the consistency level in `read`. `key` is
    /// a comma-separated list of the columns that identify a row.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as a read, if `read` does not contain exactly one statement, or if SQLite reports an
    /// error for the query.
    pub async fn subscribe(
        service: &Service,
        queries: &LiveQueries,
        caller: &Caller,
        read: SqlRequest,
        key: &str,
        format: CellFormat,
    ) -> Result<Self, Error> {
        let statement = match read.statements.as_slice() {
            [statement] if !has_multiple_statements(&statement.sql) => statement,
            _ => {
                return Err(rejection_error(
                    "a subscription requires exactly one query; send it in the q parameter",
                ));
            }
        };
        if key.split(',').count() > KEY_COLUMNS_MAX {
            return Err(rejection_error(
                "the key parameter names too many columns; list only the columns that identify a row",
            ));
        }
        // A live query needs only the names of the changed tables, which are stored for all tables.
        require_change_capture(service.node(), caller, &CapturedTables::default()).await?;
        let confirmed = wait_for_read_consistency(service, caller, &read).await;
        let required_index = confirmed.map_err(|error| match format {
            // A driver tries another node, e.g. after a stale read.
            CellFormat::Plain => Error::new(FailureKind::Busy, error.to_string()),
            _ => error,
        })?;
        let query_key = QueryKey {
            encoded_statement: statement.encode_to_vec(),
            key_columns: key.to_owned(),
            format,
            tables: caller.identity.tables().cloned(),
        };
        let live_query = {
            let mut live_queries = queries.by_query_key.lock();
            match live_queries.get(&query_key).and_then(Weak::upgrade) {
                Some(live_query) => live_query,
                None => {
                    let live_query = start_live_query(service, queries, caller, statement, query_key)?;
                    // The map may still contain an equal key from a query that is being dropped. Remove that entry
                    // first, because `insert` would replace its value but keep the old key.
                    live_queries.remove(&live_query.key);
                    live_queries.insert(Arc::clone(&live_query.key), Arc::downgrade(&live_query));
                    live_query
                }
            }
        };
        let identity = live_query.subscribers.add(&caller.identity);
        let mut current_through = live_query.current_through.clone();
        // If the query was already running, its result may be older than this client's consistency level allows, so
        // wait for a recent enough result. `current_through` is 0 until the query has run for the first time.
        let fresh_result = tokio::time::timeout(
            caller.timeout,
            current_through.wait_for(|through| *through >= required_index.max(1)),
        );
        if !matches!(fresh_result.await, Ok(Ok(_))) {
            return Err(Error::new(
                FailureKind::Busy,
                "timed out waiting for the live query to run",
            ));
        }
        let versions = live_query.versions.clone();
        match &versions.borrow().result {
            Err(error) => return Err(rejection_error(error)),
            // The result of a shared query may have grown since its first run.
            Ok(result) if result.reserved_bytes() + result.update_bytes() > Share::Subscriptions.reservation_max() => {
                return Err(rejection_error(NO_ROOM_FOR_UPDATE_MESSAGE));
            }
            Ok(_) => {}
        }
        Ok(Self {
            versions,
            live_query,
            start_index: required_index,
            last: None,
            identity,
        })
    }
}

impl MessageSource for Subscription {
    async fn next(&mut self, framing: Framing) -> Result<Bytes, String> {
        if self.last.is_some() && self.versions.changed().await.is_err() {
            return Err("the live query has stopped; subscribe again".to_owned());
        }
        let version = Arc::clone(&self.versions.borrow_and_update());
        let json = match &self.last {
            Some(last) if last.number + 1 == version.number => version.diff.clone(),
            // The client has missed one or more versions, so compute the difference from the last version that it
            // received.
            Some(last) => run_cpu_bound(result_bytes(&last.result) + result_bytes(&version.result), || {
                make_update_message(self.live_query.key.format, &last.result, &version.result)
            }),
            None => make_full_result_message(&version.result, self.start_index),
        };
        self.last = Some(version);
        let message = FeedMessage {
            json,
            resumes_after: None,
        };
        let mut chunk = OutputBuffer::default();
        let rendered = framing.try_render(&[message], None, &mut chunk);
        rendered.map(|()| chunk.take()).map_err(|denial| denial.to_string())
    }

    fn heartbeat_id(&mut self) -> Option<EventId> {
        None
    }

    fn restrict_to(&mut self, identity: &CallerIdentity) -> bool {
        identity.covers_reads(&self.identity)
    }
}

/// Checks whether `text` contains more than one statement.
fn has_multiple_statements(text: &str) -> bool {
    sql_syntax::split_statements(text).nth(1).is_some()
}

fn rejection_error(reason: &str) -> Error {
    Error::new(FailureKind::Rejected, reason)
}

/// Waits until this node satisfies the consistency level in `read`, and returns its applied index at that point.
async fn wait_for_read_consistency(service: &Service, caller: &Caller, read: &SqlRequest) -> Result<u64, Error> {
    let requested = read.read.unwrap_or_default();
    // A live query always runs on this node. Levels that could route the read to the leader are therefore replaced with
    // `linearizable`, which any node can serve.
    let level = match service.node().reader().choose_local_level(requested.level()) {
        ReadLevel::None => ReadLevel::None,
        ReadLevel::Weak | ReadLevel::Linearizable | ReadLevel::Strong | ReadLevel::Auto => ReadLevel::Linearizable,
    };
    let confirmation = SqlRequest {
        read: Some(ReadConsistency {
            level: level.into(),
            ..requested
        }),
        ..SqlRequest::default()
    };
    service.confirm_local_read(caller, &confirmation).await?;
    Ok(service.node().status().applied.index)
}

/// Spawns a task that reruns a query whenever its tables change, until it has no subscribers.
fn start_live_query(
    service: &Service,
    queries: &LiveQueries,
    caller: &Caller,
    statement: &Statement,
    key: QueryKey,
) -> Result<Arc<LiveQuery>, Error> {
    // Count the statement and the key columns twice, because both the `QueryKey` and the `LiveQueryRunner` keep a copy.
    let bytes = 2 * (key.encoded_statement.len() + statement.overhead_bytes() + key.key_columns.len());
    let memory = Share::Subscriptions.reserve(bytes).map_err(|denial| {
        if denial.is_too_large {
            Error::new(FailureKind::TooLarge, denial.to_string())
        } else {
            Error::new(FailureKind::Busy, denial.to_string())
        }
    })?;
    // Make the fallible calls before creating the `LiveQuery`. An early return after that would drop it and deadlock,
    // because its `Drop` takes the `by_query_key` lock, which the caller holds.
    let reader = service
        .node()
        .change_capture()
        .log()
        .read_after(service.node().status().applied.index);
    let (version_sender, versions) = watch::channel(Arc::new(ResultVersion {
        number: 0,
        result: Ok(ResultSet::default()),
        diff: Bytes::new(),
    }));
    let (current_through_sender, current_through) = watch::channel(0);
    let live_query = Arc::new(LiveQuery {
        versions,
        current_through,
        subscribers: Arc::default(),
        key: Arc::new(key),
        registry: Arc::clone(&queries.by_query_key),
    });
    let runner = LiveQueryRunner {
        reader,
        _memory: memory,
        service: service.clone(),
        caller: Caller {
            identity: caller.identity.clone(),
            ..Caller::internal(RUN_TIMEOUT)
        },
        subscribers: Arc::clone(&live_query.subscribers),
        statement: statement.clone(),
        key: live_query.key.key_columns.clone(),
        format: live_query.key.format,
        tables: None,
        versions: version_sender,
        current_through: current_through_sender,
        applied_before_run: 0,
        rate_limiter: Arc::clone(&queries.rate_limiter),
        next_run: Instant::now(),
        has_read_clock: Arc::default(),
        clock_run: None,
    };
    tokio::spawn(runner.run());
    Ok(live_query)
}

/// The task that runs one live query.
struct LiveQueryRunner {
    service: Service,
    caller: Caller,
    subscribers: Arc<Subscribers>,
    statement: Statement,
    key: String,
    format: CellFormat,
    _memory: Reservation,
    reader: ChangeReader,
    /// Lowercase names of the tables that the query reads. `None` if they are unknown, in which case any change
    /// triggers a rerun.
    tables: Option<BTreeSet<String>>,
    versions: watch::Sender<Arc<ResultVersion>>,
    current_through: watch::Sender<u64>,
    /// This node's applied log index just before the query last ran.
    applied_before_run: u64,
    rate_limiter: Arc<MessageRateLimiter>,
    /// The earliest time of the next run.
    next_run: Instant,
    /// Whether the latest statement has read the clock. The thread that runs the statement sets this.
    has_read_clock: Arc<AtomicBool>,
    /// When the query must run again even if no table changes, because it depends on the time.
    clock_run: Option<Instant>,
}

impl LiveQueryRunner {
    /// Reruns the query until its last subscriber has left, which also cancels a run in progress.
    async fn run(mut self) {
        let versions = self.versions.clone();
        tokio::select! {
            biased;
            () = versions.closed() => {}
            () = self.rerun_after_changes() => {}
        }
    }

    async fn rerun_after_changes(&mut self) {
        let mut is_changed = true;
        let mut time_zone = self.service.node().reader().time_zone();
        loop {
            if is_changed && !self.run_once().await {
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            }
            self.current_through.send_if_modified(|current_through| {
                let before = std::mem::replace(current_through, self.reader.position().max(*current_through));
                before != *current_through
            });
            if is_changed {
                tokio::time::sleep_until(self.next_run).await;
            }
            match self.clock_run {
                Some(at) => drop(tokio::time::timeout_at(at, self.reader.wait_for_changes()).await),
                None => self.reader.wait_for_changes().await,
            }
            // Some writes, such as in-place vector updates and `PRAGMA user_version`, produce no row changes. If the
            // query's tables are unknown, every entry therefore triggers a rerun.
            is_changed =
                self.scan_changes().await || self.tables.is_none() && self.reader.position() > self.applied_before_run;
            let previous_zone = std::mem::replace(&mut time_zone, self.service.node().reader().time_zone());
            is_changed |= previous_zone != time_zone || self.clock_run.is_some_and(|at| at <= Instant::now());
        }
    }

    fn applied_index(&self) -> u64 {
        self.service.node().status().applied.index
    }

    /// Reads the changes since the last call, and returns whether any of them could affect the result.
    async fn scan_changes(&mut self) -> bool {
        let result_index = self.versions.borrow().result.as_ref().map_or(0, |result| result.index);
        let mut is_changed = false;
        let mut is_schema_changed = false;
        loop {
            is_schema_changed |= self.reader.skip_backlog(BACKLOG_BYTES_MAX);
            match self.reader.read_next(&WithoutValues) {
                Ok(Some(ChangeItem::Group(group))) => {
                    let is_schema = |change: &Change| !change.sql.is_empty();
                    // Compare schema changes with `applied_before_run` instead of `result_index`. A schema change can
                    // be applied after `find_tables` but before the query runs. The result then reflects the change,
                    // but `self.tables` is stale.
                    is_schema_changed |= group.index > self.applied_before_run
                        && (group.is_reset || group.changes.iter().any(is_schema));
                    is_changed |= group.index > result_index
                        && self.tables.as_ref().is_none_or(|tables| {
                            let mut changed = group.tables.iter().map(|table| table.name.to_lowercase());
                            changed.any(|table| tables.contains(&table))
                        });
                }
                // After a gap or a read error, a schema change may have been missed.
                Ok(Some(ChangeItem::Gap { .. })) => is_schema_changed = true,
                Ok(None) => break,
                Err(_) => {
                    is_schema_changed = true;
                    break;
                }
            }
        }
        if is_schema_changed {
            self.tables = None;
        }
        is_changed || is_schema_changed
    }

    /// Runs the query once. Returns false if this node is temporarily unable to run it, e.g. because it is overloaded.
    async fn run_once(&mut self) -> bool {
        let applied = self.applied_index();
        self.applied_before_run = applied;
        if let Some(identity) = self.subscribers.choose(self.service.reads()) {
            self.caller.identity = Arc::unwrap_or_clone(identity);
        }
        self.next_run = Instant::now() + RUN_INTERVAL_MIN;
        if self.tables.is_none() {
            self.tables = self.find_tables().await;
        }
        // The client's statement runs last, so that `has_read_clock` describes it, and not an earlier read on its thread.
        let statements = vec![Statement::visible_index_query(), self.statement.clone()];
        let started_at = Instant::now();
        let result = match self.query(&self.caller, statements, self.format).await {
            Err(None) => return false,
            Err(Some(error)) => Err(error),
            Ok(results) => Ok(results),
        };
        let is_first_run = self.versions.borrow().number == 0;
        let result = result.and_then(|results| {
            let mut results = results.into_iter();
            let index = results.next();
            let index = index.transpose()?;
            let index = index.and_then(|index| parse_integer_row(index.rows.first()?).first().copied());
            let mut result = results.next().unwrap_or_else(|| Ok(ResultSet::default()))?;
            result.check_key_columns(&self.key)?;
            if is_first_run && Share::Subscriptions.reserve(result.update_bytes()).is_err() {
                return Err(NO_ROOM_FOR_UPDATE_MESSAGE.to_owned());
            }
            result.index = index.unwrap_or(applied);
            result.cluster_id = self.service.node().membership().cluster_id();
            Ok(result)
        });
        // A run that has failed may not have reached the clock.
        let depends_on_time =
            self.has_read_clock.load(Ordering::Relaxed) || result.is_err() && self.clock_run.is_some();
        let pause = CLOCK_PAUSE_MIN.max(started_at.elapsed() * CLOCK_PAUSE_FACTOR);
        self.clock_run = depends_on_time.then(|| Instant::now() + pause);
        let last = Arc::clone(&self.versions.borrow());
        let result_index = result.as_ref().map_or(applied, |result| result.index);
        // No subscriber has an earlier result than the first, whose difference would be another copy of it.
        let diff = if is_first_run {
            Bytes::new()
        } else {
            run_cpu_bound(result_bytes(&last.result) + result_bytes(&result), || {
                make_update_message(self.format, &last.result, &result)
            })
        };
        if is_first_run || !diff.is_empty() {
            self.versions.send_replace(Arc::new(ResultVersion {
                number: last.number + 1,
                result,
                diff,
            }));
            let not_before = self.rate_limiter.charge(self.versions.receiver_count(), Instant::now());
            self.next_run = self.next_run.max(not_before);
        }
        self.current_through.send_if_modified(|current_through| {
            let before = std::mem::replace(current_through, result_index.max(*current_through).max(1));
            before != *current_through
        });
        true
    }

    /// Finds the tables that the query reads, by matching the root pages in its `EXPLAIN` output against the schema.
    /// Returns `None` if the tables cannot be determined.
    async fn find_tables(&self) -> Option<BTreeSet<String>> {
        let explained = Statement {
            sql: format!("EXPLAIN {}", self.statement.sql),
            parameters: self.statement.parameters.clone(),
            ..Statement::default()
        };
        let statements = vec![explained, Statement::new(ROOT_PAGES_QUERY)];
        let caller = Caller {
            identity: self.caller.identity.with_all_tables(),
            ..Caller::internal(RUN_TIMEOUT)
        };
        let mut results = self
            .query(&caller, statements, CellFormat::Base64Blobs)
            .await
            .ok()?
            .into_iter();
        let program = results.next()?.ok()?;
        let roots = results.next()?.ok()?;
        let mut pages = BTreeSet::new();
        for row in &program.rows {
            let cells: Vec<serde_json::Value> = serde_json::from_slice(&row.json).ok()?;
            match cells.get(1)?.as_str()? {
                "OpenRead" | "ReopenIdx" => drop(pages.insert(cells.get(3)?.as_i64()?)),
                // The query reads a virtual table, and `EXPLAIN` does not show which ordinary tables store its data.
                "VOpen" => return None,
                _ => {}
            }
        }
        // A query that opens no table depends on state that does not appear in the change feed, e.g. `PRAGMA
        // user_version`.
        if pages.is_empty() {
            return None;
        }
        let mut tables = BTreeSet::new();
        for row in &roots.rows {
            let (page, table): (i64, String) = serde_json::from_slice(&row.json).ok()?;
            if pages.remove(&page) {
                // Changes to SQLite's internal tables, such as `sqlite_sequence`, are not captured, so a query that
                // reads such a table must rerun after every write.
                if table.starts_with("sqlite_") {
                    return None;
                }
                tables.insert(table.to_lowercase());
            }
        }
        // Any other root page belongs to a system table, whose changes are not captured either.
        pages.remove(&SCHEMA_ROOT_PAGE);
        pages.is_empty().then_some(tables)
    }

    /// Runs statements on a single snapshot of the local database.
    ///
    /// # Errors
    ///
    /// Returns `Err(Some(message))` for an error that subscribers should see, or `Err(None)` if this node is
    /// temporarily unable to run the statements.
    async fn query(
        &self,
        caller: &Caller,
        statements: Vec<Statement>,
        format: CellFormat,
    ) -> Result<Vec<Result<ResultSet, String>>, Option<String>> {
        let sql = SqlRequest {
            statements,
            atomic: true,
            read: Some(ReadConsistency {
                level: ReadLevel::None.into(),
                ..ReadConsistency::default()
            }),
            ..SqlRequest::default()
        };
        let served = self
            .service
            .query(caller, sql, || ResultLineEncoder {
                has_read_clock: Arc::clone(&self.has_read_clock),
                ..ResultLineEncoder::new(&self.key, format)
            })
            .await;
        use FailureKind::{Busy, NoLeader, NotOpen, NotReady};
        let served = served.map_err(|error| match error.kind() {
            Busy | NoLeader | NotOpen | NotReady => None,
            _ => Some(error.to_string()),
        });
        let mut chunks = match served?.response.body {
            ResponseBody::Complete(bytes) => stream::iter([Ok(bytes)]).boxed(),
            ResponseBody::Stream(chunks) => chunks,
        };
        let mut lines = Vec::new();
        let mut memory = Reservation::new(Share::Subscriptions);
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|broken| (broken.0 != WAL_LIMIT_MESSAGE).then_some(broken.0))?;
            if lines.len() + chunk.len() > RESULT_BYTES_MAX {
                return Err(Some(format!(
                    "the result exceeds the live query limit of {} MiB; select fewer rows or columns",
                    RESULT_BYTES_MAX >> 20
                )));
            }
            let rows = chunk.split(|byte| *byte == b'\n').count();
            let reserved = memory.try_grow(chunk.len() + rows * size_of::<Row>());
            reserved.map_err(|denial| Some(denial.to_string()))?;
            lines.extend_from_slice(&chunk);
        }
        let mut results = run_cpu_bound(lines.len() as u64, || parse_results(&lines.into()));
        if let Some(Ok(last)) = results.last_mut() {
            last.memory = Some(memory);
        }
        Ok(results)
    }
}

impl ResultSet {
    fn reserved_bytes(&self) -> usize {
        self.memory.as_ref().map_or(0, Reservation::bytes)
    }

    /// Returns the additional memory that an update needs for the next result, which may be slightly larger.
    fn update_bytes(&self) -> usize {
        self.reserved_bytes() + self.reserved_bytes() / 16
    }

    /// Checks that each name in `key` is a column of the result.
    fn check_key_columns(&self, key: &str) -> Result<(), String> {
        let columns: Vec<String> = serde_json::from_slice(&self.columns).unwrap_or_default();
        let is_missing = |name: &String| !columns.iter().any(|column| column.eq_ignore_ascii_case(name));
        match split_key_columns(key).into_iter().find(is_missing) {
            Some(name) => Err(format!(
                "key column {name} is not in the result of the query; select it, or remove it from the key parameter"
            )),
            None => Ok(()),
        }
    }
}

/// Splits the comma-separated list of key columns in `key` into column names.
fn split_key_columns(key: &str) -> Vec<String> {
    let names = key.split(',').map(|name| name.trim().to_owned());
    names.filter(|name| !name.is_empty()).collect()
}

fn parse_integer_row(row: &Row) -> Vec<u64> {
    serde_json::from_slice(&row.json).unwrap_or_default()
}

/// Encodes results in a line-based format for [`parse_results`]. Each line starts with a tag byte. A row's line
/// contains the JSON of its key columns, a tab, and the JSON of the whole row. Tabs and line breaks are safe
/// delimiters, because compact JSON never contains them.
struct ResultLineEncoder {
    key: Vec<String>,
    /// Positions of the key columns.
    key_positions: Vec<usize>,
    format: CellFormat,
    /// Set if the current result has a value that `format` cannot represent.
    has_invalid_text: bool,
    /// Receives whether each statement has read the clock.
    has_read_clock: Arc<AtomicBool>,
    out: OutputBuffer,
}

const COLUMNS_TAG: u8 = b'C';
const TYPES_TAG: u8 = b'T';
const ROW_TAG: u8 = b'R';
const FAILED_TAG: u8 = b'F';
const END_TAG: u8 = b'E';

impl ResultLineEncoder {
    fn new(key: &str, format: CellFormat) -> Self {
        Self {
            key: split_key_columns(key),
            key_positions: Vec::new(),
            format,
            has_invalid_text: false,
            has_read_clock: Arc::default(),
            out: OutputBuffer::default(),
        }
    }

    fn write_array(&mut self, write: impl FnOnce(&mut JsonWriter)) {
        let mut json = JsonWriter::appending_to(std::mem::take(&mut self.out));
        json.begin_array();
        write(&mut json);
        json.end_array();
        self.out = json.out;
    }
}

impl RowSink for ResultLineEncoder {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        let position = |name: &String| {
            columns
                .names
                .iter()
                .position(|column| column.eq_ignore_ascii_case(name))
        };
        self.key_positions = self.key.iter().filter_map(position).collect();
        self.out.push(COLUMNS_TAG);
        self.write_array(|json| columns.names.iter().for_each(|name| json.string(name)));
        self.out.push(b'\n');
        if self.format == CellFormat::Plain {
            self.out.push(TYPES_TAG);
            self.write_array(|json| columns.types.iter().for_each(|name| json.string(name)));
            self.out.push(b'\n');
        }
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let format = self.format;
        self.has_invalid_text |= !cells.iter().all(|cell| format.can_represent(*cell));
        self.out.push(ROW_TAG);
        if !self.key_positions.is_empty() {
            let key_positions = self.key_positions.clone();
            self.write_array(|json| {
                key_positions
                    .iter()
                    .for_each(|position| format.write_cell(json, cells[*position]))
            });
        }
        self.out.push(b'\t');
        self.write_array(|json| cells.iter().for_each(|cell| format.write_cell(json, *cell)));
        self.out.push(b'\n');
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> ControlFlow<()> {
        self.has_read_clock.store(take_wall_clock_use(), Ordering::Relaxed);
        let has_invalid_text = std::mem::take(&mut self.has_invalid_text);
        match end {
            ResultEnd::Complete if has_invalid_text => {
                self.out.push(FAILED_TAG);
                self.out.extend_from_slice(INVALID_TEXT_MESSAGE.as_bytes());
            }
            ResultEnd::Complete => self.out.push(END_TAG),
            ResultEnd::Failed(error) => {
                self.out.push(FAILED_TAG);
                self.out.extend_from_slice(error.message.replace('\n', " ").as_bytes());
            }
        }
        self.out.push(b'\n');
        ControlFlow::Continue(())
    }
}

impl ResultEncoder for ResultLineEncoder {
    fn has_full_chunk(&self) -> bool {
        self.out.len() >= CHUNK_BYTES
    }

    fn large_row(&mut self, cells: &[CellRef<'_>], _: usize) -> Result<ControlFlow<()>, Exhausted> {
        self.out.begin_attempt();
        let flow = self.row(cells);
        self.out.end_attempt().map(|()| flow)
    }

    fn take(&mut self) -> Bytes {
        self.out.take()
    }

    fn finish(mut self, end: ReadEnd) -> Result<Bytes, EncodeError> {
        match end.error {
            Some(error) => Err(EncodeError(error)),
            None => Ok(self.out.take()),
        }
    }
}

/// Parses the output of [`ResultLineEncoder`] into one result per statement.
fn parse_results(lines: &Bytes) -> Vec<Result<ResultSet, String>> {
    let mut results = Vec::new();
    let mut result = ResultSet::default();
    for line in lines.split(|byte| *byte == b'\n') {
        match line.split_first() {
            Some((&COLUMNS_TAG, columns)) => result.columns = columns.to_vec(),
            Some((&TYPES_TAG, types)) => result.types = types.to_vec(),
            Some((&ROW_TAG, row)) => {
                let tab = row.iter().position(|byte| *byte == b'\t').unwrap_or(0);
                result.bytes += row.len() as u64;
                result.rows.push(Row {
                    key: lines.slice_ref(&row[..tab]),
                    json: lines.slice_ref(&row[tab + 1..]),
                });
            }
            Some((&END_TAG, _)) => results.push(Ok(std::mem::take(&mut result))),
            Some((&FAILED_TAG, error)) => {
                result = ResultSet::default();
                results.push(Err(String::from_utf8_lossy(error).into_owned()));
            }
            Some(_) | None => {}
        }
    }
    results
}

/// Returns the message that contains a full result, which is known to be current at `index_min` too.
fn make_full_result_message(result: &Result<ResultSet, String>, index_min: u64) -> Bytes {
    let mut json = JsonWriter::appending_to(OutputBuffer::new(Share::Subscriptions, 0));
    json.begin_object();
    match result {
        Ok(result) => {
            json.key("index").integer(result.index.max(index_min));
            json.key("cluster_id").string(format!("{:016x}", result.cluster_id));
            json.key("columns").raw(&result.columns);
            if !result.types.is_empty() {
                json.key("types").raw(&result.types);
            }
            write_rows(&mut json, "rows", &result.rows.iter().collect::<Vec<_>>());
        }
        Err(error) => {
            json.key("error").string(error);
        }
    }
    json.end_object();
    json.out.take()
}

/// Returns the message that brings a subscriber from one result to another, or no bytes if they are equal.
fn make_update_message(
    format: CellFormat,
    before: &Result<ResultSet, String>,
    after: &Result<ResultSet, String>,
) -> Bytes {
    match (format, before, after) {
        (CellFormat::Plain, Ok(old), Ok(new)) if (&old.types, &old.rows) != (&new.types, &new.rows) => {
            make_full_result_message(after, 0)
        }
        _ => make_diff_message(before, after),
    }
}

/// Returns the message with the difference between two results, or no bytes if there is none.
fn make_diff_message(before: &Result<ResultSet, String>, after: &Result<ResultSet, String>) -> Bytes {
    let (Ok(old), Ok(new)) = (before, after) else {
        return match (before, after) {
            (Err(before), Err(after)) if before == after => Bytes::new(),
            (_, _) => make_full_result_message(after, 0),
        };
    };
    if old.columns != new.columns {
        return make_full_result_message(after, 0);
    }
    // Compare the results as multisets, because a result may contain duplicate rows.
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
        return Bytes::new();
    }
    // A row that was removed and added with the same key is reported as changed.
    let removed_keys: BTreeSet<&[u8]> = removed
        .iter()
        .map(|row| &row.key[..])
        .filter(|key| !key.is_empty())
        .collect();
    let (changed, added): (Vec<&Row>, Vec<&Row>) =
        added.into_iter().partition(|row| removed_keys.contains(&row.key[..]));
    let changed_keys: BTreeSet<&[u8]> = changed.iter().map(|row| &row.key[..]).collect();
    removed.retain(|row| !changed_keys.contains(&row.key[..]));
    let mut json = JsonWriter::appending_to(OutputBuffer::new(Share::Subscriptions, 0));
    json.begin_object();
    json.key("index").integer(new.index);
    for (name, rows) in [("added", &added), ("changed", &changed), ("removed", &removed)] {
        if !rows.is_empty() {
            write_rows(&mut json, name, rows);
        }
    }
    json.end_object();
    json.out.take()
}

fn write_rows(json: &mut JsonWriter, name: &str, rows: &[&Row]) {
    json.key(name).begin_array();
    rows.iter().for_each(|row| json.raw(&row.json));
    json.end_array();
}
