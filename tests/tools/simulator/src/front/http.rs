//! A minimal HTTP client for in-memory streams. It sends one request per connection.

use checkers::json::Envelope;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::Frontend;

/// Buffer size of a connection, per direction.
pub const BUFFER_BYTES: usize = 64 * 1024;

/// An HTTP POST request.
#[derive(Debug, Clone, Copy)]
pub struct HttpRequest<'r> {
    /// The URL path, including the query string.
    pub path: &'r str,
    /// The idempotency key.
    pub key: Option<HttpKey<'r>>,
    /// The JSON body.
    pub body: &'r str,
}

/// The idempotency key of a request.
#[derive(Debug, Clone, Copy)]
pub struct HttpKey<'r> {
    /// The key itself.
    pub text: &'r str,
    /// Whether to mark the request as a resend, because an earlier attempt may have taken effect.
    pub is_resend: bool,
}

/// A complete HTTP response.
#[derive(Debug)]
pub struct HttpResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The Raft log index from the `X-Quorlite-Index` header, if present.
    pub index: Option<u64>,
    /// The node that executed the request.
    pub served_by: String,
    /// The body.
    pub body: Vec<u8>,
}

impl HttpResponse {
    /// Parses the body as the API's JSON envelope.
    pub fn envelope(&self) -> Option<Envelope> {
        Envelope::parse(&self.body)
    }
}

/// Posts a request to the API behind `front`. Returns `None` if the response is missing or incomplete.
pub async fn post(front: &Frontend, request: HttpRequest<'_>) -> Option<HttpResponse> {
    let mut stream = front.connect();
    let HttpRequest { path, key, body } = request;
    let key = key.map_or(String::new(), |HttpKey { text, is_resend }| {
        let attempt = if is_resend {
            "X-Quorlite-Attempt: resend\r\n"
        } else {
            ""
        };
        format!("Idempotency-Key: {text}\r\n{attempt}")
    });
    let length = body.len();
    let head =
        format!("POST {path} HTTP/1.1\r\nHost: api\r\nConnection: close\r\n{key}Content-Length: {length}\r\n\r\n");
    stream.write_all(head.as_bytes()).await.ok()?;
    stream.write_all(body.as_bytes()).await.ok()?;
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).await.ok()?;
    parse_response(&bytes)
}

fn parse_response(bytes: &[u8]) -> Option<HttpResponse> {
    let end = bytes.windows(4).position(|window| window == b"\r\n\r\n")?;
    let (head, body) = (str::from_utf8(&bytes[..end]).ok()?, &bytes[end + 4..]);
    let mut lines = head.split("\r\n");
    let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
    let headers: Vec<(&str, &str)> = lines.filter_map(|line| line.split_once(": ")).collect();
    let header = |wanted: &str| {
        let mut headers = headers.iter();
        headers.find_map(|(name, value)| name.eq_ignore_ascii_case(wanted).then_some(*value))
    };
    let body = match header("content-length") {
        Some(length) => body.get(..length.parse().ok()?)?.to_vec(),
        None => decode_chunked(body)?,
    };
    Some(HttpResponse {
        status,
        index: header("x-quorlite-index").and_then(|index| index.parse().ok()),
        served_by: header("x-rqlite-served-by").unwrap_or_default().to_owned(),
        body,
    })
}

/// Decodes a chunked body. Returns `None` if the final chunk is missing.
fn decode_chunked(mut bytes: &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let line = bytes.windows(2).position(|window| window == b"\r\n")?;
        let length = usize::from_str_radix(str::from_utf8(&bytes[..line]).ok()?, 16).ok()?;
        if length == 0 {
            return Some(body);
        }
        let chunk = &bytes[line + 2..];
        body.extend_from_slice(chunk.get(..length)?);
        bytes = chunk.get(length + 2..)?;
    }
}

#[cfg(test)]
mod tests;
