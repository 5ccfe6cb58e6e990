//! Opens a node: turns a data directory into a running replica.
//!
//! ```text
//!  lock ─► identity ─► log (recovered) ─► database (applied index) ─► settings agree? ─► reconciled ─► consensus
//! ```
//!
//! The time of a restart depends on the part of the log beyond the applied index, not on the size of the database.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use command::fault;
use log::{Flusher, Log, Step};
use net::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::{Notify, OnceCell, watch};
use tracing::info;

use crate::apply::changes::{self, ChangeLimits, ChangeLog};
use crate::apply::recovery_hints::RecoveryHints;
use crate::apply::skip::Skips;
use crate::apply::thread::{Executor, InlineApplyPolicy, Watchdog};
use crate::apply::{Applied, Applier};
use crate::config::{Config, Flags};
use crate::database::Databases;
use crate::environment::{Clock, Environment, Random, Runner};
use crate::error::{Error, chain};
use crate::health::ReplicaHealth;
use crate::member::{NodeId, Peer};
use crate::node::admission::Admission;
use crate::node::load::{self, LoadChecks};
use crate::node::maintenance::{self, DiskSpace};
use crate::node::write_turns::WriteTurns;
use crate::node::{Inner, Node, comparison, extensions};
use crate::raft::log_check::LogConsistencyCheck;
use crate::raft::log_storage::{self, LogStorage};
use crate::raft::network::{NetworkFactory, PeerDialer};
use crate::raft::progress::NodeProgress;
use crate::raft::proposal::{Budget, Membership};
use crate::raft::state_machine::{EntrySource, StateMachine};
use crate::raft::{self, Raft, RaftNode, membership, runtime};
use crate::recovery::identity::{self, Identity};
use crate::recovery::{self, DamagedDatabase, new_membership};
use crate::supervisor::restart_on_panic;

/// A frame of SQLite's WAL: a page of the default size and its header.
const WAL_FRAME_BYTES: u64 = 4096 + 24;

impl Node {
    /// Opens the data directory and starts consensus, which replays the end of the log. Joins no cluster.
    ///
    /// # Errors
    ///
    /// [`Error::Locked`], [`Error::Foreign`], and the errors of log and SQLite.
    pub fn open(config: Config, environment: Environment) -> BoxFuture<'static, Result<Self, Error>> {
        // Boxed, so that consensus is compiled with this crate alone, and not again with each that opens a node.
        Box::pin(Self::assemble(config, environment))
    }

    async fn assemble(config: Config, environment: Environment) -> Result<Self, Error> {
        let lock = identity::lock(&config.dir)?;
        fault!(
            ReuseNodeId,
            identity::reuse(&config.dir, &config.name, &config.address)?
        );
        let identity = identity::open(&config.dir, &config.address, environment.random.as_ref())?;
        let databases = Arc::new(Databases::open(&config, environment.runner)?);
        let health = ReplicaHealth::open(&config.dir, &databases.current())?;
        let progress = Arc::new(NodeProgress::new(health, environment.clock.clone()));
        let (log, flushing) = open_log(&config, &environment, identity.salt, &progress)?;
        let damaged_database = DamagedDatabase::new(identity.id(), &log, &databases, &progress.health);
        let mut applier = open_applier(&config, &damaged_database, environment.runner)?;
        resume_loads(&mut applier, &damaged_database, &databases)?;
        let flags = Flags::new(&config);
        fault!(ApplyTwice, apply_twice(&log, &mut applier)?);
        let applied = applier.applied();
        applied.settings.iter().for_each(|fixed| flags.compare(fixed));
        let identity = claim_unless_recovering(identity, &log, &applied, (&config, &environment)).await?;
        let committed_at_start = log.state().committed.map_or(0, |at| at.index);

        let (skips, changes) = (applier.skips(), keep_changes(&mut applier, &config, &progress));
        let executor = start_applying(applier, (&config, &environment), &progress)?;
        recovery::reconcile(&config.dir, identity.id(), &log, &executor, &applied).await?;
        let identity = recover(identity, &log, &applied, (&config, &environment), &progress).await?;
        let raft_node = start(Parts {
            config: &config,
            environment: &environment,
            id: identity.id(),
            log: &log,
            executor: &executor,
            databases: &databases,
            progress: &progress,
            flags: &flags,
            skips: &skips,
        })
        .await?;
        let inner = Arc::new(Inner {
            disk_space: DiskSpace::new(&config.dir, config.disk_watermark),
            settings_fixed: OnceCell::new_with(applied.settings.is_some().then_some(())),
            budget: Budget::new(),
            admission: Admission::default(),
            write_turns: WriteTurns::new(config.transactions),
            load_checks: LoadChecks::default(),
            ready: AtomicBool::new(false),
            snapshot_at_start: applied.position.map_or((0, 0), |at| (at.index, at.term)),
            committed_at_start,
            peer: Peer {
                id: identity.id(),
                name: config.name.clone(),
                address: config.address.clone(),
            },
            former: identity.former.map(Peer::from),
            former_clusters: identity.former_clusters,
            config,
            environment,
            raft_node,
            executor,
            log,
            databases,
            changes,
            flags,
            skips,
            closing: watch::Sender::new(false),
            flushing: Mutex::new(flushing),
            lock: Mutex::new(Some(lock)),
        });
        maintenance::elect_if_alone(&inner).await;
        start_tasks(&inner).await;
        Ok(Self { inner })
    }
}

