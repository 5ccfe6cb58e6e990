//! Keeps a copy of the database by `/db/changes`, under the same faults as the clients.
//!
//! ```text
//!  what some node holds ──► copy ◄── the changes after its entry, from any node ──► in the end: is it what the nodes hold?
//!                            └─ killed: it goes on from what it had saved
//! ```
//!
//! A change must fit the copy, so one that is missing, comes twice or is out of order is found at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use checkers::chance::Chance;
use checkers::json::unsigned;
use command::request::Statement;
use serde_json::Value;

use crate::round::Round;
use crate::topology::NodeId;

/// The tables of the copy, and the columns that are compared.
const TABLES: [(&str, &[&str]); 6] = [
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

/// About one connection in this many finds the consumer killed since the last one.
const KILLED_ONE_IN: u64 = 5;

/// Time limit for the copy to hold everything, once all faults have ended.
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

/// Rows as text, by table, each with its number.
type Rows = BTreeMap<(&'static str, String), u64>;

/// The state of the consumer.
#[derive(Clone)]
struct Copy {
    /// The last entry whose changes are in it.
    index: u64,
    rows: Rows,
}

/// A consumer of the stream.
pub struct Consumer {
    round: Arc<Round>,
    chance: Chance,
    copy: Option<Copy>,
    /// The state that survives the end of the process.
    saved: Option<Copy>,
}

impl Consumer {
    /// The consumer of a round.
    pub fn new(round: Arc<Round>) -> Consumer {
        let chance = Chance::new(round.seed, "consumer");
        Consumer {
            round,
            chance,
            copy: None,
            saved: None,
        }
    }

    /// Follows one node after the other while faults strike.
    pub fn run(mut self) -> Consumer {
        while self.round.is_chaotic() {
            let time = self.chance.millis(100, 3000);
            self.connect(time, u64::MAX);
        }
        self
    }

    /// Follows the nodes through entry `index`, after which nothing is written, and compares.
    ///
    /// # Errors
    ///
    /// When a node cannot be read.
    pub fn finish(mut self, index: u64) -> Result<()> {
        let deadline = Instant::now() + CATCH_UP_MAX;
        while self.copy.as_ref().is_none_or(|copy| copy.index < index) {
            let is_late = Instant::now() > deadline;
            anyhow::ensure!(!is_late, "the changes through entry {index} do not come");
            self.connect(Duration::from_secs(5), index);
            if self.round.suite.has_failed() {
                return Ok(());
            }
        }
        let held = self.hold(0, index)?;
        let copy = self.copy.context("a copy")?;
        if let Some((row, _)) = differing(&copy.rows, &held.rows).or_else(|| differing(&held.rows, &copy.rows)) {
            let suite = &self.round.suite;
            suite.fail(format!("a copy by /db/changes differs at entry {index} in {row:?}"));
        }
        self.round.suite.counts.add("copies that were right");
        Ok(())
    }

    /// Follows some node for `time`, or through entry `through`.
    fn connect(&mut self, time: Duration, through: u64) {
        let node = self.chance.index(self.round.suite.nodes.len());
        if self.chance.one_in(KILLED_ONE_IN) {
            self.copy = self.saved.clone();
        }
        if self.copy.is_none() {
            self.copy = self.hold(node, 0).ok();
        }
        let Some(mut copy) = self.copy.take() else {
            std::thread::sleep(Duration::from_millis(50));
            return;
        };
        let path = format!("/db/changes?from={}", copy.index);
        let mut connection = self.round.suite.connection(node);
        let mut entry = Vec::new();
        let mut outcome = Ok(true);
        let mut messages = 0;
        connection.follow(&path, Instant::now() + time, |line| {
            messages += 1;
            outcome = copy.take(line, &mut entry);
            matches!(outcome, Ok(true)) && copy.index < through
        });
        let suite = &self.round.suite;
        suite.counts.add_many("messages of changes", messages);
        match outcome {
            Ok(true) => self.copy = Some(copy),
            Ok(false) => suite.counts.add("copies begun anew"),
            Err(why) => suite.fail(format!("/db/changes of {}: {why}", suite.nodes[node].name)),
        }
        if self.chance.one_in(2) || self.copy.is_none() {
            self.saved = self.copy.clone();
        }
        if messages == 0 {
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Reads what a node holds, once it has applied `index`.
    fn hold(&self, node: NodeId, index: u64) -> Result<Copy> {
        let mut statements = vec![Statement::new("SELECT idx FROM sqlite_quorlite")];
        statements.extend(TABLES.map(|(table, columns)| {
            let columns = columns.join(", ");
            Statement::new(format!("SELECT {columns} FROM {table}"))
        }));
        let mut results = self.round.suite.read(node, index, &statements)?.into_iter();
        let first = results.next().and_then(|rows| rows.into_iter().next());
        let index = unsigned(&first.context("an index")?, 0);
        let mut rows = Rows::new();
        for ((table, _), found) in TABLES.iter().zip(results) {
            for row in found {
                *rows.entry((*table, Value::Array(row).to_string())).or_default() += 1;
            }
        }
        Ok(Copy { index, rows })
    }
}

/// Returns a row of `rows` of which `others` have another number.
fn differing<'r>(rows: &'r Rows, others: &Rows) -> Option<(&'r (&'static str, String), &'r u64)> {
    rows.iter().find(|(row, count)| others.get(*row) != Some(*count))
}

impl Copy {
    /// Takes a message; the changes of an entry wait in `entry` until all of it is there. Returns false if the consumer has to
    /// begin anew.
    ///
    /// # Errors
    ///
    /// The fault in the stream.
    fn take(&mut self, line: &[u8], entry: &mut Vec<Value>) -> Result<bool, String> {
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
        // The last message of a stream that ends.
        let Some(index) = index else { return Ok(true) };
        if index <= self.index {
            return Err(format!("entry {index} comes after {}", self.index));
        }
        let is_whole = number("part").is_none() || message.get("last").is_some();
        if let Some(Value::Array(events)) = message.get_mut("events").map(Value::take) {
            entry.extend(events);
        }
        if is_whole {
            for event in entry.drain(..) {
                self.change(&event)
                    .map_err(|row| format!("entry {index}: {row} is not there"))?;
            }
            self.index = index;
        }
        Ok(true)
    }

    /// Applies the change of a row, or returns the row that should have been there.
    fn change(&mut self, event: &Value) -> Result<(), String> {
        let name = event.get("table").and_then(Value::as_str);
        let Some((table, columns)) = TABLES.iter().find(|(table, _)| Some(*table) == name) else {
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
