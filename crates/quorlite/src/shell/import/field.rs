//! A value in an imported file.

use std::borrow::Cow;

use crate::results::CellValue;

/// A field of a row.
#[derive(Debug)]
pub enum Field<'t> {
    /// A CSV or TSV field that may be text, a number or a placeholder for a missing value.
    Untyped(Cow<'t, str>),
    /// A CSV or TSV field whose quotes mark it as text.
    Quoted(&'t str),
    /// A value whose type is evident from the file's syntax.
    Typed(CellValue<'t>),
    /// A key that a JSON object does not have. The column's default applies.
    Missing,
}
