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

mod time;

use store::history::{ClusterId, Point};
use store::node::archive::{MonotonicRange, RecoveryTarget};

use crate::catalog::{Catalog, DatabasePosition, Run};
use crate::error::{Rejection, RejectionReason};
use crate::heads::{self, History};
use crate::log::{Access, BaseFilter, Log, Range};
use crate::names::{Backup, BackupKind, Trust};
use crate::target::{AnyId, Selector, Target, format_qualified_index};
use crate::timestamp::format_rfc3339;

/// Maximum number of restorable ranges that a rejection lists.
const ALTERNATIVES_MAX: usize = 3;

/// How to rebuild a state: download `backup`, and replay `runs` up to `until`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    pub history: History,
    pub goal: Goal,
    pub backup: Backup,
    pub runs: Vec<Run>,
    pub until: RecoveryTarget,
    /// The last state that the replay can reach. Unless the goal is a time, it is the restored state.
    pub last: Point,
    /// The cluster or the timeline that wrote that state, or `None` for a foreign file.
    pub writer: Option<AnyId>,
}

/// A target in a form that means the same state in a later catalog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    State(Point),
    Time(i64),
}

/// Plans the restore of `target` in the history that `selector` means.
pub(crate) fn plan(catalog: &Catalog, selector: Selector, target: &Target, access: &Access) -> Result<Plan, Rejection> {
    let history = select_history(catalog, selector, target)?;
    Planner::new(catalog, history, access.clone()).plan_target(target)
}

/// Selects the history for `target`. Fails if an object that cannot be understood could change the result.
pub(crate) fn select_history(catalog: &Catalog, selector: Selector, target: &Target) -> Result<History, Rejection> {
    let histories = heads::list_live_histories(catalog);
    if let (Selector::Only | Selector::Own, Target::Backup(name)) = (selector, target) {
        return select_by_backup(catalog, &histories, catalog.find_backup(name)?);
    }
    let selected = heads::select(catalog, &histories, selector);
    // A running node knows the end of its own history, and an explicit target does not depend on the end.
    let is_certain = match (selector, &selected) {
        (Selector::Own, Ok(history)) => history.is_own,
        (Selector::Named(_), Ok(history)) => history.is_own || *target != Target::Newest,
        _ => false,
    };
    if !is_certain && let Some(objects) = describe_unknown_objects(catalog, &histories, selected.as_ref().ok()) {
        return Err(RejectionReason::Unrestorable.reject(format!(
            "the newest state is unknown, because {} contains {objects}; to restore an earlier state, specify both the \
             history and the target, as shown in the list of backups",
            catalog.location
        )));
    }
    selected
}

/// Describes the objects that could continue any history or the `selected` history, if there are any.
fn describe_unknown_objects(catalog: &Catalog, histories: &[History], selected: Option<&History>) -> Option<String> {
    if let Some(path) = &catalog.unknown {
        return Some(format!(
            "{path}, which has an unknown format; use the release that stored it, or move it away if another \
             program did"
        ));
    }
    for history in histories {
        if history.is_head() && catalog.tree.timeline(history.end.timeline).is_none() {
            return Some(format!("objects without a timeline record ({})", history.id));
        }
    }
    let selected = selected?;
    for history in histories {
        if history.is_head() && may_continue_after_lost_record(catalog, history, selected) {
            return Some(format!(
                "history {}, which has lost a timeline record and may continue the selected history",
                history.id
            ));
        }
    }
    None
}

/// Returns whether a lost timeline record may have connected `later` to `earlier`.
///
/// Such a loss splits one history into two heads, and the earlier part can keep the ID of the whole history. A missing
/// parent alone proves nothing, because its record may have expired, or may be in another location.
fn may_continue_after_lost_record(catalog: &Catalog, later: &History, earlier: &History) -> bool {
    let path = catalog.tree.path(later.end);
    let [parent, child, ..] = path.ends() else { return false };
    let is_shared = catalog.tree.path(earlier.end).end_of(parent.timeline).is_some();
    if is_shared || catalog.tree.timeline(parent.timeline).is_some() {
        return false;
    }
    // A record expires only after the objects of its timeline.
    let stored = catalog.list_stored_states();
    if stored.iter().any(|states| states.timeline == parent.timeline) {
        return true;
    }
    let Some(child) = catalog.tree.timeline(child.timeline) else {
        return false;
    };
    // A restore retires the history that it continues, and can start a log with lower indexes.
    let may_precede = !earlier.is_head() || (child.continues_log() && earlier.end.index <= parent.index);
    may_precede && child.history == catalog.inherited_history_id(earlier.end.timeline)
}

