//! The history of a run: every client operation with its start time, end time and outcome.
//!
//! The history and the final contents of the nodes are the only inputs to the checkers.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

pub use crate::identifiers::{LogicalTime, WriteId};
use crate::linearizability::RegisterOperation;
use crate::lists::{ListTransaction, ObservedOutcome};
use crate::loads::RecordedLoad;

/// What a write does in addition to inserting its row into the workload's `log` table (a SQL table, not the Raft log).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Only inserts the row.
    Row,
    /// Adds one to a counter and returns the new value.
    Increment {
        /// The ID of the counter.
        counter: u64,
    },
    /// Transfers one unit between two accounts.
    Transfer {
        /// The source account.
        from: u64,
        /// The destination account.
        to: u64,
    },
    /// Debits every account and then fails in its last statement. The whole write, including its `log` row, must be
    /// rolled back.
    Failing,
}

/// The outcome of a write as its client observed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The write took effect.
    Acknowledged {
        /// The Raft log index of the write.
        index: u64,
        /// The value that an increment returned.
        value: Option<i64>,
    },
    /// The write did not take effect: it was rejected before it reached the Raft log, or a statement failed.
    Rejected,
    /// The write may or may not have taken effect.
    Unknown,
}

/// A write, including all of its retries.
#[derive(Debug, Clone)]
pub struct RecordedWrite {
    /// The write's unique ID.
    pub id: WriteId,
    /// What the write does in addition to inserting its row.
    pub effect: Effect,
    /// When the first attempt was sent.
    pub begin: LogicalTime,
    /// When the client received the final response or gave up.
    pub end: LogicalTime,
    /// The outcome that the client observed.
    pub outcome: Outcome,
}

/// A completed read and its results.
#[derive(Debug, Clone)]
pub struct RecordedRead {
    /// The node that served the read, for error messages.
    pub node: String,
    /// Whether the read must see all earlier acknowledged writes. If `false`, the read only has to see the earlier
    /// writes of its own client.
    pub is_linearizable: bool,
    /// The client whose rows were read.
    pub client: u64,
    /// When the request was sent.
    pub begin: LogicalTime,
    /// When the response was received.
    pub end: LogicalTime,
    /// The `sequence` values that the read returned from the `log` rows of `client`.
    pub rows: Vec<u64>,
    /// The value of each counter, by ID.
    pub counters: BTreeMap<u64, i64>,
    /// The sum of all account balances.
    pub balance_sum: i64,
}

/// The contents of a node at the end of a run.
#[derive(Debug, Clone, Default)]
pub struct FinalState {
    /// The node's name.
    pub node: String,
    /// The write ID and effect of each row in `log`.
    pub rows: Vec<(WriteId, Effect)>,
    /// The value of each counter, by ID.
    pub counters: BTreeMap<u64, i64>,
    /// The balance of each account, by ID.
    pub accounts: BTreeMap<u64, i64>,
    /// The value of each register, by ID.
    pub registers: BTreeMap<u64, i64>,
    /// The items of each list, by ID.
    pub lists: BTreeMap<u64, Vec<i64>>,
    /// The rows inserted by loads, as pairs of load number and row number.
    pub loaded: Vec<(u64, u64)>,
    /// The number of `log` rows according to the `log_counted` trigger, which counts inserts.
    pub trigger_row_count: i64,
    /// The hash of the node's database contents.
    pub hash: u64,
}

/// A content hash that a node reported.
#[derive(Debug, Clone)]
pub struct HashSample {
    /// The node's name.
    pub node: String,
    /// The applied index at which the hash was computed.
    pub index: u64,
    /// The content hash.
    pub hash: u64,
}

/// Records a history. Shared by all clients.
#[derive(Default)]
pub struct HistoryRecorder {
    inner: Mutex<RecordedHistory>,
}

/// The operations recorded during a run.
#[derive(Debug, Default, Clone)]
pub struct RecordedHistory {
    /// Writes that have completed or been abandoned.
    pub writes: Vec<RecordedWrite>,
    /// Reads that received a response.
    pub reads: Vec<RecordedRead>,
    /// Operations on registers.
    pub operations: Vec<RegisterOperation>,
    /// The list-append transactions (see the `lists` module).
    pub transactions: Vec<ListTransaction>,
    /// Loads, which are imports of database files or SQL dumps. Each load is recorded before it is sent.
    pub loads: Vec<RecordedLoad>,
    /// The content hashes that nodes reported during the run.
    pub samples: Vec<HashSample>,
    /// Clients that have recorded at least one write.
    pub clients: BTreeSet<u64>,
}

impl HistoryRecorder {
    /// Records a write.
    pub fn record_write(&self, write: RecordedWrite) {
        let mut inner = self.inner.lock();
        inner.clients.insert(write.id.client);
        inner.writes.push(write);
    }

    /// Records a read.
    pub fn record_read(&self, read: RecordedRead) {
        self.inner.lock().reads.push(read);
    }

    /// Records a register operation.
    pub fn record_operation(&self, operation: RegisterOperation) {
        self.inner.lock().operations.push(operation);
    }

    /// Records a list transaction.
    pub fn record_transaction(&self, transaction: ListTransaction) {
        self.inner.lock().transactions.push(transaction);
    }

    /// Records a load of `rows` rows that is about to be sent, and returns its number.
    pub fn begin_load(&self, rows: u64) -> u64 {
        let mut inner = self.inner.lock();
        let number = inner.loads.len() as u64 + 1;
        inner.loads.push(RecordedLoad {
            number,
            rows,
            outcome: ObservedOutcome::Unknown,
        });
        number
    }

    /// Records the outcome of a load.
    pub fn finish_load(&self, number: u64, outcome: ObservedOutcome) {
        if let Some(load) = self.inner.lock().loads.iter_mut().find(|load| load.number == number) {
            load.outcome = outcome;
        }
    }

    /// Records a content hash.
    pub fn record_hash_sample(&self, sample: HashSample) {
        self.inner.lock().samples.push(sample);
    }

    /// Returns a copy of everything recorded so far.
    pub fn snapshot(&self) -> RecordedHistory {
        self.inner.lock().clone()
    }
}
