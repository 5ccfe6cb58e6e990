//! Tests how many round trips a linearizable read takes, and that a deposed leader confirms none, in virtual time.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::time::Duration;

use futures_util::future::join_all;
use protocol::request::ReadLevel;
use store::Node;
use store::config::Config;
use store::environment::Runner;
use store::member::Leadership;
use store::node::ReadRequest;
use tokio::time::{Instant, sleep};

use crate::availability::{add_replica, partition, set_latencies};
use crate::support::{
    Cluster, Fault, TIMEOUT, execute_ok, query, remove_member_ok, reopen_with_runner, transfer_leadership_ok, wait_for,
};

const SECOND: Duration = Duration::from_secs(1);
const ROUND_TRIP_MS: u64 = 200;

/// Forms a cluster with the leader `a`, in which the table `t` has the value `old`.
async fn form_cluster(names: &[&str], configure: impl Fn(&mut Config)) -> (Cluster, Node) {
    let cluster = Cluster::form_with_runner(Runner::Inline, names, configure).await;
    let leader = cluster.nodes[0].clone();
    let elected = cluster.leader().await;
    if elected.peer() != leader.peer() {
        transfer_leadership_ok(&elected, &leader).await;
    }
    let reply = execute_ok(&leader, &["CREATE TABLE t AS SELECT 'old' AS v"]).await;
    cluster.assert_converged(reply.index).await;
    // Let every node open its connections.
    sleep(5 * SECOND).await;
    (cluster, leader)
}

async fn read_value(node: &Node) -> Option<String> {
    query(node, "SELECT v FROM t", ReadLevel::Linearizable)
        .await
        .ok()?
        .pop()
}

/// Starts 20 reads on `node`, a tenth of a round trip apart. Returns the round trips of the slowest, in percent.
async fn measure_round_trips(node: &Node) -> u128 {
    let read = |nth: u64| async move {
        sleep(Duration::from_millis(nth * ROUND_TRIP_MS / 10)).await;
        let started = Instant::now();
        read_value(node).await.unwrap();
        started.elapsed().as_millis() * 100 / u128::from(ROUND_TRIP_MS)
    };
    join_all((0..20).map(read)).await.into_iter().max().unwrap()
}

#[tokio::test(start_paused = true)]
async fn concurrent_reads_take_one_round_trip_on_each_of_three_voters() {
    let (cluster, leader) = form_cluster(&["a", "b", "c"], |_| {}).await;
    let (replica, _dir) = add_replica(&cluster, &leader).await;
    sleep(5 * SECOND).await;
    set_latencies(&cluster, ROUND_TRIP_MS, 1);
    for node in &cluster.nodes {
        let percent = measure_round_trips(node).await;
        assert!((100..105).contains(&percent), "{percent}% on {}", node.peer());
    }
    let percent = measure_round_trips(&replica).await;
    assert!((200..205).contains(&percent), "{percent}% on the read replica");
}

#[tokio::test(start_paused = true)]
async fn follower_counts_toward_a_quorum_of_five_only_for_its_own_reads() {
    let (cluster, leader) = form_cluster(&["a", "b", "c", "d", "e"], |_| {}).await;
    set_latencies(&cluster, ROUND_TRIP_MS, 1);
    let percent = measure_round_trips(&cluster.nodes[1]).await;
    assert!((200..205).contains(&percent), "{percent}%");

    // Only `c` responds to keepalives, but the requests of `b` still arrive.
    partition(&cluster, &[&cluster.nodes[3], &cluster.nodes[4]]);
    cluster.network.conditions.lock().round_trip = Duration::ZERO;
    delay_frames(&cluster, "a", "b", 20 * SECOND);
    let on_follower = async {
        sleep(SECOND / 10).await;
        read_value(&cluster.nodes[1]).await
    };
    let (on_leader, _) = tokio::join!(read_value(&leader), on_follower);
    assert_eq!(on_leader, None);
}

