//! Restricts the elections of a node that has just started, because its data directory may be a copy.
//!
//! For example, an operator restores three voters from volume snapshots that were taken a second apart. If the two older
//! copies started first and held an election at once, the last second of writes would be lost. A node therefore passes
//! through the [`StartupPhase`]s until it has had its first leader.
//!
//! An only voter needs no votes, so it has further reasons to wait; see [`Startup::may_lead_alone`].

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::config::Config;
use crate::raft::timeouts::Timeouts;

/// Restricts which candidates, including itself, a node supports until it has had its first leader. The discriminants
/// are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum StartupPhase {
    /// There is no restriction.
    Over = 0,
    /// Every voter must respond to the candidate, and no member may have a more up-to-date log.
    WaitingForVoters = 1,
    /// No member may respond with a more up-to-date log. This phase must end too, because that member may be unable to
    /// win. Even a read replica counts, because it may have been promoted after the candidate's log was copied.
    Yielding = 2,
}

/// What a node has learned since it started about whether it may run for election.
pub(super) struct Startup {
    timeouts: Timeouts,
    started_at: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Whether this process has been the leader.
    has_led: bool,
    /// See [`Config::waits_to_lead_alone`].
    waits_to_lead_alone: bool,
    /// Whether this node is still looking for another process with its identity.
    is_checking_identity: bool,
    /// When a candidate with a more up-to-date log last requested a pre-vote.
    surpassed_at: Option<Instant>,
}

impl Startup {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            timeouts: Timeouts::new(config),
            started_at: Instant::now(),
            state: Mutex::new(State {
                waits_to_lead_alone: config.waits_to_lead_alone,
                ..State::default()
            }),
        }
    }

    /// Returns the current phase, given when another node last contacted this node as the leader.
    pub(super) fn phase(&self, leader_contact_at: Option<Instant>) -> StartupPhase {
        let elapsed = self.started_at.elapsed();
        if self.state.lock().has_led || leader_contact_at.is_some() || elapsed >= self.timeouts.stall {
            StartupPhase::Over
        } else if elapsed < self.timeouts.startup_wait() {
            StartupPhase::WaitingForVoters
        } else {
            StartupPhase::Yielding
        }
    }

    /// Returns whether this node may elect itself if it is the only voter in its log. That log may be a copy from before
    /// the other voters joined, or the original of the copy may still be running.
    pub(super) fn may_lead_alone(&self) -> bool {
        let state = self.state.lock();
        let is_surpassed = state.surpassed_at.is_some_and(|at| at.elapsed() < self.timeouts.stall);
        !state.waits_to_lead_alone && !state.is_checking_identity && !is_surpassed
    }

    pub(super) fn begin_identity_check(&self) {
        self.state.lock().is_checking_identity = true;
    }

    pub(super) fn end_identity_check(&self) {
        self.state.lock().is_checking_identity = false;
    }

    /// Ends the wait that [`Config::waits_to_lead_alone`] requests. Returns whether this node was waiting.
    pub(super) fn allow_leading_alone(&self) -> bool {
        std::mem::take(&mut self.state.lock().waits_to_lead_alone)
    }

    /// Records that a candidate with a more up-to-date log has requested a pre-vote.
    pub(super) fn record_better_candidate(&self) {
        self.state.lock().surpassed_at = Some(Instant::now());
    }

    pub(super) fn record_leadership(&self) {
        let mut state = self.state.lock();
        state.has_led = true;
        state.surpassed_at = None;
    }
}
