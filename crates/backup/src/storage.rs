//! Reads and writes objects in a bucket or a local directory.
//!
//! ```text
//!  Destination ──► Storage ─┬─► ObjectBucket: S3, S3-compatible services, Azure
//!                           ├─► GoogleBucket: Google Cloud Storage
//!                           └─► Directory
//! ```
//!
//! Invariant: if an upload is interrupted, any existing object or file with the same name remains unchanged.

mod aws;
pub(crate) mod bucket;
mod credentials;
pub(crate) mod directory;
pub(crate) mod encryption;
mod google;
pub(crate) mod mount;
pub(crate) mod object;
mod object_bucket;
pub(crate) mod server_encryption;
pub(crate) mod transport;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fmt, io};

use common::config_file::{ConfigObject, ConfigResult};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, future};
use object_store::path::Path as ObjectPath;
use ring::digest::{Context, SHA256};
use tokio::sync::OnceCell;

use crate::error::Error;
use crate::storage::bucket::PART_BYTES_MIN;
use crate::storage::directory::Directory;
use crate::storage::encryption::EncryptionKey;
use crate::storage::google::GoogleBucket;
use crate::storage::object::{Chunks, Digest, ListedObject, single_chunk};
use crate::storage::object_bucket::ObjectBucket;
use crate::storage::transport::Transport;

/// The slowest upload that is not reported as making no progress.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 200_000;

/// How much of an upload can wait to be sent to a bucket: two parts in flight, and one that is being filled.
const UNSENT_BYTES_MAX: u64 = 3 * PART_BYTES_MIN as u64;

/// A backup location and its encryption keys. Object names are relative to the directory of the backup.
pub(crate) struct Destination {
    storage: Storage,
    transport: Transport,
    /// The part of the object path before the backup name, e.g. `backups/` for `backups/db.sqlite`. It is empty or ends
    /// in `/`. It is always empty if the destination is a local directory.
    prefix: String,
    /// The configured backup name, without a timestamp.
    pub name: String,
    /// A human-readable description of the bucket or directory.
    location: String,
    /// The first key encrypts uploads, and any key may decrypt downloads. If empty, encryption is disabled.
    pub keys: Vec<EncryptionKey>,
    /// Why `keys` is probably empty by mistake. Nothing is uploaded then.
    pub key_mistake: Option<String>,
    /// Number of bytes that all downloads have received, as a measure of their progress.
    pub received_bytes: AtomicU64,
    /// Whether the bucket copies objects itself. Not every S3-compatible service does.
    can_copy: OnceCell<bool>,
}

/// A storage backend.
enum Storage {
    Object(ObjectBucket),
    Google(GoogleBucket),
    Directory(Directory),
}

