//! Benchmarks interactive transactions. Each client reads an account balance, updates two balances and commits.
//!
//! Each statement is a separate request, as in pgbench. `tests/performance/transactions` runs this benchmark and
//! pgbench alternately to compare Quorlite with PostgreSQL. Accounts are chosen at random from a table large enough
//! that transactions rarely conflict.

use std::io::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::values::splitmix64;

/// Number of accounts. IDs start at 1.
const ACCOUNT_COUNT: u64 = 100_000;
const WARMUP_DURATION: Duration = Duration::from_millis(500);

/// Transaction statistics for one client, or merged across clients.
#[derive(Debug, Default)]
struct TransactionStats {
    /// Latency of each committed transaction, from its first BEGIN to the COMMIT response, including retries.
    latencies_ms: Vec<f64>,
    /// Latencies of the individual requests, with one list each for BEGIN, the read, the two writes and COMMIT.
    request_latencies_ms: [Vec<f64>; 5],
    /// Number of attempts that had to be retried because of HTTP status 409 (conflict) or 503 (unavailable).
    conflicts: u64,
}

/// The part of the run that follows the warmup. Only transactions that commit within this interval are measured.
#[derive(Debug, Clone, Copy)]
struct MeasurementInterval {
    start: Instant,
    end: Instant,
}

/// Runs `clients` concurrent clients against the node at `address` for `duration`, and prints the results as JSON.
/// `mode` is the transaction mode that each client sends when it begins a transaction.
///
/// # Errors
///
/// Fails if a statement returns an error, if a response has an HTTP status other than 200, 409 or 503, or if no
/// transaction commits.
pub fn run(address: &str, mode: &str, clients: u64, duration: Duration) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut stats = tokio::task::LocalSet::new().block_on(&runtime, async {
        let start = Instant::now() + WARMUP_DURATION;
        let interval = MeasurementInterval {
            start,
            end: start + duration,
        };
        let client =
            |number| tokio::task::spawn_local(run_client(address.to_owned(), mode.to_owned(), number, interval));
        let running: Vec<_> = (0..clients).map(client).collect();
        let mut all = TransactionStats::default();
        for client in running {
            let stats = client.await??;
            all.latencies_ms.extend(stats.latencies_ms);
            for (all, latencies) in all.request_latencies_ms.iter_mut().zip(stats.request_latencies_ms) {
                all.extend(latencies);
            }
            all.conflicts += stats.conflicts;
        }
        anyhow::Ok(all)
    })?;
    ensure!(
        !stats.latencies_ms.is_empty(),
        "no transaction committed during the measurement interval"
    );
    let percentile = |times: &mut Vec<f64>, quantile: f64| {
        times.sort_by(f64::total_cmp);
        times[((times.len() - 1) as f64 * quantile) as usize]
    };
    let results = json!({
        "per_s": stats.latencies_ms.len() as f64 / duration.as_secs_f64(),
        "p50_ms": percentile(&mut stats.latencies_ms, 0.5),
        "p99_ms": percentile(&mut stats.latencies_ms, 0.99),
        "steps_p50_ms": stats.request_latencies_ms.each_mut().map(|times| percentile(times, 0.5)),
        "conflicts": stats.conflicts,
    });
    Ok(writeln!(std::io::stdout(), "{results}")?)
}

/// Runs one client, which retries each transaction until it commits.
async fn run_client(
    address: String,
    mode: String,
    number: u64,
    interval: MeasurementInterval,
) -> anyhow::Result<TransactionStats> {
    let mut connection = Connection::open(address).await?;
    let mut stats = TransactionStats::default();
    for seed in (number << 32).. {
        let started_at = Instant::now();
        if started_at >= interval.end {
            break;
        }
        let from_account = splitmix64(seed) % ACCOUNT_COUNT + 1;
        let to_account = splitmix64(!seed) % ACCOUNT_COUNT + 1;
        while !try_transfer(&mut connection, &mode, from_account, to_account).await? {
            stats.conflicts += 1;
        }
        let committed_at = Instant::now();
        if committed_at >= interval.start && committed_at < interval.end {
            let ms = |from: Instant, to: Instant| (to - from).as_secs_f64() * 1e3;
            stats.latencies_ms.push(ms(started_at, committed_at));
            let sent = connection.request_times.windows(2);
            for (times, step) in stats.request_latencies_ms.iter_mut().zip(sent) {
                times.push(ms(step[0], step[1]));
            }
        }
    }
    Ok(stats)
}

