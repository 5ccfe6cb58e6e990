//! Reads the memory limit and the memory use from `/proc` and from the cgroup file system.

use std::fs;
use std::path::{Path, PathBuf};

use super::usage::ProcessMemory;

#[cfg(test)]
mod tests;

impl ProcessMemory {
    /// Reads the current values from `/proc`. Unavailable values are 0.
    pub fn read() -> Self {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let bytes = |name| parse_kib_field(&status, name).unwrap_or(0);
        Self {
            resident: bytes("VmRSS:"),
            anonymous: bytes("RssAnon:"),
            virtual_size: bytes("VmSize:"),
        }
    }
}

/// Finds the line of `text` that starts with `name`, e.g. `VmRSS:    11876 kB`, and returns its value in bytes.
fn parse_kib_field(text: &str, name: &str) -> Option<usize> {
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    let kib: usize = value.split_whitespace().next()?.parse().ok()?;
    Some(kib.saturating_mul(1024))
}

/// Returns the memory available to this process: the physical memory or the cgroup limit, whichever is lower. Returns
/// `None` if neither can be read.
pub fn detect_limit() -> Option<usize> {
    let read = |path: &Path| fs::read_to_string(path).unwrap_or_default();
    let physical = parse_kib_field(&read(Path::new("/proc/meminfo")), "MemTotal:");
    let paths = cgroup_limit_paths(&read(Path::new("/proc/self/cgroup")));
    // In a cgroup without a limit, the file contains "max", which fails to parse and is skipped.
    let limits = paths.iter().filter_map(|path| read(path).trim().parse().ok());
    limits.chain(physical).min()
}

/// Returns the paths that may contain a memory limit, given the contents of `/proc/self/cgroup`.
///
/// The list covers the process's cgroup and all of its ancestors, for both cgroup v1 and v2. It includes the root,
/// because that is where a container's own cgroup is mounted.
fn cgroup_limit_paths(cgroups: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in cgroups.lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else {
            continue;
        };
        let (root, name) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            _ if controllers.split(',').any(|one| one == "memory") => {
                ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
            }
            _ => continue,
        };
        let path = Path::new(path.trim_start_matches('/'));
        files.extend(path.ancestors().map(|group| Path::new(root).join(group).join(name)));
    }
    files
}
