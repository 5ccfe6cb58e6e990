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

use std::fs::{self, OpenOptions};
use std::io::{self, BufRead, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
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

use crate::process::file_error;

#[cfg(test)]
mod tests;

const CERTIFICATE_LIFETIME: Duration = Duration::from_hours(10 * 365 * 24);

/// Certificates are backdated by this much, so that machines whose clocks are behind accept them immediately.
const CLOCK_SKEW_MAX: Duration = Duration::from_hours(24);

const CA_COMMON_NAME: &str = "Quorlite cluster CA";

/// Length of a certificate's serial number in bytes. X.509 allows up to 20 bytes.
const SERIAL_NUMBER_BYTES: usize = 16;

/// Names added to every certificate, so that local clients can connect.
const LOOPBACK_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The longest common name that X.509 allows, in bytes.
const COMMON_NAME_BYTES_MAX: usize = 64;

/// Generates certificates for `hosts` in `dir`, and returns a summary that lists where to copy each file.
///
/// # Errors
///
/// Fails if a host name is invalid, in which case no file is written, or if `dir` contains a CA from another tool.
pub fn generate_certificates(dir: &Path, hosts: &[String]) -> Result<String> {
    for name in hosts.iter().flat_map(|host| host.split(',')) {
        validate_host_name(name)?;
    }
    ensure!(
        hosts.iter().all(|host| host.split(',').next() != Some("ca")),
        "the host name \"ca\" is reserved because its files would overwrite ca.pem and ca.key; list another name \
         first, e.g. ca.lan,ca"
    );
    fs::create_dir_all(dir).map_err(file_error("create", dir))?;
    let ca_path = dir.join("ca.pem");
    let issuer = load_or_create_ca(dir, &ca_path)?;
    let authorities = TrustStore::read(&ca_path)?;
    for host in hosts {
        let names: Vec<&str> = host.split(',').collect();
        let path = dir.join(format!("{}.pem", names[0]));
        let key = load_or_create_key(&dir.join(format!("{}.key", names[0])))?;
        let certificate = host_certificate_params(&names).and_then(|params| params.signed_by(&key, &issuer));
        let certificate = certificate.map_err(file_error("sign", &path))?;
        // The issuer is rebuilt from `ca.key` and a fixed name instead of being parsed from `ca.pem`. Verify the new
        // certificate against `ca.pem`, to detect a CA that some other tool created.
        let trusted = authorities.verify_for_host(certificate.der(), names[0]);
        trusted.map_err(|error| {
            let path = ca_path.display();
            anyhow!("CA certificate {path} was not created by this command: {error}; choose another directory")
        })?;
        write_atomically(&path, &certificate.pem(), 0o644)?;
    }
    Ok(format_summary(&dir.to_string_lossy(), hosts))
}

/// Loads the CA in `dir`, creating its key and certificate if they do not exist.
fn load_or_create_ca(dir: &Path, ca_path: &Path) -> Result<Issuer<'static, KeyPair>> {
    let key = load_or_create_key(&dir.join("ca.key"))?;
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, CA_COMMON_NAME);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    set_validity_period(&mut params);
    if !ca_path.exists() {
        let certificate = params.self_signed(&key).map_err(file_error("sign", ca_path))?;
        write_atomically(ca_path, &certificate.pem(), 0o644)?;
    }
    Ok(Issuer::new(params, key))
}

/// Returns the certificate parameters for one machine. Nodes connect to each other, so the certificate allows both
/// server and client authentication.
fn host_certificate_params(names: &[&str]) -> Result<CertificateParams, rcgen::Error> {
    let others = LOOPBACK_NAMES.iter().filter(|name| !names.contains(name));
    let all: Vec<String> = names.iter().chain(others).map(|&name| name.to_owned()).collect();
    let mut params = CertificateParams::new(all)?;
    params.distinguished_name = DistinguishedName::new();
    if names[0].len() <= COMMON_NAME_BYTES_MAX {
        params.distinguished_name.push(DnType::CommonName, names[0]);
    }
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    // Use a random serial number. The default is derived from the key, which is reused on renewal, and browsers reject
    // two certificates with the same serial number.
    params.serial_number = Some(random_serial_number()?);
    set_validity_period(&mut params);
    Ok(params)
}

fn random_serial_number() -> Result<SerialNumber, rcgen::Error> {
    let mut bytes = [0; SERIAL_NUMBER_BYTES];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| rcgen::Error::RingUnspecified)?;
    Ok(SerialNumber::from_slice(&bytes))
}

fn set_validity_period(params: &mut CertificateParams) {
    let now = SystemTime::now();
    params.not_before = (now - CLOCK_SKEW_MAX).into();
    params.not_after = (now + CERTIFICATE_LIFETIME).into();
}

/// Loads a private key, or generates and saves one if the file does not exist.
fn load_or_create_key(path: &Path) -> Result<KeyPair> {
    if path.exists() {
        let text = fs::read_to_string(path).map_err(file_error("read", path))?;
        return KeyPair::from_pem(&text).map_err(file_error("parse", path));
    }
    // Use ECDSA with P-256, because it signs quickly and every full TLS handshake requires a signature.
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(file_error("generate", path))?;
    write_atomically(path, &key.serialize_pem(), 0o600)?;
    Ok(key)
}

/// Replaces a file atomically, because a running node may reload it at any time.
fn write_atomically(path: &Path, text: &str, mode: u32) -> Result<()> {
    let temp_path = path.with_added_extension("new");
    let written = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(mode)
        .open(&temp_path)
        .and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_all()
        });
    written
        .and_then(|()| fs::rename(&temp_path, path))
        .map_err(file_error("write", path))
}

fn validate_host_name(name: &str) -> Result<()> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-.:_".contains(c);
    if name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == ':') && name.chars().all(is_allowed) {
        return Ok(());
    }
    Err(anyhow!("{name:?} is neither a host name nor an IP address"))
}

/// Formats the final output of `quorlited cert`, which lists the generated files and where to copy each of them.
fn format_summary(dir: &str, hosts: &[String]) -> String {
    let dir = dir.trim_end_matches('/');
    let mut text = format!("{dir}/ca.pem   CA certificate: copy to every node and client\n");
    for host in hosts {
        let host = host.split(',').next().unwrap_or_default();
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
