//! Point-in-time recovery: rebuilds the database as of a log index or a time, and lists the archived entries.
//!
//! Recovery downloads the last base backup before the target, and replays log segments until it reaches the target. A
//! target time can be ambiguous. For example, if a leader's clock was set back from 10:30 to 10:00, then 10:15 occurs
//! twice in the log. Recovery then fails, and the user must specify an index instead.
//!
//! Recovery reads only the objects of one [history](store::history). Indexes start over after a restore, so an index
//! refers to the history's latest log, while a time or a listing can reach back into the logs of its ancestors.

use std::collections::{BTreeSet, VecDeque};
use std::fmt::Display;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use flate2::read::MultiGzDecoder;
use futures_util::{Stream, StreamExt, TryStreamExt, future};
use protocol::Position;
use store::environment::Runner;
use store::history::{History, Origin, Point, StoredPoint, Timeline};
use store::node::archive::{
    ArchiveReplay, ArchiveSegment, ClockRegression, MonotonicRange, RecoveryTarget, ReplayStop,
};
use store::node::backup::Revision;
use store::{LocalExtension, Node};
use tempfile::TempDir;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use crate::archive::contents::ArchiveContents;
use crate::archive::gaps::{GapFinder, LogPoint, describe_sql_dumps};
use crate::archive::names::{BaseBackup, LogSegment};
use crate::archive::objects::Archive;
use crate::archive::text_filter::TextFilter;
use crate::blocking::run_blocking;
use crate::config::{self, AutoBackup, AutoRestore};
use crate::download::consume_download;
use crate::error::Error;
use crate::history_selector::HistorySelector;
use crate::local_database::{SCRATCH_PREFIX, database_bytes, validate_database_file};
use crate::reports::{
    ArchiveFilter, ArchiveListing, ArchiveRehearsal, ArchivedEntrySummary, Progress, RecoveredDatabase,
    RecoveryOptions, SearchGap, Stage,
};
use crate::storage::Destination;
use crate::timestamp::{format_utc, parse_time};

/// Number of log segments to prefetch. Segments are small, so request latency dominates the download time.
const PREFETCHED_SEGMENTS_MAX: usize = 8;

/// One segment is prefetched for each this many bytes of the node's memory limit. A segment can have several megabytes,
/// and is kept both encoded and decoded.
const MEMORY_BYTES_PER_PREFETCHED_SEGMENT: usize = 128 * 1024 * 1024;

/// The default time span of an entry listing, in microseconds. Unless the user gives a start time, the listing starts
/// this long before the last entry.
pub const DEFAULT_LIST_WINDOW_US: i64 = 3_600_000_000;

/// A log archive opened for point-in-time recovery.
pub struct Recovery {
    archive: Archive,
    contents: ArchiveContents,
    scope: Scope,
    verification: Verification,
    /// When the archive was opened, in microseconds since the Unix epoch.
    opened_us: i64,
}

/// The histories from which a recovery may read.
enum Scope {
    /// The history of a running cluster's database, which ends at this point.
    Own(Point),
    /// The history that the selector picks among the archived states.
    Selected(HistorySelector, Vec<StoredPoint>),
}

/// Whether a recovery guards against data from a node that had diverged.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verification {
    Enabled,
    /// The operator accepts a suspect base backup, and a result that differs from the recorded hashes.
    Skipped,
}

/// The last archived entry of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArchiveEnd {
    /// The entry's index, and the term of the leader that archived it.
    pub position: Position,
    /// The time of the last archived write, in microseconds since the Unix epoch.
    pub time_us: i64,
}

/// Returns how far `cluster` has archived its log to the location in the `-auto-backup` file at `path`. Returns `None` if
/// the file does not enable archiving.
///
/// # Errors
///
/// Fails if the archive cannot be read, or does not contain exactly one history of the cluster.
pub async fn fetch_archive_end(path: &Path, cluster: u64) -> Result<Option<ArchiveEnd>, Error> {
    let config = AutoBackup::read(path)?;
    if config.archive_delay.is_none() {
        return Ok(None);
    }
    let recovery = Recovery::from_destination(config.destination, HistorySelector::Named(cluster)).await?;
    let (point, time_us) = recovery.fetch_end(RecoveryTarget::End).await?;
    let term = recovery
        .contents
        .histories
        .timeline(point.timeline)
        .map_or(0, |it| it.term);
    let position = Position {
        term,
        index: point.index,
    };
    Ok(Some(ArchiveEnd { position, time_us }))
}

/// A human-readable summary of an archived log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedEntry {
    /// The entry's index.
    pub index: u64,
    /// If the entry precedes a restore, the ID of the history to which `index` refers.
    pub history: Option<u64>,
    /// When the entry was proposed, in microseconds since the Unix epoch.
    pub time_us: i64,
    /// The entry's SQL statements, or a description if it has none.
    pub text: String,
    /// Whether the entry or any of its statements returned an error. Other statements may still have taken effect.
    pub has_error: bool,
    /// Whether the entry executed a SQL dump, whose statements are not in `text`.
    pub is_sql_dump: bool,
}

