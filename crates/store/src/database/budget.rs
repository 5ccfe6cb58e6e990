//! Limits the disk space that transfers, backups and reads use.
//!
//! Such work can take hours, and has no deadline. While it runs, it uses disk space in three ways:
//!
//! * Its snapshot *pins* the WAL, i.e. prevents it from restarting, so the WAL grows with every write.
//! * The leader retains the log entries that the receiver of a transfer needs afterward.
//! * It is spilled to a temporary file, so that the snapshot can be released early ([`super::spill`]).
//!   The temporary files in which SQLite sorts a query's data count in the same way.
//!
//! Each piece of work records its usage in a [`DiskClaim`]. Together, the claims may use half of the space above the
//! disk watermark that would be free without them. The other half is needed by the checkpoint that copies the pinned
//! WAL into the database, and by the writes that arrive in the meantime. For example, with 10 GB free above the
//! watermark, a transfer may let the WAL and the log grow by 5 GB. Beyond that, the largest claim is *revoked*: its
//! work is canceled, and the node reports a problem. Queries are revoked first, and then scans, because they are much
//! cheaper to repeat than a transfer. A query's failure is reported only to its client.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use apply::checkpoint::WalBudget;
use parking_lot::Mutex;
use sqlite::storage::disk::{ReadDiskBudget, ReadDiskClaim};
use sqlite::{Generation, QueryCancelToken};
use tokio::time::Instant;
use tracing::warn;

use crate::config::Config;

#[cfg(test)]
mod tests;

/// The budget on a full disk. It lets a transfer or a backup complete while only a few small entries are applied.
const BUDGET_BYTES_MIN: u64 = 1 << 20;

/// Growth of the WAL at which spilling is worthwhile, regardless of how much data remains. The first checkpoint after
/// the snapshot is released has to copy the whole accumulated WAL and fsync it in one step.
const PINNED_WAL_BYTES_MAX: u64 = 64 << 20;

/// How long the problem is reported after a claim was revoked.
const PROBLEM_DURATION: Duration = Duration::from_secs(600);

/// How long a write waits for canceled queries to delete their temporary files.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(3);
const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The disk budget of one node.
#[derive(Debug)]
pub(crate) struct DiskBudget {
    /// The directory of the databases and the spill files.
    dir: PathBuf,
    watermark: u64,
    /// The operator's limit, or 0 for none.
    bytes_max: u64,
    state: Mutex<BudgetState>,
    /// How often a large query has released disk space. Incremented only while `state` is locked. Every batch reads it
    /// without that lock, which is held during accesses to the file system.
    query_release_count: AtomicU64,
}

/// A point in time for [`DiskBudget::had_large_queries_since`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct QueryMark {
    release_count: u64,
}

#[derive(Debug, Default)]
struct BudgetState {
    claims: BTreeMap<u64, Usage>,
    last_id: u64,
    exceeded_at: Option<Instant>,
    /// The disk space that the next checkpoint needs.
    checkpoint_bytes: u64,
}

/// The disk space that one claim uses.
#[derive(Debug, Default)]
struct Usage {
    /// The pinned WAL file, and the smallest size that it has had since it was pinned.
    wal: Option<(PathBuf, u64)>,
    /// Describes the work that pins the WAL, e.g. `a backup`.
    wal_holder: &'static str,
    /// The growth of the pinned WAL at the last measurement.
    wal_bytes: u64,
    log_bytes: u64,
    spill_bytes: u64,
    /// Cancels the work. Without it, the claim cannot be revoked.
    cancel: Option<QueryCancelToken>,
    kind: ClaimKind,
}

/// The work that a claim is for. Later kinds are revoked first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum ClaimKind {
    #[default]
    Copy,
    Scan,
    Query,
}

/// The size and the use of a node's disk budget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskBudgetStatus {
    /// The bytes that pinned WAL, retained log entries and spill files use.
    pub used_bytes: u64,
    /// The bytes that they may use.
    pub limit_bytes: u64,
}

impl DiskBudgetStatus {
    pub(crate) fn remaining_bytes(self) -> u64 {
        self.limit_bytes.saturating_sub(self.used_bytes)
    }

    /// Returns whether spill files may grow by `bytes`. They leave a quarter of the budget for the WAL and the log,
    /// whose growth can only be stopped by canceling work.
    fn fits_spill(self, bytes: u64) -> bool {
        self.used_bytes.saturating_add(bytes) <= self.limit_bytes / 4 * 3
    }
}

impl DiskBudget {
    pub(crate) fn new(dir: &Path, config: &Config) -> Self {
        Self {
            dir: dir.to_owned(),
            watermark: config.disk_watermark,
            bytes_max: config.disk_budget,
            state: Mutex::default(),
            query_release_count: AtomicU64::new(0),
        }
    }

