//! Connection settings: node addresses, credentials, TLS, and the standard proxy variables such as `HTTPS_PROXY`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use common::root_cause;
use reqwest::{Certificate, Identity, NoProxy, Proxy};

#[cfg(test)]
mod tests;

/// Default HTTP port of a node.
pub const PORT_DEFAULT: u16 = 4001;

/// How to connect to a cluster.
#[derive(Debug, Clone)]
pub struct ClientSettings {
    /// The nodes to connect to first. Other nodes can be discovered from them.
    pub endpoints: Endpoints,
    /// The credentials, or `None` to connect anonymously.
    pub credentials: Option<Credentials>,
    /// Timeout for the response headers, and for each later read of the body.
    pub timeout: Duration,
    /// TLS settings.
    pub tls: ClientTlsOptions,
}

/// How a client authenticates.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// HTTP Basic authentication.
    Password {
        /// The user name.
        user: String,
        /// The user's password.
        password: String,
    },
    /// A bearer token.
    Token(String),
}

impl Credentials {
    /// Returns the value of the `Authorization` header.
    pub(crate) fn header_value(&self) -> String {
        match self {
            Credentials::Password { user, password } => {
                format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")))
            }
            Credentials::Token(token) => format!("Bearer {token}"),
        }
    }
}

/// Formats the credentials without revealing the password or token.
impl std::fmt::Debug for Credentials {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Credentials")
    }
}

/// An error caused by an invalid or unreadable certificate, private key or proxy environment variable. The message
/// names the file or variable.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct SettingsError(String);

/// Scheme of a URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scheme {
    /// Plaintext HTTP.
    Http,
    /// HTTP over TLS.
    Https,
}

impl Scheme {
    /// Parses `http` or `https`.
    pub fn parse(text: &str) -> Option<Scheme> {
        match text {
            "http" => Some(Scheme::Http),
            "https" => Some(Scheme::Https),
            _ => None,
        }
    }

    /// Returns the port of a URL that has this scheme and no port.
    fn url_port_default(self) -> u16 {
        match self {
            Scheme::Http => PORT_DEFAULT,
            Scheme::Https => 443,
        }
    }

    /// Returns the scheme as it appears in a URL.
    pub fn name(self) -> &'static str {
        match self {
            Scheme::Http => "http",
            Scheme::Https => "https",
        }
    }
}

/// The addresses of a cluster's nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoints {
    /// Scheme for all nodes.
    pub scheme: Scheme,
    /// `HOST:PORT` of each node, in failover order. Never empty.
    pub hosts: Vec<String>,
    /// Prefix of all paths; begins and ends with a slash.
    pub prefix: String,
}

impl Endpoints {
    /// Creates endpoints with the single node `host:port`.
    pub fn new(scheme: Scheme, host: &str, port: u16) -> Endpoints {
        Endpoints {
            scheme,
            hosts: vec![join_host_port(host, port)],
            prefix: "/".to_owned(),
        }
    }

    /// Parses `[SCHEME:]//HOST[:PORT][/PREFIX]` or `HOST[:PORT][/PREFIX]`, optionally followed by more comma-separated
    /// hosts. The default port is 443 for `https://`, as in a browser, and [`PORT_DEFAULT`] otherwise.
    ///
    /// # Errors
    ///
    /// Returns the reason why `text` is invalid.
    pub fn parse(text: &str) -> Result<Endpoints, &'static str> {
        let (first, others) = text.split_once(',').unwrap_or((text, ""));
        let first = Address::parse(first)?;
        let scheme = first.scheme.unwrap_or(Scheme::Http);
        let port = scheme.url_port_default();
        let mut endpoints = Endpoints::new(scheme, first.host, first.port.unwrap_or(port));
        endpoints.set_prefix(first.path)?;
        endpoints.add_hosts(others, port)?;
        Ok(endpoints)
    }

    /// Appends the failover hosts in the comma-separated list `hosts`, skipping duplicates. `port` is used for any host
    /// that specifies neither a port nor a scheme.
    ///
    /// # Errors
    ///
    /// Returns the reason why one of the addresses is invalid.
    pub fn add_hosts(&mut self, hosts: &str, port: u16) -> Result<(), &'static str> {
        for text in hosts.split(',').map(str::trim).filter(|text| !text.is_empty()) {
            let address = Address::parse(text)?;
            self.set_prefix(address.path)?;
            let port_default = address.scheme.map_or(port, Scheme::url_port_default);
            let host = join_host_port(address.host, address.port.unwrap_or(port_default));
            if !self.hosts.contains(&host) {
                self.hosts.push(host);
            }
        }
        Ok(())
    }

    /// Sets the path prefix of all nodes. Does nothing if `path` is empty or `/`.
    ///
    /// # Errors
    ///
    /// Fails if `path` is not a plain URL path, or if a different prefix is already set.
    pub fn set_prefix(&mut self, path: &str) -> Result<(), &'static str> {
        if path.contains(['?', '#']) || !path.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("the path prefix cannot contain a query, a fragment or unescaped special characters");
        }
        let prefix = match path.trim_matches('/') {
            "" => return Ok(()),
            path => format!("/{path}/"),
        };
        if self.prefix != "/" && self.prefix != prefix {
            return Err("all nodes must have the same path prefix");
        }
        self.prefix = prefix;
        Ok(())
    }
}

