//! Pauses the clients while a `/db/load` or `/boot` import replaces the database.
//!
//! Importing a backup intentionally discards the writes since that backup, which the checkers would report as lost.
//! Clients therefore pause from before the backup is taken until the outcome of the import is known. Fault injection
//! continues in the meantime.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use apply::BOOT_FILE_HINT;
use store::node::load::LOST_CHUNKS_REASON;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock};
use tokio::time::timeout;

use crate::machine::Machine;
use crate::world::World;

/// How often a waiting client checks whether the fault phase has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// A shared lock that a client holds for the duration of one operation.
pub type ClientPermit = OwnedRwLockReadGuard<()>;

/// An exclusive lock that blocks all clients while the database is being replaced.
pub type ExclusivePermit = OwnedRwLockWriteGuard<()>;

/// Keeps clients from running operations while a `/db/load` or `/boot` import replaces the database.
#[derive(Default)]
pub struct Maintenance {
    lock: Arc<RwLock<()>>,
    /// The index of an entry that was committed after all database replacements so far. A node that has applied this
    /// entry has applied every replacement.
    replaced_before: AtomicU64,
    has_booted: AtomicBool,
}

impl Maintenance {
    /// Records that a `/boot` import has started. The imported file is not replicated through the log. From now on, a
    /// joining node may therefore reach the import's log entry without having the file, and legitimately enter
    /// quarantine.
    pub fn record_boot(&self) {
        self.has_booted.store(true, Ordering::Relaxed);
    }

    /// Checks whether the quarantine `reason` has a legitimate cause on any of `machines`, other than injected page
    /// corruption. Returns the name of the event to count for that cause, or `None` if there is no such
    /// cause. The legitimate causes are:
    ///
    /// * The node reached the log entry of a `/boot` import, but does not have the imported file.
    /// * The node lost a part of the WAL that its database needs.
    /// * The node could not apply an entry, and needs another node's database to get past it.
    /// * The node lost power while a `/db/load` upload was staged.
    pub fn explain_quarantine(&self, machines: &[Machine], reason: &str) -> Option<&'static str> {
        if self.has_booted.load(Ordering::Relaxed) && reason.contains(BOOT_FILE_HINT) {
            return Some("boot entries reached by joining nodes");
        }
        if machines
            .iter()
            .any(|machine| machine.is_expected_corruption_error(reason))
        {
            return Some("databases lost with their WAL");
        }
        if reason.contains("cannot apply entry") {
            return Some("blocked entries resolved by resync");
        }
        let is_torn = reason.contains(LOST_CHUNKS_REASON) && machines.iter().any(Machine::may_have_incomplete_load);
        is_torn.then_some("loads torn by a power loss")
    }
}

impl World {
    /// Waits until a client may run an operation. Returns `None` once the fault phase has ended.
    pub async fn client_permit(&self) -> Option<ClientPermit> {
        while self.is_fault_phase() {
            if let Ok(guard) = timeout(POLL_INTERVAL, self.maintenance.lock.clone().read_owned()).await {
                return self.is_fault_phase().then_some(guard);
            }
        }
        None
    }

    /// Waits until all clients are idle, and blocks them until the permit is dropped. Returns `None` if the wait takes
    /// longer than `quiesce_timeout` or the fault phase has ended. Also returns `None` if any database may be corrupt,
    /// or is about to be corrupted, because loading a backup of that database would spread the problem to
    /// all nodes.
    pub async fn pause_clients(&self, quiesce_timeout: Duration) -> Option<ExclusivePermit> {
        let permit = timeout(quiesce_timeout, self.maintenance.lock.clone().write_owned()).await;
        let is_any_suspect = self.machines.iter().any(|machine| machine.may_become_suspect());
        let permit = permit.ok()?;
        (self.is_fault_phase() && !is_any_suspect).then_some(permit)
    }

    /// Commits one more entry after an attempt to replace the database. Once that entry is committed, an earlier
    /// attempt with an unknown outcome can no longer take effect.
    pub async fn finish_database_replacement(&self) {
        let index = self.write_until_success(vec![crate::world::make_filler_write()]).await;
        self.maintenance.replaced_before.fetch_max(index, Ordering::Relaxed);
    }

    /// Returns whether corruption may be injected now. This requires that no database replacement is in
    /// progress and that every running node has applied all earlier replacements.
    pub fn can_corrupt_database(&self) -> bool {
        let replaced_before = self.maintenance.replaced_before.load(Ordering::Relaxed);
        let mut running = self.machines.iter().filter_map(|machine| machine.running());
        self.maintenance.lock.try_read().is_ok() && running.all(|running| running.node.applied() >= replaced_before)
    }
}
