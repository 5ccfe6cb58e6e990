//! [`Node`] is the handle through which the rest of the server uses the store.
//!
//! A write is executed on the leader and proposed to Raft. It returns once it is committed and applied on this node. A
//! read does not go through the log. The caller first waits until the local database satisfies the consistency level,
//! then queries it directly:
//!
//! ```text
//!  write:  stamp ──► proposal queue ──► execute ──► log ──► quorum ──► SQLite commit ──► reply
//!  read:   confirm_read ──► readers ──► rows
//! ```
//!
//! This file contains writes, reads, membership and shutdown. The submodules add the methods for startup, status,
//! transactions, loads, backups, and the log archive.

pub mod archive;
pub mod backup;
mod changes;
pub(crate) mod consistency_check;
mod disk_space;
mod downtime;
pub mod extensions;
mod leadership;
pub mod load;
mod maintenance;
mod observer;
mod open;
mod problem_checks;
mod progress;
pub mod proposal_queue;
mod read_metrics;
pub mod restore;
mod retention;
mod sqlite_versions;
pub mod status;
mod status_metrics;
pub mod timeline;
pub mod transaction;
mod write_lock;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metrics::Registry;
use net::{BoxFuture, Channel, Duplex};
use parking_lot::Mutex;
use protocol::entry::{ClusterSettings, Command, CommandAction, SettingsChange, VerifyEntry};
use protocol::request::{IdempotencyKey, KeyOrigin, ReadLevel, RequestKind, Statement, WriteReply, WriteRequest};
use protocol::{Position, fault};
use sqlite::ReaderPool;
use sqlite::statistics::StatementStatistics;
use tokio::sync::{OnceCell, watch};
use tokio::time::Instant;
use tracing::warn;

use crate::apply::changes::ChangeLog;
use crate::apply::thread::Executor;
use crate::config::{Config, FlagSettings};
use crate::database::Databases;
use crate::database::spill::SpillFile;
use crate::environment::{Environment, Runner};
use crate::error::Error;
use crate::events::EventLog;
use crate::health::{REQUESTED_RESYNC_REASON, ReplicaHealth};
use crate::jobs::{Job, JobKind};
use crate::member::{AddMemberOutcome, ClusterMember, Leadership, Peer, RemovalPolicy};
use crate::node::disk_space::DiskSpace;
use crate::node::load::LoadChecks;
use crate::node::open::FlushThread;
use crate::node::proposal_queue::{ProposalQueue, WriteOptions};
use crate::node::read_metrics::ReadMetrics;
use crate::node::write_lock::{WriteAccess, WriteLock};
use crate::problems::{Problem, ProblemKind, ProblemList};
use crate::raft::successor::TransferReason;
use crate::raft::{RaftNode, control};
use crate::recovery::identity::DirectoryLock;
use crate::state::NodeState;

pub use crate::recovery::identity::{is_data_directory, reject_rqlite_dir};

/// A handle to a running node. Cloning it is cheap.
///
/// Its methods return boxed futures so that the generic Raft code is compiled once, in this crate, instead of again in
/// every crate that awaits them.
#[derive(Clone)]
pub struct Node {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub config: Config,
    pub environment: Environment,
    pub peer: Peer,
    /// The member that previously owned the data directory. See [`Node::former_member`].
    pub former_member: Option<Peer>,
    /// IDs of the earlier clusters from whose data this cluster was rebuilt after quorum loss.
    pub former_cluster_ids: Vec<u64>,
    pub state: Arc<NodeState>,
    pub health: Arc<ReplicaHealth>,
    pub raft_node: Arc<RaftNode>,
    pub executor: Executor,
    pub log: raft_log::Log,
    pub databases: Arc<Databases>,
    pub changes: ChangeLog,
    pub flags: FlagSettings,
    /// Set once the cluster settings are known to be initialized.
    pub settings_initialized: OnceCell<()>,
    pub proposal_queue: Arc<ProposalQueue>,
    pub write_lock: Arc<WriteLock>,
    pub load_checks: LoadChecks,
    pub read_metrics: ReadMetrics,
    /// Whether a restore from backup is pending; see [`Node::set_restoring`].
    pub is_restoring: AtomicBool,
    /// Whether the node has become ready at least once; see [`Node::is_ready`].
    pub has_been_ready: AtomicBool,
    /// Position of the last applied entry at startup. Reported as the latest snapshot until a newer one is taken.
    pub snapshot_at_start: Position,
    /// The highest index known to be committed at startup.
    pub committed_at_start: u64,
    pub disk_space: Arc<DiskSpace>,
    pub problems: ProblemList,
    /// Set when shutdown begins, so that this node is not chosen as the next leader.
    pub is_leaving: AtomicBool,
    /// Set during shutdown to close incoming peer streams.
    pub closing: watch::Sender<bool>,
    /// The thread that writes and fsyncs the log. [`Node::shutdown`] takes the handle and joins the thread.
    pub flush_thread: Mutex<FlushThread>,
    /// The data directory lock, released at the end of shutdown.
    pub lock: Mutex<Option<DirectoryLock>>,
}

