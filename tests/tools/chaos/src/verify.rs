//! Verifies a round after all faults are healed. The cluster must recover, accept a write and converge, and the history
//! must pass the checkers.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use checkers::checker;
use checkers::history::FinalState;
use checkers::json::{integer_column, parse_list_items, parse_log_row, unsigned_column, values_by_id};
use checkers::workload::make_statement;

use crate::api::RETRY_INTERVAL;
use crate::consumer::ChangeFeedConsumer;
use crate::round::Round;
use crate::topology::NodeIndex;

/// Timeout for the cluster to become healthy and accept a write after all faults have ended.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

/// Minimum time between the end of the faults and the final write. It lets client requests that are still in flight
/// finish or time out.
const REQUEST_DRAIN_TIME: Duration = Duration::from_secs(3);

impl Round {
    /// Waits for the cluster to recover, reads every node's final state, and runs the checkers. Also checks that the
    /// copy that `consumer` built from the change feed matches the database.
    pub(crate) fn verify(&self, consumer: ChangeFeedConsumer) -> Result<()> {
        let suite = &self.suite;
        let begin = Instant::now();
        let deadline = begin + RECOVERY_TIMEOUT;
        suite.log_event("---", "verification");
        while !suite.is_healthy() {
            if suite.has_failed() {
                return Ok(());
            }
            if Instant::now() > deadline {
                suite.fail(format!(
                    "the cluster is not healthy {RECOVERY_TIMEOUT:?} after all faults were healed:\n{}",
                    suite.describe_cluster()
                ));
                return Ok(());
            }
            std::thread::sleep(RETRY_INTERVAL);
        }
        suite
            .counts
            .add_amount("ms to recover", u64::try_from(begin.elapsed().as_millis())?);
        suite
            .counts
            .record_max("longest recovery, ms", u64::try_from(begin.elapsed().as_millis())?);
        std::thread::sleep(REQUEST_DRAIN_TIME.saturating_sub(begin.elapsed()));
        let index = match suite.write_marker(deadline) {
            Ok(index) => index,
            Err(error) => {
                suite.fail(format!(
                    "the cluster accepted no write within {RECOVERY_TIMEOUT:?} after all faults were healed: \
                     {error:#}\n\
                     {}",
                    suite.describe_cluster()
                ));
                return Ok(());
            }
        };
        let states: Result<Vec<FinalState>> = (0..suite.nodes.len())
            .map(|node| self.read_final_state(node, index))
            .collect();
        let mut states = states.map_err(|error| error.context(suite.describe_cluster()))?;
        for (state, hash) in states.iter_mut().zip(self.wait_for_comparable_hashes(deadline)?) {
            state.hash = hash;
        }
        for violation in checker::check_history(&self.history.snapshot(), &states) {
            suite.fail(violation);
        }
        consumer.catch_up_and_verify(index)?;
        for node in suite.nodes.iter().filter(|node| node.has_blocked_entry()) {
            suite.fail(format!(
                "{} blocked a log entry because it suspected that the entry crashes the process, but every crash \
                 was injected by the suite",
                node.name
            ));
        }
        Ok(())
    }

    /// Reads this round's rows from `node`, after that node has applied the log entry at `index`.
    fn read_final_state(&self, node: NodeIndex, index: u64) -> Result<FinalState> {
        let first = self.client_id(0);
        let round_query = |sql: &str| make_statement(sql, &[first]);
        let statements = [
            round_query("SELECT client, sequence, kind, a, b FROM log WHERE client > ?"),
            round_query("SELECT id, n FROM counter WHERE id > ?"),
            round_query("SELECT id, balance FROM account WHERE id > ?"),
            round_query("SELECT (SELECT n FROM counted) - (SELECT count(*) FROM log WHERE client < ?)"),
            round_query("SELECT id, v FROM register WHERE id > ?"),
            round_query("SELECT id, items FROM list WHERE id > ?"),
        ];
        let results = self.suite.query_at_index(node, index, &statements)?;
        let results: [_; 6] = results.try_into().ok().context("unexpected number of results")?;
        let [rows, counters, accounts, counted, registers, lists] = results;
        Ok(FinalState {
            node: self.suite.nodes[node].name.clone(),
            rows: rows.iter().map(|row| parse_log_row(row)).collect(),
            counters: values_by_id(&counters),
            accounts: values_by_id(&accounts),
            registers: values_by_id(&registers),
            lists: lists
                .iter()
                .map(|row| (unsigned_column(row, 0), parse_list_items(row.get(1))))
                .collect(),
            trigger_row_count: counted.first().map_or(i64::MIN, |row| integer_column(row, 0)),
            hash: 0,
            ..FinalState::default()
        })
    }

    /// Returns each node's content hash, retrying until all nodes report a hash for the same applied index. Returns an
    /// error if that does not happen by `deadline`.
    fn wait_for_comparable_hashes(&self, deadline: Instant) -> Result<Vec<u64>> {
        loop {
            let samples: Option<Vec<(u64, u64)>> = (0..self.suite.nodes.len())
                .map(|node| self.suite.fetch_content_hash(node))
                .collect();
            let samples = samples.unwrap_or_default();
            if let Some((index, _)) = samples.first()
                && samples.iter().all(|(other, _)| other == index)
            {
                return Ok(samples.into_iter().map(|(_, hash)| hash).collect());
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "could not compare content hashes because the nodes did not reach the same applied index: {samples:?}"
            );
            std::thread::sleep(RETRY_INTERVAL);
        }
    }
}
