//! Tests forwarded operations whose leader fails or hands over, in virtual time.

use std::time::Duration;

use protocol::request::{ReadLevel, Statement};
use protocol::rows::RowEncoder;
use tokio::time::{Instant, sleep};

use crate::message::RemoveNodeRequest;
use crate::testing::cluster::InlineCluster;
use crate::testing::{TEST_TIMEOUT, test_options};
use crate::{Caller, FailureKind, ReadConsistency, SqlRequest};

/// Forwards a read from `c` to the leader, and stops the nodes in `stopped` while the read waits for the next entry.
/// Checks that the read ends within two election timeouts after the election has succeeded or become hopeless.
async fn read_while_stopping(stopped: &[&str]) -> Result<(), FailureKind> {
    let cluster = InlineCluster::form(test_options()).await;
    let follower = cluster.service("c");
    let node = follower.node();
    let sql = SqlRequest {
        statements: vec![Statement::new("SELECT 1")],
        read: Some(ReadConsistency {
            level: ReadLevel::Weak.into(),
            min_index: cluster.service("a").node().applied() + 1,
            ..ReadConsistency::default()
        }),
        ..SqlRequest::default()
    };
    let fail = async {
        for name in stopped {
            cluster.stop(name).await;
        }
        while node.expects_leader() && node.leader().is_none_or(|leader| leader.name == "a") {
            sleep(Duration::from_millis(10)).await;
        }
        Instant::now()
    };
    let caller = Caller::internal(TEST_TIMEOUT);
    let (read, decided_at) = tokio::join!(follower.query(&caller, sql, RowEncoder::default), fail);
    assert!(decided_at.elapsed() <= 2 * node.membership().election_timeout());
    read.map(drop).map_err(|error| error.kind())
}

#[tokio::test(start_paused = true)]
async fn forwarded_read_moves_to_the_next_leader() {
    assert_eq!(read_while_stopping(&["a"]).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn forwarded_read_ends_if_no_quorum_remains() {
    assert_eq!(read_while_stopping(&["a", "b"]).await, Err(FailureKind::NoLeader));
}

#[tokio::test(start_paused = true)]
async fn forwarded_removal_survives_a_handover_after_its_timeout() {
    let cluster = InlineCluster::form(test_options()).await;
    let timeout = Duration::from_secs(3);
    let caller = Caller::internal(timeout);
    sleep(Duration::from_secs(1)).await;
    let slow_appliers = ["b", "c"].map(|name| (name.to_owned(), Instant::now() + 2 * timeout));
    cluster.faults.lock().slow_appliers = slow_appliers.into();
    let sql = SqlRequest {
        statements: vec![Statement::new("CREATE TABLE t(id)")],
        ..SqlRequest::default()
    };
    cluster.service("a").execute(&caller, sql).await.unwrap();
    // The election takes long enough for the forwarding node to notice it before the former leader responds.
    cluster.faults.lock().fsync_time = Duration::from_millis(200);
    let request = RemoveNodeRequest {
        name: "a".to_owned(),
        force: false,
    };
    let follower = cluster.service("c");
    follower.remove_node(&caller, request).await.unwrap();
    let leader = follower.node().leader().unwrap();
    assert_eq!(cluster.service(&leader.name).node().membership().members().len(), 2);
}
