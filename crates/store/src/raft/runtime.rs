//! Controls when openraft's task runs. [`BatchingRuntime`] lets the task append several proposals in one batch, and
//! [`run_timer`] replaces openraft's timer while no election is due.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::async_runtime::{AsyncRuntime, Mpsc, MpscReceiver, TryRecvError};
use openraft::metrics::RaftServerMetrics;
use openraft::{Instant, OptionalSend, ServerState};
use openraft_rt_tokio::TokioRuntime;

use crate::raft::RaftNode;
use crate::raft::proposal::TypeConfig;

/// Maximum time spent collecting proposals for one append. The task that collects them also handles fsync and apply
/// notifications, which must not be starved.
const BATCH_WINDOW_MAX: Duration = Duration::from_micros(200);

/// openraft's Tokio runtime, modified to yield before an append so that other ready requests can join the batch.
///
/// By default, openraft appends as soon as one proposal is queued. The first proposal wakes openraft's task, which then
/// runs before the other requests can queue their proposals. Every write would therefore cost an append, a callback and
/// an iteration of openraft's main loop.
///
/// ```text
///  without yielding:  request ─► append   request ─► append   request ─► append
///  with yielding:     request   request   request ─► append
/// ```
///
/// This adds no fixed delay, because the yield returns immediately if no other task is ready.
#[derive(Debug)]
pub(crate) struct BatchingRuntime(TokioRuntime);

impl AsyncRuntime for BatchingRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }

    /// Receives another proposal for the batch that was started at `since`. If none is queued, yields to other tasks
    /// once, unless [`BATCH_WINDOW_MAX`] has elapsed. Returns [`TryRecvError::Empty`] if the queue is still empty.
    ///
    /// openraft passes a deadline, which is the start of the batch plus a linger time. The linger time is zero, so the
    /// deadline equals `since`.
    async fn mpsc_recv_deadline<T: OptionalSend>(
        receiver: &mut <Self::Mpsc as Mpsc>::Receiver<T>,
        since: Self::Instant,
    ) -> Result<T, TryRecvError> {
        match receiver.try_recv() {
            Err(TryRecvError::Empty) if since.elapsed() < BATCH_WINDOW_MAX => {}
            taken => return taken,
        }
        tokio::task::yield_now().await;
        receiver.try_recv()
    }
}

/// Sends the leader's heartbeats, and enables openraft's timer only while an election may be due. Returns when Raft
/// stops.
///
/// openraft's timer ticks five times per heartbeat on every node, and each tick wakes two tasks. That would account for
/// most of an idle node's CPU use.
///
/// | Node state | Wakes up | openraft's timer |
/// | --- | --- | --- |
/// | non-voter, or leader of a single-node cluster | when the state changes | off |
/// | leader with followers | for each heartbeat | off |
/// | follower with recent leader contact | when the election timeout expires | off |
/// | voter without leader contact | to check again, and to detect a duplicate process | on, to start elections |
pub(crate) async fn run_timer(raft_node: Arc<RaftNode>) {
    let raft = raft_node.raft();
    let heartbeat_interval = Duration::from_millis(raft.config().heartbeat_interval);
    // The leader's lease lasts for one election timeout. A follower waits at least 1.5 election timeouts before it
    // starts an election.
    let lease = Duration::from_millis(raft.config().election_timeout_max);
    let mut server_metrics = raft.server_metrics();
    loop {
        let since_contact = raft_node.last_leader_contact().at.map(|at| at.elapsed());
        let remaining = since_contact.and_then(|since_contact| lease.checked_sub(since_contact));
        // A zero wait would busy-loop, and would never end under a simulated clock that does not advance.
        let remaining = remaining.filter(|remaining| !remaining.is_zero());
        let mode = choose_timer_mode(&server_metrics.borrow_watched(), remaining);
        raft.runtime_config().tick(mode == TimerMode::ElectionDue);
        if mode == TimerMode::ElectionDue {
            // Check whether another process is using this node's identity. The check runs in the background and
            // normally finishes before an election can start, because the election is still at least half an election
            // timeout away.
            tokio::spawn(raft_node.clone().stop_if_identity_in_use());
        }
        let delay = match mode {
            TimerMode::Idle => Duration::MAX,
            TimerMode::SendHeartbeats => match raft.trigger().heartbeat().await {
                Ok(()) => heartbeat_interval,
                Err(_) => return,
            },
            TimerMode::AwaitHeartbeat(remaining) => remaining,
            TimerMode::ElectionDue => lease,
        };
        // Wakes early when the leader or the membership changes. The channel closes when Raft stops.
        if let Ok(Err(_)) = tokio::time::timeout(delay, server_metrics.changed()).await {
            return;
        }
    }
}

/// What [`run_timer`] has to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TimerMode {
    /// Wait until the leader or the membership changes.
    Idle,
    /// Send heartbeats, because this node is the leader and has followers.
    SendHeartbeats,
    /// This node is a follower, and no election is due for the given duration.
    AwaitHeartbeat(Duration),
    /// An election may be due at any moment.
    ElectionDue,
}

/// Chooses the timer mode. `remaining` is the unexpired part of the election timeout since the last leader contact.
fn choose_timer_mode(metrics: &RaftServerMetrics<TypeConfig>, remaining: Option<Duration>) -> TimerMode {
    let configs = [&metrics.membership_config, &metrics.committed_membership_config];
    let is_voter = configs
        .iter()
        .any(|config| config.membership().voter_ids().any(|id| id == metrics.id));
    let mut nodes = metrics.membership_config.membership().nodes();
    match (metrics.state, remaining) {
        (ServerState::Leader, _) if nodes.all(|(id, _)| *id == metrics.id) => TimerMode::Idle,
        (ServerState::Leader, _) => TimerMode::SendHeartbeats,
        _ if !is_voter => TimerMode::Idle,
        (ServerState::Follower, Some(remaining)) => TimerMode::AwaitHeartbeat(remaining),
        _ => TimerMode::ElectionDue,
    }
}
