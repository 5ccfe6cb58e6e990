//! A client for the Google Cloud Storage JSON API. Like rqlite, we use the JSON API because it is the only API that
//! storage emulators support.
//!
//! An object that fits in one part is uploaded in a single request. A larger object is uploaded part by part in a
//! resumable session, and becomes visible when the last part has arrived.
//!
//! Source: <https://cloud.google.com/storage/docs/resumable-uploads>.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chrono::DateTime;
use common::config_file::{ConfigObject, ConfigResult};
use common::{Backoff, root_cause};
use futures_util::{StreamExt, stream};
use object_store::gcp::GoogleCloudStorageBuilder;
use reqwest::{Method, RequestBuilder, Response, StatusCode, redirect};
use serde_json::{Value, json};

use crate::error::StorageError;
use crate::storage::client_settings::{
    CONNECT_TIMEOUT, PART_BYTES_MIN, REQUEST_RETRIES_MAX, invalid_config_message, with_default_scheme,
};
use crate::storage::credentials::{BucketAccess, GoogleCredentials, load_google_credentials};
use crate::storage::object::{Download, LIST_PAGE_SIZE, ListedObject, ObjectUpload, Page};

/// The base URL of Google Cloud Storage, which is used unless another endpoint is configured.
const DEFAULT_ENDPOINT: &str = "https://storage.googleapis.com";

/// Initial delay before a retry. It doubles after each attempt.
const INITIAL_RETRY_DELAY: Duration = Duration::from_millis(200);

/// A Google Cloud Storage bucket.
#[derive(Clone, Debug)]
pub(crate) struct GoogleBucket {
    client: reqwest::Client,
    access: Arc<BucketAccess<GoogleCredentials>>,
    endpoint: String,
    bucket: String,
}

impl GoogleBucket {
    /// Creates a client from the `sub` object of a configuration file. See [`crate::storage::Destination::new`] for the
    /// meaning of `timeout`.
    pub fn new(sub: &ConfigObject, timeout: Duration) -> ConfigResult<Self> {
        let bucket = sub.required_string("bucket")?;
        // rqlite's configuration files include `project_id`. We do not need its value, but reading the field prevents
        // an "unknown field" warning.
        sub.string("project_id")?;
        let key = sub.string("credentials_path")?;
        let access = if key.is_empty() {
            let builder = GoogleCloudStorageBuilder::new().with_bucket_name(&bucket);
            BucketAccess::fixed(Arc::clone(
                builder.build().map_err(invalid_config_message)?.credentials(),
            ))
        } else {
            load_google_credentials(&key)?
        };
        let client = reqwest::Client::builder()
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(timeout)
            // In a resumable upload, status 308 acknowledges a part and is not a redirect.
            .redirect(redirect::Policy::none());
        let endpoint = with_default_scheme(&sub.string("endpoint")?);
        Ok(Self {
            client: client
                .build()
                .map_err(|error| format!("invalid `sub` configuration: {error}"))?,
            access: Arc::new(access),
            endpoint: if endpoint.is_empty() {
                DEFAULT_ENDPOINT.to_owned()
            } else {
                endpoint.trim_end_matches('/').to_owned()
            },
            bucket,
        })
    }

    /// Lists the objects directly under `prefix`.
    pub async fn list(&self, prefix: &str) -> Result<Vec<ListedObject>, StorageError> {
        self.list_starting_at(prefix, "", usize::MAX).await
    }

    /// Like [`Self::list`], but returns only names that sort after `after`, and stops once it has found at least
    /// [`LIST_PAGE_SIZE`] objects.
    pub async fn list_page(&self, prefix: &str, after: &str) -> Result<Page, StorageError> {
        let mut objects = self.list_starting_at(prefix, after, LIST_PAGE_SIZE).await?;
        let is_last = objects.len() < LIST_PAGE_SIZE;
        objects.retain(|listed| listed.name.strip_prefix(prefix) != Some(after));
        Ok(Page { objects, is_last })
    }

    /// Lists the objects under `prefix`, starting at the name `first`. Stops once it has found at least `limit`
    /// objects.
    async fn list_starting_at(
        &self,
        prefix: &str,
        first: &str,
        limit: usize,
    ) -> Result<Vec<ListedObject>, StorageError> {
        let mut names = Vec::new();
        let mut page_token = String::new();
        let start = if first.is_empty() {
            String::new()
        } else {
            format!("&startOffset={}", percent_encode(&format!("{prefix}{first}")))
        };
        loop {
            let query = format!(
                "?delimiter=/&prefix={}&pageToken={}{start}",
                percent_encode(prefix),
                percent_encode(&page_token)
            );
            let response = self.send(Method::GET, &self.object_collection_url(&query)).await?;
            let listed = parse_json(response).await?;
            let items = listed["items"].as_array().into_iter().flatten();
            names.extend(items.filter_map(parse_listed_object));
            match listed["nextPageToken"].as_str() {
                Some(next) if !next.is_empty() && names.len() < limit => page_token = next.to_owned(),
                _ => return Ok(names),
            }
        }
    }

