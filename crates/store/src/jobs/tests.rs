//! Tests the list of jobs and the estimate of their remaining time.

use std::time::Duration;

use super::{JobKind, JobPhase, Jobs};

#[tokio::test(start_paused = true)]
async fn time_left_follows_from_the_speed_of_the_current_phase() {
    let jobs = Jobs::default();
    let job = jobs.begin(JobKind::ReceiveDatabase, Some("a"));
    tokio::time::advance(Duration::from_secs(100)).await;
    // The bytes of an earlier attempt must not count toward the speed.
    job.set_progress(JobPhase::Copying, 500, 1000);
    assert_eq!(job.status().time_left, None);
    tokio::time::advance(Duration::from_secs(10)).await;
    job.set_progress(JobPhase::Copying, 600, 1000);
    assert_eq!(jobs.list()[0].time_left, Some(Duration::from_secs(40)));
    job.set_progress(JobPhase::Copying, 700, 0);
    assert_eq!(job.status().time_left, None, "the size is unknown");
    drop(job);
    assert_eq!(jobs.list(), []);
}
