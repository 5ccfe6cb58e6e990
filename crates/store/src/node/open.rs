//! Node startup: turns a data directory into a running replica.
//!
//! 1. Lock the directory and read the node's identity.
//! 2. Open the log, recovering it after a crash.
//! 3. Open the database, [rewind](super::rewind) it if row changes are missing, and resume unfinished loads.
//! 4. Reconcile the log with the database, and install a new membership if the operator requested one.
//! 5. Check that the node has not stopped to protect the [last copy](crate::last_copy) of a write.
//! 6. Apply the committed entries, then start Raft.
//!
//! Restart time depends on the number of entries after the applied index, not on the size of the database.

use std::sync::Arc;
use std::thread;
use std::thread::JoinHandle;

use apply::changes::{ChangeLimits, ChangeLog, ChangeWriter};
use apply::checkpoint::{BackfillMode, CheckpointOptions, DEFAULT_THRESHOLD_FRAMES};
use apply::recovery_hints::RecoveryHints;
use apply::staging::Loads;
use apply::{Applier, ApplierParts, LastApplied, ReplicaDatabase, changes};
use protocol::entry::ClusterSettings;
use protocol::fault;
use raft_log::{FlushStep, Flusher, Log};
use tokio::sync::{Notify, watch};
use tracing::info;

use crate::config::{Config, FlagSettings};
use crate::database::Databases;
use crate::environment::crash_guard::ProcessStart;
use crate::environment::{Clock, Environment, Random, Runner, hide_rows_from_other_users};
use crate::error::{Error, error_chain};
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::health::placeholder::{PLACEHOLDER_REASON, is_placeholder};
use crate::last_copy::LastCopyFile;
use crate::member::Peer;
use crate::node::admission::Admission;
use crate::node::components::Components;
use crate::node::disk_space::{DiskSpace, choose_log_segment_bytes};
use crate::node::proposal_queue::ProposalQueue;
use crate::node::storage::Resources;
use crate::node::write_lock::WriteLock;
use crate::node::{load, rewind};
use crate::problems::ProblemList;
use crate::raft::log::storage;
use crate::raft::{ClusterMembership, Consensus, RaftParts};
use crate::recovery;
use crate::recovery::directory::DirectoryCheck;
use crate::recovery::identity::NodeIdentity;
use crate::recovery::{DatabaseRecovery, identity, new_membership};
use crate::state::NodeState;

/// Size of a SQLite WAL frame: a page of the default size plus the frame header.
const WAL_FRAME_BYTES: u64 = 4096 + 24;

/// A node whose Raft instance is running, but whose background tasks are not.
pub(super) struct OpenedNode {
    pub components: Components,
    pub resources: Resources,
    pub identity: NodeIdentity,
    /// The state of the database when it was opened.
    pub applied: LastApplied,
    /// The settings that a new cluster would get from this node's flags.
    pub initial_settings: ClusterSettings,
    /// The sender of [`Components::closing`].
    pub closing: watch::Sender<bool>,
}

