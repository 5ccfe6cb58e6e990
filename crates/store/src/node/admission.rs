//! Holds writes back in front of the log while an entry takes long, and then lets the quick ones go first.
//!
//! ```text
//!                            ┌─ its shape was answered quickly ──────────────────────┐
//!  write ──► slow entry ends ┤                                                       ├──► turns of transactions ──► log
//!                            └─ any other ──► the quick ones have got their replies ─┘
//! ```
//!
//! In the log a write runs even if its client has given up, and nothing overtakes it. So a client that sends one slow write after
//! the other could hold up all others for minutes. Here it holds up an application's usual writes for one entry at a time. Slow writes that
//! arrive together all reach the log.

use std::time::Duration;

use command::request::WriteReply;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::error::Error;
use crate::node::Node;
use crate::node::write_turns::Turn;
use crate::raft::proposal::Proposal;
use crate::shape::{Shape, Shapes};

/// Time that an entry may take to apply before further writes wait in front of the log. A write is quick if it takes less.
const SLOW_ENTRY_TIME: Duration = Duration::from_secs(1);

/// The order of the writes that wait for a slow entry.
#[derive(Default)]
pub(crate) struct Admission {
    /// The shapes of writes that were quick.
    quick: Shapes,
    /// Number of quick writes that have waited for a slow entry, and have no reply yet.
    preceding: watch::Sender<usize>,
}

/// Counts a write among [`Admission::preceding`] until it is dropped.
struct Precedence<'a>(&'a watch::Sender<usize>);

impl<'a> Precedence<'a> {
    fn new(admission: &'a Admission) -> Self {
        admission.preceding.send_modify(|count| *count += 1);
        Self(&admission.preceding)
    }
}

impl Drop for Precedence<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl Node {
    /// Proposes a write or a COMMIT once it is admitted, and waits until it is applied. It waits for the turns of transactions,
    /// unless it holds `turn`.
    ///
    /// # Errors
    ///
    /// See [`Self::write`].
    pub(super) async fn propose_write(
        &self,
        mut proposal: Proposal,
        turn: Option<&Turn>,
        timeout: Duration,
    ) -> Result<WriteReply, Error> {
        let deadline = Instant::now() + timeout;
        self.inner.check_room()?;
        let admission = &self.inner.admission;
        let shape = proposal.command().action.as_ref().and_then(Shape::of);
        let quick_shape = shape.filter(|shape| admission.quick.contains(*shape));
        let mut _precedence = None;
        // The quick writes wait for the end of a turn, so its COMMIT must not wait for them.
        let goes_first = quick_shape.is_some() || turn.is_some_and(Turn::is_held);
        if self.must_wait(goes_first) {
            _precedence = quick_shape.map(|_| Precedence::new(admission));
            // Boxed, as the wait for a turn, to keep the future of every other write small.
            Box::pin(self.wait_for_admission(goes_first, deadline)).await?;
            proposal = proposal.at(self.inner.environment.clock.now_us());
            // A quick reply adds the shape again below, so one that has become slow loses its precedence.
            if let Some(shape) = quick_shape {
                admission.quick.remove(shape);
            }
        }
        let turns = &self.inner.write_turns;
        let _passage = match turns.try_pass() {
            None if !turn.is_some_and(Turn::is_held) && self.leads() => Some(Box::pin(turns.pass()).await),
            passage => passage,
        };
        let began = Instant::now();
        let left = deadline.saturating_duration_since(began);
        let reply = self.propose_encoded(proposal, left).await?;
        if let Some(shape) = shape.filter(|_| began.elapsed() <= SLOW_ENTRY_TIME) {
            admission.quick.insert(shape);
        }
        Ok(reply)
    }

    /// Returns whether a write must wait in front of the log.
    fn must_wait(&self, goes_first: bool) -> bool {
        let running = self.inner.skips.running();
        running.is_some_and(|(_, time)| time > SLOW_ENTRY_TIME)
            || !goes_first && *self.inner.admission.preceding.borrow() > 0
    }

    /// Waits until a write may be proposed.
    ///
    /// # Errors
    ///
    /// [`Error::Enqueue`] at `deadline`; those of [`crate::node::Inner::check_room`].
    async fn wait_for_admission(&self, goes_first: bool, deadline: Instant) -> Result<(), Error> {
        let mut applied = self.inner.raft_node.progress.applied.subscribe();
        let mut preceding = self.inner.admission.preceding.subscribe();
        while self.must_wait(goes_first) && self.leads() {
            self.inner.check_room()?;
            if Instant::now() >= deadline {
                return Err(Error::Enqueue);
            }
            tokio::select! {
                biased;
                _ = applied.changed() => {}
                _ = preceding.changed(), if !goes_first => {}
                () = tokio::time::sleep_until(deadline.min(Instant::now() + SLOW_ENTRY_TIME)) => {}
            }
        }
        Ok(())
    }
}
