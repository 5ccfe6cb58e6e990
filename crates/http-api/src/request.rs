//! Parses HTTP requests.
//!
//! An [`ApiRequest`] has the validated query string ([`Params`]), the headers and the [`RequestBody`]. Writes may carry
//! an idempotency key ([`parse_idempotency_key`]).
//!
//! Most endpoints buffer the whole body, which counts against [`Share::Requests`]. Uploads of
//! unlimited size, such as `/db/load`, are streamed through a [`ChunkReader`] instead.

use std::borrow::Cow;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use common::duration;
use common::text::{Encoding, UTF_8};
use hex::FromHex as _;
use http_guard::body::{BodyError, RequestBody};
use hyper::header::{AsHeaderName, CONTENT_LENGTH, CONTENT_TYPE, HeaderName};
use hyper::{HeaderMap, Method, StatusCode, Uri};
use memory::{Exhausted, Reservation, Share};
use protocol::request::{ClientKey, IdempotencyKey, KEY_EXPIRED, KeyOrigin, Statement};
use service::read::run_cpu_bound;
use service::session::{Attempt, KeyedRequest};
use service::{AccessControl, Caller, Permission, PermissionWatch, ReadConsistency, ReadLevel};
use store::Node;

use crate::ApiState;
use crate::json::reader::{count_items, count_statement_items};
use crate::json::results::{ErrorMembers, ResponseStyle, ResponseTail};
use crate::next_step::NextStep;
use crate::response::{self, ApiResponse, revoked_response};

#[cfg(test)]
mod tests {
    mod chunks;
    mod idempotency;
    mod params;
}

/// A body that needs at most this much memory does not count against the memory budget, so small requests are accepted
/// even when large ones have exhausted the budget.
const UNRESERVED_BODY_BYTES_MAX: usize = 32 * 1024;

/// Maximum size of a body that contains options instead of SQL statements, such as the body of `/remove`.
const SHORT_BODY_BYTES_MAX: usize = 1 << 20;

/// Rejected statements of up to this size are read to their end, even if `-http-body-bytes-max` is lower.
const DISCARDED_BODY_BYTES_MAX: usize = 128 << 20;

/// What a body contains, which determines the size of its parsed form.
#[derive(Clone, Copy)]
pub(crate) enum BodyFormat {
    /// rqlite's list of statements, in which an array of numbers in the position of a parameter is a BLOB.
    Statements,
    /// Any other JSON.
    Other,
}

/// Estimates how much memory the parsed form of `json` needs in addition to the text itself. Most JSON items are
/// parameters and a few are statements, which are larger, so each item is counted as two parameters.
pub(crate) fn estimate_parsing_overhead(json: &[u8], format: BodyFormat) -> usize {
    const NEGLIGIBLE_BELOW_BYTES: usize = 1024;
    if json.len() < NEGLIGIBLE_BELOW_BYTES {
        return 0;
    }
    let item_bytes = 2 * Statement::PARAMETER_OVERHEAD_BYTES;
    let items = run_cpu_bound(json.len() as u64 / 32, || match format {
        BodyFormat::Statements => count_statement_items(json),
        BodyFormat::Other => count_items(json),
    });
    items.saturating_mul(item_bytes)
}

/// A request that has been routed, and whose query string has been validated.
pub struct ApiRequest {
    /// The shared API state.
    pub state: Arc<ApiState>,
    /// The HTTP method.
    pub method: Method,
    /// The path and query string.
    pub uri: Uri,
    /// The request headers.
    pub headers: HeaderMap,
    /// The parsed query string.
    pub params: Params,
    /// The client's identity, and the request's start time and timeout.
    pub caller: Caller,
    /// The permission that the request's route requires.
    pub permission: Permission,
    /// The body, or `None` if it is empty or has been consumed.
    pub body: Option<Box<RequestBody>>,
    /// The memory reserved for the body and its parsed form.
    pub memory: Reservation,
}

#[expect(clippy::result_large_err, reason = "the error is the response itself")]
impl ApiRequest {
    /// Returns the path and query string as they were received.
    pub fn target(&self) -> &str {
        self.uri.path_and_query().map_or("/", |target| target.as_str())
    }

