//! The workloads of `quorlite bench`: table setup, request generation and response validation.
//!
//! Each row's value is a pure function of its key (see [`value_for_key`]), so a read can be validated without
//! remembering what was written. Each write uses a new key. [`WorkloadGenerator`] tracks which keys were acknowledged,
//! so that [`verify_rows`] can detect lost writes. For example, if keys 1 to 100 were acknowledged, counting that key
//! range must return 100.
//!
//! This module does not depend on sockets or clocks.

use std::io::Write as _;

use serde::Deserialize;
use serde::de::{IgnoredAny, SeqAccess, Visitor};

use crate::bench::connection::{BenchFailure, BenchRequest, SendRequest};
use crate::bench::options::{BenchOptions, BenchWorkload, ConsistencyLevel};

#[cfg(test)]
mod tests {
    mod keys;
    mod requests;
    mod validation;
}

/// A request that is ready to be sent.
#[derive(Debug, Default)]
pub struct WorkloadRequest {
    /// The HTTP request.
    pub request: BenchRequest,
    /// The first key and the number of keys that the request inserts, or `None` for a read.
    pub keys: Option<(u64, u64)>,
}

/// Generates the requests of a run and tracks which inserts were acknowledged.
pub struct WorkloadGenerator {
    kind: BenchWorkload,
    level: ConsistencyLevel,
    batch: u64,
    rows: u64,
    keys: u64,
    read_percent: u64,
    rng: KeyRng,
    next_key: u64,
    first_key: u64,
    /// Whether each key's insert was acknowledged, indexed by the key's offset from `first_key`.
    acknowledged: Vec<bool>,
}

impl WorkloadGenerator {
    /// Creates a generator whose first insert uses `first_key`.
    pub fn new(options: &BenchOptions, first_key: u64) -> WorkloadGenerator {
        WorkloadGenerator {
            kind: options.kind,
            level: options.level,
            batch: options.batch,
            rows: options.rows,
            keys: options.keys,
            read_percent: options.read_percent,
            rng: KeyRng::new(options.seed),
            next_key: first_key,
            first_key,
            acknowledged: Vec::new(),
        }
    }

    /// Builds the next request in `job`, reusing the body buffer of `job`, and returns the expected response.
    pub fn next_request(&mut self, job: &mut WorkloadRequest) -> ExpectedResponse {
        job.request.body.clear();
        job.keys = None;
        match self.kind {
            BenchWorkload::Write => self.build_insert(job, "/db/execute", 1),
            BenchWorkload::Bulk => self.build_insert(job, "/db/execute?transaction", self.batch),
            BenchWorkload::Queued => {
                self.build_insert(job, "/db/execute?queue", 1);
                ExpectedResponse::Queued
            }
            BenchWorkload::Read => self.build_point_read(job),
            BenchWorkload::Big => self.build_table_scan(job),
            BenchWorkload::Mixed if self.rng.next_below(100) < self.read_percent => self.build_point_read(job),
            BenchWorkload::Mixed => self.build_insert(job, "/db/execute", 1),
        }
    }

    /// Records that the server acknowledged the rows that `job` inserts. Does nothing if `job` is a read.
    pub fn mark_acknowledged(&mut self, job: &WorkloadRequest) {
        let Some((first, count)) = job.keys else {
            return;
        };
        let from = (first - self.first_key) as usize;
        let to = from + count as usize;
        if self.acknowledged.len() < to {
            self.acknowledged.resize(to, false);
        }
        for key in &mut self.acknowledged[from..to] {
            assert!(!*key, "the insert of a row key must not be acknowledged twice");
            *key = true;
        }
    }

    /// Returns the acknowledged keys as sorted, inclusive ranges.
    pub fn acknowledged_ranges(&self) -> Vec<(u64, u64)> {
        let mut ranges: Vec<(u64, u64)> = Vec::new();
        let keys = self
            .acknowledged
            .iter()
            .enumerate()
            .filter(|(_, acknowledged)| **acknowledged);
        for key in keys.map(|(at, _)| self.first_key + at as u64) {
            match ranges.last_mut() {
                Some((_, last)) if *last + 1 == key => *last = key,
                _ => ranges.push((key, key)),
            }
        }
        ranges
    }

