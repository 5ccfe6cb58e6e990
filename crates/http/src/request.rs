//! Reads requests: [`ApiRequest`] has the checked query string ([`Params`]), the headers, and the [`Body`]. Writes may have
//! an idempotency key ([`client_key`]), and long bodies are cut into [`Pieces`].

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use command::request::{ClientKey, Key, KeyOrigin, Statement};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Incoming};
use hyper::header::{AsHeaderName, CONTENT_LENGTH, CONTENT_TYPE, HeaderName};
use hyper::{HeaderMap, Method, StatusCode, Uri};
use service::counters::{Requests, count};
use service::read::run_long;
use service::{Caller, ReadLevel, Service, duration};
use tokio::runtime::Handle;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout};

use crate::ApiState;
use crate::connection_limits::Busy;
use crate::json::reader::{OVERHEAD_BYTES_MAX, count_items};
use crate::json::results::Style;
use crate::response::{self, ApiResponse};

#[cfg(test)]
mod tests {
    mod idempotency;
    mod incoming;
    mod params;
    mod pieces;
}

/// The error for a request whose body finds no room in memory.
const NO_ROOM: &str = "too many request bodies in memory; try again later";

/// Bytes of a body, with its overhead, that need no room: small requests go on while large ones take all of it.
const SMALL_BODY_BYTES: usize = 16 * 1024;

/// Bytes of a body that holds options and no statements.
const SHORT_BODY_BYTES_MAX: usize = 1 << 20;

/// Estimates the bytes that `json` counts with beyond its length once it is parsed. Most items are parameters, some are statements.
pub(crate) fn parsing_overhead(json: &[u8]) -> usize {
    const ESTIMATED_BYTES_MIN: usize = 1024;
    if json.len() < ESTIMATED_BYTES_MIN {
        return 0;
    }
    let item_bytes = 2 * Statement::PARAMETER_OVERHEAD_BYTES;
    count_items(json).saturating_mul(item_bytes).min(OVERHEAD_BYTES_MAX)
}

/// A request whose query string has been checked, and whose route was found.
pub struct ApiRequest {
    /// The API.
    pub state: Arc<ApiState>,
    /// The method.
    pub method: Method,
    /// Path and query string.
    pub uri: Uri,
    /// The headers.
    pub headers: HeaderMap,
    /// The query string.
    pub params: Params,
    /// The caller, the start of its request, and how long it waits.
    pub caller: Caller,
    /// The body; `None` once it was taken.
    pub body: Option<Box<Body>>,
    /// The part of the room for bodies that this body takes.
    pub room: Option<OwnedSemaphorePermit>,
}

impl ApiRequest {
    /// Returns the service that runs the operations of clients.
    pub fn service(&self) -> &Service {
        &self.state.service
    }

    /// Counts this request, in the `http` map of `/debug/vars`.
    pub fn count(&self, counter: impl FnOnce(&Requests) -> &AtomicU64) {
        count(counter(&self.service().counters().requests));
    }

    /// Returns path and query string, as they were received.
    pub fn target(&self) -> &str {
        self.uri.path_and_query().map_or("/", |target| target.as_str())
    }

    /// Reads the whole body.
    ///
    /// # Errors
    ///
    /// The answer, when it is too long or breaks off.
    pub async fn read_body(&mut self) -> Result<Bytes, ApiResponse> {
        self.read_body_within(self.state.options.body_bytes_max).await
    }

    /// Reads a body that holds options and no statements.
    ///
    /// # Errors
    ///
    /// See [`Self::read_body`].
    pub async fn read_short_body(&mut self) -> Result<Bytes, ApiResponse> {
        self.read_body_within(self.state.options.body_bytes_max.min(SHORT_BODY_BYTES_MAX))
            .await
    }

