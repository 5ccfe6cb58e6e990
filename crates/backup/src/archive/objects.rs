//! Lists, uploads, downloads and deletes the objects of a log archive.

use std::fmt::Display;
use std::io::{Read, Write};
use std::sync::Arc;

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use service::BodyStream;
use store::history::{History, Point};
use store::node::archive::ArchiveSegment;

use crate::archive::names::{
    BASE_BACKUPS_DIR, BaseBackup, LogSegment, RECORDS_DIR, Record, listing_offset_after, segments_dir,
};
use crate::blocking::run_blocking;
use crate::error::Error;
use crate::storage::Destination;
use crate::storage::object::{Download, ListedObject, ObjectUpload, read_to_end};

/// An object of a log archive in a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stored<T> {
    pub object: T,
    /// When the object was stored, in microseconds since the Unix epoch.
    pub modified_us: i64,
}

/// The objects of a log archive.
#[derive(Clone)]
pub(crate) struct Archive {
    pub destination: Arc<Destination>,
    dir: String,
}

impl Archive {
    /// Returns the log archive for the backups at `destination`.
    pub fn new(destination: Arc<Destination>) -> Self {
        let dir = format!("{}.archive", destination.name());
        Self { destination, dir }
    }

    /// Describes the archive's location for messages.
    pub(super) fn describe(&self) -> String {
        format!("{}.archive", self.destination.describe())
    }

    /// Lists the base backups of all histories.
    pub(super) async fn list_base_backups(&self) -> Result<Vec<Stored<BaseBackup>>, Error> {
        self.list_all(BASE_BACKUPS_DIR, BaseBackup::parse).await
    }

    /// Lists the records of all timelines.
    pub(super) async fn list_records(&self) -> Result<Vec<Stored<Record>>, Error> {
        self.list_all(RECORDS_DIR, Record::parse).await
    }

    /// Lists a directory in name order, skipping names that `parse` rejects.
    async fn list_all<T>(&self, dir: &str, parse: fn(&str) -> Option<T>) -> Result<Vec<Stored<T>>, Error> {
        let dir = format!("{}/{dir}", self.dir);
        let mut all = Vec::new();
        let mut after = String::new();
        loop {
            let page = self.destination.list_page(&dir, &after).await?;
            let Some(last) = page.last() else { return Ok(all) };
            after.clone_from(&last.name);
            all.extend(parse_page(&page, parse));
        }
    }

    /// Lists the first page of the log segments of `timeline` that end after entry `index`. An empty result means that
    /// there are no such segments.
    pub(super) async fn list_segments(&self, timeline: u64, index: u64) -> Result<Vec<Stored<LogSegment>>, Error> {
        let dir = format!("{}/{}", self.dir, segments_dir(timeline));
        let mut after = listing_offset_after(index);
        loop {
            let page = self.destination.list_page(&dir, &after).await?;
            let mut segments = parse_page(&page, |name| LogSegment::parse(timeline, name));
            // A name whose index is not padded sorts in the wrong place, and would be listed forever.
            segments.retain(|segment| segment.object.last > index);
            match page.last() {
                // This page has only unrelated objects, so try the next page.
                Some(last) if segments.is_empty() => after.clone_from(&last.name),
                Some(_) | None => return Ok(segments),
            }
        }
    }

    /// Returns the last segment on the timeline of `end` that ends after entry `after`, and not after `end`.
    pub(super) async fn find_last_segment(
        &self,
        end: Point,
        mut after: u64,
    ) -> Result<Option<Stored<LogSegment>>, Error> {
        let mut found = None;
        while after < end.index {
            let page = self.list_segments(end.timeline, after).await?;
            let Some(last) = page.last() else { break };
            after = last.object.last;
            found = page.into_iter().rfind(|it| it.object.last <= end.index).or(found);
        }
        Ok(found)
    }

    /// Returns the last segment that ends after entry `after` and belongs to `log` completely.
    pub(super) async fn find_last_segment_in(&self, log: &History, after: u64) -> Result<Option<LogSegment>, Error> {
        for end in log.ends().iter().rev() {
            if let Some(found) = self.find_last_segment(*end, after).await? {
                return Ok(Some(found.object));
            }
        }
        Ok(None)
    }

