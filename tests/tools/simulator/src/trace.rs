//! Records the events of a run: a hash of everything, and human-readable lines for the important events.
//!
//! Two runs of the same seed must produce the same hash. Otherwise the simulation is not deterministic, and failures
//! cannot be reproduced.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;
use xxhash_rust::xxh3::Xxh3;

/// The scratch directory's path is removed from messages of up to this size before they are hashed. Longer messages are
/// assumed to contain no error text, and thus no file paths.
const STRIPPED_MESSAGE_BYTES_MAX: usize = 4096;

/// The trace of a run. Clones share the same state.
#[derive(Clone)]
pub struct Trace(Arc<Inner>);

struct Inner {
    start: Instant,
    /// Whether lines are printed as they are recorded.
    prints_lines: bool,
    /// The path of the scratch directory. The path differs between runs, so it is removed from the trace.
    root: String,
    state: Mutex<State>,
}

struct State {
    hasher: Xxh3,
    lines: Vec<String>,
    sequence: u64,
}

impl Trace {
    /// Creates an empty trace that starts at the current virtual time. `root` is the scratch directory.
    pub fn new(root: &Path, prints_lines: bool) -> Trace {
        let state = State {
            hasher: Xxh3::new(),
            lines: Vec::new(),
            sequence: 0,
        };
        Trace(Arc::new(Inner {
            start: Instant::now(),
            prints_lines,
            root: root.display().to_string(),
            state: Mutex::new(state),
        }))
    }

    /// Returns the virtual time since the start of the run, in microseconds.
    pub fn now_us(&self) -> u64 {
        u64::try_from(self.0.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Returns the next logical timestamp, which orders events that happen at the same virtual time.
    pub fn next_logical_time(&self) -> u64 {
        let mut state = self.0.state.lock();
        state.sequence += 1;
        state.sequence
    }

    /// Records a human-readable event.
    pub fn record_line(&self, source: &str, what: impl std::fmt::Display) {
        let now = self.now_us();
        let mut line = format!("{:>4}.{:03} {source:<4} ", now / 1_000_000, now / 1000 % 1000);
        // Writing to a `String` cannot fail.
        let _ = write!(line, "{what}");
        let line = line.replace(&self.0.root, "");
        if self.0.prints_lines {
            println!("{line}");
        }
        let mut state = self.0.state.lock();
        state.hasher.update(line.as_bytes());
        state.lines.push(line);
    }

    /// Adds an event, such as a frame or a disk write, to the hash without recording a line.
    pub fn hash_event(&self, what: &str, numbers: &[u64], bytes: &[u8]) {
        let now = self.now_us();
        let mut state = self.0.state.lock();
        state.hasher.update(what.as_bytes());
        state.hasher.update(&now.to_le_bytes());
        for number in numbers {
            state.hasher.update(&number.to_le_bytes());
        }
        state.hasher.update(bytes);
    }

    /// Returns the hash of a message that was sent to a node or a client. Short messages may mention file paths, so the
    /// scratch directory's path, which differs between runs, is removed from them first.
    pub fn hash_message(&self, message: &[u8]) -> u64 {
        if message.len() > STRIPPED_MESSAGE_BYTES_MAX {
            return xxhash_rust::xxh3::xxh3_64(message);
        }
        let root = self.0.root.as_bytes();
        let mut hasher = Xxh3::new();
        let mut rest = message;
        while let Some(at) = rest.windows(root.len()).position(|bytes| bytes == root) {
            hasher.update(&rest[..at]);
            rest = &rest[at + root.len()..];
        }
        hasher.update(rest);
        hasher.digest()
    }

    /// Returns the hash of all events so far.
    pub fn hash(&self) -> u64 {
        self.0.state.lock().hasher.digest()
    }

    /// Returns the lines recorded so far.
    pub fn lines(&self) -> Vec<String> {
        self.0.state.lock().lines.clone()
    }
}
