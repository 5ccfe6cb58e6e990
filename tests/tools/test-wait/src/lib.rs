//! Waits for conditions in tests, with backoff and one deadline.
//!
//! Polling competes with the work that a test waits for. For example, a node hashes its database at a low priority, and
//! makes little progress on a busy machine while a test requests `/status` every few milliseconds. Each pause is
//! therefore a fraction of the time that the test has already waited: a short wait ends promptly, and a long wait costs
//! little CPU time.
//!
//! Use [`wait_for`] or [`wait_until`] in asynchronous tests, and [`poll_until`] in blocking tests. If checking the
//! condition is itself asynchronous, write a loop with a [`Wait`]. Asynchronous waits also work in virtual time.
//! A wait can end an eighth later than its condition became true, so do not use it to measure a duration.

use std::fmt::Display;
use std::io;
use std::time::Duration;

use tokio::time::Instant;

/// The deadline of every wait. It only detects hangs, so it is far longer than any step takes on a saturated machine.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(120);

const PAUSE_MIN: Duration = Duration::from_millis(2);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// The backoff and the deadline of one polling loop.
#[derive(Debug)]
pub struct Wait {
    started_at: Instant,
}

impl Wait {
    /// Starts the time until the deadline.
    pub fn start() -> Self {
        Self {
            started_at: Instant::now(),
        }
    }

    /// Sleeps until the next attempt is due.
    ///
    /// # Panics
    ///
    /// Panics after [`TEST_TIMEOUT`], with a message that includes `what`.
    pub async fn pause(&self, what: impl Display) {
        let pause = self.next_pause(what).unwrap_or_else(|error| panic!("{error}"));
        tokio::time::sleep(pause).await;
    }

    fn next_pause(&self, what: impl Display) -> io::Result<Duration> {
        let elapsed = self.started_at.elapsed();
        if elapsed > TEST_TIMEOUT {
            return Err(io::Error::other(format!("timed out waiting for {what}")));
        }
        Ok((elapsed / 8).clamp(PAUSE_MIN, PAUSE_MAX))
    }
}

/// Calls `probe` until it returns a value. Panics like [`Wait::pause`].
pub async fn wait_for<T>(what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let wait = Wait::start();
    loop {
        if let Some(value) = probe() {
            return value;
        }
        wait.pause(what).await;
    }
}

/// Calls `condition` until it returns true. Panics like [`Wait::pause`].
pub async fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    wait_for(what, || condition().then_some(())).await;
}

/// Blocks the thread until `probe` returns a value.
///
/// # Errors
///
/// Fails after [`TEST_TIMEOUT`], with a message that includes `what`.
pub fn poll_until<T>(what: &str, mut probe: impl FnMut() -> Option<T>) -> io::Result<T> {
    let wait = Wait::start();
    loop {
        if let Some(value) = probe() {
            return Ok(value);
        }
        std::thread::sleep(wait.next_pause(what)?);
    }
}
