//! Tests log retention, and the isolation of the loop from the file system.

use std::sync::mpsc;

use super::{DiskWorker, TRAILING_BYTES_MAX, trailing_entry_count};
use crate::config::Config;
use crate::environment::Runner;
use crate::problems::ProblemKind;
use crate::problems::tests::make_list;

#[tokio::test]
async fn disk_work_that_hangs_is_reported_and_does_not_block_the_loop() {
    let problems = make_list();
    let mut worker = DiskWorker::new(Runner::Threads, &problems);
    let (repair, repaired) = mpsc::channel();
    worker.run(move |_| repaired.recv().unwrap()).await;
    tokio::time::pause();
    tokio::time::advance(ProblemKind::DiskUnresponsive.delay()).await;
    tokio::time::resume();
    worker.run(|_| {}).await;
    assert_eq!(problems.list()[0].name, "disk_unresponsive");

    repair.send(()).unwrap();
    // While the clock is paused, no timeout expires before blocking work has finished.
    tokio::time::pause();
    worker.run(|_| {}).await;
    assert_eq!(problems.list(), []);
}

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
