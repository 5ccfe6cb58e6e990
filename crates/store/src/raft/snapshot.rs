//! Transfers whole databases between nodes.
//!
//! The leader pushes its database to a follower that needs purged log entries ([`send`]). A node that must replace its
//! own database pulls the leader's copy ([`resync`]). In both cases the sender *pins* the database, i.e. opens a single
//! read transaction on it, and streams it in chunks while writes continue. The receiver stores the copy as a new
//! *generation*, a numbered directory that contains one database:
//!
//! ```text
//!  sender:    pin ─► Header ─► Chunk, Chunk, … ─► LoadData, … ─► Changes, … ─► End(XXH3)
//!  receiver:         ChangesFrom ─► new generation ─► verified ─► installed ─► InstallResponse
//! ```
//!
//! Invariants:
//!
//! * The transfer includes the data of `/db/load` imports in progress, up to the length that the database records for
//!   each. It also includes the captured row changes that the receiver is missing.
//! * The position and membership in the header are read in the same transaction as the pages.
//! * A database is used only if it is complete, matches the sender's length and XXH3 hash, and passes SQLite's
//!   integrity check (invariant D7).
//! * A slow receiver does not pin a busy database for long. If there is enough disk space, the remaining pages are
//!   spilled to a temporary file, so that the WAL can be reset (invariant D10).
//! * Both sides buffer only a few chunks, regardless of the database size (invariant D12).

use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use net::{Channel, Duplex};
use protocol::Position;
use sqlite::transfer::staging::LoadFiles;
use sqlite::{
    DatabaseReceiver, DatabaseStream, JournalMode, PendingGeneration, QueryCancelToken, SnapshotLimits, StreamDigest,
    StreamSummary,
};
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::apply::changes::transfer::{self, IncomingChanges, OutgoingChanges};
use crate::database::{Databases, run_blocking, run_low_priority};
use crate::environment::{self, Runner};
use crate::error::{Error, error_chain};
use crate::health::DatabaseOrigin;
use crate::member::{NodeId, Peer};
use crate::raft::codec::{self, VoteMessage};
use crate::raft::dialer::stream_closed_error;
use crate::raft::messages::{
    self, BulkFrame, BulkFrameKind, InstallResponse, LoadDataChunk, ResyncRequest, SnapshotHeader,
};
use crate::raft::proposal::{AppendRequest, SnapshotMeta, TypeConfig, Vote, log_id};
use crate::raft::{RaftNode, control};

/// Size of the chunks in which a database is sent. It is large enough to amortize the framing overhead, and much
/// smaller than a connection's buffer.
const CHUNK_BYTES: usize = 256 * 1024;

/// Maximum time that a transfer may pin the database, i.e. keep its read transaction open. The WAL grows during that
/// time. This limit only matters if there is not enough disk space to spill the remaining pages to a temporary file.
const PIN_AGE_MAX: Duration = Duration::from_secs(600);

/// Minimum duration of a transfer before the remaining pages may be spilled to a temporary file. The pages are spilled
/// only if keeping the database pinned has become expensive ([`DatabaseStream::should_spill`]).
const SPILL_DELAY: Duration = Duration::from_secs(5);

/// Timeout for sending or receiving one chunk. A stalled transfer ties up a pinned database on the sender and a partial
/// database on the receiver.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Interval between the empty keepalive chunks that the sender sends while it copies the remaining pages to a temporary
/// file.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// Timeout for a follower to verify and install a database after receiving all of it.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);

/// The snapshot data that openraft passes between the state machine and the network.
pub(crate) enum SnapshotData {
    /// The current database of a node in this process. No read transaction is opened on the database until it is sent
    /// or installed.
    Local(Arc<Databases>),
    /// A database that has been received and verified, but not installed yet.
    Received(PendingGeneration),
}

pub(crate) type Snapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// Options for sending a database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SendOptions {
    /// Whether the disk reads run on threads or inline.
    pub runner: Runner,
    /// Minimum duration of the transfer before the remaining pages may be spilled to a temporary file.
    pub spill_delay: Duration,
    /// Whether to compress the chunks.
    pub compresses: bool,
}

