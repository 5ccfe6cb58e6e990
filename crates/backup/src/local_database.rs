//! This node's database as the source of scheduled backups and base backups: its size, whether it is corrupt, and the
//! stream that copies it.

use std::path::PathBuf;

use futures_util::{StreamExt, stream};
use service::{BodyStream, CancelOnDrop, ResponseBody, TruncatedBody};
use sqlite::QueryCancelToken;
use store::Node;
use tokio::sync::watch;

/// Name prefix of the temporary directories that are created next to a node's databases. The node deletes any leftover
/// directories with this prefix at its next startup.
pub(crate) const SCRATCH_PREFIX: &str = "scratch-";

/// Returns the size of the database file, as an estimate of the size of a backup.
pub(crate) fn database_bytes(node: &Node) -> u64 {
    std::fs::metadata(node.status().database).map_or(0, |metadata| metadata.len())
}

/// Returns whether the latest verification found corruption in this node's database.
pub(crate) fn is_database_corrupt(node: &Node) -> bool {
    node.status().health.corruption.is_some()
}

/// Returns whether automatic backups are enabled for the cluster.
pub(crate) async fn auto_backups_enabled(node: &Node) -> Result<bool, store::Error> {
    let settings = node.writer().cluster_settings().await?;
    Ok(settings.is_none_or(|settings| !settings.auto_backups_off))
}

/// Runs the checks that precede a load on the SQLite file at `path`. Dropping the future cancels them.
pub(crate) async fn validate_database_file(node: &Node, path: PathBuf) -> Result<(), store::Error> {
    let cancel = CancelOnDrop(QueryCancelToken::new());
    node.loader().validate_database_file(path, cancel.0.clone()).await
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
