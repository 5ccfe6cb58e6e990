//! Runs client writes, queries, loads and backups, independently of the client's protocol.
//!
//! This crate contains what all front ends (the implementations of client protocols, such as the HTTP API) share:
//! routing to the leader, queued writes, limits and request metrics. It returns typed values and row streams, and does
//! not depend on HTTP, JSON or sockets.
//!
//! ```text
//!  front end ──► Session ──► Service ──► route ─┬─ runs on this node ──► sql, read, transaction ──► store
//!                                               └─ runs on the leader ──► Peers ══ network ══► the leader's Service
//! ```
//!
//! Invariants:
//!
//! * Only [`route`] decides whether an operation runs locally or on the leader, and whether it is retried after a
//!   leader change. Queued writes and load chunks add their own retry loops on top of it.
//! * Only `outcome` decides whether a write took effect after an attempt with an unknown outcome (invariant D9).
//! * Memory use depends on chunk and row sizes, not on result size (invariant D12).

pub mod activity;
pub mod changes;
pub mod counters;
mod dry_run;
mod error;
mod forward_keys;
pub mod operation;
mod outcome;
pub mod queue;
pub mod read;
pub mod recovery;
pub mod route;
pub mod session;
pub mod sql;
#[cfg(any(test, debug_assertions))]
pub mod testing;
pub mod transaction;
pub mod transfer;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use protocol::entry::ClusterSettings;
use store::Node;
use store::member::{ClusterMember, Peer};
use store::metrics::StoreMetrics;
use store::node::status::NodeStatus;
use store::supervisor::stop_on_panic;
use tokio::sync::mpsc;

use crate::changes::CdcStatus;
use crate::counters::{BackupStatus, ClusterSearchStatus, RequestMetrics, ServiceCounters, increment};
use crate::forward_keys::KeyGenerator;
use crate::queue::{QueueFlusher, QueuedRequest, WriteQueue};
use crate::read::Reads;
use crate::recovery::{BackupCatalog, BackupRequests};
use crate::route::{NodeDescription, PeerCounters, PeerError, Peers};
use crate::transaction::Transactions;
use crate::transfer::LogArchiveReader;

pub use crate::error::{Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN};
pub use crate::operation::{Operation, OperationResponse, ReadConsistency, SqlRequest};
pub use crate::read::{EncodeError, ResponseBody, ResultEncoder, SyntaxCheck, TruncatedBody};
pub use crate::transfer::{BootUpload, LoadUpload};
pub use auth::{
    AccessControl, AccessDenied, Authorization, CallerIdentity, Credentials, Permission, Permissions, Ticket,
    client_network,
};
pub use protocol::request::ReadLevel;
pub use sqlite::reply_bytes;
pub use sqlite::transfer::load::is_database;
pub use store::error::WriteOutcome;

/// The release version reported to clients and operators.
pub const VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// Re-exports the store's status types for front ends.
pub mod node {
    pub use sqlite::version as sqlite_version;
    pub use store::apply::state_hash::{INTACT, StateHash};
    pub use store::config::Config;
    pub use store::health::DatabaseHealth;
    pub use store::health::verification::ProgressEstimate;
    pub use store::member::Role;
    pub use store::member::{ClusterMember, NodeId, Peer};
    pub use store::metrics::jobs::JobStatus;
    pub use store::metrics::{BUCKET_BOUNDS_US, LatencyHistogram, READ_LEVELS, StoreMetrics, level_name};
    pub use store::node::status::{KnownKeys, NodeStatus};
    pub use store::node::write_queue::ActiveWrite;
    pub use store::supervisor::{PanicCounts, panic_counts};
}

/// The entry point for client operations on a node. Cheap to clone.
#[derive(Clone)]
pub struct Service(pub(crate) Arc<ServiceInner>);

/// Configuration of a [`Service`].
#[derive(Clone, Debug)]
pub struct ServiceOptions {
    /// This node's API URL, as advertised to other nodes and redirected clients.
    pub api_url: String,
    /// Write queue configuration.
    pub queue: queue::QueueOptions,
    /// Limits on reads.
    pub reads: read::ReadLimits,
    /// Idle timeout for open transactions.
    pub transaction_idle_timeout: Duration,
    /// Execution time threshold for the slow query log; zero disables the log.
    pub slow_query_threshold: Duration,
}

