//! The [`Service`] handle, and the parts that it combines. Other modules add the operations.

use std::sync::Arc;
use std::time::Duration;

use auth::{AccessControl, Permission};
use store::Node;
use store::member::Leadership;
use tokio::sync::{Mutex, Notify, Semaphore};

use crate::activity::ActivityMonitor;
use crate::backup_requests::BackupRequests;
use crate::caller::Caller;
use crate::directory::NodeDirectory;
use crate::error::RouteError;
use crate::executor::SqlExecutor;
use crate::forward_keys::KeyGenerator;
use crate::forwarder::Forwarder;
use crate::ingress::Ingress;
use crate::open_transactions::Transactions;
use crate::peers::Peers;
use crate::queue::WriteQueue;
use crate::read::Reads;
use crate::revocation::PermissionWatch;

/// The entry point for client operations on a node whose store is open. Cheap to clone.
#[derive(Clone)]
pub struct Service(pub(crate) Arc<ServiceInner>);

pub(crate) struct ServiceInner {
    node: Node,
    pub ingress: Ingress,
    pub forwarder: Forwarder,
    pub executor: SqlExecutor,
    reads: Arc<Reads>,
    pub transactions: Arc<Transactions>,
    /// Generates the idempotency keys for queued writes. The store remembers only the most recent keys from each
    /// generator. Using a separate generator therefore keeps a burst of forwarded writes from evicting the key of a
    /// queued batch.
    pub queue_keys: KeyGenerator,
    directory: NodeDirectory,
    activity: ActivityMonitor,
    backup_requests: BackupRequests,
    /// Each running request of another node holds one permit.
    pub forwarded_permits: Semaphore,
    /// Held while this node, as the leader, pauses or resumes writes.
    pub write_mode_lock: Mutex<()>,
    /// Cancels the pauses that have not finished.
    pub resume_requested: Notify,
}

/// More than the number of forwarded requests that can run concurrently.
const FORWARDED_PERMITS: u32 = 1 << 24;

impl Service {
    /// Creates the service of `node`, which reaches the other nodes through `peers`.
    ///
    /// `boot_id` must be a random number that is generated each time the process starts (it is unrelated to `/boot`).
    /// The number keeps this process's idempotency keys distinct from the keys used before a restart.
    pub fn new(ingress: Ingress, node: Node, peers: Arc<dyn Peers>, boot_id: u64) -> Self {
        let options = &ingress.options;
        let quotas = Arc::clone(&ingress.request_quotas);
        let reads = Arc::new(Reads::new(options.reads, options.query_log, quotas, node.metrics()));
        let access = Arc::clone(&ingress.access);
        Self(Arc::new(ServiceInner {
            forwarded_permits: Semaphore::new(FORWARDED_PERMITS as usize),
            transactions: Transactions::new(
                node.clone(),
                Arc::clone(&access),
                reads.query_log.clone(),
                options.transaction_idle_timeout,
            ),
            executor: SqlExecutor::new(node.clone(), Arc::clone(&reads), Arc::clone(&access)),
            directory: NodeDirectory::new(node.clone(), Arc::clone(&peers), options.api_url.clone()),
            activity: ActivityMonitor::new(node.clone(), Arc::clone(&peers), Arc::clone(&reads), ingress.clone()),
            forwarder: Forwarder::new(node.clone(), peers, KeyGenerator::new(boot_id)),
            queue_keys: KeyGenerator::new(!boot_id),
            backup_requests: BackupRequests::default(),
            write_mode_lock: Mutex::default(),
            resume_requested: Notify::new(),
            reads,
            ingress,
            node,
        }))
    }

    /// Rejects further requests from other nodes as if this node were not the leader, and waits up to `timeout` for the
    /// running requests.
    pub async fn drain_forwarded(&self, timeout: Duration) {
        let permits = &self.0.forwarded_permits;
        let _all = tokio::time::timeout(timeout, permits.acquire_many(FORWARDED_PERMITS)).await;
        permits.close();
    }

    /// Returns this node's store.
    pub fn node(&self) -> &Node {
        &self.0.node
    }

    /// Returns this node's store if the node is an active leader.
    pub(crate) fn require_leader(&self) -> Result<&Node, RouteError> {
        let node = self.node();
        if node.is_leader(Leadership::Active) {
            Ok(node)
        } else {
            Err(RouteError::NotLeader(node.leader()))
        }
    }

    /// Returns the access control configuration.
    pub fn access(&self) -> &AccessControl {
        &self.0.ingress.access
    }

    /// Returns the parts of request handling that need no store.
    pub fn ingress(&self) -> &Ingress {
        &self.0.ingress
    }

    /// Returns a watch that notices when `caller` loses `permission`.
    pub fn watch_permission<'c>(&'c self, caller: &'c Caller, permission: Permission) -> PermissionWatch<'c> {
        PermissionWatch::new(&self.0.ingress.access, caller, permission)
    }

    /// Returns the write queue.
    pub fn queue(&self) -> &WriteQueue {
        &self.0.ingress.queue
    }

    /// Returns the reads in progress on this node, and their limits.
    pub fn reads(&self) -> &Reads {
        &self.0.reads
    }

    /// Returns this node's transactions.
    pub fn transactions(&self) -> &Transactions {
        &self.0.transactions
    }

    /// Returns the directory that describes this node and the other nodes.
    pub fn directory(&self) -> &NodeDirectory {
        &self.0.directory
    }

    /// Returns the monitor of running queries, statistics, events and problems.
    pub fn activity(&self) -> &ActivityMonitor {
        &self.0.activity
    }

    /// Returns the requests for an automatic backup that wait for this node's uploader.
    pub fn backup_requests(&self) -> &BackupRequests {
        &self.0.backup_requests
    }
}
