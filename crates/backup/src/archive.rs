//! The log archive, which enables point-in-time recovery.
//!
//! The archive is stored next to the backups. It consists of occasional *base backups* of the whole database, and *log
//! segments* that contain all Raft entries between them. For example, to roll back a `DROP TABLE` at entry 230,
//! recovery downloads the base backup at entry 100 and replays entries 101 through 229.
//!
//! ```text
//!  leader ──► Archiver ──► base backups: periodically    ──┐
//!                     └──► log segments: every second    ──┴──► Recovery ──► the database as of any entry
//! ```
//!
//! Invariants:
//! * Only committed entries are archived. An object is never overwritten with different content.
//! * A leader resumes where the previous leader stopped. After a gap, it starts with a new base backup.
//! * The archive starts at the cluster's first write, unless the log was compacted before the first upload.

mod archiver;
pub(crate) mod recovery;

use std::io::{Read, Write};
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, NaiveDate, NaiveDateTime, Utc};
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use futures_util::StreamExt;
use service::read::BodyStream;
use store::node::archive::ArchiveSegment;

use crate::Error;
use crate::storage::{Destination, Download, ListedObject, ObjectUpload, read_to_end, run_blocking};

pub use crate::archive::archiver::Archiver;
pub use crate::archive::recovery::{DEFAULT_LIST_WINDOW_US, ListedEntry, PastStateBuilder, Recovery};

#[cfg(test)]
mod tests {
    mod clusters;
    mod names;
    mod times;
}

/// Name prefix of the temporary directories that are created next to a node's databases. The node deletes any leftover
/// directories with this prefix at its next startup.
pub(crate) const SCRATCH_PREFIX: &str = "scratch-";

/// The objects of a log archive. A listing is enough to determine what can be restored.
///
/// ```text
///  main.sqlite.archive/copies/00c0ffee00c0ffee-00000000000000000100-20261220T203150123456.gz    base backup
///                             cluster ID       last index           its proposal time (UTC)
///
///  main.sqlite.archive/00c0ffee00c0ffee/00000000000000000230-00000000000000000101-20261220T203152000001.gz
///                      cluster ID       last index           first index          last proposal time
///
///  main.sqlite.archive/clusters/00c0ffee00c0ffee-20261220T203150123456-20261224T080000000000.gz
///                               cluster ID       archiving since       last heartbeat
/// ```
///
/// Names sort in log order. The timestamp ensures that equal names have equal content: a cluster that was rolled back
/// to an earlier state reuses indexes for different entries, but not at the same microsecond.
#[derive(Clone)]
struct Archive {
    destination: Arc<Destination>,
    dir: String,
}

impl Archive {
    /// Returns the log archive for the backups at `destination`.
    fn new(destination: Arc<Destination>) -> Self {
        let dir = format!("{}.archive", destination.name());
        Self { destination, dir }
    }

    /// Describes the archive's location for messages.
    fn describe(&self) -> String {
        format!("{}.archive", self.destination.describe())
    }

    /// Lists the base backups of all clusters, ordered by cluster and index.
    async fn list_base_backups(&self) -> Result<Vec<BaseBackup>, Error> {
        self.list_and_parse_names(BASE_BACKUPS_DIR, BaseBackup::parse).await
    }

    /// Lists the periods during which each cluster archived to this location.
    async fn list_cluster_spans(&self) -> Result<Vec<ClusterSpan>, Error> {
        self.list_and_parse_names(CLUSTERS_DIR, ClusterSpan::parse).await
    }

    /// Lists a directory and parses the object names, skipping names that `parse` rejects.
    async fn list_and_parse_names<T>(&self, dir: &str, parse: impl Fn(&str) -> Option<T>) -> Result<Vec<T>, Error> {
        let listed = self.list_all(dir).await?;
        Ok(listed.iter().filter_map(|object| parse(&object.name)).collect())
    }

    /// Lists all objects in a directory in name order.
    async fn list_all(&self, dir: &str) -> Result<Vec<ListedObject>, Error> {
        let dir = format!("{}/{dir}", self.dir);
        let (mut all, mut after) = (Vec::new(), String::new());
        loop {
            let page = self.destination.list_page(&dir, &after).await?;
            let Some(last) = page.last() else { return Ok(all) };
            after.clone_from(&last.name);
            all.extend(page);
        }
    }

