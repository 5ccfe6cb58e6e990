//! The responses of `/quorlite/undo`.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// Maximum number of entries in one undo, which is as many as one search lists.
pub const UNDO_ENTRIES_MAX: usize = 500;

/// The result of an undo or its preview.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoReport {
    /// The selected entries, oldest first.
    pub entries: Vec<SelectedEntry>,
    /// What the undo changes, not counting skipped rows.
    pub tables: Vec<UndoneTable>,
    /// The conflicts that prevent the undo, or that it skips.
    pub conflicts: Vec<ConflictGroup>,
    /// The flag that helps, if the conflicts prevent the undo. Only a preview can have one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub required_flag: Option<String>,
    /// The later DELETE and UPDATE statements that matched no rows in the reverted tables, e.g. `entry 7: DELETE …`. If
    /// there are any, the undo must be confirmed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unmatched_statements: Vec<String>,
    /// Problems that need attention after the undo.
    pub warnings: Vec<String>,
    /// Consequences that are usually intended.
    pub notes: Vec<String>,
    /// The log index of the undo, or `None` for a preview.
    #[serde(deserialize_with = "Option::deserialize")]
    pub index: Option<u64>,
}

impl UndoReport {
    /// Returns the indexes of the selected entries, except for entries that changed nothing.
    pub fn list_undone_indexes(&self) -> Vec<u64> {
        let undone = self.entries.iter().filter(|entry| entry.has_changes());
        undone.map(|entry| entry.index).collect()
    }

    /// Returns the error message if conflicts prevent the undo.
    pub fn describe_refusal(&self) -> Option<String> {
        let flag = self.required_flag.as_ref()?;
        let conflicts = Vec::from_iter(self.conflicts.iter().map(ToString::to_string));
        Some(format!(
            "cannot undo {} because of conflicts: {}; to continue, add {flag}",
            name_entries(&self.list_undone_indexes()),
            conflicts.join("; ")
        ))
    }
}

/// Names entries in a message, e.g. `entry 7` or `3 entries`.
pub fn name_entries(entries: &[impl fmt::Display]) -> String {
    match entries {
        [entry] => format!("entry {entry}"),
        _ => format!("{} entries", entries.len()),
    }
}

/// An entry to undo. Its counts include cascades and triggers, but not the tables that the undo leaves alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelectedEntry {
    /// The log index.
    pub index: u64,
    /// When the entry was proposed, in RFC 3339 format, or `None` if it is not a write.
    #[serde(deserialize_with = "Option::deserialize")]
    pub time: Option<String>,
    /// The name of the user who sent the entry, or `None` for an anonymous client.
    pub user: Option<String>,
    /// The start of the entry's SQL.
    pub sql: String,
    /// Number of rows that the entry inserted.
    pub rows_inserted: u64,
    /// Number of row updates that changed a value.
    pub rows_updated: u64,
    /// Number of rows that the entry deleted.
    pub rows_deleted: u64,
}

impl SelectedEntry {
    /// Returns whether the entry changed any row. Otherwise, the undo ignores it.
    pub fn has_changes(&self) -> bool {
        self.rows_inserted + self.rows_updated + self.rows_deleted > 0
    }
}

/// What an undo changes in one table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoneTable {
    /// The table's name.
    pub name: String,
    /// Number of deleted rows that are put back.
    pub rows_inserted: u64,
    /// Number of rows in which cells are reverted.
    pub rows_updated: u64,
    /// Number of inserted rows that are removed.
    pub rows_deleted: u64,
    /// How many of the rows that are put back get a new ID.
    pub rows_renumbered: u64,
    /// Up to three rows, e.g. `update id=7: total=0 -> 5`. Only a preview has them, because results often end up in logs.
    pub samples: Vec<String>,
}

