//! Tests read replicas that lag, are idle or are offline.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::fs;
use std::time::Duration;

use protocol::request::ReadLevel;
use store::config::Config;
use store::environment::Runner;
use store::member::MemberKind;
use store::node::ReadRequest;
use store::{BuiltIn, Error, LocalExtension, Node};
use tokio::time::{Instant, sleep};

use crate::availability::partition;
use crate::support::{
    Cluster, TIMEOUT, config, execute_ok, installed_snapshots, reopen_with_runner, transfer_leadership_ok, wait_for,
};

const SECOND: Duration = Duration::from_secs(1);
const INSERT: &str = "INSERT INTO t VALUES(1)";

/// A cluster with the table `t` and the read replica `r`.
struct Fixture {
    cluster: Cluster,
    leader: Node,
    replica: Node,
    replica_config: Config,
}

impl Fixture {
    async fn form(voters: &[&str], change: impl Fn(&mut Config)) -> Self {
        let mut cluster = Cluster::form_with_runner(Runner::Inline, voters, &change).await;
        let leader = cluster.leader().await;
        execute_ok(&leader, &["CREATE TABLE t(v)"]).await;
        let dir = tempfile::tempdir().unwrap();
        let mut replica_config = config(dir.path(), "r", false);
        change(&mut replica_config);
        let replica = reopen_with_runner(Runner::Inline, replica_config.clone(), &cluster.network).await;
        leader
            .membership()
            .add_member(replica.peer().clone(), MemberKind::ReadReplica)
            .await
            .unwrap();
        replica.wait_ready(TIMEOUT).await.unwrap();
        cluster.dirs.push(dir);
        Self {
            cluster,
            leader,
            replica,
            replica_config,
        }
    }

    async fn stop_replica(&self) {
        self.cluster.network.unregister(&self.replica.peer().address);
        self.replica.shutdown().await;
    }

    async fn start_replica(&mut self) {
        self.replica = reopen_with_runner(Runner::Inline, self.replica_config.clone(), &self.cluster.network).await;
    }

    fn pause_replica_for(&self, duration: Duration) {
        let mut conditions = self.cluster.network.conditions.lock();
        conditions
            .slow_appliers
            .insert("r".to_owned(), Instant::now() + duration);
    }

    /// Runs `sql` `count` times, ten times per second.
    async fn repeat_write(&self, sql: &str, count: usize) {
        for _ in 0..count {
            execute_ok(&self.leader, &[sql]).await;
            sleep(SECOND / 10).await;
        }
    }