pub(crate) struct ServiceInner {
    pub options: ServiceOptions,
    pub access: Arc<AccessControl>,
    pub counters: Arc<ServiceCounters>,
    /// Request latency histograms.
    pub metrics: RequestMetrics,
    pub reads: Reads,
    pub queue: WriteQueue,
    pub auto_backup: BackupStatus,
    pub cdc: CdcStatus,
    pub log_archive: OnceLock<Box<dyn LogArchiveReader>>,
    backup_catalog: OnceLock<Box<dyn BackupCatalog>>,
    backup_requests: BackupRequests,
    pub transactions: Transactions,
    cluster_search: ClusterSearchStatus,
    /// The commit index at the time of [`Service::finish_restore`].
    restore_index: AtomicU64,
    /// The write queue's receiver. It is moved to the flusher task when the store opens.
    queue_rx: Mutex<Option<mpsc::Receiver<QueuedRequest>>>,
    backend: OnceLock<Backend>,
}

impl Service {
    /// Creates a service without a store. Until [`Self::open`] is called, operations fail with
    /// [`FailureKind::NotOpen`], but queued writes are accepted.
    pub fn new(options: ServiceOptions) -> Self {
        Self::with_access(options, Arc::new(AccessControl::disabled()))
    }

    /// Like [`Self::new`], but authenticates clients with `access`.
    pub fn with_access(options: ServiceOptions, access: Arc<AccessControl>) -> Self {
        let counters = Arc::<ServiceCounters>::default();
        let (queue, queue_rx) = WriteQueue::new(options.queue, Arc::clone(&counters));
        Self(Arc::new(ServiceInner {
            metrics: RequestMetrics::default(),
            reads: Reads::new(options.reads),
            queue,
            auto_backup: BackupStatus::default(),
            cdc: CdcStatus::default(),
            log_archive: OnceLock::new(),
            backup_catalog: OnceLock::new(),
            backup_requests: BackupRequests::default(),
            transactions: Transactions::default(),
            cluster_search: ClusterSearchStatus::default(),
            restore_index: AtomicU64::new(0),
            queue_rx: Mutex::new(Some(queue_rx)),
            backend: OnceLock::new(),
            access,
            counters,
            options,
        }))
    }

    /// Provides the service with its store, `node`, once the store is open, and starts flushing queued writes. Later
    /// calls are ignored.
    ///
    /// `boot_id` must be a random number that is generated each time the process starts (it is unrelated to `/boot`).
    /// The number keeps this process's idempotency keys distinct from the keys used before a restart.
    pub fn open(&self, node: Node, peers: Arc<dyn Peers>, boot_id: u64) {
        let backend = Backend {
            node,
            peers,
            forward_keys: KeyGenerator::new(boot_id),
            queue_keys: KeyGenerator::new(!boot_id),
        };
        // A process has only one store, so ignore a second call.
        self.0.backend.set(backend).ok();
        let queue_rx = self.0.queue_rx.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(queue_rx) = queue_rx {
            tokio::spawn(stop_on_panic("queued writes", QueueFlusher::new(self, queue_rx).run()));
        }
    }

    pub(crate) fn backend(&self) -> Result<&Backend, Error> {
        self.0.backend.get().ok_or_else(|| FailureKind::NotOpen.into())
    }

    /// Fails with [`FailureKind::NotOpen`] unless the store is open.
    pub fn check_open(&self) -> Result<(), Error> {
        self.backend().map(drop)
    }

    /// Returns the service's configuration.
    pub fn options(&self) -> &ServiceOptions {
        &self.0.options
    }

    /// Returns the access control configuration.
    pub fn access(&self) -> &AccessControl {
        &self.0.access
    }

    /// Writes an operation and its result to the audit log, if audit logging is enabled.
    pub(crate) fn audit<T>(&self, caller: &Caller, action: &str, result: &Result<T, Error>) {
        if let Some(log) = self.access().audit_log() {
            let outcome = result.as_ref().map(drop).map_err(ToString::to_string);
            log.log_action(caller.identity.name(), caller.client, action, outcome);
        }
    }

    /// Returns the counters of this service.
    pub fn counters(&self) -> &ServiceCounters {
        &self.0.counters
    }

    /// Returns the request latency metrics.
    pub fn metrics(&self) -> &RequestMetrics {
        &self.0.metrics
    }

    /// Returns the reads in progress on this node, and their limits.
    pub fn reads(&self) -> &Reads {
        &self.0.reads
    }

    /// Returns the writes that are waiting or executing on this node. Only the leader has any.
    pub fn active_writes(&self) -> Vec<node::ActiveWrite> {
        self.backend()
            .map(|backend| backend.node.active_writes())
            .unwrap_or_default()
    }

    /// Cancels the read or write with this ID. Returns false if it has finished or can no longer be canceled.
    pub fn cancel_query(&self, id: u64) -> bool {
        self.reads().queries.cancel(id) || self.backend().is_ok_and(|backend| backend.node.cancel_write(id))
    }

    /// Returns the write queue.
    pub fn queue(&self) -> &WriteQueue {
        &self.0.queue
    }

