//! The stored part of one log: the backups and the runs of a history between two restores from another cluster.
//!
//! The *structure* of a log, its [`Stretch`]es, determines which state a time means. It includes objects that are corrupt
//! or cannot be decrypted, so that the meaning of a target does not depend on them. [`Access`] then determines whether
//! that state can be reached.

use sqlite::clock::SKEW_MAX_US;
use store::history::{History, Point, Timeline};

use crate::catalog::{Catalog, Run};
use crate::names::{Backup, BackupKind};

/// Which objects a plan may use.
#[derive(Clone, Debug, Default)]
pub(crate) struct Access {
    /// The IDs of the available keys, or `None` to ignore encryption.
    pub keys: Option<Vec<u32>>,
    /// Whether suspect backups are acceptable if no other backup reaches the target.
    pub is_forced: bool,
}

impl Access {
    pub fn has_key(&self, key: u32) -> bool {
        self.keys.as_ref().is_none_or(|keys| keys.contains(&key))
    }
}

/// The part of a run that belongs to a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Leg {
    pub run: Run,
    /// The last entry. If the history branches off within the run, it precedes the run's last entry.
    pub last: u64,
}

impl Leg {
    /// Returns the index of the state to which the leg's first entry applies.
    pub fn start(&self) -> u64 {
        self.run.span.first - 1
    }

    /// Returns a time at or before the last write of the leg, and exactly that time unless the leg ends within its run.
    pub fn end_us(&self) -> i64 {
        let span = &self.run.span;
        if self.last == span.last {
            span.end_us
        } else {
            span.start_us
        }
    }
}

/// The states `first..=last`, between which all entries are stored and timestamps do not jump backward.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stretch {
    pub first: u64,
    pub last: u64,
    /// The time of the last write at or before `first`.
    pub start_us: i64,
    /// The time of the last write at or before `last`.
    pub end_us: i64,
    /// Until when the database is known to have had the state `last`.
    pub until_us: i64,
}

pub(crate) struct Log<'c> {
    catalog: &'c Catalog,
    pub history: History,
    /// In log order, like the other lists.
    pub backups: Vec<&'c Backup>,
    pub legs: Vec<Leg>,
    /// The timelines that began with a restore.
    pub restores: Vec<&'c Timeline>,
    pub stretches: Vec<Stretch>,
}

impl<'c> Log<'c> {
    pub fn new(catalog: &'c Catalog, history: History) -> Self {
        let mut backups = Vec::from_iter(catalog.backups.iter().filter(|it| history.contains(it.point)));
        backups.sort_by_key(|backup| (backup.point.index, backup.taken_us));
        let to_leg = |run: &Run| {
            let last = history.end_of(run.span.timeline)?.min(run.span.last);
            (run.span.first <= last).then_some(Leg { run: *run, last })
        };
        let mut legs = Vec::from_iter(catalog.runs.iter().filter_map(to_leg));
        legs.sort_by_key(|leg| (leg.start(), leg.last));
        let to_restore = |end: &Point| {
            let timeline = catalog.histories.timeline(end.timeline);
            timeline.filter(|it| it.source.is_some() && it.first_index <= end.index)
        };
        let restores = history.ends().iter().filter_map(to_restore).collect();
        let mut log = Self {
            catalog,
            history,
            backups,
            legs,
            restores,
            stretches: Vec::new(),
        };
        log.stretches = log.find_stretches();
        log
    }

    fn find_stretches(&self) -> Vec<Stretch> {
        let state = |index, clock_us: i64, until_us: i64| Stretch {
            first: index,
            last: index,
            start_us: clock_us,
            end_us: clock_us,
            until_us: until_us.max(clock_us),
        };
        let backups = self.backups.iter().map(|it| match it.point.index {
            // The empty database is rebuilt from the log, after it has been written to.
            0 => state(0, it.clock_us, 0),
            // A clone may have begun its timeline, and written to it, before the original took the backup.
            index => {
                let next = self.timelines().find(|timeline| timeline.first_index > index);
                state(
                    index,
                    it.clock_us,
                    it.taken_us.min(next.map_or(i64::MAX, |next| next.started_us)),
                )
            }
        });
        let restores = self.restores.iter().map(|it| state(it.first_index, it.started_us, 0));
        let legs = self.legs.iter().map(|leg| Stretch {
            first: leg.start(),
            start_us: leg.run.span.start_us,
            ..state(leg.last, leg.end_us(), 0)
        });
        let mut pieces = Vec::from_iter(backups.chain(restores).chain(legs));
        pieces.sort_by_key(|piece| (piece.first, piece.last));
        pieces.dedup_by(|next, stretch| {
            let goes_back = next.first == stretch.last && stretch.end_us.saturating_sub(next.start_us) > SKEW_MAX_US;
            if next.first > stretch.last || (goes_back && next.last > stretch.last) {
                return false;
            }
            if next.last >= stretch.last {
                // A later state ends the time during which the previous state was known to be current.
                let known_us = if next.end_us > stretch.end_us {
                    0
                } else {
                    stretch.until_us
                };
                stretch.last = next.last;
                stretch.end_us = stretch.end_us.max(next.end_us);
                stretch.until_us = known_us.max(next.until_us).max(stretch.end_us);
            }
            true
        });
        // A backup whose clock was ahead does not show how long its state was current. If the writes go back in time too,
        // the clock was set back, and the times up to the backup have occurred twice.
        let mut next_us = self.catalog.now_us;
        for stretch in pieces.iter_mut().rev() {
            let is_after = |time_us: i64| stretch.until_us > time_us.saturating_add(SKEW_MAX_US);
            if is_after(self.catalog.now_us) || is_after(next_us) && stretch.end_us < next_us {
                stretch.until_us = stretch.end_us;
            }
            next_us = stretch.start_us;
        }
        pieces
    }

