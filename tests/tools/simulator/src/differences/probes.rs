//! A *probe* is an INSERT of random numbers whose seed the simulator chooses for each execution.
//!
//! The seed is a hash of the probe's ID and a *variant*. For example, if the probe differs on machine `n2`, its variant
//! is "n2" there and empty everywhere else. A replay of the log archive gets the variant of the leader that logged it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use mutation::differences::DifferenceSource;
use parking_lot::Mutex;
use protocol::request::{Statement, Value};
use store::Node;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::machine::{Machine, RunningNode};
use crate::sql;
use crate::world::World;

/// The table to which probes write. It exists only in runs with differences.
pub const TABLE: &str = "probe";

/// Creates [`TABLE`].
pub const SCHEMA_SQL: &str = "CREATE TABLE IF NOT EXISTS probe(id INTEGER NOT NULL, value INTEGER NOT NULL)";

/// Every probe starts with this text, which is followed by its ID.
const SQL_PREFIX: &str = "INSERT INTO probe SELECT ";

/// Where a probe has another result than on the leader that logs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// On one write connection of one follower, so a second try succeeds.
    FollowerConnection,
    /// On one follower's machine.
    Follower,
    /// On all machines but the leader's. These agree with each other, so they are a majority.
    Leader,
    /// On all machines but the leader's, each in its own way.
    EveryNode,
    /// In every process that starts later, so a node can differ from its own earlier result.
    Restart,
    /// In every process but the leader's.
    EveryProcess,
}

impl Scope {
    /// Returns the name under which an acknowledged probe is counted.
    pub fn event_name(self) -> &'static str {
        match self {
            Scope::FollowerConnection => "differences per connection",
            Scope::Follower | Scope::Leader | Scope::EveryNode => "differences per node",
            Scope::Restart | Scope::EveryProcess => "differences per restart",
        }
    }
}

/// What differs between the results of a probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// The stored values, which change only the row hash.
    OtherValues,
    /// The values in a RETURNING clause, which also change the running effect hash.
    OtherReturnedRows,
    /// The number of rows, which also changes the counters that later entries can store.
    OtherRowCount,
    /// The number of rows, in an interactive transaction. An override drops that transaction.
    Transaction,
}

/// Returns the statement of the probe `id`.
pub fn format_sql(id: u64, shape: Shape) -> String {
    let rest = match shape {
        Shape::OtherValues => "",
        Shape::OtherReturnedRows => " RETURNING value",
        Shape::OtherRowCount | Shape::Transaction => {
            " FROM json_each('[0,0,0,0,0,0,0,0]') WHERE key = 0 OR (random() + key) % 2"
        }
    };
    // The values are small enough to be summed.
    format!("{SQL_PREFIX}{id}, random() >> 8{rest}")
}

/// The sum of the values that each probe has stored, by probe ID.
pub type ProbeRows = BTreeMap<u64, i64>;

/// Reads the rows that `node` has published.
pub fn read_rows(node: &Node) -> Result<ProbeRows, String> {
    let query = Statement::new("SELECT id, sum(value) FROM probe GROUP BY id");
    let mut rows = ProbeRows::new();
    for row in sql::run_queries(node, &[query])?.into_iter().flatten() {
        let [Value::Integer(id), Value::Integer(sum)] = row[..] else {
            return Err(format!("unexpected row {row:?}"));
        };
        rows.insert(id.unsigned_abs(), sum);
    }
    Ok(rows)
}

/// A process, as identified by its data directory.
#[derive(Clone, PartialEq, Eq)]
struct ProcessId {
    machine: String,
    /// See [`SimProcess::name`](crate::process::SimProcess::name).
    name: String,
}

/// The state of the connection on which a [`Scope::FollowerConnection`] differs.
#[derive(PartialEq, Eq)]
enum FaultyConnection {
    /// The follower has not executed the probe yet.
    NotChosen,
    /// The current write connection of this process.
    Open(String),
    Closed,
}

struct Probe {
    scope: Scope,
    leader: ProcessId,
    /// The name of the follower's machine, for the scopes that affect only one follower.
    follower: String,
    /// The names of the processes that were running when the probe was sent.
    running: Vec<String>,
    connection: FaultyConnection,
    /// The leader's applied index when the probe was sent.
    after_index: u64,
    /// The index of the probe's entry, if it has been acknowledged.
    index: Option<u64>,
}

