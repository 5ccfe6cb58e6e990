//! An in-memory S3 and Google Cloud Storage server for tests, with fault injection.
//!
//! The server is not part of release builds, and implements only the requests that backups use. `test_buckets.py`
//! tests against real servers. The rules that a provider enforces, and their sources, are in `rules.rs`.

mod request;
mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use http_wire::Response;
use jiff::Timestamp;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use serde_json::{Map, Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::request::{Request, parse_request};
pub use crate::rules::Rules;

/// The name of the bucket.
pub const BUCKET_NAME: &str = "nightly";

/// A background task that runs until it is stopped. Tests use it to run a backup uploader or a log archiver in the same
/// way as `quorlited` does.
pub struct StoppableTask {
    stop_tx: watch::Sender<()>,
    task: JoinHandle<()>,
}

impl StoppableTask {
    /// Spawns `run` and passes it the shutdown receiver.
    pub fn start<R: Future<Output = ()> + Send + 'static>(run: impl FnOnce(watch::Receiver<()>) -> R) -> Self {
        let (stop_tx, stop) = watch::channel(());
        Self {
            stop_tx,
            task: tokio::spawn(run(stop)),
        }
    }

    /// Signals shutdown and waits for the task to finish.
    pub async fn stop(self) {
        drop(self.stop_tx);
        self.task.await.expect("the background task should not panic");
    }
}

/// Maximum number of chunks into which a response body is split. After [`TestBucket::slow_down_responses`], the server
/// pauses before each chunk.
const RESPONSE_CHUNKS_MAX: u32 = 30;

/// How often a hanging request checks whether [`Fault::Hang`] has been cleared.
const HANG_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Maximum number of objects in one page of an S3 listing.
const PAGE_OBJECTS_MAX: usize = 1000;

/// A fault to inject into requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Respond with this HTTP status.
    Status(u16),
    /// Do not respond, and close the connection when the fault is cleared.
    Hang,
    /// Close the connection without responding.
    Disconnect,
}

/// A server with a single bucket.
#[derive(Clone)]
pub struct TestBucket {
    /// The server's URL.
    pub url: String,
    state: Arc<Mutex<State>>,
}

/// A stored object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Object {
    /// The object's bytes.
    pub bytes: Vec<u8>,
    /// The object's user-defined metadata, as name and value: the `x-amz-meta-` headers in S3, or the custom metadata
    /// in Google Cloud Storage.
    pub metadata: Vec<(String, String)>,
}

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Object>,
    /// The time when each object was stored.
    times: BTreeMap<String, Timestamp>,
    /// Incomplete multipart uploads, by upload ID.
    incomplete_uploads: BTreeMap<usize, (Object, BTreeMap<usize, Vec<u8>>)>,
    uploads_started: usize,
    /// IDs of the S3 multipart uploads that any request has referred to.
    used_upload_ids: BTreeSet<usize>,
    /// IDs of completed multipart uploads. They are remembered because a client that did not receive the response may
    /// repeat its request to complete the upload.
    finished: BTreeSet<usize>,
    fault: Option<Fault>,
    /// The text that a path must contain for `fault` to apply.
    fault_path: String,
    /// Whether to reject uploads without a checksum, like a bucket with S3 Object Lock enabled.
    is_locked: bool,
    /// If set, all requests other than PUT fail with this HTTP status.
    read_fault: Option<u16>,
    /// Number of parts of a multipart upload that still succeed before `fault` takes effect.
    parts_before_fault: usize,
    /// The delay before each chunk of a response.
    pause: Duration,
    /// Number of upcoming responses to truncate halfway.
    truncations: usize,
    denies_deletions: bool,
    reverses_listings: bool,
    lists_nothing_until_upload: bool,
    lists_nothing: bool,
    /// If set, all requests for other paths, and all listings, are denied.
    only_allowed: Option<String>,
    /// Whether S3 copy requests work. Otherwise they store their empty body, as some services do.
    can_copy: bool,
    request_count: usize,
    rules: Rules,
}

