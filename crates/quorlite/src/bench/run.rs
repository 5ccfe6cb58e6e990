//! Decides when the clients send their requests, and measures the latencies.
//!
//! * In a closed loop, a client sends its next request as soon as it receives a response.
//! * In an open loop, requests are due at a fixed rate. The time for which a request waits for an idle client counts
//!   toward its latency, which avoids coordinated omission.
//!
//! The difference matters when the server stalls. With one client, a one-second stall produces one slow request in a
//! closed loop, but 100 slow requests in an open loop at 100 requests per second.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::bench::report::{LatencyHistogram, Measurement};
use crate::client::ClientError;

#[cfg(test)]
mod tests;

/// How long an open loop may continue past its duration. Requests that are still waiting by then are not sent.
const OVERRUN_MAX: Duration = Duration::from_secs(10);

/// Determines when requests are sent and when the run ends.
#[derive(Debug, Clone, Copy)]
pub struct LoadPlan {
    /// How long to send requests.
    pub duration: Duration,
    /// Requests per second for an open loop, or `None` for a closed loop.
    pub rate: Option<NonZeroU32>,
}

/// The progress of a run, which its clients share.
struct Schedule {
    plan: LoadPlan,
    start: Instant,
    next_number: AtomicU64,
    unsent: AtomicU64,
}

impl Schedule {
    /// Waits until the next request is due. Returns its number and the time from which its latency is measured, or
    /// `None` if the run has ended.
    async fn wait_for_next(&self) -> Option<(u64, Instant)> {
        loop {
            let number = self.next_number.fetch_add(1, Ordering::Relaxed);
            let now = self.start.elapsed();
            let due = self
                .plan
                .rate
                .map_or(now, |rate| Duration::from_secs(number) / rate.get());
            // Even the shortest run sends one request, so that there is something to report.
            if number > 0 && due >= self.plan.duration {
                return None;
            }
            if due > now {
                tokio::time::sleep(due - now).await;
                // The timer can be a millisecond late, which is not the server's fault.
                return Some((number, Instant::now()));
            }
            if now <= self.plan.duration.saturating_add(OVERRUN_MAX) {
                return Some((number, self.start + due));
            }
            self.unsent.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Runs the clients concurrently. Each client is a function that sends the request with the given number.
///
/// # Errors
///
/// Stops all clients at the first failed request, and returns its error.
pub async fn run<Client, Response>(
    plan: LoadPlan,
    clients: impl IntoIterator<Item = Client>,
) -> Result<Measurement, ClientError>
where
    Client: FnMut(u64) -> Response + Send + 'static,
    Response: Future<Output = Result<(), ClientError>> + Send,
{
    let schedule = Arc::new(Schedule {
        plan,
        start: Instant::now(),
        next_number: AtomicU64::new(0),
        unsent: AtomicU64::new(0),
    });
    let mut running = JoinSet::new();
    for mut send in clients {
        let schedule = Arc::clone(&schedule);
        running.spawn(async move {
            let mut latencies = LatencyHistogram::default();
            while let Some((number, sent)) = schedule.wait_for_next().await {
                send(number).await?;
                latencies.record(sent.elapsed());
            }
            Ok::<_, ClientError>(latencies)
        });
    }
    let mut latencies = LatencyHistogram::default();
    while let Some(joined) = running.join_next().await {
        let outcome = joined.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
        latencies.merge(outcome?);
    }
    Ok(Measurement {
        // An open loop can finish up to one interval early, which must not inflate the throughput.
        elapsed: schedule.start.elapsed().max(plan.duration),
        latencies,
        unsent: schedule.unsent.load(Ordering::Relaxed),
    })
}
