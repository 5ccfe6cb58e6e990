//! Implements openraft's network traits, which send a leader's or candidate's requests to its peers.
//!
//! Each peer gets three connections, so that a large frame cannot delay a heartbeat:
//!
//! | Channel | Traffic | Implementation |
//! | --- | --- | --- |
//! | control | votes, heartbeats, leadership transfers | [`crate::raft::link::PeerLink`] |
//! | append | log entries | [`AppendPipeline`] |
//! | bulk | whole databases | [`crate::raft::snapshot`] |
//!
//! Every result that is passed to openraft must come from the peer, because openraft counts it as contact with that
//! peer.
//!
//! The timeouts that openraft passes with its requests are ignored; see [`crate::raft::timeouts`].

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use net::{BoxFuture, Channel, Duplex};
use openraft::OptionalSend;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;

use crate::raft::dialer::{AbortOnDrop, stream_closed_error};
use crate::raft::election::transfer::LeadershipTransfer;
use crate::raft::link::{LinkStatus, PeerLinks};
use crate::raft::log::check::AckedIndexes;
use crate::raft::log::evidence::Evidence;
use crate::raft::messages::{AppendMessage, AppendResponse, ControlRequestKind, ControlResponseKind, TransferRequest};
use crate::raft::proposal::{AppendRequest, AppendResult, LogId, MemberRecord, TypeConfig, Vote};
use crate::raft::replication::large_entries::LargeEntryFilter;
use crate::raft::replication::peer_client::RaftPeerClient;
use crate::raft::snapshot::outgoing::{CopyRequirement, OutgoingTransfers};
use crate::raft::snapshot::send::DatabaseSender;
use crate::raft::snapshot::{Snapshot, SnapshotData};
use crate::raft::terms::{TERMS_MAX, TermStart};
use crate::raft::{membership, messages};

type RpcError = RPCError<TypeConfig>;

/// Creates this node's clients for its peers.
#[derive(Clone)]
pub(crate) struct NetworkFactory {
    pub links: Arc<PeerLinks>,
    pub sender: Arc<DatabaseSender>,
    pub evidence: Arc<Evidence>,
    pub last_transfer: Arc<Mutex<LeadershipTransfer>>,
}