    async fn read_body_within(&mut self, most: usize) -> Result<Bytes, ApiResponse> {
        let Some(mut body) = self.body.take() else {
            return Ok(Bytes::new());
        };
        let mut first = Bytes::new();
        let mut more: Vec<u8> = Vec::new();
        while let Some(data) = body.next().await.map_err(response::body)? {
            if first.len() + more.len() + data.len() > most {
                let text = format!("request body is longer than {most} bytes");
                return Err(ApiResponse::failure(StatusCode::PAYLOAD_TOO_LARGE, text));
            }
            if !self.take_room(data.len(), first.len() + more.len()) {
                return Err(response::retry_later(NO_ROOM));
            }
            if first.is_empty() && more.is_empty() {
                // Most bodies are complete here, and are not copied.
                first = data;
                continue;
            }
            if more.is_empty() {
                more.reserve(self.length().unwrap_or(0).min(most));
                more.extend_from_slice(&std::mem::take(&mut first));
            }
            more.extend_from_slice(&data);
        }
        let body = if more.is_empty() { first } else { more.into() };
        let overhead = run_long(body.len() as u64 / 32, || parsing_overhead(&body));
        match overhead == 0 || self.take_room(overhead, body.len()) {
            true => Ok(body),
            false => Err(response::retry_later(NO_ROOM)),
        }
    }

    /// Takes room for `bytes` more of a body that has counted `before`. Returns false if the request must be refused.
    fn take_room(&mut self, bytes: usize, before: usize) -> bool {
        match (self.state.body_room(bytes), &mut self.room) {
            (Some(room), Some(held)) => held.merge(room),
            (Some(room), None) => self.room = Some(room),
            (None, _) => return before + bytes <= SMALL_BODY_BYTES,
        }
        true
    }

    /// Returns the length of the body that the client declares.
    pub fn length(&self) -> Option<usize> {
        self.header(CONTENT_LENGTH)?.parse().ok()
    }

    /// Returns a header's value, if it is text.
    pub fn header(&self, name: impl AsHeaderName) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// Checks whether the body is one SQL text.
    pub fn is_plain_text(&self) -> bool {
        self.header(CONTENT_TYPE)
            .is_some_and(|kind| kind.starts_with("text/plain"))
    }
}

/// Default time limit for anything that a request waits for.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Default time for which a linearizable read waits for the state machine.
const LINEARIZABLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time that a `linearizable_timeout` of 0 stands for.
const LINEARIZABLE_TIMEOUT_LEAST: Duration = Duration::from_secs(1);

