//! Cluster endpoints: the members, the leader, operator commands and the client's permissions.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use common::duration;
use common::responses::cluster::StartedVerification;
use futures_util::future::join_all;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use service::peers::{NodeDescription, PeerError};
use service::{FailureKind, Permission, Served, Service};
use store::member::ClusterMember;

use crate::endpoint::PathMatch::{Exactly, Prefix};
use crate::endpoint::RouteHandler::{Always, Open};
use crate::endpoint::{ApiRoute, GET, GET_POST, HandlerResult, POST, json_route, membership, plain_route};
use crate::failure;
use crate::json::writer::{JsonWriter, Pretty};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

#[cfg(test)]
mod tests;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/nodes", Prefix, GET, Permission::Status, Open(|request, backend| Box::pin(handle_nodes(request, &backend.service)))),
    json_route("/leader", Exactly, GET_POST, Permission::LeaderOps, Open(|request, backend| Box::pin(handle_leader(request, &backend.service)))),
    plain_route("/snapshot", Exactly, POST, Permission::Snapshot, Open(|request, backend| Box::pin(handle_snapshot(request, &backend.service)))),
    json_route("/reap", Exactly, POST, Permission::Snapshot, Open(|_, _| Box::pin(handle_reap()))),
    json_route("/quorlite/hash", Exactly, GET, Permission::Status, Open(|request, backend| Box::pin(handle_hash(request, &backend.service)))),
    json_route("/quorlite/verify", Exactly, POST, Permission::Snapshot, Open(|request, backend| Box::pin(handle_verify(request, &backend.service)))),
    json_route("/quorlite/resync", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(handle_resync(request, &backend.service)))),
    json_route("/quorlite/me", Exactly, GET, Permission::Ui, Always(|request| Box::pin(handle_me(request)))),
];

/// The error message for a node that does not respond in time.
const NODE_TIMEOUT_MESSAGE: &str = "timeout waiting for node to respond";

/// A cluster member, with the status that it reported or the error from contacting it.
struct NodeReport {
    member: ClusterMember,
    reported: Result<ReportedStatus, String>,
}

struct ReportedStatus {
    api_url: String,
    version: String,
    is_leader: bool,
    quarantine: String,
    blocked_index: u64,
    applied_index: u64,
    elapsed: Duration,
}

/// Lists the cluster members, each with the status that it reports.
async fn handle_nodes(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let mut members = service.node().status().members;
    members.retain(|member| member.voter || request.params.has_flag("nonvoters"));
    members.sort_by(|a, b| a.peer.name.cmp(&b.peer.name));
    let nodes = describe_nodes(service, members, request.params.timeout()).await;
    let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
    json.begin_object();
    if request.params.text("ver").as_deref() == Some("2") {
        json.key("nodes").begin_array();
        nodes.iter().for_each(|node| node.write_json(&mut json));
        json.end_array();
    } else {
        for node in &nodes {
            json.key(&node.member.peer.name);
            node.write_json(&mut json);
        }
    }
    json.end_object();
    Ok(ApiResponse::json(json.out))
}

/// Requests a member's status, and returns a report that contains either the status or the error.
async fn describe_node(service: &Service, member: ClusterMember, timeout: Duration) -> NodeReport {
    let began = Instant::now();
    let response = tokio::time::timeout(
        timeout,
        service.directory().describe_peer(&member.peer.address, timeout),
    )
    .await;
    let is_other_node = |description: &NodeDescription| {
        let responder = description.peer.as_ref();
        responder.is_some_and(|peer| peer.id != member.peer.id.0 && peer.name != member.peer.name)
    };
    let reported = match response {
        // While DNS is down, the last known address of a stopped member may have been reassigned.
        Ok(Ok(description)) if is_other_node(&description) => Err("another node responded at this address".to_owned()),
        Ok(Ok(description)) => Ok(ReportedStatus {
            api_url: description.api_url,
            version: description.version,
            is_leader: description.is_leader,
            quarantine: description.quarantine,
            blocked_index: description.blocked_index,
            applied_index: description.applied_index,
            elapsed: began.elapsed(),
        }),
        Ok(Err(PeerError::NoResponse { cause, .. })) if cause.kind() == ErrorKind::TimedOut => {
            Err(NODE_TIMEOUT_MESSAGE.to_owned())
        }
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(NODE_TIMEOUT_MESSAGE.to_owned()),
    };
    NodeReport { member, reported }
}

