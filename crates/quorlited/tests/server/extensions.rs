//! Tests SQLite extensions on real servers: the built-in extensions, and shared libraries that the tests compile.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use launcher::{Addresses, TestServer};
use tar::EntryType;
use zip::write::SimpleFileOptions;

use crate::support::cluster::{QUICK_JOIN_FLAGS, TestCluster};
use crate::support::extension::compile_extension;
use crate::support::server::{assert_same_content, run_quorlited, temp_data_dir};

mod destructors;
mod file_access;
mod handles;
mod loading;
mod nested_sql;
mod permissions;
mod recursion;

const EXTENSION_FLAGS: [&str; 2] = ["-extensions", "vec,regexp,uuid,percentile"];

/// A query that finds the three nearest neighbors of a vector, nearest first.
const NEIGHBORS_QUERY: &str = r#"["SELECT name FROM place WHERE at MATCH '[0.9, 0.1]' AND k = 3 ORDER BY distance"]"#;
const EXPECTED_NEIGHBORS: &str = r#""values":[["east"],["north"],["south"]]"#;

async fn assert_dump_supports_vector_search(source: &TestServer) {
    let dump = source.download("/db/backup?fmt=sql").await;
    let (_temp_dir, dir) = temp_data_dir();
    let single_node = TestServer::start(&dir, &EXTENSION_FLAGS).await;
    let loaded = single_node.post_bytes("/db/load", dump).await;
    assert!(loaded.0 == 200 && !loaded.1.contains("error"), "{}", loaded.1);
    let found = single_node.post_text("/db/query", NEIGHBORS_QUERY).await;
    assert!(found.contains(EXPECTED_NEIGHBORS), "{found}");
    single_node.stop().await;
}

#[tokio::test]
async fn vector_search_works_on_every_node() {
    let mut cluster = TestCluster::form_with(&EXTENSION_FLAGS).await;
    let written = cluster.nodes[1]
        .post_text(
            "/db/execute",
            r#"["CREATE VIRTUAL TABLE place USING vec0(name text, at float[2])",
                "INSERT INTO place(name, at) VALUES('east', '[1, 0]'), ('north', '[0, 1]'), ('west', '[-1, 0]')",
                ["INSERT INTO place(name, at) VALUES('south', ?)", "[0, -1]"],
                "CREATE TABLE t(id TEXT DEFAULT (uuid()), name TEXT CHECK(name REGEXP '^[a-z]+$'))",
                "INSERT INTO t(name) SELECT name FROM place"]"#,
        )
        .await;
    assert!(!written.contains("error"), "{written}");
    let rejected = cluster.nodes[2]
        .post_text("/db/execute", r#"["INSERT INTO t(name) VALUES('7')"]"#)
        .await;
    assert!(rejected.contains("CHECK constraint failed"), "{rejected}");
    for node in &cluster.nodes {
        node.wait_for("/status?key=extensions.names", |response| {
            response.body == r#"["uuid","vec"]"#
        })
        .await;
        for level in ["weak", "linearizable"] {
            let found = node
                .post_text(&format!("/db/query?level={level}"), NEIGHBORS_QUERY)
                .await;
            assert!(found.contains(EXPECTED_NEIGHBORS), "{found}");
        }
    }
    assert_same_content(&cluster.nodes).await;

    assert_dump_supports_vector_search(&cluster.nodes[0]).await;

    let third = cluster.nodes.pop().unwrap();
    let at = Addresses {
        http: third.http.clone(),
        raft: third.raft.clone(),
    };
    third.stop().await;
    let third = TestServer::spawn(
        &cluster.dir(2),
        &at,
        &[&["-node-id", "n3"], &EXTENSION_FLAGS[..]].concat(),
    );
    third.wait_ready().await;
    let found = third.post_text("/db/query?level=none", NEIGHBORS_QUERY).await;
    assert!(found.contains(EXPECTED_NEIGHBORS), "{found}");
    cluster.nodes.push(third);

    // Compact the log, so that the joining node receives a snapshot.
    cluster.nodes[0].post_text("/snapshot?trailing_logs=0", "").await;
    let raft = cluster.nodes[0].raft.clone();
    let (_temp_dir, dir) = temp_data_dir();
    let args = ["-node-id", "n4", "-join", &raft];
    let joiner = TestServer::spawn(&dir, &Addresses::free(), &[&args[..], &EXTENSION_FLAGS[..]].concat());
    joiner.wait_ready().await;
    let found = joiner.post_text("/db/query?level=linearizable", NEIGHBORS_QUERY).await;
    assert!(found.contains(EXPECTED_NEIGHBORS), "{found}");
    cluster.nodes.push(joiner);
    assert_same_content(&cluster.nodes).await;

    let (_temp_dir, dir) = temp_data_dir();
    let args = [&["-node-id", "n5", "-join", &raft], &QUICK_JOIN_FLAGS[..]].concat();
    let mut other = TestServer::spawn(&dir, &Addresses::free(), &args);
    other
        .wait_for_log("the cluster uses uuid, vec, but the joining node was started with no extensions")
        .await;
    assert_eq!(other.wait_for_exit().await.code(), Some(1));
}

