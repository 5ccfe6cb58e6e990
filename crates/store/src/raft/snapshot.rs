//! Sends whole databases between nodes: to a follower that is too far behind for the log ([`send`]), and to a node that must
//! replace its own database ([`fetch`]). A database is read in one read transaction, and sent as a stream of chunks.
//!
//! ```text
//!  sender:    pin ─► Head ─► Chunk, Chunk, … ─► Gathered, … ─► Changes, … ─► End(XXH3)      writes go on meanwhile
//!  receiver:         ChangesFrom ─► new generation ─► checked ─► installed ─► SnapshotAnswer
//! ```
//!
//! Invariants:
//! * The data that is gathered for loads is sent with the database, whose rows say how much of it counts. So are the kept
//!   row changes that the receiver lacks.
//! * Position and membership in the head are read inside the transaction whose pages follow.
//! * A database is used only if it is complete, has the sender's length and XXH3, and passes SQLite's own check (D7).
//! * A slow receiver does not pin the database for long under writes: the rest is put aside, and the WAL can start over (D10).
//! * Memory on both sides is a few chunks, however large the database (D12).

use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use command::Position;
use flate2::Compression;
use flate2::read::{DeflateDecoder, DeflateEncoder};
use net::{Channel, Duplex};
use sqlite::transfer::load::LoadFiles;
use sqlite::{Building, Cancel, DatabaseStream, Digest, Incoming, Journal, Sent, SnapshotLimits};
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::apply::changes::transfer::{self, IncomingChanges, OutgoingChanges};
use crate::database::{Databases, behind, blocking};
use crate::environment::{self, Runner};
use crate::error::{Error, chain};
use crate::health::DatabaseOrigin;
use crate::member::{NodeId, Peer};
use crate::raft::RaftNode;
use crate::raft::codec::{self, VoteMessage};
use crate::raft::messages::{self, BulkAsk, BulkAskKind, GatheredPiece, SeedAsk, SnapshotAnswer, SnapshotHead};
use crate::raft::network::broken;
use crate::raft::proposal::{AppendRequest, SnapshotMeta, TypeConfig, Vote, log_id};

/// Bytes of one chunk: worth a frame, and a fraction of what a connection may buffer.
const CHUNK_BYTES: usize = 256 * 1024;

/// Maximum time for which a database may be pinned while it is sent, since the WAL grows for as long. Applies only if there
/// is no room to put the database aside.
const PIN_AGE_MAX: Duration = Duration::from_secs(600);

/// Time after which the rest of a database is put aside once it is costly to pin: [`DatabaseStream::is_costly`].
const PINNED_MAX: Duration = Duration::from_secs(5);

/// Time limit for sending or receiving the next chunk. A peer that stalls for longer is given up: a pinned database waits for it
/// on the sender, and an incomplete one on the receiver.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Interval of the empty chunks that a receiver gets while the rest of a database is put aside.
const SIGN_EVERY: Duration = Duration::from_secs(10);

/// Time limit for a follower to check and install a database that it has received completely.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);

/// The data of a snapshot, as openraft passes it around.
pub(crate) enum SnapshotData {
    /// The current database of a node in this process. It is pinned only when it is sent or installed.
    Here(Arc<Databases>),
    /// A database that was received and checked, and is not installed yet.
    Received(Building),
}

pub(crate) type Snapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// Settings for sending a database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// The runner for disk reads.
    pub runner: Runner,
    /// Time after which the rest may be put aside.
    pub pinned_max: Duration,
    /// Enables the compression of chunks.
    pub compresses: bool,
}

impl From<Runner> for Pace {
    fn from(runner: Runner) -> Self {
        Self {
            runner,
            pinned_max: PINNED_MAX,
            compresses: false,
        }
    }
}

/// Starts a read transaction on the current database, to be sent.
fn pin_database(databases: &Databases) -> Result<DatabaseStream, sqlite::Error> {
    let limits = SnapshotLimits {
        age_max: PIN_AGE_MAX,
        cancel: Cancel::new(),
    };
    DatabaseStream::pin(
        &databases.current(),
        databases.options(),
        databases.clock(),
        limits,
        Journal::Wal,
    )
}

