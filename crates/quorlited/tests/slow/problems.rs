//! Causes each problem that needs a whole server, and checks that it appears and then disappears after the repair.
//! `crates/store/tests/store/problems.rs` does the same for the store's problems, in virtual time.
//!
//! The scenarios mostly wait, so they run concurrently.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use fake_bucket::{Fault, TestBucket};
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use hyper::Method;
use launcher::{Addresses, TestServer};
use rcgen::{CertificateParams, KeyPair};
use serde_json::{Value, json};
use store::problems::ProblemKind;
use test_wait::Wait;
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::Instant;

use crate::auto_backup::write_backup_config;
use crate::changes::{TestWebhook, WebhookMode};
use crate::discovery::stores::FakeKvStore;
use crate::support::cluster::TestCluster;
use crate::support::server::{temp_data_dir, write_users_file};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

const DAY: Duration = Duration::from_hours(24);

/// Must never appear in a problem, or in the log line about a problem.
const SECRET: &str = "hunter2";

const CREATE_TABLE: &str = r#"["CREATE TABLE t(v)", "INSERT INTO t VALUES(1)"]"#;

/// A query that runs until it is canceled.
const ENDLESS_QUERY: &str = "WITH RECURSIVE c(x) AS (SELECT 'hunter2' UNION ALL SELECT x FROM c) SELECT max(x) FROM c";

type Scenario = fn(Expected) -> LocalBoxFuture<'static, ()>;

