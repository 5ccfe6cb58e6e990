//! Tests the isolation of the loop from the file system.

use std::sync::mpsc;

use super::DiskWorker;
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
