//! Tests frames over TLS, certificate handling, and connections where only one side uses TLS.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use metrics::Registry;
use rcgen::{BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, KeyPair};
use rustls::CertificateError;
use rustls::pki_types::UnixTime;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio_rustls::TlsStream;

use super::sockets::{TestListener, make_shared_secrets, make_transport, with_timeout};
use crate::channel::{Channel, Duplex};
use crate::connection::{Dial as _, PeerListener, TcpTransport};
use crate::tls::{self, ServerVerification, TlsOptions, TrustStore};

/// Creates a listener and a transport that both use and trust the same self-signed certificate.
async fn start_tls_listener() -> (TestListener, TcpTransport) {
    let dir = tempfile::tempdir().unwrap();
    let cert = dir.path().join("cert");
    let key = dir.path().join("key");
    let pair = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    std::fs::write(&cert, params.self_signed(&pair).unwrap().pem()).unwrap();
    std::fs::write(&key, pair.serialize_pem()).unwrap();
    let options = TlsOptions {
        ca: Some(cert.clone()),
        cert,
        key,
        verifies_clients: true,
        common_name: None,
    };
    let (acceptor, connector) = options.create_inter_node_tls(&ServerVerification::DialedHost).unwrap();
    let metrics = Registry::default();
    let listener = PeerListener::bind("127.0.0.1:0", Handle::current, &metrics, make_shared_secrets()).await;
    let port = TestListener::from_listener(listener.unwrap().with_tls(Some(acceptor)), metrics);
    (port, make_transport().with_tls(Some(connector)))
}

#[tokio::test]
async fn frames_arrive_whole_and_in_order_both_ways() {
    let (mut port, transport) = start_tls_listener().await;
    for channel in [Channel::Service, Channel::Bulk] {
        let (mut local, mut remote) = port.dial_with_transport(&transport, channel).await;
        let frames: Vec<Bytes> = (0..100_u32)
            .map(|n| Bytes::from(vec![n as u8; (n as usize * 9_077) % 500_000]))
            .collect();
        // Send frames in both directions concurrently. Both ends stay open until both have finished, because closing a
        // stream discards the frames in flight.
        let (one, other) = tokio::join!(
            exchange_frames(&mut local, &frames),
            exchange_frames(&mut remote, &frames)
        );
        assert!(one == frames && other == frames);
    }
}

/// Sends `frames` and returns the same number of received frames.
async fn exchange_frames(duplex: &mut Duplex, frames: &[Bytes]) -> Vec<Bytes> {
    let Duplex { tx, rx, .. } = duplex;
    let sending = async {
        for frame in frames {
            with_timeout(tx.send(frame.clone())).await.unwrap();
        }
    };
    let receiving = async {
        let mut received = Vec::new();
        while received.len() < frames.len() {
            received.push(with_timeout(rx.recv()).await.unwrap());
        }
        received
    };
    tokio::join!(sending, receiving).1
}

#[test]
fn expiry_warning_covers_the_chain_and_depends_on_the_lifetime() {
    let hours = std::time::Duration::from_hours;
    let issue = |age_hours, hours_left| {
        let now = std::time::SystemTime::now();
        let mut params = CertificateParams::default();
        params.not_before = (now - hours(age_hours)).into();
        params.not_after = (now + hours(hours_left)).into();
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
    };
    for (chain, is_issuer) in [
        (vec![issue(0, 160)], None),
        (vec![issue(106, 54)], None),
        (vec![issue(130, 30)], Some(false)),
        (vec![issue(9000, 200)], None),
        (vec![issue(9000, 100), issue(9000, 50)], Some(true)),
        (vec![issue(0, 24), issue(9000, 100)], Some(true)),
    ] {
        let expiring = tls::find_expiring(&chain, hours(168));
        assert_eq!(expiring.map(|certificate| certificate.is_issuer), is_issuer);
    }
}

