//! Sends short requests to other nodes on control streams, and serves the streams that other nodes open.
//!
//! ```text
//!  Control::call ───► ControlAsk ────► serve ──► RaftNode, openraft
//!                ◄─── ControlAnswer ◄──┘
//! ```
//!
//! [`serve`] also takes the appends that `network` sends, and hands bulk streams to [`snapshot`].

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use command::entry::ExtensionSet;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use net::{Channel, Duplex};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, StreamAppendError, TransferLeaderRequest, VoteRequest,
};
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::debug;

use crate::apply::state_hash::{Kind, StateHash};
use crate::health::HealthReport;
use crate::member::{NodeId, Peer};
use crate::raft::messages::{
    self, AppendAnswer, AppendAsk, ControlAnswer, ControlAnswerKind, ControlAsk, ControlAskKind, Open, StateHashKind,
    StateHashMessage, StateHashesAnswer, StateHashesAsk, TransferAnswer, VoteAnswer,
};
use crate::raft::network::{PeerDialer, Task, broken};
use crate::raft::proposal::TypeConfig;
use crate::raft::{RaftNode, snapshot};

/// Number of calls in a row that may go unanswered before the stream is replaced.
const LATE_MAX: u32 = 8;

/// Time limit for a peer to return the hashes of its database.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// Pause before a peer that has not applied enough is asked again.
const ASK_PAUSE: Duration = Duration::from_millis(20);

/// Time within which a process must answer to count as running.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);

/// Calls to one peer. Connects as needed.
///
/// After a timeout the stream stays open, since a new connection would slow down a slow peer even more. The late answer is
/// recognized by its sequence number, and skipped. After [`LATE_MAX`] calls in a row without an answer, the stream is
/// replaced. A timeout does not cancel dialling: the next call finds the stream, however short its own time limit.
pub(crate) struct Control {
    dialler: PeerDialer,
    peer: Peer,
    link: Link,
    sequence: u64,
    late: u32,
}

/// The connection to the peer.
enum Link {
    Down,
    Dialling(Task<io::Result<Duplex>>),
    Up(Duplex),
}

impl Control {
    pub(crate) fn new(dialler: PeerDialer, peer: Peer) -> Self {
        Self {
            dialler,
            peer,
            link: Link::Down,
            sequence: 0,
            late: 0,
        }
    }

    /// Sends a request, and waits at most `timeout` for the answer.
    ///
    /// # Errors
    ///
    /// `TimedOut`; an error of the connection; `Other` with the peer's own text if it could not do it.
    pub(crate) async fn call(&mut self, ask: ControlAskKind, timeout: Duration) -> io::Result<ControlAnswerKind> {
        if matches!(self.link, Link::Up(_)) {
            self.late += 1;
            if self.late > LATE_MAX {
                self.link = Link::Down;
                self.late = 0;
            }
        }
        let answer = tokio::time::timeout(timeout, self.ask(ask))
            .await
            .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, format!("no answer in {timeout:?}")))??;
        self.late = 0;
        match answer {
            ControlAnswerKind::Failed(reason) => Err(io::Error::other(reason)),
            answer => Ok(answer),
        }
    }

    /// Sends a request on the open stream, or on a new one if that turns out to be broken.
    async fn ask(&mut self, kind: ControlAskKind) -> io::Result<ControlAnswerKind> {
        let reused = matches!(self.link, Link::Up(_));
        match self.exchange(kind.clone()).await {
            Err(_) if reused => self.exchange(kind).await,
            result => result,
        }
    }

    async fn exchange(&mut self, kind: ControlAskKind) -> io::Result<ControlAnswerKind> {
        self.sequence += 1;
        let ask = ControlAsk {
            sequence: self.sequence,
            kind: Some(kind),
        };
        let result = roundtrip(self.connected().await?, ask).await;
        if result.is_err() {
            self.link = Link::Down;
        }
        result
    }

    /// Returns the stream, and dials if there is none. If this future is dropped, dialling goes on for the next call.
    async fn connected(&mut self) -> io::Result<&mut Duplex> {
        if matches!(self.link, Link::Down) {
            let (dialler, peer) = (self.dialler.clone(), self.peer.clone());
            let dialling = tokio::spawn(async move { dialler.dial(&peer, Channel::Control).await });
            self.link = Link::Dialling(Task(dialling));
        }
        if let Link::Dialling(task) = &mut self.link {
            let dialled = (&mut task.0).await.map_err(io::Error::other).flatten();
            self.link = Link::Down;
            self.link = Link::Up(dialled?);
        }
        match &mut self.link {
            Link::Up(duplex) => Ok(duplex),
            Link::Down | Link::Dialling(_) => Err(broken()),
        }
    }
}

