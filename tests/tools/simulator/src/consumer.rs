//! Checks the change feed by using it to maintain an in-memory copy of the database (the mirror) while faults are
//! injected.
//!
//! ```text
//!  a node's content ──► mirror ◄── later changes, from any node
//!                         │ └───► equal to that node's content at the same index?
//!                         └─ consumer crash: resume from the saved state
//! ```
//!
//! An update or delete must find its old row in the mirror, so a missing, duplicated or reordered change is detected
//! immediately. After a gap or a reset in the feed, the consumer copies a node's content again, as the feed's protocol
//! requires.
//!
//! Capture is sometimes off, and sometimes limited to a few tables. The change log must then mark each entry that has
//! changed another table, or the mirror would silently miss its rows.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use apply::changes::reader::ChangeItem;
use http_api::json::changes::ChangeView;
use mutation::Mutation;
use protocol::capture::CapturedTables;
use protocol::changes::{Change, ChangeGroup, ChangeKind};
use protocol::entry::SettingsChange;
use protocol::request::{Cell, RequestKind, Statement, Value};
use store::Node;
use xxhash_rust::xxh3::xxh3_64;

use crate::differences::{monitor, probes};
use crate::machine::RunningNode;
use crate::plan::{SimPlan, SimWorkload};
use crate::rng::SeededRng;
use crate::sql;
use crate::world::World;

/// The tables that exist in every run. A run with differences also mirrors [`probes::TABLE`].
const MIRRORED_TABLES: [&str; 8] = [
    "log", "counter", "account", "register", "list", "counted", "loaded", "bulk",
];

/// About one poll in this many simulates a consumer crash.
const CRASH_ONE_IN: u64 = 5;

/// About one poll in this many disables change capture until the next poll.
const CAPTURE_OFF_ONE_IN: u64 = 40;

/// About one poll in this many limits change capture to some tables until the next poll.
const CAPTURE_SOME_ONE_IN: u64 = 8;

/// Timeout for enabling or disabling change capture, and for the writes that test the new setting.
const CAPTURE_TOGGLE_TIMEOUT: Duration = Duration::from_secs(2);

/// Statements that create and fill a table.
const FILL_TABLE_SQL: [&str; 2] = [
    "CREATE TABLE IF NOT EXISTS emptied(a INTEGER PRIMARY KEY)",
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<3000) INSERT OR IGNORE INTO emptied SELECT i FROM n",
];

/// A multiset of rows: maps a table name and a formatted row to the number of occurrences.
type RowCounts = BTreeMap<(String, String), u64>;

/// The consumer's copy of the database.
#[derive(Clone)]
struct Mirror {
    /// The index of the last entry whose changes are included.
    index: u64,
    rows: RowCounts,
}

/// A change feed consumer.
pub struct FeedConsumer {
    world: Arc<World>,
    rng: SeededRng,
    /// The ID of the cluster that the mirror follows. Disaster recovery creates a cluster with a new ID, which may be
    /// missing entries that the surviving nodes never received, so the mirror is then discarded.
    cluster_id: u64,
    /// The number of overrides before the mirror was created.
    override_count: usize,
    mirror: Option<Mirror>,
    /// The last saved copy of the mirror. The consumer resumes from it after a simulated crash.
    saved: Option<Mirror>,
}

/// Why the mirror could not catch up with a node.
enum CatchUpError {
    /// The feed has a gap or a reset, so the consumer must copy a node's content again.
    MustRestart,
    /// The node is behind the mirror.
    NodeBehind,
    /// The feed is incorrect or unreadable.
    InvalidFeed(String),
}

impl FeedConsumer {
    /// Creates a consumer that has no mirror yet.
    pub fn new(world: Arc<World>) -> FeedConsumer {
        let rng = SeededRng::new(world.plan.seed, "consumer");
        FeedConsumer {
            world,
            rng,
            cluster_id: 0,
            override_count: 0,
            mirror: None,
            saved: None,
        }
    }

    /// Polls the change feeds of random nodes until the fault phase ends.
    pub async fn run(mut self) -> FeedConsumer {
        // In a mutation run, the consumer runs only if the mutation targets the change feed. Other mutations must be
        // detected by the checkers that are responsible for them.
        let is_enabled = self.world.plan.has_all_safeguards
            || mutation::is_active(Mutation::KeepRolledBackChanges)
            || mutation::is_active(Mutation::NoRewind);
        while is_enabled && self.world.plan.workload == SimWorkload::Mixed && self.world.is_fault_phase() {
            let pause = self.rng.millis(50, 700);
            tokio::time::sleep(pause).await;
            self.toggle_capture().await;
            let machine = self.rng.index(self.world.machines.len());
            if let Some(running) = self.world.machines[machine].running() {
                self.update_and_check_mirror(&running);
            }
        }
        self
    }

