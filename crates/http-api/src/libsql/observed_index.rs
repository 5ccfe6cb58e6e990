//! Tracks the log index that the response to a libSQL request reports in `X-Quorlite-Index`.
//!
//! A driver passes the highest index that it has received as the `min_index` of its later reads, so that they never
//! return older data than the session has already read or written. An index that is too low would break that guarantee.
//! A missing index only makes the driver's next read linearizable.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use service::session::SqlResponse;
use service::{Error, Served};
use store::Node;

/// Stands for an unknown index. It exceeds every index, so later statements cannot replace it.
const UNKNOWN: u64 = u64::MAX;

/// An upper bound for the log entries that the statements of one request have read or written. Clones share the value,
/// because the headers of a streamed response are sent while its statements are still running.
#[derive(Clone, Debug, Default)]
pub struct ObservedIndex(Arc<AtomicU64>);

impl ObservedIndex {
    /// Records the result of statements that a client of `node` has run.
    pub fn record(&self, node: &Node, result: &Result<Served<SqlResponse>, Error>) {
        let index = result.as_ref().map_or(UNKNOWN, |served| match &served.response {
            SqlResponse::Rows(rows) => rows.index,
            SqlResponse::Reply(reply) if reply.index > 0 => reply.index,
            // A statement in a transaction has no index of its own.
            SqlResponse::Reply(_) if served.served_by.is_none() => node.visible_index_max(),
            SqlResponse::Reply(_) => UNKNOWN,
        });
        self.0.fetch_max(index, Ordering::Relaxed);
    }

    /// Returns the index, or 0 if it is unknown or no statement has run.
    pub fn get(&self) -> u64 {
        match self.0.load(Ordering::Relaxed) {
            UNKNOWN => 0,
            index => index,
        }
    }
}
