//! The [`Renderer`] trait, and the renderers for CSV, JSON, SQL literals and `name = value` lines.

use std::borrow::Cow;
use std::io::{self, Write};

use crate::output::text::{display_width, push_padded};
use crate::results::{CellValue, ResultSummary};
use crate::syntax;

/// The default column separator of [`ListRenderer`].
pub const LIST_SEPARATOR: &str = "|";

/// The separators that `.import` recognizes in a header.
pub const DETECTED_SEPARATORS: [char; 4] = [',', '\t', ';', '|'];

/// The size of the terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TerminalSize {
    /// Width in columns.
    pub width: usize,
    /// Height in lines.
    pub height: usize,
}

/// The separators that `.separator` selected. `None` is the default of the output mode.
#[derive(Debug, Clone, Default)]
pub struct Separators {
    /// The text between two values.
    pub column: Option<String>,
    /// The text after each row.
    pub row: Option<String>,
}

impl Separators {
    /// Overwrites the defaults `column` and `row` with the separators that are set.
    fn apply(&self, column: &mut String, row: &mut String) {
        for (selected, separator) in [(&self.column, column), (&self.row, row)] {
            if let Some(selected) = selected {
                separator.clone_from(selected);
            }
        }
    }
}

/// Formats one result set.
pub trait Renderer {
    /// Omits the line with the column names, if the format has such a line and allows that.
    fn hide_header(&mut self) {}

    /// Replaces the separators, if the format allows that.
    fn set_separators(&mut self, _separators: &Separators) {}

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
    separator: String,
    row_separator: String,
    line: String,
    has_header: bool,
    column_count: usize,
}

impl DelimitedRenderer {
    /// Creates a renderer that writes NULL as `NULL`, as rqlite's shell does.
    pub fn new(separator: &str) -> DelimitedRenderer {
        DelimitedRenderer {
            separator: separator.to_owned(),
            row_separator: "\n".to_owned(),
            line: String::new(),
            has_header: true,
            column_count: 0,
        }
    }

    pub fn push_cell(&mut self, text: &str) {
        let has_row_separator = !matches!(self.row_separator.as_bytes(), b"\n") && text.contains(&self.row_separator);
        self.push_field(text, has_row_separator || has_special_characters(text, &self.separator));
    }

    pub fn push_field(&mut self, text: &str, is_quoted: bool) {
        if is_quoted {
            self.line.extend(["\"", &text.replace('"', "\"\""), "\""]);
        } else {
            self.line.push_str(text);
        }
        self.line.push_str(&self.separator);
    }

    /// Writes blank lines before the current line, unless `.import` cannot read the output anyway.
    pub fn write_blank_lines(&self, count: u64, out: &mut dyn Write) -> io::Result<()> {
        let is_importable = self.has_header && self.row_separator.trim().is_empty();
        (0..count)
            .filter(|_| is_importable)
            .try_for_each(|_| out.write_all(self.row_separator.as_bytes()))
    }

    pub fn finish_line(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let record = self.line.strip_suffix(&self.separator).unwrap_or_default();
        out.write_all(record.as_bytes())?;
        out.write_all(self.row_separator.as_bytes())?;
        if self.separator == "\t" && looks_like_several_rows(record, self.column_count) {
            writeln!(out)?;
        }
        self.line.clear();
        Ok(())
    }
}

impl Renderer for DelimitedRenderer {
    fn set_separators(&mut self, separators: &Separators) {
        separators.apply(&mut self.separator, &mut self.row_separator);
    }

