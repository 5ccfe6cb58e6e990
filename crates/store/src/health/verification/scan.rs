//! Runs the scans that hash a database in the background: one range for a `Verify` entry, or the whole database for a
//! client.
//!
//! ```text
//!  …, entry, Verify ──► batch commits ──► snapshot pinned ──► next batch, …
//!                                               └──► hashed and checked on a separate thread ──► hashes stored
//! ```
//!
//! Invariants:
//!
//! * The hashes describe the state immediately after the entry, regardless of batch boundaries.
//! * A scan has no deadline. It ends early only if it is canceled.
//! * A range runs at the CPU priority of database transfers.
//! * The verification thread only reads, and takes no locks that other threads wait for, because a low-priority thread
//!   may be descheduled at any time.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::entry::VerifyEntry;
use sqlite::limits::sizes::STACK_BYTES;
use sqlite::read::scheduler::{BackgroundWork, lower_thread_priority};
use sqlite::{
    ContentSnapshot, HashedPostings, IntegrityStatus, PageChecksums, QueryCancelToken, ScanProgress, SnapshotHash,
    SnapshotLimits,
};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tracing::{debug, info, warn};

use super::{ChainLink, PROGRESS_LOG_INTERVAL, ProgressEstimate, RANGE_ATTEMPTS_MAX, RangeJob, RangeResult, Verifier};
use crate::database::Databases;
use crate::environment::{ClockMonitor, Runner};
use crate::error::{Error, error_chain};
use crate::health::corruption::KnownCorruption;
use crate::health::state_hash::{CORRUPT, HashKind, INTACT, NO_CORRUPT_INDEX, StateHash, StateHashes};

/// Where the scan of a range records its results.
pub(crate) struct ScanResults {
    pub verifier: Arc<Verifier>,
    pub corruption: Arc<KnownCorruption>,
    pub checksums: Arc<PageChecksums>,
    pub state_hashes: Arc<StateHashes>,
}

/// Counts the WAL that a scan's snapshot pins toward the disk budget, until the result is dropped.
fn claim_wal(databases: &Databases, cancel: &QueryCancelToken) -> impl Send + use<> {
    let claim = databases.budget.claim_for_scan(cancel.clone());
    claim.pin_wal(&databases.current(), "a verification or content hash");
    claim
}

/// Opens a snapshot for a scan, and returns it with the size of the database in bytes.
fn pin_snapshot(databases: &Databases, cancel: &QueryCancelToken) -> Result<(ContentSnapshot, u64), sqlite::Error> {
    let snapshot = databases.readers().pin_content(SnapshotLimits {
        age_max: Duration::MAX,
        cancel: cancel.clone(),
    })?;
    let bytes = snapshot.used_bytes()?;
    Ok((snapshot, bytes))
}

/// Starts verifying the range that `entry` names. `index` is the index of that entry, which must be the last applied
/// entry. Returns once the snapshot is pinned.
pub(crate) async fn start_range(
    databases: &Arc<Databases>,
    results: ScanResults,
    clocks: &Arc<ClockMonitor>,
    runner: Runner,
    entry: &VerifyEntry,
    index: u64,
) {
    let verifier = results.verifier.clone();
    verifier.set_generation(databases.current().number());
    let Some(job) = verifier.begin_range(entry, index, clocks.now_us()) else {
        return;
    };
    if entry.previous_index == 0 && job.previous.is_some() {
        verifier.record_pass_start();
    }
    let scan = Arc::new(RangeScan {
        clocks: clocks.clone(),
        epoch: results.state_hashes.epoch(),
        results,
        job,
    });
    let cancel = scan.job.cancel.clone();
    let claim = claim_wal(databases, &cancel);
    let databases = databases.clone();
    let (snapshot, bytes) = match runner.run_blocking(move || pin_snapshot(&databases, &cancel)).await {
        Ok(Ok(pinned)) => pinned,
        Ok(Err(error)) => return scan.finish(Err(error)),
        Err(error) => return debug!(%error, "could not start verification"),
    };
    verifier.update_pass(&scan.job, |pass| pass.database_bytes = bytes);
    if runner == Runner::Inline {
        scan.save_attempt();
        let result = scan.job.scan(&snapshot);
        drop(snapshot);
        return scan.finish(result);
    }
    tokio::spawn(async move {
        if let Err(error) = scan.run_in_background(snapshot).await {
            warn!(%error, "could not verify database");
        }
        drop(claim);
    });
}