    /// Creates an empty claim. If the claim is revoked, `cancel` is triggered, and the work must release its space.
    pub(crate) fn claim(self: &Arc<Self>, cancel: QueryCancelToken) -> DiskClaim {
        self.register(Some(cancel))
    }

    /// Like [`Self::claim`], for a scan that hashes or verifies the database.
    pub(crate) fn claim_for_scan(self: &Arc<Self>, cancel: QueryCancelToken) -> DiskClaim {
        let claim = self.claim(cancel);
        claim.update(|usage| usage.kind = ClaimKind::Scan);
        claim
    }

    /// Creates an empty claim for work that only spills, and that therefore cannot exceed the budget by itself.
    pub(crate) fn claim_irrevocably(self: &Arc<Self>) -> DiskClaim {
        self.register(None)
    }

    fn register(self: &Arc<Self>, cancel: Option<QueryCancelToken>) -> DiskClaim {
        let mut state = self.state.lock();
        state.last_id += 1;
        let id = state.last_id;
        let budget = self.clone();
        state.claims.insert(
            id,
            Usage {
                cancel,
                ..Usage::default()
            },
        );
        DiskClaim(Arc::new(Registration { budget, id }))
    }

    /// Measures the budget and its use.
    pub(crate) fn status(&self) -> DiskBudgetStatus {
        self.measure(&mut self.state.lock())
    }

    /// Returns whether the free space would remain above the watermark with another file of `bytes` bytes.
    pub(crate) fn has_room_for(&self, bytes: u64) -> bool {
        self.measure_free_bytes() >= self.watermark.saturating_add(bytes)
    }

    /// Returns the free space above the watermark.
    pub(crate) fn measure_headroom(&self) -> u64 {
        self.measure_free_bytes().saturating_sub(self.watermark)
    }

