//! A change feed consumer that maintains a copy of the database from `/db/changes`, under the same faults as the
//! clients.
//!
//! ```text
//!  snapshot of any node ──► copy ◄── later changes, from any node ──► finally compared with the first node
//!                            └─ simulated crash: resume from the last saved copy
//! ```
//!
//! Each update or delete must match a row in the copy, so many missing, duplicated or reordered changes are detected
//! immediately. The final comparison detects any remaining difference.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use checkers::json::unsigned_column;
use checkers::rng::SeededRng;
use protocol::request::Statement;
use serde_json::Value;

use crate::round::Round;
use crate::topology::NodeIndex;

/// The tables that the consumer copies, each with the columns that are compared with the database.
const COMPARED_TABLES: [(&str, &[&str]); 6] = [
    (
        "log",
        &["client", "sequence", "kind", "a", "b", "chance", "at", "noise"],
    ),
    ("counter", &["id", "n"]),
    ("account", &["id", "balance"]),
    ("register", &["id", "v"]),
    ("list", &["id", "items"]),
    ("counted", &["id", "n"]),
];

/// Odds of a simulated consumer crash before each connection: 5 means one in five.
const CRASH_ONE_IN: u64 = 5;

/// Timeout for the copy to catch up after all faults have ended.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);

/// A multiset of rows: maps a table and a row's JSON text to its number of occurrences.
type Rows = BTreeMap<(&'static str, String), u64>;

/// The consumer's copy of the database.
#[derive(Clone)]
struct DatabaseCopy {
    /// Index of the last entry whose changes have been applied.
    index: u64,
    rows: Rows,
}

/// Maintains a copy of the database from the change feed.
pub struct ChangeFeedConsumer {
    round: Arc<Round>,
    rng: SeededRng,
    copy: Option<DatabaseCopy>,
    /// The last saved copy of the database. The consumer resumes from it after a simulated crash.
    saved: Option<DatabaseCopy>,
}

impl ChangeFeedConsumer {
    /// Creates the consumer for a round.
    pub fn new(round: Arc<Round>) -> ChangeFeedConsumer {
        let rng = SeededRng::new(round.seed, "consumer");
        ChangeFeedConsumer {
            round,
            rng,
            copy: None,
            saved: None,
        }
    }

    /// Consumes changes from random nodes until the fault phase ends.
    pub fn run(mut self) -> ChangeFeedConsumer {
        while self.round.is_injecting_faults() {
            let time = self.rng.millis(100, 3000);
            self.consume_from_random_node(time, u64::MAX);
        }
        self
    }

    /// Consumes changes through at least log entry `index`. Then compares the consumer's copy with the first node's
    /// contents at the same entry.
    pub fn catch_up_and_verify(mut self, mut index: u64) -> Result<()> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let (copy, expected) = loop {
            if let Some(copy) = self.copy.as_ref().filter(|copy| copy.index >= index) {
                let expected = self.read_snapshot(0, copy.index)?;
                if expected.index <= copy.index {
                    break (copy, expected);
                }
                // Another entry was committed, e.g. a verification or a write whose client had timed out. The feed
                // reports an entry without row changes only in its next heartbeat, so follow the entry with a write.
                index = self.round.suite.write_marker(deadline)?;
            }
            let is_late = Instant::now() > deadline;
            anyhow::ensure!(!is_late, "timed out waiting for the changes through entry {index}");
            self.consume_from_random_node(Duration::from_secs(5), index);
            if self.round.suite.has_failed() {
                return Ok(());
            }
        };
        if let Some((row, _)) =
            find_difference(&copy.rows, &expected.rows).or_else(|| find_difference(&expected.rows, &copy.rows))
        {
            let suite = &self.round.suite;
            suite.fail(format!(
                "the copy built from /db/changes differs from the database at log index {index}, in row {row:?}"
            ));
        }
        self.round.suite.counts.add("verified change feed copies");
        Ok(())
    }

    /// Consumes changes from a random node for `time`, or until entry `through` has been applied.
    fn consume_from_random_node(&mut self, time: Duration, through: u64) {
        let node = self.rng.index(self.round.suite.nodes.len());
        if self.rng.one_in(CRASH_ONE_IN) {
            self.copy = self.saved.clone();
        }
        if self.copy.is_none() {
            self.copy = self.read_snapshot(node, 0).ok();
        }
        let Some(mut copy) = self.copy.take() else {
            std::thread::sleep(Duration::from_millis(50));
            return;
        };
        let path = format!("/db/changes?from={}", copy.index);
        let mut connection = self.round.suite.create_connection(node);
        let mut entry = Vec::new();
        let mut outcome = Ok(true);
        let mut messages = 0;
        connection.stream_lines(&path, Instant::now() + time, |line| {
            messages += 1;
            outcome = copy.apply_message(line, &mut entry);
            matches!(outcome, Ok(true)) && copy.index < through
        });
        let suite = &self.round.suite;
        suite.counts.add_amount("change feed messages", messages);
        match outcome {
            Ok(true) => self.copy = Some(copy),
            Ok(false) => suite.counts.add("change feed resets"),
            Err(reason) => suite.fail(format!("/db/changes of {}: {reason}", suite.nodes[node].name)),
        }
        if self.rng.one_in(2) || self.copy.is_none() {
            self.saved = self.copy.clone();
        }
        if messages == 0 {
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Reads a node's contents after it has applied `index`.
    fn read_snapshot(&self, node: NodeIndex, index: u64) -> Result<DatabaseCopy> {
        let mut statements = vec![Statement::new("SELECT idx FROM sqlite_quorlite")];
        statements.extend(COMPARED_TABLES.map(|(table, columns)| {
            let columns = columns.join(", ");
            Statement::new(format!("SELECT {columns} FROM {table}"))
        }));
        let mut results = self.round.suite.query_at_index(node, index, &statements)?.into_iter();
        let first = results.next().and_then(|rows| rows.into_iter().next());
        let index = unsigned_column(&first.context("could not read the applied index")?, 0);
        let mut rows = Rows::new();
        for ((table, _), found) in COMPARED_TABLES.iter().zip(results) {
            for row in found {
                *rows.entry((*table, Value::Array(row).to_string())).or_default() += 1;
            }
        }
        Ok(DatabaseCopy { index, rows })
    }
}

/// Returns a row of `rows` that occurs a different number of times in `others`.
fn find_difference<'r>(rows: &'r Rows, others: &Rows) -> Option<(&'r (&'static str, String), &'r u64)> {
    rows.iter().find(|(row, count)| others.get(*row) != Some(*count))
}

