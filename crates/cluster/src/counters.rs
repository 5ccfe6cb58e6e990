//! Counts the requests that this node sends to other nodes and receives from them, under the names that rqlite uses.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use net::{increment_counter, read_counter};
use service::message::OperationMessage;

/// RPC counters for both the server and the client, exposed in `/debug/vars`. They start at zero when the process
/// starts.
#[derive(Debug, Default)]
pub struct RpcCounters {
    /// Counters of the inter-node listener.
    pub net: Arc<net::ListenerCounters>,
    /// Number of requests received for this node's description.
    pub describe_req: AtomicU64,
    /// Describe responses sent.
    pub describe_resp: AtomicU64,
    /// Forwarded `/db/execute` requests received.
    pub execute_req: AtomicU64,
    /// Forwarded `/db/query` requests received.
    pub query_req: AtomicU64,
    /// Forwarded `/db/request` requests received.
    pub request_req: AtomicU64,
    /// Forwarded backup requests received.
    pub backup_req: AtomicU64,
    /// Forwarded loads received. A load consists of several requests, and only the final one is counted.
    pub load_req: AtomicU64,
    /// Forwarded node removals received.
    pub remove_node_req: AtomicU64,
    /// Bootstrap announcements received.
    pub notify_req: AtomicU64,
    /// Join requests received. A join consists of an unauthenticated request followed by an authenticated request, and
    /// only the first is counted.
    pub join_req: AtomicU64,
    /// Forwarded leadership transfers received.
    pub stepdown_req: AtomicU64,
    /// Nodes that this node added to the cluster.
    pub joins: AtomicU64,
    /// Joins by nodes that were already members.
    pub ignored_joins: AtomicU64,
    /// Members that were replaced by a joining node with the same name or address.
    pub removed_before_joins: AtomicU64,
    /// Requests that this node retried.
    pub client_retries: AtomicU64,
    /// Retried describe requests; included in `client_retries`.
    pub describe_req_retries: AtomicU64,
    /// Retried `/db/execute` requests; included in `client_retries`.
    pub client_execute_retries: AtomicU64,
    /// Retried `/db/query` requests; included in `client_retries`.
    pub client_query_retries: AtomicU64,
    /// Retries of the final request of a load; included in `client_retries`.
    pub client_load_retries: AtomicU64,
    /// Retried `/db/request` requests; included in `client_retries`.
    pub client_request_retries: AtomicU64,
    /// Requests that timed out waiting for a response.
    pub client_read_timeouts: AtomicU64,
    /// Requests that timed out before they were sent.
    pub client_write_timeouts: AtomicU64,
    /// Requests that needed a new connection because the pooled connection was closed or stale.
    pub client_force_new_conn: AtomicU64,
}

impl RpcCounters {
    /// Creates RPC counters that start at zero. `net` holds the counters of the inter-node listener.
    pub fn new(net: Arc<net::ListenerCounters>) -> Self {
        Self { net, ..Self::default() }
    }

    /// Returns the `cluster` map of `/debug/vars`. The names match rqlite's, and counters for rqlite features that
    /// Quorlite does not have are always zero.
    pub fn cluster_counters(&self) -> [(&'static str, u64); 23] {
        [
            ("num_get_node_api_req", read_counter(&self.describe_req)),
            ("num_get_node_api_resp", read_counter(&self.describe_resp)),
            ("num_execute_req", read_counter(&self.execute_req)),
            ("num_query_req", read_counter(&self.query_req)),
            ("num_request_req", read_counter(&self.request_req)),
            ("num_backup_req", read_counter(&self.backup_req)),
            ("num_load_req", read_counter(&self.load_req)),
            ("num_remove_node_req", read_counter(&self.remove_node_req)),
            ("num_notify_req", read_counter(&self.notify_req)),
            ("num_join_req", read_counter(&self.join_req)),
            ("num_stepdown_req", read_counter(&self.stepdown_req)),
            ("num_broadcast_hwm_req", 0),
            ("num_hwm_update_dropped", 0),
            ("num_conn_rejected", read_counter(&self.net.conn_rejected)),
            ("num_client_retries", read_counter(&self.client_retries)),
            ("num_get_node_api_req_retries", read_counter(&self.describe_req_retries)),
            ("num_client_load_retries", read_counter(&self.client_load_retries)),
            ("num_client_execute_retries", read_counter(&self.client_execute_retries)),
            ("num_client_query_retries", read_counter(&self.client_query_retries)),
            ("num_client_request_retries", read_counter(&self.client_request_retries)),
            ("num_client_read_timeouts", read_counter(&self.client_read_timeouts)),
            ("num_client_write_timeouts", read_counter(&self.client_write_timeouts)),
            ("num_client_force_new_conn", read_counter(&self.client_force_new_conn)),
        ]
    }

    /// Returns the join counters for the `store` map of `/debug/vars`.
    pub fn join_counters(&self) -> [(&'static str, u64); 3] {
        [
            ("num_joins", read_counter(&self.joins)),
            ("num_ignored_joins", read_counter(&self.ignored_joins)),
            ("num_removed_before_joins", read_counter(&self.removed_before_joins)),
        ]
    }

    /// Counts an operation received from another node. Operations without a counter in `/debug/vars` are ignored.
    pub fn count_received(&self, operation: &OperationMessage) {
        increment_counter(match operation {
            OperationMessage::Execute(_) => &self.execute_req,
            OperationMessage::Query(_) => &self.query_req,
            OperationMessage::Request(_) => &self.request_req,
            OperationMessage::Remove(_) => &self.remove_node_req,
            OperationMessage::StepDown(_) => &self.stepdown_req,
            OperationMessage::Backup(_) => &self.backup_req,
            OperationMessage::Load(_) => &self.load_req,
            _ => return,
        });
    }

    /// Counts a retry of a forwarded operation.
    pub fn count_retry(&self, operation: &OperationMessage) {
        increment_counter(&self.client_retries);
        increment_counter(match operation {
            OperationMessage::Execute(_) => &self.client_execute_retries,
            OperationMessage::Query(_) => &self.client_query_retries,
            OperationMessage::Request(_) => &self.client_request_retries,
            OperationMessage::Load(_) => &self.client_load_retries,
            _ => return,
        });
    }
}
