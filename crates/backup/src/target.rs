//! What a user wants to restore: a [`Selector`] for the history, and a [`Target`] within it.

use std::fmt;

use store::history::{ClusterId, HistoryId, TimelineId};

use crate::timestamp::parse_time;

/// Which history an operation uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    /// The only head.
    Only,
    /// The history of the running node's database, or the only head if that database has never been written to.
    Own,
    /// The history with this ID, or the history that continues the cluster or the timeline with this ID.
    Named(AnyId),
}

impl Selector {
    /// Parses a history ID. An empty `text` selects `default`.
    pub fn parse(text: &str, default: Self) -> Result<Self, String> {
        match AnyId::parse(text) {
            Some(id) => Ok(Self::Named(id)),
            None if text.is_empty() => Ok(default),
            None => Err(format!(
                "invalid history ID {text:?}; expected 16 hexadecimal digits, as in the list of backups"
            )),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Newest,
    /// A time in microseconds since the Unix epoch.
    Time(i64),
    /// The state after a log entry. Indexes start over after a restore, so the cluster or the timeline that wrote the
    /// entry may be needed too.
    Index {
        writer: Option<AnyId>,
        index: u64,
    },
    /// The state in the backup with this name.
    Backup(String),
}

impl Target {
    /// Parses `INDEX`, `CLUSTER:INDEX` or a time. An empty `text` means the newest state.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(Self::Newest);
        }
        if let Ok(index) = text.parse() {
            return Ok(Self::Index { writer: None, index });
        }
        if let Some((writer, index)) = text.split_once(':')
            && let Some(writer) = AnyId::parse(writer)
            && let Ok(index) = index.parse()
        {
            return Ok(Self::Index {
                writer: Some(writer),
                index,
            });
        }
        parse_time(text).map(Self::Time)
    }
}

/// Checks that `text` is a time, `INDEX` or `CLUSTER:INDEX`.
///
/// # Errors
///
/// Returns a message that shows the expected format.
pub fn check_target(text: &str) -> Result<(), String> {
    Target::parse(text).map(drop)
}

/// Formats `CLUSTER:INDEX`. The HTTP API shows zeros for a foreign file, which has no writer.
pub(crate) fn format_qualified_index(writer: Option<AnyId>, index: u64) -> String {
    match writer {
        Some(writer) => format!("{writer}:{index}"),
        None => format!("0000000000000000:{index}"),
    }
}

/// An ID in a command, where nothing shows whether it belongs to a history, a cluster or a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AnyId(pub u64);

impl AnyId {
    fn parse(text: &str) -> Option<Self> {
        let id = u64::from_str_radix(text, 16).ok()?;
        (text.len() == 16).then_some(Self(id))
    }

    pub fn as_history(self) -> HistoryId {
        HistoryId(self.0)
    }

    pub fn as_cluster(self) -> ClusterId {
        ClusterId(self.0)
    }

    pub fn as_timeline(self) -> TimelineId {
        TimelineId(self.0)
    }
}

impl fmt::Display for AnyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
