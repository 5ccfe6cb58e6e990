//! Stores the leader record under one key in Consul or etcd.
//!
//! ```text
//!  cluster::registry ──► LeaderKey ──┬──► Consul ──┬──► Endpoint: HTTP
//!                                    └──► Etcd ────┘
//! ```
//!
//! Both backends use HTTP: Consul through its KV API, and etcd through the JSON gateway in version 3.4 and later.

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::registry::{KEY_READ_INTERVAL_MAX, KEY_WRITE_INTERVAL, LeaderRecord, Registry};
use cluster::search_status::{ClusterSearchStatus, DiscoverySource};
use common::config_file::{ConfigObject, ConfigResult, read_file};
use common::error_chain;
use common::secrets::hide_secrets;
use net::BoxFuture;
use net::http_client::TlsSettings;
use reqwest::{Client, Method, RequestBuilder, StatusCode, Url};
use serde::Deserialize;
use serde_json::{Value as Json, json};

/// The default address of the Consul agent.
const DEFAULT_CONSUL_ADDRESS: &str = "127.0.0.1:8500";

/// The etcd configuration to use if `-disco-config` is not set.
const DEFAULT_ETCD_CONFIG: &str = r#"{"endpoints": ["localhost:2379"]}"#;

/// The request timeout. It includes the host name lookup, which alone may take 5 s.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum size of a response body. The record that describes the leader has a few hundred bytes.
const BODY_BYTES_MAX: usize = 1024 * 1024;

/// Maximum number of characters from a response body to include in an error.
const ERROR_BODY_CHARS_MAX: usize = 300;

/// Creates a registry that keeps the leader key in `store`, under `prefix` (`-disco-key`).
pub(crate) fn open<S: KeyValueStore>(store: S, prefix: &str, status: &ClusterSearchStatus) -> Arc<dyn Registry> {
    status.set_discovery_source(DiscoverySource::Registry {
        mode: S::MODE,
        register_interval: KEY_READ_INTERVAL_MAX,
        report_interval: KEY_WRITE_INTERVAL,
    });
    Arc::new(LeaderKey {
        key: store.leader_key(prefix),
        store,
        status: status.clone(),
    })
}

/// The key in Consul or etcd that stores the record of the current leader.
struct LeaderKey<S> {
    store: S,
    key: String,
    status: ClusterSearchStatus,
}

impl<S: KeyValueStore> LeaderKey<S> {
    /// Records the outcome of an operation for `/status`, and returns `result` unchanged. `leader` extracts the
    /// leader's address from a successful result.
    fn record_status<T>(&self, result: io::Result<T>, leader: impl Fn(&T) -> Option<String>) -> io::Result<T> {
        let search = &self.status;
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
        let invalid =
            |error: serde_json::Error| format!("the value of the discovery key is not a valid leader record: {error}");
        let record = serde_json::from_slice(&value).map_err(invalid);
        record.map(Some).map_err(io::Error::other)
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
            let created = self.store.create(&self.key, serde_json::to_vec(record)?).await;
            self.record_status(created, |is_created| is_created.then(|| record.addr.clone()))
        })
    }

    fn write<'a>(&'a self, record: &'a LeaderRecord) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async {
            let written = self.store.put(&self.key, serde_json::to_vec(record)?).await;
            self.record_status(written, |()| Some(record.addr.clone()))
        })
    }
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

