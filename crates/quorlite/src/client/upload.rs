//! Request bodies, in memory or streamed from a file, and the progress bar for long transfers.

use std::fs::File;
use std::io::{self, BufReader, Cursor, IsTerminal as _, Read, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::Bytes;
use common::text::{TextReader, UTF_8};
use futures_util::stream;
use http_body_util::StreamBody;
use hyper::body::Frame;

use crate::client::error::ClientError;

const CHUNK_BYTES: usize = 256 * 1024;

/// A request body. It can be opened more than once, so that the request can be resent after a failover or a redirect.
pub struct Upload {
    /// Media type of the body.
    pub(super) content_type: &'static str,
    source: BodySource,
}

enum BodySource {
    Bytes(Bytes),
    File {
        path: PathBuf,
        format: FileFormat,
        counter: Arc<ProgressCounter>,
    },
}

/// The format of a file that is uploaded.
#[derive(Clone)]
pub enum FileFormat {
    Sqlite,
    /// SQL text, which is sent as UTF-8 between `prefix` and `suffix`.
    Sql {
        prefix: String,
        suffix: String,
    },
}

impl Upload {
    /// Creates a JSON body.
    pub fn json(text: impl Into<Bytes>) -> Upload {
        Upload {
            content_type: "application/json",
            source: BodySource::Bytes(text.into()),
        }
    }

    /// Creates a body of SQL text.
    pub fn sql(text: impl Into<Bytes>) -> Upload {
        Upload {
            content_type: "text/plain",
            source: BodySource::Bytes(text.into()),
        }
    }

    /// Creates a body that streams the file at `path`. The number of bytes that have been sent is reported to `counter`.
    pub fn file(path: &Path, format: FileFormat, counter: &Arc<ProgressCounter>) -> Upload {
        Upload {
            content_type: match format {
                FileFormat::Sqlite => "application/octet-stream",
                FileFormat::Sql { .. } => "text/plain",
            },
            source: BodySource::File {
                path: path.to_owned(),
                format,
                counter: Arc::clone(counter),
            },
        }
    }

    /// Opens the body for one send attempt.
    pub(super) fn open(&self) -> Result<reqwest::Body, ClientError> {
        let (path, format, counter) = match &self.source {
            BodySource::Bytes(bytes) => return Ok(reqwest::Body::from(bytes.clone())),
            BodySource::File { path, format, counter } => (path, format.clone(), Arc::clone(counter)),
        };
        counter.reset();
        let file = File::open(path).map_err(ClientError::file(path))?;
        let mut body: Box<dyn Read + Send + Sync> = match format {
            FileFormat::Sqlite => Box::new(file),
            FileFormat::Sql { prefix, suffix } => {
                let text = TextReader::new(BufReader::new(file), UTF_8);
                Box::new(Cursor::new(prefix).chain(text).chain(Cursor::new(suffix)))
            }
        };
        let chunks = std::iter::from_fn(move || read_chunk(&mut body, &counter).transpose());
        let frames = chunks.map(|chunk: io::Result<Bytes>| chunk.map(Frame::data));
        Ok(reqwest::Body::wrap(StreamBody::new(stream::iter(frames))))
    }
}

/// Reads the next chunk of `file`, and adds its length to `counter`. Returns `None` at the end of the file.
fn read_chunk(file: &mut impl Read, counter: &ProgressCounter) -> io::Result<Option<Bytes>> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES);
    let count = file.take(CHUNK_BYTES as u64).read_to_end(&mut chunk)?;
    counter.add(count as u64);
    Ok((count > 0).then(|| Bytes::from(chunk)))
}

/// Refresh interval of the [`ProgressBar`].
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

/// Unit of a progress bar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProgressUnit {
    /// Bytes, displayed as megabytes.
    Bytes,
    /// Rows of a table.
    Rows,
}

impl ProgressUnit {
    fn format(self, count: u64) -> String {
        match self {
            ProgressUnit::Bytes => format!("{:.1} MB", count as f64 / 1e6),
            ProgressUnit::Rows => format!("{count} rows"),
        }
    }
}

/// The progress of an operation, shared between the thread that performs the operation and the [`ProgressBar`].
#[derive(Debug)]
pub struct ProgressCounter {
    done: AtomicU64,
    total: Option<u64>,
    unit: ProgressUnit,
}

impl ProgressCounter {
    /// Creates a counter at zero. `total` is the expected final count, if known.
    pub fn new(total: Option<u64>, unit: ProgressUnit) -> Arc<ProgressCounter> {
        Arc::new(ProgressCounter {
            done: AtomicU64::new(0),
            total,
            unit,
        })
    }

    /// Records that `count` more bytes or rows have been processed.
    pub fn add(&self, count: u64) {
        self.done.fetch_add(count, Ordering::Relaxed);
    }

    /// Resets the counter to zero.
    pub fn reset(&self) {
        self.done.store(0, Ordering::Relaxed);
    }

    /// Formats the progress line. Depending on whether the total is known and has been reached, the line shows the
    /// amount or percentage processed, the speed and the estimated remaining time, or reports that the client is
    /// waiting for the server.
    fn format_line(&self, started: Instant) -> String {
        let done = self.done.load(Ordering::Relaxed);
        let seconds = started.elapsed().as_secs_f64().max(0.001);
        let rate = done as f64 / seconds;
        let speed = self.unit.format(rate as u64);
        match self.total {
            Some(total) if done >= total => {
                format!(
                    "{} sent, waiting for the server ({seconds:.0} s)",
                    self.unit.format(total)
                )
            }
            Some(total) => {
                let percent = done * 100 / total;
                let bar = "#".repeat((percent / 5) as usize);
                let seconds_left = (total - done) as f64 / rate.max(1.0);
                let total = self.unit.format(total);
                format!("[{bar:20}] {percent} % of {total}, {speed}/s, {seconds_left:.0} s left")
            }
            None => format!("{}, {speed}/s", self.unit.format(done)),
        }
    }
}

/// A progress bar on stderr, shown only if stderr is a terminal. Dropping it clears the line.
pub struct ProgressBar {
    /// The channel that stops the drawing thread, and that thread.
    drawing: Option<(Sender<()>, JoinHandle<()>)>,
}

impl ProgressBar {
    /// Displays `counter` until the returned value is dropped.
    pub fn show(counter: &Arc<ProgressCounter>) -> ProgressBar {
        if !io::stderr().is_terminal() {
            return ProgressBar { drawing: None };
        }
        let counter = Arc::clone(counter);
        let (stop, stopped) = mpsc::channel();
        let started = Instant::now();
        let thread = std::thread::spawn(move || {
            while stopped.recv_timeout(REFRESH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let _ = write!(io::stderr(), "\r\x1b[K{}", counter.format_line(started));
            }
            let _ = write!(io::stderr(), "\r\x1b[K");
        });
        ProgressBar {
            drawing: Some((stop, thread)),
        }
    }
}

impl Drop for ProgressBar {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.drawing.take() {
            // Dropping the sender stops the thread.
            drop(stop);
            // Ignore a panic in the thread. The thread only prints, so there is nothing to clean up.
            let _ = thread.join();
        }
    }
}