#[test]
fn certificate_expiry_is_parsed() {
    let dir = tempfile::tempdir().unwrap();
    let cert = dir.path().join("cert");
    let key = dir.path().join("key");
    let pair = KeyPair::generate().unwrap();
    std::fs::write(&key, pair.serialize_pem()).unwrap();
    for is_ca in [IsCa::NoCa, IsCa::Ca(BasicConstraints::Unconstrained)] {
        let mut params = CertificateParams::new(["node".to_owned()]).unwrap();
        params.is_ca = is_ca;
        // X.509 encodes years before 2050 differently from later years.
        for (year, expires_at_s) in [(2033, 1_988_150_400), (2100, 4_102_444_800)] {
            params.not_after = rcgen::date_time_ymd(year, 1, 1);
            std::fs::write(&cert, params.self_signed(&pair).unwrap().pem()).unwrap();
            let found = tls::expires_at_s(&tls::read_cert_and_key(&cert, &key).unwrap().cert[0]);
            assert_eq!(found, Some(expires_at_s), "{year}");
        }
    }
}

#[test]
fn validity_errors_show_dates() {
    let at = |time_s| UnixTime::since_unix_epoch(Duration::from_secs(time_s));
    let (time, limit) = (at(1_988_150_400), at(1_956_528_000));
    for (cause, expected) in [
        (
            CertificateError::ExpiredContext { time, not_after: limit },
            "certificate expired: not valid after 2032-01-01T00:00:00Z, and the current time is 2033-01-01T00:00:00Z",
        ),
        (
            CertificateError::NotValidYetContext {
                time: limit,
                not_before: time,
            },
            "not valid before 2033-01-01T00:00:00Z, and the current time is 2032-01-01T00:00:00Z",
        ),
    ] {
        let error = std::io::Error::other(rustls::Error::from(cause));
        // The shell and the proxy use `root_cause`. CDC and discovery use `error_chain`.
        let messages = [
            common::root_cause(&error),
            common::error_chain(&error),
            tls::classify_tls_error(error).to_string(),
        ];
        assert!(messages.iter().all(|text| text.ends_with(expected)), "{messages:?}");
    }
}

/// An X.509 version 1 certificate and its key. Older OpenSSL releases generate this version for `openssl x509 -req`
/// without `-extfile`.
const VERSION_1_CERT_AND_KEY: [&str; 2] = [
    "-----BEGIN CERTIFICATE-----
MIIBIDCBxwIURTP9+GmheHQ4uXsSrAmnyfKa6KAwCgYIKoZIzj0EAwIwEjEQMA4G
A1UEAwwHb2xkLmxhbjAgFw0yNjEyMjEyMjMyNTVaGA8yMTI2MTEyNzIyMzI1NVow
EjEQMA4GA1UEAwwHb2xkLmxhbjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABNO8
Ff6hettNlE66Zn/b+ydppksxTf4hfpqGxvO9gkBApwGaqE3ImYDMp4/s8LvIxGNw
eiISpTAz7yC6I3tP1EQwCgYIKoZIzj0EAwIDSAAwRQIgDhtLRMKU3Y8VJ/7RyRGX
GJGAuebn3v57pGgkn28xbyQCIQDCoDKDkU7aVBVzsJaOV2mEJ+xGi2IZohTBbaDl
U4Wvpw==
-----END CERTIFICATE-----",
    "-----BEGIN EC PRIVATE KEY-----
MHcCAQEEINPpZxeVvinyMY0lUk5soTpJXK2WoxqFV/l2AOOlP3KnoAoGCCqGSM49
AwEHoUQDQgAE07wV/qF6202UTrpmf9v7J2mmSzFN/iF+mobG872CQECnAZqoTciZ
gMynj+zwu8jEY3B6IhKlMDPvILoje0/URA==
-----END EC PRIVATE KEY-----",
];

