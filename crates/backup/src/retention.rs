//! The retention policy (`keep_last` and `keep_days`): a pure function that keeps whatever the plans need.
//!
//! For example, with `keep_days` 7, the state of a week ago must stay restorable. The newest backup that is at least a
//! week old is therefore kept, with everything after it, however old that backup is.
//!
//! Ages come from the times at which the leaders took their backups, and those clocks may have been wrong. An age is
//! therefore the sum of the steps from one backup to the next, and a clock jump counts as zero.

use std::collections::BTreeSet;
use std::time::Duration;

use store::history::{Lineage, Point, TimelineId, TimelinePath};

use crate::catalog::{Catalog, Export};
use crate::heads::{self, History, HistoryStatus};
use crate::log::{Access, Position};
use crate::names::{Backup, BackupKind, Location, Record, Segment, Trust, format_stamped_name};
use crate::planner::Planner;

const DAY_US: i64 = 24 * 3600 * 1_000_000;

/// How long a restore can be undone, and how long the objects of an ancestor or of a retired history are kept.
const GRACE_PERIOD_US: i64 = 7 * DAY_US;

/// The longest step that counts toward the grace period. The backups in between may have expired, so it is long.
const GRACE_STEP_MAX_US: i64 = 30 * DAY_US;

/// The age at which an incomplete upload of an earlier leader is assumed to have stopped.
const ABANDONED_UPLOAD_AGE_US: i64 = DAY_US / 24;

/// The retention policy. An object is kept if either rule needs it. If neither rule is set, everything is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Retention {
    /// Number of scheduled or requested backups since which everything is kept.
    pub last: Option<u64>,
    /// Number of days whose states are kept.
    pub days: Option<u64>,
}

/// The objects to delete.
#[derive(Debug, Default)]
pub(crate) struct Expired {
    /// Files in `data/` that an interrupted upload or deletion has left.
    incomplete: Vec<Backup>,
    claims: Vec<LeftoverClaim>,
    pub backups: Vec<Backup>,
    /// The histories whose segments may be deleted.
    deletable: Vec<TimelinePath>,
    needs: Needs,
    /// Oldest first, so that no timeline loses the record that continues it.
    records: Vec<Record>,
}

/// A claim that an interrupted upload or deletion has left.
#[derive(Debug)]
struct LeftoverClaim {
    record: Record,
    /// The path of the claimed file, unless a manifest or another upload uses that file.
    unused_file: Option<String>,
}

/// One step of a deletion.
#[derive(Debug)]
pub(crate) enum Step {
    /// Store this claim, so that its file does not look foreign once its manifest is gone.
    Claim(Record),
    /// Delete the object with this path.
    Remove(String),
    /// Delete the segments that [`Expired::contains_segment`] accepts, in any order.
    RemoveSegments,
}

/// What must be kept.
#[derive(Debug, Default)]
struct Needs {
    backups: BTreeSet<Backup>,
    entries: Vec<NeededEntries>,
}

/// The entries on `path` after the index `after`.
#[derive(Debug)]
struct NeededEntries {
    path: TimelinePath,
    after: u64,
}

impl Needs {
    /// Keeps every state up to `end`.
    fn add_history(&mut self, catalog: &Catalog, end: Point) {
        let path = catalog.tree.path(end);
        for end in path.ends() {
            self.backups.extend(catalog.backups_up_to(*end));
        }
        self.entries.push(NeededEntries { path, after: 0 });
    }

    /// Keeps the objects from which the state `point` is restored, if it can be restored.
    fn add_state(&mut self, planner: &Planner<'_>, point: Point) {
        let Ok(plan) = planner.plan_state(point) else { return };
        self.backups.insert(plan.backup);
        if !plan.runs.is_empty() {
            self.entries.push(NeededEntries {
                path: planner.catalog.tree.log(plan.last),
                after: plan.backup.point.index,
            });
        }
    }

    /// Keeps every state from `cutoff` on.
    fn add_states_since(&mut self, planner: &Planner<'_>, cutoff: Cutoff) {
        for log in &planner.logs[cutoff.position.log..] {
            for backup in &log.backups {
                if Cutoff::at(log.number, backup) >= cutoff {
                    self.backups.insert(**backup);
                }
            }
            let mut after = 0;
            if log.number == cutoff.position.log {
                after = cutoff.position.index;
                // The oldest needed backup may not be replayable, if it was taken without `continuous`.
                self.add_state(planner, log.point(after.saturating_add(1)));
            }
            self.entries.push(NeededEntries {
                path: log.path.clone(),
                after,
            });
            for timeline in &log.timelines {
                if log.position(timeline.first_index) >= cutoff.position
                    && let Some(source) = timeline.source
                {
                    self.add_state(planner, source);
                }
            }
        }
    }

