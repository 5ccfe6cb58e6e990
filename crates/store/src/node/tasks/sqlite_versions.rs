//! Tracks a rolling upgrade between SQLite versions.
//!
//! Every replica executes each write itself, and two SQLite versions can compute different results for the same
//! statement. For example, a new version may round `printf('%.20f', x)` differently. Such differences are rare, so a
//! rolling upgrade is allowed. Each node reports a problem while the versions differ, and requests a verification of all
//! replicas once they match again. The consistency check then resyncs any replica that diverged.

use std::collections::BTreeSet;

use tokio::time::Instant;

/// This node's view of a rolling SQLite upgrade. The state does not need to be persistent, because at least one node
/// keeps running from the moment the versions differ until they match again.
#[derive(Default)]
pub(super) struct UpgradeMonitor {
    /// When the upgrade was last seen to be incomplete, or `None` if no upgrade is in progress.
    incomplete_at: Option<Instant>,
}

impl UpgradeMonitor {
    /// Records each member's SQLite version, which is `None` if the member is unreachable. Returns true if an
    /// upgrade has just completed and no verification has started since then.
    pub(super) fn observe(
        &mut self,
        versions: &[Option<&str>],
        last_verification: Option<Instant>,
        now: Instant,
    ) -> bool {
        let distinct: BTreeSet<&str> = versions.iter().flatten().copied().collect();
        let has_unreachable_member = versions.contains(&None);
        // An unreachable member may come back with the old version, so it keeps an upgrade incomplete.
        let is_incomplete = distinct.len() > 1 || (has_unreachable_member && self.incomplete_at.is_some());
        if !is_incomplete {
            let incomplete_at = self.incomplete_at.take();
            return incomplete_at.is_some_and(|at| last_verification.is_none_or(|started| started < at));
        }
        self.incomplete_at = Some(now);
        false
    }
}
