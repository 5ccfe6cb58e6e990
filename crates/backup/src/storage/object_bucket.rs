//! The storage backend for S3, S3-compatible services and Azure Blob Storage, which uses the `object_store` crate.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use common::config_file::{ConfigObject, ConfigResult};
use futures_util::{StreamExt, TryStreamExt};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::buffered::BufWriter;
use object_store::path::Path as ObjectPath;
use object_store::{BackoffConfig, ClientOptions, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig};
use tokio::io::AsyncWriteExt;

use crate::error::StorageError;
use crate::storage::client_settings::{
    CONNECT_TIMEOUT, PART_BYTES_MIN, REQUEST_RETRIES_MAX, invalid_config_message, with_default_scheme,
};
use crate::storage::credentials::{AwsProfile, BucketAccess, sanitize_header_values};
use crate::storage::object::{Download, LIST_PAGE_SIZE, ListedObject, ObjectUpload, Page};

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
#[derive(Debug)]
pub(super) struct ObjectBucket {
    store: BucketAccess<Arc<dyn ObjectStore>>,
    /// A second client for reading a backup whose name begins with `/`. rqlite can create such objects, but
    /// `object_store` paths cannot represent them.
    leading_slash_store: Option<Arc<dyn ObjectStore>>,
}

impl ObjectBucket {
    /// Creates an Azure client from a configuration, and returns it with a description of the container. See
    /// [`super::Destination::new`] for `timeout`.
    pub fn open_azure(sub: &ConfigObject, timeout: Duration) -> ConfigResult<(Self, String)> {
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
        let bucket = Self {
            store: BucketAccess::fixed(Arc::new(store.map_err(invalid_config_message)?)),
            leading_slash_store: None,
        };
        Ok((bucket, format!("azure://{account}/{container}")))
    }

    /// Like [`Self::open_azure`], but creates a client for an S3 or S3-compatible bucket.
    pub fn open_s3(sub: &ConfigObject, timeout: Duration) -> ConfigResult<(Self, String)> {
        let bucket = sub.required_string("bucket")?;
        let key = sub.string("access_key_id")?;
        let secret = sub.string("secret_access_key")?;
        let has_no_key = key.is_empty() || secret.is_empty();
        let mut builder = if has_no_key {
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
            builder = builder.with_endpoint(if is_path_style {
                endpoint.clone()
            } else {
                endpoint.replacen("://", &format!("://{bucket}."), 1)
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
            },
            if is_amazon {
                format!("s3://{bucket}")
            } else {
                format!("{endpoint}/{bucket}")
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
    pub async fn list_page(&self, prefix: &str, after: &str) -> Result<Page, StorageError> {
        let prefix = ObjectPath::parse(prefix)?;
        let listed = if after.is_empty() {
            self.store.current().list(Some(&prefix))
        } else {
            self.store
                .current()
                .list_with_offset(Some(&prefix), &ObjectPath::parse(format!("{prefix}/{after}"))?)
        };
        let page = listed.take(LIST_PAGE_SIZE).map_ok(|object| ListedObject::from(&object));
        let objects: Vec<_> = page.try_collect().await?;
        let is_last = objects.len() < LIST_PAGE_SIZE;
        Ok(Page { objects, is_last })
    }

    /// Makes the service copy an object, and returns the size of the copy.
    pub async fn copy(&self, from: &str, to: &str) -> Result<u64, StorageError> {
        let store = self.store.current();
        let to = ObjectPath::parse(to)?;
        store.copy(&ObjectPath::parse(from)?, &to).await?;
        Ok(store.head(&to).await?.size)
    }

    pub async fn put(&self, path: &str, upload: ObjectUpload<'_>) -> Result<u64, StorageError> {
        let part_bytes = usize::try_from(PART_BYTES_MIN.max(upload.bytes / PARTS_MAX)).unwrap_or(usize::MAX);
        let mut writer = BufWriter::with_capacity(self.store.current(), ObjectPath::parse(path)?, part_bytes)
            .with_max_concurrency(PARTS_IN_FLIGHT_MAX);
        let mut body = upload.body;
        let mut sent = 0;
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
