//! Stores the leader record under one key in Consul or etcd.
//!
//! ```text
//!  cluster::registry ──► LeaderKey ──┬──► Consul ──┬──► Endpoint: HTTP
//!                                    └──► Etcd ────┘
//! ```
//!
//! Both backends use HTTP: Consul through its KV API, and etcd through the JSON gateway in version 3.4 and later.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::registry::{KEY_READ_INTERVAL_MAX, KEY_WRITE_INTERVAL, LeaderRecord, Registry};
use net::BoxFuture;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Certificate, Client, Identity, Method, RequestBuilder, StatusCode, Url};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use service::Service;
use service::counters::DiscoverySource;

use crate::{DiscoveryBackend, Error};

/// The default address of the Consul agent.
const DEFAULT_CONSUL_ADDRESS: &str = "127.0.0.1:8500";

/// The etcd endpoint to use if there is no configuration.
const DEFAULT_ETCD_ENDPOINT: &str = "localhost:2379";

/// The default request timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of characters from a response body to include in an error.
const ERROR_BODY_CHARS_MAX: usize = 300;

/// Creates a discovery backend that keeps the leader key in `store`, under `prefix` (`-disco-key`).
pub(crate) fn open<S: KeyValueStore>(store: S, prefix: &str, service: &Service) -> DiscoveryBackend {
    service
        .cluster_search()
        .set_discovery_source(DiscoverySource::Registry {
            mode: S::MODE,
            register_interval: KEY_READ_INTERVAL_MAX,
            report_interval: KEY_WRITE_INTERVAL,
        });
    DiscoveryBackend::Registry(Arc::new(LeaderKey {
        key: store.leader_key(prefix),
        store,
        service: service.clone(),
    }))
}

/// The key that identifies the leader.
struct LeaderKey<S> {
    store: S,
    key: String,
    service: Service,
}

impl<S: KeyValueStore> LeaderKey<S> {
    /// Records the outcome of an operation for `/status`, and returns `result` unchanged. `leader` extracts the
    /// leader's address from a successful result.
    fn record_status<T>(&self, result: io::Result<T>, leader: impl Fn(&T) -> Option<String>) -> io::Result<T> {
        let search = self.service.cluster_search();
        match &result {
            Ok(value) => search.record_addresses(Some(SystemTime::now()), leader(value).as_slice()),
            Err(error) => search.record_error(error.to_string()),
        }
        result
    }

    async fn fetch_record(&self) -> io::Result<Option<LeaderRecord>> {
        let Some(value) = self.store.get(&self.key).await? else {
            return Ok(None);
        };
        let value: LeaderRecordJson = serde_json::from_slice(&value).map_err(|error| {
            io::Error::other(format!(
                "the value of the discovery key is not a valid leader record: {error}"
            ))
        })?;
        Ok(Some(LeaderRecord {
            id: value.id,
            api_addr: value.api_addr,
            addr: value.addr,
            incarnation: value.incarnation,
            is_forming: value.forming,
        }))
    }
}

impl<S: KeyValueStore> Registry for LeaderKey<S> {
    fn location(&self) -> String {
        format!("key {} in {}", self.key, self.store.location())
    }

    fn read(&self) -> BoxFuture<'_, io::Result<Option<LeaderRecord>>> {
        Box::pin(async {
            let read = self.fetch_record().await;
            self.record_status(read, |record| Some(record.as_ref()?.addr.clone()))
        })
    }

    fn create<'a>(&'a self, record: &'a LeaderRecord) -> BoxFuture<'a, io::Result<bool>> {
        Box::pin(async {
            let created = self.store.create(&self.key, encode_record(record)?).await;
            self.record_status(created, |is_created| is_created.then(|| record.addr.clone()))
        })
    }

    fn write<'a>(&'a self, record: &'a LeaderRecord) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async {
            let written = self.store.put(&self.key, encode_record(record)?).await;
            self.record_status(written, |()| Some(record.addr.clone()))
        })
    }
}

/// The JSON value of the leader key. Empty fields are omitted.
#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct LeaderRecordJson {
    #[serde(skip_serializing_if = "String::is_empty")]
    id: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    api_addr: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    addr: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    incarnation: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    forming: bool,
}

