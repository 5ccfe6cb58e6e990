//! Interprets a host's flags, variables and users, so that a change can be described before it is made.
//!
//! Any value may be a secret, so descriptions contain only names.

use std::collections::{BTreeMap, BTreeSet};

use common::config_file::expand_variables_with;
use common::environment_file::{SyntaxError, Variables, parse_variables, take_arguments};
use serde_json::Value;

#[cfg(test)]
mod tests;

/// The flags that protect a node only while they have a value.
const SECURITY_FLAGS: [&str; 12] = [
    "-auth",
    "-cluster-secret-file",
    "-http-ca-cert",
    "-http-cert",
    "-http-key",
    "-http-verify-common-name",
    "-join-as",
    "-node-ca-cert",
    "-node-cert",
    "-node-key",
    "-node-verify-common-name",
    "-node-verify-server-name",
];

/// The boolean flags that protect a node, each with its secure value. All default to false.
const SECURITY_SWITCHES: [(&str, bool); 3] = [
    ("-http-verify-client", true),
    ("-node-no-verify", false),
    ("-node-verify-client", true),
];

/// The backup fields that can change without a confirmation.
const ROUTINE_BACKUP_FIELDS: [&str; 5] = [
    "interval",
    "sub.access_key",
    "sub.access_key_id",
    "sub.credentials_path",
    "sub.secret_access_key",
];

/// The backup fields that can be added without a confirmation.
const PROTECTIVE_BACKUP_FIELDS: [&str; 2] = ["continuous", "key_file"];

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
        self.find_value("-auto-backup")
    }

    fn find_value(&self, flag: &str) -> Option<&str> {
        self.flags
            .get(flag)
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }

    fn is_enabled(&self, flag: &str) -> bool {
        matches!(self.find_value(flag), Some("1" | "t" | "T" | "true" | "TRUE" | "True"))
    }

    /// Lists the authentication and TLS flags whose protection ends with the settings `new`.
    pub fn list_weakened_flags(&self, new: &Self) -> Vec<&'static str> {
        let mut flags = Vec::from(SECURITY_FLAGS);
        flags.retain(|flag| self.find_value(flag).is_some() && new.find_value(flag).is_none());
        for (flag, secure) in SECURITY_SWITCHES {
            if self.is_enabled(flag) == secure && new.is_enabled(flag) != secure {
                flags.push(flag);
            }
        }
        flags
    }

    /// Parses a backup configuration as a node with these variables would. Returns `None` if it is not a JSON object.
    pub fn parse_backup_fields(&self, content: &[u8]) -> Option<BackupFields> {
        let look_up = |name: &str| self.variables.get(name).cloned().unwrap_or_default();
        let text = expand_variables_with(&common::text::decode(content).ok()?, look_up);
        let mut fields: BackupFields = serde_json::from_str(&text).ok()?;
        if let Some(Value::Object(sub)) = fields.remove("sub") {
            fields.extend(sub.into_iter().map(|(name, value)| (format!("sub.{name}"), value)));
        }
        // The storage clients read these variables themselves, so they can move the backups without a change to the file.
        for (name, value) in &self.variables {
            if is_storage_variable(name) && (name.contains("ENDPOINT") || name.contains("REGION")) {
                fields.insert(format!("${name}"), value.as_str().into());
            }
        }
        fields.retain(|_, value| match value {
            Value::Null | Value::Bool(false) => false,
            Value::String(text) => !text.trim().is_empty(),
            _ => true,
        });
        Some(fields)
    }
}

fn is_storage_variable(name: &str) -> bool {
    name.starts_with("AWS_") || name.starts_with("AZURE_")
}

fn parse_flag_name(word: &str) -> Option<&str> {
    let name = word.strip_prefix("--").or(word.strip_prefix('-'))?.split('=').next()?;
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
    is_name.then_some(name)
}

/// The fields of a backup configuration by path, e.g. `sub.bucket`. Empty and false values count as missing.
pub type BackupFields = BTreeMap<String, Value>;

/// Describes the changes to a backup configuration that need a confirmation. That includes any unknown field.
pub fn list_backup_risks(old: &BackupFields, new: &BackupFields) -> Vec<String> {
    let mut risks = Vec::new();
    for name in BTreeSet::from_iter(old.keys().chain(new.keys()).map(String::as_str)) {
        let adds_protection = PROTECTIVE_BACKUP_FIELDS.contains(&name) && !old.contains_key(name);
        if old.get(name) == new.get(name) || ROUTINE_BACKUP_FIELDS.contains(&name) || adds_protection {
            continue;
        }
        risks.push(match (name, new.get(name)) {
            ("continuous", None) => "removing `continuous` turns off the log archive".to_owned(),
            ("key_file", None) => "removing `key_file` turns off backup encryption".to_owned(),
            _ => format!("changing `{name}` can affect which backups are kept and can be restored"),
        });
    }
    risks
}

/// Returns the entries of each user in a users file, or `None` if the file is invalid.
pub fn parse_users(content: &[u8]) -> Option<BTreeMap<String, Vec<Value>>> {
    let mut users = BTreeMap::<String, Vec<Value>>::new();
    for entry in serde_json::from_str::<Vec<Value>>(&common::text::decode(content).ok()?).ok()? {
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
