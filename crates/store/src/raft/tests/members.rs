//! Tests for membership changes, promotion and leader contact on a single-node cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::Registry;
use net::{BoxFuture, Channel, Duplex};
use openraft::ServerState;
use protocol::Position;
use tempfile::TempDir;

use crate::config::Config;
use crate::environment::{Clock, Environment, HostMachine, Random, Runner, Transport};
use crate::member::{Leadership, Peer};
use crate::node::Node;
use crate::raft::codec::VoteMessage;
use crate::raft::membership_changes;
use crate::raft::messages::{
    self, AppendMessage, BulkFrameKind, ControlRequest, ControlRequestKind, ControlResponse, ControlResponseKind,
    SnapshotHeader, StreamHeader,
};
use crate::raft::proposal::RaftMetrics;
use crate::raft::proposal::{MemberRecord, Membership, StoredMembership, log_id};
use crate::raft::snapshot::frames::send_message;
use crate::raft::terms::TermStart;
use crate::state::StopCause;

pub(super) const TIMEOUT: Duration = Duration::from_secs(20);

/// A transport whose connections always fail.
struct NoTransport;

impl Transport for NoTransport {
    fn connect(&self, _peer: &Peer, _channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }
}

struct ZeroClock;

impl Clock for ZeroClock {
    fn now_us(&self) -> i64 {
        0
    }
}

struct SequentialRandom(AtomicU64);

impl Random for SequentialRandom {
    fn next(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

/// Starts a single-node cluster and waits until it is ready.
pub(super) async fn start_single_node() -> (TempDir, Node) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let config = Config::new(dir.path().to_owned(), "a".to_owned(), "a:4002".to_owned());
    let environment = Environment {
        transport: Arc::new(NoTransport),
        disk: Arc::new(raft_log::FsDisk::new(dir.path().join("log")).expect("a log directory")),
        clock: Arc::new(ZeroClock),
        random: Arc::new(SequentialRandom(AtomicU64::new(7))),
        runner: Runner::Threads,
        machine: HostMachine::default(),
        crash_guard: Arc::default(),
        metrics: Registry::default(),
    };
    let node = Node::open(config, environment).await.expect("a new node");
    node.membership()
        .initialize(vec![node.peer().clone()])
        .await
        .expect("a new cluster");
    node.wait_ready(TIMEOUT).await.expect("ready");
    (dir, node)
}

fn make_member_record(name: &str, voter: bool) -> MemberRecord {
    MemberRecord {
        name: name.to_owned(),
        address: format!("{name}:4002"),
        voter,
        cluster: 0,
    }
}

/// Sends a heartbeat for `term` from a non-member node, and returns the response.
async fn send_heartbeat(node: &Node, term: u64) -> ControlResponseKind {
    let (to, requests) = tokio::sync::mpsc::channel(4);
    let (response, mut from) = tokio::sync::mpsc::channel(4);
    let serving = node.clone();
    tokio::spawn(async move {
        serving
            .serve_peer_stream(Channel::Control, Duplex::new(response, requests))
            .await
    });
    let header = StreamHeader {
        from: 99,
        to: node.peer().id.0,
        process_id: 1,
    };
    to.send(messages::encode_frame(&header)).await.expect("open");
    let heartbeat = AppendMessage {
        vote: Some(VoteMessage {
            term,
            node: 99,
            committed: true,
        }),
        ..AppendMessage::default()
    };
    let kind = Some(ControlRequestKind::Heartbeat(heartbeat));
    to.send(messages::encode_frame(&ControlRequest { sequence: 1, kind }))
        .await
        .expect("open");
    let response: ControlResponse = messages::decode_frame(from.recv().await.expect("a response")).expect("readable");
    assert_eq!(response.sequence, 1);
    response.kind.expect("a known kind")
}

#[tokio::test(flavor = "multi_thread")]
async fn node_stops_instead_of_receiving_a_snapshot_without_its_entries() {
    let (_dir, node) = start_single_node().await;
    let stream = StreamHeader {
        from: 99,
        to: node.peer().id.0,
        process_id: 1,
    };
    let start = TermStart {
        term: node.status().term + 1,
        leadership_id: 1,
        previous: Position::default(),
    };
    let header = SnapshotHeader {
        vote: Some(VoteMessage {
            term: start.term,
            node: 99,
            committed: true,
        }),
        last: Some(Position {
            term: start.term,
            index: 100,
        }),
        history: vec![start],
        ..SnapshotHeader::default()
    };
    let (to, requests) = tokio::sync::mpsc::channel(4);
    let (responses, _from) = tokio::sync::mpsc::channel(4);
    to.send(messages::encode_frame(&stream)).await.expect("open");
    send_message(&to, BulkFrameKind::Header(header)).await.expect("open");
    drop(to);
    node.serve_peer_stream(Channel::Bulk, Duplex::new(responses, requests))
        .await;
    let cause = tokio::time::timeout(TIMEOUT, node.wait_stopped()).await;
    assert!(matches!(cause, Ok(StopCause::LastCopy(_))), "{cause:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stale_heartbeat_does_not_count_as_leader_contact() {
    let (_dir, node) = start_single_node().await;
    send_heartbeat(&node, 0).await;
    assert!(node.raft_node().last_leader_contact().at.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn implausibly_high_term_is_rejected() {
    let (_dir, node) = start_single_node().await;
    let own = node.status().term;
    for term in [u64::MAX, own + (1 << 32) + 1] {
        let ControlResponseKind::Failed(reason) = send_heartbeat(&node, term).await else {
            panic!("expected the heartbeat to be rejected");
        };
        assert!(reason.contains("too far ahead"), "{reason}");
    }
    assert!(node.is_leader(Leadership::Active) && node.status().term == own);
}

/// Returns a leader's metrics for a cluster with one voter and one learner awaiting promotion. `matched` is the
/// learner's match index, and `last_response` is how long ago the learner last responded.
fn make_leader_metrics(matched: Option<u64>) -> RaftMetrics {
    let at = |index| log_id(Position { term: 1, index });
    let nodes = BTreeMap::from([(1, make_member_record("a", true)), (2, make_member_record("b", true))]);
    let members = Membership::new(vec![BTreeSet::from([1])], nodes).expect("valid");
    let mut metrics = RaftMetrics::new_initial(1);
    metrics.state = ServerState::Leader;
    metrics.current_leader = Some(1);
    metrics.last_log_index = Some(10_000);
    metrics.membership_config = Arc::new(StoredMembership::new(Some(at(3)), members));
    metrics.replication = Some(BTreeMap::from([(2, matched.map(at))]));
    metrics
}

#[test]
fn learner_is_promoted_when_caught_up_and_reachable() {
    let find = |matched, is_reachable| {
        membership_changes::find_promotable_learner(&make_leader_metrics(matched), |_| is_reachable)
    };
    assert_eq!(find(Some(9_999), true), Some(2));
    assert_eq!(find(Some(100), true), None, "the learner is lagging");
    assert_eq!(find(None, true), None, "the learner has no entries");
    assert_eq!(find(Some(9_999), false), None, "the learner is unreachable");
}

#[test]
fn removed_leader_cannot_change_the_membership() {
    let mut metrics = make_leader_metrics(None);
    assert!(membership_changes::may_change_membership(&metrics));
    // A non-voter can still be elected, and remains the leader until its removal is committed.
    metrics.id = 2;
    metrics.current_leader = Some(2);
    assert!(!membership_changes::may_change_membership(&metrics));
}
