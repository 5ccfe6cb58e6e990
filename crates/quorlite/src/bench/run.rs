//! Runs the benchmark clients. Each client sends a request, validates the response, and repeats until the duration or
//! request count is reached.
//!
//! ```text
//!  LoadPlan ──► run ──► run_client ──► BenchConnection ──► BenchRequest ──► node
//!                ▲          └─────────────◄──────────── BenchResponse ◄──────┘
//!                └─ open loop: the pacer releases the slots of a Schedule
//! ```
//!
//! * In a closed loop, a client sends its next request as soon as it receives a response.
//! * In an open loop, requests are scheduled at a fixed rate. Each scheduled request is called a slot. The pacer
//!   releases a slot when it is due, and any idle client then sends the request. Latency is measured from the scheduled
//!   time.
//!
//! The difference matters when the server stalls. With one client, a one-second stall produces one slow request in a
//! closed loop, but 100 slow requests in an open loop at 100 requests per second.
//!
//! All clients run on one thread. They share the workload and the recorder without locks, and leave the other cores to
//! the server.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::bench::connection::{BenchFailure, BenchResponse, SendRequest};
use crate::bench::options::{BenchOptions, RunLength};
use crate::bench::report::{CompletedRequest, Recorder};
use crate::bench::workload::{ExpectedResponse, WorkloadGenerator, WorkloadRequest, validate_response};

#[cfg(test)]
mod tests {
    mod run;
    mod schedule;
}

/// How long a client waits after a failed request. The delay is long enough to leave CPU time for a leader election,
/// and short enough to detect the end of an outage within a few milliseconds.
const FAILURE_BACKOFF: Duration = Duration::from_millis(5);
/// How long an open loop (a run with `--rate`) may continue past the end of its schedule. Requests that have not been
/// sent by then are dropped and reported as unsent.
const SCHEDULE_OVERRUN_MAX: Duration = Duration::from_secs(10);

/// Determines when requests are sent and when the run ends.
#[derive(Debug, Clone, Copy)]
pub struct LoadPlan {
    /// How long to send load before the measurement starts.
    pub warmup: Duration,
    /// When the measurement ends.
    pub length: RunLength,
    /// Target requests per second for an open loop, or `None` for a closed loop. See the module documentation.
    pub rate: Option<f64>,
    /// Whether to continue after a failed request.
    pub keep_going: bool,
}

impl LoadPlan {
    /// Creates a plan from the command-line options.
    pub fn new(options: &BenchOptions) -> LoadPlan {
        LoadPlan {
            warmup: options.warmup,
            length: options.length(),
            rate: options.rate,
            keep_going: options.keep_going,
        }
    }

    /// Returns the open-loop schedule, or `None` for a closed loop.
    fn schedule(&self) -> Option<Schedule> {
        let requests_per_s = self.rate?;
        let slots_in = |time: Duration| (time.as_secs_f64() * requests_per_s) as u64;
        let slots = match self.length {
            RunLength::Time(duration) => slots_in(self.warmup + duration),
            RunLength::Requests(count) => slots_in(self.warmup) + count,
        };
        // Schedule at least one slot (request). An open loop ends when a client takes the last slot, so with zero slots
        // the clients would wait forever.
        Some(Schedule {
            requests_per_s,
            slots: slots.max(1),
        })
    }

    /// Returns when the run ends, relative to its start, or `None` if it ends after a number of requests.
    fn end_time(&self) -> Option<Duration> {
        match self.length {
            RunLength::Time(duration) => Some(self.warmup + duration),
            RunLength::Requests(_) => None,
        }
    }
}

/// State that the clients of a run share.
struct RunState {
    plan: LoadPlan,
    schedule: Option<Schedule>,
    start: Instant,
    workload: RefCell<WorkloadGenerator>,
    recorder: RefCell<Recorder>,
    /// A semaphore with one permit for each open-loop request that is due but that no client has taken yet. The
    /// semaphore is closed when an open loop ends or the run is aborted.
    due_slots: Arc<Semaphore>,
    slots_taken: Cell<u64>,
    requests_left: Cell<u64>,
    is_aborted: Cell<bool>,
}

/// A function that starts the pacer of an open loop. The pacer adds a permit to the semaphore whenever the next request
/// in the schedule is due. The `Instant` argument is the start time of the schedule. Tests substitute a pacer that uses
/// virtual time.
pub type StartPacer = fn(Schedule, Instant, Arc<Semaphore>);