/// Opens the data directory, replays the tail of the log and starts Raft.
pub(super) async fn open_node(mut config: Config, environment: Environment) -> Result<OpenedNode, Error> {
    let lock = identity::lock_data_dir(&config.dir)?;
    config.log.segment_bytes = choose_log_segment_bytes(&config);
    let identity = open_identity(&config, &environment)?;
    let databases = Arc::new(Databases::open(&config, environment.runner)?);
    hide_rows_from_other_users(&config.dir);
    let health = Arc::new(ReplicaHealth::open(&config, &databases)?);
    let state = Arc::new(NodeState::new(environment.clock.clone()));
    let (log, flush_thread) = open_log(&config, &environment, identity.salt, &state)?;
    let database_recovery = DatabaseRecovery::new(identity.id(), &log, &databases, &health);
    let recovery_hints = RecoveryHints::open(&config.dir)?;
    // A recovery may make this database the only copy.
    if config.recovery.is_none() {
        databases.current().checksums().allow_changes_if(has_several_voters);
    }
    let database = open_database(&database_recovery, &recovery_hints)?;
    let database = rewind::rewind_if_changes_are_missing(database, &database_recovery, &config)?;
    databases.current().update_link();
    let loads = resume_loads(&database, &database_recovery, &databases)?;
    let flags = FlagSettings::new(&config);
    fault!(ApplyTwice, let database = rewind_last_applied_entry(&log, database)?);
    let applied = database.applied();
    let identity = claim_identity_unless_recovering(identity, &log, &applied, &config, &environment).await?;

    let (changes, change_writer) = open_change_log(&applied, &config);
    let parts = ApplierParts {
        checkpoints: checkpoint_options(&config, &databases, environment.runner),
        changes: Some(change_writer),
        mispredicted_batches: environment.metrics.counter(
            "quorlite_mispredicted_batches_total",
            "Total number of times that this node discarded writes that it had executed as the leader, because Raft \
             did not commit exactly those entries.",
        ),
        loads,
        retried_entries: environment.metrics.counter(
            "quorlite_apply_retries_total",
            "Total number of log entries that had the leader's result only at the second try, on a new connection.",
        ),
        status: state.applier.clone(),
        clock_observer: Some(state.clocks.clone()),
        recovery_hints: Some(recovery_hints),
        crash_guard: Some(environment.crash_guard.clone()),
    };
    let executor = start_executor(Applier::new(database, parts), &config, &environment, &state)?;
    recovery::reconcile(&config.dir, identity.id(), &log, &executor, &applied).await?;
    let identity = recover_cluster(identity, &database_recovery, &applied, &config, &environment).await?;
    check_last_copy(&identity, &database_recovery, &applied, &config)?;
    remove_leftover_loads(&executor, &health).await?;
    let directory = DirectoryCheck::open(&config.dir, identity.id(), databases.clone(), state.applier.clone())?;
    let committed_at_start = log.status().committed.map_or(0, |at| at.index);
    let consensus = Consensus::start(RaftParts {
        config: &config,
        environment: &environment,
        id: identity.id(),
        log: &log,
        executor: &executor,
        databases: &databases,
        state: &state,
        health: &health,
        changes: &changes,
    })
    .await?;
    let closing = watch::Sender::new(false);
    let write_lock = WriteLock::new(config.transactions);
    environment
        .metrics
        .collect_from(&write_lock, WriteLock::collect_metrics);
    let components = Components {
        admission: Admission::new(consensus.node.clone(), state.clone(), health.clone()),
        disk_space: Arc::new(DiskSpace::new(&config, environment.disk.clone(), state.applier.clone())),
        problems: ProblemList::new(&config.name, state.clone()),
        proposal_queue: Arc::new(ProposalQueue::new()),
        write_lock,
        peer: local_peer(&config, &identity),
        config: Arc::new(config),
        environment,
        state,
        health,
        consensus,
        executor,
        log,
        databases,
        directory: Arc::new(directory),
        changes,
        committed_at_start,
        closing: closing.subscribe(),
    };
    Ok(OpenedNode {
        components,
        resources: Resources { flush_thread, lock },
        identity,
        applied,
        initial_settings: flags.settings().clone(),
        closing,
    })
}

fn local_peer(config: &Config, identity: &NodeIdentity) -> Peer {
    Peer {
        id: identity.id(),
        name: config.name.clone(),
        address: config.address.clone(),
    }
}

/// Reads this node's identity from the data directory, or generates it at the first start.
fn open_identity(config: &Config, environment: &Environment) -> Result<NodeIdentity, Error> {
    fault!(
        ReuseNodeId,
        identity::derive_identity_from_name(&config.dir, &config.name, &config.address)?
    );
    identity::read_or_generate(&config.dir, &config.address, environment.random.as_ref())
}

/// Opens the log and starts its flush loop. Returns the flush thread, except in the simulator.
fn open_log(
    config: &Config,
    environment: &Environment,
    salt: u64,
    state: &Arc<NodeState>,
) -> Result<(Log, Option<JoinHandle<()>>), Error> {
    let mut options = raft_log::LogOptions {
        salt,
        ..config.log.clone()
    };
    match environment.runner {
        Runner::Threads => {
            let (log, flusher) = raft_log::open(environment.disk.clone(), options)?;
            let state = state.clone();
            let flush_thread = thread::Builder::new()
                .name("flush".to_owned())
                .spawn(move || {
                    if let Err(error) = flusher.run() {
                        state.stop(format!("log failure: {}", error_chain(&error)));
                    }
                })
                .map_err(Error::io("could not start the flush thread"))?;
            Ok((log, Some(flush_thread)))
        }
        Runner::Inline => {
            let work = Arc::new(Notify::new());
            let wake = work.clone();
            options.notify = Some(Arc::new(move || wake.notify_one()));
            let (log, flusher) = raft_log::open(environment.disk.clone(), options)?;
            tokio::spawn(flush_inline(
                flusher,
                log.clone(),
                work,
                environment.clock.clone(),
                environment.random.clone(),
            ));
            Ok((log, None))
        }
    }
}

