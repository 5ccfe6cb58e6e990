//! Prints a JSON document, such as `/status`, as indented `key: value` lines.

use std::fmt::Write as _;

use serde_json::Value;

/// Formats JSON as `key: value` lines with sorted keys, indented by two spaces per level. Null values are omitted.
pub fn format_key_value_lines(value: &Value) -> String {
    let mut text = String::new();
    append_key_value_lines(value, 0, &mut text);
    text
}

fn append_key_value_lines(value: &Value, depth: usize, text: &mut String) {
    let indent = "  ".repeat(depth);
    match value {
        Value::Object(members) => {
            let mut members: Vec<_> = members.iter().filter(|(_, member)| !member.is_null()).collect();
            members.sort_by_key(|(name, _)| name.as_str());
            for (name, member) in members {
                if let Some(scalar) = format_scalar(member) {
                    let _ = writeln!(text, "{indent}{name}: {scalar}");
                } else {
                    let _ = writeln!(text, "{indent}{name}:");
                    append_key_value_lines(member, depth + 1, text);
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|item| append_key_value_lines(item, depth, text)),
        value => {
            let _ = writeln!(text, "{indent}{}", format_scalar(value).unwrap_or_default());
        }
    }
}

/// Formats a scalar, or an array of scalars, on one line. Returns `None` if `value` is or contains an object.
fn format_scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Object(_) => None,
        Value::Array(items) => {
            let items: Option<Vec<String>> = items.iter().map(format_scalar).collect();
            Some(format!("[{}]", items?.join(" ")))
        }
        value => Some(value.to_string()),
    }
}
