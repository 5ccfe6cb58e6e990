//! The proposer task, which executes batches of the proposal queue on the apply thread, and proposes them to Raft.
//!
//! A batch's *base* is the last entry in the log. It has either been applied, or is the end of the previous batch, whose
//! commits are still pending. The first batch of a term can also follow the leader's blank entry before Raft has
//! committed that entry, which shortens a failover by one round trip.
//!
//! The task is always in one of five steps: *idle* ([`Proposer::run`]), *waiting* for a base
//! ([`Proposer::wait_for_base`]), *executing* ([`Proposer::execute_batch`]), *collecting*
//! ([`Proposer::collect_commits`]) or *proposing* ([`Proposer::propose`]). It continues with *idle* instead of *waiting*
//! if the queue is empty. The apply thread cannot check timeouts or leadership in the middle of a statement, so this task
//! does.
//!
//! | Step | Event | Effect | Next step |
//! | --- | --- | --- | --- |
//! | idle | A request is submitted. | | waiting |
//! | waiting | This node cannot propose, e.g. after a leader change. | The waiting requests fail. | waiting |
//! | waiting | The log has been applied, or ends with the previous batch or the blank entry. | | executing |
//! | executing | The first request times out or is canceled. | Undo the transaction. The request fails. | waiting |
//! | executing | The first request needs the log's disk space. | Undo the transaction. Compact the log. | waiting |
//! | executing | A later request is slow or fails. | Undo the transaction. Its requests run again. | executing |
//! | executing | The log has moved past the base. | Undo the transaction. Its requests run again. | waiting |
//! | executing | The database must be flushed urgently. | Undo the transaction. Its requests run again. | waiting |
//! | executing | The next request needs an empty pipeline. | The next base must have been applied. | waiting |
//! | executing | A rollback runs out of resources. | Discard the pending commits. The waiting requests fail. | waiting |
//! | executing | The disk fails. | The node stops (invariant D4). | |
//! | executing | The batch commits in SQLite. | The commit is pending. | proposing |
//! | executing | It ends with a COMMIT, and another writer waits for the lock. | Release the write lock. | collecting |
//! | collecting | A request is submitted. | It joins the same proposal. | executing |
//! | collecting | The time is up, or something waits for an entry. | | proposing |
//! | proposing | The leader has no lease yet. | | proposing |
//! | proposing | The log has moved past the base. | Discard the pending commits. The requests run again. | waiting |
//! | proposing | Raft rejects the batch or times out. | Discard the pending commits. The requests fail. | waiting |
//! | proposing | Raft appends the batch. | A separate task delivers the results ([`deliver_results`]). | waiting |
//!
//! Undoing a transaction never affects the batches that have already been proposed; see [`apply`].

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use apply::Applier;
use futures_util::stream::Peekable;
use futures_util::{FutureExt, StreamExt};
use protocol::request::WriteReply;
use protocol::{Position, fault};
use raft_log::Log;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::config::Config;
use crate::database::Databases;
use crate::environment::Environment;
use crate::error::{Error, error_chain};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::node::admission::Admission;
use crate::node::disk_space::{DiskSpace, ReclaimableSpace};
use crate::node::proposal_queue::batch::{Batch, BatchBuilder, BatchItem};
use crate::node::proposal_queue::collection_backoff::CollectionBackoff;
use crate::node::proposal_queue::{ProposalQueue, Ticket};
use crate::node::write_lock::WriteLock;
use crate::raft::proposal::Proposal;
use crate::raft::{ProposalResults, RaftNode};
use crate::state::NodeState;

/// How often the task checks timeouts and leadership while a batch is in progress.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Delay before a batch is proposed again if the leader has no lease. That is the case until a quorum of the current
/// voters has responded to it.
const LEASE_RETRY_DELAY: Duration = Duration::from_millis(10);

/// How long a COMMIT may wait for the next ones, which then share its fsyncs and messages.
const COLLECTION_TIME_MAX: Duration = Duration::from_millis(2);

/// The end of the previous batch, if the next batch can be executed before that batch has been applied.
#[derive(Clone, Copy)]
struct PipelineEnd {
    position: Position,
    /// See [`Batch::is_full`].
    is_full: bool,
}

/// The outcome of proposing a batch to Raft.
enum ProposalOutcome {
    /// The batch may have been appended. Its results will show whether and where.
    Accepted,
    /// The batch was not appended, but a quorum may grant this leader a lease soon.
    LeaseExpired,
    /// The batch was not appended, and its results are errors.
    Rejected,
}

