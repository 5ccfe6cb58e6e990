//! Tracks a rolling upgrade between SQLite versions.
//!
//! Every replica executes each write itself, and two SQLite versions can compute different results for the same
//! statement. For example, a new version may round `printf('%.20f', x)` differently. Such differences are rare, so a
//! rolling upgrade is allowed. Each node reports a problem while the versions differ, and requests a verification of
//! all replicas once they match again. That reveals the differences that a write's hashes do not cover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::time::Instant;
use tracing::info;

use crate::health::RELEASE;
use crate::health::report::PeerReports;
use crate::health::verification::Verifier;
use crate::member::{ClusterMember, NodeId};
use crate::node::components::Components;
use crate::node::tasks::reports::Subscriber;
use crate::problems::{Finding, ProblemKind, Reporter};

/// This node's view of a rolling upgrade. The state does not need to be persistent, because at least one node keeps
/// running from the moment the versions differ until they match again.
pub(super) struct VersionMonitor {
    id: NodeId,
    sqlite_version: String,
    verifier: Arc<Verifier>,
    reporter: Reporter,
    /// When the upgrade of SQLite was last seen to be incomplete, or `None` if no upgrade is in progress.
    incomplete_at: Option<Instant>,
}

impl Subscriber for VersionMonitor {
    async fn handle_reports(&mut self, round: &PeerReports) {
        self.reporter.report(self.find_mismatch(round));
        self.track_upgrade(round);
    }
}

impl VersionMonitor {
    pub(super) fn new(components: &Components) -> Self {
        Self {
            id: components.peer.id,
            sqlite_version: components.config.sqlite_version.clone(),
            verifier: components.health.verifier.clone(),
            reporter: components.problems.add_reporter(),
            incomplete_at: None,
        }
    }

    /// Returns a finding if this node and the members that responded run different versions of Quorlite or SQLite.
    fn find_mismatch(&self, round: &PeerReports) -> Option<Finding> {
        let mut versions = BTreeMap::from([((RELEASE, self.sqlite_version.as_str()), BTreeSet::from([self.id]))]);
        for (id, report) in &round.reports {
            let version = (report.release.as_str(), report.sqlite_version.as_str());
            versions.entry(version).or_default().insert(*id);
        }
        let groups = versions.iter().map(|((release, sqlite), nodes)| {
            format!("v{release} with SQLite {sqlite} on {}", round.format_names(nodes))
        });
        (versions.len() > 1).then(|| Finding::new(ProblemKind::VersionMismatch, Vec::from_iter(groups).join("; ")))
    }

    /// Requests a verification if an upgrade of SQLite has just completed, and no verification has started since then.
    fn track_upgrade(&mut self, round: &PeerReports) {
        let version_of = |member: &ClusterMember| match member.peer.id {
            id if id == self.id => Some(&self.sqlite_version),
            id => round.get(id).map(|report| &report.sqlite_version),
        };
        let versions: BTreeSet<Option<&String>> = round.required_members().map(version_of).collect();
        // An unreachable member may come back with the old version, so it keeps an upgrade incomplete. An offline read
        // replica does not. If it returns with the old version, the upgrade starts over.
        let has_unreachable_member = versions.contains(&None);
        if versions.iter().flatten().count() > 1 || (has_unreachable_member && self.incomplete_at.is_some()) {
            self.incomplete_at = Some(Instant::now());
        } else if let Some(incomplete_at) = self.incomplete_at.take()
            && self
                .verifier
                .pass_started_at()
                .is_none_or(|started| started < incomplete_at)
        {
            if !round.offline_replicas.is_empty() {
                let skipped = round.format_names(&round.offline_replicas);
                info!(
                    skipped,
                    "completing the SQLite upgrade without the offline read replicas"
                );
            }
            self.verifier
                .request_pass("all nodes are running the same SQLite version again");
        }
    }
}
