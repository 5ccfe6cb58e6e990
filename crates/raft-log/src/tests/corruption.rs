//! Tests that recovery distinguishes corruption from a torn tail. Corruption is reported with its file and offset,
//! whereas a torn tail is permanently discarded.

use std::sync::Arc;

use proptest::prelude::*;

use super::{Completions, TestLog, at, expect_ok, ignore_result, make_record, test_options};
use crate::codec::{FRAME_HEADER_BYTES, FrameBody, SEGMENT_HEADER_BYTES, SegmentHeader, frame_bytes};
use crate::error::Error;
use crate::testing::MemDisk;
use crate::{LogDisk, open};

/// A payload size that results in a 240-byte frame.
const PAYLOAD_BYTES: usize = 200;

/// Returns the frame offset of the `nth` record in the first segment, assuming that every payload is [`PAYLOAD_BYTES`]
/// bytes long.
fn frame_offset(nth: u64) -> u64 {
    let head = frame_bytes(72);
    SEGMENT_HEADER_BYTES + head + nth * frame_bytes(PAYLOAD_BYTES)
}

fn first_segment_name(disk: &MemDisk) -> String {
    disk.files()
        .into_iter()
        .map(|(name, _)| name)
        .find(|name| name.ends_with(".seg"))
        .expect("there is a segment")
}

/// Returns a disk with a closed log of `count` records, each written in its own batch.
fn disk_with_records(count: u64) -> MemDisk {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, count, PAYLOAD_BYTES);
    rig.disk.restart();
    rig.disk
}

fn expect_open_error(disk: &MemDisk) -> Error {
    let before: Vec<Vec<u8>> = disk.files().iter().map(|(name, _)| disk.file_content(name)).collect();
    let error = TestLog::open(disk.clone()).err().expect("the log does not open");
    let after: Vec<Vec<u8>> = disk.files().iter().map(|(name, _)| disk.file_content(name)).collect();
    assert_eq!(before, after, "a failed open must not modify the log");
    error
}

fn corruption_location(disk: &MemDisk) -> (String, u64) {
    match expect_open_error(disk) {
        Error::Corrupt { file, offset, .. } => (file, offset),
        other => panic!("expected corruption, got {other}"),
    }
}

#[test]
fn bit_flip_in_durable_record_is_reported_with_file_and_offset() {
    let disk = disk_with_records(10);
    let name = first_segment_name(&disk);
    let from = usize::try_from(frame_offset(4)).expect("small");
    for byte in from..from + FRAME_HEADER_BYTES + PAYLOAD_BYTES {
        disk.flip_bit(&name, byte, 3);
        assert_eq!(
            corruption_location(&disk),
            (name.clone(), frame_offset(4)),
            "byte {byte}"
        );
        disk.flip_bit(&name, byte, 3);
    }
    assert_eq!(
        TestLog::open(disk)
            .expect("the log should be intact again")
            .read_indexes()
            .len(),
        10
    );
}

#[test]
fn corruption_error_includes_recovery_hint() {
    let disk = disk_with_records(10);
    let name = first_segment_name(&disk);
    disk.flip_bit(&name, usize::try_from(frame_offset(4)).expect("small") + 100, 0);
    let text = expect_open_error(&disk).to_string();
    assert!(
        text.starts_with(&format!("{name} is corrupt at offset {}:", frame_offset(4))),
        "{text}"
    );
    assert!(text.contains("to a safe place and rejoin the node"), "{text}");
}

#[test]
fn invalid_last_record_is_discarded_as_a_torn_tail() {
    let disk = disk_with_records(10);
    let name = first_segment_name(&disk);
    disk.flip_bit(&name, usize::try_from(frame_offset(9)).expect("small") + 100, 0);
    let mut rig = TestLog::open(disk).expect("the torn tail should be discarded");
    assert_eq!(rig.read_indexes(), (0..9).collect::<Vec<u64>>());
    rig.append_and_flush(9, 5, PAYLOAD_BYTES);
    let rig = rig.crash(3).expect("opens");
    assert_eq!(rig.read_indexes(), (0..14).collect::<Vec<u64>>());
}

#[test]
fn corruption_at_end_of_full_segment_is_rejected() {
    let disk = disk_with_records(200);
    let name = first_segment_name(&disk);
    let bytes = disk.file_content(&name);
    let last = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .expect("the segment holds something");
    disk.flip_bit(&name, last, 1);
    assert_eq!(corruption_location(&disk).0, name);
}

