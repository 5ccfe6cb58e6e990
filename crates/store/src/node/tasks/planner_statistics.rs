//! Keeps the query planner's statistics current (`-auto-optimize-int`).
//!
//! The leader checks them after its election, at every interval, after any node has received `PRAGMA optimize`, and
//! after the schema or many rows have changed. It finds the stale statistics on a reader
//! ([`sqlite::planner_statistics`]), and updates them in several entries, so that other writes wait for at most one large
//! index. All of this work shares a [`TimeBudget`]. The statistics themselves are the only durable state, so a new leader
//! simply continues.
//!
//! SQLite assumes that a table without a size is huge, e.g. after a migration has rebuilt it. Such a table cannot wait
//! for the budget, so [`PlannerStatistics::record_missing_sizes`] runs whenever the task would otherwise wait.

mod budget;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::entry::{Command, CommandAction};
use sqlite::planner_statistics::{StatisticsSurvey, StatisticsUpdate, group_into_entries, make_request};
use sqlite::{QueryCancelToken, SnapshotLimits, read_thread_cpu_time};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use self::budget::TimeBudget;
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

/// How long one entry may block other writes. Many clients wait five seconds for a lock.
const BLOCKING_TIME_MAX: Duration = Duration::from_secs(4);

/// The expected speed of an analysis, which is a second per GB.
const ANALYZED_BYTES_PER_US: u64 = 1000;

/// The delay before a failed analysis is repeated begins at one interval, and grows by this factor up to the maximum.
const RETRY_DELAY_FACTOR: u32 = 4;
const RETRY_DELAY_MAX: Duration = Duration::from_hours(24);

/// A check is due after this many rows have changed.
const CHANGED_ROWS_MIN: u64 = 1000;

/// A check is postponed while the schema changes at shorter intervals than this pause, but only for so many pauses.
const MIGRATION_PAUSE: Duration = Duration::from_millis(500);
const MIGRATION_PAUSES_MAX: u32 = 10;

/// The assumed number of inline readers and idle fork connections, which also reload the schema after an entry.
const UNCOUNTED_CONNECTIONS: usize = 4;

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
    /// The last check after which no size remained to be recorded, or `None` if sizes may be missing.
    last_size_check: Option<LastCheck>,
    /// Whether the last check found any statistics. Until then, even a write without a schema change can make sizes
    /// necessary.
    has_statistics: bool,
    /// The schema index, unless a client has changed the schema since the last check. It follows this task's entries.
    expected_schema_index: u64,
    /// The latest count of `PRAGMA optimize` from each member.
    request_counts: BTreeMap<NodeId, u64>,
    /// The updates that have failed, by [`StatisticsUpdate::subject`].
    failures: BTreeMap<String, FailedAnalysis>,
    budget: TimeBudget,
    /// How long the last survey took to load the schema.
    schema_load_time: Duration,
}

#[derive(Clone, Copy)]
struct LastCheck {
    term: u64,
    at: Instant,
    /// The index of the last schema change, load or ANALYZE before the check.
    schema_index: u64,
    changed_rows: u64,
}

/// What happens to the remaining updates of a check if the schema changes while they wait for the budget.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SchemaChangePolicy {
    /// They continue. This applies until the first analysis, so that frequent changes cannot prevent every analysis.
    Continue,
    /// A new check replaces them, so that the indexes of a small, new table do not wait for all large tables.
    Abandon,
}

struct FailedAnalysis {
    /// The name of the table or index.
    name: String,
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
            let is_suspended = self.is_suspended();
            if self.take_requests() || is_suspended {
                self.last_check = None;
            }
            match self.raft_node.leader_term(Leadership::Current) {
                None => self.reporter.report(None),
                Some(term) if !is_suspended && self.is_due(term) => self.check_and_report(term).await,
                Some(term) if !is_suspended => self.record_missing_sizes(term).await,
                Some(_) => {}
            }
        }
    }
}

impl PlannerStatistics {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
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
            last_check: None,
            last_size_check: None,
            has_statistics: false,
            expected_schema_index: 0,
            request_counts: BTreeMap::new(),
            failures: BTreeMap::new(),
            budget: TimeBudget::new(Instant::now()),
            schema_load_time: Duration::ZERO,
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

    fn schema_index(&self) -> u64 {
        self.raft_node.state.applier.schema_changed_index()
    }

    fn changed_rows(&self) -> u64 {
        self.databases.options().changed_rows.load(Ordering::Relaxed)
    }

