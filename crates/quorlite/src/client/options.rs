//! Connection options shared by the subcommands that connect to a cluster: node addresses, credentials, TLS and
//! proxies.
//!
//! The options come from command-line flags, from the environment variables `RQLITE_HOST`, `QUORLITE_USER` and
//! `QUORLITE_PASSWORD`, and from the standard proxy variables such as `HTTPS_PROXY`.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::time::Duration;

use client::{ClientSettings, ClientTlsOptions, Credentials, Endpoints, PORT_DEFAULT, Scheme, split_host_port};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use crate::Error;
use crate::arguments::{CliArgs, CliFlag};

#[cfg(test)]
mod tests {
    mod password;
}

/// Default for `--http-timeout`.
const HTTP_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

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
pub fn parse_client_settings(arguments: &CliArgs, endpoints: Endpoints) -> Result<ClientSettings, Error> {
    Ok(ClientSettings {
        endpoints,
        credentials: resolve_credentials(arguments)?.map(|(user, password)| Credentials::Password { user, password }),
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
