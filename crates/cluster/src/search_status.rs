//! The progress of the search for a cluster, as `/status` and `/readyz` report it.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use tracing::info;

/// This node's progress in finding a cluster to join. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct ClusterSearchStatus(Arc<Mutex<SearchState>>);

#[derive(Debug, Default)]
struct SearchState {
    waiting_reason: Option<String>,
    discovery: Option<DiscoveryStatus>,
}

impl ClusterSearchStatus {
    /// Returns why this node is still waiting to join a cluster, or `None` if it is not waiting.
    pub fn waiting_reason(&self) -> Option<String> {
        self.0.lock().waiting_reason.clone()
    }

    /// Records why this node is not yet in a cluster, and logs the reason if it changed.
    pub fn set_waiting_reason(&self, reason: String) {
        let mut state = self.0.lock();
        if state.waiting_reason.as_ref() != Some(&reason) {
            info!(%reason, "waiting for a cluster");
            state.waiting_reason = Some(reason);
        }
    }

    /// Clears the waiting state, because this node has joined a cluster or given up.
    pub fn clear_waiting_reason(&self) {
        self.0.lock().waiting_reason = None;
    }

    /// Returns the node discovery status; `None` if discovery is disabled.
    pub fn discovery(&self) -> Option<DiscoveryStatus> {
        self.0.lock().discovery.clone()
    }

    /// Initializes the discovery status for `source`. Until this is called, discovery is reported as disabled.
    pub fn set_discovery_source(&self, source: DiscoverySource) {
        self.0.lock().discovery = Some(DiscoveryStatus {
            source,
            last_contact: None,
            last_addresses: Vec::new(),
            last_error: None,
        });
    }

    /// Records the addresses that the discovery source returned at `time`. `time` is `None` if the addresses came from
    /// a static list instead of a lookup.
    pub fn record_addresses(&self, time: Option<SystemTime>, addresses: &[String]) {
        if let Some(discovery) = &mut self.0.lock().discovery {
            discovery.last_contact = time;
            discovery.last_addresses = addresses.to_vec();
            discovery.last_error = None;
        }
    }

    /// Records a failed lookup or an invalid response.
    pub fn record_error(&self, error: String) {
        if let Some(discovery) = &mut self.0.lock().discovery {
            discovery.last_error = Some(error);
        }
    }
}

/// The status of node discovery (`-disco-mode`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiscoveryStatus {
    /// The source that is queried.
    pub source: DiscoverySource,
    /// When the source last responded.
    pub last_contact: Option<SystemTime>,
    /// The inter-node addresses in the last response.
    pub last_addresses: Vec<String>,
    /// The error from the last lookup, if it failed or its response was invalid.
    pub last_error: Option<String>,
}

/// A source of the addresses of other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiscoverySource {
    /// DNS address records.
    Dns {
        /// The host name.
        name: String,
        /// The inter-node port of all nodes.
        port: u16,
    },
    /// DNS SRV records.
    DnsSrv {
        /// The domain name.
        name: String,
        /// The service name in the SRV query, e.g. `raft` for `_raft._tcp.NAME`.
        service: String,
    },
    /// A key in Consul or etcd that identifies the leader.
    Registry {
        /// `consul-kv` or `etcd-kv`.
        mode: &'static str,
        /// Maximum delay between reads of the key by a node that is not yet in a cluster.
        register_interval: Duration,
        /// Interval at which the leader rewrites the key.
        report_interval: Duration,
    },
}
