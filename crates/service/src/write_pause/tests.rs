//! Tests the steps of a pause on three nodes, in virtual time.

use std::os::unix::fs::FileExt;
use std::time::Duration;

use auth::CallerIdentity;
use common::responses::cluster::WriteMode;
use memory::Share;
use protocol::entry::LoadFormat;
use protocol::request::{Statement, WriteReply};
use store::member::{MemberKind, RemovalPolicy};
use tokio::time::{Instant, sleep, timeout};

use crate::queue::QueueResult;
use crate::testing::cluster::InlineCluster;
use crate::testing::{TEST_TIMEOUT, test_options};
use crate::transaction::{BeginTransaction, TransactionMode, TransactionStatements, TransactionToken};
use crate::{Caller, Error, FailureKind, Service, SqlRequest};

const SECOND: Duration = Duration::from_secs(1);
const INSERT: &str = "INSERT INTO t DEFAULT VALUES";

fn caller() -> Caller {
    Caller::internal(TEST_TIMEOUT)
}

async fn form_cluster() -> InlineCluster {
    let mut options = test_options();
    options.queue.timeout = 3600 * SECOND;
    let cluster = InlineCluster::form(options).await;
    execute(&cluster.service("a"), "CREATE TABLE t(v)").await.unwrap();
    cluster
}

async fn execute(service: &Service, sql: &str) -> Result<(), FailureKind> {
    let request = SqlRequest {
        statements: vec![Statement::new(sql)],
        ..SqlRequest::default()
    };
    service
        .execute(&caller(), request)
        .await
        .map(drop)
        .map_err(|error| error.kind())
}

async fn set_writes(cluster: &InlineCluster, mode: WriteMode) -> Result<u64, Error> {
    Ok(cluster.service("b").set_write_mode(&caller(), mode).await?.response)
}

async fn begin_insert(service: &Service, mode: TransactionMode) -> Result<TransactionToken, Error> {
    let token = service
        .begin(&caller(), BeginTransaction::new(mode))
        .await?
        .response
        .token
        .unwrap();
    let request = TransactionStatements {
        token,
        statements: vec![Statement::new(INSERT)],
        ..TransactionStatements::default()
    };
    service.transact(&caller(), request).await?;
    Ok(token)
}

fn delay_apply(cluster: &InlineCluster, name: &str, delay: Duration) {
    cluster.faults.lock().slow_appliers = [(name.to_owned(), Instant::now() + delay)].into();
}

async fn assert_writes_are_on(cluster: &InlineCluster) {
    for service in ["a", "b"].map(|name| cluster.service(name)) {
        execute(&service, INSERT).await.unwrap();
        service
            .node()
            .wait_applied(cluster.service("a").node().applied(), SECOND)
            .await
            .unwrap();
        begin_insert(&service, TransactionMode::Concurrent).await.unwrap();
    }
}

