//! The rules for a single row: what reverts its change, and which later changes conflict with that. This module is pure.

use std::collections::BTreeMap;

use common::responses::undo::{ConflictKind, ConflictRow};
use protocol::changes::Change;
use protocol::request::{Cell, Value};
use protocol::rows::{CellRef, encode_row};
use rusqlite::types::FromSqlError;
use xxhash_rust::xxh3::{xxh3_128, xxh3_128_with_seed};

use crate::schema::objects::quote_string;
use crate::undo::schema::{ColumnSet, Table};

/// Maximum number of characters of a value in a preview.
const SAMPLE_CHARACTERS_MAX: usize = 40;

/// A kind of statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    Insert,
    Update,
    Delete,
}

/// A row's values in the order of [`Table::columns`]. A side is empty if the row does not exist.
#[derive(Clone, Default)]
pub(super) struct RowChange {
    pub before: Vec<Cell>,
    pub after: Vec<Cell>,
}

impl RowChange {
    /// Converts a captured change. Returns `None` if the table had other columns at the time.
    pub fn from_captured(table: &Table, change: Change) -> Option<Self> {
        Some(Self {
            before: convert_cells(table, change.before, change.old_row_id)?,
            after: convert_cells(table, change.after, change.new_row_id)?,
        })
    }

    /// Returns the operation that reverts this change.
    pub fn inverse(&self) -> Operation {
        if self.after.is_empty() {
            Operation::Insert
        } else if self.before.is_empty() {
            Operation::Delete
        } else {
            Operation::Update
        }
    }

    /// Returns the last values that the row had.
    pub fn latest(&self) -> &[Cell] {
        if self.after.is_empty() {
            &self.before
        } else {
            &self.after
        }
    }

    /// Returns whether a cell differs in its type or its bytes, or exists on only one side.
    pub fn changes(&self, column: usize) -> bool {
        let [before, after] = [&self.before, &self.after].map(|side| side.get(column).map(CellRef::from));
        match (before, after) {
            (Some(CellRef::Real(before)), Some(CellRef::Real(after))) => before.to_bits() != after.to_bits(),
            _ => before != after,
        }
    }

    pub fn has_effect(&self) -> bool {
        (0..self.latest().len()).any(|column| self.changes(column))
    }

    pub fn changes_any<'c>(&self, columns: impl IntoIterator<Item = &'c usize>) -> bool {
        columns.into_iter().any(|column| self.changes(*column))
    }

    pub fn changed_columns(&self) -> ColumnSet {
        (0..self.latest().len())
            .filter(|column| self.changes(*column))
            .collect()
    }

    /// Returns the hashes of the cells after the change minus those before it. Changes whose checksums add up to zero
    /// cancel out, even if other cells of the same rows were changed in between.
    pub fn checksum(&self, table: &Table) -> u128 {
        let hash_side = |cells: &[Cell]| {
            let mut sum = 0_u128;
            for column in 0..cells.len() {
                let bytes = encode_cells(cells, table.key.iter().map(|key| key.position).chain([column]));
                sum = sum.wrapping_add(xxh3_128_with_seed(&bytes, (table.id as u64) << 32 | column as u64));
            }
            sum
        };
        hash_side(&self.after).wrapping_sub(hash_side(&self.before))
    }
}

fn convert_cells(table: &Table, mut captured: Vec<Cell>, rowid: i64) -> Option<Vec<Cell>> {
    if captured.len() != table.captured_count {
        return captured.is_empty().then_some(captured);
    }
    let mut cells = Vec::with_capacity(table.columns.len());
    for column in &table.columns {
        let value = match column.captured_at.map(|position| captured[position].value.take()) {
            None => Some(Value::Integer(rowid)),
            // SQLite stores a whole REAL as an integer, and the preupdate hook does not always convert it back.
            Some(Some(Value::Integer(number))) if column.affinity == "REAL" => Some(Value::Real(number as f64)),
            Some(value) => value,
        };
        cells.push(Cell { value });
    }
    Some(cells)
}

pub(super) fn select_cells(cells: &[Cell], columns: impl IntoIterator<Item = usize>) -> Vec<CellRef<'_>> {
    columns
        .into_iter()
        .map(|column| CellRef::from(&cells[column]))
        .collect()
}

