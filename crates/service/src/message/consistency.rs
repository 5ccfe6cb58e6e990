//! The consistency requirements that plain reads and read-only transactions share.

use protocol::request::ReadLevel;

/// The consistency requirements of a read.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ReadConsistency {
    /// The consistency level.
    #[prost(enumeration = "ReadLevel", tag = "1")]
    pub level: i32,
    /// A log index that must be applied before the read runs; 0 for none.
    #[prost(uint64, tag = "2")]
    pub min_index: u64,
    /// Timeout in microseconds for each wait before the read begins, such as the wait to confirm leadership or to reach
    /// `min_index`. 0 means that the request's timeout is used.
    #[prost(uint64, tag = "3")]
    pub wait_us: u64,
    /// The read is rejected if this node's last contact with the leader was more than this many microseconds ago; 0
    /// means no limit. Ignored on the leader.
    #[prost(uint64, tag = "4")]
    pub freshness_us: u64,
    /// If true, `freshness_us` limits not only the time since the last contact with the leader, but also how far this
    /// node's data may lag behind the leader's.
    #[prost(bool, tag = "5")]
    pub freshness_strict: bool,
}

impl ReadConsistency {
    /// Returns the requirements of a plain linearizable read.
    pub fn linearizable() -> Self {
        Self {
            level: ReadLevel::Linearizable.into(),
            ..Self::default()
        }
    }
}
