//! Extensions of SQLite on real servers: those that are built in, and libraries that are compiled here.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::Compression;
use flate2::write::GzEncoder;
use zip::write::SimpleFileOptions;

use crate::cluster::{Trio, assert_same_content};
use crate::headers::headers;
use crate::server::{Addresses, Server, folder, run};

const BUILT_IN: [&str; 2] = ["-extensions", "vec,regexp,uuid,percentile"];

/// The three nearest to one vector, nearest first.
const NEAREST: &str = r#"["SELECT name FROM place WHERE at MATCH '[0.9, 0.1]' AND k = 3 ORDER BY distance"]"#;
const NEIGHBOURS: &str = r#""values":[["east"],["north"],["south"]]"#;

#[tokio::test]
async fn neighbours_are_found_on_every_node() {
    let mut trio = Trio::form_with(&BUILT_IN).await;
    let written = trio.nodes[1]
        .say(
            "/db/execute",
            r#"["CREATE VIRTUAL TABLE place USING vec0(name text, at float[2])",
                "INSERT INTO place(name, at) VALUES('east', '[1, 0]'), ('north', '[0, 1]'), ('west', '[-1, 0]')",
                ["INSERT INTO place(name, at) VALUES('south', ?)", "[0, -1]"],
                "CREATE TABLE t(id TEXT DEFAULT (uuid()), name TEXT CHECK(name REGEXP '^[a-z]+$'))",
                "INSERT INTO t(name) SELECT name FROM place"]"#,
        )
        .await;
    assert!(!written.contains("error"), "{written}");
    let refused = trio.nodes[2]
        .say("/db/execute", r#"["INSERT INTO t(name) VALUES('7')"]"#)
        .await;
    assert!(refused.contains("CHECK constraint failed"), "{refused}");
    for node in &trio.nodes {
        node.until("/status?key=extensions.names", |answer| {
            answer.body == r#"["regexp","uuid","vec"]"#
        })
        .await;
        for level in ["weak", "linearizable"] {
            let found = node.say(&format!("/db/query?level={level}"), NEAREST).await;
            assert!(found.contains(NEIGHBOURS), "{found}");
        }
    }
    assert_same_content(&trio.nodes).await;

    let dump = trio.nodes[0].fetch("/db/backup?fmt=sql").await;
    let (_held, dir) = folder();
    let lone = Server::start(&dir, &BUILT_IN).await;
    let loaded = lone.post_bytes("/db/load", dump).await;
    assert!(loaded.0 == 200 && !loaded.1.contains("error"), "{}", loaded.1);
    let found = lone.say("/db/query", NEAREST).await;
    assert!(found.contains(NEIGHBOURS), "{found}");
    lone.stop().await;

    let third = trio.nodes.pop().unwrap();
    let at = Addresses {
        http: third.http.clone(),
        raft: third.raft.clone(),
    };
    third.stop().await;
    let third = Server::launch(&trio.dir(2), &at, &[&["-node-id", "n3"], &BUILT_IN[..]].concat());
    third.until_ready().await;
    let found = third.say("/db/query?level=none", NEAREST).await;
    assert!(found.contains(NEIGHBOURS), "{found}");
    trio.nodes.push(third);

    // The joiner gets the database itself.
    trio.nodes[0].say("/snapshot?trailing_logs=0", "").await;
    let raft = trio.nodes[0].raft.clone();
    let (_held, dir) = folder();
    let words = ["-node-id", "n4", "-join", &raft];
    let joiner = Server::launch(&dir, &Addresses::free(), &[&words[..], &BUILT_IN[..]].concat());
    joiner.until_ready().await;
    let found = joiner.say("/db/query?level=linearizable", NEAREST).await;
    assert!(found.contains(NEIGHBOURS), "{found}");
    trio.nodes.push(joiner);
    assert_same_content(&trio.nodes).await;

    let (_held, dir) = folder();
    let words = ["-node-id", "n5", "-join", &raft, "-join-attempts", "1"];
    let mut other = Server::launch(&dir, &Addresses::free(), &words);
    other
        .until_logged("the cluster uses regexp, uuid, vec, the joining node was started with no extensions")
        .await;
    assert_eq!(other.exit().await.code(), Some(1));
}

