//! Measures how long the other members have been unreachable, counting only the time during which this node was running.
//!
//! The clock also advances while this process is paused, e.g. by a hypervisor that suspends all machines for a minute.
//! The other nodes' silence during that minute says nothing about them, so it must not get them removed or reported.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// A longer gap between two observations means that this process was paused. The maintenance loop sleeps for about half
/// as long.
const OBSERVATION_GAP_MAX: Duration = Duration::from_secs(1);

/// The downtime of the other members, as of the last observation.
pub(super) struct Downtimes {
    observed_at: Instant,
    last_pause: Duration,
    by_member: BTreeMap<u64, Duration>,
    /// The term in which this node is the leader, and for how long it has been running as the leader.
    leadership: Option<(u64, Duration)>,
}

impl Downtimes {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            observed_at: now,
            last_pause: Duration::ZERO,
            by_member: BTreeMap::new(),
            leadership: None,
        }
    }

    /// Records each member's time since its last response, and the term in which this node is the leader, if any.
    pub(super) fn observe(
        &mut self,
        now: Instant,
        leader_term: Option<u64>,
        silences: impl Iterator<Item = (u64, Duration)>,
    ) {
        let gap = now - std::mem::replace(&mut self.observed_at, now);
        let running_time = if gap > OBSERVATION_GAP_MAX { Duration::ZERO } else { gap };
        self.last_pause = gap - running_time;
        let downtimes = silences.map(|(id, silence)| (id, silence.min(self.downtime(id) + running_time)));
        self.by_member = downtimes.collect();
        self.leadership = leader_term.map(|term| match self.leadership {
            Some((previous_term, time)) if previous_term == term => (term, time + running_time),
            // The node may have been deposed and reelected between two observations.
            Some(_) | None => (term, Duration::ZERO),
        });
    }

    /// Returns how long this process was paused just before the last observation.
    pub(super) fn last_pause(&self) -> Duration {
        self.last_pause
    }

    /// Returns how long the member `id` has been unreachable.
    pub(super) fn downtime(&self, id: u64) -> Duration {
        self.by_member.get(&id).copied().unwrap_or_default()
    }

    /// Like [`Self::downtime`], but counts only the time since this node became the leader.
    pub(super) fn downtime_for_leader(&self, id: u64) -> Duration {
        self.leadership
            .map_or(Duration::ZERO, |(_, time)| time.min(self.downtime(id)))
    }
}
