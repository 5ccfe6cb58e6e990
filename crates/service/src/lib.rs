//! Executes, queries, loads and backs up for the clients of a node, whatever protocol they speak.
//!
//! Has the parts that all front ends share: routing to the leader, queued writes, limits, metrics of requests. Its
//! results are typed values and streams of rows. It uses no HTTP, no JSON and no sockets.
//!
//! ```text
//!  front end ──► Service ──► route ─┬─ runs on this node ──► sql, read, transfer ──► store
//!                                   └─ runs on the leader ──► Peers ══ network ══► Service of the leader
//! ```
//!
//! Invariants:
//! * Only [`route`] decides whether an operation runs here or on the leader, and whether it is sent again.
//! * Memory depends on the size of chunks and rows, not of results (D12).

pub mod changes;
pub mod counters;
pub mod duration;
mod error;
pub mod operation;
pub mod queue;
pub mod read;
pub mod route;
pub mod session;
pub mod sql;
#[cfg(any(test, debug_assertions))]
pub mod testing;
pub mod transfer;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use command::entry::Settings;
use command::request::{ForwardKey, Key, KeyOrigin};
use store::Node;
use store::member::{Member, Peer};
use store::metrics::Metrics;
use store::node::ContentHash;
use store::node::status::Status;
use store::supervisor::stop_on_panic;
use tokio::sync::mpsc;

use crate::changes::CdcStatus;
use crate::counters::{BackupStatus, Counters, RequestMetrics, Search, count};
use crate::queue::{Item, Queue, QueueSender};
use crate::read::Reads;
use crate::route::{Description, PeerCounters, PeerError, Peers};
use crate::session::Sessions;
use crate::transfer::PastStates;

pub use crate::error::{Error, FailureKind, NOT_APPENDED, OUTCOME_UNKNOWN};
pub use crate::operation::{Answer, Operation, Read, Sql};
pub use crate::read::{Body, Broken, Encoder, Syntax, Unencodable};
pub use crate::transfer::{Boot, Load};
pub use auth::{Access, Credentials, Denied, Identity, Permission, Permissions, network};
pub use command::request::ReadLevel;
pub use sqlite::limits::{HeldMemory, held, read_memory_max};
pub use sqlite::transfer::load::is_database;
pub use sqlite::{StatementDescription, reply_bytes};
pub use store::error::WriteOutcome;

/// The version of this release, as clients and operators see it.
pub const VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// The store's types for its state, for front ends that show them.
pub mod node {
    pub use sqlite::version as sqlite_version;
    pub use store::apply::state_hash::{SOUND, StateHash};
    pub use store::config::Config;
    pub use store::health::DatabaseHealth;
    pub use store::member::Role;
    pub use store::member::{Member, NodeId, Peer};
    pub use store::metrics::{BOUNDS_US, Histogram, LEVELS, Metrics, level_name};
    pub use store::node::ContentHash;
    pub use store::node::status::{KnownKeys, Status};
    pub use store::supervisor::{Panics, panics};
}

/// A node's service; cheap to clone.
#[derive(Clone)]
pub struct Service(pub(crate) Arc<Inner>);

/// Options for running requests.
#[derive(Clone, Debug)]
pub struct Options {
    /// The URL of this node's API that other nodes and redirected clients get.
    pub api_url: String,
    /// Options for flushing queued writes.
    pub queue: queue::Options,
    /// The limits of reads.
    pub reads: read::Limits,
    /// Time without a request after which an open transaction is aborted.
    pub transaction_idle_max: Duration,
    /// Time in SQLite from which statements are logged as slow; zero = none are logged.
    pub slow: Duration,
}

pub(crate) struct Inner {
    pub options: Options,
    pub access: Arc<Access>,
    pub counters: Arc<Counters>,
    pub metrics: RequestMetrics,
    pub reads: Reads,
    pub queue: Queue,
    pub auto_backup: BackupStatus,
    pub cdc: CdcStatus,
    pub past_states: OnceLock<Box<dyn PastStates>>,
    pub sessions: Sessions,
    /// See [`Service::set_restoring`].
    is_restoring: AtomicBool,
    search: Search,
    /// The receiving end of the queue, until the store is open.
    queued: Mutex<Option<mpsc::Receiver<Item>>>,
    backend: OnceLock<Backend>,
}

