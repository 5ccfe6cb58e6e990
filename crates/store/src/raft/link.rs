//! Keeps one control connection to each peer open, and tracks whether the peer is responding. Read replicas have no
//! control connections to each other.
//!
//! Opening a connection takes a DNS lookup and up to five round trips, so votes, heartbeats and health checks share a
//! connection that is already open. Its requests are pipelined, and complete in any order. For example, a heartbeat that
//! waits for the peer's fsync does not delay the keepalive behind it.
//!
//! ```text
//!  PeerLink::call ──► queue ──► link task ──► ControlRequest ──► PeerServer
//!                 ◄──────────── by sequence ◄── ControlResponse ◄──┘
//!                                   └─► LinkStatus: latency, last response, last acknowledgment
//! ```
//!
//! A request has no deadline. It fails when the connection fails, and the connection fails when the peer does not even
//! respond to a keepalive.
//!
//! Invariant: a response is delivered only to the request that has its sequence number. A response to an abandoned
//! request still updates the [`LinkStatus`].

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use net::{Channel, Duplex};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};
use tracing::debug;

use crate::member::Peer;
use crate::raft::dialer::{AbortOnDrop, PeerDialer, stream_closed_error};
use crate::raft::floors::Floor;
use crate::raft::messages::{
    self, ControlRequest, ControlRequestKind, ControlResponse, ControlResponseKind, KeepaliveRequest, TermReport,
};
use crate::raft::timeouts::{LatencyEstimate, Timeouts};

/// Maximum number of requests that wait to be sent to one peer. Further requests fail.
const QUEUED_CALLS_MAX: usize = 1024;

/// Maximum number of keepalives for reads that one peer has not responded to. Reads proceed at the speed of the fastest
/// quorum, so their keepalives would otherwise crowd out the heartbeats to a slow peer.
const CONFIRMATIONS_MAX: usize = 128;

/// Lower bound for the silence after which a connection is replaced, even with a very short election timeout.
const RECONNECT_SILENCE_MIN: Duration = Duration::from_secs(1);

/// This node's links to its peers.
pub(crate) struct PeerLinks {
    pub dialer: PeerDialer,
    links: Mutex<BTreeMap<u64, Arc<PeerLink>>>,
}

impl PeerLinks {
    pub(crate) fn new(dialer: PeerDialer) -> Self {
        Self {
            dialer,
            links: Mutex::default(),
        }
    }

    /// Returns the link to `peer`, which connects on its first request.
    pub(crate) fn link_to(&self, peer: &Peer) -> Arc<PeerLink> {
        let create = || Arc::new(PeerLink::new(self.dialer.clone(), peer.clone()));
        self.links.lock().entry(peer.id.0).or_insert_with(create).clone()
    }

    /// Returns the link to the node `id`, or `None` if it has never been used.
    pub(crate) fn find(&self, id: u64) -> Option<Arc<PeerLink>> {
        self.links.lock().get(&id).cloned()
    }

    /// Returns the latency to the node `id`, or zero if it is unknown. See [`LinkStatus::latency`].
    pub(crate) fn latency(&self, id: u64) -> Duration {
        self.find(id).map_or(Duration::ZERO, |link| link.status.latency())
    }

    /// Returns whether the node `id` is connected and has responded recently.
    pub(crate) fn is_reachable(&self, id: u64) -> bool {
        self.find(id).is_some_and(|link| link.status.is_reachable())
    }

    /// Closes the links that are not in use, except those to the nodes for which `keeps` returns true.
    pub(crate) fn close_unused(&self, keeps: impl Fn(u64) -> bool) {
        let mut links = self.links.lock();
        links.retain(|id, link| keeps(*id) || Arc::strong_count(link) > 1);
    }
}

/// The control connection to one peer. Dropping the link closes the connection.
pub(crate) struct PeerLink {
    pub peer: Peer,
    pub status: Arc<LinkStatus>,
    dialer: PeerDialer,
    calls: mpsc::Sender<Call>,
    confirmations: Arc<Semaphore>,
    _task: AbortOnDrop<()>,
    spare_task: Mutex<Option<AbortOnDrop<()>>>,
}

