//! Implements openraft's state machine. It groups committed entries into batches, passes them to [`apply`], and sends
//! the replies to the waiting clients.
//!
//! ```text
//!                                  ┌──► publish, if the leader has executed these entries ──┐
//!  openraft ──► StateMachine ──► Batch ──► apply ───────────────────────────────────────────┴──► replies to clients
//!                                  ▲         │
//!                                  └─ retry ◄┘ out of disk space or memory, or a blocked entry (ApplyWait)
//! ```
//!
//! Taking a snapshot does not copy any data. It only makes the applied index durable in SQLite. The snapshot's data is
//! the live database, which is pinned by a read transaction when a follower needs a copy.
//!
//! Invariants:
//!
//! * A reply is sent only after the commit that contains its entry has been published.
//! * openraft may consider an entry applied before it is published. [`NodeState::applied`] never does.
//! * A local failure never becomes a write's result (invariant D4). If the failure is permanent, it is reported once,
//!   and the node stops Raft or enters quarantine.
//! * Entries are applied in order, exactly once (invariant D2), and with the cluster's settings (invariant D3).

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use apply::publisher::Remainder;
use apply::{DifferencePolicy, EntryBody, LastApplied};
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use metrics::{Counter, Registry};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use protocol::Position;
use protocol::entry::{CommandAction, VerifyEntry};
use protocol::request::{RESULTS_EXCEED_MEMORY, WriteReply};
use sqlite::PendingGeneration;
use tokio::time::Instant;
use tracing::{error, warn};

use crate::database::Databases;
use crate::environment::Runner;
use crate::error::{Error, error_chain};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::health::feed_reset::ResetCause;
use crate::health::verification::scan;
use crate::logged_sql;
use crate::member::NodeId;
use crate::raft::log::latency::WriteLatency;
use crate::raft::log::storage::{LogStorage, PlaceholderResolver};
use crate::raft::proposal::{
    LogId, ProposalReply, RaftEntry, Responder, SnapshotMeta, StoredMembership, TypeConfig, log_id, position,
};
use crate::raft::snapshot::outgoing::OutgoingTransfers;
use crate::raft::snapshot::{Snapshot, SnapshotData};
use crate::raft::{codec, snapshot};
use crate::state::NodeState;
use crate::state::apply_wait::{ApplyRetryMode, RetryBackoff};

/// Maximum number of entries per SQLite transaction. Larger batches were slower in benchmarks, because each entry needs
/// a savepoint.
pub(crate) const BATCH_ENTRIES_MAX: usize = 128;

/// A batch is applied in one SQLite transaction as soon as the total size of its entries reaches this limit. This
/// bounds a batch's memory use and how long it occupies the write connection.
pub(crate) const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Under a steady write load, a follower starts at most one batch in this time, unless something waits for an entry. A
/// SQLite transaction costs much more than a small write in it.
const FOLLOWER_BATCH_INTERVAL: Duration = Duration::from_millis(5);

/// openraft's state machine on this node.
pub(super) struct StateMachine {
    executor: Executor,
    databases: Arc<Databases>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    outgoing: Arc<OutgoingTransfers>,
    entry_source: EntrySource,
    /// Index of the last entry that Raft has delivered to the state machine.
    last_delivered: Option<u64>,
    /// The last entry in the database that a resync installed. This can be ahead of `last_delivered`.
    resynced: Option<Position>,
    /// Delivered entries that are waiting for the rest of their pending commit; see [`Remainder::Incomplete`].
    incomplete: Batch,
    /// When the state machine last became ready for more entries.
    idle_since: Option<Instant>,
    metrics: Arc<StateMachineMetrics>,
}

struct StateMachineMetrics {
    latency: Arc<WriteLatency>,
    applied_entries: Counter,
    applied_batches: Counter,
    snapshots_taken: Counter,
    snapshots_installed: Counter,
    overrides: Counter,
}

