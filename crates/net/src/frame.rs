//! Encodes and validates the wire format between nodes: the hello that opens a connection, and the frames that follow.
//!
//! This module performs no I/O. All integers are little-endian. Each side sends one 20-byte hello, in which `oldest`
//! and `newest` are the range of protocol versions that the sender supports.
//!
//! ```text
//!  hello   magic "QRLT" │ oldest u8 │ newest u8 │ channel u8 │ has secret file u8 │ cluster u64 │ crc32c u32
//!  frame   length u32 │ crc32c u32 │ payload
//!  receipt 0xffffffff │ crc32c u32
//! ```
//!
//! A receipt may appear between frames. It reports that more bytes of an incomplete frame have arrived in the opposite
//! direction.
//!
//! Invariants:
//! * A frame's checksum also covers its length, so that a run of zeros does not decode as empty frames.
//! * [`FrameDecoder`] allocates at most twice the bytes received, regardless of the length in the header.

use std::io::{self, IoSlice};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Buf, Bytes, BytesMut};
use tokio::sync::watch;

use crate::channel::{Channel, FRAME_BYTES_MAX};

/// Size of an encoded [`Hello`], the first message on a connection.
pub const HELLO_BYTES: usize = 20;

/// Size of a frame header.
pub const HEADER_BYTES: usize = 8;

/// The newest protocol version that this release supports. To allow rolling upgrades, the preceding version is also
/// supported, unless it predates 0.3.0 (invariant D11).
pub const VERSION_NEWEST: u8 = 7;

/// The protocol version of 0.3.0, with which compatibility starts.
const VERSION_FIRST: u8 = 7;

/// Maximum frame size on the control channel. Votes and heartbeats take a few hundred bytes, and a list of members
/// takes a few thousand.
pub const CONTROL_FRAME_BYTES_MAX: usize = 1024 * 1024;

/// Maximum frame size on the admission channel. Anyone can send such frames on each of the unauthenticated connections,
/// and they do not count toward the memory budget.
pub const ADMISSION_FRAME_BYTES_MAX: usize = 16 * 1024;

const MAGIC: [u8; 4] = *b"QRLT";

/// Buffer space to reserve for a read. Larger reads gain little, and every connection has one such buffer.
const READ_BUFFER_BYTES: usize = 64 * 1024;

/// Minimum spare capacity of the read buffer. Below this size the buffer is grown, because allocating is cheaper than
/// an extra read system call.
const READ_BUFFER_SPARE_BYTES_MIN: usize = 4 * 1024;