/// A request, and the caller that waits for its response, if any.
struct Call {
    request: ControlRequestKind,
    reply: Option<Reply>,
    /// Held until the request completes, even if the caller is canceled.
    permit: Option<OwnedSemaphorePermit>,
}

impl Call {
    /// Creates a keepalive whose response only updates the [`LinkStatus`].
    fn keepalive(keepalive: KeepaliveRequest) -> Self {
        Self {
            request: ControlRequestKind::Keepalive(keepalive),
            reply: None,
            permit: None,
        }
    }
}

type Reply = oneshot::Sender<io::Result<ControlResponseKind>>;

impl PeerLink {
    pub(crate) fn new(dialer: PeerDialer, peer: Peer) -> Self {
        let status = Arc::new(LinkStatus::new(dialer.timeouts));
        let (calls, queued) = mpsc::channel(QUEUED_CALLS_MAX);
        let task = tokio::spawn(run_link(dialer.clone(), peer.clone(), status.clone(), queued));
        Self {
            peer,
            status,
            dialer,
            calls,
            confirmations: Arc::new(Semaphore::new(CONFIRMATIONS_MAX)),
            _task: AbortOnDrop(task),
            spare_task: Mutex::default(),
        }
    }

    /// Sends a request, and waits for the response for as long as the peer is alive.
    ///
    /// # Errors
    ///
    /// Returns a connection error, or `Other` with the peer's message if the request failed there. Returns
    /// `NotConnected` if a connection attempt is slow. That attempt continues in the background.
    pub(crate) async fn call(&self, request: ControlRequestKind) -> io::Result<ControlResponseKind> {
        let was_connected = self.status.is_connected();
        let response = match self.call_once(request.clone(), None).await {
            // The peer may have restarted since the connection was last used. All requests are idempotent.
            Err(error) if was_connected && error.kind() == io::ErrorKind::ConnectionReset => {
                self.call_once(request, None).await
            }
            result => result,
        };
        match response? {
            ControlResponseKind::Failed(reason) => Err(io::Error::other(reason)),
            response => Ok(response),
        }
    }

    /// Sends `keepalive`, and returns the peer's response, which the peer has generated after this call began.
    pub(crate) async fn request_term(&self, keepalive: KeepaliveRequest) -> io::Result<TermReport> {
        let permit = self.confirmations.clone().acquire_owned().await;
        let permit = permit.map_err(io::Error::other)?;
        match self
            .call_once(ControlRequestKind::Keepalive(keepalive), Some(permit))
            .await?
        {
            ControlResponseKind::Keepalive(report) => Ok(report),
            ControlResponseKind::Failed(reason) => Err(io::Error::other(reason)),
            _ => Err(messages::invalid_data("unexpected response to keepalive")),
        }
    }

    async fn call_once(
        &self,
        request: ControlRequestKind,
        permit: Option<OwnedSemaphorePermit>,
    ) -> io::Result<ControlResponseKind> {
        let (reply, mut response) = oneshot::channel();
        let reply = Some(reply);
        let queued = self.calls.try_send(Call { request, reply, permit });
        queued.map_err(|_| io::Error::other("too many requests are waiting to be sent to the peer"))?;
        loop {
            let wait = self.dialer.timeouts.durable_step(self.status.latency());
            match timeout(wait, &mut response).await {
                Ok(result) => return result.map_err(|_| stream_closed_error())?,
                Err(_) if self.status.is_connected() => {}
                Err(_) => {
                    let text = format!("could not connect to {} within {wait:?}", self.peer.address);
                    return Err(io::Error::new(io::ErrorKind::NotConnected, text));
                }
            }
        }
    }