impl StateMachineMetrics {
    fn register(registry: &Registry, latency: Arc<WriteLatency>) -> Self {
        Self {
            latency,
            applied_entries: registry.counter("quorlite_applied_entries_total", "Total number of applied log entries."),
            applied_batches: registry.counter(
                "quorlite_applied_batches_total",
                "Total number of apply batches (SQLite transactions).",
            ),
            snapshots_taken: registry.counter(
                "quorlite_snapshots_total",
                "Total number of Raft snapshots taken by this node.",
            ),
            snapshots_installed: registry.counter(
                "quorlite_snapshots_installed_total",
                "Total number of snapshots installed.",
            ),
            overrides: registry.counter(
                "quorlite_overrides_total",
                "Total number of times that this node replaced a logged result that no voter had with its own result.",
            ),
        }
    }

    /// Records that a batch of `entries` entries was applied. `committed` is the time at which Raft delivered them.
    fn record_batch(&self, entries: usize, committed: Instant) {
        let elapsed = committed.elapsed();
        for _ in 0..entries {
            self.latency.apply.observe(elapsed);
        }
        self.applied_entries.inc_by(entries as u64);
        self.applied_batches.inc();
    }
}

/// The log and other dependencies that the state machine uses to apply entries after Raft has already delivered them,
/// e.g. entries that were dropped during a quarantine.
pub(crate) struct EntrySource {
    /// This node's identity.
    pub id: NodeId,
    pub log: LogStorage,
    /// Whether long-running operations such as verification run on threads or inline.
    pub runner: Runner,
    pub metrics: Registry,
}

impl StateMachine {
    pub(crate) fn new(
        executor: Executor,
        databases: Arc<Databases>,
        state: Arc<NodeState>,
        health: Arc<ReplicaHealth>,
        outgoing: Arc<OutgoingTransfers>,
        entry_source: EntrySource,
    ) -> Self {
        let metrics = StateMachineMetrics::register(&entry_source.metrics, entry_source.log.latency.clone());
        Self {
            executor,
            databases,
            state,
            health,
            outgoing,
            entry_source,
            last_delivered: None,
            resynced: None,
            incomplete: Batch::default(),
            idle_since: None,
            metrics: Arc::new(metrics),
        }
    }

    /// Publishes or applies the entries of a batch. Leaves entries in the batch only if they are
    /// [`Remainder::Incomplete`].
    async fn flush_batch(&self, batch: &mut Batch) -> io::Result<()> {
        if batch.entries.is_empty() {
            return Ok(());
        }
        self.check_not_stopped()?;
        let committed = Instant::now();
        let mut remainder = Remainder::Unexecuted;
        if self.executor.publisher.last_pending_index().is_some() {
            let publisher = self.executor.publisher.clone();
            let state = self.state.clone();
            let metrics = self.metrics.clone();
            let mut taken = std::mem::take(batch);
            // Publishing writes to the WAL. A stalled disk must not block the threads that send heartbeats.
            let published = self.entry_source.runner.run_blocking(move || {
                let (replies, remainder) = publisher.publish_committed(&taken.entries);
                taken.record_commits(replies.len(), &metrics.latency);
                taken.reply_to_clients(replies, &state, &metrics, committed);
                (taken, remainder)
            });
            (*batch, remainder) = published.await.map_err(io::Error::other)?;
        }
        if remainder == Remainder::Incomplete {
            return Ok(());
        }
        batch.record_commits(batch.entries.len(), &self.metrics.latency);
        let lag = self.state.clocks.simulated_apply_lag();
        if !lag.is_zero() && !batch.entries.is_empty() {
            tokio::time::sleep(lag).await;
        }
        self.apply_batch(std::mem::take(batch), committed).await
    }

    /// Fails if the node has stopped.
    ///
    /// Raft learns only about the failures of its own calls. It keeps delivering entries after another failure, e.g. of
    /// a resync, which may have left earlier entries unapplied (invariant D4).
    fn check_not_stopped(&self) -> io::Result<()> {
        let reason = self.state.stopped.borrow().clone();
        reason.map_or(Ok(()), |reason| Err(io::Error::other(reason.to_string())))
    }

