//! `.import`: atomically inserts the rows of a file into a table.
//!
//! The file is read twice. The first pass checks it, and infers the column types. The second pass generates multi-row INSERT
//! statements, which are sent in one request if they fit. A larger file is loaded into a staging table, which is
//! renamed or copied into the target at the end. What fits depends on the memory of the nodes, so the shell sends
//! smaller requests after status 413. It never does so after another error, because the rows may have been inserted.
//!
//! ```text
//!  ImportFile ──scan──► ImportPlan ──► Batch ──► one request: CREATE TABLE, INSERT …
//!                                        └─► too large: several requests into a staging table
//! ```

mod batch;
mod column;
mod decimal_marks;
mod delimited;
mod dialect;
mod field;
mod json;
mod load;
mod numbers;
mod plan;
mod source;

use std::time::Instant;

use common::text::Encoding;
use sql_syntax::TokenKind;

use crate::client::upload::{ProgressCounter, ProgressUnit};
use crate::client::{ClientError, RequestTimeout};
use crate::output::OutputMode;
use crate::output::notation::DecimalMark;
use crate::output::renderer::LIST_SEPARATOR;
use crate::output::text::format_row_count;
use crate::shell::command_arguments::{reject_option, require_argument, split_first_word};
use crate::shell::import::column::{Column, DeclaredColumn};
use crate::shell::import::load::{BatchOutcome, Import, STAGING_TABLE_INFIX};
use crate::shell::import::plan::ImportPlan;
use crate::shell::import::source::{FileOptions, ImportFile};
use crate::shell::query::query_rows;
use crate::shell::session::Session;
use crate::syntax;

#[cfg(test)]
mod tests;

/// Runs `.import [OPTIONS] FILE TABLE [NULL]`. The optional third argument is the text that represents NULL in the file.
pub fn import_file(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let list_separator = (session.settings.mode == OutputMode::List).then(|| LIST_SEPARATOR.to_owned());
    let mut options = FileOptions {
        separator: session.settings.separators.column.clone().or(list_separator),
        ..FileOptions::default()
    };
    let argument = require_argument(parse_options(argument, &mut options)?, "a file and a table")?;
    reject_option(argument)?;
    let (path, rest) = split_first_word(argument);
    reject_option(rest)?;
    let (table, rest) = split_first_word(rest);
    let null = parse_options(rest, &mut options)?;
    // The text for NULL can start with one dash, as in `-inf`.
    if let Some(at) = null.find("--") {
        reject_option(&null[at..])?;
    }
    options.null = (!null.is_empty()).then(|| null.to_owned());
    let table = require_argument(&table, "the table to import into")?;
    session.check_input_is_not_script(&path)?;
    let declared = fetch_existing_columns(session, table)?;
    let column_names = Vec::from_iter(declared.iter().map(|column| column.name.as_str()));
    let mut source = ImportFile::new(&path, options, &column_names)?;
    // A user who is restricted to specific tables can neither read the schema nor set a PRAGMA.
    let staging_tables = match fetch_staging_tables(session, RequestTimeout::Default) {
        Err(ClientError::Request(_)) => None,
        tables => Some(tables?),
    };
    let is_for_table = |name: &&String| name.split(STAGING_TABLE_INFIX).next() == Some(table);
    for staging_table in staging_tables.iter().flatten().filter(is_for_table) {
        session.print(&staging_table_cleanup_hint(staging_table))?;
    }
    let started = Instant::now();
    let plan = ImportPlan::scan(&mut source, &declared)?;
    print_plan(session, &plan, table, declared.is_empty())?;
    let import = Import {
        source: &source,
        plan: &plan,
        counter: ProgressCounter::new(Some(plan.rows), ProgressUnit::Rows),
    };
    let outcome = if declared.is_empty() {
        import.import_in_one_request(session, table, Some(plan.create_table_sql(table)))?
    } else if plan.rows > 0 {
        // A row may reference a row that a later INSERT of the same import adds.
        let defers_keys = staging_tables.is_some() && references_itself(session, table)?;
        let setup = defers_keys.then(|| "PRAGMA defer_foreign_keys=ON".to_owned());
        import.import_in_one_request(session, table, setup)?
    } else {
        BatchOutcome::Inserted
    };
    if outcome == BatchOutcome::TooLarge {
        session.print("the file is too large for one write, so its rows are collected in a staging table first")?;
        import.import_through_staging_table(session, table, declared.is_empty())?;
    }
    session.schema.invalidate();
    let seconds = started.elapsed().as_secs_f64();
    let rate = plan.rows as f64 / seconds;
    session.print(&format!(
        "{} imported into {table} in {seconds:.1} s, {rate:.0} rows/s",
        format_row_count(plan.rows)
    ))
}