/// The simulator's flush loop. The simulated clock determines how long each fsync takes.
async fn flush_inline(
    mut flusher: Flusher,
    log: Log,
    work: Arc<Notify>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
) {
    loop {
        if log.status().is_flushing {
            tokio::time::sleep(clock.simulated_flush_delay(random.next())).await;
        }
        match flusher.step() {
            FlushStep::Idle => work.notified().await,
            FlushStep::Progress => {}
            // Raft receives any failure through the append callbacks, and `tasks::stop_on_raft_exit` stops the
            // node.
            FlushStep::Closed => return,
        }
    }
}

fn has_several_voters(membership: &[u8]) -> bool {
    ClusterMembership::decode(membership).is_ok_and(|stored| stored.voter_ids().count() > 1)
}

/// Opens the database, replacing it with an empty one if it is too corrupt to read.
fn open_database(
    database_recovery: &DatabaseRecovery<'_>,
    recovery_hints: &RecoveryHints,
) -> Result<ReplicaDatabase, Error> {
    let databases = database_recovery.databases;
    let open = || ReplicaDatabase::open(&databases.path(), databases.options());
    match open().and_then(|database| database_recovery.validate(database)) {
        Err(corruption) if corruption.is_unreadable() => {
            database_recovery.recover(recovery_hints, &corruption)?;
            Ok(open()?)
        }
        opened => Ok(opened?),
    }
}

fn checkpoint_options(config: &Config, databases: &Databases, runner: Runner) -> CheckpointOptions {
    CheckpointOptions {
        threshold_frames: match config.snapshot_wal_bytes {
            0 => DEFAULT_THRESHOLD_FRAMES,
            bytes => u32::try_from(bytes / WAL_FRAME_BYTES).unwrap_or(u32::MAX),
        },
        backfill: match runner {
            Runner::Threads => BackfillMode::Thread,
            Runner::Inline => BackfillMode::Inline,
        },
        readers: Some(databases.readers()),
        forks: Some(databases.forks()),
        pause: databases.read_pause().clone(),
    }
}

/// Opens the change log of a database whose state is `applied`.
fn open_change_log(applied: &LastApplied, config: &Config) -> (ChangeLog, ChangeWriter) {
    let (changes, change_writer) = ChangeLog::open(
        config.dir.join(changes::CHANGES_DIR),
        ChangeLimits {
            age_max: config.changes_age_max,
            bytes_max: config.changes_bytes_max,
            discards_undelivered: config.discards_undelivered_changes,
        },
        applied.position.map_or(0, |at| at.index),
    );
    if config.delivers_changes {
        // The node applies entries and enforces the retention limits before CDC has started.
        changes.retain_until_delivered(config.compare_interval);
    }
    (changes, change_writer)
}

/// Resumes unfinished loads. If a power failure may have lost some of their chunks, the node enters quarantine to
/// resync from another voter. If there is no other voter, the node starts normally.
fn resume_loads(
    database: &ReplicaDatabase,
    database_recovery: &DatabaseRecovery<'_>,
    databases: &Arc<Databases>,
) -> Result<Loads, Error> {
    let mut loads = Loads::new(databases.clone());
    let Some(reason) = load::resume_loads(&mut loads, database, database_recovery.log)? else {
        return Ok(loads);
    };
    let has_other_voters = recovery::has_other_voters(database_recovery.id, database.applied().membership.as_deref());
    if has_other_voters.map_err(Error::io("could not read the membership"))? {
        let generation = databases.current().number();
        database_recovery.health.quarantine.enter(generation, reason);
    }
    Ok(loads)
}

/// Deletes the staging files that the database does not need. This must precede the start of Raft, because a snapshot
/// transfer may write to the same files. A quarantined node deletes nothing until it has installed a snapshot.
async fn remove_leftover_loads(executor: &Executor, health: &ReplicaHealth) -> Result<(), Error> {
    if !health.is_quarantined() {
        let removed = executor.run(Applier::remove_obsolete_loads).await;
        removed.map_err(Error::io("could not delete the files of finished loads"))??;
    }
    Ok(())
}

/// Injects a fault for the simulator: rewinds the applied index so that the last entry is applied twice. Requires that
/// entry and its predecessor to be in the log.
#[cfg(all(debug_assertions, feature = "mutations"))]
fn rewind_last_applied_entry(log: &Log, mut database: ReplicaDatabase) -> Result<ReplicaDatabase, Error> {
    let applied = database.applied().position.map_or(0, |at| at.index);
    let state = log.status();
    let is_in_log = state.last.is_some_and(|last| last.index >= applied);
    let before = log.position_at(applied.saturating_sub(1));
    if is_in_log && let Some(before) = before {
        database.rewind_applied(before)?;
    }
    Ok(database)
}

