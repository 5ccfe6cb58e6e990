//! Tests that records are replaced atomically, and that corruption is distinguished from a newer version.

use std::fs;
use std::path::PathBuf;

use prost::Message;
use tempfile::TempDir;

use super::{Error, StateFileFormat, remove};

const FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLTST",
    version: 1,
};

#[derive(Clone, PartialEq, Eq, Message)]
struct TestRecord {
    #[prost(uint64, tag = "1")]
    number: u64,
}

fn make_temp_path() -> (TempDir, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("note");
    (dir, path)
}

#[test]
fn record_can_be_written_read_and_removed() {
    let (_dir, path) = make_temp_path();
    assert_eq!(FORMAT.read::<TestRecord>(&path).unwrap(), None);
    for number in [7, 8, 0] {
        FORMAT.write(&path, &TestRecord { number }).unwrap();
        assert_eq!(FORMAT.read(&path).unwrap(), Some(TestRecord { number }));
    }
    remove(&path).unwrap();
    remove(&path).unwrap();
    assert_eq!(FORMAT.read::<TestRecord>(&path).unwrap(), None);
}

#[test]
fn a_crash_while_writing_leaves_the_old_record() {
    let (_dir, path) = make_temp_path();
    FORMAT.write(&path, &TestRecord { number: 7 }).unwrap();
    let next = FORMAT.encode(&TestRecord { number: 8 });
    for length in 0..next.len() {
        fs::write(path.with_extension("new"), &next[..length]).unwrap();
        assert_eq!(FORMAT.read(&path).unwrap(), Some(TestRecord { number: 7 }));
    }
    FORMAT.write(&path, &TestRecord { number: 9 }).unwrap();
    assert_eq!(FORMAT.read(&path).unwrap(), Some(TestRecord { number: 9 }));
}

#[test]
fn any_bit_flip_or_truncation_is_reported_as_corruption() {
    let (_dir, path) = make_temp_path();
    let intact = FORMAT.encode(&TestRecord { number: 7 });
    let flipped = (0..intact.len() * 8).map(|bit| {
        let mut bytes = intact.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        bytes
    });
    let truncated = (0..intact.len()).map(|length| intact[..length].to_vec());
    for bytes in flipped.chain(truncated) {
        fs::write(&path, &bytes).unwrap();
        let read = FORMAT.read::<TestRecord>(&path);
        assert!(matches!(read, Err(Error::Corrupt { .. })), "{bytes:?}: {read:?}");
    }
}

#[test]
fn newer_format_version_is_rejected_and_named_in_the_error() {
    let (_dir, path) = make_temp_path();
    let next = StateFileFormat { version: 2, ..FORMAT };
    next.write(&path, &TestRecord { number: 7 }).unwrap();
    let error = FORMAT.read::<TestRecord>(&path).unwrap_err();
    assert!(matches!(error, Error::UnsupportedVersion { .. }));
    assert!(
        error
            .to_string()
            .ends_with("has version 2, but this release supports only version 1; upgrade this node")
    );
}

#[test]
fn file_in_format_version_1_stays_readable() {
    let (_dir, path) = make_temp_path();
    let bytes = [
        b"QUORLTST".as_slice(),
        &[1, 0, 0, 0, 0, 0, 0, 0],
        &[8, 7],
        &[0xe4, 0xae, 0xcf, 0x94, 0xec, 0xe2, 0xdd, 0x72],
    ]
    .concat();
    fs::write(&path, bytes).unwrap();
    assert_eq!(FORMAT.read(&path).unwrap(), Some(TestRecord { number: 7 }));
}