/// Writes and other commands that go through the log.
impl Node {
    /// Executes and proposes a write with the default execution timeout, and waits until it is applied on this node. On
    /// success, the write is durable on a quorum (invariant D1).
    ///
    /// `timeout` limits the time spent waiting for other writes and for a quorum. Dropping the future cancels the write
    /// if it has not been proposed yet and has no client idempotency key.
    ///
    /// # Errors
    ///
    /// [`Error::outcome`] reports whether a failed write may still take effect.
    pub fn write(&self, write: WriteRequest, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        let options = WriteOptions {
            execution_time_max: self.execution_time_max(&write.statements, None),
            ..WriteOptions::default()
        };
        Box::pin(async move { self.write_with_options(write, options, timeout).await.0 })
    }

    /// Like [`Self::write`], but takes scheduling `options` such as the execution timeout. Also returns the request, so
    /// that the caller can retry it.
    pub fn write_with_options(
        &self,
        mut write: WriteRequest,
        options: WriteOptions,
        timeout: Duration,
    ) -> BoxFuture<'_, (Result<WriteReply, Error>, SubmittedWrite)> {
        self.set_key_limits(write.key.as_mut());
        let command = Command::new(Some(CommandAction::Write(write)));
        Box::pin(async move {
            let (result, command) = self.submit_write(command, options, None, timeout).await;
            (result, SubmittedWrite(command))
        })
    }

    /// Builds a write request, stamped with this node's current time and a random seed.
    pub fn stamp(&self, statements: Vec<Statement>, kind: RequestKind, atomic: bool) -> WriteRequest {
        WriteRequest {
            statements,
            atomic,
            kind: kind.into(),
            clock_us: self.inner.environment.clock.now_us(),
            seed: self.inner.environment.random.next(),
            ..WriteRequest::default()
        }
    }

    /// If `key` was supplied by a client, sets its retention limits (maximum age and size) from this node's
    /// configuration.
    pub(crate) fn set_key_limits(&self, key: Option<&mut IdempotencyKey>) {
        if let Some(KeyOrigin::Client(key)) = key.and_then(|key| key.origin.as_mut()) {
            let config = &self.inner.config;
            key.age_max_us = u64::try_from(config.key_age_max.as_micros()).unwrap_or(u64::MAX);
            key.bytes_max = config.key_bytes_max;
        }
    }

    /// Starts a verification pass, in which every node verifies its database without blocking writes (leader only). If a
    /// pass is running, the new pass starts when it has ended. The reply contains a log index at or after which the new
    /// pass starts.
    ///
    /// The progress and the result appear in [`status::NodeStatus`]. The consistency check proposes the further ranges, and
    /// compares the results of the nodes.
    pub fn verify(&self, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            let health = &self.inner.health;
            if !health.verifier.report().wants_range {
                let first_range = VerifyEntry {
                    bytes_max: self.inner.config.verify_range_bytes,
                    ..VerifyEntry::default()
                };
                let command = Command::new(Some(CommandAction::Verify(first_range)));
                return self.propose(command, timeout).await;
            }
            // Starting over would let frequent requests prevent every pass from completing.
            let reply = self.propose(Command::new(None), timeout).await?;
            health.queue_pass();
            Ok(reply)
        })
    }

    /// Changes the cluster settings for all subsequent writes (leader only).
    pub fn change_settings(
        &self,
        change: SettingsChange,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            self.propose(Command::new(Some(CommandAction::ChangeSettings(change))), timeout)
                .await
        })
    }

    /// Returns the cluster settings as of this node's applied index, or `None` until the first write initializes them.
    pub fn cluster_settings(&self) -> BoxFuture<'_, Result<Option<ClusterSettings>, Error>> {
        Box::pin(async move {
            let settings = self.inner.executor.run(|applier| applier.applied().settings);
            settings.await.map_err(|error| Error::Stopped(error.to_string()))
        })
    }

    /// Returns the settings that a new cluster would get from this node's flags.
    pub fn initial_settings(&self) -> ClusterSettings {
        self.inner.flags.settings().clone()
    }

    /// Proposes a command without an execution timeout, and waits until it is applied on this node.
    pub(crate) fn propose(&self, command: Command, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        let command = Arc::new(command);
        let deadline = Instant::now() + timeout;
        Box::pin(async move {
            self.submit(command, WriteOptions::default(), deadline, WriteAccess::default())
                .await
                .0
        })
    }

    /// Proposes this node's settings as the cluster settings, unless the cluster settings are already initialized.
    ///
    /// # Errors
    ///
    /// After any error, the command that the caller was about to propose has definitely not been appended.
    async fn initialize_settings(&self) -> Result<(), Error> {
        // One caller proposes the settings while concurrent callers wait.
        let initialized = self
            .inner
            .settings_initialized
            .get_or_try_init(|| self.propose_settings());
        initialized.await.copied()
    }

    async fn propose_settings(&self) -> Result<(), Error> {
        let inner = &self.inner;
        inner.raft_node.require_leadership(Leadership::Elected)?;
        let applied = inner.executor.run(|applier| applier.applied().settings).await;
        if applied.map_err(|e| Error::Stopped(e.to_string()))?.is_none() {
            let command = Command::new(Some(CommandAction::Settings(inner.flags.settings().clone())));
            match self.propose(command, inner.config.apply_timeout).await {
                Ok(_) => {}
                // Whether or not the settings were committed, the caller's command was not proposed. Return
                // `NotLeader`, which indicates that a retry is safe.
                Err(Error::LeadershipLost) => return Err(Error::NotLeader { leader: self.leader() }),
                Err(Error::ApplyTimeout) => return Err(Error::EnqueueTimeout),
                Err(error) => return Err(error),
            }
        }
        // There is no need to compare the cluster settings with this node's flags here, because the state machine
        // compares them when it applies the entry.
        Ok(())
    }
}

