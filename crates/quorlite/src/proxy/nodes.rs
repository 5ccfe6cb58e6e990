//! Checks the health of every node about once per second, and selects the node that receives the proxy's requests.
//!
//! Nodes given on the command line always stay in the pool. Other nodes are discovered from the cluster's membership,
//! and removed when they leave the cluster, because another cluster may reuse their addresses. A node that is merely
//! reported as unreachable stays in the pool, because the reporting node may itself be partitioned.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use client::{Credentials, Endpoints};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use reqwest::StatusCode;
use tokio::sync::watch;

use crate::client::{MEMBERS_PATH, Member, parse_members};
use crate::proxy::log;

#[cfg(test)]
mod tests;

/// Connect timeout. When it expires, the proxy tries the next node.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Health check timeout. When it expires, the node is marked unresponsive. If another node is ready, the proxy then
/// stops waiting for the unresponsive node's in-flight requests and treats their outcome as unknown.
const HEALTH_CHECK_TIMEOUT: Duration = Duration::from_secs(3);
/// Delay between two rounds of health checks.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Delay between two refreshes of the cluster membership.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum age of the log index that the proxy sends with each new idempotency key. The index must be recent, because a
/// node rejects a retry if keys that were stored after that index may already have been evicted.
const LOG_INDEX_AGE_MAX: Duration = Duration::from_secs(600);