    /// Lists the first page of `cluster`'s log segments that end after entry `index`. An empty result means that there
    /// are no such segments.
    async fn list_segments(&self, cluster: u64, index: u64) -> Result<Vec<LogSegment>, Error> {
        let dir = format!("{}/{}", self.dir, segments_dir(cluster));
        let mut after = listing_offset_after(index);
        loop {
            let page = self.destination.list_page(&dir, &after).await?;
            let segments: Vec<LogSegment> = page
                .iter()
                .filter_map(|object| LogSegment::parse(&object.name))
                .collect();
            match page.last() {
                // This page has only unrelated objects, so try the next page.
                Some(last) if segments.is_empty() => after.clone_from(&last.name),
                Some(_) | None => return Ok(segments),
            }
        }
    }

    async fn put_base_backup(&self, base: &BaseBackup, body: BodyStream, bytes: u64) -> Result<u64, Error> {
        self.destination
            .put(&self.base_backup_path(base), ObjectUpload::from_stream(body, bytes))
            .await
    }

    fn base_backup_path(&self, base: &BaseBackup) -> String {
        format!("{}/{BASE_BACKUPS_DIR}/{}", self.dir, base.name())
    }

    async fn fetch_base_backup(&self, base: &BaseBackup) -> Result<Download, Error> {
        self.destination.get(&self.base_backup_path(base)).await
    }

    /// Reads the start of a base backup, which is enough to check that the configured keys can decrypt it.
    async fn probe_base_backup(&self, base: &BaseBackup) -> Result<(), Error> {
        let first_chunk = self.fetch_base_backup(base).await?.next().await.transpose();
        first_chunk
            .map(drop)
            .map_err(Error::bucket(format!("read {}", base.name())))
    }

    async fn put_segment(&self, cluster: u64, object: &LogSegment, segment: ArchiveSegment) -> Result<u64, Error> {
        let name = self.segment_path(cluster, object);
        self.put_compressed(&name, move || segment.to_bytes()).await
    }

    /// Compresses and uploads the bytes that `encode` returns. `encode` runs on Tokio's blocking pool.
    async fn put_compressed(
        &self,
        name: &str,
        encode: impl FnOnce() -> Vec<u8> + Send + 'static,
    ) -> Result<u64, Error> {
        let compressed = run_blocking(move || {
            let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
            gzip.write_all(&encode())?;
            gzip.finish()
        });
        let compressed = compressed.await.map_err(Error::file("compress an archive object"))?;
        let upload = ObjectUpload::from_bytes(compressed.into());
        self.destination.put(name, upload).await
    }

    async fn fetch_segment(&self, cluster: u64, object: &LogSegment) -> Result<ArchiveSegment, Error> {
        let name = self.segment_path(cluster, object);
        let what = format!("read {name}");
        let compressed = read_to_end(self.destination.get(&name).await?, &what).await?;
        let decompressed = run_blocking(move || {
            let mut bytes = Vec::new();
            MultiGzDecoder::new(compressed.as_slice()).read_to_end(&mut bytes)?;
            Ok(bytes)
        });
        let segment = ArchiveSegment::from_bytes(decompressed.await.map_err(Error::file(&what))?.into());
        segment.map_err(|error| Error::Invalid(format!("could not {what}: {error}")))
    }

    fn segment_path(&self, cluster: u64, object: &LogSegment) -> String {
        format!("{}/{}/{}", self.dir, segments_dir(cluster), object.name())
    }

    async fn put_cluster_span(&self, span: &ClusterSpan) -> Result<(), Error> {
        // The object's name already contains all of the span's fields. The name is also stored as the content, because
        // some storage services reject empty objects.
        let upload = ObjectUpload::from_bytes(span.name().into());
        self.destination.put(&self.span_path(span), upload).await.map(drop)
    }

    fn span_path(&self, span: &ClusterSpan) -> String {
        format!("{}/{CLUSTERS_DIR}/{}", self.dir, span.name())
    }

    /// Deletes an object. A missing object is not an error, because another leader may have deleted it.
    async fn remove(&self, name: &str) -> Result<(), Error> {
        match self.destination.remove(name).await {
            Err(error) if error.is_not_found() => Ok(()),
            removed => removed,
        }
    }
}

