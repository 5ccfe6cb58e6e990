//! Checks that a crash loses no change event.
//!
//! CDC and the change feed read a node's change log, and any node may become the leader. Every event that a process could
//! serve must therefore be readable after the restart, as soon as the node has applied its entry again. The
//! [consumer](crate::consumer) checks the content of the events, but it accepts gaps, because capture is sometimes off.

use std::collections::BTreeSet;
use std::io;

use apply::changes::reader::{ChangeItem, WithoutValues};
use store::Node;

use crate::world::World;

/// The indexes of the entries that have events in a node's change log.
#[derive(Default)]
pub struct RetainedChanges(BTreeSet<u64>);

impl RetainedChanges {
    /// Reads the change log of `node`.
    pub fn read(node: &Node) -> io::Result<RetainedChanges> {
        let mut reader = node.change_capture().log().read_after(0);
        let mut indexes = BTreeSet::new();
        while let Some(item) = reader.read_next(&WithoutValues)? {
            if let ChangeItem::Group(group) = item {
                indexes.insert(group.index);
            }
        }
        Ok(RetainedChanges(indexes))
    }

    /// Fails the run if `node`, which has just restarted as the process `name`, has lost any of these events.
    pub fn check_after_restart(&self, world: &World, name: &str, node: &Node) {
        // A corrupt or quarantined database is replaced, which resets the feed.
        // So does an override, which can also drop transactions.
        let may_be_reset = world.was_corrupted() || world.difference_monitor.override_count() > 0;
        if self.0.is_empty() || may_be_reset || node.status().health.quarantine.is_some() {
            return;
        }
        let retained = match RetainedChanges::read(node) {
            Ok(retained) => retained,
            Err(error) => return world.fail(format!("the change log of {name} is unreadable: {error}")),
        };
        let log = node.change_capture().log();
        let expired_through = log.first_position().unwrap_or(0);
        let missing = self.0.difference(&retained.0);
        let lost: Vec<_> = missing
            .filter(|index| (expired_through + 1..=node.applied()).contains(index))
            .collect();
        match lost.first() {
            None => world.counts.add("change logs compared after a restart"),
            Some(first) => world.fail(format!(
                "{name} lost the change events of {} entries in a crash, starting with entry {first}",
                lost.len()
            )),
        }
    }
}