/// The write request that a finished call to [`Node::write_with_options`] hands back, so that the caller can retry it.
///
/// A retried write needs an idempotency key, or it may take effect twice (invariant D9).
#[derive(Clone, Debug)]
pub struct SubmittedWrite(Arc<Command>);

impl SubmittedWrite {
    /// Returns the write request. The request is cloned only if Raft still has a reference to it.
    pub fn into_write(self) -> WriteRequest {
        let command = Arc::unwrap_or_clone(self.0);
        let Some(CommandAction::Write(write)) = command.action else {
            unreachable!("a submitted write always contains a write action")
        };
        write
    }
}

/// Reads.
impl Node {
    /// Waits until the local database satisfies the consistency level of `read`.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] if the read must be forwarded, [`Error::StaleRead`] if the freshness bound is
    /// exceeded, and [`Error::ReadTimeout`] or [`Error::NotReady`] if this node does not catch up in time.
    pub fn confirm_read(&self, read: ReadRequest) -> BoxFuture<'_, Result<ReadConfirmation, Error>> {
        Box::pin(async move {
            let started = Instant::now();
            let confirmed = self.confirm_unless_quarantined(&read).await;
            self.inner.read_metrics.record(read.level, started.elapsed());
            confirmed
        })
    }

    /// Waits until a backup of the local database would contain every write that was acknowledged before this call.
    /// Being the leader is not enough: the node may still be applying its log, or may have been deposed.
    ///
    /// # Errors
    ///
    /// Fails as [`Self::confirm_read`] does for a linearizable read.
    pub fn confirm_backup(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            fault!(
                BackupWithoutConfirmation,
                if self.is_leader(Leadership::Active) {
                    return Ok(());
                }
            );
            let read = ReadRequest::new(ReadLevel::Linearizable, timeout);
            self.confirm_unless_quarantined(&read).await.map(drop)
        })
    }

    async fn confirm_unless_quarantined(&self, read: &ReadRequest) -> Result<ReadConfirmation, Error> {
        if self.inner.health.is_quarantined() {
            self.reject_quarantined_read(read.level)?;
        }
        let confirmed = self.wait_for_read_level(read).await?;
        // The node may have entered quarantine while the read was waiting.
        self.check_quarantine()?;
        Ok(confirmed)
    }

    /// Rejects a read on a quarantined node. For levels that the leader can serve, the error redirects the read to the
    /// leader.
    fn reject_quarantined_read(&self, level: ReadLevel) -> Result<(), Error> {
        let me = self.inner.peer.id;
        match (level, self.leader().filter(|leader| leader.id != me)) {
            (ReadLevel::Weak | ReadLevel::Linearizable | ReadLevel::Strong, Some(leader)) => {
                Err(Error::NotLeader { leader: Some(leader) })
            }
            (ReadLevel::None | ReadLevel::Auto, _) | (_, None) => self.check_quarantine(),
        }
    }

    async fn wait_for_read_level(&self, read: &ReadRequest) -> Result<ReadConfirmation, Error> {
        let raft_node = &self.inner.raft_node;
        let level = match read.level {
            ReadLevel::Auto if self.is_voter() => ReadLevel::Weak,
            ReadLevel::Auto => ReadLevel::None,
            level => level,
        };
        fault!(ReadWithoutIndex, let level = if level == ReadLevel::Linearizable { ReadLevel::None } else { level });
        let mut index = 0;
        match level {
            ReadLevel::None | ReadLevel::Auto => self.check_freshness(read)?,
            ReadLevel::Weak => {
                fault!(
                    ReadBeforeCurrent,
                    return raft_node
                        .require_leadership(Leadership::Active)
                        .map(|()| ReadConfirmation { index })
                );
                raft_node.wait_until_current(read.timeout).await?;
            }
            ReadLevel::Linearizable => {
                let read_index = tokio::time::timeout(read.timeout, raft_node.fetch_read_index_on_any_node()).await;
                let at =
                    read_index.map_err(|_| Error::LeaderUnverified("timed out waiting for a quorum".to_owned()))??;
                raft_node.wait_applied(at, read.timeout).await?;
            }
            ReadLevel::Strong => index = self.propose(Command::new(None), read.timeout).await?.index,
        }
        if read.min_index > 0 {
            raft_node.wait_applied(read.min_index, read.timeout).await?;
        }
        Ok(ReadConfirmation { index })
    }

    /// Checks the freshness bound of a read at level `none`. A current leader's data is always fresh.
    fn check_freshness(&self, read: &ReadRequest) -> Result<(), Error> {
        let Some(freshness) = read.freshness else { return Ok(()) };
        let fresh_state = if read.freshness_strict {
            Leadership::Current
        } else {
            Leadership::Active
        };
        if self.is_leader(fresh_state) {
            return Ok(());
        }
        let contact = self.inner.raft_node.last_leader_contact();
        if contact.request_at.is_none_or(|at| at.elapsed() > freshness) {
            return Err(Error::StaleRead);
        }
        let applied = *self.inner.state.applied.borrow();
        if read.freshness_strict && contact.committed > applied && contact.time_behind(applied) > freshness {
            return Err(Error::StaleRead);
        }
        Ok(())
    }

    /// Waits until this node has applied the entry at `index`.
    ///
    /// # Errors
    ///
    /// Returns [`Error::ReadTimeout`] if `timeout` expires first, and [`Error::Stopped`] if this node has stopped.
    pub fn wait_applied(&self, index: u64, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.inner.raft_node.wait_applied(index, timeout).await })
    }

    /// Returns the pool of read-only connections to the current database. Queries block, so do not run them on a Tokio
    /// worker thread.
    pub fn readers(&self) -> Arc<ReaderPool> {
        self.inner.databases.readers()
    }

    /// Returns where this node runs its blocking work.
    pub fn runner(&self) -> Runner {
        self.inner.environment.runner
    }

    /// Returns a cryptographically secure random number, e.g. for the ID of a load or a transaction.
    pub fn generate_random_id(&self) -> u64 {
        self.inner.environment.random.next()
    }

    /// Computes the content hash of a database snapshot in the background. This reads the entire database, unless
    /// the future is dropped.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Quarantined`] on a quarantined node, which may have replaced a corrupt database with an empty
    /// one.
    pub fn content_hash(&self) -> BoxFuture<'_, Result<sqlite::SnapshotHash, Error>> {
        Box::pin(async move {
            self.check_quarantine()?;
            let requests = &self.inner.health.hash_requests;
            requests
                .hash(&self.inner.databases, self.inner.environment.runner)
                .await
        })
    }

    /// Returns the member that previously owned this data directory at another address, or `None` if this node was
    /// already a member at startup. The former member must no longer be running when this node takes its place in the
    /// cluster.
    pub fn former_member(&self) -> Option<&Peer> {
        self.inner.former_member.as_ref()
    }

    /// Returns the cluster ID, or 0 if this node is not in a cluster.
    pub fn cluster_id(&self) -> u64 {
        self.inner.raft_node.membership().cluster_id()
    }

    /// Returns the IDs of the earlier clusters from whose data this cluster was rebuilt after quorum loss.
    pub fn former_cluster_ids(&self) -> &[u64] {
        &self.inner.former_cluster_ids
    }
}

