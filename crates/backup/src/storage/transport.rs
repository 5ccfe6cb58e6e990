//! Sends the HTTP requests of all buckets, with the same timeouts and retries.
//!
//! A timeout measures the absence of progress. The timeouts of `reqwest` cannot do that for an upload, because they run
//! from the start of the request until its response, however steadily a slow link sends the body.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use common::{Backoff, duration};
use futures_util::{Stream, StreamExt, TryFutureExt, TryStreamExt, stream};
use http::header::CONTENT_LENGTH;
use http_body_util::{BodyExt, StreamBody};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions, RetryConfig};
use parking_lot::Mutex;
use tokio::time::Instant;

/// How long a request is retried while the service throttles it, or reports an internal error.
pub(crate) const RETRY_DURATION: Duration = Duration::from_secs(30);

/// Maximum number of retries of a request that has received no response. Backups and automatic restores then start over.
pub(super) const REQUEST_RETRIES_MAX: usize = 3;

/// The error codes with which AWS reports a transient failure under status 400, e.g. for a throttled KMS key or role.
///
/// Source: <https://docs.aws.amazon.com/sdkref/latest/guide/feature-retry-behavior.html>.
const TRANSIENT_CODES: [&str; 3] = [
    "ThrottlingException</Code>",
    "Throttling</Code>",
    "RequestTimeout</Code>",
];

const RETRY_DELAY_MIN: Duration = Duration::from_millis(100);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(3);

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The size of the pieces in which a request's body is sent, each of which counts as progress.
const PIECE_BYTES: usize = 64 * 1024;

/// Creates the HTTP clients of one bucket and of its credential provider.
#[derive(Clone, Debug)]
pub(super) struct Transport {
    /// How long a request may go without progress.
    pub timeout: Duration,
    /// Whether the service has ever throttled a request, or reported an internal error.
    pub was_throttled: Arc<AtomicBool>,
}

impl HttpConnector for Transport {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // `object_store` shortens this timeout for an instance's metadata service, which may not exist.
        let connect_timeout = options.get_config_value(&ClientConfigKey::ConnectTimeout);
        let connect_timeout = connect_timeout.and_then(|text| duration::parse(&text));
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp);
        let client = reqwest::Client::builder()
            .user_agent(concat!("quorlite/", env!("CARGO_PKG_VERSION")))
            .http1_only()
            .https_only(allows_http.is_some_and(|text| text == "false"))
            .connect_timeout(connect_timeout.unwrap_or(CONNECT_TIMEOUT))
            .build();
        let client = client.map_err(|error| object_store::Error::Generic {
            store: "HTTP",
            source: error.into(),
        })?;
        let transport = self.clone();
        Ok(HttpClient::new(Sender { client, transport }))
    }
}

pub(super) fn client_options() -> ClientOptions {
    ClientOptions::new()
        .with_allow_http(true)
        .with_connect_timeout(CONNECT_TIMEOUT)
}

/// Leaves `object_store` to retry only the failures that it finds in the body of a response.
pub(super) fn retry_config() -> RetryConfig {
    RetryConfig {
        max_retries: REQUEST_RETRIES_MAX,
        retry_timeout: RETRY_DURATION,
        ..RetryConfig::default()
    }
}

#[derive(Debug)]
struct Sender {
    client: reqwest::Client,
    transport: Transport,
}

#[async_trait]
impl HttpService for Sender {
    /// Sends `request`, which must be idempotent, and retries transient failures.
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut backoff = Backoff::new(RETRY_DELAY_MIN, RETRY_DELAY_MAX);
        let mut retries = 0;
        let mut throttled_since = None;
        loop {
            match self.send(request.clone()).and_then(classify_response).await {
                Ok(Outcome::Throttled(response)) => {
                    self.transport.was_throttled.store(true, Relaxed);
                    if throttled_since.get_or_insert_with(Instant::now).elapsed() >= RETRY_DURATION {
                        return Ok(response);
                    }
                }
                Ok(Outcome::Final(response)) => return Ok(response),
                Err(_) if retries < REQUEST_RETRIES_MAX => retries += 1,
                Err(error) => return Err(error),
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }
}

impl Sender {
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let timeout = self.transport.timeout;
        let started = Instant::now();
        let sending_time = Arc::new(Mutex::new(Duration::ZERO));
        let (mut head, body) = request.into_parts();
        let length = body.content_length();
        if length > 0 {
            head.headers.insert(CONTENT_LENGTH, length.into());
        }
        let mut request = self
            .client
            .request(head.method, head.uri.to_string())
            .headers(head.headers);
        if length > 0 {
            let sending_time = Arc::clone(&sending_time);
            let pieces = body.into_data_stream().map_ok(split_into_pieces).try_flatten();
            let pieces = pieces.inspect(move |_| *sending_time.lock() = started.elapsed());
            request = request.body(reqwest::Body::wrap_stream(pieces));
        }
        let mut responding = std::pin::pin!(request.send());
        // The last pieces wait in the socket's buffer, where their progress is invisible. They get as much time again as
        // the earlier pieces have taken.
        let time_left = || {
            timeout
                .saturating_add(*sending_time.lock() * 2)
                .saturating_sub(started.elapsed())
        };
        let response = loop {
            match tokio::time::timeout(time_left(), &mut responding).await {
                Ok(response) => break response.map_err(|error| http_error(error.without_url()))?,
                Err(_) if time_left().is_zero() => return Err(timeout_error(timeout)),
                Err(_) => {}
            }
        };
        Ok(http::Response::from(response).map(|body| add_read_timeout(body, timeout)))
    }
}

enum Outcome {
    Final(HttpResponse),
    /// The service is overloaded, or reports an internal error.
    Throttled(HttpResponse),
}

async fn classify_response(response: HttpResponse) -> Result<Outcome, HttpError> {
    match response.status().as_u16() {
        408 | 429 | 500 | 502.. => Ok(Outcome::Throttled(response)),
        400 => {
            let (head, body) = response.into_parts();
            let body = body.bytes().await?;
            let text = String::from_utf8_lossy(&body);
            let is_throttled = TRANSIENT_CODES.iter().any(|code| text.contains(code));
            let response = HttpResponse::from_parts(head, body.into());
            Ok(if is_throttled {
                Outcome::Throttled(response)
            } else {
                Outcome::Final(response)
            })
        }
        _ => Ok(Outcome::Final(response)),
    }
}

fn split_into_pieces(bytes: Bytes) -> impl Stream<Item = Result<Bytes, HttpError>> {
    let starts = (0..bytes.len()).step_by(PIECE_BYTES);
    stream::iter(starts.map(move |start| Ok(bytes.slice(start..bytes.len().min(start + PIECE_BYTES)))))
}

fn add_read_timeout(body: reqwest::Body, timeout: Duration) -> HttpResponseBody {
    let frames = stream::try_unfold(body, move |mut body| async move {
        let frame = tokio::time::timeout(timeout, body.frame()).await;
        let frame = frame
            .map_err(|_| timeout_error(timeout))?
            .transpose()
            .map_err(http_error)?;
        Ok(frame.map(|frame| (frame, body)))
    });
    HttpResponseBody::new(StreamBody::new(frames))
}

fn timeout_error(timeout: Duration) -> HttpError {
    http_error(format!(
        "timed out after {} without progress",
        duration::format_duration(timeout)
    ))
}

/// Returns an error of a kind that `object_store` does not retry again.
fn http_error(error: impl Into<Box<dyn Error + Send + Sync>>) -> HttpError {
    HttpError::new_boxed(HttpErrorKind::Unknown, error.into())
}