/// A progress callback that receives the index of the last replayed entry and its time in microseconds since the Unix
/// epoch.
pub type RecoveryProgress<'p> = &'p mut (dyn FnMut(u64, i64) + Send);

impl Recovery {
    /// Opens the log archive that the configuration file at `path` refers to. `cluster` is the ID of the cluster or
    /// history to restore, which is needed if the archive contains several candidates.
    ///
    /// # Errors
    ///
    /// Fails if the configuration is invalid, the bucket is unreachable, or the archive has no base backup.
    pub async fn open(path: &Path, cluster: Option<&str>) -> Result<Self, Error> {
        let selector = HistorySelector::parse(cluster.unwrap_or_default()).map_err(Error::Invalid)?;
        Self::from_destination(Arc::new(config::read_destination(path)?), selector).await
    }

    /// Opens the log archive for the backups at `destination`.
    pub(crate) async fn from_destination(
        destination: Arc<Destination>,
        selector: HistorySelector,
    ) -> Result<Self, Error> {
        let mut recovery = Self::with_scope(destination, Scope::Own(Point::default())).await?;
        let stored = recovery.contents.fetch_stored_points(&recovery.archive, None).await?;
        if selector != HistorySelector::Latest {
            selector.select(&recovery.contents.histories, &stored, &recovery.archive.describe())?;
        }
        recovery.scope = Scope::Selected(selector, stored);
        Ok(recovery)
    }

    /// Opens the log archive that an `-auto-restore` file refers to; see [`HistorySelector::select_unattended`].
    pub(crate) async fn for_auto_restore(config: &AutoRestore) -> Result<Self, Error> {
        let recovery = Self::from_destination(Arc::clone(&config.source), config.selector).await?;
        if let Scope::Selected(selector, stored) = &recovery.scope {
            selector.select_unattended(&recovery.contents.histories, stored, &[], &recovery.archive.describe())?;
        }
        Ok(recovery)
    }

    /// Opens the log archive for a recovery of the history of the database at `revision`.
    async fn for_database(destination: Arc<Destination>, revision: &Revision) -> Result<Self, Error> {
        let head = revision.lineage.head().unwrap_or_default();
        let mut recovery = Self::with_scope(destination, Scope::Own(head)).await?;
        recovery.contents.histories.add_lineage(&revision.lineage);
        Ok(recovery)
    }

    async fn with_scope(destination: Arc<Destination>, scope: Scope) -> Result<Self, Error> {
        let opened_us = chrono::Utc::now().timestamp_micros();
        let archive = Archive::new(destination);
        let contents = ArchiveContents::read(&archive).await?;
        if contents.bases.is_empty() {
            return Err(Error::Bucket {
                what: format!("open log archive {}", archive.describe()),
                reason: "archive is empty; to enable archiving, start the cluster with -auto-backup and set \
                     \"continuous\": true in the -auto-backup file"
                    .to_owned(),
                is_not_found: true,
            });
        }
        Ok(Self {
            archive,
            contents,
            scope,
            verification: Verification::Enabled,
            opened_us,
        })
    }

    /// Makes the recovery ignore the recorded hashes, and use a suspect base backup if no other reaches the target.
    pub fn skip_verification(&mut self) {
        self.verification = Verification::Skipped;
    }

    /// Returns when the archive was opened, in microseconds since the Unix epoch.
    pub fn opened_us(&self) -> i64 {
        self.opened_us
    }

    /// Returns a one-line description of the restorable time range.
    pub(crate) async fn fetch_summary(&self) -> Result<String, Error> {
        let end = format_utc(self.fetch_end_time_us(RecoveryTarget::End).await?);
        let logs = self.select_logs(RecoveryTarget::End)?;
        let bases = logs.iter().flat_map(|log| self.contents.base_backups_in(log));
        let begin = format_utc(bases.map(|base| base.time_us).min().unwrap_or(0));
        Ok(format!(
            "{} contains writes from {begin} to {end} UTC",
            self.archive.describe()
        ))
    }

