//! [`Node`] is the entry point through which the rest of the server uses the store.
//!
//! The leader executes a write and commits it in SQLite *before* it proposes the write to Raft. That commit stays
//! pending, i.e. invisible to readers, until a quorum has the entry. A read does not go through the log. The caller
//! first waits until the local database satisfies the consistency level, then queries it directly:
//!
//! ```text
//!  write:  stamp ──► proposal queue ──► execute ──► pending SQLite commit ──► log ──► quorum ──► publish ──► reply
//!  read:   confirm_read ──► reader pool ──► rows
//! ```
//!
//! `Node` itself starts and stops the node, and reports its role and progress. For everything else it hands out a narrow
//! handle, such as [`Writer`] or [`Membership`], which holds only the parts of the node that it uses. A handle does not
//! keep the node running: the background tasks end when the last `Node` is dropped.

pub mod active_write;
mod admission;
pub mod archive;
pub mod backup;
pub mod changes;
mod checkpoints;
mod components;
mod disk_space;
pub mod extensions;
pub mod handover;
pub mod integrity;
pub mod load;
mod log_space;
pub mod membership;
mod open;
pub mod optimizer;
mod promotion;
pub mod proposal_queue;
mod read_metrics;
mod reader;
mod readiness;
mod rejoin;
mod rewind;
pub mod snapshots;
pub mod status;
mod status_metrics;
pub mod storage;
pub(crate) mod tasks;
pub mod transaction;
mod write_lock;
pub mod write_pause;
pub mod writer;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use apply::KnownKeys;
use metrics::Registry;
use net::{BoxFuture, Channel, Duplex};
use protocol::version::ClusterVersion;
use tokio::sync::watch;

use crate::config::Config;
use crate::environment::Environment;
use crate::error::Error;
use crate::events::EventLog;
use crate::member::{LeaderState, Leadership, Peer};
use crate::node::archive::Archive;
use crate::node::backup::BackupSource;
use crate::node::changes::ChangeCapture;
use crate::node::components::Components;
use crate::node::handover::Handover;
use crate::node::integrity::Integrity;
use crate::node::load::{LoadChecks, Loader};
use crate::node::log_space::LogSpace;
use crate::node::membership::Membership;
use crate::node::open::OpenedNode;
use crate::node::optimizer::Optimizer;
use crate::node::proposal_queue::ProposalQueue;
use crate::node::proposal_queue::proposer::Proposer;
use crate::node::snapshots::Snapshots;
use crate::node::status::{Monitor, NodeStatus};
use crate::node::storage::Storage;
use crate::node::tasks::TaskHandles;
use crate::node::transaction::Transactions;
use crate::node::writer::Writer;
use crate::raft::Consensus;
use crate::state::{NodeState, StopCause};
use crate::supervisor::stop_on_panic;

pub use crate::node::reader::{OutdatedStream, ReadConfirmation, ReadRequest, Reader};
pub use crate::raft::LeaderTerm;
pub use crate::recovery::identity::{is_data_directory, reject_incompatible_dir};

/// A running node. Cloning it is cheap.
///
/// Its methods and the methods of its handles return boxed futures, so that the generic Raft code is compiled once, in
/// this crate, instead of again in every crate that awaits them.
#[derive(Clone)]
pub struct Node {
    inner: Arc<Inner>,
}

struct Inner {
    writer: Writer,
    reader: Reader,
    transactions: Arc<Transactions>,
    membership: Membership,
    handover: Handover,
    loader: Loader,
    archive: Archive,
    integrity: Integrity,
    optimizer: Optimizer,
    change_capture: ChangeCapture,
    storage: Storage,
    monitor: Arc<Monitor>,
    consensus: Consensus,
    state: Arc<NodeState>,
    /// Set during shutdown to close incoming peer streams and to end the background tasks.
    closing: watch::Sender<bool>,
}