/// The parts of the node that the proposer task uses.
pub(crate) struct Proposer {
    pub proposal_queue: Arc<ProposalQueue>,
    pub admission: Admission,
    pub write_lock: Arc<WriteLock>,
    pub raft_node: Arc<RaftNode>,
    pub log: Log,
    pub executor: Executor,
    pub databases: Arc<Databases>,
    pub disk_space: Arc<DiskSpace>,
    pub log_space: Arc<dyn ReclaimableSpace>,
    pub state: Arc<NodeState>,
    pub health: Arc<ReplicaHealth>,
    pub config: Arc<Config>,
    pub environment: Environment,
}

impl Proposer {
    /// Runs batches until `closing` is true or the node is dropped.
    pub(crate) async fn run(self: Arc<Self>, mut closing: watch::Receiver<bool>) {
        let queue = &self.proposal_queue;
        let mut pipeline_end = None;
        let mut last_batch_term = 0;
        let mut backoff = CollectionBackoff::default();
        loop {
            tokio::select! {
                biased;
                () = queue.submitted.notified() => {}
                _ = closing.wait_for(|closing| *closing) => break,
            }
            while queue.state.lock().peek().is_some() {
                let Some(base) = self.wait_for_base(pipeline_end, last_batch_term).await else {
                    continue;
                };
                let execution_lock = &self.raft_node.execution_lock;
                let Ok(_executing) = execution_lock.try_lock() else {
                    // A membership change is about to move the base.
                    drop(timeout(CHECK_INTERVAL, execution_lock.lock()).await);
                    continue;
                };
                last_batch_term = base.term;
                pipeline_end = self.run_batch(base, pipeline_end, &mut backoff).await;
            }
        }
        // A committed write may still be applied during the shutdown, and `deliver_results` needs the proposer to reply
        // to it. Keep the proposer until the node is dropped.
        while closing.changed().await.is_ok() {}
    }

    /// Executes and proposes one batch, and returns the new end of the pipeline.
    async fn run_batch(
        self: &Arc<Self>,
        base: Position,
        pipeline_end: Option<PipelineEnd>,
        backoff: &mut CollectionBackoff,
    ) -> Option<PipelineEnd> {
        let mut batch = self.execute_batch(base).await;
        if batch.items.is_empty() {
            if batch.needs_disk_space {
                self.make_room().await;
            } else if batch.is_postponed && pipeline_end.is_none() {
                // If the log has been applied, `wait_for_base` returns immediately, and retrying would be a busy loop.
                sleep(CHECK_INTERVAL).await;
            } else {
                // Let other tasks run. In the simulator, `Executor` runs jobs inline and never yields.
                tokio::task::yield_now().await;
            }
            return if batch.allows_pipelining { pipeline_end } else { None };
        }
        // Until the lock is passed on, a request to apply can only concern an earlier batch.
        self.state.apply_request.notified().now_or_never();
        let has_passed_lock = self.pass_write_lock(&batch);
        let delay = self.environment.clock.simulated_apply_delay();
        if !delay.is_zero() {
            sleep(delay).await;
        }
        if has_passed_lock && backoff.should_collect() {
            let count = batch.items.len();
            self.collect_commits(&mut batch).await;
            backoff.record_collection(batch.items.len() - count);
        }
        if !self.propose(&batch.items, base).await {
            match self.executor.run(Applier::discard_pending_commits).await {
                Ok(Err(error)) if !error.is_retryable() => self.handle_node_failure(&error).await,
                // A rollback that ran out of memory or disk space is retried before the next batch.
                Ok(_) | Err(_) => {}
            }
            return None;
        }
        if batch.needs_disk_space {
            self.make_room().await;
        }
        let last = batch.items.last()?;
        // The position alone would not identify the batch. If Raft rejects a batch, a membership entry can take its
        // index, and the next batch would then be at its own position, but follow a state on which it was never
        // executed.
        if !batch.allows_pipelining || !self.raft_node.storage.contains(last.position, &last.command) {
            return None;
        }
        let mut state = self.proposal_queue.state.lock();
        batch.items.iter().for_each(|item| state.release_access(item.ticket));
        Some(PipelineEnd {
            position: last.position,
            is_full: batch.is_full,
        })
    }

