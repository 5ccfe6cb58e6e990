//! Converts the rows of a forwarded read from the inter-node format to the client's format.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use protocol::rows::{ReadEnd, ReplayProgress, replay_resumable};

use crate::body::{BodyStream, ReadResults, ResponseBody, TruncatedBody};
use crate::error::{Error, FailureKind};
use crate::read::encoder::{MeteredEncoder, ResultEncoder, result_too_large_error, run_cpu_bound};

/// Converts `rows`, which the leader sent for a forwarded read, to the client's format with `encoder`. The rows are
/// converted only as fast as the client consumes them. `bytes_max` limits the size of the response, and 0 means no
/// limit. Returns as soon as the response is complete or its first chunk is full, so nothing has been sent to the
/// client if this function fails.
///
/// Chunks end at the same rows as they would for a local read, so the response is identical to a local read's response,
/// byte for byte.
pub(crate) async fn render<E: ResultEncoder>(
    rows: ReadResults,
    encoder: E,
    bytes_max: u64,
) -> Result<ReadResults, Error> {
    let index = rows.index;
    let (unread, rows) = match rows.body {
        ResponseBody::Complete(rows) => (rows, None),
        ResponseBody::Stream(chunks) => (Bytes::new(), Some(chunks)),
    };
    let mut renderer = RemoteRowRenderer {
        unread,
        rows,
        sink: Some(MeteredEncoder::new(encoder)),
        truncation: None,
        bytes: 0,
        bytes_max,
    };
    let first = renderer.next_chunk().await?.unwrap_or_default();
    if renderer.sink.is_none() {
        let body = ResponseBody::Complete(first);
        return Ok(ReadResults { body, index });
    }
    let rest = stream::unfold(Some(renderer), async |renderer| {
        let mut renderer = renderer?;
        match renderer.next_chunk().await {
            Ok(chunk) => Some((Ok(chunk?), Some(renderer))),
            Err(error) => Some((
                Err(renderer.truncation.unwrap_or_else(|| TruncatedBody(error.to_string()))),
                None,
            )),
        }
    });
    let body = ResponseBody::Stream(Box::pin(stream::iter([Ok(first)]).chain(rest)));
    Ok(ReadResults { body, index })
}

/// Converts the rows received from the leader into the client's format, one chunk at a time.
struct RemoteRowRenderer<E> {
    /// Rows received but not yet converted. They can expand to many chunks, because the client's format may repeat the
    /// column names in every row.
    unread: Bytes,
    rows: Option<BodyStream>,
    /// The sink that encodes the rows for the client, or `None` once all rows have been converted.
    sink: Option<MeteredEncoder<E>>,
    /// The error with which `rows` has ended. It is passed on unchanged.
    truncation: Option<TruncatedBody>,
    /// Total size of the chunks produced so far.
    bytes: u64,
    bytes_max: u64,
}

impl<E: ResultEncoder> RemoteRowRenderer<E> {
    /// Returns the next chunk; `None` at the end.
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, Error> {
        let Some(mut sink) = self.sink.take() else {
            return Ok(None);
        };
        let chunk = loop {
            if sink.encoder.has_full_chunk() {
                break self.sink.insert(sink).encoder.take();
            }
            let mut rest = &self.unread[..];
            // Report an eighth of the real input size to `run_cpu_bound`, so that input chunks of normal size are
            // converted inline. The reported size exceeds `INLINE_BYTES_MAX` only for unusually large input, such as a
            // chunk that contains a large row.
            let replayed = run_cpu_bound(rest.len() as u64 / 8, || replay_resumable(&mut rest, &mut sink));
            match replayed.map_err(|error| Error::new(FailureKind::Failed, error.to_string()))? {
                ReplayProgress::More => {
                    // Free the consumed rows before waiting for more.
                    self.unread = Bytes::new();
                    self.unread = self.receive_rows().await?;
                }
                ReplayProgress::Stopped if sink.encoder.has_full_chunk() => {
                    // Keep only the rows that have not been converted yet. If there are none, this frees the underlying
                    // buffer.
                    self.unread = self.unread.slice_ref(rest);
                }
                // The encoder stopped the conversion, e.g. because it could not encode a value. `finish` returns the
                // encoder's error.
                ReplayProgress::Stopped => break sink.encoder.finish(ReadEnd::default())?,
                ReplayProgress::Ended(end) => break sink.encoder.finish(end)?,
            }
        };
        self.bytes += chunk.len() as u64;
        let large_rows_bytes = self.sink.as_ref().map_or(0, |sink| sink.large_rows_bytes);
        if self.bytes_max > 0 && self.bytes.max(large_rows_bytes) > self.bytes_max {
            return Err(result_too_large_error(self.bytes_max));
        }
        Ok(Some(chunk))
    }

    /// Waits for the next rows from the leader.
    async fn receive_rows(&mut self) -> Result<Bytes, Error> {
        let rows = match &mut self.rows {
            Some(rows) => rows.next().await,
            None => None,
        };
        let rows =
            rows.ok_or_else(|| Error::new(FailureKind::Failed, "response from the leader ended unexpectedly"))?;
        // This node is low on memory or has lost its connection to the leader. A read can always be retried.
        rows.map_err(|error| Error::new(FailureKind::Busy, self.truncation.insert(error).to_string()))
    }
}
