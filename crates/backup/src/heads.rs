//! Finds the histories in a catalog, and selects one. Clocks play no part.
//!
//! A *head* is the end of a history that nothing continues and that has not been retired. In this example, `b` continues
//! `a` only up to entry 40, so `a` and `b` are both heads, and an unattended restore must not guess:
//!
//! ```text
//!  a: 1–50 ──(after 40)──► b: 41–90
//! ```

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use store::history::{History, Point};

use crate::catalog::Catalog;
use crate::error::{Rejection, RejectionReason};

/// Which history an operation uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    /// The only head.
    Only,
    /// The history of the running node's database, or the only head if that database has never been written to.
    Own,
    /// The history with this ID, or the history that continues the cluster or the timeline with this ID.
    Named(u64),
}

impl Selector {
    /// Parses a history ID. An empty `text` selects `default`.
    pub fn parse(text: &str, default: Self) -> Result<Self, String> {
        if text.is_empty() {
            return Ok(default);
        }
        let invalid =
            || format!("invalid history ID {text:?}; expected 16 hexadecimal digits, as in the list of backups");
        parse_id(text).map(Self::Named).ok_or_else(invalid)
    }
}

/// Parses the ID of a history or a cluster.
pub(crate) fn parse_id(text: &str) -> Option<u64> {
    let id = u64::from_str_radix(text, 16).ok()?;
    (text.len() == 16).then_some(id)
}

/// The end of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HistoryEnd {
    /// The ID that users see.
    pub id: u64,
    pub point: Point,
    /// When the history was retired, in microseconds since the Unix epoch, or `None` for a head.
    pub retired_us: Option<i64>,
    /// Whether this is the history of the running node's database.
    pub is_own: bool,
}

impl HistoryEnd {
    pub fn is_head(&self) -> bool {
        self.retired_us.is_none()
    }
}

/// Returns the ends of the stored histories that have not been retired.
pub(crate) fn list_heads(catalog: &Catalog) -> Vec<HistoryEnd> {
    list_ends(catalog).into_iter().filter(HistoryEnd::is_head).collect()
}

/// Returns the ends of all stored histories, including the retired ones.
pub(crate) fn list_ends(catalog: &Catalog) -> Vec<HistoryEnd> {
    // The last index of each timeline that another timeline continues.
    let mut continued = BTreeMap::<u64, u64>::new();
    for parent in catalog.histories.timelines().filter_map(|timeline| timeline.parent) {
        let index = continued.entry(parent.timeline).or_default();
        *index = parent.index.max(*index);
        #[cfg(test)]
        if mutation::is_active(mutation::Mutation::IgnoreBranchPoint) {
            *index = u64::MAX;
        }
    }
    // The last index that each timeline has stored.
    let mut candidates = BTreeMap::<u64, u64>::new();
    for (timeline, states) in catalog.list_stored_states() {
        let end = candidates.entry(timeline).or_default();
        *end = (*end).max(*states.end());
    }
    for timeline in catalog.histories.timelines() {
        candidates.entry(timeline.id).or_default();
    }
    candidates.retain(|timeline, end| continued.get(timeline).is_none_or(|index| index < end));
    let own = catalog.database.and_then(|database| database.head);
    let to_end = |timeline| {
        let index = u64::MAX;
        let log = catalog.histories.log(Point { timeline, index });
        // What an ancestor stores or deletes after the branch point must not move the end.
        let stored_end = |(timeline, states): (u64, RangeInclusive<u64>)| {
            let end = log.end_of(timeline).filter(|end| end >= states.start())?;
            Some(end.min(*states.end()))
        };
        // A history that has stored no state has no end.
        let index = catalog.list_stored_states().filter_map(stored_end).max()?;
        let retirement = catalog.retirements.get(&timeline);
        Some(HistoryEnd {
            id: catalog.histories.timeline(timeline).map_or(timeline, |it| it.history),
            point: Point { timeline, index },
            retired_us: retirement.filter(|(end, _)| index <= *end).map(|(_, time_us)| *time_us),
            is_own: own.is_some_and(|own| own.timeline == timeline && index <= own.index),
        })
    };
    let mut ends: Vec<HistoryEnd> = candidates.into_keys().filter_map(to_end).collect();
    make_ids_unique(catalog, &mut ends);
    ends
}

/// Renames the histories that have inherited the same ID, except for the only head among them.
///
/// The new ID denotes the first state that no other history contains, so elections do not change it. It is the ID of
/// that state's timeline, plus the state's index if the timeline is shared. In the module's example, the heads are
/// `a + 41` and `b`. A configuration that names `a` from before the branch therefore matches both heads, and does not
/// silently select the abandoned branch.
fn make_ids_unique(catalog: &Catalog, ends: &mut [HistoryEnd]) {
    let inherited = ends.to_vec();
    for end in ends {
        let others = inherited.iter().filter(|it| it.id == end.id && it.point != end.point);
        let others: Vec<&HistoryEnd> = others.collect();
        let is_superseded = |other: &&HistoryEnd| end.is_head() && !other.is_head();
        if others.iter().all(is_superseded) {
            continue;
        }
        let others: Vec<History> = others.iter().map(|it| catalog.histories.history(it.point)).collect();
        let history = catalog.histories.history(end.point);
        let is_unshared = |point: &&Point| !others.iter().any(|other| other.contains(**point));
        let timeline = history.ends().iter().find(is_unshared).unwrap_or(&end.point).timeline;
        let shared_end = others.iter().filter_map(|other| other.end_of(timeline)).max();
        end.id = timeline.wrapping_add(shared_end.map_or(0, |index| index.wrapping_add(1)));
    }
}

