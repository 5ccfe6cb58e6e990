//! Parses the `-auto-backup` and `-auto-restore` configuration files, and loads the credentials that they refer to.
//!
//! ```text
//!  file ──► ConfigObject ──► AutoBackup, AutoRestore ──► Destination
//!                                                           ▲
//!  credentials from a file or the environment ──► BucketAccess
//! ```
//!
//! Server startup only warns about unknown fields and unset environment variables. `quorlited backup check` treats these
//! warnings as errors.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use common::config_file::{self, ConfigObject, ConfigResult};
use futures_util::StreamExt;
use object_store::CredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder};
use serde_json::{Value, json};
use tracing::warn;

use crate::archive::recovery::{ClusterSelector, Recovery};
use crate::encryption::EncryptionKey;
use crate::storage::{Destination, invalid_config_message};
use crate::uploader::Retention;
use crate::{Error, archive};

#[cfg(test)]
mod tests {
    mod config;
    mod credentials;
}

/// The newest supported configuration file version.
const CONFIG_VERSION_MAX: u64 = 1;

/// Default request timeout. It is long enough to upload an 8 MiB part at 1 Mbit/s.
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
    pub archive_delay: Option<Duration>,
    pub(crate) destination: Arc<Destination>,
}

/// The parsed `-auto-restore` configuration.
#[derive(Clone, Debug)]
pub struct AutoRestore {
    /// The operator's timeout for the complete download. Without it, a download only times out if it makes no progress.
    pub(crate) timeout: Option<Duration>,
    pub(crate) continue_on_failure: bool,
    /// Whether to restore the latest state of the log archive instead of a backup.
    pub(crate) is_archive: bool,
    /// The cluster to restore, if several clusters archived to this location concurrently.
    pub(crate) selector: ClusterSelector,
    pub(crate) source: Arc<Destination>,
}

impl AutoBackup {
    /// Reads an `-auto-backup` file. If the destination is a local directory, checks that it is writable. If it is a
    /// bucket, does not contact it.
    pub fn read(path: &Path) -> Result<Self, Error> {
        read_and_log_warnings(path, Self::from_fields)
    }

    fn from_fields(fields: &ConfigObject) -> ConfigResult<Self> {
        let kind = parse_storage_type(fields)?;
        let interval = fields.duration("interval")?;
        let interval =
            interval.ok_or("`interval` is missing; set it to how often to check for changes, e.g. \"10m\"")?;
        let timeout = fields.duration("timeout")?.unwrap_or(DEFAULT_REQUEST_TIMEOUT);
        let is_timestamped = fields.flag("timestamp")?;
        let retention = Retention {
            last: fields.count("keep_last")?,
            days: fields.count("keep_days")?,
        };
        let delay = fields.duration("delay")?.unwrap_or(DEFAULT_ARCHIVE_DELAY);
        let archive_delay = fields.flag("continuous")?.then_some(delay);
        if !is_timestamped && archive_delay.is_none() && retention != Retention::default() {
            return Err(
                "`keep_last` and `keep_days` require `\"timestamp\": true`, because otherwise each backup \
                 overwrites the previous one"
                    .to_owned(),
            );
        }
        if retention.last == Some(0) {
            return Err("`keep_last` must be at least 1".to_owned());
        }
        let destination = parse_destination(&kind, fields, timeout)?;
        Ok(Self {
            interval,
            is_compressed: !fields.flag("no_compress")?,
            is_timestamped,
            is_vacuumed: fields.flag("vacuum")?,
            retention,
            archive_delay,
            destination: Arc::new(destination),
        })
    }

    /// Returns how many bytes of Raft log a node must retain for the log archive, or 0 if archiving is disabled.
    pub fn retained_log_bytes(&self) -> u64 {
        self.archive_delay.map_or(0, |_| RETAINED_LOG_BYTES)
    }
}

impl AutoRestore {
    /// Reads an `-auto-restore` file. Does not contact the bucket.
    pub fn read(path: &Path) -> Result<Self, Error> {
        read_and_log_warnings(path, Self::from_fields)
    }

