//! Tests restoring a new node from a bucket.

use std::io::Write;
use std::time::Duration;

use fake_bucket::{Object, TestBucket};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::StreamExt;
use protocol::request::{RequestKind, Statement};
use service::ResponseBody;
use service::message::BackupRequest;
use service::testing::{SingleNode, TEST_TIMEOUT, test_options};
use service::transfer::stream_local_backup;
use test_wait::wait_until;

use super::Restore;
use crate::config::AutoRestore;
use crate::error::Error;
use crate::operations::Backups;

/// Executes a write and returns its error message, if any.
async fn execute_write(node: &SingleNode, sql: &str) -> Option<String> {
    let write = node
        .node
        .writer()
        .stamp(vec![Statement::new(sql)], RequestKind::Execute, true);
    let reply = node.node.writer().write(write, TEST_TIMEOUT).await.unwrap();
    reply.error.map(|error| error.message)
}

/// Returns a backup of a non-empty database, and its content hash.
async fn make_backup() -> (Vec<u8>, u64) {
    let node = SingleNode::start(test_options()).await;
    execute_write(&node, "CREATE TABLE t AS SELECT randomblob(3000000) AS v").await;
    let copy = stream_local_backup(&node.node, BackupRequest::default()).await.unwrap();
    let ResponseBody::Stream(mut chunks) = copy.body else {
        panic!("expected a streamed backup")
    };
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk.unwrap());
    }
    (bytes, content_hash(&node).await)
}

async fn content_hash(node: &SingleNode) -> u64 {
    node.node.integrity().content_hash().await.unwrap().hash
}

fn make_restore_config(bucket: &TestBucket, fields: &str) -> AutoRestore {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = format!(
        r#"{{"type": "s3", {fields} "sub": {}}}"#,
        bucket.s3_sub_config("main.sqlite")
    );
    std::fs::write(file.path(), text).unwrap();
    AutoRestore::read(file.path()).unwrap()
}

fn make_object(bytes: Vec<u8>) -> Object {
    Object {
        bytes,
        metadata: Vec::new(),
    }
}

/// Returns the numbers of successful downloads, failed downloads, attempted restores, skipped restores and failed
/// restores.
fn read_counters(node: &SingleNode) -> [u64; 5] {
    let metrics = super::RestoreMetrics::register(node.node.metrics());
    [
        metrics.downloads_ok,
        metrics.downloads_failed,
        metrics.attempts,
        metrics.skips,
        metrics.failures,
    ]
    .map(|counter| counter.get())
}

async fn fetch_restore(config: &AutoRestore, node: &SingleNode) -> Result<Option<Restore>, Error> {
    Restore::fetch(config, &node.node).await
}

