//! Tests ancestry after elections, clones, restores and repairs.

use apply::lineage::{begin_timeline, end_timeline, record_repair};
use protocol::Position;
use protocol::history::{Timeline, TimelineStart};

use crate::history::{Lineage, Origin, Point, TimelineId, TimelineTree};

const CLUSTER: u64 = 100;
const NEW_CLUSTER: u64 = 200;

fn point(timeline: u64, index: u64) -> Point {
    let timeline = TimelineId(timeline);
    Point { timeline, index }
}

/// Elects node `id` at entry `index`. It begins timeline `id` five entries later, at time `index`.
fn elect(before: &Lineage, id: u64, cluster: u64, index: u64) -> Lineage {
    let mut lineage = before.clone();
    let term = before.timelines.last().map_or(1, |last| last.term + 1);
    end_timeline(&mut lineage, Position { term, index });
    let start = TimelineStart {
        timeline: Timeline {
            id,
            cluster,
            node: id,
            started_us: index as i64,
            ..Timeline::default()
        },
        follows: before.head().map_or(0, |head| head.timeline),
    };
    let index = index + 5;
    begin_timeline(&mut lineage, &start, Position { term, index });
    lineage
}

fn combine(lineages: &[&Lineage]) -> TimelineTree {
    let mut tree = TimelineTree::default();
    for lineage in lineages {
        tree.add_lineage(lineage);
    }
    tree
}

#[test]
fn clone_descends_only_from_the_entries_before_its_election() {
    let first = elect(&Lineage::default(), 1, CLUSTER, 1);
    let clone = elect(&first, 2, CLUSTER, 41);
    let tree = combine(&[&clone]);
    let history = tree.path(clone.head().unwrap().into());
    let contained = [point(1, 40), point(1, 41), point(9, 1)].map(|point| history.contains(point));
    assert_eq!(contained, [true, false, false]);
    assert_eq!(clone.timelines[1].history, CLUSTER);
}

#[test]
fn restore_begins_a_new_log() {
    let mut tree = combine(&[&elect(&elect(&Lineage::default(), 1, CLUSTER, 1), 2, CLUSTER, 41)]);
    let timeline = Timeline {
        id: 3,
        cluster: NEW_CLUSTER,
        origin: Origin::Restore.into(),
        parent: Some(point(2, 30).into()),
        ..Timeline::default()
    };
    tree.add_timeline(timeline.into());
    let logs = tree.logs(point(3, 7));
    let ends: Vec<&[Point]> = logs.iter().map(|log| log.ends()).collect();
    assert_eq!(ends, [&[point(3, 7)][..], &[point(1, 30), point(2, 30)]]);
}

#[test]
fn repair_makes_only_earlier_states_of_that_node_suspect() {
    let mut lineage = elect(&elect(&Lineage::default(), 1, CLUSTER, 1), 2, CLUSTER, 41);
    record_repair(&mut lineage, 2, 60);
    let tree = combine(&[&lineage]);
    let suspects = [point(1, 40), point(2, 0), point(2, 59), point(2, 60)].map(|point| tree.is_suspect(point));
    assert_eq!(suspects, [false, false, true, false]);
}

#[test]
fn cycle_in_corrupt_records_ends_the_history() {
    let mut tree = TimelineTree::default();
    for (id, parent) in [(1, 2), (2, 1)] {
        let timeline = Timeline {
            id,
            parent: Some(point(parent, 5).into()),
            ..Timeline::default()
        };
        tree.add_timeline(timeline.into());
    }
    assert_eq!(tree.path(point(1, 9)).ends().len(), 2);
}
