//! A client for the Google Cloud Storage JSON API. Like rqlite, we use the JSON API because it is the only API that
//! storage emulators support.
//!
//! An object that fits in one part is uploaded in a single request. A larger object is uploaded part by part in a
//! resumable session, and becomes visible when the last part has arrived.
//!
//! Source: <https://cloud.google.com/storage/docs/resumable-uploads>.

use std::io;

use bytes::Bytes;
use common::config_file::{ConfigObject, ConfigResult};
use common::root_cause;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::request::Builder;
use http::{Request, StatusCode};
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpResponse};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde_json::{Value, json};

use crate::storage::bucket::{
    PART_BYTES_MIN, client_error, invalid_config_message, response_error, with_default_scheme,
};
use crate::storage::credentials::{BucketAccess, GoogleCredentials, load_google_credentials};
use crate::storage::object::{Chunks, ListedObject, Objects, Page, paginate};
use crate::storage::server_encryption::GOOGLE_KEY_FIELD;
use crate::storage::transport::{REQUEST_RETRIES_MAX, Transport, client_options};

/// The characters to escape in a URL component: all except the unreserved characters of RFC 3986.
const URL_COMPONENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The base URL of Google Cloud Storage, which is used unless another endpoint is configured.
const DEFAULT_ENDPOINT: &str = "https://storage.googleapis.com";

const JSON_TYPE: &str = "application/json; charset=UTF-8";

/// A Google Cloud Storage bucket.
pub(super) struct GoogleBucket {
    pub bucket: String,
    /// The Cloud KMS key for new objects. If it is empty, the bucket's default applies.
    kms_key: String,
    client: HttpClient,
    access: BucketAccess<GoogleCredentials>,
    /// The URL of the bucket's collection of objects.
    objects_url: String,
    upload_url: String,
}

impl GoogleBucket {
    pub fn new(sub: &ConfigObject, transport: &Transport) -> ConfigResult<Self> {
        let bucket = sub.required_string("bucket")?;
        // rqlite's configuration files include `project_id`. We do not need its value, but reading the field prevents
        // an "unknown field" warning.
        sub.string("project_id")?;
        let endpoint = match sub.string("endpoint")?.trim_end_matches('/') {
            "" => DEFAULT_ENDPOINT.to_owned(),
            endpoint => with_default_scheme(endpoint),
        };
        let path = format!("storage/v1/b/{}/o", escape(&bucket));
        Ok(Self {
            bucket,
            kms_key: sub.string(GOOGLE_KEY_FIELD)?,
            client: transport.connect(&client_options()).map_err(invalid_config_message)?,
            access: load_google_credentials(sub.string("credentials_path")?, transport.clone())?,
            objects_url: format!("{endpoint}/{path}"),
            upload_url: format!("{endpoint}/upload/{path}"),
        })
    }