    /// Sends `keepalive` in place of an overdue heartbeat, without waiting for the response.
    pub(crate) fn send_keepalive_if_due(&self, keepalive: KeepaliveRequest) {
        let state = self.status.state.lock();
        let interval = self.dialer.timeouts.heartbeat_interval;
        if state.is_connected && state.heartbeat_at.is_none_or(|at| at.elapsed() > interval * 3 / 2) {
            // If the queue is full, the peer is not reading anyway.
            let _ = self.calls.try_send(Call::keepalive(keepalive));
        }
    }

    /// Opens a spare append stream in the background, unless there is one. If this node is elected, it can then
    /// replicate without first waiting for a handshake.
    pub(crate) fn open_spare_stream(&self) {
        let mut task = self.spare_task.lock();
        let is_needed = {
            let state = self.status.state.lock();
            state.is_connected && !state.spare_stream.as_ref().is_some_and(is_open)
        };
        if !is_needed || task.as_ref().is_some_and(|task| !task.0.is_finished()) {
            return;
        }
        let dialer = self.dialer.clone();
        let peer = self.peer.clone();
        let status = self.status.clone();
        *task = Some(AbortOnDrop(tokio::spawn(async move {
            if let Ok(duplex) = dialer.dial(&peer, Channel::Append).await {
                status.keep_spare_stream(duplex);
            }
        })));
    }

    /// Returns the spare append stream, or opens a new stream.
    pub(crate) async fn take_append_stream(&self) -> io::Result<Duplex> {
        let spare = self.status.state.lock().spare_stream.take();
        match spare.filter(is_open) {
            Some(duplex) => Ok(duplex),
            None => self.dialer.dial(&self.peer, Channel::Append).await,
        }
    }
}

fn is_open(duplex: &Duplex) -> bool {
    !duplex.tx.is_closed() && !duplex.rx.is_closed()
}

/// What this node has observed about a peer, on any connection to it.
pub(crate) struct LinkStatus {
    pub timeouts: Timeouts,
    created_at: Instant,
    state: Mutex<LinkState>,
}

#[derive(Default)]
struct LinkState {
    is_connected: bool,
    latency: Option<LatencyEstimate>,
    responded_at: Option<Instant>,
    /// The last term in which the peer accepted this node as its leader, and when it last did so.
    acknowledgment: Option<(u64, Instant)>,
    /// The term of the latest heartbeat or keepalive that the peer has accepted, and when that request was sent.
    accepted_request: Option<(u64, Instant)>,
    /// When a heartbeat was last sent.
    heartbeat_at: Option<Instant>,
    /// The floors that a heartbeat to a read replica last contained, and when it was sent.
    sent_floors: Option<(Vec<Floor>, Instant)>,
    /// When a part of a slow append request last reached the peer.
    delivered_at: Option<Instant>,
    /// The indexes of the entries in that request.
    delivered_entries: Range<u64>,
    /// Number of database transfers to the peer that are running.
    transfers: usize,
    /// An append stream with no request in flight.
    spare_stream: Option<Duplex>,
}

impl LinkStatus {
    pub(crate) fn new(timeouts: Timeouts) -> Self {
        Self {
            timeouts,
            created_at: Instant::now(),
            state: Mutex::default(),
        }
    }

    /// Returns the time within which the peer usually responds to a keepalive, or zero if it has not responded yet.
    pub(crate) fn latency(&self) -> Duration {
        let estimate = self.state.lock().latency;
        let latency = estimate.map_or(Duration::ZERO, |estimate| estimate.upper_bound());
        latency.min(self.timeouts.latency_max())
    }

    /// Returns the smoothed round-trip time, or `None` if the peer has not responded yet.
    pub(crate) fn round_trip(&self) -> Option<Duration> {
        self.state.lock().latency.map(|estimate| estimate.mean())
    }

    /// Returns whether the peer is disconnected, and has not responded for the stall timeout.
    pub(super) fn is_offline(&self) -> bool {
        !self.is_connected() && self.time_since_response() > self.timeouts.stall
    }

    pub(super) fn is_connected(&self) -> bool {
        self.state.lock().is_connected
    }

