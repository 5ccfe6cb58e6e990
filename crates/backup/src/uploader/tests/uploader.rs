//! Tests automatic backups from a real node to a test bucket with fault injection.

use std::time::{Duration, SystemTime};

use fake_bucket::{Fault, Object, StoppableTask, TestBucket};
use futures_util::{StreamExt, stream};
use metrics::Counter;
use protocol::request::{RequestKind, Statement};
use service::testing::{SingleNode, TEST_TIMEOUT, test_options};

use crate::config::AutoBackup;
use crate::status::BackupStatus;
use crate::uploader::UploaderMetrics;
use crate::uploader::{Uploader, fail_if_leadership_lost};

const POLL_INTERVAL: Duration = Duration::from_millis(5);

struct Fixture {
    node: SingleNode,
    status: BackupStatus,
    bucket: TestBucket,
}

impl Fixture {
    async fn new() -> Self {
        Self {
            node: SingleNode::start(test_options()).await,
            status: BackupStatus::default(),
            bucket: TestBucket::start().await,
        }
    }

    async fn execute_write(&self, sql: &str) {
        let node = &self.node.node;
        let write = node
            .writer()
            .stamp(vec![Statement::new(sql)], RequestKind::Execute, true);
        let reply = node.writer().write(write, TEST_TIMEOUT).await.unwrap();
        assert!(reply.error.is_none(), "{reply:?}");
    }