#[tokio::test]
async fn a_lone_node_is_started_with_other_extensions() {
    let (_held, dir) = folder();
    let server = Server::start(&dir, &[]).await;
    let asked = r#"["SELECT vec_length('[1, 2]') AS n"]"#;
    server.say("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    assert!(
        server
            .say("/db/query", asked)
            .await
            .contains("no such function: vec_length")
    );
    server.stop().await;
    let server = Server::start(&dir, &BUILT_IN).await;
    let found = server.say("/db/query", asked).await;
    assert!(found.contains("[[2]]"), "{found}");
    server.stop().await;
}

#[test]
fn an_unknown_extension_is_refused_by_name() {
    let (code, _, said) = run(&["-extensions", "vector", "data"]);
    assert_eq!(code, Some(1));
    assert!(
        said.contains("there is no built-in extension \"vector\", but percentile, regexp, uuid, vec"),
        "{said}"
    );
}

/// `dice()` says that it may answer anything; `crash()` does not say that it ends the process.
const DICE: &str = r#"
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

/// Compiles `source` as `folder/name.so`.
pub fn compile(folder: &Path, name: &str, source: &str) -> PathBuf {
    let (text, library) = (folder.join(format!(".{name}.c")), folder.join(format!("{name}.so")));
    fs::write(&text, source).unwrap();
    let mut command = Command::new("cc");
    command.args(["-O2", "-fPIC", "-shared", "-I"]).arg(headers());
    let done = command.arg("-o").arg(&library).arg(&text).status().unwrap();
    assert!(done.success());
    library
}

fn twice(folder: &Path) -> PathBuf {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/guides/extensions.md");
    let page = fs::read_to_string(page).unwrap();
    let (_, source) = page.split_once("```c\n").unwrap();
    compile(folder, "twice", source.split_once("```").unwrap().0)
}

