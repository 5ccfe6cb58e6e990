//! A deterministic workload whose CPU instructions are counted by `tests/performance/test_instructions.py`.
//!
//! Runs a complete node, from the socket to SQLite and back, on a single thread. Log entries are flushed and applied
//! inline, and timers run in virtual time, so that neither thread scheduling nor the machine's speed affects the count.
//! All workloads share the same minimal client. The `app-` workloads need a data directory into which an earlier run
//! has loaded the tables of `tests/harness/application_schema.py`.
//!
//! ```text
//!  prepared requests ──► loopback socket ──► hyper ──► route ──► consensus ──► log ──► SQLite ──► checked responses
//! ```

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Parser;
use cluster::PeerClient as Peers;
use http_api::server::{self, HttpListener};
use http_api::{ApiOptions, ApiState, Backend, Phase};
use metrics::Registry;
use net::{BoxFuture, Channel, Dial, Duplex};
use service::{AccessControl, Ingress, Service, flusher, queue, read};
use store::Node;
use store::config::Config;
use store::environment::{Clock, Environment, HostMachine, Random, Runner, open_log_disk};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Use the same allocator as the server, so that the instruction count is representative.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Number of rows loaded before the workload starts.
const INITIAL_ROWS: u64 = 1000;

/// Number of rows per bulk insert or scan.
const BULK_ROWS: u64 = 500;

/// Number of clients in the concurrent write workload.
const CONCURRENT_CLIENTS: u64 = 64;

/// Only one in this many response bodies is searched for an error, because searching adds to the instruction count. The
/// number is not a multiple of 5, so that every step of a transfer is searched now and then.
const ERROR_CHECK_INTERVAL: u64 = 16;

/// Number of operations before a migration, after which all connections have loaded the old schema.
const WARMUP_OPERATIONS: u64 = 10;

const SELECT_ARTICLE: &str = "SELECT title, views FROM article WHERE id = ?";
const JOIN_ARTICLE: &str = "SELECT title, author.name, category.name FROM article JOIN author ON author.id = author_id \
                            JOIN category ON category.id = category_id WHERE article.id = ?";
const INSERT_REPLY: &str = "INSERT INTO reply(article_id, author_id, body) VALUES(?, 7, 'Thank you')";

/// The step in which virtual time advances.
const TICK: Duration = Duration::from_millis(1);

/// The libSQL request that ends a stream.
const CLOSE_REQUEST: &str = r#"{"type":"close"}"#;

/// A transport that fails every connection, because the node has no peers.
#[derive(Debug)]
struct NoPeers;

impl Dial for NoPeers {
    fn dial(&self, _: &str, _: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        Box::pin(std::future::ready(Err(io::ErrorKind::ConnectionRefused.into())))
    }
}

/// When virtual time advances during a workload.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pace {
    /// Whenever the runtime is idle, so that concurrent writes form a batch while the log is being flushed.
    WhileIdle,
    /// Only when the log is flushed, so that timers add almost nothing to the count of a single client.
    PerFlush,
}

/// A deterministic clock that advances by one microsecond each time it is read.
struct CountingClock {
    read_count: AtomicU64,
    pace: Pace,
}

impl Clock for CountingClock {
    fn now_us(&self) -> i64 {
        1_700_000_000_000_000 + self.read_count.fetch_add(1, Ordering::Relaxed) as i64
    }

    fn simulated_flush_delay(&self, _: u64) -> Duration {
        match self.pace {
            Pace::WhileIdle => TICK,
            Pace::PerFlush => {
                // openraft processes a flush only if the clock has advanced since the previous flush.
                tokio::spawn(tokio::time::advance(TICK));
                Duration::ZERO
            }
        }
    }
}

/// A deterministic random number generator.
struct CountingRandom(AtomicU64);

impl Random for CountingRandom {
    fn next(&self) -> u64 {
        self.0.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed)
    }
}