impl RangeJob {
    fn scan(&self, snapshot: &ContentSnapshot) -> Result<RangeResult, sqlite::Error> {
        snapshot.recheck_corrupt_pages()?;
        let range = snapshot.hash_range(self.entry.start.as_ref(), self.entry.bytes_max, &self.progress)?;
        let is_in_pass = self.previous.is_some();
        let is_last = is_in_pass && range.next.is_none();
        let postings = if is_in_pass {
            snapshot.hash_postings(&range, &self.progress)?
        } else {
            None
        };
        Ok(RangeResult {
            postings,
            system_tables_hash: is_last
                .then(|| snapshot.hash_system_tables(&self.progress))
                .transpose()?,
            integrity: is_in_pass
                .then(|| snapshot.check_range(&range, &self.progress))
                .transpose()?,
            hash: range.hash,
            next: range.next,
        })
    }
}

/// A snapshot and the result of scanning it. The scan's thread returns the snapshot, because closing it takes locks.
type ScannedSnapshot = (ContentSnapshot, Result<RangeResult, sqlite::Error>);

/// A running range. Dropping it reports the range as ended.
struct RangeScan {
    results: ScanResults,
    clocks: Arc<ClockMonitor>,
    /// Identifies the database that is being verified. The epoch changes when the database is replaced, and the hashes
    /// of this scan are then discarded.
    epoch: u64,
    job: RangeJob,
}

impl RangeScan {
    /// Scans `snapshot` on a separate thread, and records the result.
    async fn run_in_background(self: Arc<Self>, snapshot: ContentSnapshot) -> Result<(), Error> {
        let scan = self.clone();
        Runner::Threads.run_blocking(move || scan.save_attempt()).await?;
        let (snapshot, result) = self.scan_on_thread(snapshot).await?;
        Runner::Threads
            .run_blocking(move || {
                drop(snapshot);
                self.finish(result);
            })
            .await
    }

    async fn scan_on_thread(&self, snapshot: ContentSnapshot) -> Result<ScannedSnapshot, Error> {
        let job = self.job.clone();
        let (done, scanned) = oneshot::channel();
        let thread = thread::Builder::new().name("verify".to_owned()).stack_size(STACK_BYTES);
        let started = thread.spawn(move || {
            lower_thread_priority(BackgroundWork::Transfer);
            let result = job.scan(&snapshot);
            // The receiver is dropped when the node stops.
            let _ = done.send((snapshot, result));
        });
        started.map_err(Error::io("could not spawn verification thread".to_owned()))?;
        scanned
            .await
            .map_err(|_| Error::Stopped("the verification thread has panicked".to_owned()))
    }

    /// Saves the number of attempts before the scan starts, because the scan may crash the process.
    fn save_attempt(&self) {
        if self.job.previous.is_some() && self.results.verifier.is_running(&self.job) {
            self.results.verifier.save();
        }
    }

    fn finish(&self, result: Result<RangeResult, sqlite::Error>) {
        let index = self.job.index;
        let verifier = &self.results.verifier;
        if !verifier.is_running(&self.job) {
            return debug!(index, "verification of a range was canceled");
        }
        match result {
            Ok(result) => self.record_result(&result),
            Err(error) => {
                let is_corruption = error.is_corruption();
                let error = error_chain(&error);
                if is_corruption {
                    warn!(index, error, "verification found corrupt database pages");
                    // A corrupt page is recorded as such, so that it is forgotten once the page is intact or accepted.
                    if !self.results.checksums.has_corrupt_page() {
                        self.results.corruption.record(error.clone());
                    }
                    verifier.mark_corrupt(&self.job);
                } else {
                    warn!(index, error, "could not verify database");
                }
                self.report_found_corruption();
                verifier.update_pass(&self.job, |pass| {
                    // Another attempt would fail on the same page.
                    pass.attempts = if is_corruption {
                        RANGE_ATTEMPTS_MAX
                    } else {
                        pass.attempts
                    };
                    pass.error = error;
                });
            }
        }
        verifier.save();
    }

    fn record_result(&self, result: &RangeResult) {
        let index = self.job.index;
        if let Some(problem) = result.postings.as_ref().and_then(HashedPostings::describe_corruption) {
            warn!(index, problem, "a full-text index failed SQLite's integrity check");
            self.results.corruption.record(problem);
        }
        match &result.integrity {
            Some(IntegrityStatus::Corrupt(problem)) => {
                warn!(index, problem, "database failed SQLite's integrity check");
                self.results.corruption.record(problem.clone());
            }
            Some(IntegrityStatus::Unknown(reason)) => warn!(
                index,
                reason, "could not run SQLite's integrity check; only the content hashes will be compared"
            ),
            Some(IntegrityStatus::Intact) | None => {}
        }
        let link = self
            .results
            .verifier
            .extend_chain(&self.job, result, self.clocks.now_us());
        // Record the integrity check result before the hashes. Otherwise a concurrent comparison could see the hash of a
        // corrupt database without the failed check, and count that hash as a vote against intact nodes.
        match &link {
            Some(link) => self.record_integrity(link, result),
            None => self.report_found_corruption(),
        }
        self.record_hash(HashKind::Range, result.hash);
        if let (Some(link), Some(system_tables_hash)) = (link, result.system_tables_hash) {
            self.record_hash(HashKind::InternalState, system_tables_hash);
            self.record_hash(HashKind::Content, link.hash);
            let intact = !link.is_corrupt && !link.has_unchecked_table && link.corrupt_indexes_hash == NO_CORRUPT_INDEX;
            info!(
                index,
                content = format!("{:016x}", link.hash),
                intact,
                "database verified"
            );
        }
    }

