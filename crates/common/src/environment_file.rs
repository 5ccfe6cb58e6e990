//! Parses the environment files of the systemd units, such as `quorlited.conf`. See `EnvironmentFile` in systemd.exec(5).
//!
//! The files contain secrets, so no error quotes a value.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

/// The variable with the flags that `quorlited setup` generates.
pub const CLUSTER_FLAGS_VARIABLE: &str = "QUORLITED_CLUSTER_FLAGS";

/// The variable with the operator's flags, which take precedence.
pub const FLAGS_VARIABLE: &str = "QUORLITED_FLAGS";

/// The characters that need a backslash between double quotes, both for systemd and for a shell.
pub const ESCAPED_CHARACTERS: &str = "\\\"$`";

/// The values of environment variables by name.
pub type Variables = BTreeMap<String, String>;

/// A mistake in an environment file.
#[derive(Debug, thiserror::Error)]
pub enum SyntaxError {
    /// A quoted text does not end.
    #[error("a closing quote is missing")]
    MissingQuote,
    /// The named variable has several assignments.
    #[error("{0} is set more than once, and only the last value would apply; combine the values in one assignment")]
    RepeatedVariable(String),
    /// A line does not start with the name of a variable and an equals sign.
    #[error(
        "systemd would ignore a line that is not NAME=VALUE; remove any `export`, and put all flags in {FLAGS_VARIABLE}"
    )]
    InvalidName,
}

/// Decodes a file that an operator has written into the form that systemd reads correctly: UTF-8 without a byte order
/// mark, and with line feeds.
pub fn decode(bytes: &[u8]) -> std::io::Result<String> {
    Ok(crate::text::decode(bytes)?.replace("\r\n", "\n"))
}

/// Returns the variables that systemd would set. The last assignment of a variable applies.
///
/// # Errors
///
/// Fails if a quote is not closed.
pub fn parse_variables(text: &str) -> Result<Variables, SyntaxError> {
    let assignments = read_assignments(text)?.into_iter();
    let named = assignments.filter(|(name, _)| is_variable_name(name));
    Ok(named.filter_map(|(name, value)| Some((name, value?))).collect())
}

/// Like [`parse_variables`], for a file that has yet to be deployed.
///
/// # Errors
///
/// Also fails if a line would have no effect.
pub fn validate_variables(text: &str) -> Result<Variables, SyntaxError> {
    let mut variables = Variables::new();
    for (name, value) in read_assignments(text)? {
        if !is_variable_name(&name) {
            return Err(SyntaxError::InvalidName);
        }
        let value = value.ok_or(SyntaxError::InvalidName)?;
        if variables.insert(name.clone(), value).is_some() {
            return Err(SyntaxError::RepeatedVariable(name));
        }
    }
    Ok(variables)
}

/// Removes the variables that contain flags, and returns the arguments that the unit builds from them.
///
/// # Errors
///
/// Fails if a quote is not closed.
pub fn take_arguments(variables: &mut Variables) -> Result<Vec<String>, SyntaxError> {
    let mut arguments = Vec::new();
    for name in [CLUSTER_FLAGS_VARIABLE, FLAGS_VARIABLE] {
        arguments.extend(split_words(&variables.remove(name).unwrap_or_default())?);
    }
    Ok(arguments)
}

fn is_variable_name(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Returns the name and the value of each line that is not blank or a comment. Without an equals sign, it has no value.
fn read_assignments(text: &str) -> Result<Vec<(String, Option<String>)>, SyntaxError> {
    let mut assignments = Vec::new();
    let mut input = text.chars().peekable();
    while let Some(first) = input.find(|character| !character.is_whitespace()) {
        if matches!(first, '#' | ';') {
            while input.next_if(|character| *character != '\n').is_some() {}
            continue;
        }
        let mut name = String::from(first);
        while let Some(character) = input.next_if(|character| !matches!(character, '=' | '\n')) {
            name.push(character);
        }
        let value = match input.next() {
            Some('=') => Some(read_value(&mut input)?),
            _ => None,
        };
        assignments.push((name.trim_end().to_owned(), value));
    }
    Ok(assignments)
}

/// Reads a variable's value, up to the end of its last line. Quotes are special only at the start of the value.
fn read_value(input: &mut Peekable<Chars<'_>>) -> Result<String, SyntaxError> {
    while input.next_if(|character| matches!(character, ' ' | '\t')).is_some() {}
    let mut quote = input.next_if(|character| matches!(character, '"' | '\''));
    let mut value = String::new();
    loop {
        match (input.next(), quote) {
            (None, Some(_)) => return Err(SyntaxError::MissingQuote),
            (None | Some('\n'), None) => return Ok(value),
            (character, Some(_)) if character == quote => quote = None,
            (Some('\\'), None | Some('"')) => match input.next() {
                None | Some('\n') => {}
                Some(next) if quote.is_none() || ESCAPED_CHARACTERS.contains(next) => value.push(next),
                Some(next) => value.extend(['\\', next]),
            },
            (Some(character), _) => value.push(character),
        }
    }
}

/// Splits a value into arguments, as systemd does for `$VARIABLE` in a command line.
///
/// # Errors
///
/// Fails if a quote is not closed.
pub fn split_words(value: &str) -> Result<Vec<String>, SyntaxError> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut input = value.chars();
    while let Some(character) = input.next() {
        if quote.is_none() && character.is_ascii_whitespace() {
            words.extend(word.take());
            continue;
        }
        let word = word.get_or_insert_default();
        match character {
            '\\' => word.extend(input.next()),
            '"' | '\'' if quote.is_none() => quote = Some(character),
            _ if quote == Some(character) => quote = None,
            _ => word.push(character),
        }
    }
    if quote.is_some() {
        return Err(SyntaxError::MissingQuote);
    }
    words.extend(word);
    Ok(words)
}
