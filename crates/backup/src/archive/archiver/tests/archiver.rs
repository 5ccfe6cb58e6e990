//! A real node whose log is archived, into a bucket that works or does not, and what is built from there.

use std::time::Duration;

use command::request::{Kind, Statement};
use service::Service;
use service::counters::Archive as Told;
use service::testing::{LoneNode, PATIENCE, options};
use store::node::archive::{Replay, Until};
use tempfile::{NamedTempFile, TempDir};
use tokio::time::Instant;

use crate::archive::archiver::Archiver;
use crate::archive::recovery::{ListedEntry, Recovery};
use crate::config::AutoBackup;
use crate::testing::{Fault, Object, StoppableTask, TestBucket};
use crate::uploader::Uploader;

/// Interval between two checks of a condition.
const PACE: Duration = Duration::from_millis(5);

struct World {
    node: LoneNode,
    bucket: TestBucket,
    config: NamedTempFile,
}

impl World {
    async fn new(members: &str) -> Self {
        Self::with(TestBucket::start().await, members).await
    }

    async fn with(bucket: TestBucket, members: &str) -> Self {
        let node = LoneNode::start(Service::new(options())).await;
        let config = NamedTempFile::new().unwrap();
        let text = format!(
            r#"{{"type": "s3", "interval": "1h", "timeout": "1s", "continuous": true, "delay": "10ms", {members} "sub": {}}}"#,
            bucket.sub("db/main.sqlite")
        );
        std::fs::write(config.path(), text).unwrap();
        Self { node, bucket, config }
    }

    /// Answers the index.
    async fn write(&self, sql: &str) -> u64 {
        self.write_ahead(sql, Duration::ZERO).await
    }

    /// The same, by a clock that is ahead.
    async fn write_ahead(&self, sql: &str, ahead: Duration) -> u64 {
        let node = &self.node.node;
        let mut write = node.stamp(vec![Statement::new(sql)], Kind::Execute, true);
        write.clock_us += i64::try_from(ahead.as_micros()).unwrap();
        let reply = node.write(write, PATIENCE).await.unwrap();
        assert!(reply.error.is_none(), "{reply:?}");
        reply.index
    }

    fn archiver(&self) -> Archiver {
        let config = AutoBackup::read(self.config.path()).unwrap();
        let archiver = Archiver::new(&config, self.node.node.clone(), self.node.service.clone()).unwrap();
        // It has the place where both tell of themselves.
        drop(Uploader::new(config, self.node.service.clone()));
        archiver
    }

    fn start(&self) -> StoppableTask {
        let archiver = self.archiver();
        StoppableTask::start(|stop| archiver.run(stop))
    }

    fn told(&self) -> Told {
        let told = self.node.service.auto_backup().read().unwrap();
        told.archive.unwrap_or_default()
    }

    async fn until(&self, holds: impl Fn(&Told) -> bool) {
        let mut pace = tokio::time::interval(PACE);
        let waited = tokio::time::timeout(PATIENCE, async {
            while !holds(&self.told()) {
                pace.tick().await;
            }
        });
        let (names, told) = (self.bucket.names(), self.told());
        waited
            .await
            .unwrap_or_else(|_| panic!("{names:#?} {told:?} {:?}", self.told()));
    }

    /// Waits until all that is written by now can be restored.
    async fn archived(&self) {
        let now = std::time::SystemTime::now();
        self.until(|told| told.whole_until > Some(now)).await;
    }

    async fn build(&self, until: Until) -> Result<(TempDir, Replay), String> {
        let dir = tempfile::tempdir().unwrap();
        let recovery = Recovery::open(self.config.path(), None)
            .await
            .map_err(|error| error.to_string())?;
        let built = recovery.build(until, dir.path(), Vec::new(), &mut |_, _| ()).await;
        built.map(|replay| (dir, replay)).map_err(|error| error.to_string())
    }

    /// Checks that the archive has all that was written.
    async fn assert_whole(&self) {
        let (_dir, last) = self.build(Until::End).await.unwrap();
        assert_eq!(last.content_hash().unwrap(), self.hash().await);
    }