async fn roundtrip(duplex: &mut Duplex, ask: ControlAsk) -> io::Result<ControlAnswerKind> {
    let sequence = ask.sequence;
    duplex.tx.send(messages::frame(&ask)).await.map_err(|_| broken())?;
    loop {
        let answer: ControlAnswer = messages::read(duplex.rx.recv().await.ok_or_else(broken)?)?;
        if answer.sequence == sequence {
            return answer
                .kind
                .ok_or_else(|| messages::invalid("an answer of unknown kind: is the peer newer?"));
        }
    }
}

/// Serves one stream of another node until it breaks.
///
/// Invariants:
/// * A stream that is addressed to another identity is closed before any request on it is read.
/// * A frame that does not decode ends its stream; nothing of it is applied (D7).
pub(crate) async fn serve(raft_node: Arc<RaftNode>, channel: Channel, duplex: Duplex) {
    if let Err(error) = serve_channel(raft_node, channel, duplex).await {
        debug!(%error, ?channel, "peer stream ended");
    }
}

async fn serve_channel(raft_node: Arc<RaftNode>, channel: Channel, mut duplex: Duplex) -> io::Result<()> {
    let open: Open = messages::read(duplex.rx.recv().await.ok_or_else(broken)?)?;
    if open.to != raft_node.id().0 {
        return Err(messages::invalid(format_args!(
            "addressed to node {:016x}, this is {}",
            open.to,
            raft_node.id()
        )));
    }
    if open.version != messages::VERSION {
        return Err(messages::invalid(format_args!(
            "peer speaks version {}, this node {}",
            open.version,
            messages::VERSION
        )));
    }
    if raft_node.is_own(&open) {
        return Err(messages::invalid("this process has reached itself"));
    }
    match channel {
        Channel::Control => {
            raft_node.notice(open.from).await;
            serve_control(&raft_node, duplex).await
        }
        Channel::Append => serve_appends(&raft_node, duplex).await,
        Channel::Bulk => snapshot::serve(&raft_node, duplex).await,
        Channel::Service | Channel::Admission => Err(messages::invalid("the cluster service is not served here")),
    }
}

async fn serve_control(raft_node: &RaftNode, mut duplex: Duplex) -> io::Result<()> {
    while let Some(frame) = duplex.rx.recv().await {
        let ask: ControlAsk = messages::read(frame)?;
        let kind = match ask.kind {
            Some(kind) => answer(raft_node, kind)
                .await
                .unwrap_or_else(|error| ControlAnswerKind::Failed(error.to_string())),
            None => ControlAnswerKind::Failed("a request of unknown kind: is this node older?".to_owned()),
        };
        let answer = ControlAnswer {
            sequence: ask.sequence,
            kind: Some(kind),
        };
        duplex.tx.send(messages::frame(&answer)).await.map_err(|_| broken())?;
    }
    Ok(())
}

async fn answer(raft_node: &RaftNode, ask: ControlAskKind) -> io::Result<ControlAnswerKind> {
    let raft = raft_node.raft();
    Ok(match ask {
        ControlAskKind::Vote(ask) => {
            raft_node.check_term(ask.vote.as_ref())?;
            let response = raft.vote(VoteRequest::try_from(ask)?).await.map_err(io::Error::other)?;
            ControlAnswerKind::Vote(VoteAnswer::from(&response))
        }
        ControlAskKind::PreVote(ask) => {
            raft_node.check_term(ask.vote.as_ref())?;
            let response = raft
                .pre_vote(VoteRequest::try_from(ask)?)
                .await
                .map_err(io::Error::other)?;
            ControlAnswerKind::Vote(VoteAnswer::from(&response))
        }
        ControlAskKind::Heartbeat(ask) => {
            raft_node.check_term(ask.vote.as_ref())?;
            let acknowledged = ask.acknowledged;
            let request = AppendEntriesRequest::<TypeConfig>::try_from(ask)?;
            raft_node.check_kept(&request, acknowledged).await?;
            let (at, committed) = (Instant::now(), committed(&request));
            let response = raft.append_entries(request).await.map_err(io::Error::other)?;
            if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
                raft_node.record_contact(at, committed);
            }
            ControlAnswerKind::Append(AppendAnswer::from(&response))
        }
        ControlAskKind::Transfer(ask) => {
            raft_node.check_term(ask.from.as_ref())?;
            if raft_node.progress.health.quarantine.is_on() {
                let refused = "this node is in quarantine, and does not lead".to_owned();
                return Ok(ControlAnswerKind::Transfer(TransferAnswer { refused }));
            }
            let request = TransferLeaderRequest::try_from(ask)?;
            let response = raft.handle_transfer_leader(request).await.map_err(io::Error::other)?;
            let refused = response.err().map(|error| error.to_string()).unwrap_or_default();
            ControlAnswerKind::Transfer(TransferAnswer { refused })
        }
        ControlAskKind::ReadIndex(_) => {
            ControlAnswerKind::ReadIndex(raft_node.read_index().await.map_err(io::Error::other)?)
        }
        ControlAskKind::StateHashes(_) => {
            let progress = &raft_node.progress;
            let (applied, clock_us) = (*progress.applied.borrow(), progress.shown.clocks.now_us());
            let report = HealthReport {
                extensions: Some(raft_node.databases.extensions().offered()),
                applied,
                held: progress.apply_wait.held(),
                delivered: progress.shown.delivered.load(Ordering::Relaxed),
                wants_changes: progress.shown.wants_changes.load(Ordering::Relaxed),
                led_term: match Arc::strong_count(&progress.proposers) {
                    1 => progress.led_term.load(Ordering::Relaxed),
                    _ => u64::MAX,
                },
                ..progress.health.report()
            };
            ControlAnswerKind::StateHashes(state_hashes_answer(report, clock_us))
        }
    })
}

