//! Tests for flow control on pipelined append streams.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use net::Duplex;
use openraft::EntryPayload;
use openraft::errors::RPCError;
use openraft::impls::leader_id_std::LeaderId;
use openraft::raft::AppendEntriesRequest;
use protocol::Position;
use protocol::entry::{Command, CommandAction};
use protocol::request::{Statement, WriteRequest};
use tokio::sync::mpsc;

use crate::config::Config;
use crate::raft::link::LinkStatus;
use crate::raft::messages;
use crate::raft::messages::{AppendResponse, AppendResponseKind};
use crate::raft::proposal::{RaftEntry, TypeConfig, Vote, log_id};
use crate::raft::replication::network::{AppendPipeline, FollowerProgress};
use crate::raft::snapshot::outgoing::OutgoingTransfers;
use crate::raft::timeouts::Timeouts;

/// Returns an append request with one entry at `index`. The entry is about `bytes` bytes long.
fn make_append_request(index: u64, bytes: usize) -> AppendEntriesRequest<TypeConfig> {
    let write = WriteRequest {
        statements: vec![Statement::new("x".repeat(bytes))],
        ..WriteRequest::default()
    };
    let entry = RaftEntry {
        log_id: log_id(Position { term: 1, index }),
        payload: EntryPayload::Normal(super::make_proposal(Command::new(Some(CommandAction::Write(write))))),
    };
    AppendEntriesRequest {
        vote: Vote {
            leader_id: LeaderId { term: 1, voted_for: 1 },
            committed: true,
        },
        prev_log_id: None,
        leader_commit: None,
        entries: vec![entry],
    }
}

fn make_success_response() -> Bytes {
    messages::encode_frame(&AppendResponse {
        kind: AppendResponseKind::Success.into(),
        ..AppendResponse::default()
    })
}

/// Starts a pipeline to node 2, with the log retained from index `retain_from`.
fn start_pipeline<S>(
    retain_from: u64,
    first: &AppendEntriesRequest<TypeConfig>,
    rest: S,
    tx: mpsc::Sender<Bytes>,
    rx: mpsc::Receiver<Bytes>,
) -> AppendPipeline
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
{
    let outgoing = Arc::new(OutgoingTransfers::new(&metrics::Registry::default()));
    outgoing.set_retain_from(retain_from);
    let config = Config::new(PathBuf::new(), String::new(), String::new());
    let follower = FollowerProgress {
        link: Arc::new(LinkStatus::new(Timeouts::new(&config))),
        id: 2,
        term: 1,
        acknowledged: None,
        outgoing,
    };
    let requests = stream::iter([first.clone()]).chain(rest);
    AppendPipeline::start(follower, Vec::new(), requests.map(Ok), Duplex::new(tx, rx))
}

