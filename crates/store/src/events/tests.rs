//! Tests the limits of the event list, and how the lists of several nodes are combined.

use std::sync::Arc;

use super::{EVENTS_PER_KIND_MAX, Event, EventKind, EventLog, TEXT_BYTES_MAX, merge};
use crate::environment::Clock;

struct StoppedClock;

impl Clock for StoppedClock {
    fn now_us(&self) -> i64 {
        1
    }
}

#[test]
fn frequent_events_displace_only_their_own_kind() {
    let log = EventLog::new(Arc::new(StoppedClock));
    log.record(Event::info(EventKind::Election, "elected"));
    for number in 0..=EVENTS_PER_KIND_MAX {
        log.record(Event::warning(EventKind::Backup, number.to_string()).with_detail("…".repeat(TEXT_BYTES_MAX)));
    }
    let events = log.list();
    assert_eq!(events.len(), 1 + EVENTS_PER_KIND_MAX);
    assert_eq!([&events[0].summary, &events[1].summary], ["elected", "1"]);
    assert!(events[1].detail.len() <= TEXT_BYTES_MAX);
}

#[test]
fn reports_of_the_same_event_are_merged_but_repetitions_are_not() {
    let report = |node: &str, seconds: i64, kind, summary: &str| {
        let mut event = Event::info(kind, summary);
        event.time_us = seconds * 1_000_000;
        (node.to_owned(), event)
    };
    let merged = merge(vec![
        report("a", 1, EventKind::Election, "term 2"),
        report("a", 10, EventKind::Problem, "stall"),
        report("a", 20, EventKind::Problem, "stall"),
        report("b", 11, EventKind::Problem, "stall"),
        report("b", 500, EventKind::Problem, "stall"),
        report("c", 900, EventKind::Election, "term 2"),
    ]);
    let lines = merged.iter().map(|reported| {
        let event = &reported.event;
        let nodes = reported.nodes.join(",");
        format!("{} {} {nodes}", event.time_us / 1_000_000, event.summary)
    });
    let expected = ["1 term 2 a,c", "10 stall a,b", "20 stall a", "500 stall b"];
    assert_eq!(lines.collect::<Vec<_>>(), expected);
}
