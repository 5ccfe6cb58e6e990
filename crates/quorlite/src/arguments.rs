//! Command-line options that several subcommands share: node addresses, credentials and TLS.
//!
//! Without options, the address comes from `QUORLITE_URL` or `RQLITE_HOST`, the CA from `QUORLITE_CA_CERT`, and the
//! credentials from `QUORLITE_USER` and `QUORLITE_PASSWORD`, or from `QUORLITE_TOKEN`.

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::{BoolishValueParser, PossibleValuesParser, TypedValueParser as _};
use clap::{Arg, ArgAction, Args};
use client::{
    ClientSettings, ClientTlsOptions, Credentials, Endpoints, PORT_DEFAULT, Scheme, may_contain_secret, split_host_port,
};
use common::terminal::read_password;

#[cfg(test)]
mod tests;

/// How long to wait for a response, unless the subcommand has an option for it.
pub const HTTP_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// The node to connect to if neither an option nor the environment names one.
const HOST_DEFAULT: &str = "127.0.0.1";

/// The command line is invalid in a way that clap cannot detect. Subcommands exit with code 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UsageError(pub String);

/// Parses a non-negative duration in Go's syntax (e.g. `1m30s`), or a plain number of seconds.
pub fn parse_duration(text: &str) -> Result<Duration, &'static str> {
    let parsed = match text.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        Err(_) if text.starts_with('-') => None,
        Err(_) => common::duration::parse(text),
    };
    parsed.ok_or("expected a number of seconds or a duration such as 500ms or 1m30s")
}

/// Parses the value of `--prefix`.
fn parse_prefix(text: &str) -> Result<String, &'static str> {
    if !text.starts_with('/') || !text.ends_with('/') {
        return Err("must begin and end with a slash");
    }
    Ok(text.to_owned())
}

/// Lets a boolean flag take an optional value, as in `--insecure=false`, which rqlite's tools accept.
pub fn allow_boolean_value(flag: Arg) -> Arg {
    flag.action(ArgAction::Set)
        .value_parser(BoolishValueParser::new())
        .value_name("BOOL")
        .num_args(0..=1)
        .require_equals(true)
        .default_value("false")
        .default_missing_value("true")
        .hide_default_value(true)
        .hide_possible_values(true)
}

/// Which nodes to connect to, and how.
#[derive(Args)]
#[command(next_help_heading = "Connection options", mut_arg("insecure", allow_boolean_value))]
pub struct ConnectionArguments {
    /// Node to connect to, or its URL (default: QUORLITE_URL, or 127.0.0.1); additional hosts are used for failover.
    #[arg(short = 'H', long, value_name = "HOST[:PORT],…")]
    host: Option<String>,
    /// HTTP port of the node (default: 4001).
    #[arg(short, long)]
    port: Option<u16>,
    /// Additional nodes to try if a node is unreachable.
    #[arg(short, long, value_name = "HOST:PORT,…")]
    alternatives: Option<String>,
    /// URL scheme (default: http).
    #[arg(short, long, value_parser = PossibleValuesParser::new(["http", "https"]).map(|name| match name.as_str() {
        "https" => Scheme::Https,
        _ => Scheme::Http,
    }))]
    scheme: Option<Scheme>,
    /// Path prefix to add to request URLs if the nodes are behind a reverse proxy, e.g. /quorlite/.
    #[arg(short = 'P', long, value_name = "PATH", default_value = "/", value_parser = parse_prefix)]
    prefix: String,
    #[command(flatten)]
    credentials: CredentialArguments,
    /// Do not verify the server's certificate.
    #[arg(short, long)]
    insecure: bool,
    /// Path to the CA certificate used to verify the server (default: QUORLITE_CA_CERT).
    #[arg(short, long, value_name = "FILE")]
    ca_cert: Option<PathBuf>,
    /// Path to the client certificate for mutual TLS.
    #[arg(short = 'd', long, value_name = "FILE")]
    client_cert: Option<PathBuf>,
    /// Path to the client's private key.
    #[arg(short = 'k', long, value_name = "FILE")]
    client_key: Option<PathBuf>,
}

