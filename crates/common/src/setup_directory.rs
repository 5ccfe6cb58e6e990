//! The names and paths on which `quorlited setup`, `quorlite deploy` and the Debian package must agree.

use std::io::{self, ErrorKind};
use std::path::Path;

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The cluster's name, port and hosts. This file marks a setup directory.
pub const DEFINITION_FILE: &str = "cluster.json";

/// Contains the SHA-256 of every output that was ever written. A file with any other content has been edited, or comes
/// from another setup directory.
pub const CHECKSUMS_FILE: &str = ".checksums";

/// Contains the result of [`digest_sources`] as of the last complete run of `quorlited setup`.
pub const SOURCES_FILE: &str = ".sources";

/// A random value in each host's directory, which every change replaces.
///
/// Checksums alone cannot reveal a stale directory. For example, adding and then removing a user restores a users file
/// that a copy from between the two commands also knows. That copy does not know the last revision.
pub const REVISION_FILE: &str = "revision";

/// The generated environment file for the systemd unit.
pub const SERVICE_SETTINGS_FILE: &str = "cluster.conf";

/// The operator's environment file for the systemd unit.
pub const FLAGS_FILE: &str = "quorlited.conf";

/// The file in `shared` with additional flags for read replicas. No host receives the file itself.
pub const REPLICA_FLAGS_FILE: &str = "replica.conf";

/// The remedy for a host that is written as `user@host`.
pub const SSH_USER_HINT: &str = "name only the host, and set its `User` in your SSH configuration (~/.ssh/config)";

const NAME_BYTES_MAX: usize = 63;

/// Checks that `name` needs no escaping in a unit name, a path, a shell command or an HTTP header.
///
/// # Errors
///
/// Returns a message that states the rule.
pub fn validate_cluster_name(name: &str) -> Result<(), String> {
    let is_valid = name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    if is_valid {
        return Ok(());
    }
    Err(format!(
        "invalid cluster name {name:?}: use up to {NAME_BYTES_MAX} letters, digits, hyphens, underscores and periods, \
         and start with a letter or a digit"
    ))
}

/// Where a cluster is installed on each of its hosts. It matches the units in `deploy/systemd`.
#[derive(Clone, Debug)]
pub struct HostLayout {
    /// The name of the systemd unit, without `.service`.
    pub unit: String,
    /// The directory that receives the files of `hosts/HOST`.
    pub settings_dir: String,
    /// The node's data directory.
    pub data_dir: String,
}

impl HostLayout {
    /// Returns the layout of the cluster `name`.
    pub fn new(name: &str) -> Self {
        Self {
            unit: format!("quorlited@{name}"),
            settings_dir: format!("/etc/quorlite-clusters/{name}"),
            data_dir: format!("/var/lib/quorlite-clusters/{name}/data"),
        }
    }
}

/// Returns a line that reveals the edits to `dir` that a comparison with the hosts' copies cannot: it covers the sources
/// that are not copied, and the names of the shared files.
///
/// # Errors
///
/// Fails if a source exists, but cannot be read.
pub fn digest_sources(dir: &Path) -> io::Result<String> {
    let mut digest = 0;
    for entry in std::fs::read_dir(dir.join("shared"))? {
        let name = entry?.file_name().into_encoded_bytes();
        if !name.starts_with(b".") {
            // XOR makes the order of the entries irrelevant.
            digest ^= xxh3_64_with_seed(&name, 0);
        }
    }
    for path in [dir.join(DEFINITION_FILE), dir.join("shared").join(REPLICA_FLAGS_FILE)] {
        match std::fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            content => digest = xxh3_64_with_seed(&content?, digest),
        }
    }
    Ok(format!("{digest:016x}\n"))
}
