//! Reads the frames of a change log segment in fixed-size chunks, so that memory use does not depend on the frame size.
//!
//! A frame consists of the length of an encoded [`ChangeGroup`], the group itself, and the low 32 bits of the group's
//! XXH3 hash. The length and the hash are 32-bit little-endian integers.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Buf;
use protocol::changes::ChangeGroup;
use xxhash_rust::xxh3::Xxh3;

/// Size of each read from the file.
const READ_BYTES: u64 = 32 * 1024;

/// Combined size of a frame's length and hash fields.
const FRAME_OVERHEAD_BYTES: usize = 8;

/// Reads frames from a byte range of a file. Its [`Buf`] implementation exposes the unconsumed part of that range.
pub(super) struct FrameReader {
    pub(super) file: Arc<File>,
    /// The file offsets that have not been read into `buffer` yet.
    unread: Range<u64>,
    buffer: Vec<u8>,
    /// Number of bytes consumed from `buffer`.
    consumed: usize,
    /// Hash of the bytes consumed since the start of the current group.
    hash: Xxh3,
    /// The first read error, deferred because [`Buf`] cannot return errors. The buffer's contents are arbitrary after
    /// an error.
    failure: Option<io::Error>,
}

/// The encoded group within a frame.
pub(super) type GroupBytes<'f> = bytes::buf::Take<&'f mut FrameReader>;

impl FrameReader {
    /// Creates a reader for `range`, which must start at a frame boundary.
    pub(super) fn new(file: impl Into<Arc<File>>, range: Range<u64>) -> Self {
        Self {
            file: file.into(),
            unread: range,
            buffer: Vec::new(),
            consumed: 0,
            hash: Xxh3::new(),
            failure: None,
        }
    }

    /// Passes a range within a frame to `decode`. The frame's hash must have been verified by [`Self::read`].
    pub(super) fn read_again<T>(
        file: &Arc<File>,
        range: Range<u64>,
        decode: impl FnOnce(&mut Self) -> T,
    ) -> io::Result<T> {
        let mut reader = Self::new(Arc::clone(file), range);
        reader.fill_buffer();
        let decoded = decode(&mut reader);
        reader.failure.map_or(Ok(decoded), Err)
    }

    /// Returns the file offset of the next unconsumed byte. Between calls of [`Self::read`], a frame starts there.
    pub(super) fn offset(&self) -> u64 {
        self.unread.start - (self.buffer.len() - self.consumed) as u64
    }

    /// Extends the range to `end` after the file has grown.
    pub(super) fn extend_to(&mut self, end: u64) {
        self.unread.end = self.unread.end.max(end);
    }

    /// Passes the next group to `decode` and returns the result. `decode` does not have to consume the whole group.
    ///
    /// Returns `None` at the end of the range, or if the frame is corrupt or incomplete. No further frames can be read
    /// after a corrupt or incomplete frame.
    ///
    /// # Errors
    ///
    /// If the file cannot be read. No further frames can be read after an error.
    pub(super) fn read<T>(&mut self, decode: impl FnOnce(&mut GroupBytes<'_>) -> T) -> io::Result<Option<T>> {
        let decoded = self.read_frame(decode);
        self.failure.take().map_or(Ok(decoded), Err)
    }

    /// Like [`Self::read`], but decodes only the group's header fields, without tables or changes. Also returns whether
    /// the group has content, i.e. it contains changes or is a reset marker.
    pub(super) fn read_group_header(&mut self) -> io::Result<Option<(ChangeGroup, bool)>> {
        let head = self.read(|bytes| {
            let group = ChangeGroup::decode_header(bytes).ok()?;
            let has_content = group.is_reset || bytes.has_remaining();
            Some((group, has_content))
        });
        Ok(head?.flatten())
    }

    fn read_frame<T>(&mut self, decode: impl FnOnce(&mut GroupBytes<'_>) -> T) -> Option<T> {
        let length_max = self.remaining().checked_sub(FRAME_OVERHEAD_BYTES)?;
        self.fill_buffer();
        let length = Some(self.get_u32_le() as usize).filter(|length| *length <= length_max)?;
        self.hash.reset();
        let mut bytes = Buf::take(&mut *self, length);
        let decoded = decode(&mut bytes);
        // The hash covers the whole group, so consume whatever `decode` left. The result is discarded if the hash does
        // not match.
        bytes.advance(bytes.remaining());
        let hash = self.hash.digest() as u32;
        (self.get_u32_le() == hash).then_some(decoded)
    }

    /// Reads the next chunk if the buffer has been consumed.
    fn fill_buffer(&mut self) {
        if self.consumed < self.buffer.len() {
            return;
        }
        let length = READ_BYTES.min(self.unread.end.saturating_sub(self.unread.start));
        self.buffer.resize(length as usize, 0);
        if let Err(error) = self.file.read_exact_at(&mut self.buffer, self.unread.start) {
            self.failure.get_or_insert(error);
        }
        self.unread.start += length;
        self.consumed = 0;
    }
}

impl Buf for FrameReader {
    fn remaining(&self) -> usize {
        usize::try_from(self.unread.end.saturating_sub(self.offset())).unwrap_or(usize::MAX)
    }

    fn chunk(&self) -> &[u8] {
        &self.buffer[self.consumed..]
    }

    fn advance(&mut self, mut count: usize) {
        assert!(
            count <= self.remaining(),
            "a frame decoder should not advance past the end of the change log segment"
        );
        while count > 0 {
            let chunk = &self.buffer[self.consumed..];
            let chunk = &chunk[..count.min(chunk.len())];
            self.hash.update(chunk);
            self.consumed += chunk.len();
            count -= chunk.len();
            self.fill_buffer();
        }
    }
}
