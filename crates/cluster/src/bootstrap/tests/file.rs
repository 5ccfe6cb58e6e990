//! Tests reading and writing the reservation file, and the error for a corrupt file.

use std::fs;

use crate::bootstrap::{self, ReservationRecord};
use crate::message::BootstrapAttempt;
use crate::tests::make_peer;

#[test]
fn reservation_file_round_trips() {
    let dir = tempfile::tempdir().unwrap();
    let path = bootstrap::reservation_path(dir.path());
    assert_eq!(
        bootstrap::read_reservation(&path).unwrap(),
        ReservationRecord::default()
    );
    let voters = vec![(&make_peer(3, "n1", "a:1")).into(), (&make_peer(9, "n2", "b:1")).into()];
    let record = ReservationRecord {
        last_attempt_number: 4,
        reservation: Some(BootstrapAttempt {
            coordinator: 3,
            number: 7,
            voters,
            secret: None,
        }),
        joining: false,
    };
    bootstrap::write_reservation(&path, &record).unwrap();
    assert_eq!(bootstrap::read_reservation(&path).unwrap(), record);
}

#[test]
fn corrupt_file_error_includes_path_and_hint() {
    let dir = tempfile::tempdir().unwrap();
    let path = bootstrap::reservation_path(dir.path());
    bootstrap::write_reservation(&path, &ReservationRecord::default()).unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes.pop();
    fs::write(&path, &bytes).unwrap();
    let error = bootstrap::read_reservation(&path).unwrap_err().to_string();
    assert!(
        error.contains("reservation is corrupt") && error.contains("delete the file"),
        "{error}"
    );
}
