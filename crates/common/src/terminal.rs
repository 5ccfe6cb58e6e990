//! Input and output that the commands of `quorlite` and `quorlited` share.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};

use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use crate::text::{TextReader, UTF_8};

/// Reads a line from standard input, and returns it without the line ending. On a terminal, prints `prompt` to standard
/// error, and disables echo while it reads.
///
/// # Errors
///
/// Fails if the line is malformed, or after an I/O error.
pub fn read_password(prompt: &str) -> io::Result<String> {
    let stdin = io::stdin();
    if !stdin.is_terminal() {
        return read_line();
    }
    let original = tcgetattr(&stdin)?;
    let mut no_echo = original.clone();
    no_echo.local_modes.remove(LocalModes::ECHO);
    // This call discards pending input, so it must precede the prompt, to which a program may respond immediately.
    tcsetattr(&stdin, OptionalActions::Flush, &no_echo)?;
    let password = write!(io::stderr(), "{prompt}").and_then(|()| read_line());
    tcsetattr(&stdin, OptionalActions::Flush, &original)?;
    writeln!(io::stderr())?;
    password
}

fn read_line() -> io::Result<String> {
    let mut line = String::new();
    TextReader::new(io::stdin().lock(), UTF_8).read_line(&mut line)?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

/// Aligns `rows` below `header`, with two spaces between the columns. An empty cell is shown as `-`.
pub fn format_columns<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> Vec<String> {
    let rows = Vec::from_iter([header.map(str::to_owned)].into_iter().chain(rows));
    let mut lines = vec![String::new(); rows.len()];
    for column in 0..N {
        let width = rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        for (line, row) in lines.iter_mut().zip(&rows) {
            let cell = if row[column].is_empty() { "-" } else { &row[column] };
            line.push_str(&format!("{cell:width$}  "));
        }
    }
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}
