//! The storage backend for S3, S3-compatible services and Azure Blob Storage, which uses the `object_store` crate.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use common::config_file::{ConfigObject, ConfigResult};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::AmazonS3;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::buffered::BufWriter;
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::path::Path as ObjectPath;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt};
use tokio::io::AsyncWriteExt;

use crate::storage::aws::{self, Environment};
use crate::storage::bucket::{PART_BYTES_MIN, client_error, invalid_config_message, with_default_scheme};
use crate::storage::object::{Chunks, ListedObject, Objects, paginate};
use crate::storage::transport::{Transport, client_options, retry_config};

/// Maximum number of parts of a multipart upload that are sent concurrently. One additional part is buffered in memory
/// while it is being filled.
const PARTS_IN_FLIGHT_MAX: usize = 2;

/// Target maximum number of parts per object. S3 allows 10,000. We aim for half of that, because the part size is
/// chosen from an estimate of the backup's size.
const PARTS_MAX: u64 = 5_000;

/// An S3 or S3-compatible bucket, or an Azure container, accessed through `object_store`.
///
/// Small backups are uploaded in one request. Larger backups use a multipart upload, whose object becomes visible only
/// when all parts have arrived.
pub(super) struct ObjectBucket {
    /// A description of the bucket, e.g. `s3://nightly`.
    pub location: String,
    /// Whether a listing omits the object whose name is exactly the prefix, as `object_store` does for Azure.
    pub omits_exact_match: bool,
    store: Arc<dyn ObjectStore>,
    lister: Arc<dyn PaginatedListStore>,
    /// A second client for reading a backup whose name begins with `/`. rqlite can create such objects, but
    /// `object_store` paths cannot represent them.
    leading_slash_store: Option<Arc<AmazonS3>>,
}

impl ObjectBucket {
    pub fn open_azure(sub: &ConfigObject, transport: &Transport) -> ConfigResult<Self> {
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
            .with_client_options(client_options())
            .with_retry(retry_config())
            .with_http_connector(transport.clone())
            .build();
        let store = Arc::new(store.map_err(invalid_config_message)?);
        Ok(Self {
            location: format!("azure://{account}/{container}"),
            omits_exact_match: true,
            lister: store.clone(),
            store,
            leading_slash_store: None,
        })
    }

    pub fn open_s3(sub: &ConfigObject, transport: &Transport) -> ConfigResult<Self> {
        let clients = aws::open(sub, &Environment::read(), transport)?;
        Ok(Self {
            location: clients.location,
            omits_exact_match: false,
            lister: clients.store.clone(),
            store: clients.store,
            leading_slash_store: clients.leading_slash_store,
        })
    }

    /// See [`super::Destination::list`].
    pub fn list(&self, prefix: &str, offset: &str) -> Objects<'_> {
        let offset = (!offset.is_empty()).then(|| format!("{prefix}{offset}"));
        let prefix = prefix.to_owned();
        paginate(String::new(), move |token| {
            let prefix = prefix.clone();
            let options = PaginatedListOptions {
                offset: offset.clone(),
                delimiter: Some("/".into()),
                page_token: Some(token).filter(|token| !token.is_empty()),
                ..PaginatedListOptions::default()
            };
            async move {
                let page = self
                    .lister
                    .list_paginated(Some(&prefix), options)
                    .await
                    .map_err(client_error)?;
                let objects = page.result.objects.into_iter().map(ListedObject::from);
                Ok((objects.collect(), page.page_token.filter(|token| !token.is_empty())))
            }
        })
    }

    /// Makes the service copy an object, and returns the size of the copy.
    pub async fn copy(&self, from: &str, to: &str) -> io::Result<u64> {
        let to = parse_path(to)?;
        self.store.copy(&parse_path(from)?, &to).await.map_err(client_error)?;
        Ok(self.store.head(&to).await.map_err(client_error)?.size)
    }

    pub async fn put(&self, path: &str, mut body: Chunks<'_>, estimated_bytes: u64) -> io::Result<()> {
        let part_bytes = PART_BYTES_MIN.max(usize::try_from(estimated_bytes / PARTS_MAX).map_err(io::Error::other)?);
        let mut writer = BufWriter::with_capacity(Arc::clone(&self.store), parse_path(path)?, part_bytes)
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
        self.store.delete(&parse_path(path)?).await.map_err(client_error)
    }

    pub async fn get(&self, path: &str) -> io::Result<Chunks<'static>> {
        let path = parse_path(path)?;
        let mut store = Arc::clone(&self.store);
        let mut found = store.get(&path).await;
        if let (Err(object_store::Error::NotFound { .. }), Some(rooted)) = (&found, &self.leading_slash_store) {
            store = rooted.clone();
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
/// a few times per request, regardless of the object's size.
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
