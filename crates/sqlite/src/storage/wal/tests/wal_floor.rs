//! Tests the WAL floor file.

use std::path::PathBuf;

use crate::error::Error;
use crate::storage::wal::{FLOOR_FILE_BYTES, WalFloor, encode_floor, raise_floor, read_floor};

const LOW_FLOOR: WalFloor = WalFloor {
    salts: [1, 2, 3, 4, 5, 6, 7, 8],
    frames: 3,
    applied_index: 9,
};
const HIGH_FLOOR: WalFloor = WalFloor {
    frames: 70_000,
    ..LOW_FLOOR
};
const FLOOR_AFTER_RESTART: WalFloor = WalFloor {
    salts: [1, 2, 3, 5, 0, 0, 0, 0],
    frames: 1,
    applied_index: 1 << 40,
};

struct Fixture {
    dir: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
        }
    }

    fn floor_path(&self) -> PathBuf {
        self.dir.path().join("db.floor")
    }

    fn raise_and_read_floor(&self, floor: WalFloor) -> Option<WalFloor> {
        raise_floor(&self.dir.path().join("db"), floor).unwrap();
        read_floor(&self.floor_path()).unwrap()
    }

    fn write_bytes_and_read_floor(&self, bytes: &[u8]) -> Result<Option<WalFloor>, Error> {
        std::fs::write(self.floor_path(), bytes).unwrap();
        read_floor(&self.floor_path())
    }
}

#[test]
fn floor_never_decreases_for_the_same_salts() {
    let fixture = Fixture::new();
    assert_eq!(read_floor(&fixture.floor_path()).unwrap(), None);
    assert_eq!(fixture.raise_and_read_floor(LOW_FLOOR), Some(LOW_FLOOR));
    assert_eq!(fixture.raise_and_read_floor(HIGH_FLOOR), Some(HIGH_FLOOR));
    assert_eq!(fixture.raise_and_read_floor(LOW_FLOOR), Some(HIGH_FLOOR));
    let later = WalFloor {
        applied_index: 10,
        ..LOW_FLOOR
    };
    let expected = WalFloor {
        applied_index: 10,
        ..HIGH_FLOOR
    };
    assert_eq!(fixture.raise_and_read_floor(later), Some(expected));
    assert_eq!(
        fixture.raise_and_read_floor(FLOOR_AFTER_RESTART),
        Some(FLOOR_AFTER_RESTART)
    );
}

#[test]
fn empty_or_zeroed_file_means_no_floor() {
    let fixture = Fixture::new();
    assert_eq!(fixture.write_bytes_and_read_floor(&[]).unwrap(), None);
    assert_eq!(
        fixture.write_bytes_and_read_floor(&[0; FLOOR_FILE_BYTES]).unwrap(),
        None
    );
    assert_eq!(fixture.raise_and_read_floor(LOW_FLOOR), Some(LOW_FLOOR));
}

#[test]
fn corrupt_floor_is_rejected() {
    let fixture = Fixture::new();
    for bit in 0..FLOOR_FILE_BYTES * 8 {
        let mut bytes = encode_floor(HIGH_FLOOR);
        bytes[bit / 8] ^= 1 << (bit % 8);
        let error = fixture.write_bytes_and_read_floor(&bytes).unwrap_err();
        assert!(matches!(error, Error::CorruptFile { .. }), "bit {bit}: {error}");
        assert!(error.to_string().contains("db.floor is corrupt at offset 0"), "{error}");
    }
    assert!(matches!(
        fixture.write_bytes_and_read_floor(&encode_floor(HIGH_FLOOR)[..FLOOR_FILE_BYTES - 1]),
        Err(Error::CorruptFile { .. })
    ));
}

#[test]
fn floor_with_newer_version_is_rejected() {
    let mut bytes = encode_floor(HIGH_FLOOR);
    bytes[8] = 2;
    let sum = xxhash_rust::xxh3::xxh3_64(&bytes[..40]);
    bytes[40..].copy_from_slice(&sum.to_le_bytes());
    let error = Fixture::new().write_bytes_and_read_floor(&bytes).unwrap_err();
    assert!(error.to_string().contains("has version 2"), "{error}");
}

#[test]
fn frozen_format_of_the_floor() {
    fixtures::check_encodings("wal-floor", [("floor", encode_floor(HIGH_FLOOR).to_vec())]);
}
