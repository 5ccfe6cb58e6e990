//! Keeps an archive beside the backups: copies of the whole database, and all entries of the log between them.
//!
//! ```text
//!  leader ──► Archiver ──► copies: now and then        ──┐
//!                     └──► parts: each second or so    ──┴──► Recovery ──► the database as it was at any entry
//! ```
//!
//! Invariants:
//! * Only committed entries are archived. No object is ever replaced by another content.
//! * A leader goes on where the last one stopped. After a gap it begins with a copy.
//! * The archive starts at the cluster's first write, unless the log was compacted before the first upload.

mod archiver;
pub(crate) mod recovery;

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, NaiveDate, NaiveDateTime, Utc};
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use futures_util::{StreamExt, stream};
use service::read::Chunks;
use store::node::archive::Segment;

use crate::Error;
use crate::storage::{Destination, Download, Listed, Parcel};

pub use crate::archive::archiver::Archiver;
pub use crate::archive::recovery::{LISTED_US, ListedEntry, Past, Recovery};

#[cfg(test)]
mod tests {
    mod clusters;
    mod names;
    mod times;
}

/// Prefix of the folders beside a node's databases that the node's next start removes.
pub(crate) const SCRATCH: &str = "scratch-";

/// The objects of an archive. Their names alone say what can be restored.
///
/// ```text
///  main.sqlite.archive/copies/00c0ffee00c0ffee-00000000000000000100-20261220T203150123456.gz      the database at entry 100
///                             the cluster      its last entry       when that was proposed, in UTC
///
///  main.sqlite.archive/00c0ffee00c0ffee/00000000000000000230-00000000000000000101-20261220T203152000001.gz
///                                       the last entry       the first one         when the last was proposed
///
///  main.sqlite.archive/clusters/00c0ffee00c0ffee-20261220T203150123456-20261224T080000000000.gz
///                               the cluster      archived since        seen last
/// ```
///
/// Names in order are entries in order. The time makes two objects of one name the same object: a cluster that was put
/// back to an earlier state has other entries at the same indexes, but never of the same microsecond.
#[derive(Clone)]
struct Archive {
    destination: Arc<Destination>,
    folder: String,
}

impl Archive {
    /// Returns the archive that belongs to the backups at `destination`.
    fn new(destination: Arc<Destination>) -> Self {
        let folder = format!("{}.archive", destination.name());
        Self { destination, folder }
    }

    /// Describes the place of the archive, for people.
    fn text(&self) -> String {
        format!("{}.archive", self.destination.text())
    }

    /// Lists the copies of all clusters, the earliest entries of each first.
    async fn copies(&self) -> Result<Vec<ArchivedCopy>, Error> {
        self.parsed(COPIES, ArchivedCopy::parse).await
    }

    /// Lists the times in which clusters kept an archive here.
    async fn spans(&self) -> Result<Vec<ClusterSpan>, Error> {
        self.parsed(CLUSTERS, ClusterSpan::parse).await
    }

    /// Lists the objects in a folder whose names `parse` understands.
    async fn parsed<T>(&self, folder: &str, parse: impl Fn(&str) -> Option<T>) -> Result<Vec<T>, Error> {
        let listed = self.names(folder).await?;
        Ok(listed.iter().filter_map(|object| parse(&object.name)).collect())
    }

    /// Lists all objects in a folder, in the order of their names.
    async fn names(&self, folder: &str) -> Result<Vec<Listed>, Error> {
        let folder = format!("{}/{folder}", self.folder);
        let (mut all, mut after) = (Vec::new(), String::new());
        loop {
            let page = self.destination.page(&folder, &after).await?;
            let Some(last) = page.last() else { return Ok(all) };
            after.clone_from(&last.name);
            all.extend(page);
        }
    }

