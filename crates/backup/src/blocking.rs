//! Keeps disk I/O and compression off the threads that serve requests and run consensus.

use std::io;

/// Runs blocking disk I/O on Tokio's blocking pool.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?
}
