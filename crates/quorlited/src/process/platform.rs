//! The process settings that differ between Linux and macOS.

use std::ffi::OsStr;
use std::os::unix::net::SocketAddr;
use std::process::Command;
use std::{fs, io};

use rustix::process::Rlimit;

/// `OPEN_MAX` on macOS. The hard limit on open files is usually unlimited there, but `setrlimit(2)` can reject a soft
/// limit above this value, which would leave the default of 256.
const MACOS_OPEN_FILES_MAX: u64 = 10_240;

/// Returns an identifier that changes with every reboot.
pub(super) fn read_boot_id() -> io::Result<String> {
    if cfg!(target_os = "macos") {
        let sysctl = Command::new("/usr/sbin/sysctl")
            .args(["-n", "kern.bootsessionuuid"])
            .output()?;
        return String::from_utf8(sysctl.stdout).map_err(io::Error::other);
    }
    fs::read_to_string("/proc/sys/kernel/random/boot_id")
}

/// Returns the value to which the soft limit on open files can be raised from `limit`. `None` means unlimited.
pub(super) fn highest_open_file_limit(limit: Rlimit) -> Option<u64> {
    if cfg!(target_os = "macos") {
        let allowed = limit.maximum.unwrap_or(u64::MAX).min(MACOS_OPEN_FILES_MAX);
        return limit.current.map(|current| current.max(allowed));
    }
    limit.maximum
}

/// Parses the address of a Unix socket. On Linux, a leading `@` selects the abstract namespace.
pub(super) fn parse_socket_address(address: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = address.as_encoded_bytes().strip_prefix(b"@") {
        return <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name);
    }
    SocketAddr::from_pathname(address)
}
