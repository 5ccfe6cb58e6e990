//! Keeps the query planner's statistics current (`-auto-optimize-int`).
//!
//! The leader checks them after its election, at every interval, and after any node has received `PRAGMA optimize`. It
//! finds the stale indexes on a reader ([`sqlite::planner_statistics`]), and proposes one entry for each, so that other
//! writes wait for at most one index. The statistics themselves are the only state, so a new leader simply continues.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::entry::{Command, CommandAction};
use sqlite::planner_statistics::{IndexSurvey, StaleIndex};
use sqlite::{QueryCancelToken, SnapshotLimits};
use tokio::time::{Instant, sleep};
use tracing::info;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::Runner;
use crate::error::{Error, error_chain};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::member::{Leadership, NodeId};
use crate::node::components::Components;
use crate::node::proposal_queue::WriteOptions;
use crate::node::tasks::spawner::Task;
use crate::node::write_lock::{WriteAccess, WriteLock};
use crate::node::writer::Writer;
use crate::problems::{Finding, ProblemKind, Reporter};
use crate::raft::RaftNode;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long one index may block other writes. Many clients wait five seconds for a lock.
const BLOCKING_TIME_MAX: Duration = Duration::from_secs(4);

/// The expected speed of an analysis, which is a second per GB.
const ANALYZED_BYTES_PER_US: u64 = 1000;

/// The delay before a failed analysis is repeated begins at one interval, and grows by this factor up to the maximum.
const RETRY_DELAY_FACTOR: u32 = 4;
const RETRY_DELAY_MAX: Duration = Duration::from_hours(24);

/// After a survey, the task rests this many times as long. Applications run `PRAGMA optimize` for every connection.
const REST_FACTOR: u32 = 10;

pub(super) struct PlannerStatistics {
    config: Arc<Config>,
    raft_node: Arc<RaftNode>,
    health: Arc<ReplicaHealth>,
    databases: Arc<Databases>,
    executor: Executor,
    write_lock: Arc<WriteLock>,
    writer: Writer,
    runner: Runner,
    reporter: Reporter,
    /// `None` if a check is due.
    last_check: Option<LastCheck>,
    /// The latest count of `PRAGMA optimize` from each member.
    request_counts: BTreeMap<NodeId, u64>,
    /// The indexes that could not be analyzed, by name.
    failures: BTreeMap<String, FailedAnalysis>,
    /// While a problem is reported, the index of the last schema change before the check. A manual ANALYZE or a DROP
    /// INDEX then ends the problem promptly.
    reported_at_schema: Option<u64>,
}

#[derive(Clone, Copy)]
struct LastCheck {
    term: u64,
    at: Instant,
}

struct FailedAnalysis {
    reason: String,
    at: Instant,
    retry_delay: Duration,
}

/// Ends a survey when the node stops.
struct CancelOnDrop(QueryCancelToken);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

impl Task for PlannerStatistics {
    /// Returns immediately if the interval is zero.
    async fn run(&mut self) {
        while !self.config.analyze_interval.is_zero() {
            sleep(POLL_INTERVAL).await;
            let is_restoring = self.writer.check_not_restoring().is_err();
            if self.take_requests() || is_restoring {
                self.last_check = None;
            }
            match self.raft_node.leader_term(Leadership::Current) {
                None => self.reporter.report(None),
                Some(term) if !is_restoring && self.is_due(term) => self.check_and_report(term).await,
                Some(_) => {}
            }
        }
    }
}

