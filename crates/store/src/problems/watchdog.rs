//! Reports a task that makes no progress, whether it hangs in one attempt or fails repeatedly.
//!
//! A task wraps each attempt in [`Watchdog::watch`], and calls [`Watchdog::record_progress`] during a long attempt. Its
//! problem is listed once the delay of the [`ProblemKind`] has passed in either of these states:
//!
//! * An attempt is running, and has made no progress. [`Watchdog::begin_step`] can extend the delay for one step.
//! * An attempt has failed, and none has succeeded since. Partial progress does not count, because an upload that always
//!   fails at its last part would otherwise never be reported.

use std::fmt::Display;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::problems::kind::ProblemKind;
use crate::problems::list::{Finding, ProblemList, Reporter};

/// Watches the progress of one task. Dropping the watchdog ends the task's problem.
pub struct Watchdog {
    reporter: Reporter,
    kind: ProblemKind,
    task: String,
    state: Mutex<TaskState>,
}

#[derive(Default)]
struct TaskState {
    /// When the running attempt started or last made progress.
    waiting_since: Option<Instant>,
    /// How long the current step of the running attempt may take, if that is longer than the delay.
    step_time_max: Duration,
    /// Since when the attempts have been failing, and the latest error.
    failure: Option<(Instant, String)>,
}

/// Stops timing an attempt that is canceled.
struct SuspendOnDrop<'w>(&'w Watchdog);

impl Drop for SuspendOnDrop<'_> {
    fn drop(&mut self) {
        self.0.suspend();
    }
}

impl ProblemList {
    /// Creates a handle for a task that retries or waits. `task` is the start of the description, and names the address
    /// that is involved, e.g. `archiving to s3://bucket/db`.
    pub fn add_watchdog(&self, kind: ProblemKind, task: impl Into<String>) -> Watchdog {
        Watchdog {
            reporter: self.add_reporter(),
            kind,
            task: task.into(),
            state: Mutex::default(),
        }
    }
}

impl Watchdog {
    /// Runs one attempt, and records its outcome.
    pub async fn watch<T, E: Display>(&self, attempt: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let _suspend = SuspendOnDrop(self);
        self.start();
        let result = attempt.await;
        match &result {
            Ok(_) => self.clear(),
            Err(error) => self.record_failure(error),
        }
        result
    }

    /// Starts timing an attempt.
    pub fn start(&self) {
        self.update(|state| {
            state.waiting_since = Some(Instant::now());
            state.step_time_max = Duration::ZERO;
        });
    }

    /// Stops timing the attempt, e.g. during local work that takes long and cannot report its progress.
    pub fn suspend(&self) {
        self.update(|state| state.waiting_since = None);
    }

    /// Runs a step of the attempt without timing it, e.g. a wait for the writer, which is reported separately.
    pub async fn suspend_during<T>(&self, step: impl Future<Output = T>) -> T {
        self.suspend();
        let output = step.await;
        self.start();
        output
    }

    /// Restarts the timer of the running attempt, if there is one.
    pub fn record_progress(&self) {
        self.begin_step(Duration::ZERO);
    }

    /// Like [`Self::record_progress`], before a step that cannot report its progress, such as one large HTTP request.
    /// The step is reported only once it has exceeded both `time_max` and the delay.
    pub fn begin_step(&self, time_max: Duration) {
        self.update(|state| {
            state.waiting_since = state.waiting_since.map(|_| Instant::now());
            state.step_time_max = time_max;
        });
    }

    /// Records that an attempt has failed.
    pub fn record_failure(&self, error: impl Display) {
        self.update(|state| {
            let since = state.stalled_since().unwrap_or_else(Instant::now);
            state.waiting_since = None;
            state.failure = Some((since, error.to_string()));
        });
    }

    /// Records that the task has succeeded, or is no longer needed.
    pub fn clear(&self) {
        self.update(|state| *state = TaskState::default());
    }

    fn update(&self, change: impl FnOnce(&mut TaskState)) {
        let mut state = self.state.lock();
        change(&mut state);
        let finding = state.stalled_since().map(|since| {
            let finding = match &state.failure {
                Some((_, error)) => Finding::new(self.kind, format!("{} failed: {error}", self.task)),
                None => Finding::new(self.kind, format!("{} makes no progress", self.task))
                    .with_delay_min(state.step_time_max),
            };
            finding.with_age(since.elapsed())
        });
        self.reporter.overwrite(finding);
    }
}

impl TaskState {
    fn stalled_since(&self) -> Option<Instant> {
        self.failure.as_ref().map(|(since, _)| *since).or(self.waiting_since)
    }
}