fn select_by_backup(catalog: &Catalog, histories: &[History], backup: &Backup) -> Result<History, Rejection> {
    if let Some(own) = heads::find_own(catalog, histories)
        && catalog.tree.path(own.end).contains(backup.point)
    {
        return Ok(own);
    }
    let found = heads::select_where(catalog, histories, |path| path.contains(backup.point))?;
    found.ok_or_else(|| RejectionReason::NoMatch.reject("the backup contains only the empty database"))
}

/// Plans within one history.
pub(crate) struct Planner<'c> {
    pub catalog: &'c Catalog,
    pub history: History,
    pub access: Access,
    /// Oldest first, and never empty.
    pub logs: Vec<Log<'c>>,
}

impl<'c> Planner<'c> {
    pub fn new(catalog: &'c Catalog, history: History, access: Access) -> Self {
        let logs = Log::list(catalog, history.end);
        let mut planner = Self {
            catalog,
            history,
            access,
            logs,
        };
        // An idle database still has the newest stored state.
        if planner.has_latest_write()
            && let Some(database) = catalog.database
            && let Some(confirmed_us) = database.confirmed_us
            && let Some(log) = planner.logs.last_mut()
            && let Some(newest) = log.ranges.last_mut()
        {
            newest.until_us = newest.until_us.max(confirmed_us);
        }
        planner
    }

    /// Returns a planner for the history of the running node's database, unless that history has not begun.
    pub fn for_own_history(catalog: &'c Catalog, access: Access) -> Option<Self> {
        let history = heads::find_own(catalog, &heads::list_histories(catalog))?;
        Some(Self::new(catalog, history, access))
    }

