//! An operator's requests to verify and repair the local database.

use std::sync::Arc;
use std::time::Duration;

use net::BoxFuture;
use protocol::entry::{Command, CommandAction, VerifyEntry};
use protocol::request::WriteReply;

use crate::database::Databases;
use crate::environment::Runner;
use crate::error::{Error, MembershipError};
use crate::health::{REQUESTED_RESYNC_REASON, ReplicaHealth};
use crate::node::components::Components;
use crate::node::writer::Writer;
use crate::raft::{RaftNode, control};

/// Verifies, hashes and resyncs the database.
#[derive(Clone)]
pub struct Integrity {
    raft_node: Arc<RaftNode>,
    health: Arc<ReplicaHealth>,
    databases: Arc<Databases>,
    runner: Runner,
    writer: Writer,
    verify_range_bytes: u64,
}

impl Integrity {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            health: components.health.clone(),
            databases: components.databases.clone(),
            runner: components.environment.runner,
            writer,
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

    /// Quarantines this node on an operator's request, so that it resyncs its database from the leader.
    ///
    /// # Errors
    ///
    /// Returns [`MembershipError::Rejected`] if there is no other voter outside quarantine to resync from, or if this
    /// node may have the only copy of the result of an entry.
    pub fn request_resync(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let health = &self.health;
            let reject = |cause: &str| {
                let message = format!("could not resync this node: {cause}");
                Err(Error::Membership(MembershipError::Rejected(message)))
            };
            let others = self.raft_node.other_voters();
            if others.iter().all(|voter| health.peers().is_quarantined(voter.id)) {
                return reject("no other voter has a usable database");
            }
            // A leader must not execute another write between the check and the quarantine.
            let _executing = self.raft_node.execution_lock.lock().await;
            if let Some(index) = control::find_only_copy_on(&self.raft_node, self.raft_node.id()).await {
                return reject(&format!(
                    "no other reachable voter has the result of entry {index}; wait until one has caught up"
                ));
            }
            let generation = self.databases.current().number();
            health.quarantine.enter(generation, REQUESTED_RESYNC_REASON);
            Ok(())
        })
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