impl Service {
    /// Creates a service whose store is not open yet: it answers [`FailureKind::NotOpen`], and takes queued writes.
    pub fn new(options: Options) -> Self {
        Self::with_access(options, Arc::new(Access::open()))
    }

    /// Creates a service like [`Self::new`], for the clients that `access` admits.
    pub fn with_access(options: Options, access: Arc<Access>) -> Self {
        let counters = Arc::<Counters>::default();
        let (queue, queued) = Queue::new(options.queue, Arc::clone(&counters));
        Self(Arc::new(Inner {
            metrics: RequestMetrics::default(),
            reads: Reads::new(options.reads),
            queue,
            auto_backup: BackupStatus::default(),
            cdc: CdcStatus::default(),
            past_states: OnceLock::new(),
            sessions: Sessions::default(),
            is_restoring: AtomicBool::new(false),
            search: Search::default(),
            queued: Mutex::new(Some(queued)),
            backend: OnceLock::new(),
            access,
            counters,
            options,
        }))
    }

    /// Connects the service with the open store, and starts to send queued writes. `boot` is a random number, drawn at
    /// each start. Only the first call counts.
    pub fn open(&self, node: Node, peers: Arc<dyn Peers>, boot: u64) {
        let backend = Backend {
            node,
            peers,
            forward_keys: KeySource::new(boot),
            queue_keys: KeySource::new(!boot),
        };
        // A process has one store. A second call is ignored.
        self.0.backend.set(backend).ok();
        let queued = self.0.queued.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(queued) = queued {
            tokio::spawn(stop_on_panic("queued writes", QueueSender::new(self, queued).run()));
        }
    }

    pub(crate) fn backend(&self) -> Result<&Backend, Error> {
        self.0.backend.get().ok_or_else(|| FailureKind::NotOpen.into())
    }

