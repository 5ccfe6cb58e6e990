//! Tests how many entries the log retains after a snapshot.

use super::{TRAILING_BYTES_MAX, trailing_entry_count};
use crate::config::Config;

#[test]
fn fewer_entries_are_retained_when_they_are_large() {
    let at = |index| Some(protocol::Position { term: 1, index });
    let config = Config {
        snapshot_entries: 8192,
        retained_log_bytes: 0,
        ..Config::new("data".into(), "1".to_owned(), "127.0.0.1:4002".to_owned())
    };
    let log = |disk_bytes| raft_log::LogStatus {
        purged: at(1000),
        last: at(21_000),
        disk_bytes,
        ..raft_log::LogStatus::default()
    };
    assert_eq!(trailing_entry_count(&config, &log(TRAILING_BYTES_MAX)), 10_240);
    assert_eq!(
        trailing_entry_count(&config, &log(10 * TRAILING_BYTES_MAX)),
        2000,
        "a tenth of the log fits"
    );
}
