//! The permissions that operations require, and their names in the users file.

/// The permission that an operation requires. Each variant's documentation starts with its name in the users file, if
/// it has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Permission {
    /// No permission is required, so any caller may perform the operation.
    Public,
    /// `execute`: run statements that write.
    Execute,
    /// `query`: run read-only statements.
    Query,
    /// Both `query` and `execute`, for requests that may mix reads and writes.
    Request,
    /// `backup`: download a backup.
    Backup,
    /// `load`: replace the database by loading a backup.
    Load,
    /// `snapshot`: trigger a Raft snapshot.
    Snapshot,
    /// `remove`: remove a node from the cluster.
    Remove,
    /// `status`: read the node's status.
    Status,
    /// `leader-ops`: leader operations, such as transferring leadership.
    LeaderOps,
    /// `ready`: check whether the node is ready.
    Ready,
    /// `ui`: open the web console.
    Ui,
    /// `join`: join the cluster as a voter.
    Join,
    /// `join-read-only` or its synonym `join-read-replica`: join the cluster as a read replica.
    JoinReadReplica,
    /// `promote`: make a read replica a voter.
    Promote,
    /// `demote`: make a voter a read replica.
    Demote,
    /// `optimize`: refresh the query planner's statistics.
    Optimize,
    /// `cdc-hwm-update`: allows nothing, because members trust each other. rqlite's users files contain it.
    CdcHwmUpdate,
}

/// A set of permissions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Permissions(u16);

/// The permission names in the users file.
const PERMISSION_NAMES: [(&str, Permissions); 18] = [
    ("all", Permissions::ALL),
    ("execute", Permission::Execute.to_set()),
    ("query", Permission::Query.to_set()),
    ("backup", Permission::Backup.to_set()),
    ("load", Permission::Load.to_set()),
    ("snapshot", Permission::Snapshot.to_set()),
    ("remove", Permission::Remove.to_set()),
    ("status", Permission::Status.to_set()),
    ("leader-ops", Permission::LeaderOps.to_set()),
    ("ready", Permission::Ready.to_set()),
    ("ui", Permission::Ui.to_set()),
    ("join", Permission::Join.to_set()),
    ("join-read-only", Permission::JoinReadReplica.to_set()),
    ("join-read-replica", Permission::JoinReadReplica.to_set()),
    ("promote", Permission::Promote.to_set()),
    ("demote", Permission::Demote.to_set()),
    ("optimize", Permission::Optimize.to_set()),
    ("cdc-hwm-update", Permission::CdcHwmUpdate.to_set()),
];

impl Permission {
    /// Returns the permission's name in the users file, or an empty string for [`Self::Public`] and [`Self::Request`],
    /// which have no name.
    pub fn name(self) -> &'static str {
        let named = PERMISSION_NAMES.iter().find(|(_, set)| set.0 == self.to_set().0);
        named.map_or("", |(name, _)| name)
    }

    pub(crate) const fn to_set(self) -> Permissions {
        Permissions(match self {
            Self::Public => 0,
            Self::Execute => 1,
            Self::Query => 1 << 1,
            Self::Request => 1 | 1 << 1,
            Self::Backup => 1 << 2,
            Self::Load => 1 << 3,
            Self::Snapshot => 1 << 4,
            Self::Remove => 1 << 5,
            Self::Status => 1 << 6,
            Self::LeaderOps => 1 << 7,
            Self::Ready => 1 << 8,
            Self::Ui => 1 << 9,
            Self::Join => 1 << 10,
            Self::JoinReadReplica => 1 << 11,
            Self::Promote => 1 << 12,
            Self::Demote => 1 << 13,
            Self::Optimize => 1 << 14,
            Self::CdcHwmUpdate => 1 << 15,
        })
    }
}

impl Permissions {
    /// All permissions, including any that later releases add.
    pub const ALL: Self = Self(u16::MAX);

    /// Returns the set of permissions that `name` denotes in the users file, or `None` if this release does not
    /// recognize the name.
    pub fn from_name(name: &str) -> Option<Self> {
        PERMISSION_NAMES
            .iter()
            .find(|(known, _)| *known == name)
            .map(|(_, set)| *set)
    }

    /// Returns every permission name that this release recognizes.
    pub fn names() -> impl Iterator<Item = &'static str> {
        PERMISSION_NAMES.iter().map(|(name, _)| *name)
    }

    /// Returns the set as a number. Nodes compare these numbers, so a permission must keep its bit.
    pub(crate) const fn bits(self) -> u16 {
        self.0
    }

    /// Returns the union of both sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the set without `permission`.
    #[must_use]
    pub(crate) const fn without(self, permission: Permission) -> Self {
        Self(self.0 & !permission.to_set().0)
    }

    /// Returns whether this set grants `permission`.
    pub const fn allows(self, permission: Permission) -> bool {
        let required = permission.to_set().0;
        self.0 & required == required
    }
}
