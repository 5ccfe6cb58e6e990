//! Sets up the write connection for one entry, and returns it to its defaults afterward.
//!
//! These options cannot belong to the transaction. One entry can span several transactions, because a retry starts with
//! a rollback. The commit also belongs to no entry, so corruption that it finds must not be blamed on the last one.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use common::grants::TableGrants;
use protocol::fault;

use crate::write::engine::authorizer_state::{Finality, WriterMode};
use crate::write::engine::context::WriterContext;

/// How an entry is executed.
#[derive(Clone, Copy, Debug)]
pub struct EntryOptions {
    /// Whether the entry is in the log. If a [`Finality::Tentative`] write finds corruption, it fails with
    /// [`Error::Unrepeatable`](crate::Error::Unrepeatable), or requests a retry without the failed statement; see
    /// [`RetryState::take_unrepeatable_failure`](crate::RetryState::take_unrepeatable_failure).
    pub finality: Finality,
    /// The memory that the entry may use, in bytes. The default is [`SqlLimits::entry_memory_max`].
    ///
    /// [`SqlLimits::entry_memory_max`]: crate::SqlLimits::entry_memory_max
    pub memory_bytes_max: Option<i64>,
    /// Whether to compute the entry's row hash; see docs/internals/formats.md#row-hash.
    pub hashes_rows: bool,
}

/// The options of a write outside of any [`EntryScope`].
impl Default for EntryOptions {
    fn default() -> Self {
        Self {
            finality: Finality::Committed,
            memory_bytes_max: None,
            hashes_rows: false,
        }
    }
}

/// Keeps the [`EntryOptions`] of the running entry in effect until it is dropped.
#[must_use = "the options end with this value"]
pub struct EntryScope {
    context: Arc<WriterContext>,
    default_memory_bytes_max: i64,
}

impl EntryScope {
    pub(super) fn begin(context: &Arc<WriterContext>, options: EntryOptions) -> Self {
        let default_memory_bytes_max = context.memory_bytes_max.load(Relaxed);
        if let Some(bytes_max) = options.memory_bytes_max {
            context.memory_bytes_max.store(bytes_max, Relaxed);
        }
        let finality = options.finality;
        fault!(QuarantineOnStatementCorruption, let finality = Finality::Committed);
        context.authorizer.set_mode(WriterMode::Request(finality));
        if options.hashes_rows {
            context.callbacks.row_hash.lock().start();
        }
        Self {
            context: Arc::clone(context),
            default_memory_bytes_max,
        }
    }

    /// Makes the entry fail with [`Error::TableAccessDenied`](crate::Error::TableAccessDenied) if `grants` do not allow
    /// one of its statements. The entry must be [`Finality::Tentative`].
    pub fn restrict_to(&self, grants: &TableGrants) {
        assert_eq!(self.context.authorizer.mode().finality(), Finality::Tentative);
        *self.context.grants.lock() = Some(Arc::new(grants.clone()));
    }

    /// Ends the entry, and returns the hash of the rows that it has changed since the last rollback. Returns `None` if
    /// they were not hashed.
    pub fn finish(self) -> Option<u64> {
        self.context.callbacks.row_hash.lock().finish()
    }
}

impl Drop for EntryScope {
    fn drop(&mut self) {
        let context = &self.context;
        context.callbacks.row_hash.lock().finish();
        *context.grants.lock() = None;
        context.authorizer.set_mode(WriterMode::Request(Finality::Committed));
        context.memory_bytes_max.store(self.default_memory_bytes_max, Relaxed);
    }
}