/// Startup and shutdown.
impl Node {
    /// Opens the data directory, replays the tail of the log and starts Raft. Does not join a cluster.
    ///
    /// # Errors
    ///
    /// Returns [`DataDirError::Locked`](crate::error::DataDirError::Locked) if another process is using the directory,
    /// and [`DataDirError::Invalid`](crate::error::DataDirError::Invalid) if this node cannot use its contents.
    pub fn open(config: Config, environment: Environment) -> BoxFuture<'static, Result<Self, Error>> {
        Box::pin(async move { Ok(Self::start(open::open_node(config, environment).await?).await) })
    }

    /// Builds the handles, and starts the background tasks.
    async fn start(opened: OpenedNode) -> Self {
        let components = &opened.components;
        let writer = Writer::new(components, opened.initial_settings, &opened.applied);
        let reader = Reader::new(components, writer.clone());
        let storage = Storage::new(components, opened.resources);
        let load_checks = Arc::new(LoadChecks::default());
        let snapshot_at_start = opened.applied.position.unwrap_or_default();
        let pending_extensions = watch::Sender::new(None);
        let monitor = Arc::new(Monitor::new(
            components,
            load_checks.clone(),
            pending_extensions.subscribe(),
            snapshot_at_start,
        ));
        let handover = Handover::new(components);
        let inner = Arc::new(Inner {
            transactions: Arc::new(Transactions::new(components, writer.clone(), reader.clone())),
            loader: Loader::new(
                components,
                writer.clone(),
                storage.log_space.clone(),
                load_checks.clone(),
            ),
            archive: Archive::new(components, writer.clone()),
            integrity: Integrity::new(components, writer.clone(), handover.clone()),
            optimizer: Optimizer {
                reader: reader.clone(),
                writer: writer.clone(),
                runner: components.environment.runner,
            },
            change_capture: ChangeCapture::new(components, writer.clone()),
            membership: Membership::new(components, opened.identity, handover.clone()),
            handover,
            writer,
            reader,
            storage,
            monitor,
            consensus: components.consensus.clone(),
            state: components.state.clone(),
            closing: opened.closing,
        });
        components.consensus.elections.start().await;
        start_proposer(components, inner.storage.log_space.clone());
        let handles = TaskHandles {
            writer: inner.writer.clone(),
            handover: inner.handover.clone(),
            optimizer: inner.optimizer.clone(),
            readiness: inner.monitor.readiness.clone(),
            change_capture: inner.change_capture.clone(),
            log_space: inner.storage.log_space.clone(),
            pending_extensions,
        };
        tasks::start(components, handles).await;
        status_metrics::register(&inner.monitor, &components.databases);
        Self { inner }
    }

    /// Serves an incoming peer stream until it closes. [`Channel::Service`] streams are handled elsewhere.
    pub fn serve_peer_stream(&self, channel: Channel, duplex: Duplex) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut closing = self.inner.closing.subscribe();
            tokio::select! {
                // Check for shutdown first. A node that is shutting down must not respond to any peer, and especially
                // not to a new process that is replacing this node.
                biased;
                _ = closing.wait_for(|closing| *closing) => {}
                () = self.inner.consensus.server.clone().serve(channel, duplex) => {}
            }
        })
    }

    /// Waits until the node stops itself to protect its data, and returns the reason. The process must then exit.
    pub fn wait_stopped(&self) -> BoxFuture<'_, StopCause> {
        Box::pin(async move {
            let mut stopped = self.inner.state.stopped.subscribe();
            // Clone immediately, because holding the borrow would make the future `!Send`.
            let reason = stopped.wait_for(Option::is_some).await.map(|reason| reason.clone());
            match reason {
                Ok(Some(reason)) => reason,
                Ok(None) | Err(_) => std::future::pending().await,
            }
        })
    }

    /// Returns why the node has stopped itself, if it has. A failed fsync in [`Self::shutdown`] counts too.
    pub fn stop_cause(&self) -> Option<StopCause> {
        self.inner.state.stopped.borrow().clone()
    }

    /// Stops Raft, makes the database durable, checkpoints it, closes all files and unlocks the data directory.
    ///
    /// Interrupts a write that is not proposed yet, and waits for the committed entries that are being applied.
    /// In-flight writes either complete or fail with an unknown outcome.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = &self.inner;
            inner.consensus.node.shutdown().await;
            inner.integrity.cancel_verification();
            inner.storage.abort_forks();
            // Close peer streams only after Raft has stopped, so that Raft does not see the closed streams as failures.
            inner.closing.send_replace(true);
            inner.consensus.compaction.outgoing.discard_all();
            inner.consensus.node.store_evidence().await;
            inner.integrity.store_corrupt_pages();
            inner.storage.close().await;
        })
    }
}

