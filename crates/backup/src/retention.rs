//! The retention policy (`keep_last` and `keep_days`): a pure function that keeps whatever the plans need.
//!
//! For example, with `keep_days` 7, the state of a week ago must stay restorable. The newest backup that is at least a
//! week old is therefore kept, with everything after it, however old that backup is.
//!
//! Ages come from the times at which the leaders took their backups, and those clocks may have been wrong. An age is
//! therefore the sum of the steps from one backup to the next, and a clock jump counts as zero.

use std::collections::BTreeSet;
use std::time::Duration;

use store::history::{History, Origin, Point};

use crate::catalog::{Catalog, Export};
use crate::heads;
use crate::log::Access;
use crate::names::{Backup, BackupKind, Location, Record, Segment, format_stamped_name};
use crate::planner::target::Target;
use crate::planner::{Goal, Plan, Planner};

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
    /// Claims that an interrupted upload or deletion has left, each with whether its file is incomplete.
    claims: Vec<(Record, bool)>,
    pub backups: Vec<Backup>,
    /// The histories whose segments may be deleted.
    deletable: Vec<History>,
    needs: Needs,
    /// Oldest first, so that no timeline loses the record that continues it.
    records: Vec<Record>,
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
    /// Each element represents the entries of a history after an index.
    entries: Vec<(History, u64)>,
}

impl Needs {
    fn add_history(&mut self, catalog: &Catalog, end: Point) {
        let history = catalog.histories.history(end);
        self.backups
            .extend(catalog.backups.iter().filter(|it| history.contains(it.point)));
        self.entries.push((history, 0));
    }

    fn add_plan(&mut self, catalog: &Catalog, plan: &Plan) {
        self.backups.insert(plan.backup);
        if !plan.legs.is_empty() {
            self.entries
                .push((catalog.histories.log(plan.last), plan.backup.point.index));
        }
    }
}

impl Expired {
    /// Returns the steps of the deletion, in an order that may be interrupted anywhere.
    pub fn list_steps(&self, catalog: &Catalog) -> Vec<Step> {
        let name = &catalog.name;
        let remove_record = |record: &Record| Step::Remove(record.path(name));
        let mut steps = Vec::from_iter(self.incomplete.iter().map(|file| Step::Remove(file.file_path(name))));
        for (claim, is_incomplete) in &self.claims {
            if let (Record::Claim { stamp, .. }, true) = (claim, is_incomplete) {
                steps.push(Step::Remove(format_stamped_name(*stamp, name)));
            }
            steps.push(remove_record(claim));
        }
        for backup in &self.backups {
            let claim = backup.deletion_claim();
            steps.extend(claim.map(Step::Claim));
            steps.extend([backup.manifest_path(name), backup.file_path(name)].map(Step::Remove));
            steps.extend(claim.as_ref().map(remove_record));
        }
        let mut first_entries = catalog.runs.iter().map(|run| Segment {
            last: run.span.first,
            ..run.span
        });
        if first_entries.any(|entry| self.contains_segment(&entry)) {
            steps.push(Step::RemoveSegments);
        }
        steps.extend(self.records.iter().map(remove_record));
        steps
    }

    /// Returns whether `segment` has expired.
    pub fn contains_segment(&self, segment: &Segment) -> bool {
        let is_needed = |(history, after): &(History, u64)| {
            let end = history.end_of(segment.timeline);
            end.is_some_and(|end| segment.first <= end && end.min(segment.last) > *after)
        };
        let last = Point {
            timeline: segment.timeline,
            index: segment.last,
        };
        self.deletable.iter().any(|history| history.contains(last)) && !self.needs.entries.iter().any(is_needed)
    }
}