    /// Returns the half-open range of the keys of all inserts generated so far, whether or not they were acknowledged.
    pub fn sent_key_range(&self) -> (u64, u64) {
        (self.first_key, self.next_key)
    }

    fn build_insert(&mut self, job: &mut WorkloadRequest, path: &'static str, rows: u64) -> ExpectedResponse {
        job.request.path = path;
        job.keys = Some((self.next_key, rows));
        write_insert_statements("bench_write", self.next_key, rows, &mut job.request.body);
        self.next_key += rows;
        ExpectedResponse::Written { rows }
    }

    fn build_point_read(&mut self, job: &mut WorkloadRequest) -> ExpectedResponse {
        let key = self.rng.next_below(self.keys) + 1;
        job.request.path = self.level.query_path();
        job.request
            .body
            .extend_from_slice(br#"[["SELECT v FROM bench_read WHERE k=?","#);
        write_decimal(key, &mut job.request.body);
        job.request.body.extend_from_slice(b"]]");
        ExpectedResponse::ValueOf { key }
    }

    fn build_table_scan(&mut self, job: &mut WorkloadRequest) -> ExpectedResponse {
        job.request.path = self.level.query_path();
        job.request
            .body
            .extend_from_slice(br#"["SELECT id,name,weight,born,note FROM bench_big ORDER BY id"]"#);
        ExpectedResponse::BigRows { rows: self.rows }
    }
}

/// Appends to `body` a JSON array of `rows` parameterized `INSERT` statements, one for each key in `first..first +
/// rows`.
fn write_insert_statements(table: &str, first: u64, rows: u64, body: &mut Vec<u8>) {
    for key in first..first + rows {
        body.extend_from_slice(if key == first { b"[" } else { b"," });
        body.extend_from_slice(br#"["INSERT INTO "#);
        body.extend_from_slice(table.as_bytes());
        body.extend_from_slice(br#"(k,v) VALUES(?,?)","#);
        write_decimal(key, body);
        body.extend_from_slice(b",\"");
        body.extend_from_slice(&value_for_key(key));
        body.extend_from_slice(b"\"]");
    }
    body.push(b']');
}

/// Writes a JSON array of statements that insert rows `first..first + rows` into `bench_big`.
fn write_big_table_inserts(first: u64, rows: u64, body: &mut Vec<u8>) {
    for id in first..first + rows {
        body.extend_from_slice(if id == first { b"[" } else { b"," });
        let text = value_for_key(id);
        let text = String::from_utf8_lossy(&text);
        let name = &text[..16];
        let note = &text[20..32];
        let _ = write!(
            body,
            r#"["INSERT INTO bench_big(id,name,weight,born,note) VALUES(?,?,?,?,?)",{id},"{name}",{}.25,{},"{note}"]"#,
            id % 1000,
            1_700_000_000 + id,
        );
    }
    body.push(b']');
}

/// Appends `integer` to `body` in decimal, without allocating a temporary string.
fn write_decimal(integer: u64, body: &mut Vec<u8>) {
    let _ = write!(body, "{integer}");
}

/// Rows per request when filling a table.
const FILL_BATCH_ROWS: u64 = 1000;
/// Maximum number of key ranges to count in one request.
const RANGES_PER_REQUEST_MAX: usize = 200;

/// Path of requests that count rows.
const COUNT_ROWS_PATH: &str = "/db/query?level=strong";
/// Path of requests that fill a table.
const FILL_TABLE_PATH: &str = "/db/execute?transaction";

const CREATE_WRITE_TABLE: &str = "CREATE TABLE IF NOT EXISTS bench_write (k INTEGER PRIMARY KEY, v TEXT NOT NULL)";
const CREATE_READ_TABLE: &str = "CREATE TABLE IF NOT EXISTS bench_read (k INTEGER PRIMARY KEY, v TEXT NOT NULL)";
const CREATE_BIG_TABLE: &str = "CREATE TABLE IF NOT EXISTS bench_big \
     (id INTEGER PRIMARY KEY, name TEXT NOT NULL, weight REAL NOT NULL, born INTEGER NOT NULL, note TEXT NOT NULL)";

/// The row counts that [`verify_rows`] found after a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowVerification {
    /// Number of rows whose insert the server acknowledged.
    pub acknowledged: u64,
    /// Number of acknowledged rows that exist in the database.
    pub found: u64,
    /// Number of rows that exist although their insert was not acknowledged, e.g. because the request timed out.
    pub unacknowledged_found: u64,
}

impl RowVerification {
    /// Returns whether every acknowledged row was found.
    pub fn is_complete(&self) -> bool {
        self.found == self.acknowledged
    }
}

/// Creates the workload's tables, and fills the tables that it reads. Returns the first key to use for inserts into
/// `bench_write`, or 1 if the workload does not write.
pub async fn prepare_tables(connection: &mut impl SendRequest, options: &BenchOptions) -> Result<u64, BenchFailure> {
    match options.kind {
        BenchWorkload::Write | BenchWorkload::Bulk | BenchWorkload::Queued => {}
        BenchWorkload::Read | BenchWorkload::Mixed => fill_read_table(connection, options.keys).await?,
        BenchWorkload::Big => fill_big_table(connection, options.rows).await?,
    }
    if !options.kind.has_writes() {
        return Ok(1);
    }
    execute_sql(connection, CREATE_WRITE_TABLE).await?;
    Ok(query_count(connection, "SELECT coalesce(max(k),0) FROM bench_write").await? + 1)
}

/// Counts how many of the rows that `workload` tried to insert exist in the database, using `strong` reads.
pub async fn verify_rows(
    connection: &mut impl SendRequest,
    workload: &WorkloadGenerator,
) -> Result<RowVerification, BenchFailure> {
    let ranges = workload.acknowledged_ranges();
    let acknowledged = ranges.iter().map(|(first, last)| last - first + 1).sum();
    let mut found = 0;
    for ranges in ranges.chunks(RANGES_PER_REQUEST_MAX) {
        found += count_rows_in_ranges(connection, ranges).await?.iter().sum::<u64>();
    }
    let (first, end) = workload.sent_key_range();
    let all = if end > first {
        count_rows_in_ranges(connection, &[(first, end - 1)])
            .await?
            .iter()
            .sum()
    } else {
        0
    };
    Ok(RowVerification {
        acknowledged,
        found,
        unacknowledged_found: all.max(found) - found,
    })
}

/// Waits until all writes in the node's queue have been applied.
pub async fn drain_queue(connection: &mut impl SendRequest) -> Result<(), BenchFailure> {
    let path = "/db/execute?queue&wait&timeout=10m";
    send_and_validate(connection, path, b"[]".to_vec(), ExpectedResponse::Success).await
}

/// Opens the connection by sending a read that any node can serve locally.
///
/// # Errors
///
/// Fails only if there is no response. Any response, even an HTTP error, shows that the connection is open.
pub async fn open_connection(connection: &mut impl SendRequest) -> Result<(), BenchFailure> {
    let request = BenchRequest {
        path: "/db/query?level=none",
        body: br#"["SELECT 1"]"#.to_vec(),
    };
    connection.call(&request).await.map(drop)
}

async fn fill_read_table(connection: &mut impl SendRequest, keys: u64) -> Result<(), BenchFailure> {
    execute_sql(connection, CREATE_READ_TABLE).await?;
    let filled = query_count(connection, "SELECT count(*) FROM bench_read").await?;
    fill_table(connection, filled, keys, |first, rows, body| {
        write_insert_statements("bench_read", first, rows, body)
    })
    .await
}

async fn fill_big_table(connection: &mut impl SendRequest, rows: u64) -> Result<(), BenchFailure> {
    execute_sql(connection, CREATE_BIG_TABLE).await?;
    let mut filled = query_count(connection, "SELECT count(*) FROM bench_big").await?;
    // The `big` workload expects the table to have exactly `rows` rows, so a larger table from an earlier run must be
    // rebuilt.
    if filled > rows {
        execute_sql(connection, "DELETE FROM bench_big").await?;
        filled = 0;
    }
    fill_table(connection, filled, rows, write_big_table_inserts).await
}

/// Extends a table from `filled` rows to `wanted` rows, in batches. `write` builds the request body for one batch from
/// its first key and row count.
async fn fill_table(
    connection: &mut impl SendRequest,
    filled: u64,
    wanted: u64,
    write: impl Fn(u64, u64, &mut Vec<u8>),
) -> Result<(), BenchFailure> {
    let mut next = filled + 1;
    while next <= wanted {
        let rows = FILL_BATCH_ROWS.min(wanted + 1 - next);
        let mut body = Vec::new();
        write(next, rows, &mut body);
        send_and_validate(connection, FILL_TABLE_PATH, body, ExpectedResponse::Written { rows }).await?;
        next += rows;
    }
    Ok(())
}

async fn send_and_validate(
    connection: &mut impl SendRequest,
    path: &'static str,
    body: Vec<u8>,
    expected: ExpectedResponse,
) -> Result<(), BenchFailure> {
    let request = BenchRequest { path, body };
    let response = connection.call(&request).await?;
    validate_response(expected, response.status, response.body)
}

async fn execute_sql(connection: &mut impl SendRequest, sql: &str) -> Result<(), BenchFailure> {
    let body = format!("[\"{sql}\"]").into_bytes();
    send_and_validate(connection, "/db/execute", body, ExpectedResponse::Success).await
}

async fn query_count(connection: &mut impl SendRequest, sql: &str) -> Result<u64, BenchFailure> {
    let request = BenchRequest {
        path: COUNT_ROWS_PATH,
        body: format!("[\"{sql}\"]").into_bytes(),
    };
    let response = connection.call(&request).await?;
    match parse_counts(response.status, response.body)?.as_slice() {
        [count] => Ok(*count),
        other => Err(BenchFailure::Incorrect(format!(
            "expected 1 result from the row count query, got {}",
            other.len()
        ))),
    }
}

async fn count_rows_in_ranges(
    connection: &mut impl SendRequest,
    ranges: &[(u64, u64)],
) -> Result<Vec<u64>, BenchFailure> {
    let statements: Vec<String> = ranges
        .iter()
        .map(|(first, last)| format!(r#"["SELECT count(*) FROM bench_write WHERE k BETWEEN ? AND ?",{first},{last}]"#))
        .collect();
    let request = BenchRequest {
        path: COUNT_ROWS_PATH,
        body: format!("[{}]", statements.join(",")).into_bytes(),
    };
    let response = connection.call(&request).await?;
    let counts = parse_counts(response.status, response.body)?;
    if counts.len() == ranges.len() {
        Ok(counts)
    } else {
        Err(BenchFailure::Incorrect(format!(
            "got {} results for {} statements",
            counts.len(),
            ranges.len()
        )))
    }
}

/// Length of a row's value in bytes. Together with its 8-byte key, a row takes about 50 bytes.
const VALUE_BYTES: usize = 40;

const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";

/// Returns the value for `key`. The value is deterministic, so responses can be validated without storing what was
/// written. It consists of hex digits, which need no escaping in JSON.
pub fn value_for_key(key: u64) -> [u8; VALUE_BYTES] {
    let mut text = [0; VALUE_BYTES];
    for (block, digits) in text.chunks_mut(16).enumerate() {
        let mut bits = splitmix64(key.wrapping_add((block as u64) << 56));
        for digit in digits {
            *digit = HEX_DIGITS[(bits & 15) as usize];
            bits >>= 4;
        }
    }
    text
}

/// Hashes `key` with the SplitMix64 finalizer. Source: Steele, Lea, Flood, "Fast splittable pseudorandom number
/// generators".
fn splitmix64(key: u64) -> u64 {
    let mut bits = key.wrapping_add(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

/// A fast, non-cryptographic random number generator for choosing keys.
struct KeyRng(u64);

impl KeyRng {
    /// Creates a generator whose sequence depends only on `seed`.
    fn new(seed: u64) -> KeyRng {
        KeyRng(splitmix64(seed))
    }

    /// Returns a random number in `0..bound`. `bound` must not be zero.
    fn next_below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(1);
        // Scale to `0..bound` by taking the high half of the 128-bit product. The bias is at most `bound` / 2^64.
        ((u128::from(splitmix64(self.0)) * u128::from(bound)) >> 64) as u64
    }
}

/// Maximum number of response bytes to quote in a failure message.
const QUOTED_BYTES_MAX: usize = 200;

/// The expected response to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExpectedResponse {
    /// One result per statement, each with exactly one affected row.
    Written {
        /// Number of statements in the request.
        rows: u64,
    },
    /// A response with a `sequence_number`, which confirms that the write was queued.
    Queued,
    /// A single row with a single column that contains the key's value.
    ValueOf {
        /// The requested key.
        key: u64,
    },
    /// All rows of `bench_big`, with IDs 1 to `rows` in order and five columns each.
    BigRows {
        /// Number of rows in the table.
        rows: u64,
    },
    /// Any response without an error.
    Success,
}

#[derive(Deserialize)]
#[serde(bound(deserialize = "E: Deserialize<'de>"))]
struct ResponseBody<E> {
    #[serde(default = "Vec::new")]
    results: Vec<E>,
    error: Option<String>,
    sequence_number: Option<i64>,
}

#[derive(Deserialize)]
struct WriteResult {
    error: Option<String>,
    rows_affected: Option<u64>,
}

#[derive(Deserialize)]
#[serde(bound(deserialize = "R: Deserialize<'de>"))]
struct QueryResult<R> {
    error: Option<String>,
    values: Option<R>,
}

/// Validates that a response reports success and has the expected row count or value. A server that acknowledges writes
/// without storing them is detected here or by [`verify_rows`].
///
/// # Errors
///
/// Returns the server's error if it reported one, or [`BenchFailure::Incorrect`] if the response does not match
/// `expected`.
pub fn validate_response(expected: ExpectedResponse, status: u16, body: &[u8]) -> Result<(), BenchFailure> {
    check_status(status, body)?;
    match expected {
        ExpectedResponse::Written { rows } => validate_write(body, rows),
        ExpectedResponse::Queued => validate_queued_write(body),
        ExpectedResponse::ValueOf { key } => validate_point_read(body, key),
        ExpectedResponse::BigRows { rows } => validate_table_scan(body, rows),
        ExpectedResponse::Success => parse_results::<WriteResult>(body, |result| result.error.take()).map(drop),
    }
}

fn check_status(status: u16, body: &[u8]) -> Result<(), BenchFailure> {
    if status != 200 {
        return Err(BenchFailure::Status {
            status,
            text: first_line(body),
        });
    }
    Ok(())
}

/// Parses a response in which every result is a single integer.
///
/// # Errors
///
/// Returns the server's error if it reported one, or [`BenchFailure::Incorrect`] if a result has a different shape.
fn parse_counts(status: u16, body: &[u8]) -> Result<Vec<u64>, BenchFailure> {
    check_status(status, body)?;
    let results = parse_results::<QueryResult<Vec<(u64,)>>>(body, |result| result.error.take())?;
    results
        .into_iter()
        .map(|result| match result.values.as_deref() {
            Some([(count,)]) => Ok(*count),
            _ => Err(BenchFailure::Incorrect(
                "count query did not return exactly one row".to_owned(),
            )),
        })
        .collect()
}

fn validate_write(body: &[u8], rows: u64) -> Result<(), BenchFailure> {
    let results = parse_results::<WriteResult>(body, |result| result.error.take())?;
    if results.len() as u64 != rows {
        return Err(BenchFailure::Incorrect(format!(
            "got {} results for {rows} statements",
            results.len()
        )));
    }
    match results.iter().find(|result| result.rows_affected != Some(1)) {
        Some(result) => Err(BenchFailure::Incorrect(format!(
            "expected rows_affected to be 1, got {:?}",
            result.rows_affected
        ))),
        None => Ok(()),
    }
}

fn validate_queued_write(body: &[u8]) -> Result<(), BenchFailure> {
    let envelope = parse_body::<WriteResult>(body)?;
    match envelope.sequence_number {
        Some(_) => Ok(()),
        None => Err(BenchFailure::Incorrect(
            "response to a queued write has no sequence_number".to_owned(),
        )),
    }
}

fn validate_point_read(body: &[u8], key: u64) -> Result<(), BenchFailure> {
    let results = parse_results::<QueryResult<Vec<(&str,)>>>(body, |result| result.error.take())?;
    match results.as_slice() {
        [QueryResult { values: Some(rows), .. }] if matches!(rows.as_slice(), [(text,)] if text.as_bytes() == value_for_key(key)) => {
            Ok(())
        }
        _ => Err(BenchFailure::Incorrect(format!(
            "unexpected value for key {key}: {}",
            first_line(body)
        ))),
    }
}

fn validate_table_scan(body: &[u8], rows: u64) -> Result<(), BenchFailure> {
    let results = parse_results::<QueryResult<ScannedRows>>(body, |result| result.error.take())?;
    match results.as_slice() {
        [
            QueryResult {
                values: Some(ScannedRows(found)),
                ..
            },
        ] if *found == rows => Ok(()),
        [
            QueryResult {
                values: Some(ScannedRows(found)),
                ..
            },
        ] => Err(BenchFailure::Incorrect(format!(
            "table scan returned {found} rows, expected {rows}"
        ))),
        _ => Err(BenchFailure::Incorrect("table scan returned no rows".to_owned())),
    }
}

/// The number of rows in a scan of `bench_big`. Deserialization checks each row's ID, name and column count without
/// storing the row, and fails at the first mismatch.
struct ScannedRows(u64);

impl<'de> Deserialize<'de> for ScannedRows {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct RowVisitor;
        impl<'de> Visitor<'de> for RowVisitor {
            type Value = ScannedRows;

            fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str("five-column rows ordered by id")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut rows: A) -> Result<ScannedRows, A::Error> {
                let mut count = 0;
                while let Some((id, name, ..)) =
                    rows.next_element::<(u64, &str, IgnoredAny, IgnoredAny, IgnoredAny)>()?
                {
                    count += 1;
                    if id != count || !value_for_key(id).starts_with(name.as_bytes()) {
                        return Err(serde::de::Error::custom(format_args!(
                            "row {count} of the table scan has unexpected values: id {id}, name {name}"
                        )));
                    }
                }
                Ok(ScannedRows(count))
            }
        }
        deserializer.deserialize_seq(RowVisitor)
    }
}

/// Parses the results of a response. Fails if the request or any statement reports an error.
fn parse_results<'a, E: Deserialize<'a>>(
    body: &'a [u8],
    take_error: fn(&mut E) -> Option<String>,
) -> Result<Vec<E>, BenchFailure> {
    let mut results = parse_body::<E>(body)?.results;
    match results.iter_mut().find_map(take_error) {
        Some(text) => Err(BenchFailure::Statement(text)),
        None => Ok(results),
    }
}

fn parse_body<'a, E: Deserialize<'a>>(body: &'a [u8]) -> Result<ResponseBody<E>, BenchFailure> {
    let envelope: ResponseBody<E> = serde_json::from_slice(body)
        .map_err(|error| BenchFailure::Incorrect(format!("{error} in {}", first_line(body))))?;
    match envelope.error {
        Some(text) => Err(BenchFailure::Request(text)),
        None => Ok(envelope),
    }
}

fn first_line(body: &[u8]) -> String {
    let line = body.split(|byte| *byte == b'\n').next().unwrap_or_default();
    String::from_utf8_lossy(&line[..line.len().min(QUOTED_BYTES_MAX)]).into_owned()
}
