//! Sets up `--secure` mode: authentication, and mutual TLS on the HTTP and Raft ports.

use std::io::{Read, Write};
use std::net::{SocketAddrV4, TcpStream};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use crate::shell;
use crate::topology::Topology;

/// Contents of the users file, which defines a single user. Joining nodes and clients all authenticate as that user.
/// [`AUTHORIZATION`] contains the same credentials in base64.
const USERS_JSON: &str = r#"[{"username": "ada", "password": "s3cret", "perms": ["all"]}]"#;

/// The value of the `Authorization` header of every request.
pub const AUTHORIZATION: &str = "Basic YWRhOnMzY3JldA==";

/// Additional node flags. `@` is replaced with the certificate directory.
const SECURE_NODE_FLAGS: &str = "-http-cert @/node.pem -http-key @/node.key -http-ca-cert @/ca.pem -http-verify-client \
                     -node-cert @/node.pem -node-key @/node.key -node-ca-cert @/ca.pem -node-verify-client \
                     -auth @/users.json -join-as ada";

/// The suite's TLS and authentication settings.
pub struct SecuritySettings {
    /// Additional flags for each node.
    pub flags: Vec<String>,
    config: Arc<ClientConfig>,
}

impl SecuritySettings {
    /// Generates certificates for all node addresses with `quorlited cert`, and writes the users file.
    pub fn create(dir: &Path, bin: &Path, topology: &Topology, nodes: usize) -> Result<SecuritySettings> {
        let dir = dir.join("certificates");
        let addresses = (0..nodes).flat_map(|node| {
            [
                topology.http_address(node).ip().to_string(),
                topology.advertised_address(node).ip().to_string(),
            ]
        });
        let names: Vec<String> = std::iter::once("node".to_owned()).chain(addresses).collect();
        let bin = bin.to_string_lossy();
        let dir_text = dir.to_string_lossy();
        shell::run(&[&bin, "cert", &dir_text, &names.join(",")])?;
        std::fs::write(dir.join("users.json"), USERS_JSON)?;
        Ok(SecuritySettings {
            flags: SECURE_NODE_FLAGS
                .split_whitespace()
                .map(|flag| flag.replace('@', &dir_text))
                .collect(),
            config: Arc::new(build_client_config(&dir)?),
        })
    }

    /// Performs the TLS handshake on `socket`, which must have timeouts set.
    pub fn handshake(&self, address: SocketAddrV4, mut socket: TcpStream) -> std::io::Result<ClientStream> {
        let name = ServerName::IpAddress((*address.ip()).into());
        let mut connection = ClientConnection::new(self.config.clone(), name).map_err(std::io::Error::other)?;
        while connection.is_handshaking() {
            connection.complete_io(&mut socket)?;
        }
        Ok(ClientStream::Tls(Box::new(StreamOwned::new(connection, socket))))
    }
}

/// Builds a client configuration that trusts the cluster's CA and presents a certificate signed by it.
fn build_client_config(dir: &Path) -> Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(dir.join("ca.pem"))?)?;
    let certificate = CertificateDer::from_pem_file(dir.join("node.pem"))?;
    let key = PrivateKeyDer::from_pem_file(dir.join("node.key"))?;
    #[expect(deprecated, reason = "the whole workspace uses this provider; see net::tls")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![certificate], key)
        .context("could not load the client certificate")
}

/// A TCP connection, with or without TLS.
pub enum ClientStream {
    /// Plain TCP.
    Plain(TcpStream),
    /// TLS.
    Tls(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl ClientStream {
    /// Returns the underlying socket.
    pub fn socket(&self) -> &TcpStream {
        match self {
            ClientStream::Plain(socket) => socket,
            ClientStream::Tls(stream) => &stream.sock,
        }
    }
}

impl Read for ClientStream {
    fn read(&mut self, bytes: &mut [u8]) -> std::io::Result<usize> {
        match self {
            ClientStream::Plain(socket) => socket.read(bytes),
            ClientStream::Tls(stream) => stream.read(bytes),
        }
    }
}

impl Write for ClientStream {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        match self {
            ClientStream::Plain(socket) => socket.write(bytes),
            ClientStream::Tls(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> std::io::Result<()> {
        match self {
            ClientStream::Plain(socket) => socket.flush(),
            ClientStream::Tls(stream) => stream.flush(),
        }
    }
}
