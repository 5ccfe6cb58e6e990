//! Puts environment variables into the text of configuration files, so that no file needs keys and passwords in it.

/// Replaces `$NAME` and `${NAME}` by variables of the environment, unset ones by nothing. Any other `$` stays, and `$$` becomes `$`.
///
/// Line breaks at the end of a value are left out: Kubernetes Secrets that were made by `echo` have one.
pub fn expand(text: &str) -> String {
    replace(text, |name| std::env::var(name).unwrap_or_default())
}

fn replace(text: &str, variable: impl Fn(&str) -> String) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        let (name, behind) = match after.strip_prefix('{').and_then(|braced| braced.split_once('}')) {
            Some((name, behind)) if name_length(name) == name.len() => (name, behind),
            _ => after.split_at(name_length(after)),
        };
        if name.is_empty() {
            expanded.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
        } else {
            expanded.push_str(variable(name).trim_end_matches(['\r', '\n']));
            rest = behind;
        }
    }
    expanded.push_str(rest);
    expanded
}

fn name_length(text: &str) -> usize {
    let is_part = |c: char| c == '_' || c.is_ascii_alphanumeric();
    text.find(|c| !is_part(c)).unwrap_or(text.len())
}

#[cfg(test)]
mod tests;