    /// Releases the write lock before `batch` is proposed, if the batch ends with a COMMIT and another writer is waiting.
    /// The next holder's fork then includes the batch, and is discarded with it if the proposal fails (invariant D14).
    fn pass_write_lock(&self, batch: &Batch) -> bool {
        // A leadership transfer that waits for the lock would reject the proposal.
        let can_pass = batch.allows_pipelining
            && batch.ends_with_commit()
            && self.write_lock.has_waiters()
            && !self.write_lock.is_paused();
        if can_pass {
            let mut state = self.proposal_queue.state.lock();
            batch.items.iter().for_each(|item| state.release_access(item.ticket));
        }
        can_pass
    }

    /// Adds the COMMITs of the next lock holders to `batch`. Each would otherwise need a Raft round of its own.
    async fn collect_commits(&self, batch: &mut Batch) {
        let queue = &self.proposal_queue;
        let deadline = Instant::now() + COLLECTION_TIME_MAX;
        while !batch.is_full
            && let Some(last) = batch.items.last()
        {
            while queue.state.lock().peek().is_none() {
                tokio::select! {
                    biased;
                    // The holder may have read a page of this batch, and cannot continue until it is published.
                    () = self.state.apply_request.notified() => return,
                    () = queue.submitted.notified() => {}
                    () = sleep_until(deadline) => return,
                }
            }
            // This base is not in the log, so a slow request is preempted, as if the log had moved.
            let next = self.execute_batch(last.position).await;
            let has_progressed = !next.items.is_empty();
            batch.append(next);
            if !has_progressed || !self.pass_write_lock(batch) || Instant::now() >= deadline {
                return;
            }
        }
    }

    /// Releases disk space for a write. The log gives up its space first. Then reads give up their temporary files
    /// and the WAL.
    async fn make_room(&self) {
        if !self.log_space.can_make_room() {
            self.databases.budget.cancel_large_queries();
            self.databases.budget.wait_for_canceled_queries().await;
            self.log_space.reclaim_wal().await;
        }
        // This also measures the free space again.
        self.log_space.make_room().await;
    }

    /// Waits until a batch can be executed, and returns the last entry in the log. Returns `None` if the waiting requests
    /// were rejected instead.
    async fn wait_for_base(&self, pipeline_end: Option<PipelineEnd>, last_batch_term: u64) -> Option<Position> {
        let mut applied = self.state.applied.subscribe();
        let mut log_progress = self.raft_node.storage.subscribe();
        while self.reject_unless_leader() {
            let applied_index = *applied.borrow_and_update();
            let log = self.log.status();
            // During an fsync, the log cannot write another batch anyway, so let the batch grow. Larger batches need much
            // less CPU time. A transaction that holds or waits for the write lock is not delayed.
            let can_follow = |end: PipelineEnd| {
                log.last == Some(end.position) && (log.flushed == log.last || end.is_full || self.write_lock.is_taken())
            };
            let is_only_blank_unapplied = |last: Position| {
                let is_next = last.term > last_batch_term && applied_index > 0 && applied_index + 1 == last.index;
                is_next
                    && self
                        .log
                        .position_at(applied_index)
                        .is_some_and(|at| at.term < last.term)
            };
            if let Some(last) = log.last.filter(|last| last.term == self.raft_node.term())
                && (applied_index >= last.index
                    || pipeline_end.is_some_and(can_follow)
                    || is_only_blank_unapplied(last))
            {
                return Some(last);
            }
            tokio::select! {
                biased;
                _ = applied.changed() => {}
                _ = log_progress.changed() => {}
                () = sleep(CHECK_INTERVAL) => {}
            }
        }
        None
    }

