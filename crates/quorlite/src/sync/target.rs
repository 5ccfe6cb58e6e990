//! Collects changes into large writes, and stores the progress in the target as a part of each write.
//!
//! The table `quorlite_sync` has a row for each source and table:
//!
//! | Column | Meaning |
//! | --- | --- |
//! | `position` | The ID of the last of the source's writes that has been applied completely |
//! | `needs_copy` | Whether the feed alone cannot bring the table up to date |
//! | `applied_changes` | How many of the table's changes have been applied from the next write, which is too large for one request |
//! | `row_count` | How many rows the sync has stored. If the table has another number, someone else writes it too. NULL after a copy has kept rows. |
//! | `write_id` | Differs after every write, which requires the previous value |

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};
use ring::rand::SystemRandom;
use serde_json::{Value, json};

use crate::report::print_notice;
use crate::sync::cluster::{Cluster, Retryable};
use crate::sync::feed::Position;
use crate::sync::statements::{Action, Change, ChangeBuilder, Operand, Row, Statement, combine};
use crate::sync::tables::{Selection, Table};
use crate::syntax::quote_literal;

/// How long a change waits for others to share its request.
const BATCH_DELAY: Duration = Duration::from_millis(100);

/// How often a position is stored while no row changes. Otherwise, the source's retention would overtake it.
const IDLE_INTERVAL: Duration = Duration::from_secs(3600);

/// How often a write of a copy is sent before the whole copy starts again.
const COPY_ATTEMPTS_MAX: u32 = 8;

/// The columns of `quorlite_sync` that describe how far the sync has come.
#[derive(Clone, PartialEq, Eq)]
struct Progress {
    position: Position,
    needs_copy: bool,
    tables: Vec<TableProgress>,
}

#[derive(Clone, PartialEq, Eq)]
pub struct TableProgress {
    pub applied_changes: u64,
    pub row_count: i64,
    /// Whether a row of the target may be another one than the source's row with the same key.
    pub has_kept_rows: bool,
}

/// The target, and the changes that it has not received yet.
pub struct TargetWriter<'a> {
    pub cluster: &'a Cluster,
    selection: &'a Selection,
    builder: ChangeBuilder<'a>,
    source_name: String,
    /// The stored `write_id` of each table.
    write_ids: Vec<Option<String>>,
    /// The changes that have not been sent, and their size.
    changes: Vec<Change>,
    bytes: usize,
    bytes_max: usize,
    /// The progress after all of `changes`.
    progress: Progress,
    /// How many of `changes` belong to complete writes, and the progress after them.
    complete: Option<(usize, Progress)>,
    /// When the complete writes must be sent.
    due_at: Instant,
    /// For each table, how many rows were not stored because their keys existed.
    pub kept_counts: Vec<u64>,
    /// The number of changes that have been stored.
    pub sent_count: usize,
}

impl<'a> TargetWriter<'a> {
    /// Loads the progress of `source_name`. A source that has none begins with a copy at `now`.
    pub fn open(
        cluster: &'a Cluster,
        selection: &'a Selection,
        source_name: String,
        now: Position,
        bytes_max: usize,
    ) -> Result<Self> {
        let mut target = Self {
            cluster,
            selection,
            builder: ChangeBuilder::new(selection),
            source_name,
            write_ids: Vec::new(),
            changes: Vec::new(),
            bytes: 0,
            bytes_max,
            progress: Progress {
                position: now,
                needs_copy: false,
                tables: Vec::new(),
            },
            complete: None,
            due_at: Instant::now(),
            kept_counts: vec![0; selection.tables.len()],
            sent_count: 0,
        };
        let rows = target.load_rows()?;
        let mut positions = Vec::new();
        for row in &rows {
            positions.extend(row["position"].as_str().map(Position::parse).transpose()?);
            target.progress.needs_copy |= row["needs_copy"] != 0 || row["position"] != rows[0]["position"];
            target.progress.tables.push(TableProgress {
                applied_changes: row["applied_changes"].as_u64().unwrap_or(0),
                row_count: row["row_count"].as_i64().unwrap_or(0),
                has_kept_rows: !row.is_null() && row["row_count"].is_null(),
            });
            target.write_ids.push(row["write_id"].as_str().map(str::to_owned));
        }
        if let Some(oldest) = positions.into_iter().min_by_key(|position| position.index) {
            target.progress.position = oldest;
        }
        Ok(target)
    }

