//! `quorlited cert`, which generates TLS certificates.
//!
//! `quorlited cert DIR HOST…` writes these files to `DIR`:
//!
//! ```text
//!  ca.pem     CA certificate, for all clients and nodes    created once
//!  ca.key     CA private key; do not copy it to a node     created once
//!  HOST.pem   node certificate                             reissued on every run
//!  HOST.key   node private key                             created once, so it always matches the certificate
//! ```

pub(super) mod authority;
pub(super) mod host;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use self::authority::{CertificateAuthority, load_or_create_key};
use self::host::{Host, parse_hosts};
use super::files::{PUBLIC_MODE, is_setup_directory, write_atomically};
use crate::process::file_error;

#[cfg(test)]
mod tests;

/// The arguments of `quorlited cert`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The first run also creates a certificate authority (CA) in the directory. Certificates are also valid for
localhost, and expire after 10 years; the CA does not expire. To add a host, or to renew its certificate, run the
command again with the host's name. To generate all the files of a cluster, use `quorlited setup`."
)]
pub struct CertArguments {
    /// Directory for the generated files.
    directory: PathBuf,
    /// A DNS name or an IP address, or a comma-separated list of them for one machine, e.g. db1.lan,10.0.0.1.
    #[arg(required = true)]
    hosts: Vec<String>,
}

/// Runs `quorlited cert`, and returns its output.
pub(super) fn run(arguments: &CertArguments) -> Result<String> {
    generate_certificates(&arguments.directory, &arguments.hosts)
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
        !is_setup_directory(dir),
        "{} contains the files of a cluster; use `quorlited setup` to add a host, or another directory for other \
         certificates",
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