    /// Returns whether the peer is connected and has responded recently. Only meaningful on the leader, because other
    /// nodes send requests too rarely.
    pub(crate) fn is_reachable(&self) -> bool {
        let silence_max = self.timeouts.silence(self.latency());
        self.is_connected() && self.responded_at().is_some_and(|at| at.elapsed() <= silence_max)
    }

    /// Returns when the last response arrived, however late it was.
    pub(crate) fn responded_at(&self) -> Option<Instant> {
        self.state.lock().responded_at
    }

    /// Returns the time since the last response, or since the link was created if there has been none.
    pub(crate) fn time_since_response(&self) -> Duration {
        self.responded_at().unwrap_or(self.created_at).elapsed()
    }

    /// Returns when the peer last accepted this node as the leader of `term`.
    pub(crate) fn acknowledged_at(&self, term: u64) -> Option<Instant> {
        let acknowledgment = self.state.lock().acknowledgment;
        acknowledgment.and_then(|(acknowledged, at)| (acknowledged == term).then_some(at))
    }

    /// Records that the peer has just accepted this node as the leader of `term`.
    pub(crate) fn record_acknowledgment(&self, term: u64) {
        let mut state = self.state.lock();
        let now = Instant::now();
        state.responded_at = Some(now);
        state.acknowledgment = state.acknowledgment.max(Some((term, now)));
    }

    /// Returns when the latest heartbeat or keepalive of `term` that the peer has accepted was sent.
    pub(crate) fn accepted_request_sent_at(&self, term: u64) -> Option<Instant> {
        let request = self.state.lock().accepted_request;
        request.and_then(|(accepted, sent_at)| (accepted == term).then_some(sent_at))
    }

    /// Like [`Self::record_acknowledgment`], for a heartbeat or a keepalive that was sent at `sent_at` or later.
    pub(crate) fn record_accepted_request(&self, term: u64, sent_at: Instant) {
        self.record_acknowledgment(term);
        let mut state = self.state.lock();
        state.accepted_request = state.accepted_request.max(Some((term, sent_at)));
    }

    pub(crate) fn record_heartbeat(&self) {
        self.state.lock().heartbeat_at = Some(Instant::now());
    }

    /// Returns whether the next heartbeat must contain `floors`, and if so, records them as sent. Unchanged floors are
    /// repeated occasionally, because a node ignores the floors of members that it does not know yet.
    pub(super) fn claim_floors_update(&self, floors: &[Floor]) -> bool {
        let mut state = self.state.lock();
        let sent = state.sent_floors.as_ref();
        let is_due = sent.is_none_or(|(sent, at)| sent != floors || at.elapsed() >= self.timeouts.stall);
        if is_due {
            state.sent_floors = Some((floors.to_vec(), Instant::now()));
        }
        is_due
    }

    /// Records that a part of a slow append request from `term` has reached the peer. The request has the `entries`.
    pub(crate) fn record_delivery(&self, term: u64, entries: Range<u64>) {
        self.record_acknowledgment(term);
        let mut state = self.state.lock();
        state.delivered_at = Some(Instant::now());
        state.delivered_entries = entries;
    }

    /// Returns the indexes of the entries in a slow append request that has recently made progress.
    pub(crate) fn entries_being_delivered(&self) -> Option<Range<u64>> {
        let silence_max = self.timeouts.durable_step(self.latency());
        let state = self.state.lock();
        (state.delivered_at?.elapsed() < silence_max).then(|| state.delivered_entries.clone())
    }

    /// Returns when a part of a slow append request last reached the peer, or the current time during a database
    /// transfer, which has its own timeouts.
    pub(crate) fn delivered_at(&self) -> Option<Instant> {
        let state = self.state.lock();
        (state.transfers > 0).then(Instant::now).or(state.delivered_at)
    }