    /// Checks that the store is open.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn check_open(&self) -> Result<(), Error> {
        self.backend().map(drop)
    }

    /// Returns the options for running requests.
    pub fn options(&self) -> &Options {
        &self.0.options
    }

    /// Returns the access control.
    pub fn access(&self) -> &Access {
        &self.0.access
    }

    /// Writes an operation and its result to the audit log, if there is one.
    pub(crate) fn audit<T>(&self, caller: &Caller, action: &str, result: &Result<T, Error>) {
        if let Some(log) = self.access().audit_log() {
            let outcome = result.as_ref().map(drop).map_err(ToString::to_string);
            log.note(caller.identity.name(), caller.client, action, outcome);
        }
    }

    /// Returns the counters of this service.
    pub fn counters(&self) -> &Counters {
        &self.0.counters
    }

    /// Returns the metrics of requests.
    pub fn metrics(&self) -> &RequestMetrics {
        &self.0.metrics
    }

    /// Returns the reads that run on this node, and their limits.
    pub fn reads(&self) -> &Reads {
        &self.0.reads
    }

    /// Returns the queue of writes.
    pub fn queue(&self) -> &Queue {
        &self.0.queue
    }

    /// Returns the state of automatic backups.
    pub fn auto_backup(&self) -> &BackupStatus {
        &self.0.auto_backup
    }

    pub(crate) fn past_states(&self) -> &OnceLock<Box<dyn PastStates>> {
        &self.0.past_states
    }

    /// Sets whether a restored database is about to replace the present one. A leader takes no writes meanwhile, since
    /// they would be lost.
    pub fn set_restoring(&self, is_restoring: bool) {
        self.0.is_restoring.store(is_restoring, Ordering::Release);
    }

    /// Returns whether this node leads, and a database is about to replace its own.
    pub fn is_restoring(&self) -> bool {
        self.0.is_restoring.load(Ordering::Acquire) && self.leads()
    }

    /// Refuses a write that would be lost in a restore.
    ///
    /// # Errors
    ///
    /// [`FailureKind::Busy`]
    pub(crate) fn check_restoring(&self) -> Result<(), Error> {
        if self.is_restoring() {
            return Err(Error::new(
                FailureKind::Busy,
                "the database is being restored from a backup",
            ));
        }
        Ok(())
    }

    /// Returns the settings of the cluster, as far as this node has applied the log. Before the first write, they are
    /// those of this node's flags.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub async fn cluster_settings(&self) -> Result<Settings, Error> {
        let node = &self.backend()?.node;
        Ok(node.cluster_settings().await?.unwrap_or_else(|| node.own_settings()))
    }

    /// Returns whether the leaders of this cluster make automatic backups.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub async fn makes_auto_backups(&self) -> Result<bool, Error> {
        let settings = self.backend()?.node.cluster_settings().await?;
        Ok(settings.is_none_or(|settings| !settings.auto_backups_off))
    }

    /// Returns the state of this node's search for a cluster.
    pub fn search(&self) -> &Search {
        &self.0.search
    }

    /// Returns the full status of this node, without waiting.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn status(&self) -> Result<Status, Error> {
        Ok(self.backend()?.node.status())
    }

    /// Returns the members of the cluster; none before the store is open.
    pub fn members(&self) -> Vec<Member> {
        self.backend().map(|backend| backend.node.members()).unwrap_or_default()
    }

    /// Returns the leader, if one is known.
    pub fn leader(&self) -> Option<Peer> {
        self.backend().ok()?.node.leader()
    }

    /// Returns whether this node leads.
    pub fn leads(&self) -> bool {
        self.backend().is_ok_and(|backend| backend.node.leads())
    }

    /// Returns the metrics of this node's store.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn store_metrics(&self) -> Result<Arc<Metrics>, Error> {
        Ok(Arc::clone(self.backend()?.node.metrics()))
    }

    /// Computes the content hash of this node's database, with the index to which it belongs. Takes as long as reading
    /// the database.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`], and SQLite's errors.
    pub async fn content_hash(&self) -> Result<ContentHash, Error> {
        Ok(self.backend()?.node.content_hash().await?)
    }

    /// Makes this node's applied index durable, and drops the log below it. Returns false if there was nothing to do.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`], and the store's errors.
    pub async fn snapshot(&self, trailing: Option<u64>) -> Result<bool, Error> {
        Ok(self.backend()?.node.snapshot(trailing).await?)
    }

    /// Discards this node's database, and fetches the leader's.
    ///
    /// # Errors
    ///
    /// [`FailureKind::Conflict`] when no other node has a database to send.
    pub fn reseed(&self, caller: &Caller) -> Result<(), Error> {
        let reseeded = match self.backend()?.node.distrust() {
            Ok(()) => Ok(()),
            Err(store::Error::Membership(why)) => Err(Error::new(FailureKind::Conflict, why)),
            Err(error) => Err(error.into()),
        };
        self.audit(caller, "reseed this node", &reseeded);
        reseeded
    }

    /// Tries once more to apply an entry that this node holds.
    ///
    /// # Errors
    ///
    /// [`FailureKind::Conflict`] when it does not hold this entry.
    pub fn retry(&self, caller: &Caller, index: u64) -> Result<(), Error> {
        let retried = self.backend()?.node.retry(index).map_err(Error::from);
        self.audit(caller, &format!("retry entry {index}"), &retried);
        retried
    }

    /// Returns the description of this node that other nodes get.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn describe(&self) -> Result<Description, Error> {
        let status = self.status()?;
        let leader = status.leader.as_ref();
        Ok(Description {
            is_leader: leader.is_some_and(|leader| leader.id == status.peer.id),
            peer: Some((&status.peer).into()),
            api_url: self.0.options.api_url.clone(),
            version: VERSION.to_owned(),
            commit_index: status.committed,
            leader: leader.map(Into::into),
            initialized: self.backend()?.node.is_initialized(),
            quarantine: status.soundness.quarantine.unwrap_or_default(),
            applied_index: status.applied.0,
            members: status.members.iter().map(|member| member.peer.id.0).collect(),
            cluster: status.cluster,
        })
    }

    /// Asks the node at an inter-node address for its description. Needs no connection if that is this node.
    ///
    /// # Errors
    ///
    /// [`PeerError`]
    pub async fn describe_peer(&self, address: &str, timeout: Duration) -> Result<Description, PeerError> {
        let unknown = |error: Error| PeerError::Rejected {
            address: address.to_owned(),
            message: error.to_string(),
        };
        let backend = self.backend().map_err(unknown)?;
        if address == backend.node.peer().address {
            count(&self.0.counters.cluster.num_get_node_api_req_local);
            return self.describe().map_err(unknown);
        }
        backend.peers.describe(address, timeout).await
    }

    /// Returns the counters that concern the other nodes.
    ///
    /// # Errors
    ///
    /// [`FailureKind::NotOpen`]
    pub fn peer_counters(&self) -> Result<PeerCounters, Error> {
        let mut counters = self.backend()?.peers.counters();
        counters.cluster.extend(self.0.counters.cluster.all());
        Ok(counters)
    }

    /// Returns the connections to other nodes: their addresses, and the number of requests on each.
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
    /// Keys of the writes that this node forwards for clients.
    pub forward_keys: KeySource,
    /// Keys of queued writes. They have a source of their own, so that the store remembers them however many writes are
    /// forwarded meanwhile.
    pub queue_keys: KeySource,
}

