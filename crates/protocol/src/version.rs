//! The cluster version selects the rules by which log entries are applied (invariant D11).
//!
//! Every node must apply an entry in the same way, also during a rolling upgrade, and years later in a restore. A
//! release therefore keeps the rules of all earlier versions, and each command names the rules that apply to it. For
//! example, a node that supports version 9 proposes and applies commands of version 8 for as long as another member
//! runs 0.3.0. Once every member supports version 9, the leader proposes [`RaiseVersion`](crate::entry::RaiseVersion),
//! and stamps all later commands with that version. The version is stored in the database, and never decreases.
//!
//! etcd and CockroachDB upgrade in the same way.

use std::fmt;

use common::OLDER_RELEASE_HINT;

/// A set of rules for applying log entries; see docs/internals/formats.md#the-cluster-version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterVersion {
    /// The rules of 0.3.0.
    V8 = 8,
    /// The rules of 0.4.0.
    V9 = 9,
    /// A later version with the rules of [`Self::NEWEST`], to which only tests raise a cluster. No release will have its
    /// number, so a debug build still rejects the data of the real next release.
    #[cfg(debug_assertions)]
    NextForTests = 1_000_000,
}

/// The number of a cluster version whose rules this release does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnsupportedVersion {
    /// The version precedes [`ClusterVersion::OLDEST`].
    #[error(
        "cluster version {0}, which was written by an older release and is no longer supported; {OLDER_RELEASE_HINT}"
    )]
    Older(u32),
    /// The version follows [`ClusterVersion::NEWEST`].
    #[error("cluster version {0}, which was written by a newer release; upgrade this node")]
    Newer(u32),
}

impl ClusterVersion {
    /// The oldest version that this release supports.
    pub const OLDEST: Self = Self::V8;

    /// The newest version that this release supports.
    pub const NEWEST: Self = Self::V9;

    /// Returns the version that has exactly this `number`. The rules of any other version could change a write's result.
    pub fn from_number(number: u32) -> Result<Self, UnsupportedVersion> {
        match number {
            ..8 => Err(UnsupportedVersion::Older(number)),
            8 => Ok(Self::V8),
            9 => Ok(Self::V9),
            #[cfg(debug_assertions)]
            1_000_000 => Ok(Self::NextForTests),
            _ => Err(UnsupportedVersion::Newer(number)),
        }
    }

    /// Returns the number that identifies this version in commands and in messages between nodes.
    pub fn number(self) -> u32 {
        self as u32
    }
}

impl fmt::Display for ClusterVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.number().fmt(f)
    }
}