impl From<Runner> for SendOptions {
    fn from(runner: Runner) -> Self {
        Self {
            runner,
            spill_delay: SPILL_DELAY,
            compresses: false,
        }
    }
}

/// Starts the read transaction from which the current database is sent.
fn pin_database(databases: &Databases) -> Result<DatabaseStream, sqlite::Error> {
    let limits = SnapshotLimits {
        age_max: PIN_AGE_MAX,
        cancel: QueryCancelToken::new(),
    };
    DatabaseStream::pin(
        &databases.current(),
        databases.options(),
        databases.clock(),
        limits,
        JournalMode::Wal,
    )
}

/// Runs [`pin_database`] on the blocking pool. Errors are not fatal to the node, so the caller may retry.
async fn pin_database_in_background(databases: &Arc<Databases>, runner: Runner) -> io::Result<DatabaseStream> {
    let databases = databases.clone();
    let pinned = run_blocking(runner, move || pin_database(&databases)).await;
    pinned.map_err(io::Error::other)?.map_err(io::Error::other)
}

/// Converts snapshot data to a generation that can be installed, copying the database if it is local.
///
/// # Errors
///
/// Returns [`Error::Stopped`] if the source database is shorter than expected.
pub(crate) fn into_generation(data: SnapshotData, databases: &Databases) -> Result<PendingGeneration, Error> {
    let mut pinned = match data {
        SnapshotData::Received(pending) => return Ok(pending),
        SnapshotData::Local(source) => pin_database(&source)?,
    };
    let mut incoming = DatabaseReceiver::new(databases.begin_generation()?)?;
    while let Some(chunk) = read_next_chunk(&mut pinned)? {
        incoming.write(&chunk)?;
    }
    let digest = pinned.digest().ok_or_else(|| {
        Error::Stopped("could not copy the source database: the database is shorter than expected".to_owned())
    })?;
    Ok(incoming.finish(
        StreamSummary {
            digest,
            position: pinned.position(),
        },
        databases.options(),
    )?)
}

/// Sends the current database to a follower and waits until the follower has installed it. Returns the follower's vote,
/// or its error message as an `InvalidData` error.
pub(crate) async fn send(mut duplex: Duplex, vote: Vote, snapshot: Snapshot, options: SendOptions) -> io::Result<Vote> {
    let SnapshotData::Local(databases) = snapshot.snapshot else {
        return Err(messages::invalid_data(
            "cannot send a snapshot that was received from another node and is not installed yet",
        ));
    };
    let pinned = pin_database_in_background(&databases, options.runner).await?;
    if pinned.position().map(log_id) < snapshot.meta.last_log_id {
        return Err(io::Error::other(
            "could not send database: its applied index is behind the snapshot that was requested",
        ));
    }
    let sender = SnapshotSender {
        pinned,
        dir: databases.generations_dir(),
        options: SendOptions {
            compresses: options.compresses || databases.compresses_transfers(),
            ..options
        },
    };
    sender.stream(&mut duplex, Some(VoteMessage::from(&vote))).await?;
    let received = tokio::time::timeout(INSTALL_TIMEOUT, duplex.rx.recv()).await;
    let frame = received.map_err(|_| timeout_error("install the database", INSTALL_TIMEOUT))?;
    let response: InstallResponse = messages::decode_frame(frame.ok_or_else(stream_closed_error)?)?;
    if !response.error.is_empty() {
        // The receiver's verification may have failed, which could mean that this node's database is corrupt.
        // `InvalidData` makes the caller request a verification.
        return Err(io::Error::new(io::ErrorKind::InvalidData, response.error));
    }
    messages::required_vote(response.vote)
}

/// Sends a pinned database to another node.
struct SnapshotSender {
    pinned: DatabaseStream,
    /// The directory that the remaining pages may be spilled to.
    dir: PathBuf,
    options: SendOptions,
}

