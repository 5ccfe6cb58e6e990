//! Safe wrappers for the parts of SQLite's C API that rusqlite does not cover, and for a few system calls.
//!
//! All of this crate's `unsafe` code is in this module, which exposes only safe functions.

#![allow(unsafe_code)]

pub(crate) mod connection;
pub(crate) mod database_lock;
pub(crate) mod file;
pub(crate) mod fork_snapshot;
pub(crate) mod fork_vfs;
pub(crate) mod functions;
pub(crate) mod head;
pub(crate) mod hooks;
pub(crate) mod integer_hook;
pub(crate) mod knn_module;
pub(crate) mod library_functions;
#[cfg(target_os = "linux")]
pub(crate) mod linux;
#[cfg(target_os = "macos")]
pub(crate) mod macos;
#[cfg(all(test, sanitizers))]
mod planted_bugs;
pub(crate) mod scalar;
pub(crate) mod shared_index;
pub(crate) mod statement;
pub(crate) mod vfs;

use std::fs::File;
use std::os::fd::AsRawFd;
use std::sync::OnceLock;
use std::{io, mem, ptr};

// Links the C code that rusqlite and this module call.
use patched_sqlite as _;

#[cfg(target_os = "linux")]
pub(crate) use self::linux as platform;
#[cfg(target_os = "macos")]
pub(crate) use self::macos as platform;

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