    /// Returns a watch that notices when the client loses the permission for the request's route.
    pub fn watch_permission(&self) -> PermissionWatch<'_> {
        PermissionWatch::new(&self.state.ingress.access, &self.caller, self.permission)
    }

    /// Reads the whole body, which contains SQL text or rqlite's list of statements.
    ///
    /// # Errors
    ///
    /// Returns an error response if the body is too large or incomplete, if the memory budget is exhausted, or if the
    /// client's permission has been revoked in the meantime.
    pub async fn read_body(&mut self) -> Result<Bytes, ApiResponse> {
        self.read_body_with_limit(self.state.options.body_bytes_max, BodyFormat::Statements)
            .await
    }

    /// Like [`Self::read_body`], for a request of the libSQL protocol.
    pub async fn read_libsql_body(&mut self) -> Result<Bytes, ApiResponse> {
        self.read_body_with_limit(self.state.options.body_bytes_max, BodyFormat::Other)
            .await
    }

    /// Like [`Self::read_body`], but with the lower size limit for a body that contains only options.
    pub async fn read_short_body(&mut self) -> Result<Bytes, ApiResponse> {
        let bytes_max = self.state.options.body_bytes_max.min(SHORT_BODY_BYTES_MAX);
        self.read_body_with_limit(bytes_max, BodyFormat::Other).await
    }

    async fn read_body_with_limit(&mut self, bytes_max: usize, format: BodyFormat) -> Result<Bytes, ApiResponse> {
        let Some(mut body) = self.body.take() else {
            return Ok(Bytes::new());
        };
        let declared_length = self.content_length();
        let watch = PermissionWatch::new(&self.state.ingress.access, &self.caller, self.permission);
        let receiving = pin!(receive_or_discard_body(
            &mut body,
            declared_length,
            bytes_max,
            format,
            &mut self.memory
        ));
        let received = watch.guard(receiving).await.map_err(revoked_response)??;
        watch.check().await.map_err(revoked_response)?;
        Ok(received)
    }

    /// Returns the body length that the client declared in `Content-Length`, or `None` if the header is missing or
    /// invalid.
    pub fn content_length(&self) -> Option<u64> {
        self.header(CONTENT_LENGTH)?.parse().ok()
    }

    /// Returns a header's value, or `None` if the header is missing or is not visible ASCII.
    pub fn header(&self, name: impl AsHeaderName) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// Checks whether the body is plain SQL text rather than JSON.
    pub fn is_plain_text(&self) -> bool {
        self.header(CONTENT_TYPE)
            .is_some_and(|kind| kind.starts_with("text/plain"))
    }
}

#[expect(clippy::result_large_err, reason = "the error is the response itself")]
async fn receive_or_discard_body(
    body: &mut RequestBody,
    declared_length: Option<u64>,
    bytes_max: usize,
    format: BodyFormat,
    memory: &mut Reservation,
) -> Result<Bytes, ApiResponse> {
    let memory_bytes_max = Share::Requests.reservation_max() / 2;
    let received = receive_body(body, declared_length, bytes_max.min(memory_bytes_max), format, memory).await;
    let discarded_bytes_max = match format {
        BodyFormat::Statements => bytes_max.max(DISCARDED_BODY_BYTES_MAX),
        BodyFormat::Other => bytes_max,
    };
    if received.is_err() && declared_length.is_some_and(|length| length <= discarded_bytes_max as u64) {
        // Read and discard the rest of the rejected body, because most clients read the response only after they have
        // sent the whole body. If the connection closed now, the client would miss the error and could not know whether
        // its write was applied.
        memory.resize(0);
        while let Ok(Some(_)) = body.next().await {}
    }
    received
}