    /// Records that Raft has delivered the entry at `index`. Stops the node if the entry was delivered twice or out of
    /// order (invariant D2).
    fn record_delivery(&mut self, index: u64) -> io::Result<()> {
        if self.last_delivered.is_some_and(|last| last >= index) {
            let text = format!(
                "log entries are out of order: the state machine received entry {index} after entry {}",
                self.last_delivered.unwrap_or(0)
            );
            self.state.stop(text.clone());
            return Err(io::Error::other(text));
        }
        self.set_received_index(index);
        Ok(())
    }

    /// Records that another node's database has replaced this node's database.
    fn record_install(&self) {
        self.health.installs.fetch_add(1, Ordering::Relaxed);
        self.metrics.snapshots_installed.inc();
    }

    fn set_received_index(&mut self, index: u64) {
        self.last_delivered = Some(index);
        self.state.received_index.store(index, Ordering::Release);
    }

    /// Adds an entry to `batch`, and applies the batch if it is full or if the entry must be the last in its batch.
    async fn add_entry(&self, batch: &mut Batch, entry: &RaftEntry, responder: Option<Responder>) -> io::Result<()> {
        let index = entry.log_id.index;
        let is_left_for_restart = self.state.apply_wait.is_paused_during_shutdown();
        let is_resynced = self.resynced.is_some_and(|resynced| index <= resynced.index);
        if is_resynced || is_left_for_restart || self.is_dropping_entries() {
            // Do not apply the entry. Either the resynced database already includes it, or it will be applied from the
            // log after a resync or a restart. The same is true of the entries that are waiting for it.
            *batch = Batch::default();
            return Ok(());
        }
        batch.push(entry, responder);
        let verify = as_verify_entry(entry);
        if verify.is_some() || is_settings_change(entry) || batch.is_full() {
            self.flush_batch(batch).await?;
        }
        if let Some(verify) = verify
            && *self.state.applied.borrow() == index
        {
            self.start_verification(verify, index).await?;
        }
        Ok(())
    }

    /// Returns whether entries are dropped, to be applied later by [`Self::apply_dropped_entries`].
    fn is_dropping_entries(&self) -> bool {
        self.health.is_quarantined() || self.state.apply_wait.is_abandoned()
    }

    /// Starts verifying the range that `entry` names. `index` is its index, and must be the last applied one.
    async fn start_verification(&self, entry: &VerifyEntry, index: u64) -> io::Result<()> {
        let health = &self.health;
        let clocks = &self.state.clocks;
        let runner = self.entry_source.runner;
        let stored = decode_membership(self.executor.run(|applier| applier.applied().membership).await?)?;
        // A new node skips the passes from before it joined. It would miss ranges, which all nodes would have to repeat.
        match stored.membership().get_node(&self.entry_source.id.0) {
            Some(_) => scan::start_range(&self.databases, health.scan_results(), clocks, runner, entry, index).await,
            None => health.verifier.skip_entry(index),
        }
        Ok(())
    }

    /// Applies one batch and replies to the waiting clients. Retries with backoff while this node is out of disk space
    /// or memory, or the next entry is blocked.
    async fn apply_batch(&self, mut batch: Batch, committed: Instant) -> io::Result<()> {
        let wait = &self.state.apply_wait;
        let mut backoff = RetryBackoff::new();
        loop {
            self.check_not_stopped()?;
            if let Some(index) = self.find_different_result(&batch)
                && !self.wait_for_override(index, &mut backoff).await?
            {
                return Ok(());
            }
            let failed_batch = match self.try_apply_batch(batch, committed).await? {
                Ok(rest) => {
                    wait.record_resume();
                    if rest.entries.is_empty() {
                        return Ok(());
                    }
                    batch = rest;
                    continue;
                }
                Err(failed_batch) => failed_batch,
            };
            if !failed_batch.error.is_retryable() {
                return self.fail_batch(*failed_batch);
            }
            batch = failed_batch.rest;
            let next = batch.entries.first().map_or(0, |entry| entry.position.index);
            let index = match failed_batch.error {
                sqlite::Error::DifferentResult { index } => index,
                // Attribute the failure to the entry that was running, which may not be the first one in the batch.
                _ => self.state.applier.attribute_failure(next),
            };
            self.record_pause(&failed_batch.error, index, &batch);
            if wait.retry_mode() == ApplyRetryMode::Starting {
                return Err(io::Error::other(failed_batch.error));
            }
            if self.find_different_result(&batch).is_none() && !self.wait_before_retry(&mut backoff).await {
                return Ok(());
            }
        }
    }

