//! The retention policy (`keep_last` and `keep_days`): a pure function that keeps whatever the plans need.
//!
//! For example, with `keep_days` 7, the state of a week ago must stay restorable. The newest backup that is at least a
//! week old is therefore kept, with everything after it, however old that backup is.
//!
//! Ages come from the times at which the leaders took their backups, and those clocks may have been wrong. An age is
//! therefore the sum of the steps from one backup to the next, and a clock jump counts as zero.

mod grace;

use std::collections::BTreeSet;
use std::time::Duration;

use store::history::{Lineage, Point, TimelineId, TimelinePath};

use crate::catalog::{Catalog, Export};
use crate::heads::{self, History, HistoryStatus};
use crate::log::{Access, Position};
use crate::names::{Backup, BackupKind, Location, Record, Segment, Trust, format_stamped_name};
use crate::planner::Planner;
use crate::retention::grace::{DAY_US, Grace, GraceClock};

/// The age at which an incomplete upload of an earlier leader is assumed to have stopped.
const ABANDONED_UPLOAD_AGE_US: i64 = DAY_US / 24;

/// How many of the latest timelines are searched for the previous process's last backup. Keeping a backup keeps the
/// records of all later timelines, whose number must not grow with past elections.
const RECENT_TIMELINES_MAX: usize = 8;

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
    /// Delete this claim. If the bucket rejects that, the remaining steps are postponed.
    Release(Record),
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
        for end in path.ends().iter().filter(|end| !catalog.is_foreign(end.timeline)) {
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
            if log.is_foreign() {
                continue;
            }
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
    fn add_recent_restores(&mut self, planner: &Planner<'_>, clock: &GraceClock<'_>) {
        for log in &planner.logs {
            for timeline in &log.timelines {
                let grace = clock.measure(timeline.started_us);
                if grace == Grace::Over {
                    continue;
                }
                let mut needs = Self::default();
                if let Some(source) = timeline.source {
                    needs.add_state(planner, source);
                }
                if timeline.replaces_cluster()
                    && let Some(parent) = timeline.parent
                {
                    needs.add_cluster(planner, parent);
                }
                // The record of a restore can outlive the objects for which its grace period matters.
                if needs.backups.iter().any(|backup| backup.kind != BackupKind::Foreign) {
                    self.track_grace(grace);
                }
                self.backups.extend(needs.backups);
                self.entries.extend(needs.entries);
            }
        }
    }

    /// Keeps the last backup of an earlier timeline for the grace period. A clone looks like a restart of its original,
    /// and would otherwise delete the original's only backup with its own first one.
    fn add_previous_process(&mut self, planner: &Planner<'_>, clock: &GraceClock<'_>) {
        let log = planner.latest_log();
        let recent = &log.timelines[log.timelines.len().saturating_sub(RECENT_TIMELINES_MAX)..];
        let is_previous = |backup: &&&Backup| {
            backup.point.timeline != planner.history.end.timeline
                && recent.iter().any(|timeline| timeline.id == backup.point.timeline)
                && backup.kind != BackupKind::Foreign
                && planner.catalog.trust_of(backup) == Trust::Trusted
                && !planner.catalog.lost.contains(backup)
        };
        let (Some(&backup), Some(current)) = (log.backups.iter().rfind(is_previous), log.timelines.last()) else {
            return;
        };
        if !self.track_grace(clock.measure(current.started_us)) {
            return;
        }
        self.backups.insert(*backup);
        // With a log archive, the previous process has also stored the writes after that backup.
        if let Some(parent) = current.parent {
            self.add_state(planner, parent);
        }
    }

    /// Keeps the states of the cluster that ended at `end`. Earlier clusters have had their own grace periods. If each
    /// restore renewed those, a cluster that is restored every week would never delete anything.
    fn add_cluster(&mut self, planner: &Planner<'_>, end: Point) {
        let catalog = planner.catalog;
        if catalog.is_foreign(end.timeline) {
            return;
        }
        let path = catalog.tree.log(end);
        let mut first_index = 0;
        for timeline_end in path.ends().iter().rev() {
            self.backups.extend(catalog.backups_up_to(*timeline_end));
            let Some(timeline) = catalog.tree.timeline(timeline_end.timeline) else {
                break;
            };
            if let Some(source) = timeline.source {
                self.add_state(planner, source);
            }
            if timeline.replaces_cluster() {
                first_index = timeline.first_index;
                break;
            }
        }
        // After a recovery, the first states depend on a backup of the previous cluster.
        self.add_state(
            planner,
            Point {
                index: first_index,
                ..end
            },
        );
        self.add_state(planner, end);
        self.entries.push(NeededEntries {
            path,
            after: first_index,
        });
    }

    /// Keeps the backup from which `grace` is measured, and returns whether the period is still running.
    fn track_grace(&mut self, grace: Grace<'_>) -> bool {
        if let Grace::RunningSince(backup) = grace {
            self.backups.insert(*backup);
        }
        grace != Grace::Over
    }

    fn add_undo_backups(&mut self, catalog: &Catalog, clock: &GraceClock<'_>) {
        for backup in &catalog.backups {
            if backup.kind == BackupKind::Undo && self.track_grace(clock.measure(backup.taken_us)) {
                self.backups.insert(*backup);
            }
        }
    }

    /// Returns the timelines of the retained states. Their records are needed even if another timeline has stored the states.
    fn list_timelines(&self) -> BTreeSet<TimelineId> {
        let mut timelines = BTreeSet::new();
        for needed in &self.entries {
            for end in needed.path.ends() {
                if end.index >= needed.after {
                    timelines.insert(end.timeline);
                }
            }
        }
        timelines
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
        // A write-once bucket may still retain a claim when older objects have expired, so those come first.
        let mut releases = Vec::new();
        for file in &self.incomplete {
            steps.push(Step::Remove(file.file_path(name)));
        }
        for claim in &self.claims {
            if let Some(path) = &claim.unused_file {
                steps.push(Step::Remove(path.clone()));
            }
            releases.push(Step::Release(claim.record));
        }
        for backup in &self.backups {
            let claim = backup.deletion_claim();
            if let Some(claim) = claim {
                steps.push(Step::Claim(claim));
            }
            steps.push(Step::Remove(backup.manifest_path(name)));
            steps.push(Step::Remove(backup.file_path(name)));
            releases.extend(claim.map(Step::Release));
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
        steps.extend(releases);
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
    fn classify_histories(&mut self, catalog: &Catalog, histories: &[History], clock: &GraceClock<'_>) {
        for history in histories {
            if catalog.is_foreign(history.end.timeline) {
                continue;
            }
            let is_deletable = match history.status {
                HistoryStatus::Head => history.is_own,
                HistoryStatus::Retired { time_us } => !self.needs.track_grace(clock.measure(time_us)),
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

    /// Allows the deletion of retired histories that are no longer listed, because only their records are left.
    fn add_emptied_histories(&mut self, catalog: &Catalog, histories: &[History], clock: &GraceClock<'_>) {
        let listed = list_timelines_of(catalog, histories);
        for (&timeline, retirement) in &catalog.retirements {
            if !listed.contains(&timeline)
                && catalog.tree.timeline(timeline).is_some()
                && !self.needs.track_grace(clock.measure(retirement.time_us))
            {
                let index = retirement.index;
                self.deletable.push(catalog.tree.path(Point { timeline, index }));
            }
        }
    }

    fn select_backups(&mut self, catalog: &Catalog) {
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
            if !may_be_exported {
                self.backups.push(*backup);
            }
        }
    }

    /// Returns the timelines that may be deleted, and on which no retained state depends.
    fn list_unneeded_timelines(&self) -> BTreeSet<TimelineId> {
        let needed = self.needs.list_timelines();
        let mut unneeded = BTreeSet::new();
        for path in &self.deletable {
            for end in path.ends() {
                if !needed.contains(&end.timeline) {
                    unneeded.insert(end.timeline);
                }
            }
        }
        unneeded
    }

    /// Selects what interrupted uploads and deletions have left in the history `own`, or on the `unneeded` timelines. The
    /// last upload of a lost cluster can be newer than the state from which its history continued.
    fn select_leftovers(&mut self, catalog: &Catalog, own: &History, unneeded: &BTreeSet<TimelineId>) {
        let own_path = catalog.tree.path(Point::end_of(own.end.timeline));
        let is_abandoned = |point: Point, started_us: i64| {
            let is_old = catalog.now_us.saturating_sub(started_us) > ABANDONED_UPLOAD_AGE_US;
            let is_ours = own_path.contains(point) || unneeded.contains(&point.timeline);
            point.timeline == own.end.timeline || (is_old && is_ours)
        };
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
        let mut in_use = self.needs.list_timelines();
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
        // Without a plan for the newest state, any older object may be the best that is left.
        if self == Self::default() || catalog.unknown.is_some() || planner.plan_state(own.end).is_err() {
            expired.select_leftovers(catalog, own, &BTreeSet::new());
            return expired;
        }
        let clock = GraceClock::new(&planner);
        expired.needs.add_state(&planner, own.end);
        expired
            .needs
            .add_states_since(&planner, self.find_cutoff(&planner, interval));
        expired.needs.add_recent_restores(&planner, &clock);
        expired.needs.add_previous_process(&planner, &clock);
        expired.needs.add_undo_backups(catalog, &clock);
        expired.classify_histories(catalog, &histories, &clock);
        expired.add_emptied_histories(catalog, &histories, &clock);
        expired.select_leftovers(catalog, own, &expired.list_unneeded_timelines());
        expired.select_backups(catalog);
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

fn list_timelines_of(catalog: &Catalog, histories: &[History]) -> BTreeSet<TimelineId> {
    let mut timelines = BTreeSet::new();
    for history in histories {
        for end in catalog.tree.path(history.end).ends() {
            timelines.insert(end.timeline);
        }
    }
    timelines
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