#[tokio::test(start_paused = true)]
async fn read_on_a_follower_does_not_wait_for_a_heartbeat_to_learn_the_commit_index() {
    let (cluster, leader) = form_cluster(&["a", "b", "c"], |config| {
        config.heartbeat_interval = 10 * SECOND;
        config.election_timeout = 50 * SECOND;
    })
    .await;
    set_latencies(&cluster, ROUND_TRIP_MS, 1);
    cluster.network.conditions.lock().large_frame_time = 5 * SECOND;
    // This entry occupies the append streams by the time that the first write is committed.
    let large_write = async {
        sleep(SECOND / 20).await;
        execute_ok(&leader, &[&format!("UPDATE t SET v = v -- {}", "x".repeat(2_000))]).await;
    };
    let read = async {
        execute_ok(&leader, &["UPDATE t SET v = 'new'"]).await;
        let started = Instant::now();
        assert_eq!(read_value(&cluster.nodes[1]).await.unwrap(), "new");
        started.elapsed()
    };
    let ((), elapsed) = tokio::join!(large_write, read);
    assert!(elapsed < Duration::from_millis(ROUND_TRIP_MS + 10), "{elapsed:?}");
}

#[tokio::test(start_paused = true)]
async fn read_does_not_keep_waiting_for_a_voter_that_has_been_removed() {
    let (mut cluster, leader) = form_cluster(&["a", "b"], make_leader_oblivious).await;
    // After its restart, the follower receives entries, but no keepalives.
    cluster.network.set_fault("b:4002", Some(Fault::RejectsControl));
    let config = cluster.stop_a_follower(&leader).await;
    let _follower = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
    let started = Instant::now();
    let read = async { (read_value(&leader).await, started.elapsed()) };
    let remove = async {
        sleep(SECOND).await;
        remove_member_ok(&leader, "b").await;
    };
    let ((value, elapsed), ()) = tokio::join!(read, remove);
    assert_eq!(value.unwrap(), "old");
    assert!((SECOND..2 * SECOND).contains(&elapsed), "{elapsed:?}");
}

fn delay_frames(cluster: &Cluster, from: &str, to: &str, delay: Duration) {
    let mut conditions = cluster.network.conditions.lock();
    conditions.one_way_delays.insert([from, to].map(str::to_owned), delay);
}

/// Keeps the leader `a` from noticing that its followers are silent, as if its clock had stopped.
fn make_leader_oblivious(config: &mut Config) {
    if config.name == "a" {
        config.election_timeout = TIMEOUT;
    }
}

async fn form_with_oblivious_leader() -> (Cluster, Node) {
    #[cfg(all(debug_assertions, feature = "mutations"))]
    mutations::activate_requested();
    form_cluster(&["a", "b", "c"], make_leader_oblivious).await
}

/// Waits until `b` or `c` has been elected, and has acknowledged a write that `deposed` does not know of.
async fn write_on_successor(cluster: &Cluster, deposed: &Node) {
    let is_active = |node: &&Node| node.is_leader(Leadership::Active) && node.is_ready();
    let successor = wait_for("a successor", || cluster.nodes[1..].iter().find(is_active)).await;
    execute_ok(successor, &["UPDATE t SET v = 'new'"]).await;
    assert!(deposed.is_leader(Leadership::Active));
}

async fn assert_no_stale_read(node: &Node) {
    let value = read_value(node).await;
    assert_ne!(value.as_deref(), Some("old"), "stale read on {}", node.peer());
}

#[tokio::test(start_paused = true)]
async fn read_replica_does_not_confirm_a_deposed_leader() {
    let (cluster, leader) = form_with_oblivious_leader().await;
    let (replica, _dir) = add_replica(&cluster, &leader).await;
    partition(&cluster, &[&leader, &replica]);
    write_on_successor(&cluster, &leader).await;
    assert_no_stale_read(&replica).await;
}

