//! Reads the fields of a certificate that rustls does not expose: its validity, its common name and a version 1 key.

use std::ops::RangeInclusive;
use std::time::Duration;

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use x509_parser::certificate::{X509Certificate, X509CertificateParser};
use x509_parser::nom::Parser as _;
use x509_parser::time::ASN1Time;
use x509_parser::x509::X509Version;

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
        let (starts_at_s, expires_at_s) = parse_validity_s(certificate)?.into_inner();
        let lifetime_s = expires_at_s.saturating_sub(starts_at_s);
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
    Some(*parse_validity_s(certificate)?.end())
}

/// Returns the period in which a certificate is valid, in seconds since the Unix epoch.
pub(super) fn parse_validity_s(certificate: &CertificateDer<'_>) -> Option<RangeInclusive<u64>> {
    let parsed = parse_certificate(certificate)?;
    let to_seconds = |time: ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0);
    Some(to_seconds(parsed.validity().not_before)..=to_seconds(parsed.validity().not_after))
}

/// Extracts the public key from an X.509 version 1 certificate. Returns `None` for other versions, which rustls parses
/// itself.
pub(super) fn parse_v1_public_key<'c>(certificate: &'c CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'c>> {
    let parsed = parse_certificate(certificate)?;
    (parsed.version() == X509Version::V1).then(|| parsed.tbs_certificate.subject_pki.raw.into())
}

/// Returns the last common name in a certificate's subject, or an empty string if there is none.
pub(crate) fn parse_common_name(certificate: &CertificateDer<'_>) -> Result<String, rustls::Error> {
    let parsed = parse_certificate(certificate).ok_or(CertificateError::BadEncoding)?;
    let name = parsed.subject().iter_common_name().last();
    Ok(String::from_utf8_lossy(name.map_or(&[], |name| name.as_slice())).into_owned())
}

/// Parses a certificate without the contents of its extensions, which may come from an unauthenticated peer.
fn parse_certificate<'c>(certificate: &'c CertificateDer<'_>) -> Option<X509Certificate<'c>> {
    let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
    let (_, parsed) = parser.parse(certificate).ok()?;
    Some(parsed)
}
