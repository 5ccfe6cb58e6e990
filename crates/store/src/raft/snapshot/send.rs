//! Sends a copy of the database to one node.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use apply::changes::transfer;
use apply::changes::transfer::OutgoingChanges;
use bytes::Bytes;
use net::Duplex;
use sqlite::PendingLoad;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tracing::info;

use crate::database::Databases;
use crate::environment::{Random, Runner, run_transfer_step};
use crate::events::{Event, EventKind};
use crate::health::ReplicaHealth;
use crate::jobs::{Job, JobKind, JobPhase, STEP_TIME_MAX};
use crate::member::Peer;
use crate::raft::codec::VoteMessage;
use crate::raft::log::evidence::Evidence;
use crate::raft::messages::{
    BulkFrameKind, InstallResponse, LoadDataChunk, ReceiverProgress, SnapshotHeader, StartRequest,
};
use crate::raft::snapshot::copy::SharedCopy;
use crate::raft::snapshot::frames::{
    CHUNK_BYTES, compress_chunk, encode_bulk_frame, recv_message, send_frame, send_message, unexpected_frame_error,
};
use crate::raft::snapshot::outgoing::{CopyLease, CopyRequest, CopyRequirement, OutgoingTransfers};
use crate::state::NodeState;

/// Size of the first chunk. Later chunks are as large as all earlier chunks together, up to [`CHUNK_BYTES`]. Starting
/// small lets the simulator, whose databases are tiny, interrupt a transfer between two chunks.
const FIRST_CHUNK_BYTES: u64 = 16 * 1024;

/// An attempt fails if the receiver's progress is unchanged for this long. The copy is kept, and a receiver that has
/// all pages finishes without the sender.
const PROGRESS_TIMEOUT: Duration = STEP_TIME_MAX;

/// Sends this node's database to its peers.
pub(crate) struct DatabaseSender {
    pub state: Arc<NodeState>,
    pub health: Arc<ReplicaHealth>,
    pub outgoing: Arc<OutgoingTransfers>,
    pub databases: Arc<Databases>,
    pub evidence: Arc<Evidence>,
    pub random: Arc<dyn Random>,
    pub runner: Runner,
}

impl DatabaseSender {
    /// Sends the database to a follower and waits until the follower has installed it. Returns the follower's vote.
    ///
    /// # Errors
    ///
    /// Returns `InvalidData` if the follower found the database to be invalid, and `WouldBlock` if the transfer has to
    /// wait for its turn.
    pub(crate) async fn push(
        &self,
        peer: &Peer,
        duplex: Duplex,
        vote: VoteMessage,
        requirement: CopyRequirement,
    ) -> io::Result<Option<VoteMessage>> {
        let lease = self.lease_copy(peer, vote.term, requirement).await?;
        let response = self.transfer(peer, duplex, lease, Some(vote)).await?;
        Ok(response.vote)
    }

    pub(crate) async fn lease_copy(
        &self,
        peer: &Peer,
        term: u64,
        requirement: CopyRequirement,
    ) -> io::Result<CopyLease> {
        let request = CopyRequest {
            peer: peer.id,
            term,
            requirement,
        };
        self.outgoing
            .lease(request, &self.databases, self.random.next(), self.runner)
            .await
    }

    /// Sends the copy of `lease`, and returns the receiver's response once it has succeeded.
    pub(crate) async fn transfer(
        &self,
        peer: &Peer,
        mut duplex: Duplex,
        lease: CopyLease,
        vote: Option<VoteMessage>,
    ) -> io::Result<InstallResponse> {
        let job = self.databases.jobs.begin(JobKind::SendDatabase, Some(&peer.name));
        let summary = format!("started to send the database to {}", peer.name);
        self.state.events.record(Event::info(EventKind::Transfer, summary));
        let (start_tx, start_rx) = oneshot::channel();
        let response = tokio::select! {
            biased;
            response = read_reports(&mut duplex.rx, start_tx, &lease, &job) => response?,
            error = lease.wait_discarded() => return Err(error),
            // If the stream is closed, the receiver's response may still explain why.
            Some(error) = async {
                let sent = self.send_frames(peer, &duplex.tx, &lease, vote, start_rx).await;
                if duplex.tx.is_closed() { None } else { sent.err() }
            } => {
                lease.reject_copy();
                return Err(error);
            }
        };
        if response.error.is_empty() {
            lease.complete(&self.databases);
            Ok(response)
        } else if response.is_database_invalid {
            lease.reject_copy();
            Err(io::Error::new(io::ErrorKind::InvalidData, response.error))
        } else {
            lease.remove_receiver();
            Err(io::Error::other(response.error))
        }
    }

    /// Sends the header, the missing pages, the data of loads in progress, the row changes and the checksum.
    async fn send_frames(
        &self,
        peer: &Peer,
        tx: &mpsc::Sender<Bytes>,
        lease: &CopyLease,
        vote: Option<VoteMessage>,
        start: oneshot::Receiver<StartRequest>,
    ) -> io::Result<()> {
        let copy = &lease.copy;
        let bytes = copy.header.bytes;
        let index = copy.header.position.index;
        let changes_dir = transfer::changes_dir(&self.databases.generations_dir());
        let offered = transfer::offer_segments(&changes_dir, index);
        let header = SnapshotHeader {
            vote,
            last: Some(copy.header.position),
            membership: copy.header.membership.clone(),
            bytes,
            copy_id: copy.header.id,
            history: self.evidence.describe_latest_history(),
            is_unconfirmed: copy.header.is_unconfirmed,
            changes: offered.clone(),
        };
        send_message(tx, BulkFrameKind::Header(header)).await?;
        let Ok(start) = start.await else { return Ok(()) };
        match start.offset {
            0 => info!(peer = %peer.name, bytes, index, "sending database"),
            offset => info!(peer = %peer.name, bytes, index, offset, "resuming database transfer"),
        }
        self.send_pages(tx, copy, start.offset).await?;
        self.send_load_data(tx, copy).await?;
        let requested = transfer::select_segments(&offered, start.changes_from);
        self.send_changes(tx, OutgoingChanges::new(changes_dir, requested))
            .await?;
        send_message(tx, BulkFrameKind::End(copy.hash().await?)).await
    }

