//! The cluster version selects the rules by which log entries are applied (invariant D11).
//!
//! Every node must apply an entry in the same way, also during a rolling upgrade, and years later in a restore. A
//! release therefore keeps the rules of the previous release, and each command names the rules that apply to it. For
//! example, a node of 0.2.0 proposes and applies commands of version 2 for as long as another member runs 0.1.0. Once
//! every member supports version 3, the leader proposes [`RaiseVersion`](crate::entry::RaiseVersion), and stamps all
//! later commands with that version. The version is stored in the database, and never decreases.
//!
//! etcd and CockroachDB upgrade in the same way.

use std::fmt;

/// A set of rules for applying log entries. The default is the version of a database that has applied no entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterVersion {
    /// The rules of 0.1.0.
    #[default]
    V2 = 2,
    /// The rules of 0.2.0; see docs/internals/formats.md#the-cluster-version.
    V3 = 3,
}

impl ClusterVersion {
    /// The newest version that this release supports.
    pub const NEWEST: Self = Self::V3;

    /// Returns the supported version that is closest to `number`. A peer that runs 0.1.0 sends no version, which is
    /// decoded as 0, and a peer that runs the next release also supports [`Self::NEWEST`].
    pub fn from_number(number: u32) -> Self {
        if number >= Self::V3.number() {
            Self::V3
        } else {
            Self::V2
        }
    }

    /// Returns the number that identifies this version in commands and in messages between nodes.
    pub fn number(self) -> u32 {
        self as u32
    }

    /// Returns whether entries must be applied as 0.1.0 applies them. All of the old rules are behind this check, so
    /// that a later release can find and delete them.
    pub fn uses_legacy_rules(self) -> bool {
        self == Self::V2
    }

    /// Returns the first release that supports this version, for messages.
    pub fn first_release(self) -> &'static str {
        match self {
            Self::V2 => "0.1.0",
            Self::V3 => "0.2.0",
        }
    }
}

impl fmt::Display for ClusterVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.number().fmt(f)
    }
}
