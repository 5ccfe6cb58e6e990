//! Reads and writes the objects of a backup repository. See [`crate::names`] for the layout.
//!
//! Invariants:
//!
//! * Every object is immutable, except for the export under the configured name. A bucket may enforce that.
//! * A manifest is written after its file, and deleted before it.
//! * A timestamped file without a manifest has a claim, unless another program stored it.

use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt, TryStreamExt, future, stream};
use parking_lot::Mutex;
use protocol::time_zone::TimeZone;
use serde::{Deserialize, Serialize};
use store::history::Point;
use store::node::archive::{ArchiveSegment, release_versions};
use store::node::backup::Revision;

use crate::blocking::run_blocking;
use crate::catalog::{Catalog, CorruptObjects, Export, Inventory, Run};
use crate::download::download;
use crate::error::Error;
use crate::heads;
use crate::names::{
    Backup, DATA_DIR, LOG_DIR, Location, MANIFESTS_DIR, METADATA_BYTES_MAX, RECORDS_DIR, Record, STAMP_PREFIXES,
    Segment, Trust, format_path, identify_release, parse_stamped_name,
};
use crate::retention::{Expired, Step};
use crate::storage::Destination;
use crate::storage::bucket::COLD_KIND;
use crate::storage::object::{Chunks, Digest, ListedObject, single_chunk};
use crate::timestamp::{format_rfc3339, now_us};

#[cfg(test)]
mod tests;

/// The version of the content of manifests and records that this release writes, and the newest that it can read.
const FORMAT_VERSION: u32 = 1;

/// Maximum number of concurrent deletions of log segments.
const CONCURRENT_DELETES_MAX: usize = 16;

/// Number of objects that reveal an unsorted listing. A random order is sorted in 1 of 40,320 cases.
pub(crate) const ORDER_SAMPLE_OBJECTS: usize = 8;

/// The warning for a restore whose [`Settings::changes`] is unknown.
pub(crate) const CHANGES_UNKNOWN_WARNING: &str = "the `changes` setting was not restored, because the backup does not \
     record it; check it with: quorlite settings";

/// The cluster settings that a restore installs or requires.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Whether foreign keys are enforced.
    pub foreign_keys: bool,
    /// The names of the enabled SQLite extensions.
    pub extensions: Vec<String>,
    /// Whether row changes are captured. Older manifests do not record it.
    pub changes: Option<bool>,
    /// The time zone, with its rules. Backups from before cluster version 9 have none.
    pub time_zone: Option<TimeZone>,
}

impl Settings {
    pub(crate) fn of(revision: &Revision) -> Self {
        Self {
            foreign_keys: revision.foreign_keys,
            extensions: revision.extensions.clone(),
            changes: Some(revision.captures_changes),
            time_zone: revision.time_zone.clone(),
        }
    }

    /// Fails unless `is_available` accepts the name of every extension.
    pub(crate) fn check_extensions(&self, is_available: impl Fn(&str) -> bool) -> Result<(), Error> {
        match self.extensions.iter().find(|name| !is_available(name)) {
            None => Ok(()),
            Some(name) => Err(Error::Invalid(format!(
                "the restored database needs the SQLite extension {name}; provide it to every node with -extensions or \
                 -extensions-path"
            ))),
        }
    }
}

/// The content of a manifest. It is encrypted like the backup, and repeats its own name, so the settings are as
/// trustworthy as the data.
#[derive(Serialize, Deserialize)]
struct Manifest {
    version: u32,
    name: String,
    file: String,
    sha256: String,
    time: String,
    release: String,
    settings: Settings,
}

/// A storage location.
#[derive(Debug)]
pub(crate) struct Repository {
    pub destination: Destination,
    /// Number of segments that have been read into a catalog, which shows that a long listing is making progress.
    pub listed_segments: AtomicU64,
    /// Whether any listing was not in name order.
    has_unsorted_listing: AtomicBool,
    /// The last known version of the file with the configured name, and what its download has shown.
    export: Mutex<Option<(ListedObject, ExportContent)>>,
}

#[derive(Clone, Copy, Debug)]
enum ExportContent {
    Hash(u128),
    /// See [`Catalog::is_export_cold`].
    Cold,
}

impl Repository {
    pub fn new(destination: Destination) -> Self {
        Self {
            destination,
            listed_segments: AtomicU64::new(0),
            has_unsorted_listing: AtomicBool::new(false),
            export: Mutex::default(),
        }
    }