    /// Returns each table's row of `quorlite_sync` as an object, or null.
    fn load_rows(&self) -> Result<Vec<Value>> {
        const COLUMNS: [&str; 5] = ["position", "needs_copy", "applied_changes", "row_count", "write_id"];
        let (columns, source) = (COLUMNS.join(", "), quote_literal(&self.source_name));
        let sql = format!("SELECT table_name, {columns} FROM quorlite_sync WHERE source = {source}");
        let rows = self.cluster.query(&sql)?;
        let find = |table: &Table| {
            let row = rows.iter().find(|row| row[0] == table.name.to_ascii_lowercase());
            row.map_or(Value::Null, |row| COLUMNS.into_iter().zip(row[1..].to_vec()).collect())
        };
        Ok(self.selection.tables.iter().map(find).collect())
    }

    pub fn position(&self) -> &Position {
        &self.progress.position
    }

    /// Returns whether the target has a position for the table.
    pub fn has_history(&self, index: usize) -> bool {
        self.write_ids[index].is_some()
    }

    pub fn needs_copy(&self) -> bool {
        self.progress.needs_copy
    }

    pub fn table(&mut self, index: usize) -> &mut TableProgress {
        &mut self.progress.tables[index]
    }

    /// Requires a copy, which begins with the changes after `position`.
    pub fn restart_at(&mut self, position: Position) {
        self.progress.position = position;
        self.progress.needs_copy = true;
    }

    /// Adds a change, and first sends earlier changes if the request would be too large.
    pub fn push(&mut self, table_index: usize, action: Action, row: &Row<'_>, previous: &[Operand]) -> Result<()> {
        let mut change = self.builder.build(table_index, action, row, previous);
        change.estimate_bytes(self.changes.last());
        let bytes = change.bytes;
        if self.bytes + bytes > self.bytes_max {
            self.send_complete_writes()?;
        }
        if self.bytes + bytes > self.bytes_max && !self.changes.is_empty() {
            self.send(self.changes.len(), &self.progress.clone())?;
        }
        self.changes.push(change);
        self.table(table_index).row_count += i64::from(action == Action::Insert) - i64::from(action == Action::Delete);
        self.bytes += bytes;
        Ok(())
    }

    /// Records that all changes up to `position` have been pushed.
    pub fn complete_write(&mut self, position: Position) {
        self.progress.position = position;
        for table in &mut self.progress.tables {
            table.applied_changes = 0;
        }
        self.complete = Some((self.changes.len(), self.progress.clone()));
        if !self.changes.is_empty() {
            self.due_at = self.due_at.min(Instant::now() + BATCH_DELAY);
        }
    }

    /// Returns how long [`Self::send_complete_writes`] can wait, or `None` if it has nothing to send.
    pub fn time_until_due(&self) -> Option<Duration> {
        let wait = self.due_at.saturating_duration_since(Instant::now());
        self.complete.is_some().then_some(wait)
    }

    pub fn send_complete_writes(&mut self) -> Result<()> {
        self.complete
            .take()
            .map_or(Ok(()), |(count, progress)| self.send(count, &progress))
    }

    /// Stores the rest of a copy, which has the content of the source at `position`.
    pub fn finish_copy(&mut self, position: Position, row_counts: &[i64]) -> Result<()> {
        self.send(self.changes.len(), &self.progress.clone())?;
        for (index, table) in self.progress.tables.iter_mut().enumerate() {
            table.row_count = row_counts[index];
            table.has_kept_rows = self.kept_counts[index] > 0;
        }
        self.progress.needs_copy = false;
        self.complete_write(position);
        self.send_complete_writes()
    }

    /// Stores the complete writes, and that a copy must follow them. The sync must then start again.
    pub fn request_copy(&mut self) -> Result<()> {
        self.send_complete_writes()?;
        let sql = "UPDATE quorlite_sync SET needs_copy = 1 WHERE source = ? AND write_id = ?";
        let statements = self.write_ids.iter().map(|id| json!([sql, self.source_name, id]));
        self.cluster.execute(Value::from_iter(statements).to_string()).map(drop)
    }