    pub fn latest_log(&self) -> &Log<'c> {
        &self.logs[self.logs.len() - 1]
    }

    /// Returns the position of the running node's database, if that database is writing to `log`.
    pub fn find_live_position(&self, log: &Log<'_>) -> Option<DatabasePosition> {
        let is_live = self.history.is_own && log.number == self.latest_log().number;
        if is_live { self.catalog.database } else { None }
    }

    /// Returns whether this history has stored all writes of the running node's database.
    pub fn has_latest_write(&self) -> bool {
        let log = self.latest_log();
        match (log.ranges.last(), self.find_live_position(log)) {
            (Some(newest), Some(database)) => newest.last >= database.index || newest.end_us == database.clock_us,
            _ => false,
        }
    }

    /// Returns the newest stored state, unless that is the empty database before the first write.
    pub fn find_newest_state(&self) -> Option<Point> {
        let log = self.latest_log();
        let index = log.last_stored_index()?;
        (index > 0).then_some(log.point(index))
    }

    /// Plans `target`. A rejection lists what can be restored instead.
    pub fn plan_target(&self, target: &Target) -> Result<Plan, Rejection> {
        let planned = match target {
            Target::Newest => self.plan_newest(),
            Target::Time(time_us) => self.plan_time(*time_us),
            Target::Index { writer, index } => self.plan_index(*writer, *index),
            Target::Backup(name) => self.plan_backup(self.catalog.find_backup(name)?),
        };
        planned.map_err(|rejection| self.add_alternatives(rejection))
    }

    /// Like [`Self::plan_target`], for the goal of an earlier plan.
    pub fn replan(&self, goal: Goal) -> Result<Plan, Rejection> {
        let planned = match goal {
            Goal::State(point) => self.plan_state(point),
            Goal::Time(time_us) => self.plan_time(time_us),
        };
        planned.map_err(|rejection| self.add_alternatives(rejection))
    }

    pub fn plan_state(&self, point: Point) -> Result<Plan, Rejection> {
        let log = self.find_log_of(point)?;
        let plan = self.plan_replay(log, point.index, RecoveryTarget::Index(point.index), BaseFilter::Any)?;
        Ok(Plan {
            goal: Goal::State(point),
            ..plan
        })
    }

    fn plan_newest(&self) -> Result<Plan, Rejection> {
        match self.find_newest_state() {
            Some(point) => self.plan_state(point),
            None => Err(RejectionReason::Empty.reject(format!("there is no backup at {}", self.catalog.location))),
        }
    }

    fn plan_index(&self, writer: Option<AnyId>, index: u64) -> Result<Plan, Rejection> {
        self.plan_state(self.find_log(writer, index)?.point(index))
    }

    /// Prefers `backup` itself to other ways to the same state.
    fn plan_backup(&self, backup: &Backup) -> Result<Plan, Rejection> {
        let index = backup.point.index;
        let log = self.find_log_of(backup.point)?;
        let plan = self.plan_replay(log, index, RecoveryTarget::Index(index), BaseFilter::Only(backup));
        plan.or_else(|_| self.plan_state(backup.point))
    }

    fn plan_time(&self, time_us: i64) -> Result<Plan, Rejection> {
        let mut ranges = Vec::new();
        for log in &self.logs {
            ranges.extend_from_slice(&log.ranges);
        }
        let range = time::find_range(&ranges, time_us, self.catalog.now_us)?;
        let log = &self.logs[range.log];
        // The replay must see the first write after the target, or else reach the end of the range.
        let mut last = range.last;
        for run in &log.runs {
            if (range.first..range.last).contains(&run.start()) && run.end_us() > time_us {
                last = last.min(run.last());
            }
        }
        let entries = MonotonicRange {
            first: range.first + 1,
            end: last.saturating_add(1),
        };
        let until = RecoveryTarget::TimeIn(time_us, entries);
        let plan = self.plan_replay(log, last, until, BaseFilter::NotAfter { range, time_us })?;
        Ok(Plan {
            goal: Goal::Time(time_us),
            ..plan
        })
    }

    /// Plans a replay of `log` that stops at `until`, and that may have to reach the entry `last`.
    fn plan_replay(
        &self,
        log: &Log<'_>,
        last: u64,
        until: RecoveryTarget,
        filter: BaseFilter<'_>,
    ) -> Result<Plan, Rejection> {
        let goal = Goal::State(log.point(last));
        let Some(backup) = log.find_base(last, &self.access, filter) else {
            return match self.find_restored_source(log, last, until) {
                Some(source) => Ok(Plan {
                    goal,
                    ..self.plan_state(source)?
                }),
                None => Err(self.explain_missing_base(log, last, filter)),
            };
        };
        let mut runs = Vec::new();
        for run in log.readable_runs(&self.access) {
            if run.start() < last && backup.point.index < last.min(run.last()) {
                runs.push(*run);
            }
        }
        Ok(Plan {
            history: self.history,
            goal,
            backup: *backup,
            runs,
            until,
            last: log.point(last),
            writer: self.identify_writer(log, last),
        })
    }

    /// If the entry `index` is a restore that `until` includes, returns the state that it restored.
    fn find_restored_source(&self, log: &Log<'_>, index: u64, until: RecoveryTarget) -> Option<Point> {
        let restore = log.restores.iter().find(|restore| restore.first_index == index)?;
        if matches!(until, RecoveryTarget::TimeIn(time_us, _) if time_us < restore.started_us) {
            return None;
        }
        let source = restore.source?;
        // The source must precede the restore, or corrupt records could cause endless recursion.
        let source_log = self.find_log_of(source).ok()?;
        (source_log.position(source.index) < log.position(index)).then_some(source)
    }

    fn explain_missing_base(&self, log: &Log<'_>, index: u64, filter: BaseFilter<'_>) -> Rejection {
        let entry = format!("entry {}", self.format_index(log, index));
        let mut relaxed = self.access.clone();
        relaxed.accepts_suspect = true;
        if log.find_base(index, &relaxed, filter).is_some() {
            return RejectionReason::Suspect.reject(format!(
                "{entry} can be reached only from a suspect backup, whose database was corrupt, had diverged or was \
                 resynced; to accept it, add --force to a restore command"
            ));
        }
        relaxed.keys = None;
        if log.find_base(index, &relaxed, filter).is_some() {
            return RejectionReason::MissingKey.reject(format!(
                "{entry} needs another key; `key_file` must contain the secret key (AGE-SECRET-KEY-1…) that encrypted \
                 the objects, and must not be set if they are not encrypted"
            ));
        }
        let problem = if log.last_stored_index().is_none_or(|last| last < index) {
            "after the last known position"
        } else if log.restores.is_empty() && log.backups.first().is_none_or(|first| first.point.index > index) {
            "before the start of this history"
        } else {
            "in a gap, or depends on an object that is missing or corrupt"
        };
        RejectionReason::Unrestorable.reject(format!("{entry} is {problem}"))
    }

    fn add_alternatives(&self, mut rejection: Rejection) -> Rejection {
        let ranges = self.list_restorable_ranges();
        let mut alternatives = Vec::new();
        for range in &ranges[ranges.len().saturating_sub(ALTERNATIVES_MAX)..] {
            alternatives.push(self.describe_range(range));
        }
        if !alternatives.is_empty() {
            rejection.message = format!("{}; restorable: {}", rejection.message, alternatives.join(", "));
        }
        rejection
    }

    fn find_log_of(&self, point: Point) -> Result<&Log<'c>, Rejection> {
        for log in &self.logs {
            if log.path.contains(point) {
                return Ok(log);
            }
        }
        Err(RejectionReason::Unrestorable.reject(format!(
            "entry {} is after the last known position, or belongs to another history",
            point.index
        )))
    }

    /// Returns the only log that has an entry `index` of `writer`, whether or not that entry is stored.
    pub fn find_log(&self, writer: Option<AnyId>, index: u64) -> Result<&Log<'c>, Rejection> {
        let mut logs = self.list_logs_with_entry(index);
        if let Some(id) = writer {
            logs.retain(|log| has_cluster(log, id.as_cluster()) || has_timeline(log, id));
        }
        match logs[..] {
            [log] => Ok(log),
            [] => Err(RejectionReason::Unrestorable.reject(format!(
                "entry {index} is before the start or after the last known position of this history"
            ))),
            _ => {
                let mut choices = Vec::new();
                for log in logs {
                    choices.push(format_qualified_index(self.identify_writer(log, index), index));
                }
                Err(RejectionReason::Ambiguous.reject(format!(
                    "entry {index} occurs more than once, because indexes start over after a restore; specify {}",
                    choices.join(" or ")
                )))
            }
        }
    }

    fn list_logs_with_entry(&self, index: u64) -> Vec<&Log<'c>> {
        let mut logs = Vec::new();
        for log in &self.logs {
            let applied_index = self.find_live_position(log).map(|database| database.index);
            if let Some(last_index) = log.last_stored_index().max(applied_index)
                && (log.first_index()..=last_index).contains(&index)
                && !log.is_foreign()
            {
                logs.push(log);
            }
        }
        logs
    }

    /// Returns the ID that selects `log` for `index`: the ID of the cluster that wrote the entry, or the ID of its
    /// timeline if the cluster has been restored from another of its own branches.
    fn identify_writer(&self, log: &Log<'_>, index: u64) -> Option<AnyId> {
        let timeline = log.timeline_at(index)?;
        let cluster = timeline.cluster?;
        for other in &self.logs {
            if other.number != log.number && has_cluster(other, cluster) {
                return Some(AnyId(timeline.id.0));
            }
        }
        Some(AnyId(cluster.0))
    }

    /// Formats an index of `log` in the way that every command accepts.
    pub fn format_index(&self, log: &Log<'_>, index: u64) -> String {
        if log.number == self.latest_log().number && self.list_logs_with_entry(index).len() <= 1 {
            index.to_string()
        } else {
            format_qualified_index(self.identify_writer(log, index), index)
        }
    }

    /// Returns exactly the states that have a plan, in order.
    pub fn list_restorable_ranges(&self) -> Vec<Range> {
        let mut ranges = Vec::<Range>::new();
        for log in self.logs.iter().filter(|log| !log.is_foreign()) {
            for next in self.list_reachable_states(log) {
                match ranges.last_mut() {
                    Some(range) if range.log == next.log && next.first <= range.last => {
                        range.last = range.last.max(next.last)
                    }
                    _ => ranges.push(next),
                }
            }
        }
        for range in &mut ranges {
            set_end_times(range, &self.logs[range.log]);
        }
        ranges
    }

    /// Returns the states that each usable backup and each restore reaches, in order, and without their end times.
    fn list_reachable_states(&self, log: &Log<'_>) -> Vec<Range> {
        let mut ranges = Vec::new();
        let mut replayable_end = 0;
        for backup in &log.backups {
            let is_accepted = self.access.accepts_suspect || self.catalog.trust_of(backup) == Trust::Trusted;
            if !is_accepted || !log.is_readable(backup, &self.access) {
                continue;
            }
            let mut range = log.range_of_state(backup.point.index, backup.clock_us);
            if backup.is_replayable {
                // All backups up to the next gap reach the same state.
                if range.first >= replayable_end {
                    replayable_end = *log.find_replayable_around(range.first, &self.access).end();
                }
                range.last = replayable_end;
            }
            ranges.push(range);
        }
        for restore in &log.restores {
            if self.plan_state(log.point(restore.first_index)).is_ok() {
                ranges.push(log.range_of_state(restore.first_index, restore.started_us));
            }
        }
        ranges.sort_by_key(|range| (range.first, range.last, range.start_us));
        ranges
    }

    /// Describes a range, e.g. `entries 0 to 2318 (2026-12-01T09:00:00.000000Z to 2026-12-01T10:15:00.000000Z)`.
    pub fn describe_range(&self, range: &Range) -> String {
        let log = &self.logs[range.log];
        let first = self.format_index(log, range.first);
        let times = format!(
            "{} to {}",
            format_rfc3339(range.start_us),
            format_rfc3339(range.until_us)
        );
        if range.first == range.last {
            format!("entry {first} ({times})")
        } else {
            format!("entries {first} to {} ({times})", self.format_index(log, range.last))
        }
    }
}

