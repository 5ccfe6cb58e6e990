//! Models the latency, bandwidth and availability of a route: the one-way network path from one machine to another.

use std::time::Duration;

use crate::conditions::LAN_BYTES_PER_SECOND;
use crate::rng::SeededRng;

/// The largest frame that fits in a packet that a route with a wrong MTU still delivers.
const SMALL_FRAME_BYTES_MAX: usize = 1_400;

/// Linux's minimum TCP retransmission timeout, in addition to the round trip.
const RETRANSMISSION_TIMEOUT_MIN: Duration = Duration::from_millis(200);

/// The one-way network path from one machine to another.
#[derive(Debug, Clone)]
pub struct Route {
    /// Minimum delay of a frame within a data center.
    pub latency: Duration,
    /// The delay that is added by the distance between the machines.
    pub distance: Duration,
    /// Maximum random delay that is added to `latency`.
    pub jitter: Duration,
    /// The bandwidth of each stream.
    pub bytes_per_second: u64,
    /// Whether 2% of the packets are lost.
    pub is_lossy: bool,
    /// The factor by which a fault multiplies `latency` and `jitter`.
    pub slowdown: u32,
    /// Whether the route is partitioned, in which case it delivers nothing.
    pub is_partitioned: bool,
    /// Whether the route acts as if it were partitioned for any stream that sends a large frame.
    pub drops_large_packets: bool,
    /// Whether the route's source cannot open streams. Streams that its destination opens work in both directions.
    pub blocks_connections: bool,
    /// Whether the process at either end is paused. If so, frames wait, but streams do not time out.
    pub is_paused: bool,
}

impl Default for Route {
    fn default() -> Route {
        Route {
            latency: Duration::from_millis(1),
            distance: Duration::ZERO,
            jitter: Duration::from_millis(1),
            bytes_per_second: LAN_BYTES_PER_SECOND,
            is_lossy: false,
            slowdown: 1,
            is_partitioned: false,
            drops_large_packets: false,
            blocks_connections: false,
            is_paused: false,
        }
    }
}

impl Route {
    /// Creates a route with a random latency between 0.1 ms (same rack) and 3 ms (a nearby city).
    pub fn new(rng: &mut SeededRng) -> Route {
        let latency = Duration::from_micros(rng.between(100, 3000));
        let jitter = Duration::from_micros(rng.between(100, 4000));
        Route {
            latency,
            jitter,
            ..Route::default()
        }
    }

    /// Ends all faults of the route.
    pub fn heal(&mut self) {
        self.slowdown = 1;
        self.is_partitioned = false;
        self.drops_large_packets = false;
        self.blocks_connections = false;
        self.is_paused = false;
    }

    /// Returns whether a frame that is `bytes` bytes long is lost on every attempt to send it.
    pub fn blocks(&self, bytes: usize) -> bool {
        self.is_partitioned || self.drops_large_packets && bytes > SMALL_FRAME_BYTES_MAX
    }

    /// Returns how long a frame that is `bytes` bytes long occupies its stream.
    pub fn transmission_time(&self, bytes: usize) -> Duration {
        Duration::from_micros(bytes as u64 * 1_000_000 / self.bytes_per_second)
    }

    /// Picks a random delay for a packet, including retransmissions after packet loss.
    pub fn pick_delay(&self, rng: &mut SeededRng) -> Duration {
        let jitter = rng.below(u64::try_from(self.jitter.as_micros()).unwrap_or(u64::MAX));
        let mut delay = self.distance + (self.latency + Duration::from_micros(jitter)) * self.slowdown;
        if !self.is_lossy && rng.one_in(200) {
            delay += rng.millis(20, 250);
        }
        // TCP doubles its timeout each time that the same packet is lost.
        let mut timeout = RETRANSMISSION_TIMEOUT_MIN + 2 * self.distance;
        while self.is_lossy && rng.one_in(50) {
            delay += timeout;
            timeout *= 2;
        }
        delay
    }
}