    /// Records [`CORRUPT`] if the pass has found corruption, even though this node cannot complete the pass. The other
    /// nodes record [`INTACT`] only at the last range, and results are compared only at the same index.
    fn report_found_corruption(&self) {
        if self.results.verifier.has_found_corruption(&self.job) {
            self.record_hash(HashKind::IntegrityCheck, CORRUPT);
        }
    }

    /// Records [`CORRUPT`] if a table has failed the integrity check so far, or [`INTACT`] once all tables have passed.
    fn record_integrity(&self, link: &ChainLink, result: &RangeResult) {
        self.record_hash(HashKind::FullTextCheck, link.corrupt_indexes_hash);
        if link.is_corrupt {
            self.results.verifier.mark_corrupt(&self.job);
            return self.record_hash(HashKind::IntegrityCheck, CORRUPT);
        }
        // Only a check of every table shows that other nodes can be repaired from this database, or that known
        // corruption has been repaired.
        if result.next.is_none() && !link.has_unchecked_table {
            if link.corrupt_indexes_hash == NO_CORRUPT_INDEX {
                self.results.corruption.clear();
            }
            self.record_hash(HashKind::IntegrityCheck, INTACT);
        }
    }

    fn record_hash(&self, kind: HashKind, hash: u64) {
        let index = self.job.index;
        self.results
            .state_hashes
            .record_in_epoch(self.epoch, StateHash { kind, index, hash });
    }
}

impl Drop for RangeScan {
    fn drop(&mut self) {
        self.results.verifier.end_range(&self.job);
    }
}

/// The scans that hash the whole database for clients.
#[derive(Debug, Default)]
pub(crate) struct HashRequests(Mutex<Vec<Weak<HashRequest>>>);

/// A scan of the whole database. Dropping it cancels the scan.
#[derive(Debug)]
struct HashRequest {
    progress: Arc<ScanProgress>,
    cancel: QueryCancelToken,
    database_bytes: u64,
    started_at: Instant,
}

impl HashRequests {
    /// Hashes the whole database in one snapshot. Dropping the future cancels the scan.
    pub(crate) async fn hash(&self, databases: &Arc<Databases>, runner: Runner) -> Result<SnapshotHash, Error> {
        let databases = databases.clone();
        let cancel = QueryCancelToken::new();
        let token = cancel.clone();
        let _claim = claim_wal(&databases, &cancel);
        let (snapshot, database_bytes) = runner.run_blocking(move || pin_snapshot(&databases, &token)).await??;
        let request = Arc::new(HashRequest {
            progress: Arc::default(),
            cancel,
            database_bytes,
            started_at: Instant::now(),
        });
        {
            let mut requests = self.0.lock();
            requests.retain(|request| request.strong_count() > 0);
            requests.push(Arc::downgrade(&request));
        }
        let progress = request.progress.clone();
        let mut hashed = pin!(runner.run_low_priority(move || snapshot.hash(&progress)));
        loop {
            if let Ok(hashed) = timeout(PROGRESS_LOG_INTERVAL, &mut hashed).await {
                return Ok(hashed??);
            }
            let ProgressEstimate { percent, time_left } = request.estimate();
            info!(
                percent,
                seconds_left = time_left.map(|time| time.as_secs()),
                "hashing database"
            );
        }
    }

    /// Returns the progress of the oldest running scan.
    pub(crate) fn progress(&self) -> Option<ProgressEstimate> {
        let request = self.0.lock().iter().find_map(Weak::upgrade)?;
        Some(request.estimate())
    }
}

impl HashRequest {
    fn estimate(&self) -> ProgressEstimate {
        ProgressEstimate::new(self.progress.bytes(), self.database_bytes, self.started_at.elapsed())
    }
}

impl Drop for HashRequest {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

/// Hashes the whole database on the calling thread.
pub(crate) fn hash_database(databases: &Databases) -> Result<u64, sqlite::Error> {
    let (snapshot, _) = pin_snapshot(databases, &QueryCancelToken::new())?;
    Ok(snapshot.hash(&Arc::default())?.hash)
}

/// Hashes the range that `entry` names on the calling thread.
pub(crate) fn hash_range(databases: &Databases, entry: &VerifyEntry) -> Result<sqlite::HashedRange, sqlite::Error> {
    let (snapshot, _) = pin_snapshot(databases, &QueryCancelToken::new())?;
    snapshot.hash_range(entry.start.as_ref(), entry.bytes_max, &Arc::default())
}
