//! Applies the shell's display settings to the output of a renderer.

use std::io::{self, Write};

use crate::output::renderer::{Renderer, Separators};
use crate::results::{CellValue, ResultSummary};

/// How to display a result. The default changes nothing.
#[derive(Debug, Clone, Default)]
pub struct DisplayOptions {
    /// Whether to show a BLOB as `X'00FF'` instead of `[0,255]`.
    pub has_blob_literals: bool,
    /// Whether to omit the column names from a table, CSV or TSV.
    pub hides_header: bool,
    /// The text to show in place of NULL.
    pub null_text: Option<String>,
    /// The separators between values and after rows.
    pub separators: Separators,
}

impl DisplayOptions {
    /// Returns a renderer that applies these options, and writes its output with `inner`.
    pub fn apply(&self, mut inner: Box<dyn Renderer>) -> Box<dyn Renderer> {
        if self.hides_header {
            inner.hide_header();
        }
        inner.set_separators(&self.separators);
        let options = self.clone();
        Box::new(DisplayRenderer { inner, options })
    }

    /// Returns the value to show in place of `cell`, or `None` to show `cell` itself.
    fn find_replacement<'c>(&'c self, cell: &'c CellValue<'_>) -> Option<CellValue<'c>> {
        match cell {
            CellValue::Blob(_) if self.has_blob_literals => Some(CellValue::Text(cell.to_sql())),
            // Unlike text, a number is written verbatim. In CSV, quotes would turn the placeholder into a string.
            CellValue::Null => self.null_text.as_deref().map(CellValue::Number),
            _ => None,
        }
    }
}

struct DisplayRenderer {
    inner: Box<dyn Renderer>,
    options: DisplayOptions,
}

impl Renderer for DisplayRenderer {
    fn begin_table(&mut self, summary: &ResultSummary, out: &mut dyn Write) -> io::Result<()> {
        self.inner.begin_table(summary, out)
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        if cells.iter().all(|cell| self.options.find_replacement(cell).is_none()) {
            return self.inner.write_row(cells, out);
        }
        let replace = |cell| self.options.find_replacement(cell).unwrap_or_else(|| cell.clone());
        let shown = Vec::from_iter(cells.iter().map(replace));
        self.inner.write_row(&shown, out)
    }

    fn end_table(&mut self, out: &mut dyn Write) -> io::Result<()> {
        self.inner.end_table(out)
    }
}
