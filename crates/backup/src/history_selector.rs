//! Selects the history to restore from a storage location.
//!
//! Several histories can share a location, e.g. a lost cluster and its replacement, or a cluster and a clone of its
//! volume. [`store::history`] determines which of them are candidates. An operator can name one in an `-auto-restore`
//! file or with `--cluster`.

use std::collections::BTreeSet;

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

    /// Like [`Self::select`], for `-auto-restore`. Its file outlives the restore, so a name that was left in it must not
    /// discard what the restored cluster has written. `starts` contains the first state of clusters whose later states
    /// may not be linked to it in `histories`.
    ///
    /// # Errors
    ///
    /// Also returns [`Error::Invalid`] if a cluster that descends from the named history has stored data after it.
    pub fn select_unattended(
        self,
        histories: &Histories,
        stored: &[StoredPoint],
        starts: &[Point],
        location: &str,
    ) -> Result<Point, Error> {
        let selected = self.select(histories, stored, location)?;
        if self == Self::Latest {
            return Ok(selected);
        }
        let cluster_of = |point: Point| histories.cluster_of(point.timeline);
        let named = histories.history(selected);
        let is_descendant = |point: &Point| {
            let history = histories.history(*point);
            let fork = history
                .ends()
                .iter()
                .rfind(|end| cluster_of(**end) == cluster_of(selected));
            cluster_of(*point) != cluster_of(selected)
                && fork.is_some_and(|fork| named.contains(*fork) || history.contains(selected))
        };
        let heads = histories.heads(stored);
        let points = heads.iter().map(|head| head.point).chain(starts.iter().copied());
        let descendants = BTreeSet::from_iter(points.filter(is_descendant).map(cluster_of));
        let own = stored.iter().filter(|it| it.point.timeline == selected.timeline);
        let time_us = own.map(|it| it.time_us).max().unwrap_or(0);
        let mut newer = heads;
        newer.retain(|head| head.time_us > time_us && descendants.contains(&cluster_of(head.point)));
        if newer.is_empty() {
            return Ok(selected);
        }
        Err(Error::Invalid(format!(
            "\"cluster\" in the -auto-restore file selects {}, but {location} contains newer data from its descendants: \
             {}; remove \"cluster\", or change it to one of these; to restore the older history deliberately, use \
             quorlited restore --cluster ID for a log archive, or quorlite restore backup NAME for a backup",
            describe_heads(
                histories,
                &[StoredPoint {
                    point: selected,
                    time_us
                }]
            ),
            describe_heads(histories, &newer)
        )))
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