    /// Returns false if the batch must be dropped, because it will be applied after a restart or a resync.
    async fn wait_before_retry(&self, backoff: &mut RetryBackoff) -> bool {
        !self.is_dropping_entries()
            && self.state.apply_wait.wait_before_retry(backoff).await
            && !self.is_dropping_entries()
    }

    /// Records that the entry at `index`, which is in `batch`, has failed with `error`.
    fn record_pause(&self, error: &sqlite::Error, index: u64, batch: &Batch) {
        let wait = &self.state.apply_wait;
        let was_blocked = wait.blocked_entry().is_some_and(|blocked| blocked.index == index);
        wait.record_pause(error, index);
        if was_blocked || wait.blocked_entry().is_none() {
            return;
        }
        self.health.last_blocked_index.store(index, Ordering::Relaxed);
        let texts = batch.copy_sql(index);
        let readers = self.databases.readers();
        let cause = error.to_string();
        self.entry_source.runner.start_low_priority(move || {
            let sql = logged_sql::normalize_statements(&readers, &texts);
            error!(index, sql, cause, "log entry is blocked");
        });
    }

    /// Returns the index of the first entry in `batch` if it is blocked by a different result. It is not tried again.
    fn find_different_result(&self, batch: &Batch) -> Option<u64> {
        let blocked = self.state.apply_wait.blocked_entry()?;
        let is_first = batch.entries.first()?.position.index == blocked.index;
        (is_first && blocked.has_different_result()).then_some(blocked.index)
    }

    /// Waits until the entry at `index` may be applied with this node's own result. Returns false if its batch must be
    /// dropped instead.
    async fn wait_for_override(&self, index: u64, backoff: &mut RetryBackoff) -> io::Result<bool> {
        // A permission from before this wait may rest on a membership that is long out of date.
        self.state.apply_wait.take_override(index);
        while self.wait_before_retry(backoff).await {
            self.check_not_stopped()?;
            let Some(last) = self.state.apply_wait.take_override(index) else {
                continue;
            };
            let health = self.health.clone();
            let runner = self.entry_source.runner;
            let recorded = runner.run_blocking(move || health.record_override(index, last.index));
            if let Err(error) = recorded.await.flatten() {
                warn!(error = error_chain(&error), "could not record the override; will retry");
                continue;
            }
            error!(
                index,
                last_index = last.index,
                "the sole voter cannot reproduce the logged result; applying the rest of the log with this node's own results"
            );
            self.metrics.overrides.inc();
            let policy = DifferencePolicy::OverrideThrough(last);
            self.executor
                .run(move |applier| applier.set_difference_policy(policy))
                .await?;
            self.state.apply_wait.record_resume();
            return Ok(true);
        }
        Ok(false)
    }

    /// Makes one attempt to apply a batch. On success, returns the entries that are not applied yet. Entries remain if
    /// the batch was ended early, e.g. because its replies became too large.
    async fn try_apply_batch(
        &self,
        mut batch: Batch,
        committed: Instant,
    ) -> io::Result<Result<Batch, Box<FailedBatch>>> {
        let state = self.state.clone();
        let metrics = self.metrics.clone();
        let applied = self.executor.run(move |applier| {
            let mut replies = Vec::with_capacity(batch.entries.len());
            let applied = applier.apply_prefix(&batch.entries, &mut replies);
            if applied.as_ref().err().is_none_or(sqlite::Error::is_retryable) {
                batch.reply_to_clients(replies, &state, &metrics, committed);
            }
            match applied {
                Ok(()) => Ok(batch),
                Err(error) => Err(Box::new(FailedBatch {
                    error,
                    state: applier.applied(),
                    rest: batch,
                })),
            }
        });
        applied.await
    }

