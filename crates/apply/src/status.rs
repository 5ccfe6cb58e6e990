//! What the applier reports about itself. Only the applier writes an [`ApplyStatus`]. Other threads read it, so that they
//! need not wait for a long write to finish.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use protocol::capture::CapturedTables;
use protocol::entry::ClusterSettings;
use protocol::request::WriteRequest;
use protocol::version::ClusterVersion;
use sqlite::{Interrupt, PendingCommit, WalGauge};
use tokio::time::Instant;

use crate::idempotency::KnownKeys;
use crate::replay::PurgeLimits;
use crate::replica::ReplicaDatabase;

/// What the applier is doing, and the state of its database as of the last published commit.
#[derive(Default)]
pub struct ApplyStatus {
    cluster_version: Mutex<Option<ClusterVersion>>,
    known_keys: Mutex<KnownKeys>,
    effect_hash: AtomicU64,
    enforces_foreign_keys: AtomicBool,
    captured_tables: Mutex<Option<Arc<CapturedTables>>>,
    pauses_writes: AtomicBool,
    last_vacuum: Mutex<Option<Instant>>,
    applying: Mutex<Option<(u64, Instant)>>,
    /// Interrupts the statements of the current write connection.
    interrupt: Mutex<Interrupt>,
    wal_gauge: Mutex<WalGauge>,
    apply_time_max_ms: AtomicU64,
    opened_at_index: AtomicU64,
    schema_changed_index: AtomicU64,
    has_seen_corruption: AtomicBool,
    is_wal_pinned: AtomicBool,
    is_wal_oversized: AtomicBool,
    purge_limits: Mutex<PurgeLimits>,
}

impl ApplyStatus {
    /// Returns the version whose rules apply to the next entry, or the oldest version until a database is open.
    pub fn cluster_version(&self) -> ClusterVersion {
        self.cluster_version.lock().unwrap_or(ClusterVersion::OLDEST)
    }

    /// Returns the range of client idempotency keys that are still stored.
    pub fn known_keys(&self) -> KnownKeys {
        *self.known_keys.lock()
    }

    /// See [`LastApplied::effect`](crate::LastApplied::effect).
    pub fn effect_hash(&self) -> u64 {
        self.effect_hash.load(Ordering::Acquire)
    }

    /// Returns whether the cluster settings enforce foreign keys.
    #[inline]
    pub fn enforces_foreign_keys(&self) -> bool {
        self.enforces_foreign_keys.load(Ordering::Relaxed)
    }

    /// Returns the tables whose row changes are stored, or `None` if the cluster settings disable change capture.
    pub fn captured_tables(&self) -> Option<Arc<CapturedTables>> {
        self.captured_tables.lock().clone()
    }

    /// Returns whether the cluster settings pause writes.
    pub fn pauses_writes(&self) -> bool {
        self.pauses_writes.load(Ordering::Relaxed)
    }

    /// Returns when this process last applied a VACUUM.
    pub fn last_vacuum(&self) -> Option<Instant> {
        *self.last_vacuum.lock()
    }

    /// Returns the index of the committed entry that is being applied, and when its first attempt started.
    pub fn applying(&self) -> Option<(u64, Instant)> {
        *self.applying.lock()
    }

    /// Returns the index of the entry that was running when a batch failed. If no entry had started, `next` counts as
    /// being applied from now on.
    pub fn attribute_failure(&self, next: u64) -> u64 {
        self.applying.lock().get_or_insert((next, Instant::now())).0
    }

    /// Runs `action` if [`Self::applying`] still returns `applying`. The database cannot be replaced until it returns.
    pub fn run_if_still_applying(&self, applying: (u64, Instant), action: impl FnOnce()) {
        let current = self.applying.lock();
        if *current == Some(applying) {
            action();
        }
    }

    /// Interrupts the committed entry that is being applied, if there is one and `condition` returns true.
    pub fn interrupt_if(&self, condition: impl FnOnce() -> bool) {
        // Keep the `applying` lock while interrupting. A resync needs the same lock to publish its new write
        // connection, so the new connection cannot be interrupted by mistake.
        let applying = self.applying.lock();
        if applying.is_some() && condition() {
            self.interrupt.lock().request();
        }
    }

    /// Returns the longest time that this process has spent on one batch of entries, in milliseconds.
    pub fn apply_time_max_ms(&self) -> u64 {
        self.apply_time_max_ms.load(Ordering::Relaxed)
    }

    /// Returns the applied index when the current database was opened. This process has executed every later entry
    /// itself.
    pub fn opened_at_index(&self) -> u64 {
        self.opened_at_index.load(Ordering::Relaxed)
    }

    /// Returns the applied index after the last transaction that ran a schema statement, such as REINDEX, or that
    /// replaced the database.
    pub fn schema_changed_index(&self) -> u64 {
        self.schema_changed_index.load(Ordering::Relaxed)
    }

