//! Reads the physical memory with `sysconf`, and the memory use with `libproc`.
#![allow(unsafe_code)]

use std::mem;

use super::usage::ProcessMemory;

impl ProcessMemory {
    /// Reads the current values from the kernel. Unavailable values are 0.
    ///
    /// `anonymous` is the *physical footprint*, which Activity Monitor shows. It includes compressed pages, so it can
    /// exceed `resident`.
    pub fn read() -> Self {
        // SAFETY: both structs consist of integers, so all zeros is valid. Each call writes at most the struct that its
        // flavor argument selects, and leaves the zeros if it fails.
        let (task, usage) = unsafe {
            let mut task: libc::proc_taskinfo = mem::zeroed();
            let task_bytes = size_of_val(&task) as libc::c_int;
            libc::proc_pidinfo(
                libc::getpid(),
                libc::PROC_PIDTASKINFO,
                0,
                (&raw mut task).cast(),
                task_bytes,
            );
            let mut usage: libc::rusage_info_v0 = mem::zeroed();
            libc::proc_pid_rusage(libc::getpid(), libc::RUSAGE_INFO_V0, (&raw mut usage).cast());
            (task, usage)
        };
        Self {
            resident: task.pti_resident_size as usize,
            anonymous: usage.ri_phys_footprint as usize,
            virtual_size: task.pti_virtual_size as usize,
        }
    }
}

/// Returns the memory available to this process, which is the physical memory. Returns `None` if it cannot be read.
pub fn detect_limit() -> Option<usize> {
    // SAFETY: the call takes an integer and accesses no memory.
    let read = |name| usize::try_from(unsafe { libc::sysconf(name) }).ok();
    read(libc::_SC_PHYS_PAGES)?.checked_mul(read(libc::_SC_PAGESIZE)?)
}
