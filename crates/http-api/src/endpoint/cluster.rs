//! Cluster endpoints: membership, leadership, readiness, operator commands and the client's permissions.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use common::duration;
use common::responses::cluster::StartedVerification;
use futures_util::future::join_all;
use hyper::header::CONTENT_TYPE;
use hyper::{Method, StatusCode};
use protocol::request::Statement;
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use serde::Deserialize;
use serde_json::{Value, json};
use service::message::{RemoveNodeRequest, StepDownRequest};
use service::peers::{NodeDescription, PeerError};
use service::{Error, FailureKind, Permission, Served, Service, query_local};
use store::Node;
use store::member::ClusterMember;

use crate::endpoint::PathMatch::{Exactly, Prefix};
use crate::endpoint::RouteHandler::{Always, Open};
use crate::endpoint::{
    self, ApiRoute, GET, GET_POST, HandlerResult, POST, PROBE_METHODS, READYZ_PATH, json_route, plain_route,
};
use crate::failure;
use crate::json::writer::{JsonWriter, Pretty};
use crate::phase::Backend;
use crate::request::ApiRequest;
use crate::response::{self, ApiResponse};

#[cfg(test)]
mod tests;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/nodes", Prefix, GET, Permission::Status, Open(|request, backend| Box::pin(handle_nodes(request, &backend.service)))),
    json_route("/leader", Exactly, GET_POST, Permission::LeaderOps, Open(|request, backend| Box::pin(handle_leader(request, &backend.service)))),
    plain_route("/remove", Prefix, &[Method::DELETE], Permission::Remove, Open(|request, backend| Box::pin(handle_remove(request, &backend.service)))),
    plain_route(READYZ_PATH, Prefix, PROBE_METHODS, Permission::Ready, Open(|request, backend| Box::pin(handle_readyz(request, Some(backend))))),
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
        return handle_step_down(request, service).await;
    }
    let status = service.node().status();
    let Some(leader) = status.leader else {
        return Err(response::retry_later(Error::from(FailureKind::NoLeader)).into());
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

/// The body of a `POST /leader` request, which transfers leadership. `id` optionally names the new leader.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct StepDownBody {
    #[serde(default)]
    id: String,
}

async fn handle_step_down(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let name = read_step_down_target(request).await?;
    let wait = request.params.has_flag("wait");
    let step_down = StepDownRequest { name, wait };
    match service.step_down(&request.caller, step_down).await {
        Ok(served) => Ok(endpoint::with_served_by(
            request,
            ApiResponse::empty(StatusCode::OK),
            served.served_by.as_deref(),
        )),
        // Without a leader, there is no leadership to transfer.
        Err(error) if error.kind() == FailureKind::NoLeader && !wait => Ok(ApiResponse::empty(StatusCode::OK)),
        Err(error) => Err(failure::operation_error(request, "stepdown: ", &error).into()),
    }
}

/// Reads the ID of the desired new leader from the body. Returns an empty string if the client did not name a node, in
/// which case any suitable node may become the leader.
#[expect(clippy::result_large_err, reason = "the error is the response itself")]
async fn read_step_down_target(request: &mut ApiRequest) -> Result<String, ApiResponse> {
    let is_json = request.header(CONTENT_TYPE) == Some("application/json");
    let body = request.read_short_body().await?;
    // Also accept a JSON object with another content type, because `curl -d` labels its body as form data.
    if body.is_empty() || !is_json && !body.trim_ascii_start().starts_with(b"{") {
        return Ok(String::new());
    }
    match serde_json::from_slice::<Option<StepDownBody>>(&body) {
        Ok(target) => Ok(target.unwrap_or_default().id),
        Err(error) => Err(ApiResponse::failure(
            StatusCode::BAD_REQUEST,
            format!("invalid JSON: {error}"),
        )),
    }
}

/// Removes a node from the cluster.
async fn handle_remove(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let body = request.read_short_body().await?;
    let Some(name) = parse_remove_body(&body) else {
        return Err(ApiResponse::empty(StatusCode::BAD_REQUEST).into());
    };
    let unknown = unknown_node_notice(service, &name);
    let force = request.params.has_flag("force");
    let remove = RemoveNodeRequest { name, force };
    match service.remove_node(&request.caller, remove).await {
        Ok(served) => {
            let response = unknown.map_or(ApiResponse::empty(StatusCode::OK), |text| {
                ApiResponse::text(StatusCode::OK, text)
            });
            Ok(endpoint::with_served_by(request, response, served.served_by.as_deref()))
        }
        Err(error) => Err(failure::operation_error(request, "", &error).into()),
    }
}

