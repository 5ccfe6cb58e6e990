//! Expands environment variables in configuration files, so that the files do not need to contain keys or passwords.

/// Replaces `$NAME` and `${NAME}` with the value of the environment variable, or with an empty string if it is unset.
/// `$$` becomes `$`, and any other `$` is left unchanged.
///
/// Trailing newlines are removed from values, because a Kubernetes Secret that was created with `echo` ends with a
/// newline.
pub fn expand(text: &str) -> String {
    expand_with(text, |name| std::env::var(name).unwrap_or_default())
}

fn expand_with(text: &str, look_up: impl Fn(&str) -> String) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        let (name, remainder) = match after.strip_prefix('{').and_then(|braced| braced.split_once('}')) {
            Some((name, remainder)) if variable_name_length(name) == name.len() => (name, remainder),
            _ => after.split_at(variable_name_length(after)),
        };
        if name.is_empty() {
            expanded.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
        } else {
            expanded.push_str(look_up(name).trim_end_matches(['\r', '\n']));
            rest = remainder;
        }
    }
    expanded.push_str(rest);
    expanded
}

fn variable_name_length(text: &str) -> usize {
    let is_name_char = |c: char| c == '_' || c.is_ascii_alphanumeric();
    text.find(|c| !is_name_char(c)).unwrap_or(text.len())
}

#[cfg(test)]
mod tests;
