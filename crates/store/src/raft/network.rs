//! Implements openraft's network traits, which send a leader's or candidate's requests to its peers.
//!
//! Each peer gets three clients with separate connections, so that a large frame cannot delay a heartbeat:
//!
//! | Channel | Traffic | Implementation |
//! | --- | --- | --- |
//! | control | votes, heartbeats, leadership transfers | [`ControlClient`] |
//! | append | log entries | [`AppendPipeline`] |
//! | bulk | whole databases | [`snapshot`] |
//!
//! [`PeerDialer`] opens all of these connections.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use net::{BoxFuture, Channel, Duplex};
use openraft::OptionalSend;
use openraft::error::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendResult, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use parking_lot::{Mutex, RwLock};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;
use tracing::warn;

use crate::database::Databases;
use crate::environment::{Runner, Transport};
use crate::error::error_chain;
use crate::member::{NodeId, Peer};
use crate::raft::control::ControlClient;
use crate::raft::large_entries::LargeEntryFilter;
use crate::raft::log_check::AckedIndexes;
use crate::raft::membership;
use crate::raft::messages::{
    self, AppendMessage, AppendResponse, ControlRequestKind, ControlResponseKind, StreamHeader,
};
use crate::raft::progress::NodeProgress;
use crate::raft::proposal::{AppendRequest, LogId, MemberRecord, Membership, TypeConfig, Vote};
use crate::raft::snapshot::{self, SendOptions, Snapshot, SnapshotData};

/// Minimum timeout for a vote, pre-vote or leadership transfer. The peer must fsync its vote before it responds.
const VOTE_TIMEOUT_MIN: Duration = Duration::from_millis(500);

type RpcError = RPCError<TypeConfig>;

/// Creates this node's clients for its peers.
pub(crate) struct NetworkFactory {
    pub dialer: PeerDialer,
    pub runner: Runner,
    pub progress: Arc<NodeProgress>,
    pub databases: Arc<Databases>,
}

/// A client for one peer on one channel.
pub(crate) struct RaftPeerClient {
    dialer: PeerDialer,
    pub(super) peer: Peer,
    runner: Runner,
    channel: Channel,
    pub(super) control: ControlClient,
    pub(super) progress: Arc<NodeProgress>,
    pub(super) databases: Arc<Databases>,
}

