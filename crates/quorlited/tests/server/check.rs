//! End-to-end tests of `quorlited check`.

use std::fs;
use std::path::{Path, PathBuf};

use hyper::Method;
use launcher::{Addresses, TestServer};
use serde_json::Value;

use crate::support::server::{run_quorlited, temp_data_dir};

/// Starts a node, runs a series of writes and kills the node. Returns the temporary directory, the data directory and
/// the node's addresses.
async fn create_killed_node_dir() -> (tempfile::TempDir, PathBuf, Addresses) {
    let (temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let mut server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    server
        .post_text(
            "/db/execute",
            r#"["CREATE TABLE t(id INTEGER PRIMARY KEY, text TEXT)"]"#,
        )
        .await;
    for _ in 0..30 {
        let insert = r#"[["INSERT INTO t(text) VALUES(?)", "a row that can be found"]]"#;
        assert!(!server.post_text("/db/execute", insert).await.contains("error"));
    }
    server.send_signal("KILL");
    server.wait_for_exit().await;
    (temp_dir, dir, addresses)
}

/// Asserts that a node starts successfully on `dir`.
async fn assert_node_starts(dir: &Path, addresses: &Addresses) {
    let server = TestServer::spawn(dir, addresses, &[]);
    server.wait_ready().await;
    server.stop().await;
}

fn run_check(dir: &Path) -> (Option<i32>, String, String) {
    run_quorlited(&["check", dir.to_str().unwrap()])
}

/// Flips a bit in an occurrence of `text` in the file at `path`, and returns the offset of the changed byte.
/// `occurrence` selects the occurrence, counting from 0.
fn flip_bit(path: &Path, text: &[u8], occurrence: usize) -> usize {
    let mut bytes = fs::read(path).unwrap();
    let mut occurrences = bytes
        .windows(text.len())
        .enumerate()
        .filter(|(_, window)| *window == text);
    let (at, _) = occurrences.nth(occurrence).unwrap();
    bytes[at] ^= 1;
    fs::write(path, bytes).unwrap();
    at
}

#[tokio::test]
async fn killed_node_passes_the_check() {
    let (_temp_dir, dir, addresses) = create_killed_node_dir().await;
    let (code, out, err) = run_check(&dir);
    assert_eq!((code, err.as_str()), (Some(0), ""), "{out}");
    for line in [
        "ok       identity",
        "ok       log",
        "ok       wal",
        "ok       checksums",
        "ok       database",
        "ok       consistency",
    ] {
        assert!(out.contains(line), "{line}: {out}");
    }
    assert!(out.contains("records 0.0 to 1."), "{out}");
    assert!(out.contains("last entry: term 1, index "), "{out}");
    assert!(!out.contains("CORRUPT"), "{out}");
    assert!(out.ends_with("is intact\n"), "{out}");
    assert_node_starts(&dir, &addresses).await;
    assert_eq!(run_check(&dir).0, Some(0));
}

#[tokio::test]
async fn running_node_cannot_be_checked() {
    let (_temp_dir, dir) = temp_data_dir();
    let server = TestServer::start(&dir, &[]).await;
    let (code, out, err) = run_check(&dir);
    assert_eq!((code, out.as_str()), (Some(2), ""), "{err}");
    assert!(
        err.contains("could not run the check") && err.contains("is used by another process"),
        "{err}"
    );
    server.stop().await;
}

#[tokio::test]
async fn corruption_is_reported_with_file_offset_and_remedy() {
    let (_temp_dir, dir, _) = create_killed_node_dir().await;
    let segment = dir.join("log/0000000000000001.seg");
    let at = flip_bit(&segment, b"a row that can be found", 3);
    let (code, out, err) = run_check(&dir);
    assert_eq!((code, err.as_str()), (Some(1), ""), "{out}");
    let line = out.lines().find(|line| line.starts_with("CORRUPT")).unwrap();
    let (file, rest) = line.split_once(" at offset ").unwrap();
    assert!(file.ends_with(segment.to_str().unwrap()), "{line}");
    let offset: usize = rest.split(':').next().unwrap().parse().unwrap();
    assert!(offset < at && at - offset < 300, "{line}, and {at}");
    assert!(out.contains("remedy: check the disk, then"), "{out}");
    assert!(
        out.ends_with("is corrupt (problems found: 1); nothing was changed\n"),
        "{out}"
    );

    let before = fs::read(&segment).unwrap();
    let (code, out, _) = run_quorlited(&["check", "--json", dir.to_str().unwrap()]);
    assert_eq!(code, Some(1));
    let document: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(
        (&document["intact"], &document["error"]),
        (&Value::Bool(false), &Value::Null)
    );
    let findings = document["findings"].as_array().unwrap();
    let corrupt: Vec<&Value> = findings.iter().filter(|it| it["severity"] == "CORRUPT").collect();
    assert_eq!(corrupt.len(), 1, "{out}");
    assert_eq!(
        (&corrupt[0]["component"], corrupt[0]["offset"].as_u64()),
        (&Value::from("log"), Some(offset as u64))
    );
    assert_eq!(fs::read(&segment).unwrap(), before);
}

#[tokio::test]
async fn incomplete_write_at_the_end_of_the_log_is_not_reported_as_corruption() {
    let (_temp_dir, dir, addresses) = create_killed_node_dir().await;
    // Corrupt the log entry that inserts the last row. That entry is in the last batch written to the log, where
    // corruption cannot be distinguished from an incomplete write.
    flip_bit(&dir.join("log/0000000000000001.seg"), b"a row that can be found", 29);
    let (code, out, _) = run_check(&dir);
    assert_eq!(code, Some(0), "{out}");
    assert_node_starts(&dir, &addresses).await;
}

#[tokio::test]
async fn check_prints_help_and_usage_errors() {
    for (args, code, text) in [
        (
            &["check", "--help"][..],
            0,
            "Usage: quorlited check [OPTIONS] <DIRECTORY>",
        ),
        (&["check", "--json"], 2, "required arguments were not provided"),
        (&["check", "a", "b"], 2, "unexpected argument 'b'"),
        (
            &["check", "nowhere"],
            2,
            "could not run the check: data directory nowhere",
        ),
    ] {
        let (exit, out, err) = run_quorlited(args);
        // Help goes to standard output, so that it can be piped to a pager.
        let (output, silent) = if code == 0 { (out, err) } else { (err, out) };
        assert_eq!((exit, silent.as_str()), (Some(code), ""), "{args:?}: {output}");
        assert!(output.contains(text), "{args:?}: {output}");
    }
    assert!(!Path::new("nowhere").exists());
}

#[tokio::test]
async fn several_corruptions_have_one_remedy() {
    let (_temp_dir, dir, _) = create_killed_node_dir().await;
    flip_bit(&dir.join("log/0000000000000001.seg"), b"a row that can be found", 3);
    flip_bit(&dir.join("identity"), b"127.0.0.1", 0);
    let (_, out, _) = run_check(&dir);
    assert_eq!(out.matches("CORRUPT").count(), 2, "{out}");
    assert_eq!(out.matches("remedy:").count(), 1, "{out}");
}

#[tokio::test]
async fn sole_voter_keeps_its_database_by_following_the_remedy_for_a_corrupt_log() {
    let (temp_dir, dir, addresses) = create_killed_node_dir().await;
    flip_bit(&dir.join("log/0000000000000001.seg"), b"a row that can be found", 3);
    let (_, out, _) = run_check(&dir);
    assert!(out.contains("move only the `log` directory"), "{out}");
    fs::rename(dir.join("log"), temp_dir.path().join("corrupt-log")).unwrap();
    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    let count = server.post_text("/db/query", r#"["SELECT count(*) FROM t"]"#).await;
    assert!(count.contains("[[30]]"), "{count}");
}

#[tokio::test]
async fn corrupt_page_is_neither_served_nor_backed_up_until_it_is_accepted() {
    const QUERY: &str = r#"["SELECT text FROM t ORDER BY id DESC LIMIT 1"]"#;
    let (_temp_dir, dir, addresses) = create_killed_node_dir().await;
    let database = dir.join("db.sqlite");
    // Another program moves the rows from the WAL to the file, and the node computes their checksums.
    rusqlite::Connection::open(&database)
        .unwrap()
        .execute_batch("SELECT * FROM t")
        .unwrap();
    let (code, out, _) = run_check(&dir);
    assert!(
        code == Some(0) && out.contains("the next startup rebuilds the checksums"),
        "{out}"
    );
    assert_node_starts(&dir, &addresses).await;
    let page = flip_bit(&database, b"a row that can be found", 0) / 4096 + 1;
    let corruption = format!("page {page} failed its checksum");
    let (code, out, _) = run_check(&dir);
    assert!(
        code == Some(1) && out.contains(&corruption) && out.contains("--accept"),
        "{out}"
    );

    let mut server = TestServer::spawn(&dir, &addresses, &[]);
    server.expect_alarms();
    server.wait_ready().await;
    let result = server.post_text("/db/query", QUERY).await;
    assert!(result.contains(&corruption), "{result}");
    for target in ["/db/backup", "/db/backup?vacuum", "/db/backup?fmt=sql"] {
        let response = server.try_send(Method::GET, target, &[], "").await;
        // A response that has already begun is aborted.
        assert!(!response.is_ok_and(|response| response.status == 200), "{target}");
    }
    server.stop().await;

    let (code, out, err) = run_quorlited(&["check", "--accept", dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{out}{err}");
    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    let result = server.post_text("/db/query", QUERY).await;
    assert!(result.contains("` row that can be found"), "{result}");
}