    fn measure_free_bytes(&self) -> u64 {
        rustix::fs::statvfs(&self.dir).map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    fn measure(&self, state: &mut BudgetState) -> DiskBudgetStatus {
        state.claims.values_mut().for_each(Usage::measure_wal);
        let used_bytes = state.used_bytes();
        // If the free space is unknown, only the operator's limit applies.
        let free = self.measure_free_bytes();
        // The other half of the space covers only the checkpoint of the WAL that claims have pinned.
        let free = free.saturating_sub(state.checkpoint_bytes.saturating_sub(state.pinned_wal_bytes()));
        let available = free.saturating_add(used_bytes).saturating_sub(self.watermark);
        DiskBudgetStatus {
            used_bytes,
            limit_bytes: self.limit_bytes(available),
        }
    }

    /// Returns the size of the budget, given the space above the watermark that would be free without its users.
    fn limit_bytes(&self, available_bytes: u64) -> u64 {
        let limit_bytes = (available_bytes / 2).max(BUDGET_BYTES_MIN);
        if self.bytes_max == 0 {
            limit_bytes
        } else {
            limit_bytes.min(self.bytes_max)
        }
    }

    /// Returns the budget for a WAL that has `wal_bytes` bytes, while `headroom_bytes` are free above the watermark.
    pub(crate) fn wal_budget(&self, wal_bytes: u64, headroom_bytes: u64) -> WalBudget {
        if self.list_wal_holders().is_empty() {
            WalBudget::Bytes(self.limit_bytes(headroom_bytes.saturating_add(wal_bytes)))
        } else {
            WalBudget::Claimed
        }
    }

    /// Revokes queries, scans and then the largest claims, until the remaining claims fit in the budget. Called
    /// several times per second.
    pub(crate) fn enforce(&self) {
        let mut state = self.state.lock();
        if state.claims.is_empty() {
            return;
        }
        let limit_bytes = self.measure(&mut state).limit_bytes;
        while state.used_bytes() - state.releasing_bytes() > limit_bytes {
            let revocable = state
                .claims
                .iter()
                .filter(|(_, usage)| usage.cancel.is_some() && !usage.is_releasing());
            let ranked = revocable.map(|(id, usage)| (usage.kind, usage.total_bytes(), *id));
            let chosen = ranked.filter(|(_, bytes, _)| *bytes > 0).max();
            let Some((kind, _, id)) = chosen else { return };
            let usage = &state.claims[&id];
            usage.cancel.iter().for_each(QueryCancelToken::cancel);
            // A query keeps its claim until its files are gone.
            if kind == ClaimKind::Query {
                continue;
            }
            warn!(
                limit_bytes,
                wal_bytes = usage.wal_bytes,
                log_bytes = usage.log_bytes,
                spill_bytes = usage.spill_bytes,
                kind = ?usage.kind,
                "canceled a transfer or backup because it exceeded the disk budget"
            );
            state.claims.remove(&id);
            state.exceeded_at = Some(Instant::now());
        }
    }

    /// Records the disk space that the next checkpoint needs.
    pub(crate) fn set_checkpoint_bytes(&self, bytes: u64) {
        self.state.lock().checkpoint_bytes = bytes;
    }

    /// Returns whether [`Self::cancel_large_queries`] would release disk space.
    pub(crate) fn has_large_queries(&self) -> bool {
        self.state.lock().large_queries().next().is_some()
    }

    /// Marks the present, before a write that may run out of disk space.
    pub(crate) fn mark_queries(&self) -> QueryMark {
        QueryMark {
            release_count: self.query_release_count.load(Ordering::Relaxed),
        }
    }

    /// Returns whether a query has had large temporary files at any time since `mark`.
    ///
    /// A write that has run out of disk space cannot rely on [`Self::has_large_queries`]. Its growing WAL shrinks the
    /// budget, so [`Self::enforce`] may have canceled the query while the write was failing.
    pub(crate) fn had_large_queries_since(&self, mark: QueryMark) -> bool {
        self.has_large_queries() || self.query_release_count.load(Ordering::Relaxed) != mark.release_count
    }

    /// Records that the claim whose previous usage was `usage` releases temporary files.
    fn record_release(&self, usage: &Usage) {
        if usage.is_large_query() {
            self.query_release_count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Cancels the queries with large temporary files, because a write needs the space.
    pub(crate) fn cancel_large_queries(&self) {
        self.state.lock().large_queries().for_each(QueryCancelToken::cancel);
    }

    /// Waits until the queries that [`Self::cancel_large_queries`] has canceled have released their space.
    pub(crate) async fn wait_for_canceled_queries(&self) {
        let started_at = Instant::now();
        let is_pending = || self.state.lock().large_queries().any(QueryCancelToken::is_cancelled);
        while is_pending() && started_at.elapsed() < RELEASE_WAIT_MAX {
            tokio::time::sleep(RELEASE_POLL_INTERVAL).await;
        }
    }

    /// Describes the work that pins the WAL.
    pub(crate) fn list_wal_holders(&self) -> BTreeSet<&'static str> {
        let state = self.state.lock();
        let pinning = state.claims.values().filter(|usage| usage.wal.is_some());
        pinning.map(|usage| usage.wal_holder).collect()
    }

    /// Returns whether a claim was revoked within the last [`PROBLEM_DURATION`].
    pub(crate) fn was_exceeded_recently(&self) -> bool {
        let exceeded_at = self.state.lock().exceeded_at;
        exceeded_at.is_some_and(|at| at.elapsed() < PROBLEM_DURATION)
    }
}

impl BudgetState {
    fn releasing_bytes(&self) -> u64 {
        let releasing = self.claims.values().filter(|usage| usage.is_releasing());
        releasing.map(|usage| usage.spill_bytes).sum()
    }

    fn pinned_wal_bytes(&self) -> u64 {
        self.claims.values().map(|usage| usage.wal_bytes).max().unwrap_or(0)
    }

    /// Returns the tokens of the queries whose temporary files are worth releasing for a write.
    fn large_queries(&self) -> impl Iterator<Item = &QueryCancelToken> {
        self.claims
            .values()
            .filter(|usage| usage.is_large_query())
            .filter_map(|usage| usage.cancel.as_ref())
    }

    /// Returns the total usage. All claims share the same WAL and the same log, so only the largest part of each
    /// counts.
    fn used_bytes(&self) -> u64 {
        let claims = || self.claims.values();
        self.pinned_wal_bytes()
            + claims().map(|usage| usage.log_bytes).max().unwrap_or(0)
            + claims().map(|usage| usage.spill_bytes).sum::<u64>()
    }
}

impl Usage {
    fn is_large_query(&self) -> bool {
        self.kind == ClaimKind::Query && self.spill_bytes > BUDGET_BYTES_MIN
    }

    /// Returns whether this is a canceled query, which is about to delete its temporary files.
    fn is_releasing(&self) -> bool {
        self.kind == ClaimKind::Query && self.cancel.as_ref().is_some_and(QueryCancelToken::is_cancelled)
    }

    fn measure_wal(&mut self) {
        self.wal_bytes = self.wal.as_mut().map_or(0, |(path, smallest_bytes)| {
            let bytes = file_bytes(path);
            *smallest_bytes = bytes.min(*smallest_bytes);
            bytes - *smallest_bytes
        });
    }

    fn total_bytes(&self) -> u64 {
        self.wal_bytes + self.log_bytes + self.spill_bytes
    }
}

fn file_bytes(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |metadata| metadata.len())
}

/// One piece of work's share of the [`DiskBudget`]. The share is returned when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct DiskClaim(Arc<Registration>);

struct Registration {
    budget: Arc<DiskBudget>,
    id: u64,
}

impl DiskClaim {
    /// Passes this claim's usage to `change`. Returns `None` if the claim has been revoked.
    fn update<T>(&self, change: impl FnOnce(&mut Usage) -> T) -> Option<T> {
        self.0.budget.state.lock().claims.get_mut(&self.0.id).map(change)
    }

