//! Discovers the nodes of a cluster, checks their health, and selects the node that receives requests.
//!
//! Configured nodes always stay in the pool. Other voters are discovered from the cluster's membership, and removed
//! when they leave the cluster, because another cluster may reuse their addresses. A node that is merely reported as
//! unreachable stays in the pool, because the reporting node may itself be partitioned. A discovered node must pass
//! [`NodePool::admit`] before it is used.
//!
//! The health checks also reveal the leader. The pool follows it only if a configured address is the advertised address
//! of a voter. Any other address may be a gateway or a read replica, which the user has chosen on purpose.
//!
//! Timeouts start short, so that a client leaves a failed node quickly, and adapt to each node. For example, a node
//! whose host name takes 5 s to resolve exceeds the connect timeout once, and then gets [`SLOW_CONNECT_TIMEOUT`].

use std::collections::{HashMap, HashSet};
use std::pin::pin;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use reqwest::{Method, RequestBuilder, Response, StatusCode, Url};
use serde::Deserialize;
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

use crate::admission::{AdmissionError, CLUSTER_ID_HEADER, compare_cluster_ids};
use crate::hint::{CREDENTIALS_HINT, add_connection_hint};
use crate::retry::{ATTEMPT_HEADER, KEY_SINCE_HEADER, TransportError, is_from_node, is_gateway_error};
use crate::settings::{ClientSettings, ConnectionTimeouts, SettingsError};
use crate::timeout::AdaptiveTimeout;

#[cfg(test)]
mod tests;

/// The API path that lists all voters and read replicas. The `timeout` parameter limits how long the server waits for
/// an unreachable member before it responds. The first request to a member that is 1 s away takes 5 s with TLS.
pub const MEMBERS_PATH: &str = "nodes?ver=2&nonvoters&timeout=7s";

/// Health check timeout of a node that has responded quickly so far. When it expires, the node is marked unresponsive.
const HEALTH_CHECK_TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// Upper limit of the health check timeout. An overdue check keeps waiting until then, because its late response
/// measures the node's latency.
const HEALTH_CHECK_TIMEOUT_MAX: Duration = Duration::from_secs(20);
const INITIAL_HEALTH_CHECK_TIMEOUT: AdaptiveTimeout =
    AdaptiveTimeout::new(HEALTH_CHECK_TIMEOUT_MIN, HEALTH_CHECK_TIMEOUT_MAX);
/// Connect timeout for health checks, and for nodes that were recently slow. It allows for a host name lookup of 5 s,
/// two round trips of 1 s, and retransmissions.
const SLOW_CONNECT_TIMEOUT: Duration = Duration::from_secs(12);
/// How long a node keeps [`SLOW_CONNECT_TIMEOUT`] after it was last slow.
const SLOW_HOST_AGE_MAX: Duration = Duration::from_secs(300);
/// Time between two health checks of a node. Detecting a frozen node takes up to this much longer than the timeout.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often [`NodePool::monitor`] retries an incomplete discovery and logs a change of the current node.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
/// Delay between two refreshes of the cluster membership by [`NodePool::monitor`].
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(10);
/// How long a log index is used for new idempotency keys. This is far below any practical retention period of keys.
const KEY_SINCE_AGE_MAX: Duration = Duration::from_secs(5);

/// The header in which the leader, and no other node, returns its own advertised URL.
const LEADER_HEADER: &str = "x-quorlite-leader";

const NO_KEYS_WARNING: &str = "could not confirm that the server is Quorlite, which is required to retry writes safely; a write whose \
     response is lost will not be retried";

/// The nodes of one cluster, each identified by its `HOST:PORT`, and an HTTP client to reach them.
pub struct NodePool {
    http: reqwest::Client,
    /// A client with longer timeouts, which is created on first use.
    slow_http: OnceLock<reqwest::Client>,
    connect_timeout: Duration,
    settings: ClientSettings,
    nodes: watch::Sender<NodeList>,
}

impl NodePool {
    /// Creates a pool of the configured nodes, and selects the first. Connects only when a request is sent.
    ///
    /// # Errors
    ///
    /// Fails if a certificate, a key or a proxy variable is unusable.
    pub fn new(settings: ClientSettings, timeouts: ConnectionTimeouts) -> Result<NodePool, SettingsError> {
        Ok(NodePool {
            http: settings.build_http_client(timeouts)?,
            slow_http: OnceLock::new(),
            connect_timeout: timeouts.connect,
            nodes: watch::Sender::new(NodeList::new(&settings.endpoints.hosts)),
            settings,
        })
    }

