//! Turns the rows of a file into the INSERT statements of a request.

use crate::client::ClientError;
use crate::client::upload::ProgressCounter;
use crate::results::CellValue;
use crate::shell::import::field::Field;
use crate::shell::import::numbers::{text_round_trips, value_round_trips};
use crate::shell::import::plan::ImportPlan;
use crate::shell::import::source::RowReader;
use crate::syntax;

/// The table that a batch inserts into: either the user's table or a staging table.
pub struct TargetTable<'a> {
    pub name: &'a str,
    pub plan: &'a ImportPlan,
    /// A statement that precedes the INSERT statements of the next batch, such as CREATE TABLE.
    pub setup: Option<String>,
}

/// The INSERT statements for one request.
pub struct Batch {
    /// The request body.
    pub json: Vec<u8>,
    pub rows: u64,
}

/// A batch ends with the row that reaches either limit.
#[derive(Clone, Copy)]
pub struct BatchLimit {
    pub bytes: usize,
    pub rows: u64,
}

impl Batch {
    /// Reads rows and builds INSERT statements until the request reaches `limit`. If `split_chunk` is
    /// given, the INSERT with that index is replaced with one INSERT per row, so that an error can be traced to its
    /// row.
    pub fn from_rows(
        table: &TargetTable<'_>,
        rows: &mut RowReader,
        limit: BatchLimit,
        split_chunk: Option<usize>,
        counter: &ProgressCounter,
    ) -> Result<Batch, ClientError> {
        let plan = table.plan;
        let mut names: Vec<String> = plan.columns.iter().map(|column| column.name.clone()).collect();
        let mut json = vec![b'['];
        if let Some(setup) = &table.setup {
            push_json_string(setup, &mut json);
        }
        let mut statement = InsertBuilder::new(table);
        let mut count = 0;
        while let Some(mut row) = rows.next_row(&mut names)? {
            statement.add_row(plan, &mut row.fields);
            let chunk = count / plan.rows_per_statement();
            count += 1;
            let is_full = count % plan.rows_per_statement() == 0;
            if is_full || split_chunk == Some(chunk) {
                statement.flush_statement(&mut json);
            }
            if is_full {
                counter.add(plan.rows_per_statement() as u64);
            }
            if json.len() + statement.text.len() >= limit.bytes || count as u64 >= limit.rows {
                break;
            }
        }
        counter.add((count % plan.rows_per_statement()) as u64);
        statement.flush_statement(&mut json);
        json.push(b']');
        Ok(Batch {
            json,
            rows: count as u64,
        })
    }
}

/// Builds a multi-row statement such as `INSERT INTO t(a,b) VALUES(1,'x'),(2,'y')`. The values are written as literals,
/// because the server processes literals about twice as fast as bound parameters.
struct InsertBuilder {
    insert: String,
    text: String,
}

impl InsertBuilder {
    fn new(table: &TargetTable<'_>) -> InsertBuilder {
        let name = syntax::quote_identifier(table.name);
        InsertBuilder {
            insert: format!("INSERT INTO {name}({}) VALUES(", table.plan.column_list()),
            text: String::new(),
        }
    }

    fn add_row(&mut self, plan: &ImportPlan, fields: &mut [Field<'_>]) {
        self.text
            .push_str(if self.text.is_empty() { &self.insert } else { ",(" });
        let start = self.text.len();
        for (column, field) in plan.columns.iter().zip(fields).filter(|(column, _)| !column.is_skipped) {
            if self.text.len() > start {
                self.text.push(',');
            }
            column.convert(field, plan.null.as_deref());
            match &*field {
                Field::Missing => self
                    .text
                    .push_str(column.declared.as_ref().map_or("NULL", |it| &it.default_sql)),
                Field::Untyped(text) if column.is_missing_value(text) => self.text.push_str("NULL"),
                Field::Untyped(text) if column.is_number(text, text_round_trips) => self.text.push_str(text),
                Field::Typed(CellValue::Number(text)) if column.is_number(text, value_round_trips) => {
                    self.text.push_str(text);
                }
                Field::Untyped(text) | Field::Typed(CellValue::Text(text)) => push_literal(text, &mut self.text),
                Field::Quoted(text) | Field::Typed(CellValue::Number(text)) => push_literal(text, &mut self.text),
                Field::Typed(cell) => self.text.push_str(&cell.to_sql()),
            }
        }
        self.text.push(')');
    }

    fn flush_statement(&mut self, json: &mut Vec<u8>) {
        if self.text.is_empty() {
            return;
        }
        if json.len() > 1 {
            json.push(b',');
        }
        push_json_string(&self.text, json);
        self.text.clear();
    }
}

/// Appends `text` as a SQL literal. Most text needs no escaping, and therefore no allocation.
fn push_literal(text: &str, sql: &mut String) {
    match memchr::memchr3(b'\'', b'\r', b'\0', text.as_bytes()) {
        None => sql.extend(["'", text, "'"]),
        Some(_) => sql.push_str(&syntax::quote_literal(text)),
    }
}

/// Appends `text` as a JSON string.
fn push_json_string(text: &str, json: &mut Vec<u8>) {
    let quoted = serde_json::to_writer(json, text);
    debug_assert!(quoted.is_ok(), "writing a string to memory cannot fail");
}