#[tokio::test(flavor = "multi_thread")]
async fn new_node_restores_plain_or_gzipped_backup_before_accepting_writes() {
    let (bytes, content) = make_backup().await;
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(&bytes).unwrap();
    let bucket = TestBucket::start().await;
    for bytes in [bytes, compressed.finish().unwrap()] {
        bucket.put("main.sqlite", make_object(bytes));
        let node = SingleNode::start_without_cluster(test_options()).await;
        let restore = fetch_restore(&make_restore_config(&bucket, ""), &node)
            .await
            .unwrap()
            .unwrap();
        node.node.writer().set_restoring(true);
        node.bootstrap().await;
        let caller = service::Caller::internal(TEST_TIMEOUT);
        let sql = service::SqlRequest {
            statements: vec![Statement::new("CREATE TABLE early(v)")],
            ..service::SqlRequest::default()
        };
        let error = node.service.execute(&caller, sql).await.unwrap_err();
        assert!(error.to_string().contains("being restored"), "{error}");
        restore.install(Backups::new(None, node.service.clone())).await.unwrap();
        assert!(node.node.writer().check_not_restoring().is_ok());
        assert_eq!(content_hash(&node).await, content);
        assert_eq!(read_counters(&node), [1, 0, 1, 0, 0]);

        // A node that already has data does not restore again.
        assert!(
            fetch_restore(&make_restore_config(&bucket, ""), &node)
                .await
                .unwrap()
                .is_none()
        );
        assert_eq!(read_counters(&node), [1, 0, 1, 0, 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_download_is_fatal_unless_continue_on_failure_is_set() {
    let bucket = TestBucket::start().await;
    let node = SingleNode::start_without_cluster(test_options()).await;
    let error = fetch_restore(&make_restore_config(&bucket, ""), &node)
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("not found"), "{error}");
    assert!(
        fetch_restore(&make_restore_config(&bucket, r#""continue_on_failure": true,"#), &node)
            .await
            .unwrap()
            .is_none()
    );
    assert_eq!(read_counters(&node), [0, 2, 0, 0, 0]);

    // An invalid backup is fatal even with `continue_on_failure`, because the operator's intent is unclear.
    bucket.put("main.sqlite", make_object(b"CREATE TABLE t(v);".repeat(9)));
    let error = fetch_restore(&make_restore_config(&bucket, r#""continue_on_failure": true,"#), &node)
        .await
        .unwrap_err();
    assert!(
        matches!(error, Error::Corrupt { .. }) && error.to_string().contains("not a SQLite database"),
        "{error}"
    );
    let dump = b"--\n-- PostgreSQL database dump\n--\n\nSET statement_timeout = 0;\n";
    bucket.put("main.sqlite", make_object(dump.to_vec()));
    let error = fetch_restore(&make_restore_config(&bucket, ""), &node)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("docs/guides/postgresql.md"), "{error}");
    let keys = tempfile::tempdir().unwrap();
    let key = keys.path().join("backup.key");
    crate::create_key_file(&key).unwrap();
    let fields = format!(r#""continue_on_failure": true, "key_file": "{}","#, key.display());
    let error = fetch_restore(&make_restore_config(&bucket, &fields), &node)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("is not encrypted"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn ancestry_is_recorded_only_when_the_restore_takes_effect() {
    let (valid, content) = make_backup().await;
    let mut corrupt = valid.clone();
    corrupt[300 * 4096..][..4].fill(0xff);
    let bucket = TestBucket::start().await;
    let config = make_restore_config(&bucket, "");
    let node = SingleNode::start(test_options()).await;
    for (bytes, is_valid) in [(corrupt, false), (valid, true)] {
        bucket.put("main.sqlite", make_object(bytes));
        let restore = fetch_restore(&config, &node).await.unwrap().unwrap();
        let installed = restore.install(Backups::new(None, node.service.clone())).await;
        assert_eq!(installed.is_ok(), is_valid, "{installed:?}");
        let lineage = node.node.backups().fetch_revision().await.unwrap().lineage;
        assert_eq!(lineage.timelines.len(), usize::from(is_valid));
    }
    assert_eq!(content_hash(&node).await, content);
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_restore_rejects_a_write_that_was_routed_before_the_election() {
    let node = SingleNode::start_without_cluster(test_options()).await;
    node.node.writer().set_restoring(true);
    let write = node.node.writer().stamp(
        vec![Statement::new("CREATE TABLE early(v)")],
        RequestKind::Execute,
        true,
    );
    node.bootstrap().await;
    let error = node.node.writer().write(write, TEST_TIMEOUT).await.unwrap_err();
    assert!(error.to_string().contains("being restored"), "{error}");
    assert!(
        node.service
            .begin_boot(&service::Caller::internal(TEST_TIMEOUT))
            .is_err()
    );
    assert!(node.node.backups().fetch_revision().await.unwrap().is_pristine);
}

/// Runs a deferred restore on `node`, after making it the leader of an empty cluster.
async fn install_deferred(config: &AutoRestore, node: &SingleNode) -> Result<(), Error> {
    node.node.writer().set_restoring(true);
    node.bootstrap().await;
    let install = Restore::deferred(config).install(Backups::new(None, node.service.clone()));
    let result = tokio::time::timeout(TEST_TIMEOUT, install).await;
    result.expect("the restore should not retry forever")
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_restore_enables_writes_if_no_backup_exists_and_continue_on_failure_is_set() {
    let bucket = TestBucket::start().await;
    let node = SingleNode::start_without_cluster(test_options()).await;
    let config = make_restore_config(&bucket, r#""continue_on_failure": true,"#);
    install_deferred(&config, &node).await.unwrap();
    assert!(node.node.writer().check_not_restoring().is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_restore_retries_the_download_of_a_backup_that_may_exist() {
    let (bytes, content) = make_backup().await;
    let bucket = TestBucket::start().await;
    bucket.put("main.sqlite", make_object(bytes));
    bucket.fail_reads(Some(403));
    let node = SingleNode::start_without_cluster(test_options()).await;
    let config = make_restore_config(&bucket, r#""continue_on_failure": true,"#);
    let repair_bucket = async {
        wait_until("a failed attempt", || !matches!(read_counters(&node), [_, 0, ..])).await;
        bucket.fail_reads(None);
        std::future::pending().await
    };
    tokio::select! {
        result = install_deferred(&config, &node) => result.unwrap(),
        () = repair_bucket => {}
    }
    assert_eq!(content_hash(&node).await, content);
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_restore_fails_if_the_backup_cannot_be_decrypted() {
    let bucket = TestBucket::start().await;
    bucket.put("main.sqlite", make_object(make_backup().await.0));
    let node = SingleNode::start_without_cluster(test_options()).await;
    let keys = tempfile::tempdir().unwrap();
    let key = keys.path().join("backup.key");
    crate::create_key_file(&key).unwrap();
    let fields = format!(r#""continue_on_failure": true, "key_file": "{}","#, key.display());
    let result = install_deferred(&make_restore_config(&bucket, &fields), &node).await;
    let error = result.unwrap_err().to_string();
    assert!(error.contains("is not encrypted"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn download_from_unresponsive_server_times_out() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut unresponsive = TestBucket::start().await;
    unresponsive.url = format!("http://{}", listener.local_addr().unwrap());
    let node = SingleNode::start_without_cluster(test_options()).await;
    let config = make_restore_config(&unresponsive, r#""timeout": "50ms","#);
    assert_eq!(config.timeout, Some(Duration::from_millis(50)));
    let error = fetch_restore(&config, &node).await.unwrap_err().to_string();
    assert!(error.contains("timed out after 50ms"), "{error}");
}
