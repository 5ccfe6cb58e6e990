//! Tests that today's server reads a data directory, an encrypted backup and an encrypted log archive that were written
//! when their formats were frozen, and computes the same hashes from them.
//!
//! Each directory in `tests/fixtures/nodes` contains the files of one node that was killed, and in `expected.json` what
//! that node reported just before. Its database is older than its log, as after a power loss.
//! `tests/fixtures/unsupported-node` predates 0.3.0, so only its backups are usable.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use hyper::Method;
use launcher::{TestResponse, TestServer};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use crate::support::server::run_quorlited;
use crate::support::streams::JsonLineStream;

/// The directory for the formats that this release writes. After a format has changed, choose a new name here, and keep
/// the old directory.
const CURRENT_FIXTURE: &str = "v9";

/// A node's identity is bound to its advertised address, which a single node does not need to listen on. The retention
/// periods of a century make the change feed and the idempotency keys independent of today's date.
const NODE_FLAGS: [&str; 4] = [
    "-node-id=n1",
    "-raft-adv-addr=127.0.0.1:1",
    "-changes-age-max=876000h",
    "-idempotency-age-max=876000h",
];

const SCHEMA: [&str; 7] = [
    "CREATE TABLE items(id INTEGER PRIMARY KEY AUTOINCREMENT, origin TEXT NOT NULL, value)",
    "CREATE INDEX items_by_origin ON items(origin)",
    "CREATE TABLE counts(origin TEXT PRIMARY KEY, count INTEGER) WITHOUT ROWID",
    "CREATE TRIGGER count_items AFTER INSERT ON items BEGIN \
     INSERT INTO counts VALUES(new.origin, 1) ON CONFLICT DO UPDATE SET count = count + 1; END",
    "CREATE TABLE restored(value)",
    "INSERT INTO restored VALUES(NULL), (-7), (1.5), ('é'), (x'00ff')",
    "PRAGMA user_version = 7",
];

/// The last write. The change feed is read up to it.
const LAST_STATEMENT: &str = "CREATE TABLE last_write(value)";

/// A write with an idempotency key. A retry returns the same random number.
const KEYED_WRITE: &str = r#"["INSERT INTO items(origin, value) VALUES('keyed', random()) RETURNING id, value"]"#;

/// Queries for the replicated state, except for the columns that a restart changes.
const SYSTEM_TABLE_QUERIES: [&str; 4] = [
    "SELECT printf('%d %d %d %d %d %s', effect, clock_us, last_rowid, changes, total_changes, hex(membership)) \
     FROM sqlite_quorlite",
    "SELECT printf('%d %s %d %d %d', idx, hex(hash), body, number, age_us) FROM sqlite_quorlite_keys",
    "SELECT printf('%d %d %s', idx, through, hex(reply)) FROM sqlite_quorlite_replies",
    "SELECT printf('%d %d %d %d %s', incarnation, boot, used, highest, rtrim(hex(bits), '0')) \
     FROM sqlite_quorlite_windows",
];

#[tokio::test]
async fn frozen_format_of_the_data_directory() {
    for fixture in list_fixtures().await {
        let expected = read_expected(&fixture);
        // Make sure that the rest of the rows can come only from the log.
        let unapplied = unpack(&fixture.join("data.tar.gz"));
        assert_ne!(
            fs::metadata(unapplied.path().join("db/1/db.sqlite-wal")).unwrap().len(),
            0
        );
        let origins = query_file(unapplied.path(), "SELECT DISTINCT origin FROM items ORDER BY origin");
        assert_eq!(origins, ["checkpoint", "keyed", "queue", "wal"]);

        let dir = unpack(&fixture.join("data.tar.gz"));
        let node = TestServer::start(dir.path(), &NODE_FLAGS).await;
        assert_eq!(describe_content(&node).await, expected["content"]);
        assert_eq!(
            read_changes(&node, &expected["changes_from"]).await,
            expected["changes"]
        );
        assert_eq!(describe_system_tables(dir.path()), expected["system_tables"]);
        assert_eq!(node.get("/quorlite/settings").await.json()["foreign_keys"], true);
        assert_eq!(send_keyed_write(&node, "applied").await, expected["applied_reply"]);
        assert_eq!(send_keyed_write(&node, "unapplied").await, expected["unapplied_reply"]);
        assert_eq!(verify(&node).await, expected["verified_hash"]);
    }
}