/// What a client repeats.
#[derive(Clone, Copy)]
enum Operation {
    /// Sends one request.
    Request {
        target: &'static str,
        /// Builds the body from the operation's sequence number.
        body: fn(u64) -> String,
    },
    /// Runs the benchmark's transfer in five libSQL requests, the first of which is `begin`.
    Transfer { begin: &'static str },
    /// Reads an article, updates it and adds a reply, in five libSQL requests.
    ReplyTransaction,
}

#[derive(Clone, Copy)]
struct Workload {
    operation: Operation,
    clients: u64,
}

fn workload_by_name(name: &str) -> Result<Workload> {
    let read = |target| Operation::Request {
        target,
        body: |number| format!("[[\"SELECT v FROM bench WHERE k = ?\", {}]]", scattered_key(number)),
    };
    let operation = match name {
        "write" | "writes" => Operation::Request {
            target: "/db/execute",
            body: |number| build_insert_body(1_000_000 + number, 1),
        },
        "bulk" => Operation::Request {
            target: "/db/execute",
            body: |number| build_insert_body(1_000_000 + number * BULK_ROWS, BULK_ROWS),
        },
        "read-none" => read("/db/query?level=none"),
        "read-weak" => read("/db/query"),
        "read-linearizable" => read("/db/query?level=linearizable"),
        "scan" => Operation::Request {
            target: "/db/query?level=none",
            body: |_| format!("[\"SELECT k, v, k, v, k FROM bench LIMIT {BULK_ROWS}\"]"),
        },
        "libsql-read" => Operation::Request {
            target: "/v2/pipeline",
            body: |number| {
                let select = build_execute_request("SELECT v FROM bench WHERE k = ?", &[scattered_key(number)]);
                format!(r#"{{"baton":null,"requests":[{select},{CLOSE_REQUEST}]}}"#)
            },
        },
        "transfer-immediate" => Operation::Transfer {
            begin: "BEGIN IMMEDIATE",
        },
        "transfer-concurrent" => Operation::Transfer {
            begin: "BEGIN CONCURRENT",
        },
        "app-read" => Operation::Request {
            target: "/db/query",
            body: |number| build_article_body(SELECT_ARTICLE, number),
        },
        "app-join" => Operation::Request {
            target: "/db/query",
            body: |number| build_article_body(JOIN_ARTICLE, number),
        },
        "app-write" => Operation::Request {
            target: "/db/execute",
            body: |number| build_article_body(INSERT_REPLY, number),
        },
        "app-transaction" => Operation::ReplyTransaction,
        _ => bail!("unknown workload: {name}"),
    };
    let clients = if name == "writes" { CONCURRENT_CLIENTS } else { 1 };
    Ok(Workload { operation, clients })
}

/// Maps consecutive numbers to keys of the initial rows that are far apart.
fn scattered_key(number: u64) -> u64 {
    number * 7919 % INITIAL_ROWS
}

/// Encodes a libSQL request that executes `sql` with integer parameters.
fn build_execute_request(sql: &str, integers: &[u64]) -> String {
    let encode = |integer: &u64| format!(r#"{{"type":"integer","value":"{integer}"}}"#);
    let args = Vec::from_iter(integers.iter().map(encode)).join(",");
    format!(r#"{{"type":"execute","stmt":{{"sql":"{sql}","args":[{args}],"want_rows":true}}}}"#)
}

fn build_article_body(sql: &str, number: u64) -> String {
    format!(r#"[["{sql}", {}]]"#, 1 + scattered_key(number))
}

fn build_insert_body(first: u64, rows: u64) -> String {
    let row =
        |k| format!("[\"INSERT INTO bench(k, v) VALUES(?, ?)\", {k}, \"forty characters of text, more or less..\"]");
    let rows: Vec<String> = (first..first + rows).map(row).collect();
    format!("[{}]", rows.join(","))
}

/// Returns the default configuration with a very long heartbeat interval. Otherwise the number of heartbeats in a run
/// would depend on the machine's speed.
fn store_config(dir: &std::path::Path) -> Config {
    Config {
        heartbeat_interval: TIMEOUT,
        election_timeout: 4 * TIMEOUT,
        ..Config::new(dir.to_owned(), "n1".to_owned(), "n1".to_owned())
    }
}

async fn open_single_node(dir: &std::path::Path, config: Config, pace: Pace) -> Result<Node> {
    let is_new = dir.read_dir()?.next().is_none();
    let environment = Environment {
        transport: Arc::new(NoPeers),
        disk: open_log_disk(dir)?,
        clock: Arc::new(CountingClock {
            read_count: AtomicU64::new(0),
            pace,
        }),
        random: Arc::new(CountingRandom(AtomicU64::new(1))),
        runner: Runner::Inline,
        machine: HostMachine::default(),
        crash_guard: Arc::default(),
        metrics: Registry::default(),
    };
    let node = Node::open(config, environment).await?;
    if is_new {
        node.membership().initialize(vec![node.peer().clone()]).await?;
    }
    node.wait_ready(TIMEOUT).await?;
    Ok(node)
}

/// Returns HTTP options that match the server's default flags.
fn api_options(dir: &std::path::Path) -> ApiOptions {
    ApiOptions {
        bind: "localhost:4001".to_owned(),
        is_loopback: true,
        advertised: "localhost:4001".to_owned(),
        inter_node_bind: "localhost:4002".to_owned(),
        tls: None,
        is_inter_node_tls: false,
        allow_origin: None,
        atomic_requests: true,
        default_read_level: None,
        body_bytes_max: 128 << 20,
        store: store_config(dir),
        connect_timeout: Duration::from_secs(30),
        log_level: "WARN".to_owned(),
        is_in_kubernetes: false,
        cluster_name: None,
        is_cdc_enabled: false,
    }
}

/// Returns service options that match the server's default flags, except for a lower limit on read connections.
fn service_options() -> service::ServiceOptions {
    service::ServiceOptions {
        api_url: "http://localhost:4001".to_owned(),
        queue: queue::QueueOptions {
            capacity: 1024,
            batch_size: 128,
            timeout: Duration::from_millis(50),
            transaction: false,
        },
        reads: read::ReadLimits {
            result_bytes_max: 0,
            count_max: 1024,
            readers_max: 32,
            stall_timeout: Duration::from_secs(30),
        },
        transaction_idle_timeout: Duration::from_secs(600),
        query_log: service::read::QueryLogOptions::default(),
        takes_auto_backups: false,
    }
}

/// A minimal HTTP client that sends prepared requests.
///
/// All responses on a connection use the same transfer encoding, which is detected from the first response.
struct Client {
    socket: TcpStream,
    buffer: Vec<u8>,
    response_count: u64,
    is_chunked: bool,
}

impl Client {
    async fn connect(address: std::net::SocketAddr) -> Result<Self> {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        Ok(Self {
            socket,
            buffer: Vec::with_capacity(1 << 20),
            response_count: 0,
            is_chunked: false,
        })
    }

    async fn send(&mut self, request: &[u8]) -> Result<()> {
        self.socket.write_all(request).await?;
        self.buffer.clear();
        while !self.has_complete_response() {
            ensure!(self.socket.read_buf(&mut self.buffer).await? > 0, "connection closed");
            if self.response_count == 0 {
                self.is_chunked = contains_bytes(&self.buffer, b"chunked");
            }
        }
        // Search only a sample of the responses for an error, because searching every response would inflate the
        // instruction count.
        self.response_count += 1;
        let is_checked = self.response_count.is_multiple_of(ERROR_CHECK_INTERVAL);
        let is_success =
            self.buffer.starts_with(b"HTTP/1.1 200") && !(is_checked && contains_bytes(&self.buffer, b"\"error\""));
        ensure!(is_success, "{}", String::from_utf8_lossy(&self.buffer));
        Ok(())
    }

    async fn run_operation(&mut self, operation: Operation, number: u64) -> Result<()> {
        match operation {
            Operation::Request { target, body } => self.send(&build_http_request(target, &body(number))).await,
            Operation::Transfer { begin } => self.transfer(begin, number).await,
            Operation::ReplyTransaction => self.add_reply(number).await,
        }
    }

    async fn transfer(&mut self, begin: &str, number: u64) -> Result<()> {
        let from = scattered_key(2 * number);
        let to = scattered_key(2 * number + 1);
        let commit = build_execute_request("COMMIT", &[]);
        let steps = [
            build_execute_request(begin, &[]),
            build_execute_request("SELECT balance FROM account WHERE id = ?", &[from]),
            build_execute_request("UPDATE account SET balance = ? WHERE id = ?", &[number, from]),
            build_execute_request("UPDATE account SET balance = balance + 1 WHERE id = ?", &[to]),
            format!("{commit},{CLOSE_REQUEST}"),
        ];
        self.send_on_one_stream(&steps).await
    }

    async fn add_reply(&mut self, number: u64) -> Result<()> {
        let article = [1 + scattered_key(number)];
        let commit = build_execute_request("COMMIT", &[]);
        let steps = [
            build_execute_request("BEGIN IMMEDIATE", &[]),
            build_execute_request(SELECT_ARTICLE, &article),
            build_execute_request("UPDATE article SET views = views + 1 WHERE id = ?", &article),
            build_execute_request(INSERT_REPLY, &article),
            format!("{commit},{CLOSE_REQUEST}"),
        ];
        self.send_on_one_stream(&steps).await
    }

    /// Sends a write that is not measured, so its response is always checked.
    async fn execute_checked(&mut self, body: &str) -> Result<()> {
        self.send(&build_http_request("/db/execute", body)).await?;
        ensure!(
            !contains_bytes(&self.buffer, b"\"error\""),
            "{}",
            String::from_utf8_lossy(&self.buffer)
        );
        Ok(())
    }

    async fn send_on_one_stream(&mut self, steps: &[String]) -> Result<()> {
        for (index, requests) in steps.iter().enumerate() {
            let baton = if index == 0 { "null" } else { self.baton()? };
            let body = format!(r#"{{"baton":{baton},"requests":[{requests}]}}"#);
            self.send(&build_http_request("/v2/pipeline", &body)).await?;
        }
        Ok(())
    }

    /// Returns the baton of the last libSQL response as JSON.
    fn baton(&self) -> Result<&str> {
        let rest = self.buffer.strip_suffix(br#","base_url":null}"#);
        let rest = rest.context("the response does not end with a base URL")?;
        let colon = memchr::memrchr(b':', rest).context("the response has no baton")?;
        Ok(str::from_utf8(&rest[colon + 1..])?)
    }

    /// Returns whether the buffer contains a complete response: the closing brace of the JSON body and, if the response
    /// is chunked, the final chunk.
    fn has_complete_response(&self) -> bool {
        let body = self.buffer.strip_suffix(b"\r\n0\r\n\r\n").unwrap_or(&self.buffer);
        (body.ends_with(b"]}") || body.ends_with(b":null}")) && (!self.is_chunked || body.len() < self.buffer.len())
    }
}

/// Uses `memchr`, because this crate is barely optimized and a loop here would inflate the instruction count.
fn contains_bytes(text: &[u8], part: &[u8]) -> bool {
    memchr::memmem::find(text, part).is_some()
}

fn build_http_request(target: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "POST {target} HTTP/1.1\r\nhost: localhost:4001\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
    )
    .into_bytes()
}

/// Makes Tokio's paused clock advance by one [`TICK`] whenever the runtime is idle. Otherwise the clock would jump to the
/// next timer, which could be the timeout of a request.
fn spawn_ticker() {
    tokio::spawn(async {
        loop {
            tokio::time::sleep(TICK).await;
        }
    });
}

/// Keeps virtual time from advancing while the runtime is idle, until the returned sender is dropped.
fn inhibit_auto_advance() -> mpsc::Sender<()> {
    let (sender, receiver) = mpsc::channel();
    // Tokio does not advance a paused clock while a blocking task is running.
    tokio::task::spawn_blocking(move || receiver.recv());
    sender
}

/// Creates and fills the table that `operation` uses.
async fn create_table(address: std::net::SocketAddr, operation: Operation) -> Result<()> {
    let (create, insert) = match operation {
        Operation::Request { .. } => (
            r#"["CREATE TABLE bench(k INTEGER PRIMARY KEY, v TEXT)"]"#,
            build_insert_body(0, INITIAL_ROWS),
        ),
        Operation::ReplyTransaction => bail!("this workload requires --data"),
        Operation::Transfer { .. } => {
            let row = |id| format!(r#"["INSERT INTO account VALUES(?, 1000)", {id}]"#);
            (
                r#"["CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER)"]"#,
                format!("[{}]", Vec::from_iter((0..INITIAL_ROWS).map(row)).join(",")),
            )
        }
    };
    let mut client = Client::connect(address).await?;
    client.send(&build_http_request("/db/execute", create)).await?;
    client.send(&build_http_request("/db/execute", &insert)).await
}

async fn prepare_database(address: std::net::SocketAddr, operation: Operation, arguments: &Arguments) -> Result<()> {
    if arguments.data.is_none() {
        create_table(address, operation).await?;
    }
    if let Some(path) = &arguments.load {
        let body = std::fs::read_to_string(path)?;
        Client::connect(address).await?.execute_checked(&body).await?;
    }
    if let Some(body) = &arguments.migration {
        let mut client = Client::connect(address).await?;
        for number in 0..WARMUP_OPERATIONS {
            client.run_operation(operation, number).await?;
        }
        Client::connect(address).await?.execute_checked(body).await?;
    }
    Ok(())
}

async fn run_workload(work: Workload, arguments: &Arguments) -> Result<()> {
    let operations = arguments.operations;
    spawn_ticker();
    let pace = if work.clients > 1 {
        Pace::WhileIdle
    } else {
        Pace::PerFlush
    };
    let temporary_dir = tempfile::tempdir()?;
    let dir = arguments.data.as_deref().unwrap_or(temporary_dir.path());
    let config = Config {
        foreign_keys: arguments.data.is_some(),
        ..store_config(dir)
    };
    let node = open_single_node(dir, config, pace).await?;
    let (ingress, batches) = Ingress::new(
        service_options(),
        Arc::new(AccessControl::disabled()),
        node.metrics().clone(),
    );
    let peers = Peers::new(NoPeers, node.metrics());
    let service = Service::new(ingress.clone(), node.clone(), Arc::new(peers), 1);
    flusher::spawn(&service, batches);
    let api = Arc::new(ApiState::new(api_options(dir), ingress));
    api.startup.enter(Phase::Serving(Arc::new(Backend::new(service))));
    let listener = HttpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let (_stopper, stop) = server::shutdown_channel();
    let server = tokio::spawn(listener.serve(api, stop));

    prepare_database(address, work.operation, arguments).await?;
    let inhibitor = (pace == Pace::PerFlush).then(inhibit_auto_advance);
    let tasks: Vec<_> = (0..work.clients)
        .map(|client| {
            tokio::spawn(async move {
                let mut connection = Client::connect(address).await?;
                for number in (client..operations).step_by(work.clients as usize) {
                    connection.run_operation(work.operation, number).await?;
                }
                Ok::<(), anyhow::Error>(())
            })
        })
        .collect();
    for task in tasks {
        task.await??;
    }
    drop(inhibitor);
    server.abort();
    node.shutdown().await;
    Ok(())
}

/// Runs a deterministic workload on a single-threaded node.
#[derive(Parser)]
struct Arguments {
    /// Name of the workload, e.g. `write`.
    workload: String,
    /// Number of requests or transfers.
    operations: u64,
    /// An existing data directory, which may be empty. Also enables foreign keys. By default, the workload creates its own
    /// table in a temporary directory.
    #[arg(long)]
    data: Option<PathBuf>,
    /// A file with a JSON array of statements to execute first.
    #[arg(long)]
    load: Option<PathBuf>,
    /// A JSON array of statements to execute between a warmup and the workload.
    #[arg(long)]
    migration: Option<String>,
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let work = workload_by_name(&arguments.workload)?;
    // Callgrind slows the node down by orders of magnitude. In real time, the number of write batches and maintenance
    // passes per request would therefore depend on the machine's speed and load.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build()?;
    runtime.block_on(run_workload(work, &arguments))
}
