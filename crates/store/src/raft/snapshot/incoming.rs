//! Receives and checks a copy of another node's database.
//!
//! The received bytes survive an interruption and a restart ([`DatabaseReceiver`]). The data of loads in progress and
//! the captured row changes follow the last page, and are sent again if that part of the transfer is interrupted.
//! [`ChangesBudget`] limits the changes.
//!
//! Invariant: only one transfer at a time uses the partially received database.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use apply::changes::transfer::IncomingChanges;
use apply::changes::{ChangeLog, transfer};
use bytes::Bytes;
use metrics::{Counter, Registry};
use net::Duplex;
use protocol::Position;
use sqlite::storage::disk::measure_missing_bytes;
use sqlite::transfer::staging::LoadFiles;
use sqlite::{DatabaseReceiver, PendingGeneration, QueryCancelToken, StreamDigest, StreamSummary};
use tokio::sync::{Mutex, MutexGuard, OwnedMutexGuard, mpsc, watch};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::database::{Databases, choose_remover};
use crate::environment::{Runner, run_transfer_step};
use crate::error::error_chain;
use crate::health::ReplicaHealth;
use crate::jobs::{Job, JobPhase};
use crate::raft::codec::VoteMessage;
use crate::raft::messages::{BulkFrameKind, InstallResponse, ReceiverProgress, SnapshotHeader, StartRequest};
use crate::raft::snapshot::changes_budget::ChangesBudget;
use crate::raft::snapshot::frames::{
    STALL_TIMEOUT, decompress_chunk, encode_bulk_frame, recv_message, send_message, unexpected_frame_error,
};
use crate::raft::snapshot::outgoing::ABSENCE_TIMEOUT;

/// How often the receiver reports its progress to the sender.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Coordinates the transfers to one node.
pub(crate) struct IncomingTransfers {
    /// The lock on the partially received database. It contains the time since which that database has been unused, or
    /// `None` if there is no such database.
    partial: Arc<Mutex<Option<Instant>>>,
    /// Locked by a transfer from the leader until its database is installed, so that a second attempt waits for the
    /// result instead of starting over. A resync does not take this lock, because an installation can be waiting for
    /// the resync.
    push: Mutex<()>,
    /// Changes whenever a transfer from the leader begins.
    latest_push: watch::Sender<()>,
    resumed: Counter,
    changes_budget: ChangesBudget,
    databases: Arc<Databases>,
    health: Arc<ReplicaHealth>,
    runner: Runner,
}

impl IncomingTransfers {
    pub(crate) fn new(
        databases: Arc<Databases>,
        health: Arc<ReplicaHealth>,
        changes: ChangeLog,
        runner: Runner,
        registry: &Registry,
    ) -> Self {
        Self {
            databases,
            health,
            runner,
            changes_budget: ChangesBudget::new(changes),
            // The previous process may have left a partial database.
            partial: Arc::new(Mutex::new(Some(Instant::now()))),
            push: Mutex::default(),
            latest_push: watch::Sender::new(()),
            resumed: registry.counter(
                "quorlite_transfers_resumed_total",
                "Total number of interrupted database transfers to this node that continued where they had stopped.",
            ),
        }
    }

    /// Supersedes any earlier transfer from the leader, whose connection is probably dead, and waits until it has
    /// ended.
    pub(crate) async fn begin_push(&self) -> PushGuard<'_> {
        self.latest_push.send_replace(());
        PushGuard {
            latest_push: self.latest_push.subscribe(),
            _lock: self.push.lock().await,
        }
    }

    /// Deletes a partially received database whose sender has stopped keeping its copy.
    pub(crate) fn remove_abandoned(&self) {
        let Ok(mut unused_since) = self.partial.try_lock() else {
            return;
        };
        if unused_since
            .take_if(|since| since.elapsed() >= ABSENCE_TIMEOUT)
            .is_none()
        {
            return;
        }
        let remover = choose_remover(self.runner);
        if let Err(error) = DatabaseReceiver::remove_partial(&self.databases.generations_dir(), remover) {
            warn!(
                error = error_chain(&error),
                "could not remove a partially received database"
            );
        }
    }
}

/// The exclusive right to install a database that the leader has pushed.
pub(crate) struct PushGuard<'t> {
    latest_push: watch::Receiver<()>,
    _lock: MutexGuard<'t, ()>,
}

impl PushGuard<'_> {
    /// Waits until a newer transfer from the leader has begun.
    pub(crate) async fn superseded(&mut self) {
        // The channel cannot close while this guard borrows its owner.
        self.latest_push.changed().await.ok();
    }
}

/// Exclusive access to the partially received database.
struct PartialGuard(OwnedMutexGuard<Option<Instant>>);

impl Drop for PartialGuard {
    fn drop(&mut self) {
        *self.0 = Some(Instant::now());
    }
}

/// Why a database could not be received.
#[derive(Debug)]
pub(crate) enum ReceiveError {
    /// The connection failed. The transfer can resume.
    Interrupted(io::Error),
    /// The database failed its checksum or its integrity check.
    Invalid(sqlite::Error),
    /// The database does not fit on this node's disk.
    NoSpace { missing_bytes: u64 },
    /// This node could not store or install the database.
    Failed(io::Error),
}