    /// Keeps what the restores and recoveries of the grace period have used or replaced.
    fn add_recent_restores(&mut self, planner: &Planner<'_>) {
        for log in &planner.logs {
            for timeline in &log.timelines {
                if !is_in_grace_period(planner, timeline.started_us) {
                    continue;
                }
                if let Some(source) = timeline.source {
                    self.add_state(planner, source);
                }
                if timeline.replaces_cluster()
                    && let Some(parent) = timeline.parent
                {
                    self.add_history(planner.catalog, parent);
                }
            }
        }
    }

    fn contains_segment(&self, segment: &Segment) -> bool {
        for needed in &self.entries {
            if let Some(end) = needed.path.end_of(segment.timeline)
                && segment.first <= end
                && segment.last.min(end) > needed.after
            {
                return true;
            }
        }
        false
    }
}

/// The place of the oldest backup to keep. Several backups can have the same position.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Cutoff {
    position: Position,
    taken_us: i64,
}

impl Cutoff {
    const KEEP_EVERYTHING: Self = Self {
        position: Position { log: 0, index: 0 },
        taken_us: i64::MIN,
    };

    fn at(log: usize, backup: &Backup) -> Self {
        let index = backup.point.index;
        Self {
            position: Position { log, index },
            taken_us: backup.taken_us,
        }
    }
}

impl Expired {
    /// Returns the steps of the deletion, in an order that may be interrupted anywhere.
    pub fn list_steps(&self, catalog: &Catalog) -> Vec<Step> {
        let name = &catalog.name;
        let mut steps = Vec::new();
        for file in &self.incomplete {
            steps.push(Step::Remove(file.file_path(name)));
        }
        for claim in &self.claims {
            if let Some(path) = &claim.unused_file {
                steps.push(Step::Remove(path.clone()));
            }
            steps.push(Step::Remove(claim.record.path(name)));
        }
        for backup in &self.backups {
            let claim = backup.deletion_claim();
            if let Some(claim) = claim {
                steps.push(Step::Claim(claim));
            }
            steps.push(Step::Remove(backup.manifest_path(name)));
            steps.push(Step::Remove(backup.file_path(name)));
            if let Some(claim) = claim {
                steps.push(Step::Remove(claim.path(name)));
            }
        }
        for run in &catalog.runs {
            let first_entry = Segment {
                last: run.span.first,
                ..run.span
            };
            if self.contains_segment(&first_entry) {
                steps.push(Step::RemoveSegments);
                break;
            }
        }
        for record in &self.records {
            steps.push(Step::Remove(record.path(name)));
        }
        steps
    }

    /// Returns whether `segment` has expired.
    pub fn contains_segment(&self, segment: &Segment) -> bool {
        let last = Point {
            timeline: segment.timeline,
            index: segment.last,
        };
        self.may_delete(last) && !self.needs.contains_segment(segment)
    }

    fn may_delete(&self, point: Point) -> bool {
        self.deletable.iter().any(|path| path.contains(point))
    }

    /// Allows deletions from the cluster's own history and from long retired histories, and keeps all others.
    fn classify_histories(&mut self, planner: &Planner<'_>, histories: &[History]) {
        let catalog = planner.catalog;
        for history in histories {
            let is_deletable = match history.status {
                HistoryStatus::Head => history.is_own,
                HistoryStatus::Retired { time_us } => !is_in_grace_period(planner, time_us),
            };
            if is_deletable {
                self.deletable.push(catalog.tree.path(history.end));
                continue;
            }
            #[cfg(test)]
            if mutation::is_active(mutation::Mutation::ExpireSharedBackups) {
                continue;
            }
            self.needs.add_history(catalog, history.end);
        }
    }

    fn select_backups(&mut self, planner: &Planner<'_>) {
        let catalog = planner.catalog;
        let exported = catalog.find_exported();
        for backup in &catalog.backups {
            if backup.kind == BackupKind::Foreign
                || !self.may_delete(backup.point)
                || self.needs.backups.contains(backup)
            {
                continue;
            }
            // Without its backup, the export would look like a foreign file.
            let may_be_exported = exported == Some(backup) || catalog.export == Export::Unread(backup.bytes);
            let can_undo_restore = backup.kind == BackupKind::Undo && is_in_grace_period(planner, backup.taken_us);
            if !may_be_exported && !can_undo_restore {
                self.backups.push(*backup);
            }
        }
    }