impl NetworkFactory {
    fn create_client(&self, target: u64, record: &MemberRecord, channel: Channel) -> RaftPeerClient {
        RaftPeerClient {
            dialer: self.links.dialer.clone(),
            link: self.links.link_to(&membership::peer(target, record)),
            channel,
            is_read_replica: !record.voter,
            sender: self.sender.clone(),
            evidence: self.evidence.clone(),
            last_transfer: self.last_transfer.clone(),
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
    fn follower_progress(&self, request: &AppendRequest) -> FollowerProgress {
        FollowerProgress {
            id: self.link.peer.id.0,
            term: request.vote.leader_id.term,
            acknowledged: self.acked_indexes().cloned(),
            link: self.link.status.clone(),
            outgoing: self.sender.outgoing.clone(),
        }
    }

    /// Sends the requests from `input` on a pipelined stream, and returns their results.
    async fn replicate<S>(&self, mut input: S) -> io::Result<AppendResults<'static>>
    where
        S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
    {
        let Some(first) = input.next().await else {
            return Ok(stream::empty().boxed());
        };
        let matched = first.prev_log_id.map_or(0, |at| at.index);
        let duplex = tokio::select! {
            biased;
            duplex = self.link.take_append_stream() => duplex?,
            error = self.sender.outgoing.wait_until_not_retained(matched) => return Err(error),
        };
        let follower = self.follower_progress(&first);
        let history = self.evidence.describe_history(follower.term, TERMS_MAX);
        let requests = stream::iter([first]).chain(input);
        let filtered = stream::unfold(
            (requests, LargeEntryFilter { client: self.clone() }),
            |(mut requests, filter)| async move {
                let request = filter.filter(requests.next().await?).await;
                Some((request, (requests, filter)))
            },
        );
        let mut pipeline = AppendPipeline::start(follower, history, filtered.boxed(), duplex);
        pipeline.matched = matched;
        let results = stream::unfold(pipeline, |mut pipeline| async move {
            let Some(result) = pipeline.next().await else {
                pipeline.release_stream();
                return None;
            };
            Some((result, pipeline))
        });
        Ok(results.boxed())
    }
}

type AppendResults<'s> = stream::BoxStream<'s, Result<AppendResult, RpcError>>;

impl RaftNetworkV2<TypeConfig> for RaftPeerClient {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult, RpcError> {
        self.link.status.record_heartbeat();
        let response = self.send_without_entries(&rpc).await;
        response
            .and_then(messages::to_append_result)
            .map_err(|error| to_rpc_error(&error))
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<AppendResults<'s>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.channel == Channel::Control {
            return stream_append_sequential(self, input, option);
        }
        Box::pin(async move {
            let results: AppendResults<'s> = self.replicate(input).await.map_err(|error| to_rpc_error(&error))?;
            Ok(results)
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let response = self.request_vote((&rpc).into()).await;
        let response = response.and_then(VoteResponse::<TypeConfig>::try_from);
        response.map_err(|error| to_rpc_error(&error))
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let after = snapshot.meta.last_log_id.map_or(0, |id| id.index);
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.send_snapshot(vote, CopyRequirement::LogContinuesAfter(after)) => {
                sent.map(SnapshotResponse::new).map_err(|error| StreamingError::from(to_rpc_error(&error)))
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let transfer = self.last_transfer.lock().clone();
        let request = ControlRequestKind::Transfer(TransferRequest {
            kind: transfer.kind.into(),
            reason: transfer.reason,
            ..TransferRequest::from(&rpc)
        });
        match self.link.call(request).await.map_err(|error| to_rpc_error(&error))? {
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
    duplex: Duplex,
    window: Arc<SendWindow>,
    send_task: AbortOnDrop<io::Result<()>>,
    /// The index of the last entry that the follower is known or assumed to have.
    matched: u64,
    is_input_done: bool,
    failed: bool,
}

impl AppendPipeline {
    /// Starts a task that sends the requests of `input`. An error in `input` fails the pipeline. The first request
    /// includes the leader's `history`.
    pub(in crate::raft) fn start<S>(
        follower: FollowerProgress,
        history: Vec<TermStart>,
        input: S,
        duplex: Duplex,
    ) -> Self
    where
        S: Stream<Item = io::Result<AppendRequest>> + OptionalSend + Unpin + 'static,
    {
        let window = Arc::new(SendWindow {
            free: Semaphore::new(WINDOW_BYTES),
            in_flight: Mutex::default(),
        });
        let acked_indexes = follower.acknowledged.as_ref();
        let acknowledged = acked_indexes.map_or(0, |acked| acked.acked_index(follower.id, follower.term));
        let send_task = AbortOnDrop(tokio::spawn(send_requests(
            acknowledged,
            history,
            input,
            duplex.tx.clone(),
            window.clone(),
        )));
        Self {
            follower,
            duplex,
            window,
            send_task,
            matched: 0,
            is_input_done: false,
            failed: false,
        }
    }

    /// Returns the next response, or `None` once the input is exhausted and all responses have arrived.
    pub(in crate::raft) async fn next(&mut self) -> Option<Result<AppendResult, RpcError>> {
        if self.failed {
            return None;
        }
        let result = match self.recv_response().await {
            Ok(None) => return None,
            Ok(Some(response)) => messages::to_append_result(response).and_then(|result| {
                if let Ok(matched) = &result {
                    self.follower.link.record_acknowledgment(self.follower.term);
                    self.matched = matched.map_or(0, |at| at.index);
                    self.follower.record_match(matched.as_ref())?;
                }
                Ok(result)
            }),
            Err(error) => Err(error),
        };
        // The follower closes the stream after it has rejected a request.
        self.failed = !matches!(result, Ok(Ok(_)));
        Some(result.map_err(|error| to_rpc_error(&error)))
    }

    /// Keeps the stream for the next pipeline, unless it has failed. Call this after [`Self::next`] has returned `None`.
    fn release_stream(self) {
        if !self.failed {
            self.follower.link.keep_spare_stream(self.duplex);
        }
    }

    async fn recv_response(&mut self) -> io::Result<Option<AppendResponse>> {
        let timeout = self.follower.link.timeouts.stall;
        loop {
            let outstanding = !self.window.is_empty();
            if self.is_input_done && !outstanding {
                return Ok(None);
            }
            tokio::select! {
                biased;
                frame = self.duplex.rx.recv() => {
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
                () = self.duplex.delivery.wait_for_progress() => {
                    self.follower.link.record_delivery(self.follower.term, self.window.oldest_entries());
                }
                error = self.follower.outgoing.wait_until_not_retained(self.matched) => return Err(error),
                () = tokio::time::sleep(timeout) => if outstanding {
                    let text = format!("append request made no progress for {timeout:?}");
                    return Err(io::Error::new(io::ErrorKind::TimedOut, text));
                },
            }
        }
    }
}

/// Identifies the follower at the other end of a pipeline, and refers to the shared state in which the follower's
/// acknowledgments are recorded.
pub(in crate::raft) struct FollowerProgress {
    pub id: u64,
    /// The term in which this node is the follower's leader.
    pub term: u64,
    /// `None` for a read replica.
    pub acknowledged: Option<Arc<AckedIndexes>>,
    pub link: Arc<LinkStatus>,
    pub outgoing: Arc<OutgoingTransfers>,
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
        if let Some(acknowledged) = &self.acknowledged {
            acknowledged.record(self.id, self.term, index);
        }
        if index < self.outgoing.retain_from() {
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
    /// The requests in flight, oldest first.
    in_flight: Mutex<VecDeque<SentRequest>>,
}

struct SentRequest {
    /// The number of window bytes that the request occupies.
    cost: usize,
    /// The indexes of the request's entries.
    entries: Range<u64>,
}

impl SendWindow {
    /// Waits until a frame that is `bytes` bytes long fits in the window, and counts the frame as in flight.
    async fn acquire(&self, bytes: usize, entries: Range<u64>) {
        let cost = bytes.min(WINDOW_BYTES);
        // Acquiring cannot fail, because the semaphore is never closed.
        if let Ok(permit) = self.free.acquire_many(u32::try_from(cost).unwrap_or(u32::MAX)).await {
            permit.forget();
            self.in_flight.lock().push_back(SentRequest { cost, entries });
        }
    }

    /// Frees the window capacity of the oldest request after its response has arrived. Returns false if no request was
    /// in flight.
    fn release_oldest(&self) -> bool {
        let Some(request) = self.in_flight.lock().pop_front() else {
            return false;
        };
        self.free.add_permits(request.cost);
        true
    }

    /// Returns the indexes of the entries in the oldest request that has any, which is the request that is being
    /// delivered or fsynced.
    fn oldest_entries(&self) -> Range<u64> {
        let in_flight = self.in_flight.lock();
        let mut entries = in_flight.iter().map(|request| request.entries.clone());
        entries.find(|entries| !entries.is_empty()).unwrap_or_default()
    }

    fn is_empty(&self) -> bool {
        self.in_flight.lock().is_empty()
    }
}

/// Sends each request as a frame, until the input ends or the stream breaks. The first frame includes the index that
/// the follower has `acknowledged`, and the leader's `history`.
///
/// Under a steady write load, a request that only updates the commit index is delayed, and the next request replaces it.
/// Sending both would cost the leader and the follower as much as another write. openraft matches responses to requests
/// by their log positions, so it needs no response to the replaced request.
async fn send_requests<S>(
    mut acknowledged: u64,
    mut history: Vec<TermStart>,
    input: S,
    tx: mpsc::Sender<Bytes>,
    window: Arc<SendWindow>,
) -> io::Result<()>
where
    S: Stream<Item = io::Result<AppendRequest>> + OptionalSend + Unpin + 'static,
{
    let mut input = input.fuse();
    let mut pacing = AppendPacing::default();
    while let Some(mut request) = input.next().await.transpose()? {
        let deadline = Instant::now() + COMMIT_UPDATE_DELAY;
        while request.entries.is_empty()
            && pacing.is_steady()
            && let Ok(Some(next)) = tokio::time::timeout_at(deadline, input.next()).await
        {
            request = next?;
        }
        if !request.entries.is_empty() {
            pacing.record_send();
        }
        let frame = messages::encode_frame(&AppendMessage {
            acknowledged: std::mem::take(&mut acknowledged),
            history: std::mem::take(&mut history),
            ..AppendMessage::from(&request)
        });
        let first = request.entries.first().map_or(0, |entry| entry.log_id.index);
        window
            .acquire(frame.len(), first..first + request.entries.len() as u64)
            .await;
        if tx.send(frame).await.is_err() {
            break;
        }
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