/// A query string that is refused; its text is the answer's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// A `%` that is no escape.
    #[error("invalid URL escape \"{0}\"")]
    Escape(String),
    /// A `;`.
    #[error("invalid semicolon separator in query")]
    Semicolon,
    /// Strict freshness of nothing.
    #[error("freshness_strict requires freshness")]
    Strict,
    /// No Go duration.
    #[error("{0} is not a valid duration")]
    Duration(&'static str),
    /// No decimal integer.
    #[error("{0} is not a valid integer")]
    Integer(&'static str),
    /// An empty `q`.
    #[error("query parameter not set")]
    Query,
    /// Neither true nor false.
    #[error("{0} is not a valid boolean")]
    Boolean(&'static str),
    /// No read consistency. Another one instead might give less than the client asked for.
    #[error("level \"{0}\" is not known; there are none, weak, linearizable, strong and auto")]
    Level(String),
}

/// A query string: checked in the specification's order, and read by name.
#[derive(Clone, Debug, Default)]
pub struct Params {
    /// Keys and values in their order; the first of a key counts. Requests have one or two, so a search through the
    /// list is enough.
    values: Vec<(String, Vec<u8>)>,
}

impl Params {
    /// Reads and checks `query`, the raw text behind `?`.
    ///
    /// # Errors
    ///
    /// The first check that fails.
    pub fn parse(query: &str) -> Result<Self, Invalid> {
        let params = Self { values: pairs(query)? };
        params.check()?;
        Ok(params)
    }

    /// Checks whether a parameter is present, whatever its value.
    pub fn flag(&self, name: &str) -> bool {
        self.bytes(name).is_some()
    }

    /// Returns a value as text; bytes that are no UTF-8 become U+FFFD.
    pub fn text(&self, name: &str) -> Option<Cow<'_, str>> {
        self.bytes(name).map(String::from_utf8_lossy)
    }

    /// Returns the bytes of a value.
    pub fn bytes(&self, name: &str) -> Option<&[u8]> {
        let mut values = self.values.iter();
        values.find(|(key, _)| key == name).map(|(_, value)| value.as_slice())
    }

    /// Returns `timeout`.
    pub fn timeout(&self) -> Duration {
        self.duration("timeout").unwrap_or(TIMEOUT)
    }

    /// Returns `db_timeout`, if it limits anything.
    pub fn db_timeout(&self) -> Option<Duration> {
        self.duration("db_timeout").filter(|timeout| !timeout.is_zero())
    }

    /// Returns `linearizable_timeout`.
    pub fn linearizable_timeout(&self) -> Duration {
        match self.duration("linearizable_timeout") {
            None => LINEARIZABLE_TIMEOUT,
            Some(Duration::ZERO) => LINEARIZABLE_TIMEOUT_LEAST,
            Some(timeout) => timeout,
        }
    }

    /// Returns `freshness`, if it limits anything.
    pub fn freshness(&self) -> Option<Duration> {
        self.duration("freshness").filter(|freshness| !freshness.is_zero())
    }

    /// Returns `level`; weak when absent.
    pub fn level(&self) -> ReadLevel {
        self.known_level().unwrap_or(ReadLevel::Weak)
    }

    /// Returns `level`; `None` if it is unknown.
    fn known_level(&self) -> Option<ReadLevel> {
        const LEVELS: [(&str, ReadLevel); 6] = [
            ("", ReadLevel::Weak),
            ("none", ReadLevel::None),
            ("weak", ReadLevel::Weak),
            ("linearizable", ReadLevel::Linearizable),
            ("strong", ReadLevel::Strong),
            ("auto", ReadLevel::Auto),
        ];
        let asked = self.bytes("level").unwrap_or_default();
        let known = LEVELS
            .iter()
            .find(|(name, _)| asked.eq_ignore_ascii_case(name.as_bytes()));
        known.map(|(_, level)| *level)
    }

    /// Returns `min_index`; 0 when absent.
    pub fn min_index(&self) -> u64 {
        self.text("min_index").and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    /// Returns `index`; `None` when absent or no number.
    pub fn index(&self) -> Option<u64> {
        self.text("index").and_then(|text| text.parse().ok())
    }

    /// Returns the value of `atomic`, which is true when present without one.
    pub fn atomic(&self) -> Option<bool> {
        self.text("atomic").and_then(|text| boolean(&text))
    }

    /// Returns `trailing_logs`; `None`, the node's default, for 0 and less.
    pub fn trailing_logs(&self) -> Option<u64> {
        let text = self.text("trailing_logs")?;
        text.parse::<i64>()
            .ok()
            .and_then(|count| u64::try_from(count).ok())
            .filter(|count| *count > 0)
    }

    /// Returns the format that the answer is to have.
    pub fn style(&self) -> Style {
        Style {
            pretty: self.flag("pretty"),
            timings: self.flag("timings"),
            associative: self.flag("associative"),
            blob_array: self.flag("blob_array"),
            qualify_columns: self.flag("qualify_columns"),
            raft_index: self.flag("raft_index"),
            stored_dates: self.flag("stored_dates"),
        }
    }

    fn duration(&self, name: &str) -> Option<Duration> {
        self.text(name).and_then(|text| duration::parse(&text))
    }

    fn check(&self) -> Result<(), Invalid> {
        if self.flag("freshness_strict") && !self.flag("freshness") {
            return Err(Invalid::Strict);
        }
        for name in ["timeout", "freshness", "db_timeout", "linearizable_timeout"] {
            if self.text(name).is_some_and(|text| duration::parse_ns(&text).is_none()) {
                return Err(Invalid::Duration(name));
            }
        }
        for name in ["retries", "trailing_logs"] {
            if self.text(name).is_some_and(|text| text.parse::<i64>().is_err()) {
                return Err(Invalid::Integer(name));
            }
        }
        if self.bytes("q").is_some_and(<[u8]>::is_empty) {
            return Err(Invalid::Query);
        }
        if self.text("min_index").is_some_and(|text| text.parse::<u64>().is_err()) {
            return Err(Invalid::Integer("min_index"));
        }
        if self.text("atomic").is_some_and(|text| boolean(&text).is_none()) {
            return Err(Invalid::Boolean("atomic"));
        }
        if self.known_level().is_none() {
            return Err(Invalid::Level(self.text("level").unwrap_or_default().into_owned()));
        }
        Ok(())
    }
}

fn boolean(text: &str) -> Option<bool> {
    match text {
        "" | "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// Splits a query string into keys and values, decoded.
fn pairs(query: &str) -> Result<Vec<(String, Vec<u8>)>, Invalid> {
    let mut values = Vec::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        if pair.contains(';') {
            return Err(Invalid::Semicolon);
        }
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        let key = String::from_utf8_lossy(&unescape(key)?).into_owned();
        let value = unescape(value)?;
        values.push((key, value));
    }
    Ok(values)
}

/// Decodes `%XX` and `+`, as in HTML forms.
fn unescape(text: &str) -> Result<Vec<u8>, Invalid> {
    let bytes = text.as_bytes();
    let mut out = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        at += 1;
        out.push(match byte {
            b'+' => b' ',
            b'%' => {
                let escape = bytes.get(at..at + 2).and_then(hex).ok_or_else(|| {
                    let end = bytes.len().min(at + 2);
                    Invalid::Escape(String::from_utf8_lossy(&bytes[at - 1..end]).into_owned())
                })?;
                at += 2;
                escape
            }
            byte => *byte,
        });
    }
    Ok(out)
}

fn hex(pair: &[u8]) -> Option<u8> {
    let digit = |byte: u8| char::from(byte).to_digit(16);
    let value = digit(pair[0])? << 4 | digit(pair[1])?;
    u8::try_from(value).ok()
}

/// Bytes that a client must send within `-http-stall-timeout`, unless the request ends before. With the default of 30 s that is a
/// fortieth of the slowest mobile network.
pub const PROGRESS_BYTES: usize = 4 * 1024;

/// Bytes that are read of the rest of a body; beyond them a new connection is cheaper. Go's server, which clients of
/// this API are used to, reads as much.
const LEFT_BYTES_MAX: usize = 256 * 1024;

/// Maximum time for reading the rest of a body.
const LEFT_TIME_MAX: Duration = Duration::from_secs(5);

/// A body that did not come whole.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The connection broke, or the body is not framed as announced.
    #[error("read body: {0}")]
    Broken(#[from] hyper::Error),
    /// The client sends too slowly, or no more.
    #[error("read body: fewer than {PROGRESS_BYTES} bytes came within {0:?}; to wait longer, set -http-stall-timeout")]
    Stalled(Duration),
}

/// The body of a request, which its endpoint may leave unread.
///
/// If a server answers and closes while its client still sends, the client does not get the answer, but a broken
/// connection. So the rest of a short body is read and dropped, and the connection goes on to the next request; a long one
/// ends it.
///
/// A body may take as long as it likes while it makes progress: a gigabyte over a thin line is fine, a body that never ends
/// is not.
pub struct Body {
    /// `None` once it has ended.
    incoming: Option<Incoming>,
    progress: Progress,
    busy: Busy,
}

/// The time that a client has left to send more.
struct Progress {
    stall_max: Duration,
    /// Time spent waiting for the client, and bytes that came, since it last made progress.
    waited: Duration,
    bytes: usize,
}

impl Progress {
    fn time_left(&self) -> Duration {
        self.stall_max.saturating_sub(self.waited)
    }

    fn advance(&mut self, bytes: usize, waited: Duration) {
        self.bytes += bytes;
        self.waited += waited;
        if self.bytes >= PROGRESS_BYTES {
            (self.bytes, self.waited) = (0, Duration::ZERO);
        }
    }
}

impl Body {
    /// Returns the body, if there is one. It keeps the connection `busy`, and a client may not stall for longer than
    /// `stall_max`. Boxed to keep requests small.
    pub fn of(incoming: Incoming, stall_max: Duration, busy: &Busy) -> Option<Box<Self>> {
        let progress = Progress {
            stall_max,
            waited: Duration::ZERO,
            bytes: 0,
        };
        (!incoming.is_end_stream()).then(|| {
            Box::new(Self {
                incoming: Some(incoming),
                progress,
                busy: busy.clone(),
            })
        })
    }

    /// Returns the next bytes; `None` at the end.
    ///
    /// # Errors
    ///
    /// [`BodyError`]; no bytes follow.
    pub async fn next(&mut self) -> Result<Option<Bytes>, BodyError> {
        while let Some(incoming) = &mut self.incoming {
            let began = Instant::now();
            let Ok(frame) = timeout(self.progress.time_left(), incoming.frame()).await else {
                self.incoming = None;
                return Err(BodyError::Stalled(self.progress.stall_max));
            };
            match frame {
                // Trailers mean nothing here.
                Some(Ok(frame)) => {
                    if let Ok(data) = frame.into_data() {
                        self.progress.advance(data.len(), began.elapsed());
                        return Ok(Some(data));
                    }
                }
                Some(Err(error)) => {
                    self.incoming = None;
                    return Err(error.into());
                }
                None => self.incoming = None,
            }
        }
        Ok(None)
    }
}

impl Drop for Body {
    fn drop(&mut self) {
        let left = self.incoming.take().filter(|incoming| !incoming.is_end_stream());
        // Without a runtime the process ends.
        if let (Some(incoming), Ok(runtime)) = (left, Handle::try_current()) {
            runtime.spawn(timeout(LEFT_TIME_MAX, forget(incoming, self.busy.clone())));
        }
    }
}

async fn forget(mut incoming: Incoming, _busy: Busy) {
    let mut bytes = 0;
    while bytes <= LEFT_BYTES_MAX
        && let Some(Ok(frame)) = incoming.frame().await
    {
        bytes += frame.data_ref().map_or(0, Bytes::len);
    }
}

/// The header that makes a retry harmless.
static KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// The header that says which log index its client knew when it first sent the write.
static SINCE: HeaderName = HeaderName::from_static("x-quorlite-key-since");

/// The longest key, in bytes.
const KEY_BYTES_MAX: usize = 255;

/// 2016 in milliseconds since 1970 UTC: ULIDs are younger, so an earlier value is no time.
const TIME_MIN_MS: u64 = 1_451_606_400_000;

/// The error for a time without a key.
const NO_KEY: &str = "X-Quorlite-Key-Since says when a write with an Idempotency-Key was first sent, and there is none";

/// The error for a time that is no log index.
const NO_INDEX: &str = "X-Quorlite-Key-Since must be a log index, as X-Quorlite-Index answers it";

/// Reads the idempotency key of a write, for a body with this hash, and the time when the write was first sent, if the
/// client says so.
///
/// The time stands in the header `X-Quorlite-Key-Since`, as a log index, or in the key itself, if that is a UUID of version
/// 7 or a ULID. Both begin with 48 bits: milliseconds since 1970 UTC.
///
/// # Errors
///
/// The answer, when a header makes no sense.
pub fn client_key(headers: &HeaderMap, body_hash: impl FnOnce() -> u64) -> Result<Option<Key>, Box<ApiResponse>> {
    let refuse = |text: &str| Err(Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, text)));
    let since = headers.get(&SINCE).map(|value| value.to_str().unwrap_or_default());
    let Some(value) = headers.get(&KEY) else {
        return if since.is_some() { refuse(NO_KEY) } else { Ok(None) };
    };
    let key = value.to_str().unwrap_or_default();
    if key.is_empty() || key.len() > KEY_BYTES_MAX {
        return refuse(&format!(
            "Idempotency-Key must be 1 to {KEY_BYTES_MAX} visible ASCII characters"
        ));
    }
    let Ok(since_index) = since.map_or(Ok(0), str::parse::<u64>) else {
        return refuse(NO_INDEX);
    };
    let origin = KeyOrigin::Client(ClientKey {
        key: key.to_owned(),
        body_hash: body_hash(),
        since_index,
        sent_us: time_ms(key).map_or(0, |ms| ms as i64 * 1000),
        ..ClientKey::default()
    });
    Ok(Some(Key { origin: Some(origin) }))
}