    async fn send_pages(&self, tx: &mpsc::Sender<Bytes>, copy: &SharedCopy, mut offset: u64) -> io::Result<()> {
        let compresses = self.databases.compresses_transfers();
        while offset < copy.header.bytes {
            // A transfer can resume at any offset. Return to aligned offsets, at which whole pages are read in bulk.
            let chunk_bytes = offset.next_power_of_two().clamp(FIRST_CHUNK_BYTES, CHUNK_BYTES as u64);
            let chunk = copy.read(offset, (chunk_bytes - offset % chunk_bytes) as usize).await?;
            let bytes = chunk.len() as u64;
            // Encode the frame in the background too, because encoding copies the chunk.
            let frame = run_transfer_step(self.runner, move || {
                if compresses {
                    encode_bulk_frame(compress_chunk(&chunk))
                } else {
                    encode_bulk_frame(BulkFrameKind::Chunk(chunk))
                }
            });
            send_frame(tx, frame.await.map_err(io::Error::other)?).await?;
            self.outgoing.sent_bytes.inc_by(bytes);
            offset += bytes;
        }
        Ok(())
    }

    /// Sends the staged data of unfinished `/db/load` imports, up to the lengths recorded in the database.
    async fn send_load_data(&self, tx: &mpsc::Sender<Bytes>, copy: &Arc<SharedCopy>) -> io::Result<()> {
        for (number, load) in copy.header.loads.iter().enumerate() {
            for offset in (0..load.load.bytes).step_by(CHUNK_BYTES) {
                let copy = copy.clone();
                let frame = run_transfer_step(self.runner, move || read_load_frame(&copy.header.loads[number], offset));
                send_frame(tx, frame.await.map_err(io::Error::other)?.map_err(io::Error::other)?).await?;
            }
        }
        Ok(())
    }

    async fn send_changes(&self, tx: &mpsc::Sender<Bytes>, mut outgoing: OutgoingChanges) -> io::Result<()> {
        loop {
            let read = run_transfer_step(self.runner, move || {
                let frame = outgoing
                    .next_chunk(CHUNK_BYTES)
                    .map(|part| encode_bulk_frame(BulkFrameKind::Changes(part)));
                (outgoing, frame)
            });
            let (returned, frame) = read.await.map_err(io::Error::other)?;
            outgoing = returned;
            match frame {
                Some(frame) => send_frame(tx, frame).await?,
                None => return Ok(()),
            }
        }
    }
}

/// Detects a receiver that keeps sending reports but makes no progress, e.g. because its disk hangs.
#[derive(Default)]
struct StallDetector {
    /// The latest report, and when it was first received.
    latest: Option<(ReceiverProgress, Instant)>,
}

impl StallDetector {
    /// Fails with `TimedOut` if `progress` has been unchanged for [`PROGRESS_TIMEOUT`].
    fn observe(&mut self, progress: ReceiverProgress, now: Instant) -> io::Result<()> {
        let unchanged = self.latest.filter(|(latest, _)| *latest == progress);
        let since = unchanged.map_or(now, |(_, since)| since);
        self.latest = Some((progress, since));
        if now - since < PROGRESS_TIMEOUT {
            return Ok(());
        }
        let text = format!("peer made no progress for {PROGRESS_TIMEOUT:?} during a database transfer");
        Err(io::Error::new(io::ErrorKind::TimedOut, text))
    }
}

/// Reads the receiver's frames until its response arrives. Passes its request for data to `start`.
async fn read_reports(
    rx: &mut mpsc::Receiver<Bytes>,
    start: oneshot::Sender<StartRequest>,
    lease: &CopyLease,
    job: &Job,
) -> io::Result<InstallResponse> {
    let mut start = Some(start);
    let mut stall_detector = StallDetector::default();
    loop {
        match recv_message(rx).await? {
            BulkFrameKind::Start(request) => {
                // Nothing waits for the request if the header could not be sent.
                start.take().ok_or_else(unexpected_frame_error)?.send(request).ok();
            }
            BulkFrameKind::Progress(progress) => {
                stall_detector.observe(progress, Instant::now())?;
                let phase = JobPhase::of_transfer(progress.phase).unwrap_or(JobPhase::Preparing);
                job.set_progress(phase, progress.done_bytes, progress.total_bytes);
                if matches!(phase, JobPhase::Checking | JobPhase::Installing) {
                    lease.record_all_pages_received();
                }
            }
            BulkFrameKind::Done(response) => return Ok(response),
            _ => return Err(unexpected_frame_error()),
        }
    }
}

fn read_load_frame(load: &PendingLoad, offset: u64) -> Result<Bytes, sqlite::Error> {
    let mut bytes = vec![0; CHUNK_BYTES];
    let filled = load.read(offset, &mut bytes)?;
    bytes.truncate(filled);
    Ok(encode_bulk_frame(BulkFrameKind::LoadData(LoadDataChunk {
        load: load.load.id,
        offset,
        bytes: bytes.into(),
    })))
}

#[cfg(test)]
mod tests;
