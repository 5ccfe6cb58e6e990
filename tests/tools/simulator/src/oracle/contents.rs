//! Reads a database's full content through SQL: its schema, its settings, the result of `integrity_check`, and the
//! rows of every table, including the shadow tables in which virtual tables store their data. Of the layout of an
//! FTS5 index, only the row with its totals is read.
//!
//! The same plain SELECTs run on the reference database and on a node, so the comparison does not depend on Quorlite's
//! content hash being correct.

use protocol::request::Row;

/// A function that runs a query and returns its rows. All queries in one comparison must see the same database state.
pub type QueryFn<'a> = &'a mut dyn FnMut(&str) -> Result<Vec<Row>, String>;

/// The content of a database, as pairs of a query and its rows.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DatabaseContents(Vec<(String, Vec<Row>)>);

const SCHEMA_SQL: &str = "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' \
                      AND tbl_name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' ORDER BY type, name";
const LIST_TABLES_SQL: &str = "SELECT name, wr FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'shadow', 'virtual') \
                      AND name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' AND name NOT IN ('sqlite_schema') ORDER BY name";
/// Checks each table separately and sorts the problems, because SQLite's order of tables depends on their number.
pub const INTEGRITY_SQL: &str = "SELECT t.name, c.* FROM pragma_table_list AS t, pragma_integrity_check(t.name) AS c \
     WHERE t.schema = 'main' AND t.type = 'table' AND t.name NOT LIKE 'sqlite%' AND c.integrity_check <> 'ok' \
     ORDER BY 1, 2";
const SETTINGS_PRAGMAS: &[&str] = &["PRAGMA user_version", "PRAGMA application_id"];

impl DatabaseContents {
    /// Reads the full content using `query`.
    pub fn read(query: QueryFn<'_>) -> Result<DatabaseContents, String> {
        let mut contents = DatabaseContents::default();
        for sql in SETTINGS_PRAGMAS.iter().chain([&SCHEMA_SQL]) {
            contents.add_query_result(query, sql)?;
        }
        for table in query(LIST_TABLES_SQL)? {
            let table_name = format_cell(&table, 0);
            let name = table_name.replace('"', "\"\"");
            let sql = match format_cell(&table, 1).as_str() {
                // Sort the statistics tables by content. The order in which ANALYZE writes their rows depends on the
                // number of tables, and Quorlite's system tables change that number.
                _ if name == "sqlite_stat1" => "SELECT * FROM sqlite_stat1 ORDER BY 1, 2, 3".to_owned(),
                _ if name == "sqlite_stat4" => "SELECT * FROM sqlite_stat4 ORDER BY 1, 2, 3, 4, 5, 6".to_owned(),
                // No other generated table has one of these suffixes.
                _ if name.ends_with("_idx") => continue,
                _ if name.ends_with("_data") => format!("SELECT * FROM \"{name}\" WHERE id = 1"),
                "1" => format!(
                    "SELECT * FROM \"{name}\" ORDER BY {}",
                    primary_key_order(query, &table_name)?
                ),
                _ => format!("SELECT rowid, * FROM \"{name}\" NOT INDEXED ORDER BY rowid"),
            };
            contents.add_query_result(query, &sql)?;
        }
        contents.add_query_result(query, INTEGRITY_SQL)?;
        Ok(contents)
    }

    fn add_query_result(&mut self, query: QueryFn<'_>, sql: &str) -> Result<(), String> {
        let rows = query(sql).map_err(|error| format!("{sql}: {error}"))?;
        self.0.push((sql.to_owned(), rows));
        Ok(())
    }

    /// Describes the first difference from `expected`, or returns `None` if the contents are equal.
    pub fn describe_difference(&self, expected: &DatabaseContents) -> Option<String> {
        for position in 0..self.0.len().max(expected.0.len()) {
            let actual_query = self.0.get(position);
            let expected_query = expected.0.get(position);
            if actual_query == expected_query {
                continue;
            }
            let (Some((sql, rows)), Some((expected_sql, expected_rows))) = (actual_query, expected_query) else {
                return Some(format!(
                    "the node's content includes the query {:?}, but plain SQLite's includes {:?}",
                    actual_query.map(|it| &it.0),
                    expected_query.map(|it| &it.0)
                ));
            };
            if sql != expected_sql {
                return Some(format!(
                    "the node's content includes the query `{sql}`, but plain SQLite's includes `{expected_sql}`"
                ));
            }
            let row = (0..).find(|row| rows.get(*row) != expected_rows.get(*row))?;
            let describe = |row: Option<&Row>| row.map_or("no row".to_owned(), format_row);
            return Some(format!(
                "`{sql}`, row {row} of {}: got {}, but plain SQLite returned {}",
                rows.len(),
                describe(rows.get(row)),
                describe(expected_rows.get(row))
            ));
        }
        None
    }
}

/// Returns the ORDER BY terms that sort a WITHOUT ROWID table by its primary key.
///
/// NOT INDEXED is not enough to make the row order deterministic: SQLite may scan any covering index, depending on the
/// statistics that the connection last read. Keys that differ under their declared collation also differ under BINARY,
/// so no two rows compare as equal.
fn primary_key_order(query: QueryFn<'_>, table: &str) -> Result<String, String> {
    let literal = table.replace('\'', "''");
    let columns = query(&format!(
        "SELECT name FROM pragma_table_info('{literal}') WHERE pk > 0 ORDER BY pk"
    ))?;
    let terms: Vec<String> = columns
        .iter()
        .map(|column| format!("\"{}\" COLLATE BINARY", format_cell(column, 0).replace('"', "\"\"")))
        .collect();
    Ok(terms.join(", "))
}

/// Formats a row on one line.
pub fn format_row(row: &Row) -> String {
    let cells: Vec<String> = (0..row.cells.len()).map(|column| format_cell(row, column)).collect();
    format!("({})", cells.join(", "))
}

fn format_cell(row: &Row, column: usize) -> String {
    use protocol::request::Value;
    match row.cells.get(column).and_then(|cell| cell.value.as_ref()) {
        None => "NULL".to_owned(),
        Some(Value::Integer(value)) => value.to_string(),
        Some(Value::Real(value)) => format!("{value:?}"),
        Some(Value::Text(value)) => value.clone(),
        Some(Value::InvalidText(value)) => format!("{value:?}"),
        Some(Value::Blob(value)) => {
            let digits: String = value.iter().map(|byte| format!("{byte:02X}")).collect();
            format!("x'{digits}'")
        }
    }
}