#[tokio::test(start_paused = true)]
async fn voter_in_a_later_term_does_not_confirm_a_deposed_leader() {
    let (cluster, leader) = form_with_oblivious_leader().await;
    for follower in ["b", "c"] {
        delay_frames(&cluster, "a", follower, 10 * SECOND);
        delay_frames(&cluster, follower, "a", 10 * SECOND);
    }
    write_on_successor(&cluster, &leader).await;
    // The later term would otherwise end the read before the responses arrive.
    let hung_until = Instant::now() + 30 * SECOND;
    cluster.network.conditions.lock().hung_disks = [("a".to_owned(), hung_until)].into();
    assert_no_stale_read(&leader).await;
}

#[tokio::test(start_paused = true)]
async fn keepalive_does_not_confirm_a_read_that_began_after_it_was_sent() {
    let (cluster, leader) = form_with_oblivious_leader().await;
    for follower in ["b", "c"] {
        delay_frames(&cluster, follower, "a", 10 * SECOND);
    }
    let later_read = async {
        // The followers have responded to the keepalives of the first read by then.
        sleep(SECOND / 100).await;
        for follower in ["b", "c"] {
            delay_frames(&cluster, "a", follower, 30 * SECOND);
        }
        write_on_successor(&cluster, &leader).await;
        assert_no_stale_read(&leader).await;
    };
    let (first, ()) = tokio::join!(read_value(&leader), later_read);
    assert_eq!(first.unwrap(), "old");
}

/// Checks that the tests above detect their mutations. The simulator's three machines cannot depose a leader that has a
/// read replica, and its leaders step down before a delayed response arrives.
#[cfg(all(debug_assertions, feature = "mutations"))]
mod mutations {
    use std::process::Command;

    use mutation::Mutation;

    const MUTATION_VARIABLE: &str = "QUORLITE_READ_MUTATION";

    const MUTATIONS: [(Mutation, &str); 3] = [
        (
            Mutation::SkipTermCheck,
            "voter_in_a_later_term_does_not_confirm_a_deposed_leader",
        ),
        (
            Mutation::CountReadReplica,
            "read_replica_does_not_confirm_a_deposed_leader",
        ),
        (
            Mutation::CountEarlierKeepalive,
            "keepalive_does_not_confirm_a_read_that_began_after_it_was_sent",
        ),
    ];

    pub(super) fn activate_requested() {
        let requested = std::env::var(MUTATION_VARIABLE).unwrap_or_default();
        for (mutation, _) in MUTATIONS {
            if format!("{mutation:?}") == requested {
                mutation::activate(mutation);
            }
        }
    }

    /// A mutation affects its whole process, so each runs in a new one.
    #[test]
    fn each_mutation_causes_a_stale_read() {
        for (mutation, test) in MUTATIONS {
            let output = Command::new(std::env::current_exe().unwrap())
                .args(["--exact", &format!("linearizable_reads::{test}")])
                .env(MUTATION_VARIABLE, format!("{mutation:?}"))
                .output()
                .unwrap();
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(text.contains("stale read on"), "{mutation:?}: {text}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn follower_collects_a_steady_load_into_batches_unless_a_read_waits() {
    let (cluster, leader) = form_cluster(&["a", "b", "c"], |_| {}).await;
    let follower = cluster.follower().await;
    let count_batches = || -> u64 { follower.metrics().value("quorlite_applied_batches_total", &[]).unwrap() };
    let before = count_batches();
    let mut index = 0;
    for _ in 0..50 {
        index = execute_ok(&leader, &["INSERT INTO t VALUES('new')"]).await.index;
        sleep(Duration::from_millis(1)).await;
    }
    sleep(Duration::from_millis(7)).await;
    assert_eq!(follower.applied(), index);
    let batches = count_batches() - before;
    assert!(batches <= 25, "{batches} batches");

    for _ in 0..20 {
        let index = execute_ok(&leader, &["INSERT INTO t VALUES('new')"]).await.index;
        // The next entry carries the commit index.
        execute_ok(&leader, &["INSERT INTO t VALUES('new')"]).await;
        let started = Instant::now();
        let read = ReadRequest {
            min_index: index,
            ..ReadRequest::new(ReadLevel::None, TIMEOUT)
        };
        follower.reader().confirm_read(read).await.unwrap();
        assert_eq!(started.elapsed(), Duration::ZERO);
    }
}