    /// Handles a batch that failed permanently, and fails the requests that are waiting for it.
    fn fail_batch(&self, failed_batch: FailedBatch) -> io::Result<()> {
        // Entries before the failed one may have been committed.
        let through = failed_batch.state.position.map_or(0, |at| at.index);
        self.state.applied.send_replace(through);
        let result = self.quarantine_or_stop(failed_batch.error, &failed_batch.state);
        // Drop the responders only after the stop or quarantine reason is set, because a waiting request reads that
        // reason when its reply channel closes.
        drop(failed_batch.rest);
        result
    }

    /// Handles an error that prevents this node from applying further entries (invariant D4).
    fn quarantine_or_stop(&self, error: sqlite::Error, applied: &LastApplied) -> io::Result<()> {
        // Use the latest membership in the log. The failed entry may be an old one that is being replayed, so the
        // membership at that entry may be out of date.
        let last = self.entry_source.log.last_membership(applied).unwrap_or_default();
        let has_other_voters = last.is_some_and(|last| last.has_other_voters(self.entry_source.id));
        let quarantined = self
            .health
            .quarantine_if_corrupt(&error, &self.databases, has_other_voters);
        quarantined.map_err(|reason| {
            self.state.stop(reason);
            io::Error::other(error)
        })
    }

    /// Switches to a database from the leader that includes all entries through `at`. Even after an error, the
    /// caller must call [`Self::apply_dropped_entries`] before Raft delivers another entry.
    ///
    /// # Errors
    ///
    /// Fails if the new database cannot be used. A local failure also stops the node.
    pub(crate) async fn install_resync(&mut self, pending: PendingGeneration, at: Position) -> io::Result<()> {
        let applied = self.executor.run(|applier| applier.applied()).await?.position;
        let is_needed = self.health.is_quarantined() || self.state.apply_wait.blocked_entry().is_some();
        if !is_needed || applied > Some(at) {
            return Err(io::Error::other("ignoring stale snapshot"));
        }
        // After a crash, the stored vote must not be from an earlier term than the database. See `recovery::reconcile`.
        if self.entry_source.log.flushed_term() < at.term {
            return Err(io::Error::other(format!(
                "cannot install the leader's database yet: this node's Raft log has no durable entry from term {}",
                at.term
            )));
        }
        self.replace_database(pending).await?;
        self.resynced = Some(at);
        self.health.resyncs.fetch_add(1, Ordering::Relaxed);
        self.record_install();
        self.state.applied.send_replace(at.index);
        Ok(())
    }

    /// Ends an [abandonment](crate::state::apply_wait::ApplyWait::abandon), and applies the entries that Raft has
    /// delivered, but that the database does not include. Like any other batch, they can pause apply for an unlimited
    /// time. A failure stops the node.
    pub(crate) async fn apply_dropped_entries(&mut self) {
        self.state.apply_wait.end_abandonment();
        if self.health.is_quarantined() {
            return;
        }
        let next = *self.state.applied.borrow() + 1;
        let last = self.last_delivered.unwrap_or(0);
        if let Err(error) = self.apply_from_log(next, last).await {
            self.state
                .stop(format!("could not apply entries from the log: {}", error_chain(&error)));
        }
    }

    /// Durably makes `pending` the current database, which also ends any quarantine or blocked entry.
    async fn replace_database(&mut self, pending: PendingGeneration) -> io::Result<()> {
        self.incomplete = Batch::default();
        let databases = self.databases.clone();
        let health = self.health.clone();
        let blocked = self.state.apply_wait.blocked_entry();
        let install = move |applier: &mut apply::Applier| -> Result<_, Error> {
            if health.is_quarantined() {
                // The switch cannot wait for the reset, because the leader may need this node for a quorum.
                health.pending_feed_reset.record(ResetCause::Repair)?;
            }
            let last_index = applier.applied().position.map_or(0, |at| at.index);
            let mut repair = None;
            applier.install_snapshot(|| {
                repair = health.prepare_switch(&databases, last_index, blocked)?;
                databases.switch(pending)
            })?;
            Ok(repair)
        };
        let repair = self.executor.run(install).await?.map_err(|error| {
            self.state
                .stop(format!("could not install database: {}", error_chain(&error)));
            io::Error::other(error)
        })?;
        self.health.reset_after_switch(&self.databases.current(), repair);
        self.state.apply_wait.record_resume();
        Ok(())
    }

