//! Test fixture: a real node behind the API, and a client that sends real HTTP requests to its listener.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Method, Request};
use hyper_util::rt::TokioIo;
use metrics::Registry;
use parking_lot::Mutex;
use service::queue::BatchReceiver;
use service::testing::{self, SingleNode, TEST_TIMEOUT};
use service::{AccessControl, Ingress, Service, ServiceOptions};
use store::config::Config;
use test_wait::wait_until;
use tokio::net::TcpStream;

use super::{ApiOptions, ApiState, Backend, Phase};
use crate::server::{HttpListener, ShutdownHandle, shutdown_channel};

/// A response whose body has been read completely.
pub struct TestResponse {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
    pub bytes: Bytes,
}

impl TestResponse {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }
}

/// Returns API options with placeholder addresses.
pub fn test_api_options() -> ApiOptions {
    ApiOptions {
        bind: "here:4001".to_owned(),
        is_loopback: false,
        advertised: "here:4001".to_owned(),
        inter_node_bind: "here:4002".to_owned(),
        tls: None,
        is_inter_node_tls: false,
        allow_origin: None,
        atomic_requests: true,
        default_read_level: None,
        body_bytes_max: 128 * 1024 * 1024,
        store: Config::new(std::env::temp_dir(), "here".to_owned(), "here:4002".to_owned()),
        connect_timeout: TEST_TIMEOUT,
        log_level: "WARN".to_owned(),
        is_in_kubernetes: false,
        cluster_name: None,
        is_cdc_enabled: false,
    }
}

/// A node and its HTTP listener. The listener binds to a free port on first use.
pub struct TestServer {
    pub node: Option<SingleNode>,
    pub api: Arc<ApiState>,
    /// The queued writes, until the store is opened.
    batches: Option<BatchReceiver>,
    address: std::sync::OnceLock<std::net::SocketAddr>,
    shutdown: Mutex<Option<ShutdownHandle>>,
    task: Mutex<Option<tokio::task::JoinHandle<()>>>,
}

impl TestServer {
    /// Starts the leader of a single-node cluster.
    pub async fn start_leader() -> Self {
        Self::start_leader_with(|_, _| {}).await
    }

    /// Like [`Self::start_leader`], with modified options.
    pub async fn start_leader_with(configure: impl FnOnce(&mut ApiOptions, &mut ServiceOptions)) -> Self {
        let mut server = Self::with_unopened_store_and_options(configure);
        server.open_store().await.bootstrap().await;
        server
    }

    /// Starts a node that has no leader.
    pub async fn without_leader() -> Self {
        Self::without_leader_with(|_, _| {}).await
    }

    /// Like [`Self::without_leader`], with modified options.
    pub async fn without_leader_with(configure: impl FnOnce(&mut ApiOptions, &mut ServiceOptions)) -> Self {
        let mut server = Self::with_unopened_store_and_options(configure);
        server.open_store().await;
        server
    }

    /// Creates a node whose store is not open yet.
    pub fn with_unopened_store() -> Self {
        Self::with_unopened_store_and_options(|_, _| {})
    }

    /// Creates a node whose store is not open yet, with `file` as the contents of its users file.
    pub fn with_users(file: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("users.json");
        std::fs::write(&path, file).unwrap();
        let access = AccessControl::from_file(&path, "").unwrap();
        Self::new(test_api_options(), testing::test_options(), access)
    }

    fn with_unopened_store_and_options(configure: impl FnOnce(&mut ApiOptions, &mut ServiceOptions)) -> Self {
        let mut options = test_api_options();
        let mut service = testing::test_options();
        configure(&mut options, &mut service);
        Self::new(options, service, AccessControl::disabled())
    }

    fn new(options: ApiOptions, service: ServiceOptions, access: AccessControl) -> Self {
        let (ingress, batches) = Ingress::new(service, Arc::new(access), Registry::default());
        Self {
            node: None,
            api: Arc::new(ApiState::new(options, ingress)),
            batches: Some(batches),
            address: std::sync::OnceLock::new(),
            shutdown: Mutex::default(),
            task: Mutex::default(),
        }
    }

