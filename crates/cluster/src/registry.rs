//! Discovers the cluster through a key in Consul or etcd that identifies the leader, and keeps that key up to date.
//!
//! When several new nodes start together, they race to create the key. The winner forms a single-node cluster, and the
//! others read the key and join that cluster.
//!
//! ```text
//!  no leader known ──► read the key ─┬─ identifies another node ──► join through that node
//!                                    ├─ identifies this node as forming ──► form the cluster
//!                                    ├─ missing, and this is a voter ──► create it; the winner forms a cluster
//!                                    └─ missing and this is a read replica, or unreadable ──► wait
//! ```
//!
//! Invariant: a node forms a cluster only while the key contains that node's incarnation and has `is_forming` set. A
//! new data directory has a new incarnation, and the leader clears `is_forming` when it rewrites the key. A former
//! leader that restarts with an empty directory therefore never forms a second cluster.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use net::BoxFuture;
use serde::{Deserialize, Serialize};
use store::Node;
use store::member::{LeaderState, Leadership, Peer};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::client::PeerClient;
use crate::error::Error;
use crate::formation::Formation;
use crate::join::{self, probe_other_cluster};
use crate::membership::is_single_node;
use crate::search::add_discovery_watchdog;

/// Maximum delay between reads of the leader key while a node is searching for its cluster.
pub const KEY_READ_INTERVAL_MAX: Duration = Duration::from_secs(2);

/// How often the leader checks and, if necessary, rewrites the key in Consul or etcd that identifies the leader.
pub const KEY_WRITE_INTERVAL: Duration = Duration::from_secs(10);

/// How long a restarted member waits for a leader to contact it before it reads the leader key instead.
const LEADER_WAIT_AFTER_RESTART: Duration = Duration::from_secs(3);

/// How often to check whether this node is the leader and the key is due to be rewritten.
const KEY_WRITE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The JSON value of the leader key. Empty fields are omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub struct LeaderRecord {
    /// The leader's name (`-node-id`).
    #[serde(skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// The URL of the leader's HTTP API.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub api_addr: String,
    /// The leader's inter-node address.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub addr: String,
    /// The leader's incarnation (the random ID of its data directory), or empty if another program wrote the key.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub incarnation: String,
    /// True if the node is about to form the cluster and is not the leader yet.
    #[serde(rename = "forming", skip_serializing_if = "std::ops::Not::not")]
    pub is_forming: bool,
}

/// Provides access to the key in Consul or etcd that identifies the cluster's leader.
pub trait Registry: Send + Sync + 'static {
    /// Returns a description of the key's location for use in messages, in the form
    /// `key <name> in Consul at <address>`.
    fn location(&self) -> String;

    /// Reads the key. Returns `None` if it does not exist.
    fn read(&self) -> BoxFuture<'_, io::Result<Option<LeaderRecord>>>;

    /// Creates the key, or returns false if it already exists. After an error, the outcome is unknown.
    fn create<'a>(&'a self, record: &'a LeaderRecord) -> BoxFuture<'a, io::Result<bool>>;

    /// Writes the key unconditionally.
    fn write<'a>(&'a self, record: &'a LeaderRecord) -> BoxFuture<'a, io::Result<()>>;
}

/// One node's search for its cluster through the leader key.
pub(crate) struct RegistrySearch<'f> {
    pub formation: &'f Formation,
    pub registry: Arc<dyn Registry>,
}

