//! Tests archiving and recovery with a real node and a test bucket with fault injection.

use std::time::Duration;

use fake_bucket::{Fault, Object, StoppableTask, TestBucket};
use protocol::entry::SettingsChange;
use protocol::request::{RequestKind, Statement};
use service::testing::{SingleNode, TEST_TIMEOUT, test_options};
use store::history::{Origin, Timeline, TimelineStart};
use store::node::archive::timeline::RestoreSource;
use store::node::archive::{ArchiveReplay, RecoveryTarget};
use tempfile::{NamedTempFile, TempDir};
use tokio::time::Instant;

use crate::archive::archiver::Archiver;
use crate::archive::names::Record;
use crate::archive::recovery::{ListedEntry, Recovery};
use crate::config::{AutoBackup, AutoRestore};
use crate::restore::Restore;
use crate::status::{BackupStatus, LogArchiveStatus as ArchiveStatus};
use crate::uploader::Uploader;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Makes requests that hang fail quickly. On a busy machine, other requests may time out too.
const SHORT_TIMEOUT_FIELD: &str = r#""timeout": "1s","#;

struct Fixture {
    node: SingleNode,
    status: BackupStatus,
    bucket: TestBucket,
    config: NamedTempFile,
}

impl Fixture {
    async fn new(fields: &str) -> Self {
        Self::with_bucket(TestBucket::start().await, fields).await
    }

    async fn with_bucket(bucket: TestBucket, fields: &str) -> Self {
        let node = SingleNode::start(test_options()).await;
        let config = NamedTempFile::new().unwrap();
        let text = format!(
            r#"{{"type": "s3", "interval": "1h", "continuous": true, "delay": "10ms", {fields} "sub": {}}}"#,
            bucket.s3_sub_config("db/main.sqlite")
        );
        std::fs::write(config.path(), text).unwrap();
        Self {
            node,
            status: BackupStatus::default(),
            bucket,
            config,
        }
    }

    /// Executes a write and returns its log index.
    async fn execute_write(&self, sql: &str) -> u64 {
        self.write_with_clock_offset(sql, 0).await
    }

    /// Like [`Self::execute_write`], but the leader's clock is wrong by `offset_us` during the write.
    async fn write_with_clock_offset(&self, sql: &str, offset_us: i64) -> u64 {
        let node = &self.node.node;
        let write = node
            .writer()
            .stamp(vec![Statement::new(sql)], RequestKind::Execute, true);
        self.node.set_clock_offset_us(offset_us);
        let reply = node.writer().write(write, TEST_TIMEOUT).await.unwrap();
        self.node.set_clock_offset_us(0);
        assert!(reply.error.is_none(), "{reply:?}");
        reply.index
    }

    fn create_archiver(&self) -> Archiver {
        let config = AutoBackup::read(self.config.path()).unwrap();
        let delay = config.archive_delay.unwrap();
        let archiver = Archiver::new(&config, delay, self.node.node.clone(), self.status.clone());
        // The uploader is created only for its side effect: it initializes the shared backup status, which the archiver
        // also updates.
        drop(Uploader::new(
            config,
            self.node.service.clone(),
            self.status.clone(),
            std::time::SystemTime::now(),
        ));
        archiver
    }

    fn start_archiver(&self) -> StoppableTask {
        let archiver = self.create_archiver();
        StoppableTask::start(|stop| archiver.run(stop))
    }

    fn archive_status(&self) -> ArchiveStatus {
        let status = self.status.current_state();
        status.and_then(|status| status.archive).unwrap_or_default()
    }

    async fn wait_until(&self, condition: impl Fn(&ArchiveStatus) -> bool) {
        let mut ticks = tokio::time::interval(POLL_INTERVAL);
        let waited = tokio::time::timeout(TEST_TIMEOUT, async {
            while !condition(&self.archive_status()) {
                ticks.tick().await;
            }
        });
        let names = self.bucket.object_names();
        let status = self.archive_status();
        waited
            .await
            .unwrap_or_else(|_| panic!("{names:#?} {status:?} {:?}", self.archive_status()));
    }

    /// Waits until all writes so far are restorable.
    async fn wait_until_archived(&self) {
        let now = std::time::SystemTime::now();
        self.wait_until(|status| status.restorable_until > Some(now)).await;
    }

    /// Deletes all applied entries from the log. `take_snapshot` only requests the purge, so this also waits for it.
    async fn purge_log(&self) {
        let node = &self.node.node;
        let applied = node.applied();
        assert!(node.snapshots().take(Some(0)).await.unwrap());
        self.wait_until(|_| node.status().purged >= applied).await;
    }

    async fn recover_to(&self, until: RecoveryTarget) -> Result<(TempDir, ArchiveReplay), String> {
        let dir = tempfile::tempdir().unwrap();
        let recovery = Recovery::open(self.config.path(), None)
            .await
            .map_err(|error| error.to_string())?;
        let built = recovery.build(until, dir.path(), Vec::new(), &mut |_, _| ()).await;
        built.map(|replay| (dir, replay)).map_err(|error| error.to_string())
    }

