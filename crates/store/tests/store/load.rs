//! Tests loading a database through the log, and booting a single node from a file.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;

use bytes::Bytes;
use protocol::entry::{LoadChunk, LoadFormat};
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, OutcomeKind, ReadLevel, WriteReply};
use protocol::version::ClusterVersion;
use sqlite::transfer::staging::staging_path;
use sqlite::{JournalMode, QueryCancelToken};
use store::error::MembershipError;
use store::member::{Leadership, MemberKind};
use store::node::backup;
use store::node::backup::BackupChunk;
use store::node::load::LoadRequest;
use store::{Error, Node};

use crate::support::{Cluster, TIMEOUT, config, execute, execute_ok, open, query, reopen, wait_for};

const CHUNK_BYTES: usize = 4096;

/// Uses a temporary node to build a SQLite file with a full-text index and 500 rows, whose IDs start at `first`.
pub async fn make_database_file(first: u64) -> Vec<u8> {
    let source = Cluster::form(&["maker"]).await;
    let node = source.leader().await;
    execute_ok(
        &node,
        &[
            "CREATE TABLE u(id INTEGER PRIMARY KEY, v TEXT)",
            &format!("WITH RECURSIVE n(i) AS (SELECT {first} UNION ALL SELECT i+1 FROM n LIMIT 500) INSERT INTO u SELECT i, hex(randomblob(50)) FROM n"),
            "CREATE VIRTUAL TABLE f USING fts5(x)",
            "INSERT INTO f VALUES('some words')",
        ],
    )
    .await;
    take_backup(&node, backup::BackupKind::File(JournalMode::Wal))
}

fn take_backup(node: &Node, kind: backup::BackupKind) -> Vec<u8> {
    let mut bytes = Vec::new();
    node.backups()
        .backup(&kind, &QueryCancelToken::new(), &mut |chunk| {
            bytes.extend_from_slice(chunk.as_ref());
            ControlFlow::Continue(())
        })
        .expect("a backup");
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_buffer_is_reused_only_after_its_chunk_is_dropped() {
    let source = Cluster::form(&["maker"]).await;
    let node = source.leader().await;
    execute_ok(
        &node,
        &["CREATE TABLE t(v)", "INSERT INTO t VALUES(randomblob(2000000))"],
    )
    .await;
    let kind = backup::BackupKind::File(JournalMode::Wal);
    let mut retained = Vec::new();
    let mut addresses = BTreeSet::new();
    let mut retain = |chunk: BackupChunk<'_>| {
        let BackupChunk::Large(bytes) = chunk else {
            panic!("a SQLite file is streamed in large chunks")
        };
        retained.push(bytes);
        ControlFlow::Continue(())
    };
    node.backups()
        .backup(&kind, &QueryCancelToken::new(), &mut retain)
        .expect("a backup");
    let mut record_address = |chunk: BackupChunk<'_>| {
        addresses.insert(chunk.as_ref().as_ptr() as usize);
        ControlFlow::Continue(())
    };
    node.backups()
        .backup(&kind, &QueryCancelToken::new(), &mut record_address)
        .expect("a backup");
    assert!(
        retained.len() > 5 && addresses.len() == 1,
        "{} {}",
        retained.len(),
        addresses.len()
    );
    assert!(retained.concat() == take_backup(&node, kind));
}

pub fn split_into_chunks(load_id: u64, bytes: &[u8]) -> Vec<LoadChunk> {
    let chunk = |(number, chunk): (usize, &[u8])| LoadChunk {
        load_id,
        offset: (number * CHUNK_BYTES) as u64,
        bytes: Bytes::copy_from_slice(chunk),
        is_table_script: false,
    };
    bytes.chunks(CHUNK_BYTES).enumerate().map(chunk).collect()
}

pub async fn append_chunks(node: &Node, chunks: &[LoadChunk]) {
    for chunk in chunks {
        let reply = node
            .loader()
            .append_chunk(chunk.clone(), TIMEOUT)
            .await
            .expect("accepted");
        assert_eq!(reply.error, None);
    }
}