/// A source of unique idempotency keys.
pub(crate) struct KeySource {
    /// A random number that no other source of this node has, in this process or an earlier one.
    boot: u64,
    sequence: AtomicU64,
}

impl KeySource {
    fn new(boot: u64) -> Self {
        Self {
            boot,
            sequence: AtomicU64::new(0),
        }
    }

    /// Returns a new key for a write of `node`.
    pub fn next(&self, node: &Node) -> Key {
        let key = ForwardKey {
            incarnation: node.peer().id.0,
            boot: self.boot,
            sequence: self.sequence.fetch_add(1, Ordering::Relaxed) + 1,
            // The committed index, not the applied one: a node that is far behind would give its keys a wrong age.
            issued_at: node.committed(),
        };
        Key {
            origin: Some(KeyOrigin::Forward(key)),
        }
    }
}

/// A result, and the node that produced it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Served<T> {
    /// The result.
    pub answer: T,
    /// The inter-node address of the leader that produced it; `None` for this node.
    pub by: Option<String>,
}

impl<T> Served<T> {
    pub(crate) fn try_map<U>(self, map: impl FnOnce(T) -> Result<U, Error>) -> Result<Served<U>, Error> {
        Ok(Served {
            answer: map(self.answer)?,
            by: self.by,
        })
    }
}

/// The caller of an operation, with the time of the request and its time limit. The permissions were determined when
/// the request came.
#[derive(Clone, Debug)]
pub struct Caller {
    /// A client's address; `None` for this node itself and for clients of other nodes.
    pub client: Option<SocketAddr>,
    /// When the request came.
    pub began: Instant,
    /// Maximum time for the operation.
    pub timeout: Duration,
    /// Whether a node that does not lead forwards the operation or redirects the caller.
    pub unless_leader: UnlessLeader,
    /// The caller's permissions, and the credentials that the leader gets to check them.
    pub identity: Identity,
}

/// The treatment of an operation that the leader must run, on a node that does not lead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnlessLeader {
    /// Forwards the operation to the leader.
    Forward,
    /// Tells the caller where the leader is: [`FailureKind::Redirect`].
    Redirect,
}

impl Caller {
    /// Creates the caller for operations of this node itself, and for those of another node's clients.
    pub fn node(timeout: Duration) -> Self {
        Self {
            client: None,
            began: Instant::now(),
            timeout,
            unless_leader: UnlessLeader::Forward,
            identity: Identity::TRUSTED,
        }
    }
}

/// Checks that `caller` has `permission`.
///
/// # Errors
///
/// [`FailureKind::Unauthorized`]
pub fn authorize(caller: &Caller, permission: Permission) -> Result<(), Error> {
    if caller.identity.may(permission) {
        return Ok(());
    }
    Err(Error::new(FailureKind::Unauthorized, Denied::Unauthorized.to_string()))
}