/// The parts of one node's address.
struct Address<'t> {
    scheme: Option<Scheme>,
    host: &'t str,
    port: Option<u16>,
    path: &'t str,
}

impl<'t> Address<'t> {
    fn parse(text: &'t str) -> Result<Self, &'static str> {
        // A slash in a password would otherwise turn the rest of the password into the path.
        reject_secrets(text)?;
        let (scheme, rest) = text.split_once("//").unwrap_or(("", text));
        let scheme = match scheme {
            "" => None,
            name => Some(Scheme::parse(name.trim_end_matches(':')).ok_or("the URL scheme must be http or https")?),
        };
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (host, port) = split_host_port(authority)?;
        if host.is_empty() {
            return Err("missing host");
        }
        Ok(Address {
            scheme,
            host,
            port,
            path,
        })
    }
}

/// Splits `HOST[:PORT]`. An IPv6 address must be in brackets if a port follows.
pub fn split_host_port(text: &str) -> Result<(&str, Option<u16>), &'static str> {
    reject_secrets(text)?;
    match text.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => {
            Ok((host, Some(port.parse().map_err(|_| "invalid port")?)))
        }
        _ => Ok((text, None)),
    }
}

/// Returns whether `address` has credentials or parameters, such as `authToken`. It must then not be printed.
pub fn may_contain_secret(address: &str) -> bool {
    address.contains(['@', '?', '&', '='])
}

fn reject_secrets(address: &str) -> Result<(), &'static str> {
    if may_contain_secret(address) {
        return Err("an address cannot contain credentials or parameters");
    }
    Ok(())
}

