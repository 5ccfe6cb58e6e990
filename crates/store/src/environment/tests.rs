//! Tests for clock skew detection.

use super::*;
use crate::member::Peer;

/// A clock that always returns the same time.
pub(crate) struct FrozenClock;

impl Clock for FrozenClock {
    fn now_us(&self) -> i64 {
        1_000_000_000
    }
}

fn make_members(names: &[&str]) -> Vec<ClusterMember> {
    let member = |(at, name): (usize, &&str)| ClusterMember {
        peer: Peer {
            id: NodeId(at as u64 + 1),
            name: (*name).to_owned(),
            address: String::new(),
        },
        voter: true,
        catching_up: false,
    };
    names.iter().enumerate().map(member).collect()
}

fn detect_skews(names: &[&str], measured: &[(u64, i64)]) -> Vec<(String, i64)> {
    let clocks = ClockMonitor::new(Arc::new(FrozenClock));
    let measured = measured.iter().map(|(id, ahead)| (NodeId(*id), *ahead));
    clocks.update_offsets(NodeId(1), &make_members(names), measured);
    clocks.skews_us()
}

#[test]
fn median_clock_is_the_reference() {
    let names = ["a", "b", "c"];
    assert_eq!(detect_skews(&names, &[(2, 900_000), (3, -50_000)]), []);
    assert_eq!(
        detect_skews(&names, &[(2, 30_000_000), (3, 10)]),
        [("b".to_owned(), 29_999_990)]
    );
    // The local clock is the skewed one, because all other clocks agree.
    assert_eq!(
        detect_skews(&names, &[(2, 5_000_000), (3, 5_000_000)]),
        [("a".to_owned(), -5_000_000)]
    );
    assert_eq!(detect_skews(&["a"], &[]), []);
}

#[test]
fn unreachable_node_keeps_its_offset_until_removed() {
    let clocks = ClockMonitor::new(Arc::new(FrozenClock));
    let measured = [(NodeId(2), 30_000_000), (NodeId(3), 0)];
    clocks.update_offsets(NodeId(1), &make_members(&["a", "b", "c"]), measured.into_iter());
    clocks.update_offsets(NodeId(1), &make_members(&["a", "b", "c"]), std::iter::empty());
    assert_eq!(clocks.skews_us(), [("b".to_owned(), 30_000_000)]);
    clocks.update_offsets(NodeId(1), &make_members(&["a"]), std::iter::empty());
    assert_eq!(clocks.skews_us(), []);
}

#[test]
fn clock_offset_is_not_estimated_from_a_slow_response() {
    let clocks = ClockMonitor::new(Arc::new(FrozenClock));
    let now = FrozenClock.now_us();
    assert_eq!(
        clocks.estimate_peer_offset_us(now - 100_000, now + 950_000),
        Some(1_000_000)
    );
    assert_eq!(clocks.estimate_peer_offset_us(now - 600_000, now), None);
}