impl TestBucket {
    /// Starts a server on a free port. It runs until the runtime shuts down.
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("could not bind a loopback port");
        let url = format!(
            "http://{}",
            listener.local_addr().expect("could not read the listener's address")
        );
        let state = Arc::<Mutex<State>>::default();
        let bucket = Self {
            url,
            state: Arc::clone(&state),
        };
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let state = Arc::clone(&state);
                // Ignore errors, because a client may disconnect at any time.
                tokio::spawn(async move { serve_connection(stream, &state).await.ok() });
            }
        });
        bucket
    }

    /// Returns the S3 connection settings for the object `path` in this bucket, as JSON. The text is the value of the
    /// `sub` field in a configuration file of type `s3`.
    pub fn s3_sub_config(&self, path: &str) -> String {
        format!(
            r#"{{"endpoint": "{}", "force_path_style": true, "region": "here", "bucket": "{BUCKET_NAME}", "path": "{path}",
                "access_key_id": "k", "secret_access_key": "s"}}"#,
            self.url
        )
    }

    /// Returns the provider's rules, so that a test can turn them on.
    pub fn rules(&self) -> MappedMutexGuard<'_, Rules> {
        MutexGuard::map(lock_state(&self.state), |state| &mut state.rules)
    }

    /// Returns the same bucket behind a link on which each connection uploads `bytes` bytes per `interval`.
    pub fn behind_slow_uplink(&self, bytes: usize, interval: Duration) -> Self {
        let socket = TcpSocket::new_v4().expect("could not create a socket");
        socket
            .set_recv_buffer_size(128 * 1024)
            .expect("could not limit the buffer");
        socket
            .bind(([127, 0, 0, 1], 0).into())
            .expect("could not bind a loopback port");
        let listener = socket.listen(16).expect("could not listen");
        let address = listener.local_addr().expect("could not read the listener's address");
        let target = self.url.trim_start_matches("http://").to_owned();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let server = TcpStream::connect(&target).await.expect("could not reach the bucket");
                let (mut from_client, mut to_client) = client.into_split();
                let (mut from_server, mut to_server) = server.into_split();
                tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
                tokio::spawn(async move {
                    let mut buffer = vec![0; bytes];
                    while let Ok(length @ 1..) = from_client.read(&mut buffer).await
                        && to_server.write_all(&buffer[..length]).await.is_ok()
                    {
                        tokio::time::sleep(interval).await;
                    }
                });
            }
        });
        Self {
            url: format!("http://{address}"),
            state: self.state.clone(),
        }
    }

    /// Makes uploads fail with `fault`, after letting `parts_before` parts of a multipart upload succeed. `None` clears
    /// the fault.
    pub fn fail_uploads(&self, fault: Option<Fault>, parts_before: usize) {
        let mut state = lock_state(&self.state);
        state.fault = fault;
        state.parts_before_fault = parts_before;
    }

    /// Limits [`Self::fail_uploads`] to the paths that contain `text`.
    pub fn limit_faults_to(&self, text: &str) {
        lock_state(&self.state).fault_path = text.to_owned();
    }

    /// Sets whether deletions of objects fail with status 403.
    pub fn deny_deletions(&self, is_denied: bool) {
        lock_state(&self.state).denies_deletions = is_denied;
    }

    /// Makes S3 copy requests work.
    pub fn enable_copies(&self) {
        lock_state(&self.state).can_copy = true;
    }

    /// Returns the number of requests so far.
    pub fn request_count(&self) -> usize {
        lock_state(&self.state).request_count
    }

    /// Simulates S3 Object Lock, which makes the server reject uploads without a checksum.
    pub fn enable_object_lock(&self) {
        lock_state(&self.state).is_locked = true;
    }

    /// Denies listings and all objects except for `path`, like credentials for a single object.
    pub fn allow_only(&self, path: &str) {
        lock_state(&self.state).only_allowed = Some(path.to_owned());
    }

    /// Makes all requests other than PUT fail with `status`. `None` clears the fault.
    pub fn fail_reads(&self, status: Option<u16>) {
        lock_state(&self.state).read_fault = status;
    }

    /// Slows down each response so that sending its body takes `time`.
    pub fn slow_down_responses(&self, time: Duration) {
        lock_state(&self.state).pause = time / RESPONSE_CHUNKS_MAX;
    }

    /// Makes S3 listings return the objects in descending order.
    pub fn reverse_listings(&self) {
        lock_state(&self.state).reverses_listings = true;
    }

    /// Makes S3 listings empty until the next upload, like a disk that is mounted between a listing and a write.
    pub fn list_nothing_until_upload(&self) {
        lock_state(&self.state).lists_nothing_until_upload = true;
    }

    /// Makes S3 listings empty, like those of an endpoint that takes a part of each key for the bucket's name.
    pub fn list_nothing(&self) {
        lock_state(&self.state).lists_nothing = true;
    }

    /// Truncates the next `count` responses halfway.
    pub fn truncate_responses(&self, count: usize) {
        lock_state(&self.state).truncations = count;
    }

    /// Returns the object called `path`.
    pub fn object(&self, path: &str) -> Option<Object> {
        lock_state(&self.state).objects.get(path).cloned()
    }

    /// Stores an object.
    pub fn put(&self, path: &str, object: Object) {
        lock_state(&self.state).store_object(path.to_owned(), object);
    }

    /// Stores an object with the given RFC 3339 modification time.
    pub fn put_with_modified_time(&self, path: &str, object: Object, time: &str) {
        let mut state = lock_state(&self.state);
        state.store_object(path.to_owned(), object);
        state.times.insert(
            path.to_owned(),
            time.parse().expect("`time` should be an RFC 3339 timestamp"),
        );
    }

    /// Removes an object.
    pub fn remove(&self, path: &str) {
        lock_state(&self.state).objects.remove(path);
    }

    /// Returns the names of all objects.
    pub fn object_names(&self) -> Vec<String> {
        lock_state(&self.state).objects.keys().cloned().collect()
    }

    /// Returns the number of multipart uploads that were neither completed nor aborted.
    pub fn incomplete_uploads(&self) -> usize {
        lock_state(&self.state).incomplete_uploads.len()
    }

    /// Like [`Self::incomplete_uploads`], but counts only the S3 uploads whose ID the client has used in a request,
    /// even a failed one. A client cannot abort an upload whose ID it never received.
    pub fn incomplete_uploads_known_to_client(&self) -> usize {
        let state = lock_state(&self.state);
        let ids = state.incomplete_uploads.keys();
        ids.filter(|id| state.used_upload_ids.contains(*id)).count()
    }

    /// Returns the total number of multipart uploads started.
    pub fn uploads_started(&self) -> usize {
        lock_state(&self.state).uploads_started
    }
}

