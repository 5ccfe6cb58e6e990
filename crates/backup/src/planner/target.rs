//! The state that a user wants to restore.

use crate::heads::parse_id;
use crate::timestamp::parse_time;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Newest,
    /// A time in microseconds since the Unix epoch.
    Time(i64),
    /// The state after a log entry. Indexes start over after a restore, so the cluster may be needed too.
    Index {
        cluster: Option<u64>,
        index: u64,
    },
    /// The state in the backup with this name.
    Backup(String),
}

impl Target {
    /// Parses `INDEX`, `CLUSTER:INDEX` or a time. An empty `text` means the newest state.
    pub fn parse(text: &str) -> Result<Self, String> {
        let qualified = text
            .split_once(':')
            .and_then(|(cluster, index)| Some((Some(parse_id(cluster)?), index)));
        let (cluster, index) = qualified.unwrap_or((None, text));
        match index.parse() {
            Ok(index) => Ok(Self::Index { cluster, index }),
            Err(_) if text.is_empty() => Ok(Self::Newest),
            Err(_) => parse_time(text).map(Self::Time),
        }
    }
}
