//! The proposer task, which runs one batch of the write queue at a time on the apply thread, and then proposes that
//! batch to Raft.
//!
//! While a batch is executing, the task also checks for timeouts and loss of leadership, because the apply thread
//! cannot do so in the middle of a statement.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::StreamExt;
use protocol::request::WriteReply;
use protocol::{Position, fault};
use tokio::time::{sleep, timeout};

use crate::apply::Applier;
use crate::error::{Error, error_chain};
use crate::node::Inner;
use crate::node::write_queue::Ticket;
use crate::node::write_queue::batch::{BatchBuilder, BatchItem};
use crate::raft::proposal::Proposal;
use crate::raft::{ProposalResults, membership};

/// How often the task checks timeouts and leadership while a batch is in progress.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Delay before a batch is proposed again if the leader has no lease. That is the case until a quorum of the current
/// voters has responded to it.
const LEASE_RETRY_DELAY: Duration = Duration::from_millis(10);

/// The leader's term and the last index in its log. A batch is executed on the assumption that its entries will
/// directly follow that index.
#[derive(Clone, Copy, PartialEq, Eq)]
struct LogEnd {
    term: u64,
    index: u64,
}

/// Runs batches until the node shuts down or is dropped.
pub(in crate::node) async fn run(inner: Weak<Inner>) {
    let parts = |inner: Arc<Inner>| (inner.write_queue.clone(), inner.closing.subscribe());
    let Some((queue, mut closing)) = inner.upgrade().map(parts) else {
        return;
    };
    loop {
        tokio::select! {
            biased;
            () = queue.submitted.notified() => {}
            _ = closing.wait_for(|closing| *closing) => return,
        }
        let Some(inner) = inner.upgrade() else { return };
        while queue.state.lock().peek().is_some() {
            run_batch(&inner).await;
        }
    }
}

async fn run_batch(inner: &Arc<Inner>) {
    let Some(end) = wait_until_log_is_applied(inner).await else {
        return;
    };
    let items = execute_batch(inner, end).await;
    if items.is_empty() {
        // Yield explicitly so that other tasks can run. In the simulator, `Executor` runs jobs inline and never yields.
        return tokio::task::yield_now().await;
    }
    let delay = inner.environment.clock.simulated_apply_delay();
    if !delay.is_zero() {
        sleep(delay).await;
    }
    let encode = |item: &BatchItem| {
        let proposal = Proposal::new(item.command.clone(), item.submitted_at);
        fault!(is_simulating_upgrade(&inner.config.dir), let proposal = proposal.with_unknown_field());
        proposal
    };
    let proposals: Vec<Proposal> = items.iter().map(encode).collect();
    // Each entry takes effect only at the log position for which it was executed. Do not propose the batch if the term
    // has changed or another entry, e.g. a membership change, has been appended in the meantime.
    let is_current = |now: LogEnd| now.term == end.term && now.index < items[0].position.index;
    while inner.reject_unless_leader() && is_current(inner.log_end()) {
        let results = inner.raft_node.propose_batch(proposals.clone());
        let Ok(results) = timeout(inner.config.apply_timeout, results).await else {
            let mut state = inner.write_queue.state.lock();
            items
                .iter()
                .for_each(|item| state.complete(item.ticket, Err(Error::EnqueueTimeout)));
            break;
        };
        match await_results(inner, &items, results, end.term).await {
            ProposalOutcome::Appended => return,
            ProposalOutcome::LeaseExpired => sleep(LEASE_RETRY_DELAY).await,
            ProposalOutcome::Rejected => break,
        }
    }
    inner
        .write_queue
        .state
        .lock()
        .requeue(items.iter().map(|item| item.ticket));
    match inner.executor.run(Applier::discard_open_batch).await {
        Ok(Err(error)) if !error.is_retryable() => handle_node_failure(inner, &error).await,
        // A rollback that ran out of memory or disk space is retried before the next batch.
        Ok(_) | Err(_) => {}
    }
}

/// Waits until this leader has applied its whole log, including the entries from earlier terms. Returns `None` if the
/// waiting requests were rejected instead.
async fn wait_until_log_is_applied(inner: &Inner) -> Option<LogEnd> {
    let mut applied = inner.raft_node.progress.applied.subscribe();
    while inner.reject_unless_leader() {
        let end = inner.log_end();
        if *applied.borrow_and_update() >= end.index {
            return Some(end);
        }
        // Check again after the applied index changes or the timeout expires.
        let _ = timeout(CHECK_INTERVAL, applied.changed()).await;
    }
    None
}

/// Executes a batch on the apply thread, and interrupts the running request when necessary, e.g. after a timeout.
async fn execute_batch(inner: &Inner, end: LogEnd) -> Vec<BatchItem> {
    let queue = &inner.write_queue;
    let builder = BatchBuilder {
        queue: queue.clone(),
        environment: inner.environment.clone(),
        term: end.term,
        disk_space: inner.disk_space.clone(),
    };
    let mut built = pin!(inner.executor.run(move |applier| builder.build(applier)));
    let built = loop {
        if let Ok(built) = timeout(CHECK_INTERVAL, &mut built).await {
            break built;
        }
        inner.reject_unless_leader();
        let has_log_moved = inner.log_end().index > *inner.raft_node.progress.applied.borrow();
        if let Some(running) = &mut queue.state.lock().running {
            running.is_preemptible |= has_log_moved && !running.interrupt.is_requested();
            if has_log_moved || running.started_at.elapsed() >= running.time_max {
                running.interrupt.request();
            }
        }
    };
    match built {
        Ok(Ok(items)) => return items,
        Ok(Err(error)) if error.is_retryable() => {
            let reject = || Error::ApplyPaused(error_chain(&error));
            queue.state.lock().reject_unexecuted(reject);
        }
        Ok(Err(error)) => handle_node_failure(inner, &error).await,
        Err(stopped) => {
            let reject = || Error::Stopped(stopped.to_string());
            queue.state.lock().reject_unexecuted(reject);
        }
    }
    Vec::new()
}

