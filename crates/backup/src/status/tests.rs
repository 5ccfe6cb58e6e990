//! Tests the status that a follower shows.

use store::node::backup::BackupReport;
use tokio::time::Instant;

use crate::status::{AutoBackupState, LogArchiveStatus};

#[test]
fn frozen_format_of_the_status_between_nodes() {
    fixtures::check_json::<AutoBackupState>("backup-status");
}

#[test]
fn follower_reports_an_error_while_the_leader_takes_no_backups() {
    let healthy = AutoBackupState {
        destination: "s3://nightly/db".to_owned(),
        uploaded_bytes: Some(1),
        archive: Some(LogArchiveStatus::default()),
        ..AutoBackupState::default()
    };
    let mut state = healthy.clone();
    state.follow("n2", &BackupReport::default());
    let error = Some("the leader, n2, was started without -auto-backup".to_owned());
    assert_eq!((&state.error, state.uploaded_bytes), (&error, None));
    assert_eq!(state.archive.as_ref().unwrap().error, error);

    let report = BackupReport {
        destination: healthy.destination.clone(),
        status: serde_json::to_string(&healthy).unwrap(),
        directory_probe: None,
    };
    state.follow("n3", &report);
    assert_eq!(state, healthy);
}

#[tokio::test(start_paused = true)]
async fn restore_waits_five_minutes_for_its_first_backup() {
    let started = Instant::now();
    let warning = super::BackupStatus::default()
        .wait_for_first_backup(3)
        .await
        .unwrap_err();
    assert!(warning.contains("longer than 5 minutes"), "{warning}");
    assert_eq!(started.elapsed().as_secs(), 300);
}
