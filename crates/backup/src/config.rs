//! Parses the `-auto-backup` and `-auto-restore` configuration files.
//!
//! ```text
//!  file ──► ConfigObject ──► AutoBackup, AutoRestore ──► Destination
//! ```
//!
//! Server startup only reports unknown fields and unset environment variables. `quorlited backup check` treats these
//! warnings as errors. If such a mistake may have turned off encryption, the node starts, but stores nothing.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use common::closest_match;
use common::config_file::{self, ConfigObject, ConfigResult};
use tracing::warn;

use crate::error::Error;
use crate::names::parse_stamped_name;
use crate::repository::Repository;
use crate::retention::Retention;
use crate::storage::encryption::EncryptionKey;
use crate::storage::{Destination, server_encryption};
use crate::target::Selector;

#[cfg(test)]
mod tests;

/// The newest supported configuration file version.
const CONFIG_VERSION_MAX: u64 = 1;

/// Default for how long a request may go without progress.
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Default interval between uploads of newly committed entries to the log archive (the `delay` field).
const DEFAULT_ARCHIVE_DELAY: Duration = Duration::from_secs(1);

/// Maximum number of bytes of Raft log that each node retains for the log archive, and therefore how far the archive
/// can fall behind. Every node retains the log, because any node may become the leader and have to upload the backlog.
/// With a smaller limit, even a short outage of the bucket would force a new base backup.
const RETAINED_LOG_BYTES: u64 = 128 * 1024 * 1024;

/// Fields that only an `-auto-backup` file has.
const BACKUP_ONLY_FIELDS: [&str; 6] = [
    "interval",
    "timestamp",
    "keep_last",
    "keep_days",
    "no_compress",
    "vacuum",
];

/// Fields that an `-auto-backup` file has if it also serves as the `-auto-restore` file.
const RESTORE_ONLY_FIELDS: [&str; 3] = ["continue_on_failure", "history", "retire_existing"];

/// The fields of `sub` without which S3, Azure and Google Cloud Storage use the machine's credentials.
const CREDENTIAL_FIELDS: [&str; 3] = ["access_key_id", "access_key", "credentials_path"];

/// The parsed `-auto-backup` configuration.
#[derive(Clone, Debug)]
pub struct AutoBackup {
    pub(crate) interval: Duration,
    pub(crate) is_compressed: bool,
    /// Whether each backup is stored under a timestamped name instead of overwriting the previous backup.
    pub(crate) is_timestamped: bool,
    pub(crate) is_vacuumed: bool,
    pub(crate) retention: Retention,
    /// The interval between uploads of newly committed entries to the log archive, or `None` if log archiving is
    /// disabled.
    pub(crate) archive_delay: Option<Duration>,
    pub(crate) repository: Arc<Repository>,
    pub(crate) limits: SchedulerLimits,
    /// Describes each field that has no effect. The operator may rely on it, e.g. for encryption.
    pub(crate) ignored_fields: Vec<String>,
}

/// The sizes and intervals of the scheduler that operators cannot configure. Tests lower them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SchedulerLimits {
    /// Target size of the entries in one log segment, before compression. Compressing a segment takes a few times this
    /// much memory.
    pub segment_target_bytes: usize,
    /// Minimum time between two listings of the records, which reveal other heads.
    pub head_check_interval: Duration,
    /// Maximum time until the scheduler notices a change of its role, or that an extra backup is needed.
    pub tick_max: Duration,
    /// Minimum time between two backups for entries that a node could not reproduce.
    pub unreproduced_backup_interval: Duration,
}

impl Default for SchedulerLimits {
    fn default() -> Self {
        Self {
            segment_target_bytes: 8 * 1024 * 1024,
            head_check_interval: Duration::from_secs(5),
            tick_max: Duration::from_secs(1),
            unreproduced_backup_interval: Duration::from_secs(3600),
        }
    }
}

/// The parsed `-auto-restore` configuration.
#[derive(Clone, Debug)]
pub struct AutoRestore {
    /// The operator's timeout for the complete download. Without it, a download only times out if it makes no progress.
    pub(crate) timeout: Option<Duration>,
    pub(crate) continue_on_failure: bool,
    /// The history to restore, if the location contains several.
    pub(crate) selector: Selector,
    /// The configured name. Unlike the name of the repository, it may begin with a timestamp.
    pub(crate) file: String,
    pub(crate) repository: Arc<Repository>,
    /// The node's `-auto-backup` location.
    pub(crate) own_repository: Option<Arc<Repository>>,
    pub(crate) on_existing_head: OnExistingHead,
}

