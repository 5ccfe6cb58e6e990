//! Point-in-time recovery: rebuilds the database as of a log index or a time, and lists the archived entries.
//!
//! Recovery downloads the last base backup before the target, and replays log segments until it reaches the target. A
//! target time can be ambiguous. For example, if a leader's clock was set back from 10:30 to 10:00, then 10:15 occurs
//! twice in the log. Recovery then fails, and the user must specify an index instead.

use std::collections::VecDeque;
use std::fmt::Display;
use std::io::BufReader;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use flate2::read::MultiGzDecoder;
use futures_util::{Stream, StreamExt, stream};
use service::backup_storage::{ArchiveFilter, ArchivedEntrySummary, LogArchiveReader, RecoveredDatabase};
use service::backup_storage::{ArchiveListing, Progress, SearchGap, Stage};
use store::environment::{BoxFuture, Runner};
use store::node::archive::{
    ArchiveReplay, ArchiveSegment, ClockRegression, MonotonicRange, RecoveryTarget, ReplayStop,
};
use store::node::backup::Revision;
use store::{LocalExtension, Node};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::archive::gaps::{GapFinder, LogPoint, describe_sql_dumps};
use crate::archive::heartbeat::describe_spans;
use crate::archive::names::{BaseBackup, ClusterSpan, LogSegment};
use crate::archive::objects::Archive;
use crate::archive::text_filter::TextFilter;
use crate::archive::timestamp::{format_utc, parse_time};
use crate::blocking::run_blocking;
use crate::cluster_selector::{ClusterSelector, parse_cluster_id};
use crate::config::{self, AutoBackup};
use crate::download::consume_download;
use crate::error::Error;
use crate::local_database::SCRATCH_PREFIX;
use crate::storage::Destination;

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
    /// The base backups, ordered by time.
    bases: Vec<BaseBackup>,
    spans: Vec<ClusterSpan>,
    selector: ClusterSelector,
}

