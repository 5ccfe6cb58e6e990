//! Requests a verification when SQLite has reported corruption or an operator may have repaired it, and raises the
//! alarm for a corrupt database that has no intact copy.
//!
//! ```text
//!  a statement finds corruption ──► verification ─┬─ a voter is intact ──► quarantine and resync
//!                                        ▲        └─ no copy is intact ──► alarm; the node keeps serving
//!                                        └────────── REINDEX, DROP INDEX, restart ◄──┘
//! ```

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use tokio::time::Instant;

use super::REQUESTED_VERIFICATION_INTERVAL_MIN;
use crate::apply::state_hash::{CORRUPT, HashKind, INTACT, StateHash};
use crate::health::{HealthReport, ReplicaHealth};
use crate::member::NodeId;
use crate::node::Inner;

/// The state of corruption handling that is carried from one consistency check to the next.
#[derive(Default)]
pub(super) struct CorruptionMonitor {
    /// When a report of corruption last caused an urgent verification.
    reported_at: Option<Instant>,
    /// The database epoch and the schema change after which a verification was last requested.
    verified_change: Option<(u64, u64)>,
    is_alarm_raised: bool,
}

impl CorruptionMonitor {
    /// Requests a verification if one is needed. Returns whether it is urgent, so that it must not wait because an
    /// unrelated verification was requested recently.
    pub(super) fn request_verification(&mut self, inner: &Inner) -> bool {
        let health = &inner.health;
        let state = &inner.state;
        let is_known = health.corruption.problem().is_some();
        let changed_index = state.schema_changed_index.load(Ordering::Relaxed);
        let change = Some((health.state_hashes.epoch(), changed_index));
        // A pass that began before the change may have checked the affected table too early.
        let is_change_verified = health.state_hashes.last(HashKind::IntegrityCheck).is_some()
            && health.verifier.report().pass_index >= changed_index;
        if is_known && self.verified_change != change && !is_change_verified {
            self.verified_change = change;
            health.request_verification("the corrupt database may have been repaired");
            return true;
        }
        let is_reported_by_reader = inner.databases.readers().take_corruption_flag();
        if !state.has_seen_corruption.swap(false, Ordering::Relaxed) && !is_reported_by_reader {
            return false;
        }
        health.request_verification("database may be corrupt");
        let is_recent = |at: Instant| at.elapsed() < REQUESTED_VERIFICATION_INTERVAL_MIN;
        if is_known || self.reported_at.is_some_and(is_recent) {
            return false;
        }
        self.reported_at = Some(Instant::now());
        true
    }

    /// Raises one alarm when this node's database is corrupt, and every peer that responded has finished the same
    /// verification without passing it.
    pub(super) fn raise_alarm(&mut self, health: &ReplicaHealth, reports: &BTreeMap<NodeId, HealthReport>) {
        let problem = match health.corruption.problem() {
            Some(problem) if !health.is_quarantined() => problem,
            _ => {
                self.is_alarm_raised = false;
                return;
            }
        };
        let last_check = health.state_hashes.last(HashKind::IntegrityCheck);
        let Some(failed) = last_check.filter(|check| check.hash == CORRUPT && !self.is_alarm_raised) else {
            return;
        };
        let is_result = |hash: &&StateHash| hash.kind != HashKind::Effect && hash.index >= failed.index;
        let is_intact = |hash: &StateHash| (hash.kind, hash.hash) == (HashKind::IntegrityCheck, INTACT);
        let is_final = |hash: &StateHash| matches!(hash.kind, HashKind::Content | HashKind::IntegrityCheck);
        let has_no_intact_copy = |report: &HealthReport| {
            let results = || report.state_hashes.iter().filter(is_result);
            // A peer that is keeping up with the pass may still turn out to be intact at the last range.
            let is_undecided = report.pass.finished_index >= failed.index && !results().any(is_final);
            report.quarantine.is_some() || results().next().is_some() && !is_undecided && !results().any(is_intact)
        };
        if reports.values().all(has_no_intact_copy) {
            self.is_alarm_raised = true;
            health.raise_corruption_alarm(&problem);
        }
    }
}