    /// Polls every node one last time, after all faults are healed.
    pub fn finish(mut self) {
        if self.mirror.is_none() {
            return;
        }
        for machine in 0..self.world.machines.len() {
            if let Some(running) = self.world.machines[machine].running() {
                self.update_and_check_mirror(&running);
            }
        }
    }

    /// Keeps change capture enabled, but occasionally disables or limits it until the next poll.
    async fn toggle_capture(&mut self) {
        let Some((_, leader)) = self.world.leader() else { return };
        let is_on = !self.rng.one_in(CAPTURE_OFF_ONE_IN);
        let mut captured_tables = None;
        if self.rng.one_in(CAPTURE_SOME_ONE_IN) {
            let omitted = *self.rng.pick(&MIRRORED_TABLES);
            let mut tables = CapturedTables::from_names(MIRRORED_TABLES.iter().filter(|table| **table != omitted));
            tables.add(&CapturedTables::from_pattern(probes::TABLE));
            captured_tables = Some(tables);
        }
        let capture = leader.node.change_capture();
        let was_on = capture.is_enabled();
        if was_on != is_on || is_on && (captured_tables.is_some() || !capture.includes(&CapturedTables::all())) {
            let change = SettingsChange {
                captures_changes: Some(is_on),
                captured_tables,
                ..SettingsChange::default()
            };
            // If the settings change fails, a later poll tries again.
            let _ = leader
                .node
                .writer()
                .change_settings(change, CAPTURE_TOGGLE_TIMEOUT)
                .await;
            if was_on != is_on {
                Self::fill_and_empty_table(&leader.node).await;
            }
        }
    }

    /// Fills a table and then deletes all of its rows. SQLite executes this DELETE by truncating the table if change
    /// capture is disabled, and row by row if it is enabled, so this function exercises both paths as the setting
    /// changes.
    async fn fill_and_empty_table(leader: &Node) {
        for statements in [&FILL_TABLE_SQL[..], &["DELETE FROM emptied"]] {
            let statements = statements.iter().copied().map(Statement::new).collect();
            let write = leader.writer().stamp(statements, RequestKind::Execute, true);
            if leader.writer().write(write, CAPTURE_TOGGLE_TIMEOUT).await.is_err() {
                return;
            }
        }
    }

    fn update_and_check_mirror(&mut self, running: &RunningNode) {
        let status = monitor::observe_process(&self.world, running);
        // The expected content is undefined if a database is corrupt, and while an override is spreading.
        let override_count = self.world.difference_monitor.override_count();
        if std::mem::replace(&mut self.override_count, override_count) != override_count
            || self.world.difference_monitor.is_ambiguous(status.applied.index)
            || self.world.was_corrupted()
            || status.health.quarantine.is_some()
            || !running.node.change_capture().is_enabled()
        {
            self.mirror = None;
            self.saved = None;
            return;
        }
        if status.cluster_id != self.cluster_id {
            self.cluster_id = status.cluster_id;
            self.mirror = None;
            self.saved = None;
        }
        if self.rng.one_in(CRASH_ONE_IN) {
            self.mirror = self.saved.clone();
        }
        let actual = read_mirror(&running.node, &self.world.plan);
        let Ok(actual) = actual.map_err(|error| self.world.trace.record_line("mirror", error)) else {
            return;
        };
        let Some(mut mirror) = self.mirror.take() else {
            self.mirror = Some(actual);
            return;
        };
        match mirror.catch_up(&running.node, actual.index) {
            Ok(()) if mirror.rows == actual.rows => self.world.counts.add("change feed mirrors compared"),
            Ok(()) => {
                let differs = |(row, count): &(&(String, String), &u64)| actual.rows.get(*row) != Some(*count);
                let extra = mirror.rows.iter().find(differs);
                let missing = actual.rows.keys().find(|row| !mirror.rows.contains_key(*row));
                self.world.fail(format!(
                    "the mirror built from the change feed of {} differs from its database at entry {}: extra row \
                     {extra:?}, missing row {missing:?}",
                    running.process.name, actual.index
                ));
            }
            Err(CatchUpError::MustRestart) => {
                self.world.counts.add("change feed mirrors rebuilt");
                mirror = actual;
            }
            Err(CatchUpError::NodeBehind) => {}
            Err(CatchUpError::InvalidFeed(reason)) => {
                let name = &running.process.name;
                self.world
                    .fail(format!("the row changes of {name} are invalid: {reason}"));
                mirror = actual;
            }
        }
        if self.rng.one_in(2) {
            self.saved = Some(mirror.clone());
        }
        self.mirror = Some(mirror);
    }
}

