//! Parses `ALTER COLUMN … TO`, and edits a column's definition in the text of a CREATE TABLE statement.
//!
//! Nothing here decides whether a change is safe. SQLite parses the edited text and reports what it means.

use std::ops::Range;

#[cfg(test)]
mod tests;

/// A parsed ALTER COLUMN statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AlterColumn<'q> {
    pub(super) schema: Option<String>,
    pub(super) table: String,
    pub(super) column: String,
    /// The new definition, which begins with the column's name.
    pub(super) definition: &'q str,
}

impl<'q> AlterColumn<'q> {
    /// Parses the first statement of `text`, and also returns the remaining SQL. Returns `None` unless the statement is
    /// ALTER COLUMN.
    pub(crate) fn parse(text: &'q str) -> Option<(Self, &'q str)> {
        let mut words = sql_syntax::tokenize(text);
        if !(words.accept_keyword("ALTER") && words.accept_keyword("TABLE")) {
            return None;
        }
        let mut schema = None;
        let mut table = words.next()?;
        if words.accept(".") {
            schema = Some(table);
            table = words.next()?;
        }
        if !words.accept_keyword("ALTER") {
            return None;
        }
        words.accept_keyword("COLUMN");
        let column = words.next()?;
        if !words.accept_keyword("TO") {
            return None;
        }
        let definition = words.rest().trim_end_matches('\0');
        let items = split_list(definition, 0)?;
        let [item] = items.items.as_slice() else { return None };
        let rest = &definition[items.end..];
        let change = Self {
            schema: schema.map(parse_identifier),
            table: parse_identifier(table),
            column: parse_identifier(column),
            definition: &definition[item.clone()],
        };
        (!rest.starts_with(')')).then_some((change, &words.rest()[items.end..]))
    }

    /// Returns whether the new definition begins with another name than the column's.
    pub(super) fn renames_column(&self) -> bool {
        let name = sql_syntax::tokenize(self.definition).next().unwrap_or_default();
        !parse_identifier(name).eq_ignore_ascii_case(&self.column)
    }
}

/// A CREATE TABLE statement, split around the definition of one column.
pub(super) struct ColumnText<'t> {
    before: &'t str,
    pub(super) definition: &'t str,
    after: &'t str,
}

impl<'t> ColumnText<'t> {
    /// Finds the column at `position`, counting from 0, in `table_sql`.
    pub(super) fn find(table_sql: &'t str, position: usize) -> Option<Self> {
        let mut words = sql_syntax::tokenize(table_sql);
        words.find(|word| *word == "(")?;
        let list = split_list(table_sql, table_sql.len() - words.rest().len())?;
        let range = list.items.get(position)?;
        Some(Self {
            before: &table_sql[..range.start],
            definition: &table_sql[range.clone()],
            after: &table_sql[range.end..],
        })
    }

    /// Returns the CREATE TABLE statement with `definition` in place of the column's definition.
    pub(super) fn replace(&self, definition: &str) -> String {
        [self.before, definition, self.after].concat()
    }
}

/// Returns the name that a possibly quoted token denotes, e.g. `a"b` for `"a""b"`.
fn parse_identifier(token: &str) -> String {
    let inner = token.get(1..token.len().saturating_sub(1)).unwrap_or_default();
    match token.get(..1) {
        Some("[") => inner.to_owned(),
        Some(quote @ ("\"" | "'" | "`")) => inner.replace(&quote.repeat(2), quote),
        _ => token.to_owned(),
    }
}

/// The byte ranges of the items in a comma-separated list.
struct ListItems {
    items: Vec<Range<usize>>,
    /// The byte offset at which the list ends: at a closing parenthesis, after a semicolon, or at the end of the text.
    end: usize,
}

/// Splits `text`, starting at `start`, on commas outside parentheses. Returns `None` if an item is empty or a
/// parenthesis is unclosed.
fn split_list(text: &str, start: usize) -> Option<ListItems> {
    let mut words = sql_syntax::tokenize(&text[start..]);
    let mut items = Vec::new();
    let mut item: Option<Range<usize>> = None;
    let mut depth = 0_usize;
    loop {
        let at = text.len() - words.rest().len();
        let word = words.next();
        match word {
            None if depth > 0 => return None,
            None | Some(")" | "," | ";") if depth == 0 => {
                items.push(item.take()?);
                if word != Some(",") {
                    let end = if word == Some(";") { at + 1 } else { at };
                    return Some(ListItems { items, end });
                }
            }
            None => return None,
            Some(word) => {
                match word {
                    "(" => depth += 1,
                    ")" => depth -= 1,
                    _ => {}
                }
                let begin = item.map_or(at, |item| item.start);
                item = Some(begin..at + word.len());
            }
        }
    }
}
