//! Stores backups in a bucket or in a folder, and reads them from there.
//!
//! ```text
//!  Destination: encrypts and decrypts ──► Storage ─┬─► ObjectBucket: S3 and its kin, Azure
//!                                                  ├─► Google
//!                                                  └─► Folder
//! ```
//!
//! Invariant: a backup that breaks off leaves the object or file that had its name.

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
use futures_util::{Stream, StreamExt, stream};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::buffered::BufWriter;
use object_store::path::Path as ObjectPath;
use object_store::{
    Attribute, Attributes, BackoffConfig, ClientOptions, GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt,
    RetryConfig,
};
use serde_json::{Value, json};
use service::Broken;
use service::read::Chunks;
use store::node::backup::Revision;
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt;

use crate::config::{self, BucketAccess, Checked, Members, Profile};
use crate::encryption::{self, EncryptionKey};
use crate::google::Google;
use crate::uploader::Timekeeper;
use crate::{Error, Failure};

#[cfg(test)]
mod tests {
    mod bucket;
    mod folder;
}

/// Number of names that are listed at a time: an archive has one for each second in which anything was written.
pub(crate) const PAGE_NAMES: usize = 10_000;

/// The place where backups go, and the keys that encrypt them.
#[derive(Debug)]
pub(crate) struct Destination {
    storage: Storage,
    /// The path before the name in a bucket: empty, or it ends in `/`. Empty for a folder.
    folder: String,
    /// The name of a backup that is not dated.
    name: String,
    /// The bucket or the folder, for people.
    text: String,
    /// Keys of the backups. The first one encrypts what is put there, and any of them may decrypt what is read. Without a
    /// key nothing is encrypted.
    keys: Vec<EncryptionKey>,
}

/// The ways in which objects are stored.
#[derive(Debug)]
enum Storage {
    Object(ObjectBucket),
    Google(Google),
    Folder(Folder),
}

/// The name of an object, and its age.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Listed {
    /// The time when the object was stored, in microseconds since 1970 UTC: by the bucket's own clock, or in a folder
    /// by that of the machine that wrote it.
    pub put_us: i64,
    /// The object's name, without its folder.
    pub name: String,
}

/// Metadata that is kept with a backup, to tell whether it is up to date.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Label {
    /// The last entry in it, as rqlite keeps it as well.
    pub index: u64,
    /// The mark of the content, from [`Destination::mark`]. Empty for a backup that Quorlite did not make.
    pub revision: String,
}

/// A backup that is to be put somewhere.
pub(crate) struct Parcel<'p> {
    /// `None` for an object that is no backup by itself.
    pub label: Option<Label>,
    pub body: Chunks,
    /// Approximate length of the body.
    pub bytes: u64,
    /// Receives the number of bytes sent so far.
    pub progress: &'p (dyn Fn(u64) + Send + Sync),
}

