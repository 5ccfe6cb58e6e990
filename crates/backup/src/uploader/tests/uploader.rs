//! A real node that makes backups, into a bucket that works or does not.

use std::time::Duration;

use command::request::{Kind, Statement};
use futures_util::{StreamExt, stream};
use service::Service;
use service::testing::{LoneNode, PATIENCE, options};

use crate::config::AutoBackup;
use crate::testing::{Fault, Object, StoppableTask, TestBucket};
use crate::uploader::{Uploader, while_leading};

/// Interval between two checks of a condition.
const PACE: Duration = Duration::from_millis(5);

struct World {
    node: LoneNode,
    bucket: TestBucket,
}

impl World {
    async fn new() -> Self {
        Self {
            node: LoneNode::start(Service::new(options())).await,
            bucket: TestBucket::start().await,
        }
    }

    async fn write(&self, sql: &str) {
        let node = &self.node.node;
        let write = node.stamp(vec![Statement::new(sql)], Kind::Execute, true);
        let reply = node.write(write, PATIENCE).await.unwrap();
        assert!(reply.error.is_none(), "{reply:?}");
    }

    fn start(&self, members: &str) -> StoppableTask {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = format!(
            r#"{{"type": "s3", "interval": "10ms", "timeout": "1s", {members} "sub": {}}}"#,
            self.bucket.sub("db/main.sqlite")
        );
        std::fs::write(file.path(), text).unwrap();
        let uploader = Uploader::new(AutoBackup::read(file.path()).unwrap(), self.node.service.clone());
        StoppableTask::start(|stop| uploader.run(stop))
    }

    fn count(&self, name: &str) -> u64 {
        let all = self.node.service.counters().uploader.all();
        all.into_iter().find(|(known, _)| *known == name).unwrap().1
    }

    /// Waits until a counter has grown by two since now: a whole look has passed then.
    async fn until_more(&self, name: &str) {
        let before = self.count(name);
        self.until(|| self.count(name) > before + 1).await;
    }

    async fn until(&self, holds: impl Fn() -> bool) {
        let mut pace = tokio::time::interval(PACE);
        let waited = tokio::time::timeout(PATIENCE, async {
            while !holds() {
                pace.tick().await;
            }
        });
        let uploader = self.node.service.counters().uploader.all();
        waited
            .await
            .unwrap_or_else(|_| panic!("{uploader:?} {:?}", self.node.service.auto_backup().read()));
    }

    fn object(&self) -> Option<Object> {
        self.bucket.object("db/main.sqlite")
    }
}

