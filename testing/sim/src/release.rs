//! Runs two neighbouring releases side by side (D11): the process of a machine may be of the next release.
//!
//! That one does all that `docs/internals/formats.md` allows it ("Releases side by side"): it speaks a further version of each
//! protocol, its messages and the entries that it proposes carry a field that this release does not know, and its own files
//! may be of a further version, which this release must refuse by name.
//!
//! ```text
//!  this ──upgrade──► next ──┬─ its files are still of this version ──► this
//!                           └─ they are not ──► this refuses to start ──► next
//! ```

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use log::Disk as _;
use log::testing::MemDisk;
use mutation::{Mutation, UNKNOWN_FIELD};
use net::Channel;
use net::frame::{Hello, VERSION_NEWEST};
use store::Node;
use store::config::Config;
use store::environment::Environment;
use xxhash_rust::xxh3::xxh3_64;

use crate::chance::Chance;
use crate::damage;
use crate::life::Life;
use crate::machine::with_causes;
use crate::world::World;

/// Field 1 of a request to the cluster service, its version, as the next release has it: of two that come the last counts.
const REQUEST_VERSION: [u8; 2] = [0x08, 0x02];

/// Offset of the version, little-endian, in all of the files below.
const VERSION_AT: usize = 8;

/// The release of a process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Release {
    /// This release, as it was built.
    #[default]
    This,
    /// The one that comes after it.
    Next,
}

/// Which release a machine runs.
#[derive(Debug, Default)]
pub struct Installed {
    /// The release of the machine's process.
    pub release: Release,
    /// The next process is to be of the other one.
    is_due: bool,
}

impl Installed {
    /// The next process is to be of the neighbouring release.
    pub fn change(&mut self) {
        self.is_due = true;
    }

    /// A process is about to start on the machine's log, in its own folder, below the machine's. Answers the files that
    /// this release must refuse first, if it was to go back and cannot; they are of a further version only where this
    /// `may_refuse`.
    ///
    /// # Errors
    ///
    /// Those of the files.
    pub fn start(
        &mut self,
        world: &World,
        (log, folder, machine): (&MemDisk, &Path, &Path),
        may_refuse: bool,
        chance: &mut Chance,
    ) -> io::Result<Option<Bumped>> {
        if !std::mem::take(&mut self.is_due) {
            return Ok(None);
        }
        if self.release == Release::This {
            world.counts.add("upgrades");
            self.release = Release::Next;
            mutation::upgrade(machine.to_owned());
            return Ok(None);
        }
        if may_refuse && chance.one_in(2) {
            let too_new = Bumped::new(log, folder, chance)?;
            if too_new.is_some() {
                return Ok(too_new);
            }
        }
        world.counts.add("downgrades");
        self.release = Release::This;
        mutation::downgrade(machine);
        Ok(None)
    }
}

/// The newest version of the protocol that both ends speak: without one there is no stream.
///
/// # Errors
///
/// The verdict of either end on the other's hello.
pub fn greet(releases: [Release; 2], channel: Channel) -> io::Result<()> {
    for release in releases {
        let newest = match release {
            Release::This => VERSION_NEWEST,
            Release::Next => VERSION_NEWEST + 1,
        };
        let hello = Hello {
            newest,
            ..Hello::new(channel)
        };
        let version = Hello::decode(&hello.encode())?.version()?;
        assert!(version <= VERSION_NEWEST, "this release would speak version {version}");
    }
    Ok(())
}

/// A frame as a process of the next release sends it; `is_ask` when it goes from the dialler to the listener.
pub fn frame(channel: Channel, is_ask: bool, frame: &[u8]) -> Bytes {
    let version: &[u8] = if matches!(channel, Channel::Service | Channel::Admission) && is_ask {
        &REQUEST_VERSION
    } else {
        &[]
    };
    [frame, version, &UNKNOWN_FIELD].concat().into()
}

/// A kind of file that only its own node reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Own {
    /// The segments of the log.
    Log,
    /// Which database counts.
    Pointer,
    /// The floor of the database's WAL: how much of the WAL the database needs.
    Floor,
}

