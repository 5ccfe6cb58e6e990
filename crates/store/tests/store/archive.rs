//! Tests that replaying the log archive on a base backup reproduces the cluster's database.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::ops::ControlFlow;

use protocol::entry::LoadFormat;
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, RequestKind, Statement};
use sqlite::QueryCancelToken;
use store::environment::Runner;
use store::node::archive::{ArchiveReplay, ArchiveSegment, NextSegment, RecoveryTarget, ReplayChecks, ReplayStop};
use store::node::backup;
use store::node::transaction::{BeginOptions, RequestOptions, TransactionMode};
use store::{Error, Node};

use crate::load::{append_chunks, load_bytes, make_database_file, split_into_chunks};
use crate::support::{Cluster, TIMEOUT, execute_ok, wait_for};
use crate::transactions::make_commit_key;
use crate::verification::{form_cluster, wait_for_pass};

/// The size limit of an archive segment. It is small enough that the tests produce several segments.
const SEGMENT_BYTES: usize = 20_000;

fn take_base_backup(node: &Node) -> Result<(u64, Vec<u8>), sqlite::Error> {
    let mut bytes = Vec::new();
    let cancel = QueryCancelToken::new();
    let snapshot = node.backups().begin_backup(&backup::BackupKind::Archive, &cancel)?;
    let index = snapshot.revision.index;
    snapshot.write(&mut |chunk| {
        bytes.extend_from_slice(chunk.as_ref());
        ControlFlow::Continue(())
    })?;
    Ok((index, bytes))
}

/// Returns the log archive segments that contain the entries after `index`.
async fn read_segments_after(node: &Node, mut index: u64) -> Vec<ArchiveSegment> {
    let mut segments = Vec::new();
    loop {
        match node
            .archive()
            .read_segment_after(index, SEGMENT_BYTES)
            .await
            .expect("readable")
        {
            NextSegment::Segment(segment) => {
                assert_eq!(segment.range().0, index + 1);
                index = segment.range().1;
                segments.push(segment);
            }
            NextSegment::UpToDate => return segments,
            NextSegment::Gap => panic!("a gap after {index}"),
        }
    }
}

fn begin_replay(base_backup: &[u8]) -> (tempfile::TempDir, ArchiveReplay) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("backup.sqlite");
    std::fs::write(&file, base_backup).expect("a file");
    let replay = ArchiveReplay::begin(dir.path(), Vec::new(), Runner::Threads, &file).expect("a copy");
    (dir, replay)
}