impl SnapshotSender {
    /// Sends the header, the pages, the data of loads in progress, the row changes and the checksum.
    async fn stream(self, duplex: &mut Duplex, vote: Option<VoteMessage>) -> io::Result<()> {
        let Self {
            mut pinned,
            dir,
            options,
        } = self;
        let header = SnapshotHeader {
            vote,
            last: pinned.position(),
            membership: pinned.state().membership.clone(),
            bytes: pinned.bytes(),
        };
        info!(
            bytes = header.bytes,
            index = header.last.map_or(0, |at| at.index),
            "sending database"
        );
        send_message(duplex, BulkFrameKind::Header(header)).await?;
        let started = Instant::now();
        let changes_dir = transfer::changes_dir(&dir);
        let mut spill_dir = Some(dir);
        loop {
            if started.elapsed() >= options.spill_delay
                && pinned.should_spill()
                && let Some(dir) = spill_dir.take()
            {
                let spilled = run_low_priority(options.runner, move || {
                    spill_remaining_pages(&mut pinned, &dir);
                    pinned
                });
                pinned = with_keepalives(duplex, KEEPALIVE_INTERVAL, spilled)
                    .await?
                    .map_err(io::Error::other)?;
            }
            let (returned, frame) = environment::run_transfer_step(options.runner, move || {
                // Encode the frame on the blocking thread too, because encoding copies the chunk.
                let encode = |chunk| {
                    encode_bulk_frame(if options.compresses {
                        compress_chunk(&chunk)
                    } else {
                        BulkFrameKind::Chunk(chunk)
                    })
                };
                let frame = read_next_chunk(&mut pinned).map(|chunk| chunk.map(encode));
                (pinned, frame)
            })
            .await
            .map_err(io::Error::other)?;
            pinned = returned;
            match frame.map_err(io::Error::other)? {
                Some(frame) => send_frame(duplex, frame).await?,
                None => break,
            }
        }
        let pinned = send_load_data(duplex, pinned, options.runner).await?;
        let digest = pinned
            .digest()
            .ok_or_else(|| messages::invalid_data("could not send database: the database is shorter than expected"))?;
        let through = pinned.position().map_or(0, |at| at.index);
        // Unpin the database now, so that the WAL does not keep growing while the receiver installs it.
        drop(pinned);
        send_changes(duplex, &changes_dir, through, options.runner).await?;
        send_message(duplex, BulkFrameKind::End(digest.hash)).await
    }
}

/// Waits for `work`, sending an empty chunk every `interval` so that the receiver does not time out.
pub(crate) async fn with_keepalives<T>(
    duplex: &mut Duplex,
    interval: Duration,
    work: impl Future<Output = T>,
) -> io::Result<T> {
    let mut work = pin!(work);
    loop {
        match tokio::time::timeout(interval, &mut work).await {
            Ok(done) => return Ok(done),
            Err(_) => send_message(duplex, BulkFrameKind::Chunk(Bytes::new())).await?,
        }
    }
}

/// Copies the remaining pages to a temporary file in `dir` at disk speed, so that a slow receiver does not keep the
/// database pinned.
fn spill_remaining_pages(pinned: &mut DatabaseStream, dir: &Path) {
    match pinned.spill(dir) {
        Ok(()) => debug!(
            bytes = pinned.bytes(),
            "copied the rest of the database to a temporary file for a slow follower"
        ),
        // The database is still pinned, so the transfer continues from the read transaction.
        Err(error) => warn!(
            error = error_chain(&error),
            "could not copy database to a temporary file for a slow follower; the WAL will keep growing during the \
             transfer"
        ),
    }
}

/// Sends the staged data of unfinished `/db/load` imports, up to the lengths recorded in the database. Returns `pinned`
/// to the caller.
///
/// All pages have been read by now, so the read transaction has already ended.
async fn send_load_data(duplex: &mut Duplex, mut pinned: DatabaseStream, runner: Runner) -> io::Result<DatabaseStream> {
    for load_index in 0..pinned.pending_loads().len() {
        let mut offset = 0;
        loop {
            let (returned, chunk) = environment::run_transfer_step(runner, move || {
                let chunk = read_load_chunk(&pinned, load_index, offset);
                let read = chunk.map(|chunk| (chunk.bytes.len(), encode_bulk_frame(BulkFrameKind::LoadData(chunk))));
                (pinned, read)
            })
            .await
            .map_err(io::Error::other)?;
            pinned = returned;
            let (bytes, frame) = chunk.map_err(io::Error::other)?;
            if bytes == 0 {
                break;
            }
            offset += bytes as u64;
            send_frame(duplex, frame).await?;
        }
    }
    Ok(pinned)
}