/// The handles.
impl Node {
    /// Returns the handle that submits writes and changes the cluster settings.
    pub fn writer(&self) -> &Writer {
        &self.inner.writer
    }

    /// Returns the handle that lists, cancels and expedites unfinished writes.
    pub fn proposal_queue(&self) -> &ProposalQueue {
        self.inner.writer.proposal_queue()
    }

    /// Returns the handle that confirms reads and provides their connections.
    pub fn reader(&self) -> &Reader {
        &self.inner.reader
    }

    /// Returns the handle that runs interactive transactions.
    pub fn transactions(&self) -> &Arc<Transactions> {
        &self.inner.transactions
    }

    /// Returns the handle that reports and changes the cluster's members.
    pub fn membership(&self) -> &Membership {
        &self.inner.membership
    }

    /// Returns the handle that transfers this node's leadership.
    pub fn handover(&self) -> &Handover {
        &self.inner.handover
    }

    /// Returns the handle that refreshes the planner statistics.
    pub fn optimizer(&self) -> &Optimizer {
        &self.inner.optimizer
    }

    /// Returns the handle that imports whole databases.
    pub fn loader(&self) -> &Loader {
        &self.inner.loader
    }

    /// Returns the handle that takes backups of the local database.
    pub fn backups(&self) -> &BackupSource {
        &self.inner.storage.backups
    }

    /// Returns the handle that exports the log for point-in-time recovery.
    pub fn archive(&self) -> &Archive {
        &self.inner.archive
    }

    /// Returns the handle that takes Raft snapshots.
    pub fn snapshots(&self) -> &Snapshots {
        &self.inner.storage.snapshots
    }

    /// Returns the handle that verifies and resyncs the local database.
    pub fn integrity(&self) -> &Integrity {
        &self.inner.integrity
    }

    /// Returns the handle that enables change capture and provides the captured row changes.
    pub fn change_capture(&self) -> &ChangeCapture {
        &self.inner.change_capture
    }

    /// Returns the handle that reports on this node's files and disk space.
    pub fn storage(&self) -> &Storage {
        &self.inner.storage
    }

    /// Gives the tests of `raft` access to the consensus of a running node.
    #[cfg(test)]
    pub(crate) fn raft_node(&self) -> &Arc<crate::raft::RaftNode> {
        &self.inner.consensus.node
    }

    /// Returns the handle that tracks this node's problems and jobs.
    pub fn monitor(&self) -> &Monitor {
        &self.inner.monitor
    }
}

/// The node's role and progress.
impl Node {
    /// Returns this node's name, address and identity.
    pub fn peer(&self) -> &Peer {
        &self.inner.monitor.peer
    }

    /// Returns the leader, if it is known and was recently active.
    pub fn leader(&self) -> Option<Peer> {
        self.inner.consensus.node.leader()
    }

    /// Waits for an active leader. Returns `None` once the state is not one of `waits_during`.
    pub async fn wait_for_leader(&self, waits_during: &[LeaderState]) -> Option<Peer> {
        self.inner.consensus.node.wait_for_leader(waits_during).await
    }

    /// Returns whether a leader was recently active. If so, and no leader is currently known, an election is probably
    /// in progress. Callers should then wait for the election to finish instead of failing.
    pub fn expects_leader(&self) -> bool {
        self.inner.consensus.node.expects_leader()
    }