async fn write_with_idempotency_key(node: &Node, key: &str) {
    let mut write = node.writer().stamp(
        vec![Statement::new("INSERT INTO t(v) VALUES('once')")],
        RequestKind::Execute,
        true,
    );
    let client = ClientKey {
        key: key.to_owned(),
        body_hash: 1,
        ..ClientKey::default()
    };
    write.key = Some(IdempotencyKey {
        origin: Some(KeyOrigin::Client(client)),
    });
    let reply = node.writer().write(write, TIMEOUT).await.expect("write accepted");
    assert_eq!(reply.error, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_of_base_backup_and_segments_matches_cluster() {
    let cluster = Cluster::form_with(&["a", "b", "c"], |config| {
        config.foreign_keys = true;
    })
    .await;
    let leader = cluster.leader().await;
    execute_ok(
        &leader,
        &["CREATE TABLE t(id INTEGER PRIMARY KEY, v DEFAULT (hex(randomblob(50))))"],
    )
    .await;
    write_with_idempotency_key(&leader, "before the copy").await;
    let (base_index, bytes) = take_base_backup(&leader).expect("a copy");
    write_with_idempotency_key(&leader, "before the copy").await;
    write_with_idempotency_key(&leader, "after it").await;
    write_with_idempotency_key(&leader, "after it").await;
    for _ in 0..200 {
        execute_ok(&leader, &["INSERT INTO t DEFAULT VALUES"]).await;
    }
    let before_load = leader.applied();
    let content_before_load = leader.integrity().content_hash().await.expect("hashable").hash;
    let loaded = load_bytes(&leader, &make_database_file(1).await, LoadFormat::File).await;
    assert_eq!(loaded.error, None);
    execute_ok(&leader, &["CREATE TABLE t(id)"]).await;
    let last = execute_ok(&leader, &["INSERT INTO t VALUES(random())"]).await.index;
    cluster.assert_converged(last).await;

    let segments = read_segments_after(&leader, base_index).await;
    assert!(segments.len() > 3, "{}", segments.len());
    let (_dir, mut replay) = begin_replay(&bytes);
    assert!(replay.revision().foreign_keys);
    for segment in &segments {
        assert_eq!(
            replay.apply(segment, RecoveryTarget::End).expect("it follows"),
            ReplayStop::EndOfSegment
        );
    }
    let content = leader.integrity().content_hash().await.expect("hashable").hash;
    assert_eq!(replay.content_hash().expect("hashable"), content);
    assert_eq!(
        replay.revision().id,
        leader.backups().fetch_revision().await.expect("known").id
    );

    let descriptions: Vec<String> = segments
        .iter()
        .flat_map(|segment| &segment.entries)
        .map(|entry| entry.describe().expect("readable").text)
        .collect();
    assert!(
        descriptions.iter().any(|text| text == "INSERT INTO t VALUES(random())")
            && descriptions.contains(&"(a SQLite file replaced the database)".to_owned())
    );

    let (_dir, mut earlier) = begin_replay(&bytes);
    let reached = segments
        .iter()
        .map(|segment| {
            earlier
                .apply(segment, RecoveryTarget::Index(before_load))
                .expect("it follows")
        })
        .find(|reached| *reached == ReplayStop::TargetReached);
    assert_eq!(
        (reached, earlier.index()),
        (Some(ReplayStop::TargetReached), before_load)
    );
    assert_eq!(earlier.content_hash().expect("hashable"), content_before_load);
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_stops_at_gap_or_divergence() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id)"]).await;
    let (base_index, bytes) = take_base_backup(&node).expect("a copy");
    execute_ok(&node, &["INSERT INTO t VALUES(1)"]).await;
    execute_ok(&node, &["INSERT INTO t VALUES(2)"]).await;
    let complete = read_segments_after(&node, base_index).await.remove(0);
    let (_dir, mut replay) = begin_replay(&bytes);
    let mut incomplete = complete.clone();
    incomplete.entries.remove(0);
    let failed = replay.apply(&incomplete, RecoveryTarget::End);
    assert!(
        matches!(&failed, Err(Error::Archive(message)) if message.contains("not in the archive")),
        "{failed:?}"
    );
    // Entries from another history can have an earlier term, or repeat an index.
    let mut earlier_term = complete.clone();
    earlier_term.entries[0].term = 0;
    let mut repeated = complete.clone();
    repeated.entries.insert(1, complete.entries[0].clone());
    for mixed in [earlier_term, repeated] {
        let failed = replay.apply(&mixed, RecoveryTarget::End);
        assert!(
            matches!(&failed, Err(Error::Archive(message)) if message.contains("cannot follow")),
            "{failed:?}"
        );
    }
    let other = ArchiveSegment {
        revision: "another".to_owned(),
        ..complete
    };
    let failed = replay.apply(&other, RecoveryTarget::End);
    assert!(matches!(&failed, Err(Error::ArchiveMismatch(_))), "{failed:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_fails_at_a_commit_that_it_cannot_reproduce() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(v)", "INSERT INTO t VALUES('intact')"]).await;
    let (base_index, mut bytes) = take_base_backup(&node).expect("a copy");
    let offset = bytes.windows(6).position(|text| text == b"intact").expect("the row");
    bytes[offset] ^= 1;
    let begun = node
        .transactions()
        .begin(TransactionMode::Write, BeginOptions::default(), TIMEOUT);
    let mut transaction = begun.await.unwrap();
    let statements = vec![Statement::new("DELETE FROM t WHERE v = 'intact'")];
    transaction
        .run(statements, RequestOptions::new(RequestKind::Execute, TIMEOUT))
        .await
        .unwrap();
    transaction.commit(make_commit_key("a"), TIMEOUT).await.unwrap();
    let segment = read_segments_after(&node, base_index).await.remove(0);

    let (_dir, mut replay) = begin_replay(&bytes);
    replay.checks = ReplayChecks::LoggedResults;
    let failed = replay.apply(&segment, RecoveryTarget::End);
    assert!(
        matches!(failed, Err(Error::ArchiveMismatch(index)) if index == base_index + 1),
        "{failed:?}"
    );
    let (_dir, mut replay) = begin_replay(&bytes);
    replay.checks = ReplayChecks::None;
    replay.apply(&segment, RecoveryTarget::End).expect("forced");
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_fails_at_the_first_entry_that_stores_other_values() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(v)", "INSERT INTO t VALUES('intact')"]).await;
    let (base_index, mut bytes) = take_base_backup(&node).expect("a copy");
    let offset = bytes.windows(6).position(|text| text == b"intact").expect("the row");
    bytes[offset] ^= 1;
    execute_ok(&node, &["INSERT INTO t VALUES('unaffected')"]).await;
    let copy_index = execute_ok(&node, &["INSERT INTO t SELECT v FROM t"]).await.index;
    execute_ok(&node, &["INSERT INTO t VALUES('later')"]).await;
    let segment = read_segments_after(&node, base_index).await.remove(0);

    for checks in [ReplayChecks::All, ReplayChecks::LoggedResults] {
        let (_dir, mut replay) = begin_replay(&bytes);
        replay.checks = checks;
        let failed = replay.apply(&segment, RecoveryTarget::Index(copy_index));
        assert!(
            matches!(failed, Err(Error::ArchiveMismatch(index)) if index == copy_index),
            "{failed:?}"
        );
        assert_eq!(replay.last_valid_index(), copy_index - 1);
    }
    let (_dir, mut replay) = begin_replay(&bytes);
    replay.checks = ReplayChecks::None;
    replay.apply(&segment, RecoveryTarget::End).expect("not compared");
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_is_checked_against_verified_content_hashes() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    execute_ok(&node, &["CREATE TABLE t(id)"]).await;
    let (base_index, bytes) = take_base_backup(&node).expect("a copy");
    let mut verified = Vec::new();
    for _ in 0..2 {
        execute_ok(&node, &["INSERT INTO t VALUES(1)"]).await;
        node.integrity().verify(TIMEOUT).await.expect("verification started");
        let index = node.applied();
        let known = || node.status().health.content.filter(|mark| mark.index >= index);
        verified.push(wait_for("a verification", known).await.index);
    }
    // A segment includes a verification's content hash only if entries follow that verification, so write one more
    // entry.
    execute_ok(&node, &["INSERT INTO t VALUES(2)"]).await;
    let mut segments = read_segments_after(&node, base_index).await;
    let contents = |segments: &[ArchiveSegment]| segments.last().expect("one").content_hashes.clone();
    let expected: Vec<u64> = contents(&segments).iter().map(|content| content.index).collect();
    assert_eq!(expected, verified);

    let (_dir, mut replay) = begin_replay(&bytes);
    for segment in &segments {
        replay.apply(segment, RecoveryTarget::End).expect("the same");
    }
    // Alter the recorded content hash of the second verification. This simulates a replay that changes the same number
    // of rows but stores different values, e.g. because a function returned a different result.
    for segment in &mut segments {
        for content in &mut segment.content_hashes {
            content.hash ^= u64::from(content.index == verified[1]);
        }
    }
    let (_dir, mut replay) = begin_replay(&bytes);
    let failed = segments
        .iter()
        .find_map(|segment| replay.apply(segment, RecoveryTarget::End).err());
    let expected = format!("the entries up to {} produced different content", verified[1]);
    assert!(
        matches!(&failed, Some(error @ Error::ArchiveMismatch(_)) if error.to_string().contains(&expected)),
        "{failed:?}"
    );
    assert_eq!(replay.last_valid_index(), verified[0]);
}