/// Why the change of a row cannot be reverted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ConflictKind {
    /// Another row has the deleted row's key.
    ReusedId,
    /// The row needs a new ID, but children that were not deleted still reference its old ID.
    SurvivingChildren,
    /// A later write changed a cell that the undo would revert.
    ChangedSince,
    /// A later write deleted the row, or changed its key.
    DeletedSince,
    /// A later write inserted an identical row.
    AlreadyPutBack,
    /// A constraint or a trigger rejects the reverted row.
    Constraint,
    /// The row would reference a parent that was deleted, or another row with that parent's key.
    MissingParent,
    /// The row would reference a parent that cannot be put back.
    SkippedParent,
    /// Removing the row would orphan other rows, or putting it back would give it another row's children.
    NewChildren,
    /// A write that is not selected changed the row between two selected changes.
    ChangedInBetween,
    /// The row has or would reference a key that passed from one row to another between the selected entries.
    ReassignedKey,
    /// A reason that only a later release knows.
    #[serde(other)]
    Unknown,
}

impl fmt::Display for ConflictKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ReusedId => "with a reused ID",
            Self::SurvivingChildren => "with a reused ID that surviving children reference",
            Self::ChangedSince => "changed since",
            Self::DeletedSince => "deleted since",
            Self::AlreadyPutBack => "already put back",
            Self::Constraint => "violating a constraint",
            Self::MissingParent => "with a missing or replaced parent",
            Self::SkippedParent => "with a conflicting parent",
            Self::NewChildren => "with new children",
            Self::ChangedInBetween => "changed by another write in between",
            Self::ReassignedKey => "with a key or parent key that passed to another row",
            Self::Unknown => "with a conflict",
        })
    }
}

/// The rows of one table that have the same kind of conflict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConflictGroup {
    /// The table's name.
    pub table: String,
    /// The kind of conflict.
    pub kind: ConflictKind,
    /// Number of rows.
    pub rows: u64,
    /// The keys of the first rows, e.g. `id=7`.
    pub examples: Vec<String>,
}

impl fmt::Display for ConflictGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            table,
            kind,
            rows,
            examples,
        } = self;
        let noun = if *rows == 1 { "row" } else { "rows" };
        let more = if *rows > examples.len() as u64 { ", ..." } else { "" };
        write!(f, "{rows} {noun} in {table} {kind} ({}{more})", examples.join(", "))
    }
}

/// A row with a conflict. Values are SQL literals, because JSON cannot represent every SQLite value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConflictRow {
    /// The table's name.
    pub table: String,
    /// The row's key, e.g. `id=7`.
    pub key: String,
    /// The kind of conflict.
    pub kind: ConflictKind,
    /// The values before the selected changes, by column. Empty if they inserted the row.
    pub before: BTreeMap<String, String>,
    /// The values after the selected changes, by column. Empty if they deleted the row.
    pub after: BTreeMap<String, String>,
    /// The columns that keep their later values while the rest of the row is reverted. Empty if the whole row is skipped.
    pub kept_columns: Vec<String>,
}

/// A row that was put back with another ID.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewId {
    /// The table's name.
    pub table: String,
    /// The ID that the row had before it was deleted.
    pub old: i64,
    /// The ID that it has now.
    pub new: i64,
}

/// A line that precedes the [`UndoReport`]. Rows are streamed, because their number has no limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UndoDetail {
    /// A row that the undo skips. After [`Self::Applied`], the row was changed after planning, and this line supersedes
    /// any earlier line for it.
    Skipped(ConflictRow),
    /// The undo has been committed, but not checked yet.
    Applied(UndoReport),
    /// A row that the undo has renumbered.
    NewId(NewId),
    /// A row that the undo has reverted, although it conflicts with a write that arrived after planning.
    Raced(ConflictRow),
}

/// Returns the warning for an undo whose check after the commit failed because of `cause`.
pub fn describe_unchecked(cause: impl fmt::Display) -> String {
    format!(
        "the undo was applied but not checked against concurrent writes, and new IDs and skipped rows may not \
         be listed: {cause}"
    )
}
