//! Simulates a mixed-version cluster (invariant D11), in which any machine can run a hypothetical next release.
//!
//! The next release makes every change that the compatibility rules in `docs/internals/formats.md` allow. It supports a
//! newer protocol version, and its messages and proposals carry a field that is unknown to this release. It rewords
//! the error of every failed statement. Its local files may have a newer version, which this release must reject with an
//! error that names the version.
//!
//! ```text
//!  current ──upgrade──► next ──┬─ files still have the old version ──► current
//!                              └─ files have a newer version ──► current fails to start ──► next
//! ```

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use mutation::{Mutation, UNKNOWN_FIELD};
use net::Channel;
use net::frame::{Hello, VERSION_NEWEST};
use raft_log::LogDisk as _;
use raft_log::testing::MemDisk;
use store::Node;
use store::config::Config;
use store::environment::Environment;
use xxhash_rust::xxh3::xxh3_64;

use crate::corruption;
use crate::machine::format_error_chain;
use crate::plan::SimWorkload;
use crate::process::SimProcess;
use crate::rng::SeededRng;
use crate::world::World;

/// Offset of the little-endian version in every [`VersionedFile`].
const VERSION_OFFSET: usize = 8;

/// The release of a process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Release {
    /// The release that this source tree builds.
    #[default]
    Current,
    /// The simulated next release.
    Next,
}

/// The release that is installed on a machine.
#[derive(Debug, Default)]
pub struct InstalledRelease {
    /// The release of the machine's process.
    pub release: Release,
    /// Whether the next process switches to the other release.
    is_change_pending: bool,
}

impl InstalledRelease {
    /// Makes the next process switch to the other release.
    pub fn schedule_change(&mut self) {
        self.is_change_pending = true;
    }

    /// Performs a pending upgrade or downgrade before a process starts. `dir` is the process's data directory, and
    /// `machine` is the directory that contains all of the machine's data directories.
    ///
    /// If `may_reject` is true, a downgrade sometimes marks files as written by the next release and returns those
    /// files. The machine then stays on the next release, and the caller must check that the current release rejects
    /// the files.
    pub fn apply_pending_change(
        &mut self,
        world: &World,
        log: &MemDisk,
        dir: &Path,
        machine: &Path,
        may_reject: bool,
        rng: &mut SeededRng,
    ) -> io::Result<Option<NewerFiles>> {
        if !std::mem::take(&mut self.is_change_pending) {
            return Ok(None);
        }
        if self.release == Release::Current {
            world.counts.add("upgrades");
            self.release = Release::Next;
            mutation::start_simulating_upgrade(machine.to_owned());
            if world.plan.workload == SimWorkload::Mixed {
                mutation::start_rewording_errors();
            }
            return Ok(None);
        }
        if may_reject && rng.one_in(2) {
            let newer_files = NewerFiles::new(log, dir, rng)?;
            if newer_files.is_some() {
                return Ok(newer_files);
            }
        }
        world.counts.add("downgrades");
        self.release = Release::Current;
        mutation::stop_simulating_upgrade(machine);
        Ok(None)
    }
}

/// Checks that the two ends of a stream can negotiate a protocol version.
///
/// # Errors
///
/// Fails if either end's `Hello` handshake message is rejected.
pub fn negotiate_version(releases: [Release; 2], channel: Channel) -> io::Result<()> {
    for release in releases {
        let newest = match release {
            Release::Current => VERSION_NEWEST,
            Release::Next => VERSION_NEWEST + 1,
        };
        let hello = Hello {
            newest,
            ..Hello::new(channel)
        };
        let version = Hello::decode(&hello.encode())?.negotiate_version()?;
        assert!(version <= VERSION_NEWEST, "negotiated unsupported version {version}");
    }
    Ok(())
}

/// Rewrites a frame as the next release would send it.
pub fn as_next_release_frame(frame: &[u8]) -> Bytes {
    [frame, &UNKNOWN_FIELD].concat().into()
}

/// A kind of local file that has a format version. These files are never sent to other nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum VersionedFile {
    /// The segment files of the Raft log.
    Log,
    /// The file that names the current database generation, i.e. the directory that contains the active database.
    Pointer,
    /// The WAL floor, which records how much of the WAL the database needs.
    Floor,
}

/// Files whose format version is temporarily increased, as if the next release had written them. [`Self::revert`]
/// restores the version.
pub struct NewerFiles {
    kind: VersionedFile,
    disk: MemDisk,
    dir: PathBuf,
}