#[expect(clippy::result_large_err, reason = "the error is the response itself")]
async fn receive_body(
    body: &mut RequestBody,
    declared_length: Option<u64>,
    bytes_max: usize,
    format: BodyFormat,
    memory: &mut Reservation,
) -> Result<Bytes, ApiResponse> {
    let declared_length = usize::try_from(declared_length.unwrap_or(0)).unwrap_or(usize::MAX);
    let mut first_frame = Bytes::new();
    let mut combined: Vec<u8> = Vec::new();
    while let Some(data) = body.next().await.map_err(body_error)? {
        let length = first_frame.len() + combined.len() + data.len();
        if length.max(declared_length) > bytes_max {
            let text = format!("request body is longer than {bytes_max} bytes");
            return Err(ApiResponse::failure(StatusCode::PAYLOAD_TOO_LARGE, text));
        }
        // The body is in memory twice, as text and in parsed form.
        reserve_memory(memory, 2 * length)?;
        if first_frame.is_empty() && combined.is_empty() {
            // Most bodies arrive in a single frame, which needs no copy.
            first_frame = data;
            continue;
        }
        if combined.is_empty() {
            // Unused capacity occupies only address space, which stalled uploads could exhaust on 32 bits.
            if cfg!(target_pointer_width = "64") {
                combined.reserve(declared_length);
            }
            combined.extend_from_slice(&std::mem::take(&mut first_frame));
        }
        combined.extend_from_slice(&data);
    }
    let body = if combined.is_empty() {
        first_frame
    } else {
        combined.into()
    };
    let overhead = estimate_parsing_overhead(&body, format);
    reserve_memory(memory, overhead.saturating_add(2 * body.len()))?;
    // Windows programs start a UTF-8 file with a byte order mark, which RFC 8259 allows a parser to ignore.
    Ok(match Encoding::for_bom(&body) {
        Some((encoding, length)) if encoding == UTF_8 => body.slice(length..),
        _ => body,
    })
}

fn reserve_memory(memory: &mut Reservation, bytes: usize) -> Result<(), Exhausted> {
    if bytes <= UNRESERVED_BODY_BYTES_MAX {
        Ok(())
    } else {
        memory.try_resize(bytes)
    }
}

/// Default value of the `timeout` parameter, which limits how long a request may wait, e.g. for the leader.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// Default time that a linearizable read waits for the state machine to catch up.
const DEFAULT_LINEARIZABLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout for a linearizable read if the client sets `linearizable_timeout=0`.
const LINEARIZABLE_TIMEOUT_FOR_ZERO: Duration = Duration::from_secs(1);

/// Maximum number of URL parameters. They are parsed before authentication, and `&a` needs 30 times its size in memory.
pub const PARAMS_MAX: usize = 100;