#[tokio::test]
async fn single_node_can_restart_with_different_extensions() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let query = r#"["SELECT vec_length('[1, 2]') AS n"]"#;
    server.post_text("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert!(
        server
            .post_text("/db/query", query)
            .await
            .contains("no such function: vec_length")
    );
    server.stop().await;
    let server = TestServer::start(&dir, &EXTENSION_FLAGS).await;
    let found = server.post_text("/db/query", query).await;
    assert!(found.contains("[[2]]"), "{found}");
    server.stop().await;
}

/// The C source of an extension whose `regexp()` matches everything.
const REGEXP_EXTENSION_SOURCE: &str = r#"
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void match_all(sqlite3_context *context, int count, sqlite3_value **values) { sqlite3_result_int(context, 1); }
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "regexp", 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, match_all, 0, 0);
}
"#;

#[tokio::test]
async fn regexp_is_built_in_and_a_library_can_replace_it() {
    let (library_dir, _) = temp_data_dir();
    let library = compile_extension(library_dir.path(), "everything", REGEXP_EXTENSION_SOURCE);
    let library = library.to_str().unwrap();
    let replaced = ["-extensions", "regexp", "-extensions-path", library];
    for (flags, expected) in [(&[][..], "[[1,0]]"), (&replaced[..], "[[1,1]]")] {
        let (_temp_dir, dir) = temp_data_dir();
        let server = TestServer::start(&dir, flags).await;
        let write = r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES(1) RETURNING 'a' REGEXP '^a', 'b' REGEXP '^a'"]"#;
        let read = r#"["SELECT 'a' REGEXP '^a', 'b' REGEXP '^a'"]"#;
        for (target, body) in [("/db/execute", write), ("/db/query", read)] {
            let response = server.post_text(target, body).await;
            assert!(response.contains(expected), "{flags:?} {target}: {response}");
        }
        let listed = server.get("/status?key=extensions").await.body;
        assert!(!listed.contains("regexp"), "{listed}");
        server.stop().await;
    }
}

#[test]
fn unknown_extension_is_rejected_by_name() {
    let (code, _, output) = run_quorlited(&["-extensions", "vector", "data"]);
    assert_eq!(code, Some(1));
    assert!(
        output.contains("unknown built-in extension \"vector\"; choose from percentile, regexp, uuid, vec"),
        "{output}"
    );
}

/// The C source of an extension with two functions: `dice()` is declared nondeterministic, and `crash()` aborts the
/// process.
const DICE_EXTENSION_SOURCE: &str = r#"
#include <stdlib.h>
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void dice(sqlite3_context *call, int count, sqlite3_value **values) { sqlite3_result_int64(call, 4); }
static void crash(sqlite3_context *call, int count, sqlite3_value **values) { abort(); }
int sqlite3_dice_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  sqlite3_create_function(db, "dice", 0, SQLITE_UTF8, 0, dice, 0, 0);
  return sqlite3_create_function(db, "crash", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, crash, 0, 0);
}"#;

/// Compiles the example from docs/guides/extensions.md, which defines the SQL function `twice()`, to `dir/twice.so`.
fn compile_example_extension(dir: &Path) -> PathBuf {
    let source = include_str!("../../../../examples/extension/twice.c");
    compile_extension(dir, "twice", source)
}

