//! Tests TLS on the HTTP and inter-node ports, including certificate verification and reloading.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper::{Method, Request};
use hyper_util::rt::{TokioExecutor, TokioIo};
use launcher::{Addresses, TestServer};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::cluster::assert_same_responses;
use crate::support::cluster::{QUICK_JOIN_FLAGS, TestCluster};
use crate::support::server::{run_quorlited, temp_data_dir};

/// A temporary directory of test certificates. [`Certificates::expand_args`] replaces each `@` in a command line with
/// the path of this directory.
struct Certificates(tempfile::TempDir);

impl Certificates {
    /// Generates a CA and a certificate for each host.
    fn generate(hosts: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let certificates = Self(dir);
        certificates.issue_certificates(hosts);
        certificates
    }

    fn issue_certificates(&self, hosts: &[&str]) {
        let hosts: Vec<String> = hosts.iter().map(|&host| host.to_owned()).collect();
        quorlited::commands::cert::generate_certificates(self.0.path(), &hosts).unwrap();
    }

    /// Generates a self-signed certificate like `openssl req -x509` does: a CA certificate that also serves as a server
    /// certificate. It is valid for centuries.
    fn generate_self_signed(&self, file: &str, name: &str) {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        std::fs::write(self.0.path().join(format!("{file}.pem")), certificate.pem()).unwrap();
        std::fs::write(self.0.path().join(format!("{file}.key")), key.serialize_pem()).unwrap();
    }

    fn expand_args(&self, line: &str) -> Vec<String> {
        let dir = self.0.path().to_str().unwrap();
        line.split_whitespace().map(|arg| arg.replace('@', dir)).collect()
    }

    /// Returns a TLS client that trusts the CA in the file `{ca}.pem`. If `own` is `Some(name)`, the client presents
    /// the client certificate in the file `{name}.pem`.
    fn make_connector(&self, ca: &str, own: Option<&str>) -> TlsConnector {
        TlsConnector::from(Arc::new(self.client_config(ca, own)))
    }

    fn client_config(&self, ca: &str, own: Option<&str>) -> ClientConfig {
        let file = |name: &str, ending: &str| self.0.path().join(format!("{name}.{ending}"));
        let mut roots = RootCertStore::empty();
        roots.add(read_certificate(&file(ca, "pem"))).unwrap();
        #[expect(deprecated, reason = "the workspace-wide crypto provider; see net::tls")]
        let provider = Arc::new(tokio_rustls::rustls::crypto::ring::default_provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        match own {
            Some(own) => {
                let key = PrivateKeyDer::from_pem_file(file(own, "key")).unwrap();
                let chain = vec![read_certificate(&file(own, "pem"))];
                builder.with_client_auth_cert(chain, key).unwrap()
            }
            None => builder.with_no_client_auth(),
        }
    }
}

fn read_certificate(path: &Path) -> CertificateDer<'static> {
    CertificateDer::from_pem_file(path).unwrap()
}

/// Starts a node with `args`, without waiting for it to become ready. The node forms a single-node cluster unless
/// `args` includes `-join`.
fn spawn_node(args: &[String]) -> (tempfile::TempDir, TestServer) {
    let (temp_dir, dir) = temp_data_dir();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    (temp_dir, TestServer::spawn(&dir, &Addresses::free(), &args))
}

/// A single-node cluster that other nodes try to join.
struct SeedNode<'a> {
    certificates: &'a Certificates,
    server: TestServer,
    _temp_dir: tempfile::TempDir,
}

