//! Selects how many seeds and how much data the slowest tests use.
//!
//! `cargo test` should be quick, so these tests are reduced by default. `.ci/run` sets `QUORLITE_FULL_TESTS=1`, which
//! gives them their full sizes.

/// Returns `full` if `QUORLITE_FULL_TESTS` is set, and `reduced` otherwise.
pub fn choose<T>(reduced: T, full: T) -> T {
    if std::env::var_os("QUORLITE_FULL_TESTS").is_some() {
        full
    } else {
        reduced
    }
}

/// Returns all `cases` in a full test, and otherwise every `step`-th case, beginning with the first.
pub fn sample<I: IntoIterator>(step: usize, cases: I) -> impl Iterator<Item = I::Item> {
    cases.into_iter().step_by(choose(step, 1))
}