impl NetworkFactory {
    fn create_client(&self, target: u64, record: &MemberRecord, channel: Channel) -> RaftPeerClient {
        let peer = membership::peer(target, record);
        RaftPeerClient {
            control: ControlClient::new(self.dialer.clone(), peer.clone()),
            dialer: self.dialer.clone(),
            peer,
            runner: self.runner,
            channel,
            progress: self.progress.clone(),
            databases: self.databases.clone(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for NetworkFactory {
    type Network = RaftPeerClient;

    async fn new_client(&mut self, target: u64, node: &MemberRecord) -> RaftPeerClient {
        self.create_client(target, node, Channel::Append)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &MemberRecord) -> RaftPeerClient {
        self.create_client(target, node, Channel::Control)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &MemberRecord) -> RaftPeerClient {
        self.create_client(target, node, Channel::Bulk)
    }
}

impl RaftPeerClient {
    async fn call(&mut self, request: ControlRequestKind, timeout: Duration) -> Result<ControlResponseKind, RpcError> {
        self.control
            .call(request, timeout)
            .await
            .map_err(|error| to_rpc_error(&error))
    }

    async fn request_vote(
        &mut self,
        request: ControlRequestKind,
        option: &RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        match self.call(request, option.soft_ttl().max(VOTE_TIMEOUT_MIN)).await? {
            ControlResponseKind::Vote(response) => response.try_into().map_err(|e| to_rpc_error(&e)),
            _ => Err(to_rpc_error(&messages::invalid_data(
                "unexpected response to vote request",
            ))),
        }
    }

    /// Converts an append request to its wire form. Attaches the index that the peer has already acknowledged, so that
    /// the peer can detect lost entries after a restart.
    fn to_append_message(&self, rpc: &AppendEntriesRequest<TypeConfig>) -> AppendMessage {
        AppendMessage {
            acknowledged: self
                .dialer
                .acknowledged
                .acked_index(self.peer.id.0, rpc.vote.leader_id.term),
            ..AppendMessage::from(rpc)
        }
    }

    /// Sends this node's database to the peer, and returns the peer's vote.
    pub(super) async fn send_snapshot(&self, vote: Vote, snapshot: Snapshot) -> io::Result<Vote> {
        if self.progress.health.quarantine.is_active() {
            return Err(io::Error::other("could not send database: this node is in quarantine"));
        }
        let duplex = self.dialer.dial(&self.peer, Channel::Bulk).await?;
        // Start retaining log entries for the transfer only after connecting, so that a follower that is down cannot
        // block log purges.
        let _transfer = self.progress.begin_transfer();
        let sent = snapshot::send(duplex, vote, snapshot, SendOptions::from(self.runner)).await;
        sent.inspect_err(|error| self.report_send_failure(error))
    }

    /// Logs a failed snapshot transfer, which openraft will retry. Requests a cluster-wide verification if this node's
    /// database may be corrupt.
    fn report_send_failure(&self, error: &io::Error) {
        let source = error
            .get_ref()
            .and_then(|source| source.downcast_ref::<sqlite::Error>());
        if source.is_some_and(sqlite::Error::is_corruption) || error.kind() == io::ErrorKind::InvalidData {
            self.progress
                .health
                .request_verification("a peer found a problem in the database that this node sent");
        }
        warn!(peer = %self.peer.name, error = error_chain(error), "could not send database, will retry");
    }

    /// Opens a pipelined stream and sends the requests from `input` on it. Returns `None` if there is nothing to send.
    ///
    /// The first request is taken from `input` before connecting. openraft implements its retry backoff by delaying
    /// that request, so connecting first would cause a busy loop while the peer is down.
    async fn open_pipeline<S>(&self, mut input: S) -> Result<Option<AppendPipeline>, RpcError>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let Some(first) = input.next().await else {
            return Ok(None);
        };
        let dialed = self.dialer.dial(&self.peer, Channel::Append).await;
        let duplex = dialed.map_err(|error| to_rpc_error(&error))?;
        let follower = FollowerProgress {
            id: self.peer.id.0,
            term: first.vote.leader_id.term,
            acknowledged: self.dialer.acknowledged.clone(),
            progress: self.progress.clone(),
        };
        // The pipeline's task outlives this borrow, so it needs its own client.
        let client = Self {
            dialer: self.dialer.clone(),
            peer: self.peer.clone(),
            control: ControlClient::new(self.dialer.clone(), self.peer.clone()),
            progress: self.progress.clone(),
            databases: self.databases.clone(),
            ..*self
        };
        let requests = stream::iter([first]).chain(input);
        let filtered = stream::unfold(
            (requests, LargeEntryFilter { client }),
            |(mut requests, mut filter)| async move {
                let request = filter.filter(requests.next().await?).await;
                Some((request, (requests, filter)))
            },
        );
        Ok(Some(AppendPipeline::start(follower, filtered.boxed(), duplex)))
    }
}

impl RaftNetworkV2<TypeConfig> for RaftPeerClient {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RpcError> {
        match self
            .call(
                ControlRequestKind::Heartbeat(self.to_append_message(&rpc)),
                option.soft_ttl(),
            )
            .await?
        {
            ControlResponseKind::Append(response) => response.try_into().map_err(|e| to_rpc_error(&e)),
            _ => Err(to_rpc_error(&messages::invalid_data(
                "unexpected response to append request",
            ))),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<stream::BoxStream<'s, Result<StreamAppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.channel == Channel::Control {
            return stream_append_sequential(self, input, option);
        }
        Box::pin(async move {
            let pipeline = self.open_pipeline(input).await?;
            let responses = stream::unfold(pipeline, |pipeline| async move {
                let mut pipeline = pipeline?;
                let response = pipeline.next().await?;
                Some((response, Some(pipeline)))
            });
            Ok(responses.boxed())
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.request_vote(ControlRequestKind::Vote((&rpc).into()), &option)
            .await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.request_vote(ControlRequestKind::PreVote((&rpc).into()), &option)
            .await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.send_snapshot(vote, snapshot) => {
                sent.map(SnapshotResponse::new).map_err(|error| StreamingError::from(to_rpc_error(&error)))
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let request = ControlRequestKind::Transfer((&rpc).into());
        match self.call(request, option.soft_ttl().max(VOTE_TIMEOUT_MIN)).await? {
            ControlResponseKind::Transfer(response) if response.rejection.is_empty() => Ok(Ok(())),
            ControlResponseKind::Transfer(response) => Err(to_rpc_error(&io::Error::other(response.rejection))),
            _ => Err(to_rpc_error(&messages::invalid_data(
                "unexpected response to leadership transfer request",
            ))),
        }
    }
}

/// Converts an I/O error for openraft, which backs off after `Unreachable` but retries immediately after `Network`.
fn to_rpc_error(error: &io::Error) -> RpcError {
    match error.kind() {
        io::ErrorKind::TimedOut | io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => {
            RPCError::Network(NetworkError::new(error))
        }
        _ => RPCError::Unreachable(Unreachable::new(error)),
    }
}

/// Timeout for the response to an append. An fsync normally takes milliseconds, so reconnecting is more likely to help
/// than waiting longer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum total size of the unacknowledged requests to one peer. This fits eight full append requests, which exceeds
/// the bandwidth-delay product of a typical link. A request that is larger than the window is sent once nothing else is
/// in flight.
const WINDOW_BYTES: usize = 4 * 1024 * 1024;

/// How long a request that only updates the commit index may be delayed, so that it can be sent together with the next
/// entries.
const COMMIT_UPDATE_DELAY: Duration = Duration::from_millis(2);

/// A pipelined append stream to one follower, which sends requests without waiting for earlier responses.
///
/// ```text
///  requests ──► send_requests ──► window ──► frames ──► follower
///                                    ▲                      │
///  openraft ◄────────────────────────┴─ responses, in order ┘
/// ```
///
/// The window limits the total size of the requests in flight (invariant D12). A slow follower therefore stalls only
/// its own stream, and cannot make the leader's memory use grow without bound.
pub(crate) struct AppendPipeline {
    follower: FollowerProgress,
    rx: mpsc::Receiver<Bytes>,
    /// Keeps the stream open until all responses have arrived. Dropping the last sender would close the stream.
    _tx: mpsc::Sender<Bytes>,
    window: Arc<SendWindow>,
    send_task: AbortOnDrop<io::Result<()>>,
    is_input_done: bool,
    failed: bool,
}

impl AppendPipeline {
    /// Starts a task that sends the requests of `input`. An error in `input` fails the pipeline.
    pub(crate) fn start<S>(follower: FollowerProgress, input: S, duplex: Duplex) -> Self
    where
        S: Stream<Item = io::Result<AppendRequest>> + OptionalSend + Unpin + 'static,
    {
        let Duplex { tx, rx, .. } = duplex;
        let window = Arc::new(SendWindow {
            free: Semaphore::new(WINDOW_BYTES),
            in_flight: Mutex::default(),
        });
        let acknowledged = follower.acknowledged.acked_index(follower.id, follower.term);
        let send_task = AbortOnDrop(tokio::spawn(send_requests(
            acknowledged,
            input,
            tx.clone(),
            window.clone(),
        )));
        Self {
            follower,
            rx,
            _tx: tx,
            window,
            send_task,
            is_input_done: false,
            failed: false,
        }
    }

    /// Returns the next response, or `None` once the input is exhausted and all responses have arrived.
    pub(crate) async fn next(&mut self) -> Option<Result<StreamAppendResult<TypeConfig>, RpcError>> {
        if self.failed {
            return None;
        }
        let result = match self.recv_response().await {
            Ok(None) => return None,
            Ok(Some(response)) => messages::from_stream_response(response).and_then(|result| {
                if let Ok(matched) = &result {
                    self.follower.record_match(matched.as_ref())?;
                }
                Ok(result)
            }),
            Err(error) => Err(error),
        };
        self.failed = result.is_err();
        Some(result.map_err(|error| to_rpc_error(&error)))
    }

    async fn recv_response(&mut self) -> io::Result<Option<AppendResponse>> {
        loop {
            let outstanding = !self.window.is_empty();
            if self.is_input_done && !outstanding {
                return Ok(None);
            }
            tokio::select! {
                biased;
                frame = self.rx.recv() => {
                    let response = messages::decode_frame(frame.ok_or_else(stream_closed_error)?)?;
                    if !self.window.release_oldest() {
                        return Err(messages::invalid_data("unsolicited append response"));
                    }
                    return Ok(Some(response));
                }
                sent = &mut self.send_task.0, if !self.is_input_done => {
                    self.is_input_done = true;
                    sent.map_err(io::Error::other)??;
                }
                () = tokio::time::sleep(RESPONSE_TIMEOUT) => if outstanding {
                    let text = format!("no response to append request within {RESPONSE_TIMEOUT:?}");
                    return Err(io::Error::new(io::ErrorKind::TimedOut, text));
                },
            }
        }
    }
}

/// Identifies the follower at the other end of a pipeline, and refers to the shared state in which the follower's
/// acknowledgments are recorded.
pub(crate) struct FollowerProgress {
    pub id: u64,
    /// The term in which this node is the follower's leader.
    pub term: u64,
    pub acknowledged: Arc<AckedIndexes>,
    pub progress: Arc<NodeProgress>,
}

impl FollowerProgress {
    /// Records that the follower has fsynced all entries through `matched`.
    ///
    /// # Errors
    ///
    /// Fails if the follower is so far behind that the leader no longer retains the log for it. The follower then
    /// receives a snapshot instead.
    fn record_match(&self, matched: Option<&LogId>) -> io::Result<()> {
        let index = matched.map_or(0, |at| at.index);
        self.acknowledged.record(self.id, self.term, index);
        if index < self.progress.retain_from() {
            return Err(io::Error::other(format!(
                "follower is at entry {index}, too far behind to catch up from the log"
            )));
        }
        Ok(())
    }
}

/// Flow control for the requests in flight on one pipeline.
struct SendWindow {
    free: Semaphore,
    /// The number of window bytes that each request in flight occupies, oldest request first.
    in_flight: Mutex<VecDeque<usize>>,
}

impl SendWindow {
    /// Waits until a frame that is `bytes` bytes long fits in the window, and counts the frame as in flight.
    async fn acquire(&self, bytes: usize) {
        let cost = bytes.min(WINDOW_BYTES);
        // Acquiring cannot fail, because the semaphore is never closed.
        if let Ok(permit) = self.free.acquire_many(u32::try_from(cost).unwrap_or(u32::MAX)).await {
            permit.forget();
            self.in_flight.lock().push_back(cost);
        }
    }

    /// Frees the window capacity of the oldest request after its response has arrived. Returns false if no request was
    /// in flight.
    fn release_oldest(&self) -> bool {
        let cost = self.in_flight.lock().pop_front();
        self.free.add_permits(cost.unwrap_or(0));
        cost.is_some()
    }

    fn is_empty(&self) -> bool {
        self.in_flight.lock().is_empty()
    }
}

/// Sends each request as a frame, until the input ends or the stream breaks. The first frame includes the index that
/// the follower has `acknowledged`.
///
/// Under a steady write load, a request that only updates the commit index is delayed until the next entries are ready.
/// Sending that request separately would cost the leader and the follower as much as another write.
async fn send_requests<S>(
    mut acknowledged: u64,
    mut input: S,
    tx: mpsc::Sender<Bytes>,
    window: Arc<SendWindow>,
) -> io::Result<()>
where
    S: Stream<Item = io::Result<AppendRequest>> + OptionalSend + Unpin + 'static,
{
    let mut encode = |request: &AppendRequest| {
        messages::encode_frame(&AppendMessage {
            acknowledged: std::mem::take(&mut acknowledged),
            ..AppendMessage::from(request)
        })
    };
    let send = async |frame: Bytes| {
        window.acquire(frame.len()).await;
        tx.send(frame).await.is_ok()
    };
    let mut pacing = AppendPacing::default();
    let mut is_open = true;
    while is_open && let Some(mut request) = input.next().await.transpose()? {
        if request.entries.is_empty() && pacing.is_steady() {
            let later = tokio::time::timeout(COMMIT_UPDATE_DELAY, input.next()).await;
            // openraft expects a response to every request, so the empty request is still sent, but in the same network
            // write as the next request.
            is_open = send(encode(&request)).await;
            match later {
                Ok(Some(next)) => request = next?,
                Ok(None) => break,
                Err(_) => continue,
            }
        }
        if !request.entries.is_empty() {
            pacing.record_send();
        }
        is_open = is_open && send(encode(&request)).await;
    }
    Ok(())
}

/// Tracks whether entries are being sent in quick succession.
#[derive(Default)]
struct AppendPacing {
    last: Option<Instant>,
    is_frequent: bool,
}

impl AppendPacing {
    /// Records that entries are being sent now.
    fn record_send(&mut self) {
        let last = self.last.replace(Instant::now());
        self.is_frequent = last.is_some_and(|last| last.elapsed() < COMMIT_UPDATE_DELAY);
    }

    /// Returns whether more entries are likely to follow soon.
    fn is_steady(&self) -> bool {
        self.is_frequent && self.last.is_some_and(|last| last.elapsed() < COMMIT_UPDATE_DELAY)
    }
}

/// Connection timeout, enforced in addition to any timeout in the transport.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Connects this node to its peers.
#[derive(Clone)]
pub(crate) struct PeerDialer {
    pub me: NodeId,
    /// A random ID for this process. If a data directory was copied, this ID distinguishes the two processes that share
    /// the node identity.
    pub process_id: u64,
    pub transport: Arc<dyn Transport>,
    pub addresses: Arc<AddressBook>,
    /// The index that each peer has acknowledged to this node.
    pub acknowledged: Arc<AckedIndexes>,
}

impl PeerDialer {
    /// Connects to `peer` and sends the [`StreamHeader`] message that identifies both ends.
    ///
    /// # Errors
    ///
    /// Returns the transport's error, or `HostUnreachable` after [`CONNECT_TIMEOUT`].
    pub(crate) async fn dial(&self, peer: &Peer, channel: Channel) -> io::Result<Duplex> {
        let peer = self.addresses.resolve(peer);
        let connecting = self.transport.connect(&peer, channel);
        let duplex = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await.map_err(|_| {
            // Do not use `TimedOut`, so that openraft backs off as it does when the peer is down.
            let text = format!("could not connect to {} within {CONNECT_TIMEOUT:?}", peer.address);
            io::Error::new(io::ErrorKind::HostUnreachable, text)
        })??;
        let header = StreamHeader {
            version: messages::PROTOCOL_VERSION,
            from: self.me.0,
            to: peer.id.0,
            process_id: self.process_id,
        };
        duplex
            .tx
            .send(messages::encode_frame(&header))
            .await
            .map_err(|_| stream_closed_error())?;
        Ok(duplex)
    }
}

/// Returns the error for a stream that was closed unexpectedly.
pub(crate) fn stream_closed_error() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "connection to peer closed")
}

/// A task that is aborted when this handle is dropped.
pub(crate) struct AbortOnDrop<T>(pub tokio::task::JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The current address of each member, by node identity.
///
/// openraft does not recreate its clients when only a member's record changes, so the address is looked up for each
/// connection attempt.
#[derive(Debug, Default)]
pub(crate) struct AddressBook(RwLock<BTreeMap<u64, String>>);

impl AddressBook {
    /// Replaces all addresses with the addresses in `membership`.
    pub(crate) fn update(&self, membership: &Membership) {
        let addresses = membership.nodes().map(|(id, record)| (*id, record.address.clone()));
        *self.0.write() = addresses.collect();
    }

    /// Returns `peer` with its current address, or unchanged if it is not a member.
    fn resolve(&self, peer: &Peer) -> Peer {
        let addresses = self.0.read();
        let mut peer = peer.clone();
        if let Some(address) = addresses.get(&peer.id.0) {
            peer.address.clone_from(address);
        }
        peer
    }
}
