//! Lets the simulator make a statement compute another result on one node than on the others, as a bug in SQLite or in
//! Quorlite would.
//!
//! The simulator's [`DifferenceSource`] chooses the seed of `random()` for the statements that it has marked. Unlike a
//! [`Mutation`](crate::Mutation), this is a fault that the cluster must survive (invariant D3).

use std::path::Path;
use std::sync::{Arc, OnceLock};

/// Decides which random numbers a statement gets on each node.
pub trait DifferenceSource: Send + Sync {
    /// Returns the seed with which the database at `path` executes `sql`, or `None` to keep the seed from the log
    /// entry.
    fn seed_for(&self, path: &Path, sql: &str) -> Option<u64>;

    /// Called when the database at `path` replaces its write connection.
    fn on_reopen(&self, path: &Path);
}

static SOURCE: OnceLock<Arc<dyn DifferenceSource>> = OnceLock::new();

/// Installs `source` for the rest of this process. Only the first call has an effect.
pub fn install(source: Arc<dyn DifferenceSource>) {
    SOURCE.get_or_init(|| source);
}

/// See [`DifferenceSource::seed_for`].
pub fn seed_for(path: &Path, sql: &str) -> Option<u64> {
    SOURCE.get()?.seed_for(path, sql)
}

/// See [`DifferenceSource::on_reopen`].
pub fn report_reopen(path: &Path) {
    if let Some(source) = SOURCE.get() {
        source.on_reopen(path);
    }
}