/// Runs [`pin_database`] where it may block.
///
/// # Errors
///
/// Errors of SQLite and of the disk. They are no failure of the node, and the caller can try again.
async fn pin_snapshot(databases: &Arc<Databases>, runner: Runner) -> io::Result<DatabaseStream> {
    let databases = databases.clone();
    let pinned = blocking(runner, move || pin_database(&databases)).await;
    pinned.map_err(io::Error::other)?.map_err(io::Error::other)
}

/// Returns a database that can be installed, from either form of a snapshot's data.
///
/// # Errors
///
/// Errors of SQLite and of the disk; [`Error::Stopped`] when the database ends too early.
pub(crate) fn installable(data: SnapshotData, databases: &Databases) -> Result<Building, Error> {
    let mut pinned = match data {
        SnapshotData::Received(building) => return Ok(building),
        SnapshotData::Here(source) => pin_database(&source)?,
    };
    let mut incoming = Incoming::new(databases.begin()?)?;
    while let Some(chunk) = next_chunk(&mut pinned)? {
        incoming.write(&chunk)?;
    }
    let digest = pinned
        .digest()
        .ok_or_else(|| Error::Stopped("a database ended before its length".to_owned()))?;
    Ok(incoming.finish(
        Sent {
            digest,
            position: pinned.position(),
        },
        databases.options(),
    )?)
}

/// Sends the current database to a follower, and waits until it is installed there. Returns the receiver's vote.
///
/// # Errors
///
/// Errors of pinning the database and of the stream, or the receiver's own text.
pub(crate) async fn send(mut duplex: Duplex, vote: Vote, snapshot: Snapshot, pace: Pace) -> io::Result<Vote> {
    let SnapshotData::Here(databases) = snapshot.snapshot else {
        return Err(messages::invalid("a database that was received is not sent on"));
    };
    let pinned = pin_snapshot(&databases, pace.runner).await?;
    if pinned.position().map(log_id) < snapshot.meta.last_log_id {
        return Err(io::Error::other("the database went back behind its snapshot"));
    }
    let sender = SnapshotSender {
        pinned,
        folder: databases.home_folder(),
        pace: Pace {
            compresses: pace.compresses || databases.compresses(),
            ..pace
        },
    };
    sender.stream(&mut duplex, Some(VoteMessage::from(&vote))).await?;
    let answered = tokio::time::timeout(INSTALL_TIMEOUT, duplex.rx.recv()).await;
    let frame = answered.map_err(|_| stalled("install the database", INSTALL_TIMEOUT))?;
    let answer: SnapshotAnswer = messages::read(frame.ok_or_else(broken)?)?;
    if !answer.failed.is_empty() {
        // The receiver's check may have failed, so the database on this node may be damaged.
        return Err(io::Error::new(io::ErrorKind::InvalidData, answer.failed));
    }
    messages::required_vote(answer.vote)
}

/// A pinned database that is sent to another node.
struct SnapshotSender {
    pinned: DatabaseStream,
    /// The folder where the rest of the database may be put aside.
    folder: PathBuf,
    pace: Pace,
}

impl SnapshotSender {
    /// Sends the head, the pages, the data that is gathered for loads, the row changes, and the end.
    ///
    /// # Errors
    ///
    /// Errors of reading the database, and of the stream.
    async fn stream(self, duplex: &mut Duplex, vote: Option<VoteMessage>) -> io::Result<()> {
        let Self {
            mut pinned,
            folder,
            pace,
        } = self;
        let head = SnapshotHead {
            vote,
            last: pinned.position(),
            membership: pinned.state().membership.clone(),
            bytes: pinned.bytes(),
        };
        info!(
            bytes = head.bytes,
            index = head.last.map_or(0, |at| at.index),
            "sending database"
        );
        push(duplex, BulkAskKind::Head(head)).await?;
        let began = Instant::now();
        let changes_folder = transfer::folder_beside(&folder);
        let mut spills_to = Some(folder);
        loop {
            if began.elapsed() >= pace.pinned_max
                && pinned.is_costly()
                && let Some(folder) = spills_to.take()
            {
                let spilled = behind(pace.runner, move || {
                    spill(&mut pinned, &folder);
                    pinned
                });
                pinned = with_signs(duplex, SIGN_EVERY, spilled)
                    .await?
                    .map_err(io::Error::other)?;
            }
            let (back, frame) = environment::blocking(pace.runner, move || {
                // Encoded on this thread as well, since that copies the chunk.
                let encode = |chunk| {
                    bulk_frame(if pace.compresses {
                        compressed(&chunk)
                    } else {
                        BulkAskKind::Chunk(chunk)
                    })
                };
                let frame = next_chunk(&mut pinned).map(|chunk| chunk.map(encode));
                (pinned, frame)
            })
            .await
            .map_err(io::Error::other)?;
            pinned = back;
            match frame.map_err(io::Error::other)? {
                Some(frame) => push_frame(duplex, frame).await?,
                None => break,
            }
        }
        let pinned = send_gathered(duplex, pinned, pace.runner).await?;
        let digest = pinned
            .digest()
            .ok_or_else(|| messages::invalid("a database ended before its length"))?;
        let through = pinned.position().map_or(0, |at| at.index);
        // Released before the receiver installs the database: the WAL must not wait for that.
        drop(pinned);
        send_changes(duplex, &changes_folder, through, pace.runner).await?;
        push(duplex, BulkAskKind::End(digest.hash)).await
    }
}