    /// Returns the settings that the pool was created with.
    pub fn settings(&self) -> &ClientSettings {
        &self.settings
    }

    /// Returns all known nodes.
    pub fn hosts(&self) -> Vec<String> {
        self.nodes.borrow().all.iter().map(|node| node.host.clone()).collect()
    }

    /// Returns the node that should receive the next request.
    pub fn current_host(&self) -> String {
        self.nodes.borrow().current_host().to_owned()
    }

    /// Returns the leader if [`Self::monitor`] has found it, and [`Self::current_host`] otherwise.
    pub fn leader_or_current_host(&self) -> String {
        let nodes = self.nodes.borrow();
        nodes.leader_host().unwrap_or_else(|| nodes.current_host()).to_owned()
    }

    /// Returns the URL of `path` on `host`. `path` may include a query string, and has no leading slash.
    pub fn url(&self, host: &str, path: &str) -> String {
        let endpoints = &self.settings.endpoints;
        format!("{}://{host}{}{path}", endpoints.scheme.name(), endpoints.prefix)
    }

    /// Starts a request with the configured credentials.
    pub fn request(&self, method: Method, url: &str) -> RequestBuilder {
        self.add_credentials(self.anonymous_request(method, url))
    }

    fn add_credentials(&self, request: RequestBuilder) -> RequestBuilder {
        match &self.settings.credentials {
            Some(credentials) => request.header(AUTHORIZATION, credentials.header_value()),
            None => request,
        }
    }

    /// Starts a request without the configured credentials.
    pub fn anonymous_request(&self, method: Method, url: &str) -> RequestBuilder {
        if self.has_slow_host(url) {
            self.slow_http().request(method, url)
        } else {
            self.http.request(method, url)
        }
    }

    /// Like [`Self::anonymous_request`], for an upload that the node may stop reading for a while.
    pub fn anonymous_upload(&self, method: Method, url: &str) -> RequestBuilder {
        self.slow_http().request(method, url)
    }

    /// Sends a request of this pool. If connecting times out, later requests to that node get a longer connect timeout.
    pub async fn send(&self, request: RequestBuilder) -> reqwest::Result<Response> {
        request.send().await.inspect_err(|error| {
            if let Some(url) = error.url()
                && error.is_connect()
                && error.is_timeout()
            {
                self.record_slow_host(url);
            }
        })
    }

    /// Returns how many nodes currently have the longer connect timeout; see [`Self::send`].
    pub fn slow_host_count(&self) -> usize {
        self.nodes
            .borrow()
            .slow_hosts
            .values()
            .filter(|at| is_recent(at))
            .count()
    }

    fn has_slow_host(&self, url: &str) -> bool {
        let slow_hosts = &self.nodes.borrow().slow_hosts;
        let is_slow = |url: Url| slow_hosts.get(url.authority()).is_some_and(is_recent);
        !slow_hosts.is_empty() && Url::parse(url).is_ok_and(is_slow)
    }

    fn record_slow_host(&self, url: &Url) {
        self.nodes.send_modify(|nodes| {
            nodes.slow_hosts.retain(|_, at| is_recent(at));
            nodes.slow_hosts.insert(url.authority().to_owned(), Instant::now());
        });
    }

    fn slow_http(&self) -> &reqwest::Client {
        self.slow_http.get_or_init(|| {
            // This fails only if a certificate file has become unusable since `self.http` was built from it.
            let built = self.settings.build_http_client(ConnectionTimeouts {
                connect: self.connect_timeout.max(SLOW_CONNECT_TIMEOUT),
                dead_peer: ConnectionTimeouts::DEAD_PEER_TOLERANT,
            });
            built.unwrap_or_else(|_| self.http.clone())
        })
    }

    /// Selects the next node after a request to `host` has failed, unless another node has been selected since.
    pub fn fail_over_from(&self, host: &str) {
        self.nodes.send_modify(|nodes| nodes.fail_over_from(host));
    }