impl ConnectionArguments {
    /// Combines the options with the environment. May prompt for a password.
    pub fn resolve(&self) -> Result<ClientSettings, UsageError> {
        let endpoints = self.endpoints(env_var)?;
        self.check_tls_options(endpoints.scheme, env_var)?;
        Ok(ClientSettings {
            endpoints,
            credentials: self.credentials.resolve()?,
            timeout: HTTP_TIMEOUT_DEFAULT,
            tls: ClientTlsOptions {
                is_insecure: self.insecure,
                ca_cert: self.ca_cert.clone().or_else(ca_cert_from_environment),
                client_cert: self.client_cert.clone(),
                client_key: self.client_key.clone(),
            },
        })
    }

    /// Fails if a certificate is configured for plain HTTP, because the user would believe that the credentials and the
    /// data are encrypted.
    fn check_tls_options(&self, scheme: Scheme, env_var: impl Fn(&str) -> Option<String>) -> Result<(), UsageError> {
        // A scheme on the command line overrides the environment, which may describe another cluster.
        let names_scheme = self.scheme.is_some() || self.host.as_deref().is_some_and(is_url);
        let options = [
            ("--ca-cert", self.ca_cert.is_some()),
            ("--client-cert", self.client_cert.is_some()),
            ("--client-key", self.client_key.is_some()),
            (
                "QUORLITE_CA_CERT",
                !names_scheme && env_var("QUORLITE_CA_CERT").is_some(),
            ),
        ];
        match options.iter().find(|(_, is_set)| *is_set) {
            Some((name, _)) if scheme == Scheme::Http => Err(UsageError(format!(
                "{name} requires HTTPS; use an https:// URL or --scheme https"
            ))),
            _ => Ok(()),
        }
    }

    /// Uses `url`, which was given as an argument, as if it were the value of `--host`.
    pub fn set_url(&mut self, url: String) -> Result<(), UsageError> {
        match self.host.replace(url) {
            Some(_) => Err(UsageError("a URL argument cannot be combined with --host".to_owned())),
            None => Ok(()),
        }
    }

    /// Determines the node addresses. Uses those in the environment only if no option sets the host, port or scheme.
    fn endpoints(&self, env_var: impl Fn(&str) -> Option<String>) -> Result<Endpoints, UsageError> {
        let hosts = self.host.as_deref().unwrap_or(HOST_DEFAULT);
        let invalid = |reason: &str| invalid_hosts_error("--host", hosts, reason);
        let mut endpoints = match (self.port, self.scheme) {
            (None, None) if self.host.is_none() => default_endpoints(&env_var)?,
            (None, None) if hosts.contains('/') => parse_endpoints("--host", hosts)?,
            _ if hosts.contains('/') => return Err(invalid("a URL cannot be combined with --scheme or --port")),
            (port, scheme) => {
                let (first, others) = hosts.split_once(',').unwrap_or((hosts, ""));
                let (host, host_port) = split_host_port(first).map_err(invalid)?;
                if host_port.is_some() && port.is_some() && host_port != port {
                    return Err(invalid("the port in this address conflicts with --port"));
                }
                let port = port.unwrap_or(PORT_DEFAULT);
                let mut endpoints = Endpoints::new(scheme.unwrap_or(Scheme::Http), host, host_port.unwrap_or(port));
                endpoints.add_hosts(others, port).map_err(invalid)?;
                endpoints
            }
        };
        if self.scheme.is_none() {
            inherit_https(&mut endpoints, hosts, &env_var);
        }
        let alternatives = self.alternatives.as_deref().unwrap_or_default();
        endpoints
            .add_hosts(alternatives, PORT_DEFAULT)
            .map_err(|reason| invalid_hosts_error("--alternatives", alternatives, reason))?;
        endpoints
            .set_prefix(&self.prefix)
            .map_err(|reason| invalid_hosts_error("--prefix", &self.prefix, reason))?;
        Ok(endpoints)
    }
}