/// Transfers one unit between two accounts in a transaction. Returns false if the transaction must be retried.
async fn try_transfer(
    connection: &mut Connection,
    mode: &str,
    from_account: u64,
    to_account: u64,
) -> anyhow::Result<bool> {
    connection.token.clear();
    connection.request_times = vec![Instant::now()];
    let begin = json!({ "mode": mode }).to_string();
    let Some(begin_response) = connection.post("/db/transaction", &begin).await? else {
        return Ok(false);
    };
    begin_response["transaction"]
        .as_str()
        .context("could not begin a transaction: the response has no transaction token")?
        .clone_into(&mut connection.token);
    let read = json!([["SELECT balance FROM account WHERE id = ?", from_account]]).to_string();
    let Some(read) = connection.post("/db/request", &read).await? else {
        return Ok(false);
    };
    let balance = read["results"][0]["values"][0][0].as_i64();
    let balance = balance.with_context(|| format!("could not read the account balance from the response: {read}"))?;
    for write in [
        json!([["UPDATE account SET balance = ? WHERE id = ?", balance - 1, from_account]]),
        json!([["UPDATE account SET balance = balance + 1 WHERE id = ?", to_account]]),
    ] {
        if connection.post("/db/request", &write.to_string()).await?.is_none() {
            return Ok(false);
        }
    }
    Ok(connection.post("/db/transaction/commit", "").await?.is_some())
}

/// A keep-alive connection and the token of its current transaction.
struct Connection {
    stream: TcpStream,
    address: String,
    token: String,
    /// The send time of BEGIN, followed by the arrival time of each response in the current transaction.
    request_times: Vec<Instant>,
    received: Vec<u8>,
}

impl Connection {
    async fn open(address: String) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(&address).await?;
        stream.set_nodelay(true)?;
        Ok(Self {
            stream,
            address,
            token: String::new(),
            request_times: Vec::new(),
            received: Vec::new(),
        })
    }

    /// Sends a request within the transaction. Returns the response, or `None` if the transaction must be retried.
    async fn post(&mut self, path: &str, body: &str) -> anyhow::Result<Option<Value>> {
        let (address, token, length) = (&self.address, &self.token, body.len());
        let transaction = match token.is_empty() {
            true => String::new(),
            false => format!("X-Quorlite-Transaction: {token}\r\n"),
        };
        let request =
            format!("POST {path} HTTP/1.1\r\nHost: {address}\r\n{transaction}Content-Length: {length}\r\n\r\n{body}");
        self.stream.write_all(request.as_bytes()).await?;
        self.received.clear();
        let (head_end, body_end) = loop {
            ensure!(
                self.stream.read_buf(&mut self.received).await? > 0,
                "the server closed the connection"
            );
            if let Some((head_end, length)) = parse_response_head(&self.received)
                && self.received.len() >= head_end + length
            {
                break (head_end, head_end + length);
            }
        };
        self.request_times.push(Instant::now());
        let body = &self.received[head_end..body_end];
        match self.received.get(9..12) {
            Some(b"200") => {
                let response: Value = serde_json::from_slice(body)?;
                let failed = response.get("error").or_else(|| response["results"][0].get("error"));
                ensure!(failed.is_none(), "request to {path} failed: {response}");
                Ok(Some(response))
            }
            Some(b"409" | b"503") => Ok(None),
            _ => bail!(
                "unexpected response from {path}: {}",
                String::from_utf8_lossy(&self.received)
            ),
        }
    }
}

/// Returns the body offset and content length of a response, or `None` if its headers are incomplete.
fn parse_response_head(received: &[u8]) -> Option<(usize, usize)> {
    let end = received.windows(4).position(|bytes| bytes == b"\r\n\r\n")? + 4;
    let head = std::str::from_utf8(&received[..end]).ok()?;
    let length = head.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("content-length").then_some(value)
    });
    Some((end, length?.trim().parse().ok()?))
}