#[test]
fn corruption_in_newest_segment_before_last_batch_is_rejected() {
    let disk = disk_with_records(200);
    let newest = disk
        .files()
        .into_iter()
        .rev()
        .find(|(name, _)| name.ends_with(".seg") && disk.file_content(name)[4096..].iter().any(|byte| *byte != 0));
    let (name, _) = newest.expect("there is a segment");
    // Corrupt the head frame, which all other frames in the segment depend on.
    disk.flip_bit(&name, 4100, 1);
    assert_eq!(corruption_location(&disk), (name, 4096));
}

#[test]
fn missing_segment_is_rejected() {
    for nth in 0..2 {
        let disk = disk_with_records(200);
        let name = disk
            .files()
            .into_iter()
            .map(|(name, _)| name)
            .nth(nth)
            .expect("many segments");
        disk.delete(&name).expect("deleted");
        let error = expect_open_error(&disk);
        assert!(error.to_string().contains("is missing"), "{error}");
    }
}

#[test]
fn missing_segment_is_accepted_if_its_records_are_purged() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 200, PAYLOAD_BYTES);
    let disk = rig.disk.clone();
    let segments: Vec<(String, Vec<u8>)> = disk
        .files()
        .into_iter()
        .map(|(name, _)| (name.clone(), disk.file_content(&name)))
        .collect();
    rig.log.purge(at(1, 195), expect_ok());
    rig.flush_all();
    // Simulate a power failure that persisted only some of the renames: the first two segments reappear, but not the
    // third.
    for (name, bytes) in &segments[..2] {
        disk.put_file(name, bytes.clone());
    }
    let mut rig = rig.restart().expect("opens");
    assert_eq!(rig.read_indexes(), [196, 197, 198, 199]);
    rig.flush_all();
    assert!(
        !disk.files().iter().any(|(name, _)| *name == segments[0].0),
        "stale segments should be retired"
    );
}

#[test]
fn truncated_segment_is_rejected() {
    for length in [0, 100, 9000] {
        let disk = disk_with_records(200);
        let name = first_segment_name(&disk);
        disk.put_file(&name, disk.file_content(&name)[..length].to_vec());
        assert_eq!(corruption_location(&disk).0, name);
    }
}

#[test]
fn error_identifies_unknown_magic_number_version_or_frame_kind() {
    let disk = disk_with_records(3);
    let name = first_segment_name(&disk);
    let intact = disk.file_content(&name);

    let mut foreign = intact.clone();
    foreign[..8].copy_from_slice(b"bolt\0\0db");
    disk.put_file(&name, foreign);
    let error = expect_open_error(&disk).to_string();
    assert!(error.contains("unknown magic \"bolt\\x00\\x00db\""), "{error}");

    let mut later = intact.clone();
    later[8] = 2;
    disk.put_file(&name, later);
    let error = expect_open_error(&disk).to_string();
    assert!(
        error.contains("unknown version 2") && error.contains("reads log format version 1"),
        "{error}"
    );

    let mut later = intact.clone();
    let offset = usize::try_from(frame_offset(3)).expect("small");
    let head = SegmentHeader::decode(&intact).expect("whole");
    let mut frame = Vec::new();
    FrameBody::Vote(b"v").encode(&mut frame, head.seed(), u32::try_from(offset).expect("small"), 0);
    frame[8] = 77;
    let checksum = {
        // The checksum seed is private to the codec, so the test cannot compute the checksum directly. Instead, XOR the
        // checksum of a valid frame with that frame's unseeded CRC to find what the seed contributes, and apply the
        // result to the modified frame.
        let mut same = frame.clone();
        same[8] = 3;
        let unseeded = crc32c::crc32c(&same[4..FRAME_HEADER_BYTES + 1]);
        let written = u32::from_le_bytes(same[..4].try_into().expect("four bytes"));
        crc32c::crc32c(&frame[4..FRAME_HEADER_BYTES + 1]) ^ unseeded ^ written
    };
    frame[..4].copy_from_slice(&checksum.to_le_bytes());
    later[offset..offset + frame.len()].copy_from_slice(&frame);
    disk.put_file(&name, later);
    let error = expect_open_error(&disk).to_string();
    assert!(error.contains("unknown kind 77"), "{error}");
}

