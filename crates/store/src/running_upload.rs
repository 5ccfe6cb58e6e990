//! Tracks the log archive's running upload, so that a node with a full disk can distinguish a slow archive from a failed
//! one.
//!
//! The archive advances only when a whole segment is stored, and HTTP clients report no progress within a request. For
//! example, 8 MB take 16 seconds at 4 Mbit/s. The uploader therefore announces how long each upload may take.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The upload that is in progress, if any. Uploads run one at a time.
#[derive(Default)]
pub(crate) struct RunningUpload(Mutex<State>);

#[derive(Default)]
struct State {
    /// When the running upload becomes overdue.
    due_at: Option<Instant>,
    failures: u64,
}

impl RunningUpload {
    /// Runs `upload`, which counts as running for at most `pause_max`.
    pub(crate) async fn track<T, E>(
        &self,
        pause_max: Duration,
        upload: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        self.0.lock().due_at = Some(Instant::now() + pause_max);
        let _guard = UploadGuard(self);
        let result = upload.await;
        self.0.lock().failures += u64::from(result.is_err());
        result
    }

    /// Returns `None` unless an upload is running and is not overdue. The number changes after each failure.
    pub(crate) fn attempt(&self) -> Option<u64> {
        let state = self.0.lock();
        (Instant::now() < state.due_at?).then_some(state.failures)
    }
}

/// Ends the upload even if it is canceled.
struct UploadGuard<'a>(&'a RunningUpload);

impl Drop for UploadGuard<'_> {
    fn drop(&mut self) {
        self.0.0.lock().due_at = None;
    }
}