    /// Proposes a batch, and starts a task that responds to its requests. Returns false if the batch is certain not to be
    /// appended. Its requests then fail or run again.
    async fn propose(self: &Arc<Self>, items: &[BatchItem], base: Position) -> bool {
        debug_assert!(
            items
                .iter()
                .zip(base.index + 1..)
                .all(|(item, index)| item.position == Position { term: base.term, index }),
            "a batch must directly follow its base (D13)"
        );
        debug_assert!(
            items.iter().all(|item| item.command.executed_at == Some(item.position)),
            "an entry must record where it was executed (D13)"
        );
        let encode = |item: &BatchItem| {
            let proposal = Proposal::new(item.command.clone(), item.submitted_at);
            fault!(is_simulating_upgrade(&self.config.dir), let proposal = proposal.with_unknown_field());
            proposal
        };
        let proposals: Vec<Proposal> = items.iter().map(encode).collect();
        // Each entry takes effect only at the log position for which it was executed. Do not propose the batch if the
        // term has changed or another entry, e.g. a membership change, has been appended in the meantime.
        while self.can_append_after(base) {
            let results = self.raft_node.propose_batch(proposals.clone());
            let Ok(results) = timeout(self.config.apply_timeout, results).await else {
                let mut state = self.proposal_queue.state.lock();
                items
                    .iter()
                    .for_each(|item| state.complete(item.ticket, Err(Error::EnqueueTimeout)));
                return false;
            };
            let mut results = results.peekable();
            match self.wait_until_appended(&mut results, base).await {
                ProposalOutcome::LeaseExpired => sleep(LEASE_RETRY_DELAY).await,
                outcome @ (ProposalOutcome::Accepted | ProposalOutcome::Rejected) => {
                    let requests = items.iter().map(|item| (item.ticket, item.position)).collect();
                    tokio::spawn(deliver_results(
                        Arc::downgrade(self),
                        self.raft_node.clone(),
                        requests,
                        results,
                    ));
                    return matches!(outcome, ProposalOutcome::Accepted);
                }
            }
        }
        self.proposal_queue
            .state
            .lock()
            .requeue(items.iter().map(|item| item.ticket));
        false
    }

    /// Waits until Raft has rejected a proposal, or the log no longer ends with `base`, or this node is no longer the
    /// leader.
    async fn wait_until_appended(&self, results: &mut Peekable<ProposalResults>, base: Position) -> ProposalOutcome {
        let mut log_progress = self.raft_node.storage.subscribe();
        while self.can_append_after(base) {
            tokio::select! {
                biased;
                first = std::pin::Pin::new(&mut *results).peek() => return match first {
                    Some(Err(Error::NotLeader { leader: None })) => ProposalOutcome::LeaseExpired,
                    Some(Err(Error::NotLeader { .. } | Error::TransferInProgress)) => ProposalOutcome::Rejected,
                    Some(_) | None => ProposalOutcome::Accepted,
                },
                _ = log_progress.changed() => {}
                () = sleep(CHECK_INTERVAL) => {}
            }
        }
        ProposalOutcome::Accepted
    }

    /// Executes a batch on the apply thread, and interrupts the running request when necessary, e.g. after a timeout.
    async fn execute_batch(&self, base: Position) -> Batch {
        debug_assert!(
            self.raft_node.execution_lock.try_lock().is_err(),
            "a membership change could move the base"
        );
        let queue = &self.proposal_queue;
        let builder = BatchBuilder {
            queue: queue.clone(),
            environment: self.environment.clone(),
            base,
            disk_space: self.disk_space.clone(),
            disk_budget: self.databases.budget.clone(),
            log_space: self.log_space.clone(),
        };
        let mut built = pin!(self.executor.run(move |applier| builder.build(applier)));
        let built = loop {
            if let Ok(built) = timeout(CHECK_INTERVAL, &mut built).await {
                break built;
            }
            self.reject_unless_leader();
            let has_log_moved = self.raft_node.storage.last_position() != Some(base);
            let must_yield = has_log_moved || self.executor.has_urgent_job();
            if let Some(running) = &mut queue.state.lock().running {
                running.is_preemptible |= must_yield && !running.interrupt.is_requested();
                if must_yield || running.started_at.elapsed() >= running.time_max {
                    running.interrupt.request();
                }
            }
        };
        match built {
            Ok(Ok(batch)) => return batch,
            Ok(Err(error)) if error.is_disk_full() => {
                let reject = || Error::ApplyOutOfDiskSpace(error_chain(&error));
                queue.state.lock().reject_unexecuted(reject);
            }
            Ok(Err(error)) if error.is_retryable() => {
                let reject = || Error::ApplyPaused(error_chain(&error));
                queue.state.lock().reject_unexecuted(reject);
            }
            Ok(Err(error)) => self.handle_node_failure(&error).await,
            Err(stopped) => {
                let reject = || Error::Stopped(stopped.to_string());
                queue.state.lock().reject_unexecuted(reject);
            }
        }
        Batch::default()
    }