impl PlannerStatistics {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        // The first leader of a new cluster has an empty database.
        let is_empty = *components.state.applied.borrow() == 0;
        Self {
            config: components.config.clone(),
            raft_node: components.consensus.node.clone(),
            health: components.health.clone(),
            databases: components.databases.clone(),
            executor: components.executor.clone(),
            write_lock: components.write_lock.clone(),
            writer,
            runner: components.environment.runner,
            reporter: components.problems.add_reporter(),
            last_check: is_empty.then(|| LastCheck {
                term: 1,
                at: Instant::now(),
            }),
            request_counts: BTreeMap::new(),
            failures: BTreeMap::new(),
            reported_at_schema: None,
        }
    }

    /// Returns whether any member has received `PRAGMA optimize` since the last call.
    fn take_requests(&mut self) -> bool {
        let peers = self.health.peers();
        let own_count = self.databases.options().optimize_requests.load(Ordering::Relaxed);
        let reported = peers.reports.iter().map(|(id, report)| (*id, report.optimize_requests));
        let counts = reported.chain([(self.raft_node.id(), own_count)]).collect();
        let previous = std::mem::replace(&mut self.request_counts, counts);
        self.request_counts
            .iter()
            .any(|(id, count)| *count > 0 && previous.get(id) != Some(count))
    }

    fn is_due(&self, term: u64) -> bool {
        let applier = &self.raft_node.state.applier;
        if self.health.is_quarantined() {
            return false;
        }
        let is_outdated = |last: LastCheck| last.term != term || last.at.elapsed() >= self.config.analyze_interval;
        self.last_check.is_none_or(is_outdated)
            || self
                .reported_at_schema
                .is_some_and(|index| index != applier.schema_changed_index())
    }

    async fn check_and_report(&mut self, term: u64) {
        self.wait_for_earlier_writes().await;
        let started_at = Instant::now();
        self.last_check = Some(LastCheck { term, at: started_at });
        let schema = self.raft_node.state.applier.schema_changed_index();
        let surveyed = self.survey(IndexSurvey::find_stale_indexes).await;
        let rest = (started_at.elapsed() * REST_FACTOR).min(self.config.analyze_interval);
        let findings = match surveyed {
            Ok(indexes) => self.analyze_all(term, indexes).await,
            Err(error) => {
                let description = format!("could not check the statistics: {}", error_chain(&error));
                vec![Finding::new(ProblemKind::StatisticsOutdated, description)]
            }
        };
        self.reported_at_schema = (!findings.is_empty()).then_some(schema);
        self.reporter.report(findings);
        sleep(rest).await;
    }

    /// Waits for the write or the transaction that contains `PRAGMA optimize`, e.g. at the end of a migration.
    async fn wait_for_earlier_writes(&self) {
        drop(self.write_lock.wait_for_permit().await);
        if let Ok(Some(index)) = self
            .executor
            .run(|applier| applier.publisher().last_pending_index())
            .await
        {
            // If the write is not committed in time, a later check covers it.
            let _ = self.raft_node.wait_applied(index, self.config.apply_timeout).await;
        }
    }

    /// Runs `work` on a new snapshot, at a low priority.
    async fn survey<T: Send + 'static>(
        &self,
        work: impl FnOnce(&IndexSurvey) -> Result<T, sqlite::Error> + Send + 'static,
    ) -> Result<T, Error> {
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let limits = SnapshotLimits {
            age_max: Duration::MAX,
            cancel: cancel.0.clone(),
        };
        let databases = self.databases.clone();
        let surveying = self.runner.run_low_priority(move || {
            let claim = databases.budget.claim_for_scan(limits.cancel.clone());
            claim.pin_wal(&databases.current(), "a check of the planner statistics");
            work(&IndexSurvey::open(&databases.readers(), limits)?)
        });
        Ok(surveying.await??)
    }

    /// Analyzes `indexes`, and returns a finding for each index that remains stale.
    async fn analyze_all(&mut self, term: u64, indexes: Vec<StaleIndex>) -> Vec<Finding> {
        let mut earlier_failures = std::mem::take(&mut self.failures);
        let mut findings = Vec::new();
        for index in indexes {
            if self.raft_node.leader_term(Leadership::Current) != Some(term) {
                self.last_check = None;
                break;
            }
            let failure = match earlier_failures.remove(&index.name) {
                Some(earlier) if earlier.at.elapsed() < earlier.retry_delay => earlier,
                earlier => {
                    let Err(reason) = self.analyze(index.clone()).await else {
                        continue;
                    };
                    let delay = earlier.map_or(self.config.analyze_interval, |earlier| {
                        earlier.retry_delay * RETRY_DELAY_FACTOR
                    });
                    FailedAnalysis {
                        reason,
                        at: Instant::now(),
                        retry_delay: delay.min(RETRY_DELAY_MAX),
                    }
                }
            };
            let description = format!(
                "could not analyze index {} of table {}: {}",
                index.name, index.table, failure.reason
            );
            findings.push(Finding::new(ProblemKind::StatisticsOutdated, description).with_subject(&index.name));
            self.failures.insert(index.name, failure);
        }
        findings
    }

    /// Analyzes an index on all nodes if its statistics are indeed stale. Returns the reason if that fails.
    async fn analyze(&self, found: StaleIndex) -> Result<(), String> {
        let time_max = BLOCKING_TIME_MAX
            .min(self.config.apply_timeout / 2)
            .min(self.writer.execution_time_max(&[], None));
        let too_large = format!(
            "it has about {} MB, and would block writes for too long",
            found.bytes.div_ceil(1_000_000)
        );
        if Duration::from_micros(found.bytes / ANALYZED_BYTES_PER_US) > time_max {
            return Err(too_large);
        }
        let confirmed = self.survey(move |survey| survey.confirm(&found)).await;
        let Some(index) = confirmed.map_err(|error| error_chain(&error))? else {
            return Ok(());
        };
        let command = Arc::new(Command::new(Some(CommandAction::Write(index.make_request()))));
        let options = WriteOptions {
            execution_time_max: time_max,
            ..WriteOptions::default()
        };
        let access = WriteAccess {
            permit: Some(self.write_lock.wait_for_permit().await),
            ..WriteAccess::default()
        };
        let started_at = Instant::now();
        let deadline = started_at + self.config.apply_timeout;
        let reply = match self.writer.submit(command, options, deadline, access).await.0 {
            Ok(reply) => reply,
            Err(Error::WriteTimeout) => return Err(too_large),
            // The next check, on this node or on the next leader, finds the index again.
            Err(Error::NotLeader { .. } | Error::LeadershipLost | Error::TransferInProgress) => return Ok(()),
            Err(error) => return Err(error_chain(&error)),
        };
        if let Some(failure) = reply.error {
            return Err(failure.message);
        }
        if let Some(error) = reply.outcomes.iter().find_map(|outcome| outcome.error()) {
            return Err(error.message.clone());
        }
        let elapsed = started_at.elapsed();
        info!(
            table = index.table,
            index = index.name,
            ?elapsed,
            "updated planner statistics"
        );
        // The followers need as long, and the writes that have waited should catch up first.
        sleep(elapsed).await;
        Ok(())
    }
}