fn read_load_chunk(pinned: &DatabaseStream, load_index: usize, offset: u64) -> Result<LoadDataChunk, sqlite::Error> {
    let load = &pinned.pending_loads()[load_index];
    let mut bytes = vec![0; CHUNK_BYTES];
    let filled = load.read(offset, &mut bytes)?;
    bytes.truncate(filled);
    Ok(LoadDataChunk {
        load: load.load.id,
        offset,
        bytes: bytes.into(),
    })
}

/// Sends the row changes in `dir` that the receiver is missing, up to the index `through`.
async fn send_changes(duplex: &mut Duplex, dir: &Path, through: u64, runner: Runner) -> io::Result<()> {
    let BulkFrameKind::ChangesFrom(from) = recv_message(duplex).await? else {
        return Err(messages::invalid_data("unexpected response to snapshot header"));
    };
    let mut outgoing = OutgoingChanges::find(dir, from, through);
    loop {
        let read = environment::run_transfer_step(runner, move || {
            let frame = outgoing
                .next_chunk(CHUNK_BYTES)
                .map(|part| encode_bulk_frame(BulkFrameKind::Changes(part)));
            (outgoing, frame)
        });
        let (returned, frame) = read.await.map_err(io::Error::other)?;
        outgoing = returned;
        match frame {
            Some(frame) => send_frame(duplex, frame).await?,
            None => return Ok(()),
        }
    }
}

fn read_next_chunk(pinned: &mut DatabaseStream) -> Result<Option<Bytes>, sqlite::Error> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let filled = pinned.read_chunk(&mut chunk)?;
    chunk.truncate(filled);
    Ok((filled > 0).then(|| chunk.into()))
}

fn compress_chunk(chunk: &Bytes) -> BulkFrameKind {
    let mut deflated = Vec::new();
    let mut reader = DeflateEncoder::new(&chunk[..], Compression::fast());
    match reader.read_to_end(&mut deflated) {
        Ok(_) => BulkFrameKind::Compressed(deflated.into()),
        // Compressing in memory cannot fail, but an uncompressed chunk is a valid fallback.
        Err(_) => BulkFrameKind::Chunk(chunk.clone()),
    }
}

/// Decompresses a chunk. Fails if `bytes` is malformed or expands to more than [`CHUNK_BYTES`].
pub(crate) fn decompress_chunk(bytes: &[u8]) -> io::Result<Bytes> {
    let mut chunk = Vec::new();
    let limit = CHUNK_BYTES as u64 + 1;
    DeflateDecoder::new(bytes).take(limit).read_to_end(&mut chunk)?;
    if chunk.len() > CHUNK_BYTES {
        return Err(messages::invalid_data("decompressed chunk exceeds the maximum size"));
    }
    Ok(chunk.into())
}

fn encode_bulk_frame(kind: BulkFrameKind) -> Bytes {
    messages::encode_frame(&BulkFrame { kind: Some(kind) })
}

async fn send_message(duplex: &mut Duplex, kind: BulkFrameKind) -> io::Result<()> {
    send_frame(duplex, encode_bulk_frame(kind)).await
}

async fn send_frame(duplex: &mut Duplex, frame: Bytes) -> io::Result<()> {
    match tokio::time::timeout(STALL_TIMEOUT, duplex.tx.send(frame)).await {
        Ok(sent) => sent.map_err(|_| stream_closed_error()),
        Err(_) => Err(timeout_error("accept the next database chunk", STALL_TIMEOUT)),
    }
}

fn timeout_error(what: &str, limit: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("peer did not {what} within {limit:?}"))
}