    /// Opens the store of a node that is not in a cluster, and serves all requests.
    pub async fn open_store(&mut self) -> &SingleNode {
        let node = SingleNode::start_behind(self.api.ingress.clone(), self.batches.take().unwrap()).await;
        let backend = Backend::new(node.service.clone());
        self.api.startup.enter(Phase::Serving(Arc::new(backend)));
        self.node.insert(node)
    }

    pub fn service(&self) -> &Service {
        &self.node.as_ref().unwrap().service
    }

    pub async fn post(&self, target: &str, body: &str) -> TestResponse {
        self.send(Method::POST, target, &[], body).await
    }

    pub async fn get(&self, target: &str) -> TestResponse {
        self.send(Method::GET, target, &[], "").await
    }

    /// Waits until `condition` is true.
    pub async fn wait_until(&self, condition: impl Fn(&Service) -> bool) {
        wait_until("the condition", || condition(self.service())).await;
    }

    pub async fn send(&self, method: Method, target: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
        let response = self.send_and_receive_head(method, target, headers, body).await.unwrap();
        let (head, body) = response.into_parts();
        let bytes = body.collect().await.unwrap().to_bytes();
        TestResponse {
            status: head.status.as_u16(),
            headers: head.headers,
            body: String::from_utf8_lossy(&bytes).into_owned(),
            bytes,
        }
    }

    /// Posts a binary body.
    pub async fn post_bytes(&self, target: &str, body: &[u8]) -> TestResponse {
        let socket = TcpStream::connect(self.address().await).await.unwrap();
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(socket))
            .await
            .unwrap();
        tokio::spawn(connection);
        let request = Request::builder()
            .method(Method::POST)
            .uri(target)
            .header("host", "here");
        let request = request.body(Full::new(Bytes::copy_from_slice(body))).unwrap();
        let (head, body) = sender.send_request(request).await.unwrap().into_parts();
        let bytes = body.collect().await.unwrap().to_bytes();
        TestResponse {
            status: head.status.as_u16(),
            headers: head.headers,
            body: String::from_utf8_lossy(&bytes).into_owned(),
            bytes,
        }
    }

    /// Starts a graceful shutdown of the listener.
    pub fn stop(&self) {
        self.shutdown.lock().take().unwrap().stop();
    }

    /// Waits until the listener has stopped.
    pub async fn wait_until_stopped(&self) {
        let task = self.task.lock().take().unwrap();
        task.await.unwrap();
    }

    /// Checks whether the port still accepts connections.
    pub async fn is_listening(&self) -> bool {
        TcpStream::connect(self.address().await).await.is_ok()
    }

    /// Sends a GET request without waiting for the response.
    pub async fn start_get(&self, target: &str) -> TcpStream {
        use tokio::io::AsyncWriteExt;
        let mut socket = TcpStream::connect(self.address().await).await.unwrap();
        socket
            .write_all(&http_wire::Request::get(target).encode())
            .await
            .unwrap();
        socket
    }

    async fn send_and_receive_head(
        &self,
        method: Method,
        target: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> hyper::Result<hyper::Response<hyper::body::Incoming>> {
        let socket = TcpStream::connect(self.address().await).await.unwrap();
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(socket))
            .await
            .unwrap();
        tokio::spawn(connection);
        let mut request = Request::builder().method(method).uri(target).header("host", "here");
        let headers: HashMap<&str, &str> = headers.iter().copied().collect();
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let request = request
            .body(Full::new(Bytes::copy_from_slice(body.as_bytes())))
            .unwrap();
        sender.send_request(request).await
    }

    /// Returns the listener's address. The first call starts the listener.
    pub async fn address(&self) -> std::net::SocketAddr {
        if let Some(address) = self.address.get() {
            return *address;
        }
        let listener = HttpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (shutdown, stop) = shutdown_channel();
        let task = tokio::spawn(listener.serve(Arc::clone(&self.api), stop));
        *self.task.lock() = Some(task);
        *self.shutdown.lock() = Some(shutdown);
        *self.address.get_or_init(|| address)
    }
}
