//! Encodes and decodes the on-disk format of the log.
//!
//! A segment is a 4,096-byte header followed by frames, which are aligned to 8 bytes. The first frame is always a
//! [`FrameBody::Head`]. All integers are little-endian. This module performs no I/O.
//!
//! Invariants:
//! * A frame's checksum is seeded with its segment's generation and salt. The same bytes have different CRCs under
//!   different seeds, so stale frames in a recycled file never validate.
//! * A frame contains its own file offset, so a misplaced frame never validates either.

use bytes::Bytes;
use protocol::Position;

/// The magic number at the start of each segment.
pub(crate) const SEGMENT_MAGIC: [u8; 8] = *b"QLITELOG";
/// The current format version.
pub(crate) const FORMAT_VERSION: u32 = 1;
/// Size of a segment header. The header occupies a whole page, so that writing a frame never rewrites the header.
pub(crate) const SEGMENT_HEADER_BYTES: u64 = 4096;
/// Minimum segment size: enough for the header, the largest [`FrameBody::Head`] and some records.
pub(crate) const SEGMENT_BYTES_MIN: u64 = 16 * 1024;
/// Maximum configurable segment size. File offsets must fit in a `u32`, and creating a segment should take at most
/// about a second.
pub(crate) const SEGMENT_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Size of the header that precedes each frame's payload.
pub(crate) const FRAME_HEADER_BYTES: usize = 40;
pub(crate) const FRAME_ALIGNMENT_BYTES: usize = 8;

/// Maximum record size, which is enough for a 64 MiB request plus its encoding overhead. Larger records would delay an
/// fsync for too long.
pub const RECORD_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Maximum size of an encoded Raft vote. The limit is small because each segment starts with a copy of the vote.
pub const VOTE_BYTES_MAX: usize = 1024;

/// Size of a [`FrameBody::Head`] payload, excluding the vote.
const HEAD_FIXED_BYTES: usize = 72;

// Bits in the flags byte of a frame header.
const HAS_POSITION: u8 = 1;
const PURGE_EMPTIES_LOG: u8 = 2;

// Bits in the flags byte of a head frame's payload. Each bit is set if the corresponding optional field is present.
const HEAD_HAS_PURGED: u8 = 1;
const HEAD_HAS_LAST: u8 = 2;
const HEAD_HAS_COMMITTED: u8 = 4;
const HEAD_HAS_VOTE: u8 = 8;

/// The header of a segment file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentHeader {
    /// The segment's sequence number, which increases with each segment and is never reused. It also appears in the
    /// file name.
    pub generation: u64,
    /// The value of [`crate::options::LogOptions::salt`] when the segment was created.
    pub salt: u64,
    /// File size in bytes.
    pub bytes: u64,
}

/// Why a segment header is invalid.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum HeaderError {
    Magic([u8; 8]),
    Version(u32),
    Checksum,
}

/// The initial CRC value for all frames in a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ChecksumSeed(u32);

/// A decoded frame.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LogFrame<'a> {
    /// The stream offset up to which the log was durable when this frame was written. A stream offset counts frame
    /// bytes across all segments. Recovery uses this value to distinguish corruption from a torn tail (an incomplete
    /// write at the end of the log).
    pub flushed: u64,
    pub body: FrameBody<'a>,
}

/// The content of a frame.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FrameBody<'a> {
    /// The first frame of a segment, with the state of the log at that point.
    Head(HeadFrame),
    /// A log record.
    Entry { position: Position, bytes: &'a [u8] },
    /// The Raft vote.
    Vote(&'a [u8]),
    /// The position of the last record that is known to be committed.
    Committed(Option<Position>),
    /// Removes all records after this position, or all records if it is `None`.
    Truncate(Option<Position>),
    /// Removes all records up to and including `through`. If `empties` is true, also removes all later records.
    Purge { through: Position, empties: bool },
}

/// The payload of a segment's first frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HeadFrame {
    /// The stream offset of this frame, i.e. the number of frame bytes in all earlier segments. The previous segment
    /// ends at this offset.
    pub start: u64,
    /// The generation of the previous segment, or 0 if there is none.
    pub previous: u64,
    /// The log metadata at the start of this segment.
    pub log_metadata: LogMetadata,
}

/// The result of decoding a frame at some offset.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DecodedFrame<'a> {
    Valid(LogFrame<'a>),
    /// No valid frame: the bytes are zeros, stale data from an earlier generation, or corrupt.
    Invalid,
    /// A frame with a valid checksum, but a kind or layout from a newer release. The value is the frame's kind byte.
    Unknown(u8),
}

impl SegmentHeader {
    pub fn seed(&self) -> ChecksumSeed {
        ChecksumSeed(low_u32(self.generation) ^ low_u32(self.salt) ^ low_u32(self.salt >> 32))
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(SEGMENT_HEADER_BYTES as usize);
        bytes.extend_from_slice(&SEGMENT_MAGIC);
        bytes.extend_from_slice(&FORMAT_VERSION.to_le_bytes());
        bytes.extend_from_slice(&[0; 4]);
        bytes.extend_from_slice(&self.generation.to_le_bytes());
        bytes.extend_from_slice(&self.salt.to_le_bytes());
        bytes.extend_from_slice(&self.bytes.to_le_bytes());
        let checksum = crc32c::crc32c(&bytes);
        bytes.extend_from_slice(&checksum.to_le_bytes());
        bytes.resize(SEGMENT_HEADER_BYTES as usize, 0);
        bytes
    }

