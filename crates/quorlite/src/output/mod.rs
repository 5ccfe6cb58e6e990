//! Streaming renderers for each [`OutputMode`], and the pager. The CSV, JSON, line and SQL renderers are in this file,
//! and the table renderer is in [`table`]. [`export`] defines how `.export` preserves values in CSV and JSON.

pub mod export;
pub mod table;

use std::borrow::Cow;
use std::io::{self, Write};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::output::table::{BorderStyle, display_width, push_padded};
use crate::results::{CellValue, ResultSummary, to_hex};
use crate::syntax;

#[cfg(test)]
mod tests;

/// The output format for results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutputMode {
    /// A table. If the table is too wide for the terminal, falls back to [`OutputMode::Line`].
    Auto,
    /// An ASCII table.
    Column,
    /// A table with Unicode borders.
    Box,
    /// A Markdown table.
    Markdown,
    /// Comma-separated values.
    Csv,
    /// Tab-separated values.
    Tsv,
    /// A JSON array with one object per row.
    Json,
    /// One JSON object per line.
    Jsonl,
    /// One `name = value` line per cell.
    Line,
    /// INSERT statements for the given table.
    Insert(String),
    /// Comma-separated SQL literals.
    Quote,
}

/// The mode names that `.mode` accepts.
pub const OUTPUT_MODE_NAMES: &[&str] = &[
    "auto", "box", "column", "csv", "insert", "json", "jsonl", "line", "markdown", "quote", "tsv",
];

impl OutputMode {
    /// Parses a mode name. `insert` may be followed by a table name.
    pub fn parse(text: &str) -> Option<OutputMode> {
        let (name, table) = text.split_once(char::is_whitespace).unwrap_or((text, "tab"));
        Some(match name.to_lowercase().as_str() {
            "auto" => OutputMode::Auto,
            "column" => OutputMode::Column,
            "box" => OutputMode::Box,
            "markdown" => OutputMode::Markdown,
            "csv" => OutputMode::Csv,
            "tsv" => OutputMode::Tsv,
            "json" => OutputMode::Json,
            "jsonl" => OutputMode::Jsonl,
            "line" => OutputMode::Line,
            "insert" => OutputMode::Insert(table.trim().to_owned()),
            "quote" => OutputMode::Quote,
            _ => return None,
        })
    }

    /// Returns the name of the mode.
    pub fn name(&self) -> &'static str {
        match self {
            OutputMode::Auto => "auto",
            OutputMode::Column => "column",
            OutputMode::Box => "box",
            OutputMode::Markdown => "markdown",
            OutputMode::Csv => "csv",
            OutputMode::Tsv => "tsv",
            OutputMode::Json => "json",
            OutputMode::Jsonl => "jsonl",
            OutputMode::Line => "line",
            OutputMode::Insert(_) => "insert",
            OutputMode::Quote => "quote",
        }
    }

    /// Returns whether the mode writes SQL literals, for which values must be requested as they are stored.
    pub fn writes_sql(&self) -> bool {
        matches!(self, OutputMode::Insert(_) | OutputMode::Quote)
    }

    /// Creates a renderer for one result set in this mode. `screen` is `None` if the output does not go to a terminal.
    pub fn create_renderer(&self, screen: Option<TerminalSize>) -> Box<dyn Renderer> {
        match self {
            OutputMode::Auto if screen.is_some() => table::new(BorderStyle::Unicode, screen, true),
            OutputMode::Auto | OutputMode::Column => table::new(BorderStyle::Ascii, screen, false),
            OutputMode::Box => table::new(BorderStyle::Unicode, screen, false),
            OutputMode::Markdown => table::new(BorderStyle::Markdown, None, false),
            OutputMode::Csv => Box::new(DelimitedRenderer::new(b',', "NULL")),
            OutputMode::Tsv => Box::new(DelimitedRenderer::new(b'\t', "NULL")),
            OutputMode::Json => Box::new(JsonArrayRenderer::new(|cell| cell.to_json())),
            OutputMode::Jsonl => Box::new(JsonLinesRenderer::new(|cell| cell.to_json())),
            OutputMode::Line => Box::new(LineRenderer::default()),
            OutputMode::Insert(table) => Box::new(SqlLiteralRenderer::for_insert_mode(table)),
            OutputMode::Quote => Box::new(SqlLiteralRenderer::for_quote_mode()),
        }
    }
}

