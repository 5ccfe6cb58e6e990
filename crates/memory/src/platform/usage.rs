//! The memory use of the process, which each platform reads in its own way.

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
