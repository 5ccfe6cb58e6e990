//! Tests key and value generation.

use super::super::*;

#[test]
fn value_for_key_matches_known_values() {
    assert_eq!(
        std::str::from_utf8(&value_for_key(1)).unwrap(),
        "1cc52098ced2a0192cea8ea9b59e7faf75c82a73"
    );
    assert_ne!(value_for_key(1), value_for_key(2));
    assert_ne!(value_for_key(1)[..16], value_for_key(1)[16..32]);
}

#[test]
fn random_keys_are_in_range_and_uniform() {
    let mut rng = KeyRng::new(7);
    let mut seen = [0_u32; 10];
    for _ in 0..10_000 {
        seen[rng.next_below(10) as usize] += 1;
    }
    assert!(seen.iter().all(|count| (800..1200).contains(count)), "{seen:?}");
}
