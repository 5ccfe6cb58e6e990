//! Reads the fields of a certificate that rustls does not expose: its validity, its common name and a version 1 key.

use std::time::Duration;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, RootCertStore};

use crate::tls::error::RUSTLS_VERSION_1_ERROR;

/// The DER encoding of the common name OID, 2.5.4.3.
const COMMON_NAME_OID: &[u8] = &[0x55, 0x04, 0x03];

/// A certificate that has expired, or should have been renewed by now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpiringCertificate {
    /// The expiry time in seconds since the Unix epoch.
    pub expires_at_s: u64,
    /// Whether it is the certificate of an issuer, as opposed to the first certificate of its chain.
    pub is_issuer: bool,
}

/// Returns the certificate in `chain` that expires first, among those that expire within `warning_time` and have less
/// than a quarter of their lifetime left. Automatic CAs issue certificates for days or hours, and their clients renew
/// them when a third is left.
pub fn find_expiring(chain: &[CertificateDer<'_>], warning_time: Duration) -> Option<ExpiringCertificate> {
    let now_s = UnixTime::now().as_secs();
    let expiring = chain.iter().enumerate().filter_map(|(position, certificate)| {
        let expires_at_s = expires_at_s(certificate)?;
        let lifetime_s = expires_at_s.saturating_sub(find_validity_bound_s(certificate, 0).unwrap_or(0));
        let is_due = expires_at_s.saturating_sub(now_s) <= warning_time.as_secs().min(lifetime_s / 4);
        is_due.then_some(ExpiringCertificate {
            expires_at_s,
            is_issuer: position > 0,
        })
    });
    expiring.min_by_key(|certificate| certificate.expires_at_s)
}

/// Returns a certificate's expiry time in seconds since the Unix epoch, or `None` if it cannot be determined.
pub fn expires_at_s(certificate: &CertificateDer<'_>) -> Option<u64> {
    find_validity_bound_s(certificate, u64::MAX)
}

/// Returns the start of a certificate's validity if `time_s` precedes it, and the end if `time_s` follows it.
///
/// rustls has no accessor for these times, but includes them in its errors. This function therefore verifies the
/// certificate as of `time_s`, and reads the time from the resulting error.
fn find_validity_bound_s(certificate: &CertificateDer<'_>, time_s: u64) -> Option<u64> {
    let time = UnixTime::since_unix_epoch(Duration::from_secs(time_s));
    let parsed = ParsedCertificate::try_from(certificate).ok()?;
    match verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], time, &[]) {
        Err(rustls::Error::InvalidCertificate(
            CertificateError::ExpiredContext { not_after: bound, .. }
            | CertificateError::NotValidYetContext { not_before: bound, .. },
        )) => Some(bound.as_secs()),
        Ok(()) | Err(_) => None,
    }
}

/// Extracts the public key from an X.509 version 1 certificate. Returns `None` for other versions, which rustls parses
/// itself.
///
/// ```text
///  SEQUENCE { SEQUENCE { serial, algorithm, issuer, dates, subject, key }, algorithm, signature }
/// ```
pub(super) fn parse_v1_public_key<'c>(certificate: &'c CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'c>> {
    const FIELDS_BEFORE_KEY: usize = 5;
    match ParsedCertificate::try_from(certificate) {
        Err(rustls::Error::InvalidCertificate(CertificateError::Other(cause)))
            if cause.to_string() == RUSTLS_VERSION_1_ERROR => {}
        _ => return None,
    }
    let (signed, _) = split_der_element(certificate)?;
    let (mut fields, _) = split_der_element(signed)?;
    for _ in 0..FIELDS_BEFORE_KEY {
        fields = split_der_element(fields)?.1;
    }
    let (_, rest) = split_der_element(fields)?;
    Some(SubjectPublicKeyInfoDer::from(&fields[..fields.len() - rest.len()]))
}

/// Returns the common name in a certificate's subject, or an empty string if there is none.
pub(crate) fn parse_common_name(certificate: &CertificateDer<'_>) -> Result<String, rustls::Error> {
    // rustls exposes a certificate's subject only through a root store.
    let mut subjects = RootCertStore::empty();
    subjects.add(certificate.clone())?;
    let subject = subjects.subjects().pop();
    let name = subject
        .as_ref()
        .and_then(|subject| common_name_in_subject(subject.as_ref()));
    Ok(name.unwrap_or_default())
}

/// Returns the last common name in a DER-encoded subject.
///
/// ```text
///  SEQUENCE { SET { SEQUENCE { identifier, text }, … }, … }
/// ```
pub(crate) fn common_name_in_subject(subject: &[u8]) -> Option<String> {
    let (mut names, _) = split_der_element(subject)?;
    let mut found = None;
    while !names.is_empty() {
        let (mut attributes, rest) = split_der_element(names)?;
        names = rest;
        while !attributes.is_empty() {
            let (attribute, rest) = split_der_element(attributes)?;
            attributes = rest;
            let (identifier, text) = split_der_element(attribute)?;
            if identifier == COMMON_NAME_OID {
                found = Some(String::from_utf8_lossy(split_der_element(text)?.0).into_owned());
            }
        }
    }
    found
}

/// Splits `der` into the content of its first element and the remaining bytes. Elements of up to 65,535 bytes are
/// supported, which is enough for a certificate.
fn split_der_element(der: &[u8]) -> Option<(&[u8], &[u8])> {
    let (&[_tag, length], rest) = der.split_first_chunk()?;
    let (length, rest) = match length {
        0..=0x7f => (usize::from(length), rest),
        0x81 => rest.split_first().map(|(&length, rest)| (usize::from(length), rest))?,
        0x82 => rest
            .split_first_chunk()
            .map(|(&length, rest)| (usize::from(u16::from_be_bytes(length)), rest))?,
        _ => return None,
    };
    rest.split_at_checked(length)
}
