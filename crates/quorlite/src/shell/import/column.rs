//! Converts the cells of a column, and infers its type from them.

use crate::output::export::{INFINITIES, is_missing_marker};
use crate::output::notation::{DecimalMark, is_formatted_number, is_number_type, is_plain_number};
use crate::results::CellValue;
use crate::shell::import::decimal_marks::{Example, MarkEvidence};
use crate::shell::import::field::Field;
use crate::shell::import::numbers::{ColumnType, numeric_type, text_round_trips, value_round_trips};
use crate::syntax;

/// The spellings of true and false that PostgreSQL accepts.
const TRUE_WORDS: [&str; 5] = ["true", "t", "yes", "y", "on"];
const FALSE_WORDS: [&str; 5] = ["false", "f", "no", "n", "off"];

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

/// A column of the existing table.
#[derive(Debug, Clone)]
pub struct DeclaredColumn {
    pub name: String,
    /// The type in upper case.
    pub sql_type: String,
    /// An expression for the default value.
    pub default_sql: String,
    /// Whether the table computes this column, so that it cannot be inserted.
    pub is_generated: bool,
}

/// The inferred properties of a column in the file.
#[derive(Debug, Default, Clone)]
pub struct Column {
    pub name: String,
    pub kind: ColumnType,
    /// The column with this name in the existing table.
    pub declared: Option<DeclaredColumn>,
    /// Whether the target table already has this column, with an affinity other than TEXT. Such a column can store both
    /// numbers and other values.
    accepts_numbers: bool,
    /// Whether the target table declares this column for integers, reals or booleans.
    pub expects_numbers: bool,
    /// Whether the column is left out of the INSERT statements.
    pub is_skipped: bool,
    /// The decimal mark from which the numbers are converted, if they are not in SQLite's notation.
    pub decimal_mark: Option<DecimalMark>,
    /// Whether a formatted number in quotes, such as `"1,200.50"`, is a number. `None` until that has been decided.
    pub converts_quoted_numbers: Option<bool>,
    pub marks: MarkEvidence,
    /// The first unquoted cell that is not a number after its conversion.
    pub first_unquoted_text: Option<Example>,
    /// The first cell that is text because of its syntax. Recorded only if the column expects numbers.
    pub first_quoted_text: Option<Example>,
    /// Whether any cell has a value.
    pub has_values: bool,
    /// The first number that would be altered if SQLite stored it as a number, e.g. `9.50` in a CSV file, which reads
    /// back as `9.5`. A column that contains such a number is stored as TEXT, unless its scale is fixed.
    first_inexact_number: Option<String>,
    scale: Scale,
    /// The first integer that would lose precision in a REAL column.
    first_long_integer: Option<String>,
}

impl Column {
    /// Creates a column that has no cells yet. A column that is declared with a text type remains TEXT.
    pub fn new(name: &str, declared: &[DeclaredColumn]) -> Column {
        let declared = declared.iter().find(|column| column.name.eq_ignore_ascii_case(name));
        let sql_type = declared.map_or("", |column| &column.sql_type);
        // Apply SQLite's rules for determining whether a declared column type has TEXT affinity.
        let is_text = !sql_type.contains("INT") && ["CHAR", "CLOB", "TEXT"].iter().any(|word| sql_type.contains(word));
        Column {
            name: name.to_owned(),
            kind: if is_text { ColumnType::Text } else { ColumnType::Empty },
            declared: declared.cloned(),
            accepts_numbers: declared.is_some() && !is_text,
            expects_numbers: !is_text && is_number_type(sql_type),
            is_skipped: declared.is_some_and(|column| column.is_generated),
            ..Column::default()
        }
    }

    /// Returns the declared type in upper case, which is empty for a new column.
    pub fn declared_type(&self) -> &str {
        self.declared.as_ref().map_or("", |column| &column.sql_type)
    }

    /// Returns whether any cell is a number.
    pub fn has_numbers(&self) -> bool {
        self.scale != Scale::Unknown
    }

    /// Decides at the first formatted number in quotes whether it comes from a spreadsheet, or is an export's text.
    pub fn detect_quoted_numbers(&mut self, field: &Field<'_>, follows_text_marker: bool) {
        let is_undecided = self.expects_numbers && self.converts_quoted_numbers.is_none();
        if is_undecided && matches!(field, Field::Quoted(text) if is_formatted_number(text)) {
            self.converts_quoted_numbers = Some(!follows_text_marker);
        }
    }

