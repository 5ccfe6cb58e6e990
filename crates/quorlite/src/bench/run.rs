//! Runs clients that each send a request, check its answer and take the next, until the time or the count is over.
//!
//! ```text
//!  Plan ──► run ──► client ──► Connection ──► Request ──► node
//!            ▲        └─────────────◄──────── Decoder ◄───┘
//!            └─ slots of an open loop: Schedule, released by pace
//! ```
//!
//! * Closed loop: a client sends its next request when the last one is answered.
//! * Open loop: requests leave at their intended times, by any client that is free, and their latency counts from then.
//!
//! All clients run on one thread. They share the work and the recorder without locks, and the load generator leaves the
//! other cores to the server.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::bench::report::{Failure, Recorder, Success};
use crate::bench::work::{Expected, Job, Work, check};
use crate::bench::{Extent, Options};

#[cfg(test)]
mod tests {
    mod http;
    mod run;
    mod schedule;
}

/// Pause of a client after a failure: long enough to leave the cores to a cluster that elects a leader, short enough
/// that the end of an outage is seen to within a few milliseconds.
const RETRY_PAUSE: Duration = Duration::from_millis(5);
/// Time for which an open loop may go on after its last intended time. Later requests are reported as unsent.
const DRAIN: Duration = Duration::from_secs(10);

/// The times of a run: when requests leave, and when it ends.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// Load before measuring.
    pub warmup: Duration,
    /// Length of the measurement, in time or requests.
    pub extent: Extent,
    /// Requests per second of an open loop.
    pub rate: Option<f64>,
    /// Go on after failures.
    pub keep_going: bool,
}

impl Plan {
    /// Creates the plan of a command line.
    pub fn new(options: &Options) -> Plan {
        Plan {
            warmup: options.warmup,
            extent: options.extent,
            rate: options.rate,
            keep_going: options.keep_going,
        }
    }

    fn schedule(&self) -> Option<Schedule> {
        let per_s = self.rate?;
        let slots_in = |time: Duration| (time.as_secs_f64() * per_s) as u64;
        let slots = match self.extent {
            Extent::For(duration) => slots_in(self.warmup + duration),
            Extent::Requests(count) => slots_in(self.warmup) + count,
        };
        // One at least: clients wait for a slot, and the last slot ends the run.
        Some(Schedule {
            per_s,
            slots: slots.max(1),
        })
    }

    fn end(&self) -> Option<Duration> {
        match self.extent {
            Extent::For(duration) => Some(self.warmup + duration),
            Extent::Requests(_) => None,
        }
    }
}

/// State that the clients of a run share.
struct Run {
    plan: Plan,
    schedule: Option<Schedule>,
    start: Instant,
    work: RefCell<Work>,
    recorder: RefCell<Recorder>,
    /// Slots of the open loop that are due; closed when the run is over.
    gate: Arc<Semaphore>,
    slots_taken: Cell<u64>,
    requests_left: Cell<u64>,
    is_over: Cell<bool>,
}

/// Feeds the gate of an open loop: adds a permit for each slot that is due, counted from the instant given.
pub type Feed = fn(Schedule, Instant, Arc<Semaphore>);

/// Runs `work` over `exchanges`, one client each. Must be called inside a `LocalSet`.
pub async fn run<E: Exchange + 'static>(plan: Plan, work: Work, exchanges: Vec<E>, feed: Feed) -> (Work, Recorder) {
    let schedule = plan.schedule();
    let gate = Arc::new(Semaphore::new(0));
    let requests_left = match plan.extent {
        Extent::Requests(count) => count,
        Extent::For(_) => u64::MAX,
    };
    let run = Rc::new(Run {
        plan,
        schedule,
        start: Instant::now(),
        work: RefCell::new(work),
        recorder: RefCell::new(Recorder::new(plan.warmup, plan.end())),
        gate: Arc::clone(&gate),
        slots_taken: Cell::new(0),
        requests_left: Cell::new(requests_left),
        is_over: Cell::new(false),
    });
    if let Some(schedule) = schedule {
        feed(schedule, run.start, gate);
    }
    let clients: Vec<_> = exchanges
        .into_iter()
        .map(|exchange| tokio::task::spawn_local(client(Rc::clone(&run), exchange)))
        .collect();
    for client in clients {
        // A client that panicked has printed why; its share of the load is missing, so the run is not a result.
        client
            .await
            .unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
    }
    let run = Rc::into_inner(run).unwrap_or_else(|| unreachable!("the clients have ended"));
    (run.work.into_inner(), run.recorder.into_inner())
}