    /// Decodes a segment header. `bytes` must contain at least the first 44 bytes of the file.
    pub fn decode(bytes: &[u8]) -> Result<SegmentHeader, HeaderError> {
        let magic = array_at(bytes, 0);
        if magic != SEGMENT_MAGIC {
            return Err(HeaderError::Magic(magic));
        }
        // Check the version first, because a newer version may compute the checksum differently.
        let version = u32_at(bytes, 8);
        if version != FORMAT_VERSION {
            return Err(HeaderError::Version(version));
        }
        if u32_at(bytes, 40) != crc32c::crc32c(&bytes[..40]) {
            return Err(HeaderError::Checksum);
        }
        Ok(SegmentHeader {
            generation: u64_at(bytes, 16),
            salt: u64_at(bytes, 24),
            bytes: u64_at(bytes, 32),
        })
    }
}

/// Returns the on-disk size of a frame with `payload` bytes, including its header and padding.
pub(crate) fn frame_bytes(payload: usize) -> u64 {
    (FRAME_HEADER_BYTES + payload).next_multiple_of(FRAME_ALIGNMENT_BYTES) as u64
}

impl FrameBody<'_> {
    /// Returns the length of the payload in bytes.
    pub fn payload_bytes(&self) -> usize {
        match self {
            FrameBody::Head(head) => HEAD_FIXED_BYTES + head.log_metadata.vote.as_ref().map_or(0, Bytes::len),
            FrameBody::Entry { bytes, .. } | FrameBody::Vote(bytes) => bytes.len(),
            FrameBody::Committed(_) | FrameBody::Truncate(_) | FrameBody::Purge { .. } => 0,
        }
    }

    /// Appends the encoded frame to `buffer`. `offset` is the file offset where the frame will be written.
    pub fn encode(&self, buffer: &mut Vec<u8>, seed: ChecksumSeed, offset: u32, flushed: u64) {
        let (kind, flags, position) = match self {
            FrameBody::Head(_) => (1, 0, None),
            FrameBody::Entry { position, .. } => (2, 0, Some(*position)),
            FrameBody::Vote(_) => (3, 0, None),
            FrameBody::Committed(position) => (4, 0, *position),
            FrameBody::Truncate(position) => (5, 0, *position),
            FrameBody::Purge { through, empties } => (6, if *empties { PURGE_EMPTIES_LOG } else { 0 }, Some(*through)),
        };
        let flags = flags | if position.is_some() { HAS_POSITION } else { 0 };
        let start = buffer.len();
        // Leave a placeholder for the checksum, which covers the rest of the frame except for the padding.
        buffer.extend_from_slice(&[0; 4]);
        buffer.extend_from_slice(&low_u32(self.payload_bytes() as u64).to_le_bytes());
        buffer.extend_from_slice(&[kind, flags, 0, 0]);
        buffer.extend_from_slice(&offset.to_le_bytes());
        buffer.extend_from_slice(&flushed.to_le_bytes());
        append_position(buffer, position);
        match self {
            FrameBody::Head(head) => head.encode(buffer),
            FrameBody::Entry { bytes, .. } | FrameBody::Vote(bytes) => buffer.extend_from_slice(bytes),
            FrameBody::Committed(_) | FrameBody::Truncate(_) | FrameBody::Purge { .. } => {}
        }
        let checksum = crc32c::crc32c_append(seed.0, &buffer[start + 4..]);
        buffer[start..start + 4].copy_from_slice(&checksum.to_le_bytes());
        buffer.resize(
            start + (buffer.len() - start).next_multiple_of(FRAME_ALIGNMENT_BYTES),
            0,
        );
    }
}

/// Returns the payload length if `header` is a plausible frame header for the file offset `offset`. This function does
/// not verify the checksum, which makes it cheap enough to call at every offset of a segment.
pub(crate) fn peek_payload_length(header: &[u8], offset: u32) -> Option<usize> {
    if u32_at(header, 12) != offset || header[10..12] != [0; 2] {
        return None;
    }
    let length = u32_at(header, 4) as usize;
    (length <= RECORD_BYTES_MAX).then_some(length)
}