    /// Returns the state of automatic backups.
    pub fn auto_backup(&self) -> &BackupStatus {
        &self.0.auto_backup
    }

    pub(crate) fn log_archive(&self) -> &OnceLock<Box<dyn LogArchiveReader>> {
        &self.0.log_archive
    }

    /// Returns whether this node is the leader and a restore from backup is about to replace its database.
    pub fn is_restoring(&self) -> bool {
        let is_pending = self
            .backend()
            .is_ok_and(|backend| backend.node.check_not_restoring().is_err());
        is_pending && self.is_leader()
    }

    /// Records that the restore from backup has completed or is not needed, and accepts writes again.
    pub fn finish_restore(&self) {
        if let Ok(Backend { node, .. }) = self.backend() {
            let index = node.committed().max(node.applied());
            self.0.restore_index.store(index, Ordering::Release);
            node.set_restoring(false);
        }
    }

    /// Returns the cluster settings as of this node's applied index. If the cluster has not stored any settings yet,
    /// returns the settings from this node's command-line flags.
    pub async fn cluster_settings(&self) -> Result<ClusterSettings, Error> {
        let node = &self.backend()?.node;
        Ok(node
            .cluster_settings()
            .await?
            .unwrap_or_else(|| node.initial_settings()))
    }

    /// Returns whether automatic backups are enabled for the cluster.
    pub async fn auto_backups_enabled(&self) -> Result<bool, Error> {
        let settings = self.backend()?.node.cluster_settings().await?;
        Ok(settings.is_none_or(|settings| !settings.auto_backups_off))
    }

    /// Returns this node's progress in finding a cluster to join.
    pub fn cluster_search(&self) -> &ClusterSearchStatus {
        &self.0.cluster_search
    }

    /// Returns this node's full status. Does not block.
    pub fn status(&self) -> Result<NodeStatus, Error> {
        Ok(self.backend()?.node.status())
    }

    /// Returns the cluster members, or an empty list if the store is not open.
    pub fn members(&self) -> Vec<ClusterMember> {
        self.backend().map(|backend| backend.node.members()).unwrap_or_default()
    }

    /// Returns the leader, if one is known.
    pub fn leader(&self) -> Option<Peer> {
        self.backend().ok()?.node.leader()
    }

    /// Returns the maximum size of a queued write in bytes. A queued write is acknowledged before it is proposed, so it
    /// must fit within the size limit of every voter that could become the leader.
    pub fn queued_write_bytes_max(&self) -> usize {
        let command_bytes_max = self
            .backend()
            .map_or(usize::MAX, |backend| backend.node.command_bytes_max());
        command_bytes_max.min(queue::BODY_BYTES_MAX)
    }

    /// Returns whether this node is the leader.
    pub fn is_leader(&self) -> bool {
        self.backend().is_ok_and(|backend| backend.node.is_active_leader())
    }

    /// Returns the store's metrics.
    pub fn store_metrics(&self) -> Result<Arc<StoreMetrics>, Error> {
        Ok(Arc::clone(self.backend()?.node.metrics()))
    }

    /// Computes the content hash of the local database, along with the applied index that it reflects. This reads the
    /// whole database.
    pub async fn compute_content_hash(&self) -> Result<sqlite::SnapshotHash, Error> {
        Ok(self.backend()?.node.content_hash().await?)
    }

    /// Takes a Raft snapshot: makes all applied entries durable in SQLite, and compacts the log. If `trailing` is
    /// `Some(n)`, the log keeps `n` trailing entries instead of the configured number. Returns false if there was no
    /// need to take a snapshot.
    pub async fn take_snapshot(&self, trailing: Option<u64>) -> Result<bool, Error> {
        Ok(self.backend()?.node.take_snapshot(trailing).await?)
    }

    /// Starts a resync, in which this node discards its database and downloads a fresh copy from the leader.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Conflict`] if no other node can provide a database.
    pub fn resync(&self, caller: &Caller) -> Result<(), Error> {
        let result = match self.backend()?.node.request_resync() {
            Ok(()) => Ok(()),
            Err(store::Error::Membership(reason)) => Err(Error::new(FailureKind::Conflict, reason)),
            Err(error) => Err(error.into()),
        };
        self.audit(caller, "resync this node", &result);
        result
    }

    /// Returns the status that this node reports to other nodes, including its API URL, version and log indexes.
    pub fn describe(&self) -> Result<NodeDescription, Error> {
        let status = self.status()?;
        let leader = status.leader.as_ref();
        Ok(NodeDescription {
            is_leader: leader.is_some_and(|leader| leader.id == status.peer.id),
            peer: Some((&status.peer).into()),
            api_url: self.0.options.api_url.clone(),
            version: VERSION.to_owned(),
            commit_index: status.committed,
            leader: leader.map(Into::into),
            initialized: self.backend()?.node.is_initialized(),
            quarantine: status.health.quarantine.unwrap_or_default(),
            applied_index: status.applied.0,
            members: status.members.iter().map(|member| member.peer.id.0).collect(),
            cluster: status.cluster_id,
            stalls: status.stalls.iter().map(Into::into).collect(),
            restore_index: match self.backend()?.node.check_not_restoring() {
                Ok(()) => self.0.restore_index.load(Ordering::Acquire),
                Err(_) => u64::MAX,
            },
        })
    }

