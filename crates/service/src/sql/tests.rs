//! Tests which PRAGMAs are blocked, and how the outcome of a write is resolved.

use futures_util::future::try_join_all;
use protocol::request::{ForwardKey, IdempotencyKey, KeyOrigin};

use super::is_blocked_pragma;
use crate::testing::{SingleNode, TEST_TIMEOUT, test_options};
use crate::{Caller, FailureKind, Service};

#[tokio::test]
async fn aborted_write_is_not_reported_as_applied_after_its_reply_is_evicted() {
    let single = SingleNode::start(Service::new(test_options())).await;
    let make_key = |series_id, sequence| IdempotencyKey {
        origin: Some(KeyOrigin::Forward(ForwardKey {
            series_id,
            sequence,
            ..ForwardKey::default()
        })),
    };
    let caller = Caller::internal(TEST_TIMEOUT);
    assert_eq!(single.service.resolve_write(&caller, make_key(1, 1)).await, Ok(None));
    let others = (1..=1024).map(|sequence| single.service.resolve_write(&caller, make_key(2, sequence)));
    try_join_all(others).await.unwrap();
    let resolved = single.service.resolve_write(&caller, make_key(1, 1)).await;
    assert_eq!(resolved.map_err(|error| error.kind()), Err(FailureKind::Unknown));
}

#[test]
fn disallowed_pragmas_are_blocked() {
    for sql in [
        "PRAGMA journal_mode = delete",
        "pragma journal_mode=wal",
        " \n PRAGMA main.journal_mode = off",
        "PRAGMA wal_autocheckpoint = 0",
        "PRAGMA wal_checkpoint",
        "PRAGMA wal_checkpoint(TRUNCATE)",
        "PRAGMA main.wal_checkpoint",
        "PRAGMA synchronous = OFF",
        "PRAGMA main.synchronous=1",
        "PRAGMA query_only=0",
        "PRAGMA journal_mode(delete)",
        "-- a comment\nPRAGMA journal_mode=off",
        "/* a */ ; -- b\n PRAGMA /* c */ journal_mode/**/=/**/off",
        "PRAGMA \"main\".journal_mode = off",
        "PRAGMA main . [journal_mode] = off",
        "PRAGMA `synchronous` = 1",
    ] {
        assert!(is_blocked_pragma(sql), "{sql}");
    }
}

#[test]
fn other_statements_are_allowed() {
    for sql in [
        "",
        ";",
        "-- PRAGMA journal_mode=off",
        "/* PRAGMA journal_mode=off",
        "PRAGMA",
        "PRAGMA journal_mode",
        "PRAGMA main.journal_mode;",
        "PRAGMA synchronous",
        "PRAGMA query_only",
        "PRAGMA wal_autocheckpoint",
        "PRAGMA foreign_keys=ON",
        "PRAGMA table_info(\"journal_mode\")",
        "SELECT 'PRAGMA journal_mode=off'",
        "INSERT INTO pragma VALUES(1)",
        "PRAGMA \"unclosed",
        "PRAGMA [unclosed",
    ] {
        assert!(!is_blocked_pragma(sql), "{sql}");
    }
}