    /// Checks that replaying the whole archive reproduces the node's content.
    async fn assert_archive_matches_node(&self) {
        let (_dir, last) = self.recover_to(RecoveryTarget::End).await.unwrap();
        assert_eq!(last.content_hash().unwrap(), self.content_hash().await);
    }

    /// Lists the archived writes from the time `since_us` through the target `until`.
    async fn list_entries(&self, since_us: i64, until: RecoveryTarget) -> Vec<ListedEntry> {
        let recovery = Recovery::open(self.config.path(), None).await.unwrap();
        let mut lines = Vec::new();
        let mut show = |line| lines.push(line);
        recovery.list(since_us, until, &mut show).await.unwrap();
        lines
    }

    fn cluster_id_hex(&self) -> String {
        format!("{:016x}", self.node.node.status().cluster_id)
    }

    async fn timeline(&self) -> Timeline {
        let lineage = self.node.node.backups().fetch_revision().await.unwrap().lineage;
        *lineage.open_timeline().unwrap()
    }

    /// Starts another cluster that uses the same location, and records that it was restored from this cluster.
    async fn start_descendant(&self) -> Self {
        let source = RestoreSource {
            point: self
                .node
                .node
                .backups()
                .fetch_revision()
                .await
                .unwrap()
                .point()
                .unwrap(),
            time_us: chrono::Utc::now().timestamp_micros(),
        };
        let descendant = Self::with_bucket(self.bucket.clone(), "").await;
        descendant.node.node.archive().record_restore(source).await.unwrap();
        descendant
    }

    /// Begins the first timeline under another cluster ID, so that the next timeline looks like a recovery.
    async fn begin_timeline_of_lost_cluster(&self) {
        let node = &self.node.node;
        let timeline = Timeline {
            id: 1,
            cluster: 2,
            node: node.peer().id.0,
            ..Timeline::default()
        };
        let change = SettingsChange {
            begins_timeline: Some(TimelineStart { timeline, follows: 0 }),
            ..SettingsChange::default()
        };
        node.writer().change_settings(change, TEST_TIMEOUT).await.unwrap();
    }

    async fn begin_timeline(&self) {
        let node = &self.node.node;
        let lineage = node.backups().fetch_revision().await.unwrap().lineage;
        node.archive().begin_timeline(&lineage).await.unwrap();
    }

    /// Archives all writes so far.
    async fn archive_writes(&self) {
        let running = self.start_archiver();
        self.wait_until_archived().await;
        running.stop().await;
    }

    /// Commits the entry that reports a resync of this node.
    async fn report_repair(&self) {
        let node = &self.node.node;
        let change = SettingsChange {
            repaired_node: Some(node.peer().id.0),
            ..SettingsChange::default()
        };
        node.writer().change_settings(change, TEST_TIMEOUT).await.unwrap();
    }

    /// Restores up to `until` without verification, and returns the content hash.
    async fn force_recovery_to(&self, until: RecoveryTarget) -> u64 {
        let dir = tempfile::tempdir().unwrap();
        let mut recovery = Recovery::open(self.config.path(), None).await.unwrap();
        recovery.skip_verification();
        let built = recovery.build(until, dir.path(), Vec::new(), &mut |_, _| ()).await;
        built.unwrap().content_hash().unwrap()
    }

    async fn content_hash(&self) -> u64 {
        self.node.node.integrity().content_hash().await.unwrap().hash
    }