#[tokio::test]
async fn stream_fails_when_the_follower_is_behind_the_retained_log() {
    let matched = |index| {
        messages::encode_frame(&AppendResponse {
            kind: AppendResponseKind::Success.into(),
            position: Some(Position { term: 1, index }),
            ..AppendResponse::default()
        })
    };
    let (to_peer, mut peer) = mpsc::channel(64);
    let (responses, from_peer) = mpsc::channel(64);
    let rest = stream::iter([make_append_request(101, 10)]);
    let mut pipeline = start_pipeline(100, &make_append_request(100, 10), rest, to_peer, from_peer);
    assert_eq!(drain_frames(&mut peer).await.0, 2);
    responses.send(matched(100)).await.expect("open");
    assert!(pipeline.next().await.expect("a response").is_ok());
    responses.send(matched(99)).await.expect("open");
    let result = pipeline.next().await.expect("a response");
    assert!(matches!(result, Err(RPCError::Unreachable(_))), "{result:?}");
    assert!(pipeline.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn silent_follower_does_not_postpone_a_purge() {
    let (to_peer, _peer) = mpsc::channel(64);
    let (_responses, from_peer) = mpsc::channel(64);
    let mut pipeline = start_pipeline(100, &make_append_request(50, 10), stream::pending(), to_peer, from_peer);
    let started = tokio::time::Instant::now();
    assert!(pipeline.next().await.expect("a result").is_err());
    assert!(started.elapsed().is_zero());
}

/// Receives frames until the sender stalls. Returns the number of frames and their total size.
async fn drain_frames(rx: &mut mpsc::Receiver<Bytes>) -> (usize, usize) {
    let mut frames = 0;
    let mut bytes = 0;
    // Each yield lets the send task run, because it is the only other task on this runtime.
    for _ in 0..10_000 {
        tokio::task::yield_now().await;
        while let Ok(frame) = rx.try_recv() {
            frames += 1;
            bytes += frame.len();
        }
    }
    (frames, bytes)
}

#[tokio::test]
async fn bytes_in_flight_are_bounded() {
    let (to_peer, mut peer) = mpsc::channel(64);
    let (responses, from_peer) = mpsc::channel(64);
    let endless = stream::iter((2..).map(|index| make_append_request(index, 500_000)));
    let mut pipeline = start_pipeline(0, &make_append_request(1, 500_000), endless, to_peer, from_peer);
    let (frames, bytes) = drain_frames(&mut peer).await;
    assert!((4..=9).contains(&frames), "{frames} frames");
    assert!(bytes <= 5_000_000, "{bytes} bytes are in flight");

    for _ in 0..3 {
        responses.send(make_success_response()).await.expect("open");
        assert!(pipeline.next().await.expect("a response").is_ok());
    }
    let (more, _) = drain_frames(&mut peer).await;
    assert_eq!(more, 3, "each response admits one more request");
}

#[tokio::test]
async fn request_larger_than_the_window_is_sent_alone() {
    let (to_peer, mut peer) = mpsc::channel(64);
    let (responses, from_peer) = mpsc::channel(64);
    let rest = stream::iter([make_append_request(2, 10), make_append_request(3, 10)]);
    let mut pipeline = start_pipeline(0, &make_append_request(1, 6_000_000), rest, to_peer, from_peer);
    assert_eq!(drain_frames(&mut peer).await.0, 1);
    responses.send(make_success_response()).await.expect("open");
    assert!(pipeline.next().await.expect("a response").is_ok());
    assert_eq!(drain_frames(&mut peer).await.0, 2);
    for _ in 0..2 {
        responses.send(make_success_response()).await.expect("open");
        assert!(pipeline.next().await.expect("a response").is_ok());
    }
    assert!(
        pipeline.next().await.is_none(),
        "the stream ends after the last response"
    );
}

#[tokio::test]
async fn unsolicited_response_fails_the_stream() {
    let (to_peer, mut peer) = mpsc::channel(64);
    let (responses, from_peer) = mpsc::channel(64);
    let mut pipeline = start_pipeline(0, &make_append_request(1, 10), stream::pending(), to_peer, from_peer);
    assert_eq!(drain_frames(&mut peer).await.0, 1);
    for _ in 0..2 {
        responses.send(make_success_response()).await.expect("open");
    }
    assert!(pipeline.next().await.expect("a response").is_ok());
    assert!(pipeline.next().await.expect("an error").is_err());
    assert!(pipeline.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn steady_load_sends_a_commit_update_only_if_no_entries_follow() {
    let commit_update = |index| AppendEntriesRequest {
        leader_commit: Some(log_id(Position { term: 1, index })),
        entries: Vec::new(),
        ..make_append_request(index, 10)
    };
    let rest = [
        make_append_request(2, 10),
        commit_update(2),
        make_append_request(3, 10),
        commit_update(3),
    ];
    let (to_peer, mut peer) = mpsc::channel(64);
    let (_responses, from_peer) = mpsc::channel(64);
    let rest = stream::iter(rest).chain(stream::pending());
    let _pipeline = start_pipeline(0, &make_append_request(1, 10), rest, to_peer, from_peer);
    assert_eq!(drain_frames(&mut peer).await.0, 3);
    let last: messages::AppendMessage = messages::decode_frame(peer.recv().await.expect("open")).expect("valid");
    let last = AppendEntriesRequest::<TypeConfig>::try_from(last).expect("valid");
    assert_eq!(last.leader_commit, commit_update(3).leader_commit);
}