    /// Lists the first parts that end after the entry at `index`; none if there are none.
    async fn parts(&self, cluster: u64, index: u64) -> Result<Vec<Part>, Error> {
        let folder = format!("{}/{}", self.folder, entries(cluster));
        let mut after = after(index);
        loop {
            let page = self.destination.page(&folder, &after).await?;
            let parts: Vec<Part> = page.iter().filter_map(|part| Part::parse(&part.name)).collect();
            match page.last() {
                // Somebody else's files alone.
                Some(last) if parts.is_empty() => after.clone_from(&last.name),
                Some(_) | None => return Ok(parts),
            }
        }
    }

    async fn put_copy(&self, copy: &ArchivedCopy, body: Chunks, bytes: u64) -> Result<u64, Error> {
        self.put(&self.copy_name(copy), body, bytes).await
    }

    fn copy_name(&self, copy: &ArchivedCopy) -> String {
        format!("{}/{COPIES}/{}", self.folder, copy.name())
    }

    async fn fetch_copy(&self, copy: &ArchivedCopy) -> Result<Download, Error> {
        self.destination.get(&self.copy_name(copy)).await
    }

    /// Reads the beginning of a copy, which is enough to tell whether it was made with this archive's key.
    async fn try_copy(&self, copy: &ArchivedCopy) -> Result<(), Error> {
        let begun = self.fetch_copy(copy).await?.next().await.transpose();
        begun.map(drop).map_err(Error::bucket(format!("read {}", copy.name())))
    }

    async fn put_part(&self, cluster: u64, part: &Part, segment: Segment) -> Result<u64, Error> {
        let name = self.part_name(cluster, part);
        self.put_compressed(&name, move || segment.to_bytes()).await
    }

    /// Compresses and uploads an object that fits in memory. `encode` runs on a blocking thread.
    async fn put_compressed(
        &self,
        name: &str,
        encode: impl FnOnce() -> Vec<u8> + Send + 'static,
    ) -> Result<u64, Error> {
        let packed = blocking("compress an archive object", move || {
            let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
            gzip.write_all(&encode())?;
            gzip.finish()
        });
        let packed = Bytes::from(packed.await?);
        let bytes = packed.len() as u64;
        let body = Box::pin(stream::iter([Ok(packed)]));
        self.put(name, body, bytes).await
    }

    async fn fetch_part(&self, cluster: u64, part: &Part) -> Result<Segment, Error> {
        let name = self.part_name(cluster, part);
        let what = format!("read {name}");
        let mut chunks = self.destination.get(&name).await?;
        let mut packed = Vec::new();
        while let Some(chunk) = chunks.next().await {
            packed.extend_from_slice(&chunk.map_err(Error::bucket(what.clone()))?);
        }
        let unpacked = blocking(&what, move || {
            let mut bytes = Vec::new();
            MultiGzDecoder::new(packed.as_slice()).read_to_end(&mut bytes)?;
            Ok(bytes)
        });
        let segment = Segment::from_bytes(unpacked.await?.into());
        segment.map_err(|error| Error::Unfit(format!("{what}: {error}")))
    }

    fn part_name(&self, cluster: u64, part: &Part) -> String {
        format!("{}/{}/{}", self.folder, entries(cluster), part.name())
    }

    async fn put(&self, name: &str, body: Chunks, bytes: u64) -> Result<u64, Error> {
        let parcel = Parcel {
            label: None,
            body,
            bytes,
            progress: &|_| {},
        };
        self.destination.put(name, parcel).await
    }

    async fn put_span(&self, span: &ClusterSpan) -> Result<(), Error> {
        let name = self.span_name(span);
        // The name says it all; not every bucket takes an object without bytes.
        let bytes = Bytes::from(span.name());
        let length = bytes.len() as u64;
        self.put(&name, Box::pin(stream::iter([Ok(bytes)])), length)
            .await
            .map(drop)
    }

    async fn remove_span(&self, span: &ClusterSpan) -> Result<(), Error> {
        self.remove(&self.span_name(span)).await
    }

    fn span_name(&self, span: &ClusterSpan) -> String {
        format!("{}/{CLUSTERS}/{}", self.folder, span.name())
    }

    async fn remove_copy(&self, copy: &ArchivedCopy) -> Result<(), Error> {
        self.remove(&self.copy_name(copy)).await
    }