    fn base_backup_count(&self) -> usize {
        self.bucket
            .object_names()
            .iter()
            .filter(|name| name.contains("/copies/"))
            .count()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_state_is_restorable_across_a_failover() {
    let fixture = Fixture::new("").await;
    let running = fixture.start_archiver();
    let mut states = Vec::new();
    for number in 0..20 {
        let sql = match number {
            0 => "CREATE TABLE t(v DEFAULT (random()))".to_owned(),
            _ => format!("INSERT INTO t(rowid) VALUES({number})"),
        };
        states.push((fixture.execute_write(&sql).await, fixture.content_hash().await));
        if number % 5 == 0 {
            fixture.wait_until_archived().await;
        }
    }
    fixture.wait_until_archived().await;
    running.stop().await;
    states.push((
        fixture.execute_write("DELETE FROM t WHERE rowid = 3").await,
        fixture.content_hash().await,
    ));
    // Simulate a restart or failover.
    let running = fixture.start_archiver();
    fixture.wait_until_archived().await;
    assert_eq!(fixture.base_backup_count(), 1, "{:?}", fixture.bucket.object_names());
    running.stop().await;

    for (index, hash) in states.iter().rev().step_by(4) {
        let (_dir, replay) = fixture.recover_to(RecoveryTarget::Index(*index)).await.unwrap();
        assert_eq!((replay.index(), replay.content_hash().unwrap()), (*index, *hash));
    }
    fixture.assert_archive_matches_node().await;

    let deleted = fixture.list_entries(0, RecoveryTarget::End).await.pop().unwrap();
    assert_eq!(
        (deleted.index, deleted.text.as_str()),
        (states[20].0, "DELETE FROM t WHERE rowid = 3")
    );
    let (_dir, before) = fixture
        .recover_to(RecoveryTarget::Time(deleted.time_us - 1))
        .await
        .unwrap();
    assert_eq!(before.content_hash().unwrap(), states[19].1);
    let error = fixture.recover_to(RecoveryTarget::Time(0)).await.err().unwrap();
    assert!(error.contains("precedes the start of"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_to_a_time_handles_clock_jumps() {
    let fixture = Fixture::new("").await;
    let hour_us = 3_600_000_000;
    let running = fixture.start_archiver();
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.wait_until_archived().await;
    fixture
        .write_with_clock_offset("INSERT INTO t VALUES(1)", 400 * 24 * hour_us)
        .await;
    let correctly_timed_index = fixture.execute_write("INSERT INTO t VALUES(2)").await;
    let hash = fixture.content_hash().await;
    fixture.wait_until_archived().await;
    let lines = fixture.list_entries(0, RecoveryTarget::End).await;
    let time_us = lines
        .iter()
        .find(|line| line.index == correctly_timed_index)
        .unwrap()
        .time_us;
    fixture.execute_write("INSERT INTO t VALUES(3)").await;
    fixture.wait_until_archived().await;
    let (_dir, replay) = fixture.recover_to(RecoveryTarget::Time(time_us)).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), hash);
    let lines = fixture.list_entries(time_us, RecoveryTarget::Time(time_us)).await;
    assert_eq!(
        lines.iter().map(|line| line.index).collect::<Vec<_>>(),
        [correctly_timed_index]
    );

    // The next write's timestamp is an hour in the past. Recovery cannot determine whether the clock was ahead for the
    // earlier writes or is behind for this write, so the target time becomes ambiguous.
    fixture.write_with_clock_offset("DELETE FROM t", -hour_us).await;
    fixture.wait_until_archived().await;
    running.stop().await;
    let error = fixture.recover_to(RecoveryTarget::Time(time_us)).await.err().unwrap();
    assert!(error.contains("more than once") && error.contains("--index"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_uploads_are_retried() {
    let fixture = Fixture::new(SHORT_TIMEOUT_FIELD).await;
    let running = fixture.start_archiver();
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.wait_until_archived().await;
    for (fault, expected) in [
        (Fault::Status(403), "access denied"),
        (Fault::Status(500), ""),
        (Fault::Disconnect, ""),
        (Fault::Hang, ""),
    ] {
        fixture.bucket.fail_uploads(Some(fault), 0);
        fixture.execute_write("INSERT INTO t VALUES(1)").await;
        fixture
            .wait_until(|status| status.error.as_ref().is_some_and(|error| error.contains(expected)))
            .await;
        fixture.bucket.fail_uploads(None, 0);
        fixture.wait_until_archived().await;
        // An upload that failed just before the fault was cleared is retried on the next tick.
        fixture.wait_until(|status| status.error.is_none()).await;
    }
    running.stop().await;
    assert_eq!(fixture.base_backup_count(), 1);
    // Read the archive with the default timeout, so that a slow download does not fail the test.
    let config = std::fs::read_to_string(fixture.config.path()).unwrap();
    std::fs::write(fixture.config.path(), config.replace(SHORT_TIMEOUT_FIELD, "")).unwrap();
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn log_gap_triggers_a_base_backup() {
    let fixture = Fixture::new("").await;
    // Call `tick` directly until the gap exists. A running archiver could read the entries just before the purge and
    // upload them just after the fault is cleared, which would leave no gap.
    let mut archiver = fixture.create_archiver();
    for sql in ["CREATE TABLE t(v)", "INSERT INTO t VALUES(1)"] {
        fixture.execute_write(sql).await;
        archiver.tick().await.unwrap();
    }
    assert_eq!(fixture.base_backup_count(), 1);

    fixture.bucket.fail_uploads(Some(Fault::Status(403)), 0);
    let lost = fixture.execute_write("INSERT INTO t VALUES(2)").await;
    let error = archiver.tick().await.unwrap_err().to_string();
    assert!(error.contains("access denied"), "{error}");
    fixture.execute_write("INSERT INTO t VALUES(3)").await;
    fixture.purge_log().await;
    fixture.bucket.fail_uploads(None, 0);
    let running = StoppableTask::start(|stop| archiver.run(stop));
    fixture.wait_until_archived().await;
    assert_eq!(fixture.base_backup_count(), 2);
    running.stop().await;
    fixture.assert_archive_matches_node().await;
    // The state before the gap is still restorable.
    let (_dir, before) = fixture.recover_to(RecoveryTarget::Index(lost - 1)).await.unwrap();
    assert_eq!(before.index(), lost - 1);
    let error = fixture.recover_to(RecoveryTarget::Index(lost)).await.err().unwrap();
    assert!(error.contains("not in the archive"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn next_leader_uploads_missing_entries_that_precede_a_base_backup() {
    let fixture = Fixture::new("").await;
    let running = fixture.start_archiver();
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.wait_until_archived().await;
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    fixture.wait_until_archived().await;
    running.stop().await;
    let unsent = fixture.execute_write("INSERT INTO t VALUES(2)").await;
    let hash = fixture.content_hash().await;
    let copied = fixture.execute_write("INSERT INTO t VALUES(3)").await;
    let now = chrono::Utc::now().format("%Y%m%dT%H%M%S%6f");
    let name = format!(
        "db/main.sqlite.archive/copies/{:016x}-{copied:020}-{now}.gz",
        fixture.timeline().await.id
    );
    fixture.bucket.put(&name, Object::default());
    fixture.execute_write("INSERT INTO t VALUES(4)").await;

    let running = fixture.start_archiver();
    fixture.wait_until_archived().await;
    running.stop().await;
    assert_eq!(fixture.base_backup_count(), 2, "{:?}", fixture.bucket.object_names());
    let (_dir, replay) = fixture.recover_to(RecoveryTarget::Index(unsent)).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn sqlite_upgrade_triggers_a_base_backup() {
    let fixture = Fixture::new("").await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let running = fixture.start_archiver();
    fixture.wait_until_archived().await;
    running.stop().await;
    assert_eq!(fixture.base_backup_count(), 1, "{:?}", fixture.bucket.object_names());

    // Rewrite the last segment as if a leader with another SQLite version had uploaded it.
    let archive = fixture.create_archiver().archive;
    let timeline = fixture.timeline().await.id;
    let object = archive.list_segments(timeline, 0).await.unwrap().pop().unwrap().object;
    let mut segment = archive.fetch_segment(&object).await.unwrap();
    segment.release = segment.release.replace(service::sqlite_version(), "3.0.0");
    archive.put_segment(&object, segment).await.unwrap();

    let mut archiver = fixture.create_archiver();
    let mut archive_one_write = async || {
        let index = fixture.execute_write("INSERT INTO t VALUES(1)").await;
        archiver.tick().await.unwrap();
        let object = archive
            .list_segments(timeline, index - 1)
            .await
            .unwrap()
            .pop()
            .unwrap()
            .object;
        archive.fetch_segment(&object).await.unwrap().release
    };
    // Until the base backup is complete, a new leader must still see the old version.
    assert!(archive_one_write().await.contains("3.0.0"));
    let upgraded = async { while archive_one_write().await.contains("3.0.0") {} };
    tokio::time::timeout(TEST_TIMEOUT, upgraded).await.unwrap();
    assert_eq!(fixture.base_backup_count(), 2);
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hashes_of_a_repaired_node_are_ignored_and_a_mismatch_can_be_overridden() {
    let fixture = Fixture::new("").await;
    let index = fixture.execute_write("CREATE TABLE t(v)").await;
    let hash = fixture.content_hash().await;
    fixture.start_archiver().stop().await;
    let archive = fixture.create_archiver().archive;
    let timeline = fixture.timeline().await.id;
    let object = archive
        .list_segments(timeline, index)
        .await
        .unwrap()
        .pop()
        .unwrap()
        .object;
    let mut segment = archive.fetch_segment(&object).await.unwrap();
    segment.revision = "diverged".to_owned();
    archive.put_segment(&object, segment).await.unwrap();
    let error = fixture.recover_to(RecoveryTarget::End).await.err().unwrap();
    assert!(
        error.contains("different content") && error.contains("--force"),
        "{error}"
    );
    assert_eq!(fixture.force_recovery_to(RecoveryTarget::End).await, hash);

    fixture.report_repair().await;
    let running = fixture.start_archiver();
    fixture.wait_until(|_| fixture.base_backup_count() == 2).await;
    running.stop().await;
    let (_dir, replay) = fixture.recover_to(RecoveryTarget::Index(object.last)).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn base_backup_of_a_repaired_node_is_kept_but_used_only_on_request() {
    let fixture = Fixture::new(r#""keep_last": 1,"#).await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.purge_log().await;
    let running = fixture.start_archiver();
    fixture.wait_until_archived().await;
    running.stop().await;
    let before = RecoveryTarget::Index(fixture.execute_write("INSERT INTO t VALUES(1)").await);
    let hash = fixture.content_hash().await;
    fixture.report_repair().await;
    let running = fixture.start_archiver();
    fixture.wait_until(|_| fixture.base_backup_count() == 2).await;
    running.stop().await;

    fixture.assert_archive_matches_node().await;
    let error = fixture.recover_to(before).await.err().unwrap();
    assert!(error.contains("suspect") && error.contains("--force"), "{error}");
    assert_eq!(fixture.force_recovery_to(before).await, hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn archive_is_not_reported_as_restorable_while_its_base_backup_is_suspect() {
    let fixture = Fixture::new("").await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.purge_log().await;
    fixture.archive_writes().await;
    let mut archiver = fixture.create_archiver();
    archiver.tick().await.unwrap();
    assert!(fixture.archive_status().restorable_until.is_some());

    // This tick starts a new base backup, and only a later tick examines the result.
    fixture.report_repair().await;
    archiver.tick().await.unwrap();
    assert_eq!(fixture.archive_status().restorable_until, None);

    let running = StoppableTask::start(|stop| archiver.run(stop));
    fixture.wait_until_archived().await;
    running.stop().await;
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_of_another_history_are_rejected() {
    let fixture = Fixture::new("").await;
    let other = Fixture::new("").await;
    for fixture in [&fixture, &other] {
        fixture.execute_write("CREATE TABLE t AS SELECT random()").await;
        fixture.purge_log().await;
        let running = fixture.start_archiver();
        fixture.wait_until_archived().await;
        fixture.execute_write("INSERT INTO t VALUES(1)").await;
        running.stop().await;
    }
    let list_data = |fixture: &Fixture| {
        fixture
            .bucket
            .object_names()
            .into_iter()
            .filter(|name| name.ends_with(".gz"))
    };
    for name in list_data(&fixture) {
        let original = fixture.bucket.object(&name).unwrap();
        let foreign = list_data(&other).map(|name| other.bucket.object(&name).unwrap());
        for replacement in foreign.chain([Object::default()]) {
            fixture.bucket.put(&name, replacement);
            assert!(fixture.recover_to(RecoveryTarget::End).await.is_err(), "{name}");
        }
        fixture.bucket.put(&name, original);
    }
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_does_not_reset_the_log_size_that_triggers_a_base_backup() {
    let fixture = Fixture::new("").await;
    let long = format!("CREATE TABLE IF NOT EXISTS t(v) -- {}", "x".repeat(6 << 20));
    for _ in 0..2 {
        fixture.execute_write(&long).await;
        fixture.start_archiver().stop().await;
    }
    assert_eq!(fixture.base_backup_count(), 1);
    fixture.execute_write(&long).await;
    let running = fixture.start_archiver();
    fixture.wait_until(|_| fixture.base_backup_count() == 2).await;
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_log_triggers_a_base_backup_and_deletes_expired_objects() {
    let fixture = Fixture::new(r#""keep_days": 7,"#).await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    // Compact the log, so that the first real base backup has a higher index than the fake base backups below.
    fixture.purge_log().await;
    let running = fixture.start_archiver();
    fixture.wait_until_archived().await;
    let own = fixture.timeline().await;
    let timeline = format!("{:016x}", own.id);
    let put_from_2020 = |first, name: String| {
        let path = format!("db/main.sqlite.archive/{name}-20200{first}01T000000000000.gz");
        let time = format!("2020-0{first}-01T00:00:00Z");
        fixture.bucket.put_with_modified_time(&path, Object::default(), &time);
        path
    };
    let number = |index: u64| format!("{index:020}");
    let bases: Vec<String> = (1..3)
        .map(|index| put_from_2020(index, format!("copies/{timeline}-{}", number(index))))
        .collect();
    let segments: Vec<String> = (1..4)
        .map(|index| put_from_2020(index, format!("{timeline}/{0}-{0}", number(index))))
        .collect();
    // Add a cluster that no longer exists, and a cluster that is still running but has written nothing since 2020.
    let put_record = |record: Record, time: &str| {
        let path = format!("db/main.sqlite.archive/timelines/{}", record.name());
        fixture.bucket.put_with_modified_time(&path, Object::default(), time);
        path
    };
    let found_cluster = |id| {
        let timeline = Timeline {
            id,
            cluster: id,
            origin: Origin::Founding.into(),
            ..Timeline::default()
        };
        put_record(Record::Timeline(timeline), "2020-01-01T00:00:00Z")
    };
    let before = [
        put_from_2020(1, format!("copies/{:016x}-{}", 1, number(1))),
        put_from_2020(1, format!("{:016x}/{1}-{1}", 1, number(2))),
        found_cluster(1),
    ];
    found_cluster(2);
    let idle_heartbeat = put_record(Record::Heartbeat(2), &chrono::Utc::now().to_rfc3339());
    // The retention policy of this cluster does not apply to the idle cluster's base backups.
    let idle = put_from_2020(1, format!("copies/{:016x}-{}", 2, number(1)));
    put_from_2020(2, format!("copies/{:016x}-{}", 2, number(2)));
    for _ in 0..3 {
        let long = "x".repeat(6 << 20);
        fixture
            .execute_write(&format!("INSERT INTO t VALUES(1) -- {long}"))
            .await;
    }
    let gone = [&bases[0], &segments[0], &segments[1]].into_iter().chain(&before);
    let is_gone = |name: &String| fixture.bucket.object(name).is_none();
    fixture.wait_until(|_| gone.clone().all(is_gone)).await;
    running.stop().await;
    let names = fixture.bucket.object_names();
    let kept = [&bases[1], &segments[2], &idle, &idle_heartbeat];
    // Five base backups remain: the two that this cluster took during the test, its second fake backup from 2020, and
    // the idle cluster's backups.
    assert_eq!(fixture.base_backup_count(), 5, "{names:#?}");
    assert!(kept.iter().all(|name| names.contains(name)), "{names:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn clusters_sharing_a_location_are_restored_separately() {
    let fixture = Fixture::new("").await;
    let other = Fixture::with_bucket(fixture.bucket.clone(), "").await;
    for (fixture, table) in [(&fixture, "one"), (&other, "another")] {
        fixture.execute_write(&format!("CREATE TABLE {table}(v)")).await;
    }
    let running = [fixture.start_archiver(), other.start_archiver()];
    for fixture in [&fixture, &other] {
        fixture
            .wait_until(|status| {
                status
                    .error
                    .as_ref()
                    .is_some_and(|error| error.contains("a different backup name"))
            })
            .await;
        // Both clusters continue to archive.
        fixture.execute_write("CREATE TABLE more(v)").await;
        fixture.wait_until_archived().await;
    }
    for running in running {
        running.stop().await;
    }
    let error = fixture.recover_to(RecoveryTarget::End).await.err().unwrap();
    let both = [fixture.cluster_id_hex(), other.cluster_id_hex()];
    assert!(
        error.contains("--cluster") && both.iter().all(|id| error.contains(id)),
        "{error}"
    );
    for fixture in [&fixture, &other] {
        let dir = tempfile::tempdir().unwrap();
        let recovery = Recovery::open(fixture.config.path(), Some(&fixture.cluster_id_hex()))
            .await
            .unwrap();
        let built = recovery
            .build(RecoveryTarget::End, dir.path(), Vec::new(), &mut |_, _| ())
            .await;
        assert_eq!(built.unwrap().content_hash().unwrap(), fixture.content_hash().await);
    }
    assert!(Recovery::open(fixture.config.path(), Some("cafe")).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_archives_its_writes_even_if_shut_down_immediately() {
    let fixture = Fixture::new("").await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.start_archiver().stop().await;
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_before_the_first_upload_are_listed_and_restorable() {
    let fixture = Fixture::new("").await;
    let mut states = Vec::new();
    for sql in ["CREATE TABLE t(v)", "INSERT INTO t VALUES(random())", "DELETE FROM t"] {
        states.push((fixture.execute_write(sql).await, fixture.content_hash().await));
    }
    // The bucket rejects the first leader's uploads. Writes continue, and a second leader takes over.
    fixture.bucket.fail_uploads(Some(Fault::Status(403)), 0);
    fixture.start_archiver().stop().await;
    assert_eq!(fixture.bucket.object_names(), Vec::<String>::new());
    states.push((
        fixture.execute_write("INSERT INTO t VALUES(2)").await,
        fixture.content_hash().await,
    ));
    fixture.bucket.fail_uploads(None, 0);
    fixture.start_archiver().stop().await;

    let listed = fixture.list_entries(0, RecoveryTarget::End).await;
    assert_eq!(listed.len(), states.len(), "{listed:?}");
    for (entry, (index, hash)) in listed.iter().zip(states) {
        for until in [RecoveryTarget::Index(index), RecoveryTarget::Time(entry.time_us)] {
            let (_dir, replay) = fixture.recover_to(until).await.unwrap();
            // A time also includes the following entries that change nothing, such as the start of a timeline.
            assert!(replay.index() == index || until.time_us().is_some() && replay.index() > index);
            assert_eq!(replay.content_hash().unwrap(), hash);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn next_leader_uploads_a_missing_initial_backup() {
    let fixture = Fixture::new("").await;
    let first_index = fixture.execute_write("CREATE TABLE t(v)").await;
    let first_hash = fixture.content_hash().await;
    fixture.start_archiver().stop().await;
    // Delete the base backup, to simulate a leader that crashed after uploading only the first log segment.
    for name in fixture
        .bucket
        .object_names()
        .iter()
        .filter(|name| name.contains("/copies/"))
    {
        fixture.bucket.remove(name);
    }
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    fixture.start_archiver().stop().await;

    let (_dir, replay) = fixture.recover_to(RecoveryTarget::Index(first_index)).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), first_hash);
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_supersedes_an_earlier_archive_only_after_its_first_write() {
    let earlier = Fixture::new("").await;
    earlier.execute_write("CREATE TABLE earlier(v)").await;
    earlier.start_archiver().stop().await;
    let later = Fixture::with_bucket(earlier.bucket.clone(), "").await;
    later.start_archiver().stop().await;
    earlier.assert_archive_matches_node().await;

    later.execute_write("CREATE TABLE later(v)").await;
    later.start_archiver().stop().await;
    later.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_selects_last_cluster_to_archive_even_if_its_first_write_is_older() {
    let previous = Fixture::new("").await;
    let current = Fixture::with_bucket(previous.bucket.clone(), "").await;
    current.execute_write("CREATE TABLE current(v)").await;
    previous.execute_write("CREATE TABLE previous(v)").await;
    previous.start_archiver().stop().await;

    current.execute_write("INSERT INTO current VALUES(1)").await;
    let archiver = current.start_archiver();
    current.wait_until_archived().await;
    archiver.stop().await;
    current.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_base_backup_is_replaced() {
    let fixture = Fixture::new("").await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    let mut archiver = fixture.create_archiver();
    let wait_for_base_backup = async |archiver: &mut Archiver| {
        let mut ticks = tokio::time::interval(POLL_INTERVAL);
        let waited = tokio::time::timeout(TEST_TIMEOUT, async {
            while archiver.state.as_ref().is_none_or(|state| state.base.is_none()) {
                ticks.tick().await;
                archiver.tick().await.unwrap();
            }
        });
        waited.await.expect("timed out waiting for a base backup");
    };
    wait_for_base_backup(&mut archiver).await;
    archiver.tick().await.unwrap();
    let names = fixture.bucket.object_names();
    fixture
        .bucket
        .remove(names.iter().find(|name| name.contains("/copies/")).unwrap());
    assert_eq!(fixture.base_backup_count(), 0);
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    // Skip the heartbeat interval and the base backup retry delay.
    archiver.heartbeat_due = Instant::now();
    archiver.next_upload_at = Instant::now();
    archiver.tick().await.unwrap();
    wait_for_base_backup(&mut archiver).await;
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn enabling_encryption_triggers_a_base_backup() {
    let fixture = Fixture::new("").await;
    let running = fixture.start_archiver();
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.wait_until_archived().await;
    let plain = fixture.execute_write("INSERT INTO t VALUES(1)").await;
    fixture.execute_write("INSERT INTO t VALUES(2)").await;
    fixture.wait_until_archived().await;
    running.stop().await;

    let keys = tempfile::tempdir().unwrap();
    let key = keys.path().join("backup.key");
    crate::create_key_file(&key).unwrap();
    let without = std::fs::read_to_string(fixture.config.path()).unwrap();
    let with = without.replacen('{', &format!(r#"{{"key_file": "{}","#, key.display()), 1);
    std::fs::write(fixture.config.path(), with).unwrap();
    // The first run takes an encrypted base backup. The second run finds that backup, with no entries after it, and
    // reuses it.
    for _ in 0..2 {
        let running = fixture.start_archiver();
        fixture.wait_until_archived().await;
        running.stop().await;
        assert_eq!(fixture.base_backup_count(), 2, "{:?}", fixture.bucket.object_names());
    }
    fixture.assert_archive_matches_node().await;
    let error = fixture.recover_to(RecoveryTarget::Index(plain)).await.err().unwrap();
    assert!(error.contains("remove `key_file`"), "{error}");
    std::fs::write(fixture.config.path(), without).unwrap();
    let (_dir, before) = fixture.recover_to(RecoveryTarget::Index(plain)).await.unwrap();
    assert_eq!(before.index(), plain);
}

#[tokio::test(flavor = "multi_thread")]
async fn time_before_the_first_base_backup_does_not_select_an_earlier_cluster() {
    for origin in [Origin::Restore, Origin::Founding] {
        let earlier = Fixture::new("").await;
        earlier.execute_write("CREATE TABLE earlier(v)").await;
        let earlier_us = chrono::Utc::now().timestamp_micros();
        earlier.archive_writes().await;
        earlier.execute_write("INSERT INTO earlier VALUES(1)").await;
        let running_us = chrono::Utc::now().timestamp_micros();
        earlier.execute_write("INSERT INTO earlier VALUES(2)").await;
        earlier.archive_writes().await;
        let later = match origin {
            Origin::Restore => earlier.start_descendant().await,
            _ => Fixture::with_bucket(earlier.bucket.clone(), "").await,
        };
        later.execute_write("CREATE TABLE later(v)").await;
        let target = RecoveryTarget::Time(chrono::Utc::now().timestamp_micros());
        later.execute_write("INSERT INTO later VALUES(1)").await;
        later.purge_log().await;
        later.archive_writes().await;

        let error = later.recover_to(target).await.err().unwrap();
        assert!(error.contains("precedes the start of"), "{origin:?}: {error}");
        // Times at which the earlier cluster was running are still restorable.
        let (_dir, replay) = later.recover_to(RecoveryTarget::Time(running_us)).await.unwrap();
        assert!((earlier_us..=running_us).contains(&replay.revision().clock_us));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_before_the_first_timeline_of_a_recovered_cluster_are_restored() {
    let fixture = Fixture::new("").await;
    fixture.begin_timeline_of_lost_cluster().await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.archive_writes().await;
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    let target = RecoveryTarget::Time(chrono::Utc::now().timestamp_micros());
    let hash = fixture.content_hash().await;
    fixture.execute_write("INSERT INTO t VALUES(2)").await;
    fixture.begin_timeline().await;
    fixture.archive_writes().await;
    let (_dir, replay) = fixture.recover_to(target).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_timeline_begins_until_the_earlier_timelines_are_recorded() {
    let fixture = Fixture::new("").await;
    let node = &fixture.node.node;
    fixture.execute_write("CREATE TABLE t(v)").await;
    // A former leader began a timeline, but could not record it.
    let timeline = Timeline {
        id: 1,
        cluster: node.status().cluster_id,
        ..Timeline::default()
    };
    let change = SettingsChange {
        begins_timeline: Some(TimelineStart { timeline, follows: 0 }),
        ..SettingsChange::default()
    };
    node.writer().change_settings(change, TEST_TIMEOUT).await.unwrap();
    fixture.bucket.fail_uploads(Some(Fault::Status(403)), 0);
    fixture.create_archiver().tick().await.unwrap_err();
    assert_eq!(fixture.timeline().await.id, timeline.id);
    fixture.bucket.fail_uploads(None, 0);
    fixture.archive_writes().await;
    assert_ne!(fixture.timeline().await.id, timeline.id);
    fixture.assert_archive_matches_node().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn entry_that_changes_nothing_does_not_make_an_old_base_backup_due() {
    let fixture = Fixture::new("").await;
    let node = &fixture.node.node;
    let two_days_us = 48 * 3_600_000_000;
    fixture.write_with_clock_offset("CREATE TABLE t(v)", -two_days_us).await;
    let mut archiver = fixture.create_archiver();
    archiver.tick().await.unwrap();
    let mut state = archiver.state.take().unwrap();
    // A retry with the same idempotency key is archived with its own timestamp, but is not executed.
    state.time_us += 1;
    assert!(!archiver.is_base_backup_due(&state, &node.backups().fetch_revision().await.unwrap()));
    fixture.execute_write("INSERT INTO t VALUES(1)").await;
    assert!(archiver.is_base_backup_due(&state, &node.backups().fetch_revision().await.unwrap()));
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_restore_rejects_a_named_history_whose_descendant_has_stored_data() {
    let store_data = async |fixture: &Fixture| {
        fixture.execute_write("CREATE TABLE t AS SELECT random()").await;
        fixture.archive_writes().await;
        let mut config = AutoBackup::read(fixture.config.path()).unwrap();
        config.interval = POLL_INTERVAL;
        let service = &fixture.node.service;
        let uploader = Uploader::new(config, service.clone(), fixture.status.clone(), std::time::UNIX_EPOCH);
        let running = StoppableTask::start(|stop| uploader.run(stop));
        let uploads = || {
            service
                .node()
                .metrics()
                .value("quorlite_auto_backup_uploads_total", &[("outcome", "ok")])
        };
        fixture.wait_until(|_| uploads() > Some(0)).await;
        running.stop().await;
    };
    let parent = Fixture::new("").await;
    let empty = SingleNode::start_without_cluster(test_options()).await;
    let fetch = async |named: &Fixture, is_archive: bool| {
        let file = NamedTempFile::new().unwrap();
        let text = format!(
            r#"{{"type": "s3", "continuous": {is_archive}, "cluster": "{}", "sub": {}}}"#,
            named.cluster_id_hex(),
            named.bucket.s3_sub_config("db/main.sqlite")
        );
        std::fs::write(file.path(), text).unwrap();
        let config = AutoRestore::read(file.path()).unwrap();
        Restore::fetch(&config, &std::env::temp_dir(), &empty.node).await
    };
    store_data(&parent).await;
    for is_archive in [true, false] {
        fetch(&parent, is_archive).await.unwrap();
    }
    let child = parent.start_descendant().await;
    store_data(&child).await;
    for is_archive in [true, false] {
        let error = fetch(&parent, is_archive).await.unwrap_err().to_string();
        assert!(
            error.contains(&child.cluster_id_hex()) && error.contains("remove"),
            "{error}"
        );
        fetch(&child, is_archive).await.unwrap();
    }
    Recovery::open(parent.config.path(), Some(&parent.cluster_id_hex()))
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_triggers_a_base_backup_even_if_the_survivor_was_the_only_leader() {
    let fixture = Fixture::new("").await;
    fixture.begin_timeline_of_lost_cluster().await;
    fixture.execute_write("CREATE TABLE t(v)").await;
    fixture.archive_writes().await;
    assert_eq!(fixture.base_backup_count(), 1);
    fixture.begin_timeline().await;
    let running = fixture.start_archiver();
    fixture.wait_until(|_| fixture.base_backup_count() == 2).await;
    running.stop().await;
    let mut archiver = fixture.create_archiver();
    archiver.tick().await.unwrap();
    assert!(archiver.upload.is_none(), "one base backup is enough");
    fixture.assert_archive_matches_node().await;
}