    /// Rebuilds the database as of `until` in the empty directory `dir`. `extensions` are the cluster's SQLite
    /// extensions.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Invalid`] if the archive starts after the target or has a gap. The message states what can be
    /// restored.
    pub async fn build(
        &self,
        until: RecoveryTarget,
        dir: &Path,
        extensions: Vec<LocalExtension>,
        progress: RecoveryProgress<'_>,
    ) -> Result<ArchiveReplay, Error> {
        let log = self.select_log(until)?;
        let until = self.resolve_target(&log, until).await?;
        let base = self.choose_base_backup(&log, until).await?;
        progress(base.index, base.time_us);
        let mut replay = self.start_replay(&base, dir, extensions).await?;
        let mut segments = Box::pin(self.fetch_segments_after(&log, base.index, i64::MIN));
        while until != RecoveryTarget::Index(replay.index())
            && let Some(segment) = segments.next().await
        {
            let segment = segment?;
            let applied = run_blocking(move || Ok((replay.apply(&segment, until), replay)));
            let reached;
            (reached, replay) = applied.await.map_err(Error::file("replay the log"))?;
            progress(replay.index(), replay.revision().clock_us);
            let reached = reached.map_err(|error| explain_replay_error(&error, replay.last_valid_index()));
            if reached? == ReplayStop::TargetReached {
                return Ok(replay);
            }
        }
        // If a base backup follows, the segments have ended at a gap, and not at the end of the archive.
        let last = replay.index();
        let mut bases = self.contents.base_backups_in(&log).into_iter();
        if until != RecoveryTarget::Index(last)
            && let Some(next) = bases.find(|base| base.index > last)
            && next.time_us != replay.revision().clock_us
        {
            let gap = format!("entries {} to {} are not in the archive", last + 1, next.index);
            return Err(explain_replay_error(&store::Error::Archive(gap), last));
        }
        Ok(replay)
    }

    /// Calls `show` for each archived entry from the time `since_us` (microseconds since the Unix epoch) through the
    /// target `until`. Entries without a timestamp are skipped.
    pub async fn list(
        &self,
        since_us: i64,
        until: RecoveryTarget,
        show: &mut (dyn FnMut(ListedEntry) + Send),
    ) -> Result<(), Error> {
        for (log, history, until) in self.select_searched_logs(until)? {
            let mut show = |entry| show(ListedEntry { history, ..entry });
            self.list_log(&log, since_us, until, &mut show).await?;
        }
        Ok(())
    }

    /// Like [`Self::list`], for one log of the history.
    async fn list_log(
        &self,
        log: &History,
        since_us: i64,
        until: RecoveryTarget,
        show: &mut (dyn FnMut(ListedEntry) + Send),
    ) -> Result<(), Error> {
        // Timestamps increase monotonically only from the last clock regression onward. Before that point in the log, a
        // timestamp later than the target does not end the scan, because earlier timestamps may still follow.
        let ordered_from = self
            .fetch_clock_regressions(log)
            .await?
            .last()
            .map_or(0, |step| step.index);
        let bases = self.contents.base_backups_in(log);
        let earlier = bases.iter().take_while(|base| base.time_us <= since_us).last();
        let after = earlier.map_or(0, |base| base.index);
        let mut last_shown_index = 0;
        let mut segments = Box::pin(self.fetch_segments_after(log, after, since_us));
        while let Some(segment) = segments.next().await {
            for entry in segment?.entries {
                let described = entry.describe()?;
                let Some(time_us) = described.time_us else { continue };
                let is_late = until.time_us().is_some_and(|last_us| time_us > last_us);
                match until {
                    RecoveryTarget::Index(last) if entry.index > last => return Ok(()),
                    _ if is_late && entry.index >= ordered_from => return Ok(()),
                    _ if is_late => continue,
                    _ => {}
                }
                if entry.index > last_shown_index && time_us >= since_us && !described.is_read_only {
                    last_shown_index = entry.index;
                    show(ListedEntry {
                        index: entry.index,
                        history: None,
                        time_us,
                        text: described.text,
                        has_error: described.has_error,
                        is_sql_dump: described.is_sql_dump,
                    });
                }
            }
        }
        Ok(())
    }

    /// Returns the entries that [`Self::list`] omits from the same range, because the archive does not contain them.
    /// `current` is the revision of the running cluster, if there is one.
    pub async fn find_gaps(
        &self,
        since_us: i64,
        until: RecoveryTarget,
        current: Option<&Revision>,
    ) -> Result<Vec<SearchGap>, Error> {
        let mut gaps = Vec::new();
        for (log, history, until) in self.select_searched_logs(until)? {
            let point = |index, time_us| LogPoint { index, time_us };
            let bases = self.contents.base_backups_in(&log);
            let bases: Vec<LogPoint> = bases.iter().map(|base| point(base.index, base.time_us)).collect();
            let mut finder = GapFinder::new(&bases, since_us, until);
            let mut segments = self.archive.list_segments_in(&log, finder.end_index());
            while let Some(segment) = segments.try_next().await? {
                let last = segment.last.min(log.end_of(segment.timeline).unwrap_or(0));
                finder.add_segment(segment.first, point(last, segment.time_us));
            }
            // The running cluster continues only the latest log of its own history.
            let end = match (&self.scope, history) {
                (Scope::Own(_), None) => current.map(|current| point(current.index, current.clock_us)),
                _ => None,
            };
            for mut gap in finder.finish(end) {
                if let Some(history) = history {
                    gap.message = format!("{} (in history {history:016x})", gap.message);
                }
                gaps.push(gap);
            }
        }
        Ok(gaps)
    }

