//! The parts of a node that has just been opened.

use std::sync::Arc;

use apply::changes::ChangeLog;
use tokio::sync::watch;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::Environment;
use crate::executor::Executor;
use crate::health::ReplicaHealth;
use crate::member::Peer;
use crate::node::admission::Admission;
use crate::node::disk_space::DiskSpace;
use crate::node::proposal_queue::ProposalQueue;
use crate::node::write_lock::WriteLock;
use crate::problems::ProblemList;
use crate::raft::Consensus;
use crate::recovery::directory::DirectoryCheck;
use crate::state::NodeState;

/// The input to the constructors of the handles and the background tasks, each of which clones the parts that it uses.
/// This struct exists only during startup.
pub(super) struct Components {
    pub config: Arc<Config>,
    pub environment: Environment,
    pub peer: Peer,
    pub state: Arc<NodeState>,
    pub health: Arc<ReplicaHealth>,
    pub consensus: Consensus,
    pub executor: Executor,
    pub log: raft_log::Log,
    pub databases: Arc<Databases>,
    pub directory: Arc<DirectoryCheck>,
    pub changes: ChangeLog,
    pub admission: Admission,
    pub disk_space: Arc<DiskSpace>,
    pub proposal_queue: Arc<ProposalQueue>,
    pub write_lock: Arc<WriteLock>,
    pub problems: ProblemList,
    /// The highest index known to be committed at startup.
    pub committed_at_start: u64,
    /// Becomes true during shutdown, after Raft has stopped. The channel closes when the node is dropped.
    pub closing: watch::Receiver<bool>,
}