fn lock_state(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock()
}

async fn serve_connection(stream: TcpStream, state: &Mutex<State>) -> io::Result<()> {
    // A response takes several writes, so Nagle's algorithm would delay it by 40 ms, until the client's delayed ACK.
    stream.set_nodelay(true)?;
    let mut stream = BufReader::new(stream);
    // A read fails when the client closes the connection.
    while let Ok(request) = http_wire::Request::read_async(&mut stream).await {
        let request = parse_request(request);
        lock_state(state).used_upload_ids.extend(request.upload_id());
        let fault = lock_state(state).take_fault_for(&request);
        let response = match fault {
            Some(Fault::Hang) => {
                while lock_state(state).fault == Some(Fault::Hang) {
                    tokio::time::sleep(HANG_POLL_INTERVAL).await;
                }
                return Ok(());
            }
            Some(Fault::Disconnect) => return Ok(()),
            Some(Fault::Status(status)) => Response::new(
                status,
                "<Error><Code>Broken</Code><Message>as the test wants it</Message></Error>",
            ),
            None => lock_state(state).handle_request(&request),
        };
        if lock_state(state).rules.take_lost_response(&request) {
            return Ok(());
        }
        let response = response
            .with_header("ETag", "\"e\"")
            .with_header("Last-Modified", "Mon, 01 Jan 2024 00:00:00 GMT");
        stream.write_all(&response.encode_head()).await?;
        if request.method != "HEAD" {
            let pause = lock_state(state).pause;
            let is_truncated = lock_state(state).truncations > 0;
            let sent = if is_truncated {
                response.body.len() / 2
            } else {
                response.body.len()
            };
            for part in response.body[..sent].chunks(response.body.len() / RESPONSE_CHUNKS_MAX as usize + 1) {
                // Do not call `sleep` if there is no pause, because even a zero-length Tokio sleep can take a
                // millisecond.
                if !pause.is_zero() {
                    tokio::time::sleep(pause).await;
                }
                stream.write_all(part).await?;
            }
            if is_truncated {
                lock_state(state).truncations -= 1;
                return stream.flush().await;
            }
        }
        stream.flush().await?;
    }
    Ok(())
}