/// An invalid query string. The message is the response body.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParamError {
    /// A `%` is not followed by two hexadecimal digits.
    #[error("invalid URL escape \"{0}\"")]
    Escape(String),
    /// There are more than [`PARAMS_MAX`] parameters.
    #[error("too many URL parameters (limit {PARAMS_MAX})")]
    TooMany,
    /// The query string contains a `;`.
    #[error("invalid semicolon separator in query")]
    Semicolon,
    /// `freshness_strict` is set without `freshness`.
    #[error("freshness_strict requires freshness")]
    StrictWithoutFreshness,
    /// The parameter is not a duration in Go's syntax.
    #[error("{0} is not a valid duration")]
    Duration(&'static str),
    /// The parameter is not a decimal integer.
    #[error("{0} is not a valid integer")]
    Integer(&'static str),
    /// The `q` parameter is empty.
    #[error("query parameter not set")]
    EmptyQuery,
    /// The parameter is not a boolean.
    #[error("{0} is not a valid boolean")]
    Boolean(&'static str),
    /// The read consistency level is unknown. Falling back to a default could give weaker guarantees than the client
    /// wanted.
    #[error("unknown level \"{0:.100}\"; valid levels are none, weak, linearizable, strong and auto")]
    Level(String),
}

/// The boolean parameters that rqlite does not have.
const OWN_SWITCHES: [&str; 16] = [
    "atomic",
    "confirm",
    "dry_run",
    "force",
    "lossy_text",
    "new_ids",
    "plain_rows",
    "progress",
    "skip_conflicts",
    "skip_statistics",
    "sqlite_code",
    "stored_dates",
    "stored_values",
    "synced_once",
    "verbose",
    "visible_index",
];

/// A parsed query string. Parameters are validated in the same order as in rqlite.
#[derive(Clone, Debug, Default)]
pub struct Params {
    /// Keys and values in request order; the first occurrence of a key wins. Most requests have one or two parameters,
    /// so a linear search is enough.
    values: Vec<(String, Vec<u8>)>,
    /// The level that applies if the request specifies none (`-default-read-level`).
    default_level: Option<ReadLevel>,
}

impl Params {
    /// Parses and validates `query`, the raw text after the `?`.
    ///
    /// # Errors
    ///
    /// Returns the first validation error.
    pub fn parse(query: &str) -> Result<Self, ParamError> {
        let params = Self {
            values: parse_query_pairs(query)?,
            default_level: None,
        };
        params.validate()?;
        Ok(params)
    }

    /// Sets the level that applies if the `level` parameter is absent or empty.
    #[must_use]
    pub fn with_default_level(self, default_level: Option<ReadLevel>) -> Self {
        Self { default_level, ..self }
    }

    /// Returns whether a switch is on. As in rqlite, `pretty=false` also enables `pretty`, but `OWN_SWITCHES` follow
    /// their value.
    pub fn has_flag(&self, name: &str) -> bool {
        self.text(name)
            .is_some_and(|text| !OWN_SWITCHES.contains(&name) || parse_bool(&text) == Some(true))
    }

    /// Returns the names of all parameters, including repetitions.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|(name, _)| name.as_str())
    }

    /// Returns a parameter's value as text. Invalid UTF-8 is replaced with U+FFFD.
    pub fn text(&self, name: &str) -> Option<Cow<'_, str>> {
        self.bytes(name).map(String::from_utf8_lossy)
    }

    /// Returns a parameter's value as bytes.
    pub fn bytes(&self, name: &str) -> Option<&[u8]> {
        let mut values = self.values.iter();
        values.find(|(key, _)| key == name).map(|(_, value)| value.as_slice())
    }

    /// Returns the `timeout` parameter, which limits how long the request waits. Defaults to [`DEFAULT_TIMEOUT`].
    pub fn timeout(&self) -> Duration {
        self.duration("timeout").unwrap_or(DEFAULT_TIMEOUT)
    }

    /// Returns the `db_timeout` parameter, which limits execution time in SQLite, or `None` if it is absent or zero.
    pub fn db_timeout(&self) -> Option<Duration> {
        self.duration("db_timeout").filter(|timeout| !timeout.is_zero())
    }

    /// Returns the `linearizable_timeout` parameter, which limits how long a linearizable read waits for this node to
    /// catch up. The default is 10 seconds, and a value of 0 is treated as 1 second.
    pub fn linearizable_timeout(&self) -> Duration {
        match self.duration("linearizable_timeout") {
            None => DEFAULT_LINEARIZABLE_TIMEOUT,
            Some(Duration::ZERO) => LINEARIZABLE_TIMEOUT_FOR_ZERO,
            Some(timeout) => timeout,
        }
    }

    /// Returns the `freshness` parameter, which limits how stale a `level=none` read may be, or `None` if it is absent
    /// or zero.
    pub fn freshness(&self) -> Option<Duration> {
        self.duration("freshness").filter(|freshness| !freshness.is_zero())
    }

    /// Returns the consistency level of a query, which is `weak` unless the request or the node selects another.
    pub fn level(&self) -> ReadLevel {
        self.selected_level().unwrap_or(ReadLevel::Weak)
    }

    /// Returns the `level` parameter, or else the node's default level, if it has one.
    fn selected_level(&self) -> Option<ReadLevel> {
        let requested = self.text("level").and_then(|name| parse_read_level(&name));
        requested.or(self.default_level)
    }

    /// Returns the consistency of a query in the HTTP API.
    pub fn query_consistency(&self) -> ReadConsistency {
        let level = self.level();
        ReadConsistency {
            level: level.into(),
            min_index: self.min_index(),
            wait_us: match level {
                ReadLevel::Linearizable => to_nonzero_micros(self.linearizable_timeout()),
                ReadLevel::None | ReadLevel::Weak | ReadLevel::Strong | ReadLevel::Auto => 0,
            },
            freshness_us: self.freshness().map_or(0, to_nonzero_micros),
            freshness_strict: self.has_flag("freshness_strict"),
        }
    }

    /// Returns the consistency of a read-only transaction, or of a read in the libSQL protocol. Unlike a query in the
    /// HTTP API, these are linearizable by default, and wait for an election as long as a write does.
    pub fn session_consistency(&self) -> ReadConsistency {
        let level = self.selected_level().unwrap_or(ReadLevel::Linearizable);
        let has_own_timeout = level == ReadLevel::Linearizable && self.has_flag("linearizable_timeout");
        ReadConsistency {
            level: level.into(),
            wait_us: if has_own_timeout {
                to_nonzero_micros(self.linearizable_timeout())
            } else {
                0
            },
            ..self.query_consistency()
        }
    }

    /// Returns the `min_index` parameter, which is the log index that must be applied before a read runs, or 0 if it is
    /// absent.
    pub fn min_index(&self) -> u64 {
        self.text("min_index").and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    /// Returns the `atomic` parameter, or `None` if it is absent. `?atomic` without a value means true.
    pub fn atomic(&self) -> Option<bool> {
        self.text("atomic").and_then(|text| parse_bool(&text))
    }

    /// Returns the `trailing_logs` parameter, which is the number of log entries to keep after a snapshot. Returns
    /// `None`, which selects the node's default, if the parameter is absent or not positive.
    pub fn trailing_logs(&self) -> Option<u64> {
        let text = self.text("trailing_logs")?;
        text.parse::<i64>()
            .ok()
            .and_then(|count| u64::try_from(count).ok())
            .filter(|count| *count > 0)
    }

    /// Returns the requested response format.
    pub fn style(&self) -> ResponseStyle {
        let stored_values = self.has_flag("stored_values");
        ResponseStyle {
            pretty: self.has_flag("pretty"),
            timings: self.has_flag("timings"),
            associative: self.has_flag("associative"),
            blob_array: stored_values || self.has_flag("blob_array"),
            qualify_columns: self.has_flag("qualify_columns"),
            raft_index: self.has_flag("raft_index"),
            stored_dates: stored_values || self.has_flag("stored_dates"),
            stored_values,
            lossy_text: self.has_flag("lossy_text"),
            sqlite_code: self.has_flag("sqlite_code"),
            errors: match self.bytes("errors") {
                Some(b"v1" | b"V1") => ErrorMembers::V1,
                Some(b"v2" | b"V2") => ErrorMembers::V2,
                _ => ErrorMembers::Both,
            },
        }
    }

    fn duration(&self, name: &str) -> Option<Duration> {
        self.text(name).and_then(|text| duration::parse(&text))
    }

    fn validate(&self) -> Result<(), ParamError> {
        if self.has_flag("freshness_strict") && !self.has_flag("freshness") {
            return Err(ParamError::StrictWithoutFreshness);
        }
        for name in ["timeout", "freshness", "db_timeout", "linearizable_timeout"] {
            if self.text(name).is_some_and(|text| duration::parse_ns(&text).is_none()) {
                return Err(ParamError::Duration(name));
            }
        }
        for name in ["retries", "trailing_logs"] {
            if self.text(name).is_some_and(|text| text.parse::<i64>().is_err()) {
                return Err(ParamError::Integer(name));
            }
        }
        if self.bytes("q").is_some_and(<[u8]>::is_empty) {
            return Err(ParamError::EmptyQuery);
        }
        if self.text("min_index").is_some_and(|text| text.parse::<u64>().is_err()) {
            return Err(ParamError::Integer("min_index"));
        }
        for name in OWN_SWITCHES {
            if self.text(name).is_some_and(|text| parse_bool(&text).is_none()) {
                return Err(ParamError::Boolean(name));
            }
        }
        if let Some(name) = self.text("level")
            && !name.is_empty()
            && parse_read_level(&name).is_none()
        {
            return Err(ParamError::Level(name.into_owned()));
        }
        Ok(())
    }
}

/// Parses the name of a read consistency level, ignoring case.
pub fn parse_read_level(name: &str) -> Option<ReadLevel> {
    const LEVELS: [(&str, ReadLevel); 5] = [
        ("none", ReadLevel::None),
        ("weak", ReadLevel::Weak),
        ("linearizable", ReadLevel::Linearizable),
        ("strong", ReadLevel::Strong),
        ("auto", ReadLevel::Auto),
    ];
    let found = LEVELS.iter().find(|(known, _)| name.eq_ignore_ascii_case(known));
    found.map(|(_, level)| *level)
}

/// Converts a duration for a request field.
pub fn to_nonzero_micros(duration: Duration) -> u64 {
    // Return at least 1 microsecond, because the request fields that store these durations use 0 for "not set".
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX).max(1)
}

fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "" | "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// Splits a query string into decoded keys and values.
fn parse_query_pairs(query: &str) -> Result<Vec<(String, Vec<u8>)>, ParamError> {
    let mut values = Vec::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        if values.len() == PARAMS_MAX {
            return Err(ParamError::TooMany);
        }
        if pair.contains(';') {
            return Err(ParamError::Semicolon);
        }
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        let key = String::from_utf8_lossy(&percent_decode(key)?).into_owned();
        let value = percent_decode(value)?;
        values.push((key, value));
    }
    Ok(values)
}

/// Decodes `%XX` and `+`, as in HTML forms.
fn percent_decode(text: &str) -> Result<Vec<u8>, ParamError> {
    let bytes = text.as_bytes();
    let mut out = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        at += 1;
        out.push(match byte {
            b'+' => b' ',
            b'%' => {
                let end = bytes.len().min(at + 2);
                let [escape] = <[u8; 1]>::from_hex(&bytes[at..end])
                    .map_err(|_| ParamError::Escape(String::from_utf8_lossy(&bytes[at - 1..end]).into_owned()))?;
                at += 2;
                escape
            }
            byte => *byte,
        });
    }
    Ok(out)
}

/// The header with the idempotency key, which makes a write safe to retry.
static IDEMPOTENCY_KEY_HEADER: HeaderName = HeaderName::from_static("idempotency-key");

