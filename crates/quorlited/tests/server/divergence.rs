//! Tests that a consistency check detects corruption, and that the node resyncs or, without an intact copy, keeps
//! serving. Also tests nodes that compute another result for a write than the leader.

use std::os::unix::fs::FileExt;
use std::path::Path;

use launcher::{Addresses, MISMATCH_MESSAGE, TestResponse, TestServer};
use serde_json::json;

use crate::support::cluster::TestCluster;
use crate::support::extension::{compile_extension, compile_pid_extension};
use crate::support::server::{assert_same_content, temp_data_dir};

/// A byte string that occurs exactly once in the database, so that the test can find a page to corrupt.
const MARKER: &[u8] = b"a needle that is longer than chance";

const FILLER_WRITE: &str = r#"["INSERT INTO filler VALUES(randomblob(20000))"]"#;

fn find_marker(file: &Path) -> Option<usize> {
    let bytes = std::fs::read(file).unwrap_or_default();
    bytes.windows(MARKER.len()).position(|window| window == MARKER)
}

/// Sends [`FILLER_WRITE`] to `writer` repeatedly, until [`MARKER`] has been checkpointed into the file `database` and
/// no longer appears in that file's WAL.
async fn write_until_marker_is_checkpointed(writer: &TestServer, database: &Path) {
    let wal = database.with_extension("sqlite-wal");
    for _ in 0..2000 {
        if find_marker(database).is_some() && find_marker(&wal).is_none() {
            return;
        }
        let written = writer.post_text("/db/execute", FILLER_WRITE).await;
        assert!(!written.contains("error"), "{written}");
    }
    panic!("the marker was never checkpointed into {}", database.display());
}

fn flip_bit_in_marker(database: &Path) {
    let at = find_marker(database).unwrap() as u64;
    let file = std::fs::File::options().write(true).open(database).unwrap();
    file.write_all_at(&[MARKER[0] ^ 1], at).unwrap();
}

