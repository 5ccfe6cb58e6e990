//! The [`Service`] handle, and the state that it shares between all requests. Other modules add the operations.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use auth::AccessControl;
use metrics::Registry;
use parking_lot::Mutex;
use protocol::entry::ClusterSettings;
use store::Node;
use store::member::{ClusterMember, Leadership, Peer};
use store::node::active_write::ActiveWrite;
use store::node::status::{DiskBudgetStatus, NodeStatus};

use crate::backup_storage::{BackupCatalog, BackupRequests, LogArchiveReader};
use crate::caller::Caller;
use crate::error::{Error, FailureKind, RouteError};
use crate::forward_keys::KeyGenerator;
use crate::open_transactions::Transactions;
use crate::peers::{NodeDescription, PeerError, Peers};
use crate::queue::{self, BatchReceiver, QueueOptions, WriteQueue};
use crate::read::{ReadLimits, Reads, SlowQueryLog};
use crate::route::ForwardMetrics;
use crate::sql::RequestDurations;
use crate::status::{BackupStatus, CdcStatus, ClusterSearchStatus};

/// The release version reported to clients and operators.
pub const VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// The entry point for client operations on a node. Cheap to clone.
#[derive(Clone)]
pub struct Service(pub(crate) Arc<ServiceInner>);

/// Configuration of a [`Service`].
#[derive(Clone, Debug)]
pub struct ServiceOptions {
    /// This node's API URL, as advertised to other nodes and redirected clients.
    pub api_url: String,
    /// Write queue configuration.
    pub queue: QueueOptions,
    /// Limits on reads.
    pub reads: ReadLimits,
    /// Idle timeout for open transactions.
    pub transaction_idle_timeout: Duration,
    /// Execution time threshold for the slow query log; zero disables the log.
    pub slow_query_threshold: Duration,
}

pub(crate) struct ServiceInner {
    pub options: ServiceOptions,
    pub access: Arc<AccessControl>,
    metrics: Registry,
    pub request_durations: RequestDurations,
    pub forward_metrics: ForwardMetrics,
    pub reads: Arc<Reads>,
    pub queue: Arc<WriteQueue>,
    pub auto_backup: BackupStatus,
    pub cdc: CdcStatus,
    pub log_archive: OnceLock<Box<dyn LogArchiveReader>>,
    pub backup_catalog: OnceLock<Box<dyn BackupCatalog>>,
    pub backup_requests: BackupRequests,
    pub transactions: Arc<Transactions>,
    cluster_search: ClusterSearchStatus,
    /// The commit index at the time of [`Service::finish_restore`].
    restore_index: AtomicU64,
    /// The write queue's receiver. It is moved to the flusher task when the store opens.
    pub batches: Mutex<Option<BatchReceiver>>,
    pub backend: OnceLock<Backend>,
    /// See [`Service::attach_node`].
    pub local_node: OnceLock<Node>,
    pub created_at: SystemTime,
}

impl Service {
    /// Creates a service without a store. Until [`Self::open`] is called, operations fail with
    /// [`FailureKind::NotOpen`], but queued writes are accepted.
    pub fn new(options: ServiceOptions) -> Self {
        Self::with_access(options, Arc::new(AccessControl::disabled()), Registry::default())
    }