/// A human-readable summary of an archived log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedEntry {
    /// The entry's index.
    pub index: u64,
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
    /// Opens the log archive that the configuration file at `path` refers to. `cluster` is the ID of the cluster to
    /// restore, which is needed if several clusters archived concurrently.
    ///
    /// # Errors
    ///
    /// Fails if the configuration is invalid, the bucket is unreachable, or the archive has no matching base backup.
    pub async fn open(path: &Path, cluster: Option<&str>) -> Result<Self, Error> {
        let selector = match cluster {
            None => ClusterSelector::Any,
            Some(text) => ClusterSelector::Only(parse_cluster_id(text).ok_or_else(|| {
                Error::Invalid(format!("invalid cluster ID {text:?}; expected 16 hexadecimal digits"))
            })?),
        };
        Self::from_destination(Arc::new(config::read_destination(path)?), selector).await
    }

    /// Opens the log archive for the backups at `destination`.
    pub(crate) async fn from_destination(
        destination: Arc<Destination>,
        selector: ClusterSelector,
    ) -> Result<Self, Error> {
        let archive = Archive::new(destination);
        let mut bases = archive.list_base_backups().await?;
        if bases.is_empty() {
            return Err(Error::Bucket {
                what: format!("open log archive {}", archive.describe()),
                reason: "archive is empty; to enable archiving, start the cluster with -auto-backup and set \
                     \"continuous\": true in the -auto-backup file"
                    .to_owned(),
                is_not_found: true,
            });
        }
        if let ClusterSelector::Only(cluster) = selector {
            bases.retain(|base| base.cluster == cluster);
        }
        if bases.is_empty() {
            return Err(Error::Invalid(format!(
                "{} has no base backup of the specified cluster; check the cluster ID",
                archive.describe()
            )));
        }
        bases.sort_unstable_by_key(|base| base.time_us);
        let spans = archive.list_cluster_spans().await?;
        Ok(Self {
            archive,
            bases,
            spans,
            selector,
        })
    }

    /// Returns a one-line description of the restorable time range.
    pub(crate) async fn fetch_summary(&self) -> Result<String, Error> {
        let end = format_utc(self.fetch_end_time_us(RecoveryTarget::End).await?);
        let begin = self
            .bases
            .first()
            .map_or_else(String::new, |base| format_utc(base.time_us));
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
        let until = self.resolve_target(until).await?;
        let base = self.base_backup_before(until)?;
        progress(base.index, base.time_us);
        let mut replay = self.start_replay(&base, dir, extensions).await?;
        let mut segments = Box::pin(self.fetch_segments_after(base.cluster, base.index, i64::MIN));
        while let Some((object, segment)) = segments.next().await {
            let segment = segment?;
            if object.last <= replay.index() {
                continue;
            }
            let applied = run_blocking(move || Ok((replay.apply(&segment, until), replay)));
            let reached;
            (reached, replay) = applied.await.map_err(Error::file("replay the log"))?;
            progress(replay.index(), replay.revision().clock_us);
            let reached = reached.map_err(|error| {
                let error = common::error_chain(&error);
                let last = replay.last_valid_index();
                Error::Invalid(format!(
                    "{error}; the archive is intact up to entry {last}, which you can restore with --index {last}"
                ))
            });
            if reached? == ReplayStop::TargetReached {
                break;
            }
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
        let cluster = self.select_cluster(until)?;
        // Timestamps increase monotonically only from the last clock regression onward. Before that point in the log, a
        // timestamp later than the target does not end the scan, because earlier timestamps may still follow.
        let ordered_from = self
            .fetch_clock_regressions(cluster)
            .await?
            .last()
            .map_or(0, |step| step.index);
        let bases = self.base_backups_of(cluster);
        let earlier = bases.iter().take_while(|base| base.time_us <= since_us).last();
        let after = earlier.map_or(0, |base| base.index);
        let mut last_shown_index = 0;
        let mut segments = Box::pin(self.fetch_segments_after(cluster, after, since_us));
        while let Some((_, segment)) = segments.next().await {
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
                if entry.index > last_shown_index && time_us >= since_us {
                    last_shown_index = entry.index;
                    show(ListedEntry {
                        index: entry.index,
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
        let cluster = self.select_cluster(until)?;
        let point = |index, time_us| LogPoint { index, time_us };
        let bases = self.base_backups_of(cluster);
        let bases: Vec<LogPoint> = bases.iter().map(|base| point(base.index, base.time_us)).collect();
        let mut finder = GapFinder::new(&bases, since_us, until);
        loop {
            let after = finder.end_index();
            for segment in self.archive.list_segments(cluster, after).await? {
                finder.add_segment(segment.first, point(segment.last, segment.time_us));
            }
            if finder.end_index() == after {
                return Ok(finder.finish(current.map(|current| point(current.index, current.clock_us))));
            }
        }
    }

    /// Returns the time of the last archived write, in microseconds since the Unix epoch. If `until` is a log index,
    /// only log segments that start at or before that index are considered. Any other kind of target does not limit the
    /// result, and only selects the cluster and the base backup from which the search starts.
    pub async fn fetch_end_time_us(&self, until: RecoveryTarget) -> Result<i64, Error> {
        let base = self.base_backup_before(until)?;
        let mut end_us = base.time_us;
        let mut index = base.index;
        loop {
            let segments = self.archive.list_segments(base.cluster, index).await?;
            let Some(last) = segments.last() else { return Ok(end_us) };
            index = last.last;
            let wanted = |object: &&LogSegment| !matches!(until, RecoveryTarget::Index(index) if object.first > index);
            match segments.iter().rev().find(wanted) {
                Some(object) => end_us = object.time_us,
                None => return Ok(end_us),
            }
        }
    }

    /// Resolves a target time to the range of the log that contains that time. Fails if a clock change makes the time
    /// ambiguous. Other kinds of targets are returned unchanged.
    async fn resolve_target(&self, until: RecoveryTarget) -> Result<RecoveryTarget, Error> {
        let RecoveryTarget::Time(time_us) = until else {
            return Ok(until);
        };
        let clock_regressions = self.fetch_clock_regressions(self.select_cluster(until)?).await?;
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
    async fn fetch_clock_regressions(&self, cluster: u64) -> Result<Vec<ClockRegression>, Error> {
        for base in self.base_backups_of(cluster).iter().rev() {
            let mut last = None;
            let mut after = base.index;
            while let Some(object) = self.archive.list_segments(cluster, after).await?.pop() {
                after = object.last;
                last = Some(object);
            }
            if let Some(object) = last {
                return Ok(self.archive.fetch_segment(cluster, &object).await?.clock_regressions);
            }
        }
        Ok(Vec::new())
    }

    /// Returns a cluster's base backups in log order.
    fn base_backups_of(&self, cluster: u64) -> Vec<BaseBackup> {
        let bases = self.bases.iter().filter(|base| base.cluster == cluster);
        let mut bases: Vec<BaseBackup> = bases.copied().collect();
        bases.sort_unstable_by_key(|base| base.index);
        bases
    }

    /// Returns the latest base backup that contains no entry after `until`.
    fn base_backup_before(&self, until: RecoveryTarget) -> Result<BaseBackup, Error> {
        let bases = self.base_backups_of(self.select_cluster(until)?);
        let first = bases.first();
        let found = bases.iter().rfind(|base| match until {
            RecoveryTarget::Time(time_us) => base.time_us <= time_us,
            RecoveryTarget::TimeIn(time_us, range) => {
                base.index < range.first || base.index < range.end && base.time_us <= time_us
            }
            RecoveryTarget::Index(index) => base.index <= index,
            RecoveryTarget::End => true,
        });
        found.copied().ok_or_else(|| {
            let first = first.map_or_else(String::new, |base| {
                format!("entry {} at {}", base.index, format_utc(base.time_us))
            });
            Error::Invalid(format!(
                "recovery target precedes the start of {}, which begins with {first}",
                self.archive.describe()
            ))
        })
    }

    /// Returns the ID of the cluster to recover. Unless `selector` specifies a cluster, this is the cluster with the
    /// most recent base backup before the target. Fails if another cluster archived concurrently with it.
    fn select_cluster(&self, until: RecoveryTarget) -> Result<u64, Error> {
        let is_before_target = |base: &&BaseBackup| until.time_us().is_none_or(|time_us| base.time_us <= time_us);
        let candidates = || self.bases.iter().filter(is_before_target).map(|base| base.cluster);
        if let ClusterSelector::Prefer(own) = self.selector
            && candidates().any(|cluster| cluster == own)
        {
            return Ok(own);
        }
        let Some(last) = candidates().next_back() else {
            // The target precedes all base backups. Return the oldest cluster, so that the error that
            // `base_backup_before` then reports shows where the archive begins.
            return Ok(self.bases.first().map_or(0, |base| base.cluster));
        };
        let is_concurrent = |span: &&ClusterSpan| {
            let own = self.spans.iter().filter(|span| span.cluster == last);
            candidates().any(|cluster| cluster == span.cluster) && own.clone().any(|own| own.overlaps(span))
        };
        let mut concurrent: Vec<ClusterSpan> = self.spans.iter().filter(is_concurrent).copied().collect();
        if concurrent.is_empty() {
            return Ok(last);
        }
        concurrent.extend(self.spans.iter().filter(|span| span.cluster == last));
        Err(Error::Invalid(format!(
            "{} contains several clusters that ran concurrently: {}; select one with --cluster ID, or with \
             \"cluster\" in the -auto-restore file",
            self.archive.describe(),
            describe_spans(&concurrent)
        )))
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
        Ok(replay?)
    }

    /// Downloads, in order, the log segments that end after entry `index` and whose last write is at or after
    /// `since_us`.
    fn fetch_segments_after(
        &self,
        cluster: u64,
        index: u64,
        since_us: i64,
    ) -> impl Stream<Item = (LogSegment, Result<ArchiveSegment, Error>)> + '_ {
        let pages = stream::unfold(Some(index), move |after| async move {
            let page = self.archive.list_segments(cluster, after?).await;
            match page {
                Ok(segments) => {
                    let last = segments.last()?.last;
                    let wanted = segments.into_iter().filter(|object| object.time_us >= since_us);
                    Some((wanted.map(Ok).collect::<Vec<_>>(), Some(last)))
                }
                Err(error) => Some((vec![Err(error)], None)),
            }
        });
        let segments = pages.flat_map(stream::iter);
        let fetched = segments.map(move |object| async move {
            match object {
                Ok(object) => (object, self.archive.fetch_segment(cluster, &object).await),
                Err(error) => (LogSegment::default(), Err(error)),
            }
        });
        fetched.buffered((memory::limit() / MEMORY_BYTES_PER_PREFETCHED_SEGMENT).clamp(1, PREFETCHED_SEGMENTS_MAX))
    }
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

    fn database_bytes(&self) -> u64 {
        let metadata = std::fs::metadata(self.node.status().database);
        metadata.map_or(0, |metadata| metadata.len())
    }

    async fn build(&self, until: RecoveryTarget, progress: &Progress) -> Result<RecoveredDatabase, Error> {
        let _permit = self.build_lock.acquire().await.map_err(|_| Error::Stopped)?;
        let needed = RECOVERY_DISK_SPACE_FACTOR * self.database_bytes();
        let available = self.node.disk_headroom_bytes();
        if needed > available {
            let message = format!(
                "not enough disk space for point-in-time recovery: about {needed} bytes needed, {available} \
                 available; free up disk space, or run quorlited restore on another machine"
            );
            return Err(Error::Invalid(message));
        }
        let parent = self.node.database_dir();
        let dir = tempfile::Builder::new().prefix(SCRATCH_PREFIX).tempdir_in(&parent);
        let dir = dir.map_err(Error::file(format!("create a directory in {}", parent.display())))?;
        let current = self.node.fetch_revision().await?;
        let recovery = self.open_recovery(&current).await?;
        let mut report = |index, _| progress.set(Stage::Replaying { index });
        let extensions = self.node.extensions();
        let replay = recovery.build(until, dir.path(), extensions, &mut report).await?;
        // A replay stops at the end of the archive. Restoring that state in place of a later one would lose writes.
        let reached = replay.revision();
        let is_incomplete = match until {
            RecoveryTarget::Index(index) => reached.index < index,
            RecoveryTarget::Time(time_us) | RecoveryTarget::TimeIn(time_us, _) => {
                current.is_same_cluster(&reached.id)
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
        Ok(RecoveredDatabase {
            replay,
            cluster_id: recovery.select_cluster(until)?,
            dir_guard: Box::new(dir),
        })
    }

    /// Opens the log archive, after waiting briefly for it to reach `current`. If other clusters archive to the same
    /// location, recovery prefers this node's cluster.
    async fn open_recovery(&self, current: &Revision) -> Result<Recovery, Error> {
        let cluster = self.node.status().cluster_id;
        let deadline = Instant::now() + self.archive_wait;
        while !current.is_pristine && Instant::now() < deadline && !self.is_archived(cluster, current).await? {
            tokio::time::sleep(ARCHIVE_POLL_INTERVAL).await;
        }
        Recovery::from_destination(Arc::clone(&self.destination), ClusterSelector::Prefer(cluster)).await
    }

    async fn is_archived(&self, cluster: u64, revision: &Revision) -> Result<bool, Error> {
        let archive = Archive::new(Arc::clone(&self.destination));
        let bases = archive.list_base_backups().await?;
        let Some(base) = bases.iter().rfind(|base| base.cluster == cluster) else {
            return Ok(false);
        };
        Ok(base.index >= revision.index || !archive.list_segments(cluster, revision.index - 1).await?.is_empty())
    }

    async fn list(
        &self,
        since_us: Option<i64>,
        until: RecoveryTarget,
        filter: ArchiveFilter<'_>,
    ) -> Result<ArchiveListing, Error> {
        let _permit = self.list_lock.acquire().await.map_err(|_| Error::Stopped)?;
        let current = self.node.fetch_revision().await?;
        let recovery = self.open_recovery(&current).await?;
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

impl LogArchiveReader for PastStateBuilder {
    fn build<'a>(
        &'a self,
        at: &'a str,
        progress: &'a Progress,
    ) -> BoxFuture<'a, Result<RecoveredDatabase, service::Error>> {
        Box::pin(async move { self.build(parse_target(at)?, progress).await.map_err(to_rejected_error) })
    }

    fn list<'a>(&'a self, filter: ArchiveFilter<'a>) -> BoxFuture<'a, Result<ArchiveListing, service::Error>> {
        Box::pin(async move {
            let since = Some(filter.since).filter(|since| !since.is_empty());
            let since_us = since.map(parse_time).transpose().map_err(to_rejected_error)?;
            let until = match filter.at {
                "" => RecoveryTarget::End,
                at => parse_target(at)?,
            };
            self.list(since_us, until, filter).await.map_err(to_rejected_error)
        })
    }
}