pub async fn finish_load(node: &Node, load_id: u64, bytes: &[u8], form: LoadFormat) -> WriteReply {
    let request = LoadRequest {
        load_id,
        bytes: bytes.len() as u64,
        form,
        key: None,
        execution_time_max: None,
        restore: None,
        undo: None,
        counters: None,
        author: None,
        ignores_pause: false,
    };
    node.loader().finish_load(request, TIMEOUT).await.expect("accepted")
}

pub async fn load_bytes(node: &Node, bytes: &[u8], form: LoadFormat) -> WriteReply {
    let load_id = node.writer().generate_random_id();
    append_chunks(node, &split_into_chunks(load_id, bytes)).await;
    finish_load(node, load_id, bytes, form).await
}

async fn restart_node(cluster: &mut Cluster, position: usize) {
    run_while_node_is_stopped(cluster, position, || {}).await;
}

/// Returns the names of the files in which a node has staged the chunks of unfinished loads. `position` is the node's
/// position in the cluster.
fn list_staged_files(cluster: &Cluster, position: usize) -> Vec<String> {
    let entries = std::fs::read_dir(cluster.dirs[position].path().join("db")).expect("a directory");
    let names = entries.map(|entry| entry.expect("an entry").file_name().into_string().expect("text"));
    names.filter(|name| name.starts_with("load-")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loaded_file_replaces_the_database_of_every_node() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE old(id)"]).await;
    let file = make_database_file(1).await;
    let reply = load_bytes(&leader, &file, LoadFormat::File).await;
    assert_eq!((reply.error, reply.outcomes.len()), (None, 0));
    cluster.assert_converged(reply.index).await;
    for node in &cluster.nodes {
        let rows = query(node, "SELECT count(*), max(id) FROM u", ReadLevel::Linearizable).await;
        assert_eq!(rows.expect("readable"), ["500|500"]);
    }
    let index = execute_ok(
        &leader,
        &["INSERT INTO u(v) VALUES('new')", "INSERT INTO f VALUES('more words')"],
    )
    .await
    .index;
    cluster.assert_converged(index).await;
    for (position, node) in cluster.nodes.iter().enumerate() {
        let rows = query(node, "SELECT count(*) FROM f('words')", ReadLevel::None).await;
        assert_eq!(rows.expect("readable"), ["2"]);
        assert_eq!(list_staged_files(&cluster, position), [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn loaded_sql_runs_atomically_on_every_node() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let source = Cluster::form(&["maker"]).await;
    let dump = {
        let node = source.leader().await;
        execute_ok(&node, &["CREATE TABLE t(id INTEGER PRIMARY KEY, v)"]).await;
        execute_ok(
            &node,
            &[
                "INSERT INTO t(v) VALUES('it''s; é'), (x'00ff'), (1.5)",
                "CREATE INDEX i ON t(v)",
            ],
        )
        .await;
        take_backup(&node, backup::BackupKind::Sql(Vec::new()))
    };
    let reply = load_bytes(&leader, &dump, LoadFormat::Sql).await;
    assert!(
        matches!(reply.outcomes[0].kind, Some(OutcomeKind::Changes(_))),
        "{reply:?}"
    );
    cluster.assert_converged(reply.index).await;
    assert_eq!(
        leader.integrity().content_hash().await.expect("hashable").hash,
        source
            .leader()
            .await
            .integrity()
            .content_hash()
            .await
            .expect("hashable")
            .hash
    );
    let failed = load_bytes(
        &leader,
        b"INSERT INTO t(v) VALUES(7); INSERT INTO nobody VALUES(1)",
        LoadFormat::Sql,
    )
    .await;
    let Some(OutcomeKind::Error(sqlite::SqlError { message, .. })) = &failed.outcomes[0].kind else {
        panic!("{failed:?}");
    };
    assert_eq!(message, "no such table: nobody");
    cluster.assert_converged(failed.index).await;
    assert_eq!(
        query(&leader, "SELECT count(*) FROM t", ReadLevel::None)
            .await
            .expect("readable"),
        ["3"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn loading_invalid_file_changes_nothing() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE old(id)"]).await;
    let mut corrupt = make_database_file(1).await;
    corrupt[CHUNK_BYTES * 8..].fill(0xa5);
    let error = load_bytes(&leader, &corrupt, LoadFormat::File)
        .await
        .error
        .expect("rejected");
    assert!(error.message.starts_with("invalid SQLite data: "), "{error:?}");
    assert_eq!(
        query(&leader, "SELECT count(*) FROM old", ReadLevel::None)
            .await
            .expect("readable"),
        ["0"]
    );
    let short = load_bytes(&leader, b"SQLite format 3\0 and no more", LoadFormat::File).await;
    assert_eq!(
        short.error.expect("rejected").message,
        "invalid SQLite data: not a SQLite database"
    );
    wait_for("removal of the staged files", || {
        list_staged_files(&cluster, 0).is_empty().then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn file_with_the_largest_rowid_needs_version_9() {
    let source = Cluster::form(&["maker"]).await;
    let maker = source.leader().await;
    execute_ok(
        &maker,
        &["CREATE TABLE t(x); INSERT INTO t(rowid) VALUES(9223372036854775807)"],
    )
    .await;
    let file = take_backup(&maker, backup::BackupKind::File(JournalMode::Wal));

    let old = Cluster::form_with(&["a"], |config| config.cluster_version_max = ClusterVersion::V8).await;
    let error = load_bytes(&old.leader().await, &file, LoadFormat::File).await.error;
    assert!(error.expect("rejected").message.contains("finish the upgrade first"));

    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    wait_for("version 9", || {
        (leader.cluster_version() >= ClusterVersion::V9).then_some(())
    })
    .await;
    assert_eq!(load_bytes(&leader, &file, LoadFormat::File).await.error, None);
    let reply = execute_ok(&leader, &["INSERT INTO t VALUES(1), (2), (3)"]).await;
    cluster.assert_converged(reply.index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chunks_must_be_contiguous_and_may_be_repeated() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    let file = make_database_file(1).await;
    let id = leader.writer().generate_random_id();
    let chunks = split_into_chunks(id, &file);
    append_chunks(&leader, &chunks[..3]).await;
    let gap = leader
        .loader()
        .append_chunk(chunks[4].clone(), TIMEOUT)
        .await
        .expect("accepted")
        .error
        .expect("rejected");
    assert_eq!(gap.code, "load_rejected");
    let early = finish_load(&leader, id, &file, LoadFormat::File)
        .await
        .error
        .expect("rejected");
    assert_eq!(early.code, "load_rejected");
    append_chunks(&leader, &chunks[..3]).await;
    append_chunks(&leader, &chunks[1..]).await;
    assert_eq!(finish_load(&leader, id, &file, LoadFormat::File).await.error, None);
    assert_eq!(
        query(&leader, "SELECT count(*) FROM u", ReadLevel::None)
            .await
            .expect("readable"),
        ["500"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_requires_an_unmodified_cluster() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    let file = make_database_file(1).await;
    let is_pristine = async || leader.backups().fetch_revision().await.expect("open").is_pristine;
    let corrupt = load_bytes(&leader, &file[..file.len() / 2], LoadFormat::Restore).await;
    assert_eq!(corrupt.error.expect("rejected").code, "load_invalid");
    assert!(is_pristine().await);

    let late = leader.writer().generate_random_id();
    append_chunks(&leader, &split_into_chunks(late, &file)).await;
    assert!(is_pristine().await);
    assert_eq!(load_bytes(&leader, &file, LoadFormat::Restore).await.error, None);
    assert!(!is_pristine().await);
    execute_ok(&leader, &["INSERT INTO u(v) VALUES('stays')"]).await;
    let rejected = finish_load(&leader, late, &file, LoadFormat::Restore)
        .await
        .error
        .expect("rejected");
    assert!(
        rejected.message.contains("already been written to"),
        "{}",
        rejected.message
    );
    assert_eq!(
        query(&leader, "SELECT count(*) FROM u", ReadLevel::None)
            .await
            .expect("readable"),
        ["501"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn third_concurrent_load_evicts_the_least_recently_used_load() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    let file = make_database_file(1).await;
    let ids: Vec<u64> = (0..3).map(|_| leader.writer().generate_random_id()).collect();
    append_chunks(&leader, &split_into_chunks(ids[0], &file)[..1]).await;
    append_chunks(&leader, &split_into_chunks(ids[1], &file)[..1]).await;
    append_chunks(&leader, &split_into_chunks(ids[0], &file)[1..]).await;
    append_chunks(&leader, &split_into_chunks(ids[2], &file)[..1]).await;
    let gone = leader
        .loader()
        .append_chunk(split_into_chunks(ids[1], &file)[1].clone(), TIMEOUT)
        .await
        .expect("accepted");
    assert_eq!(gone.error.expect("rejected").code, "load_rejected");
    assert_eq!(finish_load(&leader, ids[0], &file, LoadFormat::File).await.error, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_load_survives_restarts_log_purges_and_node_joins() {
    let mut cluster = Cluster::form_with_elections(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let file = make_database_file(1).await;
    let id = leader.writer().generate_random_id();
    let chunks = split_into_chunks(id, &file);
    let third = chunks.len() / 3;
    append_chunks(&leader, &chunks[..third]).await;
    for node in &cluster.nodes {
        node.wait_applied(leader.applied(), TIMEOUT).await.expect("applied");
        node.snapshots().take(Some(0)).await.expect("a snapshot");
    }
    append_chunks(&leader, &chunks[third..2 * third]).await;
    for position in 0..cluster.nodes.len() {
        restart_node(&mut cluster, position).await;
    }
    let leader = cluster.leader().await;
    // The first chunks are purged from the log, so the new node must receive the staged data with its snapshot.
    leader.snapshots().take(Some(0)).await.expect("a snapshot");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let joiner = open(config(dir.path(), "d", false), &cluster.network)
        .await
        .expect("a new node");
    leader
        .membership()
        .add_member(joiner.peer().clone(), MemberKind::ReadReplica)
        .await
        .expect("added");
    cluster.nodes.push(joiner.clone());
    cluster.dirs.push(dir);
    wait_for("a joiner that has caught up", || {
        (joiner.applied() >= leader.applied()).then_some(())
    })
    .await;
    append_chunks(&leader, &chunks[2 * third..]).await;
    let reply = finish_load(&leader, id, &file, LoadFormat::File).await;
    assert_eq!(reply.error, None);
    cluster.assert_converged(reply.index).await;
    for node in &cluster.nodes {
        assert_eq!(
            query(node, "SELECT count(*) FROM u", ReadLevel::None)
                .await
                .expect("readable"),
            ["500"]
        );
    }
    let position = cluster
        .nodes
        .iter()
        .position(|node| !node.is_leader(Leadership::Elected))
        .expect("a follower");
    restart_node(&mut cluster, position).await;
    cluster.assert_converged(reply.index).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retried_load_returns_its_original_reply() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    let key = IdempotencyKey {
        origin: Some(KeyOrigin::Client(ClientKey {
            key: "once".to_owned(),
            body_hash: 1,
            ..ClientKey::default()
        })),
    };
    let file = make_database_file(1).await;
    for form in [LoadFormat::File, LoadFormat::File, LoadFormat::Sql] {
        let load_id = leader.writer().generate_random_id();
        append_chunks(&leader, &split_into_chunks(load_id, &file)).await;
        let request = LoadRequest {
            load_id,
            bytes: file.len() as u64,
            form,
            key: Some(key.clone()),
            execution_time_max: None,
            restore: None,
            undo: None,
            counters: None,
            author: None,
            ignores_pause: false,
        };
        let reply = leader.loader().finish_load(request, TIMEOUT).await.expect("accepted");
        assert_eq!((reply.error, reply.outcomes.len()), (None, 0));
        execute_ok(&leader, &["INSERT INTO u(v) VALUES('stays')"]).await;
    }
    assert_eq!(
        query(&leader, "SELECT count(*) FROM u", ReadLevel::None)
            .await
            .expect("readable"),
        ["503"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn retry_of_invalid_load_with_same_idempotency_key_is_rejected_again() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    let key = IdempotencyKey {
        origin: Some(KeyOrigin::Client(ClientKey {
            key: "unfit".to_owned(),
            body_hash: 1,
            ..ClientKey::default()
        })),
    };
    let whole = make_database_file(1).await;
    let half = &whole[..whole.len() / 2];
    let load_id = leader.writer().generate_random_id();
    append_chunks(&leader, &split_into_chunks(load_id, half)).await;
    let first = LoadRequest {
        load_id,
        bytes: half.len() as u64,
        form: LoadFormat::File,
        key: Some(key),
        execution_time_max: None,
        restore: None,
        undo: None,
        counters: None,
        author: None,
        ignores_pause: false,
    };
    // Quorlite's own client retries by uploading everything again under a new load ID.
    let load_id = leader.writer().generate_random_id();
    append_chunks(&leader, &split_into_chunks(load_id, half)).await;
    let second = LoadRequest {
        load_id,
        ..first.clone()
    };
    for (request, code) in [
        (first.clone(), "load_invalid"),
        (first, "load_rejected"),
        (second, "load_invalid"),
    ] {
        let reply = leader.loader().finish_load(request, TIMEOUT).await.expect("accepted");
        assert_eq!(reply.error.expect("rejected").code, code);
    }
}

pub async fn boot_from_file(node: &Node, file: &[u8]) {
    let mut boot = node.loader().begin_boot().expect("upload started");
    for chunk in file.chunks(1000) {
        boot.upload.write(chunk).expect("written");
    }
    node.loader().boot(boot, TIMEOUT).await.expect("booted");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_nodes_receive_the_booted_database() {
    let mut cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE old(id)"]).await;
    let file = make_database_file(1).await;
    boot_from_file(&node, &file).await;
    let state = node.status();
    assert!(state.purged > 0 && state.purged >= state.snapshot.index, "{state:?}");
    assert_eq!(
        query(&node, "SELECT count(*) FROM u", ReadLevel::Weak)
            .await
            .expect("readable"),
        ["500"]
    );
    assert!(
        execute(&node, &["INSERT INTO old VALUES(1)"])
            .await
            .expect("accepted")
            .outcomes[0]
            != protocol::request::StatementResult::default()
    );
    let dir = tempfile::tempdir().expect("a temporary directory");
    let joiner = open(config(dir.path(), "b", true), &cluster.network)
        .await
        .expect("a new node");
    node.membership()
        .add_member(joiner.peer().clone(), MemberKind::Voter)
        .await
        .expect("added");
    cluster.nodes.push(joiner);
    cluster.dirs.push(dir);
    let index = execute_ok(&node, &["INSERT INTO u(v) VALUES('new')"]).await.index;
    cluster.assert_converged(index).await;
    restart_node(&mut cluster, 0).await;
    cluster.assert_converged(index).await;
    assert_eq!(list_staged_files(&cluster, 0), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn boot_requires_single_node_and_valid_database() {
    let cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let rejected = leader.loader().begin_boot().err().expect("rejected");
    assert!(
        matches!(&rejected, Error::Membership(MembershipError::Rejected(message)) if message == "not single-node"),
        "{rejected}"
    );
    let single = Cluster::form(&["d"]).await;
    let node = single.leader().await;
    let mut boot = node.loader().begin_boot().expect("upload started");
    boot.upload.write(&[7; 8192]).expect("written");
    let rejected = node.loader().boot(boot, TIMEOUT).await.expect_err("rejected");
    assert!(
        matches!(&rejected, Error::Sqlite(sqlite::Error::InvalidDatabase(_))),
        "{rejected}"
    );
    assert_eq!(
        [list_staged_files(&single, 0), list_staged_files(&cluster, 0)].concat(),
        [""; 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrently_finished_load_is_applied_once() {
    let cluster = Cluster::form(&["a"]).await;
    let leader = cluster.leader().await;
    let file = make_database_file(1).await;
    for _ in 0..5 {
        let id = leader.writer().generate_random_id();
        append_chunks(&leader, &split_into_chunks(id, &file)).await;
        let finish_tasks = (0..4).map(|_| {
            let node = leader.clone();
            let file = file.clone();
            tokio::spawn(async move { finish_load(&node, id, &file, LoadFormat::File).await.error })
        });
        let mut errors = Vec::new();
        for end in finish_tasks.collect::<Vec<_>>() {
            errors.push(end.await.expect("a reply"));
        }
        assert_eq!(errors.iter().filter(|error| error.is_none()).count(), 1, "{errors:?}");
        execute_ok(&leader, &["INSERT INTO u(v) VALUES('goes on')"]).await;
    }
}

/// An interrupted snapshot transfer leaves a staging file behind, and the next transfer writes to the same path. A
/// cleanup during that transfer would delete chunks that the snapshot's database needs.
#[tokio::test(flavor = "multi_thread")]
async fn leftover_staging_file_is_deleted_before_the_node_can_receive_a_snapshot() {
    let mut cluster = Cluster::form(&["a"]).await;
    execute_ok(&cluster.leader().await, &["CREATE TABLE t(a)"]).await;
    let leftover = staging_path(&cluster.dirs[0].path().join("db"), 7);
    run_while_node_is_stopped(&mut cluster, 0, || std::fs::write(&leftover, "chunk").expect("written")).await;
    assert!(!leftover.exists());
}

/// Simulates a power failure that loses the unsynced parts of the log and the staged file, while SQLite's WAL happens
/// to survive.
#[tokio::test(flavor = "multi_thread")]
async fn node_that_lost_staged_chunks_and_log_resyncs() {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let is_follower = |node: &Node| !node.is_leader(Leadership::Elected);
    let position = cluster.nodes.iter().position(is_follower).expect("a follower");
    let log = cluster.dirs[position].path().join("log");
    let flushed = tempfile::tempdir().expect("a directory");
    run_while_node_is_stopped(&mut cluster, position, || copy_files(&log, flushed.path())).await;

    let file = make_database_file(1).await;
    let id = leader.writer().generate_random_id();
    append_chunks(&leader, &split_into_chunks(id, &file)).await;
    cluster.nodes[position]
        .wait_applied(leader.applied(), TIMEOUT)
        .await
        .expect("applied");
    let staged_file = cluster.dirs[position]
        .path()
        .join("db")
        .join(&list_staged_files(&cluster, position)[0]);
    run_while_node_is_stopped(&mut cluster, position, || {
        std::fs::remove_dir_all(&log).expect("removed");
        std::fs::create_dir(&log).expect("created");
        copy_files(flushed.path(), &log);
        std::fs::write(&staged_file, vec![0; file.len()]).expect("written");
    })
    .await;
    let follower = cluster.nodes[position].clone();
    wait_for("a database from the leader", || {
        (follower.status().health.resyncs > 0).then_some(())
    })
    .await;

    let reply = finish_load(&leader, id, &file, LoadFormat::File).await;
    assert_eq!(reply.error, None);
    cluster.assert_converged(reply.index).await;
    let rows = query(&follower, "SELECT count(*) FROM u", ReadLevel::None).await;
    assert_eq!(rows.expect("readable"), ["500"]);
}

/// Stops a node, runs `work`, and restarts the node.
async fn run_while_node_is_stopped(cluster: &mut Cluster, position: usize, work: impl FnOnce()) {
    let node = cluster.nodes.remove(position);
    let peer = node.peer().clone();
    cluster.network.unregister(&peer.address);
    node.shutdown().await;
    drop(node);
    work();
    let config = config(cluster.dirs[position].path(), &peer.name, peer.name != "d");
    cluster.nodes.insert(position, reopen(config, &cluster.network).await);
}

fn copy_files(from: &Path, to: &Path) {
    for entry in std::fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        std::fs::copy(entry.path(), to.join(entry.file_name())).expect("copied");
    }
}