/// Returns the index that the sender of a request knows to be committed.
fn committed(request: &AppendEntriesRequest<TypeConfig>) -> u64 {
    request.leader_commit.as_ref().map_or(0, |id| id.index)
}

/// Feeds the requests of a pipelined stream to consensus, and answers them in order.
async fn serve_appends(raft_node: &Arc<RaftNode>, duplex: Duplex) -> io::Result<()> {
    let Duplex { tx, rx } = duplex;
    // Time and committed index of each request without an answer. Bounded by openraft, which takes 64 requests at once.
    let contacts = Arc::new(Mutex::new(VecDeque::new()));
    let (unanswered, serving) = (contacts.clone(), raft_node.clone());
    let requests = stream::unfold(rx, move |mut rx| {
        let (contacts, raft_node) = (unanswered.clone(), serving.clone());
        async move {
            let ask: AppendAsk = messages::read(rx.recv().await?).ok()?;
            let acknowledged = ask.acknowledged;
            let request = raft_node
                .check_term(ask.vote.as_ref())
                .and_then(|()| AppendEntriesRequest::<TypeConfig>::try_from(ask))
                .inspect_err(|error| debug!(%error, "append refused"))
                .ok()?;
            raft_node.check_kept(&request, acknowledged).await.ok()?;
            contacts.lock().push_back((Instant::now(), committed(&request)));
            Some((request, rx))
        }
    });
    let mut answers = Box::pin(raft_node.raft().stream_append(requests));
    while let Some(result) = answers.next().await {
        let result = result.map_err(io::Error::other)?;
        let contact = contacts.lock().pop_front();
        if let Some((at, committed)) = contact
            && !matches!(result, Err(StreamAppendError::HigherVote(_)))
        {
            raft_node.record_contact(at, committed);
        }
        tx.send(messages::frame(&messages::stream_answer(&result)))
            .await
            .map_err(|_| broken())?;
    }
    Ok(())
}

/// The connections on which this node asks its peers for the hashes of their databases.
#[derive(Default)]
pub(crate) struct Callers(BTreeMap<NodeId, Control>);

