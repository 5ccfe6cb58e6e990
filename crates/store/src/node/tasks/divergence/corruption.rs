//! Requests a verification when SQLite has reported corruption or an operator may have repaired it.
//!
//! ```text
//!  a statement finds corruption ──► verification ─┬─ a voter is intact ──► quarantine and resync
//!                                        ▲        └─ no copy is intact ──► the node keeps serving
//!                                        └────────── REINDEX, DROP INDEX, restart ◄──┘
//! ```

use std::time::Duration;

use apply::ApplyStatus;
use apply::state_hash::HashKind;
use sqlite::ReaderPool;
use tokio::time::Instant;

use crate::health::ReplicaHealth;

/// Minimum time between verifications that are triggered by suspected corruption.
pub(super) const REQUESTED_VERIFICATION_INTERVAL_MIN: Duration = Duration::from_secs(60);

/// The state of corruption handling that is carried from one round of reports to the next.
#[derive(Default)]
pub(super) struct CorruptionMonitor {
    /// When a report of corruption last caused an urgent verification.
    reported_at: Option<Instant>,
    /// The database epoch and the schema change after which a verification was last requested.
    verified_change: Option<(u64, u64)>,
}

impl CorruptionMonitor {
    /// Requests a verification if one is needed. Returns whether it is urgent, so that it must not wait because an
    /// unrelated verification was requested recently.
    pub(super) fn request_verification(
        &mut self,
        health: &ReplicaHealth,
        applier: &ApplyStatus,
        readers: &ReaderPool,
    ) -> bool {
        let is_known = health.corruption.problem().is_some();
        let changed_index = applier.schema_changed_index();
        let change = Some((health.state_hashes.epoch(), changed_index));
        // A pass that began before the change may have checked the affected table too early.
        let is_change_verified = health.state_hashes.last(HashKind::IntegrityCheck).is_some()
            && health.verifier.report().pass_index >= changed_index;
        if is_known && self.verified_change != change && !is_change_verified {
            self.verified_change = change;
            health
                .verifier
                .request_pass("the corrupt database may have been repaired");
            return true;
        }
        let is_reported_by_reader = readers.take_corruption_flag();
        if !applier.take_corruption_flag() && !is_reported_by_reader {
            return false;
        }
        health.verifier.request_pass("database may be corrupt");
        let is_recent = |at: Instant| at.elapsed() < REQUESTED_VERIFICATION_INTERVAL_MIN;
        if is_known || self.reported_at.is_some_and(is_recent) {
            return false;
        }
        self.reported_at = Some(Instant::now());
        true
    }
}
