//! The stored part of one log: the backups and the runs of a history between two restores from another cluster.
//!
//! The stored [`Range`]s of a log determine which state a time means. They include objects that are corrupt or cannot be
//! decrypted, so that the meaning of a target does not depend on them. [`Access`] then determines whether that state can
//! be reached.

use std::ops::RangeInclusive;

use sqlite::clock::SKEW_MAX_US;
use store::history::{Point, Timeline, TimelineId, TimelinePath};

use crate::catalog::{Catalog, Run};
use crate::names::{Backup, BackupKind, Trust};

/// Which objects a plan may use.
#[derive(Clone, Debug, Default)]
pub(crate) struct Access {
    /// The IDs of the available keys, or `None` to ignore encryption.
    pub keys: Option<Vec<u32>>,
    /// Whether suspect backups are acceptable if no other backup reaches the target.
    pub accepts_suspect: bool,
}

impl Access {
    pub fn has_key(&self, key: u32) -> bool {
        self.keys.as_ref().is_none_or(|keys| keys.contains(&key))
    }
}

/// Orders the entries of a history, in which indexes start over with each log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    /// The [`Log::number`].
    pub log: usize,
    pub index: u64,
}

/// The states `first..=last` of one log, between which all entries are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Range {
    /// The [`Log::number`].
    pub log: usize,
    pub first: u64,
    pub last: u64,
    /// The time of the last write at or before `first`.
    pub start_us: i64,
    /// The time of the last write at or before `last`.
    pub end_us: i64,
    /// Until when the database is known to have had the state `last`.
    pub until_us: i64,
}

impl Range {
    /// Returns whether `next`, which does not begin earlier, follows without a gap or a backward jump of the clock.
    fn is_continued_by(&self, next: &Self) -> bool {
        let is_appended = next.first == self.last && next.last > self.last;
        let jumps_backward = is_appended && self.end_us.saturating_sub(next.start_us) > SKEW_MAX_US;
        next.first <= self.last && !jumps_backward
    }

    fn extend(&mut self, next: &Self) {
        if next.last < self.last {
            return;
        }
        self.last = next.last;
        if next.end_us > self.end_us {
            // A later write ends the time during which the previous state was known to be current.
            self.end_us = next.end_us;
            self.until_us = next.until_us;
        } else {
            self.until_us = self.until_us.max(next.until_us);
        }
    }
}

/// All lists are in log order.
pub(crate) struct Log<'c> {
    catalog: &'c Catalog,
    /// How many logs precede this log in its history.
    pub number: usize,
    pub path: TimelinePath,
    last_timeline: TimelineId,
    /// The timelines of `path` that have a record.
    pub timelines: Vec<&'c Timeline>,
    /// The timelines that began with a restore.
    pub restores: Vec<&'c Timeline>,
    pub backups: Vec<&'c Backup>,
    pub runs: Vec<Run>,
    /// The stored states, split at each gap and at each backward jump of the clock.
    pub ranges: Vec<Range>,
}

impl<'c> Log<'c> {
    /// Returns the logs of the history that ends at `end`, oldest first. There is at least one.
    pub fn list(catalog: &'c Catalog, end: Point) -> Vec<Self> {
        let mut logs = Vec::new();
        for path in catalog.tree.logs(end).into_iter().rev() {
            if let Some(&last) = path.ends().last() {
                logs.push(Self::new(catalog, logs.len(), path, last.timeline));
            }
        }
        logs
    }

    fn new(catalog: &'c Catalog, number: usize, path: TimelinePath, last_timeline: TimelineId) -> Self {
        let mut log = Self {
            catalog,
            number,
            path,
            last_timeline,
            timelines: Vec::new(),
            restores: Vec::new(),
            backups: Vec::new(),
            runs: Vec::new(),
            ranges: Vec::new(),
        };
        for end in log.path.ends() {
            log.backups.extend(catalog.backups_up_to(*end));
            log.runs.extend(catalog.runs_up_to(*end));
            if let Some(timeline) = catalog.tree.timeline(end.timeline) {
                log.timelines.push(timeline);
                if timeline.source.is_some() && timeline.first_index <= end.index {
                    log.restores.push(timeline);
                }
            }
        }
        log.backups
            .sort_by_key(|backup| (backup.point.index, backup.taken_us, backup.point.timeline));
        log.runs.sort_by_key(|run| (run.start(), run.last(), run.span.timeline));
        for next in log.list_ranges_of_objects() {
            match log.ranges.last_mut() {
                Some(range) if range.is_continued_by(&next) => range.extend(&next),
                _ => log.ranges.push(next),
            }
        }
        log.discard_times_of_fast_clocks();
        log
    }