/// Requests the status of all members concurrently, preserving their order.
async fn describe_nodes(service: &Service, members: Vec<ClusterMember>, timeout: Duration) -> Vec<NodeReport> {
    let requests: Vec<_> = members
        .into_iter()
        .map(|member| describe_node(service, member, timeout))
        .collect();
    join_all(requests).await
}

impl NodeReport {
    fn write_json(&self, json: &mut JsonWriter) {
        let reported = self.reported.as_ref().ok();
        json.begin_object();
        json.key("id").string(&self.member.peer.name);
        if let Some(reported) = reported {
            json.key("api_addr").string(&reported.api_url);
        }
        json.key("addr").string(&self.member.peer.address);
        json.key("version")
            .string(reported.map_or("", |reported| &reported.version));
        json.key("voter").boolean(self.member.is_active_voter());
        json.key("reachable").boolean(reported.is_some());
        json.key("leader")
            .boolean(reported.is_some_and(|reported| reported.is_leader));
        if let Some(reported) = reported.filter(|reported| !reported.quarantine.is_empty()) {
            json.key("quarantine").string(&reported.quarantine);
        }
        if let Some(reported) = reported.filter(|reported| reported.blocked_index != 0) {
            json.key("blocked_index").integer(reported.blocked_index);
        }
        if self.member.catching_up {
            json.key("catching_up").boolean(true);
        }
        if let Some(reported) = reported {
            json.key("applied_index").integer(reported.applied_index);
        }
        match &self.reported {
            Ok(reported) => {
                json.key("time").seconds(reported.elapsed);
                json.key("time_s").string(duration::format_duration(reported.elapsed));
            }
            Err(error) => {
                json.key("error").string(error);
            }
        }
        json.end_object();
    }
}

/// Returns the leader (GET), or transfers leadership (POST).
async fn handle_leader(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    if request.method == Method::POST {
        return membership::handle_step_down(request, service).await;
    }
    let status = service.node().status();
    let Some(leader) = status.leader else {
        return Err(failure::membership_error(request, &FailureKind::NoLeader.into()).into());
    };
    let known = status.members.into_iter().find(|member| member.peer.id == leader.id);
    let member = known.unwrap_or(ClusterMember {
        peer: leader,
        voter: true,
        catching_up: false,
    });
    let node = describe_node(service, member, request.params.timeout()).await;
    let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
    node.write_json(&mut json);
    Ok(ApiResponse::json(json.out))
}

/// The response body of `/reap`, which in rqlite deletes old snapshots. Quorlite does not store snapshots as separate
/// files, so there are none to delete.
const NOTHING_REAPED_RESPONSE: &str = "{\"snapshots_reaped\":0,\"wals_checkpointed\":0}\n";

const VERIFY_NOTICE: &str = "each node hashes and checks its database from this log index on while writes continue, and reports its \
     progress and result under store.divergence in /status; voters with different content report the problem \
     replica_diverged";
const RESYNC_NOTICE: &str = "this node is quarantined and serves no requests until it has resynced from another node; see store.divergence \
     in /status";

/// Rejects a request whose `node` parameter names another node. A proxy may have switched nodes without the client's
/// knowledge.
fn check_addressed_node(request: &ApiRequest) -> Result<(), Box<ApiResponse>> {
    let own_name = &request.state.options.store.name;
    match request.params.text("node") {
        Some(name) if name != own_name.as_str() => {
            let text =
                format!("the request is meant for node {name:.255}, but reached {own_name}; send it to that node");
            Err(ApiResponse::failure(StatusCode::CONFLICT, text).into())
        }
        _ => Ok(()),
    }
}

/// Takes a Raft snapshot on this node, which makes all applied entries durable in the database and purges older log
/// entries. Unless the request specifies how many entries to keep, also releases the log's disk space.
async fn handle_snapshot(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    check_addressed_node(request)?;
    let node = service.node();
    let trailing = request.params.trailing_logs();
    let snapshot = async {
        let is_new = node.snapshots().take(trailing).await?;
        if trailing.is_none() {
            node.storage().compact_log().await?;
        }
        Ok::<bool, store::Error>(is_new)
    };
    match snapshot.await {
        Ok(true) => Ok(ApiResponse::empty(StatusCode::OK)),
        Ok(false) => Ok(ApiResponse::empty(StatusCode::NO_CONTENT)),
        Err(error) => Err(failure::operation_error(request, "", &error.into()).into()),
    }
}

