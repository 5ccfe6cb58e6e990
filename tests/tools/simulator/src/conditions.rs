//! The network and the disks on which a run takes place, chosen from the range that Quorlite supports.
//!
//! Conditions are not faults: they last for the whole run, and the cluster must stay available in them. A third of the
//! seeds run on a LAN with fast disks, which gets the most requests done. In the other seeds, each property is
//! independently fast, at its supported limit, or in between.

use std::time::Duration;

use crate::rng::SeededRng;

/// The bandwidth of a LAN, 100 MB/s.
pub const LAN_BYTES_PER_SECOND: u64 = 100_000_000;

/// The properties of the network and the disks. Latencies are in addition to the usual few milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Conditions {
    /// The longest round trip between two voters.
    pub voter_round_trip: Duration,
    /// The longest round trip between a read replica and another node.
    pub replica_round_trip: Duration,
    /// The duration of the log's fsync on the slowest machine.
    pub fsync_time: Duration,
    /// The duration of a process's first DNS lookup of each peer. Later connections use the known address.
    pub lookup_time: Duration,
    /// Number of round trips that it takes to open a connection: 3, or 5 with TLS.
    pub handshake_round_trips: u32,
    /// The bandwidth of each stream.
    pub bytes_per_second: u64,
    /// Whether 2% of the packets are lost.
    pub is_lossy: bool,
}

impl Conditions {
    /// A LAN with fast disks.
    pub const LAN: Conditions = Conditions {
        voter_round_trip: Duration::ZERO,
        replica_round_trip: Duration::ZERO,
        fsync_time: Duration::ZERO,
        lookup_time: Duration::ZERO,
        handshake_round_trips: 3,
        bytes_per_second: LAN_BYTES_PER_SECOND,
        is_lossy: false,
    };

    /// Derives the conditions for `seed`.
    pub fn new(seed: u64) -> Conditions {
        let mut rng = SeededRng::new(seed, "conditions");
        if rng.one_in(3) {
            return Conditions::LAN;
        }
        let mut up_to = |limit_ms| match rng.below(3) {
            0 => Duration::ZERO,
            1 => rng.millis(1, limit_ms),
            _ => Duration::from_millis(limit_ms),
        };
        Conditions {
            voter_round_trip: up_to(300),
            replica_round_trip: up_to(1_000),
            fsync_time: up_to(500),
            lookup_time: up_to(5_000),
            handshake_round_trips: *rng.pick(&[3, 5]),
            bytes_per_second: *rng.pick(&[LAN_BYTES_PER_SECOND, LAN_BYTES_PER_SECOND, 1_250_000, 32_000]),
            is_lossy: rng.one_in(3),
        }
    }

    /// Returns a factor from 1 to 5 that grows with the duration of a commit. The time between faults is multiplied by
    /// it, so that the cluster can elect a leader before the next fault.
    pub fn slowness(&self) -> u32 {
        let commit_time = self.voter_round_trip + self.fsync_time;
        1 + u32::try_from(commit_time.as_millis() / 200).unwrap_or(0)
    }
}

/// Returns the share of `limit` that applies to one machine or route: usually all of it, and otherwise a random part.
pub fn pick_share(limit: Duration, rng: &mut SeededRng) -> Duration {
    if rng.one_in(3) {
        limit * u32::try_from(rng.below(100)).unwrap_or(0) / 100
    } else {
        limit
    }
}
