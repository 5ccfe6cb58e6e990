//! The calls that only Linux has: direct I/O, asynchronous writeback, and control over glibc's allocator.
#![allow(unsafe_code)]

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

/// The flag with which `open` bypasses the page cache.
pub(crate) const DIRECT_IO_FLAG: libc::c_int = libc::O_DIRECT;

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

/// Limits the allocator to one arena per 64 MiB if the process may use at most 512 MiB. Must be called before the process
/// starts its threads, because glibc determines the limit only once.
///
/// A thread cannot reuse the free blocks of another arena. With more memory, less lock contention matters more.
pub fn limit_allocator_arenas() {
    #[cfg(target_env = "gnu")]
    if let Ok(count @ ..=8) = libc::c_int::try_from(memory::limit() / (64 << 20)) {
        // SAFETY: the call takes no pointers.
        unsafe { libc::mallopt(libc::M_ARENA_MAX, count.max(2)) };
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