impl Destination {
    /// Reads a bucket or a folder from `sub` of a configuration, and tries to write to a folder. `timeout` limits the time
    /// until a bucket answers a request, and each pause in the answer, but not the whole download.
    pub fn new(kind: &str, sub: &Members, keys: Vec<EncryptionKey>, timeout: Duration) -> Checked<Self> {
        let (storage, path, text) = match kind {
            "file" => {
                let folder = Folder::new(sub)?;
                let text = folder.dir.display().to_string();
                (Storage::Folder(folder), sub.needed("name")?, text)
            }
            _ => bucket(kind, sub, timeout)?,
        };
        let (folder, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
        Ok(Self {
            storage,
            folder: folder.to_owned(),
            name: name.to_owned(),
            text,
            keys,
        })
    }

    /// Describes the place of the backup, for people and `/status`.
    pub fn text(&self) -> String {
        self.text_of(&self.name)
    }

    fn text_of(&self, name: &str) -> String {
        match &self.storage {
            Storage::Folder(_) => format!("dir:{}, file:{name}", self.text),
            Storage::Object(_) | Storage::Google(_) => format!("{}/{}{name}", self.text, self.folder),
        }
    }

    /// Returns the clock that tells how old the objects there are.
    pub fn timekeeper(&self) -> Timekeeper {
        match &self.storage {
            Storage::Folder(_) => Timekeeper::Machine,
            Storage::Object(_) | Storage::Google(_) => Timekeeper::Bucket,
        }
    }

    /// Returns the name of a backup that is not dated, without its folder.
    pub fn name(&self) -> &str {
        &self.name
    }

    fn path(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }

    /// Checks whether encrypted backups can be read.
    pub fn can_decrypt(&self) -> bool {
        self.keys.iter().any(EncryptionKey::is_secret)
    }

    /// Returns the [`Label::revision`] of a backup of this content. It differs where backups are encrypted, so that a
    /// plain backup does not count as up to date.
    pub fn mark(&self, revision: &Revision) -> String {
        match self.keys.is_empty() {
            true => revision.id.clone(),
            false => format!("{}-encrypted", revision.id),
        }
    }

    /// Lists the objects in the folder of the backup.
    pub async fn list(&self) -> Result<Vec<Listed>, Error> {
        let listed = match &self.storage {
            Storage::Object(bucket) => bucket.list(&self.folder).await,
            Storage::Google(google) => google.list(&self.folder).await,
            Storage::Folder(folder) => return folder.list(),
        };
        let listed = listed.map_err(Error::bucket(format!("list what is beside {}", self.text())))?;
        Ok(listed.into_iter().map(without_folder).collect())
    }

    /// Lists the objects in the folder `folder` beside the backup whose names come after `after`, in the order of names:
    /// the first [`PAGE_NAMES`]. Returns none when there is no such folder.
    pub async fn page(&self, folder: &str, after: &str) -> Result<Vec<Listed>, Error> {
        let path = self.path(folder);
        let listed = match &self.storage {
            Storage::Object(bucket) => bucket.page(&path, after).await,
            Storage::Google(google) => google.page(&format!("{path}/"), after).await,
            Storage::Folder(place) => return place.page(folder, after),
        };
        let listed = listed.map_err(Error::bucket(format!("list {}", self.text_of(folder))))?;
        Ok(listed.into_iter().map(without_folder).collect())
    }

    /// Reads the label that is kept with the backup called `name`.
    pub async fn label(&self, name: &str) -> Result<Label, Error> {
        let path = self.path(name);
        let label = match &self.storage {
            Storage::Object(bucket) => bucket.label(&path).await,
            Storage::Google(google) => google.label(&path).await,
            Storage::Folder(folder) => return folder.label(),
        };
        label.map_err(Error::bucket(format!("look at {}", self.text_of(name))))
    }

    /// Reads the object called `name`, and decrypts it.
    pub async fn get(&self, name: &str) -> Result<Download, Error> {
        Ok(encryption::decrypt(
            self.keys.clone(),
            self.download_encrypted(name).await?,
        ))
    }

    /// Reads the object called `name` as it is stored.
    async fn download_encrypted(&self, name: &str) -> Result<Download, Error> {
        let path = self.path(name);
        let got = match &self.storage {
            Storage::Object(bucket) => bucket.get(&path).await,
            Storage::Google(google) => google.get(&path).await,
            Storage::Folder(folder) => return folder.get(name),
        };
        got.map_err(Error::bucket(format!("read {}", self.text_of(name))))
    }

    /// Copies the object called `name` as it is stored, and without its label. It has about `bytes`.
    pub async fn copy(&self, name: &str, copy_name: &str, bytes: u64) -> Result<u64, Error> {
        let chunks = self.download_encrypted(name).await?;
        let what = format!("read {}", self.text_of(name));
        let broken = move |failure| Broken(Error::bucket(what.clone())(failure).to_string());
        let parcel = Parcel {
            label: None,
            body: Box::pin(chunks.map(move |chunk| chunk.map_err(&broken))),
            bytes,
            progress: &|_| (),
        };
        self.put_encrypted(copy_name, parcel).await
    }

    /// Stores a backup in the place of the object that had its name, and returns its length. If this fails, or is
    /// dropped, the old object is still there.
    pub async fn put(&self, name: &str, mut parcel: Parcel<'_>) -> Result<u64, Error> {
        if let Some(key) = self.keys.first() {
            parcel.body = key.encrypt(parcel.body);
        }
        self.put_encrypted(name, parcel).await
    }

    /// Stores an object as it is given.
    async fn put_encrypted(&self, name: &str, parcel: Parcel<'_>) -> Result<u64, Error> {
        self.put_plain(name, parcel).await
    }

    /// Stores an object without encrypting it.
    async fn put_plain(&self, name: &str, parcel: Parcel<'_>) -> Result<u64, Error> {
        let path = self.path(name);
        let put = match &self.storage {
            Storage::Object(bucket) => bucket.put(&path, parcel).await,
            Storage::Google(google) => google.put(&path, parcel).await,
            Storage::Folder(folder) => return folder.put(name, parcel).await,
        };
        put.map_err(Error::bucket(format!("write {}", self.text_of(name))))
    }

    /// Removes the object called `name`.
    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.path(name);
        let removed = match &self.storage {
            Storage::Object(bucket) => bucket.remove(&path).await,
            Storage::Google(google) => google.remove(&path).await,
            Storage::Folder(folder) => return folder.remove(name),
        };
        removed.map_err(Error::bucket(format!("remove {}", self.text_of(name))))
    }

