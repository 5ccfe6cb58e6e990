//! Fuzzes the protocol between nodes: handshakes, frames and messages.
//!
//! ```text
//!  first byte: index into [`DECODERS`]      rest: the decoder's input
//! ```
//!
//! Each message is decoded into the server's types and encoded again. A second round trip must produce the same bytes.

use bytes::{BufMut, Bytes};
use cluster::message::{PeerRequest, PeerResponse};
use net::frame::{self, FrameDecoder, HEADER_BYTES, HELLO_BYTES, Hello};
use net::{Channel, ConnectionError};
use prost::Message;
use protocol::entry::Command;
use store::{MessageKind, reencode};

use crate::meter::{Meter, with_memory_limit};

/// The maximum frame size that the frame decoder accepts in this fuzz target.
const FRAME_BYTES_MAX: usize = 1024;

type Decoder = fn(&[u8], &dyn Meter);

/// The decoders, indexed by the first input byte. An index that is out of range selects the last decoder. Do not
/// reorder the list, because the saved corpus depends on these indexes.
pub const DECODERS: [Decoder; 16] = [
    check_handshake,
    check_frame_stream,
    check_corrupt_frame_stream,
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::StreamHeader, bytes)
        })
    },
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::ControlRequest, bytes)
        })
    },
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::ControlResponse, bytes)
        })
    },
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::AppendMessage, bytes)
        })
    },
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::StreamResponse, bytes)
        })
    },
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::BulkFrame, bytes)
        })
    },
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::InstallResponse, bytes)
        })
    },
    |bytes, meter| check_round_trip(bytes, meter, |bytes| reencode_raft_message(MessageKind::Entry, bytes)),
    |bytes, meter| check_round_trip(bytes, meter, |bytes| reencode_raft_message(MessageKind::Vote, bytes)),
    |bytes, meter| {
        check_round_trip(bytes, meter, |bytes| {
            reencode_raft_message(MessageKind::Membership, bytes)
        })
    },
    |bytes, meter| check_round_trip(bytes, meter, |bytes| encode_message(PeerRequest::decode(bytes).ok()?)),
    |bytes, meter| check_round_trip(bytes, meter, |bytes| encode_message(PeerResponse::decode(bytes).ok()?)),
    |bytes, meter| check_round_trip(bytes, meter, reencode_stored_records),
];

/// Passes `data` to the decoder that its first byte selects.
pub fn run(data: &[u8], meter: &dyn Meter) {
    if let Some((selector, bytes)) = data.split_first() {
        let selector = usize::from(*selector).min(DECODERS.len() - 1);
        DECODERS[selector](bytes, meter);
    }
}

fn check_handshake(bytes: &[u8], _: &dyn Meter) {
    let Some(bytes) = bytes.first_chunk::<HELLO_BYTES>() else {
        return;
    };
    if let Ok(hello) = Hello::decode(bytes) {
        let again = Hello::decode(&hello.encode());
        assert!(matches!(again, Ok(again) if again == hello));
        if let Ok(version) = hello.negotiate_version() {
            assert!((hello.oldest..=hello.newest).contains(&version));
        }
        assert!(hello.channel().is_ok_and(|channel| channel as u8 == hello.channel) || hello.channel().is_err());
    }
}

/// Splits arbitrary bytes into frames, and checks that re-encoding the frames reproduces the input, apart from its
/// receipts. The first byte determines how many bytes are fed to the frame decoder at a time.
fn check_frame_stream(bytes: &[u8], meter: &dyn Meter) {
    let Some((step, bytes)) = bytes.split_first() else {
        return;
    };
    let (frames, result) = with_memory_limit(meter, bytes.len(), || decode_frames(bytes, usize::from(*step)));
    let mut rest = skip_receipts(bytes);
    for frame in frames {
        let Some(after_frame) = rest.strip_prefix(encode_frames(&[frame]).as_slice()) else {
            panic!("received a frame that was never sent");
        };
        rest = skip_receipts(after_frame);
    }
    assert!(result.is_err() || rest.is_empty(), "truncated frame was not detected");
}

fn skip_receipts(mut bytes: &[u8]) -> &[u8] {
    while let Some(rest) = bytes.strip_prefix(&frame::encode_receipt()) {
        bytes = rest;
    }
    bytes
}

