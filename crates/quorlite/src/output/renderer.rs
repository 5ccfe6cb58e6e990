//! The [`Renderer`] trait, and the renderers for CSV, JSON, SQL literals and `name = value` lines.

use std::borrow::Cow;
use std::io::{self, Write};

use crate::output::text::{display_width, push_padded};
use crate::results::{CellValue, ResultSummary};
use crate::syntax;

/// The size of the terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TerminalSize {
    /// Width in columns.
    pub width: usize,
    /// Height in lines.
    pub height: usize,
}

/// Formats one result set.
pub trait Renderer {
    /// Omits the line with the column names, if the format has such a line and allows that.
    fn hide_header(&mut self) {}

    /// Starts the output. `summary` contains the column names.
    fn begin_table(&mut self, _summary: &ResultSummary, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }

    /// Writes a row.
    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()>;

    /// Finishes the output.
    fn end_table(&mut self, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }
}

/// Writes CSV or TSV with a header line, quoting cells only where necessary.
pub struct DelimitedRenderer {
    separator: u8,
    line: Vec<u8>,
    has_header: bool,
    column_count: usize,
}

impl DelimitedRenderer {
    /// Creates a renderer that writes NULL as `NULL`, as rqlite's shell does.
    pub fn new(separator: u8) -> DelimitedRenderer {
        DelimitedRenderer {
            separator,
            line: Vec::new(),
            has_header: true,
            column_count: 0,
        }
    }

    pub fn push_cell(&mut self, text: &str) {
        self.push_field(text, has_special_characters(text, self.separator));
    }

    pub fn push_field(&mut self, text: &str, is_quoted: bool) {
        if is_quoted {
            self.line.push(b'"');
            self.line.extend_from_slice(text.replace('"', "\"\"").as_bytes());
            self.line.push(b'"');
        } else {
            self.line.extend_from_slice(text.as_bytes());
        }
        self.line.push(self.separator);
    }

    pub fn finish_line(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if let Some(last) = self.line.last_mut() {
            *last = b'\n';
        }
        if self.separator == b'\t' && looks_like_several_rows(&self.line, self.column_count) {
            self.line.push(b'\n');
        }
        out.write_all(&self.line)?;
        self.line.clear();
        Ok(())
    }
}

impl Renderer for DelimitedRenderer {
    fn hide_header(&mut self) {
        self.has_header = false;
    }

    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        self.column_count = summary.columns.len();
        if !self.has_header {
            return Ok(());
        }
        for name in &summary.columns {
            self.push_field(name, name_needs_quotes(name, self.separator));
        }
        self.finish_line(out)
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        for cell in cells {
            self.push_cell(&cell.to_text("NULL"));
        }
        self.finish_line(out)
    }
}

/// The column names encoded as JSON strings, each paired with the index of its column.
type JsonKeys = Vec<(String, usize)>;

/// Encodes a value as JSON.
pub type JsonEncoder = for<'c> fn(&'c CellValue<'_>) -> Cow<'c, str>;

/// Returns the keys for the columns. Repeated names are renamed, because most JSON parsers keep only one of the values.
fn json_keys(summary: &ResultSummary) -> JsonKeys {
    let mut names = summary.columns.clone();
    syntax::make_names_unique(&mut names);
    let keys = names.into_iter().map(|name| serde_json::Value::from(name).to_string());
    keys.zip(0..).collect()
}

/// The order of the keys in a JSON object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyOrder {
    /// The order of the columns.
    Columns,
    /// Sorted by name, as in rqlite's shell.
    Sorted,
}

/// Writes a JSON array of objects, indented by two spaces.
pub struct JsonArrayRenderer {
    encode: JsonEncoder,
    order: KeyOrder,
    keys: JsonKeys,
    has_rows: bool,
}

impl JsonArrayRenderer {
    pub fn new(encode: JsonEncoder, order: KeyOrder) -> JsonArrayRenderer {
        JsonArrayRenderer {
            encode,
            order,
            keys: Vec::new(),
            has_rows: false,
        }
    }
}