impl Destination {
    /// Creates a destination from the `sub` object of a configuration file, which holds the settings of the storage
    /// backend. `kind` is the file's `type` field.
    /// `timeout` limits how long a request to a bucket may go without progress.
    #[expect(
        deprecated,
        reason = "rustls prefers a post-quantum provider, whose C code takes minutes to build"
    )]
    pub fn new(kind: &str, sub: &ConfigObject, keys: Vec<EncryptionKey>, timeout: Duration) -> ConfigResult<Self> {
        // This fails only if a provider is already installed, and `ring` is the only provider in the build.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let was_throttled = Arc::default();
        let transport = Transport { timeout, was_throttled };
        let storage = match kind {
            "file" => Storage::Directory(Directory::new(sub)?),
            "gcs" => Storage::Google(GoogleBucket::new(sub, &transport)?),
            "azure" => Storage::Object(ObjectBucket::open_azure(sub, &transport)?),
            _ => Storage::Object(ObjectBucket::open_s3(sub, &transport)?),
        };
        let (location, path) = match &storage {
            Storage::Directory(directory) => (directory.dir.display().to_string(), sub.required_string("name")?),
            Storage::Google(google) => (format!("gs://{}", google.bucket), read_object_path(sub, "name")?),
            // `object_store` paths never begin with `/`.
            Storage::Object(bucket) => {
                let path = read_object_path(sub, "path")?;
                (bucket.location.clone(), path.trim_start_matches('/').to_owned())
            }
        };
        let (prefix, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
        Ok(Self {
            storage,
            transport,
            prefix: prefix.to_owned(),
            name: name.to_owned(),
            location,
            keys,
            key_mistake: None,
            received_bytes: AtomicU64::new(0),
            can_copy: OnceCell::new(),
        })
    }

    /// Returns the backend, if the destination is a local directory.
    pub fn directory(&self) -> Option<&Directory> {
        match &self.storage {
            Storage::Directory(directory) => Some(directory),
            Storage::Object(_) | Storage::Google(_) => None,
        }
    }

    /// Fails if the destination is a local directory that cannot be created or written to.
    pub fn check_writable(&self) -> Result<(), Error> {
        self.directory().map_or(Ok(()), Directory::check_writable)
    }

    /// Fails if uploads would be unencrypted by mistake.
    pub fn check_key(&self) -> Result<(), Error> {
        match &self.key_mistake {
            Some(mistake) => Err(Error::Invalid(format!(
                "could not store backups with the intended encryption: {mistake}; correct the -auto-backup file, and restart the node"
            ))),
            None => Ok(()),
        }
    }

    /// Makes a local directory remember in the state file at `path` that it has held the repository.
    pub fn attach_state_file(&self, path: &Path) -> Result<(), Error> {
        let Some(directory) = self.directory() else {
            return Ok(());
        };
        let attached = directory.mount.attach_state_file(path);
        attached.map_err(|error| Error::Invalid(common::error_chain(&error)))
    }

    /// Fails if the destination is a local directory that has lost its repository.
    pub async fn check_mounted(&self) -> Result<(), Error> {
        match self.directory() {
            Some(directory) => directory.check_mounted().await,
            None => Ok(()),
        }
    }

    /// Returns whether the bucket has ever throttled a request or reported an internal error, which shows that it exists.
    pub fn was_throttled(&self) -> bool {
        self.transport.was_throttled.load(Ordering::Relaxed)
    }

    /// Describes the backup's location for messages, as a path or a URL.
    pub fn describe(&self) -> String {
        self.describe_object(&self.name)
    }

    /// Describes the backup's location for `/status`, which uses rqlite's notation for a directory.
    pub fn describe_for_status(&self) -> String {
        match self.directory() {
            Some(_) => format!("dir:{}, file:{}", self.location, self.name),
            None => self.describe(),
        }
    }

    pub fn describe_object(&self, name: &str) -> String {
        format!("{}/{}", self.location.trim_end_matches('/'), self.object_path(name))
    }

    fn object_path(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Returns a `map_err` callback that names the failed operation, e.g. "read", and its object.
    pub fn to_error<'d>(&'d self, verb: &str, name: &str) -> impl Fn(io::Error) -> Error + use<'d> {
        let what = format!("{verb} {}", self.describe_object(name));
        move |cause| match (self.directory(), what.clone()) {
            (Some(_), what) => Error::File { what, cause },
            (None, what) => Error::Bucket { what, cause },
        }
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

    /// Lists the objects whose paths begin with `prefix` and have no further `/`, in name order. If `prefix` ends in `/`,
    /// the listing can start after `offset`, which is not the name of an object.
    pub fn list(&self, prefix: &str, offset: &str) -> BoxStream<'_, Result<ListedObject, Error>> {
        let path = self.object_path(prefix);
        let objects = match &self.storage {
            Storage::Object(bucket) => bucket.list(&path, offset),
            Storage::Google(google) => google.list(&path, offset),
            Storage::Directory(directory) => directory.list(&path, offset),
        };
        let objects = objects.try_filter(move |object| future::ready(!is_folder_marker(object, &path)));
        let dir = &prefix[..prefix.rfind('/').map_or(0, |slash| slash + 1)];
        objects.map_err(self.to_error("list", dir)).boxed()
    }

    /// Returns the listing's entry for the object called `name`.
    pub async fn find(&self, name: &str) -> Result<Option<ListedObject>, Error> {
        let mut prefix = name.to_owned();
        if matches!(&self.storage, Storage::Object(bucket) if bucket.omits_exact_match) {
            prefix.pop();
        }
        let is_match = |object: &ListedObject| future::ready(name.rsplit('/').next() == Some(&object.name));
        self.list(&prefix, "").try_filter(is_match).try_next().await
    }

    /// Downloads the object called `name` without decrypting it.
    pub async fn get(&self, name: &str) -> Result<Chunks<'_>, Error> {
        let path = self.object_path(name);
        let chunks = match &self.storage {
            Storage::Object(bucket) => bucket.get(&path).await,
            Storage::Google(google) => google.get(&path).await,
            Storage::Directory(directory) => directory.get(&path),
        };
        let chunks = chunks.map_err(self.to_error("read", name))?.inspect_ok(|chunk| {
            self.received_bytes.fetch_add(chunk.len() as u64, Ordering::Relaxed);
        });
        Ok(chunks.boxed())
    }

    /// Returns the hash of the stored bytes of the object called `name`.
    pub async fn hash(&self, name: &str) -> Result<Digest, Error> {
        let mut chunks = self.get(name).await?;
        let mut hasher = Context::new(&SHA256);
        while let Some(chunk) = chunks.try_next().await.map_err(self.to_error("read", name))? {
            hasher.update(&chunk);
        }
        Ok(Digest(hasher.finish()))
    }

    /// Copies the object called `name`, which has `bytes` bytes, without decrypting it. If the bucket cannot make the
    /// copy, the object is downloaded and uploaded again, and `wrap` can observe or abort that transfer.
    pub async fn copy<'d>(
        &'d self,
        name: &str,
        copy_name: &str,
        bytes: u64,
        wrap: impl FnOnce(Chunks<'d>) -> Chunks<'d>,
    ) -> Result<(), Error> {
        let can_copy = match self.storage {
            Storage::Object(_) => *self.can_copy.get_or_init(|| self.probe_copy()).await,
            Storage::Google(_) | Storage::Directory(_) => true,
        };
        if can_copy && self.request_copy(name, copy_name).await == Some(bytes) {
            return Ok(());
        }
        self.put_raw(copy_name, wrap(self.get(name).await?), bytes).await
    }

    /// Makes the service copy an object. Returns the size of the copy, if that succeeds.
    async fn request_copy(&self, name: &str, copy_name: &str) -> Option<u64> {
        let [from, to] = [name, copy_name].map(|name| self.object_path(name));
        match &self.storage {
            Storage::Object(bucket) => bucket.copy(&from, &to).await.ok(),
            Storage::Google(google) => google.copy(&from, &to).await.ok(),
            Storage::Directory(_) => None,
        }
    }

    /// Tests a copy on a small object, because a service that ignores the request's header stores an empty object.
    async fn probe_copy(&self) -> bool {
        let [original, copy] = ["original", "copy"].map(|name| format!("{}.archive/copy-test-{name}", self.name));
        if self.put_text(&original, "test").await.is_err() {
            return false;
        }
        let bytes = self.request_copy(&original, &copy).await;
        for name in [original, copy] {
            // The next test reuses a leftover object.
            self.remove(&name).await.ok();
        }
        bytes.is_some_and(|bytes| bytes > 0)
    }

    /// Like [`Self::put_raw`], but encrypts the object if a key is configured, and returns its stored size and hash.
    pub async fn put(&self, name: &str, mut body: Chunks<'_>, estimated_bytes: u64) -> Result<(u64, Digest), Error> {
        if let Some(key) = self.keys.first() {
            body = key.encrypt(body).map_err(Error::file("encrypt an object"))?;
        }
        let mut hasher = Context::new(&SHA256);
        let mut bytes = 0;
        let body = body.inspect_ok(|chunk| {
            hasher.update(chunk);
            bytes += chunk.len() as u64;
        });
        let put = self.put_raw(name, body.boxed(), estimated_bytes).await;
        self.accept_if_stored(put, name, bytes).await?;
        Ok((bytes, Digest(hasher.finish())))
    }

    /// Uploads a small object without encrypting it.
    pub async fn put_text(&self, name: &str, text: &str) -> Result<(), Error> {
        let put = self.put_raw(name, single_chunk(text.to_owned()), 0).await;
        self.accept_if_stored(put, name, text.len() as u64).await
    }

    /// Ignores a rejected upload of an immutable object that already exists with its `bytes` bytes. If the response to an
    /// upload is lost, a write-once bucket rejects every retry.
    async fn accept_if_stored(&self, put: Result<(), Error>, name: &str, bytes: u64) -> Result<(), Error> {
        if put.as_ref().is_err_and(Error::is_rejected_by_bucket)
            && matches!(self.find(name).await, Ok(Some(object)) if object.bytes == bytes)
        {
            return Ok(());
        }
        put
    }

    /// Uploads an object. An existing object of that name is replaced only on success, so an error or cancellation
    /// leaves the old object intact. `estimated_bytes` determines the part size of a multipart upload.
    async fn put_raw(&self, name: &str, body: Chunks<'_>, estimated_bytes: u64) -> Result<(), Error> {
        self.check_key()?;
        let path = self.object_path(name);
        let put = match &self.storage {
            Storage::Object(bucket) => bucket.put(&path, body, estimated_bytes).await,
            Storage::Google(google) => google.put(&path, body).await,
            Storage::Directory(directory) => directory.put(&path, body).await,
        };
        put.map_err(self.to_error("write", name))
    }

    /// Returns how long a slow upload may go without reading from its body after it has read `bytes` bytes, which
    /// wait in buffers until their part is sent.
    pub fn upload_pause_max(&self, bytes: u64) -> Duration {
        match self.directory() {
            Some(_) => Duration::ZERO,
            None => Duration::from_secs(bytes.min(UNSENT_BYTES_MAX) / UPLOAD_BYTES_PER_SECOND_MIN),
        }
    }

    /// Deletes an object. A missing object is not an error, because another leader may have deleted it.
    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.object_path(name);
        let removed = match &self.storage {
            Storage::Object(bucket) => bucket.remove(&path).await,
            Storage::Google(google) => google.remove(&path).await,
            Storage::Directory(directory) => std::fs::remove_file(directory.dir.join(path)),
        };
        match removed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(self.to_error("remove", name)),
        }
    }
}

/// Omits the credentials and the keys.
impl fmt::Debug for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe())
    }
}

/// Returns whether `object` only represents the listed folder `path`. Web consoles and tools such as rclone create an empty
/// object for each folder. Depending on the backend, it is listed without a name, or with the folder's name.
fn is_folder_marker(object: &ListedObject, path: &str) -> bool {
    let folder = path.strip_suffix('/').and_then(|path| path.rsplit('/').next());
    object.bytes == 0 && (object.name.is_empty() || folder == Some(object.name.as_str()))
}

fn read_object_path(sub: &ConfigObject, field: &str) -> ConfigResult<String> {
    let path = sub.required_string(field)?;
    if path.ends_with('/') || ObjectPath::parse(&path).is_err() {
        return Err("object name must not end in \"/\" or contain an empty, \".\" or \"..\" path segment".to_owned());
    }
    Ok(path)
}

#[cfg(test)]
mod tests {
    mod bucket;
    mod directory;
    mod providers;
}
