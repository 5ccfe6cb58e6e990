//! The storage backend for S3, S3-compatible services and Azure Blob Storage, which uses the `object_store` crate.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use common::config_file::{ConfigObject, ConfigResult};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::buffered::BufWriter;
use object_store::path::Path as ObjectPath;
use object_store::{BackoffConfig, ClientOptions, GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig};
use tokio::io::AsyncWriteExt;

use crate::storage::bucket::{
    CONNECT_TIMEOUT, PART_BYTES_MIN, REQUEST_RETRIES_MAX, client_error, invalid_config_message, with_default_scheme,
};
use crate::storage::credentials::{AwsProfile, BucketAccess, sanitize_header_values};
use crate::storage::object::{Chunks, ListedObject, Objects};

/// Maximum number of parts of a multipart upload that are sent concurrently. One additional part is buffered in memory
/// while it is being filled.
const PARTS_IN_FLIGHT_MAX: usize = 2;

/// Target maximum number of parts per object. S3 allows 10,000. We aim for half of that, because the part size is
/// chosen from an estimate of the backup's size.
const PARTS_MAX: u64 = 5_000;

/// An interrupted download is resumed only if it started less than this long ago.
const DOWNLOAD_RESUME_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// An S3 or S3-compatible bucket, or an Azure container, accessed through `object_store`.
///
/// Small backups are uploaded in one request. Larger backups use a multipart upload, whose object becomes visible only
/// when all parts have arrived.
pub(super) struct ObjectBucket {
    /// A description of the bucket, e.g. `s3://nightly`.
    pub location: String,
    store: BucketAccess<Arc<dyn ObjectStore>>,
    /// A second client for reading a backup whose name begins with `/`. rqlite can create such objects, but
    /// `object_store` paths cannot represent them.
    leading_slash_store: Option<Arc<dyn ObjectStore>>,
}

impl ObjectBucket {
    /// Creates an Azure client from a configuration. See [`super::Destination::new`] for `timeout`.
    pub fn open_azure(sub: &ConfigObject, timeout: Duration) -> ConfigResult<Self> {
        let account = sub.required_string("account")?;
        let container = sub.required_string("container")?;
        let key = sub.string("access_key")?;
        let mut builder = if key.is_empty() {
            // Use the machine's credentials from the environment or a managed identity.
            MicrosoftAzureBuilder::from_env()
        } else {
            MicrosoftAzureBuilder::new().with_access_key(key)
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
        let store: Arc<dyn ObjectStore> = Arc::new(store.map_err(invalid_config_message)?);
        Ok(Self {
            location: format!("azure://{account}/{container}"),
            store: BucketAccess::new(None, move || Ok(Arc::clone(&store)))?,
            leading_slash_store: None,
        })
    }

    /// Like [`Self::open_azure`], but creates a client for an S3 or S3-compatible bucket.
    pub fn open_s3(sub: &ConfigObject, timeout: Duration) -> ConfigResult<Self> {
        let bucket = sub.required_string("bucket")?;
        let key = sub.string("access_key_id")?;
        let secret = sub.string("secret_access_key")?;
        let mut builder = if key.is_empty() || secret.is_empty() {
            AmazonS3Builder::from_env()
        } else {
            AmazonS3Builder::new()
                .with_access_key_id(key)
                .with_secret_access_key(secret)
        };
        let region = sub.string("region")?;
        if !region.is_empty() {
            builder = builder.with_region(region);
        }
        builder = sanitize_header_values(builder)?;
        let endpoint = with_default_scheme(&sub.string("endpoint")?);
        // Virtual-hosted style prepends the bucket to the host name, which is impossible with an IP address.
        let is_path_style = sub.flag("force_path_style")? || has_ip_host(&endpoint);
        if !endpoint.is_empty() {
            builder = builder.with_endpoint(&endpoint);
        }
        let wants_checksum = sub.flag("checksum")?;
        let is_amazon = endpoint.is_empty() || endpoint.trim_end_matches('/').ends_with("amazonaws.com");
        // Buckets with object lock require a checksum, but some S3-compatible services reject the header.
        if is_amazon || wants_checksum {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        // Not all S3-compatible services support bulk deletes.
        let mut builder = builder
            .with_disable_bulk_delete(true)
            .with_client_options(client_options(timeout))
            .with_retry(retry_config());
        let mut leading_slash_store = None;
        if sub.string("path")?.starts_with('/') {
            let at_root = builder.clone().with_bucket_name(format!("{bucket}/"));
            leading_slash_store = Some(build_s3_client(at_root.with_virtual_hosted_style_request(false))?);
        }
        if !endpoint.is_empty() && !is_path_style {
            builder = builder.with_endpoint(endpoint.replacen("://", &format!("://{bucket}."), 1));
        }
        let builder = builder
            .with_bucket_name(&bucket)
            .with_virtual_hosted_style_request(!is_path_style);
        let profile = AwsProfile::from_env(&builder);
        let store = BucketAccess::new(profile.as_ref().map(|it| it.path.clone()), move || match &profile {
            Some(profile) => build_s3_client(profile.add_credentials(builder.clone())?),
            None => build_s3_client(builder.clone()),
        })?;
        let service = if is_amazon { "s3:/" } else { &endpoint };
        Ok(Self {
            location: format!("{service}/{bucket}"),
            store,
            leading_slash_store,
        })
    }

    /// Lists the objects directly under `prefix`.
    pub fn list_children(&self, prefix: &str) -> Objects<'static> {
        let (store, prefix) = (self.store.current(), parse_path(prefix));
        let listing = async move {
            let listed = store.list_with_delimiter(Some(&prefix?)).await.map_err(client_error)?;
            io::Result::Ok(stream::iter(listed.objects).map(|object| Ok(object.into())))
        };
        stream::once(listing).try_flatten().boxed()
    }

    /// Lists the objects at any depth under `prefix` whose names sort after `offset`.
    pub fn list_descendants(&self, prefix: &str, offset: &str) -> Objects<'static> {
        let listed = match (parse_path(prefix), parse_path(&format!("{prefix}{offset}"))) {
            (Ok(prefix), _) if offset.is_empty() => self.store.current().list(Some(&prefix)),
            (Ok(prefix), Ok(offset)) => self.store.current().list_with_offset(Some(&prefix), &offset),
            (Err(error), _) | (_, Err(error)) => return stream::iter([Err(error)]).boxed(),
        };
        listed.map_ok(ListedObject::from).map_err(client_error).boxed()
    }