    /// Returns whether the servers are known to support idempotency keys, which rqlite ignores.
    pub fn supports_idempotency_keys(&self) -> bool {
        self.nodes.borrow().is_quorlite
    }

    /// Returns the log index to send with a new idempotency key; see [`Self::refresh_key_since`]. If no node has provided
    /// an index, returns 1, which precedes every write.
    pub fn key_since(&self) -> u64 {
        self.nodes.borrow().key_since.map_or(1, |since| since.index)
    }

    /// Remembers the [`KEY_SINCE_HEADER`] of a response, if it has one.
    pub fn record_key_since(&self, headers: &HeaderMap) {
        let value = headers.get(&KEY_SINCE_HEADER);
        let Some(index) = value.and_then(|value| value.to_str().ok()?.parse().ok()) else {
            return;
        };
        let received_at = Instant::now();
        self.nodes.send_if_modified(|nodes| {
            nodes.key_since = Some(KeySince { index, received_at });
            false
        });
    }

    /// Requests a log index from `host`, unless [`Self::key_since`] is recent. A resend cannot change its index, so an
    /// outdated index would turn a lost response into an unknown outcome.
    ///
    /// Health checks normally keep the index recent, but only if the client has the permission for `/readyz`.
    ///
    /// # Errors
    ///
    /// Returns [`TransportError::Connect`] if no node could be reached.
    pub async fn refresh_key_since(&self, host: &str) -> Result<(), TransportError> {
        let key_since = self.nodes.borrow().key_since;
        if key_since.is_some_and(|since| since.received_at.elapsed() < KEY_SINCE_AGE_MAX) {
            return Ok(());
        }
        let request = self.request(Method::GET, &self.url(host, "version"));
        let sent = self.send(request.header(&ATTEMPT_HEADER, "first")).await;
        let response = sent.map_err(|error| match TransportError::from(error) {
            TransportError::ConnectionLost(reason) => TransportError::Connect(format!("{host}: {reason}")),
            error @ TransportError::Connect(_) => error,
        })?;
        let status = response.status();
        if is_gateway_error(status, response.headers()) {
            return Err(TransportError::Connect(format!(
                "{host}: a gateway responded with {status}"
            )));
        }
        self.record_key_since(response.headers());
        // Reading the body lets the next request reuse the connection.
        let _ = response.bytes().await;
        Ok(())
    }

    /// Fails unless `host` may receive SQL and credentials. A discovered node stays admitted until it fails.
    pub async fn admit(&self, host: &str) -> Result<(), AdmissionError> {
        if self
            .nodes
            .borrow()
            .all
            .iter()
            .any(|node| node.host == host && node.is_admitted)
        {
            return Ok(());
        }
        self.check_cluster_id(host, &self.url(host, "version"), HEALTH_CHECK_TIMEOUT_MAX)
            .await?;
        self.nodes.send_modify(|nodes| nodes.record_admission(host));
        Ok(())
    }

    /// Like [`Self::admit`], but does not rely on an earlier check, for a client that does not [monitor](Self::monitor)
    /// its nodes. `version_url` is the URL of `/version` on `host`.
    pub async fn check_cluster_id(
        &self,
        host: &str,
        version_url: &str,
        timeout: Duration,
    ) -> Result<(), AdmissionError> {
        if self.is_configured(host) {
            return Ok(());
        }
        let request = self.anonymous_request(Method::GET, version_url).timeout(timeout);
        let response = self.send(request).await.map_err(AdmissionError::Unreachable)?;
        let reported = response.headers().get(CLUSTER_ID_HEADER).cloned();
        // Reading the body lets the next request reuse the connection.
        let _ = response.bytes().await;
        compare_cluster_ids(self.nodes.borrow().cluster_id.as_ref(), reported.as_ref())
    }

    /// Learns the cluster ID from `host` if it is configured, and whether it runs Quorlite. `/version` requires no
    /// permission, and rqlite does not have it.
    pub async fn identify_cluster(&self, host: &str, timeout: Duration) -> reqwest::Result<()> {
        if !self.is_configured(host) {
            return Ok(());
        }
        let request = self.request(Method::GET, &self.url(host, "version"));
        let response = request.timeout(timeout).send().await?;
        if let Some(id) = response.headers().get(CLUSTER_ID_HEADER) {
            self.nodes.send_modify(|nodes| nodes.set_cluster_id(id));
        }
        let is_quorlite = response.bytes().await?.starts_with(b"Quorlite ");
        self.nodes.send_modify(|nodes| nodes.is_quorlite |= is_quorlite);
        Ok(())
    }