    async fn remove_part(&self, cluster: u64, part: &Part) -> Result<(), Error> {
        self.remove(&self.part_name(cluster, part)).await
    }

    /// Removes an object; another leader may have been first.
    async fn remove(&self, name: &str) -> Result<(), Error> {
        match self.destination.remove(name).await {
            Err(error) if error.is_absence() => Ok(()),
            removed => removed,
        }
    }
}

/// Runs work that takes a processor, or waits for a disk, outside of the runtime.
async fn blocking<T: Send + 'static>(
    what: &str,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await.map_err(io::Error::other);
    done.flatten().map_err(Error::file(what))
}

fn refused(error: store::Error) -> Error {
    Error::Unfit(store::error::chain(&error))
}

/// The folder of all copies.
const COPIES: &str = "copies";

/// The folder that says which clusters keep an archive here.
const CLUSTERS: &str = "clusters";

/// Format of the times in names.
const TIME: &str = "%Y%m%dT%H%M%S%6f";

/// The end of all names.
const SUFFIX: &str = ".gz";

/// A copy of the whole database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ArchivedCopy {
    pub cluster: u64,
    /// The last entry in it.
    pub index: u64,
    /// Microseconds since 1970 UTC of the last entry that changed anything. The initial base backup (index 0) contains
    /// no such entry, and has the time of the cluster's first write instead.
    pub time_us: i64,
}

/// Entries of the log without a gap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Part {
    pub last: u64,
    pub first: u64,
    /// Microseconds since 1970 UTC, like [`ArchivedCopy::time_us`].
    pub time_us: i64,
}

/// The time in which a cluster kept its archive here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ClusterSpan {
    pub cluster: u64,
    /// Microseconds since 1970 UTC.
    pub since_us: i64,
    /// The time when it was last noted, in microseconds since 1970 UTC.
    pub until_us: i64,
}

impl ArchivedCopy {
    pub fn name(&self) -> String {
        format!(
            "{:016x}-{:020}-{}{SUFFIX}",
            self.cluster,
            self.index,
            stamp(self.time_us)
        )
    }

    /// Parses a name; `None` if it is none of an archive's.
    pub fn parse(name: &str) -> Option<Self> {
        let [id, index, time] = fields(name)?;
        Some(Self {
            cluster: cluster(id)?,
            index: index.parse().ok()?,
            time_us: time_us(time)?,
        })
    }
}

impl Part {
    pub fn name(&self) -> String {
        format!("{:020}-{:020}-{}{SUFFIX}", self.last, self.first, stamp(self.time_us))
    }

    /// Parses a name; `None` if it is none of an archive's.
    pub fn parse(name: &str) -> Option<Self> {
        let [last, first, time] = fields(name)?;
        Some(Self {
            last: last.parse().ok()?,
            first: first.parse().ok()?,
            time_us: time_us(time)?,
        })
    }
}

impl ClusterSpan {
    pub fn name(&self) -> String {
        let (since, until) = (stamp(self.since_us), stamp(self.until_us));
        format!("{:016x}-{since}-{until}{SUFFIX}", self.cluster)
    }

    /// Parses a name; `None` if it is none of an archive's.
    pub fn parse(name: &str) -> Option<Self> {
        let [id, since, until] = fields(name)?;
        Some(Self {
            cluster: cluster(id)?,
            since_us: time_us(since)?,
            until_us: time_us(until)?,
        })
    }

    /// Checks whether both clusters kept their archive at the same time.
    pub fn overlaps(&self, other: &Self) -> bool {
        let is_before = |one: &Self, other: &Self| one.until_us <= other.since_us.saturating_add(CLOCKS_APART_US);
        self.cluster != other.cluster && !is_before(self, other) && !is_before(other, self)
    }
}

/// Returns the folder of a cluster's entries.
fn entries(cluster: u64) -> String {
    format!("{cluster:016x}")
}

/// Reads the id of a cluster, as `/status` shows it.
pub(crate) fn cluster(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}

/// Returns a name that comes after all parts that end at `index` or before it, and before all others.
fn after(index: u64) -> String {
    // A dot comes after the dash that follows the index.
    format!("{index:020}.")
}