#[tokio::test]
async fn frozen_format_of_an_encrypted_backup() {
    for fixture in list_fixtures().await {
        let dir = unpack(&fixture.join("storage.tar.gz"));
        let config = write_config(dir.path(), json!({"interval": "1h"}));
        let node = TestServer::start(&dir.path().join("data"), &["-auto-backup", &config]).await;
        post(&node, "/quorlite/restore/backup", &[], "").await;
        assert_eq!(describe_content(&node).await, read_expected(&fixture)["content"]);
    }
}

/// `restore` also compares its replay with the hashes in the archive.
#[tokio::test]
async fn frozen_format_of_an_encrypted_log_archive() {
    for fixture in list_fixtures().await {
        let dir = unpack(&fixture.join("storage.tar.gz"));
        let config = write_config(dir.path(), json!({"interval": "1h", "continuous": true}));
        let data = dir.path().join("data");
        let (code, output, error) = run_quorlited(&["restore", "--from", &config, data.to_str().unwrap()]);
        assert_eq!(code, Some(0), "{output}{error}");
        let node = TestServer::start(&data, &[]).await;
        assert_eq!(describe_content(&node).await, read_expected(&fixture)["content"]);
    }
}

/// Never regenerate this fixture. If an upgrade of SQLite fails this test, it would also make replicas diverge; see the
/// procedure in `patched_sqlite`.
#[tokio::test]
async fn frozen_format_of_sqlite_results() {
    let fixture = fixtures::directory().join("sqlite-results");
    if fixtures::should_write(&fixture.join("storage.tar.gz")) {
        archive_statements(&fixture).await;
    }
    assert_archive_replays(&fixture).await;
}

/// Both archives contain the same writes. Only a release whose newest version is the fixture's can write it.
#[tokio::test]
async fn frozen_format_of_the_rules_that_version_9_has_changed() {
    for name in ["version-8-rules", "version-9-rules"] {
        assert_archive_replays(&fixtures::directory().join(name)).await;
    }
}

/// Restores the log archive of `fixture`, and compares the hashes of the result with the recorded ones.
async fn assert_archive_replays(fixture: &Path) {
    let expected = read_expected(fixture);
    let dir = unpack(&fixture.join("storage.tar.gz"));
    let config = write_config(dir.path(), json!({"interval": "1h", "continuous": true}));
    let data = dir.path().join("data");
    let (code, output, error) = run_quorlited(&["restore", "--from", &config, data.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{output}{error}");
    let node = TestServer::start(&data, &["-extensions=vec"]).await;
    assert_eq!(node.get("/quorlite/hash").await.json()["hash"], expected["hash"]);
    assert_eq!(verify(&node).await, expected["verified_hash"]);
}

/// Operators free disk space with commands such as `find /var -name '*.log*' -delete`.
#[tokio::test]
async fn no_durable_file_is_named_like_a_text_log() {
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("backup.key");
    assert_eq!(run_quorlited(&["backup", "key", key.to_str().unwrap()]).0, Some(0));
    let config = write_config(dir.path(), json!({"interval": "1h", "continuous": true}));
    let node = TestServer::start(&dir.path().join("data"), &["-auto-backup", &config]).await;
    JsonLineStream::open(&node, "/db/changes").await.next().await;
    post(&node, "/db/execute", &[], &json!(SCHEMA).to_string()).await;
    wait_until_archived(&node).await;
    node.stop().await;

    for path in read_files(dir.path()).keys() {
        let name = path.file_name().unwrap().to_str().unwrap();
        assert!(!name.contains(".log"), "{}", path.display());
    }
}

#[test]
fn older_data_directory_is_refused_unchanged() {
    let dir = unpack(&unsupported_fixture().join("data.tar.gz"));
    let before = read_files(dir.path());
    for command in [
        &NODE_FLAGS[..],
        &["check"],
        &["check", "--reindex"],
        &["recover", "--single-node", "--yes"],
    ] {
        let (code, output, error) = run_quorlited(&[command, &[dir.path().to_str().unwrap()]].concat());
        let text = output + &error;
        assert_ne!(code, Some(0), "{text}");
        assert!(text.contains(common::OLDER_RELEASE_HINT), "{text}");
        assert!(!text.contains("corrupt") && !text.contains("missing"), "{text}");
        assert!(read_files(dir.path()) == before, "{command:?} has changed a file");
    }
}

#[test]
fn older_log_archive_is_refused_even_with_force() {
    let dir = unpack(&unsupported_fixture().join("storage.tar.gz"));
    let config = write_config(dir.path(), json!({"interval": "1h", "continuous": true}));
    let before = read_files(dir.path());
    let data = dir.path().join("data");
    let restore = ["restore", "--from", &config, "--at", "15", data.to_str().unwrap()];
    for options in [&[][..], &["--force"]] {
        let (code, _, error) = run_quorlited(&[&restore, options].concat());
        assert_ne!(code, Some(0), "{error}");
        assert!(error.contains(common::OLDER_RELEASE_HINT), "{error}");
        assert!(read_files(dir.path()) == before, "{options:?} has changed a file");
    }
}

#[tokio::test]
async fn older_backup_is_restored() {
    let dir = unpack(&unsupported_fixture().join("storage.tar.gz"));
    let config = write_config(dir.path(), json!({"interval": "1h"}));
    let node = TestServer::start(&dir.path().join("data"), &["-auto-backup", &config]).await;
    post(&node, "/quorlite/restore/backup", &[], "").await;
    assert_eq!(
        describe_content(&node).await["rows"],
        read_expected(&unsupported_fixture())["rows"]
    );
}

fn unsupported_fixture() -> PathBuf {
    fixtures::directory().join("unsupported-node")
}

/// Returns the content of every file below `dir`.
fn read_files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(read_files(&path));
        } else {
            files.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    files
}

/// Returns the directories of all fixtures, after it has added [`CURRENT_FIXTURE`] if necessary.
async fn list_fixtures() -> Vec<PathBuf> {
    static WRITTEN: OnceCell<()> = OnceCell::const_new();
    let nodes = fixtures::directory().join("nodes");
    let current = nodes.join(CURRENT_FIXTURE);
    if fixtures::should_write(&current) {
        WRITTEN.get_or_init(|| write_fixture(&current)).await;
    }
    fs::read_dir(nodes)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect()
}

fn read_expected(fixture: &Path) -> Value {
    serde_json::from_slice(&fs::read(fixture.join("expected.json")).unwrap()).unwrap()
}

fn unpack(path: &Path) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(path).unwrap()));
    archive.unpack(dir.path()).unwrap();
    dir
}

