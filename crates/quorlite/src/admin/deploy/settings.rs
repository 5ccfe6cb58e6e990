//! Interprets a host's flags, variables and users, so that a change can be described before it is made.
//!
//! Any value may be a secret, so descriptions contain only names.

use std::collections::{BTreeMap, BTreeSet};

use common::environment_file::{SyntaxError, Variables, parse_variables, take_arguments};
use serde_json::Value;

#[cfg(test)]
mod tests;

/// The flags and the other environment variables with which systemd starts a node.
pub struct NodeSettings {
    /// The effective value of each flag, by its name with one dash.
    pub flags: BTreeMap<String, String>,
    pub variables: Variables,
}

impl NodeSettings {
    /// Parses the contents of `cluster.conf` and `quorlited.conf`.
    pub fn parse(files: [&[u8]; 2]) -> Result<Self, SyntaxError> {
        let mut variables = Variables::new();
        for content in files {
            variables.extend(parse_variables(&String::from_utf8_lossy(content))?);
        }
        let mut flags = BTreeMap::new();
        let mut words = take_arguments(&mut variables)?.into_iter().peekable();
        // The flags may belong to another release, so their syntax has to show which of them have a value.
        while let Some(word) = words.next() {
            let Some(name) = parse_flag_name(&word) else { continue };
            let value = match word.split_once('=') {
                Some((_, value)) => Some(value.to_owned()),
                None => words.next_if(|next| parse_flag_name(next).is_none()),
            };
            flags.insert(format!("-{name}"), value.unwrap_or_else(|| "true".to_owned()));
        }
        Ok(Self { flags, variables })
    }

    /// Returns the path of the `-auto-backup` file, or `None` if automatic backups are off.
    pub fn backup_config(&self) -> Option<&str> {
        self.flags
            .get("-auto-backup")
            .map(String::as_str)
            .filter(|path| !path.is_empty())
    }
}

fn parse_flag_name(word: &str) -> Option<&str> {
    let name = word.strip_prefix("--").or(word.strip_prefix('-'))?.split('=').next()?;
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
    is_name.then_some(name)
}

/// The fields of a backup configuration by name.
pub type BackupFields = BTreeMap<String, Value>;

/// Returns whether a backup configuration enables the log archive.
pub fn archives_log(fields: &BackupFields) -> bool {
    fields.get("continuous") == Some(&Value::Bool(true))
}

/// Returns the entries of each user in a users file, or `None` if the file is invalid.
pub fn parse_users(content: &[u8]) -> Option<BTreeMap<String, Vec<Value>>> {
    let mut users = BTreeMap::<String, Vec<Value>>::new();
    for entry in serde_json::from_slice::<Vec<Value>>(content).ok()? {
        users
            .entry(entry["username"].as_str()?.to_owned())
            .or_default()
            .push(entry);
    }
    Some(users)
}

/// Returns e.g. `flags: remove -auto-backup, add -memory-limit` for the subject `flags`, or `None` if nothing differs.
pub fn describe_differences<T: PartialEq>(
    subject: &str,
    old: &BTreeMap<String, T>,
    new: &BTreeMap<String, T>,
) -> Option<String> {
    let mut differences = Vec::new();
    for name in BTreeSet::from_iter(old.keys().chain(new.keys())) {
        let verb = match (old.get(name), new.get(name)) {
            (None, _) => "add",
            (_, None) => "remove",
            (old, new) if old != new => "change",
            _ => continue,
        };
        differences.push(format!("{verb} {name}"));
    }
    (!differences.is_empty()).then(|| format!("{subject}: {}", differences.join(", ")))
}
