//! Keeps a copy of the database by the stream of row changes, while everything goes wrong.
//!
//! ```text
//!  what some node holds ──► copy ◄── the changes after its entry, from any node
//!                            │ └───► is it what that node holds at the same entry?
//!                            └─ the consumer is killed: it goes on from what it had saved
//! ```
//!
//! A change must fit the copy: a row that is changed or deleted is there as it was. So a change that is missing, comes twice
//! or is out of order is found at once. After a gap or a reset the consumer begins anew, as the stream demands.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use command::changes::{Change, ChangeGroup, ChangeKind};
use command::entry::SettingsChange;
use command::request::{Cell, Kind, OutcomeKind, Statement, Value};
use http::json::changes::View;
use mutation::Mutation;
use service::HeldMemory;
use store::Node;
use store::apply::changes::reader::Kept;

use crate::chance::Chance;
use crate::machine::Running;
use crate::plan::Workload;
use crate::sql;
use crate::world::World;

/// The tables of the copy.
const TABLES: [&str; 8] = [
    "log", "counter", "account", "register", "list", "counted", "loaded", "bulk",
];

/// About one look in this many finds the consumer killed since the last one.
const KILLED_ONE_IN: u64 = 5;

/// About one look in this many switches off that changes are captured, until the next look.
const UNCAPTURED_ONE_IN: u64 = 40;

/// Maximum time for the entry that switches it.
const SWITCH_MAX: Duration = Duration::from_secs(2);

/// Fills a table that [`DELETE_STEPS`] can empty at once, and not row by row as SQLite does while changes are captured.
const FILL: [&str; 2] = [
    "CREATE TABLE IF NOT EXISTS emptied(a INTEGER PRIMARY KEY)",
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<3000) INSERT OR IGNORE INTO emptied SELECT i FROM n",
];

/// The budget of the DELETE.
const DELETE_STEPS: u64 = 4096;

/// Rows as text, by table, each with its number.
type Rows = BTreeMap<(String, String), u64>;

/// The state of the consumer.
#[derive(Clone)]
struct Copy {
    /// The last entry whose changes are in it.
    index: u64,
    rows: Rows,
}

/// A consumer of the stream.
pub struct Consumer {
    world: Arc<World>,
    chance: Chance,
    /// The cluster that it follows: one that was recovered may have lost what others never knew.
    cluster: u64,
    copy: Option<Copy>,
    /// The state that survives the end of the process.
    saved: Option<Copy>,
}

/// The reason why a copy cannot follow a node.
enum Stop {
    /// The consumer has to begin anew.
    Anew,
    /// The node has less than the copy, or cannot be read.
    NotNow,
    /// The stream is wrong.
    Wrong(String),
}

impl Consumer {
    /// The consumer of a world.
    pub fn new(world: Arc<World>) -> Consumer {
        let chance = Chance::new(world.plan.seed, "consumer");
        Consumer {
            world,
            chance,
            cluster: 0,
            copy: None,
            saved: None,
        }
    }

    /// Follows one node after the other until the chaos ends.
    pub async fn run(mut self) -> Consumer {
        // Where another guard is missing, its own checker must see it.
        let is_wanted = self.world.plan.is_mended || mutation::is(Mutation::KeepUndoneChanges);
        while is_wanted && self.world.plan.workload == Workload::Mixed && self.world.is_chaotic() {
            let pause = self.chance.millis(50, 700);
            tokio::time::sleep(pause).await;
            self.switch().await;
            let machine = self.chance.index(self.world.machines.len());
            if let Some(running) = self.world.machines[machine].running() {
                self.look(&running);
            }
        }
        self
    }

    /// Follows every node once more, after all is healed.
    pub fn finish(mut self) {
        if self.copy.is_none() {
            return;
        }
        for machine in 0..self.world.machines.len() {
            if let Some(running) = self.world.machines[machine].running() {
                self.look(&running);
            }
        }
    }

    /// Has changes captured, or for a while not.
    async fn switch(&mut self) {
        let Some((_, leader)) = self.world.leader() else { return };
        let is_on = !self.chance.one_in(UNCAPTURED_ONE_IN);
        if leader.node.captures_changes() != is_on {
            let change = SettingsChange {
                captures_changes: Some(is_on),
                ..SettingsChange::default()
            };
            // It is tried again.
            let _ = leader.node.change_settings(change, SWITCH_MAX).await;
            self.delete_near_budget(&leader.node).await;
        }
    }

    /// Empties a table, which succeeds only while no changes are captured. Replicas differ unless all switch at the same entry.
    async fn delete_near_budget(&self, leader: &Node) {
        let fill = leader.stamp(FILL.map(Statement::new).to_vec(), Kind::Execute, true);
        if leader.write(fill, SWITCH_MAX).await.is_err() {
            return;
        }
        let mut delete = leader.stamp(vec![Statement::new("DELETE FROM emptied")], Kind::Execute, true);
        delete.steps_max = DELETE_STEPS;
        let Ok(reply) = leader.write(delete, SWITCH_MAX).await else {
            return;
        };
        match reply.outcomes.first().and_then(|outcome| outcome.kind.as_ref()) {
            Some(OutcomeKind::Changes(_)) => self.world.counts.add("deletes within their budget"),
            Some(OutcomeKind::Error(text)) if text == "execute timeout" => {
                self.world.counts.add("deletes beyond their budget")
            }
            _ => {}
        }
    }

