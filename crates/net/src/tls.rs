//! Configures TLS and verifies peer certificates.
//!
//! ```text
//!  files ──► Certificate ──┬──► Acceptor    one per port; optionally verifies client certificates
//!       └──► TrustStore ───┴──► Connector   dials other nodes; verifies them and presents this node's certificate
//! ```
//!
//! Certificates can be rotated without a restart. If a renewal replaces the certificate before its key, for example,
//! handshakes continue to use the old pair until both files match.
//!
//! Invariants:
//! * A certificate and its key are reloaded when their files change. An invalid pair never replaces a valid one.
//! * A CA bundle is reloaded in the same way. No TLS session from before the reload is resumed, because resumption
//!   skips certificate verification.
//! * A peer must prove possession of its certificate's private key, even if certificate verification is disabled.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fmt, io};

use common::certificate_time::{format_unix_time, replace_unix_times};
use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, InconsistentKeys, OtherError,
    RootCertStore, ServerConfig, SignatureScheme,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use tracing::{info, warn};

use crate::frame::ConnectionError;

/// The error message for an X.509 version 1 certificate, whose chain cannot be verified.
const VERSION_1_UNSUPPORTED_MESSAGE: &str = "X.509 version 1 certificates cannot be verified; create a version 3 certificate with `quorlited cert`, or with \
     `openssl x509 -req` and `-extfile`";

/// The error text that rustls returns for an X.509 version 1 certificate.
const RUSTLS_VERSION_1_ERROR: &str = "UnsupportedCertVersion";

/// The DER encoding of the common name OID, 2.5.4.3.
const COMMON_NAME_OID: &[u8] = &[0x55, 0x04, 0x03];

/// How long before a certificate expires the server starts to log warnings.
const EXPIRY_WARNING_THRESHOLD: Duration = Duration::from_hours(30 * 24);

/// Interval between certificate expiry warnings.
const EXPIRY_WARNING_INTERVAL: Duration = Duration::from_hours(24);

/// Maximum size of a TLS record between nodes. A record can be decrypted only when it is complete, so the default of 16
/// KiB would hide the progress of a transfer over a slow link.
const INTER_NODE_RECORD_BYTES_MAX: usize = 4096;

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

/// The TLS options of one port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsOptions {
    /// PEM file with the certificate, followed by its chain.
    pub cert: PathBuf,
    /// PEM file with the certificate's private key.
    pub key: PathBuf,
    /// PEM file with the trusted CA certificates, or `None` to use the system's CAs.
    pub ca: Option<PathBuf>,
    /// Whether clients must present a trusted certificate (mutual TLS).
    pub verifies_clients: bool,
    /// The common name that a client's certificate must have, or `None` to accept any name.
    pub common_name: Option<String>,
}

/// How a node verifies the certificates of the peers that it dials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerVerification {
    /// Accept any certificate without verifying its issuer or name.
    Disabled,
    /// Require a trusted certificate for the dialed host.
    DialedHost,
    /// Require a trusted certificate for this name.
    Name(String),
}

/// Performs the TLS handshake on accepted connections. Clones share the certificate.
#[derive(Clone, Debug)]
pub struct Acceptor {
    config: Arc<ReloadingConfig<ServerConfig>>,
    certificate: Arc<Certificate>,
}

/// Performs the TLS handshake on connections to other nodes.
#[derive(Clone, Debug)]
pub struct Connector {
    config: Arc<ReloadingConfig<ClientConfig>>,
    /// The name that a server's certificate must be valid for, or `None` to use the dialed host.
    name: Option<ServerName<'static>>,
}

impl TlsOptions {
    /// Creates an acceptor that offers `protocols` through ALPN, in order of preference. Pass an empty list if the port
    /// has only one protocol.
    pub fn create_acceptor(&self, protocols: &[&str]) -> Result<Acceptor, Error> {
        let authorities = self.load_authorities(self.verifies_clients)?;
        let certificate = Certificate::open(&self.cert, &self.key)?;
        let protocols: Vec<_> = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        self.build_acceptor(certificate, authorities, move |config| {
            config.alpn_protocols.clone_from(&protocols)
        })
    }