#[tokio::test]
async fn corrupt_page_is_detected_and_the_node_resyncs() {
    let args = ["-raft-snap-wal-size", "65536"];
    let mut cluster = TestCluster::form_with(&args).await;
    let first = &cluster.nodes[0];
    first
        .post_text("/db/execute", r#"["CREATE TABLE t(a)","CREATE TABLE filler(a)"]"#)
        .await;
    let needle = String::from_utf8_lossy(MARKER).into_owned();
    first
        .post_text("/db/execute", &format!("[[\"INSERT INTO t VALUES(?)\",\"{needle}\"]]"))
        .await;
    let database = cluster.dir(2).join("db/1/db.sqlite");
    write_until_marker_is_checkpointed(first, &database).await;

    let third = cluster.nodes.pop().unwrap();
    let addresses = Addresses {
        http: third.http.clone(),
        raft: third.raft.clone(),
    };
    third.stop().await;
    flip_bit_in_marker(&database);
    let mut third = TestServer::spawn(&cluster.dir(2), &addresses, &[&["-node-id", "n3"], &args[..]].concat());
    third.expect_alarms();
    third.wait_ready().await;

    let verify = third.post("/quorlite/verify", "").await;
    assert_eq!(verify.status, 200, "{}", verify.body);
    let status = third
        .wait_for("/status?key=store.divergence", |response| {
            response.json()["resyncs"] == 1 && response.json()["quarantined"] == false
        })
        .await
        .json();
    let reason = status["last_quarantine"].as_str().unwrap();
    assert!(reason.contains("failed its checksum"), "{reason}");
    let read = "/db/query?level=none&q=SELECT+a+FROM+t";
    third.wait_for(read, |response| response.body.contains(&needle)).await;
    third.wait_ready().await;
    third.wait_for_log("name=replica_repaired").await;
    for node in &cluster.nodes {
        let problems = node.get("/quorlite/problems").await.json();
        let mut problems = problems["problems"].as_array().unwrap().iter();
        assert!(problems.any(|it| it["name"] == "replica_repaired" && it["node"] == "n3"));
        assert_eq!(node.get("/status?key=store.divergence").await.json()["quarantines"], 0);
    }
    cluster.nodes.push(third);
    assert_same_content(&cluster.nodes).await;
    assert!(!cluster.dir(2).join("quarantine").exists());
}

#[tokio::test]
async fn queued_write_survives_a_corrupt_page_on_the_leader() {
    let mut cluster = TestCluster::form().await;
    let source = tempfile::NamedTempFile::new().unwrap();
    let create = format!("CREATE TABLE t AS SELECT '{}' AS a", String::from_utf8_lossy(MARKER));
    rusqlite::Connection::open(source.path())
        .unwrap()
        .execute_batch(&create)
        .unwrap();
    // After a load, the page is in the file, and no connection has cached it.
    let leader = &mut cluster.nodes[0];
    leader.expect_alarms();
    let (status, body) = leader
        .post_bytes("/db/load", std::fs::read(source.path()).unwrap().into())
        .await;
    assert_eq!(status, 200, "{body}");
    flip_bit_in_marker(&cluster.dir(0).join("db.sqlite"));

    let queued = cluster.nodes[0]
        .post("/db/execute?queue&wait", r#"["INSERT INTO t VALUES('queued')"]"#)
        .await;
    assert!(
        queued.status == 200 && !queued.body.contains("error"),
        "{}",
        queued.body
    );
    let count = "/db/query?level=none&q=SELECT+count(*)+FROM+t";
    cluster.nodes[1]
        .wait_for(count, |response| response.body.contains("[[2]]"))
        .await;
    cluster.nodes[0].wait_for_log("failed its checksum").await;
}

#[tokio::test]
async fn stale_index_fails_a_statement_and_can_be_repaired_online() {
    let (_temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let schema = json!([
        "CREATE TABLE job(id INTEGER PRIMARY KEY, status TEXT)",
        "CREATE INDEX open_job ON job(status) WHERE status <> \"done\"",
        "INSERT INTO job VALUES(1, 'new'), (2, 'done')",
        "ALTER TABLE job ADD COLUMN done INTEGER DEFAULT 0",
    ]);
    node.post_text("/db/execute", &schema.to_string()).await;
    let delete = r#"["DELETE FROM job WHERE id = 2"]"#;
    let failed = node.post("/db/execute", delete).await.json();
    assert_eq!(failed["results"][0]["error"], "database disk image is malformed");

    let status = "/status?key=store.divergence";
    let corrupt = node
        .wait_for(status, |response| response.json()["corruption"] != "")
        .await;
    assert_eq!(corrupt.json()["corruption"], "row 2 missing from index open_job");
    let events = node.wait_for("/quorlite/events", |events| events.body.contains("database_corrupt"));
    assert_eq!(
        events.await.body.matches("row 2 missing from index open_job").count(),
        1
    );
    assert!(node.get("/metrics").await.body.contains("quorlite_database_corrupt 1"));
    for target in ["/readyz", "/db/backup?fmt=sql"] {
        assert_eq!(node.get(target).await.status, 200, "{target}");
    }
    assert!(node.download("/db/backup").await.starts_with(b"SQLite format 3"));

    node.post_text("/db/execute", r#"["REINDEX open_job"]"#).await;
    let deleted = node.post("/db/execute", delete).await.json();
    assert_eq!(deleted["results"][0]["rows_affected"], 1);
    node.wait_for(status, |response| response.json()["corruption"] == "")
        .await;
}

#[tokio::test]
async fn nodes_with_another_result_log_the_normalized_sql_and_copy_the_leader() {
    let libraries = tempfile::tempdir().unwrap();
    let library = compile_pid_extension(libraries.path());
    let mut cluster = TestCluster::form_with(&["-extensions-path", library.to_str().unwrap()]).await;
    cluster.nodes[1..].iter_mut().for_each(TestServer::expect_alarms);
    let leader = &cluster.nodes[0];
    let write = json!([
        "CREATE TABLE t(a, b, c)",
        ["INSERT INTO t VALUES(pid(), 'secret literal', ?)", "secret parameter"]
    ]);
    let response = leader.post_text("/db/execute", &write.to_string()).await;
    assert!(!response.contains("error"), "{response}");

    for follower in &cluster.nodes[1..] {
        let is_resynced = |response: &TestResponse| response.json()["resyncs"] == 1;
        let status = follower.wait_for("/status?key=store.divergence", is_resynced).await;
        assert_eq!(status.json()["quarantines"], 0);
        let stored = follower.get("/db/query?level=linearizable&q=SELECT+a+FROM+t").await;
        assert_eq!(stored.json()["results"][0]["values"], json!([[leader.process_id()]]));
        let log = follower.log();
        assert!(
            log.contains(MISMATCH_MESSAGE) && log.contains("INSERT INTO t VALUES"),
            "{log}"
        );
        assert!(
            !log.contains("secret literal") && !log.contains("secret parameter"),
            "{log}"
        );
    }
    assert_same_content(&cluster.nodes).await;
}

/// The virtual table `late` counts the rows of table `t` during COMMIT. It rejects the commit after an insert of NULL.
const LATE_EXTENSION_SOURCE: &str = r#"
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
typedef struct { sqlite3_vtab base; sqlite3 *db; int rejects; } Late;
static int create(sqlite3 *db, void *data, int count, const char *const *args, sqlite3_vtab **out, char **error) {
  Late *table = sqlite3_malloc(sizeof(Late));
  if (!table) return SQLITE_NOMEM;
  *table = (Late){.db = db};
  *out = &table->base;
  return sqlite3_declare_vtab(db, "CREATE TABLE x(a)");
}
static int destroy(sqlite3_vtab *table) { sqlite3_free(table); return SQLITE_OK; }
static int begin(sqlite3_vtab *table) { ((Late *)table)->rejects = 0; return SQLITE_OK; }
static int update(sqlite3_vtab *table, int count, sqlite3_value **values, sqlite3_int64 *rowid) {
  ((Late *)table)->rejects |= sqlite3_value_type(values[2]) == SQLITE_NULL;
  *rowid = 1;
  return SQLITE_OK;
}
static int flush(sqlite3_vtab *table) {
  if (((Late *)table)->rejects) return SQLITE_CONSTRAINT;
  return sqlite3_exec(((Late *)table)->db, "UPDATE total SET n = (SELECT count(*) FROM t)", 0, 0, 0);
}
static int plan(sqlite3_vtab *table, sqlite3_index_info *info) { return SQLITE_ERROR; }
static sqlite3_module module = {.xCreate = create, .xConnect = create, .xDisconnect = destroy, .xDestroy = destroy,
  .xBestIndex = plan, .xBegin = begin, .xUpdate = update, .xSync = flush};
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_module(db, "late", &module, 0);
}"#;

#[tokio::test]
async fn virtual_table_that_writes_or_fails_during_the_commit_causes_no_mismatch() {
    let libraries = tempfile::tempdir().unwrap();
    let library = compile_extension(libraries.path(), "late", LATE_EXTENSION_SOURCE);
    let cluster = TestCluster::form_with(&["-extensions-path", library.to_str().unwrap()]).await;
    let node = &cluster.nodes[0];
    let schema = r#"["CREATE TABLE t(a); CREATE TABLE total AS SELECT 0 AS n", "CREATE VIRTUAL TABLE v USING late"]"#;
    node.post_text("/db/execute", schema).await;
    for (value, is_rejected) in [("1", false), ("NULL", true), ("2", false)] {
        let write = format!(r#"["INSERT INTO t VALUES({value}); INSERT INTO v VALUES({value})"]"#);
        let response = node.post_text("/db/execute", &write).await;
        assert_eq!(response.contains("error"), is_rejected, "{response}");
    }
    for node in &cluster.nodes {
        let total = node.get("/db/query?level=linearizable&q=SELECT+n+FROM+total").await;
        assert_eq!(total.json()["results"][0]["values"], json!([[2]]));
        assert!(!node.log().contains(MISMATCH_MESSAGE));
    }
}
