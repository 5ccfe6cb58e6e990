//! Runs one round: clients run their workload under faults, then all faults are healed and the history is checked.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use checkers::history::HistoryRecorder;
use checkers::workload::{self, IdBase, make_statement};
use protocol::request::Statement;

use crate::client;
use crate::consumer::ChangeFeedConsumer;
use crate::nemesis::FaultInjector;
use crate::plan::RoundPlan;
use crate::suite::FaultSuite;

/// Timeout for the cluster to form and accept the first write of a round.
const FIRST_WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// Size of the ID range that each round uses for its clients, counters and lists.
const IDS_PER_ROUND: u64 = 1000;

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
    pub fn run(self: &Arc<Round>, duration: Duration) -> Result<()> {
        self.suite.log_event(
            "---",
            &format!("round {}, seed {}, {:?}", self.number, self.seed, self.plan),
        );
        let initial_index = self.prepare_database().context("could not prepare the round")?;
        if self.plan.bypasses_proxy {
            self.suite.topology.set_proxy_bypass(true)?;
        }
        let consumer = self.run_workload(duration, initial_index)?;
        if self.plan.bypasses_proxy {
            self.suite.topology.set_proxy_bypass(false)?;
        }
        if !self.suite.has_failed() {
            self.verify(consumer)?;
        }
        Ok(())
    }

    /// Inserts this round's initial rows and deletes the rows of old rounds. Returns the log index of the last write.
    fn prepare_database(&self) -> Result<u64> {
        let deadline = Instant::now() + FIRST_WRITE_TIMEOUT;
        self.suite.write_with_retry(&workload::schema_statements(), deadline)?;
        if let Some(past) = self.number.checked_sub(2) {
            let mut statements: Vec<Statement> = [
                "log WHERE client",
                "counter WHERE id",
                "account WHERE id",
                "register WHERE id",
                "list WHERE id",
            ]
            .iter()
            .map(|rows| {
                make_statement(
                    &format!("DELETE FROM {rows} < ?"),
                    &[past * IDS_PER_ROUND + IDS_PER_ROUND],
                )
            })
            .collect();
            statements.push(Statement::new("UPDATE counted SET n = (SELECT count(*) FROM log)"));
            statements.push(Statement::new("DELETE FROM bulk"));
            self.suite.write_with_retry(&statements, deadline)?;
        }
        self.suite
            .write_with_retry(&self.id_base().initial_row_statements(), deadline)
    }

    /// Runs the clients and the fault injector for `duration`, then heals all faults. Returns the change feed consumer
    /// for the final check.
    fn run_workload(self: &Arc<Round>, duration: Duration, initial_index: u64) -> Result<ChangeFeedConsumer> {
        self.is_injecting_faults.store(true, Ordering::Relaxed);
        let mut threads = Vec::new();
        for number in 1..=self.plan.clients {
            let round = self.clone();
            let id = self.client_id(number);
            threads.push(std::thread::Builder::new().spawn(move || client::run(&round, id, initial_index))?);
        }
        let consumer = ChangeFeedConsumer::new(self.clone());
        let consumer = std::thread::Builder::new().spawn(move || consumer.run())?;
        let end = Instant::now() + duration;
        let mut nemesis = FaultInjector::new(self.clone());
        while Instant::now() < end && self.is_injecting_faults() {
            nemesis.inject_next_fault(end);
        }
        self.is_injecting_faults.store(false, Ordering::Relaxed);
        nemesis.heal_all();
        for thread in threads {
            if thread.join().is_err() {
                self.suite.fail("a client panicked".to_owned());
            }
        }
        consumer
            .join()
            .map_err(|_| anyhow::anyhow!("the change feed consumer panicked"))
    }
}