/// Returns the time in a key, if it is a UUID of version 7 or a ULID.
fn time_ms(key: &str) -> Option<u64> {
    uuid_ms(key).or_else(|| ulid_ms(key)).filter(|ms| *ms >= TIME_MIN_MS)
}

/// Reads the time of a UUID such as `01890a5d-ac96-774b-bcce-b302099a8057`; without its dashes it might as well be a
/// hash.
fn uuid_ms(key: &str) -> Option<u64> {
    let parts: Vec<&str> = key.split('-').collect();
    let is_hex = key.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit());
    if !is_hex || parts.iter().map(|part| part.len()).ne([8, 4, 4, 4, 12]) {
        return None;
    }
    let is_version_7 = parts[2].starts_with('7') && parts[3].starts_with(['8', '9', 'a', 'b', 'A', 'B']);
    let time = is_version_7.then(|| [parts[0], parts[1]].concat())?;
    u64::from_str_radix(&time, 16).ok()
}

/// Reads the time of a ULID such as `01ARZ3NDEKTSV4RRFFQ69G5FAV`: 26 letters and digits of Crockford's base 32, ten of
/// them the time. Digits alone are a number.
fn ulid_ms(key: &str) -> Option<u64> {
    const DIGITS: &[u8] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
    if key.len() != 26 || key.as_bytes()[0] > b'7' || key.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digit = |byte: u8| DIGITS.iter().position(|known| *known == byte.to_ascii_uppercase());
    let digits: Vec<u64> = key
        .bytes()
        .map(|byte| digit(byte).map(|digit| digit as u64))
        .collect::<Option<_>>()?;
    Some(digits[..10].iter().fold(0, |ms, digit| ms << 5 | digit))
}

