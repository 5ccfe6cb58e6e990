//! Obtains read indexes for linearizable reads, batching concurrent reads into rounds.
//!
//! A leader may have been deposed without knowing it. Before a linearizable read, it therefore confirms its leadership
//! with a quorum. The read then waits until the resulting *read index* is applied. See the Raft dissertation, §6.4.
//!
//! Each such confirmation is a *round*, and one round runs at a time. If 100 reads arrive during a round, they all
//! share the next round. They must not use the round that is already in progress, because its index might not cover a
//! write that was acknowledged just before they arrived (invariant D8).
//!
//! A read is never confirmed by a lease, so its correctness does not depend on clocks.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::linearizable_read::LinearizerOption;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::error::Error;
use crate::member::{Leadership, Peer};
use crate::raft::errors::{convert_fatal_error, forwarded_leader};
use crate::raft::link::PeerLinks;
use crate::raft::membership;
use crate::raft::messages::{ControlRequestKind, ControlResponseKind, ReadIndexRequest};
use crate::raft::node::{Raft, RaftNode};
use crate::supervisor::restart_on_panic;

/// Maximum number of reads waiting for the next round. Further reads are rejected, because so many waiting reads mean
/// that the current round is stuck.
const WAITING_READS_MAX: usize = 65_536;

/// Delay before retrying a read index request, which gives the cluster time to elect a new leader.
const READ_INDEX_RETRY_DELAY: Duration = Duration::from_millis(10);

/// Obtains the read indexes of one node.
pub(crate) struct ReadIndexes {
    node: Arc<RaftNode>,
    /// Batches linearizable reads while this node is the leader, and confirms leadership once per batch.
    leader_rounds: Arc<ConfirmationRounds<LeaderReadIndex>>,
    /// Batches linearizable reads while this node is a follower, and fetches one read index from the leader per batch.
    follower_rounds: Arc<ConfirmationRounds<FollowerReadIndex>>,
}

impl ReadIndexes {
    pub(super) fn new(node: Arc<RaftNode>) -> Self {
        let timeout = node.timeouts.stall;
        let leader_source = LeaderReadIndex {
            raft: node.raft.clone(),
            timeout,
        };
        let follower_source = FollowerReadIndex {
            raft: node.raft.clone(),
            links: node.links.clone(),
        };
        Self {
            node,
            leader_rounds: ConfirmationRounds::new(leader_source, timeout),
            follower_rounds: ConfirmationRounds::new(follower_source, timeout),
        }
    }

    /// Confirms this node's leadership, and returns the index that must be applied before a linearizable read may run.
    /// Fails unless this node is the leader.
    pub(crate) async fn confirm_read_index(&self) -> Result<u64, Error> {
        match self.single_voter_read_index() {
            Some(index) => Ok(index),
            None => self.leader_rounds.wait_for_read_index().await,
        }
    }

    /// Returns the read index without a confirmation round, or `None` unless this node is the leader, is the only
    /// voter, and has applied an entry from the current term.
    ///
    /// This is safe for the following reasons:
    /// * No other node can commit an entry until this node steps down or adds a voter. Both require an entry or a vote
    ///   from this node, and openraft publishes its new state before it handles the next message.
    /// * An entry from the current term has been applied, so all entries that were acknowledged in earlier terms have
    ///   been applied too.
    /// * `NodeState::applied` covers every write that this process has acknowledged. openraft's metrics do not,
    ///   because openraft learns that a batch is applied only after the replies are sent.
    ///
    /// A read replica can apply a committed entry and return its data to a client before this node applies the entry.
    /// If there are replicas, the read must therefore wait for every entry that is durable on this node, since an entry
    /// is committed as soon as the only voter has fsynced it.
    fn single_voter_read_index(&self) -> Option<u64> {
        let has_replicas = self.node.with_metrics(|metrics| {
            let applied = metrics.last_applied.as_ref()?;
            let is_current_term = applied.committed_leader_id().term == metrics.current_term;
            let is_single_voter =
                membership::is_openraft_leader(metrics) && membership::is_only_voter(metrics) && is_current_term;
            is_single_voter.then(|| metrics.membership_config.membership().nodes().count() > 1)
        })?;
        let visible_index = if has_replicas {
            self.node.log_check.flushed_index()
        } else {
            0
        };
        Some(visible_index.max(*self.node.state.applied.borrow()))
    }