/// Returns a renderer for standard output that is likely to be saved to a file. In CSV and TSV, NULL is written as an
/// empty cell, which the `.import` command reads back as NULL.
pub fn create_file_renderer(mode: &OutputMode) -> Box<dyn Renderer> {
    match mode {
        OutputMode::Csv => Box::new(DelimitedRenderer::new(b',', "")),
        OutputMode::Tsv => Box::new(DelimitedRenderer::new(b'\t', "")),
        _ => mode.create_renderer(None),
    }
}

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
    /// Starts the output. `summary` contains the column names.
    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()>;

    /// Writes a row.
    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()>;

    /// Finishes the output.
    fn end_table(&mut self, out: &mut dyn Write) -> io::Result<()>;
}

/// Writes CSV or TSV with a header line, quoting cells only where necessary.
struct DelimitedRenderer {
    separator: u8,
    null_text: &'static str,
    line: Vec<u8>,
}

impl DelimitedRenderer {
    /// Creates a renderer that writes the text `null_text` for each NULL value.
    fn new(separator: u8, null_text: &'static str) -> DelimitedRenderer {
        DelimitedRenderer {
            separator,
            null_text,
            line: Vec::new(),
        }
    }

    fn push_cell(&mut self, text: &str) {
        self.push_field(text, export::has_special_characters(text, self.separator));
    }

    fn push_field(&mut self, text: &str, is_quoted: bool) {
        if is_quoted {
            self.line.push(b'"');
            self.line.extend_from_slice(text.replace('"', "\"\"").as_bytes());
            self.line.push(b'"');
        } else {
            self.line.extend_from_slice(text.as_bytes());
        }
        self.line.push(self.separator);
    }

    fn finish_line(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.null_text.is_empty() && self.line.len() == 1 {
            // CSV readers skip empty lines, so write a row that consists of one empty cell as `""`.
            self.line.splice(..0, *b"\"\"");
        }
        if let Some(last) = self.line.last_mut() {
            *last = b'\n';
        }
        out.write_all(&self.line)?;
        self.line.clear();
        Ok(())
    }
}

impl Renderer for DelimitedRenderer {
    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        for name in &summary.columns {
            self.push_cell(name);
        }
        self.finish_line(out)
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        for cell in cells {
            self.push_cell(&cell.to_text(self.null_text));
        }
        self.finish_line(out)
    }

    fn end_table(&mut self, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }
}

/// The column names encoded as JSON strings, each paired with the index of its column.
type JsonKeys = Vec<(String, usize)>;

/// Encodes a value as JSON.
type JsonEncoder = for<'c> fn(&'c CellValue<'_>) -> Cow<'c, str>;

fn json_keys(summary: &ResultSummary) -> JsonKeys {
    let names = summary.columns.iter().enumerate();
    names
        .map(|(at, name)| (CellValue::Text(name.into()).to_json().into_owned(), at))
        .collect()
}

/// Writes a JSON array of objects, indented by two spaces, with sorted keys. If several columns have the same name,
/// only the value of the last one is written.
struct JsonArrayRenderer {
    encode: JsonEncoder,
    keys: JsonKeys,
    has_rows: bool,
}

impl JsonArrayRenderer {
    fn new(encode: JsonEncoder) -> JsonArrayRenderer {
        JsonArrayRenderer {
            encode,
            keys: Vec::new(),
            has_rows: false,
        }
    }
}

impl Renderer for JsonArrayRenderer {
    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        self.keys = json_keys(summary);
        self.keys.sort_by(|a, b| (&a.0, b.1).cmp(&(&b.0, a.1)));
        self.keys.dedup_by(|a, b| a.0 == b.0);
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
struct JsonLinesRenderer {
    encode: JsonEncoder,
    keys: JsonKeys,
}

impl JsonLinesRenderer {
    fn new(encode: JsonEncoder) -> JsonLinesRenderer {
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

    fn end_table(&mut self, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }
}

/// Writes one `name = value` line per cell, with a blank line between rows.
#[derive(Default)]
struct LineRenderer {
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