/// Serves one bulk stream. Either receives and installs a snapshot, or sends this node's database in response to a
/// resync request. A partially received database is deleted.
pub(crate) async fn serve(raft_node: &Arc<RaftNode>, mut duplex: Duplex) -> io::Result<()> {
    let header = match recv_message(&mut duplex).await {
        Ok(BulkFrameKind::Resync(request)) => return serve_resync(raft_node, duplex, request).await,
        Ok(BulkFrameKind::Header(header)) => Ok(header),
        Ok(_) => Err(messages::invalid_data("snapshot transfer does not start with a header")),
        Err(error) => Err(error),
    };
    let installed = match header {
        Ok(header) => receive_and_install(raft_node, &mut duplex, header).await,
        Err(error) => Err(error),
    };
    let response = match installed {
        Ok(vote) => InstallResponse {
            error: String::new(),
            vote: Some(VoteMessage::from(&vote)),
        },
        Err(error) => {
            debug!(%error, "could not install database");
            InstallResponse {
                error: error_chain(&error),
                vote: None,
            }
        }
    };
    duplex
        .tx
        .send(messages::encode_frame(&response))
        .await
        .map_err(|_| stream_closed_error())
}

async fn receive_and_install(
    raft_node: &Arc<RaftNode>,
    duplex: &mut Duplex,
    header: SnapshotHeader,
) -> io::Result<Vote> {
    raft_node.check_term(header.vote.as_ref())?;
    let vote = messages::required_vote(header.vote)?;
    let last_membership = codec::decode_stored_membership(&header.membership)?;
    let source = NodeId(vote.leader_id.voted_for);
    let (received, last) = receive_database(raft_node, duplex, header, source).await?;
    truncate_conflicting_entry(raft_node, vote, last).await?;
    let meta = SnapshotMeta {
        last_log_id: Some(log_id(last)),
        last_membership,
    };
    let snapshot = Snapshot {
        meta,
        snapshot: SnapshotData::Received(received),
    };
    let response = raft_node
        .raft()
        .install_full_snapshot(vote, snapshot)
        .await
        .map_err(io::Error::other)?;
    info!(index = last.index, "database installed");
    Ok(response.vote)
}

/// Truncates the local log if its last entry conflicts with a snapshot that ends at `last`. `vote` belongs to the
/// leader that sent the snapshot.
///
/// openraft assumes that a snapshot that ends after the local log never has a lower term than the log's last entry.
/// Quorum-loss recovery can violate this assumption. Each surviving node appends the new membership to its own log with
/// a high term, and the leader's longer log has a different entry at that index.
async fn truncate_conflicting_entry(raft_node: &Arc<RaftNode>, vote: Vote, last: Position) -> io::Result<()> {
    let Some(index) = raft_node.log_check.conflicting_index(last) else {
        return Ok(());
    };
    let term = last.term;
    let request = AppendRequest {
        vote,
        prev_log_id: Some(log_id(Position { term, index })),
        entries: Vec::new(),
        leader_commit: None,
    };
    // openraft detects that the logs differ at `index`, and truncates the local log from there.
    raft_node
        .raft()
        .append_entries(request)
        .await
        .map(drop)
        .map_err(io::Error::other)
}