fn encode_record(record: &LeaderRecord) -> io::Result<Vec<u8>> {
    let record = record.clone();
    let value = LeaderRecordJson {
        id: record.id,
        api_addr: record.api_addr,
        addr: record.addr,
        incarnation: record.incarnation,
        forming: record.is_forming,
    };
    Ok(serde_json::to_vec(&value)?)
}

/// A key-value store: Consul or etcd.
pub(crate) trait KeyValueStore: Send + Sync + 'static {
    /// The value of `-disco-mode`.
    const MODE: &'static str;

    /// Returns the store's address for use in messages.
    fn location(&self) -> String;

    /// Returns the name of the leader key under the cluster's `prefix`.
    fn leader_key(&self, prefix: &str) -> String;

    /// Reads `key` with a linearizable read. Returns `None` if the key does not exist.
    fn get(&self, key: &str) -> impl Future<Output = io::Result<Option<Vec<u8>>>> + Send;

    /// Creates `key`, or returns false if it already exists.
    fn create(&self, key: &str, value: Vec<u8>) -> impl Future<Output = io::Result<bool>> + Send;

    /// Writes `key` unconditionally.
    fn put(&self, key: &str, value: Vec<u8>) -> impl Future<Output = io::Result<()>> + Send;
}

/// The Consul configuration file. Missing fields fall back to the `CONSUL_*` environment variables.
// `expecting` sets the name of the struct in serde's error messages.
#[derive(Default, Deserialize)]
#[serde(default, expecting = "struct Config")]
pub(crate) struct ConsulConfig {
    address: Option<String>,
    scheme: Option<String>,
    datacenter: Option<String>,
    basic_auth: Option<BasicAuth>,
    token: Option<String>,
    token_file: Option<String>,
    namespace: Option<String>,
    partition: Option<String>,
    tls_config: Option<ConsulTlsConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BasicAuth {
    username: String,
    password: String,
}

#[derive(Default, Deserialize)]
#[serde(default, expecting = "struct TlsConfig")]
struct ConsulTlsConfig {
    /// The server name to verify in the certificate.
    address: Option<String>,
    ca_file: Option<String>,
    ca_path: Option<String>,
    /// The CA certificate as PEM text, which is itself Base64-encoded. `cert_pem` and `key_pem` are encoded in the same
    /// way.
    ca_pem: Option<String>,
    cert_pem: Option<String>,
    key_pem: Option<String>,
    cert_file: Option<String>,
    key_file: Option<String>,
    insecure_skip_verify: bool,
}

/// A client for a Consul agent.
pub(crate) struct Consul {
    endpoint: Endpoint,
    /// The agent's address (`host:port`), for use in messages.
    address: String,
    token: Option<String>,
    basic_auth: Option<BasicAuth>,
    /// Query parameters that select the datacenter, namespace and partition.
    scope: Vec<(&'static str, String)>,
}

impl Consul {
    /// Creates a client from `config`. `env_var` reads an environment variable.
    pub(crate) fn new(config: ConsulConfig, env_var: fn(&str) -> String) -> Result<Self, Error> {
        let or_env = |text: Option<String>, name: &str| non_empty(text).or_else(|| non_empty(Some(env_var(name))));
        if config
            .address
            .as_ref()
            .is_some_and(|address| address.starts_with("http"))
        {
            let reason = "`address` must be host:port; set the scheme with `scheme`";
            return Err(Error::Config(reason.to_owned()));
        }
        let address = or_env(config.address, "CONSUL_HTTP_ADDR").unwrap_or_else(|| DEFAULT_CONSUL_ADDRESS.to_owned());
        let (url_scheme, address) = match address.split_once("://") {
            Some((scheme, address)) => (Some(scheme.to_owned()), address.to_owned()),
            None => (None, address),
        };
        let is_https = parse_bool(&env_var("CONSUL_HTTP_SSL")) == Some(true);
        let scheme = non_empty(config.scheme)
            .or(url_scheme)
            .unwrap_or_else(|| if is_https { "https" } else { "http" }.to_owned());
        if !["http", "https"].contains(&scheme.as_str()) {
            return Err(Error::Config(format!("`scheme` must be http or https, not {scheme}")));
        }
        let tls = load_consul_tls(config.tls_config.unwrap_or_default(), env_var)?;
        let token = match or_env(config.token, "CONSUL_HTTP_TOKEN") {
            Some(token) => Some(token),
            None => match or_env(config.token_file, "CONSUL_HTTP_TOKEN_FILE") {
                Some(path) => Some(String::from_utf8_lossy(&read_file(&path)?).trim().to_owned()),
                None => None,
            },
        };
        let basic_auth = config.basic_auth.or_else(|| {
            let auth = env_var("CONSUL_HTTP_AUTH");
            let (username, password) = auth.split_once(':').unwrap_or((&auth, ""));
            (!auth.is_empty()).then(|| BasicAuth {
                username: username.to_owned(),
                password: password.to_owned(),
            })
        });
        let scope = [
            ("dc", non_empty(config.datacenter)),
            ("ns", or_env(config.namespace, "CONSUL_NAMESPACE")),
            ("partition", or_env(config.partition, "CONSUL_PARTITION")),
        ];
        Ok(Self {
            endpoint: Endpoint::new(&format!("{scheme}://{address}"), &tls, REQUEST_TIMEOUT)?,
            address,
            token,
            basic_auth,
            scope: scope
                .into_iter()
                .filter_map(|(name, text)| Some((name, text?)))
                .collect(),
        })
    }