/// Adds the location of the backups and the key in `storage` to `config`, and returns the path of the resulting file.
fn write_config(storage: &Path, mut config: Value) -> String {
    config["type"] = json!("file");
    config["key_file"] = json!(storage.join("backup.key"));
    config["sub"] = json!({"dir": storage.join("backups"), "name": "main.sqlite.gz"});
    let path = storage.join("config.json");
    fs::write(&path, config.to_string()).unwrap();
    path.to_str().unwrap().to_owned()
}

/// Returns the rows of all tables, and the content hash.
async fn describe_content(node: &TestServer) -> Value {
    let queries = json!([
        "SELECT printf('%d %s %s', id, origin, quote(value)) FROM items ORDER BY id",
        "SELECT printf('%s %d', origin, count) FROM counts ORDER BY origin",
        "SELECT quote(value) FROM restored ORDER BY rowid",
        "SELECT quote(value) FROM loaded",
    ]);
    let response = post(node, "/db/query?level=linearizable", &[], &queries.to_string())
        .await
        .json();
    let results = response["results"].as_array().unwrap().iter();
    let rows = results.flat_map(|result| result["values"].as_array().unwrap());
    json!({
        "rows": Vec::from_iter(rows.map(|row| &row[0])),
        "hash": node.get("/quorlite/hash").await.json()["hash"],
    })
}

fn describe_system_tables(dir: &Path) -> Value {
    json!(SYSTEM_TABLE_QUERIES.map(|sql| query_file(dir, sql)))
}

/// Runs a query for one column of text on the database in the data directory `dir`.
fn query_file(dir: &Path, sql: &str) -> Vec<String> {
    let flags = rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY;
    let connection = rusqlite::Connection::open_with_flags(dir.join("db/1/db.sqlite"), flags).unwrap();
    let mut statement = connection.prepare(sql).unwrap();
    let rows = statement.query_map([], |row| row.get(0)).unwrap();
    rows.map(Result::unwrap).collect()
}

/// Returns the messages of the change feed, from the event ID `from` to [`LAST_STATEMENT`].
async fn read_changes(node: &TestServer, from: &Value) -> Value {
    let mut feed = JsonLineStream::open(node, &format!("/db/changes?from={}", from.as_str().unwrap())).await;
    let mut messages = Vec::new();
    loop {
        let message = feed.next().await;
        if message["sql"] == LAST_STATEMENT {
            return json!(messages);
        }
        if message["through"].is_null() {
            messages.push(message);
        }
    }
}