const NO_LOG_INDEX_WARNING: &str = "could not fetch the cluster's log index, which is required to retry writes safely; a write whose response is \
     lost will not be retried; to enable retries, pass --user with a user that has the status permission";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Health {
    /// The node accepts requests, or has not been checked yet.
    Ready,
    /// The node reports that it is not ready, or a request to the node failed.
    Unready,
    /// The health check timed out.
    Unresponsive,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Node {
    url: String,
    health: Health,
}

/// The nodes and their health.
struct PoolState {
    /// All nodes in the pool. The list is never empty.
    nodes: Vec<Node>,
    /// The URLs of the cluster's voters, by node ID.
    voter_urls: HashMap<String, String>,
    /// Index in `nodes` of the node that receives requests.
    current: usize,
    /// A log index that the cluster has reached, and when it was fetched. The proxy sends this index with each
    /// idempotency key.
    log_index: Option<(u64, Instant)>,
    /// True once the first round of health checks and discovery has finished.
    is_initialized: bool,
}

/// The nodes of one cluster that the proxy can forward to.
pub struct NodePool {
    http: reqwest::Client,
    user: Option<Credentials>,
    /// The URL scheme for all nodes: `https://` or `http://`. A discovered node whose URL has a different scheme is
    /// ignored.
    scheme: String,
    configured: Vec<String>,
    state: watch::Sender<PoolState>,
}

impl NodePool {
    /// Creates a pool of the nodes in `target`. All of them are initially assumed to be ready.
    pub fn new(target: &Endpoints, http: reqwest::Client, user: Option<Credentials>) -> NodePool {
        let scheme = format!("{}://", target.scheme.name());
        let configured: Vec<String> = target.hosts.iter().map(|host| format!("{scheme}{host}")).collect();
        let (state, _) = watch::channel(PoolState::new(&configured));
        NodePool {
            http,
            user,
            scheme,
            configured,
            state,
        }
    }

    /// Returns the URLs given on the command line, separated by commas.
    pub fn configured_urls(&self) -> String {
        self.configured.join(", ")
    }

    /// Returns the URL of the node that should receive the next request.
    pub fn current_url(&self) -> String {
        self.state.borrow().current().url.clone()
    }

    /// Marks the node at `url` as unready after a failed request, and fails over to another node.
    pub fn mark_failed(&self, url: &str) {
        self.state.send_modify(|state| {
            state.set_health(url, Health::Unready);
            state.fail_over_from(url);
        });
    }

    /// Returns a log index that the cluster reached within the last [`LOG_INDEX_AGE_MAX`], if one is known. `None`
    /// means that the proxy must not rely on idempotency keys, because nodes that report no index may not support them.
    pub fn recent_log_index(&self) -> Option<u64> {
        let index = self.state.borrow().log_index;
        index
            .filter(|(_, at)| at.elapsed() < LOG_INDEX_AGE_MAX)
            .map(|(index, _)| index)
    }

    /// Waits until the node at `url` is unresponsive and another node is ready.
    pub async fn wait_until_unresponsive(&self, url: &str) {
        let should_fail_over = |state: &PoolState| {
            let is_unresponsive = |node: &Node| node.url == url && node.health == Health::Unresponsive;
            state.nodes.iter().any(is_unresponsive) && state.nodes.iter().any(|node| node.health == Health::Ready)
        };
        // `wait_for` fails only if the channel's sender is dropped, which cannot happen because `self` owns the sender.
        let _ = self.state.subscribe().wait_for(should_fail_over).await;
    }

    /// Waits until [`Self::monitor_nodes`] has checked every node once.
    pub async fn wait_until_initialized(&self) {
        // `wait_for` fails only if the channel's sender is dropped, which cannot happen because `self` owns the sender.
        let _ = self.state.subscribe().wait_for(|state| state.is_initialized).await;
    }

    /// Checks the health of the nodes and refreshes the membership in a loop. Never returns.
    pub async fn monitor_nodes(&self) -> Infallible {
        let mut last_discovery: Option<Instant> = None;
        let mut last_summary = String::new();
        let mut had_index = true;
        loop {
            self.check_all_nodes().await;
            if last_discovery.is_none_or(|at| at.elapsed() >= DISCOVERY_INTERVAL) && self.discover_members().await {
                last_discovery = Some(Instant::now());
                let has_index = self.recent_log_index().is_some();
                if had_index && !has_index {
                    log(NO_LOG_INDEX_WARNING);
                }
                had_index = has_index;
            }
            let summary = self.state.borrow().status_message();
            if last_summary != summary {
                log(&summary);
                last_summary = summary;
            }
            self.state
                .send_if_modified(|state| !std::mem::replace(&mut state.is_initialized, true));
            tokio::time::sleep(HEALTH_CHECK_INTERVAL).await;
        }
    }

    /// Checks all nodes concurrently, and records each result as it arrives.
    async fn check_all_nodes(&self) {
        let urls: Vec<String> = self.state.borrow().nodes.iter().map(|node| node.url.clone()).collect();
        let mut checks: FuturesUnordered<_> = urls.iter().map(|url| self.check_health(url)).collect();
        while let Some((url, health)) = checks.next().await {
            self.state.send_if_modified(|state| state.set_health(url, health));
        }
        self.state.send_if_modified(PoolState::switch_to_ready_node);
    }

    async fn check_health<'u>(&self, url: &'u str) -> (&'u str, Health) {
        let request = tokio::time::timeout(
            HEALTH_CHECK_TIMEOUT,
            self.build_get_request(&format!("{url}/readyz")).send(),
        );
        let health = match request.await {
            Ok(Ok(response)) if response.status() == StatusCode::SERVICE_UNAVAILABLE => Health::Unready,
            Ok(Ok(_)) => Health::Ready,
            Ok(Err(error)) if error.is_timeout() => Health::Unresponsive,
            Ok(Err(_)) => Health::Unready,
            Err(_) => Health::Unresponsive,
        };
        (url, health)
    }

    /// Fetches the cluster membership from the current node, and updates the pool and the log index. Returns `false` if
    /// the node did not give a usable response.
    async fn discover_members(&self) -> bool {
        let url = format!("{}/{MEMBERS_PATH}", self.current_url());
        let request = async {
            let response = self.build_get_request(&url).send().await.ok()?;
            match response.status() {
                status if status.is_success() => parse_members(&response.bytes().await.ok()?).ok(),
                // The node may still be starting, so this response reveals nothing about the cluster.
                status if status.is_server_error() => None,
                // The request was rejected, typically because the user is not authorized to list the members. Continue
                // with only the configured nodes. The proxy then has no log index and adds no idempotency keys, so a
                // write whose outcome is unknown is retried only if the client supplied a key.
                _ => Some(Vec::new()),
            }
        };
        let Ok(Some(mut members)) = tokio::time::timeout(HEALTH_CHECK_TIMEOUT, request).await else {
            return false;
        };
        members.retain(|member| {
            let url = &member.api_addr;
            let has_scheme = url.is_empty() || url.starts_with(&self.scheme);
            if !has_scheme {
                log(&format!(
                    "ignoring {url} because the proxy only connects to {} URLs",
                    self.scheme
                ));
            }
            has_scheme
        });
        let index = members.iter().filter_map(|member| member.applied_index).max();
        self.state.send_modify(|state| {
            state.log_index = index.map(|index| (index, Instant::now()));
            let urls = state.update_members(members);
            state.replace_nodes(self.configured.iter().cloned().chain(urls).collect());
        });
        true
    }

    fn build_get_request(&self, url: &str) -> reqwest::RequestBuilder {
        let request = self.http.get(url);
        match &self.user {
            Some(credentials) => credentials.authorize(request),
            None => request,
        }
    }
}

