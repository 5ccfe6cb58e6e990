//! The certificate authority of `quorlited cert` and `quorlited setup`, and the private keys of the hosts.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Result, anyhow, ensure};
use net::tls::TrustStore;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SerialNumber,
};
use ring::rand::{SecureRandom, SystemRandom};

use super::host::Host;
use crate::commands::files::{PUBLIC_MODE, SECRET_MODE, write_atomically};
use crate::process::file_error;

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

/// The CA in the files `ca.pem` and `ca.key`.
pub(crate) struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    certificate_path: PathBuf,
}

impl CertificateAuthority {
    /// Loads the CA in `dir`, or creates it if it has no certificate yet.
    pub(crate) fn load_or_create(dir: &Path) -> Result<Self> {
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
    pub(crate) fn issue_certificate(&self, host: &Host, key: &KeyPair) -> Result<String> {
        let certificate = host_certificate_params(host)
            .and_then(|params| params.signed_by(key, &self.issuer))
            .map_err(|error| anyhow!("could not sign the certificate for {}: {error}", host.name()))?;
        // The issuer is rebuilt from `ca.key` and a fixed name instead of being parsed from `ca.pem`. Verify the new
        // certificate against `ca.pem`, to detect a CA that some other tool created.
        let trusted = TrustStore::read(&self.certificate_path)?.verify_for_host(certificate.der(), host.name());
        trusted.map_err(|error| {
            let path = self.certificate_path.display();
            anyhow!(
                "CA certificate {path} was not created by this command, or ca.key belongs to another CA: {error}; \
                 restore the CA's files, or choose another directory"
            )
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
pub(crate) fn load_or_create_key(path: &Path) -> Result<KeyPair> {
    if path.exists() {
        return load_key(path);
    }
    let key = generate_key()?;
    write_atomically(path, key.serialize_pem().as_bytes(), SECRET_MODE)?;
    Ok(key)
}

pub(crate) fn load_key(path: &Path) -> Result<KeyPair> {
    let text = common::text::read_file(path).map_err(file_error("read", path))?;
    KeyPair::from_pem(&text).map_err(|error| {
        let path = path.display();
        anyhow!("could not parse {path}: {error}; restore the file, or delete it if it is a host's key")
    })
}

pub(crate) fn generate_key() -> Result<KeyPair> {
    // Use ECDSA with P-256, because it signs quickly and every full TLS handshake requires a signature.
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| anyhow!("could not generate a private key: {error}"))
}
