//! Tests when a corrupt database counts as repaired.

use std::ffi::OsString;
use std::path::PathBuf;

use protocol::Position;
use protocol::version::ClusterVersion;
use store::health::DatabaseHealth;
use store::health::state_hash::{CORRUPT, HashKind, INTACT, StateHash};
use store::health::verification::VerificationStatus;
use store::node::status::NodeStatus;

use super::{Corruption, Trust, active_generation};

fn make_status(generation: u64, hashes: Option<(u64, u64, u64)>) -> NodeStatus {
    let mark = |kind, hash, index| Some(StateHash { kind, index, hash });
    let health = hashes.map_or_else(DatabaseHealth::default, |(index, hash, check)| DatabaseHealth {
        content: mark(HashKind::Content, hash, index),
        internal_state: mark(HashKind::InternalState, 6, index),
        integrity_check: mark(HashKind::IntegrityCheck, check, index),
        verification: VerificationStatus {
            pass_index: index,
            ..VerificationStatus::default()
        },
        ..DatabaseHealth::default()
    });
    NodeStatus {
        applied: Position { term: 1, index: 100 },
        database: PathBuf::from(format!("/n1/2/db/{generation}/db.sqlite")),
        health,
        cluster_version: ClusterVersion::NEWEST,
        peer: Default::default(),
        leader: None,
        role: Default::default(),
        voter: false,
        ready: false,
        term: 0,
        last_log: Position::default(),
        flushed: 0,
        committed: 0,
        snapshot: Position::default(),
        purged: 0,
        members: Vec::new(),
        membership_index: 0,
        is_changing_membership: false,
        last_contact: None,
        log_bytes: 0,
        log_flushes: 0,
        applying: None,
        apply_wait_reason: None,
        blocked_entry: None,
        matched: Vec::new(),
        cluster_id: 0,
        upgrade_waits_for: None,
        clock_skews_us: Vec::new(),
        known_keys: Default::default(),
        jobs: Vec::new(),
        load_check: None,
        extensions: Default::default(),
        enforces_foreign_keys: false,
        round_trips: Vec::new(),
    }
}

fn make_corruption() -> Corruption {
    Corruption {
        trust: Trust::Successes,
        generation: Some(OsString::from("3")),
        through_index: u64::MAX,
    }
}

#[test]
fn new_generation_counts_as_repaired() {
    assert_eq!(active_generation(&make_status(3, None)), Some(OsString::from("3")));
    assert!(!make_corruption().is_repaired(&make_status(3, None), None));
    assert!(make_corruption().is_repaired(&make_status(4, None), None));
}

#[test]
fn recent_hashes_matching_a_healthy_node_count_as_repaired() {
    let healthy = make_status(9, Some((101, 7, INTACT)));
    let is_repaired = |status: &NodeStatus, healthy: &NodeStatus| {
        let mut corruption = make_corruption();
        assert!(!corruption.is_repaired(&make_status(3, None), Some(healthy)));
        corruption.is_repaired(status, Some(healthy))
    };
    assert!(is_repaired(&make_status(3, Some((101, 7, INTACT))), &healthy));
    assert!(!is_repaired(&make_status(3, Some((101, 8, INTACT))), &healthy));
    assert!(!is_repaired(&make_status(3, Some((101, 7, CORRUPT))), &healthy));
    let early = make_status(9, Some((100, 7, INTACT)));
    assert!(!is_repaired(&make_status(3, Some((100, 7, INTACT))), &early));
    let mut begun_early = make_status(3, Some((101, 7, INTACT)));
    begun_early.health.verification.pass_index = 90;
    assert!(!is_repaired(&begun_early, &healthy));
}