pub(super) fn encode_cells(cells: &[Cell], columns: impl IntoIterator<Item = usize>) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_row(&select_cells(cells, columns), |part| bytes.extend_from_slice(part));
    bytes
}

/// Hashes a row without its hidden rowid, which a user who puts the row back does not preserve.
pub(super) fn hash_visible_cells(table: &Table, cells: &[Cell]) -> [u8; 16] {
    let visible = (0..cells.len()).filter(|column| table.columns[*column].captured_at.is_some());
    xxh3_128(&encode_cells(cells, visible)).to_le_bytes()
}

pub(super) fn read_rowid(table: &Table, cells: &[Cell]) -> Option<i64> {
    match cells.get(table.rowid_position()?)?.value {
        Some(Value::Integer(rowid)) => Some(rowid),
        _ => None,
    }
}

/// The net change of one row by the selected entries, and what is known about reverting it.
#[derive(Default)]
pub(super) struct UndoRow {
    pub number: i64,
    pub change: RowChange,
    /// The index of the first selected entry that changed the row.
    pub first_index: u64,
    /// Whether another entry has changed any cell since then.
    pub has_later_change: bool,
    /// Why the whole row is skipped.
    pub conflict: Option<ConflictKind>,
    /// The changed cells that keep their later values.
    pub kept: ColumnSet,
    /// Whether an identical row was inserted later.
    pub has_twin: bool,
    /// Whether children outlived the deleted row, so that it must keep its key.
    pub is_pinned: bool,
    /// One bit for each of [`Table::references`] that had no parent even before the selected entries.
    pub orphan_bits: i64,
    /// Set if the conflict was found only after the commit.
    pub race: Option<RaceOutcome>,
}

/// What the committed script did with a row that conflicts with a write that arrived after planning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RaceOutcome {
    Reverted,
    Skipped,
}

impl UndoRow {
    /// Takes a further selected change of this row into account.
    pub fn add_selected_change(&mut self, change: RowChange) {
        self.change.after = change.after;
        if self.has_later_change {
            // The merged change includes the other write, so it is only reported, and never reverted.
            self.conflict = Some(ConflictKind::ChangedInBetween);
            if self.change.latest().is_empty() {
                self.change.before = change.before;
            }
        }
    }

    /// Takes a later update or deletion of this row into account. Returns whether that adds a conflict.
    pub fn add_later_change(&mut self, table: &Table, later: &RowChange) -> bool {
        self.has_later_change = true;
        if self.conflict.is_some() {
            return false;
        }
        if later.changes_any(&table.key_positions()) {
            self.conflict = Some(ConflictKind::DeletedSince);
            return true;
        }
        let changed = self.change.changed_columns();
        let kept_count = self.kept.len();
        // Reverting only a part of a composite reference would select a parent that the row has never had.
        let mut blocked = later.changed_columns();
        while !blocked.is_empty() {
            blocked = &(&complete_references(table, &blocked) & &changed) - &self.kept;
            self.kept.extend(&blocked);
        }
        if self.kept.len() == kept_count {
            return false;
        }
        if self.kept == changed || self.change.inverse() == Operation::Delete {
            self.conflict = Some(ConflictKind::ChangedSince);
        }
        true
    }

    /// Returns the cells to revert, and the other cells of the references that they belong to.
    pub fn list_staged_columns(&self, table: &Table) -> ColumnSet {
        complete_references(table, &(&self.change.changed_columns() - &self.kept))
    }

    /// Describes the row for a preview, e.g. `update id=7: total=0 -> 5`.
    pub fn describe_sample(&self, table: &Table, encoding: &str) -> String {
        let format_value = |cell| shorten_literal(format_literal(cell, encoding));
        let format_cell = |column: usize| {
            format!(
                "{}={}",
                table.columns[column].name,
                format_value(&self.change.latest()[column])
            )
        };
        let key = table.visible_key();
        let mut cells = Vec::new();
        for column in self.change.changed_columns() {
            let is_kept = self.conflict.is_none() && self.kept.contains(&column);
            if is_kept || key.contains(&column) || table.columns[column].captured_at.is_none() {
                continue;
            }
            let mut cell = format_cell(column);
            if self.change.inverse() == Operation::Update {
                cell += &format!(" -> {}", format_value(&self.change.before[column]));
            }
            cells.push(cell);
        }
        let action = match self.change.inverse() {
            _ if self.conflict.is_some() => "conflict",
            Operation::Insert => "insert",
            Operation::Update => "update",
            Operation::Delete => "delete",
        };
        let key = Vec::from_iter(key.into_iter().map(format_cell)).join(" AND ");
        let separator = if cells.is_empty() { "" } else { ": " };
        format!("{action} {key}{separator}{}", cells.join(", "))
    }

