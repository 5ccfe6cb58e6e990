//! The generator's model of the schema, which lets it produce mostly valid SQL.
//!
//! The model can be wrong, because a request has an unknown outcome if its node crashes. An object is removed from the
//! model when an error shows that it does not exist.

use crate::rng::SeededRng;

/// The type of the values in a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// Integers.
    Integer,
    /// Text.
    Text,
    /// Floating-point numbers.
    Real,
    /// Bytes.
    Blob,
    /// Values of any type.
    Any,
}

/// A column.
#[derive(Clone, Debug)]
pub struct ColumnModel {
    /// The name in SQL.
    pub name: String,
    /// The type of the column's values.
    pub kind: ColumnType,
    /// Whether this is a generated column.
    pub is_generated: bool,
}

/// The kind of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableKind {
    /// An ordinary table with `id INTEGER PRIMARY KEY` as its first column.
    Rowid,
    /// A WITHOUT ROWID table whose primary key consists of its first two columns.
    WithoutRowid,
    /// A STRICT table with `id INTEGER PRIMARY KEY` as its first column.
    Strict,
    /// An ordinary table without a primary key.
    NoPrimaryKey,
    /// An FTS5 virtual table.
    Fts,
    /// An R-Tree virtual table.
    Rtree,
    /// A view without triggers.
    View,
    /// A view with INSTEAD OF triggers.
    WritableView,
}

/// A table, virtual table or view.
#[derive(Clone, Debug)]
pub struct TableModel {
    /// The name in SQL.
    pub name: String,
    /// The kind of the table.
    pub kind: TableKind,
    /// The table's columns.
    pub columns: Vec<ColumnModel>,
    /// The parent table that this table's foreign key references, if it has one.
    pub parent: Option<String>,
}

/// The schema objects that are assumed to exist.
#[derive(Default)]
pub struct SchemaModel {
    /// Tables and views.
    pub tables: Vec<TableModel>,
    /// The names of the indexes.
    pub indexes: Vec<String>,
    /// The names of the triggers.
    pub triggers: Vec<String>,
    name_counter: u64,
}

impl TableModel {
    /// Returns whether this is an ordinary table, as opposed to a view or a virtual table.
    pub fn is_ordinary(&self) -> bool {
        matches!(
            self.kind,
            TableKind::Rowid | TableKind::WithoutRowid | TableKind::Strict | TableKind::NoPrimaryKey
        )
    }

    /// Returns whether the table's first column is its rowid.
    pub fn has_id_column(&self) -> bool {
        matches!(self.kind, TableKind::Rowid | TableKind::Strict)
    }

    /// Returns whether the generator's ordinary INSERT, UPDATE and DELETE statements work on this table. Virtual tables
    /// need their own statements.
    pub fn is_writable(&self) -> bool {
        self.is_ordinary() || self.kind == TableKind::WritableView
    }

    /// Returns the columns that a statement can set, excluding the `id` column.
    pub fn settable_columns(&self) -> Vec<ColumnModel> {
        let skipped = usize::from(self.has_id_column());
        let columns = self.columns.iter().skip(skipped);
        columns.filter(|column| !column.is_generated).cloned().collect()
    }
}

impl SchemaModel {
    /// Returns a new unique name for a schema object. The name starts with `prefix`.
    pub fn new_name(&mut self, prefix: &str) -> String {
        self.name_counter += 1;
        format!("{prefix}{}", self.name_counter)
    }

    /// Like [`Self::new_name`], but sometimes returns a name that needs its quotes, e.g. `[t(7]`. Double quotes are not
    /// used, because SQLite would read the name of a missing column as a string.
    pub fn new_quoted_name(&mut self, rng: &mut SeededRng, prefix: &str) -> String {
        let name = self.new_name("");
        match rng.below(8) {
            0 => format!("[{prefix}({name}]"),
            1 => format!("`{prefix},{name}`"),
            _ => format!("{prefix}{name}"),
        }
    }

    /// Picks a random table that satisfies `predicate`.
    pub fn pick_table(&self, rng: &mut SeededRng, predicate: impl Fn(&TableModel) -> bool) -> Option<TableModel> {
        let matching: Vec<&TableModel> = self.tables.iter().filter(|table| predicate(table)).collect();
        (!matching.is_empty()).then(|| (*rng.pick(&matching)).clone())
    }

    /// Counts the tables that satisfy `predicate`.
    pub fn count_tables(&self, predicate: impl Fn(&TableModel) -> bool) -> usize {
        self.tables.iter().filter(|table| predicate(table)).count()
    }

    /// Removes the table, index or trigger called `name`.
    pub fn remove_object(&mut self, name: &str) {
        self.tables.retain(|table| unquote(&table.name) != unquote(name));
        self.indexes.retain(|index| index != name);
        self.triggers.retain(|trigger| trigger != name);
    }

    /// Removes the column called `name` from every table, and then removes every table that has fewer than two columns
    /// left.
    pub fn remove_column(&mut self, name: &str) {
        for table in &mut self.tables {
            table.columns.retain(|column| unquote(&column.name) != name);
        }
        self.tables.retain(|table| table.columns.len() > 1);
    }

    /// Removes the table or column that `error` reports as missing.
    pub fn remove_missing_object(&mut self, error: &str) {
        for (prefix, is_column) in [
            ("no such table: ", false),
            ("no such column: ", true),
            ("has no column named ", true),
        ] {
            if let Some((_, name)) = error.split_once(prefix) {
                let name = name.split([' ', ':']).next().unwrap_or_default();
                let name = name.rsplit('.').next().unwrap_or_default();
                if is_column {
                    self.remove_column(name);
                } else {
                    self.remove_object(name);
                }
            }
        }
    }
}

/// Removes the quotes that [`SchemaModel::new_quoted_name`] adds.
pub fn unquote(name: &str) -> &str {
    name.trim_matches(['[', ']', '`'])
}