/// The reason why a connection failed.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The peer uses a different protocol.
    #[error("peer does not use the Quorlite inter-node protocol: unexpected magic bytes {0:02x?}")]
    BadMagic([u8; 4]),
    /// The hello is corrupt.
    #[error("checksum mismatch in handshake message")]
    HelloChecksum,
    /// The nodes have no protocol version in common.
    #[error(
        "incompatible release: peer supports protocol versions {oldest} to {newest}, but this node supports {} to \
         {}; {}",
        supported_versions().0,
        supported_versions().1,
        choose_upgrade_hint(*newest)
    )]
    VersionMismatch {
        /// The oldest version that the peer supports.
        oldest: u8,
        /// The newest version that the peer supports.
        newest: u8,
    },
    /// The peer belongs to another cluster.
    #[error(
        "peer belongs to cluster {remote:016x}, but this node belongs to cluster {local:016x}; check the addresses \
         of both nodes; to move a node to another cluster, keep its current data directory and start the node with \
         a new one"
    )]
    ClusterMismatch {
        /// The peer's cluster ID.
        remote: u64,
        /// This node's cluster ID.
        local: u64,
    },
    /// The channel requires authentication, but the nodes do not share a secret.
    #[error(
        "the nodes do not share a cluster secret: one of them has not joined the cluster yet, or the file \
         \"secret\" is missing from that node's data directory; a node fetches the secret when it joins, which \
         requires a leader"
    )]
    Unauthenticated,
    /// Both nodes have a `-cluster-secret-file`, but the secrets differ.
    #[error(
        "peer's secret does not match this node's -cluster-secret-file; a byte order mark in either file counts too"
    )]
    SecretMismatch,
    /// The listener has reached its connection limit.
    #[error("too many connections on the inter-node port")]
    TooManyConnections,
    /// Only one of the nodes has a `-cluster-secret-file`.
    #[error("only one of the two nodes has a -cluster-secret-file; configure the same secret on all nodes")]
    MissingSecretFile,
    /// The hello specifies a channel that this release does not know.
    #[error("unknown channel {0} (connection type) in handshake message")]
    UnknownChannel(u8),
    /// A frame exceeds its channel's size limit.
    #[error("inter-node message of {bytes} bytes exceeds the limit of {bytes_max} bytes")]
    TooLong {
        /// The frame's length, from its header or its payload.
        bytes: usize,
        /// The channel's limit.
        bytes_max: usize,
    },
    /// A frame is corrupt.
    #[error("checksum mismatch in an inter-node message of {0} bytes")]
    Checksum(usize),
    /// The connection closed in the middle of a frame.
    #[error("connection closed after {0} bytes of an incomplete frame")]
    Truncated(usize),
    /// The connection closed before the peer sent its hello.
    #[error(
        "connection closed before handshake: the peer is not a Quorlite node, or only one of the two uses TLS (set \
         -node-cert on all nodes or on none)"
    )]
    NoHello,
    /// The peer did not authenticate in time.
    #[error("authentication timed out on an inter-node connection")]
    AuthTimeout,
    /// An unauthenticated connection was closed to free its slot for a newer connection.
    #[error("connection was closed because too many connections are waiting to authenticate")]
    Evicted,
    /// TLS negotiation or certificate verification failed.
    #[error("TLS: {0}")]
    Tls(io::Error),
    /// The socket failed.
    #[error("socket error: {0}")]
    Io(#[from] io::Error),
}

impl From<ConnectionError> for io::Error {
    fn from(connection_error: ConnectionError) -> Self {
        match connection_error {
            ConnectionError::Io(error) => error,
            ConnectionError::Tls(error) => io::Error::new(error.kind(), ConnectionError::Tls(error)),
            ConnectionError::AuthTimeout => io::Error::new(io::ErrorKind::TimedOut, connection_error),
            ConnectionError::TooManyConnections | ConnectionError::Evicted => {
                io::Error::new(io::ErrorKind::ConnectionRefused, connection_error)
            }
            ConnectionError::NoHello => io::Error::new(io::ErrorKind::UnexpectedEof, connection_error),
            ConnectionError::BadMagic(_)
            | ConnectionError::HelloChecksum
            | ConnectionError::VersionMismatch { .. }
            | ConnectionError::ClusterMismatch { .. }
            | ConnectionError::Unauthenticated
            | ConnectionError::SecretMismatch
            | ConnectionError::MissingSecretFile
            | ConnectionError::UnknownChannel(_)
            | ConnectionError::TooLong { .. }
            | ConnectionError::Checksum(_)
            | ConnectionError::Truncated(_) => io::Error::new(io::ErrorKind::InvalidData, connection_error),
        }
    }
}

/// Returns the oldest and newest protocol versions that this process supports.
fn supported_versions() -> (u8, u8) {
    let newest = VERSION_NEWEST;
    #[cfg(debug_assertions)]
    let newest = newest + crate::channel::simulated_release_offset();
    ((newest - 1).max(VERSION_FIRST), newest)
}

/// Returns the remedy for an incompatible peer whose newest protocol version is `peer_newest`.
fn choose_upgrade_hint(peer_newest: u8) -> &'static str {
    if peer_newest < VERSION_FIRST {
        common::OLDER_RELEASE_HINT
    } else {
        "upgrade one release at a time"
    }
}

