//! Shrinks a failing test case. The entries are replayed on a standalone `Applier`, without a cluster, and entries are
//! removed one group at a time as long as the result still differs from plain SQLite.
//!
//! A mismatch that occurs only in a cluster cannot be reproduced this way, and is reported with all entries. This
//! module also checks that the applier reaches the same state regardless of batch boundaries and restarts (invariant
//! D3).

use std::fmt::Write as _;

use protocol::request::{RequestKind, Statement, Value, WriteRequest};

use crate::oracle::client::reply_errors;
use crate::oracle::compare;
use crate::oracle::contents::DatabaseContents;
use crate::oracle::operation::Operation;
use crate::oracle::reference::{EntryResult, ReferenceDatabase};
use crate::oracle::standalone::StandaloneReplica;

/// Maximum number of replays while shrinking.
const REPLAYS_MAX: usize = 400;

/// The batch sizes with which to try to reproduce a mismatch.
const BATCH_SIZES: [usize; 2] = [1, 64];

/// How a list of entries is passed to the `Applier`: in batches of what size, and with or without restarts.
#[derive(Clone, Copy)]
struct ApplyMode {
    /// Number of entries that are applied in one SQLite transaction.
    batch_size: usize,
    /// Whether the applier restarts before each batch.
    restarts: bool,
}

/// The modes that must reach the same state as a replica that runs the operations one by one, without restarts.
const COMPARED_MODES: [ApplyMode; 2] = [
    ApplyMode {
        batch_size: 1,
        restarts: true,
    },
    ApplyMode {
        batch_size: 64,
        restarts: false,
    },
];

/// The minimum number of entries between two comparisons of a follower with its leader. A comparison only at the end
/// would miss the tables that have been dropped.
const COMPARISON_INTERVAL: usize = 8;

/// The query that reads the counters, the effect hash and the last timestamp from `sqlite_quorlite`. The effect hash
/// summarizes the effects of all entries that have been applied so far.
const APPLY_STATE_SQL: &str = "SELECT last_rowid, changes, total_changes, effect, clock_us FROM sqlite_quorlite";

/// Shrinks `writes` to a shorter list that still shows a mismatch, and formats that list as SQL. If the mismatch cannot
/// be reproduced without a cluster, formats all of `writes`.
pub fn shrink_and_format_report(writes: &[Operation], foreign_keys: bool) -> String {
    for batch in BATCH_SIZES {
        let differs = |writes: &[Operation]| find_mismatch(writes, foreign_keys, batch);
        if let Some((left, mismatch)) = shrink_writes(writes, differs) {
            return format!(
                "-- also reproducible without a cluster, in batches of {batch} entries: {}\n{}",
                mismatch.description,
                format_script(&left, foreign_keys)
            );
        }
    }
    format!(
        "-- not reproducible without a cluster\n{}",
        format_script(writes, foreign_keys)
    )
}

/// Shrinks `writes` by removing groups of consecutive writes, in decreasing group sizes, as long as `search` still
/// finds a mismatch. Returns the remaining writes and their mismatch, or `None` if there is no mismatch to begin with.
pub fn shrink_writes(
    writes: &[Operation],
    search: impl Fn(&[Operation]) -> Option<Mismatch>,
) -> Option<(Vec<Operation>, Mismatch)> {
    let mut mismatch = search(writes)?;
    let mut left = writes[..mismatch.entries].to_vec();
    let mut size = left.len().div_ceil(2);
    let mut runs = 0;
    while size > 0 {
        let mut start = 0;
        while start < left.len() && runs < REPLAYS_MAX {
            let mut fewer = left.clone();
            fewer.drain(start..(start + size).min(left.len()));
            runs += 1;
            match search(&fewer) {
                Some(again) => {
                    fewer.truncate(again.entries);
                    left = fewer;
                    mismatch = again;
                }
                None => start += size,
            }
        }
        size /= 2;
    }
    Some((left, mismatch))
}

/// A difference between the results of Quorlite's `Applier` and the expected results.
pub struct Mismatch {
    /// Number of entries that were applied when the mismatch appeared.
    pub entries: usize,
    /// A description of the mismatch.
    pub description: String,
}

/// Applies `writes` in batches of `batch` entries and also runs them on plain SQLite. Returns the first mismatch, if
/// any.
pub fn find_mismatch(writes: &[Operation], foreign_keys: bool, batch: usize) -> Option<Mismatch> {
    apply_and_compare(writes, foreign_keys, batch).unwrap_or_else(|error| {
        Some(Mismatch {
            entries: writes.len(),
            description: error.to_string(),
        })
    })
}

fn apply_and_compare(writes: &[Operation], foreign_keys: bool, batch: usize) -> anyhow::Result<Option<Mismatch>> {
    let mut replica = StandaloneReplica::create(foreign_keys)?;
    let mut reference = ReferenceDatabase::new(foreign_keys).map_err(anyhow::Error::msg)?;
    let mut done = 0;
    for writes in writes.chunks(batch) {
        for (write, reply) in writes.iter().zip(replica.run(writes)?) {
            done += 1;
            let Some(reply) = reply else { continue };
            let difference = match reference.run(write) {
                EntryResult::Executed(expected) => compare::describe_difference(&reply, &expected),
                EntryResult::AlterColumn(request) if reply_errors(&reply).is_empty() => {
                    reference.alter_column(request).err()
                }
                EntryResult::AlterColumn(_) | EntryResult::Duplicate => None,
            };
            if let Some(description) = difference {
                return Ok(Some(Mismatch {
                    entries: done,
                    description: format!("entry {done} of this script: {description}"),
                }));
            }
        }
        let expected = reference.read_contents().map_err(anyhow::Error::msg)?;
        if let Some(description) = read_contents(&replica)?.describe_difference(&expected) {
            return Ok(Some(Mismatch {
                entries: done,
                description: format!("after entry {done} of this script: {description}"),
            }));
        }
    }
    Ok(None)
}