/// A backup that a cluster has made whose id is 1.
fn of_another_cluster() -> Object {
    Object {
        bytes: b"another database".to_vec(),
        metadata: vec![
            ("x-amz-meta-x-rqlite-auto-backup-id".to_owned(), "7".to_owned()),
            ("x-amz-meta-quorlite-revision".to_owned(), "1-2-3".to_owned()),
        ],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_content_is_sent_once_whoever_has_sent_it() {
    let world = World::new().await;
    let running = world.start(r#""no_compress": true,"#);
    world.until_more("num_uploads_skipped").await;
    assert!(world.object().is_none(), "an empty database takes no backup's place");

    world.write("CREATE TABLE t(v)").await;
    world.until(|| world.object().is_some()).await;
    world.until_more("num_uploads_skipped").await;
    assert!(world.object().unwrap().bytes.starts_with(b"SQLite format 3\0"));
    assert_eq!(world.count("num_uploads_ok"), 1);
    let told = world.node.service.auto_backup().read().unwrap();
    assert_eq!(told.last.unwrap().index, world.node.node.applied());
    running.stop().await;

    // As after a restart, or on the next leader: the bucket says that it has this content, also after entries without effect.
    let running = world.start(r#""no_compress": true,"#);
    world.until_more("num_uploads_skipped_id").await;
    world.node.node.verify(PATIENCE).await.unwrap();
    world.until_more("num_uploads_skipped_id").await;
    assert_eq!(world.count("num_uploads_ok"), 1);

    world.write("INSERT INTO t VALUES(1)").await;
    world.until(|| world.count("num_uploads_ok") == 2).await;
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plain_backup_does_not_do_once_there_is_a_key() {
    let world = World::new().await;
    world.write("CREATE TABLE t(v)").await;
    let running = world.start("");
    world.until(|| world.count("num_uploads_ok") == 1).await;
    running.stop().await;
    let keys = tempfile::tempdir().unwrap();
    let key = keys.path().join("backup.key");
    crate::encryption::create_key_file(&key).unwrap();
    let member = format!(r#""key_file": "{}","#, key.display());
    let running = world.start(&member);
    world.until(|| world.count("num_uploads_ok") == 2).await;
    assert!(world.object().unwrap().bytes.starts_with(b"age-encryption.org/v1\n"));
    running.stop().await;
    let running = world.start(&member);
    world.until_more("num_uploads_skipped_id").await;
    assert_eq!(world.count("num_uploads_ok"), 2);
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_rqlite_made_is_not_taken_for_this_content() {
    let world = World::new().await;
    world.write("CREATE TABLE t(v)").await;
    let index = world.node.node.applied().to_string();
    let of_rqlite = Object {
        bytes: b"another database".to_vec(),
        metadata: vec![("x-amz-meta-x-rqlite-auto-backup-id".to_owned(), index)],
    };
    world.bucket.put("db/main.sqlite", of_rqlite);
    let running = world.start("");
    world.until(|| world.count("num_uploads_ok") == 1).await;
    assert!(world.object().unwrap().bytes.starts_with(&[0x1f, 0x8b]));
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_cluster_with_the_same_place_is_told() {
    let world = World::new().await;
    world.write("CREATE TABLE t(v)").await;
    let running = world.start(r#""timestamp": true, "keep_last": 1,"#);
    // Also the removal of old ones has passed then.
    world.until_more("num_uploads_skipped").await;
    let name = "db/99990101000000_main.sqlite";
    world.bucket.put(name, of_another_cluster());
    let error = || world.node.service.auto_backup().read().unwrap().error;
    assert_eq!(error(), None);
    world.write("INSERT INTO t VALUES(1)").await;
    world.until(|| world.count("num_uploads_ok") == 2).await;
    world
        .until(|| error().is_some_and(|error| error.contains("a name of its own")))
        .await;
    running.stop().await;
    // Whose the surplus would be is not known.
    assert_eq!(world.count("num_removed"), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_that_fails_keeps_what_it_has_and_gets_the_next_backup_later() {
    let world = World::new().await;
    world.write("CREATE TABLE t(v)").await;
    let running = world.start(r#""no_compress": true,"#);
    world.until(|| world.object().is_some()).await;
    let mut before = world.object();
    for (fault, told) in [
        (Fault::Status(500), "Broken: as the test wants it"),
        (Fault::Status(403), "access denied"),
        (Fault::Silence, "timed out"),
        (Fault::Cut, "main.sqlite"),
    ] {
        // Beyond the first part: the fault comes in the middle.
        world.bucket.fail(Some(fault), 1);
        let failed = world.count("num_uploads_fail");
        world.write("INSERT INTO t VALUES(randomblob(20000000))").await;
        world.until(|| world.count("num_uploads_fail") > failed).await;
        let error = || world.node.service.auto_backup().read().unwrap().error;
        world.until(|| error().is_some_and(|error| error.contains(told))).await;
        assert!(world.object() == before, "{fault:?}");
        world.bucket.fail(None, 0);
        world.until(|| world.object() != before && error().is_none()).await;
        assert!(world.object().unwrap().bytes.len() > 20_000_000);
        before = world.object();
        world.write("DELETE FROM t").await;
        world.until(|| world.object() != before).await;
        before = world.object();
    }
    running.stop().await;
    assert_eq!(world.bucket.unfinished(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn dated_backups_stay_as_long_as_they_are_to() {
    let world = World::new().await;
    for name in [
        "20200101000000_main.sqlite",
        "20200102000000_main.sqlite",
        "20200101000000_mine",
    ] {
        world.bucket.put(&format!("db/{name}"), Object::default());
    }
    world.write("CREATE TABLE t(v)").await;
    let running = world.start(r#""timestamp": true, "keep_last": 2, "vacuum": true,"#);
    world.until(|| world.count("num_removed") == 1).await;
    running.stop().await;
    let names = world.bucket.names();
    assert_eq!(names[..2], ["db/20200101000000_mine", "db/20200102000000_main.sqlite"]);
    assert!(names.len() == 3 && names[2].ends_with("_main.sqlite"), "{names:?}");

    let running = world.start(r#""timestamp": true,"#);
    world.until_more("num_uploads_skipped_id").await;
    running.stop().await;
    assert_eq!(world.bucket.names(), names);
}

#[tokio::test(flavor = "multi_thread")]
async fn old_backups_of_another_cluster_stay() {
    let world = World::new().await;
    let theirs = ["db/20200101000000_main.sqlite", "db/20200102000000_main.sqlite"];
    for name in theirs {
        world.bucket.put(name, of_another_cluster());
    }
    world.write("CREATE TABLE t(v)").await;
    let running = world.start(r#""timestamp": true, "keep_last": 1,"#);
    world.until_more("num_uploads_skipped").await;
    assert_eq!(world.count("num_removed"), 0);
    // The name has the second in it.
    let first = world.bucket.names().pop().unwrap();
    while world.bucket.names().last() == Some(&first) {
        let made = world.count("num_uploads_ok");
        world.write("INSERT INTO t VALUES(1)").await;
        world.until(|| world.count("num_uploads_ok") > made).await;
    }
    world.until(|| world.count("num_removed") == 1).await;
    running.stop().await;
    let names = world.bucket.names();
    assert!(names[..2] == theirs && names.len() == 3, "{names:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_under_way_is_given_up_when_the_node_stops() {
    let world = World::new().await;
    world.write("CREATE TABLE t AS SELECT randomblob(30000000)").await;
    world.bucket.fail(Some(Fault::Silence), 1);
    let running = world.start(r#""no_compress": true,"#);
    world.until(|| world.bucket.begun() == 1).await;
    running.stop().await;
    assert_eq!((world.bucket.unfinished(), world.object()), (0, None));
}

#[tokio::test]
async fn who_leads_no_more_puts_nothing_there() {
    for leads in [true, false] {
        let body = Box::pin(stream::iter([Ok("whole".into())]));
        let sent: Vec<_> = while_leading(body, move || leads).collect().await;
        assert!(sent[0].is_ok());
        assert_eq!(sent.get(1).is_some_and(Result::is_err), !leads);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_backup_does_not_destroy_that_of_a_lost_cluster() {
    let world = World::new().await;
    world.bucket.put("db/main.sqlite", of_another_cluster());
    world.write("CREATE TABLE migrations(v)").await;
    let running = world.start("");
    world.until(|| world.count("num_uploads_ok") == 1).await;
    running.stop().await;
    let kept = world.bucket.object("db/main.sqlite.replaced-7").unwrap();
    assert_eq!(kept.bytes, of_another_cluster().bytes);
}
