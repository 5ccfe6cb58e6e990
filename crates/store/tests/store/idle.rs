//! Tests that idle nodes rarely wake up.

use std::time::Duration;

use tokio::runtime::Handle;

use crate::support::{Cluster, execute_ok};

const MINUTE: Duration = Duration::from_secs(60);

/// Returns how often the runtime thread of an idle cluster parks (goes to sleep) in one minute, as a measure of how
/// often it wakes up. Time is virtual, so the result does not depend on the machine's speed.
async fn measure_parks_per_minute(names: &[&str]) -> u64 {
    let cluster = Cluster::form_inline(names).await;
    execute_ok(&cluster.leader().await, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    // Let the background work that follows a write finish.
    tokio::time::sleep(MINUTE).await;
    let runtime = Handle::current().metrics();
    let before = runtime.worker_park_count(0);
    tokio::time::sleep(MINUTE).await;
    runtime.worker_park_count(0) - before
}

#[tokio::test(start_paused = true)]
async fn idle_single_node_rarely_wakes_up() {
    let parks = measure_parks_per_minute(&["a"]).await;
    assert!(parks <= 10 * 60, "{parks} in a minute");
}

#[tokio::test(start_paused = true)]
async fn idle_cluster_sleeps_between_heartbeats() {
    let parks = measure_parks_per_minute(&["a", "b", "c"]).await;
    assert!(parks <= 50 * 60, "{parks} in a minute");
}