impl From<io::Error> for ReceiveError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error)
    }
}

impl From<ReceiveError> for io::Error {
    fn from(error: ReceiveError) -> Self {
        match error {
            ReceiveError::Interrupted(error) | ReceiveError::Failed(error) => error,
            ReceiveError::Invalid(error) => Self::other(error),
            ReceiveError::NoSpace { missing_bytes } => Self::other(describe_missing_space(missing_bytes)),
        }
    }
}

fn describe_missing_space(missing_bytes: u64) -> String {
    format!("the disk of the receiving node has no space for the database, and needs {missing_bytes} more bytes")
}

/// Waits for `work`, and reports the progress of `job` to the sender in the meantime.
pub(crate) async fn report_progress<T>(tx: &mpsc::Sender<Bytes>, job: &Job, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    loop {
        if let Ok(done) = tokio::time::timeout(REPORT_INTERVAL, &mut work).await {
            return done;
        }
        let status = job.status();
        let progress = ReceiverProgress {
            phase: status.phase as u32,
            done_bytes: status.done_bytes,
            total_bytes: status.total_bytes,
            steps: job.steps(),
        };
        // A complete database is checked and installed even if the connection has failed.
        tx.try_send(encode_bulk_frame(BulkFrameKind::Progress(progress))).ok();
    }
}

/// Sends this node's vote or the error to the sender. An interruption is not reported, so the sender keeps its copy.
pub(crate) async fn report_result(tx: &mpsc::Sender<Bytes>, result: Result<Option<VoteMessage>, &ReceiveError>) {
    let (error, vote, is_database_invalid) = match result {
        Ok(vote) => (String::new(), vote, false),
        Err(ReceiveError::Interrupted(_)) => return,
        Err(ReceiveError::Invalid(error)) => (error_chain(error), None, true),
        Err(ReceiveError::NoSpace { missing_bytes }) => (describe_missing_space(*missing_bytes), None, false),
        Err(ReceiveError::Failed(error)) => (error_chain(error), None, false),
    };
    let response = InstallResponse {
        error,
        vote,
        is_database_invalid,
    };
    // If the response is lost, the sender tries again or times out.
    let _ = tokio::time::timeout(STALL_TIMEOUT, send_message(tx, BulkFrameKind::Done(response))).await;
}

/// Runs a long blocking step of `phase`. `work` receives a callback for its progress, which returns false once this
/// future has been dropped, e.g. because the node is shutting down.
async fn run_phase<R: Send + 'static>(
    runner: Runner,
    job: Job,
    phase: JobPhase,
    work: impl FnOnce(&mut dyn FnMut(u64, u64) -> bool) -> R + Send + 'static,
) -> io::Result<R> {
    struct CancelOnDrop(QueryCancelToken);

    impl Drop for CancelOnDrop {
        fn drop(&mut self) {
            self.0.cancel();
        }
    }

    let cancel = QueryCancelToken::new();
    let _cancel_on_drop = CancelOnDrop(cancel.clone());
    let step = run_transfer_step(runner, move || {
        work(&mut |done_bytes, total_bytes| {
            job.set_progress(phase, done_bytes, total_bytes);
            !cancel.is_cancelled()
        })
    });
    step.await.map_err(io::Error::other)
}

/// The files that a transfer writes. They move to a blocking thread for each step, together with their lock.
struct ReceivedFiles {
    loads: LoadFiles,
    changes: IncomingChanges,
    database: DatabaseReceiver,
    // Declared last, so that the files are closed first.
    _lock: PartialGuard,
}

impl ReceivedFiles {
    async fn open(transfers: &IncomingTransfers, header: &SnapshotHeader, job: &Job) -> Result<Self, ReceiveError> {
        let lock = PartialGuard(transfers.partial.clone().lock_owned().await);
        let copy_id = header.copy_id;
        let bytes = header.bytes;
        let loads = LoadFiles::with_guards(&transfers.databases.generations_dir());
        let pending = transfers.databases.begin_generation().map_err(io::Error::other)?;
        let databases = transfers.databases.clone();
        let opened = run_phase(transfers.runner, job.clone(), JobPhase::Resuming, move |progress| {
            if !databases.budget.has_room_for(bytes) {
                databases.discard_kept();
            }
            let changes = IncomingChanges::new(pending.dir());
            match DatabaseReceiver::open(pending, copy_id, bytes, progress) {
                Ok(database) => Ok(Self {
                    loads,
                    changes,
                    database,
                    _lock: lock,
                }),
                Err(error) if error.is_disk_full() => Err(ReceiveError::NoSpace {
                    missing_bytes: measure_missing_bytes(&databases.generations_dir(), bytes).max(1),
                }),
                Err(error) => Err(io::Error::other(error).into()),
            }
        });
        opened.await?
    }