    /// Returns one range for each backup, restore and run, in log order.
    fn list_ranges_of_objects(&self) -> Vec<Range> {
        let mut ranges = Vec::new();
        for backup in &self.backups {
            ranges.push(Range {
                until_us: self.find_current_until_us(backup),
                ..self.range_of_state(backup.point.index, backup.clock_us)
            });
        }
        for restore in &self.restores {
            ranges.push(self.range_of_state(restore.first_index, restore.started_us));
        }
        for run in &self.runs {
            ranges.push(Range {
                first: run.start(),
                start_us: run.span.start_us,
                ..self.range_of_state(run.last(), run.end_us())
            });
        }
        ranges.sort_by_key(|range| (range.first, range.last));
        ranges
    }

    /// Returns the range that contains only the state `index`, whose last write was at `clock_us`.
    pub fn range_of_state(&self, index: u64, clock_us: i64) -> Range {
        Range {
            log: self.number,
            first: index,
            last: index,
            start_us: clock_us,
            end_us: clock_us,
            until_us: clock_us,
        }
    }

    /// Returns until when `backup` shows that the database had its state.
    fn find_current_until_us(&self, backup: &Backup) -> i64 {
        // The empty database is rebuilt from the log, after it has been written to.
        if backup.is_initial() {
            return backup.clock_us;
        }
        let mut until_us = backup.taken_us;
        // A clone may have begun its timeline, and written to it, before the original took the backup.
        let next = self
            .timelines
            .partition_point(|timeline| timeline.first_index <= backup.point.index);
        if let Some(next) = self.timelines.get(next) {
            until_us = until_us.min(next.started_us);
        }
        until_us.max(backup.clock_us)
    }

    /// A backup whose clock was ahead does not show how long its state was current.
    fn discard_times_of_fast_clocks(&mut self) {
        let now_us = self.catalog.now_us;
        let mut next_start_us = now_us;
        for range in self.ranges.iter_mut().rev() {
            let is_in_future = range.until_us > now_us.saturating_add(SKEW_MAX_US);
            let overlaps_next = range.until_us > next_start_us.saturating_add(SKEW_MAX_US);
            // If the writes go back in time too, the clock was set back, and the times really have occurred twice.
            let are_writes_in_order = range.end_us < next_start_us;
            if is_in_future || (overlaps_next && are_writes_in_order) {
                range.until_us = range.end_us;
            }
            next_start_us = range.start_us;
        }
    }

    /// Identifies the state `index` of this log in the whole catalog.
    pub fn point(&self, index: u64) -> Point {
        Point {
            timeline: self.last_timeline,
            index,
        }
    }

    pub fn position(&self, index: u64) -> Position {
        Position {
            log: self.number,
            index,
        }
    }

    /// Returns the index of the first state that is known to belong to this log, whether or not it is stored.
    pub fn first_index(&self) -> u64 {
        let Some(first) = self.timelines.first() else { return 0 };
        match first.parent {
            Some(parent) if first.continues_log() => parent.index,
            Some(_) => first.first_index,
            None => 0,
        }
    }

    /// Returns the index of the newest stored state.
    pub fn last_stored_index(&self) -> Option<u64> {
        Some(self.ranges.last()?.last)
    }