    /// Fetches the cluster membership from the current node, and updates the pool. Returns the members, or `None` if
    /// the node gave no usable response within `timeout`.
    pub async fn discover(&self, timeout: Duration) -> Option<Vec<Member>> {
        // The node must stop waiting for unreachable members well before this request times out.
        let path = format!("nodes?ver=2&nonvoters&timeout={}ms", timeout.as_millis() / 3);
        let host = self.current_host();
        self.check_cluster_id(&host, &self.url(&host, "version"), timeout)
            .await
            .ok()?;
        let request = self.request(Method::GET, &self.url(&host, &path));
        let response = request.timeout(timeout).send().await.ok()?;
        let members = match response.status() {
            StatusCode::OK => parse_members(&response.bytes().await.ok()?).ok()?,
            // The node may still be starting, so this response reveals nothing about the cluster.
            status if status.is_server_error() => return None,
            // Typically the user is not authorized to list the members. Continue with only the configured nodes.
            _ => Vec::new(),
        };
        self.identify_cluster(&host, timeout).await.ok()?;
        self.set_members(&members);
        Some(members)
    }

    /// Replaces the discovered nodes with the voters in `members`.
    ///
    /// Read replicas are excluded, because they would forward most requests to the leader anyway. Nodes with another
    /// URL scheme are also excluded, so that nothing is sent in plaintext if TLS is configured.
    ///
    /// No nodes are added if a URL prefix is configured, because a reverse proxy then chooses the node. None are added
    /// for a single-node cluster either, because its only node is already known.
    pub fn set_members(&self, members: &[Member]) {
        let endpoints = &self.settings.endpoints;
        let scheme = format!("{}://", endpoints.scheme.name());
        let can_discover = endpoints.prefix == "/" && members.len() > 1;
        let voters = members.iter().filter(|member| member.voter && can_discover);
        let voters = voters.map(|member| (member.id.as_str(), member.api_addr.strip_prefix(&scheme)));
        self.nodes.send_modify(|nodes| {
            // rqlite does not report this field.
            nodes.is_quorlite |= members.iter().any(|member| member.applied_index.is_some());
            nodes.set_voters(&endpoints.hosts, voters);
        });
    }

    /// Waits until [`Self::monitor`] finds `host` unresponsive, and returns when that happened. While no other node is
    /// ready, the host has up to `recovery_timeout` to respond again.
    pub async fn wait_until_unresponsive(&self, host: &str, recovery_timeout: Duration) -> Instant {
        let is_unresponsive = |nodes: &NodeList| {
            let mut all = nodes.all.iter();
            all.any(|node| node.host == host && node.health == Health::Unresponsive)
        };
        let has_changed =
            |nodes: &NodeList| !is_unresponsive(nodes) || nodes.all.iter().any(|node| node.health == Health::Ready);
        let mut nodes = self.nodes.subscribe();
        loop {
            // `wait_for` fails only if the channel's sender is dropped, which cannot happen because `self` owns it.
            let _ = nodes.wait_for(is_unresponsive).await;
            let since = Instant::now();
            let _ = tokio::time::timeout(recovery_timeout, nodes.wait_for(has_changed)).await;
            if is_unresponsive(&nodes.borrow()) {
                return since;
            }
        }
    }

    /// Returns whether a node, as opposed to a gateway in front of it, responds at `host`. The node does not have to be
    /// ready.
    pub async fn reaches_node(&self, host: &str) -> bool {
        let timeout = self.health_check_timeout(host);
        let Ok(Ok(())) = tokio::time::timeout(timeout, self.admit(host)).await else {
            return false;
        };
        let request = self.request(Method::GET, &self.url(host, "readyz?noleader"));
        let response = self.send(request.timeout(timeout)).await;
        response.is_ok_and(|response| is_from_node(response.headers()))
    }

    /// Waits until [`Self::monitor`] has checked the health of every configured node once, and has tried to discover
    /// the other members of the cluster.
    pub async fn wait_until_initialized(&self) {
        let _ = self.nodes.subscribe().wait_for(|nodes| nodes.is_initialized).await;
    }