    /// Returns the logs that a search up to `until` covers, oldest first, each with its own end of the search. A log that
    /// precedes a restore also has the ID of its history.
    fn select_searched_logs(
        &self,
        until: RecoveryTarget,
    ) -> Result<Vec<(History, Option<u64>, RecoveryTarget)>, Error> {
        let mut logs = self.select_logs(until)?.into_iter();
        let latest = logs.next().map(|log| (log, None, until));
        // An index refers to the latest log.
        let earlier_until = until.time_us().map_or(RecoveryTarget::End, RecoveryTarget::Time);
        let earlier = logs.rev().map(|log| {
            let history = log.ends().last().map(|end| end.timeline);
            (log, history, earlier_until)
        });
        Ok(earlier.chain(latest).collect())
    }

    /// Returns the time of the last archived write, in microseconds since the Unix epoch. If `until` is a log index,
    /// only log segments that start at or before that index are considered. Any other kind of target does not limit the
    /// result, and only selects the history and the base backup from which the search starts.
    pub async fn fetch_end_time_us(&self, until: RecoveryTarget) -> Result<i64, Error> {
        Ok(self.fetch_end(until).await?.1)
    }

    /// Like [`Self::fetch_end_time_us`], but also returns the last archived state.
    async fn fetch_end(&self, until: RecoveryTarget) -> Result<(Point, i64), Error> {
        let log = self.select_log(until)?;
        let base = self.base_backup_before(&log, until)?;
        let mut end = (base.point(), base.time_us);
        let mut segments = self.archive.list_segments_in(&log, base.index);
        while let Some(object) = segments.try_next().await? {
            if matches!(until, RecoveryTarget::Index(index) if object.first > index) {
                break;
            }
            if object.last >= end.0.index {
                end = (object.point(), object.time_us);
            }
        }
        Ok(end)
    }

    /// Resolves a target time to the range of the log that contains that time. Fails if a clock change makes the time
    /// ambiguous. Other kinds of targets are returned unchanged.
    async fn resolve_target(&self, log: &History, until: RecoveryTarget) -> Result<RecoveryTarget, Error> {
        let RecoveryTarget::Time(time_us) = until else {
            return Ok(until);
        };
        let clock_regressions = self.fetch_clock_regressions(log).await?;
        let found = MonotonicRange::all_containing(time_us, &clock_regressions, chrono::Utc::now().timestamp_micros());
        if let [range] = found[..] {
            return Ok(RecoveryTarget::TimeIn(time_us, range));
        }
        let ranges = found.iter().map(|range| match range.end {
            u64::MAX => format!("from entry {} onward", range.first),
            end => format!("before entry {end}"),
        });
        Err(Error::Invalid(format!(
            "time {} is ambiguous because it occurs more than once in the log ({}), which means that a leader's \
             clock was wrong; find the target entry with --list and restore it with --index",
            format_utc(time_us),
            ranges.collect::<Vec<_>>().join(", and ")
        )))
    }

    /// Returns the entries at which write timestamps go backward. Only the last log segment is downloaded, because each
    /// segment also lists the clock regressions of all earlier segments.
    async fn fetch_clock_regressions(&self, log: &History) -> Result<Vec<ClockRegression>, Error> {
        for base in self.contents.base_backups_in(log).iter().rev() {
            if let Some(object) = self.archive.find_last_segment_in(log, base.index).await? {
                return Ok(self.archive.fetch_segment(&object).await?.clock_regressions);
            }
        }
        Ok(Vec::new())
    }

    /// Returns the latest base backup in `log` that contains no entry after `until`.
    fn base_backup_before(&self, log: &History, until: RecoveryTarget) -> Result<BaseBackup, Error> {
        let bases = self.contents.base_backups_in(log);
        if let Some(found) = bases.iter().rfind(|base| precedes_target(base, until)) {
            return Ok(*found);
        }
        let archive = self.archive.describe();
        let mut message = match bases.first() {
            Some(first) => format!(
                "recovery target precedes the start of this history in {archive}, which begins with entry {} at {}",
                first.index,
                format_utc(first.time_us)
            ),
            None => format!("{archive} has no base backup of this history"),
        };
        let histories = &self.contents.histories;
        let others = self
            .contents
            .bases
            .iter()
            .filter(|base| !log.contains(base.object.point()));
        let others: BTreeSet<u64> = others
            .filter_map(|base| histories.cluster_of(base.object.timeline))
            .collect();
        if !others.is_empty() {
            let others = Vec::from_iter(others.iter().map(|cluster| format!("{cluster:016x}"))).join(", ");
            message.push_str(&format!(
                "; to use another history, specify --cluster with one of: {others}"
            ));
        }
        Err(Error::Invalid(message))
    }