    /// Stores a small object in a bucket, reads it and removes it. Returns a line that says what works.
    ///
    /// The object is not encrypted: the key may be one that cannot decrypt.
    pub async fn try_out(&self) -> Result<String, Error> {
        let text = self.text();
        if let Storage::Folder(_) = self.storage {
            // Reading the configuration has tried it.
            return Ok(format!("backups can be written to {text}"));
        }
        let since = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        let name = format!("{}.check-{}", self.name, since.as_nanos());
        let written = Bytes::from(name.clone());
        self.put_small(&name, written.clone()).await?;
        let mut chunks = self.download_encrypted(&name).await?;
        let mut read = Vec::new();
        while let Some(chunk) = chunks.next().await {
            read.extend_from_slice(&chunk.map_err(Error::bucket(format!("read {text}")))?);
        }
        self.remove(&name).await?;
        match read == written {
            true => Ok(format!("backups can be written to {text}, read and removed")),
            false => Err(Error::Unfit(format!("{text} gave back other bytes than it was given"))),
        }
    }

    /// Stores an object of a few bytes, without encrypting it.
    async fn put_small(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        let parcel = Parcel {
            label: None,
            bytes: bytes.len() as u64,
            body: Box::pin(stream::iter([Ok(bytes)])),
            progress: &|_| {},
        };
        self.put_plain(name, parcel).await.map(drop)
    }
}

/// Bytes of a part: parts that wait for the network are in memory, and S3 takes none below 5 MiB.
pub(crate) const PART_BYTES_MIN: u64 = 8 * 1024 * 1024;

/// Number of parts on their way at a time; one more is being filled.
const IN_FLIGHT: usize = 2;

/// Retries of a request that may succeed another time; the whole backup is tried again later.
pub(crate) const RETRIES_MAX: usize = 3;

/// Maximum time for a connection to a bucket.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The key under which the revision is kept.
pub(crate) const REVISION: &str = "quorlite-revision";

/// The bytes of an object, as they arrive.
pub(crate) type Download = Pin<Box<dyn Stream<Item = Result<Bytes, Failure>> + Send>>;

