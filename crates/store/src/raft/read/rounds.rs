//! Batches concurrent linearizable reads into *rounds*, each of which obtains one read index.
//!
//! A read must not use a round that has already started, because that round's index might not cover a write that was
//! acknowledged just before the read arrived (invariant D8). It does not wait for that round either. Several rounds are
//! in flight at once, and only the reads that arrive together, or while the limit is reached, share a round.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::fault;
use tokio::sync::{Semaphore, oneshot};

use crate::error::Error;
use crate::member::Peer;
use crate::raft::read::confirmation::ReadIndex;
use crate::supervisor::restart_on_panic;

/// Maximum number of rounds in flight. A follower's rounds must leave room for its other requests among those that the
/// leader handles concurrently.
const ROUNDS_IN_FLIGHT_MAX: usize = 32;

/// Maximum number of reads in one round. Further reads are rejected, because so many waiting reads mean that the earlier
/// rounds are stuck.
const ROUND_READS_MAX: usize = 65_536;

/// Assigns reads of type `R` to rounds.
pub(in crate::raft) struct RoundAssignments<R> {
    /// The reads of each unfinished round, by the round's number.
    reads: BTreeMap<u64, Vec<R>>,
    /// The round that new reads join. All earlier rounds have started.
    next: u64,
}

impl<R> RoundAssignments<R> {
    pub(in crate::raft) fn new() -> Self {
        Self {
            reads: BTreeMap::new(),
            next: 0,
        }
    }

    /// Adds a read to the next round. If it is that round's first read, returns the round, which the caller must run.
    pub(in crate::raft) fn add(&mut self, read: R) -> Option<u64> {
        let round = self.next;
        fault!(CountEarlierKeepalive, let round = self.reads.keys().next().copied().unwrap_or(round));
        let is_new = !self.reads.contains_key(&round);
        self.reads.entry(round).or_default().push(read);
        is_new.then_some(round)
    }

    /// Closes `round` to further reads. Call this before the round reads any state or sends any request.
    pub(in crate::raft) fn start(&mut self, round: u64) {
        self.next = self.next.max(round + 1);
    }

    /// Removes `round`, and returns the reads that its result serves.
    pub(in crate::raft) fn finish(&mut self, round: u64) -> Vec<R> {
        self.reads.remove(&round).unwrap_or_default()
    }
}

impl RoundAssignments<Waiter> {
    /// Returns whether the next round is full, even without the reads that have been canceled.
    fn is_full(&mut self) -> bool {
        let Some(reads) = self.reads.get_mut(&self.next) else {
            return false;
        };
        if reads.len() >= ROUND_READS_MAX {
            reads.retain(|waiter| !waiter.is_closed());
        }
        reads.len() >= ROUND_READS_MAX
    }
}

type Waiter = oneshot::Sender<Result<ReadIndex, RoundError>>;

/// Obtains the read index for one round.
pub(in crate::raft) trait ReadIndexSource: Send + Sync + 'static {
    /// Runs one round, and returns a read index that was determined after this call started.
    fn obtain_read_index(&self) -> impl Future<Output = Result<ReadIndex, Error>> + Send;
}

/// Runs the rounds of one [`ReadIndexSource`].
pub(in crate::raft) struct ReadRounds<S> {
    source: S,
    /// Timeout for one round, so that stuck rounds do not delay later reads indefinitely.
    timeout: Duration,
    slots: Semaphore,
    assignments: Mutex<RoundAssignments<Waiter>>,
}

impl<S: ReadIndexSource> ReadRounds<S> {
    pub(in crate::raft) fn new(source: S, timeout: Duration) -> Arc<Self> {
        Arc::new(Self {
            source,
            timeout,
            slots: Semaphore::new(ROUNDS_IN_FLIGHT_MAX),
            assignments: Mutex::new(RoundAssignments::new()),
        })
    }

    /// Waits for the result of the next round.
    pub(in crate::raft) async fn wait_for_read_index(self: &Arc<Self>) -> Result<ReadIndex, Error> {
        let (tx, rx) = oneshot::channel();
        let new_round = {
            let mut assignments = self.assignments.lock();
            if assignments.is_full() {
                return Err(Error::Overloaded(
                    "too many reads are waiting for leader confirmation; try again later",
                ));
            }
            assignments.add(tx)
        };
        if let Some(round) = new_round {
            let rounds = self.clone();
            tokio::spawn(restart_on_panic("read confirmations", move || {
                rounds.clone().run(round)
            }));
        }
        match rx.await {
            Ok(result) => result.map_err(Error::from),
            Err(_) => Err(Error::Stopped(
                "the task that confirms leadership for linearizable reads has stopped".to_owned(),
            )),
        }
    }

    async fn run(self: Arc<Self>, round: u64) {
        // Acquiring cannot fail, because the semaphore is never closed.
        let _slot = self.slots.acquire().await;
        // Let the requests that are ready join this round.
        tokio::task::yield_now().await;
        self.assignments.lock().start(round);
        let result = limit_round(self.timeout, self.source.obtain_read_index()).await;
        let result = result.map_err(RoundError::from);
        let waiters = self.assignments.lock().finish(round);
        for waiter in waiters {
            // Sending fails if the read was canceled, which is harmless.
            let _ = waiter.send(result.clone());
        }
    }
}

/// Runs `round`, and fails with [`Error::LeaderUnverified`] after `timeout`.
pub(in crate::raft) async fn limit_round(
    timeout: Duration,
    round: impl Future<Output = Result<ReadIndex, Error>>,
) -> Result<ReadIndex, Error> {
    let result = tokio::time::timeout(timeout, round).await;
    result.map_err(|_| Error::LeaderUnverified(format!("no response within {timeout:?}")))?
}

/// A cloneable error, so that one failed round can be reported to all of its reads.
#[derive(Clone, Debug)]
enum RoundError {
    NotLeader(Option<Peer>),
    LeaderUnverified(String),
    Stopped(String),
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
