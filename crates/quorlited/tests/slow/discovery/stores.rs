//! A fake key-value store that implements the parts of the Consul and etcd APIs that discovery uses.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

type Keys = Mutex<BTreeMap<String, Vec<u8>>>;

pub struct FakeKvStore {
    pub address: String,
    keys: Arc<Keys>,
    /// The path of each request.
    paths: Arc<Mutex<Vec<String>>>,
    serving: JoinHandle<()>,
}

impl FakeKvStore {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let keys = Arc::<Keys>::default();
        let known = Arc::clone(&keys);
        let paths = Arc::<Mutex<Vec<String>>>::default();
        let seen = Arc::clone(&paths);
        let serving = tokio::spawn(async move {
            loop {
                let (socket, _) = listener.accept().await.unwrap();
                let known = Arc::clone(&known);
                let seen = Arc::clone(&seen);
                let service = service_fn(move |request: Request<Incoming>| {
                    seen.lock().push(request.uri().path().to_owned());
                    handle_request(request, Arc::clone(&known))
                });
                // Ignore connection errors, because clients may disconnect at any time.
                tokio::spawn(
                    hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(socket), service),
                );
            }
        });
        Self {
            address,
            keys,
            paths,
            serving,
        }
    }

    pub fn count_requests(&self, path: &str) -> usize {
        self.paths.lock().iter().filter(|seen| *seen == path).count()
    }

    /// Asserts that the store has exactly one key, and returns that key and its value.
    pub fn only_entry(&self) -> (String, Value) {
        let keys = self.keys.lock();
        assert_eq!(keys.len(), 1);
        let (key, value) = keys.first_key_value().unwrap();
        (key.clone(), serde_json::from_slice(value).unwrap())
    }
}

impl Drop for FakeKvStore {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

async fn handle_request(request: Request<Incoming>, keys: Arc<Keys>) -> Result<Response<Full<Bytes>>, !> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    let header = |name: &str| head.headers.get(name).map(|value| value.to_str().unwrap().to_owned());
    let (status, reply) = if let Some(key) = head.uri.path().strip_prefix("/v1/kv/") {
        if header("x-consul-token") != std::env::var("PATH").ok() {
            (StatusCode::FORBIDDEN, json!("Permission denied"))
        } else {
            handle_consul(&head.method, key, head.uri.query().unwrap_or_default(), &body, &keys)
        }
    } else {
        handle_etcd(head.uri.path(), header("authorization"), &body, &keys)
    };
    let mut response = Response::new(Full::new(reply.to_string().into()));
    *response.status_mut() = status;
    Ok(response)
}

/// Handles Consul's `/v1/kv/KEY`. GET returns a list of key-value pairs or 404, and PUT returns whether it stored the
/// value. With `cas=0`, PUT stores the value only if the key is absent.
fn handle_consul(method: &Method, key: &str, query: &str, body: &Bytes, keys: &Keys) -> (StatusCode, Value) {
    let mut keys = keys.lock();
    if method == Method::GET {
        return match keys.get(key) {
            None => (StatusCode::NOT_FOUND, json!("")),
            Some(value) => {
                let pair = json!({"Key": key, "Flags": 0, "Value": STANDARD.encode(value), "ModifyIndex": 7});
                (StatusCode::OK, json!([pair]))
            }
        };
    }
    let is_written = !query.contains("cas=0") || !keys.contains_key(key);
    if is_written {
        keys.insert(key.to_owned(), body.to_vec());
    }
    (StatusCode::OK, json!(is_written))
}

/// Handles etcd's JSON gateway, which encodes bytes as base64 and 64-bit integers as strings, and omits empty and false
/// fields.
fn handle_etcd(path: &str, token: Option<String>, body: &Bytes, keys: &Keys) -> (StatusCode, Value) {
    let request: Value = serde_json::from_slice(body).unwrap();
    let bytes = |value: &Value| STANDARD.decode(value.as_str().unwrap()).unwrap();
    let text = |value: &Value| String::from_utf8(bytes(value)).unwrap();
    if path == "/v3/auth/authenticate" {
        assert_eq!(request, json!({"name": "quorlite", "password": "secret"}));
        return (StatusCode::OK, json!({"header": {}, "token": "a.token"}));
    }
    assert!(token.is_none_or(|token| token == "a.token"));
    let mut keys = keys.lock();
    let reply = match path {
        "/v3/kv/range" => match keys.get(&text(&request["key"])) {
            None => json!({"header": {"revision": "7"}}),
            Some(value) => json!({"header": {}, "kvs": [{"value": STANDARD.encode(value)}], "count": "1"}),
        },
        "/v3/kv/put" => {
            keys.insert(text(&request["key"]), bytes(&request["value"]));
            json!({"header": {"revision": "8"}})
        }
        "/v3/kv/txn" => {
            let compare = &request["compare"][0];
            let put = &request["success"][0]["requestPut"];
            assert_eq!(
                (&compare["target"], &compare["version"]),
                (&json!("VERSION"), &json!("0"))
            );
            if keys.contains_key(&text(&compare["key"])) {
                json!({"header": {}})
            } else {
                keys.insert(text(&put["key"]), bytes(&put["value"]));
                json!({"header": {}, "succeeded": true})
            }
        }
        other => panic!("{other}"),
    };
    (StatusCode::OK, reply)
}