/// The directory of base backups.
const BASE_BACKUPS_DIR: &str = "copies";

/// The directory that records which clusters archive to this location.
const CLUSTERS_DIR: &str = "clusters";

/// Timestamp format in object names.
const NAME_TIME_FORMAT: &str = "%Y%m%dT%H%M%S%6f";

/// The suffix of every object name.
const OBJECT_NAME_SUFFIX: &str = ".gz";

/// Identifies a base backup, which is a copy of the whole database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct BaseBackup {
    pub cluster: u64,
    /// The index of the last log entry that the base backup contains.
    pub index: u64,
    /// The proposal time of the last entry that changed the database, in microseconds since the Unix epoch. The initial
    /// base backup (index 0) contains no such entry, and has the time of the cluster's first write instead.
    pub time_us: i64,
}

/// Identifies an archived log segment, which holds the contiguous entries `first..=last`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct LogSegment {
    pub last: u64,
    pub first: u64,
    /// The proposal time of the most recent entry, at or before index `last`, that changed the database. The unit is
    /// microseconds since the Unix epoch.
    pub time_us: i64,
}

/// The period during which a cluster archived to this location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ClusterSpan {
    pub cluster: u64,
    /// The time of the cluster's first heartbeat (see `record_heartbeat`), in microseconds since the Unix epoch.
    pub since_us: i64,
    /// The time of the cluster's latest heartbeat, in microseconds since the Unix epoch.
    pub until_us: i64,
}

impl BaseBackup {
    pub fn name(&self) -> String {
        format!(
            "{:016x}-{:020}-{}{OBJECT_NAME_SUFFIX}",
            self.cluster,
            self.index,
            format_name_time(self.time_us)
        )
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let [id, index, time] = split_object_name(name)?;
        Some(Self {
            cluster: parse_cluster_id(id)?,
            index: index.parse().ok()?,
            time_us: parse_name_time(time)?,
        })
    }
}

impl LogSegment {
    pub fn name(&self) -> String {
        format!(
            "{:020}-{:020}-{}{OBJECT_NAME_SUFFIX}",
            self.last,
            self.first,
            format_name_time(self.time_us)
        )
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let [last, first, time] = split_object_name(name)?;
        Some(Self {
            last: last.parse().ok()?,
            first: first.parse().ok()?,
            time_us: parse_name_time(time)?,
        })
    }
}

impl ClusterSpan {
    pub fn name(&self) -> String {
        let (since, until) = (format_name_time(self.since_us), format_name_time(self.until_us));
        format!("{:016x}-{since}-{until}{OBJECT_NAME_SUFFIX}", self.cluster)
    }

    /// Parses an object name. Returns `None` for unrelated objects.
    pub fn parse(name: &str) -> Option<Self> {
        let [id, since, until] = split_object_name(name)?;
        Some(Self {
            cluster: parse_cluster_id(id)?,
            since_us: parse_name_time(since)?,
            until_us: parse_name_time(until)?,
        })
    }

    /// Returns whether the two spans belong to different clusters and overlap by more than the tolerated clock skew.
    pub fn overlaps(&self, other: &Self) -> bool {
        let is_before = |one: &Self, other: &Self| one.until_us <= other.since_us.saturating_add(CLOCK_SKEW_MAX_US);
        self.cluster != other.cluster && !is_before(self, other) && !is_before(other, self)
    }
}

/// Returns the directory of a cluster's log segments.
fn segments_dir(cluster: u64) -> String {
    format!("{cluster:016x}")
}

