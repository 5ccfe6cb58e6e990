//! Stops a node once [`log::check`](crate::raft::log::check) or the [`evidence`](crate::raft::log::evidence) shows that
//! the node or its leader has lost entries.

use std::io;
use std::sync::Arc;

use crate::raft::log::check::LogLoss;
use crate::raft::node::RaftNode;
use crate::raft::terms::TermStart;
use crate::state::StopCause;

/// Stops the node unless a leader's `history` contains the entries that are committed on this node.
///
/// # Errors
///
/// Returns the reason for stopping. The leader's entries or database must then not be used.
pub(super) async fn check_history(node: &Arc<RaftNode>, history: &[TermStart]) -> io::Result<()> {
    match node.evidence.accept_history(history) {
        Ok(()) => Ok(()),
        Err(loss) => Err(stop_node(node, loss).await),
    }
}

/// Stops the node because of `loss`, and returns the error for the request that revealed it.
///
/// Raft is shut down before the reason is reported, so that a node that lost entries cannot help elect a leader that is
/// missing them.
pub(super) async fn stop_node(node: &Arc<RaftNode>, loss: LogLoss) -> io::Error {
    let cause = match loss {
        LogLoss::Local(message) => StopCause::Failure(message),
        LogLoss::Leader(conflict) => {
            let cluster_id = node.membership().cluster_id();
            StopCause::LastCopy(node.last_copy.lock().record(cluster_id, conflict))
        }
    };
    let error = io::Error::other(cause.to_string());
    // The shutdown can end the stream of requests and thereby cancel this future, so it needs its own task.
    let node = node.clone();
    let stopping = tokio::spawn(async move {
        node.shutdown().await;
        node.state.stop_with_cause(cause);
    });
    stopping.await.map_or_else(io::Error::from, |()| error)
}
