//! Safe wrappers for the parts of SQLite's C API that rusqlite does not cover, and for a few Linux system calls.
//!
//! All of the server's `unsafe` code is in this module, which exposes only safe functions.

#![allow(unsafe_code)]

pub(crate) mod connection;
pub(crate) mod file;
pub(crate) mod fork_snapshot;
pub(crate) mod fork_vfs;
pub(crate) mod functions;
pub(crate) mod head;
pub(crate) mod hooks;
pub(crate) mod savepoints;
pub(crate) mod scalar;
pub(crate) mod statement;
pub(crate) mod vfs;

use std::fs::File;
use std::os::fd::AsRawFd;
use std::sync::OnceLock;
use std::{io, mem, ptr};

/// `IOPRIO_WHO_PROCESS`, the first argument of `ioprio_set(2)`. With this value, the second argument is a thread ID,
/// where 0 is the calling thread.
#[cfg(target_os = "linux")]
const IOPRIO_WHO_PROCESS: libc::c_int = 1;

/// The lowest I/O priority in the best-effort class.
#[cfg(target_os = "linux")]
const IOPRIO_BEST_EFFORT_LOWEST: libc::c_int = (2 << 13) | 7;

/// Gives the calling thread the `SCHED_IDLE` policy, so that it gets almost no CPU time while other threads are ready
/// to run. Has no effect on systems other than Linux.
///
/// The thread keeps a best-effort I/O priority. The idle I/O priority that `SCHED_IDLE` implies can delay a read for
/// seconds, and other threads that need the same page would have to wait for that read too.
///
/// Source: `SCHED_IDLE` in `sched(7)`; `ioprio_set(2)`.
#[cfg(target_os = "linux")]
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

/// Does nothing, because only Linux has the `SCHED_IDLE` scheduling policy.
#[cfg(not(target_os = "linux"))]
pub(crate) fn set_idle_scheduling_policy() -> io::Result<()> {
    Ok(())
}

/// Starts asynchronous writeback of a range of `file`. Unlike an fsync, this call does not make the data durable.
///
/// # Errors
///
/// Returns only disk errors. It is not an error if the kernel or file system does not support the call.
#[cfg(target_os = "linux")]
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

/// Does nothing, because only Linux has `sync_file_range`.
#[cfg(not(target_os = "linux"))]
pub(crate) fn start_writeback(_: &File, _: u64, _: u64) -> io::Result<()> {
    Ok(())
}

/// The signals with which a bug in SQLite or in an extension ends the process.
const FATAL_SIGNALS: [libc::c_int; 5] = [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGABRT];

/// The file and offset that [`on_fatal_signal`] marks, and the previous action of each of the [`FATAL_SIGNALS`].
static FATAL_SIGNAL_STATE: OnceLock<(File, libc::off_t, [libc::sigaction; 5])> = OnceLock::new();

/// Makes a fatal signal, such as SIGSEGV, write the byte 1 to `file` at `offset` before the signal has its usual
/// effect. The next process can then distinguish a crash from `kill -9`. Only the first call has an effect.
///
/// # Errors
///
/// If a signal handler cannot be installed.
pub fn mark_file_on_fatal_signal(file: File, offset: u64) -> io::Result<()> {
    let offset = offset.try_into().map_err(io::Error::other)?;
    // SAFETY: all zeros is a valid `sigaction`, namely the default action with an empty mask.
    let mut action: libc::sigaction = unsafe { mem::zeroed() };
    let previous = FATAL_SIGNALS.map(|signal| {
        let mut previous = action;
        // SAFETY: the call only writes to `previous`. If it fails, `previous` remains the default action.
        unsafe { libc::sigaction(signal, ptr::null(), &raw mut previous) };
        previous
    });
    if FATAL_SIGNAL_STATE.set((file, offset, previous)).is_err() {
        return Ok(());
    }
    action.sa_sigaction = on_fatal_signal as *const () as libc::sighandler_t;
    // The alternate stack lets the handler run after a stack overflow.
    action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
    for signal in FATAL_SIGNALS {
        // SAFETY: the handler has the signature that `SA_SIGINFO` requires, and is async-signal-safe.
        if unsafe { libc::sigaction(signal, &raw const action, ptr::null_mut()) } != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

extern "C" fn on_fatal_signal(signal: libc::c_int, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
    let Some((file, offset, previous)) = FATAL_SIGNAL_STATE.get() else {
        return;
    };
    // SAFETY: these calls are async-signal-safe, the file is never closed, and the kernel passes a valid `info`.
    unsafe {
        libc::pwrite(file.as_raw_fd(), [1_u8].as_ptr().cast(), 1, *offset);
        for (signal, previous) in FATAL_SIGNALS.iter().zip(previous) {
            libc::sigaction(*signal, previous, ptr::null_mut());
        }
        // A faulting instruction raises its signal again when the handler returns, with the fault address that Rust's
        // handler needs to report a stack overflow. A signal that a process has sent must be raised explicitly.
        if (*info).si_code <= 0 {
            libc::raise(signal);
        }
    }
}