    /// Records a database transfer to the peer as running until the returned guard is dropped.
    pub(crate) fn begin_transfer(&self) -> LinkTransferGuard<'_> {
        self.state.lock().transfers += 1;
        LinkTransferGuard(self)
    }

    /// Keeps an append stream that has no request in flight, for the next [`PeerLink::take_append_stream`].
    pub(crate) fn keep_spare_stream(&self, duplex: Duplex) {
        self.state.lock().spare_stream = Some(duplex);
    }

    fn record_response(&self, round_trip: Option<Duration>) {
        let mut state = self.state.lock();
        state.responded_at = Some(Instant::now());
        match (&mut state.latency, round_trip) {
            (Some(estimate), Some(sample)) => estimate.add_sample(sample),
            (unknown @ None, sample) => *unknown = sample.map(LatencyEstimate::new),
            (Some(_), None) => {}
        }
    }

    fn set_connected(&self, is_connected: bool) {
        let mut state = self.state.lock();
        state.is_connected = is_connected;
        // The peer may have restarted.
        state.sent_floors = None;
        if !is_connected {
            // Whatever broke the control connection has probably broken this one too.
            state.spare_stream = None;
        }
    }
}

/// Marks a database transfer as running. See [`LinkStatus::begin_transfer`].
pub(crate) struct LinkTransferGuard<'a>(&'a LinkStatus);

impl Drop for LinkTransferGuard<'_> {
    fn drop(&mut self) {
        self.0.state.lock().transfers -= 1;
    }
}

/// Sends the queued requests to `peer`, and reconnects on demand.
async fn run_link(dialer: PeerDialer, peer: Peer, status: Arc<LinkStatus>, mut calls: mpsc::Receiver<Call>) {
    // The number of consecutive connections on which the peer never responded.
    let mut silent_connections = 0;
    while let Some(first) = calls.recv().await {
        let (error, mut waiting) = match dialer.dial(&peer, Channel::Control).await {
            Ok(duplex) => {
                status.set_connected(true);
                let mut connection = Connection::new(&status, silent_connections);
                let Err(error) = connection.run(duplex, first, &mut calls).await else {
                    return;
                };
                status.set_connected(false);
                debug!(peer = %peer.name, %error, "control connection failed");
                silent_connections = connection.silent_connections + u32::from(error.kind() == io::ErrorKind::TimedOut);
                let pending = connection.pending.into_values();
                (error, pending.filter_map(|request| request.reply).collect())
            }
            Err(error) => (error, Vec::from_iter(first.reply)),
        };
        while let Ok(call) = calls.try_recv() {
            waiting.extend(call.reply);
        }
        for reply in waiting {
            // The caller may have been canceled.
            let _ = reply.send(Err(io::Error::new(error.kind(), error.to_string())));
        }
    }
}

/// The requests in flight on one connection.
struct Connection<'a> {
    status: &'a LinkStatus,
    pending: BTreeMap<u64, PendingRequest>,
    sequence: u64,
    /// When the last response arrived or, if that is later, when the oldest pending request was sent.
    quiet_since: Instant,
    /// When a keepalive was sent to test the connection, if nothing has arrived since.
    probed_at: Option<Instant>,
    /// Doubles the time to wait for the keepalive's response, in case the peer is slow rather than dead.
    silent_connections: u32,
}

