//! Decides when the clients of a group start their operations.
//!
//! In a closed loop, a client starts its next operation as soon as the previous operation completes. In an open loop,
//! operations are due at a fixed rate, and latency is measured from the due time. The difference matters when the
//! server stalls. With one client, a one-second stall produces one slow operation in a closed loop, but 100 slow
//! operations in an open loop at 100 operations per second.

use std::cell::Cell;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use tokio::sync::oneshot;

/// The schedule that the clients of one group share.
pub enum Schedule {
    /// A closed loop that runs until `end`.
    Timed { end: Instant },
    /// A closed loop that runs a fixed number of operations.
    Counted { remaining: Cell<u64> },
    /// An open loop. It runs every operation that is due before `end`, however late the server responds.
    FixedRate {
        next_due: Cell<Instant>,
        interval: Duration,
        end: Instant,
        timer: PreciseTimer,
    },
}

impl Schedule {
    /// Waits until a client that has been idle since `idle_since` may start its next operation. Returns the time from
    /// which the operation's latency is measured, or `None` if the client must stop.
    pub async fn wait_for_next(&self, idle_since: Instant) -> anyhow::Result<Option<Instant>> {
        match self {
            Schedule::Timed { end } => Ok((idle_since < *end).then(Instant::now)),
            Schedule::Counted { remaining } => {
                let available = remaining.replace(remaining.get().saturating_sub(1));
                Ok((available > 0).then(Instant::now))
            }
            Schedule::FixedRate {
                next_due,
                interval,
                end,
                timer,
            } => {
                let due = next_due.replace(next_due.get() + *interval);
                if due >= *end {
                    return Ok(None);
                }
                timer.sleep_until(due).await?;
                Ok(Some(due))
            }
        }
    }
}

/// A timer that runs on its own thread, which exits when the timer is dropped.
///
/// Tokio's timers have a resolution of one millisecond, which can be longer than the latency of a write.
pub struct PreciseTimer {
    deadlines: mpsc::Sender<(Instant, oneshot::Sender<()>)>,
}

impl PreciseTimer {
    /// Starts the timer's thread.
    pub fn start() -> PreciseTimer {
        let (deadlines, receiver) = mpsc::channel::<(Instant, oneshot::Sender<()>)>();
        thread::spawn(move || {
            // By default, Linux may wake a thread 50 µs late, which would count as the server's latency. The call
            // fails only if a sandbox blocks `prctl`.
            #[cfg(target_os = "linux")]
            let _ = rustix::thread::set_current_timer_slack(std::num::NonZeroU64::new(1_000));
            for (deadline, waiter) in receiver {
                thread::sleep(deadline.saturating_duration_since(Instant::now()));
                // The waiter is gone if another client's error has ended the run.
                let _ = waiter.send(());
            }
        });
        PreciseTimer { deadlines }
    }

    /// Waits until `deadline`, which must not be earlier than the deadline of any previous call.
    async fn sleep_until(&self, deadline: Instant) -> anyhow::Result<()> {
        let (waiter, expired) = oneshot::channel();
        self.deadlines.send((deadline, waiter))?;
        expired.await.context("the timer thread exited")
    }
}
