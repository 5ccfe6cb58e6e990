//! Measures transactions over several requests: each client reads a balance, computes, writes two balances and commits.
//!
//! Each statement is a request of its own, as with pgbench, which `scripts/transactions` runs in turns with this. Accounts are
//! drawn at random among so many that two transactions seldom meet.

use std::io::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::values::mix;

/// Accounts in the table, from 1.
const ACCOUNTS: u64 = 100_000;
const WARMUP: Duration = Duration::from_millis(500);

/// Transactions of one client, or of all.
#[derive(Debug, Default)]
struct Counts {
    /// Times of the committed ones in milliseconds, from the first BEGIN to the answer of the COMMIT.
    times_ms: Vec<f64>,
    /// Times of their requests in milliseconds: BEGIN, the read, both writes, COMMIT.
    steps_ms: [Vec<f64>; 5],
    /// Attempts that ended in a conflict.
    conflicts: u64,
}

/// The measured interval.
#[derive(Debug, Clone, Copy)]
struct Window {
    start: Instant,
    end: Instant,
}

/// Runs `clients` at once against the node at `address`, in transactions of this mode, and prints the figures as JSON.
///
/// # Errors
///
/// The first answer that is neither a success nor a conflict.
pub fn run(address: &str, mode: &str, clients: u64, time: Duration) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut counts = tokio::task::LocalSet::new().block_on(&runtime, async {
        let start = Instant::now() + WARMUP;
        let window = Window {
            start,
            end: start + time,
        };
        let client = |number| tokio::task::spawn_local(work(address.to_owned(), mode.to_owned(), number, window));
        let running: Vec<_> = (0..clients).map(client).collect();
        let mut all = Counts::default();
        for client in running {
            let counts = client.await??;
            all.times_ms.extend(counts.times_ms);
            for (all, steps) in all.steps_ms.iter_mut().zip(counts.steps_ms) {
                all.extend(steps);
            }
            all.conflicts += counts.conflicts;
        }
        anyhow::Ok(all)
    })?;
    ensure!(!counts.times_ms.is_empty(), "no transaction was committed");
    let at = |times: &mut Vec<f64>, share: f64| {
        times.sort_by(f64::total_cmp);
        times[((times.len() - 1) as f64 * share) as usize]
    };
    let figures = json!({
        "per_s": counts.times_ms.len() as f64 / time.as_secs_f64(),
        "p50_ms": at(&mut counts.times_ms, 0.5),
        "p99_ms": at(&mut counts.times_ms, 0.99),
        "steps_p50_ms": counts.steps_ms.each_mut().map(|times| at(times, 0.5)),
        "conflicts": counts.conflicts,
    });
    Ok(writeln!(std::io::stdout(), "{figures}")?)
}

/// Runs the transactions of one client, one after the other.
async fn work(address: String, mode: String, number: u64, window: Window) -> anyhow::Result<Counts> {
    let mut connection = Connection::open(address).await?;
    let mut counts = Counts::default();
    for draw in (number << 32).. {
        let began = Instant::now();
        if began >= window.end {
            break;
        }
        let giver = mix(draw) % ACCOUNTS + 1;
        let taker = mix(!draw) % ACCOUNTS + 1;
        while !transfer(&mut connection, &mode, giver, taker).await? {
            counts.conflicts += 1;
        }
        let ended = Instant::now();
        if ended >= window.start && ended < window.end {
            let ms = |from: Instant, to: Instant| (to - from).as_secs_f64() * 1e3;
            counts.times_ms.push(ms(began, ended));
            let sent = connection.answered_at.windows(2);
            for (times, step) in counts.steps_ms.iter_mut().zip(sent) {
                times.push(ms(step[0], step[1]));
            }
        }
    }
    Ok(counts)
}

/// Moves one unit between two accounts. Returns false if the transaction has ended in a conflict.
async fn transfer(connection: &mut Connection, mode: &str, giver: u64, taker: u64) -> anyhow::Result<bool> {
    connection.token.clear();
    connection.answered_at = vec![Instant::now()];
    let begin = json!({ "mode": mode }).to_string();
    let Some(begun) = connection.post("/db/transaction", &begin).await? else {
        return Ok(false);
    };
    begun["transaction"]
        .as_str()
        .context("the answer has no token")?
        .clone_into(&mut connection.token);
    let read = json!([["SELECT balance FROM account WHERE id = ?", giver]]).to_string();
    let Some(read) = connection.post("/db/request", &read).await? else {
        return Ok(false);
    };
    let balance = read["results"][0]["values"][0][0].as_i64();
    let balance = balance.with_context(|| format!("no balance: {read}"))?;
    for write in [
        json!([["UPDATE account SET balance = ? WHERE id = ?", balance - 1, giver]]),
        json!([["UPDATE account SET balance = balance + 1 WHERE id = ?", taker]]),
    ] {
        if connection.post("/db/request", &write.to_string()).await?.is_none() {
            return Ok(false);
        }
    }
    Ok(connection.post("/db/transaction/commit", "").await?.is_some())
}

/// A connection that stays open, and the token of its transaction.
struct Connection {
    stream: TcpStream,
    address: String,
    token: String,
    /// Times of the BEGIN and of the answers since.
    answered_at: Vec<Instant>,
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
            answered_at: Vec::new(),
            received: Vec::new(),
        })
    }

    /// Sends a request in the transaction, and returns the answer; `None` if the transaction has to begin again.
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
                "the server has closed the connection"
            );
            if let Some((head_end, length)) = head(&self.received)
                && self.received.len() >= head_end + length
            {
                break (head_end, head_end + length);
            }
        };
        self.answered_at.push(Instant::now());
        let body = &self.received[head_end..body_end];
        match self.received.get(9..12) {
            Some(b"200") => {
                let answer: Value = serde_json::from_slice(body)?;
                let failed = answer.get("error").or_else(|| answer["results"][0].get("error"));
                ensure!(failed.is_none(), "{path}: {answer}");
                Ok(Some(answer))
            }
            Some(b"409" | b"503") => Ok(None),
            _ => bail!("{path}: {}", String::from_utf8_lossy(&self.received)),
        }
    }
}

/// Returns the end of an answer's head, and the length of its body; `None` while the head is incomplete.
fn head(received: &[u8]) -> Option<(usize, usize)> {
    let end = received.windows(4).position(|four| four == b"\r\n\r\n")? + 4;
    let head = std::str::from_utf8(&received[..end]).ok()?;
    let length = head.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("content-length").then_some(value)
    });
    Some((end, length?.trim().parse().ok()?))
}