/// Runs `workload` with one client per connection. Must be called inside a `LocalSet`.
pub async fn run<E: SendRequest + 'static>(
    plan: LoadPlan,
    workload: WorkloadGenerator,
    connections: Vec<E>,
    start_pacer: StartPacer,
) -> (WorkloadGenerator, Recorder) {
    let schedule = plan.schedule();
    let due_slots = Arc::new(Semaphore::new(0));
    let requests_left = match plan.length {
        RunLength::Requests(count) => count,
        RunLength::Time(_) => u64::MAX,
    };
    let run = Rc::new(RunState {
        plan,
        schedule,
        start: Instant::now(),
        workload: RefCell::new(workload),
        recorder: RefCell::new(Recorder::new(plan.warmup, plan.end_time())),
        due_slots: Arc::clone(&due_slots),
        slots_taken: Cell::new(0),
        requests_left: Cell::new(requests_left),
        is_aborted: Cell::new(false),
    });
    if let Some(schedule) = schedule {
        start_pacer(schedule, run.start, due_slots);
    }
    let clients: Vec<_> = connections
        .into_iter()
        .map(|connection| tokio::task::spawn_local(run_client(Rc::clone(&run), connection)))
        .collect();
    for client in clients {
        // Propagate a client's panic. Without that client's share of the load, the results would be invalid.
        client
            .await
            .unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
    }
    let run = Rc::into_inner(run).unwrap_or_else(|| {
        unreachable!("all client tasks have exited, so no other reference to the benchmark state remains")
    });
    (run.workload.into_inner(), run.recorder.into_inner())
}

/// Starts a thread that releases the slots of an open loop as they become due, using the system clock.
///
/// Tokio's timers have a resolution of one millisecond, which can be longer than the latency of a write. A dedicated
/// thread can sleep on the kernel's high-resolution timer instead.
pub fn spawn_pacer_thread(schedule: Schedule, start: Instant, due_slots: Arc<Semaphore>) {
    std::thread::spawn(move || {
        reduce_timer_slack();
        run_pacer(&schedule, &SystemClock(start.into_std()), |count| {
            due_slots.add_permits(count as usize);
            !due_slots.is_closed()
        });
    });
}

async fn run_client<E: SendRequest>(run: Rc<RunState>, mut connection: E) {
    let mut job = WorkloadRequest::default();
    while let Some(sent) = run.wait_for_send_time().await {
        let expected = run.workload.borrow_mut().next_request(&mut job);
        let node = connection.node();
        let outcome = match connection.call(&job.request).await {
            Ok(response) => validate_response(expected, response.status, response.body).map(|()| response),
            Err(failure) => Err(failure),
        };
        match outcome {
            Ok(response) => run.record_success(&job, expected, sent, response, node),
            Err(failure) => run.handle_failure(sent, &failure).await,
        }
    }
}

impl RunState {
    /// Waits until a client may send its next request. Returns the send time relative to the start of the run (the
    /// scheduled time in an open loop), or `None` if the run has ended.
    async fn wait_for_send_time(&self) -> Option<Duration> {
        let Some(schedule) = self.schedule else {
            return self.claim_closed_loop_request();
        };
        loop {
            self.due_slots.acquire().await.ok()?.forget();
            let slot = self.slots_taken.get();
            self.slots_taken.set(slot + 1);
            if slot + 1 == schedule.slots {
                self.due_slots.close();
            }
            if self.start.elapsed() <= schedule.scheduled_at(schedule.slots) + SCHEDULE_OVERRUN_MAX {
                return Some(schedule.scheduled_at(slot));
            }
            self.recorder.borrow_mut().unsent += 1;
        }
    }

    /// Returns the send time for the next closed-loop request, relative to the start of the run, or `None` if the run
    /// has ended. After the warmup, each call uses up one of the requests that `--requests` allows.
    fn claim_closed_loop_request(&self) -> Option<Duration> {
        let now = self.start.elapsed();
        if self.is_aborted.get() || self.plan.end_time().is_some_and(|end| now >= end) || self.requests_left.get() == 0
        {
            return None;
        }
        // Warmup requests do not count toward `--requests`.
        if now >= self.plan.warmup {
            self.requests_left.set(self.requests_left.get() - 1);
        }
        Some(now)
    }

