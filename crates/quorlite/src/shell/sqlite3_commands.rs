//! `.print`, `.separator` and `.dbconfig`, which exist so that scripts written for the `sqlite3` shell run unchanged.

use crate::client::{ClientError, OutgoingRequest};
use crate::output::OutputMode;
use crate::output::text::format_on_off;
use crate::shell::command_arguments::parse_on_off;
use crate::shell::query::make_json_body;
use crate::shell::session::Session;

/// Runs `.print`, which writes its arguments, separated by spaces.
pub fn print_text(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    session.write_output(&format!("{}\n", split_arguments(argument).join(" ")))
}

/// Runs `.separator COLUMN [ROW]`.
pub fn configure_separators(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let mut arguments = split_arguments(argument).into_iter();
    let (Some(column), row, None) = (arguments.next(), arguments.next(), arguments.next()) else {
        let message = "please specify a column separator, and optionally a row separator";
        return Err(ClientError::Usage(message.to_owned()));
    };
    let settings = &mut session.settings;
    settings.separators.column = Some(column);
    settings.separators.row = row.or(settings.separators.row.take());
    // `list` is the default mode of `sqlite3`, so its scripts set a separator without selecting that mode.
    if !settings.is_mode_selected {
        settings.mode = OutputMode::List;
    }
    Ok(())
}

/// How `.dbconfig` handles an option of `sqlite3_db_config`.
#[derive(Clone, Copy)]
enum ConnectionOption {
    /// The option is equivalent to this PRAGMA of the session.
    Pragma(&'static str),
    /// The option has this value on every node.
    Fixed(bool),
    /// The server is always in defensive mode, but lets a dump restore virtual tables, which is why dumps turn the
    /// option off. Both values are therefore accepted.
    Defensive,
    /// The option is always on. As with `PRAGMA trusted_schema`, turning it off is accepted and has no effect.
    TrustedSchema,
}

const CONNECTION_OPTIONS: &[(&str, ConnectionOption)] = &[
    ("defensive", ConnectionOption::Defensive),
    ("dqs_ddl", ConnectionOption::Fixed(true)),
    ("dqs_dml", ConnectionOption::Fixed(true)),
    ("enable_fkey", ConnectionOption::Pragma("foreign_keys")),
    ("enable_trigger", ConnectionOption::Fixed(true)),
    ("enable_view", ConnectionOption::Fixed(true)),
    ("legacy_alter_table", ConnectionOption::Pragma("legacy_alter_table")),
    ("load_extension", ConnectionOption::Fixed(false)),
    ("reset_database", ConnectionOption::Fixed(false)),
    ("trusted_schema", ConnectionOption::TrustedSchema),
    ("writable_schema", ConnectionOption::Fixed(false)),
];

/// Runs `.dbconfig [OPTION [on|off]]`, and prints the values as `sqlite3` does. A change that the cluster cannot make is
/// an error, because the script may rely on it, e.g. to delete rows without running triggers.
pub fn configure_connection(session: &mut Session, argument: &str) -> Result<(), ClientError> {
    let (wanted, value) = argument.split_once(char::is_whitespace).unwrap_or((argument, ""));
    let value = (!value.is_empty()).then(|| parse_on_off(value.trim())).transpose()?;
    let mut lines = Vec::new();
    for &(name, option) in CONNECTION_OPTIONS {
        if !wanted.is_empty() && !wanted.eq_ignore_ascii_case(name) {
            continue;
        }
        let is_on = match option {
            ConnectionOption::Pragma(pragma) => access_pragma(session, pragma, value)?,
            ConnectionOption::Fixed(is_on) if value == Some(!is_on) => {
                let value = format_on_off(is_on);
                return Err(ClientError::Usage(format!(
                    "cannot change {name}, which is always {value} in a cluster; remove this .dbconfig command"
                )));
            }
            ConnectionOption::Fixed(is_on) => is_on,
            ConnectionOption::Defensive => value.unwrap_or(true),
            ConnectionOption::TrustedSchema => true,
        };
        lines.push(format!("{name:>19} {}\n", format_on_off(is_on)));
    }
    if lines.is_empty() {
        return Err(ClientError::Usage(format!(
            "unsupported option {wanted}; enter .dbconfig to list the options"
        )));
    }
    session.write_output(&lines.concat())
}

/// Sets the session's boolean `pragma` to `value`, if there is one. Returns the current value.
fn access_pragma(session: &mut Session, pragma: &str, value: Option<bool>) -> Result<bool, ClientError> {
    if let Some(is_on) = value {
        // `PRAGMA foreign_keys` would silently have no effect.
        if !session.transaction.is_autocommit() {
            return Err(ClientError::Usage(format!(
                "cannot change {pragma} in a transaction; move .dbconfig before BEGIN"
            )));
        }
        run_in_session(session, &format!("PRAGMA {pragma}={}", format_on_off(is_on)))?;
    }
    Ok(run_in_session(session, &format!("PRAGMA {pragma}"))?["values"][0][0] == 1)
}

/// Runs `statement` in the server's session, and returns its result without printing it.
fn run_in_session(session: &mut Session, statement: &str) -> Result<serde_json::Value, ClientError> {
    let path = format!("db/query?level={}", session.settings.consistency);
    let request = OutgoingRequest::post(&path, make_json_body(&[statement]));
    let response = session
        .client
        .fetch(&request.in_session(&session.transaction.headers))?;
    if let Some(headers) = response.session_headers() {
        session.transaction.update(headers);
    }
    let json = response.json()?;
    match json["error"].as_str().or(json["results"][0]["error"].as_str()) {
        Some(error) => Err(ClientError::Request(error.to_owned())),
        None => Ok(json["results"][0].clone()),
    }
}

/// Splits `text` into arguments by the rules of `sqlite3`: only a quote at the start of an argument is special, and
/// backslash escapes such as `\t` apply everywhere except in single quotes.
///
/// Source: <https://sqlite.org/cli.html#dot_command_arguments>
fn split_arguments(text: &str) -> Vec<String> {
    let mut arguments = Vec::new();
    let mut characters = text.chars().peekable();
    loop {
        while characters.next_if(char::is_ascii_whitespace).is_some() {}
        if characters.peek().is_none() {
            return arguments;
        }
        let quote = characters.next_if(|c| matches!(c, '"' | '\''));
        let mut argument = String::new();
        while let Some(c) = characters.next() {
            if quote.map_or(c.is_ascii_whitespace(), |quote| c == quote) {
                break;
            }
            if c != '\\' || quote == Some('\'') {
                argument.push(c);
                continue;
            }
            let octal_digits = std::iter::from_fn(|| characters.next_if(|c| c.is_digit(8))?.to_digit(8));
            let code = octal_digits.take(3).reduce(|code, digit| code * 8 + digit);
            let escaped = code
                .and_then(char::from_u32)
                .or_else(|| characters.next().map(unescape));
            argument.push(escaped.unwrap_or('\\'));
        }
        arguments.push(argument);
    }
}

/// Returns the character that a backslash followed by `letter` represents.
fn unescape(letter: char) -> char {
    match letter {
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        other => other,
    }
}
