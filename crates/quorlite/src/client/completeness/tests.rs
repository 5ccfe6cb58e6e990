//! Tests that a backup in any format is accepted only with its last byte.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;

use crate::client::completeness::read_complete_backup;
use crate::client::error::ClientError;

const DUMP: &str = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n\
    CREATE TABLE t(a DEFAULT 'it''s;\nCOMMIT;\n', \"b;\nCOMMIT;\n\", [c';\nCOMMIT;\n], -- it's\n\
    `d;\nCOMMIT;\n` DEFAULT (-1/2) /*/ ';\nCOMMIT;\n**/);\nCOMMIT;\n";

/// Returns a file of two pages of 512 bytes.
fn make_sqlite_file() -> Vec<u8> {
    let mut file = b"SQLite format 3\0\x02\0".to_vec();
    file.resize(1024, 0);
    file[31] = 2;
    file
}

fn compress(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn download(backup: &[u8]) -> Result<Vec<u8>, ClientError> {
    let mut received = Vec::new();
    read_complete_backup(backup, |chunk| Ok(received.write_all(chunk)?))?;
    Ok(received)
}

#[test]
fn every_prefix_of_a_backup_is_rejected() {
    let is_rejected = |backup: &[u8]| matches!(download(backup), Err(ClientError::IncompleteBackup(_)));
    for content in [make_sqlite_file(), DUMP.into()] {
        for backup in [compress(&content), content.clone()] {
            assert_eq!(download(&backup).unwrap(), backup);
            for length in 0..backup.len() {
                assert!(is_rejected(&backup[..length]), "{length} of {}", backup.len());
            }
        }
        assert!(is_rejected(&compress(&content[..content.len() - 1])));
    }
    assert!(is_rejected(b"<html>Please sign in</html>\n"));
}

#[test]
fn output_error_is_not_reported_as_an_incomplete_backup() {
    let result = read_complete_backup(compress(DUMP.as_bytes()).as_slice(), |_| Err(ClientError::Interrupted));
    assert!(matches!(result, Err(ClientError::Interrupted)));
}
