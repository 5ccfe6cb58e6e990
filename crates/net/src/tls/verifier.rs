//! Verifies the certificate that a peer presents in a handshake.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, OtherError, SignatureScheme};

use crate::tls::crypto::crypto_provider;
use crate::tls::trust::{ListedExpiry, TrustStore};
use crate::tls::x509::{parse_common_name, parse_v1_public_key};

/// A trusted certificate does not have the required common name.
#[derive(Debug, thiserror::Error)]
#[error("certificate has common name {found:?}, expected {expected:?}")]
struct WrongCommonName {
    found: String,
    expected: String,
}

/// Verifies both server and client certificates.
#[derive(Debug)]
pub(super) struct PeerVerifier {
    /// The trusted CAs, or `None` to accept any issuer.
    authorities: Option<Arc<TrustStore>>,
    /// The common name that a certificate must have, or `None` to accept any name.
    common_name: Option<String>,
    /// Applies to the certificates of clients.
    expiry: ListedExpiry,
    algorithms: WebPkiSupportedAlgorithms,
}

impl PeerVerifier {
    pub(super) fn new(authorities: Option<Arc<TrustStore>>, common_name: Option<String>, expiry: ListedExpiry) -> Self {
        Self {
            authorities,
            common_name,
            expiry,
            algorithms: crypto_provider().signature_verification_algorithms,
        }
    }

    fn check_common_name(&self, certificate: &CertificateDer<'_>) -> Result<(), rustls::Error> {
        let Some(expected) = &self.common_name else {
            return Ok(());
        };
        let found = parse_common_name(certificate)?;
        if found == *expected {
            return Ok(());
        }
        let wrong = WrongCommonName {
            found,
            expected: expected.clone(),
        };
        Err(CertificateError::Other(OtherError(Arc::new(wrong))).into())
    }
}

/// Implements the handshake signature checks, which prove that the peer has its certificate's private key. They are the
/// same for servers and clients.
macro_rules! impl_signature_checks {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            verify_tls12_signature(message, cert, dss, &self.algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &CertificateDer<'_>,
            dss: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            match parse_v1_public_key(cert) {
                Some(key) => verify_tls13_signature_with_raw_key(message, &key, dss, &self.algorithms),
                None => verify_tls13_signature(message, cert, dss, &self.algorithms),
            }
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Some(authorities) = &self.authorities {
            authorities.verify_server_chain(end_entity, intermediates, server_name, now)?;
        }
        self.check_common_name(end_entity)?;
        Ok(ServerCertVerified::assertion())
    }

    impl_signature_checks!();
}

impl ClientCertVerifier for PeerVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.authorities
            .as_ref()
            .map_or(&[], |authorities| authorities.subjects())
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        if let Some(authorities) = &self.authorities {
            authorities.verify_client_chain(end_entity, intermediates, now, self.expiry)?;
        }
        self.check_common_name(end_entity)?;
        Ok(ClientCertVerified::assertion())
    }

    impl_signature_checks!();
}
