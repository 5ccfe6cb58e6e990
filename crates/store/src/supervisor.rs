//! Supervises long-running tasks and handles their panics.
//!
//! | Task | Wrapper | After a panic |
//! | --- | --- | --- |
//! | restartable | [`restart_on_panic`] | the task restarts after a delay |
//! | critical | [`stop_on_panic`] | [`wait_for_fatal_panic`] returns and the process exits |
//!
//! [`install_panic_counter`] counts all panics, including those in request handlers and other short-lived tasks.

use std::collections::BTreeMap;
use std::panic::{self, AssertUnwindSafe};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::error;

#[cfg(test)]
mod tests;

const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Total number of panics in this process.
static PANIC_COUNT: AtomicU64 = AtomicU64::new(0);

/// Number of panics in each supervised task, by task name.
static PANIC_COUNT_BY_TASK: Mutex<BTreeMap<&'static str, u64>> = Mutex::new(BTreeMap::new());

/// The name of the critical task that panicked, if any.
static PANICKED_CRITICAL_TASK: LazyLock<watch::Sender<Option<&'static str>>> = LazyLock::new(watch::Sender::default);

/// Panic counts since the process started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PanicCounts {
    /// Total number of panics.
    pub count: u64,
    /// Number of panics in each supervised task, by task name.
    pub tasks: BTreeMap<&'static str, u64>,
}

/// Runs the future that `start` returns. After each panic, calls `start` again and runs the new future, until one
/// completes normally.
pub async fn restart_on_panic<F: Future<Output = ()>>(task: &'static str, mut start: impl FnMut() -> F) {
    while AssertUnwindSafe(async { start().await }).catch_unwind().await.is_err() {
        count_task_panic(task);
        error!(task, pause = ?RESTART_DELAY, "background task panicked, restarting it");
        tokio::time::sleep(RESTART_DELAY).await;
    }
}

/// Runs a task that the server cannot operate without. If the task panics, [`wait_for_fatal_panic`] returns and the
/// server shuts down.
pub async fn stop_on_panic(task: &'static str, work: impl Future<Output = ()>) {
    if AssertUnwindSafe(work).catch_unwind().await.is_err() {
        count_task_panic(task);
        error!(task, "critical task panicked, stopping the server");
        PANICKED_CRITICAL_TASK.send_replace(Some(task));
    }
}

/// Waits until a task wrapped in [`stop_on_panic`] panics, and returns the task's name.
pub async fn wait_for_fatal_panic() -> &'static str {
    let mut fatal = PANICKED_CRITICAL_TASK.subscribe();
    loop {
        if let Some(task) = *fatal.borrow_and_update() {
            return task;
        }
        // `changed` cannot fail in practice, because the sender is a static that is never dropped.
        if fatal.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// Installs a panic hook that counts every panic in the process.
pub fn install_panic_counter() {
    let previous_hook = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        PANIC_COUNT.fetch_add(1, Ordering::Relaxed);
        previous_hook(panic);
    }));
}

/// Returns the current panic counts.
pub fn panic_counts() -> PanicCounts {
    PanicCounts {
        count: PANIC_COUNT.load(Ordering::Relaxed),
        tasks: PANIC_COUNT_BY_TASK.lock().clone(),
    }
}

fn count_task_panic(task: &'static str) {
    *PANIC_COUNT_BY_TASK.lock().entry(task).or_default() += 1;
}
