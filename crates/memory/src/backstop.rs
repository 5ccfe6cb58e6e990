//! The *backstop*, a background thread that protects against memory use that reservations do not track.
//!
//! The thread monitors the actual memory use of the process. When the use gets close to the limit, the process is
//! *under pressure*: the memory pool rejects new work and cancels the largest requests. The thread also returns
//! free memory to the kernel periodically.

use std::sync::OnceLock;
use std::time::{Duration, Instant};
use std::{io, thread};

use tracing::warn;

use crate::platform::ProcessMemory;
use crate::pool::{POOL, limit};

/// When memory use exceeds this percentage of the limit, the memory allocators are instructed to return their free
/// memory to the kernel.
const RELEASE_THRESHOLD_PERCENT: usize = 70;

/// When memory use exceeds this percentage of the limit, the process is under memory pressure: it rejects new work and
/// cancels the largest requests. The remainder of the limit is left for program code, kernel memory, and memory that
/// requests allocate between two measurements.
const PRESSURE_THRESHOLD_PERCENT: usize = 80;

/// The fastest rate at which memory use is expected to grow. The backstop thread sleeps for as long as it would take to
/// reach the pressure threshold at this rate. It therefore wakes up rarely while memory use is low. The `earlyoom`
/// daemon works the same way.
const GROWTH_BYTES_PER_MS_MAX: usize = 1 << 20;

const POLL_INTERVAL_MS_MIN: usize = 10;
const POLL_INTERVAL_MS_MAX: usize = 1000;

/// How often free memory is returned to the kernel while memory use is high but not growing.
const RELEASE_INTERVAL: Duration = Duration::from_millis(250);

/// How often free memory is returned to the kernel while memory use is low, so that a burst does not leave the process
/// large.
const LOW_USE_RELEASE_INTERVAL: Duration = Duration::from_secs(10);

/// Minimum interval between warnings about memory pressure.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

static RELEASE_FUNCTION: OnceLock<fn()> = OnceLock::new();

/// Starts the backstop, a thread that periodically measures the memory use of the process. Near the limit, the thread
/// makes the memory pool reject new work and cancel the largest requests. `release` is the function that
/// [`release_free_memory`] calls to return free memory to the kernel.
///
/// # Errors
///
/// Fails if the thread cannot be started.
pub fn start_backstop(release: fn()) -> io::Result<()> {
    RELEASE_FUNCTION.get_or_init(|| release);
    let thread = thread::Builder::new().name("memory".to_owned());
    thread.spawn(watch_memory).map(drop)
}

/// Makes the allocators return their free memory to the kernel, which can take a few milliseconds. Does nothing before
/// [`start_backstop`] is called.
pub fn release_free_memory() {
    if let Some(release) = RELEASE_FUNCTION.get() {
        release();
    }
}

fn watch_memory() {
    let release_bytes = limit() / 100 * RELEASE_THRESHOLD_PERCENT;
    let pressure_bytes = limit() / 100 * PRESSURE_THRESHOLD_PERCENT;
    let mut last_warning: Option<Instant> = None;
    let mut last_release = (Instant::now(), 0);
    loop {
        let used = ProcessMemory::read().anonymous;
        if used < pressure_bytes {
            POOL.end_pressure();
        } else {
            POOL.increase_pressure();
            if last_warning.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
                last_warning = Some(Instant::now());
                warn!(
                    used,
                    limit = limit(),
                    "memory use is near the limit; rejecting new work and canceling the largest requests"
                );
            }
        }
        // Returning free memory to the kernel takes milliseconds, so it is frequent only near the limit.
        let (released_at, used_after_release) = last_release;
        let is_due = if used >= release_bytes {
            used > used_after_release + limit() / 100 || released_at.elapsed() >= RELEASE_INTERVAL
        } else {
            released_at.elapsed() >= LOW_USE_RELEASE_INTERVAL
        };
        if is_due {
            release_free_memory();
            last_release = (Instant::now(), ProcessMemory::read().anonymous);
        }
        let interval_ms = pressure_bytes.saturating_sub(used) / GROWTH_BYTES_PER_MS_MAX;
        thread::sleep(Duration::from_millis(
            interval_ms.clamp(POLL_INTERVAL_MS_MIN, POLL_INTERVAL_MS_MAX) as u64,
        ));
    }
}
