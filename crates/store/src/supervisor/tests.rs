//! Tests for counting panics, restarting tasks and stopping the server.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::{panic_counts, restart_on_panic, stop_on_panic, wait_for_fatal_panic};

#[tokio::test(start_paused = true)]
async fn panicking_task_restarts_until_it_completes() {
    let starts = Arc::new(AtomicU64::new(0));
    let started = Arc::clone(&starts);
    restart_on_panic("restarts", move || {
        let nth = started.fetch_add(1, Ordering::Relaxed);
        async move { assert!(nth == 2, "intentional panic") }
    })
    .await;
    assert_eq!(starts.load(Ordering::Relaxed), 3);
    assert_eq!(panic_counts().tasks["restarts"], 2);
}

#[tokio::test]
async fn critical_task_panic_is_fatal() {
    stop_on_panic("succeeds", async {}).await;
    stop_on_panic("critical", async { panic!("intentional panic") }).await;
    assert_eq!(wait_for_fatal_panic().await, "critical");
    assert_eq!(panic_counts().tasks.get("succeeds"), None);
}