/// Returns `HOST:PORT`, with brackets around an IPv6 address.
fn join_host_port(host: &str, port: u16) -> String {
    if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// A connection is closed after this many unacknowledged keepalive probes.
const KEEPALIVE_RETRIES: u32 = 3;

/// The timeouts of a TCP connection. Neither limits how long a healthy node may take to respond.
#[derive(Debug, Clone, Copy)]
pub struct ConnectionTimeouts {
    /// Timeout for establishing the connection, including the TLS handshake.
    pub connect: Duration,
    /// The connection is closed if the other machine acknowledges neither data nor keepalive probes for about this long,
    /// e.g. because it has lost power. A health check cannot detect that if its connection leads to another machine, as
    /// it can behind a Kubernetes Service. On Linux, this also limits how long the server may stop reading a request.
    pub dead_peer: Duration,
}

impl ConnectionTimeouts {
    /// A value for [`Self::dead_peer`] that tolerates a slow network, and a server that pauses during an upload.
    pub const DEAD_PEER_TOLERANT: Duration = Duration::from_secs(30);
}

/// TLS settings: the trusted certificate authorities and the client certificate.
#[derive(Debug, Clone, Default)]
pub struct ClientTlsOptions {
    /// Whether to skip verification of the server's certificate.
    pub is_insecure: bool,
    /// CA bundle to trust instead of the system's root certificates.
    pub ca_cert: Option<PathBuf>,
    /// Client certificate for mutual TLS.
    pub client_cert: Option<PathBuf>,
    /// Private key of the client certificate.
    pub client_key: Option<PathBuf>,
}

impl ClientSettings {
    /// Builds an HTTP client with the TLS settings. The client does not include the credentials, so the caller must add
    /// them to each request.
    ///
    /// # Errors
    ///
    /// Fails if a certificate, a private key or a proxy environment variable is invalid or cannot be read.
    pub(crate) fn build_http_client(&self, timeouts: ConnectionTimeouts) -> Result<reqwest::Client, SettingsError> {
        let keepalive_interval = timeouts.dead_peer / KEEPALIVE_RETRIES;
        let builder = self
            .tls
            .create_client_builder(self.endpoints.scheme)?
            .connect_timeout(timeouts.connect)
            .tcp_keepalive(keepalive_interval)
            .tcp_keepalive_interval(keepalive_interval)
            .tcp_keepalive_retries(KEEPALIVE_RETRIES);
        // Keepalive probes are not sent while data is unacknowledged.
        #[cfg(target_os = "linux")]
        let builder = builder.tcp_user_timeout(timeouts.dead_peer);
        let built = builder.build();
        built.map_err(|error| SettingsError(format!("could not create the HTTP client: {}", root_cause(&error))))
    }
}

impl ClientTlsOptions {
    /// Creates a client builder with these TLS settings. The system's root certificates are loaded only for HTTPS,
    /// because loading them adds milliseconds to the startup time.
    #[expect(
        deprecated,
        reason = "rustls deprecates this in favor of a post-quantum crypto provider, whose C code takes minutes to build"
    )]
    fn create_client_builder(&self, scheme: Scheme) -> Result<reqwest::ClientBuilder, SettingsError> {
        // The whole workspace uses ring as its crypto provider, because ring builds without cmake. Ignore the result:
        // an error only means that a provider is already installed.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut builder = reqwest::Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .tcp_nodelay(true)
            .http1_only()
            .no_proxy()
            .tls_danger_accept_invalid_certs(self.is_insecure);
        for proxy in proxies_from_environment()? {
            builder = builder.proxy(proxy);
        }
        if let Some(path) = &self.ca_cert {
            let certificates =
                Certificate::from_pem_bundle(&read_file(path)?).map_err(|error| invalid_file_error(path, &error))?;
            if certificates.is_empty() {
                return Err(invalid_file_error(path, &"file contains no certificate"));
            }
            builder = builder.tls_certs_only(certificates);
        } else if scheme == Scheme::Http {
            builder = builder.tls_certs_only([]);
        }
        if let Some(path) = &self.client_cert {
            let mut pem = read_file(path)?;
            if let Some(key) = &self.client_key {
                pem.push(b'\n');
                pem.extend(read_file(key)?);
            }
            builder = builder.identity(Identity::from_pem(&pem).map_err(|error| invalid_file_error(path, &error))?);
        }
        Ok(builder)
    }
}

fn read_file(path: &Path) -> Result<Vec<u8>, SettingsError> {
    common::text::read_pem_file(path).map_err(|error| invalid_file_error(path, &error))
}

fn invalid_file_error(path: &Path, reason: &dyn std::fmt::Display) -> SettingsError {
    SettingsError(format!("{}: {reason}", path.display()))
}

/// Loopback addresses, which always bypass the proxy.
const LOOPBACK_HOSTS: &str = "localhost,127.0.0.0/8,::1";

/// Returns the proxies from `HTTP_PROXY` and `HTTPS_PROXY`. Hosts in `NO_PROXY` and loopback addresses bypass the
/// proxies. Scripts written for rqlite rely on this behavior, which matches Go's HTTP client.
fn proxies_from_environment() -> Result<Vec<Proxy>, SettingsError> {
    let bypass_hosts = format!("{LOOPBACK_HOSTS},{}", env_var_any_case("NO_PROXY").unwrap_or_default());
    let mut proxies = Vec::new();
    for (name, build) in [
        ("HTTP_PROXY", Proxy::http as fn(String) -> _),
        ("HTTPS_PROXY", Proxy::https),
    ] {
        if let Some(address) = env_var_any_case(name) {
            // The URL may contain a password.
            let proxy = build(address).map_err(|_| SettingsError(format!("invalid proxy URL in {name}")))?;
            proxies.push(proxy.no_proxy(NoProxy::from_string(&bypass_hosts)));
        }
    }
    Ok(proxies)
}

/// Returns the value of the environment variable `name`, or of its lower-case spelling if `name` is not set. Returns
/// `None` for an empty value.
fn env_var_any_case(name: &str) -> Option<String> {
    let value = std::env::var(name).or_else(|_| std::env::var(name.to_lowercase()));
    value.ok().filter(|value| !value.is_empty())
}
