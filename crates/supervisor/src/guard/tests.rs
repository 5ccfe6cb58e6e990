//! Tests for the commands that the supervisor sends to the guard.

use std::io::Read as _;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use super::GuardCommand::{Resume, Start, Suspend};
use super::{Guard, SuspensionState};

#[test]
fn suspension_that_begins_before_the_start_applies_to_the_application() {
    for (before_start, after_start, expected) in [
        (vec![true], vec![false], vec![Start, Suspend, Resume]),
        (vec![true, false], vec![], vec![Start]),
        (vec![], vec![true, false], vec![Start, Suspend, Resume]),
    ] {
        let (socket, mut guard_socket) = UnixStream::pair().unwrap();
        let mut suspension = SuspensionState::default();
        for is_suspended in before_start {
            suspension.set_suspended(is_suspended);
        }
        suspension.start_application(Arc::new(Guard { socket }));
        for is_suspended in after_start {
            suspension.set_suspended(is_suspended);
        }
        drop(suspension);
        let mut received = Vec::new();
        guard_socket.read_to_end(&mut received).unwrap();
        let expected: Vec<u8> = expected.into_iter().map(|command| command as u8).collect();
        assert_eq!(received, expected);
    }
}