/// Receives and verifies the frames that `source` sends after `header` (see [`SnapshotSender::stream`]). Returns the
/// new generation and its position. A partially received database is deleted.
async fn receive_database(
    raft_node: &Arc<RaftNode>,
    duplex: &mut Duplex,
    header: SnapshotHeader,
    source: NodeId,
) -> io::Result<(PendingGeneration, Position)> {
    let position = header
        .last
        .ok_or_else(|| messages::invalid_data("snapshot header is missing the log position"))?;
    info!(bytes = header.bytes, index = position.index, "receiving database");
    let changes_from = match raft_node.progress.health.quarantine.is_active() {
        // A quarantined node's captured row changes may be incorrect too, so request all of the sender's changes.
        true => 0,
        false => transfer::last_segment_start(&transfer::changes_dir(&raft_node.databases.generations_dir())),
    };
    send_message(duplex, BulkFrameKind::ChangesFrom(changes_from)).await?;
    let pending = raft_node.databases.begin_generation().map_err(io::Error::other)?;
    let mut incoming_changes = IncomingChanges::new(pending.dir());
    let mut incoming = DatabaseReceiver::new(pending).map_err(io::Error::other)?;
    let runner = raft_node.runner;
    let mut load_files = LoadFiles::with_guards(&raft_node.databases.generations_dir());
    let hash = loop {
        match recv_message(duplex).await? {
            BulkFrameKind::Chunk(chunk) => {
                let written =
                    environment::run_transfer_step(runner, move || incoming.write(&chunk).map(|()| incoming)).await;
                incoming = written.map_err(io::Error::other)?.map_err(io::Error::other)?;
            }
            BulkFrameKind::Compressed(chunk) => {
                let written = environment::run_transfer_step(runner, move || {
                    let chunk = decompress_chunk(&chunk)?;
                    incoming.write(&chunk).map_err(io::Error::other)?;
                    Ok::<_, io::Error>(incoming)
                });
                incoming = written.await.map_err(io::Error::other)??;
            }
            BulkFrameKind::LoadData(part) => {
                let written = environment::run_transfer_step(runner, move || {
                    let written = load_files.write(part.load, part.offset, &part.bytes);
                    written.map(|()| load_files)
                });
                load_files = written.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
            }
            BulkFrameKind::Changes(part) => {
                let written = environment::run_transfer_step(runner, move || {
                    incoming_changes.write(&part);
                    incoming_changes
                });
                incoming_changes = written.await.map_err(io::Error::other)?;
            }
            BulkFrameKind::End(hash) => break hash,
            BulkFrameKind::Rejected(reason) => return Err(io::Error::other(reason)),
            BulkFrameKind::Header(_) | BulkFrameKind::Resync(_) | BulkFrameKind::ChangesFrom(_) => {
                return Err(messages::invalid_data("unexpected frame during snapshot transfer"));
            }
        }
    };
    let sent = StreamSummary {
        digest: StreamDigest {
            bytes: header.bytes,
            hash,
        },
        position: Some(position),
    };
    let databases = raft_node.databases.clone();
    let received = environment::run_transfer_step(runner, move || {
        load_files.sync().map_err(io::Error::other)?;
        let pending = incoming.finish(sent, databases.options()).map_err(io::Error::other)?;
        DatabaseOrigin::record(pending.dir(), source, position.index).map_err(io::Error::other)?;
        Ok::<_, io::Error>(pending)
    })
    .await;
    let received = received.map_err(io::Error::other)??;
    Ok((received, position))
}

async fn recv_message(duplex: &mut Duplex) -> io::Result<BulkFrameKind> {
    let received = tokio::time::timeout(STALL_TIMEOUT, duplex.rx.recv()).await;
    let frame = received.map_err(|_| timeout_error("send the next database chunk", STALL_TIMEOUT))?;
    let message: BulkFrame = messages::decode_frame(frame.ok_or_else(stream_closed_error)?)?;
    message
        .kind
        .ok_or_else(|| messages::invalid_data("unknown frame type during snapshot transfer"))
}