    /// Returns whether SQLite has reported corruption to a write since the last call.
    pub fn take_corruption_flag(&self) -> bool {
        self.has_seen_corruption.swap(false, Ordering::Relaxed)
    }

    /// Returns the gauge for the WAL of the current database.
    pub fn wal_gauge(&self) -> WalGauge {
        self.wal_gauge.lock().clone()
    }

    /// Returns whether the WAL is oversized, and a checkpoint has failed to restart it.
    pub fn is_wal_oversized(&self) -> bool {
        self.is_wal_oversized.load(Ordering::Relaxed)
    }

    /// Returns how far a sole voter can purge its log, as of the latest step of a checkpoint.
    pub fn purge_limits(&self) -> PurgeLimits {
        *self.purge_limits.lock()
    }

    /// Returns whether readers in other processes keep the WAL from restarting.
    pub fn is_wal_pinned(&self) -> bool {
        self.is_wal_pinned.load(Ordering::Relaxed)
    }
}

/// The applier's side.
impl ApplyStatus {
    /// Reports that `database` has been opened.
    pub(crate) fn report_opened(&self, database: &ReplicaDatabase) {
        self.report_applied(database);
        *self.cluster_version.lock() = Some(database.writer.committed().version);
        self.effect_hash
            .store(database.writer.committed().effect, Ordering::Release);
        let pauses = ClusterSettings::decode_pauses_writes(&database.writer.committed().settings);
        self.pauses_writes.store(pauses, Ordering::Relaxed);
        *self.interrupt.lock() = database.writer.interrupt_handle();
        *self.wal_gauge.lock() = database.writer.wal().gauge();
        let index = database.writer.committed().applied.map_or(0, |at| at.index);
        self.opened_at_index.store(index, Ordering::Relaxed);
        self.report_schema_change(index);
    }

    /// Reports that the committed entry at `index` is being applied, and since when.
    pub(crate) fn report_applying(&self, index: u64) {
        let mut applying = self.applying.lock();
        if applying.is_none_or(|(known, _)| known != index) {
            *applying = Some((index, Instant::now()));
        }
    }

    /// Reports that no entry is being applied, and the state of `database`. No commit may be pending.
    pub(crate) fn report_applied(&self, database: &ReplicaDatabase) {
        *self.applying.lock() = None;
        *self.known_keys.lock() = database.known_keys();
        let enforces = database.writer.enforces_foreign_keys();
        self.enforces_foreign_keys.store(enforces, Ordering::Relaxed);
        *self.captured_tables.lock() = database.writer.captured_tables();
        self.report_corruption(database);
    }

    /// Reports that `commit` has been published.
    pub(crate) fn report_published(&self, commit: &PendingCommit, known_keys: KnownKeys) {
        *self.cluster_version.lock() = Some(commit.state().version);
        self.effect_hash.store(commit.state().effect, Ordering::Release);
        let pauses = ClusterSettings::decode_pauses_writes(&commit.state().settings);
        self.pauses_writes.store(pauses, Ordering::Relaxed);
        *self.known_keys.lock() = known_keys;
        let enforces = commit.enforces_foreign_keys();
        self.enforces_foreign_keys.store(enforces, Ordering::Relaxed);
    }

    pub(crate) fn report_schema_change(&self, index: u64) {
        self.schema_changed_index.store(index, Ordering::Relaxed);
    }

    /// Requests a verification if SQLite has reported corruption to a write.
    pub(crate) fn report_corruption(&self, database: &ReplicaDatabase) {
        if database.writer.take_corruption_flag() {
            self.has_seen_corruption.store(true, Ordering::Relaxed);
        }
    }

    pub(crate) fn report_apply_time(&self, started_at: Instant) {
        let elapsed_ms = started_at.elapsed().as_millis() as u64;
        self.apply_time_max_ms.fetch_max(elapsed_ms, Ordering::Relaxed);
    }

    /// If `write` is a plain VACUUM, records the current time for its schedule.
    pub(crate) fn report_vacuum(&self, write: &WriteRequest) {
        if matches!(&write.statements[..], [only] if only.sql == "VACUUM") {
            *self.last_vacuum.lock() = Some(Instant::now());
        }
    }

    pub(crate) fn report_wal_oversized(&self, is_oversized: bool) {
        self.is_wal_oversized.store(is_oversized, Ordering::Relaxed);
    }

    pub(crate) fn report_purge_limits(&self, limits: PurgeLimits) {
        *self.purge_limits.lock() = limits;
    }

    pub(crate) fn report_wal_pinned(&self, is_pinned: bool) {
        self.is_wal_pinned.store(is_pinned, Ordering::Relaxed);
    }
}