    /// Creates the acceptor and the connector for inter-node TLS. Both present the same certificate.
    pub fn create_inter_node_tls(&self, verification: &ServerVerification) -> Result<(Acceptor, Connector), Error> {
        let certificate = Certificate::open(&self.cert, &self.key)?;
        let verifies_servers = *verification != ServerVerification::Disabled;
        let authorities = self.load_authorities(self.verifies_clients || verifies_servers)?;
        let servers = if verifies_servers { authorities.clone() } else { None };
        let connector = Connector::new(Arc::clone(&certificate), servers, verification)?;
        let limit_records = |config: &mut ServerConfig| config.max_fragment_size = Some(INTER_NODE_RECORD_BYTES_MAX);
        Ok((self.build_acceptor(certificate, authorities, limit_records)?, connector))
    }

    /// Loads the trusted CAs. A configured CA file is always read and validated. Without one, the system's CAs are
    /// loaded only if `verifies_peers` is true.
    fn load_authorities(&self, verifies_peers: bool) -> Result<Option<LoadedAuthorities>, Error> {
        let version = self.ca.as_deref().and_then(file_version);
        let trust_store = match &self.ca {
            Some(path) => TrustStore::read(path)?,
            None if verifies_peers => TrustStore::from_system(),
            None => return Ok(None),
        };
        Ok(Some(LoadedAuthorities {
            trust_store: Arc::new(trust_store),
            path: self.ca.clone(),
            version,
        }))
    }

    fn build_acceptor(
        &self,
        certificate: Arc<Certificate>,
        authorities: Option<LoadedAuthorities>,
        customize: impl Fn(&mut ServerConfig) + Send + Sync + 'static,
    ) -> Result<Acceptor, Error> {
        let options = self.clone();
        let presented = Arc::clone(&certificate);
        let client_authorities = if self.verifies_clients { authorities } else { None };
        let config = ReloadingConfig::new(client_authorities, move |clients| {
            let mut config = options.build_server_config(Arc::clone(&presented), clients)?;
            customize(&mut config);
            Ok(config)
        })?;
        Ok(Acceptor { config, certificate })
    }

    fn build_server_config(
        &self,
        certificate: Arc<Certificate>,
        clients: Option<Arc<TrustStore>>,
    ) -> Result<ServerConfig, Error> {
        let builder = ServerConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .map_err(|source| self.unusable_certificate_error(source))?;
        let builder = match clients {
            Some(authorities) => {
                let check = PeerVerifier::new(Some(authorities), self.common_name.clone());
                builder.with_client_cert_verifier(Arc::new(check))
            }
            None => builder.with_no_client_auth(),
        };
        Ok(builder.with_cert_resolver(certificate))
    }

    fn unusable_certificate_error(&self, source: rustls::Error) -> Error {
        Error::Unusable {
            path: self.cert.clone(),
            source,
        }
    }
}

impl Acceptor {
    /// Performs the TLS handshake on an accepted connection.
    pub async fn accept<S>(&self, socket: S) -> io::Result<server::TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        TlsAcceptor::from(self.config.reload_if_changed()).accept(socket).await
    }

    /// Returns how many times the certificate was loaded.
    pub fn load_count(&self) -> u64 {
        self.certificate.load_count()
    }

    /// Returns the earliest expiry in the chain that the next handshake would present, in seconds since the Unix epoch.
    /// Returns `None` if that is unknown, e.g. for an X.509 version 1 certificate.
    pub fn certificate_expires_at_s(&self) -> Option<u64> {
        self.certificate
            .reload_if_changed()
            .cert
            .iter()
            .filter_map(expires_at_s)
            .min()
    }

    /// Calls [`find_expiring`] for the chain that the next handshake would present.
    pub fn find_expiring_certificate(&self, warning_time: Duration) -> Option<ExpiringCertificate> {
        find_expiring(&self.certificate.reload_if_changed().cert, warning_time)
    }
}

