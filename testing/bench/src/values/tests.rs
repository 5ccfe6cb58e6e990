//! Tests value generation.

#[test]
fn values_match_the_load_generator() {
    assert_eq!(&*super::value_for_key(1), "1cc52098ced2a0192cea8ea9b59e7faf75c82a73");
}
