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

    /// Parses `[SCHEME:]//HOST[:PORT]` or `HOST[:PORT]`, optionally followed by more comma-separated hosts.
    pub fn parse(text: &str) -> Result<Endpoints, String> {
        let (text, others) = text.split_once(',').unwrap_or((text, ""));
        let (scheme, rest) = text.split_once("//").unwrap_or(("", text));
        let scheme = match scheme {
            "" => Scheme::Http,
            scheme => Scheme::parse(scheme.trim_end_matches(':')).ok_or("the URL scheme must be http or https")?,
        };
        let (host, port) = split_host_port(rest.trim_end_matches('/'))?;
        if host.is_empty() {
            return Err("missing host".to_owned());
        }
        let mut endpoints = Endpoints::new(scheme, host, port.unwrap_or(PORT_DEFAULT));
        endpoints.add_hosts(others, PORT_DEFAULT);
        Ok(endpoints)
    }

    /// Appends the failover hosts in the comma-separated list `hosts`, skipping duplicates. `port` is used for any host
    /// that does not specify a port.
    pub fn add_hosts(&mut self, hosts: &str, port: u16) {
        let hosts = hosts.split(',').map(str::trim).filter(|host| !host.is_empty());
        for host in hosts {
            let host = host
                .split_once("//")
                .map_or(host, |(_, host)| host)
                .trim_end_matches('/');
            let host = if host.rsplit_once(':').is_some_and(|(_, port)| !port.contains(']')) {
                host.to_owned()
            } else {
                join_host_port(host, port)
            };
            if !self.hosts.contains(&host) {
                self.hosts.push(host);
            }
        }
    }
}

/// Splits `HOST[:PORT]`. An IPv6 address must be in brackets if a port follows.
pub fn split_host_port(text: &str) -> Result<(&str, Option<u16>), &'static str> {
    match text.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => {
            Ok((host, Some(port.parse().map_err(|_| "invalid port")?)))
        }
        _ => Ok((text, None)),
    }
}

/// Returns `HOST:PORT`, with brackets around an IPv6 address.
fn join_host_port(host: &str, port: u16) -> String {
    if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// Idle time before the first TCP keepalive probe, and the interval between probes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// The connection is closed after this many unacknowledged keepalive probes.
const KEEPALIVE_RETRIES: u32 = 3;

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
    pub(crate) fn build_http_client(&self, connect_timeout: Duration) -> Result<reqwest::Client, SettingsError> {
        let builder = self.tls.create_client_builder(self.endpoints.scheme)?;
        let built = builder.connect_timeout(connect_timeout).build();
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
            // Bulk transfers have no timeout. Without TCP keepalive, a download would hang forever if the server's
            // machine lost power.
            .tcp_keepalive(KEEPALIVE_INTERVAL)
            .tcp_keepalive_interval(KEEPALIVE_INTERVAL)
            .tcp_keepalive_retries(KEEPALIVE_RETRIES)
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
    std::fs::read(path).map_err(|error| invalid_file_error(path, &error))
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
            let proxy =
                build(address.clone()).map_err(|_| SettingsError(format!("invalid proxy URL in {name}={address}")))?;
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
