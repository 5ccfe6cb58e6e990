//! Reads the memory limit and the actual memory use of the process from the operating system.

mod usage;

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
pub use self::usage::ProcessMemory;