/// Returns a notice if `name` is not a cluster member. Removing an unknown node still returns status 200, because tools
/// expect that to succeed, but the notice helps an operator to spot a typo.
fn unknown_node_notice(service: &Service, name: &str) -> Option<String> {
    let members = service.node().status().members;
    let mut names: Vec<&str> = members.iter().map(|member| member.peer.name.as_str()).collect();
    if names.contains(&name) {
        return None;
    }
    names.sort_unstable();
    Some(format!(
        "no node has the id \"{name}\", so nothing was removed; current members: {}\n",
        names.join(", ")
    ))
}

/// Parses a body of the form `{"id":"…"}` and returns the node ID. Returns `None` if the body is invalid or has other
/// fields.
fn parse_remove_body(body: &[u8]) -> Option<String> {
    let mut fields: HashMap<String, String> = serde_json::from_slice(body).ok()?;
    let name = fields.remove("id")?;
    fields.is_empty().then_some(name)
}

/// How often `/readyz` polls the leader's identity or this node's status while it waits.
const READINESS_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// How long `/readyz` waits on a LAN for a node that knows a leader to finish its first catch-up or its promotion.
const CATCH_UP_WAIT_MIN: Duration = Duration::from_secs(2);

/// The wait is extended by this many round trips to the leader, up to [`CATCH_UP_WAIT_MAX`].
const CATCH_UP_ROUND_TRIPS: u32 = 8;

const CATCH_UP_WAIT_MAX: Duration = Duration::from_secs(6);

const NO_LEADER_LINE: &str = "[+]leader does not exist";

/// Reports whether this node is ready to serve clients, with one line per check. `backend` is `None` while the node is
/// starting.
pub async fn handle_readyz(request: &mut ApiRequest, backend: Option<&Backend>) -> HandlerResult {
    let mut lines = vec!["[+]node ok".to_owned()];
    if request.params.has_flag("noleader") {
        return Ok(readiness_response(StatusCode::OK, &lines));
    }
    if request.state.is_stopping() {
        lines.push("[+]node is stopping".to_owned());
        return Ok(readiness_response(StatusCode::SERVICE_UNAVAILABLE, &lines));
    }
    let Some(backend) = backend else {
        lines.push(NO_LEADER_LINE.to_owned());
        return Ok(readiness_response(StatusCode::SERVICE_UNAVAILABLE, &lines));
    };
    match check_readiness(request, &backend.service, &mut lines).await {
        Ok(()) => Ok(readiness_response(StatusCode::OK, &lines)),
        Err(line) => {
            lines.push(line);
            let waiting = backend.search_status.waiting_reason();
            lines.extend(waiting.map(|reason| format!("[+]waiting for a cluster: {reason}")));
            Ok(readiness_response(StatusCode::SERVICE_UNAVAILABLE, &lines))
        }
    }
}

/// Runs the readiness checks, and adds a line for each check that passes.
///
/// # Errors
///
/// Returns the line for the first check that fails.
async fn check_readiness(request: &ApiRequest, service: &Service, lines: &mut Vec<String>) -> Result<(), String> {
    let timeout = request.params.timeout();
    let started = Instant::now();
    let leader = describe_leader(service, timeout).await?;
    lines.push("[+]leader ok".to_owned());
    let wait = CATCH_UP_WAIT_MAX.min(CATCH_UP_WAIT_MIN + CATCH_UP_ROUND_TRIPS * started.elapsed());
    wait_for_store(service.node(), leader.restore_index, wait.min(timeout)).await?;
    lines.push("[+]store ok".to_owned());
    let has_synced = &request.state.has_synced;
    if request.params.has_flag("sync") {
        wait_until_applied(service.node(), leader.commit_index, timeout).await?;
        has_synced.store(true, Ordering::Relaxed);
        lines.push("[+]sync ok".to_owned());
    } else if request.params.has_flag("synced_once") && !has_synced.load(Ordering::Relaxed) {
        // A probe is repeated, so it fails early instead of waiting for a long catch-up.
        wait_until_applied(service.node(), leader.commit_index, wait.min(timeout)).await?;
        has_synced.store(true, Ordering::Relaxed);
    }
    probe_database(service.node().clone(), timeout)
        .await
        .map_err(|error| format!("[+]db not ok: ({error})"))?;
    lines.push("[+]db ok".to_owned());
    Ok(())
}