    /// Returns the restore with which this log began, unless there was none or its record has expired.
    pub fn initial_restore(&self) -> Option<&'c Timeline> {
        self.restores
            .first()
            .copied()
            .filter(|restore| !restore.continues_log())
    }

    /// Returns the timeline that wrote entry `index`.
    pub fn timeline_at(&self, index: u64) -> Option<&'c Timeline> {
        for timeline in &self.timelines {
            if self.path.contains(Point {
                timeline: timeline.id,
                index,
            }) {
                return Some(timeline);
            }
        }
        self.timelines.last().copied()
    }

    pub fn is_foreign(&self) -> bool {
        self.catalog.is_foreign(self.last_timeline)
    }

    /// Returns the stored size of the backups and the runs.
    fn stored_bytes(&self) -> u64 {
        let backups = self.backups.iter().map(|backup| backup.bytes);
        let runs = self.runs.iter().map(|run| run.stored_bytes);
        backups.chain(runs).fold(0, u64::saturating_add)
    }

    /// Returns whether a plan may start from `backup`, apart from whether it is suspect.
    pub fn is_readable(&self, backup: &Backup, access: &Access) -> bool {
        !self.catalog.lost.contains(backup) && (backup.kind == BackupKind::Foreign || access.has_key(backup.key))
    }

    pub fn readable_runs(&self, access: &Access) -> impl Iterator<Item = &Run> {
        self.runs
            .iter()
            .filter(|run| !run.is_corrupt && access.has_key(run.span.key))
    }

    /// Returns the states around `index` among which any state can be replayed from any earlier state.
    pub fn find_replayable_around(&self, index: u64, access: &Access) -> RangeInclusive<u64> {
        let mut connected = 0..=0;
        for run in self.readable_runs(access) {
            if run.start() <= *connected.end() {
                connected = *connected.start()..=run.last().max(*connected.end());
            } else if run.start() <= index {
                connected = run.start()..=run.last();
            } else {
                break;
            }
        }
        if connected.contains(&index) {
            connected
        } else {
            index..=index
        }
    }

    /// Returns the newest backup that `filter` accepts, and from which the state `index` can be reached.
    pub fn find_base(&self, index: u64, access: &Access, filter: BaseFilter<'_>) -> Option<&'c Backup> {
        let start = *self.find_replayable_around(index, access).start();
        self.find_newest(start..=index, access, |backup| {
            (backup.is_replayable || backup.point.index == index) && filter.accepts(backup)
        })
    }

    /// Returns the newest backup from which the entries after `index` can be restored once they are archived.
    pub fn find_base_for_archiving(&self, index: u64, access: &Access) -> Option<&'c Backup> {
        let start = *self.find_replayable_around(index, access).start();
        self.find_newest(start..=u64::MAX, access, |backup| backup.is_replayable)
    }

    /// Returns the newest usable backup that `is_wanted` accepts, and whose index is in `indexes`.
    pub fn find_newest(
        &self,
        indexes: RangeInclusive<u64>,
        access: &Access,
        is_wanted: impl Fn(&Backup) -> bool,
    ) -> Option<&'c Backup> {
        let mut newest_suspect = None;
        for backup in self.backups.iter().rev().copied() {
            if !indexes.contains(&backup.point.index) || !is_wanted(backup) || !self.is_readable(backup, access) {
                continue;
            }
            if self.catalog.trust_of(backup) == Trust::Trusted {
                return Some(backup);
            }
            if access.accepts_suspect {
                newest_suspect.get_or_insert(backup);
            }
        }
        newest_suspect
    }
}

/// Returns the time of the last stored write in the `logs` of a history, unless it is unknown.
pub(crate) fn find_last_write_us(logs: &[Log<'_>]) -> Option<i64> {
    let end_us = logs.last()?.ranges.last()?.end_us;
    // The name of a foreign file need not contain a time.
    (end_us > 0).then_some(end_us)
}

/// Returns the stored size of the `logs` of a history.
pub(crate) fn sum_stored_bytes(logs: &[Log<'_>]) -> u64 {
    logs.iter().map(Log::stored_bytes).fold(0, u64::saturating_add)
}

/// The backups from which a replay may start.
#[derive(Clone, Copy)]
pub(crate) enum BaseFilter<'b> {
    Any,
    Only(&'b Backup),
    /// The backups that contain no write of `range` after `time_us`.
    NotAfter {
        range: Range,
        time_us: i64,
    },
}

impl BaseFilter<'_> {
    fn accepts(self, backup: &Backup) -> bool {
        match self {
            Self::Any => true,
            Self::Only(wanted) => backup == wanted,
            Self::NotAfter { range, time_us } => backup.point.index <= range.first || backup.clock_us <= time_us,
        }
    }
}
