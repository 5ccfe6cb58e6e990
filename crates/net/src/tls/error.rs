//! The errors of a TLS configuration, and the messages for failed handshakes.

use std::io;
use std::path::PathBuf;

use common::certificate_time::replace_unix_times;
use rustls::CertificateError;

use crate::frame::ConnectionError;

/// The error message for an X.509 version 1 certificate, whose chain cannot be verified.
const VERSION_1_UNSUPPORTED_MESSAGE: &str = "X.509 version 1 certificates cannot be verified; create a version 3 certificate with `quorlited cert`, or with \
     `openssl x509 -req` and `-extfile`";

/// The error text that rustls returns for an X.509 version 1 certificate.
const RUSTLS_VERSION_1_ERROR: &str = "UnsupportedCertVersion";

/// An error in the TLS configuration.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file cannot be read.
    #[error("could not read {path}: {source}")]
    Read {
        /// The path of the file that could not be read.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A file does not contain the expected PEM object.
    #[error("{path} does not contain a {what} in PEM format")]
    Missing {
        /// The path of the file that was read.
        path: PathBuf,
        /// The object that was expected in the file.
        what: &'static str,
    },
    /// A certificate or key is invalid, or the two do not match.
    #[error("could not use certificate {path}: {source}")]
    Unusable {
        /// The certificate file.
        path: PathBuf,
        /// The underlying rustls error.
        source: rustls::Error,
    },
    /// The key type is not supported.
    #[error(
        "{path} contains {what}, which is not supported; use a P-256, P-384, RSA or Ed25519 key, e.g. from `openssl \
         ecparam -name prime256v1 -genkey -noout`"
    )]
    UnsupportedKey {
        /// The path of the file that contains the unsupported key.
        path: PathBuf,
        /// A description of the key.
        what: &'static str,
    },
    /// The server name to verify is invalid.
    #[error("invalid TLS server name: {0} is neither a host name nor an IP address")]
    ServerName(String),
}

/// Classifies an error on a TLS connection. Negotiation and verification failures become [`ConnectionError::Tls`],
/// which is logged as a warning. Non-TLS traffic and disconnects become [`ConnectionError::Io`].
pub(crate) fn classify_tls_error(error: io::Error) -> ConnectionError {
    match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        None | Some(rustls::Error::InvalidMessage(_)) => ConnectionError::Io(error),
        // For this variant, rustls's message is the `Debug` output of nested error types, so use the message of the
        // cause instead.
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(cause))) => {
            let text = match cause.to_string() {
                text if text == RUSTLS_VERSION_1_ERROR => {
                    format!("invalid peer certificate: {VERSION_1_UNSUPPORTED_MESSAGE}")
                }
                text => format!("invalid peer certificate: {text}"),
            };
            ConnectionError::Tls(io::Error::new(error.kind(), text))
        }
        Some(rustls::Error::InvalidCertificate(
            CertificateError::ExpiredContext { .. } | CertificateError::NotValidYetContext { .. },
        )) => ConnectionError::Tls(io::Error::new(error.kind(), replace_unix_times(error.to_string()))),
        Some(_) => ConnectionError::Tls(error),
    }
}