/// Parses the options at the start of `text`, and returns the text after them.
fn parse_options<'t>(mut text: &'t str, options: &mut FileOptions) -> Result<&'t str, ClientError> {
    loop {
        let (option, after_option) = split_first_word(text);
        let (value, after_value) = split_first_word(after_option);
        let invalid = |expected: &str| ClientError::Usage(format!("{option} must be followed by {expected}"));
        match (option.as_str(), value.as_str()) {
            ("--csv", _) => options.separator = Some(",".to_owned()),
            ("--encoding", label) => {
                let encoding = Encoding::for_label_no_replacement(label.as_bytes());
                options.encoding =
                    Some(encoding.ok_or_else(|| invalid("an encoding such as windows-1252 or shift_jis"))?);
            }
            ("--decimal-mark", "point") => options.decimal_mark = Some(DecimalMark::Point),
            ("--decimal-mark", "comma") => options.decimal_mark = Some(DecimalMark::Comma),
            ("--decimal-mark", _) => return Err(invalid("point or comma")),
            _ => return Ok(text),
        }
        text = if option == "--csv" { after_option } else { after_value };
    }
}

/// Returns the names of all staging tables. Such a table may belong to a running import or may have been left behind by
/// a shell that was killed; the two cases cannot be distinguished.
pub fn fetch_staging_tables(session: &Session, timeout: RequestTimeout) -> Result<Vec<String>, ClientError> {
    let query = format!(
        "SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE '%{STAGING_TABLE_INFIX}%' ORDER BY name"
    );
    let found = query_rows(&session.client, &query, timeout, None)?;
    Ok(found.into_iter().flatten().collect())
}

/// Returns a message that explains how to drop `staging_table`, one of the tables returned by [`fetch_staging_tables`].
pub fn staging_table_cleanup_hint(staging_table: &str) -> String {
    let name = syntax::quote_identifier(staging_table);
    format!("An interrupted import left a staging table. If the import is no longer running: DROP TABLE {name};")
}

/// Returns the table's columns. The list is empty if the table does not exist.
fn fetch_existing_columns(session: &Session, table: &str) -> Result<Vec<DeclaredColumn>, ClientError> {
    let query = format!(
        "SELECT name, upper(type), ifnull(dflt_value, 'NULL'), hidden IN (2, 3) FROM pragma_table_xinfo({})",
        syntax::quote_literal(table)
    );
    let found = query_rows(&session.client, &query, RequestTimeout::Default, None)?;
    let columns = found.into_iter().filter_map(|row| {
        let [name, sql_type, default, is_generated]: [String; 4] = row.try_into().ok()?;
        Some(DeclaredColumn {
            name,
            sql_type,
            default_sql: convert_default_to_expression(&default),
            is_generated: is_generated == "1",
        })
    });
    Ok(columns.collect())
}

/// Converts the text of a DEFAULT clause, in which a name such as `new` or `"new"` means a string.
fn convert_default_to_expression(default: &str) -> String {
    let constants = [
        "NULL",
        "TRUE",
        "FALSE",
        "CURRENT_DATE",
        "CURRENT_TIME",
        "CURRENT_TIMESTAMP",
    ];
    match Vec::from_iter(sql_syntax::lex(default))[..] {
        [token] if sql_syntax::is_one_of(token.text, &constants) => default.to_owned(),
        [token] if matches!(token.kind, TokenKind::Word | TokenKind::Quoted) => {
            syntax::quote_literal(&sql_syntax::unescape_name(token.text))
        }
        // The expression may end with a comment.
        _ => format!("{default}\n"),
    }
}

/// Returns whether `table` has a foreign key to itself.
fn references_itself(session: &Session, table: &str) -> Result<bool, ClientError> {
    let table = syntax::quote_literal(table);
    let query = format!("SELECT 1 FROM pragma_foreign_key_list({table}) WHERE \"table\" = {table} COLLATE NOCASE");
    Ok(!query_rows(&session.client, &query, RequestTimeout::Default, None)?.is_empty())
}

/// Prints the row count and the columns. If `is_new` is true (the import creates the table), also explains why
/// any column that looks numeric is stored as TEXT.
fn print_plan(session: &Session, plan: &ImportPlan, table: &str, is_new: bool) -> Result<(), ClientError> {
    let what = if is_new { "new table" } else { "existing table" };
    let describe = |column: &Column| match column.declared_type() {
        _ if is_new => column.definition(),
        "" => syntax::quote_identifier(&column.name),
        sql_type => format!("{} {sql_type}", syntax::quote_identifier(&column.name)),
    };
    let columns = Vec::from_iter(plan.inserted_columns().map(describe));
    session.print(&format!(
        "importing {} into the {what} {table}({})",
        format_row_count(plan.rows),
        columns.join(", ")
    ))?;
    plan.notes.iter().try_for_each(|note| session.print(note))?;
    let declared = plan.columns.iter().filter_map(|column| column.declared.as_ref());
    for column in declared.filter(|column| column.is_generated) {
        let name = syntax::quote_identifier(&column.name);
        session.print(&format!(
            "{name} is a generated column, so its values in the file are ignored"
        ))?;
    }
    if is_new {
        for hint in plan.columns.iter().filter_map(|column| column.type_hint()) {
            session.print(&hint)?;
        }
    }
    Ok(())
}
