//! The planner: a pure function that sees the whole [`Catalog`], and either returns how to rebuild exactly the requested
//! state, or rejects the request. Restores, drills, listings, searches, retention and the scheduler all use it.
//!
//! Planning has three steps, and only the last step depends on which objects are readable:
//!
//! 1. Select the history ([`crate::heads`]).
//! 2. Resolve the target to a state of that history. For example, the newest state is entry 240.
//! 3. Find the newest trusted backup from which contiguous segments reach that state, e.g. the backup at entry 100 and
//!    the segments 101–230 and 231–240. If the segment 101–230 is lost, the planner returns an error, and not entry 100.
//!
//! A restore is a state of its history too. Until the restored cluster has stored a backup, that state is planned as the
//! state from which it was restored.

pub(crate) mod target;

use sqlite::clock::SKEW_MAX_US;
use store::history::Point;
use store::node::archive::{MonotonicRange, RecoveryTarget};

use crate::catalog::{Catalog, DatabasePosition};
use crate::error::{Rejection, RejectionReason};
use crate::heads::{self, HistoryEnd, Selector};
use crate::log::{Access, Leg, Log, Stretch};
use crate::names::{Backup, BackupKind};
use crate::planner::target::Target;
use crate::timestamp::format_rfc3339;

/// How to rebuild a state: download `backup`, and replay `legs` up to `until`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    pub history: HistoryEnd,
    /// What was requested, in a form that means the same state in a later catalog.
    pub goal: Goal,
    pub backup: Backup,
    pub legs: Vec<Leg>,
    pub until: RecoveryTarget,
    /// The last state that the replay can reach. Unless the goal is a time, it is the restored state.
    pub last: Point,
    /// The ID of the cluster or timeline that wrote that state, or 0 for a foreign file.
    pub cluster: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    State(Point),
    Time(i64),
}

/// States of one log that can all be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RestorableRange {
    /// The position of the log in [`Planner::logs`].
    pub log: usize,
    pub first: u64,
    pub last: u64,
    pub from_us: i64,
    pub until_us: i64,
}

/// Plans the restore of `target` in the history that `selector` means.
pub(crate) fn plan(catalog: &Catalog, selector: Selector, target: &Target, access: &Access) -> Result<Plan, Rejection> {
    let history = select_history(catalog, selector, target)?;
    Planner::new(catalog, history, access.clone()).plan_target(target)
}

/// Selects the history for `target`. Fails if an object that cannot be understood could change the result.
pub(crate) fn select_history(catalog: &Catalog, selector: Selector, target: &Target) -> Result<HistoryEnd, Rejection> {
    let ends = heads::list_ends(catalog);
    let selected = match (selector, target) {
        (Selector::Only | Selector::Own, Target::Backup(name)) => {
            return select_by_backup(catalog, &ends, find_backup(catalog, name)?);
        }
        _ => heads::select(catalog, &ends, selector),
    };
    // A running node knows the end of its own history, and an explicit target does not depend on the end.
    let is_unaffected = match (selector, &selected) {
        (Selector::Own, Ok(end)) => end.is_own,
        (Selector::Named(_), Ok(end)) => end.is_own || *target != Target::Newest,
        _ => false,
    };
    let is_orphan = |end: &&HistoryEnd| end.is_head() && catalog.histories.timeline(end.point.timeline).is_none();
    let problem = match (&catalog.unknown, ends.iter().find(is_orphan)) {
        _ if is_unaffected => return selected,
        (Some(path), _) => format!("{path}, which has an unknown format; use the release that stored it"),
        (None, Some(orphan)) => format!("objects without a timeline record ({:016x})", orphan.id),
        (None, None) => return selected,
    };
    Err(RejectionReason::Unrestorable.reject(format!(
        "the newest state is unknown, because {} contains {problem}; to restore an earlier state, specify both the \
         history and the target, as shown in the list of backups",
        catalog.location
    )))
}

fn find_backup<'c>(catalog: &'c Catalog, name: &str) -> Result<&'c Backup, Rejection> {
    let missing =
        || RejectionReason::NoMatch.reject(format!("there is no backup called {name:?} at {}", catalog.location));
    catalog.find_backup(name).ok_or_else(missing)
}

