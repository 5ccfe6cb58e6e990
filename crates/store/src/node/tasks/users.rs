//! Reports nodes that have loaded different users.
//!
//! The users file is not replicated. If a host misses a new file, it keeps accepting a removed user, and rejects every
//! request with a new token as soon as it becomes the leader.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::health::ReplicaHealth;
use crate::health::report::PeerReports;
use crate::member::NodeId;
use crate::node::components::Components;
use crate::node::tasks::reports::Subscriber;
use crate::problems::{Finding, ProblemKind, Reporter};

/// Compares the digests in the health reports. It skips a node without a digest.
pub(super) struct UsersMonitor {
    id: NodeId,
    health: Arc<ReplicaHealth>,
    reporter: Reporter,
}

impl UsersMonitor {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            id: components.peer.id,
            health: components.health.clone(),
            reporter: components.problems.add_reporter(),
        }
    }

    /// Returns a finding for each node outside the largest group of nodes with the same users.
    fn find_differences(&self, round: &PeerReports) -> Vec<Finding> {
        // A read replica does not poll the other replicas, so it could find another majority.
        if !round.voters().any(|voter| voter == self.id) {
            return Vec::new();
        }
        let own_digest = *self.health.users_digest.lock();
        let peer_digests = round.reports.iter().map(|(id, report)| (*id, report.users_digest));
        let mut groups: BTreeMap<u64, BTreeSet<NodeId>> = BTreeMap::new();
        for (id, digest) in peer_digests.chain([(self.id, own_digest)]) {
            if let Some(digest) = digest {
                groups.entry(digest).or_default().insert(id);
            }
        }
        let mut groups = Vec::from_iter(groups.into_values());
        groups.sort_by_key(|group| (Reverse(group.len()), round.format_names(group)));
        let Some((largest, others)) = groups.split_first() else {
            return Vec::new();
        };
        let mut findings = Vec::new();
        for id in others.iter().flatten() {
            let name = round.format_name(*id);
            let description = format!(
                "the users on {name} differ from the users on {}",
                round.format_names(largest)
            );
            findings.push(Finding::new(ProblemKind::UsersDiffer, description).with_node(&name));
        }
        findings
    }
}

impl Subscriber for UsersMonitor {
    async fn handle_reports(&mut self, round: &PeerReports) {
        self.reporter.report(self.find_differences(round));
    }
}
