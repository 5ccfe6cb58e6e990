//! Detects pauses of the whole machine, which add to the tail latency of every system.
//!
//! A hypervisor can stop a virtual machine for milliseconds, e.g. to enforce a CPU quota. A request that is in progress
//! at that time is slow, although the server is not at fault. To detect such pauses, a thread sleeps for one millisecond
//! at a time and records when it wakes up late. The time for which it waits in the kernel's run queue does not count,
//! because that delay is caused by other threads of the same machine.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;

const SLEEP: Duration = Duration::from_millis(1);

/// The shortest delay that counts as a pause. Timers are normally accurate to a fraction of a millisecond.
const PAUSE_MIN: Duration = Duration::from_millis(1);

/// Source: <https://docs.kernel.org/scheduler/sched-stats.html>
const SCHEDULER_STATISTICS: &str = "/proc/thread-self/schedstat";

/// Watches for pauses during `period`, and returns them in order. Blocks the calling thread until the period ends.
///
/// # Errors
///
/// Fails if the kernel does not report scheduler statistics.
pub fn watch(period: Range<Instant>) -> anyhow::Result<Vec<Range<Instant>>> {
    let statistics =
        File::open(SCHEDULER_STATISTICS).with_context(|| format!("could not open {SCHEDULER_STATISTICS}"))?;
    thread::sleep(period.start.saturating_duration_since(Instant::now()));
    let mut pauses = Vec::new();
    while Instant::now() < period.end {
        let queued_before = read_run_queue_time(&statistics)?;
        let due = Instant::now() + SLEEP;
        thread::sleep(SLEEP);
        let delay = due.elapsed();
        let pause = delay.saturating_sub(read_run_queue_time(&statistics)? - queued_before);
        if pause >= PAUSE_MIN {
            pauses.push(due..due + pause);
        }
    }
    Ok(pauses)
}

/// Returns the total time for which this thread has been ready to run but has waited for a CPU.
fn read_run_queue_time(statistics: &File) -> anyhow::Result<Duration> {
    let mut buffer = [0; 64];
    let length = statistics.read_at(&mut buffer, 0)?;
    let field = str::from_utf8(&buffer[..length])?.split(' ').nth(1);
    let field = field.with_context(|| format!("could not parse {SCHEDULER_STATISTICS}"))?;
    Ok(Duration::from_nanos(field.parse()?))
}

/// Returns whether `operation` was in progress during any of `pauses`, which must be in order.
pub fn is_affected(operation: &Range<Instant>, pauses: &[Range<Instant>]) -> bool {
    let next = pauses.partition_point(|pause| pause.end <= operation.start);
    pauses.get(next).is_some_and(|pause| pause.start < operation.end)
}