/// The consistency requirements of a read.
#[derive(Clone, Copy, Debug)]
pub struct ReadRequest {
    /// The consistency level.
    pub level: ReadLevel,
    /// Maximum time since the last contact with the leader. Applies to level `none` on a follower.
    pub freshness: Option<Duration>,
    /// Whether `freshness` also limits the age of the applied data.
    pub freshness_strict: bool,
    /// A log index that must be applied before the read starts, e.g. so that a session sees its own writes. 0 means
    /// that there is no such requirement.
    pub min_index: u64,
    /// Timeout that applies separately to each step that waits, e.g. confirming the leader and then catching up.
    pub timeout: Duration,
}

impl ReadRequest {
    /// Creates a request that has no freshness limit and no minimum index.
    pub fn new(level: ReadLevel, timeout: Duration) -> Self {
        Self {
            level,
            freshness: None,
            freshness_strict: false,
            min_index: 0,
            timeout,
        }
    }
}

/// Proof that a local read may start. The read must open its snapshot after receiving this value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadConfirmation {
    /// For a strong read, the index of its empty log entry. Otherwise 0.
    pub index: u64,
}

/// Membership and leadership.
impl Node {
    /// Bootstraps a new cluster with exactly these voters, which must include this node.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Membership`] if this node already belongs to a cluster.
    pub fn initialize(&self, voters: Vec<Peer>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let cluster = self.inner.environment.random.next().max(1);
            self.inner.raft_node.initialize(voters, cluster).await
        })
    }

    /// Adds a node as a learner (leader only). If `voter` is true, the node is later promoted in the background.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Overloaded`] if the running write does not end within [`Self::progress_timeout`]. The caller
    /// should then repeat the request.
    pub fn add_member(&self, peer: Peer, voter: bool) -> BoxFuture<'_, Result<AddMemberOutcome, Error>> {
        Box::pin(async move { self.inner.raft_node.add_member(peer, voter).await })
    }

    /// Removes a node by name (leader only). Removing an unknown node succeeds. The removal of a node that does not
    /// vote waits for the running write.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Membership`] if the node is the last voter, or if `policy` is [`RemovalPolicy::PreserveQuorum`]
    /// and too few of the remaining voters are reachable.
    pub fn remove_member<'a>(&'a self, name: &'a str, policy: RemovalPolicy) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.inner.raft_node.remove_member(name, policy).await })
    }

    /// Transfers leadership to the voter named `target`, or to the best voter if `target` is `None`, and waits for that
    /// voter to take over. The voters' priorities do not undo such a transfer. If the voter makes no progress, this node
    /// steps down, and the other voters hold an election. The transfer first waits briefly for the transaction that
    /// holds the write lock.
    ///
    /// # Errors
    ///
    /// Returns [`Error::UnknownNode`], [`Error::AlreadyLeader`] or [`Error::NoPeer`] if there is no valid target, and
    /// [`Error::Membership`] if a different voter took over or the transfer timed out.
    pub fn transfer_leadership<'a>(
        &'a self,
        target: Option<&'a str>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(leadership::run_planned_transfer(
            &self.inner,
            target,
            TransferReason::Manual,
            timeout,
        ))
    }

    /// Reports to the other nodes that this node is shutting down, so that they do not choose it as the next leader.
    pub fn announce_shutdown(&self) {
        self.inner.is_leaving.store(true, Ordering::Relaxed);
    }

    /// Transfers leadership to the best voter before a shutdown. Unlike after [`Self::transfer_leadership`], a voter with
    /// a higher priority can take over later. Gives up after `timeout` or the progress timeout, whichever is shorter.
    ///
    /// # Errors
    ///
    /// See [`Self::transfer_leadership`].
    pub fn hand_over_leadership(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        let raft_node = &self.inner.raft_node;
        let timeout = timeout.min(self.progress_timeout());
        Box::pin(raft_node.transfer_leadership(None, TransferReason::Shutdown, timeout))
    }

    /// Returns [`Config::progress_timeout`].
    pub fn progress_timeout(&self) -> Duration {
        self.inner.config.progress_timeout()
    }

    /// Returns the time within which `peer` usually responds to a request, or zero if that is unknown.
    pub fn latency_to(&self, peer: &Peer) -> Duration {
        self.inner.raft_node.links.latency(peer.id.0)
    }

    /// Returns the cluster members according to this node's log.
    pub fn members(&self) -> Vec<ClusterMember> {
        self.inner.raft_node.membership().members()
    }

    /// Like [`Self::members`], but without a membership change that this node does not know to be committed.
    pub fn committed_members(&self) -> Vec<ClusterMember> {
        self.inner.raft_node.status().committed_membership.members()
    }

    /// Checks whether a node's SQLite extensions allow it to join the cluster. `joiner` contains the settings derived
    /// from the joining node's flags.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Membership`] with a hint on how to fix the mismatch.
    pub fn check_joiner(&self, joiner: &ClusterSettings) -> Result<(), Error> {
        extensions::check_joiner(self.inner.databases.extensions(), joiner)
    }

    /// Returns the leader, if it is known and was recently active.
    pub fn leader(&self) -> Option<Peer> {
        self.inner.raft_node.leader()
    }

    /// Returns whether a leader was recently active. If so, and no leader is currently known, an election is probably
    /// in progress. Callers should then wait for the election to finish instead of failing.
    pub fn expects_leader(&self) -> bool {
        !*self.inner.closing.borrow() && self.inner.raft_node.expects_leader()
    }

    /// Returns whether this node is the leader and has reached `state`. This is cheap enough to run for every request.
    pub fn is_leader(&self, state: Leadership) -> bool {
        self.inner.raft_node.is_leader(state)
    }

    /// Returns the current term if this node is the leader and has reached `state`.
    pub fn leader_term(&self, state: Leadership) -> Option<u64> {
        self.inner.raft_node.leader_term(state)
    }

    fn is_voter(&self) -> bool {
        self.inner.raft_node.membership().is_voter(self.inner.peer.id.0)
    }
}

