//! Reads and writes the objects of a backup repository. See [`crate::names`] for the layout.
//!
//! Invariants:
//!
//! * Every object is immutable, except for the export under the configured name.
//! * A manifest is written after its file, and deleted before it.
//! * A timestamped file without a manifest has a claim, unless another program stored it.

use std::io::{Read, Write};
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use service::BodyStream;
use store::history::Point;
use store::node::archive::{ArchiveSegment, release_versions};
use store::node::backup::Revision;

use crate::blocking::run_blocking;
use crate::catalog::{Catalog, CorruptObjects, Export, Inventory};
use crate::error::Error;
use crate::heads;
use crate::names::{
    Backup, DATA_DIR, LOG_DIR, Location, MANIFESTS_DIR, RECORDS_DIR, Record, Segment, parse_stamped_name,
};
use crate::planner::log::Leg;
use crate::retention::{Expired, Step};
use crate::storage::Destination;
use crate::storage::object::{Digest, Hasher, ListedObject, ObjectUpload, read_to_end};
use crate::timestamp::{format_rfc3339, now_us};

/// The version of the content of manifests and records that this release writes, and the newest that it can read.
const FORMAT_VERSION: u32 = 1;

/// Maximum number of concurrent deletions of log segments.
const CONCURRENT_DELETES_MAX: usize = 16;

/// The cluster settings that a restore installs or requires.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Whether foreign keys are enforced.
    pub foreign_keys: bool,
    /// The names of the enabled SQLite extensions.
    pub extensions: Vec<String>,
}