    fn build_request(&self, method: Method, key: &str, parameter: (&str, &str)) -> RequestBuilder {
        let path = ["v1", "kv"].into_iter().chain(key.split('/'));
        let scope = self.scope.iter().map(|(name, text)| (*name, text.as_str()));
        let parameters: Vec<(&str, &str)> = scope.chain([parameter]).collect();
        let mut request = self.endpoint.build_request(method, path, &parameters);
        if let Some(token) = &self.token {
            request = request.header("x-consul-token", token);
        }
        if let Some(auth) = &self.basic_auth {
            request = request.basic_auth(&auth.username, Some(&auth.password));
        }
        request
    }
}

impl KeyValueStore for Consul {
    const MODE: &'static str = "consul-kv";

    fn location(&self) -> String {
        format!("Consul at {}", self.address)
    }

    fn leader_key(&self, prefix: &str) -> String {
        format!("{}/leader", prefix.trim_matches('/'))
    }

    async fn get(&self, key: &str) -> io::Result<Option<Vec<u8>>> {
        #[derive(Deserialize)]
        struct Pair {
            #[serde(rename = "Value")]
            value: Option<String>,
        }
        let Some(body) = send_request(self.build_request(Method::GET, key, ("consistent", ""))).await? else {
            return Ok(None);
        };
        let pairs: Vec<Pair> = serde_json::from_slice(&body)?;
        let value = pairs.into_iter().next().map(|pair| pair.value.unwrap_or_default());
        value
            .map(|value| STANDARD.decode(value).map_err(io::Error::other))
            .transpose()
    }

    async fn create(&self, key: &str, value: Vec<u8>) -> io::Result<bool> {
        // A check-and-set with index 0 succeeds only if the key does not exist.
        let response = send_request(self.build_request(Method::PUT, key, ("cas", "0")).body(value)).await?;
        Ok(response.is_some_and(|response| response.trim_ascii() == b"true"))
    }

