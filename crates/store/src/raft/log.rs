//! This node's Raft log: its storage, its write latency, and the checks that detect lost entries.

pub(super) mod check;
pub(crate) mod evidence;
pub(crate) mod latency;
pub(crate) mod storage;
