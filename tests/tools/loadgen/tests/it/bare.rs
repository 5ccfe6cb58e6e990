//! Tests the baseline servers, e.g. that a write is in the log and the database before it is acknowledged.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use http_wire::Request;
use patched_sqlite as _;
use rusqlite::Connection;

/// A `loadgen serve` process that is killed when dropped.
pub struct BenchServer {
    child: Child,
    pub address: String,
}

impl BenchServer {
    pub fn start(args: &[&str]) -> BenchServer {
        let mut command = Command::new(env!("CARGO_BIN_EXE_loadgen"));
        let mut child = command.arg("serve").args(args).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let address = line.trim().strip_prefix("listening ").unwrap().to_owned();
        BenchServer { child, address }
    }

    /// Sends a POST request and returns the response's status and body.
    pub fn post(&self, path: &str, body: &str) -> (u16, String) {
        let response = Request::post(path, body).send(&self.address).unwrap();
        (response.status, response.text().into_owned())
    }
}

impl Drop for BenchServer {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

#[test]
fn acknowledged_write_is_in_the_log_and_the_database() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["write", dir.path().to_str().unwrap()]);
    for row in 1..=3 {
        let body = format!(r#"[["INSERT",{row},"some text"]]"#);
        let (status, response) = server.post("/db/execute", &body);
        assert!(
            status == 200 && response.contains(r#""rows_affected":1"#),
            "{status} {response}"
        );
        let db = Connection::open(dir.path().join("write.db")).unwrap();
        let stored: String = db
            .query_row("SELECT v FROM bench_write ORDER BY k DESC", [], |row| row.get(0))
            .unwrap();
        assert_eq!(stored, body);
        let log = std::fs::read(dir.path().join("log")).unwrap();
        assert!(
            log.windows(body.len()).any(|bytes| bytes == body.as_bytes()),
            "row {row} is not in the log"
        );
    }
    assert_eq!(server.post("/status", "").1, r#"{"rows":3,"flushes":3}"#);
}

#[test]
fn read_server_returns_the_value_for_the_requested_key() {
    let dir = tempfile::tempdir().unwrap();
    let server = BenchServer::start(&["read", dir.path().to_str().unwrap()]);
    let (status, response) = server.post("/db/query?level=none", r#"[["SELECT v FROM bench_read WHERE k=?",1]]"#);
    assert_eq!(status, 200);
    let value = r#""values":[["0000000000000000000000000000000000000001"]]"#;
    assert!(response.contains(value), "{response}");
    let (_, response) = server.post("/db/query", r#"["SELECT v FROM bench_read WHERE k=10001"]"#);
    assert!(
        !response.contains("values"),
        "a missing key must return no rows: {response}"
    );
}