    /// Durably records that a received database includes all entries through `last`. Must be called before the snapshot
    /// is acknowledged, because this node's log does not contain these entries.
    async fn record_snapshot_received(&self, last: Option<Position>) -> io::Result<()> {
        let Some(at) = last else { return Ok(()) };
        let recorded = self
            .executor
            .run(move |applier| applier.record_received_snapshot(at))
            .await?;
        recorded.map_err(|error| {
            self.state
                .stop(format!("could not install database: {}", error_chain(&error)));
            io::Error::other(error)
        })
    }

    /// Applies the entries that are known to be committed. Stops early at an entry that would have to be retried, e.g.
    /// because the disk is full.
    ///
    /// Must run before openraft starts. openraft would otherwise apply these entries during its own startup, and this
    /// node could not vote while such an entry was being retried.
    pub(crate) async fn replay_committed(&mut self) -> io::Result<()> {
        let applied = self.executor.run(|applier| applier.applied()).await?.position;
        let next = applied.map_or(0, |at| at.index + 1);
        let committed = self.entry_source.log.committed();
        if let Some(last) = committed
            && !self.health.is_quarantined()
        {
            match self.apply_from_log(next, last).await {
                Err(_) if self.state.apply_wait.reason().is_some() => self.entry_source.log.withhold_commit_index(),
                caught_up => caught_up?,
            }
        }
        self.state.apply_wait.set_retry_mode(ApplyRetryMode::Running);
        Ok(())
    }

    /// Applies the log entries from `next` through `last`.
    async fn apply_from_log(&mut self, mut next: u64, last: u64) -> io::Result<()> {
        let mut batch = Batch::default();
        while next <= last {
            let entries = self.entry_source.log.read_entries(next, last + 1, BATCH_BYTES_MAX)?;
            let Some(end) = entries.last() else {
                return Err(io::Error::other(format!(
                    "could not apply entry {next}: the entry is not in the Raft log"
                )));
            };
            next = end.log_id.index + 1;
            for entry in &entries {
                self.add_entry(&mut batch, entry, None).await?;
            }
            self.flush_batch(&mut batch).await?;
        }
        self.incomplete = batch;
        Ok(())
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.executor.run(|applier| applier.applied()).await?;
        // openraft calls this again after replaying the log at startup. A quarantined node has dropped the replayed
        // entries and must apply them after its resync, so `last_delivered` must not move backward.
        if let Some(at) = applied.position.filter(|at| Some(at.index) > self.last_delivered) {
            self.set_received_index(at.index);
        }
        Ok((applied.position.map(log_id), decode_membership(applied.membership)?))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let started_at = Instant::now();
        let mut should_pause = self
            .idle_since
            .is_some_and(|since| started_at - since < FOLLOWER_BATCH_INTERVAL);
        let mut batch = std::mem::take(&mut self.incomplete);
        let mut resolver = PlaceholderResolver::default();
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            // Only the leader's own proposals have a responder.
            should_pause &= responder.is_none();
            let entry = resolver.resolve(&self.entry_source.log, entry, entries.size_hint().0)?;
            self.record_delivery(entry.log_id.index)?;
            self.add_entry(&mut batch, &entry, responder).await?;
        }
        self.flush_batch(&mut batch).await?;
        self.incomplete = batch;
        // In the simulator, widen the window in which clients have their replies but openraft does not yet know that
        // the entries are applied.
        let delay = self.state.clocks.simulated_apply_delay();
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        let resumes_at = started_at + FOLLOWER_BATCH_INTERVAL;
        if should_pause && Instant::now() < resumes_at {
            // openraft passes all entries that are committed in the meantime to the next call.
            let _ = tokio::time::timeout_at(resumes_at, self.state.apply_request.notified()).await;
        }
        self.idle_since = Some(Instant::now());
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            executor: self.executor.clone(),
            databases: self.databases.clone(),
            state: self.state.clone(),
            snapshots_taken: self.metrics.snapshots_taken.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let last = meta.last_log_id.as_ref().map(position);
        if let Some(at) = last {
            self.set_received_index(at.index);
        }
        if self.resynced >= last {
            // A resync has already installed a database that is at least as recent.
            return self.record_snapshot_received(last).await;
        }
        let received = snapshot::into_generation(snapshot, &self.databases).map_err(io::Error::other)?;
        self.replace_database(received).await?;
        self.record_snapshot_received(last).await?;
        self.record_install();
        self.state.record_snapshot(last);
        self.state.applied.send_replace(last.map_or(0, |at| at.index));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        // Do not open a read transaction on the database until the snapshot is sent. An error here would stop Raft,
        // whereas a failed transfer is retried.
        let applied = self.executor.run(|applier| applier.applied()).await?;
        let Some(applied_position) = applied.position else {
            return Ok(None);
        };
        // After the transfer, openraft assumes that the follower has all entries through the position that is returned
        // here. The follower may receive an older copy that is being shared, so return the position of that copy.
        let last = self.outgoing.oldest_position().unwrap_or(applied_position);
        Ok(Some(Snapshot {
            meta: SnapshotMeta {
                last_log_id: Some(log_id(last)),
                last_membership: decode_membership(applied.membership)?,
            },
            snapshot: SnapshotData::Local(self.databases.clone()),
        }))
    }
}