/// Feeds the gate from a thread of its own, on the machine's clock.
///
/// Tokio's timers tick in milliseconds, which is longer than a write takes. The thread sleeps on the kernel's
/// high-resolution timer.
pub fn feed_from_thread(schedule: Schedule, start: Instant, gate: Arc<Semaphore>) {
    std::thread::spawn(move || {
        sharpen_timers();
        pace(&schedule, &SystemClock(start.into_std()), |count| {
            gate.add_permits(count as usize);
            !gate.is_closed()
        });
    });
}

async fn client<E: Exchange>(run: Rc<Run>, mut exchange: E) {
    let mut job = Job::default();
    while let Some(sent) = run.turn().await {
        let expected = run.work.borrow_mut().next(&mut job);
        let node = exchange.node();
        let outcome = match exchange.call(&job.request).await {
            Ok(answer) => check(expected, answer.status, answer.body).map(|()| answer),
            Err(failure) => Err(failure),
        };
        match outcome {
            Ok(answer) => run.succeed(&job, expected, sent, answer, node),
            Err(failure) => run.fail(sent, &failure).await,
        }
    }
}

impl Run {
    /// Waits for this client's next turn. Returns the time at which its request is, or was meant to be, sent; `None` at
    /// the end.
    async fn turn(&self) -> Option<Duration> {
        let Some(schedule) = self.schedule else {
            return self.closed_turn();
        };
        loop {
            self.gate.acquire().await.ok()?.forget();
            let slot = self.slots_taken.get();
            self.slots_taken.set(slot + 1);
            if slot + 1 == schedule.slots {
                self.gate.close();
            }
            if self.start.elapsed() <= schedule.intended(schedule.slots) + DRAIN {
                return Some(schedule.intended(slot));
            }
            self.recorder.borrow_mut().unsent += 1;
        }
    }

    fn closed_turn(&self) -> Option<Duration> {
        let now = self.start.elapsed();
        if self.is_over.get() || self.plan.end().is_some_and(|end| now >= end) || self.requests_left.get() == 0 {
            return None;
        }
        if now >= self.plan.warmup {
            self.requests_left.set(self.requests_left.get() - 1);
        }
        Some(now)
    }

    fn succeed(&self, job: &Job, expected: Expected, sent: Duration, answer: Answer<'_>, node: usize) {
        let rows = match expected {
            Expected::Written { rows } | Expected::BigRows { rows } => rows,
            Expected::Queued | Expected::ValueOf { .. } => 1,
            Expected::Success => 0,
        };
        self.work.borrow_mut().acknowledge(job);
        self.recorder.borrow_mut().success(Success {
            sent,
            answered: self.start.elapsed(),
            rows,
            bytes: answer.body.len(),
            wrote: job.keys.is_some(),
            node,
        });
    }

    async fn fail(&self, sent: Duration, failure: &Failure) {
        self.recorder.borrow_mut().failure(sent, failure);
        if self.plan.keep_going {
            tokio::time::sleep(RETRY_PAUSE).await;
        } else {
            self.recorder.borrow_mut().cut();
            self.is_over.set(true);
            self.gate.close();
        }
    }
}

/// Share of a slot that may be due early: `intended` is rounded to nanoseconds.
const ROUNDING: f64 = 1e-4;

/// The schedule of an open loop: requests at a fixed rate, whatever the server does.
///
/// The latency of a request counts from its time in the schedule, not from when a client was free to send it. So a
/// stall shows in all requests that should have left during it (no coordinated omission).
#[derive(Debug, Clone, Copy)]
pub struct Schedule {
    /// Requests per second, above zero.
    pub per_s: f64,
    /// Number of slots in all.
    pub slots: u64,
}

impl Schedule {
    /// Returns the time at which a slot is due, from the start of the run.
    pub fn intended(&self, slot: u64) -> Duration {
        Duration::from_secs_f64(slot as f64 / self.per_s)
    }

    /// Returns the number of slots that are due at `now`.
    pub fn due(&self, now: Duration) -> u64 {
        ((now.as_secs_f64() * self.per_s + ROUNDING) as u64)
            .saturating_add(1)
            .min(self.slots)
    }
}

/// The clock of [`pace`].
trait Clock {
    /// Returns the time since the start of the run.
    fn now(&self) -> Duration;
    /// Waits until `at`, or a little longer.
    fn sleep_until(&self, at: Duration);
}

