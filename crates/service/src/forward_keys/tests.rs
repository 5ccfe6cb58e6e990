//! Tests that a pending write stays inside the window of its series.

use std::collections::HashSet;

use protocol::request::ForwardKey;

use super::KeyGenerator;

#[test]
fn overtaken_keys_stay_in_their_windows_and_series_are_reused() {
    let generator = KeyGenerator::new(7);
    let mut issued = HashSet::new();
    for _ in 0..5 {
        let overtaken = generator.next_sequence();
        for _ in 0..3 * ForwardKey::WINDOW_SIZE {
            let key = generator.next_sequence();
            assert!(issued.insert((key.position, key.sequence)));
            assert!(key.position != overtaken.position || key.sequence < overtaken.sequence + ForwardKey::WINDOW_SIZE);
        }
    }
    assert_eq!(generator.state.lock().series.len(), 2);
}
