//! Quotes SQL identifiers.

/// Quotes `name` as a SQL identifier.
pub(crate) fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
