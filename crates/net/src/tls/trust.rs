//! The trusted CA certificates, and the verification of a chain against them.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DistinguishedName, RootCertStore};
use tracing::warn;

use crate::tls::crypto::{crypto_provider, uses_p521_curve};
use crate::tls::error::Error;
use crate::tls::files::read_certificates;
use crate::tls::x509::parse_validity_s;

/// Whether a certificate in the CA file is trusted outside of its validity period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ListedExpiry {
    /// It is not, and neither is a certificate that it has signed.
    Enforced,
    /// It is. Nodes often share one self-signed certificate, whose expiry would otherwise end the quorum.
    Ignored,
}

/// The trusted CA certificates.
#[derive(Clone, Debug)]
pub struct TrustStore {
    /// Trust anchors for server certificates.
    roots: Arc<RootCertStore>,
    /// The verifier for client certificates, or `None` if there are no CAs.
    clients: Option<Arc<dyn ClientCertVerifier>>,
    /// The certificates in the CA file. A peer that presents one of them is trusted without chain validation. This is
    /// needed because `openssl req -x509` creates a self-signed certificate that serves as both CA and server
    /// certificate, which chain validation would reject.
    ca_certificates: Vec<CertificateDer<'static>>,
}

impl TrustStore {
    /// Reads CA certificates from a PEM file.
    ///
    /// # Errors
    ///
    /// Fails if the file is unreadable, contains an invalid certificate, or contains no supported certificate.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let listed = read_certificates(path)?;
        let unusable = listed.iter().filter(|listed| uses_p521_curve(listed)).count();
        if unusable == listed.len() {
            return Err(Error::UnsupportedKey {
                path: path.to_owned(),
                what: "a certificate authority with a P-521 key",
            });
        }
        if unusable > 0 {
            warn!(ca = %path.display(), unusable, "certificates signed by a CA with a P-521 key will not be trusted");
        }
        let mut roots = RootCertStore::empty();
        for certificate in &listed {
            roots.add(certificate.clone()).map_err(|source| Error::Unusable {
                path: path.to_owned(),
                source,
            })?;
        }
        Ok(Self::new(roots, listed))
    }

    /// Loads the operating system's CA certificates.
    pub fn from_system() -> Self {
        let found = rustls_native_certs::load_native_certs();
        let mut roots = RootCertStore::empty();
        let (usable, _) = roots.add_parsable_certificates(found.certs);
        if usable == 0 {
            let errors: Vec<String> = found.errors.iter().map(ToString::to_string).collect();
            warn!(
                errors = errors.join("; "),
                "no system CA certificates found; peers cannot be verified unless you configure a CA certificate file"
            );
        }
        Self::new(roots, Vec::new())
    }

    fn new(roots: RootCertStore, listed: Vec<CertificateDer<'static>>) -> Self {
        let roots = Arc::new(roots);
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), crypto_provider());
        Self {
            roots,
            // Building the verifier fails only if there are no CAs.
            clients: clients.build().ok(),
            ca_certificates: listed,
        }
    }

    /// Returns the subject names of the CAs.
    pub(super) fn subjects(&self) -> &[DistinguishedName] {
        self.clients
            .as_ref()
            .map_or(&[], |clients| clients.root_hint_subjects())
    }

    /// Verifies that `certificate` is trusted for `host`.
    pub fn verify_for_host(&self, certificate: &CertificateDer<'_>, host: &str) -> Result<(), rustls::Error> {
        let name = ServerName::try_from(host).map_err(|_| CertificateError::NotValidForName)?;
        self.verify_server_chain(certificate, &[], &name, UnixTime::now())
    }

    /// Verifies a server's certificate chain and name.
    pub(super) fn verify_server_chain(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let parsed = ParsedCertificate::try_from(certificate)?;
        if !self.contains(certificate) {
            let algorithms = crypto_provider().signature_verification_algorithms.all;
            verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, intermediates, now, algorithms)?;
        }
        verify_server_name(&parsed, name)
    }

    /// Verifies a client's certificate chain.
    pub(super) fn verify_client_chain(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        expiry: ListedExpiry,
    ) -> Result<(), rustls::Error> {
        if self.contains(certificate) {
            return match expiry {
                ListedExpiry::Enforced => check_validity(certificate, now),
                ListedExpiry::Ignored => Ok(()),
            };
        }
        // rustls ignores the validity of a trust anchor, so the owner of an expired one could sign a new certificate.
        let is_valid = |listed: &CertificateDer<'_>| check_validity(listed, now).is_ok();
        if expiry == ListedExpiry::Enforced && !self.ca_certificates.iter().all(is_valid) {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(self.ca_certificates.iter().filter(|listed| is_valid(listed)).cloned());
            return Self::new(roots, Vec::new()).verify_client_chain(certificate, intermediates, now, expiry);
        }
        let clients = self.clients.as_ref().ok_or(CertificateError::UnknownIssuer)?;
        clients.verify_client_cert(certificate, intermediates, now).map(|_| ())
    }

    /// Returns whether `certificate` is itself one of the CA certificates.
    fn contains(&self, certificate: &CertificateDer<'_>) -> bool {
        self.ca_certificates.iter().any(|listed| listed == certificate)
    }
}

fn check_validity(certificate: &CertificateDer<'_>, time: UnixTime) -> Result<(), rustls::Error> {
    let validity_s = parse_validity_s(certificate).ok_or(CertificateError::BadEncoding)?;
    let [not_before, not_after] =
        [validity_s.start(), validity_s.end()].map(|bound_s| UnixTime::since_unix_epoch(Duration::from_secs(*bound_s)));
    if time < not_before {
        Err(CertificateError::NotValidYetContext { time, not_before }.into())
    } else if time > not_after {
        Err(CertificateError::ExpiredContext { time, not_after }.into())
    } else {
        Ok(())
    }
}
