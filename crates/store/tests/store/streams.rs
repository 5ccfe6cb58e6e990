//! Tests when a node can keep a stream current, and that `freshness` counts the time in suspend, in virtual time.

use std::time::Duration;

use protocol::request::ReadLevel;
use store::Error;
use store::node::{OutdatedStream, ReadRequest};
use tokio::time::sleep;

use crate::availability::partition;
use crate::support::{Cluster, make_read_request};

const SECOND: Duration = Duration::from_secs(1);

fn make_bounded_read(freshness: Duration) -> ReadRequest {
    ReadRequest {
        freshness: Some(freshness),
        ..make_read_request(ReadLevel::None)
    }
}

#[tokio::test(start_paused = true)]
async fn partitioned_node_serves_only_streams_that_accept_old_data() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    sleep(SECOND).await;
    for node in [cluster.follower().await, cluster.leader().await] {
        let check = |level| node.reader().check_stream(&make_read_request(level));
        partition(&cluster, &[&node]);
        sleep(5 * SECOND).await;
        assert_eq!(check(ReadLevel::Weak), Ok(()), "an election may take this long");
        assert_eq!(
            node.reader().check_stream(&make_bounded_read(2 * SECOND)),
            Err(OutdatedStream::Stale)
        );
        sleep(8 * SECOND).await;
        assert_eq!(check(ReadLevel::Weak), Err(OutdatedStream::NoLeader));
        assert_eq!(check(ReadLevel::Auto), Err(OutdatedStream::NoLeader));
        assert_eq!(check(ReadLevel::None), Ok(()));
        partition(&cluster, &[]);
        sleep(15 * SECOND).await;
        assert_eq!(check(ReadLevel::Weak), Ok(()));
    }
}

#[tokio::test(start_paused = true)]
async fn freshness_counts_the_time_in_suspend() {
    let cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    sleep(SECOND).await;
    for node in &cluster.nodes {
        let read = |seconds| node.reader().confirm_read(make_bounded_read(SECOND * seconds));
        read(600).await.unwrap();
        // During a suspend, only the wall clock advances.
        let name = node.peer().name.clone();
        cluster
            .network
            .conditions
            .lock()
            .clock_offsets
            .insert(name, 3600 * SECOND);
        assert!(matches!(read(600).await, Err(Error::StaleRead)));
        read(7200).await.unwrap();
        sleep(SECOND).await;
        read(600).await.unwrap();
    }
}