/// Checks that the store is ready and has applied the leader's `restore_index`, or returns the line that `/readyz`
/// reports.
///
/// Waits up to `timeout` if the node is only catching up. Scripts that were written for rqlite expect a node to be
/// ready as soon as its `/status` names a leader.
async fn wait_for_store(node: &Node, restore_index: u64, timeout: Duration) -> Result<(), String> {
    let deadline = tokio::time::Instant::now() + timeout;
    loop {
        let status = node.status();
        if let Some(reason) = status.health.quarantine {
            return Err(format!("[+]store in quarantine: {reason}"));
        }
        if let Some(reason) = status.apply_wait_reason {
            return Err(format!("[+]store is waiting: {reason}"));
        }
        if status.ready && status.applied.index >= restore_index {
            return Ok(());
        }
        // While the leader has a restore from backup pending, every database is empty and about to be replaced.
        let is_restoring = restore_index == u64::MAX;
        if is_restoring || status.leader.is_none() || tokio::time::Instant::now() >= deadline {
            return Err("[+]store not ready".to_owned());
        }
        tokio::time::sleep(READINESS_POLL_INTERVAL).await;
    }
}

/// Contacts the leader and returns its description, or the line that `/readyz` reports on failure.
///
/// Starts over if the leader changes in the meantime. Otherwise a frozen leader would block the health checks of all
/// nodes until `timeout`, and the whole cluster would appear to be down even after the election.
async fn describe_leader(service: &Service, timeout: Duration) -> Result<NodeDescription, String> {
    loop {
        let leader = service.node().leader().ok_or(NO_LEADER_LINE)?;
        let leader_changed = async {
            while service.node().leader().is_some_and(|current| current.id == leader.id) {
                tokio::time::sleep(READINESS_POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            described = service.directory().describe_peer(&leader.address, timeout) => {
                return described.map_err(|error| format!("[+]leader not contactable: {error}"));
            }
            () = leader_changed => {}
        }
    }
}

/// Waits until this node has applied the entry at `index`. If `timeout` elapses first, returns the line that `/readyz`
/// reports.
async fn wait_until_applied(node: &Node, index: u64, timeout: Duration) -> Result<(), String> {
    let deadline = tokio::time::Instant::now() + timeout;
    while node.status().applied.index < index {
        if tokio::time::Instant::now() >= deadline {
            return Err(format!("[+]sync timeout waiting for index {index}"));
        }
        tokio::time::sleep(READINESS_POLL_INTERVAL).await;
    }
    Ok(())
}

/// Checks that the database can be read.
async fn probe_database(node: Node, timeout: Duration) -> Result<(), String> {
    let read = tokio::task::spawn_blocking(move || {
        let mut failure = ErrorOnlySink(None);
        query_local(&node, &[Statement::new("SELECT 1")], Some(timeout), &mut failure)
            .map_err(|error| error.to_string())?;
        failure.0.map_or(Ok(()), Err)
    });
    read.await.unwrap_or_else(|error| Err(error.to_string()))
}

/// A row sink that records only the error of a failed read.
struct ErrorOnlySink(Option<String>);

impl RowSink for ErrorOnlySink {
    fn columns(&mut self, _columns: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, _cells: &[CellRef<'_>]) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _elapsed: Duration) -> ControlFlow<()> {
        self.0 = match end {
            ResultEnd::Complete => None,
            ResultEnd::Failed(error) => Some(error.message),
        };
        ControlFlow::Continue(())
    }
}

fn readiness_response(status: StatusCode, lines: &[String]) -> ApiResponse {
    ApiResponse::text(status, lines.join("\n"))
}

/// The response body of `/reap`, which in rqlite deletes old snapshots. Quorlite does not store snapshots as separate
/// files, so there are none to delete.
const NOTHING_REAPED_RESPONSE: &str = "{\"snapshots_reaped\":0,\"wals_checkpointed\":0}\n";

const VERIFY_NOTICE: &str = "each node hashes and checks its database from this log index on while writes continue, and reports its \
     progress and result under store.divergence in /status; voters with different content report the problem \
     replica_diverged";
const RESYNC_NOTICE: &str = "this node is quarantined and serves no requests until it has resynced from another node; see store.divergence \
     in /status";

/// Takes a Raft snapshot on this node, which makes all applied entries durable in the database and purges older log
/// entries. Unless the request specifies how many entries to keep, also releases the log's disk space.
async fn handle_snapshot(request: &mut ApiRequest, service: &Service) -> HandlerResult {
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
    match service.resync(&request.caller).await {
        Ok(()) => Ok(json_response(&json!({ "message": RESYNC_NOTICE }))),
        Err(error) => Err(failure::operation_error(request, "", &error).into()),
    }
}

/// The permissions that `/quorlite/me` reports, with their names in the users file.
const PERMISSION_NAMES: [(&str, Permission); 10] = [
    ("execute", Permission::Execute),
    ("query", Permission::Query),
    ("load", Permission::Load),
    ("backup", Permission::Backup),
    ("snapshot", Permission::Snapshot),
    ("status", Permission::Status),
    ("ready", Permission::Ready),
    ("remove", Permission::Remove),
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
    let tree = json!({"permissions": permissions, "user": user});
    Ok(ApiResponse::json_value(&tree, request.params.has_flag("pretty")))
}