impl Settings {
    pub(crate) fn of(revision: &Revision) -> Self {
        Self {
            foreign_keys: revision.foreign_keys,
            extensions: revision.extensions.clone(),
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
    /// The last known version of the file with the configured name, and its hash.
    export: Mutex<Option<(ListedObject, u128)>>,
}

impl Repository {
    pub fn new(destination: Destination) -> Self {
        let export = Mutex::default();
        let listed_segments = AtomicU64::new(0);
        Self {
            destination,
            listed_segments,
            export,
        }
    }

    fn name(&self) -> &str {
        self.destination.name()
    }

    fn list_dir(&self, dir: &str, after: String) -> stream::BoxStream<'_, Result<ListedObject, Error>> {
        self.destination
            .list_dir(format!("{}.archive/{dir}", self.name()), after)
    }

    /// Reads the catalog. Does not download the file with the configured name, so it may be [`Export::Unread`].
    pub async fn read_catalog(&self, corrupt: &CorruptObjects) -> Result<Catalog, Error> {
        let catalog = self.list_catalog(corrupt).await?;
        // The listings are not one snapshot, so a concurrent upload or deletion can look like a fault.
        let ends = heads::list_ends(&catalog);
        if catalog.lost.is_empty() && ends.iter().filter(|end| end.retired_us.is_none()).count() <= 1 {
            return Ok(catalog);
        }
        drop(catalog);
        self.list_catalog(corrupt).await
    }

    /// Like [`Self::read_catalog`], but also determines whose the file with the configured name is. Unless this process
    /// knows that file, this downloads it.
    pub async fn read_complete_catalog(&self, corrupt: &CorruptObjects) -> Result<Catalog, Error> {
        self.hash_export().await?;
        let catalog = self.read_catalog(corrupt).await?;
        match catalog.export {
            // A leader has just exported one of its backups, or another program has just replaced the file.
            Export::Unread(bytes) if !catalog.backups.iter().any(|backup| backup.bytes == bytes) => {
                self.hash_export().await?;
                self.read_catalog(corrupt).await
            }
            _ => Ok(catalog),
        }
    }

    async fn list_catalog(&self, corrupt: &CorruptObjects) -> Result<Catalog, Error> {
        let mut inventory = Inventory::new(self.name(), self.destination.describe(), now_us());
        let mut export_hash = None;
        for file in self.destination.list().await? {
            inventory.add_object("", &file.name, file.bytes);
            export_hash = export_hash.or(self.find_export_hash(&file));
        }
        for dir in [DATA_DIR, RECORDS_DIR, MANIFESTS_DIR] {
            let mut objects = self.list_dir(dir, String::new());
            while let Some(object) = objects.try_next().await? {
                inventory.add_object(dir, &object.name, object.bytes);
            }
        }
        let mut catalog = inventory.into_catalog(export_hash, corrupt);
        let mut objects = self.list_dir(LOG_DIR, String::new());
        while let Some(object) = objects.try_next().await? {
            catalog.add_log_object(&object.name, object.bytes, corrupt);
            self.listed_segments.fetch_add(1, Ordering::Relaxed);
        }
        catalog.merge_runs();
        Ok(catalog)
    }

    /// Lists only the records, which is enough to notice that another history has begun or was retired.
    pub async fn list_records(&self) -> Result<Vec<Record>, Error> {
        let records = self.list_dir(RECORDS_DIR, String::new());
        let records = records.try_filter_map(|object| std::future::ready(Ok(Record::parse(&object.name))));
        records.try_collect().await
    }

    fn find_export_hash(&self, file: &ListedObject) -> Option<u128> {
        let known = self.export.lock();
        known.as_ref().filter(|(known, _)| known == file).map(|(_, hash)| *hash)
    }

    async fn find_export(&self) -> Result<Option<ListedObject>, Error> {
        let files = self.destination.list().await?;
        Ok(files.into_iter().find(|file| file.name == self.name()))
    }

    /// Downloads and hashes the file with the configured name, unless its hash is known.
    pub async fn hash_export(&self) -> Result<(), Error> {
        let Some(file) = self
            .find_export()
            .await?
            .filter(|file| self.find_export_hash(file).is_none())
        else {
            return Ok(());
        };
        let hasher = Hasher::new();
        let chunks = hasher.observe(self.destination.download_raw(self.name()).await?);
        let read = chunks.try_for_each(|_| std::future::ready(Ok(()))).await;
        read.map_err(Error::bucket(format!("read {}", self.destination.describe())))?;
        *self.export.lock() = Some((file, hasher.finish().prefix));
        Ok(())
    }

    /// Copies `backup` to the configured name. `current` is the backup that has that name now, and is preserved if it is
    /// foreign. See [`Destination::copy`] for `wrap`.
    pub async fn export(
        &self,
        backup: &Backup,
        current: Option<Backup>,
        wrap: impl Fn(BodyStream) -> BodyStream,
    ) -> Result<(), Error> {
        let name = self.name();
        if let Some(foreign) = current.filter(|current| current.location == Location::Configured) {
            let preserved = Backup::foreign(Location::Preserved, foreign.hash).file_path(name);
            self.destination.copy(name, &preserved, foreign.bytes, &wrap).await?;
        }
        let path = backup.file_path(name);
        self.destination.copy(&path, name, backup.bytes, &wrap).await?;
        let file = self.find_export().await?.filter(|file| file.bytes == backup.bytes);
        *self.export.lock() = file.map(|file| (file, backup.hash));
        Ok(())
    }

    fn marker_path(&self) -> String {
        format!("{}.archive/repository.json", self.name())
    }

    /// Stores an object with a fixed name, by which a reader that may not list can tell that there is a repository.
    pub async fn put_marker(&self) -> Result<(), Error> {
        self.put_version(&self.marker_path()).await
    }

    /// Returns whether the marker exists. S3 denies access to a missing object if the reader may not list.
    pub async fn has_marker(&self) -> Result<bool, Error> {
        match self.destination.download_raw(&self.marker_path()).await {
            Ok(_) => Ok(true),
            Err(Error::Bucket { status: 403, .. }) => Ok(false),
            Err(error) if error.is_not_found() => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn put_version(&self, path: &str) -> Result<(), Error> {
        let content = format!("{{\"version\":{FORMAT_VERSION}}}\n");
        let upload = ObjectUpload::from_bytes(content.into());
        self.destination.put_raw(path, upload).await.map(drop)
    }

    pub async fn put_record(&self, record: &Record) -> Result<(), Error> {
        self.put_version(&record.path(self.name())).await
    }

    pub async fn remove_record(&self, record: &Record) -> Result<(), Error> {
        self.destination.remove(&record.path(self.name())).await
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
            // Retention removes a leftover claim, and reports it if deletions are denied.
            self.remove_record(&claim).await.ok();
        }
    }

    /// Returns the latest timestamp of a file or of a claim other than `own`, or 0.
    async fn find_latest_stamp(&self, own: Option<Record>) -> Result<u64, Error> {
        let claimed = self
            .list_records()
            .await?
            .into_iter()
            .filter_map(|record| match record {
                Record::Claim { stamp, .. } if Some(record) != own => Some(stamp),
                _ => None,
            });
        let files = self.destination.list().await?;
        let stored = files.iter().filter_map(|file| parse_stamped_name(&file.name));
        let stored = stored.filter(|(_, name)| *name == self.name()).map(|(stamp, _)| stamp);
        Ok(claimed.chain(stored).max().unwrap_or(0))
    }

    /// Stores the manifest of `backup`, whose file is stored and has the hash `digest`.
    pub async fn put_manifest(&self, backup: &Backup, digest: Digest, settings: Settings) -> Result<(), Error> {
        let manifest = Manifest {
            version: FORMAT_VERSION,
            name: backup.manifest_name(),
            file: backup.file_path(self.name()),
            sha256: digest.to_hex(),
            time: format_rfc3339(backup.taken_us),
            release: release_versions(),
            settings,
        };
        let content = serde_json::to_vec_pretty(&manifest).map_err(|error| Error::Invalid(error.to_string()))?;
        let path = backup.manifest_path(self.name());
        self.destination
            .put(&path, ObjectUpload::from_bytes(content.into()))
            .await
            .map(drop)
    }

    /// Returns the settings in the manifest of `backup`, and the SHA-256 of its file.
    pub async fn fetch_manifest(&self, backup: &Backup) -> Result<(Settings, String), Error> {
        let object = backup.manifest_path(self.name());
        let reason = match serde_json::from_slice::<Manifest>(&self.fetch_object(&object).await?) {
            Ok(manifest) if manifest.version > FORMAT_VERSION => "has an unknown format".to_owned(),
            Ok(manifest) if manifest.name == backup.manifest_name() => return Ok((manifest.settings, manifest.sha256)),
            Ok(_) => "belongs to another backup".to_owned(),
            Err(error) => format!("is not a valid manifest: {error}"),
        };
        Err(Error::Corrupt { object, reason })
    }

    async fn fetch_object(&self, path: &str) -> Result<Vec<u8>, Error> {
        let read = async {
            read_to_end(
                self.destination.get(path, &Hasher::new()).await?,
                &format!("read {path}"),
            )
            .await
        };
        read.await.map_err(|error| attribute_corruption(error, path))
    }

    /// Uploads `content` as `segment`, whose hash it sets, and returns the stored size.
    pub async fn put_segment(&self, segment: &mut Segment, content: ArchiveSegment) -> Result<u64, Error> {
        let (bytes, digest) = run_blocking(move || {
            let bytes = content.to_bytes();
            let digest = Hasher::hash(&bytes);
            Ok::<_, std::io::Error>((bytes, digest))
        })
        .await
        .map_err(Error::file("encode a log segment"))?;
        segment.hash = digest.to_id();
        let upload = ObjectUpload::from_bytes(compress(bytes).await?);
        Ok(self.destination.put(&segment.path(self.name()), upload).await?.0)
    }

    pub async fn fetch_segment(&self, segment: Segment) -> Result<ArchiveSegment, Error> {
        let object = segment.path(self.name());
        let compressed = self.fetch_object(&object).await?;
        let decompressed = run_blocking(move || {
            let mut bytes = Vec::new();
            MultiGzDecoder::new(compressed.as_slice()).read_to_end(&mut bytes)?;
            let is_intact = Hasher::hash(&bytes).to_id() == segment.hash;
            Ok(is_intact.then(|| ArchiveSegment::from_bytes(bytes.into())))
        });
        let reason = match decompressed.await {
            Ok(Some(Ok(content)))
                if (content.timeline, content.range()) == (segment.timeline, (segment.first, segment.last)) =>
            {
                return Ok(content);
            }
            Ok(None | Some(Ok(_))) => "does not have the content that its name describes".to_owned(),
            Ok(Some(Err(error))) => format!("cannot be decoded: {error}"),
            Err(error) => format!("could not be decompressed: {error}"),
        };
        Err(Error::Corrupt { object, reason })
    }

    /// Lists the fewest segments that contain the entries of `leg` after entry `after`, in log order.
    pub async fn list_leg(&self, leg: &Leg, after: u64, corrupt: &CorruptObjects) -> Result<Vec<Segment>, Error> {
        let after = after.max(leg.start());
        let span = leg.run.span;
        let mut segments = Vec::<Segment>::new();
        let mut objects = self.list_dir(LOG_DIR, Segment::listing_offset(after + 1));
        while let Some(object) = objects.try_next().await? {
            let is_usable = |it: &Segment| {
                (it.timeline, it.key) == (span.timeline, span.key) && !corrupt.contains(&it.path(self.name()))
            };
            let Some(segment) = Segment::parse(&object.name).filter(is_usable) else {
                continue;
            };
            // A compacted segment sorts after its originals, and replaces them.
            while segments.pop_if(|earlier| earlier.first >= segment.first).is_some() {}
            let reached = segments.last().map_or(after, |earlier| earlier.last);
            if segment.first <= reached + 1 && segment.last > reached {
                segments.push(segment);
                if segment.last >= leg.last {
                    return Ok(segments);
                }
            }
        }
        let missing = segments.last().map_or(after, |segment| segment.last) + 1;
        Err(Error::Corrupt {
            object: format!("the log segment with entry {missing}"),
            reason: MISSING_REASON.to_owned(),
        })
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
                Step::RemoveSegments => {
                    let segments = self.list_dir(LOG_DIR, String::new()).try_filter_map(|object| {
                        std::future::ready(Ok(
                            Segment::parse(&object.name).filter(|it| expired.contains_segment(it))
                        ))
                    });
                    self.remove_segments(segments.boxed()).await?;
                }
            }
        }
        Ok(())
    }
}

/// The [`Error::Corrupt::reason`] for an object that does not exist.
pub(crate) const MISSING_REASON: &str = "is missing";

/// Converts an error from reading the listed object `path` to [`Error::Corrupt`], if the object is at fault. The plan
/// has already checked the ID of its key.
pub(crate) fn attribute_corruption(error: Error, path: &str) -> Error {
    let reason = match error {
        Error::Encryption { reason, .. } => format!("cannot be decrypted: {reason}"),
        _ if error.is_not_found() => MISSING_REASON.to_owned(),
        _ => return error,
    };
    let object = path.to_owned();
    Error::Corrupt { object, reason }
}

/// Compresses `bytes` on Tokio's blocking pool.
pub(crate) async fn compress(bytes: Vec<u8>) -> Result<Bytes, Error> {
    let compressed = run_blocking(move || {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(&bytes)?;
        gzip.finish()
    });
    compressed
        .await
        .map(Bytes::from)
        .map_err(Error::file("compress an object"))
}