/// Waits for `work`, and sends an empty chunk each `interval` meanwhile, so that the receiver does not give up.
pub(crate) async fn with_signs<T>(
    duplex: &mut Duplex,
    interval: Duration,
    work: impl Future<Output = T>,
) -> io::Result<T> {
    let mut work = pin!(work);
    loop {
        match tokio::time::timeout(interval, &mut work).await {
            Ok(done) => return Ok(done),
            Err(_) => push(duplex, BulkAskKind::Chunk(Bytes::new())).await?,
        }
    }
}

/// Copies the rest of a database to `folder` at the speed of the disk, so that a slow receiver does not pin it.
fn spill(pinned: &mut DatabaseStream, folder: &Path) {
    match pinned.spill(folder) {
        Ok(()) => debug!(
            bytes = pinned.bytes(),
            "the rest of the database is put aside for a slow follower"
        ),
        // The database is still pinned, and is sent from there.
        Err(error) => warn!(error = chain(&error), "the database stays pinned for a slow follower"),
    }
}

/// Sends the data that is gathered for loads, as far as the database says that it counts. Returns the database.
///
/// The read transaction has ended by now, since all pages have been read.
async fn send_gathered(duplex: &mut Duplex, mut pinned: DatabaseStream, runner: Runner) -> io::Result<DatabaseStream> {
    for place in 0..pinned.gathered().len() {
        let mut offset = 0;
        loop {
            let (back, piece) = environment::blocking(runner, move || {
                let piece = gathered_piece(&pinned, place, offset);
                let read = piece.map(|piece| (piece.bytes.len(), bulk_frame(BulkAskKind::Gathered(piece))));
                (pinned, read)
            })
            .await
            .map_err(io::Error::other)?;
            pinned = back;
            let (bytes, frame) = piece.map_err(io::Error::other)?;
            if bytes == 0 {
                break;
            }
            offset += bytes as u64;
            push_frame(duplex, frame).await?;
        }
    }
    Ok(pinned)
}

fn gathered_piece(pinned: &DatabaseStream, place: usize, offset: u64) -> Result<GatheredPiece, sqlite::Error> {
    let gathered = &pinned.gathered()[place];
    let mut bytes = vec![0; CHUNK_BYTES];
    let filled = gathered.read(offset, &mut bytes)?;
    bytes.truncate(filled);
    Ok(GatheredPiece {
        load: gathered.load.id,
        offset,
        bytes: bytes.into(),
    })
}

/// Sends the row changes in `folder` that the receiver lacks, through the last entry of the database.
async fn send_changes(duplex: &mut Duplex, folder: &Path, through: u64, runner: Runner) -> io::Result<()> {
    let BulkAskKind::ChangesFrom(from) = pull(duplex).await? else {
        return Err(messages::invalid("a head is answered with the changes that are wanted"));
    };
    let mut outgoing = OutgoingChanges::find(folder, from, through);
    loop {
        let read = environment::blocking(runner, move || {
            let frame = outgoing
                .next_piece(CHUNK_BYTES)
                .map(|piece| bulk_frame(BulkAskKind::Changes(piece)));
            (outgoing, frame)
        });
        let (back, frame) = read.await.map_err(io::Error::other)?;
        outgoing = back;
        match frame {
            Some(frame) => push_frame(duplex, frame).await?,
            None => return Ok(()),
        }
    }
}

fn next_chunk(pinned: &mut DatabaseStream) -> Result<Option<Bytes>, sqlite::Error> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let filled = pinned.read_chunk(&mut chunk)?;
    chunk.truncate(filled);
    Ok((filled > 0).then(|| chunk.into()))
}

