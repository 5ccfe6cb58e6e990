//! Loads or generates the node's Raft identity, and locks its data directory.
//!
//! An identity is a random number. It is fsynced, along with its directory, before its first use.
//!
//! Each identity is bound to one address. Otherwise, if an operator copied a data directory to a second machine, two
//! processes could vote as the same node. A process that starts at a different address therefore generates a new
//! identity ([`resolve_identity`]).
//!
//! A directory that contains a log or database but no identity, or that belongs to another system, is rejected with an
//! error that names the problem.

use std::fs::{File, OpenOptions};
use std::path::Path;
use std::{fs, io};

use common::state_file;
use common::state_file::StateFileFormat;
use prost::Message;
use protocol::fault;
use rustix::fs::{FlockOperation, flock};
use tracing::warn;

use crate::config::Config;
use crate::environment::{Environment, Random};
use crate::error::{DataDirError, Error};
use crate::member::{NodeId, Peer};
use crate::raft::dialer::PeerDialer;
use crate::raft::{ClusterMembership, control};
use crate::recovery::invalid_data_dir;

#[cfg(test)]
mod tests;

const IDENTITY_FILE: &str = "identity";
pub(super) const LOCK_FILE: &str = "lock";
/// This version also stands for the whole directory, because the file is written first, and can be read without a
/// recovery of the log or the WAL. Versions 1 to 5 predate 0.3.0.
pub(crate) const IDENTITY_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLIDN",
    version: 6,
};

/// The contents of the `identity` file.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct NodeIdentity {
    /// The node's identity in Raft. Never 0, so that an unset protobuf field cannot be mistaken for a node.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The inter-node address that the identity was generated for.
    #[prost(string, tag = "2")]
    pub address: String,
    /// The first identity that this data directory had. Each log segment stores this value as its salt, which marks the
    /// segment as belonging to this directory. The value must therefore stay the same when the identity changes.
    #[prost(fixed64, tag = "3")]
    pub salt: u64,
    /// The identity under which this directory was last a cluster member. The former identity is kept until the node
    /// has joined the cluster under its current identity.
    #[prost(message, optional, tag = "4")]
    pub former: Option<FormerIdentity>,
    /// The IDs that this node's cluster had before each recovery from quorum loss.
    #[prost(fixed64, repeated, tag = "5")]
    pub former_clusters: Vec<u64>,
}

/// A previous identity of a data directory.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct FormerIdentity {
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    /// The user-assigned node ID.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The Raft address that the node used under this identity.
    #[prost(string, tag = "3")]
    pub address: String,
}

impl From<FormerIdentity> for Peer {
    fn from(former: FormerIdentity) -> Self {
        Self {
            id: NodeId(former.id),
            name: former.name,
            address: former.address,
        }
    }
}

impl From<Peer> for FormerIdentity {
    fn from(peer: Peer) -> Self {
        Self {
            id: peer.id.0,
            name: peer.name,
            address: peer.address,
        }
    }
}

impl NodeIdentity {
    /// Generates a new identity for a process at `address`.
    fn generate(address: &str, random: &dyn Random) -> Self {
        let id = random.next().max(1);
        Self {
            id,
            address: address.to_owned(),
            salt: id,
            former: None,
            former_clusters: Vec::new(),
        }
    }

    pub(crate) fn id(&self) -> NodeId {
        NodeId(self.id)
    }

    /// Durably switches to the identity `id` after quorum-loss recovery. `last` is the old cluster's final membership.
    pub(crate) fn switch_after_recovery(
        self,
        id: NodeId,
        last: &ClusterMembership,
        config: &Config,
    ) -> Result<Self, Error> {
        let former = last.peer(self.id).map(FormerIdentity::from);
        let mut former_clusters = self.former_clusters;
        let recovered_from = last.cluster_id();
        // This function runs again if the node crashes before the recovery completes, so avoid adding the cluster ID
        // twice.
        if !former_clusters.contains(&recovered_from) {
            former_clusters.push(recovered_from);
        }
        let new = Self {
            id: id.0,
            address: config.address.clone(),
            salt: self.salt,
            former: former.or(self.former),
            former_clusters,
        };
        new.write(&config.dir)?;
        Ok(new)
    }

    /// Durably writes the identity to `dir`. Blocks for two fsyncs.
    fn write(&self, dir: &Path) -> Result<(), Error> {
        Ok(IDENTITY_FORMAT.write(&dir.join(IDENTITY_FILE), self)?)
    }
}

/// Returns whether `dir` is a node's data directory, i.e. whether it contains an identity file.
pub fn is_data_directory(dir: &Path) -> bool {
    dir.join(IDENTITY_FILE).exists()
}

/// An exclusive lock on a data directory, released on drop.
#[derive(Debug)]
pub(crate) struct DirectoryLock {
    _file: File,
}

