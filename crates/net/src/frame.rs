//! Encodes and checks the bytes between nodes: the hello that opens a connection, and the frames that follow.
//!
//! Works in memory only. The bytes are also drawn in `docs/internals/formats.md`, section "Frames".
//!
//! ```text
//!  hello   magic "QRLT" │ oldest u8 │ newest u8 │ channel u8 │ guarded u8 │ cluster u64 │ crc32c u32      20 bytes, once each way
//!  frame   length u32 │ crc32c u32 │ payload                                               little-endian throughout
//! ```
//!
//! Invariants:
//! * The checksum of a frame covers its length too, so that a run of zeros is not a run of empty frames.
//! * [`Splitter`] allocates at most twice the bytes received, whatever length they claim.

use std::io::{self, IoSlice};

use bytes::{Bytes, BytesMut};

use crate::{Channel, FRAME_BYTES_MAX};

/// Bytes of a hello.
pub const HELLO_BYTES: usize = 20;

/// Bytes before the payload of a frame.
pub const HEADER_BYTES: usize = 8;

/// The newest version of this protocol that this release speaks. It speaks the one before it too, if that was released (D11).
pub const VERSION_NEWEST: u8 = 2;

/// The oldest version that was ever released.
const VERSION_FIRST: u8 = 2;

/// The largest frame on the control and admission channels: votes and heartbeats are a few hundred bytes, a membership
/// some thousand.
pub const CONTROL_BYTES_MAX: usize = 1024 * 1024;

const MAGIC: [u8; 4] = *b"QRLT";

/// Free bytes in the buffer for each read. Larger reads save little; every connection holds one such buffer.
const READ_BYTES: usize = 64 * 1024;

/// With fewer free bytes than this, a new buffer is cheaper than another read.
const ROOM_BYTES_MIN: usize = 4 * 1024;

/// The reason why a connection was broken.
#[derive(Debug, thiserror::Error)]
pub enum Broken {
    /// The other side does not speak this protocol.
    #[error("no hello: the first bytes are {0:02x?}")]
    Magic([u8; 4]),
    /// The hello fails its checksum.
    #[error("hello fails its checksum")]
    Hello,
    /// No version in common.
    #[error(
        "its release is too far from this node's: it speaks versions {oldest} to {newest} of the protocol between nodes, this \
         node {} to {}; upgrade one release at a time",
        spoken().0,
        spoken().1
    )]
    Version {
        /// The peer's oldest.
        oldest: u8,
        /// The peer's newest.
        newest: u8,
    },
    /// The peer belongs to another cluster.
    #[error(
        "the peer belongs to cluster {theirs:016x}, and this node to {ours:016x}: look at the addresses of both; a node that \
         is to change its cluster starts with another data directory, and keeps this one"
    )]
    Cluster {
        /// The peer's.
        theirs: u64,
        /// This node's.
        ours: u64,
    },
    /// The two nodes share no secret, and the channel demands one.
    #[error(
        "the two nodes do not share the secret of a cluster: one of them has not joined yet, or has lost the file \"secret\" of \
         its data directory; started with -join, it gets the secret from the others"
    )]
    Stranger,
    /// The peer does not know the secret in `-cluster-secret-file`.
    #[error("the peer does not know the secret in this node's -cluster-secret-file")]
    Secret,
    /// All places for connections are taken.
    #[error("too many connections")]
    Full,
    /// Only one side has a `-cluster-secret-file`, and demands a secret that the other does not have.
    #[error("only one of the two nodes has a -cluster-secret-file: give all nodes of the cluster the same")]
    Unguarded,
    /// The hello names a channel that this release does not know.
    #[error("unknown channel {0}")]
    Channel(u8),
    /// A frame is longer than its channel allows.
    #[error("frame of {bytes} bytes, where {bytes_max} are the limit")]
    TooLong {
        /// The frame's length, as claimed or as given.
        bytes: usize,
        /// The channel's limit.
        bytes_max: usize,
    },
    /// A frame fails its checksum.
    #[error("frame of {0} bytes fails its checksum")]
    Checksum(usize),
    /// The connection ended within a frame.
    #[error("connection ended within a frame, after {0} of its bytes")]
    Truncated(usize),
    /// The connection ended before the other side's hello.
    #[error(
        "closed without a hello: no node of this kind is there, or only one of the two uses TLS (-node-cert on all nodes, or \
         on none)"
    )]
    Silent,
    /// The peer proved no secret in time.
    #[error("no proof of a secret in time")]
    Slow,
    /// The peer had proved no secret when another connection needed its place.
    #[error("no proof of a secret, and its place was needed")]
    Crowded,
    /// The two sides did not agree on TLS, or do not trust each other.
    #[error("TLS: {0}")]
    Tls(io::Error),
    /// The socket failed.
    #[error("socket: {0}")]
    Io(#[from] io::Error),
}

