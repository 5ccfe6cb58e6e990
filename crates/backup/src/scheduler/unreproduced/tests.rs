//! Tests the extra backup on a cluster in virtual time, with a statement that has another result in every database.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use common::responses::undo::UndoReport;
use fake_bucket::StoppableTask;
use mutation::differences::DifferenceSource;
use protocol::request::{RequestKind, Statement};
use service::testing::cluster::InlineCluster;
use service::testing::{TEST_TIMEOUT, test_options};
use service::{Caller, ServiceOptions};
use store::Node;
use store::member::Leadership;
use store::problems::ProblemKind;
use tempfile::TempDir;
use test_wait::{Wait, wait_for, wait_until};
use tokio::time::{Instant, sleep};

use crate::catalog::CorruptObjects;
use crate::names::{BackupKind, Trust};
use crate::reports::{Progress, RestoreRequest};
use crate::scheduler::Scheduler;
use crate::{AutoBackup, Backups, Offline, UndoOptions, UndoRequest};

/// Only its row hash differs.
const DIFFERING_WRITE: &str = "INSERT INTO t VALUES(random()) -- differs";

/// Its effect hash differs too. An undo compares no row hashes.
const DIFFERING_ID: &str = "INSERT INTO t(rowid) VALUES(abs(random() / 2)) -- differs";

const CONTINUOUS: &str = r#""continuous": true, "delay": "100ms","#;

/// Replaces the hour between two extra backups.
const INTERVAL: Duration = Duration::from_secs(60);

/// Gives the marked statements other random numbers in each database, including the database of a replay.
struct SeedPerDatabase;

impl DifferenceSource for SeedPerDatabase {
    fn seed_for(&self, path: &Path, sql: &str) -> Option<u64> {
        let mut hasher = DefaultHasher::new();
        path.hash(&mut hasher);
        sql.ends_with("-- differs").then(|| hasher.finish())
    }

    fn on_reopen(&self, _: &Path) {}
}

/// The scheduler of one node.
struct RunningScheduler {
    backups: Backups,
    task: StoppableTask,
}

/// Three voters that store their backups in one directory.
struct BackedUpCluster {
    nodes: InlineCluster,
    schedulers: BTreeMap<&'static str, RunningScheduler>,
    dir: TempDir,
}

fn caller() -> Caller {
    Caller::internal(TEST_TIMEOUT)
}

fn at(index: u64) -> RestoreRequest {
    RestoreRequest {
        at: index.to_string(),
        ..RestoreRequest::default()
    }
}