    /// Checks the health of the nodes and refreshes the membership in a loop. Reports changes to `log`.
    pub async fn monitor(&self, log: impl Fn(&str)) -> ! {
        // Record the first results in the configured order, which selects the first node that is ready.
        let hosts = self.hosts();
        let checks = hosts
            .iter()
            .map(|host| self.probe_health(host, HEALTH_CHECK_TIMEOUT_MIN));
        for (host, health) in hosts.iter().zip(join_all(checks).await) {
            self.nodes.send_if_modified(|nodes| nodes.record_health(host, health));
        }
        let problems = join_all(hosts.iter().map(|host| self.find_connection_problem(host))).await;
        for (host, problem) in hosts.iter().zip(problems) {
            if let Some(problem) = problem {
                log(&format!("{host}: {problem}"));
            }
        }
        tokio::select! {
            never = self.run_health_checks() => never,
            never = self.run_discovery(log) => never,
        }
    }

    fn is_configured(&self, host: &str) -> bool {
        self.settings
            .endpoints
            .hosts
            .iter()
            .any(|configured| configured == host)
    }

    /// Returns why `host` rejects this client's requests, if the likely cause is a mistake in the connection settings.
    async fn find_connection_problem(&self, host: &str) -> Option<String> {
        // An unresponsive node would only delay the startup.
        let is_unresponsive = |node: &Node| node.host == host && node.health == Health::Unresponsive;
        if self.nodes.borrow().all.iter().any(is_unresponsive) {
            return None;
        }
        let request = self.request(Method::GET, &self.url(host, "readyz"));
        let response = match request.timeout(HEALTH_CHECK_TIMEOUT_MIN).send().await {
            Ok(response) => response,
            Err(error) if error.is_timeout() => return None,
            Err(error) => return Some(add_connection_hint(&common::root_cause(&error.without_url()))),
        };
        let status = response.status();
        let body = response.text().await.ok()?;
        match status {
            StatusCode::BAD_REQUEST => Some(add_connection_hint(body.trim())),
            // A body means that the user is known, but lacks a permission. A client without credentials may be a proxy
            // that forwards the credentials of its own clients.
            StatusCode::UNAUTHORIZED if body.is_empty() && self.settings.credentials.is_some() => {
                Some(format!("unauthorized: {CREDENTIALS_HINT}"))
            }
            _ => None,
        }
    }

    async fn run_discovery(&self, log: impl Fn(&str)) -> ! {
        let mut next_discovery = Instant::now();
        let mut last_report = Vec::new();
        let mut last_status = String::new();
        loop {
            if Instant::now() >= next_discovery
                && let Some(members) = self.discover(self.discovery_timeout()).await
            {
                // An unreachable voter is listed without a URL. If that voter's host is not known from an earlier
                // refresh, repeat the discovery after the next health check instead of waiting for
                // `DISCOVERY_INTERVAL`.
                let is_known = |member: &Member| self.nodes.borrow().voter_hosts.contains_key(&member.id);
                if members
                    .iter()
                    .all(|member| !member.voter || member.reachable || is_known(member))
                {
                    next_discovery = Instant::now() + DISCOVERY_INTERVAL;
                }
                let report = self.discovery_log_messages(&members);
                if last_report != report {
                    report.iter().for_each(|line| log(line));
                    last_report = report;
                }
            }
            let status = self.status_message();
            if last_status != status {
                log(&status);
                last_status = status;
            }
            self.nodes
                .send_if_modified(|nodes| !std::mem::replace(&mut nodes.is_initialized, true));
            tokio::time::sleep(STATUS_INTERVAL).await;
        }
    }

    /// Returns the timeout for a discovery by [`Self::monitor`], which may need a new connection.
    fn discovery_timeout(&self) -> Duration {
        let host = self.current_host();
        if self.has_slow_host(&self.url(&host, "")) {
            self.health_check_timeout(&host).max(SLOW_CONNECT_TIMEOUT)
        } else {
            self.health_check_timeout(&host)
        }
    }