impl From<Broken> for io::Error {
    fn from(broken: Broken) -> Self {
        match broken {
            Broken::Io(error) => error,
            Broken::Tls(error) => io::Error::new(error.kind(), Broken::Tls(error)),
            Broken::Slow => io::Error::new(io::ErrorKind::TimedOut, broken),
            Broken::Full | Broken::Crowded => io::Error::new(io::ErrorKind::ConnectionRefused, broken),
            Broken::Silent => io::Error::new(io::ErrorKind::UnexpectedEof, broken),
            Broken::Magic(_)
            | Broken::Hello
            | Broken::Version { .. }
            | Broken::Cluster { .. }
            | Broken::Stranger
            | Broken::Secret
            | Broken::Unguarded
            | Broken::Channel(_)
            | Broken::TooLong { .. }
            | Broken::Checksum(_)
            | Broken::Truncated(_) => io::Error::new(io::ErrorKind::InvalidData, broken),
        }
    }
}

/// Returns the oldest and the newest version that this process speaks.
fn spoken() -> (u8, u8) {
    let newest = VERSION_NEWEST;
    #[cfg(debug_assertions)]
    let newest = newest + crate::releases_ahead();
    ((newest - 1).max(VERSION_FIRST), newest)
}

/// The first message on a connection, in both directions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The oldest version of the protocol that the sender speaks.
    pub oldest: u8,
    /// The newest one.
    pub newest: u8,
    /// The purpose of the connection, as [`Channel`] numbers it; the listener repeats it.
    pub channel: u8,
    /// The sender has a `-cluster-secret-file`. The proofs follow the hellos.
    pub is_guarded: bool,
    /// The sender's cluster; 0 while it is in none.
    pub cluster: u64,
}

impl Hello {
    /// Creates the hello of this release.
    pub fn new(channel: Channel) -> Self {
        let (oldest, newest) = spoken();
        Self {
            oldest,
            newest,
            channel: channel as u8,
            is_guarded: false,
            cluster: 0,
        }
    }