    /// Returns the base backup from which to replay `log`. A suspect base backup is bypassed by replaying from an
    /// earlier one.
    async fn choose_base_backup(&self, log: &History, until: RecoveryTarget) -> Result<BaseBackup, Error> {
        let is_suspect = |base: &BaseBackup| self.contents.histories.is_suspect(base.point());
        let latest = self.base_backup_before(log, until)?;
        if !is_suspect(&latest) {
            return Ok(latest);
        }
        let mut bases = self.contents.base_backups_in(log).into_iter();
        if let Some(trusted) = bases.rfind(|base| base.index <= latest.index && !is_suspect(base))
            && self.has_all_entries(log, trusted.index, latest.index).await?
        {
            return Ok(trusted);
        }
        match self.verification {
            Verification::Skipped => Ok(latest),
            Verification::Enabled => Err(Error::Invalid(format!(
                "the base backup at entry {} is suspect, because the node that took it had to be repaired later, and \
                 no earlier base backup reaches the target; choose a target after the repair, or use it anyway with \
                 {FORCE_HINT}",
                latest.index
            ))),
        }
    }

    /// Returns whether the entries `after + 1..=last` of `log` are archived.
    async fn has_all_entries(&self, log: &History, after: u64, last: u64) -> Result<bool, Error> {
        let mut reached = after;
        let mut segments = self.archive.list_segments_in(log, after);
        while reached < last
            && let Some(object) = segments.try_next().await?
            && object.first <= reached + 1
        {
            reached = reached.max(object.last.min(log.end_of(object.timeline).unwrap_or(0)));
        }
        Ok(reached >= last)
    }

    /// Returns the logs of the history to recover, latest first. Never empty.
    fn select_logs(&self, until: RecoveryTarget) -> Result<Vec<History>, Error> {
        let histories = &self.contents.histories;
        let (selector, stored) = match &self.scope {
            Scope::Own(head) => return Ok(histories.logs(*head)),
            Scope::Selected(selector, stored) => (selector, stored),
        };
        // A cluster that started after the target time had not superseded anything at that time.
        let mut existing = stored.clone();
        if let (HistorySelector::Latest, Some(time_us)) = (selector, until.time_us()) {
            let later = self.find_clusters_started_after(stored, time_us);
            let is_later = |cluster| later.contains(&cluster);
            existing.retain(|it| !histories.cluster_of(it.point.timeline).is_some_and(is_later));
        }
        let stored = if existing.is_empty() { stored } else { &existing };
        let head = selector.select(histories, stored, &self.archive.describe())?;
        // Include the segments that have been archived since the archive was opened.
        Ok(histories.logs(Point {
            index: u64::MAX,
            ..head
        }))
    }

    /// Returns the IDs of the clusters that a recovery to `time_us` disregards, because they started later.
    ///
    /// A missing base backup proves nothing, because it may have expired. Nor does the start of the first timeline,
    /// except after a restore: a cluster can accept writes for a long time before it first stores something.
    fn find_clusters_started_after(&self, stored: &[StoredPoint], time_us: i64) -> BTreeSet<u64> {
        let histories = &self.contents.histories;
        let has_started_later = |first: &&Timeline| match (first.origin(), first.parent) {
            (Origin::Election, _) => false,
            _ if first.started_us <= time_us => false,
            (Origin::Restore, _) => true,
            // A recovered cluster continues its parent's log, so it has the same past unless it lost archived entries.
            (Origin::Recovery, Some(parent)) => {
                let kept = histories.log(parent);
                let cluster = histories.cluster_of(parent.timeline);
                let mut points = stored.iter().map(|it| it.point);
                points.any(|point| histories.cluster_of(point.timeline) == cluster && !kept.contains(point))
            }
            (Origin::Founding | Origin::Recovery, _) => self.is_founded_after(first.cluster, stored, time_us),
        };
        let timelines = self.contents.records.iter();
        let timelines = timelines.filter_map(|record| histories.timeline(record.object.timeline()));
        timelines.filter(has_started_later).map(|first| first.cluster).collect()
    }

    /// Returns whether `cluster`, which has no ancestors and had stored nothing by `time_us`, was not yet in use then.
    fn is_founded_after(&self, cluster: u64, stored: &[StoredPoint], time_us: i64) -> bool {
        let histories = &self.contents.histories;
        let mut bases = self.contents.bases.iter().map(|base| base.object);
        match bases.find(|base| histories.cluster_of(base.timeline) == Some(cluster)) {
            Some(oldest) if oldest.time_us <= time_us => false,
            // The initial base backup has the time of the first write.
            Some(oldest) if oldest.index == 0 => true,
            // The time of the first write is unknown, so rely on an earlier cluster only while it was still running.
            _ => stored.iter().any(|it| {
                let timeline = it.point.timeline;
                let start_us = histories
                    .cluster_of(timeline)
                    .and_then(|id| histories.cluster_start_us(id));
                let active_us = it.time_us.max(self.contents.last_seen_us(timeline));
                start_us.is_some_and(|start_us| (start_us..=active_us).contains(&time_us))
            }),
        }
    }

    /// Returns the log that contains the target. Its base backups may all be later than the target.
    fn select_log(&self, until: RecoveryTarget) -> Result<History, Error> {
        let logs = self.select_logs(until)?;
        let contains_target = |log: &&History| {
            let Some(time_us) = until.time_us() else { return true };
            // A log that has a predecessor begins with a restore, which is recorded before the first write.
            let first = log.ends().first();
            let first = first.and_then(|end| self.contents.histories.timeline(end.timeline));
            let bases = self.contents.base_backups_in(log);
            first.is_some_and(|first| first.started_us <= time_us)
                || bases.iter().any(|base| precedes_target(base, until))
        };
        let log = logs.iter().find(contains_target).or(logs.first());
        Ok(log.cloned().unwrap_or_default())
    }

