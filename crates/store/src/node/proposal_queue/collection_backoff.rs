//! Keeps the proposer from waiting for further COMMITs while that gains nothing.
//!
//! The wait only adds latency if the clients are distant, or if each transaction reads a page that the previous one has
//! written, as inserts into one table do.

/// The maximum number of proposals between two attempts to collect.
const SKIPPED_MAX: u32 = 64;

/// Exponential backoff after collections that have added no request, counted in proposals.
#[derive(Default)]
pub(super) struct CollectionBackoff {
    remaining: u32,
    after_next_failure: u32,
}

impl CollectionBackoff {
    /// Returns whether the next proposal should wait for further COMMITs.
    pub(super) fn should_collect(&mut self) -> bool {
        let is_due = self.remaining == 0;
        self.remaining = self.remaining.saturating_sub(1);
        is_due
    }

    /// Records that a collection has added `count` requests to its proposal.
    pub(super) fn record_collection(&mut self, count: usize) {
        if count > 0 {
            self.after_next_failure = 0;
        } else {
            self.remaining = self.after_next_failure;
            self.after_next_failure = (2 * self.after_next_failure).clamp(1, SKIPPED_MAX);
        }
    }
}
