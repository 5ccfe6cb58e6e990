//! Passes on what the peers' reports imply for the writes that this node may propose: how much memory the voters allow
//! for an entry, and which requests have crashed a leader.

use std::sync::Arc;

use crate::environment::Clock;
use crate::environment::crash_guard::CrashGuard;
use crate::health::report::PeerReports;
use crate::node::components::Components;
use crate::node::proposal_queue::ProposalQueue;
use crate::node::tasks::reports::Subscriber;

pub(super) struct WriteLimits {
    proposal_queue: Arc<ProposalQueue>,
    clock: Arc<dyn Clock>,
    crash_guard: Arc<CrashGuard>,
    own_memory_max: i64,
}

impl WriteLimits {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            proposal_queue: components.proposal_queue.clone(),
            clock: components.environment.clock.clone(),
            crash_guard: components.environment.crash_guard.clone(),
            own_memory_max: components.config.limits.entry_memory_max,
        }
    }
}

impl Subscriber for WriteLimits {
    async fn handle_reports(&mut self, round: &PeerReports) {
        let memory_max = |id| {
            round
                .get(id)
                .map_or(self.own_memory_max, |report| report.entry_memory_max)
        };
        self.proposal_queue
            .set_voter_memory_limits(round.voters().map(memory_max).collect());
        let crashes = round.reports.values().flat_map(|report| &report.request_crashes);
        self.crash_guard.merge_request_crashes(crashes, self.clock.now_us());
    }
}
