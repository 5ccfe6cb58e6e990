//! Runs openraft's storage test suite on real files, and tests how a quarantined node catches up and how a blocked
//! node shuts down.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use apply::{Applier, ApplierParts, ReplicaDatabase};
use futures_util::{Stream, StreamExt, stream};
use metrics::Registry;
use net::BoxFuture;
use openraft::storage::{EntryResponder, RaftLogStorage, RaftLogStorageExt, RaftSnapshotBuilder, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, OptionalSend, RaftLogReader, StorageError, StorageHelper};
use protocol::Position;
use tempfile::TempDir;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::{Runner, tests};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::member::NodeId;
use crate::raft::log::storage::{DatabaseSync, LogStorage, PlaceholderResolver};
use crate::raft::proposal::{LogId, Proposal, RaftEntry, SnapshotMeta, StoredMembership, TypeConfig, log_id, position};
use crate::raft::snapshot::outgoing::OutgoingTransfers;
use crate::raft::snapshot::{Snapshot, SnapshotData};
use crate::raft::state_machine::{EntrySource, StateMachine, to_apply_entry};
use crate::state::NodeState;
use crate::state::apply_wait::ApplyRetryMode;

/// A [`DatabaseSync`] that allows any purge. openraft's suite purges entries that it never applied, which the real
/// database would reject.
struct NoopSync;

impl DatabaseSync for NoopSync {
    fn make_durable(&self, _at: Position) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

/// A state machine wrapper that fills index gaps with blank entries. openraft's suite skips indexes, which the real
/// state machine would reject.
struct GapFillingStateMachine(StateMachine);

impl RaftStateMachine<TypeConfig> for GapFillingStateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = <StateMachine as RaftStateMachine<TypeConfig>>::SnapshotBuilder;

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut filled = Vec::new();
        let mut last = self.0.applied_state().await?.0.as_ref().map(position);
        while let Some((entry, responder)) = entries.next().await.transpose()? {
            if let Some(Position { term, index }) = last {
                let missing = index + 1..entry.log_id.index;
                filled.extend(missing.map(|index| Ok((make_blank_entry(Position { term, index }), None))));
            }
            last = Some(position(&entry.log_id));
            filled.push(Ok((entry, responder)));
        }
        self.0.apply(stream::iter(filled)).await
    }

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        self.0.applied_state().await
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        self.0.get_snapshot_builder().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        self.0.install_snapshot(meta, snapshot).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        self.0.get_current_snapshot().await
    }
}

fn make_blank_entry(at: Position) -> RaftEntry {
    RaftEntry {
        log_id: log_id(at),
        payload: EntryPayload::Blank,
    }
}

struct FixtureBuilder;

impl StoreBuilder<TypeConfig, LogStorage, GapFillingStateMachine, TempDir> for FixtureBuilder {
    async fn build(&self) -> Result<(TempDir, LogStorage, GapFillingStateMachine), StorageError<TypeConfig>> {
        let Fixture {
            dir,
            log,
            state_machine,
            ..
        } = Fixture::new();
        Ok((dir, log, GapFillingStateMachine(state_machine)))
    }
}

/// A log and a state machine in a temporary directory.
struct Fixture {
    log: LogStorage,
    state_machine: StateMachine,
    executor: Executor,
    databases: Arc<Databases>,
    state: Arc<NodeState>,
    health: Arc<ReplicaHealth>,
    dir: TempDir,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let disk = Arc::new(raft_log::FsDisk::new(dir.path().join("log")).expect("a log directory"));
        let (log, flusher) = raft_log::open(disk, raft_log::LogOptions::default()).expect("a new log");
        flusher.spawn();
        let config = Config::new(dir.path().to_owned(), "a".to_owned(), "a:4002".to_owned());
        let databases = Arc::new(Databases::open(&config, Runner::Inline).expect("a new database"));
        let database = ReplicaDatabase::open(&databases.path(), databases.options()).expect("a writer");
        let applier = Applier::new(database, ApplierParts::default());
        let executor = Executor::start(applier, Runner::Threads).expect("a thread");
        let state = Arc::new(NodeState::new(Arc::new(tests::FrozenClock)));
        let health = Arc::<ReplicaHealth>::default();
        let metrics = Registry::default();
        let log = LogStorage::new(log, Arc::new(NoopSync), &metrics);
        let entry_source = EntrySource {
            id: NodeId(1),
            log: log.clone(),
            runner: Runner::Threads,
            metrics: metrics.clone(),
        };
        let state_machine = StateMachine::new(
            executor.clone(),
            databases.clone(),
            state.clone(),
            health.clone(),
            Arc::new(OutgoingTransfers::new(&metrics)),
            entry_source,
        );
        Self {
            log,
            state_machine,
            executor,
            databases,
            state,
            health,
            dir,
        }
    }

    /// Completes a resync with a database from the leader that contains blank entries through `last`.
    async fn resync(&mut self, last: Position) {
        let pending = self.databases.begin_generation().expect("a new generation");
        let database = ReplicaDatabase::open(&pending.database(), self.databases.options()).expect("an empty database");
        let mut leader = Applier::new(database, ApplierParts::default());
        let blank = |index| to_apply_entry(&make_blank_entry(Position { index, ..last }));
        let entries: Vec<_> = (0..=last.index).map(blank).collect();
        leader.apply(&entries).expect("blank entries should apply");
        drop(leader);
        self.state.apply_wait.abandon();
        let installed = self.state_machine.install_resync(pending, last).await;
        installed.expect("installed");
        self.state_machine.apply_dropped_entries().await;
    }
}