/// Replaces this node's database with a copy from `leader`. Used when the node is in quarantine or has a blocked entry.
/// The duration depends on the database size, and the caller may retry after an error.
///
/// ```text
///  this node:  Resync(applied) ─►                        ─► new generation, verified, fsynced ─► switch, end quarantine
///  leader:                       ─► Header, Chunk, …, End                                          │
///                                              apply the newer entries from the local log ◄────────┘
/// ```
///
/// openraft is not involved. The node has already acknowledged its log entries, and applies them once the database is
/// replaced. The new database may be ahead of the entries that openraft has delivered to the state machine. That can
/// also happen after any restart, and is safe because an entry that any node has applied is committed.
///
/// A node with a blocked entry serves reads until it has received the new database. It enters quarantine just for the
/// switch, so that a crash leaves the same state as in any other resync.
///
/// Invariants:
/// * The new database is at least as recent as this node's applied index. Its term is no higher than the term of this
///   node's last durable entry, so the log contains a vote for that term after a crash.
/// * A quarantined node never sends its database to another node.
pub(crate) async fn resync(raft_node: &Arc<RaftNode>, leader: &Peer) -> io::Result<()> {
    let applied = *raft_node.progress.applied.borrow();
    let index_min = raft_node
        .progress
        .apply_wait
        .blocked_index()
        .map_or(applied, |blocked| blocked.max(applied));
    let mut duplex = raft_node.links.dialer.dial(leader, Channel::Bulk).await?;
    send_message(&mut duplex, BulkFrameKind::Resync(ResyncRequest { index_min })).await?;
    let header = match recv_message(&mut duplex).await? {
        BulkFrameKind::Header(header) => header,
        BulkFrameKind::Rejected(reason) => return Err(io::Error::other(reason)),
        _ => return Err(messages::invalid_data("snapshot transfer does not start with a header")),
    };
    let (pending, position) = receive_database(raft_node, &mut duplex, header, leader.id).await?;
    let health = &raft_node.progress.health;
    if !health.quarantine.is_active() {
        abandon_blocked_entry(raft_node, leader)?;
    }
    // Reset the change feed even after a blocked entry, because the resync erases any undetected divergence. Do so
    // before ending the quarantine. The quarantine survives a crash, so a crash cannot cause the reset to be skipped.
    if let Err(error) = control::request_feed_reset(raft_node, leader).await {
        // Do not wait for the leader, which may itself be blocked on an entry and need this node to take over.
        warn!(%error, "could not reset the change feed during the resync; will retry");
        health.pending_feed_reset.record().map_err(io::Error::other)?;
    }
    // This runs on the state machine's task, so no other entries are applied concurrently.
    let installed = raft_node.raft().with_state_machine(move |state_machine| {
        Box::pin(async move { state_machine.install_resync(pending, position).await })
    });
    installed.await.map_err(io::Error::other)??;
    info!(index = position.index, "resync complete");
    Ok(())
}

/// Stops waiting for the blocked entry, so that the database from `leader` can be installed instead. Enters quarantine
/// and wakes the paused state machine, which then drops its batch.
fn abandon_blocked_entry(raft_node: &RaftNode, leader: &Peer) -> io::Result<()> {
    let Some(index) = raft_node.progress.apply_wait.blocked_index() else {
        return Err(io::Error::other(
            "resync is no longer needed: the blocked entry was applied during the transfer",
        ));
    };
    let reason = format!(
        "this node cannot apply entry {index} and is replacing its database with a copy from {}, which has applied it",
        leader.name
    );
    let quarantine = &raft_node.progress.health.quarantine;
    quarantine.enter(raft_node.databases.current().number(), &reason);
    raft_node.progress.apply_wait.retry();
    Ok(())
}

/// Responds to a [`resync`] request by sending this node's database, or the reason for rejecting the request.
async fn serve_resync(raft_node: &Arc<RaftNode>, mut duplex: Duplex, request: ResyncRequest) -> io::Result<()> {
    match prepare_resync(raft_node, request).await {
        Ok(sender) => {
            // Delay log purges during the transfer, because the receiver will need the entries that follow this copy of
            // the database.
            let _transfer = raft_node.progress.begin_transfer();
            sender.stream(&mut duplex, None).await?;
            // Wait until the receiver has read everything, because dropping this end would close the stream.
            while duplex.rx.recv().await.is_some() {}
            Ok(())
        }
        Err(error) => send_message(&mut duplex, BulkFrameKind::Rejected(error_chain(&error))).await,
    }
}

async fn prepare_resync(raft_node: &Arc<RaftNode>, request: ResyncRequest) -> io::Result<SnapshotSender> {
    if raft_node.progress.health.quarantine.is_active() {
        return Err(io::Error::other("the source node is also in quarantine"));
    }
    if !raft_node.is_leader() {
        return Err(io::Error::other("the source node is not the leader"));
    }
    let applied = *raft_node.progress.applied.borrow();
    if applied < request.index_min {
        return Err(io::Error::other(format!(
            "the source node has applied only through entry {applied}, but entry {} is required",
            request.index_min
        )));
    }
    let pinned = pin_database_in_background(&raft_node.databases, raft_node.runner).await?;
    if pinned.position().is_none() {
        return Err(stream_closed_error());
    }
    Ok(SnapshotSender {
        pinned,
        dir: raft_node.databases.generations_dir(),
        options: SendOptions {
            compresses: raft_node.databases.compresses_transfers(),
            ..SendOptions::from(raft_node.runner)
        },
    })
}
