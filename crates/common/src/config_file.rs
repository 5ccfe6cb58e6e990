//! Reads the JSON configuration files for backups, change data capture and discovery.
//!
//! Like rqlite, the server accepts unknown fields. A typo such as `keepDay` would then go unnoticed, so
//! [`ConfigObject`] tracks which fields have been read and warns about the rest.
//!
//! We do not derive `Deserialize`, because serde's errors quote the offending value, which may be a secret. The errors
//! in this module name the field and describe the expected value instead.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use serde_json::{Map, Value};
use tracing::warn;

use crate::{closest_match, duration, text};

#[cfg(test)]
mod tests;

/// The shortest duration that is accepted without a warning. A number without a unit is interpreted as nanoseconds, so
/// a shorter duration probably means that the user forgot the unit, e.g. wrote `30` instead of `"30s"`.
const PLAUSIBLE_DURATION_MIN_NS: i64 = 1_000_000;

/// A result whose error is a message for the user.
pub type ConfigResult<T> = Result<T, String>;

/// A JSON object in a configuration file. A field that is `null` counts as missing. Each getter fails if the field has
/// the wrong type.
#[derive(Default)]
pub struct ConfigObject {
    fields: Map<String, Value>,
    /// The prefix for this object's field names, e.g. `sub.`. Empty at the top level.
    path: String,
    state: Rc<RefCell<ParseState>>,
}

/// A field that the parser has not read.
pub struct UnknownField {
    /// The field's full name, e.g. `sub.buckit`.
    pub path: String,
    /// A missing field with a similar name.
    pub suggestion: Option<String>,
}

/// State that all objects of one file share during parsing.
#[derive(Default)]
struct ParseState {
    /// The full paths of all fields that the parser has looked up.
    known_fields: BTreeSet<String>,
    /// Warnings about suspicious values.
    warnings: Vec<String>,
}

impl ConfigObject {
    /// Parses the text of a configuration file, which must be one JSON object.
    pub fn parse(text: &str) -> ConfigResult<Self> {
        match serde_json::from_str(text) {
            Ok(Value::Object(fields)) => Ok(Self {
                fields,
                ..Self::default()
            }),
            Ok(_) => Err("expected a single JSON object".to_owned()),
            Err(error) => Err(format!(
                "invalid JSON at line {}, column {}",
                error.line(),
                error.column()
            )),
        }
    }

    /// Returns a warning for each unknown field or suspicious value. Call this method only after reading all known
    /// fields, because any field that has not been read counts as unknown.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = self.state.borrow().warnings.clone();
        for UnknownField { path, suggestion } in self.list_unknown_fields() {
            warnings.push(match suggestion {
                Some(suggestion) => format!("unknown field `{path}`; did you mean `{suggestion}`?"),
                None => format!("unknown field `{path}`"),
            });
        }
        warnings
    }

    /// Logs the result of [`Self::warnings`]. `file` identifies the configuration in the log.
    pub fn log_warnings(&self, file: &str) {
        for warning in self.warnings() {
            warn!(%file, warning, "possible mistake in configuration file");
        }
    }

    /// Returns the fields that have not been read, including those of nested objects.
    pub fn list_unknown_fields(&self) -> Vec<UnknownField> {
        let mut unknown = Vec::new();
        let known_fields = &self.state.borrow().known_fields;
        for (name, value) in &self.fields {
            let path = format!("{}{name}", self.path);
            if !known_fields.contains(&path) {
                let siblings = known_fields.iter().filter_map(|path| path.strip_prefix(&self.path));
                let missing = siblings.filter(|known| !known.contains('.') && !self.has_field(known));
                let suggestion = closest_match(name, missing).map(str::to_owned);
                unknown.push(UnknownField { path, suggestion });
            } else if let Value::Object(fields) = value {
                unknown.extend(self.nested_object(name, fields).list_unknown_fields());
            }
        }
        unknown
    }

    /// Returns whether the object has the field `name`, without marking the field as known.
    pub fn has_field(&self, name: &str) -> bool {
        self.fields.contains_key(name)
    }

    /// Reads an optional field with `convert`, which returns `None` for an invalid value. `expected` describes a valid
    /// value, e.g. "true or false", and completes the error message "`name` must be …".
    pub fn field<T>(
        &self,
        name: &str,
        expected: &str,
        convert: impl FnOnce(&Value) -> Option<T>,
    ) -> ConfigResult<Option<T>> {
        let path = format!("{}{name}", self.path);
        self.state.borrow_mut().known_fields.insert(path);
        let value = self.fields.get(name).filter(|value| !value.is_null());
        let converted = value.map(|value| convert(value).ok_or_else(|| format!("`{name}` must be {expected}")));
        converted.transpose()
    }

    fn nested_object(&self, name: &str, fields: &Map<String, Value>) -> Self {
        Self {
            fields: fields.clone(),
            path: format!("{}{name}.", self.path),
            state: Rc::clone(&self.state),
        }
    }

    /// Reads an optional JSON object.
    pub fn object(&self, name: &str) -> ConfigResult<Option<Self>> {
        self.field(name, "an object: {…}", |value| {
            Some(self.nested_object(name, value.as_object()?))
        })
    }

    /// Reads an optional string exactly as it is written. An empty string counts as missing.
    pub fn raw_string(&self, name: &str) -> ConfigResult<Option<String>> {
        let text = self.field(name, "a string", |value| value.as_str().map(str::to_owned))?;
        Ok(text.filter(|text| !text.is_empty()))
    }

    /// Reads an optional one-line string, which defaults to empty. Whitespace is trimmed, because a Kubernetes Secret
    /// created with `echo` ends in a newline.
    pub fn string(&self, name: &str) -> ConfigResult<String> {
        let text = self.raw_string(name)?.unwrap_or_default();
        if text.trim().contains(char::is_control) {
            Err(format!("`{name}` contains a line break or another control character"))
        } else {
            Ok(text.trim().to_owned())
        }
    }

    /// Like [`Self::string`], but fails if the string is missing or empty.
    pub fn required_string(&self, name: &str) -> ConfigResult<String> {
        let text = Some(self.string(name)?).filter(|text| !text.is_empty());
        text.ok_or_else(|| format!("`{name}` is missing or empty"))
    }

    /// Reads an optional boolean, which defaults to false.
    pub fn flag(&self, name: &str) -> ConfigResult<bool> {
        Ok(self.field(name, "true or false", Value::as_bool)?.unwrap_or(false))
    }

    /// Reads an optional non-negative integer.
    pub fn count(&self, name: &str) -> ConfigResult<Option<u64>> {
        self.field(name, "a non-negative integer", Value::as_u64)
    }

    /// Reads an optional duration that must be positive.
    pub fn duration(&self, name: &str) -> ConfigResult<Option<Duration>> {
        match self.duration_ns(name)? {
            Some(..=0) => Err(format!("`{name}` must be {EXPECTED_DURATION}")),
            ns => Ok(ns.map(duration::from_ns)),
        }
    }

    /// Reads a duration. Returns `default` if the duration is missing, zero or negative.
    pub fn duration_or(&self, name: &str, default: Duration) -> ConfigResult<Duration> {
        let ns = self.duration_ns(name)?.filter(|ns| *ns > 0);
        Ok(ns.map_or(default, duration::from_ns))
    }

    /// Reads a duration that is given as a string in Go's syntax or as a number of nanoseconds.
    fn duration_ns(&self, name: &str) -> ConfigResult<Option<i64>> {
        if let Some(Value::String(text)) = self.fields.get(name)
            && text.parse::<f64>().is_ok_and(|number| number > 0.0)
        {
            return Err(format!(
                "`{name}` has no unit: write \"{text}s\" for seconds, \"{text}m\" for minutes"
            ));
        }
        let ns = self.field(name, EXPECTED_DURATION, |value| {
            value.as_str().map_or(value.as_i64(), duration::parse_ns)
        })?;
        if let Some(ns @ 1..PLAUSIBLE_DURATION_MIN_NS) = ns {
            self.state.borrow_mut().warnings.push(format!(
                "`{name}` has no unit, so it means {ns} nanoseconds; write \"{ns}s\" for seconds, \"{ns}m\" for \
                 minutes"
            ));
        }
        Ok(ns)
    }
}

