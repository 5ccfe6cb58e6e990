//! Tests how the console's files are served to a browser.

use std::io::Read;

use flate2::read::GzDecoder;
use hyper::Method;

use super::{ASSETS, HOME_PATH};
use crate::tests::TestServer;

/// Size budget for all compressed files, so that the console loads over a slow connection.
const COMPRESSED_BYTES_MAX: usize = 250 * 1024;

/// Size budget for the compressed files that the browser fetches when it first opens the console. The SQL editor, the
/// plotting library and the workbook writer are excluded because they are loaded on demand.
const INITIAL_LOAD_BYTES_MAX: usize = 70 * 1024;

#[tokio::test]
async fn each_file_is_served_with_or_without_gzip() {
    let server = TestServer::with_unopened_store();
    for file in &ASSETS {
        let plain = server.get(file.path).await;
        assert_eq!(plain.status, 200, "{}", file.path);
        assert_eq!(plain.bytes, file.content);
        assert_eq!(plain.header("content-encoding"), None);
        assert_eq!(plain.header("content-type"), Some(file.content_type));
        let compressed = server
            .send(Method::GET, file.path, &[("accept-encoding", "br, gzip;q=0.8")], "")
            .await;
        assert_eq!(compressed.header("content-encoding"), Some("gzip"));
        let mut content = Vec::new();
        GzDecoder::new(&compressed.bytes[..]).read_to_end(&mut content).unwrap();
        assert_eq!(content, file.content);
    }
    let gzip_disabled = server
        .send(Method::GET, HOME_PATH, &[("accept-encoding", "gzip;q=0")], "")
        .await;
    assert_eq!(gzip_disabled.header("content-encoding"), None);
}

#[tokio::test]
async fn matching_etag_returns_not_modified() {
    let server = TestServer::with_unopened_store();
    let first = server.get(HOME_PATH).await;
    let etag = first.header("etag").unwrap();
    let known = format!("\"other\", {etag}");
    let again = server
        .send(Method::GET, HOME_PATH, &[("if-none-match", &known)], "")
        .await;
    assert_eq!((again.status, again.body.as_str()), (304, ""));
    assert_eq!(again.header("etag"), Some(etag));
    let other = server
        .send(Method::GET, HOME_PATH, &[("if-none-match", "\"other\"")], "")
        .await;
    assert_eq!(other.status, 200);
}

#[tokio::test]
async fn content_security_policy_blocks_external_resources() {
    let server = TestServer::with_unopened_store();
    for target in [HOME_PATH, "/console/index.html", "/console/static/js/console.js"] {
        let policy = server.get(target).await;
        let policy = policy.header("content-security-policy").unwrap();
        assert!(policy.starts_with("default-src 'none'; script-src 'self';"), "{policy}");
        assert!(!policy.contains("unsafe") && !policy.contains("http"), "{policy}");
    }
    assert_eq!(server.get("/console/nothing").await.status, 404);
}

#[test]
fn compressed_size_is_within_budget() {
    let bytes = |file: &super::Asset| file.compress_once().unwrap().gzip.len();
    let all: usize = ASSETS.iter().map(bytes).sum();
    assert!(all <= COMPRESSED_BYTES_MAX, "{all} bytes");
    let on_demand = ["/editor.js", "/plot.js", "/workbook.js"];
    let is_initial = |file: &&super::Asset| !on_demand.iter().any(|name| file.path.ends_with(name));
    let initial: usize = ASSETS.iter().filter(is_initial).map(bytes).sum();
    assert!(initial <= INITIAL_LOAD_BYTES_MAX, "{initial} bytes");
}