    /// Downloads `base` into `dir` and opens it for replay.
    async fn start_replay(
        &self,
        base: &BaseBackup,
        dir: &Path,
        extensions: Vec<LocalExtension>,
    ) -> Result<ArchiveReplay, Error> {
        let download = self.archive.fetch_base_backup(base).await?;
        let dir = dir.to_owned();
        let begin = move |reader| {
            let mut decompressed = MultiGzDecoder::new(BufReader::new(reader));
            ArchiveReplay::begin(&dir, extensions, Runner::Threads, &mut decompressed)
        };
        let (replay, _) = consume_download(download, &format!("read {}", base.name()), begin).await?;
        let invalid = |reason: &str| Error::Invalid(format!("could not use base backup {}: {reason}", base.name()));
        let replay = replay.map_err(|error| invalid(&common::error_chain(&error)))?;
        // The initial base backup precedes all timelines.
        if replay.index() != base.index || base.index > 0 && replay.point() != base.point() {
            return Err(invalid("its content belongs to another base backup"));
        }
        Ok(replay)
    }

    /// Downloads, in order, the segments with entries of `log` after entry `index` whose last write is at or after
    /// `since_us`. Removes the entries of other histories, and the hashes that cannot be trusted.
    fn fetch_segments_after<'a>(
        &'a self,
        log: &'a History,
        index: u64,
        since_us: i64,
    ) -> impl Stream<Item = Result<ArchiveSegment, Error>> + Send + 'a {
        let fetch = move |object: LogSegment| async move {
            let mut segment = self.archive.fetch_segment(&object).await?;
            segment.truncate_after(log.end_of(object.timeline).unwrap_or(0));
            if self.verification == Verification::Skipped || self.contents.histories.is_suspect(object.point()) {
                segment.discard_hashes();
            }
            Ok(segment)
        };
        let objects = self.archive.list_segments_in(log, index);
        let wanted = objects.try_filter(move |object| future::ready(object.time_us >= since_us));
        let prefetched = (memory::limit() / MEMORY_BYTES_PER_PREFETCHED_SEGMENT).clamp(1, PREFETCHED_SEGMENTS_MAX);
        // Unlike `try_buffered`, this reports a failed listing only after the segments that precede it.
        wanted
            .map(move |object| async move { fetch(object?).await })
            .buffered(prefetched)
            .boxed()
    }
}

/// The commands that can override a suspect base backup or a hash mismatch.
const FORCE_HINT: &str = "the --force option of quorlited restore or quorlite restore tables";

/// Returns whether `base` contains no entry after `until`.
fn precedes_target(base: &BaseBackup, until: RecoveryTarget) -> bool {
    match until {
        RecoveryTarget::Time(time_us) => base.time_us <= time_us,
        RecoveryTarget::TimeIn(time_us, range) => {
            base.index < range.first || base.index < range.end && base.time_us <= time_us
        }
        RecoveryTarget::Index(index) => base.index <= index,
        RecoveryTarget::End => true,
    }
}

/// Adds to a failed replay what can still be restored. `last` is the last index at which the replay was valid.
fn explain_replay_error(error: &store::Error, last: u64) -> Error {
    let mut message = format!(
        "{}; the archive is intact up to entry {last}, which you can restore with --index {last}",
        common::error_chain(error)
    );
    if matches!(error, store::Error::ArchiveMismatch(_)) {
        message.push_str(&format!(
            "; use the release that the cluster was running, or accept the difference with {FORCE_HINT}"
        ));
    }
    Error::Invalid(message)
}

/// Estimated peak disk space that point-in-time recovery needs on a running node, as a multiple of the database size.
const RECOVERY_DISK_SPACE_FACTOR: u64 = 3;

/// Maximum number of characters of an entry's statements in a listing.
const LISTED_TEXT_CHARACTERS_MAX: usize = 1000;

/// How long a recovery or a listing waits for the latest writes to be archived, in addition to the interval between
/// uploads. Without the wait, a search right after an accidental write would not find that write.
const ARCHIVE_WAIT_MARGIN: Duration = Duration::from_secs(3);

/// The upper limit of that wait. The archive may be unavailable, and its earlier content is still useful.
const ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(10);

const ARCHIVE_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs point-in-time recovery on a running node. The recovered database is built in a temporary directory next to the
/// live database.
pub struct PastStateBuilder {
    destination: Arc<Destination>,
    node: Node,
    /// How long to wait for the latest writes to be archived.
    archive_wait: Duration,
    /// Allows only one recovery at a time, because each recovery needs a CPU core and disk space for the whole
    /// database.
    build_lock: Semaphore,
    /// Allows only one listing at a time, because each listing keeps log segments in memory.
    list_lock: Semaphore,
}