    async fn wait_for_replica(&self) {
        self.replica.wait_applied(self.leader.applied(), TIMEOUT).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn strict_freshness_limits_the_lag_under_steady_writes() {
    let fixture = Fixture::form(&["a"], |_| {}).await;
    let reader = fixture.replica.reader();
    let lenient = ReadRequest {
        freshness: Some(2 * SECOND),
        ..ReadRequest::new(ReadLevel::None, TIMEOUT)
    };
    let strict = ReadRequest {
        freshness_strict: true,
        ..lenient
    };
    // The data of an idle cluster does not age.
    sleep(10 * SECOND).await;
    fixture.pause_replica_for(5 * SECOND);
    fixture.repeat_write(INSERT, 15).await;
    reader.confirm_read(strict).await.unwrap();
    fixture.repeat_write(INSERT, 7).await;
    assert!(matches!(reader.confirm_read(strict).await, Err(Error::StaleRead)));
    reader.confirm_read(lenient).await.unwrap();
    fixture.wait_for_replica().await;
    reader.confirm_read(strict).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn replica_waits_for_its_own_write_for_a_second_at_most() {
    let fixture = Fixture::form(&["a"], |_| {}).await;
    for lag in [SECOND / 2, 5 * SECOND] {
        fixture.pause_replica_for(lag);
        let index = execute_ok(&fixture.leader, &[INSERT]).await.index;
        let started_at = Instant::now();
        fixture.replica.reader().wait_for_own_write(index).await;
        assert_eq!(fixture.replica.applied() >= index, lag < SECOND);
        assert!(started_at.elapsed() <= SECOND);
    }
}

#[tokio::test(start_paused = true)]
async fn read_at_level_auto_stops_waiting_for_its_index_without_a_leader() {
    let fixture = Fixture::form(&["a"], |_| {}).await;
    partition(&fixture.cluster, &[&fixture.replica]);
    let read = ReadRequest {
        min_index: execute_ok(&fixture.leader, &[INSERT]).await.index,
        ..ReadRequest::new(ReadLevel::Auto, TIMEOUT)
    };
    let result = fixture.replica.reader().confirm_read(read).await;
    assert!(matches!(result, Err(Error::NotLeader { leader: None })), "{result:?}");
}

/// Forms a cluster with a database of 300 kB that takes snapshots often, and stops its replica.
async fn form_with_offline_replica(voters: &[&str]) -> Fixture {
    let fixture = Fixture::form(voters, |config| {
        config.snapshot_entries = 4;
        config.snapshot_wal_bytes = 64 * 1024;
    })
    .await;
    fixture.repeat_write("INSERT INTO t VALUES(zeroblob(30000))", 10).await;
    fixture.wait_for_replica().await;
    fixture.stop_replica().await;
    fixture
}

#[tokio::test(start_paused = true)]
async fn every_voter_retains_the_log_until_an_offline_replica_has_caught_up() {
    let mut fixture = form_with_offline_replica(&["a", "b", "c"]).await;
    fixture.repeat_write(INSERT, 50).await;
    let successor = fixture.cluster.follower().await;
    transfer_leadership_ok(&fixture.leader, &successor).await;
    fixture.leader = fixture.cluster.leader().await;
    fixture.repeat_write(INSERT, 20).await;
    fixture.start_replica().await;
    fixture.wait_for_replica().await;
    assert_eq!(installed_snapshots(&fixture.replica), 0);

    let caught_up_at = fixture.replica.applied();
    fixture.repeat_write(INSERT, 60).await;
    for voter in &fixture.cluster.nodes {
        assert!(voter.status().purged >= caught_up_at);
    }
}

#[tokio::test(start_paused = true)]
async fn log_is_not_retained_beyond_the_size_of_the_database() {
    let mut fixture = form_with_offline_replica(&["a"]).await;
    let large_write = format!("DELETE FROM t WHERE v = '{}'", "x".repeat(20_000));
    fixture.repeat_write(&large_write, 40).await;
    fixture.start_replica().await;
    wait_for("a snapshot", || {
        (installed_snapshots(&fixture.replica) == 1).then_some(())
    })
    .await;
}

/// Returns the megabytes per day that the idle replica of three voters sends and receives.
async fn measure_idle_traffic(change: impl Fn(&mut Config)) -> usize {
    let fixture = Fixture::form(&["a", "b", "c"], change).await;
    execute_ok(&fixture.leader, &[INSERT]).await;
    sleep(5 * SECOND).await;
    let conditions = &fixture.cluster.network.conditions;
    conditions.lock().traffic_bytes.clear();
    sleep(20 * SECOND).await;
    assert_eq!(fixture.leader.monitor().list_problems(), []);
    assert_eq!(fixture.replica.monitor().list_problems(), []);
    conditions.lock().traffic_bytes["r"] * 3 * 60 * 24 / 1_000_000
}

#[tokio::test(start_paused = true)]
async fn idle_replica_is_quiet() {
    let megabytes = measure_idle_traffic(|_| {}).await;
    assert!(megabytes < 160, "{megabytes} MB per day");
    let megabytes = measure_idle_traffic(|config| {
        config.election_timeout = 10 * SECOND;
        config.heartbeat_interval = config.election_timeout / 4;
    })
    .await;
    assert!(megabytes < 30, "{megabytes} MB per day");
}

#[tokio::test(start_paused = true)]
async fn replica_stores_term_starts_but_no_floors() {
    let fixture = Fixture::form(&["a", "b", "c"], |_| {}).await;
    let read_evidence = || fs::read(fixture.replica_config.dir.join("evidence")).unwrap();
    fixture.repeat_write(INSERT, 30).await;
    let before = read_evidence();
    fixture.repeat_write(INSERT, 30).await;
    assert_eq!(read_evidence(), before);
    transfer_leadership_ok(&fixture.leader, &fixture.cluster.follower().await).await;
    wait_for("the new term's start", || (read_evidence() != before).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn offline_replica_does_not_postpone_a_new_extension() {
    let mut fixture = Fixture::form(&["a"], |_| {}).await;
    fixture.stop_replica().await;
    let mut config = fixture.cluster.stop(&fixture.leader).await;
    config.extensions = vec![LocalExtension::BuiltIn(BuiltIn::Uuid)];
    fixture.leader = reopen_with_runner(Runner::Inline, config, &fixture.cluster.network).await;
    let is_enabled = |node: &Node| node.status().extensions.enabled == ["uuid"];
    wait_for("the extension", || is_enabled(&fixture.leader).then_some(())).await;
    execute_ok(&fixture.leader, &["INSERT INTO t VALUES(uuid())"]).await;
    // Every node has the built-in extensions, whatever its flags are.
    fixture.start_replica().await;
    fixture.wait_for_replica().await;
    assert!(is_enabled(&fixture.replica));
}
