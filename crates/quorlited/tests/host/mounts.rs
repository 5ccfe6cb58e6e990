//! Tests nodes with a full disk or read-only temporary directories. A node must report the problem and recover.

use std::cell::Cell;
use std::io::Read;
use std::process::{Command, Stdio};
use std::time::Duration;

use fake_bucket::{Object, TestBucket};
use launcher::{TestResponse, TestServer};
use serde_json::json;
use test_wait::Wait;

use crate::support::extension::compile_pid_extension;
use crate::support::server::{assert_same_content, temp_data_dir};

/// A wrapper that runs a command in its own mount namespace, where it may mount file systems.
const MOUNT_NAMESPACE_WRAPPER: &[&str] = &["unshare", "--user", "--map-root-user", "--mount"];

const CREATE_TABLE: &str = r#"["CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)"]"#;
const INSERT_ROWS: &str =
    r#"["INSERT INTO t(a) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT 30000) SELECT x FROM c"]"#;
/// A write that needs a temporary file for its statement journal, which SQLite uses to roll the statement back.
const UPDATE_ALL_ROWS: &str = r#"["UPDATE t SET a=a+100000"]"#;
/// A query that needs a temporary file, because its `DISTINCT` clause collects more data than SQLite keeps in memory.
const LARGE_SORT_QUERY: &str = "/db/query?q=SELECT+count(*)+FROM+(SELECT+DISTINCT+a+%7C%7C+hex(zeroblob(500))+FROM+t)";