impl RegistrySearch<'_> {
    /// Runs until a leader is known. There is no timeout, so only disk and store errors end the search.
    pub async fn run(&self) -> Result<(), Error> {
        let node = &self.formation.node;
        let was_member = node.membership().is_initialized();
        if was_member {
            self.wait_for_leader(LEADER_WAIT_AFTER_RESTART).await;
        }
        let watchdog = add_discovery_watchdog(node, &self.registry.location());
        while node.leader().is_none() {
            let reason = match watchdog.watch(self.registry.read()).await {
                Err(error) => format!("could not read {}: {error}", self.registry.location()),
                Ok(None) => self.try_create_leader_key().await?,
                Ok(Some(record)) => self.join_or_form_from_record(&record).await?,
            };
            if node.leader().is_none() {
                self.formation.search_status.set_waiting_reason(reason);
                let jitter = Duration::from_micros(self.formation.random.next() % 1_000_000);
                self.wait_for_leader(KEY_READ_INTERVAL_MAX - jitter).await;
            }
        }
        if was_member {
            join::confirm_membership(self.formation).await;
        }
        Ok(())
    }

    /// Tries to create the missing leader key and form a cluster, if this node is eligible. Returns a message that
    /// explains why this node is still waiting for a leader.
    async fn try_create_leader_key(&self) -> Result<String, Error> {
        let formation = self.formation;
        let location = self.registry.location();
        if formation.node.membership().is_initialized() {
            return Ok(format!(
                "{location} does not exist, and the other nodes are not responding"
            ));
        }
        if !formation.is_voter {
            return Ok(format!(
                "{location} does not exist, and a read replica cannot form a cluster"
            ));
        }
        match formation.bootstrap.check_can_form_cluster().await {
            Ok(()) => {}
            Err(error @ Error::Io { .. }) => return Err(error),
            Err(error) => return Ok(error.to_string()),
        }
        let forming = LeaderRecord {
            is_forming: true,
            ..make_leader_record(&formation.node, &formation.api_url)
        };
        match self.registry.create(&forming).await {
            Ok(true) => self.form_cluster().await,
            Ok(false) => Ok("another node is forming the cluster".to_owned()),
            Err(error) => Ok(format!("could not create {location}: {error}")),
        }
    }

    /// Joins or forms a cluster according to `record`. Returns a message that explains why this node is still waiting
    /// for a leader.
    async fn join_or_form_from_record(&self, record: &LeaderRecord) -> Result<String, Error> {
        let formation = self.formation;
        let location = self.registry.location();
        let node = &formation.node;
        let me = formation.node.peer();
        let is_mine = record.incarnation == me.id.to_string();
        // If this node created the key but has not formed the cluster, form it now. This happens if the response to the
        // create request was lost, or if the node restarted before it could form the cluster.
        if is_mine && record.is_forming && !node.membership().is_initialized() && formation.is_voter {
            return self.form_cluster().await;
        }
        if node.membership().is_initialized() && is_single_node(node) {
            return Ok("this node is a single-node cluster and has not become leader yet".to_owned());
        }
        if is_mine {
            return Ok(format!(
                "{location} points to this node, and the other members are not responding"
            ));
        }
        if record.addr == me.address {
            return Ok(format!(
                "{location} points to this node's address, but was written for a different data directory; waiting \
                 for the other nodes to elect a leader; if no other nodes exist, delete the discovery key to form a \
                 new cluster"
            ));
        }
        let request = join::make_join_request(node, formation.is_voter);
        match join::join_through(node, &formation.bootstrap, &formation.client, &record.addr, &request).await {
            Ok(leader) => {
                info!(%leader, "joined cluster");
                Ok("joined the cluster; waiting for the leader to connect".to_owned())
            }
            Err(error @ Error::Io { .. }) => Err(error),
            Err(error) => Ok(format!(
                "{location} points to {} at {}: {error}",
                record.id, record.addr
            )),
        }
    }

    async fn form_cluster(&self) -> Result<String, Error> {
        self.formation
            .bootstrap
            .initialize_single_node(&self.formation.node)
            .await?;
        info!("cluster formed");
        Ok("formed the cluster; waiting to become leader".to_owned())
    }

    /// Waits up to `timeout` for a leader to become known.
    async fn wait_for_leader(&self, timeout: Duration) {
        let elected = self.formation.node.wait_for_leader(LeaderState::LEADERLESS);
        tokio::time::timeout(timeout, elected).await.ok();
    }
}

/// Makes the key name this node when it becomes the leader, and every [`KEY_WRITE_INTERVAL`] after that. Logs a warning
/// if another cluster also writes the key. Runs until the task is aborted.
pub async fn publish_leader(node: Node, client: PeerClient, api_url: String, registry: Arc<dyn Registry>) {
    let mut last_write: Option<Instant> = None;
    let mut reported_conflict = String::new();
    let watchdog = add_discovery_watchdog(&node, &registry.location());
    loop {
        tokio::time::sleep(KEY_WRITE_CHECK_INTERVAL).await;
        if !node.is_leader(Leadership::Elected) {
            last_write = None;
            watchdog.clear();
            continue;
        }
        if last_write.is_some_and(|last_write| last_write.elapsed() < KEY_WRITE_INTERVAL) {
            continue;
        }
        watchdog.start();
        let previous = registry.read().await;
        let record = make_leader_record(&node, &api_url);
        // etcd keeps every revision until it is compacted, and rejects all writes once they fill its quota.
        let written = match &previous {
            Ok(Some(found)) if *found == record => Ok(()),
            _ => registry.write(&record).await,
        };
        match written {
            Ok(()) => {
                last_write = Some(Instant::now());
                watchdog.clear();
            }
            Err(error) => watchdog.record_failure(error),
        }
        // Probe only after the write. The key often names a failed leader, which may never respond.
        if let Ok(Some(found)) = previous
            && found.addr != node.peer().address
            && found.addr != reported_conflict
            && let Some(cluster) = probe_other_cluster(&node, &client, &found.addr).await
        {
            warn!(
                place = registry.location(),
                address = found.addr,
                %cluster,
                "another cluster uses the same discovery key; set a different -disco-key for one of the clusters"
            );
            reported_conflict = found.addr;
        }
    }
}

/// Returns the record that names this node as the leader.
pub(crate) fn make_leader_record(node: &Node, api_url: &str) -> LeaderRecord {
    let Peer { id, name, address } = node.peer();
    LeaderRecord {
        id: name.clone(),
        api_addr: api_url.to_owned(),
        addr: address.clone(),
        incarnation: id.to_string(),
        is_forming: false,
    }
}
