//! The state of one round, which its clients, its change feed consumer and its fault injector share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use checkers::history::HistoryRecorder;
use checkers::workload::IdBase;

use crate::plan::RoundPlan;
use crate::suite::FaultSuite;

/// Size of the ID range that each round uses for its clients, counters and lists.
pub const IDS_PER_ROUND: u64 = 1000;

/// One cycle of fault injection, recovery and checking.
pub struct Round {
    /// The suite that the round belongs to.
    pub suite: Arc<FaultSuite>,
    /// The round number, starting at 1.
    pub number: u64,
    /// The random seed. It determines the choice of faults and client operations, but not their exact timing.
    pub seed: u64,
    /// The fault plan, generated from the seed.
    pub plan: RoundPlan,
    /// The clients' operations and their outcomes.
    pub history: HistoryRecorder,
    is_injecting_faults: AtomicBool,
}

impl Round {
    /// Creates a round without starting it.
    pub fn new(suite: Arc<FaultSuite>, number: u64, seed: u64, plan: RoundPlan) -> Arc<Round> {
        Arc::new(Round {
            suite,
            number,
            seed,
            plan,
            history: HistoryRecorder::default(),
            is_injecting_faults: AtomicBool::new(false),
        })
    }

    /// Returns the offset that is added to the IDs of this round's rows, which keeps them separate from the rows of
    /// other rounds.
    pub fn id_base(&self) -> IdBase {
        IdBase(self.number * IDS_PER_ROUND)
    }

    /// Returns the ID of this round's `number`-th client.
    pub fn client_id(&self, number: u64) -> u64 {
        self.number * IDS_PER_ROUND + number
    }

    /// Returns whether the fault phase is still running.
    pub fn is_injecting_faults(&self) -> bool {
        self.is_injecting_faults.load(Ordering::Relaxed) && !self.suite.has_failed()
    }

    /// Runs the round and reports violations to the suite. Returns an error if the round cannot continue.
    pub fn set_injecting_faults(&self, is_injecting_faults: bool) {
        self.is_injecting_faults.store(is_injecting_faults, Ordering::Relaxed);
    }
}
