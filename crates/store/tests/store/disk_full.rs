//! Tests that a full disk makes a write fail before it is committed, and makes a node pause applying committed entries.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind, Statement};
use sqlite::storage::disk;
use sqlite::storage::disk::{FaultAction, FileFaults};
use store::config::Config;
use store::error::DiscardedWrite;
use store::member::{MemberKind, RecoveryMember};
use store::node::transaction::{BeginOptions, RequestOptions, TransactionMode};
use store::recovery::new_membership::preview_recovery;
use store::{Error, Node};

use crate::support::{Cluster, TIMEOUT, config, execute, execute_ok, open, query, read_ids, reopen, wait_for};

/// A simulated disk that is full once the WAL exceeds 2 MB, until `has_free_space` is set.
#[derive(Default)]
pub struct SmallDisk {
    pub has_free_space: AtomicBool,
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

/// Forms a cluster in which the node `small` has a small disk.
async fn form_cluster_with_small_disk(names: &[&str], small: &str) -> (Cluster, Arc<SmallDisk>) {
    let disk = Arc::<SmallDisk>::default();
    let install = |config: &mut Config| {
        if config.name == small {
            disk::install_faults(&config.dir, Arc::clone(&disk) as Arc<dyn FileFaults>);
        }
    };
    (Cluster::form_with(names, install).await, disk)
}

pub const LARGE_INSERT: &str = "INSERT INTO t VALUES(randomblob(5000000))";

/// Waits until `node` pauses applying entries, and returns the index of the entry that is waiting.
async fn wait_until_apply_pauses(node: &Node) -> u64 {
    wait_for("suspended apply", || {
        let status = node.status();
        status.apply_wait_reason.and(status.applying).map(|(index, _)| index)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_waits_for_disk_space_across_restart() {
    let (mut cluster, disk) = form_cluster_with_small_disk(&["a", "b", "c"], "c").await;
    let follower = cluster.nodes[2].clone();
    while cluster.leader().await.peer().name == "c" {
        follower.handover().transfer_leadership(None, TIMEOUT).await.ok();
    }
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(v)"]).await;
    let index = execute_ok(&leader, &[LARGE_INSERT]).await.index;
    assert_eq!(wait_until_apply_pauses(&follower).await, index);
    let read = query(&follower, "SELECT count(*) FROM t", ReadLevel::None).await;
    assert_eq!(read.expect("reads still work"), ["0"]);
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;

    let config = cluster.stop(&follower).await;
    drop(follower);
    let follower = reopen(config, &cluster.network).await;
    cluster.nodes.push(follower.clone());
    assert_eq!(wait_until_apply_pauses(&follower).await, index);
    assert!(!follower.is_ready());

    disk.has_free_space.store(true, Ordering::Relaxed);
    cluster.assert_converged(last).await;
    assert_eq!(follower.status().apply_wait_reason, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_discards_a_committed_entry_that_cannot_be_applied() {
    let (mut cluster, _disk) = form_cluster_with_small_disk(&["a", "b", "c"], "c").await;
    let survivor = cluster.nodes[2].clone();
    while cluster.leader().await.peer().name == "c" {
        survivor.handover().transfer_leadership(None, TIMEOUT).await.ok();
    }
    let leader = cluster.leader().await;
    let kept = execute_ok(&leader, &["CREATE TABLE t(id)", "INSERT INTO t VALUES(1)"]).await;
    cluster.assert_converged(kept.index).await;
    let index = execute_ok(&leader, &[LARGE_INSERT]).await.index;
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await.index;
    assert_eq!(wait_until_apply_pauses(&survivor).await, index);
    wait_for("the last entry", || (survivor.status().flushed >= last).then_some(())).await;
    let old_cluster_id = survivor.membership().cluster_id();
    let mut config = cluster.stop(&survivor).await;
    drop(survivor);

    for not_unapplied in [0, index - 1, last + 1000] {
        assert!(preview_recovery(&config.dir, Some(not_unapplied)).is_err());
    }
    let preview = preview_recovery(&config.dir, Some(index)).expect("an unapplied entry");
    config.recovery = Some(vec![RecoveryMember {
        name: config.name.clone(),
        address: config.address.clone(),
        voter: true,
        discard_from: preview.discarded.map(|(first, _)| first),
    }]);
    // Start the node twice with the same recovery configuration. The second start must not discard the row that was
    // written after the first start.
    for (id, expected) in [(3, &[1, 3][..]), (4, &[1, 3, 4])] {
        let node = reopen(config.clone(), &Arc::default()).await;
        node.wait_ready(TIMEOUT).await.expect("ready");
        assert_ne!(node.membership().cluster_id(), old_cluster_id);
        execute_ok(&node, &[&format!("INSERT INTO t VALUES({id})")]).await;
        assert_eq!(read_ids(&node).await, expected);
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn write_too_large_for_the_leader_disk_is_discarded() {
    let (cluster, disk) = form_cluster_with_small_disk(&["a"], "a").await;
    let leader = cluster.leader().await;
    let before = execute_ok(&leader, &["CREATE TABLE t(v)"]).await.index;
    let rejected = execute(&leader, &[LARGE_INSERT]).await;
    assert!(
        matches!(rejected, Err(Error::Discarded(DiscardedWrite::OutOfDiskSpace(_)))),
        "{rejected:?}"
    );
    assert_eq!(
        execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index,
        before + 1
    );
    disk.has_free_space.store(true, Ordering::Relaxed);
    execute_ok(&leader, &[LARGE_INSERT]).await;
}

const MARKER: &str = "the row that does not fit";

/// A simulated disk that becomes full directly after a page that contains [`MARKER`] has been written, until
/// `has_free_space` is set. The leader can therefore commit such a page, but can neither publish it nor write it again.
#[derive(Default)]
struct MarkerRejectingDisk {
    has_seen_marker: AtomicBool,
    has_free_space: AtomicBool,
}

impl FileFaults for MarkerRejectingDisk {
    fn on_write(&self, path: &Path, _offset: u64, data: &[u8]) -> FaultAction {
        let is_wal = path.to_string_lossy().ends_with("-wal");
        let has_marker = data.windows(MARKER.len()).any(|bytes| bytes == MARKER.as_bytes());
        let is_checksum = data.len() == 8;
        let is_full = self.has_seen_marker.fetch_or(has_marker, Ordering::Relaxed) && (has_marker || is_checksum);
        if is_wal && is_full && !self.has_free_space.load(Ordering::Relaxed) {
            return FaultAction::Full;
        }
        FaultAction::Proceed
    }
}

/// The holder of the write lock normally skips the read confirmation. It must not do so while a replica shows a write
/// that the leader has not applied. The leader is the only voter, so that it cannot lose leadership on a busy machine.
#[tokio::test(flavor = "multi_thread")]
async fn lock_holder_waits_for_a_write_that_only_a_replica_has_applied() {
    let disk = Arc::<MarkerRejectingDisk>::default();
    let install = |config: &mut Config| disk::install_faults(&config.dir, Arc::clone(&disk) as Arc<dyn FileFaults>);
    let cluster = Cluster::form_with(&["a"], install).await;
    let leader = cluster.leader().await;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let replica = open(config(dir.path(), "r", false), &cluster.network).await;
    let replica = replica.expect("a new node");
    leader
        .membership()
        .add_member(replica.peer().clone(), MemberKind::ReadReplica)
        .await
        .expect("added");
    execute_ok(&leader, &["CREATE TABLE t(v)"]).await;

    // Drop the write once it is committed, as a client that disconnects would. It then no longer delays the write lock.
    let insert = format!("INSERT INTO t VALUES('{MARKER}')");
    let statements = [insert.as_str()];
    let index = tokio::select! {
        result = execute(&leader, &statements) => panic!("the write finished: {result:?}"),
        index = wait_until_apply_pauses(&leader) => index,
    };
    replica.wait_applied(index, TIMEOUT).await.expect("applied in time");
    let rows = query(&replica, "SELECT v FROM t", ReadLevel::None).await;
    assert_eq!(rows.expect("readable"), [MARKER]);

    let begun = leader
        .transactions()
        .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT);
    let mut transaction = begun.await.expect("the write lock");
    let delete = vec![Statement::new("DELETE FROM t")];
    let short = Duration::from_millis(50);
    let stalled = transaction
        .run(delete.clone(), RequestOptions::new(RequestKind::Execute, short))
        .await;
    assert!(matches!(stalled, Err(Error::ReadTimeout { .. })), "{stalled:?}");

    disk.has_free_space.store(true, Ordering::Relaxed);
    let resumed = transaction
        .run(delete, RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await;
    assert!(resumed.is_ok(), "{resumed:?}");
    assert_eq!(transaction.counters().changes, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn temporary_files_of_reads_count_toward_the_disk_budget() {
    let cluster = Cluster::form_with(&["a"], |config| config.disk_budget = 12_000_000).await;
    let node = cluster.leader().await;
    let materialize = |megabytes: u32| {
        format!(
            "WITH c(i, b) AS MATERIALIZED (SELECT 1, zeroblob(100000) UNION ALL SELECT i + 1, b FROM c LIMIT {}) \
             SELECT count(b) FROM c",
            10 * megabytes
        )
    };
    let rows = query(&node, &materialize(30), ReadLevel::None).await.unwrap();
    assert!(rows[0].contains("exceed this node's disk budget"), "{rows:?}");
    // Each statement returns its space.
    let script = vec![materialize(8); 3].join(";");
    assert_eq!(query(&node, &script, ReadLevel::None).await.unwrap(), ["80"]);

    let run_in_transaction = async |mode, sql: String| {
        let begun = node.transactions().begin(mode, BeginOptions::default(), TIMEOUT);
        let mut transaction = begun.await.unwrap();
        transaction
            .run(
                vec![Statement::new(sql)],
                RequestOptions::new(RequestKind::Request, TIMEOUT),
            )
            .await
    };
    for mode in [TransactionMode::Read, TransactionMode::Deferred] {
        let error = run_in_transaction(mode, materialize(30)).await.unwrap_err();
        assert!(error.to_string().contains("exceed this node's disk budget"), "{error}");
    }
    assert_eq!(node.storage().measure_disk_budget().used_bytes, 0);

    // The budget does not apply to writes.
    let create = format!("CREATE TABLE t AS {}", materialize(30));
    let results = run_in_transaction(TransactionMode::Write, create.clone())
        .await
        .unwrap();
    assert_eq!(results[0].error(), None);
    execute_ok(&node, &[&create]).await;
}
