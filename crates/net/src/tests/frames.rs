//! Tests the encoding of frames and hellos, without sockets.

use bytes::{BufMut, Bytes};
use proptest::prelude::*;

use crate::channel::Channel;
use crate::frame::{self, CONTROL_FRAME_BYTES_MAX, ConnectionError, FrameDecoder, HEADER_BYTES, Hello, VERSION_NEWEST};

fn encode_frames(payloads: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for payload in payloads {
        bytes.extend_from_slice(&frame::encode_header(payload, CONTROL_FRAME_BYTES_MAX).unwrap());
        bytes.extend_from_slice(payload);
    }
    bytes
}

/// Decodes `bytes` in reads whose sizes cycle through `read_sizes`. Returns the frames before the first error, and that
/// error if there is one.
fn decode_frames(bytes: &[u8], read_sizes: &[usize]) -> (Vec<Bytes>, Result<(), ConnectionError>) {
    let mut decoder = FrameDecoder::new(CONTROL_FRAME_BYTES_MAX);
    let mut frames = Vec::new();
    let mut rest = bytes;
    let mut read_sizes = read_sizes.iter().cycle();
    while !rest.is_empty() {
        let step = rest.len().min(*read_sizes.next().unwrap());
        decoder.read_buffer().put_slice(&rest[..step]);
        rest = &rest[step..];
        loop {
            match decoder.next_frame() {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => break,
                Err(error) => return (frames, Err(error)),
            }
        }
    }
    (frames, decoder.finish())
}

fn arbitrary_payloads() -> impl Strategy<Value = Vec<Vec<u8>>> {
    prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 0..12)
}

proptest! {
    #[test]
    fn frames_decode_identically_for_any_read_sizes(payloads in arbitrary_payloads(), steps in prop::collection::vec(1_usize..700, 1..8)) {
        let (frames, end) = decode_frames(&encode_frames(&payloads), &steps);
        prop_assert!(end.is_ok());
        prop_assert_eq!(frames, payloads);
    }

    #[test]
    fn truncated_stream_yields_complete_frames_then_error(payloads in arbitrary_payloads(), cut in any::<prop::sample::Index>()) {
        let bytes = encode_frames(&payloads);
        let cut = cut.index(bytes.len() + 1);
        let (frames, end) = decode_frames(&bytes[..cut], &[97]);
        prop_assert_eq!(&frames[..], &payloads[..frames.len()]);
        let whole: usize = frames.iter().map(|frame| HEADER_BYTES + frame.len()).sum();
        prop_assert_eq!(end.is_ok(), whole == cut);
    }

    #[test]
    fn bit_flip_in_frame_is_detected(
        payloads in arbitrary_payloads().prop_filter("needs a frame", |payloads| !payloads.is_empty()),
        offset in any::<prop::sample::Index>(),
        bit in 0_u8..8,
    ) {
        let mut bytes = encode_frames(&payloads);
        let offset = offset.index(bytes.len());
        bytes[offset] ^= 1 << bit;
        let (frames, end) = decode_frames(&bytes, &[1024]);
        prop_assert!(end.is_err());
        prop_assert_eq!(&frames[..], &payloads[..frames.len()]);
    }

    #[test]
    fn garbage_never_yields_a_frame(bytes in prop::collection::vec(any::<u8>(), 0..2000)) {
        let (frames, end) = decode_frames(&bytes, &[13, 500]);
        prop_assert!(frames.is_empty());
        prop_assert_eq!(end.is_ok(), bytes.is_empty());
    }

    #[test]
    fn corrupt_hello_is_rejected(offset in 0_usize..20, bit in 0_u8..8) {
        let mut bytes = Hello::new(Channel::Bulk).encode();
        bytes[offset] ^= 1 << bit;
        prop_assert!(Hello::decode(&bytes).is_err());
    }
}

