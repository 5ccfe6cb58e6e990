//! Reads the frames of a file of row changes piece by piece, so that a long one takes no more memory than a short one.
//!
//! A frame is the length of an encoded [`ChangeGroup`], the group, and the lower half of its XXH3 hash. Both numbers have four bytes,
//! the lowest first.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use bytes::Buf;
use command::changes::ChangeGroup;
use xxhash_rust::xxh3::Xxh3;

/// Bytes that are read from the file at a time.
const READ_BYTES: u64 = 32 * 1024;

/// Bytes of a frame without its group.
const FRAME_BYTES: usize = 8;

/// The frames in a range of a file. As a [`Buf`] it has the bytes of the range that were not read yet.
pub(super) struct Frames {
    file: File,
    /// The places in the file of the bytes behind `buffer`.
    unread: Range<u64>,
    buffer: Vec<u8>,
    /// Bytes of `buffer` that were consumed.
    used: usize,
    /// The hash of the bytes that were consumed since the current group began.
    hash: Xxh3,
    /// The first failure of a read, which a [`Buf`] cannot return. Arbitrary bytes stand for those that were not read.
    failure: Option<io::Error>,
}

/// The bytes of the group in a frame.
pub(super) type GroupBytes<'f> = bytes::buf::Take<&'f mut Frames>;

impl Frames {
    /// Creates a reader of the frames in `range`, which begins with one.
    pub(super) fn new(file: File, range: Range<u64>) -> Self {
        Self {
            file,
            unread: range,
            buffer: Vec::new(),
            used: 0,
            hash: Xxh3::new(),
            failure: None,
        }
    }

    /// Returns the place in the file of the next frame.
    pub(super) fn place(&self) -> u64 {
        self.unread.start - (self.buffer.len() - self.used) as u64
    }

    /// Reads through `end` from now on, since the file has grown.
    pub(super) fn extend_to(&mut self, end: u64) {
        self.unread.end = self.unread.end.max(end);
    }

    /// Passes the next group to `decode`, which need not consume all of it, and returns the result. Returns `None` if there is no
    /// further frame, or if it is damaged or incomplete; no frame behind it can be read then.
    ///
    /// # Errors
    ///
    /// A failure to read the file. No further frame can be read.
    pub(super) fn read<T>(&mut self, decode: impl FnOnce(&mut GroupBytes<'_>) -> T) -> io::Result<Option<T>> {
        let decoded = self.read_frame(decode);
        self.failure.take().map_or(Ok(decoded), Err)
    }

    /// Returns the next group without its tables and changes, and whether it has changes or is a reset. See [`Self::read`].
    pub(super) fn read_head(&mut self) -> io::Result<Option<(ChangeGroup, bool)>> {
        let head = self.read(|bytes| {
            let group = ChangeGroup::decode_head(bytes).ok()?;
            let has_content = group.is_reset || bytes.has_remaining();
            Some((group, has_content))
        });
        Ok(head?.flatten())
    }

    fn read_frame<T>(&mut self, decode: impl FnOnce(&mut GroupBytes<'_>) -> T) -> Option<T> {
        let length_max = self.remaining().checked_sub(FRAME_BYTES)?;
        self.fill();
        let length = Some(self.get_u32_le() as usize).filter(|length| *length <= length_max)?;
        self.hash.reset();
        let mut bytes = Buf::take(&mut *self, length);
        let decoded = decode(&mut bytes);
        bytes.advance(bytes.remaining());
        let hash = self.hash.digest() as u32;
        (self.get_u32_le() == hash).then_some(decoded)
    }

    /// Reads the next piece if the buffer is consumed.
    fn fill(&mut self) {
        if self.used < self.buffer.len() {
            return;
        }
        let length = READ_BYTES.min(self.unread.end.saturating_sub(self.unread.start));
        self.buffer.resize(length as usize, 0);
        if let Err(error) = self.file.read_exact_at(&mut self.buffer, self.unread.start) {
            self.failure.get_or_insert(error);
        }
        self.unread.start += length;
        self.used = 0;
    }
}

impl Buf for Frames {
    fn remaining(&self) -> usize {
        usize::try_from(self.unread.end.saturating_sub(self.place())).unwrap_or(usize::MAX)
    }

    fn chunk(&self) -> &[u8] {
        &self.buffer[self.used..]
    }

    fn advance(&mut self, mut count: usize) {
        assert!(count <= self.remaining(), "a frame ends within its file");
        while count > 0 {
            let piece = &self.buffer[self.used..];
            let piece = &piece[..count.min(piece.len())];
            self.hash.update(piece);
            self.used += piece.len();
            count -= piece.len();
            self.fill();
        }
    }
}
