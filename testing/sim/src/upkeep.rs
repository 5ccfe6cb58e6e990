//! Pauses the clients while the database of a cluster is replaced.
//!
//! What is written between the copy of a database and its return is gone by the will of whoever did it. So that no
//! checker need know, nobody asks for anything meanwhile, and who replaces it goes on until it is certain whether it is
//! replaced. Faults ask nobody.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use store::apply::ONLY_THE_BOOTED;
use store::node::load::TORN;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock};
use tokio::time::timeout;

use crate::machine::Machine;
use crate::world::World;

/// Interval at which waiting tasks check whether there is still something to wait for.
const LOOK: Duration = Duration::from_millis(300);

/// Held by a client while it does one thing.
pub type AtWork = OwnedRwLockReadGuard<()>;

/// Held by whoever replaces the database.
pub type Alone = OwnedRwLockWriteGuard<()>;

/// See above.
#[derive(Default)]
pub struct Upkeep {
    floor: Arc<RwLock<()>>,
    /// All replacements so far came before this index.
    replaced_by: AtomicU64,
    has_booted: AtomicBool,
}

impl Upkeep {
    /// A boot begins: from now on whoever joins may meet its entry, whose file it cannot have.
    pub fn note_boot(&self) {
        self.has_booted.store(true, Ordering::Relaxed);
    }

    /// Returns the event that explains why a node on one of `machines` is in quarantine for `reason`, although its
    /// database was never wrong. Either the node met the entry of a boot before the entry was purged, or it lost power
    /// in the middle of a load, or it lost a part of the WAL that the database needs, or it held an entry until it got
    /// another node's database.
    pub fn excuse(&self, machines: &[Machine], reason: &str) -> Option<&'static str> {
        if self.has_booted.load(Ordering::Relaxed) && reason.contains(ONLY_THE_BOOTED) {
            return Some("boots met by joiners");
        }
        if machines.iter().any(|machine| machine.tells_of_rot(reason)) {
            return Some("databases lost with their WAL");
        }
        if reason.contains("cannot apply entry") {
            return Some("held entries ended by another's database");
        }
        let is_torn = reason.contains(TORN) && machines.iter().any(Machine::may_have_torn_load);
        is_torn.then_some("loads torn by a power loss")
    }
}

impl World {
    /// Waits until a client may do something; `None` when the chaos is over.
    pub async fn at_work(&self) -> Option<AtWork> {
        while self.is_chaotic() {
            if let Ok(guard) = timeout(LOOK, self.upkeep.floor.clone().read_owned()).await {
                return self.is_chaotic().then_some(guard);
            }
        }
        None
    }

    /// Waits until nobody does anything; `None` when that takes longer than `quiet_max`, or a database is wrong: all
    /// would be.
    pub async fn alone(&self, quiet_max: Duration) -> Option<Alone> {
        let alone = timeout(quiet_max, self.upkeep.floor.clone().write_owned()).await;
        let is_any_wrong = self.machines.iter().any(|machine| machine.may_become_wrong());
        alone.ok().filter(|_| self.is_chaotic() && !is_any_wrong)
    }

    /// Waits until it is certain what became of a replacement: an entry after it is committed.
    pub async fn conclude(&self) {
        let index = self.insist(vec![crate::world::touch()]).await;
        self.upkeep.replaced_by.fetch_max(index, Ordering::Relaxed);
    }

    /// A database may be damaged or led astray: no other is about to take its place.
    pub fn may_differ(&self) -> bool {
        let replaced_by = self.upkeep.replaced_by.load(Ordering::Relaxed);
        let mut running = self.machines.iter().filter_map(|machine| machine.running());
        self.upkeep.floor.try_read().is_ok() && running.all(|running| running.node.applied() >= replaced_by)
    }
}
