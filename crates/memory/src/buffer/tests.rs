//! Tests [`OutputBuffer`] with a separate memory pool instead of the process-wide pool.

use super::OutputBuffer;
use crate::pool::{MemoryPool, Reservation, Share};

const MB: usize = 1 << 20;

#[test]
fn failed_attempt_discards_only_its_own_output_and_releases_its_memory() {
    static POOL: MemoryPool = MemoryPool::new(10 * MB);
    let make_buffer = || OutputBuffer {
        reservation: Reservation::in_pool(&POOL, Share::Results),
        ..OutputBuffer::default()
    };
    let mut first = make_buffer();
    first.extend_from_slice(b"kept");
    first.begin_attempt();
    first.extend_repeated(MB, b'a');
    assert!(first.extend_repeated(MB, b'b').is_empty());
    first.push(b'c');
    assert_eq!(first.len(), MB + 4);
    assert!(first.end_attempt().unwrap_err().is_too_large);
    assert_eq!(&first[..], b"kept");

    let mut second = make_buffer();
    second.begin_attempt();
    second.extend_repeated(MB + MB / 2, b'd');
    assert!(second.end_attempt().is_ok());
    let unsent = second.take();

    // Output that is appended outside `begin_attempt` and `end_attempt` is kept, even though it exceeds the share's
    // limit.
    assert_eq!(first.extend_repeated(MB, b'e').len(), MB);
    assert!(first.check_can_grow().is_err());
    drop(unsent);
    assert!(first.check_can_grow().is_ok());
}