#[tokio::test(start_paused = true)]
async fn log_and_state_machine_pass_openrafts_suite() {
    Suite::test_all(FixtureBuilder).await.expect("openraft's storage suite");
}

#[tokio::test]
async fn openraft_receives_commands_only_to_replicate_them() {
    let Fixture { mut log, dir: _dir, .. } = Fixture::new();
    let entry = RaftEntry {
        log_id: log_id(Position { term: 1, index: 0 }),
        payload: EntryPayload::Normal(Proposal::new(Arc::default(), tokio::time::Instant::now())),
    };
    log.blocking_append([entry.clone()]).await.expect("appended");
    let replicated = log.limited_get_log_entries(0, 1).await.expect("read");
    assert_eq!(replicated[0].payload, entry.payload);

    let at_startup = log.try_get_log_entries(0..1).await.expect("read").remove(0);
    assert_eq!(at_startup.payload, EntryPayload::Normal(Proposal::placeholder()));
    let resolved = PlaceholderResolver::default().resolve(&log, at_startup, 0);
    assert_eq!(resolved.expect("resolved").payload, entry.payload);
}

#[tokio::test]
async fn node_that_starts_in_quarantine_catches_up_after_resync() {
    let mut fixture = Fixture::new();
    let at = |index| Position { term: 1, index };
    let blank = |index| make_blank_entry(at(index));
    fixture.log.blocking_append((0..=5).map(blank)).await.expect("appended");
    fixture.log.save_committed(Some(log_id(at(5)))).await.expect("saved");
    fixture.state_machine.replay_committed().await.expect("applied");
    fixture.log.blocking_append((6..=9).map(blank)).await.expect("appended");
    fixture.log.save_committed(Some(log_id(at(9)))).await.expect("saved");
    let generation = fixture.databases.current().number();
    fixture.health.quarantine.enter(generation, "for this test");
    let mut start = StorageHelper::new(&mut fixture.log, &mut fixture.state_machine).with_id(1_u64);
    start
        .get_initial_state()
        .await
        .expect("openraft should start on a quarantined node");

    // The leader's applied index is behind the commit index, e.g. because entry 8 is blocked there.
    fixture.resync(at(7)).await;
    assert_eq!(*fixture.state.applied.borrow(), 9);
}

/// Raft does not learn that a resync has failed, so it keeps delivering entries until the process exits.
#[tokio::test]
async fn no_entry_is_applied_after_a_resync_fails_to_catch_up() {
    let mut fixture = Fixture::new();
    let at = |index| Position { term: 1, index };
    let deliver =
        |indexes: RangeInclusive<u64>| stream::iter(indexes).map(|index| Ok((make_blank_entry(at(index)), None)));
    fixture
        .log
        .blocking_append((0..=7).map(at).map(make_blank_entry))
        .await
        .expect("appended");
    let generation = fixture.databases.current().number();
    fixture.health.quarantine.enter(generation, "for this test");
    fixture.state_machine.apply(deliver(0..=9)).await.expect("dropped");
    // Entries 8 and 9 are not in the log.
    fixture.resync(at(7)).await;

    let error = fixture
        .state_machine
        .apply(deliver(10..=10))
        .await
        .expect_err("the node has stopped");
    assert!(
        error.to_string().contains("could not apply entries from the log"),
        "{error}"
    );
    let (applied, _) = fixture
        .state_machine
        .applied_state()
        .await
        .expect("the apply thread should not have panicked");
    assert_eq!(applied, Some(log_id(at(7))));
}

/// A snapshot that has waited behind a blocked entry can begin after the shutdown has closed the database.
#[tokio::test]
async fn snapshot_of_a_closed_database_is_a_failure_only_if_the_node_is_not_shutting_down() {
    for (retry_mode, is_failure) in [(ApplyRetryMode::Closing, false), (ApplyRetryMode::Running, true)] {
        let mut fixture = Fixture::new();
        let apply_wait = &fixture.state.apply_wait;
        apply_wait.record_pause(&sqlite::Error::DifferentResult { index: 1 }, 1);
        apply_wait.set_retry_mode(retry_mode);
        let mut builder = fixture.state_machine.get_snapshot_builder().await;
        fixture.executor.close().await;

        assert!(builder.build_snapshot().await.is_err());
        let stop_cause = fixture.state.stopped.borrow().clone();
        assert_eq!(stop_cause.is_some(), is_failure, "{retry_mode:?}: {stop_cause:?}");
    }
}