/// Returns the node addresses for a command line that has none. `env_var` looks up an environment variable.
fn default_endpoints(env_var: impl Fn(&str) -> Option<String>) -> Result<Endpoints, UsageError> {
    for name in ["QUORLITE_URL", "RQLITE_HOST"] {
        if let Some(text) = env_var(name) {
            return parse_endpoints(name, &text);
        }
    }
    Ok(Endpoints::new(Scheme::Http, HOST_DEFAULT, PORT_DEFAULT))
}

/// Selects HTTPS if `QUORLITE_URL` does, unless `addresses` name a scheme. Otherwise, choosing another node on the
/// command line would send the credentials from the environment unencrypted.
fn inherit_https(endpoints: &mut Endpoints, addresses: &str, env_var: impl Fn(&str) -> Option<String>) {
    let default = env_var("QUORLITE_URL").and_then(|url| Endpoints::parse(&url).ok());
    if !addresses.contains("://") && default.is_some_and(|default| default.scheme == Scheme::Https) {
        endpoints.scheme = Scheme::Https;
    }
}

/// Returns whether the environment contains credentials, and `url` names a server that `QUORLITE_URL` does not list.
pub fn leaks_environment_credentials(url: &str, env_var: impl Fn(&str) -> Option<String>) -> bool {
    let secrets = ["QUORLITE_USER", "QUORLITE_PASSWORD", "QUORLITE_TOKEN"];
    if secrets.iter().all(|name| env_var(name).is_none()) {
        return false;
    }
    let cluster = env_var("QUORLITE_URL").and_then(|text| Endpoints::parse(&text).ok());
    let (Some(cluster), Ok(target)) = (cluster, Endpoints::parse(url)) else {
        return true;
    };
    target.scheme != cluster.scheme || target.hosts.iter().any(|host| !cluster.hosts.contains(host))
}

/// Returns the path of the CA certificate for a command line that has none.
pub fn ca_cert_from_environment() -> Option<PathBuf> {
    env_var("QUORLITE_CA_CERT").map(PathBuf::from)
}

/// Returns whether a command-line argument is a URL, as opposed to a file name or SQL.
pub fn is_url(argument: &str) -> bool {
    let has_url_syntax = argument.contains("://") || argument.contains("authToken=");
    has_url_syntax && !has_several_words(argument)
}

/// Returns whether `argument` has whitespace that an address cannot have. A space can follow the comma between two hosts,
/// and a value from a file can end with a line break.
fn has_several_words(argument: &str) -> bool {
    argument.trim().replace(", ", ",").contains(char::is_whitespace)
}

/// Parses a list of node addresses. `source` is the option or environment variable that the list comes from.
pub fn parse_endpoints(source: &str, text: &str) -> Result<Endpoints, UsageError> {
    Endpoints::parse(text).map_err(|reason| invalid_hosts_error(source, text, reason))
}

/// Builds the error for an invalid list of node addresses. The message never includes a password or a token.
fn invalid_hosts_error(source: &str, text: &str, reason: &str) -> UsageError {
    UsageError(if may_contain_secret(text) {
        format!(
            "{source}: an address cannot contain credentials or parameters; remove them, and set QUORLITE_TOKEN or \
             use --user"
        )
    } else {
        format!("{source}={text}: {reason}")
    })
}

/// A user name and password, or an API token. It has no `Debug` implementation, because `user` may contain a password.
#[derive(Args)]
struct CredentialArguments {
    /// User name, optionally with a password; a password on the command line is visible to other users in ps output,
    /// so prefer --password-file, QUORLITE_PASSWORD or the password prompt.
    #[arg(short, long, value_name = "NAME[:PASSWORD]")]
    user: Option<String>,
    /// Read the password for --user from FILE.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Authenticate with the API token in FILE instead of a password; you can also set QUORLITE_TOKEN.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["user", "password_file"])]
    token_file: Option<PathBuf>,
}