    /// Selects what interrupted uploads and deletions have left. `is_abandoned` receives an upload's state and start time.
    fn select_leftovers(&mut self, catalog: &Catalog, is_abandoned: impl Fn(Point, i64) -> bool) {
        for file in &catalog.incomplete {
            if is_abandoned(file.point, file.taken_us) {
                self.incomplete.push(*file);
            }
        }
        let mut used_stamps = BTreeSet::new();
        for backup in &catalog.backups {
            // A claimed file is never foreign.
            if let Location::Stamped(stamp) = backup.location
                && backup.kind != BackupKind::Foreign
            {
                used_stamps.insert(stamp);
            }
        }
        for record in catalog.records.values() {
            if let Record::Claim { point, stamp, time_us } = *record
                && !is_abandoned(point, time_us)
            {
                used_stamps.insert(stamp);
            }
        }
        for record in catalog.records.values().copied() {
            if let Record::Claim { point, stamp, time_us } = record
                && is_abandoned(point, time_us)
            {
                let unused_file = (!used_stamps.contains(&stamp)).then(|| format_stamped_name(stamp, &catalog.name));
                self.claims.push(LeftoverClaim { record, unused_file });
            }
        }
    }

    /// Selects the records of the oldest timelines, as long as they have no objects left, so that the catalog does not
    /// grow with past elections.
    fn select_records(&mut self, catalog: &Catalog, lineage: &Lineage) {
        let in_use = self.list_timelines_in_use(catalog, lineage);
        let mut expired_timelines = BTreeSet::new();
        for path in &self.deletable {
            for end in path.ends() {
                let Some(timeline) = catalog.tree.timeline(end.timeline) else {
                    continue;
                };
                // Foreign files stay, and their retirement keeps them from becoming a head.
                if catalog.is_foreign(timeline.id) && catalog.find_retirement(*end).is_some() {
                    continue;
                }
                if in_use.contains(&timeline.id) {
                    break;
                }
                if expired_timelines.insert(timeline.id) {
                    self.records.push(Record::Timeline(*timeline));
                }
            }
        }
        for record in catalog.records.values() {
            if matches!(record, Record::Repair(_) | Record::Retirement { .. })
                && expired_timelines.contains(&record.timeline())
            {
                self.records.push(*record);
            }
        }
    }

    /// Returns the timelines that are still needed after the selected objects have been deleted.
    fn list_timelines_in_use(&self, catalog: &Catalog, lineage: &Lineage) -> BTreeSet<TimelineId> {
        let mut in_use = BTreeSet::new();
        let deleted: BTreeSet<&Backup> = self.backups.iter().chain(&self.incomplete).collect();
        for backup in catalog.backups.iter().chain(&catalog.incomplete) {
            if !deleted.contains(backup) {
                in_use.insert(backup.point.timeline);
            }
        }
        for run in &catalog.runs {
            if !self.contains_segment(&run.span) {
                in_use.insert(run.span.timeline);
            }
        }
        // The leader would store these records again.
        for timeline in &lineage.timelines {
            in_use.insert(TimelineId(timeline.id));
        }
        // A retained state needs the record of its timeline, even if another timeline has stored the state.
        for needed in &self.needs.entries {
            for end in needed.path.ends() {
                if end.index >= needed.after {
                    in_use.insert(end.timeline);
                }
            }
        }
        in_use
    }
}

impl Retention {
    /// Returns what the leader of `catalog.database`, which has `lineage`, may delete. `interval` is the time between
    /// scheduled backups. The leader must not be uploading a backup.
    pub fn select_expired(self, catalog: &Catalog, interval: Duration, lineage: &Lineage) -> Expired {
        let mut expired = Expired::default();
        let histories = heads::list_histories(catalog);
        let Some(own) = histories.iter().find(|history| history.is_own && history.is_head()) else {
            return expired;
        };
        let planner = Planner::new(catalog, *own, Access::default());
        let own_path = catalog.tree.path(Point::end_of(own.end.timeline));
        expired.select_leftovers(catalog, |point, started_us| {
            let is_old = catalog.now_us.saturating_sub(started_us) > ABANDONED_UPLOAD_AGE_US;
            point.timeline == own.end.timeline || (is_old && own_path.contains(point))
        });
        // Without a plan for the newest state, any older object may be the best that is left.
        if self == Self::default() || catalog.unknown.is_some() || planner.plan_state(own.end).is_err() {
            return expired;
        }
        expired.needs.add_state(&planner, own.end);
        expired
            .needs
            .add_states_since(&planner, self.find_cutoff(&planner, interval));
        expired.needs.add_recent_restores(&planner);
        expired.classify_histories(&planner, &histories);
        expired.select_backups(&planner);
        expired.select_records(catalog, lineage);
        expired
    }

