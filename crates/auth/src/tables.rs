//! Combines an entry's permissions, its table list and its grants, such as `reading:insert`.

use common::grants::{TableAction, TableGrants};

use crate::permission::{Permission, Permissions};

/// The permissions that reveal or change the content of any table.
const BYPASSING_PERMISSIONS: [Permission; 5] = [
    Permission::Backup,
    Permission::Load,
    Permission::Join,
    Permission::JoinReadReplica,
    Permission::LeaderOps,
];

/// The rights of a user who is restricted to specific tables.
pub(crate) struct Restriction {
    pub permissions: Permissions,
    pub grants: TableGrants,
    /// The names of the permissions that the entry lists, but that contradict the restriction.
    pub withheld: Vec<&'static str>,
}

impl Restriction {
    /// Adds `tables` to `grants`, with the actions that `query` and `execute` in `permissions` stand for.
    pub(crate) fn new(mut permissions: Permissions, tables: Option<&[String]>, mut grants: TableGrants) -> Self {
        let mut contradictory = BYPASSING_PERMISSIONS.to_vec();
        if tables.is_none() {
            contradictory.extend([Permission::Query, Permission::Execute]);
        }
        contradictory.retain(|permission| permissions.allows(*permission));
        permissions = contradictory.iter().copied().fold(permissions, Permissions::without);

        let mut actions = Vec::new();
        if permissions.allows(Permission::Query) {
            actions.push(TableAction::Select);
        }
        if permissions.allows(Permission::Execute) {
            actions.extend(TableAction::WRITES);
        }
        for table in tables.unwrap_or_default() {
            grants.add(table, &actions);
        }
        // A user who can only write needs `query` for `/db/request`, and to look up the columns of its tables.
        if grants.allows_writes() {
            permissions = permissions.union(Permission::Request.to_set());
        } else if grants.tables(TableAction::Select).next().is_some() {
            permissions = permissions.union(Permission::Query.to_set());
        }
        Self {
            permissions,
            grants,
            withheld: contradictory.into_iter().map(Permission::name).collect(),
        }
    }
}