impl Connector {
    fn new(
        certificate: Arc<Certificate>,
        servers: Option<LoadedAuthorities>,
        verification: &ServerVerification,
    ) -> Result<Self, Error> {
        let name = match verification {
            ServerVerification::Name(name) => {
                Some(ServerName::try_from(name.clone()).map_err(|_| Error::ServerName(name.clone()))?)
            }
            ServerVerification::Disabled | ServerVerification::DialedHost => None,
        };
        let config = ReloadingConfig::new(servers, move |servers| {
            let mut config = ClientConfig::builder_with_provider(crypto_provider())
                .with_safe_default_protocol_versions()
                .map_err(|source| Error::Unusable {
                    path: certificate.path().to_owned(),
                    source,
                })?
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(PeerVerifier::new(servers, None)))
                .with_client_cert_resolver(Arc::<Certificate>::clone(&certificate));
            config.max_fragment_size = Some(INTER_NODE_RECORD_BYTES_MAX);
            Ok(config)
        })?;
        Ok(Self { config, name })
    }

    /// Performs the TLS handshake on a connection to `address` (`host:port`).
    pub async fn connect(&self, address: &str, socket: TcpStream) -> io::Result<client::TlsStream<TcpStream>> {
        let name = match &self.name {
            Some(name) => name.clone(),
            None => parse_server_name(address)?,
        };
        TlsConnector::from(self.config.reload_if_changed())
            .connect(name, socket)
            .await
    }
}

/// The CAs that were loaded at startup.
#[derive(Clone)]
struct LoadedAuthorities {
    trust_store: Arc<TrustStore>,
    /// The CA bundle, or `None` for the system's CAs.
    path: Option<PathBuf>,
    /// The version of the bundle just before it was read.
    version: Option<FileVersion>,
}

/// Builds a rustls configuration that trusts the given CAs, or that does not verify peers.
type BuildConfigFn<C> = dyn Fn(Option<Arc<TrustStore>>) -> Result<C, Error> + Send + Sync;

/// A rustls configuration that is rebuilt when its CA bundle changes. Rebuilding also empties the session cache.
struct ReloadingConfig<C> {
    ca: Option<PathBuf>,
    build: Box<BuildConfigFn<C>>,
    /// The configuration, and the version of the bundle at the last load attempt, successful or not.
    current: Mutex<(Arc<C>, Option<FileVersion>)>,
}

impl<C> ReloadingConfig<C> {
    fn new(
        authorities: Option<LoadedAuthorities>,
        build: impl Fn(Option<Arc<TrustStore>>) -> Result<C, Error> + Send + Sync + 'static,
    ) -> Result<Arc<Self>, Error> {
        let (trust_store, ca, version) = match authorities {
            Some(loaded) => (Some(loaded.trust_store), loaded.path, loaded.version),
            None => (None, None, None),
        };
        Ok(Arc::new(Self {
            ca,
            current: Mutex::new((Arc::new(build(trust_store)?), version)),
            build: Box::new(build),
        }))
    }

    /// Returns the configuration for the next handshake.
    fn reload_if_changed(&self) -> Arc<C> {
        let mut current = self.current.lock();
        let (config, version) = &mut *current;
        if let Some(path) = &self.ca
            && let found = file_version(path)
            && std::mem::replace(version, found) != found
        {
            match TrustStore::read(path).and_then(|trust_store| (self.build)(Some(Arc::new(trust_store)))) {
                Ok(rebuilt) => {
                    info!(ca = %path.display(), "reloaded CA bundle");
                    *config = Arc::new(rebuilt);
                }
                Err(error) => warn!(%error, "could not reload CA bundle; keeping the previous bundle"),
            }
        }
        Arc::clone(config)
    }
}

impl<C> fmt::Debug for ReloadingConfig<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReloadingConfig")
            .field("ca", &self.ca)
            .finish_non_exhaustive()
    }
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

/// Extracts the TLS server name from `address`.
fn parse_server_name(address: &str) -> io::Result<ServerName<'static>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    ServerName::try_from(host.to_owned()).map_err(|_| {
        let text = format!(
            "{host} is not a valid TLS server name; set -node-verify-server-name to the name in the peer's \
             certificate"
        );
        io::Error::new(io::ErrorKind::InvalidInput, text)
    })
}

