//! Connection options shared by the subcommands that connect to a cluster: node addresses, credentials, TLS and
//! proxies.
//!
//! The options come from command-line flags, from the environment variables `RQLITE_HOST`, `QUORLITE_USER` and
//! `QUORLITE_PASSWORD`, and from the standard proxy variables such as `HTTPS_PROXY`.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use reqwest::{Certificate, Identity, NoProxy, Proxy};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use crate::Error;
use crate::arguments::{CliArgs, CliFlag};
use crate::client::{ClientError, ClientSettings};

#[cfg(test)]
mod tests {
    mod password;
    mod target;
}

/// Default for `--http-timeout`.
const HTTP_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// Default HTTP port of a node.
pub const PORT_DEFAULT: u16 = 4001;

/// Flag for the nodes to connect to.
pub const HOST_FLAG: CliFlag = flag(
    "host",
    Some('H'),
    Some("HOST[:PORT],…"),
    "node to connect to (default: 127.0.0.1); additional hosts are used for failover",
);
/// Flag for the HTTP port of the node.
pub const PORT_FLAG: CliFlag = flag("port", Some('p'), Some("PORT"), "HTTP port of the node (default: 4001)");
/// Flag for failover nodes.
pub const ALTERNATIVES_FLAG: CliFlag = flag(
    "alternatives",
    Some('a'),
    Some("HOST:PORT,…"),
    "additional nodes to try if a node is unreachable",
);
/// Flag for the URL scheme.
pub const SCHEME_FLAG: CliFlag = flag("scheme", Some('s'), Some("SCHEME"), "http (default) or https");
/// Flag for the URL path prefix of nodes behind a reverse proxy.
pub const PREFIX_FLAG: CliFlag = flag("prefix", Some('P'), Some("PATH"), "URL path prefix (default: /)");
/// Flag that disables certificate verification.
pub const INSECURE_FLAG: CliFlag = flag("insecure", Some('i'), None, "do not verify the server's certificate");
/// Flag for the file of trusted certificate authorities.
pub const CA_CERT_FLAG: CliFlag = flag(
    "ca-cert",
    Some('c'),
    Some("FILE"),
    "path to the CA certificate used to verify the server",
);
/// Flag for the client's certificate.
pub const CLIENT_CERT_FLAG: CliFlag = flag(
    "client-cert",
    Some('d'),
    Some("FILE"),
    "path to the client certificate for mutual TLS",
);
/// Flag for the client's private key.
pub const CLIENT_KEY_FLAG: CliFlag = flag(
    "client-key",
    Some('k'),
    Some("FILE"),
    "path to the client's private key",
);
/// Flag for the user name, optionally followed by the password.
pub const USER_FLAG: CliFlag = flag(
    "user",
    Some('u'),
    Some("NAME[:PASSWORD]"),
    "user name, optionally with a password; a password on the command line is visible to other users in ps output, \
     so prefer --password-file, QUORLITE_PASSWORD or the password prompt",
);
/// Flag for the password file.
pub const PASSWORD_FILE_FLAG: CliFlag = flag(
    "password-file",
    None,
    Some("FILE"),
    "read the password for --user from FILE",
);

/// Creates a flag definition. See [`CliFlag`] for the meaning of the parameters.
pub const fn flag(long: &'static str, short: Option<char>, value: Option<&'static str>, help: &'static str) -> CliFlag {
    CliFlag {
        long,
        short,
        value,
        help,
    }
}

/// Builds the client settings from the flags.
pub fn parse_client_settings(arguments: &CliArgs) -> Result<ClientSettings, Error> {
    Ok(ClientSettings {
        user: resolve_credentials(arguments)?,
        timeout: arguments.duration("http-timeout")?.unwrap_or(HTTP_TIMEOUT_DEFAULT),
        tls: ClientTlsOptions {
            is_insecure: arguments.is_set("insecure"),
            ca_cert: arguments.value("ca-cert").map(Into::into),
            client_cert: arguments.value("client-cert").map(Into::into),
            client_key: arguments.value("client-key").map(Into::into),
        },
    })
}

