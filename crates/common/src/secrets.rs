//! Hides secrets in errors, problems, the audit log and the logged command line.
//!
//! Any option can receive a URL or an inline configuration by mistake, and its error then quotes the value. Such a value
//! is often invalid, e.g. because its password is not escaped, so this module does not use a URL parser.

use std::ffi::OsStr;

#[cfg(test)]
mod tests;

const PLACEHOLDER: &str = "[redacted]";

/// The characters that end the host of a URL.
const HOST_ENDS: &[char] = &['/', '\\', '?', '#'];

/// Hides the credentials and the query string of each URL in `text`, e.g. `https://[redacted]@db1:4001?[redacted]`.
///
/// `arguments` are the user's inputs that `text` may quote. Their extent is known, so they can contain spaces or omit the
/// scheme. Inline JSON and the path of a URL, which is the secret of many webhooks, are hidden as well.
pub fn hide_secrets(text: &str, arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> String {
    let mut hidden = text.to_owned();
    for argument in arguments {
        let argument = argument.as_ref().to_string_lossy();
        let value = match argument.split_once('=') {
            Some((option, value)) if option.starts_with('-') && !option.contains([':', '?', '/', '{']) => value.trim(),
            _ => argument.trim(),
        };
        // A shell may have split JSON at its spaces. SQL contains quotes too, but has several words.
        if value.starts_with('{') || value.contains(['{', '}', '"']) && !value.contains(' ') {
            replace_secret(&mut hidden, value, PLACEHOLDER);
        }
        // `-http-allow-origin` takes a list of URLs without paths.
        let is_origin = |url: &str| url.split_once("://").is_some_and(|(_, host)| !host.contains(HOST_ENDS));
        let is_url = value.contains("://") && !value.split(',').all(is_origin);
        let has_parameters = value.split_once('?').is_some_and(|(_, query)| query.contains('='));
        if is_url || has_parameters || has_credentials(value) {
            hide_address(&mut hidden, value, HOST_ENDS);
        }
    }
    for word in text.split_whitespace() {
        if word.contains("://") || has_credentials(word) {
            hide_address(
                &mut hidden,
                word.trim_end_matches([')', ',', ':', ';', '\'', '"']),
                &['?'],
            );
        }
    }
    hidden
}

/// Returns whether `address` has a password, or a token before its host. An email address or a file name has neither.
fn has_credentials(address: &str) -> bool {
    let Some((credentials, host)) = address.rsplit_once('@') else {
        return false;
    };
    let has_port_or_path = host.trim_end_matches(':').contains([':', '/']);
    credentials.contains(':') || has_port_or_path && !credentials.contains('/')
}

/// Hides the credentials of `address` in `text`, and the part of `address` that follows one of `separators`. The parts are
/// replaced separately, because an error may quote only one host of a list.
fn hide_address(text: &mut String, address: &str, separators: &[char]) {
    let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
    let (credentials, location) = rest.rsplit_once('@').unwrap_or(("", rest));
    if credentials.contains(HOST_ENDS) {
        // Either the password has an unescaped slash, or the query string has an at sign.
        replace_secret(text, rest, PLACEHOLDER);
    } else if let Some(at) = location.find(separators).filter(|at| at + 1 < location.len()) {
        replace_secret(text, location, &format!("{}{PLACEHOLDER}", &location[..=at]));
    }
    // Without a scheme, the user name cannot be told apart from an option that precedes it, as in `-pada:secret@db1`.
    let secret = match credentials.split_once(':') {
        Some((_, password)) if scheme.is_empty() => password,
        _ => credentials,
    };
    if !secret.is_empty() {
        replace_secret(text, &format!("{secret}@"), &format!("{PLACEHOLDER}@"));
    }
}

/// Replaces `secret` in `text`, even if it is written with the escape sequences of a quoted string.
fn replace_secret(text: &mut String, secret: &str, replacement: &str) {
    let quoted = format!("{secret:?}");
    *text = text
        .replace(&quoted[1..quoted.len() - 1], replacement)
        .replace(secret, replacement);
}