    /// Returns the log messages for a successful discovery of `members`.
    fn discovery_log_messages(&self, members: &[Member]) -> Vec<String> {
        let scheme = format!("{}://", self.settings.endpoints.scheme.name());
        let urls = members.iter().map(|member| &member.api_addr);
        let ignored = urls.filter(|url| !url.is_empty() && !url.starts_with(&scheme));
        let ignored =
            ignored.map(|url| format!("ignoring {url} because this client is configured to use only {scheme} URLs"));
        let outcome = if self.supports_idempotency_keys() {
            format!("known nodes: {}", self.hosts().join(", "))
        } else {
            NO_KEYS_WARNING.to_owned()
        };
        ignored.chain([outcome]).collect()
    }

    /// Returns a log message that identifies the current node, or reports that no node is ready.
    fn status_message(&self) -> String {
        let nodes = self.nodes.borrow();
        let current = nodes.current_host();
        match (nodes.all[nodes.current].health, nodes.leader_host()) {
            (_, Some(leader)) if leader != current => {
                format!("forwarding SQL to the leader {leader}, and other requests to {current}")
            }
            (Health::Ready, _) => format!("forwarding requests to {current}"),
            _ => "no node is ready, so requests will wait".to_owned(),
        }
    }

    /// Checks each node independently of the others. By the time that the check of a frozen leader times out, the nodes
    /// that have elected its successor are therefore already known to be ready.
    async fn run_health_checks(&self) -> ! {
        let mut checks = FuturesUnordered::new();
        let mut pending_hosts = HashSet::<String>::new();
        let mut interval = tokio::time::interval(HEALTH_CHECK_INTERVAL);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = interval.tick() => {
                    let due = self.hosts().into_iter().filter(|host| pending_hosts.insert(host.clone()));
                    checks.extend(due.map(|host| self.check_health(host)));
                }
                Some((host, health)) = checks.next() => {
                    pending_hosts.remove(&host);
                    self.nodes.send_if_modified(|nodes| nodes.record_health(&host, health));
                }
            }
        }
    }

    /// Checks the health of `host`. If the check is overdue, marks the node as unresponsive while the check continues.
    async fn check_health(&self, host: String) -> (String, Health) {
        let health = {
            let mut probe = pin!(self.probe_health(&host, HEALTH_CHECK_TIMEOUT_MAX));
            match tokio::time::timeout(self.health_check_timeout(&host), &mut probe).await {
                Ok(health) => health,
                Err(_) => {
                    self.nodes
                        .send_if_modified(|nodes| nodes.record_health(&host, Health::Unresponsive));
                    probe.await
                }
            }
        };
        (host, health)
    }

    fn health_check_timeout(&self, host: &str) -> Duration {
        let nodes = self.nodes.borrow();
        let node = nodes.all.iter().find(|node| node.host == host);
        node.map_or(HEALTH_CHECK_TIMEOUT_MIN, |node| node.timeout.current())
    }

    /// Requests `/readyz` from `host`, and records the latency of any response, whether the node is the leader, and the
    /// current node's log index.
    async fn probe_health(&self, host: &str, timeout: Duration) -> Health {
        match self.admit(host).await {
            Ok(()) => {}
            Err(AdmissionError::Unreachable(error)) if error.is_timeout() => return Health::Unresponsive,
            Err(_) => return Health::Unready,
        }
        let request = self.add_credentials(self.slow_http().get(self.url(host, "readyz")));
        let request = request.header(&ATTEMPT_HEADER, "first");
        let started = Instant::now();
        let response = match request.timeout(timeout).send().await {
            Ok(response) => response,
            Err(error) if error.is_timeout() => return Health::Unresponsive,
            Err(_) => return Health::Unready,
        };
        let latency = started.elapsed();
        // A connection takes two round trips with TLS.
        if 2 * latency > self.connect_timeout {
            self.record_slow_host(response.url());
        }
        let is_leader = self.is_from_leader_at(host, response.headers());
        self.nodes.send_if_modified(|nodes| {
            if let Some(node) = nodes.all.iter_mut().find(|node| node.host == host) {
                node.timeout.record_latency(latency);
            }
            if is_leader {
                nodes.record_leader(host);
            } else {
                nodes.stop_following(host);
            }
            false
        });
        // Another node, or a node that is not ready, may be far behind the leader.
        if response.status() == StatusCode::OK && host == self.current_host() {
            self.record_key_since(response.headers());
        }
        match response.status() {
            StatusCode::SERVICE_UNAVAILABLE => Health::Unready,
            status if is_gateway_error(status, response.headers()) => Health::Unready,
            _ => Health::Ready,
        }
    }

    /// Returns whether a response comes from the leader, and `host` is its advertised address. This is false for a
    /// gateway, even if the gateway has selected the leader, and for any URL with a path prefix.
    fn is_from_leader_at(&self, host: &str, headers: &HeaderMap) -> bool {
        let advertised = headers.get(LEADER_HEADER).and_then(|url| url.to_str().ok());
        advertised.is_some_and(|url| self.url(host, "").eq_ignore_ascii_case(&format!("{url}/")))
    }
}