    /// Fetches the description of the node at an inter-node address. If `address` is this node's own address, no
    /// network request is made.
    pub async fn describe_peer(&self, address: &str, timeout: Duration) -> Result<NodeDescription, PeerError> {
        let to_peer_error = |error: Error| PeerError::Rejected {
            address: address.to_owned(),
            message: error.to_string(),
        };
        let backend = self.backend().map_err(to_peer_error)?;
        if address == backend.node.peer().address {
            increment(&self.0.counters.cluster.num_get_node_api_req_local);
            return self.describe().map_err(to_peer_error);
        }
        backend.peers.describe(address, timeout).await
    }

    /// Returns the counters for inter-node requests.
    pub fn peer_counters(&self) -> Result<PeerCounters, Error> {
        let mut counters = self.backend()?.peers.counters();
        counters.cluster.extend(self.0.counters.cluster.all());
        Ok(counters)
    }

    /// Returns the peer's address and the number of pending requests for each open connection to another node.
    pub fn connections(&self) -> Vec<(String, usize)> {
        self.backend()
            .map(|backend| backend.peers.connections())
            .unwrap_or_default()
    }
}

/// The parts of a service that exist once the store is open.
pub(crate) struct Backend {
    pub node: Node,
    pub peers: Arc<dyn Peers>,
    /// Generates the idempotency keys for writes that this node forwards to the leader.
    pub forward_keys: KeyGenerator,
    /// Generates the idempotency keys for queued writes. The store remembers only the most recent keys from each
    /// generator. Using a separate generator therefore keeps a burst of forwarded writes from evicting the key of a
    /// queued batch.
    pub queue_keys: KeyGenerator,
}

/// A result, and the node that produced it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Served<T> {
    /// The operation's result.
    pub response: T,
    /// The inter-node address of the node that served the request; `None` for this node.
    pub served_by: Option<String>,
}

impl<T> Served<T> {
    pub(crate) fn try_map<U>(self, map: impl FnOnce(T) -> Result<U, Error>) -> Result<Served<U>, Error> {
        Ok(Served {
            response: map(self.response)?,
            served_by: self.served_by,
        })
    }
}

/// The context of a request: its client, start time, timeout and permissions. The permissions are resolved when the
/// request arrives.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The client's address; `None` for internal operations and for requests forwarded by another node.
    pub client: Option<SocketAddr>,
    /// When the request arrived.
    pub started_at: Instant,
    /// Timeout for the operation. The time that a write spends executing on the leader does not count.
    pub timeout: Duration,
    /// What to do if the operation needs the leader and this node is not the leader.
    pub non_leader_policy: NonLeaderPolicy,
    /// The caller's permissions, and the credentials that are forwarded so that the leader can verify them.
    pub identity: CallerIdentity,
}

/// How a node that is not the leader handles an operation that must run on the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NonLeaderPolicy {
    /// Forwards the operation to the leader.
    Forward,
    /// Like [`Self::Forward`], but does not resend SQL that got no response. The caller does that itself, and must be
    /// able to count the attempts, because the SQL may be what crashed the leader.
    ForwardWithoutResend,
    /// Returns the leader's URL to the caller in a [`FailureKind::Redirect`] error.
    Redirect,
}

impl Caller {
    /// Returns a number that identifies the client by its user name and IP address. The leader uses this number to
    /// schedule the writes of different clients round-robin.
    pub(crate) fn client_id(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.identity.name(), self.client.map(|client| client.ip())).hash(&mut hasher);
        hasher.finish()
    }

    /// Creates a caller with all permissions and no client address. Used for operations that the node starts itself,
    /// and as the template for requests forwarded by another node.
    pub fn internal(timeout: Duration) -> Self {
        Self {
            client: None,
            started_at: Instant::now(),
            timeout,
            non_leader_policy: NonLeaderPolicy::Forward,
            identity: CallerIdentity::TRUSTED,
        }
    }
}

/// Fails with [`FailureKind::Unauthorized`] unless `caller` has `permission`.
pub fn authorize(caller: &Caller, permission: Permission) -> Result<(), Error> {
    let required = caller.identity.require(permission);
    required.map_err(|denied| Error::new(FailureKind::Unauthorized, denied.to_string()))
}