/// A certificate and its key on the P-521 curve, generated by `openssl ecparam -name secp521r1 -genkey` and `openssl
/// req -x509`.
const P521_CERT_AND_KEY: [&str; 2] = [
    "-----BEGIN CERTIFICATE-----
MIICBDCCAWagAwIBAgIUE8YjZGfySyw8KmbjxdXy9YHJlrwwCgYIKoZIzj0EAwIw
EzERMA8GA1UEAwwIcDUyMS5sYW4wIBcNMjYxMjIxMjIzMjU1WhgPMjEyNjExMjcy
MjMyNTVaMBMxETAPBgNVBAMMCHA1MjEubGFuMIGbMBAGByqGSM49AgEGBSuBBAAj
A4GGAAQANA1i2ZzmHF/zVIWQdl2PR2OR0L5TjIxPk93GEe1/SJubfOY8PphjU6fe
zAIThKJC5FDQXMYnOH8dO2Noc1pKS5QAXP3bhwwYaptUHRSYr1hgbjKGCrS9xO0p
e2oAnP7k72D0M8k9BovHD4C/fi1OFd7M77MnpHfy7vOW3qVqltSFqd2jUzBRMB0G
A1UdDgQWBBR6Rxg6bFzpbEkz7AhNEiQEOqbPRTAfBgNVHSMEGDAWgBR6Rxg6bFzp
bEkz7AhNEiQEOqbPRTAPBgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA4GLADCB
hwJCAcSnSXagwNA+YCjIaQEDPvzIIU8i3oA+R5jI9UkGUJxwklLL79jczi90Y6Yp
TIlcuobBErg4FUA9TtoRpTes10y5AkFqbWmWJcyg4rqcSNeDwi/72jW2hJHbMIrD
g5CD/pKw/yCnU3f6cd5SdUOWd3pgv2Ab+TmX4DfkVvBZeMimjKeZkQ==
-----END CERTIFICATE-----",
    "-----BEGIN EC PRIVATE KEY-----
MIHcAgEBBEIBhqsVF38ZwoTNqa/huCwcLWV/JAE3BjDaJRQR9i/jBOLylVdqDqzG
YTjLpAOGnh78MEw2keI2Hulpo393tOVIj7egBwYFK4EEACOhgYkDgYYABAA0DWLZ
nOYcX/NUhZB2XY9HY5HQvlOMjE+T3cYR7X9Im5t85jw+mGNTp97MAhOEokLkUNBc
xic4fx07Y2hzWkpLlABc/duHDBhqm1QdFJivWGBuMoYKtL3E7Sl7agCc/uTvYPQz
yT0Gi8cPgL9+LU4V3szvsyekd/Lu85bepWqW1IWp3Q==
-----END EC PRIVATE KEY-----",
];

/// Writes a certificate and its key to `dir`, and returns options that refer to them.
fn write_cert_and_key(dir: &Path, [cert, key]: [&str; 2]) -> TlsOptions {
    let cert_path = dir.join("cert");
    let key_path = dir.join("key");
    std::fs::write(&cert_path, cert).unwrap();
    std::fs::write(&key_path, key).unwrap();
    TlsOptions {
        cert: cert_path,
        key: key_path,
        ca: None,
        verifies_clients: false,
        common_name: None,
    }
}