    fn start_uploader(&self, fields: &str) -> StoppableTask {
        self.start_uploader_with(&format!(r#""interval": "10ms", {fields}"#), SystemTime::now())
    }

    fn start_uploader_with(&self, fields: &str, formed_at: SystemTime) -> StoppableTask {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = format!(
            r#"{{"type": "s3", {fields} "sub": {}}}"#,
            self.bucket.s3_sub_config("db/main.sqlite")
        );
        std::fs::write(file.path(), text).unwrap();
        let uploader = Uploader::new(
            AutoBackup::read(file.path()).unwrap(),
            self.node.service.clone(),
            self.status.clone(),
            formed_at,
        );
        StoppableTask::start(|stop| uploader.run(stop))
    }

    /// Waits until `counter` has increased twice, which guarantees that the uploader has run one complete check for
    /// changes.
    async fn wait_for_tick(&self, counter: &Counter) {
        let before = counter.get();
        self.wait_until(|| counter.get() > before + 1).await;
    }

    fn metrics(&self) -> UploaderMetrics {
        UploaderMetrics::register(self.node.node.metrics())
    }

    async fn wait_until(&self, condition: impl Fn() -> bool) {
        let mut ticks = tokio::time::interval(POLL_INTERVAL);
        let waited = tokio::time::timeout(TEST_TIMEOUT, async {
            while !condition() {
                ticks.tick().await;
            }
        });
        let uploader = self.metrics();
        waited
            .await
            .unwrap_or_else(|_| panic!("{uploader:?} {:?}", self.status.current_state()));
    }

    fn stored_backup(&self) -> Option<Object> {
        self.bucket.object("db/main.sqlite")
    }

    /// Injects `fault` into the upload of a large backup. Checks that the uploader reports an error that contains
    /// `expected`, keeps the previous backup, and replaces it after the fault is cleared.
    async fn assert_upload_recovers_from(&self, fault: Fault, expected: &str) {
        let before = self.stored_backup();
        // Let the first part succeed, so that the fault hits in the middle of the upload.
        self.bucket.fail_uploads(Some(fault), 1);
        let failed = self.metrics().uploads_failed.get();
        self.execute_write("INSERT INTO t VALUES(randomblob(20000000))").await;
        self.wait_until(|| self.metrics().uploads_failed.get() > failed).await;
        let error = || self.status.current_state().unwrap().error;
        self.wait_until(|| error().is_some_and(|error| error.contains(expected)))
            .await;
        assert!(self.stored_backup() == before, "{fault:?}");
        self.bucket.fail_uploads(None, 0);
        self.wait_until(|| self.stored_backup() != before && error().is_none())
            .await;
        assert!(self.stored_backup().unwrap().bytes.len() > 20_000_000);
        let events = self.node.node.events().list();
        let failure = events
            .iter()
            .rposition(|event| event.is_warning && event.detail.contains(expected));
        let success = events.iter().rposition(|event| event.summary == "backup uploaded");
        assert!(failure.is_some() && failure < success, "{events:?}");
    }
}

/// Returns a backup that records no history.
fn make_foreign_backup() -> Object {
    Object {
        bytes: b"another database".to_vec(),
        metadata: vec![
            ("x-amz-meta-x-rqlite-auto-backup-id".to_owned(), "7".to_owned()),
            ("x-amz-meta-quorlite-revision".to_owned(), "1-2-3".to_owned()),
        ],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unchanged_content_is_uploaded_once_across_restarts() {
    let fixture = Fixture::new().await;
    let running = fixture.start_uploader(r#""no_compress": true,"#);
    fixture.wait_for_tick(&fixture.metrics().skipped_unchanged).await;
    assert!(
        fixture.stored_backup().is_none(),
        "a blank database must not be backed up"
    );

    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.wait_until(|| fixture.stored_backup().is_some()).await;
    fixture.wait_for_tick(&fixture.metrics().skipped_unchanged).await;
    assert!(fixture.stored_backup().unwrap().bytes.starts_with(b"SQLite format 3\0"));
    assert_eq!(fixture.metrics().uploads_ok.get(), 1);
    let status = fixture.status.current_state().unwrap();
    assert_eq!(status.last.unwrap().index, fixture.node.node.applied());
    running.stop().await;

    // Simulate a restart or failover. The stored backup still counts as up to date, even after log entries that do not
    // change the content.
    let running = fixture.start_uploader(r#""no_compress": true,"#);
    fixture.wait_for_tick(&fixture.metrics().skipped_already_stored).await;
    fixture.node.node.integrity().verify(TEST_TIMEOUT).await.unwrap();
    fixture.wait_for_tick(&fixture.metrics().skipped_already_stored).await;
    assert_eq!(fixture.metrics().uploads_ok.get(), 1);

    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 2).await;
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn enabling_encryption_replaces_an_unencrypted_backup() {
    let fixture = Fixture::new().await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader("");
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    running.stop().await;
    let keys = tempfile::tempdir().unwrap();
    let key = keys.path().join("backup.key");
    crate::create_key_file(&key).unwrap();
    let field = format!(r#""key_file": "{}","#, key.display());
    let running = fixture.start_uploader(&field);
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 2).await;
    assert!(
        fixture
            .stored_backup()
            .unwrap()
            .bytes
            .starts_with(b"age-encryption.org/v1\n")
    );
    running.stop().await;
    let running = fixture.start_uploader(&field);
    fixture.wait_for_tick(&fixture.metrics().skipped_already_stored).await;
    assert_eq!(fixture.metrics().uploads_ok.get(), 2);
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rqlite_backup_with_the_same_index_is_replaced() {
    let fixture = Fixture::new().await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let index = fixture.node.node.applied().to_string();
    let rqlite_backup = Object {
        bytes: b"another database".to_vec(),
        metadata: vec![("x-amz-meta-x-rqlite-auto-backup-id".to_owned(), index)],
    };
    fixture.bucket.put("db/main.sqlite", rqlite_backup);
    let running = fixture.start_uploader("");
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    assert!(fixture.stored_backup().unwrap().bytes.starts_with(&[0x1f, 0x8b]));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clusters_that_share_a_name_keep_each_others_backups_and_both_report_it() {
    for fields in ["", r#""timestamp": true, "keep_last": 1,"#] {
        let first = Fixture::new().await;
        let second = Fixture {
            bucket: first.bucket.clone(),
            ..Fixture::new().await
        };
        let mut running = Vec::new();
        for fixture in [&first, &second] {
            fixture.execute_write("CREATE TABLE t(v)").await;
            running.push(fixture.start_uploader(fields));
            fixture.wait_until(|| fixture.metrics().uploads_ok.get() > 0).await;
        }
        // Neither cluster is written to any more.
        for fixture in [&first, &second] {
            let error = || fixture.status.current_state().unwrap().error;
            let is_reported = || error().is_some_and(|error| error.contains("a different backup name"));
            fixture.wait_until(is_reported).await;
        }
        for running in running {
            running.stop().await;
        }
        let names = first.bucket.object_names();
        let metadata = Vec::from_iter(names.iter().map(|name| first.bucket.object(name).unwrap().metadata));
        for fixture in [&first, &second] {
            let cluster = format!("{:016x}", fixture.node.node.status().cluster_id);
            let mut values = metadata.iter().flatten();
            assert!(values.any(|(_, value)| value.starts_with(&cluster)), "{names:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_that_cannot_be_checked_is_not_overwritten() {
    let fixture = Fixture::new().await;
    fixture.bucket.put("db/main.sqlite", make_foreign_backup());
    fixture.bucket.fail_reads(Some(403));
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader("");
    let error = || fixture.status.current_state().unwrap().error;
    fixture
        .wait_until(|| error().is_some_and(|error| error.contains("was stored as")))
        .await;
    running.stop().await;
    assert_eq!(fixture.stored_backup(), Some(make_foreign_backup()));
    assert_eq!(fixture.bucket.object_names().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_upload_keeps_the_previous_backup_and_is_retried() {
    let fixture = Fixture::new().await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader(r#""no_compress": true,"#);
    fixture.wait_until(|| fixture.stored_backup().is_some()).await;
    let faults = [
        (Fault::Status(500), "Broken: as the test wants it"),
        (Fault::Status(403), "access denied"),
        (Fault::Disconnect, "main.sqlite"),
    ];
    for (fault, expected) in test_size::sample(3, faults) {
        fixture.assert_upload_recovers_from(fault, expected).await;
        let before = fixture.stored_backup();
        fixture.execute_write("DELETE FROM t").await;
        fixture.wait_until(|| fixture.stored_backup() != before).await;
    }
    running.stop().await;
    assert_eq!(fixture.bucket.incomplete_uploads(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_that_times_out_is_aborted_and_retried() {
    let fixture = Fixture::new().await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader(r#""no_compress": true, "timeout": "1s","#);
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    fixture.assert_upload_recovers_from(Fault::Hang, "timed out").await;
    running.stop().await;
    // On a busy machine, other requests can time out too. The client may then never receive the ID of an upload, or
    // stop waiting before the server has processed an abort request.
    fixture
        .wait_until(|| fixture.bucket.incomplete_uploads_known_to_client() == 0)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timestamped_backups_follow_the_retention_policy() {
    let fixture = Fixture::new().await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader("");
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    running.stop().await;
    let own = fixture.stored_backup().unwrap();
    fixture.bucket.remove("db/main.sqlite");
    for name in [
        "20200101000000_main.sqlite",
        "20200102000000_main.sqlite",
        "20200101000000_mine",
    ] {
        fixture.bucket.put(&format!("db/{name}"), own.clone());
    }
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    let running = fixture.start_uploader(r#""timestamp": true, "keep_last": 2, "vacuum": true,"#);
    fixture.wait_until(|| fixture.metrics().deletions_ok.get() == 1).await;
    running.stop().await;
    let names = fixture.bucket.object_names();
    assert_eq!(names[..2], ["db/20200101000000_mine", "db/20200102000000_main.sqlite"]);
    assert!(names.len() == 3 && names[2].ends_with("_main.sqlite"), "{names:?}");

    let running = fixture.start_uploader(r#""timestamp": true,"#);
    fixture.wait_for_tick(&fixture.metrics().skipped_already_stored).await;
    running.stop().await;
    assert_eq!(fixture.bucket.object_names(), names);
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_keeps_backups_of_other_clusters() {
    let fixture = Fixture::new().await;
    let foreign = ["db/20200101000000_main.sqlite", "db/20200102000000_main.sqlite"];
    for name in foreign {
        fixture.bucket.put(name, make_foreign_backup());
    }
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader(r#""timestamp": true, "keep_last": 1,"#);
    fixture.wait_for_tick(&fixture.metrics().skipped_unchanged).await;
    assert_eq!(fixture.metrics().deletions_ok.get(), 0);
    // The timestamps in backup names have a resolution of one second, so keep writing until a new name appears.
    let first = fixture.bucket.object_names().pop().unwrap();
    while fixture.bucket.object_names().last() == Some(&first) {
        let uploads = fixture.metrics().uploads_ok.get();
        fixture.execute_write("INSERT INTO t VALUES(1)").await;
        fixture
            .wait_until(|| fixture.metrics().uploads_ok.get() > uploads)
            .await;
    }
    fixture.wait_until(|| fixture.metrics().deletions_ok.get() == 1).await;
    running.stop().await;
    let names = fixture.bucket.object_names();
    assert!(names[..2] == foreign && names.len() == 3, "{names:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_aborts_a_backup_in_progress() {
    let fixture = Fixture::new().await;
    fixture
        .execute_write("CREATE TABLE t AS SELECT randomblob(30000000)")
        .await;
    fixture.bucket.fail_uploads(Some(Fault::Hang), 1);
    let running = fixture.start_uploader(r#""no_compress": true,"#);
    fixture.wait_until(|| fixture.bucket.uploads_started() == 1).await;
    // Signal shutdown before the hanging parts are released. Without the signal, the upload would then succeed.
    tokio::join!(running.stop(), async { fixture.bucket.fail_uploads(None, 0) });
    assert_eq!(
        (fixture.bucket.incomplete_uploads(), fixture.stored_backup()),
        (0, None)
    );
}

#[tokio::test]
async fn upload_fails_after_losing_leadership() {
    for is_leader in [true, false] {
        let body = Box::pin(stream::iter([Ok("whole".into())]));
        let sent: Vec<_> = fail_if_leadership_lost(body, move || is_leader).collect().await;
        assert!(sent[0].is_ok());
        assert_eq!(sent.get(1).is_some_and(Result::is_err), !is_leader);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn first_backup_preserves_the_backup_of_a_lost_cluster() {
    let fixture = Fixture::new().await;
    fixture.bucket.put("db/main.sqlite", make_foreign_backup());
    fixture.execute_write("CREATE TABLE migrations(v)").await;
    let running = fixture.start_uploader("");
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    running.stop().await;
    let kept = fixture.bucket.object("db/main.sqlite.replaced-7").unwrap();
    assert_eq!(kept.bytes, make_foreign_backup().bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_of_a_corrupt_database_do_not_replace_or_expire_other_backups() {
    for fields in [r#""vacuum": true,"#, r#""timestamp": true, "keep_last": 1,"#] {
        let fixture = Fixture::new().await;
        let node = &fixture.node.node;
        let bucket = &fixture.bucket;
        let read_bucket = || -> Vec<_> {
            let names = bucket.object_names().into_iter();
            names.map(|name| (bucket.object(&name), name)).collect()
        };
        let schema = r#"CREATE TABLE t(v); CREATE INDEX i ON t(v) WHERE v <> "w"; INSERT INTO t VALUES('w')"#;
        fixture.execute_write(schema).await;
        let running = fixture.start_uploader(fields);
        fixture.wait_for_tick(&fixture.metrics().skipped_unchanged).await;
        running.stop().await;
        let intact = read_bucket();
        assert_eq!(intact.len(), 1);

        // The index becomes stale, because "w" now names a column.
        fixture.execute_write("ALTER TABLE t ADD COLUMN w DEFAULT 0").await;
        node.integrity().verify(TEST_TIMEOUT).await.unwrap();
        fixture.wait_until(|| node.status().health.corruption.is_some()).await;
        let running = fixture.start_uploader(fields);
        fixture.wait_for_tick(&fixture.metrics().skipped_unchanged).await;
        fixture.execute_write("INSERT INTO t(v) VALUES(1)").await;
        fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 3).await;
        let (corrupt, regular): (Vec<_>, Vec<_>) = read_bucket()
            .into_iter()
            .partition(|(_, name)| name.contains("main.sqlite.corrupt-"));
        assert!(corrupt.len() == 2 && regular == intact, "{:?}", bucket.object_names());

        fixture.execute_write("REINDEX").await;
        fixture.wait_until(|| !read_bucket().contains(&intact[0])).await;
        assert!(corrupt.iter().all(|backup| read_bucket().contains(backup)));
        running.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_does_not_postpone_a_backup_and_an_overdue_backup_is_reported() {
    let fixture = Fixture::new().await;
    let status = || fixture.status.current_state().unwrap();
    let daily = r#""interval": "24h","#;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader_with(daily, SystemTime::now() - Duration::from_secs(300));
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    running.stop().await;

    // The test bucket reports that every object was stored in 2024, so each new uploader finds an old backup.
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    fixture.bucket.fail_uploads(Some(Fault::Status(403)), 0);
    let running = fixture.start_uploader_with(daily, SystemTime::now());
    fixture.wait_until(|| fixture.metrics().uploads_failed.get() == 1).await;
    assert!(status().is_overdue(SystemTime::now()));
    running.stop().await;

    fixture.bucket.fail_uploads(None, 0);
    let running = fixture.start_uploader_with(daily, SystemTime::now());
    fixture.wait_until(|| !status().is_overdue(SystemTime::now())).await;
    assert_eq!(fixture.metrics().uploads_ok.get(), 2);
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timelines_without_a_backup_do_not_break_the_link_to_the_stored_backup() {
    let fixture = Fixture::new().await;
    let node = &fixture.node.node;
    let fetch_lineage = async || node.backups().fetch_revision().await.unwrap().lineage;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_uploader("");
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    running.stop().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let sub = fixture.bucket.s3_sub_config("db/main.sqlite");
    std::fs::write(
        file.path(),
        format!(r#"{{"type": "s3", "interval": "1h", "sub": {sub}}}"#),
    )
    .unwrap();
    let reader = crate::inventory::InventoryReader::new(&AutoBackup::read(file.path()).unwrap());
    // Twelve leaders fail to store a backup, first because of an outage, and then because each one crashes.
    for (fault, expected) in [(Some(Fault::Status(403)), 4), (None, 12)] {
        fixture.bucket.fail_uploads(fault, 0);
        let mut begun = 0;
        for _ in 0..12 {
            let lineage = fetch_lineage().await;
            if reader.preserve_lineage(&lineage).await.is_ok() {
                node.archive().begin_timeline(&lineage).await.unwrap();
                begun += 1;
            }
        }
        assert_eq!(begun, expected);
    }
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    let running = fixture.start_uploader("");
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 2).await;
    running.stop().await;
    let names = fixture.bucket.object_names();
    assert!(!names.iter().any(|name| name.contains(".replaced-")), "{names:?}");
}