fn no_vote(source: io::Error) -> Error {
    let what = "read the vote".to_owned();
    Error::Io { what, source }
}

/// The flush thread; none in the simulator.
pub(crate) type Flushing = Option<JoinHandle<()>>;

/// Opens the log and starts its flush loop.
fn open_log(
    config: &Config,
    environment: &Environment,
    salt: u64,
    progress: &Arc<NodeProgress>,
) -> Result<(Log, Flushing), Error> {
    let mut options = log::Options {
        salt,
        ..config.log.clone()
    };
    match environment.runner {
        Runner::Threads => {
            let (log, flusher) = log::open(environment.disk.clone(), options)?;
            let progress = progress.clone();
            let flushing = thread::Builder::new()
                .name("flush".to_owned())
                .spawn(move || {
                    if let Err(error) = flusher.run() {
                        progress.stop(format!("log: {}", chain(&error)));
                    }
                })
                .map_err(no_thread("the flush thread"))?;
            Ok((log, Some(flushing)))
        }
        Runner::Inline => {
            let work = Arc::new(Notify::new());
            let wake = work.clone();
            options.notify = Some(Arc::new(move || wake.notify_one()));
            let (log, flusher) = log::open(environment.disk.clone(), options)?;
            tokio::spawn(flush_inline(
                flusher,
                work,
                environment.clock.clone(),
                environment.random.clone(),
            ));
            Ok((log, None))
        }
    }
}

/// The flush loop of the simulator: a flush takes as long as the clock says.
async fn flush_inline(mut flusher: Flusher, work: Arc<Notify>, clock: Arc<dyn Clock>, random: Arc<dyn Random>) {
    loop {
        match flusher.step() {
            Step::Idle => work.notified().await,
            Step::Progress => tokio::time::sleep(clock.flush_time(random.next())).await,
            // Consensus learns of a failure from the completions, and `maintenance::guard` stops the node.
            Step::Closed => return,
        }
    }
}

/// Opens the database. Puts another in its place if it is too damaged to be read.
fn open_applier(config: &Config, damaged_database: &DamagedDatabase<'_>, runner: Runner) -> Result<Applier, Error> {
    let databases = damaged_database.databases;
    let recovery_hints = RecoveryHints::open(&config.dir)?;
    let opened = Applier::open(&databases.path(), databases.options());
    let mut applier = match opened.and_then(|applier| damaged_database.examine(applier)) {
        Err(damage) if damage.is_unreadable() => {
            damaged_database.rescue(&recovery_hints, &damage)?;
            Applier::open(&databases.path(), databases.options())?
        }
        opened => opened?,
    };
    applier.set_recovery_hints(recovery_hints);
    applier.read_by(databases.readers(), databases.forks());
    match runner {
        Runner::Threads => applier.backfill_beside(),
        Runner::Inline => applier.set_inline_policy(InlineApplyPolicy::Scattered(damaged_database.id.0)),
    }
    if config.snapshot_wal_bytes > 0 {
        applier.checkpoint_at(u32::try_from(config.snapshot_wal_bytes / WAL_FRAME_BYTES).unwrap_or(u32::MAX));
    }
    applier.hash_every(config.mark_entries, damaged_database.health.state_hashes.clone());
    Ok(applier)
}

