//! Reads and writes objects in a bucket or a local directory.
//!
//! ```text
//!  Destination: encrypts and decrypts ──► Storage ─┬─► ObjectBucket: S3, S3-compatible services, Azure
//!                                                  ├─► GoogleBucket: Google Cloud Storage
//!                                                  └─► Directory
//! ```
//!
//! Invariant: if an upload is interrupted, any existing object or file with the same name remains unchanged.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use chrono::{DateTime, Utc};
use common::config_file::{ConfigObject, ConfigResult};
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::buffered::BufWriter;
use object_store::path::Path as ObjectPath;
use object_store::{
    Attribute, Attributes, BackoffConfig, ClientOptions, GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt,
    RetryConfig,
};
use serde_json::{Value, json};
use service::TruncatedBody;
use service::read::BodyStream;
use store::node::backup::Revision;
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt;

use crate::config::{self, AwsProfile, BucketAccess};
use crate::encryption::{self, EncryptionKey};
use crate::google::GoogleBucket;
use crate::uploader::ClockSource;
use crate::{Error, StorageError};

#[cfg(test)]
mod tests {
    mod bucket;
    mod directory;
}

/// Number of objects per listing page. Listings are paginated because a log archive can be very large: by default, it
/// gains an object for every second in which there was a write.
pub(crate) const LIST_PAGE_SIZE: usize = 10_000;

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
}

/// A storage backend.
#[derive(Debug)]
enum Storage {
    Object(ObjectBucket),
    Google(GoogleBucket),
    Directory(Directory),
}

/// An object in a listing. Objects sort by modification time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ListedObject {
    /// When the object was stored, in microseconds since the Unix epoch. The time comes from the bucket's clock or, for
    /// a directory, from the clock of the machine that wrote the file.
    pub modified_us: i64,
    /// The last segment of the object's path, e.g. `db.sqlite` for `backups/db.sqlite`.
    pub name: String,
    /// The stored size.
    pub bytes: u64,
}

/// Metadata that is stored with a backup and used to determine whether the backup is up to date.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BackupMetadata {
    /// The index of the last log entry in the backup. rqlite stores the same value.
    pub index: u64,
    /// A tag that identifies the backup's content; see [`Destination::revision_tag`]. Empty if Quorlite did not create
    /// the backup.
    pub revision: String,
}

/// A backup at the destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredBackup {
    pub metadata: BackupMetadata,
    /// When the backup was stored, according to the [`ClockSource`] of the destination.
    pub time: SystemTime,
}

/// An object to upload.
pub(crate) struct ObjectUpload<'p> {
    /// The backup's metadata, or `None` for an object that is not a standalone backup, such as a log segment.
    pub metadata: Option<BackupMetadata>,
    pub body: BodyStream,
    /// Approximate length of the body in bytes, which determines the part size of a multipart upload.
    pub bytes: u64,
    /// A progress callback, which is called with the number of bytes sent so far.
    pub progress: &'p (dyn Fn(u64) + Send + Sync),
}

