//! Table rendering. The first rows are buffered to determine the column widths, and the remaining rows are streamed.
//!
//! On a terminal, long cells are truncated to fit the screen, and numbers are right-aligned. In pipes and files,
//! nothing is truncated and everything is left-aligned, as scripts expect.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use crate::output::renderer::{LineRenderer, Renderer, TerminalSize};
use crate::output::text::{CYAN, GRAY, colorize, display_width, push_padded, replace_control_chars, truncate};
use crate::results::{CellValue, ResultSummary};

/// Maximum number of rows to buffer before fixing the column widths, when writing to a terminal.
const BUFFER_ROWS_MAX: usize = 1_000;
/// How long to buffer rows before fixing the column widths, when writing to a terminal. The time is short because a
/// user is waiting for the output.
const BUFFER_TIME_MAX: Duration = Duration::from_millis(500);
/// Maximum number of bytes to buffer when writing to a pipe or file. Once this limit is reached, the column widths are
/// fixed, and a wider cell in a later row overflows its column.
const BUFFER_BYTES_MAX: usize = 16 * 1024 * 1024;
/// If a table fits the terminal only by truncating a column to less than this width, `auto` mode prints one `name =
/// value` line per cell instead.
const CELL_WIDTH_MIN: usize = 12;

/// The style of a table's borders.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BorderStyle {
    /// `+----+`
    Ascii,
    /// `┌────┐`
    Unicode,
    /// `| -- |`
    Markdown,
}

struct FormattedCell {
    text: String,
    is_number: bool,
}

enum State {
    /// The column widths are not known yet, so rows are buffered.
    Buffering {
        rows: Vec<Vec<FormattedCell>>,
        bytes: usize,
        started: Instant,
    },
    /// The widths are known, and rows are written as they arrive.
    Streaming { widths: Vec<usize> },
    /// The table is too wide, so each cell is written on its own line.
    Lines(LineRenderer),
}

struct TableRenderer {
    style: BorderStyle,
    screen: Option<TerminalSize>,
    may_use_lines: bool,
    has_header: bool,
    names: Vec<String>,
    summary: ResultSummary,
    state: State,
}

/// Creates a table renderer that fits its output to `screen`. If `may_use_lines` is true, a table that is too wide is
/// written as one `name = value` line per cell instead.
pub fn new(style: BorderStyle, screen: Option<TerminalSize>, may_use_lines: bool) -> Box<dyn Renderer> {
    Box::new(TableRenderer {
        style,
        screen,
        may_use_lines,
        has_header: true,
        names: Vec::new(),
        summary: ResultSummary::default(),
        state: State::Buffering {
            rows: Vec::new(),
            bytes: 0,
            started: Instant::now(),
        },
    })
}

impl Renderer for TableRenderer {
    fn hide_header(&mut self) {
        // A Markdown table is invalid without a header.
        self.has_header = self.style == BorderStyle::Markdown;
    }

    fn begin_table(&mut self, summary: &ResultSummary, _out: &mut dyn Write) -> io::Result<()> {
        self.names = summary.columns.iter().map(|name| self.escape_cell(name)).collect();
        self.summary = summary.clone();
        Ok(())
    }

    fn write_row(&mut self, cells: &[CellValue<'_>], out: &mut dyn Write) -> io::Result<()> {
        if let State::Lines(lines) = &mut self.state {
            return lines.write_row(cells, out);
        }
        let formatted: Vec<FormattedCell> = cells
            .iter()
            .map(|cell| FormattedCell {
                text: self.escape_cell(&cell.to_text("NULL")),
                is_number: matches!(cell, CellValue::Number(_)),
            })
            .collect();
        match &mut self.state {
            State::Buffering { rows, bytes, started } => {
                *bytes += formatted.iter().map(|cell| cell.text.len()).sum::<usize>();
                rows.push(formatted);
                let should_flush = match self.screen {
                    Some(_) => rows.len() >= BUFFER_ROWS_MAX || started.elapsed() > BUFFER_TIME_MAX,
                    None => *bytes >= BUFFER_BYTES_MAX,
                };
                if should_flush { self.flush_buffer(out) } else { Ok(()) }
            }
            State::Streaming { widths } => {
                out.write_all(format_row(self.style, self.screen, widths, &formatted).as_bytes())
            }
            State::Lines(_) => Ok(()),
        }
    }

    fn end_table(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if let State::Buffering { .. } = self.state {
            self.flush_buffer(out)?;
        }
        match &self.state {
            State::Streaming { widths } => self.write_rule(widths, HorizontalRule::Bottom, out),
            State::Buffering { .. } | State::Lines(_) => Ok(()),
        }
    }
}

/// A horizontal border line of the table.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HorizontalRule {
    Top,
    Middle,
    Bottom,
}

impl TableRenderer {
    fn escape_cell(&self, text: &str) -> String {
        match self.style {
            BorderStyle::Markdown => escape_markdown(&replace_control_chars(text)),
            _ if self.screen.is_some() => replace_control_chars(text).into_owned(),
            _ => text.to_owned(),
        }
    }