    /// Like [`Self::confirm_read_index`], but works on any node. A follower requests the index from the leader. A
    /// leader that does not respond may have crashed, so the request is retried for as long as
    /// [`RaftNode::expects_leader`] is true.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] only if no leader is known.
    pub(crate) async fn fetch_read_index_on_any_node(&self) -> Result<u64, Error> {
        match self.try_fetch_read_index().await {
            // Box the retry loop to keep the future small in the common case.
            Err(Error::LeaderUnverified(_)) if self.node.expects_leader() => Box::pin(self.retry_read_index()).await,
            result => result,
        }
    }

    async fn try_fetch_read_index(&self) -> Result<u64, Error> {
        if self.node.is_leader(Leadership::Active) {
            return self.confirm_read_index().await;
        }
        self.node.leader().ok_or(Error::NotLeader { leader: None })?;
        self.follower_rounds.wait_for_read_index().await
    }

    async fn retry_read_index(&self) -> Result<u64, Error> {
        loop {
            tokio::time::sleep(READ_INDEX_RETRY_DELAY).await;
            match self.try_fetch_read_index().await {
                Err(Error::LeaderUnverified(_)) if self.node.expects_leader() => {}
                result => return result,
            }
        }
    }
}

/// Batches read index requests to one [`ReadIndexSource`].
struct ConfirmationRounds<S> {
    source: S,
    /// Timeout for one round, so that a stuck round does not delay later reads indefinitely.
    timeout: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    running: bool,
    waiting: Vec<Waiter>,
}

impl<S: ReadIndexSource> ConfirmationRounds<S> {
    fn new(source: S, timeout: Duration) -> Arc<Self> {
        Arc::new(Self {
            source,
            timeout,
            state: Mutex::default(),
        })
    }

    /// Waits for the next round, and returns the index that must be applied before a linearizable read may run.
    async fn wait_for_read_index(self: &Arc<Self>) -> Result<u64, Error> {
        let (tx, rx) = oneshot::channel();
        let should_start = {
            let mut state = self.state.lock();
            if state.waiting.len() >= WAITING_READS_MAX {
                state.waiting.retain(|waiter| !waiter.is_closed());
            }
            if state.waiting.len() >= WAITING_READS_MAX {
                return Err(Error::Overloaded(
                    "too many reads are waiting for leader confirmation; try again later",
                ));
            }
            state.waiting.push(tx);
            !std::mem::replace(&mut state.running, true)
        };
        if should_start {
            let rounds = self.clone();
            tokio::spawn(restart_on_panic("read confirmations", move || {
                run_rounds(rounds.clone())
            }));
        }
        match rx.await {
            Ok(Ok(index)) => Ok(index),
            Ok(Err(error)) => Err(error.into()),
            Err(_) => Err(Error::Stopped(
                "the task that confirms leadership for linearizable reads has stopped".to_owned(),
            )),
        }
    }

    /// Takes the reads that are waiting for the next round. If there are none, records that the task that runs the
    /// rounds is exiting, so that the next read starts a new task.
    fn take_waiters(&self) -> Vec<Waiter> {
        let mut state = self.state.lock();
        let waiting = std::mem::take(&mut state.waiting);
        state.running = !waiting.is_empty();
        waiting
    }
}

/// A cloneable error, so that one failed round can be reported to all of its reads.
#[derive(Clone, Debug)]
enum RoundError {
    NotLeader(Option<Peer>),
    LeaderUnverified(String),
    Stopped(String),
}

type Waiter = oneshot::Sender<Result<u64, RoundError>>;