impl Retention {
    /// Returns what the leader of `catalog.database` may delete. `interval` is the time between scheduled backups, and
    /// `lineage` has the timelines whose records the leader would store again.
    pub fn select_expired(self, catalog: &Catalog, interval: Duration, lineage: &[u64]) -> Expired {
        let mut expired = Expired::default();
        let ends = heads::list_ends(catalog);
        let Some(own) = ends.iter().find(|end| end.is_own && end.is_head()) else {
            return expired;
        };
        let planner = Planner::new(catalog, *own, Access::default());
        select_leftovers(&planner, &mut expired);
        // Without a plan for the newest state, any older object may be the best that is left.
        let Ok(newest) = planner.plan_target(&Target::Newest) else {
            return expired;
        };
        if self == Self::default() || catalog.unknown.is_some() {
            return expired;
        }
        let is_recent = |time_us| is_in_grace_period(&planner, time_us);
        expired.needs = self.find_own_needs(&planner, interval);
        expired.needs.add_plan(catalog, &newest);
        for end in &ends {
            if end.is_own || end.retired_us.is_some_and(|time_us| !is_recent(time_us)) {
                expired.deletable.push(catalog.histories.history(end.point));
                continue;
            }
            #[cfg(test)]
            if mutation::is_active(mutation::Mutation::ExpireSharedBackups) {
                continue;
            }
            expired.needs.add_history(catalog, end.point);
        }
        let is_expired = |backup: &&Backup| {
            let may_be_exported =
                catalog.find_exported() == Some(backup) || catalog.export == Export::Unread(backup.bytes);
            expired.deletable.iter().any(|history| history.contains(backup.point))
                && !expired.needs.backups.contains(backup)
                && !may_be_exported
                && backup.kind != BackupKind::Foreign
                && (backup.kind != BackupKind::Undo || !is_recent(backup.taken_us))
        };
        expired.backups = catalog.backups.iter().filter(is_expired).copied().collect();
        expired.records = select_expired_records(catalog, &expired, lineage);
        expired
    }

    /// Returns what the cluster's own history needs.
    fn find_own_needs(self, planner: &Planner<'_>, interval: Duration) -> Needs {
        let catalog = planner.catalog;
        let mut needs = Needs::default();
        let oldest = self.find_oldest_needed_backup(planner, interval);
        let (first_log, first_index, _) = oldest;
        for (position, log) in planner.logs.iter().enumerate() {
            let after = if position == first_log { first_index } else { 0 };
            if position >= first_log {
                let is_needed = |backup: &&Backup| (position, backup.point.index, backup.taken_us) >= oldest;
                needs.backups.extend(log.backups.iter().copied().filter(is_needed));
                needs.entries.push((log.history.clone(), after));
            }
            // The oldest needed backup may not be replayable, if it was taken without `continuous`.
            let next = planner.plan_goal(Goal::State(log.point(after.saturating_add(1))));
            if let (Ok(plan), true) = (next, position == first_log) {
                needs.add_plan(catalog, &plan);
            }
            for timeline in log.timelines() {
                let is_recent = is_in_grace_period(planner, timeline.started_us);
                let is_retained = (position, timeline.first_index) >= (first_log, first_index);
                if (is_recent || is_retained)
                    && let Some(source) = timeline.source
                    && let Ok(plan) = planner.plan_goal(Goal::State(source))
                {
                    needs.add_plan(catalog, &plan);
                }
                let is_new_cluster = matches!(timeline.origin(), Origin::Restore | Origin::Recovery);
                if is_new_cluster
                    && is_recent
                    && let Some(ancestor) = timeline.parent
                {
                    needs.add_history(catalog, ancestor);
                }
            }
        }
        needs
    }