fn is_recent(slow_at: &Instant) -> bool {
    slow_at.elapsed() < SLOW_HOST_AGE_MAX
}

/// The result of a health check, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Health {
    /// The node accepts requests, or has not been checked.
    Ready,
    /// The node reports that it is not ready, does not accept connections, or has not been admitted.
    Unready,
    /// The health check timed out.
    Unresponsive,
}

struct Node {
    host: String,
    is_configured: bool,
    health: Health,
    /// Whether the node has passed [`NodePool::admit`] since its last failure.
    is_admitted: bool,
    timeout: AdaptiveTimeout,
}

impl Node {
    fn discovered(host: String) -> Node {
        Node {
            host,
            is_configured: false,
            health: Health::Ready,
            is_admitted: false,
            timeout: INITIAL_HEALTH_CHECK_TIMEOUT,
        }
    }

    fn configured(host: String) -> Node {
        Node {
            is_configured: true,
            ..Node::discovered(host)
        }
    }
}

/// A log index that a node has provided for new idempotency keys.
#[derive(Clone, Copy)]
struct KeySince {
    index: u64,
    received_at: Instant,
}

/// The nodes in failover order, and their health.
struct NodeList {
    /// All known nodes, in failover order. The list is never empty.
    all: Vec<Node>,
    /// Index in `all` of the node that receives requests.
    current: usize,
    /// The hosts of the cluster's voters, by node ID.
    voter_hosts: HashMap<String, String>,
    /// The cluster ID that a configured node has reported.
    cluster_id: Option<HeaderValue>,
    /// The node that has most recently reported that it is the leader, unless it has failed or stepped down since.
    leader: Option<String>,
    /// When each node was last slow to connect or respond, by the authority of its URL.
    slow_hosts: HashMap<String, Instant>,
    /// Whether a node has identified itself as Quorlite.
    is_quorlite: bool,
    key_since: Option<KeySince>,
    /// True once the first round of health checks and discovery has finished.
    is_initialized: bool,
}

impl NodeList {
    fn new(hosts: &[String]) -> NodeList {
        NodeList {
            all: hosts.iter().cloned().map(Node::configured).collect(),
            current: 0,
            voter_hosts: HashMap::new(),
            cluster_id: None,
            leader: None,
            slow_hosts: HashMap::new(),
            is_quorlite: false,
            key_since: None,
            is_initialized: false,
        }
    }

    fn current_host(&self) -> &str {
        &self.all[self.current].host
    }

    /// Returns the leader, if requests may follow it.
    fn leader_host(&self) -> Option<&str> {
        let leader = self.all.iter().find(|node| Some(&node.host) == self.leader.as_ref())?;
        let is_configured_voter = |node: &Node| {
            let mut voters = self.voter_hosts.values();
            node.is_configured && voters.any(|voter| voter.eq_ignore_ascii_case(&node.host))
        };
        // A configured leader has itself proved that it is a voter at its advertised address.
        (leader.is_configured || self.all.iter().any(is_configured_voter)).then_some(&leader.host)
    }

    /// Replaces the previous leader, which may be frozen and unable to report the change.
    fn record_leader(&mut self, host: &str) {
        self.leader = Some(host.to_owned());
    }

    fn stop_following(&mut self, host: &str) {
        self.leader.take_if(|leader| leader == host);
    }

    /// Sets the expected cluster ID. It changes e.g. in a recovery from quorum loss, which leaves the old nodes behind.
    fn set_cluster_id(&mut self, id: &HeaderValue) {
        if self.cluster_id.replace(id.clone()).as_ref() != Some(id) {
            for node in &mut self.all {
                node.is_admitted = false;
            }
        }
    }