    fn find_cutoff(self, planner: &Planner<'_>, interval: Duration) -> Cutoff {
        let catalog = planner.catalog;
        let mut candidates = Vec::new();
        let mut regular_candidates = Vec::new();
        for log in &planner.logs {
            for backup in &log.backups {
                // A suspect or lost backup cannot replace an older backup. Nor can the state before a restore, because no
                // log can be applied to it.
                if matches!(backup.kind, BackupKind::Undo | BackupKind::Foreign)
                    || catalog.trust_of(backup) == Trust::Suspect
                    || catalog.lost.contains(backup)
                {
                    continue;
                }
                candidates.push(Cutoff::at(log.number, backup));
                if backup.kind.is_regular() {
                    regular_candidates.push(Cutoff::at(log.number, backup));
                }
            }
        }
        let mut cutoffs = Vec::new();
        if let Some(count) = self.last {
            cutoffs.push(find_cutoff_by_count(&regular_candidates, count));
        }
        if let Some(days) = self.days {
            cutoffs.push(find_cutoff_by_age(&candidates, days, interval));
        }
        cutoffs.into_iter().min().unwrap_or(Cutoff::KEEP_EVERYTHING)
    }
}

/// Returns the oldest of the last `count` candidates.
fn find_cutoff_by_count(candidates: &[Cutoff], count: u64) -> Cutoff {
    let newer_count = usize::try_from(count).unwrap_or(usize::MAX).saturating_sub(1);
    *candidates
        .iter()
        .nth_back(newer_count)
        .unwrap_or(&Cutoff::KEEP_EVERYTHING)
}

/// Returns the newest candidate that is at least `days` old.
fn find_cutoff_by_age(candidates: &[Cutoff], days: u64, interval: Duration) -> Cutoff {
    let period_us = DAY_US.saturating_mul(i64::try_from(days).unwrap_or(i64::MAX));
    let interval_us = i64::try_from(interval.as_micros()).unwrap_or(i64::MAX);
    let times_us: Vec<i64> = candidates.iter().map(|candidate| candidate.taken_us).collect();
    let ages_us = compute_ages_us(&times_us, period_us.max(interval_us.saturating_mul(2)));
    match ages_us.iter().rposition(|age_us| *age_us >= period_us) {
        Some(number) => candidates[number],
        None => Cutoff::KEEP_EVERYTHING,
    }
}

/// Returns whether less than [`GRACE_PERIOD_US`] has passed between `time_us` and the cluster's last backup but one. One
/// backup of a leader whose clock is ahead therefore cannot end the period.
fn is_in_grace_period(planner: &Planner<'_>, time_us: i64) -> bool {
    let backups = planner.latest_log().backups.iter();
    let later_us = backups
        .map(|backup| backup.taken_us)
        .filter(|taken_us| *taken_us > time_us);
    let mut times_us = Vec::from_iter([time_us].into_iter().chain(later_us));
    times_us.truncate((times_us.len() - 1).max(1));
    compute_ages_us(&times_us, GRACE_STEP_MAX_US)[0] < GRACE_PERIOD_US
}

/// Returns the age of each time relative to the last one. A negative step counts as zero. So does the latest step that is
/// longer than `step_max_us`, because it may be a clock jump. Further long steps show a database that rarely changes.
fn compute_ages_us(times_us: &[i64], step_max_us: i64) -> Vec<i64> {
    let mut ages_us = vec![0_i64; times_us.len()];
    let mut follows_long_step = false;
    for number in (1..times_us.len()).rev() {
        let step_us = times_us[number].saturating_sub(times_us[number - 1]);
        let is_long = step_us > step_max_us;
        let elapsed_us = if is_long && !follows_long_step {
            0
        } else {
            step_us.max(0)
        };
        follows_long_step = step_us >= 0 && (follows_long_step || is_long);
        ages_us[number - 1] = ages_us[number].saturating_add(elapsed_us);
    }
    ages_us
}
