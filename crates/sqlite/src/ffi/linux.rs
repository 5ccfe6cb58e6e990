//! The calls that only Linux has: idle scheduling, asynchronous writeback, and control over glibc's allocator.
#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

/// `IOPRIO_WHO_PROCESS`, the first argument of `ioprio_set(2)`. With this value, the second argument is a thread ID,
/// where 0 is the calling thread.
const IOPRIO_WHO_PROCESS: libc::c_int = 1;

/// The lowest I/O priority in the best-effort class.
const IOPRIO_BEST_EFFORT_LOWEST: libc::c_int = (2 << 13) | 7;

/// Gives the calling thread the `SCHED_IDLE` policy, so that it gets almost no CPU time while other threads are ready
/// to run.
///
/// The thread keeps a best-effort I/O priority. The idle I/O priority that `SCHED_IDLE` implies can delay a read for
/// seconds, and other threads that need the same page would have to wait for that read too.
///
/// Source: `SCHED_IDLE` in `sched(7)`; `ioprio_set(2)`.
pub(crate) fn set_idle_scheduling_policy() -> io::Result<()> {
    // SAFETY: the call takes three integers and accesses no memory.
    let status = unsafe { libc::syscall(libc::SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, IOPRIO_BEST_EFFORT_LOWEST) };
    if status != 0 {
        return Err(io::Error::last_os_error());
    }
    let parameters = libc::sched_param { sched_priority: 0 };
    // SAFETY: a thread ID of 0 selects the calling thread, and the kernel reads `parameters` only during the call.
    let result = unsafe { libc::sched_setscheduler(0, libc::SCHED_IDLE, &raw const parameters) };
    if result == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}

/// Starts asynchronous writeback of a range of `file`. Unlike an fsync, this call does not make the data durable.
///
/// # Errors
///
/// Returns only disk errors. It is not an error if the kernel or file system does not support the call.
pub(crate) fn start_writeback(file: &File, offset: u64, length: u64) -> io::Result<()> {
    let (Ok(offset), Ok(length)) = (offset.try_into(), length.try_into()) else {
        return Ok(());
    };
    // SAFETY: the descriptor stays open while `file` is borrowed, and no pointers are passed.
    let status = unsafe { libc::sync_file_range(file.as_raw_fd(), offset, length, libc::SYNC_FILE_RANGE_WRITE) };
    if status == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    match error.raw_os_error() {
        Some(libc::EIO | libc::ENOSPC | libc::EDQUOT) => Err(error),
        _ => Ok(()),
    }
}

/// Maximum free memory that glibc's allocator may retain in each arena. Blocks of at least this size are
/// mapped individually, and are returned to the kernel as soon as they are freed.
///
/// By default, glibc retains up to 64 MiB per arena and creates one arena per thread, up to eight per CPU. With those
/// defaults, a node that had run large statements on several threads used 400 MB while idle.
#[cfg(target_env = "gnu")]
const ARENA_FREE_BYTES_MAX: libc::c_int = 1 << 20;

/// Releases the allocator's free pages to the kernel. Can take a few milliseconds.
///
/// Source: `malloc_trim(3)`.
pub fn release_free_memory() {
    // SAFETY: the call takes no pointers and locks each arena.
    #[cfg(target_env = "gnu")]
    unsafe {
        libc::malloc_trim(0);
    }
}

/// Limits the free memory at the top of each arena, which [`release_free_memory`] cannot release.
pub(crate) fn limit_free_memory() {
    // SAFETY: the calls take no pointers.
    #[cfg(target_env = "gnu")]
    unsafe {
        libc::mallopt(libc::M_TRIM_THRESHOLD, ARENA_FREE_BYTES_MAX);
        libc::mallopt(libc::M_MMAP_THRESHOLD, ARENA_FREE_BYTES_MAX);
    }
}