    fn record_success(
        &self,
        job: &WorkloadRequest,
        expected: ExpectedResponse,
        sent: Duration,
        response: BenchResponse<'_>,
        node: usize,
    ) {
        let rows = match expected {
            ExpectedResponse::Written { rows } | ExpectedResponse::BigRows { rows } => rows,
            ExpectedResponse::Queued | ExpectedResponse::ValueOf { .. } => 1,
            ExpectedResponse::Success => 0,
        };
        self.workload.borrow_mut().mark_acknowledged(job);
        self.recorder.borrow_mut().record_success(CompletedRequest {
            sent,
            completed: self.start.elapsed(),
            rows,
            bytes: response.body.len(),
            is_write: job.keys.is_some(),
            node,
        });
    }

    /// Records a failed request. If `--keep-going` is set, waits for [`FAILURE_BACKOFF`]. Otherwise, aborts the run.
    async fn handle_failure(&self, sent: Duration, failure: &BenchFailure) {
        self.recorder.borrow_mut().record_failure(sent, failure);
        if self.plan.keep_going {
            tokio::time::sleep(FAILURE_BACKOFF).await;
        } else {
            self.recorder.borrow_mut().end_measurement_early();
            self.is_aborted.set(true);
            self.due_slots.close();
        }
    }
}

/// How early a slot (a scheduled request) may be released, as a fraction of the interval between slots. `scheduled_at`
/// rounds to nanoseconds, so without this tolerance a slot might not count as due at its own scheduled time.
const ROUNDING_TOLERANCE: f64 = 1e-4;

/// The schedule of an open loop, which sends requests at a fixed rate regardless of server latency. Each request has
/// one slot.
///
/// Latency is measured from the slot's scheduled time, not from when a client became idle. A stall therefore affects
/// every request that should have been sent during it, which avoids coordinated omission.
#[derive(Debug, Clone, Copy)]
pub struct Schedule {
    /// Requests per second. Must be positive.
    pub requests_per_s: f64,
    /// Total number of requests to schedule.
    pub slots: u64,
}

impl Schedule {
    /// Returns when `slot` is due, relative to the start of the run.
    pub fn scheduled_at(&self, slot: u64) -> Duration {
        Duration::from_secs_f64(slot as f64 / self.requests_per_s)
    }

    /// Returns how many slots have become due by `now`, which is relative to the start of the run.
    pub fn due_slot_count(&self, now: Duration) -> u64 {
        ((now.as_secs_f64() * self.requests_per_s + ROUNDING_TOLERANCE) as u64)
            .saturating_add(1)
            .min(self.slots)
    }
}

/// The time source for [`run_pacer`], which tests replace with a virtual clock.
trait Clock {
    /// Returns the time since the start of the run.
    fn now(&self) -> Duration;
    /// Sleeps until at least `at`, which is relative to the start of the run.
    fn sleep_until(&self, at: Duration);
}

struct SystemClock(std::time::Instant);

impl Clock for SystemClock {
    fn now(&self) -> Duration {
        self.0.elapsed()
    }

    fn sleep_until(&self, at: Duration) {
        std::thread::sleep(at.saturating_sub(self.0.elapsed()));
    }
}

/// Calls `release` with the number of newly due slots, until all slots are released or `release` returns false. After a
/// late wakeup, all overdue slots are released together.
fn run_pacer(schedule: &Schedule, clock: &impl Clock, mut release: impl FnMut(u64) -> bool) {
    let mut released = 0;
    while released < schedule.slots {
        let due = schedule.due_slot_count(clock.now());
        if due > released && !release(due - released) {
            return;
        }
        released = released.max(due);
        if released < schedule.slots {
            clock.sleep_until(schedule.scheduled_at(released));
        }
    }
}

/// Reduces this thread's timer slack (how late Linux may wake the thread from a sleep) to 1 µs. Latency is measured
/// from the scheduled time, so the default slack of 50 µs would be counted as server latency.
fn reduce_timer_slack() {
    #[cfg(target_os = "linux")]
    {
        let slack_ns = std::num::NonZeroU64::new(1_000);
        // This call fails only if a sandbox blocks `prctl`. The measured latencies then include the default timer
        // slack.
        let _ = rustix::thread::set_current_timer_slack(slack_ns);
    }
}