    /// Lists the archived writes from `since_us` on.
    async fn list(&self, since_us: i64, until: Until) -> Vec<ListedEntry> {
        let recovery = Recovery::open(self.config.path(), None).await.unwrap();
        let mut lines = Vec::new();
        let mut show = |line| lines.push(line);
        recovery.list(since_us, until, &mut show).await.unwrap();
        lines
    }

    fn cluster(&self) -> String {
        format!("{:016x}", self.node.node.status().cluster)
    }

    /// Marks this cluster in the bucket as archived from `since` until now.
    fn seen_since(&self, since: &str) {
        let now = chrono::Utc::now().format("%Y%m%dT%H%M%S%6f");
        let name = format!("db/main.sqlite.archive/clusters/{}-{since}-{now}.gz", self.cluster());
        self.bucket.put(&name, Object::default());
    }

    async fn hash(&self) -> u64 {
        self.node.node.content_hash().await.unwrap().hash
    }

    fn copies(&self) -> usize {
        self.bucket
            .names()
            .iter()
            .filter(|name| name.contains("/copies/"))
            .count()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_state_can_be_built_and_the_next_leader_goes_on() {
    let world = World::new("").await;
    let running = world.start();
    let mut states = Vec::new();
    for number in 0..20 {
        let sql = match number {
            0 => "CREATE TABLE t(v DEFAULT (random()))".to_owned(),
            _ => format!("INSERT INTO t(rowid) VALUES({number})"),
        };
        states.push((world.write(&sql).await, world.hash().await));
        if number % 5 == 0 {
            world.archived().await;
        }
    }
    world.archived().await;
    running.stop().await;
    states.push((world.write("DELETE FROM t WHERE rowid = 3").await, world.hash().await));
    // As after a restart, or on another node.
    let running = world.start();
    world.archived().await;
    assert_eq!(world.copies(), 1, "{:?}", world.bucket.names());
    running.stop().await;

    for (index, hash) in states.iter().rev().step_by(4) {
        let (_dir, replay) = world.build(Until::Index(*index)).await.unwrap();
        assert_eq!((replay.index(), replay.content_hash().unwrap()), (*index, *hash));
    }
    world.assert_whole().await;

    let deleted = world.list(0, Until::End).await.pop().unwrap();
    assert_eq!(
        (deleted.index, deleted.text.as_str()),
        (states[20].0, "DELETE FROM t WHERE rowid = 3")
    );
    let (_dir, before) = world.build(Until::Time(deleted.time_us - 1)).await.unwrap();
    assert_eq!(before.content_hash().unwrap(), states[19].1);
    let error = world.build(Until::Time(0)).await.err().unwrap();
    assert!(error.contains("begins later"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_after_a_wrong_clock_has_all_that_was_written_by_then() {
    let (world, day) = (World::new("").await, Duration::from_secs(24 * 3600));
    let running = world.start();
    world.write("CREATE TABLE t(v)").await;
    world.archived().await;
    world.write_ahead("INSERT INTO t VALUES(1)", 400 * day).await;
    let right = world.write("INSERT INTO t VALUES(2)").await;
    let hash = world.hash().await;
    world.archived().await;
    let lines = world.list(0, Until::End).await;
    let time_us = lines.iter().find(|line| line.index == right).unwrap().time_us;
    world.write("INSERT INTO t VALUES(3)").await;
    world.archived().await;
    let (_dir, replay) = world.build(Until::Time(time_us)).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), hash);
    let lines = world.list(time_us, Until::Time(time_us)).await;
    assert_eq!(lines.iter().map(|line| line.index).collect::<Vec<_>>(), [right]);

    // Now it seems that all clocks before were ahead, or that this one is behind.
    let late = world
        .node
        .node
        .stamp(vec![Statement::new("DELETE FROM t")], Kind::Execute, true);
    let behind = command::request::WriteRequest {
        clock_us: time_us - 3_600_000_000,
        ..late
    };
    world.node.node.write(behind, PATIENCE).await.unwrap();
    world.archived().await;
    running.stop().await;
    let error = world.build(Until::Time(time_us)).await.err().unwrap();
    assert!(error.contains("more than once") && error.contains("--index"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_bucket_refused_follows_and_what_the_log_has_lost_is_replaced_by_a_copy() {
    let world = World::new("").await;
    let running = world.start();
    world.write("CREATE TABLE t(v)").await;
    world.archived().await;
    for fault in [Fault::Status(500), Fault::Cut, Fault::Silence] {
        world.bucket.fail(Some(fault), 0);
        world.write("INSERT INTO t VALUES(1)").await;
        world.until(|told| told.error.is_some()).await;
        world.bucket.fail(None, 0);
        world.archived().await;
        // Whatever else the bucket still refused comes with the next look.
        world.until(|told| told.error.is_none()).await;
    }
    assert_eq!(world.copies(), 1);

    world.bucket.fail(Some(Fault::Status(403)), 0);
    let lost = world.write("INSERT INTO t VALUES(2)").await;
    world
        .until(|told| told.error.as_ref().is_some_and(|error| error.contains("access denied")))
        .await;
    world.write("INSERT INTO t VALUES(3)").await;
    assert!(world.node.node.snapshot(Some(0)).await.unwrap());
    world.bucket.fail(None, 0);
    world.archived().await;
    assert_eq!(world.copies(), 2);
    running.stop().await;
    world.assert_whole().await;
    // The state before the gap is there, and what is not is said.
    let (_dir, before) = world.build(Until::Index(lost - 1)).await.unwrap();
    assert_eq!(before.index(), lost - 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_that_a_leader_did_not_send_follow_although_it_has_sent_a_later_copy() {
    let world = World::new("").await;
    let running = world.start();
    world.write("CREATE TABLE t(v)").await;
    world.archived().await;
    world.write("INSERT INTO t VALUES(1)").await;
    world.archived().await;
    running.stop().await;
    let unsent = world.write("INSERT INTO t VALUES(2)").await;
    let hash = world.hash().await;
    let copied = world.write("INSERT INTO t VALUES(3)").await;
    let now = chrono::Utc::now().format("%Y%m%dT%H%M%S%6f");
    let name = format!(
        "db/main.sqlite.archive/copies/{}-{copied:020}-{now}.gz",
        world.cluster()
    );
    world.bucket.put(&name, Object::default());
    world.write("INSERT INTO t VALUES(4)").await;

    let running = world.start();
    world.archived().await;
    running.stop().await;
    assert_eq!(world.copies(), 2, "{:?}", world.bucket.names());
    let (_dir, replay) = world.build(Until::Index(unsent)).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), hash);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_of_another_history_is_not_continued() {
    let (world, other) = (World::new("").await, World::new("").await);
    let running = world.start();
    world.write("CREATE TABLE t(v)").await;
    world.archived().await;
    world.write("INSERT INTO t VALUES(1)").await;
    world.archived().await;
    running.stop().await;
    // Puts the objects of this cluster where those of the other one belong: as if that had been put back.
    let (cluster, theirs) = (world.node.node.status().cluster, other.node.node.status().cluster);
    for name in world.bucket.names() {
        let renamed = name.replace(&format!("{cluster:016x}"), &format!("{theirs:016x}"));
        other.bucket.put(&renamed, world.bucket.object(&name).unwrap());
    }
    other.write("CREATE TABLE u(v)").await;
    let before = other.bucket.names();
    let running = other.start();
    other
        .until(|told| told.error.as_ref().is_some_and(|error| error.contains("another name")))
        .await;
    running.stop().await;
    assert_eq!(other.bucket.names(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_log_brings_a_new_copy_and_what_no_day_needs_goes() {
    let world = World::new(r#""keep_days": 7,"#).await;
    world.write("CREATE TABLE t(v)").await;
    // Compact the log, so that the first real base backup has a higher index than the fake ones below.
    assert!(world.node.node.snapshot(Some(0)).await.unwrap());
    let running = world.start();
    world.archived().await;
    let cluster = world.cluster();
    let of_2020 = |first, name: String| {
        let path = format!("db/main.sqlite.archive/{name}-20200{first}01T000000000000.gz");
        let time = format!("2020-0{first}-01T00:00:00Z");
        world.bucket.put_at(&path, Object::default(), &time);
        path
    };
    let number = |index: u64| format!("{index:020}");
    let copies: Vec<String> = (1..3)
        .map(|index| of_2020(index, format!("copies/{cluster}-{}", number(index))))
        .collect();
    let parts: Vec<String> = (1..4)
        .map(|index| of_2020(index, format!("{cluster}/{0}-{0}", number(index))))
        .collect();
    // Another cluster was there before, and one is that has written nothing since.
    let [gone_cluster, idle_cluster] = ["1".repeat(16), "2".repeat(16)];
    let before = [
        of_2020(1, format!("copies/{gone_cluster}-{}", number(1))),
        of_2020(1, format!("{gone_cluster}/{0}-{0}", number(2))),
        of_2020(2, format!("clusters/{gone_cluster}-20200101T000000000000")),
    ];
    let now = chrono::Utc::now().format("%Y%m%dT%H%M%S%6f");
    let idle_span = format!("db/main.sqlite.archive/clusters/{idle_cluster}-20200101T000000000000-{now}.gz");
    world.bucket.put(&idle_span, Object::default());
    let idle = of_2020(1, format!("copies/{idle_cluster}-{}", number(1)));
    for _ in 0..3 {
        let long = "x".repeat(6 << 20);
        world.write(&format!("INSERT INTO t VALUES(1) -- {long}")).await;
    }
    let gone = [&copies[0], &parts[0], &parts[1]].into_iter().chain(&before);
    let is_gone = |name: &String| world.bucket.object(name).is_none();
    world.until(|_| gone.clone().all(is_gone)).await;
    running.stop().await;
    let names = world.bucket.names();
    let kept = [&copies[1], &parts[2], &idle, &idle_span];
    // Its first copy and the new one, the second of 2020, and that of the idle cluster.
    assert_eq!(world.copies(), 4, "{names:#?}");
    assert!(kept.iter().all(|name| names.contains(name)), "{names:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_clusters_in_one_place_are_told_apart() {
    let world = World::new("").await;
    let other = World::with(world.bucket.clone(), "").await;
    for (world, table) in [(&world, "one"), (&other, "another")] {
        world.seen_since("20200101T000000000000");
        world.write(&format!("CREATE TABLE {table}(v)")).await;
    }
    let running = [world.start(), other.start()];
    for world in [&world, &other] {
        world
            .until(|told| {
                told.error
                    .as_ref()
                    .is_some_and(|error| error.contains("a name of its own"))
            })
            .await;
        // Neither is held up by it.
        world.write("CREATE TABLE more(v)").await;
        world.archived().await;
    }
    for running in running {
        running.stop().await;
    }
    let error = world.build(Until::End).await.err().unwrap();
    let both = [world.cluster(), other.cluster()];
    assert!(
        error.contains("--cluster") && both.iter().all(|id| error.contains(id)),
        "{error}"
    );
    for world in [&world, &other] {
        let dir = tempfile::tempdir().unwrap();
        let recovery = Recovery::open(world.config.path(), Some(&world.cluster()))
            .await
            .unwrap();
        let built = recovery.build(Until::End, dir.path(), Vec::new(), &mut |_, _| ()).await;
        assert_eq!(built.unwrap().content_hash().unwrap(), world.hash().await);
    }
    assert!(Recovery::open(world.config.path(), Some("cafe")).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_new_cluster_wrote_is_there_although_it_ends_at_once() {
    let world = World::new("").await;
    world.write("CREATE TABLE t(v)").await;
    world.start().stop().await;
    world.assert_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_before_the_first_upload_are_listed_and_restorable() {
    let world = World::new("").await;
    let mut states = Vec::new();
    for sql in ["CREATE TABLE t(v)", "INSERT INTO t VALUES(random())", "DELETE FROM t"] {
        states.push((world.write(sql).await, world.hash().await));
    }
    // The bucket rejects the first leader's uploads. Writes continue, and a second leader takes over.
    world.bucket.fail(Some(Fault::Status(403)), 0);
    world.start().stop().await;
    assert_eq!(world.bucket.names(), Vec::<String>::new());
    states.push((world.write("INSERT INTO t VALUES(2)").await, world.hash().await));
    world.bucket.fail(None, 0);
    world.start().stop().await;

    let listed = world.list(0, Until::End).await;
    assert_eq!(listed.len(), states.len(), "{listed:?}");
    for (entry, (index, hash)) in listed.iter().zip(states) {
        for until in [Until::Index(index), Until::Time(entry.time_us)] {
            let (_dir, replay) = world.build(until).await.unwrap();
            assert_eq!((replay.index(), replay.content_hash().unwrap()), (index, hash));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn next_leader_uploads_a_missing_initial_backup() {
    let world = World::new("").await;
    let first_index = world.write("CREATE TABLE t(v)").await;
    let first_hash = world.hash().await;
    world.start().stop().await;
    // This is what a leader leaves behind if it crashes after uploading the first log segment.
    for name in world.bucket.names().iter().filter(|name| name.contains("/copies/")) {
        world.bucket.remove(name);
    }
    world.write("INSERT INTO t VALUES(1)").await;
    world.start().stop().await;

    let (_dir, replay) = world.build(Until::Index(first_index)).await.unwrap();
    assert_eq!(replay.content_hash().unwrap(), first_hash);
    world.assert_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_supersedes_an_earlier_archive_only_after_its_first_write() {
    let earlier = World::new("").await;
    earlier.write("CREATE TABLE earlier(v)").await;
    earlier.start().stop().await;
    let later = World::with(earlier.bucket.clone(), "").await;
    later.start().stop().await;
    earlier.assert_whole().await;

    later.write("CREATE TABLE later(v)").await;
    later.start().stop().await;
    later.assert_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_somebody_removed_is_made_again() {
    let world = World::new("").await;
    world.write("CREATE TABLE t(v)").await;
    let mut archiver = world.archiver();
    let until_copied = async |archiver: &mut Archiver| {
        let mut pace = tokio::time::interval(PACE);
        let waited = tokio::time::timeout(PATIENCE, async {
            while archiver.chain.as_ref().is_none_or(|chain| chain.copy.is_none()) {
                pace.tick().await;
                archiver.look().await.unwrap();
            }
        });
        waited.await.expect("a copy");
    };
    until_copied(&mut archiver).await;
    archiver.look().await.unwrap();
    let names = world.bucket.names();
    world
        .bucket
        .remove(names.iter().find(|name| name.contains("/copies/")).unwrap());
    assert_eq!(world.copies(), 0);
    world.write("INSERT INTO t VALUES(1)").await;
    // As if that time had passed, and the pause between two copies.
    (archiver.note_due, archiver.copy_not_before) = (Instant::now(), Instant::now());
    archiver.look().await.unwrap();
    until_copied(&mut archiver).await;
    world.assert_whole().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_that_gets_a_key_begins_with_an_encrypted_copy() {
    let world = World::new("").await;
    let running = world.start();
    world.write("CREATE TABLE t(v)").await;
    world.archived().await;
    let plain = world.write("INSERT INTO t VALUES(1)").await;
    world.write("INSERT INTO t VALUES(2)").await;
    world.archived().await;
    running.stop().await;

    let keys = tempfile::tempdir().unwrap();
    let key = keys.path().join("backup.key");
    crate::encryption::create_key_file(&key).unwrap();
    let without = std::fs::read_to_string(world.config.path()).unwrap();
    let with = without.replacen('{', &format!(r#"{{"key_file": "{}","#, key.display()), 1);
    std::fs::write(world.config.path(), with).unwrap();
    // The second one finds that copy, and nothing after it.
    for _ in 0..2 {
        let running = world.start();
        world.archived().await;
        running.stop().await;
        assert_eq!(world.copies(), 2, "{:?}", world.bucket.names());
    }
    world.assert_whole().await;
    let error = world.build(Until::Index(plain)).await.err().unwrap();
    assert!(error.contains("leave out `key_file`"), "{error}");
    std::fs::write(world.config.path(), without).unwrap();
    let (_dir, before) = world.build(Until::Index(plain)).await.unwrap();
    assert_eq!(before.index(), plain);
}