/// Calls [`claim_identity`], unless a cluster recovery is pending. In that case, [`recover_cluster`] calls that
/// function later, after replacing the membership.
async fn claim_identity_unless_recovering(
    identity: NodeIdentity,
    log: &Log,
    applied: &LastApplied,
    config: &Config,
    environment: &Environment,
) -> Result<NodeIdentity, Error> {
    match config.recovery {
        Some(_) => Ok(identity),
        None => claim_identity(identity, log, applied, config, environment).await,
    }
}

/// Determines the node's identity from the latest membership in its data directory.
async fn claim_identity(
    identity: NodeIdentity,
    log: &Log,
    applied: &LastApplied,
    config: &Config,
    environment: &Environment,
) -> Result<NodeIdentity, Error> {
    let membership =
        storage::last_membership(log, applied).map_err(Error::io("could not read the latest membership"))?;
    let ids = [Some(identity.id), identity.former.as_ref().map(|former| former.id)];
    let is_own = |membership: &&ClusterMembership| ids.iter().flatten().any(|id| membership.contains(*id));
    let own = membership.as_ref().filter(is_own);
    environment
        .transport
        .set_cluster_id(own.map_or(0, ClusterMembership::cluster_id));
    identity::resolve_identity(identity, membership.as_ref(), config, environment).await
}

/// Fails if the node has stopped to protect the last copy of a write, and its cluster has not been recovered since.
fn check_last_copy(
    identity: &NodeIdentity,
    database_recovery: &DatabaseRecovery<'_>,
    applied: &LastApplied,
    config: &Config,
) -> Result<(), Error> {
    let DatabaseRecovery {
        log, databases, health, ..
    } = database_recovery;
    let membership =
        storage::last_membership(log, applied).map_err(Error::io("could not read the latest membership"))?;
    let own = membership.filter(|membership| !membership.has_other_voters(identity.id()));
    let release = || health.release_last_copy(&databases.current());
    LastCopyFile::new(&config.dir).check_start(own.as_ref().map(ClusterMembership::cluster_id), release)
}

/// Starts the apply thread.
fn start_executor(
    applier: Applier,
    config: &Config,
    environment: &Environment,
    state: &Arc<NodeState>,
) -> Result<Executor, Error> {
    let applied = applier.applied().position;
    info!(applied = applied.map_or(0, |at| at.index), "database opened");
    let process = ProcessStart {
        id: environment.random.next(),
        boot_id: &environment.machine.boot_id,
        now_us: environment.clock.now_us(),
    };
    let guard = &environment.crash_guard;
    guard.attach(
        &config.dir,
        environment.disk.as_ref(),
        &process,
        applied.map_or(0, |at| at.index),
    )?;
    state.applied.send_replace(applied.map_or(0, |at| at.index));
    let has_database = environment.metrics.gauge(
        "quorlite_started_with_database",
        "1 if this process started with an existing database, or 0 for a new node.",
    );
    has_database.set(applied.is_some().into());
    Executor::start(applier, environment.runner).map_err(Error::io("could not start the apply thread"))
}

/// If a cluster recovery is configured, replaces the membership and returns this node's identity in the new cluster.
/// Otherwise, returns `identity` unchanged.
async fn recover_cluster(
    identity: NodeIdentity,
    database_recovery: &DatabaseRecovery<'_>,
    applied: &LastApplied,
    config: &Config,
    environment: &Environment,
) -> Result<NodeIdentity, Error> {
    let DatabaseRecovery {
        log, databases, health, ..
    } = database_recovery;
    let recoveries = environment.metrics.counter(
        "quorlite_recoveries_total",
        "Total number of times that this process replaced the membership to recover from quorum loss.",
    );
    if config.recovery.is_none() {
        return Ok(identity);
    }
    let before = identity.id();
    let quarantine = match LastCopyFile::new(&config.dir).read_message()? {
        // No other node has the writes, so only a database that is gone prevents the recovery.
        Some(_) => is_placeholder(&databases.current())?.then(|| PLACEHOLDER_REASON.to_owned()),
        None => health.quarantine.reason(),
    };
    let recovered = new_membership::force_new_membership(identity, log, applied, config, quarantine).await?;
    // Recovery assigns a new identity to every node, so a changed identity shows that a recovery took place.
    if recovered.id() != before {
        // Recovery may have discarded the blocked entry and stored the new membership at the same log index.
        environment.crash_guard.unblock_entry();
        recoveries.inc();
    }
    claim_identity(recovered, log, applied, config, environment).await
}