/// Files of a further version, until [`Self::take_back`].
pub struct Bumped {
    own: Own,
    disk: MemDisk,
    folder: PathBuf,
}

impl Bumped {
    /// Gives files of some kind, in a machine's log on `disk` or in its `folder`, the next version; `None` when there are
    /// none.
    ///
    /// # Errors
    ///
    /// Those of the files.
    pub fn new(disk: &MemDisk, folder: &Path, chance: &mut Chance) -> io::Result<Option<Bumped>> {
        let own = match chance.pick(&[Own::Log, Own::Pointer, Own::Floor]) {
            // Without this guard nobody reads it, and it would be no version's fault.
            Own::Floor if mutation::is(Mutation::NoWalFloor) => Own::Log,
            own => *own,
        };
        let bumped = Bumped {
            own,
            disk: disk.clone(),
            folder: folder.to_owned(),
        };
        let count = bumped.set(2)?;
        Ok((count > 0).then_some(bumped))
    }

    /// Gives them back the version that they had.
    ///
    /// # Errors
    ///
    /// Those of the files.
    pub fn take_back(&self) -> io::Result<()> {
        self.set(1).map(drop)
    }

    /// Sets the version of all files of the kind; answers how many there are.
    fn set(&self, version: u8) -> io::Result<usize> {
        match self.own {
            Own::Log => self.set_segments(version),
            Own::Pointer => set_small(&self.folder.join("db/current"), version),
            // Nobody reads that of another database.
            Own::Floor => match damage::generation_in(&self.folder) {
                Some(name) => set_small(&self.folder.join("db").join(name).join("db.sqlite-floor"), version),
                None => Ok(0),
            },
        }
    }

    fn set_segments(&self, version: u8) -> io::Result<usize> {
        let names = self.disk.list()?;
        let segments: Vec<&String> = names.iter().filter(|name| name.ends_with(".log")).collect();
        for name in &segments {
            let file = self.disk.open(name)?;
            // The head's checksum is behind the version, and looked at after it.
            file.write_at(&[version], VERSION_AT as u64)?;
            file.sync()?;
        }
        Ok(segments.len())
    }
}

/// Sets the version in a file that ends with the XXH3 of all before it; answers 0 if there is none, or only zeros.
fn set_small(path: &Path, version: u8) -> io::Result<usize> {
    let mut bytes = match std::fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) if [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory].contains(&error.kind()) => return Ok(0),
        Err(error) => return Err(error),
    };
    let body = bytes.len().saturating_sub(8);
    if body <= VERSION_AT || bytes.iter().all(|byte| *byte == 0) {
        return Ok(0);
    }
    bytes[VERSION_AT] = version;
    let sum = xxh3_64(&bytes[..body]);
    bytes[body..].copy_from_slice(&sum.to_le_bytes());
    std::fs::write(path, bytes)?;
    Ok(1)
}

/// This release meets files of the next one: it must say so, and harm nothing, since that one goes on with them.
pub async fn refuse(world: &World, life: &Life, too_new: Bumped, (config, environment): (&Config, &Environment)) {
    let opened = tokio::select! {
        biased;
        _ = life.died() => None,
        opened = Node::open(config.clone(), environment.clone()) => Some(opened),
    };
    if let Err(problem) = too_new.take_back() {
        world.fail(format!("simulator: {problem}"));
    }
    let told = match opened {
        None => return,
        Some(Ok(_)) => "starts".to_owned(),
        Some(Err(error)) => with_causes(&error),
    };
    if is_refused_by_name(&told) {
        world.counts.add("refused downgrades");
    } else if life.is_alive() {
        let own = too_new.own;
        world.fail(format!(
            "{} met files of a later release ({own:?}), and: {told}",
            life.name
        ));
    }
}

/// A start is refused since the files are those of a later release, and says what to do.
fn is_refused_by_name(problem: &str) -> bool {
    let names = problem.contains("has version 2") || problem.contains("has the unknown version 2");
    names && (problem.contains("upgrade this node") || problem.contains("start the release that wrote it"))
}

#[cfg(test)]
mod tests;