#[test]
fn reading_a_corrupt_record_fails() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 10, PAYLOAD_BYTES);
    let name = first_segment_name(&rig.disk);
    rig.disk
        .flip_bit(&name, usize::try_from(frame_offset(4)).expect("small") + 100, 0);
    let error = rig.log.read(0..10, usize::MAX).expect_err("one of them is bad");
    assert!(
        matches!(&error, Error::Corrupt { offset, .. } if *offset == frame_offset(4)),
        "{error}"
    );
    assert_eq!(rig.log.read(0..4, usize::MAX).expect("the others are whole").len(), 4);
}

#[test]
fn open_ignores_unrelated_files_and_deletes_partially_created_segments() {
    let disk = disk_with_records(3);
    disk.put_file("notes.txt", b"mine".to_vec());
    disk.put_file("0001.seg", b"not a name of ours".to_vec());
    disk.put_file("00000000000000aa.new", vec![0; 100]);
    let mut rig = TestLog::open(disk.clone()).expect("opens");
    rig.append_and_flush(3, 100, PAYLOAD_BYTES);
    let names: Vec<String> = disk.files().into_iter().map(|(name, _)| name).collect();
    assert!(
        names.contains(&"notes.txt".to_owned()) && names.contains(&"0001.seg".to_owned()),
        "{names:?}"
    );
    assert!(!names.iter().any(|name| name.ends_with(".new")), "{names:?}");
}

/// Simulates a power failure that persists everything except the first unsynced sector.
fn crash_without_the_first_sector(rig: TestLog) -> MemDisk {
    let TestLog { disk, log, flusher } = rig;
    let mut calls = 0;
    disk.crash(&mut |below| {
        calls += 1;
        // The first call of this closure selects which directory changes persist. The second call decides whether the
        // first unsynced sector persists; returning 0 discards that sector.
        if calls == 2 { 0 } else { below - 1 }
    });
    drop((log, flusher));
    disk
}

/// Describes a batch of two records, where the second record starts at a sector boundary.
#[derive(Clone, Copy)]
struct TornBatch {
    records_before: u64,
    /// Payload size of the first record.
    length: usize,
    /// Whether the batch starts a new segment.
    starts_segment: bool,
}

/// A batch in the middle of a segment. It starts at offset 6,608 with a 560-byte frame, so its second record starts at
/// a multiple of 512.
const MID_SEGMENT_BATCH: TornBatch = TornBatch {
    records_before: 10,
    length: 520,
    starts_segment: false,
};
/// A batch at the start of a segment. Its second record starts at 4,096 (header) + 112 (head frame) + 400 (first
/// record), which is a multiple of 512.
const SEGMENT_START_BATCH: TornBatch = TornBatch {
    records_before: 50,
    length: 360,
    starts_segment: true,
};

/// Returns a disk with a torn batch whose first record is lost and whose second record is intact.
fn disk_with_torn_batch(torn: TornBatch) -> MemDisk {
    let TornBatch {
        records_before,
        length,
        starts_segment,
    } = torn;
    let mut rig = TestLog::new();
    rig.append_and_flush(0, records_before, PAYLOAD_BYTES);
    let segments = rig.log.status().segments;
    let next = records_before;
    rig.disk.fail_syncs_after(0);
    let batch = vec![make_record(1, next, length), make_record(1, next + 1, 1000)];
    rig.log.append(batch, ignore_result()).expect("appended");
    rig.flush_all();
    assert_eq!(rig.log.status().segments > segments, starts_segment);
    crash_without_the_first_sector(rig)
}

/// Checks that the second record of the torn batch does not reappear when the lost first record is replaced by a new
/// record of the same size.
fn assert_torn_batch_stays_discarded(disk: MemDisk, torn: TornBatch) {
    let next = torn.records_before;
    let mut rig = TestLog::open(disk.clone()).expect("the torn tail should be discarded");
    assert_eq!(rig.read_indexes(), (0..next).collect::<Vec<u64>>());
    rig.log
        .append(vec![make_record(2, next, torn.length)], expect_ok())
        .expect("appended");
    rig.flush_all();
    drop(rig);
    // Simulate a power failure that loses all unsynced data. Recovery has already run, so unsynced data can exist only
    // if an earlier fsync failed.
    disk.crash(&mut |_| 0);
    let rig = TestLog::open(disk).expect("opens");
    let last = rig.log.status().last;
    assert_eq!(
        last,
        Some(at(2, next)),
        "the second record of the torn batch reappeared"
    );
}