/// The first message that each side sends on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The oldest protocol version that the sender supports.
    pub oldest: u8,
    /// The newest protocol version that the sender supports.
    pub newest: u8,
    /// The [`Channel`] discriminant. The listener echoes the dialer's value.
    pub channel: u8,
    /// True if the sender has a `-cluster-secret-file`. If authentication fails, this flag determines which error is
    /// reported and whether the admission channel may still be used.
    pub has_secret_file: bool,
    /// The sender's cluster ID, or 0 if it has no cluster.
    pub cluster: u64,
}

impl Hello {
    /// Creates a hello with this release's protocol versions.
    pub fn new(channel: Channel) -> Self {
        let (oldest, newest) = supported_versions();
        Self {
            oldest,
            newest,
            channel: channel as u8,
            has_secret_file: false,
            cluster: 0,
        }
    }

    /// Encodes the hello.
    pub fn encode(self) -> [u8; HELLO_BYTES] {
        let mut bytes = [0; HELLO_BYTES];
        bytes[..4].copy_from_slice(&MAGIC);
        bytes[4] = self.oldest;
        bytes[5] = self.newest;
        bytes[6] = self.channel;
        bytes[7] = u8::from(self.has_secret_file);
        bytes[8..16].copy_from_slice(&self.cluster.to_le_bytes());
        let checksum = crc32c::crc32c(&bytes[..16]);
        bytes[16..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Decodes a hello, validating its magic bytes and checksum.
    pub fn decode(bytes: &[u8; HELLO_BYTES]) -> Result<Self, ConnectionError> {
        let [m0, m1, m2, m3, oldest, newest, channel, has_file, rest @ ..] = *bytes;
        let [i0, i1, i2, i3, i4, i5, i6, i7, c0, c1, c2, c3] = rest;
        if [m0, m1, m2, m3] != MAGIC {
            return Err(ConnectionError::BadMagic([m0, m1, m2, m3]));
        }
        if crc32c::crc32c(&bytes[..16]) != u32::from_le_bytes([c0, c1, c2, c3]) {
            return Err(ConnectionError::HelloChecksum);
        }
        Ok(Self {
            oldest,
            newest,
            channel,
            has_secret_file: has_file != 0,
            cluster: u64::from_le_bytes([i0, i1, i2, i3, i4, i5, i6, i7]),
        })
    }

    /// Returns the newest protocol version that both sides support.
    ///
    /// # Errors
    ///
    /// Returns [`ConnectionError::VersionMismatch`] if there is none.
    pub fn negotiate_version(self) -> Result<u8, ConnectionError> {
        let (our_oldest, our_newest) = supported_versions();
        let newest = self.newest.min(our_newest);
        if newest < self.oldest.max(our_oldest) {
            return Err(ConnectionError::VersionMismatch {
                oldest: self.oldest,
                newest: self.newest,
            });
        }
        Ok(newest)
    }

    /// Returns the connection's channel.
    ///
    /// # Errors
    ///
    /// Returns [`ConnectionError::UnknownChannel`] if this release does not recognize the channel.
    pub fn channel(self) -> Result<Channel, ConnectionError> {
        match self.channel {
            1 => Ok(Channel::Control),
            2 => Ok(Channel::Append),
            3 => Ok(Channel::Bulk),
            4 => Ok(Channel::Service),
            5 => Ok(Channel::Admission),
            other => Err(ConnectionError::UnknownChannel(other)),
        }
    }
}

/// Returns the maximum frame size for `channel`.
pub fn frame_bytes_max(channel: Channel) -> usize {
    match channel {
        Channel::Admission => ADMISSION_FRAME_BYTES_MAX,
        Channel::Control => CONTROL_FRAME_BYTES_MAX,
        Channel::Append | Channel::Bulk | Channel::Service => FRAME_BYTES_MAX,
    }
}

/// Encodes the frame header for `payload`.
///
/// # Errors
///
/// Returns [`ConnectionError::TooLong`] if the payload exceeds `bytes_max`.
pub fn encode_header(payload: &[u8], bytes_max: usize) -> Result<[u8; HEADER_BYTES], ConnectionError> {
    let bytes = payload.len();
    let too_long = ConnectionError::TooLong { bytes, bytes_max };
    if bytes > bytes_max {
        return Err(too_long);
    }
    let Ok(length) = u32::try_from(bytes) else {
        return Err(too_long);
    };
    let length = length.to_le_bytes();
    let mut header = [0; HEADER_BYTES];
    header[..4].copy_from_slice(&length);
    header[4..].copy_from_slice(&compute_checksum(length, payload).to_le_bytes());
    Ok(header)
}

/// Encodes a receipt.
pub fn encode_receipt() -> [u8; HEADER_BYTES] {
    let mut receipt = [0xff; HEADER_BYTES];
    receipt[4..].copy_from_slice(&compute_checksum([0xff; 4], &[]).to_le_bytes());
    receipt
}

/// Interleaves headers and payloads for a vectored write, omitting empty payloads.
pub fn interleave_frames<'a>(headers: &'a [[u8; HEADER_BYTES]], payloads: &'a [Bytes]) -> Vec<IoSlice<'a>> {
    let pairs = headers.iter().zip(payloads);
    pairs
        .flat_map(|(header, payload)| [&header[..], &payload[..]])
        .filter(|part| !part.is_empty())
        .map(IoSlice::new)
        .collect()
}

/// Splits a byte stream into frames.
///
/// A frame never shares its memory with another frame, because a value that is decoded from it, such as a BLOB in a
/// cached log entry, keeps that memory allocated. A small frame is copied, and a large frame takes over the buffer.
#[derive(Debug)]
pub struct FrameDecoder {
    bytes_max: usize,
    buffer: BytesMut,
    has_receipt: bool,
}

impl FrameDecoder {
    /// Creates a decoder for frames of up to `bytes_max` bytes.
    pub fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            buffer: BytesMut::new(),
            has_receipt: false,
        }
    }