    /// Describes the row's conflict, if it has one. `encoding` is the database's text encoding.
    pub fn describe_conflict(&self, table: &Table, encoding: &str) -> Option<ConflictRow> {
        let name = |column: &usize| table.columns[*column].name.clone();
        let (kind, kept_columns) = match self.conflict {
            Some(kind) => (kind, Vec::new()),
            None if self.kept.is_empty() => return None,
            None => (ConflictKind::ChangedSince, self.kept.iter().map(name).collect()),
        };
        let format_side = |cells: &[Cell]| {
            let columns = table.columns.iter().zip(cells);
            BTreeMap::from_iter(columns.map(|(column, cell)| (column.name.clone(), format_literal(cell, encoding))))
        };
        let mut key = Vec::new();
        for column in &table.visible_key() {
            let value = format_literal(&self.change.latest()[*column], encoding);
            key.push(format!("{}={value}", name(column)));
        }
        Some(ConflictRow {
            table: table.name.clone(),
            key: key.join(" AND "),
            kind,
            before: format_side(&self.change.before),
            after: format_side(&self.change.after),
            kept_columns,
        })
    }
}

/// Returns `columns`, and all columns of the foreign keys that include any of them.
fn complete_references(table: &Table, columns: &ColumnSet) -> ColumnSet {
    let touched = table
        .references
        .iter()
        .filter(|reference| !reference.is_disjoint(columns));
    touched.flatten().chain(columns).copied().collect()
}

fn shorten_literal(literal: String) -> String {
    if literal.chars().count() <= SAMPLE_CHARACTERS_MAX {
        return literal;
    }
    String::from_iter(literal.chars().take(SAMPLE_CHARACTERS_MAX - "...".len())) + "..."
}

fn format_literal(cell: &Cell, encoding: &str) -> String {
    let format_blob = |bytes: &[u8]| format!("x'{}'", hex::encode(bytes));
    match CellRef::from(cell) {
        CellRef::Null => "NULL".to_owned(),
        CellRef::Integer(number) => number.to_string(),
        CellRef::Real(number) => format!("{number:?}").replace("inf", "9e999"),
        CellRef::Blob(bytes) => format_blob(bytes),
        CellRef::Text(bytes) => match decode_text(bytes, encoding) {
            Some(text) if !text.contains('\0') => quote_string(&text),
            _ => format!("CAST({} AS TEXT)", format_blob(bytes)),
        },
    }
}

fn decode_text(bytes: &[u8], encoding: &str) -> Option<String> {
    let decode_unit = match encoding {
        "UTF-16le" => u16::from_le_bytes,
        "UTF-16be" => u16::from_be_bytes,
        _ => return String::from_utf8(bytes.to_vec()).ok(),
    };
    let (units, []) = bytes.as_chunks() else { return None };
    String::from_utf16(&Vec::from_iter(units.iter().copied().map(decode_unit))).ok()
}

/// Decodes `kind as i64`, the form in which the journal and the staging tables store a conflict.
pub(super) fn decode_conflict(code: i64) -> rusqlite::Result<ConflictKind> {
    let kinds = [
        ConflictKind::ReusedId,
        ConflictKind::SurvivingChildren,
        ConflictKind::ChangedSince,
        ConflictKind::DeletedSince,
        ConflictKind::AlreadyPutBack,
        ConflictKind::Constraint,
        ConflictKind::MissingParent,
        ConflictKind::SkippedParent,
        ConflictKind::NewChildren,
        ConflictKind::ChangedInBetween,
        ConflictKind::ReassignedKey,
    ];
    let found = kinds.into_iter().find(|kind| *kind as i64 == code);
    found.ok_or_else(|| FromSqlError::OutOfRange(code).into())
}