#[tokio::test]
async fn libraries_come_from_every_kind_of_path() {
    let libraries = tempfile::tempdir().unwrap();
    let library = twice(libraries.path());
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
    archive.append_path_with_name(&library, "twice.so").unwrap();
    archive.into_inner().unwrap().finish().unwrap();

    let (_held, dir) = folder();
    let asked = r#"["SELECT twice(21) AS n"]"#;
    for path in [libraries.path(), &library, &zipped, &packed] {
        let server = Server::start(&dir, &["-extensions-path", path.to_str().unwrap()]).await;
        let found = server.say("/db/query", asked).await;
        assert!(found.contains("[[42]]"), "{}: {found}", path.display());
        let told = server.get("/status?key=extensions").await.json();
        assert_eq!(told["names"], serde_json::json!(["twice.so"]));
        assert_eq!(told["dir"].as_str(), dir.join("extensions").to_str());
        let used = server.get("/status?key=store.sqlite3.extensions").await.body;
        assert_eq!(used, r#"["twice.so"]"#);
        server.stop().await;
    }
    let server = Server::start(&dir, &[]).await;
    assert!(server.say("/db/query", asked).await.contains("no such function: twice"));
    server.stop().await;
}

#[tokio::test]
async fn what_cannot_be_loaded_is_refused_with_the_reason() {
    let files = tempfile::tempdir().unwrap();
    let plain = files.path().join("plain.so");
    fs::write(&plain, "no library").unwrap();
    let nested = files.path().join("nested.zip");
    let mut archive = zip::ZipWriter::new(File::create(&nested).unwrap());
    archive.start_file("below/x.so", SimpleFileOptions::default()).unwrap();
    archive.finish().unwrap();
    for (path, reason) in [
        (&plain, "plain.so: load extension: "),
        (
            &nested,
            "nested.zip: below/x.so in it lies in a folder: an archive holds libraries, and no folders",
        ),
    ] {
        let (_held, dir) = folder();
        let mut server = Server::launch(&dir, &Addresses::free(), &["-extensions-path", path.to_str().unwrap()]);
        assert_eq!(server.exit().await.code(), Some(1));
        server.until_logged(reason).await;
    }
}

#[tokio::test]
async fn a_library_is_loaded_wherever_a_database_is_opened() {
    let libraries = tempfile::tempdir().unwrap();
    twice(libraries.path());
    let words = ["-extensions-path", libraries.path().to_str().unwrap()];
    let mut trio = Trio::form_with(&words).await;
    // SQLite's check computes the index, and so needs the function.
    let made = r#"["CREATE TABLE t(n)", "CREATE INDEX i ON t(twice(n))", "INSERT INTO t VALUES(1), (20)"]"#;
    let made = trio.nodes[1].say("/db/execute", made).await;
    assert!(!made.contains("error"), "{made}");
    let backup = trio.nodes[2].fetch("/db/backup").await;
    let loaded = trio.nodes[0].post_bytes("/db/load", backup.clone()).await;
    assert_eq!(loaded.0, 200, "{}", loaded.1);
    let asked = r#"["SELECT n FROM t WHERE twice(n) = 40"]"#;
    for node in &trio.nodes {
        let found = node.say("/db/query?level=linearizable", asked).await;
        assert!(found.contains("[[20]]"), "{found}");
    }
    trio.nodes[0].say("/snapshot?trailing_logs=0", "").await;
    let (_held, dir) = folder();
    let raft = trio.nodes[0].raft.clone();
    let joiner = Server::launch(
        &dir,
        &Addresses::free(),
        &[&words[..], &["-node-id", "n4", "-join", &raft]].concat(),
    );
    joiner.until_ready().await;
    let found = joiner.say("/db/query?level=linearizable", asked).await;
    assert!(found.contains("[[20]]"), "{found}");
    trio.nodes.push(joiner);
    assert_same_content(&trio.nodes).await;

    let (_held, dir) = folder();
    let lone = Server::start(&dir, &words).await;
    let booted = lone.post_bytes("/boot", backup).await;
    assert_eq!(booted.0, 200, "{}", booted.1);
    let found = lone.say("/db/query", asked).await;
    assert!(found.contains("[[20]]"), "{found}");
    lone.stop().await;
}

#[tokio::test]
async fn a_write_that_crashes_its_library_is_passed_over() {
    let libraries = tempfile::tempdir().unwrap();
    compile(libraries.path(), "dice", DICE);
    let words = ["-extensions-path", libraries.path().to_str().unwrap()];
    let (_held, dir) = folder();
    let server = Server::start(&dir, &words).await;
    let rolled = server.say("/db/query", r#"["SELECT dice() AS n"]"#).await;
    assert!(rolled.contains("[[4]]"), "{rolled}");
    let refused = server
        .say(
            "/db/execute",
            r#"["CREATE TABLE t(n)", "INSERT INTO t VALUES(dice())"]"#,
        )
        .await;
    let way_out = "dice() may answer otherwise on each node: ask for its value in a query, and write that";
    assert!(refused.contains(way_out), "{refused}");
    server
        .say("/db/execute", r#"["CREATE TABLE t(n)", "INSERT INTO t VALUES(1)"]"#)
        .await;

    let body = r#"["INSERT INTO t VALUES(crash())"]"#;
    let headers = [("content-type", "application/json")];
    let mut server = server;
    let answer = server
        .try_send(hyper::Method::POST, "/db/execute", &headers, body)
        .await;
    assert!(answer.is_err(), "{answer:?}");
    assert_eq!(server.exit().await.code(), None);
    let mut again = Server::launch(&dir, &Addresses::free(), &words);
    assert_eq!(again.exit().await.code(), None);

    // As docs/guides/extensions.md says.
    fs::rename(dir.join("extensions"), dir.join("set-aside")).unwrap();
    let waiting = Server::launch(&dir, &Addresses::free(), &[]);
    let ready = waiting
        .until("/readyz", |answer| {
            answer
                .body
                .contains("this node lacks extensions that the cluster uses: dice.so")
        })
        .await;
    let (_, rest) = ready.body.split_once("entry ").unwrap();
    let index: u64 = rest.split(' ').next().unwrap().parse().unwrap();
    let rows = waiting.say("/db/query?level=none", r#"["SELECT n FROM t"]"#).await;
    assert!(rows.contains("[[1]]"), "{rows}");
    let skipped = waiting.post(&format!("/quorlite/skip?index={index}"), "").await;
    assert_eq!(skipped.status, 200, "{}", skipped.body);
    waiting.until_ready().await;
    waiting.stop().await;
    let server = Server::start(&dir, &words).await;
    let written = server.say("/db/execute", r#"["INSERT INTO t VALUES(2)"]"#).await;
    assert!(!written.contains("error"), "{written}");
    let rows = server.say("/db/query", r#"["SELECT n FROM t"]"#).await;
    assert!(rows.contains("[[1],[2]]"), "{rows}");
    server.stop().await;
}