/// Decodes the frame at the start of `bytes`, which were read from the file offset `offset`. Trailing bytes are
/// ignored.
pub(crate) fn decode(bytes: &[u8], seed: ChecksumSeed, offset: u32) -> DecodedFrame<'_> {
    if bytes.len() < FRAME_HEADER_BYTES {
        return DecodedFrame::Invalid;
    }
    let Some(length) = peek_payload_length(bytes, offset) else {
        return DecodedFrame::Invalid;
    };
    let Some(covered) = bytes.get(4..FRAME_HEADER_BYTES + length) else {
        return DecodedFrame::Invalid;
    };
    if u32_at(bytes, 0) != crc32c::crc32c_append(seed.0, covered) {
        return DecodedFrame::Invalid;
    }
    let payload = &bytes[FRAME_HEADER_BYTES..FRAME_HEADER_BYTES + length];
    let kind = bytes[8];
    let flags = bytes[9];
    let stored_position = (flags & HAS_POSITION != 0).then(|| position_at(bytes, 24));
    let body = match kind {
        1 => HeadFrame::decode(payload).map(FrameBody::Head),
        2 => stored_position.map(|position| FrameBody::Entry {
            position,
            bytes: payload,
        }),
        3 => Some(FrameBody::Vote(payload)),
        4 => Some(FrameBody::Committed(stored_position)),
        5 => Some(FrameBody::Truncate(stored_position)),
        6 => stored_position.map(|through| FrameBody::Purge {
            through,
            empties: flags & PURGE_EMPTIES_LOG != 0,
        }),
        _ => None,
    };
    match body {
        Some(body) => DecodedFrame::Valid(LogFrame {
            flushed: u64_at(bytes, 16),
            body,
        }),
        None => DecodedFrame::Unknown(kind),
    }
}

impl HeadFrame {
    fn encode(&self, buffer: &mut Vec<u8>) {
        let LogMetadata {
            purged,
            last,
            committed,
            vote,
        } = &self.log_metadata;
        let mut flags = 0;
        for (present, flag) in [
            (purged.is_some(), HEAD_HAS_PURGED),
            (last.is_some(), HEAD_HAS_LAST),
            (committed.is_some(), HEAD_HAS_COMMITTED),
            (vote.is_some(), HEAD_HAS_VOTE),
        ] {
            flags |= if present { flag } else { 0 };
        }
        buffer.extend_from_slice(&self.start.to_le_bytes());
        buffer.extend_from_slice(&self.previous.to_le_bytes());
        for position in [purged, last, committed] {
            append_position(buffer, *position);
        }
        buffer.extend_from_slice(&[flags, 0, 0, 0, 0, 0, 0, 0]);
        buffer.extend_from_slice(vote.as_deref().unwrap_or_default());
    }

    fn decode(payload: &[u8]) -> Option<HeadFrame> {
        let vote = payload.get(HEAD_FIXED_BYTES..)?;
        let flags = payload[64];
        let position = |offset, flag| (flags & flag != 0).then(|| position_at(payload, offset));
        let log_metadata = LogMetadata {
            purged: position(16, HEAD_HAS_PURGED),
            last: position(32, HEAD_HAS_LAST),
            committed: position(48, HEAD_HAS_COMMITTED),
            vote: (flags & HEAD_HAS_VOTE != 0).then(|| Bytes::copy_from_slice(vote)),
        };
        Some(HeadFrame {
            start: u64_at(payload, 0),
            previous: u64_at(payload, 8),
            log_metadata,
        })
    }
}

impl<'a> From<&'a LogRecord> for FrameBody<'a> {
    fn from(record: &'a LogRecord) -> FrameBody<'a> {
        FrameBody::Entry {
            position: record.position,
            bytes: &record.bytes,
        }
    }
}

/// Returns the low 32 bits. This is lossless for payload lengths, which [`RECORD_BYTES_MAX`] limits.
fn low_u32(number: u64) -> u32 {
    (number & u64::from(u32::MAX)) as u32
}

fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    u32::from_le_bytes(array_at(bytes, offset))
}

fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    u64::from_le_bytes(array_at(bytes, offset))
}

/// Appends a position, or zeros for `None`.
fn append_position(buffer: &mut Vec<u8>, position: Option<Position>) {
    let Position { term, index } = position.unwrap_or_default();
    buffer.extend_from_slice(&term.to_le_bytes());
    buffer.extend_from_slice(&index.to_le_bytes());
}

fn position_at(bytes: &[u8], offset: usize) -> Position {
    Position {
        term: u64_at(bytes, offset),
        index: u64_at(bytes, offset + 8),
    }
}

/// Copies the `N` bytes at `offset`. Panics if `bytes` is too short, so callers check the length first.
fn array_at<const N: usize>(bytes: &[u8], offset: usize) -> [u8; N] {
    let mut array = [0; N];
    array.copy_from_slice(&bytes[offset..offset + N]);
    array
}

/// A log entry: a position and an opaque payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogRecord {
    /// Position in the log.
    pub position: Position,
    /// The payload, at most [`RECORD_BYTES_MAX`] bytes.
    pub bytes: Bytes,
}

/// All log state other than the records. Each segment begins with a copy of this state, so that older segments can be
/// deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LogMetadata {
    /// The position of the last purged record. The log starts after this position.
    pub purged: Option<Position>,
    /// The position of the last record, or `purged` if the log is empty.
    pub last: Option<Position>,
    /// The last saved committed position.
    pub committed: Option<Position>,
    /// The last saved vote.
    pub vote: Option<Bytes>,
}
