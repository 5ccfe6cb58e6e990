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

mod certificate;
mod crypto;
mod error;
mod files;
mod reload;
mod trust;
mod verifier;
pub(crate) mod x509;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use crate::tls::certificate::Certificate;
use crate::tls::crypto::crypto_provider;
use crate::tls::files::file_version;
use crate::tls::reload::{LoadedAuthorities, ReloadingConfig};
use crate::tls::trust::ListedExpiry;
use crate::tls::verifier::PeerVerifier;

pub use crate::tls::certificate::read_cert_and_key;
pub use crate::tls::error::Error;
pub(crate) use crate::tls::error::classify_tls_error;
pub use crate::tls::files::read_certificates;
pub use crate::tls::trust::TrustStore;
pub use crate::tls::x509::{ExpiringCertificate, expires_at_s, find_expiring};

/// Maximum size of a TLS record between nodes. A record can be decrypted only when it is complete, so the default of 16
/// KiB would hide the progress of a transfer over a slow link.
const INTER_NODE_RECORD_BYTES_MAX: usize = 4096;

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
    /// Returns whether clients must have a certificate, but anyone can get a valid one from a public CA.
    pub fn trusts_public_clients(&self) -> bool {
        self.verifies_clients && self.ca.is_none() && self.common_name.is_none()
    }

    /// Creates an acceptor that offers `protocols` through ALPN, in order of preference. Pass an empty list if the port
    /// has only one protocol.
    pub fn create_acceptor(&self, protocols: &[&str]) -> Result<Acceptor, Error> {
        let authorities = self.load_authorities(self.verifies_clients)?;
        let certificate = Certificate::open(&self.cert, &self.key)?;
        let protocols: Vec<_> = protocols.iter().map(|name| name.as_bytes().to_vec()).collect();
        self.build_acceptor(certificate, authorities, ListedExpiry::Enforced, move |config| {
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
        let acceptor = self.build_acceptor(certificate, authorities, ListedExpiry::Ignored, limit_records)?;
        Ok((acceptor, connector))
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
        expiry: ListedExpiry,
        customize: impl Fn(&mut ServerConfig) + Send + Sync + 'static,
    ) -> Result<Acceptor, Error> {
        let options = self.clone();
        let presented = Arc::clone(&certificate);
        let client_authorities = if self.verifies_clients { authorities } else { None };
        let config = ReloadingConfig::new(client_authorities, move |clients| {
            let mut config = options.build_server_config(Arc::clone(&presented), clients, expiry)?;
            customize(&mut config);
            Ok(config)
        })?;
        Ok(Acceptor { config, certificate })
    }

    fn build_server_config(
        &self,
        certificate: Arc<Certificate>,
        clients: Option<Arc<TrustStore>>,
        expiry: ListedExpiry,
    ) -> Result<ServerConfig, Error> {
        let builder = ServerConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .map_err(|source| self.unusable_certificate_error(source))?;
        let builder = match clients {
            Some(authorities) => {
                let check = PeerVerifier::new(Some(authorities), self.common_name.clone(), expiry);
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
    /// Returns `None` if that is unknown.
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
                .with_custom_certificate_verifier(Arc::new(PeerVerifier::new(servers, None, ListedExpiry::Ignored)))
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

/// Returns a verifier for the connections of another library. It requires a certificate for the dialed host from one of
/// the `authorities`, or accepts any certificate if they are `None`.
pub fn create_server_verifier(authorities: Option<TrustStore>) -> Arc<dyn ServerCertVerifier> {
    Arc::new(PeerVerifier::new(
        authorities.map(Arc::new),
        None,
        ListedExpiry::Enforced,
    ))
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