impl State {
    fn store_object(&mut self, key: String, object: Object) {
        self.times.insert(key.clone(), Timestamp::now());
        self.objects.insert(key, object);
    }

    /// Returns an object's modification time in RFC 3339 format.
    fn modified_time(&self, key: &str) -> String {
        format!("{:.3}", self.times[key])
    }

    fn take_fault_for(&mut self, request: &Request) -> Option<Fault> {
        if !request.key.contains(&self.fault_path) {
            return None;
        }
        self.request_count += 1;
        let is_forbidden = self.only_allowed.as_ref().is_some_and(|path| *path != request.key);
        if is_forbidden || (request.method == "DELETE" && self.denies_deletions) {
            return Some(Fault::Status(403));
        }
        if request.method != "PUT" {
            return self.read_fault.map(Fault::Status);
        }
        let fault = self.fault?;
        if self.parts_before_fault > 0 {
            self.parts_before_fault -= usize::from(request.query.contains_key("partNumber"));
            return None;
        }
        Some(fault)
    }

    fn handle_request(&mut self, request: &Request) -> Response {
        let rejection = self.rules.enforce(request, self.objects.contains_key(&request.key));
        if let Some(response) = rejection.or_else(|| self.handle_google_request(request)) {
            return response;
        }
        if request.method == "PUT" {
            self.lists_nothing_until_upload = false;
        }
        if self.is_locked && request.method == "PUT" && !request.has_checksum {
            let message = "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock parameters";
            let body = format!("<Error><Code>InvalidRequest</Code><Message>{message}</Message></Error>");
            return Response::new(400, body);
        }
        let object = || Object {
            bytes: request.body.clone(),
            metadata: request.metadata.clone(),
        };
        match (request.method.as_str(), request.upload_id()) {
            ("GET", None) if request.key.is_empty() => self.handle_list(request),
            ("GET" | "HEAD", None) => self.handle_get(request),
            ("PUT", None) => {
                let source = request.copy_source.as_ref().filter(|_| self.can_copy);
                let copied = source.and_then(|key| self.objects.get(key)).cloned();
                self.store_object(request.key.clone(), copied.unwrap_or_else(object));
                Response::new(200, "")
            }
            ("DELETE", None) => {
                self.objects.remove(&request.key);
                Response::new(204, "")
            }
            ("POST", None) => {
                self.uploads_started += 1;
                self.incomplete_uploads
                    .insert(self.uploads_started, (object(), BTreeMap::new()));
                Response::new(
                    200,
                    format!(
                        "<InitiateMultipartUploadResult><UploadId>{}</UploadId></InitiateMultipartUploadResult>",
                        self.uploads_started
                    ),
                )
            }
            ("PUT", Some(id)) => {
                let number = request.query.get("partNumber").and_then(|number| number.parse().ok());
                let Some((_, parts)) = self.incomplete_uploads.get_mut(&id) else {
                    return Response::new(404, "");
                };
                parts.insert(
                    number.expect("the request should have a numeric partNumber"),
                    request.body.clone(),
                );
                Response::new(200, "")
            }
            ("POST", Some(id)) => {
                match self.incomplete_uploads.remove(&id) {
                    Some((mut object, parts)) => {
                        object.bytes = parts.into_values().flatten().collect();
                        self.store_object(request.key.clone(), object);
                        self.finished.insert(id);
                    }
                    None if self.finished.contains(&id) => {}
                    None => return Response::new(404, ""),
                }
                Response::new(
                    200,
                    "<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>",
                )
            }
            ("DELETE", Some(id)) => {
                self.incomplete_uploads.remove(&id);
                Response::new(204, "")
            }
            _ => Response::new(405, ""),
        }
    }

    fn handle_get(&self, request: &Request) -> Response {
        let Some(object) = self.objects.get(&request.key) else {
            return Response::new(404, "");
        };
        let size = object.bytes.len();
        let mut response = match request.download_offset() {
            Some(from) => Response::new(206, &object.bytes[from..])
                .with_header("Content-Range", format!("bytes {from}-{}/{size}", size - 1)),
            None => Response::new(200, object.bytes.clone()),
        };
        for (name, value) in &object.metadata {
            response = response.with_header(name, value);
        }
        response
    }

