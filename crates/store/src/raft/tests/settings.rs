//! Tests that unsuitable openraft defaults are overridden.

use std::time::Duration;

use openraft::SnapshotPolicy;

use crate::raft::make_openraft_config;

#[test]
fn config_enables_pre_vote_and_disables_leader_restore() {
    let config = make_openraft_config(Duration::from_millis(50), Duration::from_millis(400));
    assert_eq!(config.enable_pre_vote, Some(true));
    assert_eq!(config.enable_leader_restore, Some(false));
    assert_eq!(config.snapshot_policy, SnapshotPolicy::Never);
    assert_eq!(config.max_in_snapshot_log_to_keep, u64::MAX);
    assert!(config.validate().is_ok());
}

#[test]
fn very_short_timeouts_produce_a_valid_config() {
    let config = make_openraft_config(Duration::from_millis(5), Duration::from_millis(5));
    assert!(config.heartbeat_interval < config.election_timeout_min);
    assert!(config.election_timeout_min < config.election_timeout_max);
    assert!(config.validate().is_ok());
}