#[test]
fn channel_round_trips_through_hello() {
    for channel in [Channel::Control, Channel::Append, Channel::Bulk, Channel::Service] {
        let hello = Hello::decode(&Hello::new(channel).encode()).unwrap();
        assert_eq!(hello.channel().unwrap(), channel);
        assert_eq!(hello.negotiate_version().unwrap(), VERSION_NEWEST);
    }
}

#[test]
fn newest_common_version_is_negotiated() {
    let hello = |oldest, newest| Hello {
        has_secret_file: false,
        oldest,
        newest,
        channel: 1,
        cluster: 0,
    };
    assert_eq!(
        hello(0, VERSION_NEWEST + 3).negotiate_version().unwrap(),
        VERSION_NEWEST
    );
    assert!(
        hello(VERSION_NEWEST + 1, VERSION_NEWEST + 3)
            .negotiate_version()
            .is_err()
    );
    assert!(hello(0, 0).negotiate_version().is_err());
    let error = hello(6, 6).negotiate_version().unwrap_err().to_string();
    assert!(error.ends_with(common::OLDER_RELEASE_HINT), "{error}");
}

#[test]
fn run_of_zeros_does_not_decode_as_empty_frames() {
    let (frames, end) = decode_frames(&[0; 64], &[64]);
    assert!(frames.is_empty());
    assert!(matches!(end, Err(ConnectionError::Checksum(0))));
}

#[test]
fn oversized_frame_is_rejected_by_both_sides() {
    assert!(matches!(
        frame::encode_header(&[0; 11], 10),
        Err(ConnectionError::TooLong { bytes: 11, .. })
    ));
    let mut decoder = FrameDecoder::new(10);
    decoder
        .read_buffer()
        .put_slice(&frame::encode_header(&[0; 11], 11).unwrap());
    assert!(matches!(
        decoder.next_frame(),
        Err(ConnectionError::TooLong { bytes: 11, .. })
    ));
}

#[test]
fn forged_length_does_not_cause_large_allocation() {
    let mut decoder = FrameDecoder::new(frame::frame_bytes_max(Channel::Append));
    let mut header = [0; HEADER_BYTES];
    header[..4].copy_from_slice(&(100_u32 << 20).to_le_bytes());
    decoder.read_buffer().put_slice(&header);
    assert!(decoder.next_frame().unwrap().is_none());
    assert!(decoder.read_buffer().capacity() <= 256 * 1024);
    decoder.read_buffer().put_slice(&[7; 50_000]);
    assert!(decoder.next_frame().unwrap().is_none());
    assert!(decoder.read_buffer().capacity() <= 512 * 1024);
}

#[test]
fn frozen_format_of_hellos_and_frames() {
    let mut encodings = Vec::new();
    for channel in 0..=u8::MAX {
        let hello = Hello {
            oldest: 7,
            newest: 9,
            channel,
            has_secret_file: true,
            cluster: 0x0102_0304_0506_0708,
        };
        if let Ok(known) = hello.channel() {
            assert_eq!(known as u8, channel);
            assert_eq!(Hello::decode(&hello.encode()).unwrap(), hello);
            encodings.push((format!("{known:?}: {hello:?}"), hello.encode().to_vec()));
        }
    }
    let current = Hello::new(crate::channel::Channel::Control);
    for version in current.oldest..=current.newest {
        encodings.push((format!("protocol version {version} is supported"), vec![version]));
    }
    let header = frame::encode_header(b"payload", 100).unwrap();
    encodings.push(("the header of a frame with `payload`".to_owned(), header.to_vec()));
    encodings.push(("a receipt".to_owned(), frame::encode_receipt().to_vec()));
    fixtures::check_encodings("frames", encodings);
}

#[test]
fn frames_do_not_share_their_memory() {
    let payloads = [16, 70_000, 16, 16].map(|bytes| vec![7; bytes]);
    let (frames, end) = decode_frames(&encode_frames(&payloads), &[usize::MAX]);
    assert!(end.is_ok());
    assert_eq!(frames, payloads);
    assert!(frames.iter().all(Bytes::is_unique));
}
