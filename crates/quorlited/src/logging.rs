//! Writes the server's log without ever blocking the node.
//!
//! A write to standard error blocks while nothing reads the pipe, e.g. because a container's log driver has stalled. Log
//! lines therefore pass through a bounded queue, and are dropped and counted when it is full. Fatal errors and panics
//! bypass the queue. The audit log is a separate file, and is written synchronously.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt;
use std::io::{self, Write};
use std::panic::{self, PanicHookInfo};
use std::sync::{OnceLock, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use common::secrets::hide_secrets;
use parking_lot::Mutex;
use store::supervisor;
use tokio::sync::Semaphore;
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Subscriber, error};
use tracing_appender::non_blocking::{ErrorCounter, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::{SubscriberInitExt, TryInitError};

/// Capacity of the queue. With typical lines, a full queue takes less than 1 MB.
const QUEUED_LINES_MAX: usize = 4096;

/// How long an exiting process waits for the log in total.
const EXIT_WAIT_MAX: Duration = Duration::from_secs(1);

/// How long a running process waits for a message that bypasses the queue.
const MESSAGE_WAIT_MAX: Duration = Duration::from_millis(250);

/// Limits the threads that are blocked with a panic message. Further panics are logged like other errors.
static PANIC_WRITERS: Semaphore = Semaphore::const_new(16);

/// Dropping the guard flushes the queue.
static WORKER: Mutex<Option<WorkerGuard>> = Mutex::new(None);

static DROPPED_LINES: OnceLock<ErrorCounter> = OnceLock::new();

/// Starts logging to standard error at the given `-raft-log-level`, and installs the panic hooks.
///
/// Quorlite's own INFO messages, such as leader changes, are logged at every level except `ERROR`. The Raft library
/// logs one level less verbosely than requested (e.g. only errors at `WARN`), because the library logs routine events
/// such as lost connections at a high severity.
///
/// # Errors
///
/// Fails if a logger is already installed.
pub fn start(level: &str) -> Result<(), TryInitError> {
    panic::set_hook(Box::new(print_panic));
    supervisor::install_panic_counter();
    let (writer, worker) = NonBlockingBuilder::default()
        .lossy(true)
        .buffered_lines_limit(QUEUED_LINES_MAX)
        .thread_name("logger")
        .finish(io::stderr());
    DROPPED_LINES.get_or_init(|| writer.error_counter());
    *WORKER.lock() = Some(worker);
    let (server_level, raft_level) = log_levels(level);
    let filter = Targets::new()
        .with_default(server_level)
        .with_target(service::read::QUERY_LOG_TARGET, Level::INFO)
        .with_target("openraft", raft_level);
    let lines = tracing_subscriber::fmt::layer()
        .map_event_format(OneLineFormat)
        .with_writer(writer)
        .with_ansi(false)
        .with_filter(filter);
    tracing_subscriber::registry().with(lines).try_init()
}

/// Escapes the control characters in each record, e.g. the line breaks in a slow query. Log collectors read one record per
/// line, and a terminal would execute escape sequences.
struct OneLineFormat<F>(F);

impl<S, N, F> FormatEvent<S, N> for OneLineFormat<F>
where
    S: Subscriber + for<'s> LookupSpan<'s>,
    N: for<'w> FormatFields<'w> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut out: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut record = String::new();
        self.0.format_event(context, Writer::new(&mut record), event)?;
        for character in record.strip_suffix('\n').unwrap_or(&record).chars() {
            if character.is_control() || matches!(character, '\u{2028}' | '\u{2029}') {
                write!(out, "{}", character.escape_debug())?;
            } else {
                out.write_char(character)?;
            }
        }
        writeln!(out)
    }
}

/// Returns the log levels for Quorlite and for the Raft library. An unrecognized `level` is treated as the default,
/// `WARN`.
fn log_levels(level: &str) -> (Level, LevelFilter) {
    match level {
        "ERROR" => (Level::ERROR, LevelFilter::OFF),
        "INFO" => (Level::INFO, LevelFilter::WARN),
        "DEBUG" => (Level::DEBUG, LevelFilter::INFO),
        _ => (Level::INFO, LevelFilter::ERROR),
    }
}

/// Returns the number of lines that were dropped because the queue was full.
pub(crate) fn count_dropped_lines() -> u64 {
    DROPPED_LINES.get().map_or(0, ErrorCounter::dropped_lines) as u64
}

/// Prints `banner` to standard output, which is often the same pipe as the log.
pub(crate) fn print_banner(banner: String) {
    // Keep starting even if standard output is closed.
    write_with_timeout(MESSAGE_WAIT_MAX, move || drop(writeln!(io::stdout(), "{banner}")));
}

/// Writes the queued lines and then the `fatal` error, if there is one. Returns within a second. Call this right before
/// the process exits.
pub fn finish(fatal: Option<&anyhow::Error>) {
    let started_at = Instant::now();
    let flush = || drop(WORKER.lock().take());
    let Some(fatal) = fatal else {
        return write_with_timeout(EXIT_WAIT_MAX, flush);
    };
    // If the log is slow, the error matters more than the rest of the queue.
    write_with_timeout(EXIT_WAIT_MAX / 2, flush);
    let message = hide_secrets(&format!("fatal: {fatal}"), std::env::args_os());
    write_with_timeout(EXIT_WAIT_MAX.saturating_sub(started_at.elapsed()), move || {
        write_line(&message)
    });
}

/// Prints a panic as Rust's default hook does. Waits briefly for the write, because the process may be about to abort.
fn print_panic(panic: &PanicHookInfo<'_>) {
    let mut message = format!("thread '{}' {panic}", thread::current().name().unwrap_or("<unnamed>"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        message = format!("{message}\nstack backtrace:\n{backtrace}");
    }
    let Ok(permit) = PANIC_WRITERS.try_acquire() else {
        return error!(panic = message, "thread panicked");
    };
    write_with_timeout(MESSAGE_WAIT_MAX, move || {
        write_line(&message);
        drop(permit);
    });
}

fn write_line(message: &str) {
    // There is nowhere else to report an error.
    let _ = io::stderr().write_all(format!("{}\n", message.trim_end()).as_bytes());
}

/// Runs `write` on another thread, and waits for at most `timeout`. After a timeout, the write continues.
fn write_with_timeout(timeout: Duration, write: impl FnOnce() + Send + 'static) {
    let (work_sender, work) = mpsc::channel();
    let (done_sender, done) = mpsc::channel::<()>();
    let spawned = thread::Builder::new().name("logger".to_owned()).spawn(move || {
        work.into_iter().for_each(|write: Box<dyn FnOnce() + Send>| write());
        drop(done_sender);
    });
    if spawned.is_err() {
        // The lack of threads may be the very error that must be reported.
        return write();
    }
    let _ = work_sender.send(Box::new(write));
    drop(work_sender);
    let _ = done.recv_timeout(timeout);
}
