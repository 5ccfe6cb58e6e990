//! The first pass of an import, which determines the columns and counts the rows.

use crate::client::ClientError;
use crate::results::CellValue;
use crate::shell::import::column::Column;
use crate::shell::import::numbers::ColumnType;
use crate::shell::import::source::{Field, ImportFile};
use crate::syntax;

/// Maximum number of cells per INSERT statement. Larger statements do not make the import any faster.
const CELLS_PER_INSERT_MAX: usize = 2_000;

/// A column of the existing table.
pub struct DeclaredColumn {
    pub name: String,
    pub sql_type: String,
    pub is_generated: bool,
}

/// The result of the first pass over a file: its columns, their types, and its row count.
#[derive(Debug)]
pub struct ImportPlan {
    pub columns: Vec<Column>,
    /// Number of data rows in the file, excluding any header.
    pub rows: u64,
    /// A string that means NULL in every column.
    null: Option<String>,
}

impl ImportPlan {
    /// Returns whether `field` in `column` is a placeholder that is imported as NULL.
    pub fn is_null(&self, column: &Column, field: &Field<'_>) -> bool {
        is_null_marker(field, self.null.as_deref())
            || matches!(field, Field::Untyped(text) if column.is_missing_value(text))
    }

    /// Scans the whole file to infer the column types. `declared` lists the existing table's
    /// columns; a column that is declared with a text type remains TEXT.
    pub fn scan(source: &ImportFile, declared: &[DeclaredColumn]) -> Result<ImportPlan, ClientError> {
        let mut rows = source.open()?;
        let header = rows.header()?;
        let is_json = header.is_none();
        let mut names = header.unwrap_or_default();
        let mut columns: Vec<Column> = Vec::new();
        let mut count = 0;
        while let Some(cells) = rows.next_row(&mut names)? {
            count += 1;
            if columns.len() < cells.len() {
                columns.resize(cells.len(), Column::default());
            }
            for (column, cell) in columns.iter_mut().zip(&cells) {
                if !is_null_marker(cell, source.null.as_deref()) {
                    column.infer_type_from_cell(cell);
                }
            }
        }
        columns.resize(names.len(), Column::default());
        for (column, name) in columns.iter_mut().zip(names) {
            let found = declared
                .iter()
                .find(|declared| declared.name.eq_ignore_ascii_case(&name));
            // Apply SQLite's rules for determining whether a declared column type has TEXT affinity.
            let is_text = found.is_some_and(|declared| {
                let kind = declared.sql_type.to_uppercase();
                !kind.contains("INT") && ["CHAR", "CLOB", "TEXT"].iter().any(|word| kind.contains(word))
            });
            if is_text {
                column.kind = ColumnType::Text;
            }
            column.accepts_numbers = found.is_some() && !is_text;
            column.is_generated = found.is_some_and(|declared| declared.is_generated);
            column.name = name;
        }
        // The JSON export of an empty table has no column names, which only an existing table does not need.
        let is_empty_json = is_json && count == 0;
        if columns.is_empty() && (declared.is_empty() || !is_empty_json) {
            let hint = if is_empty_json { "; create the table first" } else { "" };
            return Err(ClientError::Usage(format!(
                "the file contains no rows with column names{hint}"
            )));
        }
        Ok(ImportPlan {
            columns,
            rows: count,
            null: source.null.clone(),
        })
    }

    /// Returns the statement that creates a table for these columns.
    pub fn create_table_sql(&self, table: &str) -> String {
        let columns: Vec<String> = self.columns.iter().map(Column::definition).collect();
        format!(
            "CREATE TABLE {}({})",
            syntax::quote_identifier(table),
            columns.join(", ")
        )
    }

    pub fn inserted_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.is_generated)
    }

    /// Returns the quoted, comma-separated names of the inserted columns.
    pub fn column_list(&self) -> String {
        let names: Vec<String> = self
            .inserted_columns()
            .map(|column| syntax::quote_identifier(&column.name))
            .collect();
        names.join(",")
    }

    /// Returns the number of rows per INSERT statement.
    pub fn rows_per_statement(&self) -> usize {
        (CELLS_PER_INSERT_MAX / self.columns.len().max(1)).max(1)
    }

    /// Maps a statement in a resent batch to a row: returns the index, within the batch, of the first row that the
    /// INSERT with index `statement` inserts.
    ///
    /// `chunk` is the index of the multi-row INSERT that failed in the first attempt. In the resent batch, that INSERT
    /// is split into one statement per row, which shifts the indexes of the later statements.
    pub fn first_row_of_statement(&self, statement: usize, chunk: usize) -> u64 {
        let rows_per_chunk = self.rows_per_statement();
        let row = if statement < chunk {
            statement * rows_per_chunk
        } else {
            chunk * rows_per_chunk + statement - chunk
        };
        row as u64
    }
}

/// Returns whether `field` equals `null`, the optional string that the user passed to `.import` to represent NULL.
fn is_null_marker(field: &Field<'_>, null: Option<&str>) -> bool {
    match field {
        Field::Untyped(text) => null == Some(text),
        Field::Typed(CellValue::Text(text)) => null == Some(text),
        Field::Typed(_) => false,
    }
}
