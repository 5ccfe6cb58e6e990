//! This node's database as the source of scheduled backups and base backups: its size, whether it is corrupt, and the
//! stream that copies it.

use futures_util::{StreamExt, stream};
use service::BodyStream;
use service::{ResponseBody, Service, TruncatedBody};
use tokio::sync::watch;

/// Name prefix of the temporary directories that are created next to a node's databases. The node deletes any leftover
/// directories with this prefix at its next startup.
pub(crate) const SCRATCH_PREFIX: &str = "scratch-";

/// Returns the size of the database file, as an estimate of the size of a backup.
pub(crate) fn database_bytes(service: &Service) -> u64 {
    let path = service.status().map(|status| status.database);
    let metadata = path.ok().and_then(|path| std::fs::metadata(path).ok());
    metadata.map_or(0, |metadata| metadata.len())
}

/// Returns whether the latest verification found corruption in this node's database.
pub(crate) fn is_database_corrupt(service: &Service) -> bool {
    service.status().is_ok_and(|status| status.health.corruption.is_some())
}

/// Converts `body` to a stream that returns an error as soon as the sender of `stop` is dropped, which aborts the
/// upload.
pub(crate) fn abort_on_stop(stop: watch::Receiver<()>, body: ResponseBody) -> BodyStream {
    let body: BodyStream = match body {
        ResponseBody::Complete(bytes) => Box::pin(stream::iter([Ok(bytes)])),
        ResponseBody::Stream(chunks) => chunks,
    };
    Box::pin(stream::unfold(Some((body, stop)), |state| async move {
        let (mut body, mut stop) = state?;
        tokio::select! {
            biased;
            _ = stop.changed() => Some((Err(TruncatedBody("node is shutting down".to_owned())), None)),
            chunk = body.next() => chunk.map(|chunk| (chunk, Some((body, stop)))),
        }
    }))
}