fn select_by_backup(catalog: &Catalog, ends: &[HistoryEnd], backup: &Backup) -> Result<HistoryEnd, Rejection> {
    let own = heads::find_own(catalog, ends).filter(|own| catalog.histories.history(own.point).contains(backup.point));
    let found = match own {
        Some(own) => Some(own),
        None => heads::select_where(catalog, ends, |history| history.contains(backup.point))?,
    };
    found.ok_or_else(|| RejectionReason::NoMatch.reject("the backup contains only the empty database"))
}

/// Plans within one history.
pub(crate) struct Planner<'c> {
    pub catalog: &'c Catalog,
    pub history: HistoryEnd,
    pub access: Access,
    /// Oldest first, and never empty.
    pub logs: Vec<Log<'c>>,
}

impl<'c> Planner<'c> {
    pub fn new(catalog: &'c Catalog, history: HistoryEnd, access: Access) -> Self {
        let logs = catalog.histories.logs(history.point).into_iter().rev();
        let mut logs = Vec::from_iter(logs.map(|log| Log::new(catalog, log)));
        // An idle database still has the newest stored state.
        if history.is_own
            && let Some(database) = catalog.database
            && let Some(newest) = logs.last_mut().and_then(|log| log.stretches.last_mut())
            && (newest.last >= database.index || newest.end_us == database.clock_us)
        {
            newest.until_us = newest.until_us.max(database.confirmed_us);
        }
        Self {
            catalog,
            history,
            access,
            logs,
        }
    }

    /// Returns a planner for the history of the running node's database, unless that history has not begun.
    pub fn for_own_history(catalog: &'c Catalog, access: Access) -> Option<Self> {
        let history = heads::find_own(catalog, &heads::list_ends(catalog))?;
        Some(Self::new(catalog, history, access))
    }

