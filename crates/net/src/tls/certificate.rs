//! A port's own certificate and key, which are reloaded when their files change.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use common::certificate_time::format_unix_time;
use parking_lot::Mutex;
use rustls::client::ResolvesClientCert;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{PrivateKeyDer, UnixTime};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{InconsistentKeys, SignatureScheme};
use tracing::{info, warn};

use crate::tls::crypto::{crypto_provider, uses_p521_curve};
use crate::tls::error::Error;
use crate::tls::files::{FileVersion, file_version, read_certificates, read_file};
use crate::tls::x509::{find_expiring, parse_v1_public_key};

/// How long before a certificate expires the server starts to log warnings.
const EXPIRY_WARNING_THRESHOLD: Duration = Duration::from_hours(30 * 24);

/// Interval between certificate expiry warnings.
const EXPIRY_WARNING_INTERVAL: Duration = Duration::from_hours(24);

/// A certificate and its private key. Each handshake checks both files for changes, so rotation needs no restart or
/// signal.
#[derive(Debug)]
pub(super) struct Certificate {
    cert: PathBuf,
    key: PathBuf,
    current: Mutex<LoadedCertificate>,
    load_count: AtomicU64,
}

#[derive(Debug)]
struct LoadedCertificate {
    pair: Arc<CertifiedKey>,
    /// The versions of the certificate and key files at the last load attempt, successful or not. Recording failed
    /// attempts too ensures that an invalid pair is read and reported only once.
    file_versions: Option<[FileVersion; 2]>,
    /// When the last expiry warning was logged.
    last_warning: Option<Instant>,
}

impl Certificate {
    /// Loads a certificate and its private key.
    pub(super) fn open(cert: &Path, key: &Path) -> Result<Arc<Self>, Error> {
        let seen = file_versions(cert, key);
        let pair = read_cert_and_key(cert, key)?;
        if pair.cert.first().is_some_and(|own| parse_v1_public_key(own).is_some()) {
            warn!(cert = %cert.display(), "many clients reject X.509 version 1 certificates; create a version 3 certificate");
        }
        let certificate = Self {
            cert: cert.to_owned(),
            key: key.to_owned(),
            current: Mutex::new(LoadedCertificate {
                pair,
                file_versions: seen,
                last_warning: None,
            }),
            load_count: AtomicU64::new(1),
        };
        certificate.reload_if_changed();
        Ok(Arc::new(certificate))
    }

    pub(super) fn path(&self) -> &Path {
        &self.cert
    }

    /// Returns how many times the certificate was loaded successfully.
    pub(super) fn load_count(&self) -> u64 {
        self.load_count.load(Ordering::Relaxed)
    }

    /// Returns the certificate and key to present, reloading them if their files have changed.
    pub(super) fn reload_if_changed(&self) -> Arc<CertifiedKey> {
        let mut current = self.current.lock();
        // Record the file versions before reading the files, so that the next call detects a change that happens during
        // the read.
        let found = file_versions(&self.cert, &self.key);
        if found != current.file_versions {
            current.file_versions = found;
            match read_cert_and_key(&self.cert, &self.key) {
                Ok(pair) => {
                    info!(cert = %self.cert.display(), "reloaded certificate");
                    self.load_count.fetch_add(1, Ordering::Relaxed);
                    current.pair = pair;
                }
                Err(error) => warn!(%error, "could not reload certificate; keeping the previous certificate"),
            }
        }
        let is_due = |last: Instant| last.elapsed() >= EXPIRY_WARNING_INTERVAL;
        if current.last_warning.is_none_or(is_due)
            && let Some(expiring) = find_expiring(&current.pair.cert, EXPIRY_WARNING_THRESHOLD)
        {
            let (cert, valid_until) = (self.cert.display(), format_unix_time(expiring.expires_at_s));
            if expiring.expires_at_s < UnixTime::now().as_secs() {
                warn!(%cert, %valid_until, "certificate has expired; renew it");
            } else {
                warn!(%cert, %valid_until, "certificate expires soon; renew it");
            }
            current.last_warning = Some(Instant::now());
        }
        Arc::clone(&current.pair)
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.reload_if_changed())
    }
}

impl ResolvesClientCert for Certificate {
    fn resolve(&self, _issuers: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.reload_if_changed())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

fn file_versions(cert: &Path, key: &Path) -> Option<[FileVersion; 2]> {
    Some([file_version(cert)?, file_version(key)?])
}

/// Reads a certificate chain and its private key. Fails unless they match.
pub fn read_cert_and_key(cert: &Path, key: &Path) -> Result<Arc<CertifiedKey>, Error> {
    let chain = read_certificates(cert)?;
    let missing = |_| Error::Missing {
        path: key.to_owned(),
        what: "private key without a passphrase",
    };
    let private = PrivateKeyDer::from_pem_slice(&read_file(key)?).map_err(missing)?;
    let what = if uses_p521_curve(private.secret_der()) {
        "a P-521 key"
    } else {
        "a key of unknown type"
    };
    let private = crypto_provider().key_provider.load_private_key(private);
    let private = private.map_err(|_| Error::UnsupportedKey {
        path: key.to_owned(),
        what,
    })?;
    let pair = CertifiedKey::new(chain, private);
    match check_keys_match(&pair) {
        Ok(()) | Err(rustls::Error::InconsistentKeys(InconsistentKeys::Unknown)) => Ok(Arc::new(pair)),
        Err(source) => Err(Error::Unusable {
            path: cert.to_owned(),
            source,
        }),
    }
}

/// Checks that the private key matches the certificate. For an X.509 version 1 certificate, this function compares the
/// public keys itself, because rustls cannot parse such certificates.
fn check_keys_match(pair: &CertifiedKey) -> Result<(), rustls::Error> {
    match parse_v1_public_key(pair.end_entity_cert()?) {
        Some(certified_key) if pair.key.public_key().is_some_and(|own| own == certified_key) => Ok(()),
        Some(_) => Err(InconsistentKeys::KeyMismatch.into()),
        None => pair.keys_match(),
    }
}
