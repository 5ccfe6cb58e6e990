//! Confirms reads with a quorum. [`index`] is the entry point.

pub(super) mod confirmation;
pub(crate) mod index;
pub(super) mod quorum;
mod recency;
pub(super) mod rounds;