    /// Replaces `field` with the value that it means in this column. `null` is the user's text for NULL.
    pub fn convert(&self, field: &mut Field<'_>, null: Option<&str>) {
        let text: &str = match field {
            Field::Untyped(text) | Field::Typed(CellValue::Text(text)) if null == Some(text) => {
                return *field = Field::Typed(CellValue::Null);
            }
            Field::Quoted(text) if null == Some(text) => return *field = Field::Typed(CellValue::Null),
            // SQLite would convert a plain number anyway, and would take `"1.200"` for 1.2.
            Field::Quoted(text)
                if self.expects_numbers && is_plain_number(text)
                    || self.converts_quoted_numbers == Some(true) && is_formatted_number(text) =>
            {
                *field = Field::Untyped((*text).into());
                return self.convert(field, null);
            }
            Field::Untyped(text) if self.expects_numbers || self.decimal_mark.is_some() => text,
            _ => return,
        };
        if let Some(number) = self.decimal_mark.and_then(|mark| mark.normalize(text.trim())) {
            return *field = Field::Untyped(number.into());
        }
        // Nearly all cells are numbers already.
        if !self.expects_numbers || matches!(text.as_bytes(), [b'0'..=b'9'] | [b'0'..=b'9' | b'-', .., b'0'..=b'9']) {
            return;
        }
        *field = match text.trim() {
            text if text.is_empty() || is_missing_marker(text) => Field::Typed(CellValue::Null),
            text if sql_syntax::is_one_of(text, &TRUE_WORDS) => Field::Typed(CellValue::Bool(true)),
            text if sql_syntax::is_one_of(text, &FALSE_WORDS) => Field::Typed(CellValue::Bool(false)),
            text => Field::Untyped(text.to_owned().into()),
        };
    }

    /// Records a converted cell, which is on `line`.
    pub fn infer_type_from_cell(&mut self, cell: &Field<'_>, line: u64) {
        self.has_values |= !matches!(cell, Field::Typed(CellValue::Null) | Field::Missing);
        let (kind, text, is_exact) = match cell {
            Field::Typed(CellValue::Null) | Field::Missing => return,
            Field::Untyped(text) if is_missing_marker(text) => return,
            // The JSON syntax already identifies this cell as a number, so only its value must be preserved, not its
            // formatting.
            Field::Typed(CellValue::Number(text)) => (
                numeric_type(text).unwrap_or(ColumnType::Real),
                *text,
                value_round_trips(text),
            ),
            Field::Untyped(text) => {
                let kind = numeric_type(text).unwrap_or(ColumnType::Text);
                self.record_notation(text, kind, line);
                (kind, &**text, kind != ColumnType::Text && text_round_trips(text))
            }
            Field::Quoted(text) => {
                if self.expects_numbers {
                    self.first_quoted_text.get_or_insert_with(|| Example::new(line, text));
                }
                (ColumnType::Text, "", true)
            }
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
        let exceeds_real = |number: i64| number.unsigned_abs() > EXACT_INTEGER_IN_REAL_MAX;
        if is_long && text.parse().is_ok_and(exceeds_real) {
            self.first_long_integer = Some(text.to_owned());
        }
    }

    fn record_notation(&mut self, text: &str, kind: ColumnType, line: u64) {
        if kind == ColumnType::Integer || self.marks.first_text.is_some() && !self.expects_numbers {
            return;
        }
        let is_plain = kind == ColumnType::Real || is_plain_number(text);
        self.marks.add(text, is_plain, line);
        if !is_plain {
            self.first_unquoted_text.get_or_insert_with(|| Example::new(line, text));
        }
    }

    /// Returns whether the column is stored as TEXT.
    pub fn is_text(&self) -> bool {
        matches!(self.kind, ColumnType::Text | ColumnType::Empty) || self.example_of_altered_number().is_some()
    }

    /// Returns whether `text` is inserted as a number. If the column also contains text or BLOBs, `text` is inserted as
    /// a number only if the column can store numbers and `round_trips` confirms that the conversion is lossless.
    pub fn is_number(&self, text: &str, round_trips: fn(&str) -> bool) -> bool {
        if self.is_text() || self.kind == ColumnType::Blob {
            let is_number = || numeric_type(text).is_some() || INFINITIES.contains(&text);
            return (self.accepts_numbers || self.kind == ColumnType::Blob) && is_number() && round_trips(text);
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
        let name = syntax::quote_identifier(&self.name);
        if let Some(Example { line, text }) = self.marks.first_text.as_ref().filter(|_| self.has_numbers()) {
            return Some(format!("{name} is TEXT because it has {text:?} on line {line}"));
        }
        let text = self.example_of_altered_number()?;
        let number = text.parse::<f64>().unwrap_or_default();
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
