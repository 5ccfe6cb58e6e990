//! Tests that a node pauses applying entries and reports the reason when its disk is full.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use command::request::ReadLevel;
use sqlite::disk::{self, FaultAction, FileFaults};
use store::config::Config;
use store::member::SkipCheck;
use store::{Error, Node};

use crate::support::{Cluster, TIMEOUT, config, execute, execute_ok, query, reopen, wait_for};

/// A simulated disk that is full once the WAL exceeds 2 MB, until `has_free_space` is set.
#[derive(Default)]
struct SmallDisk {
    has_free_space: AtomicBool,
}

impl FileFaults for SmallDisk {
    fn on_write(&self, path: &Path, offset: u64, _data: &[u8]) -> FaultAction {
        let is_wal = path.to_string_lossy().ends_with("-wal");
        if is_wal && offset > 2_000_000 && !self.has_free_space.load(Ordering::Relaxed) {
            return FaultAction::Full;
        }
        FaultAction::Proceed
    }
}

async fn form_cluster_on_small_disks(names: &[&str]) -> (Cluster, Arc<SmallDisk>) {
    let disk = Arc::<SmallDisk>::default();
    let install = |config: &mut Config| disk::install_faults(&config.dir, Arc::clone(&disk) as Arc<dyn FileFaults>);
    (Cluster::form_with(names, install).await, disk)
}

const LARGE_INSERT: &str = "INSERT INTO t VALUES(randomblob(5000000))";

/// Waits until `node` pauses applying entries, and returns the index of the entry that is waiting.
async fn wait_until_apply_pauses(node: &Node) -> u64 {
    wait_for("suspended apply", || {
        let status = node.status();
        let (reason, (index, _)) = (status.apply_wait_reason?, status.applying?);
        assert!(reason.contains(&format!("/quorlite/skip?index={index}")), "{reason}");
        Some(index)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn node_waits_for_disk_space_across_restart() {
    let (mut cluster, disk) = form_cluster_on_small_disks(&["a"]).await;
    let node = cluster.nodes.remove(0);
    execute_ok(&node, &["CREATE TABLE t(v)"]).await;
    let writer = node.clone();
    let written = tokio::spawn(async move { execute(&writer, &[LARGE_INSERT]).await });
    let index = wait_until_apply_pauses(&node).await;
    let rejected = execute(&node, &["INSERT INTO t VALUES(1)"]).await;
    assert!(matches!(rejected, Err(Error::ApplyPaused(_))), "{rejected:?}");
    let read = query(&node, "SELECT count(*) FROM t", ReadLevel::None)
        .await
        .expect("reads still work");
    assert_eq!(read, ["0"]);

    cluster.network.unregister(&node.peer().address);
    node.shutdown().await;
    let unknown = written.await.expect("no panic");
    assert!(matches!(unknown, Err(Error::Stopped(_))), "{unknown:?}");
    drop(node);
    let node = reopen(config(cluster.dirs[0].path(), "a", true), &cluster.network).await;
    assert_eq!(wait_until_apply_pauses(&node).await, index);
    assert!(!node.is_ready());

    disk.has_free_space.store(true, Ordering::Relaxed);
    node.wait_ready(TIMEOUT).await.expect("disk space is available");
    assert_eq!(node.status().apply_wait_reason, None);
    execute_ok(&node, &["INSERT INTO t VALUES(1)"]).await;
    let read = query(&node, "SELECT sum(length(v)) FROM t", ReadLevel::Strong).await;
    assert_eq!(read.expect("allowed"), ["5000001"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn entry_too_large_for_every_disk_can_be_skipped() {
    let (cluster, _disk) = form_cluster_on_small_disks(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(v)"]).await;
    let writer = leader.clone();
    let written = tokio::spawn(async move { execute(&writer, &[LARGE_INSERT]).await });
    let index = wait_until_apply_pauses(&leader).await;
    leader
        .skip_entry(index, SkipCheck::CheckVoters, TIMEOUT)
        .await
        .expect("skipped");
    let reply = written.await.expect("no panic").expect("a reply");
    assert_eq!(reply.error.map(|error| error.code), Some("skipped".to_owned()));
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.assert_converged(last).await;
    assert!(cluster.nodes.iter().all(|node| node.status().health.quarantines == 0));
}