/// Bytes of one piece: a log entry that is flushed in about the time of a small one, so that other writes hardly wait.
pub const PIECE_BYTES: usize = 128 * 1024;

/// A body, cut into pieces of one size.
pub struct Pieces {
    body: Option<Box<Body>>,
    buffer: BytesMut,
}

impl Pieces {
    /// Cuts `body`.
    pub fn new(body: Option<Box<Body>>) -> Self {
        Self {
            body,
            buffer: BytesMut::new(),
        }
    }

    /// Returns the next piece; the last one may be shorter.
    ///
    /// # Errors
    ///
    /// The answer, when the body breaks off.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Box<ApiResponse>> {
        while self.buffer.len() < PIECE_BYTES {
            let Some(body) = &mut self.body else { break };
            match body.next().await {
                Ok(Some(data)) => self.buffer.extend_from_slice(&data),
                Ok(None) => self.body = None,
                Err(error) => return Err(Box::new(response::body(error))),
            }
        }
        let length = self.buffer.len().min(PIECE_BYTES);
        Ok((length > 0).then(|| self.buffer.split_to(length).freeze()))
    }

    /// Reads the rest and drops it: a client that still sends when its connection ends does not get the answer.
    pub async fn drain(&mut self) {
        self.buffer.clear();
        if let Some(mut body) = self.body.take() {
            while let Ok(Some(_)) = body.next().await {}
        }
    }
}