    /// Lists, in log order, the segments that contain entries of `log` after entry `after`. The last segment of a
    /// timeline can extend beyond the log.
    pub(super) fn list_segments_in<'a>(
        &'a self,
        log: &History,
        after: u64,
    ) -> impl Stream<Item = Result<LogSegment, Error>> + Send + use<'a> {
        let list_timeline = move |end: Point| {
            stream::try_unfold(after, move |after| async move {
                if after >= end.index {
                    return Ok::<_, Error>(None);
                }
                let page = self.list_segments(end.timeline, after).await?;
                let Some(last) = page.last().map(|last| last.object.last) else {
                    return Ok(None);
                };
                let segments = page.into_iter().map(|it| it.object).filter(|it| it.first <= end.index);
                Ok(Some((stream::iter(segments.map(Ok).collect::<Vec<_>>()), last)))
            })
        };
        stream::iter(log.ends().to_vec())
            .flat_map(list_timeline)
            .try_flatten()
            .boxed()
    }

    pub(super) async fn put_base_backup(
        &self,
        base: &BaseBackup,
        body: BodyStream,
        bytes: u64,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<u64, Error> {
        let upload = ObjectUpload {
            metadata: None,
            body,
            bytes,
            progress,
        };
        self.destination.put(&self.base_backup_path(base), upload).await
    }

    pub(super) fn base_backup_path(&self, base: &BaseBackup) -> String {
        format!("{}/{BASE_BACKUPS_DIR}/{}", self.dir, base.name())
    }

    pub(super) async fn fetch_base_backup(&self, base: &BaseBackup) -> Result<Download, Error> {
        self.destination.get(&self.base_backup_path(base)).await
    }

    /// Reads the start of a base backup, which is enough to check that the configured keys can decrypt it.
    pub(super) async fn probe_base_backup(&self, base: &BaseBackup) -> Result<(), Error> {
        let first_chunk = self.fetch_base_backup(base).await?.next().await.transpose();
        first_chunk
            .map(drop)
            .map_err(Error::bucket(format!("read {}", base.name())))
    }

    pub(super) async fn put_segment(&self, object: &LogSegment, segment: ArchiveSegment) -> Result<u64, Error> {
        let name = self.segment_path(object);
        self.put_compressed(&name, move || segment.to_bytes()).await
    }

    /// Compresses and uploads the bytes that `encode` returns. `encode` runs on Tokio's blocking pool.
    pub(super) async fn put_compressed(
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

    pub(super) async fn fetch_segment(&self, object: &LogSegment) -> Result<ArchiveSegment, Error> {
        let name = self.segment_path(object);
        let what = format!("read {name}");
        let compressed = read_to_end(self.destination.get(&name).await?, &what).await?;
        let decompressed = run_blocking(move || {
            let mut bytes = Vec::new();
            MultiGzDecoder::new(compressed.as_slice()).read_to_end(&mut bytes)?;
            Ok(bytes)
        });
        let invalid = |reason: &dyn Display| Error::Invalid(format!("could not {what}: {reason}"));
        let bytes = decompressed.await.map_err(|error| invalid(&error))?;
        let segment = ArchiveSegment::from_bytes(bytes.into()).map_err(|error| invalid(&error))?;
        if segment.timeline != object.timeline || segment.range() != (object.first, object.last) {
            return Err(invalid(&"its content belongs to another segment"));
        }
        Ok(segment)
    }

    pub(super) fn segment_path(&self, object: &LogSegment) -> String {
        format!("{}/{}/{}", self.dir, segments_dir(object.timeline), object.name())
    }

    pub(super) async fn put_record(&self, record: &Record) -> Result<(), Error> {
        // The name is also stored as the content, because some storage services reject empty objects.
        let upload = ObjectUpload::from_bytes(record.name().into());
        self.destination.put(&self.record_path(record), upload).await.map(drop)
    }

    pub(super) fn record_path(&self, record: &Record) -> String {
        format!("{}/{RECORDS_DIR}/{}", self.dir, record.name())
    }

    /// Deletes an object. A missing object is not an error, because another leader may have deleted it.
    pub(super) async fn remove(&self, name: &str) -> Result<(), Error> {
        match self.destination.remove(name).await {
            Err(error) if error.is_not_found() => Ok(()),
            removed => removed,
        }
    }
}

fn parse_page<T>(page: &[ListedObject], parse: impl Fn(&str) -> Option<T>) -> Vec<Stored<T>> {
    let parse_object = |listed: &ListedObject| {
        Some(Stored {
            object: parse(&listed.name)?,
            modified_us: listed.modified_us,
        })
    };
    page.iter().filter_map(parse_object).collect()
}
