//! Tests of the schedule and the pacer on a virtual clock.

use std::cell::{Cell, RefCell};

use super::super::*;

/// A clock that advances only during sleeps. Each sleep ends `oversleep` later than requested.
struct VirtualClock {
    now: Cell<Duration>,
    oversleep: Duration,
}

impl Clock for VirtualClock {
    fn now(&self) -> Duration {
        self.now.get()
    }

    fn sleep_until(&self, at: Duration) {
        assert!(at >= self.now.get(), "the pacer's wakeup time is in the past");
        self.now.set(at + self.oversleep);
    }
}

/// Runs the pacer on `schedule`. For each release, returns its time and the number of slots released.
fn record_releases(schedule: Schedule, oversleep: Duration) -> Vec<(Duration, u64)> {
    let clock = VirtualClock {
        now: Cell::new(Duration::ZERO),
        oversleep,
    };
    let seen = RefCell::new(Vec::new());
    run_pacer(&schedule, &clock, |count| {
        seen.borrow_mut().push((clock.now(), count));
        true
    });
    seen.into_inner()
}

#[test]
fn slots_are_spread_evenly_from_time_zero() {
    let schedule = Schedule {
        requests_per_s: 250.0,
        slots: 1000,
    };
    assert_eq!(schedule.scheduled_at(0), Duration::ZERO);
    assert_eq!(schedule.scheduled_at(1), Duration::from_millis(4));
    assert_eq!(schedule.scheduled_at(250), Duration::from_secs(1));
    assert_eq!(schedule.due_slot_count(Duration::ZERO), 1);
    assert_eq!(schedule.due_slot_count(Duration::from_micros(3_999)), 1);
    assert_eq!(schedule.due_slot_count(Duration::from_micros(4_001)), 2);
    assert_eq!(schedule.due_slot_count(Duration::from_secs(3600)), 1000);
}

#[test]
fn pacer_releases_each_slot_on_time() {
    let schedule = Schedule {
        requests_per_s: 1000.0,
        slots: 5,
    };
    let releases = record_releases(schedule, Duration::from_nanos(1));
    assert_eq!(releases.len(), 5);
    for (slot, (at, count)) in releases.iter().enumerate() {
        assert_eq!(*count, 1);
        assert!(
            *at - schedule.scheduled_at(slot as u64) <= Duration::from_nanos(1),
            "slot {slot} at {at:?}"
        );
    }
}

#[test]
fn a_late_pacer_catches_up_and_loses_no_slot() {
    // One slot is due every millisecond, but each of the pacer's sleeps ends 10 ms late.
    let schedule = Schedule {
        requests_per_s: 1000.0,
        slots: 100,
    };
    let releases = record_releases(schedule, Duration::from_millis(10));
    assert_eq!(releases.iter().map(|(_, count)| count).sum::<u64>(), 100);
    assert!(releases.len() <= 11, "{releases:?}");
    let mut released = 0;
    for (at, count) in releases {
        released += count;
        assert!(
            schedule.scheduled_at(released - 1) <= at,
            "a slot was released before it was due"
        );
    }
}

#[test]
fn pacer_stops_when_release_returns_false() {
    let clock = VirtualClock {
        now: Cell::new(Duration::ZERO),
        oversleep: Duration::ZERO,
    };
    let calls = Cell::new(0);
    run_pacer(
        &Schedule {
            requests_per_s: 10.0,
            slots: 1_000_000,
        },
        &clock,
        |_| {
            calls.set(calls.get() + 1);
            calls.get() < 3
        },
    );
    assert_eq!(calls.get(), 3);
}
