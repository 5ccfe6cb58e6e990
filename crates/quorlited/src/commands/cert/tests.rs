//! Tests certificate generation and renewal, and the rejection of invalid hosts and foreign CAs.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::generate_certificates;

fn split_words(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

#[test]
fn second_run_adds_hosts_and_keeps_the_ca_and_keys() {
    let dir = tempfile::tempdir().unwrap();
    let read = |name: &str| std::fs::read_to_string(dir.path().join(name)).unwrap();
    generate_certificates(dir.path(), &split_words("db1.lan,10.0.0.1")).unwrap();
    let before = ["ca.pem", "ca.key", "db1.lan.key"].map(read);
    let certificate = read("db1.lan.pem");
    generate_certificates(dir.path(), &split_words("db1.lan,10.0.0.1 ::1 db2.lan")).unwrap();
    assert_eq!(["ca.pem", "ca.key", "db1.lan.key"].map(read), before);
    assert_ne!(read("db1.lan.pem"), certificate);
    let mut names: Vec<String> = std::fs::read_dir(dir.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    let expected = "::1.key ::1.pem ca.key ca.pem db1.lan.key db1.lan.pem db2.lan.key db2.lan.pem";
    assert_eq!(names, split_words(expected));
    for name in names.iter().filter(|name| name.ends_with(".key")) {
        let mode = std::fs::metadata(dir.path().join(name)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
    }
}

/// Returns the bytes of a certificate's serial number. In the DER encoding, the serial number directly follows the
/// version field.
fn read_serial_number(path: &Path) -> Vec<u8> {
    const DER_VERSION_AND_INTEGER_TAG: &[u8] = &[0xa0, 3, 2, 1, 2, 2];
    let der = CertificateDer::from_pem_file(path).unwrap();
    let at = der
        .windows(DER_VERSION_AND_INTEGER_TAG.len())
        .position(|window| window == DER_VERSION_AND_INTEGER_TAG)
        .unwrap()
        + DER_VERSION_AND_INTEGER_TAG.len();
    der[at + 1..][..usize::from(der[at])].to_vec()
}

#[test]
fn renewed_certificate_has_a_new_serial_number() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("db1.lan.pem");
    let mut serials = BTreeSet::new();
    for _ in 0..5 {
        generate_certificates(dir.path(), &split_words("db1.lan")).unwrap();
        serials.insert(read_serial_number(&path));
    }
    assert_eq!(serials.len(), 5);
    assert!(
        serials.iter().all(|serial| serial.len() <= 20 && serial[0] < 0x80),
        "{serials:?}"
    );
}

#[test]
fn ca_outlives_renewed_certificates() {
    let dir = tempfile::tempdir().unwrap();
    generate_certificates(dir.path(), &split_words("db1")).unwrap();
    let expires_in_9999 = |name: &str| {
        let der = CertificateDer::from_pem_file(dir.path().join(name)).unwrap();
        memchr::memmem::find(&der, b"99990101000000Z").is_some()
    };
    assert!(expires_in_9999("ca.pem"));
    assert!(!expires_in_9999("db1.pem"));
}

#[test]
fn invalid_hosts_and_foreign_ca_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let long_label = "a".repeat(64);
    let paths = ["../x", "a/b", ".", "..", "a..b"];
    let addresses = [
        "db1:4001",
        "[::1]",
        "fe80::1%eth0",
        "10.0.0.256",
        "10.1",
        "0.0.0.0",
        "::",
    ];
    let names = ["a b", "", "a,", "-x", "x-", "ä", "a\nb", "$x", &long_label];
    for host in [&paths[..], &addresses, &names].concat() {
        let result = generate_certificates(dir.path(), &[host.to_owned()]);
        assert!(
            result.unwrap_err().to_string().contains("neither a host name"),
            "{host:?}"
        );
    }
    let result = generate_certificates(dir.path(), &split_words("db1 ca,x"));
    assert!(result.unwrap_err().to_string().contains("is reserved"));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);

    let key = rcgen::KeyPair::generate().unwrap();
    let mut foreign = rcgen::CertificateParams::default();
    foreign.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let foreign = foreign.self_signed(&key).unwrap();
    std::fs::write(dir.path().join("ca.pem"), foreign.pem()).unwrap();
    std::fs::write(dir.path().join("ca.key"), key.serialize_pem()).unwrap();
    let result = generate_certificates(dir.path(), &split_words("db1"));
    assert!(result.unwrap_err().to_string().contains("not created by this command"));
}