    fn from_fields(fields: &ConfigObject) -> ConfigResult<Self> {
        let kind = parse_storage_type(fields)?;
        let is_archive = fields.flag("continuous")?;
        let selector = match fields.string("cluster")? {
            text if text.is_empty() => ClusterSelector::Any,
            text => ClusterSelector::Only(
                archive::parse_cluster_id(&text).ok_or("`cluster` must be a cluster ID of 16 hexadecimal digits")?,
            ),
        };
        if kind == "file" && !is_archive {
            return Err(
                "`type` must be \"s3\", \"gcs\" or \"azure\" for a restore; to load a local file, use POST /db/load"
                    .to_owned(),
            );
        }
        Ok(Self {
            timeout: fields.duration("timeout")?,
            continue_on_failure: fields.flag("continue_on_failure")?,
            is_archive,
            selector,
            source: Arc::new(parse_destination(&kind, fields, DEFAULT_REQUEST_TIMEOUT)?),
        })
    }
}

/// Reads the storage location and encryption keys from a configuration file, and ignores the file's backup and restore
/// settings.
pub(crate) fn read_destination(path: &Path) -> Result<Destination, Error> {
    read_config_file(path, OnUnsetVariable::Warn, |fields| {
        let timeout = fields.duration("timeout")?.unwrap_or(DEFAULT_REQUEST_TIMEOUT);
        parse_destination(&parse_storage_type(fields)?, fields, timeout)
    })
}

fn parse_destination(kind: &str, fields: &ConfigObject, timeout: Duration) -> ConfigResult<Destination> {
    let keys = match fields.string("key_file")? {
        path if path.is_empty() => Vec::new(),
        path => EncryptionKey::read_all(&path)?,
    };
    let sub = fields
        .object("sub")?
        .ok_or("`sub` must be an object that contains the settings of the bucket or directory")?;
    Destination::new(kind, &sub, keys, timeout)
}

/// Tests an `-auto-backup` or `-auto-restore` file and returns a one-line summary (`quorlited backup check FILE`). If
/// backups go to a bucket, the check writes, reads and deletes a small test object.
pub async fn check(path: &Path) -> Result<String, Error> {
    match AnyConfig::read(path)? {
        AnyConfig::Restore(config) if config.is_archive => {
            let recovery = Recovery::from_destination(config.source, config.selector).await?;
            recovery.fetch_summary().await
        }
        AnyConfig::Restore(config) => {
            let mut chunks = config.source.get(config.source.name()).await?;
            let start = chunks.next().await.transpose();
            let start = start
                .map_err(Error::bucket(format!("read {}", config.source.describe())))?
                .unwrap_or_default();
            let is_backup = service::is_database(&start) || start.starts_with(&[0x1f, 0x8b, 0x08]);
            match is_backup {
                true => Ok(format!("{} exists and is readable", config.source.describe())),
                false => Err(Error::Invalid(format!(
                    "{} is not a backup: expected a SQLite database or a gzip file",
                    config.source.describe()
                ))),
            }
        }
        AnyConfig::Backup(config) => config.destination.check_access().await,
    }
}

/// Either kind of configuration file, for [`check`].
enum AnyConfig {
    Backup(AutoBackup),
    Restore(AutoRestore),
}

impl AnyConfig {
    /// Reads a file and infers its kind from its fields. Unlike server startup, this treats warnings as errors.
    pub fn read(path: &Path) -> Result<Self, Error> {
        read_config_file(path, OnUnsetVariable::Fail, |fields| {
            let is_backup = BACKUP_ONLY_FIELDS.iter().any(|name| fields.has_field(name));
            let config = match is_backup {
                true => AutoBackup::from_fields(fields).map(Self::Backup)?,
                false => {
                    // Register `interval` as a known field, so that the warning for a misspelling can suggest it.
                    fields.duration("interval")?;
                    AutoRestore::from_fields(fields).map(Self::Restore)?
                }
            };
            let warnings = fields.warnings();
            match warnings.is_empty() {
                true => Ok(config),
                false => Err(warnings.join("; ")),
            }
        })
    }
}