impl<'a> SeedNode<'a> {
    async fn start(certificates: &'a Certificates, line: &str) -> Self {
        let (temp_dir, server) = spawn_node(&certificates.expand_args(line));
        server.wait_ready().await;
        let status = server.get("/status?key=mux.tls").await;
        assert_eq!(status.body, r#""enabled""#);
        Self {
            certificates,
            server,
            _temp_dir: temp_dir,
        }
    }

    /// Asserts that a node started with the flags in `line` can join and read from the cluster, and then removes that
    /// node from the cluster. `line` must set the node ID to `joiner`.
    async fn assert_join_succeeds(&self, line: &str) {
        let line = format!("{line} -join {}", self.server.raft);
        let (_temp_dir, joiner) = spawn_node(&self.certificates.expand_args(&line));
        joiner.wait_ready().await;
        let read = joiner.get("/db/query?level=strong&q=SELECT+1").await;
        assert!(read.body.contains("[[1]]"), "{}", read.body);
        let removed = joiner.send(Method::DELETE, "/remove", &[], r#"{"id":"joiner"}"#).await;
        assert_eq!(removed.status, 200, "{}", removed.body);
    }

    /// Asserts that a node started with the flags in `line` fails to join, and that its log contains `expected`.
    async fn assert_join_fails(&self, line: &str, expected: &str) {
        let join = format!("-join {} -join-attempts 3 -join-interval 100ms", self.server.raft);
        let (_temp_dir, mut joiner) = spawn_node(&self.certificates.expand_args(&format!("{line} {join}")));
        assert_eq!(joiner.wait_for_exit().await.code(), Some(1));
        assert!(joiner.log().contains(expected), "{expected}\n{}", joiner.log());
    }
}

#[tokio::test]
async fn nodes_can_share_a_self_signed_certificate() {
    let certificates = Certificates::generate(&[]);
    certificates.generate_self_signed("shared", "cluster.lan");
    certificates.generate_self_signed("other", "cluster.lan");
    let own = "-node-id joiner -node-cert @/shared.pem -node-key @/shared.key";
    let first = SeedNode::start(
        &certificates,
        "-node-id first -node-cert @/shared.pem -node-key @/shared.key -node-no-verify",
    )
    .await;
    first.assert_join_succeeds(&format!("{own} -node-no-verify")).await;
    first
        .assert_join_fails(own, "invalid peer certificate: CaUsedAsEndEntity")
        .await;
    let ca = "-node-ca-cert @/shared.pem -node-verify-server-name";
    first
        .assert_join_fails(&format!("{own} {ca} other.lan"), "not valid for name")
        .await;
    first
        .assert_join_fails(
            &format!("{own} -node-ca-cert @/other.pem -node-verify-server-name cluster.lan"),
            "invalid peer certificate",
        )
        .await;
    first
        .assert_join_fails("-node-id joiner", "only one of the two uses TLS")
        .await;
}

#[tokio::test]
async fn nodes_verify_each_other_with_mutual_tls() {
    let certificates = Certificates::generate(&["node", "client"]);
    certificates.generate_self_signed("stranger", "node");
    let node = "-node-cert @/node.pem -node-key @/node.key -node-ca-cert @/ca.pem -node-verify-client";
    let first = SeedNode::start(
        &certificates,
        &format!("-node-id first {node} -node-verify-common-name node"),
    )
    .await;
    // Nodes connect by IP address, which the certificates include.
    first
        .assert_join_succeeds(&format!("-node-id joiner {node} -node-verify-common-name node"))
        .await;
    let flags_for =
        |name: &str| format!("-node-id joiner -node-cert @/{name}.pem -node-key @/{name}.key -node-ca-cert @/ca.pem");
    first.assert_join_fails(&flags_for("client"), "TLS").await;
    first
        .server
        .wait_for_log(r#"certificate has common name "client""#)
        .await;
    first.assert_join_fails(&flags_for("stranger"), "TLS").await;
}

#[tokio::test]
async fn client_certificates_alone_admit_members_but_no_new_nodes() {
    let certificates = Certificates::generate(&["node"]);
    let mutual = certificates
        .expand_args("-http-cert @/node.pem -http-key @/node.key -http-ca-cert @/ca.pem -http-verify-client");
    let mutual = Vec::from_iter(mutual.iter().map(String::as_str));
    let [first_dir, member_dir, new_dir] = ["first", "member", "new"].map(|name| certificates.0.path().join(name));
    let first_at = Addresses::free();
    let first = TestServer::spawn(&first_dir, &first_at, &[]);
    first.wait_ready().await;
    let join = ["-node-id=member", "-raft-non-voter", "-join", &first_at.raft];
    TestServer::start(&member_dir, &join).await.stop().await;
    first.stop().await;
    let first = TestServer::spawn(&first_dir, &first_at, &mutual)
        .with_tls(Some(certificates.make_connector("ca", Some("node"))));
    first.wait_ready().await;
    // The member joins again, even at another address.
    let member_at = Addresses::free();
    let member = TestServer::spawn(&member_dir, &member_at, &join);
    member.wait_for_log("joined cluster").await;
    member.wait_ready().await;
    member.stop().await;

    let join = [&join[..], &QUICK_JOIN_FLAGS].concat();
    let mut new = TestServer::spawn(&new_dir, &Addresses::free(), &join);
    assert_eq!(new.wait_for_exit().await.code(), Some(1));
    assert!(new.log().contains("does not authenticate its nodes"), "{}", new.log());
    // A member's identity is not enough to receive the secret.
    std::fs::remove_file(member_dir.join("secret")).unwrap();
    let mut member = TestServer::spawn(&member_dir, &member_at, &join);
    assert_eq!(member.wait_for_exit().await.code(), Some(1));
    assert!(!member_dir.join("secret").exists() && !new_dir.join("secret").exists());
}

#[tokio::test]
async fn client_certificates_alone_prevent_a_bootstrap() {
    let certificates = Certificates::generate(&["node"]);
    let addresses = [Addresses::free(), Addresses::free()];
    let args = certificates.expand_args(&format!(
        "-http-cert @/node.pem -http-key @/node.key -http-ca-cert @/ca.pem -http-verify-client -bootstrap-expect 2 \
         -join {},{}",
        addresses[0].raft, addresses[1].raft
    ));
    let args = Vec::from_iter(args.iter().map(String::as_str));
    let nodes =
        [0, 1].map(|nth| TestServer::spawn(&certificates.0.path().join(nth.to_string()), &addresses[nth], &args));
    nodes[0].wait_for_log("new members are rejected").await;
}

#[tokio::test]
async fn raft_port_that_trusts_the_public_cas_refuses_new_members() {
    let certificates = Certificates::generate(&["node"]);
    let args = certificates.expand_args("-node-cert @/node.pem -node-key @/node.key -node-verify-client");
    let args = Vec::from_iter(args.iter().map(String::as_str));
    let public_cas = certificates.expand_args("export SSL_CERT_FILE=@/ca.pem").join(" ");
    let (temp_dir, dir) = temp_data_dir();
    let first = SeedNode {
        certificates: &certificates,
        server: TestServer::start_in_shell(&public_cas, &[], &dir, &args).await,
        _temp_dir: temp_dir,
    };
    let stranger = "-node-cert @/node.pem -node-key @/node.key -node-ca-cert @/ca.pem";
    first.assert_join_fails(stranger, "trusts every public CA").await;
}

#[tokio::test]
async fn cluster_works_with_tls_on_both_ports() {
    let certificates = Certificates::generate(&["node"]);
    let args = certificates.expand_args(
        "-http-cert @/node.pem -http-key @/node.key \
         -node-cert @/node.pem -node-key @/node.key -node-ca-cert @/ca.pem -node-verify-client",
    );
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let cluster = TestCluster::form_with_tls(Some(certificates.make_connector("ca", None)), &args).await;
    assert_same_responses(&cluster, "https").await;
    let nodes = cluster.nodes[1].get("/nodes").await.json();
    for (name, node) in ["n1", "n2", "n3"].iter().zip(&cluster.nodes) {
        assert_eq!(nodes[name]["api_addr"], format!("https://{}", node.http));
    }
    let (_temp_dir, mut mistaken) = spawn_node(&["-join".to_owned(), cluster.nodes[0].http.clone()]);
    assert_eq!(mistaken.wait_for_exit().await.code(), Some(1));
    assert!(mistaken.log().contains("is an HTTP address"), "{}", mistaken.log());
}

#[tokio::test]
async fn https_port_verifies_client_certificates() {
    let certificates = Certificates::generate(&["node", "ada", "bob"]);
    let line = "-http-cert @/node.pem -http-key @/node.key -http-ca-cert @/ca.pem";
    let (_temp_dir, mut server) =
        spawn_node(&certificates.expand_args(&format!("{line} -http-verify-client -http-verify-common-name ada")));
    server = server.with_tls(Some(certificates.make_connector("ca", Some("ada"))));
    server.wait_ready().await;
    let tls = server.get("/status?key=http.tls").await.json();
    let path = |name: &str| certificates.0.path().join(name).to_str().unwrap().to_owned();
    let expected = serde_json::json!({
        "enabled": "true",
        "client_auth": "RequireAndVerifyClientCert",
        "cert_file": path("node.pem"),
        "key_file": path("node.key"),
        "ca_file": path("ca.pem"),
        "next_protos": ["h2", "http/1.1"],
    });
    assert_eq!(tls, expected);
    assert_eq!(server.get("/status?key=cluster.https").await.body, r#""true""#);
    for own in [Some("bob"), None] {
        server = server.with_tls(Some(certificates.make_connector("ca", own)));
        let rejected = server.try_send(Method::GET, "/readyz", &[], "").await;
        assert!(rejected.is_err(), "{own:?}: {rejected:?}");
    }
    server = server.with_tls(None);
    let plain = server.post("/db/execute", r#"["CREATE TABLE t(a)"]"#).await;
    let text = "Client sent an HTTP request to an HTTPS server.\n";
    assert_eq!((plain.status, plain.body.as_str()), (400, text));
}

/// Opens an HTTP/2 connection, negotiated with ALPN.
async fn connect_http2(certificates: &Certificates, server: &TestServer) -> SendRequest<Full<Bytes>> {
    let mut config = certificates.client_config("ca", None);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let socket = TcpStream::connect(&server.http).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    let stream = TlsConnector::from(Arc::new(config))
        .connect(name, socket)
        .await
        .unwrap();
    assert_eq!(stream.get_ref().1.alpn_protocol(), Some(&b"h2"[..]));
    let (sender, connection) = handshake(TokioExecutor::new(), TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);
    sender
}

#[tokio::test]
async fn revocation_closes_a_shared_http2_connection_after_the_requests_of_other_users() {
    let certificates = Certificates::generate(&["node"]);
    let write_users = |names: &[&str]| {
        let mut users = vec![serde_json::json!({"username": "*", "perms": ["ready"]})];
        for name in names {
            let token_hash = auth::users::hash_token(name);
            users.push(serde_json::json!({"username": name, "token_hash": token_hash, "perms": ["all"]}));
        }
        let path = certificates.0.path().join("users.json");
        std::fs::write(path, serde_json::to_string(&users).unwrap()).unwrap();
    };
    write_users(&["thief", "other"]);
    let flags =
        "-http-cert @/node.pem -http-key @/node.key -auth @/users.json -http-stall-timeout 1h -db-read-age-max 1h";
    let (_temp_dir, server) = spawn_node(&certificates.expand_args(flags));
    let server = server.with_tls(Some(certificates.make_connector("ca", None)));
    server.wait_ready().await;
    let start_query = async |sender: &SendRequest<Full<Bytes>>, user: &str| {
        // The result exceeds the flow control window, so the stream stalls until its body is read.
        let sql = r#"["WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 400) SELECT x, zeroblob(9000) FROM c"]"#;
        let request = Request::post(format!("https://{}/db/query", server.http));
        let request = request.header("authorization", format!("Bearer {user}"));
        let response = sender.clone().send_request(request.body(Full::from(sql)).unwrap());
        response.await.unwrap().into_body()
    };
    let [own, shared] = [
        connect_http2(&certificates, &server).await,
        connect_http2(&certificates, &server).await,
    ];
    let _own_body = start_query(&own, "thief").await;
    let other_body = start_query(&shared, "other").await;
    let _shared_body = start_query(&shared, "thief").await;

    write_users(&["other"]);
    test_wait::wait_until("the end of the revoked user's connection", || own.is_closed()).await;
    let received = other_body.collect().await.unwrap().to_bytes();
    let response: serde_json::Value = serde_json::from_slice(&received).unwrap();
    assert_eq!(response["results"][0]["values"][399][0], 400);
    test_wait::wait_until("the end of the shared connection", || shared.is_closed()).await;
}

#[tokio::test]
async fn http2_multiplexes_requests_on_one_connection() {
    let certificates = Certificates::generate(&["node"]);
    // The drain timeout exceeds the test timeout, so the test fails if shutdown waits for the drain timeout to expire.
    let args = certificates.expand_args("-http-cert @/node.pem -http-key @/node.key -drain-timeout=1m");
    let (_temp_dir, server) = spawn_node(&args);
    let mut server = server.with_tls(Some(certificates.make_connector("ca", None)));
    server.wait_ready().await;
    let sender = connect_http2(&certificates, &server).await;
    let post = |target: &str, body: String| {
        let request = Request::post(format!("https://{}{target}", server.http)).body(Full::new(Bytes::from(body)));
        let pending = sender.clone().send_request(request.unwrap());
        async move {
            let (head, body) = pending.await.unwrap().into_parts();
            assert_eq!(head.status, 200);
            String::from_utf8(body.collect().await.unwrap().to_bytes().to_vec()).unwrap()
        }
    };
    post(
        "/db/execute",
        r#"["CREATE TABLE t(a INTEGER PRIMARY KEY, b)"]"#.to_owned(),
    )
    .await;
    // An oversized header gets an error response, and the connection stays usable. The test uses a header because this
    // client cannot send an oversized URI.
    let request = Request::get(format!("https://{}/status", server.http)).header("x-long", "x".repeat(100_000));
    let rejected = sender.clone().send_request(request.body(Full::default()).unwrap());
    assert_eq!(rejected.await.unwrap().status(), 431);
    // Exceed the limit on concurrent streams, with requests and responses that span many frames.
    let long = "x".repeat(40_000);
    let mut writes = JoinSet::new();
    for n in 1..=250 {
        let pending = post(
            "/db/execute",
            format!(r#"[["INSERT INTO t VALUES(?, ?)", {n}, "{long}"]]"#),
        );
        writes.spawn(async move { (n, pending.await) });
    }
    for (n, response) in writes.join_all().await {
        assert_eq!(
            response,
            format!(r#"{{"results":[{{"last_insert_id":{n},"rows_affected":1}}]}}"#)
        );
    }
    let all = r#"["SELECT * FROM t"]"#;
    let response = post("/db/query", all.to_owned()).await;
    assert!(response.len() > 10_000_000 && response == server.post_text("/db/query", all).await);

    // A request in flight at shutdown completes, and the connection does not delay the exit.
    let slow = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n+1 FROM c WHERE n<3000000) SELECT count(*) FROM c";
    let running = post("/db/query", format!(r#"["{slow}"]"#));
    let stopped = async {
        server
            .wait_for("/quorlite/queries", |response| response.body.contains("RECURSIVE"))
            .await;
        server.send_signal("TERM");
    };
    let (response, ()) = tokio::join!(running, stopped);
    assert!(response.contains("[[3000000]]"), "{response}");
    assert!(server.wait_for_exit().await.success(), "{}", server.log());
}

#[tokio::test]
async fn certificates_are_reloaded_when_they_change() {
    let certificates = Certificates::generate(&["node"]);
    let (_temp_dir, mut server) = spawn_node(&certificates.expand_args("-http-cert @/node.pem -http-key @/node.key"));
    server = server.with_tls(Some(certificates.make_connector("ca", None)));
    server.wait_ready().await;

    std::fs::write(certificates.0.path().join("node.key"), "no key").unwrap();
    assert_eq!(server.get("/readyz").await.status, 200);
    server.wait_for_log("keeping the previous certificate").await;

    let new = Certificates::generate(&["node"]);
    for file in ["node.pem", "node.key"] {
        std::fs::copy(new.0.path().join(file), certificates.0.path().join(file)).unwrap();
    }
    server = server.with_tls(Some(new.make_connector("ca", None)));
    assert_eq!(server.get("/readyz").await.status, 200);
    let metrics = server.get("/metrics").await;
    assert_eq!(
        metrics.metric(r#"quorlite_certificate_loads_total{port="http"}"#),
        Some(2)
    );
    // Use a new client, because an existing one would resume its TLS session without seeing the certificate.
    server = server.with_tls(Some(certificates.make_connector("ca", None)));
    assert!(server.try_send(Method::GET, "/readyz", &[], "").await.is_err());
}

#[test]
fn invalid_tls_files_fail_startup() {
    let certificates = Certificates::generate(&["a", "b"]);
    std::fs::write(certificates.0.path().join("empty"), "").unwrap();
    for (line, expected) in [
        (
            "-http-cert @/a.pem -http-key @/nowhere",
            "could not read @/nowhere: No such file",
        ),
        (
            "-http-cert @/empty -http-key @/a.key",
            "@/empty does not contain a certificate in PEM format",
        ),
        (
            "-http-cert @/a.pem -http-key @/a.pem",
            "@/a.pem does not contain a private key",
        ),
        (
            "-http-cert @/a.pem -http-key @/b.key",
            "could not use certificate @/a.pem: keys may not be consistent",
        ),
        (
            "-http-cert @/a.pem -http-key @/a.key -http-ca-cert @/empty",
            "@/empty does not contain a certificate",
        ),
        (
            "-node-cert @/a.pem -node-key @/a.key -node-verify-server-name a/b",
            "a/b is neither",
        ),
    ] {
        let args = certificates.expand_args(&format!("-http-addr 127.0.0.1:0 -raft-addr 127.0.0.1:1 {line} @/data"));
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let (code, _, output) = run_quorlited(&args);
        let expected = certificates.expand_args(expected).join(" ");
        assert!(code == Some(1) && output.contains(&expected), "{expected}\n{output}");
    }
    assert!(!certificates.0.path().join("data").exists());
}

#[tokio::test]
async fn metrics_report_when_the_current_certificates_expire() {
    let certificates = Certificates::generate(&["node"]);
    certificates.generate_self_signed("raft", "cluster.lan");
    let line = "-http-cert @/node.pem -http-key @/node.key -node-cert @/raft.pem -node-key @/raft.key -node-no-verify";
    let (_temp_dir, server) = spawn_node(&certificates.expand_args(line));
    let server = server.with_tls(Some(certificates.make_connector("ca", None)));
    server.wait_ready().await;

    let mut params = CertificateParams::default();
    let key = KeyPair::generate().unwrap();
    params.not_after = rcgen::date_time_ymd(2033, 1, 1);
    let dir = certificates.0.path();
    std::fs::write(dir.join("raft.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
    std::fs::write(dir.join("raft.key"), key.serialize_pem()).unwrap();
    let page = server.get("/metrics").await.body;
    for sample in [r#"{port="http"} "#, "{port=\"raft\"} 1988150400\n"] {
        let line = format!("quorlite_certificate_expiry_timestamp_seconds{sample}");
        assert!(page.contains(&line), "{page}");
    }
}