    /// Computes the column widths, and writes the header and the buffered rows.
    fn flush_buffer(&mut self, out: &mut dyn Write) -> io::Result<()> {
        let State::Buffering { rows, .. } = &mut self.state else {
            return Ok(());
        };
        let rows = std::mem::take(rows);
        let mut widths: Vec<usize> = self.names.iter().map(|name| display_width(name)).collect();
        for row in &rows {
            for (column_width, cell) in widths.iter_mut().zip(row) {
                *column_width = display_width(&cell.text).max(*column_width);
            }
        }
        if let Some(screen) = self.screen {
            // Each column needs two spaces and a border, and the table needs one more border.
            let available = screen.width.saturating_sub(3 * widths.len() + 1);
            let needed: usize = widths.iter().map(|width| *width.min(&CELL_WIDTH_MIN)).sum();
            if self.may_use_lines && needed > available {
                return self.switch_to_line_renderer(&rows, out);
            }
            shrink_to_fit(&mut widths, available);
        }
        self.write_rule(&widths, HorizontalRule::Top, out)?;
        if self.has_header {
            out.write_all(self.format_header(&widths).as_bytes())?;
            if !rows.is_empty() || self.style == BorderStyle::Markdown {
                self.write_rule(&widths, HorizontalRule::Middle, out)?;
            }
        }
        for row in &rows {
            out.write_all(format_row(self.style, self.screen, &widths, row).as_bytes())?;
        }
        self.state = State::Streaming { widths };
        Ok(())
    }

    fn switch_to_line_renderer(&mut self, rows: &[Vec<FormattedCell>], out: &mut dyn Write) -> io::Result<()> {
        let mut lines = LineRenderer::default();
        lines.begin_table(&self.summary, out)?;
        for row in rows {
            let cells: Vec<CellValue<'_>> = row.iter().map(|cell| CellValue::Number(&cell.text)).collect();
            lines.write_row(&cells, out)?;
        }
        self.state = State::Lines(lines);
        Ok(())
    }

    fn format_header(&self, widths: &[usize]) -> String {
        let bar = vertical_border(self.style, self.screen);
        let mut text = bar.clone();
        for (name, width) in self.names.iter().zip(widths) {
            let mut cell = String::new();
            push_padded(&mut cell, &truncate(name, *width), *width, false);
            let cell = colorize_on_screen(&cell, CYAN, self.screen);
            text.push_str(&format!(" {cell} {bar}"));
        }
        text.push('\n');
        text
    }

    fn write_rule(&self, widths: &[usize], rule: HorizontalRule, out: &mut dyn Write) -> io::Result<()> {
        let (left, middle, right, dash) = match (self.style, rule) {
            (BorderStyle::Markdown, HorizontalRule::Middle) => ("|", "|", "|", "-"),
            (BorderStyle::Markdown, _) => return Ok(()),
            (BorderStyle::Ascii, _) => ("+", "+", "+", "-"),
            (BorderStyle::Unicode, HorizontalRule::Top) => ("┌", "┬", "┐", "─"),
            (BorderStyle::Unicode, HorizontalRule::Middle) => ("├", "┼", "┤", "─"),
            (BorderStyle::Unicode, HorizontalRule::Bottom) => ("└", "┴", "┘", "─"),
        };
        let dashes: Vec<String> = widths.iter().map(|width| dash.repeat(width + 2)).collect();
        let text = format!("{left}{}{right}", dashes.join(middle));
        writeln!(out, "{}", colorize_on_screen(&text, GRAY, self.screen))
    }
}

fn vertical_border(style: BorderStyle, screen: Option<TerminalSize>) -> String {
    let bar = if style == BorderStyle::Unicode { "│" } else { "|" };
    colorize_on_screen(bar, GRAY, screen)
}

/// Adds `color` to `text` only if the output goes to a terminal.
fn colorize_on_screen(text: &str, color: &str, screen: Option<TerminalSize>) -> String {
    screen.map_or_else(|| text.to_owned(), |_| colorize(text, color))
}

fn format_row(style: BorderStyle, screen: Option<TerminalSize>, widths: &[usize], cells: &[FormattedCell]) -> String {
    let bar = vertical_border(style, screen);
    let mut text = bar.clone();
    for (cell, width) in cells.iter().zip(widths) {
        text.push(' ');
        if screen.is_some() {
            push_padded(&mut text, &truncate(&cell.text, *width), *width, cell.is_number);
        } else {
            push_padded(&mut text, &cell.text, *width, false);
        }
        text.push(' ');
        text.push_str(&bar);
    }
    text.push('\n');
    text
}

/// Shrinks the widest columns until the sum of `widths` is at most `available`. No column shrinks below a width of 1,
/// even if the sum is then still too large.
fn shrink_to_fit(widths: &mut [usize], available: usize) {
    let mut width_max = widths.iter().copied().max().unwrap_or(0);
    while width_max > 1 && widths.iter().map(|width| *width.min(&width_max)).sum::<usize>() > available {
        width_max -= 1;
    }
    for width in widths {
        *width = (*width).min(width_max);
    }
}

/// Escapes the characters that would start emphasis, code, a link, HTML or another cell.
fn escape_markdown(text: &str) -> String {
    let mut escaped = String::new();
    for (at, character) in text.char_indices() {
        // An underscore inside a word, as in `user_id`, is never emphasis.
        let is_in_word =
            || text[..at].ends_with(char::is_alphanumeric) && text[at + 1..].starts_with(char::is_alphanumeric);
        if "\\`*[]<>&~|".contains(character) || character == '_' && !is_in_word() {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}
