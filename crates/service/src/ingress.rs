//! The parts of request handling that need no store.
//!
//! A node serves HTTP while it is still opening its store, which can take minutes. During that time, it must already
//! authenticate clients, count requests and accept queued writes. The front end and the [`crate::Service`] therefore
//! share an [`Ingress`], which is created first.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use auth::AccessControl;
use memory::Quota;
use metrics::Registry;

use crate::peers::ReadCount;
use crate::per_user::PerUser;
use crate::queue::{BatchReceiver, QueueOptions, WriteQueue};
use crate::read::{QueryLogOptions, ReadLimits};

/// Configuration of a [`crate::Service`].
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
    /// Which statements are logged.
    pub query_log: QueryLogOptions,
    /// Whether this node takes automatic backups, and therefore serves [`crate::backup_requests`].
    pub takes_auto_backups: bool,
}

/// Lists the read counts in the metrics history, which belongs to the front end.
pub type ReadHistory = Box<dyn Fn() -> Vec<ReadCount> + Send + Sync>;

/// The access control, metrics and write queue of a node. Clones share them.
#[derive(Clone)]
pub struct Ingress {
    /// The limits that apply to requests.
    pub options: ServiceOptions,
    /// Authenticates clients and other nodes.
    pub access: Arc<AccessControl>,
    /// The registry of the node's metrics, which the store must share.
    pub metrics: Registry,
    /// The queued writes.
    pub queue: Arc<WriteQueue>,
    /// Set by the front end, so that other nodes can chart the reads of the whole cluster.
    pub read_history: Arc<OnceLock<ReadHistory>>,
    pub(crate) request_quotas: Arc<PerUser<Quota>>,
}

impl Ingress {
    /// Creates the ingress and the receiving end of its write queue. Queued writes stay in memory until the receiver is
    /// passed to [`crate::flusher::spawn`].
    pub fn new(options: ServiceOptions, access: Arc<AccessControl>, metrics: Registry) -> (Self, BatchReceiver) {
        let (queue, batches) = WriteQueue::new(options.queue, &metrics);
        let ingress = Self {
            options,
            access,
            metrics,
            queue,
            read_history: Arc::default(),
            request_quotas: Arc::default(),
        };
        (ingress, batches)
    }

    /// Returns the quota in [`memory::Share::Requests`] of a [`auth::CallerIdentity::restricted_user`].
    pub fn find_request_quota(&self, restricted_user: Option<&str>) -> Option<Arc<Quota>> {
        restricted_user.map(|user| self.request_quotas.get_or_create(user, Quota::default))
    }
}
