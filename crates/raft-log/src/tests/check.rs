//! Tests that the offline check reports the same errors as opening the log, and never modifies the disk. The other
//! tests also run the check whenever they open a `TestLog`.

use super::{TestLog, ignore_result, make_record};
use crate::codec::LogRecord;
use crate::error::Error;
use crate::recovery::{LogCheckItem, LogCheckReport, check};
use crate::testing::MemDisk;
use crate::{Log, LogDisk};

const PAYLOAD_BYTES: usize = 200;

/// The report from a check, and the records that it visited.
pub(super) struct CheckOutput {
    report: LogCheckReport,
    records: Vec<LogRecord>,
}

pub(super) fn run_check(disk: &MemDisk) -> CheckOutput {
    let before = read_all_files(disk);
    let mut records = Vec::new();
    let checked = check(disk, &mut |item| {
        if let LogCheckItem::Record(_, _, record) = item {
            records.push(record.clone());
        }
    });
    assert_eq!(read_all_files(disk), before, "a check changed the disk");
    CheckOutput {
        report: checked.expect("the disk can be read"),
        records,
    }
}

fn read_all_files(disk: &MemDisk) -> Vec<(String, Vec<u8>)> {
    let files = disk.files().into_iter();
    files
        .map(|(name, _)| (name.clone(), disk.file_content(&name)))
        .collect()
}

impl CheckOutput {
    /// Asserts that the results of the offline check are consistent with `opened`, the result of opening the same log.
    pub fn assert_matches_open(&self, opened: Result<&Log, &Error>) {
        let corruption = &self.report.corruption;
        match opened {
            Ok(log) => {
                assert!(
                    corruption.is_empty(),
                    "the log opened, but the check reported {corruption:?}"
                );
                let state = log.status();
                assert_eq!((self.report.purged, self.report.last), (state.purged, state.last));
                assert_eq!(self.report.vote, state.vote);
                let read = log.read(0..u64::MAX, usize::MAX).expect("whole");
                assert_eq!(self.records, read);
            }
            Err(error @ (Error::Corrupt { .. } | Error::UnsupportedFormat { .. })) => {
                let is_reported = corruption.iter().any(|found| found.to_string() == error.to_string());
                assert!(is_reported, "{error} is not among {corruption:?}");
            }
            Err(_) => {}
        }
    }
}

/// Returns a disk with a closed log that spans several segments.
fn disk_with_records() -> MemDisk {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 200, PAYLOAD_BYTES);
    rig.disk.restart();
    rig.disk
}

#[test]
fn check_reports_every_corrupt_segment() {
    let disk = disk_with_records();
    let names: Vec<String> = disk.files().into_iter().map(|(name, _)| name).collect();
    disk.flip_bit(&names[0], 5000, 1);
    disk.flip_bit(&names[2], 20, 1);
    let output = run_check(&disk);
    let locations: Vec<(&str, u64)> = output
        .report
        .corruption
        .iter()
        .map(|error| match error {
            Error::Corrupt { file, offset, .. } => (file.as_str(), *offset),
            other => panic!("{other}"),
        })
        .collect();
    assert_eq!(locations.len(), 2, "{locations:?}");
    assert_eq!(
        (locations[0].0, locations[1]),
        (names[0].as_str(), (names[2].as_str(), 0))
    );
    assert!((4096..5000).contains(&locations[0].1), "{locations:?}");
    // The check still reads the segments after the corruption.
    assert_eq!(output.report.last.map(|last| last.index), Some(199));
}

#[test]
fn check_reports_torn_tail_without_removing_it() {
    let mut rig = TestLog::new();
    rig.append_and_flush(0, 5, PAYLOAD_BYTES);
    let batch = (5..8).map(|index| make_record(1, index, PAYLOAD_BYTES)).collect();
    rig.log.append(batch, ignore_result()).expect("contiguous");
    rig.flush_all();
    rig.disk.restart();
    let name = rig.disk.files()[0].0.clone();
    let bytes = rig.disk.file_content(&name);
    let last = bytes.iter().rposition(|byte| *byte != 0).expect("not empty");
    // This offset is in the second of the batch's three records.
    let at = last - 350;
    rig.disk.flip_bit(&name, at, 1);
    for _ in 0..2 {
        let output = run_check(&rig.disk);
        let [torn] = &output.report.torn_tails[..] else {
            panic!("{:?}", output.report);
        };
        assert_eq!((torn.file.as_str(), torn.frames), (name.as_str(), 1));
        assert!(torn.offset > at as u64);
        assert_eq!(output.records.len(), 6);
        assert!(output.report.corruption.is_empty());
    }
}

#[test]
fn check_reports_record_range_of_each_segment() {
    let output = run_check(&disk_with_records());
    let segments = output.report.segments.iter().filter_map(|segment| segment.records);
    let mut next = 0;
    for (first, last) in segments {
        assert_eq!(first.index, next);
        next = last.index + 1;
    }
    assert_eq!(next, 200);
    assert_eq!(output.report.terms.len(), 1);
    assert_eq!(run_check(&MemDisk::new()).report.last, None);
}

#[test]
fn check_reports_missing_segment() {
    let disk = disk_with_records();
    let name = disk.files()[1].0.clone();
    disk.delete(&name).expect("deleted");
    let corruption = run_check(&disk).report.corruption;
    assert!(corruption[0].to_string().contains("is missing"), "{corruption:?}");
}