#[tokio::test]
async fn temporary_files_are_created_inside_the_data_directory() {
    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    // Make the temporary directories read-only instead of hiding them, because the repository may be checked out inside
    // one of them.
    let read_only = format!(
        "for at in /tmp /var/tmp; do mount --rbind $at $at; done; mount --bind '{0}' '{0}'
         for at in /tmp /var/tmp; do mount -o remount,bind,ro $at; done; cd /tmp",
        temp_dir.path().display()
    );
    let server =
        TestServer::start_in_shell(&read_only, MOUNT_NAMESPACE_WRAPPER, &temp_dir.path().join("data"), &[]).await;
    server.post_text("/db/execute", CREATE_TABLE).await;
    server.post_text("/db/execute", INSERT_ROWS).await;
    let response = server.post_text("/db/execute", UPDATE_ALL_ROWS).await;
    assert!(
        response.contains(r#""rows_affected":30000"#),
        "{response}\n{}",
        server.log()
    );
    let response = server.get(LARGE_SORT_QUERY).await.body;
    assert!(response.contains("[[30000]]"), "{response}");
    server.stop().await;
}

/// A write that fills the disk before it times out.
const DISK_FILLING_WRITE: &str = r#"["INSERT INTO b WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT randomblob(100000) FROM c"]"#;

#[tokio::test]
async fn write_that_fills_the_disk_fails_and_frees_the_space() {
    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let disk = temp_dir.path().display();
    let small = format!("mount -t tmpfs -o size=160m t {disk}");
    let server = TestServer::start_in_shell(&small, MOUNT_NAMESPACE_WRAPPER, &temp_dir.path().join("data"), &[]).await;
    server.post_text("/db/execute", r#"["CREATE TABLE b(x)"]"#).await;
    let written = server.post("/db/execute", DISK_FILLING_WRITE).await.body;
    assert!(
        written.contains("write_discarded") && written.contains("SQLITE_FULL"),
        "{written}"
    );
    // Retry the write, because the node checks the free disk space only periodically.
    let wait = Wait::start();
    loop {
        let response = server.post_text("/db/execute", r#"["INSERT INTO b VALUES(1)"]"#).await;
        if response.contains(r#""rows_affected":1"#) {
            break;
        }
        assert!(response.contains("nearly full"), "{response}");
        wait.pause("free disk space").await;
    }
    server.stop().await;
}

#[tokio::test]
async fn commit_that_fills_the_disk_frees_the_space() {
    let (temp_dir, server) = start_on_small_volume(&[]).await;
    let volume = format!("/proc/{}/root{}", server.process_id(), temp_dir.path().display());
    server.post_text("/db/execute", r#"["CREATE TABLE b(x)"]"#).await;
    std::fs::write(format!("{volume}/ballast"), vec![0; 124 << 20]).unwrap();
    // These pages stay in the page cache until the commit.
    let write = r#"["INSERT INTO b VALUES(zeroblob(20000000)), (zeroblob(20000000))"]"#;
    let rejected = server.post("/db/execute", write).await.body;
    assert!(rejected.contains("SQLITE_FULL"), "{rejected}");
    let accepted = server
        .post("/db/execute", r#"["INSERT INTO b VALUES(zeroblob(10000))"]"#)
        .await
        .body;
    assert!(accepted.contains(r#""rows_affected":1"#), "{accepted}");
    let wal = std::fs::metadata(format!("{volume}/data/db/1/db.sqlite-wal")).unwrap();
    assert!(wal.len() < 1 << 20, "{} bytes", wal.len());
    server.stop().await;
}

#[tokio::test]
async fn log_gives_up_its_space_on_request_and_when_the_disk_is_full() {
    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let disk = temp_dir.path().display();
    let small = format!("mount -t tmpfs -o size=200m t {disk}");
    let server = TestServer::start_in_shell(&small, MOUNT_NAMESPACE_WRAPPER, &temp_dir.path().join("data"), &[]).await;
    let volume = format!("/proc/{}/root{disk}", server.process_id());
    let log_mib = || {
        let files = std::fs::read_dir(format!("{volume}/data/log")).unwrap();
        let sizes = files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len()));
        sizes.sum::<u64>() >> 20
    };
    let write = async |sql: &str| {
        let response = server.post_text("/db/execute", &format!(r#"["{sql}"]"#)).await;
        assert!(!response.contains("error"), "{response}\n{}", server.log());
    };
    let large_entry = format!("INSERT INTO t VALUES(1) /* {} */", "x".repeat(1 << 20));
    let grow_log = async || {
        for _ in 0..36 {
            write(&large_entry).await;
        }
        assert!(log_mib() >= 40);
    };
    write("CREATE TABLE t(a)").await;
    grow_log().await;
    assert!(server.post("/snapshot", "").await.status < 300);
    assert!(log_mib() <= 8, "{} MiB", log_mib());

    // This write fits only in the space of the log.
    grow_log().await;
    std::fs::write(format!("{volume}/ballast"), vec![0; 112 << 20]).unwrap();
    write("INSERT INTO t VALUES(zeroblob(20000000))").await;
    server.stop().await;
}

#[tokio::test]
async fn restore_resumes_when_disk_space_is_freed() {
    let (source_dir, dir) = temp_data_dir();
    let source = TestServer::start(&dir, &[]).await;
    let create = r#"["CREATE TABLE t AS SELECT randomblob(5000000) AS v"]"#;
    assert!(
        !source
            .post_text("/db/execute?timeout=30s", create)
            .await
            .contains("error")
    );
    let content = source.get("/quorlite/hash").await.json()["hash"].clone();
    let bucket = TestBucket::start().await;
    let bytes = source.download("/db/backup").await.to_vec();
    let metadata = Vec::new();
    bucket.put("main.sqlite", Object { bytes, metadata });
    source.stop().await;
    let config = source_dir.path().join("restore.json");
    let location = format!(
        r#"{{"version": 1, "type": "s3", "sub": {}}}"#,
        bucket.s3_sub_config("main.sqlite")
    );
    std::fs::write(&config, location).unwrap();

    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let disk = temp_dir.path().display();
    let small = format!("mount -t tmpfs -o size=400m t {disk}; head -c 150000000 /dev/zero >{disk}/ballast");
    let args = [
        "-auto-restore",
        config.to_str().unwrap(),
        "-disk-watermark",
        "300000000",
    ];
    let node = TestServer::spawn_in_shell(&small, MOUNT_NAMESPACE_WRAPPER, &temp_dir.path().join("data"), &args);
    node.wait_for_log("could not append backup chunk; retrying").await;
    let rejected = node.post_text("/db/execute", r#"["CREATE TABLE early(v)"]"#).await;
    assert!(rejected.contains("being restored"), "{rejected}");
    assert_eq!(node.get("/readyz").await.status, 503);

    let seen_from_outside = format!("/proc/{}/root{disk}/ballast", node.process_id());
    std::fs::remove_file(seen_from_outside).unwrap();
    node.wait_ready().await;
    node.wait_for("/quorlite/hash", |response| {
        response.status == 200 && response.json()["hash"] == content
    })
    .await;
    node.stop().await;
}

/// Starts a node on a volume of 200 MiB.
async fn start_on_small_volume(args: &[&str]) -> (tempfile::TempDir, TestServer) {
    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let small = format!("mount -t tmpfs -o size=200m t {}", temp_dir.path().display());
    let server = TestServer::start_in_shell(&small, MOUNT_NAMESPACE_WRAPPER, &temp_dir.path().join("data"), args).await;
    (temp_dir, server)
}

#[tokio::test]
async fn backup_with_auto_vacuum_measures_the_free_space_before_it_copies_the_database() {
    let (temp_dir, server) = start_on_small_volume(&[]).await;
    let source = tempfile::NamedTempFile::new().unwrap();
    let setup = "PRAGMA auto_vacuum=FULL; CREATE TABLE t AS SELECT zeroblob(10000000) AS a";
    rusqlite::Connection::open(&source)
        .unwrap()
        .execute_batch(setup)
        .unwrap();
    let (status, body) = server.post_bytes("/boot", std::fs::read(&source).unwrap().into()).await;
    assert!(status == 200 && !body.contains("error"), "{body}");
    assert!(server.download("/db/backup").await.len() > 10_000_000);

    // The periodic measurement does not see the ballast before the request arrives.
    let volume = format!("/proc/{}/root{}", server.process_id(), temp_dir.path().display());
    std::fs::write(format!("{volume}/ballast"), vec![0; 130 << 20]).unwrap();
    let rejected = server.get("/db/backup").await;
    assert!(rejected.body.contains("auto_vacuum"), "{}", rejected.body);
    server.stop().await;
}

/// Executes `sql`, and returns the response if it reports an error.
async fn try_write(server: &TestServer, sql: &str) -> Result<(), String> {
    let response = server.post("/db/execute?timeout=30s", &json!([sql]).to_string()).await;
    if response.status == 200 && !response.body.contains("error") {
        Ok(())
    } else {
        Err(response.body)
    }
}

#[tokio::test]
async fn pinned_wal_leaves_room_for_its_checkpoint() {
    let (temp_dir, server) = start_on_small_volume(&[]).await;
    try_write(&server, "CREATE TABLE t AS SELECT randomblob(1000000) AS v")
        .await
        .unwrap();
    // The node cannot cancel a reader in another process. It keeps its snapshot until its input is closed.
    let script = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.executescript('BEGIN; SELECT 1 FROM t'); \
                  print(flush=True); sys.stdin.read()";
    let mut reader = Command::new("nsenter")
        .args([
            "--user",
            "--mount",
            "--preserve-credentials",
            "--target",
            &server.process_id().to_string(),
        ])
        .args(["python3", "-c", script])
        .arg(temp_dir.path().join("data/db.sqlite"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    reader.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();

    let insert = "INSERT INTO t VALUES(zeroblob(1000000))";
    let update = "UPDATE t SET v = printf('%.*c', 1000000, char(97 + (unicode(v) IS 97))) WHERE rowid = 1";
    for sql in [insert, update] {
        let mut count = 0;
        while try_write(&server, sql).await.is_ok() {
            count += 1;
            assert!(count < 200, "the WAL is not pinned");
        }
    }
    let volume = format!("/proc/{}/root{}", server.process_id(), temp_dir.path().display());
    let disk = rustix::fs::statvfs(volume).unwrap();
    let free_mib = (disk.f_bavail * disk.f_frsize) >> 20;
    assert!(free_mib > 80, "{free_mib} MiB are left for the checkpoint and the log");

    assert!(reader.wait().unwrap().success());
    let wait = Wait::start();
    while let Err(response) = try_write(&server, insert).await {
        wait.pause(format!("a successful write: {response}")).await;
    }
    server.stop().await;
}

#[tokio::test]
async fn query_gives_up_the_wal_before_a_write_is_rejected() {
    let (_temp_dir, server) = start_on_small_volume(&["-db-read-age-max", "10m"]).await;
    try_write(&server, "CREATE TABLE t AS SELECT randomblob(8000000) AS v")
        .await
        .unwrap();
    // The query keeps its snapshot until its connection is closed.
    let endless = json!(["WITH c(x) AS (SELECT count(*) FROM t UNION ALL SELECT x FROM c) SELECT count(*) FROM c"]);
    let _reader = http_wire::Request::post("/db/query", endless.to_string())
        .start(&server.http)
        .unwrap();
    server
        .wait_for("/quorlite/queries", |response| response.body.contains("UNION ALL"))
        .await;
    // Each write grows the database, and together they exceed the volume.
    let write = "UPDATE t SET v = zeroblob(length(v) + 5000)";
    for _ in 0..30 {
        try_write(&server, write).await.unwrap();
    }
    assert!(
        server.log().contains("the WAL has reached its size limit"),
        "{}",
        server.log()
    );
    server.stop().await;
}

#[tokio::test]
async fn query_gives_up_its_temporary_files_for_a_write() {
    let (_temp_dir, server) = start_on_small_volume(&[]).await;
    try_write(&server, "CREATE TABLE t(v)").await.unwrap();
    // The query materializes 45 MB, which fit in the budget, and then never ends.
    let query = json!([
        "WITH big(i, b) AS MATERIALIZED (SELECT 1, zeroblob(100000) UNION ALL SELECT i + 1, b FROM big LIMIT 450), \
         slow(i) AS (SELECT count(b) FROM big UNION ALL SELECT i FROM slow) SELECT count(*) FROM slow"
    ])
    .to_string();
    let write = async {
        server
            .wait_for("/status?key=store.disk_budget.used", |used| {
                used.json().as_u64() > Some(40_000_000)
            })
            .await;
        let insert =
            "INSERT INTO t WITH c(x) AS (SELECT 1 UNION ALL SELECT x FROM c LIMIT 70) SELECT zeroblob(1000000) FROM c";
        try_write(&server, insert).await.unwrap();
    };
    let (response, ()) = tokio::join!(server.post_text("/db/query", &query), write);
    assert!(response.contains("exceed this node's disk budget"), "{response}");
    server.stop().await;
}

#[tokio::test]
async fn deleting_rows_turns_disk_full_into_disk_low() {
    let (temp_dir, server) = start_on_small_volume(&[]).await;
    let insert = "INSERT INTO t VALUES(zeroblob(10000000))";
    try_write(&server, "CREATE TABLE t(v)").await.unwrap();
    for _ in 0..8 {
        try_write(&server, insert).await.unwrap();
    }
    assert!(server.post("/snapshot", "").await.status < 300);
    let volume = format!("/proc/{}/root{}", server.process_id(), temp_dir.path().display());
    // The ballast does not fit until the node has checkpointed its WAL in the background, and has released it.
    test_wait::wait_until("a checkpoint", || {
        let disk = rustix::fs::statvfs(&volume).unwrap();
        let database_bytes = std::fs::metadata(format!("{volume}/data/db.sqlite")).unwrap().len();
        database_bytes >= 70_000_000 && disk.f_bavail * disk.f_frsize >= 80 << 20
    })
    .await;
    // Even if the node releases the rest of its WAL, less than the watermark of 64 MiB remains.
    std::fs::write(format!("{volume}/ballast"), vec![0; 62 << 20]).unwrap();
    let wait_for_problem = async |present: &str, absent: &str| {
        let is_reported = |response: &TestResponse| response.body.contains(present) && !response.body.contains(absent);
        server.wait_for("/quorlite/problems", is_reported).await;
    };
    wait_for_problem("disk_full", "disk_low").await;

    try_write(&server, "DELETE FROM t").await.unwrap();
    wait_for_problem("of free pages, which writes reuse", "disk_full").await;
    assert!(try_write(&server, "VACUUM").await.unwrap_err().contains("nearly full"));

    for _ in 0..2 {
        try_write(&server, insert).await.unwrap();
    }
    wait_for_problem("disk_full", "disk_low").await;
    server.stop().await;
}

/// Each disk is 60% full, so a blocked voter has no space for a copy next to its database.
#[tokio::test]
async fn blocked_voters_without_space_for_a_copy_rejoin_one_at_a_time() {
    let temp_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let library = compile_pid_extension(temp_dir.path());
    let volume = temp_dir.path().join("volume");
    std::fs::create_dir(&volume).unwrap();
    // Every process mounts its own empty volume.
    let start = async |args: &[&str]| {
        let mount = format!("mount -t tmpfs -o size=80m t {}", volume.display());
        let flags = [
            "-disk-watermark",
            "4000000",
            "-extensions-path",
            library.to_str().unwrap(),
        ];
        let args = [&flags, args].concat();
        TestServer::start_in_shell(&mount, MOUNT_NAMESPACE_WRAPPER, &volume.join("data"), &args).await
    };
    let leader = start(&["-node-id", "a"]).await;
    let join = async |name: &str| {
        let mut node = start(&["-node-id", name, "-join", &leader.raft]).await;
        node.expect_alarms();
        let is_voter = |nodes: &TestResponse| nodes.json()[name]["voter"] == true;
        leader.wait_for("/nodes", is_voter).await;
        node
    };
    let blocked = [("b", join("b").await), ("c", join("c").await)];
    write_entry(&leader, "CREATE TABLE file(data); CREATE TABLE t(v)").await;
    for _ in 0..48 {
        write_entry(&leader, "INSERT INTO file VALUES(zeroblob(1000000))").await;
    }
    write_entry(&leader, "INSERT INTO t VALUES(pid())").await;

    let is_done = Cell::new(false);
    let load = async {
        let mut row_count = 1;
        let mut pace = tokio::time::interval(Duration::from_millis(100));
        while !is_done.get() {
            pace.tick().await;
            // Writes are rejected until a quorum has applied the log.
            let response = leader.post("/db/execute", r#"["INSERT INTO t VALUES(0)"]"#).await;
            if response.status == 503 {
                assert!(response.body.contains("a voter is blocked"), "{response:?}");
            } else {
                assert_eq!(response.json()["results"][0]["rows_affected"], 1, "{response:?}");
                row_count += 1;
            }
        }
        row_count
    };
    let remedy = async {
        let mut nodes = Vec::new();
        for (name, node) in blocked {
            let needs_space = |problems: &TestResponse| {
                let problems = problems.json();
                let mut problems = problems["problems"].as_array().unwrap().iter();
                problems.any(|problem| problem["name"] == "resync_needs_space" && problem["node"] == name)
            };
            let problems = node.wait_for("/quorlite/problems", needs_space).await;
            assert!(problems.body.contains("more bytes"), "{problems:?}");
            assert_eq!(node.get("/readyz").await.status, 503);
            let forwarded = node.get("/db/query?level=linearizable&q=SELECT+max(v)+FROM+t").await;
            assert_eq!(forwarded.json()["results"][0]["values"], json!([[leader.process_id()]]));

            let body = json!({"id": name}).to_string();
            let removed = leader.send("DELETE".parse().unwrap(), "/remove", &[], &body).await;
            assert_eq!(removed.status, 200, "{removed:?}");
            drop(node);
            nodes.push(join(name).await);
        }
        is_done.set(true);
        nodes
    };
    let (row_count, mut nodes) = tokio::join!(load, remedy);
    let stored = leader.get("/db/query?q=SELECT+count(*)+FROM+t").await;
    assert_eq!(stored.json()["results"][0]["values"], json!([[row_count]]));
    let is_resolved = |problems: &TestResponse| !problems.body.contains("resync_needs_space");
    leader.wait_for("/quorlite/problems", is_resolved).await;
    nodes.push(leader);
    assert_same_content(&nodes).await;
}

/// Runs a recovery task, and returns the last line of its response, which has the result or the error.
async fn run_task(server: &TestServer, target: &str) -> String {
    let response = server.post(target, "").await;
    response.body.lines().last().unwrap().to_owned()
}

/// Executes `sql`, and returns its log index.
async fn write_entry(server: &TestServer, sql: &str) -> u64 {
    let response = server.post("/db/execute?raft_index", &json!([sql]).to_string()).await;
    assert!(!response.body.contains("error"), "{response:?}");
    response.json()["raft_index"].as_u64().unwrap()
}

/// Above the watermark, the volume has enough space for one more copy of the database, but not for two.
#[tokio::test]
async fn recovery_needs_one_copy_and_a_large_undo_stops_above_the_watermark() {
    let storage = tempfile::tempdir().unwrap();
    let config = storage.path().join("backup.json");
    let location = json!({"dir": storage.path().join("backups"), "name": "db"});
    let settings = json!({"type": "file", "interval": "24h", "continuous": true, "no_compress": true, "sub": location});
    std::fs::write(&config, settings.to_string()).unwrap();
    let (_temp_dir, server) = start_on_small_volume(&["-auto-backup", config.to_str().unwrap()]).await;
    write_entry(
        &server,
        "CREATE TABLE file(data); CREATE TABLE pet(id INTEGER PRIMARY KEY)",
    )
    .await;
    for _ in 0..42 {
        write_entry(&server, "INSERT INTO file VALUES(zeroblob(1000000))").await;
    }
    assert!(server.post("/snapshot", "").await.status < 300);
    run_task(&server, "/quorlite/backups").await;
    write_entry(&server, "INSERT INTO pet VALUES(1), (2), (3), (4)").await;

    let small = write_entry(&server, "DELETE FROM pet").await;
    for task in [
        format!("/quorlite/undo?entry={small}"),
        format!("/quorlite/restore/tables?tables=pet&suffix=_old&at={}", small - 1),
    ] {
        let result = run_task(&server, &task).await;
        assert!(!result.contains(r#""error""#), "{task}: {result}");
    }
    let counts = server.get("/db/query?q=SELECT+count(*)+FROM+pet,pet_old").await;
    assert!(counts.body.contains("[[16]]"), "{counts:?}");
    // Each drill starts before the node has measured the space that the previous drill has released.
    for _ in 0..3 {
        let drill = run_task(&server, "/quorlite/backups/verify").await;
        assert!(drill.contains(r#""is_valid":true"#), "{drill}");
    }

    let large = write_entry(&server, "DELETE FROM file").await;
    let refusal = run_task(&server, &format!("/quorlite/undo?entry={large}")).await;
    assert!(
        refusal.contains(&format!("restore tables TABLE --before {large}")),
        "{refusal}"
    );
    assert!(!server.log().contains("disk_full"), "{}", server.log());
    write_entry(&server, "INSERT INTO pet VALUES(5)").await;
    server.stop().await;
}

/// Above the watermark, the volume has enough space for two copies of the database, but not for three.
#[tokio::test]
async fn lost_database_is_restored_in_the_space_of_two_copies() {
    let (storage, lost_dir) = temp_data_dir();
    let config = storage.path().join("backup.json");
    let location = json!({"dir": storage.path().join("backups"), "name": "db"});
    let settings = json!({"type": "file", "interval": "24h", "continuous": true, "no_compress": true, "sub": location});
    std::fs::write(&config, settings.to_string()).unwrap();
    let args = ["-auto-backup", config.to_str().unwrap()];
    let lost = TestServer::start(&lost_dir, &args).await;
    write_entry(&lost, "CREATE TABLE file AS SELECT zeroblob(50000000) AS data").await;
    run_task(&lost, "/quorlite/backups").await;
    write_entry(&lost, "INSERT INTO file VALUES('only in the log archive')").await;
    lost.stop().await;

    let (_temp_dir, server) = start_on_small_volume(&args).await;
    let result = run_task(&server, "/quorlite/restore/backup").await;
    assert!(!result.contains(r#""error""#), "{result}");
    let count = server.get("/db/query?q=SELECT+count(*)+FROM+file").await;
    assert!(count.body.contains("[[2]]"), "{count:?}");
    server.stop().await;
}
