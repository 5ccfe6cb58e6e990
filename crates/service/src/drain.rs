//! Drains the running requests and the write queue when the node shuts down.
//!
//! A container runtime kills the process about 10 seconds after SIGTERM, but a write may run for a minute or longer.
//! Three measures keep slow writes that are not in the log yet from delaying the shutdown:
//!
//! * If the queue does not empty promptly, the leader runs this node's batches before all other writes; see
//!   [`store::node::proposal_queue::ProposalQueue::expedite_writes`].
//! * A slow write in the queue is canceled, so that the writes behind it are not lost too.
//! * Shortly before the timeout, the other writes on this node are canceled, so that their clients learn that the
//!   writes had no effect.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};
use tracing::{debug, warn};

use crate::caller::Caller;
use crate::message::ExpediteRequest;
use crate::service::Service;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Service {
    /// Waits until `requests` has completed and the write queue is empty, and interrupts slow writes as necessary.
    /// Returns false if `timeout` expires first.
    pub async fn drain(&self, requests: impl Future<Output = ()>, timeout: Duration) -> bool {
        let deadline = Instant::now() + timeout;
        let drained = async {
            requests.await;
            while self.queue().unfinished_count() > 0 {
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            drained = timeout_at(deadline, drained) => drained.is_ok(),
            never = self.expedite_queue_after(timeout / 10, deadline) => never,
            never = self.cancel_writes_after(timeout / 5 * 4) => never,
        }
    }

    /// After `delay`, keeps requesting that the leader expedite the queued writes. The request is repeated because the
    /// leader may change, and because the limit on the execution time shrinks as `deadline` approaches.
    async fn expedite_queue_after(&self, delay: Duration, deadline: Instant) -> ! {
        sleep(delay).await;
        loop {
            let unfinished_count = self.queue().unfinished_count();
            if unfinished_count > 0 {
                // A write is canceled once it has run for as long as the time that remains, so each slow write
                // leaves half of the time to the writes behind it. The last write may use all of the time.
                let time_max = deadline.saturating_duration_since(Instant::now());
                let request = ExpediteRequest {
                    series_id: self.0.queue_keys.current_series_id(),
                    execution_time_max_us: if unfinished_count > 1 {
                        u64::try_from(time_max.as_micros()).ok()
                    } else {
                        None
                    },
                };
                let caller = Caller::internal(time_max);
                if let Err(error) = self.authorize_and_run(&caller, request).await {
                    debug!(%error, "could not expedite the queued writes");
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// After `delay`, keeps canceling the writes on this node whose clients are still waiting for a response.
    async fn cancel_writes_after(&self, delay: Duration) -> ! {
        sleep(delay).await;
        loop {
            for write in self.node().proposal_queue().active_writes() {
                if !write.is_acknowledged && !write.is_read_only && self.activity().cancel_query(write.id) {
                    warn!(id = write.id, age = ?write.age, "canceled a slow write because this node is stopping");
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
