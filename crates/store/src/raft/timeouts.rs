//! The timeouts between Raft peers, all of which derive from one setting and from the measured latency.
//!
//! A timeout measures silence, never the duration of work. A peer responds to keepalives without waiting for its disk, and a
//! slow frame reports its progress ([`net::DeliveryProgress`]), so a peer that is merely busy is not silent. With `T` as
//! the election timeout and `L` as the latency to the peer:
//!
//! | Timeout | Formula | Default on a LAN | What happens when it expires |
//! | --- | --- | --- | --- |
//! | [`Timeouts::lease`] | `T + L` | 0.5 s | A follower may vote for another node. |
//! | [`Timeouts::silence`] | `3T + 2L` | 1.5 s | The peer is presumed to have failed. |
//! | [`Timeouts::durable_step`] | `5T + 2L` | 2.5 s | A step that includes a few fsyncs is abandoned. |
//! | [`Timeouts::startup_wait`] | `1.5T`, at least 3 s | 3 s | A starting node no longer waits for every voter. |
//! | [`Timeouts::stall`] | `5T`, at least 10 s | 10 s | Any other work without progress is abandoned. |
//!
//! Safety never depends on these values. In particular, a read is never confirmed by a lease.

use std::time::Duration;

use crate::config::Config;

/// The timing settings of a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    pub heartbeat_interval: Duration,
    /// The base election timeout, `T`.
    pub election: Duration,
    /// See [`Config::progress_timeout`].
    pub stall: Duration,
}

impl Timeouts {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            heartbeat_interval: config.heartbeat_interval,
            election: config.election_timeout,
            stall: config.progress_timeout(),
        }
    }

    /// Returns the highest latency that the timeouts allow for. Without a limit, one response from a peer that was
    /// paused for a minute would delay the next failover by minutes.
    pub(crate) fn latency_max(&self) -> Duration {
        self.election * 5 / 2
    }

    /// Returns how long after a request from the leader a follower denies votes.
    pub(crate) fn lease(&self, latency: Duration) -> Duration {
        self.election + latency
    }

    /// Returns how long a peer may be silent before it is presumed to have failed. The lease of a failed leader expires
    /// during the first `T + L`, and an election starts during the second.
    pub(crate) fn silence(&self, latency: Duration) -> Duration {
        3 * self.election + 2 * latency
    }

    /// Returns how long a node that has just started waits for every voter before it runs for election.
    pub(crate) fn startup_wait(&self) -> Duration {
        self.stall * 3 / 10
    }

    /// Returns the minimum time between two health reports of an idle read replica and a voter.
    pub(crate) fn idle_report_interval(&self) -> Duration {
        self.election * 3 / 4
    }

    /// Returns the timeout for a step that cannot report progress, and takes a round trip and a few fsyncs.
    pub(crate) fn durable_step(&self, latency: Duration) -> Duration {
        5 * self.election + 2 * latency
    }
}

/// Estimates the round-trip time to a peer, as TCP does (RFC 6298).
#[derive(Clone, Copy, Debug)]
pub(crate) struct LatencyEstimate {
    mean: Duration,
    deviation: Duration,
}

impl LatencyEstimate {
    pub(crate) fn new(first_sample: Duration) -> Self {
        Self {
            mean: first_sample,
            deviation: first_sample / 4,
        }
    }

    pub(crate) fn add_sample(&mut self, sample: Duration) {
        self.deviation = (self.deviation * 3 + self.mean.abs_diff(sample)) / 4;
        self.mean = (self.mean * 7 + sample) / 8;
    }

    /// Returns the smoothed round-trip time.
    pub(crate) fn mean(&self) -> Duration {
        self.mean
    }

    /// Returns a time within which most responses arrive.
    pub(crate) fn upper_bound(&self) -> Duration {
        self.mean + 2 * self.deviation
    }
}
