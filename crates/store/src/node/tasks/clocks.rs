//! Compares the nodes' clocks, and reports the skewed clocks. See [`ClockMonitor`].

use std::sync::Arc;

use crate::environment::{ClockMonitor, format_offset};
use crate::health::report::PeerReports;
use crate::member::NodeId;
use crate::node::components::Components;
use crate::node::tasks::reports::Subscriber;
use crate::problems::{Finding, ProblemKind, Reporter};

/// Updates the [`ClockMonitor`], and turns its skews into problems.
pub(super) struct SkewMonitor {
    id: NodeId,
    clocks: Arc<ClockMonitor>,
    reporter: Reporter,
}

impl SkewMonitor {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            id: components.peer.id,
            clocks: components.state.clocks.clone(),
            reporter: components.problems.add_reporter(),
        }
    }
}

impl Subscriber for SkewMonitor {
    async fn handle_reports(&mut self, round: &PeerReports) {
        let offsets_us = round.clock_offsets_us.clone().into_iter();
        self.clocks.update_offsets(self.id, &round.members, offsets_us);
        self.reporter
            .report(self.clocks.skews_us().into_iter().map(|(name, offset_us)| {
                let description = format!("the clock is off by {}", format_offset(offset_us));
                Finding::new(ProblemKind::ClockSkew, description).with_node(&name)
            }));
    }
}
