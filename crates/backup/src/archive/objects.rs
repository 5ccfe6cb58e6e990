//! Lists, uploads, downloads and deletes the objects of a log archive.

use std::io::{Read, Write};
use std::sync::Arc;

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use futures_util::StreamExt;
use service::BodyStream;
use store::node::archive::ArchiveSegment;

use crate::archive::names::{
    BASE_BACKUPS_DIR, BaseBackup, CLUSTERS_DIR, ClusterSpan, LogSegment, listing_offset_after, segments_dir,
};
use crate::blocking::run_blocking;
use crate::error::Error;
use crate::storage::Destination;
use crate::storage::object::{Download, ListedObject, ObjectUpload, read_to_end};

/// The objects of a log archive.
#[derive(Clone)]
pub(super) struct Archive {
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
    pub fn describe(&self) -> String {
        format!("{}.archive", self.destination.describe())
    }

    /// Lists the base backups of all clusters, ordered by cluster and index.
    pub async fn list_base_backups(&self) -> Result<Vec<BaseBackup>, Error> {
        self.list_and_parse_names(BASE_BACKUPS_DIR, BaseBackup::parse).await
    }

    /// Lists the periods during which each cluster archived to this location.
    pub async fn list_cluster_spans(&self) -> Result<Vec<ClusterSpan>, Error> {
        self.list_and_parse_names(CLUSTERS_DIR, ClusterSpan::parse).await
    }

    /// Lists a directory and parses the object names, skipping names that `parse` rejects.
    async fn list_and_parse_names<T>(&self, dir: &str, parse: impl Fn(&str) -> Option<T>) -> Result<Vec<T>, Error> {
        let listed = self.list_all(dir).await?;
        Ok(listed.iter().filter_map(|object| parse(&object.name)).collect())
    }

    /// Lists all objects in a directory in name order.
    pub async fn list_all(&self, dir: &str) -> Result<Vec<ListedObject>, Error> {
        let dir = format!("{}/{dir}", self.dir);
        let mut all = Vec::new();
        let mut after = String::new();
        loop {
            let page = self.destination.list_page(&dir, &after).await?;
            let Some(last) = page.last() else { return Ok(all) };
            after.clone_from(&last.name);
            all.extend(page);
        }
    }

    /// Lists the first page of `cluster`'s log segments that end after entry `index`. An empty result means that there
    /// are no such segments.
    pub async fn list_segments(&self, cluster: u64, index: u64) -> Result<Vec<LogSegment>, Error> {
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

    pub async fn put_base_backup(&self, base: &BaseBackup, body: BodyStream, bytes: u64) -> Result<u64, Error> {
        self.destination
            .put(&self.base_backup_path(base), ObjectUpload::from_stream(body, bytes))
            .await
    }

    pub fn base_backup_path(&self, base: &BaseBackup) -> String {
        format!("{}/{BASE_BACKUPS_DIR}/{}", self.dir, base.name())
    }

    pub async fn fetch_base_backup(&self, base: &BaseBackup) -> Result<Download, Error> {
        self.destination.get(&self.base_backup_path(base)).await
    }

    /// Reads the start of a base backup, which is enough to check that the configured keys can decrypt it.
    pub async fn probe_base_backup(&self, base: &BaseBackup) -> Result<(), Error> {
        let first_chunk = self.fetch_base_backup(base).await?.next().await.transpose();
        first_chunk
            .map(drop)
            .map_err(Error::bucket(format!("read {}", base.name())))
    }

    pub async fn put_segment(&self, cluster: u64, object: &LogSegment, segment: ArchiveSegment) -> Result<u64, Error> {
        let name = self.segment_path(cluster, object);
        self.put_compressed(&name, move || segment.to_bytes()).await
    }

    /// Compresses and uploads the bytes that `encode` returns. `encode` runs on Tokio's blocking pool.
    pub async fn put_compressed(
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

    pub async fn fetch_segment(&self, cluster: u64, object: &LogSegment) -> Result<ArchiveSegment, Error> {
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

    pub fn segment_path(&self, cluster: u64, object: &LogSegment) -> String {
        format!("{}/{}/{}", self.dir, segments_dir(cluster), object.name())
    }

    pub async fn put_cluster_span(&self, span: &ClusterSpan) -> Result<(), Error> {
        // The object's name already contains all of the span's fields. The name is also stored as the content, because
        // some storage services reject empty objects.
        let upload = ObjectUpload::from_bytes(span.name().into());
        self.destination.put(&self.span_path(span), upload).await.map(drop)
    }

    pub fn span_path(&self, span: &ClusterSpan) -> String {
        format!("{}/{CLUSTERS_DIR}/{}", self.dir, span.name())
    }

    /// Deletes an object. A missing object is not an error, because another leader may have deleted it.
    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        match self.destination.remove(name).await {
            Err(error) if error.is_not_found() => Ok(()),
            removed => removed,
        }
    }
}