#[test]
fn torn_tail_is_erased_again_after_failed_fsync() {
    // Recovery fsyncs the newest segment first, and then the segment that has no head frame.
    for (torn, syncs) in [
        (MID_SEGMENT_BATCH, 0),
        (SEGMENT_START_BATCH, 0),
        (SEGMENT_START_BATCH, 1),
    ] {
        let disk = disk_with_torn_batch(torn);
        disk.fail_syncs_after(syncs);
        let error = TestLog::open(disk.clone())
            .err()
            .expect("the fsync during recovery should fail");
        assert!(matches!(error, Error::Io { operation: "fsync", .. }), "{error}");
        disk.restart();
        assert_torn_batch_stays_discarded(disk, torn);
    }
}

#[test]
fn discarded_torn_batch_does_not_reappear() {
    assert_torn_batch_stays_discarded(disk_with_torn_batch(MID_SEGMENT_BATCH), MID_SEGMENT_BATCH);
}

#[test]
fn discarded_torn_batch_at_segment_start_does_not_reappear() {
    assert_torn_batch_stays_discarded(disk_with_torn_batch(SEGMENT_START_BATCH), SEGMENT_START_BATCH);
}

#[test]
fn recovery_fsyncs_the_directory() {
    let mut rig = TestLog::new();
    // The first segment's header is fsynced, but the directory fsync fails.
    rig.disk.fail_syncs_after(1);
    rig.log
        .append(vec![make_record(1, 0, 10)], ignore_result())
        .expect("appended");
    rig.flush_all();
    let mut rig = rig.restart().expect("opens");
    let completions = Completions::default();
    rig.log
        .append(vec![make_record(1, 0, 10)], completions.callback(1))
        .expect("appended");
    rig.flush_all();
    assert_eq!(completions.succeeded(), [1]);
    rig.disk.crash(&mut |_| 0);
    let rig = rig.restart().expect("opens");
    assert_eq!(rig.read_indexes(), [0]);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// After a bit flip anywhere, the log either fails to open or returns the acknowledged records. At most the last
    /// batch may be lost.
    #[test]
    fn one_flipped_bit_loses_at_most_the_last_batch(
        lengths in prop::collection::vec(0..2500usize, 2..40),
        purge in 0..3u64,
        file in any::<prop::sample::Index>(),
        byte in any::<prop::sample::Index>(),
        dense in any::<bool>(),
        bit in 0..8u8,
    ) {
        let mut rig = TestLog::new();
        for (index, length) in lengths.iter().enumerate() {
            rig.append_and_flush(index as u64, 1, *length);
        }
        let count = lengths.len() as u64;
        let purged = (purge > 0).then(|| count / 4 * purge).filter(|index| *index + 1 < count);
        if let Some(index) = purged {
            rig.log.purge(at(1, index), expect_ok());
            rig.flush_all();
            rig.log.append(vec![make_record(1, count, 50)], expect_ok()).expect("appended");
            rig.flush_all();
        }
        let intact = rig.read_indexes();
        rig.disk.restart();
        let disk = rig.disk.clone();
        let (name, bytes) = file.get(&disk.files()).clone();
        let used = disk.file_content(&name).iter().rposition(|byte| *byte != 0).map_or(1, |last| last + 1);
        disk.flip_bit(&name, byte.index(if dense { used } else { bytes }), bit);
        match open(Arc::new(disk), test_options()) {
            Err(Error::Corrupt { .. } | Error::UnsupportedFormat { .. }) => {}
            Err(other) => prop_assert!(false, "{}", other),
            Ok((log, _flusher)) => {
                let records = log.read(0..u64::MAX, usize::MAX).expect("what is left is whole");
                let found: Vec<u64> = records.iter().map(|record| record.position.index).collect();
                let cut = &intact[..intact.len() - 1];
                prop_assert!(found == intact || found == cut, "{:?} of {:?}", found, intact);
                for found in records {
                    prop_assert_eq!(&make_record(1, found.position.index, found.bytes.len()), &found);
                }
            }
        }
    }
}