    /// Returns the first backup to keep: the position of its log, its index and its time.
    fn find_oldest_needed_backup(self, planner: &Planner<'_>, interval: Duration) -> (usize, u64, i64) {
        let logs = planner.logs.iter().enumerate();
        let all = logs.flat_map(|(position, log)| log.backups.iter().map(move |backup| (position, *backup)));
        // A suspect or lost backup cannot replace an older backup. Nor can the state before a restore, because no
        // log can be applied to it.
        let can_anchor = |(_, backup): &(usize, &Backup)| {
            !matches!(backup.kind, BackupKind::Undo | BackupKind::Foreign)
                && !planner.catalog.is_suspect(backup)
                && !planner.catalog.lost.contains(backup)
        };
        let backups = Vec::from_iter(all.filter(can_anchor));
        let by_last = self.last.map(|count| {
            let mut regular = (0..backups.len())
                .rev()
                .filter(|number| backups[*number].1.kind.is_regular());
            regular.nth(usize::try_from(count).unwrap_or(usize::MAX).saturating_sub(1))
        });
        let by_days = self.days.map(|days| {
            let period_us = DAY_US.saturating_mul(i64::try_from(days).unwrap_or(i64::MAX));
            let interval_us = i64::try_from(interval.as_micros()).unwrap_or(i64::MAX);
            let times_us = Vec::from_iter(backups.iter().map(|(_, backup)| backup.taken_us));
            let ages_us = compute_ages_us(&times_us, period_us.max(interval_us.saturating_mul(2)));
            ages_us.iter().rposition(|age_us| *age_us >= period_us)
        });
        // A rule that finds no such backup keeps everything.
        let oldest = by_last.into_iter().chain(by_days).min().flatten();
        let oldest = oldest.map(|number| backups[number]);
        oldest.map_or((0, 0, i64::MIN), |(position, backup)| {
            (position, backup.point.index, backup.taken_us)
        })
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

/// Finds what the cluster's interrupted uploads and deletions have left. The leader is not uploading a backup itself.
fn select_leftovers(planner: &Planner<'_>, expired: &mut Expired) {
    let catalog = planner.catalog;
    let own = planner.history.point;
    let history = catalog.histories.history(Point { index: u64::MAX, ..own });
    let is_abandoned = |point: Point, time_us: i64| {
        point.timeline == own.timeline
            || history.contains(point) && catalog.now_us.saturating_sub(time_us) > ABANDONED_UPLOAD_AGE_US
    };
    let files = catalog.incomplete.iter().copied();
    expired.incomplete = files.filter(|file| is_abandoned(file.point, file.taken_us)).collect();
    let claims = Vec::from_iter(catalog.records.values().filter_map(|record| match *record {
        Record::Claim { point, stamp, time_us } => Some((*record, stamp, is_abandoned(point, time_us))),
        _ => None,
    }));
    for (claim, stamp, _) in claims.iter().filter(|(.., is_abandoned)| *is_abandoned) {
        let is_in_use = catalog
            .backups
            .iter()
            .any(|it| it.location == Location::Stamped(*stamp))
            || claims
                .iter()
                .any(|(_, other, is_abandoned)| other == stamp && !is_abandoned);
        expired.claims.push((*claim, !is_in_use));
    }
}

/// Returns the records of the oldest timelines, as long as they have no objects left, so that the catalog does not grow
/// with past elections.
fn select_expired_records(catalog: &Catalog, expired: &Expired, lineage: &[u64]) -> Vec<Record> {
    let deleted: BTreeSet<&Backup> = expired.backups.iter().collect();
    let backups = catalog.backups.iter().filter(|backup| !deleted.contains(backup));
    let files = catalog
        .incomplete
        .iter()
        .filter(|file| !expired.incomplete.contains(file));
    let runs = catalog.runs.iter().filter(|run| !expired.contains_segment(&run.span));
    let mut in_use = BTreeSet::from_iter(backups.chain(files).map(|backup| backup.point.timeline));
    in_use.extend(runs.map(|run| run.span.timeline).chain(lineage.iter().copied()));
    // A retained state needs the record of its timeline, even if another timeline has stored the state.
    for (history, after) in &expired.needs.entries {
        let ends = history.ends().iter().filter(|end| end.index >= *after);
        in_use.extend(ends.map(|end| end.timeline));
    }
    let mut gone = BTreeSet::new();
    let mut records = Vec::new();
    for history in &expired.deletable {
        for end in history.ends() {
            let Some(timeline) = catalog.histories.timeline(end.timeline) else {
                continue;
            };
            let is_retired = catalog
                .retirements
                .get(&end.timeline)
                .is_some_and(|(index, _)| *index >= end.index);
            if catalog.is_foreign(end.timeline) && is_retired {
                continue;
            }
            if in_use.contains(&end.timeline) {
                break;
            }
            if gone.insert(end.timeline) {
                records.push(Record::Timeline(*timeline));
            }
        }
    }
    let is_obsolete = |record: &Record| {
        matches!(record, Record::Repair(_) | Record::Retirement { .. }) && gone.contains(&record.timeline())
    };
    records.extend(catalog.records.values().copied().filter(is_obsolete));
    records
}