    /// See [`super::Destination::list`].
    pub fn list(&self, prefix: &str, offset: &str) -> Objects<'_> {
        let start = if offset.is_empty() {
            String::new()
        } else {
            format!("{prefix}{offset}")
        };
        let prefix = prefix.to_owned();
        paginate(String::new(), move |token| {
            let query = [
                ("delimiter", "/"),
                ("prefix", &prefix),
                ("startOffset", &start),
                ("pageToken", &token),
            ];
            self.fetch_page(add_query(&self.objects_url, &query))
        })
    }

    async fn fetch_page(&self, url: String) -> io::Result<Page> {
        let page = read_json(self.send(Request::get(url), "").await?).await?;
        let to_object = |item: &Value| {
            Some(ListedObject {
                name: item["name"].as_str()?.rsplit('/').next()?.to_owned(),
                bytes: read_size(item),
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
            self.send(Request::delete(url), "").await.ok();
        }
        result
    }

    /// Uploads the body in as many parts as needed. If a resumable session is started, its URL is stored in `session`,
    /// so that the caller can cancel the session after an error.
    async fn put_parts(&self, metadata: &Value, body: Chunks<'_>, session: &mut Option<String>) -> io::Result<()> {
        let mut body = body.fuse();
        let mut chunk = Bytes::new();
        let mut unpersisted = Bytes::new();
        let (mut offset, mut retries) = (0, 0);
        loop {
            let mut part = Vec::with_capacity(PART_BYTES_MIN);
            part.extend_from_slice(&std::mem::take(&mut unpersisted));
            // A full part may be the last one, whose request must state the object's total size.
            let is_last = loop {
                part.extend_from_slice(&chunk.split_to(chunk.len().min(PART_BYTES_MIN - part.len())));
                if !chunk.is_empty() {
                    break false;
                }
                let Some(next) = body.try_next().await? else { break true };
                chunk = next;
            };
            let url = match session {
                Some(url) => url,
                None if is_last => return self.put_in_single_request(metadata, &part).await,
                None => session.insert(self.start_upload_session(metadata).await?),
            };
            let part = Bytes::from(part);
            let end = offset + part.len() as u64;
            let total = if is_last { end.to_string() } else { "*".to_owned() };
            let request = Request::put(&*url).header("content-range", format!("bytes {offset}-{}/{total}", end - 1));
            let response = self.send(request, part.clone()).await?;
            if is_last && response.status().is_success() {
                return Ok(());
            }
            // Google may have persisted only the start of the part. The rest begins the next part.
            let range = read_header(&response, "range").unwrap_or_default();
            let last_byte = range.strip_prefix("bytes=0-").and_then(|last| last.parse::<u64>().ok());
            let persisted = last_byte.map_or(0, |last| last.saturating_add(1));
            retries = if persisted == offset { retries + 1 } else { 0 };
            if !(offset..=end).contains(&persisted) || (is_last && persisted == end) || retries > REQUEST_RETRIES_MAX {
                let message = format!(
                    "Google Cloud Storage has persisted {persisted} of {end} bytes, and did not continue the upload"
                );
                return Err(io::Error::other(message));
            }
            unpersisted = part.slice((persisted - offset) as usize..);
            offset = persisted;
        }
    }

    async fn put_in_single_request(&self, metadata: &Value, bytes: &[u8]) -> io::Result<()> {
        let boundary = format!("quorlite-{}", crate::timestamp::now_us());
        let head = format!(
            "--{boundary}\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n{metadata}\r\n\
             --{boundary}\r\nContent-Type: application/octet-stream\r\n\r\n"
        );
        let body = [head.as_bytes(), bytes, format!("\r\n--{boundary}--\r\n").as_bytes()].concat();
        let request = self.build_upload_request("multipart");
        let request = request.header("content-type", format!("multipart/related; boundary={boundary}"));
        self.send(request, body).await.map(drop)
    }

    /// Starts a resumable upload and returns its session URL.
    async fn start_upload_session(&self, metadata: &Value) -> io::Result<String> {
        let request = self.build_upload_request("resumable").header("content-type", JSON_TYPE);
        let url = read_header(&self.send(request, metadata.to_string()).await?, "location");
        url.ok_or_else(|| io::Error::other("Google Cloud Storage did not return an upload session URL"))
    }

    fn build_upload_request(&self, upload_type: &str) -> Builder {
        Request::post(add_query(
            &self.upload_url,
            &[("uploadType", upload_type), ("kmsKeyName", &self.kms_key)],
        ))
    }

    /// Makes the service copy an object, and returns the size of the copy. A large object takes several requests.
    ///
    /// Source: <https://cloud.google.com/storage/docs/json_api/v1/objects/rewrite>.
    pub async fn copy(&self, from: &str, to: &str) -> io::Result<u64> {
        let url = format!(
            "{}/rewriteTo/b/{}/o/{}",
            self.object_url(from),
            escape(&self.bucket),
            escape(to)
        );
        let mut token = String::new();
        loop {
            let url = add_query(
                &url,
                &[("destinationKmsKeyName", &self.kms_key), ("rewriteToken", &token)],
            );
            let request = Request::post(url).header("content-type", JSON_TYPE);
            let progress = read_json(self.send(request, "{}").await?).await?;
            match progress["rewriteToken"].as_str() {
                Some(next) if progress["done"] != true && !next.is_empty() => next.clone_into(&mut token),
                _ => return Ok(read_size(&progress["resource"])),
            }
        }
    }

    pub async fn remove(&self, path: &str) -> io::Result<()> {
        self.send(Request::delete(self.object_url(path)), "").await.map(drop)
    }

    fn object_url(&self, path: &str) -> String {
        format!("{}/{}", self.objects_url, escape(path))
    }

    /// Downloads an object. An interrupted download resumes at its last offset, unless the object has been replaced.
    pub async fn get(&self, path: &str) -> io::Result<Chunks<'_>> {
        let url = format!("{}?alt=media", self.object_url(path));
        let response = self.send(Request::get(&url), "").await?;
        let pinned_url = read_header(&response, "x-goog-generation").map(|it| format!("{url}&generation={it}"));
        let read_next = move |(body, offset)| self.read_chunk(body, offset, pinned_url.clone());
        Ok(stream::try_unfold((response.into_body().bytes_stream(), 0), read_next).boxed())
    }

    /// Returns the chunk at `offset` of a download, with the body and the offset of the next chunk. `pinned_url` selects
    /// the generation of the object that is being downloaded, if the server has reported it.
    async fn read_chunk(
        &self,
        mut body: ResponseChunks,
        offset: u64,
        pinned_url: Option<String>,
    ) -> io::Result<Option<(Bytes, (ResponseChunks, u64))>> {
        let mut retries = 0;
        loop {
            let error = match body.try_next().await {
                Ok(chunk) => return Ok(chunk.map(|chunk| (chunk.clone(), (body, offset + chunk.len() as u64)))),
                Err(error) => transport_error(error),
            };
            let request = match &pinned_url {
                Some(url) if retries < REQUEST_RETRIES_MAX => Request::get(url),
                _ => return Err(error),
            };
            retries += 1;
            let response = self
                .send(request.header("range", format!("bytes={offset}-")), "")
                .await?;
            if response.status() != StatusCode::PARTIAL_CONTENT {
                return Err(error);
            }
            body = response.into_body().bytes_stream();
        }
    }

    /// Sends a request. Status 308 counts as a success, because it acknowledges a part of a resumable upload.
    async fn send(&self, mut request: Builder, body: impl Into<Bytes>) -> io::Result<HttpResponse> {
        let credential = self.access.current().get_credential().await.map_err(client_error)?;
        if !credential.bearer.is_empty() {
            request = request.header("authorization", format!("Bearer {}", credential.bearer));
        }
        let request = request.body(body.into().into()).map_err(io::Error::other)?;
        let response = self.client.execute(request).await.map_err(transport_error)?;
        let status = response.status();
        if status.is_success() || status == StatusCode::PERMANENT_REDIRECT {
            return Ok(response);
        }
        let body = read_json(response).await.unwrap_or_default();
        let fallback = format!("status {}", status.as_u16());
        let message = body["error"]["message"].as_str().unwrap_or(&fallback);
        Err(response_error(status.as_u16(), message))
    }
}

type ResponseChunks = BoxStream<'static, Result<Bytes, HttpError>>;

fn escape(component: &str) -> PercentEncode<'_> {
    utf8_percent_encode(component, URL_COMPONENT)
}

/// Appends the parameters that are not empty to `url`.
fn add_query(url: &str, parameters: &[(&str, &str)]) -> String {
    let parameters = parameters.iter().filter(|(_, value)| !value.is_empty());
    let pairs = Vec::from_iter(parameters.map(|(name, value)| format!("{name}={}", escape(value))));
    format!("{url}?{}", pairs.join("&"))
}

async fn read_json(response: HttpResponse) -> io::Result<Value> {
    let body = response.into_body().bytes().await.map_err(transport_error)?;
    serde_json::from_slice(&body).map_err(|_| io::Error::other("Google Cloud Storage returned invalid JSON"))
}

fn read_size(object: &Value) -> u64 {
    object["size"].as_str().and_then(|size| size.parse().ok()).unwrap_or(0)
}

fn read_header(response: &HttpResponse, name: &str) -> Option<String> {
    Some(response.headers().get(name)?.to_str().ok()?.to_owned())
}

fn transport_error(error: HttpError) -> io::Error {
    io::Error::other(root_cause(&error))
}