#[rustfmt::skip]
const SCENARIOS: &[(ProblemKind, Scenario)] = &[
    (ProblemKind::VoterDataLost, |it| lose_two_volumes(it).boxed_local()),
    (ProblemKind::CalledByOtherCluster, |it| start_first_node_without_its_disk(it).boxed_local()),
    (ProblemKind::CalledByOtherCluster, |it| reuse_address_after_a_join(it).boxed_local()),
    (ProblemKind::NotJoined, |it| bootstrap_without_peer(it).boxed_local()),
    (ProblemKind::NotJoined, |it| advertise_wrong_address(it).boxed_local()),
    (ProblemKind::NameResolutionFailing, |it| bootstrap_without_peer(it).boxed_local()),
    (ProblemKind::NodeRemoved, |it| remove_node(it).boxed_local()),
    (ProblemKind::BackupFailing, |it| fail_uploads(it, r#""interval": "1s","#, Fault::Hang).boxed_local()),
    (ProblemKind::BackupFailing, |it| misspell_key_file(it).boxed_local()),
    (ProblemKind::BackupFailing, |it| unmount_idle_backup_directory(it).boxed_local()),
    (ProblemKind::BackupOverdue, |it| fail_uploads(it, r#""interval": "1s","#, Fault::Status(403)).boxed_local()),
    (ProblemKind::BackupOverdue, |it| block_backup_directory(it).boxed_local()),
    (ProblemKind::BackupConflict, |it| share_backup_location(it).boxed_local()),
    (ProblemKind::BackupUnrestorable, |it| corrupt_backup(it).boxed_local()),
    (ProblemKind::BackupDestinationsDiffer, |it| omit_backup_flag(it).boxed_local()),
    (ProblemKind::BackupDestinationsDiffer, |it| use_local_backup_directories(it).boxed_local()),
    (ProblemKind::BackupDeletionFailing, |it| deny_deletions(it).boxed_local()),
    (ProblemKind::BackupSettingIgnored, |it| add_unknown_backup_field(it).boxed_local()),
    (ProblemKind::ArchiveFailing, |it| fail_uploads(it, r#""interval": "24h", "continuous": true,"#, Fault::Hang).boxed_local()),
    (ProblemKind::ArchiveWaiting, |it| hang_backup_after_gap(it).boxed_local()),
    (ProblemKind::RestoreStalled, |it| hang_restore(it).boxed_local()),
    (ProblemKind::WalPinned, |it| pin_wal(it).boxed_local()),
    (ProblemKind::LongWrite, |it| run_endless_write(it).boxed_local()),
    (ProblemKind::LongWrite, |it| load_endless_script(it).boxed_local()),
    (ProblemKind::QueuedWritesStalled, |it| queue_write_without_leader(it).boxed_local()),
    (ProblemKind::QueuedWritesDropped, |it| queue_endless_write(it).boxed_local()),
    (ProblemKind::CdcDeliveryFailing, |it| hang_webhook(it).boxed_local()),
    (ProblemKind::CdcChangesDropped, |it| drop_changes(it).boxed_local()),
    (ProblemKind::DiscoveryFailing, |it| hang_consul(it).boxed_local()),
    (ProblemKind::ForeignKeysFlagIgnored, |it| add_foreign_keys_flag_in_a_cluster(it).boxed_local()),
    (ProblemKind::UsersFileInvalid, |it| break_users_file(it).boxed_local()),
    (ProblemKind::NodeCaMissing, |it| omit_node_ca(it).boxed_local()),
    (ProblemKind::CertificateExpiring, |it| expire_certificate(it, SystemTime::now() + DAY, "raft port expires in 23 hours").boxed_local()),
    (ProblemKind::CertificateExpired, |it| expire_certificate(it, UNIX_EPOCH + 10_957 * DAY, "has expired (not valid after 2000-01-01T00:00:00Z)").boxed_local()),
];

/// The kind of problem that a scenario causes.
#[derive(Clone, Copy)]
struct Expected(ProblemKind);

impl Expected {
    /// Asserts that `node` lists, exports and logs the problem, with `text` in its description. Returns the problem.
    async fn assert_appears(self, node: &TestServer, text: &str) -> Value {
        let name = self.0.name();
        let has_text = |problem: &Value| problem["description"].as_str().unwrap().contains(text);
        let is_logged = |line: &str| line.contains("WARN") && line.contains(&format!("name={name} "));
        let is_text_logged = || node.log().lines().any(|line| is_logged(line) && line.contains(text));
        let is_reported = |found: &[Value]| found.iter().any(has_text) && is_text_logged();
        let problem = self
            .wait_until(node, is_reported)
            .await
            .into_iter()
            .find(has_text)
            .unwrap();
        let series = format!(
            r#"quorlite_problem{{name="{name}",severity="{}""#,
            self.0.severity().name()
        );
        // On a saturated machine, a slow step before the fault can start and end the same problem.
        node.wait_for("/metrics", |response| response.body.contains(&series))
            .await;
        let log = node.log();
        let logged = Vec::from_iter(log.lines().filter(|line| is_logged(line))).join("\n");
        assert!(!logged.contains(SECRET), "{logged}");
        assert!(!problem.to_string().contains(SECRET), "{problem}");
        problem
    }

    async fn assert_disappears(self, node: &TestServer) {
        self.wait_until(node, <[Value]>::is_empty).await;
    }

    /// Waits until the listed problems of this kind satisfy `condition`, and returns them.
    async fn wait_until(self, node: &TestServer, condition: impl Fn(&[Value]) -> bool) -> Vec<Value> {
        let wait = Wait::start();
        loop {
            // All scenarios poll at the same time, and a problem takes seconds to appear.
            tokio::time::sleep(POLL_INTERVAL).await;
            wait.pause(format!("a change of {:?}", self.0)).await;
            let Ok(response) = node.try_send(Method::GET, "/quorlite/problems", &[], "").await else {
                continue;
            };
            let mut problems = response.json()["problems"].as_array().unwrap().clone();
            problems.retain(|problem| problem["name"] == self.0.name());
            if condition(&problems) {
                return problems;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_problem_appears_and_disappears_after_the_repair() {
    join_all(SCENARIOS.iter().map(|(kind, scenario)| scenario(Expected(*kind)))).await;
}

#[tokio::test]
async fn bootstrap_timeout_interrupts_a_lookup_that_hangs() {
    let silent_server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = silent_server.local_addr().unwrap();
    let config = json!({"name": "nodes.test", "server": address}).to_string();
    let args = [
        "-disco-mode=dns",
        "-disco-config",
        &config,
        "-bootstrap-expect=3",
        "-bootstrap-expect-timeout=1s",
    ];
    let (_temp_dir, dir) = temp_data_dir();
    let mut node = TestServer::spawn(&dir, &Addresses::free(), &args);
    assert_eq!(node.wait_for_exit().await.code(), Some(1));
    // A lookup that had run to its own timeout would have provided another reason.
    let expected = format!("within 1 s: no response from DNS name nodes.test at {address}");
    assert!(node.log().contains(&expected), "{}", node.log());
}

/// A port that leaves its connections without a response until [`Self::forward_to`] is called.
struct SilentPort {
    listener: TcpListener,
    address: String,
}

impl SilentPort {
    async fn bind() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        Self { listener, address }
    }

    fn forward_to(self, target: String) {
        tokio::spawn(async move {
            while let Ok((mut near, _)) = self.listener.accept().await {
                let Ok(mut far) = TcpStream::connect(&target).await else {
                    return;
                };
                tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
            }
        });
    }
}

/// Kills `node`, and returns its addresses.
async fn kill(mut node: TestServer) -> Addresses {
    node.send_signal("KILL");
    node.wait_for_exit().await;
    Addresses {
        http: node.http.clone(),
        raft: node.raft.clone(),
    }
}

async fn lose_two_volumes(expected: Expected) {
    let mut cluster = TestCluster::form().await;
    let survivor = cluster.nodes.remove(0);
    let addresses = join_all(cluster.nodes.drain(..).map(kill)).await;
    // Like the join of an empty node, this request appends a removal that cannot be committed, unless the survivor has
    // already stepped down. The diagnosis must be the same in both cases.
    let removal = survivor.try_send(Method::DELETE, "/remove?force", &[], r#"{"id":"n3"}"#);
    let _ = removal.await;
    let mut empty_nodes = Vec::new();
    for (name, addresses) in ["n2", "n3"].into_iter().zip(&addresses) {
        let (temp_dir, dir) = temp_data_dir();
        let args = ["-node-id", name, "-join", &survivor.raft, "-join-attempts", "1000"];
        empty_nodes.push((TestServer::spawn(&dir, addresses, &args), temp_dir));
    }
    // The problem is logged only when it starts, which can be before the second empty node has been found.
    expected.assert_appears(&survivor, "this cluster's data").await;
    let counts_both = |found: &[Value]| json!(found).to_string().contains("2 of 3 voters");
    let problem = expected.wait_until(&survivor, counts_both).await.remove(0);
    assert!(problem.to_string().contains(&addresses[1].raft), "{problem}");
    assert!(
        problem["description"]
            .as_str()
            .unwrap()
            .contains("quorlited recover --single-node")
    );
    let all = survivor.get("/quorlite/problems").await;
    assert_eq!(all.json()["status"], "critical");
    assert!(!all.body.contains("-join"), "{}", all.body);
    kill(empty_nodes.remove(0).0).await;
    let _restored = TestServer::spawn(&cluster.dir(1), &addresses[0], &["-node-id", "n2"]);
    expected.assert_disappears(&survivor).await;
}

async fn start_first_node_without_its_disk(expected: Expected) {
    let mut cluster = TestCluster::form().await;
    let addresses = kill(cluster.nodes.remove(0)).await;
    let (_temp_dir, mount_point) = temp_data_dir();
    let start = async || {
        let node = TestServer::spawn(&mount_point, &addresses, &["-node-id", "n1"]);
        node.wait_ready().await;
        node
    };
    let node = start().await;
    expected.assert_appears(&node, "rejects writes").await;
    node.stop().await;
    let node = start().await;
    let rejected = node.post("/db/execute", CREATE_TABLE).await;
    assert!(rejected.body.contains("mount the disk"), "{}", rejected.body);
    expected
        .assert_appears(&node, "remove the node from that cluster")
        .await;
    // Stopping the other cluster ends its calls, as a removal does.
    join_all(cluster.nodes.drain(..).map(kill)).await;
    expected.assert_disappears(&node).await;
    let written = node.post_text("/db/execute", CREATE_TABLE).await;
    assert!(!written.contains("error"), "{written}");
}

/// A node that has had another member keeps accepting writes.
async fn reuse_address_after_a_join(expected: Expected) {
    let dirs = [(); 4].map(|()| temp_data_dir());
    let start_replica = async |dir: &Path, leader: &TestServer| {
        TestServer::start(dir, &["-node-id=replica", "-raft-non-voter", "-join", &leader.raft]).await
    };
    let other = TestServer::start(&dirs[0].1, &[]).await;
    let addresses = kill(start_replica(&dirs[1].1, &other).await).await;
    other.send_signal("STOP");
    let node = TestServer::spawn(&dirs[2].1, &addresses, &[]);
    node.wait_ready().await;
    kill(start_replica(&dirs[3].1, &node).await).await;
    let removed = node.send(Method::DELETE, "/remove", &[], r#"{"id":"replica"}"#).await;
    assert_eq!(removed.status, 200, "{}", removed.body);
    other.send_signal("CONT");
    expected
        .assert_appears(&node, "has a member at this node's address")
        .await;
    let written = node.post_text("/db/execute", CREATE_TABLE).await;
    assert!(!written.contains("error"), "{written}");
    let removed = other.send(Method::DELETE, "/remove", &[], r#"{"id":"replica"}"#).await;
    assert_eq!(removed.status, 200, "{}", removed.body);
    expected.assert_disappears(&node).await;
}

/// Writes an `-auto-backup` file with the additional `fields` for the directory `backups`, and returns its path.
fn write_directory_config(backups: &Path, fields: &str) -> String {
    let path = backups.with_extension("json");
    let sub = json!({"dir": backups, "name": "db.gz"});
    std::fs::write(
        &path,
        format!(r#"{{"type": "file", "interval": "24h", {fields} "sub": {sub}}}"#),
    )
    .unwrap();
    path.to_str().unwrap().to_owned()
}

async fn misspell_key_file(expected: Expected) {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_directory_config(&temp_dir.path().join("backups"), r#""keyfile": "backup.key","#);
    let node = TestServer::start(&dir, &["-auto-backup", &config]).await;
    expected.assert_appears(&node, "`keyfile` is an unknown field").await;
}

async fn add_unknown_backup_field(expected: Expected) {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_directory_config(&temp_dir.path().join("backups"), r#""storage_class": "COLD","#);
    let node = TestServer::start(&dir, &["-auto-backup", &config]).await;
    expected.assert_appears(&node, "`storage_class`").await;
}

async fn unmount_idle_backup_directory(expected: Expected) {
    let (temp_dir, dir) = temp_data_dir();
    let [backups, disk] = ["backups", "disk"].map(|name| temp_dir.path().join(name));
    let node = TestServer::start(&dir, &["-auto-backup", &write_directory_config(&backups, "")]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    node.post_text("/quorlite/backups", "").await;
    std::fs::rename(&backups, &disk).unwrap();
    expected.assert_appears(&node, "mkdir -p").await;
    std::fs::rename(&disk, &backups).unwrap();
    expected.assert_disappears(&node).await;
}

async fn bootstrap_without_peer(expected: Expected) {
    const UNKNOWN_HOST: &str = "no.such.host.invalid:4002";
    let addresses = [Addresses::free(), Addresses::free()];
    let join = format!("{},{},{UNKNOWN_HOST}", addresses[0].raft, addresses[1].raft);
    let args = [
        "-bootstrap-expect",
        "2",
        "-join",
        &join,
        "-bootstrap-expect-timeout",
        "10m",
    ];
    let dirs = [temp_data_dir(), temp_data_dir()];
    let first = TestServer::spawn(&dirs[0].1, &addresses[0], &args);
    let text = if expected.0 == ProblemKind::NotJoined {
        &addresses[1].raft
    } else {
        UNKNOWN_HOST
    };
    expected.assert_appears(&first, text).await;
    let _second = TestServer::spawn(&dirs[1].1, &addresses[1], &args);
    expected.assert_disappears(&first).await;
}

async fn advertise_wrong_address(expected: Expected) {
    let dirs = [temp_data_dir(), temp_data_dir()];
    let leader = TestServer::start(&dirs[0].1, &[]).await;
    let port = SilentPort::bind().await;
    let args = ["-join", &leader.raft, "-raft-adv-addr", &port.address];
    let joiner = TestServer::spawn(&dirs[1].1, &Addresses::free(), &args);
    let problem = expected.assert_appears(&joiner, &port.address).await;
    assert!(
        problem["description"].as_str().unwrap().contains(&leader.raft),
        "{problem}"
    );
    port.forward_to(joiner.raft.clone());
    expected.assert_disappears(&joiner).await;
}

async fn remove_node(expected: Expected) {
    let mut cluster = TestCluster::form().await;
    let addresses = kill(cluster.nodes.remove(2)).await;
    let first = &cluster.nodes[0];
    let removed = first.send(Method::DELETE, "/remove", &[], r#"{"id":"n3"}"#).await;
    assert_eq!(removed.status, 200, "{}", removed.body);
    let node = TestServer::spawn(&cluster.dir(2), &addresses, &["-node-id", "n3"]);
    expected.assert_appears(&node, "restart it with -join").await;
    kill(node).await;
    let node = TestServer::spawn(&cluster.dir(2), &addresses, &["-node-id", "n3", "-join", &first.raft]);
    node.wait_ready().await;
    expected.assert_disappears(&node).await;
}

async fn fail_uploads(expected: Expected, fields: &str, fault: Fault) {
    let bucket = TestBucket::start().await;
    bucket.fail_uploads(Some(fault), 0);
    let (temp_dir, dir) = temp_data_dir();
    let config = write_backup_config(&temp_dir, &bucket, fields);
    let node = TestServer::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    expected.assert_appears(&node, &bucket.url).await;
    bucket.fail_uploads(None, 0);
    expected.assert_disappears(&node).await;
}

async fn block_backup_directory(expected: Expected) {
    let (temp_dir, dir) = temp_data_dir();
    let backup_dir = temp_dir.path().join("backups");
    let backup_path = backup_dir.join("main.sqlite");
    std::fs::create_dir(&backup_dir).unwrap();
    let sub = json!({"dir": backup_dir, "name": "main.sqlite"});
    let config = json!({"version": 1, "type": "file", "interval": "1s", "sub": sub});
    let config_path = temp_dir.path().join("backup.json");
    std::fs::write(&config_path, config.to_string()).unwrap();
    let node = TestServer::start(&dir, &["-auto-backup", config_path.to_str().unwrap()]).await;
    // Replace the directory with a file. A backup that is running may create the directory again in between.
    while std::fs::write(&backup_dir, "").is_err() {
        std::fs::remove_dir_all(&backup_dir).ok();
    }
    node.post_text("/db/execute", CREATE_TABLE).await;
    expected.assert_appears(&node, backup_path.to_str().unwrap()).await;
    std::fs::remove_file(&backup_dir).unwrap();
    std::fs::create_dir_all(&backup_dir).unwrap();
    expected.assert_disappears(&node).await;
}

/// Starts a node that backs up to `bucket`, and stores its first backup.
async fn start_with_backup(bucket: &TestBucket, fields: &str) -> (tempfile::TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let config = write_backup_config(&temp_dir, bucket, &format!(r#""interval": "24h", {fields}"#));
    let node = TestServer::start(&dir, &["-auto-backup", config.to_str().unwrap()]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    node.post("/quorlite/backups", "").await;
    (temp_dir, node)
}

async fn share_backup_location(expected: Expected) {
    let bucket = TestBucket::start().await;
    let (_other_dir, other) = start_with_backup(&bucket, "").await;
    let history = other.get("/quorlite/backups").await.json()["histories"][0]["id"].take();
    let history = history.as_str().unwrap();
    other.stop().await;
    let (_temp_dir, node) = start_with_backup(&bucket, "").await;
    let command = format!("quorlite backup retire {history}");
    expected.assert_appears(&node, &command).await;
    node.post(&format!("/quorlite/backups/retire?history={history}"), "")
        .await;
    expected.assert_disappears(&node).await;
}

async fn corrupt_backup(expected: Expected) {
    let bucket = TestBucket::start().await;
    let (_temp_dir, node) = start_with_backup(&bucket, "").await;
    for name in bucket.object_names().iter().filter(|name| name.contains("/data/")) {
        let mut object = bucket.object(name).unwrap();
        object.bytes.fill(0);
        bucket.put(name, object);
    }
    // Without this fault, an extra backup would end the problem at once.
    bucket.fail_uploads(Some(Fault::Status(403)), 0);
    node.post("/quorlite/backups/verify", "").await;
    expected.assert_appears(&node, "drill").await;
    bucket.fail_uploads(None, 0);
    expected.assert_disappears(&node).await;
}

async fn hang_backup_after_gap(expected: Expected) {
    let bucket = TestBucket::start().await;
    let (_temp_dir, node) = start_with_backup(&bucket, r#""continuous": true,"#).await;
    node.wait_for("/status?key=auto_backups.archive.recoverable_until", |response| {
        response.body.starts_with("\"20")
    })
    .await;
    bucket.limit_faults_to("/data/");
    bucket.fail_uploads(Some(Fault::Hang), 0);
    // The data of a boot is not in the log.
    node.post_bytes("/boot", node.download("/db/backup").await).await;
    expected.assert_appears(&node, "until a backup has been stored").await;
    bucket.fail_uploads(None, 0);
    expected.assert_disappears(&node).await;
}

async fn omit_backup_flag(expected: Expected) {
    let bucket = TestBucket::start().await;
    let (temp_dir, leader) = start_with_backup(&bucket, "").await;
    let dir = temp_dir.path().join("voter");
    let args = ["-node-id", "voter", "-join", &leader.raft];
    let voter = TestServer::start(&dir, &args).await;
    expected.assert_appears(&leader, "voter").await;
    leader.send(Method::DELETE, "/remove", &[], r#"{"id": "voter"}"#).await;
    expected.assert_disappears(&leader).await;
    drop(voter);
}

async fn use_local_backup_directories(expected: Expected) {
    let temp_dir = tempfile::tempdir().unwrap();
    let root = temp_dir.path();
    // This path leads to another directory in each process.
    let sub = json!({"dir": "/proc/self/cwd/backups", "name": "main.sqlite"});
    let config = json!({"version": 1, "type": "file", "interval": "24h", "sub": sub});
    std::fs::write(root.join("backup.json"), config.to_string()).unwrap();
    let start = async |name: &str, args: &[&str]| {
        let machine = root.join(name);
        std::fs::create_dir(&machine).unwrap();
        let args = [args, &["-node-id", name, "-auto-backup", "../backup.json"]].concat();
        TestServer::start_in_shell(
            &format!("cd '{}'", machine.display()),
            &[],
            &machine.join("data"),
            &args,
        )
        .await
    };
    let leader = start("first", &["-raft-leader-priority=1"]).await;
    let voter = start("second", &["-join", &leader.raft]).await;
    expected
        .assert_appears(&voter, "is not shared with the leader, first")
        .await;
    std::fs::remove_dir_all(root.join("second/backups")).unwrap();
    std::os::unix::fs::symlink(root.join("first/backups"), root.join("second/backups")).unwrap();
    expected.assert_disappears(&voter).await;
}

async fn deny_deletions(expected: Expected) {
    let bucket = TestBucket::start().await;
    let (_temp_dir, node) = start_with_backup(&bucket, r#""keep_last": 1,"#).await;
    let take_backup = async || {
        node.post_text("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#).await;
        node.post("/quorlite/backups", "").await;
    };
    bucket.deny_deletions(true);
    for _ in 0..3 {
        take_backup().await;
    }
    expected.assert_appears(&node, "main.sqlite").await;
    bucket.deny_deletions(false);
    take_backup().await;
    expected.assert_disappears(&node).await;
}

async fn hang_restore(expected: Expected) {
    let bucket = TestBucket::start().await;
    let port = SilentPort::bind().await;
    let bucket_address = bucket.url.trim_start_matches("http://");
    let (temp_dir, dir) = temp_data_dir();
    let path = write_backup_config(&temp_dir, &bucket, r#""continue_on_failure": true, "timeout": "10m","#);
    let config = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, config.replace(bucket_address, &port.address)).unwrap();
    let node = TestServer::spawn(&dir, &Addresses::free(), &["-auto-restore", path.to_str().unwrap()]);
    expected.assert_appears(&node, &port.address).await;
    node.wait_for("/quorlite/events", |response| response.body.contains(&port.address))
        .await;
    port.forward_to(bucket_address.to_owned());
    expected.assert_disappears(&node).await;
}

async fn pin_wal(expected: Expected) {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post("/db/execute", CREATE_TABLE).await;
    let reader = rusqlite::Connection::open(dir.join("db.sqlite")).unwrap();
    reader.execute_batch("BEGIN; SELECT * FROM t").unwrap();
    node.post("/db/execute", r#"["INSERT INTO t VALUES(zeroblob(10000000))"]"#)
        .await;
    expected.assert_appears(&node, "another process").await;
    reader.execute_batch("COMMIT").unwrap();
    expected.assert_disappears(&node).await;
}

async fn run_endless_write(expected: Expected) {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &["-db-write-timeout", "10m"]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    // No reader sees the new column, and the last statement has an unescaped quote.
    let statements = json!([
        "ALTER TABLE t ADD COLUMN y",
        format!(r#"UPDATE t SET y = "{SECRET}", v = ({ENDLESS_QUERY})"#),
        format!("UPDATE t SET y = 'it's {SECRET} too'"),
    ]);
    let body = statements.to_string();
    let cancel = async {
        let problem = expected.assert_appears(&node, "has been running").await;
        assert!(!problem.to_string().contains("UPDATE"), "{problem}");
        node.wait_for_log("UPDATE t SET y = ?, v = (WITH RECURSIVE c(x) AS (SELECT ? UNION ALL")
            .await;
        assert!(!node.log().contains(SECRET), "{}", node.log());
        let id = problem["description"].as_str().unwrap().split(' ').nth(1).unwrap();
        let canceled = node
            .send(Method::DELETE, &format!("/quorlite/queries?id={id}"), &[], "")
            .await;
        assert_eq!(canceled.status, 200, "{}", canceled.body);
    };
    // The test client's timeout may expire before the response arrives.
    let _ = tokio::join!(node.try_send(Method::POST, "/db/execute", &[], &body), cancel);
    expected.assert_disappears(&node).await;
}

async fn load_endless_script(expected: Expected) {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &["-db-write-timeout", "10m"]).await;
    let script = format!("CREATE TABLE t(v); INSERT INTO t {ENDLESS_QUERY};");
    let check = async {
        expected.assert_appears(&node, "has been running").await;
        node.wait_for_log(r#"sql="(load)""#).await;
        assert!(!node.log().contains(SECRET), "{}", node.log());
        node.send_signal("KILL");
    };
    let _ = tokio::join!(node.try_send(Method::POST, "/db/load", &[], &script), check);
}

async fn queue_write_without_leader(expected: Expected) {
    let addresses = [Addresses::free(), Addresses::free()];
    let join = format!("{},{}", addresses[0].raft, addresses[1].raft);
    let args = [
        "-bootstrap-expect",
        "2",
        "-join",
        &join,
        "-bootstrap-expect-timeout",
        "10m",
    ];
    let dirs = [temp_data_dir(), temp_data_dir()];
    let first = TestServer::spawn(&dirs[0].1, &addresses[0], &args);
    first.wait_for("/nodes", |response| response.status == 200).await;
    first.post_text("/db/execute?queue&noleader", CREATE_TABLE).await;
    expected.assert_appears(&first, "queued writes").await;
    let _second = TestServer::spawn(&dirs[1].1, &addresses[1], &args);
    expected.assert_disappears(&first).await;
}

/// The problem is an incident, whose expiry is tested in `store::problems`.
async fn queue_endless_write(expected: Expected) {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    kill(node).await;
    let node = TestServer::start(&dir, &["-db-write-timeout", "100ms"]).await;
    let body = format!(r#"["INSERT INTO t {ENDLESS_QUERY}"]"#);
    node.post_text("/db/execute?queue", &body).await;
    expected.assert_appears(&node, "failed with the code").await;
}

async fn hang_webhook(expected: Expected) {
    let webhook = TestWebhook::start(WebhookMode::Hanging).await;
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &["-cdc-config", &format!("{}/{SECRET}", webhook.url)]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    expected
        .assert_appears(&node, webhook.url.trim_end_matches("/ingest"))
        .await;
    webhook.set_mode(WebhookMode::Healthy);
    expected.assert_disappears(&node).await;
}

/// The problem is an incident, like `queued_writes_dropped`.
async fn drop_changes(expected: Expected) {
    let webhook = TestWebhook::start(WebhookMode::Failing).await;
    let (temp_dir, dir) = temp_data_dir();
    let config = json!({"endpoint": format!("{}/{SECRET}", webhook.url), "transmit_max_retries": 2});
    let config_path = temp_dir.path().join("cdc.json");
    std::fs::write(&config_path, config.to_string()).unwrap();
    let node = TestServer::start(&dir, &["-cdc-config", config_path.to_str().unwrap()]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    expected.assert_appears(&node, "status 500").await;
    // Nothing is retried, so no delivery is failing.
    let until = Instant::now() + ProblemKind::CdcDeliveryFailing.delay() + 2 * POLL_INTERVAL;
    let mut ticker = tokio::time::interval(POLL_INTERVAL);
    while ticker.tick().await < until {
        let problems = node.get("/quorlite/problems").await.body;
        assert!(!problems.contains("cdc_delivery_failing"), "{problems}");
        assert!(problems.contains("cdc_changes_dropped"), "{problems}");
    }
}

async fn hang_consul(expected: Expected) {
    let consul = FakeKvStore::start().await;
    let port = SilentPort::bind().await;
    let config = json!({"address": format!("root:{SECRET}@{}", port.address), "token": "$PATH"}).to_string();
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::spawn(
        &dir,
        &Addresses::free(),
        &["-disco-mode=consul-kv", "-disco-config", &config],
    );
    expected.assert_appears(&node, &port.address).await;
    port.forward_to(consul.address.clone());
    expected.assert_disappears(&node).await;
}

async fn break_users_file(expected: Expected) {
    let (temp_dir, dir) = temp_data_dir();
    let args = write_users_file(&temp_dir);
    let node = TestServer::start(&dir, &args.each_ref().map(String::as_str)).await;
    std::fs::write(&args[1], format!(r#"[{{"password": {SECRET}"#)).unwrap();
    expected.assert_appears(&node, "-auth file").await;
    write_users_file(&temp_dir);
    expected.assert_disappears(&node).await;
}

async fn expire_certificate(expected: Expected, not_after: SystemTime, description: &str) {
    let (temp_dir, dir) = temp_data_dir();
    let key = KeyPair::generate().unwrap();
    let key_path = temp_dir.path().join("node.key");
    let certificate_path = temp_dir.path().join("node.pem");
    std::fs::write(&key_path, key.serialize_pem()).unwrap();
    write_certificate(&certificate_path, &key, not_after);
    let args = [
        "-node-cert",
        certificate_path.to_str().unwrap(),
        "-node-key",
        key_path.to_str().unwrap(),
        "-node-no-verify",
    ];
    let node = TestServer::start(&dir, &args).await;
    expected.assert_appears(&node, description).await;
    write_certificate(&certificate_path, &key, SystemTime::now() + 365 * DAY);
    expected.assert_disappears(&node).await;
}

async fn add_foreign_keys_flag_in_a_cluster(expected: Expected) {
    let dirs = [temp_data_dir(), temp_data_dir()];
    let node = TestServer::start(&dirs[0].1, &[]).await;
    node.post_text("/db/execute", CREATE_TABLE).await;
    let _replica = TestServer::start(&dirs[1].1, &["-raft-non-voter", "-join", &node.raft]).await;
    let node = TestServer::spawn(&dirs[0].1, &kill(node).await, &["-fk"]);
    expected.assert_appears(&node, "foreign_keys=on").await;
    node.wait_ready().await;
    node.post_text("/quorlite/settings", r#"{"foreign_keys": true}"#).await;
    expected.assert_disappears(&node).await;
}

async fn omit_node_ca(expected: Expected) {
    let (temp_dir, dir) = temp_data_dir();
    let key = KeyPair::generate().unwrap();
    let [key_path, certificate] = ["node.key", "node.pem"].map(|name| temp_dir.path().join(name).display().to_string());
    std::fs::write(&key_path, key.serialize_pem()).unwrap();
    write_certificate(certificate.as_ref(), &key, SystemTime::now() + 365 * DAY);
    let args = [
        "-node-cert",
        &certificate,
        "-node-key",
        &key_path,
        "-node-verify-client",
    ];
    let node = TestServer::start(&dir, &args).await;
    expected.assert_appears(&node, "rejects new members").await;
}

fn write_certificate(path: &Path, key: &KeyPair, not_after: SystemTime) {
    let mut params = CertificateParams::default();
    params.not_after = not_after.into();
    std::fs::write(path, params.self_signed(key).unwrap().pem()).unwrap();
}