/// Parses a hexadecimal cluster ID, as shown in `/status`.
pub(crate) fn parse_cluster_id(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

/// Returns the name at which to start a listing in order to skip all segments that end at or before `index`. The name
/// sorts after those segments and before all others.
fn listing_offset_after(index: u64) -> String {
    // `.` sorts after the `-` that follows the index in a segment name.
    format!("{index:020}.")
}

fn split_object_name(name: &str) -> Option<[&str; 3]> {
    let mut fields = name.strip_suffix(OBJECT_NAME_SUFFIX)?.split('-');
    let parts = [fields.next()?, fields.next()?, fields.next()?];
    fields.next().is_none().then_some(parts)
}

fn format_name_time(time_us: i64) -> String {
    let time = DateTime::from_timestamp_micros(time_us).unwrap_or(DateTime::<Utc>::MAX_UTC);
    time.format(NAME_TIME_FORMAT).to_string()
}

fn parse_name_time(text: &str) -> Option<i64> {
    let time = NaiveDateTime::parse_from_str(text, NAME_TIME_FORMAT).ok()?;
    Some(time.and_utc().timestamp_micros())
}

/// Accepted timestamp formats with a UTC offset.
const TIME_FORMATS_WITH_OFFSET: [&str; 2] = ["%Y-%m-%d %H:%M:%S%.f%:z", "%Y-%m-%d %H:%M:%S%.f %:z"];

/// Accepted timestamp formats without an offset, which are interpreted as UTC.
const TIME_FORMATS_WITHOUT_OFFSET: [&str; 3] = ["%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%d %H:%M"];

/// Formats microseconds since the Unix epoch as a UTC timestamp that [`parse_time`] accepts.
pub fn format_utc(time_us: i64) -> String {
    let time = DateTime::from_timestamp_micros(time_us).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M:%S%.6f").to_string()
}

/// Parses a timestamp into microseconds since the Unix epoch. The time zone is UTC unless an offset is given.
///
/// # Errors
///
/// Returns a message that shows the expected format.
pub fn parse_time(text: &str) -> Result<i64, String> {
    let text = text.trim();
    let zoned = TIME_FORMATS_WITH_OFFSET
        .iter()
        .find_map(|pattern| DateTime::parse_from_str(text, pattern).ok());
    if let Some(time) = DateTime::parse_from_rfc3339(text).ok().or(zoned) {
        return Ok(time.timestamp_micros());
    }
    let plain = TIME_FORMATS_WITHOUT_OFFSET
        .iter()
        .find_map(|pattern| NaiveDateTime::parse_from_str(text, pattern).ok());
    let day = || NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?.and_hms_opt(0, 0, 0);
    let time = plain.or_else(day).ok_or_else(|| {
        format!(
            "invalid timestamp {text:?}; write it as \"2026-12-01 10:15:00\" for UTC, or append a UTC offset such \
             as +01:00"
        )
    })?;
    Ok(time.and_utc().timestamp_micros())
}

/// How often the leader records in the archive that its cluster is still running.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(600);

/// Maximum tolerated clock skew between a cluster and the cluster that replaces it. Two archiving periods that overlap
/// by no more than this are not considered concurrent.
const CLOCK_SKEW_MAX_US: i64 = 600_000_000;

/// Another cluster is assumed to be running for this many microseconds after its last heartbeat.
const HEARTBEAT_TIMEOUT_US: i64 = 3 * 600_000_000;

/// Records that `cluster` is archiving to this location at `now_us`. Returns a description of any other clusters that
/// are doing so concurrently.
///
/// Heartbeats serve two purposes. They let a restore detect that several clusters were running at the same time, in
/// which case there is no single latest state to restore. They also let the retention policy distinguish an idle
/// cluster from a cluster that no longer exists.
async fn record_heartbeat(archive: &Archive, cluster: u64, now_us: i64) -> Result<Option<String>, Error> {
    let (own, others): (Vec<_>, Vec<_>) = archive
        .list_cluster_spans()
        .await?
        .into_iter()
        .partition(|span| span.cluster == cluster);
    let since_us = own.iter().map(|span| span.since_us).min().unwrap_or(now_us);
    let span = ClusterSpan {
        cluster,
        since_us,
        until_us: now_us,
    };
    archive.put_cluster_span(&span).await?;
    for old in own.iter().filter(|old| **old != span) {
        archive.remove(&archive.span_path(old)).await?;
    }
    let mut running = others;
    running.retain(|other| other.overlaps(&span) && other.until_us > now_us - HEARTBEAT_TIMEOUT_US);
    Ok((!running.is_empty()).then(|| describe_spans(&running)))
}

/// Describes clusters and their archiving periods for messages.
fn describe_spans(spans: &[ClusterSpan]) -> String {
    let descriptions = spans.iter().map(|span| {
        let (since, until) = (format_utc(span.since_us), format_utc(span.until_us));
        format!("{:016x} (from {since} to {until})", span.cluster)
    });
    descriptions.collect::<Vec<_>>().join(", ")
}