/// Opens the row changes that were kept, and has `applier` add to them.
fn keep_changes(applier: &mut Applier, config: &Config, progress: &NodeProgress) -> ChangeLog {
    let (changes, change_writer) = ChangeLog::open(
        config.dir.join(changes::FOLDER),
        ChangeLimits {
            age_max: config.changes_age_max,
            bytes_max: config.changes_bytes_max,
        },
        applier.applied().position.map_or(0, |at| at.index),
        progress.shown.delivered.clone(),
    );
    applier.keep_changes(change_writer);
    applier.take_over_changes();
    changes
}

/// Resumes the loads that were under way. If a power loss took a part of one, this node enters quarantine, so that
/// another voter re-seeds it; without another voter it continues.
fn resume_loads(
    applier: &mut Applier,
    damaged_database: &DamagedDatabase<'_>,
    databases: &Arc<Databases>,
) -> Result<(), Error> {
    let Some(torn) = load::resume(applier, databases, damaged_database.log)? else {
        return Ok(());
    };
    let others = recovery::others_vote(damaged_database.id, applier.applied().membership.as_deref());
    if others.map_err(|source| Error::Io {
        what: "read the membership".to_owned(),
        source,
    })? {
        let generation = databases.current().number();
        damaged_database.health.quarantine.enter(generation, torn);
    }
    Ok(())
}

/// Has the last applied entry applied again, if the log holds it and the one before it. A fault for the simulator.
#[cfg(debug_assertions)]
fn apply_twice(log: &Log, applier: &mut Applier) -> Result<(), Error> {
    let applied = applier.applied().position.map_or(0, |at| at.index);
    let state = log.state();
    let is_held = state.last.is_some_and(|last| last.index >= applied);
    let before = log.position_at(applied.saturating_sub(1));
    if let Some(before) = before.filter(|_| is_held) {
        applier.forget_last(before)?;
    }
    Ok(())
}

/// Claims the node's identity, unless the cluster is to get other members first, which [`recover`] does.
async fn claim_unless_recovering(
    identity: Identity,
    log: &Log,
    applied: &Applied,
    beginning: (&Config, &Environment),
) -> Result<Identity, Error> {
    match beginning.0.recovery {
        Some(_) => Ok(identity),
        None => claim_identity(identity, log, applied, beginning).await,
    }
}

/// Decides under which identity the node continues, by the last membership in its directory.
async fn claim_identity(
    identity: Identity,
    log: &Log,
    applied: &Applied,
    (config, environment): (&Config, &Environment),
) -> Result<Identity, Error> {
    let membership = log_storage::last_membership(log, applied).map_err(|source| Error::Io {
        what: "read the last membership".to_owned(),
        source,
    })?;
    let ids = [Some(identity.id), identity.former.as_ref().map(|former| former.id)];
    let is_own = |membership: &&Membership| ids.iter().flatten().any(|id| membership.get_node(id).is_some());
    let own = membership.as_ref().filter(is_own);
    environment.transport.belong_to(own.map_or(0, membership::cluster));
    identity::settle(identity, membership.as_ref(), config, environment).await
}

/// Starts the apply thread with its watchdog.
fn start_applying(
    mut applier: Applier,
    (config, environment): (&Config, &Environment),
    progress: &NodeProgress,
) -> Result<Executor, Error> {
    applier.show_to(progress.shown.clone());
    let applied = applier.applied().position;
    info!(applied = applied.map_or(0, |at| at.index), "database opened");
    let guard = &environment.guard;
    guard.attach(&config.dir, environment, applied.map_or(0, |at| at.index))?;
    applier.guard_by(Arc::clone(guard));
    progress.applied.send_replace(applied.map_or(0, |at| at.index));
    let has_data = applied.is_some();
    progress
        .metrics
        .databases_kept
        .store(has_data.into(), Ordering::Relaxed);
    // Nothing blocks in the simulator.
    let watchdog = match environment.runner {
        Runner::Threads => Watchdog::start().map_err(no_thread("the watchdog"))?,
        Runner::Inline => None,
    };
    Executor::start(applier, environment.runner, watchdog.map(Arc::new)).map_err(no_thread("the apply thread"))
}

/// Replaces the members of the cluster if the configuration says so, and claims an identity among them.
async fn recover(
    identity: Identity,
    log: &Log,
    applied: &Applied,
    beginning: (&Config, &Environment),
    progress: &NodeProgress,
) -> Result<Identity, Error> {
    if beginning.0.recovery.is_none() {
        return Ok(identity);
    }
    let (before, quarantine) = (identity.id(), progress.health.quarantine.reason());
    let recovered = new_membership::recover(identity, log, applied, beginning.0, quarantine).await?;
    // Each node gets a new identity in a recovered cluster.
    let is_recovered = recovered.id() != before;
    progress
        .metrics
        .recoveries
        .store(is_recovered.into(), Ordering::Relaxed);
    claim_identity(recovered, log, applied, beginning).await
}

