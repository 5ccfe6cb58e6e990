//! Requests a verification when a page is corrupt, SQLite has reported corruption, an operator may have repaired it, or
//! the database is unconfirmed.
//!
//! ```text
//!  a statement finds corruption ──► verification ─┬─ a voter is intact ──► quarantine and resync
//!                                        ▲        └─ no copy is intact ──► the node keeps serving
//!                                        └────────── REINDEX, DROP INDEX, restart ◄──┘
//! ```

use std::time::Duration;

use apply::ApplyStatus;
use common::Backoff;
use tokio::time::Instant;

use crate::database::Databases;
use crate::health::report::PeerReports;
use crate::health::state_hash::HashKind;
use crate::health::{ReplicaHealth, rules};
use crate::member::NodeId;

/// Minimum time between verifications that are triggered by suspected corruption.
pub(super) const REQUESTED_VERIFICATION_INTERVAL_MIN: Duration = Duration::from_secs(60);

/// Maximum time between the verifications of a database that stays corrupt or unconfirmed.
const REPEAT_DELAY_MAX: Duration = Duration::from_secs(24 * 3600);

/// The state of corruption handling that is carried from one round of reports to the next.
#[derive(Default)]
pub(super) struct CorruptionMonitor {
    /// When a report of corruption last caused an urgent verification.
    reported_at: Option<Instant>,
    /// The database epoch and the schema change after which a verification was last requested.
    verified_change: Option<(u64, u64)>,
    /// While the database is corrupt or unconfirmed, the delays between verifications, and when the next one is due.
    repeats: Option<(Backoff, Instant)>,
}

impl CorruptionMonitor {
    /// Requests a verification if one is needed. Returns whether it is urgent, so that it must not wait because an
    /// unrelated verification was requested recently.
    pub(super) fn request_verification(
        &mut self,
        health: &ReplicaHealth,
        applier: &ApplyStatus,
        databases: &Databases,
    ) -> bool {
        if health.corruption.store_corrupt_pages(&databases.current()) {
            health
                .verifier
                .request_pass("a page has failed its checksum, or has been repaired");
            return true;
        }
        let is_known = health.describe_corruption().is_some();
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
        let is_reported_by_reader = databases.readers().take_corruption_flag();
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

    /// Requests further verifications while the database is corrupt or unconfirmed, because the last one may have
    /// had no voter to compare with.
    pub(super) fn repeat_verification(&mut self, health: &ReplicaHealth, round: &PeerReports, me: NodeId) {
        let checksums = health.checksums.get();
        if !checksums.has_corrupt_page() && !checksums.is_unconfirmed() {
            self.repeats = None;
            return;
        }
        let (delays, due_at) = self.repeats.get_or_insert_with(|| {
            let mut delays = Backoff::new(REQUESTED_VERIFICATION_INTERVAL_MIN, REPEAT_DELAY_MAX);
            let due_at = Instant::now() + delays.next_delay();
            (delays, due_at)
        });
        let others: Vec<_> = round
            .voters()
            .filter(|id| *id != me)
            .map(|id| round.condition(id))
            .collect();
        let can_compare =
            others.iter().flatten().any(rules::is_trusted) || !others.is_empty() && others.iter().all(Option::is_some);
        let is_running = round.reports.values().any(|report| report.pass.wants_range);
        if can_compare && !is_running && Instant::now() >= *due_at {
            *due_at = Instant::now() + delays.next_delay();
            health
                .verifier
                .request_pass("this node's database is still corrupt or unconfirmed");
        }
    }
}
