//! A client for the Google Cloud Storage JSON API. Like rqlite, we use the JSON API because it is the only API that
//! storage emulators support.
//!
//! An object that fits in one part is uploaded in a single request. A larger object is uploaded part by part in a
//! resumable session, and becomes visible when the last part has arrived.
//!
//! Source: <https://cloud.google.com/storage/docs/resumable-uploads>.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use common::config_file::{ConfigObject, ConfigResult};
use common::{Backoff, root_cause};
use futures_util::{StreamExt, TryStreamExt, stream};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{RequestBuilder, Response, StatusCode, redirect};
use serde_json::{Value, json};

use crate::storage::bucket::{
    CONNECT_TIMEOUT, PART_BYTES_MIN, REQUEST_RETRIES_MAX, client_error, invalid_config_message, response_error,
    with_default_scheme,
};
use crate::storage::credentials::{BucketAccess, GoogleCredentials, load_google_credentials};
use crate::storage::object::{Chunks, ListedObject, Objects, Page, paginate};

/// The characters to escape in a URL component: all except the unreserved characters of RFC 3986.
const URL_COMPONENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The base URL of Google Cloud Storage, which is used unless another endpoint is configured.
const DEFAULT_ENDPOINT: &str = "https://storage.googleapis.com";

/// Initial delay before a retry. It doubles after each attempt.
const INITIAL_RETRY_DELAY: Duration = Duration::from_millis(200);

/// A Google Cloud Storage bucket.
pub(super) struct GoogleBucket {
    pub bucket: String,
    client: reqwest::Client,
    access: BucketAccess<GoogleCredentials>,
    /// The URL of the bucket's collection of objects.
    objects_url: String,
    upload_url: String,
}

impl GoogleBucket {
    /// Creates a client from the `sub` object of a configuration file. See [`crate::storage::Destination::new`] for the
    /// meaning of `timeout`.
    pub fn new(sub: &ConfigObject, timeout: Duration) -> ConfigResult<Self> {
        let bucket = sub.required_string("bucket")?;
        // rqlite's configuration files include `project_id`. We do not need its value, but reading the field prevents
        // an "unknown field" warning.
        sub.string("project_id")?;
        let client = reqwest::Client::builder()
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(timeout)
            // In a resumable upload, status 308 acknowledges a part and is not a redirect.
            .redirect(redirect::Policy::none());
        let endpoint = match sub.string("endpoint")?.trim_end_matches('/') {
            "" => DEFAULT_ENDPOINT.to_owned(),
            endpoint => with_default_scheme(endpoint),
        };
        let path = format!("storage/v1/b/{}/o", utf8_percent_encode(&bucket, URL_COMPONENT));
        Ok(Self {
            bucket,
            client: client.build().map_err(invalid_config_message)?,
            access: load_google_credentials(sub.string("credentials_path")?)?,
            objects_url: format!("{endpoint}/{path}"),
            upload_url: format!("{endpoint}/upload/{path}"),
        })
    }