/// The machine's clock.
struct SystemClock(std::time::Instant);

impl Clock for SystemClock {
    fn now(&self) -> Duration {
        self.0.elapsed()
    }

    fn sleep_until(&self, at: Duration) {
        std::thread::sleep(at.saturating_sub(self.0.elapsed()));
    }
}

/// Releases slots when they are due, several at once after a late wake-up, until all are out or `release` returns
/// false.
fn pace(schedule: &Schedule, clock: &impl Clock, mut release: impl FnMut(u64) -> bool) {
    let mut released = 0;
    while released < schedule.slots {
        let due = schedule.due(clock.now());
        if due > released && !release(due - released) {
            return;
        }
        released = released.max(due);
        if released < schedule.slots {
            clock.sleep_until(schedule.intended(released));
        }
    }
}

/// Lets this thread sleep to the microsecond: the default slack of 50 µs would count as latency of the server.
fn sharpen_timers() {
    #[cfg(target_os = "linux")]
    {
        let slack_ns = std::num::NonZeroU64::new(1_000);
        // Refused only where prctl is filtered; then the figures carry the slack.
        let _ = rustix::thread::set_current_timer_slack(slack_ns);
    }
}

/// Bytes that one read may take: enough for a small answer.
const READ_BYTES: usize = 64 * 1024;

/// A complete answer, valid until the next request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Answer<'a> {
    /// HTTP status.
    pub status: u16,
    /// Body, decoded from its framing.
    pub body: &'a [u8],
}

/// A connection that answers requests, or a stand-in of the tests.
pub trait Exchange {
    /// Sends `request` and waits for the answer.
    fn call(&mut self, request: &Request) -> impl Future<Output = Result<Answer<'_>, Failure>>;

    /// Returns the place of the node that the next request goes to.
    fn node(&self) -> usize;
}

/// A keep-alive connection to one of several nodes. After a failure it is opened again, to the next node if this one is
/// to blame. A request is never sent again: the caller decides that.
pub struct Connection {
    addresses: Vec<String>,
    authorization: String,
    node: usize,
    timeout: Duration,
    stream: Option<TcpStream>,
    output: Vec<u8>,
    input: Vec<u8>,
    decoder: Decoder,
}

impl Connection {
    /// Creates a connection that opens at the first request, to address `node` modulo their number.
    pub fn new(options: &Options, node: usize, timeout: Duration) -> Connection {
        let addresses = &options.addresses;
        assert!(!addresses.is_empty(), "a connection needs an address");
        Connection {
            addresses: addresses.clone(),
            authorization: options.authorization.clone(),
            node: node % addresses.len(),
            timeout,
            stream: None,
            output: Vec::new(),
            input: Vec::new(),
            decoder: Decoder::new(),
        }
    }

    async fn attempt(&mut self, request: &Request) -> Result<(), Failure> {
        let address = &self.addresses[self.node];
        let stream = match &mut self.stream {
            Some(stream) => stream,
            empty => empty.insert(connect(address).await?),
        };
        request.write(address, &self.authorization, &mut self.output);
        stream.write_all(&self.output).await.map_err(lost)?;
        self.decoder.reset();
        loop {
            let used = self.decoder.feed(&self.input)?;
            self.input.drain(..used);
            if self.decoder.is_done() {
                return Ok(());
            }
            self.input.reserve(READ_BYTES);
            if stream.read_buf(&mut self.input).await.map_err(lost)? == 0 {
                self.decoder.end()?;
            }
        }
    }

    fn close(&mut self) {
        self.stream = None;
        self.input.clear();
    }
}

impl Exchange for Connection {
    async fn call(&mut self, request: &Request) -> Result<Answer<'_>, Failure> {
        let timeout = self.timeout;
        let outcome = match tokio::time::timeout(timeout, self.attempt(request)).await {
            Ok(outcome) => outcome,
            Err(_) => Err(Failure::Timeout(timeout)),
        };
        if let Err(failure) = outcome {
            self.close();
            if failure.blames_node() {
                self.node = (self.node + 1) % self.addresses.len();
            }
            return Err(failure);
        }
        if self.decoder.closes() {
            self.close();
        }
        if self.decoder.status() >= 500 && self.addresses.len() > 1 {
            self.close();
            self.node = (self.node + 1) % self.addresses.len();
        }
        Ok(Answer {
            status: self.decoder.status(),
            body: self.decoder.body(),
        })
    }

    fn node(&self) -> usize {
        self.node
    }
}

