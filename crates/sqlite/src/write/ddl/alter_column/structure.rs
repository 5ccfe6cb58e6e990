//! Reads a table's structure from SQLite, and decides whether two definitions can share the same stored rows.
//!
//! The text of a column's definition does not show its effect. For example, in `CREATE TABLE t(id INTEGER, PRIMARY
//! KEY(id))`, `id` is an alias for the rowid, and its values are not stored in the rows. With the type `BIGINT`, SQLite
//! would look for them in the rows and find NULL.

use std::collections::BTreeMap;

use protocol::rows::CellRef;

use crate::ffi::statement::{CachedConnection, SqlError, to_sql_error};
use crate::schema::identifier::quote_identifier;

/// A table as SQLite has parsed it.
pub(super) struct TableStructure {
    pub(super) columns: Vec<Column>,
    pub(super) is_without_rowid: bool,
    pub(super) is_strict: bool,
    /// The indexes that implement PRIMARY KEY and UNIQUE constraints, by name. A primary key without an index is an
    /// alias for the rowid.
    automatic_indexes: BTreeMap<String, AutomaticIndex>,
}

/// A column of a [`TableStructure`].
pub(super) struct Column {
    pub(super) name: String,
    /// The type name in uppercase, if there is one.
    pub(super) declared_type: Option<String>,
    /// The collation's name in uppercase.
    pub(super) collation: String,
    pub(super) is_not_null: bool,
    /// The text of the DEFAULT expression, or an empty string.
    pub(super) default: String,
    pub(super) storage: Storage,
    /// The position in the primary key, counting from 1, or 0 if the column is not part of it.
    key_position: i64,
    is_autoincrement: bool,
}

/// Where a column's values come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Storage {
    Ordinary,
    GeneratedVirtual,
    GeneratedStored,
}

/// SQLite's type affinity. INTEGER affinity stores and compares values like NUMERIC affinity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Affinity {
    Text,
    Blob,
    Real,
    Numeric,
}

#[derive(PartialEq, Eq)]
struct AutomaticIndex {
    is_primary_key: bool,
    /// The position in the table, the sort order and the collation of each indexed column.
    keys: Vec<(i64, i64, String)>,
}

impl TableStructure {
    /// Reads the structure of `table` in the main schema. The authorizer must be disabled.
    pub(super) fn read(connection: &CachedConnection, table: &str) -> Result<Self, SqlError> {
        let mut structure = Self {
            columns: read_columns(connection, table)?,
            is_without_rowid: false,
            is_strict: false,
            automatic_indexes: read_automatic_indexes(connection, table)?,
        };
        run_pragma(connection, "table_list", table, |row| {
            if let [
                _,
                _,
                _,
                _,
                CellRef::Integer(without_rowid),
                CellRef::Integer(strict),
                ..,
            ] = row
            {
                structure.is_without_rowid = *without_rowid != 0;
                structure.is_strict = *strict != 0;
            }
        })?;
        Ok(structure)
    }

    /// Returns the affinity of the column at `position`.
    ///
    /// Source: <https://sqlite.org/datatype3.html#determination_of_column_affinity>
    pub(super) fn affinity(&self, position: usize) -> Affinity {
        const RULES: [(&[&str], Affinity); 4] = [
            (&["INT"], Affinity::Numeric),
            (&["CHAR", "CLOB", "TEXT"], Affinity::Text),
            (&["BLOB"], Affinity::Blob),
            (&["REAL", "FLOA", "DOUB"], Affinity::Real),
        ];
        match self.columns[position].declared_type.as_deref() {
            None => Affinity::Blob,
            Some("ANY") if self.is_strict => Affinity::Blob,
            Some(name) => {
                let rule = RULES
                    .iter()
                    .find(|(parts, _)| parts.iter().any(|part| name.contains(part)));
                rule.map_or(Affinity::Numeric, |(_, affinity)| *affinity)
            }
        }
    }