/// Creates the data directory `dir` if necessary and locks it. Returns [`DataDirError::Locked`] if another process has
/// the lock.
pub(crate) fn lock_data_dir(dir: &Path) -> Result<DirectoryLock, Error> {
    crate::environment::create_data_dir(dir).map_err(|source| io_error("create data directory", dir, source))?;
    let path = dir.join(LOCK_FILE);
    let file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .open(&path)
        .map_err(|source| io_error("open", &path, source))?;
    lock_file(dir, &path, file)
}

fn lock_file(dir: &Path, path: &Path, file: File) -> Result<DirectoryLock, Error> {
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(DirectoryLock { _file: file }),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(Error::DataDir(DataDirError::Locked(dir.to_owned()))),
        Err(errno) => Err(io_error("lock", path, errno.into())),
    }
}

/// Like [`lock_data_dir`], but does not create any files. Returns `None` if there is no lock file, which means that no
/// node has ever started in the directory.
pub(crate) fn lock_existing_data_dir(dir: &Path) -> Result<Option<DirectoryLock>, Error> {
    let path = dir.join(LOCK_FILE);
    match File::open(&path) {
        Ok(file) => lock_file(dir, &path, file).map(Some),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(io_error("open", &path, source)),
    }
}

/// Reads the identity from the data directory `dir`, or returns `None` if the directory is new.
///
/// # Errors
///
/// Returns [`DataDirError::Invalid`] if the directory is incompatible, or has data but no readable identity.
pub(crate) fn read(dir: &Path) -> Result<Option<NodeIdentity>, Error> {
    reject_incompatible_dir(dir)?;
    let path = dir.join(IDENTITY_FILE);
    match IDENTITY_FORMAT.read::<NodeIdentity>(&path) {
        Ok(None) if ["log", "db"].iter().any(|name| has_files(&dir.join(name))) => {
            let what = "contains a log or database but no \"identity\" file; restore that file, or move the data elsewhere \
                 and rejoin the node";
            Err(invalid_data_dir(dir, what))
        }
        Ok(identity) => Ok(identity),
        Err(state_file::Error::Corrupt { path, what }) => Err(invalid_data_dir(
            &path,
            format!("{what}; restore the file, or move the data directory elsewhere and rejoin the node"),
        )),
        Err(error) => Err(error.into()),
    }
}

/// Reads the identity, or generates one for `address` if the directory is new.
pub(crate) fn read_or_generate(dir: &Path, address: &str, random: &dyn Random) -> Result<NodeIdentity, Error> {
    if let Some(identity) = read(dir)? {
        return Ok(identity);
    }
    let identity = NodeIdentity::generate(address, random);
    identity.write(dir)?;
    Ok(identity)
}

fn has_files(dir: &Path) -> bool {
    fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some())
}

/// Checks that `dir` belongs neither to rqlite nor to an incompatible release. Call this before changing any file.
///
/// # Errors
///
/// Returns [`DataDirError::Invalid`] if `dir` contains rqlite's Raft log, or an identity of another version.
pub fn reject_incompatible_dir(dir: &Path) -> Result<(), Error> {
    if dir.join("raft.db").exists() {
        let what = "is an rqlite data directory (raft.db): take a backup with rqlite (GET /db/backup), start quorlited \
             with an empty directory, and load the backup";
        return Err(invalid_data_dir(dir, what));
    }
    match IDENTITY_FORMAT.read::<NodeIdentity>(&dir.join(IDENTITY_FILE)) {
        Err(error @ state_file::Error::UnsupportedVersion { .. }) => Err(invalid_data_dir(
            dir,
            format!("written by an incompatible release: {error}"),
        )),
        // `read` reports the other errors.
        Ok(_) | Err(_) => Ok(()),
    }
}

fn io_error(what: &str, path: &Path, source: io::Error) -> Error {
    Error::Io {
        what: format!("could not {what} {}", path.display()),
        source,
    }
}

/// Fault injection: derives a new directory's identity from the node's name, so that a wiped node reuses its old
/// identity.
#[cfg(all(debug_assertions, feature = "mutations"))]
pub(crate) fn derive_identity_from_name(dir: &Path, name: &str, address: &str) -> Result<(), Error> {
    struct FixedRandom(u64);
    impl Random for FixedRandom {
        fn next(&self) -> u64 {
            self.0
        }
    }
    let number = name.bytes().fold(1, |id, byte| id << 8 | u64::from(byte));
    read_or_generate(dir, address, &FixedRandom(number)).map(drop)
}

