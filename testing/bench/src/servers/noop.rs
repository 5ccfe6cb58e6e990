//! The HTTP baseline, which reads each request and returns a constant response.

use bytes::Bytes;

use super::{Handler, serve};

/// A response that is valid for both a queued write and a single-row insert.
const RESPONSE: &[u8] = br#"{"results":[{"last_insert_id":1,"rows_affected":1}],"sequence_number":1}"#;

struct NoopHandler;

impl Handler for NoopHandler {
    async fn handle(&self, _path: &str, _body: Bytes) -> anyhow::Result<Bytes> {
        Ok(Bytes::from_static(RESPONSE))
    }
}

/// Serves requests until the process exits.
pub fn run() -> anyhow::Result<()> {
    serve(|| Ok(NoopHandler))
}