impl Mirror {
    /// Applies the change feed of `node` to the mirror, up to and including entry `through`. The node must have applied
    /// that entry.
    fn catch_up(&mut self, node: &Node, through: u64) -> Result<(), CatchUpError> {
        if through < self.index {
            return Err(CatchUpError::NodeBehind);
        }
        let mut reader = node.change_capture().log().read_after(self.index);
        // The webhook reads whole groups, and the change feed reads slices.
        if through.is_multiple_of(2) {
            reader.set_slice_bytes_max(1000);
        }
        let view = ChangeView::all();
        let unreadable = |error: std::io::Error| CatchUpError::InvalidFeed(error.to_string());
        while let Some(item) = reader.read_next(&view).map_err(unreadable)? {
            match item {
                ChangeItem::Gap { .. } => return Err(CatchUpError::MustRestart),
                ChangeItem::Group(group) if group.is_reset => return Err(CatchUpError::MustRestart),
                ChangeItem::Group(group) if view.find_omitted_table(&group).is_some() => {
                    return Err(CatchUpError::MustRestart);
                }
                ChangeItem::Group(group) => self.apply_change_group(&group).map_err(CatchUpError::InvalidFeed)?,
            }
        }
        if reader.position() != through {
            return Err(CatchUpError::InvalidFeed(format!(
                "the feed ends at entry {}, but the database is at entry {through}",
                reader.position()
            )));
        }
        self.index = through;
        Ok(())
    }

    fn apply_change_group(&mut self, group: &ChangeGroup) -> Result<(), String> {
        let index = group.index;
        if index <= self.index {
            return Err(format!("entry {index} arrived after entry {}", self.index));
        }
        for change in &group.changes {
            self.apply_change(group, change)
                .map_err(|reason| format!("entry {index}: {reason}"))?;
        }
        if !group.has_more {
            self.index = index;
        }
        Ok(())
    }

    fn apply_change(&mut self, group: &ChangeGroup, change: &Change) -> Result<(), String> {
        let table = group.tables.get(change.table as usize);
        let is_mirrored = |name: &str| name == probes::TABLE || MIRRORED_TABLES.contains(&name);
        let Some(table) = table.filter(|table| change.kind().is_row() && is_mirrored(&table.name)) else {
            return Ok(());
        };
        let row = |cells: &[Cell]| {
            let values = cells.iter().map(|cell| cell.value.as_ref());
            (table.name.clone(), format_row(values))
        };
        if change.kind() != ChangeKind::Insert {
            let before = row(&change.before);
            match self.rows.get_mut(&before) {
                None => return Err(format!("row {before:?} does not exist")),
                Some(1) => drop(self.rows.remove(&before)),
                Some(count) => *count -= 1,
            }
        }
        if change.kind() != ChangeKind::Delete {
            *self.rows.entry(row(&change.after)).or_default() += 1;
        }
        Ok(())
    }
}

fn format_row<'v>(values: impl Iterator<Item = Option<&'v Value>>) -> String {
    let null = Value::Text("NULL".to_owned());
    let format_value = |value: Option<&Value>| match value.unwrap_or(&null) {
        // Formatting large blobs byte by byte would take a sixth of the simulator's time.
        Value::Blob(bytes) => format!("Blob({} bytes, hash {:x})", bytes.len(), xxh3_64(bytes)),
        value => format!("{value:?}"),
    };
    let texts: Vec<String> = values.map(format_value).collect();
    texts.join(", ")
}

/// Reads the mirrored tables and the applied index from one snapshot of `node`.
fn read_mirror(node: &Node, plan: &SimPlan) -> Result<Mirror, String> {
    let mut tables = MIRRORED_TABLES.to_vec();
    tables.extend(plan.has_differences().then_some(probes::TABLE));
    let mut statements = vec![Statement::new("SELECT idx FROM sqlite_quorlite")];
    statements.extend(
        tables
            .iter()
            .map(|table| Statement::new(format!("SELECT * FROM {table}"))),
    );
    let mut results = sql::run_queries(node, &statements)?.into_iter();
    let index = match results.next().unwrap_or_default().first().and_then(|row| row.first()) {
        Some(Value::Integer(index)) => index.unsigned_abs(),
        other => return Err(format!("expected an applied index, got {other:?}")),
    };
    let mut rows = RowCounts::new();
    for (table, found) in tables.iter().zip(results) {
        for row in found {
            let text = format_row(row.iter().map(Some));
            *rows.entry(((*table).to_owned(), text)).or_default() += 1;
        }
    }
    Ok(Mirror { index, rows })
}