    pub async fn put(&self, path: &str, upload: ObjectUpload<'_>) -> Result<u64, StorageError> {
        let mut session = None;
        let result = self.put_parts(path, upload, &mut session).await;
        if let (Err(_), Some(url)) = (&result, session) {
            // Cancel the upload session. Errors are ignored, because an abandoned session costs nothing and expires
            // after a week.
            self.send(Method::DELETE, &url).await.ok();
        }
        result
    }

    /// Uploads the body in as many parts as needed. If a resumable session is started, its URL is stored in `session`,
    /// so that the caller can cancel the session after an error.
    async fn put_parts(
        &self,
        path: &str,
        upload: ObjectUpload<'_>,
        session: &mut Option<String>,
    ) -> Result<u64, StorageError> {
        let metadata = json!({"name": path});
        let part_bytes = usize::try_from(PART_BYTES_MIN).unwrap_or(usize::MAX);
        let mut body = upload.body;
        let mut buffer = Vec::with_capacity(part_bytes);
        let mut sent = 0;
        while let Some(chunk) = body.next().await {
            let mut chunk = chunk.map_err(|error| StorageError::Copy(error.0))?;
            // Keep a full part buffered until more data arrives. It may be the last part, whose request must state the
            // object's total size.
            while buffer.len() + chunk.len() > part_bytes {
                buffer.extend_from_slice(&chunk.split_to(part_bytes - buffer.len()));
                let url = match session {
                    Some(url) => url,
                    None => session.insert(self.start_upload_session(&metadata).await?),
                };
                let full = std::mem::replace(&mut buffer, Vec::with_capacity(part_bytes));
                self.put_part(url, sent, full.into(), "*").await?;
                sent += part_bytes as u64;
            }
            buffer.extend_from_slice(&chunk);
            (upload.progress)(sent + buffer.len() as u64);
        }
        let total = sent + buffer.len() as u64;
        match session {
            Some(url) => self.put_part(url, sent, buffer.into(), &total.to_string()).await?,
            None => self.put_in_single_request(&metadata, &buffer).await?,
        }
        Ok(total)
    }

    pub async fn remove(&self, path: &str) -> Result<(), StorageError> {
        self.send(Method::DELETE, &self.object_url(path, "")).await.map(drop)
    }

    /// Downloads an object. An interrupted download resumes at its last offset, unless the object has been replaced.
    pub async fn get(&self, path: &str) -> Result<Download, StorageError> {
        let url = self.object_url(path, "?alt=media");
        let response = self.send(Method::GET, &url).await?;
        let generation = response.headers().get("x-goog-generation");
        let generation = generation.and_then(|generation| generation.to_str().ok());
        let download = ResumableDownload {
            google: self.clone(),
            pinned_url: generation.map(|generation| format!("{url}&generation={generation}")),
            response,
            offset: 0,
            resume_attempts: 0,
        };
        Ok(Box::pin(stream::try_unfold(download, |mut download| async move {
            Ok(download.next_chunk().await?.map(|chunk| (chunk, download)))
        })))
    }

    async fn put_in_single_request(&self, metadata: &Value, bytes: &[u8]) -> Result<(), StorageError> {
        let boundary = format!("quorlite-{}", chrono::Utc::now().timestamp_micros());
        let head = format!(
            "--{boundary}\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n{metadata}\r\n\
             --{boundary}\r\nContent-Type: application/octet-stream\r\n\r\n"
        );
        let body = Bytes::from([head.as_bytes(), bytes, format!("\r\n--{boundary}--\r\n").as_bytes()].concat());
        let url = self.upload_url("multipart");
        let content_type = format!("multipart/related; boundary={boundary}");
        let sent = self.send_with_retries(Method::POST, &url, |request| {
            request.header("content-type", &content_type).body(body.clone())
        });
        sent.await.map(drop)
    }

    /// Starts a resumable upload and returns its session URL.
    async fn start_upload_session(&self, metadata: &Value) -> Result<String, StorageError> {
        let url = self.upload_url("resumable");
        let body = metadata.to_string();
        let response = self.send_with_retries(Method::POST, &url, |request| {
            request
                .header("content-type", "application/json; charset=UTF-8")
                .body(body.clone())
        });
        let response = response.await?;
        let url = response.headers().get("location").and_then(|url| url.to_str().ok());
        url.map(str::to_owned)
            .ok_or_else(|| StorageError::from_message("Google Cloud Storage did not return an upload session URL"))
    }