impl NewerFiles {
    /// Bumps the version of one random kind of file, in the log on `disk` or in `dir`. Returns `None` if no such file
    /// exists.
    pub fn new(disk: &MemDisk, dir: &Path, rng: &mut SeededRng) -> io::Result<Option<NewerFiles>> {
        let kind = match rng.pick(&[VersionedFile::Log, VersionedFile::Pointer, VersionedFile::Floor]) {
            // With the `NoWalFloor` mutation, the node never reads the WAL floor and would not notice its version. The
            // downgrade check would then fail for an unrelated reason, so change the log's version instead.
            VersionedFile::Floor if mutation::is_active(Mutation::NoWalFloor) => VersionedFile::Log,
            kind => *kind,
        };
        let bumped = NewerFiles {
            kind,
            disk: disk.clone(),
            dir: dir.to_owned(),
        };
        let count = bumped.set_version(2)?;
        Ok((count > 0).then_some(bumped))
    }

    /// Restores the original version.
    pub fn revert(&self) -> io::Result<()> {
        self.set_version(1).map(drop)
    }

    /// Sets the version of all files of this kind, and returns how many files were changed.
    fn set_version(&self, version: u8) -> io::Result<usize> {
        match self.kind {
            VersionedFile::Log => self.set_segment_versions(version),
            VersionedFile::Pointer => set_state_file_version(&self.dir.join("db/current"), version),
            // Only the current generation's WAL floor is ever read.
            VersionedFile::Floor => match corruption::read_current_generation(&self.dir) {
                Some(name) => set_state_file_version(&self.dir.join("db").join(name).join("db.floor"), version),
                None => Ok(0),
            },
        }
    }

    fn set_segment_versions(&self, version: u8) -> io::Result<usize> {
        let names = self.disk.list()?;
        let segments: Vec<&String> = names.iter().filter(|name| name.ends_with(".seg")).collect();
        for name in &segments {
            let file = self.disk.open(name)?;
            // The header checksum needs no update, because it is checked after the version.
            file.write_at(&[version], VERSION_OFFSET as u64)?;
            file.sync()?;
        }
        Ok(segments.len())
    }
}

/// Sets the version in a file that ends with an XXH3 checksum of the preceding bytes. Returns 0 if the file is missing
/// or all zeros, and 1 otherwise.
fn set_state_file_version(path: &Path, version: u8) -> io::Result<usize> {
    let mut bytes = match std::fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) if [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory].contains(&error.kind()) => return Ok(0),
        Err(error) => return Err(error),
    };
    let body = bytes.len().saturating_sub(8);
    if body <= VERSION_OFFSET || bytes.iter().all(|byte| *byte == 0) {
        return Ok(0);
    }
    bytes[VERSION_OFFSET] = version;
    let sum = xxh3_64(&bytes[..body]);
    bytes[body..].copy_from_slice(&sum.to_le_bytes());
    std::fs::write(path, bytes)?;
    Ok(1)
}

/// Checks that the current release rejects the next release's files with a clear error. The failed start must not
/// modify the files, because the machine continues to use them with the next release.
pub async fn check_downgrade_rejected(
    world: &World,
    process: &SimProcess,
    newer_files: NewerFiles,
    config: &Config,
    environment: &Environment,
) {
    let opened = tokio::select! {
        biased;
        _ = process.crashed() => None,
        opened = Node::open(config.clone(), environment.clone()) => Some(opened),
    };
    if let Err(problem) = newer_files.revert() {
        world.fail(format!("simulator: {problem}"));
    }
    let message = match opened {
        None => return,
        Some(Ok(_)) => "the node started".to_owned(),
        Some(Err(error)) => format_error_chain(&error),
    };
    if is_version_error(&message) {
        world.counts.add("rejected downgrades");
    } else if process.is_alive() {
        let kind = newer_files.kind;
        world.fail(format!(
            "{} did not properly reject files from a newer release ({kind:?}): {message}",
            process.name
        ));
    }
}

/// Returns whether a startup error names the unsupported version and explains how to proceed.
fn is_version_error(error: &str) -> bool {
    let names_version = ["has version 2", "has the unknown version 2"]
        .iter()
        .any(|pattern| error.contains(pattern));
    names_version
        && (error.contains("upgrade this node") || error.contains("run the Quorlite release that wrote the file"))
}

#[cfg(test)]
mod tests;
