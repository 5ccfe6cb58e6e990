//! The responses of `/quorlite/undo`.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The result of an undo or its preview.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoReport {
    /// The log index of the entry to undo.
    pub entry: u64,
    /// The start of that entry's SQL.
    pub sql: String,
    /// What the undo changes, not counting skipped rows.
    pub tables: Vec<UndoneTable>,
    /// The conflicts that were found before the commit.
    pub conflicts: Vec<ConflictGroup>,
    /// The flag that helps, if the conflicts prevent the undo. Only a preview can have one.
    #[serde(deserialize_with = "Option::deserialize")]
    pub required_flag: Option<String>,
    /// Problems that need attention after the undo.
    pub warnings: Vec<String>,
    /// Consequences that are usually intended.
    pub notes: Vec<String>,
    /// The log index of the undo, or `None` for a preview.
    #[serde(deserialize_with = "Option::deserialize")]
    pub index: Option<u64>,
}

impl UndoReport {
    /// Returns the error message if conflicts prevent the undo.
    pub fn describe_refusal(&self) -> Option<String> {
        let flag = self.required_flag.as_ref()?;
        let conflicts = Vec::from_iter(self.conflicts.iter().map(ToString::to_string));
        Some(format!(
            "cannot undo entry {} because of conflicts: {}; to continue, add {flag}",
            self.entry,
            conflicts.join("; ")
        ))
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
    /// The values before the entry, by column. Empty if the entry inserted the row.
    pub before: BTreeMap<String, String>,
    /// The values after the entry, by column. Empty if the entry deleted the row.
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
    /// A row that the undo is going to skip.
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
    format!("the undo was applied but not checked against concurrent writes, and new IDs may not be listed: {cause}")
}
