//! Tests the size estimate for retained log entries.

use super::estimate_bytes;

#[test]
fn retained_entries_use_their_share_of_the_log() {
    let at = |index| Some(protocol::Position { term: 1, index });
    let log = raft_log::LogStatus {
        purged: at(1000),
        last: at(1100),
        disk_bytes: 5000,
        ..raft_log::LogStatus::default()
    };
    assert_eq!(
        [0, 10, 1000].map(|entries| estimate_bytes(&log, entries)),
        [0, 500, 5000]
    );
}
