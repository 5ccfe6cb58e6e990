//! Reads PEM files, and detects when they change.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::tls::error::Error;

/// File metadata that changes when the file is written or replaced: inode, length, and status change time in seconds and
/// nanoseconds. Unlike the modification time, that time also changes when a file becomes readable, e.g. when `tar` sets
/// the owner of a certificate that it has extracted.
pub(super) type FileVersion = (u64, u64, i64, i64);

pub(super) fn file_version(path: &Path) -> Option<FileVersion> {
    let file = std::fs::metadata(path).ok()?;
    Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

/// Reads all certificates in a file. Fails if there are none.
pub fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let text = read_file(path)?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    certificates
        .ok()
        .filter(|certificates| !certificates.is_empty())
        .ok_or_else(|| Error::Missing {
            path: path.to_owned(),
            what: "certificate",
        })
}

pub(super) fn read_file(path: &Path) -> Result<Vec<u8>, Error> {
    common::text::read_pem_file(path).map_err(|source| Error::Read {
        path: path.to_owned(),
        source,
    })
}
