//! Seeded random number generation, with an independent stream for each purpose.
//!
//! For example, an extra random choice in the `"nemesis"` stream does not change the numbers in the `"plan"` stream.

use std::time::Duration;

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A deterministic stream of random numbers.
#[derive(Debug)]
pub struct SeededRng(ChaCha8Rng);

impl SeededRng {
    /// Creates the stream for `seed` and `purpose`.
    pub fn new(seed: u64, purpose: &str) -> SeededRng {
        SeededRng(ChaCha8Rng::seed_from_u64(xxh3_64_with_seed(purpose.as_bytes(), seed)))
    }

    /// Returns a uniformly distributed `u64`.
    pub fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// Returns a random number below `bound`, or 0 if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        // The modulo operation slightly favors low numbers, but the bias is far too small to affect a test run.
        self.next_u64() % bound.max(1)
    }

    /// Returns a random number in `low..high`, which excludes `high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high.saturating_sub(low))
    }

    /// Returns `true` with probability `1 / odds`.
    pub fn one_in(&mut self, odds: u64) -> bool {
        self.below(odds) == 0
    }

    /// Picks one of `items`, which must not be empty.
    pub fn pick<'i, T>(&mut self, items: &'i [T]) -> &'i T {
        &items[self.index(items.len())]
    }

    /// Returns a random index into a list of `length` items.
    pub fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap_or(0)
    }

    /// Returns a random duration of at least `low` and less than `high` milliseconds.
    pub fn millis(&mut self, low: u64, high: u64) -> Duration {
        Duration::from_millis(self.between(low, high))
    }

    /// Picks an item with a probability proportional to its weight.
    pub fn weighted<T: Copy>(&mut self, weighted: &[(u64, T)]) -> T {
        let mut roll = self.below(weighted.iter().map(|(weight, _)| weight).sum());
        for (weight, item) in weighted {
            if roll < *weight {
                return *item;
            }
            roll -= weight;
        }
        weighted[0].1
    }
}