    fn record_admission(&mut self, host: &str) {
        if let Some(node) = self.all.iter_mut().find(|node| node.host == host) {
            node.is_admitted = true;
        }
    }

    /// After a failure, another program may take over the node's address.
    fn record_failure(&mut self, host: &str) {
        self.stop_following(host);
        if let Some(node) = self.all.iter_mut().find(|node| node.host == host) {
            node.is_admitted = false;
        }
    }

    /// Records the result of a health check. If `host` is ready, it replaces a current node that is not ready. An older
    /// result causes no switch, because that node may have frozen since. A configured node also replaces a discovered
    /// node. Otherwise an election, during which no node is ready, could move requests away from it permanently.
    ///
    /// Returns whether the health changed.
    fn record_health(&mut self, host: &str, health: Health) -> bool {
        let Some(index) = self.all.iter().position(|node| node.host == host) else {
            return false;
        };
        let current = &self.all[self.current];
        if health != Health::Ready {
            self.record_failure(host);
        } else if current.health != Health::Ready || (self.all[index].is_configured && !current.is_configured) {
            self.current = index;
        }
        std::mem::replace(&mut self.all[index].health, health) != health
    }

    fn fail_over_from(&mut self, host: &str) {
        self.record_failure(host);
        if self.current_host() == host {
            self.switch_to_next();
        }
    }

    /// Switches to the next node in the list that is ready. If no node is ready, switches to the next node whose health
    /// check did not time out, because that node may become ready once a leader has been elected.
    fn switch_to_next(&mut self) {
        let count = self.all.len();
        let others = (1..count).map(|step| (self.current + step) % count);
        let next = others.min_by_key(|at| self.all[*at].health);
        self.current = next.unwrap_or(self.current);
    }

    /// Replaces the nodes with the `configured` hosts and the `voters`, each a node ID and its host. Preserves the
    /// selection and the health of the nodes that remain.
    fn set_voters<'v>(&mut self, configured: &[String], voters: impl Iterator<Item = (&'v str, Option<&'v str>)>) {
        let mut before = std::mem::take(&mut self.voter_hosts);
        let mut hosts = configured.to_vec();
        for (id, host) in voters {
            // An unreachable member is listed without a URL, so keep its host from the previous refresh.
            if let Some(host) = host.map(str::to_owned).or_else(|| before.remove(id)) {
                hosts.push(host.clone());
                self.voter_hosts.insert(id.to_owned(), host);
            }
        }
        let current = self.current_host().to_owned();
        let mut known: HashMap<String, Node> = self.all.drain(..).map(|node| (node.host.clone(), node)).collect();
        for host in hosts {
            if self.all.iter().all(|node| node.host != host) {
                self.all
                    .push(known.remove(&host).unwrap_or_else(|| Node::discovered(host)));
            }
        }
        self.current = self.all.iter().position(|node| node.host == current).unwrap_or(0);
    }
}

/// A cluster member as reported by `/nodes`. Some fields are empty if the member is unreachable, or if the server is
/// rqlite, which does not report Quorlite's additional fields.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Member {
    /// Node ID.
    pub id: String,
    /// URL of the node's HTTP API.
    pub api_addr: String,
    /// Inter-node address.
    pub addr: String,
    /// The version that the node runs.
    pub version: String,
    /// Whether the node counts toward the quorum.
    pub voter: bool,
    /// Whether the node responded.
    pub reachable: bool,
    /// Whether the node is the leader.
    pub leader: bool,
    /// Whether the node will become a voter once it has caught up with the leader.
    pub catching_up: bool,
    /// Why the node is quarantined (it stopped serving because its data is corrupt or has diverged). Empty if the node
    /// is not quarantined.
    pub quarantine: String,
    /// Index of the log entry that the node cannot apply, e.g. because its result differs from the logged result.
    pub blocked_index: Option<u64>,
    /// Index of the last log entry that the node applied.
    pub applied_index: Option<u64>,
    /// Why the node is unreachable.
    pub error: String,
}

/// Parses the response from [`MEMBERS_PATH`].
pub fn parse_members(response: &[u8]) -> serde_json::Result<Vec<Member>> {
    #[derive(Deserialize)]
    struct Nodes {
        nodes: Vec<Member>,
    }
    serde_json::from_slice(response).map(|response: Nodes| response.nodes)
}