impl PastStateBuilder {
    /// Creates a builder that reads the log archive at the destination of `config`.
    pub fn new(config: &AutoBackup, node: Node) -> Self {
        Self {
            destination: Arc::clone(&config.destination),
            node,
            archive_wait: ARCHIVE_WAIT_MAX.min(
                config
                    .archive_delay
                    .unwrap_or_default()
                    .saturating_add(ARCHIVE_WAIT_MARGIN),
            ),
            build_lock: Semaphore::new(1),
            list_lock: Semaphore::new(1),
        }
    }

    /// Rebuilds the database as of `at`, a timestamp or a log index. The live database is not affected.
    pub(crate) async fn build(
        &self,
        at: &str,
        options: &RecoveryOptions,
        progress: &Progress,
    ) -> Result<RecoveredDatabase, service::Error> {
        let built = self.build_until(parse_target(at)?, options, progress).await;
        built.map_err(to_rejected_error)
    }

    /// Replays this database's history to the end of the archive, and checks the result. Fails with
    /// [`service::FailureKind::InvalidDatabase`] if the archive cannot be restored.
    pub(crate) async fn rehearse(&self, progress: &Progress) -> Result<ArchiveRehearsal, service::Error> {
        let (_permit, dir) = self.reserve_scratch_dir().await.map_err(to_rejected_error)?;
        let current = self.node.backups().fetch_revision().await?;
        Ok(self.replay_and_check(&current, dir.path(), progress).await?)
    }

    /// Lists matching entries, oldest first.
    pub(crate) async fn list(&self, filter: ArchiveFilter<'_>) -> Result<ArchiveListing, service::Error> {
        let since = Some(filter.since).filter(|since| !since.is_empty());
        let since_us = since.map(parse_time).transpose().map_err(to_rejected_error)?;
        let until = match filter.at {
            "" => RecoveryTarget::End,
            at => parse_target(at)?,
        };
        self.list_range(since_us, until, filter)
            .await
            .map_err(to_rejected_error)
    }

    /// Waits until no other recovery is running, and creates a directory for the next one.
    async fn reserve_scratch_dir(&self) -> Result<(SemaphorePermit<'_>, TempDir), Error> {
        let permit = self.build_lock.acquire().await.map_err(|_| Error::Stopped)?;
        let needed = RECOVERY_DISK_SPACE_FACTOR * database_bytes(&self.node);
        let available = self.node.storage().disk_headroom_bytes();
        if needed > available {
            let message = format!(
                "not enough disk space for point-in-time recovery: about {needed} bytes needed, {available} \
                 available; free up disk space, or run quorlited restore on another machine"
            );
            return Err(Error::Invalid(message));
        }
        let parent = self.node.storage().database_dir();
        let dir = tempfile::Builder::new().prefix(SCRATCH_PREFIX).tempdir_in(&parent);
        let dir = dir.map_err(Error::file(format!("create a directory in {}", parent.display())))?;
        Ok((permit, dir))
    }

    async fn build_until(
        &self,
        until: RecoveryTarget,
        options: &RecoveryOptions,
        progress: &Progress,
    ) -> Result<RecoveredDatabase, Error> {
        let (_permit, dir) = self.reserve_scratch_dir().await?;
        let current = self.node.backups().fetch_revision().await?;
        let mut recovery = self.open_recovery(&current, &options.cluster).await?;
        if options.is_forced {
            recovery.skip_verification();
        }
        let mut report = |index, _| progress.set(Stage::Replaying { index });
        let extensions = self.node.storage().extensions();
        let replay = recovery.build(until, dir.path(), extensions, &mut report).await?;
        // A replay stops at the end of the archive. Restoring that state in place of a later one would lose writes.
        let reached = replay.revision();
        let is_incomplete = match until {
            RecoveryTarget::Index(index) => reached.index < index,
            RecoveryTarget::Time(time_us) | RecoveryTarget::TimeIn(time_us, _) => {
                options.cluster.is_empty()
                    && recovery.select_logs(until)?.first() == Some(&recovery.select_log(until)?)
                    && reached.clock_us < current.clock_us
                    && reached.clock_us < time_us
                    && recovery.fetch_end_time_us(until).await? <= reached.clock_us
            }
            RecoveryTarget::End => false,
        };
        if is_incomplete {
            return Err(Error::Invalid(format!(
                "the recovery target is after entry {} at {} UTC, and the log archive does not contain the next \
                 entry; choose an earlier target, or check the archive's status on the leader",
                reached.index,
                format_utc(reached.clock_us)
            )));
        }
        Ok(RecoveredDatabase { replay, _dir: dir })
    }

