//! Reads and writes objects in a bucket or a local directory.
//!
//! ```text
//!  Destination: encrypts and decrypts ──► Storage ─┬─► ObjectBucket: S3, S3-compatible services, Azure
//!                                                  ├─► GoogleBucket: Google Cloud Storage
//!                                                  └─► Directory
//! ```
//!
//! Invariant: if an upload is interrupted, any existing object or file with the same name remains unchanged.

mod client_settings;
pub(crate) mod clock;
mod credentials;
mod directory;
pub(crate) mod encryption;
mod google;
pub(crate) mod object;
mod object_bucket;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use chrono::Utc;
use common::config_file::{ConfigObject, ConfigResult};
use futures_util::StreamExt;
use object_store::path::Path as ObjectPath;
use service::TruncatedBody;
use store::node::backup::Revision;

use crate::error::Error;
use crate::storage::client_settings::PART_BYTES_MIN;
use crate::storage::clock::ClockSource;
use crate::storage::directory::Directory;
use crate::storage::encryption::EncryptionKey;
use crate::storage::google::GoogleBucket;
use crate::storage::object::{BackupMetadata, Download, ListedObject, ObjectUpload, StoredBackup, read_to_end};
use crate::storage::object_bucket::ObjectBucket;

#[cfg(test)]
mod tests {
    mod bucket;
    mod directory;
}

/// The slowest upload that is not reported as making no progress.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 200_000;

/// How much of an upload can wait to be sent to a bucket: two parts in flight, and one that is being filled.
const UNSENT_BYTES_MAX: u64 = 3 * PART_BYTES_MIN;

/// A backup location and its encryption keys.
#[derive(Debug)]
pub(crate) struct Destination {
    storage: Storage,
    /// The part of the object path before the backup name, e.g. `backups/` for `backups/db.sqlite`. It is empty or ends
    /// in `/`. It is always empty if the destination is a local directory.
    prefix: String,
    /// The configured backup name, without a timestamp.
    name: String,
    /// A human-readable description of the bucket or directory.
    location: String,
    /// The first key encrypts uploads, and any key may decrypt downloads. If empty, encryption is disabled.
    keys: Vec<EncryptionKey>,
    received_chunk_count: Arc<AtomicU64>,
}

/// A storage backend.
#[derive(Debug)]
enum Storage {
    Object(ObjectBucket),
    Google(GoogleBucket),
    Directory(Directory),
}