/// Runs a verification, and returns the chained hash of its ranges.
async fn verify(node: &TestServer) -> Value {
    let index = post(node, "/quorlite/verify", &[], "").await.json()["index"].as_u64();
    let is_complete = |response: &TestResponse| response.json()["content"]["index"].as_u64() >= index;
    let status = node.wait_for("/status?key=store.divergence", is_complete).await.json();
    assert_eq!(status["intact"], true, "{status}");
    status["content"]["hash"].clone()
}

async fn send_keyed_write(node: &TestServer, key: &str) -> Value {
    let response = post(node, "/db/execute", &[("Idempotency-Key", key)], KEYED_WRITE).await;
    response.json()["results"][0]["values"].clone()
}

/// Sends a POST request that must succeed.
async fn post(node: &TestServer, target: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
    let response = node.send(Method::POST, target, headers, body).await;
    let has_error = response.body.contains(r#""error":"#);
    assert!(response.status == 200 && !has_error, "{target} {body}: {response:?}");
    response
}

/// Runs a node through every kind of write, and stores its files in the new directory `fixture`.
async fn write_fixture(fixture: &Path) {
    let output = tempfile::tempdir().unwrap();
    let storage = tempfile::tempdir().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let key = storage.path().join("backup.key");
    assert_eq!(run_quorlited(&["backup", "key", key.to_str().unwrap()]).0, Some(0));
    let config = write_config(
        storage.path(),
        json!({"interval": "1h", "continuous": true, "delay": "50ms"}),
    );
    let flags = [&NODE_FLAGS[..], &["-auto-backup", &config]].concat();

    // The first process checkpoints after every write, and the second process leaves its writes in the WAL.
    let node = TestServer::start(dir.path(), &[&flags[..], &["-raft-snap-wal-size=1"]].concat()).await;
    post(&node, "/db/execute", &[], &json!(SCHEMA).to_string()).await;
    let changes_from = JsonLineStream::open(&node, "/db/changes").await.next().await["id"].clone();
    post(&node, "/db/execute", &[], &make_insert("checkpoint")).await;
    wait_until_archived(&node).await;
    let floor = dir.path().join("db/1/db.floor");
    test_wait::poll_until("a checkpoint", || floor.exists().then_some(())).unwrap();
    node.stop().await;

    let mut node = TestServer::start(dir.path(), &flags).await;
    post(&node, "/db/execute", &[], &make_insert("wal")).await;
    post(&node, "/db/execute?queue&wait", &[], &make_insert("queue")).await;
    let applied_reply = send_keyed_write(&node, "applied").await;
    verify(&node).await;
    post(&node, "/snapshot", &[], "").await;
    wait_until_archived(&node).await;
    node.send_signal("STOP");
    pack(dir.path(), &output.path().join("data.tar.gz"));
    node.send_signal("CONT");

    let unapplied_reply = send_keyed_write(&node, "unapplied").await;
    write_every_kind_of_entry(&node).await;
    let verified_hash = verify(&node).await;
    post(&node, "/quorlite/backups", &[], "").await;
    wait_until_archived(&node).await;
    let expected = json!({
        "content": describe_content(&node).await,
        "changes": read_changes(&node, &changes_from).await,
        "changes_from": changes_from,
        "system_tables": describe_system_tables(dir.path()),
        "applied_reply": applied_reply,
        "unapplied_reply": unapplied_reply,
        "verified_hash": verified_hash,
    });
    node.send_signal("KILL");
    node.wait_for_exit().await;

    let earlier = unpack(&output.path().join("data.tar.gz"));
    replace_log(earlier.path(), &dir.path().join("log"));
    fs::remove_file(config).unwrap();
    pack(earlier.path(), &output.path().join("data.tar.gz"));
    pack(storage.path(), &output.path().join("storage.tar.gz"));
    fs::write(output.path().join("expected.json"), format!("{expected:#}\n")).unwrap();
    fs::create_dir_all(fixture).unwrap();
    for entry in fs::read_dir(output.path()).unwrap().map(Result::unwrap) {
        fs::copy(entry.path(), fixture.join(entry.file_name())).unwrap();
    }
}

/// Writes a log archive in which each line of the fixture's `statements.sql` is an entry that follows the base backup.
async fn archive_statements(fixture: &Path) {
    let storage = tempfile::tempdir().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let key = storage.path().join("backup.key");
    assert_eq!(run_quorlited(&["backup", "key", key.to_str().unwrap()]).0, Some(0));
    let config = write_config(storage.path(), json!({"interval": "1h", "continuous": true}));
    let node = TestServer::start(dir.path(), &["-fk", "-extensions=vec", "-auto-backup", &config]).await;
    post(&node, "/db/execute", &[], r#"["PRAGMA user_version = 1"]"#).await;
    wait_until_archived(&node).await;

    let script = fs::read_to_string(fixture.join("statements.sql")).unwrap();
    for sql in script.lines().filter(|line| line.ends_with(';')) {
        post(&node, "/db/execute", &[], &json!([sql]).to_string()).await;
    }
    let expected = json!({
        "sqlite": rusqlite::version(),
        "verified_hash": verify(&node).await,
        "hash": node.get("/quorlite/hash").await.json()["hash"],
    });
    wait_until_archived(&node).await;
    fs::remove_file(config).unwrap();
    pack(storage.path(), &fixture.join("storage.tar.gz"));
    fs::write(fixture.join("expected.json"), format!("{expected:#}\n")).unwrap();
}

/// Returns a request that inserts rows whose values depend on the entry's seed and timestamp.
fn make_insert(origin: &str) -> String {
    let sql = "INSERT INTO items(origin, value) VALUES(?1, random()), (?1, randomblob(5)), (?1, datetime('subsec'))";
    json!([[sql, origin]]).to_string()
}

async fn write_every_kind_of_entry(node: &TestServer) {
    post(node, "/quorlite/settings", &[], r#"{"foreign_keys": true}"#).await;
    post(node, "/db/execute", &[], &make_insert("log")).await;
    let failed = node
        .post_text("/db/execute", r#"["INSERT INTO items(origin) VALUES(NULL)"]"#)
        .await;
    assert!(failed.contains("NOT NULL"), "{failed}");

    // A transaction is replayed only if the digests of its results are the same.
    let mut session = "new".to_owned();
    let insert = make_insert("transaction");
    for body in [r#"["BEGIN"]"#, &insert, r#"["SELECT * FROM items"]"#, r#"["COMMIT"]"#] {
        let response = post(node, "/db/request", &[("X-Quorlite-Session", &session)], body).await;
        if let Some(next) = response.header("x-quorlite-session") {
            session = next.to_owned();
        }
    }

    let dump = "CREATE TABLE loaded(value); INSERT INTO loaded VALUES(random());";
    post(node, "/db/load", &[], dump).await;

    let index = node.get("/quorlite/hash").await.json()["index"].clone();
    post(node, "/db/execute", &[], r#"["DELETE FROM restored"]"#).await;
    wait_until_archived(node).await;
    post(
        node,
        &format!("/quorlite/restore/tables?tables=restored&at={index}"),
        &[],
        "",
    )
    .await;
    post(node, "/db/execute", &[], &json!([LAST_STATEMENT]).to_string()).await;
}

async fn wait_until_archived(node: &TestServer) {
    let applied = node.get("/quorlite/hash").await.json()["index"].as_u64();
    let is_archived = |response: &TestResponse| {
        let archive = response.json();
        let last_index = archive["last_index"].as_str().and_then(|index| index.parse().ok());
        !archive["recoverable_until"].is_null() && last_index >= applied
    };
    node.wait_for("/status?key=auto_backups.archive", is_archived).await;
}

/// Replaces the log in the data directory `dir` with the segments in `log`, and turns their trailing zeros into holes,
/// which tar does not store. The crash marker is left out, because a node ignores it on any other machine.
fn replace_log(dir: &Path, log: &Path) {
    fs::remove_dir_all(dir.join("log")).unwrap();
    fs::create_dir(dir.join("log")).unwrap();
    let entries = fs::read_dir(log).unwrap().map(Result::unwrap);
    for segment in entries.filter(|entry| entry.path().extension().is_some_and(|found| found == "seg")) {
        let bytes = fs::read(segment.path()).unwrap();
        let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        let copy = dir.join("log").join(segment.file_name());
        fs::write(&copy, &bytes[..=end]).unwrap();
        let file = OpenOptions::new().write(true).open(copy).unwrap();
        file.set_len(bytes.len() as u64).unwrap();
    }
}

fn pack(dir: &Path, path: &Path) {
    let mut archive = tar::Builder::new(GzEncoder::new(File::create(path).unwrap(), Compression::default()));
    archive.mode(tar::HeaderMode::Deterministic);
    archive.follow_symlinks(false);
    archive.append_dir_all(".", dir).unwrap();
    archive.into_inner().unwrap().finish().unwrap();
}