    /// Returns the buffer, with spare capacity for the next read.
    pub fn read_buffer(&mut self) -> &mut BytesMut {
        let buffered = self.buffer.len();
        let spare = self.buffer.capacity() - buffered;
        let missing = self
            .next_payload_length()
            .map_or(0, |length| (HEADER_BYTES + length).saturating_sub(buffered));
        if spare < READ_BUFFER_SPARE_BYTES_MIN.max(missing.min(READ_BUFFER_BYTES)) {
            // Grow the buffer to at most twice the size of its content, or by `READ_BUFFER_BYTES` if that is more.
            // Doubling keeps the total cost of copying linear. Because growth is limited by the bytes actually
            // received, a forged length in a frame header cannot force a large allocation.
            self.buffer.reserve(missing.min(buffered).max(READ_BUFFER_BYTES));
        }
        &mut self.buffer
    }

    /// Removes and returns the next frame, or `None` if it is incomplete.
    ///
    /// # Errors
    ///
    /// Returns [`ConnectionError::TooLong`] or [`ConnectionError::Checksum`]. The decoder must not be used after an
    /// error.
    pub fn next_frame(&mut self) -> Result<Option<Bytes>, ConnectionError> {
        while self.buffer.starts_with(&[0xff; 4]) && self.buffer.starts_with(&encode_receipt()) {
            self.buffer.advance(HEADER_BYTES);
            self.has_receipt = true;
        }
        let Some(length) = self.next_payload_length() else {
            return Ok(None);
        };
        if length > self.bytes_max {
            return Err(ConnectionError::TooLong {
                bytes: length,
                bytes_max: self.bytes_max,
            });
        }
        if self.buffer.len() < HEADER_BYTES + length {
            return Ok(None);
        }
        let mut header = [0; HEADER_BYTES];
        self.buffer.copy_to_slice(&mut header);
        let payload = self.take_payload(length);
        let expected = u32::from_le_bytes([header[4], header[5], header[6], header[7]]);
        if compute_checksum([header[0], header[1], header[2], header[3]], &payload) != expected {
            return Err(ConnectionError::Checksum(length));
        }
        Ok(Some(payload))
    }

