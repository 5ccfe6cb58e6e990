//! A cache keyed by SQL text that evicts the least recently used entry.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// An LRU cache keyed by SQL string, used for prepared statements and their cost profiles. It evicts the value that was
/// inserted longest ago. To mark a value as recently used, [`take`](Self::take) it and [`put`](Self::put) it back.
pub(crate) struct LruCache<T> {
    /// Each value with the sequence number of its [`put`](Self::put).
    by_text: HashMap<Arc<str>, (u64, T), BuildHasherDefault<TextHasher>>,
    put_count: u64,
    capacity: usize,
}

/// A fast, unseeded hasher. The cache is too small for deliberate collisions to do any harm.
#[derive(Default)]
struct TextHasher(u64);

impl<T> LruCache<T> {
    /// Creates a cache for at most `capacity` values.
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            by_text: HashMap::default(),
            put_count: 0,
            capacity,
        }
    }

    pub(crate) fn get(&self, text: &str) -> Option<&T> {
        self.by_text.get(text).map(|(_, value)| value)
    }

    /// Removes a value. Also returns its key, so that the next [`Self::put`] can reuse the allocation.
    pub(crate) fn take(&mut self, text: &str) -> Option<(Arc<str>, T)> {
        let (key, (_, value)) = self.by_text.remove_entry(text)?;
        Some((key, value))
    }

    /// Inserts a value, evicting the oldest value if the cache is full.
    pub(crate) fn put(&mut self, key: Arc<str>, value: T) {
        if self.capacity == 0 {
            return;
        }
        if self.by_text.len() >= self.capacity {
            // Sequence numbers are unique, so eviction does not depend on the map's iteration order.
            let oldest = self.by_text.iter().min_by_key(|(_, (number, _))| *number);
            if let Some(key) = oldest.map(|(key, _)| Arc::clone(key)) {
                self.by_text.remove(&key);
            }
        }
        self.put_count += 1;
        self.by_text.insert(key, (self.put_count, value));
    }

    pub(crate) fn clear(&mut self) {
        self.by_text.clear();
    }
}

impl Hasher for TextHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    /// Ignores the terminator byte that the `Hash` implementation of `str` appends. The terminator is not needed,
    /// because each key is a single string.
    fn write_u8(&mut self, _: u8) {}

    fn finish(&self) -> u64 {
        self.0
    }
}
