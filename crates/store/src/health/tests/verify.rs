//! Tests for a verification that times out.

use std::sync::Arc;
use std::time::Duration;

use sqlite::read::scheduler::BackgroundWork;

use crate::health::{ReplicaHealth, Verification};

#[test]
fn timeout_at_idle_priority_raises_the_verification_priority() {
    let health = Arc::new(ReplicaHealth::default());
    assert_eq!(health.verification_priority(), BackgroundWork::Idle);
    assert!(!health.report().is_suspect);
    let verification = Verification {
        health: health.clone(),
        epoch: 0,
        index: 1,
        priority: BackgroundWork::Idle,
    };
    let age_max = Duration::from_secs(60);
    verification.finish(Err(sqlite::Error::SnapshotExpired { age_max }));
    assert_eq!(health.verification_priority(), BackgroundWork::Transfer);
    assert!(health.report().is_suspect, "another verification is requested");
}