/// Like [`read_config_file`], but also logs a warning for each unknown field or suspicious value.
fn read_and_log_warnings<T>(path: &Path, parse: fn(&ConfigObject) -> ConfigResult<T>) -> Result<T, Error> {
    read_config_file(path, OnUnsetVariable::Warn, |fields| {
        parse(fields).inspect(|_| fields.log_warnings(&path.display().to_string()))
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
    parse: impl FnOnce(&ConfigObject) -> ConfigResult<T>,
) -> Result<T, Error> {
    let text = std::fs::read_to_string(path).map_err(Error::file(format!("read {}", path.display())))?;
    let invalid = |reason| Error::Config {
        path: path.to_owned(),
        reason,
    };
    let mut unset = find_variable_names(&text);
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
    let value = ConfigObject::parse(&config_file::expand(&text)).and_then(|fields| parse(&fields));
    value.map_err(invalid)
}

/// Returns the names of the variables that [`config_file::expand`] replaces in `text`.
fn find_variable_names(text: &str) -> BTreeSet<&str> {
    let is_name_char = |c: char| c == '_' || c.is_ascii_alphanumeric();
    let references = text.split("$$").flat_map(|part| part.split('$').skip(1));
    let names = references.filter_map(|rest| match rest.strip_prefix('{') {
        Some(braced) => braced.split_once('}').map(|(name, _)| name),
        None => rest.split(|c| !is_name_char(c)).next(),
    });
    names
        .filter(|name| !name.is_empty() && name.chars().all(is_name_char))
        .collect()
}

fn parse_storage_type(fields: &ConfigObject) -> ConfigResult<String> {
    if fields.count("version")?.unwrap_or(0) > CONFIG_VERSION_MAX {
        return Err(format!(
            "`version` must be {CONFIG_VERSION_MAX}; this release does not support later versions"
        ));
    }
    let kind = fields.string("type")?;
    match kind.as_str() {
        "s3" | "gcs" | "azure" | "file" => Ok(kind),
        _ => Err("`type` must be \"s3\", \"gcs\", \"azure\" or \"file\"".to_owned()),
    }
}

/// A credential provider for Google Cloud Storage.
pub(crate) type GoogleCredentials = Arc<dyn CredentialProvider<Credential = GcpCredential>>;

/// Builds a client or a credential provider from a credentials file.
type CredentialsLoader<T> = Box<dyn Fn(&Path) -> ConfigResult<T> + Send + Sync>;

/// A bucket client or credential provider that is rebuilt when its credentials file changes.
///
/// `object_store` finds credentials in the environment, through web identity, and in container and instance metadata.
/// This module reads the credentials files that the cloud providers' command-line tools write. Those files must be
/// reloaded, because temporary credentials expire within hours.
pub(crate) struct BucketAccess<T> {
    file: Option<(PathBuf, CredentialsLoader<T>)>,
    current: Mutex<LoadedCredentials<T>>,
}

struct LoadedCredentials<T> {
    value: T,
    /// The modification time of the file when `value` was loaded.
    modified: Option<SystemTime>,
    /// Whether a failed reload has already been logged.
    is_error_logged: bool,
}

impl<T: Clone> BucketAccess<T> {
    /// Wraps a value that is never reloaded.
    pub fn fixed(value: T) -> Self {
        Self {
            file: None,
            current: Mutex::new(LoadedCredentials {
                value,
                modified: None,
                is_error_logged: false,
            }),
        }
    }

    /// Loads the value from `path`, and reloads it whenever that file changes.
    pub fn from_file(
        path: PathBuf,
        read: impl Fn(&Path) -> ConfigResult<T> + Send + Sync + 'static,
    ) -> ConfigResult<Self> {
        let current = LoadedCredentials {
            modified: modified_time(&path),
            value: read(&path)?,
            is_error_logged: false,
        };
        Ok(Self {
            file: Some((path, Box::new(read))),
            current: Mutex::new(current),
        })
    }

    /// Returns the current value. If the file is unreadable or partially written, returns the previous value.
    pub fn current(&self) -> T {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((path, read)) = &self.file {
            let modified = modified_time(path);
            if modified != current.modified {
                match read(path) {
                    Ok(value) => {
                        *current = LoadedCredentials {
                            value,
                            modified,
                            is_error_logged: false,
                        }
                    }
                    Err(error) if !current.is_error_logged => {
                        warn!(path = %path.display(), error, "could not reload credentials; using the previous credentials");
                        current.is_error_logged = true;
                    }
                    Err(_) => {}
                }
            }
        }
        current.value.clone()
    }
}

impl<T> fmt::Debug for BucketAccess<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BucketAccess")
    }
}

fn modified_time(path: &Path) -> Option<SystemTime> {
    std::fs::metadata(path).and_then(|metadata| metadata.modified()).ok()
}

/// The settings that S3 requests send in HTTP headers, with their names for error messages.
const HEADER_SETTINGS: [(AmazonS3ConfigKey, &str); 4] = [
    (AmazonS3ConfigKey::AccessKeyId, "the access key ID"),
    (AmazonS3ConfigKey::SecretAccessKey, "the secret access key"),
    (AmazonS3ConfigKey::Token, "the session token"),
    (AmazonS3ConfigKey::Region, "the region"),
];