fn fields(name: &str) -> Option<[&str; 3]> {
    let mut fields = name.strip_suffix(SUFFIX)?.split('-');
    let three = [fields.next()?, fields.next()?, fields.next()?];
    fields.next().is_none().then_some(three)
}

fn stamp(time_us: i64) -> String {
    let time = DateTime::from_timestamp_micros(time_us).unwrap_or(DateTime::<Utc>::MAX_UTC);
    time.format(TIME).to_string()
}

fn time_us(stamp: &str) -> Option<i64> {
    let time = NaiveDateTime::parse_from_str(stamp, TIME).ok()?;
    Some(time.and_utc().timestamp_micros())
}

/// Forms of a time with an offset.
const ZONED: [&str; 2] = ["%Y-%m-%d %H:%M:%S%.f%:z", "%Y-%m-%d %H:%M:%S%.f %:z"];

/// Forms of a time in UTC.
const PLAIN: [&str; 3] = ["%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%d %H:%M"];

/// Formats a time in microseconds since 1970 UTC, as [`parse`] reads it.
pub fn utc(time_us: i64) -> String {
    let time = DateTime::from_timestamp_micros(time_us).unwrap_or_default();
    time.format("%Y-%m-%d %H:%M:%S%.6f").to_string()
}

/// Reads a time: UTC, unless it has an offset. Returns microseconds since 1970 UTC.
///
/// # Errors
///
/// A text that shows the right form.
pub fn parse(text: &str) -> Result<i64, String> {
    let text = text.trim();
    let zoned = ZONED.iter().find_map(|form| DateTime::parse_from_str(text, form).ok());
    if let Some(time) = DateTime::parse_from_rfc3339(text).ok().or(zoned) {
        return Ok(time.timestamp_micros());
    }
    let plain = PLAIN
        .iter()
        .find_map(|form| NaiveDateTime::parse_from_str(text, form).ok());
    let day = || NaiveDate::parse_from_str(text, "%Y-%m-%d").ok()?.and_hms_opt(0, 0, 0);
    let time = plain.or_else(day).ok_or_else(|| {
        format!("{text:?} is no time: write it as \"2026-12-01 10:15:00\", in UTC, or with an offset, as in +01:00")
    })?;
    Ok(time.and_utc().timestamp_micros())
}

/// Interval at which a leader notes that its cluster is there.
const NOTE_INTERVAL: Duration = Duration::from_secs(600);

/// Maximum difference between the clocks of two clusters of which one follows the other.
const CLOCKS_APART_US: i64 = 600_000_000;

/// Time since its last note for which a cluster counts as running.
const PRESENT_US: i64 = 3 * 600_000_000;

/// Notes that `cluster` keeps its archive here at `now_us`. Returns a text about other clusters that do so at the same
/// time: whoever restores the latest state means one of them, and removing old objects must not take a silent cluster
/// for one that is gone.
async fn note(archive: &Archive, cluster: u64, now_us: i64) -> Result<Option<String>, Error> {
    let (own, others): (Vec<_>, Vec<_>) = archive
        .spans()
        .await?
        .into_iter()
        .partition(|span| span.cluster == cluster);
    let since_us = own.iter().map(|span| span.since_us).min().unwrap_or(now_us);
    let span = ClusterSpan {
        cluster,
        since_us,
        until_us: now_us,
    };
    archive.put_span(&span).await?;
    for old in own.iter().filter(|old| **old != span) {
        archive.remove_span(old).await?;
    }
    let mut present = others;
    present.retain(|other| other.overlaps(&span) && other.until_us > now_us - PRESENT_US);
    Ok((!present.is_empty()).then(|| told(&present)))
}

/// Describes clusters and their times, for people.
fn told(spans: &[ClusterSpan]) -> String {
    let told = spans.iter().map(|span| {
        let (since, until) = (utc(span.since_us), utc(span.until_us));
        format!("{:016x} (from {since} to {until})", span.cluster)
    });
    told.collect::<Vec<_>>().join(", ")
}
