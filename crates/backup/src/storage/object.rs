//! A stored object as every storage backend presents it: its entry in a listing, and its content during an upload or a
//! download.

use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use ring::digest::{Context, SHA256};
use service::BodyStream;

use crate::error::{Error, StorageError};

/// Number of objects per listing page of a bucket, which is what one request returns.
pub(crate) const LIST_PAGE_SIZE: usize = 1000;

/// An object in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedObject {
    /// The last segment of the object's path, e.g. `db.sqlite` for `backups/db.sqlite`.
    pub name: String,
    /// The stored size.
    pub bytes: u64,
    /// The modification time, which only serves to notice that a cached hash is out of date.
    pub modified_us: i64,
}

/// Some objects of a directory, in name order.
pub(crate) struct Page {
    pub objects: Vec<ListedObject>,
    pub is_last: bool,
}

/// Computes the SHA-256 of the streams that pass through it.
#[derive(Clone)]
pub(crate) struct Hasher(Arc<Mutex<Context>>);

impl Hasher {
    pub fn new() -> Self {
        Self(Arc::new(Mutex::new(Context::new(&SHA256))))
    }

    /// Returns the hash of `bytes`.
    pub fn hash(bytes: &[u8]) -> Digest {
        let hasher = Self::new();
        hasher.0.lock().update(bytes);
        hasher.finish()
    }

    pub fn observe<E: 'static>(&self, chunks: Chunks<E>) -> Chunks<E> {
        let hasher = self.clone();
        Box::pin(chunks.inspect_ok(move |chunk| hasher.0.lock().update(chunk)))
    }

    pub fn finish(&self) -> Digest {
        let digest = self.0.lock().clone().finish();
        let to_number = |bytes: &[u8]| bytes.iter().fold(0, |number, byte| (number << 8) | u128::from(*byte));
        let (high, low) = digest.as_ref().split_at(16);
        Digest {
            prefix: to_number(high),
            rest: to_number(low),
        }
    }
}

/// A SHA-256 hash.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Digest {
    /// The first 128 bits, which object names contain.
    pub prefix: u128,
    rest: u128,
}

impl Digest {
    pub fn to_hex(self) -> String {
        format!("{:032x}{:032x}", self.prefix, self.rest)
    }

    /// Returns the first 64 bits, as an identifier.
    pub fn to_id(self) -> u64 {
        (self.prefix >> 64) as u64
    }
}

/// An object to upload.
pub(crate) struct ObjectUpload<'p> {
    pub body: BodyStream,
    /// Approximate length of the body in bytes, which determines the part size of a multipart upload.
    pub bytes: u64,
    /// A progress callback, which is called with the number of bytes that were sent or buffered so far.
    pub progress: &'p (dyn Fn(u64) + Send + Sync),
}

impl ObjectUpload<'static> {
    /// Creates an upload of an object that is in memory, without progress reports.
    pub fn from_bytes(content: Bytes) -> Self {
        Self {
            bytes: content.len() as u64,
            body: Box::pin(stream::iter([Ok(content)])),
            progress: &|_| {},
        }
    }
}

type Chunks<E> = Pin<Box<dyn Stream<Item = Result<Bytes, E>> + Send>>;

/// A stream of an object's bytes.
pub(crate) type Download = Chunks<StorageError>;

/// Reads a whole download into memory. `what` names the operation in an error.
pub(crate) async fn read_to_end(mut chunks: Download, what: &str) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk.map_err(Error::bucket(what.to_owned()))?);
    }
    Ok(bytes)
}
