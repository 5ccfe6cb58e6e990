//! Converts rows to the statements that store them, unchanged, in the target.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::rc::Rc;

use anyhow::{Result, bail};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use crate::results::CellValue;
use crate::sync::tables::{Selection, Table};
use crate::syntax::{quote_identifier, quote_literal};

/// The most parameters in a statement with several rows. A node caches only short statements.
const PARAMETERS_MAX: usize = 500;

/// What a node counts for each parameter and for each statement of a write, besides their content.
const PARAMETER_BYTES: usize = 32;
const STATEMENT_BYTES: usize = 128;

/// A value in the form in which it reaches the target unchanged.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Operand {
    /// JSON, which is bound to a parameter.
    Parameter(String),
    /// SQL, for a value that a parameter cannot express.
    Literal(String),
}

impl From<&CellValue<'_>> for Operand {
    fn from(value: &CellValue<'_>) -> Self {
        match value {
            CellValue::Number(infinity) if infinity.ends_with("e+999") => Self::Literal((*infinity).to_owned()),
            // A node would bind a BLOB instead.
            CellValue::Text(text) if matches!(text.trim_start().get(..2), Some("x'" | "X'")) => {
                Self::Literal(quote_literal(text))
            }
            CellValue::Blob(bytes) => Self::Parameter(format!("\"x'{}'\"", hex::encode(bytes))),
            value => Self::Parameter(value.to_json().into_owned()),
        }
    }
}

impl Operand {
    pub fn as_str(&self) -> &str {
        let (Self::Parameter(text) | Self::Literal(text)) = self;
        text
    }

    fn from_feed(value: &RawValue) -> serde_json::Result<Self> {
        #[derive(Deserialize)]
        struct InvalidText {
            text: Vec<u8>,
        }
        if value.get().starts_with('{') {
            let InvalidText { text } = serde_json::from_str(value.get())?;
            return Ok(Self::Literal(format!("CAST(x'{}' AS TEXT)", hex::encode(text))));
        }
        CellValue::parse(value.get()).map(|value| Self::from(&value))
    }
}

/// A row of the source, with the columns that its table had at the time.
pub struct Row<'r> {
    columns: Vec<&'r str>,
    pub values: Vec<Operand>,
    pub key: Vec<Operand>,
}

