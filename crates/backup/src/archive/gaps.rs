//! Finds the entries that a search of the log archive cannot see. Otherwise, "no write matches" would wrongly suggest
//! that a write never happened.
//!
//! ```text
//!  1 ……… 100 │ segment 101–230 │ 231 ……… 300 │ segment 301–340 │ 341 ……… 345
//!  before the archive            missing                         not archived yet
//! ```

use std::ops::RangeInclusive;

use store::node::archive::RecoveryTarget;

use crate::reports::{SearchGap, SearchGapKind};
use crate::timestamp::format_utc;

#[cfg(test)]
mod tests;

/// A position in the log.
#[derive(Clone, Copy)]
pub(super) struct LogPoint {
    pub index: u64,
    /// The time of the last write at or before `index`, in microseconds since the Unix epoch.
    pub time_us: i64,
}

/// Collects the gaps in the range of one search, from the positions of the archive's objects.
pub(super) struct GapFinder {
    since_us: i64,
    until: RecoveryTarget,
    first_base: Option<LogPoint>,
    last_base: Option<LogPoint>,
    /// The end of the part of the log that has been examined.
    end: LogPoint,
    gaps: Vec<SearchGap>,
}

impl GapFinder {
    /// Starts at the last of the base backups `bases`, which are in log order, that precedes `since_us`.
    pub fn new(bases: &[LogPoint], since_us: i64, until: RecoveryTarget) -> Self {
        let start = bases.iter().take_while(|base| base.time_us <= since_us).last();
        Self {
            since_us,
            until,
            first_base: bases.first().copied(),
            last_base: bases.last().copied(),
            end: start.copied().unwrap_or(LogPoint {
                index: 0,
                time_us: i64::MIN,
            }),
            gaps: Vec::new(),
        }
    }

    /// Returns the index after which the next log segment is expected.
    pub fn end_index(&self) -> u64 {
        self.end.index
    }

    /// Records the next log segment, which contains the entries from `first` through `last`.
    pub fn add_segment(&mut self, first: u64, last: LogPoint) {
        self.skip_archived_range(LogPoint {
            index: first.saturating_sub(1),
            ..last
        });
        if last.index > self.end.index {
            self.end = last;
        }
    }

    /// Returns the gaps in log order. `current` is the state of the running cluster, if there is one.
    pub fn finish(mut self, current: Option<LogPoint>) -> Vec<SearchGap> {
        // Entries that are not writes advance the index but not the time. A search does not list them anyway.
        if let Some(base) = self.last_base
            && base.time_us > self.end.time_us
        {
            self.skip_archived_range(base);
        }
        if let Some(current) = current
            && current.time_us > self.end.time_us
        {
            self.skip_to(current, SearchGapKind::NotArchivedYet);
        }
        self.gaps
    }

    /// Records that no segment contains the entries through `point`, although the archive continues afterward.
    fn skip_archived_range(&mut self, point: LogPoint) {
        if let Some(base) = self.first_base {
            let index = base.index.min(point.index);
            self.skip_to(LogPoint { index, ..base }, SearchGapKind::BeforeArchive);
        }
        self.skip_to(point, SearchGapKind::Missing);
    }

    fn skip_to(&mut self, point: LogPoint, kind: SearchGapKind) {
        if point.index <= self.end.index {
            return;
        }
        let start = std::mem::replace(&mut self.end, point);
        let starts_in_range = match self.until {
            RecoveryTarget::Index(index) => start.index < index,
            until => until.time_us().is_none_or(|time_us| start.time_us <= time_us),
        };
        if !starts_in_range || point.time_us < self.since_us {
            return;
        }
        let end = format_utc(point.time_us);
        let reason = match kind {
            SearchGapKind::BeforeArchive => format!("the log archive begins at {end} UTC"),
            SearchGapKind::NotArchivedYet => {
                "they are not archived yet; check the archive's status on the leader".to_owned()
            }
            _ if start.time_us == i64::MIN => format!("the log archive has a gap before {end} UTC"),
            _ => format!(
                "the log archive has a gap between {} and {end} UTC",
                format_utc(start.time_us)
            ),
        };
        self.gaps.push(make_gap(kind, start.index + 1..=point.index, &reason));
    }
}

/// Returns the gap for the SQL dumps that were loaded at `indexes`, which are in log order.
pub(super) fn describe_sql_dumps(indexes: &[u64]) -> Option<SearchGap> {
    let first_index = *indexes.first()?;
    let last_index = *indexes.last()?;
    let dumps = match indexes.len() {
        1 => format!("the SQL dump that entry {first_index} loaded"),
        count => format!("{count} SQL dumps that were loaded from entry {first_index} to entry {last_index}"),
    };
    Some(SearchGap {
        kind: SearchGapKind::SqlDump,
        first_index,
        last_index,
        message: format!("could not search the statements in {dumps}"),
    })
}

fn make_gap(kind: SearchGapKind, indexes: RangeInclusive<u64>, reason: &str) -> SearchGap {
    let (first_index, last_index) = indexes.into_inner();
    SearchGap {
        kind,
        first_index,
        last_index,
        message: format!("could not search entries {first_index} to {last_index}, because {reason}"),
    }
}