    /// Lists the objects directly under `prefix`, starting at the name `offset`.
    pub fn list(&self, prefix: &str, offset: &str) -> Objects<'_> {
        let mut url = format!(
            "{}?delimiter=/&prefix={}",
            self.objects_url,
            utf8_percent_encode(prefix, URL_COMPONENT)
        );
        if !offset.is_empty() {
            url = format!(
                "{url}&startOffset={}",
                utf8_percent_encode(&format!("{prefix}{offset}"), URL_COMPONENT)
            );
        }
        let fetch_page = move |token: String| {
            self.fetch_page(format!(
                "{url}&pageToken={}",
                utf8_percent_encode(&token, URL_COMPONENT)
            ))
        };
        paginate(String::new(), fetch_page)
    }

    async fn fetch_page(&self, url: String) -> io::Result<Page> {
        let body = self.send(self.client.get(url)).await?.bytes().await;
        let page: Value = serde_json::from_slice(&body.map_err(transport_error)?)
            .map_err(|_| io::Error::other("Google Cloud Storage returned invalid JSON"))?;
        let to_object = |item: &Value| {
            Some(ListedObject {
                name: item["name"].as_str()?.rsplit('/').next()?.to_owned(),
                bytes: item["size"].as_str().and_then(|size| size.parse().ok()).unwrap_or(0),
                version: format!("{} {}", item["updated"], item["generation"]),
            })
        };
        let objects = page["items"].as_array().into_iter().flatten().filter_map(to_object);
        let next = page["nextPageToken"].as_str().filter(|token| !token.is_empty());
        Ok((objects.collect(), next.map(str::to_owned)))
    }

    pub async fn put(&self, path: &str, body: Chunks<'_>) -> io::Result<()> {
        let mut session = None;
        let result = self.put_parts(&json!({"name": path}), body, &mut session).await;
        if let (Err(_), Some(url)) = (&result, session) {
            // Cancel the upload session. Errors are ignored, because an abandoned session costs nothing and expires
            // after a week.
            self.send(self.client.delete(url)).await.ok();
        }
        result
    }

    /// Uploads the body in as many parts as needed. If a resumable session is started, its URL is stored in `session`,
    /// so that the caller can cancel the session after an error.
    async fn put_parts(&self, metadata: &Value, mut body: Chunks<'_>, session: &mut Option<String>) -> io::Result<()> {
        let mut buffer = Vec::with_capacity(PART_BYTES_MIN);
        let mut sent = 0;
        while let Some(mut chunk) = body.try_next().await? {
            // Keep a full part buffered until more data arrives. It may be the last part, whose request must state the
            // object's total size.
            while buffer.len() + chunk.len() > PART_BYTES_MIN {
                buffer.extend_from_slice(&chunk.split_to(PART_BYTES_MIN - buffer.len()));
                let url = match session {
                    Some(url) => url,
                    None => session.insert(self.start_upload_session(metadata).await?),
                };
                let full = std::mem::replace(&mut buffer, Vec::with_capacity(PART_BYTES_MIN));
                self.put_part(url, sent, full, "*").await?;
                sent += PART_BYTES_MIN as u64;
            }
            buffer.extend_from_slice(&chunk);
        }
        let Some(url) = session else {
            return self.put_in_single_request(metadata, &buffer).await;
        };
        let total = (sent + buffer.len() as u64).to_string();
        if self.put_part(url, sent, buffer, &total).await?.status() == StatusCode::PERMANENT_REDIRECT {
            let message = "Google Cloud Storage did not complete the upload after receiving the last part";
            return Err(io::Error::other(message));
        }
        Ok(())
    }

    async fn put_in_single_request(&self, metadata: &Value, bytes: &[u8]) -> io::Result<()> {
        let boundary = format!("quorlite-{}", chrono::Utc::now().timestamp_micros());
        let head = format!(
            "--{boundary}\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n{metadata}\r\n\
             --{boundary}\r\nContent-Type: application/octet-stream\r\n\r\n"
        );
        let body = [head.as_bytes(), bytes, format!("\r\n--{boundary}--\r\n").as_bytes()].concat();
        let request = self.client.post(format!("{}?uploadType=multipart", self.upload_url));
        let request = request.header("content-type", format!("multipart/related; boundary={boundary}"));
        self.send(request.body(body)).await.map(drop)
    }

    /// Starts a resumable upload and returns its session URL.
    async fn start_upload_session(&self, metadata: &Value) -> io::Result<String> {
        let request = self.client.post(format!("{}?uploadType=resumable", self.upload_url));
        let request = request.header("content-type", "application/json; charset=UTF-8");
        let url = read_header(&self.send(request.body(metadata.to_string())).await?, "location");
        url.ok_or_else(|| io::Error::other("Google Cloud Storage did not return an upload session URL"))
    }

    /// Uploads a part at `offset`. The request is idempotent. `total` is the object's total size, or `*` while that
    /// size is unknown. Passing the size completes the upload.
    async fn put_part(&self, url: &str, offset: u64, part: Vec<u8>, total: &str) -> io::Result<Response> {
        let range = format!(
            "bytes {offset}-{}/{total}",
            (offset + part.len() as u64).saturating_sub(1)
        );
        let request = self.client.put(url).header("content-range", range);
        self.send(request.body(part)).await
    }

    pub async fn remove(&self, path: &str) -> io::Result<()> {
        let url = format!("{}/{}", self.objects_url, utf8_percent_encode(path, URL_COMPONENT));
        self.send(self.client.delete(url)).await.map(drop)
    }

    /// Downloads an object. An interrupted download resumes at its last offset, unless the object has been replaced.
    pub async fn get(&self, path: &str) -> io::Result<Chunks<'_>> {
        let url = format!(
            "{}/{}?alt=media",
            self.objects_url,
            utf8_percent_encode(path, URL_COMPONENT)
        );
        let response = self.send(self.client.get(&url)).await?;
        let pinned_url = read_header(&response, "x-goog-generation").map(|it| format!("{url}&generation={it}"));
        let read_next = move |(response, offset)| self.read_chunk(response, offset, pinned_url.clone());
        Ok(stream::try_unfold((response, 0), read_next).boxed())
    }

    /// Returns the chunk at `offset` of a download, with the response and the offset of the next chunk. `pinned_url`
    /// selects the generation of the object that is being downloaded, if the server has reported it.
    async fn read_chunk(
        &self,
        mut response: Response,
        offset: u64,
        pinned_url: Option<String>,
    ) -> io::Result<Option<(Bytes, (Response, u64))>> {
        let mut retries = 0;
        loop {
            let error = match response.chunk().await {
                Ok(chunk) => return Ok(chunk.map(|chunk| (chunk.clone(), (response, offset + chunk.len() as u64)))),
                Err(error) => transport_error(error),
            };
            let request = match &pinned_url {
                Some(url) if retries < REQUEST_RETRIES_MAX => self.client.get(url),
                _ => return Err(error),
            };
            retries += 1;
            response = self.send(request.header("range", format!("bytes={offset}-"))).await?;
            if response.status() != StatusCode::PARTIAL_CONTENT {
                return Err(error);
            }
        }
    }

    /// Sends a request, and retries transient failures with exponential backoff.
    async fn send(&self, mut request: RequestBuilder) -> io::Result<Response> {
        let credential = self.access.current().get_credential().await.map_err(client_error)?;
        if !credential.bearer.is_empty() {
            request = request.bearer_auth(&credential.bearer);
        }
        let mut backoff = Backoff::new(INITIAL_RETRY_DELAY, Duration::MAX);
        for _ in 0..REQUEST_RETRIES_MAX {
            let Some(attempt) = request.try_clone() else { break };
            match send_once(attempt).await {
                Err(error) if error.kind() == io::ErrorKind::Other => tokio::time::sleep(backoff.next_delay()).await,
                result => return result,
            }
        }
        send_once(request).await
    }
}

async fn send_once(request: RequestBuilder) -> io::Result<Response> {
    let response = request.send().await.map_err(transport_error)?;
    let status = response.status();
    if status.is_success() || status == StatusCode::PERMANENT_REDIRECT {
        return Ok(response);
    }
    let body: Value = serde_json::from_slice(&response.bytes().await.unwrap_or_default()).unwrap_or_default();
    let fallback = format!("status {}", status.as_u16());
    let message = body["error"]["message"].as_str().unwrap_or(&fallback);
    Err(response_error(status.as_u16(), message))
}

fn read_header(response: &Response, name: &str) -> Option<String> {
    Some(response.headers().get(name)?.to_str().ok()?.to_owned())
}

fn transport_error(error: reqwest::Error) -> io::Error {
    io::Error::other(root_cause(&error))
}