    fn end_table(&mut self, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }
}

/// Writes rows as INSERT statements or as bare SQL literals.
struct SqlLiteralRenderer {
    prefix: String,
    suffix: &'static str,
}

impl SqlLiteralRenderer {
    /// Creates a renderer that writes `INSERT INTO table VALUES(…);`.
    fn for_insert_mode(table: &str) -> SqlLiteralRenderer {
        SqlLiteralRenderer {
            prefix: format!("INSERT INTO {} VALUES(", syntax::quote_identifier(table)),
            suffix: ");",
        }
    }

    /// Creates a renderer that writes each row as comma-separated SQL literals, without an `INSERT` statement around
    /// them.
    fn for_quote_mode() -> SqlLiteralRenderer {
        SqlLiteralRenderer {
            prefix: String::new(),
            suffix: "",
        }
    }
}

impl Renderer for SqlLiteralRenderer {
    fn begin_table(&mut self, _summary: &ResultSummary, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        let literals = cells.iter().map(|cell| match cell {
            // The sqlite3 shell would read CR LF back as LF.
            CellValue::Text(text) if text.contains(['\r', '\0']) => {
                format!("CAST(X'{}' AS TEXT)", to_hex(text.as_bytes())).into()
            }
            cell => cell.to_sql(),
        });
        let cells: Vec<_> = literals.collect();
        writeln!(out, "{}{}{}", self.prefix, cells.join(","), self.suffix)
    }

    fn end_table(&mut self, _out: &mut dyn Write) -> io::Result<()> {
        Ok(())
    }
}

/// How long [`Pager`] buffers output before it starts the pager program, even if the screen is not full yet. The time
/// is checked only on a write. The limit lets the user see the first rows of a slow query while the rest are still
/// arriving.
const BUFFER_TIME_MAX: Duration = Duration::from_secs(1);

/// Buffers up to one screen of output, and starts a pager if there is more. Writes fail with a broken pipe after the
/// user quits the pager.
pub struct Pager {
    height: usize,
    buffer: Vec<u8>,
    lines: usize,
    started: Instant,
    child: Option<Child>,
    has_failed: bool,
}

impl Pager {
    /// Creates a pager for a screen of `height` lines.
    pub fn new(height: usize) -> Pager {
        Pager {
            height,
            buffer: Vec::new(),
            lines: 0,
            started: Instant::now(),
            child: None,
            has_failed: false,
        }
    }

    /// Starts `$PAGER`, or `less` by default, through `sh`, and sends it the buffered output. If `sh` cannot be
    /// started, output goes directly to stdout.
    fn spawn_pager_program(&mut self) -> io::Result<()> {
        let line = std::env::var("PAGER").ok().filter(|pager| !pager.trim().is_empty());
        let line = line.unwrap_or_else(|| "less -RSFX".to_owned());
        let child = Command::new("sh")
            .args(["-c", &format!("exec {line}")])
            .stdin(Stdio::piped())
            .spawn();
        match child {
            Ok(child) => self.child = Some(child),
            Err(_) => self.has_failed = true,
        }
        let buffer = std::mem::take(&mut self.buffer);
        self.write_all(&buffer)
    }
}

impl Write for Pager {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(pipe) = self.child.as_mut().and_then(|child| child.stdin.as_mut()) {
            return pipe.write(bytes);
        }
        if self.has_failed {
            return io::stdout().write(bytes);
        }
        self.lines += bytes.iter().filter(|byte| **byte == b'\n').count();
        self.buffer.extend_from_slice(bytes);
        if self.lines + 1 >= self.height || self.started.elapsed() > BUFFER_TIME_MAX {
            self.spawn_pager_program()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Pager {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // Close the pager's input, then wait for the user to quit it.
            drop(child.stdin.take());
            let _ = child.wait();
        } else {
            let _ = io::stdout().write_all(&self.buffer);
        }
        let _ = io::stdout().flush();
    }
}
