//! Tests startup after a crash that left the log and the database out of sync.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::fs;
use std::path::Path;
use std::sync::Arc;

use store::environment::Runner;
use store::member::NodeId;
use store::member::Role;
use store::{Error, Node};

use crate::check::find_corruption;
use crate::support::{Cluster, TIMEOUT, TestNetwork, config, execute_ok, open, read_ids, reopen_with_runner, wait_for};

/// Number of Raft terms by which `old-log` (see [`SingleNode::new`]) lags behind the database. Must exceed the term
/// increase caused by one restart.
const OLD_LOG_LAG_TERMS: usize = 4;

struct SingleNode {
    dir: tempfile::TempDir,
    network: Arc<TestNetwork>,
    id: NodeId,
}

impl SingleNode {
    /// Creates a stopped node with rows 1 to 20. Its directory also contains `old-log`, a copy of the log after 10
    /// rows, and `old-db`, a copy of the database before the first row.
    async fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let network = Arc::default();
        let node = open(config(dir.path(), "a", true), &network).await.expect("a new node");
        node.membership()
            .initialize(vec![node.peer().clone()])
            .await
            .expect("a new cluster");
        node.wait_ready(TIMEOUT).await.expect("ready");
        let id = node.peer().id;
        let fixture = Self { dir, network, id };
        execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
        node.shutdown().await;
        copy_dir(&fixture.path("db"), &fixture.path("old-db"));
        let node = fixture.start().await.expect("restarted");
        insert_rows(&node, 1..=10).await;
        node.shutdown().await;
        copy_dir(&fixture.path("log"), &fixture.path("old-log"));
        // Each restart begins a new term, so the old log also ends in an earlier term than the database.
        for _ in 0..OLD_LOG_LAG_TERMS {
            fixture.start().await.expect("restarted").shutdown().await;
        }
        let node = fixture.start().await.expect("restarted");
        insert_rows(&node, 11..=20).await;
        node.shutdown().await;
        fixture
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.dir.path().join(name)
    }

    fn restore_old_copy(&self, name: &str) {
        restore_old_copy(self.dir.path(), name);
    }

    async fn start(&self) -> Result<Node, Error> {
        let node = open(config(self.dir.path(), "a", true), &self.network).await?;
        node.wait_ready(TIMEOUT).await.expect("ready");
        Ok(node)
    }
}

/// Replaces the subdirectory `name` of `dir` with the copy that was saved as `old-{name}`.
pub fn restore_old_copy(dir: &Path, name: &str) {
    fs::remove_dir_all(dir.join(name)).expect("removable");
    copy_dir(&dir.join(format!("old-{name}")), &dir.join(name));
}

pub fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("writable");
    for entry in fs::read_dir(from).expect("readable") {
        let entry = entry.expect("readable");
        let to = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_dir(&entry.path(), &to);
        } else if let Ok(target) = fs::read_link(entry.path()) {
            std::os::unix::fs::symlink(target, to).expect("linkable");
        } else {
            fs::copy(entry.path(), to).expect("copyable");
        }
    }
}