/// Builds snapshots by making the applied index durable.
pub(crate) struct SnapshotBuilder {
    executor: Executor,
    databases: Arc<Databases>,
    state: Arc<NodeState>,
    snapshots_taken: Counter,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let (durable, membership) = self.executor.make_durable().await.inspect_err(|error| {
            // A snapshot that has waited behind a blocked entry can begin after the shutdown has closed the database.
            // The node is stopping anyway, and its log still has the entries.
            if self.state.apply_wait.retry_mode() != ApplyRetryMode::Closing {
                self.state
                    .stop(format!("could not make the database durable: {}", error_chain(error)));
            }
        })?;
        if durable.is_some_and(|at| at.index > self.state.received_index.load(Ordering::Acquire)) {
            // A resync installed a database that is ahead of openraft's applied index, so openraft cannot use it as a
            // snapshot yet.
            return Ok(Snapshot {
                meta: SnapshotMeta::default(),
                snapshot: SnapshotData::Local(self.databases.clone()),
            });
        }
        self.snapshots_taken.inc();
        self.state.record_snapshot(durable);
        let meta = SnapshotMeta {
            last_log_id: durable.map(log_id),
            last_membership: decode_membership(membership)?,
        };
        Ok(Snapshot {
            meta,
            snapshot: SnapshotData::Local(self.databases.clone()),
        })
    }
}

/// Decodes the membership that is stored in the database.
fn decode_membership(membership: Option<Bytes>) -> io::Result<StoredMembership> {
    match membership {
        Some(bytes) => codec::decode_stored_membership(&bytes),
        None => Ok(StoredMembership::default()),
    }
}

fn is_settings_change(entry: &RaftEntry) -> bool {
    matches!(command_action(entry), Some(CommandAction::Settings(_)))
}

fn as_verify_entry(entry: &RaftEntry) -> Option<&VerifyEntry> {
    let Some(CommandAction::Verify(verify)) = command_action(entry) else {
        return None;
    };
    Some(verify)
}

/// Returns the action of `entry`, or `None` if the entry is not a command, is empty, or is not at the log position for
/// which the leader executed it.
fn command_action(entry: &RaftEntry) -> Option<&CommandAction> {
    match &entry.payload {
        EntryPayload::Normal(proposal) if proposal.command().is_valid_at(position(&entry.log_id)) => {
            proposal.command().action.as_ref()
        }
        EntryPayload::Blank | EntryPayload::Membership(_) | EntryPayload::Normal(_) => None,
    }
}

