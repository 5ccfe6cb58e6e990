//! Lets a node that is shutting down get its queued writes past slow writes.
//!
//! Queued writes (`/db/execute?queue`) are acknowledged, but exist only in the memory of the node that accepted them.
//! If that node receives SIGTERM while the leader executes another client's one-minute UPDATE, they would be lost. The
//! node therefore requests that the leader *expedite* them. An expedited write runs before all other writes, and does
//! not wait for the write lock. A write that is running is interrupted, and runs again afterward.
//!
//! The writes are identified by the series of their idempotency keys, which is unique to one process's queue.

use std::time::Duration;

use protocol::entry::Command;
use protocol::request::KeyOrigin;

use crate::error::{DiscardedWrite, Error};
use crate::node::proposal_queue::{Phase, ProposalQueue, QueueState, Ticket};

/// Maximum number of expedited key series. The oldest series belongs to a process that has long since exited.
const EXPEDITED_SERIES_MAX: usize = 16;

impl ProposalQueue {
    /// Expedites the current and future writes whose keys belong to the series `series_id` (leader only). If such a
    /// write has been executing for longer than `execution_time_max`, it fails with [`DiscardedWrite::Canceled`].
    pub fn expedite_writes(&self, series_id: u64, execution_time_max: Duration) {
        self.expedited_series.send_if_modified(|series| {
            let is_new = !series.contains(&series_id);
            if is_new {
                series.insert(0, series_id);
                series.truncate(EXPEDITED_SERIES_MAX);
            }
            is_new
        });
        let mut state = self.state.lock();
        let requests = state.requests.iter();
        let in_series = requests.filter(|(_, request)| key_series(&request.command) == Some(series_id));
        for (ticket, phase) in in_series
            .map(|(ticket, request)| (*ticket, request.phase))
            .collect::<Vec<_>>()
        {
            let running_time = state.running.as_ref().map(|running| running.started_at.elapsed());
            match phase {
                Phase::Waiting => self.expedite(&mut state, ticket),
                Phase::Running if running_time > Some(execution_time_max) => {
                    state.complete(ticket, Err(Error::Discarded(DiscardedWrite::Canceled)));
                }
                Phase::Running | Phase::Executed { .. } => {}
            }
        }
    }

    pub(super) fn is_expedited(&self, command: &Command) -> bool {
        key_series(command).is_some_and(|series_id| self.expedited_series.borrow().contains(&series_id))
    }

    /// Waits until [`Self::expedite_writes`] has been called for the key series of `command`.
    pub(crate) async fn wait_until_expedited(&self, command: &Command) {
        let series_id = key_series(command);
        let mut series = self.expedited_series.subscribe();
        // Waiting cannot fail, because `self` owns the sender.
        let _ = series
            .wait_for(|series| series_id.is_some_and(|id| series.contains(&id)))
            .await;
    }

    /// Makes the waiting request `ticket` run next, and interrupts the running request unless it is expedited too.
    pub(super) fn expedite(&self, state: &mut QueueState, ticket: Ticket) {
        debug_assert_eq!(
            state.requests.get(&ticket).map(|request| request.phase),
            Some(Phase::Waiting),
            "a request that has started would run twice (D2)"
        );
        state.waiting.remove(&ticket);
        state.requeued.retain(|requeued| *requeued != ticket);
        state.expedited.insert(ticket);
        if let Some(running) = &mut state.running
            && let Some(request) = state.requests.get(&running.ticket)
            && !self.is_expedited(&request.command)
            && !running.interrupt.is_requested()
        {
            running.is_preemptible = true;
            running.interrupt.request();
        }
    }
}

fn key_series(command: &Command) -> Option<u64> {
    match command.key()?.origin.as_ref()? {
        KeyOrigin::Forward(key) => Some(key.series_id),
        KeyOrigin::Client(_) => None,
    }
}