#[tokio::test(start_paused = true)]
async fn replay_is_checked_against_each_range_of_a_pass() {
    let (cluster, node) = form_cluster(&["a"]).await;
    let (base_index, bytes) = take_base_backup(&node).expect("a copy");
    let mut passes = Vec::new();
    let mut segments = Vec::<ArchiveSegment>::new();
    for _ in 0..2 {
        let index = node
            .integrity()
            .verify(TIMEOUT)
            .await
            .expect("verification started")
            .index;
        wait_for_pass(&cluster, index).await;
        passes.push(index);
        execute_ok(&node, &["UPDATE t SET v=randomblob(1000)"]).await;
        let archived = segments.last().map_or(base_index, |segment| segment.range().1);
        segments.extend(read_segments_after(&node, archived).await);
    }
    let (_dir, mut replay) = begin_replay(&bytes);
    for segment in &segments {
        replay.apply(segment, RecoveryTarget::End).expect("the same");
    }
    // The earlier ranges of the second pass match, but only the first pass shows that all rows were correct.
    let hashes = segments.iter_mut().flat_map(|segment| &mut segment.content_hashes);
    hashes.for_each(|content| content.hash ^= u64::from(content.index == passes[1] + 4));
    let (_dir, mut replay) = begin_replay(&bytes);
    let is_failed = |segment| replay.apply(segment, RecoveryTarget::End).is_err();
    assert!(segments.iter().any(is_failed));
    assert_eq!(replay.last_valid_index(), passes[0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn boot_leaves_an_archive_gap_and_pending_load_blocks_base_backup() {
    let cluster = Cluster::form(&["a"]).await;
    let node = cluster.leader().await;
    let first = execute_ok(&node, &["CREATE TABLE t(id)"]).await.index;
    let file = make_database_file(1).await;
    append_chunks(&node, &split_into_chunks(7, &file)[..1]).await;
    assert!(matches!(take_base_backup(&node), Err(sqlite::Error::LoadInProgress)));
    // An unfinished load is discarded only if it has received no chunk after the given index. The first call therefore
    // keeps the load, and the second call discards it.
    node.loader()
        .discard_abandoned_loads(first, TIMEOUT)
        .await
        .expect("nothing to discard");
    assert!(matches!(take_base_backup(&node), Err(sqlite::Error::LoadInProgress)));
    node.loader()
        .discard_abandoned_loads(node.applied(), TIMEOUT)
        .await
        .expect("load discarded");

    let mut boot = node.loader().begin_boot().expect("a single-node leader");
    boot.upload.write(&file).expect("written");
    node.loader().boot(boot, TIMEOUT).await.expect("booted");
    let (base_index, _) = take_base_backup(&node).expect("a copy");
    assert_eq!(
        node.archive()
            .read_segment_after(first, SEGMENT_BYTES)
            .await
            .expect("readable"),
        NextSegment::Gap
    );
    assert_eq!(
        node.archive()
            .read_segment_after(base_index, SEGMENT_BYTES)
            .await
            .expect("readable"),
        NextSegment::UpToDate
    );
}
