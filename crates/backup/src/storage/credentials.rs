//! Loads the credentials for a bucket from the files that the cloud providers' tools write, and reloads them when those
//! files change.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use common::config_file::ConfigResult;
use object_store::CredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tracing::warn;

use crate::storage::bucket::invalid_config_message;

#[cfg(test)]
mod tests;

/// A credential provider for Google Cloud Storage.
pub(crate) type GoogleCredentials = Arc<dyn CredentialProvider<Credential = GcpCredential>>;

/// A bucket client or credential provider that is rebuilt when its credentials file changes.
///
/// `object_store` finds credentials in the environment, through web identity, and in container and instance metadata.
/// This module reads the credentials files that the cloud providers' command-line tools write. Those files must be
/// reloaded, because temporary credentials expire within hours.
pub(crate) struct BucketAccess<T> {
    file: Option<PathBuf>,
    load: Box<dyn Fn() -> ConfigResult<T> + Send + Sync>,
    current: Mutex<Loaded<T>>,
}

struct Loaded<T> {
    value: T,
    /// The modification time of the file when `value` was loaded.
    modified: Option<SystemTime>,
    /// Whether the last reload has failed, so that only the first failure is logged.
    is_stale: bool,
}

impl<T: Clone> BucketAccess<T> {
    /// Calls `load` now, and whenever `file` changes.
    pub fn new(
        file: Option<PathBuf>,
        load: impl Fn() -> ConfigResult<T> + Send + Sync + 'static,
    ) -> ConfigResult<Self> {
        let current = Mutex::new(Loaded {
            modified: file.as_deref().and_then(modified_time),
            value: load()?,
            is_stale: false,
        });
        let load = Box::new(load);
        Ok(Self { file, load, current })
    }

    /// Returns the current value. If the file is unreadable or partially written, returns the previous value.
    pub fn current(&self) -> T {
        let mut current = self.current.lock();
        let modified = self.file.as_deref().and_then(modified_time);
        if modified != current.modified {
            let loaded = (self.load)();
            let was_stale = std::mem::replace(&mut current.is_stale, loaded.is_err());
            match loaded {
                Ok(value) => (current.value, current.modified) = (value, modified),
                Err(_) if was_stale => {}
                Err(error) => warn!(error, "could not reload credentials; using the previous credentials"),
            }
        }
        current.value.clone()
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
        let is_set = |key| builder.get_config_value(key).is_some();
        if higher_precedence.iter().any(is_set) {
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

    /// Reads this profile's current credentials, and adds them to `builder`.
    pub fn add_credentials(&self, mut builder: AmazonS3Builder) -> ConfigResult<AmazonS3Builder> {
        let Self { path, name } = self;
        let text = std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
        let missing = || format!("no credentials found for profile {name} in {}", path.display());
        for (key, value) in parse_profile(&text, name).ok_or_else(missing)? {
            builder = builder.with_config(key, value);
        }
        sanitize_header_values(builder)
    }
}

/// Returns the credentials in the `name = value` lines of the `[profile]` section of a shared credentials file, or
/// `None` if they are incomplete.
fn parse_profile<'t>(text: &'t str, profile: &str) -> Option<HashMap<AmazonS3ConfigKey, &'t str>> {
    use AmazonS3ConfigKey::{AccessKeyId, SecretAccessKey, Token};
    let mut credentials = HashMap::new();
    let mut section = "";
    for line in text.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
            section = name.trim();
        } else if section == profile
            && let Some((name, value)) = line.split_once('=')
            && let Ok(key @ (AccessKeyId | SecretAccessKey | Token)) = name.trim().parse()
            && !value.is_empty()
        {
            credentials.insert(key, value.trim());
        }
    }
    (credentials.contains_key(&AccessKeyId) && credentials.contains_key(&SecretAccessKey)).then_some(credentials)
}

/// Creates a Google credential provider from the service account key file at `path`, or from the machine's credentials
/// if `path` is empty.
pub(crate) fn load_google_credentials(path: String) -> ConfigResult<BucketAccess<GoogleCredentials>> {
    let file = (!path.is_empty()).then(|| PathBuf::from(path));
    BucketAccess::new(file.clone(), move || {
        let mut builder = GoogleCloudStorageBuilder::new().with_bucket_name("any");
        if let Some(path) = &file {
            builder = builder.with_service_account_key(read_service_account(path)?);
        }
        let client = builder.build().map_err(invalid_config_message)?;
        Ok(Arc::clone(client.credentials()))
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