/// Determines the node addresses from the flags. If no flag sets the host, port or scheme, falls back to `rqlite_host`,
/// which is the value of the `RQLITE_HOST` environment variable.
pub fn parse_endpoints(arguments: &CliArgs, rqlite_host: Option<&str>) -> Result<Endpoints, Error> {
    let has_address_flag = ["host", "port", "scheme"]
        .iter()
        .any(|flag| arguments.value(flag).is_some());
    let mut endpoints = match rqlite_host.filter(|text| !text.is_empty() && !has_address_flag) {
        Some(text) => Endpoints::parse(text).map_err(|reason| Error::Usage(format!("RQLITE_HOST={text}: {reason}")))?,
        None if arguments.value("host").is_some_and(|host| host.contains("//")) => {
            let url = arguments.value("host").unwrap_or_default();
            let has_conflict = arguments.value("port").or(arguments.value("scheme")).is_some();
            if has_conflict {
                return Err(Error::Usage(format!(
                    "--host {url} is a URL and cannot be combined with --scheme or --port"
                )));
            }
            Endpoints::parse(url).map_err(|reason| Error::Usage(format!("--host {url}: {reason}")))?
        }
        None => {
            let scheme = arguments.value("scheme").unwrap_or("http");
            let scheme = Scheme::parse(scheme)
                .ok_or_else(|| Error::Usage(format!("--scheme: invalid value {scheme:?}; expected http or https")))?;
            let text = arguments.value("host").unwrap_or("127.0.0.1");
            let (text, others) = text.split_once(',').unwrap_or((text, ""));
            let (host, host_port) =
                split_host_port(text).map_err(|reason| Error::Usage(format!("--host {text}: {reason}")))?;
            let port = arguments.number("port")?;
            if host_port.is_some() && port.is_some() && host_port != port {
                return Err(Error::Usage(format!("the port in --host {text} conflicts with --port")));
            }
            let mut endpoints = Endpoints::new(scheme, host, port.or(host_port).unwrap_or(PORT_DEFAULT));
            endpoints.add_hosts(others, port.unwrap_or(PORT_DEFAULT));
            endpoints
        }
    };
    if let Some(hosts) = arguments.value("alternatives") {
        endpoints.add_hosts(hosts, PORT_DEFAULT);
    }
    if let Some(prefix) = arguments.value("prefix") {
        if !prefix.starts_with('/') || !prefix.ends_with('/') {
            return Err(Error::Usage(format!(
                "--prefix: {prefix:?} must begin and end with a slash"
            )));
        }
        prefix.clone_into(&mut endpoints.prefix);
    }
    Ok(endpoints)
}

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
            scheme => Scheme::parse(scheme.trim_end_matches(':')).ok_or("the scheme must be http or https")?,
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
fn split_host_port(text: &str) -> Result<(&str, Option<u16>), &'static str> {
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
#[derive(Debug, Default)]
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

impl ClientTlsOptions {
    /// Builds an HTTP client with these settings. Fails if a certificate or key file is unusable.
    pub fn build_client(&self, scheme: Scheme, connect_timeout: Duration) -> Result<reqwest::Client, ClientError> {
        let builder = self.create_client_builder(scheme)?.connect_timeout(connect_timeout);
        builder.build().map_err(|error| ClientError::from_reqwest(&error))
    }

    /// Creates a client builder with these TLS settings. The system's root certificates are loaded only for HTTPS,
    /// because loading them adds milliseconds to the startup time.
    #[expect(
        deprecated,
        reason = "rustls deprecates this in favor of a post-quantum crypto provider, whose C code takes minutes to build"
    )]
    fn create_client_builder(&self, scheme: Scheme) -> Result<reqwest::ClientBuilder, ClientError> {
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
            let certificates = Certificate::from_pem_bundle(&read_file(path)?)
                .map_err(|error| invalid_certificate_error(path, &error))?;
            if certificates.is_empty() {
                return Err(invalid_certificate_error(path, &"file contains no certificate"));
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
            builder =
                builder.identity(Identity::from_pem(&pem).map_err(|error| invalid_certificate_error(path, &error))?);
        }
        Ok(builder)
    }
}

fn read_file(path: &Path) -> Result<Vec<u8>, ClientError> {
    std::fs::read(path).map_err(|source| ClientError::File {
        path: path.to_owned(),
        source,
    })
}

fn invalid_certificate_error(path: &Path, reason: &dyn std::fmt::Display) -> ClientError {
    ClientError::Certificate {
        path: path.to_owned(),
        reason: reason.to_string(),
    }
}

/// Loopback addresses, which always bypass the proxy.
const LOOPBACK_HOSTS: &str = "localhost,127.0.0.0/8,::1";

