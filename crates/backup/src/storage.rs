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
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path as ObjectPath;
use service::{BodyStream, TruncatedBody};
use tokio::sync::OnceCell;

use crate::error::Error;
use crate::storage::client_settings::PART_BYTES_MIN;
use crate::storage::directory::Directory;
use crate::storage::encryption::EncryptionKey;
use crate::storage::google::GoogleBucket;
use crate::storage::object::{Digest, Download, Hasher, ListedObject, ObjectUpload, Page, read_to_end};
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
    received_bytes: Arc<AtomicU64>,
    /// Whether the bucket copies objects itself. Not every S3-compatible service does.
    can_copy: OnceCell<bool>,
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
    /// backend. `kind` is the file's `type` field.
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
            received_bytes: Arc::default(),
            can_copy: OnceCell::new(),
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

    pub fn describe_object(&self, name: &str) -> String {
        format!("{}/{}{name}", self.location.trim_end_matches('/'), self.prefix)
    }

    /// If the destination is a directory, creates it if necessary, and checks that it is writable.
    pub fn check_writable(&self) -> ConfigResult<()> {
        match &self.storage {
            Storage::Directory(directory) => directory.check_writable(),
            Storage::Object(_) | Storage::Google(_) => Ok(()),
        }
    }

    /// Returns the configured backup name, without a prefix or timestamp.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Changes the backup name, and keeps the bucket or directory.
    pub fn set_name(&mut self, name: String) {
        self.name = name;
    }

    fn object_path(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Returns the ID of the key that encrypts uploads, or 0 if they are not encrypted.
    pub fn key_id(&self) -> u32 {
        self.keys.first().map_or(0, EncryptionKey::id)
    }

    /// Returns the IDs of the configured keys that `is_wanted` accepts. If there are no keys, the only ID is 0.
    pub fn list_key_ids(&self, is_wanted: fn(&EncryptionKey) -> bool) -> Vec<u32> {
        let ids = self.keys.iter().filter(|key| is_wanted(key)).map(EncryptionKey::id);
        ids.chain(self.keys.is_empty().then_some(0)).collect()
    }

    /// Lists the objects that have the same prefix or directory as the backup.
    pub async fn list(&self) -> Result<Vec<ListedObject>, Error> {
        let listed = match &self.storage {
            Storage::Object(bucket) => bucket.list(&self.prefix).await,
            Storage::Google(google) => google.list(&self.prefix).await,
            Storage::Directory(directory) => return directory.list().await,
        };
        let listed = listed.map_err(Error::bucket(format!(
            "list the objects in the same directory as {}",
            self.describe()
        )))?;
        Ok(listed.into_iter().map(strip_path_prefix).collect())
    }

    /// Lists the objects in `dir` whose names sort after `after`, in name order. `dir` is relative to the backup's
    /// prefix, and need not exist. Only one page of the listing is in memory at a time.
    pub fn list_dir(&self, dir: String, after: String) -> BoxStream<'_, Result<ListedObject, Error>> {
        let pages = stream::try_unfold(Some((dir, after)), move |next| async move {
            let Some((dir, after)) = next else {
                return Ok::<_, Error>(None);
            };
            let page = self.list_page(&dir, &after).await?;
            let objects: Vec<_> = page.objects.into_iter().map(strip_path_prefix).collect();
            let last = objects.last().filter(|_| !page.is_last);
            let next = last.map(|last| (dir, last.name.clone()));
            Ok(Some((stream::iter(objects).map(Ok), next)))
        });
        pages.try_flatten().boxed()
    }

    async fn list_page(&self, dir: &str, after: &str) -> Result<Page, Error> {
        let path = self.object_path(dir);
        let listed = match &self.storage {
            Storage::Object(bucket) => bucket.list_page(&path, after).await,
            Storage::Google(google) => google.list_page(&format!("{path}/"), after).await,
            Storage::Directory(directory) => return directory.list_page(dir, after).await,
        };
        listed.map_err(Error::bucket(format!("list {}", self.describe_object(dir))))
    }

    /// Downloads and decrypts the object called `name`. `hasher` receives the stored bytes.
    pub async fn get(&self, name: &str, hasher: &Hasher) -> Result<Download, Error> {
        let chunks = hasher.observe(self.download_raw(name).await?);
        Ok(encryption::decrypt(self.keys.clone(), chunks))
    }

    /// Returns the number of bytes that all downloads have received, as a measure of their progress.
    pub fn received_bytes(&self) -> u64 {
        self.received_bytes.load(Ordering::Relaxed)
    }

    /// Downloads the object called `name` without decrypting it.
    pub async fn download_raw(&self, name: &str) -> Result<Download, Error> {
        let path = self.object_path(name);
        let to_error = Error::bucket(format!("read {}", self.describe_object(name)));
        let download = match &self.storage {
            Storage::Object(bucket) => bucket.get(&path).await.map_err(to_error),
            Storage::Google(google) => google.get(&path).await.map_err(to_error),
            Storage::Directory(directory) => directory.get(name),
        };
        let count = Arc::clone(&self.received_bytes);
        Ok(Box::pin(download?.inspect_ok(move |chunk| {
            count.fetch_add(chunk.len() as u64, Ordering::Relaxed);
        })))
    }

    /// Copies the object called `name`, which has `bytes` bytes, without decrypting it. If the bucket cannot make the
    /// copy, the object is downloaded and uploaded again, and `wrap` can observe or abort that transfer.
    pub async fn copy(
        &self,
        name: &str,
        copy_name: &str,
        bytes: u64,
        wrap: impl FnOnce(BodyStream) -> BodyStream,
    ) -> Result<(), Error> {
        if let Storage::Object(bucket) = &self.storage
            && *self.can_copy.get_or_init(|| self.probe_copy(bucket)).await
            && bucket.copy(&self.object_path(name), &self.object_path(copy_name)).await == Ok(bytes)
        {
            return Ok(());
        }
        let chunks = self.download_raw(name).await?;
        let what = format!("read {}", self.describe_object(name));
        let to_stream_error = move |failure| TruncatedBody(Error::bucket(what.clone())(failure).to_string());
        let body = wrap(Box::pin(chunks.map_err(to_stream_error)));
        let progress = &|_| {};
        self.put_raw(copy_name, ObjectUpload { body, bytes, progress })
            .await
            .map(drop)
    }

    /// Tests a copy on a small object, because a service that ignores the request's header stores an empty object.
    async fn probe_copy(&self, bucket: &ObjectBucket) -> bool {
        let [original, copy] = ["original", "copy"].map(|name| format!("{}.archive/copy-test-{name}", self.name));
        let stored = self.put_raw(&original, ObjectUpload::from_bytes("test".into())).await;
        let copied = bucket
            .copy(&self.object_path(&original), &self.object_path(&copy))
            .await;
        for name in [original, copy] {
            // The next test reuses a leftover object.
            self.remove(&name).await.ok();
        }
        stored.is_ok_and(|bytes| copied == Ok(bytes))
    }

    /// Uploads an object, encrypted if a key is configured, and returns its stored size and hash. An existing object of
    /// that name is replaced only on success, so an error or cancellation leaves the old object intact.
    pub async fn put(&self, name: &str, mut upload: ObjectUpload<'_>) -> Result<(u64, Digest), Error> {
        if let Some(key) = self.keys.first() {
            upload.body = key.encrypt(upload.body);
        }
        let hasher = Hasher::new();
        upload.body = hasher.observe(upload.body);
        Ok((self.put_raw(name, upload).await?, hasher.finish()))
    }

    /// Records for rqlite's tools that the file `name` in a directory is the latest backup.
    pub async fn announce(&self, name: &str, index: u64) -> Result<(), Error> {
        match &self.storage {
            Storage::Directory(directory) => directory.announce(name, index).await,
            Storage::Object(_) | Storage::Google(_) => Ok(()),
        }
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
    pub async fn put_raw(&self, name: &str, upload: ObjectUpload<'_>) -> Result<u64, Error> {
        let path = self.object_path(name);
        let put = match &self.storage {
            Storage::Object(bucket) => bucket.put(&path, upload).await,
            Storage::Google(google) => google.put(&path, upload).await,
            Storage::Directory(directory) => return directory.put(name, upload).await,
        };
        put.map_err(Error::bucket(format!("write {}", self.describe_object(name))))
    }

    /// Deletes an object. A missing object is not an error, because another leader may have deleted it.
    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.object_path(name);
        let to_error = Error::bucket(format!("remove {}", self.describe_object(name)));
        let removed = match &self.storage {
            Storage::Object(bucket) => bucket.remove(&path).await.map_err(to_error),
            Storage::Google(google) => google.remove(&path).await.map_err(to_error),
            Storage::Directory(directory) => directory.remove(name),
        };
        removed.or_else(|error| if error.is_not_found() { Ok(()) } else { Err(error) })
    }

    /// Checks access to a bucket by writing, reading and deleting a small test object. Returns a one-line summary.
    ///
    /// The test object is not encrypted, because the key file may contain only a public key, which could not decrypt
    /// it.
    pub async fn check_access(&self) -> Result<String, Error> {
        let location = self.describe();
        if let Storage::Directory(_) = self.storage {
            // Reading the configuration has already checked that the directory is writable.
            return Ok(format!("backups can be written to {location}"));
        }
        let name = format!("{}.check-{}", self.name, Utc::now().timestamp_micros());
        let written = Bytes::from(name.clone());
        self.put_raw(&name, ObjectUpload::from_bytes(written.clone())).await?;
        let read = read_to_end(self.download_raw(&name).await?, &format!("read {location}")).await?;
        self.remove(&name).await?;
        self.list().await?;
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