    fn take_payload(&mut self, length: usize) -> Bytes {
        if length < READ_BUFFER_BYTES {
            let payload = Bytes::copy_from_slice(&self.buffer[..length]);
            self.buffer.advance(length);
            return payload;
        }
        let rest = BytesMut::from(&self.buffer[length..]);
        let mut payload = std::mem::replace(&mut self.buffer, rest);
        payload.truncate(length);
        payload.freeze()
    }

    /// Returns whether [`Self::next_frame`] has skipped a receipt since the last call.
    pub fn take_receipt(&mut self) -> bool {
        std::mem::take(&mut self.has_receipt)
    }

    /// Returns whether a part of a frame has been received.
    pub fn has_incomplete_frame(&self) -> bool {
        !self.buffer.is_empty()
    }

    /// Checks that the stream ended on a frame boundary.
    ///
    /// # Errors
    ///
    /// Returns [`ConnectionError::Truncated`] if part of a frame remains.
    pub fn finish(&self) -> Result<(), ConnectionError> {
        if self.buffer.is_empty() {
            Ok(())
        } else {
            Err(ConnectionError::Truncated(self.buffer.len()))
        }
    }

    fn next_payload_length(&self) -> Option<usize> {
        let bytes = self.buffer.first_chunk::<4>()?;
        // Wait for the complete header before using the length.
        (self.buffer.len() >= HEADER_BYTES).then(|| u32::from_le_bytes(*bytes) as usize)
    }
}

fn compute_checksum(length: [u8; 4], payload: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&length), payload)
}

/// The ID of this node's cluster, or 0 if the node has no cluster. It is sent in the hello that opens each connection.
/// Clones share the value.
///
/// Nodes of different clusters reject each other's connections. This matters when an address is reassigned to a node of
/// another cluster, or when a node starts with the data directory of an abandoned cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterId {
    own: Arc<AtomicU64>,
    last_caller: watch::Sender<u64>,
}

impl ClusterId {
    /// Sets the cluster ID for future handshakes.
    pub fn set(&self, cluster: u64) {
        self.own.store(cluster, Ordering::Relaxed);
    }

    /// Returns the current cluster ID.
    pub fn current(&self) -> u64 {
        self.own.load(Ordering::Relaxed)
    }

    /// Returns a receiver that changes whenever a node of another cluster opens a Raft connection to this node, as it does
    /// only to its own members. The value is the ID of that cluster, which nothing authenticates.
    pub fn watch_callers(&self) -> watch::Receiver<u64> {
        self.last_caller.subscribe()
    }

    /// Notifies the receivers of [`Self::watch_callers`] if `hello` begins such a connection.
    pub(crate) fn record_caller(&self, hello: Hello) {
        let is_raft = matches!(hello.channel(), Ok(Channel::Control | Channel::Append | Channel::Bulk));
        if is_raft && hello.cluster != 0 && hello.cluster != self.current() {
            self.last_caller.send_replace(hello.cluster);
        }
    }

    /// Validates the cluster ID in a peer's hello. A node without a cluster may connect to any node.
    ///
    /// # Errors
    ///
    /// Returns [`ConnectionError::ClusterMismatch`] if the nodes belong to different clusters.
    pub fn check_peer(&self, remote: u64) -> Result<(), ConnectionError> {
        let local = self.current();
        if remote == 0 || local == 0 || remote == local {
            return Ok(());
        }
        Err(ConnectionError::ClusterMismatch { remote, local })
    }
}
