//! Determines whether the numbers in each column have decimal points or decimal commas.
//!
//! Most columns show it themselves: `4,75` and `4.75` each have only one reading. But `1.200` is 1.2 in English and 1200 in
//! German, so a column that has only such numbers depends on the other columns and on the file's separator.

use crate::output::notation::DecimalMark;

/// A cell that a message can quote.
#[derive(Debug, Clone)]
pub struct Example {
    pub line: u64,
    pub text: String,
}

impl Example {
    pub fn new(line: u64, text: &str) -> Example {
        let text = text.to_owned();
        Example { line, text }
    }
}

/// What the unquoted cells of a column show about its decimal mark.
#[derive(Debug, Default, Clone)]
pub struct MarkEvidence {
    /// The first number that contains a point, a comma or a grouping space.
    first_marked_number: Option<Example>,
    /// The first cell that is no number in any notation.
    pub first_text: Option<Example>,
    /// Whether a number is valid only with a decimal point, or only with a decimal comma.
    needs_point: bool,
    needs_comma: bool,
    /// Whether a number is not in SQLite's notation.
    has_formatted_number: bool,
    /// Whether an ambiguous number ends with a zero, which programs omit from a fraction.
    has_trailing_zero: bool,
}

/// How the numbers of a column are read.
#[derive(Debug, Clone)]
pub enum Notation {
    /// The numbers are in SQLite's notation.
    Plain,
    /// The numbers are read in SQLite's notation, although the example could be a whole number with a grouping point.
    AssumedPlain(Example),
    /// The numbers must be converted.
    Formatted(DecimalMark),
    /// The example has two plausible values.
    Ambiguous(Example),
}

/// What all columns of a file show about the decimal mark.
#[derive(Clone, Copy)]
pub struct FileEvidence {
    has_points: bool,
    has_commas: bool,
    /// Spreadsheets separate fields with semicolons in the locales that have decimal commas.
    has_semicolons: bool,
}

impl FileEvidence {
    pub fn collect<'c>(columns: impl Iterator<Item = &'c MarkEvidence> + Clone, separator: u8) -> FileEvidence {
        let mut numeric = columns.filter(|column| column.first_text.is_none());
        FileEvidence {
            has_points: numeric.clone().any(|column| column.needs_point),
            has_commas: numeric.any(|column| column.needs_comma),
            has_semicolons: separator == b';',
        }
    }
}

impl MarkEvidence {
    /// Records a cell that is not an integer. `is_plain` is true if it is a number in SQLite's notation.
    pub fn add(&mut self, text: &str, is_plain: bool, line: u64) {
        if is_plain && self.needs_point {
            return;
        }
        let example = || Example::new(line, text);
        match (DecimalMark::Point.normalize(text), DecimalMark::Comma.normalize(text)) {
            (None, None) => {
                self.first_text.get_or_insert_with(example);
                return;
            }
            (Some(_), None) => self.needs_point = true,
            (None, Some(_)) => self.needs_comma = true,
            (Some(point), Some(comma)) if point == comma && is_plain => return,
            (Some(_), Some(_)) => self.has_trailing_zero |= text.ends_with('0'),
        }
        self.has_formatted_number |= !is_plain;
        self.first_marked_number.get_or_insert_with(example);
    }

    /// Chooses the column's notation. `chosen` is the user's choice, and `is_integer` is true for an integer column.
    pub fn choose_notation(&self, chosen: Option<DecimalMark>, file: FileEvidence, is_integer: bool) -> Notation {
        let Some(example) = &self.first_marked_number else {
            return Notation::Plain;
        };
        let doubts = [file.has_semicolons, is_integer, self.has_trailing_zero];
        let is_doubtful = self.has_formatted_number || doubts.into_iter().filter(|doubt| *doubt).count() >= 2;
        let mark = match (chosen, file.has_points, file.has_commas) {
            (Some(mark), ..) => mark,
            _ if self.needs_point => DecimalMark::Point,
            _ if self.needs_comma => DecimalMark::Comma,
            (None, true, false) => DecimalMark::Point,
            // With another separator, a column such as `1,2` may contain lists.
            (None, false, true) if file.has_semicolons => DecimalMark::Comma,
            // An export with semicolons must still import exactly.
            (None, false, false) if !is_doubtful && file.has_semicolons => {
                return Notation::AssumedPlain(example.clone());
            }
            (None, false, false) if !is_doubtful => DecimalMark::Point,
            _ => return Notation::Ambiguous(example.clone()),
        };
        match mark {
            DecimalMark::Point if !self.has_formatted_number => Notation::Plain,
            mark => Notation::Formatted(mark),
        }
    }
}