/// What to do if the node's own backup location has a head other than the restored history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnExistingHead {
    RejectIfNewer,
    Retire,
}

impl AutoBackup {
    /// Reads an `-auto-backup` file. Does not access the directory or the bucket.
    pub fn read(path: &Path) -> Result<Self, Error> {
        read_and_log_warnings(path, Self::from_fields)
    }

    fn from_fields(fields: &ConfigObject, source: ConfigSource<'_>) -> ConfigResult<Self> {
        let mut destination = parse_destination(fields, source.path, parse_timeout(fields)?)?;
        let interval = fields.duration("interval")?;
        let interval =
            interval.ok_or("`interval` is missing; set it to how often to check for changes, e.g. \"10m\"")?;
        let retention = Retention {
            last: fields.count("keep_last")?,
            days: fields.count("keep_days")?,
        };
        let delay = fields.duration("delay")?.unwrap_or(DEFAULT_ARCHIVE_DELAY);
        let archive_delay = fields.flag("continuous")?.then_some(delay);
        if retention.last == Some(0) {
            return Err("`keep_last` must be at least 1".to_owned());
        }
        let is_vacuumed = fields.flag("vacuum")?;
        if is_vacuumed && archive_delay.is_some() {
            warn!("ignoring `vacuum` because `continuous` is set; vacuuming can change the rowids that the log uses");
        }
        let is_compressed = !fields.flag("no_compress")?;
        let is_timestamped = fields.flag("timestamp")?;
        server_encryption::check(&fields.string("type")?, &fields.object("sub")?.unwrap_or_default())?;
        destination.key_mistake = find_server_key_mistake(fields, source.text);
        if destination.keys.is_empty() && destination.key_mistake.is_none() {
            destination.key_mistake = find_key_mistake(fields, source.text);
        }
        Ok(Self {
            ignored_fields: describe_ignored_fields(fields, source.text),
            interval,
            is_compressed,
            is_timestamped,
            is_vacuumed: is_vacuumed && archive_delay.is_none(),
            retention,
            archive_delay,
            limits: SchedulerLimits::default(),
            repository: Arc::new(Repository::new(destination)),
        })
    }

    /// Creates the backup directory if necessary, and fails unless it is writable. Does not contact a bucket.
    pub fn check_writable(&self) -> Result<(), Error> {
        self.repository.destination.check_writable()
    }

    /// Remembers in the data directory `dir` that a backup directory has held the repository, so that no backup is
    /// written below its mount point.
    pub fn attach_data_directory(&self, dir: &Path) -> Result<(), Error> {
        self.repository
            .destination
            .attach_state_file(&dir.join("backup-directory"))
    }

    /// Returns how many bytes of Raft log a node must retain for the log archive, or 0 if archiving is disabled.
    pub fn retained_log_bytes(&self) -> u64 {
        self.archive_delay.map_or(0, |_| RETAINED_LOG_BYTES)
    }
}

impl AutoRestore {
    /// Makes the restore check the node's own backup location for a newer state.
    pub fn with_auto_backup(mut self, backup: Option<&AutoBackup>) -> Self {
        self.own_repository = backup.map(|backup| backup.repository.clone());
        self
    }

    /// Like [`AutoBackup::attach_data_directory`], so that an unmounted source does not count as having no backup.
    pub fn attach_data_directory(&self, dir: &Path) -> Result<(), Error> {
        self.repository
            .destination
            .attach_state_file(&dir.join("restore-directory"))
    }

    /// Reads an `-auto-restore` file. Does not contact the bucket.
    pub fn read(path: &Path) -> Result<Self, Error> {
        read_and_log_warnings(path, Self::from_fields)
    }