impl BackedUpCluster {
    /// Forms a cluster with the table `t` and one requested backup. `fields` are added to the backup configuration.
    async fn start(fields: &str) -> Self {
        mutation::differences::install(Arc::new(SeedPerDatabase));
        let dir = tempfile::tempdir().unwrap();
        let sub = serde_json::json!({"dir": dir.path().join("backups"), "name": "main.gz"});
        let config = format!(r#"{{"type": "file", "interval": "24h", {fields} "sub": {sub}}}"#);
        std::fs::write(dir.path().join("config.json"), config).unwrap();
        std::fs::create_dir(dir.path().join("backups")).unwrap();
        let options = ServiceOptions {
            takes_auto_backups: true,
            ..test_options()
        };
        let mut cluster = Self {
            nodes: Box::pin(InlineCluster::form(options)).await,
            schedulers: BTreeMap::new(),
            dir,
        };
        for name in ["a", "b", "c"] {
            cluster.start_scheduler(name);
        }
        cluster.write("CREATE TABLE t(v)").await;
        cluster.back_up().await;
        cluster
    }

    fn read_config(&self) -> AutoBackup {
        AutoBackup::read(&self.dir.path().join("config.json")).unwrap()
    }

    fn start_scheduler(&mut self, name: &'static str) {
        let mut config = self.read_config();
        config.limits.unreproduced_backup_interval = INTERVAL;
        let service = self.nodes.service(name);
        let backups = Backups::new(Some(&config), service.clone());
        let scheduler = Scheduler::new(config, service, backups.status().clone(), SystemTime::now());
        let task = StoppableTask::start(|stop| scheduler.run(stop));
        self.schedulers.insert(name, RunningScheduler { backups, task });
    }

    async fn stop(&mut self, name: &str) {
        self.nodes.stop(name).await;
        self.schedulers.remove(name).unwrap().task.stop().await;
    }

    fn list_nodes(&self) -> Vec<Node> {
        Vec::from_iter(
            self.schedulers
                .keys()
                .map(|name| self.nodes.service(name).node().clone()),
        )
    }

    async fn leader(&self) -> Node {
        let is_leader = |node: &Node| node.is_leader(Leadership::Current) && node.is_ready();
        wait_for("a leader", || self.list_nodes().into_iter().find(is_leader)).await
    }

    async fn backups(&self) -> &Backups {
        &self.schedulers[self.leader().await.peer().name.as_str()].backups
    }

    /// Executes `sql`, and returns its log index.
    async fn write(&self, sql: &str) -> u64 {
        let leader = self.leader().await;
        let writer = leader.writer();
        let wait = Wait::start();
        let reply = loop {
            let write = writer.stamp(vec![Statement::new(sql)], RequestKind::Execute, false);
            match writer.write(write, TEST_TIMEOUT).await {
                // The leader learns of finished copies in its next round of health reports.
                Err(store::Error::QuorumBlocked) => wait.pause("a quorum").await,
                result => break result.unwrap(),
            }
        };
        assert!(reply.error.is_none(), "{reply:?}");
        reply.index
    }

    /// Like [`Self::write`], and waits until the blocked followers have copied the leader.
    async fn write_differing_entry(&self) -> u64 {
        let index = self.write(DIFFERING_WRITE).await;
        self.wait_until_applied(index).await;
        index
    }

    async fn wait_until_applied(&self, index: u64) {
        let has_applied = |node: &Node| node.applied() >= index && node.is_ready();
        wait_until("all nodes", || self.list_nodes().iter().all(has_applied)).await;
    }

    async fn write_and_archive(&self, sql: &str) -> u64 {
        let index = self.write(sql).await;
        let status = self.backups().await.status();
        let archived_index = || Some(status.current_state()?.archive?.index);
        wait_until("the log archive", || archived_index() >= Some(index)).await;
        index
    }

    async fn back_up(&self) {
        let backups = self.backups().await;
        backups.take_backup(&caller(), &Progress::default()).await.unwrap();
    }

    /// Returns the indexes of the stored backups of `kind`, apart from the empty database. None may be suspect.
    async fn list_backups(&self, kind: BackupKind) -> Vec<u64> {
        let repository = self.read_config().repository;
        let catalog = repository.read_catalog(&CorruptObjects::new()).await.unwrap();
        let mut indexes = Vec::new();
        for backup in &catalog.backups {
            assert_eq!(catalog.trust_of(backup), Trust::Trusted, "{backup:?}");
            if backup.kind == kind && !backup.is_initial() {
                indexes.push(backup.point.index);
            }
        }
        indexes
    }

    async fn wait_for_extra_backup(&self, index: u64) {
        let wait = Wait::start();
        while self.list_backups(BackupKind::Extra).await.into_iter().max() < Some(index) {
            wait.pause(format!("a backup of entry {index}")).await;
        }
    }

    /// Restores without a node, and returns the content hash.
    async fn restore(&self, request: &RestoreRequest) -> Result<u64, String> {
        let dir = tempfile::tempdir().unwrap();
        let repository = Offline::open(&self.dir.path().join("config.json")).unwrap();
        match repository
            .restore(request, dir.path(), Vec::new(), &Progress::default())
            .await
        {
            Ok(restored) => Ok(restored.replay.content_hash().unwrap()),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn preview_undo(&self, index: u64) -> Result<UndoReport, service::Error> {
        let request = UndoRequest {
            entries: vec![index.to_string()],
            options: UndoOptions::default(),
            is_confirmed: false,
        };
        let backups = self.backups().await;
        backups.preview_undo(&caller(), &request, &Progress::default()).await
    }

    /// Asserts that a restore and a drill reach the leader's state, and that no node reports otherwise.
    async fn assert_newest_is_restorable(&self) {
        let newest = RestoreRequest::default();
        let content = self.leader().await.integrity().content_hash().await.unwrap();
        assert_eq!(self.restore(&newest).await, Ok(content.hash));
        let backups = self.backups().await;
        let drill = backups.run_drill(&caller(), &newest, &Progress::default()).await;
        assert_eq!(drill.unwrap().problem, None);
        for node in self.list_nodes() {
            let mut problems = node.monitor().problems().list();
            problems.retain(|problem| problem.name.starts_with("backup_") || problem.name.starts_with("archive_"));
            assert!(problems.is_empty(), "{problems:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn newest_state_is_restorable_although_a_replay_cannot_reproduce_an_entry() {
    let cluster = BackedUpCluster::start(CONTINUOUS).await;
    let earlier = cluster.write_and_archive("INSERT INTO t VALUES(1)").await;
    let differing = cluster.write(DIFFERING_ID).await;
    cluster.wait_until_applied(differing).await;
    cluster.wait_for_extra_backup(differing).await;
    let later = cluster.write_and_archive("INSERT INTO t VALUES(2)").await;
    cluster.assert_newest_is_restorable().await;
    cluster.preview_undo(later).await.unwrap();

    let refusal = cluster.preview_undo(earlier).await.unwrap_err().to_string();
    assert!(
        refusal.contains("--before ENTRY") && !refusal.contains("--force"),
        "{refusal}"
    );
    cluster.restore(&at(earlier)).await.unwrap();

    sleep(INTERVAL + Duration::from_secs(5)).await;
    assert_eq!(cluster.list_backups(BackupKind::Extra).await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn advice_of_a_rejected_restore_works() {
    let cluster = BackedUpCluster::start(CONTINUOUS).await;
    cluster
        .wait_for_extra_backup(cluster.write_differing_entry().await)
        .await;
    // The backup of this entry is deferred.
    let differing = cluster.write_differing_entry().await;
    cluster.write_and_archive("INSERT INTO t VALUES(1)").await;
    let leader = cluster.leader().await;
    let is_reported = || {
        let mut problems = leader.monitor().problems().list().into_iter();
        problems.any(|problem| problem.name == ProblemKind::BackupUnrestorable.name())
    };
    wait_until("the problem", is_reported).await;
    let refusal = cluster.restore(&RestoreRequest::default()).await.unwrap_err();
    let intact = differing - 1;
    for advice in [
        &format!("intact up to entry {intact},"),
        "--force",
        "quorlite backup now",
    ] {
        assert!(refusal.contains(advice), "{refusal}");
    }
    cluster.restore(&at(intact)).await.unwrap();
    let forced = RestoreRequest {
        is_forced: true,
        ..RestoreRequest::default()
    };
    cluster.restore(&forced).await.unwrap();
    cluster.back_up().await;
    wait_until("the end of the problem", || !is_reported()).await;
    cluster.assert_newest_is_restorable().await;
}

#[tokio::test(start_paused = true)]
async fn newest_state_is_restorable_after_an_override() {
    let mut cluster = BackedUpCluster::start(CONTINUOUS).await;
    let differing = cluster.write(DIFFERING_WRITE).await;
    cluster.stop("a").await;
    let is_blocked = |node: &Node| node.status().blocked_entry.is_some();
    wait_until("blocked voters", || cluster.list_nodes().iter().all(is_blocked)).await;
    for name in ["b", "c"] {
        cluster.stop(name).await;
    }
    cluster.nodes.recover("b").await;
    cluster.start_scheduler("b");
    cluster.wait_until_applied(differing).await;
    let leader = cluster.leader().await;
    wait_until("the problem", || {
        let problems = leader.monitor().problems().list();
        problems
            .iter()
            .any(|problem| problem.name == ProblemKind::CommitNotReproduced.name())
    })
    .await;
    cluster.wait_for_extra_backup(differing).await;
    let later = cluster.write_and_archive("INSERT INTO t VALUES(1)").await;
    cluster.assert_newest_is_restorable().await;
    cluster.preview_undo(later).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn deferred_backup_survives_a_rolling_restart() {
    let mut cluster = BackedUpCluster::start("").await;
    cluster
        .wait_for_extra_backup(cluster.write_differing_entry().await)
        .await;
    let differing = cluster.write_differing_entry().await;
    for name in ["c", "b", "a"] {
        // The nodes exchange their reports.
        sleep(Duration::from_secs(5)).await;
        let leader = cluster.leader().await;
        if leader.peer().name == name {
            leader.handover().transfer_leadership(None, TEST_TIMEOUT).await.unwrap();
        }
        cluster.stop(name).await;
        cluster.nodes.start(name).await;
        cluster.start_scheduler(name);
        cluster.wait_until_applied(differing).await;
    }
    // The new leader has had time to read the catalog, which shows that the backup is not allowed yet.
    sleep(Duration::from_secs(5)).await;
    assert_eq!(cluster.list_backups(BackupKind::Extra).await.len(), 1);
    cluster.wait_for_extra_backup(differing).await;
    cluster.assert_newest_is_restorable().await;
}

#[tokio::test(start_paused = true)]
async fn extra_backups_do_not_count_toward_keep_last_but_expire_with_the_others() {
    let cluster = BackedUpCluster::start(r#""timestamp": true, "keep_last": 2,"#).await;
    cluster.write("INSERT INTO t VALUES(1)").await;
    cluster.back_up().await;
    let requested = cluster.list_backups(BackupKind::Requested).await;
    assert_eq!(requested.len(), 2);

    let started = Instant::now();
    for _ in 0..2 {
        cluster
            .wait_for_extra_backup(cluster.write_differing_entry().await)
            .await;
    }
    assert!(started.elapsed() >= INTERVAL);
    for (extra_count, has_oldest) in [(2, true), (2, false), (0, false)] {
        // The deletions follow the upload.
        sleep(Duration::from_secs(2)).await;
        let kept = cluster.list_backups(BackupKind::Requested).await;
        assert_eq!((kept.len(), kept.contains(&requested[0])), (2, has_oldest));
        assert_eq!(cluster.list_backups(BackupKind::Extra).await.len(), extra_count);
        cluster.write("INSERT INTO t VALUES(1)").await;
        cluster.back_up().await;
    }
}