    /// Returns the hello as bytes.
    pub fn encode(self) -> [u8; HELLO_BYTES] {
        let mut bytes = [0; HELLO_BYTES];
        bytes[..4].copy_from_slice(&MAGIC);
        bytes[4] = self.oldest;
        bytes[5] = self.newest;
        bytes[6] = self.channel;
        bytes[7] = u8::from(self.is_guarded);
        bytes[8..16].copy_from_slice(&self.cluster.to_le_bytes());
        let checksum = crc32c::crc32c(&bytes[..16]);
        bytes[16..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Decodes a hello.
    ///
    /// # Errors
    ///
    /// [`Broken::Magic`], [`Broken::Hello`].
    pub fn decode(bytes: &[u8; HELLO_BYTES]) -> Result<Self, Broken> {
        let [m0, m1, m2, m3, oldest, newest, channel, guarded, rest @ ..] = *bytes;
        let [i0, i1, i2, i3, i4, i5, i6, i7, c0, c1, c2, c3] = rest;
        if [m0, m1, m2, m3] != MAGIC {
            return Err(Broken::Magic([m0, m1, m2, m3]));
        }
        if crc32c::crc32c(&bytes[..16]) != u32::from_le_bytes([c0, c1, c2, c3]) {
            return Err(Broken::Hello);
        }
        Ok(Self {
            oldest,
            newest,
            channel,
            is_guarded: guarded != 0,
            cluster: u64::from_le_bytes([i0, i1, i2, i3, i4, i5, i6, i7]),
        })
    }

    /// Returns the newest version that both sides speak.
    ///
    /// # Errors
    ///
    /// [`Broken::Version`] when there is none.
    pub fn version(self) -> Result<u8, Broken> {
        let (our_oldest, our_newest) = spoken();
        let newest = self.newest.min(our_newest);
        if newest < self.oldest.max(our_oldest) {
            return Err(Broken::Version {
                oldest: self.oldest,
                newest: self.newest,
            });
        }
        Ok(newest)
    }

    /// Returns the channel that the connection is for.
    ///
    /// # Errors
    ///
    /// [`Broken::Channel`] when this release does not know it.
    pub fn channel(self) -> Result<Channel, Broken> {
        match self.channel {
            1 => Ok(Channel::Control),
            2 => Ok(Channel::Append),
            3 => Ok(Channel::Bulk),
            4 => Ok(Channel::Service),
            5 => Ok(Channel::Admission),
            other => Err(Broken::Channel(other)),
        }
    }
}

/// Returns the size of the largest frame that a channel carries.
pub fn frame_bytes_max(channel: Channel) -> usize {
    match channel {
        Channel::Control | Channel::Admission => CONTROL_BYTES_MAX,
        Channel::Append | Channel::Bulk | Channel::Service => FRAME_BYTES_MAX,
    }
}

/// Encodes the header that precedes `payload`.
///
/// # Errors
///
/// [`Broken::TooLong`].
pub fn header(payload: &[u8], bytes_max: usize) -> Result<[u8; HEADER_BYTES], Broken> {
    let bytes = payload.len();
    let too_long = Broken::TooLong { bytes, bytes_max };
    if bytes > bytes_max {
        return Err(too_long);
    }
    let Ok(length) = u32::try_from(bytes) else {
        return Err(too_long);
    };
    let length = length.to_le_bytes();
    let mut header = [0; HEADER_BYTES];
    header[..4].copy_from_slice(&length);
    header[4..].copy_from_slice(&checksum(length, payload).to_le_bytes());
    Ok(header)
}

/// Returns headers and payloads in the order in which they are written, without empty payloads.
pub fn slices<'a>(headers: &'a [[u8; HEADER_BYTES]], payloads: &'a [Bytes]) -> Vec<IoSlice<'a>> {
    let pairs = headers.iter().zip(payloads);
    pairs
        .flat_map(|(header, payload)| [&header[..], &payload[..]])
        .filter(|part| !part.is_empty())
        .map(IoSlice::new)
        .collect()
}

/// Splits a stream of bytes into frames, without copying them.
#[derive(Debug)]
pub struct Splitter {
    bytes_max: usize,
    buffer: BytesMut,
}

impl Splitter {
    /// Creates a splitter for frames of up to `bytes_max` bytes.
    pub fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            buffer: BytesMut::new(),
        }
    }

    /// Returns the buffer, with room for the next read.
    pub fn room(&mut self) -> &mut BytesMut {
        let held = self.buffer.len();
        let spare = self.buffer.capacity() - held;
        let missing = self
            .length()
            .map_or(0, |length| (HEADER_BYTES + length).saturating_sub(held));
        if spare < ROOM_BYTES_MIN.max(missing.min(READ_BYTES)) {
            // The buffer of a long frame doubles: copying stays linear, and a false length gains nothing.
            self.buffer.reserve(missing.min(held).max(READ_BYTES));
        }
        &mut self.buffer
    }

    /// Removes the next frame from the buffer, if it is complete.
    ///
    /// # Errors
    ///
    /// [`Broken::TooLong`], [`Broken::Checksum`]; the splitter must not be used afterwards.
    pub fn split(&mut self) -> Result<Option<Bytes>, Broken> {
        let Some(length) = self.length() else {
            return Ok(None);
        };
        if length > self.bytes_max {
            return Err(Broken::TooLong {
                bytes: length,
                bytes_max: self.bytes_max,
            });
        }
        if self.buffer.len() < HEADER_BYTES + length {
            return Ok(None);
        }
        let header = self.buffer.split_to(HEADER_BYTES);
        let payload = self.buffer.split_to(length).freeze();
        let expected = u32::from_le_bytes([header[4], header[5], header[6], header[7]]);
        if checksum([header[0], header[1], header[2], header[3]], &payload) != expected {
            return Err(Broken::Checksum(length));
        }
        Ok(Some(payload))
    }

    /// Checks that the stream may end here.
    ///
    /// # Errors
    ///
    /// [`Broken::Truncated`].
    pub fn finish(&self) -> Result<(), Broken> {
        if self.buffer.is_empty() {
            Ok(())
        } else {
            Err(Broken::Truncated(self.buffer.len()))
        }
    }

    fn length(&self) -> Option<usize> {
        let bytes = self.buffer.first_chunk::<4>()?;
        // All of a header is needed before its length means anything.
        (self.buffer.len() >= HEADER_BYTES).then(|| u32::from_le_bytes(*bytes) as usize)
    }
}

fn checksum(length: [u8; 4], payload: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&length), payload)
}