async fn assert_pause_fails(cluster: &InlineCluster, cause: &str, state: &str) {
    let error = set_writes(cluster, WriteMode::Paused).await.unwrap_err();
    assert_eq!(error.kind(), FailureKind::Conflict);
    assert!(
        error.message.contains(cause) && error.message.contains(state),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn pause_waits_for_a_lagging_follower_and_a_new_node_receives_a_snapshot() {
    let cluster = form_cluster().await;
    let started_at = Instant::now();
    delay_apply(&cluster, "c", 5 * SECOND);
    execute(&cluster.service("a"), INSERT).await.unwrap();
    let index = set_writes(&cluster, WriteMode::Paused).await.unwrap();
    assert!(started_at.elapsed() >= 5 * SECOND);
    for name in ["a", "b", "c"] {
        assert_eq!(cluster.service(name).node().status().purged, index);
    }

    let joiner = cluster.start("d").await.node().clone();
    let leader = cluster.service("a").node().clone();
    leader
        .membership()
        .add_member(joiner.peer().clone(), MemberKind::Voter)
        .await
        .unwrap();
    joiner.wait_ready(TEST_TIMEOUT).await.unwrap();
    assert_eq!(
        joiner.metrics().value("quorlite_snapshots_installed_total", &[]),
        Some(1)
    );
    assert!(joiner.writer().write_pause().is_paused());
}

#[tokio::test(start_paused = true)]
async fn pause_of_a_single_node_with_a_corrupt_wal_fails_promptly_and_advises_a_restart() {
    let cluster = form_cluster().await;
    let service = cluster.service("a");
    for name in ["b", "c"] {
        service
            .node()
            .membership()
            .remove_member(name, RemovalPolicy::PreserveQuorum)
            .await
            .unwrap();
    }
    execute(&service, "INSERT INTO t VALUES('price-100')").await.unwrap();
    let path = service.node().status().database.with_extension("sqlite-wal");
    let wal = std::fs::read(&path).unwrap();
    let offset = wal.windows(9).rposition(|bytes| bytes == b"price-100").unwrap();
    let file = std::fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(b"q", offset as u64).unwrap();

    // The first attempt finds the corrupt frame only in its last step.
    for _ in 0..2 {
        let started_at = Instant::now();
        let error = service.set_write_mode(&caller(), WriteMode::Paused).await.unwrap_err();
        assert!(
            error.message.contains("restart the node; writes are still on"),
            "{error}"
        );
        assert!(started_at.elapsed() < SECOND);
        assert_eq!(service.node().status().purged, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn pause_works_on_slow_disks_and_survives_restarts() {
    let cluster = form_cluster().await;
    cluster.faults.lock().fsync_time = SECOND / 2;
    set_writes(&cluster, WriteMode::Paused).await.unwrap();
    cluster.faults.lock().fsync_time = Duration::ZERO;
    for name in ["a", "b", "c"] {
        cluster.stop(name).await;
        let service = cluster.start(name).await;
        assert!(service.node().writer().write_pause().admit().is_err());
        service.node().wait_ready(TEST_TIMEOUT).await.unwrap();
        assert_eq!(execute(&service, INSERT).await, Err(FailureKind::WritesPaused));
    }
    set_writes(&cluster, WriteMode::Paused).await.unwrap();
    set_writes(&cluster, WriteMode::On).await.unwrap();
    execute(&cluster.service("c"), INSERT).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn accepted_writes_finish_before_the_pause() {
    for mode in [
        TransactionMode::Write,
        TransactionMode::Deferred,
        TransactionMode::Concurrent,
    ] {
        let cluster = form_cluster().await;
        let follower = cluster.service("c");
        let memory = Share::QueuedWrites.reserve(1).unwrap();
        let statements = vec![Statement::new("CREATE TABLE IF NOT EXISTS t(v)")];
        let queued = follower
            .queue()
            .push(CallerIdentity::TRUSTED, statements, false, memory)
            .await
            .unwrap();
        let token = begin_insert(&follower, mode).await.unwrap();
        let commit = async {
            sleep(2 * SECOND).await;
            let rejected = begin_insert(&follower, mode).await.unwrap_err();
            assert_eq!(rejected.kind(), FailureKind::WritesPaused);
            follower.commit(&caller(), token).await.unwrap();
        };
        let index = tokio::join!(set_writes(&cluster, WriteMode::Paused), commit).0.unwrap();
        assert!(matches!(queued.done.await, Ok(QueueResult::Applied(at)) if at < index));
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_pause_fails_while_a_member_has_queued_writes() {
    let cluster = form_cluster().await;
    set_writes(&cluster, WriteMode::Paused).await.unwrap();
    // A lagging member accepts such a write if an election has ended its drain.
    let follower = cluster.service("c");
    let memory = Share::QueuedWrites.reserve(1).unwrap();
    let statements = vec![Statement::new(INSERT)];
    let pushed = follower
        .queue()
        .push(CallerIdentity::TRUSTED, statements, false, memory);
    let queued = pushed.await.unwrap();
    assert_pause_fails(&cluster, "node c has 1 queued writes that it loses", "already paused").await;

    set_writes(&cluster, WriteMode::On).await.unwrap();
    let index = set_writes(&cluster, WriteMode::Paused).await.unwrap();
    assert!(matches!(queued.done.await, Ok(QueueResult::Applied(at)) if at < index));
}

#[tokio::test(start_paused = true)]
async fn commit_after_the_pause_is_a_lost_transaction() {
    for mode in [TransactionMode::Write, TransactionMode::Concurrent] {
        let cluster = form_cluster().await;
        let token = begin_insert(&cluster.service("c"), mode).await.unwrap();
        set_writes(&cluster, WriteMode::Paused).await.unwrap();
        let error = cluster.service("c").commit(&caller(), token).await.unwrap_err();
        assert_eq!(error.kind(), FailureKind::TransactionLost);
        assert!(error.message.contains("writes are paused"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn failed_pause_leaves_the_setting_as_it_was() {
    let cluster = form_cluster().await;
    set_writes(&cluster, WriteMode::Paused).await.unwrap();
    cluster.stop("c").await;
    assert_pause_fails(&cluster, "node c is unavailable", "already paused").await;
    assert_eq!(
        execute(&cluster.service("b"), INSERT).await,
        Err(FailureKind::WritesPaused)
    );

    set_writes(&cluster, WriteMode::On).await.unwrap();
    assert_pause_fails(&cluster, "node c is unavailable", "still on").await;
    assert_writes_are_on(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn pause_is_rolled_back_if_a_voter_does_not_apply_it() {
    let cluster = form_cluster().await;
    begin_insert(&cluster.service("a"), TransactionMode::Concurrent)
        .await
        .unwrap();
    let fail_during_drain = async {
        sleep(2 * SECOND).await;
        delay_apply(&cluster, "c", 3600 * SECOND);
    };
    tokio::join!(
        assert_pause_fails(&cluster, "entries behind", "still on"),
        fail_during_drain
    );
    assert_eq!(cluster.service("a").node().status().purged, 0);
    assert_writes_are_on(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn resume_cancels_a_pause_whose_client_has_disconnected() {
    let cluster = form_cluster().await;
    begin_insert(&cluster.service("a"), TransactionMode::Concurrent)
        .await
        .unwrap();
    assert!(timeout(SECOND, set_writes(&cluster, WriteMode::Paused)).await.is_err());
    timeout(SECOND, set_writes(&cluster, WriteMode::On))
        .await
        .unwrap()
        .unwrap();
    assert_writes_are_on(&cluster).await;
    sleep(10 * SECOND).await;
    assert_writes_are_on(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn drain_ends_with_the_term_of_its_leader() {
    let cluster = form_cluster().await;
    let follower = cluster.service("c");
    begin_insert(&follower, TransactionMode::Concurrent).await.unwrap();
    assert!(timeout(SECOND, set_writes(&cluster, WriteMode::Paused)).await.is_err());
    cluster.stop("a").await;
    execute(&follower, INSERT).await.unwrap();
    begin_insert(&follower, TransactionMode::Concurrent).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn former_leader_reports_that_writes_may_be_paused() {
    let cluster = form_cluster().await;
    let leader = cluster.service("a");
    begin_insert(&leader, TransactionMode::Concurrent).await.unwrap();
    let depose = async {
        sleep(2 * SECOND).await;
        delay_apply(&cluster, "c", 3600 * SECOND);
        test_wait::wait_for("the pause", || {
            leader.node().writer().write_pause().is_paused().then_some(())
        })
        .await;
        leader
            .node()
            .handover()
            .transfer_leadership(Some("b"), TEST_TIMEOUT)
            .await
            .unwrap();
    };
    let error = tokio::join!(set_writes(&cluster, WriteMode::Paused), depose)
        .0
        .unwrap_err();
    assert_eq!(error.kind(), FailureKind::Unknown);
    assert!(error.message.contains("may be paused"), "{error}");
    assert_eq!(execute(&leader, INSERT).await, Err(FailureKind::WritesPaused));
}

/// Fails on the [limited nodes](crate::testing::cluster::Faults::limited_nodes).
const DIFFERING_INSERT: &str = "INSERT INTO t VALUES(length(hex(zeroblob(100000))))";

/// Forms a cluster whose follower c is blocked, and receives one frame of its copy per `frame_time`.
async fn form_blocked_cluster(frame_time: Duration) -> InlineCluster {
    let cluster = form_cluster().await;
    let leader = cluster.service("a");
    let fill = "CREATE TABLE filler AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n LIMIT 10) \
                SELECT randomblob(50000) FROM n";
    execute(&leader, fill).await.unwrap();
    cluster.faults.lock().limited_nodes.insert("c".to_owned());
    cluster.stop("c").await;
    let follower = cluster.start("c").await;
    follower.node().wait_ready(TEST_TIMEOUT).await.unwrap();
    cluster.faults.lock().transfer_frame_time = frame_time;
    execute(&leader, DIFFERING_INSERT).await.unwrap();
    test_wait::wait_for("a blocked entry", || follower.node().status().blocked_entry).await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn pause_lets_a_voter_catch_up_that_is_blocked_again_after_every_copy() {
    let cluster = form_blocked_cluster(2 * SECOND).await;
    let (leader, follower) = (cluster.service("a"), cluster.service("c"));
    let write_until_paused = async {
        loop {
            if let Err(kind) = execute(&leader, DIFFERING_INSERT).await {
                return assert_eq!(kind, FailureKind::WritesPaused);
            }
            sleep(SECOND).await;
        }
    };
    let pause = async {
        test_wait::wait_for("a copy", || follower.node().status().jobs.pop()).await;
        sleep(2 * SECOND).await;
        let started_at = Instant::now();
        let index = set_writes(&cluster, WriteMode::Paused).await.unwrap();
        assert!(started_at.elapsed() > leader.node().membership().progress_timeout());
        index
    };
    // A blocked node has not applied the pause, so only its drain keeps it from acknowledging queued writes.
    let check_drain = async {
        let is_paused = |service: &Service| service.node().writer().write_pause().is_paused();
        test_wait::wait_until("the pause", || is_paused(&leader)).await;
        while !is_paused(&follower) {
            assert!(follower.node().writer().write_pause().admit().is_err());
            sleep(SECOND / 4).await;
        }
    };
    let (index, (), ()) = tokio::join!(pause, write_until_paused, check_drain);
    assert_eq!(follower.node().status().health.resyncs, 2);
    let content = leader.node().integrity().content_hash().await.unwrap().hash;
    for service in ["a", "b", "c"].map(|name| cluster.service(name)) {
        let status = service.node().status();
        assert!(status.blocked_entry.is_none() && status.purged >= index, "{status:?}");
        assert_eq!(service.node().integrity().content_hash().await.unwrap().hash, content);
    }
}

#[tokio::test(start_paused = true)]
async fn pause_is_rolled_back_if_the_copy_of_a_blocked_voter_makes_no_progress() {
    let cluster = form_blocked_cluster(3600 * SECOND).await;
    assert_pause_fails(&cluster, "cannot apply entry", "still on").await;
    for name in ["a", "b"] {
        execute(&cluster.service(name), INSERT).await.unwrap();
    }
}

/// Loads one INSERT through a follower. The chunk claims to be part of a table restore, whatever `format` is.
async fn load_insert(cluster: &InlineCluster, format: LoadFormat) -> Result<WriteReply, Error> {
    let mut load = cluster.service("b").begin_load(&caller()).await?;
    load.is_table_script = true;
    load.append_chunk(format!("{INSERT};").into()).await?;
    Ok(load.finish(format, None, 60 * SECOND).await?.response)
}

#[tokio::test(start_paused = true)]
async fn table_restore_runs_during_a_pause_and_is_purged_afterward() {
    let cluster = form_cluster().await;
    set_writes(&cluster, WriteMode::Paused).await.unwrap();
    let reply = load_insert(&cluster, LoadFormat::Tables).await.unwrap();
    cluster.service("b").repeat_pause(&caller()).await.unwrap();
    for name in ["a", "b", "c"] {
        assert!(reply.index > 0 && cluster.service(name).node().status().purged >= reply.index);
    }

    let rejected = load_insert(&cluster, LoadFormat::Sql).await.unwrap_err();
    assert_eq!(rejected.kind(), FailureKind::WritesPaused);
    let mut load = cluster.service("b").begin_load(&caller()).await.unwrap();
    let rejected = load.append_chunk(INSERT.into()).await.unwrap_err();
    assert_eq!(rejected.kind(), FailureKind::WritesPaused);

    cluster.stop("c").await;
    let error = cluster.service("b").repeat_pause(&caller()).await.unwrap_err();
    assert!(error.message.contains("node c is unavailable"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn table_restore_during_a_pause_needs_all_voters_with_the_same_sqlite() {
    let cluster = form_cluster().await;
    set_writes(&cluster, WriteMode::Paused).await.unwrap();
    let assert_refused = async |cause: &str| {
        let error = load_insert(&cluster, LoadFormat::Tables).await.unwrap_err();
        assert!(
            error.kind() == FailureKind::Conflict && error.message.contains(cause),
            "{error}"
        );
    };
    delay_apply(&cluster, "c", 100 * SECOND);
    assert_refused("log entries behind").await;
    sleep(100 * SECOND).await;
    cluster.stop("c").await;
    assert_refused("node c is unavailable").await;
    cluster.faults.lock().sqlite_version = Some("4.0.0".to_owned());
    cluster.start("c").await.node().wait_ready(TEST_TIMEOUT).await.unwrap();
    assert_refused("node c runs SQLite 4.0.0").await;
}

#[tokio::test(start_paused = true)]
async fn repeating_a_pause_does_not_undo_a_resume() {
    let cluster = form_cluster().await;
    set_writes(&cluster, WriteMode::Paused).await.unwrap();
    delay_apply(&cluster, "c", 100 * SECOND);
    set_writes(&cluster, WriteMode::On).await.unwrap();
    let lagging = cluster.service("c");
    assert!(lagging.node().writer().write_pause().is_paused());
    lagging.repeat_pause(&caller()).await.unwrap();
    assert_writes_are_on(&cluster).await;
}