    fn from_fields(fields: &ConfigObject, ConfigSource { path, .. }: ConfigSource<'_>) -> ConfigResult<Self> {
        let mut source = parse_destination(fields, path, DEFAULT_REQUEST_TIMEOUT)?;
        // The log is always restored. The field is accepted, so that one file can serve both flags.
        fields.flag("continuous")?;
        if fields.has_field("cluster") {
            return Err("`cluster` is not supported; use \"history\": \"ID\"".to_owned());
        }
        let selector = Selector::parse(&fields.string("history")?, Selector::Only);
        let file = source.name.clone();
        if let Some((_, name)) = parse_stamped_name(&file) {
            name.clone_into(&mut source.name);
        }
        Ok(Self {
            timeout: fields.duration("timeout")?,
            continue_on_failure: fields.flag("continue_on_failure")?,
            selector: selector.map_err(|error| format!("`history`: {error}"))?,
            file,
            repository: Arc::new(Repository::new(source)),
            own_repository: None,
            on_existing_head: if fields.flag("retire_existing")? {
                OnExistingHead::Retire
            } else {
                OnExistingHead::RejectIfNewer
            },
        })
    }
}

/// Reads the storage location and encryption keys from a configuration file, and ignores the file's backup and restore
/// settings.
pub(crate) fn read_destination(path: &Path) -> Result<Destination, Error> {
    read_config_file(path, OnUnsetVariable::Warn, |fields, _| {
        parse_destination(fields, path, parse_timeout(fields)?)
    })
}

fn parse_timeout(fields: &ConfigObject) -> ConfigResult<Duration> {
    Ok(fields.duration("timeout")?.unwrap_or(DEFAULT_REQUEST_TIMEOUT))
}

/// Parses the location and reads the keys of the configuration file at `path`.
fn parse_destination(fields: &ConfigObject, path: &Path, timeout: Duration) -> ConfigResult<Destination> {
    if fields.count("version")?.unwrap_or(0) > CONFIG_VERSION_MAX {
        return Err(format!(
            "`version` must be {CONFIG_VERSION_MAX}; this release does not support later versions"
        ));
    }
    let kind = fields.string("type")?;
    if !matches!(kind.as_str(), "s3" | "gcs" | "azure" | "file") {
        return Err("`type` must be \"s3\", \"gcs\", \"azure\" or \"file\"".to_owned());
    }
    let keys = match fields.string("key_file")? {
        name if name.is_empty() => Vec::new(),
        // Offline commands run in another working directory than the node. Symbolic links are not resolved, because
        // e.g. Kubernetes links each file of a volume to a directory that it replaces.
        name => EncryptionKey::read_all(&path.parent().unwrap_or(path).join(name))?,
    };
    let sub = fields
        .object("sub")?
        .ok_or("`sub` must be an object that contains the settings of the bucket or directory")?;
    Destination::new(&kind, &sub, keys, timeout)
}

/// Returns the sign that a file without a key was meant to have one. All known fields must have been read.
fn find_key_mistake(fields: &ConfigObject, text: &str) -> Option<String> {
    for field in fields.list_unknown_fields() {
        let path = field.path.to_lowercase();
        let is_meant_as_key = match path.strip_prefix("sub.") {
            // The credentials in `sub` have keys too.
            Some(name) => name.contains("crypt") || closest_match(name, ["key_file"]).is_some(),
            None => path.contains("key") || path.contains("crypt") || field.suggestion.as_deref() == Some("key_file"),
        };
        if is_meant_as_key {
            return Some(format!(
                "`{}` is an unknown field; name the key in the top-level field `key_file`",
                field.path
            ));
        }
    }
    // Only a literal empty string turns encryption off. It stays empty if every variable has a value.
    let key_file = parse_with_filled_variables(text).and_then(|filled| filled.string("key_file"));
    let is_off = !fields.has_field("key_file") || key_file.is_ok_and(|name| name.is_empty());
    (!is_off).then(|| "the environment variable in `key_file` is unset or empty".to_owned())
}

/// Returns the sign that a mistake has turned off the provider's encryption, or has removed its key.
fn find_server_key_mistake(fields: &ConfigObject, text: &str) -> Option<String> {
    for field in fields.list_unknown_fields() {
        if let Some(meant) = field
            .suggestion
            .filter(|name| server_encryption::FIELDS.contains(&name.as_str()))
        {
            return Some(format!("`{}` is an unknown field; rename it to `{meant}`", field.path));
        }
    }
    describe_emptied_field(fields, text, &server_encryption::FIELDS)
}

/// All known fields must have been read.
fn describe_ignored_fields(fields: &ConfigObject, text: &str) -> Vec<String> {
    let mut descriptions = Vec::new();
    for field in fields.list_unknown_fields() {
        if !RESTORE_ONLY_FIELDS.contains(&field.path.as_str()) {
            descriptions.push(format!(
                "the field `{}` of the -auto-backup file has no effect",
                field.path
            ));
        }
    }
    // rqlite's users may rely on this fallback, so it does not stop their backups.
    if let Some(emptied) = describe_emptied_field(fields, text, &CREDENTIAL_FIELDS) {
        descriptions.push(format!("{emptied}, so backups use the machine's default credentials"));
    }
    descriptions
}