impl PoolState {
    fn new(urls: &[String]) -> PoolState {
        let ready = |url: &String| Node {
            url: url.clone(),
            health: Health::Ready,
        };
        PoolState {
            nodes: urls.iter().map(ready).collect(),
            voter_urls: HashMap::new(),
            current: 0,
            log_index: None,
            is_initialized: false,
        }
    }

    fn current(&self) -> &Node {
        &self.nodes[self.current]
    }

    /// Returns a log message that identifies the current node, or reports that no node is ready.
    fn status_message(&self) -> String {
        if self.current().health == Health::Ready {
            return format!("forwarding requests to {}", self.current().url);
        }
        let urls: Vec<&str> = self.nodes.iter().map(|node| node.url.as_str()).collect();
        format!(
            "no node is ready, so requests will wait; nodes checked: {}",
            urls.join(", ")
        )
    }

    /// Sets the health of the node at `url`. Returns whether the health changed.
    fn set_health(&mut self, url: &str, health: Health) -> bool {
        let known = self.nodes.iter_mut().find(|node| node.url == url);
        known.is_some_and(|node| std::mem::replace(&mut node.health, health) != health)
    }

    /// If the node at `url` is the current node, switches to the next node in the list, preferring a node that is
    /// ready.
    fn fail_over_from(&mut self, url: &str) {
        if self.current().url != url {
            return;
        }
        let count = self.nodes.len();
        let others = (1..count).map(|step| (self.current + step) % count);
        let ready = others.clone().find(|at| self.nodes[*at].health == Health::Ready);
        self.current = ready.or(others.clone().next()).unwrap_or(self.current);
    }

    /// Switches to the first ready node if the current node is not ready. Returns whether it switched.
    fn switch_to_ready_node(&mut self) -> bool {
        let ready = self.nodes.iter().position(|node| node.health == Health::Ready);
        match ready {
            Some(ready) if self.current().health != Health::Ready => {
                self.current = ready;
                true
            }
            Some(_) | None => false,
        }
    }

    /// Records the cluster's members, and returns the URLs of the voters. Read replicas are excluded, because they
    /// would have to forward most requests to the leader anyway.
    fn update_members(&mut self, members: Vec<Member>) -> Vec<String> {
        let mut before = std::mem::take(&mut self.voter_urls);
        let mut urls = Vec::new();
        for member in members.into_iter().filter(|member| member.voter) {
            // An unreachable member is listed without a URL, so keep its URL from the previous refresh.
            let url = Some(member.api_addr).filter(|url| !url.is_empty());
            if let Some(url) = url.or_else(|| before.remove(&member.id)) {
                urls.push(url.clone());
                self.voter_urls.insert(member.id, url);
            }
        }
        urls
    }

    /// Replaces the node list, preserving the health of the nodes that remain.
    fn replace_nodes(&mut self, urls: Vec<String>) {
        let current = self.current().url.clone();
        let mut known: HashMap<String, Health> = self.nodes.drain(..).map(|node| (node.url, node.health)).collect();
        for url in urls {
            if self.nodes.iter().all(|node| node.url != url) {
                let health = known.remove(&url).unwrap_or(Health::Ready);
                self.nodes.push(Node { url, health });
            }
        }
        self.current = self.nodes.iter().position(|node| node.url == current).unwrap_or(0);
    }
}
