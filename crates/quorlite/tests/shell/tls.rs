//! HTTPS tests, using a TLS proxy with generated certificates in front of a real node.

use std::process::Command;
use std::sync::Arc;

use launcher::{Node, ServerProcess};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig};

use crate::node::wait_until;

/// A TLS proxy that requires a client certificate. The certificates are written to the node's directory.
struct Proxy {
    port: u16,
    _runtime: tokio::runtime::Runtime,
}

const DISTANT_YEAR: i32 = 4000;

fn sign_certificate(
    issuer: &CertifiedIssuer<'_, KeyPair>,
    name: &str,
    expiry_year: i32,
) -> (CertificateDer<'static>, KeyPair, String) {
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(expiry_year, 1, 1);
    let certificate = params.signed_by(&key, issuer).unwrap();
    (certificate.der().clone(), key, certificate.pem())
}

impl Proxy {
    fn start(node: &Node) -> Proxy {
        Self::start_with_expiry(node, DISTANT_YEAR)
    }

    #[expect(deprecated, reason = "the whole workspace uses ring; see client/options.rs")]
    fn start_with_expiry(node: &Node, expiry_year: i32) -> Proxy {
        let mut authority = CertificateParams::new(Vec::new()).unwrap();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
        node.write_file("ca.pem", authority.pem());
        let (_, client_key, client) = sign_certificate(&authority, "client", DISTANT_YEAR);
        node.write_file("client.pem", client);
        node.write_file("client.key", client_key.serialize_pem());
        let (server, server_key, _) = sign_certificate(&authority, "localhost", expiry_year);
        let mut roots = RootCertStore::empty();
        roots.add(authority.der().clone()).unwrap();
        let provider = Arc::new(tokio_rustls::rustls::crypto::ring::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
            .build()
            .unwrap();
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(verifier)
            .with_single_cert(
                vec![server],
                PrivateKeyDer::try_from(server_key.serialize_der()).unwrap(),
            )
            .unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let port = listener.local_addr().unwrap().port();
        let node_port = node.port;
        runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let acceptor = acceptor.clone();
                tokio::spawn(async move {
                    let mut client = acceptor.accept(stream).await?;
                    let mut server = TcpStream::connect(("127.0.0.1", node_port)).await?;
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
            }
        });
        Proxy {
            port,
            _runtime: runtime,
        }
    }
}

#[test]
fn verifies_the_server_and_presents_a_client_certificate() {
    let node = Node::start();
    let proxy = Proxy::start(&node);
    let port = proxy.port.to_string();
    let ca = node.path("ca.pem");
    let certificate = node.path("client.pem");
    let key = node.path("client.key");
    let run = |args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command
            .args([
                "-s",
                "https",
                "-H",
                "localhost",
                "-p",
                &port,
                "--csv",
                "-e",
                "SELECT 6*7 AS n",
            ])
            .args(args);
        let output = command.output().unwrap();
        let printed = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8(printed).unwrap())
    };
    let client = ["-d", &certificate, "-k", &key];
    assert_eq!(run(&[&["-c", &ca], &client[..]].concat()), (true, "n\n42\n".to_owned()));
    assert_eq!(run(&[&["-i"], &client[..]].concat()), (true, "n\n42\n".to_owned()));
    // The shell must fail in each of these cases: the server's CA is unknown, the client certificate is missing, or the
    // CA file contains no certificate.
    let (succeeded, printed) = run(&client);
    assert!(!succeeded && printed.contains("--ca-cert"), "{printed}");
    assert!(!run(&["-c", &ca]).0);
    let (succeeded, printed) = run(&["-c", &key]);
    assert!(!succeeded && printed.contains("client.key"), "{printed}");
}

#[test]
fn doctor_does_not_report_a_tls_error_as_an_unreachable_node() {
    let node = Node::start();
    let proxy = Proxy::start(&node);
    let port = proxy.port;
    for (line, cause) in [
        (format!("https://localhost:{port}"), "--ca-cert"),
        (format!("https://localhost:{port},127.0.0.1:{port}"), "--ca-cert"),
        (format!("https://127.0.0.1:{port} -c ca.pem"), "not valid for name"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.arg("doctor").args(line.split(' ')).current_dir(node.dir.path());
        let output = command.output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(3), "{line}: {printed}");
        let error = printed.lines().last().unwrap();
        assert!(
            error.contains("TLS handshake failed") && error.contains(cause),
            "{line}: {printed}"
        );
    }
}

#[test]
fn doctor_reports_an_expired_certificate_as_critical() {
    let node = Node::start();
    let proxy = Proxy::start_with_expiry(&node, 2000);
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    let url = format!("https://localhost:{}", proxy.port);
    let output = command
        .args(["doctor", &url, "-c", &node.path("ca.pem")])
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(
        printed.contains("certificate_expired") && printed.contains("not valid after 2000-01-01T00:00:00Z"),
        "{printed}"
    );
}

#[test]
fn never_sends_plaintext_when_tls_is_required() {
    let node = Node::start();
    let tls = Proxy::start(&node);
    let ca = node.path("ca.pem");
    let certificate = node.path("client.pem");
    let key = node.path("client.key");
    let port = tls.port.to_string();
    let args = [
        "-s",
        "https",
        "-H",
        "localhost",
        "-p",
        &port,
        "-c",
        &ca,
        "-d",
        &certificate,
        "-k",
        &key,
    ];
    // The node advertises an `http://` address. The shell and the proxy must not send requests to that address, because
    // the user requested TLS.
    let dump = node.path("dump.txt");
    let mut shell = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    let output = shell
        .args(args)
        .args(["-e", &format!(".sysdump {dump}")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let dump = std::fs::read_to_string(&dump).unwrap();
    assert_eq!(dump.matches("request not sent").count(), 4, "{dump}");
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.args(["proxy", "-l", "127.0.0.1:0"]).args(args);
    let proxy = ServerProcess::spawn_for_test(command).unwrap();
    let expected = format!("ignoring http://127.0.0.1:{} because", node.port);
    wait_until(&expected, || proxy.log().contains(&expected));
}

#[test]
fn every_command_accepts_the_url_as_an_argument_or_from_the_environment() {
    let node = Node::start();
    let proxy = Proxy::start(&node);
    let url = format!("https://localhost:{}", proxy.port);
    std::fs::create_dir(node.path("migrations")).unwrap();
    node.write_file("migrations/1_init.sql", "CREATE TABLE t(a);");
    let create_command = |line: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(line.split(' ')).current_dir(node.dir.path());
        command.args(["--client-cert", "client.pem", "--client-key", "client.key"]);
        command.env("QUORLITE_CA_CERT", "ca.pem");
        command
    };
    for line in [
        "-e .tables",
        "settings",
        "migrate migrations",
        "backup download a.db",
        "bench write --duration 10ms",
    ] {
        for output in [
            create_command(line).env("QUORLITE_URL", &url).output(),
            create_command(&format!("{line} {url}")).output(),
            create_command(&format!("{url} {line}")).output(),
            create_command(&format!("{line} -H {url}"))
                .env("QUORLITE_URL", "invalid:port")
                .output(),
        ] {
            let output = output.unwrap();
            assert!(output.status.success(), "{line}: {output:?}");
        }
    }
}
