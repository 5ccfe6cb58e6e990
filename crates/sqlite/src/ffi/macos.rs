//! The macOS counterparts of the functions in `ffi::linux`. None is essential, so they do nothing here.

use std::fs::File;
use std::io;

/// No flag, because macOS always reads a cached page from its cache, even with `F_NOCACHE`.
pub(crate) const DIRECT_IO_FLAG: libc::c_int = 0;

/// Does nothing, because macOS has no `sync_file_range`. The next fsync writes the range.
pub(crate) fn start_writeback(_: &File, _: u64, _: u64) -> io::Result<()> {
    Ok(())
}

/// Does nothing. The system allocator decides when to return its free pages to the kernel.
pub fn release_free_memory() {}

/// Does nothing, because only glibc has a limit for its arenas.
pub fn limit_allocator_arenas() {}

/// Does nothing, because the system allocator has no such setting.
pub(crate) fn limit_free_memory() {}
