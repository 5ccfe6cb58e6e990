//! Tests the scheduler and the restores together, with real nodes and a test bucket with fault injection.

mod providers;

use std::time::{Duration, SystemTime};

use common::responses::recovery::{Listing, RestoreReport, SearchReport};
use fake_bucket::{Fault, Object, StoppableTask, TestBucket};
use protocol::entry::SettingsChange;
use protocol::request::{ReadLevel, RequestKind, Statement};
use service::testing::{SingleNode, TEST_TIMEOUT, test_options};
use service::{Caller, ServiceOptions};
use store::node::ReadRequest;
use tempfile::NamedTempFile;
use test_wait::Wait;

use crate::config::SchedulerLimits;
use crate::reports::{Detail, Progress, RestoreRequest, SearchRequest};
use crate::scheduler::Scheduler;
use crate::scheduler::counters::SchedulerMetrics;
use crate::status::AutoBackupState;
use crate::storage::object::Digest;
use crate::timestamp::{format_rfc3339, now_us};
use crate::{AutoBackup, AutoRestore, Backups, Offline, Restore};

const CONTINUOUS: &str = r#""interval": "1h", "continuous": true, "delay": "10ms","#;
const HOURLY: &str = r#""interval": "1h","#;
const FREQUENT: &str = r#""interval": "20ms","#;

const LIMITS: SchedulerLimits = SchedulerLimits {
    segment_target_bytes: 256 * 1024,
    head_check_interval: Duration::from_millis(500),
    tick_max: Duration::from_millis(100),
    unreproduced_backup_interval: Duration::from_secs(60),
};

const EXPORT: &str = "db/main.gz";

/// A single-node cluster with its backup configuration.
struct Fixture {
    node: SingleNode,
    bucket: TestBucket,
    config: NamedTempFile,
    backups: Backups,
    task: Option<StoppableTask>,
}