/// The parts of a node with which consensus starts.
#[derive(Clone, Copy)]
struct Parts<'a> {
    config: &'a Config,
    environment: &'a Environment,
    id: NodeId,
    log: &'a Log,
    executor: &'a Executor,
    databases: &'a Arc<Databases>,
    progress: &'a Arc<NodeProgress>,
    flags: &'a Flags,
    skips: &'a Arc<Skips>,
}

/// Starts consensus; returns once the committed part of the log is applied.
async fn start(parts: Parts<'_>) -> Result<Arc<RaftNode>, Error> {
    let Parts {
        config,
        environment,
        id,
        log,
        executor,
        databases,
        progress,
        flags: _,
        skips,
    } = parts;
    let raft_config = raft::config(config.heartbeat_interval, config.election_timeout)
        .validate()
        .map_err(|error| Error::Membership(format!("consensus timings: {error}")))?;
    let dialler = PeerDialer {
        me: id,
        process: environment.random.next(),
        transport: environment.transport.clone(),
        addresses: Arc::default(),
        acknowledged: Arc::default(),
    };
    let network = NetworkFactory {
        dialler: dialler.clone(),
        runner: environment.runner,
        progress: progress.clone(),
    };
    let log_check = LogConsistencyCheck::new(log.clone()).map_err(no_vote)?;
    let led_term = log_storage::led_term(&log.state(), id).map_err(no_vote)?;
    progress.led_term.store(led_term, Ordering::Relaxed);
    let applied = *progress.applied.borrow();
    let storage = LogStorage::new(
        log.clone(),
        Arc::new(executor.clone()),
        skips.clone(),
        applied,
        progress.metrics.clone(),
    );
    let committed = log.state().committed.map_or(0, |at| at.index);
    storage.announce_skips(committed).map_err(|source| Error::Io {
        what: "read the log for entries to pass over".to_owned(),
        source,
    })?;
    let mut state_machine = state_machine(&parts, storage.clone());
    state_machine.replay().await.map_err(|source| Error::Io {
        what: "apply what is committed".to_owned(),
        source,
    })?;
    let raft = Raft::new(id.0, Arc::new(raft_config), network, storage, state_machine)
        .await
        .map_err(|error| Error::Stopped(format!("start consensus: {}", chain(&error))))?;
    let raft_node = RaftNode::new(
        raft,
        progress.clone(),
        databases.clone(),
        dialler,
        environment.runner,
        log_check,
    );
    // The metrics are empty until consensus has run once: an old node would look like a new one.
    let last = log.state().last.map(|at| at.index);
    let started = raft_node.until(|metrics| (metrics.last_log_index >= last).then_some(()));
    started
        .await
        .ok_or_else(|| Error::Stopped("consensus stopped while it started".to_owned()))?;
    Ok(Arc::new(raft_node))
}

fn state_machine(parts: &Parts<'_>, log: LogStorage) -> StateMachine {
    let origin = EntrySource {
        id: parts.id,
        log,
        runner: parts.environment.runner,
    };
    StateMachine::new(
        parts.executor.clone(),
        parts.databases.clone(),
        parts.progress.clone(),
        parts.flags.clone(),
        origin,
    )
}

/// Starts the background tasks of a node.
async fn start_tasks(inner: &Arc<Inner>) {
    let raft_node = inner.raft_node.clone();
    tokio::spawn(restart_on_panic("guard", move || maintenance::guard(raft_node.clone())));
    tokio::spawn(inner.raft_node.clone().yield_to_another());
    let raft_node = inner.raft_node.clone();
    tokio::spawn(restart_on_panic("heartbeats", move || runtime::run(raft_node.clone())));
    let node = Arc::downgrade(inner);
    tokio::spawn(restart_on_panic("maintenance", move || maintenance::run(node.clone())));
    let node = Arc::downgrade(inner);
    tokio::spawn(restart_on_panic("comparison", move || comparison::run(node.clone())));
    let node = Arc::downgrade(inner);
    tokio::spawn(restart_on_panic("upkeep", move || {
        maintenance::run_scheduled_statements(node.clone())
    }));
    extensions::activate_if_alone(inner).await;
}

fn no_thread(which: &str) -> impl FnOnce(io::Error) -> Error {
    move |source| Error::Io {
        what: format!("start {which}"),
        source,
    }
}
