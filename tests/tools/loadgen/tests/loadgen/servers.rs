//! The servers that the tests generate load against: a fake node, and the delaying proxy.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use http_wire::{Request, Response};
use serde_json::Value;

/// An HTTP server that counts its requests. It runs until the test process exits.
pub struct FakeNode {
    pub address: String,
    request_count: Arc<AtomicU64>,
}

impl FakeNode {
    /// Starts a server that responds with status 200 and the body that `respond` returns.
    pub fn start(respond: fn(&Request) -> String) -> FakeNode {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let request_count = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&request_count);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let stream = stream.unwrap();
                let counter = Arc::clone(&counter);
                thread::spawn(move || serve_connection(stream, &counter, respond));
            }
        });
        FakeNode { address, request_count }
    }

    pub fn request_count(&self) -> u64 {
        self.request_count.load(Ordering::SeqCst)
    }
}

fn serve_connection(mut stream: TcpStream, request_count: &AtomicU64, respond: fn(&Request) -> String) {
    while let Ok(request) = Request::read(&mut stream) {
        request_count.fetch_add(1, Ordering::SeqCst);
        let response = Response::new(200, respond(&request));
        if stream.write_all(&response.encode()).is_err() {
            return;
        }
    }
}

/// Returns the response to a successful insert.
pub fn acknowledge_insert(_request: &Request) -> String {
    r#"{"results":[{"rows_affected":1}]}"#.to_owned()
}

/// Returns the correct response to a point read.
pub fn select_row(request: &Request) -> String {
    let statements: Value = serde_json::from_slice(&request.body).unwrap();
    let key = statements[0][1].as_u64().unwrap();
    format!(r#"{{"results":[{{"values":[["{key:040}"]]}}]}}"#)
}

/// A `loadgen delay` process that is killed when dropped.
pub struct DelayingProxy {
    child: Child,
    pub address: String,
}

impl DelayingProxy {
    pub fn start(target: &str, seconds: &str) -> DelayingProxy {
        let mut command = Command::new(env!("CARGO_BIN_EXE_loadgen"));
        command.args(["delay", target, seconds]);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let address = line.trim().strip_prefix("listening ").unwrap().to_owned();
        DelayingProxy { child, address }
    }
}

impl Drop for DelayingProxy {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}
