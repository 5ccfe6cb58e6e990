//! Detects pauses of the whole machine, which add to the tail latency of every system.
//!
//! A hypervisor can stop a virtual machine for milliseconds, e.g. to enforce a CPU quota. A request that is in progress
//! at that time is slow, although the server is not at fault. To detect such pauses, a thread sleeps for one millisecond
//! at a time and records when it wakes up late. The time for which it waits in the kernel's run queue does not count,
//! because that delay is caused by other threads of the same machine.
//!
//! The hypervisor can also stop a single virtual CPU. That delays a request just as much, because the request passes
//! through several threads, so each CPU has its own watching thread.

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::time::{Duration, Instant};
use std::{panic, thread};

use anyhow::Context as _;

#[cfg(test)]
mod tests;

const SLEEP: Duration = Duration::from_millis(1);

/// The shortest delay that counts as a pause. Timers are normally accurate to a fraction of a millisecond.
const PAUSE_MIN: Duration = Duration::from_millis(1);

/// Source: <https://docs.kernel.org/scheduler/sched-stats.html>
const SCHEDULER_STATISTICS: &str = "/proc/thread-self/schedstat";

/// Watches for pauses of any CPU that this process may use during `period`. Returns them in order, without overlaps.
/// Blocks the calling thread until the period ends.
///
/// # Errors
///
/// Fails if the kernel does not report scheduler statistics.
pub fn watch(period: Range<Instant>) -> anyhow::Result<Vec<Range<Instant>>> {
    let mut pauses = Vec::new();
    for watcher in spawn_watchers(period)? {
        let observed = watcher.join().unwrap_or_else(|payload| panic::resume_unwind(payload));
        pauses.extend(observed?);
    }
    Ok(merge_overlapping(pauses))
}

type Watcher = thread::JoinHandle<anyhow::Result<Vec<Range<Instant>>>>;

#[cfg(target_os = "linux")]
fn spawn_watchers(period: Range<Instant>) -> anyhow::Result<Vec<Watcher>> {
    use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

    let allowed = sched_getaffinity(None).context("could not list the CPUs")?;
    let watchers = (0..CpuSet::MAX_CPU).filter(|&cpu| allowed.is_set(cpu)).map(|cpu| {
        let period = period.clone();
        thread::spawn(move || {
            let mut only = CpuSet::new();
            only.set(cpu);
            sched_setaffinity(None, &only).with_context(|| format!("could not move a thread to CPU {cpu}"))?;
            watch_current_cpu(period)
        })
    });
    Ok(watchers.collect())
}

#[cfg(not(target_os = "linux"))]
fn spawn_watchers(period: Range<Instant>) -> anyhow::Result<Vec<Watcher>> {
    Ok(vec![thread::spawn(move || watch_current_cpu(period))])
}

/// Sorts `pauses`, and combines the pauses that several CPUs observed at the same time.
fn merge_overlapping(mut pauses: Vec<Range<Instant>>) -> Vec<Range<Instant>> {
    pauses.sort_by_key(|pause| pause.start);
    let mut merged: Vec<Range<Instant>> = Vec::new();
    for pause in pauses {
        match merged.last_mut() {
            Some(last) if pause.start <= last.end => last.end = last.end.max(pause.end),
            Some(_) | None => merged.push(pause),
        }
    }
    merged
}

fn watch_current_cpu(period: Range<Instant>) -> anyhow::Result<Vec<Range<Instant>>> {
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
