//! Tests valid and invalid configurations, and that errors do not leak secrets.

use std::time::Duration;

use cluster::search_status::{ClusterSearchStatus, DiscoverySource};
use http_wire::{Request, Response};
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::{DiscoveryBackend, DiscoveryMode, DiscoveryOptions, open};

fn open_backend(mode: DiscoveryMode, config: &str) -> Result<(DiscoveryBackend, ClusterSearchStatus), String> {
    let options = DiscoveryOptions {
        mode,
        key: "rqlite".to_owned(),
        config: config.to_owned(),
        port: 4002,
    };
    let status = ClusterSearchStatus::default();
    let backend = open(&options, &status).map_err(|error| error.to_string())?;
    Ok((backend, status))
}

fn expect_config_error(mode: DiscoveryMode, config: &str) -> String {
    open_backend(mode, config).err().expect("expected an error")
}

fn registry_location(mode: DiscoveryMode, config: &str) -> String {
    match open_backend(mode, config).unwrap().0 {
        DiscoveryBackend::Registry(registry) => registry.location(),
        DiscoveryBackend::Targets(_) => panic!("expected a registry"),
    }
}

#[test]
fn empty_config_uses_defaults() {
    let (_, status) = open_backend(DiscoveryMode::Dns, "").unwrap();
    let source = status.discovery().unwrap().source;
    let name = "rqlite".to_owned();
    assert_eq!(source, DiscoverySource::Dns { name, port: 4002 });
    assert_eq!(
        registry_location(DiscoveryMode::Consul, ""),
        "key rqlite/leader in Consul at 127.0.0.1:8500"
    );
    assert_eq!(
        registry_location(DiscoveryMode::Etcd, ""),
        "key /rqlite/leader in etcd at localhost:2379"
    );
}

#[test]
fn unknown_config_fields_are_ignored() {
    let (_, status) = open_backend(
        DiscoveryMode::DnsSrv,
        r#"{"name":"a.b","service":"raft","colour":"red"}"#,
    )
    .unwrap();
    let source = status.discovery().unwrap().source;
    let name = "a.b".to_owned();
    let service = "raft".to_owned();
    assert_eq!(source, DiscoverySource::DnsSrv { name, service });
    let etcd = r#"{"endpoints":["a:1","https://b:2"],"TLS":{"ServerName":"e","InsecureSkipVerify":true},"MaxCallSendMsgSize":5}"#;
    assert_eq!(
        registry_location(DiscoveryMode::Etcd, etcd),
        "key /rqlite/leader in etcd at a:1, https://b:2"
    );
}

#[test]
fn config_errors_describe_the_problem_without_leaking_secrets() {
    for (mode, config, expected) in [
        (
            DiscoveryMode::Consul,
            r#"{"address":"http://c:8500"}"#,
            "`address` must be host:port",
        ),
        (
            DiscoveryMode::Consul,
            r#"{"scheme":"ftp"}"#,
            "`scheme` must be http or https, not ftp",
        ),
        (
            DiscoveryMode::Consul,
            r#"{"token_file":"/no/such/file"}"#,
            "read /no/such/file",
        ),
        (
            DiscoveryMode::Consul,
            r#"{"tls_config":{"cert_pem":"YQ=="}}"#,
            "must be given together",
        ),
        (DiscoveryMode::Etcd, "{}", "`endpoints` is missing"),
        (DiscoveryMode::Dns, "/no/such/file", "read /no/such/file"),
        (
            DiscoveryMode::Dns,
            r#"{"name":"a""#,
            "invalid JSON at line 1, column 11",
        ),
        (
            DiscoveryMode::Dns,
            r#"{"server":"ns.test"}"#,
            "`server` must be the IP address and port",
        ),
    ] {
        let text = expect_config_error(mode, config);
        assert!(text.starts_with("-disco-config: ") && text.contains(expected), "{text}");
    }
    let text = expect_config_error(DiscoveryMode::Consul, r#"{"tls_config":"hunter2"}"#);
    assert!(
        text.contains("`tls_config` must be an object") && !text.contains("hunter2"),
        "{text}"
    );
}

#[tokio::test]
async fn config_file_is_read_and_unreachable_server_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("disco.json");
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    std::fs::write(&path, format!(r#"{{"endpoints":["{closed}"]}}"#)).unwrap();
    let (backend, status) = open_backend(DiscoveryMode::Etcd, path.to_str().unwrap()).unwrap();
    let DiscoveryBackend::Registry(registry) = backend else {
        panic!("expected a registry")
    };
    let read = tokio::time::timeout(Duration::from_secs(30), registry.read())
        .await
        .unwrap();
    let error = read.unwrap_err().to_string();
    assert!(error.starts_with(&format!("{closed}: ")), "{error}");
    assert_eq!(status.discovery().unwrap().last_error, Some(error));
}

/// Source: <https://pkg.go.dev/go.etcd.io/etcd/client/v3#Config> and
/// <https://pkg.go.dev/go.etcd.io/etcd/api/v3/v3rpc/rpctypes#ErrGRPCAuthNotEnabled>.
#[tokio::test]
async fn etcd_may_have_authentication_off_and_respond_after_the_dial_timeout() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let request = Request::read_async(&mut stream).await.unwrap();
            let response = if request.target == "/v3/auth/authenticate" {
                Response::new(
                    400,
                    r#"{"code":9,"message":"etcdserver: authentication is not enabled"}"#,
                )
            } else {
                tokio::time::sleep(Duration::from_millis(1100)).await;
                Response::new(200, r#"{"header":{}}"#)
            };
            let response = response.with_header("Connection", "close");
            stream.write_all(&response.encode_head()).await.unwrap();
            stream.write_all(&response.body).await.unwrap();
        }
    });
    let config = format!(r#"{{"endpoints":["{address}"],"username":"app","password":"x","dial-timeout":"1s"}}"#);
    let DiscoveryBackend::Registry(registry) = open_backend(DiscoveryMode::Etcd, &config).unwrap().0 else {
        panic!("expected a registry")
    };
    assert_eq!(registry.read().await.unwrap(), None);
}