/// Trims the settings that are sent in HTTP headers, and rejects invalid characters in them, because `object_store`
/// would panic on such characters.
pub(crate) fn sanitize_header_values(mut builder: AmazonS3Builder) -> ConfigResult<AmazonS3Builder> {
    for (key, what) in HEADER_SETTINGS {
        let Some(value) = builder.get_config_value(&key) else {
            continue;
        };
        let value = value.trim();
        if !value.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!("{what} contains invalid characters"));
        }
        builder = builder.with_config(key, value);
    }
    Ok(builder)
}

/// A profile in the AWS shared credentials file.
pub(crate) struct AwsProfile {
    pub path: PathBuf,
    name: String,
}

impl AwsProfile {
    /// Returns the profile that `AWS_PROFILE` selects, or the default profile. Returns `None` if the shared credentials
    /// file does not contain that profile, or if other credentials take precedence.
    pub fn from_env(builder: &AmazonS3Builder) -> Option<Self> {
        let higher_precedence = [
            AmazonS3ConfigKey::AccessKeyId,
            AmazonS3ConfigKey::WebIdentityTokenFile,
            AmazonS3ConfigKey::ContainerCredentialsRelativeUri,
            AmazonS3ConfigKey::ContainerCredentialsFullUri,
        ];
        if higher_precedence
            .iter()
            .any(|key| builder.get_config_value(key).is_some())
        {
            return None;
        }
        let home = || std::env::home_dir().map(|home| home.join(".aws/credentials"));
        let named = std::env::var_os("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from);
        let path = named.or_else(home)?;
        let name = std::env::var("AWS_PROFILE").unwrap_or_else(|_| "default".to_owned());
        let text = std::fs::read_to_string(&path).ok()?;
        parse_profile(&text, &name)?;
        Some(Self { path, name })
    }

    /// Reads this profile's current credentials from the file at `path`, and adds them to `builder`.
    pub fn add_credentials(&self, builder: AmazonS3Builder, path: &Path) -> ConfigResult<AmazonS3Builder> {
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string())?;
        let key = parse_profile(&text, &self.name).ok_or_else(|| {
            format!(
                "no credentials found for profile {} in the AWS shared credentials file",
                self.name
            )
        })?;
        let builder = builder.with_access_key_id(key.id).with_secret_access_key(key.secret);
        sanitize_header_values(match key.token.is_empty() {
            true => builder,
            false => builder.with_token(key.token),
        })
    }
}

/// S3 credentials from the shared credentials file.
#[derive(Debug, Default, PartialEq, Eq)]
struct S3Credentials {
    id: String,
    secret: String,
    token: String,
}

/// Parses the `name = value` lines in the `[profile]` section of a shared credentials file.
fn parse_profile(text: &str, profile: &str) -> Option<S3Credentials> {
    let mut key = S3Credentials::default();
    let mut in_section = false;
    for line in text.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
            in_section = name.trim() == profile;
            continue;
        }
        let Some((name, value)) = line.split_once('=').filter(|_| in_section) else {
            continue;
        };
        let value = value.trim().to_owned();
        match name.trim() {
            "aws_access_key_id" => key.id = value,
            "aws_secret_access_key" => key.secret = value,
            "aws_session_token" => key.token = value,
            _ => {}
        }
    }
    (!key.id.is_empty() && !key.secret.is_empty()).then_some(key)
}

/// Creates a Google credential provider from a service account key file.
pub(crate) fn load_google_credentials(path: &str) -> ConfigResult<BucketAccess<GoogleCredentials>> {
    BucketAccess::from_file(PathBuf::from(path), |path| {
        let builder = GoogleCloudStorageBuilder::new()
            .with_bucket_name("any")
            .with_service_account_key(read_service_account(path)?);
        Ok(Arc::clone(
            builder.build().map_err(invalid_config_message)?.credentials(),
        ))
    })
}

/// Reads a service account key file and returns it as JSON. Fields that `object_store` requires but rqlite does not are
/// set to empty strings if they are missing.
fn read_service_account(path: &Path) -> ConfigResult<String> {
    let unusable = |reason: String| format!("`credentials_path`: {}: {reason}", path.display());
    let text = std::fs::read_to_string(path).map_err(|error| unusable(error.to_string()))?;
    let Ok(Value::Object(mut fields)) = serde_json::from_str(&text) else {
        return Err(unusable("not a service account key file".to_owned()));
    };
    for name in ["client_email", "private_key", "private_key_id"] {
        fields.entry(name).or_insert_with(|| json!(""));
    }
    Ok(Value::Object(fields).to_string())
}
