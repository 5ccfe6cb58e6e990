//! Tests for the limit on HTTP/2 streams.

use super::{MEMORY_BYTES_PER_STREAM, SharedStreams, StreamLimiter};

#[test]
fn connection_keeps_one_stream_when_the_shared_streams_are_taken() {
    let shared = SharedStreams::new(3 * MEMORY_BYTES_PER_STREAM);
    let greedy = StreamLimiter::new(shared.clone());
    let other = StreamLimiter::new(shared);
    let mut taken: Vec<_> = (0..100).filter_map(|_| greedy.admit()).collect();
    assert_eq!(taken.len(), 4);
    let _first = other.admit().unwrap();
    assert!(other.admit().is_none());
    taken.pop();
    assert!(other.admit().is_some());
}