#[tokio::test]
async fn libraries_load_from_files_directories_and_archives() {
    let libraries = tempfile::tempdir().unwrap();
    let library = compile_example_extension(libraries.path());
    fs::create_dir(libraries.path().join("below")).unwrap();
    let bytes = fs::read(&library).unwrap();

    let archives = tempfile::tempdir().unwrap();
    let zipped = archives.path().join("some.zip");
    let mut archive = zip::ZipWriter::new(File::create(&zipped).unwrap());
    archive.start_file("twice.so", SimpleFileOptions::default()).unwrap();
    archive.write_all(&bytes).unwrap();
    archive.finish().unwrap();
    let packed = archives.path().join("packed");
    let mut archive = tar::Builder::new(GzEncoder::new(File::create(&packed).unwrap(), Compression::fast()));
    // These are the entries of `tar -C DIR .`. The builder would remove the dots.
    for (name, kind, content) in [
        ("./", EntryType::Directory, &[][..]),
        ("./twice.so", EntryType::Regular, &bytes),
    ] {
        let mut header = tar::Header::new_old();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(kind);
        header.set_size(content.len() as u64);
        header.set_cksum();
        archive.append(&header, content).unwrap();
    }
    archive.into_inner().unwrap().finish().unwrap();

    let (_temp_dir, dir) = temp_data_dir();
    let query = r#"["SELECT twice(21) AS n"]"#;
    for path in [libraries.path(), &library, &zipped, &packed] {
        let server = TestServer::start(&dir, &["-extensions-path", path.to_str().unwrap()]).await;
        let found = server.post_text("/db/query", query).await;
        assert!(found.contains("[[42]]"), "{}: {found}", path.display());
        let output = server.get("/status?key=extensions").await.json();
        assert_eq!(output["names"], serde_json::json!(["twice.so"]));
        assert_eq!(output["dir"].as_str(), dir.join("extensions").to_str());
        let used = server.get("/status?key=store.sqlite3.extensions").await.body;
        assert_eq!(used, r#"["twice.so"]"#);
        server.stop().await;
    }
    let server = TestServer::start(&dir, &[]).await;
    assert!(
        server
            .post_text("/db/query", query)
            .await
            .contains("no such function: twice")
    );
    server.stop().await;
}

#[tokio::test]
async fn invalid_library_fails_startup_with_the_reason() {
    let files = tempfile::tempdir().unwrap();
    let plain = files.path().join("plain.so");
    fs::write(&plain, "no library").unwrap();
    let nested = files.path().join("nested.zip");
    let mut archive = zip::ZipWriter::new(File::create(&nested).unwrap());
    archive.start_file("below/x.so", SimpleFileOptions::default()).unwrap();
    archive.finish().unwrap();
    for (path, reason) in [
        (&plain, "plain.so: could not load extension: "),
        (
            &nested,
            "nested.zip: archive entry below/x.so is inside a directory; \
             all libraries must be at the top level of the archive",
        ),
    ] {
        let (_temp_dir, dir) = temp_data_dir();
        let mut server = TestServer::spawn(&dir, &Addresses::free(), &["-extensions-path", path.to_str().unwrap()]);
        assert_eq!(server.wait_for_exit().await.code(), Some(1));
        server.wait_for_log(reason).await;
    }
}

#[tokio::test]
async fn extension_works_after_backup_load_snapshot_and_boot_import() {
    let libraries = tempfile::tempdir().unwrap();
    compile_example_extension(libraries.path());
    let args = ["-extensions-path", libraries.path().to_str().unwrap()];
    let mut cluster = TestCluster::form_with(&args).await;
    // Loading a backup runs SQLite's integrity check, which evaluates this index expression. The check therefore needs
    // the extension's `twice()` function.
    let created = r#"["CREATE TABLE t(n)", "CREATE INDEX i ON t(twice(n))", "INSERT INTO t VALUES(1), (20)"]"#;
    let created = cluster.nodes[1].post_text("/db/execute", created).await;
    assert!(!created.contains("error"), "{created}");
    let backup = cluster.nodes[2].download("/db/backup").await;
    let loaded = cluster.nodes[0].post_bytes("/db/load", backup.clone()).await;
    assert_eq!(loaded.0, 200, "{}", loaded.1);
    let query = r#"["SELECT n FROM t WHERE twice(n) = 40"]"#;
    for node in &cluster.nodes {
        let found = node.post_text("/db/query?level=linearizable", query).await;
        assert!(found.contains("[[20]]"), "{found}");
    }
    cluster.nodes[0].post_text("/snapshot?trailing_logs=0", "").await;
    let (_temp_dir, dir) = temp_data_dir();
    let raft = cluster.nodes[0].raft.clone();
    let joiner = TestServer::spawn(
        &dir,
        &Addresses::free(),
        &[&args[..], &["-node-id", "n4", "-join", &raft]].concat(),
    );
    joiner.wait_ready().await;
    let found = joiner.post_text("/db/query?level=linearizable", query).await;
    assert!(found.contains("[[20]]"), "{found}");
    cluster.nodes.push(joiner);
    assert_same_content(&cluster.nodes).await;

    let (_temp_dir, dir) = temp_data_dir();
    let single_node = TestServer::start(&dir, &args).await;
    let booted = single_node.post_bytes("/boot", backup).await;
    assert_eq!(booted.0, 200, "{}", booted.1);
    let found = single_node.post_text("/db/query", query).await;
    assert!(found.contains("[[20]]"), "{found}");
    single_node.stop().await;
}

#[tokio::test]
async fn write_that_crashes_an_extension_is_not_replayed() {
    let libraries = tempfile::tempdir().unwrap();
    compile_extension(libraries.path(), "dice", DICE_EXTENSION_SOURCE);
    let args = ["-extensions-path", libraries.path().to_str().unwrap()];
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &args).await;
    let rolled = server.post_text("/db/query", r#"["SELECT dice() AS n"]"#).await;
    assert!(rolled.contains("[[4]]"), "{rolled}");
    let rejected = server
        .post_text(
            "/db/execute",
            r#"["CREATE TABLE t(n)", "INSERT INTO t VALUES(dice())"]"#,
        )
        .await;
    let hint = "dice() is not deterministic and cannot be used in a write; \
                compute its value in a query and write the result";
    assert!(rejected.contains(hint), "{rejected}");
    server
        .post_text("/db/execute", r#"["CREATE TABLE t(n)", "INSERT INTO t VALUES(1)"]"#)
        .await;

    let body = r#"["INSERT INTO t VALUES(crash())"]"#;
    let headers = [("content-type", "application/json")];
    let mut server = server;
    let response = server
        .try_send(hyper::Method::POST, "/db/execute", &headers, body)
        .await;
    assert!(response.is_err(), "{response:?}");
    assert_eq!(server.wait_for_exit().await.code(), None);
    let server = TestServer::start(&dir, &args).await;
    let written = server.post_text("/db/execute", r#"["INSERT INTO t VALUES(2)"]"#).await;
    assert!(!written.contains("error"), "{written}");
    let rows = server.post_text("/db/query", r#"["SELECT n FROM t"]"#).await;
    assert!(rows.contains("[[1],[2]]"), "{rows}");
    server.stop().await;
}

/// The C source of an extension whose function changes the schema like SpatiaLite's `CreateTopology()`.
const MIGRATE_EXTENSION_SOURCE: &str = r#"
#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void add_column(sqlite3_context *call, int count, sqlite3_value **values) {
  const char *sql = "ALTER TABLE place ADD geometry; CREATE INDEX place_geometry ON place(geometry)";
  sqlite3_result_int(call, sqlite3_exec(sqlite3_context_db_handle(call), sql, 0, 0, 0));
}
int sqlite3_migrate_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "add_column", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, add_column, 0, 0);
}"#;

#[tokio::test]
async fn statement_stops_after_its_function_has_changed_the_schema() {
    let libraries = tempfile::tempdir().unwrap();
    compile_extension(libraries.path(), "migrate", MIGRATE_EXTENSION_SOURCE);
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &["-extensions-path", libraries.path().to_str().unwrap()]).await;
    let execute = async |body| server.post_text("/db/execute", body).await;
    execute(r#"["CREATE TABLE t(a)", "CREATE TABLE place(id INTEGER PRIMARY KEY)"]"#).await;

    // ALTER TABLE frees the definition of `t`, which the insert would pass to the preupdate hook.
    let nested = execute(r#"["INSERT INTO t SELECT add_column()"]"#).await;
    assert!(nested.contains("error"), "{nested}");
    let plain = execute(r#"["SELECT add_column()", "INSERT INTO place(geometry) VALUES(1)"]"#).await;
    assert!(!plain.contains("error"), "{plain}");
    let rows = server.post_text("/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(rows.contains("[[0]]"), "{rows}");
    server.stop().await;
}
