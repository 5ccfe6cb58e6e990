//! The rules of real providers that a test can turn on.

use std::collections::BTreeSet;
use std::time::Duration;

use http_wire::Response;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use crate::{Request, State, TestBucket, lock_state};

#[derive(Default)]
pub(crate) struct Rules {
    is_write_once: bool,
    rejected_overwrites: usize,
    /// Number of upcoming requests to throttle, and the status of their responses.
    throttling: (usize, u16),
    cold_objects: BTreeSet<String>,
    required_encryption: Option<String>,
    /// How many bytes of each upcoming part of a resumable upload are persisted, last part first.
    persisted_bytes: Vec<usize>,
    /// The response to the next upload whose path contains this text is lost.
    lost_response: Option<String>,
    last_authorization: String,
}

impl TestBucket {
    /// Rejects every request that would replace or delete an object.
    ///
    /// Source: <https://cloud.google.com/storage/docs/bucket-lock>.
    pub fn make_write_once(&self) {
        lock_state(&self.state).rules.is_write_once = true;
    }

    /// Returns the number of uploads that [`Self::make_write_once`] has rejected.
    pub fn rejected_overwrites(&self) -> usize {
        lock_state(&self.state).rules.rejected_overwrites
    }

    /// Responds to the next `count` requests with `status`, which asks the client to slow down.
    ///
    /// Sources: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/optimizing-performance.html> for 503, and
    /// <https://cloud.google.com/storage/docs/retry-strategy> for 429.
    pub fn throttle(&self, count: usize, status: u16) {
        lock_state(&self.state).rules.throttling = (count, status);
    }

    /// Moves an object to Glacier, where it is listed but cannot be read or copied.
    ///
    /// Source: <https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html>.
    pub fn move_to_cold_storage(&self, path: &str) {
        lock_state(&self.state).rules.cold_objects.insert(path.to_owned());
    }

    /// Rejects the creation of an object without `encryption`, which is S3's algorithm and key with a space between
    /// them, or Google's key. A copy does not inherit the encryption of its source.
    ///
    /// Sources: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html> and
    /// <https://cloud.google.com/storage/docs/json_api/v1/objects/rewrite>.
    pub fn require_encryption(&self, encryption: &str) {
        lock_state(&self.state).rules.required_encryption = Some(encryption.to_owned());
    }

    /// Persists at most these numbers of bytes of the next parts of a resumable upload.
    ///
    /// Source: <https://cloud.google.com/storage/docs/performing-resumable-uploads>.
    pub fn persist_parts_partly(&self, bytes: &[usize]) {
        lock_state(&self.state).rules.persisted_bytes = bytes.iter().rev().copied().collect();
    }

    /// Executes the next S3 upload whose path contains `text`, but closes the connection without a response.
    pub fn lose_response(&self, text: &str) {
        lock_state(&self.state).rules.lost_response = Some(text.to_owned());
    }

    /// Returns the `Authorization` header of the latest request.
    pub fn last_authorization(&self) -> String {
        lock_state(&self.state).rules.last_authorization.clone()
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
}

impl Rules {
    pub fn count_persisted_bytes(&mut self, part_bytes: usize) -> usize {
        self.persisted_bytes
            .pop()
            .map_or(part_bytes, |bytes| bytes.min(part_bytes))
    }

    pub fn take_lost_response(&mut self, request: &Request) -> bool {
        let is_lost = |text: &mut String| request.method == "PUT" && request.key.contains(text.as_str());
        self.lost_response.take_if(is_lost).is_some()
    }
}

impl State {
    /// Returns the response to a request that breaks a rule.
    pub(crate) fn enforce_rules(&mut self, request: &Request) -> Option<Response> {
        let rules = &mut self.rules;
        rules.last_authorization.clone_from(&request.authorization);
        if let (remaining @ 1.., status) = &mut rules.throttling {
            *remaining -= 1;
            return Some(error(*status, "SlowDown"));
        }
        let is_part = request.upload_id().is_some() || request.key.starts_with("of-google/");
        let is_creation = matches!(request.method.as_str(), "PUT" | "POST") && !is_part;
        let source = match request.method.as_str() {
            "GET" => Some(&request.key),
            _ => request.copy_source.as_ref(),
        };
        if source.is_some_and(|key| rules.cold_objects.contains(key)) {
            return Some(error(403, "InvalidObjectState"));
        }
        if is_creation
            && rules
                .required_encryption
                .as_ref()
                .is_some_and(|it| *it != request.encryption)
        {
            return Some(error(403, "AccessDenied"));
        }
        if rules.is_write_once && self.objects.contains_key(&request.key) && (is_creation || request.method == "DELETE")
        {
            rules.rejected_overwrites += usize::from(is_creation);
            return Some(error(403, "RetentionPolicyNotMet"));
        }
        if is_creation {
            rules.cold_objects.remove(&request.key);
        }
        None
    }
}

fn error(status: u16, code: &str) -> Response {
    Response::new(status, format!("<Error><Code>{code}</Code></Error>"))
}
