//! The options with which a log is opened.

use std::fmt;
use std::sync::Arc;

use crate::codec::{SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN, SEGMENT_HEADER_BYTES};

/// Options for [`open`](crate::open).
#[derive(Clone)]
pub struct LogOptions {
    /// Segment size in bytes. Must be a multiple of 4,096 between 16 KiB and 1 GiB, and may change across restarts. A
    /// record that is too large for this size gets a larger segment of its own.
    pub segment_bytes: u64,
    /// Maximum number of purged segments to keep for reuse. Any others are deleted.
    pub spare_segments_max: usize,
    /// The seed for the checksums. It must be a number that clients do not know, such as the node ID. Without a salt, a
    /// client could store a payload that looks like a valid frame, and mislead recovery when it scans for frames after
    /// an incomplete write.
    pub salt: u64,
    /// Called whenever work is queued for the flusher. Only callers that drive
    /// [`Flusher::step`](crate::Flusher::step) themselves need this callback, because
    /// [`Flusher::run`](crate::Flusher::run) wakes up automatically.
    pub notify: Option<WorkNotifier>,
}

impl LogOptions {
    /// Panics if an option is outside its documented range.
    pub(crate) fn validate(&self) {
        assert!(
            self.segment_bytes.is_multiple_of(SEGMENT_HEADER_BYTES)
                && (SEGMENT_BYTES_MIN..=SEGMENT_BYTES_MAX).contains(&self.segment_bytes),
            "segment_bytes must be a multiple of 4096 between 16 KiB and 1 GiB, but is {}",
            self.segment_bytes
        );
    }
}

impl Default for LogOptions {
    fn default() -> LogOptions {
        LogOptions {
            segment_bytes: 16 * 1024 * 1024,
            spare_segments_max: 2,
            salt: 0,
            notify: None,
        }
    }
}

impl fmt::Debug for LogOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogOptions")
            .field("segment_bytes", &self.segment_bytes)
            .field("spare_segments_max", &self.spare_segments_max)
            .finish_non_exhaustive()
    }
}

/// A callback that runs, with no lock held, after work has been queued. The simulator uses it to schedule
/// [`Flusher::step`](crate::Flusher::step).
pub type WorkNotifier = Arc<dyn Fn() + Send + Sync>;
