//! The channels between nodes, and the stream of frames that every transport provides for them.

use std::pin::Pin;
#[cfg(debug_assertions)]
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

/// Capacity, in frames, of the send queue and the receive queue of a [`Duplex`]. The bulk and admission channels use
/// shorter queues. A full queue blocks the sender.
pub const QUEUED_FRAMES_MAX: usize = 64;

/// Maximum frame size. A larger frame closes the connection.
pub const FRAME_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Lower limit of [`progress_timeout`].
pub const PROGRESS_TIMEOUT_MIN: Duration = Duration::from_secs(10);

/// Returns how long an exchange with another node may make no progress before it fails. The timeouts for dialing and
/// for cluster formation are multiples of this value, so raising `-raft-heartbeat-timeout` (`election_timeout`) raises
/// them all.
pub fn progress_timeout(election_timeout: Duration) -> Duration {
    election_timeout.saturating_mul(5).max(PROGRESS_TIMEOUT_MIN)
}

/// The purpose of a connection. Each channel uses separate connections, so that a bulk transfer never delays a
/// heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Channel {
    /// Raft votes, pre-votes, heartbeats, leadership transfers, and read index requests for linearizable reads. Each
    /// request has one response. Responses may arrive in any order.
    Control = 1,
    /// Pipelined log appends. Responses arrive in request order.
    Append = 2,
    /// Snapshot transfers.
    Bulk = 3,
    /// RPCs between cluster members: operations that are forwarded to another node, join requests, and requests for
    /// information about a node. The `cluster` crate serves this channel, rather than the `store` crate.
    Service = 4,
    /// Join and bootstrap requests between nodes that do not share a cluster yet. This is the only channel that accepts
    /// unauthenticated peers, whose connections are closed after 30 seconds. The `cluster` crate serves this
    /// channel, rather than the store.
    Admission = 5,
}

/// One end of a bidirectional stream of frames, over any transport.
///
/// Complete frames arrive in order until the stream closes. As with TCP, frames that are in flight when the stream
/// closes are lost silently. Dropping either `tx` or `rx` closes the stream for both ends.
#[derive(Debug)]
pub struct Duplex {
    /// Sends frames to the peer.
    pub tx: mpsc::Sender<Bytes>,
    /// Receives frames from the peer. Yields `None` once the stream is closed.
    pub rx: mpsc::Receiver<Bytes>,
    /// Reports the progress of frames that take a long time to deliver, in either direction.
    pub delivery: DeliveryProgress,
}

impl Duplex {
    /// Creates a stream whose frames arrive at once, so that there is no progress to report.
    pub fn new(tx: mpsc::Sender<Bytes>, rx: mpsc::Receiver<Bytes>) -> Self {
        Self {
            tx,
            rx,
            delivery: DeliveryProgress::default(),
        }
    }
}

/// When a part of an incomplete frame last arrived, at either end of a stream. Clones share the value.
///
/// A frame of 2 MB takes a minute at 256 kbit/s, during which neither end receives a complete frame. Without this
/// signal, a timeout could not distinguish such a link from a broken one.
#[derive(Clone, Debug, Default)]
pub struct DeliveryProgress(watch::Sender<Option<Instant>>);

impl DeliveryProgress {
    /// Records that a part of a frame has just arrived.
    pub fn record(&self) {
        self.0.send_replace(Some(Instant::now()));
    }

    /// Returns the time of the last progress, or `None` if no frame has been slow yet.
    pub fn last_at(&self) -> Option<Instant> {
        *self.0.borrow()
    }

    /// Waits for the next progress.
    pub async fn wait_for_progress(&self) {
        // This cannot fail, because `self` keeps the channel open.
        let _ = self.0.subscribe().changed().await;
    }
}

/// A function that provides the Tokio runtime for a [`Channel::Bulk`] connection. It is called once per connection.
/// Bulk transfers need their own runtime because they spend seconds of CPU time on copying and checksums, which would
/// delay requests on the main runtime.
pub type BulkRuntime = fn() -> Handle;

/// A boxed future, for use in trait objects.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// An encoded protobuf field that this release does not know: field number 1000 with the value 1.
#[cfg(debug_assertions)]
const UNKNOWN_FIELD: [u8; 3] = [0xc0, 0x3e, 0x01];

/// Returns how many releases newer this process pretends to be, so that tests can run mixed-version clusters (invariant
/// D11). Tests set the number in the `QUORLITE_TEST_RELEASES_AHEAD` environment variable. `scripts/nomutations`
/// verifies that release builds do not contain this code.
#[cfg(debug_assertions)]
pub(crate) fn simulated_release_offset() -> u8 {
    static RELEASES: LazyLock<u8> = LazyLock::new(|| {
        let text = std::env::var("QUORLITE_TEST_RELEASES_AHEAD").ok();
        text.and_then(|text| text.trim().parse().ok()).unwrap_or(0)
    });
    *RELEASES
}

/// Appends [`UNKNOWN_FIELD`] to each message if this process simulates a newer release.
#[cfg(debug_assertions)]
pub(crate) fn add_unknown_field(payloads: &mut [Bytes]) {
    if simulated_release_offset() > 0 {
        for payload in payloads {
            *payload = [&payload[..], &UNKNOWN_FIELD].concat().into();
        }
    }
}

/// Queue capacity, in frames, on the admission channel, which carries one request at a time.
pub(crate) const ADMISSION_QUEUED_FRAMES_MAX: usize = 1;