impl CredentialArguments {
    /// Returns the credentials, if any are configured. Options take precedence over environment variables.
    ///
    /// The password comes from the first of these that is available: a user given as `NAME:PASSWORD`,
    /// `--password-file`, `QUORLITE_PASSWORD`, or a terminal prompt.
    ///
    /// # Errors
    ///
    /// Fails if a secret is missing, cannot be read, or is given twice.
    fn resolve(&self) -> Result<Option<Credentials>, UsageError> {
        self.resolve_with_env_and_prompt(env_var, prompt_password)
            .map_err(UsageError)
    }

    fn resolve_with_env_and_prompt(
        &self,
        env_var: impl Fn(&str) -> Option<String>,
        prompt: impl FnOnce(&str) -> io::Result<Option<String>>,
    ) -> Result<Option<Credentials>, String> {
        if let Some(path) = &self.token_file {
            return parse_token(&read_secret("--token-file", path)?).map(Some);
        }
        let login = match (&self.user, env_var("QUORLITE_USER"), env_var("QUORLITE_TOKEN")) {
            (Some(user), ..) => user.clone(),
            (None, Some(_), Some(_)) => return Err("set either QUORLITE_USER or QUORLITE_TOKEN, not both".to_owned()),
            (None, Some(user), None) => user,
            (None, None, _) if self.password_file.is_some() => {
                return Err("--password-file requires --user NAME".to_owned());
            }
            (None, None, token) => return token.as_deref().map(parse_token).transpose(),
        };
        let (user, password) = match (login.split_once(':'), &self.password_file, env_var("QUORLITE_PASSWORD")) {
            (Some((user, _)), Some(_), _) => {
                return Err(format!(
                    "the password for {user} was given twice; use either NAME:PASSWORD or --password-file"
                ));
            }
            (Some((user, password)), None, _) => (user.to_owned(), password.to_owned()),
            (None, Some(path), _) => (login, read_secret("--password-file", path)?),
            (None, None, Some(password)) => (login, password),
            (None, None, None) => {
                let entered = prompt(&login).map_err(|error| format!("could not read the password: {error}"))?;
                let missing = format!("no password for user {login}; set QUORLITE_PASSWORD or use --password-file");
                (login, entered.ok_or(missing)?)
            }
        };
        Ok(Some(Credentials::Password { user, password }))
    }
}

/// Returns the credentials for one of two clusters. They come from `token_file`, or from variables such as
/// `QUORLITE_SOURCE_TOKEN` if `prefix` is `QUORLITE_SOURCE_`, so that neither cluster receives the other's.
pub fn resolve_prefixed_credentials(
    prefix: &str,
    token_file: Option<PathBuf>,
) -> Result<Option<Credentials>, UsageError> {
    let arguments = CredentialArguments {
        user: None,
        password_file: None,
        token_file,
    };
    let add_prefix = |text: &str| text.replace("QUORLITE_", prefix);
    let resolved = arguments.resolve_with_env_and_prompt(|name| env_var(&add_prefix(name)), prompt_password);
    resolved.map_err(|message| UsageError(add_prefix(&message)))
}

fn parse_token(text: &str) -> Result<Credentials, String> {
    match text.trim() {
        token if !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic()) => {
            Ok(Credentials::Token(token.to_owned()))
        }
        _ => Err("invalid API token; expected only the token that `quorlited user` printed".to_owned()),
    }
}

/// Reads a file, and removes the trailing newline that editors and `echo` add.
fn read_secret(option: &str, path: &Path) -> Result<String, String> {
    let text = common::text::read_file(path).map_err(|error| format!("{option} {}: {error}", path.display()))?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

/// Prompts for a password with echo disabled. Returns `None` if stdin is not a terminal.
fn prompt_password(name: &str) -> io::Result<Option<String>> {
    if !io::stdin().is_terminal() {
        return Ok(None);
    }
    read_password(&format!("Password for {name}: ")).map(Some)
}

/// Returns the value of an environment variable, or `None` if it is unset or empty.
pub fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