/// Reads a bucket from a configuration. Also returns the path of the backup in it, and a description of the bucket for people.
#[expect(
    deprecated,
    reason = "rustls prefers a provider with post-quantum keys, which takes a C build of minutes"
)]
fn bucket(kind: &str, sub: &Members, timeout: Duration) -> Checked<(Storage, String, String)> {
    // An error says that a provider is installed already, and there is only this one.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let (storage, path, text) = match kind {
        "gcs" => {
            let google = Google::new(sub, timeout)?;
            let text = format!("gs://{}", sub.needed("bucket")?);
            (Storage::Google(google), sub.needed("name")?, text)
        }
        kind => {
            let (bucket, text) = match kind {
                "azure" => ObjectBucket::azure(sub, timeout)?,
                _ => ObjectBucket::amazon(sub, timeout)?,
            };
            (Storage::Object(bucket), sub.needed("path")?, text)
        }
    };
    let parsed = ObjectPath::parse(&path);
    if path.ends_with('/') || parsed.is_err() {
        return Err("the object's name must not end in /, nor hold an empty part, . or ..".to_owned());
    }
    let path = match &storage {
        // These names never begin with `/`.
        Storage::Object(_) => path.strip_prefix('/').unwrap_or(&path).to_owned(),
        _ => path,
    };
    Ok((storage, path, text))
}

/// Shortens the path of a listed object to its last part.
fn without_folder(listed: Listed) -> Listed {
    let name = listed.name.rsplit('/').next().unwrap_or_default().to_owned();
    Listed { name, ..listed }
}

/// Adds `https://` to an endpoint without a scheme. An empty one stays empty.
pub(crate) fn with_scheme(endpoint: &str) -> String {
    match endpoint.is_empty() || endpoint.contains("://") {
        true => endpoint.to_owned(),
        false => format!("https://{endpoint}"),
    }
}

pub(crate) fn refused(error: object_store::Error) -> String {
    // The last source is the one that says what to do, such as missing authorities of the system.
    format!("`sub` cannot be used: {}", store::error::chain(&error))
}

/// Parts of an object: S3 takes 10,000, and how long a backup becomes is only known at its end.
const PARTS_MAX: u64 = 5_000;

/// A download that takes longer is not resumed when it breaks off.
const DOWNLOAD_TIME_MAX: Duration = Duration::from_secs(24 * 3600);