async fn insert_rows(node: &Node, rows: std::ops::RangeInclusive<u64>) {
    for id in rows {
        execute_ok(node, &[&format!("INSERT INTO t VALUES({id})")]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn log_behind_database_resumes_after_applied_index() {
    let fixture = SingleNode::new().await;
    // Simulate a power failure in which SQLite's pages reached the disk but the log's did not.
    fixture.restore_old_copy("log");
    assert_eq!(find_corruption(fixture.dir.path()), []);
    let node = fixture.start().await.expect("it opens");
    assert_eq!(read_ids(&node).await, (1..=20).collect::<Vec<_>>());
    insert_rows(&node, 21..=22).await;
    node.shutdown().await;
    let node = fixture.start().await.expect("and again");
    assert_eq!(read_ids(&node).await.len(), 22);
}

#[tokio::test(flavor = "multi_thread")]
async fn log_behind_database_with_later_term_resumes_after_applied_index() {
    let fixture = SingleNode::new().await;
    fixture.restore_old_copy("log");
    // Simulate an uncommitted entry from one leader, followed by a snapshot from another.
    append_uncommitted_entry(&fixture, 1_000).await;
    let node = fixture.start().await.expect("it opens");
    assert_eq!(read_ids(&node).await, (1..=20).collect::<Vec<_>>());
    insert_rows(&node, 21..=22).await;
    node.shutdown().await;
    let node = fixture.start().await.expect("and again");
    assert_eq!(read_ids(&node).await.len(), 22);
}

#[tokio::test(start_paused = true)]
async fn cluster_member_that_lost_its_vote_fails_to_start() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let config = cluster.stop_a_follower(&leader).await;
    copy_dir(&config.dir.join("log"), &config.dir.join("old-log"));
    let restarted = reopen_with_runner(Runner::Inline, config.clone(), &cluster.network).await;
    leader
        .handover()
        .transfer_leadership(None, TIMEOUT)
        .await
        .expect("leadership transferred");
    cluster.nodes.push(restarted.clone());
    let next = cluster.leader().await;
    let index = execute_ok(&next, &["INSERT INTO t VALUES(1)"]).await.index;
    restarted.wait_applied(index, TIMEOUT).await.expect("replicated");
    restarted.shutdown().await;
    restore_old_copy(&config.dir, "log");
    let found = find_corruption(&config.dir);
    assert!(found[0].text.contains("lost fsynced data"), "{found:?}");
    let error = open(config, &cluster.network).await.err().expect("rejected");
    assert!(error.to_string().contains("lost fsynced data"), "{error}");
}

/// The leader remembers acknowledgments only within its term. The test runs in virtual time, so that the leader does not
/// step down for lack of a quorum while the follower restarts.
#[tokio::test(start_paused = true)]
async fn follower_restored_from_older_copy_stops() {
    let mut cluster = Cluster::form_inline(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let config = cluster.stop_a_follower(&leader).await;
    for name in ["log", "db"] {
        copy_dir(&config.dir.join(name), &config.dir.join(format!("old-{name}")));
    }
    let restarted = reopen_with_runner(Runner::Inline, config.clone(), &cluster.network).await;
    // With the third node stopped, every commit requires this follower's acknowledgment.
    let third = cluster.stop_a_follower(&leader).await;
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1)"]).await.index;
    cluster.network.unregister(&restarted.peer().address);
    restarted.shutdown().await;
    drop(restarted);
    for name in ["log", "db"] {
        restore_old_copy(&config.dir, name);
    }
    let rewound = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
    let reason = tokio::time::timeout(TIMEOUT, rewound.wait_stopped()).await;
    let reason = reason.expect("it stops").to_string();
    assert!(reason.contains("restored from an older copy"), "{reason}");
    assert!(rewound.applied() < index, "the rolled-back follower accepted entries");
    // The follower must stop. Otherwise it could vote for the third node, which is also missing the entry, and the
    // acknowledged write would be lost.
    assert_eq!(rewound.status().role, Role::Shutdown);
    let _third = reopen_with_runner(Runner::Inline, third, &cluster.network).await;
    execute_ok(&leader, &["INSERT INTO t VALUES(2)"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn log_conflicting_with_database_is_reset_after_applied_index() {
    let fixture = SingleNode::new().await;
    fixture.restore_old_copy("log");
    // Append uncommitted entries until the log extends past the database's applied index.
    for _ in 0..40 {
        append_uncommitted_entry(&fixture, 1).await;
    }
    let node = fixture.start().await.expect("it opens");
    assert_eq!(read_ids(&node).await, (1..=20).collect::<Vec<_>>());
    insert_rows(&node, 21..=22).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn log_with_later_term_at_applied_index_is_rejected() {
    let fixture = SingleNode::new().await;
    fixture.restore_old_copy("log");
    for _ in 0..40 {
        append_uncommitted_entry(&fixture, 1_000).await;
    }
    let found = find_corruption(fixture.dir.path());
    assert!(found[0].text.contains("has a higher term than the vote"), "{found:?}");
    let error = fixture.start().await.err().expect("rejected");
    assert!(error.to_string().contains("do not belong to the same node"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn database_older_than_log_start_is_rejected() {
    let fixture = SingleNode::new().await;
    let node = fixture.start().await.expect("restarted");
    assert!(node.snapshots().take(Some(0)).await.expect("a snapshot"));
    wait_for("a purged log", || (node.status().purged > 20).then_some(())).await;
    node.shutdown().await;
    fixture.restore_old_copy("db");
    let found = find_corruption(fixture.dir.path());
    assert!(found[0].text.contains("a log that starts after entry"), "{found:?}");
    let error = fixture.start().await.err().expect("rejected").to_string();
    assert!(
        error.contains("a log that starts after entry") && error.contains("`quorlite restore file "),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn node_stops_when_raft_panics() {
    let fixture = SingleNode::new().await;
    // Make the log's last term exceed the term of the stored vote, which violates an assertion in openraft.
    append_uncommitted_entry(&fixture, 1_000).await;
    let node = open(config(fixture.dir.path(), "a", true), &fixture.network)
        .await
        .expect("it opens");
    let reason = tokio::time::timeout(TIMEOUT, node.wait_stopped())
        .await
        .expect("the node reports that it stopped")
        .to_string();
    assert!(reason.contains("consensus"), "{reason}");
}

/// Appends an entry with `term` to the log of a stopped node.
async fn append_uncommitted_entry(fixture: &SingleNode, term: u64) {
    let disk = raft_log::FsDisk::new(fixture.path("log")).expect("a log directory");
    let options = raft_log::LogOptions {
        salt: fixture.id.0,
        ..raft_log::LogOptions::default()
    };
    let (log, flusher) = raft_log::open(Arc::new(disk), options).expect("a valid log");
    let flush_thread = flusher.spawn();
    let index = log.status().last.expect("not empty").index + 1;
    let (tx, rx) = tokio::sync::oneshot::channel();
    let record = raft_log::LogRecord {
        position: protocol::Position { term, index },
        // The encoding of a blank Raft entry, which carries no command.
        bytes: vec![0].into(),
    };
    log.append(vec![record], Box::new(|done| tx.send(done).expect("awaited")))
        .expect("contiguous");
    rx.await.expect("append completed").expect("flushed");
    log.close();
    flush_thread.join().expect("no panic").expect("closed cleanly");
}