    pub fn latest_log(&self) -> &Log<'c> {
        &self.logs[self.logs.len() - 1]
    }

    /// Returns the position of the running node's database, if that database is writing to the log at `position`.
    pub fn find_live_position(&self, position: usize) -> Option<DatabasePosition> {
        let is_live = self.history.is_own && position == self.logs.len() - 1;
        is_live.then_some(self.catalog.database?)
    }

    /// Returns whether all writes of the running node's database are stored.
    pub fn has_latest_write(&self) -> bool {
        let newest = self.latest_log().stretches.last().zip(self.catalog.database);
        newest.is_some_and(|(newest, database)| newest.last >= database.index || newest.end_us == database.clock_us)
    }

    pub fn plan_target(&self, target: &Target) -> Result<Plan, Rejection> {
        let planned = match target {
            Target::Newest => match self.latest_log().stretches.last().filter(|newest| newest.last > 0) {
                Some(newest) => self.plan_goal(Goal::State(self.latest_log().point(newest.last))),
                None => Err(RejectionReason::Empty.reject(format!("there is no backup at {}", self.catalog.location))),
            },
            Target::Time(time_us) => self.plan_goal(Goal::Time(*time_us)),
            Target::Index { cluster, index } => self
                .find_log(*cluster, *index)
                .and_then(|log| self.plan_goal(Goal::State(self.logs[log].point(*index)))),
            Target::Backup(name) => self.plan_backup(find_backup(self.catalog, name)?),
        };
        planned.map_err(|rejection| self.add_alternatives(rejection))
    }

    /// Plans the goal of an earlier plan.
    pub fn replan(&self, goal: Goal) -> Result<Plan, Rejection> {
        self.plan_goal(goal)
            .map_err(|rejection| self.add_alternatives(rejection))
    }

    pub fn plan_goal(&self, goal: Goal) -> Result<Plan, Rejection> {
        let plan = match goal {
            Goal::State(point) => {
                let log = self.find_log_of(point)?;
                self.plan_state(log, point.index, RecoveryTarget::Index(point.index), &|_| true)?
            }
            Goal::Time(time_us) => self.plan_time(time_us)?,
        };
        Ok(Plan { goal, ..plan })
    }

    /// Prefers `backup` itself to other ways to the same state.
    fn plan_backup(&self, backup: &Backup) -> Result<Plan, Rejection> {
        let index = backup.point.index;
        let log = self.find_log_of(backup.point)?;
        let plan = self.plan_state(log, index, RecoveryTarget::Index(index), &|other| other == backup);
        plan.or_else(|_| self.plan_goal(Goal::State(backup.point)))
    }

    fn find_log_of(&self, point: Point) -> Result<usize, Rejection> {
        let log = self.logs.iter().position(|log| log.history.contains(point));
        let problem = "is after the last known position, or belongs to another history";
        log.ok_or_else(|| RejectionReason::Unrestorable.reject(format!("entry {} {problem}", point.index)))
    }

    /// Returns the position of the only log that has an entry `index`, whether or not that entry is stored.
    pub fn find_log(&self, cluster: Option<u64>, index: u64) -> Result<usize, Rejection> {
        let has_entry = |position: &usize| {
            let log = &self.logs[*position];
            let first = log.timelines().next().map_or(0, |first| match first.parent {
                Some(parent) if first.continues_log() => parent.index,
                Some(_) => first.first_index,
                None => 0,
            });
            let stored = log.stretches.last().map(|newest| newest.last);
            let applied = self.find_live_position(*position).map(|database| database.index);
            let is_in_cluster = cluster.is_none_or(|id| log.timelines().any(|it| it.cluster == id || it.id == id));
            is_in_cluster && !log.is_foreign() && first <= index && Some(index) <= stored.max(applied)
        };
        match Vec::from_iter((0..self.logs.len()).filter(has_entry))[..] {
            [log] => Ok(log),
            [] => Err(RejectionReason::Unrestorable.reject(format!(
                "entry {index} is before the start or after the last known position of this history"
            ))),
            ref logs => {
                let choices = logs
                    .iter()
                    .map(|log| format!("{:016x}:{index}", self.identify_writer(*log, index)));
                Err(RejectionReason::Ambiguous.reject(format!(
                    "entry {index} occurs more than once, because indexes start over after a restore; specify {}",
                    Vec::from_iter(choices).join(" or ")
                )))
            }
        }
    }

    /// Returns the ID that selects the log at `position` for `index`: the ID of the cluster that wrote the entry, or the
    /// ID of its timeline if the cluster has been restored from another of its own branches.
    fn identify_writer(&self, position: usize, index: u64) -> u64 {
        let Some(writer) = self.logs[position].timeline_at(index) else {
            return 0;
        };
        let has_cluster = |log: &&Log<'_>| log.timelines().any(|it| it.cluster == writer.cluster);
        let is_shared = writer.cluster != 0 && self.logs.iter().filter(has_cluster).count() > 1;
        if is_shared { writer.id } else { writer.cluster }
    }

    /// Formats an index of the log at `position` in the way that every command accepts.
    pub fn format_index(&self, position: usize, index: u64) -> String {
        let is_ambiguous = || {
            self.find_log(None, index)
                .is_err_and(|it| it.reason == RejectionReason::Ambiguous)
        };
        if self.logs.len() > 1 && (position < self.logs.len() - 1 || is_ambiguous()) {
            format!("{:016x}:{index}", self.identify_writer(position, index))
        } else {
            index.to_string()
        }
    }

    fn plan_time(&self, time_us: i64) -> Result<Plan, Rejection> {
        let (position, stretch) = self.find_stretch(time_us)?;
        // The replay must see the first write after the target, or else reach the end of the stretch.
        let legs = self.logs[position].legs.iter();
        let legs = legs.filter(|leg| (stretch.first..stretch.last).contains(&leg.start()) && leg.end_us() > time_us);
        let last = legs.map(|leg| leg.last).min().unwrap_or(stretch.last);
        let range = MonotonicRange {
            first: stretch.first + 1,
            end: last.saturating_add(1),
        };
        let precedes = |backup: &Backup| backup.point.index <= stretch.first || backup.clock_us <= time_us;
        self.plan_state(position, last, RecoveryTarget::TimeIn(time_us, range), &precedes)
    }

    /// Returns the only stretch that contains `time_us`, and the position of its log.
    fn find_stretch(&self, time_us: i64) -> Result<(usize, Stretch), Rejection> {
        let logs = self.logs.iter().enumerate();
        let all = Vec::from_iter(logs.flat_map(|(position, log)| log.stretches.iter().map(move |it| (position, *it))));
        // Each match is the number of a stretch, whether the time is in the gap after it, and when the match ends.
        let mut matches = Vec::new();
        for (number, (_, stretch)) in all.iter().enumerate() {
            let next_us = all.get(number + 1).map(|(_, next)| next.start_us);
            let next_us = next_us.filter(|next_us| *next_us >= stretch.end_us);
            if time_us < stretch.start_us || next_us.is_some_and(|next_us| time_us >= next_us) {
                continue;
            }
            if time_us <= stretch.until_us {
                matches.push((number, false, stretch.end_us));
            } else if let Some(next_us) = next_us {
                matches.push((number, true, next_us));
            }
        }
        // A match that ends in the future comes from a clock that was ahead. It covers only the time until the clock was
        // corrected, or it would make every later time ambiguous.
        let present_us = self.catalog.now_us.saturating_add(SKEW_MAX_US);
        if let Some(&(kept, ..)) = matches.last().filter(|(.., end_us)| *end_us <= present_us) {
            matches
                .retain(|(number, _, end_us)| *end_us <= present_us || all[*number].1.start_us > all[kept].1.start_us);
        }
        let may_be_corrected = |number: usize| {
            all[number..].windows(2).any(|pair| {
                let ((position, earlier), (next_position, next)) = (pair[0], pair[1]);
                let has_gap = position == next_position && next.first > earlier.last;
                next.start_us < earlier.end_us && (has_gap || next.start_us <= time_us)
            })
        };
        let time = format_rfc3339(time_us);
        let problem = match matches[..] {
            [(number, false, end_us)] if end_us <= present_us || !may_be_corrected(number) => return Ok(all[number]),
            [(_, false, _)] => "in a gap, or after the last known position, because a leader's clock was ahead",
            [_] => "in a gap",
            [] if time_us > present_us => "in the future",
            [] if all.first().is_none_or(|(_, first)| time_us < first.start_us) => "before the start of this history",
            [] => "after the last known position",
            _ => {
                return Err(RejectionReason::Ambiguous.reject(format!(
                    "time {time} occurs more than once, because a leader's clock was set back; search for the write, \
                     and specify its index"
                )));
            }
        };
        Err(RejectionReason::Unrestorable.reject(format!("time {time} is {problem}")))
    }

    /// Plans a replay of the log at `position` from a backup that `is_wanted` accepts, which may have to reach `last`.
    fn plan_state(
        &self,
        position: usize,
        last: u64,
        until: RecoveryTarget,
        is_wanted: &dyn Fn(&Backup) -> bool,
    ) -> Result<Plan, Rejection> {
        let log = &self.logs[position];
        let goal = Goal::State(log.point(last));
        let Some(backup) = log.find_base(last, &self.access, is_wanted) else {
            let restore = log.restores.iter().find(|restore| {
                let is_too_late = matches!(until, RecoveryTarget::TimeIn(time_us, _) if time_us < restore.started_us);
                restore.first_index == last && !is_too_late
            });
            // The source must precede the restore, or corrupt records could cause endless recursion.
            let is_earlier = |source: &Point| {
                self.find_log_of(*source)
                    .is_ok_and(|it| (it, source.index) < (position, last))
            };
            return match restore.and_then(|restore| restore.source).filter(is_earlier) {
                Some(source) => self.plan_goal(Goal::State(source)).map(|plan| Plan { goal, ..plan }),
                None => Err(self.explain_missing_base(position, last, is_wanted)),
            };
        };
        let is_needed = |leg: &Leg| backup.point.index < last.min(leg.last) && leg.start() < last;
        Ok(Plan {
            history: self.history,
            goal,
            backup: *backup,
            legs: log.readable_legs(&self.access).copied().filter(is_needed).collect(),
            until,
            last: log.point(last),
            cluster: self.identify_writer(position, last),
        })
    }

    fn explain_missing_base(&self, position: usize, index: u64, is_wanted: &dyn Fn(&Backup) -> bool) -> Rejection {
        let log = &self.logs[position];
        let is_reachable = |keys| {
            log.find_base(index, &Access { keys, is_forced: true }, is_wanted)
                .is_some()
        };
        let entry = format!("entry {}", self.format_index(position, index));
        if is_reachable(self.access.keys.clone()) {
            return RejectionReason::Unrestorable.reject(format!(
                "{entry} can be reached only from a suspect backup, whose database was corrupt or had diverged; to \
                 accept it, add --force"
            ));
        }
        if is_reachable(None) {
            return RejectionReason::MissingKey.reject(format!(
                "{entry} needs another key; `key_file` must contain the secret key (AGE-SECRET-KEY-1…) that encrypted \
                 the objects, and must not be set if they are not encrypted"
            ));
        }
        let problem = if log.stretches.last().is_none_or(|newest| newest.last < index) {
            "after the last known position"
        } else if log.restores.is_empty() && log.backups.first().is_none_or(|first| first.point.index > index) {
            "before the start of this history"
        } else {
            "in a gap, or depends on an object that is missing or corrupt"
        };
        RejectionReason::Unrestorable.reject(format!("{entry} is {problem}"))
    }

    fn add_alternatives(&self, mut rejection: Rejection) -> Rejection {
        const RANGES_MAX: usize = 3;
        let ranges = self.list_ranges();
        let latest = &ranges[ranges.len().saturating_sub(RANGES_MAX)..];
        if !latest.is_empty() {
            let described = Vec::from_iter(latest.iter().map(|range| self.describe_range(range)));
            rejection.message = format!("{}; restorable: {}", rejection.message, described.join(", "));
        }
        rejection
    }

    /// Returns exactly the states that have a plan, in order.
    pub fn list_ranges(&self) -> Vec<RestorableRange> {
        let logs = (0..self.logs.len()).filter(|position| !self.logs[*position].is_foreign());
        logs.flat_map(|position| self.list_ranges_of(position)).collect()
    }

    fn list_ranges_of(&self, position: usize) -> Vec<RestorableRange> {
        let log = &self.logs[position];
        let replayable = log.find_replayable_ranges(&self.access);
        let is_usable = |it: &&&Backup| {
            log.is_readable(it, &self.access) && (self.access.is_forced || !self.catalog.is_suspect(it))
        };
        let backups = log.backups.iter().filter(is_usable).map(|backup| {
            let index = backup.point.index;
            let continues = |(first, last): &&(u64, u64)| backup.is_replayable && (*first..=*last).contains(&index);
            let last = replayable.iter().find(continues).map_or(index, |(_, last)| *last);
            (index, last, backup.clock_us)
        });
        let restores = log
            .restores
            .iter()
            .map(|it| (it.first_index, it.first_index, it.started_us));
        let restores = restores.filter(|(index, ..)| self.plan_goal(Goal::State(log.point(*index))).is_ok());
        let mut ranges = Vec::from_iter(backups.chain(restores));
        ranges.sort_unstable();
        ranges.dedup_by(|next, range| {
            let overlaps = next.0 <= range.1;
            if overlaps {
                range.1 = range.1.max(next.1);
            }
            overlaps
        });
        let to_range = |(first, last, from_us)| {
            let stretch = log.stretches.binary_search_by_key(&last, |stretch| stretch.last).ok();
            let leg_end_us = || log.legs.iter().find(|leg| leg.last == last).map(Leg::end_us);
            let until_us = stretch.map(|number| log.stretches[number].until_us).or_else(leg_end_us);
            RestorableRange {
                log: position,
                first,
                last,
                from_us,
                until_us: until_us.unwrap_or(from_us),
            }
        };
        ranges.into_iter().map(to_range).collect()
    }

    /// Describes a range, e.g. `entries 0 to 2318 (2026-12-01T09:00:00.000000Z to 2026-12-01T10:15:00.000000Z)`.
    pub fn describe_range(&self, range: &RestorableRange) -> String {
        let [first, last] = [range.first, range.last].map(|index| self.format_index(range.log, index));
        let entries = if first == last {
            format!("entry {first}")
        } else {
            format!("entries {first} to {last}")
        };
        format!(
            "{entries} ({} to {})",
            format_rfc3339(range.from_us),
            format_rfc3339(range.until_us)
        )
    }
}

impl Plan {
    /// Returns the target in a form that later means the same state: an absolute time, or `CLUSTER:INDEX`.
    pub fn format_target(&self) -> String {
        match self.goal {
            Goal::Time(time_us) => format_rfc3339(time_us),
            Goal::State(_) => format!("{:016x}:{}", self.cluster, self.last.index),
        }
    }

    /// Describes the restored state, e.g. `entry 2318 of history 00c0ffee00c0ffee`.
    pub fn describe_target(&self) -> String {
        let state = match self.goal {
            _ if self.backup.kind == BackupKind::Foreign => "a file without a manifest".to_owned(),
            Goal::Time(time_us) => format!("the state at {}", format_rfc3339(time_us)),
            Goal::State(_) => format!("entry {}", self.last.index),
        };
        format!("{state} of history {:016x}", self.history.id)
    }
}