impl ObjectUpload<'static> {
    /// Creates an upload of about `bytes` bytes, without metadata or progress reports.
    pub fn from_stream(body: BodyStream, bytes: u64) -> Self {
        Self {
            metadata: None,
            body,
            bytes,
            progress: &|_| {},
        }
    }

    /// Like [`Self::from_stream`], for an object that is in memory.
    pub fn from_bytes(content: Bytes) -> Self {
        let bytes = content.len() as u64;
        Self::from_stream(Box::pin(stream::iter([Ok(content)])), bytes)
    }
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
        })
    }

    /// Describes the backup's location for messages and `/status`.
    pub fn describe(&self) -> String {
        self.describe_object(&self.name)
    }

    fn describe_object(&self, name: &str) -> String {
        match &self.storage {
            Storage::Directory(_) => format!("dir:{}, file:{name}", self.location),
            Storage::Object(_) | Storage::Google(_) => format!("{}/{}{name}", self.location, self.prefix),
        }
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

    /// Returns the tag to store in [`BackupMetadata::revision`] for a backup of `revision`, which identifies a version
    /// of the database content. The tag changes when encryption is enabled, so that an existing unencrypted backup does
    /// not count as up to date.
    pub fn revision_tag(&self, revision: &Revision) -> String {
        match self.keys.is_empty() {
            true => revision.id.clone(),
            false => format!("{}-encrypted", revision.id),
        }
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

    /// Lists up to [`LIST_PAGE_SIZE`] objects in `dir` whose names sort after `after`, in name order. `dir` is relative
    /// to the backup's prefix. Returns an empty list if `dir` does not exist.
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

    /// Reads the metadata of the backup called `name`.
    pub async fn read_metadata(&self, name: &str) -> Result<StoredBackup, Error> {
        let path = self.object_path(name);
        let metadata = match &self.storage {
            Storage::Object(bucket) => bucket.read_metadata(&path).await,
            Storage::Google(google) => google.read_metadata(&path).await,
            Storage::Directory(directory) => return directory.read_metadata(),
        };
        metadata.map_err(Error::bucket(format!(
            "read the metadata of {}",
            self.describe_object(name)
        )))
    }

    /// Downloads and decrypts the object called `name`.
    pub async fn get(&self, name: &str) -> Result<Download, Error> {
        Ok(encryption::decrypt(self.keys.clone(), self.download_raw(name).await?))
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

    /// Copies the object called `name` to `copy_name`, without its metadata and without decrypting it. `bytes` is the
    /// object's approximate size.
    pub async fn copy(&self, name: &str, copy_name: &str, bytes: u64) -> Result<u64, Error> {
        let chunks = self.download_raw(name).await?;
        let what = format!("read {}", self.describe_object(name));
        let to_stream_error = move |failure| TruncatedBody(Error::bucket(what.clone())(failure).to_string());
        let body = Box::pin(chunks.map(move |chunk| chunk.map_err(&to_stream_error)));
        self.put_without_encrypting(copy_name, ObjectUpload::from_stream(body, bytes))
            .await
    }

    /// Uploads an object, encrypted if a key is configured, and returns its stored size. An existing object of that
    /// name is replaced only on success, so an error or cancellation leaves the old object intact.
    pub async fn put(&self, name: &str, mut upload: ObjectUpload<'_>) -> Result<u64, Error> {
        if let Some(key) = self.keys.first() {
            upload.body = key.encrypt(upload.body);
        }
        self.put_without_encrypting(name, upload).await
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
        match read == written {
            true => Ok(format!("backups can be written to {location}, read and removed")),
            false => Err(Error::Invalid(format!(
                "test object read from {location} does not match what was written"
            ))),
        }
    }
}

/// Minimum part size of a multipart upload. Parts are buffered in memory, and S3 rejects parts smaller than 5 MiB.
pub(crate) const PART_BYTES_MIN: u64 = 8 * 1024 * 1024;

/// Maximum number of parts of a multipart upload that are sent concurrently. One additional part is buffered in memory
/// while it is being filled.
const PARTS_IN_FLIGHT_MAX: usize = 2;

/// Maximum number of retries after a transient request failure. If an upload still fails, the whole backup is attempted
/// again later.
pub(crate) const REQUEST_RETRIES_MAX: usize = 3;

/// Timeout for connecting to a bucket.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The object metadata key that stores [`BackupMetadata::revision`].
pub(crate) const REVISION_METADATA_KEY: &str = "quorlite-revision";

/// A stream of an object's bytes.
pub(crate) type Download = Pin<Box<dyn Stream<Item = Result<Bytes, StorageError>> + Send>>;

/// Reads a whole download into memory. `what` names the operation in an error.
pub(crate) async fn read_to_end(mut chunks: Download, what: &str) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk.map_err(Error::bucket(what.to_owned()))?);
    }
    Ok(bytes)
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

