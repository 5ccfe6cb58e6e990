//! The actions that a restricted user may perform on each table.

use std::collections::BTreeMap;

/// What a statement does to a table. The values are stored in the log, and `table-access.patch` uses them too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub enum TableAction {
    /// Reads rows, also in `WHERE` or `RETURNING`.
    Select = 1,
    /// Adds rows.
    Insert = 2,
    /// Changes rows, also in an upsert.
    Update = 4,
    /// Removes rows, also in `REPLACE`.
    Delete = 8,
}

impl TableAction {
    /// Every action.
    pub const ALL: [Self; 4] = [Self::Select, Self::Insert, Self::Update, Self::Delete];
    /// The actions that change a table.
    pub const WRITES: [Self; 3] = [Self::Insert, Self::Update, Self::Delete];

    /// Returns the action's name in the users file.
    pub fn name(self) -> &'static str {
        match self {
            Self::Select => "select",
            Self::Insert => "insert",
            Self::Update => "update",
            Self::Delete => "delete",
        }
    }

    /// Splits a permission name such as `reading:insert` into its table and its action.
    pub fn parse_grant(grant: &str) -> Option<(&str, Self)> {
        let (table, name) = grant.rsplit_once(':').filter(|(table, _)| !table.is_empty())?;
        Some((table, Self::ALL.into_iter().find(|action| action.name() == name)?))
    }
}

/// The tables and views that a user may access. As in SQL, their names ignore the case of ASCII letters.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct TableGrants {
    /// Maps each name, as the administrator has written it, to the sum of its [`TableAction`]s.
    #[prost(btree_map = "string, uint32", tag = "1")]
    actions: BTreeMap<String, u32>,
}

impl TableGrants {
    /// Creates grants that allow only reading `tables`.
    pub fn for_reading(tables: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let mut grants = Self::default();
        for table in tables {
            grants.add(table.as_ref(), &[TableAction::Select]);
        }
        grants
    }

    /// Allows `actions` on `table`.
    pub fn add(&mut self, table: &str, actions: &[TableAction]) {
        let allowed = self.actions.entry(table.to_owned()).or_default();
        for action in actions {
            *allowed |= *action as u32;
        }
    }

    /// Returns whether `action` is allowed on `table`.
    pub fn allows(&self, table: &str, action: TableAction) -> bool {
        self.tables(action).any(|name| name.eq_ignore_ascii_case(table))
    }

    /// Returns whether `action` is allowed on every table on which `other` allows it.
    pub fn covers(&self, other: &Self, action: TableAction) -> bool {
        self == other || other.tables(action).all(|table| self.allows(table, action))
    }

    /// Returns the tables on which `action` is allowed.
    pub fn tables(&self, action: TableAction) -> impl Iterator<Item = &str> {
        let allowed = self
            .actions
            .iter()
            .filter(move |(_, actions)| *actions & action as u32 != 0);
        allowed.map(|(table, _)| table.as_str())
    }

    /// Returns whether any table may be changed.
    pub fn allows_writes(&self) -> bool {
        self.actions
            .values()
            .any(|actions| *actions > TableAction::Select as u32)
    }

    /// Returns all listed tables.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.actions.keys().map(String::as_str)
    }

    /// Returns a permission name, such as `reading:insert`, for each allowed action.
    pub fn permission_names(&self) -> Vec<String> {
        let list = |action: TableAction| {
            self.tables(action)
                .map(move |table| format!("{table}:{}", action.name()))
        };
        TableAction::ALL.into_iter().flat_map(list).collect()
    }
}