/// Returns the cryptography provider for all connections.
#[expect(
    deprecated,
    reason = "rustls prefers a post-quantum provider, whose C code takes minutes to build"
)]
fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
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
    fn subjects(&self) -> &[DistinguishedName] {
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
    fn verify_server_chain(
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
    fn verify_client_chain(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        if self.contains(certificate) {
            return Ok(());
        }
        let clients = self.clients.as_ref().ok_or(CertificateError::UnknownIssuer)?;
        clients.verify_client_cert(certificate, intermediates, now).map(|_| ())
    }

    /// Returns whether `certificate` is itself one of the CA certificates. As with any trust anchor, its validity
    /// period is then ignored.
    fn contains(&self, certificate: &CertificateDer<'_>) -> bool {
        self.ca_certificates.iter().any(|listed| listed == certificate)
    }
}

/// A certificate and its private key. Each handshake checks both files for changes, so rotation needs no restart or
/// signal.
#[derive(Debug)]
struct Certificate {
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

/// File metadata that changes when the file is written or replaced: inode, length, and status change time in seconds and
/// nanoseconds. Unlike the modification time, that time also changes when a file becomes readable, e.g. when `tar` sets
/// the owner of a certificate that it has extracted.
type FileVersion = (u64, u64, i64, i64);

impl Certificate {
    /// Loads a certificate and its private key.
    fn open(cert: &Path, key: &Path) -> Result<Arc<Self>, Error> {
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

    fn path(&self) -> &Path {
        &self.cert
    }

    /// Returns how many times the certificate was loaded successfully.
    fn load_count(&self) -> u64 {
        self.load_count.load(Ordering::Relaxed)
    }

    /// Returns the certificate and key to present, reloading them if their files have changed.
    fn reload_if_changed(&self) -> Arc<CertifiedKey> {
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

fn file_versions(cert: &Path, key: &Path) -> Option<[FileVersion; 2]> {
    Some([file_version(cert)?, file_version(key)?])
}

fn file_version(path: &Path) -> Option<FileVersion> {
    let file = std::fs::metadata(path).ok()?;
    Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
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

fn read_file(path: &Path) -> Result<Vec<u8>, Error> {
    std::fs::read(path).map_err(|source| Error::Read {
        path: path.to_owned(),
        source,
    })
}

/// A trusted certificate does not have the required common name.
#[derive(Debug, thiserror::Error)]
#[error("certificate has common name {found:?}, expected {expected:?}")]
struct WrongCommonName {
    found: String,
    expected: String,
}

/// Verifies both server and client certificates.
#[derive(Debug)]
struct PeerVerifier {
    /// The trusted CAs, or `None` to accept any issuer.
    authorities: Option<Arc<TrustStore>>,
    /// The common name that a certificate must have, or `None` to accept any name.
    common_name: Option<String>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl PeerVerifier {
    fn new(authorities: Option<Arc<TrustStore>>, common_name: Option<String>) -> Self {
        Self {
            authorities,
            common_name,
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
            authorities.verify_client_chain(end_entity, intermediates, now)?;
        }
        self.check_common_name(end_entity)?;
        Ok(ClientCertVerified::assertion())
    }

    impl_signature_checks!();
}

/// Extracts the public key from an X.509 version 1 certificate. Returns `None` for other versions, which rustls parses
/// itself.
///
/// ```text
///  SEQUENCE { SEQUENCE { serial, algorithm, issuer, dates, subject, key }, algorithm, signature }
/// ```
fn parse_v1_public_key<'c>(certificate: &'c CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'c>> {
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

/// Returns whether a DER-encoded key or certificate uses the P-521 curve, which the `ring` provider does not support.
fn uses_p521_curve(der: &[u8]) -> bool {
    /// The OID 1.3.132.0.35, including its tag and length.
    const P521_CURVE_OID: &[u8] = &[0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23];
    der.windows(P521_CURVE_OID.len()).any(|window| window == P521_CURVE_OID)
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