/// Node status.
impl Node {
    /// Returns this node's name, address and identity.
    pub fn peer(&self) -> &Peer {
        &self.inner.peer
    }

    /// Returns a random number that identifies this process. It distinguishes nodes that run on copies of one data
    /// directory.
    pub fn process_id(&self) -> u64 {
        self.inner.raft_node.links.dialer.process_id
    }

    /// Returns whether this node has ever been part of a cluster.
    ///
    /// A node has been part of a cluster if its log has ever contained an entry, because the first entry is always a
    /// membership. Raft's status is not used because it lags slightly behind, which could lead a caller to bootstrap
    /// a second cluster.
    pub fn is_initialized(&self) -> bool {
        let log = self.inner.log.status();
        log.last.or(log.purged).is_some()
    }

    /// Returns whether this node knows a leader and has applied everything that it knew to be committed at startup.
    pub fn is_ready(&self) -> bool {
        maintenance::is_ready(&self.inner)
    }

    /// Waits until this node is ready, or fails with [`Error::NotReady`] after `timeout`.
    pub fn wait_ready(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if self.is_ready() {
                return Ok(());
            }
            // A timeout is ignored here because readiness is checked again below.
            let ready = self.inner.raft_node.wait_until(|| self.is_ready());
            let _ = tokio::time::timeout(timeout, ready).await;
            if self.is_ready() { Ok(()) } else { Err(Error::NotReady) }
        })
    }

    /// Returns this node's applied index.
    pub fn applied(&self) -> u64 {
        *self.inner.state.applied.borrow()
    }

    /// Returns the range of idempotency keys that this node's database stores.
    pub fn known_keys(&self) -> status::KnownKeys {
        *self.inner.state.known_keys.lock()
    }

    /// Returns the highest log index that this node knows to be committed, which it may not have applied yet.
    pub fn committed(&self) -> u64 {
        self.inner.raft_node.commit_index()
    }

    /// Returns the settings derived from this node's flags, which may differ from the cluster settings.
    pub fn flag_settings(&self) -> &ClusterSettings {
        self.inner.flags.settings()
    }

    /// Returns this node's SQLite extensions that are loaded from shared libraries.
    pub fn extensions(&self) -> Vec<sqlite::LocalExtension> {
        self.inner.databases.extensions().present_extensions()
    }

    /// Returns how much free disk space remains above the watermark, in bytes. The watermark is the minimum free space
    /// that is required to accept writes.
    pub fn disk_headroom_bytes(&self) -> u64 {
        self.inner.disk_space.headroom_bytes()
    }

    /// Creates a temporary file that buffers a response for a slow client.
    pub fn create_spill_file(&self) -> std::io::Result<SpillFile> {
        SpillFile::create(self.inner.databases.budget.claim_irrevocably())
    }

    /// Lists long-running work in [`status::NodeStatus::jobs`] until the returned handle is dropped.
    pub fn begin_job(&self, kind: JobKind) -> Job {
        self.inner.databases.jobs.begin(kind, None)
    }

    /// Fails with [`Error::Quarantined`] if this node must not serve reads or accept writes.
    pub fn check_quarantine(&self) -> Result<(), Error> {
        match self.inner.health.quarantine.reason() {
            Some(reason) => Err(Error::Quarantined(reason)),
            None => Ok(()),
        }
    }

    /// Quarantines this node on an operator's request, so that it resyncs its database from the leader.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Membership`] if there is no other voter outside quarantine to resync from.
    pub fn request_resync(&self) -> Result<(), Error> {
        let health = &self.inner.health;
        let members = self.members();
        let mut others = members
            .iter()
            .filter(|member| member.is_active_voter() && member.peer.id != self.inner.peer.id);
        if others.all(|member| health.is_peer_quarantined(member.peer.id)) {
            let message = "could not resync this node: no other voter has a usable database";
            return Err(Error::Membership(message.to_owned()));
        }
        let generation = self.inner.databases.current().number();
        health.quarantine.enter(generation, REQUESTED_RESYNC_REASON);
        Ok(())
    }

    /// Returns the registry of this node's metrics.
    pub fn metrics(&self) -> &Registry {
        &self.inner.environment.metrics
    }

    /// Returns the statistics of the statements that this node has executed for clients.
    pub fn statement_statistics(&self) -> &StatementStatistics {
        &self.inner.databases.options().statistics
    }

    /// Returns the recent events that this node has observed.
    pub fn events(&self) -> &EventLog {
        &self.inner.state.events
    }

    /// Returns the list to which components report their problems.
    pub fn problems(&self) -> &ProblemList {
        &self.inner.problems
    }

    /// Returns the problems to display. Never waits for the writer or the disk.
    ///
    /// A missing leader is included without the delay that keeps ordinary elections out of the log, because a node
    /// without a leader must never be shown as healthy.
    pub fn list_problems(&self) -> Vec<Problem> {
        let has_leader = self.inner.raft_node.leader_id().is_some();
        self.inner.problems.select(|kind, is_due| match kind {
            ProblemKind::NoLeader => !has_leader,
            ProblemKind::NotJoined => is_due || !has_leader,
            _ => is_due,
        })
    }

    /// Returns whether this node is receiving another node's database, and the transfer makes progress.
    pub fn is_receiving_database(&self) -> bool {
        self.inner.databases.jobs.is_receiving_database()
    }
}