#[tokio::test]
async fn version_1_certificate_works_only_without_verification() {
    let dir = tempfile::tempdir().unwrap();
    let options = write_cert_and_key(dir.path(), VERSION_1_CERT_AND_KEY);
    let (acceptor, connector) = options.create_inter_node_tls(&ServerVerification::Disabled).unwrap();
    let metrics = Registry::default();
    let listener = PeerListener::bind("127.0.0.1:0", Handle::current, &metrics, make_shared_secrets()).await;
    let mut port = TestListener::from_listener(listener.unwrap().with_tls(Some(acceptor)), metrics);
    let frames = [Bytes::from_static(b"frame")];
    let (mut local, mut remote) = port
        .dial_with_transport(&make_transport().with_tls(Some(connector)), Channel::Control)
        .await;
    let (one, other) = tokio::join!(
        exchange_frames(&mut local, &frames),
        exchange_frames(&mut remote, &frames)
    );
    assert!(one == frames && other == frames);

    let authorities = TlsOptions {
        ca: Some(options.cert.clone()),
        ..options.clone()
    };
    let (_, verifying) = authorities
        .create_inter_node_tls(&ServerVerification::DialedHost)
        .unwrap();
    let verifying = make_transport().with_tls(Some(verifying));
    let error = verifying.dial(&port.address, Channel::Control).await.unwrap_err();
    assert!(error.to_string().contains("create a version 3 certificate"), "{error}");

    std::fs::write(&options.key, KeyPair::generate().unwrap().serialize_pem()).unwrap();
    let mismatch = options.create_acceptor(&[]).unwrap_err().to_string();
    assert!(mismatch.contains("KeyMismatch"), "{mismatch}");
}

#[test]
fn p521_key_is_rejected_with_hint() {
    let dir = tempfile::tempdir().unwrap();
    let error = write_cert_and_key(dir.path(), P521_CERT_AND_KEY)
        .create_acceptor(&[])
        .unwrap_err()
        .to_string();
    assert!(error.contains("P-521") && error.contains("prime256v1"), "{error}");
    let authority = TrustStore::read(&dir.path().join("cert")).unwrap_err().to_string();
    assert!(
        authority.contains("authority") && authority.contains("P-521"),
        "{authority}"
    );
}

#[test]
fn common_name_is_found_among_other_subject_attributes() {
    let pair = KeyPair::generate().unwrap();
    // Cover DER lengths that take one, two and three bytes.
    for length in [0, 1, 80, 1000] {
        let name = "ä".repeat(length);
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::OrganizationName, "organization");
        if !name.is_empty() {
            params.distinguished_name.push(DnType::CommonName, name.as_str());
        }
        params.distinguished_name.push(DnType::CountryName, "CH");
        let certificate = params.self_signed(&pair).unwrap();
        assert_eq!(tls::x509::parse_common_name(certificate.der()).unwrap(), name);
    }
}

#[tokio::test]
async fn tls_on_one_side_only_is_reported() {
    let (secure, through_tls) = start_tls_listener().await;
    let metrics = Registry::default();
    let listener = PeerListener::bind("127.0.0.1:0", Handle::current, &metrics, make_shared_secrets()).await;
    let plain = TestListener::from_listener(listener.unwrap(), metrics);
    for (port, transport) in [(&plain, &through_tls), (&secure, &make_transport())] {
        let error = transport.dial(&port.address, Channel::Control).await.unwrap_err();
        assert!(error.to_string().contains("only one of the two uses TLS"), "{error}");
    }
}

/// Creates a directory with a new self-signed certificate. Returns options that require mutual TLS with the CA bundle
/// in that directory, which trusts only that certificate, and the certificate in PEM format.
fn make_self_signed_node(dir: &Path) -> (TlsOptions, String) {
    std::fs::create_dir(dir).unwrap();
    let pair = KeyPair::generate().unwrap();
    let params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    let pem = params.self_signed(&pair).unwrap().pem();
    std::fs::write(dir.join("ca"), &pem).unwrap();
    let options = TlsOptions {
        ca: Some(dir.join("ca")),
        verifies_clients: true,
        ..write_cert_and_key(dir, [&pem, &pair.serialize_pem()])
    };
    (options, pem)
}