    fn is_due(&self, term: u64) -> bool {
        let can_afford = |cost| self.budget.delay_for(cost, Instant::now()).is_zero();
        if self.health.is_quarantined() || !can_afford(self.estimate_entry_overhead()) {
            return false;
        }
        let Some(last) = self.last_check else {
            return true;
        };
        // On a busy database, checks that find nothing must not use up the time for updates.
        last.term != term
            || last.at.elapsed() >= self.config.analyze_interval
            || last.schema_index != self.schema_index()
            || self.has_many_changes_since(last) && can_afford(budget::CAPACITY / 3)
    }

    fn has_many_changes_since(&self, check: LastCheck) -> bool {
        self.changed_rows().wrapping_sub(check.changed_rows) >= CHANGED_ROWS_MIN
    }

    fn may_lack_sizes(&self, term: u64) -> bool {
        self.last_size_check.is_none_or(|last| {
            last.term != term
                || last.schema_index != self.schema_index()
                || !self.has_statistics && self.has_many_changes_since(last)
        })
    }

    /// Returns the cost of an entry apart from its execution, which is mostly that all connections reload the schema.
    fn estimate_entry_overhead(&self) -> Duration {
        let open = self.databases.readers().open_count() + self.databases.forks().open_count();
        self.config.analyze_commit_time + self.schema_load_time * (open + UNCOUNTED_CONNECTIONS) as u32
    }

    async fn check_and_report(&mut self, term: u64) {
        self.wait_for_migration().await;
        let check = self.begin_check(term).await;
        self.last_check = Some(check);
        self.expected_schema_index = check.schema_index;
        let findings = match self.find_updates(StatisticsSurvey::find_updates).await {
            Ok(updates) => {
                self.last_size_check = updates.iter().all(StatisticsUpdate::is_analysis).then_some(check);
                self.update_all(term, updates).await;
                self.list_failures()
            }
            Err(error) => {
                let description = format!("could not check the statistics: {}", error_chain(&error));
                vec![Finding::new(ProblemKind::StatisticsOutdated, description)]
            }
        };
        self.reporter.report(findings);
    }

    /// Gives a size to each table that has none, regardless of the budget. Does nothing if no size can be missing, or if
    /// it has run recently.
    async fn record_missing_sizes(&mut self, term: u64) {
        if self.health.is_quarantined() || !self.may_lack_sizes(term) || !self.budget.take_exception(Instant::now()) {
            return;
        }
        let budget = self.budget;
        self.last_size_check = Some(self.begin_check(term).await);
        let result = match self.find_updates(StatisticsSurvey::find_missing_sizes).await {
            Ok(updates) => self.propose(&updates).await,
            Err(error) => Err(error.into()),
        };
        // If this work were charged, a series of migrations could postpone all analyses for an unlimited time.
        self.budget = budget;
        match result {
            Ok(()) => {}
            Err(UpdateError::Abandoned) => self.last_size_check = None,
            // The next complete check tries again, and reports a problem if it fails too.
            Err(UpdateError::Failed(reason)) => warn!(reason, "could not record the sizes of new tables"),
        }
    }

    /// Waits until a survey would see all earlier writes, and returns the state that it covers.
    async fn begin_check(&self, term: u64) -> LastCheck {
        // Rows are counted before they are committed, so the survey sees them only after the wait.
        let changed_rows = self.changed_rows();
        self.wait_for_earlier_writes().await;
        LastCheck {
            term,
            at: Instant::now(),
            schema_index: self.schema_index(),
            changed_rows,
        }
    }

    /// Runs the survey `find`, and records whether the database has statistics.
    async fn find_updates(
        &mut self,
        find: fn(&StatisticsSurvey) -> Result<Vec<StatisticsUpdate>, sqlite::Error>,
    ) -> Result<Vec<StatisticsUpdate>, Error> {
        let (updates, has_statistics) = self
            .survey(move |survey| Ok((find(survey)?, survey.has_statistics())))
            .await?;
        self.has_statistics = has_statistics;
        Ok(updates)
    }

