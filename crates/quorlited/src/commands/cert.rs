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
//! With `--cluster`, the command writes a directory for each host instead; see [`cluster`].

mod cluster;
mod files;
mod host;
mod settings;

use std::fs;
use std::io::{self, BufRead, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Result, anyhow, ensure};
use auth::users;
use net::tls::TrustStore;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SerialNumber,
};
use ring::rand::{SecureRandom, SystemRandom};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use self::files::{PUBLIC_MODE, SECRET_MODE, write_atomically};
use self::host::{Host, parse_hosts};
use crate::process::file_error;

#[cfg(test)]
mod tests;

const CERTIFICATE_LIFETIME: Duration = Duration::from_hours(10 * 365 * 24);

/// The CA effectively never expires. Clients such as OpenSSL reject every certificate of an expired CA, so a renewed
/// certificate would otherwise be useless until `ca.pem` had been replaced on all clients.
const CA_EXPIRY_YEAR: i32 = 9999;

/// Certificates are backdated by this much, so that machines whose clocks are behind accept them immediately.
const CLOCK_SKEW_MAX: Duration = Duration::from_hours(24);

const CA_COMMON_NAME: &str = "Quorlite cluster CA";

/// Length of a certificate's serial number in bytes. X.509 allows up to 20 bytes.
const SERIAL_NUMBER_BYTES: usize = 16;

/// Names added to every certificate, so that local clients can connect.
const LOOPBACK_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The longest common name that X.509 allows, in bytes.
const COMMON_NAME_BYTES_MAX: usize = 64;

/// The arguments of `quorlited cert`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "The first run also creates a certificate authority (CA) in the directory. Certificates are also valid for
localhost, and expire after 10 years; the CA does not expire. To add a host or to renew its certificate, run the
command again with the host's name. The command never replaces a key, a password or a token.

With --cluster, the directory contains:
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

/// The CA in the files `ca.pem` and `ca.key`.
struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    certificate_path: PathBuf,
}

impl CertificateAuthority {
    /// Loads the CA in `dir`, or creates it if it has no certificate yet.
    fn load_or_create(dir: &Path) -> Result<Self> {
        let certificate_path = dir.join("ca.pem");
        let key_path = dir.join("ca.key");
        ensure!(
            key_path.exists() || !certificate_path.exists(),
            "could not sign certificates: {} is missing; put the CA's private key back",
            key_path.display()
        );
        let key = load_or_create_key(&key_path)?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, CA_COMMON_NAME);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params.not_before = (SystemTime::now() - CLOCK_SKEW_MAX).into();
        params.not_after = rcgen::date_time_ymd(CA_EXPIRY_YEAR, 1, 1);
        if !certificate_path.exists() {
            let certificate = params
                .self_signed(&key)
                .map_err(file_error("sign", &certificate_path))?;
            write_atomically(&certificate_path, certificate.pem().as_bytes(), PUBLIC_MODE)?;
        }
        Ok(Self {
            issuer: Issuer::new(params, key),
            certificate_path,
        })
    }

    /// Returns a new certificate for `host` and its `key`, in PEM format.
    fn issue_certificate(&self, host: &Host, key: &KeyPair) -> Result<String> {
        let certificate = host_certificate_params(host)
            .and_then(|params| params.signed_by(key, &self.issuer))
            .map_err(|error| anyhow!("could not sign the certificate for {}: {error}", host.name()))?;
        // The issuer is rebuilt from `ca.key` and a fixed name instead of being parsed from `ca.pem`. Verify the new
        // certificate against `ca.pem`, to detect a CA that some other tool created.
        let trusted = TrustStore::read(&self.certificate_path)?.verify_for_host(certificate.der(), host.name());
        trusted.map_err(|error| {
            let path = self.certificate_path.display();
            anyhow!("CA certificate {path} was not created by this command: {error}; choose another directory")
        })?;
        Ok(certificate.pem())
    }
}

/// Returns the certificate parameters for one machine. Nodes connect to each other, so the certificate allows both
/// server and client authentication.
fn host_certificate_params(host: &Host) -> Result<CertificateParams, rcgen::Error> {
    let others = LOOPBACK_NAMES.into_iter().filter(|name| !host.has_name(name));
    let all: Vec<String> = host.names().iter().cloned().chain(others.map(str::to_owned)).collect();
    let mut params = CertificateParams::new(all)?;
    params.distinguished_name = DistinguishedName::new();
    if host.name().len() <= COMMON_NAME_BYTES_MAX {
        params.distinguished_name.push(DnType::CommonName, host.name());
    }
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    // Use a random serial number. The default is derived from the key, which is reused on renewal, and browsers reject
    // two certificates with the same serial number.
    params.serial_number = Some(random_serial_number()?);
    let now = SystemTime::now();
    params.not_before = (now - CLOCK_SKEW_MAX).into();
    params.not_after = (now + CERTIFICATE_LIFETIME).into();
    Ok(params)
}

fn random_serial_number() -> Result<SerialNumber, rcgen::Error> {
    let mut bytes = [0; SERIAL_NUMBER_BYTES];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| rcgen::Error::RingUnspecified)?;
    Ok(SerialNumber::from_slice(&bytes))
}

/// Loads a private key, or generates and saves one if the file does not exist.
fn load_or_create_key(path: &Path) -> Result<KeyPair> {
    if path.exists() {
        return load_key(path);
    }
    let key = generate_key()?;
    write_atomically(path, key.serialize_pem().as_bytes(), SECRET_MODE)?;
    Ok(key)
}

fn load_key(path: &Path) -> Result<KeyPair> {
    let text = fs::read_to_string(path).map_err(file_error("read", path))?;
    KeyPair::from_pem(&text).map_err(file_error("parse", path))
}

fn generate_key() -> Result<KeyPair> {
    // Use ECDSA with P-256, because it signs quickly and every full TLS handshake requires a signature.
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| anyhow!("could not generate a private key: {error}"))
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