fn compressed(chunk: &Bytes) -> BulkAskKind {
    let mut deflated = Vec::new();
    let mut reader = DeflateEncoder::new(&chunk[..], Compression::fast());
    match reader.read_to_end(&mut deflated) {
        Ok(_) => BulkAskKind::Compressed(deflated.into()),
        // Does not happen in memory. The chunk can be sent as it is.
        Err(_) => BulkAskKind::Chunk(chunk.clone()),
    }
}

/// Restores a compressed chunk.
///
/// # Errors
///
/// `InvalidData` if `bytes` are no compressed data, or more than a chunk can hold.
pub(crate) fn inflate(bytes: &[u8]) -> io::Result<Bytes> {
    let mut chunk = Vec::new();
    let limit = CHUNK_BYTES as u64 + 1;
    DeflateDecoder::new(bytes).take(limit).read_to_end(&mut chunk)?;
    if chunk.len() > CHUNK_BYTES {
        return Err(messages::invalid("a compressed chunk that is too long"));
    }
    Ok(chunk.into())
}

fn bulk_frame(kind: BulkAskKind) -> Bytes {
    messages::frame(&BulkAsk { kind: Some(kind) })
}

async fn push(duplex: &mut Duplex, kind: BulkAskKind) -> io::Result<()> {
    push_frame(duplex, bulk_frame(kind)).await
}

async fn push_frame(duplex: &mut Duplex, frame: Bytes) -> io::Result<()> {
    match tokio::time::timeout(STALL_TIMEOUT, duplex.tx.send(frame)).await {
        Ok(sent) => sent.map_err(|_| broken()),
        Err(_) => Err(stalled("take the next part of the database", STALL_TIMEOUT)),
    }
}

fn stalled(what: &str, limit: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("the peer did not {what} in {limit:?}"))
}

/// Serves one bulk stream: receives a database, installs it and answers, or sends this node's own.
///
/// # Errors
///
/// Errors of the stream. An incomplete database is removed.
pub(crate) async fn serve(raft_node: &Arc<RaftNode>, mut duplex: Duplex) -> io::Result<()> {
    let head = match pull(&mut duplex).await {
        Ok(BulkAskKind::Seed(ask)) => return serve_seed(raft_node, duplex, ask).await,
        Ok(BulkAskKind::Head(head)) => Ok(head),
        Ok(_) => Err(messages::invalid("a database begins with its head")),
        Err(error) => Err(error),
    };
    let installed = match head {
        Ok(head) => install(raft_node, &mut duplex, head).await,
        Err(error) => Err(error),
    };
    let answer = match installed {
        Ok(vote) => SnapshotAnswer {
            failed: String::new(),
            vote: Some(VoteMessage::from(&vote)),
        },
        Err(error) => {
            debug!(%error, "database not installed");
            SnapshotAnswer {
                failed: chain(&error),
                vote: None,
            }
        }
    };
    duplex.tx.send(messages::frame(&answer)).await.map_err(|_| broken())
}