/// The header with the latest log index that the client had seen before its first attempt to send the write. A
/// response carries an index for the client's next write.
pub static KEY_SINCE_HEADER: HeaderName = HeaderName::from_static("x-quorlite-key-since");

/// Replaces [`IDEMPOTENCY_KEY_HEADER`] if the write must be canceled when the client disconnects. `quorlite proxy` uses
/// this header for a request that has no key.
static PROXY_KEY_HEADER: HeaderName = HeaderName::from_static("x-quorlite-proxy-key");

/// The header in which the client reports which [`Attempt`] this is, e.g. `first` or `resend`. If the header is
/// present, the client resends the request after a failure.
pub static ATTEMPT_HEADER: HeaderName = HeaderName::from_static("x-quorlite-attempt");

/// The header with the number of earlier attempts of the request.
static ATTEMPT_NUMBER_HEADER: HeaderName = HeaderName::from_static("x-quorlite-attempt-number");

/// Maximum length of an idempotency key.
const IDEMPOTENCY_KEY_BYTES_MAX: usize = 255;

const SINCE_WITHOUT_KEY_MESSAGE: &str = "X-Quorlite-Key-Since requires an Idempotency-Key header";

const INVALID_SINCE_MESSAGE: &str = "X-Quorlite-Key-Since must be a log index, as returned in X-Quorlite-Index";

const STALE_SINCE_MESSAGE: &str = "X-Quorlite-Key-Since is too old, so this attempt was not executed; if it is the first attempt, send it again with \
     the X-Quorlite-Key-Since header of this response";