impl<'r> Row<'r> {
    pub fn new(table: &Table, values: impl Iterator<Item = (&'r str, Operand)>) -> Result<Self> {
        let (columns, values): (Vec<_>, Vec<_>) = values.filter(|(column, _)| !table.is_generated(column)).unzip();
        let mut key = Vec::new();
        for column in &table.key {
            match columns.iter().position(|name| name.eq_ignore_ascii_case(column)) {
                Some(at) if values[at].as_str() != "null" => key.push(values[at].clone()),
                _ => bail!(
                    "a row of the source's table {} has no value in the key column {column}",
                    table.name
                ),
            }
        }
        Ok(Self { columns, values, key })
    }

    pub fn from_feed(table: &Table, values: Option<&'r BTreeMap<String, &RawValue>>) -> Result<Option<Self>> {
        let Some(values) = values else { return Ok(None) };
        let parse = |(column, value): (&'r String, &&RawValue)| Ok((column.as_str(), Operand::from_feed(value)?));
        if let Some(column) = values.keys().find(|column| table.is_outdated(column))
            && !table.is_covered_by(&Vec::from_iter(values.keys().map(String::as_str)))
        {
            bail!(
                "an earlier change of {} has the column {column}, which may have been renamed; add it to the target's table",
                table.name
            );
        }
        let kept = values.iter().filter(|(column, _)| !table.is_outdated(column));
        let values: serde_json::Result<Vec<_>> = kept.map(parse).collect();
        Self::new(table, values?.into_iter()).map(Some)
    }

    /// Returns a number that identifies the row, and needs less memory than its key.
    pub fn hash_key(&self, table_index: usize) -> u64 {
        let mut hasher = DefaultHasher::new();
        (table_index, &self.key).hash(&mut hasher);
        hasher.finish()
    }

    /// Returns the key in a form that is the same for `'a'` and `'A'` if the source does not distinguish them.
    pub fn fold_key(&self, table: &Table) -> Vec<String> {
        let fold = |(column, value): (&String, &Operand)| {
            if table.nocase_key.contains(column) {
                value.as_str().to_ascii_lowercase()
            } else {
                value.as_str().to_owned()
            }
        };
        table.key.iter().zip(&self.key).map(fold).collect()
    }
}

/// What to do with a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Fails if the key exists.
    Insert,
    /// Keeps the target's row if the key exists.
    InsertIfMissing,
    /// Overwrites the target's row if the key exists.
    Upsert,
    /// Overwrites the row that has all of the previous values. Fails if there is no such row.
    UpdateExact,
    /// Like `UpdateExact`, but does nothing if there is no such row.
    UpdateIfExact,
    /// Deletes the row with this key, if it exists.
    Delete,
    /// Deletes the row that has all of the values. Fails if there is no such row.
    DeleteExact,
}

impl Action {
    /// Returns how a copy stores a row whose key may belong to another row in the target.
    pub fn for_copy(selection: &Selection) -> Self {
        if selection.overwrites {
            Self::Upsert
        } else {
            Self::InsertIfMissing
        }
    }
}

/// The SQL that surrounds the rows of a statement.
struct Template {
    table_index: usize,
    action: Action,
    columns: Vec<String>,
    head: String,
    tail: String,
}

/// A row that is ready to be sent.
pub struct Change {
    template: Rc<Template>,
    sql: String,
    /// The parameters in JSON, each followed by a comma.
    parameters: String,
    parameter_count: usize,
    /// How much the change adds to the size of a write.
    pub bytes: usize,
}

impl Change {
    /// Sets `bytes` for a change that follows `previous`.
    pub fn estimate_bytes(&mut self, previous: Option<&Self>) {
        self.bytes = self.sql.len() + self.parameters.len() + self.parameter_count * PARAMETER_BYTES;
        if !previous.is_some_and(|previous| previous.shares_statement(self)) {
            self.bytes += self.template.head.len() + self.template.tail.len() + STATEMENT_BYTES;
        }
    }

    fn shares_statement(&self, next: &Self) -> bool {
        let exact_actions = [Action::UpdateExact, Action::UpdateIfExact, Action::DeleteExact];
        Rc::ptr_eq(&self.template, &next.template) && !exact_actions.contains(&self.template.action)
    }

    fn push_tuple<'v>(&mut self, values: impl Iterator<Item = &'v Operand>) {
        for (position, value) in values.enumerate() {
            self.sql.push(if position == 0 { '(' } else { ',' });
            match value {
                Operand::Literal(sql) => self.sql.push_str(sql),
                Operand::Parameter(json) => {
                    self.sql.push('?');
                    self.parameters.extend([json, ","]);
                    self.parameter_count += 1;
                }
            }
        }
        self.sql.push(')');
    }
}

/// Creates the [`Change`]s for one [`Selection`].
pub struct ChangeBuilder<'s> {
    selection: &'s Selection,
    source_name: Option<Operand>,
    templates: Vec<Rc<Template>>,
}

impl<'s> ChangeBuilder<'s> {
    pub fn new(selection: &'s Selection) -> Self {
        let to_operand = |(_, name): &(_, String)| Operand::from(&CellValue::Text(name.into()));
        Self {
            selection,
            source_name: selection.source_column.as_ref().map(to_operand),
            templates: Vec::new(),
        }
    }

    /// Only [`Action::UpdateExact`] and [`Action::UpdateIfExact`] use the row's `previous` values.
    pub fn build(&mut self, table_index: usize, action: Action, row: &Row<'_>, previous: &[Operand]) -> Change {
        let mut change = Change {
            template: self.find_template(table_index, action, row),
            sql: String::new(),
            parameters: String::new(),
            parameter_count: 0,
            bytes: 0,
        };
        let is_key_only = action == Action::Delete;
        let values = if is_key_only { &row.key } else { &row.values };
        change.push_tuple(self.source_name.iter().chain(values));
        if matches!(action, Action::UpdateExact | Action::UpdateIfExact) {
            change.sql += &format!(" WHERE ({}) IS ", self.format_columns(row));
            change.push_tuple(self.source_name.iter().chain(previous));
        }
        change
    }