fn read_contents(replica: &StandaloneReplica) -> anyhow::Result<DatabaseContents> {
    let reader = replica.open_reader()?;
    DatabaseContents::read(&mut |sql| crate::oracle::reference::query(&reader, sql)).map_err(anyhow::Error::msg)
}

/// Checks that the applier's state and content hash do not depend on batching or restarts. If they do, returns
/// a report with a reduced list of entries that still shows the difference.
pub fn check_batch_independence(writes: &[Operation], foreign_keys: bool) -> Option<String> {
    for mode in COMPARED_MODES {
        let differs = |writes: &[Operation]| {
            compare_with_follower(writes, foreign_keys, mode).unwrap_or_else(|error| {
                Some(Mismatch {
                    entries: writes.len(),
                    description: error.to_string(),
                })
            })
        };
        let Some((left, mismatch)) = shrink_writes(writes, differs) else {
            continue;
        };
        return Some(format!(
            "standalone applier, in batches of {}{}: {}\n{}",
            mode.batch_size,
            if mode.restarts { ", with restarts" } else { "" },
            mismatch.description,
            format_script(&left, foreign_keys)
        ));
    }
    None
}

/// Runs `writes` one by one, applies the resulting log to another replica in `mode`, and describes how the two differ.
/// Also compares the result of each entry, and the leader's planner estimates and bytecode with a new connection's.
fn compare_with_follower(
    writes: &[Operation],
    foreign_keys: bool,
    mode: ApplyMode,
) -> anyhow::Result<Option<Mismatch>> {
    let mut leader = StandaloneReplica::create(foreign_keys)?;
    let mut follower = StandaloneReplica::create(foreign_keys)?;
    let mut done = 0;
    for writes in writes.chunks(mode.batch_size.max(COMPARISON_INTERVAL)) {
        for write in writes.iter().chain([&make_analyze_request()]) {
            // A stale index fails a write here if the cluster had other settings, and so did not record that failure.
            match leader.run_as_leader(write) {
                Err(error) if error.downcast_ref().is_some_and(sqlite::Error::is_corruption) => return Ok(None),
                result => result?,
            };
            if mode.restarts {
                leader.check_estimates()?;
                leader.check_bytecode(write)?;
            }
        }
        for entries in leader.log[follower.log.len()..].chunks(mode.batch_size) {
            if mode.restarts {
                follower = follower.restart()?;
            }
            follower.apply(entries)?;
        }
        done += writes.len();
        let expected = describe_state(&leader)?;
        let actual = describe_state(&follower)?;
        if expected != actual {
            return Ok(Some(Mismatch {
                entries: done,
                description: format!("the follower has {actual}, but the leader has {expected}"),
            }));
        }
    }
    Ok(None)
}

/// Returns a request that gives every table planner statistics, which the generated writes rarely do.
fn make_analyze_request() -> Operation {
    Operation::Request(WriteRequest {
        statements: vec![Statement::new("ANALYZE")],
        ..WriteRequest::default()
    })
}

/// Returns the result of [`APPLY_STATE_SQL`] and the content hash.
fn describe_state(replica: &StandaloneReplica) -> anyhow::Result<String> {
    let rows = crate::oracle::reference::query(&replica.open_reader()?, APPLY_STATE_SQL).map_err(anyhow::Error::msg)?;
    let state = rows.first().map(super::contents::format_row).unwrap_or_default();
    Ok(format!(
        "the state {state} and the content hash {:016x}",
        replica.hash_content()?
    ))
}

/// Formats entries as a script for the SQLite shell. Timestamps, seeds and parameters appear as comments.
pub fn format_script(writes: &[Operation], foreign_keys: bool) -> String {
    let mut text = format!("PRAGMA foreign_keys = {};\n", u8::from(foreign_keys));
    for (write, index) in writes.iter().zip(1..) {
        let entry = match write {
            Operation::Request(request) => format_request(request),
            Operation::Transaction(_) => format!(
                "interactive transaction\nBEGIN;\n{}COMMIT;\n",
                format_statements(&write.statements())
            ),
        };
        // Writing to a `String` cannot fail.
        let _ = write!(text, "-- entry {index}: {entry}");
    }
    text
}

fn format_request(write: &WriteRequest) -> String {
    let is_atomic = write.atomic;
    let kind = match write.kind() {
        RequestKind::Execute => "execute",
        RequestKind::Request => "request",
        RequestKind::Query => "query",
    };
    let mut sql = format_statements(&write.statements);
    if is_atomic {
        sql = format!("BEGIN;\n{sql}COMMIT;\n");
    }
    format!(
        "{kind}, atomic {is_atomic}, clock_us {}, seed {}\n{sql}",
        write.clock_us, write.seed
    )
}

fn format_statements(statements: &[Statement]) -> String {
    let mut text = String::new();
    for statement in statements {
        for parameter in &statement.parameters {
            let value = parameter.value.as_ref().map_or("NULL".to_owned(), sql_literal);
            let _ = writeln!(text, "-- parameter {}: {value}", parameter.name);
        }
        let _ = writeln!(text, "{};", statement.sql);
    }
    text
}

fn sql_literal(value: &Value) -> String {
    match value {
        Value::Integer(value) => value.to_string(),
        Value::Real(value) => format!("{value:?}"),
        Value::Text(value) => format!("'{}'", value.replace('\'', "''")),
        Value::Blob(value) | Value::InvalidText(value) => format!(
            "x'{}'",
            value.iter().map(|byte| format!("{byte:02X}")).collect::<String>()
        ),
    }
}