/// Parses the `Idempotency-Key` header, or returns `None` if there is none. The result also contains the body's hash
/// and the log index in `X-Quorlite-Key-Since`, which lets a node detect a retry that is older than the keys it still
/// retains.
///
/// Each `user` has separate keys.
///
/// # Errors
///
/// Returns an error response if either header is invalid.
pub fn parse_idempotency_key(
    headers: &HeaderMap,
    user: Option<&str>,
    body_hash: impl FnOnce() -> u64,
) -> Result<Option<IdempotencyKey>, Box<ApiResponse>> {
    let reject = |text: &str| Err(Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, text)));
    let since = headers
        .get(&KEY_SINCE_HEADER)
        .map(|value| value.to_str().unwrap_or_default());
    let own_key = headers.get(&IDEMPOTENCY_KEY_HEADER);
    let Some(value) = own_key.or_else(|| headers.get(&PROXY_KEY_HEADER)) else {
        return if since.is_some() {
            reject(SINCE_WITHOUT_KEY_MESSAGE)
        } else {
            Ok(None)
        };
    };
    let key = value.to_str().unwrap_or_default();
    if !(1..=IDEMPOTENCY_KEY_BYTES_MAX).contains(&key.len()) || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
        return reject(&format!(
            "Idempotency-Key must be 1 to {IDEMPOTENCY_KEY_BYTES_MAX} visible ASCII characters"
        ));
    }
    let Ok(since_index) = since.map_or(Ok(0), str::parse::<u64>) else {
        return reject(INVALID_SINCE_MESSAGE);
    };
    let origin = KeyOrigin::Client(ClientKey {
        // A key contains no space, so two users cannot produce the same text.
        key: user.map_or_else(|| key.to_owned(), |user| format!("user {user} {key}")),
        body_hash: body_hash(),
        since_index,
        is_from_proxy: own_key.is_none(),
        ..ClientKey::default()
    });
    Ok(Some(IdempotencyKey { origin: Some(origin) }))
}

/// Creates the state for one attempt to run a request. Returns `None` if the request has no idempotency key.
///
/// # Errors
///
/// Returns an error response if [`ATTEMPT_HEADER`] or `ATTEMPT_NUMBER_HEADER` is invalid, or if a request that is
/// marked as a first attempt needs a newer [`KEY_SINCE_HEADER`].
pub fn start_keyed_request(
    request: &ApiRequest,
    node: &Node,
    key: Option<IdempotencyKey>,
) -> Result<Option<Box<KeyedRequest>>, Box<ApiResponse>> {
    let Some(KeyOrigin::Client(key)) = key.and_then(|key| key.origin) else {
        return Ok(None);
    };
    let headers = &request.headers;
    let reject = |text: &str| Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, text));
    let attempt =
        parse_attempt(headers).ok_or_else(|| reject("X-Quorlite-Attempt must be first, resend or resolve"))?;
    let number = headers.get(&ATTEMPT_NUMBER_HEADER);
    let number = number.map_or(Some(0), |value| value.to_str().ok()?.parse().ok());
    let number = number.ok_or_else(|| reject("X-Quorlite-Attempt-Number must be the number of earlier attempts"))?;
    // The log would reject the write with an unknown outcome. Only the client can tell whether it has merely been idle,
    // or whether this attempt was delayed and a later one has been applied. In the second case, it ignores the response.
    let is_marked_first = attempt == Attempt::First && headers.contains_key(&ATTEMPT_HEADER);
    if is_marked_first && key.since_index > 0 && key.since_index < node.known_keys().since_index {
        let tail = ResponseTail {
            error: Some(STALE_SINCE_MESSAGE.to_owned()),
            code: Some(KEY_EXPIRED.into()),
            ..ResponseTail::default()
        };
        return Err(Box::new(ApiResponse {
            next_step: NextStep::Refresh,
            ..response::failed_with_status(StatusCode::PRECONDITION_FAILED, request.params.style(), &tail)
        }));
    }
    Ok(Some(KeyedRequest::new(key, attempt, number)))
}

/// Returns whether the client has marked the request as one whose earlier attempt may have taken effect.
pub fn is_resend(headers: &HeaderMap) -> bool {
    matches!(parse_attempt(headers), Some(Attempt::Resend | Attempt::Resolve))
}