/// Checks whether a text that comes in pieces is UTF-8.
#[derive(Default)]
pub struct Utf8 {
    /// A character that the last piece ended within.
    begun: Vec<u8>,
    /// Number of line breaks so far.
    breaks: usize,
}

impl Utf8 {
    /// Checks the next piece; false once the text is no UTF-8.
    pub fn takes(&mut self, piece: &[u8]) -> bool {
        let mut rest = piece;
        while !self.begun.is_empty() {
            let Some((next, behind)) = rest.split_first() else {
                return true;
            };
            self.begun.push(*next);
            rest = behind;
            match str::from_utf8(&self.begun) {
                Ok(_) => self.begun.clear(),
                Err(error) if error.error_len().is_none() => {}
                Err(_) => return false,
            }
        }
        let valid = str::from_utf8(rest).map_or_else(|error| error.valid_up_to(), str::len);
        self.breaks += rest[..valid].iter().filter(|byte| **byte == b'\n').count();
        match str::from_utf8(&rest[valid..]) {
            Ok(_) => true,
            Err(error) if error.error_len().is_none() => {
                self.begun.extend_from_slice(&rest[valid..]);
                true
            }
            Err(_) => false,
        }
    }

    /// Returns the number of the current line, from 1.
    pub fn line(&self) -> usize {
        self.breaks + 1
    }

    /// Checks whether the text may end here.
    pub fn is_whole(&self) -> bool {
        self.begun.is_empty()
    }
}