    fn look(&mut self, running: &Running) {
        let status = running.node.status();
        // Nobody could say what a copy of a wrong database should hold.
        if self.world.was_damaged() || status.soundness.quarantine.is_some() || !running.node.captures_changes() {
            (self.copy, self.saved) = (None, None);
            return;
        }
        if status.cluster != self.cluster {
            (self.cluster, self.copy, self.saved) = (status.cluster, None, None);
        }
        if self.chance.one_in(KILLED_ONE_IN) {
            self.copy = self.saved.clone();
        }
        let held = hold(&running.node);
        let Ok(held) = held.map_err(|error| self.world.trace.line("copy", error)) else {
            return;
        };
        let Some(mut copy) = self.copy.take() else {
            self.copy = Some(held);
            return;
        };
        match copy.follow(&running.node, held.index) {
            Ok(()) if copy.rows == held.rows => self.world.counts.add("followed copies"),
            Ok(()) => {
                let differs = |(row, count): &(&(String, String), &u64)| held.rows.get(*row) != Some(*count);
                let more = copy.rows.iter().find(differs);
                let lacks = held.rows.keys().find(|row| !copy.rows.contains_key(*row));
                self.world.fail(format!(
                    "a copy that follows {} differs at entry {}: {more:?}, {lacks:?}",
                    running.life.name, held.index
                ));
            }
            Err(Stop::Anew) => {
                self.world.counts.add("copies begun anew");
                copy = held;
            }
            Err(Stop::NotNow) => {}
            Err(Stop::Wrong(why)) => {
                let name = &running.life.name;
                self.world.fail(format!("the row changes of {name} are wrong: {why}"));
                copy = held;
            }
        }
        if self.chance.one_in(2) {
            self.saved = Some(copy.clone());
        }
        self.copy = Some(copy);
    }
}

impl Copy {
    /// Applies the changes that `node` keeps, through entry `through`, which it has applied.
    fn follow(&mut self, node: &Node, through: u64) -> Result<(), Stop> {
        if through < self.index {
            return Err(Stop::NotNow);
        }
        let mut reader = node.changes().read_after(self.index);
        let (view, mut memory) = (View::all(), HeldMemory::default());
        let unreadable = |error: std::io::Error| Stop::Wrong(error.to_string());
        while let Some(kept) = reader.read_next(&view, &mut memory).map_err(unreadable)? {
            match kept {
                Kept::Gap { .. } => return Err(Stop::Anew),
                Kept::Group(group) if group.is_reset => return Err(Stop::Anew),
                Kept::Group(group) => self.apply(&group).map_err(Stop::Wrong)?,
            }
        }
        if reader.position() != through {
            return Err(Stop::Wrong(format!(
                "they end at entry {}, and the database at {through}",
                reader.position()
            )));
        }
        self.index = through;
        Ok(())
    }

    fn apply(&mut self, group: &ChangeGroup) -> Result<(), String> {
        let index = group.index;
        if index <= self.index {
            return Err(format!("entry {index} comes after {}", self.index));
        }
        for change in &group.changes {
            self.change(group, change)
                .map_err(|why| format!("entry {index}: {why}"))?;
        }
        if !group.has_more {
            self.index = index;
        }
        Ok(())
    }

    fn change(&mut self, group: &ChangeGroup, change: &Change) -> Result<(), String> {
        let table = group.tables.get(change.table as usize);
        let Some(table) = table.filter(|table| TABLES.contains(&table.name.as_str())) else {
            return Ok(());
        };
        let row = |cells: &[Cell]| {
            let values = cells.iter().map(|cell| cell.value.as_ref());
            (table.name.clone(), row_text(values))
        };
        if change.kind() != ChangeKind::Insert {
            let before = row(&change.before);
            match self.rows.get_mut(&before) {
                None => return Err(format!("{before:?} is not there")),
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

fn row_text<'v>(values: impl Iterator<Item = Option<&'v Value>>) -> String {
    let null = Value::Text("NULL".to_owned());
    let texts: Vec<String> = values.map(|value| format!("{:?}", value.unwrap_or(&null))).collect();
    texts.join(", ")
}

/// Reads what `node` holds, with the entry that this shows.
fn hold(node: &Node) -> Result<Copy, String> {
    let mut statements = vec![Statement::new("SELECT idx FROM sqlite_quorlite")];
    statements.extend(TABLES.map(|table| Statement::new(format!("SELECT * FROM {table}"))));
    let mut results = sql::read(node, &statements)?.into_iter();
    let index = match results.next().unwrap_or_default().first().and_then(|row| row.first()) {
        Some(Value::Integer(index)) => index.unsigned_abs(),
        other => return Err(format!("no index but {other:?}")),
    };
    let mut rows = Rows::new();
    for (table, found) in TABLES.iter().zip(results) {
        for row in found {
            let text = row_text(row.iter().map(Some));
            *rows.entry(((*table).to_owned(), text)).or_default() += 1;
        }
    }
    Ok(Copy { index, rows })
}