/// Describes the first of the fields `names` of `sub` that is empty only because of an environment variable.
fn describe_emptied_field(fields: &ConfigObject, text: &str, names: &[&str]) -> Option<String> {
    let sub = fields.object("sub").ok()??;
    let filled = parse_with_filled_variables(text).ok()?.object("sub").ok()??;
    let is_empty = |sub: &ConfigObject, name| sub.string(name).is_ok_and(|value| value.is_empty());
    let name = names
        .iter()
        .find(|name| !is_empty(&filled, name) && is_empty(&sub, name))?;
    Some(format!("the environment variable in `sub.{name}` is unset or empty"))
}

/// Parses the file `text` as if every environment variable had a value.
fn parse_with_filled_variables(text: &str) -> ConfigResult<ConfigObject> {
    ConfigObject::parse(&config_file::expand_variables_with(text, |name| {
        let value = std::env::var(name).ok().filter(|value| !value.trim().is_empty());
        value.unwrap_or_else(|| "0".to_owned())
    }))
}

/// A configuration file, with its text before the variables are replaced.
#[derive(Clone, Copy)]
struct ConfigSource<'s> {
    path: &'s Path,
    text: &'s str,
}

/// Either kind of configuration file, for `quorlited backup check`.
pub(crate) enum AnyConfig {
    Backup(AutoBackup),
    Restore(AutoRestore),
}

impl AnyConfig {
    /// Reads a file and infers its kind from its fields. Unlike server startup, this treats warnings as errors.
    pub fn read(path: &Path) -> Result<Self, Error> {
        read_config_file(path, OnUnsetVariable::Fail, |fields, source| {
            let is_backup = BACKUP_ONLY_FIELDS.iter().any(|name| fields.has_field(name));
            let config = if is_backup {
                AutoBackup::from_fields(fields, source).map(Self::Backup)?
            } else {
                // Register `interval` as a known field, so that the warning for a misspelling can suggest it.
                fields.duration("interval")?;
                AutoRestore::from_fields(fields, source).map(Self::Restore)?
            };
            let warnings = fields.warnings();
            if warnings.is_empty() {
                Ok(config)
            } else {
                Err(warnings.join("; "))
            }
        })
    }
}

/// Like [`read_config_file`], but also logs a warning for each unknown field or suspicious value.
fn read_and_log_warnings<T>(
    path: &Path,
    parse: fn(&ConfigObject, ConfigSource<'_>) -> ConfigResult<T>,
) -> Result<T, Error> {
    read_config_file(path, OnUnsetVariable::Warn, |fields, source| {
        parse(fields, source).inspect(|_| fields.log_warnings(&path.display().to_string()))
    })
}

/// What to do if a configuration file uses an environment variable that is not set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OnUnsetVariable {
    /// Log a warning and use an empty string, as rqlite does.
    Warn,
    Fail,
}

fn read_config_file<T>(
    path: &Path,
    on_unset: OnUnsetVariable,
    parse: impl FnOnce(&ConfigObject, ConfigSource<'_>) -> ConfigResult<T>,
) -> Result<T, Error> {
    let text = common::text::read_file(path).map_err(Error::file(format!("read {}", path.display())))?;
    let invalid = |reason| Error::Config {
        path: path.to_owned(),
        reason,
    };
    let mut unset = config_file::find_variable_names(&text);
    unset.retain(|name| std::env::var(name).is_err());
    if on_unset == OnUnsetVariable::Fail && !unset.is_empty() {
        let problems = unset
            .iter()
            .map(|name| format!("environment variable {name} is not set"));
        let problems = Vec::from_iter(problems).join("; ");
        return Err(invalid(format!("{problems}; write $$ for a literal dollar sign")));
    }
    for variable in unset {
        warn!(path = %path.display(), variable, "environment variable is not set; using an empty string");
    }
    let value = ConfigObject::parse(&config_file::expand(&text))
        .and_then(|fields| parse(&fields, ConfigSource { path, text: &text }));
    value.map_err(|error| {
        invalid(config_file::name_invalid_variables(error, &text, |name| {
            std::env::var(name).unwrap_or_default()
        }))
    })
}
