//! The rules of real providers that a test can turn on.

use std::collections::BTreeSet;

use http_wire::Response;

use crate::request::Request;

/// The rules that a bucket enforces.
#[derive(Default)]
pub struct Rules {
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

impl Rules {
    /// Rejects every request that would replace or delete an object.
    ///
    /// Source: <https://cloud.google.com/storage/docs/bucket-lock>.
    pub fn make_write_once(&mut self) {
        self.is_write_once = true;
    }

    /// Returns the number of uploads that [`Self::make_write_once`] has rejected.
    pub fn rejected_overwrites(&self) -> usize {
        self.rejected_overwrites
    }

    /// Responds to the next `count` requests with `status`, which asks the client to slow down.
    ///
    /// Sources: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/optimizing-performance.html> for 503,
    /// <https://docs.aws.amazon.com/kms/latest/developerguide/throttling.html> for 400, and
    /// <https://cloud.google.com/storage/docs/retry-strategy> for 429.
    pub fn throttle(&mut self, count: usize, status: u16) {
        self.throttling = (count, status);
    }

    /// Moves an object to Glacier, where it is listed but cannot be read or copied.
    ///
    /// Source: <https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html>.
    pub fn move_to_cold_storage(&mut self, path: &str) {
        self.cold_objects.insert(path.to_owned());
    }

    /// Rejects the creation of an object without `encryption`, which is S3's algorithm and key with a space between
    /// them, or Google's key. A copy does not inherit the encryption of its source.
    ///
    /// Sources: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingKMSEncryption.html> and
    /// <https://cloud.google.com/storage/docs/json_api/v1/objects/rewrite>.
    pub fn require_encryption(&mut self, encryption: &str) {
        self.required_encryption = Some(encryption.to_owned());
    }

    /// Persists at most these numbers of bytes of the next parts of a resumable upload.
    ///
    /// Source: <https://cloud.google.com/storage/docs/performing-resumable-uploads>.
    pub fn persist_parts_partly(&mut self, bytes: &[usize]) {
        self.persisted_bytes = bytes.iter().rev().copied().collect();
    }

    /// Executes the next S3 upload whose path contains `text`, but closes the connection without a response.
    pub fn lose_response(&mut self, text: &str) {
        self.lost_response = Some(text.to_owned());
    }

    /// Returns the `Authorization` header of the latest request.
    pub fn last_authorization(&self) -> String {
        self.last_authorization.clone()
    }

    pub(crate) fn count_persisted_bytes(&mut self, part_bytes: usize) -> usize {
        self.persisted_bytes
            .pop()
            .map_or(part_bytes, |bytes| bytes.min(part_bytes))
    }

    pub(crate) fn take_lost_response(&mut self, request: &Request) -> bool {
        let is_lost = |text: &mut String| request.method == "PUT" && request.key.contains(text.as_str());
        self.lost_response.take_if(is_lost).is_some()
    }

    /// Returns the response to a request that breaks a rule. `exists` is whether the request's object does.
    pub(crate) fn enforce(&mut self, request: &Request, exists: bool) -> Option<Response> {
        self.last_authorization.clone_from(&request.authorization);
        if let (remaining @ 1.., status) = &mut self.throttling {
            *remaining -= 1;
            let code = if *status == 400 {
                "KMS.ThrottlingException"
            } else {
                "SlowDown"
            };
            return Some(error(*status, code));
        }
        let is_part = request.upload_id().is_some() || request.key.starts_with("of-google/");
        let is_creation = matches!(request.method.as_str(), "PUT" | "POST") && !is_part;
        let source = match request.method.as_str() {
            "GET" => Some(&request.key),
            _ => request.copy_source.as_ref(),
        };
        if source.is_some_and(|key| self.cold_objects.contains(key)) {
            return Some(error(403, "InvalidObjectState"));
        }
        if is_creation
            && self
                .required_encryption
                .as_ref()
                .is_some_and(|it| *it != request.encryption)
        {
            return Some(error(403, "AccessDenied"));
        }
        if self.is_write_once && exists && (is_creation || request.method == "DELETE") {
            self.rejected_overwrites += usize::from(is_creation);
            return Some(error(403, "RetentionPolicyNotMet"));
        }
        if is_creation {
            self.cold_objects.remove(&request.key);
        }
        None
    }
}

fn error(status: u16, code: &str) -> Response {
    Response::new(status, format!("<Error><Code>{code}</Code></Error>"))
}
