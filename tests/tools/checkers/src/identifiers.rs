//! The values that order and identify the operations of a history.

/// A position in the global order of client events.
pub type LogicalTime = u64;

/// The unique ID of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId {
    /// The client that sent the write.
    pub client: u64,
    /// The client's sequence number, starting at 1.
    pub sequence: u64,
}