async fn install(raft_node: &Arc<RaftNode>, duplex: &mut Duplex, head: SnapshotHead) -> io::Result<Vote> {
    raft_node.check_term(head.vote.as_ref())?;
    let vote = messages::required_vote(head.vote)?;
    let last_membership = codec::stored_membership(&head.membership)?;
    let source = NodeId(vote.leader_id.voted_for);
    let (received, last) = receive_database(raft_node, duplex, head, source).await?;
    drop_contradiction(raft_node, vote, last).await?;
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

/// Truncates the end of this log if it contradicts a database that holds everything through `last`, and comes from the leader
/// with `vote`.
///
/// Consensus expects that a database which reaches further than the log is of no earlier term. After a recovery it may be: each
/// survivor has added the new membership to its own log, and the leader's log, which holds more, has another entry there.
async fn drop_contradiction(raft_node: &Arc<RaftNode>, vote: Vote, last: Position) -> io::Result<()> {
    let Some(index) = raft_node.log_check.contradiction_with(last) else {
        return Ok(());
    };
    let term = last.term;
    let request = AppendRequest {
        vote,
        prev_log_id: Some(log_id(Position { term, index })),
        entries: Vec::new(),
        leader_commit: None,
    };
    // openraft finds that the two logs differ at `index`, and truncates this one from there on.
    raft_node
        .raft()
        .append_entries(request)
        .await
        .map(drop)
        .map_err(io::Error::other)
}

/// Receives the rest of the database that `source` sends with [`SnapshotSender::stream`] after `head`, and checks it. Returns it
/// with its position.
///
/// # Errors
///
/// Errors of the stream, and of the checks. An incomplete database is removed.
async fn receive_database(
    raft_node: &Arc<RaftNode>,
    duplex: &mut Duplex,
    head: SnapshotHead,
    source: NodeId,
) -> io::Result<(Building, Position)> {
    let position = head
        .last
        .ok_or_else(|| messages::invalid("a database without a position"))?;
    info!(bytes = head.bytes, index = position.index, "receiving database");
    let changes_from = match raft_node.progress.health.quarantine.is_on() {
        // Its own changes may be as wrong as its rows.
        true => 0,
        false => transfer::last_begin(&transfer::folder_beside(&raft_node.databases.home_folder())),
    };
    push(duplex, BulkAskKind::ChangesFrom(changes_from)).await?;
    let building = raft_node.databases.begin().map_err(io::Error::other)?;
    let mut incoming_changes = IncomingChanges::new(building.folder());
    let mut incoming = Incoming::new(building).map_err(io::Error::other)?;
    let runner = raft_node.runner;
    let mut load_files = LoadFiles::visiting(&raft_node.databases.home_folder());
    let hash = loop {
        match pull(duplex).await? {
            BulkAskKind::Chunk(chunk) => {
                let written = environment::blocking(runner, move || incoming.write(&chunk).map(|()| incoming)).await;
                incoming = written.map_err(io::Error::other)?.map_err(io::Error::other)?;
            }
            BulkAskKind::Compressed(chunk) => {
                let written = environment::blocking(runner, move || {
                    let chunk = inflate(&chunk)?;
                    incoming.write(&chunk).map_err(io::Error::other)?;
                    Ok::<_, io::Error>(incoming)
                });
                incoming = written.await.map_err(io::Error::other)??;
            }
            BulkAskKind::Gathered(piece) => {
                let written = environment::blocking(runner, move || {
                    let written = load_files.write(piece.load, piece.offset, &piece.bytes);
                    written.map(|()| load_files)
                });
                load_files = written.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
            }
            BulkAskKind::Changes(piece) => {
                let written = environment::blocking(runner, move || {
                    incoming_changes.write(&piece);
                    incoming_changes
                });
                incoming_changes = written.await.map_err(io::Error::other)?;
            }
            BulkAskKind::End(hash) => break hash,
            BulkAskKind::Refused(reason) => return Err(io::Error::other(reason)),
            BulkAskKind::Head(_) | BulkAskKind::Seed(_) | BulkAskKind::ChangesFrom(_) => {
                return Err(messages::invalid("a second head"));
            }
        }
    };
    let sent = Sent {
        digest: Digest {
            bytes: head.bytes,
            hash,
        },
        position: Some(position),
    };
    let databases = raft_node.databases.clone();
    let received = environment::blocking(runner, move || {
        load_files.flush().map_err(io::Error::other)?;
        let building = incoming.finish(sent, databases.options()).map_err(io::Error::other)?;
        DatabaseOrigin::note(building.folder(), source, position.index).map_err(io::Error::other)?;
        Ok::<_, io::Error>(building)
    })
    .await;
    let received = received.map_err(io::Error::other)??;
    Ok((received, position))
}

async fn pull(duplex: &mut Duplex) -> io::Result<BulkAskKind> {
    let pulled = tokio::time::timeout(STALL_TIMEOUT, duplex.rx.recv()).await;
    let frame = pulled.map_err(|_| stalled("send the next part of the database", STALL_TIMEOUT))?;
    let ask: BulkAsk = messages::read(frame.ok_or_else(broken)?)?;
    ask.kind
        .ok_or_else(|| messages::invalid("a bulk frame of unknown kind"))
}

/// Re-seeds this node, which is in quarantine or holds an entry: fetches the database of `leader`, and replaces its own with it.
/// Takes as long as a database needs.
///
/// ```text
///  this node:  Seed(applied) ─►                          ─► new generation, checked, flushed ─► switch ─► quarantine ends
///  leader:                     ─► Head, Chunk, …, End                                             │
///                                                 entries that came meanwhile, from the log ◄─────┘
/// ```
///
/// Consensus takes no part in this: the entries were acknowledged, and are applied from the log once the database is replaced.
/// The new database may be ahead of the entries that consensus has handed to apply. That is possible after every restart, too,
/// and safe since an entry that is applied on any node is committed.
///
/// A node that holds an entry serves reads until it has the new database. It enters quarantine for the moment of the switch, so
/// that a crash leaves the same state as during any other re-seeding.
///
/// Invariants:
/// * The new database is no older than what this node has applied, and of no later term than what this node has flushed: after a
///   crash the log holds the vote of that term.
/// * A node in quarantine sends its database to no other node.
///
/// # Errors
///
/// The reason why the database was not replaced. The caller can try again.
pub(crate) async fn fetch(raft_node: &Arc<RaftNode>, leader: &Peer) -> io::Result<()> {
    let applied = *raft_node.progress.applied.borrow();
    let from = raft_node
        .progress
        .apply_wait
        .held()
        .map_or(applied, |held| held.max(applied));
    let mut duplex = raft_node.dialler.dial(leader, Channel::Bulk).await?;
    push(&mut duplex, BulkAskKind::Seed(SeedAsk { from })).await?;
    let head = match pull(&mut duplex).await? {
        BulkAskKind::Head(head) => head,
        BulkAskKind::Refused(reason) => return Err(io::Error::other(reason)),
        _ => return Err(messages::invalid("a database begins with its head")),
    };
    let (building, position) = receive_database(raft_node, &mut duplex, head, leader.id).await?;
    if !raft_node.progress.health.quarantine.is_on() {
        give_up_held(raft_node, leader)?;
    }
    // Runs in the state machine's own task, which applies no other entries meanwhile.
    let seeded = raft_node
        .raft()
        .with_state_machine(move |state_machine| Box::pin(async move { state_machine.seed(building, position).await }));
    seeded.await.map_err(io::Error::other)??;
    info!(index = position.index, "re-seeded");
    Ok(())
}

/// Stops apply from waiting with the entry that this node holds, since the database of `leader` has it. Enters quarantine.
fn give_up_held(raft_node: &RaftNode, leader: &Peer) -> io::Result<()> {
    let Some(index) = raft_node.progress.apply_wait.held() else {
        return Err(io::Error::other("the entry that was held has been applied meanwhile"));
    };
    let reason = format!(
        "this node cannot apply entry {index}: the database of {}, which has applied it, takes the place of this one",
        leader.name
    );
    let quarantine = &raft_node.progress.health.quarantine;
    quarantine.enter(raft_node.databases.current().number(), &reason);
    raft_node.progress.apply_wait.retry();
    Ok(())
}

/// Sends this node's current database to a node that requests it with [`fetch`], or the reason for a refusal.
///
/// # Errors
///
/// Errors of the stream.
async fn serve_seed(raft_node: &Arc<RaftNode>, mut duplex: Duplex, ask: SeedAsk) -> io::Result<()> {
    match prepare_seed(raft_node, ask).await {
        Ok(sender) => {
            // Keeps the log, which the receiver needs from there on.
            let _streaming = raft_node.progress.streaming();
            sender.stream(&mut duplex, None).await?;
            // Waits until the receiver has read everything: dropping this end breaks the stream.
            while duplex.rx.recv().await.is_some() {}
            Ok(())
        }
        Err(error) => push(&mut duplex, BulkAskKind::Refused(chain(&error))).await,
    }
}

async fn prepare_seed(raft_node: &Arc<RaftNode>, ask: SeedAsk) -> io::Result<SnapshotSender> {
    if raft_node.progress.health.quarantine.is_on() {
        return Err(io::Error::other("this node is in quarantine, too"));
    }
    if !raft_node.leads() {
        return Err(io::Error::other("this node does not lead"));
    }
    let applied = *raft_node.progress.applied.borrow();
    if applied < ask.from {
        return Err(io::Error::other(format!(
            "applied through {applied} only, {} is wanted",
            ask.from
        )));
    }
    let pinned = pin_snapshot(&raft_node.databases, raft_node.runner).await?;
    if pinned.position().is_none() {
        return Err(broken());
    }
    Ok(SnapshotSender {
        pinned,
        folder: raft_node.databases.home_folder(),
        pace: Pace {
            compresses: raft_node.databases.compresses(),
            ..Pace::from(raft_node.runner)
        },
    })
}
