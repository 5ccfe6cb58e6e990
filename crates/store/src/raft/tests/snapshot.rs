//! Tests for snapshot transfers to a slow follower.

use std::time::Duration;

use net::Duplex;
use openraft::impls::leader_id_std::LeaderId;
use protocol::Position;
use protocol::request::{RequestKind, Statement};
use sqlite::{DatabaseReceiver, StreamDigest, StreamSummary};
use tokio::sync::{mpsc, oneshot};

use crate::environment::Runner;
use crate::raft::messages::{self, BulkFrame, BulkFrameKind, InstallResponse};
use crate::raft::proposal::{SnapshotMeta, Vote, log_id};
use crate::raft::snapshot::{self, SendOptions, Snapshot, SnapshotData};
use crate::raft::tests::members::{TIMEOUT, start_single_node};

#[tokio::test(flavor = "multi_thread")]
async fn database_sent_to_a_slow_follower_arrives_intact() {
    for compresses in [false, true] {
        send_to_a_slow_follower(compresses).await;
    }
}

/// Returns the receiver's response to a snapshot header, which requests all captured row changes.
fn make_request_for_all_changes() -> bytes::Bytes {
    let kind = Some(BulkFrameKind::ChangesFrom(0));
    messages::encode_frame(&BulkFrame { kind })
}

async fn insert_incompressible_rows(node: &crate::Node) {
    for sql in [
        "CREATE TABLE t(v)",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<300) INSERT INTO t SELECT randomblob(9000) FROM n",
    ] {
        let write = node.stamp(vec![Statement::new(sql)], RequestKind::Execute, true);
        let reply = node.write(write, TIMEOUT).await.expect("write accepted");
        assert_eq!(reply.error, None);
    }
}

async fn send_to_a_slow_follower(compresses: bool) {
    let (_dir, node) = start_single_node().await;
    insert_incompressible_rows(&node).await;
    let databases = node.inner.databases.clone();
    let index = node.applied();
    let local = Snapshot {
        meta: SnapshotMeta {
            last_log_id: Some(log_id(Position { term: 1, index })),
            last_membership: Default::default(),
        },
        snapshot: SnapshotData::Local(databases.clone()),
    };
    let (tx, mut frames) = mpsc::channel(1);
    let (responses, rx) = mpsc::channel(1);
    let options = SendOptions {
        runner: Runner::Threads,
        spill_delay: Duration::ZERO,
        compresses,
    };
    let vote = Vote {
        leader_id: LeaderId { term: 1, voted_for: 7 },
        committed: true,
    };
    let sending = tokio::spawn(snapshot::send(Duplex::new(tx, rx), vote, local, options));

    let mut next = async || {
        let frame = frames.recv().await.expect("more");
        messages::decode_frame::<BulkFrame>(frame)
            .expect("readable")
            .kind
            .expect("known")
    };
    let BulkFrameKind::Header(header) = next().await else {
        panic!("expected a header first");
    };
    responses.send(make_request_for_all_changes()).await.expect("awaited");
    let mut incoming = DatabaseReceiver::new(databases.begin_generation().expect("a directory")).expect("a file");
    let mut chunks = 0;
    let hash = loop {
        match next().await {
            BulkFrameKind::Chunk(chunk) if !compresses => incoming.write(&chunk).expect("chunk written"),
            BulkFrameKind::Compressed(chunk) if compresses => {
                incoming
                    .write(&snapshot::decompress_chunk(&chunk).expect("valid chunk"))
                    .expect("chunk written");
            }
            BulkFrameKind::End(hash) => break hash,
            other => panic!("neither a chunk nor the end: {other:?}"),
        }
        chunks += 1;
    };
    assert!(chunks > 5, "{chunks} chunks");
    let sent = StreamSummary {
        digest: StreamDigest {
            bytes: header.bytes,
            hash,
        },
        position: header.last,
    };
    incoming.finish(sent, databases.options()).expect("complete and intact");
    let done = InstallResponse {
        error: String::new(),
        vote: Some((&vote).into()),
    };
    responses.send(messages::encode_frame(&done)).await.expect("awaited");
    assert_eq!(sending.await.expect("no panic").expect("sent"), vote);
}

#[tokio::test]
async fn shutdown_keeps_the_directory_locked_until_pending_generations_are_removed() {
    let (_dir, node) = start_single_node().await;
    let pending = node.inner.databases.begin_generation().expect("a directory");
    let dir = pending.dir().to_owned();
    let mut closing = node.shutdown();
    let closed = tokio::time::timeout(Duration::from_millis(300), &mut closing).await;
    assert!(closed.is_err() && node.inner.lock.lock().is_some());
    drop(pending);
    tokio::time::timeout(TIMEOUT, closing).await.expect("closed");
    assert!(node.inner.lock.lock().is_none() && !dir.exists());
}

#[tokio::test]
async fn keepalives_are_sent_while_spilling() {
    let (tx, mut frames) = mpsc::channel(1);
    let (_responses, rx) = mpsc::channel(1);
    let (finish, finished) = oneshot::channel();
    let sending = tokio::spawn(async move {
        let mut duplex = Duplex::new(tx, rx);
        snapshot::with_keepalives(&mut duplex, Duration::from_millis(1), finished).await
    });
    for _ in 0..3 {
        let frame = frames.recv().await.expect("a keepalive");
        let keepalive = messages::decode_frame::<BulkFrame>(frame).expect("readable").kind;
        assert!(matches!(keepalive, Some(BulkFrameKind::Chunk(bytes)) if bytes.is_empty()));
    }
    finish.send("spilled").expect("the task is still waiting");
    // One more keepalive may be in flight.
    while frames.recv().await.is_some() {}
    let done = sending.await.expect("no panic").expect("the receiver is connected");
    assert_eq!(done, Ok("spilled"));
}