struct PendingRequest {
    /// When the request was sent, if the peer responds without waiting for its disk or for other nodes.
    timed_from: Option<Instant>,
    /// For a keepalive from the leader, its term.
    leader_term: Option<u64>,
    reply: Option<Reply>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl<'a> Connection<'a> {
    fn new(status: &'a LinkStatus, silent_connections: u32) -> Self {
        Self {
            status,
            pending: BTreeMap::new(),
            sequence: 0,
            quiet_since: Instant::now(),
            probed_at: None,
            silent_connections,
        }
    }

    /// Sends `first` and all later requests, until the connection fails or the link is dropped.
    async fn run(&mut self, duplex: Duplex, first: Call, calls: &mut mpsc::Receiver<Call>) -> io::Result<()> {
        let Duplex { tx, mut rx, .. } = duplex;
        tx.send(self.register(first)).await.map_err(|_| stream_closed_error())?;
        loop {
            tokio::select! {
                biased;
                frame = rx.recv() => self.dispatch(frame.ok_or_else(stream_closed_error)?)?,
                // This branch precedes the next one, so that a steady stream of requests cannot postpone it.
                () = sleep_until(self.next_check_at()), if !self.pending.is_empty() => {
                    if let Some(keepalive) = self.check_silence()? {
                        // If the queue is full, the peer is not reading, and the connection is about to fail.
                        let _ = tx.try_send(keepalive);
                    }
                }
                (permit, call) = async { (tx.reserve().await, calls.recv().await) } => {
                    let Some(call) = call else { return Ok(()) };
                    let frame = self.register(call);
                    permit.map_err(|_| stream_closed_error())?.send(frame);
                }
            }
        }
    }

    /// Assigns a sequence number to `call`, and returns its frame.
    fn register(&mut self, call: Call) -> Bytes {
        let now = Instant::now();
        if self.pending.is_empty() {
            self.quiet_since = now;
        }
        let (is_immediate, leader_term) = match &call.request {
            ControlRequestKind::Keepalive(keepalive) => (true, Some(keepalive.term).filter(|term| *term > 0)),
            ControlRequestKind::PreVote(_) | ControlRequestKind::Health(_) => (true, None),
            _ => (false, None),
        };
        self.sequence += 1;
        let pending = PendingRequest {
            timed_from: is_immediate.then_some(now),
            leader_term,
            reply: call.reply,
            _permit: call.permit,
        };
        self.pending.insert(self.sequence, pending);
        messages::encode_frame(&ControlRequest {
            sequence: self.sequence,
            kind: Some(call.request),
        })
    }

    /// Delivers a response to its request.
    fn dispatch(&mut self, frame: Bytes) -> io::Result<()> {
        let response: ControlResponse = messages::decode_frame(frame)?;
        let request = self.pending.remove(&response.sequence);
        let request = request.ok_or_else(|| messages::invalid_data("unsolicited control response"))?;
        self.quiet_since = Instant::now();
        self.probed_at = None;
        self.silent_connections = 0;
        self.status.record_response(request.timed_from.map(|at| at.elapsed()));
        if let (Some(term), Some(ControlResponseKind::Keepalive(report))) = (request.leader_term, &response.kind)
            && report.term <= term
            && let Some(sent_at) = request.timed_from
        {
            self.status.record_accepted_request(term, sent_at);
        }
        if let Some(reply) = request.reply {
            let unknown = || messages::invalid_data("unknown response type; the peer may be running a newer version");
            // The caller may have been canceled.
            let _ = reply.send(response.kind.ok_or_else(unknown));
        }
        Ok(())
    }

    /// Returns when to send a keepalive or, if one has been sent, when to give up on the connection.
    fn next_check_at(&self) -> Instant {
        let timeouts = &self.status.timeouts;
        let Some(probed_at) = self.probed_at else {
            return self.quiet_since + timeouts.election / 2;
        };
        let silence_max = timeouts.silence(self.status.latency()).max(RECONNECT_SILENCE_MIN);
        let wait = silence_max.saturating_mul(1 << self.silent_connections.min(3));
        // A peer that responds on other connections is alive. On a congested link, a new connection would fare no better
        // than this one.
        let active_at = self.status.responded_at().map_or(probed_at, |at| at.max(probed_at));
        (active_at + wait).min(probed_at + wait.max(timeouts.stall))
    }

    /// Returns a keepalive to send, if the peer has been quiet for a while.
    ///
    /// # Errors
    ///
    /// Returns `TimedOut` if the peer has not responded to the keepalive either.
    fn check_silence(&mut self) -> io::Result<Option<Bytes>> {
        if Instant::now() < self.next_check_at() {
            return Ok(None);
        }
        if self.probed_at.replace(Instant::now()).is_some() {
            let text = format!("no response for {:.1?}", self.quiet_since.elapsed());
            return Err(io::Error::new(io::ErrorKind::TimedOut, text));
        }
        Ok(Some(self.register(Call::keepalive(KeepaliveRequest::default()))))
    }
}