/// The keys under which index and revision are kept.
type Keys = [&'static str; 2];

/// S3's: that of the index is rqlite's.
const AMAZON_KEYS: Keys = ["x-rqlite-auto-backup-id", REVISION];

/// Azure takes no dashes.
const AZURE_KEYS: Keys = ["quorlite_index", "quorlite_revision"];

/// A bucket of S3 or its kin, or a container of Azure, by `object_store`.
///
/// Small backups go in one request. Larger ones go in parts, of which the service makes an object once all are there.
#[derive(Debug)]
struct ObjectBucket {
    store: BucketAccess<Arc<dyn ObjectStore>>,
    /// The same bucket for a backup whose name begins with `/`, as rqlite's may: `object_store` has no such names.
    rooted: Option<Arc<dyn ObjectStore>>,
    keys: Keys,
}

impl ObjectBucket {
    /// Reads a container of Azure from a configuration. Also returns a description for people. `timeout`: see
    /// [`Destination::new`].
    pub fn azure(sub: &Members, timeout: Duration) -> Checked<(Self, String)> {
        let (account, container) = (sub.needed("account")?, sub.needed("container")?);
        let key = sub.text("access_key")?;
        let mut builder = match key.is_empty() {
            // The machine's own: the environment, or a managed identity.
            true => MicrosoftAzureBuilder::from_env(),
            false => MicrosoftAzureBuilder::new().with_access_key(key),
        };
        let endpoint = with_scheme(&sub.text("endpoint")?);
        if !endpoint.is_empty() {
            builder = builder.with_endpoint(endpoint);
        }
        let store = builder
            .with_account(&account)
            .with_container_name(&container)
            .with_client_options(client(timeout))
            .with_retry(retries())
            .build();
        let bucket = Self {
            store: BucketAccess::fixed(Arc::new(store.map_err(refused)?)),
            rooted: None,
            keys: AZURE_KEYS,
        };
        Ok((bucket, format!("azure://{account}/{container}")))
    }

    /// Reads a bucket of S3 or its kin from a configuration, like [`Self::azure`].
    pub fn amazon(sub: &Members, timeout: Duration) -> Checked<(Self, String)> {
        let bucket = sub.needed("bucket")?;
        let (key, secret) = (sub.text("access_key_id")?, sub.text("secret_access_key")?);
        let has_no_key = key.is_empty() || secret.is_empty();
        let mut builder = match has_no_key {
            true => AmazonS3Builder::from_env(),
            false => AmazonS3Builder::new()
                .with_access_key_id(key)
                .with_secret_access_key(secret),
        };
        let region = sub.text("region")?;
        if !region.is_empty() {
            builder = builder.with_region(region);
        }
        builder = config::fit_for_headers(builder)?;
        let endpoint = with_scheme(&sub.text("endpoint")?);
        // The bucket can stand before a name, not before an address.
        let in_path = sub.flag("force_path_style")? || is_address(&endpoint);
        if !endpoint.is_empty() {
            builder = builder.with_endpoint(match in_path {
                true => endpoint.clone(),
                false => endpoint.replacen("://", &format!("://{bucket}."), 1),
            });
        }
        let wants_checksum = sub.flag("checksum")?;
        let is_amazon = endpoint.is_empty() || endpoint.trim_end_matches('/').ends_with("amazonaws.com");
        // Buckets with a lock on their objects want it. Some of S3's kin refuse what they do not know.
        if is_amazon || wants_checksum {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        // Not all of S3's kin can remove several at a time.
        let builder = builder
            .with_disable_bulk_delete(true)
            .with_client_options(client(timeout))
            .with_retry(retries());
        let mut rooted = None;
        if sub.text("path")?.starts_with('/') {
            let mut at_root = builder.clone().with_bucket_name(format!("{bucket}/"));
            if !endpoint.is_empty() {
                at_root = at_root.with_endpoint(&endpoint);
            }
            rooted = Some(built(at_root.with_virtual_hosted_style_request(false))?);
        }
        let builder = builder
            .with_bucket_name(&bucket)
            .with_virtual_hosted_style_request(!in_path);
        let profile = has_no_key.then(|| Profile::of_environment(&builder)).flatten();
        let store = match profile {
            None => BucketAccess::fixed(built(builder)?),
            Some(profile) => {
                let path = profile.path.clone();
                BucketAccess::by_file(path, move |path| built(profile.add_key(builder.clone(), path)?))?
            }
        };
        Ok((
            Self {
                store,
                rooted,
                keys: AMAZON_KEYS,
            },
            match is_amazon {
                true => format!("s3://{bucket}"),
                false => format!("{endpoint}/{bucket}"),
            },
        ))
    }

    /// Lists the names that begin with `folder`, which is empty or ends in `/`, and have no further `/`.
    pub async fn list(&self, folder: &str) -> Result<Vec<Listed>, Failure> {
        let folder = ObjectPath::parse(folder)?;
        let listed = self.store.current().list_with_delimiter(Some(&folder)).await?;
        Ok(listed.objects.iter().map(Listed::from).collect())
    }

    /// Lists the paths in `folder` after the one of the name `after`, in their order.
    pub async fn page(&self, folder: &str, after: &str) -> Result<Vec<Listed>, Failure> {
        let folder = ObjectPath::parse(folder)?;
        let listed = match after.is_empty() {
            true => self.store.current().list(Some(&folder)),
            false => self
                .store
                .current()
                .list_with_offset(Some(&folder), &ObjectPath::parse(format!("{folder}/{after}"))?),
        };
        let mut paths = Vec::new();
        let mut listed = listed.take(PAGE_NAMES);
        while let Some(object) = listed.next().await {
            paths.push(Listed::from(&object?));
        }
        Ok(paths)
    }

    pub async fn label(&self, path: &str) -> Result<Label, Failure> {
        let options = GetOptions {
            head: true,
            ..GetOptions::default()
        };
        let attributes = self
            .store
            .current()
            .get_opts(&ObjectPath::parse(path)?, options)
            .await?
            .attributes;
        let value = |key: &'static str| attributes.get(&Attribute::Metadata(key.into()));
        let [id, revision] = self.keys;
        let index = value(id).and_then(|index| index.parse().ok());
        Ok(Label {
            index: index.ok_or_else(|| Failure::told(format!("it has no {id}")))?,
            revision: value(revision).map(|revision| revision.to_string()).unwrap_or_default(),
        })
    }

    pub async fn put(&self, path: &str, parcel: Parcel<'_>) -> Result<u64, Failure> {
        let [id, revision] = self.keys;
        let attributes = parcel.label.into_iter().flat_map(|label| {
            [
                (Attribute::Metadata(id.into()), label.index.to_string()),
                (Attribute::Metadata(revision.into()), label.revision),
            ]
        });
        let part = usize::try_from(PART_BYTES_MIN.max(parcel.bytes / PARTS_MAX)).unwrap_or(usize::MAX);
        let mut writer = BufWriter::with_capacity(self.store.current(), ObjectPath::parse(path)?, part)
            .with_max_concurrency(IN_FLIGHT)
            .with_attributes(Attributes::from_iter(attributes));
        let (mut body, mut sent) = (parcel.body, 0);
        while let Some(chunk) = body.next().await {
            let put = match chunk {
                Ok(chunk) => {
                    sent += chunk.len() as u64;
                    writer.put(chunk).await.map_err(Failure::from)
                }
                Err(broken) => Err(Failure::Copy(broken.0)),
            };
            if let Err(failure) = put {
                // Parts that lie about cost money. The first failure is the one to tell.
                if let Err(error) = writer.abort().await {
                    tracing::warn!(%error, "parts of a backup that broke off are left in the bucket");
                }
                return Err(failure);
            }
            (parcel.progress)(sent);
        }
        // Removes the parts itself when it fails.
        let ended = writer.shutdown().await;
        ended.map_err(|error| match error.downcast::<object_store::Error>() {
            Ok(error) => Failure::from(error),
            Err(error) => Failure::told(error.to_string()),
        })?;
        Ok(sent)
    }

    pub async fn remove(&self, path: &str) -> Result<(), Failure> {
        Ok(self.store.current().delete(&ObjectPath::parse(path)?).await?)
    }

    pub async fn get(&self, path: &str) -> Result<Download, Failure> {
        let path = ObjectPath::parse(path)?;
        let found = match (self.store.current().get(&path).await, &self.rooted) {
            (Err(object_store::Error::NotFound { .. }), Some(rooted)) => rooted.get(&path).await?,
            (found, _) => found?,
        };
        Ok(Box::pin(found.into_stream().map(|chunk| chunk.map_err(Failure::from))))
    }
}

impl From<&ObjectMeta> for Listed {
    fn from(object: &ObjectMeta) -> Self {
        Self {
            put_us: object.last_modified.timestamp_micros(),
            name: object.location.to_string(),
        }
    }
}

fn built(builder: AmazonS3Builder) -> Checked<Arc<dyn ObjectStore>> {
    Ok(Arc::new(builder.build().map_err(refused)?))
}

/// Checks whether a URL names its host by an IP address.
fn is_address(url: &str) -> bool {
    let (_, rest) = url.split_once("://").unwrap_or(("", url));
    let host = rest.split('/').next().unwrap_or_default();
    host.parse::<SocketAddr>().is_ok() || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

fn client(timeout: Duration) -> ClientOptions {
    ClientOptions::new()
        .with_allow_http(true)
        .with_connect_timeout(CONNECT_TIMEOUT)
        .with_read_timeout(timeout)
        .with_timeout_disabled()
}

fn retries() -> RetryConfig {
    RetryConfig {
        backoff: BackoffConfig {
            max_backoff: Duration::from_secs(5),
            ..BackoffConfig::default()
        },
        max_retries: RETRIES_MAX,
        // Counted from the beginning of a download, which may break off and be taken up at its end, too.
        retry_timeout: DOWNLOAD_TIME_MAX,
    }
}

/// Name of the file with the metadata of the latest backup.
const METADATA: &str = "METADATA.json";

/// The end of the names of files that are being written.
const ASIDE: &str = ".unfinished";

/// Number of bytes read at a time.
const CHUNK_BYTES: u64 = 256 * 1024;

/// Age from which an unfinished file counts as left over: no file is written for longer.
const LEFT_AFTER: Duration = Duration::from_secs(24 * 3600);

/// A folder of this machine, or of one that is mounted here.
///
/// ```text
///  DIR/main.sqlite        the backup: written aside, flushed, renamed
///  DIR/METADATA.json      {"id":"INDEX","timestamp":UNIX_MS,"name":"/full/path/of/latest","revision":"…"}
///  DIR/.….unfinished      files that are being written, wherever in DIR they belong
/// ```
#[derive(Debug)]
struct Folder {
    dir: PathBuf,
}

impl Folder {
    /// Reads the folder from a configuration, creates it, and tries to write there.
    pub fn new(sub: &Members) -> Checked<Self> {
        let (dir, name) = (PathBuf::from(sub.needed("dir")?), sub.needed("name")?);
        if !dir.is_absolute() {
            return Err("`dir` must be an absolute path".to_owned());
        }
        if name.contains(['/', '\\']) || name.contains("..") || name == METADATA {
            return Err("`name` must be the plain name of a file".to_owned());
        }
        let created = DirBuilder::new().recursive(true).mode(0o755).create(&dir);
        let tried = created.and_then(|()| aside(&dir).map(drop));
        tried.map_err(|error| format!("`dir`: no backup can be written to {}: {error}", dir.display()))?;
        Ok(Self { dir })
    }

    pub fn list(&self) -> Result<Vec<Listed>, Error> {
        listed(&self.dir).map_err(Error::file(format!("list {}", self.dir.display())))
    }

    /// Lists a page of a folder; see [`Destination::page`].
    pub fn page(&self, folder: &str, after: &str) -> Result<Vec<Listed>, Error> {
        let path = self.dir.join(folder);
        let mut page = match listed(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            found => found.map_err(Error::file(format!("list {}", path.display())))?,
        };
        page.retain(|file| file.name.as_str() > after);
        page.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        page.truncate(PAGE_NAMES);
        Ok(page)
    }

    /// Reads the file of this name.
    pub fn get(&self, name: &str) -> Result<Download, Error> {
        let path = self.dir.join(name);
        let file = File::open(&path).map_err(Error::file(format!("read {}", path.display())))?;
        Ok(Box::pin(stream::try_unfold(file, |file| async move {
            let read = blocking(move || {
                let mut bytes = Vec::new();
                (&file).take(CHUNK_BYTES).read_to_end(&mut bytes)?;
                Ok((bytes, file))
            });
            let (bytes, file) = read.await.map_err(|error| Failure::told(error.to_string()))?;
            Ok((!bytes.is_empty()).then(|| (bytes.into(), file)))
        })))
    }

    /// Reads the label that is kept with the latest backup, if that backup is still there.
    pub fn label(&self) -> Result<Label, Error> {
        let path = self.dir.join(METADATA);
        let text = fs::read_to_string(&path).map_err(Error::file(format!("read {}", path.display())))?;
        let metadata: Value = serde_json::from_str(&text).unwrap_or_default();
        let member = |name: &str| metadata[name].as_str().unwrap_or_default().to_owned();
        let latest = member("name");
        fs::metadata(&latest).map_err(Error::file(format!("look for {latest}")))?;
        let index = member("id").parse();
        Ok(Label {
            index: index.map_err(|_| Error::Unfit(format!("{} has no index in it", path.display())))?,
            revision: member("revision"),
        })
    }

    pub async fn put(&self, name: &str, parcel: Parcel<'_>) -> Result<u64, Error> {
        let path = self.dir.join(name);
        let what = || format!("write {}", path.display());
        let dir = path.parent().unwrap_or(&self.dir).to_owned();
        if parcel.label.is_some() {
            sweep(&self.dir);
        }
        let created = DirBuilder::new().recursive(true).mode(0o755).create(&dir);
        let mut file = created.and_then(|()| aside(&self.dir)).map_err(Error::file(what()))?;
        let (mut body, mut sent) = (parcel.body, 0);
        while let Some(chunk) = body.next().await {
            let chunk = chunk.map_err(|broken| Error::Copy(broken.0))?;
            sent += chunk.len() as u64;
            file = write(file, chunk).await.map_err(Error::file(what()))?;
            (parcel.progress)(sent);
        }
        let metadata = parcel.label.map(|label| {
            json!({
                "id": label.index.to_string(),
                "timestamp": chrono::Utc::now().timestamp_millis(),
                "name": path.to_string_lossy(),
                "revision": label.revision,
            })
        });
        let written = path.clone();
        let ended = blocking(move || {
            keep(file, &dir, &written)?;
            let Some(metadata) = metadata else { return Ok(()) };
            let mut file = aside(&dir)?;
            file.write_all(metadata.to_string().as_bytes())?;
            keep(file, &dir, &dir.join(METADATA))
        });
        ended.await.map_err(Error::file(what()))?;
        Ok(sent)
    }

    pub fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.dir.join(name);
        fs::remove_file(&path).map_err(Error::file(format!("remove {}", path.display())))
    }
}

/// Lists the contents of a folder.
fn listed(dir: &Path) -> io::Result<Vec<Listed>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        // It may have been removed since.
        let Ok(modified) = entry.metadata().and_then(|metadata| metadata.modified()) else {
            continue;
        };
        found.push(Listed {
            put_us: DateTime::<Utc>::from(modified).timestamp_micros(),
            name: entry.file_name().to_string_lossy().into_owned(),
        });
    }
    Ok(found)
}

/// Creates a file that has no final name yet, for its owner alone. Dropping it removes it.
fn aside(dir: &Path) -> io::Result<NamedTempFile> {
    tempfile::Builder::new().prefix(".").suffix(ASIDE).tempfile_in(dir)
}

/// Removes unfinished files that killed processes have left. Younger ones may belong to another node.
fn sweep(dir: &Path) {
    let is_left = |path: &Path| {
        let modified = fs::metadata(path).and_then(|metadata| metadata.modified());
        let age = modified.ok().and_then(|at| at.elapsed().ok());
        path.to_string_lossy().ends_with(ASIDE) && age.is_some_and(|age| age > LEFT_AFTER)
    };
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if is_left(&entry.path()) {
            // It only takes room.
            fs::remove_file(entry.path()).ok();
        }
    }
}

/// Gives the file its name, durably.
fn keep(file: NamedTempFile, dir: &Path, path: &Path) -> io::Result<()> {
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}

async fn write(mut file: NamedTempFile, chunk: Bytes) -> io::Result<NamedTempFile> {
    blocking(move || file.write_all(&chunk).map(|()| file)).await
}

/// Runs work that waits for a disk outside of the runtime.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
