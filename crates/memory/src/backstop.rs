//! The *backstop*, a background thread that protects against memory use that reservations do not track.
//!
//! This module reads the memory limit and the actual memory use of the process from the operating system. When the use
//! gets close to the limit, the process is *under pressure*: the memory pool rejects new work and cancels the largest
//! requests.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use tracing::warn;

use crate::pool::{POOL, limit};

#[cfg(test)]
mod tests;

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

/// Minimum interval between warnings about memory pressure.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

static RELEASE_FUNCTION: OnceLock<fn()> = OnceLock::new();

/// The memory use of the process in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProcessMemory {
    /// The resident set size.
    pub resident: usize,
    /// The part of `resident` that is not backed by files, and that the kernel therefore cannot reclaim.
    pub anonymous: usize,
    /// The size of the virtual address space.
    pub virtual_size: usize,
}

impl ProcessMemory {
    /// Reads the current values from `/proc`. Unavailable values are 0.
    pub fn read() -> Self {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let bytes = |name| parse_kib_field(&status, name).unwrap_or(0);
        Self {
            resident: bytes("VmRSS:"),
            anonymous: bytes("RssAnon:"),
            virtual_size: bytes("VmSize:"),
        }
    }
}

/// Finds the line of `text` that starts with `name`, e.g. `VmRSS:    11876 kB`, and returns its value in bytes.
fn parse_kib_field(text: &str, name: &str) -> Option<usize> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    let kib: usize = value.split_whitespace().next()?.parse().ok()?;
    Some(kib.saturating_mul(1024))
}

/// Returns the memory available to this process: the physical memory or the cgroup limit, whichever is lower. Returns
/// `None` if neither can be read.
pub fn detect_limit() -> Option<usize> {
    let read = |path: &Path| fs::read_to_string(path).unwrap_or_default();
    let physical = parse_kib_field(&read(Path::new("/proc/meminfo")), "MemTotal:");
    let paths = cgroup_limit_paths(&read(Path::new("/proc/self/cgroup")));
    // In a cgroup without a limit, the file contains "max", which fails to parse and is skipped.
    let limits = paths.iter().filter_map(|path| read(path).trim().parse().ok());
    limits.chain(physical).min()
}

/// Returns the paths that may contain a memory limit, given the contents of `/proc/self/cgroup`.
///
/// The list covers the process's cgroup and all of its ancestors, for both cgroup v1 and v2. It includes the root,
/// because that is where a container's own cgroup is mounted.
fn cgroup_limit_paths(cgroups: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in cgroups.lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else {
            continue;
        };
        let (root, name) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            _ if controllers.split(',').any(|one| one == "memory") => {
                ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let path = Path::new(path.trim_start_matches('/'));
        files.extend(path.ancestors().map(|group| Path::new(root).join(group).join(name)));
    }
    files
}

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
    let (release_bytes, pressure_bytes) = (
        limit() / 100 * RELEASE_THRESHOLD_PERCENT,
        limit() / 100 * PRESSURE_THRESHOLD_PERCENT,
    );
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
        // Returning free memory to the kernel takes milliseconds. Repeat it only if memory use has grown by 1% of the
        // limit since the last time, or if `RELEASE_INTERVAL` has passed.
        if used >= release_bytes
            && (used > last_release.1 + limit() / 100 || last_release.0.elapsed() >= RELEASE_INTERVAL)
        {
            release_free_memory();
            last_release = (Instant::now(), ProcessMemory::read().anonymous);
        }
        let interval_ms = pressure_bytes.saturating_sub(used) / GROWTH_BYTES_PER_MS_MAX;
        thread::sleep(Duration::from_millis(
            interval_ms.clamp(POLL_INTERVAL_MS_MIN, POLL_INTERVAL_MS_MAX) as u64,
        ));
    }
}
