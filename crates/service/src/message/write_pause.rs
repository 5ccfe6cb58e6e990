//! The messages with which a cluster pauses and resumes writes.

/// A request to change the cluster setting `writes`.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct WriteModeRequest {
    /// Whether to pause writes instead of resuming them.
    #[prost(bool, tag = "1")]
    pub pauses: bool,
    /// Whether a pause only repeats its steps if writes are already paused, and otherwise does nothing.
    #[prost(bool, tag = "2")]
    pub only_repeats: bool,
}

/// A request to one member, which the leader repeats until the member's [`PauseProgress`] completes the step.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct PauseStepRequest {
    /// What the member does.
    #[prost(enumeration = "PauseStep", tag = "1")]
    pub step: i32,
    /// The log index that a voter must have applied to complete the step.
    #[prost(uint64, tag = "2")]
    pub index: u64,
}

/// A member's steps during a pause, in order. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum PauseStep {
    /// Only reports the progress.
    CatchUp = 0,
    /// Rejects new queued writes and write transactions.
    Drain = 1,
    /// Like [`Self::Drain`], until the member has applied the pause.
    Apply = 2,
    /// Flushes the database, and purges the log through the pause.
    Purge = 3,
    /// Ends the drain after a failure.
    Cancel = 4,
}

/// The state of a member after a [`PauseStepRequest`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct PauseProgress {
    /// The applied index, or the index in the request if that is lower.
    #[prost(uint64, tag = "1")]
    pub applied_index: u64,
    /// The number of open write transactions.
    #[prost(uint64, tag = "2")]
    pub transaction_count: u64,
    /// The number of queued writes that have not been applied.
    #[prost(uint64, tag = "3")]
    pub queued_count: u64,
    /// The version of SQLite that the member runs.
    #[prost(string, tag = "4")]
    pub sqlite_version: String,
    /// The index of the entry that the member cannot apply, if there is one.
    #[prost(uint64, optional, tag = "5")]
    pub blocked_index: Option<u64>,
    /// Whether the member is receiving a copy of the leader's database.
    #[prost(bool, tag = "6")]
    pub is_copying: bool,
}