    /// Returns whether this node has stepped down because it cannot reach a quorum, and has seen no leader since. A
    /// client that can try another node should do so instead of waiting here.
    pub fn has_lost_quorum(&self) -> bool {
        self.inner.consensus.node.has_lost_quorum()
    }

    /// Returns whether this node is the leader and has reached `state`. This is cheap enough to run for every request.
    pub fn is_leader(&self, state: Leadership) -> bool {
        self.inner.consensus.node.is_leader(state)
    }

    /// Returns the current term if this node is the leader and has reached `state`.
    pub fn leader_term(&self, state: Leadership) -> Option<LeaderTerm<'_>> {
        self.inner.consensus.node.require_leadership(state).ok()
    }

    /// Returns this node's current status without blocking.
    pub fn status(&self) -> NodeStatus {
        self.inner.monitor.status()
    }

    /// Returns whether this node knows a leader and has applied everything that it knew to be committed at startup.
    pub fn is_ready(&self) -> bool {
        self.inner.monitor.readiness.is_ready()
    }

    /// Waits until this node is ready, or fails with [`Error::NotReady`] after `timeout`.
    pub fn wait_ready(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if self.is_ready() {
                return Ok(());
            }
            // A timeout is ignored here because readiness is checked again below.
            let _ = tokio::time::timeout(timeout, self.inner.monitor.readiness.wait()).await;
            if self.is_ready() { Ok(()) } else { Err(Error::NotReady) }
        })
    }

    /// Returns this node's applied index.
    pub fn applied(&self) -> u64 {
        *self.inner.state.applied.borrow()
    }

    /// Returns a committed index that is not lower than any entry that a read on this node has seen so far.
    ///
    /// [`Self::applied`] is not enough, because readers see a commit shortly before its index is published there.
    pub fn visible_index_max(&self) -> u64 {
        let received = self.inner.state.received_index.load(Ordering::Acquire);
        received.max(self.applied())
    }

    /// Returns the highest log index that this node knows to be committed, which it may not have applied yet.
    pub fn committed(&self) -> u64 {
        self.inner.consensus.node.commit_index()
    }

    /// Waits until this node has applied the entry at `index`.
    ///
    /// # Errors
    ///
    /// Returns [`Error::ReadTimeout`] if `timeout` expires first, and [`Error::Stopped`] if this node has stopped.
    pub fn wait_applied(&self, index: u64, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.inner.consensus.node.wait_applied(index, timeout).await })
    }

    /// Returns the cluster version as of this node's applied index.
    pub fn cluster_version(&self) -> ClusterVersion {
        self.inner.state.applier.cluster_version()
    }

    /// Returns the range of idempotency keys that this node's database stores.
    pub fn known_keys(&self) -> KnownKeys {
        self.inner.state.applier.known_keys()
    }

    /// Returns the registry of this node's metrics.
    pub fn metrics(&self) -> &Registry {
        &self.inner.monitor.registry
    }

    /// Returns the recent events that this node has observed.
    pub fn events(&self) -> &EventLog {
        &self.inner.state.events
    }
}

/// Starts the task that executes and proposes the commands in the proposal queue.
fn start_proposer(components: &Components, log_space: Arc<LogSpace>) {
    let proposer = Arc::new(Proposer {
        proposal_queue: components.proposal_queue.clone(),
        admission: components.admission.clone(),
        write_lock: components.write_lock.clone(),
        raft_node: components.consensus.node.clone(),
        log: components.log.clone(),
        executor: components.executor.clone(),
        databases: components.databases.clone(),
        disk_space: components.disk_space.clone(),
        log_space,
        state: components.state.clone(),
        health: components.health.clone(),
        config: components.config.clone(),
        environment: components.environment.clone(),
    });
    tokio::spawn(stop_on_panic("write-queue", proposer.run(components.closing.clone())));
}