    /// Describes why the stored rows and indexes of this table would be invalid under the definition `new`, in which
    /// only the column at `position` was edited. Returns `None` if they stay valid.
    pub(super) fn find_incompatibility(&self, new: &Self, position: usize) -> Option<&'static str> {
        if self.columns.len() != new.columns.len() {
            return Some("remove a column");
        }
        let old_column = &self.columns[position];
        let new_column = &new.columns[position];
        let has_key_index = |table: &Self| table.automatic_indexes.values().any(|index| index.is_primary_key);
        let is_key = old_column.key_position != 0;
        if old_column.storage != Storage::Ordinary || new_column.storage != Storage::Ordinary {
            Some("change a column that is or would become GENERATED")
        } else if old_column.key_position != new_column.key_position {
            Some("add or remove a PRIMARY KEY")
        } else if has_key_index(self) != has_key_index(new) {
            Some("change a primary key to or from INTEGER PRIMARY KEY, which is an alias for the rowid")
        } else if old_column.is_autoincrement != new_column.is_autoincrement {
            Some("add or remove AUTOINCREMENT")
        } else if self.automatic_indexes != new.automatic_indexes {
            Some(
                "add or remove a UNIQUE constraint, or change the collation or order of a UNIQUE or PRIMARY KEY column",
            )
        } else if self.is_without_rowid && is_key && self.affinity(position) != new.affinity(position) {
            // The values would have to be converted, but UPDATE cannot find a row whose key has the wrong type.
            Some("convert the primary key of a WITHOUT ROWID table to another type")
        } else {
            None
        }
    }
}

fn read_columns(connection: &CachedConnection, table: &str) -> Result<Vec<Column>, SqlError> {
    let mut columns = Vec::new();
    run_pragma(connection, "table_xinfo", table, |row| {
        if let [
            _,
            name,
            _,
            CellRef::Integer(not_null),
            default,
            CellRef::Integer(key_position),
            hidden,
        ] = row
        {
            columns.push(Column {
                name: to_text(name),
                declared_type: None,
                collation: String::new(),
                is_not_null: *not_null != 0,
                default: to_text(default),
                storage: match hidden {
                    CellRef::Integer(2) => Storage::GeneratedVirtual,
                    CellRef::Integer(3) => Storage::GeneratedStored,
                    _ => Storage::Ordinary,
                },
                key_position: *key_position,
                is_autoincrement: false,
            });
        }
    })?;
    for column in &mut columns {
        let metadata = connection
            .connection()
            .column_metadata(Some("main"), table, column.name.as_str());
        let (declared_type, collation, _, _, is_autoincrement) = metadata.map_err(to_sql_error)?;
        let to_uppercase = |name: std::ffi::CString| name.to_string_lossy().to_ascii_uppercase();
        column.declared_type = declared_type.map(to_uppercase);
        column.collation = collation.map(to_uppercase).unwrap_or_default();
        column.is_autoincrement = is_autoincrement;
    }
    Ok(columns)
}

fn read_automatic_indexes(
    connection: &CachedConnection,
    table: &str,
) -> Result<BTreeMap<String, AutomaticIndex>, SqlError> {
    let mut indexes = BTreeMap::new();
    run_pragma(connection, "index_list", table, |row| {
        if let [_, name, _, CellRef::Text(origin @ (b"pk" | b"u")), ..] = row {
            let index = AutomaticIndex {
                is_primary_key: *origin == b"pk",
                keys: Vec::new(),
            };
            indexes.insert(to_text(name), index);
        }
    })?;
    for (name, index) in &mut indexes {
        run_pragma(connection, "index_xinfo", name, |row| {
            if let [
                _,
                CellRef::Integer(column),
                _,
                CellRef::Integer(order),
                collation,
                CellRef::Integer(1),
            ] = row
            {
                index
                    .keys
                    .push((*column, *order, to_text(collation).to_ascii_uppercase()));
            }
        })?;
    }
    Ok(indexes)
}

/// Runs a PRAGMA as a statement. A user's table could hide the table-valued function of the same name.
fn run_pragma(
    connection: &CachedConnection,
    pragma: &str,
    object: &str,
    on_row: impl FnMut(&[CellRef<'_>]),
) -> Result<(), SqlError> {
    connection.for_each_row(
        &format!("PRAGMA main.{pragma}({})", quote_identifier(object)),
        &[],
        on_row,
    )
}

fn to_text(cell: &CellRef<'_>) -> String {
    match cell {
        CellRef::Text(text) => String::from_utf8_lossy(text).into_owned(),
        _ => String::new(),
    }
}