impl Destination {
    /// Creates a destination from the `sub` object of a configuration file, which holds the settings of the storage
    /// backend. `kind` is the file's `type` field. If the destination is a directory, checks that it is writable.
    /// `timeout` limits the wait for a bucket's response and for each read of the response body, but not the total
    /// download time.
    pub fn new(kind: &str, sub: &ConfigObject, keys: Vec<EncryptionKey>, timeout: Duration) -> ConfigResult<Self> {
        let (storage, path, location) = match kind {
            "file" => {
                let directory = Directory::new(sub)?;
                let location = directory.dir.display().to_string();
                (Storage::Directory(directory), sub.required_string("name")?, location)
            }
            _ => open_bucket(kind, sub, timeout)?,
        };
        let (directory, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
        Ok(Self {
            storage,
            prefix: directory.to_owned(),
            name: name.to_owned(),
            location,
            keys,
            received_chunk_count: Arc::default(),
        })
    }

    /// Describes the backup's location for messages, as a path or a URL.
    pub fn describe(&self) -> String {
        self.describe_object(&self.name)
    }

    /// Describes the backup's location for `/status`, which uses rqlite's notation for a directory.
    pub fn describe_for_status(&self) -> String {
        match &self.storage {
            Storage::Directory(_) => format!("dir:{}, file:{}", self.location, self.name),
            Storage::Object(_) | Storage::Google(_) => self.describe(),
        }
    }

    fn describe_object(&self, name: &str) -> String {
        format!("{}/{}{name}", self.location.trim_end_matches('/'), self.prefix)
    }

    /// Returns whether the objects' modification times come from the bucket's clock or from the clock of the machine
    /// that wrote them.
    pub fn clock_source(&self) -> ClockSource {
        match &self.storage {
            Storage::Directory(_) => ClockSource::Machine,
            Storage::Object(_) | Storage::Google(_) => ClockSource::Bucket,
        }
    }

    /// Returns the configured backup name, without a prefix or timestamp.
    pub fn name(&self) -> &str {
        &self.name
    }

    fn object_path(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Returns whether any configured key includes the secret key, which is needed for decryption.
    pub fn can_decrypt(&self) -> bool {
        self.keys.iter().any(EncryptionKey::has_secret)
    }

    /// Returns the [`BackupMetadata::tag`] of a backup of `revision`, which identifies a version of the database
    /// content. The tag also changes after a repair and when encryption is enabled, so that a suspect or unencrypted
    /// backup does not count as up to date.
    pub fn revision_tag(&self, revision: &Revision) -> String {
        let suffix = if self.keys.is_empty() { "" } else { "-encrypted" };
        format!("{}-{}{suffix}", revision.id, revision.lineage.last_repair_index())
    }

    /// Lists the objects that have the same prefix or directory as the backup.
    pub async fn list(&self) -> Result<Vec<ListedObject>, Error> {
        let listed = match &self.storage {
            Storage::Object(bucket) => bucket.list(&self.prefix).await,
            Storage::Google(google) => google.list(&self.prefix).await,
            Storage::Directory(directory) => return directory.list(),
        };
        let listed = listed.map_err(Error::bucket(format!(
            "list the objects in the same directory as {}",
            self.describe()
        )))?;
        Ok(listed.into_iter().map(strip_path_prefix).collect())
    }

    /// Lists up to [`object::LIST_PAGE_SIZE`] objects in `dir` whose names sort after `after`, in name order. `dir` is
    /// relative to the backup's prefix. Returns an empty list if `dir` does not exist.
    pub async fn list_page(&self, dir: &str, after: &str) -> Result<Vec<ListedObject>, Error> {
        let path = self.object_path(dir);
        let listed = match &self.storage {
            Storage::Object(bucket) => bucket.list_page(&path, after).await,
            Storage::Google(google) => google.list_page(&format!("{path}/"), after).await,
            Storage::Directory(directory) => return directory.list_page(dir, after),
        };
        let listed = listed.map_err(Error::bucket(format!("list {}", self.describe_object(dir))))?;
        Ok(listed.into_iter().map(strip_path_prefix).collect())
    }

    /// Like [`Self::read_metadata`], but returns `None` if the backup does not exist.
    pub async fn find_backup(&self, name: &str) -> Result<Option<StoredBackup>, Error> {
        match self.read_metadata(name).await {
            Err(error) if error.is_not_found() => Ok(None),
            found => found.map(Some),
        }
    }

    /// Reads the metadata of the backup called `name`.
    pub async fn read_metadata(&self, name: &str) -> Result<StoredBackup, Error> {
        let path = self.object_path(name);
        let metadata = match &self.storage {
            Storage::Object(bucket) => bucket.read_metadata(&path).await,
            Storage::Google(google) => google.read_metadata(&path).await,
            Storage::Directory(directory) => return directory.read_metadata(name),
        };
        metadata.map_err(Error::bucket(format!(
            "read the metadata of {}",
            self.describe_object(name)
        )))
    }

    /// Downloads and decrypts the object called `name`.
    pub async fn get(&self, name: &str) -> Result<Download, Error> {
        let count = Arc::clone(&self.received_chunk_count);
        let chunks = self.download_raw(name).await?.inspect(move |_| {
            count.fetch_add(1, Ordering::Relaxed);
        });
        Ok(encryption::decrypt(self.keys.clone(), Box::pin(chunks)))
    }

    /// Returns the number of chunks that all calls to [`Self::get`] have received, as a measure of their progress.
    pub fn received_chunk_count(&self) -> u64 {
        self.received_chunk_count.load(Ordering::Relaxed)
    }

    /// Downloads the object called `name` without decrypting it.
    async fn download_raw(&self, name: &str) -> Result<Download, Error> {
        let path = self.object_path(name);
        let download = match &self.storage {
            Storage::Object(bucket) => bucket.get(&path).await,
            Storage::Google(google) => google.get(&path).await,
            Storage::Directory(directory) => return directory.get(name),
        };
        download.map_err(Error::bucket(format!("read {}", self.describe_object(name))))
    }

    /// Copies the object called `name` to `copy_name` without decrypting it. `metadata` is the object's metadata, and
    /// `bytes` is its approximate size. See [`ObjectUpload::progress`] for `progress`.
    pub async fn copy(
        &self,
        name: &str,
        copy_name: &str,
        metadata: BackupMetadata,
        bytes: u64,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<u64, Error> {
        let chunks = self.download_raw(name).await?;
        let what = format!("read {}", self.describe_object(name));
        let to_stream_error = move |failure| TruncatedBody(Error::bucket(what.clone())(failure).to_string());
        let body = Box::pin(chunks.map(move |chunk| chunk.map_err(&to_stream_error)));
        let upload = ObjectUpload {
            metadata: Some(metadata),
            body,
            bytes,
            progress,
        };
        self.put_without_encrypting(copy_name, upload).await
    }

    /// Uploads an object, encrypted if a key is configured, and returns its stored size. An existing object of that
    /// name is replaced only on success, so an error or cancellation leaves the old object intact.
    pub async fn put(&self, name: &str, mut upload: ObjectUpload<'_>) -> Result<u64, Error> {
        if let Some(key) = self.keys.first() {
            upload.body = key.encrypt(upload.body);
        }
        self.put_without_encrypting(name, upload).await
    }

    /// Returns how long a slow upload may go without a [progress report](ObjectUpload::progress) after it has accepted
    /// `bytes` bytes. The HTTP clients do not report their progress within a request.
    pub fn upload_pause_max(&self, bytes: u64) -> Duration {
        match &self.storage {
            Storage::Directory(_) => Duration::ZERO,
            Storage::Object(_) | Storage::Google(_) => {
                Duration::from_secs(bytes.min(UNSENT_BYTES_MAX) / UPLOAD_BYTES_PER_SECOND_MIN)
            }
        }
    }

    /// Uploads an object without encrypting it.
    async fn put_without_encrypting(&self, name: &str, upload: ObjectUpload<'_>) -> Result<u64, Error> {
        let path = self.object_path(name);
        let put = match &self.storage {
            Storage::Object(bucket) => bucket.put(&path, upload).await,
            Storage::Google(google) => google.put(&path, upload).await,
            Storage::Directory(directory) => return directory.put(name, upload).await,
        };
        put.map_err(Error::bucket(format!("write {}", self.describe_object(name))))
    }

    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.object_path(name);
        let removed = match &self.storage {
            Storage::Object(bucket) => bucket.remove(&path).await,
            Storage::Google(google) => google.remove(&path).await,
            Storage::Directory(directory) => return directory.remove(name),
        };
        removed.map_err(Error::bucket(format!("remove {}", self.describe_object(name))))
    }

    /// Checks access to a bucket by writing, reading and deleting a small test object. Returns a one-line summary.
    ///
    /// The test object is not encrypted, because the key file may contain only a public key, which could not decrypt
    /// it.
    pub async fn check_access(&self) -> Result<String, Error> {
        let location = self.describe();
        if let Storage::Directory(_) = self.storage {
            // `Directory::new` has already checked that the directory is writable.
            return Ok(format!("backups can be written to {location}"));
        }
        let name = format!("{}.check-{}", self.name, Utc::now().timestamp_micros());
        let written = Bytes::from(name.clone());
        self.put_without_encrypting(&name, ObjectUpload::from_bytes(written.clone()))
            .await?;
        let read = read_to_end(self.download_raw(&name).await?, &format!("read {location}")).await?;
        self.remove(&name).await?;
        if read == written {
            Ok(format!("backups can be written to {location}, read and removed"))
        } else {
            Err(Error::Invalid(format!(
                "test object read from {location} does not match what was written"
            )))
        }
    }
}

/// Creates a bucket client from a configuration. Also returns the backup's object path and a description of the bucket.
#[expect(
    deprecated,
    reason = "rustls prefers a post-quantum provider, whose C code takes minutes to build"
)]
fn open_bucket(kind: &str, sub: &ConfigObject, timeout: Duration) -> ConfigResult<(Storage, String, String)> {
    // Install `ring` as the TLS crypto provider. This fails only if a provider is already installed, which is harmless
    // because `ring` is the only provider in the build.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let (storage, path, location) = match kind {
        "gcs" => {
            let google = GoogleBucket::new(sub, timeout)?;
            let location = format!("gs://{}", sub.required_string("bucket")?);
            (Storage::Google(google), sub.required_string("name")?, location)
        }
        kind => {
            let (bucket, location) = match kind {
                "azure" => ObjectBucket::open_azure(sub, timeout)?,
                _ => ObjectBucket::open_s3(sub, timeout)?,
            };
            (Storage::Object(bucket), sub.required_string("path")?, location)
        }
    };
    let parsed = ObjectPath::parse(&path);
    if path.ends_with('/') || parsed.is_err() {
        return Err("object name must not end in \"/\" or contain an empty, \".\" or \"..\" path segment".to_owned());
    }
    let path = match &storage {
        // `object_store` paths never begin with `/`.
        Storage::Object(_) => path.strip_prefix('/').unwrap_or(&path).to_owned(),
        _ => path,
    };
    Ok((storage, path, location))
}

/// Reduces the path of a listed object to its last segment.
fn strip_path_prefix(listed: ListedObject) -> ListedObject {
    let name = listed.name.rsplit('/').next().unwrap_or_default().to_owned();
    ListedObject { name, ..listed }
}
