//! Tests the on-disk format against `fixtures/v1`. The fixture must stay readable, and the current code must produce
//! identical bytes.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use proptest::prelude::*;
use protocol::Position;

use super::{TestLog, at, expect_ok, ignore_result, make_record};
use crate::codec::{self, ChecksumSeed, DecodedFrame, FrameBody, HeadFrame, LogFrame, LogMetadata, SegmentHeader};
use crate::testing::MemDisk;

fn fixture_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/v1")
}

/// Builds a two-segment log that contains every kind of frame.
fn build_example_log() -> TestLog {
    let mut rig = TestLog::new();
    rig.log
        .append((0..10).map(|index| make_record(1, index, 40)).collect(), expect_ok())
        .expect("appended");
    rig.log
        .save_vote(Bytes::from_static(b"term 2 for node 7"), expect_ok())
        .expect("saved");
    rig.flush_all();
    rig.log.truncate_after(Some(at(1, 7)), expect_ok());
    rig.log
        .append(vec![make_record(2, 8, 1000)], expect_ok())
        .expect("appended");
    rig.log.save_committed(Some(at(1, 6)));
    rig.flush_all();
    rig.log.purge(at(1, 3), expect_ok());
    for index in 9..15 {
        rig.log
            .append(vec![make_record(2, index, 2000)], ignore_result())
            .expect("appended");
        rig.flush_all();
    }
    rig
}

#[test]
fn frozen_format_of_the_log() {
    let disk = build_example_log().disk;
    if fixtures::should_write(&fixture_dir()) {
        std::fs::create_dir_all(fixture_dir()).expect("created");
        for (name, _) in disk.files() {
            std::fs::write(fixture_dir().join(&name), disk.file_content(&name)).expect("written");
        }
    }
    for (name, _) in disk.files() {
        let expected = std::fs::read(fixture_dir().join(&name)).expect("the fixture has it");
        assert!(expected == disk.file_content(&name), "{name} differs");
    }
    assert_fixture_is_readable();
}

fn assert_fixture_is_readable() {
    let disk = MemDisk::new();
    for entry in std::fs::read_dir(fixture_dir()).expect("could not read the fixture directory") {
        let entry = entry.expect("a file");
        disk.put_file(
            entry.file_name().to_str().expect("a name"),
            std::fs::read(entry.path()).expect("readable"),
        );
    }
    let rig = TestLog::open(disk).expect("opens");
    let state = rig.log.status();
    assert_eq!(
        (state.purged, state.last, state.committed),
        (Some(at(1, 3)), Some(at(2, 14)), Some(at(1, 6)))
    );
    assert_eq!(state.vote.as_deref(), Some(&b"term 2 for node 7"[..]));
    assert_eq!(state.segments, 2);
    let mut expected: Vec<_> = (4..8).map(|index| make_record(1, index, 40)).collect();
    expected.push(make_record(2, 8, 1000));
    expected.extend((9..15).map(|index| make_record(2, index, 2000)));
    assert_eq!(rig.log.read(0..100, usize::MAX).expect("whole"), expected);
}

fn any_position() -> impl Strategy<Value = Position> {
    (any::<u64>(), any::<u64>()).prop_map(|(term, index)| at(term, index))
}

fn checksum_seed(generation: u64) -> ChecksumSeed {
    SegmentHeader {
        generation,
        salt: 99,
        bytes: 0,
    }
    .seed()
}

proptest! {
    #[test]
    fn frame_round_trips_only_with_its_own_seed_and_offset(
        kind in 0..6u8,
        first in any_position(),
        second in prop::option::of(any_position()),
        payload in prop::collection::vec(any::<u8>(), 0..200),
        generation in any::<u64>(),
        offset in any::<u32>(),
        flushed in any::<u64>(),
    ) {
        let body = || match kind {
            0 => FrameBody::Entry { position: first, bytes: &payload },
            1 => FrameBody::Vote(&payload),
            2 => FrameBody::Committed(second),
            3 => FrameBody::Truncate(second),
            4 => FrameBody::Purge { through: first, empties: flushed % 2 == 0 },
            _ => FrameBody::Head(HeadFrame {
                start: flushed,
                previous: generation,
                log_metadata: LogMetadata { purged: second, last: Some(first), committed: None, vote: Some(payload.clone().into()) },
            }),
        };
        let mut bytes = Vec::new();
        body().encode(&mut bytes, checksum_seed(generation), offset, flushed);
        prop_assert_eq!(bytes.len() as u64, codec::frame_bytes(body().payload_bytes()));
        let expected = DecodedFrame::Valid(LogFrame { flushed, body: body() });
        prop_assert_eq!(codec::decode(&bytes, checksum_seed(generation), offset), expected);
        prop_assert_eq!(codec::decode(&bytes, checksum_seed(generation.wrapping_add(1)), offset), DecodedFrame::Invalid);
        prop_assert_eq!(codec::decode(&bytes, checksum_seed(generation), offset.wrapping_add(8)), DecodedFrame::Invalid);
        let unpadded = codec::FRAME_HEADER_BYTES + body().payload_bytes();
        prop_assert_eq!(codec::decode(&bytes[..unpadded - 1], checksum_seed(generation), offset), DecodedFrame::Invalid);
    }

    #[test]
    fn decoding_arbitrary_bytes_does_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..300), offset in any::<u32>()) {
        let _ = codec::decode(&bytes, checksum_seed(1), offset);
        if bytes.len() >= 64 {
            let _ = SegmentHeader::decode(&bytes);
        }
    }
}