    /// Makes the service copy an object, and returns the size of the copy.
    pub async fn copy(&self, from: &str, to: &str) -> io::Result<u64> {
        let store = self.store.current();
        let to = parse_path(to)?;
        store.copy(&parse_path(from)?, &to).await.map_err(client_error)?;
        Ok(store.head(&to).await.map_err(client_error)?.size)
    }

    pub async fn put(&self, path: &str, mut body: Chunks<'_>, estimated_bytes: u64) -> io::Result<()> {
        let part_bytes = PART_BYTES_MIN.max(usize::try_from(estimated_bytes / PARTS_MAX).map_err(io::Error::other)?);
        let mut writer = BufWriter::with_capacity(self.store.current(), parse_path(path)?, part_bytes)
            .with_max_concurrency(PARTS_IN_FLIGHT_MAX);
        let sending = async {
            while let Some(chunk) = body.try_next().await? {
                writer.put(chunk).await.map_err(client_error)?;
            }
            Ok(())
        };
        if let Err(failure) = sending.await {
            if let Err(error) = writer.abort().await {
                tracing::warn!(%error, "could not abort multipart upload; the uploaded parts remain in the bucket and may incur \
                     storage charges");
            }
            return Err(failure);
        }
        // Despite its name, `shutdown` is the call that completes the upload. If completing fails, `shutdown` also
        // aborts the multipart upload.
        let finished = writer.shutdown().await;
        finished.map_err(|error| error.downcast().map_or_else(|error| error, client_error))
    }

    pub async fn remove(&self, path: &str) -> io::Result<()> {
        let store = self.store.current();
        store.delete(&parse_path(path)?).await.map_err(client_error)
    }

    pub async fn get(&self, path: &str) -> io::Result<Chunks<'static>> {
        let path = parse_path(path)?;
        let mut store = self.store.current();
        let mut found = store.get(&path).await;
        if let (Err(object_store::Error::NotFound { .. }), Some(rooted)) = (&found, &self.leading_slash_store) {
            store = Arc::clone(rooted);
            found = store.get(&path).await;
        }
        let found = found.map_err(client_error)?;
        let download = Download {
            store,
            object: found.meta.clone(),
            body: found.into_stream(),
            request_offset: 0,
            offset: 0,
        };
        Ok(stream::try_unfold(download, Download::read_chunk).boxed())
    }
}

/// A download that continues for as long as it advances. `object_store` resumes a broken response too, but only
/// [`REQUEST_RETRIES_MAX`] times per request, regardless of the object's size.
struct Download {
    store: Arc<dyn ObjectStore>,
    object: ObjectMeta,
    body: BoxStream<'static, object_store::Result<Bytes>>,
    /// Where in the object `body` has started.
    request_offset: u64,
    /// Number of bytes that have been received.
    offset: u64,
}

impl Download {
    async fn read_chunk(mut self) -> io::Result<Option<(Bytes, Self)>> {
        loop {
            match self.body.try_next().await {
                Ok(None) => return Ok(None),
                Ok(Some(chunk)) => {
                    self.offset += chunk.len() as u64;
                    return Ok(Some((chunk, self)));
                }
                Err(_) if self.offset > self.request_offset && self.object.e_tag.is_some() => self.resume().await?,
                Err(error) => return Err(client_error(error)),
            }
        }
    }

    async fn resume(&mut self) -> io::Result<()> {
        let options = GetOptions::new().with_range(Some(self.offset..));
        let rest = self.store.get_opts(&self.object.location, options).await;
        let rest = rest.map_err(client_error)?;
        if rest.meta.e_tag != self.object.e_tag {
            return Err(io::Error::other("the object was replaced during the download"));
        }
        self.body = rest.into_stream();
        self.request_offset = self.offset;
        Ok(())
    }
}

impl From<ObjectMeta> for ListedObject {
    fn from(object: ObjectMeta) -> Self {
        Self {
            name: object.location.filename().unwrap_or_default().to_owned(),
            bytes: object.size,
            version: format!("{} {}", object.last_modified, object.e_tag.unwrap_or_default()),
        }
    }
}

fn parse_path(path: &str) -> io::Result<ObjectPath> {
    ObjectPath::parse(path).map_err(io::Error::other)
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