impl Probe {
    /// Returns the variant that `process` executes.
    fn choose_variant<'p>(&mut self, process: &'p ProcessId) -> &'p str {
        let is_follower = process.machine == self.follower;
        match self.scope {
            Scope::FollowerConnection if is_follower => {
                if self.connection == FaultyConnection::NotChosen {
                    self.connection = FaultyConnection::Open(process.name.clone());
                }
                let is_faulty = matches!(&self.connection, FaultyConnection::Open(name) if *name == process.name);
                if is_faulty { &process.name } else { "" }
            }
            Scope::Follower if is_follower => &process.machine,
            Scope::Leader if process.machine == self.leader.machine => &process.machine,
            Scope::EveryNode => &process.machine,
            Scope::Restart if !self.running.contains(&process.name) => &process.name,
            Scope::EveryProcess => &process.name,
            Scope::FollowerConnection | Scope::Follower | Scope::Leader | Scope::Restart => "",
        }
    }
}

/// All probes of a run. A probe's ID is its position.
pub struct Probes {
    /// The directory that contains the machines' directories.
    root: PathBuf,
    probes: Mutex<Vec<Probe>>,
}

impl Probes {
    /// Creates an empty list for the machines under `root`.
    pub fn new(root: &Path) -> Probes {
        Probes {
            root: root.to_owned(),
            probes: Mutex::default(),
        }
    }

    /// Adds a probe that is about to be sent to `leader`, and returns its ID.
    pub fn add(&self, world: &World, scope: Scope, leader: &RunningNode, follower: &Machine) -> u64 {
        let running = world.machines.iter().filter_map(Machine::running);
        let probe = Probe {
            scope,
            leader: ProcessId {
                machine: leader.node.peer().name.clone(),
                name: leader.process.name.clone(),
            },
            follower: follower.name.clone(),
            running: running.map(|running| running.process.name.clone()).collect(),
            connection: FaultyConnection::NotChosen,
            after_index: leader.node.applied(),
            index: None,
        };
        let mut probes = self.probes.lock();
        probes.push(probe);
        probes.len() as u64 - 1
    }

    /// Records that the probe `id` has committed as entry `index`.
    pub fn record_acknowledgment(&self, id: u64, index: u64) {
        self.probes.lock()[id as usize].index = Some(index);
    }

    /// Returns the ID and the index of each probe that has been acknowledged.
    pub fn list_acknowledged(&self) -> Vec<(u64, u64)> {
        let probes = self.probes.lock();
        let indexes = (0..).zip(probes.iter());
        indexes.filter_map(|(id, probe)| Some((id, probe.index?))).collect()
    }

    /// Returns whether no probe has been sent.
    pub fn is_empty(&self) -> bool {
        self.probes.lock().is_empty()
    }

    /// Returns whether entry `index` may be a probe that still differs in a second try.
    pub fn may_block_at(&self, index: u64) -> bool {
        self.probes.lock().iter().any(|probe| {
            let may_be_entry = probe.index.map_or(index > probe.after_index, |own| own == index);
            may_be_entry && probe.scope != Scope::FollowerConnection
        })
    }

    /// Returns the process that owns the database at `path`, which starts with e.g. `n2/5`.
    fn find_process(&self, path: &Path) -> Option<ProcessId> {
        let mut parts = path.strip_prefix(&self.root).ok()?.iter();
        let machine = parts.next()?.to_str()?;
        let start: u64 = parts.next()?.to_str()?.parse().ok()?;
        Some(ProcessId {
            machine: machine.to_owned(),
            name: format!("{machine}.{start}"),
        })
    }
}

impl DifferenceSource for Probes {
    fn seed_for(&self, path: &Path, sql: &str) -> Option<u64> {
        let (id, _) = sql.strip_prefix(SQL_PREFIX)?.split_once(',')?;
        let id: usize = id.parse().ok()?;
        let mut probes = self.probes.lock();
        let probe = probes.get_mut(id)?;
        let process = self.find_process(path).unwrap_or_else(|| probe.leader.clone());
        Some(xxh3_64_with_seed(probe.choose_variant(&process).as_bytes(), id as u64))
    }

    fn on_reopen(&self, path: &Path) {
        let Some(process) = self.find_process(path) else { return };
        let reopened = FaultyConnection::Open(process.name);
        for probe in self.probes.lock().iter_mut() {
            if probe.connection == reopened {
                probe.connection = FaultyConnection::Closed;
            }
        }
    }
}
