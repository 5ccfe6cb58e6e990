//! Tests that unsuitable openraft defaults are overridden.

use openraft::SnapshotPolicy;

use crate::raft::start::make_openraft_config;

#[test]
fn config_disables_timers_and_leader_restore() {
    let config = make_openraft_config();
    assert!(!config.enable_tick && !config.enable_elect);
    assert_eq!(config.enable_leader_restore, Some(false));
    assert_eq!(config.snapshot_policy, SnapshotPolicy::Never);
    assert_eq!(config.max_in_snapshot_log_to_keep, u64::MAX);
    assert!(config.validate().is_ok());
}