    /// Waits briefly for a series of schema changes to end. They would make the check obsolete, and an entry can
    /// conflict with a transaction that has read the schema.
    async fn wait_for_migration(&self) {
        let mut known_index = self.last_check.map(|last| last.schema_index);
        for _ in 0..MIGRATION_PAUSES_MAX {
            let index = Some(self.schema_index());
            if known_index == index {
                return;
            }
            known_index = index;
            sleep(MIGRATION_PAUSE).await;
        }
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

    /// Runs `work` on a new snapshot, at a low priority, and charges it to the budget.
    async fn survey<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&StatisticsSurvey) -> Result<T, sqlite::Error> + Send + 'static,
    ) -> Result<T, Error> {
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let limits = SnapshotLimits {
            age_max: Duration::MAX,
            cancel: cancel.0.clone(),
        };
        let databases = self.databases.clone();
        let started_at = Instant::now();
        let surveying = self.runner.run_low_priority(move || {
            let claim = databases.budget.claim_for_scan(limits.cancel.clone());
            claim.pin_wal(&databases.current(), "a check of the planner statistics");
            // The elapsed time would mostly measure how long other threads have preempted this thread.
            let cpu_time_before = read_thread_cpu_time();
            let survey = StatisticsSurvey::open(&databases.readers(), limits);
            let load_time = read_thread_cpu_time().saturating_sub(cpu_time_before);
            let result = survey.and_then(|survey| work(&survey));
            (
                result,
                load_time,
                read_thread_cpu_time().saturating_sub(cpu_time_before),
            )
        });
        let (result, load_time, total_time) = surveying.await?;
        // In virtual time, work takes no time, and its real duration must have no effect.
        let elapsed = started_at.elapsed();
        self.schema_load_time = load_time.min(elapsed);
        self.budget.spend(total_time.min(elapsed), Instant::now());
        Ok(result?)
    }

    /// Carries out `updates` as fast as the budget allows, except for those that have failed recently.
    async fn update_all(&mut self, term: u64, mut updates: Vec<StatisticsUpdate>) {
        let subjects: BTreeSet<String> = updates.iter().map(StatisticsUpdate::subject).collect();
        self.failures.retain(|subject, _| subjects.contains(subject));
        updates.retain(|update| {
            let failure = self.failures.get(&update.subject());
            failure.is_none_or(|failure| failure.at.elapsed() >= failure.retry_delay)
        });
        let mut entries = VecDeque::from(group_into_entries(updates));
        let mut policy = SchemaChangePolicy::Continue;
        while let Some(mut entry) = entries.pop_front() {
            match self.update(term, &entry, policy).await {
                Ok(()) => {
                    if entry.iter().any(StatisticsUpdate::is_analysis) {
                        policy = SchemaChangePolicy::Abandon;
                    }
                    for update in &entry {
                        self.failures.remove(&update.subject());
                    }
                }
                Err(UpdateError::Abandoned) => {
                    self.last_check = None;
                    return;
                }
                Err(UpdateError::Failed(reason)) => {
                    if let [update] = entry.as_slice() {
                        self.record_failure(update, reason);
                    } else {
                        // One index, e.g. with an unknown collation, must not leave the others without statistics.
                        entries.push_front(entry.split_off(entry.len() / 2));
                        entries.push_front(entry);
                    }
                }
            }
        }
    }

    fn record_failure(&mut self, update: &StatisticsUpdate, reason: String) {
        let subject = update.subject();
        let delay = match self.failures.get(&subject) {
            Some(earlier) => earlier.retry_delay * RETRY_DELAY_FACTOR,
            None => self.config.analyze_interval,
        };
        let failure = FailedAnalysis {
            name: update.name().to_owned(),
            reason,
            at: Instant::now(),
            retry_delay: delay.min(RETRY_DELAY_MAX),
        };
        self.failures.insert(subject, failure);
    }

    fn list_failures(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (subject, failure) in &self.failures {
            let description = format!("could not analyze {subject}: {}", failure.reason);
            findings.push(Finding::new(ProblemKind::StatisticsOutdated, description).with_subject(&failure.name));
        }
        findings
    }

    fn blocking_time_max(&self) -> Duration {
        BLOCKING_TIME_MAX
            .min(self.config.apply_timeout / 2)
            .min(self.writer.execution_time_max(&[], None))
    }

    /// Waits for the budget, and then proposes one entry with the updates in `found` that are still needed.
    async fn update(
        &mut self,
        term: u64,
        found: &[StatisticsUpdate],
        policy: SchemaChangePolicy,
    ) -> Result<(), UpdateError> {
        let expected_time = Duration::from_micros(sum_bytes(found) / ANALYZED_BYTES_PER_US);
        if expected_time > self.blocking_time_max() {
            return Err(UpdateError::too_large(found));
        }
        // The confirmation reads the same pages as the analysis.
        let expected_cost = 2 * expected_time + self.estimate_entry_overhead();
        self.wait_for_budget(term, expected_cost, policy).await?;
        let found = found.to_vec();
        let schema_index = self.schema_index();
        let mut updates = self.survey(move |survey| survey.confirm(&found)).await?;
        // The entry would otherwise queue up behind a manual ANALYZE that is in progress, and replace its result.
        self.wait_for_earlier_writes().await;
        if self.schema_index() != schema_index {
            updates = self.survey(move |survey| survey.discard_obsolete(updates)).await?;
        }
        let is_schema_expected = self.schema_index() == self.expected_schema_index;
        self.propose(&updates).await?;
        if is_schema_expected {
            self.expected_schema_index = self.schema_index();
        }
        Ok(())
    }

    fn is_suspended(&self) -> bool {
        self.writer.check_not_restoring().is_err() || self.writer.write_pause().is_paused()
    }

    /// Waits until `cost` is available, and records missing sizes in the meantime.
    async fn wait_for_budget(
        &mut self,
        term: u64,
        cost: Duration,
        policy: SchemaChangePolicy,
    ) -> Result<(), UpdateError> {
        loop {
            if self.raft_node.leader_term(Leadership::Current) != Some(term)
                || self.health.is_quarantined()
                || self.is_suspended()
            {
                return Err(UpdateError::Abandoned);
            }
            let delay = self.budget.delay_for(cost, Instant::now());
            if delay.is_zero() {
                return Ok(());
            }
            if policy == SchemaChangePolicy::Abandon && self.schema_index() != self.expected_schema_index {
                return Err(UpdateError::Abandoned);
            }
            self.record_missing_sizes(term).await;
            sleep(delay.min(POLL_INTERVAL)).await;
        }
    }

    async fn propose(&mut self, updates: &[StatisticsUpdate]) -> Result<(), UpdateError> {
        if updates.is_empty() {
            return Ok(());
        }
        let command = Arc::new(Command::new(Some(CommandAction::Write(make_request(updates)))));
        let time_max = self.blocking_time_max();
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
        let result = self.writer.submit(command, options, deadline, access).await.0;
        let elapsed = started_at.elapsed();
        // Waiting for other writes and for the followers costs nothing.
        let execution_time = match &result {
            Ok(reply) => Duration::from_nanos(reply.outcomes.iter().map(|outcome| outcome.elapsed_ns).sum()),
            Err(Error::WriteTimeout) => time_max,
            Err(_) => Duration::ZERO,
        };
        let execution_time = execution_time.min(elapsed);
        self.budget
            .spend(execution_time + self.estimate_entry_overhead(), Instant::now());
        let reply = match result {
            Err(Error::WriteTimeout) => return Err(UpdateError::too_large(updates)),
            result => result?,
        };
        if let Some(failure) = reply.error {
            return Err(UpdateError::Failed(failure.message));
        }
        if let Some(error) = reply.outcomes.iter().find_map(|outcome| outcome.error()) {
            return Err(UpdateError::Failed(error.message.clone()));
        }
        let first = updates.first().map(StatisticsUpdate::name);
        info!(first, count = updates.len(), ?elapsed, "updated planner statistics");
        // The followers need as long, and the writes that have waited should catch up first.
        sleep(execution_time).await;
        Ok(())
    }
}

/// Why an entry has not updated the statistics.
enum UpdateError {
    /// This node cannot continue, or the schema has changed. The next check, on this node or on the next leader, finds the updates again.
    Abandoned,
    /// Contains the reason, for the operator.
    Failed(String),
}

impl UpdateError {
    fn too_large(updates: &[StatisticsUpdate]) -> Self {
        let megabytes = sum_bytes(updates).div_ceil(1_000_000);
        Self::Failed(format!(
            "it has about {megabytes} MB, and would block writes for too long"
        ))
    }
}

impl From<Error> for UpdateError {
    fn from(error: Error) -> Self {
        match error {
            Error::NotLeader { .. } | Error::LeadershipLost | Error::TransferInProgress | Error::WritesPaused => {
                Self::Abandoned
            }
            error => Self::Failed(error_chain(&error)),
        }
    }
}

fn sum_bytes(updates: &[StatisticsUpdate]) -> u64 {
    updates.iter().map(StatisticsUpdate::bytes).sum()
}