/// Prepends `https://` to a non-empty endpoint that has no scheme.
pub(crate) fn with_default_scheme(endpoint: &str) -> String {
    match endpoint.is_empty() || endpoint.contains("://") {
        true => endpoint.to_owned(),
        false => format!("https://{endpoint}"),
    }
}

pub(crate) fn invalid_config_message(error: object_store::Error) -> String {
    // Include the whole chain of source errors, because the root cause shows what to fix, e.g. missing system CA
    // certificates.
    format!("invalid `sub` configuration: {}", store::error::error_chain(&error))
}

/// Target maximum number of parts per object. S3 allows 10,000. We aim for half of that, because the part size is
/// chosen from an estimate of the backup's size.
const PARTS_MAX: u64 = 5_000;

/// An interrupted download is resumed only if it started less than this long ago.
const DOWNLOAD_RESUME_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// The object metadata keys for a backup's last log index and its revision, in that order.
type MetadataKeys = [&'static str; 2];

/// The metadata keys for S3. The index key is the same as in rqlite.
const S3_METADATA_KEYS: MetadataKeys = ["x-rqlite-auto-backup-id", REVISION_METADATA_KEY];

/// The metadata keys for Azure, which does not allow dashes in key names.
const AZURE_METADATA_KEYS: MetadataKeys = ["quorlite_index", "quorlite_revision"];

/// An S3 or S3-compatible bucket, or an Azure container, accessed through `object_store`.
///
/// Small backups are uploaded in one request. Larger backups use a multipart upload, whose object becomes visible only
/// when all parts have arrived.
#[derive(Debug)]
struct ObjectBucket {
    store: BucketAccess<Arc<dyn ObjectStore>>,
    /// A second client for reading a backup whose name begins with `/`. rqlite can create such objects, but
    /// `object_store` paths cannot represent them.
    leading_slash_store: Option<Arc<dyn ObjectStore>>,
    metadata_keys: MetadataKeys,
}

impl ObjectBucket {
    /// Creates an Azure client from a configuration, and returns it with a description of the container. See
    /// [`Destination::new`] for `timeout`.
    pub fn open_azure(sub: &ConfigObject, timeout: Duration) -> ConfigResult<(Self, String)> {
        let (account, container) = (sub.required_string("account")?, sub.required_string("container")?);
        let key = sub.string("access_key")?;
        let mut builder = match key.is_empty() {
            // Use the machine's credentials from the environment or a managed identity.
            true => MicrosoftAzureBuilder::from_env(),
            false => MicrosoftAzureBuilder::new().with_access_key(key),
        };
        let endpoint = with_default_scheme(&sub.string("endpoint")?);
        if !endpoint.is_empty() {
            builder = builder.with_endpoint(endpoint);
        }
        let store = builder
            .with_account(&account)
            .with_container_name(&container)
            .with_client_options(client_options(timeout))
            .with_retry(retry_config())
            .build();
        let bucket = Self {
            store: BucketAccess::fixed(Arc::new(store.map_err(invalid_config_message)?)),
            leading_slash_store: None,
            metadata_keys: AZURE_METADATA_KEYS,
        };
        Ok((bucket, format!("azure://{account}/{container}")))
    }

    /// Like [`Self::open_azure`], but creates a client for an S3 or S3-compatible bucket.
    pub fn open_s3(sub: &ConfigObject, timeout: Duration) -> ConfigResult<(Self, String)> {
        let bucket = sub.required_string("bucket")?;
        let (key, secret) = (sub.string("access_key_id")?, sub.string("secret_access_key")?);
        let has_no_key = key.is_empty() || secret.is_empty();
        let mut builder = match has_no_key {
            true => AmazonS3Builder::from_env(),
            false => AmazonS3Builder::new()
                .with_access_key_id(key)
                .with_secret_access_key(secret),
        };
        let region = sub.string("region")?;
        if !region.is_empty() {
            builder = builder.with_region(region);
        }
        builder = config::sanitize_header_values(builder)?;
        let endpoint = with_default_scheme(&sub.string("endpoint")?);
        // Virtual-hosted style prepends the bucket to the host name, which is impossible with an IP address.
        let is_path_style = sub.flag("force_path_style")? || has_ip_host(&endpoint);
        if !endpoint.is_empty() {
            builder = builder.with_endpoint(match is_path_style {
                true => endpoint.clone(),
                false => endpoint.replacen("://", &format!("://{bucket}."), 1),
            });
        }
        let wants_checksum = sub.flag("checksum")?;
        let is_amazon = endpoint.is_empty() || endpoint.trim_end_matches('/').ends_with("amazonaws.com");
        // Buckets with object lock require a checksum, but some S3-compatible services reject the header.
        if is_amazon || wants_checksum {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        // Not all S3-compatible services support bulk deletes.
        let builder = builder
            .with_disable_bulk_delete(true)
            .with_client_options(client_options(timeout))
            .with_retry(retry_config());
        let mut rooted = None;
        if sub.string("path")?.starts_with('/') {
            let mut at_root = builder.clone().with_bucket_name(format!("{bucket}/"));
            if !endpoint.is_empty() {
                at_root = at_root.with_endpoint(&endpoint);
            }
            rooted = Some(build_s3_client(at_root.with_virtual_hosted_style_request(false))?);
        }
        let builder = builder
            .with_bucket_name(&bucket)
            .with_virtual_hosted_style_request(!is_path_style);
        let profile = has_no_key.then(|| AwsProfile::from_env(&builder)).flatten();
        let store = match profile {
            None => BucketAccess::fixed(build_s3_client(builder)?),
            Some(profile) => {
                let path = profile.path.clone();
                BucketAccess::from_file(path, move |path| {
                    build_s3_client(profile.add_credentials(builder.clone(), path)?)
                })?
            }
        };
        Ok((
            Self {
                store,
                leading_slash_store: rooted,
                metadata_keys: S3_METADATA_KEYS,
            },
            match is_amazon {
                true => format!("s3://{bucket}"),
                false => format!("{endpoint}/{bucket}"),
            },
        ))
    }

    /// Lists the objects directly under `prefix`, which is empty or ends in `/`.
    pub async fn list(&self, prefix: &str) -> Result<Vec<ListedObject>, StorageError> {
        let prefix = ObjectPath::parse(prefix)?;
        let listed = self.store.current().list_with_delimiter(Some(&prefix)).await?;
        Ok(listed.objects.iter().map(ListedObject::from).collect())
    }

    /// Lists one page of the objects under `prefix` whose names sort after `after`, in name order.
    pub async fn list_page(&self, prefix: &str, after: &str) -> Result<Vec<ListedObject>, StorageError> {
        let prefix = ObjectPath::parse(prefix)?;
        let listed = match after.is_empty() {
            true => self.store.current().list(Some(&prefix)),
            false => self
                .store
                .current()
                .list_with_offset(Some(&prefix), &ObjectPath::parse(format!("{prefix}/{after}"))?),
        };
        let page = listed.take(LIST_PAGE_SIZE).map_ok(|object| ListedObject::from(&object));
        Ok(page.try_collect().await?)
    }

    pub async fn read_metadata(&self, path: &str) -> Result<StoredBackup, StorageError> {
        let options = GetOptions {
            head: true,
            ..GetOptions::default()
        };
        let object = self
            .store
            .current()
            .get_opts(&ObjectPath::parse(path)?, options)
            .await?;
        let (attributes, time) = (object.attributes, object.meta.last_modified.into());
        let value = |key: &'static str| attributes.get(&Attribute::Metadata(key.into()));
        let [index_key, revision] = self.metadata_keys;
        let index = value(index_key).and_then(|index| index.parse().ok());
        let metadata = BackupMetadata {
            index: index.ok_or_else(|| {
                StorageError::from_message(format!(
                    "metadata key {index_key} is missing or does not contain a log index"
                ))
            })?,
            revision: value(revision).map(|revision| revision.to_string()).unwrap_or_default(),
        };
        Ok(StoredBackup { metadata, time })
    }

    pub async fn put(&self, path: &str, upload: ObjectUpload<'_>) -> Result<u64, StorageError> {
        let [index_key, revision] = self.metadata_keys;
        let attributes = upload.metadata.into_iter().flat_map(|metadata| {
            [
                (Attribute::Metadata(index_key.into()), metadata.index.to_string()),
                (Attribute::Metadata(revision.into()), metadata.revision),
            ]
        });
        let part_bytes = usize::try_from(PART_BYTES_MIN.max(upload.bytes / PARTS_MAX)).unwrap_or(usize::MAX);
        let mut writer = BufWriter::with_capacity(self.store.current(), ObjectPath::parse(path)?, part_bytes)
            .with_max_concurrency(PARTS_IN_FLIGHT_MAX)
            .with_attributes(Attributes::from_iter(attributes));
        let (mut body, mut sent) = (upload.body, 0);
        while let Some(chunk) = body.next().await {
            let put = match chunk {
                Ok(chunk) => {
                    sent += chunk.len() as u64;
                    writer.put(chunk).await.map_err(StorageError::from)
                }
                Err(truncated) => Err(StorageError::Copy(truncated.0)),
            };
            if let Err(failure) = put {
                // Abort the upload, because orphaned parts are billed. Return the original error even if the abort
                // fails.
                if let Err(error) = writer.abort().await {
                    tracing::warn!(%error, "could not abort multipart upload; the uploaded parts remain in the bucket and may incur \
                         storage charges");
                }
                return Err(failure);
            }
            (upload.progress)(sent);
        }
        // Despite its name, `shutdown` is the call that completes the upload. If completing fails, `shutdown` also
        // aborts the multipart upload.
        let finished = writer.shutdown().await;
        finished.map_err(|error| match error.downcast::<object_store::Error>() {
            Ok(error) => StorageError::from(error),
            Err(error) => StorageError::from_message(error.to_string()),
        })?;
        Ok(sent)
    }

    pub async fn remove(&self, path: &str) -> Result<(), StorageError> {
        Ok(self.store.current().delete(&ObjectPath::parse(path)?).await?)
    }

    pub async fn get(&self, path: &str) -> Result<Download, StorageError> {
        let path = ObjectPath::parse(path)?;
        let found = match (self.store.current().get(&path).await, &self.leading_slash_store) {
            (Err(object_store::Error::NotFound { .. }), Some(rooted)) => rooted.get(&path).await?,
            (found, _) => found?,
        };
        Ok(Box::pin(
            found.into_stream().map(|chunk| chunk.map_err(StorageError::from)),
        ))
    }
}

impl From<&ObjectMeta> for ListedObject {
    fn from(object: &ObjectMeta) -> Self {
        Self {
            modified_us: object.last_modified.timestamp_micros(),
            name: object.location.to_string(),
            bytes: object.size,
        }
    }
}

fn build_s3_client(builder: AmazonS3Builder) -> ConfigResult<Arc<dyn ObjectStore>> {
    Ok(Arc::new(builder.build().map_err(invalid_config_message)?))
}

/// Returns whether the host of a URL is an IP address.
fn has_ip_host(url: &str) -> bool {
    let (_, rest) = url.split_once("://").unwrap_or(("", url));
    let host = rest.split('/').next().unwrap_or_default();
    host.parse::<SocketAddr>().is_ok() || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

fn client_options(timeout: Duration) -> ClientOptions {
    ClientOptions::new()
        .with_allow_http(true)
        .with_connect_timeout(CONNECT_TIMEOUT)
        .with_read_timeout(timeout)
        .with_timeout_disabled()
}

fn retry_config() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig {
            max_backoff: Duration::from_secs(5),
            ..BackoffConfig::default()
        },
        max_retries: REQUEST_RETRIES_MAX,
        // The timeout is measured from the start of the request, so it must be long enough to resume a download that
        // fails near its end.
        retry_timeout: DOWNLOAD_RESUME_TIMEOUT,
    }
}

/// The file that holds the metadata of the latest backup.
const METADATA_FILE: &str = "METADATA.json";

/// The suffix of temporary files that are still being written.
const TEMP_SUFFIX: &str = ".unfinished";

/// Number of bytes that are read at a time from a file in a backup directory.
const FILE_READ_CHUNK_BYTES: u64 = 256 * 1024;

/// A temporary file older than this is considered abandoned, because no backup takes this long to write.
const TEMP_FILE_AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// A local or mounted directory.
///
/// ```text
///  DIR/main.sqlite        the backup: written to a temporary file, fsynced and renamed
///  DIR/METADATA.json      {"id":"INDEX","timestamp":UNIX_MS,"name":"/full/path/of/latest","revision":"…"}
///  DIR/.….unfinished      temporary files, including files destined for a subdirectory
/// ```
#[derive(Debug)]
struct Directory {
    dir: PathBuf,
}

impl Directory {
    /// Creates the configured directory if necessary, and checks that it is writable.
    pub fn new(sub: &ConfigObject) -> ConfigResult<Self> {
        let (dir, name) = (PathBuf::from(sub.required_string("dir")?), sub.required_string("name")?);
        if !dir.is_absolute() {
            return Err("`dir` must be an absolute path".to_owned());
        }
        if name.contains(['/', '\\']) || name.contains("..") || name == METADATA_FILE {
            return Err(
                "`name` must be a plain file name: it must not contain slashes or \"..\", and must not be \
                 METADATA.json"
                    .to_owned(),
            );
        }
        let created = DirBuilder::new().recursive(true).mode(0o755).create(&dir);
        let probed = created.and_then(|()| create_temp_file(&dir).map(drop));
        probed.map_err(|error| format!("`dir`: could not write to {}: {error}", dir.display()))?;
        Ok(Self { dir })
    }

    pub fn list(&self) -> Result<Vec<ListedObject>, Error> {
        list_dir(&self.dir).map_err(Error::file(format!("list {}", self.dir.display())))
    }

    /// See [`Destination::list_page`].
    pub fn list_page(&self, dir: &str, after: &str) -> Result<Vec<ListedObject>, Error> {
        let path = self.dir.join(dir);
        let mut page = match list_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            found => found.map_err(Error::file(format!("list {}", path.display())))?,
        };
        page.retain(|file| file.name.as_str() > after);
        page.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        page.truncate(LIST_PAGE_SIZE);
        Ok(page)
    }

    /// Streams the file called `name`.
    pub fn get(&self, name: &str) -> Result<Download, Error> {
        let path = self.dir.join(name);
        let file = File::open(&path).map_err(Error::file(format!("read {}", path.display())))?;
        Ok(Box::pin(stream::try_unfold(file, |file| async move {
            let read = run_blocking(move || {
                let mut bytes = Vec::new();
                (&file).take(FILE_READ_CHUNK_BYTES).read_to_end(&mut bytes)?;
                Ok((bytes, file))
            });
            let (bytes, file) = read
                .await
                .map_err(|error| StorageError::from_message(error.to_string()))?;
            Ok((!bytes.is_empty()).then(|| (bytes.into(), file)))
        })))
    }

    /// Reads the metadata of the latest backup. Fails if the backup file no longer exists.
    pub fn read_metadata(&self) -> Result<StoredBackup, Error> {
        let path = self.dir.join(METADATA_FILE);
        let text = fs::read_to_string(&path).map_err(Error::file(format!("read {}", path.display())))?;
        let metadata: Value = serde_json::from_str(&text).unwrap_or_default();
        let field = |name: &str| metadata[name].as_str().unwrap_or_default().to_owned();
        let latest = field("name");
        let modified = fs::metadata(&latest).and_then(|file| file.modified());
        let time = modified.map_err(Error::file(format!("find the latest backup file {latest}")))?;
        let index = field("id").parse();
        let metadata = BackupMetadata {
            index: index.map_err(|_| {
                Error::Invalid(format!(
                    "{} does not contain a valid log index in its \"id\" field",
                    path.display()
                ))
            })?,
            revision: field("revision"),
        };
        Ok(StoredBackup { metadata, time })
    }

    /// Writes the object to a temporary file, fsyncs it and renames it to `name`. For a backup, also replaces the
    /// metadata file.
    pub async fn put(&self, name: &str, upload: ObjectUpload<'_>) -> Result<u64, Error> {
        let path = self.dir.join(name);
        let what = || format!("write {}", path.display());
        let dir = path.parent().unwrap_or(&self.dir).to_owned();
        if upload.metadata.is_some() {
            remove_abandoned_files(&self.dir);
        }
        let created = DirBuilder::new().recursive(true).mode(0o755).create(&dir);
        let mut file = created
            .and_then(|()| create_temp_file(&self.dir))
            .map_err(Error::file(what()))?;
        let (mut body, mut sent) = (upload.body, 0);
        while let Some(chunk) = body.next().await {
            let chunk = chunk.map_err(|error| Error::Copy(error.0))?;
            sent += chunk.len() as u64;
            file = run_blocking(move || file.write_all(&chunk).map(|()| file))
                .await
                .map_err(Error::file(what()))?;
            (upload.progress)(sent);
        }
        let metadata = upload.metadata.map(|backup| {
            json!({
                "id": backup.index.to_string(),
                "timestamp": chrono::Utc::now().timestamp_millis(),
                "name": path.to_string_lossy(),
                "revision": backup.revision,
            })
        });
        let written = path.clone();
        let finished = run_blocking(move || {
            persist_durably(file, &dir, &written)?;
            let Some(metadata) = metadata else { return Ok(()) };
            let mut file = create_temp_file(&dir)?;
            file.write_all(metadata.to_string().as_bytes())?;
            persist_durably(file, &dir, &dir.join(METADATA_FILE))
        });
        finished.await.map_err(Error::file(what()))?;
        Ok(sent)
    }

    pub fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.dir.join(name);
        fs::remove_file(&path).map_err(Error::file(format!("remove {}", path.display())))
    }
}

