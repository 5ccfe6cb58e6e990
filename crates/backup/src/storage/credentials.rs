//! Loads the credentials for a bucket from the files that the cloud providers' tools write, and reloads them when those
//! files change.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use common::config_file::ConfigResult;
use object_store::CredentialProvider;
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tracing::warn;

use crate::storage::bucket::invalid_config_message;
use crate::storage::transport::{Transport, retry_config};

#[cfg(test)]
mod tests;

/// A credential provider for Google Cloud Storage.
pub(crate) type GoogleCredentials = Arc<dyn CredentialProvider<Credential = GcpCredential>>;

/// Credentials that are reloaded when their file changes, because temporary credentials expire within hours.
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

/// Creates a Google credential provider from the service account key file at `path`, or from the application default
/// credentials if `path` is empty.
pub(super) fn load_google_credentials(
    path: String,
    transport: Transport,
) -> ConfigResult<BucketAccess<GoogleCredentials>> {
    let file = (!path.is_empty()).then(|| PathBuf::from(path));
    BucketAccess::new(file.clone(), move || {
        let builder = match &file {
            Some(path) => GoogleCloudStorageBuilder::new().with_service_account_key(read_service_account(path)?),
            None => GoogleCloudStorageBuilder::from_env(),
        };
        let builder = builder
            .with_bucket_name("any")
            .with_http_connector(transport.clone())
            .with_retry(retry_config());
        let client = builder.build().map_err(invalid_config_message)?;
        Ok(Arc::clone(client.credentials()))
    })
}

/// Reads a service account key file and returns it as JSON. Fields that `object_store` requires but rqlite does not are
/// set to empty strings if they are missing.
fn read_service_account(path: &Path) -> ConfigResult<String> {
    let unusable = |reason: String| format!("`credentials_path`: {}: {reason}", path.display());
    let text = common::text::read_file(path).map_err(|error| unusable(error.to_string()))?;
    let Ok(Value::Object(mut fields)) = serde_json::from_str(&text) else {
        return Err(unusable("not a service account key file".to_owned()));
    };
    for name in ["client_email", "private_key", "private_key_id"] {
        fields.entry(name).or_insert_with(|| json!(""));
    }
    Ok(Value::Object(fields).to_string())
}