impl Renderer for JsonArrayRenderer {
    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        self.keys = json_keys(summary);
        if self.order == KeyOrder::Sorted {
            self.keys.sort();
        }
        write!(out, "[")
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        write!(out, "{}\n  {{", if self.has_rows { "," } else { "" })?;
        self.has_rows = true;
        for (at, (name, cell)) in self.keys.iter().enumerate() {
            let comma = if at == 0 { "" } else { "," };
            write!(out, "{comma}\n    {name}: {}", (self.encode)(&cells[*cell]))?;
        }
        write!(out, "\n  }}")
    }

    fn end_table(&mut self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}]", if self.has_rows { "\n" } else { "" })
    }
}

/// Writes one JSON object per line, with keys in column order.
pub struct JsonLinesRenderer {
    encode: JsonEncoder,
    keys: JsonKeys,
}

impl JsonLinesRenderer {
    pub fn new(encode: JsonEncoder) -> JsonLinesRenderer {
        JsonLinesRenderer {
            encode,
            keys: Vec::new(),
        }
    }
}

impl Renderer for JsonLinesRenderer {
    fn begin_table(&mut self, summary: &ResultSummary, _out: &mut dyn Write) -> io::Result<()> {
        self.keys = json_keys(summary);
        Ok(())
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        for (at, (name, cell)) in self.keys.iter().enumerate() {
            let before = if at == 0 { "{" } else { "," };
            write!(out, "{before}{name}:{}", (self.encode)(&cells[*cell]))?;
        }
        writeln!(out, "}}")
    }
}

/// Writes one `name = value` line per cell, with a blank line between rows.
#[derive(Default)]
pub struct LineRenderer {
    names: Vec<String>,
    has_rows: bool,
}

impl Renderer for LineRenderer {
    fn begin_table(&mut self, summary: &ResultSummary, _out: &mut dyn Write) -> io::Result<()> {
        let widest = summary
            .columns
            .iter()
            .map(|name| display_width(name))
            .max()
            .unwrap_or(0);
        let names = summary.columns.iter().map(|name| {
            let mut text = String::new();
            push_padded(&mut text, name, widest, true);
            text
        });
        self.names = names.collect();
        Ok(())
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        if self.has_rows {
            writeln!(out)?;
        }
        self.has_rows = true;
        for (name, cell) in self.names.iter().zip(cells) {
            writeln!(out, "{name} = {}", cell.to_text("NULL"))?;
        }
        Ok(())
    }
}

/// Writes rows as INSERT statements or as bare SQL literals.
pub struct SqlLiteralRenderer {
    prefix: String,
    suffix: &'static str,
}

impl SqlLiteralRenderer {
    /// Creates a renderer that writes `INSERT INTO table VALUES(…);`.
    pub fn for_insert_mode(table: &str) -> SqlLiteralRenderer {
        SqlLiteralRenderer {
            prefix: format!("INSERT INTO {} VALUES(", syntax::quote_identifier(table)),
            suffix: ");",
        }
    }

    /// Creates a renderer that writes each row as comma-separated SQL literals, without an `INSERT` statement around
    /// them.
    pub fn for_quote_mode() -> SqlLiteralRenderer {
        SqlLiteralRenderer {
            prefix: String::new(),
            suffix: "",
        }
    }
}

impl Renderer for SqlLiteralRenderer {
    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        let cells: Vec<_> = cells.iter().map(CellValue::to_sql).collect();
        writeln!(out, "{}{}{}", self.prefix, cells.join(","), self.suffix)
    }
}

/// Returns whether CSV syntax requires quotes around `text`.
fn has_special_characters(text: &str, separator: u8) -> bool {
    text.starts_with(' ') || text.bytes().any(|byte| byte == separator || b"\"\n\r".contains(&byte))
}

/// Returns whether a column name is quoted in the header. In addition to what CSV syntax requires, this covers names
/// that `.import` would mistake for an empty line, a byte order mark, or evidence of another separator.
pub fn name_needs_quotes(name: &str, separator: u8) -> bool {
    has_special_characters(name, separator)
        || name.is_empty()
        || name.starts_with('\u{feff}')
        || name.contains('\t')
        || (separator == b',' && name.contains(';'))
}

/// Returns whether the TSV `record` spans several lines that each have the tabs of a whole row. `.import` would take
/// such lines for the rows of a file without quoting. An empty line after the record rules that out.
fn looks_like_several_rows(record: &[u8], column_count: usize) -> bool {
    let mut lines = record.split_inclusive(|byte| *byte == b'\n');
    column_count > 1
        && lines.clone().nth(1).is_some()
        && lines.all(|line| line.split(|byte| *byte == b'\t').count() == column_count)
}