#[tokio::test]
async fn ca_bundles_are_reloaded_on_both_sides() {
    let dir = tempfile::tempdir().unwrap();
    let (server, server_pem) = make_self_signed_node(&dir.path().join("server"));
    let (client, client_pem) = make_self_signed_node(&dir.path().join("client"));
    let (acceptor, _) = server.create_inter_node_tls(&ServerVerification::DialedHost).unwrap();
    let (_, connector) = client.create_inter_node_tls(&ServerVerification::DialedHost).unwrap();
    let listener = PeerListener::bind(
        "127.0.0.1:0",
        Handle::current,
        &Registry::default(),
        make_shared_secrets(),
    )
    .await;
    let port = TestListener::from_listener(listener.unwrap().with_tls(Some(acceptor)), Registry::default());
    let transport = make_transport().with_tls(Some(connector));
    let both = format!("{server_pem}{client_pem}");
    for (step, (changed, bundle, is_accepted)) in [
        (&client, both.as_str(), false),
        (&server, &both, true),
        // An invalid bundle does not replace a valid one.
        (&server, "invalid", true),
        (&client, "", true),
        // Resuming an earlier session must not bypass the removal of a CA.
        (&server, &server_pem, false),
        (&server, &both, true),
        (&client, &client_pem, false),
    ]
    .into_iter()
    .enumerate()
    {
        std::fs::write(changed.ca.as_ref().unwrap(), bundle).unwrap();
        let dialed = transport.dial(&port.address, Channel::Control).await;
        assert_eq!(dialed.is_ok(), is_accepted, "step {step}: {dialed:?}");
    }
}

#[tokio::test]
async fn records_between_nodes_are_small_in_both_directions() {
    let dir = tempfile::tempdir().unwrap();
    let (options, _) = make_self_signed_node(&dir.path().join("node"));
    let (acceptor, connector) = options.create_inter_node_tls(&ServerVerification::DialedHost).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let dialed = TcpStream::connect(&address).await.unwrap();
    let accepted = listener.accept().await.unwrap().0;
    let (client, server) = tokio::join!(connector.connect(&address, dialed), acceptor.accept(accepted));
    let mut streams = [TlsStream::from(client.unwrap()), TlsStream::from(server.unwrap())];
    for _ in 0..2 {
        let [sender, receiver] = &mut streams;
        sender.write_all(&[7; 10_000]).await.unwrap();
        sender.flush().await.unwrap();
        // The buffer contains one decrypted record at a time.
        let record_bytes = with_timeout(receiver.fill_buf()).await.unwrap().len();
        assert!((1..=4096).contains(&record_bytes), "{record_bytes}");
        streams.reverse();
    }
}

#[tokio::test]
async fn listed_certificate_expires_for_clients_but_not_between_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let (server, server_pem) = make_self_signed_node(&dir.path().join("server"));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    for (first_year, last_year, is_valid) in [(2000, 2001, false), (2000, 2200, true), (2199, 2200, false)] {
        let mut params = CertificateParams::new(["client".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, "listed");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_before = rcgen::date_time_ymd(first_year, 1, 1);
        params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        let key = KeyPair::generate().unwrap();
        let listed = params.self_signed(&key).unwrap().pem();
        let issuer = rcgen::Issuer::from_params(&params, &key);
        let issued = CertificateParams::default().signed_by(&key, &issuer).unwrap().pem();
        std::fs::write(server.ca.as_ref().unwrap(), format!("{server_pem}{listed}")).unwrap();
        let http = server.create_acceptor(&[]).unwrap();
        let (raft, _) = server.create_inter_node_tls(&ServerVerification::Disabled).unwrap();
        for (pem, acceptor, is_accepted) in [
            (&listed, &http, is_valid),
            (&issued, &http, is_valid),
            (&listed, &raft, true),
        ] {
            let client = write_cert_and_key(dir.path(), [pem, &key.serialize_pem()]);
            let (_, connector) = client.create_inter_node_tls(&ServerVerification::Disabled).unwrap();
            let dialed = TcpStream::connect(&address).await.unwrap();
            let socket = listener.accept().await.unwrap().0;
            let (_client, accepted) = tokio::join!(connector.connect(&address, dialed), acceptor.accept(socket));
            assert_eq!(
                accepted.is_ok(),
                is_accepted,
                "{first_year} to {last_year}: {:?}",
                accepted.err()
            );
        }
    }
}