    /// Stores the data of a frame. This call blocks.
    fn write(&mut self, frame: BulkFrameKind) -> io::Result<()> {
        let written = match frame {
            BulkFrameKind::Chunk(chunk) => self.database.write(&chunk),
            BulkFrameKind::Compressed(chunk) => self.database.write(&decompress_chunk(&chunk)?),
            BulkFrameKind::LoadData(part) => self.loads.write(part.load, part.offset, &part.bytes),
            BulkFrameKind::Changes(part) => {
                self.changes.write(&part);
                Ok(())
            }
            BulkFrameKind::Rejected(reason) => return Err(io::Error::other(reason)),
            _ => return Err(unexpected_frame_error()),
        };
        written.map_err(io::Error::other)
    }

    /// Checks the database and makes all files durable. This call blocks.
    fn finish(
        mut self,
        sent: StreamSummary,
        databases: &Databases,
        progress: &mut dyn FnMut(u64, u64) -> bool,
    ) -> Result<PendingGeneration, ReceiveError> {
        self.loads.sync().map_err(io::Error::other)?;
        self.database
            .finish(sent, databases.options(), progress)
            .map_err(|error| {
                if error.is_corruption() || matches!(error, sqlite::Error::Transfer(_) | sqlite::Error::Sqlite { .. }) {
                    ReceiveError::Invalid(error)
                } else {
                    ReceiveError::Failed(io::Error::other(error))
                }
            })
    }
}

/// A database that has been received completely, but has not been checked yet.
pub(crate) struct Download {
    files: ReceivedFiles,
    digest: StreamDigest,
    is_unconfirmed: bool,
    job: Job,
}

impl Download {
    /// Requests and stores the part of the copy in `header` that this node is missing.
    pub(crate) async fn receive(
        transfers: &IncomingTransfers,
        duplex: &mut Duplex,
        header: &SnapshotHeader,
        job: &Job,
    ) -> Result<Self, ReceiveError> {
        let mut files = ReceivedFiles::open(transfers, header, job).await?;
        let bytes = header.bytes;
        let offset = files.database.bytes();
        info!(
            bytes,
            offset,
            index = header.last.map(|at| at.index),
            "receiving database"
        );
        if offset > 0 {
            transfers.resumed.inc();
        }
        let missing_from = if transfers.health.is_quarantined() {
            // A quarantined node's captured row changes may be incorrect too, so request all of the sender's changes.
            0
        } else {
            transfer::last_segment_start(&transfer::changes_dir(&transfers.databases.generations_dir()))
        };
        let budget = &transfers.changes_budget;
        let headroom = transfers.databases.budget.measure_headroom();
        let bytes_max = budget.compute_bytes_max(headroom.saturating_sub(bytes.saturating_sub(offset)));
        files.changes.set_bytes_max(bytes_max);
        let changes_from = transfer::fit_in_budget(&header.changes, missing_from, bytes_max);
        if changes_from != missing_from {
            warn!(
                bytes_max,
                "requesting only the newest row changes; the change feed will have a gap"
            );
        }
        let requested = send_message(&duplex.tx, BulkFrameKind::Start(StartRequest { offset, changes_from })).await;
        requested.map_err(ReceiveError::Interrupted)?;
        let segments = transfer::select_segments(&header.changes, changes_from);
        let total_bytes = bytes + segments.iter().map(|segment| segment.bytes).sum::<u64>();
        let mut changes_bytes = 0;
        loop {
            let done_bytes = files.database.bytes() + changes_bytes;
            job.set_progress(JobPhase::Copying, done_bytes, total_bytes.max(done_bytes));
            let frame = recv_message(&mut duplex.rx).await.map_err(ReceiveError::Interrupted)?;
            if let BulkFrameKind::Changes(chunk) = &frame {
                budget.record_chunk(changes_bytes, chunk.bytes.len() as u64);
                changes_bytes += chunk.bytes.len() as u64;
            }
            if let BulkFrameKind::End(hash) = frame {
                budget.record_completion();
                let digest = StreamDigest { bytes, hash };
                let job = job.clone();
                return Ok(Self {
                    files,
                    digest,
                    is_unconfirmed: header.is_unconfirmed,
                    job,
                });
            }
            let written = run_transfer_step(transfers.runner, move || files.write(frame).map(|()| files)).await;
            files = written.map_err(io::Error::other)??;
        }
    }

    /// Checks the database, which must include all entries through `position`. Returns the new generation.
    pub(crate) async fn check(
        self,
        transfers: &IncomingTransfers,
        position: Position,
    ) -> Result<PendingGeneration, ReceiveError> {
        let Self {
            files,
            digest,
            is_unconfirmed,
            job,
        } = self;
        let sent = StreamSummary {
            digest,
            position: Some(position),
        };
        let databases = transfers.databases.clone();
        job.set_progress(JobPhase::Checking, 0, digest.bytes);
        let checked = run_phase(transfers.runner, job, JobPhase::Checking, move |progress| {
            let pending = files.finish(sent, &databases, progress)?;
            if is_unconfirmed {
                pending.checksums().set_unconfirmed(true).map_err(io::Error::other)?;
            }
            Ok(pending)
        });
        checked.await?
    }
}