    async fn put(&self, key: &str, value: Vec<u8>) -> io::Result<()> {
        let response = send_request(self.build_request(Method::PUT, key, ("flags", "0")).body(value)).await?;
        match response.as_deref().map(<[u8]>::trim_ascii) {
            Some(b"true") => Ok(()),
            _ => Err(io::Error::other("Consul rejected the write to the discovery key")),
        }
    }
}

/// Parses a boolean like Go's `strconv.ParseBool`, which Consul's own client uses for these environment variables.
fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// Loads the TLS settings from `config` or the environment.
fn load_consul_tls(config: ConsulTlsConfig, env_var: fn(&str) -> String) -> Result<TlsSettings, Error> {
    let or_env = |text: Option<String>, name: &str| non_empty(text).or_else(|| non_empty(Some(env_var(name))));
    let pem = |text: Option<String>, path: Option<String>| match (non_empty(text), path) {
        (Some(text), _) => {
            let decoded = STANDARD.decode(text);
            decoded
                .map(Some)
                .map_err(|_| Error::Config("the `*_pem` fields of `tls_config` must be base64-encoded".to_owned()))
        }
        (None, Some(path)) => read_file(&path).map(Some),
        (None, None) => Ok(None),
    };
    let mut authorities: Vec<Vec<u8>> = pem(config.ca_pem, or_env(config.ca_file, "CONSUL_CACERT"))?
        .into_iter()
        .collect();
    if let (true, Some(dir)) = (authorities.is_empty(), or_env(config.ca_path, "CONSUL_CAPATH")) {
        let listed = std::fs::read_dir(&dir).map_err(file_error(&dir))?;
        for entry in listed {
            let path = entry.map_err(file_error(&dir))?.path();
            if path.is_file() {
                authorities.push(std::fs::read(&path).map_err(file_error(&path))?);
            }
        }
    }
    let certificate = pem(config.cert_pem, or_env(config.cert_file, "CONSUL_CLIENT_CERT"))?;
    let key = pem(config.key_pem, or_env(config.key_file, "CONSUL_CLIENT_KEY"))?;
    let identity = match (certificate, key) {
        (Some(certificate), Some(key)) => Some([certificate, key].join(&b'\n')),
        (None, None) => None,
        _ => {
            return Err(Error::Config(
                "a client certificate and its key must be given together".to_owned(),
            ));
        }
    };
    Ok(TlsSettings {
        server_name: or_env(config.address, "CONSUL_TLS_SERVER_NAME"),
        authorities,
        identity,
        is_insecure: config.insecure_skip_verify || parse_bool(&env_var("CONSUL_HTTP_SSL_VERIFY")) == Some(false),
    })
}

fn non_empty(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

fn read_file(path: &str) -> Result<Vec<u8>, Error> {
    std::fs::read(path).map_err(file_error(path))
}

fn file_error(path: impl AsRef<Path>) -> impl FnOnce(io::Error) -> Error {
    let path = path.as_ref().to_owned();
    move |source| Error::File { path, source }
}

/// The etcd configuration file. Fields that only etcd's Go client supports are accepted and ignored.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "kebab-case", expecting = "struct Config")]
pub(crate) struct EtcdConfig {
    endpoints: Vec<String>,
    username: String,
    password: String,
    /// The request timeout in nanoseconds, or 0 for the default.
    dial_timeout: u64,
    #[serde(rename = "TLS", alias = "tls")]
    tls: Option<EtcdTlsConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase", expecting = "struct TlsConfig")]
struct EtcdTlsConfig {
    server_name: Option<String>,
    insecure_skip_verify: bool,
}

/// A client for an etcd cluster.
pub(crate) struct Etcd {
    /// The endpoints, each with its address for use in messages.
    endpoints: Vec<(String, Endpoint)>,
    username: String,
    password: String,
}

impl Etcd {
    /// Creates a client from `config`. Without a configuration, the client connects to a local etcd server.
    pub(crate) fn new(config: Option<EtcdConfig>) -> Result<Self, Error> {
        let config = config.unwrap_or_else(|| EtcdConfig {
            endpoints: vec![DEFAULT_ETCD_ENDPOINT.to_owned()],
            ..EtcdConfig::default()
        });
        if config.endpoints.is_empty() {
            let reason = "`endpoints` is missing; list the etcd servers, e.g. [\"host:2379\"]";
            return Err(Error::Config(reason.to_owned()));
        }
        let scheme = if config.tls.is_some() { "https" } else { "http" };
        let tls = config.tls.unwrap_or_default();
        let tls = TlsSettings {
            server_name: non_empty(tls.server_name),
            is_insecure: tls.insecure_skip_verify,
            ..TlsSettings::default()
        };
        let timeout = match config.dial_timeout {
            0 => REQUEST_TIMEOUT,
            ns => Duration::from_nanos(ns),
        };
        let endpoint = |address: String| {
            let url = match address.contains("://") {
                true => address.clone(),
                false => format!("{scheme}://{address}"),
            };
            Ok((address, Endpoint::new(&url, &tls, timeout)?))
        };
        Ok(Self {
            endpoints: config
                .endpoints
                .into_iter()
                .map(endpoint)
                .collect::<Result<_, Error>>()?,
            username: config.username,
            password: config.password,
        })
    }

    /// Sends a request to each endpoint in order until one succeeds. An endpoint that returned an error may still have
    /// executed the request.
    async fn call(&self, method: &str, request: &Json) -> io::Result<Json> {
        let mut errors = Vec::new();
        for (address, endpoint) in &self.endpoints {
            match self.call_endpoint(endpoint, method, request).await {
                Ok(response) => return Ok(response),
                Err(error) => errors.push(format!("{address}: {error}")),
            }
        }
        Err(io::Error::other(errors.join("; ")))
    }

    async fn call_endpoint(&self, endpoint: &Endpoint, method: &str, request: &Json) -> io::Result<Json> {
        let mut token = None;
        if !self.username.is_empty() {
            let login = json!({"name": self.username, "password": self.password});
            let response = post_to_etcd(endpoint, "auth/authenticate", &login, None).await?;
            token = response["token"].as_str().map(str::to_owned);
        }
        post_to_etcd(endpoint, method, request, token).await
    }
}

async fn post_to_etcd(endpoint: &Endpoint, method: &str, request: &Json, token: Option<String>) -> io::Result<Json> {
    let path = ["v3"].into_iter().chain(method.split('/'));
    let mut builder = endpoint
        .build_request(Method::POST, path, &[])
        .body(serde_json::to_vec(request)?);
    if let Some(token) = token {
        builder = builder.header("authorization", token);
    }
    let response = send_request(builder).await?;
    let response =
        response.ok_or_else(|| io::Error::other("etcd JSON gateway not found; etcd 3.4 or later is required"))?;
    Ok(serde_json::from_slice(&response)?)
}

impl KeyValueStore for Etcd {
    const MODE: &'static str = "etcd-kv";

    fn location(&self) -> String {
        let addresses: Vec<&str> = self.endpoints.iter().map(|(address, _)| address.as_str()).collect();
        format!("etcd at {}", addresses.join(", "))
    }

    fn leader_key(&self, prefix: &str) -> String {
        format!("/{}/leader", prefix.trim_matches('/'))
    }

    async fn get(&self, key: &str) -> io::Result<Option<Vec<u8>>> {
        let response = self.call("kv/range", &json!({"key": STANDARD.encode(key)})).await?;
        let Some(pair) = response["kvs"].get(0) else {
            return Ok(None);
        };
        let value = STANDARD.decode(pair["value"].as_str().unwrap_or_default());
        value.map(Some).map_err(io::Error::other)
    }

    async fn create(&self, key: &str, value: Vec<u8>) -> io::Result<bool> {
        let key = STANDARD.encode(key);
        let request = json!({
            "compare": [{"key": key, "target": "VERSION", "result": "EQUAL", "version": "0"}],
            "success": [{"requestPut": {"key": key, "value": STANDARD.encode(value)}}],
        });
        Ok(self.call("kv/txn", &request).await?["succeeded"] == true)
    }

    async fn put(&self, key: &str, value: Vec<u8>) -> io::Result<()> {
        let request = json!({"key": STANDARD.encode(key), "value": STANDARD.encode(value)});
        self.call("kv/put", &request).await.map(drop)
    }
}

/// TLS settings for connections to Consul or etcd.
#[derive(Clone, Debug, Default)]
struct TlsSettings {
    /// The name that the server's certificate must contain, if it differs from the host in the address.
    server_name: Option<String>,
    /// PEM-encoded CA certificates, or empty to use the system's CAs.
    authorities: Vec<Vec<u8>>,
    /// The PEM-encoded client certificate and key.
    identity: Option<Vec<u8>>,
    /// Disables certificate verification.
    is_insecure: bool,
}

/// An HTTP client for one Consul or etcd server.
#[derive(Debug)]
struct Endpoint {
    client: Client,
    url: Url,
}

/// A DNS resolver that ignores the requested name and resolves the configured host instead. This lets the URL carry the
/// TLS server name while the client connects to the real host.
struct FixedHostResolver(String);

impl Resolve for FixedHostResolver {
    fn resolve(&self, _: Name) -> Resolving {
        let host = self.0.clone();
        Box::pin(async move {
            let found: Vec<_> = tokio::net::lookup_host((host, 0)).await?.collect();
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

impl Endpoint {
    /// Creates a client for the server at `url`. Only the scheme, host and port are used.
    #[expect(
        deprecated,
        reason = "rustls prefers a post-quantum provider, whose C code takes minutes to build"
    )]
    fn new(url: &str, tls: &TlsSettings, timeout: Duration) -> Result<Self, Error> {
        let invalid = || Error::Config(format!("invalid server address {url}: expected host:port"));
        let mut url = Url::parse(url).map_err(|_| invalid())?;
        let host = url.host_str().ok_or_else(invalid)?.to_owned();
        // Use `ring` as the TLS crypto provider, because it builds without CMake. An error only means that a provider
        // is already installed.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut builder = Client::builder()
            .no_proxy()
            .timeout(timeout)
            .tls_danger_accept_invalid_certs(tls.is_insecure);
        if url.scheme() == "https" {
            if let Some(name) = &tls.server_name {
                url.set_host(Some(name)).map_err(|_| invalid())?;
                builder = builder.dns_resolver(FixedHostResolver(host));
            }
            if !tls.authorities.is_empty() {
                let mut authorities = Vec::new();
                for pem in &tls.authorities {
                    authorities.extend(Certificate::from_pem_bundle(pem).map_err(tls_error("CA certificate"))?);
                }
                builder = builder.tls_certs_only(authorities);
            }
            if let Some(pem) = &tls.identity {
                builder = builder.identity(Identity::from_pem(pem).map_err(tls_error("client certificate"))?);
            }
        } else {
            // Plain HTTP needs no CA certificates, so avoid loading the system's certificates, which takes
            // milliseconds.
            builder = builder.tls_certs_only([]);
        }
        let client = builder.build().map_err(tls_error("could not configure TLS"))?;
        Ok(Self { client, url })
    }

    /// Builds a request from path segments and query parameters, escaping them as needed.
    fn build_request<'s>(
        &self,
        method: Method,
        path: impl IntoIterator<Item = &'s str>,
        parameters: &[(&str, &str)],
    ) -> RequestBuilder {
        let mut url = self.url.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.clear().extend(path);
        }
        if !parameters.is_empty() {
            url.query_pairs_mut().extend_pairs(parameters);
        }
        self.client.request(method, url)
    }
}

/// Sends a request and returns the response body, or `None` for status 404.
async fn send_request(request: RequestBuilder) -> io::Result<Option<Vec<u8>>> {
    let exchange = async {
        let response = request.send().await?;
        Ok((response.status(), response.bytes().await?))
    };
    let (status, body) = exchange
        .await
        // Omit the URL, which is long. The caller's message already includes the address.
        .map_err(|error: reqwest::Error| io::Error::other(error_chain(&error.without_url())))?;
    if status == StatusCode::NOT_FOUND {
        return Ok(None);
    }
    if !status.is_success() {
        let body = String::from_utf8_lossy(&body);
        let reason: String = body.trim().chars().take(ERROR_BODY_CHARS_MAX).collect();
        return Err(io::Error::other(format!("HTTP status {status}: {reason}")));
    }
    Ok(Some(body.into()))
}

fn tls_error(what: &'static str) -> impl Fn(reqwest::Error) -> Error {
    move |error| Error::Config(format!("{what}: {}", error_chain(&error)))
}

/// Formats an error with its chain of causes.
fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(next) = cause {
        text.push_str(&format!(": {next}"));
        cause = next.source();
    }
    text
}