/// Quarantines or stops this node after a local failure, such as a disk error (invariant D4). The node then rejects the
/// waiting requests.
async fn handle_node_failure(inner: &Inner, error: &sqlite::Error) {
    let raft_node = &inner.raft_node;
    let has_other_voters = !raft_node.with_metrics(membership::is_only_voter);
    let progress = &raft_node.progress;
    if let Err(reason) = progress.quarantine_if_corrupt(error, &inner.databases, has_other_voters) {
        raft_node.shutdown().await;
        progress.stop(reason);
    }
}

/// The outcome of proposing a batch to Raft.
enum ProposalOutcome {
    /// The batch was appended. Its requests have been completed or requeued, or another task will do so.
    Appended,
    /// The batch was not appended, but a quorum may grant this leader a lease soon.
    LeaseExpired,
    /// The batch was not appended, and its requests have failed.
    Rejected,
}

/// Responds to the requests of a batch as Raft reports their results.
async fn await_results(
    inner: &Arc<Inner>,
    items: &[BatchItem],
    mut results: ProposalResults,
    term: u64,
) -> ProposalOutcome {
    let mut outcome = ProposalOutcome::Appended;
    let mut remaining = items.iter().map(|item| (item.ticket, item.position));
    while remaining.len() > 0 {
        let Ok(result) = timeout(CHECK_INTERVAL, results.next()).await else {
            fault!(AckBeforeMajority, acknowledge_all(inner, items));
            // A leader that is disconnected from its quorum may wait indefinitely for the results. Wait for them in a
            // separate task, so that they do not delay other requests or a later term in which this node is the leader
            // again.
            if !inner.reject_unless_leader() || inner.log_end().term != term {
                let (node, remaining): (_, Vec<_>) = (Arc::downgrade(inner), remaining.collect());
                tokio::spawn(async move {
                    for item in remaining {
                        let result = results.next().await;
                        let Some(inner) = node.upgrade() else { return };
                        inner.deliver_result(item, result);
                    }
                });
                break;
            }
            continue;
        };
        match &result {
            Some(Err(Error::NotLeader { leader: None })) => return ProposalOutcome::LeaseExpired,
            Some(Err(Error::NotLeader { .. } | Error::TransferInProgress)) => outcome = ProposalOutcome::Rejected,
            Some(_) | None => {}
        }
        if let Some(item) = remaining.next() {
            inner.deliver_result(item, result);
        }
    }
    outcome
}

/// Fault injection for the simulator: acknowledges writes that are not committed yet.
#[cfg(debug_assertions)]
fn acknowledge_all(inner: &Inner, items: &[BatchItem]) {
    let mut state = inner.write_queue.state.lock();
    for item in items {
        state.complete(item.ticket, Ok(WriteReply::default()));
    }
}

impl Inner {
    /// Checks that this node is a leader that can commit and apply entries.
    ///
    /// # Errors
    ///
    /// Unless the node has stopped, the error guarantees that nothing was appended.
    pub(super) fn check_can_propose(&self) -> Result<(), Error> {
        let raft_node = &self.raft_node;
        if let Some(reason) = raft_node.with_metrics(|metrics| metrics.running_state.clone().err()) {
            return Err(Error::Stopped(reason.to_string()));
        }
        if !raft_node.is_leader() {
            let leader = raft_node.leader().filter(|leader| leader.id != self.peer.id);
            return Err(Error::NotLeader { leader });
        }
        if raft_node.progress.health.quarantine.is_active() {
            // A quarantined leader is about to transfer leadership.
            return Err(Error::TransferInProgress);
        }
        self.check_not_paused()
    }

    /// Returns whether this node can propose. If not, fails the requests that are waiting or running.
    fn reject_unless_leader(&self) -> bool {
        if self.check_can_propose().is_ok() {
            return true;
        }
        let reject = || self.check_can_propose().err().unwrap_or(Error::TransferInProgress);
        self.write_queue.state.lock().reject_unexecuted(reject);
        false
    }

    fn log_end(&self) -> LogEnd {
        self.raft_node.with_metrics(|metrics| LogEnd {
            term: metrics.current_term,
            index: metrics.last_log_index.unwrap_or(0),
        })
    }

    /// Completes the request that was executed at `executed_at`, or requeues it if its entry had no effect.
    fn deliver_result(
        &self,
        (ticket, executed_at): (Ticket, Position),
        result: Option<Result<(Position, WriteReply), Error>>,
    ) {
        let result = match result {
            Some(Ok((position, _))) if position != executed_at => {
                self.write_queue.state.lock().requeue([ticket].into_iter());
                return self.write_queue.submitted.notify_one();
            }
            // Keep the log index in the reply to an abort entry. It identifies the entry that decided the transaction's
            // outcome, e.g. an earlier COMMIT.
            Some(Ok((_, reply))) if self.write_queue.state.lock().is_abort(ticket) => Ok(reply),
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
        self.write_queue.state.lock().complete(ticket, result);
    }
}