fn has_cluster(log: &Log<'_>, cluster: ClusterId) -> bool {
    log.timelines.iter().any(|timeline| timeline.cluster == Some(cluster))
}

fn has_timeline(log: &Log<'_>, id: AnyId) -> bool {
    log.timelines.iter().any(|timeline| timeline.id == id.as_timeline())
}

/// Copies the end times of a restorable range from the stored range or the run that ends with the same entry.
fn set_end_times(range: &mut Range, log: &Log<'_>) {
    if let Ok(number) = log.ranges.binary_search_by_key(&range.last, |stored| stored.last) {
        range.end_us = log.ranges[number].end_us;
        range.until_us = log.ranges[number].until_us;
    } else if let Some(run) = log.runs.iter().find(|run| run.last() == range.last) {
        range.end_us = run.end_us();
        range.until_us = run.end_us();
    }
}

impl Plan {
    /// Returns the target in a form that later means the same state: an absolute time, or `CLUSTER:INDEX`.
    pub fn format_target(&self) -> String {
        match self.goal {
            Goal::Time(time_us) => format_rfc3339(time_us),
            Goal::State(_) => format_qualified_index(self.writer, self.last.index),
        }
    }

    /// Describes the restored state, e.g. `entry 2318 of history 00c0ffee00c0ffee`.
    pub fn describe_target(&self) -> String {
        let state = match self.goal {
            _ if self.backup.kind == BackupKind::Foreign => "a file without a manifest".to_owned(),
            Goal::Time(time_us) => format!("the state at {}", format_rfc3339(time_us)),
            Goal::State(_) => format!("entry {}", self.last.index),
        };
        format!("{state} of history {}", self.history.id)
    }
}
