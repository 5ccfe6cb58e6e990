//! Caches the names of tables and columns, for tab completion and for suggestions after an error.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use sql_syntax::{TokenKind, lex};

use crate::client::{ApiClient, ClientError, RequestTimeout};
use crate::shell::query::{query_rows, query_rows_ignoring_errors};
use crate::syntax::quote_literal;

#[cfg(test)]
mod tests;

/// How long table and column names are cached. The cache must expire, because other clients can change the schema.
const SCHEMA_CACHE_TTL: Duration = Duration::from_secs(10);

/// A query that lists all tables with their columns, and all views and virtual tables without. A view that does not
/// compile, or a table whose module is missing, would otherwise fail the whole query.
const SCHEMA_QUERY: &str = "SELECT m.name, c.name FROM sqlite_master m \
    LEFT JOIN pragma_table_info(CASE WHEN m.sql LIKE 'CREATE TABLE%' THEN m.name END) c \
    WHERE m.type IN ('table', 'view') AND m.name NOT LIKE 'sqlite_%' ORDER BY m.name, c.cid";

/// Tables and views with their columns.
#[derive(Debug, Default)]
pub struct SchemaNames(pub Vec<(String, Vec<String>)>);

impl SchemaNames {
    /// Returns the names of tables and views.
    pub fn tables(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(table, _)| table.as_str())
    }

    /// Returns the column names of `table`, or no names if the table is unknown.
    pub fn columns(&self, table: &str) -> impl Iterator<Item = &str> {
        let found = self.0.iter().find(|(name, _)| name.eq_ignore_ascii_case(table));
        found
            .into_iter()
            .flat_map(|(_, columns)| columns.iter().map(String::as_str))
    }

    /// Returns the columns of the tables that `statement` names, or of all tables if it names none.
    pub fn columns_for_statement(&self, statement: &str) -> impl Iterator<Item = &str> {
        let words: Vec<&str> = lex(statement)
            .filter(|token| matches!(token.kind, TokenKind::Word | TokenKind::Quoted))
            .map(|token| token.text.trim_matches(|c| "\"`[]".contains(c)))
            .collect();
        let is_named = move |table: &str| words.iter().any(|word| word.eq_ignore_ascii_case(table));
        let has_any = self.tables().any(&is_named);
        let tables = self.0.iter().filter(move |(table, _)| !has_any || is_named(table));
        tables.flat_map(|(_, columns)| columns.iter().map(String::as_str))
    }
}

/// A short-lived cache of table and column names, for completion and suggestions.
pub struct SchemaCache {
    client: Rc<ApiClient>,
    cached: RefCell<Option<(Instant, Rc<SchemaNames>)>>,
}

impl SchemaCache {
    /// Creates an empty cache.
    pub fn new(client: Rc<ApiClient>) -> SchemaCache {
        SchemaCache {
            client,
            cached: RefCell::new(None),
        }
    }

    /// Clears the cache. Call this after a statement that may have changed the schema.
    pub fn invalidate(&self) {
        *self.cached.borrow_mut() = None;
    }

    /// Returns the cached table and column names, and fetches them first if the cache is empty or has expired. The
    /// result is empty if the query fails or the server does not respond promptly. A failure is not cached.
    pub fn load_names(&self) -> Rc<SchemaNames> {
        if let Some((fetched_at, names)) = &*self.cached.borrow()
            && fetched_at.elapsed() < SCHEMA_CACHE_TTL
        {
            return Rc::clone(names);
        }
        let Ok(names) = self.fetch_names() else {
            return Rc::default();
        };
        let names = Rc::new(names);
        *self.cached.borrow_mut() = Some((Instant::now(), Rc::clone(&names)));
        names
    }

    fn fetch_names(&self) -> Result<SchemaNames, ClientError> {
        let mut rows = query_rows(&self.client, SCHEMA_QUERY, RequestTimeout::Short, None)?;
        let mut queries = Vec::new();
        for row in &rows {
            if let [table, column] = &row[..]
                && column.is_empty()
            {
                let table = quote_literal(table);
                queries.push(format!("SELECT {table}, name FROM pragma_table_info({table})"));
            }
        }
        if !queries.is_empty() {
            let queries = Vec::from_iter(queries.iter().map(String::as_str));
            rows.extend(query_rows_ignoring_errors(&self.client, &queries)?);
        }
        let mut tables = BTreeMap::<String, Vec<String>>::new();
        for mut row in rows {
            let column = row.pop().filter(|column| !column.is_empty());
            tables.entry(row.pop().unwrap_or_default()).or_default().extend(column);
        }
        Ok(SchemaNames(tables.into_iter().collect()))
    }
}