/// Peer streams, snapshots and shutdown.
impl Node {
    /// Serves an incoming peer stream until it closes. [`Channel::Service`] streams are handled elsewhere.
    pub fn serve_peer_stream(&self, channel: Channel, duplex: Duplex) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut closing = self.inner.closing.subscribe();
            tokio::select! {
                // Check for shutdown first. A node that is shutting down must not respond to any peer, and especially
                // not to a new process that is replacing this node.
                biased;
                _ = closing.wait_for(|closing| *closing) => {}
                () = control::serve(self.inner.raft_node.clone(), channel, duplex) => {}
            }
        })
    }

    /// Takes a snapshot: makes the applied entries durable in SQLite, and purges them from the log except for the last
    /// `trailing` entries (by default, the configured number). Entries that a running database transfer needs are kept.
    /// Returns `false` if nothing was applied since the last snapshot.
    pub fn take_snapshot(&self, trailing: Option<u64>) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(async move { maintenance::snapshot_and_purge_log(&self.inner, trailing).await })
    }

    /// Waits until the node stops itself to protect its data, and returns the reason. The process must then exit.
    pub fn wait_stopped(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            let mut stopped = self.inner.state.stopped.subscribe();
            // Clone immediately, because holding the borrow would make the future `!Send`.
            let reason = stopped.wait_for(Option::is_some).await.map(|reason| reason.clone());
            match reason {
                Ok(reason) => reason.unwrap_or_default(),
                Err(_) => std::future::pending().await,
            }
        })
    }

    /// Stops Raft, makes the database durable, closes all files and unlocks the data directory.
    ///
    /// Interrupts a write that is not proposed yet, and waits for the committed entries that are being applied.
    /// In-flight writes either complete or fail with an unknown outcome.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = &self.inner;
            inner.raft_node.shutdown().await;
            inner.health.verifier.cancel_range();
            inner.databases.forks().abort_before(u64::MAX);
            // Close peer streams only after Raft has stopped, so that Raft does not see the closed streams as failures.
            inner.closing.send_replace(true);
            inner.raft_node.outgoing.discard_all();
            if let Err(error) = inner.executor.make_durable().await {
                warn!(%error, "could not make the database durable; the log will be replayed at the next startup");
            }
            inner.executor.close().await;
            inner.log.close();
            let flush_thread = inner.flush_thread.lock().take();
            if let Some(flush_thread) = flush_thread {
                // The flush thread completes its pending writes before it exits. The data directory must stay locked
                // until then.
                let joined = inner.environment.runner.run_blocking(move || flush_thread.join()).await;
                if !matches!(joined, Ok(Ok(()))) {
                    warn!("the log flush thread did not exit cleanly");
                }
            }
            // Wait until partially built databases have been cleaned up, because the next process builds its databases
            // in the same directories.
            inner.databases.wait_for_pending_generations().await;
            drop(inner.lock.lock().take());
        })
    }
}