    /// Stores the first `count` changes, which lead to `progress`.
    fn send(&mut self, count: usize, progress: &Progress) -> Result<()> {
        let random = ring::rand::generate::<[u8; 8]>(&SystemRandom::new());
        let write_id = hex::encode(random.map_err(|_| anyhow!("no random numbers are available"))?.expose());
        let (mut body, mut optional_rows) = (String::new(), Vec::new());
        let updates = self.format_progress(progress, &write_id);
        for statement in updates.into_iter().chain(combine(&self.changes[..count])) {
            body.extend([if body.is_empty() { "[" } else { "," }, &statement.json]);
            optional_rows.push(statement.optional_rows);
        }
        body.push(']');

        let row_counts = self.execute_once(&body.into(), &write_id, progress.needs_copy)?;
        for (position, optional) in optional_rows.into_iter().enumerate() {
            if let Some((table_index, row_count)) = optional {
                // After a lost response, any of the rows may have been kept.
                self.kept_counts[table_index] += row_count - row_counts.get(position).unwrap_or(&0);
            }
        }
        self.write_ids.fill(Some(write_id));
        self.bytes -= self.changes.drain(..count).map(|change| change.bytes).sum::<usize>();
        self.sent_count += count;
        self.due_at = Instant::now() + IDLE_INTERVAL;
        Ok(())
    }

    /// Returns the statements that store `progress`. They fail if someone else has changed it.
    fn format_progress(&self, progress: &Progress, write_id: &str) -> Vec<Statement> {
        const COLUMNS: &str = "position, needs_copy, applied_changes, row_count, write_id, updated_at";
        const VALUES: &str = "?, ?, ?, ?, ?, unixepoch()";
        let mut statements = Vec::new();
        for ((table, state), previous_id) in self.selection.tables.iter().zip(&progress.tables).zip(&self.write_ids) {
            let mut parameters = vec![
                json!(progress.position.id),
                json!(progress.needs_copy),
                json!(state.applied_changes),
                json!((!state.has_kept_rows).then_some(state.row_count)),
                json!(write_id),
            ];
            let [source, table] = [&self.source_name, &table.name.to_ascii_lowercase()].map(|name| quote_literal(name));
            let sql = if let Some(previous_id) = previous_id {
                parameters.push(json!(previous_id));
                let filter = format!("(source, table_name, write_id) = ({source}, {table}, ?)");
                format!("UPDATE quorlite_sync SET ({COLUMNS}) = ({VALUES}) WHERE {filter}")
            } else {
                format!("INSERT INTO quorlite_sync(source, table_name, {COLUMNS}) VALUES({source}, {table}, {VALUES})")
            };
            statements.push(Statement {
                json: json!({"sql": sql, "params": parameters, "rows": 1}).to_string(),
                optional_rows: None,
            });
        }
        statements
    }

    /// Like [`Cluster::execute`] for the write `write_id`, but finds out whether a failed write has taken effect. Returns no
    /// counts in that case.
    fn execute_once(&self, body: &bytes::Bytes, write_id: &str, is_copying: bool) -> Result<Vec<u64>> {
        let mut attempt = 0;
        loop {
            let error = match self.cluster.execute(body.clone()) {
                Ok(row_counts) => return Ok(row_counts),
                Err(error) => error,
            };
            attempt += 1;
            let is_unavailable = matches!(error.downcast_ref(), Some(Retryable::Unavailable(_)));
            // The feed can resume at any write, but a copy cannot.
            let is_repeated = is_unavailable && is_copying && attempt < COPY_ATTEMPTS_MAX;
            if is_repeated {
                print_notice(&format!("{error:#}; sending the rows again"));
                std::thread::sleep(BATCH_DELAY * (2 << attempt));
                continue;
            }
            if error.is::<Retryable>() {
                return Err(error);
            }
            let rows = self.load_rows()?;
            let stored = Vec::from_iter(rows.iter().map(|row| row["write_id"].as_str().map(str::to_owned)));
            return match stored.first() {
                Some(Some(id)) if id == write_id => Ok(Vec::new()),
                _ if stored == self.write_ids => Err(error),
                _ => bail!(Retryable::Outdated(
                    "the position in quorlite_sync was changed by someone else".to_owned()
                )),
            };
        }
    }
}
