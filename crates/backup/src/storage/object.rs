//! A stored object as every storage backend presents it: its entry in a listing, its metadata, and its content during
//! an upload or a download.

use std::pin::Pin;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use service::BodyStream;
use store::history::Lineage;

use crate::error::{Error, StorageError};

/// Number of objects per listing page. Listings are paginated because a log archive can be very large: by default, it
/// gains an object for every second in which there was a write.
pub(crate) const LIST_PAGE_SIZE: usize = 10_000;

/// The object metadata key that stores [`BackupMetadata::revision`].
pub(crate) const REVISION_METADATA_KEY: &str = "quorlite-revision";

/// An object in a listing. Objects sort by modification time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ListedObject {
    /// When the object was stored, in microseconds since the Unix epoch. The time comes from the bucket's clock or, for
    /// a directory, from the clock of the machine that wrote the file.
    pub modified_us: i64,
    /// The last segment of the object's path, e.g. `db.sqlite` for `backups/db.sqlite`.
    pub name: String,
    /// The stored size.
    pub bytes: u64,
}

impl ListedObject {
    /// Returns when the object was stored.
    pub fn time(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_micros(self.modified_us.max(0).unsigned_abs())
    }
}

/// Metadata that is stored with a backup and used to determine whether the backup is up to date, and whose it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BackupMetadata {
    /// The index of the last log entry in the backup. rqlite stores the same value.
    pub index: u64,
    /// `TAG.TIME.LINEAGE`: the `Destination::revision_tag` that identifies the content, and the [`Stamp`], whose lineage
    /// is in hexadecimal. Empty if Quorlite did not create the backup.
    pub revision: String,
}

/// What a backup descends from.
pub(crate) struct Stamp {
    /// When the backup was taken, in microseconds since the Unix epoch. Unlike the modification time, it survives a copy.
    pub time_us: i64,
    pub lineage: Lineage,
}

impl BackupMetadata {
    pub fn new(index: u64, tag: &str, stamp: &Stamp) -> Self {
        let lineage = Vec::from_iter(stamp.lineage.to_bytes().iter().map(|byte| format!("{byte:02x}")));
        let revision = format!("{tag}.{}.{}", stamp.time_us, lineage.concat());
        Self { index, revision }
    }

    /// Returns the tag that identifies the backup's content.
    pub fn tag(&self) -> &str {
        self.revision.split('.').next().unwrap_or_default()
    }

    /// Returns `None` if the backup has no valid stamp.
    pub fn stamp(&self) -> Option<Stamp> {
        let (time, digits) = self.revision.split_once('.')?.1.split_once('.')?;
        let parse_byte = |start| u8::from_str_radix(digits.get(start..start + 2)?, 16).ok();
        let bytes: Option<Vec<u8>> = (0..digits.len()).step_by(2).map(parse_byte).collect();
        Some(Stamp {
            time_us: time.parse().ok()?,
            lineage: Lineage::from_bytes(&bytes?)?,
        })
    }
}

/// A backup at the destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredBackup {
    pub metadata: BackupMetadata,
    /// When the backup was stored, according to the `ClockSource` of the destination.
    pub time: SystemTime,
}

/// An object to upload.
pub(crate) struct ObjectUpload<'p> {
    /// The backup's metadata, or `None` for an object that is not a standalone backup, such as a log segment.
    pub metadata: Option<BackupMetadata>,
    pub body: BodyStream,
    /// Approximate length of the body in bytes, which determines the part size of a multipart upload.
    pub bytes: u64,
    /// A progress callback, which is called with the number of bytes that were sent or buffered so far.
    pub progress: &'p (dyn Fn(u64) + Send + Sync),
}

impl ObjectUpload<'static> {
    /// Creates an upload of about `bytes` bytes, without metadata or progress reports.
    pub fn from_stream(body: BodyStream, bytes: u64) -> Self {
        Self {
            metadata: None,
            body,
            bytes,
            progress: &|_| {},
        }
    }

    /// Like [`Self::from_stream`], for an object that is in memory.
    pub fn from_bytes(content: Bytes) -> Self {
        let bytes = content.len() as u64;
        Self::from_stream(Box::pin(stream::iter([Ok(content)])), bytes)
    }
}

/// A stream of an object's bytes.
pub(crate) type Download = Pin<Box<dyn Stream<Item = Result<Bytes, StorageError>> + Send>>;

/// Reads a whole download into memory. `what` names the operation in an error.
pub(crate) async fn read_to_end(mut chunks: Download, what: &str) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk.map_err(Error::bucket(what.to_owned()))?);
    }
    Ok(bytes)
}