/// Obtains the read index for one round.
trait ReadIndexSource: Send + Sync + 'static {
    /// Runs one round, and returns a read index that was determined after this call started.
    fn obtain_read_index(&self) -> impl Future<Output = Result<u64, Error>> + Send;
}

async fn run_rounds<S: ReadIndexSource>(rounds: Arc<ConfirmationRounds<S>>) {
    loop {
        let waiting = rounds.take_waiters();
        if waiting.is_empty() {
            return;
        }
        let result = match tokio::time::timeout(rounds.timeout, rounds.source.obtain_read_index()).await {
            Ok(result) => result.map_err(RoundError::from),
            Err(_) => Err(RoundError::LeaderUnverified(format!(
                "no response within {:?}",
                rounds.timeout
            ))),
        };
        for waiter in waiting {
            // Sending fails if the read was canceled, which is harmless.
            let _ = waiter.send(result.clone());
        }
    }
}

impl From<Error> for RoundError {
    fn from(error: Error) -> Self {
        match error {
            Error::NotLeader { leader } => Self::NotLeader(leader),
            Error::LeaderUnverified(text) => Self::LeaderUnverified(text),
            error => Self::Stopped(error.to_string()),
        }
    }
}

impl From<RoundError> for Error {
    fn from(error: RoundError) -> Self {
        match error {
            RoundError::NotLeader(leader) => Self::NotLeader { leader },
            RoundError::LeaderUnverified(text) => Self::LeaderUnverified(text),
            RoundError::Stopped(text) => Self::Stopped(text),
        }
    }
}

/// Obtains a read index on the leader, by confirming its leadership with a quorum.
struct LeaderReadIndex {
    raft: Raft,
    /// How long openraft waits for the quorum. The wait ends earlier if this node steps down.
    timeout: Duration,
}

impl ReadIndexSource for LeaderReadIndex {
    async fn obtain_read_index(&self) -> Result<u64, Error> {
        // With a maximum age of zero, openraft counts only the requests that are sent from now on.
        let read_index = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(self.timeout);
        match self.raft.get_read_linearizer(read_index).await {
            Ok(linearizer) => Ok(linearizer.read_log_id().log_id().index),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => Err(Error::NotLeader {
                leader: forwarded_leader(&forward),
            }),
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(Error::LeaderUnverified("could not reach a quorum of voters".to_owned()))
            }
            Err(RaftError::Fatal(error)) => Err(convert_fatal_error(&error)),
        }
    }
}

/// Obtains a read index on a follower, by requesting it from the leader.
struct FollowerReadIndex {
    raft: Raft,
    links: Arc<PeerLinks>,
}

impl ReadIndexSource for FollowerReadIndex {
    async fn obtain_read_index(&self) -> Result<u64, Error> {
        let mut changes = self.raft.server_metrics();
        let vote = changes.borrow_watched().vote;
        let leader = membership::leader(&self.raft.metrics().borrow_watched());
        // The caller knows of another leader that openraft has not recorded yet. It retries after this error.
        let changing = || Error::LeaderUnverified("the leader is changing".to_owned());
        let leader = leader
            .filter(|leader| leader.id != self.links.dialer.me)
            .ok_or_else(changing)?;
        let link = self.links.link_to(&leader);
        let vote_changed = async { while changes.changed().await.is_ok() && changes.borrow_watched().vote == vote {} };
        let response = tokio::select! {
            biased;
            response = link.call(ControlRequestKind::ReadIndex(ReadIndexRequest {})) => response,
            () = vote_changed => return Err(changing()),
        };
        match response {
            Ok(ControlResponseKind::ReadIndex(index)) => Ok(index),
            Ok(_) => Err(Error::LeaderUnverified(
                "unexpected response to read index request".to_owned(),
            )),
            Err(error) => Err(Error::LeaderUnverified(format!(
                "could not get read index from {}: {error}",
                leader.address
            ))),
        }
    }
}