async fn connect(address: &str) -> Result<TcpStream, Failure> {
    let stream = TcpStream::connect(address)
        .await
        .map_err(|error| Failure::Connect(error.to_string()))?;
    stream.set_nodelay(true).map_err(lost)?;
    Ok(stream)
}

fn lost(error: std::io::Error) -> Failure {
    Failure::Lost(error.to_string())
}

/// Bytes that the head of an answer may take. Our servers send less.
const HEAD_BYTES_MAX: usize = 64 * 1024;

/// A request: a path and a JSON body.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Request {
    /// Path and query string.
    pub path: &'static str,
    /// JSON text.
    pub body: Vec<u8>,
}

impl Request {
    /// Writes the request to `out`, which is emptied first. `headers` are further ones, each with its line end.
    pub fn write(&self, host: &str, headers: &str, out: &mut Vec<u8>) {
        out.clear();
        out.extend_from_slice(b"POST ");
        out.extend_from_slice(self.path.as_bytes());
        out.extend_from_slice(b" HTTP/1.1\r\nHost: ");
        out.extend_from_slice(host.as_bytes());
        out.extend_from_slice(b"\r\n");
        out.extend_from_slice(headers.as_bytes());
        out.extend_from_slice(b"Content-Type: application/json\r\nContent-Length: ");
        out.extend_from_slice(self.body.len().to_string().as_bytes());
        out.extend_from_slice(b"\r\n\r\n");
        out.extend_from_slice(&self.body);
    }
}

/// The part of an answer that comes next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Head,
    Fixed { left: usize },
    ChunkSize,
    Chunk { left: usize },
    ChunkEnd,
    Trailer,
    UntilClose,
    Done,
}

/// Decodes an answer of HTTP/1.1 from bytes as they come. Touches no socket.
///
/// ```text
///  Head ──content-length──► Fixed ──────────────────────────► Done
///    ├────chunked─────────► ChunkSize ⇄ Chunk, ChunkEnd ─► Trailer ─► Done
///    └────neither─────────► UntilClose ──end of stream──────► Done
/// ```
///
/// Why not hyper's client: the generator shares its cores with the server that it measures. A request that is formatted
/// into a reused buffer and an answer that is read in place cost half the user time of hyper's connection task, header
/// map and body channel (measured: docs/concepts/performance.md).
struct Decoder {
    stage: Stage,
    status: u16,
    closes: bool,
    body: Vec<u8>,
}

impl Decoder {
    /// Creates a decoder that waits for the first byte of an answer.
    fn new() -> Decoder {
        Decoder {
            stage: Stage::Head,
            status: 0,
            closes: false,
            body: Vec::new(),
        }
    }

    /// Drops the last answer, and keeps the buffer of its body for the next.
    fn reset(&mut self) {
        self.stage = Stage::Head;
        self.closes = false;
        self.body.clear();
    }

    /// Decodes the start of `input`, and returns its length. The caller keeps the rest, and appends the next bytes.
    ///
    /// # Errors
    ///
    /// [`Failure::Protocol`] if this is not an HTTP answer.
    fn feed(&mut self, input: &[u8]) -> Result<usize, Failure> {
        let mut used = 0;
        while self.stage != Stage::Done {
            let rest = &input[used..];
            let taken = match self.stage {
                Stage::Head => self.head(rest)?,
                Stage::Fixed { left } | Stage::Chunk { left } => self.take(rest, left),
                Stage::ChunkSize => self.chunk_size(rest)?,
                Stage::ChunkEnd | Stage::Trailer => self.line_end(rest),
                Stage::UntilClose => self.take(rest, usize::MAX),
                Stage::Done => 0,
            };
            used += taken;
            if taken == 0 {
                break;
            }
        }
        Ok(used)
    }

    /// Ends the answer at the end of the stream, if it has no length.
    ///
    /// # Errors
    ///
    /// [`Failure::Lost`] if an answer was promised or begun and is not complete.
    fn end(&mut self) -> Result<(), Failure> {
        match self.stage {
            Stage::UntilClose | Stage::Done => {
                self.stage = Stage::Done;
                self.closes = true;
                Ok(())
            }
            Stage::Head
            | Stage::Fixed { .. }
            | Stage::ChunkSize
            | Stage::Chunk { .. }
            | Stage::ChunkEnd
            | Stage::Trailer => Err(Failure::Lost("closed before the answer was complete".to_owned())),
        }
    }

