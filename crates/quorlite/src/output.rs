//! The output modes, and the streaming renderer that each of them uses.

pub mod display;
pub mod export;
pub mod notation;
pub mod pager;
pub mod plan;
pub mod renderer;
mod table;
pub mod text;
pub mod tree;

use crate::output::export::{ExportRenderer, encode_json};
use crate::output::renderer::{
    DelimitedRenderer, JsonArrayRenderer, JsonLinesRenderer, KeyOrder, LineRenderer, ListRenderer, Renderer,
    SqlLiteralRenderer, TerminalSize,
};
use crate::output::table::BorderStyle;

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
    /// Values without quoting, separated by `|`.
    List,
    /// INSERT statements for the given table.
    Insert(String),
    /// Comma-separated SQL literals.
    Quote,
}

/// The mode names that `.mode` accepts.
pub const OUTPUT_MODE_NAMES: &[&str] = &[
    "auto", "box", "column", "csv", "insert", "json", "jsonl", "line", "list", "markdown", "quote", "table", "tsv",
];

impl OutputMode {
    /// Parses a mode name. `insert` may be followed by a table name.
    pub fn parse(text: &str) -> Option<OutputMode> {
        let (name, table) = text.split_once(char::is_whitespace).unwrap_or((text, "tab"));
        Some(match name.to_lowercase().as_str() {
            "auto" => OutputMode::Auto,
            "column" | "table" => OutputMode::Column,
            "box" => OutputMode::Box,
            "markdown" => OutputMode::Markdown,
            "csv" => OutputMode::Csv,
            "tsv" => OutputMode::Tsv,
            "json" => OutputMode::Json,
            "jsonl" => OutputMode::Jsonl,
            "line" => OutputMode::Line,
            "list" => OutputMode::List,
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
            OutputMode::List => "list",
            OutputMode::Insert(_) => "insert",
            OutputMode::Quote => "quote",
        }
    }

    /// Returns whether the mode writes SQL literals.
    pub fn writes_sql(&self) -> bool {
        matches!(self, OutputMode::Insert(_) | OutputMode::Quote)
    }

    /// Returns whether `.import` can read the output of this mode.
    pub fn is_importable(&self) -> bool {
        matches!(
            self,
            OutputMode::Csv | OutputMode::Tsv | OutputMode::Json | OutputMode::Jsonl
        )
    }

    /// Creates a renderer for one result set in this mode. `screen` is `None` if the output does not go to a terminal.
    pub fn create_renderer(&self, screen: Option<TerminalSize>) -> Box<dyn Renderer> {
        match self {
            OutputMode::Auto if screen.is_some() => table::new(BorderStyle::Unicode, screen, true),
            OutputMode::Auto | OutputMode::Column => table::new(BorderStyle::Ascii, screen, false),
            OutputMode::Box => table::new(BorderStyle::Unicode, screen, false),
            OutputMode::Markdown => table::new(BorderStyle::Markdown, None, false),
            OutputMode::Csv => Box::new(DelimitedRenderer::new(",")),
            OutputMode::Tsv => Box::new(DelimitedRenderer::new("\t")),
            OutputMode::Json => Box::new(JsonArrayRenderer::new(|cell| cell.to_json(), KeyOrder::Sorted)),
            OutputMode::Jsonl => Box::new(JsonLinesRenderer::new(|cell| cell.to_json())),
            OutputMode::Line => Box::new(LineRenderer::default()),
            OutputMode::List => Box::new(ListRenderer::default()),
            OutputMode::Insert(table) => Box::new(SqlLiteralRenderer::for_insert_mode(table)),
            OutputMode::Quote => Box::new(SqlLiteralRenderer::for_quote_mode()),
        }
    }

    /// Creates a renderer whose output `.import` reads back as the same values; see [`export`].
    pub fn create_export_renderer(&self) -> Box<dyn Renderer> {
        match self {
            OutputMode::Csv => Box::new(ExportRenderer::new(",")),
            OutputMode::Tsv => Box::new(ExportRenderer::new("\t")),
            OutputMode::Json => Box::new(JsonArrayRenderer::new(encode_json, KeyOrder::Columns)),
            OutputMode::Jsonl => Box::new(JsonLinesRenderer::new(encode_json)),
            _ => self.create_renderer(None),
        }
    }
}