/// Decides which identity this process uses, and durably records any change. `membership` is the latest membership in
/// the directory, committed or not.
///
/// A member keeps its identity only if it starts at the same address, or if it is the only voter:
///
/// ```text
///  same address                    ─► keep the identity without contacting any peer, so that a cluster can
///                                     restart after a power failure
///  new address, other voters exist ─► the directory may be a copy: generate a new identity, which joins with the
///                                     existing data and replaces the old identity once the old node is gone
///  new address, only voter         ─► no leader could add a new identity: keep the identity, unless a process is
///                                     still using it at the old address
/// ```
///
/// Invariant: two processes never acknowledge entries with the same identity, provided that each address resolves to a
/// single process.
///
/// # Errors
///
/// Returns [`DataDirError::Invalid`] if the directory belongs to a node with a different name, or was copied from a
/// cluster's only voter that is still running.
pub(crate) async fn resolve_identity(
    identity: NodeIdentity,
    membership: Option<&ClusterMembership>,
    config: &Config,
    environment: &Environment,
) -> Result<NodeIdentity, Error> {
    fault!(KeepIdentity, return Ok(identity));
    match decide_identity(&identity, membership, config) {
        IdentityDecision::Member(id) => persist_member_identity(identity, id, config),
        IdentityDecision::NotJoined => Ok(identity),
        IdentityDecision::Moved(previous) => {
            let dialer = PeerDialer::new(previous.id, config, environment);
            if control::is_running_elsewhere(&dialer, previous.clone()).await {
                let what = format!(
                    "is a copy of the data directory of node {}, which is still running at {}; stop that node \
                     first, or start this node with a new data directory",
                    previous.name, previous.address
                );
                return Err(invalid_data_dir(&config.dir, what));
            }
            warn!(from = %previous.address, to = %config.address, "address changed; keeping the existing Raft identity because this node is the only voter");
            persist_member_identity(identity, previous.id.0, config)
        }
        IdentityDecision::New(former) => {
            let generated = NodeIdentity {
                salt: identity.salt,
                former,
                former_clusters: identity.former_clusters,
                ..NodeIdentity::generate(&config.address, environment.random.as_ref())
            };
            generated.write(&config.dir)?;
            let previous = generated
                .former
                .as_ref()
                .map_or(&identity.address, |former| &former.address);
            warn!(from = %previous, to = %config.address, id = %generated.id(), "address changed; joining as a new node with the existing data");
            Ok(generated)
        }
        IdentityDecision::Renamed(name) => {
            let what = format!(
                "belongs to node {name}, and a member cannot be renamed: start it with -node-id {name}, or start node {} \
                 with a new data directory",
                config.name
            );
            Err(invalid_data_dir(&config.dir, what))
        }
    }
}

/// Which identity a process starts with.
#[derive(Debug, PartialEq, Eq)]
enum IdentityDecision {
    /// Use this identity, which is already a member at this address.
    Member(u64),
    /// Use the identity in the file, which has not joined a cluster yet.
    NotJoined,
    /// Use the identity of this member, which is the only voter and previously had a different address.
    Moved(Peer),
    /// Generate a new identity. Contains the identity under which the directory was last a member, if any.
    New(Option<FormerIdentity>),
    /// Startup must fail, because the directory belongs to the member with this name.
    Renamed(String),
}

/// Chooses an identity by comparing the stored identity with the last membership and this process's address.
fn decide_identity(
    identity: &NodeIdentity,
    membership: Option<&ClusterMembership>,
    config: &Config,
) -> IdentityDecision {
    let former = identity.former.as_ref().map(|former| former.id);
    let mut ids = [Some(identity.id), former].into_iter().flatten();
    let member = ids.find_map(|id| membership?.peer(id));
    let is_same_address = identity.address == config.address;
    let Some(member) = member else {
        return if is_same_address {
            IdentityDecision::NotJoined
        } else {
            IdentityDecision::New(identity.former.clone())
        };
    };
    let is_only_voter = membership.is_some_and(|membership| !membership.has_other_voters(member.id));
    if member.address == config.address {
        return if member.name == config.name || is_only_voter {
            IdentityDecision::Member(member.id.0)
        } else {
            IdentityDecision::Renamed(member.name)
        };
    }
    if is_only_voter {
        return IdentityDecision::Moved(member);
    }
    if member.id != identity.id() && is_same_address {
        // An earlier startup already generated an identity for this address, but that identity has not joined yet.
        return IdentityDecision::NotJoined;
    }
    IdentityDecision::New(Some(member.into()))
}

/// Updates the identity file, if necessary, to record that the directory belongs to member `id` at the configured
/// address.
fn persist_member_identity(identity: NodeIdentity, id: u64, config: &Config) -> Result<NodeIdentity, Error> {
    let member = NodeIdentity {
        id,
        address: config.address.clone(),
        salt: identity.salt,
        former: None,
        former_clusters: identity.former_clusters.clone(),
    };
    if member != identity {
        member.write(&config.dir)?;
    }
    Ok(member)
}
