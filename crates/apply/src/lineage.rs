//! Records timelines and repairs in the database's [`Lineage`] as their log entries are applied. `store::history`
//! explains the model, and draws the conclusions.

use protocol::Position;
use protocol::history::{Lineage, Origin, Point, Repair, Timeline, TimelineStart};

/// Maximum number of timelines, and of repairs, in a [`Lineage`]. The lineage is part of the row that every commit
/// writes. A leader stores the timelines in the backup repository before it begins another one.
const LINEAGE_LENGTH_MAX: usize = 8;

/// Applies the log entry at `position`, which begins a timeline.
pub fn begin_timeline(lineage: &mut Lineage, start: &TimelineStart, position: Position) {
    let last = lineage.timelines.last();
    if last.map_or(0, |last| last.id) != start.follows {
        return;
    }
    let mut timeline = start.timeline;
    timeline.parent = last_point_before(lineage, position.index);
    timeline.history = last.map_or(timeline.cluster, |last| last.history);
    timeline.set_origin(match last {
        None => Origin::Founding,
        Some(last) if last.cluster == timeline.cluster => Origin::Election,
        Some(_) => Origin::Recovery,
    });
    push_timeline(lineage, timeline, position);
}

/// Applies the log entry at `position`, which restores the source of `timeline`.
pub fn begin_restore(lineage: &mut Lineage, mut timeline: Timeline, position: Position) {
    let previous = last_point_before(lineage, position.index);
    if timeline.continues_log() {
        timeline.parent = previous;
    } else {
        timeline.replaces = previous;
    }
    push_timeline(lineage, timeline, position);
}

fn push_timeline(lineage: &mut Lineage, timeline: Timeline, position: Position) {
    lineage.end_index = None;
    lineage.timelines.push(Timeline {
        term: position.term,
        first_index: position.index,
        ..timeline
    });
    if lineage.timelines.len() > LINEAGE_LENGTH_MAX {
        lineage.timelines.remove(0);
    }
}

/// Ends the open timeline if the entry at `position` belongs to a later term. Returns whether it did.
pub fn end_timeline(lineage: &mut Lineage, position: Position) -> bool {
    let has_ended = lineage.open_timeline().is_some_and(|open| open.term != position.term);
    if has_ended {
        lineage.end_index = Some(position.index.saturating_sub(1));
    }
    has_ended
}

/// Applies the log entry at `index`, which reports the repair of `node`.
pub fn record_repair(lineage: &mut Lineage, node: u64, index: u64) {
    if let Some(after) = last_point_before(lineage, index) {
        lineage.repairs.retain(|repair| repair.node != node);
        lineage.repairs.push(Repair { node, after, index });
        if lineage.repairs.len() > LINEAGE_LENGTH_MAX {
            lineage.repairs.remove(0);
        }
    }
}

fn last_point_before(lineage: &Lineage, index: u64) -> Option<Point> {
    let head = lineage.head()?;
    let index = head.index.min(index.saturating_sub(1));
    Some(Point { index, ..head })
}
