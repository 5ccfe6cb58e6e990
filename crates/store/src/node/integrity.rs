//! An operator's requests to verify and repair the local database.

use std::sync::Arc;
use std::time::Duration;

use net::BoxFuture;
use protocol::entry::{Command, CommandAction, VerifyEntry};
use protocol::fault;
use protocol::request::WriteReply;

use crate::database::Databases;
use crate::environment::Runner;
use crate::error::{Error, MembershipError};
use crate::health::quarantine::QuarantineCause;
use crate::health::{ReplicaHealth, rules};
use crate::member::Leadership;
use crate::node::components::Components;
use crate::node::handover::Handover;
use crate::node::writer::Writer;
use crate::problems::{ProblemKind, ProblemList};
use crate::raft::control::KeepDatabaseCause;
use crate::raft::election::successor::TransferReason;
use crate::raft::{RaftNode, control};

/// Verifies, hashes and resyncs the database.
#[derive(Clone)]
pub struct Integrity {
    raft_node: Arc<RaftNode>,
    health: Arc<ReplicaHealth>,
    databases: Arc<Databases>,
    runner: Runner,
    writer: Writer,
    handover: Handover,
    problems: ProblemList,
    verify_range_bytes: u64,
}

impl Integrity {
    pub(super) fn new(components: &Components, writer: Writer, handover: Handover) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            health: components.health.clone(),
            databases: components.databases.clone(),
            runner: components.environment.runner,
            writer,
            handover,
            problems: components.problems.clone(),
            verify_range_bytes: components.config.verify_range_bytes,
        }
    }

    /// Starts a verification pass, in which every node verifies its database without blocking writes (leader only). If a
    /// pass is running, the new pass starts when it has ended. The reply contains a log index at or after which the new
    /// pass starts.
    ///
    /// The progress and the result appear in [`NodeStatus`](super::status::NodeStatus). The consistency check proposes
    /// the further ranges, and compares the results of the nodes.
    pub fn verify(&self, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            let health = &self.health;
            if !health.verifier.report().wants_range {
                let first_range = VerifyEntry {
                    bytes_max: self.verify_range_bytes,
                    ..VerifyEntry::default()
                };
                let command = Command::new(Some(CommandAction::Verify(first_range)));
                return self.writer.propose(command, timeout).await;
            }
            // Starting over would let frequent requests prevent every pass from completing.
            let reply = self.writer.propose(Command::new(None), timeout).await?;
            health.verifier.queue_pass();
            Ok(reply)
        })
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
            self.health.check_quarantine()?;
            let requests = &self.health.hash_requests;
            requests.hash(&self.databases, self.runner).await
        })
    }

    /// Quarantines this node on an operator's request, so that it resyncs its database from the leader. A leader first
    /// hands over.
    ///
    /// # Errors
    ///
    /// Returns [`MembershipError::Rejected`] unless another node is or becomes the current leader, because this node may
    /// have the only copy of a result.
    pub fn request_resync(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if self.raft_node.other_voters().is_empty() {
                let message = "could not resync this node: no other voter has a usable database".to_owned();
                return Err(Error::Membership(MembershipError::Rejected(message)));
            }
            if !self.health.is_quarantined() {
                self.wait_for_other_leader().await?;
                let generation = self.databases.current().number();
                self.health.quarantine.enter_for(generation, QuarantineCause::Request);
            }
            Ok(())
        })
    }

    /// Waits until another node is the current leader, and hands over if necessary.
    async fn wait_for_other_leader(&self) -> Result<(), Error> {
        let reject = |cause: KeepDatabaseCause| cause.reject("resync this node");
        if self.raft_node.is_leader(Leadership::Active) {
            fault!(LeaderQuarantinesItself, return Ok(()));
            match self
                .handover
                .hand_over_to_up_to_date_voter(TransferReason::Resync)
                .await
            {
                Ok(()) | Err(Error::NotLeader { .. }) => {}
                Err(Error::Membership(MembershipError::NoPeer)) => return Err(reject(KeepDatabaseCause::NoSuccessor)),
                Err(error) => return Err(error),
            }
        }
        let current = control::wait_for_current_leader(&self.raft_node, self.raft_node.id());
        current.await.map_err(reject)
    }

    /// Returns whether a backup that this node takes now may be corrupt, or may differ from another replica.
    pub fn is_backup_suspect(&self) -> bool {
        let is_divergence = |kind, is_due| kind == ProblemKind::ReplicaDiverged && is_due;
        let has_diverged = !self.problems.select(is_divergence).is_empty();
        rules::is_backup_suspect(&self.raft_node.condition(), has_diverged)
    }

    /// Fails with [`Error::Quarantined`] if this node must not serve reads or accept writes.
    pub fn check_quarantine(&self) -> Result<(), Error> {
        self.health.check_quarantine()
    }

    /// Cancels the verification of the current range, which would otherwise delay a shutdown.
    pub(super) fn cancel_verification(&self) {
        self.health.verifier.cancel_range();
    }

    /// Durably records the pages that have failed their checksums since the last round of reports.
    pub(super) fn store_corrupt_pages(&self) {
        self.health.corruption.store_corrupt_pages(&self.databases.current());
    }
}