    /// Returns whether the answer is complete.
    fn is_done(&self) -> bool {
        self.stage == Stage::Done
    }

    /// Returns whether the server will close the connection after this answer.
    fn closes(&self) -> bool {
        self.closes
    }

    /// Returns the status of a complete answer.
    fn status(&self) -> u16 {
        self.status
    }

    /// Returns the body of a complete answer.
    fn body(&self) -> &[u8] {
        &self.body
    }

    fn head(&mut self, input: &[u8]) -> Result<usize, Failure> {
        let Some(end) = input.windows(4).position(|four| four == b"\r\n\r\n") else {
            return if input.len() > HEAD_BYTES_MAX {
                Err(Failure::Protocol("endless head"))
            } else {
                Ok(0)
            };
        };
        let head = std::str::from_utf8(&input[..end]).map_err(|_| Failure::Protocol("head is not text"))?;
        let mut lines = head.split("\r\n");
        let status_line = lines.next().unwrap_or_default();
        let (version, rest) = status_line.split_once(' ').ok_or(Failure::Protocol("no status line"))?;
        let status = rest.get(..3).and_then(|digits| digits.parse().ok());
        self.status = status
            .filter(|_| version.starts_with("HTTP/1."))
            .ok_or(Failure::Protocol("no status line"))?;
        self.closes = version == "HTTP/1.0";
        self.stage = self.framing(lines)?;
        Ok(end + 4)
    }

    fn framing<'a>(&mut self, headers: impl Iterator<Item = &'a str>) -> Result<Stage, Failure> {
        let (mut length, mut chunked) = (None, false);
        for header in headers {
            let (name, value) = header
                .split_once(':')
                .ok_or(Failure::Protocol("header without a colon"))?;
            let value = value.trim();
            if name.eq_ignore_ascii_case("content-length") {
                length = Some(
                    value
                        .parse()
                        .map_err(|_| Failure::Protocol("content-length is not a number"))?,
                );
            } else if name.eq_ignore_ascii_case("transfer-encoding") {
                chunked = value.eq_ignore_ascii_case("chunked");
            } else if name.eq_ignore_ascii_case("connection") {
                self.closes = value.eq_ignore_ascii_case("close");
            }
        }
        Ok(match (self.status, chunked, length) {
            (100..=199, _, _) => Stage::Head,
            (204 | 304, _, _) | (_, false, Some(0)) => Stage::Done,
            (_, true, _) => Stage::ChunkSize,
            (_, false, Some(left)) => Stage::Fixed { left },
            (_, false, None) => Stage::UntilClose,
        })
    }

    fn take(&mut self, input: &[u8], left: usize) -> usize {
        let taken = input.len().min(left);
        self.body.extend_from_slice(&input[..taken]);
        self.stage = match self.stage {
            Stage::Fixed { .. } if taken == left => Stage::Done,
            Stage::Fixed { .. } => Stage::Fixed { left: left - taken },
            Stage::Chunk { .. } if taken == left => Stage::ChunkEnd,
            Stage::Chunk { .. } => Stage::Chunk { left: left - taken },
            other => other,
        };
        taken
    }

    fn chunk_size(&mut self, input: &[u8]) -> Result<usize, Failure> {
        let Some(end) = line(input) else {
            return Ok(0);
        };
        let text = std::str::from_utf8(&input[..end]).unwrap_or_default();
        let digits = text.split(';').next().unwrap_or_default().trim();
        let left = usize::from_str_radix(digits, 16).map_err(|_| Failure::Protocol("chunk without a size"))?;
        self.stage = if left == 0 {
            Stage::Trailer
        } else {
            Stage::Chunk { left }
        };
        Ok(end + 2)
    }

    /// Skips the line after a chunk, or a line of the trailer. An empty line of the trailer ends the answer.
    fn line_end(&mut self, input: &[u8]) -> usize {
        let Some(end) = line(input) else {
            return 0;
        };
        self.stage = match self.stage {
            Stage::Trailer if end == 0 => Stage::Done,
            Stage::Trailer => Stage::Trailer,
            _ => Stage::ChunkSize,
        };
        end + 2
    }
}

/// Returns the end of the first line.
fn line(input: &[u8]) -> Option<usize> {
    input.windows(2).position(|two| two == b"\r\n")
}