/// Parses [`ATTEMPT_HEADER`]. Returns `None` if its value is invalid.
fn parse_attempt(headers: &HeaderMap) -> Option<Attempt> {
    match headers.get(&ATTEMPT_HEADER).map(|value| value.as_bytes()) {
        None | Some(b"first") => Some(Attempt::First),
        Some(b"resend") => Some(Attempt::Resend),
        Some(b"resolve") => Some(Attempt::Resolve),
        Some(_) => None,
    }
}

/// Size of the chunks into which a `/db/load` or `/boot` body is split. For `/db/load`, each chunk becomes a log entry.
/// An fsync of this much data takes about as long as an fsync of a small entry, so other writes are barely delayed.
pub const UPLOAD_CHUNK_BYTES: usize = 128 * 1024;

/// Memory that an upload reserves from [`Share::Requests`], for the read buffer and for the chunk that is being stored.
const UPLOAD_MEMORY_BYTES: usize = 4 * UPLOAD_CHUNK_BYTES;

/// Reads a request body in fixed-size chunks, for as long as the client has the permission for its request.
pub struct ChunkReader {
    body: Option<Box<RequestBody>>,
    buffer: BytesMut,
    memory: Reservation,
    access: Arc<AccessControl>,
    caller: Caller,
    permission: Permission,
}

impl ChunkReader {
    /// Takes the body of `request`.
    pub fn new(request: &mut ApiRequest) -> Self {
        let ingress = &request.state.ingress;
        let quota = ingress.find_request_quota(request.caller.identity.restricted_user());
        Self {
            body: request.body.take(),
            buffer: BytesMut::new(),
            memory: Reservation::with_quota(Share::Requests, quota),
            access: Arc::clone(&ingress.access),
            caller: request.caller.clone(),
            permission: request.permission,
        }
    }

    /// Returns the next [`UPLOAD_CHUNK_BYTES`] bytes, or `None` at the end of the body. The last chunk may be shorter.
    ///
    /// # Errors
    ///
    /// Returns an error response if the body is incomplete, if there is not enough memory for another upload, or if
    /// the client's permission has been revoked.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Box<ApiResponse>> {
        self.memory
            .try_resize(UPLOAD_MEMORY_BYTES)
            .map_err(|denial| Box::new(denial.into()))?;
        let watch = PermissionWatch::new(&self.access, &self.caller, self.permission);
        let filling = async {
            while self.buffer.len() < UPLOAD_CHUNK_BYTES {
                let Some(body) = &mut self.body else { break };
                match body.next().await? {
                    Some(data) => self.buffer.extend_from_slice(&data),
                    None => self.body = None,
                }
            }
            Ok(())
        };
        let filled = watch.guard(pin!(filling)).await;
        filled.map_err(revoked_response)?.map_err(body_error)?;
        watch.check().await.map_err(revoked_response)?;
        let length = self.buffer.len().min(UPLOAD_CHUNK_BYTES);
        Ok((length > 0).then(|| self.buffer.split_to(length).freeze()))
    }

    /// Reads and discards the rest of the body. Without draining, the connection would be closed while the client is
    /// still sending, and the client would not receive the response.
    pub async fn drain(&mut self) {
        self.buffer.clear();
        let watch = PermissionWatch::new(&self.access, &self.caller, self.permission);
        if let Some(mut body) = self.body.take()
            && watch.check().await.is_ok()
        {
            let draining = pin!(async { while let Ok(Some(_)) = body.next().await {} });
            // The response is already known, so a revocation only ends the draining.
            watch.guard(draining).await.ok();
        }
    }
}

/// Builds the error response for a request whose body could not be read. No part of the request was executed.
pub fn body_error(error: BodyError) -> ApiResponse {
    let hint = match error {
        BodyError::Broken(_) | BodyError::Reset => "",
        BodyError::Stalled(_) => "; increase -http-stall-timeout to wait longer",
    };
    ApiResponse::failure(error.status(), format!("{error}{hint}"))
}