    pub(crate) fn is_revoked(&self) -> bool {
        self.update(|_| ()).is_none()
    }

    /// Returns the directory for spill files.
    pub(super) fn dir(&self) -> &Path {
        &self.0.budget.dir
    }

    /// Counts the growth of the WAL of `generation` from now on, because the work keeps a snapshot of it open.
    /// `holder` describes the work for an operator.
    pub(crate) fn pin_wal(&self, generation: &Generation, holder: &'static str) {
        let mut path = generation.database().into_os_string();
        path.push("-wal");
        let bytes = file_bytes(path.as_ref());
        self.update(|usage| {
            usage.wal = Some((path.into(), bytes));
            usage.wal_holder = holder;
        });
    }

    /// Records that the work has closed its snapshot.
    pub(crate) fn release_wal(&self) {
        self.update(|usage| usage.wal = None);
    }

    /// Records the size of the log entries that are retained only for this work.
    pub(crate) fn set_log_bytes(&self, bytes: u64) {
        self.update(|usage| usage.log_bytes = bytes);
    }

    /// Returns whether the WAL and the log could grow by as much again as they have grown for this work.
    pub(crate) fn can_double(&self) -> bool {
        let remaining_bytes = self.0.budget.status().remaining_bytes();
        self.update(|usage| usage.wal_bytes + usage.log_bytes <= remaining_bytes) == Some(true)
    }

    /// Returns whether to copy the `bytes` that the work has yet to read to a spill file. They must fit in the budget,
    /// and the WAL must have grown by as many bytes, by [`PINNED_WAL_BYTES_MAX`], or so much that they soon would not
    /// fit anymore. A slow reader therefore causes no extra I/O while there are few writes.
    pub(crate) fn should_spill(&self, bytes: u64) -> bool {
        let wal_bytes = self.update(|usage| {
            usage.measure_wal();
            usage.wal_bytes
        });
        let Some(wal_bytes) = wal_bytes.filter(|wal_bytes| *wal_bytes > 0 && bytes > 0) else {
            return false;
        };
        let status = self.0.budget.status();
        let is_last_chance = !status.fits_spill(bytes + wal_bytes);
        status.fits_spill(bytes) && (is_last_chance || wal_bytes >= PINNED_WAL_BYTES_MAX.min(bytes))
    }

    /// Adds `bytes` to this claim's spill files, unless they do not fit. Returns whether they were added.
    pub(super) fn try_add_spill(&self, bytes: u64) -> bool {
        let mut state = self.0.budget.state.lock();
        if !self.0.budget.measure(&mut state).fits_spill(bytes) {
            return false;
        }
        let Some(usage) = state.claims.get_mut(&self.0.id) else {
            return false;
        };
        usage.spill_bytes += bytes;
        true
    }

    pub(super) fn remove_spill(&self, bytes: u64) {
        self.update(|usage| {
            self.0.budget.record_release(usage);
            usage.spill_bytes -= bytes;
        });
    }

    /// Replaces the `error` of work that was canceled because this claim was revoked.
    pub(crate) fn explain_error(&self, error: sqlite::Error) -> sqlite::Error {
        if !self.is_revoked() {
            return error;
        }
        sqlite::Error::ResourceExhausted {
            what: "copy the database".to_owned(),
            message: "the writes since the copy began exceed the node's disk budget; free some disk space, raise \
                      -disk-budget if it is set, or try again when there are fewer writes"
                .to_owned(),
            is_disk_full: false,
        }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut state = self.budget.state.lock();
        if let Some(usage) = state.claims.remove(&self.id) {
            self.budget.record_release(&usage);
        }
    }
}

/// The claim for the temporary files of one query.
struct QueryClaim {
    claim: DiskClaim,
    cancel: QueryCancelToken,
}

impl ReadDiskBudget for DiskBudget {
    fn claim_for_read(self: Arc<Self>) -> Box<dyn ReadDiskClaim> {
        let cancel = QueryCancelToken::new();
        let claim = self.claim(cancel.clone());
        claim.update(|usage| usage.kind = ClaimKind::Query);
        Box::new(QueryClaim { claim, cancel })
    }
}

impl ReadDiskClaim for QueryClaim {
    fn try_grow(&self, bytes: u64) -> bool {
        !self.is_revoked() && self.claim.try_add_spill(bytes)
    }

    fn shrink(&self, bytes: u64) {
        self.claim.remove_spill(bytes);
    }

    fn is_revoked(&self) -> bool {
        self.cancel.is_cancelled()
    }
}