/// Returns the proxies from `HTTP_PROXY` and `HTTPS_PROXY`. Hosts in `NO_PROXY` and loopback addresses bypass the
/// proxies. Scripts written for rqlite rely on this behavior, which matches Go's HTTP client.
fn proxies_from_environment() -> Result<Vec<Proxy>, ClientError> {
    let bypass_hosts = format!("{LOOPBACK_HOSTS},{}", env_var_any_case("NO_PROXY").unwrap_or_default());
    let mut proxies = Vec::new();
    for (name, build) in [
        ("HTTP_PROXY", Proxy::http as fn(String) -> _),
        ("HTTPS_PROXY", Proxy::https),
    ] {
        if let Some(address) = env_var_any_case(name) {
            let proxy = build(address.clone())
                .map_err(|_| ClientError::Usage(format!("invalid proxy URL in {name}={address}")))?;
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

/// Returns the user name and password for HTTP Basic authentication, if a user is configured.
///
/// The name comes from `--user`, or else from `QUORLITE_USER`. The password comes from the first of these that is
/// available: a user given as `NAME:PASSWORD`, `--password-file`, `QUORLITE_PASSWORD`, or a terminal prompt. Only a
/// password on the command line is visible to other users in `ps`.
///
/// # Errors
///
/// Returns [`Error::Usage`] if the password is missing, cannot be read, or is given both as `NAME:PASSWORD` and with
/// `--password-file`. It is also an error if `--user` contains more than one colon, or if `--password-file` is given
/// without a user.
pub fn resolve_credentials(arguments: &CliArgs) -> Result<Option<(String, String)>, Error> {
    let sources = CredentialSources {
        user: arguments.value("user").map(str::to_owned),
        file: arguments.value("password-file").map(str::to_owned),
        environment_user: non_empty_env_var("QUORLITE_USER"),
        environment_password: non_empty_env_var("QUORLITE_PASSWORD"),
    };
    sources.resolve(prompt_password)
}

#[derive(Default)]
struct CredentialSources {
    user: Option<String>,
    file: Option<String>,
    environment_user: Option<String>,
    environment_password: Option<String>,
}

impl CredentialSources {
    fn resolve(
        self,
        prompt: impl FnOnce(&str) -> io::Result<Option<String>>,
    ) -> Result<Option<(String, String)>, Error> {
        let (name, password) = match (self.user, self.environment_user) {
            (Some(user), _) => match user.split(':').collect::<Vec<_>>().as_slice() {
                [name] => ((*name).to_owned(), None),
                [name, password] => ((*name).to_owned(), Some((*password).to_owned())),
                _ => {
                    let text = "--user: expected NAME:PASSWORD with one colon; use --password-file for a password that \
                         contains a colon";
                    return Err(Error::Usage(text.to_owned()));
                }
            },
            (None, Some(user)) => match user.split_once(':') {
                Some((name, password)) => (name.to_owned(), Some(password.to_owned())),
                None => (user, None),
            },
            (None, None) if self.file.is_some() => {
                return Err(Error::Usage("--password-file requires --user NAME".to_owned()));
            }
            (None, None) => return Ok(None),
        };
        if password.is_some() && self.file.is_some() {
            let text = format!("the password for {name} was given twice; use either NAME:PASSWORD or --password-file");
            return Err(Error::Usage(text));
        }
        if let Some(path) = &self.file {
            let text = std::fs::read_to_string(path)
                .map_err(|error| Error::Usage(format!("--password-file {path}: {error}")))?;
            // Remove the trailing newline that editors and `echo` add to a file.
            return Ok(Some((name, text.trim_end_matches(['\r', '\n']).to_owned())));
        }
        if let Some(password) = password.or(self.environment_password) {
            return Ok(Some((name, password)));
        }
        let entered = prompt(&name).map_err(|error| Error::Usage(format!("could not read the password: {error}")))?;
        let missing = || {
            Error::Usage(format!(
                "no password for user {name}; set QUORLITE_PASSWORD or use --password-file"
            ))
        };
        entered
            .ok_or_else(missing)
            .map(|password| Some((name.clone(), password)))
    }
}

/// Prompts for a password with echo disabled. Returns `None` if stdin is not a terminal.
fn prompt_password(name: &str) -> io::Result<Option<String>> {
    let stdin = io::stdin();
    if !stdin.is_terminal() {
        return Ok(None);
    }
    write!(io::stderr(), "Password for {name}:\x20")?;
    let original = tcgetattr(&stdin)?;
    let mut no_echo = original.clone();
    no_echo.local_modes.remove(LocalModes::ECHO);
    tcsetattr(&stdin, OptionalActions::Flush, &no_echo)?;
    let mut line = String::new();
    let read = stdin.lock().read_line(&mut line);
    tcsetattr(&stdin, OptionalActions::Flush, &original)?;
    writeln!(io::stderr())?;
    read.map(|_| Some(line.trim_end_matches(['\r', '\n']).to_owned()))
}

fn non_empty_env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
