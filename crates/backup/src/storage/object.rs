//! A stored object as every storage backend presents it: its entry in a listing, its content and its hash.

use std::io;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use ring::digest::{self, SHA256};

/// The content of an object during an upload or a download.
pub(crate) type Chunks<'c> = BoxStream<'c, io::Result<Bytes>>;

/// The objects of a directory, in name order.
pub(super) type Objects<'s> = BoxStream<'s, io::Result<ListedObject>>;

/// Some objects of a listing, and the token of the next page, if there is one.
pub(super) type Page = (Vec<ListedObject>, Option<String>);

/// An object in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedObject {
    /// The last segment of the object's path, e.g. `db.sqlite` for `backups/db.sqlite`.
    pub name: String,
    /// The stored size.
    pub bytes: u64,
    /// Changes whenever the object is replaced, like an ETag. It only serves to notice that a cached hash is stale.
    pub version: String,
}

/// Returns the content of an object that is in memory.
pub(crate) fn single_chunk(content: impl Into<Bytes>) -> Chunks<'static> {
    stream::iter([Ok(content.into())]).boxed()
}

/// Returns the objects of all pages, starting at the token `first`. Only one page is in memory at a time.
pub(super) fn paginate<'s, F>(first: String, fetch: impl Fn(String) -> F + Send + 's) -> Objects<'s>
where
    F: Future<Output = io::Result<Page>> + Send + 's,
{
    let pages = stream::try_unfold(Some(first), move |token| {
        let page = token.map(&fetch);
        async move {
            let Some(page) = page else { return io::Result::Ok(None) };
            let (objects, next) = page.await?;
            Ok(Some((stream::iter(objects).map(Ok), next)))
        }
    });
    pages.try_flatten().boxed()
}

/// A SHA-256 hash.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Digest(pub digest::Digest);

impl Digest {
    pub fn of(bytes: &[u8]) -> Self {
        Self(digest::digest(&SHA256, bytes))
    }

    pub fn to_hex(self) -> String {
        hex::encode(self.0)
    }

    /// Returns the first 128 bits, which object names contain.
    pub fn to_prefix(self) -> u128 {
        u128::from_be_bytes(std::array::from_fn(|at| self.0.as_ref()[at]))
    }

    /// Returns the first 64 bits, as an identifier.
    pub fn to_id(self) -> u64 {
        (self.to_prefix() >> 64) as u64
    }
}