    /// Returns the last timeline, which together with an index identifies any state of this log.
    pub fn point(&self, index: u64) -> Point {
        let timeline = self.history.ends().last().map_or(0, |end| end.timeline);
        Point { timeline, index }
    }

    /// Returns the timelines of this log that have a record, oldest first.
    pub fn timelines(&self) -> impl Iterator<Item = &'c Timeline> {
        let ends = self.history.ends().iter();
        ends.filter_map(|end| self.catalog.histories.timeline(end.timeline))
    }

    /// Returns the timeline that wrote entry `index`.
    pub fn timeline_at(&self, index: u64) -> Option<&'c Timeline> {
        let owner = self.timelines().find(|it| self.history.end_of(it.id) >= Some(index));
        owner.or(self.timelines().last())
    }

    pub fn is_foreign(&self) -> bool {
        self.catalog.is_foreign(self.point(0).timeline)
    }

    /// Returns whether a plan may start from `backup`, apart from whether it is suspect.
    pub fn is_readable(&self, backup: &Backup, access: &Access) -> bool {
        !self.catalog.lost.contains(backup) && (backup.kind == BackupKind::Foreign || access.has_key(backup.key))
    }

    pub fn readable_legs(&self, access: &Access) -> impl Iterator<Item = &Leg> {
        let is_readable = |leg: &&Leg| !leg.run.is_corrupt && access.has_key(leg.run.span.key);
        self.legs.iter().filter(is_readable)
    }

    /// Returns the ranges of states `(first, last)` within which any state can be replayed from any earlier state.
    pub fn find_replayable_ranges(&self, access: &Access) -> Vec<(u64, u64)> {
        let mut ranges = Vec::from_iter(self.readable_legs(access).map(|leg| (leg.start(), leg.last)));
        ranges.dedup_by(|next, range| {
            let is_connected = next.0 <= range.1;
            if is_connected {
                range.1 = range.1.max(next.1);
            }
            is_connected
        });
        ranges
    }

    /// Returns the first state from which the state `index` can be replayed.
    fn find_replay_start(&self, index: u64, access: &Access) -> u64 {
        let mut ranges = self.find_replayable_ranges(access).into_iter();
        let range = ranges.find(|(first, last)| (*first..=*last).contains(&index));
        range.map_or(index, |(first, _)| first)
    }

    /// Returns the newest backup that `is_wanted` accepts, and from which the state `index` can be reached.
    pub fn find_base(&self, index: u64, access: &Access, is_wanted: impl Fn(&Backup) -> bool) -> Option<&'c Backup> {
        let start = self.find_replay_start(index, access);
        let reaches = |at: u64, backup: &Backup| at == index || backup.is_replayable && (start..index).contains(&at);
        self.find_newest(access, |backup| {
            reaches(backup.point.index, backup) && is_wanted(backup)
        })
    }

    /// Returns the newest backup from which the entries after `index` can be restored once they are archived.
    pub fn find_base_for_archiving(&self, index: u64, access: &Access) -> Option<&'c Backup> {
        let start = self.find_replay_start(index, access);
        self.find_newest(access, |backup| backup.is_replayable && backup.point.index >= start)
    }

    fn find_newest(&self, access: &Access, is_wanted: impl Fn(&Backup) -> bool) -> Option<&'c Backup> {
        let backups = self.backups.iter().rev().copied();
        let mut usable = backups.filter(|backup| is_wanted(backup) && self.is_readable(backup, access));
        match usable.clone().find(|backup| !self.catalog.is_suspect(backup)) {
            None if access.is_forced => usable.next(),
            trusted => trusted,
        }
    }
}
