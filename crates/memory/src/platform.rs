//! Reads the memory limit and the actual memory use of the process from the operating system.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
#[cfg(test)]
mod tests;

#[cfg(target_os = "linux")]
pub use self::linux::detect_limit;
#[cfg(target_os = "macos")]
pub use self::macos::detect_limit;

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