const EXPECTED_DURATION: &str = "a duration greater than 0, such as \"10m\"";

/// Reads a certificate, key or token that a configuration refers to. The error names the file.
pub fn read_file(path: &str) -> ConfigResult<Vec<u8>> {
    text::read_pem_file(path).map_err(|error| format!("could not read {path}: {error}"))
}

/// Replaces `$NAME` and `${NAME}` with the value of the environment variable, or with an empty string if it is unset.
/// `$$` becomes `$`, and any other `$` is left unchanged.
///
/// Trailing newlines are removed from values, because a Kubernetes Secret that was created with `echo` ends with a
/// newline.
pub fn expand(text: &str) -> String {
    expand_variables_with(text, |name| std::env::var(name).unwrap_or_default())
}

/// Like [`expand`], but takes the value of each variable from `look_up`.
pub fn expand_variables_with(text: &str, mut look_up: impl FnMut(&str) -> String) -> String {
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

/// Returns the names of the variables that [`expand`] replaces in `text`.
pub fn find_variable_names(text: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    expand_variables_with(text, |name| {
        names.insert(name.to_owned());
        String::new()
    });
    names
}

/// Adds the variables that have caused `error` to it. `text` is the configuration before it was expanded with `look_up`.
pub fn name_invalid_variables(error: String, text: &str, look_up: impl Fn(&str) -> String) -> String {
    // A number is valid both inside and outside a string.
    let is_json_with_only = |variable: &str| {
        let expanded = expand_variables_with(text, |name| {
            if name == variable {
                look_up(name)
            } else {
                "1".to_owned()
            }
        });
        serde_json::from_str::<Value>(&expanded).is_ok()
    };
    let mut names = find_variable_names(text);
    names.retain(|name| is_json_with_only("") && !is_json_with_only(name));
    // The error of a field starts with its name.
    if let Some(field) = error.split('`').nth(1)
        && let Some((_, value)) = text.split_once(&format!("\"{field}\""))
    {
        names.extend(find_variable_names(value.split([',', '\n']).next().unwrap_or(value)));
    }
    if names.is_empty() {
        return error;
    }
    format!(
        "{error}; check the value of the environment variable {}",
        Vec::from_iter(names).join(" and ")
    )
}

fn variable_name_length(text: &str) -> usize {
    let is_name_char = |c: char| c == '_' || c.is_ascii_alphanumeric();
    text.find(|c| !is_name_char(c)).unwrap_or(text.len())
}