    /// Uploads a part at `offset`. The request is idempotent. `total` is the object's total size, or `*` while that
    /// size is unknown. Passing the size completes the upload.
    async fn put_part(&self, url: &str, offset: u64, bytes: Bytes, total: &str) -> Result<(), StorageError> {
        let range = format!(
            "bytes {offset}-{}/{total}",
            (offset + bytes.len() as u64).saturating_sub(1)
        );
        let sent = self.send_with_retries(Method::PUT, url, |request| {
            request.header("content-range", &range).body(bytes.clone())
        });
        if sent.await?.status() == StatusCode::PERMANENT_REDIRECT && total != "*" {
            Err(StorageError::from_message(
                "Google Cloud Storage did not complete the upload after receiving the last part",
            ))
        } else {
            Ok(())
        }
    }

    /// Like [`Self::send_with_retries`], for a request without a body or additional headers.
    async fn send(&self, method: Method, url: &str) -> Result<Response, StorageError> {
        self.send_with_retries(method, url, |request| request).await
    }

    /// Sends a request, and retries transient failures with exponential backoff.
    async fn send_with_retries(
        &self,
        method: Method,
        url: &str,
        customize: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, StorageError> {
        let mut retries = 0;
        let mut backoff = Backoff::new(INITIAL_RETRY_DELAY, Duration::MAX);
        loop {
            let credential = self.access.current().get_credential().await;
            let credential = credential.map_err(StorageError::from)?;
            let request = self.client.request(method.clone(), url);
            let request = if credential.bearer.is_empty() {
                request
            } else {
                request.bearer_auth(&credential.bearer)
            };
            let (error, is_transient) = match customize(request).send().await {
                Ok(response)
                    if response.status().is_success() || response.status() == StatusCode::PERMANENT_REDIRECT =>
                {
                    return Ok(response);
                }
                Ok(response) => {
                    let status = response.status();
                    let is_transient = status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
                    (
                        StorageError::from_response(status.as_u16(), &response.text().await.unwrap_or_default()),
                        is_transient,
                    )
                }
                Err(error) => (transport_error(&error), true),
            };
            if retries == REQUEST_RETRIES_MAX || !is_transient {
                return Err(error);
            }
            tokio::time::sleep(backoff.next_delay()).await;
            retries += 1;
        }
    }

    fn object_collection_url(&self, rest: &str) -> String {
        format!(
            "{}/storage/v1/b/{}/o{rest}",
            self.endpoint,
            percent_encode(&self.bucket)
        )
    }

    fn object_url(&self, path: &str, query: &str) -> String {
        self.object_collection_url(&format!("/{}{query}", percent_encode(path)))
    }

    fn upload_url(&self, kind: &str) -> String {
        let bucket = percent_encode(&self.bucket);
        format!("{}/upload/storage/v1/b/{bucket}/o?uploadType={kind}", self.endpoint)
    }
}

/// A download in progress.
struct ResumableDownload {
    google: GoogleBucket,
    /// A URL pinned to this generation of the object, or `None` if the server did not report a generation.
    pinned_url: Option<String>,
    response: Response,
    offset: u64,
    /// Number of attempts to resume the download since bytes were last received.
    resume_attempts: usize,
}

impl ResumableDownload {
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, StorageError> {
        loop {
            let error = match self.response.chunk().await {
                Ok(chunk) => {
                    self.offset += chunk.as_ref().map_or(0, Bytes::len) as u64;
                    self.resume_attempts = 0;
                    return Ok(chunk);
                }
                Err(error) => error,
            };
            let url = match &self.pinned_url {
                Some(url) if self.resume_attempts < REQUEST_RETRIES_MAX => url,
                _ => return Err(transport_error(&error)),
            };
            self.resume_attempts += 1;
            let range = format!("bytes={}-", self.offset);
            let rest = self
                .google
                .send_with_retries(Method::GET, url, |request| request.header("range", &range));
            self.response = rest.await?;
            if self.response.status() != StatusCode::PARTIAL_CONTENT {
                return Err(transport_error(&error));
            }
        }
    }
}

fn parse_listed_object(item: &Value) -> Option<ListedObject> {
    let modified = item["updated"]
        .as_str()
        .and_then(|text| DateTime::parse_from_rfc3339(text).ok());
    Some(ListedObject {
        modified_us: modified.unwrap_or_default().timestamp_micros(),
        name: item["name"].as_str()?.to_owned(),
        bytes: item["size"].as_str().and_then(|size| size.parse().ok()).unwrap_or(0),
    })
}

async fn parse_json(response: Response) -> Result<Value, StorageError> {
    let text = response.text().await.map_err(|error| transport_error(&error))?;
    serde_json::from_str(&text).map_err(|_| StorageError::from_message("Google Cloud Storage returned invalid JSON"))
}

fn transport_error(error: &reqwest::Error) -> StorageError {
    StorageError::from_message(root_cause(error))
}

/// Percent-encodes a URL component.
fn percent_encode(name: &str) -> String {
    let escape = |byte: u8| match byte {
        b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    name.bytes().map(escape).collect()
}
