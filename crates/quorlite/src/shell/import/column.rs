//! Infers the type of a column from its cells.

use crate::output::export::{INFINITIES, MISSING_VALUE_MARKERS};
use crate::results::CellValue;
use crate::shell::import::numbers::{ColumnType, numeric_type, text_round_trips, value_round_trips};
use crate::shell::import::source::Field;
use crate::syntax;

/// Integers up to this magnitude can be represented exactly as REAL.
const EXACT_INTEGER_IN_REAL_MAX: u64 = 1 << 53;

/// The number of digits after the decimal point in the numbers of a column.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Scale {
    /// The column has no numbers so far.
    #[default]
    Unknown,
    /// All numbers have this many decimals, and fit into a REAL. Trailing zeros, as in `135.20`, are then only
    /// formatting, whereas `1.1` and `1.10` in the same column may be different versions.
    Fixed(usize),
    Variable,
}

impl Scale {
    /// Returns the scale after the column has received the number `text`. `is_exact` is true if the number is already
    /// known to fit into a REAL.
    fn add_number(self, text: &str, is_exact: bool) -> Scale {
        if self == Scale::Variable {
            return self;
        }
        let scale = match text.split_once('.') {
            Some((_, decimals)) if !text.contains(['e', 'E']) && (is_exact || value_round_trips(text)) => {
                Scale::Fixed(decimals.len())
            }
            _ => Scale::Variable,
        };
        if self == Scale::Unknown || self == scale {
            scale
        } else {
            Scale::Variable
        }
    }
}

/// The inferred properties of a column in the file.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    pub kind: ColumnType,
    /// Whether the target table already has this column, with an affinity other than TEXT. Such a column can store both
    /// numbers and other values.
    pub accepts_numbers: bool,
    /// Whether the target table computes this column, so that it cannot be inserted.
    pub is_generated: bool,
    /// The first number that would be altered if SQLite stored it as a number, e.g. `9.50` in a CSV file, which reads
    /// back as `9.5`. A column that contains such a number is stored as TEXT, unless its scale is fixed.
    first_inexact_number: Option<String>,
    scale: Scale,
    /// The first integer that would lose precision in a REAL column.
    first_long_integer: Option<String>,
}

impl Column {
    pub fn infer_type_from_cell(&mut self, cell: &Field<'_>) {
        let (kind, text, is_exact) = match cell {
            Field::Typed(CellValue::Null) => return,
            Field::Untyped(text) if is_missing_marker(text) => return,
            // The JSON syntax already identifies this cell as a number, so only its value must be preserved, not its
            // formatting.
            Field::Typed(CellValue::Number(text)) => (
                numeric_type(text).unwrap_or(ColumnType::Real),
                *text,
                value_round_trips(text),
            ),
            Field::Untyped(text) => (
                numeric_type(text).unwrap_or(ColumnType::Text),
                *text,
                text_round_trips(text),
            ),
            Field::Typed(CellValue::Bool(_)) => (ColumnType::Integer, "", true),
            Field::Typed(CellValue::Text(_)) => (ColumnType::Text, "", true),
            Field::Typed(CellValue::Blob(_)) => (ColumnType::Blob, "", true),
        };
        self.kind = self.kind.max(kind);
        let is_number = matches!(kind, ColumnType::Integer | ColumnType::Real);
        if is_number {
            self.scale = self.scale.add_number(text, is_exact);
        }
        if is_number && !is_exact && self.first_inexact_number.is_none() {
            self.first_inexact_number = Some(text.to_owned());
        }
        let is_long = kind == ColumnType::Integer && text.len() > 15 && self.first_long_integer.is_none();
        if is_long
            && text
                .parse::<i64>()
                .is_ok_and(|number| number.unsigned_abs() > EXACT_INTEGER_IN_REAL_MAX)
        {
            self.first_long_integer = Some(text.to_owned());
        }
    }

    /// Returns whether the column is stored as TEXT.
    fn is_text(&self) -> bool {
        matches!(self.kind, ColumnType::Text | ColumnType::Empty) || self.example_of_altered_number().is_some()
    }

    /// Returns whether `text` is inserted as a number. If the column also contains text or BLOBs, `text` is inserted as
    /// a number only if the column can store numbers and `round_trips` confirms that the conversion is lossless.
    pub fn is_number(&self, text: &str, round_trips: fn(&str) -> bool) -> bool {
        if self.is_text() || self.kind == ColumnType::Blob {
            let is_number = numeric_type(text).is_some() || INFINITIES.contains(&text);
            return (self.accepts_numbers || self.kind == ColumnType::Blob) && is_number && round_trips(text);
        }
        true
    }

    /// If all cells are numbers, returns an example of a cell that would be altered if it were stored in a numeric
    /// column, e.g. `9.50`.
    fn example_of_altered_number(&self) -> Option<&str> {
        if self.kind >= ColumnType::Text || matches!(self.scale, Scale::Fixed(_)) {
            return None;
        }
        match &self.first_inexact_number {
            Some(number) => Some(number),
            None if self.kind == ColumnType::Real => self.first_long_integer.as_deref(),
            None => None,
        }
    }

    /// If the column looks numeric but is stored as TEXT, returns a message that explains why.
    pub fn type_hint(&self) -> Option<String> {
        let text = self.example_of_altered_number()?;
        let number = text.parse::<f64>().unwrap_or_default();
        let name = syntax::quote_identifier(&self.name);
        Some(format!(
            "{name} is TEXT because {text} would be read back as {number:?}. To store numbers, create the table \
             before importing and declare the column as {name} REAL"
        ))
    }

    /// Returns the column's type in SQL.
    fn sql_type(&self) -> &'static str {
        match self.kind {
            _ if self.is_text() => "TEXT",
            ColumnType::Integer => "INTEGER",
            ColumnType::Blob => "BLOB",
            _ => "REAL",
        }
    }

    /// Formats the column definition, e.g. `dep_time INTEGER`.
    pub fn definition(&self) -> String {
        format!("{} {}", syntax::quote_identifier(&self.name), self.sql_type())
    }

    /// Returns whether `text` is a placeholder for a missing value, such as `NA`. Placeholders apply only to numeric
    /// columns. In a text column, `NA` may be real data, e.g. the country code of Namibia.
    pub fn is_missing_value(&self, text: &str) -> bool {
        matches!(self.kind, ColumnType::Integer | ColumnType::Real) && is_missing_marker(text)
    }
}

/// Returns whether `text` is one of [`MISSING_VALUE_MARKERS`]. Checking the first byte rules out most cells quickly.
fn is_missing_marker(text: &str) -> bool {
    matches!(text.as_bytes().first(), Some(b'N' | b'n')) && MISSING_VALUE_MARKERS.contains(&text)
}