    /// Quarantines or stops this node after a local failure, such as a disk error (invariant D4). The node then rejects
    /// the waiting requests.
    async fn handle_node_failure(&self, error: &sqlite::Error) {
        let raft_node = &self.raft_node;
        let has_other_voters = raft_node.membership().has_other_voters(raft_node.id());
        if let Err(reason) = self
            .health
            .quarantine_if_corrupt(error, &self.databases, has_other_voters)
        {
            raft_node.shutdown().await;
            self.state.stop(reason);
        }
    }

    /// Returns whether this node can propose. If not, fails the requests that are waiting or running.
    fn reject_unless_leader(&self) -> bool {
        if self.admission.check_can_propose().is_ok() {
            return true;
        }
        let reject = || {
            self.admission
                .check_can_propose()
                .err()
                .unwrap_or(Error::TransferInProgress)
        };
        self.proposal_queue.state.lock().reject_unexecuted(reject);
        false
    }

    /// Returns whether the next entry that this node proposes would directly follow `base`, in the same term.
    fn can_append_after(&self, base: Position) -> bool {
        self.reject_unless_leader()
            && self.raft_node.term() == base.term
            && self.raft_node.storage.last_position() == Some(base)
    }

    fn requeue_request(&self, ticket: Ticket) {
        self.proposal_queue.state.lock().requeue([ticket].into_iter());
        self.proposal_queue.submitted.notify_one();
    }

    /// Completes the request that was executed at `executed_at`, or requeues it if its entry had no effect.
    fn deliver_result(
        &self,
        ticket: Ticket,
        executed_at: Position,
        result: Option<Result<(Position, WriteReply), Error>>,
    ) {
        let result = match result {
            Some(Ok((position, _))) if position != executed_at => return self.requeue_request(ticket),
            // The leader had no lease, so the entry was not appended.
            Some(Err(Error::NotLeader { leader: None })) => return self.requeue_request(ticket),
            // Keep the log index in the reply to an abort entry. It identifies the entry that decided the transaction's
            // outcome, e.g. an earlier COMMIT.
            Some(Ok((_, reply))) if self.proposal_queue.state.lock().is_abort(ticket) => Ok(reply),
            Some(Ok((position, reply))) => Ok(WriteReply {
                index: position.index,
                ..reply
            }),
            // Either Raft stopped before the entry was applied, or this node has entered quarantine.
            None | Some(Err(Error::Stopped(_))) => Err(self.raft_node.attribute_to_quarantine(Error::Stopped(
                "this node stopped before it could respond; the write may or may not take effect".to_owned(),
            ))),
            Some(Err(error)) => Err(error),
        };
        self.proposal_queue.state.lock().complete(ticket, result);
    }
}

/// Responds to the requests of a batch as Raft reports their results. Raft reports nothing on a former leader that is
/// disconnected from the cluster, so the requests then end with an unknown outcome, and their clients can resend them to
/// another node.
async fn deliver_results(
    proposer: Weak<Proposer>,
    raft_node: Arc<RaftNode>,
    requests: Vec<(Ticket, Position)>,
    mut results: Peekable<ProposalResults>,
) {
    fault!(
        AckBeforeMajority,
        acknowledge_if_slow(&proposer, &requests, &mut results).await
    );
    for (nth, (ticket, executed_at)) in requests.iter().enumerate() {
        let result = tokio::select! {
            biased;
            result = results.next() => Some(result),
            () = raft_node.wait_until_unreachable(executed_at.index) => None,
        };
        let Some(proposer) = proposer.upgrade() else { return };
        let Some(result) = result else {
            let mut state = proposer.proposal_queue.state.lock();
            for (ticket, _) in &requests[nth..] {
                state.complete(*ticket, Err(Error::LeadershipLost));
            }
            return;
        };
        proposer.deliver_result(*ticket, *executed_at, result);
    }
}

/// Fault injection for the simulator: acknowledges writes that are not committed yet.
#[cfg(all(debug_assertions, feature = "mutations"))]
async fn acknowledge_if_slow(
    proposer: &Weak<Proposer>,
    requests: &[(Ticket, Position)],
    results: &mut Peekable<ProposalResults>,
) {
    if timeout(CHECK_INTERVAL, std::pin::Pin::new(results).peek())
        .await
        .is_err()
        && let Some(proposer) = proposer.upgrade()
    {
        let mut state = proposer.proposal_queue.state.lock();
        requests
            .iter()
            .for_each(|(ticket, _)| state.complete(*ticket, Ok(WriteReply::default())));
    }
}
