//! Color, width and truncation of text on a terminal.

use std::borrow::Cow;

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

/// Color of header cells and keywords.
pub const CYAN: &str = "\x1b[36m";
/// Color of borders.
pub const GRAY: &str = "\x1b[90m";
/// Color of errors.
pub const RED: &str = "\x1b[31m";

/// Returns `text` preceded by the ANSI escape sequence `color` and followed by the sequence that resets the color.
pub fn colorize(text: &str, color: &str) -> String {
    format!("{color}{text}\x1b[0m")
}

/// Formats the value of a boolean setting.
pub fn format_on_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

/// Returns the display width of `text` in terminal columns.
pub fn display_width(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.width() }
}

/// Replaces control characters, so that `text` occupies one line and cannot send escape sequences to the terminal.
pub fn replace_control_chars(text: &str) -> Cow<'_, str> {
    if !text.contains(char::is_control) {
        return Cow::Borrowed(text);
    }
    let formatted = text.chars().map(|c| match c {
        '\n' => '↵',
        '\t' => ' ',
        c if c.is_control() => '·',
        c => c,
    });
    Cow::Owned(formatted.collect())
}

/// Truncates `text` to `width_max` columns, ending with `…` if anything was removed.
pub fn truncate(text: &str, width_max: usize) -> Cow<'_, str> {
    if display_width(text) <= width_max {
        return Cow::Borrowed(text);
    }
    let mut used = 1;
    let fits = text.chars().take_while(|c| {
        used += c.width().unwrap_or(0);
        used <= width_max
    });
    let mut short: String = fits.collect();
    short.push('…');
    Cow::Owned(short)
}

/// Appends `text` to `out`, padded with spaces to `padded_width` columns.
pub fn push_padded(out: &mut String, text: &str, padded_width: usize, is_right_aligned: bool) {
    let padding = padded_width.saturating_sub(display_width(text));
    if is_right_aligned {
        out.extend(std::iter::repeat_n(' ', padding));
    }
    out.push_str(text);
    if !is_right_aligned {
        out.extend(std::iter::repeat_n(' ', padding));
    }
}

/// Formats a number of rows, e.g. `1 row` or `2 rows`.
pub fn format_row_count(count: u64) -> String {
    format!("{count} row{}", if count == 1 { "" } else { "s" })
}