impl DatabaseCopy {
    /// Applies one change feed message. `entry` buffers an entry's changes until all of its parts have arrived.
    ///
    /// Returns `false` if the consumer must restart from a new snapshot, and an error if the feed is inconsistent.
    fn apply_message(&mut self, line: &[u8], entry: &mut Vec<Value>) -> Result<bool, String> {
        let text = String::from_utf8_lossy(line);
        let mut message: Value = serde_json::from_slice(line).map_err(|error| format!("{error} in {text}"))?;
        let number = |name: &str| message.get(name).and_then(Value::as_u64);
        if let Some(through) = number("through") {
            self.index = self.index.max(through);
            return Ok(true);
        }
        if message.get("gap").is_some() || message.get("reset").is_some() {
            return Ok(false);
        }
        let index = number("index").or_else(|| number("schema"));
        // The only remaining message type without a log index is the end-of-stream message, which needs no action.
        let Some(index) = index else { return Ok(true) };
        if index <= self.index {
            return Err(format!(
                "log entries are out of order: received entry {index} after entry {}",
                self.index
            ));
        }
        let is_complete = number("part").is_none() || message.get("last").is_some();
        if let Some(Value::Array(events)) = message.get_mut("events").map(Value::take) {
            entry.extend(events);
        }
        if is_complete {
            for event in entry.drain(..) {
                self.apply_event(&event)
                    .map_err(|row| format!("entry {index} changes a row that is not in the copy: {row}"))?;
            }
            self.index = index;
        }
        Ok(true)
    }

    /// Applies a row change. If the change updates or deletes a row that is not in the copy, returns that row as the
    /// error.
    fn apply_event(&mut self, event: &Value) -> Result<(), String> {
        let name = event.get("table").and_then(Value::as_str);
        let Some((table, columns)) = COMPARED_TABLES.iter().find(|(table, _)| Some(*table) == name) else {
            return Ok(());
        };
        let row = |side: &str| {
            let cells = event.get(side)?;
            let cell = |column: &&str| cells.get(*column).cloned().unwrap_or_default();
            Some((*table, Value::Array(columns.iter().map(cell).collect()).to_string()))
        };
        if let Some(before) = row("before") {
            match self.rows.get_mut(&before) {
                None => return Err(format!("{before:?}")),
                Some(1) => drop(self.rows.remove(&before)),
                Some(count) => *count -= 1,
            }
        }
        if let Some(after) = row("after") {
            *self.rows.entry(after).or_default() += 1;
        }
        Ok(())
    }
}
