//! Tests what happens to acknowledged queued writes when the leader discards them.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use auth::CallerIdentity;
use protocol::request::Statement;
use sqlite::storage::disk;
use sqlite::storage::disk::{FaultAction, FileFaults};
use store::Node;
use tempfile::TempDir;
use test_wait::Wait;

use super::{QueueResult, QueuedWrite};
use crate::testing::{NoPeers, TEST_TIMEOUT, open_node, test_options};
use crate::{AccessControl, Caller, Ingress, Service, SqlRequest, flusher};

/// A disk that reports "disk full" when the WAL would grow beyond 1 MB. After `failures_left` such failures, writes
/// succeed again.
struct TemporarilyFullDisk {
    failures_left: AtomicU32,
}

impl FileFaults for TemporarilyFullDisk {
    fn on_write(&self, path: &Path, offset: u64, _data: &[u8]) -> FaultAction {
        let is_beyond_limit = path.to_string_lossy().ends_with("-wal") && offset > 1_000_000;
        if is_beyond_limit && self.failures_left.load(Relaxed) > 0 {
            self.failures_left.fetch_sub(1, Relaxed);
            return FaultAction::Full;
        }
        FaultAction::Proceed
    }
}

/// Starts a single node with an empty table, whose queue flushes batches of exactly two requests.
async fn start_node(dir: &TempDir) -> (Node, Service) {
    let mut options = test_options();
    options.queue.batch_size = 2;
    options.queue.timeout = Duration::from_secs(3600);
    let node = open_node(dir, "a", "a:4002", NoPeers).await;
    let (ingress, batches) = Ingress::new(options, Arc::new(AccessControl::disabled()), node.metrics().clone());
    let service = Service::new(ingress, node.clone(), Arc::new(NoPeers), 1);
    flusher::spawn(&service, batches);
    node.membership().initialize(vec![node.peer().clone()]).await.unwrap();
    node.wait_ready(TEST_TIMEOUT).await.unwrap();
    let create = SqlRequest {
        statements: vec![Statement::new("CREATE TABLE t(a)")],
        ..SqlRequest::default()
    };
    service.execute(&Caller::internal(TEST_TIMEOUT), create).await.unwrap();
    (node, service)
}

async fn enqueue(service: &Service, sql: &str) -> QueuedWrite {
    let queue = service.queue();
    let statements = vec![Statement::new(sql)];
    let permit = memory::Share::QueuedWrites.reserve(sql.len()).unwrap();
    queue
        .push(CallerIdentity::TRUSTED, statements, false, permit)
        .await
        .unwrap()
}

#[tokio::test]
async fn request_survives_a_temporarily_full_disk() {
    let dir = tempfile::tempdir().unwrap();
    // The batch fails once, and the large request then fails twice on its own.
    let small_disk = Arc::new(TemporarilyFullDisk {
        failures_left: AtomicU32::new(3),
    });
    disk::install_faults(dir.path(), small_disk.clone());
    let (node, service) = start_node(&dir).await;
    let before = node.applied();
    let large = enqueue(&service, "INSERT INTO t VALUES(randomblob(5000000))").await;
    let small = enqueue(&service, "INSERT INTO t VALUES(1)").await;
    assert_eq!(large.done.await.unwrap(), QueueResult::Applied(before + 1));
    assert_eq!(small.done.await.unwrap(), QueueResult::Applied(before + 2));
    assert_eq!(small_disk.failures_left.load(Relaxed), 0);
}

#[tokio::test]
async fn canceling_a_batch_drops_only_the_request_that_is_canceled_again() {
    let dir = tempfile::tempdir().unwrap();
    let (node, service) = start_node(&dir).await;
    let before = node.applied();
    let endless = "INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT max(x) FROM c";
    let endless = enqueue(&service, endless).await;
    let innocent = enqueue(&service, "INSERT INTO t VALUES(1)").await;
    let wait = Wait::start();
    let mut cancellations = 0;
    while cancellations < 2 {
        wait.pause("two cancellations").await;
        let active = node.proposal_queue().active_writes();
        cancellations += active
            .iter()
            .filter(|write| node.proposal_queue().cancel_write(write.id))
            .count();
    }
    let result = endless.done.await.unwrap();
    assert!(
        matches!(&result, QueueResult::Failed { message, .. } if message.contains("canceled")),
        "{result:?}"
    );
    let sequence = endless.sequence;
    let index = before + 1;
    let result = innocent.done.await.unwrap();
    assert_eq!(result, QueueResult::EarlierWriteDropped { sequence, index });
    assert_eq!(service.queue().dropped_count(), 1);
}