/// Builds a valid frame stream from `bytes`, flips at most one bit in it, and checks that the decoder delivers only the
/// frames before the corrupt frame.
fn check_corrupt_frame_stream(bytes: &[u8], meter: &dyn Meter) {
    let [step, low, high, payloads @ ..] = bytes else {
        return;
    };
    let mut frames = Vec::new();
    let mut rest = payloads;
    while let Some((length, tail)) = rest.split_first() {
        let (payload, tail) = tail.split_at(tail.len().min(usize::from(*length)));
        frames.push(Bytes::copy_from_slice(payload));
        rest = tail;
    }
    let mut sent = encode_frames(&frames);
    let bit = usize::from(u16::from_le_bytes([*low, *high]));
    let offset = (bit / 8 < sent.len()).then_some(bit / 8);
    if let Some(offset) = offset {
        sent[offset] ^= 1 << (bit % 8);
    }
    let (received, result) = with_memory_limit(meter, sent.len(), || decode_frames(&sent, usize::from(*step)));
    assert!(frames.starts_with(&received), "received frames that were never sent");
    match offset {
        None => assert!(result.is_ok() && received.len() == frames.len(), "{result:?}"),
        Some(offset) => {
            let received_bytes: usize = received.iter().map(|frame| HEADER_BYTES + frame.len()).sum();
            assert!(
                result.is_err() && received_bytes <= offset,
                "flipped bit was not detected"
            );
        }
    }
}

fn encode_frames(payloads: &[Bytes]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for payload in payloads {
        match frame::encode_header(payload, FRAME_BYTES_MAX) {
            Ok(header) => bytes.extend_from_slice(&header),
            Err(error) => panic!("could not encode a frame of {} bytes: {error}", payload.len()),
        }
        bytes.extend_from_slice(payload);
    }
    bytes
}

/// Feeds `bytes` to a frame decoder in chunks of `step + 1` bytes. Returns the frames that were decoded before the
/// first error, together with that error, if any.
fn decode_frames(bytes: &[u8], step: usize) -> (Vec<Bytes>, Result<(), ConnectionError>) {
    let mut decoder = FrameDecoder::new(FRAME_BYTES_MAX);
    let mut frames = Vec::new();
    for chunk in bytes.chunks(step + 1) {
        let buffer = decoder.read_buffer();
        assert!(buffer.capacity() - buffer.len() >= chunk.len());
        buffer.put_slice(chunk);
        loop {
            match decoder.next_frame() {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => break,
                Err(error) => return (frames, Err(error)),
            }
        }
    }
    let result = decoder.finish();
    (frames, result)
}

/// Checks that re-encoding a message is stable, i.e. a second round trip produces the same bytes as the first.
/// `reencode_message` decodes a message and encodes it again, or returns `None` if the message is invalid.
fn check_round_trip(bytes: &[u8], meter: &dyn Meter, reencode_message: impl Fn(Bytes) -> Option<Bytes>) {
    let bytes = Bytes::copy_from_slice(bytes);
    let Some(written) = with_memory_limit(meter, bytes.len(), || reencode_message(bytes.clone())) else {
        return;
    };
    let again = reencode_message(written.clone());
    assert_eq!(
        again.as_ref(),
        Some(&written),
        "second round trip of {bytes:?} produced different bytes"
    );
}

fn reencode_raft_message(kind: MessageKind, bytes: Bytes) -> Option<Bytes> {
    reencode(kind, bytes).ok()
}

/// Decodes `bytes` as each of the two records that a write stores on disk. If `bytes` is a valid Raft log command, this
/// function checks the command's round trip itself. If `bytes` is a valid `WriteReply`, which is stored for retries, it
/// returns the re-encoded reply for the caller to check.
fn reencode_stored_records(bytes: Bytes) -> Option<Bytes> {
    if let Ok(command) = Command::from_bytes(bytes.clone()) {
        let written = command.to_bytes();
        let again = Command::from_bytes(written.clone());
        assert_eq!(again.map(|command| command.to_bytes()).ok(), Some(written));
    }
    encode_message(protocol::request::WriteReply::decode(bytes).ok()?)
}

fn encode_message(message: impl Message) -> Option<Bytes> {
    Some(message.encode_to_vec().into())
}

/// Returns the handshake that opens `channel`, for use as a seed input for the fuzzer.
pub fn encode_handshake(channel: Channel) -> [u8; HELLO_BYTES] {
    Hello::new(channel).encode()
}