    fn hide_header(&mut self) {
        self.has_header = false;
    }

    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        self.column_count = summary.columns.len();
        if !self.has_header {
            return Ok(());
        }
        for name in &summary.columns {
            self.push_field(name, name_needs_quotes(name, &self.separator));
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

/// Writes values without quoting, separated by `|`, like the `list` mode of `sqlite3`.
pub struct ListRenderer {
    separator: String,
    row_separator: String,
    has_header: bool,
    /// The column names, until they are written before the first row. An empty result has no header.
    pending_header: Option<String>,
}

impl Default for ListRenderer {
    fn default() -> ListRenderer {
        ListRenderer {
            separator: LIST_SEPARATOR.to_owned(),
            row_separator: "\n".to_owned(),
            has_header: true,
            pending_header: None,
        }
    }
}

impl Renderer for ListRenderer {
    fn hide_header(&mut self) {
        self.has_header = false;
    }

    fn set_separators(&mut self, separators: &Separators) {
        separators.apply(&mut self.separator, &mut self.row_separator);
    }

    fn begin_table(&mut self, summary: &ResultSummary, _out: &mut dyn Write) -> io::Result<()> {
        self.pending_header = self.has_header.then(|| summary.columns.join(&self.separator));
        Ok(())
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        if let Some(header) = self.pending_header.take() {
            write!(out, "{header}{}", self.row_separator)?;
        }
        let cells: Vec<_> = cells.iter().map(|cell| cell.to_text("")).collect();
        write!(out, "{}{}", cells.join(&self.separator), self.row_separator)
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
    separator: String,
    suffix: String,
}

impl SqlLiteralRenderer {
    /// Creates a renderer that writes `INSERT INTO table VALUES(…);`.
    pub fn for_insert_mode(table: &str) -> SqlLiteralRenderer {
        SqlLiteralRenderer {
            prefix: format!("INSERT INTO {} VALUES(", syntax::quote_identifier(table)),
            separator: ",".to_owned(),
            suffix: ");\n".to_owned(),
        }
    }

    /// Creates a renderer that writes each row as comma-separated SQL literals, without an `INSERT` statement around
    /// them.
    pub fn for_quote_mode() -> SqlLiteralRenderer {
        SqlLiteralRenderer {
            prefix: String::new(),
            separator: ",".to_owned(),
            suffix: "\n".to_owned(),
        }
    }
}

impl Renderer for SqlLiteralRenderer {
    fn set_separators(&mut self, separators: &Separators) {
        // Other separators would make an INSERT statement invalid.
        if self.prefix.is_empty() {
            separators.apply(&mut self.separator, &mut self.suffix);
        }
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        let cells = cells.iter().map(|cell| match cell {
            // A script's line ends can change, e.g. in a Git checkout on Windows.
            CellValue::Text(text) if !self.prefix.is_empty() => syntax::quote_literal_on_one_line(text).into(),
            cell => cell.to_sql(),
        });
        let cells: Vec<Cow<'_, str>> = cells.collect();
        write!(out, "{}{}{}", self.prefix, cells.join(&self.separator), self.suffix)
    }
}

/// Returns whether CSV syntax requires quotes around `text`.
fn has_special_characters(text: &str, separator: &str) -> bool {
    // One pass without branches rules out most text.
    let Some(&first) = separator.as_bytes().first() else {
        return true;
    };
    let is_suspect = |byte| matches!(byte, b'"' | b'\n' | b'\r') | (byte == first);
    matches!(text.as_bytes(), [b' ', ..])
        || text.bytes().fold(false, |is_found, byte| is_found | is_suspect(byte))
            && (text.contains(separator) || text.contains(['"', '\n', '\r']))
}

/// Returns whether a column name is quoted in the header. In addition to what CSV syntax requires, this covers names
/// that `.import` would trim, or mistake for an empty line, a byte order mark, or evidence of another separator.
pub fn name_needs_quotes(name: &str, separator: &str) -> bool {
    has_special_characters(name, separator)
        || name.is_empty()
        || name.starts_with('\u{feff}')
        || name.trim().len() < name.len()
        || (separator != "\t" && name.contains(DETECTED_SEPARATORS))
}

/// Returns whether the TSV `record` spans several lines that each have the tabs of a whole row. `.import` would take
/// such lines for the rows of a file without quoting. An empty line after the record rules that out.
fn looks_like_several_rows(record: &str, column_count: usize) -> bool {
    let mut lines = record.split(['\r', '\n']).filter(|line| !line.is_empty());
    column_count > 1 && record.contains('\n') && lines.all(|line| line.split('\t').count() == column_count)
}