    fn handle_list(&self, request: &Request) -> Response {
        let prefix = request.query.get("prefix").map_or("", String::as_str);
        let mut objects = self.objects_under(prefix);
        let after = request
            .query
            .get("continuation-token")
            .or(request.query.get("start-after"));
        objects.retain(|(key, _)| after.is_none_or(|after| *key > after));
        if self.lists_nothing_until_upload || self.lists_nothing {
            objects.clear();
        }
        let mut extra = String::new();
        if objects.len() > PAGE_OBJECTS_MAX {
            objects.truncate(PAGE_OBJECTS_MAX);
            extra = format!(
                "<NextContinuationToken>{}</NextContinuationToken>",
                objects[PAGE_OBJECTS_MAX - 1].0
            );
        }
        let folders = self
            .objects
            .keys()
            .filter_map(|key| Some(key.strip_prefix(prefix)?.split_once('/')?.0));
        for folder in BTreeSet::from_iter(folders) {
            extra += &format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>");
        }
        if self.reverses_listings {
            objects.reverse();
        }
        let contents = objects.iter().map(|(key, object)| {
            format!(
                "<Contents><Key>{key}</Key><LastModified>{}</LastModified><ETag>e</ETag><Size>{}</Size></Contents>",
                self.modified_time(key),
                object.bytes.len()
            )
        });
        let contents: String = contents.collect();
        Response::new(200, format!("<ListBucketResult>{contents}{extra}</ListBucketResult>"))
    }

    /// Returns the objects directly under `prefix`.
    fn objects_under(&self, prefix: &str) -> Vec<(&String, &Object)> {
        let objects = self.objects.iter();
        let is_child = |key: &str| key.strip_prefix(prefix).is_some_and(|rest| !rest.contains('/'));
        objects.filter(|(key, _)| is_child(key)).collect()
    }
}

impl State {
    /// Handles a Google Cloud Storage JSON API request. Returns `None` for any other request.
    fn handle_google_request(&mut self, request: &Request) -> Option<Response> {
        // `key` omits the first path segment, which is `storage`, `upload` or `session`.
        if let Some(id) = request.key.strip_prefix("of-google/") {
            return Some(
                self.handle_google_upload_part(
                    id.parse().expect("the upload session ID should be an integer"),
                    request,
                ),
            );
        }
        if let Some(rest) = request.key.strip_prefix("storage/v1/b/") {
            assert_eq!((request.method.as_str(), rest), ("POST", "nightly/o"));
            return Some(self.handle_google_upload(request));
        }
        let name = request.key.strip_prefix("v1/b/nightly/o")?;
        let name = name.strip_prefix('/').unwrap_or_default();
        Some(match (request.method.as_str(), name) {
            ("GET", "") => {
                let mut names = self.objects_under(request.query.get("prefix").map_or("", String::as_str));
                let start = request.query.get("startOffset");
                names.retain(|(name, _)| start.is_none_or(|start| *name >= start));
                let items: Vec<Value> = names
                    .iter()
                    .map(|(name, object)| {
                        let size = object.bytes.len().to_string();
                        json!({"name": name, "size": size, "updated": self.modified_time(name)})
                    })
                    .collect();
                Response::new(200, json!({"items": items}).to_string())
            }
            ("GET", name) => match self.objects.get(name) {
                None => Response::new(404, ""),
                Some(object) if request.query.contains_key("alt") => {
                    let from = request.download_offset();
                    let status = if from.is_some() { 206 } else { 200 };
                    Response::new(status, &object.bytes[from.unwrap_or(0)..]).with_header("X-Goog-Generation", 7)
                }
                Some(object) => {
                    let pairs = object.metadata.iter().cloned();
                    let metadata: Map<String, Value> = pairs.map(|(name, value)| (name, value.into())).collect();
                    Response::new(200, json!({"name": name, "metadata": metadata}).to_string())
                }
            },
            ("POST", names) => self.handle_google_rewrite(names, request),
            ("DELETE", name) => {
                self.objects.remove(name);
                Response::new(204, "")
            }
            _ => Response::new(405, ""),
        })
    }