    /// Returns the configured backup name.
    pub fn name(&self) -> &str {
        &self.destination.name
    }

    fn list_dir(&self, dir: &str, offset: &str) -> BoxStream<'_, Result<ListedObject, Error>> {
        let mut previous = String::new();
        let check_order = move |object: &ListedObject| {
            if object.name < previous {
                self.has_unsorted_listing.store(true, Ordering::Relaxed);
            }
            previous.clone_from(&object.name);
        };
        let objects = self.destination.list(&format_path(self.name(), dir, ""), offset);
        objects.inspect_ok(check_order).boxed()
    }

    /// Lists the start of the log, so that [`Self::find_order_problem`] takes it into account.
    pub async fn sample_log_order(&self) -> Result<(), Error> {
        let objects = self.list_dir(LOG_DIR, "").take(ORDER_SAMPLE_OBJECTS);
        objects.try_for_each(|_| future::ok(())).await
    }

    /// Returns a message if a listing has been unsorted. [`Self::list_run`] depends on the order.
    pub fn find_order_problem(&self) -> Option<String> {
        let is_unsorted = self.has_unsorted_listing.load(Ordering::Relaxed);
        is_unsorted.then(|| self.describe_unsorted_listings())
    }

    pub fn describe_unsorted_listings(&self) -> String {
        format!(
            "the listings of {} are not sorted by name, so a log archive cannot be restored from it; use a bucket \
             that lists objects in lexicographic order",
            self.destination.describe()
        )
    }

    /// Lists the timestamped files next to the repository. Other programs may keep any number of objects there.
    async fn list_stamped_files(&self) -> Result<Vec<ListedObject>, Error> {
        let is_own = |file: &ListedObject| parse_stamped_name(&file.name).is_some_and(|(_, name)| name == self.name());
        let files = stream::iter(STAMP_PREFIXES)
            .flat_map(|prefix| self.destination.list(prefix, ""))
            .boxed();
        files.try_filter(|file| future::ready(is_own(file))).try_collect().await
    }

    /// Reads the catalog. Does not download the file with the configured name, so it may be [`Export::Unread`].
    pub async fn read_catalog(&self, corrupt: &CorruptObjects) -> Result<Catalog, Error> {
        let catalog = self.list_catalog(corrupt).await?;
        // The listings are not one snapshot, so a concurrent upload or deletion can look like a fault.
        if catalog.lost.is_empty() && heads::list_heads(&catalog).len() <= 1 {
            return Ok(catalog);
        }
        drop(catalog);
        self.list_catalog(corrupt).await
    }

    async fn list_catalog(&self, corrupt: &CorruptObjects) -> Result<Catalog, Error> {
        let mut catalog = self.list_without_log(corrupt).await?;
        let mut objects = self.list_dir(LOG_DIR, "");
        while let Some(object) = objects.try_next().await? {
            catalog.add_log_object(&object.name, object.bytes, corrupt);
            self.listed_segments.fetch_add(1, Ordering::Relaxed);
        }
        catalog.merge_runs();
        Ok(catalog)
    }

    async fn list_without_log(&self, corrupt: &CorruptObjects) -> Result<Catalog, Error> {
        let mut inventory = Inventory::new(self.name(), self.destination.describe(), now_us());
        let mut export_hash = None;
        if let Some(file) = self.find_export().await? {
            inventory.add_object("", &file.name, file.bytes);
            match self.find_export_content(&file) {
                Some(ExportContent::Hash(hash)) => export_hash = Some(hash),
                Some(ExportContent::Cold) => inventory.mark_export_cold(),
                None => {}
            }
        }
        for file in self.list_stamped_files().await? {
            inventory.add_object("", &file.name, file.bytes);
        }
        for dir in [DATA_DIR, RECORDS_DIR, MANIFESTS_DIR] {
            let mut objects = self.list_dir(dir, "");
            while let Some(object) = objects.try_next().await? {
                inventory.add_object(dir, &object.name, object.bytes);
            }
        }
        Ok(inventory.into_catalog(export_hash, corrupt))
    }

    /// Lists only the records, which is enough to notice that another history has begun or was retired.
    pub async fn list_records(&self) -> Result<Vec<Record>, Error> {
        let objects: Vec<ListedObject> = self.list_dir(RECORDS_DIR, "").try_collect().await?;
        Ok(objects.iter().filter_map(|it| Record::parse(&it.name)).collect())
    }

    fn find_export_content(&self, file: &ListedObject) -> Option<ExportContent> {
        let known = self.export.lock();
        known
            .as_ref()
            .filter(|(known, _)| known == file)
            .map(|(_, content)| *content)
    }

    async fn find_export(&self) -> Result<Option<ListedObject>, Error> {
        self.destination.find(self.name()).await
    }

    /// Downloads and hashes the file with the configured name, unless its hash is known or it is in cold storage.
    pub async fn hash_export(&self) -> Result<(), Error> {
        if let Some(file) = self.find_export().await?
            && !matches!(self.find_export_content(&file), Some(ExportContent::Hash(_)))
        {
            let content = match self.destination.hash(self.name()).await {
                Err(error) if error.bucket_kind() == Some(COLD_KIND) => ExportContent::Cold,
                digest => ExportContent::Hash(digest?.to_prefix()),
            };
            *self.export.lock() = Some((file, content));
        }
        Ok(())
    }

    /// Like [`Self::hash_export`], but does not download a file that the catalog recognizes by its size.
    pub async fn identify_export(&self) -> Result<(), Error> {
        match self.list_without_log(&CorruptObjects::new()).await?.export {
            Export::Unread(_) => self.hash_export().await,
            Export::Absent | Export::Hashed(_) => Ok(()),
        }
    }

    /// Copies `backup` to the configured name. `current` is the backup that has that name now, and is preserved if it is
    /// foreign. See [`Destination::copy`] for `wrap`.
    pub async fn export<'r>(
        &'r self,
        backup: &Backup,
        current: Option<&Backup>,
        wrap: impl Fn(Chunks<'r>) -> Chunks<'r>,
    ) -> Result<(), Error> {
        let name = self.name();
        if let Some(foreign) = current.filter(|current| current.location == Location::Configured) {
            let preserved = Backup::foreign(Location::Preserved, foreign.hash).file_path(name);
            self.destination.copy(name, &preserved, foreign.bytes, &wrap).await?;
        }
        let path = backup.file_path(name);
        self.destination.copy(&path, name, backup.bytes, &wrap).await?;
        let file = self.find_export().await?.filter(|file| file.bytes == backup.bytes);
        *self.export.lock() = file.map(|file| (file, ExportContent::Hash(backup.hash)));
        Ok(())
    }

    fn marker_path(&self) -> String {
        format!("{}.archive/repository.json", self.name())
    }

    /// Stores an object with a fixed name, which shows to a reader that may not list that there is a repository.
    pub async fn put_marker(&self) -> Result<(), Error> {
        match self.destination.find(&self.marker_path()).await? {
            Some(_) => Ok(()),
            None => self.put_version(&self.marker_path()).await,
        }
    }

    /// Returns whether the marker exists. S3 denies access to a missing object if the reader may not list.
    pub async fn has_marker(&self) -> Result<bool, Error> {
        match self.destination.get(&self.marker_path()).await {
            Ok(_) => Ok(true),
            Err(error) if error.bucket_kind() == Some(COLD_KIND) => Ok(true),
            Err(Error::Bucket { cause, .. }) if cause.kind() == io::ErrorKind::PermissionDenied => Ok(false),
            Err(error) if error.is_not_found() => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn put_version(&self, path: &str) -> Result<(), Error> {
        let content = format!("{{\"version\":{FORMAT_VERSION}}}\n");
        self.destination.put_text(path, &content).await
    }

    pub async fn put_record(&self, record: &Record) -> Result<(), Error> {
        self.put_version(&record.path(self.name())).await
    }

    /// Tries to delete `claim`. Retention deletes a leftover claim.
    pub async fn release_claim(&self, claim: &Record) {
        self.destination.remove(&claim.path(self.name())).await.ok();
    }

    /// Claims a timestamped name that sorts after all existing ones, and returns the claim and its timestamp.
    pub async fn claim_name(&self, point: Point) -> Result<(Record, u64), Error> {
        let time_us = now_us();
        let mut stamp = u64::try_from(time_us / 1_000_000).unwrap_or(0).max(1);
        // A claim must never name an existing file, because a leftover claim makes retention delete that file.
        stamp = stamp.max(self.find_latest_stamp(None).await? + 1);
        loop {
            let claim = Record::Claim { point, stamp, time_us };
            self.put_record(&claim).await?;
            // If two clusters claim the same name, at least one of them sees the other's claim or file.
            let latest = self.find_latest_stamp(Some(claim)).await?;
            if latest < stamp {
                return Ok((claim, stamp));
            }
            stamp = latest + 1;
            self.release_claim(&claim).await;
        }
    }

    /// Returns the latest timestamp of a file or of a claim other than `own`, or 0.
    async fn find_latest_stamp(&self, own: Option<Record>) -> Result<u64, Error> {
        let records = self.list_records().await?;
        let claimed = records.into_iter().filter_map(|record| match record {
            Record::Claim { stamp, .. } if Some(record) != own => Some(stamp),
            _ => None,
        });
        let files = self.list_stamped_files().await?;
        let stored = files.iter().filter_map(|file| parse_stamped_name(&file.name));
        let stored = stored.map(|(stamp, _)| stamp);
        Ok(claimed.chain(stored).max().unwrap_or(0))
    }

    /// Stores `body` as the file of `backup`, and then the manifest. Returns `backup` with the fields that describe the
    /// file. `check_trust` is called after the upload, during which corruption may be found.
    pub async fn put_backup(
        &self,
        backup: Backup,
        body: Chunks<'_>,
        settings: Settings,
        check_trust: impl FnOnce() -> Trust,
    ) -> Result<Backup, Error> {
        let file = backup.file_path(self.name());
        // Until the upload is complete, the size is an estimate.
        let (bytes, digest) = self.destination.put(&file, body, backup.bytes).await?;
        let backup = Backup {
            trust: match backup.trust {
                Trust::Trusted => check_trust(),
                Trust::Suspect => Trust::Suspect,
            },
            key: self.destination.key_id(),
            release: identify_release(),
            bytes,
            hash: digest.to_prefix(),
            ..backup
        };
        let manifest = Manifest {
            version: FORMAT_VERSION,
            name: backup.manifest_name(),
            file,
            sha256: digest.to_hex(),
            time: format_rfc3339(backup.taken_us),
            release: release_versions(),
            settings,
        };
        let content = serde_json::to_vec_pretty(&manifest).map_err(|error| Error::Invalid(error.to_string()))?;
        let path = backup.manifest_path(self.name());
        self.destination.put(&path, single_chunk(content), 0).await?;
        Ok(backup)
    }

    /// Returns the settings in the manifest of `backup`, and the SHA-256 of its file.
    pub async fn fetch_manifest(&self, backup: &Backup) -> Result<(Settings, String), Error> {
        let path = backup.manifest_path(self.name());
        let (bytes, _) = self.fetch_object(&path, METADATA_BYTES_MAX).await?;
        let reason = match serde_json::from_slice::<Manifest>(&bytes) {
            Ok(manifest) if manifest.version > FORMAT_VERSION => "has an unknown format".to_owned(),
            Ok(manifest) if manifest.name == backup.manifest_name() => return Ok((manifest.settings, manifest.sha256)),
            Ok(_) => "belongs to another backup".to_owned(),
            Err(error) => format!("is not a valid manifest: {error}"),
        };
        Err(Error::corrupt(path, reason))
    }

    /// Returns the decoded content of a listed object, and the hash of that content.
    async fn fetch_object(&self, path: &str, bytes_max: u64) -> Result<(Vec<u8>, Digest), Error> {
        let read = move |input: &mut dyn Read| {
            let mut bytes = Vec::new();
            input.take(bytes_max.saturating_add(1)).read_to_end(&mut bytes)?;
            if bytes.len() as u64 > bytes_max {
                let reason = format!("it expands to more than {bytes_max} bytes");
                return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
            }
            let digest = Digest::of(&bytes);
            Ok((bytes, digest))
        };
        let downloaded = download(&self.destination, path, drop, read).await;
        Ok(downloaded.map_err(|error| expect_object(error, path))?.0)
    }

    /// Uploads `content` as `segment`, whose hash it sets, and returns the stored size.
    pub async fn put_segment(&self, segment: &mut Segment, content: ArchiveSegment) -> Result<u64, Error> {
        let (body, digest) = compress(move || content.to_bytes()).await?;
        segment.hash = digest.to_id();
        Ok(self.destination.put(&segment.path(self.name()), body, 0).await?.0)
    }

    pub async fn fetch_segment(&self, segment: Segment) -> Result<ArchiveSegment, Error> {
        let path = segment.path(self.name());
        let (bytes, digest) = self.fetch_object(&path, segment.decoded_bytes_max()).await?;
        let mismatch = || Error::corrupt(&path, "does not have the content that its name describes");
        if digest.to_id() != segment.hash {
            return Err(mismatch());
        }
        let decoded = run_blocking(move || ArchiveSegment::from_bytes(bytes.into()).map_err(io::Error::other));
        match decoded.await {
            Ok(it) if (it.timeline, it.range()) == (segment.timeline.0, (segment.first, segment.last)) => Ok(it),
            Ok(_) => Err(mismatch()),
            Err(error) => Err(Error::corrupt(path, format!("cannot be decoded: {error}"))),
        }
    }

    /// Lists the segments that end at or after entry `index`, in the order of their last entries.
    fn list_segments(&self, index: u64) -> impl Stream<Item = Result<Segment, Error>> + Unpin {
        let objects = self.list_dir(LOG_DIR, &Segment::listing_offset(index));
        objects.try_filter_map(|object| future::ok(Segment::parse(&object.name)))
    }

    /// Lists the fewest segments that contain the entries of `run` after entry `after`, in log order.
    pub async fn list_run(&self, run: &Run, after: u64, corrupt: &CorruptObjects) -> Result<Vec<Segment>, Error> {
        let after = after.max(run.start());
        let span = run.span;
        let mut segments = Vec::<Segment>::new();
        let mut listed = self.list_segments(after + 1);
        while let Some(segment) = listed.try_next().await? {
            let is_in_run = (segment.timeline, segment.key) == (span.timeline, span.key);
            if !is_in_run || corrupt.contains(&segment.path(self.name())) {
                continue;
            }
            // A compacted segment sorts after its originals, and replaces them.
            while segments.pop_if(|earlier| earlier.first >= segment.first).is_some() {}
            let reached = segments.last().map_or(after, |earlier| earlier.last);
            if segment.first <= reached + 1 && segment.last > reached {
                segments.push(segment);
                if segment.last >= run.last() {
                    return Ok(segments);
                }
            }
        }
        let missing = segments.last().map_or(after, |segment| segment.last) + 1;
        let object = format!("the log segment with entry {missing}");
        Err(Error::missing(object))
    }

    pub async fn remove_segments(&self, segments: impl Stream<Item = Result<Segment, Error>>) -> Result<(), Error> {
        let remove = |segment: Segment| async move { self.destination.remove(&segment.path(self.name())).await };
        segments.try_for_each_concurrent(CONCURRENT_DELETES_MAX, remove).await
    }

    /// Performs the `steps` that delete `expired`, and stops at the first failure.
    pub async fn remove_expired(&self, expired: &Expired, steps: &[Step]) -> Result<(), Error> {
        for step in steps {
            match step {
                Step::Claim(claim) => self.put_record(claim).await?,
                Step::Remove(path) => self.destination.remove(path).await?,
                // A write-once bucket keeps a new claim for its whole retention period, which does no harm.
                Step::Release(claim) => match self.destination.remove(&claim.path(self.name())).await {
                    Err(error) if error.is_rejected_by_bucket() => break,
                    removed => removed?,
                },
                Step::RemoveSegments => {
                    let is_expired = |segment: &Segment| future::ready(expired.contains_segment(segment));
                    let segments = self.list_segments(0).try_filter(is_expired);
                    self.remove_segments(segments.boxed()).await?;
                }
            }
        }
        Ok(())
    }
}

/// Converts the error for a listed object that does not exist to [`Error::Corrupt`].
pub(crate) fn expect_object(error: Error, path: &str) -> Error {
    if error.is_not_found() {
        Error::missing(path)
    } else {
        error
    }
}

/// Compresses the result of `encode` on Tokio's blocking pool. Also returns the hash of the uncompressed bytes.
pub(crate) async fn compress(
    encode: impl FnOnce() -> Vec<u8> + Send + 'static,
) -> Result<(Chunks<'static>, Digest), Error> {
    let compressed = run_blocking(move || {
        let bytes = encode();
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(&bytes)?;
        Ok((single_chunk(gzip.finish()?), Digest::of(&bytes)))
    });
    compressed.await.map_err(Error::file("compress an object"))
}
