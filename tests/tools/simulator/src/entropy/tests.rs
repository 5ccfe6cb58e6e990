//! Tests that the seed determines the hash keys of a new thread.

use std::hash::{BuildHasher, RandomState};

fn hash_with_seed(seed: u64) -> u64 {
    super::seed(seed);
    let thread = std::thread::spawn(|| RandomState::new().hash_one(42_u64));
    thread.join().unwrap()
}

#[test]
fn hash_keys_are_a_function_of_the_seed() {
    // The RNG is process-wide, so a concurrent test may consume random bytes and make a comparison fail. The test
    // therefore repeats each comparison and requires only one success.
    assert!(
        (0..1000).any(|_| hash_with_seed(7) == hash_with_seed(7)),
        "the same seed never produced the same hasher keys"
    );
    assert!(
        (0..1000).any(|_| hash_with_seed(7) != hash_with_seed(8)),
        "different seeds always produced the same hasher keys"
    );
}