/// A client for a Consul agent.
pub(crate) struct Consul {
    endpoint: Endpoint,
    /// The agent's address (`host:port`), for use in messages.
    address: String,
    token: Option<String>,
    /// The user name and password for HTTP Basic authentication.
    basic_auth: Option<(String, String)>,
    /// Query parameters that select the datacenter, namespace and partition.
    scope: Vec<(&'static str, String)>,
}

impl Consul {
    /// Creates a client from `config`. Missing fields fall back to the `CONSUL_*` environment variables.
    pub(crate) fn new(config: &ConfigObject) -> ConfigResult<Self> {
        if config.string("address")?.starts_with("http") {
            return Err("`address` must be host:port; set the scheme with `scheme`".to_owned());
        }
        let address = field_or_env(config, "address", "CONSUL_HTTP_ADDR")?;
        let address = address.unwrap_or_else(|| DEFAULT_CONSUL_ADDRESS.to_owned());
        let (url_scheme, address) = match address.split_once("://") {
            Some((scheme, address)) => (Some(scheme.to_owned()), address.to_owned()),
            None => (None, address),
        };
        let is_https = env_bool("CONSUL_HTTP_SSL") == Some(true);
        let scheme = config
            .raw_string("scheme")?
            .or(url_scheme)
            .unwrap_or_else(|| if is_https { "https" } else { "http" }.to_owned());
        if !["http", "https"].contains(&scheme.as_str()) {
            return Err(format!("`scheme` must be http or https, not {scheme}"));
        }
        let tls = load_consul_tls(&config.object("tls_config")?.unwrap_or_default())?;
        let token_file = field_or_env(config, "token_file", "CONSUL_HTTP_TOKEN_FILE")?;
        let token = match (field_or_env(config, "token", "CONSUL_HTTP_TOKEN")?, token_file) {
            (None, Some(path)) => Some(String::from_utf8_lossy(&read_file(&path)?).trim().to_owned()),
            (token, _) => token,
        };
        let basic_auth = match config.object("basic_auth")? {
            Some(auth) => Some(read_credentials(&auth)?),
            None => env_var("CONSUL_HTTP_AUTH").map(|auth| {
                let (username, password) = auth.split_once(':').unwrap_or((&auth, ""));
                (username.to_owned(), password.to_owned())
            }),
        };
        let scope = [
            ("dc", config.raw_string("datacenter")?),
            ("ns", field_or_env(config, "namespace", "CONSUL_NAMESPACE")?),
            ("partition", field_or_env(config, "partition", "CONSUL_PARTITION")?),
        ];
        Ok(Self {
            endpoint: Endpoint::new(&format!("{scheme}://{address}"), &tls, Duration::ZERO)?,
            address: hide_secrets(&address, [&address]),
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
        if let Some((username, password)) = &self.basic_auth {
            request = request.basic_auth(username, Some(password));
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

/// Returns the value of an environment variable, or `None` if it is unset or empty.
fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|text| !text.is_empty())
}

/// Parses an environment variable like Go's `strconv.ParseBool`, which Consul's own client uses.
fn env_bool(name: &str) -> Option<bool> {
    match env_var(name)?.as_str() {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

fn field_or_env(config: &ConfigObject, field: &str, variable: &str) -> ConfigResult<Option<String>> {
    Ok(config.raw_string(field)?.or_else(|| env_var(variable)))
}

/// Reads the `username` and `password` fields, which default to empty.
fn read_credentials(config: &ConfigObject) -> ConfigResult<(String, String)> {
    let username = config.raw_string("username")?;
    let password = config.raw_string("password")?;
    Ok((username.unwrap_or_default(), password.unwrap_or_default()))
}

/// Loads the TLS settings from Consul's `tls_config` object or the environment.
fn load_consul_tls(config: &ConfigObject) -> ConfigResult<TlsSettings> {
    let read_pem = |name: &str, variable: &str| {
        let path = field_or_env(config, &format!("{name}_file"), variable)?;
        match config.raw_string(&format!("{name}_pem"))? {
            Some(text) => STANDARD
                .decode(text)
                .map(Some)
                .map_err(|_| format!("`{name}_pem` must be base64-encoded")),
            None => path.as_deref().map(read_file).transpose(),
        }
    };
    let mut authorities = Vec::from_iter(read_pem("ca", "CONSUL_CACERT")?);
    if let Some(dir) = field_or_env(config, "ca_path", "CONSUL_CAPATH")?
        && authorities.is_empty()
    {
        let unreadable = |error| format!("could not read {dir}: {error}");
        for entry in std::fs::read_dir(&dir).map_err(unreadable)? {
            let path = entry.map_err(unreadable)?.path();
            if path.is_file() {
                authorities.push(read_file(&path.to_string_lossy())?);
            }
        }
    }
    Ok(TlsSettings {
        server_name: field_or_env(config, "address", "CONSUL_TLS_SERVER_NAME")?,
        authorities,
        certificate: read_pem("cert", "CONSUL_CLIENT_CERT")?,
        key: read_pem("key", "CONSUL_CLIENT_KEY")?,
        is_insecure: config.flag("insecure_skip_verify")? || env_bool("CONSUL_HTTP_SSL_VERIFY") == Some(false),
    })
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
    pub(crate) fn new(config: Option<&ConfigObject>) -> ConfigResult<Self> {
        let default = ConfigObject::parse(DEFAULT_ETCD_CONFIG)?;
        let config = config.unwrap_or(&default);
        let addresses = config.field("endpoints", "an array of strings", |list| {
            Vec::<String>::deserialize(list).ok()
        })?;
        let addresses = addresses.filter(|addresses| !addresses.is_empty());
        let addresses = addresses.ok_or("`endpoints` is missing; list the etcd servers, e.g. [\"host:2379\"]")?;
        let tls = config.object("TLS")?.or(config.object("tls")?);
        let scheme = if tls.is_some() { "https" } else { "http" };
        let tls = tls.unwrap_or_default();
        let tls = TlsSettings {
            server_name: tls.raw_string("ServerName")?,
            is_insecure: tls.flag("InsecureSkipVerify")?,
            ..TlsSettings::default()
        };
        let connect_timeout = config.duration_or("dial-timeout", Duration::ZERO)?;
        let (username, password) = read_credentials(config)?;
        let endpoint = |address: String| {
            let url = if address.contains("://") {
                address.clone()
            } else {
                format!("{scheme}://{address}")
            };
            Ok((
                hide_secrets(&address, [&address]),
                Endpoint::new(&url, &tls, connect_timeout)?,
            ))
        };
        Ok(Self {
            endpoints: addresses.into_iter().map(endpoint).collect::<ConfigResult<_>>()?,
            username,
            password,
        })
    }

    /// Sends a request to each etcd endpoint in order until one succeeds. The request may be executed more than once,
    /// because an endpoint that returned an error may still have executed it.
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
            token = match post_to_etcd(endpoint, "auth/authenticate", &login, None).await {
                Ok(response) => response["token"].as_str().map(str::to_owned),
                // Clients receive their credentials before the operator enables authentication.
                Err(error) if error.to_string().contains("authentication is not enabled") => None,
                Err(error) => return Err(error),
            };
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

/// An HTTP client for one Consul or etcd server.
#[derive(Debug)]
struct Endpoint {
    client: Client,
    url: Url,
}

impl Endpoint {
    /// Creates a client for the server at `url`. Only the scheme, host and port are used. A `connect_timeout` of zero
    /// means that connecting has no timeout of its own.
    fn new(url: &str, tls: &TlsSettings, connect_timeout: Duration) -> ConfigResult<Self> {
        let parsed = Url::parse(url).ok().filter(Url::has_host);
        let address = hide_secrets(url, [url]);
        let parsed = parsed.ok_or_else(|| format!("invalid server address {address}: expected host:port"))?;
        let (mut builder, url) = tls.configure_client(parsed)?;
        if !connect_timeout.is_zero() {
            builder = builder.connect_timeout(connect_timeout);
        }
        let client = builder.timeout(connect_timeout + REQUEST_TIMEOUT).build();
        let client = client.map_err(|error| format!("could not configure TLS: {}", error_chain(&error)))?;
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
        let mut response = request.send().await?;
        let mut body = Vec::new();
        while body.len() <= BODY_BYTES_MAX
            && let Some(chunk) = response.chunk().await?
        {
            body.extend_from_slice(&chunk);
        }
        Ok((response.status(), body))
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
    if body.len() > BODY_BYTES_MAX {
        return Err(io::Error::other(format!("response exceeds {BODY_BYTES_MAX} bytes")));
    }
    Ok(Some(body))
}
