//! Encodes and parses HTTP/1.1 messages for tests, on any byte stream.
//!
//! An HTTP client library manages connections, retries requests and normalizes them. Many tests need to control exactly
//! those things. For example, a test sends all but the last byte of a request, or disconnects before the response, or
//! must know whether a failed request was ever sent. Fake servers likewise truncate and drop their responses.
//!
//! ```text
//! let response = Request::post("/db/execute", body).with_header("Idempotency-Key", "k").send(address)?;
//!
//! let request = Request::post("/db/load", body).encode();
//! socket.write_all(&request[..request.len() - 1])?;
//! assert_eq!(Response::read_head(&mut socket)?.status, 408);
//! ```
//!
//! No function reads past the end of a message, so a connection can be reused or upgraded afterward. A truncated
//! message is always an error.

mod body;
mod head;
mod request;
mod response;

pub use body::BodyReader;
pub use head::Headers;
pub use request::Request;
pub use response::Response;

#[cfg(test)]
mod tests;