impl Callers {
    /// Asks each of `peers` about its database, and returns their reports. Peers that do not answer are left out.
    pub(crate) async fn ask(&mut self, raft_node: &RaftNode, peers: Vec<Peer>) -> BTreeMap<NodeId, HealthReport> {
        self.0.retain(|id, _| peers.iter().any(|peer| peer.id == *id));
        for peer in peers {
            self.0
                .entry(peer.id)
                .or_insert_with(|| Control::new(raft_node.dialler.clone(), peer));
        }
        let clocks = &raft_node.progress.shown.clocks;
        let asked = self.0.iter_mut().map(|(id, control)| async move {
            let asked_us = clocks.now_us();
            let answer = fetch_state_hashes(control).await;
            // The peer is down, cut off, or of a release that does not know the request.
            let answer = answer
                .inspect_err(|error| debug!(peer = %id, %error, "state hashes not sent"))
                .ok()?;
            let ahead_us = clocks.ahead_us(asked_us, answer.clock_us);
            let report = HealthReport {
                ahead_us,
                ..HealthReport::from(answer)
            };
            Some((*id, report))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }
}

async fn fetch_state_hashes(control: &mut Control) -> io::Result<StateHashesAnswer> {
    match control
        .call(ControlAskKind::StateHashes(StateHashesAsk {}), ASK_TIMEOUT)
        .await?
    {
        ControlAnswerKind::StateHashes(answer) => Ok(answer),
        _ => Err(messages::invalid("marks were not answered with marks")),
    }
}

/// Checks whether a process answers at the address of `peer` under its identity, and is not this one.
pub(crate) async fn is_another(dialler: &PeerDialer, peer: Peer) -> bool {
    let ask = ControlAskKind::StateHashes(StateHashesAsk {});
    Control::new(dialler.clone(), peer)
        .call(ask, ANSWER_TIME_MAX)
        .await
        .is_ok()
}

/// Checks whether the database of `peer` holds everything through `index` and is in no quarantine. Waits up to [`ASK_TIMEOUT`]
/// for that.
pub(crate) async fn has_applied(raft_node: &RaftNode, peer: Peer, index: u64) -> bool {
    let mut control = Control::new(raft_node.dialler.clone(), peer);
    let began = Instant::now();
    while began.elapsed() < ASK_TIMEOUT {
        match fetch_state_hashes(&mut control).await {
            Ok(answer) if !answer.quarantine.is_empty() => return false,
            Ok(answer) if answer.applied >= index => return true,
            Ok(_) => {}
            Err(_) => return false,
        }
        tokio::time::sleep(ASK_PAUSE).await;
    }
    false
}

/// Asks all of `peers` for their reports at the same time. Returns each name with the report; `None` if there is no answer.
pub(crate) async fn ask_all(raft_node: &RaftNode, peers: Vec<Peer>) -> Vec<(String, Option<HealthReport>)> {
    let asked = peers.into_iter().map(|peer| async move {
        let name = peer.name.clone();
        let answer = fetch_state_hashes(&mut Control::new(raft_node.dialler.clone(), peer)).await;
        (name, answer.ok().map(HealthReport::from))
    });
    join_all(asked).await
}

impl From<StateHashesAnswer> for HealthReport {
    fn from(answer: StateHashesAnswer) -> Self {
        let state_hash = |message: &StateHashMessage| {
            let kind = match message.kind() {
                StateHashKind::Unknown => return None,
                StateHashKind::Effect => Kind::Effect,
                StateHashKind::Content => Kind::Content,
                StateHashKind::Memory => Kind::Memory,
                StateHashKind::Check => Kind::Check,
            };
            Some(StateHash {
                kind,
                index: message.index,
                hash: message.hash,
            })
        };
        Self {
            state_hashes: answer.state_hashes.iter().filter_map(state_hash).collect(),
            quarantine: Some(answer.quarantine).filter(|reason| !reason.is_empty()),
            quarantines: (answer.quarantines, answer.last_quarantine),
            is_suspect: answer.is_suspect,
            source: Some(NodeId(answer.source)).filter(|source| source.0 != 0),
            ahead_us: None,
            extensions: answer.extensions.map(|set| set.extensions),
            applied: answer.applied,
            held: Some(answer.held).filter(|held| *held != 0),
            delivered: answer.delivered,
            wants_changes: answer.wants_changes,
            led_term: answer.led_term,
        }
    }
}

/// Returns the answer of a node that is asked about its database: its report, and the time of its clock.
pub(crate) fn state_hashes_answer(report: HealthReport, clock_us: i64) -> StateHashesAnswer {
    let message = |state_hash: &StateHash| {
        let kind = match state_hash.kind {
            Kind::Effect => StateHashKind::Effect,
            Kind::Content => StateHashKind::Content,
            Kind::Memory => StateHashKind::Memory,
            Kind::Check => StateHashKind::Check,
        };
        StateHashMessage {
            kind: kind.into(),
            index: state_hash.index,
            hash: state_hash.hash,
        }
    };
    StateHashesAnswer {
        state_hashes: report.state_hashes.iter().map(message).collect(),
        quarantine: report.quarantine.unwrap_or_default(),
        is_suspect: report.is_suspect,
        quarantines: report.quarantines.0,
        last_quarantine: report.quarantines.1,
        source: report.source.map_or(0, |source| source.0),
        applied: report.applied,
        clock_us,
        extensions: report.extensions.map(|extensions| ExtensionSet { extensions }),
        held: report.held.unwrap_or(0),
        delivered: report.delivered,
        wants_changes: report.wants_changes,
        led_term: report.led_term,
    }
}