    /// Copies an object in two requests, as Google does for a large object.
    fn handle_google_rewrite(&mut self, names: &str, request: &Request) -> Response {
        let names = names.split_once("/rewriteTo/b/nightly/o/");
        let (from, to) = names.expect("the request should name a source and a destination");
        if !request.query.contains_key("rewriteToken") {
            return Response::new(200, json!({"done": false, "rewriteToken": "half"}).to_string());
        }
        let object = self.objects[from].clone();
        let resource = json!({"size": object.bytes.len().to_string()});
        self.store_object(to.to_owned(), object);
        Response::new(200, json!({"done": true, "resource": resource}).to_string())
    }

    fn handle_google_upload(&mut self, request: &Request) -> Response {
        if request.query["uploadType"] == "resumable" {
            let (name, object) = parse_object_resource(&request.body);
            self.uploads_started += 1;
            self.incomplete_uploads
                .insert(self.uploads_started, (object, BTreeMap::new()));
            let host = &request.host;
            let id = self.uploads_started;
            let location = format!("http://{host}/session/of-google/{id}?name={name}");
            return Response::new(200, "").with_header("Location", location);
        }
        let find = |from: usize, what: &[u8]| {
            let position = request.body[from..]
                .windows(what.len())
                .position(|window| window == what);
            from + position.expect("the multipart body should contain the expected delimiter")
        };
        let head = find(0, b"\r\n\r\n") + 4;
        let head_end = find(head, b"\r\n--");
        let bytes = find(head_end, b"\r\n\r\n") + 4;
        let (name, object) = parse_object_resource(&request.body[head..head_end]);
        let object = Object {
            bytes: request.body[bytes..find(bytes, b"\r\n--quorlite-")].to_vec(),
            ..object
        };
        self.store_object(name, object);
        Response::new(200, json!({}).to_string())
    }

    /// Stores a part of a resumable upload, or cancels the upload.
    fn handle_google_upload_part(&mut self, id: usize, request: &Request) -> Response {
        if request.method == "DELETE" {
            self.incomplete_uploads.remove(&id);
            return Response::new(499, "");
        }
        let Some((object, _)) = self.incomplete_uploads.get_mut(&id) else {
            return Response::new(410, "");
        };
        let range = request
            .range
            .strip_prefix("bytes ")
            .and_then(|range| range.split_once('/'));
        let (range, total) = range.expect("the request should have a valid Content-Range header");
        let first: usize = range
            .split('-')
            .next()
            .and_then(|first| first.parse().ok())
            .expect("the Content-Range header should start with a byte offset");
        assert!(
            first <= object.bytes.len(),
            "upload range {range} starts after the end of the bytes received so far"
        );
        object.bytes.truncate(first);
        assert!(
            total != "*" || request.body.len().is_multiple_of(256 * 1024),
            "every part except the last must be a multiple of 256 KiB"
        );
        let persisted = self.rules.count_persisted_bytes(request.body.len());
        object.bytes.extend_from_slice(&request.body[..persisted]);
        if total == "*" || persisted < request.body.len() {
            return match object.bytes.len() {
                0 => Response::new(308, ""),
                bytes => Response::new(308, "").with_header("Range", format!("bytes=0-{}", bytes - 1)),
            };
        }
        assert_eq!(total, object.bytes.len().to_string());
        let (object, _) = self
            .incomplete_uploads
            .remove(&id)
            .expect("the upload should still be in progress");
        self.store_object(request.query["name"].clone(), object);
        Response::new(200, json!({}).to_string())
    }
}

/// Parses an object's name and metadata from the JSON that starts an upload.
fn parse_object_resource(json: &[u8]) -> (String, Object) {
    let json: Value = serde_json::from_slice(json).expect("the object resource should be valid JSON");
    let text = |value: &Value| {
        value
            .as_str()
            .expect("the object's name and metadata values should be strings")
            .to_owned()
    };
    let metadata = json["metadata"].as_object().cloned().unwrap_or_default();
    let object = Object {
        bytes: Vec::new(),
        metadata: metadata
            .iter()
            .map(|(name, value)| (name.clone(), text(value)))
            .collect(),
    };
    (text(&json["name"]), object)
}