fn write_config(bucket: &TestBucket, fields: &str, path: &str) -> NamedTempFile {
    let config = NamedTempFile::new().unwrap();
    let text = format!(r#"{{"type": "s3", {fields} "sub": {}}}"#, bucket.s3_sub_config(path));
    std::fs::write(config.path(), text).unwrap();
    config
}

fn caller() -> Caller {
    Caller::internal(TEST_TIMEOUT)
}

fn at(target: impl ToString) -> RestoreRequest {
    RestoreRequest {
        at: target.to_string(),
        ..RestoreRequest::default()
    }
}

impl Fixture {
    async fn start(fields: &str) -> Self {
        Self::start_with(TestBucket::start().await, fields).await
    }

    async fn start_with(bucket: TestBucket, fields: &str) -> Self {
        let options = ServiceOptions {
            takes_auto_backups: true,
            ..test_options()
        };
        let node = Box::pin(SingleNode::start(options)).await;
        let mut fixture = Self {
            backups: Backups::new(None, node.service.clone()),
            config: write_config(&bucket, fields, EXPORT),
            node,
            bucket,
            task: None,
        };
        fixture.restart(fields).await;
        fixture
    }

    async fn stop(&mut self) {
        if let Some(task) = self.task.take() {
            task.stop().await;
        }
    }

    /// Starts a new scheduler, which knows as little as after a restart or an election.
    async fn restart(&mut self, fields: &str) {
        self.stop().await;
        self.config = write_config(&self.bucket, fields, EXPORT);
        let mut config = AutoBackup::read(self.config.path()).unwrap();
        config.limits = LIMITS;
        self.backups = Backups::new(Some(&config), self.node.service.clone());
        let status = self.backups.status().clone();
        let scheduler = Scheduler::new(config, self.node.service.clone(), status, SystemTime::now());
        self.task = Some(StoppableTask::start(|stop| scheduler.run(stop)));
    }

    /// Executes a write, and returns its log index and the content hash afterward.
    async fn write(&self, sql: &str) -> (u64, u64) {
        let writer = self.node.node.writer();
        let write = writer.stamp(vec![Statement::new(sql)], RequestKind::Execute, false);
        let reply = writer.write(write, TEST_TIMEOUT).await.unwrap();
        assert!(reply.error.is_none(), "{reply:?}");
        (reply.index, self.content_hash().await)
    }

    async fn write_and_archive(&self, sql: &str) -> (u64, u64) {
        let written = self.write(sql).await;
        self.wait_until_archived().await;
        written
    }

    async fn change_settings(&self, change: SettingsChange) {
        self.node
            .node
            .writer()
            .change_settings(change, TEST_TIMEOUT)
            .await
            .unwrap();
    }

    async fn content_hash(&self) -> u64 {
        self.node.node.integrity().content_hash().await.unwrap().hash
    }

    fn state(&self) -> AutoBackupState {
        self.backups.status().current_state().unwrap()
    }

    fn metrics(&self) -> SchedulerMetrics {
        SchedulerMetrics::register(self.node.node.metrics())
    }

    async fn wait_until(&self, condition: impl Fn() -> bool) {
        let wait = Wait::start();
        while !condition() {
            let objects = self.bucket.object_names();
            wait.pause(format!("the scheduler: {objects:#?} {:?}", self.state()))
                .await;
        }
    }

    async fn wait_until_archived(&self) {
        let now = SystemTime::now();
        self.wait_until(|| self.state().archive.is_some_and(|it| it.restorable_until > Some(now)))
            .await;
    }

    fn has_problem(&self, name: &str) -> bool {
        self.node
            .node
            .monitor()
            .problems()
            .list()
            .iter()
            .any(|problem| problem.name == name)
    }

    /// Returns the paths that contain `text`.
    fn find_objects(&self, text: &str) -> Vec<String> {
        self.bucket
            .object_names()
            .into_iter()
            .filter(|name| name.contains(text))
            .collect()
    }

    fn corrupt(&self, path: &str) {
        let mut object = self.bucket.object(path).unwrap();
        *object.bytes.last_mut().unwrap() ^= 1;
        self.bucket.put(path, object);
    }

    /// Flips a bit of `value` in the only requested backup, as if it had flipped in the database. The manifest therefore
    /// has the hash of the corrupt file.
    fn corrupt_before_backup(&self, value: &[u8]) {
        let [file, manifest] = ["_main.gz", "-requested-"].map(|text| self.find_objects(text).remove(0));
        let mut object = self.bucket.object(&file).unwrap();
        let intact_hash = Digest::of(&object.bytes).to_hex();
        let offset = object.bytes.windows(value.len()).rposition(|bytes| bytes == value);
        object.bytes[offset.unwrap()] ^= 1;
        let corrupt_hash = Digest::of(&object.bytes).to_hex();
        self.bucket.put(&file, object);
        let mut object = self.bucket.object(&manifest).unwrap();
        let text = String::from_utf8(object.bytes).unwrap();
        object.bytes = text.replace(&intact_hash, &corrupt_hash).into_bytes();
        self.bucket.put(&manifest, object);
    }

    async fn back_up(&self) {
        self.backups.take_backup(&caller(), &Progress::default()).await.unwrap();
    }

    async fn list(&self) -> Listing {
        self.backups.list(&caller(), Detail::Brief).await.unwrap()
    }

    async fn search(&self, contains: &str, count_max: usize) -> SearchReport {
        let request = SearchRequest {
            since: "2000-01-01".to_owned(),
            contains: contains.to_owned(),
            count_max,
            ..SearchRequest::default()
        };
        self.backups
            .search(&caller(), &request, &Progress::default())
            .await
            .unwrap()
    }

    async fn find_drill_problem(&self) -> Option<String> {
        let request = RestoreRequest::default();
        self.backups
            .run_drill(&caller(), &request, &Progress::default())
            .await
            .unwrap()
            .problem
    }

    async fn restore(&self, request: &RestoreRequest) -> Result<RestoreReport, String> {
        let restored = self
            .backups
            .restore_backup(&caller(), request, "", &Progress::default())
            .await;
        restored.map_err(|error| error.to_string())
    }

    /// Runs `-auto-restore` from `source`, with the additional `fields`.
    async fn auto_restore(&self, source: &TestBucket, fields: &str) -> Result<(), crate::Error> {
        let config = AutoRestore::read(write_config(source, fields, EXPORT).path())?;
        let config = config.with_auto_backup(self.backups.check_enabled().ok());
        let Some(restore) = Box::pin(Restore::fetch(&config, &self.node.node)).await? else {
            return Ok(());
        };
        self.node.node.writer().set_restoring(true);
        Box::pin(restore.install(self.backups.clone())).await
    }

    /// Restores without the node, and returns the content hash.
    async fn restore_offline(&self, request: &RestoreRequest) -> Result<u64, String> {
        let dir = tempfile::tempdir().unwrap();
        let repository = Offline::open(self.config.path()).unwrap();
        let restored = repository
            .restore(request, dir.path(), Vec::new(), &Progress::default())
            .await;
        Ok(restored
            .map_err(|error| error.to_string())?
            .replay
            .content_hash()
            .unwrap())
    }

    async fn assert_newest_is_current(&self) {
        assert_eq!(self.restore_offline(&at("")).await, Ok(self.content_hash().await));
    }

    async fn assert_rejected(&self, request: &RestoreRequest, text: &str) {
        let error = self.restore_offline(request).await.unwrap_err();
        assert!(error.contains(text), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_write_is_found_and_restorable_across_a_restart() {
    let mut fixture = Fixture::start(CONTINUOUS).await;
    fixture.stop().await;
    let empty = fixture.content_hash().await;
    let mut states = vec![fixture.write("CREATE TABLE t(v DEFAULT (random()))").await];
    for number in 1..4 {
        fixture.restart(CONTINUOUS).await;
        // The first backup is built at a low priority, so a busy machine may not finish it within the time for a stop.
        fixture
            .wait_until(|| !fixture.find_objects("/backups/").is_empty())
            .await;
        states.push(fixture.write(&format!("INSERT INTO t(rowid) VALUES({number})")).await);
        // A leader that stops uploads what is left.
        fixture.stop().await;
    }
    assert_eq!(fixture.find_objects("/backups/").len(), 1);
    let found = fixture.search("", 100).await;
    assert_eq!(
        (found.entries.len(), found.has_more, &found.gaps[..]),
        (4, false, &[][..])
    );
    assert_eq!(fixture.restore_offline(&at(states[0].0 - 1)).await, Ok(empty));
    for ((index, hash), entry) in states.iter().zip(&found.entries) {
        assert_eq!(fixture.restore_offline(&at(index)).await, Ok(*hash));
        assert_eq!(fixture.restore_offline(&at(&entry.time)).await, Ok(*hash));
    }
    let latest = fixture.search("insert", 2).await;
    assert_eq!((&latest.entries[..], latest.has_more), (&found.entries[2..], true));
    fixture.assert_rejected(&at("1h ago"), "before the start").await;
    fixture
        .assert_rejected(&at(1000), "after the last known position")
        .await;
}

/// Invariant 1.
#[tokio::test(flavor = "multi_thread")]
async fn restore_to_a_time_has_the_settings_of_that_time() {
    let fixture = Fixture::start(CONTINUOUS).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    let before = at(format_rfc3339(now_us()));
    let change = SettingsChange {
        foreign_keys: Some(true),
        ..SettingsChange::default()
    };
    fixture.change_settings(change).await;
    let after = at(format_rfc3339(now_us()));
    fixture.back_up().await;
    fixture.write_and_archive("INSERT INTO t VALUES(1)").await;
    for (target, foreign_keys) in [(before, false), (after, true)] {
        fixture.restore(&target).await.unwrap();
        let revision = fixture.node.node.backups().fetch_revision().await.unwrap();
        assert_eq!(revision.foreign_keys, foreign_keys);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn time_is_restorable_after_a_clock_was_ahead_but_not_if_it_occurs_twice() {
    let fixture = Fixture::start(CONTINUOUS).await;
    let hour_us = 3_600_000_000;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture.node.set_clock_offset_us(400 * 24 * hour_us);
    fixture.write("INSERT INTO t VALUES(1)").await;
    fixture.node.set_clock_offset_us(0);
    let (_, hash) = fixture.write("INSERT INTO t VALUES(2)").await;
    fixture.write_and_archive("INSERT INTO t VALUES(3)").await;
    let target = at(&fixture.search("VALUES(2)", 1).await.entries[0].time);
    assert_eq!(fixture.restore_offline(&target).await, Ok(hash));
    fixture.node.set_clock_offset_us(-hour_us);
    fixture.write("DELETE FROM t").await;
    fixture.node.set_clock_offset_us(0);
    fixture.write_and_archive("INSERT INTO t VALUES(4)").await;
    fixture.assert_rejected(&target, "more than once").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_uploads_are_reported_and_retried() {
    let fields = format!(r#"{CONTINUOUS} "timeout": "1s","#);
    let mut fixture = Fixture::start(&fields).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    let read_error = || fixture.state().archive.and_then(|archive| archive.error);
    for (fault, expected) in [
        (Fault::Status(403), "access denied"),
        (Fault::Disconnect, ""),
        (Fault::Hang, ""),
    ] {
        fixture.bucket.fail_uploads(Some(fault), 0);
        fixture.write("INSERT INTO t VALUES(1)").await;
        fixture
            .wait_until(|| read_error().is_some_and(|error| error.contains(expected)))
            .await;
        fixture.bucket.fail_uploads(None, 0);
        fixture.wait_until_archived().await;
        fixture.wait_until(|| read_error().is_none()).await;
    }
    // Read the archive with the default timeout, so that a slow download does not fail the test.
    fixture.restart(CONTINUOUS).await;
    fixture.assert_newest_is_current().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn discarded_entries_are_a_gap_that_an_extra_backup_heals() {
    let mut fixture = Fixture::start(CONTINUOUS).await;
    let (kept, hash) = fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture.stop().await;
    let (lost, _) = fixture.write("INSERT INTO t VALUES(1)").await;
    let (last, _) = fixture.write("INSERT INTO t VALUES(2)").await;
    let node = fixture.node.node.clone();
    assert!(node.snapshots().take(Some(0)).await.unwrap());
    fixture.wait_until(|| node.status().purged >= last).await;
    fixture.restart(CONTINUOUS).await;
    fixture.wait_until_archived().await;
    fixture.write_and_archive("INSERT INTO t VALUES(3)").await;
    fixture.assert_newest_is_current().await;
    assert_eq!(fixture.restore_offline(&at(kept)).await, Ok(hash));
    fixture.assert_rejected(&at(lost), "in a gap").await;
    let gaps = fixture.search("", 100).await.gaps;
    assert!(
        gaps.len() == 1 && (gaps[0].first_index..=gaps[0].last_index).contains(&lost),
        "{gaps:?}"
    );
    assert_eq!(
        (fixture.metrics().uploads_ok.get(), fixture.bucket.object(EXPORT)),
        (0, None)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn archive_resumes_without_a_gap_if_its_disk_is_mounted_right_after_a_listing() {
    let mut fixture = Fixture::start(CONTINUOUS).await;
    let (archived, _) = fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture.stop().await;
    let node = fixture.node.node.clone();
    assert!(node.snapshots().take(Some(0)).await.unwrap());
    fixture.wait_until(|| node.status().purged >= archived).await;
    let (index, hash) = fixture.write("INSERT INTO t VALUES(1)").await;
    fixture.write("INSERT INTO t VALUES(2)").await;
    let manifests = fixture.find_objects("/backups/");

    fixture.bucket.list_nothing_until_upload();
    fixture.restart(CONTINUOUS).await;
    fixture.wait_until_archived().await;
    assert_eq!(fixture.restore_offline(&at(index)).await, Ok(hash));
    assert_eq!(fixture.find_objects("/backups/"), manifests);
}

/// Invariant 7.
#[tokio::test(flavor = "multi_thread")]
async fn failed_drill_is_a_problem_until_an_extra_backup_is_stored() {
    let fixture = Fixture::start(CONTINUOUS).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture.write_and_archive("INSERT INTO t VALUES(1)").await;
    assert_eq!(fixture.find_drill_problem().await, None);
    fixture.corrupt(&fixture.find_objects("/log/")[0]);
    fixture.bucket.fail_uploads(Some(Fault::Status(403)), 0);
    assert!(
        fixture
            .find_drill_problem()
            .await
            .unwrap()
            .contains("cannot be decoded")
    );
    fixture.wait_until(|| fixture.has_problem("backup_unrestorable")).await;
    fixture.bucket.fail_uploads(None, 0);
    fixture.wait_until(|| !fixture.has_problem("backup_unrestorable")).await;
    assert_eq!(fixture.find_drill_problem().await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn drill_fails_if_a_full_text_index_is_corrupt() {
    let fixture = Fixture::start(&format!(r#"{CONTINUOUS} "timestamp": true, "no_compress": true,"#)).await;
    // Only the index stores the word in lowercase.
    let schema = "CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES('INTACT')";
    fixture.write_and_archive(schema).await;
    fixture.back_up().await;
    assert_eq!(fixture.find_drill_problem().await, None);
    fixture.corrupt_before_backup(b"intact");
    let problem = fixture.find_drill_problem().await.unwrap();
    assert!(problem.contains("'rebuild'"), "{problem}");
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_backup_is_bypassed_only_for_the_same_state() {
    for (fields, has_log) in [(CONTINUOUS, true), (HOURLY, false)] {
        let fixture = Fixture::start(&format!(r#"{fields} "timestamp": true,"#)).await;
        for sql in ["CREATE TABLE t(v)", "INSERT INTO t VALUES(1)"] {
            fixture.write(sql).await;
            fixture.back_up().await;
        }
        if has_log {
            fixture.wait_until_archived().await;
        }
        fixture.corrupt(&fixture.find_objects("_main.gz")[1]);
        let expected = has_log.then_some(fixture.content_hash().await);
        assert_eq!(fixture.restore_offline(&at("")).await.ok(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_an_unnoticed_corruption_is_bypassed_even_with_force() {
    let fixture = Fixture::start(&format!(r#"{CONTINUOUS} "timestamp": true, "no_compress": true,"#)).await;
    fixture
        .write_and_archive("CREATE TABLE t AS SELECT 'intact' AS v")
        .await;
    fixture.back_up().await;
    let (_, content) = fixture.write_and_archive("DELETE FROM t WHERE v = 'intact'").await;
    fixture.corrupt_before_backup(b"intact");
    for is_forced in [false, true] {
        let request = RestoreRequest { is_forced, ..at("") };
        assert_eq!(fixture.restore_offline(&request).await, Ok(content), "{request:?}");
    }
    // Without another backup, only `--force` accepts the difference.
    for path in fixture.find_objects("-extra-") {
        fixture.bucket.remove(&path);
    }
    fixture.assert_rejected(&at(""), "--force").await;
    let request = RestoreRequest {
        is_forced: true,
        ..at("")
    };
    assert_ne!(fixture.restore_offline(&request).await.unwrap(), content);
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_that_fails_the_integrity_check_is_bypassed_although_no_hash_differs() {
    for later_write in [None, Some("CREATE TABLE other(v)")] {
        let fixture = Fixture::start(&format!(r#"{CONTINUOUS} "timestamp": true, "no_compress": true,"#)).await;
        fixture.write("CREATE TABLE t(v UNIQUE)").await;
        let (written, _) = fixture.write_and_archive("INSERT INTO t VALUES('intact')").await;
        // The backup includes an entry that changes nothing, and that only the backup causes to be archived.
        let read = ReadRequest::new(ReadLevel::Strong, TEST_TIMEOUT);
        fixture.node.node.reader().confirm_read(read).await.unwrap();
        fixture.back_up().await;
        assert!(fixture.list().await.backups[1].index > written);
        if let Some(sql) = later_write {
            fixture.write(sql).await;
        }
        fixture.wait_until_archived().await;
        fixture.corrupt_before_backup(b"intact");
        for is_forced in [false, true] {
            let restored = fixture.restore_offline(&RestoreRequest { is_forced, ..at("") }).await;
            assert_eq!(restored, Ok(fixture.content_hash().await), "{later_write:?}");
        }
        let problem = fixture.find_drill_problem().await.unwrap();
        assert!(problem.contains("_main.gz fails the integrity check"), "{problem}");
    }
}

/// Invariant 8.
#[tokio::test(flavor = "multi_thread")]
async fn idle_cluster_sends_no_requests() {
    let fixture = Fixture::start(r#""interval": "20ms", "continuous": true, "delay": "10ms","#).await;
    let wait_for_skips = async |count| {
        let skipped = fixture.metrics().skipped_unchanged;
        let expected = skipped.get() + count;
        fixture.wait_until(|| skipped.get() >= expected).await;
    };
    wait_for_skips(2).await;
    assert_eq!(fixture.bucket.object_names(), [""; 0]);
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture.wait_until(|| fixture.metrics().uploads_ok.get() == 1).await;
    // The check for other histories that follows the last upload may be this much later.
    wait_for_skips(30).await;
    let requests = fixture.bucket.request_count();
    fixture.node.node.integrity().verify(TEST_TIMEOUT).await.unwrap();
    wait_for_skips(50).await;
    assert_eq!(fixture.bucket.request_count(), requests);
}

#[tokio::test(flavor = "multi_thread")]
async fn small_segments_are_compacted_unless_deletions_are_denied() {
    let fixture = Fixture::start(r#""interval": "1h", "continuous": true, "delay": "1ms","#).await;
    let (first, hash) = fixture.write_and_archive("CREATE TABLE t(v)").await;
    // Three such writes do not fit in one segment.
    let large_write = format!(
        "UPDATE t SET v = length('{}')",
        "x".repeat(LIMITS.segment_target_bytes * 3 / 8)
    );
    for _ in 0..3 {
        fixture.write_and_archive(&large_write).await;
    }
    assert_eq!(fixture.find_objects("/log/").len(), 2);
    assert_eq!(fixture.restore_offline(&at(first)).await, Ok(hash));
    fixture.bucket.deny_deletions(true);
    for _ in 0..4 {
        fixture.write_and_archive(&large_write).await;
    }
    // The four new segments, and one result of a compaction.
    assert_eq!(fixture.find_objects("/log/").len(), 7);
    assert!(fixture.has_problem("backup_deletion_failing"));
    fixture.assert_newest_is_current().await;
    assert_eq!(fixture.search("UPDATE", 100).await.entries.len(), 7);
    fixture.bucket.deny_deletions(false);
    for _ in 0..2 {
        fixture.write_and_archive(&large_write).await;
    }
    fixture.back_up().await;
    assert!(!fixture.has_problem("backup_deletion_failing"));
}

#[tokio::test(flavor = "multi_thread")]
async fn unchanged_content_is_uploaded_once_across_restarts_and_only_the_latest_backup_is_kept() {
    let mut fixture = Fixture::start(FREQUENT).await;
    let metrics = fixture.metrics();
    fixture.write("CREATE TABLE t(v)").await;
    fixture.wait_until(|| metrics.uploads_ok.get() == 1).await;
    let skipped = metrics.skipped_unchanged.get();
    fixture.wait_until(|| metrics.skipped_unchanged.get() > skipped).await;
    fixture.restart(FREQUENT).await;
    fixture.wait_until(|| metrics.skipped_already_stored.get() > 0).await;
    let skipped = metrics.skipped_unchanged.get();
    fixture.wait_until(|| metrics.skipped_unchanged.get() > skipped).await;
    assert_eq!(metrics.skipped_already_stored.get(), 1);
    assert_eq!(metrics.uploads_ok.get(), 1);
    // A setting is part of the content.
    let foreign_keys = Some(true);
    fixture
        .change_settings(SettingsChange {
            foreign_keys,
            ..SettingsChange::default()
        })
        .await;
    fixture.wait_until(|| metrics.uploads_ok.get() == 2).await;
    fixture.back_up().await;
    let files = fixture.find_objects("/data/");
    assert_eq!((files.len(), metrics.uploads_ok.get()), (1, 3));
    assert_eq!(fixture.bucket.object(EXPORT), fixture.bucket.object(&files[0]));
    fixture.assert_newest_is_current().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timestamped_backups_sort_by_creation_and_denied_deletions_are_a_problem() {
    let fixture = Fixture::start(r#""interval": "1h", "timestamp": true, "keep_last": 2,"#).await;
    fixture.write("CREATE TABLE t(v)").await;
    for (is_denied, count) in [(false, 1), (false, 2), (false, 2), (true, 3), (false, 2)] {
        fixture.bucket.deny_deletions(is_denied);
        let (_, hash) = fixture.write("INSERT INTO t VALUES(1)").await;
        fixture.back_up().await;
        let mut files = fixture.find_objects("_main.gz");
        assert_eq!(
            (files.len(), fixture.has_problem("backup_deletion_failing")),
            (count, is_denied)
        );
        let name = files.pop().unwrap().replace("db/", "");
        assert_eq!(
            fixture.restore_offline(&RestoreRequest { name, ..at("") }).await,
            Ok(hash)
        );
    }
}

/// Invariant 6.
#[tokio::test(flavor = "multi_thread")]
async fn accidental_cluster_is_a_conflict_until_it_restores_the_other_history() {
    let mut lost = Fixture::start(CONTINUOUS).await;
    let foreign_keys = Some(true);
    lost.change_settings(SettingsChange {
        foreign_keys,
        ..SettingsChange::default()
    })
    .await;
    lost.write("CREATE TABLE t(v)").await;
    lost.back_up().await;
    let (_, hash) = lost.write_and_archive("INSERT INTO t VALUES(1)").await;
    let history = lost.list().await.histories[0].id.clone();
    lost.stop().await;
    let export = lost.bucket.object(EXPORT);

    let empty = Fixture::start_with(lost.bucket.clone(), CONTINUOUS).await;
    let (_, accidental) = empty.write_and_archive("CREATE TABLE other(v)").await;
    empty.back_up().await;
    assert!(empty.has_problem("backup_conflict") && empty.bucket.object(EXPORT) == export);
    assert!(
        empty
            .state()
            .error
            .unwrap()
            .contains(&format!("quorlite backup retire {history}"))
    );
    assert!(empty.restore(&at("")).await.unwrap_err().contains("several histories"));
    let report = empty.restore(&RestoreRequest { history, ..at("") }).await.unwrap();
    assert_eq!(empty.content_hash().await, hash);
    assert!(empty.node.node.status().enforces_foreign_keys);
    empty.wait_until(|| !empty.has_problem("backup_conflict")).await;
    empty.write_and_archive("INSERT INTO t VALUES(2)").await;
    empty.assert_newest_is_current().await;
    assert!(empty.restore(&at("")).await.unwrap_err().contains("needs a target"));

    let name = report.undo_backup.unwrap();
    empty.restore(&RestoreRequest { name, ..at("") }).await.unwrap();
    assert_eq!(empty.content_hash().await, accidental);
    assert!(!empty.node.node.status().enforces_foreign_keys);
    empty.wait_until_archived().await;
    empty.assert_newest_is_current().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_that_has_stored_nothing_reports_the_database_that_it_lacks() {
    for (fields, has_migrated) in [(CONTINUOUS, false), (HOURLY, false), (HOURLY, true)] {
        let mut lost = Fixture::start(fields).await;
        let (_, hash) = lost.write("CREATE TABLE t(v)").await;
        lost.back_up().await;
        let history = lost.list().await.histories[0].id.clone();
        lost.stop().await;

        let empty = Fixture::start_with(lost.bucket.clone(), fields).await;
        if has_migrated {
            empty.write("CREATE TABLE other(v)").await;
        }
        empty.wait_until(|| empty.has_problem("backup_conflict")).await;
        let conflict = empty.state().error.unwrap();
        assert!(conflict.contains("does not have the database"), "{conflict}");
        assert!(
            conflict.contains(&format!("restore backup --history {history}")),
            "{conflict}"
        );
        empty.restore(&RestoreRequest { history, ..at("") }).await.unwrap();
        assert_eq!(empty.content_hash().await, hash);
        // The runbook runs `doctor` immediately after the restore.
        assert!(!empty.has_problem("backup_conflict"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn retiring_the_only_history_ends_the_conflict_of_an_empty_cluster() {
    let mut old = Fixture::start(CONTINUOUS).await;
    old.write_and_archive("CREATE TABLE t(v)").await;
    let history = old.list().await.histories[0].id.clone();
    old.stop().await;
    let empty = Fixture::start_with(old.bucket.clone(), CONTINUOUS).await;
    empty.wait_until(|| empty.has_problem("backup_conflict")).await;
    empty.backups.retire(&caller(), &history).await.unwrap();
    empty.wait_until(|| !empty.has_problem("backup_conflict")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn head_that_appears_after_its_timeline_is_known_is_a_conflict() {
    let mut other = Fixture::start(CONTINUOUS).await;
    other.write_and_archive("CREATE TABLE other(v)").await;
    other.stop().await;
    // Turn the bucket back to the moment when the other cluster had stored only its timeline.
    let bucket = other.bucket.clone();
    let mut states = ["/backups/", "/data/", "/log/"]
        .map(|it| other.find_objects(it))
        .concat();
    states.retain(|name| name.contains(".archive/"));
    let states = Vec::from_iter(states.iter().map(|name| (name, bucket.object(name).unwrap())));
    for (name, _) in &states {
        bucket.remove(name);
    }
    bucket.remove(EXPORT);

    let fixture = Fixture::start_with(bucket.clone(), CONTINUOUS).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture.back_up().await;
    fixture.write_and_archive("INSERT INTO t VALUES(1)").await;
    assert!(!fixture.has_problem("backup_conflict"));
    for (name, object) in states {
        bucket.put(name, object);
    }
    let write_until_reported = async {
        while !fixture.has_problem("backup_conflict") {
            fixture.write_and_archive("INSERT INTO t VALUES(1)").await;
        }
    };
    let outcome = tokio::time::timeout(TEST_TIMEOUT, write_until_reported).await;
    outcome.expect("the conflict was not reported");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_in_place_is_the_newest_state_and_needs_force_if_it_cannot_be_undone() {
    for fields in [CONTINUOUS, r#""interval": "1h", "timestamp": true,"#] {
        let fixture = Fixture::start(fields).await;
        let (_, hash) = fixture.write("CREATE TABLE t(v)").await;
        let index = fixture
            .backups
            .take_backup(&caller(), &Progress::default())
            .await
            .unwrap()
            .unwrap();
        let (_, later) = fixture.write("INSERT INTO t VALUES(1)").await;
        fixture.back_up().await;
        fixture.bucket.fail_uploads(Some(Fault::Status(403)), 0);
        assert!(fixture.restore(&at(index)).await.unwrap_err().contains("add --force"));
        assert_eq!(fixture.content_hash().await, later);
        fixture.bucket.fail_uploads(None, 0);
        let report = fixture.restore(&at(index)).await.unwrap();
        assert_eq!(
            (fixture.content_hash().await, fixture.list().await.histories.len()),
            (hash, 1)
        );
        fixture.assert_newest_is_current().await;
        let name = report.undo_backup.unwrap();
        assert_eq!(
            fixture.restore_offline(&RestoreRequest { name, ..at("") }).await,
            Ok(later)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn retired_cluster_that_is_still_running_becomes_a_head_again() {
    let mut first = Fixture::start(HOURLY).await;
    let second = Fixture::start_with(first.bucket.clone(), HOURLY).await;
    for fixture in [&first, &second] {
        fixture.write("CREATE TABLE t(v)").await;
        fixture.back_up().await;
    }
    let histories = second.list().await.histories;
    assert!(
        second.backups.retire(&caller(), &histories[0].id).await.is_err(),
        "its own history"
    );
    second.backups.retire(&caller(), &histories[1].id).await.unwrap();
    second.wait_until(|| !second.has_problem("backup_conflict")).await;
    first.restart(HOURLY).await;
    first.wait_until(|| first.has_problem("backup_conflict")).await;
    first.assert_rejected(&at(""), "several histories").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_file_with_the_configured_name_is_preserved_and_can_be_restored() {
    let source = Fixture::start(HOURLY).await;
    let (_, hash) = source.write("CREATE TABLE theirs(v)").await;
    source.back_up().await;
    let bucket = TestBucket::start().await;
    let foreign: Object = source.bucket.object(EXPORT).unwrap();
    bucket.put(EXPORT, foreign.clone());
    let fixture = Fixture::start_with(bucket, HOURLY).await;
    fixture.write("CREATE TABLE ours(v)").await;
    fixture.back_up().await;
    assert_eq!(
        fixture.bucket.object(&fixture.find_objects("/foreign-")[0]),
        Some(foreign)
    );
    assert!(fixture.has_problem("backup_conflict") && fixture.metrics().uploads_ok.get() == 1);
    let history = fixture.list().await.histories[1].id.clone();
    fixture.restore(&RestoreRequest { history, ..at("") }).await.unwrap();
    assert_eq!(fixture.restore_offline(&at("")).await, Ok(hash));
}

#[tokio::test(flavor = "multi_thread")]
async fn new_key_causes_one_extra_backup_even_without_the_secret_key() {
    let mut fixture = Fixture::start(CONTINUOUS).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    let dir = tempfile::tempdir().unwrap();
    let [secret, public] = ["secret", "public"].map(|name| dir.path().join(name));
    std::fs::write(&public, crate::create_key_file(&secret).unwrap()).unwrap();
    for _ in 0..2 {
        fixture
            .restart(&format!(r#"{CONTINUOUS} "key_file": {public:?},"#))
            .await;
        fixture.write_and_archive("INSERT INTO t VALUES(1)").await;
        assert_eq!(fixture.find_objects("/backups/").len(), 2);
    }
    fixture.assert_rejected(&at(""), "secret key").await;
    fixture
        .restart(&format!(r#"{CONTINUOUS} "key_file": {secret:?},"#))
        .await;
    fixture.assert_newest_is_current().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_of_a_repaired_node_is_replaced_and_used_only_on_request() {
    let fixture = Fixture::start(r#""interval": "1h", "timestamp": true,"#).await;
    let (_, hash) = fixture.write("CREATE TABLE t(v)").await;
    fixture.back_up().await;
    let name = fixture.list().await.backups[0].name.clone();
    let repaired_node = Some(fixture.node.node.peer().id.0);
    fixture
        .change_settings(SettingsChange {
            repaired_node,
            ..SettingsChange::default()
        })
        .await;
    fixture.wait_until(|| fixture.find_objects("-extra-").len() == 1).await;
    fixture.assert_newest_is_current().await;
    let request = RestoreRequest { name, ..at("") };
    fixture.assert_rejected(&request, "suspect").await;
    assert_eq!(
        fixture
            .restore_offline(&RestoreRequest {
                is_forced: true,
                ..request
            })
            .await,
        Ok(hash)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_aborts_a_backup_in_progress() {
    let mut fixture = Fixture::start(r#""interval": "1h", "no_compress": true,"#).await;
    fixture.write("CREATE TABLE t(v)").await;
    fixture.back_up().await;
    let stored = fixture.bucket.object_names();
    fixture.write("INSERT INTO t VALUES(zeroblob(40000000))").await;
    fixture.bucket.slow_down_responses(Duration::from_millis(10));
    let backups = fixture.backups.clone();
    let request = tokio::spawn(async move { backups.take_backup(&caller(), &Progress::default()).await });
    fixture.wait_until(|| fixture.bucket.uploads_started() > 0).await;
    fixture.stop().await;
    assert!(request.await.unwrap().is_err());
    assert_eq!(
        (
            fixture.bucket.object_names(),
            fixture.bucket.incomplete_uploads_known_to_client()
        ),
        (stored, 0)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_restore_takes_the_newest_state_and_rejects_a_name_that_was_left_behind() {
    let fields = format!(r#"{CONTINUOUS} "timestamp": true,"#);
    let mut first = Fixture::start(&fields).await;
    let (_, old) = first.write("CREATE TABLE t(v)").await;
    first.back_up().await;
    let (_, newest) = first.write_and_archive("INSERT INTO t VALUES(1)").await;
    first.stop().await;
    let named = first.find_objects("_main.gz").remove(0);
    for (path, expected) in [
        (EXPORT, Some(newest)),
        (&named, Some(old)),
        (&named, None),
        (EXPORT, Some(old)),
    ] {
        let mut fixture = Fixture::start_with(first.bucket.clone(), &fields).await;
        let config = write_config(&fixture.bucket, r#""continue_on_failure": true,"#, path);
        let restore = Restore::fetch(&AutoRestore::read(config.path()).unwrap(), &fixture.node.node).await;
        let Some(expected) = expected else {
            assert!(restore.unwrap_err().to_string().contains("has already been restored"));
            continue;
        };
        restore
            .unwrap()
            .unwrap()
            .install(fixture.backups.clone())
            .await
            .unwrap();
        assert_eq!(fixture.content_hash().await, expected);
        fixture.wait_until_archived().await;
        fixture.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_restore_that_can_read_only_the_export_rejects_it_if_it_has_a_log() {
    for fields in [HOURLY, CONTINUOUS] {
        let mut source = Fixture::start(fields).await;
        let (_, content) = source.write("CREATE TABLE t(v)").await;
        source.back_up().await;
        source.stop().await;
        source.bucket.allow_only(EXPORT);
        let node = SingleNode::start(test_options()).await;
        let config = write_config(&source.bucket, r#""continue_on_failure": true,"#, EXPORT);
        let fetched = Restore::fetch(&AutoRestore::read(config.path()).unwrap(), &node.node).await;
        if fields == CONTINUOUS {
            let error = fetched.unwrap_err().to_string();
            assert!(error.contains("its log may contain newer writes"), "{error}");
        } else {
            let restore = fetched.unwrap().unwrap();
            restore.install(Backups::new(None, node.service.clone())).await.unwrap();
            assert_eq!(node.node.integrity().content_hash().await.unwrap().hash, content);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn folder_markers_are_ignored() {
    let fixture = Fixture::start(CONTINUOUS).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    for path in fixture.bucket.object_names() {
        let (folder, _) = path.rsplit_once('/').unwrap();
        fixture.bucket.put(&format!("{folder}/"), Object::default());
    }
    fixture.assert_newest_is_current().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn segment_is_decompressed_only_up_to_the_size_in_its_name() {
    let fixture = Fixture::start(CONTINUOUS).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture
        .write_and_archive(&format!("INSERT INTO t VALUES(length('{}'))", "x".repeat(3_000_000)))
        .await;
    fixture.assert_newest_is_current().await;
    let segments = fixture.find_objects("/log/");
    let large = fixture.bucket.object(segments.last().unwrap()).unwrap();
    fixture.bucket.put(&segments[0], large);
    fixture.assert_rejected(&at(""), "it expands to more than").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_restores_do_not_postpone_the_scheduled_backup() {
    let mut first = Fixture::start(HOURLY).await;
    first.write("CREATE TABLE t(v)").await;
    first.back_up().await;
    first.stop().await;
    let mut second = Fixture::start_with(first.bucket.clone(), HOURLY).await;
    second.node.set_clock_offset_us(-2 * 3_600_000_000);
    second.restore(&at("")).await.unwrap();
    second.stop().await;
    let mut third = Fixture::start_with(first.bucket.clone(), HOURLY).await;
    third.restore(&at("")).await.unwrap();
    third.restart(HOURLY).await;
    third.wait_until(|| third.metrics().uploads_ok.get() == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_without_an_effect_start_no_history() {
    let mut lost = Fixture::start(CONTINUOUS).await;
    let (_, hash) = lost.write_and_archive("CREATE TABLE t(v)").await;
    lost.stop().await;
    let objects = lost.bucket.object_names();
    let empty = Fixture::start_with(lost.bucket.clone(), CONTINUOUS).await;
    let rolled_back = [
        "CREATE TABLE t(v UNIQUE)",
        "INSERT INTO t VALUES(1)",
        "INSERT INTO t VALUES(1)",
    ];
    let writer = empty.node.node.writer();
    let write = writer.stamp(rolled_back.map(Statement::new).to_vec(), RequestKind::Execute, true);
    writer.write(write, TEST_TIMEOUT).await.unwrap();
    for sql in [
        "INSERT INTO t VALUES(1)",
        "SELECT 1",
        "DROP TABLE IF EXISTS t",
        "PRAGMA user_version = 0",
        "PRAGMA optimize",
    ] {
        empty.write(sql).await;
        empty.back_up().await;
        assert_eq!(empty.bucket.object_names(), objects, "{sql}");
    }
    assert_eq!(empty.restore(&at("")).await.unwrap().undo_backup, None);
    assert_eq!(empty.content_hash().await, hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_database_without_tables_is_backed_up() {
    for statements in [&["CREATE TABLE t(v)", "DROP TABLE t"][..], &["PRAGMA user_version = 1"]] {
        let mut fixture = Fixture::start(HOURLY).await;
        fixture.stop().await;
        for sql in statements {
            fixture.write(sql).await;
        }
        fixture.restart(HOURLY).await;
        fixture.back_up().await;
        fixture.assert_newest_is_current().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn running_cluster_never_restores_the_data_of_its_copy_by_default() {
    let production = Fixture::start(HOURLY).await;
    let (_, hash) = production.write("CREATE TABLE t(v)").await;
    production.back_up().await;
    assert!(
        production
            .restore(&at(""))
            .await
            .unwrap_err()
            .contains("needs a target")
    );
    let mut copy = Fixture::start_with(production.bucket.clone(), HOURLY).await;
    copy.restore(&at("")).await.unwrap();
    copy.write("INSERT INTO t VALUES('test')").await;
    copy.back_up().await;
    copy.stop().await;

    production.write("DROP TABLE t").await;
    let error = production.restore(&at(format_rfc3339(now_us()))).await.unwrap_err();
    assert!(error.contains("several histories"), "{error}");
    production
        .wait_until(|| production.has_problem("backup_conflict"))
        .await;
    let conflict = production.state().error.unwrap();
    assert_eq!(conflict.matches(", last write 20").count(), 2, "{conflict}");
    let history = production.list().await.histories[0].id.clone();
    let error = production
        .restore(&RestoreRequest { history, ..at("") })
        .await
        .unwrap_err();
    let (_, suggestion) = error.split_once("run quorlite restore backup ").unwrap();
    let name = suggestion.split(' ').next().unwrap().to_owned();
    production.restore(&RestoreRequest { name, ..at("") }).await.unwrap();
    assert_eq!(production.content_hash().await, hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn drill_fails_if_the_location_lacks_the_last_backup_of_the_status() {
    let mut fixture = Fixture::start(r#""interval": "1h", "timestamp": true,"#).await;
    for sql in ["CREATE TABLE t(v)", "INSERT INTO t VALUES(1)"] {
        fixture.write(sql).await;
        fixture.back_up().await;
    }
    fixture.stop().await;
    for text in ["_main.gz", "-requested-"] {
        fixture.bucket.remove(&fixture.find_objects(text)[1]);
    }
    let problem = fixture.find_drill_problem().await.unwrap();
    assert!(problem.contains("the cluster's last backup"), "{problem}");
}

#[tokio::test(flavor = "multi_thread")]
async fn log_is_archived_while_the_backup_after_a_key_rotation_uploads() {
    let dir = tempfile::tempdir().unwrap();
    let [old, new] = ["old", "new"].map(|name| dir.path().join(name));
    let keys = [&new, &old].map(|path| {
        crate::create_key_file(path).unwrap();
        std::fs::read_to_string(path).unwrap()
    });
    let fields = format!(r#"{CONTINUOUS} "key_file": {old:?},"#);
    let mut fixture = Fixture::start(&fields).await;
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    std::fs::write(&old, keys.concat()).unwrap();
    fixture.bucket.limit_faults_to("/data/");
    fixture.bucket.fail_uploads(Some(Fault::Hang), 0);
    fixture.restart(&fields).await;
    fixture.write_and_archive("INSERT INTO t VALUES(1)").await;
    fixture.assert_newest_is_current().await;
    fixture.bucket.fail_uploads(None, 0);
    fixture
        .wait_until(|| fixture.find_objects("/backups/").len() == 2)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_waits_for_its_first_backup_and_warns_if_that_fails() {
    let mut lost = Fixture::start(CONTINUOUS).await;
    let (_, hash) = lost.write_and_archive("CREATE TABLE t(v)").await;
    lost.stop().await;
    // The wait must not depend on the delay.
    let fields = r#""interval": "1h", "continuous": true, "delay": "1h","#;
    let mut manual = Fixture::start_with(lost.bucket.clone(), fields).await;
    assert_eq!(manual.restore(&at("")).await.unwrap().warnings, [""; 0]);
    assert_eq!(lost.find_objects("/backups/").len(), 2);
    manual.stop().await;
    let mut automatic = Fixture::start_with(lost.bucket.clone(), fields).await;
    automatic.auto_restore(&lost.bucket, "").await.unwrap();
    assert_eq!(lost.find_objects("/backups/").len(), 3);
    automatic.stop().await;

    lost.bucket.limit_faults_to("/data/");
    lost.bucket.fail_uploads(Some(Fault::Status(403)), 0);
    let denied = Fixture::start_with(lost.bucket.clone(), fields).await;
    let warnings = denied.restore(&at("")).await.unwrap().warnings;
    assert!(
        warnings[0].contains("no backup yet") && warnings[0].contains("access denied"),
        "{warnings:?}"
    );
    assert_eq!(denied.content_hash().await, hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_brings_back_change_capture_but_never_turns_backups_off() {
    for fields in [HOURLY, CONTINUOUS] {
        let mut lost = Fixture::start(fields).await;
        lost.node.node.change_capture().enable(TEST_TIMEOUT).await.unwrap();
        lost.write("CREATE TABLE t(v)").await;
        lost.back_up().await;
        lost.change_settings(SettingsChange {
            auto_backups: Some(false),
            ..SettingsChange::default()
        })
        .await;
        lost.stop().await;
        let automatic = Fixture::start(fields).await;
        automatic.auto_restore(&lost.bucket, "").await.unwrap();
        let manual = Fixture::start_with(lost.bucket.clone(), fields).await;
        manual.restore(&at("")).await.unwrap();
        for fixture in [automatic, manual] {
            let settings = fixture.node.node.writer().cluster_settings().await.unwrap().unwrap();
            assert!(settings.captures_changes && !settings.auto_backups_off, "{settings:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_restore_rejects_a_state_that_its_own_location_has_continued() {
    let production = Fixture::start(HOURLY).await;
    let (_, hash) = production.write("CREATE TABLE t(v)").await;
    production.back_up().await;
    let plain = TestBucket::start().await;
    plain.put(EXPORT, production.bucket.object(EXPORT).unwrap());
    for source in [&production.bucket, &plain] {
        let mut lost = Fixture::start(CONTINUOUS).await;
        lost.auto_restore(source, "").await.unwrap();
        lost.write_and_archive("INSERT INTO t VALUES(1)").await;
        lost.stop().await;
        let mut rebuilt = Fixture::start_with(lost.bucket.clone(), CONTINUOUS).await;
        let error = rebuilt
            .auto_restore(source, r#""continue_on_failure": true,"#)
            .await
            .unwrap_err();
        assert!(error.to_string().contains("has already continued"), "{error}");
        rebuilt
            .auto_restore(source, r#""retire_existing": true,"#)
            .await
            .unwrap();
        assert_eq!(rebuilt.restore_offline(&at("")).await, Ok(hash));
        rebuilt.wait_until(|| !rebuilt.has_problem("backup_conflict")).await;
        rebuilt.stop().await;

        // The rejection outlasts the records of the restores from the source.
        let expired = lost.bucket.object_names();
        let mut successor = Fixture::start_with(lost.bucket.clone(), CONTINUOUS).await;
        successor.auto_restore(&lost.bucket, "").await.unwrap();
        successor.stop().await;
        expired.iter().for_each(|path| lost.bucket.remove(path));
        let late = Fixture::start_with(lost.bucket.clone(), CONTINUOUS).await;
        let error = late.auto_restore(source, "").await.unwrap_err();
        assert!(error.to_string().contains("has already continued"), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_restore_treats_its_unreadable_location_like_an_unreachable_source() {
    let source = Fixture::start(CONTINUOUS).await;
    source.write_and_archive("CREATE TABLE t(v)").await;
    let fixture = Fixture::start(HOURLY).await;
    let empty = fixture.content_hash().await;
    fixture.bucket.fail_reads(Some(403));
    let error = fixture.auto_restore(&source.bucket, "").await.unwrap_err();
    assert!(
        error.to_string().contains("could not check the -auto-backup location"),
        "{error}"
    );
    fixture
        .auto_restore(&source.bucket, r#""continue_on_failure": true,"#)
        .await
        .unwrap();
    assert_eq!(fixture.content_hash().await, empty);
    // A bucket that does not exist has no heads.
    fixture.bucket.fail_reads(Some(404));
    fixture.auto_restore(&source.bucket, "").await.unwrap();
    assert_eq!(fixture.content_hash().await, source.content_hash().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn unsorted_listings_fail_the_check_and_are_a_problem() {
    let fixture = Fixture::start(CONTINUOUS).await;
    fixture.bucket.reverse_listings();
    let error = crate::check(fixture.config.path(), None).await.unwrap_err().to_string();
    assert!(error.contains("not sorted by name"), "{error}");
    assert_eq!(fixture.find_objects(".check-"), [""; 0]);
    fixture.write_and_archive("CREATE TABLE t(v)").await;
    fixture.write_and_archive("INSERT INTO t VALUES(1)").await;
    fixture.wait_until(|| fixture.has_problem("backup_unrestorable")).await;
    fixture
        .wait_until(|| fixture.state().error.as_ref() == Some(&error))
        .await;
}
