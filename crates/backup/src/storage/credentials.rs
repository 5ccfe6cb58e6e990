//! Loads the credentials for a bucket from the files that the cloud providers' tools write, and reloads them when those
//! files change.

use std::fmt;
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

use crate::storage::client_settings::invalid_config_message;

#[cfg(test)]
mod tests;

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
        let mut current = self.current.lock();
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
        sanitize_header_values(if key.token.is_empty() {
            builder
        } else {
            builder.with_token(key.token)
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
        if !in_section {
            continue;
        }
        let Some((name, value)) = line.split_once('=') else {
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