/// A batch that this node could not apply completely.
struct FailedBatch {
    error: sqlite::Error,
    /// The database's applied state after the failure.
    state: LastApplied,
    /// The entries that have no reply yet, and their responders (the channels to the waiting requests). Must not be
    /// dropped until the stop or quarantine reason is set, because the waiting requests read that reason when their
    /// responders are dropped.
    rest: Batch,
}

/// The committed entries for one SQLite transaction, and the channels on which their replies are sent.
#[derive(Default)]
struct Batch {
    entries: Vec<apply::Entry>,
    responders: Vec<Option<Responder>>,
    bytes: usize,
}

impl Batch {
    fn push(&mut self, entry: &RaftEntry, responder: Option<Responder>) {
        self.entries.push(to_apply_entry(entry));
        self.responders.push(responder);
        if let EntryPayload::Normal(proposal) = &entry.payload {
            self.bytes += proposal.size();
        }
    }

    /// Returns the SQL strings of the entry at `index`.
    fn copy_sql(&self, index: u64) -> Vec<String> {
        let entry = self.entries.iter().find(|entry| entry.position.index == index);
        let Some(EntryBody::Command(command)) = entry.map(|entry| &entry.body) else {
            return Vec::new();
        };
        command.statements().map(|statement| statement.sql.clone()).collect()
    }

    fn is_full(&self) -> bool {
        self.entries.len() >= BATCH_ENTRIES_MAX || self.bytes >= BATCH_BYTES_MAX
    }

    /// Updates the latency metrics for the first `count` entries, which Raft has committed.
    fn record_commits(&self, count: usize, latency: &WriteLatency) {
        for entry in &self.entries[..count] {
            latency.record_commit(entry.position.index);
        }
    }

    /// Sends `replies`, which belong to the first entries, and removes those entries. They must have been published.
    fn reply_to_clients(
        &mut self,
        replies: Vec<WriteReply>,
        state: &NodeState,
        metrics: &StateMachineMetrics,
        committed: Instant,
    ) {
        debug_assert_eq!(
            self.entries.len(),
            self.responders.len(),
            "a reply would reach the wrong client"
        );
        let done = replies.len();
        let Some(last) = self.entries.drain(..done).next_back() else {
            return;
        };
        self.bytes = 0;
        metrics.record_batch(done, committed);
        state.applied.send_replace(last.position.index);
        let applied_at = Some(Instant::now());
        for (responder, mut reply) in self.responders.drain(..done).zip(replies) {
            if let Some(responder) = responder {
                if reply.has_omitted_rows() {
                    reply = reply.without_results(RESULTS_EXCEED_MEMORY);
                }
                responder.send(ProposalReply { reply, applied_at });
            }
        }
    }
}

/// Decodes the log record at `at` into the form that the [`apply`] module expects. Returns `InvalidData` if `body` is
/// malformed.
pub(crate) fn decode_apply_entry(at: Position, body: Bytes) -> io::Result<apply::Entry> {
    Ok(to_apply_entry(&codec::decode_entry(at, body)?))
}

/// Converts a Raft log entry to the form that the [`apply`] module expects. A command that is not at the position
/// for which the leader executed it becomes a blank entry.
pub(super) fn to_apply_entry(entry: &RaftEntry) -> apply::Entry {
    let body = match &entry.payload {
        EntryPayload::Normal(proposal) if proposal.command().is_valid_at(position(&entry.log_id)) => {
            assert!(!proposal.is_placeholder(), "a placeholder would replace a write (D2)");
            EntryBody::Command(proposal.command().clone())
        }
        EntryPayload::Blank | EntryPayload::Normal(_) => EntryBody::Blank,
        EntryPayload::Membership(membership) => {
            EntryBody::Membership(codec::encode_stored_membership(membership, &entry.log_id))
        }
    };
    apply::Entry {
        position: position(&entry.log_id),
        body,
    }
}
