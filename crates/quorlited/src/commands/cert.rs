//! The `quorlited cert`, `quorlited password` and `quorlited token` subcommands, which generate TLS certificates and
//! hashed credentials for the users file.
//!
//! `quorlited cert DIR HOST…` writes these files to `DIR`:
//!
//! ```text
//!  ca.pem     CA certificate, for all clients and nodes    created once
//!  ca.key     CA private key; do not copy it to a node     created once
//!  HOST.pem   node certificate                             reissued on every run
//!  HOST.key   node private key                             created once, so it always matches the certificate
//! ```
//!
//! With `--cluster`, the command writes a directory for each host instead; see `cluster`.

mod authority;
mod backup_key;
mod cluster;
mod credentials;
mod files;
mod host;
mod renewal;
mod settings;
mod summary;

use std::fs;
use std::io::{self, BufRead, IsTerminal, Write};
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use auth::users;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use self::authority::{CertificateAuthority, load_or_create_key};
use self::files::{PUBLIC_MODE, write_atomically};
use self::host::{Host, parse_hosts};
use crate::process::file_error;

#[cfg(test)]
mod tests;

/// The arguments of `quorlited cert`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The first run also creates a certificate authority (CA) in the directory. Certificates are also valid for
localhost, and expire after 10 years; the CA does not expire. To add a host, or to renew its certificate without
--cluster, run the command again with the host's name.

With --cluster, every run generates the passwords, tokens and host keys that are missing, renews the certificates that
are invalid or expire within 90 days, and lists what it has changed. To rotate a secret, delete its file. The CA and the
backup key are never replaced. The directory contains:
  hosts/HOST/    the files for /etc/quorlite on that host; every run updates them, so do not edit them
  shared/        users.json, and any other files that you add; every run copies them to all hosts' directories
  clients/       the credentials of the users admin, app and monitor, and settings for the shell
  cluster.json   the hosts and their names; after you edit the list, run the command again, which reissues the
                 certificates whose names have changed
  ca.pem         the CA's certificate
  ca.key         the CA's private key, which is needed only to issue certificates"
)]
pub struct CertArguments {
    /// Write a directory for each host, with its certificate, the users and the settings of the systemd service (see
    /// docs/operations/production.md).
    #[arg(long)]
    cluster: bool,
    /// HTTP port of a new cluster (default: 4001); Raft uses the next port.
    #[arg(long, requires = "cluster", value_parser = clap::value_parser!(u16).range(1..65535))]
    port: Option<u16>,
    /// Directory for the generated files.
    directory: PathBuf,
    /// A DNS name or an IP address, or a comma-separated list of them for one machine, e.g. db1.lan,10.0.0.1; the nodes
    /// of a cluster connect to the first name.
    #[arg(required_unless_present = "cluster")]
    hosts: Vec<String>,
}

/// Runs `quorlited cert`, and returns its output.
pub(super) fn run(arguments: &CertArguments) -> Result<String> {
    if arguments.cluster {
        cluster::generate_cluster(&arguments.directory, &arguments.hosts, arguments.port)
    } else {
        generate_certificates(&arguments.directory, &arguments.hosts)
    }
}

/// Generates certificates for `hosts` in `dir`, and returns a summary that lists where to copy each file.
///
/// # Errors
///
/// Fails if a host name is invalid, in which case no file is written, or if `dir` contains a CA from another tool or
/// the files of a cluster.
pub fn generate_certificates(dir: &Path, hosts: &[String]) -> Result<String> {
    let hosts = parse_hosts(hosts)?;
    ensure!(
        hosts.iter().all(|host| host.name() != "ca"),
        "the host name \"ca\" is reserved because its files would overwrite ca.pem and ca.key; list another name \
         first, e.g. ca.lan,ca"
    );
    ensure!(
        !dir.join(cluster::DEFINITION_FILE).exists(),
        "{} contains the files of a cluster; use --cluster to add a host, or another directory for other certificates",
        dir.display()
    );
    fs::create_dir_all(dir).map_err(file_error("create", dir))?;
    let authority = CertificateAuthority::load_or_create(dir)?;
    for host in &hosts {
        let key = load_or_create_key(&dir.join(format!("{}.key", host.name())))?;
        let certificate = authority.issue_certificate(host, &key)?;
        let path = dir.join(format!("{}.pem", host.name()));
        write_atomically(&path, certificate.as_bytes(), PUBLIC_MODE)?;
    }
    Ok(format_summary(&dir.to_string_lossy(), &hosts))
}

/// Formats the final output of `quorlited cert`, which lists the generated files and where to copy each of them.
fn format_summary(dir: &str, hosts: &[Host]) -> String {
    let dir = dir.trim_end_matches('/');
    let mut text = format!("{dir}/ca.pem   CA certificate: copy to every node and client\n");
    for host in hosts.iter().map(Host::name) {
        text += &format!("{dir}/{host}.pem, {dir}/{host}.key   copy to {host} only\n");
    }
    text + &format!("{dir}/ca.key   CA private key: store it securely, and do not copy it to any node")
}

/// Reads a password from standard input, and returns its hash.
pub(super) fn read_and_hash_password() -> io::Result<String> {
    let password = read_password()?;
    let password = password.trim_end_matches(['\r', '\n']);
    if password.is_empty() {
        return Err(io::Error::other("no password on standard input"));
    }
    users::hash_password(password).map_err(io::Error::other)
}

/// Generates an API token, and returns two lines of output: the token and its hash.
pub(super) fn generate_token_and_hash() -> io::Result<String> {
    let token = users::generate_token().map_err(io::Error::other)?;
    let hash = users::hash_token(&token);
    Ok(format!("token       {token}\ntoken_hash  {hash}"))
}

/// Reads a line from standard input. On a terminal, prints a prompt and disables echo.
fn read_password() -> io::Result<String> {
    let stdin = io::stdin();
    let mut line = String::new();
    if !stdin.is_terminal() {
        stdin.lock().read_line(&mut line)?;
        return Ok(line);
    }
    write!(io::stderr(), "Password: ")?;
    let original = tcgetattr(&stdin)?;
    let mut no_echo = original.clone();
    no_echo.local_modes.remove(LocalModes::ECHO);
    tcsetattr(&stdin, OptionalActions::Flush, &no_echo)?;
    let read = stdin.lock().read_line(&mut line);
    tcsetattr(&stdin, OptionalActions::Flush, &original)?;
    writeln!(io::stderr())?;
    read.map(|_| line)
}
