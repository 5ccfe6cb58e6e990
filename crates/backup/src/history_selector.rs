//! Selects the history to restore from a storage location.
//!
//! Several histories can share a location, e.g. a lost cluster and its replacement, or a cluster and a clone of its
//! volume. [`store::history`] determines which of them are candidates. An operator can name one in an `-auto-restore`
//! file or with `--cluster`.

use store::history::{Histories, Point, StoredPoint};

use crate::error::Error;
use crate::timestamp::format_utc;

/// Which history to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HistorySelector {
    /// The history that has superseded all others.
    Latest,
    /// The history of the cluster or timeline with this ID.
    Named(u64),
}

impl HistorySelector {
    /// Parses a hexadecimal cluster or history ID. An empty text selects the latest history.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(Self::Latest);
        }
        let id = parse_id(text).ok_or_else(|| format!("invalid ID {text:?}; expected 16 hexadecimal digits"))?;
        Ok(Self::Named(id))
    }

    /// Returns the last stored state of the selected history. `location` describes the storage for messages.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Invalid`], with a list of the candidates, unless exactly one history matches.
    pub fn select(self, histories: &Histories, stored: &[StoredPoint], location: &str) -> Result<Point, Error> {
        let candidates = match self {
            Self::Latest => histories.candidates(stored),
            Self::Named(name) => histories.find_named(stored, name),
        };
        match candidates[..] {
            [only] => Ok(only.point),
            [] => Err(Error::Invalid(format!(
                "{location} has no backup of the specified cluster or history; it contains: {}",
                describe_heads(histories, &histories.heads(stored))
            ))),
            _ => Err(Error::Invalid(format!(
                "{location} contains several histories, because clusters ran concurrently or a volume was cloned or \
                 rolled back: {}; select a history with --cluster ID, or with \"cluster\" in the -auto-restore file",
                describe_heads(histories, &candidates)
            ))),
        }
    }
}

/// Describes the histories that end at `heads`, for messages.
pub(crate) fn describe_heads(histories: &Histories, heads: &[StoredPoint]) -> String {
    let describe = |head: &StoredPoint| {
        format!(
            "history {:016x} (cluster {:016x}, up to entry {}, last stored at {} UTC)",
            head.point.timeline,
            histories.cluster_of(head.point.timeline).unwrap_or(0),
            head.point.index,
            format_utc(head.time_us)
        )
    };
    heads.iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// Parses a hexadecimal ID, as shown in `/status` and in object names.
pub(crate) fn parse_id(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}
