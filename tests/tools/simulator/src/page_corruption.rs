//! Corrupts a page of a running node, whose checksums must then keep that page from being used (invariant D7).
//!
//! The checkers still verify every result that the node returns without an error, every backup that it completes, and
//! the databases that other nodes receive from it.

use std::sync::Arc;
use std::time::Duration;

use crate::files::open_corruption::{PageCorruption, PageFile};
use crate::network::MachineId;
use crate::rng::SeededRng;
use crate::world::World;

/// How often the WAL floor is compared with a corrupt frame.
const FLOOR_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Corrupts a page in the database file or the WAL of `machine`. The cluster must be able to lose that node's data.
pub fn corrupt_open_file(world: &Arc<World>, machine: MachineId, rng: &mut SeededRng) {
    let target = &world.machines[machine];
    let Some(running) = target.running().filter(|running| running.process.is_alive()) else {
        return;
    };
    let status = running.node.status();
    if !world.can_corrupt_database() || status.health.checksums.is_unchecked {
        return;
    }
    let file = *rng.pick(&[PageFile::Database, PageFile::Wal]);
    let (corruption, event) = *rng.pick(&[
        (PageCorruption::FlippedBit, "bit flipped in an open file"),
        (PageCorruption::Stale, "stale page in an open file"),
        (PageCorruption::Misplaced, "misplaced page in an open file"),
    ]);
    let page = match running.files.corrupt_page(&status.database, file, corruption, rng) {
        Ok(Some(page)) => page,
        Ok(None) => return,
        Err(error) => return world.abort(format!("simulator: {error}")),
    };
    world.counts.add(event);
    world
        .trace
        .record_line(&target.name, format_args!("fault: {event} ({file:?})"));
    world.record_corruption();
    target.record_open_file_corruption();
    if file == PageFile::Wal && !running.files.is_needed_below_floor(&status.database, &page) {
        let world = world.clone();
        tokio::spawn(async move {
            while running.process.is_alive() {
                if running.files.is_needed_below_floor(&status.database, &page) {
                    return world.fail(format!(
                        "{} raised its WAL floor above a corrupt frame",
                        running.process.name
                    ));
                }
                tokio::time::sleep(FLOOR_POLL_INTERVAL).await;
            }
        });
    }
}