    /// Replays the history of `current` to the end of the archive in `dir`, and runs the checks that precede a load.
    async fn replay_and_check(
        &self,
        current: &Revision,
        dir: &Path,
        progress: &Progress,
    ) -> Result<ArchiveRehearsal, Error> {
        let recovery = self.open_recovery(current, "").await?;
        let mut report = |index, _| progress.set(Stage::Replaying { index });
        let extensions = self.node.storage().extensions();
        let replay = recovery
            .build(RecoveryTarget::End, dir, extensions, &mut report)
            .await?;
        let reached = replay.revision();
        if reached.index < current.index && reached.clock_us != current.clock_us {
            return Err(Error::Invalid(format!(
                "it ends at entry {} at {} UTC, but the database is at entry {}; check the archive's status on the leader",
                reached.index,
                format_utc(reached.clock_us),
                current.index
            )));
        }
        progress.set(Stage::Checking);
        let matched_hashes = replay.matched_hashes();
        let path = dir.join("restored.sqlite");
        let file = File::create_new(&path);
        let saved = run_blocking(move || Ok(replay.save_database(&mut file?)));
        saved
            .await
            .map_err(Error::file(format!("write {}", path.display())))??;
        validate_database_file(&self.node, path).await?;
        Ok(ArchiveRehearsal {
            index: reached.index,
            time: SystemTime::UNIX_EPOCH + Duration::from_micros(reached.clock_us.max(0).unsigned_abs()),
            matched_hashes,
        })
    }

    /// Opens the log archive for the history that the user calls `name`. If `name` is empty, opens it for this database's
    /// history, after waiting briefly for the archive to reach `current`.
    async fn open_recovery(&self, current: &Revision, name: &str) -> Result<Recovery, Error> {
        let destination = Arc::clone(&self.destination);
        let selector = HistorySelector::parse(name).map_err(Error::Invalid)?;
        if selector != HistorySelector::Latest {
            return Recovery::from_destination(destination, selector).await;
        }
        let deadline = Instant::now() + self.archive_wait;
        while !current.is_pristine && Instant::now() < deadline && !self.is_archived(current.index).await? {
            tokio::time::sleep(ARCHIVE_POLL_INTERVAL).await;
        }
        // The leader may have begun a timeline in the meantime.
        Recovery::for_database(destination, &self.node.backups().fetch_revision().await?).await
    }

    async fn is_archived(&self, index: u64) -> Result<bool, Error> {
        let archive = Archive::new(Arc::clone(&self.destination));
        let mut contents = ArchiveContents::read(&archive).await?;
        let lineage = self.node.backups().fetch_revision().await?.lineage;
        contents.histories.add_lineage(&lineage);
        let log = contents.histories.log(lineage.head().unwrap_or_default());
        let Some(base) = contents.base_backups_in(&log).pop() else {
            return Ok(false);
        };
        Ok(base.index >= index || archive.find_last_segment_in(&log, index - 1).await?.is_some())
    }

    async fn list_range(
        &self,
        since_us: Option<i64>,
        until: RecoveryTarget,
        filter: ArchiveFilter<'_>,
    ) -> Result<ArchiveListing, Error> {
        let _permit = self.list_lock.acquire().await.map_err(|_| Error::Stopped)?;
        let current = self.node.backups().fetch_revision().await?;
        let recovery = self.open_recovery(&current, filter.cluster).await?;
        let since_us = match since_us {
            Some(since_us) => since_us,
            None => recovery
                .fetch_end_time_us(until)
                .await?
                .saturating_sub(DEFAULT_LIST_WINDOW_US),
        };
        // Look for gaps first. A segment that is uploaded in the meantime is then searched, or reported, or both.
        let mut gaps = recovery.find_gaps(since_us, until, Some(&current)).await?;
        let text_filter = TextFilter::new(filter.contains);
        let mut sql_dumps = Vec::new();
        let mut found = VecDeque::new();
        let mut add = |entry: ListedEntry| {
            if !text_filter.matches(&entry.text) {
                sql_dumps.extend(entry.is_sql_dump.then_some(entry.index));
                return;
            }
            if found.len() >= filter.count_max {
                found.pop_front();
            }
            let since_epoch = Duration::from_micros(u64::try_from(entry.time_us).unwrap_or(0));
            found.push_back(ArchivedEntrySummary {
                index: entry.index,
                history: entry.history,
                time: SystemTime::UNIX_EPOCH + since_epoch,
                text: entry.text.chars().take(LISTED_TEXT_CHARACTERS_MAX).collect(),
                has_error: entry.has_error,
            });
        };
        recovery.list(since_us, until, &mut add).await?;
        gaps.extend(describe_sql_dumps(&sql_dumps));
        let entries = found.into();
        Ok(ArchiveListing { entries, gaps })
    }
}

/// Parses a recovery target, which is a log index or a timestamp.
fn parse_target(at: &str) -> Result<RecoveryTarget, service::Error> {
    match at.parse() {
        Ok(index) => Ok(RecoveryTarget::Index(index)),
        Err(_) => parse_time(at).map(RecoveryTarget::Time).map_err(to_rejected_error),
    }
}

fn to_rejected_error(error: impl Display) -> service::Error {
    service::Error::new(service::FailureKind::Rejected, error.to_string())
}