/// Handles `/reap`, which exists only for compatibility with rqlite and does nothing.
async fn handle_reap() -> HandlerResult {
    Ok(ApiResponse::json(NOTHING_REAPED_RESPONSE.as_bytes().to_vec()))
}

/// Returns the content hash of this node's database, and the log index at which it was computed.
async fn handle_hash(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let content = service
        .node()
        .integrity()
        .content_hash()
        .await
        .map_err(|error| failure::operation_error(request, "", &error.into()))?;
    let mut json = JsonWriter::new(Pretty::from(request.params.has_flag("pretty")));
    json.begin_object();
    json.key("index").integer(content.index);
    json.key("hash").string(format!("{:016x}", content.hash));
    json.end_object();
    Ok(ApiResponse::json(json.out))
}

/// Makes all nodes hash and check their databases range by range, and compare the results.
async fn handle_verify(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let served = service.verify(&request.caller).await;
    respond_from_leader(request, served, |index| {
        let message = VERIFY_NOTICE.to_owned();
        json!(StartedVerification { index, message })
    })
}

/// Responds with the JSON that `render` builds from the leader's response.
pub(super) fn respond_from_leader<T>(
    request: &ApiRequest,
    served: Result<Served<T>, service::Error>,
    render: impl FnOnce(T) -> Value,
) -> HandlerResult {
    let served = served.map_err(|error| failure::operation_error(request, "", &error))?;
    let served_by = served.served_by.as_deref().unwrap_or(&request.state.options.advertised);
    Ok(json_response(&render(served.response)).with_served_by(served_by))
}

/// Builds a compact JSON response.
pub(super) fn json_response(value: &Value) -> ApiResponse {
    ApiResponse::json(value.to_string().into_bytes())
}

/// Replaces this node's database with a copy of the leader's. An operator uses this when the local data is known to be
/// corrupt or to have diverged. The request is never forwarded to the leader.
async fn handle_resync(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    check_addressed_node(request)?;
    match service.resync(&request.caller).await {
        Ok(()) => Ok(json_response(&json!({ "message": RESYNC_NOTICE }))),
        Err(error) => Err(failure::operation_error(request, "", &error).into()),
    }
}

/// The permissions that `/quorlite/me` reports, with their names in the users file.
const PERMISSION_NAMES: [(&str, Permission); 12] = [
    ("execute", Permission::Execute),
    ("query", Permission::Query),
    ("load", Permission::Load),
    ("backup", Permission::Backup),
    ("snapshot", Permission::Snapshot),
    ("status", Permission::Status),
    ("ready", Permission::Ready),
    ("remove", Permission::Remove),
    ("promote", Permission::Promote),
    ("demote", Permission::Demote),
    ("leader-ops", Permission::LeaderOps),
    ("ui", Permission::Ui),
];

/// Returns the client's username and permissions, so that a web page does not have to probe for them.
async fn handle_me(request: &mut ApiRequest) -> HandlerResult {
    let access = &request.state.ingress.access;
    let client = request.caller.client;
    // If anonymous clients have a permission, `authorize` grants it without verifying the password and reports no
    // username. Therefore check each permission separately, and take the username from any check that did verify the
    // password.
    let checks = PERMISSION_NAMES.map(|(name, permission)| {
        let admission = access.authorize(request.caller.identity.credentials().cloned(), permission, client);
        async move { admission.await.ok().map(|identity| (name, identity)) }
    });
    let admitted: Vec<_> = join_all(checks).await.into_iter().flatten().collect();
    let permissions: Vec<&str> = admitted.iter().map(|(name, _)| *name).collect();
    let user = admitted.iter().find_map(|(_, identity)| identity.name());
    let mut tree = json!({"permissions": permissions, "user": user});
    if let Some(grants) = admitted.iter().find_map(|(_, identity)| identity.tables()) {
        tree["grants"] = grants.permission_names().into();
    }
    Ok(ApiResponse::json_value(&tree, request.params.has_flag("pretty")))
}