/// Returns the points at which to store retirements, in that order, to retire the head `end`.
///
/// If a timeline's record is lost, its parent looks like a head. Next to another head, that is a conflict, but alone it
/// would be restored as the newest state. So with the last head, the ancestors of all histories are retired too.
pub(crate) fn list_retirements(catalog: &Catalog, ends: &[HistoryEnd], end: &HistoryEnd) -> Vec<Point> {
    let mut ancestors = BTreeMap::<u64, u64>::new();
    if ends.iter().all(|it| !it.is_head() || it.point == end.point) {
        for other in ends {
            let history = catalog.histories.history(other.point);
            for point in history.ends().iter().filter(|point| **point != other.point) {
                let index = ancestors.entry(point.timeline).or_default();
                *index = point.index.max(*index);
            }
        }
    }
    let is_needed = |point: &Point| {
        let retirement = catalog.retirements.get(&point.timeline);
        catalog.histories.timeline(point.timeline).is_some() && retirement.is_none_or(|(index, _)| *index < point.index)
    };
    let ancestors = ancestors.into_iter().map(|(timeline, index)| Point { timeline, index });
    ancestors.filter(is_needed).chain([end.point]).collect()
}

/// Returns the history of the running node's database, whether or not it is a head.
pub(crate) fn find_own(catalog: &Catalog, ends: &[HistoryEnd]) -> Option<HistoryEnd> {
    let point = catalog.database?.head?;
    let unlisted = HistoryEnd {
        id: catalog.histories.timeline(point.timeline)?.history,
        point,
        retired_us: None,
        is_own: true,
    };
    Some(ends.iter().find(|end| end.is_own).copied().unwrap_or(unlisted))
}

/// Returns the history that `selector` means.
pub(crate) fn select(catalog: &Catalog, ends: &[HistoryEnd], selector: Selector) -> Result<HistoryEnd, Rejection> {
    match selector {
        Selector::Own if catalog.database.is_some() => find_own(catalog, ends).ok_or_else(|| {
            RejectionReason::Empty.reject(format!("there is no backup of this cluster at {}", catalog.location))
        }),
        Selector::Only | Selector::Own => {
            let heads = Vec::from_iter(ends.iter().copied().filter(HistoryEnd::is_head));
            match (&heads[..], ends) {
                ([head], _) => Ok(*head),
                (_, []) => Err(RejectionReason::Empty.reject(format!("there is no backup at {}", catalog.location))),
                ([], _) => Err(reject_choice(catalog, "only retired histories", ends)),
                _ => Err(reject_choice(catalog, "several histories", &heads)),
            }
        }
        Selector::Named(id) => {
            if let Some(exact) = ends.iter().find(|end| end.id == id) {
                return Ok(*exact);
            }
            let has_id = |point: &Point| {
                let timeline = catalog.histories.timeline(point.timeline);
                // The difference is 0 for the timeline's own ID. See `make_ids_unique` for the other values.
                id.wrapping_sub(point.timeline) <= point.index
                    || timeline.is_some_and(|it| it.cluster == id || it.history == id)
            };
            let found = select_where(catalog, ends, |history| history.ends().iter().any(has_id))?;
            found.ok_or_else(|| Rejection {
                reason: RejectionReason::NoMatch,
                ..reject_choice(catalog, &format!("no history with the ID {id:016x}"), ends)
            })
        }
    }
}

/// Returns the one history that `is_match` accepts. Retired histories count only if no head matches.
pub(crate) fn select_where(
    catalog: &Catalog,
    ends: &[HistoryEnd],
    is_match: impl Fn(&History) -> bool,
) -> Result<Option<HistoryEnd>, Rejection> {
    let mut found = ends.to_vec();
    found.retain(|end| is_match(&catalog.histories.history(end.point)));
    if found.iter().any(HistoryEnd::is_head) {
        found.retain(HistoryEnd::is_head);
    }
    match found[..] {
        [] | [_] => Ok(found.pop()),
        _ => Err(reject_choice(catalog, "several histories that match", &found)),
    }
}

fn reject_choice(catalog: &Catalog, content: &str, ends: &[HistoryEnd]) -> Rejection {
    let mut message = format!("{} contains {content}", catalog.location);
    if !ends.is_empty() {
        message = format!(
            "{message}; select one with {}",
            format_choices(catalog, "--history", ends)
        );
    }
    RejectionReason::SeveralHeads.reject(message)
}

/// Formats `command` with the ID and the description of each of `ends`, as alternatives for a user.
pub(crate) fn format_choices(catalog: &Catalog, command: &str, ends: &[HistoryEnd]) -> String {
    let format_choice = |end: &HistoryEnd| format!("{command} {:016x} ({})", end.id, describe(catalog, end));
    Vec::from_iter(ends.iter().map(format_choice)).join(" or ")
}

/// Describes a history in a few words, so that a user can distinguish it from the others.
pub(crate) fn describe(catalog: &Catalog, end: &HistoryEnd) -> String {
    let timeline = end.point.timeline;
    if catalog.is_foreign(timeline) {
        return "files without a manifest".to_owned();
    }
    let Some(cluster) = catalog.histories.cluster_of(timeline) else {
        return "objects without a timeline record".to_owned();
    };
    let owner = if end.is_own {
        "this cluster".to_owned()
    } else {
        format!("cluster {cluster:016x}")
    };
    format!("{owner}, up to entry {}", end.point.index)
}