    fn format_columns(&self, row: &Row<'_>) -> String {
        let source_column = self.selection.source_column.iter().map(|(column, _)| column.as_str());
        join_names(source_column.chain(row.columns.iter().copied()))
    }

    fn find_template(&mut self, table_index: usize, action: Action, row: &Row<'_>) -> Rc<Template> {
        let columns = || row.columns.iter().copied();
        let is_match = |it: &&Rc<Template>| {
            it.table_index == table_index && it.action == action && it.columns.iter().eq(columns())
        };
        if let Some(template) = self.templates.iter().find(is_match) {
            return Rc::clone(template);
        }
        let table = &self.selection.tables[table_index];
        let name = quote_identifier(&table.name);
        let key = join_names(self.selection.target_key(table));
        let all = self.format_columns(row);
        let insert = format!("INSERT INTO {name}({all}) VALUES");
        let (head, tail) = match action {
            // A plain INSERT would follow the table's ON CONFLICT REPLACE. The statement's row count finds a conflict.
            Action::Insert | Action::InsertIfMissing => (insert, format!(" ON CONFLICT({key}) DO NOTHING")),
            Action::Upsert => {
                // Assigning the key would make SQLite rewrite the row's index entries, and check its foreign keys.
                let mut assigned =
                    Vec::from_iter(columns().filter(|column| !table.key.iter().any(|key| key == column)));
                assigned.extend(columns().take(usize::from(assigned.is_empty())));
                let assign = |column| format!("{0} = excluded.{0}", quote_identifier(column));
                let assignments = Vec::from_iter(assigned.into_iter().map(assign)).join(", ");
                (insert, format!(" ON CONFLICT({key}) DO UPDATE SET {assignments}"))
            }
            Action::UpdateExact | Action::UpdateIfExact => (format!("UPDATE {name} SET ({all}) = "), String::new()),
            Action::DeleteExact => (format!("DELETE FROM {name} WHERE ({all}) IS "), String::new()),
            // Without the SELECT, SQLite would scan the table for a key with several columns.
            Action::Delete => (
                format!("DELETE FROM {name} WHERE ({key}) IN (SELECT * FROM (VALUES"),
                "))".to_owned(),
            ),
        };
        let template = Rc::new(Template {
            table_index,
            action,
            columns: columns().map(str::to_owned).collect(),
            head,
            tail,
        });
        self.templates.push(Rc::clone(&template));
        template
    }
}

/// A statement of a request.
pub struct Statement {
    pub json: String,
    /// The index of the table and the number of rows, if the statement may keep rows that the target already has.
    pub optional_rows: Option<(usize, u64)>,
}

/// Combines consecutive changes of the same kind into statements.
pub fn combine(changes: &[Change]) -> impl Iterator<Item = Statement> {
    let runs = changes.chunk_by(Change::shares_statement);
    let chunks = runs.flat_map(|run| run.chunks((PARAMETERS_MAX / run[0].parameter_count.max(1)).max(1)));
    chunks.map(|rows| {
        let template = &rows[0].template;
        let tuples = Vec::from_iter(rows.iter().map(|row| row.sql.as_str())).join(",");
        let parameters = String::from_iter(rows.iter().map(|row| row.parameters.as_str()));
        // A trigger or a constraint of the target could otherwise ignore a row.
        let condition = match template.action {
            Action::InsertIfMissing | Action::UpdateIfExact | Action::Delete => String::new(),
            _ => format!(r#","rows":{}"#, rows.len()),
        };
        let sql = json!(format!("{}{tuples}{}", template.head, template.tail));
        let parameters = parameters.trim_end_matches(',');
        let is_optional = template.action == Action::InsertIfMissing;
        Statement {
            json: format!(r#"{{"sql":{sql},"params":[{parameters}]{condition}}}"#),
            optional_rows: is_optional.then_some((template.table_index, rows.len() as u64)),
        }
    })
}

pub fn join_names<'n>(names: impl Iterator<Item = &'n str>) -> String {
    Vec::from_iter(names.map(quote_identifier)).join(", ")
}
