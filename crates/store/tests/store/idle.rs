//! Tests that idle nodes rarely wake up, and open few connections.

use std::time::Duration;

use store::environment::Runner;
use store::member::MemberKind;
use tokio::runtime::Handle;

use crate::support::{Cluster, config, execute_ok, open_with_runner};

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

#[tokio::test(start_paused = true)]
async fn read_replicas_poll_the_voters_but_not_each_other() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    for name in ["r1", "r2", "r3"] {
        let dir = tempfile::tempdir().unwrap();
        let replica = open_with_runner(Runner::Inline, config(dir.path(), name, false), &cluster.network);
        let replica = replica.await.unwrap();
        leader
            .membership()
            .add_member(replica.peer().clone(), MemberKind::ReadReplica)
            .await
            .unwrap();
        cluster.nodes.push(replica);
        cluster.dirs.push(dir);
    }
    tokio::time::sleep(test_size::choose(MINUTE / 4, MINUTE)).await;
    let dialed = cluster.network.dialed.lock().clone();
    for replica in &cluster.nodes[3..] {
        let dialed_by_replica = dialed.iter().filter(|[from, _]| *from == replica.peer().name);
        assert_eq!(dialed_by_replica.map(|[_, to]| to).collect::<Vec<_>>(), ["a", "b", "c"]);
        assert_eq!(replica.monitor().list_problems(), []);
    }
    // The leader still receives the reports of the replicas.
    cluster.nodes[5]
        .change_capture()
        .request(&protocol::capture::CapturedTables::all());
    tokio::time::sleep(test_size::choose(MINUTE / 4, MINUTE)).await;
    assert!(leader.change_capture().is_enabled());
}