fn list_dir(dir: &Path) -> io::Result<Vec<ListedObject>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        // The file may have been deleted since the directory was read.
        let Ok((modified, bytes)) = entry.metadata().and_then(|file| Ok((file.modified()?, file.len()))) else {
            continue;
        };
        found.push(ListedObject {
            modified_us: DateTime::<Utc>::from(modified).timestamp_micros(),
            name: entry.file_name().to_string_lossy().into_owned(),
            bytes,
        });
    }
    Ok(found)
}

/// Creates a temporary file that only its owner can access. The file is deleted on drop.
fn create_temp_file(dir: &Path) -> io::Result<NamedTempFile> {
    tempfile::Builder::new()
        .prefix(".")
        .suffix(TEMP_SUFFIX)
        .tempfile_in(dir)
}

/// Deletes temporary files left by killed processes. Recent files are kept, because another node may be writing them.
fn remove_abandoned_files(dir: &Path) {
    let is_abandoned = |path: &Path| {
        let modified = fs::metadata(path).and_then(|metadata| metadata.modified());
        let age = modified.ok().and_then(|at| at.elapsed().ok());
        path.to_string_lossy().ends_with(TEMP_SUFFIX) && age.is_some_and(|age| age > TEMP_FILE_AGE_MAX)
    };
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if is_abandoned(&entry.path()) {
            // Ignore errors, because a leftover file only wastes disk space.
            fs::remove_file(entry.path()).ok();
        }
    }
}

/// Fsyncs the file, renames it to `path`, and fsyncs the directory.
fn persist_durably(file: NamedTempFile, dir: &Path, path: &Path) -> io::Result<()> {
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}

/// Runs blocking disk I/O on Tokio's blocking pool.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
