//! Parses the arguments of dot commands.

use crate::client::ClientError;

/// Returns `argument`, or the error "please specify {what}" if `argument` is empty.
pub fn require_argument<'a>(argument: &'a str, what: &str) -> Result<&'a str, ClientError> {
    if argument.is_empty() {
        return Err(ClientError::Usage(format!("please specify {what}")));
    }
    Ok(argument)
}

/// Fails if `argument` starts with an option, such as `--data-only` or `-x`. Many commands of `sqlite3` have options,
/// which must not be mistaken for the name of a file or table.
pub fn reject_option(argument: &str) -> Result<(), ClientError> {
    let word = argument.split_whitespace().next().unwrap_or_default();
    if word.starts_with('-') && word.trim_start_matches('-').starts_with(char::is_alphabetic) {
        return Err(ClientError::Usage(format!(
            "unsupported option {word}; enter .help for the command's arguments, and quote a name that starts with a dash"
        )));
    }
    Ok(())
}

/// Splits `text` into its first word and the rest. A word can contain spaces if they are quoted or escaped with a
/// backslash, as in the paths that tab completion inserts.
pub fn split_first_word(text: &str) -> (String, &str) {
    let text = text.trim_start();
    let mut word = String::new();
    let mut quote = None;
    let mut characters = text.char_indices();
    while let Some((at, c)) = characters.next() {
        match (c, quote) {
            (c, Some(open)) if c == open => quote = None,
            ('"' | '\'', None) => quote = Some(c),
            ('\\', None) => word.extend(characters.next().map(|(_, c)| c)),
            (c, None) if c.is_whitespace() => return (word, text[at..].trim()),
            (c, _) => word.push(c),
        }
    }
    (word, "")
}

/// Parses the whole argument as a file path. Unescaped spaces are part of the path, for compatibility with scripts
/// written for rqlite's shell. However, if `argument` starts with a quote or contains a backslash, the path is its
/// first word, as parsed by [`split_first_word`]. If `argument` is empty, the error is "please specify {what}".
pub fn parse_path(argument: &str, what: &str) -> Result<String, ClientError> {
    let argument = require_argument(argument, what)?;
    reject_option(argument)?;
    let is_quoted = argument.starts_with(['"', '\'']) || argument.contains('\\');
    Ok(if is_quoted {
        split_first_word(argument).0
    } else {
        argument.to_owned()
    })
}

/// Parses an argument that is the name of a table, e.g. `pet` or `"order items"`. Returns `None` if the argument
/// consists of several words.
pub fn parse_table_name(argument: &str) -> Option<String> {
    if !argument.starts_with(['"', '\'']) {
        return (!argument.contains(char::is_whitespace)).then(|| argument.to_owned());
    }
    let (name, rest) = split_first_word(argument);
    rest.is_empty().then_some(name)
}

/// Parses the value of a boolean setting, in any of the spellings that `sqlite3` accepts.
pub fn parse_on_off(argument: &str) -> Result<bool, ClientError> {
    match argument.to_ascii_lowercase().as_str() {
        "on" | "yes" | "true" | "1" => Ok(true),
        "off" | "no" | "false" | "0" => Ok(false),
        _ => Err(ClientError::Usage(format!(
            "invalid option '{argument}'. Use 'on' or 'off'"
        ))),
    }
}
