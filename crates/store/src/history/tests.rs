//! Tests ancestry, and the choice among histories, after elections, clones, recoveries, restores and repairs.

use apply::lineage::{begin_timeline, end_timeline, record_repair};
use protocol::Position;

use crate::history::{Histories, Lineage, Origin, Point, Relation, StoredPoint, Timeline, TimelineStart};

const CLUSTER: u64 = 100;
const NEW_CLUSTER: u64 = 200;

fn point(timeline: u64, index: u64) -> Point {
    Point { timeline, index }
}

fn stored(timeline: u64, index: u64, time_us: i64) -> StoredPoint {
    let point = point(timeline, index);
    StoredPoint { point, time_us }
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

fn combine(lineages: &[&Lineage]) -> Histories {
    let mut histories = Histories::default();
    for lineage in lineages {
        histories.add_lineage(lineage);
    }
    histories
}

fn names(heads: Vec<StoredPoint>) -> Vec<u64> {
    heads.iter().map(|head| head.point.timeline).collect()
}

#[test]
fn clone_descends_only_from_the_entries_before_its_election() {
    let first = elect(&Lineage::default(), 1, CLUSTER, 1);
    let clone = elect(&first, 2, CLUSTER, 41);
    let histories = combine(&[&clone]);
    let history = histories.history(clone.head().unwrap());
    let relation = |point| histories.relation(point, CLUSTER, &history);
    assert_eq!(relation(point(1, 40)), Relation::Own);
    assert_eq!(relation(point(1, 41)), Relation::Branch);
    assert_eq!(relation(point(9, 1)), Relation::Foreign);

    assert_eq!(
        names(histories.candidates(&[stored(1, 40, 40), stored(2, 50, 50)])),
        [2]
    );
    let both = [stored(1, 41, 40), stored(2, 50, 50)];
    assert_eq!(names(histories.candidates(&both)), [1, 2]);
    assert_eq!(names(histories.find_named(&both, CLUSTER)), [1, 2]);
    assert_eq!(names(histories.find_named(&both, 1)), [1]);
    assert_eq!(names(histories.find_named(&[stored(2, 50, 50)], 1)), [2]);
}

#[test]
fn copies_from_before_the_first_timeline_do_not_supersede_each_other() {
    let one = elect(&Lineage::default(), 1, CLUSTER, 1);
    let other = elect(&Lineage::default(), 2, CLUSTER, 90);
    let heads = combine(&[&one, &other]).candidates(&[stored(1, 10, 10), stored(2, 99, 99)]);
    assert_eq!(names(heads), [1, 2]);
}

#[test]
fn recovery_supersedes_its_parent_unless_the_parent_stored_something_later() {
    let first = elect(&Lineage::default(), 1, CLUSTER, 1);
    let recovered = elect(&first, 2, NEW_CLUSTER, 41);
    let histories = combine(&[&recovered]);
    let history = histories.history(recovered.head().unwrap());
    assert_eq!(
        histories.relation(point(1, 40), NEW_CLUSTER, &history),
        Relation::Ancestor
    );
    assert_eq!(
        names(histories.candidates(&[stored(1, 60, 39), stored(2, 50, 50)])),
        [2]
    );
    assert_eq!(
        names(histories.candidates(&[stored(1, 60, 42), stored(2, 50, 50)])),
        [1, 2]
    );
    assert_eq!(
        names(histories.find_named(&[stored(1, 30, 39), stored(2, 50, 50)], CLUSTER)),
        [1]
    );
}

#[test]
fn recovered_cluster_still_supersedes_its_parent_after_many_elections() {
    let first = elect(&Lineage::default(), 1, CLUSTER, 1);
    let latest = (2..30).fold(first.clone(), |before, id| elect(&before, id, NEW_CLUSTER, 10 * id));
    assert_eq!(latest.timelines.len(), 8);
    let heads = combine(&[&first, &latest]).candidates(&[stored(1, 10, 10), stored(29, 300, 300)]);
    assert_eq!(names(heads), [29]);
}

#[test]
fn restore_begins_a_new_log() {
    let mut histories = combine(&[&elect(&elect(&Lineage::default(), 1, CLUSTER, 1), 2, CLUSTER, 41)]);
    histories.add_timeline(Timeline {
        id: 3,
        cluster: NEW_CLUSTER,
        origin: Origin::Restore.into(),
        parent: Some(point(2, 30)),
        ..Timeline::default()
    });
    let logs = histories.logs(point(3, 7));
    let ends: Vec<&[Point]> = logs.iter().map(|log| log.ends()).collect();
    assert_eq!(ends, [&[point(3, 7)][..], &[point(1, 30), point(2, 30)]]);
}

#[test]
fn repair_makes_only_earlier_states_of_that_node_suspect() {
    let mut lineage = elect(&elect(&Lineage::default(), 1, CLUSTER, 1), 2, CLUSTER, 41);
    record_repair(&mut lineage, 2, 60);
    let histories = combine(&[&lineage]);
    let suspects = [point(1, 40), point(2, 0), point(2, 59), point(2, 60)].map(|point| histories.is_suspect(point));
    assert_eq!(suspects, [false, false, true, false]);
}

#[test]
fn cycle_in_corrupt_records_ends_the_history() {
    let mut histories = Histories::default();
    for (id, parent) in [(1, 2), (2, 1)] {
        histories.add_timeline(Timeline {
            id,
            parent: Some(point(parent, 5)),
            ..Timeline::default()
        });
    }
    assert_eq!(histories.history(point(1, 9)).ends().len(), 2);
    assert_eq!(names(histories.candidates(&[stored(1, 9, 0)])), [1]);
}
