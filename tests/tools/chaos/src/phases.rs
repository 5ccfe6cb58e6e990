//! Runs one round: clients run their workload under faults, then all faults are healed and the history is checked.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use checkers::workload::{self, make_statement};
use protocol::request::Statement;

use crate::client;
use crate::consumer::ChangeFeedConsumer;
use crate::nemesis::FaultInjector;
use crate::round::{IDS_PER_ROUND, Round};

/// Timeout for the cluster to form and accept the first write of a round.
const FIRST_WRITE_TIMEOUT: Duration = Duration::from_secs(60);

impl Round {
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
        for node in &self.suite.nodes {
            if let Some(alarm) = node.find_alarm() {
                self.suite.fail(format!("{} logged: {alarm}", node.name));
            }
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
        self.set_injecting_faults(true);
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
        self.set_injecting_faults(false);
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