    /// Like [`Self::new`], but authenticates clients with `access`, and registers its metrics in `metrics`.
    pub fn with_access(options: ServiceOptions, access: Arc<AccessControl>, metrics: Registry) -> Self {
        let (queue, batches) = WriteQueue::new(options.queue, &metrics);
        let service = Self(Arc::new(ServiceInner {
            request_durations: RequestDurations::register(&metrics),
            forward_metrics: ForwardMetrics::register(&metrics),
            reads: Arc::new(Reads::new(
                options.reads,
                SlowQueryLog {
                    threshold: options.slow_query_threshold,
                },
                &metrics,
            )),
            queue,
            auto_backup: BackupStatus::default(),
            cdc: CdcStatus::default(),
            log_archive: OnceLock::new(),
            backup_catalog: OnceLock::new(),
            backup_requests: BackupRequests::default(),
            transactions: Transactions::new(&metrics),
            cluster_search: ClusterSearchStatus::default(),
            restore_index: AtomicU64::new(0),
            batches: Mutex::new(Some(batches)),
            backend: OnceLock::new(),
            local_node: OnceLock::new(),
            created_at: SystemTime::now(),
            access,
            metrics,
            options,
        }));
        service.register_problem_metric();
        service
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

    /// Returns the registry of this node's metrics.
    pub fn metrics(&self) -> &Registry {
        &self.0.metrics
    }

    /// Returns the reads in progress on this node, and their limits.
    pub fn reads(&self) -> &Reads {
        &self.0.reads
    }

    /// Returns the writes that are waiting or executing on this node. Only the leader has any.
    pub fn active_writes(&self) -> Vec<ActiveWrite> {
        self.backend()
            .map(|backend| backend.node.proposal_queue().active_writes())
            .unwrap_or_default()
    }

    /// Cancels the read or write with this ID. Returns false if it has finished or can no longer be canceled.
    pub fn cancel_query(&self, id: u64) -> bool {
        self.reads().queries.cancel(id)
            || self
                .backend()
                .is_ok_and(|backend| backend.node.proposal_queue().cancel_write(id))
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
            .is_ok_and(|backend| backend.node.writer().check_not_restoring().is_err());
        is_pending && self.is_leader(Leadership::Active)
    }

    /// Records that the restore from backup has completed or is not needed, and accepts writes again.
    pub fn finish_restore(&self) {
        if let Ok(Backend { node, .. }) = self.backend() {
            let index = node.committed().max(node.applied());
            self.0.restore_index.store(index, Ordering::Release);
            node.writer().set_restoring(false);
        }
    }

    /// Returns the cluster settings as of this node's applied index. If the cluster has not stored any settings yet,
    /// returns the settings from this node's command-line flags.
    pub async fn cluster_settings(&self) -> Result<ClusterSettings, Error> {
        let node = &self.backend()?.node;
        Ok(node
            .writer()
            .cluster_settings()
            .await?
            .unwrap_or_else(|| node.writer().initial_settings().clone()))
    }

    /// Returns whether automatic backups are enabled for the cluster.
    pub async fn auto_backups_enabled(&self) -> Result<bool, Error> {
        let settings = self.backend()?.node.writer().cluster_settings().await?;
        Ok(settings.is_none_or(|settings| !settings.auto_backups_off))
    }

    /// Returns this node's progress in finding a cluster to join.
    pub fn cluster_search(&self) -> &ClusterSearchStatus {
        &self.0.cluster_search
    }

    /// See [`store::node::storage::Storage::measure_disk_budget`], which may block.
    pub fn measure_disk_budget(&self) -> Result<DiskBudgetStatus, Error> {
        Ok(self.backend()?.node.storage().measure_disk_budget())
    }

    /// Returns this node's full status. Does not block.
    pub fn status(&self) -> Result<NodeStatus, Error> {
        Ok(self.backend()?.node.status())
    }

    /// Returns the log index that a client should send with a new idempotency key, or 0 if the store is not open.
    pub fn fresh_key_since(&self) -> u64 {
        self.backend().map_or(0, |backend| backend.node.applied())
    }

    /// Returns whether idempotency keys that were stored after the log index `since_index` may have been evicted.
    pub fn may_have_evicted_keys_since(&self, since_index: u64) -> bool {
        self.backend()
            .is_ok_and(|backend| since_index < backend.node.known_keys().since_index)
    }

    /// Returns the cluster members, or an empty list if the store is not open.
    pub fn members(&self) -> Vec<ClusterMember> {
        self.backend()
            .map(|backend| backend.node.membership().members())
            .unwrap_or_default()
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
            .map_or(usize::MAX, |backend| backend.node.proposal_queue().command_bytes_max());
        command_bytes_max.min(queue::BODY_BYTES_MAX)
    }

    /// Returns [`Node::is_leader`], or false if the store is not open.
    pub fn is_leader(&self, state: Leadership) -> bool {
        self.leader_term(state).is_some()
    }

    /// Returns [`Node::leader_term`], or `None` if the store is not open.
    pub fn leader_term(&self, state: Leadership) -> Option<u64> {
        self.backend().ok()?.node.leader_term(state)
    }

    /// Computes the content hash of the local database, along with the applied index that it reflects. This reads the
    /// whole database.
    pub async fn compute_content_hash(&self) -> Result<sqlite::SnapshotHash, Error> {
        Ok(self.backend()?.node.integrity().content_hash().await?)
    }

    /// Takes a Raft snapshot: makes all applied entries durable in SQLite, and compacts the log. If `trailing` is
    /// `Some(n)`, the log keeps `n` trailing entries instead of the configured number. Returns false if there was no
    /// need to take a snapshot.
    pub async fn take_snapshot(&self, trailing: Option<u64>) -> Result<bool, Error> {
        Ok(self.backend()?.node.snapshots().take(trailing).await?)
    }

    /// Starts a resync, in which this node discards its database and downloads a fresh copy from the leader.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Conflict`] if no other node can provide a database.
    pub fn resync(&self, caller: &Caller) -> Result<(), Error> {
        let result = match self.backend()?.node.integrity().request_resync() {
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
            initialized: self.backend()?.node.membership().is_initialized(),
            quarantine: status.health.quarantine.unwrap_or_default(),
            applied_index: status.applied.index,
            members: status.members.iter().map(|member| member.peer.id.0).collect(),
            cluster: status.cluster_id,
            restore_index: match self.backend()?.node.writer().check_not_restoring() {
                Ok(()) => self.0.restore_index.load(Ordering::Acquire),
                Err(_) => u64::MAX,
            },
            ..NodeDescription::default()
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
            return self.describe().map_err(to_peer_error);
        }
        backend.peers.describe(address, timeout).await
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

impl Backend {
    /// Returns this node if it is an active leader.
    pub fn require_leader(&self) -> Result<&Node, RouteError> {
        if self.node.is_leader(Leadership::Active) {
            Ok(&self.node)
        } else {
            Err(RouteError::NotLeader(self.node.leader()))
        }
    }
}
